# SPDX-License-Identifier: GPL-2.0-or-later
"""The sites of bench/through.py. Each has the same machines, whose nodes run meshd or have the devices and rules of a peer.

    client ── n1 ── n2 ── the tasks that are called
              └── the task that calls
"""
from collections.abc import Sequence
from dataclasses import dataclass

from machines import Cluster, Machine, Network, Place

CLIENT, FRONT, N1, N2 = "203.0.113.9", "203.0.113.11", "192.0.2.11", "192.0.2.12"
PORT, TASK, VIP = "a published port", "a task's address", "a virtual IP"
# The servers of slices listen at a port for each way, because two ways may end at one task.
PORTS = {PORT: 8080, TASK: 8081, VIP: 8082}
HTTP = 9000
PUBLISHED = [(PORTS[PORT], "tcp"), (PORTS[PORT], "udp"), (HTTP, "tcp")]


@dataclass
class Way:
    client: Place
    address: str
    server: Place


def iptables(place: Place, **tables: Sequence[str]) -> None:
    """Uses iptables-legacy, whose rules cost less than those of iptables-nft."""
    place.run("iptables-legacy-restore", "--noflush", stdin="".join("\n".join([f"*{name}", *rules, "COMMIT\n"]) for name, rules in tables.items()))


class Site:
    def __init__(self, network: Network, name: str):
        self.network, self.name = network, name
        self.shortcuts: Cluster | None = None
        self.client, self.n1, self.n2 = network.machine(f"{name}c"), network.router(f"{name}1"), network.router(f"{name}2")
        network.cable(self.client, "eth0", f"{CLIENT}/24", self.n1, "front", f"{FRONT}/24")
        network.cable(self.n1, "eth0", f"{N1}/24", self.n2, "eth0", f"{N2}/24")
        self.client.gateway(FRONT)
        self.n1.gateway(CLIENT)
        self.n2.gateway(N1)

    def set_offloads(self, kind: str) -> None:
        for m, link in (self.client, "eth0"), (self.n1, "front"), (self.n1, "eth0"), (self.n2, "eth0"):
            m.offloads(link, kind)

    def wait_for_shortcuts(self) -> None:
        for node in self.n1, self.n2:
            if self.shortcuts:
                self.shortcuts.wait_bulk_tcp(node, "shortcut to")


def routed(s: Site) -> dict[str, Way]:
    """Nothing is translated or balanced, so all ways lead to the task's own address."""
    def task(node: Machine, subnet: str) -> Machine:
        m = s.network.machine(f"{node.name}t")
        s.network.cable(node, "task", f"{subnet}.1/24", m, "eth0", f"{subnet}.2/24")
        m.gateway(f"{subnet}.1")
        return m

    caller, called = task(s.n1, "10.1.0"), task(s.n2, "10.2.0")
    s.n1.ip(f"route add 10.2.0.0/24 via {N2}")
    return {way: Way(s.client if way == PORT else caller, "10.2.0.2", called) for way in PORTS}


def meshed(s: Site, driver: str, firewall: bool = False) -> dict[str, Way]:
    """A firewall that only accepts would spare the eBPF driver its admission of new connections."""
    for node in (s.n1, s.n2) if firewall else ():
        iptables(node, filter=["-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "-A FORWARD -s 198.51.100.1 -j DROP"])
    cluster = s.network.cluster({s.n1: N1, s.n2: N2}, driver)
    cluster.overlay("net")
    cluster.create("caller", s.n1, "--network", "net")
    cluster.create("called", s.n2, "--network", "net")
    cluster.create("published", s.n2, "-p", "8000:8000", *(f"--publish={port}:{port}/{protocol}" for port, protocol in PUBLISHED))
    caller, called, published = map(cluster.task, ("caller", "called", "published"))
    ways = {PORT: Way(s.client, FRONT, published), TASK: Way(caller, called.address("net"), called), VIP: Way(caller, cluster.vip("called", "net"), called)}
    for way in ways.values():
        way.client.wait_answer(way.address, 8000)
    for node in cluster.nodes if driver == "nft" else ():
        cluster.wait_fast_path(node, "off" if firewall else "on")
    s.shortcuts = cluster if driver == "ebpf" and not firewall else None
    return ways
