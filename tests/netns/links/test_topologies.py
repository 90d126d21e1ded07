# SPDX-License-Identifier: GPL-2.0-or-later
"""One set of assertions over networks of different kinds, with each driver.

    routed, cloud, nat, vpn   the topologies of `meshctl lab up` (docs/start/lab.md), with three nodes
    wireguard                 n1, n2 and the client have addresses on WireGuard devices
    vlan                      n1, n2 and the client are on VLAN 7 of a switch
    bond                      n1 and n2 have two cables each to a switch, one of them active
"""
import json
import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import permutations

import pytest

from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network
from meshlab import MESHCTL, run, wait_for


@dataclass
class Site:
    cluster: Cluster
    client: Machine
    client_address: str
    addresses: dict[Machine, str]  # at which the client reaches nodes
    seen_as: dict[Machine, str] = field(default_factory=dict)  # by the client, where that differs
    six: dict[str, str] = field(default_factory=dict)  # IPv6 addresses of nodes, with the client's


def ipv6_of(m: Machine) -> str:
    return m.ip("addr show dev eth0 scope global").split("inet6 ")[1].split("/")[0]


def of_lab(network: Network, topology: str, driver: str) -> Site:
    cluster, client, addresses = network.lab("--topology", topology, "--data-plane", driver)
    outer = client.ip("addr show dev eth0").split("inet ")[1].split(".10/")[0]
    if topology == "nat":
        return Site(cluster, client, f"{outer}.10", {cluster.manager: cluster.address}, {m: f"{outer}.{11 + k}" for k, m in enumerate(addresses)})
    if topology == "routed":
        return Site(cluster, client, f"{outer}.10", addresses, six={ipv6_of(m): ipv6_of(client) for m in addresses})
    return Site(cluster, client, cluster.address.removesuffix("11") + "10" if topology == "vpn" else f"{outer}.10", addresses)


def on_links(network: Network, kind: str, driver: str, connect: Callable[[Machine, int, Machine], str]) -> Site:
    """connect plugs host number k into the switch, and returns the link that gets 198.51.100.k."""
    switch = network.switch("switch")
    if switch.run("ip", "link", "add", "probe", *{"vlan": ["link", "br0", "type", "vlan", "id", "9"]}.get(kind, ["type", kind]), rc=None).returncode:
        pytest.skip(f"probed for links of the type {kind}: this kernel has none")
    hosts = {k: network.machine(name) for k, name in enumerate(["client", "n1", "n2"], 10)}
    for k, m in hosts.items():
        m.set_up(connect(m, k, switch), f"198.51.100.{k}/24", 1420 if kind == "wireguard" else 1500)
    addresses = {m: f"198.51.100.{k}" for k, m in hosts.items() if k > 10}
    return Site(network.cluster(addresses, driver), hosts[10], "198.51.100.10", addresses)


def wireguard(network: Network, kind: str, driver: str) -> Site:
    if not shutil.which("wg"):
        pytest.skip("probed for wg: not installed")
    keys = {k: run("wg", "genkey").stdout for k in (10, 11, 12)}

    def connect(m: Machine, k: int, switch: Machine) -> str:
        network.plug(m, "eth0", f"192.0.2.{k}/24", switch)
        m.ip("link add wg0 type wireguard")
        peers = [word for i, key in keys.items() if i != k for word in
                 ("peer", run("wg", "pubkey", stdin=key).stdout.strip(), "endpoint", f"192.0.2.{i}:51820", "allowed-ips", f"198.51.100.{i}/32")]
        m.run("wg", "set", "wg0", "listen-port", "51820", "private-key", "/dev/stdin", *peers, stdin=keys[k])
        return "wg0"

    return on_links(network, kind, driver, connect)


def vlan(network: Network, kind: str, driver: str) -> Site:
    def connect(m: Machine, _: int, switch: Machine) -> str:
        network.plug(m, "eth0", "", switch)
        m.ip("link add link eth0 name eth0.7 type vlan id 7")
        return "eth0.7"

    return on_links(network, kind, driver, connect)


def bond(network: Network, kind: str, driver: str) -> Site:
    def connect(m: Machine, _: int, switch: Machine) -> str:
        m.ip("link add uplink type bond mode active-backup")
        for link in "eth0", "eth1":
            network.plug(m, link, "", switch)
            m.ip(f"link set {link} down", f"link set {link} master uplink")
        return "uplink"

    return on_links(network, kind, driver, connect)


TOPOLOGIES = {"routed": of_lab, "cloud": of_lab, "nat": of_lab, "vpn": of_lab, "wireguard": wireguard, "vlan": vlan, "bond": bond}


@pytest.mark.parametrize("driver", DRIVERS)
@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_topology(network: Network, topology: str, driver: str) -> None:
    """Each node runs a service. In a lab, the nodes get its image from n1."""
    site = TOPOLOGIES[topology](network, topology, driver)
    cluster, client = site.cluster, site.client
    cluster.overlay("net")
    ports = {f"on-{node}": 8000 + 10 * k for k, node in enumerate(cluster.nodes, 1)}
    for node, (name, port) in zip(cluster.nodes, ports.items()):
        cluster.create(name, node, "--network", "net", "-p", f"{port}:8000", "-p", f"{port}:8000/udp", "-p", f"{port + 1}:{ECHO_PORT}")
    tasks = [cluster.task(name) for name in ports]

    # Each node takes clients for the tasks of all nodes, and the task sees the client's address.
    for address, source in {**dict.fromkeys(site.addresses.values(), site.client_address), **site.six}.items():
        for name, port in ports.items():
            for udp, size in (False, 0), (True, 100), (True, 1400), (True, 3000):
                answer = client.wait_answer(address, port, udp, size)
                assert (answer.host, answer.client) == (name, source)
            client.bulk(address, port + 1)
    for node in cluster.nodes:
        for name, port in ports.items():
            assert node.wait_answer("127.0.0.1", port).host == name

    # Tasks reach each other by address and by name, with packets of all sizes.
    for a, b in permutations(tasks, 2):
        assert a.wait_answer(b.address("net"), 8000).client == a.address("net")
        vip = cluster.vip(b.name, "net")
        assert a.wait_answer(vip, 8000, udp=True, size=3000).host == b.name
        a.bulk(vip, ECHO_PORT)
        assert f"host={b.name} " in a.exec("wget", "-q", "-O-", f"http://{b.name}:8000/").stdout

    # Tasks reach the outside with the address that their node has there.
    client.serve(9000)
    for t in tasks:
        for udp in False, True:
            assert t.wait_answer(site.client_address, 9000, udp).client == {**site.addresses, **site.seen_as}[t.node]

    def well() -> bool:
        found = json.loads(cluster.manager.meshctl("doctor", "--full", rc=None).stdout)["Findings"]
        assert not [f for f in found if f["Severity"] in ("warning", "error") and f["Check"] not in ("driver", "limits", "apparmor")]
        return True

    wait_for(well, 5, "doctor to find nothing")


def test_a_lab_refuses_what_its_topology_lacks(network: Network) -> None:
    for flags, why in [(["--topology", "ring"], "flat, routed, cloud, nat or vpn"), (["--topology", "vpn", "--ipv6"], "--ipv6 needs --topology flat"),
                       (["--topology", "nat", "--nodes", "1"], "this lab has none")]:
        assert why in run(MESHCTL, "lab", "up", "--name", network.name, *flags, rc=1).stderr


def test_a_cut_node_is_off_the_vpn(network: Network) -> None:
    cluster, client, _ = network.lab("--topology", "vpn", "--nodes", "1")
    assert "link/none" in cluster.manager.ip("link show vpn0")
    for verb, result in ("cut", "dropped"), ("heal", "open"):
        run(MESHCTL, "lab", verb, "--name", network.name, "n1")
        wait_for(lambda: client.dial(cluster.address, 2377) == result, 5, f"a connection to be {result}")
