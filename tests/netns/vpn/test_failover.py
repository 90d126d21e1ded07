# SPDX-License-Identifier: GPL-2.0-or-later
"""Peers behind a home router call a floating IP of three managers, which fail."""
import time
from collections.abc import Callable

import pytest

from machines import ECHO_PORT, Machine, Network
from meshlab import SLOW, wait_for
from vpn import add_peer, behind_nat, values

FLOATING = "192.0.2.50"
BACK_WITHIN_S = 25


def gateway_of(manager: Machine) -> str:
    return str(manager.get("/_mesh/vpn")["Hostname"])


def await_all(what: str, **checks: Callable[[], object]) -> None:
    """The checks begin together with the fault, and each has the promised time."""
    began = time.monotonic()
    for name, check in checks.items():
        wait_for(check, BACK_WITHIN_S - (time.monotonic() - began) / SLOW, f"{name} after {what}")
        print(f"{name} after {what}: {time.monotonic() - began:.1f} s")


@pytest.mark.parametrize("driver", ["ebpf", pytest.param("nft", marks=pytest.mark.long)])
def test_peers_are_back_after_the_loss_of_any_node(network: Network, driver: str) -> None:
    n1, n2, n3, n4, router, _ = network.lan(4)
    laptop_machine, nas_machine = behind_nat(network, router, "laptop", "nas")
    cluster = network.cluster({n1: "192.0.2.11", n4: "192.0.2.14"}, driver=driver)
    for node in n2, n3:
        node.start(driver=driver)
        cluster.join(node, role="manager")
    cluster.overlay("shop")
    cluster.create("web", n4, "--network", "shop")
    n1.meshctl("address", "create", FLOATING)
    n1.meshctl("address", "move", FLOATING, "n1")
    n1.meshctl("vpn", "enable")
    laptop, nas = add_peer(n1, laptop_machine, "--network", "shop"), add_peer(n1, nas_machine, "--network", "shop", "--server")
    web, vip, nas_at = cluster.task("web"), cluster.vip("web", "shop"), nas.addresses()[0]
    assert values(laptop.text, "Endpoint") == [f"{FLOATING}:51820"]
    nas.serve(9000)
    laptop.wait_answer(vip, 8000)
    web.wait_answer(nas_at, 9000)
    wait_for(lambda: all(p["LastEndpoint"] for p in n1.get("/_mesh/vpn")["Peers"]), 10, "the leader to store the endpoints")

    # The idle server notices nothing by itself, so the next gateway has to call it.
    both = {"the server": lambda: web.ask(nas_at, 9000, seconds=0.5), "the laptop": lambda: laptop.ask(vip, 8000, seconds=0.5)}
    assert gateway_of(n1) == "n1"
    with laptop.connected(web.address("shop"), ECHO_PORT) as kept:
        n1.ip("link set eth0 down")
        await_all("the loss of the leader, the gateway and the floating IP", **both)
        kept.sendall(b"ping")
        assert kept.recv(10) == b"ping"

    second = gateway_of(n2)
    n1.set_up("eth0")
    n1.gateway("192.0.2.1")
    wait_for(lambda: not (n1.folder / "run/vpn").exists(), 30, "the old gateway to end")
    assert gateway_of(n2) == second != "n1"

    other, = {n2, n3} - {m for m in (n2, n3) if m.name == second}
    n2.meshctl("address", "move", FLOATING, other.name)
    await_all("a move of the floating IP", **both)
    other.ip("link set eth0 down")
    await_all("the loss of the floating IP's node", **both)
    assert values(laptop.text, "Endpoint")[0] in laptop.run("wg", "show", "wg0", "endpoints").stdout
