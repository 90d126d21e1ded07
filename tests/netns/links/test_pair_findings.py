# SPDX-License-Identifier: GPL-2.0-or-later
"""What the owner sees of a pair of nodes that cannot switch to encryption.

    n1 192.0.2.11, n2 198.51.100.11, n3 203.0.113.11 ── router
"""
import json

from machines import Cluster, Machine, Network
from meshlab import wait_for

SUBNETS = "192.0.2", "198.51.100", "203.0.113"
CLOSE = """table ip closed {{
    chain forward {{
        type filter hook forward priority 0
        {rule} drop
    }}
}}"""


def column(manager: Machine) -> list[str]:
    return [json.loads(line).get("Encrypted", "") for line in manager.meshctl("node", "ls", "--format", "json").stdout.splitlines()]


def errors(manager: Machine) -> list[tuple[str, str, str]]:
    return [(f["Check"], f["Node"], f["Peer"]) for f in manager.get("/_mesh/doctor?noconnect=1")["Findings"] if f["Severity"] == "error"]


def test_a_closed_port_is_named_until_it_is_opened(network: Network) -> None:
    router = network.router("router")
    n1, n2, n3 = nodes = [network.machine(f"n{k}") for k in (1, 2, 3)]
    for n, subnet in zip(nodes, SUBNETS):
        network.cable(n, "eth0", f"{subnet}.11/24", router, n.name, f"{subnet}.1/24")
        n.gateway(f"{subnet}.1")
        n.start(wait=False)
    for n in nodes:
        n.wait_started()
    cluster = Cluster(n1, "192.0.2.11", "--encrypt=never")
    cluster.join(n2, "198.51.100.11")
    cluster.join(n3, "203.0.113.11")
    assert column(n1) == ["", "", ""]

    router.nft(CLOSE.format(rule='iifname != "n1" oifname != "n1" udp dport 4790'))
    update = n1.meshctl("swarm", "update", "--encrypt=auto", rc=1)
    assert "n2 and n3: their traffic should be encrypted, but goes in clear" in update.stderr
    assert "let 4790/udp pass" in update.stderr and "Encryption Between Nodes: auto" in n1.meshctl("info").stdout
    wait_for(lambda: column(n1) == ["all", "1 of 2, 1 in clear", "1 of 2, 1 in clear"], 20, "the pairs of n1 to be encrypted")
    shown = " ".join(n1.meshctl("node", "inspect", "--pretty", "n2").stdout.split())
    assert "1 of 2 encrypted Encrypted: n1 In clear, cannot switch: n3" in shown
    assert errors(n1) == [("encrypt", "n2", "n3")]

    router.nft("delete table ip closed")
    wait_for(lambda: column(n1) == ["all"] * 3, 30, "all pairs to be encrypted")
    assert "3 pairs of nodes are encrypted." in n1.meshctl("swarm", "update", "--encrypt=auto").stdout
    router.nft(CLOSE.format(rule="udp dport 4789"))
    assert errors(n1) == []
