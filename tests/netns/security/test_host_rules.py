# SPDX-License-Identifier: GPL-2.0-or-later
"""`dns:NAME` in mesh.allow.to. The client machine is the name server, and has all addresses of 100.64.0.0/10 and 2001:db8:9::/64.

    n1 (the manager and the tasks) ──┐
    n2 ──────────────────────────────┴── switch ── router ── client
"""
import contextlib
import itertools
import os
import re
import select
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import ip_address

import pytest
from machines import Cluster, Machine, Network, Socket, Task
from meshlab import BUILD, MESHD, PATIENCE, SLOW, wait_for
from name_server import AAAA, CNAME, SRV, A, NameServer, ask, question, wire

N1, N2, N2_OTHER, SERVER = "192.0.2.11", "192.0.2.12", "192.0.2.112", "203.0.113.9"
PORT, OTHER_PORT, HELD_PORT = 9001, 9002, 9003
LIMIT = 10000
NUMBERS = itertools.count(1)


def fresh(count: int = 1) -> list[str]:
    """Addresses that no answer has had yet."""
    return [f"100.{64 + k // 65536}.{k // 256 % 256}.{k % 256}" for k in itertools.islice(NUMBERS, count)]


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    dns: NameServer
    listener: Socket

    def service(self, name: str, rule: str = "", *flags: str) -> Task:
        label = ["--label", f"mesh.allow.to={rule}"] if rule else []
        return self.cluster.service(name, self.n1, "--network", "net", "--dns", SERVER, *label, *flags)

    def allow(self, task: Task, rule: str) -> None:
        self.n1.meshctl("service", "update", "-d", "--label-add", f"mesh.allow.to={rule}", task.name)

    def resolve(self, task: Task, name: str, count: int = 1, tcp: bool = False) -> list[str]:
        """Gives the name new addresses, and lets the task ask for them."""
        addresses = self.dns.addresses[name] = fresh(count)
        assert ask(task, name, tcp=tcp) == count
        return addresses

    def metric(self, name: str) -> int:
        return sum(map(int, re.findall(rf"(?m)^{re.escape(name)} (\d+)$", self.n1.get("/metrics"))))

    def refused(self) -> int:
        return self.metric('mesh_dropped_packets_total{reason="allow_to"}')

    def is_refused(self, task: Task, address: str, port: int = PORT) -> bool:
        """One datagram either leaves or is counted, so nothing has to time out."""
        before = self.refused()
        with task.connected(address, port, udp=True) as s:
            s.send(b"x")
        return self.refused() > before

    @contextlib.contextmanager
    def connection(self, task: Task, address: str) -> Iterator[tuple[Socket, Socket]]:
        with task.connected(address, HELD_PORT, seconds=10 * PATIENCE) as ours, self.listener.accept()[0] as theirs:
            theirs.settimeout(10 * PATIENCE * SLOW)
            yield ours, theirs


def talk(pair: tuple[Socket, Socket]) -> None:
    for sender, receiver in pair, reversed(pair):
        sender.sendall(b"x")
        assert receiver.recv(1) == b"x"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        router.ip(f"route add 100.64.0.0/10 via {SERVER}", "route add 2001:db8:9::/64 via 2001:db8:2::9")
        client.ip("route add local 100.64.0.0/10 dev lo", "route add local 2001:db8:9::/64 dev lo")
        for port in PORT, OTHER_PORT:
            client.serve(port)
        n2.ip(f"addr add {N2_OTHER}/24 dev eth0")
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n1: N1, n2: N2})
        cluster.overlay("net", "--ipv6")
        with client.socket() as listener:
            listener.bind(("", HELD_PORT))
            listener.listen()
            listener.settimeout(10 * PATIENCE * SLOW)
            yield Site(cluster, n1, n2, NameServer(client, SERVER), listener)


@pytest.fixture(scope="module")
def pay(site: Site) -> Task:
    return site.service("pay", f"dns:api.pay.test:{PORT},dns:*.s3.test", "--dns-search", "lan.test", "--dns-search", "pay.test")


@pytest.fixture(scope="module")
def free(site: Site) -> Task:
    return site.service("free")


def test_the_first_syn_to_each_new_address_passes(site: Site, pay: Task, free: Task) -> None:
    before = site.refused()
    for _ in range(100):
        address, = site.resolve(pay, "api.pay.test")
        assert pay.ask(address, PORT).host == "client"
    assert site.refused() == before

    assert site.is_refused(pay, address, OTHER_PORT)
    assert site.is_refused(pay, site.resolve(pay, "other.pay.test")[0])
    assert site.is_refused(pay, site.resolve(free, "api.pay.test")[0])


def test_aliases_search_domains_ipv6_and_tcp(site: Site, pay: Task) -> None:
    site.dns.aliases = {"api.pay.test": "pay.cdn.test", "pay.cdn.test": "edge.cdn.test"}
    site.dns.addresses["edge.cdn.test"] = fresh()
    pay.exec("nc", "-w", "1", "api", str(PORT), rc=None)
    assert not site.is_refused(pay, site.dns.addresses["edge.cdn.test"][0])
    site.dns.aliases = {}

    site.dns.addresses["six.s3.test"] = ["2001:db8:9::1"]
    assert site.is_refused(pay, "2001:db8:9::1")
    assert ask(pay, "SIX.s3.test", AAAA) == 1
    assert pay.wait_answer("2001:db8:9::1", PORT).host == "client"

    many = site.resolve(pay, "a.b.s3.test", 1000, tcp=True)
    assert all(pay.ask(address, OTHER_PORT).host == "client" for address in many[::111])


@pytest.mark.parametrize("chain, opens", [(["api.pay.test"], True), (["hop.lan.test", "api.pay.test", "edge.cdn.test"], True), (["edge.cdn.test"], False)])
def test_a_rule_may_name_the_target_of_an_alias(site: Site, pay: Task, chain: list[str], opens: bool) -> None:
    site.dns.aliases = dict(itertools.pairwise(["provider.lan.test", *chain]))
    addresses = site.dns.addresses[chain[-1]] = fresh(100)
    assert ask(pay, "provider.lan.test", tcp=True) == len(chain) + len(addresses)
    site.dns.aliases = {}

    assert site.is_refused(pay, addresses[0]) == site.is_refused(pay, addresses[-1]) == (not opens)
    assert site.is_refused(pay, addresses[0], OTHER_PORT)


def test_a_foreign_answer_opens_nothing_under_an_allowed_name(site: Site, pay: Task) -> None:
    record, (stray, beside) = site.dns.record, fresh(2)
    site.dns.answers["stray.evil.test"] = [record(wire("other.evil.test"), CNAME, wire("api.pay.test")), record(wire("stray.evil.test"), A, ip_address(stray).packed)]
    site.dns.answers["beside.evil.test"] = [record(wire("beside.evil.test"), CNAME, wire("api.pay.test")), record(wire("x.evil.test"), A, ip_address(beside).packed)]

    assert ask(pay, "stray.evil.test") == ask(pay, "beside.evil.test") == 2
    assert site.is_refused(pay, stray) and site.is_refused(pay, beside)


def test_the_targets_of_an_allowed_name_count_as_that_name(site: Site, pay: Task) -> None:
    assert site.is_refused(pay, site.resolve(pay, "later.cdn.test")[0])
    site.dns.aliases = {"chain.s3.test": "later.cdn.test"}
    assert ask(pay, "chain.s3.test") == 2
    site.dns.aliases = {}
    assert not site.is_refused(pay, site.resolve(pay, "later.cdn.test")[0])

    name, (beside, stranger) = "_db._tcp.db.s3.test", fresh(2)
    site.dns.answers[name] = [site.dns.record(wire(name), SRV, bytes(6) + wire("db1.cloud.test"))]
    site.dns.additional[name] = [site.dns.record(wire(owner), A, ip_address(a).packed) for owner, a in (("db1.cloud.test", beside), ("x.cloud.test", stranger))]
    assert ask(pay, name, SRV) == 1
    assert not site.is_refused(pay, beside) and site.is_refused(pay, stranger)
    assert not site.is_refused(pay, site.resolve(pay, "db1.cloud.test")[0])


def test_policy_test_says_yes_only_of_a_call_that_passes(site: Site) -> None:
    fixed, = fresh()
    app = site.service("tested", "dns:*.shop.test,2001:db8:9::/64", "--host", f"fixed.shop.test:{fixed}", "--label", "mesh.allow.from=outside", "-p", "8090:8000")

    def test(to: str, rc: int, caller: str = "tested") -> tuple[str, str]:
        p = site.n1.meshctl("policy", "test", caller, to, rc=rc)
        return p.stdout, p.stderr

    said, unknown = test(f"dns:api.shop.test:{PORT}", 0)
    assert said == "yes: mesh.allow.to=dns:*.shop.test of tested\n" and "not known: no task of tested is known to have got an address" in unknown
    site.resolve(app, "api.shop.test")
    assert test(f"dns:api.shop.test:{PORT}", 0) == (said, "")

    site.dns.addresses["own.shop.test"] = [N2]
    assert ask(app, "own.shop.test") == 1 and site.is_refused(app, N2)
    assert f"own.shop.test resolves to {N2} on n1, which no rule for a host name opens" in test(f"dns:own.shop.test:{PORT}", 1)[0]
    assert site.is_refused(app, fixed)
    assert f"its extra hosts give fixed.shop.test the address {fixed}" in test(f"dns:fixed.shop.test:{PORT}", 1)[0]

    test("tested:8000", 0, SERVER)
    site.n1.meshctl("ban", "add", SERVER)
    assert test("tested:8000", 1, SERVER)[0] == f"no: {SERVER} is banned\n"
    site.n1.meshctl("ban", "rm", SERVER)

    site.cluster.overlay("four")
    site.cluster.create("four", site.n1, "--network", "four")
    assert "no network with IPv6" in test(f"[2001:db8:9::1]:{PORT}", 1, "four")[0]
    site.n1.meshctl("service", "rm", "tested", "four")


def test_record_has_the_calls_of_a_job_that_has_ended(site: Site, free: Task) -> None:
    site.dns.addresses["report.job.test"] = fresh()
    script = f"echo | nc report.job.test {PORT} && wget -qO- http://free:8000/"
    site.cluster.create("job", site.n1, "--network", "net", "--dns", SERVER, "--mode", "replicated-job", command=["sh", "-c", script])
    wait_for(lambda: "Complete" in site.n1.meshctl("service", "ps", "job").stdout, 20, "the job to end")

    rule = f"\n# meshctl service update --label-add mesh.allow.to=dns:report.job.test:{PORT},free:8000 job"
    wait_for(lambda: rule in site.n1.meshctl("policy", "record", "--for", "0s", "--to", "job").stdout, 10, rule)


def test_without_a_daemon_what_was_granted_goes_on_and_nothing_else_opens(site: Site, pay: Task) -> None:
    granted, = site.resolve(pay, "granted.s3.test")
    site.n1.stop()
    try:
        assert ask(pay, "granted.s3.test") == 1 and pay.dial(granted, PORT) == "open"
        meanwhile, = site.resolve(pay, "meanwhile.s3.test")
        assert pay.dial(meanwhile, PORT) == "dropped"
    finally:
        site.n1.start()
    assert pay.wait_answer(meanwhile, PORT).host == "client"


def test_a_cached_answer_waits_for_its_grant(site: Site, pay: Task, free: Task) -> None:
    site.dns.ttl = 600
    address, = site.resolve(free, "cached.s3.test")
    site.dns.ttl = 0
    assert site.is_refused(pay, address) and site.n1.daemon

    with pay.connected("127.0.0.11", 53, udp=True, seconds=20) as s:
        site.n1.daemon.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, site.n1.daemon.pid, os.WSTOPPED)
            s.send(question("cached.s3.test"))
            assert ask(free, "cached.s3.test") == ask(free, "cached.s3.test") == 1
            assert not select.select([s], [], [], 0)[0]
        finally:
            site.n1.daemon.send_signal(signal.SIGCONT)
        s.recv(512)
    assert not site.is_refused(pay, address)

    # An address that is open waits for nothing.
    site.n1.daemon.send_signal(signal.SIGSTOP)
    try:
        os.waitid(os.P_PID, site.n1.daemon.pid, os.WSTOPPED)
        assert ask(pay, "cached.s3.test") == 1
    finally:
        site.n1.daemon.send_signal(signal.SIGCONT)


def test_a_new_rule_applies_to_a_cached_answer_that_another_service_got_just_before(site: Site, free: Task) -> None:
    late = site.service("late")
    site.dns.ttl = 600
    address, = site.resolve(free, "shared.shop.test")
    site.dns.ttl = 0
    assert ask(free, "shared.shop.test") == ask(late, "shared.shop.test") == 1

    site.allow(late, "dns:shared.shop.test")
    wait_for(lambda: site.is_refused(late, fresh()[0]), 20, "the rule")
    assert not site.is_refused(late, address)


def test_an_answer_does_not_open_the_cluster(site: Site, pay: Task) -> None:
    later, = site.resolve(pay, "later.s3.test")
    before = site.metric("mesh_dns_addresses_inside_total")
    inside = site.dns.addresses["inside.s3.test"] = [N1, N2, N2_OTHER]
    assert ask(pay, "inside.s3.test") == len(inside)
    assert all(site.is_refused(pay, address) for address in inside)
    assert site.metric("mesh_dns_addresses_inside_total") == before + len(inside)

    assert not site.is_refused(pay, later)
    site.n2.ip(f"addr add {later}/32 dev eth0")
    wait_for(lambda: site.is_refused(pay, later), 20, "the address of a node to close")


def test_a_flood_of_addresses_ends_no_connection_and_costs_no_other_service(site: Site, pay: Task) -> None:
    flood = site.service("flood", "dns:*.s3.test")
    theirs, = site.resolve(pay, "api.pay.test")
    connected, = site.resolve(flood, "kept.s3.test")
    with site.connection(flood, connected) as pair:
        batches = [site.resolve(flood, "big.s3.test", 2500, tcp=True) for _ in range(2 * LIMIT // 2500)]
        talk(pair)
    assert site.metric("mesh_dns_addresses_evicted_total") >= LIMIT and "more addresses than a node keeps" in site.n1.log()
    assert not site.is_refused(flood, connected, HELD_PORT) and not site.is_refused(flood, batches[-1][-1])
    assert not site.is_refused(pay, theirs)
    site.n1.meshctl("service", "rm", "flood")


def test_a_change_of_rules_applies_at_once_and_keeps_what_they_allow(site: Site) -> None:
    app = site.service("app")
    first, second, third = (site.resolve(app, name)[0] for name in ["a.shop.test", "b.shop.test", "c.other.test"])
    site.dns.addresses["www.other.test"] = [first]
    assert ask(app, "www.other.test") == 1
    with site.connection(app, first) as kept, site.connection(app, second) as removed, site.connection(app, third) as never:
        proposed = site.n1.meshctl("policy", "record", "--for", "0s", "--to", "app").stdout
        assert f"dns:a.shop.test:{HELD_PORT}" in proposed and f"dns:www.other.test:{HELD_PORT}" in proposed

        site.allow(app, f"dns:a.shop.test:{HELD_PORT},dns:b.shop.test:{HELD_PORT}")
        with pytest.raises(ConnectionError):
            never[0].recv(1)
        talk(kept)
        talk(removed)

        site.allow(app, "dns:*.shop.test")
        wait_for(lambda: not site.is_refused(app, first), 20, "the wider rule")
        talk(kept)
        talk(removed)

        site.allow(app, "dns:a.shop.test")
        with pytest.raises(ConnectionError):
            removed[0].recv(1)
        assert site.is_refused(app, second)
        talk(kept)

        site.allow(app, "none")
        with pytest.raises(ConnectionError):
            kept[0].recv(1)
        assert site.is_refused(app, first)


def test_restarts_and_upgrades_forget_nothing(site: Site, pay: Task) -> None:
    address, = site.resolve(pay, "old.s3.test")
    with site.connection(pay, address) as pair:
        for program in MESHD, os.path.join(BUILD, "next", "meshd"):
            taken_over = site.n1.log().count("taken over from before")
            site.n1.stop(signal.SIGKILL)
            assert pay.ask(address, PORT).host == "client"
            site.n1.program = program
            site.n1.start()
            wait_for(lambda: site.n1.log().count("taken over from before") > taken_over, 30, "the daemon to take over")
            # The earlier resolver has no daemon that grants its answers. Each of the two processes has a file.
            wait_for(lambda: len(list(site.n1.folder.glob("run/**/resolver/[0-9]*"))) == 2, 30, "the earlier resolver to end")
            new, = site.resolve(pay, "new.s3.test")
            assert not site.is_refused(pay, address) and not site.is_refused(pay, new)
            talk(pair)
        assert "maps of another layout taken over" in site.n1.log()

        site.allow(pay, "dns:new.s3.test")
        with pytest.raises(ConnectionError):
            pair[0].recv(1)
    assert site.is_refused(pay, address) and not site.is_refused(pay, new)


def test_a_node_that_cannot_enforce_it_gets_no_task(site: Site) -> None:
    site.cluster.create("misplaced", site.n2, "--network", "net", "--label", "mesh.allow.to=dns:api.pay.test")
    wait_for(lambda: "not enforced on 1 node" in site.n1.meshctl("service", "ps", "--no-trunc", "misplaced").stdout, 20, "the reason")
