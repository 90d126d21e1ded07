# SPDX-License-Identifier: GPL-2.0-or-later
"""meshd turns forwarding on, but makes no machine a router. Each link N has 192.168.N.0/24 and 2001:db8:N::/64.

    outside .2 ── 1 ── .1 eth1 node eth2 .1 ── 2 ── .2 inside
                               br3 .1 ── 3 ── .2 guest
"""
import signal
from dataclasses import dataclass

import pytest
from machines import DRIVERS, Machine, Network, meshd
from meshlab import wait_for

PORT = 9000
BOTH, NONE = [True, True], [False, False]


def at(link: int, host: int) -> tuple[str, str]:
    return f"192.168.{link}.{host}", f"2001:db8:{link}::{host}"


def on_link(link: int, host: int) -> str:
    return "{}/24 {}/64".format(*at(link, host))


@dataclass
class Site:
    node: Machine

    def __post_init__(self) -> None:
        self.outside, self.inside = self.neighbour("outside", 1), self.neighbour("inside", 2)

    def neighbour(self, name: str, link: int) -> Machine:
        m = self.node.network.machine(name)
        self.node.network.cable(self.node, f"eth{link}", on_link(link, 1), m, "eth0", on_link(link, 2))
        m.gateway(*at(link, 1))
        m.serve(PORT)
        return m

    def bridge(self, link: int) -> None:
        self.node.ip(f"link add br{link} type bridge mcast_snooping 0", f"addr flush dev eth{link}", f"link set eth{link} master br{link}")
        self.node.set_up(f"br{link}", on_link(link, 1))

    def restart(self, *options: str, driver: str = "nft", meanwhile: str = "") -> None:
        self.node.stop(signal.SIGKILL)
        self.node.nft(meanwhile)
        self.node.logfile.write_text("")
        self.node.start(*options, driver=driver)
        self.wait_open()

    def wait_open(self) -> None:
        wait_for(lambda: "data plane is up" in self.node.log(), 30, "the data plane")

    def purge(self, driver: str = "nft") -> None:
        self.node.stop()
        self.node.run("env", "MESHD_CONFIG=", *meshd(self.node.folder), "--data-plane", driver, "--purge")

    def switches(self) -> list[bool]:
        return [v == "1" for v in self.node.run("sysctl", "-n", "net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding").stdout.split()]

    def passes(self, sender: Machine, address: str) -> bool:
        """Waits for the answer to a datagram, or for the node to count it as dropped."""
        def counters() -> str:
            return self.node.run("nft", "list", "counter", "ip6" if ":" in address else "ip", "mesh_fwd", "dropped", rc=None).stdout

        before = counters()
        with sender.connected(address, PORT, udp=True) as s:
            s.setblocking(False)
            s.send(b"x")
            return isinstance(wait_for(lambda: counters() != before or s.recv(100), 10, "an answer or a drop"), bytes)

    def reaches(self, sender: Machine, link: int) -> list[bool]:
        return [self.passes(sender, a) for a in at(link, 2)]


@pytest.fixture
def site(network: Network) -> Site:
    node = network.machine("node")
    node.sysctl("net.ipv4.ip_forward=0")  # a new namespace has the host's value
    return Site(node)


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_node_forwards_only_for_its_tasks(site: Site, driver: str) -> None:
    node, outside = site.node, site.outside
    cluster = node.network.cluster({node: at(1, 1)[0]}, driver)
    cluster.overlay("six", "--ipv6")
    task = cluster.service("web", node, "--network", "six", "-p", "8080:8000")
    assert [outside.wait_answer(a, 8080).host for a in at(1, 1)] == ["web"] * 2
    assert [task.wait_answer(a, PORT).host for a in at(2, 2)] == ["inside"] * 2
    assert site.switches() == BOTH and site.reaches(outside, 2) == NONE
    assert outside.dial(at(2, 2)[0], PORT) == "dropped"
    node.nft("flush ruleset")
    wait_for(lambda: node.nft("list tables").count("mesh_fwd") == 2, 10, "the tables to return")
    assert site.reaches(outside, 2) == NONE
    site.restart(driver=driver, meanwhile="flush ruleset")
    assert site.reaches(outside, 2) == NONE
    site.purge(driver)
    assert site.switches() == NONE and not node.nft("list tables")


def test_the_owner_decides_whether_it_is_a_router(site: Site) -> None:
    node, outside = site.node, site.outside
    node.sysctl("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
    node.network.cluster({node: at(1, 1)[0]}, "nft")
    site.wait_open()
    assert site.reaches(outside, 2) == BOTH
    node.sysctl("net.ipv4.ip_forward=0")
    wait_for(lambda: site.switches() == BOTH, 10, "forwarding")
    assert site.reaches(outside, 2) == [False, True]
    for mode, passed in ("own", NONE), ("all", BOTH), ("auto", BOTH):
        site.restart("--forwarding", mode)
        assert site.reaches(outside, 2) == passed, mode
    site.purge()
    assert site.reaches(outside, 2) == BOTH


def test_links_that_forwarded_go_on(site: Site) -> None:
    node, third = site.node, site.neighbour("third", 3)
    node.sysctl("net.ipv4.conf.eth2.forwarding=1", "net.ipv4.conf.eth3.forwarding=1")
    node.network.cluster({node: at(1, 1)[0]}, "nft")
    site.wait_open()
    site.restart()
    assert site.passes(third, at(2, 2)[0]) and not site.passes(site.outside, at(2, 2)[0])
    site.purge()
    assert site.switches() == NONE and site.passes(third, at(2, 2)[0])


def test_guests_of_an_engine_that_starts_later(site: Site) -> None:
    """The node's uplink is a bridge too, with a virtual machine on it."""
    node, outside, vm = site.node, site.outside, site.node.network.machine("vm")
    site.bridge(1)
    node.gateway(at(1, 2)[0])
    node.network.cable(node, "vm", "", vm, "eth0", on_link(1, 3))
    node.ip("link set vm master br1")
    node.network.cluster({node: at(1, 1)[0]}, "nft")
    site.wait_open()
    guest = site.neighbour("guest", 3)
    site.bridge(3)
    node.nft(f"table ip engine {{ chain ports {{ type nat hook prerouting priority dstnat; tcp dport 81 dnat to {at(3, 2)[0]}:{PORT}; }}; }}")

    def check() -> None:
        assert guest.wait_answer(at(1, 2)[0], PORT).host == vm.wait_answer(at(1, 2)[0], PORT).host == "outside"
        assert outside.ask(at(1, 1)[0], 81).host == "guest"
        assert not site.passes(outside, at(2, 2)[0]) and not site.passes(outside, at(3, 2)[0])

    check()
    site.purge()
    check()
