# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that moves to a public link sends and gets nothing in clear there. A tap at the router reads that link.

    n1 .11 ──┬── br0 ── router ── br1 ── n2 203.0.113.12, after its move
    n2 .12 ──┘ 198.51.100
"""
import signal
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

import pytest

from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network, Task
from meshlab import MESHD, wait_for
from released import built
from tap import WIREGUARD_PORT, Tap

MARKER = b"password=k7Qm2"
CLOSE = "table inet {name} {{ chain through {{ type filter hook forward priority filter; {rule} drop; }}; }}"


def released_meshd() -> str:
    try:
        return str(built() / "meshd")
    except LookupError as e:
        pytest.skip(str(e))


@dataclass
class Addresses:
    n1: str
    n2: str
    moved: str
    router: str


IPV4 = Addresses("198.51.100.11", "198.51.100.12", "203.0.113.12", "203.0.113.1")
IPV6 = Addresses("2001:db8:1::11", "2001:db8:1::12", "2001:db8:2::12", "2001:db8:2::1")


class Site:
    """Both nodes have joined under an earlier setting, and need no encryption under the present one."""

    def __init__(self, network: Network, at: Addresses, driver: str = "ebpf", setting: str = "auto", program: str = MESHD) -> None:
        """driver and program are those of n2."""
        self.at = at
        self.n1, self.n2 = network.machine("n1"), network.machine("n2")
        self.router, self.switch = network.router("router"), network.switch("switch")
        network.plug(self.router, "shared", "198.51.100.1/24 2001:db8:1::1/64", self.switch)
        network.plug(self.router, "public", "203.0.113.1/24 2001:db8:2::1/64", self.switch)
        self.switch.ip("link add br1 type bridge", "link set br1 up", "link set router-public master br1")
        for node, host in (self.n1, 11), (self.n2, 12):
            network.plug(node, "eth0", f"198.51.100.{host}/24 2001:db8:1::{host}/64", self.switch)
            node.gateway("198.51.100.1", "2001:db8:1::1")

        self.n2.program = program
        self.n2.start(driver=driver, wait=False)
        self.cluster: Cluster = network.cluster({self.n1: at.n1, self.n2: at.n2}, encrypt="never")
        self.cluster.overlay("net")
        # On a slow machine, a move lasts long enough for the task to be replaced.
        self.cluster.create("far", self.n2, "--network", "net", "--label", "mesh.replace.after=never")
        self.here, self.far = self.cluster.service("here", self.n1, "--network", "net"), self.cluster.task("far")
        self.here.wait_answer(self.far.address("net"), 8000)
        self.n1.meshctl("swarm", "update", f"--encrypt={setting}")
        self.tap = Tap(self.router, "public", MARKER)

    def move(self) -> None:
        self.switch.ip("link set n2-eth0 nomaster")
        self.n2.ip("addr flush dev eth0 scope global")
        self.n2.set_up("eth0", "203.0.113.12/24 2001:db8:2::12/64")
        self.n2.gateway("203.0.113.1", "2001:db8:2::1")
        self.switch.ip("link set n2-eth0 master br1")
        self.n2.wait_answer(self.at.router, self.router.serve(9000))

    def end_never(self) -> None:
        """Changes the setting by the API, because meshctl would wait until the stopped n2 counts as down."""
        swarm = self.n1.get("/swarm")
        swarm["Spec"]["EncryptionConfig"]["Mode"] = "auto"
        assert self.n1.raw("POST", f"/swarm/update?version={swarm['Version']['Index']}", swarm["Spec"])[0] == 200

    def close(self, name: str, rule: str) -> None:
        self.router.nft(CLOSE.format(name=name, rule=rule))

    def open(self, name: str) -> None:
        self.router.nft(f"delete table inet {name}")

    def wait_sent(self, sender: Machine, when: str) -> None:
        """Waits for a handshake of the node on the public link. No marker may come before it."""
        own = self.at.moved if sender is self.n2 else self.at.n1
        source = slice(22, 38) if ":" in own else slice(26, 30)
        packed = socket.inet_pton(socket.AF_INET6 if ":" in own else socket.AF_INET, own)
        tap = Tap(self.router, "public" if sender is self.n2 else "shared", MARKER, lambda frame: frame[source] == packed)

        def has_sent() -> bool:
            seen = tap.read()
            return bool(seen.frames[WIREGUARD_PORT] or seen.marked)

        wait_for(has_sent, 30, f"packets of {sender}")
        self.assert_nothing_shown(when)

    def wait_known(self) -> None:
        wait_for(lambda: self.n1.get("/nodes/n2")["Status"]["Addr"] == self.at.moved, 30, "the leader to know the new address")

    def tunnel_route(self) -> str:
        """Returns the route of n2's nft driver to the task on n1, or ""."""
        return self.n2.ip(f"route show {self.here.address('net')}")

    def wait_nft_routes(self) -> None:
        """Waits until the nft driver of n2 tunnels from the new address, and sends the marker that way."""
        wait_for(lambda: f"src {self.at.moved} " in self.tunnel_route(), 30, "the routes from the new address")
        with self.far.socket(kind=socket.SOCK_DGRAM) as s:
            s.sendto(MARKER, (self.here.address("net"), 9000))
        self.n2.wait_answer(self.at.router, 9000)

    def assert_nothing_shown(self, when: str) -> None:
        assert not self.tap.read().marked, when

    @contextmanager
    def talking(self) -> Iterator[None]:
        """Both tasks keep sending the marker to each other."""
        ended = threading.Event()

        def talk(task: Task, address: str) -> None:
            with task.socket(kind=socket.SOCK_DGRAM) as s:
                while not ended.wait(0.002):
                    with suppress(OSError):
                        s.sendto(MARKER, (address, 9000))

        threads = [threading.Thread(target=talk, args=(a, b.address("net"))) for a, b in ((self.here, self.far), (self.far, self.here))]
        shared = Tap(self.n1, "eth0", MARKER)
        for thread in threads:
            thread.start()
        try:
            wait_for(lambda: shared.read().marked, 10, "the marker in clear in the shared subnet")
            yield
        finally:
            ended.set()
            for thread in threads:
                thread.join()


@pytest.mark.parametrize("at", [IPV4, pytest.param(IPV6, marks=pytest.mark.long)], ids=["ipv4", "ipv6"])
def test_a_node_that_moves_encrypts_from_its_first_packet(network: Network, at: Addresses) -> None:
    site = Site(network, at)
    site.close("control", "tcp dport 2377")
    site.close("wireguard", f"udp dport {WIREGUARD_PORT}")

    with site.talking():
        site.move()
        site.wait_sent(site.n2, "before the leader knows of the move")
        site.open("control")
        site.wait_known()
        site.wait_sent(site.n1, "while WireGuard's port is closed")
        site.open("wireguard")
        site.here.wait_answer(site.far.address("net"), 8000)
    site.assert_nothing_shown("until the tasks reach each other")


@pytest.mark.long
@pytest.mark.parametrize("at", [IPV4, IPV6], ids=["ipv4", "ipv6"])
def test_a_move_while_the_daemons_are_stopped(network: Network, at: Addresses) -> None:
    site = Site(network, at)
    site.close("wireguard", f"udp dport {WIREGUARD_PORT}")

    with site.talking():
        site.n2.stop()
        site.n1.stop()
        site.move()
        site.n1.start()
        site.assert_nothing_shown("while the daemon is stopped")
        site.n2.start()
        site.wait_sent(site.n2, "after the start of the daemon")
        site.wait_known()
        site.wait_sent(site.n1, "while WireGuard's port is closed")
        site.open("wireguard")
        site.here.wait_answer(site.far.address("net"), 8000)
    site.assert_nothing_shown("until the tasks reach each other")


def test_a_node_that_has_missed_the_setting_and_moves(network: Network) -> None:
    site = Site(network, IPV4, setting="never")
    site.close("control", "tcp dport 2377")
    site.close("wireguard", f"udp dport {WIREGUARD_PORT}")

    with site.talking():
        site.n2.stop()
        site.end_never()
        site.move()
        site.n2.start()
        wait_for(lambda: site.tap.seen.marked or site.n2.drops("clear"), 30, "n2 to send or drop the packets of its task")
        site.assert_nothing_shown("before n2 knows the setting")
        site.open("control")
        site.wait_sent(site.n2, "while WireGuard's port is closed")
        site.open("wireguard")
        site.here.wait_answer(site.far.address("net"), 8000)
    site.assert_nothing_shown("until the tasks reach each other")


@pytest.mark.long
@pytest.mark.parametrize("at", [IPV4, IPV6], ids=["ipv4", "ipv6"])
def test_a_node_that_cannot_encrypt_is_cut_off_by_its_move(network: Network, at: Addresses) -> None:
    site = Site(network, at, driver="nft")

    def is_named() -> bool:
        return any("none of it passes: it cannot encrypt" in f["Text"] for f in site.n1.get("/_mesh/doctor?noconnect=1")["Findings"])

    with site.talking():
        site.move()
        site.wait_known()
        wait_for(lambda: site.tap.seen.marked or is_named(), 40, "the doctor to name the cause", every=0.5)
        site.assert_nothing_shown("after the move")
        site.n1.meshctl("swarm", "update", "--encrypt=never")
        site.here.wait_answer(site.far.address("net"), 8000)


@pytest.mark.parametrize("at, missed", [(IPV4, "setting"), pytest.param(IPV6, "setting", marks=pytest.mark.long),
                                        pytest.param(IPV4, "upgrade", marks=pytest.mark.long)], ids=["ipv4", "ipv6", "upgrade"])
def test_a_node_that_cannot_encrypt_has_missed_the_setting_and_moves(network: Network, at: Addresses, missed: str) -> None:
    site = Site(network, at, driver="nft", setting="never", program=released_meshd() if missed == "upgrade" else MESHD)
    site.close("control", "tcp dport 2377")

    with site.talking():
        site.n2.stop()
        site.end_never()
        site.move()
        site.n2.program = MESHD
        site.n2.start(driver="nft")
        site.wait_nft_routes()
        site.assert_nothing_shown("before n2 knows the setting")

        # The next daemon finds routes from the new address, of which it knows nothing.
        site.n2.stop(signal.SIGKILL)
        site.open("control")
        site.n2.start(driver="nft")
        wait_for(lambda: "encap" not in site.tunnel_route(), 30, "n2 to leave n1 out")
        wait_for(lambda: "chain moved" not in site.n2.run("nft", "list", "ruleset").stdout, 30, "n2 to open its tunnel")
    site.assert_nothing_shown("after n2 has reached the leader")

    site.n1.meshctl("swarm", "update", "--encrypt=never")
    site.here.wait_answer(site.far.address("net"), 8000)


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_under_never_a_node_that_moves_works_when_it_reaches_the_leader(network: Network, driver: str) -> None:
    site = Site(network, IPV4, driver=driver, setting="never")
    site.close("control", "tcp dport 2377")

    with site.talking(), site.here.connected(site.far.address("net"), ECHO_PORT, seconds=30) as kept:
        site.move()
        if driver == "nft":
            site.wait_nft_routes()
        else:
            wait_for(lambda: site.n2.drops("clear"), 30, "n2 to drop the packets of its task")
        site.assert_nothing_shown("before n2 knows that the setting is the same")
        site.open("control")
        site.wait_known()
        site.far.wait_answer(site.here.address("net"), 8000)
        kept.sendall(b"still open")
        assert kept.recv(100) == b"still open"


@pytest.mark.long
def test_a_worker_that_is_upgraded_and_moves_and_goes_back(network: Network) -> None:
    released = released_meshd()
    site = Site(network, IPV4, program=released)
    site.close("wireguard", f"udp dport {WIREGUARD_PORT}")

    with site.talking():
        site.n2.stop()
        site.move()
        site.n2.program = MESHD
        site.n2.start()
        site.wait_known()
        site.wait_sent(site.n2, "after the upgrade")
        site.open("wireguard")
        site.here.wait_answer(site.far.address("net"), 8000)
    site.assert_nothing_shown("until the tasks reach each other")

    def connections() -> list[dict[str, str]]:
        found = site.n1.get("/_mesh/doctor")["Findings"]
        assert "UDP port" not in str(found) and "/udp" not in str(found), found
        return [f for f in found if "It ends in the tunnel" in f["Text"]]

    site.n2.stop()
    site.n2.program = released
    site.n2.start()
    for finding in wait_for(connections, 60, "the doctor to tell of the connections"):
        assert "n2 runs meshd 0.5.0" in finding["Text"] and "--encrypt=never" in str(finding)
    site.n1.meshctl("swarm", "update", "--encrypt=never", rc=None)
    site.here.wait_answer(site.far.address("net"), 8000)
