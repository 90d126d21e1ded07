# SPDX-License-Identifier: GPL-2.0-or-later
"""Volumes move between nodes while their tasks write. tests/sim/test_moves.c interrupts moves at every step; these have real files and daemons."""
import json
import os
import re
from pathlib import Path
from typing import Any

from meshlab import IMAGE, wait_for

# It counts on from the file's last line, and prints each number once that is in the file.
WRITER = "trap exit TERM; n=$(tail -n 1 /d/log); while :; do n=$((n + 1)); echo $n >>/d/log; echo $n; usleep 20000; done"


def writer(lab: Any, name: str, volume: str, *more: str) -> tuple[int, int, int]:
    """Returns the number of its node, then those of the others."""
    (task,) = lab.create("--name", name, "--mount", f"src={volume},dst=/d", *more, IMAGE, "sh", "-c", WRITER)
    here = lab.node_number(task)
    wait_for(lambda: copies(lab, volume) == {here: "in use"} and os.path.getsize(f"{data(lab, here, volume)}/log"), 20, "the first write")
    a, b = (k for k in lab.nodes if k != here)
    return here, a, b


def data(lab: Any, k: int, volume: str) -> str:
    return f"{lab.state(k)}/volumes/{volume}/_data"


def copies(lab: Any, volume: str) -> dict[int, str]:
    return {int(c["Hostname"][1:]): c["State"] for v in lab.get(1, "/_mesh/volumes")["Volumes"] if v["Name"] == volume for c in v["Copies"]}


def assert_whole(lab: Any, name: str, volume: str, k: int) -> None:
    """The task runs on node k, and no number was written twice or is missing."""
    assert lab.node_number(lab.wait_running(name, 1)[0]) == k
    printed = sorted(map(int, lab.meshctl(1, "service", "logs", "--raw", name).stdout.split()))
    with open(f"{data(lab, k, volume)}/log") as f:
        written = list(map(int, f.read().split()))
    assert written == list(range(1, len(written) + 1)) and len(set(printed)) == len(printed) and printed[-1] <= written[-1]


def test_a_volume_moves_with_its_pod_and_the_old_copy_stays(lab: Any) -> None:
    here, there, _ = writer(lab, "db", "moved", "-l", "mesh.pod=shop")
    lab.create("--name", "side", "-l", "mesh.pod=shop", IMAGE)
    assert "not found" in lab.meshctl(1, "volume", "move", "moved", "nowhere", rc=1).stderr
    assert "is not moving" in lab.meshctl(1, "volume", "move", "--cancel", "moved", rc=1).stderr
    before = lab.running("db")[0]["ID"]
    lab.meshctl(here, "run", "-d", "--name", "peek", "--network", "none", "-v", "moved:/d", IMAGE)
    refused = lab.meshctl(1, "volume", "move", "moved", f"n{there}", rc=1)
    assert "container peek" in refused.stdout + refused.stderr and lab.running("db")[0]["ID"] == before
    lab.meshctl(here, "rm", "-f", "peek")
    out = lab.meshctl(1, "volume", "move", "moved", f"n{there}").stdout
    assert f"moved: n{here} -> n{there}: done: its tasks were away for" in out and "meshctl volume prune --old\n" in out
    assert_whole(lab, "db", "moved", there)
    assert lab.node_number(lab.wait_running("side", 1)[0]) == there
    wait_for(lambda: copies(lab, "moved") == {here: "old", there: "in use"}, 20, "both copies to be reported")
    assert os.path.getsize(f"{data(lab, here, 'moved')}/log")
    assert lab.meshctl(1, "volume", "move", "moved", f"n{there}").stdout == f"moved is on n{there} already\n"
    events = lab.meshctl(1, "events", "--since", "5m", "--until", "0s", "--filter", "event=move", "--format", "json").stdout
    assert [e["Actor"]["Attributes"]["state"] for e in map(json.loads, events.splitlines()) if e["Actor"]["ID"] == "moved"][-5:] == [
        "copying", "stopping", "finishing", "starting", "done"]

    old = ("run", "--rm", "--network", "none", "-v")
    assert "is an old copy" in lab.meshctl(here, *old, "moved:/d", IMAGE, "true", rc=None).stderr
    assert lab.meshctl(here, *old, "moved:/d:ro", IMAGE, "head", "-n1", "/d/log").stdout == "1\n"

    # No container has the volume of a service without tasks.
    lab.meshctl(1, "service", "scale", "-d", "db=0")
    wait_for(lambda: not lab.tasks("db") and not [c for c in lab.get(there, "/containers/json?all=1") if "/db." in c["Names"][0]], 20, "db to go")
    assert "moved" not in lab.meshctl(there, "volume", "prune", "-af").stdout
    assert lab.meshctl(1, "volume", "prune", "-f", "--old", "moved").stdout == f"Deleted: moved on n{here}\n"
    wait_for(lambda: copies(lab, "moved") == {there: "in use"}, 20, "the old copy to go")
    assert os.path.getsize(f"{data(lab, there, 'moved')}/log")


def test_a_move_replaces_only_what_a_move_has_left(lab: Any) -> None:
    here = lab.node_number(lab.create("--name", "db", "--mount", "src=fresh,dst=/etc", IMAGE)[0])
    there, third = (k for k in lab.nodes if k != here)
    assert os.listdir(data(lab, here, "fresh"))
    for k in there, here:
        lab.meshctl(1, "volume", "move", "fresh", f"n{k}")
    lab.meshctl(third, "volume", "create", "fresh")
    wait_for(lambda: third in copies(lab, "fresh"), 20, "the empty volume to be reported")
    file = Path(data(lab, third, "fresh"), "import")
    file.touch()
    moved = lab.meshctl(1, "volume", "move", "fresh", f"n{third}", rc=1)
    assert "with other data" in moved.stdout + moved.stderr and file.exists()
    lab.meshctl(1, "volume", "move", "--cancel", "fresh", rc=None)
    lab.meshctl(1, "volume", "prune", "-f", "--old", "fresh")
    assert file.exists()


def test_a_drain_moves_the_data_of_services_that_run_or_sleep(lab: Any) -> None:
    here, there, barred = writer(lab, "db", "drained")
    lab.meshctl(1, "service", "update", "-d", "--constraint-add", f"node.hostname!=n{barred}", "db")
    lab.create("--name", "lazy", "-l", "mesh.autoscale=0-1", "-p", "8080:8000", "--mount", "src=asleep,dst=/d", "--mount", "dst=/anonymous",
               "--constraint", f"node.hostname==n{here}", IMAGE)
    lab.exec(lab.running("lazy")[0], "sh", "-c", "echo named >/d/note; echo anonymous >/anonymous/note")
    lab.meshctl(1, "service", "update", "-d", "--constraint-rm", f"node.hostname==n{here}", "lazy")
    lab.meshctl(1, "service", "scale", "-d", "lazy=0")
    wait_for(lambda: all(t["Status"]["State"] != "running" for t in lab.tasks("lazy")), 20, "it to sleep")
    with open(f"{lab.config}/settings", "w") as f:  # An empty path would bind the task.
        f.write("only read")
    pinned = lab.create("--name", "pinned", "--mount", "src=stuck,dst=/d", "--mount", f"type=bind,src={lab.config},dst=/b",
                        "--constraint", f"node.hostname==n{here}", IMAGE)
    drain = ("node", "update", "--availability", "drain", f"n{here}")
    for plan in lab.meshctl(1, *drain, "--dry-run").stdout, lab.meshctl(1, *drain).stderr:
        assert f"of service db, to n{there}\n" in plan and re.search(r"blocked: volume stuck( \(\S+\))? of service pinned: node n", plan), plan
        assert f"bind mount {lab.config} of service pinned" in plan and "meshctl volume moves" in plan
    wait_for(lambda: copies(lab, "drained").get(here) == copies(lab, "asleep").get(here) == "old", 40, "the data to leave")
    assert_whole(lab, "db", "drained", there)
    assert not lab.running("lazy") and [t["ID"] for t in lab.running("pinned")] == [pinned[0]["ID"]]
    assert "Blocked tasks stop" in lab.meshctl(1, *drain, "--force").stderr
    wait_for(lambda: not lab.running("pinned"), 20, "the blocked task to stop")
    lab.meshctl(1, "node", "update", "--availability", "pause", f"n{here}")
    assert not lab.get(1, f"/nodes/n{here}")["Spec"]["Labels"]
    for k in there, barred:
        lab.meshctl(k, "volume", "prune", "-af")
    lab.curl(f"http://{lab.at(1)}:8080/", m=60)
    assert lab.exec(lab.wait_running("lazy", 1)[0], "cat", "/d/note", "/anonymous/note").stdout == "named\nanonymous\n"


def test_a_move_outlives_both_daemons_and_the_leader(managers: Any) -> None:
    lab = managers
    here, there, third = writer(lab, "db", "tossed")
    with open(f"{data(lab, here, 'tossed')}/bulk", "wb") as f:
        f.write(bulk := os.urandom(30 << 20))
    # The successor lacks this directory, so the move cannot end before the test lets it.
    gate = f"{lab.config}/gate"
    os.mkdir(gate)
    lab.meshctl(1, "service", "update", "--mount-add", f"type=bind,src={gate},dst=/gate,ro", "db")
    os.rmdir(gate)
    lab.meshctl(1, "volume", "move", "-d", "tossed", f"n{there}")
    assert lab.meshctl(third, "volume", "move", "--cancel", "tossed").stdout == f"tossed stays on n{here}\n"
    move = lab.meshctl(third, "volume", "move", "-d", "tossed", f"n{there}").stdout.strip()
    for k in there, here, third:
        lab.verb("kill", k)
        lab.verb("start", k)
        lab.wait_nodes(k=k)
    wait_for(lambda: "bind source path does not exist" in lab.meshctl(third, "volume", "moves").stdout, 40, "the move to say what it waits for")
    assert_whole(lab, "db", "tossed", here)
    os.mkdir(gate)
    lab.meshctl(third, "volume", "move", "tossed", f"n{there}")
    assert lab.get(1, f"/_mesh/moves/{move}")["State"] == "done"
    assert_whole(lab, "db", "tossed", there)
    with open(f"{data(lab, there, 'tossed')}/bulk", "rb") as g:
        assert g.read() == bulk
