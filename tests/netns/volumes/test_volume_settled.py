# SPDX-License-Identifier: GPL-2.0-or-later
"""Backups that read settled files where they are: the program mesh-volume alone, and a cluster's nights."""
import io
import json
import mmap
import os
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable
from pathlib import Path

import pytest
import restic_server
from meshlab import BUILD, IMAGE, MESHCTL, Lab, wait_for
from restic_server import Restic
from trees import describe, fill, write_at

SHIM = os.path.join(BUILD, "mesh-shim")
CHANGED = 2
BULK = 33 << 20  # A snapshot copies recent files until they are larger than this.


def program(*args: str | Path, data: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(["mesh-volume", *args], executable=SHIM, input=data, capture_output=True, timeout=120)


def settle(*tops: Path) -> None:
    """The newest file is too large to be copied for being recent, so all others are left out too."""
    time.sleep(0.02)
    for top in tops:
        (top / "bulk").write_bytes(os.urandom(BULK))
    time.sleep(3.1)


def snapshot(source: Path, work: Path, seconds: int = 1) -> str:
    """Returns its digest, or "" if it has none."""
    for mode in "live", "still":
        done = program("snapshot", source, work, mode, str(seconds))
        assert done.returncode == 0, done.stderr
    return "".join(line[7:] for line in done.stderr.decode().splitlines() if line.startswith("digest "))


def copied(work: Path) -> list[str]:
    return sorted(p.name for p in (work / "_data").rglob("*") if p.is_file() and not p.is_symlink())


@pytest.mark.usefixtures("machine")
def test_an_archive_has_settled_and_copied_files(tmp_path: Path) -> None:
    source, work = tmp_path / "source", tmp_path / "work"
    source.mkdir()
    fill(source)
    settle(source)
    (source / "fresh").write_text("of the snapshot")
    want = describe(source)

    assert snapshot(source, work) == ""
    assert copied(work) == ["fresh"]
    (source / "fresh").write_text("later")
    packed = program("pack-settled", work, source)
    assert packed.returncode == 0, packed.stderr

    assert program("unpack", tmp_path / "ours", data=packed.stdout).returncode == 0
    (tmp_path / "gnu").mkdir()
    subprocess.run(["tar", "--numeric-owner", "--xattrs", "--xattrs-include=*", "--acls", "-C", tmp_path / "gnu", "-xp"], input=packed.stdout, check=True)
    plain = program("pack", source, "live").stdout
    assert program("unpack", tmp_path / "plain", data=plain).returncode == 0
    kept = describe(tmp_path / "plain/_data") | {"fresh": want["fresh"]}
    assert describe(tmp_path / "ours/_data") == kept
    assert describe(tmp_path / "gnu", False).keys() == kept.keys()

    with tarfile.open(fileobj=io.BytesIO(packed.stdout)) as tar:
        times = [m.mtime for m in tar if not m.isdir()]
    assert times == sorted(times)


@pytest.mark.usefixtures("machine")
def test_each_change_of_a_settled_file_is_noticed(tmp_path: Path) -> None:
    def keeps_time(path: Path) -> None:
        was = path.stat()
        path.write_text("ROWS")
        os.utime(path, ns=(was.st_atime_ns, was.st_mtime_ns))

    def replaced_by_link(path: Path) -> None:
        path.parent.rename(path.parent.with_name("moved"))
        path.parent.symlink_to("moved")

    def by_mapping(path: Path) -> None:
        mapped[0:1] = b"X"

    changes: dict[str, Callable[[Path], None]] = {"time": keeps_time, "gone": Path.unlink, "link": replaced_by_link, "mmap": by_mapping}
    for name in changes:
        (tmp_path / name / "in").mkdir(parents=True)
        (tmp_path / name / "in/file").write_text("rows")
    with open(tmp_path / "mmap/in/file", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        mapped[0:1] = b"R"  # The page is dirty, so the kernel would not hear of the next write.
        settle(*(tmp_path / name for name in changes))

        for name, change in changes.items():
            source, work = tmp_path / name, tmp_path / f"{name}-work"
            digest = snapshot(source, work)
            assert digest and digest == snapshot(source, tmp_path / f"{name}-again") and not copied(work)
            change(source / "in/file")
            assert program("pack-settled", work, source).returncode == CHANGED, name
            assert snapshot(source, tmp_path / f"{name}-later") != digest

    snapshot(tmp_path / "time", tmp_path / "all", 2**31 - 1)
    assert copied(tmp_path / "all") == ["bulk", "file"]


@pytest.mark.usefixtures("machine")
def test_a_digest_holds_for_one_boot(tmp_path: Path) -> None:
    """After a crash a file may have its ctime and size, and lack its last writes."""
    def digests(boot_id: str) -> list[str]:
        (tmp_path / "boot_id").write_text(boot_id)
        script = 'mount --bind boot_id /proc/sys/kernel/random/boot_id; exec -a mesh-volume "$0" snapshot source "$(mktemp -dp .)" still 1'
        done = subprocess.run(["unshare", "-m", "bash", "-ec", script, os.path.abspath(SHIM)], cwd=tmp_path, capture_output=True, text=True, check=True)
        return [line for line in done.stderr.splitlines() if line.startswith("digest ")]

    (tmp_path / "source").mkdir()
    (tmp_path / "source/file").write_text("rows")
    settle()
    first = digests("1" * 36)
    assert first and digests("1" * 36) == first
    assert digests("2" * 36) not in ([], first)
    assert not digests("")


@pytest.mark.long
def test_nights_store_only_what_has_changed(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab, repo = fresh_lab(nodes=1), Restic(tmp_path)
    lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", "shop", stdin=json.dumps({
        "services": {"db": {"image": IMAGE, "volumes": ["a:/a", "b:/b"]}}, "volumes": {"a": {}, "b": {}}}))
    a, b = (Path(lab.state(1), f"volumes/shop_{name}/_data") for name in "ab")
    settle(a, b)
    server = lab.spawn(1, sys.executable, "-B", restic_server.__file__, str(repo.folder), "8700", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert server.stdout and server.stdout.readline()
    lab.meshctl(1, "backup", "configure", "--repository", "rest:http://127.0.0.1:8700/", "--env-file", str(repo.env_file))

    def bulk(path: str) -> bytes:
        with tarfile.open(fileobj=io.BytesIO(repo.run("dump", "--no-lock", "--path", path, "latest", path))) as tar:
            file = tar.extractfile("./bulk")
            assert file
            return file.read()

    # restic waits with the first volume, while a settled file of the second one changes.
    (repo.folder / "hold").touch()
    run = lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", "backup", "run", stdout=subprocess.PIPE)
    wait_for((repo.folder / "held").exists, 60, "restic to begin")
    assert not list(Path(lab.state(1), "volumes").glob(".backup-*/*/_data/bulk"))
    write_at(b / "bulk", 0, b"changed")
    write_at(b / "bulk", BULK - 7, b"changed")
    (repo.folder / "hold").unlink()
    assert run.wait(120) == 0
    assert bulk("/shop_b.tar") == (b / "bulk").read_bytes()
    first = repo.files()
    assert (first.count("/shop_a.tar"), first.count("/shop_b.tar")) == (2, 1)  # Both were taken again at one moment.

    write_at(b / "bulk", 0, b"another")
    lab.meshctl(1, "backup", "run")
    assert repo.files() == sorted([*first, "/cluster", "/shop_b.tar"])
    assert list(Path(lab.state(1), "restic-cache").glob("*/*/index/*/*"))

    want = {volume: describe(volume) for volume in (a, b)}
    lab.meshctl(1, "service", "scale", "shop_db=0")
    wait_for(lambda: not lab.tasks("shop_db"), 30, "the task to be gone")
    for volume in a, b:
        (volume / "bulk").unlink()
    assert "as of" not in lab.meshctl(1, "backup", "restore", *repo.flags, "--stack", "shop", "--force", "--yes").stdout
    assert {volume: describe(volume) for volume in (a, b)} == want
