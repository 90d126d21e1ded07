# SPDX-License-Identifier: GPL-2.0-or-later
"""Three managers: each can answer, and when one fails nothing acknowledged is lost."""
import http.client
import os
import pathlib
import re
import signal
import threading
import time
from collections.abc import Callable

import pytest

from meshlab import BUILD, IMAGE, MESHCTL, MESHD, ROOT, SLOW, Lab, wait_for

pytestmark = pytest.mark.any_plane

# Only their levels differ from that of the ordinary daemon: the one before 0.5.0's, that one, and the next one.
BEFORE, LAST, AFTER = (os.path.join(BUILD, name, "meshd") for name in ("before", "last", "after"))
with open(os.path.join(ROOT, "control/manager/store/level.c")) as f:
    LEVEL = int(re.findall("define STORE_LEVEL ([0-9]+)", f.read())[0])
NOW, NEXT = (f"meshd state {level}\n" for level in (LEVEL, LEVEL + 1))


def leader(lab, via=None):
    """The leader's number, from a manager that answers. Right after an election the list still names the former one."""
    def confirmed():
        for k in [via] if via else lab.nodes:
            status, nodes = lab.raw(k, "GET", "/nodes")
            if status == 200:
                named, = [int(n["Description"]["Hostname"][1:]) for n in nodes if n.get("ManagerStatus", {}).get("Leader")]
                return raft_metrics(lab, named)["leader"] and named
        return None
    return wait_for(confirmed, 20, "a leader")


def catch_up(lab, *managers):
    """A manager answers a read when it has applied all that the others have acknowledged."""
    for k in managers:
        wait_for(lambda k=k: lab.get(k, "/swarm"), 20, f"n{k} to answer")


def be_patient(lab):
    """A daemon may be away for a minute before its tasks are replaced."""
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "30s")


def assert_kept(lab, tasks):
    """The tasks of web still run, except on nodes that were away for so long that a leader gave them up."""
    still = {t["ID"] for t in lab.wait_running("web", len(tasks))}
    given_up = set(re.findall(r"its tasks are replaced node=(\w+)", "".join(lab.log(k) for k in lab.nodes)))
    assert not [t["ID"] for t in tasks if t["ID"] not in still and t["NodeID"] not in given_up], "a task was replaced without need"


def others(lab, k):
    return [x for x in lab.nodes if x != k]


def reachable(lab, via):
    return sorted(n["Description"]["Hostname"] for n in lab.get(via, "/nodes") if n.get("ManagerStatus", {}).get("Reachability") == "reachable")


def config(lab, k, name, timeout=20):
    """Creates a config through manager k and returns its id."""
    status, data = lab.raw(k, "POST", "/configs/create", {"Name": name, "Data": "eA=="}, timeout=timeout * SLOW)
    assert status == 201, (status, data)
    return data["ID"]


class Writers:
    """A client for each manager writes and reads. Whatever one client was told must be visible to all."""

    def __init__(self, lab, nodes):
        self.lab, self.stop, self.told, self.wrong, self.refused = lab, False, [], [], 0
        self.threads = [threading.Thread(target=self.write, args=(k,), daemon=True) for k in nodes]
        for t in self.threads:
            t.start()

    def write(self, k):
        i = 0
        while not self.stop:
            i += 1
            before = list(self.told)[-20:]
            try:
                made = config(self.lab, k, f"w{k}-{i}")
                self.told.append(made)
                status, seen = self.lab.raw(k, "GET", "/configs")
                if status == 200:
                    self.wrong += [x for x in before + [made] if x not in {c["ID"] for c in seen}]
            except (AssertionError, OSError, http.client.HTTPException):
                self.refused += 1
                time.sleep(0.05)

    def end(self, managers=None):
        self.stop = True
        for t in self.threads:
            t.join()
        assert not self.wrong, self.wrong
        for k in managers or self.lab.nodes:
            there = {c["ID"] for c in wait_for(lambda: self.lab.get(k, "/configs"), 20, f"n{k} to answer")}
            lost = [x for x in self.told if x not in there]
            assert not lost, f"{len(lost)} of {len(self.told)} acknowledged writes are not at n{k}"
        return len(self.told)


@pytest.mark.sanitized
def test_any_manager_answers(managers):
    """A request sees what any other manager acknowledged before. Requests that need a node's session work through each
    manager."""
    l = managers
    for i in range(30):
        made = config(l, 1 + i % 3, f"c{i}")
        assert l.get(1 + (i + 1) % 3, f"/configs/{made}")["Spec"]["Name"] == f"c{i}"
    follower = others(l, leader(l))[0]
    tasks = l.create("--name", "web", "--replicas", "3", "-p", "8080:8000", IMAGE, n=3, k=follower)
    for k in l.nodes:
        wait_for(lambda: l.meshctl(k, "service", "logs", "web").stdout.count("listening") == 3, 10, f"the logs through n{k}")
        for t in tasks:
            cid = t["Status"]["ContainerStatus"]["ContainerID"]
            assert l.docker(k, "exec", "-i", cid, "cat", stdin="through any manager").stdout == "through any manager"
        said = l.meshctl(k, "doctor", "--format", "json", rc=None).stdout
        assert all(f"n{x}" in said for x in l.nodes), said
        assert l.get(k, "/info")["Swarm"]["Managers"] == 3 and l.get(k, "/info")["Swarm"]["ControlAvailable"]
    l.meshctl(follower, "service", "rm", "web")
    wait_for(lambda: not l.tasks(k=leader(l)), 20, "the tasks to be gone")


def test_the_leader_dies(managers, tmp_path):
    """The leader is killed while clients write through the others and use published ports: nothing is lost, and a new
    leader takes over. Who follows the events of another manager sees each change once."""
    l = managers
    was = leader(l)
    rest = others(l, was)
    before = l.create("--name", "web", "--replicas", "6", "-p", "8080:8000", IMAGE, n=6, k=rest[0])
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in rest])
    seen = [tmp_path / f"events{k}" for k in rest]
    for k, path in zip(rest, seen):
        with open(path, "w", encoding="utf-8") as f:
            l.spawn(None, MESHCTL, "events", "--filter", "type=config", "--format", "{{.Action}} {{.Actor.ID}}", env=l._env(k), stdout=f)
    wait_for(lambda: config(l, rest[0], f"first{time.monotonic_ns()}") and all(path.read_text() for path in seen), 20, "events")
    w = Writers(l, rest)
    wait_for(lambda: len(w.told) > 10, 20, "writes")
    l.verb("kill", was)
    config(l, rest[0], "after")
    assert leader(l, rest[1]) in rest
    wait_for(lambda: reachable(l, rest[0]) == [f"n{k}" for k in rest], 20, "the dead one to be unreachable")
    l.verb("start", was)
    wait_for(lambda: len(reachable(l, was)) == 3, 30, "all to be reachable")
    assert w.end() > 10
    for path in seen:
        wait_for(lambda path=path: set(w.told) <= set(path.read_text().split()), 20, "all events")
        lines = path.read_text().splitlines()
        assert len(lines) == len(set(lines)), "an event came twice"
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    assert_kept(l, before)


def test_the_leader_is_cut_off_or_stopped(managers):
    """The other managers go on. The isolated one names those that do not answer, and has all changes when it is back."""
    l = managers
    before = l.create("--name", "web", "--replicas", "3", IMAGE, n=3)
    was = leader(l)
    rest = others(l, was)
    l.verb("cut", was)
    made = config(l, rest[0], "while-cut")
    status, said = l.raw(was, "POST", "/configs/create", {"Name": "alone", "Data": "eA=="}, timeout=60)
    assert status == 503 and "1 of 3 managers answer" in said["message"] and l.addr(rest[0]) in said["message"], said
    l.verb("heal", was)
    wait_for(lambda: l.get(was, f"/configs/{made}"), 20, f"n{was} to know what happened")
    assert not [c for c in l.get(rest[0], "/configs") if c["Spec"]["Name"] == "alone"]
    wait_for(lambda: len(reachable(l, was)) == 3, 20, "all to be reachable")
    was = leader(l)
    os.kill(l.pid(was), signal.SIGSTOP)
    try:
        config(l, others(l, was)[0], "while-stopped")
    finally:
        os.kill(l.pid(was), signal.SIGCONT)
    wait_for(lambda: len(reachable(l, was)) == 3, 20, "all to be reachable")
    assert_kept(l, before)


@pytest.mark.sanitized
def test_a_leader_that_stops_hands_over(managers):
    """SIGTERM: another manager leads before the daemon ends, and clients of the others write all the while."""
    l = managers
    seen = l.log_sizes()
    was = leader(l)
    rest = others(l, was)
    w = Writers(l, rest)
    wait_for(lambda: len(w.told) > 10, 20, "writes")
    l.verb("stop", was)
    said = l.log(was, seen[was])
    assert "does not lead the swarm any more" in said and "meshd stopped" in said, said
    assert leader(l, rest[0]) in rest
    l.verb("start", was)
    wait_for(lambda: len(reachable(l, was)) == 3, 30, "all to be reachable")
    assert w.end() > 10 and not w.refused
    said = lambda: l.docker(rest[0], "events", "--since", "5m", "--until", "0s", "--filter", "type=node", "--format", "{{json .Actor.Attributes}}").stdout
    wait_for(lambda: f'"leader.new":"true","leader.old":"false","name":"n{leader(l)}"' in said(), 20, "an event about the new leader")


def raft_metrics(lab, k):
    text = lab.raw(k, "GET", "/metrics")[1].decode()
    return {m[1]: float(m[2]) for m in re.finditer(r"^mesh_raft_(\S+) (\S+)$", text, re.M)}


def test_metrics_say_how_the_managers_do(managers):
    """Who leads, since how many terms, who lacks what, and what a change and the disk take."""
    l = managers

    def within_a_term():
        first = leader(l)
        before = raft_metrics(l, first)
        for _ in range(5):
            config(l, others(l, first)[0], f"m{time.monotonic_ns()}")
        catch_up(l, *l.nodes)
        m = {k: raft_metrics(l, k) for k in l.nodes}
        assert [v for k, v in m[first].items() if k.startswith("behind")] == [0, 0, 0]
        assert [m[k]["leader"] for k in l.nodes] == [k == first for k in l.nodes]
        assert len({m[k]["term"] for k in l.nodes}) == 1
        assert m[first]["commit_seconds_count"] >= before["commit_seconds_count"] + 5
        return all(m[k]["fsync_seconds_count"] and m[k]["fsync_seconds_sum"] for k in l.nodes)

    wait_for(within_a_term, 20, "the metrics of five writes")


@pytest.mark.parametrize("cli", ["docker"], indirect=True)  # meshctl sends the same requests
def test_members_come_and_go(managers, cli):
    """The leader is demoted and promoted again. Changes that would lose the quorum are refused with the solution."""
    l = managers
    was = leader(l)
    via = others(l, was)[0]
    cli(l, via, "node", "demote", f"n{was}")
    wait_for(lambda: len(reachable(l, via)) == 2 and not l.get(was, "/info")["Swarm"]["ControlAvailable"], 20, "two managers")
    assert "not a swarm manager" in cli(l, was, "service", "ls", rc=1).stderr
    third = [k for k in l.nodes if k not in (was, via)][0]
    l.verb("stop", third)
    try:
        status, said = l.raw(via, "GET", "/nodes", timeout=60)
        assert status == 503 and f"1 of 2 managers answer; these do not: n{third}" in said["message"], said
        assert "lost for good (swarm init --force-new-cluster)" in said["message"], said
    finally:
        l.verb("start", third)
    wait_for(lambda: len(reachable(l, via)) == 2, 20, "both to be reachable")
    cli(l, third, "node", "promote", f"n{was}")
    wait_for(lambda: len(reachable(l, was)) == 3, 20, "three managers")


def test_all_restart_at_once(managers):
    l = managers
    made = [config(l, k, f"kept{k}") for k in l.nodes]
    l.verb("kill", *l.nodes)
    l.verb("start", *l.nodes)
    for k in l.nodes:
        there = wait_for(lambda k=k: [c["ID"] for c in l.get(k, "/configs")], 30, f"n{k} to answer")
        assert set(made) <= set(there), (k, made, there)
    wait_for(lambda: len(reachable(l, 1)) == 3, 20, "all to be reachable")
    l.wait_nodes(3, k=leader(l))


def test_a_manager_that_has_joined_votes(fresh_lab):
    """The first manager may be lost as soon as the third one's join has ended."""
    l = fresh_lab(init=False, images=False)
    l.meshctl(1, "swarm", "init")
    request = {"ListenAddr": "0.0.0.0:2377", "RemoteAddrs": [l.addr(1)], "JoinToken": l.get(1, "/swarm")["JoinTokens"]["Manager"]}
    first = l.pid(1)
    for k in 2, 3:
        status, said = l.raw(k, "POST", "/swarm/join", request, timeout=60 * SLOW)
        assert status == 200, said
    os.kill(first, signal.SIGKILL)
    assert leader(l, 3) != 1


def test_a_lost_manager_is_replaced(fresh_lab):
    """--managers 3: a worker takes the place of a machine that is gone; back again, that is a worker."""
    l = fresh_lab(nodes=4, managers=3, images=False)
    l.meshctl(1, "swarm", "update", "--managers", "3")
    swarm = l.get(1, "/swarm")
    swarm["Spec"]["Labels"]["mesh.managers.after"] = "3s"
    assert l.raw(1, "POST", f"/swarm/update?version={swarm['Version']['Index']}", swarm["Spec"])[0] == 200
    l.verb("cut", 2)
    wait_for(lambda: reachable(l, 1) == ["n1", "n3", "n4"], 30, "n4 to be a manager")
    wait_for(lambda: "ManagerStatus" not in [n for n in l.get(3, "/nodes") if n["Description"]["Hostname"] == "n2"][0], 20, "n2 to be none")
    l.verb("heal", 2)
    wait_for(lambda: not l.get(2, "/info")["Swarm"]["ControlAvailable"], 30, "n2 to be a worker")
    l.wait_nodes(4, k=leader(l, 3))


def level_on_disk(lab, k):
    with open(lab.state(k) + "/format") as f:
        return f.read()


def test_a_node_that_was_away_finds_other_managers(fresh_lab):
    """All managers that it knows were replaced meanwhile: other nodes name the new ones."""
    l = fresh_lab(nodes=3, images=False)
    wait_for(lambda: l.addr(2).encode() in pathlib.Path(l.state(3), "swarm").read_bytes(), 20, "n3 to remember n2")
    l.verb("stop", 3)
    l.meshctl(1, "node", "promote", "n2")
    wait_for(lambda: reachable(l, 1) == ["n1", "n2"], 30, "n2 to be a manager")
    l.meshctl(2, "node", "demote", "n1")
    wait_for(lambda: reachable(l, 2) == ["n2"] and l.raw(1, "GET", "/nodes")[0] == 503, 30, "n1 to be a worker")
    l.verb("start", 3)
    wait_for(lambda: {n["Description"]["Hostname"]: n["Status"]["State"] for n in l.get(2, "/nodes")}["n3"] == "ready", 40, "n3 to be back")


def test_managers_are_upgraded_one_by_one(fresh_lab):
    """Managers of two versions work together, and the level rises when all understand it. From then on the old version refuses."""
    l = fresh_lab(nodes=4, managers=3, plane="n2=nft")
    be_patient(l)
    managers = [1, 2, 3]
    before = {t["ID"] for t in l.create("--name", "web", "--replicas", "6", "-p", "8080:8000", IMAGE, n=6)}
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in l.nodes])
    w = Writers(l, managers)
    l.env["MESHD"] = AFTER
    for k in managers:
        assert [level_on_disk(l, m) for m in managers] == [NOW] * 3
        l.verb("stop", k)
        l.verb("start", k)
        wait_for(lambda k=k: len(reachable(l, k)) == 3, 30, "all to be reachable")
    for k in managers:
        wait_for(lambda k=k: level_on_disk(l, k) == NEXT, 20, f"n{k} to know that all are new")
    wait_for(lambda: len(w.told) > 10, 20, "writes")
    w.end(managers)
    said = l.meshctl(1, "node", "promote", "n4", rc=1).stderr
    assert "n4 runs a version of meshd that is older" in said, said
    l.verb("stop", 4)
    l.verb("start", 4)
    wait_for(lambda: l.meshctl(1, "node", "promote", "n4", rc=None).returncode == 0, 20, "n4 to say its version")
    wait_for(lambda: len(reachable(l, 4)) == 4, 30, "n4 to be a manager")
    l.verb("stop", 3)
    l.env["MESHD"] = MESHD
    said = l.meshctl(0, "lab", "start", "--name", l.name, "n3", rc=None, timeout=90)
    assert said.returncode and f"has format '{NEXT.strip()}', this meshd reads" in l.log(3), (said, l.log(3)[-1000:])
    l.env["MESHD"] = AFTER
    l.verb("start", 3)
    wait_for(lambda: len(reachable(l, 3)) == 4, 30, "all to be reachable")
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    assert {t["ID"] for t in l.running("web")} == before, "no task was replaced"


def test_what_a_level_adds_is_refused_until_all_managers_know_it(fresh_lab: Callable[..., Lab]) -> None:
    l = fresh_lab(nodes=1, init=False)

    def restart(meshd: str) -> None:
        l.verb("stop", 1)
        l.env["MESHD"] = meshd
        l.verb("start", 1)

    restart(LAST)
    l.meshctl(1, "swarm", "init", "--advertise-addr", l.addr(1))
    l.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "db", "--label", "com.docker.stack.namespace=shop", "--mount", "src=rows,dst=/data", IMAGE)
    wait_for(lambda: "not all managers run yet" in l.meshctl(1, "volume", "use", "db:/data", rc=1).stderr, 30, "the answer to be refused")

    restart(MESHD)
    wait_for(lambda: l.meshctl(1, "volume", "use", "db:/data", rc=None).returncode == 0, 30, "the answer to be kept")


def test_a_node_before_the_last_release_is_refused(fresh_lab):
    """It is told which version to install first. With a version that fits, it is back without a new join."""
    l = fresh_lab(nodes=2, images=False)
    l.verb("stop", 2)
    wait_for(lambda: l.get(1, "/nodes/n2")["Status"]["State"] != "ready", 30, "n2 to be missed")
    since = l.log_sizes()
    l.env["MESHD"] = BEFORE
    l.verb("start", 2)
    wait_for(lambda: "upgrade that node to 0.5.0 first" in l.log(2, since[2]), 30, "n2 to log the refusal")
    assert l.get(1, "/nodes/n2")["Status"]["State"] != "ready"
    wait_for(lambda: "older than 0.5.0" in l.get(1, "/nodes/n2")["Status"]["Message"], 30, "the node's status to name the refusal")
    for command in ("why", "n2"), ("doctor",):
        said = l.meshctl(1, *command, rc=1).stdout
        assert "upgrade meshd on that machine to 0.5.0" in " ".join(said.split()) and "node rm" not in said, said

    l.verb("stop", 2)
    l.env["MESHD"] = MESHD
    l.verb("start", 2)
    l.wait_nodes()
    assert "refuses" not in l.meshctl(1, "why", "n2", rc=None).stdout


@pytest.mark.long
def test_a_join_that_times_out_leaves_a_daemon_that_can_join(fresh_lab: Callable[..., Lab]) -> None:
    """The leader cannot call the new manager, but has a session with it."""
    l = fresh_lab(nodes=2, init=False, images=False)
    l.meshctl(1, "swarm", "init", "--advertise-addr", l.addr(1))
    token = l.meshctl(1, "swarm", "join-token", "-q", "manager").stdout.strip()
    join = "swarm", "join", "--token", token, l.addr(1)

    assert "did not arrive in time" in l.meshctl(2, *join, "--advertise-addr", f"{l.addr(2)}:9", rc=1).stderr
    wait_for(lambda: l.meshctl(2, *join, "--advertise-addr", l.addr(2), rc=None).returncode == 0, 30, "the second join")
    assert "Ready" in l.meshctl(2, "node", "ls", "--filter", "role=manager").stdout
