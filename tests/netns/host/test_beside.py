# SPDX-License-Identifier: GPL-2.0-or-later
"""Together with dockerd, ufw and firewalld, whose rules are made here in their form; and with programs that turn
forwarding off."""
import re
import shutil
import sys

from conftest import each_plane
from meshlab import IMAGE, wait_for
from services import on_node, with_python
from test_diagnosis import findings, wait_data_planes


# dockerd (its policy and first chains) and ufw (chains with the user's rules) in the table that iptables commands
# share.
SHARED = """
table ip filter {
 chain DOCKER-USER { counter return; }
 chain DOCKER-FORWARD { oifname "docker0" ct state established,related counter accept; iifname "docker0" counter accept; }
 chain ufw-user-forward { ip daddr 198.51.100.7 counter drop; }
 chain FORWARD { type filter hook forward priority filter; policy drop;
  counter jump DOCKER-USER; counter jump DOCKER-FORWARD; counter jump ufw-user-forward; }
}
"""
# Echoes the data of TCP connections, one after the other, and of datagrams.
SERVER = """
import socket, sys, threading
u = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); u.bind(("0.0.0.0", int(sys.argv[1])))
t = socket.create_server(("0.0.0.0", int(sys.argv[1])), backlog=100)
def datagrams():
    while True:
        data, peer = u.recvfrom(65535)
        u.sendto(data, peer)
threading.Thread(target=datagrams, daemon=True).start()
print("ready", flush=True)
while True:
    c, peer = t.accept()
    n = 0
    while data := c.recv(65536):
        n += len(data)
    c.sendall(str(n).encode())
    c.close()
"""
# Sends so many bytes over a connection, then a datagram from each of these ports. Prints "got N lost M".
ASK = """
import socket, sys
host, port, size, first, last = sys.argv[1], *map(int, sys.argv[2:])
c = socket.create_connection((host, port), 3); c.settimeout(15)
c.sendall(bytes(size)); c.shutdown(socket.SHUT_WR)
got = c.recv(100).decode()
lost = 0
for p in range(first, last):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(0.5); s.bind(("", p))
    for _ in range(10):
        s.sendto(b"x", (host, port))
        try:
            s.recv(100)
            break
        except TimeoutError:
            pass
    else:
        lost += 1
    s.close()
print("got", got, "lost", lost)
"""


def outside(lab):
    """Starts the server on the client, outside of the cluster."""
    assert lab.spawn(0, sys.executable, "-c", SERVER, "9100", stdout=-1).stdout.readline() == "ready\n"


def get_out(lab, task, size=10, first=0, last=0):
    return lab.exec(task, sys.executable, "-c", ASK, lab.client_addr, "9100", str(size), str(first), str(last), rc=None).stdout


def flush(lab, k):
    """A firewall does this when it restarts."""
    lab.node_exec(k, "nft", "flush", "ruleset")


@each_plane
def test_tasks_get_out_beside_a_firewall(lab):
    """FORWARD drops by default. Traffic of tasks passes except what a rule forbids, also after the firewall has
    restarted."""
    lab.create("--name", "web", "-p", "8080:8000", *on_node(2), IMAGE)
    asker = lab.create("--name", "cli", *on_node(2), *with_python())[0]
    lab.wait_published(8080)  # the other data planes may still start
    outside(lab)
    assert get_out(lab, asker) == "got 10 lost 0\n"
    try:
        for _ in range(2):
            flush(lab, 2)
            lab.node_exec(2, "nft", "-f", "-", stdin=SHARED)
            wait_for(lambda: get_out(lab, asker) == "got 10 lost 0\n", 10, "the way out")
            for k in (1, 2):
                assert lab.fields(f"http://{lab.addr(k)}:8080/")["version"] == "1"
        rules = lab.node_exec(2, "nft", "list", "chain", "ip", "filter", "FORWARD").stdout.splitlines()
        rules = [r for r in rules if "oifname" not in r]  # test_firewall.py has the rule for published ports
        assert "ufw-user-forward" in rules[-4] and "0x6d000000" in rules[-3]  # our rule is the last one, and there only once
        if shutil.which("iptables-nft"):
            assert "--comment" in lab.node_exec(2, "iptables-nft", "-S", "FORWARD").stdout
    finally:
        lab.node_exec(2, "nft", "delete", "table", "ip", "filter", rc=None)


@each_plane
def test_forwarding_is_turned_on_again(lab):
    lab.create("--name", "web", "-p", "8080:8000", *on_node(2), IMAGE)
    for k in lab.nodes:
        lab.node_exec(k, "sysctl", "-qw", "net.ipv4.ip_forward=0")
    for k in lab.nodes:
        wait_for(lambda: lab.node_exec(k, "sysctl", "-n", "net.ipv4.ip_forward").stdout == "1\n", 5, f"n{k} to forward")
        assert lab.fields(f"http://{lab.addr(k)}:8080/")["version"] == "1"


@each_plane
def test_masquerading_spares_published_ports(lab):
    """Masquerading must not use published ports as source ports: the answers would go to the service."""
    lab.create("--name", "echo", "-p", "41000-41019:41000-41019/udp", "-p", "41000:8000", *on_node(3), IMAGE)
    asker = lab.create("--name", "cli", *on_node(2), *with_python())[0]
    outside(lab)
    assert get_out(lab, asker, 10, 40990, 41030) == "got 10 lost 0\n"


@each_plane
def test_uploads_where_icmp_is_filtered(lab):
    """A service without a network is also reached through the tunnel, so it must offer clients a segment size that
    fits."""
    wait_data_planes(lab)
    lab.create("--name", "sink", "-p", "9200:9200", *on_node(2), *with_python()[:-2], sys.executable, "-c", SERVER, "9200")
    lab.wait_serving("sink")
    lab.client("nft", "add table ip deaf; add chain ip deaf in { type filter hook input priority 0; }; add rule ip deaf in ip protocol icmp drop")
    try:
        lab.client("ip", "route", "flush", "cache")
        for k in lab.nodes:
            out = lab.client(sys.executable, "-c", ASK, lab.addr(k), "9200", "1000000", "0", "0").stdout
            assert out == "got 1000000 lost 0\n"
    finally:
        lab.client("nft", "delete table ip deaf")


def test_a_bridge_with_our_addresses(lab):
    """The first network that dockerd creates has the same range as tasks without a network."""
    lab.node_exec(2, "sh", "-c", "ip link add br-docker type bridge && ip addr add 172.18.0.1/16 dev br-docker && ip link set br-docker up")
    try:
        lab.verb("kill", 2)
        lab.verb("start", 2)
        lab.wait_nodes()
        lab.create("--name", "web", "-p", "8080:8000", *on_node(2), IMAGE)
        asker = lab.create("--name", "cli", *on_node(2), *with_python())[0]
        outside(lab)
        assert get_out(lab, asker) == "got 10 lost 0\n"
        assert " 172.18." not in lab.inside(asker, "ip", "-4", "addr").stdout
        assert lab.node_exec(2, "ip", "route", "get", "172.18.0.2").stdout.startswith("172.18.0.2 dev br-docker")
        assert lab.fields(f"http://{lab.addr(1)}:8080/")["version"] == "1"
    finally:
        lab.node_exec(2, "ip", "link", "del", "br-docker")


# Like firewalld 1.3 with zones: no rule of another program takes effect before its own.
FIREWALLD = """
table inet firewalld {
 chain filter_FWD_public { reject with icmpx admin-prohibited; }
 chain filter_FWD_trusted { accept; }
 chain filter_FORWARD_ZONES { iifname "eth0" goto filter_FWD_public; goto filter_FWD_public; }
 chain filter_FORWARD { type filter hook forward priority filter + 10; policy accept;
  ct state { established, related } accept; ct status dnat accept; iifname "lo" accept; ct state invalid drop;
  jump filter_FORWARD_ZONES; reject with icmpx admin-prohibited; }
}
"""


def test_doctor_names_what_others_did(lab):
    """Doctor reports a firewall that meshd cannot change, exhausted source ports, and a program that keeps
    turning forwarding off."""
    wait_data_planes(lab)
    asker = lab.create("--name", "cli", *on_node(2), *with_python())[0]
    outside(lab)
    sysctl = lambda k, what: lab.node_exec(k, "sysctl", "-w", "net.ipv4." + what)
    named = lambda: {(f["Check"], f["Node"]): f for f in findings(lab, None) if f["Severity"] != "ok" and f["Check"] != "tls"}
    try:
        lab.node_exec(2, "nft", "-f", "-", stdin=FIREWALLD)
        assert "got" not in get_out(lab, asker)
        sysctl(1, "ip_local_reserved_ports=32768-60990")
        for _ in range(3):
            sysctl(3, "ip_forward=0")
            wait_for(lambda: lab.node_exec(3, "sysctl", "-n", "net.ipv4.ip_forward").stdout == "1\n", 5, "n3 to forward")
        got = named()
        assert set(got) == {("way_out", "n2"), ("source_ports", "n1"), ("forwarding", "n3")}
        assert "table inet firewalld, chain filter_FWD_public drops it" in got["way_out", "n2"]["Text"]
        # Follows the advice, in firewalld's form.
        mine = re.search(r"--zone=trusted --change-interface=(\w+)\+", got["way_out", "n2"]["Mend"])[1]
        lab.node_exec(2, "nft", f'insert rule inet firewalld filter_FORWARD_ZONES iifname "{mine}*" goto filter_FWD_trusted')
        assert get_out(lab, asker) == "got 10 lost 0\n"
        assert not {k for k in named() if k[0] == "way_out"}
    finally:
        lab.node_exec(2, "nft", "delete", "table", "inet", "firewalld", rc=None)
        sysctl(1, "ip_local_reserved_ports=")
        lab.verb("kill", 3)
        lab.verb("start", 3)
