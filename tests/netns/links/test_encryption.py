# SPDX-License-Identifier: GPL-2.0-or-later
"""Encrypted networks. What travels between nodes is captured on their links. Where the kernel lacks WireGuard, the nodes run wireguard-go.

    client .10 ──┬── n1 .11 ── tasks
                 ├── n2 .12 ── tasks       a capture at each node's eth0
                 └── n3 .13 ── tasks
"""
import base64
import json
import re
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from machines import Network, Place, Socket
from meshlab import IMAGE, SLOW, wait_for
from services import address, overlay
from test_diagnosis import Trace

# Prints each word that it sees in a frame on eth0, and whether that frame is a tunnelled one; "bare" for a tunnelled frame of an
# encrypted network. Ends with its input, and then says how many frames WireGuard sent.
CAPTURE = """
import select, socket, sys
words = [w.encode() for w in sys.argv[1:]]
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
s.bind(("eth0", 0))
print("ready", flush=True)
seen, wireguard = set(), 0
while True:
    ready = select.select([s, sys.stdin], [], [])[0]
    if s in ready:
        f = s.recv(65535)
        udp = f[34:] if (f[12], f[13], f[23]) == (8, 0, 17) else f[54:] if (f[12], f[20]) == (0x86, 17) else b""
        port = int.from_bytes(udp[2:4], "big")
        wireguard += port == 4790 and udp[8] == 4
        seen |= {(w.decode(), "tunnelled" if port == 4789 else "plain") for w in words if w in f}
        if port == 4789 and udp[12] & 0x80:
            seen.add(("bare", "tunnelled"))
    elif sys.stdin in ready:
        break
for word, how in seen:
    print(word, how)
print("wireguard", wireguard, flush=True)
"""


def encryption(lab, k):
    """What node k says of its ability, once it does."""
    said = lambda: re.search(r"^Encryption:\t+(.+)$", lab.meshctl(1, "node", "inspect", "--pretty", f"n{k}").stdout, re.M)
    return wait_for(said, 120, f"n{k} to say whether it can encrypt")[1]


def capture(lab, *words):
    """Begins on each node. The function that is returned ends it: {(word, how)} of all, and the number of encrypted frames of each."""
    running = [lab.spawn(k, sys.executable, "-c", CAPTURE, *words, stdin=-1, stdout=-1) for k in lab.nodes]
    for p in running:
        assert p.stdout.readline() == "ready\n"

    def end():
        lines = [[line.split() for line in p.communicate("end\n")[0].splitlines()] for p in running]
        return {tuple(x) for out in lines for x in out[:-1]}, [int(out[-1][1]) for out in lines]

    return end


# Sends 2 MB, or counts what comes.
BULK = """
import socket, sys
if sys.argv[1] == "send":
    s = socket.create_server(("", 9000), family=socket.AF_INET6, dualstack_ipv6=True)
    print("ready", flush=True)
    s.accept()[0].sendall(b"bulk-of-words " * 150000)
else:
    c, n = socket.create_connection((sys.argv[1], 9000), 60), 0
    while data := c.recv(1 << 20):
        n += data.count(b" ")
    print(n)
"""


@pytest.mark.parametrize("protocol", ["ipv4", "ipv6"])
def test_encrypted_network(lab, fresh_lab, protocol):
    """With ipv6, neither the nodes nor the client nor the encrypted network have IPv4."""
    only6 = ["--ipv6", "--ipv4=false"] if protocol == "ipv6" else []
    lab = fresh_lab(ipv6=True) if only6 else lab
    assert all(encryption(lab, k).startswith("WireGuard") for k in lab.nodes)  # or the first node with a key gets all tasks
    overlay(lab, "safe", "--opt", "encrypted", *only6)
    lab.docker(1, "network", "create", "-d", "overlay", "open")
    web = lab.create("--name", "web", "--network", "safe", "--replicas", "3", "-p", "8080:8000", IMAGE, n=3, timeout=120)
    bare = lab.create("--name", "bare", "--network", "open", "--replicas", "3", IMAGE, n=3, timeout=120)
    lab.wait_published(8080)
    end = capture(lab, "between-tasks", "to-a-port", "in-the-open", "bulk-of-words")

    def reach_all(ask):
        """Asks until a task of each node has answered."""
        seen = set()
        wait_for(lambda: seen.add(re.search(r"host=(\S+)", ask())[1]) or len(seen) == 3, 60, "answers of all tasks")

    reach_all(lambda: lab.exec(web[0], "wget", "-q", "-O", "-", "http://web:8000/between-tasks").stdout)
    reach_all(lambda: lab.exec(bare[0], "wget", "-q", "-O", "-", "http://bare:8000/in-the-open").stdout)
    reach_all(lambda: lab.curl(f"http://{lab.at(1)}:8080/to-a-port").stdout)
    reach_all(lambda: lab.curl(f"http://{lab.at(1)}:8080/to-a-port", 1).stdout)
    at = address(web[1], "safe")
    server = lab.spawn(None, "nsenter", "-t", str(web[1]["Status"]["ContainerStatus"]["PID"]), "-n", sys.executable, "-c", BULK, "send",
                       stdout=-1)
    assert server.stdout.readline() == "ready\n"
    assert lab.inside(web[0], sys.executable, "-c", BULK, at, timeout=120).stdout == "150000\n"
    seen, encrypted = end()
    # The client's own packets to n1 are plain. What the capture would have seen is shown by the other network.
    assert seen == {("in-the-open", "tunnelled"), ("to-a-port", "plain")}
    assert min(encrypted) > 0
    reports = lambda: json.loads(lab.meshctl(1, "doctor", "--full", "--no-connect", rc=None).stdout)["Reports"]
    wait_for(lambda: {p["Encryption"] for r in reports() for p in r["Peers"]} == {"ok"}, 60, "doctor to find keys of all pairs")


def test_nodes_without_a_task_take_clients_in(lab):
    lab.docker(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
    at = lab.node_number(lab.create("--name", "one", "--network", "safe", "-p", "8081:8000", IMAGE, timeout=120)[0])
    end = capture(lab, "to-a-port")
    for k in lab.nodes:
        wait_for(lambda k=k: "host=" in lab.curl(f"http://{lab.addr(k)}:8081/to-a-port", rc=None).stdout, 60, f"an answer through n{k}")
    assert end()[0] == {("to-a-port", "plain")}
    # trace says so, both ways.
    there = at % 3 + 1
    t = Trace(lab, "--from", lab.client_addr, "--to", f"{lab.addr(there)}:8081")
    lab.curl(f"http://{lab.addr(there)}:8081/", m=30)
    want = {(f"n{there}", "uplink", "tunnel"), (f"n{at}", "tunnel", "task"), (f"n{at}", "task", "tunnel"), (f"n{there}", "tunnel", "out")}
    while want:
        line = json.loads(t.p.stdout.readline())
        e = line["Event"]
        assert e.get("Encrypted") and e["Network"] == "ingress", line
        want.discard((line["Hostname"], e["Hook"], e["Verdict"]))


def echo_whole(listener: Socket, size: int) -> None:
    with listener.accept()[0] as s:
        s.settimeout(20 * SLOW)
        s.sendall(s.makefile("rb").read(size))
        s.recv(1)


def test_sctp_is_encrypted(network: Network) -> None:
    """The kernel merges the packets of a large message."""
    n1, n2, _, client = network.lan()
    try:
        client.socket(protocol=socket.IPPROTO_SCTP).close()
    except OSError:
        pytest.skip("probed for SCTP: this kernel has none; make check-vm runs this test")

    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
    cluster.overlay("safe", "--opt", "encrypted")
    a = cluster.service("a", n1, "--network", "safe")
    b = cluster.service("b", n2, "--network", "safe", "-p", "8002:8000", "-p", "9000:9000/sctp")
    listener = b.socket(protocol=socket.IPPROTO_SCTP)
    listener.settimeout(20 * SLOW)
    listener.bind(("0.0.0.0", 9000))
    listener.listen()
    client.wait_answer("192.0.2.11", 8002)
    a.wait_answer(b.address("safe"), 8000)

    watcher = n2.spawn(sys.executable, "-c", CAPTURE, "large-message", stdin=-1, stdout=-1)
    assert watcher.stdout and watcher.stdout.readline() == "ready\n"
    message = b"large-message " * 5000
    ways: list[tuple[Place, str]] = [(a, b.address("safe")), (client, "192.0.2.11")]
    for place, to in ways:
        with ThreadPoolExecutor(1) as pool, place.socket(protocol=socket.IPPROTO_SCTP) as s:
            pool.submit(echo_whole, listener, len(message))
            s.settimeout(20 * SLOW)
            s.connect((to, 9000))
            s.sendall(message)
            assert s.makefile("rb").read(len(message)) == message, (place, to)
    assert watcher.communicate("end\n")[0].split()[:-1] == ["wireguard"]
    assert not re.search(r'mesh_dropped_packets_total{reason="clear"} [1-9]', n1.get("/metrics") + n2.get("/metrics"))


def test_doctor_tests_the_keys(lab):
    """While the port is closed at n2, it agrees on keys with nobody, and doctor names the rule. Afterwards all pairs have keys."""
    said = lambda: json.loads(lab.meshctl(1, "doctor", "--full", rc=None).stdout)
    keys = lambda: {p["Encryption"] for r in said()["Reports"] for p in r["Peers"]}
    wait_for(lambda: keys() == {""}, 60, "no keys, for want of an encrypted network")
    lab.node_exec(2, "nft", "add table inet fw; add chain inet fw in { type filter hook input priority 0; };"
                  "add rule inet fw in udp dport 4790 drop")
    try:
        lab.docker(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
        lab.create("--name", "web", "--network", "safe", "--replicas", "3", IMAGE, n=3, timeout=120)
        found = lambda: [f for f in said()["Findings"] if f["Check"] == "encrypt"]
        got = wait_for(lambda: len(f := found()) == 2 and f, 120, "findings about n2 and the two others")
    finally:
        lab.node_exec(2, "nft", "delete table inet fw")
    assert all(f["Severity"] == "error" and "n2" in (f["Node"], f["Peer"]) for f in got), got
    assert all("on n2 table inet fw, chain in drops it: udp dport 4790 drop" in f["Text"] for f in got), got
    wait_for(lambda: keys() == {"ok"}, 120, "keys of all pairs")


def test_a_new_key_is_learned(lab):
    """A node makes a new device after a reboot, and when somebody deleted it. It has another key, with which all tasks reach each other."""
    lab.docker(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
    web = {lab.node_number(t): t for t in lab.create("--name", "web", "--network", "safe", "--replicas", "3", IMAGE, n=3, timeout=120)}

    def all_reached(k):
        """By the task on node k."""
        seen = set()
        ask = lambda: re.search(r"host=(\S+)", lab.exec(web[k], "timeout", "5", "wget", "-q", "-O", "-", "http://web:8000/", rc=None).stdout)
        wait_for(lambda: (m := ask()) and (seen.add(m[1]) or len(seen) == 3), 120, f"answers of all tasks to the one on n{k}")

    all_reached(1)
    for running in (False, True):
        before = encryption(lab, 2)
        if not running:
            lab.verb("kill", 2)
        lab.node_exec(2, "ip", "link", "del", "meshwg")
        if not running:
            lab.verb("start", 2)
        wait_for(lambda: encryption(lab, 2) != before, 60, "another key")
        for k in lab.nodes:
            all_reached(k)


# From the first line of its input to the second, sends a numbered datagram every 10 ms to the address. Then waits for stragglers, and
# says how many it sent, how many came, and which is the first that did not.
DATAGRAMS = """
import select, socket, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)  # SO_RCVBUFFORCE: this process may have to wait for a CPU
s.bind(("", 9001))
print("ready", flush=True)
sys.stdin.readline()
sent, came, at, last = 0, set(), time.monotonic(), None
while last is None or time.monotonic() < last + 3:
    if last is None and time.monotonic() >= at:
        s.sendto(b"%d" % sent, (sys.argv[1], 9001))
        sent, at = sent + 1, at + 0.01
    ready = select.select([s] if last else [s, sys.stdin], [], [], 0.002)[0]
    if s in ready:
        came.add(int(s.recv(99)))
        last = last and time.monotonic()
    if sys.stdin in ready:
        last = sys.stdin.readline() and time.monotonic()
print(sent, len(came), min(set(range(len(came) + 1)) - came), flush=True)
"""

# All that the kernel or wireguard-go says of a device, with keys as hexadecimal digits. The second argument is the node's run directory.
DEVICE = """
import socket, struct, sys
s = socket.socket(socket.AF_UNIX)
if s.connect_ex(f"{sys.argv[2]}/wireguard/{sys.argv[1]}.sock") == 0:
    s.sendall(b"get=1\\n\\n")
    s.shutdown(socket.SHUT_WR)
    print(s.makefile().read())
    sys.exit()
s = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)
attr = lambda kind, data: struct.pack("HH", 4 + len(data), kind) + data + bytes(-len(data) % 4)
def ask(family, flags, command, body):
    s.send(struct.pack("IHHIIBBH", 20 + len(body), family, flags, 1, 0, command, 1, 0) + body)
    return s.recv(1 << 20)
family = ask(16, 1, 3, attr(2, b"wireguard\\0"))
at = family.index(struct.pack("HH", 6, 1))
print(ask(struct.unpack_from("H", family, at + 4)[0], 0x301, 0, attr(2, sys.argv[1].encode() + b"\\0")).hex())
"""


def test_new_keys(alone):
    """Both nodes get new keys again and again, and no datagram is lost meanwhile. A node that leaves is forgotten by the device."""
    alone.meshctl(1, "swarm", "init", "--advertise-addr", alone.addr(1))
    token = alone.meshctl(1, "swarm", "join-token", "-q", "worker").stdout.strip()
    alone.meshctl(2, "swarm", "join", "--token", token, f"{alone.addr(1)}:2377")
    alone.docker(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
    tasks = alone.create("--name", "web", "--network", "safe", "--replicas", "2", "--replicas-max-per-node", "1", IMAGE, n=2, timeout=120)
    at = [t["NetworksAttachments"][0]["Addresses"][0].split("/")[0] for t in tasks]
    ask = lambda: alone.exec(tasks[0], "timeout", "5", "wget", "-q", "-O", "-", f"http://{at[1]}:8000/", rc=None).stdout
    wait_for(lambda: "host=" in ask(), 60, "the tasks to reach each other")
    running = [alone.spawn(None, "nsenter", "-t", str(t["Status"]["ContainerStatus"]["PID"]), "-n", sys.executable, "-c", DATAGRAMS, to,
                           stdin=-1, stdout=-1) for t, to in zip(tasks, reversed(at))]
    for p in running:
        assert p.stdout.readline() == "ready\n"

    def tell():
        for p in running:
            p.stdin.write("\n")
            p.stdin.flush()

    tell()
    key = lambda k: re.search(r"public key ([^,\n]+)", encryption(alone, k))[1]

    def restart(**env):
        alone.verb("kill", 2)
        alone.env.update(env)
        alone.verb("start", 2)
        for k in env:
            del alone.env[k]

    restart(MESHD_KEY_LIFETIME="1s")
    seen = {1: set(), 2: set()}
    wait_for(lambda: all(seen[k].add(key(k)) or len(seen[k]) > 2 for k in (1, 2)), 120, "two new keys of each node")
    restart()
    tell()
    (sent, came, lost), (sent2, came2, lost2) = [p.stdout.readline().split() for p in running]
    assert (came, came2) == (sent2, sent), f"the first that are lost: {lost}, {lost2}"
    # The key that a node has goes with it.
    device = lambda: alone.node_exec(1, sys.executable, "-c", DEVICE, "meshwg", f"/run/mesh/{alone.name}/n1").stdout
    was = base64.b64decode(key(2)).hex()
    wait_for(lambda: was in device(), 30, "n2's key at n1")
    alone.meshctl(2, "swarm", "leave")
    wait_for(lambda: alone.meshctl(1, "node", "rm", "n2", rc=None).returncode == 0, 30, "n2 to be removed")
    wait_for(lambda: was not in device(), 30, "its key to go")


@pytest.mark.parametrize("lab", ["nft"], indirect=True)
def test_a_node_that_cannot_encrypt_gets_no_task(lab):
    lab.docker(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
    lab.docker(1, "service", "create", "-d", "--name", "web", "--network", "safe", IMAGE)
    ps = lambda: lab.docker(1, "service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}", "web").stdout
    wait_for(lambda: "no encryption of networks on 3 nodes" in ps(), 20, "the reason")
    assert ps().startswith("Pending")
    wait_for(lambda: all("the nft driver cannot" in encryption(lab, k) for k in lab.nodes), 20, "every node's reason")
    said = lab.meshctl(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe2").stderr
    assert "no node can encrypt, so tasks on this network will wait" in said and "the nft driver cannot" in said


def test_always_marks_no_network(alone):
    alone.meshctl(1, "swarm", "init", "--encrypt", "--advertise-addr", alone.addr(1))
    alone.docker(1, "swarm", "update", "--task-history-limit", "3")  # sends the spec back without the setting
    assert alone.get(1, "/swarm")["Spec"]["EncryptionConfig"] == {"AutoLockManagers": False, "Mode": "always"}
    alone.docker(1, "network", "create", "-d", "overlay", "--ipv6", "shop")
    option = "com.docker.network.driver.overlay.vxlanid_list"
    for name in ("ingress", "shop"):
        o = wait_for(lambda name=name: (o := alone.get(1, f"/networks/{name}")["Options"]) and option in o and o, 20, f"{name}'s VNI")
        assert "encrypted" not in o and not int(o[option]) & 0x800000, o
