# SPDX-License-Identifier: GPL-2.0-or-later
"""What meshd changes on a machine, and how it keeps that beside other programs. The network is Network.lan(): n1 has the eBPF driver and the
task a, n2 has the nft driver and the task b."""
import fnmatch
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from advice import remedy
from machines import Machine, Network, Task
from meshlab import IMAGE, ROOT, run, wait_for

OUTSIDE, PORT = ("203.0.113.9", "2001:db8:2::9"), 443
RESTORED = "somebody has changed what is ours"


def inventory(m: Machine) -> dict[str, set[tuple[str, str]]]:
    """Names and values, by the headings of the manual's page."""
    def ip(*args: str) -> list[dict[str, str]]:
        return [row for six in ("-4", "-6") for row in json.loads(m.run("ip", "-j", six, *args).stdout)]

    sysctls = re.findall(r"^net\.(\S+) = (.*)", m.run("sysctl", "net.ipv4", "net.ipv6", rc=None).stdout, re.M)
    forward = "".join(m.run(f"{tool}-nft", "-S", "FORWARD").stdout for tool in ("iptables", "ip6tables"))
    return {"Sysctls": {s for s in sysctls if ".mesh" not in s[0]},
            "Links": {(link["ifname"], "") for link in ip("link")},
            "Routes": {(r.get("dev", ""), r["dst"]) for r in ip("route", "show", "table", "all") if r.get("protocol") != "kernel"},
            "Routing rules": {(str(r["priority"]), "") for r in ip("rule")},
            "Tables of nftables": {(name, family) for family, name in re.findall(r"table (\S+) (\S+)", m.nft("list tables"))},
            "In the firewalls of others": {(rule, "") for rule in re.findall(r"-A FORWARD (.*)", forward)}}


def documented(heading: str) -> list[str]:
    section = Path(ROOT, "docs/reference/host.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"`([^`]+)`", "".join(re.findall(r"^\|[^|]*", section, re.M)))


def iptables(m: Machine, tool: str, rule: str) -> None:
    for name in "iptables", "ip6tables":
        m.run(f"{name}-{tool}", "-w", *rule.split())


class Site:
    def __init__(self, network: Network):
        n1, n2, self.router, self.client = network.lan(six=True)
        self.nodes = n1, n2
        self.client.serve(PORT)
        for m in self.nodes:
            m.sysctl("net.ipv4.ip_forward=0")
            iptables(m, "nft", "-A FORWARD -p tcp --dport 25 -j DROP")
            iptables(m, "nft", "-A FORWARD -j REJECT")
        self.before = [inventory(m) for m in self.nodes]
        n2.start(driver="nft", wait=False)
        self.cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        self.cluster.overlay("net", "--ipv6")
        for name, m, port in ("a", n1, 8001), ("b", n2, 8002):
            self.cluster.create(name, m, "--network", "net", "-p", f"{port}:8000", "-p", f"{port}:8000/udp")
        self.tasks = [self.cluster.task(name) for name in "ab"]
        self.wait_working()
        self.running = [inventory(m) for m in self.nodes]
        self.first_logs = n1.log() + n2.log()

    def wait_working(self) -> None:
        for task, other in self.tasks, self.tasks[::-1]:
            for six in False, True:
                assert task.wait_answer(OUTSIDE[six], PORT).host == "client"
                assert task.wait_answer(other.address("net", six), 8000).host == other.name
        for address in "192.0.2.11", "192.0.2.12", "2001:db8:1::11", "2001:db8:1::12":
            assert [self.client.wait_answer(address, port).host for port in (8001, 8002)] == ["a", "b"]
            assert [m.wait_answer(address, port).host for m in self.nodes for port in (8001, 8002)] == ["a", "b"] * 2

    def more_tasks(self, name: str) -> list[Task]:
        """One on each node, on no network."""
        for m in self.nodes:
            self.cluster.create(f"{name}-{m}", m)
        return [self.cluster.task(f"{name}-{m}") for m in self.nodes]

    def remove(self, tasks: list[Task]) -> None:
        self.cluster.manager.meshctl("service", "rm", *(t.name for t in tasks))
        wait_for(lambda: not any(Path(t.netns).exists() for t in tasks), 20, "the tasks to end")

    def problems(self) -> list[dict[str, str]]:
        found = map(json.loads, self.cluster.manager.meshctl("doctor", "--format", "json", rc=None).stdout.splitlines())
        return [f for f in found if f["Severity"] in ("warning", "error") and f["Check"] != "driver"]


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        yield Site(network)


def test_the_manual_lists_all_changes(site: Site) -> None:
    """The nodes work beside a FORWARD that ends with a reject."""
    for before, running in zip(site.before, site.running):
        for heading, have in running.items():
            changed = {name for name, _ in have ^ before[heading]}
            assert changed or heading == "Routing rules"
            assert not {n for n in changed if not any(fnmatch.fnmatchcase(n, p) for p in documented(heading))}, heading
    assert RESTORED not in site.first_logs


def test_a_saved_ruleset_is_loaded_later(site: Site) -> None:
    saved = ["flush ruleset\n" + m.nft("list ruleset") for m in site.nodes]
    filters = [(m, tool, m.run(f"{tool}-nft-save").stdout) for m in site.nodes for tool in ("iptables", "ip6tables")]
    later = site.more_tasks("later")
    for m, text in zip(site.nodes, saved):
        run("unshare", "-n", "nft", "-f", "-", stdin=re.sub(r"(?ms)^table netdev .*?^}", "", text))  # as at boot
        m.nft(text + "table ip mesh_nat { chain input { type filter hook input priority 0; udp dport 4792 drop; }; }")
    for task in later:
        assert task.wait_answer(OUTSIDE[0], PORT).host == "client"
        wait_for(lambda: "mesh_nat" not in task.node.nft("list tables"), 15, "the unused table to go")
        assert task.node.nft("list table ip filter").count("tasks of meshd") == 1
    site.wait_working()
    for m, tool, text in filters:
        m.nft(f"delete table {tool.removesuffix('tables')} filter")
        m.run(f"{tool}-nft-restore", stdin=text)
    site.wait_working()
    site.remove(later)
    assert all(m.run(f"{tool}-nft-save").stdout.count("tasks of meshd") == 1 for m, tool, _ in filters)


def test_doctor_and_why_name_the_rule_that_drops(site: Site) -> None:
    """Only a packet can tell which of the two sets has the port."""
    for m in site.nodes:
        m.nft("""table inet wall { set mail { type inet_service; elements = { 25 }; }; set web { type inet_service; elements = { 443, 7946 }; }
            chain through { type filter hook forward priority 5; tcp dport @mail drop; tcp dport @web counter drop; }
            chain in { type filter hook input priority 5; tcp dport @web reject with tcp reset; }; }""")
    try:
        found = site.problems()
        why = site.cluster.manager.meshctl("why", "b", rc=1).stdout
    finally:
        for m in site.nodes:
            m.nft("delete table inet wall")
    rules = {"way_out": "chain through drops it: tcp dport @web drop", "images": "chain in drops it: tcp dport @web reject with tcp reset"}
    assert sorted((f["Node"], f["Check"], "IPv6" in f["Text"]) for f in found) == [
        (n, *what) for n in ("n1", "n2") for what in (("images", False), ("way_out", False), ("way_out", True))], found
    assert all(f"table inet wall, {rules[f['Check']]}" in f["Text"] for f in found), found
    assert rules["way_out"] in " ".join(why.split())


@pytest.mark.long
def test_the_advised_rule_lets_tasks_out(site: Site) -> None:
    for task in site.tasks:
        task.node.nft("table inet wall { chain through { type filter hook forward priority 5; tcp dport 443 drop; }; }")
        try:
            with remedy(site.cluster.manager, "tasks have no outbound access") as mend:
                task.node.nft(f"insert rule inet wall through {mend.partition(': ')[2]} accept")
            site.wait_working()
        finally:
            task.node.nft("delete table inet wall")


@pytest.mark.long
def test_probes_stay_on_the_machine(site: Site) -> None:
    """The front door's probe has the machine's own link as its way in."""
    n1 = site.nodes[0]
    switch = next(m for m in n1.network.machines if m.name == "switch")
    switch.nft("table bridge seen { counter probes {}; chain frames { type filter hook prerouting priority 0; "
               "th sport 8 counter name probes; ip daddr 198.51.100.1 counter name probes; }; }")
    door = site.cluster.service("door", n1, "--label", "mesh.http.host=web.test", "--label", "mesh.http.port=8000")
    wait_for(lambda: site.client.dial("192.0.2.11", 80) == "open", 30, "the front door")
    n1.nft('table inet wall { chain in { type filter hook input priority 0; iifname "eth0" ct state new tcp dport 80 reject with tcp reset; }; }')
    try:
        found = [f for f in site.problems() if f["Check"] in ("door_firewall", "way_out")]
    finally:
        n1.nft("delete table inet wall")
        site.remove([door])
    assert [f["Node"] for f in found] == ["n1"] and "at port 80: on the node table inet wall, chain in drops them" in found[0]["Text"]
    assert "packets 0 " in switch.nft("list counters") and "_trace" not in n1.nft("list tables")


@pytest.mark.long
def test_links_routes_and_sysctls_are_restored(site: Site) -> None:
    def state(m: Machine) -> tuple[object, ...]:
        return inventory(m), sorted(m.ip("neigh show nud permanent").splitlines())

    site.wait_working()
    wait_for(lambda: all(m.ip("route show 172.17.0.0 dev lo") for m in site.nodes), 20, "the routes that claim the bridge network's subnet")
    before = [state(m) for m in site.nodes]
    for m in site.nodes:
        m.sysctl("net.ipv4.conf.lo.route_localnet=0", "net.ipv4.ip_local_reserved_ports=\n")
        m.ip("route flush proto 77", *(f"link set {name} down" for name, _ in inventory(m)["Links"] if name.startswith("mesh")))
    site.nodes[1].run("ip", "-6", "rule", "del", "priority", "1077")

    def restored() -> bool:
        assert [state(m) for m in site.nodes] == before
        return True

    wait_for(restored, 20, "the repair")
    site.wait_working()


@pytest.mark.long
def test_beside_a_last_reject_of_iptables_legacy(site: Site) -> None:
    for m in site.nodes:
        iptables(m, "legacy", "-A FORWARD -j REJECT")
    try:
        site.wait_working()
        rules = site.nodes[0].run("ip6tables-legacy", "-w", "-S", "FORWARD").stdout
        assert rules.count(documented("In the firewalls of others")[0]) == 1 and "REJECT" in rules.splitlines()[-1]
        site.nodes[0].run("iptables-legacy", "-w", "-I", "FORWARD", "-p", "udp", "--dport", "53", "-j", "DROP")
        assert [(f["Node"], "iptables-legacy drops it" in f["Text"]) for f in site.problems()] == [("n1", True)]
    finally:
        for m in site.nodes:
            iptables(m, "legacy", "-F FORWARD")


@pytest.mark.long
def test_docker_takes_our_subnet_later(site: Site) -> None:
    """It would not choose the range by itself, but a network may name it."""
    site.remove(site.more_tasks("earlier"))
    for m in site.nodes:
        assert m.ip("route show root 172.18.0.0/16 scope link")
        m.ip("link add br-compose type bridge")
        m.set_up("br-compose", "172.18.0.1/16")
        wait_for(lambda: "they get others" in m.log(), 15, "the subnet to move")
    tasks = site.more_tasks("moved")
    for task in tasks:
        assert task.wait_answer(OUTSIDE[0], PORT).host == "client" and "172.18." not in task.ip("addr")
        assert "dev br-compose" in task.node.ip("route get 172.18.0.2")
    site.wait_working()
    site.remove(tasks)
    for m in site.nodes:
        m.ip("link del br-compose")


class Firewalld:
    """Runs as it is shipped, with the cluster's ports open. It has its own /run, and so its own D-Bus."""
    SCRIPT = """mount -t tmpfs -o mode=755 run /run; mkdir /run/dbus; cp -a /etc/firewalld /run/etc; mount --bind /run/etc /etc/firewalld
        mount -t tmpfs log /var/log; mkdir -p /etc/firewalld/services; cp "$0" /etc/firewalld/services/mesh.xml
        firewall-offline-cmd -q --add-service=mesh; dbus-daemon --system --nopidfile; exec firewalld --nofork --nopid --log-target file"""

    def __init__(self, m: Machine):
        self.process = m.spawn("unshare", "-m", "sh", "-ec", self.SCRIPT, f"{ROOT}/control/meshd/package/firewalld.xml", stdout=subprocess.DEVNULL)
        wait_for(lambda: "filter_FWD_public" in m.nft("list chains inet"), 40, "firewalld")

    def cmd(self, *args: str) -> str:
        return run("nsenter", "-t", str(self.process.pid), "-m", "-n", "firewall-cmd", *args).stdout.strip()

    def obey(self, commands: str) -> None:
        for program, *args in map(str.split, commands.split("&&")):
            assert program == "firewall-cmd"
            self.cmd(*args)


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("firewalld"), reason="no firewalld")
def test_the_remedies_for_firewalld(network: Network) -> None:
    n1, _, client = network.lan(1)
    client.serve(PORT)
    wall = Firewalld(n1)
    wall.cmd("--permanent", "--zone=public", "--add-interface=mesh+")
    wall.cmd("--reload")
    task = network.cluster({n1: "192.0.2.11"}, "nft").service("door", n1, "-l", "mesh.http.host=web.test", "-l", "mesh.http.port=8000")
    for finding in "tasks have no outbound access", "clients do not reach the front door":
        with remedy(n1, finding) as mend:
            wall.obey(mend)
    assert task.wait_answer(OUTSIDE[0], PORT).host == "client"
    assert client.dial("192.0.2.11", 80) == client.dial("192.0.2.11", 443) == "open"


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("firewalld"), reason="no firewalld")
def test_beside_firewalld_until_the_nodes_leave(network: Network) -> None:
    site = Site(network)
    walls = [Firewalld(m) for m in site.nodes]
    site.wait_working()
    for wall in walls:
        wall.cmd("--reload")
    site.wait_working()
    assert not site.problems()
    for m, wall, before in zip(site.nodes, walls, site.before):
        assert wall.cmd("--zone=trusted", "--list-interfaces") == "mesh+"
        m.meshctl("swarm", "leave", "--force")
        wait_for(lambda: "mesh" not in m.nft("list ruleset"), 30, "the rules to go")
        left = {heading: {name for name, _ in have - before[heading]} - {"firewalld"} for heading, have in inventory(m).items() if heading != "Sysctls"}
        assert not any(left.values()), left


def test_beside_a_vpn_that_routes_all_private_ranges(network: Network) -> None:
    m, _, client = network.lan(1)
    private, spare = ("172.16.0.0/12", "192.168.0.0/16", "0.0.0.0/1", "128.0.0.0/1"), ("100.64.0.0/10", "198.18.0.0/15")
    m.ip(*(f"route add {subnet} via 192.0.2.1" for subnet in private + spare))
    cluster = network.cluster({m: "192.0.2.11"}, driver="nft")
    cluster.service("a", m, "-p", "8001:8000")
    assert client.wait_answer("192.0.2.11", 8001).host == "a"
    assert "network create -d bridge --subnet" in m.meshctl("run", "--rm", IMAGE, "true", rc=1).stderr
    m.meshctl("network", "create", "-d", "bridge", "--subnet", "10.99.0.0/24", "own")
    m.meshctl("run", "--rm", "--network", "own", IMAGE, "true")

    m.ip(*(f"route del {subnet}" for subnet in spare))
    assert " 100.124.0.2/20 " in m.meshctl("run", "--rm", IMAGE, "ip", "addr").stdout
