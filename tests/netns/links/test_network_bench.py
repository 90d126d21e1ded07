# SPDX-License-Identifier: GPL-2.0-or-later
"""`meshctl network bench`. The switch passes 100 Mbit/s to each node, and no link of a node segments tunnels.

    n1 (eBPF, the leader) ──┐
    n2 (eBPF, a manager) ───┼── switch
    n3 (nft) ───────────────┘
"""
import contextlib
import glob
import json
import re
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from machines import Cluster, Machine, Network
from meshlab import MESHCTL, wait_for

N1, N2, N3 = "192.0.2.11", "192.0.2.12", "192.0.2.13"
PORT = 7947
PATHS = ["Bare", "Overlay", "VirtualIP"]
STREAMS = ["OneStreamBitsPerSecond", "FourStreamsBitsPerSecond"]


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    n3: Machine
    switch: Machine

    def bench(self, *args: str) -> Any:
        return json.loads(self.n1.meshctl("network", "bench", "--format", "json", *args).stdout)

    @contextlib.contextmanager
    def running(self, until: str, *args: str) -> Iterator["subprocess.Popen[str]"]:
        """Yields the command when its progress has shown that text."""
        with subprocess.Popen([MESHCTL, "network", "bench", *args], env=self.n1.client_env(), text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as command:
            try:
                assert command.stderr and any(until in line for line in command.stderr)
                yield command
            finally:
                command.kill()


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        switch = network.switch("switch")
        nodes = {network.machine(f"n{k}"): address for k, address in enumerate([N1, N2, N3], 1)}
        for node, address in nodes.items():
            network.plug(node, "eth0", f"{address}/24", switch)
            node.offloads("eth0", "TCP only")
            switch.run("tc", "qdisc", "add", "dev", f"{node.name}-eth0", "root", "tbf", "rate", "100mbit", "burst", "512k", "latency", "50ms")
        n1, n2, n3 = nodes
        n3.start(driver="nft", wait=False)
        n2.start()
        cluster = network.cluster({n1: N1, n3: N3})
        cluster.join(n2, N2, role="manager")
        cluster.wait_bulk_tcp(n1, "shortcut to")
        yield Site(cluster, n1, n2, n3, switch)


def helpers(node: Machine) -> list[str]:
    assert node.daemon
    found = subprocess.run(["pgrep", "-P", str(node.daemon.pid), "-x", "mesh-bench"], capture_output=True, text=True)
    return found.stdout.split()


def traces(node: Machine) -> list[str]:
    """What a node has of a measurement. No task runs on the nodes that this is asked about."""
    rules = node.run("nft", "list", "ruleset").stdout + node.ip("route show table all", "neighbour show nud all")
    # The kernel may keep a deleted neighbour in its cache, in the state FAILED and without a MAC address.
    rules = re.sub(r"(?m)^\S+ dev \S+ +FAILED *$", "", rules)
    stats = json.dumps(node.get("/_mesh/node")) + node.get("/metrics")
    return [*helpers(node), *re.findall(r".*198\.19\.255\..*", rules), *re.findall("mesh-bench", stats),
            *(line for line in node.run("ip", "-o", "link", "show", "type", "veth").stdout.splitlines() if " eth0@" not in line),
            *node.run("ss", "-Htan", f"( sport = {PORT} or dport = {PORT} )").stdout.splitlines(),
            # Path.glob would raise an error when another test removes a cgroup meanwhile.
            *glob.glob(f"/sys/fs/cgroup/**/{node.network.name}-{node.name}/mesh-bench", recursive=True)]


def wait_clean(*nodes: Machine) -> None:
    with contextlib.suppress(AssertionError):
        wait_for(lambda: not any(map(traces, nodes)), 10)
    assert not {node: left for node in nodes if (left := traces(node))}


@contextlib.contextmanager
def dropping(switch: Machine, match: str) -> Iterator[None]:
    switch.nft(f"table bridge faults {{ chain through {{ type filter hook forward priority 0; {match} drop; }}; }}")
    try:
        yield
    finally:
        switch.nft("delete table bridge faults")


def iperf3(site: Site) -> float:
    server = site.n2.spawn("iperf3", "--server", "--one-off", "--forceflush", stdout=subprocess.PIPE)
    assert server.stdout and any("listening" in line for line in server.stdout)
    report = json.loads(site.n1.run("iperf3", "--client", N2, "--time", "3", "--json").stdout)
    return float(report["end"]["sum_received"]["bits_per_second"])


def test_throughput_agrees_with_iperf3(site: Site) -> None:
    result, theirs = site.bench(), iperf3(site)
    assert (result["From"]["Hostname"], result["To"]["Hostname"], result["From"]["Link"], result["To"]["MTU"]) == ("n1", "n2", "eth0", 1500)
    for path in PATHS:
        assert result[path]["RoundTripNanoseconds"] > 0 and result[path]["ConnectionsPerSecond"] > 0
        for figure in STREAMS:
            assert result[path][figure] == pytest.approx(theirs, rel=0.1), (path, figure, result)
    assert [result[path]["Way"] for path in PATHS] == ["link", "shortcut", "shortcut"]
    assert result["VirtualIP"]["Translation"] == "connect"
    assert not result["Gap"] and not result["Causes"]
    wait_clean(site.n1, site.n2)


@pytest.mark.long
def test_a_stream_that_connects_late_adds_nothing(site: Site) -> None:
    """The first SYN of the four streams on the bare link is lost, and is sent again after a second."""
    with site.running("one stream, overlay", "--format", "json") as command, \
            dropping(site.switch, f"tcp dport {PORT} tcp flags == syn numgen inc mod 100 == 0"):
        result = json.loads(command.communicate()[0])
    assert 0 < result["Bare"]["FourStreamsBitsPerSecond"] < 110e6


def test_the_nft_driver_and_a_port_in_use(site: Site) -> None:
    site.n2.serve(5202)
    done = site.n1.meshctl("network", "bench", "--port", "5202", "n3", "n2")
    assert "n3 to n2: 11/12 four streams, virtual IP" in done.stderr
    assert re.search(r"bare link +- +- +- +-\noverlay +\d.*bit/s.*bit/s\nvirtual IP +\d.*bit/s.*bit/s\n", done.stdout)
    assert "bare link: n2 cannot listen on TCP port 5202 (Address already in use): choose another with --port" in done.stdout
    assert "virtual IP: tunnel, by the VXLAN device; translated in each packet" in done.stdout
    wait_clean(site.n2, site.n3)


def test_closed_ports_are_named_and_the_rest_is_measured(site: Site) -> None:
    with dropping(site.switch, f"tcp dport {{ 4789, {PORT} }}"):
        site.cluster.wait_bulk_tcp(site.n2, "firewall")
        result = json.loads(site.n2.meshctl("network", "bench", "--format", "json").stdout)
    assert f"n2 does not reach TCP port {PORT} of n1" in result["Bare"]["Error"]
    assert result["Overlay"]["Way"] == "tunnel" and result["VirtualIP"]["FourStreamsBitsPerSecond"] > 0
    advice = {cause["Mend"]: cause["Code"] for cause in result["Causes"]}
    assert advice["open that TCP port between the nodes"] == "shortcut-port"

    segmenting = next(mend for mend in advice if "tx-udp_tnl-segmentation" in mend)
    site.n2.run(*segmenting.split(": ")[1].split())
    site.cluster.wait_bulk_tcp(site.n2, "the link segments tunnels")
    site.n2.offloads("eth0", "TCP only")


@pytest.mark.long
def test_a_gap_is_shown_with_its_causes(site: Site) -> None:
    with dropping(site.switch, "udp dport 4789 limit rate over 2 mbytes/second"):
        shown = site.n1.meshctl("network", "bench", "n3", "n1").stdout
    assert "The overlay is slower than the bare link. Possible causes:\n- eth0 of n3 does not segment tunnels\n" in shown


@pytest.mark.long
def test_a_path_that_loses_full_packets_is_named(site: Site) -> None:
    with dropping(site.switch, "udp dport 4789 meta length > 1000"):
        done = site.n1.meshctl("network", "bench", "--format", "json", "n1", "n3", rc=1)
    result = json.loads(done.stdout)
    assert "from n1 to n3 has delivered nothing" in done.stderr
    assert result["Overlay"]["OneStreamBitsPerSecond"] == 0 and result["Gap"]
    assert [cause["Code"] for cause in result["Causes"]] == ["mtu"]


def test_a_closed_tunnel_fails_the_command(site: Site) -> None:
    with dropping(site.switch, f"ip daddr {N3} udp dport 4789"):
        done = site.n1.meshctl("network", "bench", "n1", "n3", rc=1)
    assert re.search(r"bare link +\d", done.stdout) and "overlay: a connection from n1 to n3 has failed" in done.stdout


def test_an_interrupt_leaves_nothing(site: Site) -> None:
    with site.running("one stream, overlay", "n3", "n2") as command:
        assert len(helpers(site.n2)) == 2 and any("mesh-bench" in trace and "cgroup" in trace for trace in traces(site.n2))
        assert any("198.19.255.250" in trace for trace in traces(site.n3))
        assert "node n2: another measurement runs there" in site.n1.meshctl("network", "bench", "n1", "n2", rc=1).stderr
        with site.n1.connected(N2, PORT) as stranger, pytest.raises(ConnectionResetError):
            stranger.sendall(b"0" * 32 + b"e")
            stranger.recv(1)
        command.send_signal(signal.SIGINT)
        assert command.wait() != 0
    wait_clean(site.n1, site.n2, site.n3)


def test_a_killed_daemon_leaves_nothing(site: Site) -> None:
    with site.running("connections, overlay", "n1", "n3") as command:
        pids = helpers(site.n3)
        site.n3.stop(signal.SIGKILL)
        assert command.wait() == 1
    for pid in pids:
        wait_for(lambda: not Path(f"/proc/{pid}/ns/net").exists(), 20, "the end of mesh-bench")
    site.n3.start(driver="nft")
    with contextlib.suppress(AssertionError):
        wait_for(lambda: all("dnat to" in trace for trace in traces(site.n3)), 20)
    assert not [trace for trace in traces(site.n3) if "dnat to" not in trace]

    # The nft driver removes such chains with its next change.
    site.cluster.service("later", site.n1, "-p", "8000:8000")
    wait_clean(site.n3)


def test_what_is_refused(site: Site) -> None:
    for args, text in [(["n1"], "name two nodes, or none"), (["n1", "n1"], "name two different nodes"), (["n1", "n9"], "n9 not found"),
                       (["--port", "80"], "must be from 1024 to 65535"), (["--format", "{{.X", "n1", "n1"], "unclosed action")]:
        assert text in site.n1.meshctl("network", "bench", *args, rc=None).stderr
    assert "not a swarm manager" in site.n3.meshctl("network", "bench", rc=1).stderr
    status, answer = site.n1.raw("POST", "/_mesh/bench", headers={"X-Mesh-Read-Only": "guest"})
    assert status == 403 and "may only look" in answer["message"]


@pytest.mark.long
def test_one_node_and_then_two_with_ipv6(network: Network) -> None:
    n1, n2, _, _ = network.lan(six=True)
    cluster = network.cluster({n1: "2001:db8:1::11"})
    assert "needs two nodes, and only n1 is ready" in n1.meshctl("network", "bench", rc=1).stderr

    n2.start()
    cluster.join(n2, "2001:db8:1::12")
    cluster.overlay("taken", "--subnet", "198.19.255.0/24")
    cluster.wait_bulk_tcp(n2, "tunnel to")
    result = json.loads(n1.meshctl("network", "bench", "--format", "json").stdout)
    assert all(result[path][figure] > 0 for path in PATHS for figure in STREAMS)
    assert result["From"]["Link"] == "eth0"

    n2.stop()
    assert "node n2" in n1.meshctl("network", "bench", "n1", "n2", rc=1).stderr
