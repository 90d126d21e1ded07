# SPDX-License-Identifier: GPL-2.0-or-later
"""A member keeps its files and its addresses, and what users see of its turns. test_gate.c has the rules themselves."""
import json
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from restic_server import Restic
from services import address, addresses, on_node, overlay
from test_backups import backup
from test_network import lookup, sleeper

pytestmark = pytest.mark.parametrize("lab", ["mixed"], indirect=True)

Task = dict[str, Any]
MEMBER = ("--label", "mesh.stateful=true", "--stop-grace-period", "1s", "--update-monitor", "1ms")
SIGNS = "[ -e /data/id ] || hostname >/data/id; exec echo-server"


def member(replicas: int = 1, labels: dict[str, str] | None = None, **more: object) -> dict[str, object]:
    deploy = {"replicas": replicas, "update_config": {"monitor": "1ms"}, "labels": {"mesh.stateful": "true", **(labels or {})}}
    return {"image": IMAGE, "hostname": "db-{{.Task.Slot}}", "stop_grace_period": "1s", "deploy": deploy, **more}


def deploy(lab: Lab, stack: dict[str, object], *flags: str, rc: int = 0) -> str:
    done = lab.meshctl(1, "stack", "deploy", "-q", "--resolve-image", "never", *(flags or ["--detach=false"]), "-c", "-", "shop",
                       stdin=json.dumps(stack), rc=rc)
    return str(done.stdout + done.stderr)


def members(lab: Lab, n: int) -> list[Task]:
    return sorted(lab.wait_running("shop_db", n), key=lambda t: int(t["Slot"]))


def signatures(lab: Lab, tasks: list[Task]) -> list[str]:
    return [lab.exec(t, "cat", "/data/id").stdout.strip() for t in tasks]


def remove(lab: Lab) -> None:
    lab.meshctl(1, "stack", "rm", "shop")
    wait_for(lambda: "shop_default" not in lab.meshctl(1, "network", "ls").stdout, 30, "the network to be gone")


def test_members_with_one_volume_name_keep_their_files(lab: Lab) -> None:
    stack: dict[str, object] = {"services": {"db": member(2, command=["sh", "-c", SIGNS], volumes=["own:/data"])}, "volumes": {"own": {}}}
    deploy(lab, stack)
    first = members(lab, 2)
    source = lab.node_number(first[0])
    free, = {1, 2, 3} - {lab.node_number(t) for t in first}

    lab.meshctl(1, "node", "update", "--availability", "drain", f"n{source}")
    wait_for(lambda: [t for t in lab.running("shop_db") if lab.node_number(t) == free], 40, "the member to move")
    assert signatures(lab, members(lab, 2)) == ["db-1", "db-2"]

    lab.meshctl(1, "service", "scale", "-d", "shop_db=3")
    wait_for(lambda: "other members have their files" in lab.meshctl(1, "why", "shop_db", rc=None).stdout, 20, "the third member to wait")
    assert f"meshctl volume rm --node n{source} shop_own" in lab.meshctl(1, "why", "shop_db", rc=None).stdout
    lab.meshctl(1, "service", "scale", "-d", "shop_db=2")
    lab.meshctl(1, "node", "update", "--availability", "active", f"n{source}")

    remove(lab)
    deploy(lab, stack)
    again = members(lab, 2)
    assert [lab.node_number(t) for t in again] == [free, lab.node_number(first[1])]
    assert signatures(lab, again) == ["db-1", "db-2"]
    lab.meshctl(1, "why", "shop_db")


def test_a_restore_follows_members_that_have_moved(lab: Lab, tmp_path: Path) -> None:
    repo = Restic(tmp_path)
    deploy(lab, {"services": {"db": member(2, command=["sh", "-c", SIGNS], volumes=["moved:/data"])}, "volumes": {"moved": {}}})
    one, two = (f"n{lab.node_number(t)}" for t in members(lab, 2))
    free, = {"n1", "n2", "n3"} - {one, two}
    backup(lab, "configure", *repo.flags)
    backup(lab, "run")
    backup(lab, "configure", "--rm")

    assert "--from NODE" in lab.meshctl(1, "volume", "move", "shop_moved", free, rc=1).stderr
    lab.meshctl(1, "volume", "move", "--from", one, "shop_moved", two, rc=1)
    lab.meshctl(1, "volume", "move", "--from", one, "shop_moved", free)
    lab.meshctl(1, "volume", "rm", "--node", one, "shop_moved")
    lab.meshctl(1, "volume", "move", "--from", two, "shop_moved", one)
    for task in members(lab, 2):
        lab.exec(task, "sh", "-c", "echo later >/data/id")

    lab.meshctl(1, "service", "scale", "shop_db=0")
    wait_for(lambda: all(t["Status"]["State"] != "running" for t in lab.tasks("shop_db")), 20, "the members to stop")
    backup(lab, "restore", *repo.flags, "--volume", "shop_moved", "--force", "--yes")
    lab.meshctl(1, "service", "scale", "-d", "shop_db=2")
    assert signatures(lab, members(lab, 2)) == ["db-1", "db-2"]


def test_a_new_deploy_gives_back_the_addresses_or_says_that_it_cannot(lab: Lab) -> None:
    stack: dict[str, object] = {"services": {"app": {"image": IMAGE, "stop_grace_period": "1s", "deploy": {"update_config": {"monitor": "1ms"}}},
                                             "db": member(2, volumes=["rows:/data"])},
                                "volumes": {"rows": {"name": "rows-{{.Task.Slot}}"}}, "networks": {"default": {"enable_ipv6": True}}}
    deploy(lab, stack)
    before = [addresses(t, "shop_default") for t in members(lab, 2)]
    subnet = lab.get(1, "/networks/shop_default")["IPAM"]["Config"][0]["Subnet"]

    remove(lab)
    assert "former" not in deploy(lab, stack)
    assert [addresses(t, "shop_default") for t in members(lab, 2)] == before

    remove(lab)
    overlay(lab, "squatter", "--subnet", subnet)
    assert f"its former one, {before[0][0]}/24, was not free" in deploy(lab, stack)


@pytest.mark.parametrize("node", [1, 2])
def test_a_member_in_a_pod_calls_from_its_own_address(lab: Lab, node: int) -> None:
    overlay(lab, "net", "--ipv6")
    pod = ("--network", "net", "--label", "mesh.pod=db", *on_node(node))
    server, = lab.create("--name", "server", "--network", "net", IMAGE)
    sleeper(lab, *pod, name="sidecar")
    task, = sleeper(lab, *pod, "--label", "mesh.stateful=true", name="db")
    lab.wait_known([server])

    for target, own in zip(addresses(server, "net"), addresses(task, "net")):
        assert own in lab.exec(task, "sh", "-c", f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 4 {target} 8000").stdout


def test_a_name_stays_on_the_oldest_network(lab: Lab) -> None:
    for name in "old", "new":
        overlay(lab, name)
    asker, = sleeper(lab, "--network", "new", "--network", "old")
    first, = sleeper(lab, "--network", "old", "--label", "mesh.stateful=true", "--update-monitor", "1ms", name="db")

    service = lab.get(1, "/services/db")
    service["Spec"]["TaskTemplate"]["Networks"].insert(0, {"Target": "new"})
    lab.node(1).call("POST", f"/services/db/update?version={service['Version']['Index']}", service["Spec"])
    second, = wait_for(lambda: [t for t in lab.running("db") if t["ID"] != first["ID"]], 30, "the next task")
    lab.wait_known([second])

    assert lookup(lab, asker, "db-1")[0] == [address(first, "old")]
    assert lookup(lab, asker, "db-1.new")[0] == [address(second, "new")]
    assert lab.exec(second, "hostname", "-i").stdout.split()[0] == address(first, "old")


def test_a_new_deploy_remembers_the_oldest_network(lab: Lab) -> None:
    def stack(*networks: str) -> dict[str, object]:
        return {"services": {"db": member(volumes=["named:/data"], networks=networks)}, "volumes": {"named": {}}, "networks": {n: {} for n in networks}}

    deploy(lab, stack("default"))
    first = address(members(lab, 1)[0], "shop_default")
    deploy(lab, stack("aaa", "default"))
    remove(lab)
    deploy(lab, stack("aaa", "default"))
    assert lab.exec(members(lab, 1)[0], "hostname", "-i").stdout.split()[0] == first


def checked_by(command: str) -> list[str]:
    return ["--health-cmd", command, "--health-interval", "1s", "--health-start-period", "1h"]


def wait_advice(lab: Lab, service: str, command: str) -> None:
    def advised() -> bool:
        said = lab.meshctl(1, "why", service, rc=None).stdout
        assert command in said, said
        return True

    wait_for(advised, 10, "the advice")


def test_a_group_goes_on_without_a_broken_service(lab: Lab) -> None:
    group = (*MEMBER, "--label", "mesh.stateful.group=db")
    lab.meshctl(1, "service", "create", "-d", "--name", "a", *group, *checked_by("false"), IMAGE)
    lab.wait_known(lab.create("--name", "b", *group, IMAGE))

    lab.meshctl(1, "service", "scale", "-d", "b=0")
    wait_advice(lab, "b", "meshctl service scale a=0")
    lab.meshctl(1, "service", "scale", "a=0")
    wait_for(lambda: not lab.tasks(["a", "b"]), 20, "both members to end")


def test_scaling_in_prints_the_way_past_a_broken_member(lab: Lab) -> None:
    lab.meshctl(1, "service", "create", "-d", "--name", "shop_db", "--replicas", "3", *MEMBER, *checked_by("[ $(hostname) != shop_db-1 ]"), IMAGE)
    wait_for(lambda: len(lab.running("shop_db")) == 2, 30, "two healthy members")
    lab.wait_known(lab.running("shop_db"))
    healthy = {t["ID"] for t in lab.running("shop_db")}
    wait_for(lambda: lab.meshctl(1, "exec", "shop_db.1", "hostname").stdout == "shop_db-1\n", 20, "exec in a member that is starting")

    command = "meshctl service update --label-add mesh.slots.skip=1 shop_db"
    assert command in lab.meshctl(1, "service", "scale", "-d", "shop_db=2").stderr
    wait_advice(lab, "shop_db", command)
    assert "the scale-in waits for member shop_db.1 to be healthy" in lab.meshctl(1, "service", "ps", "--no-trunc", "shop_db").stdout

    lab.meshctl(1, *command.split()[1:])
    assert {t["ID"] for t in lab.tasks("shop_db") if t["DesiredState"] == "running"} == healthy


def test_waits_for_a_member_that_fails_its_check_are_told(lab: Lab) -> None:
    check = ["--health-cmd", "[ ! -e /tmp/sick ]", "--health-interval", "1s", "--health-retries", "600"]
    lab.meshctl(1, "service", "create", "-d", "--name", "shop_db", "--replicas", "3", "--label", "mesh.pod=p", *MEMBER, *check, IMAGE)
    lab.meshctl(1, "service", "create", "-d", "--name", "side", "--label", "mesh.pod=p", "--stop-grace-period", "1s", IMAGE, "sleep", "1000")
    lab.exec(members(lab, 3)[0], "touch", "/tmp/sick")
    wait_for(lambda: "waits" in lab.meshctl(1, "node", "update", "--availability", "drain", "--dry-run", f"n{lab.node_number(members(lab, 3)[2])}").stdout,
             20, "the failed check")

    lab.meshctl(1, "service", "scale", "-d", "shop_db=2")
    wait_advice(lab, "shop_db", "the scale-in waits for member shop_db.1")
    shown = lab.get(1, '/tasks?filters={"service":["shop_db"],"_up-to-date":["true"]}')
    assert sum(t["DesiredState"] == t["Status"]["State"] == "running" for t in shown) == 3

    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.slots.skip=1", "shop_db")
    command = "meshctl service update --label-add mesh.slots.skip=1 side"
    wait_advice(lab, "shop_db", command)
    lab.meshctl(1, *command.split()[1:])
    assert [t["Slot"] for t in lab.wait_running("side", 1)] == [2]
    assert "does not skip" not in lab.meshctl(1, "why", "shop_db", rc=None).stdout


@pytest.mark.long
def test_a_member_on_other_ports_needs_them_named(lab: Lab) -> None:
    """The new program opens one port at once, as an exporter of metrics does, and never the old one."""
    def stack(port: int, labels: dict[str, str] | None = None) -> dict[str, object]:
        return {"services": {"db": member(2, labels, environment={"PORT": str(port)})}}

    deploy(lab, stack(2379))
    old = {t["ID"] for t in members(lab, 2)}
    wait_for(lambda: all(t.get("Listens") for t in lab.get(1, "/_mesh/services/shop_db")["Tasks"]), 20, "the leader to know their ports")
    said = deploy(lab, stack(9100), "--detach=false", "--wait-timeout", "10s", rc=1)
    assert "listen on port 2379" in said
    assert len(old & {t["ID"] for t in lab.running("shop_db")}) == 1

    wait_advice(lab, "shop_db", 'mesh.stateful.ports: "9100"')
    deploy(lab, stack(9100, {"mesh.stateful.ports": "9100"}))
    assert not old & {t["ID"] for t in members(lab, 2)}


@pytest.mark.long
def test_a_member_that_is_healthy_before_it_listens_is_awaited(lab: Lab) -> None:
    def stack(delay_ms: int) -> dict[str, object]:
        return {"services": {"db": member(2, environment={"LISTEN_DELAY_MS": str(delay_ms)}, healthcheck={"test": "true", "interval": "200ms"})}}

    def listening() -> int:
        return sum(bool(t.get("Listens")) for t in lab.get(1, "/_mesh/services/shop_db")["Tasks"] if t["DesiredState"] == "running")

    def updated() -> bool:
        counts.add(listening())
        return bool(lab.get(1, "/services/shop_db").get("UpdateStatus", {}).get("State") == "completed")

    counts: set[int] = set()
    deploy(lab, stack(0))
    wait_for(lambda: listening() == 2, 20, "the leader to know their ports")
    deploy(lab, stack(4000), "--detach")
    wait_for(updated, 40, "the update")
    assert min(counts) == 1 and listening() == 2


@pytest.mark.long
@pytest.mark.parametrize("flags", [(), ("--network", "host", "--replicas-max-per-node", "1")], ids=["local", "host"])
def test_a_member_without_an_overlay_is_awaited_at_its_high_port(lab: Lab, flags: tuple[str, ...]) -> None:
    """The program opens a port for metrics at once, and its own later."""
    def listening() -> int:
        tasks = lab.get(1, "/_mesh/services/shop_db")["Tasks"]
        return sum("61051/tcp" in t.get("Listens", []) for t in tasks if t["DesiredState"] == "running")

    def updated() -> bool:
        counts.add(listening())
        return bool(lab.get(1, "/services/shop_db").get("UpdateStatus", {}).get("State") == "completed")

    counts: set[int] = set()
    lab.meshctl(1, "service", "create", "-d", "--name", "shop_db", "--replicas", "2", *MEMBER, *flags, IMAGE,
                "sh", "-c", "PORT=9100 LISTEN_DELAY_MS=0 echo-server & PORT=61051 exec echo-server")
    wait_for(lambda: listening() == 2, 20, "the leader to know their ports")
    lab.meshctl(1, "service", "update", "-d", "--env-add", "LISTEN_DELAY_MS=7000", "shop_db")
    wait_for(updated, 25, "the update")
    assert min(counts) == 1 and listening() == 2


@pytest.mark.long
def test_a_deploy_mends_a_member_that_its_dependency_waits_for(lab: Lab) -> None:
    def stack(version: str, check: str) -> dict[str, object]:
        healthy = {"test": "true", "interval": "1s"}
        return {"services": {"db": member(environment={"V": version}, healthcheck=healthy),
                             "queue": member(hostname="queue", healthcheck={"test": check, "interval": "1s", "retries": 1000},
                                             depends_on={"db": {"condition": "service_healthy"}})}}

    deploy(lab, stack("1", "true"))
    deploy(lab, stack("1", "false"), "--detach")
    wait_for(lambda: not lab.running("shop_queue"), 20, "the queue to be down")
    deploy(lab, stack("2", "true"), "--detach=false", "--wait-timeout", "30s")


def test_a_deploy_names_its_groups_and_needs_a_ready_task(lab: Lab) -> None:
    services = {"a": member(hostname="a"), "b": member(hostname="b"), "c": member(hostname="c", image="mesh-demo:2", labels={"mesh.stateful.group": "c"}),
                "d": member(hostname="d", image="127.0.0.1:1/other:1")}
    said = deploy(lab, {"services": services}, "--detach")
    assert "note: shop_a, shop_b, shop_d are one group" in said and "note: shop_c" not in said

    web = {"image": IMAGE, "stop_grace_period": "1s", "deploy": {"update_config": {"monitor": "1ms"}, "labels": {"mesh.ready": "false"}}}
    assert "no task is ready" in deploy(lab, {"services": {"web": web}}, "--detach=false", "--wait-timeout", "3s", rc=1)
