# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl port-forward through a unix socket; test_remote.py has TLS and ssh.

    laptop ── n1 (manager, eBPF) ── n2 (nft; the task of "db", on an internal network)
"""
import select
import socket
import struct
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest
from forwarded import SECONDS, Forwarder, listener, rest, send_and_end
from machines import ECHO_PORT, Cluster, Machine, Network
from meshlab import IMAGE, MESHCTL, wait_for


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    laptop: Machine

    def forward(self, target: str, *ports: str, via: Machine | None = None) -> Forwarder:
        return Forwarder(self.laptop, {**self.n1.network.env, "DOCKER_HOST": f"unix://{(via or self.n1).sock}"}, target, *ports)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, laptop = network.lan(six=True)
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        cluster.overlay("back", "--internal")
        cluster.create("db", n2, "--network", "back")
        cluster.task("db")
        yield Site(cluster, n1, n2, laptop)


def test_a_program_is_found_at_any_address(site: Site) -> None:
    task, forwarder = site.cluster.task("db"), site.forward("db", "5432")
    for address in "127.0.0.1", "127.0.0.2", "::1", "::", "0.0.0.0", task.address("back"):
        with listener(task, address, 5432) as server, forwarder.ends(server) as (client, program):
            send_and_end(program, client)
            send_and_end(client, program)
    assert site.n1.dial("203.0.113.9", forwarder.local["5432"]) == "refused"
    assert forwarder.stop() == ""


def test_many_clients_of_several_ports(site: Site) -> None:
    def sockets() -> int:
        return sum(fd.is_socket() for n in (site.n1, site.n2) if n.daemon for fd in Path(f"/proc/{n.daemon.pid}/fd").iterdir())

    forwarder, before = site.forward("db", "8000", "8000/udp"), sockets()
    with ThreadPoolExecutor(50) as pool:
        assert set(pool.map(forwarder.host, ["8000", "8000/udp"] * 50)) == {"db"}
    assert forwarder.stop() == ""
    wait_for(lambda: sockets() < before + 25, 10, "the daemons to close the connections")
    assert site.forward("db", "8000", via=site.n2).host() == "db"


def test_a_slow_reader_holds_up_only_its_writer(site: Site) -> None:
    forwarder = site.forward("db", "5433", "8000")
    with listener(site.cluster.task("db"), "127.0.0.1", 5433) as server, forwarder.ends(server) as ends:
        sent = dict.fromkeys(ends, 0)
        while writable := select.select([], ends, [], 0.3)[1]:
            sent[writable[0]] += writable[0].send(bytes(1 << 16))
            assert max(sent.values()) < 100 << 20
        assert forwarder.host() == "db"
        for writer, reader in ends, ends[::-1]:
            writer.shutdown(socket.SHUT_WR)
            assert len(rest(reader)) == sent[writer]


def test_a_reset_reaches_the_other_end(site: Site) -> None:
    forwarder = site.forward("db", "5434")
    with listener(site.cluster.task("db"), "127.0.0.1", 5434) as server:
        for who in 0, 1:
            with forwarder.ends(server) as ends:
                ends[who].sendall(b"last")
                ends[who].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                ends[who].close()
                assert ends[not who].recv(4) == b"last"
                with pytest.raises(ConnectionResetError):
                    ends[not who].recv(1)


def test_what_port_forward_refuses(site: Site) -> None:
    def said(*args: str, rc: int = 1) -> str:
        return site.laptop.run(MESHCTL, "-H", f"unix://{site.n1.sock}", "port-forward", *args, rc=rc).stderr

    for port in "0", "65536", "1:2:3", "80/sctp", "http", "80:", "80/udp:80":
        assert "is no port" in said("db", port, rc=125)
    assert "no service of that name" in said("nope", "80")
    with listener(site.laptop, "::1", 8080):
        assert "cannot listen on [::1]:8080" in said("db", "8080:80")
    forwarder = site.forward("db", "81")
    with pytest.raises(ConnectionResetError):
        forwarder.host("81")
    assert "listens on port 81/tcp; it listens on " in forwarder.line()


@pytest.mark.long
def test_new_connections_follow_updates_and_restarts(site: Site) -> None:
    site.cluster.create("app", site.n2)
    site.cluster.task("app")
    forwarder = site.forward("app", "8000", "8000/udp", str(ECHO_PORT))
    site.n1.meshctl("service", "update", "-d", "--hostname", "moved", "--constraint-rm", "node.hostname==n2", "--constraint-add", "node.hostname==n1", "app")
    wait_for(lambda: forwarder.host() == "moved", 30, "the new task")
    assert forwarder.host("8000/udp") == "moved"
    with site.laptop.connected("127.0.0.1", forwarder.local[str(ECHO_PORT)], seconds=SECONDS) as s:
        assert s.send(b"x") and s.recv(1) == b"x"
        site.n1.stop()
        with pytest.raises(ConnectionResetError):
            s.recv(1)
    site.n1.start()
    assert forwarder.host() == "moved"


@pytest.mark.long
def test_a_connection_wakes_a_service_and_keeps_it_awake(site: Site) -> None:
    def wait_asleep(name: str) -> None:
        wait_for(lambda: not site.n1.get(f"/services/{name}")["Autoscale"]["Target"], 30, f"{name} to sleep")

    site.cluster.create("nap", site.n2, "--network", "back", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=2s")
    forwarder = site.forward("nap", str(ECHO_PORT))
    site.cluster.task("nap")
    wait_asleep("nap")
    with site.laptop.connected("127.0.0.1", forwarder.local[str(ECHO_PORT)], seconds=SECONDS) as s:
        assert s.send(b"x") and s.recv(1) == b"x"
        site.cluster.create("later", site.n2, "--network", "back", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=6s")
        site.cluster.task("later")
        wait_asleep("later")
        assert s.send(b"y") and s.recv(1) == b"y"
    wait_asleep("nap")


@pytest.mark.long
def test_containers_and_pods_are_reached(site: Site) -> None:
    for network in "bridge", "none", "host":
        site.n1.meshctl("run", "-d", "--name", f"on-{network}", "--hostname", network, "--network", network, IMAGE)
        assert site.forward(f"on-{network}", "8000").host() == network
    site.cluster.create("main", site.n2, "--label", "mesh.pod=both")
    site.cluster.create("side", site.n2, "--label", "mesh.pod=both", command=["sleep", "1000"])
    for name in "main", "side":
        site.cluster.task(name)
    assert site.forward("side", "8000").host() == "main"
