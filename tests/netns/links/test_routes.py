# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes follow their routes: the MTU towards the other nodes, and the MAC of a gateway.

    n1 ──┬── switch ── router ── client       The nodes advertise addresses on lo, 198.51.100.1 and .2,
    n2 ──┘                                    which they reach by eth0.
"""
import json
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network, Task
from meshlab import IMAGE, wait_for


@dataclass
class Site:
    cluster: Cluster
    router: Machine
    client: Machine
    web: Task  # on n2

    def routes(self, options: str) -> None:
        for node, other in zip(self.cluster.nodes, (2, 1)):
            node.ip(f"route replace 198.51.100.{other} via 192.0.2.1{other} {options}")


@pytest.fixture(scope="module", params=DRIVERS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan()
        for node, own, other in (n1, 1, 2), (n2, 2, 1):
            node.ip(f"addr add 198.51.100.{own}/32 dev lo", f"route add 198.51.100.{other} via 192.0.2.1{other}")
        n1.sysctl("net.ipv4.neigh.eth0.base_reachable_time_ms=200", "net.ipv4.neigh.eth0.delay_first_probe_time=1",
                  "net.ipv4.neigh.eth0.retrans_time_ms=100")
        if request.param == "ebpf":
            # A veth takes frames from XDP only with GRO, and XDP leaves alone those whose checksum is unfinished.
            network.machines[0].run("ethtool", "-K", "n1-eth0", "gro", "on", "tx", "off")
            n1.start("--xdp", "on", wait=False)
        cluster = network.cluster({n1: "198.51.100.1", n2: "198.51.100.2"}, driver=request.param, encrypt="never")
        cluster.overlay("net")
        web = cluster.service("web", n2, "--network", "net", "-p", "8080:8000", "-p", f"7070:{ECHO_PORT}")
        client.wait_answer("192.0.2.11", 8080)
        yield Site(cluster, router, client, web)


def mtus(task: Task) -> set[int]:
    return {link["mtu"] for link in json.loads(task.run("ip", "-j", "link").stdout) if link["ifname"] != "lo"}


def test_the_mtu_is_that_of_the_route(site: Site) -> None:
    for options, mtu in ("", 1450), ("mtu 1400", 1350), ("", 1450):
        site.routes(options)
        wait_for(lambda: mtus(site.web) == {mtu}, 10, f"an MTU of {mtu}")
        site.client.bulk("192.0.2.11", 7070)
        wait_for(lambda: [(p["SizeTried"], p["SizeMax"]) for r in site.cluster.manager.get("/_mesh/doctor?noconnect=1")["Reports"]
                          for p in r["Peers"]] == [(mtu + 50, mtu + 50)] * 2, 10, "both nodes to try that size")


def test_ipv6_networks_work_over_1280_bytes(site: Site) -> None:
    n1, n2 = site.cluster.nodes
    try:
        for node in n1, n2:
            node.ip("link set eth0 mtu 1280")
        wait_for(lambda: mtus(site.web) == {1230}, 10, "the smaller MTU")
        site.cluster.overlay("six", "--ipv6")
        site.cluster.create("b", n2, "--network", "six")
        a, b = site.cluster.service("a", n1, "--network", "six"), site.cluster.task("b")
        assert mtus(a) == {1280}
        for six in True, False:
            a.wait_answer(b.address("six", six), 8000)
            a.bulk(b.address("six", six), ECHO_PORT)
    finally:
        for node in n1, n2:
            node.ip("link set eth0 mtu 1500")


def test_a_gateway_gets_another_mac(site: Site) -> None:
    """Nothing announces it, and the gateway never asks for the node's. With ebpf, XDP forwards the answers where veth can."""
    n1 = site.cluster.manager
    mac = json.loads(n1.run("ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
    site.router.ip(f"neigh replace 192.0.2.11 lladdr {mac} dev eth0 nud permanent")
    site.client.wait_answer("192.0.2.11", 8080)
    site.router.ip("link set eth0 address 02:00:00:00:00:99", f"neigh replace 192.0.2.11 lladdr {mac} dev eth0 nud permanent")
    site.client.wait_answer("192.0.2.11", 8080)
    assert "XDP on a link link=eth0" not in n1.log() or 'event="xdp"} 0' not in n1.get("/metrics")


def test_nodes_that_reach_each_other_by_ipv6(network: Network) -> None:
    """Probes pass between the drivers. A link of 1280 bytes has no room for a network with IPv6."""
    n1, n2, _, _ = network.lan(six=True)
    n1.start(driver="nft", wait=False)
    cluster = network.cluster({n1: "2001:db8:1::11", n2: "2001:db8:1::12"})
    n1.meshctl("service", "create", "-d", "--name", "web", "--mode", "global", "-p", "8080:8000", IMAGE)
    wait_for(lambda: [p["RoundTripNanoseconds"] > 0 for n in n1.get("/_mesh/stats")["Nodes"] for p in n["Stats"].get("Peers", [])] == [True] * 2,
             20, "both nodes to have an answer")
    for node in n1, n2:
        node.ip("link set eth0 mtu 1280")
    wait_for(lambda: "now=1280" in n2.log(), 10, "the smaller MTU")
    cluster.overlay("six", "--ipv6")
    cluster.create("six", n2, "--network", "six")
    wait_for(lambda: "needs an MTU of 1350 between the nodes, and it is 1280" in n1.meshctl("service", "ps", "--no-trunc", "six").stdout, 20, "the error")
