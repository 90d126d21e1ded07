# SPDX-License-Identifier: GPL-2.0-or-later
"""What programs do in tasks, beyond answering connections.

    n1 (ebpf), n2 (nft) ── router ── client

Each test runs for both nodes as `here`, and has tasks on the other one too. Each node has these services:
    app-N    on net, which has IPv6 and multicast
    gate-N   on net and quiet, with NET_ADMIN
    plain-N  on quiet, an internal overlay without multicast
and both have a task of game, which publishes UDP ports.
"""
import contextlib
import itertools
import select
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from ipaddress import ip_address

import pytest
from machines import DRIVERS, ECHO_PORT, Answer, Cluster, Machine, Network, Place, Socket, Task
from meshlab import IMAGE, SLOW, wait_for
from test_upgrade import inside

CLIENT, CLIENT6 = "203.0.113.9", "2001:db8:2::9"
GROUP = "239.255.0.3"
MASQUERADE = "table ip out { chain out { type nat hook postrouting priority srcnat; ip daddr 203.0.113.0/24 masquerade; }; }"
ports = itertools.count(20000)


@dataclass
class Side:
    node: Machine
    address: str
    app: Task
    gate: Task
    plain: Task


@dataclass
class World:
    cluster: Cluster
    client: Machine
    here: Side
    there: Side


@pytest.fixture(scope="module")
def worlds() -> Iterator[dict[str, World]]:
    with Network() as network:
        n1, n2, _, client = network.lan(six=True)
        addresses = {n1: "192.0.2.11", n2: "192.0.2.12"}
        for node, driver in zip(addresses, DRIVERS):
            node.start(driver=driver, wait=False)
        cluster = network.cluster(addresses)
        cluster.overlay("net", "--ipv6", "--opt", "mesh.multicast=true")
        cluster.overlay("quiet", "--internal")
        for n in addresses:
            cluster.create(f"app-{n}", n, "--network", "net")
            cluster.create(f"gate-{n}", n, "--network", "net", "--network", "quiet", "--cap-add", "NET_ADMIN", "--sysctl", "net.ipv4.ip_forward=1")
            cluster.create(f"plain-{n}", n, "--network", "quiet")
        n1.meshctl("service", "create", "-d", "--name", "game", "--mode", "global", "--network", "net", "--stop-grace-period", "1s",
                   "-p", "7100:7100/udp", "-p", "7201:7200/udp", "-p", "mode=host,published=7301,target=7300,protocol=udp", IMAGE, "echo-server")
        a, b = (Side(n, address, *(cluster.task(f"{s}-{n}") for s in ("app", "gate", "plain"))) for n, address in addresses.items())
        for x, y in (a, b), (b, a):
            x.app.wait_answer(y.gate.address("net"), 8000)
            x.plain.wait_answer(y.gate.address("quiet"), 8000)
        yield dict(zip(DRIVERS, (World(cluster, client, a, b), World(cluster, client, b, a))))


@pytest.fixture(params=DRIVERS)
def w(worlds: dict[str, World], request: pytest.FixtureRequest) -> World:
    return worlds[request.param]


def test_a_route_from_an_internal_network_reaches_only_its_nodes_published_ports(w: World) -> None:
    node, port, name = w.here.node, w.here.node.serve(next(ports)), f"inner-{w.here.node}"
    own = w.here.address, "2001:db8:1::" + w.here.address.rpartition(".")[2]
    w.cluster.overlay(name, "--internal", "--ipv6")
    w.cluster.create("shown", node, "-p", "8100:8000")
    task = w.cluster.service(name, node, "--network", name)
    gateways = [c["Gateway"] for c in w.cluster.manager.get(f"/networks/{name}")["IPAM"]["Config"]]
    for gateway in gateways:
        task.ip(f"route replace default via {gateway} dev eth0 onlink")
    try:
        assert w.client.wait_answer(w.there.address, 8100).host == task.wait_answer(w.here.address, 8100).host == "shown"
        assert [w.here.app.ask(address, port).host for address in own] == [node.name] * 2
        task.exec("ping", "-c", "1", name)

        def reaches(address: str, port: int, udp: bool) -> bool:
            with contextlib.suppress(OSError):
                return bool(task.ask(address, port, udp, seconds=0.5))
            return False

        ways = [(w.there.address, 8100, False), (CLIENT, w.client.serve(port), False), *itertools.product(own, [port], (False, True))]
        with ThreadPoolExecutor(len(ways)) as pool:
            assert list(itertools.compress(ways, pool.map(reaches, *zip(*ways)))) == []
    finally:
        w.cluster.manager.meshctl("service", "rm", "shown", name)


def container(node: Machine, name: str, *flags: str) -> Place:
    node.meshctl("run", "-d", "--name", name, *flags, IMAGE, "echo-server")
    return Place(node.network, name, f"/proc/{node.get(f'/containers/{name}/json')['State']['Pid']}/ns/net")


def game_on(w: World) -> Task:
    node = w.cluster.manager.get(f"/nodes/{w.here.node}")["ID"]
    return Task(w.here.node, "game", wait_for(lambda: next(
        (t for t in w.cluster.manager.get("/tasks?filters=%7B%22service%22:%5B%22game%22%5D%7D")
         if t["NodeID"] == node and t["Status"]["State"] == "running"), None), 30, "a task of game"))


def listen(place: Place, port: int) -> Socket:
    s = place.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.settimeout(5 * SLOW)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    s.bind(("", port))
    return s


def assert_only_marker(sender: Socket, receiver: Socket, address: str) -> None:
    """A datagram that passes is sent after those that must not: it has to be the first to arrive."""
    sender.sendto(b"marker", (address, receiver.getsockname()[1]))
    assert receiver.recv(100) == b"marker"


# ---- UDP to a service ----

# Sends datagrams in fragments, and prints each version that has answered on all of its sockets. An error ends it.
SENDER = """
import re, select, socket, sys, time
heard, said = {}, None
for a in sys.argv[1:]:
    s = socket.socket(socket.AF_INET6 if ":" in a else socket.AF_INET, socket.SOCK_DGRAM)
    s.connect((a, 8000))
    heard[s] = None
while True:
    for s in heard:
        s.send(b"x" * 2000)
        while select.select([s], [], [], 0)[0]:
            heard[s] = re.search(rb"version=(\\w+)", s.recv(9999))[1].decode()
    if set(heard.values()) == {heard[s]} != {said}:
        print(said := heard[s], flush=True)
    time.sleep(0.005)
"""


def test_a_connected_socket_follows_its_service(worlds: dict[str, World]) -> None:
    w = worlds["ebpf"]
    w.cluster.service("stats", w.there.node, "--network", "net", "-e", "VERSION=1", "-e", "LISTEN_DELAY_MS=200", command=["echo-server"])
    # A new task waits only for ports that the leader knows of.
    wait_for(lambda: w.cluster.manager.get("/_mesh/services/stats")["Tasks"][0].get("Listens"), 30, "the leader to know the port")
    vips = [w.cluster.vip("stats", "net", six) for six in (False, True)]
    senders = []
    for side in w.here, w.there:
        side.app.wait_answer(vips[0], 8000, udp=True)
        senders.append(side.app.spawn(*inside(side.app.json, True), "timeout", str(90 * SLOW), sys.executable, "-c", SENDER, *vips, stdout=subprocess.PIPE))
    for version, order in enumerate(["", "start-first", "stop-first"], 1):
        if order:
            w.cluster.manager.meshctl("service", "update", "-d", "--update-order", order, "--env-add", f"VERSION={version}", "stats")
        assert [p.stdout and p.stdout.readline() for p in senders] == [f"{version}\n"] * 2
    for p in senders:
        p.terminate()
    w.cluster.manager.meshctl("service", "rm", "stats")


def test_a_stream_from_outside_reaches_each_task_of_its_port(w: World) -> None:
    """The streams begin before the ports are published."""
    name, host, mesh = f"log-{w.here.node}", next(ports), next(ports)
    with contextlib.ExitStack() as stack:
        heard = {stack.enter_context(w.client.connected(a, p, udp=True)): b""
                 for a in (w.here.address, f"2001:db8:1::{w.here.address[-2:]}") for p in (host, mesh)}

        def all_answer(version: int) -> bool:
            for s in heard:
                with contextlib.suppress(ConnectionRefusedError):
                    s.send(b"x")
                    while select.select([s], [], [], 0)[0]:
                        heard[s] = s.recv(999)
            assert not [s for s in heard if b"version=%d" % version not in heard[s]]
            return True

        for s in heard:
            s.send(b"x")
        w.cluster.create(name, w.here.node, "-e", "VERSION=1", "-p", f"mode=host,published={host},target=8000,protocol=udp", "-p", f"{mesh}:8000/udp",
                         command=["echo-server"])
        wait_for(lambda: all_answer(1), 7, "the first task to answer")
        w.cluster.manager.meshctl("service", "update", "-d", "--env-add", "VERSION=2", name)
        wait_for(lambda: all_answer(2), 7, "the second task to answer")
    w.cluster.manager.meshctl("service", "rm", name)


def test_a_task_that_drains_can_still_answer_a_datagram(w: World) -> None:
    name = f"slow-{w.here.node}"
    server = w.cluster.service(name, w.there.node, "--network", "net", "--stop-grace-period", "5m", "--stop-signal", "SIGWINCH")
    vip = w.cluster.vip(name, "net")
    w.here.app.wait_answer(vip, 8000)
    port = 61009  # a successor would wait for a lower one, if its node had seen this socket in time
    with listen(server, port) as s, w.here.app.connected(vip, port, udp=True) as client:
        client.send(b"question")
        peer = s.recvfrom(99)[1]
        w.cluster.manager.meshctl("service", "update", "-d", "--update-order", "start-first", "--force", "--stop-signal", "SIGKILL", name)
        # The successor has no socket at this port.
        wait_for(lambda: client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) or not client.send(b"again"), 20, "the flow to leave its task")
        s.sendto(b"answer", peer)
        assert client.recv(99) == b"answer"
    server.node.meshctl("kill", server.container)
    w.cluster.manager.meshctl("service", "rm", name)


# ---- UDP from a published port ----

def test_udp_leaves_from_the_published_port(w: World) -> None:
    game = game_on(w)
    # As a new client, each of these peers would have the other node's task for its answer in one case of two.
    for peer in [w.client.serve(next(ports)) for _ in range(6)]:
        for address in CLIENT, CLIENT6:
            for port, published in (7100, 7100), (7200, 7201), (7300, 7301):
                assert game.ask(address, peer, udp=True, source_port=port).client_port == published
    assert game.ask(CLIENT, peer, udp=True, size=3000, source_port=7200).client_port == 7201
    with pytest.raises(ConnectionRefusedError):
        game.ask(CLIENT, next(ports), udp=True, source_port=7200)
    assert game.ask(CLIENT, peer, udp=True, source_port=7400).client_port == 7400


def test_a_successor_gets_the_port_for_the_same_peer(w: World) -> None:
    peer = w.client.serve(next(ports))
    for name in "first", "second":
        one = container(w.here.node, name, "-p", "7500:7500/udp", "-p", "7601:7600/udp")
        assert [one.ask(CLIENT, peer, udp=True, source_port=p).client_port for p in (7500, 7600)] == [7500, 7601]
        w.here.node.meshctl("rm", "-f", name)


def test_the_source_address_of_the_network_is_kept(w: World) -> None:
    node, peer, second = w.here.node, w.client.serve(next(ports)), w.here.address + "0"
    node.ip(f"addr add {second}/24 dev eth0")
    node.meshctl("network", "create", "-d", "bridge", "-o", f"com.docker.network.host_ipv4={second}", "second")
    one = container(node, "named", "--network", "second", "-p", "7700:7700/udp", "-p", "7801:7800/udp")
    for port, published in (7700, 7700), (7800, 7801):
        assert one.ask(CLIENT, peer, udp=True, source_port=port) == Answer("client", second, published)
    node.meshctl("rm", "-f", "named")


def test_the_port_is_kept_after_the_ruleset_was_flushed(w: World) -> None:
    game, peer = game_on(w), w.client.serve(next(ports))
    w.here.node.nft("\n".join(t.replace("table", "delete table") for t in w.here.node.run("nft", "list", "tables").stdout.splitlines()
                              if t.endswith("_udp")))
    wait_for(lambda: game.ask(CLIENT, peer, udp=True, source_port=7200, seconds=0.3).client_port == 7201, 10, "the published port")


# ---- the gateway of a bridge network ----

def test_the_gateway_of_bridge_is_the_machine(w: World) -> None:
    node = w.here.node
    own, web = node.serve(next(ports)), next(ports)
    container(node, "web", "-p", f"{web}:8000")
    caller = container(node, "caller")
    gateway = node.get("/networks/bridge")["IPAM"]["Config"][0]["Gateway"]
    assert gateway == "172.17.0.1"
    for place in caller, node, w.here.app:
        assert place.wait_answer(gateway, own).host == node.name
        assert place.wait_answer(gateway, web).host != node.name
    far = next(ports)
    w.cluster.service(f"far-{node}", w.there.node, "-p", f"{far}:8000")
    for place in caller, node:
        assert place.wait_answer(gateway, far).host == f"far-{node}"
    assert w.here.app.dial(node.get("/containers/web/json")["NetworkSettings"]["Networks"]["bridge"]["IPAddress"], 8000) == "dropped"

    node.meshctl("network", "create", "-d", "bridge", "--subnet", "10.77.0.0/24", "--gateway", "10.77.0.9", "--internal", "brief")
    assert container(node, "inner", "--network", "brief").wait_answer("10.77.0.9", own).host == node.name
    assert "10.77.0.9/32" in node.ip("addr")
    node.meshctl("rm", "-f", "inner")
    node.meshctl("network", "rm", "brief")
    wait_for(lambda: "10.77.0.9/32" not in node.ip("addr"), 10, "the gateway's address to go")
    node.meshctl("rm", "-f", "web", "caller")


# ---- addresses that tasks have left ----

def test_an_address_refuses_once_its_task_is_gone(w: World) -> None:
    def fetch(address: str, seconds: int = 2) -> str:
        return w.here.app.exec("timeout", str(int(seconds * SLOW)), "wget", "-qO-", f"http://{address}:8000/", rc=None).stderr

    name = f"brief-{w.here.node}"
    task = w.cluster.service(name, w.there.node, "--network", "net")
    four, six = task.address("net"), task.address("net", six=True)
    w.here.app.wait_answer(four, 8000)
    w.cluster.manager.meshctl("service", "rm", name)
    before = w.here.node.drops("unknown_dst")
    for address in four, f"[{six}]":
        wait_for(lambda: "refused" in fetch(address) and w.here.node.drops("unknown_dst") > before, 10, f"a refusal at {address}")
    assert "refused" in fetch(four, 10)


def test_an_address_answers_again_for_its_next_container(w: World) -> None:
    node = w.here.node
    node.meshctl("network", "create", "-d", "bridge", "--subnet", "10.78.0.0/29", "fixed")
    container(node, "asker", "--network", "fixed")
    fetch = ["exec", "asker", "wget", "-qO-", "http://10.78.0.6:8000/"]
    for _ in range(2):
        node.docker("run", "-d", "--name", "holder", "--network", "fixed", "--ip", "10.78.0.6", IMAGE, "echo-server")
        wait_for(lambda: node.meshctl(*fetch, rc=None).returncode == 0, 10, "an answer")
        node.meshctl("rm", "-f", "holder")
        # The daemon aborts a call that has begun before the address was gone.
        wait_for(lambda: "refused" in node.meshctl(*fetch, rc=1).stderr, 10, "a refusal")
    node.meshctl("rm", "-f", "asker")


# ---- a task as a router ----

def test_machines_behind_a_vpn_server_reach_virtual_ips(w: World) -> None:
    """The office asks for segments that the VPN's link is too small for, so the server's ICMP errors must reach the backend."""
    gate, office = w.here.gate, w.here.node.network.machine(f"office-{w.here.node}")
    office.ip(f"link add vpn type veth peer name vpn netns {gate.netns.split('/')[2]}")
    office.set_up("vpn", "192.168.7.2/24 fd07::2/64", 1280)
    gate.sysctl("net.ipv6.conf.all.forwarding=1")
    gate.ip("addr add 192.168.7.1/24 dev vpn", "addr add fd07::1/64 dev vpn nodad", "link set vpn mtu 1280 up")
    office.ip("route add default via 192.168.7.1 advmss 1400", "route add default via fd07::1 advmss 1380")
    gate.nft("table inet vpn { chain out { type nat hook postrouting priority srcnat; iifname vpn masquerade; }; }")
    for side, six in itertools.product((w.here, w.there), (False, True)):
        vip = w.cluster.vip(side.app.name, "net")
        if six:  # the network's prefix, and then the IPv4 address
            vip = str(ip_address(ip_address(side.app.address("net", six=True)).packed[:12] + ip_address(vip).packed))
        office.wait_answer(vip, 8000)
        office.bulk(vip, ECHO_PORT)
        with pytest.raises(ConnectionRefusedError):
            office.ask(vip, next(ports), udp=True)
    assert office.ask(CLIENT, w.client.serve(next(ports))).client == w.here.address


@contextlib.contextmanager
def through(task: Task, gateway: str) -> Iterator[None]:
    task.ip(f"route add 203.0.113.0/24 via {gateway}")
    try:
        yield
    finally:
        task.ip("route del 203.0.113.0/24")


def test_a_task_is_the_gateway_of_others(w: World) -> None:
    peer = w.client.serve(next(ports))
    gate = w.here.gate
    gate.nft(MASQUERADE)
    for side in w.here, w.there:
        with through(side.plain, gate.address("quiet")):
            assert side.plain.wait_answer(CLIENT, peer).client == w.here.address
            assert side.plain.ask(CLIENT, peer, udp=True, size=3000).client == w.here.address
    # A task with a way out of its own does not take that.
    with through(w.there.app, gate.address("net")):
        assert w.there.app.wait_answer(CLIENT, peer).client == w.here.address


@contextlib.contextmanager
def sending_as(place: Place, address: str) -> Iterator[Socket]:
    with place.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.setsockopt(socket.IPPROTO_IP, socket.IP_TRANSPARENT, 1)
        s.bind((address, 0))
        yield s


def test_only_a_router_sends_from_other_addresses(w: World) -> None:
    gate, port = w.here.gate, next(ports)
    for side in w.here, w.there:
        to = side.app.address("net")
        with listen(side.app, port) as receiver, sending_as(gate, "198.51.100.7") as forwarded:
            forged = [(gate, w.there.gate.address("net")), (gate, w.here.plain.address("quiet")), (game_on(w), "198.51.100.7")]
            for task, source in forged:
                before = w.here.node.drops("spoof")
                with sending_as(task, source) as s:
                    s.sendto(b"forged", (to, port))
                wait_for(lambda: w.here.node.drops("spoof") > before, 10, f"a drop of {source}")
            assert_only_marker(forwarded, receiver, to)


def test_a_router_does_not_join_networks(w: World) -> None:
    plain, other = w.here.plain, w.here.app.address("net")
    plain.ip(f"route add {other} via {w.here.gate.address('quiet')}")
    before = w.here.node.drops("isolated")
    with listen(plain, 0) as s:
        s.sendto(b"x", (other, 8000))
    wait_for(lambda: w.here.node.drops("isolated") > before, 10, "a drop")


# ---- multicast and broadcast ----

def assert_all_hear(sender: Place, receivers: list[Place], broadcast: str) -> None:
    port = next(ports)
    with contextlib.ExitStack() as stack:
        out = stack.enter_context(listen(sender, 0))
        sockets = [stack.enter_context(listen(r, port)) for r in receivers]
        for s in sockets:
            s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + bytes(4))
        for to, size in (GROUP, 10), ("255.255.255.255", 20), (broadcast, 30), (GROUP, 3000):
            out.sendto(b"x" * size, (to, port))
            for receiver, s in zip(receivers, sockets):
                assert select.select([s], [], [], 5 * SLOW)[0], f"{receiver} did not get {size} bytes to {to}"
                assert len(s.recv(9000)) == size


def broadcast_of(task: Task, network: str) -> str:
    return task.address(network).rsplit(".", 1)[0] + ".255"


def test_multicast_on_an_overlay_that_asks_for_it(w: World) -> None:
    assert_all_hear(w.here.app, [w.here.gate, w.there.app, w.there.gate], broadcast_of(w.here.app, "net"))
    port = next(ports)
    for side in w.here, w.there:
        with listen(w.here.plain, 0) as out, listen(side.gate, port) as receiver:
            out.sendto(b"all", (broadcast_of(w.here.plain, "quiet"), port))
            assert_only_marker(out, receiver, side.gate.address("quiet"))


def test_multicast_on_a_bridge_network(w: World) -> None:
    node = w.here.node
    node.meshctl("network", "create", "-d", "bridge", "--subnet", "10.79.0.0/24", "members")
    a, b, c = (container(node, name, "--network", "members") for name in ("ma", "mb", "mc"))
    assert_all_hear(a, [b, c], "10.79.0.255")
    node.meshctl("rm", "-f", "mb")
    assert_all_hear(c, [a], "10.79.0.255")
    node.meshctl("rm", "-f", "ma", "mc")


def test_all_goes_on_over_a_restart(w: World, request: pytest.FixtureRequest) -> None:
    node, game, own = w.here.node, game_on(w), w.here.node.serve(next(ports))
    w.here.gate.nft(MASQUERADE)

    def works() -> None:
        peer = w.client.serve(next(ports))
        assert game.ask(CLIENT, peer, udp=True, source_port=7200).client_port == 7201
        assert w.here.app.ask("172.17.0.1", own).host == node.name
        assert_all_hear(w.here.app, [w.here.gate, w.there.app], broadcast_of(w.here.app, "net"))
        with through(w.here.plain, w.here.gate.address("quiet")):
            assert w.here.plain.ask(CLIENT, peer).client == w.here.address

    taken_over = node.log().count("taken over from before")
    node.stop()
    works()
    node.start(driver=request.node.callspec.params["w"])
    wait_for(lambda: node.log().count("taken over from before") > taken_over, 20, "the daemon to take over")
    works()


def test_the_option_has_two_values(worlds: dict[str, World]) -> None:
    refused = worlds["ebpf"].cluster.manager.meshctl("network", "create", "-d", "overlay", "--opt", "mesh.multicast=yes", "odd", rc=1)
    assert "option mesh.multicast: its value is none of true, false" in refused.stderr
