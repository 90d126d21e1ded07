# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes whose packets other nodes do not see as the kernel would send them. Most clusters have nodes of both drivers,
so they need the setting --encrypt=never."""
import itertools
import json
import os
import re
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from dscp import assert_outer_tos
from machines import ECHO_PORT, Cluster, Machine, Network, Task
from meshlab import SLOW, wait_for

CLIENT = "203.0.113.9"


def internet(network: Network) -> tuple[Machine, Machine]:
    """A router, and a client behind it."""
    router, client = network.router("internet"), network.machine("client")
    network.cable(router, "client", "203.0.113.1/24", client, "eth0", f"{CLIENT}/24")
    client.gateway("203.0.113.1")
    return router, client


def gateway(network: Network, name: str, router: Machine, public: str) -> Machine:
    """A router whose link "out" has this address."""
    g = network.router(name)
    network.cable(g, "out", f"{public}/32", router, name, "198.51.100.1/32")
    g.ip("route add default via 198.51.100.1 dev out onlink")
    router.ip(f"route add {public} dev {name}")
    return g


def cloud(network: Network, name: str, router: Machine, public: str) -> Machine:
    """A machine at 172.31.0.10, whose gateway translates the public address."""
    m, g = network.machine(name), gateway(network, f"g-{name}", router, public)
    network.cable(m, "eth0", "172.31.0.10/24", g, "in", "172.31.0.1/24")
    m.gateway("172.31.0.1")
    g.one_to_one(public, "172.31.0.10")
    return m


def services(cluster: Cluster, *flags: str) -> list[Task]:
    """A task on each node, named like it, on the network "net". The first is published at 8001, the second at 8002."""
    cluster.overlay("net", *flags)
    for port, n in enumerate(cluster.nodes, 8001):
        cluster.create(n.name, n, "--network", "net", "-p", f"{port}:8000", "-p", f"{port}:8000/udp")
    return [cluster.task(n.name) for n in cluster.nodes]


def talk(a: Task, b: Task) -> None:
    answer = a.wait_answer(b.address("net"), 8000)
    assert (answer.host, answer.client) == (b.name, a.address("net"))
    a.bulk(b.address("net"), ECHO_PORT)


def serves_all(client: Machine, address: str, tasks: list[Task]) -> None:
    for port, task in enumerate(tasks, 8001):
        for udp in False, True:
            answer = client.wait_answer(address, port, udp)
            assert (answer.host, answer.client) == (task.name, CLIENT)


def test_tunnels_leave_from_the_advertised_address(network: Network) -> None:
    """n1, n2 ═══ router ── client. The default routes have two next hops, whose links have addresses of their own."""
    router, client = internet(network)
    nodes = {network.machine(f"n{k}"): f"192.0.2.1{k}" for k in (1, 2)}
    for k, (n, address) in enumerate(nodes.items(), 1):
        for link in 0, 1:
            network.cable(n, f"eth{link}", f"172.30.{k}{link}.1/31", router, f"n{k}-{link}", f"172.30.{k}{link}.0/31")
        n.ip(f"addr add {address}/32 dev {'lo' if k == 1 else 'eth0'}", f"route add default nexthop via 172.30.{k}0.0 nexthop via 172.30.{k}1.0")
        router.ip(f"route add {address} nexthop via 172.30.{k}0.1 nexthop via 172.30.{k}1.1")
        n.start(driver="ebpf" if k == 1 else "nft", wait=False)
    a, b = tasks = services(network.cluster(nodes, encrypt="never"))
    talk(a, b)
    talk(b, a)
    for address in nodes.values():
        serves_all(client, address, tasks)


def test_public_addresses_on_no_link(network: Network) -> None:
    """Two clouds translate 198.51.100.11 and .12 to machines that have the same private address."""
    router, client = internet(network)
    n1, n2 = cloud(network, "n1", router, "198.51.100.11"), cloud(network, "n2", router, "198.51.100.12")
    n2.start(driver="nft")
    assert "not one of this machine's" in n2.meshctl("swarm", "init", "--advertise-addr", "172.31.0.11", rc=1).stderr
    cluster = network.cluster({n1: "198.51.100.11"}, encrypt="never")
    cluster.join(n2, "172.31.0.10", "--data-path-addr", "198.51.100.12")
    a, b = tasks = services(cluster)  # n2 gets the image from n1
    talk(a, b)
    talk(b, a)
    for n, address in (n1, "198.51.100.11"), (n2, "198.51.100.12"):
        serves_all(client, address, tasks)
        assert [n.wait_answer("127.0.0.1", port).host for port in (8001, 8002)] == ["n1", "n2"]
    b.exec("ping", "-c", "1", "-W", "5", cluster.vip("n1", "net"))

    # The cloud gives the machine another private address.
    g = next(m for m in network.machines if m.name == "g-n2")
    g.nft("delete table ip cloud")
    g.one_to_one("198.51.100.12", "172.31.0.20")
    n2.ip("addr flush dev eth0", "addr add 172.31.0.20/24 dev eth0", "route add default via 172.31.0.1")
    wait_for(lambda: b.ask(a.address("net"), 8000), 20, "an answer through the tunnel")


# ---- workers behind home routers
PUBLIC, NAT_PORT = "198.51.100.11", 4792


@dataclass
class Homes:
    cluster: Cluster
    client: Machine
    routers: dict[str, Machine]
    tasks: list[Task]

    def __getitem__(self, name: str) -> Task:
        return next(t for t in self.tasks if t.name == name)

    def paths(self, name: str) -> dict[str, str]:
        """What `node inspect` tells: an address and a port, the name of a relay, or "none"."""
        nodes = self.cluster.manager.get("/nodes")
        names = {n["ID"]: n["Description"]["Hostname"] for n in nodes}
        paths = next(n for n in nodes if names[n["ID"]] == name)["Description"].get("Paths", [])
        return {names[p["NodeID"]]: {"direct": p.get("Addr"), "relay": names.get(p.get("RelayID")), "none": "none"}[p["Kind"]] for p in paths}

    def wait_paths(self, name: str, **want: str) -> None:
        """want: how each path begins."""
        def found() -> bool:
            paths = self.paths(name)
            assert all(paths[to].startswith(path) for to, path in want.items()), paths
            return True

        wait_for(found, 30, f"the paths of {name}")


def build_homes(network: Network, drivers: dict[str, str], *flags: str) -> Homes:
    """drivers: of the manager n1, and of those workers that are wanted. flags: of the overlay network.

        client ── internet ─┬─ cloud, 198.51.100.11 ── n1
                            ├─ router a, .21 ── a1 192.168.1.10, a2 192.168.1.11
                            ├─ router b, .22 ── b1 192.168.1.10
                            └─ router c, .23, a random port for each destination ── c1 192.168.1.10
    """
    router, client = internet(network)
    n1 = cloud(network, "n1", router, PUBLIC)
    routers, workers = {}, [network.machine(name) for name in drivers if name != "n1"]
    for m in workers:
        home = m.name[0]
        if home not in routers:
            g = routers[home] = gateway(network, f"home-{home}", router, f"198.51.100.{21 + 'abc'.index(home)}")
            g.masquerade("out", random_ports=home == "c")
            g.ip("link add br0 type bridge forward_delay 0")
            g.set_up("br0", "192.168.1.1/24")
        network.plug(m, "eth0", f"192.168.1.{9 + int(m.name[1])}/24", routers[home])
        m.gateway("192.168.1.1")
    for m in n1, *workers:
        m.sysctl("net.ipv4.conf.all.rp_filter=1")
        m.start(driver=drivers[m.name], wait=False)
    cluster = network.cluster({n1: PUBLIC}, encrypt="never")
    for m in workers:
        m.wait_started()
        cluster.join(m)
    return Homes(cluster, client, routers, services(cluster, *flags))  # only the manager had the image


@pytest.fixture(scope="module")
def homes() -> Iterator[Homes]:
    with Network() as network:
        yield build_homes(network, {"n1": "ebpf", "a1": "ebpf", "a2": "nft", "b1": "nft", "c1": "ebpf"})


def all_talk(homes: Homes) -> None:
    for a, b in itertools.permutations(homes.tasks, 2):
        talk(a, b)
        a.wait_answer(b.address("net"), 8000, udp=True, size=1500)
    serves_all(homes.client, PUBLIC, homes.tasks)
    for task in homes.tasks:
        assert [task.node.wait_answer("127.0.0.1", 8001 + k).host for k in range(len(homes.tasks))] == [t.name for t in homes.tasks]


def test_a_relay_with_the_nft_driver(network: Network) -> None:
    homes = build_homes(network, {"n1": "nft", "a1": "ebpf", "c1": "nft"})
    all_talk(homes)
    homes.wait_paths("c1", a1="n1")


def test_encrypted_network_through_nat(network: Network) -> None:
    homes = build_homes(network, dict.fromkeys(["n1", "a1", "c1"], "ebpf"), "--opt", "encrypted")
    # Of the packets through the NAT device, none has VXLAN's port inside and the VNI of an encrypted network.
    for g in homes.routers.values():
        g.nft(f"""table ip count {{
            counter clear {{ }}
            counter secret {{ }}
            chain count {{
                type filter hook forward priority 0;
                udp dport {NAT_PORT} @th,416,16 4789 @th,496,1 1 counter name clear
                udp dport {NAT_PORT} @th,416,16 4790 counter name secret
            }}
        }}""")
    all_talk(homes)
    homes.wait_paths("c1", a1="n1")
    for g in homes.routers.values():
        assert "packets 0 " in g.nft("list counter ip count clear") and "packets 0 " not in g.nft("list counter ip count secret")


@pytest.mark.long
def test_dscp_through_nat(homes: Homes) -> None:
    for name in "a1", "b1":
        assert_outer_tos(homes[name], homes["n1"].address("net"), 8000, homes["n1"].node)


def test_workers_behind_routers_are_full_nodes(homes: Homes) -> None:
    all_talk(homes)
    assert all(" mtu 1360 " in t.ip("link show eth0") for t in homes.tasks)
    assert homes.routers["b"].wait_answer("192.168.1.10", 8005).client == "192.168.1.1"


def test_a_service_sleeps_behind_a_router(homes: Homes) -> None:
    """It is woken through the public node, and by a task behind another router."""
    manager = homes.cluster.manager
    homes.cluster.service("rare", homes["b1"].node, "--network", "net", "-p", "8020:8000", "--label", "mesh.autoscale=0-1")
    for asker, address, port in (homes.client, PUBLIC, 8020), (homes["c1"], homes.cluster.vip("rare", "net"), 8000):
        asker.wait_answer(address, port)
        manager.meshctl("service", "scale", "-d", "rare=0")
        wait_for(lambda: all(t["Status"]["State"] == "shutdown" for t in manager.get("/tasks?filters=%7B%22service%22:%5B%22rare%22%5D%7D")), 30, "it to sleep")
        assert asker.ask(address, port, seconds=30).host == "rare"
    manager.meshctl("service", "rm", "rare")


def test_proxies_reach_tasks_behind_routers(homes: Homes) -> None:
    cluster = homes.cluster
    far = [n for n in cluster.nodes if n.name in ("b1", "c1")]
    for n in far:
        cluster.create(f"at-{n.name}", n, "--label", f"mesh.http.host={n.name}.test", "--label", "mesh.http.tls=off", command=["echo-server"])
    try:
        for via, n in itertools.product(cluster.nodes, far):
            wait_for(lambda: f"host=at-{n.name} " in via.run("curl", "-sm", "5", "-H", f"Host: {n.name}.test", "http://127.0.0.1/").stdout,
                     30, f"the proxy of {via.name} to reach {n.name}")
    finally:
        cluster.manager.meshctl("service", "rm", *(f"at-{n.name}" for n in far))


def test_inspect_tells_direct_from_relayed(homes: Homes) -> None:
    homes.wait_paths("a1", n1=f"{PUBLIC}:{NAT_PORT}", a2=f"192.168.1.11:{NAT_PORT}", b1="198.51.100.22:", c1="n1")
    homes.wait_paths("b1", a1="198.51.100.21:", a2="198.51.100.21:", c1="n1")
    manager = homes.cluster.manager
    assert not homes.paths("n1")
    pretty = manager.meshctl("node", "inspect", "--pretty", "a1").stdout
    assert re.search(r"^ c1:\s+through n1$", pretty, re.M) and re.search(r"^ b1:\s+directly, at 198.51.100.22:", pretty, re.M), pretty
    assert "a1 is behind NAT" in manager.meshctl("node", "promote", "a1", rc=1).stderr

    # A direct path needs no other node.
    homes.routers["b"].nft(f"table ip cut {{ chain cut {{ type filter hook forward priority 0; ip daddr {PUBLIC} udp dport {NAT_PORT} drop; }}; }}")
    talk(homes["b1"], homes["a1"])
    homes.routers["b"].nft("delete table ip cut")


@pytest.mark.long
def test_network_bench_measures_the_bare_link_only_outwards(homes: Homes) -> None:
    outwards, inwards = (json.loads(homes.cluster.manager.meshctl("network", "bench", "--format", "json", *nodes).stdout)
                         for nodes in (("a1", "n1"), ("n1", "a1")))
    assert "Error" not in outwards["Bare"] and outwards["Bare"]["FourStreamsBitsPerSecond"] > 0
    assert "a1 is behind NAT" in inwards["Bare"]["Error"] and inwards["Overlay"]["FourStreamsBitsPerSecond"] > 0
    assert {result[side]["Link"] for result in (outwards, inwards) for side in ("From", "To")} == {"eth0"}


def test_an_image_comes_from_behind_a_router(homes: Homes) -> None:
    cluster, network = homes.cluster, homes.client.network
    late = network.machine("c2")
    network.plug(late, "eth0", "192.168.1.11/24", homes.routers["c"])
    late.gateway("192.168.1.1")
    late.nft(f"table ip cut {{ chain cut {{ type filter hook output priority 0; ip daddr {PUBLIC} tcp dport 7946 reject with tcp reset; }}; }}")
    late.start(driver="nft")
    cluster.join(late)
    cluster.service("late", late)  # at once: its paths are not found yet
    source = re.search(r"an image came from another node .* node=(\S+)", late.log())
    assert source and cluster.manager.get(f"/nodes/{source[1]}")["Description"]["Paths"]


def test_a_volume_moves_between_two_homes(homes: Homes) -> None:
    """The router of c1 allows no direct path."""
    manager, b1, c1 = homes.cluster.manager, homes["b1"].node, homes["c1"].node
    b1.meshctl("volume", "create", "far")
    (Path(b1.get("/volumes/far")["Mountpoint"]) / "rows").write_bytes(rows := os.urandom(6 << 20))
    wait_for(lambda: "far" in manager.meshctl("volume", "ls").stdout.split(), 30, "the manager to know the volume")
    manager.meshctl("volume", "move", "far", "c1")
    assert (Path(c1.get("/volumes/far")["Mountpoint"]) / "rows").read_bytes() == rows
    manager.meshctl("volume", "backup", "far", archive := str(manager.folder / "far.tar"))
    assert rows in Path(archive).read_bytes()


def test_only_nodes_send_through_the_device(homes: Homes) -> None:
    manager, worker = homes.cluster.manager, homes["b1"].node
    name = manager.get("/_mesh/nodes/b1")["DataPathAddr"]
    assert manager.dial(name, worker.serve(9000)) == "dropped"

    def frame(payload: bytes) -> bytes:
        """A datagram of the worker to a port that nodes may use, as the NAT device sends it."""
        ip = struct.pack("!BBHIBBH4s4s", 0x45, 0, 28 + len(payload), 0, 64, socket.IPPROTO_UDP, 0, socket.inet_aton(name), socket.inet_aton(PUBLIC))
        ip = ip[:10] + struct.pack("!H", -sum(struct.unpack("!10H", ip)) % 0xffff) + ip[12:]
        macs = b"".join(b"\x02\x54" + socket.inet_aton(a) for a in (PUBLIC, name))
        return struct.pack("!II", 0x08000000, 1 << 8) + macs + b"\x08\x00" + ip + struct.pack("!HHHH", 9, 4793, 8 + len(payload), 0) + payload

    with manager.socket(kind=socket.SOCK_DGRAM) as inside, homes.client.connected(PUBLIC, NAT_PORT, udp=True) as stranger, \
            worker.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP) as own:
        inside.bind(("", 4793))
        inside.settimeout(10 * SLOW)
        stranger.send(frame(b"stranger"))
        own.sendto(struct.pack("!HHHH", NAT_PORT, NAT_PORT, 8 + len(frame(b"node")), 0) + frame(b"node"), (PUBLIC, 0))
        assert inside.recv(100) == b"node"


def test_traffic_needs_no_daemon(homes: Homes) -> None:
    manager, relayed = homes.cluster.manager, homes["c1"].node
    for m in manager, relayed:
        m.stop()
    talk(homes["c1"], homes["b1"])
    talk(homes["n1"], homes["c1"])

    # The worker's daemon finds its paths without a manager.
    relayed.start()
    wait_for(lambda: relayed.log().count("taken over from before") == 2, 20, "the data plane")
    assert homes["c1"].ask(homes["b1"].address("net"), 8000).host == "b1"
    manager.start()
    homes.wait_paths("c1", n1=PUBLIC, b1="n1")


def test_what_others_remove_comes_back(homes: Homes) -> None:
    manager, worker = homes.cluster.manager, homes["b1"].node
    manager.nft("delete table ip mesh_nat")
    worker.ip("link del natmesh")
    talk(homes["b1"], homes["c1"])
    talk(homes["n1"], homes["b1"])  # by the table's translation


def test_a_router_gets_another_address(homes: Homes) -> None:
    """Only for UDP, so that the session with the manager and the tasks stay. Another zone has none of the old mappings."""
    internet = next(m for m in homes.client.network.machines if m.name == "internet")
    internet.ip("route add 198.51.100.32 dev home-b")
    homes.routers["b"].ip("addr add 198.51.100.32/32 dev out")
    homes.routers["b"].nft("""table ip moved {
        chain zone { type filter hook prerouting priority raw; meta l4proto udp ct zone set 2; }
        chain out { type nat hook postrouting priority 90; oifname out meta l4proto udp snat to 198.51.100.32; }
    }""")
    homes.wait_paths("a1", b1="198.51.100.32:")
    for other in "n1", "a1", "c1":
        talk(homes[other], homes["b1"])


def test_a_worker_that_leaves_keeps_nothing(homes: Homes) -> None:
    for task in homes["a2"], homes["c1"]:
        m = task.node
        m.meshctl("swarm", "leave")
        wait_for(lambda: "natmesh" not in m.ip("link"), 20, "the device to go")
        wait_for(lambda: "1078" not in m.ip("rule") and "mesh_nat" not in m.nft("list tables"), 20, "the rules to go")
