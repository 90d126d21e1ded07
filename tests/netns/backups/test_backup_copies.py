# SPDX-License-Identifier: GPL-2.0-or-later
"""What a backup of the cluster has, and what a restored cluster may do. n1 is the original, and n2 is a new machine."""
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from repository import Repository
from restic_server import Restic
from test_backups import backup, data, destroy, follow_advice, form_cluster, keeper, serve, status

pytestmark = pytest.mark.any_plane


def idle(**keys: Any) -> dict[str, Any]:
    """Returns a service of a stack file."""
    deploy = {"update_config": {"monitor": "1ms"}, **keys.pop("deploy", {})}
    return {"image": IMAGE, "entrypoint": ["sleep", "9999"], "stop_signal": "KILL", "deploy": deploy, **keys}


def inside(l: Lab, k: int, service: str, script: str) -> str:
    """Runs the script in the service's task on the manager k."""
    node = l.get(k, "/info")["Swarm"]["NodeID"]
    task, = wait_for(lambda: [t for t in l.running(service, k=k) if t["NodeID"] == node], 30, f"the task of {service}")
    return str(l.meshctl(k, "exec", task["Status"]["ContainerStatus"]["ContainerID"], "sh", "-c", script).stdout)


def restore(l: Lab, repo: Restic, *flags: str, rc: int = 0) -> str:
    return backup(l, "restore", *repo.flags, "--advertise-addr", l.addr(2), "--yes", *flags, k=2, rc=rc)


def part_sites(l: Lab) -> None:
    """A restore is refused while the original's manager answers. Each node also gets a /srv of its own, for followed stacks."""
    l.verb("cut", 1)
    for k in l.nodes:
        l.run(["nsenter", "-t", str(l.pid(k)), "-m", "mount", "-t", "tmpfs", "tmpfs", "/srv"])


def followed(l: Lab, k: int) -> Any:
    return l.get(k, "/_mesh/follows/shop")["Status"]


def deployed(l: Lab, k: int, commit: str) -> None:
    wait_for(lambda: {"Commit": commit, "State": "deployed"}.items() <= followed(l, k).items(), 60, f"the release on n{k}")


def test_folders_are_restored_or_named(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo, disk = fresh_lab(nodes=2, init=False), Restic(tmp_path), tmp_path / "disk"
    form_cluster(l)
    for folder in "shop/data", "absolute", "left":
        (disk / folder).mkdir(parents=True)
    services = {"db": idle(volumes=["./data:/data"]), "absolute": idle(volumes=[f"{disk}/absolute:/data"]),
                "left": idle(volumes=[f"{disk}/left:/data"], deploy={"labels": {"mesh.backup./data": "false"}})}
    (disk / "shop/stack.yml").write_text(json.dumps({"services": services}))
    l.meshctl(1, "stack", "deploy", "-c", str(disk / "shop/stack.yml"), "shop")
    for name in services:
        inside(l, 1, f"shop_{name}", f"echo rows of {name} >/data/rows")

    backup(l, "configure", *repo.flags)
    said = backup(l, "run")
    assert f"bind mount {disk}/left of service shop_left is left out" in said and said.count("left out") == 1, said
    for source in list[str](), repo.flags:
        head, row = l.meshctl(1, "backup", "ls", *source).stdout.splitlines()
        assert head.endswith("LEFT OUT") and row.split()[-2:] == ["complete", f"{disk}/left"]

    destroy(l, 1)
    shutil.rmtree(disk)  # The nodes of a lab share this folder.
    said = restore(l, repo, rc=1)
    assert f"{disk}/left is left out" in said and "1 service waits" in said, said
    for name in "db", "absolute":
        assert inside(l, 2, f"shop_{name}", "cat /data/rows") == f"rows of {name}\n"

    (disk / "left").mkdir()
    follow_advice(l, 2, said, "node rm")
    wait_for(lambda: f"{disk}/left" in l.meshctl(2, "why", "shop_left", rc=1).stdout, 20, "why to name the path")
    assert not l.running("shop_left", k=2)
    follow_advice(l, 2, said.partition("Service shop_left waits")[2], "")
    assert inside(l, 2, "shop_left", "ls /data") == ""


def test_idle_and_nested_folders_outlast_a_checkout(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """The service "idle" has run before its stack got the labels for folders, and "never" has not run."""
    l, repo, shop = fresh_lab(nodes=2, init=False), Restic(tmp_path), tmp_path / "shop"
    form_cluster(l)
    for folder in "tree/sub", "idle", "never":
        (shop / folder).mkdir(parents=True)

    def deploy(**of_idle: Any) -> None:
        services = {"tree": idle(volumes=["./tree:/data"]), "sub": idle(volumes=["./tree/sub:/data"]),
                    "idle": idle(volumes=["./idle:/data"], deploy=of_idle), "never": idle(volumes=["./never:/data"], deploy={"replicas": 0})}
        (shop / "stack.yml").write_text(json.dumps({"services": services}))
        l.meshctl(1, "stack", "deploy", "-c", str(shop / "stack.yml"), "shop")

    deploy(labels={"mesh.backup./data": "false"})
    for name in "tree", "sub", "idle":
        inside(l, 1, f"shop_{name}", f"echo {name} >/data/rows")
    l.meshctl(1, "service", "scale", "shop_idle=0", "shop_tree=0")
    wait_for(lambda: not l.tasks("shop_idle") and not l.tasks("shop_tree"), 30, "the tasks to be gone")
    l.meshctl(1, "service", "update", "-d", "--label-add", "mesh.backup./data=true", "shop_idle")
    wait_for(lambda: f"{shop}/idle" in l.meshctl(1, "volume", "ls").stdout, 30, "the folder to be listed")

    backup(l, "configure", *repo.flags)
    assert f"{shop}/never of service shop_never is left out" in backup(l, "run")
    assert "in use by the running container shop_sub" in backup(l, "restore", *repo.flags, "--volume", f"{shop}/tree", "--force", "--yes", rc=1)

    destroy(l, 1)
    shutil.rmtree(shop)
    (shop / "idle").mkdir(parents=True)
    (shop / "idle/.gitkeep").touch()
    assert f"add: --volume {shop}/idle --force" in restore(l, repo, rc=1)
    assert l.get(2, "/nodes/" + l.get(2, "/info")["Swarm"]["NodeID"])["Spec"]["Availability"] == "pause"
    restore(l, repo, "--volume", f"{shop}/idle", "--force")
    restore(l, repo)
    assert [(shop / folder / "rows").read_text() for folder in ("tree", "tree/sub", "idle")] == ["tree\n", "sub\n", "idle\n"]


def test_a_restored_cluster_is_a_copy(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """The stack is built from an image that only the original has loaded, and keeps its rows in ./data."""
    l, repo, git = fresh_lab(nodes=2, init=False), Restic(tmp_path), Repository(tmp_path)
    form_cluster(l)
    part_sites(l)
    l.meshctl(1, "run", "--name", "made", "--network", "none", IMAGE, "sh", "-c", "echo base >/base")
    l.meshctl(1, "commit", "made", "base:1")
    web = idle(build=".", volumes=["./data:/data"])
    del web["image"]
    first = git.push({"stack.yml": json.dumps({"services": {"web": web}}), "Dockerfile": "FROM base:1\nCOPY page /\n", "page": "1\n"})
    l.meshctl(1, "stack", "follow", "--interval", "1s", "-c", "stack.yml", str(git.bare), "shop")
    inside(l, 1, "shop_web", "echo rows >/data/rows")
    backup(l, "configure", *repo.flags)
    assert "WARNING: bind" not in backup(l, "run") and "WRITTEN BY" not in backup(l, "ls")

    deployed(l, 1, git.push({"page": "2\n"}))
    said = restore(l, repo)
    assert "image base:1" in said and "and so is following" in said, said
    follow_advice(l, 2, said, "node rm")
    assert inside(l, 2, "shop_web", "cat /page /data/rows") == "1\nrows\n"
    deployed(l, 1, third := git.push({"page": "3\n"}))  # The copy would have polled by now too.
    assert followed(l, 2)["Commit"] == first and "backups are paused" in l.meshctl(2, "why", rc=None).stdout

    backup(l, "run")
    snapshots = repo.files()
    refusal = backup(l, "run", k=2, rc=1)
    assert "the original has made a backup since" in refusal and repo.files() == snapshots and status(l, 2)["Paused"]
    advice = l.meshctl(2, "why", "shop", rc=None).stdout
    assert "pushes are not deployed" in advice and followed(l, 2)["Commit"] == first
    follow_advice(l, 2, advice, "stack follow")
    deployed(l, 2, third)
    assert inside(l, 2, "shop_web", "cat /base /page /data/rows") == "base\n3\nrows\n" and status(l, 2)["Paused"]

    assert "is complete" in follow_advice(l, 2, refusal, "backup run --force") and not status(l, 2).get("Paused")
    for source in list[str](), repo.flags:
        head, *rows = l.meshctl(2, "backup", "ls", *source).stdout.splitlines()
        assert "WRITTEN BY" in head and [row.split()[-1].split("-")[0] for row in rows] == ["restored", "original", "original"]


@pytest.mark.long
def test_a_drill_reaches_nothing(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """It waits for a full minute of the clock."""
    l, repo, git = fresh_lab(nodes=2, init=False), Restic(tmp_path), Repository(tmp_path)
    form_cluster(l)
    part_sites(l)
    posts, url = repo.folder / "posts", serve(l, repo)
    git.push({"stack.yml": json.dumps({"services": {"web": idle()}})})
    l.meshctl(1, "stack", "follow", "--interval", "1s", "-c", "stack.yml", str(git.bare), "shop")
    l.meshctl(1, "stack", "notify", f"{url}/hook", "shop")
    l.meshctl(1, "service", "create", "-d", "--name", "mail", "--mode", "replicated-job", "--label", "mesh.cron=* * * * *", "--entrypoint", "true", IMAGE)
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    l.meshctl(1, "stack", "rm", "shop")
    assert "a drill begins on a machine that is in no cluster" in backup(l, "restore", *repo.flags, "--drill", rc=1)

    said = restore(l, repo, "--drill")
    assert "This is a drill" in said and "backup run" not in said
    follow_advice(l, 2, said, "node rm")
    advice = l.meshctl(2, "why", rc=None).stdout
    assert "this cluster is a drill" in advice and "backup run\n" not in advice
    refusal = backup(l, "run", k=2, rc=1)
    assert l.raw(2, "POST", "/_mesh/backup/run")[0] == 409 and "drill" in backup(l, "configure", "--rm", k=2, rc=1)

    def runs(k: int) -> set[int]:
        return {t["JobIteration"].get("Index", 0) for t in l.tasks("mail", k=k)}

    posts.write_text("")
    before = {k: runs(k) for k in (1, 2)}
    commit = git.push({"stack.yml": json.dumps({"services": {"web": idle(hostname="later")}})})
    l.meshctl(2, "stack", "follow", "shop")
    deployed(l, 2, commit)
    wait_for(lambda: runs(1) - before[1] and all(t["Status"]["State"] == "complete" for t in l.tasks("mail")), 90, "the original's job")
    assert runs(2) <= before[2] and not posts.read_text()

    assert "is complete" in follow_advice(l, 2, refusal, "backup run --force")
    wait_for(lambda: commit[:7] in posts.read_text(), 30, "the notice")
    wait_for(lambda: runs(2) - before[2], 90, "the copy's job")


def test_why_advises_the_backup_of_a_lost_volume(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo = fresh_lab(nodes=2, init=False), Restic(tmp_path)
    form_cluster(l, 2)
    keeper(l, "rows", 2)
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    destroy(l, 2)
    l.meshctl(1, "service", "update", "-d", "--constraint-rm", "node.hostname==n2", "rows")
    l.meshctl(1, "node", "rm", "--force", "n2")

    advice = wait_for(lambda: "meshctl backup restore" in (said := l.meshctl(1, "why", "rows", rc=1).stdout) and said, 30, "the advice")
    assert "volume forget" not in advice
    command = advice[advice.index("meshctl backup restore"):].partition("--volume rows")
    words = (command[0] + command[1]).replace("REPOSITORY", str(repo.folder)).replace("FILE", str(repo.env_file)).split()
    l.meshctl(1, *words[1:], stdin="y\n")
    assert inside(l, 1, "rows", "cat /data/rows") == "rows" == (data(l, 1, "rows") / "rows").read_text()


def test_a_drill_beside_the_original_is_refused(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    l, repo = fresh_lab(nodes=2, init=False), Restic(tmp_path)
    form_cluster(l)
    backup(l, "configure", *repo.flags)
    backup(l, "run")

    refusal = restore(l, repo, "--drill", rc=1)
    assert "the machine of a drill must not reach the original's nodes" in refusal
    assert "--force-new-cluster" not in refusal and "leave the swarm" not in refusal
