# SPDX-License-Identifier: GPL-2.0-or-later
"""The gateway's processes outlive their daemon in a network namespace of their own. They must still end with their machine."""
from pathlib import Path

from machines import Network
from meshlab import remove_lab
from vpn import gateway_processes, noted_gateway_processes


def running(pids: list[int]) -> list[int]:
    return [pid for pid in pids if Path(f"/proc/{pid}/ns/net").exists()]


def test_they_end_with_a_lab(network: Network) -> None:
    cluster, _, _ = network.lab("--nodes", "1", "--data-plane", "nft")
    cluster.manager.meshctl("vpn", "enable")
    pids = noted_gateway_processes(Path("/run/mesh", network.name, "n1"))
    assert running(pids)

    remove_lab(network.name)
    assert not running(pids)


def test_they_end_with_a_purge(machine: None) -> None:
    """A network purges each of its nodes when it ends."""
    with Network() as network:
        n1, _, _ = network.lan(1)
        network.cluster({n1: "192.0.2.11"}, driver="nft")
        n1.meshctl("vpn", "enable")
        pids = gateway_processes(n1)
        assert running(pids)
    assert not running(pids)
