# SPDX-License-Identifier: GPL-2.0-or-later
"""Host names that are open only to peers of the VPN. The peers call n2, the gateway is on n1, and the tasks are on n2."""
import contextlib
import os
import re
import signal
import socket
import ssl
from dataclasses import dataclass
from pathlib import Path

import pytest

from door import ask_haproxy
from machines import DRIVERS, Cluster, Machine, Network, Place
from meshlab import wait_for
from vpn import Peer, add_peer, behind_nat, values

N1, N2 = "192.0.2.11", "192.0.2.12"
# It answers with the head of the request.
MIRROR = ["nc", "-ll", "-p", "8000", "-e", "sh", "-c",
          r'while read -r line && [ ${#line} -gt 1 ]; do head="$head$line\n"; done; printf "HTTP/1.0 200 OK\r\n\r\n$head"']
LABELS = {"host": "admin.test", "port": "8000", "sources": "vpn",
          "routes.guest.path": "/guest", "routes.guest.sources": "vpn:guest,203.0.113.9",
          "routes.open.path": "/open", "routes.open.sources": "none",
          "routes.lan.path": "/lan", "routes.lan.sources": "10.0.0.0/8",
          "routes.wild.host": "*.wild.test"}


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    client: Machine
    laptop: Peer
    guest: Peer
    root: Path

    def curl(self, place: Place, url: str, *options: str) -> tuple[int, str]:
        """Returns the status, which is 0 without an answer, and the body."""
        out = place.run("curl", "-sL", "-m", "1", "--cacert", str(self.root), "-w", "%{http_code}", *options, url, rc=None).stdout
        return int(out[-3:]), out[:-3]

    def status(self, place: Place, path: str, *options: str) -> int:
        return self.curl(place, f"https://admin.test{path}", *options)[0]

    def wait(self, place: Place, path: str, status: int, *options: str) -> None:
        def answers() -> bool:
            assert self.status(place, path, *options) == status
            return True
        wait_for(answers, 30, f"{place} to get {status} for {path}")


def at(address: str) -> list[str]:
    return ["--resolve", f"admin.test:443:{address}"]


def make_site(network: Network, driver: str) -> Site:
    n1, n2, router, client = network.lan()
    laptop, guest = behind_nat(network, router, "laptop", "guest")
    cluster = network.cluster({n1: N1, n2: N2}, driver=driver)
    cluster.overlay("shop", "--ipv6")
    cluster.overlay("bank")
    n1.meshctl("route", "configure", "--trusted-proxies", "10.0.0.0/8,203.0.113.9", "--proxy-protocol-from", "10.0.0.0/8")
    labels = [f"--label=mesh.http.{key}={value}" for key, value in LABELS.items()]
    cluster.create("admin", n2, "--network", "shop", *labels, command=MIRROR)
    assert "because the VPN is off" in n1.meshctl("service", "update", "-d", "admin").stderr
    assert "because the VPN is off" in n1.meshctl("why", "admin", rc=None).stdout

    n1.meshctl("vpn", "enable", "--endpoint", N2)
    site = Site(cluster, n1, n2, client, add_peer(n1, laptop, "--network", "shop"), add_peer(n1, guest, "--network", "bank"),
                network.folder / "root.pem")
    site.root.write_text(wait_for(lambda: n1.meshctl("certificate", "root", rc=None).stdout, 10, "the cluster's authority"))
    site.wait(site.laptop, "/", 200)
    return site


@pytest.mark.parametrize("driver", DRIVERS)
def test_a_host_name_is_open_only_to_peers(network: Network, driver: str) -> None:
    site = make_site(network, driver)
    n1, client, laptop, guest = site.n1, site.client, site.laptop, site.guest
    (own,), (gateway,) = laptop.addresses(), values(laptop.text, "DNS")
    claim = ["-H", f"X-Forwarded-For: {own}"]

    status, head = site.curl(laptop, "http://admin.test/", "-H", "X-Forwarded-For: 203.0.113.7")
    assert status == 200 and re.findall(r"x-forwarded-(?:for|proto): (\S+)", head, re.I) == [own, "https"]
    assert laptop.dig("a.wild.test") == [gateway] and not laptop.dig("a.b.wild.test") and not laptop.dig("admin.test", "AAAA")
    assert [site.status(laptop, path) for path in ("/open", "/guest", "/lan")] == [200, 403, 403]

    site.wait(guest, "/guest", 200)
    assert site.status(guest, "/") == site.status(guest, "/", *claim) == 403

    for node in N1, N2:
        site.wait(client, "/guest", 200, *at(node))
        assert site.status(client, "/lan", *claim, *at(node)) == 200, "the proxy believes this client"
        assert site.status(client, "/", *at(node)) == site.status(client, "/", *claim, *at(node)) == 403

    task = site.cluster.task("admin")
    assert gateway not in task.exec("nslookup", "-timeout=1", "-retry=1", "admin.test", rc=None).stdout.split("\n\n", 1)[-1]
    n1.serve(9000)
    with pytest.raises(OSError):
        laptop.ask(gateway, 9000, seconds=0.25)

    n1.meshctl("vpn", "rm", "guest")
    assert site.status(guest, "/guest", *at(values(guest.text, "DNS")[0])) == 0
    assert "names the peer guest, which does not exist" in n1.meshctl("why", "admin", rc=None).stdout

    n1.meshctl("service", "update", "-d", "--label-add", "mesh.http.sources=192.0.2.1", "admin")
    wait_for(lambda: not laptop.dig("admin.test"), 10, "the name to go")


def status_on(s: socket.socket, path: str) -> int:
    """Sends a request by HTTPS on an open connection."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(s, server_hostname="admin.test") as tls:
        tls.sendall(f"GET {path} HTTP/1.1\r\nHost: admin.test\r\n\r\n".encode())
        return int(tls.recv(100).split()[1])


def processes_of_proxy(node: Machine) -> list[int]:
    """Returns HAProxy and its supervisor."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cwd").readlink() == node.folder / "run/door":
                found.append(int(process.name))
    return found


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_the_host_name_follows_the_proxy_and_the_gateway(network: Network, driver: str) -> None:
    site = make_site(network, driver)
    n1, n2, laptop = site.n1, site.n2, site.laptop
    (own,), (gateway,) = laptop.addresses(), values(laptop.text, "DNS")

    def reload(trusted: str) -> None:
        door = str(n1.folder / "run/door")
        before = re.findall(r"^Pid: .*", ask_haproxy(door, "show info"), re.M)
        n1.meshctl("route", "configure", "--proxy-protocol-from", trusted)
        wait_for(lambda: re.findall(r"^Pid: .*", ask_haproxy(door, "show info"), re.M) not in (before, []), 10, "a new HAProxy")

    def check_a_balancers_claim() -> None:
        for path, status in ("/lan", 200), ("/", 403):
            with site.client.connected(N1, 443) as s:
                s.sendall(f"PROXY TCP4 {own} 169.254.0.80 40000 443\r\n".encode())
                assert status_on(s, path) == status

    with laptop.connected(gateway, 443) as first, laptop.connected(gateway, 443) as second:
        reload("203.0.113.9")
        assert (status_on(first, "/"), status_on(second, "/lan")) == (200, 403), "the old process passes them on as a peer's"
    check_a_balancers_claim()

    n1.stop()
    assert site.status(laptop, "/") == 200
    n1.start(driver=driver)
    wait_for(lambda: n1.get("/_mesh/vpn")["Gateway"]["Runs"], 20, "the new daemon to have the gateway")
    assert site.status(laptop, "/") == 200

    # Now TLS crosses HAProxy twice.
    site.cluster.create("passed", n2, "--label", "mesh.http.host=passed.test", "--label", "mesh.http.tls=passthrough")
    wait_for(lambda: "frontend sni" in (n1.folder / "run/door/haproxy.cfg").read_text(), 10, "the name that is passed through")
    n1.meshctl("service", "update", "-d", "--label-add", "mesh.publish.sources=10.0.0.0/8", "admin")
    site.wait(laptop, "/open", 403)
    n1.meshctl("service", "update", "-d", "--label-rm", "mesh.publish.sources", "admin")
    site.wait(laptop, "/", 200)
    assert site.status(laptop, "/lan") == 403
    check_a_balancers_claim()

    killed = processes_of_proxy(n1)
    assert killed
    for pid in killed:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    site.wait(laptop, "/", 200)

    n1.meshctl("node", "promote", "n2")
    wait_for(lambda: n2.meshctl("node", "ls", rc=None).stdout.count("Reachable"), 30, "the second manager")
    wait_for(lambda: n2.meshctl("node", "demote", "n1"), 30, "the demotion")
    wait_for(lambda: n2.get("/_mesh/vpn")["Hostname"] == "n2", 30, "the gateway to move")
    wait_for(lambda: not (n1.folder / "run/vpn").exists(), 30, "the old gateway to end")
    site.wait(laptop, "/", 200)

    n2.meshctl("vpn", "disable")
    assert site.status(laptop, "/", *at(gateway)) == 0
