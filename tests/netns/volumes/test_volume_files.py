# SPDX-License-Identifier: GPL-2.0-or-later
"""The program mesh-volume, without daemons: passes of a copy, and archives. It needs root."""
import ctypes
import mmap
import os
import random
import shutil
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from meshlab import BUILD, run, wait_for
from trees import DEFAULT_ACL, acl, describe, fill, write_at

pytestmark = pytest.mark.usefixtures("machine")
SHIM = os.path.join(BUILD, "mesh-shim")
CHANGED, FULL, INVALID = 2, 3, 4
GNU = ["tar", "--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls"]


def program(*args: str | Path, data: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(["mesh-volume", *args], executable=SHIM, input=data, capture_output=True, timeout=120)


@dataclass
class Pass:
    sender: int
    receiver: int
    said: str
    read: int  # by the sender
    receiver_read: int

    @property
    def sent(self) -> int:
        assert (self.sender, self.receiver) == (0, 0), self.said
        return int(self.said.split()[-1])


class Copy:
    def __init__(self, folder: Path, to: Path | None = None):
        self.source, self.index, self.work = folder / "source", folder / "index", (to or folder) / "work"
        self.target = self.work / "_data"
        self.receive: list[str | Path] = ["receive", self.work]
        self.source.mkdir(exist_ok=True)

    def run(self, mode: str = "live", wire: Callable[[int, bytes], bytes] = lambda at, data: data) -> Pass:
        """wire gets the sender's bytes with their offset. What it returns arrives; nothing ends the connection."""
        (a, b), (c, d) = socket.socketpair(), socket.socketpair()
        with a, b, c, d:
            sender = subprocess.Popen(["mesh-volume", "send", self.source, self.index, mode], executable=SHIM,
                                      stdin=c.fileno(), stdout=a.fileno(), stderr=subprocess.PIPE)
            receiver = subprocess.Popen(["mesh-volume", *self.receive], executable=SHIM,
                                        stdin=subprocess.PIPE, stdout=d.fileno(), stderr=subprocess.PIPE, bufsize=0)
            for s in a, c, d:
                s.close()
            assert receiver.stdin and receiver.stderr and sender.stderr
            at = 0
            try:
                while (data := b.recv(65536)) and (arrives := wire(at, data)):
                    receiver.stdin.write(arrives)
                    at += len(data)
            except BrokenPipeError:
                pass
            receiver.stdin.close()
        said = (sender.stderr.read() + receiver.stderr.read()).decode(errors="replace")
        read, receiver_read = (int(Path(f"/proc/{p.pid}/io").read_text().split()[1]) for p in (sender, receiver))
        return Pass(sender.wait(), receiver.wait(), said, read, receiver_read)

    def check(self, holes: bool = True) -> None:
        assert describe(self.target, holes) == describe(self.source, holes)


class Standby(Copy):
    def __init__(self, folder: Path):
        super().__init__(folder)
        self.spare, self.current = folder / "spare", folder / "current"
        self.target = self.current / "_data"
        self.receive = ["standby", self.work, self.spare, self.target]

    def refresh(self) -> Pass:
        """A whole pass, and the daemon's exchange of the trees."""
        done = self.run()
        assert done.sent >= 0
        whole = self.spare.rename(self.spare.with_name("whole"))
        if self.current.exists():
            self.current.rename(self.spare)
        whole.rename(self.current)
        self.check(holes=False)
        assert all(p.lstat().st_nlink == (self.source / p.relative_to(self.target)).lstat().st_nlink for p in self.target.rglob("*"))
        return done


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A tmpfs of 8 MB, in a mount namespace that ends with its process."""
    disk = tmp_path / "disk"
    disk.mkdir()
    with subprocess.Popen(["unshare", "-m", "sh", "-c", 'mount -t tmpfs -o size=8m tmpfs "$0" && echo && cat', disk],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        assert p.stdout and p.stdout.readline()
        yield Path(f"/proc/{p.pid}/root{disk}")


# ---- passes
def test_a_copy_has_all_attributes(tmp_path: Path) -> None:
    c = Copy(tmp_path)
    fill(c.source)
    with socket.socket(socket.AF_UNIX) as s:
        s.bind(str(c.source / "s"))
    assert 1 << 20 < c.run().sent < 2 << 20
    c.check()
    assert c.run("still").sent == 0
    c.check()


def test_a_btrfs_snapshot_is_no_change(tmp_path: Path) -> None:
    """The layout is snapper's. In the snapshot, .snapshots is a directory whose ctime is the time of each lookup."""
    disk, top = tmp_path / "disk", tmp_path / "top"
    top.mkdir()
    run("truncate", "-s", "128M", disk)
    run("mkfs.btrfs", "-q", disk)
    if run("mount", "-o", "loop", disk, top, rc=None).returncode:
        pytest.skip("probed for Btrfs on a loop device: cannot mount it")
    try:
        c = Copy(tmp_path)
        c.source = top / "data"
        for subvolume in c.source, c.source / ".snapshots":
            run("btrfs", "subvolume", "create", subvolume)
        (c.source / "rows").write_text("one")
        run("btrfs", "subvolume", "snapshot", "-r", c.source, c.source / ".snapshots/1")

        assert c.run("still").sent >= 0 and (c.target / ".snapshots/1/rows").read_text() == "one"
        assert program("pack", c.source, "still").returncode == 0
    finally:
        run("umount", "--lazy", top)


def change_something(rng: random.Random, top: Path) -> None:
    paths = sorted(top.rglob("*"))
    dirs = [top, *(p for p in paths if p.is_dir() and not p.is_symlink())]
    files = [p for p in paths if p.is_file() and not p.is_symlink()]
    name, size = rng.choice(dirs) / rng.choice("abcde"), rng.choice([1, 5000, 8192, 30000, 1 << 20])
    what = rng.randrange(12) if files else 0
    file = rng.choice(files) if files else name
    if what < 4 and not (file == name and what > 1) and not file.is_relative_to(name / "x") and os.path.lexists(name):
        shutil.rmtree(name) if name in dirs else name.unlink()
    try:
        if what == 0:
            name.write_bytes(rng.randbytes(size))
        elif what == 1:
            name.mkdir()
        elif what == 2:
            name.symlink_to("missing")
        elif what == 3:
            os.link(file, name)
        elif what == 4:
            rng.choice(paths).rename(name)
        elif what == 5:
            os.truncate(file, rng.choice([0, 100, 9000, 1100000]))
        elif what in (6, 7):
            length = rng.randrange(1, 20000)
            write_at(file, rng.randrange(size), bytes(length) if rng.random() < 0.5 else rng.randbytes(length))
        elif what == 8:
            with open(file, "r+b") as f:  # FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE
                assert ctypes.CDLL(None).fallocate(f.fileno(), 3, ctypes.c_long(rng.randrange(size)), ctypes.c_long(20000)) == 0
        elif what == 9:
            os.chown(file, rng.randrange(3), 0)
            os.chmod(file, rng.choice([0o600, 0o4755]))
        elif what == 10:
            os.removexattr(file, "user.x") if "user.x" in os.listxattr(file) else os.setxattr(file, "user.x", b"x")
        else:
            os.setxattr(rng.choice(dirs), DEFAULT_ACL, acl(rng.randrange(3)))
    except OSError:
        pass  # for example, a directory was renamed to a name inside itself


@pytest.mark.parametrize("seed", range(int(os.environ.get("MESH_SEEDS", "2"))))
def test_random_changes_and_interruptions(tmp_path: Path, seed: int) -> None:
    c, rng = Copy(tmp_path), random.Random(seed)
    for _ in range(25):
        for _ in range(rng.randrange(1, 10)):
            change_something(rng, c.source)
        if rng.random() < 0.3:
            cut = rng.choice([50, 500, 20000, 500000])
            c.run(wire=lambda at, data: data[:max(0, cut - at)])
        else:
            assert c.run().sent >= 0
            c.check(holes=False)


@pytest.mark.parametrize("seed", range(int(os.environ.get("MESH_SEEDS", "1"))))
def test_a_standby_stays_whole_under_random_changes_and_faults(tmp_path: Path, seed: int) -> None:
    c, rng = Standby(tmp_path), random.Random(seed)
    c.refresh()
    for _ in range(25):
        for _ in range(rng.randrange(1, 10)):
            change_something(rng, c.source)
        fault, whole = rng.randrange(10), describe(c.target)
        if fault < 2:
            cut = rng.choice([50, 500, 20000, 1 << 30])
            c.run(wire=lambda at, data: data[:max(0, cut - at)])
            assert describe(c.target) == whole
        elif fault == 2:
            shutil.rmtree(rng.choice([c.index, c.work, c.spare, c.current, c.work / "replay"]), ignore_errors=True)
        c.refresh()


def test_a_standby_gets_each_change_once_and_an_idle_pass_reads_no_file(tmp_path: Path) -> None:
    c = Standby(tmp_path)
    (c.source / "table").write_bytes(os.urandom(4 << 20))
    assert [c.refresh().sent for _ in range(2)] == [4 << 20, 0]
    write_at(c.source / "table", 0, b"a changed row")
    (c.source / "table").rename(c.source / "renamed")
    assert [c.refresh().sent for _ in range(2)] == [8192, 0]
    assert c.refresh().receiver_read < 1 << 16
    write_at(c.work / "pass", 40, b"another boot")
    write_at(c.spare / "_data/renamed", 1 << 20, b"a power cut has lost this block")
    assert c.refresh().sent == 0


def test_a_copy_begins_with_the_files_of_an_old_one(tmp_path: Path) -> None:
    c, table = Copy(tmp_path), os.urandom(2 << 20)
    c.target.mkdir(parents=True)
    for top in c.source, c.target:
        (top / "a").write_bytes(table)
        os.link(top / "a", top / "b")
    os.link(c.target / "a", c.target / "c")
    (c.source / "c").write_text("its own")
    write_at(c.source / "a", 0, b"a changed row")
    assert c.run().sent == 8192 + 7
    c.check()


def test_a_still_pass_finds_each_change_of_a_large_file(tmp_path: Path) -> None:
    c, rng = Copy(tmp_path), random.Random(0)
    (c.source / "table").write_bytes(os.urandom(13 << 20))
    assert c.run().sent
    for size in 13 << 20, (12 << 20) + 100, 14 << 20, 9 << 20:
        os.truncate(c.source / "table", size)
        for block in 0, 511, 512, rng.randrange(1000), (size - 1) // 8192:
            write_at(c.source / "table", block * 8192, os.urandom(8))
        write_at(c.source / "table", rng.randrange(1000) * 8192, bytes(8192))
        assert c.run("still").sent <= 7 * 8192
        c.check(holes=False)
        assert program("snapshot", c.source, tmp_path / "snapshot", "still").returncode == 0
        assert describe(tmp_path / "snapshot/_data", False) == describe(c.source, False)


def test_an_interrupted_copy_goes_on(tmp_path: Path) -> None:
    c = Copy(tmp_path)
    (c.source / "table").write_bytes(os.urandom(8 << 20))
    assert c.run(wire=lambda at, data: data if at < 6 << 20 else b"").receiver != 0
    write_at(c.target / "table", 100, b"a power cut has lost this block")
    assert c.run().sent < 3 << 20
    c.check()


def test_the_last_pass_reads_what_has_changed_and_misses_nothing(tmp_path: Path, small_disk: Path) -> None:
    """Neither size nor mtime show these changes. On tmpfs, a write through mmap does not even change ctime."""
    copies = Copy(tmp_path), Copy(small_disk, to=small_disk)
    maps = []
    (tmp_path / "source" / "quiet").write_bytes(os.urandom(16 << 20))
    for c in copies:
        for name in "mapped", "same time", "log 1":
            (c.source / name).write_bytes(os.urandom(1 << 20))
        assert c.run().sent  # a first pass syncs the whole file system, which would clean the page below
        with open(c.source / "mapped", "r+b") as f:
            maps.append(mmap.mmap(f.fileno(), 0))
        maps[-1][:5] = b"dirty"
    settled = time.time() + 3.1
    wait_for(lambda: time.time() > settled, 10, "the times of the files to be trusted")
    for c, mapped in zip(copies, maps):
        (c.source / "young").write_text("before")
        assert c.run().sent
        (c.source / "young").write_text("after!")
        mapped[:5] = b"later"
        was = (c.source / "same time").stat()
        write_at(c.source / "same time", 70000, b"x" * 10)
        os.utime(c.source / "same time", ns=(was.st_atime_ns, was.st_mtime_ns))
        (c.source / "log 1").rename(c.source / "log 2")
        last = c.run("still")
        c.check()
        mapped.close()
        assert last.sent == 2 * 8192 + 6
        kind = subprocess.run(["stat", "-fc", "%T", c.source], capture_output=True, text=True).stdout.strip()
        assert last.read < 4 << 20 or kind not in ("ext2/ext3", "xfs", "btrfs")


def test_a_change_during_the_last_pass_fails_it(tmp_path: Path) -> None:
    c = Copy(tmp_path)
    (c.source / "table").write_bytes(os.urandom(4 << 20))

    def write_meanwhile(at: int, data: bytes) -> bytes:
        write_at(c.source / "table", 0, b"late")
        return data

    last = c.run("still", write_meanwhile)
    assert last.sender == CHANGED and last.receiver != 0 and "./table: something has changed it" in last.said


def test_wrong_bytes_are_noticed_and_mended(tmp_path: Path) -> None:
    c = Copy(tmp_path)
    (c.source / "table").write_bytes(b"right" * 400000)
    assert "./table: the copy differs" in c.run(wire=lambda at, data: data.replace(b"right", b"wrong", 1)).said
    assert c.run().sent
    write_at(c.target / "table", 1 << 20, b"damage in a block that the sender does not send again")
    write_at(c.source / "table", 0, b"new")
    assert "./table: the copy differs" in c.run("still").said
    assert c.run("still").sent == 8192
    c.check()


def test_a_full_disk_is_refused_before_the_copy(tmp_path: Path, small_disk: Path) -> None:
    c = Copy(tmp_path, to=small_disk)
    (c.source / "table").write_bytes(os.urandom(9 << 20))
    full = c.run()
    assert full.receiver == FULL and "no space on the disk" in full.said and not list(c.target.iterdir())
    unpacked = program("unpack", small_disk / "other", data=program("pack", c.source, "live").stdout)
    assert unpacked.returncode == FULL


def test_a_directory_that_turns_into_a_link_leads_nowhere(tmp_path: Path) -> None:
    c, outside, stop = Copy(tmp_path), tmp_path / "outside", threading.Event()
    for folder, text in (outside, "not in the volume"), (c.source / "a", "inside"):
        folder.mkdir()
        for i in range(30):
            (folder / str(i)).write_text(text)
    (c.source / "b").symlink_to(outside)
    before, libc = describe(outside), ctypes.CDLL(None)

    def swap() -> None:
        while not stop.wait(0.0001):
            assert libc.renameat2(-100, bytes(c.source / "a"), -100, bytes(c.source / "b"), 2) == 0  # RENAME_EXCHANGE

    def check(at: int, data: bytes) -> bytes:
        assert b"not in the volume" not in data
        return data

    swapper = threading.Thread(target=swap)
    swapper.start()
    try:
        for _ in range(15):
            assert c.run(wire=check).sent >= 0
            check(0, program("pack", c.source, "live").stdout)
    finally:
        stop.set()
        swapper.join()
    assert describe(outside) == before


def message(kind: int, body: bytes = b"") -> bytes:
    return struct.pack("<II", kind, len(body)) + body


def entry(name: str, mode: int, flags: int = 0, link: str = "") -> bytes:
    return message(4, struct.pack("<16xqq8I", 0, 0, 0, mode, 7, 7, 0, 0, flags, 0) + f"{name}\0{link}\0".encode())


def test_the_receiver_stays_in_its_folder(tmp_path: Path) -> None:
    outside, begin = tmp_path / "outside", message(2, bytes(32)) + entry("", 0o40755)
    outside.mkdir()
    (outside / "file").write_text("stays")
    before, fresh = describe(outside), 2
    links = entry("dir", 0o120777, fresh, str(outside)) + entry("file", 0o120777, fresh, str(outside / "file"))
    for messages, said in [(entry("../../outside/file", 0o100644, fresh), "cannot read"), (entry("..", 0o40755), "cannot read"),
                           (links + entry("file", 0o100644), "cannot read"), (links, "has gone"),
                           (entry("dir", 0o120777) + entry("file", 0o100644), "differs"),
                           (entry("dir", 0o40700) + entry("file", 0o100644, fresh), "has gone")]:
        p = program("receive", tmp_path / "work", data=begin + messages)
        assert p.returncode != 0 and said in p.stderr.decode()
        assert describe(outside) == before


# ---- archives
def test_gnu_tar_and_unpack_read_what_pack_writes(tmp_path: Path) -> None:
    fill(tmp_path / "source")
    archive, want = program("pack", tmp_path / "source", "still").stdout, describe(tmp_path / "source")
    assert len(archive) < 2 << 20
    assert program("unpack", tmp_path / "work", data=archive).returncode == 0
    assert describe(tmp_path / "work" / "_data") == want
    (tmp_path / "gnu").mkdir()
    subprocess.run([*GNU, "-C", tmp_path / "gnu", "-x"], input=archive, check=True)
    got = describe(tmp_path / "gnu")
    assert {k: v for k, v in got.items() if k != "shared/before"} == {k: v for k, v in want.items() if k != "shared/before"}


@pytest.mark.parametrize("flags", ["--gzip", "--zstd", "--xz", "--xattrs-exclude=system.*"])
def test_unpack_reads_what_gnu_tar_writes(tmp_path: Path, flags: str) -> None:
    fill(tmp_path / "source")
    archive = subprocess.run([*GNU, flags, "--sparse", "-C", tmp_path / "source", "-c", "."], capture_output=True, check=True).stdout
    p = program("unpack", tmp_path / "work", data=archive)
    assert p.returncode == 0, p.stderr
    assert describe(tmp_path / "work" / "_data") == describe(tmp_path / "source")


def test_one_folder_of_an_archive(tmp_path: Path) -> None:
    (tmp_path / "srv/rows2").mkdir(parents=True)
    fill(tmp_path / "srv/rows")
    (tmp_path / "srv/rows/file").write_text("row")
    os.link(tmp_path / "srv/rows/file", tmp_path / "srv/rows2/link")
    archive = subprocess.run([*GNU, "--sparse", "-C", tmp_path, "-cz", "srv/rows", "srv/rows2"], capture_output=True, check=True).stdout
    assert program("list", data=archive).stdout == b"srv/rows\0srv/rows2\0"
    assert program("list", data=archive[:-100]).returncode == INVALID
    assert program("list", data=program("pack", tmp_path / "srv", "live").stdout).stdout == b""
    assert program("unpack", tmp_path / "work", "/srv/rows/", data=archive).returncode == 0
    assert describe(tmp_path / "work/_data") == describe(tmp_path / "srv/rows")
    for folder, why in ("srv/row", b"has no folder"), ("srv/rows/file", b"has no folder"), ("..", b"cannot be"), ("srv/rows2", b"is left out"):
        p = program("unpack", tmp_path / "refused", folder, data=archive)
        assert p.returncode == INVALID and why in p.stderr


def test_a_part_of_an_archive_is_refused(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("a")
    archive = subprocess.run(["tar", "-C", tmp_path, "-c", "a"], capture_output=True, check=True).stdout
    packed = subprocess.run(["gzip"], input=archive, capture_output=True, check=True).stdout
    for part in b"", b"text", b"text" * 500, archive[:512], archive[:1024], archive[:1100], packed[:-4], packed[:-8] + bytes(8):
        p = program("unpack", tmp_path / "work", data=part)
        assert p.returncode == INVALID and p.stderr.startswith(b"error "), (len(part), p.stderr)


def test_zeros_in_place_of_entries_are_refused(tmp_path: Path) -> None:
    for name in "abc":
        (tmp_path / name).write_text(name)
    archive = subprocess.run(["tar", "-C", tmp_path, "-c", *"abc"], capture_output=True, check=True).stdout
    for data, why in (bytes(10240), b"no entries"), (bytes(1024) + archive[1024:], b"damaged"), (archive[:1024] + bytes(1024) + archive[2048:], b"damaged"):
        p = program("unpack", tmp_path / "work", data=data)
        assert p.returncode == INVALID and why in p.stderr
    (tmp_path / "empty").mkdir()
    assert program("unpack", tmp_path / "work", data=program("pack", tmp_path / "empty", "still").stdout).returncode == 0


def test_links_of_an_archive_do_not_lead_outside(tmp_path: Path) -> None:
    outside = tmp_path / "outside"
    outside.mkdir()
    (tmp_path / "link").symlink_to(outside)
    (tmp_path / "file").touch()
    for name in "link/file", "../../outside/file":
        archive = subprocess.run(["tar", "-PC", tmp_path, "--transform", f"s,^file,{name},", "-c", "link", "file"], capture_output=True).stdout
        assert program("unpack", tmp_path / "work", data=archive).returncode != 0
        assert not list(outside.iterdir())
