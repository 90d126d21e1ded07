# SPDX-License-Identifier: GPL-2.0-or-later
"""Addresses and ports of the machines, and what a cluster chooses next to them.

    n1 eth0 172.31.x.11/24, 10.0.3.1/24 ── switch ── n2 172.31.x.12/24, 10.0.3.2/24
                                              └───── client 172.31.x.10/24, 10.0.3.9/24
"""
import json
import re

from meshlab import IMAGE, wait_for


def own(l, k, address):
    """Adds an address to a node's link; k 0: the client's."""
    (l.node_exec if k else lambda _, *a: l.client(*a))(k, "ip", "addr", "add", address, "dev", "eth0")


def findings(l, check, rc=None):
    out = l.meshctl(1, "doctor", "--format", "json", rc=rc).stdout
    return [f for f in map(json.loads, out.splitlines()) if f["Check"] == check]


def test_a_machine_in_the_default_pool_and_another_port(fresh_lab, tmp_path):
    """The README's example: machines in 10.0.0.0/20. Published ports work on their addresses, the subnet of docker's
    manual is free, and a manager that listens on another port is found by all nodes and its own agent."""
    l = fresh_lab(nodes=2, init=False)
    for k in (0, 1, 2):
        own(l, k, f"10.0.3.{k or 9}/24")
    assert "advertise address must be a non-zero IP address" in l.docker(1, "swarm", "init", "--advertise-addr", "0.0.0.0", rc=1).stderr
    assert "nosuch0" in l.docker(1, "swarm", "init", "--advertise-addr", "nosuch0", rc=1).stderr
    (tmp_path / "hosts").write_text("127.0.1.1 first\n10.0.3.1 first.example first # itself\n10.0.3.2 second\n")
    l.run(["nsenter", "-t", str(l.pid(1)), "-m", "mount", "--bind", str(tmp_path / "hosts"), "/etc/hosts"])
    assert "not one of this machine's" in l.docker(1, "swarm", "init", "--advertise-addr", "second", rc=1).stderr
    out = l.docker(1, "swarm", "init", "--listen-addr", "eth0:4000", "--advertise-addr", "first").stdout
    assert " 10.0.3.1:4000\n" in out
    l.docker(1, "swarm", "leave", "--force")
    out = l.docker(1, "swarm", "init", "--listen-addr", "0.0.0.0:4000", "--advertise-addr", "10.0.3.1").stdout
    token, to = re.search(r"--token (\S+) (\S+)", out).groups()
    assert to == "10.0.3.1:4000"
    l.docker(2, "swarm", "join", "--token", token, "--advertise-addr", "10.0.3.2", to)
    l.wait_nodes(2)
    l.docker(1, "network", "create", "-d", "overlay", "--subnet", "10.0.9.0/24", "mine")
    said = l.docker(1, "network", "create", "-d", "overlay", "--subnet", "10.0.2.0/23", "theirs", rc=1).stderr
    assert "overlaps 10.0.3.0/24 of node 'n" in said
    l.create("--name", "web", "--network", "mine", "-p", "8080:8000", "--replicas", "2", IMAGE, n=2)
    for k in (1, 2):
        wait_for(lambda: l.curl(f"http://10.0.3.{k}:8080/", rc=None).returncode == 0, 10, f"10.0.3.{k}:8080 to answer")
    assert l.meshctl(1, "doctor").returncode == 0
    # A machine gets an address of an existing network: doctor names the network and the solution.
    subnet = l.get(1, "/networks/ingress")["IPAM"]["Config"][0]["Subnet"]
    own(l, 2, subnet.replace(".0/20", ".77/24"))
    wait_for(lambda: findings(l, "subnet"), 10, "doctor to name the subnet")
    f = findings(l, "subnet", rc=1)[0]
    assert f["Node"] == "n2" and subnet in f["Text"] and "docker network rm ingress" in f["Mend"]


def test_a_port_has_one_owner(lab):
    """A service has its published port on every node, a container has its port on one node, and a program of the
    machine has the port it listens on. Whoever comes second is refused with a reason."""
    lab.create("--name", "web", "-p", "8080:8000", IMAGE)
    refused = lambda port: lab.docker(1, "run", "-d", "--rm", "-p", f"{port}:8000", IMAGE, rc=125).stderr
    assert "port is already allocated to service 'web'" in refused(8080)
    lab.docker(1, "run", "-d", "--name", "hand", "-p", "8090:8000", IMAGE)
    assert "port is already allocated" in refused(8090)
    listens = lambda port: port in json.dumps(lab.get(1, "/_mesh/nodes/n1")["HostPorts"])
    wait_for(lambda: listens("8090"), 10, "n1 to say that its container has the port")
    said = lab.docker(1, "service", "create", "-d", "--name", "late", "-p", "8090:8000", IMAGE, rc=1).stderr
    assert "8090/tcp is already in use on node n1 by container 'hand'" in said
    listener = lab.spawn(1, "python3", "-c", "import socket; s = socket.create_server(('', 8099)); s.accept()")
    wait_for(lambda: listens("8099"), 10, "n1 to say that python3 listens")
    assert "python3 of the host" in refused(8099)
    listener.kill()
    lab.docker(1, "rm", "-f", "hand")
    wait_for(lambda: not listens("8090"), 10, "n1 to say that the port is free")
    lab.create("--name", "late", "-p", "8090:8000", IMAGE)
