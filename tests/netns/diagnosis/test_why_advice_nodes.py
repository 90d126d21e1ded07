# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises for what a node lacks."""
import os
import re
import shlex
import shutil
from pathlib import Path
from typing import Any

import pytest
from advice import advised, after, filled, in_sentence, obey, run, start, variant, wait_well
from meshlab import IMAGE, MESHCTL, wait_for

pytestmark = pytest.mark.long


@pytest.fixture
def one(fresh_lab: Any) -> Any:
    return fresh_lab(nodes=1, plane="nft")


def restart_after(lab: Any, script: str, k: int = 1) -> None:
    """Starts the node again, in a mount namespace of its own that the script has changed."""
    lab.verb("stop", k)
    lab.run(["unshare", "-m", "sh", "-c", f'{script} && "$0" lab start --name {lab.name} n{k}', MESHCTL])
    lab.wait_nodes()


def test_advice_removes_a_lost_manager(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=3, managers=3, images=False, plane="nft")
    lab.verb("kill", 3)
    for command in advised(lab, "n3", "down", "meshctl"):
        run(lab, *shlex.split(command))
    assert len(lab.get(1, "/nodes")) == 2 and lab.get(1, "/_mesh/why")["Well"]


def test_advice_activates_a_node(one: Any) -> None:
    one.meshctl(1, "node", "update", "--availability", "pause", "n1")
    start(one, "app", "IMG")
    obey(one, "n1", "availability")
    wait_well(one, "app")


def test_advice_keeps_a_task_where_its_folder_is(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    restart_after(lab, f"mount -t tmpfs own {tmp_path} && mkdir {tmp_path}/data && echo page >{tmp_path}/data/index", 2)
    start(lab, "app", f"--replicas 2 --mount type=bind,src={tmp_path}/data,dst=/d IMG")
    obey(lab, "app", "mount", "--constraint-add", NODE="n2")
    wait_well(lab, "app")


def test_advice_removes_a_limit_without_its_controller(one: Any, tmp_path: Path) -> None:
    listed = "/sys/fs/cgroup/cgroup.controllers"
    restart_after(one, f"sed s/pids// {listed} >{tmp_path}/list && mount --bind {tmp_path}/list {listed}" if os.path.exists(listed) else
                  f"mount --bind {tmp_path} /sys/fs/cgroup/pids")
    start(one, "app", "--limit-pids 50 IMG")
    obey(one, "app", "limits")
    wait_well(one, "app")


def test_advice_removes_a_ulimit_that_the_runtime_may_not_set(fresh_lab: Any, tmp_path: Path) -> None:
    runtime = tmp_path / "crun"
    runtime.write_text('#!/bin/sh\nexec prlimit --nofile=500 setpriv --bounding-set -sys_resource crun "$@"\n')
    runtime.chmod(0o755)
    lab = fresh_lab(nodes=1, plane="nft", env={"MESHD_RUNTIME": str(runtime)})
    start(lab, "app", "--ulimit nofile=1000 IMG")
    obey(lab, "app", "ulimit", "--ulimit-rm", NAME="nofile")
    wait_well(lab, "app")


def test_advice_reserves_memory(one: Any, tmp_path: Path) -> None:
    """The nodes of a lab share their memory, so a limit that the spec does not have stands for a full node."""
    start(one, "app", f"--mount type=bind,src={tmp_path},dst=/d " + after("until test -e /d/go; do sleep 0.1; done; dd if=/dev/zero of=/dev/null bs=64M count=1"))
    pid = one.wait_running("app", 1)[0]["Status"]["ContainerStatus"]["PID"]
    groups = dict(line.split(":", 2)[1:] for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    Path(f"/sys/fs/cgroup/memory{groups['memory']}/memory.limit_in_bytes" if "memory" in groups else f"/sys/fs/cgroup{groups['']}/memory.max").write_text("16M")
    (tmp_path / "go").touch()
    obey(one, "app", "memory", "--reserve-memory", SIZE="80M")
    wait_well(one, "app", "sleep")


@pytest.mark.parametrize("cause", ["placement", "disk"])
def test_advice_makes_room_on_a_disk(fresh_lab: Any, tmp_path: Path, cause: str) -> None:
    """An unused image leaves too little room for any task, or for the pull of another image."""
    lab = fresh_lab(nodes=1, plane="nft", env={"MESHD_MIN_FREE": "70MB" if cause == "placement" else "0"})
    restart_after(lab, f"cp -a {lab.state(1)} {tmp_path}/state && mount -t tmpfs -o size=200m disk {lab.state(1)} && cp -a {tmp_path}/state/. {lab.state(1)}")
    image = lab.registry(1, str(tmp_path), "app:1")
    for to in f"docker-archive:{tmp_path}/old.tar:old:1", f"docker://{image}":
        variant(lab, tmp_path, to, app=os.urandom(40 << 20))
    lab.meshctl(1, "load", "-i", f"{tmp_path}/old.tar")
    disk = f"/proc/{lab.pid(1)}/root{lab.state(1)}"
    Path(disk, "other").write_bytes(bytes(max(0, shutil.disk_usage(disk).free - ((50 if cause == "placement" else 65) << 20))))
    if cause == "placement":
        wait_for(lambda: "full" in lab.meshctl(1, "node", "ls").stdout.lower(), 60, "the node to say it", every=0.5)
    start(lab, "app", f"--restart-delay 3s {image if cause == 'disk' else IMAGE}")
    obey(lab, "app", cause, "prune")
    wait_well(lab, "app")


def test_advice_frees_the_lan_address_of_a_lost_node(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    lab.meshctl(1, "network", "create", "-d", "macvlan", "--scope", "swarm", "--subnet", "198.51.100.0/24", "--ip-range", "198.51.100.53/32", "-o", "parent=eth0", "lan")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    lab.create("--name", "app", "--network", "lan", IMAGE)
    lab.meshctl(1, "node", "update", "--availability", "active", "n1")
    lab.verb("cut", 2)
    obey(lab, "app", "addresses", "node rm")
    wait_well(lab, "app")


def test_advice_ends_the_wait_for_a_volume(fresh_lab: Any) -> None:
    """These commands stand in the sentence of the remedy."""
    lab = fresh_lab(nodes=2, plane="nft")
    start(lab, "db", "--constraint node.hostname==n2 --mount src=data,dst=/d " + after("echo row >>/d/rows"))
    wait_well(lab, "db", "sleep")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n2")
    lab.meshctl(1, "service", "update", "-d", "--force", "--constraint-rm", "node.hostname==n2", "--constraint-add", "node.hostname==n1", "db")
    mend = in_sentence(lab, "db", "meshctl volume move .*")
    assert "forget" not in mend, "the data is still there"
    run(lab, *filled(re.findall(r"meshctl volume move [\w ]+", mend)[0], {"NODE": "n1"}))
    lab.meshctl(1, "service", "scale", "-d", "db=1")
    wait_well(lab, "db", "sleep")
    assert lab.exec(lab.running("db")[0], "cat", "/d/rows").stdout.count("row") == 2


def test_advice_goes_on_with_an_old_copy(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n2")
    start(lab, "db", "--mount src=data,dst=/d " + after("echo row >>/d/rows"))
    wait_well(lab, "db", "sleep")
    lab.meshctl(1, "node", "update", "--availability", "active", "n2")
    lab.meshctl(1, "volume", "move", "data", "n2")
    lab.meshctl(2, "swarm", "leave")
    run(lab, *in_sentence(lab, "db", r"meshctl volume forget \w+").split())
    run(lab, *in_sentence(lab, "db", r"meshctl volume use \w+ \w+").split())
    wait_well(lab, "db", "sleep")
    assert lab.exec(lab.running("db")[0], "cat", "/d/rows").stdout.count("row") == 2


def test_advice_gives_a_job_its_times_back(one: Any, tmp_path: Path) -> None:
    start(one, "job", "--mode replicated-job -l 'mesh.cron=* * * * *' -l mesh.cron.zone=Europe/Berlin IMG true")
    restart_after(one, f"mount --bind {tmp_path} /usr/share/zoneinfo")
    wait_for(lambda: one.meshctl(1, "why", "job", rc=1), 90, "the job's next time", every=1)
    obey(one, "job", "schedule")
    wait_for(lambda: "the job runs next in" in one.meshctl(1, "why", "job").stdout, 20, "a next time", every=0.5)


def test_advice_runs_a_job_that_missed_its_time(one: Any, tmp_path: Path) -> None:
    start(one, "job", f"--mode replicated-job -l 'mesh.cron=* * * * *' -l mesh.cron.now=true --mount type=bind,src={tmp_path},dst=/d IMG sh -c '! mkdir /d/first || sleep 1000'")
    wait_for(lambda: "missed its time" in one.meshctl(1, "why", "job", rc=None).stdout, 90, "the job's next time", every=1)
    assert "still goes on" in one.meshctl(1, "why", "job", rc=1).stdout
    obey(one, "job", "schedule")
    wait_for(lambda: "complete" in [t["Status"]["State"] for t in one.tasks("job")] and "missed" not in one.meshctl(1, "why", "job", rc=None).stdout, 20, "a run", every=0.5)
