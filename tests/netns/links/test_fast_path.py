# SPDX-License-Identifier: GPL-2.0-or-later
"""The nft driver's fast path: who takes it, what it must not let through, and open connections while it comes and goes.

    n1 (the tasks "here" and "apart") ──┬── router ── client
    n2 (the task "there") ──────────────┘
"""
import contextlib
import re
import signal
import socket
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from forwarded import SECONDS, listener
from machines import Cluster, Machine, Network, Place, Socket, Task
from meshlab import wait_for

N1, CLIENT = "192.0.2.11", "203.0.113.9"
DIRECT, VIRTUAL, PUBLISHED, LATER = 5001, 5002, 5003, 5004
ROUNDS = 20
STRICT = f"""table inet strict {{
    chain through {{
        type filter hook forward priority filter;
        ct state invalid drop
        ct state new tcp flags & syn == 0 reject with tcp reset
        ct state new tcp dport {DIRECT} reject with tcp reset
    }}
    chain in {{ type filter hook input priority filter; udp dport 4789 ct state != new drop; }}
}}"""
Pair = tuple[Socket, Socket]


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    client: Machine
    here: Task
    there: Task
    apart: Task

    @contextlib.contextmanager
    def connection(self, caller: Place, address: str, port: int, called: Place | None = None) -> Iterator[Pair]:
        with listener(called or self.there, "0.0.0.0", port) as server, caller.connected(address, port, seconds=SECONDS) as near:
            with server.accept()[0] as far:
                far.settimeout(SECONDS)
                yield near, far

    @contextlib.contextmanager
    def connections(self) -> Iterator[tuple[Pair, Pair, Pair]]:
        with (self.connection(self.here, self.there.address("net"), DIRECT) as direct,
              self.connection(self.here, self.cluster.vip("there", "net"), VIRTUAL) as virtual,
              self.connection(self.client, N1, PUBLISHED) as published):
            yield direct, virtual, published

    def wait_path(self, text: str, *nodes: Machine) -> None:
        for node in nodes or (self.n1, self.n2):
            self.cluster.wait_fast_path(node, text)

    def routed(self, pair: Pair) -> list[bool]:
        """For each node, whether its stack forwards packets of the connection. A packet socket sees none that "fwd" has taken."""
        port = pair[1].getsockname()[1].to_bytes(2, "big")
        with contextlib.ExitStack() as stack:
            taps = [stack.enter_context(n.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))) for n in (self.n1, self.n2)]
            talk(pair)
            seen = [any(p[9] == socket.IPPROTO_TCP and p[20:22] == port for p in received(tap)) for tap in taps]
        return seen


def received(tap: Socket) -> Iterator[bytes]:
    with contextlib.suppress(BlockingIOError):
        while True:
            yield tap.recv(64, socket.MSG_DONTWAIT)


def talk(*pairs: Pair) -> None:
    """The called end speaks first, so no packet of the caller has prepared the way."""
    for near, far in pairs:
        for sender, receiver in [(far, near), (near, far)] * ROUNDS:
            sender.sendall(b"x")
            assert receiver.recv(1) == b"x"


def packets(node: Machine) -> int:
    return sum(map(int, re.findall(r'^mesh_\w*packets_total{[^}]*service="there"[^}]*} (\d+)', node.get("/metrics"), re.M)))


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, client = network.lan()
        cluster = network.cluster({n1: N1, n2: "192.0.2.12"}, driver="nft")
        cluster.overlay("net")
        cluster.overlay("other")
        cluster.create("here", n1, "--network", "net")
        cluster.create("apart", n1, "--network", "other")
        there = cluster.service("there", n2, "--network", "net", "-p", "8000:8000", "-p", f"{PUBLISHED}:{PUBLISHED}")
        site = Site(cluster, n1, n2, client, cluster.task("here"), there, cluster.task("apart"))
        site.here.wait_answer(cluster.vip("there", "net"), 8000)
        client.wait_answer(N1, 8000)
        site.wait_path("on")
        yield site


def test_only_the_node_that_translates_uses_its_stack(site: Site) -> None:
    with site.connections() as pairs:
        assert [site.routed(p) for p in pairs] == [[False, False], [True, False], [False, True]]
        assert pairs[2][1].getpeername()[0] == CLIENT
        before = packets(site.n2)
        talk(pairs[0])
        wait_for(lambda: packets(site.n2) >= before + 2 * ROUNDS, 10, "the task's packets to be counted")


def test_a_task_reaches_no_other_network_and_has_no_other_address(site: Site) -> None:
    there = site.there.address("net")
    forged = there.rsplit(".", 1)[0] + ".200"
    site.here.wait_answer(there, 8000)  # Without the peer's MAC address, only a forged ARP request would leave the task.
    site.here.ip(f"addr add {forged}/32 dev lo")
    for task, source, reason in [(site.apart, "", "isolated"), (site.here, forged, "spoof")]:
        before = site.n1.drops(reason)
        with pytest.raises(TimeoutError):
            task.ask(there, DIRECT, source=source, seconds=0.1)
        wait_for(lambda: site.n1.drops(reason) > before, 10, f"a drop as {reason}")


def test_open_connections_go_on_when_a_firewall_comes_and_goes(site: Site) -> None:
    with site.connections() as pairs:
        talk(*pairs)
        for node in site.n1, site.n2:
            node.nft(STRICT)
        site.wait_path("off: it would skip the chain through in the table strict of nftables")
        assert [site.routed(p) for p in pairs] == [[True, True]] * 3
        assert site.here.dial(site.there.address("net"), DIRECT) == "refused"

        with site.connection(site.here, site.cluster.vip("there", "net"), LATER) as later:
            for node in site.n1, site.n2:
                node.nft("delete table inet strict")
            site.wait_path("on")
            assert [site.routed(p) for p in (later, *pairs)] == [[True, False], [False, False], [True, False], [False, True]]


def test_a_direct_and_a_translated_connection_may_have_the_same_ports(site: Site) -> None:
    with listener(site.there, "0.0.0.0", 5006) as server, contextlib.ExitStack() as stack:
        pairs = []
        for address in site.there.address("net"), site.cluster.vip("there", "net"):
            near = stack.enter_context(site.here.connected(address, 5006, source_port=61001, seconds=SECONDS))
            pairs.append((near, stack.enter_context(server.accept()[0])))
            pairs[-1][1].settimeout(SECONDS)
        talk(*pairs)


def test_a_rule_that_refuses_nothing_is_not_skipped(site: Site) -> None:
    site.n2.run("iptables-legacy", "-t", "nat", "-A", "POSTROUTING", "-d", "198.51.100.1", "-j", "MASQUERADE")
    site.wait_path("off: it would skip the chain POSTROUTING in the table nat of iptables-legacy", site.n2)
    site.n2.run("iptables-legacy", "-t", "nat", "-F")
    site.wait_path("on")


@pytest.mark.parametrize("change", [f"route {{}} blackhole {CLIENT}", f"rule {{}} to {CLIENT} blackhole"])
def test_answers_follow_the_routes(site: Site, change: str) -> None:
    site.n1.ip(change.format("add"))
    wait_for(lambda: site.client.dial(N1, 8000) == "dropped", 10, "the blackhole")
    site.n1.ip(change.format("del"))
    site.client.wait_answer(N1, 8000)
    site.wait_path("on")


def test_a_direct_connection_stays_with_a_task_that_stops(site: Site) -> None:
    old = site.cluster.service("old", site.n2, "--network", "net", "--stop-grace-period", "1m", "--stop-signal", "SIGCONT", "--update-order", "start-first")
    address = old.address("net")
    site.here.wait_answer(address, 8000)
    with site.connection(site.here, address, 5005, old) as pair:
        site.n1.meshctl("service", "update", "-d", "--hostname", "new", "old")
        wait_for(lambda: site.here.ask(address, 8000).host == "new", 30, "the old address to lead to the new task")
        assert site.here.dial(address, 5005) == "refused"
        assert site.routed(pair) == [True, False]
    site.n2.meshctl("kill", old.container)
    wait_for(lambda: socket.inet_aton(address).hex() not in site.n2.nft("list table netdev mesh_fast"), 20, "the task's chains and sets to go")
    assert "cannot be used" not in site.n2.log()


@pytest.mark.parametrize("damage", ["ip link del meshfast", "(echo flush ruleset; nft list ruleset) | nft -f -"])
def test_it_is_restored(site: Site, damage: str) -> None:
    def repairs() -> int:
        """An update of the tables may meet the damage before the daemon looks for it."""
        return sum(site.n1.log().count(line) for line in ('what="the fast path"', "the fast path cannot be used"))

    with site.connections() as pairs:
        before = repairs()
        site.n1.run("sh", "-c", damage)
        wait_for(lambda: repairs() > before and not any(site.routed(pairs[0])), 30, "the fast path")
        talk(*pairs)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_connections_and_counts_outlive_the_daemon(site: Site, how: int) -> None:
    """A firewall comes while it is away."""
    with site.connections() as pairs:
        talk(*pairs)
        before = packets(site.n2)
        site.n2.stop(how)
        site.n2.nft(STRICT.replace("ct state != new", "ct state invalid"))
        assert site.routed(pairs[0]) == [False, how == signal.SIGTERM]
        site.n2.start(driver="nft")
        wait_for(lambda: site.routed(pairs[0]) == [False, True], 20, "the firewall to apply")
        site.n2.nft("delete table inet strict")
        wait_for(lambda: packets(site.n2) >= before + 2 * ROUNDS, 10, "the counts of before")
        wait_for(lambda: not any(site.routed(pairs[0])), 20, "the fast path")
        talk(*pairs)
