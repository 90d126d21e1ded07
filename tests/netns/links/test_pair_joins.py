# SPDX-License-Identifier: GPL-2.0-or-later
"""A node that needs encryption joins only if that works. tests/unit/control/manager/swarm/test_joins.c has more cases.

    n1 198.51.100.11 ── router ── n2 203.0.113.12
                          └────── client 192.0.2.9
"""
import signal
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from machines import SERVERS, Cluster, Machine, Network
from meshlab import IMAGE, PATIENCE, wait_for

AT1, AT2 = "198.51.100.11", "203.0.113.12"
CLOSE_PORT = "table ip closed { chain through { type filter hook forward priority filter; udp dport 4790 drop; }; }"
OPEN_PORT = "delete table ip closed"


def internet(network: Network) -> tuple[Machine, Machine, Machine, Machine]:
    """Returns n1, n2, the client and the router."""
    router = network.router("router")
    n1, n2, client = (network.machine(name) for name in ("n1", "n2", "client"))
    for m, address in (n1, AT1), (n2, AT2), (client, "192.0.2.9"):
        gateway = address.rsplit(".", 1)[0] + ".1"
        network.cable(router, f"to-{m}", f"{gateway}/24", m, "eth0", f"{address}/24")
        m.gateway(gateway)
    return n1, n2, client, router


def state(node: Machine) -> str:
    return str(node.get("/info")["Swarm"]["LocalNodeState"])


def assert_no_trace(cluster: Cluster, node: Machine) -> None:
    assert len(cluster.manager.get("/nodes")) == len(cluster.nodes)
    assert state(node) == "inactive"


def test_a_node_with_the_nft_driver_is_refused(network: Network) -> None:
    n1, n2, _, _ = internet(network)
    n2.start(driver="nft")
    cluster = network.cluster({n1: AT1})

    said = cluster.join(n2, AT2, rc=1).stderr
    assert "n2 cannot encrypt: the nft driver cannot" in said
    assert_no_trace(cluster, n2)

    n1.meshctl(*said.split("meshctl ")[-1].split())
    cluster.join(n2, AT2)


def test_a_closed_port_is_named_and_harms_nothing(network: Network) -> None:
    n1, n2, client, router = internet(network)
    n2.start()
    n2.load_images()
    cluster = network.cluster({n1: AT1})
    n1.meshctl("service", "create", "-d", "--name", "all", "--mode", "global", "-p", "8000:8000", "--stop-grace-period", "1s", IMAGE, *SERVERS)
    first = cluster.task("all")
    client.wait_answer(AT1, 8000)

    router.nft(CLOSE_PORT)
    with ThreadPoolExecutor(1) as pool:
        refused = pool.submit(cluster.join, n2, AT2, role="manager", rc=1)
        while not refused.done():
            client.ask(AT1, 8000, seconds=5 * PATIENCE)
            assert len(n1.get("/tasks")) == 1
            assert ["ManagerStatus" in n for n in n1.get("/nodes")].count(True) == 1
            wait([refused], timeout=0.2)
        assert f"open 4790/udp between {AT2} and {AT1}" in refused.result().stderr
        assert_no_trace(cluster, n2)
        cluster.overlay("written")

        router.nft(OPEN_PORT)
        joined = pool.submit(cluster.join, n2, AT2, role="manager")
        hosts: set[str] = set()

        def both_answer() -> bool:
            try:
                hosts.add(client.ask(AT1, 8000, seconds=5 * PATIENCE).host)
            except OSError as e:
                pytest.fail(f"a request was lost: {e}")
            return len(hosts) == 2 or bool(joined.done() and joined.exception())

        wait_for(both_answer, 60, "an answer of the task on n2", every=0.02)
        joined.result()

    assert n1.get("/nodes/n2")["ManagerStatus"]["Reachability"] == "reachable"
    assert n1.get(f"/tasks/{first.json['ID']}")["Status"]["State"] == "running"


def test_a_restarted_daemon_ends_its_join(network: Network) -> None:
    n1, n2, _, router = internet(network)
    n2.start()
    cluster = network.cluster({n1: AT1})
    router.nft(CLOSE_PORT)
    request = {"RemoteAddrs": [AT1], "JoinToken": n1.get("/swarm")["JoinTokens"]["Worker"]}

    def kill_while_it_waits() -> None:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(n2.raw, "POST", "/swarm/join", request)  # meshctl would wait for the daemon to return.
            wait_for(lambda: n1.get("/_mesh/nodes/n2")["DataPlane"], 60, "the data plane of n2")
            assert state(n2) == "pending"
            n2.stop(signal.SIGKILL)

    kill_while_it_waits()
    n2.start(driver="nft")
    wait_for(lambda: state(n2) == "inactive", 30, "n2 to leave")
    assert "n2 cannot encrypt" in n2.get("/info")["Swarm"]["Error"]
    assert_no_trace(cluster, n2)

    n2.stop()
    n2.start()
    kill_while_it_waits()
    router.nft(OPEN_PORT)
    n2.start()
    wait_for(lambda: state(n2) == "active" and n1.get("/nodes/n2")["Status"]["State"] == "ready", 60, "n2 to complete its join")
