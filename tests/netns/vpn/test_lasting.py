# SPDX-License-Identifier: GPL-2.0-or-later
"""A peer's file keeps working through upgrades and a restore, and with a real database."""
import shutil
from pathlib import Path

import pytest

import debian_image
from machines import DRIVERS, ECHO_PORT, Cluster, Network, meshd
from meshlab import BUILD, MESHD, wait_for
from released import built
from vpn import add_peer, behind_nat

N1, N2 = "192.0.2.11", "192.0.2.12"


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_beside_the_last_release_and_through_upgrades(network: Network, driver: str) -> None:
    n1, n2, router, _ = network.lan()
    machine, = behind_nat(network, router, "laptop")
    n2.program = str(built() / "meshd")
    cluster = network.cluster({n1: N1, n2: N2}, driver=driver)
    cluster.overlay("shop")
    web, vip = cluster.service("web", n2, "--network", "shop"), cluster.vip("web", "shop")
    n1.meshctl("vpn", "enable", "--endpoint", N2)
    laptop = add_peer(n1, machine, "--network", "shop", "--server")
    assert laptop.wait_answer(vip, 8000).client == laptop.addresses()[0]
    assert web.wait_answer(laptop.addresses()[0], laptop.serve(9000)).host == "laptop"
    assert laptop.addresses()[0] in web.exec("nslookup", "laptop.vpn.internal", rc=None).stdout

    with laptop.connected(vip, ECHO_PORT) as s:
        for node, program in (n2, MESHD), (n1, f"{BUILD}/next/meshd"):
            node.stop()
            node.program, logged = program, node.log_size()
            node.start(driver=driver)
            wait_for(lambda: "taken over from before" in node.log(logged), 60, f"{node} to take over")
            s.sendall(b"ping")
            assert s.recv(10) == b"ping" and laptop.ask(vip, 8000).host == "web"


def test_through_a_restore(network: Network, tmp_path: Path) -> None:
    n1, router, _ = network.lan(1)
    machine, = behind_nat(network, router, "laptop")
    cluster = network.cluster({n1: N1}, driver="nft")
    cluster.overlay("shop")
    cluster.create("web", n1, "--network", "shop")
    n1.meshctl("vpn", "enable")
    laptop, vip = add_peer(n1, machine, "--network", "shop"), cluster.vip("web", "shop")
    laptop.wait_answer(vip, 8000)

    (tmp_path / "word").write_text("a made-up passphrase")
    backup = "--passphrase-file", str(tmp_path / "word"), str(tmp_path / "backup")
    for name, *flags in ("anna",), ("guest", "--read-only"), ("ci", "--stack", "shop"):
        n1.meshctl("user", "add", name, *flags, "-o", str(tmp_path / name))
    n1.meshctl("swarm", "backup", *backup)
    n1.meshctl("user", "rm", "anna")
    keeper, = (n1.folder / "run/vpn").iterdir()
    assert Path(f"/proc/{keeper.name}/status").read_text().split("Uid:")[1].split()[0] == "65517"
    n1.stop()
    n1.run(*meshd(n1.folder), "--data-plane", "nft", "--purge")
    assert not Path(f"/proc/{keeper.name}/ns/net").exists(), "a purge ends the gateway"
    shutil.rmtree(n1.folder / "state", ignore_errors=True)

    n1.start(driver="nft")
    n1.load_images()
    said = n1.meshctl("swarm", "restore", "--advertise-addr", N1, *backup).stdout
    for line in "user rm anna   # user with full rights", "user rm guest   # read-only", "user rm ci   # key of stack shop", "vpn rm laptop   # peer":
        assert f"    meshctl {line}" in said
    wait_for(lambda: n1.get("/_mesh/vpn")["Gateway"]["Admitted"], 30, "the gateway")
    laptop.down()
    laptop.up()
    Cluster(n1, N1, init=False).create("again", n1, "--network", "shop")
    assert wait_for(lambda: laptop.ask(cluster.vip("again", "shop"), 8000, seconds=1), 30, "an answer").client == laptop.addresses()[0]


@pytest.mark.long
def test_psql_reaches_a_database_without_a_port(network: Network, tmp_path: Path) -> None:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
    if not programs:
        pytest.skip("needs postgresql")
    n1, n2, router, _ = network.lan()
    machine, = behind_nat(network, router, "laptop")
    cluster = network.cluster({n1: N1, n2: N2})
    n2.meshctl("load", "-i", str(debian_image.make(tmp_path, "database:1", [f"postgresql-{programs.parent.name}"])))
    start = f"{programs}/initdb -A trust -U postgres /tmp/db; echo host all all all trust >>/tmp/db/pg_hba.conf; exec {programs}/postgres -D /tmp/db -h '*' -k /tmp"
    (tmp_path / "shop.yml").write_text(f"""services:
      db: {{image: "database:1", user: nobody, command: [sh, -c, "{start}"], deploy: {{placement: {{constraints: [node.hostname==n2]}}}}}}""")
    n1.meshctl("stack", "deploy", "-d", "--resolve-image", "never", "-c", str(tmp_path / "shop.yml"), "shop")
    cluster.task("shop_db")

    n1.meshctl("vpn", "enable")
    laptop = add_peer(n1, machine, "--network", "shop_default")
    query = "psql", "-h", "db.shop.internal", "-U", "postgres", "-Atc", "select host(inet_client_addr())"
    assert wait_for(lambda: laptop.run(*query).stdout, 60, "the database").split() == laptop.addresses()
