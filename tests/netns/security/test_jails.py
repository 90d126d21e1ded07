# SPDX-License-Identifier: GPL-2.0-or-later
"""What the programs that unpack and copy files can reach. Each waits for more input while the test looks at it in /proc."""
import contextlib
import errno
import fcntl
import gzip
import io
import lzma
import os
import random
import socket
import stat
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from kernel import failing, only_reserve
from meshlab import BUILD, run, wait_for

pytestmark = pytest.mark.usefixtures("machine")
SHIM = os.path.join(BUILD, "mesh-shim")
# CAP_DAC_READ_SEARCH, CAP_SETUID, CAP_NET_ADMIN, CAP_SYS_MODULE, CAP_SYS_RAWIO, CAP_SYS_CHROOT and CAP_SYS_PTRACE
WAYS_OUT = sum(1 << number for number in (2, 7, 12, 16, 17, 18, 19))
# Runs a program as on Linux 5.10, which lacks mount_setattr. Its number is the same on all architectures.
OLD_KERNEL = """import ctypes, errno, os, sys
lib = ctypes.CDLL("libseccomp.so.2")
lib.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(lib.seccomp_init(0x7fff0000))
assert not lib.seccomp_rule_add(rules, 0x50000 | errno.ENOSYS, 442, 0) and not lib.seccomp_load(rules)
os.execv(sys.argv[1], sys.argv[2:])"""


def status_of(process: Path) -> dict[str, str]:
    return {key: value.strip() for key, value in (line.split(":", 1) for line in (process / "status").read_text().splitlines())}


def confined(process: Path, name: str) -> bool:
    status = status_of(process)
    return (status["Name"], status["Seccomp"], status["NoNewPrivs"], int(status["CapPrm"], 16) & WAYS_OUT) == (name, "2", "1", 0)


@contextlib.contextmanager
def waiting(*argv: str | Path, old: bool = False, data: bytes = b"") -> Iterator[Path]:
    command = ["/usr/bin/python3", "-c", OLD_KERNEL, SHIM, *argv] if old else argv
    with subprocess.Popen(command, executable=None if old else SHIM, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        try:
            assert p.stdin
            p.stdin.write(data)
            p.stdin.flush()
            wait_for(lambda: confined(Path(f"/proc/{p.pid}"), str(argv[0])), 20, "the program to confine itself", every=0.02)
            yield Path(f"/proc/{p.pid}")
        finally:
            p.kill()


def folder(path: Path) -> Path:
    """Has a device, as an archive or a task can make one."""
    path.mkdir(parents=True)
    os.mknod(path / "device", stat.S_IFCHR | 0o600, os.makedev(1, 3))
    return path


def reachable(process: Path) -> set[Path]:
    """The files that its root and its descriptors lead to, also by "..". A root in /proc has only those descriptors."""
    found: set[Path] = set()
    root = process / "root"
    for top in [fd for fd in (process / "fd").iterdir() if fd.is_dir()] + [root] * (not root.samefile(process / "fd")):
        while not top.samefile(top / ".."):
            top /= ".."
        assert not top.samefile("/")
        found.update(top.rglob("*"))
    return found


def check_jail(process: Path) -> set[Path]:
    files = reachable(process)
    assert "outside" not in {f.name for f in files}
    devices = {f for f in files if f.name == "device"}
    assert devices
    for device in devices:
        with pytest.raises(PermissionError):
            device.read_bytes()
    assert not any(fd.samefile("/etc/passwd") for fd in (process / "fd").iterdir())
    return devices


@contextlib.contextmanager
def growing_layer(tmp_path: Path, begin: bytes, old: bool = False) -> Iterator[Path]:
    (tmp_path / "outside").touch()
    (tmp_path / "archive").write_bytes(begin)
    with open(tmp_path / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with waiting("mesh-layer", "unpack", tmp_path / "archive", "0", "-1", folder(tmp_path / "1"), tmp_path / "recipe", "-", lock.name,
                     old=old) as process:
            yield process


@pytest.mark.parametrize("old", [False, True], ids=["today", "5.10"])
def test_a_layer_is_unpacked_in_its_folder(tmp_path: Path, old: bool) -> None:
    with growing_layer(tmp_path, bytes(100), old) as process:
        check_jail(process)


def test_xz_has_no_root(tmp_path: Path) -> None:
    with growing_layer(tmp_path, lzma.compress(random.Random(1).randbytes(1000))[:100]) as process:
        children = [Path("/proc", pid) for pid in (process / "task" / process.name / "children").read_text().split()]
        for child, name in zip(children, ["mesh-pipe", "xz"], strict=True):
            wait_for(lambda: confined(child, name), 20, name, every=0.02)
            assert "0" not in status_of(child)["Uid"].split() and not Path(f"{child}/root{tmp_path}").exists()


@pytest.mark.parametrize("verb", ["receive", "standby", "unpack", "fill"])
def test_a_volume_is_written_in_its_folder(tmp_path: Path, verb: str) -> None:
    (tmp_path / "outside").touch()
    work = tmp_path / "staging/work"
    folder(work / ("lost+found" if verb == "fill" else "_data"))
    more = [work.with_name("spare"), tmp_path / "current"] if verb == "standby" else []
    with waiting("mesh-volume", verb, work, *more, data=bytes(100) if verb in ("unpack", "fill") else b"") as process:
        check_jail(process)


@pytest.mark.parametrize("old", [False, True], ids=["today", "5.10"])
def test_a_sender_cannot_change_its_volume(tmp_path: Path, old: bool) -> None:
    (tmp_path / "outside").touch()
    with waiting("mesh-volume", "send", folder(tmp_path / "data"), tmp_path / "index", "live", old=old) as process:
        for device in check_jail(process):
            with pytest.raises(OSError, match="Read-only"):
                device.unlink()


@pytest.mark.parametrize("old", [False, True], ids=["today", "5.10"])
def test_a_backup_has_the_mounts_below_its_volume(tmp_path: Path, old: bool) -> None:
    (tmp_path / "disk").mkdir()
    (tmp_path / "disk/file").touch()
    program = ["/usr/bin/python3", "-c", OLD_KERNEL if old else "import os, sys; os.execv(sys.argv[1], sys.argv[2:])", SHIM]
    script = 'mount -t tmpfs none "$0/disk" && touch "$0/disk/mounted" && exec "$@" mesh-volume pack "$0" live'
    archive = subprocess.run(["unshare", "-m", "sh", "-c", script, tmp_path, *program], check=True, stdout=subprocess.PIPE).stdout
    assert tarfile.open(fileobj=io.BytesIO(archive)).getnames() == [".", "./disk", "./disk/mounted"]


def test_files_for_a_container_open_no_device(tmp_path: Path) -> None:
    """A process in a mount namespace of its own stands for the container."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(folder(tmp_path / "source") / "device", "device")
    (tmp_path / "mount").mkdir()
    with subprocess.Popen(["unshare", "-m", "sh", "-c", 'mount -t tmpfs none "$0" && echo && cat', tmp_path / "mount"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        assert container.stdout and container.stdout.readline()
        with waiting("mesh-files", "put", tmp_path / "mount", "pid", str(container.pid), data=archive.getvalue() + bytes(1 << 16)) as process:
            device = Path(f"{process}/root{tmp_path}/mount/device")
            wait_for(device.exists, 20, "the device", every=0.02)
            with pytest.raises(PermissionError):
                device.read_bytes()
        assert Path(f"/proc/{container.pid}/root{tmp_path}/mount/device").read_bytes() == b""


def mode(name: str, *args: str | Path) -> list[str]:
    """Its standard input is also its channel to the daemon."""
    return ["bash", "-c", 'exec -a "$0" "$@" 3<&0', name, SHIM, *map(str, args)]


def test_an_archive_may_use_the_reserve_of_the_disk(tmp_path: Path) -> None:
    (tmp_path / "archive").write_bytes(gzip.compress(bytes(100_000)))
    with only_reserve(tmp_path) as disk:
        run(*mode("mesh-layer", "decompress", tmp_path / "archive", disk / "plain"))
        assert (disk / "plain").stat().st_size == 100_000


@pytest.mark.parametrize("call", ["unshare", "open_tree"], ids=["xz", "folder"])
def test_nothing_is_unpacked_after_a_failed_jail(tmp_path: Path, call: str) -> None:
    with tarfile.open(tmp_path / "archive", "w:xz") as archive:
        archive.add(__file__, "file")
    said = run(*failing(call, errno.ENOMEM), *mode("mesh-layer", "extract", tmp_path / "archive", tmp_path), rc=1).stderr
    assert "Cannot allocate memory" in said and not (tmp_path / "file").exists()


@pytest.mark.parametrize("call", ["fsopen", "unshare", "mount", "open_tree", "reboot"])
def test_the_probe_of_doctor_tries_each_kind_of_root(call: str) -> None:
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with ours, theirs:
        subprocess.run([*failing(call, errno.EPERM), *mode("mesh-confine")], stdin=theirs.fileno(), check=True)
        assert ours.recv(1)[0] == (0 if call == "reboot" else 4)  # CONFINE_FOLDER


def test_the_probe_of_doctor_tries_the_root_of_tls() -> None:
    """That root has /dev/urandom, which here can be neither made nor mounted."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with ours, theirs:
        subprocess.run(["setpriv", "--bounding-set", "-mknod", *failing("move_mount", errno.EPERM), *mode("mesh-confine")],
                       stdin=theirs.fileno(), check=True)
        assert ours.recv(1)[0] == 4  # CONFINE_FOLDER
