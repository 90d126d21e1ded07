# SPDX-License-Identifier: GPL-2.0-or-later
"""The tasks of a member follow each other at one address. tests/sim/members.h checks that under faults.

    n1 (manager)    n2    n3        Each node has a client on the overlay.
"""
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from services import addresses, on_node, overlay, vip

Task = dict[str, Any]
STATEFUL = ["--label", "mesh.stateful=true"]
DB = ["--name", "db", "--network", "peers", "--restart-delay", "0s", "--stop-grace-period", "1s", "--update-monitor", "1ms"]


def start_clients(lab: Lab, n: int = 3) -> list[Task]:
    overlay(lab, "peers", "--ipv6")
    return list(lab.create("--name", "client", "--mode", "global", "--network", "peers", "--label", "mesh.replace.after=never", IMAGE, n=n))


def successor(lab: Lab, *earlier: Task) -> Task:
    """Waits for the next task, which must have the same addresses."""
    known = [t["ID"] for t in earlier]
    task: Task = wait_for(lambda: [t for t in lab.running("db") if t["ID"] not in known], 60, "the next task")[0]
    lab.wait_known([task])
    assert addresses(task, "peers") == addresses(earlier[0], "peers")
    return task


def assert_reached(lab: Lab, clients: list[Task], task: Task) -> None:
    targets = [*addresses(task, "peers"), vip(lab, "db", "peers")]
    script = f"for a in {' '.join(targets)}; do printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 4 $a 8000; done"
    for client in clients:
        assert lab.exec(client, "sh", "-c", script).stdout.count("self=") == 3


def move(lab: Lab, source: int, target: int) -> None:
    lab.meshctl(1, "service", "update", "-d", "--constraint-rm", f"node.hostname==n{source}", "--constraint-add", f"node.hostname==n{target}", "db")


@pytest.mark.parametrize("lab", ["ebpf", "nft", "mixed"], indirect=True)
def test_a_member_is_reached_at_one_address_wherever_it_runs(lab: Lab) -> None:
    clients = start_clients(lab)
    task, = lab.create(*DB, *on_node(2), "-p", "8461:8000", IMAGE)
    assert_reached(lab, clients, task)

    events: list[Callable[[], object]] = [
        lambda: lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.stateful=true", "db"),
        lambda: move(lab, 2, 3),
        lambda: lab.meshctl(3, "kill", task["Status"]["ContainerStatus"]["ContainerID"]),
        lambda: move(lab, 3, 2),
    ]
    for event in events:
        event()
        task = successor(lab, task)
        assert_reached(lab, clients, task)
        lab.curl(f"http://{lab.at(1)}:8461/")


@pytest.mark.parametrize("lab", ["ebpf", "nft", "mixed"], indirect=True)
def test_a_member_gets_its_address_again_in_the_network_of_its_pod(lab: Lab) -> None:
    clients = start_clients(lab)
    pod = ["--label", "mesh.pod=db"]
    task, = lab.create(*DB, *STATEFUL, *pod, IMAGE)
    lab.create("--name", "sidecar", "--network", "peers", *pod, "--stop-signal", "SIGKILL", IMAGE, "sleep", "100000")

    lab.meshctl(1, "service", "update", "-d", "--force", "db")
    assert_reached(lab, clients, successor(lab, task))


def test_slots_that_do_not_last_are_refused(lab: Lab) -> None:
    for flags, error in (["--mode", "replicated-job"], "no lasting slots"), (["--label", "mesh.autoscale=1-3"], "would add and remove members"):
        assert error in lab.meshctl(1, "service", "create", "-d", *STATEFUL, *flags, IMAGE, rc=None).stderr


@pytest.mark.long
@pytest.mark.parametrize("plane", [None, "nft"])
def test_a_standby_takes_the_address_and_the_lost_node_learns_that(fresh_lab: Callable[..., Lab], plane: str | None) -> None:
    lab = fresh_lab(plane=plane)
    clients = start_clients(lab)
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "2s")
    for node in "n1", "n3":
        lab.meshctl(1, "node", "update", "--availability", "pause", node)
    mount = "src=rows,dst=/d,volume-label=mesh.copies=2,volume-label=mesh.copies.every=1s,volume-label=mesh.copies.failover=auto"
    first, = lab.create(*DB, *STATEFUL, "--mount", mount, IMAGE)
    lab.exec(first, "touch", "/d/row")
    lab.meshctl(1, "node", "update", "--availability", "active", "n3")
    wait_for(Path(lab.state(3), "volumes/rows/_data/row").exists, 40, "the standby")
    wait_for(lambda: "cannot take over" not in lab.meshctl(1, "doctor", "--no-connect", rc=None).stdout, 20, "the fence")
    assert_reached(lab, clients, first)

    lab.verb("cut", 2)
    second = successor(lab, first)
    assert lab.node_number(second) == 3

    lab.verb("heal", 2)
    wait_for(lambda: lab.get(1, f"/tasks/{first['ID']}")["Status"]["State"] != "running", 60, "the frozen task to end")
    lab.wait_in_force()
    assert_reached(lab, clients, second)


@pytest.mark.any_plane
def test_a_lost_member_with_a_volume_gets_advice_that_starts_it(fresh_lab: Callable[..., Lab]) -> None:
    def advice(pattern: str) -> list[str]:
        said = lab.meshctl(1, "why", "db", rc=None).stdout
        assert re.search(pattern, said), said
        return re.findall(r"meshctl ((?:node|volume) (?:demote|rm --force|forget) \w+)", said)

    lab = fresh_lab(managers=3)
    overlay(lab, "peers")
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "1s")
    lost = 3 if lab.leader() == 2 else 2
    first, = lab.create(*DB, *STATEFUL, *on_node(lost), "--mount", "src=rows,dst=/d", IMAGE)
    lab.exec(first, "touch", "/d/row")
    lab.meshctl(1, "service", "update", "-d", "--constraint-rm", f"node.hostname==n{lost}", "db")
    lab.verb("cut", lost)

    commands = wait_for(lambda: advice("may still run"), 60, "the advice about the node")
    assert commands == [f"node demote n{lost}", f"node rm --force n{lost}"]
    for command in commands:
        lab.meshctl(1, *command.split())
    lab.meshctl(1, *wait_for(lambda: advice("volume forget"), 20, "the advice about the volume")[0].split(), stdin="y\n")
    successor(lab, first)


@pytest.mark.any_plane
def test_a_restore_keeps_the_address_and_a_lost_node_is_waited_for(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2)
    clients = [t for t in start_clients(lab, 2) if lab.node_number(t) == 2]
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "1s")
    saved, = lab.create(*DB, *STATEFUL, *on_node(2), IMAGE)
    (tmp_path / "pass").write_text("correct horse battery\n")
    backup = ("--passphrase-file", str(tmp_path / "pass"), str(tmp_path / "backup"))
    lab.meshctl(1, "swarm", "backup", *backup)

    # The backup does not know the task that has the address now.
    lab.meshctl(1, "service", "update", "-d", "--force", "db")
    unknown = successor(lab, saved)
    lab.meshctl(1, "swarm", "leave", "--force")
    lab.meshctl(1, "swarm", "restore", "--advertise-addr", lab.addr(1), *backup)
    restored = successor(lab, saved, unknown)
    assert_reached(lab, clients, restored)

    lab.verb("cut", 2)
    move(lab, 2, 1)
    wait_for(lambda: "meshctl node rm --force n2" in lab.meshctl(1, "why", "db", rc=None).stdout, 60, "the advice")
    assert [t["ID"] for t in lab.tasks("db") if t["Status"]["State"] == "running"] == [restored["ID"]]
    lab.meshctl(1, "node", "rm", "--force", "n2")
    successor(lab, restored)
