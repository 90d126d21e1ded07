# SPDX-License-Identifier: GPL-2.0-or-later
"""Published ports on IPv6 and on single addresses, the source address of a network, and /health/PORT.

    n1, n2 eth0 ── switch ── router ── client       n1 also has 192.0.2.21 and 2001:db8:1::21
    192.0.2.11, .12                    203.0.113.9   n2 has IPv6 switched off
    2001:db8:1::11                     2001:db8:2::9
"""
import json
import os
import socket
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network, Place
from meshlab import IMAGE, run, wait_for

N1, N1_OTHER, N2, CLIENT = "192.0.2.11", "192.0.2.21", "192.0.2.12", "203.0.113.9"
N1_SIX, N1_OTHER_SIX, CLIENT_SIX = "2001:db8:1::11", "2001:db8:1::21", "2001:db8:2::9"
OPTIONS = ["--metrics-addr", "0.0.0.0:9323"]
FOUR = 9000  # where a program listens on IPv4 only
CLIENT_PROXIED = "253.188.219.129"  # what it sees in place of CLIENT_SIX


@dataclass
class Site:
    driver: str
    cluster: Cluster
    n1: Machine
    n2: Machine
    client: Machine

    def run(self, name: str, *flags: str) -> Place:
        """Starts a container on n1."""
        self.n1.meshctl("run", "-d", "--name", name, "--hostname", name, *flags, IMAGE)
        return Place(self.n1.network, name, f"/proc/{self.n1.get(f'/containers/{name}/json')['State']['Pid']}/ns/net")


@pytest.fixture(scope="module", params=DRIVERS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, client = network.lan(six=True)
        n1.ip(f"addr add {N1_OTHER}/24 dev eth0", f"addr add {N1_OTHER_SIX}/64 dev eth0")
        n2.sysctl("net.ipv6.conf.all.disable_ipv6=1", "net.ipv6.conf.default.disable_ipv6=1")
        yield Site(request.param, network.cluster({n1: N1, n2: N2}, request.param, OPTIONS), n1, n2, client)


def echo_on_ipv4(place: Place) -> set[str]:
    """Sends back what comes to port FOUR: a datagram at once, a stream when it has ended. The result collects the clients."""
    clients: set[str] = set()
    tcp, udp = place.socket(), place.socket(kind=socket.SOCK_DGRAM)
    for s in tcp, udp:
        s.bind(("0.0.0.0", FOUR))
    tcp.listen()

    def serve(connection: socket.socket) -> None:
        with connection:
            clients.add(connection.getpeername()[0])
            connection.settimeout(60)
            connection.sendall(b"".join(iter(lambda: connection.recv(65536), b"")))

    def answer() -> None:
        data, client = udp.recvfrom(65536)
        clients.add(client[0])
        udp.sendto(data, client)

    place.network.watch({tcp: lambda: threading.Thread(target=serve, args=(tcp.accept()[0],), daemon=True).start(),
                         udp: answer})
    return clients


def finish_echo(s: socket.socket, size: int) -> bool:
    data = os.urandom(size)
    s.sendall(data)
    s.shutdown(socket.SHUT_WR)
    return b"".join(iter(lambda: s.recv(65536), b"")) == data


def wait_echoes(client: Place, address: str, port: int) -> None:
    def stream() -> bool:
        with client.connected(address, port) as s:
            return finish_echo(s, 1 << 20)

    def datagram() -> bool:
        with client.connected(address, port, udp=True, seconds=1) as s:
            return all(s.send(word) and s.recv(100) == word for word in (b"ping", b"again"))

    wait_for(stream, 15, f"an echo from {address} port {port}")
    wait_for(datagram, 15, f"a datagram from {address} port {port}")


def proxies(place: Place) -> list[Path]:
    """The processes mesh-proxy in the place's network namespace."""
    wanted = os.readlink(place.netns)
    found = [Path("/proc", pid) for pid in run("pgrep", "-x", "mesh-proxy", rc=None).stdout.split()]
    return [p for p in found if run("readlink", f"{p}/ns/net", rc=None).stdout.strip() == wanted]


def wait_refused(client: Place, address: str, port: int) -> None:
    wait_for(lambda: client.dial(address, port) == "refused", 10, f"{address} to refuse port {port}")


def test_a_new_cluster_publishes_on_ipv6(site: Site) -> None:
    """The task is on the node without IPv6."""
    task = site.cluster.service("six", site.n2, "-p", "8001:8000", "-p", "8001:8000/udp", "-p", f"8002:{FOUR}", "-p", f"8002:{FOUR}/udp")
    for udp in False, True:
        assert site.client.wait_answer(N1_SIX, 8001, udp).client == CLIENT_SIX
        assert site.client.wait_answer(N2, 8001, udp).client == CLIENT
    assert not proxies(task), "its program listens on both protocols"
    assert site.client.dial(N1_SIX, 8002) != "open"

    clients = echo_on_ipv4(task)
    wait_echoes(site.client, N1_SIX, 8002)
    assert clients == {CLIENT_PROXIED}
    assert site.client.ask(N1_SIX, 8001).client == CLIENT_SIX
    [proxy] = proxies(task)
    assert {"Uid:\t65529\t65529\t65529\t65529", "Seccomp:\t2"} <= set((proxy / "status").read_text().splitlines())

    with site.client.connected(N1_SIX, 8002) as s:
        site.n2.stop()
        wait_echoes(site.client, N1_SIX, 8002)
        site.n2.start(*OPTIONS, driver=site.driver)
        wait_for(lambda: site.n2.log().count("taken over from before") == 2, 20, "the daemon to take its task over")
        assert finish_echo(s, 10)
    assert proxies(task) == [proxy]

    # The program can still take the port on IPv6, and sees its clients then.
    with task.socket(socket.AF_INET6) as late:
        late.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        late.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        late.bind(("::", FOUR))
        late.listen()
        late.settimeout(0.2)

        def accepted() -> str:
            with site.client.connected(N1_SIX, 8002):
                connection, peer = late.accept()
                connection.close()
                return str(peer[0])

        assert wait_for(accepted, 15, "a client at the program's own socket") == CLIENT_SIX
    site.n1.meshctl("service", "rm", "six")
    wait_for(lambda: not proxy.exists() or "State:\tZ" in (proxy / "status").read_text(), 20, "the proxy to end with its task")


def test_ports_of_a_node_are_on_ipv6(site: Site) -> None:
    box = site.run("box", "-p", "8011:8000", "-p", f"8012:{FOUR}", "-p", f"8012:{FOUR}/udp", "-p", "0.0.0.0:8013:8000")
    clients = echo_on_ipv4(box)
    site.cluster.overlay("plain")
    site.cluster.create("host", site.n1, "--network", "plain", "-p", "mode=host,published=8014,target=8000")
    site.cluster.create("both", site.n1, "-p", "8015:8000", "-p", "mode=host,published=8016,target=8000")
    assert site.client.wait_answer(N1_SIX, 8011).client == CLIENT_SIX
    assert site.n1.ask("::1", 8011).host == "box"
    wait_echoes(site.client, N1_SIX, 8012)
    assert clients == {CLIENT_PROXIED}
    assert site.client.ask(N1, 8013).host == "box"
    assert site.client.dial(N1_SIX, 8013) == "refused"
    for port in 8014, 8015, 8016:
        assert site.client.wait_answer(N1_SIX, port).client == CLIENT_SIX


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_machine_alone_and_a_small_mtu(network: Network, driver: str) -> None:
    n1, _, client = network.lan(nodes=1, six=True)
    n1.start(driver=driver)
    n1.load_images()
    n1.meshctl("run", "-d", "-p", "8011:8000", IMAGE)
    assert client.wait_answer(N1_SIX, 8011).client == CLIENT_SIX
    with client.connected(N1_SIX, 8011) as s:
        n1.stop()
        n1.start(driver=driver)
        wait_for(lambda: n1.log().count("taken over from before") == 2, 20, "the daemon to take its container over")
        s.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert s.recv(12).endswith(b"200")
    n1.ip("link set eth0 mtu 1280")  # the tunnel leaves less than IPv6 needs
    Cluster(n1, N1).service("web", n1, "-p", "8001:8000")
    assert client.wait_answer(N1, 8001).host == "web"
    client.wait_answer(N1, 8011)
    wait_refused(client, N1_SIX, 8001)


def test_ipv6_is_turned_on_while_services_run(site: Site) -> None:
    site.n1.meshctl("network", "update", "--ipv6=false", "ingress")
    task = site.cluster.service("old", site.n2, "-p", "8021:8000", "-p", f"8022:{ECHO_PORT}")
    site.run("older", "-p", "8023:8000")
    site.client.wait_answer(N1, 8021)
    site.client.wait_answer(N1, 8023)
    for port in 8021, 8023:
        wait_refused(site.client, N1_SIX, port)
    wait_for(lambda: site.client.dial(N1, 8022) == "open", 10, "the echo port")
    with site.client.connected(N1, 8022) as s:
        site.n1.meshctl("network", "update", "--ipv6", "ingress")
        for port in 8021, 8023:
            assert site.client.wait_answer(N1_SIX, port).client == CLIENT_SIX
        s.sendall(b"still")
        assert s.recv(10) == b"still"
    assert site.cluster.task("old").container == task.container
    site.cluster.overlay("other")
    assert "only the ingress network" in site.n1.meshctl("network", "update", "--ipv6", "other", rc=1).stderr


def test_a_network_names_its_source_address(site: Site) -> None:
    option = "com.docker.network.host_ipv4="
    assert "is no IPv4 address" in site.n1.meshctl("network", "create", "-d", "bridge", "-o", option + "::1", "mail", rc=1).stderr
    assert not site.n1.meshctl("network", "create", "-d", "bridge", "-o", option + N1_OTHER, "mail").stderr
    mail, task, port = site.run("mail", "--network", "mail"), site.cluster.service("out", site.n1), site.client.serve(9100)
    for udp in False, True:
        assert mail.wait_answer(CLIENT, port, udp).client == N1_OTHER
    assert task.wait_answer(CLIENT, port).client == N1
    site.n1.meshctl("network", "create", "-d", "bridge", "-o", option + N1_OTHER, "docker_gwbridge")
    wait_for(lambda: task.ask(CLIENT, port).client == N1_OTHER, 10, "the task to leave from the other address")
    site.n1.meshctl("network", "rm", "docker_gwbridge")
    wait_for(lambda: task.ask(CLIENT, port).client == N1, 10, "the task to leave from the first address")


def test_health_says_whether_the_node_would_serve(site: Site) -> None:
    def wait_health(address: str, port: int, status: int) -> None:
        def answers() -> bool:
            with site.client.connected(address, 9323) as s:
                s.sendall(f"GET /health/{port} HTTP/1.1\r\n\r\n".encode())
                return s.recv(100).split()[1] == str(status).encode()

        wait_for(answers, 20, f"{status} from {address} for port {port}")

    site.cluster.create("near", site.n2, "-p", "8031:8000", "--label", "mesh.publish.local=require")
    site.cluster.create("nap", site.n2, "-p", "8032:8000", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=1s")
    wait_health(N2, 8031, 200)
    wait_for(lambda: site.n1.get("/services/nap").get("Scale", {}).get("Replicas", 0) == 0 and
             not [t for t in site.n1.get("/tasks?filters=" + json.dumps({"service": ["nap"]}, separators=(",", ":")))
                  if t["DesiredState"] == "running" or t["Status"]["State"] == "running"], 30, "the service to sleep")
    wait_health(N1, 8031, 503)
    for address in N1, N2:
        wait_health(address, 8032, 200)
    site.n1.meshctl("service", "update", "-d", "--label-rm", "mesh.publish.local", "near")
    wait_health(N1, 8031, 200)


def test_health_waits_until_the_node_has_its_ports(network: Network) -> None:
    """Without its stored state and its manager, the node stays as it is for a moment after each boot."""
    n1, n2, _, client = network.lan()
    network.cluster({n1: N1, n2: N2}, "nft", OPTIONS)

    def health() -> bytes:
        with client.connected(N2, 9323) as s:
            s.sendall(b"GET /health HTTP/1.1\r\n\r\n")
            return s.recv(1000)

    def restart(*removed: Path) -> None:
        n2.stop()
        for path in removed:
            path.unlink()
        n2.start(*OPTIONS, driver="nft")

    wait_for(lambda: b" 200 " in health(), 20, "the node to forward")
    n1.stop()
    restart()
    wait_for(lambda: b" 200 " in health(), 20, "the node to forward without a manager")

    restart(n2.folder / "state/dataplane.state")
    assert b" 503 " in wait_for(lambda: b"is starting" in (said := health()) and said, 20, "the data plane to be up")
    n1.start(*OPTIONS, driver="nft")
    wait_for(lambda: b" 200 " in health(), 30, "the node to forward again")


def test_services_share_a_port(site: Site) -> None:
    def on(*addresses: str) -> list[str]:
        return [flag for a in addresses for protocol in ("tcp", "udp") for flag in ("-p", f"{a}:8041:8000/{protocol}")]

    site.cluster.create("one", site.n2, *on(N1, f"[{N1_SIX}]"), "-p", "8042:8000")
    site.cluster.create("two", site.n2, *on(N1_OTHER, f"[{N1_OTHER_SIX}]"))
    site.cluster.create("three", site.n2, *on("127.0.0.1"))
    for address, name in (N1, "one"), (N1_SIX, "one"), (N1_OTHER, "two"), (N1_OTHER_SIX, "two"):
        for udp in False, True:
            answer = site.client.wait_answer(address, 8041, udp)
            assert (answer.host, answer.client) == (name, CLIENT_SIX if ":" in address else CLIENT)
        assert site.n1.ask(address, 8041).host == name
    for node in site.n1, site.n2:
        assert node.wait_answer("127.0.0.1", 8041).host == "three"
    assert site.client.wait_answer(N2, 8042).host == "one"
    assert site.client.dial(N2, 8041) == "refused"
    for flags in ["-p", "8041:8000"], ["-p", f"{N1}:8041:8000"], ["-p", "0.0.0.0:8041:8000"]:
        assert "already in use" in site.n1.meshctl("service", "create", "-d", *flags, IMAGE, rc=1).stderr
        assert "already allocated" in site.n1.meshctl("run", "-d", "--rm", *flags, IMAGE, rc=1).stderr
    assert "already in use" in site.n1.meshctl("service", "update", "-d", "--label-rm", "mesh.publish.addresses", "two", rc=1).stderr

    site.n1.meshctl("service", "rm", "two")
    wait_refused(site.client, N1_OTHER, 8041)
    site.run("four", *on(N1_OTHER))
    assert site.client.wait_answer(N1_OTHER, 8041).host == "four"
    assert site.client.ask(N1, 8041).host == "one"

    site.n1.meshctl("service", "update", "-d", "--publish-add", f"{N2}:8042:8000", "one")
    wait_refused(site.client, N1, 8042)
    assert site.client.wait_answer(N2, 8042).host == "one"
    assert site.client.wait_answer(N1, 8041).host == "one"
    site.n1.meshctl("service", "update", "-d", "--publish-rm", f"{N1}:8041:8000", "one")
    wait_refused(site.client, N1, 8041)
    assert site.client.wait_answer(N1_SIX, 8041).host == site.client.wait_answer(N1, 8041, udp=True).host == "one"


def test_a_port_beside_a_listener_on_another_address(site: Site) -> None:
    with site.n1.socket(kind=socket.SOCK_DGRAM) as udp, site.n1.socket(socket.AF_INET6) as tcp, site.n2.socket() as elsewhere:
        for s, address in (udp, "127.0.0.53"), (tcp, N1_OTHER_SIX), (elsewhere, "0.0.0.0"):
            s.bind((address, 53))
        tcp.listen()
        elsewhere.listen()
        wait_for(lambda: sum(p["Port"] == 53 for n in ("n1", "n2") for p in site.n1.get(f"/_mesh/nodes/{n}")["HostPorts"]) == 3, 20, "the listeners")
        for flag in "53:8000/udp", "127.0.0.53:53:8000/udp", f"[{N1_OTHER_SIX}]:53:8000", f"{N2}:53:8000":
            assert "already in use" in site.n1.meshctl("service", "create", "-d", "-p", flag, IMAGE, rc=1).stderr
        site.cluster.create("dns", site.n2, *(f"-p{a}:53:8000/{p}" for a in (N1, f"[{N1_SIX}]") for p in ("tcp", "udp")))
        site.run("resolver", "-p", f"{N1_OTHER}:53:8000", "-p", f"{N1_OTHER}:53:8000/udp")
        for address, name in (N1, "dns"), (N1_SIX, "dns"), (N1_OTHER, "resolver"):
            assert {site.client.wait_answer(address, 53, datagram).host for datagram in (False, True)} == {name}
        with site.n1.connected("127.0.0.53", 53, udp=True) as s:
            s.send(b"own")
        udp.settimeout(10)
        assert udp.recv(10) == b"own"
        assert site.client.dial(N1_OTHER_SIX, 53) == site.client.dial(N2, 53) == "open"
        assert "has the published port" not in site.n1.meshctl("why", "dns", rc=None).stdout


def test_containers_share_a_port(site: Site) -> None:
    site.run("left", "-p", f"{N1}:8051:8000", "-p", "127.0.0.1:8052:8000")
    site.run("right", "-p", f"[{N1_SIX}]:8051:8000", "-p", "127.0.0.2:8052:8000")
    site.cluster.create("beside", site.n2, "-p", f"{N1_OTHER}:8051:8000")
    for address, name in (N1, "left"), (N1_SIX, "right"), (N1_OTHER, "beside"):
        assert site.client.wait_answer(address, 8051).host == name
    assert [site.n1.ask(a, 8052).host for a in ("127.0.0.1", "127.0.0.2")] == ["left", "right"]
    assert site.client.dial(N1, 8052) == site.client.dial(N1_OTHER_SIX, 8051) == "refused"
    assert "already allocated" in site.n1.meshctl("run", "-d", "--rm", "-p", f"{N1}:8051:8000", IMAGE, rc=1).stderr


def test_the_node_chooses_a_host_port_for_each_task(site: Site) -> None:
    n1 = site.n1
    site.cluster.create("free", n1, "--replicas", "2", "--hostname", "free{{.Task.Slot}}", "-p", "mode=host,target=8000", "-p", "mode=host,target=8000,protocol=udp")
    service = n1.get("/services/free")["ID"]

    def reported() -> dict[tuple[int, bool], str]:
        ports = {(p["PublishedPort"], p["Protocol"] == "udp"): f"free{t['Slot']}" for t in n1.get("/tasks") if t["ServiceID"] == service
                 for p in t["Status"]["PortStatus"].get("Ports", [])}
        assert len(ports) == 4, ports
        return ports

    ports = wait_for(reported, 30, "a port for each task and protocol")
    for (port, udp), host in ports.items():
        assert site.client.wait_answer(N1, port, udp).host == n1.ask("127.0.0.1", port, udp).host == host
    assert site.client.dial(N1, 8000) == "refused"
    port = next(port for port, udp in ports if not udp)
    assert f":{port}->8000/tcp" in n1.meshctl("ps").stdout
    assert "by container 'free." in n1.meshctl("service", "create", "-d", "-p", f"{port}:8000", IMAGE, rc=1).stderr
    n1.meshctl("service", "rm", "free")
