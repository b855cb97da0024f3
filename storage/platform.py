"""System calls that only Linux has, each with a fallback for other POSIX systems."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import resource
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

PROC = Path("/proc")
_CLOCK = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
_SET_PARENT_DEATH_SIGNAL = 1
_NICE_MAX = 19
_AUTOGROUP_TRIES = 50
_CLOSE_ON_EXEC = 0x01  # MFD_CLOEXEC
_PUNCH_HOLE = 0x02 | 0x01  # FALLOC_FL_PUNCH_HOLE, which needs FALLOC_FL_KEEP_SIZE


def monotonic_ns() -> int:
    """A clock that cannot be set and runs during suspend, so that leases expire then too."""
    return time.clock_gettime_ns(_CLOCK)


def flush_all(fd: int) -> None:
    """Make a file's data and metadata durable. On macOS, fsync stops at the drive's cache."""
    if full_sync := getattr(fcntl, "F_FULLFSYNC", None):
        fcntl.fcntl(fd, full_sync)
    else:
        os.fsync(fd)


def flush_data(fd: int) -> None:
    """Make a file's data durable."""
    getattr(os, "fdatasync", flush_all)(fd)


def drop_cached_pages(fd: int) -> None:
    """Have the next read of a file come from the disk. Mapped and unflushed pages stay."""
    if hasattr(os, "posix_fadvise"):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def allocate(fd: int, size: int) -> None:
    """Reserve disk space for a new file. Raises OSError."""
    if hasattr(os, "posix_fallocate"):
        os.posix_fallocate(fd, 0, size)
        return
    while size:
        size -= os.write(fd, bytes(size))


def punch_hole(fd: int, offset: int, size: int) -> None:
    """Return a range of a file to the file system. Raises OSError where that is not supported."""
    fallocate = getattr(ctypes.CDLL(None, use_errno=True), "fallocate", None)
    if fallocate is None:
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    fallocate.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64)
    if fallocate(fd, _PUNCH_HOLE, offset, size):
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))


def memory_file(name: str) -> int:
    """Open a file that exists only in memory, on Linux. Raises OSError.

    Pythons built for old systems, such as conda's, lack `os.memfd_create`.
    """
    create = getattr(ctypes.CDLL(None, use_errno=True), "memfd_create", None)
    if create is None:
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    fd: int = create(name.encode(), _CLOSE_ON_EXEC)
    if fd < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return fd


def resident_bytes() -> int:
    """This process's private memory; without /proc, its peak resident size."""
    try:
        _, resident, shared, *_ = map(int, (PROC / "self/statm").read_bytes().split())
    except FileNotFoundError:
        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        return peak * {"darwin": 1}.get(sys.platform, 1024)
    return (resident - shared) * resource.getpagesize()


def has_exited(pid: int) -> bool:
    """Whether a process that still accepts signals is a zombie; False without /proc."""
    try:
        stat = (PROC / f"{pid}/stat").read_text("ascii", errors="replace")
    except OSError:
        return (PROC / "self/stat").exists()
    return stat.rpartition(")")[2].split()[0] in {"Z", "X"}


def open_files(pid: int) -> list[Path]:
    """The files that a process has open; none without /proc."""
    found = []
    for descriptor in (PROC / f"{pid}/fd").glob("*"):
        with suppress(FileNotFoundError):  # closed meanwhile
            found.append(descriptor.readlink())
    return found


def first_ephemeral_port() -> int | None:
    """The lowest port that the system gives to outgoing connections, if known."""
    path = PROC / "sys/net/ipv4/ip_local_port_range"
    return int(path.read_text().split()[0]) if path.exists() else None


def usable_cores() -> int:
    """The cores on which this process may run."""
    affinity = getattr(os, "sched_getaffinity", None)
    return len(affinity(0)) if affinity else os.cpu_count() or 1


def die_with_parent(parent: int) -> None:
    """Have this process killed when the process that forked it ends; only Linux can."""
    if prctl := getattr(ctypes.CDLL(None), "prctl", None):
        prctl(_SET_PARENT_DEATH_SIGNAL, ctypes.c_ulong(signal.SIGKILL))
    if os.getppid() != parent:
        os.kill(os.getpid(), signal.SIGKILL)


def signal_thread(native_id: int, number: int) -> None:
    """Signal a thread of this process, on Linux. Unlike with pthread_kill, it may have ended."""
    if tgkill := getattr(ctypes.CDLL(None), "tgkill", None):
        tgkill(os.getpid(), native_id, number)


def name_process(name: str) -> None:
    """Set the name that `top` shows, of which Linux keeps 15 bytes."""
    with suppress(OSError):
        (PROC / "self/comm").write_text(name)


def lower_priority(nice: int) -> None:
    """Yield the CPU to other processes. Call it in a session of its own, before any thread starts.

    With autogroup scheduling, Linux shares the CPU between sessions and `nice` counts only within
    one, so the session gets that value too. In a CPU cgroup, only the process's value counts.
    """
    set_session_nice("self", os.nice(nice))


def lower_priority_of(pid: int, nice: int) -> None:
    """As `lower_priority`, for a child that has just been started in a session of its own."""
    level = min(os.getpriority(os.PRIO_PROCESS, pid) + nice, _NICE_MAX)
    os.setpriority(os.PRIO_PROCESS, pid, level)
    set_session_nice(str(pid), level)


def set_session_nice(process: str, level: int) -> bool:
    """Set the nice value of the session of a pid or of "self"; False if it should be tried again.

    Levels from 0 up need no privileges. Without autogroup scheduling, it does nothing.
    """
    for _ in range(_AUTOGROUP_TRIES):
        try:
            (PROC / f"{process}/autogroup").write_text(str(level))
        except BlockingIOError:  # unprivileged changes are limited to ten a second, system-wide
            time.sleep(0.1)
        except OSError:
            return True
        else:
            return True
    return False
