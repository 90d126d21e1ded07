# SPDX-License-Identifier: GPL-2.0-or-later
"""One service fills a table of connections, under real daemons.

    client ── router ── n1, n2 ── tasks
"""
import contextlib
import json
import os
import re
import resource
import socket
import struct
from pathlib import Path

import pytest
from machines import Machine, Network
from meshlab import wait_for

NODE, NODE6, NODE2, PORT, OTHER_PORT = "192.0.2.11", "2001:db8:1::11", "192.0.2.12", 8080, 8081
ROOM = 1280  # of --flows 1024


def metric(node: Machine, name: str) -> int:
    return int(re.findall(rf'mesh_table_{name}{{table="flows"}} (\d+)', node.get("/metrics"))[0])


def answers(s: socket.socket) -> bool:
    s.sendall(b"GET /health HTTP/1.1\r\nHost: web\r\n\r\n")
    return s.recv(4096).startswith(b"HTTP/1.1 200")


def wait_warning(node: Machine, table: str, service: str) -> None:
    wait_for(lambda: f'mesh_table_nearly_full{{table="{table}",service="{service}"}} 1' in node.get("/metrics"), 30, f"the metric of {table}")
    said = " ".join(node.meshctl("doctor", "--no-connect", rc=None).stdout.split())
    assert re.search(rf"the table {table} .* and {service} has the most", said), said


def send_syns(client: Machine, port: int, first: int, count: int) -> None:
    """Sends SYNs from addresses of 198.18.0.0/15."""
    to = socket.inet_aton(NODE)
    with client.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as s:
        for i in range(first, first + count):
            source, tcp = struct.pack("!I", 0xC6120000 + i), struct.pack("!HHIIBBH", 2000, port, 1, 0, 5 << 4, 2, 1000)
            check = -(int.from_bytes(source + to + tcp, "big") + socket.IPPROTO_TCP + 20) % 0xFFFF
            s.sendto(struct.pack("!BxH4xBB2x", 0x45, 0, 64, socket.IPPROTO_TCP) + source + to + tcp + struct.pack("!HH", check, 0), (NODE, 0))


def test_a_full_table_refuses_until_the_task_has_lost_its_sockets(network: Network) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    n1, _, client = network.lan(nodes=1, six=True)
    cluster = network.cluster({n1: NODE}, options=["--flows", "1024"])
    cluster.create("other", n1, "-p", f"{OTHER_PORT}:8000")
    web = cluster.service("web", n1, "-p", f"{PORT}:8000", "--ulimit", "nofile=4096")
    client.wait_answer(NODE, OTHER_PORT)
    client.wait_answer(NODE6, PORT)
    with contextlib.ExitStack() as sockets:
        kept = [sockets.enter_context(client.connected(a, PORT)) for a in (NODE, NODE6)]
        ports = iter(range(10000, 30000))

        def fill() -> bool:
            with contextlib.suppress(TimeoutError):
                for _ in range(ROOM):
                    assert answers(sockets.enter_context(client.connected(NODE, PORT, source_port=next(ports), seconds=1.5)))
            return "table of open connections is full" in n1.get("/info")["Swarm"]["Error"]

        wait_for(fill, 20, "the node to say that its table is full")
        assert n1.drops("flow_full") and metric(n1, "entries") > 1024 and all(map(answers, kept))
        assert client.ask(NODE, OTHER_PORT).host == "other"
        wait_warning(n1, "flows", "web")
        # As after a timeout, the node sees no end of these connections.
        web.nft("table ip t { chain out { type filter hook output priority 0; tcp dport 10000-30000 drop; }; }")
        web.run("ss", "-Kt", "dport < :30000")
        client.wait_answer(NODE, PORT)
        assert all(map(answers, kept))
        wait_for(lambda: not n1.get("/info")["Swarm"]["Error"], 10, "the error to end")


def counts_elements() -> bool:
    """Returns whether the kernel tells how many elements a map of nftables has."""
    return [int(n) for n in re.findall(r"\d+", os.uname().release)[:2]] >= [6, 16]


def test_full_maps_of_the_nft_driver_keep_a_reserve(network: Network) -> None:
    """The entry node's firewall drops all packets of a connection that has no entry."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    n1, n2, router, client = network.lan()
    router.ip("route add blackhole 198.18.0.0/15")
    router.sysctl("net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.wan.rp_filter=0")
    n1.nft("table ip own { chain in { type filter hook prerouting priority -160; tcp flags & syn == 0 ct state new drop; }; "
           "chain through { type filter hook forward priority 0; ip saddr 198.51.100.1 drop; }; }")
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft", ["--flows", "1024"])
    cluster.create("web", n2, "-p", f"{PORT}:8000", "--ulimit", "nofile=8192")
    cluster.create("other", n2, "-p", f"{OTHER_PORT}:8000", "-p", f"{OTHER_PORT}:8000/udp")
    for port in PORT, OTHER_PORT:
        client.wait_answer(NODE, port)

    with contextlib.ExitStack() as sockets:
        def connect_many(count: int) -> None:
            for _ in range(count):
                assert answers(sockets.enter_context(client.connected(NODE, PORT)))

        connect_many(850 if counts_elements() else 1025)
        wait_warning(n1, "passed_flows", "web")
        wait_for(lambda: "0x6d" in n1.run("nft", "list", "set", "ip", "mesh_lb", "busy").stdout, 10, "the rules to know the busy service")
        with pytest.raises(ConnectionResetError):
            connect_many(300)
        assert n1.drops("flow_full")
        assert "n1 has refused connections for lack of room, and web fills" in " ".join(n1.meshctl("why", "web", rc=None).stdout.split())

        send_syns(client, PORT, 0, 3000)
        assert n1.events("full_syns")
        kept = [sockets.enter_context(client.connected(NODE, OTHER_PORT)) for _ in range(20)]
        assert all(map(answers, kept)) and all(map(answers, kept))
        assert client.ask(NODE, OTHER_PORT, udp=True).host == "other"
    if counts_elements():
        wait_for(lambda: 'mesh_table_nearly_full{table="passed_flows"' not in n1.get("/metrics"), 30, "the warning to end")


@pytest.mark.parametrize("here", [True, False], ids=["its own task", "passed on"])
def test_the_nft_driver_keeps_a_session_longer_than_one_exchange(network: Network, here: bool) -> None:
    n1, n2, _, client = network.lan()
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft")
    cluster.create("web", n1 if here else n2, "-p", f"{PORT}:8000/udp")
    client.wait_answer(NODE, PORT, udp=True)
    for port in 20001, 20002, 20002:
        client.ask(NODE, PORT, udp=True, source_port=port)

    elements = json.loads(n1.run("nft", "-j", "list", "map", "ip", "mesh_lb", "datagrams").stdout)["nftables"][1]["map"]["elem"]
    left = {port: key["elem"]["expires"] for key, _ in elements for port in (20001, 20002) if port in key["elem"]["val"]["concat"]}
    assert left[20001] <= 30 < 120 < left[20002]


def stored_ports(node: Machine, family: str) -> list[int]:
    """Returns the published port of each entry of the nft driver's map of connections."""
    listed = node.run("nft", "list", "map", family, "mesh_lb", "flows").stdout
    return [int(port, 0) for port in re.findall(r"\. (\w+) timeout", listed)]


@pytest.mark.parametrize("family, address, change", [("ip", NODE, ["rm", "web"]), ("ip6", NODE6, ["update", "-d", "--publish-rm", "8000", "web"])],
                         ids=["removed", "unpublished"])
def test_the_nft_driver_frees_the_entries_of_what_is_gone(network: Network, family: str, address: str, change: list[str]) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    n1, n2, _, client = network.lan(six=True)
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft", ["--flows", "1024"])
    cluster.create("web", n2, "-p", f"{PORT}:8000", "-p", "8082:8002", "--ulimit", "nofile=8192")
    cluster.create("other", n2, "-p", f"{OTHER_PORT}:8000")
    for port in PORT, OTHER_PORT:
        client.wait_answer(address, port)

    with contextlib.ExitStack() as sockets:
        kept = [sockets.enter_context(client.connected(address, OTHER_PORT)) for _ in range(20)]
        assert all(map(answers, kept))
        assert all(answers(sockets.enter_context(client.connected(address, PORT))) for _ in range(1000))
        # The clients vanish, so no packet ends their entries.
        client.nft(f"table inet t {{ chain out {{ type filter hook output priority 0; tcp dport {PORT} drop; }}; }}")
        assert stored_ports(n1, family).count(PORT) == 1000
        n1.meshctl("service", *change)

        def freed() -> bool:
            # Older kernels show a full map only by a refusal.
            if not counts_elements():
                kept.append(sockets.enter_context(client.connected(address, OTHER_PORT)))
                assert answers(kept[-1])
            return PORT not in stored_ports(n1, family)

        wait_for(freed, 30, "the entries to go")
        assert stored_ports(n1, family).count(OTHER_PORT) >= 20 and all(map(answers, kept))


def track_connections(node: Machine, address: str, count: int) -> None:
    """Enters established connections to this address into conntrack."""
    def attribute(kind: int, data: bytes) -> bytes:
        return struct.pack("HH", 4 + len(data), kind) + data + bytes(-len(data) % 4)

    def ends(kind: int, source: bytes, goal: bytes) -> bytes:
        ports = attribute(1, bytes([socket.IPPROTO_UDP])) + attribute(2, b"\0\7") + attribute(3, b"\0\7")
        return attribute(kind | 0x8000, attribute(0x8001, attribute(1, source) + attribute(2, goal)) + attribute(0x8002, ports))

    def request(flags: int, body: bytes) -> bytes:
        return struct.pack("IHHIIBBH", 20 + len(body), 0x100, 1 | flags, 0, 0, socket.AF_INET, 0, 0) + body

    create, confirmed_and_assured, to = 0x400, attribute(3, struct.pack("!I", 14)), socket.inet_aton(address)
    with node.socket(socket.AF_NETLINK, socket.SOCK_RAW, 12) as s:
        for i in range(count):
            source = struct.pack("!I", 0x64400000 + i)
            s.send(request(create, ends(1, source, to) + ends(2, to, source) + attribute(7, struct.pack("!I", 600)))
                   + request(0, ends(1, source, to) + confirmed_and_assured))


@pytest.mark.long
def test_a_nearly_full_conntrack_keeps_a_reserve(network: Network) -> None:
    n1, _, client = network.lan(nodes=1)
    cluster = network.cluster({n1: NODE}, "nft")
    cluster.create("other", n1, "-p", f"{OTHER_PORT}:8000")
    web = cluster.service("web", n1, "-p", f"{PORT}:8000")
    for port in PORT, OTHER_PORT:
        client.wait_answer(NODE, port)
    size = int(Path("/proc/sys/net/netfilter/nf_conntrack_max").read_text())
    if size > 1 << 20:
        pytest.skip(f"probed for the size of conntrack: {size} entries are too many to fill")

    with client.connected(NODE, PORT) as kept:
        track_connections(n1, web.address("ingress"), size * 31 // 32)
        wait_warning(n1, "conntrack", "web")
        wait_for(lambda: client.dial(NODE, PORT) == "dropped", 10, "the busy service to get no new connections")
        assert n1.drops("flow_full") and answers(kept) and client.ask(NODE, OTHER_PORT).host == "other"
