# SPDX-License-Identifier: GPL-2.0-or-later
"""The tasks of a drill reach nothing outside their cluster, and clients still reach them.

    n1 (ebpf), n2 (nft) ── router ── client

n1 restores its own state as a drill, and n2 joins that."""
import contextlib
import itertools
import select
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from machines import DRIVERS, Cluster, Machine, Network, Task
from meshlab import wait_for
from restic_server import Restic

CLIENT = "203.0.113.9", "2001:db8:2::9"
PASSPHRASE = {"X-Mesh-Passphrase": "bG9uZyBlbm91Z2ggdG8gcGFzcw=="}


def begin_drill(node: Machine, address: str, repo: Restic) -> Cluster:
    Cluster(node, address)
    node.meshctl("backup", "configure", *repo.flags)
    status, state = node.raw("GET", "/_mesh/swarm/backup", headers=PASSPHRASE)
    assert status == 200
    node.meshctl("swarm", "leave", "--force")
    status, answer = node.raw("POST", f"/_mesh/swarm/drill?backup=2027-01-01T03:00:00Z&advertiseAddr={address}", state, PASSPHRASE)
    assert status == 200, answer
    return Cluster(node, address, init=False)


def reaches(task: Task, address: str, port: int, udp: bool) -> bool:
    with contextlib.suppress(OSError):
        return bool(task.ask(address, port, udp, seconds=1))
    return False


def forwards_names(task: Task, node: Machine) -> bool:
    with node.socket(kind=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        task.exec("timeout", "1", "nslookup", "pay.example.org", rc=None)
        return bool(select.select([server], [], [], 0)[0])


@pytest.mark.long
def test_the_tasks_of_a_drill_answer_clients_and_call_nobody(network: Network, tmp_path: Path) -> None:
    n1, n2, _, client = network.lan(six=True)
    hosts = {n1: 11, n2: 12}
    for node, driver in zip(hosts, DRIVERS):
        node.start(driver=driver)
        node.load_images()
    cluster = begin_drill(n1, "192.0.2.11", Restic(tmp_path))
    cluster.join(n2, "192.0.2.12")
    cluster.overlay("net", "--ipv6")

    shown: dict[str, tuple[Machine, int]] = {}
    for port, (node, on, mode) in enumerate(itertools.product(hosts, ((), ("--network", "net")), ("ingress", "host")), 8100):
        cluster.create(f"app{port}", node, *on, "-p", f"mode={mode},published={port},target=8000")
        shown[f"app{port}"] = node, port
    cluster.create("direct", n1, "--network", "host")
    outside = client.serve(9000)

    def ways_out() -> list[object]:
        ways = list(itertools.product(map(cluster.task, shown), CLIENT, [outside], (False, True)))
        with ThreadPoolExecutor(len(ways)) as pool:
            return list(itertools.compress(ways, pool.map(reaches, *zip(*ways))))

    def check_confined() -> None:
        for name, (node, port) in shown.items():
            for address in f"192.0.2.{hosts[node]}", f"2001:db8:1::{hosts[node]}":
                assert client.wait_answer(address, port).host == name
            assert not forwards_names(cluster.task(name), node)
        assert ways_out() == []

    check_confined()
    assert cluster.task("app8102").wait_answer(cluster.vip("app8106", "net"), 8000).host == "app8106"
    assert "it is on the host's network" in n1.meshctl("why", "direct", rc=1).stdout
    for node, driver in zip(hosts, DRIVERS):
        node.stop()
        node.start(driver=driver)
    wait_for(lambda: [n["Status"]["State"] for n in n1.get("/nodes")] == ["ready"] * 2, 30, "the nodes")
    check_confined()

    n1.call("POST", "/_mesh/backup/resume")
    cluster.task("direct")
    for name, (node, _port) in shown.items():
        wait_for(lambda: reaches(cluster.task(name), CLIENT[0], outside, False), 60, f"{name} to get out")
    for name in "app8102", "app8106":
        assert reaches(cluster.task(name), CLIENT[1], outside, False) and forwards_names(cluster.task(name), shown[name][0])
