# SPDX-License-Identifier: GPL-2.0-or-later
"""Pairs of nodes on public links encrypt everything between them. A tap at the router reads the link of n2.

    n1 .11 ──┬── switch ── router ── n2 203.0.113.12
    n3 .13 ──┘ 198.51.100    └────── client 192.0.2.9
"""
import signal
import socket
import struct
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from machines import ECHO_PORT, Cluster, Machine, Network, Place, Task
from meshlab import PATIENCE, wait_for
from tap import TUNNEL_PORT, WIREGUARD_PORT, Tap

MARKER = b"password=k7Qm2"
ADDRESSES = {False: ("198.51.100.11", "203.0.113.12", "198.51.100.13"), True: ("2001:db8:1::11", "2001:db8:2::12", "2001:db8:1::13")}
IP_MTU, IPV6_MTU = 14, 24
CLIENT, FLOATING = "192.0.2.9", "198.51.100.50"


@dataclass
class Internet:
    n1: Machine
    n2: Machine
    n3: Machine
    router: Machine
    switch: Machine
    client: Machine
    tap: Tap


def internet(network: Network) -> Internet:
    n1, n2, n3, client = (network.machine(name) for name in ("n1", "n2", "n3", "client"))
    router, switch = network.router("router"), network.switch("switch")
    network.plug(router, "to-n1", "198.51.100.1/24 2001:db8:1::1/64", switch)
    for node, host in (n1, 11), (n3, 13):
        network.plug(node, "eth0", f"198.51.100.{host}/24 2001:db8:1::{host}/64", switch)
        node.gateway("198.51.100.1", "2001:db8:1::1")
    network.cable(router, "to-n2", "203.0.113.1/24 2001:db8:2::1/64", n2, "eth0", "203.0.113.12/24 2001:db8:2::12/64")
    n2.gateway("203.0.113.1", "2001:db8:2::1")
    network.cable(router, "to-client", "192.0.2.1/24 2001:db8:3::1/64", client, "eth0", f"{CLIENT}/24 2001:db8:3::9/64")
    client.gateway("192.0.2.1", "2001:db8:3::1")
    return Internet(n1, n2, n3, router, switch, client, Tap(router, "to-n2", MARKER))


def say(place: Place, address: str, port: int) -> bool:
    """Sends the marker to a task's ECHO_PORT, and returns whether it has come back."""
    with place.connected(address, port, seconds=2) as s:
        s.sendall(MARKER)
        return s.recv(100) == MARKER


def set_encryption(cluster: Cluster, mode: str) -> None:
    cluster.manager.meshctl("swarm", "update", f"--encrypt={mode}")


def mtus_of(task: Task, other: Task) -> set[int]:
    """Returns the largest packets that the task sends to the other one by both protocols, and to the outside."""
    def towards(address: str) -> int:
        with task.connected(address, 9, udp=True) as s:
            return s.getsockopt(socket.IPPROTO_IPV6, IPV6_MTU) if ":" in address else s.getsockopt(socket.IPPROTO_IP, IP_MTU)

    return {towards(address) for address in (other.address("net"), other.address("net", six=True), CLIENT)}


def tunnelled(vni: int, task: Task, network: str, source: Task) -> bytes:
    """Returns the payload of a tunnel's packet with a datagram from the source to port 9000 of the task."""
    here, there = (socket.inet_aton(t.address(network)) for t in (source, task))
    udp = struct.pack("!HHHH", 9000, 9000, 8 + len(b"forged"), 0) + b"forged"
    ip = struct.pack("!BBHIBBH", 0x45, 0, 20 + len(udp), 0, 64, socket.IPPROTO_UDP, 0) + here + there
    check = sum(struct.unpack("!10H", ip)) % 0xffff
    ip = ip[:10] + struct.pack("!H", 0xffff - check) + ip[12:]
    return struct.pack("!II", 0x08000000, vni << 8) + b"\x02\x42" + there + b"\x02\x42" + here + b"\x08\x00" + ip + udp


def send_as_nobody(node: Machine, device: str, source: str, goal: str, payload: bytes) -> None:
    """SO_NO_CHECK makes the packet look like those of the programs."""
    node.run("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", sys.executable, "-S", "-c", f"""import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, {device.encode()!r})
s.setsockopt(socket.SOL_SOCKET, 11, 1)
s.bind(({source!r}, 0))
s.sendto({payload!r}, ({goal!r}, {TUNNEL_PORT}))""")


def first_datagram(task: Task, sender: Task, network: str, before: socket.socket) -> bytes:
    """Returns the first datagram that `before` has got, after the sender has sent one of its own."""
    with sender.connected(task.address(network), 9000, udp=True) as s:
        s.send(b"honest")
    before.settimeout(5 * PATIENCE)
    return before.recv(100)


@pytest.mark.parametrize("six", [False, True], ids=["ipv4", "ipv6"])
def test_a_public_link_shows_nothing(network: Network, six: bool) -> None:
    net = internet(network)
    at1, at2, at3 = ADDRESSES[six]
    net.switch.offloads("n1-eth0", "none")
    cluster = network.cluster({net.n1: at1, net.n2: at2, net.n3: at3}, options=["--xdp", "on"])
    private = Tap(net.n3, "eth0", MARKER)
    cluster.overlay("net", "--ipv6")
    net.n1.meshctl("address", "create", FLOATING)
    cluster.create("far", net.n2, "--network", "net", "-p", f"7002:{ECHO_PORT}", "-p", "8002:8000/udp", "-l", f"mesh.egress={FLOATING}")
    cluster.create("near", net.n3, "--network", "net")
    here, far, near = cluster.service("here", net.n1, "--network", "net"), cluster.task("far"), cluster.task("near")

    for address in far.address("net"), far.address("net", six=True), cluster.vip("far", "net"), near.address("net"):
        wait_for(lambda: say(here, address, ECHO_PORT), 20, f"an answer from {address}")
    for place in net.client, net.n1:
        for address in ADDRESSES[False][0], ADDRESSES[True][0]:
            wait_for(lambda: say(place, address, 7002), 20, f"an answer for {place} from {address}")
    net.client.bulk(ADDRESSES[False][0], 7002)
    here.bulk(far.address("net"), ECHO_PORT, 4 << 20)
    assert net.client.wait_answer(ADDRESSES[False][0], 8002, udp=True, size=1400).host == "far"

    outside = net.client.serve(9000)
    assert far.wait_answer(CLIENT, outside).client == FLOATING
    with far.connected(CLIENT, outside, udp=True) as s:
        s.send(MARKER)
        assert s.recv(100).startswith(b"host=client")

    assert "no XDP" not in net.n1.log() or "(Linux 6.3)" in net.n1.log(), "only an old kernel refuses XDP on this veth"
    seen = net.tap.read()
    assert not seen.marked and not seen.frames[TUNNEL_PORT] and seen.frames[WIREGUARD_PORT], seen
    assert private.read().marked[TUNNEL_PORT], "nodes of one subnet keep the plain tunnel"


def test_only_programs_send_and_a_pair_never_falls_back(network: Network) -> None:
    net = internet(network)
    at1, at2, at3 = ADDRESSES[False]
    cluster = network.cluster({net.n1: at1})
    set_encryption(cluster, "never")
    net.n2.start()
    net.n2.load_images()
    cluster.join(net.n2, at2)
    cluster.overlay("net")
    cluster.create("far", net.n2, "--network", "net")
    here, far = cluster.service("here", net.n1, "--network", "net"), cluster.task("far")
    wait_for(lambda: say(here, far.address("net"), ECHO_PORT), 20, "an answer")
    vni = int(net.n1.get("/networks/net")["Options"]["com.docker.network.driver.overlay.vxlanid_list"])
    forged = tunnelled(vni, far, "net", here)

    with far.socket(kind=socket.SOCK_DGRAM) as listener:
        listener.bind(("", 9000))
        listener.settimeout(5 * PATIENCE)
        send_as_nobody(net.n1, "eth0", at1, at2, forged)
        assert listener.recv(100) == b"forged", "the plain tunnel trusts the node's address"

        set_encryption(cluster, "auto")
        send_as_nobody(net.n1, "meshwg", at1, at2, forged)
        assert first_datagram(far, here, "net", listener) == b"honest"
        drops = net.n2.drops("clear")
        send_as_nobody(net.n1, "eth0", at1, at2, forged)
        wait_for(lambda: net.n2.drops("clear") > drops, 10, "n2 to refuse the packet in clear")
        assert first_datagram(far, here, "net", listener) == b"honest"

    # The change of the driver takes from the kernel all that it knew, as a reboot does.
    net.tap.read()
    net.n1.stop(signal.SIGKILL)
    net.n1.start(driver="nft")
    wait_for(lambda: "cannot" in net.n1.meshctl("node", "inspect", "--pretty", "n1").stdout, 20, "n1 to have the nft driver")
    with here.connected(far.address("net"), 9000, udp=True) as s:
        s.send(MARKER)
    with pytest.raises(OSError):
        say(here, far.address("net"), ECHO_PORT)
    assert not net.tap.read().marked
    assert "meshwg" not in net.n1.ip("link")

    set_encryption(cluster, "never")
    wait_for(lambda: say(here, far.address("net"), ECHO_PORT), 20, "an answer in clear")
    assert net.tap.read().marked[TUNNEL_PORT]


@contextmanager
def steady_clients(here: Task, far: Task, client: Machine, node: str) -> Iterator[None]:
    """Keeps two connections busy with full packets, and sends datagrams of the first MTU. None may be lost."""
    ended = threading.Event()
    errors: list[OSError] = []

    def echo(place: Place, address: str, port: int) -> None:
        with place.connected(address, port, seconds=5 * PATIENCE) as s:
            while not ended.wait(0.02):
                s.sendall(b"x" * 8000)
                if s.recv(8000, socket.MSG_WAITALL) == b"":
                    raise ConnectionError(f"{address} has closed the connection")

    def datagrams() -> None:
        while not ended.wait(0.02):
            here.ask(far.address("net"), 8000, udp=True, size=1422, seconds=5 * PATIENCE)
            client.ask(node, 8002, seconds=5 * PATIENCE)

    def guarded(job: Callable[..., None], *args: object) -> None:
        try:
            job(*args)
        except OSError as e:
            errors.append(e)

    jobs = [(echo, here, far.address("net"), ECHO_PORT), (echo, client, node, 7002), (datagrams,)]
    threads = [threading.Thread(target=guarded, args=job) for job in jobs]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ended.set()
        for thread in threads:
            thread.join()
    assert not errors


@contextmanager
def download(task: Task, server: Machine) -> Iterator[Callable[[], None]]:
    """The task connects to the server. Yields a function that has the server send it one packet of the first size."""
    with server.socket() as listener:
        listener.bind((CLIENT, 9001))
        listener.listen()
        with task.connected(CLIENT, 9001, seconds=5 * PATIENCE) as s, listener.accept()[0] as served:
            size = served.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG)

            def goes_on() -> None:
                served.sendall(b"x" * size)
                assert len(s.recv(size)) == size

            yield goes_on


def test_changes_of_the_setting_lose_nothing(network: Network) -> None:
    net = internet(network)
    at1, at2, _ = ADDRESSES[False]
    cluster = network.cluster({net.n1: at1, net.n2: at2})
    set_encryption(cluster, "never")
    cluster.overlay("net", "--ipv6")
    cluster.create("far", net.n2, "--network", "net", "-p", f"7002:{ECHO_PORT}", "-p", "8002:8000")
    here, far = cluster.service("here", net.n1, "--network", "net"), cluster.task("far")
    here.wait_answer(far.address("net"), 8000, udp=True)
    net.client.wait_answer(at1, 8002)

    net.router.nft("table ip quiet { chain through { type filter hook forward priority 0; ip protocol icmp drop; }; }")
    with steady_clients(here, far, net.client, at1), download(far, net.client) as goes_on:
        for mode, mtu in ("auto", 1370), ("always", 1370), ("never", 1450), ("always", 1370):
            set_encryption(cluster, mode)
            net.tap.read()
            assert say(here, far.address("net"), ECHO_PORT)
            assert bool(net.tap.read().marked) == (mode == "never")
            assert mtus_of(here, far) == mtus_of(far, here) == {mtu}
            goes_on()

        net.n2.stop()
        assert say(here, far.address("net"), ECHO_PORT)
        net.n2.start()
        wait_for(lambda: net.n1.get("/nodes/n2")["Status"]["State"] == "ready", 20, "n2 to be back")
        assert say(here, far.address("net"), ECHO_PORT)
        wait_for(lambda: "taken over from before tasks=1" in net.n2.log() and mtus_of(far, here) == {1370}, 20, "n2 to have its task again")
        goes_on()

    seen = net.tap.read()
    assert not seen.marked and not seen.frames[TUNNEL_PORT], seen
    assert [cluster.task(t.name).container for t in (here, far)] == [here.container, far.container]
