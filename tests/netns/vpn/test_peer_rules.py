# SPDX-License-Identifier: GPL-2.0-or-later
"""Policies and reports name peers. The gateway runs on n1.

    laptop --> shop: db, api (mesh.http.internal), wiki (asleep)        vault (denies by default): backup --> nas
"""
import json
import socket
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from browser import Browser, Dashboard
from machines import ECHO_PORT, Cluster, Machine, Network, Task
from meshlab import MESHCTL, SLOW, wait_for
from vpn import Peer, add_peer, behind_nat

N1, N2 = "192.0.2.11", "192.0.2.12"
GRANTS = ["--network", "shop", "--network", "vault"]
RULE = "vpn:laptop:8000"


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    db: Task
    backup: Task
    laptop: Peer
    nas: Peer

    def out(self, *args: str, rc: int | None = 0) -> str:
        return self.n1.meshctl(*args, rc=rc).stdout

    def label(self, service: str, label: str) -> None:
        self.out("service", "update", "-d", "--label-add", label, service)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, _ = network.lan(six=True)
        laptop, nas = behind_nat(network, router, "laptop", "nas")
        cluster = network.cluster({n1: N1, n2: N2})
        cluster.overlay("shop", "--ipv6")
        cluster.overlay("vault", "--opt", "mesh.default=deny")
        cluster.create("db", n2, "--network", "shop", "--label", f"mesh.allow.from={RULE},vpn:laptop:{ECHO_PORT}")
        cluster.create("api", n2, "--network", "shop", "--label", "mesh.http.internal=8000", "--label", "mesh.allow.from=vpn:laptop")
        cluster.create("wiki", n2, "--network", "shop", "--replicas", "0", "--label", "mesh.autoscale=0-1",
                       "--health-cmd", "wget -qO- 127.0.0.1:8000", "--health-interval", "200ms", "--health-start-period", "1m", "--health-start-interval", "200ms")
        cluster.create("backup", n2, "--network", "vault", "--label", "mesh.allow.to=vpn:nas:9000,vpn:nas:9001")
        n1.meshctl("vpn", "enable", "--endpoint", N2)
        assert "vpn:laptop (no such peer)" in n1.meshctl("policy", "ls").stdout
        made = Site(cluster, n1, cluster.task("db"), cluster.task("backup"), add_peer(n1, laptop, *GRANTS), add_peer(n1, nas, *GRANTS, "--server"))
        made.laptop.wait_answer(cluster.vip("db", "shop"), 8000)
        yield made


def is_reset(s: socket.socket) -> bool:
    """Waits for the end of an idle connection."""
    try:
        return s.recv(1) == b""
    except ConnectionResetError:
        return True


def check_calls_of_peers(site: Site) -> None:
    vip = site.cluster.vip("db", "shop")
    site.laptop.wait_answer(site.cluster.vip("db", "shop", six=True), 8000, udp=True)
    assert site.nas.dial(vip, 8000) == site.laptop.dial(vip, 81) == site.laptop.dial(site.backup.address("vault"), 8000) == "dropped"
    assert f"yes, on network shop: mesh.allow.from={RULE} of db" in site.out("policy", "test", "vpn:laptop", "db:8000")

    with site.laptop.connected(vip, ECHO_PORT) as s:
        s.sendall(b"ping")
        assert s.recv(4) == b"ping"
        site.label("db", f"mesh.allow.from={RULE}")
        assert is_reset(s)


def check_calls_to_a_server(site: Site) -> None:
    address = site.nas.addresses()[1]
    site.backup.wait_answer(address, site.nas.serve(9000))
    assert "host=nas" in site.backup.exec("sh", "-c", "echo hello | nc nas.vpn.internal 9000").stdout
    with site.nas.socket() as server:
        server.bind(("", 9001))
        server.listen()
        with site.backup.connected(address, 9001) as s:
            site.out("service", "update", "-d", "--label-rm", "mesh.allow.to", "backup")
            with pytest.raises(ConnectionAbortedError):
                s.recv(1)
        wait_for(lambda: site.backup.dial(address, 9000) == "dropped", 10, "the closed network to refuse the call")
    assert "mesh.allow.to=vpn:nas:9000 backup" in site.out("policy", "record", "--for", "0s", "--to", "backup")


def check_requests(site: Site) -> None:
    url = f"http://{site.cluster.vip('api', 'shop')}:8000/caller"
    wait_for(lambda: f"vpn:laptop,{site.laptop.addresses()[0]}" in site.laptop.run("curl", "-sm2", url).stdout, 20, "the proxy to name the caller")
    assert site.nas.run("curl", "-sm5", "-o", "/dev/null", "-w", "%{http_code}", url).stdout == "403"
    wait_for(lambda: 'mesh_http_internal_requests_total{caller="vpn:laptop",service="api",code="200"}' in site.n1.get("/metrics"), 10, "the count")


def check_reports(site: Site) -> None:
    def refusals() -> set[str]:
        return set(site.out("drops", "--since", "1h", "--format", "{{.Caller}} {{.Called}}").splitlines())

    wait_for(lambda: {"vpn:nas db", "vpn:nas api", "vpn:laptop backup", "backup.1 vpn:nas"} <= refusals(), 10, "the refusals")
    rows = [json.loads(line) for line in site.out("top", "--no-stream", "--interval", "100ms", "--format", "json").splitlines()]
    assert {("vpn:laptop", "shop"), ("(vpn)", "ingress")} <= {(r["Service"], r["Network"]) for r in rows}
    assert {("vpn:laptop", "db:8000"), ("backup", "vpn:nas:9000")} <= {(r["Service"], r["Peer"]) for r in rows}

    trace = site.n1.spawn(MESHCTL, "trace", "--from", "vpn:laptop", "--to", "db:8000", "--count", "1", env=site.n1.client_env(), stdout=subprocess.PIPE)
    wait_for(lambda: site.laptop.ask(site.cluster.vip("db", "shop"), 8000) and trace.poll() is not None, 10, "the trace")
    assert "vpn:laptop" in trace.communicate()[0]


def check_a_new_peer_of_that_name(site: Site) -> None:
    site.out("vpn", "rm", "laptop")
    site.laptop.down()
    site.laptop.up(site.out("vpn", "add", "laptop", *GRANTS)).wait_answer(site.cluster.vip("db", "shop"), 8000)


def test_policies_and_reports_name_peers(site: Site) -> None:
    # A datagram is sent once, so the answer shows that the node has kept it while the service woke.
    vip, vip6 = site.cluster.vip("wiki", "shop"), site.cluster.vip("wiki", "shop", six=True)
    with site.laptop.connected(vip, 8000, udp=True, seconds=20 * SLOW) as s, site.laptop.connected(vip6, 8000, udp=True, seconds=20 * SLOW) as s6:
        s.send(b"hello")
        s6.send(b"hello")
        check_calls_of_peers(site)
        assert b"host=wiki" in s.recv(2000) and b"host=wiki" in s6.recv(2000)
    check_calls_to_a_server(site)
    check_requests(site)
    check_reports(site)
    check_a_new_peer_of_that_name(site)


@pytest.mark.long
def test_the_map_shows_peers(site: Site) -> None:
    network, vip = site.n1.network, site.cluster.vip("db", "shop")
    page, dashboard = Browser(network), Dashboard(network, f"unix://{site.n1.sock}")

    def has_lines() -> bool:
        site.laptop.ask(vip, 8000)
        site.nas.dial(vip, 8000)
        lines = page.each(".map .line", "e.getAttribute('aria-label')")
        assert not any("Outside" in line or line.startswith("Clients to db") for line in lines)
        wanted = "Clients to VPN", "VPN to vpn:laptop", "vpn:laptop to db", "vpn:nas to db, dropped"
        return all(any(line.startswith(start) for line in lines) for start in wanted)

    try:
        page.open(dashboard.first)
        page.go("#/traffic")
        page.until(has_lines, "the lines of the peers")
        page.click("vpn:laptop", "a.box")
        page.until(lambda: site.laptop.ask(vip, 8000) and any("vpn:laptop:" in text for text in page.each(".packet")), "the peer's packets")
        page.click("Port VPN", "a.box")
        page.until(lambda: site.laptop.ask(vip, 8000) and any("(vpn)" in text for text in page.each(".packet .fate")), "the gateway's packets")
        assert not page.problems
    finally:
        page.close()
        dashboard.close()
