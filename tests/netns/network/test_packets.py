# SPDX-License-Identifier: GPL-2.0-or-later
"""Special packets: large ones from the node itself, a TTL of 1, VLAN tags, checksums that a network card completes."""
import itertools
import json
import re
import select
import socket
import sys

import pytest

from conftest import each_plane
from meshlab import IMAGE, wait_for
from services import on_node, overlay, with_python
from test_mesh import PMTU, UDP_SIZES, udp_echo
from test_xdp import events

# Sends a datagram and opens a connection with a TTL of 1. Prints "answered".
LAST_HOP = """
import socket, sys
for kind, port in ((socket.SOCK_DGRAM, 9000), (socket.SOCK_STREAM, 8080)):
    s = socket.socket(socket.AF_INET, kind); s.settimeout(5); s.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 1)
    s.connect((sys.argv[1], port)); s.send(b"GET / HTTP/1.0\\r\\n\\r\\n"); assert s.recv(100)
print("answered")
"""


@each_plane
def test_large_datagrams_of_the_node_itself(lab):
    """The loopback passes 64 KB in one piece, a task's interface does not."""
    udp_echo(lab, "echo", 2, "-p", "9000:9000/udp")
    for k in lab.nodes:
        for addr in ("127.0.0.1", lab.addr(k)):
            ask = lambda: lab.node_exec(k, sys.executable, "-c", UDP_SIZES, addr, "9000", "100", "1422", "1460", "5000", "30000", rc=None)
            wait_for(lambda: "all" in ask().stdout, 10, f"n{k}'s echoes by {addr}")


@each_plane
def test_the_last_hop_is_the_node(lab):
    """A packet with a TTL of 1 reaches a published port and tasks on the same network."""
    overlay(lab, "net")
    udp_echo(lab, "echo", 2, "--network", "net", "-p", "9000:9000/udp")
    lab.create("--name", "web", "--network", "net", "-p", "8080:8000", *on_node(3), IMAGE)
    for a in lab.addresses:
        wait_for(lambda: lab.client(sys.executable, "-c", LAST_HOP, a, rc=None).stdout == "answered\n", 10, f"answers by {a}")
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    out = lab.exec(asker, sys.executable, "-c", LAST_HOP.replace("8080", "8000").replace("(sys.argv[1], port)", "({9000: 'echo', 8000: 'web'}[port], port)")).stdout
    assert out == "answered\n"


@pytest.mark.parametrize("driver", ["nft", "ebpf"])
def test_an_answer_for_one_hop_reaches_no_task(network, driver):
    """A cloud's metadata service answers with a TTL of 1 to keep its tokens from containers."""
    n1, router, _ = network.lan(nodes=1)
    cluster = network.cluster({n1: "192.0.2.11"}, driver=driver)
    cluster.overlay("net")
    tasks = [cluster.service("plain", n1), cluster.service("attached", n1, "--network", "net")]
    with router.socket() as server:
        server.bind(("192.0.2.1", 9000))
        server.listen()
        for place, ttl in itertools.product([n1, *tasks], [2, 1]):
            with place.connected("192.0.2.1", 9000) as client, server.accept()[0] as accepted:
                accepted.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, ttl)
                accepted.send(b"token")
                if place is n1 or ttl == 2:
                    assert client.recv(5) == b"token"
                else:
                    assert not select.select([client], [], [], 0.5)[0], place


# Sends a datagram to a published port in a frame tagged for VLAN argv[5]. Prints whether it was answered.
TAGGED = """
import socket, struct, sys
src, dst, mac, port, vlan = sys.argv[1], sys.argv[2], bytes.fromhex(sys.argv[3].replace(":", "")), int(sys.argv[4]), int(sys.argv[5])
def sum16(b):
    s = sum(struct.unpack(f"!{len(b) // 2}H", b)); s = (s & 0xffff) + (s >> 16); return ~(s + (s >> 16)) & 0xffff
back = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); back.settimeout(1); back.bind((src, 0))
udp = struct.pack("!4H", back.getsockname()[1], port, 12, 0) + b"ping"
ip = lambda check: struct.pack("!BBHHHBBH4s4s", 0x45, 0, 32, 7, 0, 64, 17, check, socket.inet_aton(src), socket.inet_aton(dst))
raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); raw.bind(("eth0", 0))
raw.send(mac + raw.getsockname()[4] + struct.pack("!HHH", 0x8100, vlan, 0x0800) + ip(sum16(ip(0))) + udp)
try:
    print(back.recv(10).decode())
except TimeoutError:
    print("silence")
"""


@each_plane
def test_tagged_frames(lab):
    """Frames of a VLAN do not belong to the link itself. A tag that only sets a priority changes nothing."""
    udp_echo(lab, "echo", 2, "-p", "9000:9000/udp")
    for k in (1, 2):
        mac = json.loads(lab.node_exec(k, "ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
        ask = lambda vlan: lab.client(sys.executable, "-c", TAGGED, lab.client_addr, lab.addr(k), mac, "9000", str(vlan)).stdout
        wait_for(lambda: ask(0) == "ping\n", 10, f"n{k} to take a priority tag")
        taken = events(lab, k).get("ingress")
        assert ask(10) == "silence\n"
        assert events(lab, k).get("ingress") == taken  # nft has no such counter


@each_plane
def test_a_vlan_beside_the_uplink(lab):
    """Its frames arrive first at the uplink and then at the VLAN's own device."""
    vlan = lambda addr: ("sh", "-c", f"ip link add link eth0 name eth0.10 type vlan id 10 && ip addr add {addr}/24 dev eth0.10 && ip link set eth0.10 up")
    if "Unknown device type" in lab.client(*vlan("172.30.10.100"), rc=None).stderr:
        pytest.skip("probed for VLAN devices: this kernel has none")
    try:
        udp_echo(lab, "echo", 2, "-p", "9000:9000/udp")
        for k in lab.nodes:
            lab.node_exec(k, *vlan(f"172.30.10.{k}"))
            ask = lambda: lab.client(sys.executable, "-c", UDP_SIZES, f"172.30.10.{k}", "9000", "100", "1400", rc=None)
            wait_for(lambda: "all" in ask().stdout, 10, f"n{k} to take in its VLAN")
    finally:
        lab.client("ip", "link", "del", "eth0.10")
        for k in lab.nodes:
            lab.node_exec(k, "ip", "link", "del", "eth0.10", rc=None)


def test_a_card_that_finishes_sums(lab):
    """The client's packet has a checksum that a device would complete. The error "fragmentation needed" must still be
    valid."""
    udp_echo(lab, "echo", 2, "-p", "9000:9000/udp")
    lab.node_exec(1, "ethtool", "-K", "eth0", "tx", "off")
    try:
        assert "fits 1422" in lab.client(sys.executable, "-c", PMTU, lab.addr(1), "1500").stdout
    finally:
        lab.node_exec(1, "ethtool", "-K", "eth0", "tx", "on")
        lab.client("ip", "route", "flush", "cache")


@each_plane
def test_each_lookup_in_a_map_has_a_result(lab):
    """Later kernels take a map for a set. Linux 6.1 refuses that, and with it the whole table."""
    lab.create("--name", "web", "-p", "8080:8000", IMAGE)
    for k in lab.nodes:
        rules = wait_for(lambda: re.search(r"(?s).*map @snats.*", lab.node_exec(k, "nft", "list", "ruleset").stdout), 10, "our rules")[0]
        maps = set(re.findall(r"^\tmap (\S+) \{", rules, re.M))
        assert {verb for verb, name in re.findall(r"(\S+) @(\w+)", rules) if name in maps} <= {"map", "vmap", "update", "delete"}
