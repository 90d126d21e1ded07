# SPDX-License-Identifier: GPL-2.0-or-later
"""When the tasks of a silent node are replaced, and which tasks go when fewer are needed.

    n1 (manager) ──┐
    n2 ────────────┼── switch ── client
    n3 ────────────┘
"""
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from services import label, on_node


def start_on_n3(lab: Lab, services: dict[str, list[str]]) -> dict[str, str]:
    """Returns the id of each service's task. The services may use any node afterwards."""
    for name, args in services.items():
        lab.meshctl(1, "service", "create", "-d", "--name", name, *args, IMAGE, *(["sleep", "1000"] if name == "job" else []))
    return {name: lab.wait_running(name, 1)[0]["ID"] for name in services}


def set_others(lab: Lab, availability: str) -> None:
    for node in "n1", "n2":
        lab.meshctl(1, "node", "update", "--availability", availability, node)


def status(lab: Lab, k: int) -> dict[str, Any]:
    return dict(lab.get(1, f"/nodes/n{k}")["Status"])


def ids(lab: Lab, service: str) -> list[str]:
    return [t["ID"] for t in lab.tasks(service)]


def events(lab: Lab, kind: str, since: float) -> list[dict[str, Any]]:
    lines = lab.meshctl(1, "events", "--since", f"{since:.3f}", "--until", "0s", "--filter", f"type={kind}", "--format", "{{json .}}").stdout
    return [dict(e["Actor"]["Attributes"], action=e["Action"]) for e in map(json.loads, lines.splitlines())]


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_only_what_is_safe_is_replaced_early(lab: Lab, tmp_path: Path) -> None:
    """No service is on a network, so the nodes probe n3 only because the leader asks."""
    began = time.time()
    set_others(lab, "pause")
    (tmp_path / "settings").write_text("An empty directory would bind db.")
    first = start_on_n3(lab, {"web": [], "db": ["--mount", f"type=bind,src={tmp_path},dst=/data"],
                              "kept": ["-l", "mesh.replace.after=never"], "job": ["--mode", "replicated-job", "--restart-condition", "none"]})
    set_others(lab, "active")
    refused = lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.replace.after=soon", "web", rc=1).stderr
    assert "'soon' is neither never nor a duration" in refused

    # The daemon is silent, and the machine answers.
    os.kill(lab.pid(3), signal.SIGSTOP)
    try:
        wait_for(lambda: status(lab, 3)["State"] == "disconnected", 20, "n3 to be disconnected")
        wait_for(lambda: "its machine answers" in lab.meshctl(1, "service", "ps", "--no-trunc", "db").stdout, 5, "the probes' result")
        said = lab.meshctl(1, "why", "db", rc=None).stdout
    finally:
        os.kill(lab.pid(3), signal.SIGCONT)
    assert "the task may still run and is not replaced" in said and "--availability drain n3" in said
    lab.wait_nodes()
    assert {name: ids(lab, name) for name in first} == {name: [task] for name, task in first.items()}

    # Nobody hears it.
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "3s")
    try:
        lab.verb("cut", 3)
        wait_for(lambda: len(ids(lab, "web")) == 2, 20, "another task of web")
        assert ids(lab, "db") == [first["db"]] and status(lab, 3)["State"] == "disconnected"
        wait_for(lambda: len(ids(lab, "db")) == 2, 30, "another task of db")
    finally:
        lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "5s")
    assert status(lab, 3)["State"] == "down"
    waiting = {e["name"]: e["reason"] for e in events(lab, "service", began) if e["action"] == "waiting" and e["name"] in first}
    assert set(waiting) == {"kept", "job"}
    assert "mesh.replace.after=never" in waiting["kept"] and "restart policy allows no other" in waiting["job"]
    assert waiting["kept"] in lab.docker(1, "service", "ps", "--no-trunc", "kept").stdout
    assert lab.meshctl(1, "service", "ls", "--filter", "name=kept", "--format", "{{.Replicas}}").stdout == "0/1\n"
    lab.verb("heal", 3)
    lab.wait_nodes()
    wait_for(lambda: len(lab.get(3, "/containers/json")) == 2, 30, "n3 to stop the tasks that were replaced")
    assert [t["ID"] for name in ("kept", "job") for t in lab.running(name)] == [first["kept"], first["job"]]


def test_a_leader_that_is_cut_off_replaces_nothing(lab: Lab) -> None:
    before, began = lab.create("--name", "web", *on_node(3), IMAGE), time.time()
    label(lab, "web", "mesh.replace.after=3s")
    lab.verb("cut", 1)
    wait_for(lambda: all("suspects its own network" in status(lab, k).get("Message", "") for k in (2, 3)), 20, "n1 to suspect itself")
    assert any("waits up to 1m0s" in e.get("reason", "") for e in events(lab, "node", began))
    lab.verb("heal", 1)
    lab.wait_nodes()
    assert ids(lab, "web") == [before[0]["ID"]]


# Finds the task with this host name, asks it for an answer that takes so many milliseconds, and prints the answer's status.
SLOW_REQUEST = """
import http.client, sys
for _ in range(500):
    c = http.client.HTTPConnection(sys.argv[1], 8080, timeout=120)
    c.request("GET", "/")
    if f"host={sys.argv[2]} ".encode() in c.getresponse().read():
        break
    c.close()
else:
    sys.exit("no answer of that task")
c.close() if sys.argv[4] == "new" else None
c.request("GET", "/slow?ms=" + sys.argv[3])
print("asked", flush=True)
print(c.getresponse().status)
"""


def ask_slowly(lab: Lab, host: str, ms: int, connection: str) -> "subprocess.Popen[str]":
    p: subprocess.Popen[str] = lab.spawn(0, sys.executable, "-c", SLOW_REQUEST, lab.addr(1), host, str(ms), connection, stdout=subprocess.PIPE)
    assert p.stdout and p.stdout.readline() == "asked\n"
    return p


def test_a_task_that_works_for_a_client_stays(lab: Lab) -> None:
    lab.create("--name", "web", "--replicas", "3", "--hostname", "web{{.Task.Slot}}", "--stop-grace-period", "0s", "-p", "8080:8000", IMAGE, n=3)
    request = ask_slowly(lab, "web3", 100000, "same")
    lab.meshctl(1, "service", "scale", "-d", "web=1")
    assert [t["Slot"] for t in lab.wait_running("web", 1)] == [3]
    request.kill()

    request = ask_slowly(lab, "web3", 7000, "new")
    label(lab, "web", "mesh.autoscale=0-1", "mesh.autoscale.idle=1s")
    assert request.communicate(timeout=60)[0] == "200\n"
    wait_for(lambda: not lab.running("web"), 30, "the service to sleep")
