"""A file system in an image file, whose power can be cut. Needs root and Linux.

A cut shuts the file system down without flushing data or journal, so its page cache is lost. That
ioctl would do the same to the host's own disk, so each cut first checks what is mounted.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import shutil
import struct
import subprocess
import time
from pathlib import Path
from typing import Final

FILE_SYSTEMS: Final = ("ext4", "xfs")
IMAGE_BYTES: Final = 8 << 30
"""The file is sparse."""

COMMAND_S: Final = 60
BUSY_PAUSE_S: Final = 0.05
CLONE_NEWNS: Final = 0x20000
FS_IOC_SHUTDOWN: Final = 0x8004587D
NO_LOG_FLUSH: Final = struct.pack("I", 2)


class ImageError(Exception):
    """A command on an image failed, or its mount point holds something else."""


def missing(file_system: str = FILE_SYSTEMS[0]) -> str:
    """Why there can be no such images here; "" if there can."""
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists():
        return "disk images need root and loop devices"
    tool = f"mkfs.{file_system}"
    return "" if shutil.which(tool) else f"disk images need {tool} (package e2fsprogs or xfsprogs)"


def keep_mounts_private() -> None:
    """Move this thread, and all that it starts later, into a mount namespace of its own.

    Its mounts then end with its processes. Otherwise any container that starts meanwhile copies
    them, and keeps a file system that was cut from being mounted afresh.
    """
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
        raise ImageError(f"cannot make a mount namespace: {os.strerror(ctypes.get_errno())}")
    _run("mount", "--make-rslave", "/")


class DiskImage:
    """A file system in an image file, on which a power cut can be simulated.

    Creates the mount point `place` and the image `place`.img. Methods raise ImageError.
    """

    def __init__(self, place: Path, file_system: str = FILE_SYSTEMS[0]) -> None:
        self.place = place.resolve()
        self.file = self.place.with_name(f"{self.place.name}.img")
        self.place.mkdir()
        with self.file.open("xb") as image:
            image.truncate(IMAGE_BYTES)
        _run(f"mkfs.{file_system}", "-q", self.file)

    def mount(self) -> None:
        """Mount it; after a cut, that replays the file system's journal."""
        _run("mount", "-o", "loop", self.file, self.place)

    def unmount(self) -> None:
        """Unmount it if it is mounted, once killed processes have closed their files."""
        deadline = time.monotonic() + COMMAND_S
        while self._is_mounted():
            try:
                _run("umount", self.place)
            except ImageError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(BUSY_PAUSE_S)

    def cut_power(self) -> None:
        """Lose all that was not flushed. Every access fails until the next mount."""
        descriptor = os.open(self.place, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(descriptor).st_dev  # not by path, which could change in between
            if not self._backs(f"{os.major(device)}:{os.minor(device)}"):
                raise ImageError(f"{self.place} is not a mount of {self.file}; nothing was cut")
            fcntl.ioctl(descriptor, FS_IOC_SHUTDOWN, NO_LOG_FLUSH)
        finally:
            os.close(descriptor)

    # After a cut, XFS refuses even stat.
    def _is_mounted(self) -> bool:
        mounts = Path("/proc/thread-self/mountinfo").read_text().splitlines()
        return any(self._backs(line.split()[2]) for line in mounts)

    def _backs(self, device: str) -> bool:
        try:
            backing = Path("/sys/dev/block", device, "loop/backing_file").read_text()
            return self.file.samefile(backing.removesuffix("\n"))
        except FileNotFoundError:  # no loop device, or one of a deleted file
            return False


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S, check=False)
    if done.returncode:
        raise ImageError(f"{' '.join(map(str, command))}: {done.stderr.strip()}")
