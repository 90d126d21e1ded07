# SPDX-License-Identifier: GPL-2.0-or-later
"""The nft driver's routes and neighbours of the tunnel device end with their tasks.

    n1 (the task "here") ── n2 (tasks that come and go)
"""
import signal
from collections.abc import Iterator

import pytest
from machines import Cluster, Machine, Network
from meshlab import wait_for


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Network() as network:
        n1, n2, _, _ = network.lan(six=True)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
        cluster.overlay("net", "--ipv6")
        cluster.service("here", n1, "--network", "net")
        yield cluster


def neighbours(node: Machine) -> set[str]:
    return {line.split()[0] for line in node.ip("neighbour show dev meshvx nud permanent").splitlines()}


def start_remote(cluster: Cluster, name: str) -> set[str]:
    """Returns the addresses of a new task on n2, once n1 has neighbours for them."""
    task = cluster.service(name, cluster.nodes[1], "--network", "net")
    addresses = {task.address("net"), task.address("net", six=True)}
    wait_for(lambda: addresses <= neighbours(cluster.manager), 20, "the neighbours of the task")
    return addresses


def test_a_removed_task_leaves_no_neighbour(cluster: Cluster) -> None:
    """Its IPv4 address keeps a route without a tunnel, to refuse connections."""
    addresses = start_remote(cluster, "removed")
    cluster.manager.meshctl("service", "rm", "removed")
    wait_for(lambda: not addresses & neighbours(cluster.manager), 20, "the neighbours to go")


def test_a_start_removes_what_a_killed_daemon_has_left(cluster: Cluster) -> None:
    """A kill can come between a neighbour and its route."""
    n1 = cluster.manager
    start_remote(cluster, "stays")
    wanted = neighbours(n1)
    n1.stop(signal.SIGKILL)
    n1.ip(*(f"neighbour add {a} lladdr 02:42:c6:12:00:01 dev meshvx nud permanent" for a in ("198.18.0.1", "2001:db8:9::1", "198.18.0.2")),
          "route add 198.18.0.2 via 198.18.0.2 dev meshvx onlink proto 77", "route add 198.18.0.3 dev meshvx proto 77")
    n1.start(driver="nft")
    wait_for(lambda: n1.log().count("taken over from before") == 2, 20, "the sweep")
    assert neighbours(n1) == wanted and "198.18.0." not in n1.ip("route show dev meshvx")
