# SPDX-License-Identifier: GPL-2.0-or-later
"""A name stays alive when a proxy hangs, a link goes deaf, or an update brings tasks that the proxies cannot reach.

    n1 n2 n3 eth0 ── switch ── router ── client        n1 is the manager, and has the tasks; n2 and n3 hold the addresses
             eth1 ── private
"""
import contextlib
import http.client
import os
import re
import shutil
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from door import ask, ask_haproxy
from machines import Cluster, Machine, Network
from meshlab import PATIENCE, wait_for

ADDRESSES = "192.0.2.50", "2001:db8:1::50"
ROUTED = "198.51.100.50"
HOST = {"Host": "web.test"}
NAMED = "-l", "mesh.http.tls=off", "-l"


@dataclass
class Site:
    nodes: list[Machine]
    switch: Machine
    client: Machine
    cluster: Cluster

    def kept(self, address: str, seconds: float = 20 * PATIENCE) -> "contextlib.closing[http.client.HTTPConnection]":
        c = http.client.HTTPConnection(address, 80, timeout=seconds)
        with self.client.entered():
            c.connect()
        c.auto_open = 0
        return contextlib.closing(c)

    def answers(self, address: str) -> bool:
        with self.kept(address, 1) as c:
            return ask(c, headers=HOST).status == 200

    def move_to(self, node: Machine) -> None:
        for address in ADDRESSES:
            wait_for(lambda: self.nodes[0].meshctl("address", "move", address, node.name), 20, "the move", every=0.3)
        self.wait_served_by(node)

    def wait_served_by(self, node: Machine) -> None:
        for address in ADDRESSES:
            wait_for(lambda: address in node.ip("addr show dev eth0") and self.answers(address), 15, f"{node} to serve {address}", every=0.2)


def wait_health(node: Machine, status: int, text: str = "") -> None:
    def has(port: int) -> bool:
        with node.entered(), contextlib.closing(http.client.HTTPConnection("127.0.0.1", 9323, timeout=10)) as c:
            a = ask(c, f"/health/{port}")
        assert a.status == status and text in a.text, a
        return True
    wait_for(lambda: has(80) and has(443), 20, f"the health of {node}", every=0.1)


def runtime(node: Machine, command: str) -> str:
    return ask_haproxy(f"{node.folder}/run/door", command)


def proxy_of(node: Machine) -> int:
    return int(re.findall(r"^Pid: (\d+)", runtime(node, "show info"), re.M)[0])


@pytest.fixture(scope="module")
def site(machine: None) -> Iterator[Site]:
    with Network() as network:
        *nodes, _, client = network.lan(3, six=True)
        private = network.switch("private")
        for host, node in enumerate(nodes, 11):
            network.plug(node, "eth1", f"172.31.0.{host}/24", private)
            node.start("--metrics-addr", "127.0.0.1:9323", driver="ebpf" if node.name == "n2" else "nft", wait=False)
        cluster = network.cluster({node: f"172.31.0.{host}" for host, node in enumerate(nodes, 11)})
        wait_health(nodes[0], 503, "not published")
        cluster.service("web", nodes[0], *NAMED, "mesh.http.host=web.test", "-l", "mesh.http.port=8000")
        for address in *ADDRESSES, ROUTED:
            nodes[0].meshctl("address", "create", "--constraint", "node.role==worker", address)
        for node in nodes:
            wait_health(node, 200)
        yield Site(nodes, network.machines[0], client, cluster)


def test_addresses_leave_a_deaf_link_without_a_leader(site: Site) -> None:
    n1, n2, n3 = site.nodes
    site.move_to(n2)
    with site.kept(ADDRESSES[0]) as four, site.kept(ADDRESSES[1]) as six:
        assert ask(four, headers=HOST).status == ask(six, headers=HOST).status == 200
        n1.stop()
        site.switch.ip("link set n2-eth0 nomaster")
        site.wait_served_by(n3)
        for c in four, six:
            c.request("GET", "/", headers=HOST)
        wait_health(n2, 503, "no neighbour answers on the link eth0")
        n1.start("--metrics-addr", "127.0.0.1:9323", driver="nft")
        for command in ("route", "ls"), ("why", "web"), ("doctor", "--no-connect"):
            wait_for(lambda: "no neighbour answers" in str(n1.meshctl(*command, rc=None)), 20, f"{command} to tell", every=0.3)
        assert "n2 gets no answers" in n1.meshctl("address", "ls").stdout
        site.switch.ip("link set n2-eth0 master br0")
        assert four.getresponse().status == six.getresponse().status == 200
    wait_health(n2, 200)


def test_a_node_that_boots_without_a_leader_takes_no_address(site: Site) -> None:
    n1, n2, n3 = site.nodes
    options = "--metrics-addr", "127.0.0.1:9323"
    site.move_to(n2)
    n1.stop()

    # A boot ends the proxy, and empties the run directory.
    n3.stop()
    os.kill(int(Path(f"/proc/{proxy_of(n3)}/stat").read_text().rpartition(") ")[2].split()[1]), signal.SIGKILL)
    wait_for(lambda: site.client.dial("192.0.2.13", 80) == "refused", 10, "the end of the proxy")
    shutil.rmtree(n3.folder / "run/door")
    n3.start(*options, driver="nft")
    wait_for(lambda: ADDRESSES[0] in n3.ip("route show table local") and "data plane is up" in n3.log().rpartition("meshd is up")[2], 20, "the saved state")

    n2.stop()  # it offers its addresses, and waits for a taker
    assert not [a for a in ADDRESSES if a in n3.ip("addr show dev eth0")]
    site.wait_served_by(n2)

    n2.start(*options)
    n1.start(*options, driver="nft")
    wait_health(n3, 200)
    site.move_to(n3)


def test_a_stopped_proxy_is_ended_and_one_that_lives_keeps_its_clients(site: Site) -> None:
    n1 = site.nodes[0]
    stopped = proxy_of(n1)
    os.kill(stopped, signal.SIGSTOP)
    with site.kept("192.0.2.11") as c:
        assert ask(c, headers=HOST).status == 200
        wait_for(lambda: not Path(f"/proc/{stopped}").exists(), what="its end")
        wait_health(n1, 200)
        lives = proxy_of(n1)
        runtime(n1, "set maxconn frontend http 1")
        wait_for(lambda: proxy_of(n1) != lives, 20, "a successor", every=0.2)
        wait_health(n1, 200)
        assert ask(c, headers=HOST).status == 200


def test_addresses_leave_a_proxy_that_stays_silent(site: Site) -> None:
    _, n2, n3 = site.nodes
    site.move_to(n2)
    path = Path(f"{n2.folder}/run/door/next.sock")
    away = path.rename(path.with_suffix(".away"))
    site.wait_served_by(n3)
    wait_health(n2, 503, "does not answer")
    wait_for(lambda: f"blackhole {ROUTED}" not in n2.ip("route show table all"), 20, "the withdrawal")
    away.rename(path)
    wait_for(lambda: f"blackhole {ROUTED}" in n2.ip("route show table all"), 20, "the announcement")


@pytest.mark.long
def test_an_update_to_a_task_that_listens_on_another_network_is_rolled_back(site: Site) -> None:
    n1 = site.nodes[0]
    site.cluster.overlay("inner", "--subnet", "10.99.0.0/24")
    script = '[ -z "$INNER" ] || at=$(ip -o addr | grep -o "10[.]99[.][0-9.]*" | head -1):; echo ok >/tmp/index.html; exec httpd -f -p ${at}3000 -h /tmp'
    site.cluster.service("shop", n1, *NAMED, "mesh.http.host=shop.test", "--network", "inner", "--update-order", "start-first",
                         "--update-failure-action", "rollback", command=("sh", "-c", script))
    statuses = []

    def status() -> int:
        with site.kept("192.0.2.12") as c:
            return ask(c, headers={"Host": "shop.test"}).status

    def has_ended() -> bool:
        statuses.append(status())
        return "completed" in n1.get("/services/shop").get("UpdateStatus", {}).get("State", "")

    wait_for(lambda: status() == 200, 20, "the name")
    n1.meshctl("service", "update", "-d", "--env-add", "INNER=1", "shop")
    wait_for(has_ended, 90, "the update's end", every=0.5)
    assert n1.get("/services/shop")["UpdateStatus"]["State"] == "rollback_completed" and set(statuses) == {200}
    assert len(n1.meshctl("service", "ps", "-q", "shop").stdout.split()) == 2
