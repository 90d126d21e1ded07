# SPDX-License-Identifier: GPL-2.0-or-later
"""A node connects to published ports, and another node sends its packets back to a task on it.

    n1 (ebpf, the manager, the first task) ──┐
    n2 (nft)                               ──┼── switch      Each test uses IPv4 and IPv6.
    n3 (ebpf)                              ──┘

The packets come back with the addresses and ports with which they left, so conntrack must not take them for the same flow.
"""
from collections.abc import Iterator

import pytest
from machines import Machine, Network
from meshlab import IMAGE, PATIENCE, wait_for

OF_CLUSTER = "192.0.2.50", "2001:db8:1::50"
FLOWS = 40  # a quarter of the datagrams come back


def addresses_of(node: Machine) -> tuple[str, str]:
    return f"192.0.2.1{node.name[1]}", f"2001:db8:1::1{node.name[1]}"


@pytest.fixture(scope="module")
def nodes(machine: None) -> Iterator[dict[str, Machine]]:
    with Network() as network:
        n1, n2, n3, _, client = network.lan(3, six=True)
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n: addresses_of(n)[0] for n in (n1, n2, n3)})
        cluster.create("up", n1, "-p", "8080:8000")
        for n in cluster.nodes:
            for address in addresses_of(n):
                client.wait_answer(address, 8080)
        for address in OF_CLUSTER:
            n1.meshctl("address", "create", address)
        yield {n.name: n for n in cluster.nodes}


def unanswered(client: Machine, address: str, port: int) -> list[str]:
    """The protocols of which a flow got no answer. Datagrams always have the same ports, as they sometimes do by chance: a holder's IPv6
    source is the cluster's address, so its flows look like those of the holder before."""
    lost = []
    for protocol in "udp", "tcp":
        try:
            for i in range(FLOWS):
                client.ask(address, port, udp=protocol == "udp", source_port=20000 + i if protocol == "udp" else 0, seconds=2 * PATIENCE)
        except OSError as e:
            lost.append(f"{protocol} from {client} to {address}: {e!r}")
    return lost


@pytest.mark.parametrize("name, port", [("n2", 8002), ("n3", 8003)])
def test_packets_come_back_to_their_node(nodes: dict[str, Machine], name: str, port: int) -> None:
    """For a minute after the second task's start, the first one's node passes datagrams on to it."""
    n1 = nodes["n1"]
    n1.meshctl("node", "update", "--label-add", f"{name}=yes", "n1")
    n1.meshctl("service", "create", "--name", name, "--mode", "global", "--constraint", f"node.labels.{name}==yes", "--hostname", "{{.Node.Hostname}}",
               "-p", f"{port}:8000", "-p", f"{port}:8000/udp", IMAGE)
    n1.meshctl("node", "update", "--label-add", f"{name}=yes", name)
    of_nodes = [address for n in nodes.values() for address in addresses_of(n)]
    for address in of_nodes:
        wait_for(lambda: len({nodes["n3"].ask(address, port).host for _ in range(FLOWS)}) == 2, 20, f"both tasks to answer at {address}")

    lost = [what for address in [*of_nodes, "127.0.0.1", "::1"] for what in unanswered(nodes[name], address, port)]
    for holder in nodes:
        for address in OF_CLUSTER:
            n1.meshctl("address", "move", address, holder)
            lost += [f"{what}, held by {holder}" for client in nodes.values() for what in unanswered(client, address, port)]
    assert not lost, "\n".join(lost)
