# SPDX-License-Identifier: GPL-2.0-or-later
"""The tasks' resolver: without a daemon, with name servers that fail, and with those of `dns:`.

    n1 ── switch ── router ── client, which has the node's two name servers
"""
import os
import re
import signal
import threading
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from machines import Cluster, Machine, Network, Task
from meshlab import wait_for
from name_server import AAAA, MX, NameServer, ask, reply, wire

N1, FIRST, SECOND, OUTSIDE = "192.0.2.11", "203.0.113.9", "203.0.113.10", "198.51.100.1"
SERVFAIL, NXDOMAIN = 2, 3


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    first: NameServer
    second: NameServer
    app: Task

    def service(self, name: str, *flags: str) -> Task:
        return self.cluster.service(name, self.n1, "--network", "net", *flags)

    def metric(self, name: str) -> int:
        return int(re.findall(rf"(?m)^{re.escape(name)} (\d+)$", self.n1.get("/metrics"))[0])

    def why(self, *args: str, rc: int) -> str:
        return " ".join(self.n1.meshctl("why", *args, rc=rc).stdout.split())

    def processes(self) -> dict[int, str]:
        """Returns the node's resolvers and openers. The kernel keeps 15 bytes of a name."""
        own, found = os.stat(self.n1.netns).st_ino, {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/comm") as f:
                    name = f.read().strip()
                if name.startswith("mesh-dns") and os.stat(f"/proc/{pid}/ns/net").st_ino == own:
                    found[int(pid)] = name
            except OSError:
                continue
        return found


def knowing(server: NameServer) -> NameServer:
    server.addresses["api.pay.test"] = [OUTSIDE]
    return server


def code(task: Task, name: str, kind: int = 1) -> int:
    return reply(task, name, kind)[3] & 15


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, _, client = network.lan(1)
        client.ip(f"addr add {SECOND}/24 dev eth0")
        (network.folder / "resolv.conf").write_text(f"search old.test\ndomain pay.test\nnameserver {FIRST}\nnameserver {SECOND}\noptions timeout:2\n")
        cluster = network.cluster({n1: N1})
        cluster.overlay("net")
        yield Site(cluster, n1, knowing(NameServer(client, FIRST)), knowing(NameServer(client, SECOND)), cluster.service("app", n1, "--network", "net"))


def test_the_domain_of_the_machine_is_searched(site: Site) -> None:
    assert "search pay.test\n" in site.app.exec("cat", "/etc/resolv.conf").stdout


def test_an_alias_has_only_its_addresses_in_the_cluster(site: Site) -> None:
    site.cluster.service("shop", site.n1, "--network", "name=net,alias=shop.example.test,alias=*.app.test")
    site.first.answers["shop.example.test"] = [site.first.record(wire("shop.example.test"), MX, bytes(2) + wire("mail.example.test"))]
    vip = bytes(map(int, site.cluster.vip("shop", "net").split(".")))

    for name in "shop.example.test", "a.app.test", "a.b.app.test":
        assert reply(site.app, name).endswith(vip)
    assert code(site.app, "app.test") == NXDOMAIN
    assert ask(site.app, "shop.example.test", MX) == 1 and code(site.app, "a.app.test", MX) == 0
    assert ask(site.app, "shop.example.test", AAAA) == ask(site.app, "shop", MX) == 0
    assert {kind for name, kind in site.first.asked if name.startswith("shop")} == {MX} and ("shop", MX) not in site.first.asked


def test_a_server_of_the_task_is_asked_from_its_network(site: Site) -> None:
    hole = site.service("hole")
    server = knowing(NameServer(hole, "0.0.0.0"))
    user = site.service("user", "--dns", site.cluster.vip("hole", "net"))
    assert ask(user, "api.pay.test") == ask(user, "api.pay.test", tcp=True) == 1
    assert set(server.clients) == {user.address("net")}

    own = site.service("own", "--dns", "127.0.0.1")
    NameServer(own, "127.0.0.1").addresses["only.here.test"] = [OUTSIDE]
    assert ask(own, "only.here.test") == 1
    site.n1.meshctl("service", "rm", "hole", "user", "own")


@pytest.mark.parametrize("flags", [[], ["--label", "mesh.allow.to=app"]])
def test_questions_do_not_bypass_a_vpn(site: Site, flags: list[str]) -> None:
    task = site.service(f"private{len(flags)}", "--dns", FIRST, *flags)
    assert ask(task, "api.pay.test") == 1

    task.ip("tuntap add tun0 mode tun", "addr add 10.99.0.2/24 dev tun0", "link set tun0 up", "route add 128.0.0.0/1 dev tun0")
    assert code(task, "secret.pay.test") == SERVFAIL
    assert ("secret.pay.test", 1) not in site.first.asked
    site.n1.meshctl("service", "rm", task.name)


def test_the_nodes_loopback_stands_in_for_the_tasks_only_without_a_vpn(site: Site) -> None:
    knowing(NameServer(site.n1, "127.0.0.5")).addresses["secret.pay.test"] = [OUTSIDE]
    task = site.service("local", "--dns", "127.0.0.5")
    assert ask(task, "api.pay.test") == 1

    task.ip("tuntap add tun0 mode tun", "addr add 10.99.0.2/24 dev tun0", "link set tun0 up", "route add 128.0.0.0/1 dev tun0")
    assert code(task, "secret.pay.test") == SERVFAIL
    site.n1.meshctl("service", "rm", "local")


def test_a_server_that_knows_only_private_names_is_still_asked_for_them(site: Site) -> None:
    """The first server has lost its uplink, so it answers nothing else. The second has two public addresses for the private name."""
    site.first.addresses["db.corp.test"] = [OUTSIDE]
    site.second.addresses["db.corp.test"] = ["198.51.100.2", "198.51.100.3"]
    site.first.only, site.first.delay_s = "db.corp.test", 0.4
    try:
        for _ in range(2):
            assert ask(site.app, "api.pay.test") == ask(site.app, "db.corp.test") == 1
        assert code(site.app, "nobody.corp.test") == NXDOMAIN
    finally:
        site.first.only, site.first.delay_s = None, 0
    assert ask(site.app, "db.corp.test") == 1


def test_recorded_rules_allow_the_name_server_of_a_service(site: Site) -> None:
    knowing(NameServer(site.service("filter"), "0.0.0.0"))
    vip = site.cluster.vip("filter", "net")
    site.service("filtered", "--dns", vip)
    assert "mesh.allow.from=filtered:53 filter" in site.n1.meshctl("policy", "record", "--for", "0s", "filter").stdout

    site.n1.meshctl("service", "update", "-d", "--label-add", "mesh.allow.to=dns:api.pay.test", "filtered")
    assert f"may not ask its name server {vip}" in site.n1.meshctl("policy", "test", "filtered", "dns:api.pay.test:80", rc=1).stdout
    site.n1.meshctl("service", "rm", "filter", "filtered")


def test_dead_servers_and_failing_lookups_are_findings(site: Site) -> None:
    up = f'mesh_dns_server_up{{service="",server="{FIRST}"}}'
    assert ask(site.app, "api.pay.test") == 1 and site.metric(up) == 1

    site.first.silent = True
    wait_for(lambda: ask(site.app, "api.pay.test") == 1 and site.metric(up) == 0, 20, "the first server to count as silent")
    assert f"its name server {FIRST} does not answer, so the next one is asked" in site.why(rc=1)
    site.why("app", rc=0)

    site.second.silent = True
    askers = [threading.Thread(target=ask, args=(site.app, "api.pay.test")) for _ in range(3)]
    for t in askers:
        t.start()
    for t in askers:
        t.join()
    said = site.why("app", rc=1)
    assert re.search(r"its lookups of outside hosts fail: name server 203.0.113.\d+ does not answer", said) and "api.pay.test" in said, said
    assert site.metric('mesh_dns_lookups_total{service="app",result="failed"}') == 3

    site.first.silent = site.second.silent = False
    wait_for(lambda: ask(site.app, "api.pay.test") == 1 and site.n1.meshctl("why", rc=None).returncode == 0, 20, "all to be well")


def test_advice_replaces_a_server_of_the_service(site: Site) -> None:
    dead = "203.0.113.1"
    task = site.service("lost", "--dns", dead)
    assert [code(task, "api.pay.test") for _ in range(3)] == [SERVFAIL] * 3
    advice = f"service update --dns-rm {dead} --dns-add ADDRESS lost"
    said = site.why("lost", rc=1)
    assert f"name server {dead} does not answer" in said and advice in said, said

    site.n1.meshctl(*advice.replace("ADDRESS", FIRST).split(), "--update-monitor", "1ms")
    assert ask(site.cluster.task("lost"), "api.pay.test") == 1
    site.why("lost", rc=0)
    site.n1.meshctl("service", "rm", "lost")


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_no_lookup_is_lost_while_the_daemon_restarts(site: Site, how: int) -> None:
    done, counts = threading.Event(), []

    def keep_asking() -> None:
        try:
            while not done.wait(0.005):
                counts.append(ask(site.app, "app") + ask(site.app, "api.pay.test"))
        except OSError:
            counts.append(0)

    before, asker = site.processes(), threading.Thread(target=keep_asking)
    asker.start()
    try:
        site.n1.stop(how)
        assert ask(site.app, "app", tcp=True) == ask(site.app, "api.pay.test", tcp=True) == ask(site.app, "api.pay.test") == 1
        site.n1.start()
        wait_for(lambda: not before.keys() & site.processes().keys(), 30, "the earlier resolver to end")
    finally:
        done.set()
        asker.join()
    assert set(counts) == {2}
    assert sorted(site.processes().values()) == sorted(before.values()) == ["mesh-dns", "mesh-dns-socket"]


def test_without_a_daemon_it_ends_with_its_last_task(network: Network) -> None:
    n1, _, client = network.lan(1)
    cluster = network.cluster({n1: N1}, driver="nft")
    app = cluster.service("app", n1)
    alone = Site(cluster, n1, NameServer(client, FIRST), NameServer(n1, "127.0.0.1"), app)
    knowing(alone.second)

    n1.stop()
    assert ask(app, "api.pay.test") == 1 and len(alone.processes()) == 2
    os.kill(app.json["Status"]["ContainerStatus"]["PID"], signal.SIGKILL)
    wait_for(lambda: not alone.processes(), 20, "the resolver to end")
