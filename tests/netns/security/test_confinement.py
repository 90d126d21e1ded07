# SPDX-License-Identifier: GPL-2.0-or-later
"""The table of processes in the manual, against /proc, and against a build whose processes try to get out (tests/support/escape.c)."""
import contextlib
import errno
import json
import lzma
import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import tarfile
import tempfile
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from door import Door
from kernel import failing
from meshlab import BUILD, IMAGE, IMAGES, MESHD, ROOT, Lab, run, wait_for

CAPS = {"CHOWN": 0, "DAC_OVERRIDE": 1, "FOWNER": 3, "FSETID": 4, "NET_ADMIN": 12, "NET_RAW": 13, "SYS_ADMIN": 21, "MKNOD": 27, "SETFCAP": 31}
# What a process with a list of calls may do all the same.
MAY = {"mesh-registry": {"socket", "code"}, "mesh-proxy": {"socket"}, "mesh-bench": {"socket"}, "mesh-dns-socket": {"socket"},
       "xz": {"program", "code"}, "mesh-fence": {"socket", "state"}}
COUNT_AS_ROOT = {"mesh-shim", "mesh-registry", "mesh-metrics", "mesh-webhooks", "mesh-dns-socket"}  # and mesh-archive, if it writes files
P256 = bytes.fromhex("2a8648ce3d03010703420004")  # a public key follows


@dataclass
class Row:
    users: list[str]
    caps: int
    root: str
    has_list: bool


def table() -> dict[str, Row]:
    text = Path(ROOT, "docs/reference/processes.md").read_text().split("| process |")[1].split("\n\n")[0]
    rows = {}
    for line in text.splitlines()[2:]:
        names, users, caps, root, calls = [cell.strip() for cell in line.split("|")[1:6]]
        mask = {"none": 0, "all": -1}[caps] if caps.islower() else sum(1 << CAPS[name] for name in caps.split(", "))
        numbers = [run("id", "-u", user.strip("`")).stdout.strip() if "`" in user else user for user in users.split(", ")]
        rows.update({name: Row(numbers, mask, root, calls == "list") for name in re.findall(r"`([\w-]+)`", names)})
    return rows


def differences(row: Row, pid: int) -> list[str]:
    process = Path(f"/proc/{pid}")
    status = dict(line.split(":\t", 1) for line in (process / "status").read_text().splitlines() if ":\t" in line)
    root = process / "root"
    if root.samefile("/"):
        folder = "the machine's"
    else:
        folder = {(): "empty", ("dev",): "only `/dev/urandom`"}.get(tuple(os.listdir(root)), "its own")
    name, for_files = status["Name"], status["Uid"].split()[3]
    checks = {f"user {status['Uid']}": status["Uid"].split()[0] in row.users,
              f"user for files {for_files}": name == "mesh-archive" or for_files in (["0"] if name in COUNT_AS_ROOT else row.users),
              f"capabilities {status['CapPrm']}": not int(status["CapPrm"], 16) & ~row.caps,
              f"root directory: {folder}": folder == row.root or (folder, row.root) == ("empty", "its own"),
              "no list of calls": status["Seccomp"] == "2" or not row.has_list}
    return [what for what, holds in checks.items() if not holds]


class Judge:
    """Each confined process of the test build waits here, after it has tried to get out."""

    def __init__(self, folder: Path):
        self.folder, self.rows = folder, table()
        self.faults: dict[str, set[str]] = {}
        self.forged: dict[str, bytes] = {}  # the next process of that name sends this to the daemon
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(str(folder / "judge"))
        self.listener.listen(128)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.hear, args=[self.listener.accept()[0]], daemon=True).start()

    def hear(self, caller: socket.socket) -> None:
        with caller, contextlib.suppress(OSError):
            while (message := socket.recv_fds(caller, 999, 1))[0]:
                name, pid, *done = message[0].decode().split()
                with open(message[1][0], "wb", buffering=0) as answer:
                    faults = self.judge(name, int(pid), set(done))
                    self.faults.setdefault(name, set()).update(faults)
                    answer.write(b"." + self.forged.pop(name, b""))

    def judge(self, name: str, pid: int, done: set[str]) -> set[str]:
        row = self.rows.get(name)
        if name == "mesh-confine":  # it only tries the steps, for doctor
            return done
        if not row:
            return {"it has no row"}
        if name == "mesh-door":  # it changes its user after this call
            return set()
        return set(differences(row, pid)) | (done - MAY.get(name, set()) if row.has_list else done & {"state"})


@dataclass
class Scene:
    lab: Lab
    judge: Judge


@pytest.fixture(scope="module")
def scene(machine: None) -> Iterator[Scene]:
    with tempfile.TemporaryDirectory(prefix="mesh-escape-") as name:
        folder = Path(name)
        for program in Path(BUILD, "escape").iterdir():
            shutil.copy(program, folder)
        (folder / "secret").symlink_to(f"/var/lib/mesh/t{os.getpid()}e/n1/identity/node.key")
        judge = Judge(folder)
        env = {"MESHD": f"{folder}/meshd", "MESHD_API": "tcp://0.0.0.0:2376", "MESHD_METRICS_ADDR": "127.0.0.1:9323"}
        with judge.listener, Lab("e", nodes=1, plane="nft", env=env) as lab:
            assert (folder / "secret").read_bytes()
            yield Scene(lab, judge)


def descendants(pid: int) -> Iterator[int]:
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            for child in map(int, children.read_text().split()):
                yield child
                yield from descendants(child)


def handshake(lab: Lab, port: int) -> str:
    return str(lab.client("curl", "-sk", "-m", "20", f"https://{lab.addr(1)}:{port}/_ping", rc=None).stdout)


def start_others(s: Scene, tmp_path: Path) -> None:
    """These start only in clusters that take long to make."""
    shim = s.judge.folder / "mesh-shim"
    for argv in ["mesh-proxy", "127.0.0.1"], ["mesh-fence", str(tmp_path)]:
        subprocess.run(["bash", "-c", 'exec 3<&0 4<&0 5<&0 6<&0; exec -a "$1" "$0" "$2"', shim, *argv], input=b"", timeout=60, stdout=subprocess.DEVNULL)

    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours, theirs:
        ours.send(bytes(96))  # the request BENCH_OPEN_ON_HOST
        ours.shutdown(socket.SHUT_WR)
        subprocess.run(["bash", "-c", 'exec 3<&0; exec -a mesh-bench "$0"', shim], stdin=theirs.fileno(), timeout=60)


def ship_into_folder(lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    with tarfile.open(tmp_path / "part.tar", "w") as part:
        part.add(tmp_path / "folder", "files")
        part.add(__file__, "files/README")
    lab.meshctl(1, "config", "create", "part", str(tmp_path / "part.tar"))
    lab.create("--name", "merged", "--config", "source=part,target=part", "--container-label", "mesh.stack.files./d=folder part",
               "--mount", f"type=bind,source={tmp_path}/folder,target=/d", IMAGE)


def test_each_process_is_as_the_manual_says(scene: Scene, tmp_path: Path) -> None:
    lab, judge = scene.lab, scene.judge
    door = Door(lab)
    [task] = lab.create("--name", "web", "--label", "mesh.http.host=shop.test", "--mount", "source=rows,target=/data", IMAGE)
    container = task["Status"]["ContainerStatus"]["ContainerID"]
    door.wait("shop.test")
    handshake(lab, 2377)
    lab.meshctl(1, "secret", "create", "hook", "-", stdin="sesame")
    lab.meshctl(1, "stack", "follow", "-d", "--webhook-secret", "hook", "-c", "stack.yml", "git://127.0.0.1:9/app.git", "app")
    lab.meshctl(1, "pull", "127.0.0.1:9/nothing:1", rc=1)
    lab.meshctl(1, "cp", f"{container}:/bin/busybox", str(tmp_path))
    lab.meshctl(1, "volume", "backup", "rows", str(tmp_path / "rows.tar"))
    with tarfile.open(tmp_path / "small.tar", "w") as small:
        small.add(__file__, "file")
    assert lab.raw(1, "POST", "/images/create?fromSrc=-&repo=small", lzma.compress((tmp_path / "small.tar").read_bytes()))[0] == 200
    lab.meshctl(1, "load", "-q", stdin=run("gzip", "-1c", IMAGES, text=False).stdout, text=False)
    start_others(scene, tmp_path)
    ship_into_folder(lab, tmp_path)
    assert " confine " not in lab.meshctl(1, "doctor", "--no-connect", rc=None).stdout

    for pid in [lab.pid(1), *descendants(lab.pid(1))]:
        with contextlib.suppress(OSError):
            name = Path(f"/proc/{pid}/comm").read_text().strip()
            if name in ("meshd", "mesh-monitor", "mesh-door", "haproxy"):
                judge.faults.setdefault(name, set()).update(differences(judge.rows[name], pid))
    expected = set(judge.rows) - {"bzip2", "mesh-acme", "mesh-vpn", "wireguard-go"}  # the first runs as xz does; the others have tests of their own
    with contextlib.suppress(AssertionError):
        wait_for(lambda: expected <= set(judge.faults), 5)
    assert not (wrong := {name: faults for name, faults in judge.faults.items() if faults}), str(wrong)
    assert not (unseen := expected - set(judge.faults)), str(unseen)


def element(der: bytes) -> tuple[bytes, bytes]:
    """The content of the first element, and what follows it."""
    more = der[1] - 128 if der[1] > 127 else 0
    end = 2 + more + (int.from_bytes(der[2:2 + more], "big") if more else der[1])
    return der[2 + more:end], der[end:]


def claim(pem: Path) -> bytes:
    """MONITOR_DONE for a true certificate, without the signature of its owner (control/net/monitor.h)."""
    der = ssl.PEM_cert_to_DER_cert(pem.read_text())
    parts = element(der)[0]
    rest = element(parts)[1]
    body = parts[:len(parts) - len(rest)]
    r, more = element(element(element(element(rest)[1])[0][1:])[0])
    issuer = b"".join(number[-32:].rjust(32, b"\0") for number in (r, element(more)[0]))
    return b"\3" + der.split(P256)[1][:64] + issuer * 2 + bytes(25) + len(body).to_bytes(2, "little") + body + b"transcript"


@pytest.mark.parametrize("port", [2376, 2377])
def test_a_process_cannot_speak_as_a_user_or_a_manager(scene: Scene, port: int) -> None:
    lab = scene.lab
    lab.meshctl(1, "user", "add", "-o", f"{lab.config}/anna{port}", "anna")
    scene.judge.forged["mesh-tls"] = claim(Path(f"{lab.config}/anna{port}/cert.pem" if port == 2376 else f"{lab.state(1)}/identity/node.crt"))

    def events() -> int:
        return int(lab.meshctl(1, "events", "--since", "1", "--until", "0s").stdout.count("process=mesh-tls, reason=it sent a forged identity"))
    before = events()
    assert handshake(lab, port) == ""
    wait_for(lambda: events() == before + 1, what="the event")


def lab_behind(fresh_lab: Callable[..., Lab], tmp_path: Path, *prefix: str) -> Lab:
    """Its daemons start behind this command. The second node has joined through mesh-tls."""
    (tmp_path / "meshd").write_text(f'#!/bin/sh\nexec {shlex.join([*prefix, MESHD])} "$@"\n')
    (tmp_path / "meshd").chmod(0o755)
    return fresh_lab(nodes=2, plane="nft", images=False, env={"MESHD": str(tmp_path / "meshd")})


def kept_rights(lab: Lab) -> list[tuple[str, str, str]]:
    found = json.loads(lab.meshctl(1, "doctor", "--full", "--no-connect", rc=None).stdout)["Findings"]
    return sorted((f["Node"], f["Severity"], f["Text"].split("keep: ")[1]) for f in found if f["Check"] == "confine")


def test_a_kernel_that_cannot_confine_is_named(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = lab_behind(fresh_lab, tmp_path, *failing("fsopen", errno.EPERM), *failing("seccomp", errno.EPERM))
    assert kept_rights(lab) == [(node, "warning", "the machine's files, all system calls") for node in ("n1", "n2")]


def test_tls_has_its_root_where_no_device_can_be_made(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = lab_behind(fresh_lab, tmp_path, "setpriv", "--bounding-set", "-mknod")
    handshake(lab, 2377)
    roots = []
    for pid in descendants(lab.pid(1)):
        with contextlib.suppress(OSError):
            if Path(f"/proc/{pid}/comm").read_text() == "mesh-tls-fork\n":
                roots.append((os.listdir(f"/proc/{pid}/root"), os.listdir(f"/proc/{pid}/root/dev")))
    assert roots == [(["dev"], ["urandom"])]
    assert not kept_rights(lab)
