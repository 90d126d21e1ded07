# SPDX-License-Identifier: GPL-2.0-or-later
"""Tasks, the daemon next to them, and the machine below."""
import os
import signal
import subprocess
import sys
import time

from conftest import each_plane
import pytest
from meshlab import IMAGE, wait_for

# Answers on 8000 at once, on 8001 after a delay.
TWO_PORTS = ["sh", "-c", "PORT=8001 LISTEN_DELAY_MS=1500 echo-server & exec echo-server"]

# Accepts connections and sends nothing.
SILENT = """
import socket
s = socket.create_server(("127.0.0.1", 5999)); kept = []; print("up", flush=True)
while True: kept.append(s.accept()); print("asked", flush=True)
"""


def alive(pid):
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(") ", 1)[1][0] != "Z"
    except OSError:
        return False


def test_the_daemon_ends_whatever_is_under_way(lab):
    """During a pull, an upload, health checks, execs and followed logs, SIGTERM ends the daemon within seconds. All
    tasks stay."""
    registry = lab.spawn(2, sys.executable, "-c", SILENT, stdout=subprocess.PIPE)
    assert registry.stdout.readline() == "up\n"
    box = lab.docker(2, "run", "-d", "--name", "box", "--health-cmd", "touch /probed; sleep 99", "--health-timeout", "90s", IMAGE).stdout.strip()
    lab.docker(2, "run", "-d", "--name", "deaf", IMAGE, "sleep", "99")  # the first process of a container ignores signals without a handler
    lab.meshctl(1, "service", "create", "-d", "--name", "late", "--constraint", "node.hostname==n2", "127.0.0.1:5999/late:1")
    env = dict(lab.env, DOCKER_HOST=f"unix://{lab.sock(2)}")
    for args in (["pull", "127.0.0.1:5999/x:1"], ["pull", "127.0.0.1:5999/x:2"], ["exec", "box", "sleep", "99"], ["logs", "-f", "box"],
                 ["events"], ["load"], ["stop", "-t", "99", "deaf"]):
        lab.spawn(None, "docker", *args, env=env, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    assert registry.stdout.readline() == registry.stdout.readline() == "asked\n"
    wait_for(lambda: lab.meshctl(2, "exec", box, "ls", "/probed"), 20, "a probe to run")
    pid, logged = lab.pid(2), lab.log_sizes()[2]
    os.kill(pid, signal.SIGTERM)
    wait_for(lambda: not alive(pid), 5, "the daemon to end")
    assert "meshd stopped" in lab.log(2, logged)  # A crash would end it too.
    lab.verb("start", 2)
    lab.wait_nodes()


@each_plane
def test_a_port_that_listens_gets_traffic_at_once(lab):
    """Inputs of a log server that are enabled later, and port ranges of a voice server: ports that do listen need not
    wait for them."""
    lab.create("--name", "logs", "--replicas", "2", "-p", "8080:8000", "-p", "1514:1514", "-p", "3000-3009:3000-3009/udp", IMAGE, n=2)
    lab.wait_published(8080)
    wait_for(lambda: [t["Known"] for t in lab.get(1, "/_mesh/services/logs")["Tasks"]] == [True, True], 10, "both tasks to serve")
    said = "nothing listens on 1514/tcp 3000-3009/udp"
    wait_for(lambda: lab.meshctl(1, "service", "ps", "--no-trunc", "logs").stdout.count(said) == 2, 20, "service ps to name the ports")
    found = [f["Text"] for f in lab.get(1, "/_mesh/doctor")["Findings"]]
    assert f"published port of service logs: {said}" in found, found


def test_an_update_waits_for_each_port_that_others_answer_on(lab):
    lab.create("--name", "web", "--replicas", "3", "-p", "8080:8000", "-p", "8081:8001", "--update-monitor", "100ms", IMAGE, *TWO_PORTS, n=3)
    # A task gets traffic on 8081 once its node knows that it listens there. The update's first task waits only for what is known.
    for a in lab.addresses:
        wait_for(lambda: len({lab.fields(f"http://{a}:8081/")["host"] for _ in range(12)}) == 3, 20, f"all tasks to answer through {a}")
    lab.wait_published(8080)
    wait_for(lambda: all(t["Known"] and "Silent" not in t for t in lab.get(1, "/_mesh/services/web")["Tasks"]), 20, "all tasks to serve")
    load = lab.loadgen(["new:80"], [f"{a}:{port}" for a in lab.addresses for port in (8080, 8081)])
    lab.meshctl(1, "service", "update", "-q", "-d", "--force", "web")
    wait_for(lambda: lab.get(1, "/services/web").get("UpdateStatus", {}).get("State") == "completed", 60, "the update")
    lost = load.stop(100)["failures"]
    assert lost == [], (len(lost), lost[:3], lost[-3:])


IDLE = """
import socket, sys
s = socket.create_connection((sys.argv[1], 8080)); print("up", flush=True); s.recv(1); print("closed", flush=True)
"""


@each_plane
def test_a_task_that_nobody_can_replace_stops_soon(lab):
    """A single database task and an idle connection: waiting for that connection would only keep all other clients
    away."""
    lab.create("--name", "db", "-p", "8080:8000", "--stop-grace-period", "50s", "--update-monitor", "100ms", IMAGE)
    lab.wait_published(8080, 1)
    pool = lab.spawn(0, sys.executable, "-c", IDLE, lab.addr(1), stdout=subprocess.PIPE)
    assert pool.stdout.readline() == "up\n"
    lab.meshctl(1, "service", "update", "-q", "-d", "--force", "db")
    wait_for(lambda: lab.get(1, "/services/db").get("UpdateStatus", {}).get("State") == "completed", 15, "the update")
    assert pool.stdout.readline() == "closed\n"
    lab.wait_published(8080)


@pytest.mark.any_plane
def test_a_machine_that_shuts_down_is_drained(fresh_lab, tmp_path):
    """systemd reports that the machine shuts down: tasks move to other nodes before the daemon ends, also the only task of a
    service that listens late. The node takes tasks again after the start."""
    says = tmp_path / "systemctl"
    says.write_text(f"#!/bin/sh\ntest -e {tmp_path}/down && echo stopping || echo running\n")
    says.chmod(0o755)
    lab = fresh_lab(nodes=2, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    lab.create("--name", "web", "--replicas", "4", "-p", "8080:8000", IMAGE, n=4)
    lab.wait_published(8080)
    assert {lab.node_number(t) for t in lab.running("web")} == {1, 2}
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    lab.create("--name", "one", "-p", "8081:8000", "-e", "LISTEN_DELAY_MS=700", IMAGE)
    lab.create("--name", "pinned", "--constraint", "node.hostname==n2", "--update-order", "start-first", IMAGE)  # nothing waits for its successor
    lab.meshctl(1, "node", "update", "--availability", "active", "n1")
    lab.wait_published(8081)
    load = lab.loadgen(["new:80", "new:20:200"], [f"{lab.addr(1)}:8080", f"{lab.addr(1)}:8081"])
    (tmp_path / "down").touch()
    pid = lab.pid(2)
    os.kill(pid, signal.SIGTERM)
    wait_for(lambda: not alive(pid), 40, "the daemon to end")
    assert {lab.node_number(t) for t in lab.wait_running("web", 4)} == {1}
    lost = load.stop(100)["failures"]
    assert lost == [], (len(lost), lost[:3], lost[-3:])
    (tmp_path / "down").unlink()
    lab.verb("start", 2)
    lab.create("--name", "all", "--mode", "global", IMAGE, n=2)  # the node takes tasks again


def test_the_daemon_ends_well_while_tasks_are_removed(lab):
    """The data plane still reports about tasks when the agent has closed. Each round stops the daemon a little later."""
    for i in range(8):
        lab.create("--name", f"brief{i}", "--replicas", "4", "-p", f"{8100 + i}:8000", "--constraint", "node.hostname==n2", IMAGE, n=4)
        pid, before = lab.pid(2), lab.log(2).count("meshd stopped")
        lab.raw(1, "DELETE", f"/services/brief{i}")
        time.sleep(0.02 * i)
        os.kill(pid, signal.SIGINT)
        wait_for(lambda: not alive(pid), 10, "the daemon to end")
        assert lab.log(2).count("meshd stopped") == before + 1
        lab.verb("start", 2)
        lab.wait_nodes()
