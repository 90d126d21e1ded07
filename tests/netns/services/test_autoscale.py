# SPDX-License-Identifier: GPL-2.0-or-later
"""Services whose number of tasks follows the load."""
import contextlib
import json
import os
import re
import sys

import pytest

import nshttp
from meshlab import IMAGE, PATIENCE, ROOT, SLOW, Lab, wait_for
from services import label


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_the_number_of_tasks_follows_the_load(lab):
    """The example stack. Nodes of both drivers report; tasks come and go, no request fails, and everybody says why."""
    with open(os.path.join(ROOT, "docs", "examples", "autoscale.yml"), encoding="utf-8") as f:
        stack = f.read().replace("${IMAGE:-nginx}", IMAGE).replace("${PORT:-80}", "8000")
    lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", "shop", stdin=stack)
    assert [t["Slot"] for t in lab.wait_running("shop_web", 2)] == [1, 2]
    lab.wait_published(8080)
    label(lab, "shop_web", "mesh.autoscale=1-5", "mesh.autoscale.connections=10")
    targets = ["--timeout", f"{5000 * SLOW * PATIENCE:.0f}", *(f"{a}:8080" for a in lab.addresses)]
    steady = lab.loadgen(["new:20", "keep:10:2:2000"], targets)
    load = lab.loadgen([f"new:{45 * SLOW:.0f}:1000"], targets)  # 45 a second on any machine
    wait_for(lambda: len(lab.running("shop_web")) == 5, 40, "tasks for 45 connections")
    assert lab.meshctl(1, "service", "ls", "--format", "{{.Replicas}}").stdout == "5/5 (1-5)\n"
    assert lab.docker(1, "service", "ls", "--format", "{{.Replicas}}").stdout == "5/5\n"
    why = "tasks [^ ].* ago: [0-9]+ open connections, 10 a task wanted"
    assert re.search(why, lab.meshctl(1, "service", "inspect", "--pretty", "shop_web").stdout)
    assert re.search(why, lab.meshctl(1, "service", "ps", "shop_web").stderr)
    errors = lab.docker(1, "service", "ps", "--no-trunc", "--format", "{{.Error}}", "-f", "desired-state=running", "shop_web").stdout.split("\n")
    assert [bool(re.search(" to 5 tasks: [0-9]+ open connections, 10 a task wanted", e)) for e in errors[:5]].count(True) == 1, errors

    def top():
        """It shows a single look of each node, and a busy machine may have held the client up just then."""
        row = json.loads(lab.meshctl(1, "top", "--no-stream", "--interval", f"{100 * SLOW:.0f}ms", "--format", "json").stdout.splitlines()[-1])
        assert row["Kind"] == "autoscale" and row["Tasks"] == "5/5 (1-5)" and int(row["Open"]) > 20, row
        return True

    wait_for(top, 10, "top to show the load")
    assert b'mesh_service_tasks_wanted{service="shop_web"} 5' in lab.get(1, "/metrics")
    wait_for(lambda: b'mesh_autoscale_open_connections{service="shop_web"}' in lab.get(1, "/metrics"), what="n1 to measure its tasks")
    # A change of something else sends the number back that it was told, and sets nothing by it.
    lab.docker(1, "service", "update", "-d", "--label-add", "tier=front", "shop_web")
    assert "FloorUntil" not in lab.get(1, "/services/shop_web")["Autoscale"]
    r = load.stop()
    assert r["failures"] == []
    label(lab, "shop_web", "mesh.autoscale.down=3s")  # only now, or a pause of the clients would have taken tasks away
    wait_for(lambda: len(lab.running("shop_web")) == 1, 40, "one task to be enough")
    assert steady.stop()["failures"] == []
    # Clients that a busy machine holds up are load, too.
    wait_for(lambda: not any(re.search(rb'^mesh_autoscale_open_connections\S+ [1-9]', lab.get(k, "/metrics"), re.M) for k in lab.nodes)
             and lab.get(1, "/services/shop_web")["Autoscale"]["Target"] == 1, 40, "the last load to be over")
    said = lab.docker(1, "service", "scale", "-d", "shop_web=2")
    assert "at least 2 tasks until 20" in said.stderr + said.stdout
    lab.wait_running("shop_web", 2)

    service = lab.get(1, "/services/shop_web")["ID"]  # other tests have had one of this name

    def moves():
        events = lab.docker(1, "events", "--since", "10m", "--until", "0s", "--filter", f"service={service}", "--format", "{{json .Actor.Attributes}}")
        return [(m["replicas.old"], m["replicas.new"], m["reason"]) for m in map(json.loads, events.stdout.splitlines()) if "reason" in m]

    wait_for(lambda: moves()[-1] == ("1", "2", "asked for by hand"), 10, "the last event")
    assert moves()[0][0] == "2" and "open connections" in moves()[0][2]


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_kept_connections_bring_no_idle_tasks(lab: Lab) -> None:
    """The health check opens a connection each second, which is no client. A look that meets its two sockets can be off by two."""
    task, = lab.create("--name", "web", "-p", "8080:8000", "--health-cmd", "wget -qO- http://127.0.0.1:8000/", "--health-interval", "1s",
                       "--stop-grace-period", "1s", "--label", "mesh.autoscale=1-1", "--label", "mesh.autoscale.connections=5", IMAGE)
    lab.wait_published(8080, 1)

    def measured(what: str) -> float:
        return float(re.findall(rf'mesh_autoscale_{what}{{service="web"}} (\S+)', lab.get(lab.node_number(task), "/metrics").decode())[0])

    with contextlib.ExitStack() as pool:
        for _ in range(16):
            pool.enter_context(nshttp.socket_in(f"mesh-{lab.name}-client")).connect((lab.addr(1), 8080))
        wait_for(lambda: 16 <= measured("open_connections") <= 18, 30, "the connections")
        rate = measured("connections_per_second")
        wait_for(lambda: measured("connections_per_second") != rate, 30, "a look at which they are no longer new")
        label(lab, "web", "mesh.autoscale=1-2", "mesh.autoscale.up=1s")
        said = wait_for(lambda: lab.get(1, "/services/web")["Autoscale"]["Withheld"], 30, "the reason")
        assert re.fullmatch(r"1[4-8] open connections, 5 a task wanted; that takes 2 tasks, but new ones would get nothing: .*", said)
        assert len(lab.tasks("web")) == 1
        assert f"web: 1 task: {said}" in lab.meshctl(1, "service", "ps", "web").stderr
        assert said in lab.docker(1, "service", "ps", "--no-trunc", "web").stdout
        assert "kept-connections" in [f["Cause"] for f in json.loads(lab.meshctl(1, "why", "--format", "json", "web", rc=1).stdout)["Findings"]]
        label(lab, "web", "mesh.autoscale.balanced=true")
        wait_for(lambda: len(lab.tasks("web")) == 2, 30, "a second task")
        assert "Withheld" not in lab.get(1, "/services/web")["Autoscale"]


# Begins a hundred connections a second, and lets the server's process run for one of them in twenty. Ends with its input.
KNOCK = """
import collections, os, select, signal, socket, sys
kept, n = collections.deque(maxlen=500), 0
while not select.select([sys.stdin], [], [], 0.01)[0]:
    n += 1
    os.kill(int(sys.argv[2]), signal.SIGSTOP if n % 20 else signal.SIGCONT)
    kept.append(socket.socket())
    kept[-1].setblocking(False)
    kept[-1].connect_ex((sys.argv[1], 8080))
"""


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_slow_connections_bring_more_tasks(lab):
    """On n2, whose nft driver sees no handshakes. The task mostly stands still, so its short queue of connections is full."""
    task, = lab.create("--name", "web", "--label", "mesh.autoscale=1-2", "--label", "mesh.autoscale.latency=200ms", "-p", "8080:8000",
                       "--sysctl", "net.core.somaxconn=4", "--constraint", "node.hostname==n2", "--stop-grace-period", "1s", IMAGE)
    lab.wait_published(8080, 2)
    lab.spawn(0, sys.executable, "-c", KNOCK, lab.addr(2), str(task["Status"]["ContainerStatus"]["PID"]), stdin=-1)
    lab.wait_running("web", 2)
    said = lab.meshctl(1, "service", "inspect", "--pretty", "web").stdout
    assert float(re.search(r"connections open in (\S+) ms, 200.0 ms wanted", said)[1]) > 200
