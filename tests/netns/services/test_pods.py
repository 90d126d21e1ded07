# SPDX-License-Identifier: GPL-2.0-or-later
"""Pods: services whose tasks share node, network and fate."""
import contextlib
import os
import subprocess
import time
from typing import Any

import pytest

from machines import DRIVERS, Network
from meshlab import IMAGE, ROOT, SLOW, Lab, wait_for
from services import addresses, label, overlay

# What the example's images are here.
OVERRIDE = f"""
services:
  web:
    image: {IMAGE}
    stop_grace_period: 1m
  cache:
    image: {IMAGE}
    command: httpd -f -p 6379 -h /etc
    stop_signal: SIGKILL
    stop_grace_period: 1m
    deploy:
      restart_policy:
        delay: 500ms
  mail:
    image: {IMAGE}
    command: sleep 1000000
    stop_signal: SIGKILL
    stop_grace_period: 1m
"""
# Sends the end of its request after a line of input. The answer takes longer than a task waits that has a successor.
HALF = """
import socket, sys
s = socket.create_connection((sys.argv[1], 8080))
s.sendall(b"GET /slow?ms=3000 HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n")
print(s.getsockname()[1], flush=True)
input()
s.sendall(b"\\r\\n")
print(s.makefile().read())
"""
MEMBERS = ["s_web", "s_cache", "s_mail"]


@contextlib.contextmanager
def open_request(lab, k, tasks):
    """A request through node k that is complete only at the end of the block. One of the tasks must take it, and answer."""
    client = lab.spawn(0, "python3", "-c", HALF, lab.addr(k), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    port = client.stdout.readline().strip()
    wait_for(lambda: any(lab.inside(t, "ss", "-Htn", "state", "established", "sport", "=", ":8000").stdout for t in tasks), what=f"port {port}")
    yield
    assert "path=/slow" in client.communicate("\n", timeout=60 * SLOW)[0]


def wait_for_cache(lab: Lab, web: dict[str, Any]) -> None:
    wait_for(lambda: lab.exec(web, "wget", "-qO-", "http://127.0.0.1:6379/passwd").stdout.startswith("root:"), 10, "the cache of its pod")


def pods(lab):
    """Three running tasks of each member; the tasks of each slot, which must be on one node."""
    slots = {}
    for name in MEMBERS:
        for t in lab.wait_running(name, 3):
            slots.setdefault(t["Slot"], {})[name] = t
    assert len(slots) == 3 and all(len(s) == 3 and len({t["NodeID"] for t in s.values()}) == 1 for s in slots.values()), slots
    return slots


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_pods(lab, tmp_path):
    """The example of the docs, on nodes with both drivers."""
    (tmp_path / "here.yml").write_text(OVERRIDE)
    lab.meshctl(1, "stack", "deploy", "-c", os.path.join(ROOT, "docs", "examples", "pod.yml"), "-c", str(tmp_path / "here.yml"), "s")
    slots = pods(lab)
    assert {lab.node_number(s["s_web"]) for s in slots.values()} == {1, 2, 3}
    for s in slots.values():
        wait_for_cache(lab, s["s_web"])
        lab.exec(s["s_web"], "sh", "-c", "echo letter >/spool/one")
        assert lab.exec(s["s_mail"], "cat", "/spool/one").stdout == "letter\n"
        assert s["s_web"]["Status"]["Timestamp"] >= s["s_cache"]["Status"]["Timestamp"], "web starts after its cache"
    lab.wait_published(8080)
    ask = lambda k=2: lab.fields(f"http://{lab.addr(k)}:8080/")["host"]
    wait_for(lambda: len({ask() for _ in range(12)}) == 3, what="answers of all three")
    # A helper that ends is restarted alone, in the same network.
    for s in slots.values():
        lab.meshctl(lab.node_number(s["s_cache"]), "kill", s["s_cache"]["Status"]["ContainerStatus"]["ContainerID"])
    wait_for(lambda: not {t["ID"] for t in lab.running("s_cache")} & {s["s_cache"]["ID"] for s in slots.values()}, what="the caches to end")
    now = pods(lab)
    for k, s in slots.items():
        assert now[k]["s_web"]["ID"] == s["s_web"]["ID"] and now[k]["s_cache"]["NodeID"] == s["s_cache"]["NodeID"]
        wait_for_cache(lab, now[k]["s_web"])
    names = lab.meshctl(1, "service", "ps", "s_web", "--filter", "desired-state=running", "--format", "{{.Name}}").stdout.split()
    assert names == [f"{m}.{k}" for k in (1, 2, 3) for m in sorted(MEMBERS)]
    # They leave a node together: a client of one keeps the others there until it has its answer.
    leaving = next(s for s in now.values() if lab.node_number(s["s_web"]) == 3)
    wait_for(lambda: len({ask(3) for _ in range(12)}) == 3, what="all three to serve again")
    label(lab, "s_web", "mesh.publish.local=prefer")
    wait_for(lambda: {ask(3) for _ in range(20)} == {ask(3)}, what="n3 to prefer its own task")
    with open_request(lab, 3, [leaving["s_web"]]):
        lab.docker(1, "node", "update", "--availability", "drain", lab.node_id(3))
        wait_for(lambda: all(lab.node_number(t) != 3 for m in MEMBERS for t in lab.running(m)), 40, "the pod to be told to leave")
        served = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + 3))
    pods(lab)
    ended = {m: lab.get(1, f"/tasks/{t['ID']}")["Status"]["Timestamp"] for m, t in leaving.items()}
    assert min(ended.values()) >= served, (served, ended)
    # Nobody follows pods that are scaled to 0: they wait for their last client, too.
    with open_request(lab, 1, lab.running("s_web")):
        lab.meshctl(1, "service", "scale", "-d", *[f"{m}=0" for m in MEMBERS])


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_pods_with_ipv6(lab):
    """Each task of a pod has an IPv6 address of its own, and reaches the other pods, on nodes with both drivers."""
    overlay(lab, "six", "--ipv6")
    tasks = [t for name in ("one", "two") for t in lab.create("--name", name, "--replicas", "3", "--network", "six", "--label", "mesh.pod=p",
                                                              IMAGE, "httpd", "-f", "-p", {"one": "81", "two": "82"}[name], "-h", "/etc", n=3)]
    at = [next(a for a in addresses(t) if ":" in a) for t in tasks]
    assert len(set(at)) == 6
    assert "from task" not in "".join(line for line in lab.meshctl(1, "doctor", rc=None).stdout.splitlines() if "ERROR" in line)
    for t, own in zip(tasks, at):
        for i, addr in enumerate(at):
            get = ["curl", "-gsSm4", "--interface", own, f"http://[{addr}]:{81 + i // 3}/passwd"]
            wait_for(lambda: lab.inside(t, *get).stdout.startswith("root:"), 10, f"{addr} to answer {own}")


@pytest.mark.parametrize("driver", DRIVERS)
def test_each_task_of_a_pod_answers_its_ipv6_clients(network: Network, driver: str) -> None:
    n1, _, client = network.lan(nodes=1, six=True)
    cluster = network.cluster({n1: "192.0.2.11"}, driver)
    cluster.overlay("six", "--ipv6")
    in_pod = "--network", "six", "--label", "mesh.pod=p"

    web = cluster.service("web", n1, *in_pod, "-p", "8080:8000")
    assert client.wait_answer("2001:db8:1::11", 8080).host == "web"
    cluster.service("side", n1, *in_pod, "-e", "PORT=8001", "-p", "8081:8001", command=["echo-server"])
    assert client.wait_answer("2001:db8:1::11", 8081).host == "side"
    assert client.ask("2001:db8:1::11", 8080).host == "web"

    n1.meshctl("service", "rm", "side")
    wait_for(lambda: len(n1.get("/containers/json?all=1")) == 1, 20, "side to end")
    assert client.ask("2001:db8:1::11", 8080).host == "web"
    assert web.wait_answer("2001:db8:2::9", client.serve(9000)).host == "client"
