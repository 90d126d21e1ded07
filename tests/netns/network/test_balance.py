# SPDX-License-Identifier: GPL-2.0-or-later
"""Which task gets a connection: in turn, by load, and never one that does not answer. n1 has the ebpf driver, n2 nft."""
import contextlib
import errno
import json
import random
import re
import socket
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from backends import Backend, Caller, backends, name_of, running, traffic
from door import ask_haproxy
from machines import DRIVERS, Cluster, Machine, Network, Place, Socket, Task, family
from meshlab import IMAGE, SLOW, wait_for

PORT, OTHER_PORT = 7000, 7001
NODES = "192.0.2.11", "192.0.2.12", "2001:db8:1::11", "2001:db8:1::12"
Way = tuple[Place, str, int]


@dataclass
class Site:
    cluster: Cluster
    client: Machine
    callers: list[Task]

    def vips(self, service: str, port: int = PORT) -> list[Way]:
        return [(caller, self.cluster.vip(service, "net", six), port) for caller in self.callers for six in (False, True)]

    def ways(self, service: str, published: int) -> list[Way]:
        return [*self.vips(service), *((self.client, node, published) for node in NODES)]

    def ejected(self, service: str) -> list[str]:
        return sorted(name for name, t in traffic(self.cluster, service).items() if "Ejected" in t)

    def wait_ejected(self, service: str, names: list[str], way: Way) -> bool:
        """Calls meanwhile, and waits until each node has it in force."""
        def done() -> bool:
            with contextlib.ExitStack() as stack:
                for _ in range(8):
                    with contextlib.suppress(OSError):
                        stack.enter_context(way[0].connected(*way[1:], seconds=0.05))
            known = ({line.partition('task="')[2] for line in n.get("/metrics").splitlines() if line.startswith("mesh_backend_ejected{")
                      and f'"{service}"' in line} for n in self.cluster.nodes)
            return self.ejected(service) == names and all(len(tasks) == len(names) for tasks in known)

        return bool(wait_for(done, 20, f"exactly {names} to be ejected"))

    def meshctl(self, *args: str) -> str:
        return self.cluster.manager.meshctl(*args, rc=None).stdout


@contextlib.contextmanager
def pool(way: Way, size: int) -> Iterator[dict[Socket, str]]:
    """Open connections, each with the name of its task."""
    with contextlib.ExitStack() as stack:
        sockets = (stack.enter_context(way[0].connected(*way[1:])) for _ in range(size))
        yield {s: name_of(s) for s in sockets}


def spread(way: Way, size: int) -> Counter[str]:
    with pool(way, size) as names:
        return Counter(names.values())


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, client = network.lan(six=True)
        for node, driver in zip((n1, n2), DRIVERS):
            node.start(driver=driver, wait=False)
        cluster = network.cluster({n1: NODES[0], n2: NODES[1]})
        n1.meshctl("network", "update", "--ipv6", "ingress")
        cluster.overlay("net", "--ipv6")
        for node in n1, n2:
            cluster.create(node.name, node, "--network", "net")
        yield Site(cluster, client, [Caller(cluster.task(node.name)) for node in (n1, n2)])


@pytest.fixture(scope="module")
def api(site: Site) -> list[Backend]:
    made = backends(site.cluster, "api", 4, PORT, "--network", "net", "-p", f"8000:{PORT}")
    for b in made:
        Backend(b.place, b.name, OTHER_PORT)
    return made


def test_a_pool_is_spread_evenly(site: Site, api: list[Backend]) -> None:
    for way in site.vips("api"):
        for _ in range(3):
            assert spread(way, 8) == {b.name: 2 for b in api}, way


def test_a_task_that_refuses_is_ejected_at_that_port_and_comes_back(site: Site, api: list[Backend]) -> None:
    sick, ways = api[0], site.ways("api", 8000)
    tasks = [t.json["ID"] for t in running(site.cluster, "api", 4)]
    with contextlib.ExitStack() as stack:
        pools = [stack.enter_context(pool(way, 12)) for way in ways]
        sick.refuse()
        site.wait_ejected("api", [sick.name], ways[0])
        pools += [stack.enter_context(pool(way, 12)) for way in ways]
        assert all(sick.name not in p.values() for p in pools[len(ways):])
        assert all(sick.name in spread(way, 4) for way in site.vips("api", OTHER_PORT))
        # These sockets are outside the task's cgroup, so the kernel might give them the ports of the open connections.
        outside = site.cluster.task("n1")
        for port in range(20000, 20012):
            with outside.connected(*ways[0][1:], source_port=port) as s:
                assert name_of(s) != sick.name
        assert all(name_of(s) == name for p in pools for s, name in p.items())

        assert f"refuses connections at port {PORT}, so it is ejected" in site.meshctl("why", "api")
        assert "ejected" in site.meshctl("top", "--no-stream", "--interval", "100ms")
        sick.recover()
        site.wait_ejected("api", [], ways[0])
        assert all(name_of(s) == name for p in pools for s, name in p.items())

    assert all(sick.name in spread(way, 4) for way in site.vips("api"))
    assert [t.json["ID"] for t in running(site.cluster, "api", 4)] == tasks
    assert site.meshctl("events", "--since", "10m", "--until", "0s", "--filter", "event=eject", "--filter", "event=uneject",
                        "--format", "{{.Action}} {{.Actor.Attributes.port}}").splitlines() == [f"eject {PORT}", f"uneject {PORT}"]


def test_a_task_that_hangs_is_ejected_unless_a_label_says_no(site: Site, api: list[Backend]) -> None:
    sick, ways = api[1], site.ways("api", 8000)
    sick.hang()
    site.wait_ejected("api", [sick.name], ways[2])
    assert all(sick.name not in spread(way, 12) for way in ways)

    site.meshctl("service", "update", "-d", "--label-add", "mesh.eject=false", "api")
    site.wait_ejected("api", [], ways[2])
    sick.recover()
    site.meshctl("service", "update", "-d", "--label-rm", "mesh.eject", "api")


def test_each_of_many_tasks_that_hang_on_one_node_is_ejected(site: Site) -> None:
    made = backends(site.cluster, "many", 10, PORT, "--network", "net", "--constraint", "node.hostname==n1")
    for b in made[:5]:
        b.hang()
    site.wait_ejected("many", sorted(b.name for b in made[:5]), site.vips("many")[0])
    site.meshctl("service", "rm", "many")


def test_a_port_that_opens_again_must_accept_a_probe(site: Site, api: list[Backend]) -> None:
    sick, way = api[2], site.vips("api")[0]
    sick.refuse()
    site.wait_ejected("api", [sick.name], way)
    with sick.place.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 600)
        s.bind(("", PORT))
        s.listen()
        wait_for(lambda: "does not accept" in json.dumps(traffic(site.cluster, "api")[sick.name]["Ejected"]), 30, "the probe to wait for ten seconds")
        s.accept()[0].close()
        wait_for(lambda: not site.ejected("api"), 10, "its return")
    sick.recover()


def test_half_at_most_are_ejected_and_none_when_all_refuse(site: Site, api: list[Backend]) -> None:
    way = site.vips("api")[0]
    for b in api[:2]:
        b.refuse()
    site.wait_ejected("api", [b.name for b in api[:2]], way)
    api[2].refuse()
    wait_for(lambda: site.wait_ejected("api", [b.name for b in api[:2]], way) and "keeps its clients" in site.meshctl("why", "api"), 20, "a warning")
    api[3].refuse()
    site.wait_ejected("api", [], way)
    for b in api:
        b.recover()


def test_clients_follow_a_standby_that_takes_over(site: Site) -> None:
    site.meshctl("service", "create", "-d", "--name", "db", "--replicas", "2", "--network", "net", "--stop-signal", "KILL", IMAGE, "sleep", "3600")
    first, second = running(site.cluster, "db", 2)
    primary, way = Backend(first, "db.1", PORT), site.vips("db")[0]
    site.wait_ejected("db", ["db.2"], way)
    primary.refuse()
    Backend(second, "db.2", PORT)
    site.wait_ejected("db", ["db.1"], way)
    assert spread(way, 4) == {"db.2": 4}
    site.meshctl("service", "rm", "db")


def test_the_front_door_skips_an_ejected_task(site: Site) -> None:
    web = backends(site.cluster, "web", 2, PORT, "-l", "mesh.http.host=web.test", "-l", f"mesh.http.port={PORT}", "-l", "mesh.http.tls=off",
                   "-l", "mesh.balance=least-connections")

    def names(node: str) -> set[str]:
        with site.client.connected(node, 80) as s:
            return {name_of(s, "web.test") for _ in range(6)}

    def in_use(node: Machine) -> set[str]:
        """The tasks that its proxy has as running, and not in maintenance."""
        return set(re.findall(r" (\w{25}):\S+ \S+ 2 0 ", ask_haproxy(f"{node.folder}/run/door", "show servers state")))

    wait_for(lambda: all(names(node) == {"web.1", "web.2"} for node in NODES[:2]), 20, "both tasks behind both doors")
    web[0].refuse()
    with web[0].place.socket() as s:
        wait_for(lambda: s.connect_ex(("127.0.0.1", PORT)) and site.ejected("web"), 20, "the ejection")
    for node in site.cluster.nodes:
        wait_for(lambda: "balance leastconn" in "".join(f.read_text() for f in node.folder.glob("run/door/haproxy.cfg")), 20, "leastconn")
        wait_for(lambda: in_use(node) == {traffic(site.cluster, "web")["web.2"]["ID"]}, 20, f"the ejection to reach the proxy of {node.name}")
    assert all(names(node) == {"web.2"} for node in NODES[:2])
    site.meshctl("service", "rm", "web")


def test_by_load_a_task_with_many_connections_gets_few_and_none_moves(site: Site) -> None:
    busy, *others = backends(site.cluster, "load", 3, PORT, "--network", "net", "-p", f"8001:{PORT}", "-l", "mesh.balance=least-connections")
    ways = site.ways("load", 8001)
    assert isinstance(busy.place, Task)
    with contextlib.ExitStack() as stack:
        pools = [stack.enter_context(pool(way, 3)) for way in ways]
        stack.enter_context(pool((site.callers[0], busy.place.address("net"), PORT), 200))
        wait_for(lambda: traffic(site.cluster, "load")[busy.name].get("Weight", 100) <= 10, 30, "a low weight")
        for way in ways:
            wait_for(lambda: spread(way, 40)[busy.name] <= 6, 10, f"few connections from {way}")
        assert all(name_of(s) == name for p in pools for s, name in p.items())
        assert f"{busy.name} on {busy.place.node.name} gets" in site.meshctl("why", "load")

        for b in others:  # a task that refuses has no open connections
            b.refuse()
        wait_for(lambda: site.client.dial(NODES[0], 8001) and "Weight" not in traffic(site.cluster, "load")[busy.name], 20, "its share")
        for b in others:
            b.recover()
        site.meshctl("service", "update", "-d", "--label-rm", "mesh.balance", "load")
        site.wait_ejected("load", [], ways[0])
        wait_for(lambda: all(spread(way, 6)[busy.name] == 2 for way in site.vips("load")), 20, "even shares")
    site.meshctl("service", "rm", "load")


def test_an_update_does_not_count_an_ejected_task_as_up(site: Site) -> None:
    flags = "--network", "net", "-p", f"8002:{PORT}", "--update-order", "start-first", "--update-delay", "1h", "--update-monitor", "1s"
    backends(site.cluster, "rolls", 2, PORT, *flags)
    before = {t.json["ID"] for t in running(site.cluster, "rolls", 2)}
    site.meshctl("service", "update", "-d", "--env-add", "VERSION=2", "rolls")
    task = wait_for(lambda: next((t for t in running(site.cluster, "rolls", 0) if t.json["ID"] not in before), None), 20, "a new task")
    new = Backend(task, f"rolls.{task.json['Slot']}", PORT)
    way = site.vips("rolls")[0]
    wait_for(lambda: not before <= {t["ID"] for t in traffic(site.cluster, "rolls").values()} and len(running(site.cluster, "rolls", 0)) == 2, 20, "its turn")

    new.refuse()
    site.wait_ejected("rolls", [new.name], way)
    status = wait_for(lambda: (s := site.cluster.manager.get("/services/rolls")["UpdateStatus"])["State"] == "paused" and s, 30, "the pause")
    assert f"refuses connections at port {PORT}" in status["Message"]
    site.meshctl("service", "rm", "rolls")


def task_ids(site: Site, service: str) -> dict[str, str]:
    return {name: t["ID"] for name, t in traffic(site.cluster, service).items()}


def test_ps_shows_an_ejected_task_and_restart_replaces_it_alone(site: Site) -> None:
    _, sick = backends(site.cluster, "one", 2, PORT, "--network", "net")
    before = task_ids(site, "one")
    sick.refuse()
    site.wait_ejected("one", [sick.name], site.vips("one")[0])
    assert site.meshctl("service", "ps", "--no-trunc", "--format", "{{.Name}} {{.Error}}", "one").splitlines() == [
        "one.1 ", f'one.2 "ejected at port {PORT}: it refuses connections"']

    advice = re.search(r"meshctl (service restart one\.2)", site.meshctl("why", "one"))
    assert advice
    with ThreadPoolExecutor(1) as thread:
        restart = thread.submit(site.cluster.manager.meshctl, *advice[1].split())
        wait_for(lambda: running(site.cluster, "one", 2)[1].json["ID"] != before["one.2"], 30, "a successor")
        assert not restart.done()  # it does not listen yet
        Backend(running(site.cluster, "one", 2)[1], "one.2", PORT)
        assert restart.result().stdout.endswith("one.2: serves\n")
    assert task_ids(site, "one")["one.1"] == before["one.1"] and "UpdateStatus" not in site.cluster.manager.get("/services/one")

    assert "has ended" in site.cluster.manager.meshctl("service", "restart", before["one.2"], rc=1).stderr
    assert "one.3 not found" in site.cluster.manager.meshctl("service", "restart", "one.3", rc=1).stderr
    site.meshctl("service", "rm", "one")


def test_a_client_with_affinity_stays_with_the_task_that_took_it_over(site: Site) -> None:
    tasks = backends(site.cluster, "kept", 2, PORT, "--network", "net", "-p", f"8003:{PORT}", "-l", "mesh.affinity=client")
    ways = [*site.ways("kept", 8003), (site.cluster.task("n1"), site.cluster.vip("kept", "net"), PORT)]
    for way in ways:
        spread(way, 1)
    for sick, other in tasks, tasks[::-1]:
        sick.refuse()
        with sick.place.socket() as s:
            wait_for(lambda: s.connect_ex(("127.0.0.1", PORT)) and site.ejected("kept"), 20, "the ejection")
        site.wait_ejected("kept", [sick.name], ways[0])
        assert [spread(way, 1) for way in ways] == [{other.name: 1}] * len(ways)
        sick.recover()
        site.wait_ejected("kept", [], ways[0])
        assert [spread(way, 1) for way in ways] == [{other.name: 1}] * len(ways)
    site.meshctl("service", "rm", "kept")


def test_a_service_of_a_pod_is_judged_by_its_own_ports(site: Site) -> None:
    for name in "page", "side":
        site.meshctl("service", "create", "-d", "--name", name, "--replicas", "2", "--network", "net", "-l", "mesh.pod=duo", "--stop-signal", "KILL", IMAGE, "sleep", "3600")
    servers = {name: [Backend(Caller(t), f"{name}.{t.json['Slot']}", port) for t in running(site.cluster, name, 2)] for name, port in (("page", PORT), ("side", OTHER_PORT))}
    wait_for(lambda: all(len(t.get("Listens", [])) == 2 for name in servers for t in traffic(site.cluster, name).values()), 20, "both ports")

    servers["side"][0].hang()
    site.wait_ejected("side", ["side.1"], site.vips("side", OTHER_PORT)[0])
    servers["page"][1].hang()
    site.wait_ejected("page", ["page.2"], site.vips("page")[0])
    assert site.ejected("side") == ["side.1"]
    site.meshctl("service", "rm", "page", "side")


# ---- healthy programs, with ejection and without

APP = '''
import os, time
def app(env, start):
    time.sleep(float(env["PATH_INFO"][1:]))
    start("200 OK", [])
    return [os.environ["NAME"].encode()]
time.sleep(float(os.environ["LOADS"]))
'''


@pytest.mark.long
def test_gunicorn_fares_no_worse_with_ejection(site: Site, tmp_path: Path) -> None:
    """Each task has one worker, and is busy for half of the time. Some requests take 1 to 2 s, and an updated task loads for 3 s."""
    (tmp_path / "app.py").write_text(APP)
    twins = {"with": "true", "without": "false", "sticky": "true"}
    started: set[str] = set()

    def start_servers(service: str, loads: float) -> bool:
        for t in running(site.cluster, service, 0):
            if t.json["ID"] not in started:
                started.add(t.json["ID"])
                Caller(t).spawn("env", f"NAME={service}.{t.json['Slot']}", f"LOADS={loads}", "gunicorn", "--chdir", str(tmp_path), "--log-level", "error",
                                "--timeout", "0", "-b", f"0.0.0.0:{PORT}", "app:app")
        return all(t["Known"] and t.get("Listens") for t in traffic(site.cluster, service).values())

    def call(port: int, seconds: float) -> str:
        with contextlib.suppress(OSError), site.client.connected(NODES[0], port, seconds=10) as s:
            s.sendall(f"GET /{seconds} HTTP/1.0\r\n\r\n".encode())
            return s.makefile("rb").read().rpartition(b"\n")[2].decode()
        return "lost"

    def workload(port: int, calls: int, seed: int) -> Counter[str]:
        rng, answers = random.Random(seed), []
        with ThreadPoolExecutor(calls) as threads:
            for n in range(calls):
                answers.append(threads.submit(call, port, rng.uniform(1, 2) if n % 40 == 10 else rng.uniform(0, 0.1)))
                time.sleep(rng.expovariate(10))
        return Counter(a.result() for a in answers)

    def live(service: str, port: int) -> tuple[Counter[str], Counter[str], Any]:
        site.meshctl("service", "create", "-d", "--name", service, "--replicas", "2", "-p", f"{port}:{PORT}", "-l", f"mesh.eject={twins[service]}", "-l",
                     f"mesh.affinity={'client' if service == 'sticky' else 'none'}", "--update-order", "start-first", "--update-delay", "4s", "--update-monitor", "1s",
                     "--stop-signal", "KILL", IMAGE, "sleep", "3600")
        running(site.cluster, service, 2)
        wait_for(lambda: start_servers(service, 0), 60, "gunicorn")
        calm = workload(port, 120, 1)
        site.meshctl("service", "update", "-d", "--env-add", "VERSION=2", service)
        with ThreadPoolExecutor(1) as thread:
            updated = thread.submit(workload, port, 60, 2)
            end = wait_for(lambda: start_servers(service, 3) and (state := site.cluster.manager.get(f"/services/{service}").get("UpdateStatus", {}).get("State"))
                           != "updating" and state, 90, "the update to end")
        return calm, updated.result(), end

    with ThreadPoolExecutor(len(twins)) as threads:
        results = dict(zip(twins, threads.map(live, twins, range(8010, 8013))))
    for calm, updated, end in results.values():
        assert calm["lost"] + updated["lost"] <= results["without"][0]["lost"] + results["without"][1]["lost"] and end == "completed", results
    assert min(results["with"][0][f"with.{slot}"] for slot in (1, 2)) >= 20 and len(results["sticky"][0]) == 1, results
    assert not site.meshctl("events", "--since", "10m", "--until", "0s", "--filter", "event=eject", "--filter", "service=with")
    site.meshctl("service", "rm", *twins)


def test_a_task_returns_without_a_leader(site: Site, api: list[Backend]) -> None:
    sick, way = api[0], site.vips("api")[2]  # from n2
    sick.refuse()
    site.wait_ejected("api", [sick.name], way)
    site.cluster.manager.stop()
    try:
        sick.recover()
        wait_for(lambda: sick.name in spread(way, 4), 30, "its clients to return")
    finally:
        site.cluster.manager.start(driver=DRIVERS[0])
    sick.refuse()
    site.wait_ejected("api", [sick.name], way)
    sick.recover()
    site.wait_ejected("api", [], way)


# ---- SCTP

def sctp(place: Place, af: int) -> Socket:
    s = place.socket(af, socket.SOCK_STREAM, socket.IPPROTO_SCTP)
    s.settimeout(10 * SLOW)
    return s


def echo_sctp(listener: Socket, name: str) -> None:
    with listener, contextlib.suppress(OSError):
        while True:
            s, peer = listener.accept()
            with s:
                s.sendall(f"{name} {peer[0]} {len(s.recv(65536))}".encode())


def test_sctp_keeps_its_port_number(site: Site) -> None:
    p = site.cluster.manager.meshctl("service", "create", "-d", "-p", "9001:9000/sctp", IMAGE, rc=1)
    assert "publish 9000:9000/sctp" in p.stderr


def test_sctp_reaches_virtual_ips_and_published_ports(site: Site) -> None:
    try:
        sctp(site.client, socket.AF_INET).close()
    except OSError as e:
        assert e.errno in (errno.EPROTONOSUPPORT, errno.ESOCKTNOSUPPORT)
        pytest.skip("probed for SCTP: this kernel has none; make check-vm runs this test")

    site.meshctl("service", "create", "-d", "--name", "signal", "--replicas", "2", "--network", "net", "-p", "9000:9000/sctp", IMAGE, "sleep", "3600")
    for task in running(site.cluster, "signal", 2):
        for address in "0.0.0.0", "::":
            listener = sctp(task, family(address))
            if ":" in address:
                listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            listener.settimeout(None)
            listener.bind((address, 9000))
            listener.listen()
            threading.Thread(target=echo_sctp, args=(listener, str(task.json["Slot"])), daemon=True).start()
    wait_for(lambda: all(t["Known"] for t in traffic(site.cluster, "signal").values()), 30, "signal to serve")

    for place, address, _ in site.ways("signal", 9000):
        own = place.address("net", ":" in address) if isinstance(place, Task) else "2001:db8:2::9" if ":" in address else "203.0.113.9"
        seen: set[str] = set()
        for _ in range(32):
            with sctp(place, family(address)) as s:
                s.bind((own, 0))
                s.connect((address, 9000))
                s.sendall(bytes(5000))  # several packets, which the kernel merges
                slot, client, size = s.recv(100).decode().split()
            assert (client, size) == (own, "5000"), (place, address)
            seen.add(slot)
            if len(seen) == 2:
                break
        assert len(seen) == 2, (place, address)
