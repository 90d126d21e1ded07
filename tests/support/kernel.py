# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines that give a program less than usual: a system call fails, or a disk has room only for root."""
import contextlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from meshlab import run

FAILING = """import ctypes, os, sys
lib = ctypes.CDLL("libseccomp.so.2")
lib.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(lib.seccomp_init(0x7fff0000))
call = lib.seccomp_syscall_resolve_name(sys.argv[1].encode())
if sys.argv[1] == "seccomp":
    older = (ctypes.c_uint64 * 3)(4 << 32, 22, 0)  # the first argument equals PR_SET_SECCOMP
    assert not lib.seccomp_rule_add_array(rules, 0x50000 | int(sys.argv[2]), lib.seccomp_syscall_resolve_name(b"prctl"), 1, older)
assert not lib.seccomp_rule_add(rules, 0x50000 | int(sys.argv[2]), call, 0) and not lib.seccomp_load(rules)
os.execvp(sys.argv[3], sys.argv[3:])"""


def failing(call: str, error: int) -> list[str]:
    """Put this before a command."""
    return [sys.executable, "-Sc", FAILING, call, str(error)]


@contextlib.contextmanager
def only_reserve(folder: Path) -> Iterator[Path]:
    """Yields a folder on such a disk, by a path that works in all mount namespaces."""
    disk, top = folder / "disk", folder / "top"
    top.mkdir()
    run("mkfs.ext4", "-q", "-m", "50", str(disk), "16M")
    run("mount", "-o", "loop", str(disk), str(top))
    fd = os.open(top, os.O_RDONLY)
    run("umount", "--lazy", str(top))
    try:
        room = os.statvfs(fd)
        path = Path(f"/proc/{os.getpid()}/fd/{fd}")
        run("fallocate", "-l", str(room.f_bavail * room.f_frsize + 2**20), str(path / "dump"))
        yield path
    finally:
        os.close(fd)
