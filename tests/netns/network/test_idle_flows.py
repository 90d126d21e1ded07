# SPDX-License-Identifier: GPL-2.0-or-later
"""How long the nft driver keeps flows, and what becomes of UDP flows when their task stops. Long pauses are read from the
entries' times; tests/bpf/programs/idle.h has those of the eBPF driver.

    client ── router ── n1, n2 ── tasks
"""
import contextlib
import json
import socket
import time

import pytest
from machines import DRIVERS, Answer, Machine, Network
from meshlab import wait_for

NODE, NODE6, NODE2, PORT = "192.0.2.11", "2001:db8:1::11", "192.0.2.12", 8080


def tracked_for(node: Machine, *words: str) -> int:
    """Returns the seconds that are left to the entry of conntrack that has these words."""
    entries = [line.split() for line in node.run("cat", "/proc/net/nf_conntrack").stdout.splitlines()]
    return min(int(entry[4]) for entry in entries if set(words) <= set(entry))


def stored_for(node: Machine, family: str, name: str, port: int) -> int:
    """Returns the same of a client's port in a map of the driver, or 0."""
    listed = json.loads(node.run("nft", "-j", "list", "map", family, "mesh_lb", name).stdout)["nftables"][1]["map"]
    return max((key["elem"]["expires"] for key, _ in listed.get("elem", []) if port in key["elem"]["val"]["concat"]), default=0)


@pytest.fixture
def lan(network: Network) -> list[Machine]:
    return network.lan(six=True)


def test_nft_keeps_an_answered_flow_as_a_session(network: Network, lan: list[Machine]) -> None:
    n1, n2, _, client = lan
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft")
    cluster.overlay("net")
    hub = cluster.service("hub", n2, "--network", "net", "-p", f"{PORT}:8000/udp")
    app = cluster.service("app", n1, "--network", "net")
    for family, address, port in ("ip", NODE, 20001), ("ip6", NODE6, 20002):
        client.wait_answer(address, PORT, udp=True)
        client.ask(address, PORT, udp=True, source_port=port)
        assert stored_for(n1, family, "answered", port) > 120 and tracked_for(hub.node, "udp", f"sport={port}") > 120
        assert not stored_for(n1, family, "sessions", port)
        client.ask(address, PORT, udp=True, source_port=port)
        assert stored_for(n1, family, "sessions", port) > 120

    vip = cluster.vip("hub", "net")
    app.wait_answer(vip, 8000, udp=True)
    app.ask(vip, 8000, udp=True, source_port=20003)
    assert tracked_for(n1, "udp", "sport=20003") > 120


def host_of(s: socket.socket) -> str:
    """Asks the demo server by a connected UDP socket."""
    s.send(b"hello")
    return Answer.parse(s.recv(4096)).host


def test_nft_leads_the_nodes_own_senders_to_a_task_that_moves_there(network: Network, lan: list[Machine]) -> None:
    n1, n2, _, _ = lan
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft")
    cluster.service("old", n2, "-p", f"{PORT}:8000/udp")
    with contextlib.ExitStack() as stack:
        senders = []
        for address in "127.0.0.1", "::1", NODE, NODE6:
            n1.wait_answer(address, PORT, udp=True)
            senders.append(stack.enter_context(n1.connected(address, PORT, udp=True, seconds=1)))
            assert host_of(senders[-1]) == "old"
        n1.meshctl("service", "update", "-d", "--hostname", "new", "--constraint-rm", "node.hostname==n2", "--constraint-add", "node.hostname==n1", "old")
        for s in senders:
            wait_for(lambda: host_of(s) == "new", 20, f"the sender to {s.getpeername()} to reach the new task")


def test_nft_keeps_a_half_closed_connection(network: Network) -> None:
    n1, _, client = network.lan(nodes=1)
    cluster = network.cluster({n1: NODE}, "nft")
    web = cluster.service("web", n1, "-p", f"{PORT}:8000", "-p", "9000:9000")
    client.wait_answer(NODE, PORT)
    with web.socket() as listener:
        listener.bind(("", 9000))
        listener.listen()
        with client.connected(NODE, 9000, source_port=20001) as s:
            s.shutdown(socket.SHUT_WR)
            assert wait_for(lambda: tracked_for(n1, "CLOSE_WAIT", "sport=20001"), 10, "the half-close") > 3000


def test_nft_passes_a_half_closed_connection_on_until_both_ends_have_closed(network: Network, lan: list[Machine]) -> None:
    n1, n2, _, client = lan
    cluster = network.cluster({n1: NODE, n2: NODE2}, "nft")
    web = cluster.service("web", n2, "-p", f"{PORT}:8000", "-p", "9000:9000")

    def check(family: str, address: str, port: int, client_first: bool) -> None:
        def seconds_left() -> int:
            return max(stored_for(n1, family, name, port) for name in ("flows", "ended"))

        with client.connected(address, 9000, source_port=port) as ours, listener.accept()[0] as theirs:
            theirs.settimeout(5)
            first, second = (ours, theirs) if client_first else (theirs, ours)
            first.shutdown(socket.SHUT_WR)
            assert second.recv(1) == b""
            second.send(b"a")
            assert first.recv(1) == b"a"
            assert seconds_left() > 3000
            second.shutdown(socket.SHUT_WR)
            assert first.recv(1) == b""
            assert 0 < seconds_left() <= 60

    with web.socket(socket.AF_INET6) as listener:
        listener.bind(("", 9000))
        listener.listen()
        listener.settimeout(5)
        for family, address in ("ip", NODE), ("ip6", NODE6):
            client.wait_answer(address, PORT)
            check(family, address, 20001, client_first=True)
            check(family, address, 20002, client_first=False)


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_a_session_stays_with_a_task_that_stops(network: Network, lan: list[Machine], driver: str) -> None:
    n1, n2, _, client = lan
    cluster = network.cluster({n1: NODE, n2: NODE2}, driver)
    cluster.overlay("net")
    old = cluster.service("old", n2, "--network", "net", "-p", f"{PORT}:8000/udp", "--stop-grace-period", "5m")
    app = cluster.service("app", n1, "--network", "net")
    vip = cluster.vip("old", "net")
    ways = [(client, NODE, PORT), (client, NODE6, PORT), (client, NODE2, PORT), (app, vip, 8000)]
    for place, address, port in ways:
        place.wait_answer(address, port, udp=True)

    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(place.connected(address, port, udp=True)) for place, address, port in ways]
        talking = sessions
        stack.callback(old.node.meshctl, "kill", old.container, rc=None)

        def hosts() -> set[str]:
            return {host_of(s) for s in talking}

        def keep_talking(seconds: float) -> None:
            end = time.monotonic() + seconds
            wait_for(lambda: hosts() != {"old"} or time.monotonic() > end, seconds + 10, "the time to pass")
            assert hosts() == {"old"}

        def new_flows_have_moved() -> bool:
            return hosts() != {"old"} or all(place.ask(address, port, udp=True).host == "new" for place, address, port in ways)

        keep_talking(3)
        n1.meshctl("service", "update", "-d", "--update-order", "start-first", "--hostname", "new", "old")
        wait_for(new_flows_have_moved, 30, "new flows to reach the new task")
        keep_talking(2)

        # The session between tasks alone delays the stop signal.
        talking = sessions[-1:]
        keep_talking(5)

        # The task ends long before its grace period does, once its sessions pause.
        wait_for(lambda: n1.get(f"/tasks/{old.json['ID']}")["Status"]["State"] == "shutdown", 20, "the task to end")
        for s in sessions:
            s.settimeout(1)
            wait_for(lambda: host_of(s) == "new", 10, "the session to move")
