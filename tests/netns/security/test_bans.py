# SPDX-License-Identifier: GPL-2.0-or-later
"""`meshctl ban`, in a cluster whose first node has the eBPF driver and whose second has nft."""
import os
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from machines import ECHO_PORT, Machine, Network, Task
from meshlab import IMAGE, MESHCTL, wait_for

ACTION = Path(__file__).parents[3] / "docs/examples/fail2ban.conf"
CLIENT, CLIENT6 = "203.0.113.9", "2001:db8:2::9"
NODES, NODES6 = ["192.0.2.11", "192.0.2.12"], ["2001:db8:1::11", "2001:db8:1::12"]
PORTS = [8001, 8002]  # of a task on each node
HOST_PORT = 8100  # of the node's own task


@dataclass
class Site:
    nodes: list[Machine]
    tasks: list[Task]
    router: Machine
    client: Machine

    def ban(self, *args: str, rc: int = 0, stdin: str | None = None) -> str:
        p = self.nodes[0].meshctl("ban", *args, rc=rc, stdin=stdin)
        return p.stdout + p.stderr

    def becomes(self, outcome: str, addresses: list[str] = NODES) -> None:
        """Waits until the client's connections to all ports at these addresses end that way."""
        goals = [(a, port) for a in addresses for port in [*PORTS, HOST_PORT]]
        with ThreadPoolExecutor(len(goals)) as pool:
            def check() -> bool:
                seen = dict(zip(goals, pool.map(lambda goal: self.client.dial(*goal), goals)))
                assert not (wrong := [f"{a} {port} {how}" for (a, port), how in seen.items() if how != outcome]), ", ".join(wrong)
                return True

            wait_for(check, 20, f"all connections to be {outcome}")


@pytest.fixture(scope="module")
def shared() -> Iterator[Site]:
    with Network() as network:
        n1, n2, router, client = network.lan(six=True)
        n2.start(driver="nft")
        cluster = network.cluster(dict(zip([n1, n2], NODES)))
        n1.meshctl("network", "update", "--ipv6", "ingress")
        for node, port in zip([n1, n2], PORTS):
            cluster.create(node.name, node, "-p", f"{port}:8000", "-p", f"{port}:8000/udp", "-p", f"{port + 10}:{ECHO_PORT}",
                           "-p", f"published={HOST_PORT},target=8000,mode=host")
        yield Site([n1, n2], [cluster.task("n1"), cluster.task("n2")], router, client)


@pytest.fixture
def site(shared: Site) -> Site:
    shared.ban("rm", "--file", "-", stdin=shared.ban("ls", "-q"))
    shared.becomes("open")
    return shared


def test_a_ban_holds_on_all_nodes(site: Site) -> None:
    own = [node.serve(2222) for node in site.nodes]
    with site.client.connected(NODES[0], 8012) as a, site.client.connected(NODES[1], 8011) as b, site.client.connected(NODES[1], 8012) as c:
        assert site.ban(CLIENT) == CLIENT + "\n"
        site.becomes("dropped")
        for s in a, b, c:
            s.settimeout(0.2)
            s.sendall(b"x")
            with pytest.raises(TimeoutError):
                s.recv(1)
    for node, address, port in zip(site.nodes, NODES, own):
        with pytest.raises(TimeoutError):
            site.client.ask(address, PORTS[0], udp=True, seconds=0.2)
        assert site.client.wait_answer(address, port).host == node.name
        assert site.router.wait_answer(address, PORTS[0]).host == "n1"
        wait_for(lambda: node.drops("banned"), 10, "the drops to be counted")
    assert site.ban("ls").split() == ["ADDRESS", "EXPIRES", CLIENT, "never"]
    assert "chain bans" in site.nodes[1].nft("list chains")
    site.ban("rm", CLIENT)
    site.becomes("open")
    assert "chain bans" not in site.nodes[1].nft("list chains")
    assert "is not banned" in site.ban("rm", CLIENT, rc=1)


def test_a_banned_client_wakes_nothing(site: Site) -> None:
    manager = site.nodes[0]
    manager.meshctl("service", "create", "-d", "--name", "rare", "--replicas", "0", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.wake=syn",
                    "-p", "8005:8000", IMAGE)
    site.ban(CLIENT)
    site.becomes("dropped")  # so the nodes have the service, too
    assert [site.client.dial(address, 8005) for address in NODES] == ["dropped"] * 2
    assert manager.get("/services/rare")["Autoscale"]["Target"] == 0
    for address in NODES:
        assert site.router.ask(address, 8005, seconds=30)
        manager.meshctl("service", "scale", "-d", "rare=0")
        wait_for(lambda: all(t["Status"]["State"] == "shutdown" for t in manager.get("/tasks?filters=%7B%22service%22:%5B%22rare%22%5D%7D")), 30, "it to sleep")
    manager.meshctl("service", "rm", "rare")


def test_a_ban_of_an_ipv6_range_ends_by_itself(site: Site) -> None:
    site.becomes("open", NODES6)
    site.ban("2001:db8:2::/64", CLIENT6, "--for", "1h")
    assert "never" not in site.ban("ls")
    site.ban("rm", CLIENT6)
    site.becomes("dropped", NODES6)
    site.becomes("open")
    site.ban("--for", "1s", "2001:db8:2::/64")
    site.becomes("open", NODES6)
    assert site.ban("ls", "-q") == ""


def test_nodes_and_tasks_reach_their_own_ports(site: Site) -> None:
    site.ban("0.0.0.0/0")
    site.becomes("dropped")
    for node, task, address, own in zip(site.nodes, site.tasks, NODES, PORTS):
        task.wait_answer(address, own)
        for port in PORTS:
            node.wait_answer(address, port)
            node.wait_answer("127.0.0.1", port)


def test_many_bans_outlast_daemons_and_a_flushed_ruleset(site: Site) -> None:
    many = [f"100.{64 + (i >> 16)}.{i >> 8 & 255}.{i & 255}" for i in range(99_999)]
    site.ban("--file", "-", stdin="\ufeff# a list\r\n" + "".join(f"{a} ; a comment\r\n" for a in [*many, CLIENT]))
    site.becomes("dropped")
    for node in site.nodes:
        node.stop()
    site.becomes("dropped")
    site.nodes[1].nft("flush ruleset")
    site.nodes[1].start(driver="nft")
    site.router.wait_answer(NODES[1], PORTS[1])
    site.becomes("dropped")
    site.nodes[0].start()
    assert len(wait_for(lambda: site.ban("ls", "-q"), 20, "the manager").split()) == 100_000
    site.ban("rm", CLIENT)
    site.becomes("open")


def test_wrong_input_bans_nobody(site: Site) -> None:
    assert '"example.com" is no address' in site.ban(CLIENT, "example.com", rc=1)
    assert "above zero" in site.ban(CLIENT, "--for", "0s", rc=1)
    assert "no text" in site.ban("--file", "-", stdin="1\0.\0", rc=1)
    assert "standard input: line 2: " in site.ban("--file", "-", stdin=f"{CLIENT}\n192.0.2.1 to 192.0.2.9\n", rc=1)
    assert site.ban("ls", "-q") == ""


@pytest.mark.skipif(not shutil.which("fail2ban-server"), reason="fail2ban is not installed")
def test_fail2ban_bans_with_the_manuals_action(site: Site, tmp_path: Path) -> None:
    manager, log = site.nodes[0], tmp_path / "web.log"
    for name, text in {
        "web.log": "",
        "action.d/mesh.conf": ACTION.read_text(),
        "filter.d/web.conf": "[Definition]\nfailregex = ^wrong password from <ADDR>$\ndatepattern = {NONE}\n",
        "jail.conf": f"[web]\nenabled = true\nfilter = web\nlogpath = {log}\nbackend = polling\nmaxretry = 2\nusedns = no\nignoreself = false\n"
                     "banaction = mesh\naction = %(banaction)s\n",
        "fail2ban.conf": f"[Definition]\nlogtarget = {tmp_path}/log\nsocket = {manager.folder}/f2b.sock\npidfile = {tmp_path}/pid\ndbfile = None\n"
                         "loglevel = INFO\nsyslogsocket = auto\ndbpurgeage = 1d\nallowipv6 = yes\n",
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    env = {**manager.network.env, "DOCKER_HOST": f"unix://{manager.sock}", "PATH": f"{os.path.dirname(MESHCTL)}:{os.environ['PATH']}"}
    server = manager.spawn("fail2ban-server", "-f", "-c", str(tmp_path), "start", env=env)

    def is_banned() -> bool:
        with log.open("a") as f:
            f.write(f"wrong password from {CLIENT}\n")
        return site.ban("ls", "-q") == CLIENT + "\n"

    wait_for(is_banned, 30, "fail2ban's ban")
    site.becomes("dropped")
    manager.run("fail2ban-client", "-c", str(tmp_path), "stop")
    server.wait(30)
    site.becomes("open")
