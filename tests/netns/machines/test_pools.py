# SPDX-License-Identifier: GPL-2.0-or-later
"""Pools of machines, with the driver lab. Machines have 1 GiB, so each takes one task of a service that reserves 600 MiB."""
import json
import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, PATIENCE, SLOW, Lab, wait_for

Fresh = Callable[..., Lab]
IN_POOL = ("--constraint", "node.labels.mesh.machine.pool==p")
LARGE = (*IN_POOL, "--reserve-memory", "600m")


def pool(lab: Lab, *args: str, k: int = 1, rc: int = 0) -> Any:
    return lab.meshctl(k, "machine", "pool", *args, rc=rc, timeout=120)


def create(lab: Lab, *args: str, driver: str = "lab", rc: int = 0) -> Any:
    return pool(lab, "create", "p", "--driver", driver, "--driver-opt", "memory=1g", *args, rc=rc)


def machines(lab: Lab, k: int = 1) -> dict[str, dict[str, str]]:
    return {m["Name"]: m for m in map(json.loads, pool(lab, "ps", "--format", "json", k=k).stdout.splitlines())}


def paid(lab: Lab) -> dict[str, str]:
    """The sockets of the machines that exist, by their names."""
    return {row["name"]: row["socket"] for row in lab.ls() if row["name"].startswith("p-")}


def on(lab: Lab, machine: str, *args: str) -> str:
    return str(lab.meshctl(0, "-H", "unix://" + paid(lab)[machine], *args).stdout)


def wait_reason(lab: Lab, machine: str, words: str) -> None:
    wait_for(lambda: words in machines(lab)[machine]["Reason"], 40, f"{machine} to stay because {words}", 0.2)


def follow_advice(lab: Lab, subject: list[str], words: str) -> None:
    """Runs what why advises about pools."""
    def advised() -> list[str]:
        out = lab.meshctl(1, "why", *subject, rc=None).stdout
        return re.findall(r"meshctl (machine pool .*)", out) if words in " ".join(out.split()) else []
    lab.meshctl(1, *wait_for(advised, 40, f"why to say {words}", 0.3)[0].replace(" N ", " 3 ").split(), timeout=120)


def clients(lab: Lab, port: int = 8080) -> Any:
    lab.wait_published(port)
    return lab.load(f"{lab.addr(1)}:{port}", args=["--rate", "40", "--path", "/slow?ms=100", "--timeout", str(5 * SLOW * PATIENCE)])


def wrapped(folder: Path, script: str) -> dict[str, str]:
    """The environment with a driver "wrapped": the script, in which $lab is the driver lab."""
    file = folder / "mesh-machine-wrapped"
    file.write_text(f"#!/bin/sh\nlab={os.path.dirname(os.path.abspath(MESHCTL))}/mesh-machine-lab\ncd {folder}\n{script}\n")
    file.chmod(0o755)
    return {"PATH": f"{folder}:{os.environ['PATH']}"}


@pytest.mark.parametrize("plane,ipv6", [("nft", False), pytest.param("ebpf", True, marks=pytest.mark.long)])
def test_machines_come_and_go_without_a_lost_request(fresh_lab: Fresh, plane: str, ipv6: bool) -> None:
    lab = fresh_lab(nodes=1, plane=plane, ipv6=ipv6)
    assert "no pool was created" in create(lab, "--max", "1", "--driver-opt", "colour=red", rc=1).stderr
    create(lab, "--max", "1", "--down", "1s", "--label", "tier=front")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    lab.meshctl(1, "service", "create", "-d", "--name", "web", "--replicas", "2", "--reserve-memory", "600m", "-p", "8080:8000",
                "-e", "LISTEN_DELAY_MS=300", IMAGE)
    follow_advice(lab, ["web"], "service web needs room, but the pool has its maximum")
    lab.wait_running("web", 2, timeout=90)
    assert len(paid(lab)) == 2 and all(lab.get(1, f"/nodes/{name}")["Spec"]["Labels"]["tier"] == "front" for name in paid(lab))
    assert b'mesh_pool_machines{pool="p",state="ready"} 2' in lab.get(1, "/metrics")
    load = clients(lab)
    lab.meshctl(1, "node", "update", "--availability", "active", "n1")
    wait_for(lambda: not machines(lab), 90, "the machines to go", 0.2)
    assert load.stop()["failed"] == []
    assert not paid(lab) and len(lab.get(1, "/nodes")) == 1
    events = lab.meshctl(1, "events", "--since", "10m", "--until", "0s", "--filter", "type=pool").stdout
    assert events.count("state=creating") == 2
    pool(lab, "rm", "p")
    assert lab.get(1, "/_mesh/pools") == []


def test_the_files_of_a_sleeping_service_and_a_silent_disk_keep_their_machine(fresh_lab: Fresh, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "1s")
    create(lab, "--max", "1", "--down", "1s")
    lab.create("--name", "wiki", *IN_POOL, "--stop-signal", "KILL", "--mount", f"type=bind,src={tmp_path},dst=/data", IMAGE)
    [name] = paid(lab)
    (tmp_path / "page").touch()
    lab.meshctl(1, "service", "scale", "wiki=0")
    wait_reason(lab, name, f"service wiki has left files in {tmp_path}")
    lab.meshctl(1, "service", "rm", "wiki")
    pool(lab, "update", "--min", "1", "p")
    lab.meshctl(0, "lab", "cut", "--name", lab.name, name)
    wait_for(lambda: machines(lab)[name]["State"] == "down", 40, "the machine to be down", 0.2)
    assert "--force deletes it with its disk" in pool(lab, "evict", name, rc=1).stderr and name in paid(lab)


@pytest.mark.long
def test_a_leader_dies_before_the_provider_answers(fresh_lab: Fresh, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, managers=3, plane="nft", env=wrapped(tmp_path, '$lab "$1" || exit; [ "$1" != create ] || ! mkdir once || sleep 600'))
    create(lab, "--max", "1", "--replace-after", "1s", driver="wrapped")
    lab.meshctl(1, "service", "create", "-d", "--name", "web", "--replicas", "3", *LARGE, IMAGE)
    wait_for((tmp_path / "once").exists, 60, "the first machine")
    [first] = paid(lab)
    [leader] = [int(n["Description"]["Hostname"][1:]) for n in lab.get(1, "/nodes") if n["ManagerStatus"].get("Leader")]
    lab.verb("kill", leader)
    k = leader % 3 + 1
    wait_for(lambda: lab.raw(k, "GET", "/tasks")[0] == 200 and lab.running("web", k), 90, "a task")
    assert list(paid(lab)) == list(machines(lab, k)) == [first]
    lab.meshctl(0, "lab", "cut", "--name", lab.name, first)
    wait_for(lambda: [m for m in machines(lab, k).values() if m["Name"] != first and m["State"] == "ready"], 120, "a replacement", 0.3)
    assert len(paid(lab)) == 1
    wait_for(lambda: lab.running("web", k), 60, "a task on the replacement")


def refused(fresh_lab: Fresh, tmp_path: Path) -> tuple[Lab, str, str]:
    """Makes a pool whose provider quotes the token in a refusal, until the file "raised" exists. Returns the token too, and what the commands said."""
    token = "made-up$token-0123456789"
    script = f'[ "$TOKEN" = \'{token}\' ] || exit 3; [ "$1" != create ] || [ -e raised ] || {{ echo "quota of $TOKEN" >&2; exit 3; }}; exec $lab "$1"'
    lab = fresh_lab(nodes=1, plane="nft", env=wrapped(tmp_path, script))
    lab.meshctl(1, "secret", "create", "bare", "-", stdin=token)
    lab.meshctl(1, "secret", "create", "cloud", "-", stdin=f'export TOKEN="{token}"\r\nZONE=a #b\r\n')
    said = create(lab, "--max", "2", "--credentials-secret", "bare", driver="wrapped", rc=1).stderr
    assert "must have lines NAME=VALUE" in said
    said += create(lab, "--min", "1", "--max", "2", "--credentials-secret", "cloud", driver="wrapped", rc=1).stderr
    return lab, token, said


def test_nobody_sees_or_removes_the_credentials(fresh_lab: Fresh, tmp_path: Path) -> None:
    lab, token, said = refused(fresh_lab, tmp_path)
    assert "keeps trying: on n1" in said and "quota of ***" in said and "backing off" in pool(lab, "ls").stdout
    assert "secret cloud: line 2: a # after a blank" in said
    seen = said + pool(lab, "inspect", "p").stdout + lab.log(1)
    assert token not in seen and "PRIVATE KEY" not in seen
    assert "in use by pool p" in lab.meshctl(1, "secret", "rm", "cloud", rc=1).stderr


@pytest.mark.long
def test_a_provider_that_refuses(fresh_lab: Fresh, tmp_path: Path) -> None:
    lab, _, _ = refused(fresh_lab, tmp_path)
    wait_for(lambda: lab.get(1, "/_mesh/pools/p")["Failures"] >= 3, 90, "a long backoff", 0.5)
    (tmp_path / "raised").touch()
    follow_advice(lab, [], "pool p gets no machine")
    [first] = paid(lab)
    pool(lab, "update", "--pause", "p")
    lab.meshctl(1, "node", "rm", "--force", first)
    lab.meshctl(1, "service", "create", "-d", "--name", "web", *LARGE, IMAGE)
    follow_advice(lab, ["web"], "pool p does not follow the load")
    lab.wait_running("web", 1)
    follow_advice(lab, [], f"machine {first} is paid for and does no work")
    assert first not in paid(lab)
    lab.meshctl(1, "why")


@pytest.mark.long
def test_data_keeps_a_machine_and_moves_before_it_goes(fresh_lab: Fresh) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    create(lab, "--max", "2", "--down", "1s")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    lab.create("--name", "db", "--mount", "type=volume,source=rows,target=/data", IMAGE)
    [name] = paid(lab)
    on(lab, name, "exec", on(lab, name, "ps", "-q").strip(), "sh", "-c", "echo kept >/data/row")
    on(lab, name, "run", "-d", "--name", "by-hand", IMAGE)
    lab.meshctl(1, "node", "update", "--availability", "active", "n1")
    wait_reason(lab, name, "it has data of volume rows")
    pool(lab, "evict", "--detach", name)
    wait_reason(lab, name, "it has the standalone container by-hand")
    on(lab, name, "rm", "-f", "by-hand")
    wait_for(lambda: not paid(lab), 60, "the machine to go", 0.2)
    assert lab.exec(lab.wait_running("db", 1)[0], "cat", "/data/row").stdout == "kept\n"


@pytest.mark.long
def test_a_pod_behind_a_split_changes_its_machine_and_sleep_frees_one(fresh_lab: Fresh) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    create(lab, "--max", "3", "--down", "1s")
    in_pool = {"placement": {"constraints": [IN_POOL[1]]}, "labels": {"mesh.pod": "shop"}}
    stack = json.dumps({"services": {
        "front": {"image": IMAGE, "ports": ["8080:8000"], "deploy": {"replicas": 0, "labels": {"mesh.split": "web=100"}}},
        "web": {"image": IMAGE, "ports": ["8081:8000"], "deploy": in_pool},
        "side": {"image": IMAGE, "environment": {"PORT": "8001", "LISTEN_DELAY_MS": "2000"}, "ports": ["8082:8001"], "deploy": in_pool}}})
    for _ in range(2):
        lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", "shop", stdin=stack)
    [first] = paid(lab)
    loads = [clients(lab), clients(lab, 8082)]
    pool(lab, "evict", first)
    assert [load.stop()["failed"] for load in loads] == [[], []] and len(paid(lab)) == 1
    lab.meshctl(1, "stack", "rm", "shop")
    lab.create("--name", "rare", *IN_POOL, "-p", "8090:8000", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=3s", IMAGE)
    wait_for(lambda: not machines(lab), 90, "the machine of a sleeping service to go", 0.2)
    lab.curl(f"http://{lab.at(1)}:8090/", m=40)
    assert len(paid(lab)) == 1
