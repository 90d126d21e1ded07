# SPDX-License-Identifier: GPL-2.0-or-later
"""Bandwidth limits, near tasks, and DSCP, ports and marks of tunnel packets.

    n1 (ebpf), n2 (nft) ── router ── client

Each node has these services on the networks a and b, which have IPv6:
    free-N     published at 800N/udp
    limited-N  from a stack file, with both limits; its ECHO_PORT is published at 700N, and in host mode at 7100
and a task of near, which prefers the caller's node. bench/bandwidth.py measures the rates.
"""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address

import pytest
from dscp import SOME, assert_outer_tos
from machines import DRIVERS, ECHO_PORT, SERVERS, Answer, Cluster, Machine, Network, Place, Task
from meshlab import IMAGE, MESHCTL, SLOW, wait_for

CLIENT = "203.0.113.9", "2001:db8:2::9"
SIZE = 1 << 17
RATES = ["200Mbit", "100Mbit"]


@dataclass
class Side:
    k: int
    node: Machine
    free: Task
    limited: Task

    @property
    def addresses(self) -> tuple[str, str]:
        return f"192.0.2.1{self.k}", f"2001:db8:1::1{self.k}"


@dataclass
class World:
    cluster: Cluster
    client: Machine
    here: Side
    there: Side

    def update(self, service: str, *flags: str) -> None:
        self.cluster.manager.meshctl("service", "update", "-d", *flags, service)

    def vips(self, service: str) -> list[str]:
        vip = self.cluster.vip(service, "a")
        return [vip, str(ip_address(ip_address(self.here.free.address("a", six=True)).packed[:12] + ip_address(vip).packed))]

    def why(self, service: str) -> str:
        return " ".join(self.cluster.manager.meshctl("why", service, rc=None).stdout.split())


def deploy(cluster: Cluster) -> None:
    common = {"image": IMAGE, "command": SERVERS, "networks": ["a", "b"], "stop_grace_period": "1s"}
    services = {f"limited-n{k}": {**common, "ports": [f"700{k}:{ECHO_PORT}", {"mode": "host", "published": 7100, "target": ECHO_PORT}],
                                  "deploy": {"labels": {"mesh.bandwidth.in": "0.2gbit", "mesh.bandwidth.out": "100mbit"},
                                             "placement": {"constraints": [f"node.hostname==n{k}"]}}} for k in (1, 2)}
    services["near"] = {**common, "hostname": "{{.Node.Hostname}}", "deploy": {"mode": "global", "labels": {"mesh.near": "node"}}}
    cluster.manager.meshctl("stack", "deploy", "-d", "-c", "-", "s", stdin=json.dumps({"services": services, "networks": {n: {"external": True} for n in "ab"}}))


@pytest.fixture(scope="module")
def worlds() -> Iterator[dict[str, World]]:
    with Network() as network:
        n1, n2, _, client = network.lan(six=True)
        for node, driver in zip((n1, n2), DRIVERS):
            node.start(driver=driver, wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        for name in "ab":
            cluster.overlay(name, "--ipv6")
        deploy(cluster)
        for k, n in enumerate(cluster.nodes, 1):
            cluster.create(f"free-{n}", n, "--network", "a", "--network", "b", "-p", f"800{k}:8000/udp")
        one, two = (Side(k, n, cluster.task(f"free-{n}"), cluster.task(f"s_limited-{n}")) for k, n in enumerate(cluster.nodes, 1))
        client.serve(9000)
        yield dict(zip(DRIVERS, (World(cluster, client, one, two), World(cluster, client, two, one))))


@pytest.fixture(params=DRIVERS)
def w(worlds: dict[str, World], request: pytest.FixtureRequest) -> World:
    return worlds[request.param]


# ---- bandwidth ----

def queues(task: Place, pattern: str) -> list[str]:
    """What tc says of the queues in and out; "" for one that is missing."""
    texts = (task.run("tc", "-s", "class", "show", "dev", device, rc=None).stdout for device in ("meshin", "meshout"))
    return [m[1] if (m := re.search(pattern, text)) else "" for text in texts]


def wait_rates(task: Place, rates: list[str]) -> None:
    wait_for(lambda: queues(task, r" ceil (\S+)") == rates, 20, f"the rates {rates} in {task}")
    wait_for(lambda: task.run("tc", "actions", "list", "action", "mirred").stdout.count("to device mesh") ==
             2 * task.ip("link show").count(": eth") * sum(map(bool, rates)), 20, "filters for both protocols on each interface")


def assert_queued(task: Place, traffic: Callable[[], object], size: int = SIZE) -> None:
    """Each queue must count the bytes once."""
    before = queues(task, r"Sent (\d+)")
    traffic()
    passed = [int(now) - int(then) for then, now in zip(before, queues(task, r"Sent (\d+)"))]
    assert all(size <= n < 2 * size for n in passed), (traffic, passed)


def test_every_path_passes_the_queues(w: World) -> None:
    task = w.here.limited
    assert queues(task, r" ceil (\S+)") == RATES
    assert "mesh" not in w.here.free.ip("link show") and "clsact" not in w.here.free.run("tc", "qdisc").stdout
    for six in False, True:
        paths: list[tuple[Place, str, int]] = [
            (w.here.free, task.address("a", six), ECHO_PORT), (w.there.free, task.address("b", six), ECHO_PORT),
            (w.there.free, w.vips(task.name)[six], ECHO_PORT), (task, w.there.free.address("a", six), ECHO_PORT),
            (w.client, w.here.addresses[six], 7000 + w.here.k), (w.client, w.there.addresses[six], 7000 + w.here.k),
            (w.client, w.here.addresses[six], 7100), (w.here.node, w.here.addresses[six], 7000 + w.here.k)]
        for caller, address, port in paths:
            wait_for(lambda: caller.dial(address, port) == "open", 20, f"{address} {port} for {caller}")
            assert_queued(task, partial(caller.bulk, address, port, SIZE))
        task.wait_answer(CLIENT[six], 9000, udp=True)
        assert_queued(task, lambda: [task.ask(CLIENT[six], 9000, udp=True, size=1000) for _ in range(10)], 10000)
    assert sorted(w.here.node.get(f"/containers/{task.container}/stats?stream=0&one-shot=1")["networks"]) == ["eth0", "eth1", "eth2"]


def test_a_limit_changes_under_an_open_connection(w: World) -> None:
    task = w.here.limited
    w.there.free.wait_answer(task.address("a"), 8000)
    with w.there.free.connected(task.address("a"), ECHO_PORT) as s:
        for change, rates in ((partial(w.update, task.name, "--label-add", "mesh.bandwidth.in=100gbit"), ["100Gbit", "100Mbit"]),
                              (partial(w.update, task.name, "--label-rm", "mesh.bandwidth.in"), ["", "100Mbit"]),
                              (partial(w.update, task.name, "--label-rm", "mesh.bandwidth.out"), ["", ""]),
                              (partial(deploy, w.cluster), RATES)):
            change()
            wait_rates(task, rates)
            s.sendall(b"x")
            assert s.recv(1) == b"x"


def test_the_last_data_arrives_or_is_reset(w: World) -> None:
    """Jobs write to a client, close and end. The queue holds the first one's data back, and the client does not read the second one's."""
    def sends(size: int) -> list[str]:
        return ["nc", CLIENT[0], str(server.getsockname()[1]), "-e", "head", "-c", str(size), "/dev/zero"]

    def upload(name: str, size: int, *flags: str) -> None:
        w.cluster.create(name, w.here.node, "--mode", "replicated-job", "--restart-condition", "none", "--network", "a",
                         "--sysctl", "net.ipv4.tcp_wmem=4096 4000000 4000000", *flags, command=sends(size))

    def wait_complete(name: str) -> None:
        wait_for(lambda: "Complete" in w.cluster.manager.meshctl("service", "ps", name).stdout, 20, f"the end of {name}")
        w.cluster.manager.meshctl("service", "rm", name)

    def read_all(s: socket.socket) -> int:
        s.settimeout(10 * SLOW)
        return sum(map(len, iter(lambda: s.recv(1 << 16), b"")))

    with w.client.socket() as server:
        server.settimeout(30 * SLOW)
        server.listen()
        upload("whole", 1000000, "--label", "mesh.bandwidth.out=8mbit", "--stop-grace-period", "60s")
        with server.accept()[0] as s:
            assert read_all(s) == 1000000
        wait_complete("whole")

        upload("unread", 2000000)
        with server.accept()[0] as s:
            wait_complete("unread")
            with pytest.raises(ConnectionResetError):
                read_all(s)

        # A container runs until it has delivered, also over a restart of the daemon.
        node = w.here.node
        node.meshctl("run", "-d", "--name", "slow", "--stop-timeout", "600", "--sysctl", "net.ipv4.tcp_wmem=4096 4000000 4000000", IMAGE, *sends(2000000))
        with server.accept()[0] as s:
            wait_for(lambda: "not running" in node.meshctl("exec", "slow", "true", rc=None).stderr, 20, "the end of the program")
            shim = node.get("/containers/slow/json")["State"]["Pid"]
            assert shim > 0
            os.kill(shim, signal.SIGSTOP)  # The next daemon has only its record to go by.
            try:
                if w.here.k == 2:  # the nft driver starts at once
                    node.stop()
                    node.start(driver="nft")
                assert node.get("/containers/slow/json")["State"]["Status"] == "running"
            finally:
                os.kill(shim, signal.SIGCONT)
            assert read_all(s) == 2000000
        assert node.meshctl("wait", "slow").stdout == "0\n"
        node.meshctl("rm", "slow")


def test_why_reads_the_queue_of_a_task_on_no_network(worlds: dict[str, World]) -> None:
    w = worlds["nft"]
    task = w.cluster.service("slow", w.here.node, "--label", "mesh.bandwidth.out=1mbit")
    with task.connected(CLIENT[0], 9000, udp=True) as s:
        for _ in range(1000):
            s.send(b"x" * 1000)
    said = w.why("slow")
    assert "has reached its limit of 1 Mbit/s (mesh.bandwidth.out)" in said and "sends at most 1mbit" in said and "no queue" not in said
    task.ip("link add meshin type bridge")
    w.update("slow", "--label-add", "mesh.bandwidth.in=2mbit")
    wait_for(lambda: "queue meshin" in w.here.node.log(), 10, "the failure in the log")
    assert "has no queue that holds it to mesh.bandwidth.in=2mbit" in w.why("slow")
    task.wait_answer(CLIENT[0], 9000)
    task.ip("link del meshin")
    wait_rates(task, ["2Mbit", "1Mbit"])


@pytest.mark.long
def test_a_pod_shares_its_lowest_limit(w: World) -> None:
    pod = f"pod{w.here.k}"
    for name, limits in {"a": "in=200mbit out=300mbit", "b": "out=100mbit", "c": ""}.items():
        w.cluster.create(pod + name, w.here.node, "--network", "a", "--label", f"mesh.pod={pod}", *(f"--label=mesh.bandwidth.{x}" for x in limits.split()),
                         command=["sleep", "999"] if limits else [])
    task = w.cluster.task(pod + "c")
    wait_rates(task, RATES)
    w.there.free.wait_answer(task.address("a"), 8000)
    assert_queued(task, partial(w.there.free.bulk, task.address("a"), ECHO_PORT, SIZE))
    w.cluster.manager.meshctl("service", "rm", pod + "b")
    wait_rates(task, ["200Mbit", "300Mbit"])
    w.cluster.manager.meshctl("service", "rm", pod + "a")
    wait_rates(task, ["", ""])
    w.there.free.bulk(task.address("a"), ECHO_PORT)


@pytest.mark.long
def test_limits_outlive_the_daemon(worlds: dict[str, World]) -> None:
    w = worlds["nft"]
    task = w.here.limited
    traffic = partial(w.here.free.bulk, task.address("a"), ECHO_PORT, SIZE)
    w.here.node.stop()
    assert_queued(task, traffic)
    w.update(task.name, "--label-rm", "mesh.bandwidth.in")
    w.here.node.start(driver="nft")
    wait_rates(task, ["", "100Mbit"])
    deploy(w.cluster)
    wait_rates(task, RATES)
    assert_queued(task, traffic)


# ---- near tasks ----

def wait_answering(w: World, *nodes: Machine) -> None:
    """Programs of the task connect by its cgroup's hooks, and the test's own sockets packet by packet."""
    vips = w.vips("s_near")

    def answering() -> list[set[str]]:
        inside = w.here.free.exec("sh", "-c", "for i in $(seq 16); do wget -qO- http://near:8000/; done").stdout
        return [set(re.findall(r"host=(\S+)", inside)),
                *({w.here.free.ask(vip, 8000, udp).host for _ in range(16)} for vip in vips for udp in (False, True))]

    wait_for(lambda: answering() == [{n.name for n in nodes}] * 5, 20, f"answers from {nodes}")


def test_near_tasks_get_new_connections_and_others_keep_theirs(w: World) -> None:
    def set_zone(side: Side, zone: str) -> None:
        w.cluster.manager.meshctl("node", "update", "--label-add", f"zone={zone}", side.node.name)

    wait_answering(w, w.here.node)
    set_zone(w.here, "east")
    set_zone(w.there, "east")
    w.update("s_near", "--label-add", "mesh.near=node.labels.zone")
    wait_answering(w, w.here.node, w.there.node)
    with contextlib.ExitStack() as stack:
        vips = w.vips("s_near")
        held = [stack.enter_context(w.here.free.connected(vip, 8000)) for vip in vips * 12]
        set_zone(w.there, "west")
        wait_answering(w, w.here.node)
        for s in held:
            s.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert {Answer.parse(s.makefile("rb").read()).host for s in held} == {"n1", "n2"}
    deploy(w.cluster)


def test_trace_notes_limits_and_near_tasks(worlds: dict[str, World]) -> None:
    w = worlds["ebpf"]
    vip = w.cluster.vip("s_near", "a")
    w.here.limited.wait_answer(vip, 8000)
    trace = w.here.node.spawn("timeout", str(10 * SLOW), MESHCTL, "trace", "--format", "json", "--from", w.here.limited.name, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, env={**w.client.network.env, "DOCKER_HOST": f"unix://{w.here.node.sock}"})
    assert trace.stdout and trace.stderr and "watching on n1\n" in trace.stderr
    w.here.limited.ask(vip, 8000)
    missing = {"near", "bandwidth_in", "bandwidth_out"}
    while missing and (line := trace.stdout.readline()):
        missing -= set(json.loads(line).get("Event", {}).get("Notes", []))
    trace.terminate()
    assert not missing


# ---- DSCP ----

def test_dscp_reaches_the_outer_header(w: World) -> None:
    for six in False, True:
        assert_outer_tos(w.here.free, w.there.free.address("a", six), 8000, w.there.node, values=[*SOME, *range(0, 256, 4)])
        assert_outer_tos(w.client, w.here.addresses[six], 8000 + w.there.k, w.there.node)


def test_tunnel_packets_of_nft_have_few_ports_and_only_marks_of_others(worlds: dict[str, World]) -> None:
    """Each source port costs a conntrack entry, and a mark costs a route lookup. A firewall still sees the packets as new."""
    w = worlds["nft"]
    node, to = w.here.node, w.there.free.address("a")
    w.here.free.wait_answer(to, 8000, udp=True)
    node.nft("""table ip seen {
        set ports { type inet_service; flags dynamic; }
        set marks { type mark; flags dynamic; }
        chain through { type filter hook forward priority -10; udp length 308 meta mark set 7; }
        chain in { type filter hook input priority 0; udp dport 4789 ct state != new drop; }
        chain out { type filter hook output priority 0; udp dport 4789 @th,416,16 8000 add @ports { udp sport } add @marks { meta mark }; }
    }""")
    try:
        w.cluster.wait_fast_path(node, "off")
        for size in [10] * 500 + [300]:
            w.here.free.ask(to, 8000, udp=True, size=size)
        listed = json.loads(node.run("nft", "-j", "list", "table", "ip", "seen").stdout)["nftables"]
    finally:
        node.nft("delete table ip seen")
    seen = {o["set"]["name"]: o["set"]["elem"] for o in listed if "set" in o}
    assert 128 < len(seen["ports"]) <= 256
    assert sorted(seen["marks"]) == [0, 0x6d000007]


@pytest.mark.long
def test_dscp_between_nodes_that_use_ipv6(network: Network) -> None:
    """Both drivers send by the VXLAN device."""
    n1, n2, _, _ = network.lan(six=True)
    n2.start(driver="nft", wait=False)
    cluster = network.cluster({n1: "2001:db8:1::11", n2: "2001:db8:1::12"})
    cluster.overlay("a", "--ipv6")
    one, two = (cluster.service(n.name, n, "--network", "a") for n in (n1, n2))
    for sender, to in (one, two), (two, one):
        for six in False, True:
            assert_outer_tos(sender, to.address("a", six), 8000, to.node)


@pytest.mark.long
def test_dscp_through_xdp(network: Network) -> None:
    cluster, client, addresses = network.lab("--nodes", "2", "--data-plane", "ebpf,n1=nft", "--xdp")
    n1, n2 = cluster.nodes
    cluster.service("web", n1, "-p", "8000:8000/udp")
    assert_outer_tos(client, addresses[n2], 8000, n1, values=range(256))
    if "no XDP on eth0" in n2.log():
        pytest.skip("probed for native XDP on veth: this kernel has none")
    wait_for(lambda: int(re.findall(r'event="xdp"} (\d+)', n2.get("/metrics"))[0]) > 500, 10, "both directions by XDP")
