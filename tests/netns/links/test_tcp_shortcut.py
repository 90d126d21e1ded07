# SPDX-License-Identifier: GPL-2.0-or-later
"""Bulk TCP between nodes whose links segment no tunnels. The router has the stateful rules of a security group.

    n1 (eBPF, the task "here") ──┬── router ── n3 (eBPF, the task "there")
    n2 (nft) ────────────────────┘     └── client
"""
import contextlib
import os
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from forwarded import SECONDS, listener
from machines import Cluster, Machine, Network, Place, Socket, Task
from meshlab import wait_for

N1, N1_6, N3 = "192.0.2.11", "2001:db8:1::11", "198.51.100.13"
PORT, PORT6 = 5001, 5002
DATA = os.urandom(1 << 20)
RULES = f"""table ip group {{
    chain faults {{ }}
    chain through {{
        type filter hook forward priority filter;
        iifname != wan oifname != wan ip saddr != {{ {N1}, 192.0.2.12, {N3} }} drop
        tcp dport 4789 ct state invalid drop
        tcp dport 4789 jump faults
    }}
}}"""


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n3: Machine
    router: Machine
    client: Machine
    here: Task
    there: Task

    @contextlib.contextmanager
    def connection(self, caller: Place, address: str, called: Place | None = None) -> Iterator[tuple[Socket, Socket]]:
        at, port = ("::", PORT6) if ":" in address else ("0.0.0.0", PORT)
        with listener(called or self.there, at, port) as server, caller.connected(address, port, seconds=SECONDS) as near:
            with server.accept()[0] as far:
                far.settimeout(SECONDS)
                yield near, far

    def wait_shortcuts(self) -> None:
        for node in self.n1, self.n3:
            self.cluster.wait_bulk_tcp(node, "shortcut to")


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        n3 = network.machine("n3")
        network.cable(router, "far", "198.51.100.1/24", n3, "eth0", f"{N3}/24")
        n3.gateway("198.51.100.1")
        router.nft(RULES)
        for node in n1, n3:
            node.offloads("eth0", "TCP only")
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n1: N1, n2: "192.0.2.12", n3: N3}, encrypt="never")
        cluster.overlay("net", "--ipv6")
        cluster.create("here", n1, "--network", "net")
        there = cluster.service("there", n3, "--network", "net", "-p", "8000:8000", "-p", f"{PORT}:{PORT}", "-p", f"{PORT6}:{PORT6}", "-p", "4789:8000")
        site = Site(cluster, n1, n3, router, client, cluster.task("here"), there)
        site.here.wait_answer(cluster.vip("there", "net"), 8000)
        client.wait_answer(N1_6, 8000)
        site.wait_shortcuts()
        yield site


def transfer(sender: Socket, receiver: Socket) -> None:
    with ThreadPoolExecutor(1) as pool, receiver.makefile("rb") as stream:
        sent = pool.submit(sender.sendall, DATA)
        assert stream.read(len(DATA)) == DATA
        sent.result()


def counted(count: Callable[[], int], sender: Socket, receiver: Socket) -> int:
    before = count()
    transfer(sender, receiver)
    return count() - before


def wait_shortcut(node: Machine, sender: Socket, receiver: Socket) -> None:
    """Sends until about all of a transfer comes to that node by a shortcut."""
    wait_for(lambda: counted(lambda: node.events("shortcut_in"), sender, receiver) >= len(DATA) >> 16, 20, f"a shortcut to {node}")


def checksum_errors(*places: Place) -> int:
    return sum(int(p.run("nstat", "-asz", "TcpInCsumErrors").stdout.split()[2]) for p in places)


@pytest.mark.parametrize("checked", [False, True])
def test_bulk_tcp_takes_the_shortcut_on_every_path(site: Site, checked: bool) -> None:
    """checked: the router segments packets and computes their checksums, and the nodes merge and verify them."""
    for link, node in ("eth0", site.n1), ("far", site.n3):
        site.router.run("ethtool", "-K", link, "tx", "off" if checked else "on")
        node.run("ethtool", "-K", "eth0", "gro", "on" if checked else "off")
    next(m for m in site.n1.network.machines if m.name == "switch").offloads("n1-eth0", "none" if checked else "all")
    paths: list[tuple[Place, str]] = [(site.client, N1), (site.client, N1_6), (site.n1, N1)]
    paths += [(site.here, site.cluster.vip("there", "net", six)) for six in (False, True)]
    for caller, address in paths:
        with site.connection(caller, address) as (near, far):
            assert far.getpeername()[:2] == near.getsockname()[:2]
            wait_shortcut(site.n3, near, far)
            wait_shortcut(site.n1, far, near)
    assert checksum_errors(site.here, site.there, site.client, site.n1) == 0


def test_inspect_and_trace_show_the_way(site: Site) -> None:
    site.cluster.wait_bulk_tcp(site.n1, "n2")
    assert ("Bulk TCP:\t\ttunnel to n2: the nft driver runs there; shortcut to the other nodes: the link does not segment tunnels\n"
            in site.n1.meshctl("node", "inspect", "--pretty", "n1").stdout)
    with site.connection(site.here, site.there.address("net")) as (near, far), ThreadPoolExecutor(1) as pool:
        wait_shortcut(site.n3, near, far)

        def traced() -> bool:
            trace = pool.submit(site.n1.meshctl, "trace", "--to", f"{site.there.address('net')}:{PORT}", "--count", "20")
            wait_for(lambda: near.send(b"x") and far.recv(1) and trace.done(), 10, "traced packets")
            return "shortcut_in" in trace.result().stdout

        wait_for(traced, 20, "n3 to join the trace")


def test_the_tunnels_port_can_still_be_published(site: Site) -> None:
    for caller in site.client, site.here, site.n1:
        assert caller.wait_answer(N3, 4789).host == "there"


def test_a_connection_outlives_its_shortcut(site: Site) -> None:
    with site.connection(site.here, site.there.address("net")) as (near, far):
        wait_shortcut(site.n3, near, far)
        site.router.nft("add rule ip group faults drop")
        try:
            wait_for(lambda: not counted(lambda: site.n1.events("shortcut_out"), near, far), 10, "the tunnel to take over")
            site.cluster.wait_bulk_tcp(site.n1, "a firewall drops or changes TCP to port 4789")
        finally:
            site.router.nft("flush chain ip group faults")


@pytest.mark.long
@pytest.mark.parametrize("fault", ["meta length > 1500 drop", "tcp urgptr set 0", "reject with tcp reset", "tcp sequence set 7", "tcp flags != syn ct state new drop"])
def test_a_fault_on_the_way_breaks_nothing_without_daemons(site: Site, fault: str) -> None:
    site.wait_shortcuts()
    with site.connection(site.client, N1) as (near, far):
        wait_shortcut(site.n3, near, far)
        wait_shortcut(site.n1, far, near)
        site.n1.stop()
        site.n3.stop()  # it would also count these faults, and pause its shortcuts after the third
        site.router.nft(f"add rule ip group faults {fault}")
        try:
            for _ in range(20):
                transfer(near, far)
                transfer(far, near)
        finally:
            site.router.nft("flush chain ip group faults")
            site.n1.start()
            site.n3.start()


@pytest.mark.long
def test_one_setting_turns_the_shortcut_off(site: Site) -> None:
    """The second start has tables of another size, so it hands over as an upgrade does."""
    site.wait_shortcuts()
    with site.connection(site.here, site.there.address("net")) as (near, far):
        wait_shortcut(site.n3, near, far)
        site.n3.stop()
        site.n3.start("--tcp-shortcut", "off")
        site.cluster.wait_bulk_tcp(site.n3, "tunnel to all nodes: --tcp-shortcut is off")
        assert not counted(lambda: site.n3.events("shortcut_in"), near, far) + counted(lambda: site.n3.events("shortcut_out"), far, near)
        site.cluster.wait_bulk_tcp(site.n1, "--tcp-shortcut is off there")
        for options in (), ("--flows", "4096"):
            site.n3.stop()
            site.n3.start(*options)
            wait_shortcut(site.n1, far, near)
            wait_shortcut(site.n3, near, far)


@pytest.mark.long
def test_the_shortcut_passes_the_address_translation_of_a_cloud(network: Network) -> None:
    """The nodes also have strict reverse path filters, XDP, another port for tunnels, and cards that compute no checksums."""
    n1, n2, router, client = network.lan()
    public = {n1: "198.51.100.11", n2: "198.51.100.12"}
    for node, address in public.items():
        router.one_to_one(address, f"192.0.2.{address[-2:]}")
        node.sysctl("net.ipv4.conf.all.rp_filter=1")
        node.offloads("eth0", "none")
        node.run("ethtool", "-K", "eth0", "tx", "off")
        node.start("--xdp", "on")
        node.load_images()
    cluster = Cluster(n1, public[n1], "--data-path-port", "4799", "--encrypt=never")
    cluster.join(n2, public[n2])
    cluster.overlay("net")
    site = Site(cluster, n1, n2, router, client, cluster.service("here", n1, "--network", "net"), cluster.service("there", n2, "--network", "net"))
    site.wait_shortcuts()
    with site.connection(site.here, site.there.address("net")) as (near, far):
        wait_shortcut(n2, near, far)
        wait_shortcut(n1, far, near)
    assert checksum_errors(site.here, site.there) == 0


def test_a_gateway_task_forwards_merged_packets_as_plain_tcp(site: Site) -> None:
    """A packet that kept the mark of the tunnel would be cut into segments before a link that segments only TCP."""
    gateway = site.cluster.service("gateway", site.n3, "--network", "net", "--cap-add", "NET_ADMIN")
    behind = site.n1.network.machine("behind")
    gateway.ip(f"link add out type veth peer name eth0 netns {os.path.basename(behind.netns)}", "addr add 198.18.0.1/24 dev out", "link set out up")
    gateway.sysctl("net.ipv4.ip_forward=1")
    gateway.run("ethtool", "-K", "out", "tx-udp_tnl-segmentation", "off")
    behind.set_up("eth0", "198.18.0.2/24")
    behind.gateway("198.18.0.1")
    site.here.ip(f"route add 198.18.0.0/24 via {gateway.address('net')}")
    site.router.run("ethtool", "-K", "far", "tx", "on")
    site.n1.offloads("eth0", "all")
    try:
        site.cluster.wait_bulk_tcp(site.n1, "tunnel to all nodes: the link segments tunnels")
        site.here.wait_answer("198.18.0.2", behind.serve(8000))
        with site.connection(site.here, "198.18.0.2", behind) as (near, far):
            segments = len(DATA) // near.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG)
            assert counted(lambda: int(behind.run("nstat", "-asz", "IpInReceives").stdout.split()[2]), near, far) < segments * 3 // 4
    finally:
        site.n1.offloads("eth0", "TCP only")


def test_only_downloads_take_the_shortcut_where_links_segment_tunnels(site: Site) -> None:
    for node in site.n1, site.n3:
        node.offloads("eth0", "all")
    try:
        for node in site.n1, site.n3:
            site.cluster.wait_bulk_tcp(node, "tunnel to all nodes: the link segments tunnels")
        for address in N1, N1_6:
            with site.connection(site.client, address) as (near, far):
                wait_shortcut(site.n1, far, near)
                assert not any(counted(lambda: site.n1.events("shortcut_out"), near, far) for _ in range(3))
        with site.connection(site.here, site.there.address("net")) as (near, far):
            assert not any(counted(lambda: site.n3.events("shortcut_out"), far, near) for _ in range(3))
        site.cluster.wait_bulk_tcp(site.n3, "tunnel to all nodes: the link segments tunnels")
        assert checksum_errors(site.there, site.client) == 0
    finally:
        for node in site.n1, site.n3:
            node.offloads("eth0", "TCP only")
