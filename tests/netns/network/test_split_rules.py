# SPDX-License-Identifier: GPL-2.0-or-later
"""Canaries for chosen clients, at a published port and at the front door.

    client .10, .200, .201 and IPv6 ──┬── n1 .11 (eBPF, manager)
                                      ├── n2 .12 (nft)
                                      └── n3 .13 (eBPF)
"""
import contextlib
import http.client
import re
import socket
from collections.abc import Iterator

import pytest

import nshttp
from door import TIMEOUT, Door, ask
from meshlab import IMAGE, Lab, wait_for


def split(lab: Lab, *args: str) -> str:
    said = str(lab.meshctl(1, "service", "split", *args).stdout)
    lab.wait_in_force()
    return said


@pytest.fixture
def testers(door: Door) -> Iterator[list[str]]:
    """Two more addresses of the client."""
    addresses = [door.lab.client_addr.rsplit(".", 1)[0] + last for last in (".200", ".201")]
    for a in addresses:
        door.lab.client("ip", "addr", "add", f"{a}/32", "dev", "eth0")
    yield addresses
    for a in addresses:
        door.lab.client("ip", "addr", "del", f"{a}/32", "dev", "eth0")


def connect(lab: Lab, source: str, node: str, port: int = 8080, source_port: int = 0) -> http.client.HTTPConnection:
    c = http.client.HTTPConnection("web.test")
    c.sock, c.auto_open = nshttp.socket_in(f"mesh-{lab.name}-client", socket.AF_INET6 if ":" in node else socket.AF_INET), 0
    c.sock.settimeout(3 * TIMEOUT)
    c.sock.bind((source, source_port))
    c.sock.connect((node, port))
    return c


def reached(lab: Lab, source: str, nodes: list[str] | None = None, port: int = 8080, headers: dict[str, str] | None = None) -> set[str]:
    """The services that answer a few connections to each node."""
    seen = set()
    for node in (nodes or lab.addresses) * 4:
        with contextlib.closing(connect(lab, source, node, port)) as c:
            a = ask(c, headers=headers)
            assert a.status == 200, a
            seen.add(a["host"].split("-")[0])
    return seen


def stop(lab: Lab, name: str) -> None:
    lab.meshctl(1, "service", "scale", "-d", f"{name}=0")
    wait_for(lambda: all(t["Status"]["State"] in ("shutdown", "failed") for t in lab.tasks(name)), 30, f"the tasks of {name} to end")
    lab.wait_in_force()


def address6(said: str) -> str:
    return str(re.findall(r"inet6 (fd\S+)/", said)[0])


def test_ranges_at_a_published_port(door: Door, testers: list[str]) -> None:
    lab, (tester, colleague) = door.lab, testers
    if not lab.get(1, "/networks/ingress")["EnableIPv6"]:  # other tests make this network anew
        lab.meshctl(1, "network", "update", "--ipv6", "ingress")
    for name, port in ("web", "8080:8000"), ("canary", "8000"):
        lab.create("--name", name, "--hostname", name + "-{{.Task.Slot}}", "--replicas", "2", "-p", port, IMAGE, n=2)
    lab.wait_published(8080)
    client6 = address6(lab.client("ip", "-6", "addr", "show", "eth0").stdout)
    nodes6 = [address6(lab.node_exec(k, "ip", "-6", "addr", "show", "eth0").stdout) for k in lab.nodes]
    lab.wait_in_force()
    for source, nodes in (tester, lab.addresses), (colleague, lab.addresses), (client6, nodes6):
        wait_for(lambda: reached(lab, source, nodes) == {"web"}, 30, f"all nodes to answer {source}")
    kept: list[tuple[http.client.HTTPConnection, str]] = []

    def keep() -> None:
        """All connections of before still have their task. Then it opens more."""
        assert [ask(c)["host"] for c, _ in kept] == [host for _, host in kept]
        for source, nodes in (tester, lab.addresses), (colleague, lab.addresses), (client6, nodes6):
            kept.extend((c, ask(c)["host"]) for c in [connect(lab, source, node) for node in nodes * 2])

    try:
        keep()
        said = split(lab, "web", "--from", f"canary={tester}/29,web={colleague}", "--from", f"canary={client6},canary=127.0.0.1")
        assert re.search(rf"canary +from {tester}/29 \(2 tasks\)", said) and re.search(r"web +everybody else", said), said
        assert reached(lab, tester) == reached(lab, client6, nodes6) == {"canary"}
        assert reached(lab, colleague) == reached(lab, lab.client_addr) == {"web"}
        assert {lab.fields("http://127.0.0.1:8080/", k, m=TIMEOUT)["host"].split("-")[0] for k in lab.nodes} == {"canary"}
        keep()

        split(lab, "web=0", "canary=1")  # the rules stay
        assert reached(lab, lab.client_addr) == {"canary"} and reached(lab, colleague) == {"web"}
        keep()
        lab.verb("kill", 3)
        lab.verb("start", 3)
        lab.wait_nodes()
        assert reached(lab, colleague) == {"web"}

        split(lab, "--rm", "web")
        wait_for(lambda: reached(lab, tester) == reached(lab, client6, nodes6) == {"web"}, 20, "the split to end")
        keep()
    finally:
        for c, _ in kept:
            c.close()

    # The clients of a canary without tasks go with everybody else, unless they can wake it.
    split(lab, "web", "--from", f"canary={tester}")
    stop(lab, "canary")
    assert reached(lab, tester) == {"web"} and "no task runs" in split(lab, "web")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale=0-1", "canary")
    for node in lab.addresses[:2]:
        stop(lab, "canary")
        assert "asleep" in split(lab, "web")
        assert reached(lab, lab.client_addr) == {"web"} and not lab.running("canary")
        assert reached(lab, tester, [node]) == {"canary"}


def test_rules_at_the_front_door(door: Door, testers: list[str]) -> None:
    """The canary has neither a name nor a port of its own, and still gets the clients of web's published port."""
    lab, (tester, colleague) = door.lab, testers
    door.create("web", "--hostname", "web", "-p", "8080:8000", labels={"mesh.http.tls": "off"})
    for name in "canary", "beta":
        lab.create("--name", name, "--hostname", name, "--label", "mesh.http.port=8000", IMAGE)
    door.wait("web.test", tls=False)

    def at_door(source: str, **headers: str) -> set[str]:
        return reached(lab, source, port=80, headers=headers)

    with door.traffic("web.test", tls=False) as seen:
        split(lab, "web", "--header", "canary=Canary:yes", "--cookie", "beta=beta", "--from", f"beta={tester}/29,web={colleague}")
        wait_for(lambda: at_door(tester) == {"beta"} and at_door(colleague, canary="yes") == {"canary"}, 30, "both services to get requests")
        lab.wait_in_force()
        assert at_door(colleague) == at_door(colleague, canary="no", cookie="alpha=beta") == {"web"}
        assert at_door(colleague, cookie="a=1; beta=2") == {"beta"}
        assert at_door(tester, canary="yes", cookie="beta=1") == {"canary"}
        assert reached(lab, tester) == {"beta"} and reached(lab, colleague, headers={"canary": "yes"}) == {"web"}

        stop(lab, "canary")
        assert at_door(tester, canary="yes") == {"web"}
        assert "header" not in split(lab, "web", "--header", "none")
        wait_for(lambda: at_door(tester, canary="yes") == {"beta"}, 30, "the rule for the header to be gone")
    assert set(seen.hosts) == {"web"} and not seen.failed
