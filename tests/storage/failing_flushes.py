"""A thread on which every flush fails with EIO, also in native code such as SQLite's.

A seccomp filter does that. It needs no privilege, binds only its own thread, and ends with it.
Writes still reach their files.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

FLUSH_CALLS = {"x86_64": (74, 75), "aarch64": (82, 83)}
"""The numbers of `fsync` and `fdatasync`."""

PR_SET_SECCOMP = 22
PR_SET_NO_NEW_PRIVS = 38
SECCOMP_MODE_FILTER = 2
SECCOMP_RET_ERRNO = 0x0005_0000
SECCOMP_RET_ALLOW = 0x7FFF_0000
BPF_LOAD_WORD = 0x20
BPF_JUMP_IF_EQUAL = 0x15
BPF_RETURN = 0x06

needs_failing_flushes = pytest.mark.skipif(
    sys.platform != "linux" or platform.machine() not in FLUSH_CALLS,
    reason="failing flushes need Linux on x86-64 or AArch64",
)


def thread_with_failing_flushes():
    """An executor with one such thread."""
    return ThreadPoolExecutor(1, initializer=_fail_flushes)


def _fail_flushes():
    fsync, fdatasync = FLUSH_CALLS[platform.machine()]
    instructions = [  # operation, instructions to skip if true and if false, operand
        (BPF_LOAD_WORD, 0, 0, 0),  # the number of the system call
        (BPF_JUMP_IF_EQUAL, 1, 0, fsync),
        (BPF_JUMP_IF_EQUAL, 0, 1, fdatasync),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ERRNO | errno.EIO),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *x) for x in instructions))
    header = struct.pack("HP", len(instructions), ctypes.addressof(code))
    program = ctypes.create_string_buffer(header)
    _prctl(PR_SET_NO_NEW_PRIVS, 1, 0)
    _prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.addressof(program))


def _prctl(option, first, second):
    arguments = map(ctypes.c_ulong, (first, second, 0, 0))
    if ctypes.CDLL(None, use_errno=True).prctl(option, *arguments):
        code = ctypes.get_errno()
        raise OSError(code, f"prctl({option}): {os.strerror(code)}")
