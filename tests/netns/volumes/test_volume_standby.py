# SPDX-License-Identifier: GPL-2.0-or-later
"""A volume has a standby on another node. test_volume_files.py has the program that keeps its two trees.

    n1 (manager)    n2 (has the volumes) ──7946── n3 (has the standbys)
"""
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from trees import describe, fill, write_at

# /a/n is written before /z/n, so at any moment it is equal to it or one ahead. The task notes with which it began.
STACK = """
services:
  db:
    image: %s
    stop_signal: KILL
    command: [sh, -c, 'cat /a/n /z/n >/a/began; i=$$(cat /a/n); while :; do i=$$((i+1)); for d in a z; do echo $$i >/$$d/.n; mv /$$d/.n /$$d/n; done; usleep 20000; done']
    volumes: [a:/a, z:/z]
volumes:
  a: &kept
    labels: {mesh.copies: "2", mesh.copies.every: 1s, mesh.copies.failover: auto}
  z: *kept
""" % IMAGE


def volumes(lab: Lab, k: int) -> Path:
    return Path(lab.state(k)) / "volumes"


def data(lab: Lab, k: int, name: str) -> Path:
    return volumes(lab, k) / name / "_data"


def copy_on(lab: Lab, k: int, name: str) -> dict[str, Any]:
    return next((c for v in lab.get(1, "/_mesh/volumes")["Volumes"] if v["Name"] == name for c in v["Copies"] if c["Hostname"] == f"n{k}"), {})


def describe_standby(lab: Lab, k: int, top: Path) -> dict[str, tuple[object, ...]]:
    """The daemon is stopped meanwhile, so that it does not exchange the trees."""
    os.kill(lab.pid(k), signal.SIGSTOP)
    try:
        return describe(top)
    finally:
        os.kill(lab.pid(k), signal.SIGCONT)


def passes(lab: Lab, name: str) -> list[int]:
    """The bytes that each has sent."""
    return [int(n) for n in re.findall(f"a standby was refreshed volume={name} .*sent=(\\d+)", lab.log(3))]


def wait_pass(lab: Lab, name: str) -> None:
    """The first pass that ends may have begun before this call."""
    had = len(passes(lab, name))
    wait_for(lambda: len(passes(lab, name)) >= had + 2, 60, "a whole pass")


def set_availability(lab: Lab, k: int, availability: str) -> None:
    lab.meshctl(1, "node", "update", "--availability", availability, f"n{k}")


def create(lab: Lab, name: str) -> Path:
    set_availability(lab, 1, "pause")
    lab.meshctl(2, "volume", "create", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1s", name)
    fill(data(lab, 2, name))
    (data(lab, 2, name) / "table").write_bytes(os.urandom(6 << 20))
    wait_pass(lab, name)
    return data(lab, 2, name)


def deploy(lab: Lab, stack: str) -> None:
    for k in 1, 3:
        set_availability(lab, k, "pause")
    lab.meshctl(1, "stack", "deploy", "-d", "-c", "-", stack, stdin=STACK)
    wait_for((data(lab, 2, f"{stack}_z") / "n").exists, 40, "the task to write")
    set_availability(lab, 3, "active")
    wait_for(lambda: all(copy_on(lab, 3, f"{stack}_{v}")["TakenAt"] for v in "az"), 60, "both standbys")


@contextmanager
def in_a_pass(lab: Lab, name: str, size: int) -> Iterator[None]:
    """A new file of this size has begun to arrive, and takes a minute."""
    new = volumes(lab, 2).parent / "new"
    new.write_bytes(os.urandom(size))
    lab.node_exec(2, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "1mbit", "burst", "20k", "latency", "50ms")
    try:
        new.rename(data(lab, 2, name) / str(size))
        wait_for(lambda: any(f.stat().st_size == size for f in volumes(lab, 3).glob(f".standby-*/.{name}/pool/*")), 60, "the new file")
        yield
    finally:
        lab.node_exec(2, "tc", "qdisc", "del", "dev", "eth0", "root")


def wait_no_work(lab: Lab) -> None:
    wait_for(lambda: not [f for k in (2, 3) for f in volumes(lab, k).glob(".*-*")], 30, "the work folders to go")


def test_a_standby_follows_its_volume(lab: Lab, tmp_path: Path) -> None:
    source, standby = create(lab, "kept"), data(lab, 3, "kept")
    first, had = describe(source), len(passes(lab, "kept"))
    assert describe_standby(lab, 3, standby) == first and (standby / "table").stat().st_nlink == 1
    assert re.search(r"kept +n3 .* standby, \w+ ago", lab.meshctl(1, "volume", "ls").stdout)
    assert re.search(r"the standby of volume kept is \w+ old", lab.meshctl(1, "doctor", rc=None).stdout)
    assert re.search(r'mesh_volume_standby_age_seconds{volume="kept",node="n3"} \d', str(lab.raw(1, "GET", "/metrics")[1]))
    lab.meshctl(1, "volume", "backup", "kept", str(tmp_path / "kept.tar"))

    write_at(source / "table", 1 << 20, b"a changed row")
    write_at(source / "table", 6 << 20, b"a new row")
    wait_pass(lab, "kept")
    assert sum(passes(lab, "kept")[had:]) == 8192 + 9 and describe_standby(lab, 3, standby) == describe(source)
    assert lab.meshctl(3, "events", "--since", "1", "--until", "0s", "--filter", "volume=kept").stdout.count("volume create") == 1

    lab.meshctl(1, "volume", "restore", "--force", "kept", str(tmp_path / "kept.tar"))
    wait_pass(lab, "kept")
    lab.meshctl(2, "volume", "rm", "kept")
    wait_no_work(lab)
    assert describe_standby(lab, 3, standby) == first


def waits_for(lab: Lab, service: str, text: str) -> None:
    wait_for(lambda: any(text in t["Status"].get("Err", "") for t in lab.tasks(service) if t["DesiredState"] != "shutdown"), 60, text)


def test_a_disk_that_has_lost_files_overwrites_no_standby(lab: Lab, tmp_path: Path) -> None:
    set_availability(lab, 1, "pause")
    names = "back", "emptied"
    for name in names:
        lab.meshctl(2, "volume", "create", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1s", name)
        (data(lab, 2, name) / "yesterday").touch()
        lab.meshctl(1, "service", "create", "-d", "--name", name, "--mount", f"src={name},dst=/d", "--stop-signal", "KILL", "--restart-delay", "1s",
                    IMAGE, "sleep", "1d")
    wait_for((data(lab, 3, "back") / "yesterday").exists, 30, "the first pass")
    image = shutil.copytree(volumes(lab, 2) / "back", tmp_path / "image")
    wait_pass(lab, "back")
    for name in names:
        (data(lab, 2, name) / "today").touch()
        wait_for((data(lab, 3, name) / "today").exists, 30, "a pass")

    tasks = [lab.wait_running(name, 1)[0] for name in names]
    lab.verb("kill", 2)
    for task in tasks:
        os.kill(task["Status"]["ContainerStatus"]["PID"], signal.SIGKILL)
    shutil.rmtree(volumes(lab, 2) / "back")
    shutil.copytree(image, volumes(lab, 2) / "back")
    for file in data(lab, 2, "emptied").iterdir():
        file.unlink()
    lab.verb("start", 2)
    for name in names:
        wait_for(lambda: lab.log(3).count(f"Choose one of them: meshctl volume use {name} NODE") > 1, 30, "two refused passes")
        waits_for(lab, name, f"was set back or emptied, and the standby on n3 has later files. To go on with those: meshctl volume use {name} n3")
    wait_for(lambda: "has later files than the copy in use" in lab.meshctl(1, "why", "back", rc=1).stdout, 30, "why to name the standby")
    lab.meshctl(1, "volume", "backup", "--node", "n3", "back", str(tmp_path / "standby.tar"))
    assert b"today" in subprocess.run(["tar", "-tf", tmp_path / "standby.tar"], capture_output=True, check=True).stdout

    for name, k in zip(names, (3, 2)):
        lab.meshctl(1, "volume", "use", name, f"n{k}")
        assert lab.node_number(lab.wait_running(name, 1)[0]) == k
        assert (data(lab, 3, name) / "today").exists() and copy_on(lab, 5 - k, name)["Diverged"]


@pytest.mark.long
def test_no_fault_during_a_pass_touches_the_standby(lab: Lab) -> None:
    source, standby = create(lab, "hit"), data(lab, 3, "hit")
    for k in 3, 2:
        whole, had, size = describe(source), len(passes(lab, "hit")), (7 << 20) + k
        with in_a_pass(lab, "hit", size):
            lab.verb("kill", k)
        assert describe(standby) == whole
        lab.verb("start", k)
        wait_pass(lab, "hit")
        assert describe_standby(lab, 3, standby) == describe(source) and sum(passes(lab, "hit")[had:]) <= size

    had, folder = len(passes(lab, "hit")), os.open(next(volumes(lab, 3).glob(".standby-*")), os.O_PATH)
    lab.verb("kill", 1)
    (source / "without a leader").write_text("row")
    wait_for((standby / "without a leader").exists, 30, "a pass without a leader")
    lab.verb("start", 1)
    lab.wait_nodes()
    wait_pass(lab, "hit")
    assert sum(passes(lab, "hit")[had:]) == 3 and os.fstat(folder).st_nlink
    os.close(folder)

    whole = describe(source)
    with in_a_pass(lab, "hit", 8 << 20):
        assert "The standby on n3 has the files of" in lab.meshctl(1, "volume", "use", "hit", "n3").stderr
        wait_no_work(lab)
    lab.meshctl(3, "run", "--rm", "--network", "none", "-v", "hit:/data", IMAGE, "true")
    assert describe_standby(lab, 3, standby) == whole and (standby / "table").stat().st_nlink == 1 and (source / str(8 << 20)).exists()


@pytest.mark.long
def test_a_stack_outlives_its_machine(lab: Lab) -> None:
    deploy(lab, "lost")
    wait_pass(lab, "lost_a")
    saved = int((data(lab, 3, "lost_z") / "n").read_text())
    lab.verb("cut", 2)
    (data(lab, 2, "lost_a") / "only here").touch()
    a, z = map(int, wait_for(lambda: re.findall(r"(\d+)\n(\d+)", (data(lab, 3, "lost_a") / "began").read_text()), 90, "the task on n3")[0])
    assert a - z in (0, 1) and z >= saved
    lab.verb("heal", 2)
    wait_for(lambda: not lab.get(2, "/containers/json"), 90, "n2 to stop its task")
    wait_no_work(lab)
    assert (copy_on(lab, 2, "lost_a")["State"], copy_on(lab, 3, "lost_a")["State"]) == ("old", "in use")
    assert (data(lab, 2, "lost_a") / "only here").exists() and not (data(lab, 3, "lost_a") / "only here").exists()


@pytest.mark.long
def test_a_crash_between_two_renames_is_rolled_forward(lab: Lab) -> None:
    deploy(lab, "torn")
    wait_pass(lab, "torn_a")
    lab.meshctl(1, "stack", "deploy", "-d", "-c", "-", "torn", stdin=STACK.replace("every: 1s", "every: 1h"))
    wait_for(lambda: copy_on(lab, 3, "torn_a")["AgeSeconds"] > 5 and list(volumes(lab, 3).glob(".standby-*/_renames")), 60, "the passes to rest")
    lab.verb("kill", 2, 3)
    whole = [describe(data(lab, 3, f"torn_{v}")) for v in "az"]
    spare, = volumes(lab, 3).glob(".standby-*/torn_z")
    aside = spare.rename(spare.with_name("aside"))
    (volumes(lab, 3) / "torn_z").rename(spare)
    aside.rename(volumes(lab, 3) / "torn_z")
    (data(lab, 3, "torn_z") / "of the pass before").touch()
    lab.verb("start", 3)
    assert [describe(data(lab, 3, f"torn_{v}")) for v in "az"] == whole


def test_a_move_begins_with_the_standby(lab: Lab) -> None:
    want = describe(create(lab, "near"))
    move = lab.meshctl(1, "volume", "move", "-d", "near", "n3").stdout.strip()
    wait_for(lambda: lab.get(1, f"/_mesh/moves/{move}")["State"] == "done", 60, "the move to end")
    assert set(re.findall(f"move={move} .* sent=(\\d+)", lab.log(3))) == {"0"}
    back = wait_for(lambda: re.findall(r"a standby was refreshed volume=near .*sent=(\d+)", lab.log(2)), 60, "the old copy to be the standby")
    assert back[0] == "0" and describe(data(lab, 3, "near")) == describe_standby(lab, 2, data(lab, 2, "near")) == want
    lab.meshctl(3, "volume", "rm", "near")
    wait_no_work(lab)
