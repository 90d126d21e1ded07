# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh.egress: tasks reach the outside only from an address of the cluster.

    n1 (nft, the manager) ──┐
    n2 (ebpf, task "e")   ──┤
    n3 (nft, task "t")    ──┼── switch ── router ── partner      All nodes have a strict rp_filter.
    n4 (ebpf)             ──┘
"""
import contextlib
import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from machines import Cluster, Machine, Network, Socket, Task, family
from meshlab import IMAGE, PATIENCE, SLOW, wait_for

AS = {"203.0.113.9": "192.0.2.50", "2001:db8:2::9": "2001:db8:1::50"}  # by the partner's address
PARTNER, PARTNER6 = AS
LABEL = "mesh.egress=" + ",".join(AS.values())
SECONDS = 10 * PATIENCE
Pairs = list[tuple[Socket, Socket]]


@dataclass
class Site:
    cluster: Cluster
    nodes: dict[str, Machine]
    switch: Machine
    router: Machine
    partner: Machine
    tasks: list[Task]

    def move(self, name: str) -> None:
        for address in AS.values():
            wait_for(lambda: self.nodes["n1"].meshctl("address", "move", address, name), 20, f"{address} to be on {name}")

    @contextlib.contextmanager
    def connections(self) -> Iterator[Pairs]:
        """Both ends of a connection from each task by each protocol."""
        with contextlib.ExitStack() as stack:
            pairs = []
            for to in AS:
                listener = stack.enter_context(self.partner.socket(family(to)))
                listener.bind((to, 0))
                listener.listen()
                listener.settimeout(SECONDS * SLOW)
                for task in self.tasks:
                    ours = stack.enter_context(task.connected(to, listener.getsockname()[1], seconds=SECONDS))
                    theirs, peer = listener.accept()
                    stack.enter_context(theirs).settimeout(SECONDS * SLOW)
                    assert peer[0] == AS[to]
                    pairs.append((ours, theirs))
            yield pairs

    def strays(self) -> str:
        """The other addresses from which packets were sent to the partner."""
        return "".join(self.router.run("nft", "list", "set", "inet", "seen", s).stdout.partition("elements")[2] for s in ("four", "six"))


def exchange(pairs: Pairs) -> None:
    """The partner begins, so that no packet of the task shows the way."""
    for ours, theirs in pairs:
        for sender, receiver in (theirs, ours), (ours, theirs):
            sender.sendall(bytes(20000))
            with receiver.makefile("rb") as f:
                assert len(f.read(20000)) == 20000


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, n3, n4, router, partner = network.lan(4, six=True)
        router.nft(f"""table inet seen {{
            set four {{ type ipv4_addr; flags dynamic; }}
            set six {{ type ipv6_addr; flags dynamic; }}
            chain c {{ type filter hook prerouting priority 0; th sport {{ 8081, 8082 }} accept
                ip daddr {PARTNER} ip saddr != {AS[PARTNER]} add @four {{ ip saddr }}
                ip6 daddr {PARTNER6} ip6 saddr != {AS[PARTNER6]} add @six {{ ip6 saddr }}; }}; }}""")
        for n in n1, n2, n3, n4:
            n.sysctl("net.ipv4.conf.all.rp_filter=1")
        for n in n2, n4:
            n.start(wait=False)
        cluster = network.cluster({n: f"192.0.2.1{n.name[1]}" for n in (n1, n2, n3, n4)}, driver="nft")
        cluster.overlay("net", "--ipv6")
        partner.serve(9000)
        for address in AS.values():
            n1.meshctl("address", "create", address)
        for name, node, port in ("e", n2, 8081), ("t", n3, 8082):
            cluster.create(name, node, "-l", LABEL, "--network", "net", "-p", f"{port}:8000")
        yield Site(cluster, {n.name: n for n in cluster.nodes}, network.machines[0], router, partner, [cluster.task(name) for name in "et"])


def test_connections_leave_from_the_address_and_outlive_its_holder(site: Site) -> None:
    with site.connections() as pairs:
        for holder in "n2", "n3", "n4", "n1":
            site.move(holder)
            exchange(pairs)
            for task in site.tasks:
                for to in AS:
                    assert task.ask(to, 9000, udp=True).client == AS[to]
                    task.exec("ping", "-c1", to)
        site.switch.ip("link set n1-eth0 nomaster")
        try:
            exchange(pairs)
            with site.connections() as more:
                exchange(more)
        finally:
            site.switch.ip("link set n1-eth0 master br0")
        exchange(pairs)
    assert not site.strays()


def test_other_traffic_keeps_its_way(site: Site) -> None:
    site.nodes["n4"].serve(9000)
    for task, other, port in zip(site.tasks, reversed(site.tasks), (8082, 8081)):
        for six in False, True:
            assert task.ask(site.cluster.vip(other.name, "net", six), 8000).client == task.address("net", six)
        for address in *AS.values(), "192.0.2.12", "192.0.2.13":
            assert site.partner.ask(address, port).host == task.ask(address, port).host == other.name
        assert task.ask("192.0.2.14", 9000).client == f"192.0.2.1{task.node.name[1]}"


def test_why_and_trace_name_the_address(site: Site) -> None:
    n1 = site.nodes["n1"]
    site.move("n4")
    assert "from 192.0.2.50 through n4" in n1.meshctl("why", "e", rc=None).stdout
    with ThreadPoolExecutor() as pool:
        trace = pool.submit(n1.meshctl, "trace", "--from", "e", "--to", f"{PARTNER}:9000", "--count", "1")
        wait_for(lambda: site.tasks[0].ask(PARTNER, 9000, udp=True) and trace.done(), 10, "a traced packet")
    assert "mesh.egress=192.0.2.50" in trace.result().stdout


def test_only_the_holder_needs_a_route_and_errors_come_back(site: Site) -> None:
    site.move("n4")
    site.router.ip(f"route add {PARTNER} dev wan mtu 1300", f"route add {PARTNER6} dev wan mtu lock 1300")
    for task in site.tasks:
        task.node.ip("route del default via 192.0.2.1", "route del default via 2001:db8:1::1")
    with site.connections() as pairs:
        exchange(pairs)
    for task in site.tasks:
        task.node.gateway("192.0.2.1", "2001:db8:1::1")
        for to in AS:
            with pytest.raises(ConnectionRefusedError):
                task.ask(to, 9001, udp=True)


HARDENING = """table inet hardening { chain early { type filter hook prerouting priority mangle; ct state invalid counter drop; tcp flags & (fin | syn | rst | ack) != syn ct state new counter drop; }
    chain reverse { type filter hook prerouting priority 10; icmpv6 type > 132 accept; meta nfproto ipv6 fib saddr . mark . iif oif missing counter drop; }; }"""


def test_ordinary_firewall_rules_let_both_directions_pass(site: Site) -> None:
    site.move("n4")
    for n in site.nodes.values():
        n.nft(HARDENING)
    try:
        with site.connections() as pairs:
            exchange(pairs)
        for task in site.tasks:
            for to in AS:
                task.exec("ping", "-c1", to)
        for node in "192.0.2.11", "192.0.2.14":
            assert [site.partner.ask(node, port).host for port in (8081, 8082)] == ["e", "t"]
    finally:
        for n in site.nodes.values():
            n.nft("delete table inet hardening")


def test_doctor_exchanges_a_datagram_with_the_holder(site: Site) -> None:
    n1, n4 = site.nodes["n1"], site.nodes["n4"]
    site.move("n4")
    wait_for(lambda: "4 through egress addresses" in n1.meshctl("doctor", rc=None).stdout, 10, "four answers")
    n4.nft(f"table ip strict {{ chain c {{ type filter hook prerouting priority 0; ip saddr {AS[PARTNER]} drop; }}; }}")
    try:
        assert f"the outside from {AS[PARTNER]}, in task e.1, gets no answer" in " ".join(n1.meshctl("why", "e", rc=None).stdout.split())
    finally:
        n4.nft("delete table ip strict")


def test_a_published_range_takes_no_way_out_and_its_ports_leave_as_themselves(site: Site) -> None:
    n1 = site.nodes["n1"]
    with site.partner.socket(kind=socket.SOCK_DGRAM) as partner:
        partner.bind((PARTNER, 9100))
        partner.settimeout(SLOW)
        for node, first in ("n2", 61440), ("n3", 57344):  # the ranges of the first two senders
            ports = f"{first}-{first + 4095}"
            turn = site.cluster.service(f"turn-{node}", site.nodes[node], "-l", LABEL, "-p", f"{ports}:{ports}/udp")
            with turn.socket(kind=socket.SOCK_DGRAM) as relay:
                relay.bind(("", first + 7))
                relay.settimeout(SLOW)
                wait_for(lambda: relay.sendto(b"?", (PARTNER, 9100)) and partner.recvfrom(9)[1] == (AS[PARTNER], first + 7), 10, "its own port")
                wait_for(lambda: partner.sendto(b"!", (AS[PARTNER], first + 7)) and relay.recv(9) == b"!", 10, "the answer")

    for task in site.tasks:
        for udp in False, True:
            assert task.wait_answer(PARTNER, 9000, udp).client == AS[PARTNER]
    n1.meshctl("service", "rm", "turn-n2", "turn-n3")


def test_the_first_packet_and_the_other_protocol_do_not_leak(site: Site) -> None:
    """The second service of the pod has no label."""
    n1 = site.nodes["n1"]
    stack = f"""
services:
  first:
    image: {IMAGE}
    stop_grace_period: 0s
    entrypoint: [sh, -c, "echo | nc {PARTNER} 9000; echo; sleep 600"]
    deploy: {{ mode: global, labels: [mesh.egress={AS[PARTNER]}] }}
"""
    for _ in range(2):
        n1.meshctl("stack", "deploy", "-c", "-", "app", stdin=stack)
    wait_for(lambda: n1.meshctl("service", "logs", "app_first").stdout.count(AS[PARTNER]) == 4, 20, "one answer for each node")
    n1.meshctl("stack", "rm", "app")
    for node, to, closed in ("n2", PARTNER, PARTNER6), ("n3", PARTNER, PARTNER6), ("n4", PARTNER6, PARTNER), ("n1", PARTNER6, PARTNER):
        pod = "--network", "net", "-l", f"mesh.pod={node}", "--stop-grace-period", "0s"
        site.cluster.create(f"mate-{node}", site.nodes[node], *pod, command=["sleep", "600"])
        task = site.cluster.service(f"one-{node}", site.nodes[node], *pod, "-l", f"mesh.egress={AS[to]}")
        for member in task, site.cluster.task(f"mate-{node}"):
            assert task.ask(to, 9000, source="" if ":" in to else member.address("net")).client == AS[to]
        with pytest.raises(ConnectionRefusedError):
            task.ask(closed, 9000)
        n1.meshctl("service", "rm", f"one-{node}", f"mate-{node}")
    assert not site.strays()


@pytest.mark.long
def test_restarts_and_repairs(site: Site) -> None:
    site.move("n4")
    with site.connections() as pairs:
        for name, driver in ("n2", "ebpf"), ("n3", "nft"), ("n4", "ebpf"):
            site.nodes[name].stop(signal.SIGKILL)
            exchange(pairs)
            site.nodes[name].start(driver=driver)
            exchange(pairs)
        for n in site.nodes.values():
            assert "for mesh.egress" not in n.log()
            n.nft("flush ruleset\n" + n.run("nft", "list", "ruleset").stdout)
            wait_for(lambda: "the tables for mesh.egress" in n.log(), 20, "the repair of the tables")
            routes = n.ip("route show table 1079")
            n.ip("rule del priority 1079", "route flush table 1079")
            wait_for(lambda: n.ip("route show table 1079") == routes, 20, "the repair of the routes")
        exchange(pairs)
    assert not site.strays()


def test_a_lost_table_does_not_give_the_address_of_a_node(site: Site) -> None:
    for task, driver in zip(site.tasks, ("ebpf", "nft")):
        task.node.stop(signal.SIGKILL)
        task.node.nft("delete table ip mesh_out; delete table ip6 mesh_out")
        for to in AS:
            with task.connected(to, 9000, udp=True) as s:
                s.send(b"x")
                wait_for(lambda: s.getsockname()[0] in site.strays(), 5, "the untranslated packet")
        task.node.start(driver=driver)
        for to in AS:
            assert task.wait_answer(to, 9000, udp=True).client == AS[to]
    assert "192.0.2." not in site.strays() and "2001:db8:1:" not in site.strays()
    site.router.nft("flush set inet seen four; flush set inet seen six")


def test_without_the_address_nothing_leaves_and_nothing_is_left(site: Site) -> None:
    def traces(n: Machine) -> list[str]:
        seen = n.ip("rule", "route show table all") + n.run("ip", "-6", "rule").stdout + n.run("nft", "list", "tables").stdout
        return [word for word in (" 1079", "32800:", "table 18", "_out") if word in seen]

    n1 = site.nodes["n1"]
    assert len(traces(site.nodes["n2"])) == 4
    assert "mesh.egress" in n1.meshctl("address", "rm", AS[PARTNER], rc=1).stderr
    n1.meshctl("address", "rm", "--force", AS[PARTNER])
    assert "no outbound access" in n1.meshctl("why", "e", rc=None).stdout
    for task in site.tasks:
        wait_for(lambda: "32800:" not in traces(task.node), 10, "the node to know that")
        with task.connected(PARTNER, 9000, udp=True) as s:
            s.send(b"x")
        task.ask(PARTNER6, 9000)
    assert not site.strays()
    site.nodes["n4"].meshctl("swarm", "leave")
    wait_for(lambda: not traces(site.nodes["n4"]), 10, "a node that has left to have no trace")
    n1.meshctl("service", "rm", "t")
    n1.meshctl("service", "update", "-d", "--label-rm", "mesh.egress", "e")
    for n in site.nodes.values():
        wait_for(lambda: not traces(n), 30, f"{n} to have no trace")
    assert site.cluster.task("e").ask(PARTNER, 9000).client == "192.0.2.12"
    assert "192.0.2.12" in site.strays()
