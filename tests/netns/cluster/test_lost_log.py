# SPDX-License-Identifier: GPL-2.0-or-later
"""A manager loses its log, with real files. tests/sim/test_managers.c has the schedules."""
import glob
import os
import shutil
from typing import Any

import pytest
from meshlab import MESHD, wait_for

pytestmark = pytest.mark.any_plane


def write(lab: Any, k: int, name: str) -> None:
    assert lab.raw(k, "POST", "/configs/create", {"Name": name, "Data": "eA=="})[0] == 201


def names(lab: Any, k: int) -> set[str]:
    status, configs = lab.raw(k, "GET", "/configs")
    return {c["Spec"]["Name"] for c in configs} if status == 200 else set()


def newest_segment(lab: Any, k: int) -> str:
    return str(max(glob.glob(lab.state(k) + "/raft/wal-*.log")))


def test_one_of_three_joins_again(fresh_lab: Any) -> None:
    """MESHD_BEFORE can name the last release for the other two. With autolock, data.key has the manager's certificate."""
    lab = fresh_lab(nodes=3, managers=3, images=False, env={"MESHD": os.environ.get("MESHD_BEFORE", MESHD)})
    lab.env["MESHD"] = MESHD
    lab.verb("stop", 3)
    lab.verb("start", 3)
    for how in "removed", "cut", "damaged", "locked":
        if how == "locked":
            lab.meshctl(1, "swarm", "update", "--autolock=true")
        write(lab, 3, how)
        since = lab.log_sizes()
        lab.verb("kill", 3)
        if how == "removed":
            shutil.rmtree(lab.state(3) + "/raft")
        elif how == "cut":
            os.truncate(newest_segment(lab, 3), 40)
        else:
            os.truncate(lab.state(3) + "/identity/data.key", 0)
        lab.verb("start", 3)
        if how == "locked":
            assert "node demote" in lab.log(3, since[3])
            lab.meshctl(1, "node", "demote", "n3")
        wait_for(lambda: "this node is a worker now" in lab.log(3, since[3]), 30, "n3 to give up its id")
        if how == "locked":
            lab.meshctl(1, "node", "promote", "n3")
        wait_for(lambda: how in names(lab, 3), 30, "n3 to catch up")
        assert how == "locked" or "gone or shorter" in lab.log(3, since[3])
        wait_for(lambda: lab.get(1, "/nodes/n3")["ManagerStatus"]["Reachability"] == "reachable", 30, "n3 to be reachable")
    wait_for(lambda: sum(lab.log(k).count("a manager goes") for k in lab.nodes) >= 4, 30, "the former ids to be removed")
    write(lab, 3, "after-the-removal")  # the line is logged before the removal is committed
    lab.verb("kill", 1)
    write(lab, 3, "with-its-vote")


def test_the_only_manager_says_so(fresh_lab: Any, tmp_path: Any) -> None:
    lab = fresh_lab(nodes=1, images=False)
    write(lab, 1, "old")
    shutil.copytree(lab.state(1) + "/raft", tmp_path / "raft")
    write(lab, 1, "new")
    lab.verb("kill", 1)
    shutil.copytree(tmp_path / "raft", lab.state(1) + "/raft", dirs_exist_ok=True)
    lab.verb("start", 1)
    assert "gone or shorter" in lab.get(1, "/info")["Swarm"]["Error"]
    assert "--accept-data-loss" in lab.meshctl(1, "swarm", "init", "--force-new-cluster", rc=1).stderr
    lab.meshctl(1, "swarm", "init", "--force-new-cluster", "--accept-data-loss")
    lab.verb("kill", 1)
    lab.verb("start", 1)
    assert names(lab, 1) == {"old"}
