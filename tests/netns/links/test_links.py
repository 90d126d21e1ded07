# SPDX-License-Identifier: GPL-2.0-or-later
"""Published ports on any link, at any address and for any client, with each driver, over IPv4 and IPv6.

    laptop tun0 ── tun0 n1 eth0 ──┬── router ── client        near runs on n1, at port 8001
                        n2 eth0 ──┘                           far runs on n2, at port 8002

The router has a stateful firewall. Both nodes have the strict reverse path filter.
"""
import ipaddress
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from machines import DRIVERS, ECHO_PORT, Machine, Network
from meshlab import wait_for

PORTS = {8001: "near", 8002: "far"}
N1 = ["192.0.2.11", "2001:db8:1::11"]
CLIENT = ["203.0.113.9", "2001:db8:2::9"]


@dataclass
class Site:
    network: Network
    n1: Machine
    n2: Machine
    router: Machine
    client: Machine


@pytest.fixture(scope="module", params=DRIVERS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        router.nft("table inet wall { chain through { type filter hook forward priority filter; ct state invalid drop; }; }")
        for m in n1, n2:
            m.sysctl("net.ipv4.conf.all.rp_filter=1", "net.ipv4.conf.default.rp_filter=1")
        cluster = network.cluster({n1: N1[0], n2: "192.0.2.12"}, driver=request.param)
        cluster.overlay("net", "--ipv6", "--subnet", "10.7.0.0/24", "--subnet", "fd00:7::/64")
        for (port, name), m in zip(PORTS.items(), (n1, n2)):
            cluster.create(name, m, "--network", "net", "-p", f"{port}:8000", "-p", f"{port}:8000/udp", "-p", f"{port + 1000}:{ECHO_PORT}")
        for port, name in PORTS.items():
            cluster.task(name)
            for address in N1:
                client.wait_answer(address, port)
        yield Site(network, n1, n2, router, client)


def answers(client: Machine, address: str, seen: str, source: str = "") -> None:
    for port, name in PORTS.items():
        for udp in False, True:
            answer = client.wait_answer(address, port, udp, source=source)
            assert (answer.host, answer.client) == (name, seen)


def test_the_strict_reverse_path_filter(site: Site) -> None:
    answers(site.client, N1[0], CLIENT[0])
    answers(site.client, "192.0.2.12", CLIENT[0])


def test_a_link_without_ethernet(site: Site) -> None:
    laptop = site.network.machine("laptop")
    site.network.tun(site.n1, "tun0", "100.64.0.1/24 fd00:64::1/64", laptop, "tun0", "100.64.0.9/24 fd00:64::9/64", mtu=1280)
    site.n1.serve(9100)
    for address, own in ("100.64.0.1", "100.64.0.9"), ("fd00:64::1", "fd00:64::9"):
        answers(laptop, address, own)
        for port in PORTS:
            laptop.bulk(address, port + 1000)
            # Both answers exceed the link's MTU: the task is told so, and then fragments for it.
            for size in 1300, 1500:
                wait_for(lambda: laptop.ask(address, port, udp=True, size=size, seconds=0.3), 10, f"an answer of {size} bytes")
        assert laptop.wait_answer(address, 9100, udp=True, size=3000).host == "n1"


def test_a_link_without_an_address(site: Site) -> None:
    peer = site.network.machine("peer")
    site.network.cable(site.n1, "eth1", "", peer, "eth0", "198.18.0.9/32 2001:db8:3::9/128 fe80::9/64")
    site.n1.ip("addr add 198.18.0.1/32 dev lo", "addr add 2001:db8:3::1/128 dev lo", "addr add fe80::1/64 dev eth1",
               "route add 198.18.0.9 via inet6 fe80::9 dev eth1", "route add 2001:db8:3::9 via fe80::9 dev eth1")
    peer.ip("route add 198.18.0.1 via inet6 fe80::1 dev eth0", "route add 2001:db8:3::1 via fe80::1 dev eth0")
    answers(peer, "198.18.0.1", "198.18.0.9")
    answers(peer, "2001:db8:3::1", "2001:db8:3::9")


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
def test_addresses_that_are_local_by_a_route(site: Site, six: bool) -> None:
    def at(host: int) -> str:
        return f"2001:db8:4::{host:x}" if six else f"198.51.100.{host}"

    whole, part = f"{at(0)}/{120 if six else 24}", f"{at(64)}/{122 if six else 26}"
    site.router.ip(f"route add {whole} via {N1[six]}")
    site.n1.ip(f"route add local {at(50)} dev eth0 proto 66", f"route add local {at(70)} dev eth0")
    answers(site.client, at(50), CLIENT[six])
    site.n1.ip(f"route add local {part} dev lo")
    answers(site.client, at(127), CLIENT[six])
    answers(site.client, at(70), CLIENT[six])
    site.n1.ip(f"route add blackhole {whole}", f"route del local {part} dev lo")
    wait_for(lambda: site.client.dial(at(127), 8002) != "open", 10, "the prefix to be given up")
    answers(site.client, at(70), CLIENT[six])


def test_fragments_that_come_back_to_back(site: Site) -> None:
    for address in N1:
        for port, name in PORTS.items():
            site.client.wait_answer(address, port, udp=True, size=1600)  # over IPv6 the client may be told a smaller MTU
            for size in [1600] * 10 + [8000]:
                assert site.client.ask(address, port, udp=True, size=size, seconds=5).host == name


def test_a_client_in_the_range_of_an_overlay(site: Site) -> None:
    ingress = ipaddress.ip_network(site.n1.get("/networks/ingress")["IPAM"]["Config"][0]["Subnet"])
    for six, source in (False, "10.7.0.200"), (False, str(ingress[200])), (True, "fd00:7::a07:c8"):
        site.client.ip(f"addr add {source} dev eth0")
        site.router.ip(f"route add {source} via {CLIENT[six]}")
        for port, name in PORTS.items():
            for udp, size in (False, 0), (True, 10), (True, 1600):
                answer = site.client.wait_answer(N1[six], port, udp, size, source)
                assert (answer.host, answer.client) == (name, "100::fe00:1" if six else "254.0.0.1")


def test_a_local_source_from_outside_is_dropped(site: Site) -> None:
    before = site.n1.drops("source")
    sources = "127.0.0.1", N1[0], "::ffff:127.0.0.1"
    for source in sources:
        six = ":" in source
        af = socket.AF_INET6 if six else socket.AF_INET
        head = bytes.fromhex("60000000 0008 11 40" if six else "4500001c 00000000 40 11 0000") + socket.inet_pton(af, source) + socket.inet_pton(af, N1[six])
        with site.router.socket(af, socket.SOCK_RAW, socket.IPPROTO_RAW) as s:
            for port in PORTS:
                s.sendto(head + struct.pack("!4H", 5000, port, 8, 0), (N1[six], 0))
    wait_for(lambda: site.n1.drops("source") - before == len(sources) * len(PORTS), 10, "the drops")


def test_answers_obey_ipsec_policies(site: Site) -> None:
    def arrives(port: int) -> bool:
        try:
            return bool(site.client.ask(N1[0], port, udp=True, source_port=5555, seconds=0.3))
        except OSError:
            return False

    site.n1.ip(f"xfrm policy add dst {CLIENT[0]} proto udp dport 5555 dir out action block")
    try:
        for port in PORTS:
            wait_for(lambda: not arrives(port), 10, "the policy to hold")
        answers(site.client, N1[0], CLIENT[0])
        site.client.bulk(N1[0], 9002)
    finally:
        site.n1.ip("xfrm policy flush")
    for port in PORTS:
        wait_for(lambda: arrives(port), 10, "an answer")


@pytest.mark.parametrize("driver", DRIVERS)
def test_the_link_of_a_node_comes_after_its_daemon(network: Network, driver: str) -> None:
    n1, n2 = network.machine("n1"), network.machine("n2")
    network.tun(n1, "tun0", "100.64.0.1/24", n2, "tun0", "100.64.0.2/24", mtu=1420)
    cluster = network.cluster({n1: "100.64.0.1", n2: "100.64.0.2"}, driver=driver)
    n2.stop()
    n2.ip("link del tun0")
    n1.ip("link del tun0")
    n2.start(driver=driver)
    network.tun(n1, "tun1", "100.64.0.1/24", n2, "tun1", "100.64.0.2/24", mtu=1420)
    wait_for(lambda: n1.dial("100.64.0.2", 7946) == "open", 10, "the port for other nodes")
    cluster.service("late", n2, "-p", "8001:8000")
    for address in "100.64.0.1", "100.64.0.2":
        assert n1.wait_answer(address, 8001).host == "late"
