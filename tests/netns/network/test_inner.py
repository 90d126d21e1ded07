# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh.http.internal: the caller's node balances each request to a virtual IP.

    n1 (ebpf, leader)   n2 (nft)   n3 (ebpf)      each with a task that calls, on the network "back"
"""
import contextlib
import os
import shutil
import signal
import socket
import ssl
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import nshttp
import pytest
import subscribers
from door import Door, ask, read_until, tapped
from inner import Inner, hostname
from meshlab import IMAGE, SUPPORT, Lab, wait_for

ON_EBPF = ["--constraint", "node.hostname!=n2"]


@pytest.fixture
def inner(door: Door) -> Inner:
    return Inner(door, "--attachable")


@pytest.mark.sanitized
def test_each_request_of_a_connection_goes_to_the_next_task(inner: Inner) -> None:
    lab = inner.lab
    tasks = inner.service("api", n=3, labels={"mesh.http.internal": "8000,80"})
    callers = inner.caller("app", "-e", "BACK=api:8000")
    forged = {"X-Forwarded-Caller": "admin", "x_forwarded_caller_address": "192.0.2.1"}
    for six in (False, True):
        inner.wait_proxied("api", six=six)
        for k, task in callers.items():
            assert inner.hosts("api", k, six=six) == {hostname(t): 4 for t in tasks}
            address = inner.in6(inner.address(task)) if six else inner.address(task)
            assert inner.get("api", "/caller", forged, via=k, six=six)["path"] == f"/caller,app,{address}"

    # A program of the task itself passes the hook of its sockets. The task that answers is called on the ingress network.
    for task in callers.values():
        answer = lab.exec(task, "wget", "-qO-", "http://api:8000/caller").stdout
        assert "path=/caller,app," in answer
    lab.meshctl(1, "run", "-d", "--name", "alone", "--network", "back", IMAGE)
    assert "path=/caller,-," in lab.meshctl(1, "exec", "alone", "wget", "-qO-", "http://api:8000/caller").stdout

    # The machine's ports stay free, until a host name needs them. They come and go beside an open connection.
    assert {lab.dial(a, port) for a in lab.addresses for port in (80, 443)} == {"refused"}
    supervisors = [inner.processes(k, "mesh-door") for k in lab.nodes]
    with inner.traffic("api") as traffic:
        lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.host=api.test", "api")
        Door(lab).wait("api.test")
        assert Door(lab).get("api.test", "/caller", forged)["path"] == "/caller"
        lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.http.host", "api")
        wait_for(lambda: {lab.dial(a, port) for a in lab.addresses for port in (80, 443)} == {"refused"}, what="the ports to be free")
    assert traffic.failed == [] and supervisors == [inner.processes(k, "mesh-door") for k in lab.nodes]

    # Another port of the virtual IP is balanced as before.
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.internal=80", "api")
    for k in callers:
        wait_for(lambda k=k: len(inner.hosts("api", k)) == 1, what=f"n{k} to balance connections")
    lab.meshctl(1, "service", "rm", "api")


def test_the_policy_is_that_of_the_real_caller(inner: Inner) -> None:
    lab = inner.lab
    task, = inner.service("api", *ON_EBPF, labels={"mesh.allow.from": "app:8000,shy"})
    other, shy = inner.caller("other"), inner.caller("shy", "-l", "mesh.allow.to=other", nodes=(1, 3))
    app = inner.caller("app")
    inner.wait_proxied("api")
    inner.wait_proxied("api", six=True)
    for inner.callers in (other, shy):
        assert {inner.get("api", via=k, six=six).status for k in inner.callers for six in (False, True)} == {403}
    wait_for(lambda: all(rule in lab.meshctl(1, "drops", "--since", "1h").stdout for rule in ("mesh.allow.from of api", "mesh.allow.to of shy")), what="the refusals")
    assert "allow_from" in lab.meshctl(1, "drops").stdout
    said = " ".join(lab.meshctl(1, "why", "other", rc=None).stdout.split())
    assert "api:8000, which a rule forbids" in said and "refused by the proxy with status 403" in said, said

    # Neither the task's address on the ingress network nor its virtual IP is open to another network.
    ingress = next(a["Addresses"][0] for a in task["NetworksAttachments"] if a["Network"]["Spec"]["Name"] == "ingress").split("/")[0]
    for stranger in lab.create("--name", "stranger", "--mode", "global", "-p", "8080:8000", IMAGE, n=3):
        assert "open" not in {lab.dial(a, 8000, stranger) for a in (ingress, inner.vip("api"))}

    inner.callers = app
    with contextlib.closing(inner.connect("api", 2)) as kept:
        assert ask(kept).status == 200
        lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.allow.from=other", "api")
        wait_for(lambda: ask(kept).status == 403, what="the new policy to hold for an open connection")
    inner.callers = other
    inner.wait_proxied("api")


def test_updates_scaling_and_a_restarted_daemon_lose_no_request(inner: Inner) -> None:
    lab = inner.lab
    inner.service("api", "--stop-grace-period", "5m", n=2)
    inner.caller("app")
    inner.wait_proxied("api")
    idle = [inner.connect("api", k, six=six) for k in lab.nodes for six in (False, True)]
    assert {ask(c).status for c in idle} == {200}
    with inner.traffic("api") as traffic:
        lab.meshctl(1, "service", "update", "-q", "--update-monitor", "1ms", "--env-add", "VERSION=2", "api")
        lab.meshctl(1, "service", "scale", "api=1")
        for verb in ("kill", "start"):
            lab.verb(verb, 2, 3)
            traffic.more()
        lab.wait_nodes()
        lab.meshctl(1, "service", "scale", "api=3")
    assert traffic.failed == []
    for c in idle:
        wait_for(lambda c=c: len({ask(c)["host"] for _ in range(3)}) == 3, what="an old connection to reach the new tasks")
        c.close()


def test_a_websocket_outlasts_a_reload_a_restart_and_a_new_firewall(inner: Inner) -> None:
    """The firewall takes the nft driver off its fast path."""
    lab, script = inner.lab, f"{SUPPORT}/subscribers.py"
    python = [f"--mount=type=bind,source={p},target={p},readonly" for p in ("/usr", "/lib", "/lib64", script) if os.path.exists(p)]
    lab.create("--name", "news", "--network", "back", "-l", f"mesh.http.internal={subscribers.PORT}", "--stop-signal", "KILL", *python,
               IMAGE, sys.executable, script)
    inner.service("api")
    inner.caller("app", nodes=(2, 3))
    inner.wait_proxied("api")

    def open_all() -> list[socket.socket]:
        found = []
        for task in inner.callers.values():
            with nshttp.entered(f"/proc/{task['Status']['ContainerStatus']['PID']}/ns/net"):
                found += [subscribers.connect(f"websocket,{a},{subscribers.PORT}", b"a") for a in (inner.vip("news"), inner.in6(inner.vip("news")))]
        return found

    sockets, before = open_all(), inner.pid(2)
    assert inner.runtime(2, "show sess").count("fe=internal") == 2
    lab.meshctl(1, "service", "rm", "api")
    wait_for(lambda: inner.pid(2) != before, what="a reload")
    lab.node_exec(2, "nft", "add table inet own; add chain inet own forward { type filter hook forward priority 0; }; "
                            "add rule inet own forward ct state invalid drop")
    try:
        lab.verb("stop", 2, 3)
        lab.verb("start", 2, 3)
        wait_for(lambda: "own" in lab.meshctl(1, "node", "inspect", "--pretty", "n2").stdout, what="n2 to see the firewall")
        lab.wait_nodes()
        for s in sockets + open_all():
            with s:
                s.send(subscribers.MASKED + b"b")
                subscribers.expect(s, subscribers.PLAIN + b"b")
    finally:
        lab.node_exec(2, "nft", "delete table inet own")


def test_requests_are_encrypted_between_tasks(door: Door) -> None:
    lab = door.lab
    door.create("shop", "--constraint", "node.hostname==n3")
    inner = Inner(door, "--opt", "encrypted")
    inner.service("bank", "--constraint", "node.hostname==n3")
    inner.caller("app", nodes=(1,))
    inner.wait_proxied("bank")
    inner.wait_proxied("bank", six=True)
    door.wait("shop.test", 1)
    with tapped(lab, 3) as wire:
        assert inner.get("bank", "/the-secret").status == door.get("shop.test", "/the-other").status == 200
        assert b"/the-secret" not in read_until(wire, b"/the-other")


def test_the_label_comes_and_goes_with_a_rolling_update(inner: Inner) -> None:
    lab = inner.lab
    lab.create("--name", "api", "--network", "back", "--replicas", "2", "--update-monitor", "1ms", "-e", "ON_TERM=drain", IMAGE, n=2)
    inner.caller("app")
    with inner.traffic("api", kept=False) as traffic:
        lab.meshctl(1, "service", "update", "-q", "--label-add", "mesh.http.internal=8000", "api")
        inner.wait_proxied("api")
        lab.meshctl(1, "service", "update", "-q", "--label-rm", "mesh.http.internal", "api")
        assert not any(inner.is_proxied("api", k) for k in lab.nodes)
    assert traffic.failed == []


def test_without_a_proxy_the_node_balances_connections_and_says_so(fresh_lab: Callable[..., Lab]) -> None:
    with tempfile.TemporaryDirectory() as name:
        program = Path(name, "haproxy")

        def install(line: str) -> None:
            program.with_name("new").write_text(f"#!/bin/sh\n{line}\n")
            program.with_name("new").chmod(0o755)
            program.with_name("new").rename(program)

        works = f'exec {shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")} "$@"'
        program.parent.chmod(0o755)
        install(works)
        lab = fresh_lab(nodes=2, plane="n2=nft", env={"MESHD_HAPROXY": str(program)})
        lab.meshctl(1, "network", "update", "--ipv6=false", "ingress")
        inner = Inner(Door(lab))
        inner.service("api", n=2)
        inner.caller("app", nodes=(1, 2))
        inner.wait_proxied("api", six=True)

        install("exit 1")
        for k in lab.nodes:
            os.kill(inner.pid(k), signal.SIGKILL)
        wait_for(lambda: "2 of 2 nodes" in lab.meshctl(1, "why", "api", rc=None).stdout, 30, "why to name the nodes")
        assert "balances connections instead of requests" in lab.meshctl(1, "why", "api", rc=1).stdout
        assert [len(inner.hosts("api", k)) for k in lab.nodes] == [1, 1]
        install(works)
        inner.wait_proxied("api")


def test_splits_affinity_and_near_tasks_apply_to_each_request(inner: Inner) -> None:
    lab = inner.lab
    tasks = inner.service("api", "--replicas-max-per-node", "1", n=3)
    canary, = inner.service("canary")
    lab.meshctl(1, "service", "create", "-d", "--name", "plain", "--network", "back", "--replicas", "0", IMAGE)
    inner.caller("app")
    inner.wait_proxied("api")

    def set_labels(*words: str, rc: int = 0) -> str:
        return str(lab.meshctl(1, "service", "update", "-d", *words, "api", rc=rc).stderr)

    assert "--label-add mesh.http.internal=8000 plain" in set_labels("--label-add", "mesh.split=api=1,plain=1", rc=1)
    set_labels("--label-add", "mesh.split.header=canary=X-Canary", "--label-add", "mesh.split.cookie=canary=beta", "--label-add", "mesh.near=node")
    for task in tasks:
        k = lab.node_number(task)
        wait_for(lambda k=k, task=task: set(inner.hosts("api", k)) == {hostname(task)} and inner.is_proxied("api", k), what="the near task")
        for headers in ({"X-Canary": "1"}, {"Cookie": "a=b; beta=1"}):
            assert inner.get("api", "/", headers, via=k)["host"] == hostname(canary)

    set_labels("--label-rm", "mesh.near", "--label-add", "mesh.split=api=1,canary=1")
    wait_for(lambda: len(inner.hosts("api", 2, n=60)) == 4, what="one connection to reach both services")
    set_labels("--label-add", "mesh.affinity=client")
    wait_for(lambda: len(inner.hosts("api", 2, n=30) + inner.hosts("api", 2, n=30)) == 1, what="a caller to keep its task")

    # A service of the split that loses its label keeps its share, of the connections.
    lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.http.internal", "canary")
    wait_for(lambda: not inner.is_proxied("api", 2), what="connections to be balanced")
    advice = "service update --label-add mesh.http.internal=8000 canary"
    assert advice in lab.meshctl(1, "why", "api", rc=1).stdout
    lab.meshctl(1, *advice.split())
    inner.wait_proxied("api")


def test_a_request_wakes_a_service_that_an_idle_connection_has_let_sleep(inner: Inner) -> None:
    lab = inner.lab
    inner.service("api", labels={"mesh.autoscale": "0-1"})
    inner.caller("app", nodes=(1, 2))
    inner.wait_proxied("api")
    kept = [inner.connect("api", k) for k in (1, 2)]
    first, = {ask(c)["host"] for c in kept}
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale.idle=1s", "api")
    wait_for(lambda: all(t["Status"]["State"] in ("shutdown", "complete") for t in lab.tasks("api")), 25, "the task to end")
    for c in kept:
        assert ask(c)["host"] != first
        c.close()


def test_a_wrong_label_is_refused_or_explained(inner: Inner) -> None:
    lab = inner.lab
    for words, text in ((["-l", "mesh.http.internal=grpc"], "'grpc' is no port"),
                        (["-l", "mesh.http.internal=80", "--endpoint-mode", "dnsrr"], "use the mode vip")):
        assert text in lab.meshctl(1, "service", "create", "-d", "--name", "api", "--network", "back", *words, IMAGE, rc=1).stderr
    inner.service("api", labels={"mesh.http.internal": "9000"})
    wait_for(lambda: "--label-add mesh.http.internal=8000" in lab.meshctl(1, "why", "api", rc=None).stdout, 30, "why to name the port")
    lab.meshctl(1, "service", "update", "-q", "--label-add", "mesh.http.internal=8000", "api")
    inner.caller("app", nodes=(1,))
    inner.wait_proxied("api")
    assert "each request" in lab.meshctl(1, "why", "api").stdout

    for _ in range(3):
        with contextlib.closing(inner.connect("api")) as c, pytest.raises(ssl.SSLError):
            ssl.create_default_context().wrap_socket(c.sock, server_hostname="api")
    wait_for(lambda: "requests from app are not HTTP" in lab.meshctl(1, "why", "api", rc=None).stdout, 30, "why to name the protocol")
    assert "--label-rm mesh.http.internal" in lab.meshctl(1, "why", "api", rc=None).stdout
    lab.meshctl(1, "service", "update", "-q", "--label-rm", "mesh.http.internal", "api")
    wait_for(lambda: inner.get("api", "/caller", via=1)["path"] == "/caller", 30, "connections to reach the task")
