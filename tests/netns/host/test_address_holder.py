# SPDX-License-Identifier: GPL-2.0-or-later
"""What the kernels do when an address of the cluster moves. tests/sim/test_address_holder.c has the decisions.

    n1 (nft, the manager) ──┐
    n2 (ebpf, task "e")   ──┤
    n3 (nft, task "t")    ──┼── switch ── router ── client      Each test uses an IPv4 and an IPv6 address.
    n4 (ebpf)             ──┘

The test's process is the server: in the two tasks, and on each machine, where it stands for the proxy.
"""
import contextlib
import http.client
import json
import re
import select
import signal
import socket
import struct
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest
from machines import Answer, Machine, Network, Place, Socket, family
from meshlab import IMAGE, PATIENCE, SLOW, wait_for

ADDRESSES = "192.0.2.50", "2001:db8:1::50"
PORTS = {"e": 7001, "t": 7002}
OF_HOST = 7443
SECONDS = 10 * PATIENCE
ABSENT_S = 10  # ELECTION_ABSENT_NS
SO_RCVBUFFORCE = 33


@dataclass
class Connection:
    what: str
    client: Socket
    server: Socket

    def push(self) -> None:
        """The server sends, and the client has said nothing that could show the way to it."""
        self.server.sendall(b"p")
        self.expect(self.client, b"p")

    def echo(self) -> None:
        self.client.sendall(b"e")
        self.expect(self.server, b"e")
        self.push()

    def expect(self, s: Socket, data: bytes) -> None:
        try:
            assert s.recv(1) == data, self.what
        except OSError as e:
            raise AssertionError(f"{self.what}: {e!r}") from e


@dataclass
class Site:
    nodes: dict[str, Machine]
    switch: Machine
    router: Machine
    client: Machine
    listeners: dict[str, Socket] = field(default_factory=dict)
    macs: dict[str, str] = field(default_factory=dict)

    def listen(self, where: Place, port: int) -> None:
        s = self.listeners[where.name] = where.socket(socket.AF_INET6)
        s.bind(("::", port))
        s.listen()
        s.settimeout(SECONDS * SLOW)

    @contextlib.contextmanager
    def connections(self, *servers: str, source: Place | None = None) -> Iterator[list[Connection]]:
        """To tasks, and to the machine that holds the addresses."""
        with contextlib.ExitStack() as stack:
            made = []
            for name in servers:
                for address in ADDRESSES:
                    client = stack.enter_context((source or self.client).connected(address, PORTS.get(name, OF_HOST), seconds=SECONDS))
                    server = stack.enter_context(self.listeners[name].accept()[0])
                    server.settimeout(SECONDS * SLOW)
                    made.append(Connection(f"{source or self.client} to {name} at {address}", client, server))
                    made[-1].echo()
            yield made

    def on_link(self, address: str) -> set[str]:
        return {name for name, n in self.nodes.items() if f" {address}/" in n.run("ip", "-o", "address").stdout}

    def mac(self, name: str) -> str:
        if name not in self.macs:
            self.macs[name] = json.loads(self.nodes[name].run("ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
        return self.macs[name]

    def used_by_router(self, address: str) -> str:
        """Empty if it would have to ask."""
        macs = [entry.get("lladdr") for entry in json.loads(self.router.run("ip", "-j", "neighbour", "show", address).stdout)]
        return next((name for name in self.nodes if self.mac(name) in macs), "")

    def wait_holder(self, address: str, but: str = "") -> str:
        def alone() -> str:
            holder, = self.on_link(address) - {but}
            return holder
        return str(wait_for(alone, 10, f"one holder of {address}"))

    def move(self, name: str) -> None:
        for address in ADDRESSES:
            wait_for(lambda: self.on_link(address) == {name} or not self.nodes["n1"].meshctl("address", "move", address, name), 20,
                     f"{address} to be on {name}")
            wait_for(lambda: self.on_link(address) == {name} and self.used_by_router(address) in (name, ""), 3, f"{name} to announce {address}")
        # A node that hears of a move late would carry it out again after the next takeover.
        wait_for(lambda: not re.search(r"^mesh_node_version_behind\S+ [1-9]", self.nodes["n1"].get("/metrics"), re.M), 20, "all nodes to know that")

    @contextlib.contextmanager
    def unplugged(self, name: str) -> Iterator[None]:
        """Its link keeps the carrier, so the node goes on believing that it holds what it held."""
        self.switch.ip(f"link set {name}-eth0 nomaster")
        try:
            yield
        finally:
            self.switch.ip(f"link set {name}-eth0 master br0")


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, n3, n4, router, client = network.lan(4, six=True)
        for n in n2, n4:
            n.start(wait=False)
        cluster = network.cluster({n: f"192.0.2.1{n.name[1]}" for n in (n1, n2, n3, n4)}, driver="nft")
        site = Site({n.name: n for n in cluster.nodes}, network.machines[0], router, client)
        for name, node in ("e", n2), ("t", n3):
            cluster.create(name, node, "-p", f"{PORTS[name]}:7001", "-p", f"{PORTS[name]}:8000/udp", command=["echo-server"])
        for name, port in PORTS.items():
            site.listen(cluster.task(name), 7001)
        for n in cluster.nodes:
            site.listen(n, OF_HOST)
            for port in PORTS.values():
                client.wait_answer(f"192.0.2.1{n.name[1]}", port, udp=True)
                client.wait_answer(f"2001:db8:1::1{n.name[1]}", port, udp=True)
        for address in ADDRESSES:
            n1.meshctl("address", "create", address)
        yield site
        for s in site.listeners.values():
            s.close()


def arp_answers(site: Site, address: str) -> set[str]:
    """The MAC addresses that answer one question of the router. Kernels answer before the call returns."""
    with site.router.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x806)) as s:
        s.bind(("eth0", 0x806))
        question = struct.pack("!HHBBH6s4s6x4s", 1, 0x800, 6, 4, 1, s.getsockname()[4], socket.inet_aton("192.0.2.1"), socket.inet_aton(address))
        s.sendto(question, ("eth0", 0x806, 0, 0, b"\xff" * 6))
        s.settimeout(0.2 * SLOW)
        found = set()
        with contextlib.suppress(TimeoutError):
            while answer := s.recv(64):
                if answer[7] == 2 and answer[14:18] == socket.inet_aton(address):
                    found.add(answer[8:14].hex(":"))
        return found


def test_one_node_answers_and_all_take_packets(site: Site) -> None:
    holder = site.wait_holder(ADDRESSES[0])
    wait_for(lambda: arp_answers(site, ADDRESSES[0]) == {site.mac(holder)}, 5, "the holder alone to answer ARP")
    site.move("n3")
    for node in site.nodes.values():
        with site.connections("e", "t", source=node):
            pass


@contextlib.contextmanager
def datagrams(site: Site) -> Iterator[None]:
    """Each datagram to a task must be answered. The next one is sent only then, so no queue overflows."""
    lost: list[str] = []
    done = threading.Event()

    def ask(address: str, port: int) -> None:
        with site.client.connected(address, port, udp=True, seconds=SECONDS) as s:
            while not done.wait(0.002):
                try:
                    s.send(b"x")
                    s.recv(2000)
                except OSError as e:
                    lost.append(f"{address} {port}: {e!r}")

    threads = [threading.Thread(target=ask, args=(a, p)) for a in ADDRESSES for p in PORTS.values()]
    for t in threads:
        t.start()
    try:
        yield
    finally:
        done.set()
        for t in threads:
            t.join()
    assert not lost


def test_moves_keep_all_connections(site: Site) -> None:
    """Each holder gets connections of its own, so the last one passes packets to three former ones."""
    site.move("n1")
    opened: list[Connection] = []
    with contextlib.ExitStack() as stack, datagrams(site):
        for name in "n1", "n2", "n3", "n4", "n2":
            site.move(name)
            opened += stack.enter_context(site.connections("e", "t", name))
            for c in opened:
                c.echo()
            # A former holder that asks for the router must not name the address as its own.
            if name != "n1":  # Linux drops the packets that wait for a neighbour which is flushed
                site.nodes["n1"].ip("neighbour flush dev eth0")
            opened[4].push()
            assert [site.used_by_router(a) for a in ADDRESSES] == [name, name]


def test_a_packet_of_no_connection_does_not_circle(site: Site) -> None:
    """Two nodes pass packets to each other, because both have connections."""
    site.move("n1")
    with site.connections("n1") as first:
        site.move("n3")
        with site.connections("n3") as second, site.switch.socket(socket.AF_PACKET, socket.SOCK_RAW) as seen, \
                site.client.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as s:
            seen.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
            seen.bind(("n1-eth0", 3))
            stray = struct.pack("!HHIIBBHHH", 1, OF_HOST, 0x5EC0FFEE, 1, 0x50, 0x10, 1000, 0, 0)
            s.sendto(stray, (ADDRESSES[0], 0))
            for c in first + second:
                c.echo()
            seen.setblocking(False)
            copies = 0

            def count() -> int:
                nonlocal copies
                with contextlib.suppress(BlockingIOError):
                    while True:
                        copies += stray[:8] in seen.recv(2000)
                return copies

            wait_for(count, 5, "the packet to be passed on")
            for c in first + second:
                c.echo()
            assert count() == 1


@pytest.mark.parametrize("dead", ["n4", "n1"])
def test_connections_outlive_the_holder(site: Site, dead: str) -> None:
    """Without n1 there is no leader."""
    site.move(dead)
    with site.connections("e", "t") as waiting, site.connections("e", "t") as asking:
        with site.unplugged(dead):
            for address in ADDRESSES:
                site.wait_holder(address, but=dead)
            for c in waiting:
                c.push()
            for c in asking:
                c.echo()
        for address in ADDRESSES:
            wait_for(lambda: site.on_link(address) == {site.used_by_router(address)}, 10, f"one node to hold {address}")
        for c in waiting + asking:
            c.echo()


def host_of(s: Socket) -> str:
    """Asks the demo server on a kept connection."""
    s.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
    return answer_of(s)


def answer_of(s: Socket) -> str:
    answer = http.client.HTTPResponse(s)
    answer.begin()
    return Answer.parse(answer.read()).host


@pytest.mark.long
@pytest.mark.parametrize("holder, lost, seconds", [("n3", "n3", 1), ("n2", "n2", 5), ("n1", "n1", 5), ("n4", "n3", 5), ("n1", "n2", 5)])
def test_a_short_loss_changes_nothing(site: Site, holder: str, lost: str, seconds: int) -> None:
    """Each client sends during the loss, so its packets meet the nodes that suspect the lost one."""
    n1 = site.nodes["n1"]
    sources = [f"{net}{host}" for net in ("203.0.113.", "2001:db8:2::") for host in range(20, 32)]
    site.client.ip(*(f"address replace {s} dev eth0" + " nodad" * (":" in s) for s in sources))
    with contextlib.ExitStack() as stack:
        for name, *flags in ("spread", "-p", "8084:8000", "-p", "8084:8000/udp"), ("sticky", "-p", "8085:8000", "-l", "mesh.affinity=client"):
            n1.meshctl("service", "create", "--name", name, "--mode", "global", "--hostname", "{{.Node.Hostname}}", *flags, IMAGE)
            stack.callback(n1.meshctl, "service", "rm", name)
        site.move(f"n{(int(holder[1]) + 1) % 4 + 1}")  # the likely successor has the same driver
        site.move(holder)
        opened = stack.enter_context(site.connections("e", "t", holder))
        streams, flows = ([stack.enter_context(site.client.connected(a, 8084, udp=udp, seconds=2 * SECONDS)) for a in ADDRESSES * 12] for udp in (False, True))

        def remembered() -> list[str]:
            hosts = [host_of(s) for s in streams] + [site.client.ask(ADDRESSES[":" in s], 8085, source=s).host for s in sources]
            return hosts + [Answer.parse(s.recv(2000)).host for s in flows if s.send(b"x")]

        before = remembered()
        with site.unplugged(lost):
            end = time.monotonic() + seconds
            if holder == lost:
                interim = wait_for(lambda: (to := {site.used_by_router(a) for a in ADDRESSES}).isdisjoint((lost, "")) and to, 3, "a takeover")
                opened += stack.enter_context(site.connections("t" if lost == "n2" else "e", *(interim if len(interim) == 1 else ())))
            time.sleep(max(0, end - 0.3 - time.monotonic()))  # the fault's length
            for c in opened:
                c.client.sendall(b"l")
            for s in streams:
                s.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
            for s in flows:
                s.send(b"x")
            for source in sources:
                s = stack.enter_context(site.client.socket(family(source)))
                s.bind((source, 0))
                s.setblocking(False)
                s.connect_ex((ADDRESSES[":" in source], 8085))
            time.sleep(max(0, end - time.monotonic()))
        for c in opened:
            c.expect(c.server, b"l")
        for s in streams:
            answer_of(s)
        wait_for(lambda: all(site.on_link(a) == {holder} == {site.used_by_router(a)} for a in ADDRESSES), 10, f"{holder} to hold the addresses")
        for s, host in zip(flows, before[-len(flows):]):  # an interim owner has only its own hash (docs/internals/addresses.md)
            assert not select.select([s], [], [], 0)[0] or Answer.parse(s.recv(2000)).host == host or holder == lost
        for c in opened:
            c.echo()
        assert remembered() == before


def test_connections_keep_their_task_however_the_service_has_changed(site: Site) -> None:
    """Connections begin with 1, 3 and 8 tasks, through holders with both drivers. At the end all tasks but one drain."""
    n1 = site.nodes["n1"]
    n1.meshctl("service", "create", "--name", "web", "--hostname", "{{.Task.Slot}}", "--stop-grace-period", "10m", "-p", "8080:8000", IMAGE)

    def ask_through_each_holder() -> None:
        for holder in site.nodes:
            site.move(holder)
            assert {s: host_of(s) for s in tasks} == tasks, holder

    tasks: dict[Socket, str] = {}
    with contextlib.ExitStack() as stack:
        for replicas, holders in (1, ["n2"]), (3, ["n1", "n4"]), (8, ["n2", "n3"]):
            n1.meshctl("service", "scale", f"web={replicas}")
            for holder in holders:
                site.move(holder)
                for address in ADDRESSES * 8:
                    s = stack.enter_context(site.client.connected(address, 8080, seconds=SECONDS))
                    tasks[s] = host_of(s)
        ask_through_each_holder()
        n1.meshctl("service", "scale", "-d", "web=1")
        for holder in site.nodes:
            wait_for(lambda: len({site.client.ask(f"192.0.2.1{holder[1]}", 8080).host for _ in range(30)}) == 1, 10, f"{holder} to use one task")
        ask_through_each_holder()
    n1.meshctl("service", "rm", "web")


def test_connections_keep_their_task_when_a_split_chooses_their_client(site: Site) -> None:
    """The canary runs on each node, so each holder's tables have a task of its own for some of the connections."""
    n1 = site.nodes["n1"]
    n1.meshctl("service", "create", "--name", "shop", "--hostname", "shop", "--constraint", "node.hostname==n3", "-p", "8082:8000", IMAGE)
    n1.meshctl("service", "create", "--name", "canary", "--hostname", "{{.Task.Slot}}", "-p", "8083:8000", IMAGE)
    tasks: dict[Socket, str] = {}
    with contextlib.ExitStack() as stack:
        for change in ("split", "shop", "--from", "canary=0.0.0.0/0,canary=::/0"), ("scale", "canary=4"), ("scale", "canary=8"):
            site.move("n1")
            for address in ADDRESSES * 12:
                s = stack.enter_context(site.client.connected(address, 8082, seconds=SECONDS))
                tasks[s] = host_of(s)
            n1.meshctl("service", *change)
        assert list(tasks.values()).count("shop") == len(tasks) // 3
        for holder in site.nodes:
            site.move(holder)
            assert {s: host_of(s) for s in tasks} == tasks, holder
    n1.meshctl("service", "rm", "shop", "canary")


def test_moves_keep_the_connections_to_ports_in_host_mode(site: Site) -> None:
    """n4 has no task. It shows when a former holder without connections stops asking for packets."""
    n1 = site.nodes["n1"]
    n1.meshctl("service", "create", "--name", "edge", "--mode", "global", "--constraint", "node.hostname!=n4", "--hostname", "{{.Node.Hostname}}",
               "-p", "mode=host,published=8081,target=8000", IMAGE)

    def passing() -> set[str]:
        return {n["Hostname"] for a in ADDRESSES for n in n1.get(f"/_mesh/addresses/{a}")["Nodes"] if n["State"] == "passing"}

    def connect_at_each_holder() -> None:
        for holder in "n1", "n2", "n3", "n4", "n1":
            site.move(holder)
            for address in ADDRESSES if holder != "n4" else ():
                site.client.wait_answer(address, 8081)
                tasks[stack.enter_context(site.client.connected(address, 8081, seconds=SECONDS))] = holder
            assert {s: host_of(s) for s in tasks} == tasks, holder

    tasks: dict[Socket, str] = {}
    with contextlib.ExitStack() as stack:
        connect_at_each_holder()
        for n in site.nodes.values():  # with a firewall, the drivers hand unknown packets to its rules
            n.run("nft", "table inet own { chain c { type filter hook forward priority 0; tcp dport 23 drop; }; }")
            stack.callback(n.run, "nft", "delete table inet own")
        connect_at_each_holder()
        site.nodes["n2"].stop()
        assert {s: host_of(s) for s in tasks} == tasks
        site.nodes["n2"].start()
        site.move("n4")
        site.move("n1")
        wait_for(lambda: passing() == {"n2", "n3"}, 90, "only the nodes with connections to ask for packets")
        assert {s: host_of(s) for s in tasks} == tasks
    wait_for(lambda: not passing(), 90, "no node to ask for packets")
    n1.meshctl("service", "rm", "edge")


def test_a_daemon_that_crashes_loses_nothing(site: Site) -> None:
    n3 = site.nodes["n3"]
    site.move("n3")
    with site.connections("e", "t", "n3") as opened:
        killed = time.monotonic()
        n3.stop(signal.SIGKILL)
        site.router.ip("neighbour flush dev eth0")
        for c in opened:
            c.echo()
        holds = n3.log().count("this node holds an address")
        n3.start(driver="nft")
        started = time.monotonic()
        # On a slow machine the daemon may be away for so long that another node takes over.
        wait_for(lambda: n3.log().count("this node holds an address") >= holds + 2 or started - killed > ABSENT_S / 2, 10,
                 "the new daemon to find its addresses")
        for address in ADDRESSES:
            site.wait_holder(address)
        for c in opened:
            c.echo()


def test_a_link_that_is_down_gives_it_up(site: Site) -> None:
    site.move("n4")
    site.switch.ip("link set n4-eth0 down")
    for address in ADDRESSES:
        wait_for(lambda: len(holders := site.on_link(address)) == 1 and "n4" not in holders, 10, f"{address} to leave n4")
    site.switch.ip("link set n4-eth0 up")
    with site.connections("e", "t"):
        pass


def test_addresses_of_other_machines_are_refused(site: Site) -> None:
    mac = json.loads(site.router.run("ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
    site.router.ip("address add 192.0.2.60/24 dev eth0", "address add 2001:db8:1::60/64 dev eth0")
    for address in "192.0.2.60", "2001:db8:1::60":
        assert mac in site.nodes["n1"].meshctl("address", "create", address, rc=1).stderr
        six = ["-6"] if family(address) == socket.AF_INET6 else []
        assert all(address not in n.run("ip", *six, "route", "show", "table", "local").stdout for n in site.nodes.values())


def test_nothing_is_left(site: Site) -> None:
    def traces(n: Machine) -> list[str]:
        seen = n.ip("address", "route show table all") + n.run("nft", "list", "tables").stdout
        settings = n.run("cat", *(f"/proc/sys/net/ipv4/conf/eth0/arp_{s}" for s in ("ignore", "announce"))).stdout.split()
        return [word for word in (*ADDRESSES, "_addr") if word in seen] + [s for s in settings if s != "0"]

    site.move("n3")
    assert len(traces(site.nodes["n3"])) == 5
    site.nodes["n3"].meshctl("swarm", "leave")
    wait_for(lambda: not traces(site.nodes["n3"]), 10, "a node that has left to have no trace of the addresses")
    for address in ADDRESSES:
        site.wait_holder(address)
        site.nodes["n1"].meshctl("address", "rm", address)
    for n in site.nodes.values():
        wait_for(lambda: not traces(n), 10, f"{n} to have no trace of the addresses")
