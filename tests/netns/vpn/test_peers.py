# SPDX-License-Identifier: GPL-2.0-or-later
"""Peers of the VPN behind a home router. They call n2, and the gateway runs on the manager n1."""
import json
import os
import re
import signal
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from machines import DRIVERS, ECHO_PORT, Cluster, Machine, Network, Place, Task
from meshlab import IMAGE, MESHCTL, SLOW, run, wait_for
from vpn import Peer, add_peer, behind_nat, gateway_processes, values

N1, N2 = "192.0.2.11", "192.0.2.12"


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    client: Machine
    near: Task
    far: Task
    other: Task
    laptop: Peer
    nas: Peer
    spare: Machine
    driver: str


@pytest.fixture(scope="module", params=DRIVERS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        laptop, nas, spare = behind_nat(network, router, "laptop", "nas", "spare")
        cluster = network.cluster({n1: N1, n2: N2}, driver=request.param)
        cluster.overlay("shop", "--ipv6")
        cluster.overlay("bank")
        cluster.create("near", n1, "--network", "shop")
        cluster.create("far", n2, "--network", "shop")
        cluster.create("other", n1, "--network", "bank", "-p", "8080:8000")
        near, far, other = (cluster.task(name) for name in ("near", "far", "other"))
        assert "the VPN is off" in n1.meshctl("vpn", "add", "early", "--network", "shop", rc=1).stderr
        assert "runs on n1" in n1.meshctl("vpn", "enable", "--endpoint", N2).stdout
        made = Site(cluster, n1, n2, client, near, far, other, add_peer(n1, laptop, "--network", "shop"),
                    add_peer(n1, nas, "--network", "shop", "--server"), spare, request.param)
        for peer in made.laptop, made.nas:
            for task in made.near, made.far:
                peer.wait_answer(cluster.vip(task.name, "shop"), 8000)
        yield made


def is_silent(place: Place, address: str, port: int, source: str = "") -> bool:
    """Sends a datagram and a SYN, and returns whether neither has had an answer of a program."""
    def answers(udp: bool) -> bool:
        try:
            return bool(place.ask(address, port, udp=udp, source=source, seconds=0.25))
        except OSError:
            return False

    with ThreadPoolExecutor() as pool:
        return not any(pool.map(answers, (True, False)))


def echoes(s: socket.socket) -> bool:
    try:
        s.sendall(b"ping")
        return s.recv(10) == b"ping"
    except OSError:
        return False


def row(site: Site, name: str) -> dict[str, str]:
    rows = [json.loads(line) for line in site.n1.meshctl("vpn", "ls", "--format", "json").stdout.splitlines()]
    return dict(next(r for r in rows if r["Name"] == name))


def test_a_peer_reaches_its_network(site: Site) -> None:
    laptop = site.laptop
    for six in False, True:
        own, = laptop.addresses(six)
        for task in site.near, site.far:
            for address in task.address("shop", six), site.cluster.vip(task.name, "shop", six):
                for udp in False, True:
                    answer = laptop.wait_answer(address, 8000, udp=udp, size=1400)
                    assert (answer.host, answer.client) == (task.name, own)
        laptop.bulk(site.cluster.vip("far", "shop", six), ECHO_PORT, 1 << 20)

    assert laptop.dig("far") == laptop.dig("far", "A", "+tcp") == [site.cluster.vip("far", "shop")]
    assert laptop.dig("far", "AAAA") == [site.cluster.vip("far", "shop", six=True)]
    assert "host=far" in laptop.run("curl", "-sS", "http://far.shop:8000/").stdout

    wait_for(lambda: row(site, "laptop")["Sent"].endswith("MB"), 10, "the traffic in vpn ls")
    assert "ago" in row(site, "laptop")["Handshake"]
    assert row(site, "laptop")["Addresses"] == laptop.addresses()[0]


def test_an_edited_file_gains_nothing(site: Site) -> None:
    laptop, honest = site.laptop, site.laptop.text
    own, nas = laptop.addresses()[0], site.nas.addresses()[0]
    gateway, = values(honest, "DNS")
    for place in site.n1, site.n2, site.nas, site.client:
        place.serve(9000)
    posed = site.other.address("bank").rsplit(".", 1)[0] + ".200"
    wider = f"AllowedIPs = 10.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12, {N1}/32, 203.0.113.0/24, fd00::/8"

    laptop.down()
    laptop.up(re.sub("AllowedIPs = .*", wider, honest).replace("Address = ", f"Address = {posed}/32, {nas}/32, "))
    try:
        assert laptop.wait_answer(site.near.address("shop"), 8000, source=own).host == "near"
        for address in site.other.address("bank"), site.cluster.vip("other", "bank"), site.other.address("ingress"):
            assert is_silent(laptop, address, 8000, own) and is_silent(laptop, address, 8000, posed), address
        for address in N1, gateway, "203.0.113.9", site.nas.addresses(six=True)[0]:
            assert is_silent(laptop, address, 9000, "" if ":" in address else own), address
        assert is_silent(laptop, site.near.address("shop"), 8000, nas), "it cannot pose as another peer"
        with pytest.raises(ConnectionRefusedError):  # a published port of the node
            laptop.ask(gateway, 8080, source=own)
        assert laptop.run("dig", "+short", "+time=1", "+tries=1", "-b", own, f"@{gateway}", "other", rc=None).stdout.strip() != site.cluster.vip("other", "bank")
    finally:
        laptop.down()
        laptop.up(honest)
    assert is_silent(laptop, nas, 9000), "no peer reaches another"
    laptop.wait_answer(site.near.address("shop"), 8000)


def test_tasks_call_only_servers(site: Site) -> None:
    for peer in site.laptop, site.nas:
        peer.serve(9001)
    for task in site.near, site.far:
        for six in False, True:
            for udp in False, True:
                answer = task.wait_answer(site.nas.addresses(six)[0], 9001, udp=udp)
                assert (answer.host, answer.client) == ("nas", task.address("shop", six))
            assert is_silent(task, site.laptop.addresses(six)[0], 9001)
        assert site.nas.addresses()[0] in task.exec("nslookup", "nas.vpn.internal", rc=None).stdout
    assert site.laptop.addresses()[0] not in site.far.exec("nslookup", "-timeout=1", "laptop.vpn.internal", rc=None).stdout
    assert is_silent(site.other, site.nas.addresses()[0], 9001), "a task of another network"


def test_removal_and_expiry_cut_open_connections(site: Site) -> None:
    vip = site.cluster.vip("near", "shop")
    spare = add_peer(site.n1, site.spare, "--network", "shop")
    spare.wait_answer(vip, 8000)
    with spare.connected(vip, ECHO_PORT, seconds=0.5) as s:
        assert echoes(s)
        site.n1.meshctl("vpn", "rm", "spare")
        assert not echoes(s)
    spare.down()

    seconds = int(4 * SLOW)
    spare.up(site.n1.meshctl("vpn", "add", "spare", "--network", "shop", "--expires", f"{seconds}s").stdout)
    expiry = time.time() + seconds
    assert site.n1.daemon
    daemon = site.n1.daemon.pid
    with spare.connected(vip, ECHO_PORT, seconds=1) as s:
        os.kill(daemon, signal.SIGSTOP)
        try:
            assert echoes(s)
            wait_for(lambda: time.time() > expiry, 2 * seconds, "the expiry")
            assert not echoes(s), "the kernel keeps the time"
        finally:
            os.kill(daemon, signal.SIGCONT)
    assert row(site, "spare")["Expires"] == "expired"
    spare.down()
    site.n1.meshctl("vpn", "rm", "spare")


def test_the_file_outlasts_its_network(site: Site, tmp_path: Path) -> None:
    n1, file = site.n1, tmp_path / "stack.yml"
    file.write_text(json.dumps({"version": "3.9", "networks": {"default": {"enable_ipv6": True}},
                                "services": {"web": {"image": IMAGE, "hostname": "web", "stop_grace_period": "1s"}}}))
    n1.meshctl("stack", "deploy", "-d", "-c", str(file), "blog")
    site.laptop.down()
    honest = site.laptop.text
    peer = site.laptop.up(n1.meshctl("vpn", "add", "reader", "--network", "blog_default", "--network", "bank").stdout)
    try:
        assert peer.wait_answer(site.cluster.vip("other", "bank"), 8000).client == peer.addresses()[1]
        n1.meshctl("stack", "rm", "blog")
        wait_for(lambda: "does not exist" in row(site, "reader")["Problem"], 20, "the network to go")
        assert peer.dig("other") == [site.cluster.vip("other", "bank")], "its name server outlasts the network"
        site.cluster.overlay("between")
        n1.meshctl("stack", "deploy", "-d", "-c", str(file), "blog")
        site.cluster.task("blog_web")
        for six in False, True:
            assert peer.wait_answer(site.cluster.vip("blog_web", "blog_default", six), 8000).client == peer.addresses(six)[0]
        assert peer.dig("web") == [site.cluster.vip("blog_web", "blog_default")]

        n1.meshctl("stack", "rm", "blog")
        wait_for(lambda: "does not exist" in row(site, "reader")["Problem"], 20, "the network to go")
        site.cluster.overlay("blog_default", "--subnet", "10.99.0.0/24")
        wait_for(lambda: "needs a new file" in row(site, "reader")["Problem"], 10, "the word about the file")
        assert "peer reader needs a new file" in n1.meshctl("doctor", "--no-connect", rc=None).stdout
        assert peer.dig("other") == [site.cluster.vip("other", "bank")]

        n1.meshctl("dns", "add", "office.test", "192.0.2.77")
        peer.down()
        peer.up(n1.meshctl("vpn", "add", "lonely", "--network", "between").stdout)
        n1.meshctl("network", "rm", "between")
        wait_for(lambda: "does not exist" in row(site, "lonely")["Problem"], 20, "the network to go")
        assert wait_for(lambda: peer.dig("office.test"), 10, "an answer without any network") == ["192.0.2.77"]
    finally:
        n1.meshctl("vpn", "rm", "reader")
        peer.down()
        peer.up(honest)


def test_connections_outlast_the_daemon(site: Site) -> None:
    laptop, vip = site.laptop, site.cluster.vip("far", "shop")
    laptop.wait_answer(vip, 8000)
    with laptop.connected(vip, ECHO_PORT) as s:
        site.n1.stop()
        assert echoes(s) and laptop.dig("far") == [vip] and laptop.ask(vip, 8000).host == "far"
        site.n1.start(driver=site.driver)
        wait_for(lambda: site.n1.get("/_mesh/vpn")["Gateway"]["Runs"], 20, "the new daemon to have the gateway")
        assert echoes(s) and laptop.dig("far") == [vip]


@pytest.mark.long
@pytest.mark.parametrize("which", [0, -1], ids=["mesh-vpn", "wireguard-go"])
def test_a_killed_process_is_replaced(site: Site, which: int) -> None:
    laptop, far = site.laptop, site.far.address("shop")
    laptop.wait_answer(far, 8000)
    wait_for(lambda: all(p["LastEndpoint"] for p in site.n1.get("/_mesh/vpn")["Peers"] if p["Server"]), 10, "the leader to store the endpoints")
    with laptop.connected(far, ECHO_PORT) as s:
        killed = gateway_processes(site.n1)[which]
        os.kill(killed, signal.SIGKILL)
        wait_for(lambda: killed not in gateway_processes(site.n1), 10, "the daemon to notice")
        wait_for(lambda: laptop.ask(far, 8000, seconds=0.5), 25, "the peer to be back")
        assert echoes(s)
    assert laptop.dig("far") == [site.cluster.vip("far", "shop")]
    port = site.nas.serve(9002 - which)
    wait_for(lambda: site.far.ask(site.nas.addresses()[0], port, seconds=0.5), 25, "the idle server to be back")


def test_off_and_on(site: Site) -> None:
    n1, laptop, vip = site.n1, site.laptop, site.cluster.vip("far", "shop")
    assert "in use by the VPN" in n1.meshctl("service", "create", "-d", "-p", "51820:53/udp", IMAGE, rc=1).stderr
    processes = gateway_processes(n1)
    n1.meshctl("vpn", "disable")
    assert is_silent(laptop, vip, 8000)
    assert processes and not any(Path(f"/proc/{pid}/ns/net").exists() for pid in processes)
    n1.meshctl("vpn", "enable")
    laptop.down()
    laptop.up().wait_answer(vip, 8000)


def test_keys(site: Site, tmp_path: Path) -> None:
    n1, file = site.n1, tmp_path / "wg0.conf"
    run("sh", "-c", f"umask 022; {MESHCTL} vpn add made --network shop >{file}", env=n1.client_env())
    private, = values(file.read_text(), "PrivateKey")
    assert file.stat().st_mode & 0o777 == 0o600
    assert run("wg", "pubkey", stdin=private).stdout.strip() == row(site, "made")["PublicKey"]

    assert "has that public key already" in n1.meshctl("vpn", "add", "twin", "--network", "shop", "--public-key", row(site, "made")["PublicKey"], rc=1).stderr
    public = run("wg", "pubkey", stdin=run("wg", "genkey").stdout).stdout.strip()
    assert not values(n1.meshctl("vpn", "add", "own", "--network", "shop", "--public-key", public).stdout, "PrivateKey")
    assert "\u2588" in n1.meshctl("vpn", "add", "phone", "--network", "shop", "--qr").stdout
    for flags, said in ((["Big", "--network", "shop"], "invalid name"), (["x"], "--network"), (["x", "--network", "ingress"], "cannot be granted"),
                        (["x", "--network", "nope"], "no overlay network"), (["own", "--network", "shop"], "exists already"),
                        (["x", "--network", "shop", "--endpoint", "a\nPostUp = x"], "invalid endpoint")):
        assert said in n1.meshctl("vpn", "add", *flags, rc=1).stderr
    n1.meshctl("vpn", "rm", "made", "own", "phone")
