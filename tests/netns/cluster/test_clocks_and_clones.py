# SPDX-License-Identifier: GPL-2.0-or-later
"""Daemons with wrong clocks, two machines with one identity, and a job that ends after its backup."""
import glob
import re
import subprocess
from pathlib import Path
from typing import Callable

import pytest

from meshlab import IMAGE, MESHD, Lab, wait_for

pytestmark = pytest.mark.any_plane

Labs = Callable[..., Lab]


def restart(lab: Lab, k: int, folder: Path, offset: str = "") -> None:
    """The daemon starts again, with a clock that is off by offset ("+100d")."""
    found = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not found:
        pytest.skip("no libfaketime")
    wrapper = folder / "meshd"
    wrapper.write_text(f"#!/bin/sh\nLD_PRELOAD={found[0]} FAKETIME={offset} FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 "
                       f'exec {MESHD} "$@"\n')
    wrapper.chmod(0o755)
    lab.verb("stop", k)
    lab.env["MESHD"] = str(wrapper) if offset else MESHD
    lab.verb("start", k)
    lab.env["MESHD"] = MESHD


def error(lab: Lab, k: int) -> str:
    return str(lab.get(k, "/info")["Swarm"]["Error"])


def wait_connected(lab: Lab, since: int, *nodes: int) -> None:
    wait_for(lambda: all(f"hostname=n{k} addr" in lab.log(1)[since:] for k in nodes), 20, "the nodes to connect")


@pytest.mark.parametrize("offset", ["+100d", "-3650d"])
def test_a_manager_with_a_wrong_clock(fresh_lab: Labs, tmp_path: Path, offset: str) -> None:
    lab = fresh_lab(nodes=2, images=False)
    restart(lab, 1, tmp_path, offset)
    wait_for(lambda: "set the clock" in error(lab, 2), 20, "n2 to name the clock")
    lab.verb("stop", 2)
    restart(lab, 1, tmp_path)
    since = len(lab.log(1))
    lab.verb("start", 2)
    wait_connected(lab, since, 2)


def test_a_worker_with_a_certificate_from_the_future(fresh_lab: Labs, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2, images=False)
    restart(lab, 2, tmp_path, "+60d")
    wait_for(lambda: "ahead of the manager's" in lab.meshctl(1, "doctor", rc=None).stdout, 20, "doctor to name the clock")
    lab.verb("stop", 2)
    restart(lab, 1, tmp_path, "+60d")
    since = len(lab.log(2))
    restart(lab, 2, tmp_path, "+60d")
    wait_for(lambda: "certificate renewed" in lab.log(2)[since:], 20, "n2 to renew")
    lab.verb("stop", 2)
    restart(lab, 1, tmp_path)
    since = len(lab.log(1))
    lab.verb("start", 2)
    wait_connected(lab, since, 2)


def test_three_managers_that_were_all_ahead(fresh_lab: Labs, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, managers=3, images=False)
    nodes = (1, 2, 3)

    def restart_all(offset: str, said: str) -> None:
        for k in nodes:
            lab.verb("stop", k)
        since = {k: len(lab.log(k)) for k in nodes}
        for k in nodes:
            restart(lab, k, tmp_path, offset)
        wait_for(lambda: all(re.search(said, lab.log(k, since[k])) for k in nodes), 20, f"all to say '{said}'")

    restart_all("+100d", "meshd is up")
    restart_all("+60d", "certificate renewed")
    restart_all("", "it has a new one|certificate renewed")  # a manager signs its own, unless the leader is faster
    for k in nodes:
        wait_for(lambda: [n["Status"]["State"] for n in lab.get(k, "/nodes")] == ["ready"] * 3, 20, "all to be ready")


def test_a_clone_is_refused_and_may_leave(fresh_lab: Labs) -> None:
    lab = fresh_lab(nodes=3, images=False)
    lab.meshctl(3, "swarm", "leave")
    lab.verb("stop", 3)
    subprocess.run(["cp", "-a", f"{lab.state(2)}/swarm", f"{lab.state(2)}/identity", lab.state(3)], check=True)
    since = len(lab.log(2))
    lab.verb("start", 3)
    said = f"the one at {lab.addr(2)} keeps its place, its clone at {lab.addr(3)} is refused"
    wait_for(lambda: said in error(lab, 3), 20, "n3 to say that it is a clone")
    assert said in lab.log(1) and said in lab.log(3) and said in lab.meshctl(1, "doctor", rc=None).stdout
    lab.meshctl(3, "swarm", "leave")
    assert "lost the manager" not in lab.log(2)[since:]


def test_a_restored_job_does_not_run_again(fresh_lab: Labs, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1)
    (tmp_path / "pass").write_text("correct horse battery\n")
    backup = ("--passphrase-file", str(tmp_path / "pass"), str(tmp_path / "backup"))
    task = lab.create("--name", "job", "--mode", "replicated-job", IMAGE, n=1)[0]
    lab.meshctl(1, "swarm", "backup", *backup)
    lab.meshctl(1, "swarm", "leave", "--force")
    wait_for(lambda: not glob.glob(f"{lab.state(1)}/tasks/*"), 20, "the node to forget the task")
    lab.meshctl(1, "swarm", "restore", "--advertise-addr", lab.addr(1), *backup)
    wait_for(lambda: lab.tasks("job")[0]["DesiredState"] == "shutdown", 20, "the task to be given up")
    assert [(t["ID"], t["Status"]["State"]) for t in lab.tasks("job")] == [(task["ID"], "orphaned")]
    assert "outcome unknown" in lab.tasks("job")[0]["Status"]["Err"]


def test_a_clone_of_a_manager_stops_managing(fresh_lab: Labs) -> None:
    lab = fresh_lab(nodes=4, managers=3, images=False)
    lab.meshctl(4, "swarm", "leave")
    lab.verb("stop", 4)
    subprocess.run(["cp", "-a", *(f"{lab.state(2)}/{name}" for name in ("swarm", "identity", "raft")), lab.state(4)], check=True)
    lab.verb("start", 4)
    wait_for(lambda: f"its clone at {lab.addr(4)} is refused" in error(lab, 4), 20, "n4 to say that it is a clone")
    assert not lab.get(4, "/info")["Swarm"]["ControlAvailable"]
    lab.meshctl(4, "swarm", "leave", "--force")
    original = {"Reachability": "reachable", "Addr": f"{lab.addr(2)}:2377"}
    wait_for(lambda: any(original.items() <= n.get("ManagerStatus", {}).items() for n in lab.get(2, "/nodes")), 20, "n2 to manage")
