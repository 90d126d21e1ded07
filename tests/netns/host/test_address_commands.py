# SPDX-License-Identifier: GPL-2.0-or-later
"""Addresses of the cluster as users meet them: the commands, maintenance, the program for clouds, and BIRD.

    n1 n2 n3 ── switch ── router ── client        n1 is the manager, and has the tasks
"""
import contextlib
import http.client
import itertools
import json
import re
import shutil
import signal
import socket
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from machines import Answer, Cluster, Machine, Network
from meshlab import PATIENCE, ROOT, wait_for

VIP, OTHER = "192.0.2.50", "192.0.2.51"
ROUTED = "198.51.100.50", "2001:db8:50::50"
ROUTER = """
router id 192.0.2.1;
protocol device {}
protocol bfd { interface "*" { interval 1600 ms; multiplier 3; }; }  # the slower side decides, and a busy machine needs that
protocol kernel { merge paths; ipv4 { export all; }; }
protocol kernel { merge paths; ipv6 { export all; }; }
template bgp node { local as 65000; passive; bfd on; error wait time 1, 2; }
""" + "".join(f"protocol bgp from node {{ neighbor {net}{host} as 65010; {family} {{ import all; export none; }}; }}\n"
              for host in (11, 12, 13) for net, family in (("192.0.2.", "ipv4"), ("2001:db8:1::", "ipv6")))


@dataclass
class Site:
    nodes: list[Machine]
    router: Machine
    client: Machine
    cluster: Cluster = field(init=False)

    def start(self, node: Machine) -> None:
        program = node.network.folder / f"{node.name}.sh"
        program.write_text('#!/bin/sh\necho "$*" >>$0.calls\n')
        program.chmod(0o700)
        node.start("--address-program", str(program), driver="ebpf" if node.name == "n2" else "nft", wait=False)

    def calls(self, node: Machine, address: str) -> list[str]:
        return [line.split()[0] for line in (node.network.folder / f"{node.name}.sh.calls").read_text().splitlines() if line.split()[1] == address]

    def address(self, *args: str, rc: int = 0) -> str:
        p = self.nodes[0].meshctl("address", *args, rc=rc)
        return p.stdout + p.stderr

    def wait_holder(self, address: str, *names: str) -> Any:
        def held() -> Any:
            a = self.nodes[0].get(f"/_mesh/addresses/{address}")
            assert a["Held"] and a["Hostname"] in names and "TargetNodeID" not in a, a
            return a
        return wait_for(held, 20, f"{address} to be on {names}")

    def availability(self, node: Machine, word: str) -> None:
        self.nodes[0].meshctl("node", "update", "--availability", word, node.name)

    def restart(self, node: Machine, address: str) -> None:
        self.start(node)
        node.wait_started()
        wait_for(lambda: [n for n in self.nodes[0].get(f"/_mesh/addresses/{address}")["Nodes"]
                          if n["Hostname"] == node.name and n["Serves"] and n["State"] == "standby"], 20, f"{node} to serve again")


@pytest.fixture(scope="module")
def shared_site(machine: None) -> Iterator[Site]:
    with Network() as network:
        *nodes, router, client = network.lan(3, six=True)
        site = Site(nodes, router, client)
        for node in nodes:
            site.start(node)
        site.cluster = network.cluster({node: f"192.0.2.{host}" for host, node in enumerate(nodes, 11)})
        site.cluster.service("web", nodes[0], "-p", "8080:8000", "-p", "8080:8000/udp", "--label", "mesh.http.host=web.test",
                             "--label", "mesh.http.tls=off", "--label", "mesh.http.port=8000")
        for host in 11, 12, 13:
            wait_for(lambda: client.run("curl", "-fs", "-m", "2", "-H", "Host: web.test", f"http://192.0.2.{host}/"), 30, "the name", every=0.2)
            client.wait_answer(f"192.0.2.{host}", 8080)
        yield site


@pytest.fixture
def site(shared_site: Site) -> Iterator[Site]:
    yield shared_site
    for address in shared_site.address("ls", "-q").split():
        shared_site.address("rm", "--force", address)


def plug_in(n3: Machine) -> None:
    n3.ip("link set eth0 up", "addr replace 2001:db8:1::13/64 dev eth0")
    n3.gateway("192.0.2.1", "2001:db8:1::1")


def ask(s: socket.socket) -> None:
    """A request on a connection that stays open."""
    s.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
    data = b""
    while not data.rstrip().endswith(b"ok"):
        part = s.recv(4096)
        assert part, "closed"
        data += part


@contextlib.contextmanager
def no_packet_is_lost(client: Machine, address: str) -> Iterator[None]:
    """Sends datagrams without a pause and without repeating one. Each must be answered, and a connection must last."""
    ended, failures = threading.Event(), []

    def send(s: socket.socket) -> None:
        try:
            while not ended.wait(0.002):
                s.send(b"x")
                Answer.parse(s.recv(2048))
        except OSError as e:
            failures.append(e)

    with client.connected(address, 8080, udp=True, seconds=5 * PATIENCE) as udp, client.connected(address, 8080, seconds=5 * PATIENCE) as tcp:
        ask(tcp)
        sender = threading.Thread(target=send, args=(udp,))
        sender.start()
        try:
            yield
        finally:
            ended.set()
            sender.join()
        assert not failures
        ask(tcp)


@contextlib.contextmanager
def no_request_fails(client: Machine, address: str) -> Iterator[None]:
    """Asks for a name on one connection, as long as the proxy keeps that, and never repeats a request."""
    ended, failures = threading.Event(), []
    c = http.client.HTTPConnection(address, timeout=10 * PATIENCE)

    def get() -> None:
        with client.entered():
            c.request("GET", "/", headers={"Host": "web.test"})
        with c.getresponse() as r:
            assert b"host=web" in r.read()

    def send() -> None:
        try:
            while not ended.wait(0.02):
                get()
        except (OSError, AssertionError, http.client.HTTPException) as e:
            failures.append(e)

    with contextlib.closing(c):
        get()
        sender = threading.Thread(target=send)
        sender.start()
        try:
            yield
        finally:
            ended.set()
            sender.join()
        assert not failures
        get()


def test_addresses_are_checked_listed_and_named_by_services(site: Site) -> None:
    n1 = site.nodes[0]
    assert "is refused: another machine" in site.address("create", "192.0.2.1", rc=1)
    assert "address of node n2" in site.address("create", "192.0.2.12", rc=1)
    assert site.address("create", VIP).startswith(f"{VIP} is on n")
    assert site.address("move", VIP, "n1") == f"{VIP} is on n1\n"
    assert site.address("create", "--constraint", "node.hostname==n3", OTHER) == f"{OTHER} is on n3\n"
    assert "which does not meet its constraints" in site.address("move", OTHER, "n1", rc=1)
    site.cluster.create("shop", n1, "-p", "81:8000", "--label", f"mesh.publish.addresses={VIP}")
    site.cluster.create("blog", n1, "-p", f"{OTHER}:81:8000")
    assert [site.client.wait_answer(a, port).host for port in (81, 8080) for a in (VIP, OTHER)] == ["shop", "blog", "web", "web"]
    assert site.client.dial("192.0.2.11", 81) != "open"
    wait_for(lambda: site.address("ls", "--format", "{{.Address}} {{.Node}} {{.State}} {{.Nodes}} {{.Services}}").splitlines() == [
        f"{VIP} n1 held 3/3 shop", f"{OTHER} n3 held 1/3 blog"], 10, "the list")
    assert f'mesh_address_held{{address="{VIP}"}} 1' in n1.get("/metrics")
    assert f"no second node could take {OTHER} over" in n1.meshctl("doctor", "--no-connect", rc=None).stdout

    assert "service blog publishes" in site.address("rm", OTHER, rc=1)
    n1.meshctl("service", "rm", "shop", "blog")
    site.address("rm", OTHER)
    wait_for(lambda: site.calls(site.nodes[2], OTHER) == ["take", "release"], 10, "the program to hear of the removal")
    wait_for(lambda: site.client.dial(OTHER, 8080) != "open", 10, "the address to be gone")


def test_maintenance_moves_the_address_first(site: Site) -> None:
    n1, n2, n3 = site.nodes
    address = "192.0.2.52"
    site.address("create", "--constraint", "node.role==worker", address)
    site.client.wait_answer(address, 8080, udp=True)
    site.address("move", address, "n3")
    with no_packet_is_lost(site.client, address), no_request_fails(site.client, address):  # its connection ends in the proxy of n3
        assert site.address("move", address, "n2") == f"{address} is on n2\n"
        site.address("move", address, "n3")
        site.availability(n3, "drain")
        assert site.wait_holder(address, "n2")["Reason"] == "n3 is drained"
        site.availability(n3, "active")
        wait_for(lambda: "2/3" in site.address("ls"), 10, "n3 to serve again")
        wait_for(lambda: not re.search(r"^mesh_node_version_behind\S+ [1-9]", n1.get("/metrics"), re.M), 10, "n3 to know that")
        n1.stop()  # there is no leader
        n2.stop()  # as for an upgrade
        assert address in n3.ip("addr show dev eth0") and address not in n2.ip("addr show dev eth0")
        site.start(n1)
        n1.wait_started()
        site.restart(n2, address)
        site.wait_holder(address, "n3")
        n3.stop(signal.SIGPWR)
        n3.ip("link set eth0 down")
        site.wait_holder(address, "n2")
    plug_in(n3)
    site.restart(n3, address)
    wait_for(lambda: [call for call, _ in itertools.groupby(site.calls(n3, address))][-4:] == ["take", "release"] * 2, 10, "the program's calls")
    events = [json.loads(line)["Actor"]["Attributes"] for line in n1.meshctl(
        "events", "--since", "10m", "--until", "0s", "--filter", "type=address", "--filter", "event=move", "--format", "json").stdout.splitlines()]
    assert events[-1]["name"] == address and events[-1]["to"] == n1.get("/nodes/n2")["ID"]


@pytest.mark.skipif(not shutil.which("bird"), reason="probed for bird: not installed")
def test_bird_announces_the_routes_of_serving_nodes(site: Site, tmp_path: Path) -> None:
    """The nodes have the configuration of the docs, unchanged."""
    n1, n2, n3 = site.nodes
    (tmp_path / "router.conf").write_text(ROUTER)
    site.router.sysctl("net.ipv4.fib_multipath_hash_policy=1", "net.ipv6.fib_multipath_hash_policy=1")

    def wait_hops(*hosts: int) -> None:
        for address, net in zip(ROUTED, ("192.0.2.", "2001:db8:1::")):
            def hops() -> bool:
                (route,) = json.loads(site.router.run("ip", "-6" if ":" in address else "-4", "-j", "route", "show", address).stdout) or [{"nexthops": []}]
                assert sorted(hop["gateway"] for hop in route.get("nexthops", [route])) == [f"{net}{host}" for host in hosts]
                return True
            wait_for(hops, 20, f"the router to send {address} to {hosts}", every=0.2)

    with contextlib.ExitStack() as stack:
        for m in site.router, *site.nodes:
            config = tmp_path / "router.conf" if m is site.router else Path(ROOT, "docs/examples/bird.conf")
            bird = m.spawn("bird", "-f", "-c", str(config), "-s", f"{m.network.folder}/{m.name}.ctl")
            stack.callback(bird.wait)
            stack.callback(bird.kill)
        for address in ROUTED:
            assert "so it is routed" in site.address("create", address)
        wait_hops(11, 12, 13)
        for address, client in zip(ROUTED, ("203.0.113.9", "2001:db8:2::9")):
            assert site.client.wait_answer(address, 8080).client == client
        connections = [stack.enter_context(site.client.connected(address, 8080, seconds=10 * PATIENCE)) for address in ROUTED for _ in range(15)]

        def all_go_on() -> None:
            for s in connections:
                ask(s)

        all_go_on()
        site.availability(n2, "drain")
        wait_hops(11, 13)
        all_go_on()
        site.availability(n2, "active")
        wait_hops(11, 12, 13)
        n3.ip("link set eth0 down")
        stack.callback(plug_in, n3)
        wait_hops(11, 12)
        all_go_on()
        for address in ROUTED:
            site.address("rm", address)
        wait_hops()
