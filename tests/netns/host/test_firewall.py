# SPDX-License-Identifier: GPL-2.0-or-later
"""The machine's firewall decides about clients of published ports.

    client ── router ── n1 (has the rules; tasks "near" and "host") ── n2 (task "far")

The client has two addresses of each protocol. The rules are about the second. No task on n1 has a private address: the machine has routes to the
ranges that meshd would choose, and "near" is on a network with public subnets.
"""
import contextlib
import functools
import itertools
import json
import re
import shutil
import socket
import struct
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from machines import DRIVERS, ECHO_PORT, Machine, Network
from meshlab import IMAGE, SLOW, wait_for

NODE = {4: "192.0.2.11", 6: "2001:db8:1::11"}
GOOD = {4: "203.0.113.9", 6: "2001:db8:2::9"}
BAD = {4: "203.0.113.66", 6: "2001:db8:2::66"}
NEAR, FAR, HOST, FAR_ECHO = 8001, 8002, 8003, 7002
WAYS = [(v, port, udp) for v in (4, 6) for port in (NEAR, FAR, HOST) for udp in (False, True)]
TOOLS = ["nft", "legacy"]
SO_NO_CHECK = 11
IP_MTU_DISCOVER, ALWAYS_DF, NEVER_DF = 10, 3, 5


@dataclass
class Site:
    node: Machine
    client: Machine
    driver: str

    def start(self, wait: bool = True) -> None:
        self.node.start(*["--xdp", "on"] * (self.driver == "ebpf"), driver=self.driver, wait=wait)

    def iptables(self, tool: str, *commands: str) -> None:
        """Runs the commands for both protocols. BAD stands for the second address."""
        if not shutil.which(f"iptables-{tool}"):
            pytest.skip(f"no iptables-{tool}")
        self.node.run("sh", "-ec", "\n".join(f"{name}-{tool} -w {c.replace('BAD', BAD[v])}"
                                             for v, name in ((4, "iptables"), (6, "ip6tables")) for c in commands))

    def answered(self, sources: dict[int, str]) -> set[tuple[int, int, bool]]:
        def answers(way: tuple[int, int, bool]) -> bool:
            v, port, udp = way
            try:
                assert self.client.ask(NODE[v], port, udp, source=sources[v], seconds=0.3).client == sources[v]
            except OSError:
                return False
            return True

        with ThreadPoolExecutor(len(WAYS)) as pool:
            return {way for way, ok in zip(WAYS, pool.map(answers, WAYS)) if ok}

    def wait_open(self, sources: dict[int, str]) -> None:
        def is_open() -> bool:
            assert set(WAYS) - self.answered(sources) == set()
            return True

        wait_for(is_open, 15, f"all ports to answer {sources}")

    def wait_banned(self) -> None:
        def is_banned() -> bool:
            assert set(WAYS) - self.answered(GOOD) == set()
            assert self.answered(BAD) == set()
            assert set(WAYS) - self.answered(GOOD) == set()
            return True

        wait_for(is_banned, 15, "the rules to hold")

    def events(self, name: str) -> int:
        m = re.search(rf'event="{name}"}} (\d+)', self.node.get("/metrics"))
        assert m
        return int(m[1])

    def mark(self) -> str:
        """The prefix of the node's own devices and tables."""
        m = re.search(r"(\w+)vx:", self.node.ip("link show type vxlan"))
        assert m
        return m[1]

    def wait_unasked(self) -> None:
        def is_free() -> bool:
            before = self.events("firewall")
            self.wait_open(BAD)
            return self.events("firewall") == before

        wait_for(is_free, 15, "no packet to go to the firewall")

    def clear(self) -> None:
        script = [f"nft delete table {family} {name}" for family in ("ip", "ip6", "inet") for name in ("raw", "mangle", "filter", "nat", "wall")]
        for name in "iptables-legacy -w", "ip6tables-legacy -w":
            script += [f"{name} -P FORWARD ACCEPT", f"{name} -t raw -F", f"{name} -t nat -F", f"{name} -F", f"{name} -X"]
        self.node.run("sh", "-c", "\n".join(script), rc=None)


def build(network: Network, driver: str) -> Site:
    n1, n2, _, client = network.lan(six=True)
    site = Site(n1, client, driver)
    client.ip(f"addr add {BAD[4]}/24 dev eth0", f"addr add {BAD[6]}/64 dev eth0 preferred_lft 0")
    network.machines[0].run("ethtool", "-K", "n1-eth0", "gro", "on")  # the switch's end of a veth takes what XDP sends
    n1.ip("route add 172.16.0.0/14 via 192.0.2.1", "route add 192.168.0.0/16 via 192.0.2.1")
    site.start(wait=False)
    cluster = network.cluster({n1: NODE[4], n2: "192.0.2.12"}, driver)
    cluster.overlay("public", "--ipv6", "--subnet", "198.19.0.0/24", "--subnet", "2001:db8:77::/64")
    cluster.create("near", n1, "--network", "public", "-p", f"{NEAR}:8000", "-p", f"{NEAR}:8000/udp")
    cluster.create("far", n2, "-p", f"{FAR}:8000", "-p", f"{FAR}:8000/udp", "-p", f"{FAR_ECHO}:{ECHO_PORT}")
    cluster.create("host", n1, *(f"--publish=mode=host,published={HOST},target=8000,protocol={p}" for p in ("tcp", "udp")))
    for name in "near", "far", "host":
        cluster.task(name)
    site.wait_open(BAD)
    return site


@pytest.fixture(scope="module")
def sites() -> Iterator[Callable[[str], Site]]:
    with contextlib.ExitStack() as stack:
        yield functools.cache(lambda driver: build(stack.enter_context(Network()), driver))


@pytest.fixture
def site(sites: Callable[[str], Site], request: pytest.FixtureRequest) -> Iterator[Site]:
    """Of the eBPF driver, unless the test is for both: they find rules in the same way."""
    made = sites(getattr(request, "param", "ebpf"))
    yield made
    made.clear()


each_driver = pytest.mark.parametrize("site", DRIVERS, indirect=True)


@pytest.mark.parametrize("tool", TOOLS)
def test_raw(site: Site, tool: str) -> None:
    site.wait_unasked()
    site.iptables(tool, "-t raw -A PREROUTING -i eth0 -s BAD -j DROP")
    site.wait_banned()


@each_driver
def test_the_manuals_example_closes_both_protocols(site: Site) -> None:
    """The router is in the ranges that the example lets in."""
    manual = (Path(__file__).parents[3] / "docs/operations/firewall.md").read_text()
    [example] = [block for block in manual.split("```")[1::2] if "--ctorigdstport 5432" in block]
    router = next(m for m in site.node.network.machines if m.name == "router")
    site.node.run("sh", "-ec", example.replace("5432", str(FAR)))
    wait_for(lambda: set(WAYS) - site.answered(BAD) == {(4, FAR, False), (6, FAR, False)}, 15, "that port alone to close")
    for address in NODE.values():
        assert router.wait_answer(address, FAR).host == "far"


@each_driver
def test_rules_about_private_destinations(site: Site) -> None:
    """Those of ufw-docker have this form."""
    site.iptables("nft", "-N DOCKER-USER")
    for tool, v, private in ("iptables", 4, "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"), ("ip6tables", 6, "fd00::/8"):
        site.node.run(f"{tool}-nft", *f"-w -A DOCKER-USER -s {BAD[v]} -d {private} -m conntrack --ctstate NEW -j DROP".split())
    site.wait_banned()


@each_driver
def test_docker_user_without_dockerd(site: Site) -> None:
    """Nobody jumps to the chain. The rules have the form of fail2ban's."""
    site.wait_unasked()
    site.iptables("nft", "-N DOCKER-USER", "-N f2b-web", "-A f2b-web -j RETURN", "-I DOCKER-USER -i eth0 -j f2b-web", "-I f2b-web -s BAD -j REJECT")
    site.wait_banned()

    def is_refused() -> bool:
        with contextlib.suppress(ConnectionRefusedError):
            site.client.ask(NODE[4], FAR, source=BAD[4])
            return False
        return True

    wait_for(is_refused, 15, "a refusal, whose rate the kernel limits")
    site.iptables("nft", "-F DOCKER-USER")
    wait_for(lambda: site.node.run("iptables-nft", "-S", "FORWARD").stdout == "-P FORWARD ACCEPT\n", 10, "our jump to go")
    site.wait_unasked()


def test_an_ipset(site: Site) -> None:
    """The kernel tells nobody when a set changes. Our rule goes into a legacy table that refers to the set."""
    if not shutil.which("ipset"):
        pytest.skip("no ipset")
    site.node.run("ipset", "-exist", "restore", stdin=f"create {BAD[4]} hash:ip\ncreate {BAD[6]} hash:ip family inet6\n")
    site.iptables("legacy", "-N DOCKER-USER", "-A DOCKER-USER -m set --match-set BAD src -j DROP")
    wait_for(lambda: "DOCKER-USER" in site.node.run("ip6tables-legacy", "-w", "-S", "FORWARD").stdout, 10, "our jump")
    site.wait_open(BAD)
    site.node.run("ipset", "restore", stdin="".join(f"add {a} {a}\n" for a in BAD.values()))
    site.wait_banned()


def test_a_set_in_a_native_chain(site: Site) -> None:
    """The chain is like firewalld's. The ruleset can be saved and loaded with our tables in it."""
    site.wait_unasked()
    site.node.nft(f"""table inet wall {{
        set four {{ type ipv4_addr; elements = {{ {BAD[4]} }}; }}
        set six {{ type ipv6_addr; elements = {{ {BAD[6]} }}; }}
        chain through {{ type filter hook forward priority filter + 10;
            iifname eth0 ip saddr @four drop; iifname eth0 ip6 saddr @six drop
            ct status dnat accept; meta mark & 0xff000000 == 0x6d000000 accept; reject; }}
    }}""")
    site.wait_banned()
    for family in "ip", "ip6":
        table = f"table {family} {site.mark()}_fw"
        site.node.nft(f"delete {table}\n" + site.node.run("nft", "list " + table).stdout)
    site.wait_open(GOOD)


@pytest.mark.parametrize("tool", TOOLS)
def test_beside_dockerd_and_ufw(site: Site, tool: str) -> None:
    """Their default does not close a port. Rules see the ports that they see with Docker, and keep their counters."""
    site.iptables(tool, "-N DOCKER-USER", "-N ufw-after-logging-forward", "-N ufw-reject-forward", "-A ufw-reject-forward -j REJECT",
                  "-A FORWARD -j DOCKER-USER", "-A FORWARD -j ufw-after-logging-forward", "-A FORWARD -j ufw-reject-forward", "-P FORWARD DROP",
                  "-A ufw-reject-forward -c 7 77", "-t nat -A POSTROUTING ! -o eth0 -j MASQUERADE --random",
                  f"-A DOCKER-USER -s BAD -p tcp -m multiport --dports {NEAR},8000 -j DROP",
                  f"-A DOCKER-USER -s BAD -m conntrack --ctorigdstport {FAR} -j DROP")
    left = {way for way in WAYS if way[2] and way[1] != FAR}
    wait_for(lambda: site.answered(BAD) == left, 15, "the rules to hold")
    site.wait_open(GOOD)
    for name in "iptables", "ip6tables":
        rules = site.node.run(f"{name}-{tool}", "-w", "-v", "-S").stdout
        assert re.findall(r"-A FORWARD .*-j (\S+)", rules)[:4] == ["DOCKER-USER", "ACCEPT", "ACCEPT", "ufw-after-logging-forward"]
        assert tool == "nft" or "-A ufw-reject-forward -c 7 77" in rules  # a legacy table is replaced as a whole


@each_driver
def test_a_policy_that_drops(site: Site) -> None:
    """As ufw sets it for both protocols."""
    site.iptables("nft", "-P FORWARD DROP", "-I FORWARD -s BAD -j DROP" if site.driver == "ebpf" else "-t raw -I PREROUTING -s BAD -j DROP")
    site.wait_banned()


def stray_ack_is_answered(site: Site, source: str, port: int) -> bool:
    """Sends a segment of no connection, which a task answers with a reset."""
    head = struct.pack("!HHIIBBH", 999, port, 1, 1, 5 << 4, 0x10, 1000)
    words = struct.unpack("!14H", socket.inet_aton(source) + socket.inet_aton(NODE[4]) + struct.pack("!HH", socket.IPPROTO_TCP, 20) + head)
    with site.client.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as s:
        s.bind((source, 0))
        s.settimeout(0.3 * SLOW)
        s.sendto(head + struct.pack("!HH", 0xffff - sum(words) % 0xffff, 0), (NODE[4], 0))
        try:
            while s.recv(100)[20:24] != struct.pack("!HH", port, 999):
                pass
        except TimeoutError:
            return False
    return True


@each_driver
def test_only_first_packets_are_asked_about(site: Site) -> None:
    """A connection from before the rules goes on, and a refused client opens no flow in its middle."""
    site.wait_unasked()
    with site.client.connected(NODE[4], FAR_ECHO, seconds=10) as old:
        site.iptables("nft", "-A FORWARD -i eth0 -s BAD -j DROP", "-A FORWARD -i eth0 -p tcp ! --syn -m conntrack --ctstate NEW -j DROP")
        site.wait_banned()
        old.sendall(b"x")
        old.shutdown(socket.SHUT_WR)
        assert old.recv(1) == b"x" and old.recv(1) == b""
    if site.driver == "ebpf":
        site.client.run("ethtool", "-K", "eth0", "tx", "off")  # XDP forwards finished checksums only
    for v in NODE:
        def first_alone() -> bool:
            before = site.events("firewall")
            site.client.bulk(NODE[v], FAR_ECHO)
            with site.client.connected(NODE[v], FAR, udp=True) as s:
                for _ in range(10):
                    s.send(b"x")
                    s.recv(2000)
            return site.events("firewall") == before + 2

        wait_for(first_alone, 15, "two flows to cost two packets")
    site.iptables("nft", "-D FORWARD 2")
    for port in NEAR, FAR:
        wait_for(lambda: stray_ack_is_answered(site, GOOD[4], port), 10, "a reset")
        assert not stray_ack_is_answered(site, BAD[4], port)
    if site.driver == "ebpf":
        assert site.answered(BAD) == set()
        assert site.events("xdp") > 100 or "this kernel does not say" in site.node.log()  # before Linux 6.3 veth has no XDP
        site.client.run("ethtool", "-K", "eth0", "tx", "on")


@each_driver
def test_first_datagrams_of_every_form(site: Site) -> None:
    """Too big for the tunnel, in fragments, and without a checksum."""
    site.iptables("nft", "-A FORWARD -s BAD -j DROP")
    site.wait_banned()
    if site.driver == "ebpf":
        with pytest.raises(OSError, match="too long"):
            site.client.ask(NODE[4], FAR, udp=True, size=1450, seconds=10)
    for port in NEAR, FAR, HOST:
        for v in NODE:
            site.client.wait_answer(NODE[v], port, udp=True, size=3000, source=GOOD[v])
        with site.client.connected(NODE[4], port, udp=True, source=GOOD[4], seconds=10) as s:
            s.setsockopt(socket.SOL_SOCKET, SO_NO_CHECK, 1)
            s.send(b"x")
            assert s.recv(2000)


@each_driver
def test_clients_on_other_links(site: Site) -> None:
    """With br_netfilter a bridge runs PREROUTING before the programs. A VPN link has no Ethernet header."""
    node, client = site.node, site.client
    node.network.cable(node, "port", "", client, "near", "198.51.100.9/25 198.51.100.66/25")
    node.network.tun(node, "vpn", "198.51.100.139/25", client, "vpn", "198.51.100.137/25 198.51.100.194/25")
    node.ip("link add br0 type bridge", "link set port master br0")
    node.set_up("br0", "198.51.100.11/25")
    links = {"br0": 0, "vpn": 128}
    for link, base in links.items():
        node.run("iptables-nft", "-A", "FORWARD", "-i", link, "-s", f"198.51.100.{base + 66}", "-j", "DROP")
    site.iptables("nft", "-A FORWARD -s BAD -j DROP")
    site.wait_banned()
    for base, port in itertools.product(links.values(), (NEAR, FAR)):
        client.wait_answer(f"198.51.100.{base + 11}", port, source=f"198.51.100.{base + 9}")
        with pytest.raises(TimeoutError):
            client.ask(f"198.51.100.{base + 11}", port, source=f"198.51.100.{base + 66}", seconds=0.2)


@contextlib.contextmanager
def shaper(site: Site, link: str, address: str) -> Iterator[Callable[[], bool]]:
    """Sends all that arrives on the link through an ifb device. Yields a check that an upload to address passes it whole."""
    def shaped() -> int:
        return int(json.loads(site.node.run("tc", "-s", "-j", "qdisc", "show", "dev", "shape").stdout)[0]["bytes"])

    def upload() -> bool:
        before, data = shaped(), bytes(20000)
        with site.client.connected(address, FAR_ECHO, seconds=2) as s:
            for _ in range(20):
                s.sendall(data)
                assert s.makefile("rb").read(len(data)) == data
        directions = 2 if link == "eth0" else 1  # the echo arrives by the tunnel
        assert shaped() - before > directions * 20 * len(data)
        return True

    site.node.ip("link add shape type ifb", "link set shape up")
    try:
        site.node.run("sh", "-ec", f"""tc qdisc replace dev shape root tbf rate 1gbit burst 16k latency 50ms
            tc qdisc replace dev {link} clsact
            tc filter add dev {link} ingress pref 10 protocol all u32 match u32 0 0 action mirred egress redirect dev shape""")
        wait_for(upload, 20, f"the shaper of {link} to get a whole upload")
        yield upload
    finally:
        site.node.run("tc", "filter", "del", "dev", link, "ingress", "pref", "10", rc=None)
        site.node.ip("link del shape")


@pytest.mark.long
def test_beside_a_shaper(site: Site) -> None:
    """The shaper gets all packets, also with XDP, and the rules still get only the first."""
    site.client.run("ethtool", "-K", "eth0", "tx", "off")  # XDP forwards finished checksums only
    site.iptables("nft", "-A FORWARD -s BAD -j DROP")
    with shaper(site, "eth0", NODE[4]) as upload:
        site.wait_banned()
        before = site.events("firewall")
        upload()
        assert site.events("firewall") == before + 1

        with site.client.connected(NODE[4], FAR, udp=True, seconds=5) as s:
            s.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, NEVER_DF)
            for size in 1, 1450, 3000, 1:
                s.send(bytes(size))
                assert s.recv(4000)
            s.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, ALWAYS_DF)
            s.send(bytes(1450))
            with pytest.raises(OSError, match="too long"):
                s.recv(4000)

        with site.client.connected(NODE[4], FAR_ECHO, seconds=0.2) as s:
            site.node.stop()
            try:
                site.node.nft("flush ruleset")
                s.sendall(b"x")
                with pytest.raises(TimeoutError):  # and no reset
                    s.recv(1)
            finally:
                site.start()
            s.settimeout(20)
            assert s.recv(1) == b"x"


@pytest.mark.long
def test_a_shaper_on_other_links(site: Site) -> None:
    node = site.node
    node.network.cable(node, "port1", "", site.client, "near1", "198.18.0.9/25")
    node.network.tun(node, "vpn1", "198.18.0.139/25", site.client, "vpn1", "198.18.0.137/25")
    node.ip("link add br1 type bridge", "link set port1 master br1")
    node.set_up("br1", "198.18.0.11/25")
    for link, address in ("br1", "198.18.0.11"), ("vpn1", "198.18.0.139"):
        with shaper(site, link, address) as upload:
            upload()


@each_driver
def test_without_the_daemon(site: Site) -> None:
    """Rules are still asked, also new ones. What a firewall's restart removes of ours comes back with the daemon."""
    site.iptables("nft", "-A FORWARD -s BAD -j DROP")
    site.wait_banned()
    site.node.stop()
    try:
        site.iptables("nft", "-F FORWARD")
        site.wait_open(BAD)
        site.iptables("legacy", "-A FORWARD -s BAD -j DROP")
        site.wait_banned()
        site.node.nft("flush ruleset")
    finally:
        site.start()
    site.wait_banned()
    site.node.nft("flush ruleset")
    site.wait_banned()


@each_driver
def test_only_a_client_that_may_connect_wakes_a_service(site: Site) -> None:
    """The policy of FORWARD is DROP, as on a machine with Docker or ufw. The nft driver holds a packet before FORWARD."""
    site.node.meshctl("service", "create", "-d", "--name", "rare", "--replicas", "0", "--label", "mesh.autoscale=0-1", "-p", "8005:8000", IMAGE)
    site.iptables("nft", "-P FORWARD DROP", "-I FORWARD -s BAD -j DROP" if site.driver == "ebpf" else "-t raw -I PREROUTING -s BAD -j DROP")
    site.wait_banned()
    with pytest.raises(TimeoutError):
        site.client.ask(NODE[4], 8005, source=BAD[4], seconds=1.5)
    assert site.node.get("/services/rare")["Autoscale"]["Target"] == 0
    assert site.client.ask(NODE[4], 8005, source=GOOD[4], seconds=30).client == GOOD[4]
    site.node.meshctl("service", "rm", "rare")
