# SPDX-License-Identifier: GPL-2.0-or-later
"""When a standby takes over by itself, and when it must not. tests/sim/volume_copies/standbys.h has more cases.

    n1 (manager)    n2 (has the volumes)    n3
"""
import fcntl
import os
import signal
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for

# Each line has the time of the machine, which all nodes of a lab share. A SIGTERM would be noted.
WRITER = "trap 'echo term >/d/term' TERM; while :; do read t _ </proc/uptime; echo $t >>/d/log; usleep 200000; done"
FREEZE_S = 6


def data(lab: Lab, k: int, name: str) -> Path:
    return Path(lab.state(k), "volumes", name, "_data")


def writes(lab: Lab, k: int, name: str) -> list[float]:
    log = data(lab, k, name) / "log"
    return list(map(float, log.read_text().split())) if log.exists() else []


def uptime() -> float:
    return float(Path("/proc/uptime").read_text().split()[0])


def wait_writes(lab: Lab, k: int, name: str, after_s: float = 0) -> None:
    then = uptime() + after_s
    wait_for(lambda: writes(lab, k, name)[-1] > then, 40, f"{name} to write on n{k}", every=0.2)


def copy_on(lab: Lab, k: int, name: str) -> dict[str, Any]:
    return next((c for v in lab.get(1, "/_mesh/volumes")["Volumes"] if v["Name"] == name for c in v["Copies"] if c["Hostname"] == f"n{k}"), {})


def waits_for(lab: Lab, service: str, text: str) -> None:
    wait_for(lambda: any(text in t["Status"].get("Err", "") for t in lab.tasks(service)), 60, text, every=0.3)


def doctor(lab: Lab) -> str:
    return str(lab.meshctl(1, "doctor", "--no-connect", rc=None).stdout)


def create(lab: Lab, keeper: int, services: dict[str, list[str]], every: str = "1s", script: str = WRITER) -> None:
    """Each service gets a volume of its name on n2. A flag that begins with a comma adds to that mount."""
    for k in 1, 3:
        lab.meshctl(1, "node", "update", "--availability", "pause", f"n{k}")
    for name, flags in services.items():
        mount = f"src={name},dst=/d,volume-label=mesh.copies=2,volume-label=mesh.copies.every={every},volume-label=mesh.copies.failover=auto"
        lab.meshctl(1, "service", "create", "-d", "--name", name, "--restart-delay", "1s", "--stop-grace-period", "1s",
                    "--mount", mount + "".join(f for f in flags if f[0] == ","), *[f for f in flags if f[0] != ","], IMAGE, "sh", "-c", script)
    wait_for(lambda: all(writes(lab, 2, name) for name in services), 40, "the tasks to write")
    lab.meshctl(1, "node", "update", "--availability", "active", f"n{keeper}")
    wait_for(lambda: all("TakenAt" in copy_on(lab, keeper, name) for name in services), 40, "the standbys", every=0.3)
    wait_for(lambda: "cannot take over" not in doctor(lab), 20, "the fence", every=0.3)


@pytest.fixture
def impatient(lab: Lab) -> Iterator[Lab]:
    """A node is down after 6 s, and a leader that hears nobody believes that after 24 s."""
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "2s")
    yield lab
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "5s")


def test_a_machine_is_cut_off_while_its_daemon_is_dead(lab: Lab, tmp_path: Path) -> None:
    """On n3 the task of picky is rejected, and the runtime cannot create that of broken."""
    needed, program = tmp_path / "needed", tmp_path / "program"
    needed.mkdir()
    program.write_text('#!/bin/sh\nexec "$@"\n')
    program.chmod(0o755)
    create(lab, 3, {"fresh": [], "stale": [",volume-label=mesh.copies.max-age=1.1s"], "picky": ["--mount", f"type=bind,src={needed},dst=/needed,ro"],
                    "broken": ["--mount", f"type=bind,src={program},dst=/program,ro", "--entrypoint", "/program"],
                    "patient": ["--label", "mesh.replace.after=never"]})
    patient = lab.wait_running("patient", 1)[0]
    saved = writes(lab, 3, "fresh")[-1]
    lab.meshctl(1, "swarm", "update", "--notify", "http://127.0.0.1:1/")  # Nothing takes the notices, so they stay in the queue.
    lab.verb("kill", 2)
    lab.verb("cut", 2)
    cut = uptime()
    needed.rmdir()
    program.chmod(0o644)

    first = wait_for(lambda: [t for t in writes(lab, 3, "fresh") if t > cut], 60, "the task on n3", every=0.3)[0]
    assert saved in writes(lab, 3, "fresh") and cut + FREEZE_S - 2 < writes(lab, 2, "fresh")[-1] < first
    waits_for(lab, "stale", "older than the silence, and mesh.copies.max-age is 1.1s. To go on with the standby: meshctl volume use stale n3")
    waits_for(lab, "picky", str(needed))
    waits_for(lab, "broken", "OCI runtime create failed")
    told = wait_for(lambda: [n for n in lab.get(1, "/_mesh/notify")["Status"]["Queue"] if n["Cause"] == "failover"], 30, "the notice")
    assert [n["Subject"] for n in told] == ["volume fresh"] and "from n2 to its standby on n3" in told[0]["Text"]
    lab.meshctl(1, "swarm", "update", "--notify", "off")

    # The tasks stay frozen when the link is back, because only the leader knows what has happened.
    lab.verb("heal", 2)
    wait_writes(lab, 3, "fresh", after_s=2)
    assert all(writes(lab, 2, name)[-1] < first for name in ("fresh", "stale", "picky", "patient"))
    lab.verb("start", 2)
    for name, error in ("picky", str(needed)), ("broken", "OCI runtime"):
        wait_for(lambda: [t for t in lab.tasks(name) if t.get("NodeID") == patient["NodeID"] and error in t["Status"].get("Err", "")], 20,
                 f"{name} to go back", every=0.2)
    needed.mkdir()
    program.chmod(0o755)
    for name in "stale", "picky", "broken", "patient":
        wait_writes(lab, 2, name)
    assert lab.wait_running("patient", 1)[0]["ID"] == patient["ID"]
    assert writes(lab, 2, "fresh")[-1] < first and not (data(lab, 2, "fresh") / "term").exists()
    assert "volume promote fresh" in lab.meshctl(1, "events", "--since", "1", "--until", "0s", "--filter", "event=promote").stdout

    assert "its copy of volume fresh is diverged" in doctor(lab)
    assert 'mesh_volume_diverged{volume="fresh",node="n2"' in lab.raw(1, "GET", "/metrics")[1].decode()
    line, = [line for line in lab.meshctl(1, "why", "fresh", rc=1).stdout.splitlines() if "meshctl volume" in line]
    advice = [step.split("meshctl ")[1].split() for step in line.split(" && ")]
    assert [words[1] for words in advice] == ["backup", "rm"]
    wait_for(lambda: not [c for c in lab.get(2, "/containers/json?all=1") if "fresh" in c["Names"][0] and c["State"] != "exited"], 20, "the old task to end")
    for words in advice:
        lab.meshctl(1, *[str(tmp_path / "lost.tar") if word == "FILE" else word for word in words])
    assert "diverged" not in lab.meshctl(1, "why", "fresh").stdout


def test_a_stopped_daemon_and_a_lonely_manager_prove_nothing(impatient: Lab) -> None:
    lab = impatient
    create(lab, 1, {"db": [",volume-label=mesh.copies.max-age=1h"]})
    for verb, undo, k in ("stop", "start", 2), ("cut", "heal", 1):
        lab.verb(verb, k)
        reason = "its machine answers" if verb == "stop" else "most nodes have not found the machine of n2 silent"
        wait_for(lambda: reason in lab.meshctl(1, "service", "ps", "--no-trunc", "db").stdout, 60, reason, every=0.3)
        wait_writes(lab, 2, "db", after_s=10 if verb == "stop" else 0)
        assert copy_on(lab, 1, "db")["State"] == "standby"
        lab.verb(undo, k)
        lab.wait_nodes()
        assert lab.node_number(lab.wait_running("db", 1)[0]) == 2
        wait_for(lambda: "cannot take over" not in doctor(lab), 20, "the fence", every=0.3)


def test_a_folder_stays_behind_in_a_failover(impatient: Lab, tmp_path: Path) -> None:
    lab, logs = impatient, tmp_path / "logs"
    logs.mkdir()
    create(lab, 3, {"db": ["--mount", f"type=bind,src={logs},dst=/logs", "--label", "mesh.backup./logs=true"]}, script="echo log >/logs/a; " + WRITER)
    wait_for(lambda: f"its tasks leave behind: {logs}" in lab.meshctl(1, "volume", "ls").stderr, 20, "the note")
    assert f"In a failover {logs} stays behind" in " ".join(lab.meshctl(1, "why", "db").stdout.split())

    lab.verb("cut", 2)
    cut = uptime()
    wait_for(lambda: [t for t in writes(lab, 3, "db") if t > cut], 60, "the task on n3", every=0.3)
    lab.verb("heal", 2)
    lab.wait_nodes()
    assert lab.node_number(lab.wait_running("db", 1)[0]) == 3


def test_of_two_nodes_neither_freezes_nor_takes_over(impatient: Lab) -> None:
    lab = impatient
    create(lab, 1, {"db": [",volume-label=mesh.copies.max-age=1h"]})
    lab.verb("cut", 3)
    wait_for(lambda: "it takes two other nodes that are up" in doctor(lab), 40, "the doctor's warning", every=1)
    lab.verb("cut", 2)
    waits_for(lab, "db", "Its standby does not take over: it takes two other nodes")
    wait_writes(lab, 2, "db", after_s=FREEZE_S / 2)


def test_the_owner_ends_a_freeze_without_a_leader(lab: Lab) -> None:
    create(lab, 3, {"db": []})
    assert "in use, can fail over" in lab.meshctl(1, "volume", "ls").stdout and "can take over by itself" in lab.meshctl(1, "why", "db").stdout
    lab.verb("stop", 1)
    lab.verb("cut", 2)
    wait_for(lambda: "mesh_volumes_frozen 1" in lab.raw(2, "GET", "/metrics")[1].decode(), 30, "the freeze", every=0.5)
    assert "Then: meshctl volume thaw" in lab.meshctl(2, "volume", "ls").stderr
    thawed = lab.meshctl(2, "volume", "thaw", "--force")
    assert thawed.stdout == "db\n" and "make sure that no standby has taken over" in thawed.stderr
    wait_writes(lab, 2, "db", after_s=FREEZE_S + 1)
    lab.verb("heal", 2)
    lab.verb("start", 1)
    lab.wait_nodes()
    wait_for(lambda: "can take over by itself" in doctor(lab), 30, "the fence", every=0.5)


def fence_pid(lab: Lab, file: str = "lock") -> int:
    """The process that has locked this file of n2's fence, or 0."""
    flock = "hhqqi4x"
    with open(f"/run/mesh/{lab.name}/n2/fence/{file}") as f:
        kind, *_, pid = struct.unpack(flock, fcntl.fcntl(f, fcntl.F_GETLK, struct.pack(flock, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)))
    return 0 if kind == fcntl.F_UNLCK else int(pid)


def test_a_daemon_replaces_the_fence_only_while_the_witnesses_answer(lab: Lab) -> None:
    """The fence of an earlier release would probe in clear, and so freeze the tasks of a node that encrypts."""
    create(lab, 3, {"db": [",volume-label=mesh.copies.max-age=1h"]})
    first = fence_pid(lab)
    lab.verb("stop", 2)
    lab.verb("start", 2)
    wait_for(lambda: fence_pid(lab) not in (0, first), 20, "another fence")
    wait_writes(lab, 2, "db")

    second = fence_pid(lab)
    lab.verb("kill", 2)
    lab.verb("cut", 2)
    lab.verb("start", 2)
    wait_for(lambda: fence_pid(lab, "successor") and "mesh_volumes_frozen 1" in lab.raw(2, "GET", "/metrics")[1].decode(), 30, "the freeze", every=0.2)
    assert fence_pid(lab) == second
    lab.verb("heal", 2)
    wait_for(lambda: fence_pid(lab) not in (0, second), 20, "the successor to take over")
    wait_for(lambda: "mesh_volumes_frozen 0" in lab.raw(2, "GET", "/metrics")[1].decode(), 40, "the end of the freeze", every=0.2)
    lab.wait_nodes()


def test_a_task_that_has_had_its_stop_signal_finishes(lab: Lab) -> None:
    """No manager hears of the shutdown."""
    slow = WRITER.replace("echo term >/d/term", f"sleep {FREEZE_S + 3}; echo term >/d/term; exit")
    create(lab, 3, {"db": ["--stop-grace-period", "20s"]}, script=slow)
    lab.verb("cut", 2)
    os.kill(lab.pid(2), signal.SIGPWR)
    wait_for(lambda: lab.ls()[1]["state"] != "running", 90, "the daemon to end", every=0.5)
    assert "most nodes are silent" in lab.log(2) and (data(lab, 2, "db") / "term").exists()
    lab.verb("heal", 2)
    lab.verb("start", 2)


def test_passes_go_on_while_a_move_waits(lab: Lab, tmp_path: Path) -> None:
    needed = tmp_path / "needed"
    needed.mkdir()
    create(lab, 3, {"db": ["--mount", f"type=bind,src={needed},dst=/needed,ro"]})
    needed.rmdir()
    move = lab.meshctl(1, "volume", "move", "-d", "db", "n3").stdout.strip()
    wait_for(lambda: "to be prepared on n3" in lab.get(1, f"/_mesh/moves/{move}").get("Waits", ""), 30, "the move to wait", every=0.2)
    wait_writes(lab, 3, "db")
    lab.meshctl(1, "volume", "move", "--cancel", "db")


def test_an_orderly_shutdown_ends_with_a_pass(lab: Lab) -> None:
    create(lab, 3, {"db": []}, every="1h")
    os.kill(lab.pid(2), signal.SIGPWR)
    wait_for(lambda: lab.ls()[1]["state"] != "running", 60, "the daemon to end", every=0.2)
    assert (data(lab, 3, "db") / "term").exists() and writes(lab, 3, "db") == writes(lab, 2, "db")
    lab.verb("start", 2)
