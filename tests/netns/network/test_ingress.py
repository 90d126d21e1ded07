# SPDX-License-Identifier: GPL-2.0-or-later
"""A task's interface on the ingress network: what other tasks reach there, and servers that answer by it.

    n1 (ebpf), n2 (nft) ── switch ── router ── client
    192.0.2.11, .12                            203.0.113.9
    2001:db8:1::11, ::12                       2001:db8:2::9
"""
import itertools
import shutil
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest
from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network, Place, Task, family, with_port
from meshlab import run, wait_for

FOUR, SIX = ["192.0.2.11", "192.0.2.12"], ["2001:db8:1::11", "2001:db8:1::12"]
PORTS = itertools.count(9000)

Call = tuple[Task, str, int, bool]  # the caller, an address, a port, and whether by UDP


@dataclass
class Site:
    cluster: Cluster
    nodes: dict[str, Machine]  # by driver
    client: Machine

    def udp_service(self, driver: str, *flags: str) -> tuple[Task, int]:
        """Returns a task whose published UDP port has no server yet."""
        port = next(PORTS)
        return self.cluster.service(f"udp{port}", self.nodes[driver], "-p", f"{port}:{port}/udp", *flags), port


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, client = network.lan(six=True)
        nodes = dict(zip(DRIVERS, (n1, n2)))
        for driver, node in nodes.items():
            node.start(driver=driver, wait=False)
        cluster = network.cluster({n1: FOUR[0], n2: FOUR[1]})
        cluster.overlay("inside", "--internal")
        cluster.overlay("routed", "--ipv6", "--subnet", "2001:db8:9::/64", "--opt", "mesh.routed=true")
        yield Site(cluster, nodes, client)


def is_answered(caller: Place, address: str, port: int, udp: bool) -> bool:
    if not udp:
        return caller.dial(address, port) != "dropped"
    try:
        return bool(caller.ask(address, port, udp=True, seconds=1))
    except TimeoutError:
        return False


def answered(calls: list[Call]) -> list[Call]:
    with ThreadPoolExecutor(len(calls)) as pool:
        return list(itertools.compress(calls, pool.map(lambda call: is_answered(*call), calls)))


def test_tasks_reach_only_public_ports_of_each_other(site: Site) -> None:
    """Each task has port 8000 for everybody, ECHO_PORT for 127.0.0.1 alone, and port 81 for nobody."""
    cluster = site.cluster
    places = {f"{name}-{driver}": node for driver, node in site.nodes.items() for name in ("shop", "blog")}
    public, private = ({name: next(PORTS) for name in places} for _ in range(2))
    for name, node in places.items():
        cluster.create(name, node, "-p", f"{public[name]}:8000", "-p", f"127.0.0.1:{private[name]}:{ECHO_PORT}",
                       *(["--network", "inside"] if name.startswith("blog") else []))
    tasks = {name: cluster.task(name) for name in places}
    pairs = [(tasks[f"blog-{a}"], tasks[f"shop-{b}"]) for a in DRIVERS for b in DRIVERS]

    def calls(port: int, udp: bool = False, six: bool = False) -> list[Call]:
        return [(caller, address, port, udp) for caller, called in pairs
                for address in (called.address("ingress", six), cluster.vip(called.name, "ingress", six))]

    for caller, address, port, _ in calls(8000):
        caller.wait_answer(address, port)
    closed = [call for six in (False, True) for port in (ECHO_PORT, 81) for call in calls(port, six=six)]
    closed += calls(8000, udp=True) + calls(8000, udp=True, six=True)
    closed += [(caller, called.address("ingress", six), private[called.name], False) for caller, called in pairs for six in (False, True)]
    assert not answered(closed)

    # A task of an internal network still calls the published ports of its node.
    for driver, address in zip(DRIVERS, FOUR):
        tasks[f"blog-{driver}"].wait_answer(address, public["shop-ebpf"])

    for driver in DRIVERS:
        cluster.manager.meshctl("service", "update", "-d", "--label-add", "mesh.publish.sources=203.0.113.0/24", f"shop-{driver}")
    numbers = [(caller, called.address("ingress", six), public[called.name], False) for caller, called in pairs for six in (False, True)]
    wait_for(lambda: not answered(calls(8000) + numbers), what="the ports to close")
    for driver, address in itertools.product(DRIVERS, FOUR):
        site.client.wait_answer(address, public[f"shop-{driver}"])


def echo_by_arrival(task: Task, port: int) -> None:
    """Sends each datagram back with the address and the interface at which it came."""
    s = task.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    s.bind(("::", port))

    def answer() -> None:
        data, arrival, _, client = s.recvmsg(65536, 64)
        s.sendmsg([data], arrival, 0, client)

    task.network.watch({s: answer})


def is_echoed(client: Place, address: str, port: int) -> bool:
    with client.connected(address, port, udp=True, seconds=1) as s:
        for data in b"short", b"long" * 700:
            s.send(data)
            assert s.recv(65536) == data
    return True


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_server_answers_by_the_arrival_interface(site: Site, driver: str) -> None:
    """On a routed network, the default route of IPv6 is on another interface too."""
    for flags in (), ("--network", "routed"):
        task, port = site.udp_service(driver, *flags)
        echo_by_arrival(task, port)
        for client, address in [*itertools.product([site.client], FOUR + SIX), (task.node, "127.0.0.1")]:
            wait_for(lambda: is_echoed(client, address, port), what=f"an answer from {with_port(address, port)}")
        assert len(task.ip("route show default").splitlines()) == 1  # scripts read their gateway there


@pytest.mark.long
def test_a_running_task_gets_the_route_for_such_answers(site: Site) -> None:
    task, port = site.udp_service("ebpf")
    echo_by_arrival(task, port)
    task.ip("route flush table default")
    task.node.stop()
    task.node.start()
    wait_for(lambda: is_echoed(site.client, FOUR[0], port), what="an answer")
    wait_for(lambda: all(n["Status"]["State"] == "ready" for n in site.cluster.manager.get("/nodes")), what="the nodes")


def need(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"probed for {program}: not installed")


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_http3_of_caddy(site: Site, driver: str, tmp_path: Path) -> None:
    need("caddy", "gtlsclient")
    task, port = site.udp_service(driver)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
        "-addext", "subjectAltName=DNS:localhost", "-keyout", f"{tmp_path}/key", "-out", f"{tmp_path}/cert")
    (tmp_path / "Caddyfile").write_text(f"{{\n admin off\n auto_https off\n}}\n:{port} {{\n tls {tmp_path}/cert {tmp_path}/key\n respond hello\n}}\n")
    task.spawn("env", "-i", f"HOME={tmp_path}", "caddy", "run", "--config", f"{tmp_path}/Caddyfile")

    def answers(address: str) -> bool:
        return "[:status: 200]" in site.client.run("gtlsclient", "--no-quic-dump", "--handshake-timeout=2s", "--exit-on-all-streams-close",
                                                   address, str(port), "https://localhost/", rc=None).stderr

    for address in FOUR + SIX:
        wait_for(lambda: answers(address), 20, f"an answer from {address}")


def tunnel_works(site: Site, command: list[str], server: str) -> None:
    """Runs the client's end of a VPN until the demo server has answered through it."""
    end = site.client.spawn(*command, stdout=subprocess.DEVNULL)
    try:
        wait_for(lambda: site.client.ask(server, 8000, source=server[:-1] + "2", seconds=1), 30, "an answer through the tunnel")
    finally:
        end.terminate()
        end.wait()


# Arguments: the own key, the peer's, the own address, the own port, and settings of the peer. It needs a /run of its own for the socket.
WIREGUARD_GO = """
mount -t tmpfs none /run
(
    until wg show wg0 >/dev/null 2>&1; do kill -0 $$ || exit; sleep 0.05; done
    wg set wg0 listen-port "$4" private-key "$1" peer "$(wg pubkey <"$2")" allowed-ips 198.51.100.0/24 $5
    ip addr add "$3/30" dev wg0
    ip link set wg0 mtu 1280 up
) &
exec wireguard-go -f wg0
"""


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_wireguard_go(site: Site, driver: str, tmp_path: Path) -> None:
    need("wireguard-go", "wg")
    for name in "server", "client":
        (tmp_path / name).write_text(run("wg", "genkey").stdout)
    script = ["unshare", "-m", "sh", "-c", WIREGUARD_GO, "sh"]
    task, port = site.udp_service(driver)
    task.spawn(*script, f"{tmp_path}/server", f"{tmp_path}/client", "198.51.100.1", str(port), stdout=subprocess.DEVNULL)
    for address in FOUR + SIX:
        tunnel_works(site, [*script, f"{tmp_path}/client", f"{tmp_path}/server", "198.51.100.2", "0", f"endpoint {with_port(address, port)}"], "198.51.100.1")


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_openvpn_with_multihome(site: Site, driver: str, tmp_path: Path) -> None:
    need("openvpn")
    run("openvpn", "--genkey", "secret", f"{tmp_path}/key")
    both = ["openvpn", "--dev", "tun", "--disable-dco", "--secret", f"{tmp_path}/key", "--cipher", "AES-256-CBC", "--float"]
    for address in FOUR + SIX:
        task, port = site.udp_service(driver)
        protocol = "udp6" if family(address) == socket.AF_INET6 else "udp4"
        task.spawn(*both, "--proto", protocol, "--multihome", "--lport", str(port), "--ifconfig", "198.51.100.1", "198.51.100.2", stdout=subprocess.DEVNULL)
        tunnel_works(site, [*both, "--nobind", "--remote", address, str(port), "--ifconfig", "198.51.100.2", "198.51.100.1"], "198.51.100.1")
