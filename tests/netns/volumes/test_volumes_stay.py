# SPDX-License-Identifier: GPL-2.0-or-later
"""Managers know the volumes of all nodes, and a task stays with its own.

    n1 (manager) ──┐
    n2 ────────────┼── switch
    n3 ────────────┘
"""
import json
import shutil
import time
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, Lab, wait_for
from services import label

# Only one process at a time can make the directory, and it is removed at the end of a slow stop.
ONE_WRITER = "trap 'sleep 0.5; rmdir /data/lock; exit' TERM; mkdir /data/lock || touch /data/two; while :; do sleep 0.1; done"


def listed(lab: Lab, *flags: str) -> list[list[str]]:
    out = lab.meshctl(1, "volume", "ls", *flags, "--format", "{{.Name}}|{{.Node}}|{{.Bytes}}|{{.State}}|{{.Users}}").stdout
    return [line.split("|") for line in out.splitlines()]


def reasons(lab: Lab, action: str, since: float) -> list[str]:
    lines = lab.meshctl(1, "events", "--since", f"{since:.3f}", "--until", "0s", "--filter", f"event={action}", "--format", "{{json .}}").stdout
    return [json.loads(line)["Actor"]["Attributes"]["reason"] for line in lines.splitlines()]


def create_db(lab: Lab) -> None:
    made = lab.meshctl(1, "service", "create", "-d", "--name", "db", "--update-order", "start-first",
                       "--mount", "source=rows,target=/data", "--entrypoint", "sh", IMAGE, "-c", ONE_WRITER)
    assert "updated stop-first" in made.stderr


def db_after(lab: Lab, before: dict[str, Any] | None = None) -> dict[str, Any]:
    """The running task of db that is not the one before, once it has taken the lock."""
    task = dict(wait_for(lambda: [t for t in lab.running("db") if not before or t["ID"] != before["ID"]], 60, "a new task")[0])
    wait_for(lambda: "lock" in files(lab, task), 20, "the lock")
    return task


def files(lab: Lab, task: dict[str, Any]) -> list[str]:
    return str(lab.exec(task, "ls", "/data").stdout).split()


def test_the_list_has_all_nodes(lab: Lab) -> None:
    lab.meshctl(1, "volume", "create", "here")
    lab.meshctl(2, "run", "--name", "filler", "-v", "there:/v", "-v", "/anonymous", "--entrypoint", "sh", IMAGE, "-c", "head -c 3000000 /dev/zero >/v/f")
    lab.meshctl(3, "volume", "create", "-o", "type=tmpfs", "-o", "device=tmpfs", "there")
    want = [["here", "n1", "0", "unused", ""], ["there", "n2", "3000000", "in use", "filler"], ["there", "n3", "", "unused", ""]]
    wait_for(lambda: listed(lab) == want, 30, "all volumes")
    table = [line.split() for line in lab.meshctl(1, "volume", "ls").stdout.splitlines()]
    assert table[2] == ["local", "there", "n2", "3MB", "in", "use", "filler"]
    assert listed(lab, "-f", "node=n2", "-f", "node=n1", "-f", "dangling=true") == want[:1]
    assert lab.meshctl(1, "volume", "ls", "--all-nodes", "-q").stdout.split() == ["here", "there"]

    # Scripts, docker's client and workers see one node.
    for flags in ["-q"], ["--format", "{{.Name}}"], ["-q", "-f", "dangling=true"]:
        assert lab.meshctl(1, "volume", "ls", *flags).stdout == lab.docker(1, "volume", "ls", *flags).stdout == "here\n"
    on_worker = lab.meshctl(3, "volume", "ls")
    assert (on_worker.stdout, on_worker.stderr) == (lab.docker(3, "volume", "ls").stdout, "")
    assert "not a swarm manager" in lab.meshctl(3, "volume", "ls", "--all-nodes", rc=1).stderr

    assert "Node n3 has a volume there" in lab.meshctl(1, "volume", "rm", "there", rc=1).stderr
    assert lab.meshctl(1, "volume", "inspect", "-f", "{{.Name}}", "here", "there").stdout == "here\nthere\n"
    assert lab.meshctl(1, "volume", "inspect", "--node", "n3", "-f", "{{.Options.type}}", "there").stdout == "tmpfs\n"
    assert "--node n2" in lab.meshctl(1, "volume", "rm", "-f", "there").stderr and listed(lab) == want
    lab.meshctl(1, "volume", "rm", "--node", "n3", "there")
    assert listed(lab) == want[:2]


@pytest.mark.long
def test_a_volume_with_many_files_is_measured_in_the_background(lab: Lab) -> None:
    lab.meshctl(2, "run", "--rm", "-v", "many:/v", IMAGE, "sh", "-c", "for i in $(seq 6000); do echo >/v/$i; done")
    wait_for(lambda: listed(lab) == [["many", "n2", "6000", "unused", ""]], 60, "the whole size")


def test_a_second_writer_is_warned_of(lab: Lab) -> None:
    for name, mount in ("db", "source=rows"), ("reader", "source=pages,readonly"), ("slots", "source=rows{{.Task.Slot}}"):
        lab.meshctl(1, "service", "create", "-d", "--name", name, "--constraint", "node.hostname==none", "--mount", f"{mount},target=/data", IMAGE)
        assert ("several tasks now write volume" in lab.meshctl(1, "service", "scale", "-d", f"{name}=2").stderr) == (name == "db")
    assert not lab.meshctl(1, "service", "scale", "-d", "db=3").stderr


def test_a_missing_volume_is_not_made_anew(lab: Lab) -> None:
    lab.meshctl(2, "volume", "create", "away")
    folder = Path(lab.state(2), "volumes/away")
    (folder / "_data/row").touch()
    aside = folder.rename(folder.with_name(".aside"))
    for command in ("run", "--rm", "--network", "none", "-v", "away:/d", IMAGE, "true"), ("volume", "create", "away"):
        assert "volume away is missing from this node's disk" in lab.meshctl(2, *command, rc=None).stderr
    lab.meshctl(1, "service", "create", "-d", "--name", "db", "--restart-delay", "1s", "--mount", "source=away,target=/data", IMAGE)
    assert [row[3] for row in listed(lab)] == ["missing"]
    wait_for(lambda: "missing from the disk of n2" in lab.meshctl(1, "service", "ps", "db").stderr, 30, "the task to say why it waits")
    assert 'mesh_volume_missing{volume="away",node="n2"' in lab.raw(1, "GET", "/metrics")[1].decode()
    aside.rename(folder)
    assert [row[3] for row in listed(lab)] == ["in use"]
    assert files(lab, lab.wait_running("db", 1)[0]) == ["row"]

    # After a removal by its name the next task starts empty.
    lab.meshctl(1, "service", "scale", "db=0")
    wait_for(lambda: not lab.get(2, "/containers/json?all=1"), 20, "its containers to go")
    lab.meshctl(2, "volume", "rm", "away")
    lab.meshctl(1, "service", "scale", "-d", "db=1")
    task = lab.wait_running("db", 1)[0]
    assert files(lab, task) == []

    # A disk from before the volume was made has no note of it, but the service is still bound.
    k = lab.node_number(task)
    lab.meshctl(1, "service", "scale", "db=0")
    wait_for(lambda: not lab.get(k, "/containers/json?all=1"), 20, "its containers to go")
    lab.verb("kill", k)
    shutil.rmtree(Path(lab.state(k), "volumes/away"))
    Path(lab.state(k), "volumes.known/away").unlink()
    lab.verb("start", k)
    lab.wait_nodes()
    lab.meshctl(1, "service", "scale", "-d", "db=1")
    wait_for(lambda: f"which is missing from the disk of n{k}" in lab.meshctl(1, "service", "ps", "db").stderr, 30, "the task to wait")
    lab.meshctl(1, "volume", "forget", "away")
    lab.wait_running("db", 1)


def test_an_old_copy_is_deleted_only_on_proof(lab: Lab) -> None:
    lab.meshctl(2, "volume", "create", "proof")
    row = Path(lab.state(2), "volumes/proof/_data/row")
    row.write_text("kept")
    lab.meshctl(1, "volume", "move", "proof", "n3")

    folder = Path(lab.state(3), "volumes/proof")
    aside = folder.rename(folder.with_name(".aside"))
    lab.meshctl(1, "volume", "prune", "-f", "--old")
    wait_for(lambda: "mesh_volume_missing{" in lab.raw(1, "GET", "/metrics")[1].decode(), 30, "the managers to store that")
    assert "may be its last copy" in lab.docker(2, "volume", "rm", "proof", rc=1).stderr and row.exists()
    aside.rename(folder)

    # After the user has gone back, the other copy has writes of its own.
    wait_for(lambda: "missing" not in [r[3] for r in listed(lab)], 30, "the disk to be back")
    lab.meshctl(1, "volume", "use", "proof", "n2")
    assert "proof stays on n3: it may have writes" in lab.meshctl(1, "volume", "prune", "-f", "--old").stderr
    lab.meshctl(3, "volume", "prune", "-af")
    assert (folder / "_data/row").exists()
    assert "volume proof: 4B, an old copy" in lab.meshctl(1, "node", "rm", "n3", rc=1).stderr
    assert "Deleted: proof on n3" in lab.meshctl(1, "volume", "prune", "-f", "--old", "proof").stdout
    lab.meshctl(2, "volume", "rm", "proof")


def test_a_node_that_leaves_keeps_the_volume_of_a_sleeping_service(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    [task] = lab.create("--name", "wiki", "-p", "8080:8000", "--label", "mesh.autoscale=0-1", "--stop-signal", "KILL", "--mount", "dst=/data", IMAGE)
    lab.exec(task, "touch", "/data/page")
    lab.meshctl(1, "service", "scale", "wiki=0")
    wait_for(lambda: [c for v in lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"] if c["Bound"]], 30, "the volume to be kept")
    lab.meshctl(1, "volume", "prune", "-af")
    lab.meshctl(1, "swarm", "leave", "--force")
    lab.meshctl(1, "volume", "prune", "-f")
    assert len(list(Path(lab.state(1)).glob("volumes/*/_data/page"))) == 1


def test_a_task_stays_with_its_data(lab: Lab) -> None:
    began = time.time()
    for availability in "pause", "active":
        for node in "n1", "n2":
            lab.meshctl(1, "node", "update", "--availability", availability, node)
        if availability == "pause":
            create_db(lab)
            task = db_after(lab)
    lab.exec(task, "touch", "/data/row")

    lab.meshctl(1, "service", "update", "-d", "--env-add", "A=1", "db")
    task = db_after(lab, task)
    assert files(lab, task) == ["lock", "row"]
    lab.meshctl(1, "service", "rm", "db")
    create_db(lab)
    task = db_after(lab, task)
    assert files(lab, task) == ["lock", "row"]
    assert "Left out: service db" in lab.meshctl(1, "service", "rebalance").stderr
    assert "service db uses the copy on n3" in lab.meshctl(1, "volume", "forget", "rows", rc=1).stderr

    lab.verb("cut", 3)
    label(lab, "db", "mesh.replace.after=1s")  # only now, because a busy node may be silent for so long
    why = "waits for volume rows on n3, which is down. To start empty: meshctl volume forget rows"
    wait_for(lambda: why in reasons(lab, "waiting", began), 60, "the event")
    assert f"db.1 {why}" in lab.meshctl(1, "service", "ps", "db").stderr
    assert why in lab.docker(1, "service", "ps", "--no-trunc", "db").stdout
    assert "meshctl volume forget rows" in lab.meshctl(1, "doctor", "--no-connect", rc=1).stdout
    lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.replace.after", "db")
    lab.meshctl(1, "volume", "forget", "rows")
    task = db_after(lab, task)
    assert files(lab, task) == ["lock"]
    assert reasons(lab, "volume", began) == [f"volume rows starts empty on n{lab.node_number(task)}, while n3 has data under that name"]

    lab.verb("heal", 3)
    lab.wait_nodes()
    wait_for(lambda: [row[3] for row in listed(lab)] == ["in use", "old"], 30, "the old copy")
    lab.meshctl(1, "service", "scale", "-d", "db=0")
    wait_for(lambda: lab.meshctl(1, "volume", "use", "rows", "n3", rc=None).returncode == 0, 20, "the copy to be free")
    lab.meshctl(1, "service", "scale", "-d", "db=1")
    assert files(lab, db_after(lab, task)) == ["lock", "row"]


def test_a_task_stays_with_the_folder_that_was_made_for_it(fresh_lab: Any, tmp_path: Path) -> None:
    lab, file = fresh_lab(nodes=2, plane="nft"), tmp_path / "s.yml"
    (tmp_path / "old").mkdir()
    (tmp_path / "old/page").write_text("No task has written this.")
    box = f"image: '{IMAGE}', stop_signal: KILL, deploy: {{labels: [mesh.replace.after=1s]}}"
    file.write_text(f"""services:
  db: {{{box}, volumes: ['./data:/data']}}
  kept: {{{box}, volumes: ['./kept:/data']}}
  web: {{{box}, volumes: [{{type: bind, source: {tmp_path}/old, target: /data, bind: {{create_host_path: true}}}}]}}
""")
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    assert "then stays on that node" in lab.meshctl(1, "stack", "deploy", "--resolve-image", "never", "-c", str(file), "s").stderr
    for name in "s_db", "s_kept", "s_web":
        lab.wait_running(name, 1)
    lab.meshctl(1, "node", "update", "--availability", "active", "n1")
    wait_for(lambda: len(lab.get(1, "/_mesh/nodes/n2/drain")["Folders"]) == 2, 10, "the folders to bind")
    plan = lab.meshctl(1, "node", "update", "--availability", "drain", "--dry-run", "n2").stdout
    assert f"stays:   folder {tmp_path}/data of service s_db" in plan and plan.count("left:") == 1

    lab.verb("cut", 2)
    advice = f"meshctl volume forget {tmp_path}/data"
    fact = f"waits for folder {tmp_path}/data on n2, which is down"
    wait_for(lambda: f"{fact}. To start empty: {advice}" in lab.meshctl(1, "service", "ps", "s_db").stderr, 60, "the wait")
    why = " ".join(lab.meshctl(1, "why", "s_db", rc=None).stdout.split())
    assert fact in why and advice in why
    lab.meshctl(1, "service", "update", "--label-add", "mesh.volumes=disposable", "s_db")
    wait_for(lambda: [lab.node_number(t) for name in ("s_db", "s_web") for t in lab.running(name)] == [1, 1], 30, "the tasks on n1")

    assert not lab.running("s_kept")
    lab.meshctl(1, "node", "rm", "--force", "n2")
    wait_for(lambda: f"folder {tmp_path}/kept on n2, which was removed" in lab.meshctl(1, "service", "ps", "s_kept").stderr, 30, "the wait")
    lab.meshctl(1, "volume", "forget", tmp_path / "kept")
    wait_for(lambda: lab.running("s_kept"), 30, "a task without the folder")
