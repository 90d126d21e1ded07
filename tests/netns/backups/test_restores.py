# SPDX-License-Identifier: GPL-2.0-or-later
"""A restore brings back what it says, and the cluster knows how far it has come. n1 is the original, and n2 is a new machine."""
import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from advice import obey
from meshlab import IMAGE, Lab, run, wait_for
from repository import Repository
from restic_server import Restic
from test_backup_copies import idle, inside, part_sites, restore
from test_backups import IDLE, backup, data, destroy, follow_advice, form_cluster, keeper

pytestmark = pytest.mark.any_plane


def stored(l: Lab, k: int) -> Any:
    return l.get(k, "/_mesh/backup/restore")


def arrivals(l: Lab, k: int) -> dict[str, str]:
    return {v["Name"]: v["State"] for v in stored(l, k)["Volumes"]}


def test_a_removed_stack_comes_back_whole(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """Both stacks mount the volume "common"."""
    l, repo = fresh_lab(nodes=1, init=False), Restic(tmp_path)
    form_cluster(l)
    volumes = "shop_rows", "shop_files", "common"
    for name in "shop", "blog":
        (tmp_path / "stack.yml").write_text(json.dumps({"volumes": {"rows": {}, "files": {}, "common": {"name": "common"}},
                                                        "services": {"db": idle(volumes=["rows:/rows", "files:/files", "common:/common"])}}))
        l.meshctl(1, "stack", "deploy", "-c", str(tmp_path / "stack.yml"), name)
    inside(l, 1, "shop_db", "echo one | tee /rows/a /files/a /common/a")
    backup(l, "configure", *repo.flags)
    backup(l, "run")

    inside(l, 1, "shop_db", "echo two >/rows/a")
    l.meshctl(1, "stack", "rm", "shop", "blog")
    wait_for(lambda: not l.get(1, "/containers/json?all=1"), 30, "the containers to go")
    backup(l, "run")
    l.meshctl(1, "volume", "rm", *volumes)
    assert "blog_" not in backup(l, "restore", *repo.flags, "--stack", "shop", "--yes")
    assert [(data(l, 1, name) / "a").read_text() for name in volumes] == ["two\n", "one\n", "one\n"]
    assert arrivals(l, 1) == dict.fromkeys(volumes, "restored") and not stored(l, 1)["Unfinished"]

    l.meshctl(1, "volume", "rm", "common")
    backup(l, "restore", *repo.flags, "--stack", "blog", "--yes", "--force")
    assert (data(l, 1, "common") / "a").read_text() == "one\n"


def test_the_data_of_a_drill_stops_the_restore(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo, git = fresh_lab(nodes=2, init=False), Restic(tmp_path), Repository(tmp_path)
    form_cluster(l)
    part_sites(l)
    rows = {name: keeper(l, name, 1) for name in ("kept", "replaced")}
    for name in rows:
        l.meshctl(1, "service", "update", "--constraint-rm", "node.hostname==n1", name)
    git.push({"stack.yml": json.dumps({"services": {"web": idle()}})})
    l.meshctl(1, "stack", "follow", "-c", "stack.yml", str(git.bare), "shop")
    backup(l, "configure", *repo.flags)
    backup(l, "run")

    follow_advice(l, 2, restore(l, repo, "--drill"), "node rm")
    for name in rows:
        inside(l, 2, name, "echo drill >/data/rows")
        rows[name].write_text("real\n")
    l.meshctl(2, "swarm", "leave", "--force")
    wait_for(lambda: not l.get(2, "/containers/json?all=1"), 30, "the drill's tasks to go")
    backup(l, "run")
    latest = backup(l, "ls", "-q").split()[0]
    destroy(l, 1)

    said = restore(l, repo, rc=1)
    assert "on the node:" in said and f"in the backup: saved {latest}" in said and "--keep-existing" in said and "--volume replaced --force" in said
    assert arrivals(l, 2) == dict.fromkeys(rows, "waits") and stored(l, 2)["Backup"] == latest
    for command in ["why"], ["why", "kept"], ["doctor"], ["backup", "ls"], ["volume", "ls"], ["stack", "following"], ["backup", "run"]:
        p = l.meshctl(2, *command, rc=None)
        assert f"restore of backup {latest} is unfinished" in " ".join((p.stdout + p.stderr).split()), command
    assert "has no effect" not in l.meshctl(2, "doctor", rc=None).stdout
    assert latest in backup(l, "ls", "-q", k=2).split()
    assert "unfinished" in backup(l, "run", "--force", k=2, rc=1) and stored(l, 2)["Unfinished"]

    assert "IN PLACE OF ITS FILES" in restore(l, repo, "--volume", "replaced", "--force")
    assert arrivals(l, 2) == {"kept": "waits", "replaced": "restored"}
    follow_advice(l, 2, restore(l, repo, "--keep-existing"), "node rm")
    assert arrivals(l, 2) == {"kept": "kept", "replaced": "restored"} and not stored(l, 2)["Unfinished"]
    assert [inside(l, 2, name, "cat /data/rows") for name in rows] == ["drill\n", "real\n"]
    assert "is complete" in backup(l, "run", k=2)


def test_the_machine_of_a_drill_joins_the_original(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo = fresh_lab(nodes=2, init=False), Restic(tmp_path)
    form_cluster(l)
    keeper(l, "rows", 1)
    l.meshctl(1, "service", "update", "--constraint-rm", "node.hostname==n1", "rows")
    backup(l, "configure", *repo.flags)
    backup(l, "run")

    l.verb("cut", 1)
    follow_advice(l, 2, restore(l, repo, "--drill"), "node rm")
    inside(l, 2, "rows", "echo drill >/data/rows")
    l.meshctl(2, "swarm", "leave", "--force")
    l.verb("heal", 1)
    token = l.get(1, "/swarm")["JoinTokens"]["Worker"]
    wait_for(lambda: "No route" not in l.meshctl(2, "swarm", "join", "--token", token, l.addr(1), rc=None).stderr, 30, "the link")

    wait_for(lambda: "rows that no task sees: service rows uses the copy on n1" in l.meshctl(1, "why", rc=None).stdout, 30, "the drill's copy")
    l.meshctl(1, "service", "update", "--force", "rows")
    assert inside(l, 1, "rows", "cat /data/rows") == "rows"

    obey(l, "", "volume", FILE=str(tmp_path / "drill.tar"))
    assert b"drill" in (tmp_path / "drill.tar").read_bytes()
    wait_for(lambda: "no task sees" not in l.meshctl(1, "why", rc=None).stdout, 30, "the finding to end")


def test_a_restore_is_abandoned(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """No new machine may run the service "rows"."""
    l, repo = fresh_lab(nodes=2, init=False), Restic(tmp_path)
    form_cluster(l)
    keeper(l, "rows", 1)
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    assert "no record of a restore" in backup(l, "restore", "--abandon", rc=1)
    destroy(l, 1)

    restore(l, repo, rc=1)
    refusal = backup(l, "run", k=2, rc=1)
    assert "rows of node n1 is not back" in refusal and "meshctl backup restore --abandon" in refusal
    assert "stays only in backup" in backup(l, "restore", "--abandon", "--yes", k=2)
    assert not stored(l, 2)["Unfinished"] and "unfinished" not in l.meshctl(2, "why", rc=None).stdout


def test_an_anonymous_volume_of_a_sleeping_service_is_restored(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo = fresh_lab(nodes=2, init=False), Restic(tmp_path)
    form_cluster(l)
    l.create("--name", "napper", "-p", "8088:8000", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=1h", "--mount", "dst=/data", *IDLE, IMAGE, "9999")
    inside(l, 1, "napper", "echo nap >/data/rows")
    l.meshctl(1, "service", "scale", "napper=0")
    wait_for(lambda: not l.running("napper"), 30, "the service to sleep")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    destroy(l, 1)

    said = restore(l, repo)
    assert "not restored" not in said and "volume rm" not in said
    assert l.get(2, "/nodes/" + l.get(2, "/info")["Swarm"]["NodeID"])["Spec"]["Availability"] == "active"
    follow_advice(l, 2, said, "node rm")
    l.meshctl(2, "service", "scale", "-d", "napper=1")
    assert inside(l, 2, "napper", "cat /data/rows") == "nap\n"


@pytest.mark.long
def test_a_restore_follows_a_renamed_project(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo, archive = fresh_lab(nodes=1, init=False), Restic(tmp_path), str(tmp_path / "shop.tar")
    form_cluster(l)

    def deploy(project: str, volume: str) -> None:
        (tmp_path / project / "stack.yml").write_text(json.dumps({"volumes": {"v": {"name": volume}},
                                                                  "services": {"db": idle(volumes=["./data:/data", "v:/files"])}}))
        l.meshctl(1, "stack", "deploy", "--detach=false", "-c", str(tmp_path / project / "stack.yml"), "shop")

    def stop() -> None:
        l.meshctl(1, "service", "scale", "shop_db=0")
        wait_for(lambda: not l.get(1, "/containers/json"), 30, "the task to end")

    def run_restore(*flags: str, rc: int = 0) -> str:
        return backup(l, "restore", *repo.flags, "--force", "--yes", *flags, rc=rc)

    (tmp_path / "old/data").mkdir(parents=True)
    deploy("old", "files")
    inside(l, 1, "shop_db", "echo saved | tee /data/a /files/a")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    l.meshctl(1, "volume", "backup", "--stack", "shop", archive)
    stop()

    (tmp_path / "old").rename(tmp_path / "new")
    deploy("new", "files")
    stop()
    rows = tmp_path / "new/data/a"
    for _ in range(2):
        rows.write_text("later")
        assert f"saved as {tmp_path}/old/data" in run_restore("--stack", "shop")
        assert rows.read_text() == "saved\n"

    rows.write_text("later")
    refusal = l.meshctl(1, "volume", "restore", "--all", "--force", archive, rc=1).stderr
    follow_advice(l, 1, refusal, "volume restore")
    assert rows.read_text() == "saved\n" and not (tmp_path / "old").exists()

    # Nothing shows that another volume has the same data.
    l.meshctl(1, "volume", "forget", "shop_db:/files")
    l.meshctl(1, "service", "update", "--mount-add", "src=other,dst=/files", "--replicas", "1", "shop_db")
    stop()
    rows.write_text("later")
    assert "restore with: --volume other" in run_restore("--stack", "shop", rc=1) and rows.read_text() == "later"
    assert "now has other at /files" in l.meshctl(1, "volume", "restore", "--force", "files", archive, rc=1).stderr
    run_restore("--volume", "other")
    assert (data(l, 1, "other") / "a").read_text() == "saved\n"


@pytest.mark.long
def test_a_backup_without_mounts_follows_a_renamed_project(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """Version 0.5.0 has not noted which mount had a volume."""
    l, repo = fresh_lab(nodes=1, init=False), Restic(tmp_path)
    form_cluster(l)

    def write(project: str, text: str) -> Path:
        (tmp_path / project / "stack.yml").write_text(json.dumps({"services": {"db": idle(volumes=["./data:/data"])}}))
        l.meshctl(1, "stack", "deploy", "--detach=false", "-c", str(tmp_path / project / "stack.yml"), "shop")
        inside(l, 1, "shop_db", f"echo {text} >/data/a")
        l.meshctl(1, "service", "scale", "shop_db=0")
        wait_for(lambda: not l.get(1, "/containers/json"), 30, "the task to end")
        return tmp_path / project / "data/a"

    def run_restore(*flags: str, rc: int = 0) -> str:
        return backup(l, "restore", *repo.flags, "--force", "--yes", *flags, rc=rc)

    (tmp_path / "old/data").mkdir(parents=True)
    write("old", "saved")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    [noted] = [tag for s in json.loads(repo.run("snapshots", "--json")) for tag in s["tags"] if tag.startswith("mount=")]
    repo.run("tag", "--remove", noted)
    run("chown", "-R", f"--reference={repo.folder}/config", repo.folder)

    (tmp_path / "old").rename(tmp_path / "new")
    rows = write("new", "later")
    assert f"saved as {tmp_path}/old/data" in run_restore("--stack", "shop")
    assert rows.read_text() == "saved\n" and not (tmp_path / "old").exists()

    # A stack that is deployed anew has no earlier specs.
    l.meshctl(1, "stack", "rm", "shop")
    wait_for(lambda: not l.get(1, "/containers/json?all=1"), 30, "the containers to go")
    (tmp_path / "new").rename(tmp_path / "third")
    rows = write("third", "later")
    refusal = run_restore("--stack", "shop", rc=1)
    assert f"now has {rows.parent} at /data" in refusal and rows.read_text() == "later\n" and not (tmp_path / "old").exists()

    [former] = re.findall(r"restore with: --volume (\S+)", refusal)
    [(save, fill)] = re.findall(r"then run: meshctl (.*) \| meshctl (.*)", refusal)
    run_restore("--volume", former)
    l.meshctl(1, *fill.split(), stdin=l.meshctl(1, *save.split(), text=False).stdout, text=False)
    assert rows.read_text() == "saved\n"


@pytest.mark.long
def test_a_removed_stack_gets_its_anonymous_volume_back(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """The backup follows the first write at once, and the managers have forgotten the volume when it is restored."""
    l, repo = fresh_lab(nodes=1, init=False), Restic(tmp_path)
    form_cluster(l)
    backup(l, "configure", *repo.flags)
    (tmp_path / "stack.yml").write_text(json.dumps({"services": {"db": idle(volumes=["/data", "/unwritten"])}}))
    deploy = "stack", "deploy", "-c", str(tmp_path / "stack.yml"), "shop"
    l.meshctl(1, *deploy)
    inside(l, 1, "shop_db", "echo one >/data/rows")
    assert "left out" not in backup(l, "run")

    l.meshctl(1, "stack", "rm", "shop")
    wait_for(lambda: not l.get(1, "/containers/json?all=1"), 30, "the containers to go")
    l.meshctl(1, "volume", "prune", "-af")
    wait_for(lambda: not l.get(1, "/_mesh/volumes")["Volumes"], 30, "the volumes to go")
    backup(l, "restore", *repo.flags, "--stack", "shop", "--yes")
    assert len(arrivals(l, 1)) == 1
    l.meshctl(1, *deploy)
    assert inside(l, 1, "shop_db", "cat /data/rows") == "one\n"
