# SPDX-License-Identifier: GPL-2.0-or-later
"""Names below .internal, the cluster's records, forwarded domains and SRV records.

    n1 (the manager, ebpf) ──┐
    n2 (nft) ────────────────┴── switch ── router ── client, which has the nodes' name server and two for domains
"""
import json
import signal
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import debian_image
import pytest
from machines import Cluster, Machine, Network, Place, Task
from meshlab import IMAGE, wait_for
from name_server import AAAA, MX, SRV, NameServer, ask, reply, wire

N1, N2, UPSTREAM, OFFICE, BRANCH = "192.0.2.11", "192.0.2.12", "203.0.113.9", "203.0.113.10", "203.0.113.11"
PUBLIC, PRIVATE, OTHER = "198.51.100.1", "198.51.100.2", "198.51.100.3"
SERVFAIL, NXDOMAIN, PTR = 2, 3, 12


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    upstream: NameServer
    office: NameServer
    branch: NameServer
    web: Task  # of the stack google, on n1
    far: Task  # on the same network, on n2
    bare: Task  # on no overlay, on n2
    closed: Task  # on an internal network, on n1

    def dns(self, *args: str, rc: int = 0) -> str:
        """A change that has returned without a warning is in force, so no test waits for one."""
        done = self.n1.meshctl("dns", *args, rc=rc)
        assert rc or not done.stderr, done.stderr
        return str(done.stderr if rc else done.stdout)

    def deploy(self, stack: str, services: Mapping[str, object], rc: int = 0) -> str:
        file = json.dumps({"services": dict(services)})
        return str(self.n1.meshctl("stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", stack, stdin=file, rc=rc).stderr)


def dig(place: Place, *question: str, section: str = "answer") -> list[str]:
    """Returns the data of the records."""
    lines = place.run("dig", "@127.0.0.11", "+noall", f"+{section}", "+tries=1", "+time=20", *question).stdout.splitlines()
    return sorted(" ".join(line.split()[4:]) for line in lines if not line.startswith(";"))


def code(task: Task, name: str, kind: int = 1) -> int:
    return reply(task, name, kind)[3] & 15


def heard(server: NameServer, domain: str) -> list[str]:
    return [name for name, _ in server.asked if name.endswith(domain)]


@pytest.fixture(scope="module")
def shared() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, client = network.lan(2)
        client.ip(f"addr add {OFFICE}/24 dev eth0", f"addr add {BRANCH}/24 dev eth0")
        (network.folder / "resolv.conf").write_text(f"nameserver {UPSTREAM}\noptions timeout:1\n")
        servers = [NameServer(client, address) for address in (UPSTREAM, OFFICE, BRANCH)]
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n1: N1, n2: N2})
        cluster.overlay("net", "--ipv6")
        cluster.overlay("inner", "--internal")
        cluster.create("google_web", n1, "--network", "net", "--label", "com.docker.stack.namespace=google", "--label", "mesh.srv=http:8000,sip:5060/udp")
        cluster.create("far", n2, "--network", "net")
        cluster.create("bare", n2)
        cluster.create("closed", n1, "--network", "inner")
        web, far, bare, closed = map(cluster.task, ("google_web", "far", "bare", "closed"))
        wait_for(lambda: ask(far, "tasks.google_web") and ask(web, "tasks.far"), 20, "the nodes to know each other's tasks")
        yield Site(cluster, n1, n2, servers[0], servers[1], servers[2], web, far, bare, closed)


@pytest.fixture
def site(shared: Site) -> Iterator[Site]:
    yield shared
    for row in map(json.loads, shared.dns("ls", "--format", "json").splitlines()):
        shared.dns("rm", row["Name"], *(["--network", row["Network"]] if row["Network"] else []))


def test_services_have_names_below_internal(site: Site) -> None:
    site.upstream.addresses.update({"metadata.google.internal": [PUBLIC], "ec2.internal": [PUBLIC]})
    for kind, six in ("A", False), ("AAAA", True):
        assert dig(site.far, "web.google.internal", kind) == [site.cluster.vip("google_web", "net", six)]
        assert dig(site.far, "tasks.web.google.internal", kind) == [site.web.address("net", six)]
        assert dig(site.web, "far.internal", kind) == [site.cluster.vip("far", "net", six)]
    assert code(site.far, "web.google.internal", MX) == 0 and not heard(site.upstream, ".internal")

    assert dig(site.web, "metadata.google.internal") == dig(site.web, "ec2.internal") == [PUBLIC]
    assert code(site.bare, "web.google.internal") == code(site.closed, "web.google.internal") == NXDOMAIN


def test_srv_records_give_tasks_with_their_ports(site: Site) -> None:
    target = f"{site.web.json['ID']}.web.google.internal."
    addresses = sorted(site.web.address("net", six) for six in (False, True))
    wait_for(lambda: f"0 1 8000 {target}" in dig(site.far, "web.google.internal", "SRV"), 20, "the task's ports")

    assert dig(site.far, "_http._tcp.web.google.internal", "SRV") == dig(site.far, "_http._tcp.google_web", "SRV", "+tcp") == [f"0 1 8000 {target}"]
    assert dig(site.far, "_sip._udp.web.google.internal", "SRV") == [f"0 1 5060 {target}"]
    assert dig(site.far, "web.google.internal", "SRV", section="additional") == sorted(dig(site.far, target) + dig(site.far, target, "AAAA")) == addresses
    assert code(site.far, "_sip._tcp.web.google.internal", SRV) == NXDOMAIN and not heard(site.upstream, "_tcp.web.google.internal")
    assert "NAME:PORT" in site.n1.meshctl("service", "update", "-d", "--label-add", "mesh.srv=8000", "far", rc=1).stderr


def test_records_apply_on_all_nodes(site: Site) -> None:
    tasks = site.web, site.far, site.bare, site.closed
    site.upstream.addresses["nas.corp.test"] = [PUBLIC]
    site.dns("add", "NAS.corp.test.", PRIVATE, "2001:db8:7::7")
    site.dns("add", "nas.corp.test", OTHER)
    assert [dig(t, "nas.corp.test") for t in tasks] == [[PRIVATE, OTHER]] * 4
    assert dig(site.bare, "nas.corp.test", "AAAA") == ["2001:db8:7::7"]

    site.dns("add", "nas.corp.test", "198.51.100.4", "--network", "inner")
    site.dns("rm", "nas.corp.test", OTHER)
    assert [dig(t, "nas.corp.test") for t in tasks] == [[PRIVATE]] * 3 + [["198.51.100.4"]]
    assert sorted(line.split() for line in site.dns("ls").splitlines()[1:]) == [
        ["nas.corp.test", "address", f"{PRIVATE},", "2001:db8:7::7"], ["nas.corp.test", "address", "198.51.100.4", "inner"]]

    site.dns("rm", "nas.corp.test")
    assert dig(site.far, "nas.corp.test") == [PUBLIC]
    assert [site.cluster.task(t.name).container for t in tasks] == [t.container for t in tasks]


def test_a_record_leads_to_another_name(site: Site) -> None:
    site.upstream.aliases["db.cloud.test"] = "host.cloud.test"
    site.upstream.addresses["host.cloud.test"] = [PUBLIC, "2001:db8:7::1"]
    site.upstream.ttl = 60
    site.dns("add", "front", "web.google.internal")
    site.dns("add", "db.corp.test", "db.cloud.test")
    site.dns("add", "db", "db.corp.test")

    assert dig(site.far, "front") == [site.cluster.vip("google_web", "net")]
    assert dig(site.far, "db") == dig(site.far, "db") == dig(site.bare, "db.corp.test", "+tcp") == [PUBLIC]
    assert heard(site.upstream, "db.cloud.test") == ["db.cloud.test"]
    assert ask(site.far, "db", AAAA, tcp=True) == 1
    assert site.far.exec("nslookup", "-type=a", "db").stdout.count(PUBLIC) == 1

    site.upstream.ttl = 0
    site.dns("add", "--replace", "db.corp.test", "gone.cloud.test")
    assert code(site.closed, "db") == NXDOMAIN and not heard(site.upstream, "gone.cloud.test")
    assert code(site.far, "db") == NXDOMAIN and heard(site.upstream, "gone.cloud.test")


def test_a_record_outlasts_its_network_and_no_service_hides_it(site: Site) -> None:
    app = {"app": {"image": IMAGE, "stop_signal": "KILL"}}
    site.deploy("shop", {"app": {"image": IMAGE, "deploy": {"replicas": 0}}})
    site.dns("add", "db", PRIVATE, "--network", "shop_default")
    assert "service 'shop_app' has the name app" in site.dns("add", "app", PRIVATE, rc=1)
    site.n1.meshctl("stack", "rm", "shop")
    wait_for(lambda: site.n1.raw("GET", "/networks/shop_default")[0] == 404, 20, "the network to be gone")

    assert "would hide the record db" in site.deploy("shop", {**app, "db": {"image": IMAGE}}, rc=1)
    site.deploy("shop", app)
    task = site.cluster.task("shop_app")
    assert dig(task, "db") == [PRIVATE] and dig(task, "app.shop.internal") == [site.cluster.vip("shop_app", "shop_default")]
    assert code(site.far, "db") == NXDOMAIN
    site.n1.meshctl("stack", "rm", "shop")


def test_a_record_opens_its_addresses_only_under_its_own_name(site: Site) -> None:
    def is_open(address: str) -> bool:
        """One datagram either leaves or is counted."""
        def refused() -> list[str]:
            return [line for line in site.n1.get("/metrics").splitlines() if line.startswith('mesh_dropped_packets_total{reason="allow_to"}')]

        before = refused()
        with task.connected(address, 9, udp=True) as s:
            s.send(b"x")
        return refused() == before

    task = site.cluster.service("ruled", site.n1, "--network", "net", "--label", "mesh.allow.to=dns:api.pay.test,dns:nas.test,dns:alias.test")
    site.upstream.aliases["api.pay.test"] = "edge.cdn.test"
    site.upstream.addresses.update({"edge.cdn.test": [PUBLIC], "host.test": ["198.51.100.5"]})
    assert ask(task, "api.pay.test") and is_open(PUBLIC)

    site.dns("add", "edge.cdn.test", OTHER)
    site.dns("add", "_db._tcp.api.pay.test", OTHER)
    assert dig(task, "edge.cdn.test") == dig(task, "_db._tcp.api.pay.test") == [OTHER] and not is_open(OTHER)

    site.dns("add", "nas.test", PRIVATE)
    site.dns("add", "alias.test", "host.test")
    assert ask(task, "host.test") and not is_open("198.51.100.5") and not is_open(PRIVATE)
    assert ask(task, "nas.test") and ask(task, "alias.test") and is_open(PRIVATE) and is_open("198.51.100.5")

    site.office.addresses["wiki.office.test"] = [OTHER]
    site.dns("forward", "office.test", OFFICE)
    assert dig(task, "wiki.office.test") == [OTHER] and not is_open(OTHER)
    site.n1.meshctl("service", "rm", "ruled")


def test_the_longest_domain_has_the_name(site: Site) -> None:
    site.office.ttl = 60
    for server, address in (site.upstream, PUBLIC), (site.office, PRIVATE), (site.branch, OTHER):
        server.addresses.update(dict.fromkeys(["firm.test", "a.firm.test", "a.east.firm.test", "affirm.test"], [address]))
    site.office.answers["7.0.17.172.in-addr.arpa"] = [site.office.record(b"\xc0\x0c", PTR, wire("a.firm.test"))]
    site.dns("forward", "firm.test", OFFICE)
    site.dns("forward", "east.firm.test", BRANCH)
    site.dns("forward", "172.16.0.0/12", OFFICE)

    for task in site.web, site.far, site.bare:
        assert [dig(task, name) for name in ("firm.test", "a.firm.test", "a.east.firm.test", "affirm.test")] == [[PRIVATE], [PRIVATE], [OTHER], [PUBLIC]]
        assert dig(task, "-x", "172.17.0.7", "+tcp") == ["a.firm.test."]

    site.dns("forward", "firm.test", BRANCH)
    assert dig(site.far, "a.firm.test") == [OTHER]
    assert code(site.closed, "secret.firm.test") == NXDOMAIN and not heard(site.branch, "secret.firm.test")

    site.branch.silent = True
    try:
        assert code(site.far, "a.firm.test") == SERVFAIL
        site.dns("forward", "firm.test", BRANCH, OFFICE)
        assert dig(site.far, "a.firm.test") == [PRIVATE]
    finally:
        site.branch.silent, site.office.ttl = False, 0
    assert not heard(site.upstream, ".firm.test") and not heard(site.upstream, ".arpa")

    site.dns("rm", "172.16.0.0/12")
    site.dns("rm", "firm.test")
    assert dig(site.far, "a.firm.test") == [PUBLIC] and site.dns("ls", "-q") == "east.firm.test\n"


@pytest.mark.parametrize("six", [False, True])
def test_the_server_of_a_domain_may_be_a_task(site: Site, six: bool) -> None:
    address = site.far.address("net", six)
    server = NameServer(site.far, address)
    server.addresses["a.lab.test"] = [PRIVATE]
    site.dns("forward", "lab.test", address)

    assert dig(site.web, "a.lab.test") == dig(site.web, "a.lab.test", "+tcp") == [PRIVATE]
    assert code(site.bare, "a.lab.test") == SERVFAIL
    assert set(server.clients) == {site.web.address("net", six)} and not heard(site.upstream, "lab.test")


def test_they_outlive_the_daemon_and_the_manager(site: Site) -> None:
    def answers() -> list[list[str]]:
        return [dig(site.far, *q.split()) for q in ("nas.test", "wiki.away.test", "web.google.internal", "_http._tcp.web.google.internal SRV")]

    site.office.addresses["wiki.away.test"] = [OTHER]
    site.dns("add", "nas.test", PRIVATE, "--network", "net")
    site.dns("forward", "away.test", OFFICE)
    before, resolvers = answers(), resolvers_of(site.n2)
    assert all(before) and resolvers

    site.n1.stop()
    try:
        site.n2.stop(signal.SIGKILL)
        assert answers() == before
        site.n2.start(driver="nft")
        wait_for(lambda: not resolvers & resolvers_of(site.n2), 30, "the earlier resolver to end")
        assert answers() == before
    finally:
        site.n1.start()
    wait_for(lambda: site.n1.get("/_mesh/delivery")["Delivered"], 30, "the nodes to be back")
    assert answers() == before and not heard(site.upstream, "away.test")


def resolvers_of(node: Machine) -> set[str]:
    pids = node.run("ip", "netns", "pids", node.netns.split("/")[-1]).stdout.split()
    return set(pids) & set(node.run("pgrep", "-x", "mesh-dns", rc=None).stdout.split())


# ---- programs that find each other by SRV records ----

def load(site: Site, name: str, packages: list[str], texts: dict[str, str] | None = None) -> None:
    if missing := debian_image.missing(packages):
        pytest.skip(f"probed for the packages {' '.join(missing)}: tests/deps.sh long installs them")
    site.n1.meshctl("load", "-q", "-i", str(debian_image.make(site.n1.folder, name, packages, texts=texts)), timeout=300)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_prometheus_finds_the_tasks_of_a_service(site: Site) -> None:
    """Its replicas scrape each other: by the ports that they listen on, and by a named one."""
    def targets() -> dict[str, list[str]]:
        with site.web.connected(site.cluster.vip("mon_prometheus", "net"), 9090) as s:
            s.sendall(b"GET /api/v1/targets HTTP/1.0\r\n\r\n")
            active = json.loads(s.makefile().read().partition("\n\n")[2])["data"]["activeTargets"]
        return {job: sorted(t["labels"]["instance"] for t in active if t["labels"]["job"] == job and t["health"] == "up") for job in names}

    def are_the_tasks(count: int) -> bool:
        tasks = site.n1.meshctl("service", "ps", "-q", "--no-trunc", "-f", "desired-state=running", "mon_prometheus").stdout.split()
        assert len(tasks) == count and targets() == dict.fromkeys(names, sorted(f"{t}.prometheus.mon.internal:9090" for t in tasks)), targets()
        return True

    names = {"listening": "prometheus.mon.internal", "named": "_metrics._tcp.prometheus.mon.internal"}
    jobs = [{"job_name": job, "scrape_interval": "1s", "dns_sd_configs": [{"names": [name], "refresh_interval": "1s"}]} for job, name in names.items()]
    load(site, "prometheus:1", ["prometheus"], {"etc/jobs.yml": json.dumps({"scrape_configs": jobs})})
    site.n1.meshctl("service", "create", "-q", "--name", "mon_prometheus", "--label", "com.docker.stack.namespace=mon", "--label", "mesh.srv=metrics:9090",
                    "--network", "net", "--replicas", "2", "prometheus:1", "prometheus", "--config.file=/etc/jobs.yml", "--storage.tsdb.path=/tmp/data",
                    timeout=300)
    wait_for(lambda: are_the_tasks(2), 90, "both tasks to be scraped", every=1)
    site.n1.meshctl("service", "scale", "-d", "mon_prometheus=3")
    wait_for(lambda: are_the_tasks(3), 90, "the third task to be scraped", every=1)
    site.n1.meshctl("service", "rm", "mon_prometheus")


@pytest.mark.long
@pytest.mark.timeout(600)
def test_etcd_forms_a_cluster_by_srv_records(site: Site) -> None:
    """etcd 3.4 finds its peers only by the records for TLS."""
    load(site, "etcd:1", ["etcd-server", "etcd-client"])
    own = "$$(hostname).etcd.kv.internal"
    site.deploy("kv", {"etcd": {
        "image": "etcd:1", "hostname": "etcd-{{.Task.Slot}}", "stop_signal": "KILL",
        "command": ["sh", "-c", "exec etcd --name $$(hostname) --data-dir /tmp/etcd --discovery-srv etcd.kv.internal "
                    f"--peer-auto-tls --listen-peer-urls https://0.0.0.0:2380 --initial-advertise-peer-urls https://{own}:2380 "
                    f"--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{own}:2379"],
        "deploy": {"replicas": 3, "restart_policy": {"condition": "none"},
                   "labels": {"mesh.stateful": "true", "mesh.srv": "etcd-server-ssl:2380,etcd-client:2379"}}}})

    def etcdctl(slot: int, *command: str) -> str:
        return str(site.n1.meshctl("exec", f"kv_etcd.{slot}", "etcdctl", "--discovery-srv", "etcd.kv.internal", *command).stdout)

    def has_failed() -> bool:
        return "Failed" in site.n1.meshctl("service", "ps", "kv_etcd").stdout

    wait_for(lambda: has_failed() or etcdctl(1, "member", "list").count(", started, etcd-") == 3, 60, "three members", every=1)
    assert not has_failed(), site.n1.meshctl("service", "logs", "kv_etcd").stderr
    etcdctl(1, "put", "greeting", "hello")
    assert etcdctl(3, "get", "--print-value-only", "greeting") == "hello\n"
    site.n1.meshctl("stack", "rm", "kv")
