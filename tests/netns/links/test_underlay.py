# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that find each other by IPv6, with tunnels over IPv4 and over IPv6.

    n1, n2, n3 (managers)  172.31.x.11-13, fd31:x::b-d ── switch ── client fd31:x::a
"""
import ipaddress
import re
import subprocess
import sys

from meshlab import IMAGE, wait_for
from services import addresses, overlay
from test_mesh import HEAR6


def six(l, k):
    """Node k's IPv6 address; k 0: the client's."""
    one = l.addr(1) if ":" in l.addr(1) else f"fd31:{int(l.addr(1).split('.')[2]):x}::b"
    return str(ipaddress.ip_address(one) + k - 1)


def test_managers_by_ipv6_and_tasks_by_ipv4(fresh_lab):
    """Each client joins a node with an address in brackets. The leader dies, and the others go on. A node gets an image
    from another one, and a published port reaches a task elsewhere."""
    l = fresh_lab(init=False, images=False)
    l.load_images(1)
    said = l.docker(1, "swarm", "init", "--advertise-addr", "fe80::1", rc=1).stderr
    assert "'fe80::1' is link-local" in said
    out = l.docker(1, "swarm", "init", "--advertise-addr", six(l, 1), "--data-path-addr", l.addr(1)).stdout
    assert f" [{six(l, 1)}]:2377\n" in out
    token = l.docker(1, "swarm", "join-token", "-q", "manager").stdout.strip()
    assert "link-local" in l.docker(2, "swarm", "join", "--token", token, "[fe80::1%eth0]:2377", rc=1).stderr
    said = l.docker(2, "swarm", "join", "--token", token, "--advertise-addr", six(l, 2), f"[{six(l, 1)}]:2377", rc=1).stderr
    assert f"the tunnels of this swarm use IPv4 (node n1: {l.addr(1)}), and this node would have {six(l, 2)}" in said
    for k, client in (2, l.docker), (3, l.meshctl):
        client(k, "swarm", "join", "--token", token, "--advertise-addr", f"[{six(l, k)}]:2377", "--data-path-addr", l.addr(k),
               f"[{six(l, 1)}]:2377")
    l.wait_nodes(3)
    for k in l.nodes:
        n = l.get(2, f"/nodes/n{k}")
        wait_for(lambda: l.get(2, f"/nodes/n{k}")["Status"]["Addr"] == six(l, k), 10, f"n{k}'s address")
        assert n["ManagerStatus"]["Addr"] == f"[{six(l, k)}]:2377"
        assert l.get(k, "/info")["Swarm"]["NodeAddr"] == six(l, k)
    assert f"swarm join --token {token} [{six(l, 3)}]:2377" in l.meshctl(3, "swarm", "join-token", "manager").stdout
    l.create("--name", "web", "--mode", "global", "-p", "8080:8000", IMAGE, n=3)
    assert re.search(r"an image came from another node", l.log(2))
    l.wait_published(8080)
    assert l.meshctl(1, "doctor").returncode == 0
    l.verb("kill", 1)
    wait_for(lambda: l.docker(2, "service", "update", "-d", "-q", "--label-add", "a=b", "web", rc=None).returncode == 0, 20, "another leader")
    l.verb("start", 1)
    l.wait_nodes(3, k=2)


# Sends a VXLAN frame with an empty IPv4 packet.
TUNNELLED = """
import socket, sys
frame = bytes.fromhex("0800000000100000 020000000001 020000000002 0800 45") + bytes(59)
socket.socket(socket.AF_INET6, socket.SOCK_DGRAM).sendto(frame, (sys.argv[1], 4789))
"""


# Sends a datagram of a size, and prints the answer.
DATAGRAM = """
import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
s.settimeout(2)
s.connect((sys.argv[1], 8081))
s.send(bytes(int(sys.argv[2])))
print(s.recv(999).decode())
"""


def hosts(answers):
    return {m for a in answers for m in re.findall(r"host=(\S+)", a)}


def test_nodes_without_ipv4(fresh_lab):
    """Tasks of all nodes reach each other by both protocols, clients reach a published port on every node, and a node itself does.
    n2 has the nft driver. The leader dies, and connections go on."""
    l = fresh_lab(managers=3, ipv6=True, plane="n2=nft")
    assert "172.31." not in l.node_exec(1, "ip", "addr").stdout and l.addr(1) == six(l, 1)
    overlay(l, "net", "--ipv6", "--subnet", "fd00:7::/64")
    web = l.create("--name", "web", "--mode", "global", "--network", "net", "-p", "8080:8000", IMAGE, n=3)
    own = [a for t in web for a in addresses(t, "net")]
    ask = lambda addr: l.exec(web[0], "sh", "-c", f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 4 {addr} 8000").stdout
    assert len(own) == 6 and len(hosts(map(ask, own))) == 3, own
    # The largest packet that the network takes unfragmented arrives, and a larger one in parts. An outer IPv6 header leaves 20 bytes less than IPv4.
    other = next(a for a in own[2:] if "." in a)
    assert "mtu 1430" in l.inside(web[0], "ip", "link").stdout
    for size in 1430 - 28, 4000:
        l.exec(web[0], "ping", "-c", "1", "-W", "4", "-s", str(size), other)
    wait_for(lambda: len(hosts(ask("web") for _ in range(9))) == 3, 10, "all tasks to answer for the service")
    for k in l.nodes:
        url = f"http://{l.at(k)}:8080/"
        wait_for(lambda: len(hosts(l.curl(url).stdout for _ in range(9))) == 3, 20, f"all tasks to answer at n{k}")
        assert f"client=[{six(l, 0)}]:" in l.curl(url).stdout
        for here in "127.0.0.1", "[::1]":  # the nft driver prefers its own tasks there
            wait_for(lambda: len(hosts(l.curl(f"http://{here}:8080/", k).stdout for _ in range(9))) == (1 if k == 2 else 3), 10, f"{here} on n{k}")
    # A client learns how large its packets may be, from a whole one and from a fragment.
    l.create("--name", "far", "--constraint", "node.hostname==n3", "-p", "8081:8000", "-p", "8081:8000/udp", IMAGE)
    l.wait_published(8081)
    for k, size in (1, 1400), (1, 4000), (2, 1400):
        l.client("ip", "-6", "route", "flush", "cache")
        wait_for(lambda: "host=" in l.client(sys.executable, "-c", DATAGRAM, l.addr(k), str(size)).stdout, 10, f"{size} bytes to pass n{k}")
        assert " mtu 1430 " in l.client("ip", "route", "get", l.addr(k)).stdout
    for here in "127.0.0.1", "[::1]":
        assert "host=" in l.curl(f"http://{here}:8081/", 2).stdout
    # A machine that is no node cannot use the tunnels.
    for k in 1, 2:
        before = l.drops(k, "unknown_node")
        l.client(sys.executable, "-c", TUNNELLED, l.addr(k))
        wait_for(lambda: l.drops(k, "unknown_node") > before, 10, f"n{k} to drop the client's frame")
    found = l.meshctl(1, "doctor", rc=None)
    assert found.returncode == 0 and "ERROR" not in found.stdout, found.stdout
    said = l.driver(1)
    assert "tunnels by the VXLAN device: nodes reach each other by IPv6" in said
    l.verb("kill", 1)
    assert len(hosts(l.curl(f"http://{l.at(2)}:8080/").stdout for _ in range(60))) == 3
    wait_for(lambda: l.docker(2, "service", "update", "-d", "-q", "--label-add", "a=b", "web", rc=None).returncode == 0, 20, "another leader")
    l.verb("start", 1)
    l.wait_nodes(3, k=2)


def test_routed_network(fresh_lab):
    """The client is the router, and has the subnet on its link. It sees the tasks' own addresses, on nodes with either driver."""
    l = fresh_lab(nodes=2, ipv6=True, plane="n2=nft")
    for args, why in (["mesh.routed=yes"], "true, false"), (["mesh.routed=true"], "add --ipv6"), (["mesh.routed=true", "--ipv6", "--internal"], "no outbound access"):
        assert why in l.docker(1, "network", "create", "-d", "overlay", "--opt", *args, "bad", rc=1).stderr
    overlay(l, "hidden", "--ipv6")
    overlay(l, "seen", "--ipv6", "--subnet", "fd00:8::/64", "--opt", "mesh.routed=true")
    l.client("ip", "route", "add", "fd00:8::/64", "dev", "eth0")
    web = l.create("--name", "web", "--mode", "global", "--network", "hidden", "--network", "seen", "-p", "8080:8000", IMAGE, n=2)
    proxies = lambda k: re.findall(r"^fd\S+", l.node_exec(k, "ip", "-6", "neigh", "show", "proxy").stdout, re.M)
    for t in web:
        k = l.node_number(t)
        own, = [a for a in addresses(t) if a.startswith("fd00:8:")]
        heard = l.spawn(0, sys.executable, "-c", HEAR6, stdout=subprocess.PIPE)
        assert heard.stdout.readline() == "listening\n"
        l.exec(t, "sh", "-c", f"nc -w 20 {six(l, 0)} 9000 </dev/null")
        assert heard.communicate()[0].strip() == own and proxies(k) == [own]
        # From outside only published ports are open.
        assert l.dial(own, 8000) == "dropped" and l.dial(own, 8000, t) == "open"
        for url, where in (f"http://{l.at(k)}:8080/", 0), ("http://[::1]:8080/", k):
            wait_for(lambda: len(hosts(l.curl(url, where).stdout for _ in range(9))) == (1 if where == 2 else 2), 10, f"answers at {url}")
    # A daemon removes what its predecessor has set, and nothing of others.
    l.node_exec(2, "ip", "neigh", "add", "proxy", "fd00:9::1", "dev", "eth0")
    l.verb("kill", 2)
    l.meshctl(1, "service", "rm", "web")
    l.verb("start", 2)
    wait_for(lambda: (proxies(1), proxies(2)) == ([], ["fd00:9::1"]), 30, "the tasks' entries to go")
