# SPDX-License-Identifier: GPL-2.0-or-later
"""The effect of a service's mesh.* labels and splits on its traffic.

    client .10 ──┬── n1 .11 (manager) ── tasks
                 ├── n2 .12 ──────────── tasks
                 └── n3 .13 ──────────── tasks
"""
import collections
import itertools
import re
import subprocess
import sys

import pytest

from conftest import PLANES, each_plane
from meshlab import IMAGE, KEEPALIVE, MESHCTL, wait_for
from services import addresses, label, on_node, overlay, with_python
from test_diagnosis import Trace


def ask(lab, url, n, where=0):
    """Opens n new connections; returns the number of answers by host."""
    p = lab.client if not where else lambda *a, **kw: lab.node_exec(where, *a, **kw)
    out = p("sh", "-c", f"for i in $(seq {n}); do curl -sS -m 10 {url} || echo failed; done").stdout
    assert "failed" not in out
    return collections.Counter(re.findall(r"host=(\S+)", out))


def label_in_force(lab, service, *pairs):
    label(lab, service, *pairs)
    lab.wait_in_force()


def containers(tasks):
    return {t["Status"]["ContainerStatus"]["ContainerID"][:12] for t in tasks}


# ---- IPv6 ----

HEAR6 = """
import socket
s = socket.create_server(("::", 9000), family=socket.AF_INET6)
print("listening", flush=True)
print(s.accept()[1][0], flush=True)
"""


# Sends a router advertisement to all nodes of eth0, and to one address.
ADVERTISE = """
import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255); s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, 255)
prefix = bytes([3, 4, 64, 0xc0]) + b"\\0\\0\\x0e\\x10" * 2 + bytes(4) + socket.inet_pton(socket.AF_INET6, "fd00:bad::")
for to in ("ff02::1", sys.argv[1]):
    s.sendto(bytes([134, 0, 0, 0, 64, 0, 7, 8]) + bytes(8) + prefix, (to, 0, 0, socket.if_nametoindex("eth0")))
"""


def address6(p):
    """The first address of a device in what "ip addr" printed."""
    return re.search(r"inet6 (fd\S+)/", p.stdout)[1]


def hosts_of(answers):
    return len(set(re.findall(r"host=(\S+)", "".join(answers))))


@each_plane
def test_ipv6(lab):
    """Tasks reach each other, a service and the outside over IPv6 as over IPv4, on one node and between nodes."""
    overlay(lab, "six", "--ipv6", "--subnet", "fd00:7::/64", "--subnet", "10.77.0.0/24")
    web = lab.create("--name", "web", "--replicas", "2", "--network", "six", "--constraint", "node.hostname!=n3",
                     "--replicas-max-per-node", "1", IMAGE, n=2)
    near, = lab.create("--name", "near", "--network", "six", *on_node(lab.node_number(web[0])), IMAGE)
    six = lambda t: next(a for a in addresses(t) if a.startswith("fd00:7:"))
    look = lambda name: re.findall(r"^Address: (fd00:7::\S+)", lab.exec(near, "nslookup", "-type=aaaa", name, "127.0.0.11").stdout, re.M)
    ask = lambda t, addr: lab.exec(t, "sh", "-c", f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 4 {addr} 8000").stdout
    own = sorted(map(six, web))
    wait_for(lambda: sorted(look("tasks.web")) == own, 10, "both tasks to have a name")
    vip, = look("web")
    for t in (near, *web):
        for addr in own:
            said = ask(t, addr)
            assert f"self=[{addr}]:8000" in said and f"client=[{six(t)}]:" in said
            assert "name = web." in lab.exec(t, "nslookup", addr, "127.0.0.11").stdout
        wait_for(lambda: hosts_of(ask(t, vip) for _ in range(8)) == 2, 10, "both tasks to answer for the service")
        assert lab.exec(t, "ping", "-6", "-c", "1", "-W", "4", "web").returncode == 0

    # If the ingress network has no IPv6, a service that publishes a port is told so.
    lab.meshctl(1, "network", "update", "--ipv6=false", "ingress")
    for name, args, told in ("both", ["--network", "six"], True), ("four", [], False):
        said = lab.meshctl(1, "service", "create", "-d", "--name", name, "--replicas", "0", "-p", "8000", *args, IMAGE).stderr
        assert ("published ports answer by IPv4 only" in said) == told
    lab.meshctl(1, "network", "update", "--ipv6", "ingress")

    # A router advertisement of a task reaches nobody: neither other tasks nor the node.
    k = lab.node_number(near)
    before = lab.drops(k, "ipv6_nd")
    lab.inside(near, sys.executable, "-c", ADVERTISE, own[0])
    wait_for(lambda: lab.drops(k, "ipv6_nd") > before, 10, "the advertisement to be dropped")
    for said in [lab.exec(t, "ip", "-6", "route") for t in web] + [lab.node_exec(k, "ip", "-6", "route")]:
        assert "fd00:bad" not in said.stdout

    # A task reaches the outside, seen as its node, or hears at once that there is no way.
    client = address6(lab.client("ip", "-6", "addr"))
    for t in web:
        heard = lab.spawn(0, sys.executable, "-c", HEAR6, stdout=subprocess.PIPE)
        assert heard.stdout.readline() == "listening\n"
        lab.exec(t, "sh", "-c", f"echo hello | nc -w 4 {client} 9000")
        k = lab.node_number(t)
        assert heard.stdout.readline().strip() == address6(lab.node_exec(k, "ip", "-6", "addr", "show", "dev", "eth0"))
        heard.wait()
        assert lab.exec(t, "ping", "-6", "-c", "1", "-W", "4", client).returncode == 0
        # The node forwards now, and still learns its own routes from routers.
        assert lab.node_exec(k, "cat", "/proc/sys/net/ipv6/conf/eth0/accept_ra").stdout == "2\n"
        assert "unreachable" in lab.exec(t, "nc", "-w", "9", "2001:db8::1", "80", rc=1).stderr


@pytest.mark.parametrize("plane", PLANES)
def test_ipv6_clients(fresh_lab, plane):
    """Clients reach a published port by every node's IPv6 address, and tasks see who they are."""
    lab = fresh_lab(plane=PLANES[plane][0])
    lab.meshctl(1, "network", "rm", "ingress", stdin="y\n")
    overlay(lab, "ingress", "--ingress", "--ipv6")
    overlay(lab, "only6", "--ipv4=false", "--ipv6")
    web = lab.create("--name", "web", "--replicas", "2", "-p", "8080:8000", "-p", "8080:8000/udp", "--replicas-max-per-node", "1",
                     "--network", "only6", IMAGE, n=2)

    # Among themselves tasks have IPv6 alone: a name has no A record, and that is said at once.
    t = web[0]
    assert re.findall(r"inet (\S+)", lab.exec(t, "ip", "addr", "show", "dev", "eth0").stdout) == []
    look = lambda kind: lab.exec(t, "nslookup", f"-type={kind}", "web", "127.0.0.11")
    assert re.search(r"^Address: fd\S+", look("aaaa").stdout, re.M) and not re.search(r"^Address: \S+$", look("a").stdout, re.M)
    assert "version=1" in lab.exec(t, "wget", "-qO-", "http://web:8000/").stdout
    assert lab.fields(f"http://{lab.addr(1)}:8080/")["client"].startswith(lab.client_addr)  # published for both

    # From outside and from another node, on each node: the task sees the client. From the node itself, by ::1.
    get = lambda url, where=0: lab.curl(url, where=where, m=4, args=["-g"]).stdout  # curl itself: the quick way has IPv4 only
    client = address6(lab.client("ip", "-6", "addr"))
    at = {k: address6(lab.node_exec(k, "ip", "-6", "addr", "show", "dev", "eth0")) for k in lab.nodes}
    for k in lab.nodes:
        url, other = f"http://[{at[k]}]:8080/", k % 3 + 1
        wait_for(lambda: hosts_of(get(url) for _ in range(8)) == 2, 10, "both tasks to answer the client")
        assert f"client=[{client}]:" in get(url) and f"client=[{at[other]}]:" in get(url, other)
        for _ in range(6):  # tasks here and elsewhere
            assert "version=1" in get("http://[::1]:8080/", k) and "version=1" in get(url, k)
    if not lab.cannot("show packets", 1, 2):
        trace = Trace(lab, "--from", client, "--to", f"[{at[2]}]:8080")
        get(f"http://[{at[2]}]:8080/")
        syn = next(e["Event"] for e in trace.stop(lambda events: any(e["Hook"] == "uplink" for e in events))
                   if e["Event"]["Hook"] == "uplink" and e["Event"]["Flags"] == "SYN")
        assert syn["From"].startswith(f"[{client}]:") and syn["To"] == f"[{at[2]}]:8080" and re.match(r"web\.[12]$", syn["Target"]), syn

    # Tasks are clients, too: of their own node, and of another.
    overlay(lab, "callers", "--ipv6")
    for t in lab.create("--name", "caller", "--mode", "global", "--network", "callers", IMAGE, n=3):
        for k in lab.node_number(t), lab.node_number(t) % 3 + 1:
            call = f"for i in 1 2 3 4 5 6; do wget -qO- http://[{at[k]}]:8080/ || exit; done"
            wait_for(lambda: hosts_of(lab.exec(t, "timeout", "9", "sh", "-c", call).stdout) == 2, 10, f"both tasks to answer a task at n{k}")

    # "Packet too big" of a router in front of the client reaches the task, through any node.
    mtu = 1400
    for kind, k in itertools.product(("udp", "tcp"), lab.nodes):
        mtu -= 10
        lab.client(sys.executable, "-c", ERROR, kind, at[k], "8080", str(mtu))
        wait_for(lambda: any(f" mtu {mtu} " in lab.inside(t, "ip", "-6", "route", "get", client).stdout for t in web), 5,
                 f"a task to know what n{k} was told about {kind}")

    # Ranges of either protocol say who may connect, and at which addresses.
    code = lambda k: lab.curl(f"http://[{at[k]}]:8080/", rc=None, m=1, args=["-g"]).returncode
    label_in_force(lab, "web", "mesh.publish.sources=2001:db8::/32,192.0.2.0/24")
    wait_for(lambda: lab.dial(at[1], 8080) == "dropped", 10, "the client to be kept out")
    label_in_force(lab, "web", f"mesh.publish.sources=2001:db8::/32,{client}/120")
    wait_for(lambda: code(1) == 0, 10, "the client to be let in")
    label_in_force(lab, "web", f"mesh.publish.addresses={at[2]}")
    wait_for(lambda: code(1) == 7, 10, "n1's address to refuse")
    assert "version=1" in get(f"http://[{at[2]}]:8080/")
    lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.publish.addresses", "--label-rm", "mesh.publish.sources", "web")
    wait_for(lambda: code(1) == 0, 10, "n1's address to answer again")

    # Open connections keep their task when another one comes, also where all of them are passed on.
    empty, = set(lab.nodes) - {lab.node_number(t) for t in web}
    opened = lab.spawn(0, sys.executable, "-c", KEEPALIVE, at[empty], stdin=-1, stdout=-1)
    assert opened.stdout.readline() == "up 2\n"
    lab.meshctl(1, "service", "scale", "-d", "web=3")
    wait_for(lambda: hosts_of(get(f"http://[{at[empty]}]:8080/") for _ in range(12)) == 3, 40, "the third task to answer")
    opened.stdin.write("\n")
    opened.stdin.flush()
    assert opened.stdout.readline() == "kept\n"

    # A node without IPv6 serves clients of the others.
    lab.node_exec(2, "sh", "-c", "ip -6 addr flush dev eth0 && ip -6 route flush dev eth0")
    assert "eth0" not in lab.node_exec(2, "ip", "-6", "route").stdout
    wait_for(lambda: hosts_of(get(f"http://[{at[1]}]:8080/") for _ in range(12)) == 3, 10, "the task on n2 to answer")

    # A client wakes a service that sleeps.
    label_in_force(lab, "web", "mesh.autoscale=0-3")
    lab.meshctl(1, "service", "scale", "-d", "web=0")
    wait_for(lambda: lab.tasks("web", **{"desired-state": "running"}) == [], 20, "web to sleep")
    assert f"client=[{client}]:" in lab.curl(f"http://[{at[1]}]:8080/", m=20, args=["-g"]).stdout


# ---- labels ----

def test_labels_are_checked(lab):
    for bad, word in (("mesh.publish.return=dsr", "'dsr' is none of tunnel, direct"), ("mesh.nothing=1", "label mesh.nothing: unknown"),
                      ("mesh.publish.sources=10.0.0.0/40", "no address or range")):
        p = lab.meshctl(1, "service", "create", "-d", "--name", "bad", "--label", bad, IMAGE, rc=1)
        assert word in p.stderr, p.stderr
    lab.create("--name", "web", "--label", "mesh.affinity=client", IMAGE)
    assert "none of client, none" in lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.affinity=ip", "web", rc=1).stderr


HEARD_FROM = """
import socket, sys
sniff = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)); sniff.bind(("eth0", 3)); sniff.settimeout(2)
for _ in range(5):
    with socket.create_connection((sys.argv[1], 8080), 3) as s:
        s.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n"); assert s.recv(4096).startswith(b"HTTP/1.1 200")
    while True:
        frame, who = sniff.recvfrom(65536)
        if who[2] != 4 and frame[12:14] == b"\\x08\\0" and frame[23] == 6 and frame[34:36] == (8080).to_bytes(2, "big"):
            print(frame[6:12].hex())
            break
"""


@each_plane
def test_direct_return(lab):
    """Answers do not pass through the node that the client used: they come from another MAC address."""
    lab.create("--name", "web", "-p", "8080:8000", *on_node(2), "--label", "mesh.publish.return=direct", IMAGE)
    # A task may run for a moment before the other nodes know its port.
    wait_for(lambda: lab.curl(f"http://{lab.addr(1)}:8080/", rc=None, m=1).returncode == 0, 10, "n1 to know the port")
    assert lab.fields(f"http://{lab.addr(1)}:8080/")["client"].split(":")[0] == lab.client_addr
    answers_by = lambda: set(lab.client(sys.executable, "-c", HEARD_FROM, lab.addr(1)).stdout.split())  # MAC addresses
    direct = answers_by()
    assert direct
    label_in_force(lab, "web", "mesh.publish.return=tunnel")
    wait_for(lambda: (now := answers_by()) and not now & direct, 10, "answers through the node dialled")


@each_plane
def test_local(lab):
    """prefer: the node's own tasks, as long as it has any; require: only these."""
    web = lab.create("--name", "web", "--replicas", "2", "-p", "8080:8000", "--constraint", "node.hostname!=n3", "--label",
                     "mesh.publish.local=prefer", IMAGE, n=2)
    by_node = {lab.node_number(t): containers([t]).pop() for t in web}
    assert set(by_node) == {1, 2}
    for k in (1, 2):
        assert set(ask(lab, f"http://{lab.addr(k)}:8080/", 15)) == {by_node[k]}
    assert len(ask(lab, f"http://{lab.addr(3)}:8080/", 40)) == 2
    label_in_force(lab, "web", "mesh.publish.local=require")
    wait_for(lambda: lab.dial(lab.addr(3), 8080) == "dropped", 15, "n3 to answer nothing")
    for k in (1, 2):
        assert set(ask(lab, f"http://{lab.addr(k)}:8080/", 15)) == {by_node[k]}
    label_in_force(lab, "web", "mesh.publish.local=off")
    wait_for(lambda: len(ask(lab, f"http://{lab.addr(1)}:8080/", 20)) == 2, 15, "both to answer on n1")


@each_plane
def test_affinity(lab):
    """A client keeps its task when others are added, from outside and from a task. Another client may get another one."""
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "-p", "8080:8000", "--label", "mesh.affinity=client", "--label",
               "mesh.affinity.timeout=1h", IMAGE)
    asker = lab.create("--name", "cli", "--network", "net", IMAGE, "sleep", "100000")[0]

    def inside():
        p = lab.exec(asker, "sh", "-c", "for i in $(seq 12); do timeout 10 wget -q -O - http://web:8000/ || echo failed; done")
        assert "failed" not in p.stdout
        return set(re.findall(r"host=(\S+)", p.stdout))
    outside = lambda: set(ask(lab, f"http://{lab.addr(1)}:8080/", 12))
    first = containers(lab.wait_running("web", 1))
    assert outside() == first and inside() == first
    lab.meshctl(1, "service", "scale", "-d", "web=6")
    for _ in range(5):
        assert outside() == first and inside() == first
    lab.wait_running("web", 6)
    assert outside() == first and inside() == first


@each_plane
def test_sources_and_addresses(lab):
    lab.create("--name", "web", "-p", "8080:8000", *on_node(2), "--label", "mesh.publish.sources=203.0.113.0/24", IMAGE)
    before = lab.drops(1, "source")
    assert lab.dial(lab.addr(1), 8080) == "dropped"
    wait_for(lambda: lab.drops(1, "source") > before, 10, "the drop to be counted")
    assert lab.fields("http://127.0.0.1:8080/", where=1)["version"] == "1"
    label_in_force(lab, "web", f"mesh.publish.sources=203.0.113.0/24,{lab.client_addr}")
    wait_for(lambda: lab.curl(f"http://{lab.addr(1)}:8080/", rc=None, m=1).returncode == 0, 10, "the client to be let in")
    label_in_force(lab, "web", f"mesh.publish.addresses={lab.addr(2)}")
    wait_for(lambda: lab.curl(f"http://{lab.addr(1)}:8080/", rc=None, m=1).returncode == 7, 10, "n1's address to refuse")
    assert lab.fields(f"http://{lab.addr(2)}:8080/")["version"] == "1"


# ---- splits ----

def split(lab, *args, **kw):
    p = lab.meshctl(1, "service", "split", *args, **kw)
    lab.wait_in_force()
    return p


def test_split(lab):
    """80 to 20 between web's tasks and the canary's at web's VIP and port; then all traffic to the canary in one step,
    under load without a failed request; and back."""
    overlay(lab, "net")
    web = lab.create("--name", "web", "--replicas", "2", "--network", "net", "-p", "8080:8000", IMAGE, n=2)
    canary = lab.create("--name", "canary", "--network", "net", "-p", "8000", IMAGE)
    asker = lab.create("--name", "cli", "--network", "net", IMAGE, "sleep", "100000")[0]
    url = f"http://{lab.addr(3)}:8080/"

    def inside(n):
        p = lab.exec(asker, "sh", "-c", f"for i in $(seq {n}); do timeout 10 wget -q -O - http://web:8000/ || echo failed; done")
        assert "failed" not in p.stdout
        return collections.Counter(re.findall(r"host=(\S+)", p.stdout))
    part = lambda c: c[containers(canary).pop()]
    assert "not found" in split(lab, "web=9", "nobody=1", rc=1).stderr
    assert "no split" in split(lab, "web").stdout
    out = split(lab, "web=80", "canary=20").stdout
    assert re.search(r"web +80 +80.0 % over 2 tasks", out) and re.search(r"canary +20 +20.0 % over 1 task\b", out), out
    wait_for(lambda: part(ask(lab, url, 20)) > 0, 10, "the canary to get something")
    assert 9 <= part(ask(lab, url, 160)) <= 61 and 9 <= part(inside(160)) <= 61  # by chance once in five million runs
    assert "canary" in lab.meshctl(1, "service", "inspect", "--pretty", "web").stdout.split("Split:")[1]
    load = lab.load(*[f"{a}:8080" for a in lab.addresses])
    # open connections keep their task during all changes
    opened = lab.spawn(0, sys.executable, "-c", KEEPALIVE, lab.addr(3), stdin=-1, stdout=-1)
    assert opened.stdout.readline() == "up 3\n"

    def kept():
        opened.stdin.write("\n")
        opened.stdin.flush()
        assert opened.stdout.readline() == "kept\n"

    split(lab, "web=0", "canary=100")
    wait_for(lambda: set(ask(lab, url, 20)) == containers(canary), 10, "everything to go to the canary")
    assert set(ask(lab, url, 60)) == containers(canary) and set(inside(30)) == containers(canary)
    kept()
    split(lab, "--rm", "web")
    wait_for(lambda: not part(ask(lab, url, 20)), 10, "the split to end")
    assert set(ask(lab, url, 60)) == containers(web) and set(inside(40)) == containers(web)
    kept()
    lab.verb("kill", 3)
    lab.verb("start", 3)
    lab.wait_nodes()
    kept()
    result = load.stop()
    assert result["ok"] > 50 and not result["failed"], result
    assert "no split" in split(lab, "web").stdout


def test_split_needs_what_the_service_has(lab):
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "-p", "8080:8000", IMAGE)
    lab.create("--name", "alone", IMAGE)
    lab.create("--name", "inner", "--network", "net", IMAGE)
    assert "service 'alone' is not on network 'net'" in split(lab, "web=1", "alone=1", rc=1).stderr
    assert "--publish-add" in split(lab, "web=1", "inner=1", rc=1).stderr
    assert "is not SERVICE=WEIGHT" in split(lab, "web=1", "inner", rc=1).stderr


# ---- failing backends ----

STUCK = """
import socket, sys, time
host = sys.argv[1]
t = socket.create_connection((host, 8000), 5); t.settimeout(60)
six = socket.socket(socket.AF_INET6); six.settimeout(10); six.connect(("web", 8000))
u = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); u.settimeout(60); u.connect((host, 8000))
n = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); n.settimeout(60)
u.send(b"a"); first = u.recv(2000).decode()
n.sendto(b"a", (host, 8000)); n.recvfrom(2000); n.settimeout(0.3)
assert t.getpeername() == (host, 8000) and u.getpeername() == (host, 8000), (t.getpeername(), u.getpeername())
print("up", flush=True)
sys.stdin.readline()
for name, s in ("tcp", t), ("tcp6", six):
    try:
        print(name, s.recv(2000), flush=True)
    except OSError as e:
        print(name, type(e).__name__, flush=True)
begin = time.monotonic()
while True:
    try:
        n.sendto(b"hello", (host, 8000))
        data, who = n.recvfrom(2000)
        assert who == (host, 8000)
        break
    except OSError:
        assert time.monotonic() - begin < 20
print("moved", round(time.monotonic() - begin, 2), flush=True)
u.send(b"again"); print("again", b"said=again" in u.recv(2000), flush=True)
"""


@each_plane
def test_sockets_of_a_dead_backend_are_closed(lab):
    """A connection to a dead backend ends with an error. Datagram sockets continue with another task."""
    overlay(lab, "net", "--ipv6")
    lab.create("--name", "web", "--network", "net", "--publish", "published=8000,target=8000,mode=host", *on_node(2), IMAGE)
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    vip = lab.get(1, "/services/web")["Endpoint"]["VirtualIPs"][0]["Addr"].split("/")[0]
    pid = asker["Status"]["ContainerStatus"]["ContainerID"]
    p = lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", "exec", "-i", pid, sys.executable, "-c", STUCK, vip, stdin=-1, stdout=-1)
    assert p.stdout.readline() == "up\n"
    lab.verb("cut", 2)
    try:
        lab.meshctl(1, "service", "update", "-d", "--constraint-rm", "node.hostname==n2", "--constraint-add", "node.hostname==n3", "web")
        out, _ = p.communicate("go\n", timeout=60)
    finally:
        lab.verb("heal", 2)
        lab.wait_nodes()
    lines = dict(line.split(" ", 1) for line in out.splitlines())
    assert lines["tcp"] == lines["tcp6"] == "ConnectionAbortedError", out
    assert "moved" in lines and lines["again"] == "True", out


RESTS = """
import socket, sys, time
end = time.monotonic() + 20
while True:
    u = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); u.settimeout(0.5)
    try:
        u.connect((sys.argv[1], 8000)); u.send(b"a"); u.recv(2000)
        break
    except OSError:
        assert time.monotonic() < end
        time.sleep(0.1)
print("up", flush=True)
u.settimeout(40)
sys.stdin.readline()
u.send(b"again")
while b"said=again" not in u.recv(2000):
    pass
print("answered", flush=True)
"""


@each_plane
def test_a_connected_socket_that_rests_follows_its_service(lab):
    """The next task listens so late that the idle flow has been dropped from the draining task."""
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "-p", "8080:8000", "--update-order", "start-first", "--env", "LISTEN_DELAY_MS=3500", *on_node(2), IMAGE)
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    pid = asker["Status"]["ContainerStatus"]["ContainerID"]
    p = lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", "exec", "-i", pid, sys.executable, "-c", RESTS, "web", stdin=-1, stdout=-1)
    assert p.stdout.readline() == "up\n"
    lab.meshctl(1, "service", "update", "-q", "--force", "web")
    assert p.communicate("go\n", timeout=50)[0] == "answered\n"


# ---- sizes ----

UDP_ECHO = """
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("0.0.0.0", 9000))
while True:
    data, who = s.recvfrom(65535)
    s.sendto(data, who)
"""
UDP_SIZES = """
import os, socket, sys
host, port = socket.gethostbyname(sys.argv[1]), int(sys.argv[2])
for size in map(int, sys.argv[3:]):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(3)
    data = os.urandom(size)
    s.sendto(data, (host, port))
    back, who = s.recvfrom(65535)
    assert back == data and who == (host, port), (size, len(back), who)
print("all")
"""


def udp_echo(lab, name, k, *args):
    """A task on node k that echoes datagrams of any size."""
    task = lab.create("--name", name, *args, *on_node(k), *with_python()[:-2], sys.executable, "-c", UDP_ECHO)[0]
    lab.wait_serving(name)
    return task


@each_plane
def test_fragments_follow_their_flow(lab):
    """Fragmented datagrams in both directions: published port on each node, service address, from a task, and from
    outside its cgroup."""
    overlay(lab, "net")
    udp_echo(lab, "echo", 2, "--network", "net", "-p", "9000:9000/udp")
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    near = lab.create("--name", "near", "--network", "net", *on_node(2), *with_python())[0]
    vip = next(v["Addr"].split("/")[0] for v in lab.get(1, "/services/echo")["Endpoint"]["VirtualIPs"] if v["Addr"].startswith("10.") and
               v["NetworkID"] in [n["Id"] for n in lab.get(1, "/networks") if n["Name"] == "net"])
    sizes = ["100", "1400", "1472", "4000", "20000"]
    ask = lambda run, *where: wait_for(lambda: "all" in run(sys.executable, "-c", UDP_SIZES, *where, *sizes, rc=None).stdout, 15, f"echoes of {where}")
    for k in lab.nodes:
        ask(lab.client, lab.addr(k), "9000")
    for t in (asker, near):
        ask(lambda *a, **kw: lab.exec(t, *a, **kw), vip, "9000")
        ask(lambda *a, **kw: lab.inside(t, *a, **kw), vip, "9000")
        assert "1 packets received" in lab.exec(t, "ping", "-c", "1", "-W", "2", "-s", "4000", vip).stdout


# Follows each "fragmentation needed" until a datagram comes back. It reads the errors itself, because some kernels
# remember no path MTU below 1280.
PMTU = """
import errno, socket, struct, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(1)
s.setsockopt(socket.IPPROTO_IP, 10, 3)  # IP_MTU_DISCOVER: IP_PMTUDISC_PROBE
s.setsockopt(socket.IPPROTO_IP, 11, 1)  # IP_RECVERR
s.connect((sys.argv[1], 9000)); mtu = int(sys.argv[2])
end = time.monotonic() + 10
while True:
    assert time.monotonic() < end, mtu
    try:
        s.send(b"x" * (mtu - 28))
        print("fits", len(s.recv(9000)))
        break
    except TimeoutError:
        pass
    except OSError as e:
        assert e.errno == errno.EMSGSIZE, e
        error = s.recvmsg(1, 512, socket.MSG_ERRQUEUE)[1][0][2]
        mtu, = struct.unpack_from("=8xI", error)  # ee_info of struct sock_extended_err
"""


@each_plane
def test_mtu_follows_the_underlay(lab):
    """The tunnel has a smaller MTU than the network below it, and clients are told. When that network's MTU shrinks,
    running tasks follow."""
    overlay(lab, "net")
    udp_echo(lab, "echo", 2, "--network", "net", "-p", "9000:9000/udp")
    web = lab.create("--name", "web", "--network", "net", "-p", "8080:8000", *on_node(3), IMAGE)[0]
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    mtu = lambda task=asker: lab.exec(task, "cat", "/sys/class/net/eth0/mtu").stdout.strip()
    assert mtu() == "1450"
    assert "fits 1422" in lab.client(sys.executable, "-c", PMTU, lab.addr(1), "1500").stdout

    def underlay(size):
        for k in lab.nodes:
            lab.node_exec(k, "ip", "link", "set", "dev", "eth0", "mtu", str(size))
        lab.client("ip", "link", "set", "dev", "eth0", "mtu", str(size))
    try:
        underlay(1300)
        wait_for(lambda: mtu() == mtu(web) == "1250", 10, "the interfaces of the tasks on n1 and n3 to follow")
        # With nft the VXLAN device keeps 1280 for the ingress network's IPv6. Clients are told that until it has fragmented a packet.
        most = 1280 if lab.driver(3).startswith("nft") else 1250
        said = lab.client(sys.executable, "-c", PMTU, lab.addr(3), "1300").stdout
        assert said.strip() in ("fits 1222", f"fits {most - 28}")
        for a in lab.addresses:
            assert lab.fields(f"http://{a}:8080/")["version"] == "1"
        assert "all" in lab.exec(asker, sys.executable, "-c", UDP_SIZES, "echo", "9000", "100", "1222", "1250", "5000").stdout
        p = lab.exec(asker, "sh", "-c", "timeout 5 wget -q -O - http://web:8000/")
        assert "version=1" in p.stdout
    finally:
        underlay(1500)
    wait_for(lambda: mtu() == "1450", 10, "the task's interface to grow again")


CLOSING = """
import socket, time
t = socket.socket(); t.bind(("0.0.0.0", 9000)); t.listen()
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("0.0.0.0", 9000))
while True:
    data, who = s.recvfrom(2000); s.sendto(data, who)
    if data == b"close":
        break
s.close()
time.sleep(100000)
"""
REFUSED = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(3); s.connect((sys.argv[1], 9000))
if sys.argv[2:]:
    s.send(b"close")
    try:
        assert s.recv(100) == b"close"
    except ConnectionRefusedError:
        pass  # an earlier attempt closed it
for _ in range(2):
    try:
        s.send(b"hello"); print("heard", s.recv(100))
    except ConnectionRefusedError:
        print("refused"); break
"""


@each_plane
def test_port_unreachable_reaches_the_client(lab):
    """The ICMP error of a closed port reaches a client outside, through either node, and a task that used the service
    address."""
    overlay(lab, "net")
    web = lab.create("--name", "web", "--network", "net", "-p", "9000:9000/udp", *on_node(2), *with_python()[:-2], sys.executable, "-c", CLOSING)[0]
    # Wait until it listens, because the kernel limits these ICMP errors per second.
    wait_for(lambda: ":2328 " in lab.exec(web, "cat", "/proc/net/udp").stdout, 10, "the task to listen on 9000")
    lab.wait_serving("web")
    asker = lab.create("--name", "cli", "--network", "net", *on_node(1), *with_python())[0]
    close = ["close"]
    for a in lab.addresses:
        out = wait_for(lambda: lab.client(sys.executable, "-c", REFUSED, a, *close, rc=None).stdout, 10, f"an answer through {a}")
        assert out == "refused\n", (a, out)
        close = []
    assert lab.exec(asker, sys.executable, "-c", REFUSED, "web").stdout == "refused\n"


CONNECTING = """
import socket
while True:
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("0.0.0.0", 9000))
    data, who = s.recvfrom(100)
    s.connect(who)
    while data != b"last":
        s.send(data)
        data = s.recv(100)
    s.send(data); s.close()
"""
TALKING = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(10); s.connect((sys.argv[1], 9000))
for word in b"first", b"second", b"last":
    s.send(word); print(s.recv(100).decode())
"""


@each_plane
def test_a_server_may_connect_its_datagram_socket(lab):
    """As iperf3 does. The socket then has the address of the task's default route, and takes nothing at another."""
    overlay(lab, "net")
    web = lab.create("--name", "web", "--network", "net", "-p", "9000:9000/udp", *on_node(2), *with_python()[:-2], sys.executable, "-c", CONNECTING)[0]
    lab.wait_serving("web")
    for a in lab.addresses:
        wait_for(lambda: " 00000000:2328 " in lab.exec(web, "cat", "/proc/net/udp").stdout, 10, "the task to listen on 9000")
        out = wait_for(lambda: lab.client(sys.executable, "-c", TALKING, a, rc=None).stdout, 10, f"an answer through {a}")
        assert out.split() == ["first", "second", "last"], (a, out)


ERROR = """
import socket, struct, sys
kind, node, dialled, mtu = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
six = ":" in node
family, proto = socket.AF_INET6 if six else socket.AF_INET, 6 if kind == "tcp" else 17
s = socket.socket(family, socket.SOCK_STREAM if kind == "tcp" else socket.SOCK_DGRAM); s.settimeout(10); s.connect((node, dialled))
s.send(b"GET / HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n"); assert s.recv(4096)
(me, port), seq = s.getsockname()[:2], 0
if kind == "tcp":  # what the task is to send next: asked of our own end
    s.setsockopt(6, 19, 1); s.setsockopt(6, 20, 1); seq = s.getsockopt(6, 21) & 0xffffffff; s.setsockopt(6, 19, -1)
def sum16(b):
    n = sum(struct.unpack(f"!{len(b) // 2}H", b)); n = (n >> 16) + (n & 0xffff); return ~(n + (n >> 16)) & 0xffff
addrs = socket.inet_pton(family, node) + socket.inet_pton(family, me)
ports = struct.pack("!HHI", dialled, port, seq if kind == "tcp" else 1430 << 16)
if six:  # the kernel adds the checksum
    error = struct.pack("!BBHI", 2, 0, 0, mtu) + struct.pack("!IHBB", 6 << 28, 1430, proto, 60) + addrs + ports
else:
    head = struct.pack("!BBHHHBBH", 0x45, 0, 1450, 7, 1 << 14, 60, proto, 0) + addrs
    quoted = head[:10] + struct.pack("!H", sum16(head)) + head[12:] + ports
    icmp = lambda check: struct.pack("!BBHHH", 3, 4, check, 0, mtu) + quoted
    error = icmp(sum16(icmp(0)))
socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_ICMPV6 if six else 1).sendto(error, (node, 0))
"""


@each_plane
def test_a_client_s_path_that_takes_less(lab):
    """A router in front of the client sends "fragmentation needed" to the node that the client used: it must reach the
    task, through any node."""
    for on in (1, 2):
        dialled = 8000 + on
        web = lab.create("--name", f"web{on}", "-p", f"{dialled}:8000", "-p", f"{dialled}:8000/udp", *on_node(on), IMAGE)[0]
        lab.wait_published(dialled)
        mtu = 1400
        for kind, k in itertools.product(("udp", "tcp"), lab.nodes):
            mtu -= 20
            lab.client(sys.executable, "-c", ERROR, kind, lab.addr(k), str(dialled), str(mtu))
            wait_for(lambda: f" mtu {mtu} " in lab.inside(web, "ip", "route", "get", lab.client_addr).stdout + " ", 5,
                     f"the task on n{on} to know what n{k} was told about {kind}")


# ---- forbidden traffic ----

CROSS = """
import socket, struct, sys
how, me, mac, gwmac, dst, node, vni, inner_src, inner_dst = sys.argv[1:10]
b = lambda m: bytes(int(x, 16) for x in m.split(":"))
def ip(src, dst, proto, body):
    head = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 20 + len(body), 7, 0, 64, proto, 0, socket.inet_aton(src), socket.inet_aton(dst))
    s = sum(struct.unpack("!10H", head)); s = (s >> 16) + (s & 0xffff); s += s >> 16
    return head[:10] + struct.pack("!H", ~s & 0xffff) + head[12:] + body
udp = lambda sport, dport, data: struct.pack("!HHHH", sport, dport, 8 + len(data), 0) + data
mac_of = lambda a: b"\\x02\\x42" + socket.inet_aton(a)
inner = mac_of(inner_dst) + mac_of(inner_src) + b"\\x08\\0" + ip(inner_src, inner_dst, 17, udp(5, 7777, b"crossed"))
vxlan = struct.pack("!II", 1 << 27, int(vni) << 8) + inner
if how == "stranger":
    socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(vxlan, (node, 4789))
    sys.exit()
src, smac, data = me, mac, ip(me, dst, 17, udp(5, 7777, b"crossed"))
if how == "address":
    data = ip(inner_src, dst, 17, udp(5, 7777, b"crossed"))
elif how == "mac":
    smac = "02:42:01:02:03:04"
elif how == "vni":
    data = ip(me, node, 17, udp(5, 4789, vxlan))
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW); s.bind(("eth0", 0))
s.send(b(gwmac) + b(smac) + b"\\x08\\0" + data)
"""
HEAR = """
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("0.0.0.0", 7777)); s.settimeout(60); print("up", flush=True)
while True:
    print("heard", s.recvfrom(2000), flush=True)
"""


@each_plane
def test_nobody_crosses(lab):
    """Forged and forbidden packets of tasks and strangers are dropped with their own reason, and do not arrive."""
    overlay(lab, "n-a")
    overlay(lab, "n-b")
    sleeper = lambda name, net, k: lab.create("--name", name, "--network", net, *on_node(k), "--stop-signal", "SIGKILL", IMAGE, "sleep", "1000")[0]
    me, friend, victim = sleeper("me", "n-a", 1), sleeper("friend", "n-a", 2), sleeper("victim", "n-b", 2)
    neighbour = sleeper("neighbour", "n-b", 1)
    addr = lambda t: t["NetworksAttachments"][0]["Addresses"][0].split("/")[0]
    mac = lambda a: "02:42:" + ":".join(f"{int(x):02x}" for x in a.split("."))
    vni = lab.get(1, "/networks/n-b")["Options"]["com.docker.network.driver.overlay.vxlanid_list"]
    gateway = lab.exec(me, "ip", "route").stdout.split("via ")[1].split()[0]
    hearing = []
    for t in (friend, victim):
        p = lab.spawn(None, "nsenter", "-t", str(t["Status"]["ContainerStatus"]["PID"]), "-n", sys.executable, "-c", HEAR, stdout=-1)
        assert p.stdout.readline() == "up\n"
        hearing.append(p)
    send = lambda run, how, dst: run(sys.executable, "-c", CROSS, how, addr(me), mac(addr(me)), mac(gateway), dst, lab.addr(2), vni, addr(neighbour),
                                     addr(victim))
    inside = lambda *a: lab.inside(me, *a)
    for how, dst, k, reason in (("address", addr(friend), 1, "spoof"), ("mac", addr(friend), 1, "spoof"), ("network", addr(victim), 1, "isolated"),
                                ("vni", addr(friend), 1, "tunnel_port")):
        before = lab.drops(k, reason)
        send(inside, how, dst)
        wait_for(lambda: lab.drops(k, reason) > before, 5, f"{how} to be dropped as {reason}")
    before = lab.drops(2, "unknown_node")
    send(lab.client, "stranger", "0.0.0.0")
    wait_for(lambda: lab.drops(2, "unknown_node") > before, 5, "a stranger's tunnel to be dropped")
    send(inside, "honest", addr(friend))
    assert "crossed" in hearing[0].stdout.readline()
    for p in hearing:
        p.kill()
    assert [p.stdout.read() for p in hearing] == ["", ""]


# ---- ports ----

MANY = """
import socket, sys
host, first, last = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
for port in range(first, last + 1):
    with socket.create_connection((host, port), 5) as s:
        s.settimeout(5)
        s.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
        assert s.recv(4096).startswith(b"HTTP/1.1 200"), port
print("all")
"""


LISTEN = """
import select, socket
poll, socks = select.poll(), {}
for kind, ports in ((socket.SOCK_STREAM, range(8000, 8011)), (socket.SOCK_DGRAM, range(8100, 8105))):
    for port in ports:
        s = socket.socket(socket.AF_INET, kind); s.bind(("0.0.0.0", port))
        if kind == socket.SOCK_STREAM:
            s.listen()
        socks[s.fileno()] = (s, kind, port); poll.register(s, select.POLLIN)
while True:
    for fd, _ in poll.poll():
        s, kind, port = socks[fd]
        if kind == socket.SOCK_STREAM:
            c, _ = s.accept(); c.sendall(b"%d" % port); c.close()
        else:
            s.sendto(b"%d" % port, s.recvfrom(2000)[1])
"""
ASK_PORTS = """
import socket, sys
for port in range(8000, 8011):
    with socket.create_connection((sys.argv[1], port), 5) as s:
        assert s.recv(100) == b"%d" % port, port
for port in range(8100, 8105):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(3); s.sendto(b"x", (sys.argv[1], port))
    assert s.recv(100) == b"%d" % port, port
print("all")
"""


@each_plane
def test_port_ranges(lab, cli):
    """Several port ranges of both protocols map port by port. Ranges of different lengths are refused."""
    lab.create("--name", "web", "-p", "8000-8010:8000-8010", "-p", "8100-8104:8100-8104/udp", *on_node(2), *with_python()[:-2], sys.executable,
               "-c", LISTEN, cli=lambda *a: cli(lab, *a))
    ports = lab.get(1, "/services/web")["Endpoint"]["Ports"]
    assert {(p["PublishedPort"], p["TargetPort"], p["Protocol"]) for p in ports} == {(p, p, "tcp") for p in range(8000, 8011)} | {
        (p, p, "udp") for p in range(8100, 8105)}
    for a in lab.addresses:
        assert "all" in wait_for(lambda: lab.client(sys.executable, "-c", ASK_PORTS, a, rc=None).stdout, 10, f"all ports of {a}")
    assert "range" in cli(lab, 1, "service", "create", "-d", "--name", "bad", "-p", "8200-8203:80-81", IMAGE, rc=None).stderr.lower()
    assert "already in use by service 'web'" in cli(lab, 1, "service", "create", "-d", "--name", "other", "-p", "8005-8020:8005-8020", IMAGE, rc=1).stderr


def test_five_hundred_ports(lab):
    """300 ports on one service and 200 on four others, on every node, together with automatic ones; then all are
    removed."""
    lab.create("--name", "big", *[x for p in range(10000, 10300) for x in ("-p", f"{p}:8000")], *on_node(2), IMAGE)
    for i in range(4):
        lab.create("--name", f"s{i}", *[x for p in range(11000 + 50 * i, 11050 + 50 * i) for x in ("-p", f"{p}:8000")], *on_node(1 + i % 3), IMAGE)
    lab.create("--name", "auto", "-p", "8000", "-p", "8000/udp", IMAGE)
    auto = {p["PublishedPort"] for p in lab.get(1, "/services/auto")["Endpoint"]["Ports"]}
    assert all(30000 <= p <= 32767 for p in auto)
    for a in lab.addresses:
        for first, last in ((10000, 10299), (11000, 11199)):
            assert "all" in wait_for(lambda: lab.client(sys.executable, "-c", MANY, a, str(first), str(last), rc=None).stdout, 20, f"ports of {a}")
    lab.meshctl(1, "service", "rm", "big", "s0", "s1", "s2", "s3")
    for a in lab.addresses:
        wait_for(lambda: lab.curl(f"http://{a}:10299/", rc=None, m=1).returncode == 7, 20, f"{a} to refuse")
