# SPDX-License-Identifier: GPL-2.0-or-later
"""The real connections of `meshctl doctor` and `why`, and the step that they name when one ends.

    n1 192.0.2.11 (manager) ── switch ── 192.0.2.12 n2, which also has 198.51.100.12
    a, published at 8001                 b, published at 8002
"""
import contextlib
import fcntl
import json
import re
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from advice import filled, remedy
from machines import DRIVERS, IFF_NO_PI, IFF_TUN, TUNSETIFF, Cluster, Machine, Network
from meshlab import IMAGE, MESHCTL, wait_for

Finding = dict[str, str]
TUNSETLINK, ARPHRD_IPGRE = 0x400454CD, 778
OWN_ONLY = "tried only from their own node: 198.51.100.12"


@dataclass
class Site:
    driver: str
    cluster: Cluster
    n1: Machine
    n2: Machine
    switch: Machine

    def findings(self, *flags: str) -> list[Finding]:
        return [json.loads(line) for line in self.n1.meshctl("doctor", "--format", "json", *flags, rc=None).stdout.splitlines()]

    def problems(self) -> list[Finding]:
        return [f for f in self.findings() if f["Check"] in ("connect", "tunnel") and f["Severity"] in ("warning", "error")]

    def why(self, name: str) -> Any:
        return self.n1.get(f"/_mesh/why?watch=0&connect=1&name={name}")

    def summary(self) -> Finding:
        return self.findings()[-1]

    def wait_well(self) -> None:
        """Two ports: at three addresses from the node itself, and at two from the other node."""
        def well() -> bool:
            found = self.findings()
            assert found[-1]["Text"] == f"connections that were opened: 10 to published TCP ports, 4 between tasks; {OWN_ONLY}", found
            return found[-1]["Severity"] == "ok"

        wait_for(well, 10, "all connections to be opened")


@pytest.fixture(scope="module", params=DRIVERS)
def site(machine: None, request: Any) -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, _ = network.lan()
        n2.ip("addr add 198.51.100.12/32 dev eth0")
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, request.param)
        cluster.overlay("net")
        cluster.create("a", n1, "--network", "net", "-p", "8001:8000", "-p", "8001:8000/udp")
        cluster.create("b", n2, "--network", "net", "-p", "8002:8000")
        made = Site(request.param, cluster, n1, n2, network.machines[0])
        made.wait_well()
        yield made


@contextlib.contextmanager
def rules(m: Machine, family: str, chains: str) -> Iterator[None]:
    m.nft(f"table {family} test {{\n{chains}\n}}")
    try:
        yield
    finally:
        m.nft(f"delete table {family} test")


def on_switch(site: Site, rule: str) -> contextlib.AbstractContextManager[None]:
    return rules(site.switch, "netdev", "\n".join(
        f'chain from_{n} {{ type filter hook ingress device "{n}-eth0" priority 0; {rule}; }}' for n in ("n1", "n2")))


def test_connections_leave_no_trace_in_a_policy(site: Site) -> None:
    assert "=a:" not in site.n1.meshctl("policy", "record", "--for", "0s").stdout
    assert not [f for f in site.findings("--no-connect") if f["Check"] == "connect"]


def test_why_says_what_it_has_checked(site: Site) -> None:
    out = site.n1.meshctl("why", "b").stdout
    assert re.search(r"tasks run; (serving|unknown): ", out) and "published port 8002/tcp: 6 connections" in out and "on network net: 2 connections" in out, out
    assert site.why("a")["Untried"] == ["ports other than TCP: a packet would be a request to the program"]
    assert "\nuntried  ports and names" in site.n1.meshctl("why", "--no-connect", "b").stdout


@pytest.mark.long
def test_why_finds_a_port_that_only_looks_well(site: Site) -> None:
    with rules(site.n2, "ip", "chain raw { type filter hook prerouting priority raw; ip saddr 192.0.2.11 ip daddr 192.0.2.12 tcp dport 8001 drop; }"):
        wait_for(lambda: site.n1.dial("192.0.2.12", 8001) == "dropped", 10, "the rule to hold")
        [found] = site.why("")["Findings"]
    assert (found["Name"], found["Cause"]) == ("a", "connect") and "It ends in the firewall of n2, table ip test" in found["Text"]


def test_three_causes_at_once(site: Site) -> None:
    """n2 keeps n1 from port 8001, and the switch keeps n2 from 8002 and drops large packets of the tunnel. n1's rule is none of the causes."""
    with (rules(site.n2, "ip", "chain raw { type filter hook prerouting priority raw; ip saddr 192.0.2.11 ip daddr 192.0.2.12 tcp dport 8001 drop; }"),
          rules(site.n1, "ip", "chain in { type filter hook input priority 0; tcp dport 8002 drop; }"),
          on_switch(site, "ip saddr 192.0.2.12 tcp dport 8002 drop; udp dport 4789 meta length > 1300 drop")):
        wait_for(lambda: site.n1.dial("192.0.2.12", 8001) == "dropped", 10, "the rule to hold")
        found = site.problems()
    assert [f["Severity"] for f in found] == ["error", "warning", "warning"], found
    assert "on network net stalls. It ends at its first large packet" in found[0]["Text"]
    assert "port 8001 of service a at 192.0.2.12 gets no answer. It ends in the firewall of n2, table ip test, chain raw" in found[1]["Text"]
    assert found[2]["Text"].endswith("It ends between n2 and the data plane of n1, which serves the port to its own programs")


def test_a_link_that_the_programs_cannot_read(site: Site) -> None:
    """A tun device takes the type of GRE."""
    with site.n2.entered():
        tun = open("/dev/net/tun", "r+b", buffering=0)
    with tun:
        fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"gre9", IFF_TUN | IFF_NO_PI))
        fcntl.ioctl(tun, TUNSETLINK, ARPHRD_IPGRE)
        site.n2.set_up("gre9")
        found = [(f["Node"], "gre9" in f["Text"]) for f in site.findings("--no-connect") if f["Check"] == "link"]
    assert found == ([("n2", True)] if site.driver == "ebpf" else [])


def test_a_closed_tunnel(site: Site) -> None:
    with on_switch(site, "udp dport 4789 drop"):
        found = [f for f in site.problems() if f["Check"] == "connect" and f["Severity"] == "error"]
    assert len(found) == 2 and all("It ends in the tunnel between n1 and n2" in f["Text"] for f in found), found
    assert "on network net" in found[0]["Text"] and "port 8001 of service a at 192.0.2.12" in found[1]["Text"]


@pytest.mark.long
def test_the_advised_trace_shows_the_lost_packets(site: Site, tmp_path: Path) -> None:
    """The caller drops the answers. With nft, the command names another one."""
    a, b = map(site.cluster.task, "ab")
    out = tmp_path / "trace"
    a.nft(f"table ip test {{ chain in {{ type filter hook input priority 0; ip saddr {b.address('net')} tcp flags syn,ack / syn,ack drop; }}; }}")
    with remedy(site.n1, "whose tunnel works") as mend, out.open("w") as file:
        trace = site.n1.spawn(MESHCTL, "-H", f"unix://{site.n1.sock}", *filled(mend.split("'")[1], {})[1:], stdout=file, stderr=file)
        shown = "nft monitor trace" if site.driver == "nft" else f"{b.address('net')}:8000"
        try:
            wait_for(lambda: a.dial(b.address("net"), 8000) == "dropped" and shown in out.read_text(), 20, shown)
        finally:
            trace.terminate()
            a.nft("delete table ip test")


def test_a_translated_tunnel(site: Site) -> None:
    if site.driver == "nft":
        pytest.skip("probed for the driver: nft shows no packets")
    with on_switch(site, "ip saddr 192.0.2.12 udp dport 4789 ip saddr set 192.0.2.77"):
        found = site.problems()
    assert found[0]["Check"] == "tunnel" and "n1 drops probes from 192.0.2.77, which is no node's address" in found[0]["Text"], found
    assert found[1:] and all("in the data plane of n1, which drops" in f["Text"] and "unknown_node" in f["Text"] for f in found[1:]), found


def test_services_that_are_left_alone_and_ports_of_one_node(site: Site) -> None:
    cluster, n1 = site.cluster, site.n1

    def asleep() -> bool:
        return not any(t["DesiredState"] == "running" for t in n1.get("/_mesh/services/nap")["Tasks"])

    cluster.create("nap", n1, "--network", "net", "--label", "mesh.autoscale=0-1", "-p", "8003:8000")
    cluster.create("few", n1, "--label", "mesh.publish.sources=203.0.113.0/24", "-p", "8004:8000")
    cluster.create("host", site.n2, "--publish", "mode=host,target=8000,published=8005")
    n1.meshctl("run", "-d", "--name", "alone", "-p", "8006:8000", IMAGE)
    try:
        n1.meshctl("service", "scale", "-d", "nap=0")
        wait_for(asleep, 10, "nap to sleep")
        wait_for(lambda: site.summary()["Text"] == "connections that were opened: 15 to published TCP ports, 4 between tasks; not tried, because "
                 f"they may sleep: nap; not tried, because they admit only some clients: few; {OWN_ONLY}", 10, "the ports of one node to be tried")
        wait_for(lambda: "do not serve" not in str(site.why("few")["Untried"]), 30, "few to serve")
        assert "would wake" in site.why("nap")["Untried"][0] and "only some clients" in site.why("few")["Untried"][0]
        assert asleep() and site.problems() == []
    finally:
        n1.meshctl("service", "rm", "nap", "few", "host")
        n1.meshctl("rm", "-f", "alone")


@pytest.mark.long
def test_why_tries_a_name_and_is_no_client(site: Site) -> None:
    def accepted() -> str:
        pid = site.n1.get("/tasks?filters=%7B%22service%22:%5B%22web%22%5D%7D")[0]["Status"]["ContainerStatus"]["PID"]
        names, values = (line.split() for line in Path(f"/proc/{pid}/net/snmp").read_text().splitlines() if line.startswith("Tcp:"))
        return values[names.index("PassiveOpens")]

    def all_checked() -> bool:
        answer = site.why("web")
        assert answer["Well"] and not answer["Untried"] and answer["Checked"][1:] == [
            "published port 8007/tcp: 6 connections", "the proxies' route for https://web.test/shop: 2 connections",
            "from the proxies to web:80: 3 connections", "port 443 of the front door: 5 connections"], answer
        return True

    site.cluster.create("web", site.n2, "-l", "mesh.http.host=web.test", "-l", "mesh.http.path=/shop", "-p", "8007:80", command=["httpd", "-f", "-p", "80"])
    try:
        wait_for(all_checked, 30, "each part of the way", every=1)
        before = accepted()
        assert all_checked() and accepted() == before
        with socket.socket(socket.AF_UNIX) as proxy:
            proxy.connect(f"{site.n2.folder}/run/door/runtime.sock")
            proxy.sendall(b"clear map routes.map\n")
            proxy.recv(1)
        assert "It ends in the proxy of n2, which lacks the route" in str(site.why("web")["Findings"])
    finally:
        site.n1.meshctl("service", "rm", "web")


def test_doctor_takes_a_program_that_answers_with_syn_cookies_for_well(network: Network) -> None:
    n1, n2, _, _ = network.lan()
    for n in n1, n2:
        n.set_up("eth0", mtu=1400)  # with the largest MSS, the task takes the probe for a wrong cookie and resets
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
    cluster.service("web", n1, "-p", "8080:8000", "--sysctl", "net.ipv4.tcp_syncookies=2")
    found = wait_for(lambda: re.search(r"stalls|opened: [1-9]", n1.meshctl("doctor", rc=None).stdout), 20, "the doctor's connections")
    assert found[0] != "stalls"
