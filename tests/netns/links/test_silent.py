# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes probe each other, and send new connections to those that answer. The manager's daemon is stopped throughout.

    n1 ──┐
    n2 ──┼── switch ── router ── client       Each node has a task of web. The tests watch n2, whose driver
    n3 ──┘                                    n3 has too; n1, the manager, has the other one.
"""
import contextlib
import re
import signal
import struct
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from machines import DRIVERS, ECHO_PORT, SERVERS, Machine, Network, Socket, Task
from meshlab import IMAGE, wait_for

ALL = {"n1", "n2", "n3"}


@dataclass
class Site:
    nodes: list[Machine]
    client: Machine
    switch: Machine
    address: str  # of n2
    driver: str
    tasks: dict[str, Task]

    def silent(self) -> set[str]:
        return set(re.findall(r'mesh_peer_silent{.*hostname="(\w+)"} 1', self.nodes[1].get("/metrics")))

    def by_port(self) -> set[str]:
        return {self.client.ask(self.address, 8080).host for _ in range(50)}

    def by_vip(self) -> set[str]:
        said = self.tasks["n2"].exec("sh", "-c", "for i in $(seq 50); do timeout 15 wget -qO- web:8000 || exit; done").stdout
        return set(re.findall(r"host=(\w+)", said))

    def by_name(self) -> set[str]:
        question = struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + b"\5tasks\3web\0\0\1\0\1"
        with self.tasks["n2"].connected("127.0.0.11", 53, udp=True, seconds=5) as s:
            s.send(question)
            answer = s.recv(512)
        return {n for n, t in self.tasks.items() if b"\0\4" + bytes(map(int, t.address("net").split("."))) in answer}

    def expect(self, answering: set[str]) -> None:
        wait_for(lambda: self.silent() == ALL - answering and self.by_name() == answering, 10, f"n2 to use {answering}")
        assert self.by_port() == self.by_vip() == answering

    @contextlib.contextmanager
    def cut(self, *names: str) -> Iterator[None]:
        """Frames between n2 and these nodes are lost. All still reach the others."""
        for name in "n2", *names:
            self.switch.ip(f"link set {name}-eth0 type bridge_slave isolated on")
        try:
            yield
        finally:
            for name in "n2", *names:
                self.switch.ip(f"link set {name}-eth0 type bridge_slave isolated off")


@pytest.fixture(scope="module", params=DRIVERS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Network() as network:
        n1, n2, n3, _, client = network.lan(3)
        n1.start(driver=next(d for d in DRIVERS if d != request.param), wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12", n3: "192.0.2.13"}, driver=request.param)
        cluster.overlay("net")
        n1.meshctl("service", "create", "-d", "--name", "web", "--mode", "global", "--hostname", "{{.Node.Hostname}}", "--network", "net",
                   "-p", "8080:8000", "-p", f"7070:{ECHO_PORT}", IMAGE, *SERVERS)
        cluster.create("only", n3, "-p", "8081:8000")
        cluster.task("only")

        def running() -> dict[str, Task]:
            nodes = {n1.get(f"/nodes/{n.name}")["ID"]: n for n in cluster.nodes}
            up = [t for t in n1.get("/tasks?filters=%7B%22service%22:%5B%22web%22%5D%7D") if t["Status"]["State"] == "running"]
            assert len(up) == 3
            return {nodes[t["NodeID"]].name: Task(nodes[t["NodeID"]], "web", t) for t in up}

        site = Site(cluster.nodes, client, network.machines[0], "192.0.2.12", request.param, wait_for(running, 30, "the tasks of web"))
        wait_for(lambda: [t["Known"] for t in n1.get("/_mesh/services/web")["Tasks"]] == [True] * 3, 20, "all nodes to know the tasks")
        site.expect(ALL)
        client.wait_answer(site.address, 8081)
        report = n1.get("/_mesh/doctor?noconnect=1")
        assert [p["Tunnel"] for r in report["Reports"] for p in r["Peers"]] == ["ok"] * 6
        n1.stop(signal.SIGKILL)
        yield site


def echoes(s: Socket) -> bool:
    s.sendall(b"x")
    return s.recv(1) == b"x"


@pytest.mark.parametrize("lost", ["n1", "n3"])
def test_new_connections_avoid_a_silent_node(site: Site, lost: str) -> None:
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(site.client.connected(site.address, 7070, seconds=10)) for _ in range(20)]
        assert all(map(echoes, opened))
        with site.cut(lost):
            site.expect(ALL - {lost})
            assert f"new connections avoid its tasks node={lost}" in site.nodes[1].log()
            for s in opened:  # these packets are sent while the node is silent
                s.sendall(b"y")
        assert all(s.recv(1) == b"y" for s in opened)
    site.expect(ALL)


def test_the_last_tasks_keep_their_traffic(site: Site) -> None:
    """Only the probes are lost: their inner ports are 0 and 9."""
    site.nodes[1].nft("table netdev probes { chain out { type filter hook egress device eth0 priority 0; "
                      "ip daddr 192.0.2.13 udp dport 4789 ip length 128 @th,400,32 9 drop; }; }")
    try:
        site.expect({"n1", "n2"})
        assert site.client.ask(site.address, 8081).host == "only"
    finally:
        site.nodes[1].nft("delete table netdev probes")
    site.expect(ALL)


def test_a_daemon_that_starts_finds_the_silent_node(site: Site) -> None:
    with site.cut("n1"):
        site.nodes[1].stop()
        site.nodes[1].start(driver=site.driver)
        site.expect({"n2", "n3"})
    site.expect(ALL)
