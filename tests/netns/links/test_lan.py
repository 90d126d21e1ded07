# SPDX-License-Identifier: GPL-2.0-or-later
"""macvlan and ipvlan networks.

    n1 (ebpf), n2 (nft) eth0 ── switch ── router ── client
    n1 side1, n2 side2, late2 ─ side ──── device

The network `lan` is on eth0, from a config-only network that is the same on both nodes.
"""
import json
import select
import signal
import socket
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from machines import DRIVERS, ECHO_PORT, SERVERS, Cluster, Machine, Network, Place, Task
from meshlab import IMAGE, MESHCTL, SLOW, wait_for

CLIENT, CLIENT6, DEVICE = "203.0.113.9", "2001:db8:2::9", "198.51.100.1"
LAN = ["--subnet", "192.0.2.0/24", "--ipv6", "--subnet", "2001:db8:1::/64", "-o", "parent=eth0"]
SIDE = ["--subnet", "198.51.100.0/24"]


@dataclass
class World:
    cluster: Cluster
    n1: Machine
    n2: Machine
    router: Machine
    client: Machine
    device: Machine

    def macvlan(self, name: str, *flags: str) -> None:
        self.n1.meshctl("network", "create", "-d", "macvlan", *flags, name)

    def wait_why(self, service: str, text: str) -> None:
        def says() -> bool:
            assert text in " ".join(self.n1.meshctl("why", service, rc=None).stdout.split())
            return True

        wait_for(says, 20, text)


def need(m: Machine, kind: str, *more: str) -> None:
    if m.run("ip", "link", "add", "probe", "link", "eth0", "type", kind, *more, rc=None).returncode:
        pytest.skip(f"the kernel has no {kind} links")
    m.ip("link del probe")


def container(node: Machine, name: str, *flags: str) -> Place:
    node.meshctl("run", "-d", "--name", name, "--hostname", name, *flags, IMAGE, *SERVERS)
    return Place(node.network, name, f"/proc/{node.get(f'/containers/{name}/json')['State']['Pid']}/ns/net")


def wait_name(task: Task, name: str, address: str) -> None:
    kind = "-type=aaaa" if ":" in address else "-type=a"
    wait_for(lambda: address in task.exec("busybox", "nslookup", kind, name, rc=None).stdout.split(), 10, f"{name} to be {address}")


@pytest.fixture(scope="module")
def w() -> Iterator[World]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        need(n1, "macvlan")
        side, device = network.switch("side"), network.machine("device")
        for m, link, address in (n1, "side1", ""), (n2, "side2", ""), (n2, "late2", ""), (device, "eth0", f"{DEVICE}/24"):
            network.plug(m, link, address, side)
        n2.ip("link set late2 down")  # A manager would learn of a later change only with the node's next report.
        for node, driver in zip((n1, n2), DRIVERS):
            node.start(driver=driver, wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        for ctl in n1.docker, n2.meshctl:
            ctl("network", "create", "--config-only", *LAN, "--ip-range", "192.0.2.0/26", "config")
        n1.docker("network", "create", "-d", "macvlan", "--scope", "swarm", "--attachable", "--config-from", "config", "lan")
        cluster.overlay("net", "--ipv6")
        client.serve(9000)
        device.serve(9000)
        yield World(cluster, n1, n2, router, client, device)


def test_tasks_are_hosts_of_the_lan_beside_overlays_and_ports(w: World) -> None:
    for k, n in enumerate((w.n1, w.n2), 1):
        w.cluster.create(f"only{k}", n, "--network", "lan", "-p", f"mode=host,published=809{k},target=8000")
        w.cluster.create(f"both{k}", n, "--network", "net", "--network", "lan", "-p", f"808{k}:8000")
    tasks = only1, only2, both1, both2 = [w.cluster.task(name) for name in ("only1", "only2", "both1", "both2")]
    for t in tasks:
        for client in CLIENT, CLIENT6:
            address = t.address("lan", ":" in client)
            answer = w.client.wait_answer(address, 8000)
            assert (answer.host, answer.client) == (t.name, client)
            assert t.ask(client, 9000).client == address
            assert only1.ask(address, 8000).host == t.name
            wait_name(only2, t.name, address)
    for a, b in (both1, both2), (both2, both1):
        wait_name(a, b.name, w.cluster.vip(b.name, "net"))
        assert a.wait_answer(w.cluster.vip(b.name, "net"), 8000).client == a.address("net")
        assert a.wait_answer(b.address("net", six=True), 8000).client == a.address("net", six=True)
    for caller in w.client, w.router:
        for k in 1, 2:
            for node in f"192.0.2.1{k}", f"2001:db8:1::1{k}":
                assert [caller.wait_answer(node, port).host for port in (8081, 8082, 8090 + k)] == ["both1", "both2", f"only{k}"]
    w.wait_why("only2", f"{only2.address('lan')}/24 on eth0 of n2")
    assert "open to the LAN" in w.n1.meshctl("policy", "test", "outside", "only1").stdout
    trace = w.n1.spawn(MESHCTL, "-H", f"unix://{w.n1.sock}", "trace", "--to", "only1", stderr=subprocess.PIPE)
    assert trace.stderr and select.select([trace.stderr], [], [], 10 * SLOW)[0] and "tcpdump -i eth0" in trace.stderr.readline()
    trace.terminate()
    assert w.n2.get("/networks/lan")["ConfigFrom"] == {"Network": "config"}
    assert "in use by network lan" in w.n2.docker("network", "rm", "config", rc=1).stderr
    assert "degraded" not in w.n1.log() + w.n2.log()


def test_one_lan_address_follows_a_service_with_its_volume(w: World) -> None:
    def configure(node: Machine, parent: str) -> None:
        node.meshctl("network", "create", "--config-only", *SIDE, "--ip-range", "198.51.100.53/32", "-o", f"parent={parent}", "one-config")

    w.macvlan("one", "--config-from", "one-config")
    w.n1.meshctl("service", "create", "-d", "--name", "hole", "--network", "one", "--hostname", "{{.Node.Hostname}}", "--stop-grace-period", "1s",
                 "--mount", "src=hole,dst=/data", IMAGE, *SERVERS)
    w.wait_why("hole", "the config-only network one-config is missing")
    configure(w.n2, "late2")
    w.wait_why("hole", "n2: network one: the parent link late2 is missing")
    w.n2.ip("link set late2 up")
    assert w.device.wait_answer("198.51.100.53", 8000).host == "n2"
    w.cluster.task("hole").exec("touch", "/data/kept")
    configure(w.n1, "side1")
    w.n1.meshctl("volume", "move", "hole", "n1")
    assert w.device.wait_answer("198.51.100.53", 8000).host == "n1"
    w.cluster.task("hole").exec("ls", "/data/kept")
    w.cluster.create("second", w.n2, "--network", "one")
    w.wait_why("second", "no free address in 198.51.100.53/32")


def test_containers_on_a_lan_announce_themselves(w: World) -> None:
    mac, addresses = "02:00:00:00:00:77", ["192.0.2.77", "2001:db8:1::c000:24d"]
    w.router.ip(*(f"neigh replace {a} dev eth0 lladdr 02:00:00:00:00:01 nud stale" for a in addresses))
    c = container(w.n2, "fixed", "--network", "lan", "--ip", addresses[0], "--mac-address", mac)
    wait_for(lambda: all(mac in w.router.ip(f"neigh show {a}") for a in addresses), 5, "the announcements")
    shown = w.n2.get("/containers/fixed/json")["NetworkSettings"]["Networks"]["lan"]
    assert (shown["MacAddress"], shown["Gateway"], shown["GlobalIPv6Address"]) == (mac, "192.0.2.1", addresses[1])
    for taken in addresses[0], "192.0.2.12", "192.0.2.1":
        assert "already in use" in w.n1.docker("run", "--rm", "--network", "lan", "--ip", taken, IMAGE, "true", rc=125).stderr
    w.n2.docker("network", "create", "-d", "macvlan", *SIDE, "--aux-address", "x=198.51.100.2", "--internal", "-o", "parent=side2",
                "-o", "macvlan_mode=private", "own")
    w.n2.docker("network", "create", "-d", "macvlan", *SIDE, "-o", "parent=absent", "absent")
    assert "macvlan on absent" in w.n2.docker("network", "connect", "absent", "fixed", rc=1).stderr
    w.n2.docker("network", "connect", "own", "fixed")
    assert c.wait_answer(DEVICE, 9000).client == "198.51.100.3"
    assert "mode private" in c.run("ip", "-d", "link", "show", "eth1").stdout
    w.n2.docker("network", "disconnect", "lan", "fixed")
    wait_for(lambda: "eth0" not in c.ip("link"), 10, "the interface to go")
    assert "default" not in c.ip("route")


def test_what_cannot_hold_on_a_lan_is_refused(w: World) -> None:
    for label in "mesh.allow.from=10.99.0.0/16", "mesh.allow.to=10.99.0.0/16", "mesh.egress=192.0.2.200", "mesh.autoscale=0-2", "mesh.near=node":
        assert "cannot hold on macvlan" in w.n1.meshctl("service", "create", "-d", "--network", "lan", "-l", label, IMAGE, rc=None).stderr
    w.n1.meshctl("network", "create", "-d", "ipvlan", *LAN, "ip")
    assert "on ipvlan" in w.n1.meshctl("service", "create", "-d", "--network", "ip", "-l", "mesh.bandwidth.in=1mbit", IMAGE, rc=None).stderr
    for name, label in ("ruled", "mesh.publish.sources=10.99.0.0/16"), ("mate", "x=y"):
        w.cluster.create(name, w.n1, "--replicas", "0", "--network", "net", "-l", "mesh.pod=ruled", "-l", label)
    assert "pod with service 'ruled'" in w.n1.meshctl("service", "update", "-d", "--network-add", "lan", "mate", rc=None).stderr
    overlay = w.n1.get("/networks/net")["IPAM"]["Config"][0]["Subnet"]
    for text, *flags in [("cannot hold", *LAN, "-o", "encrypted"), ("cannot hold", *LAN, "-o", "mesh.default=deny"), ("parent=", *SIDE),
                         ("are known", *LAN, "-o", "macvlan_mode=l2"), ("--subnet", "-o", "parent=eth0"), ("one IPv4", *LAN, *SIDE),
                         ("belong to", *LAN, "--config-from", "config"), ("overlaps", "-o", "parent=eth0", "--subnet", overlay)]:
        assert text in w.n1.docker("network", "create", "-d", "macvlan", *flags, "bad", rc=1).stderr
    w.n2.meshctl("network", "create", "-d", "macvlan", *LAN, "-o", "macvlan_mode=passthru", "whole")
    for text, *flags in [("would take the link", "whole"), ("is config-only", "config"), ("cannot publish", "lan", "-p", "127.0.0.1:8070:80")]:
        assert text in w.n2.docker("run", "--rm", "--network", *flags, IMAGE, "true", rc=None).stderr


@pytest.mark.long
@pytest.mark.parametrize("client", ["docker", "meshctl"])
def test_a_stack_with_a_pod_on_a_lan(w: World, client: str) -> None:
    node, parent = (w.n1, "side1") if client == "docker" else (w.n2, "side2")
    service = {"image": IMAGE, "networks": ["side", "default"], "stop_grace_period": "1s", "deploy": {"labels": {"mesh.pod": "p"}}}
    stack = json.dumps({"version": "3.8", "services": {"a": {**service, "command": SERVERS}, "b": {**service, "command": ["sleep", "1000"]}},
                        "networks": {"side": {"driver": "macvlan", "driver_opts": {"parent": parent}, "ipam": {"config": [{"subnet": "198.18.0.0/24"}]}}}})
    w.device.ip("addr replace 198.18.0.1/24 dev eth0")
    for _ in range(2):
        assert "warning" not in getattr(w.n1, client)("stack", "deploy", "--resolve-image", "never", "-c", "-", client, stdin=stack).stderr
    a, b = (w.cluster.task(f"{client}_{s}") for s in "ab")
    assert a.node == b.node == node
    for t in a, b:
        w.device.wait_answer(t.address(f"{client}_side"), 8000)
    w.n1.meshctl("service", "rm", b.name)
    wait_for(lambda: b.address(f"{client}_side") + "/" not in a.ip("addr"), 20, "the interface of b to go")
    assert a.ask(DEVICE, 9000).client == a.address(f"{client}_side")
    w.n1.meshctl("stack", "rm", client)


@pytest.mark.long
def test_a_lan_outlives_daemon_and_parent_with_its_bandwidth_limit(w: World) -> None:
    def queued() -> list[int]:
        return [q["bytes"] for q in json.loads(t.run("tc", "-s", "-j", "qdisc").stdout) if q["kind"] == "htb"]

    def plug() -> None:
        w.n2.network.cable(w.n2, "usb0", "", w.device, "usb0", "198.18.1.1/24")

    plug()
    w.macvlan("usb", "--subnet", "198.18.1.0/24", "-o", "parent=usb0")
    t = w.cluster.service("stays", w.n2, "--network", "usb", "-l", "mesh.bandwidth.in=100mbit", "-l", "mesh.bandwidth.out=100mbit")
    before = t.ip("link show eth0")
    with w.device.connected(t.address("usb"), ECHO_PORT) as s:
        w.n2.stop(signal.SIGKILL)
        w.n2.start(driver="nft")
        wait_name(t, "stays", t.address("usb"))
        s.sendall(b"still")
        assert s.recv(5, socket.MSG_WAITALL) == b"still"
    assert t.ip("link show eth0") == before and w.n2.get("/networks/config")["ConfigOnly"]
    w.n2.ip("link del usb0")
    plug()
    w.device.wait_answer(t.address("usb"), 8000)
    wait_for(lambda: all("mirred" in t.run("tc", "filter", "show", "dev", "eth0", way).stdout for way in ("ingress", "egress")), 5, "the limits")
    w.device.bulk(t.address("usb"), ECHO_PORT, 1 << 18)
    assert [n > 1 << 17 for n in queued()] == [True, True]


@pytest.mark.long
def test_a_lan_is_shared_with_addresses_of_the_cluster(w: World) -> None:
    container(w.n2, "holder", "--network", "lan", "--ip", "192.0.2.151")
    assert "address of task" in w.n1.meshctl("address", "create", "192.0.2.151", rc=None).stderr
    w.n1.meshctl("address", "create", "192.0.2.150")
    w.macvlan("around", *LAN)
    assert "already in use" in w.n1.docker("run", "--rm", "--network", "around", "--ip", "192.0.2.150", IMAGE, "true", rc=125).stderr


def test_ipvlan_and_vlan_parents(network: Network) -> None:
    n1, router, client = network.lan(nodes=1, six=True)
    need(n1, "ipvlan")
    need(n1, "vlan", "id", "10")
    router.ip("link add eth0.10 link eth0 type vlan id 10", "route add 198.18.0.0/24 via 192.0.2.11")
    router.set_up("eth0.10", f"{DEVICE}/24")
    client.serve(9000)
    cluster = network.cluster({n1: "192.0.2.11"})
    n1.meshctl("network", "create", "-d", "ipvlan", *LAN, "l2")
    n1.meshctl("network", "create", "-d", "macvlan", *SIDE, "-o", "parent=eth0.10", "--internal", "tagged")
    n1.meshctl("network", "create", "-d", "ipvlan", "--subnet", "198.18.0.0/24", "-o", "parent=eth0", "-o", "ipvlan_mode=l3", "l3")
    wait_for(lambda: "data plane is up" in n1.log(), 60, "the data plane")
    t = cluster.service("web", n1, "--network", "l2", "--network", "tagged", "-p", "8000:8000")
    for address in t.address("l2"), t.address("l2", six=True), "192.0.2.11":
        assert client.wait_answer(address, 8000).client in (CLIENT, CLIENT6)
    assert client.wait_answer(t.address("l2"), 8000, udp=True, size=3000).client == CLIENT
    assert router.wait_answer(t.address("tagged"), 8000).client == DEVICE
    assert t.ask(CLIENT, 9000).client == t.address("l2")
    assert "another ipvlan_mode" in n1.meshctl("run", "--rm", "--network", "l3", IMAGE, "true", rc=None).stderr
    mac = json.loads(n1.run("ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
    router.ip("route add 192.0.2.11 dev eth0.10", f"neigh add 192.0.2.11 dev eth0.10 lladdr {mac}")
    assert [router.dial("192.0.2.11", port) for port in (2377, 8000)] == ["dropped", "dropped"]
    router.ip("route del 192.0.2.11 dev eth0.10")
    n1.meshctl("service", "rm", "web")
    wait_for(lambda: "eth0.10" not in n1.ip("link"), 30, "the VLAN link to go")
    t = cluster.service("routed", n1, "--network", "l3", "--network", "tagged")
    assert t.wait_answer(CLIENT, 9000).client == t.address("l3")
    n1.meshctl("swarm", "leave", "--force")
    wait_for(lambda: "eth0.10" not in n1.ip("link"), 30, "the VLAN link to go with the cluster")
