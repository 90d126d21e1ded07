# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the remedies of `meshctl doctor` for links, subnets, addresses and volumes. The network is Network.lan()."""
import shutil
from pathlib import Path

import pytest
from advice import doctor_finds, remedy, run_from
from machines import Cluster, Machine, Network
from meshlab import IMAGE, wait_for

pytestmark = pytest.mark.long
N1, N2, VIP = "192.0.2.11", "192.0.2.12", "192.0.2.50"
MOUNT = "--mount", "source=rows,target=/data", "--restart-delay", "1s"


def test_a_lower_mtu_closes_a_black_hole(network: Network) -> None:
    n1, n2, _, _ = network.lan()
    cluster = network.cluster({n1: N1, n2: N2})
    cluster.overlay("net")
    a, b = (cluster.service(name, m, "--network", "net") for name, m in (("a", n1), ("b", n2)))
    a.wait_answer(b.address("net"), 8000)
    network.machines[0].ip("link set n2-eth0 mtu 1300")
    with remedy(n1, "a black hole"):
        mends = " ".join(f["Mend"] for f in doctor_finds(n1, "a black hole", "--no-connect"))
        for m in n1, n2:
            run_from(m, mends, rf"(ip link set dev \S+ mtu \d+) on {m.name}")
    assert a.wait_answer(b.address("net"), 8000, udp=True, size=1400).host == "b"
    n1.meshctl("doctor")


def test_networks_leave_the_subnets_of_a_machine(network: Network) -> None:
    n1, _, client = network.lan(1)
    cluster = network.cluster({n1: N1}, "nft")
    cluster.overlay("net")
    cluster.service("web", n1, "-p", "8080:8000")
    for name in "ingress", "net":
        n1.ip(f"addr add {n1.get(f'/networks/{name}')['IPAM']['Config'][0]['Subnet'].rpartition('.')[0]}.77/24 dev eth0")
    with remedy(n1, "of network 'ingress'") as mend:
        n1.meshctl("service", "rm", "web")
        run_from(n1, mend, r"docker network [^;(]+")
    with remedy(n1, "of network 'net'"):
        n1.meshctl("network", "rm", "net")
        cluster.overlay("net")
    cluster.create("web", n1, "--network", "net", "-p", "8080:8000")
    assert client.wait_answer(N1, 8080).host == "web"


def test_a_drain_moves_the_subnet_of_tasks_without_a_network(network: Network) -> None:
    n1, _, _ = network.lan(1)
    cluster = network.cluster({n1: N1}, "nft")
    cluster.service("web", n1)
    n1.ip("link add other type bridge")
    n1.set_up("other", "172.18.0.1/16")
    with remedy(n1, "another program has a route"):
        n1.meshctl("node", "update", "--availability", "drain", "--force", "n1")
    n1.meshctl("node", "update", "--availability", "active", "n1")
    assert "172.18." not in cluster.task("web").ip("addr")


def test_a_manager_announces_the_port_that_it_listens_on(network: Network) -> None:
    n1, n2, _, _ = network.lan()
    for m in n1, n2:
        m.start(driver="nft")
    n1.meshctl("swarm", "init", "--listen-addr", "0.0.0.0:4000", "--advertise-addr", f"{N1}:5000")
    n1.meshctl("config", "create", "kept", "-", stdin="text")
    with remedy(n1, "it announces") as mend:
        run_from(n1, mend, r"meshctl .*")
    run_from(n2, n1.meshctl("swarm", "join-token", "worker").stdout, r"meshctl swarm join --token .*")
    assert n1.get("/configs/kept")


def test_addresses_of_the_cluster(network: Network) -> None:
    n1, n2, _, client = network.lan(six=True)
    network.cluster({n1: N1, n2: N2}, "nft").service("web", n1, "-p", "8080:8000")
    n1.meshctl("address", "create", "--constraint", "node.hostname==n1", VIP)
    with remedy(n1, "no second node") as mend:
        assert "constraints" in run_from(n1, mend, r"(meshctl .*) says")
        n2.ip(f"addr add {VIP}/24 dev eth0")
        with remedy(n1, "as an address of its own") as mend:
            run_from(n1, mend, r"meshctl .*")
    n1.meshctl("address", "create", "2001:db8:1::50")
    for text, address in ("the ingress network has no IPv6", "2001:db8:1::50"), ("at the nodes' IPv6 addresses", "2001:db8:1::12"):
        n1.meshctl("network", "update", "--ipv6=false", "ingress")
        with remedy(n1, text) as mend:
            run_from(n1, mend, r"meshctl [^;]*")
        assert client.wait_answer(address, 8080).host == "web"


def fill(m: Machine) -> Path:
    """Makes the volume, with a file that has the node's name. Returns its folder."""
    m.meshctl("run", "--rm", "--network", "none", "-v", "rows:/data", IMAGE, "sh", "-c", f"echo row >/data/{m.name}")
    return Path(m.get("/volumes/rows")["Mountpoint"]).parent


def files(cluster: Cluster) -> list[str]:
    return cluster.task("db").exec("ls", "/data").stdout.split()


@pytest.mark.parametrize("right", ["n1", "n2"])
def test_one_of_two_copies_of_a_volume_is_chosen(network: Network, right: str) -> None:
    n1, n2, _, _ = network.lan()
    cluster = network.cluster({n1: N1, n2: N2}, "nft")
    fill(n1)
    cluster.service("db", n1, *MOUNT)
    n1.meshctl("service", "update", "-d", "--constraint-rm", "node.hostname==n1", "db")
    fill(n2)
    if right == "n2":
        with remedy(n1, "uses the copy on n1") as mend:
            run_from(n1, mend.partition("If not")[0], r"meshctl [^,]+")
            n1.meshctl("service", "scale", "-d", "db=1")
    with remedy(n1, f"uses the copy on {right}") as mend:
        run_from(n2 if mend.endswith("on n2") else n1, mend, r"meshctl volume rm [^,]+")
    assert files(cluster) == [right]


def test_a_missing_volume_is_given_up(network: Network) -> None:
    n1, n2, _, _ = network.lan()
    cluster = network.cluster({n1: N1, n2: N2}, "nft")
    folder = fill(n2)
    shutil.rmtree(folder)
    run_from(n2, n2.meshctl("volume", "create", "rows", rc=1).stderr, r"meshctl volume rm .*")
    fill(n2)
    cluster.service("db", n2, *MOUNT)
    shutil.rmtree(folder)
    n2.meshctl("kill", n2.meshctl("ps", "-q").stdout.strip())
    wait_for(lambda: doctor_finds(n1, "waits for volume"), 30, "the task to wait", every=0.5)
    for _ in range(3):
        assert "rows is missing from its disk" in n1.meshctl("why", "n2", rc=1).stdout
    with remedy(n1, "is missing from its disk") as mend:
        run_from(n1, mend, r"meshctl .*")
    assert files(cluster) == []


def test_a_task_gets_past_an_old_copy(network: Network) -> None:
    n1, _, _ = network.lan(1)
    cluster = network.cluster({n1: N1}, "nft")
    fill(n1)
    cluster.service("db", n1, *MOUNT)
    n1.meshctl("service", "scale", "db=0")
    wait_for(lambda: n1.meshctl("volume", "forget", "rows"), 20, "the copy to be free")
    n1.meshctl("service", "scale", "-d", "db=1")
    with remedy(n1, "has an old copy") as mend:
        run_from(n1, mend, r"meshctl volume use [^,.]+")
    assert files(cluster) == ["n1"]
