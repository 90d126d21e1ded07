# SPDX-License-Identifier: GPL-2.0-or-later
"""Directory trees with all that a copy can lose, and a description of a tree for comparing it with another."""
import hashlib
import os
import stat
import struct
from pathlib import Path

ACCESS_ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"
NET_RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)  # security.capability


def acl(user: int) -> bytes:
    """user::rwx, user:USER:rw-, group::r-x, mask::rwx, other::---"""
    entries = [(1, 7, -1), (2, 6, user), (4, 5, -1), (0x10, 7, -1), (0x20, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries)


def write_at(path: Path, offset: int, data: bytes) -> None:
    fd = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
    os.pwrite(fd, data, offset)
    os.close(fd)


def fill(top: Path) -> None:
    """Needs root."""
    top.mkdir(parents=True, exist_ok=True)
    deep = top / ("d" * 120) / ("e" * 120)
    deep.mkdir(parents=True)
    (deep / "large").write_bytes(os.urandom((1 << 20) + 5))
    (top / "empty").touch()
    (top / os.fsdecode(b"odd \n\xff name")).write_text("odd")
    (top / "setuid").write_text("program")
    os.chown(top / "setuid", 3000000, 71)
    os.chmod(top / "setuid", 0o6751)
    os.setxattr(top / "setuid", "security.capability", NET_RAW)
    os.setxattr(top / "setuid", "user.a=b%3D", b"\0\n=")
    os.link(top / "setuid", deep / "second name")
    write_at(top / "holes", 5 << 20, b"middle")
    os.truncate(top / "holes", 20 << 20)
    write_at(top / "ends with data", 3 << 20, b"end")
    (top / "one hole").touch()
    os.truncate(top / "one hole", 4 << 20)
    (top / "link").symlink_to("../" + "x" * 150)
    os.lchown(top / "link", 5, 6)
    os.setxattr(top / "link", "trusted.note", b"link", follow_symlinks=False)
    os.mkfifo(top / "fifo")
    os.mknod(top / "null", stat.S_IFCHR | 0o666, os.makedev(1, 3))
    (top / "shared").mkdir()
    (top / "shared" / "before").write_text("has no ACL")
    os.setxattr(top / "shared", DEFAULT_ACL, acl(70))
    (top / "shared" / "after").write_text("has inherited one")
    os.setxattr(top / "empty", ACCESS_ACL, acl(12345))
    os.utime(top / "empty", ns=(0, -1_500_000_000))
    os.chown(top, 70, 70)
    os.chmod(top, 0o2750)
    os.setxattr(top, "user.top", b"")


def describe(top: Path, holes: bool = True) -> dict[str, tuple[object, ...]]:
    """For each name: mode, owner, time, attributes, contents, the first name of the same file, and MB on the disk."""
    found: dict[str, tuple[object, ...]] = {}
    first: dict[int, str] = {}
    for path in [top, *sorted(top.rglob("*"))]:
        st, name = path.lstat(), str(path.relative_to(top))
        xattrs = {x: os.getxattr(path, x, follow_symlinks=False) for x in os.listxattr(path, follow_symlinks=False)}
        regular = stat.S_ISREG(st.st_mode)
        contents = hashlib.sha256(path.read_bytes()).hexdigest() if regular else os.readlink(path) if path.is_symlink() else st.st_rdev
        found[name] = (oct(st.st_mode), st.st_uid, st.st_gid, st.st_mtime_ns, xattrs, contents, first.setdefault(st.st_ino, name),
                       st.st_blocks >> 11 if regular and holes else 0)
    return found
