# SPDX-License-Identifier: GPL-2.0-or-later
"""A volume that the image declares is its service's data once a task has written it."""
import json
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest
from meshlab import IMAGE, Lab, wait_for

pytestmark = pytest.mark.any_plane

SHOP = {"image": "db:1", "command": "sleep 1000", "stop_grace_period": "0s", "deploy": {"restart_policy": {"delay": "0s"}, "update_config": {"monitor": "1ms"}}}


def make_image(lab: Lab, k: int, tag: str) -> None:
    """It declares three volumes: one for its rows, one with a file of the image, and /tmp."""
    lab.meshctl(k, "run", "--name", tag, IMAGE, "sh", "-c", f"mkdir -p /data /app && echo {tag} >/app/code")
    lab.meshctl(k, "commit", "--change", "VOLUME /data /app /tmp", tag, f"db:{tag}")
    lab.meshctl(k, "rm", tag)


def deploy(lab: Lab, **service: object) -> str:
    stack = json.dumps({"services": {"db": SHOP | service}})
    return str(lab.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "shop", stdin=stack).stderr)


def wait_released(lab: Lab) -> None:
    """A release that is overtaken keeps the containers of its tasks, for their logs."""
    wait_for(lambda: lab.meshctl(1, "stack", "history", "--format", "{{.State}}", "shop").stdout.split() == ["completed"], what="the release to complete")


def in_task(lab: Lab, script: str) -> str:
    return str(lab.exec(lab.wait_running("shop_db", 1)[0], "sh", "-c", script).stdout)


def replace_task(lab: Lab, how: Callable[[], object]) -> None:
    old = lab.wait_running("shop_db", 1)[0]["ID"]
    how()
    wait_for(lambda: [t for t in lab.running("shop_db") if t["ID"] != old], 60, "the next task")


def bound(lab: Lab) -> list[str]:
    return [v["Name"] for v in lab.get(1, "/_mesh/volumes")["Volumes"] if any(c["Bound"] for c in v["Copies"])]


def test_later_tasks_get_the_written_volume_and_the_files_of_their_image(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    make_image(lab, 1, "one")
    make_image(lab, 1, "two")
    (tmp_path / "conf").write_text("a")
    conf = [f"{tmp_path}/conf:/app/conf:ro"]
    deploy(lab, image="db:one", volumes=conf)
    in_task(lab, "mkdir /app/__pycache__ /app/cache /app/begun && touch /app/begun/CACHEDIR.TAG && mkfifo /app/pipe && "
            "echo Signature: 8a477f597d28d172789f06886806bc55 | tee /app/__pycache__/a /app/cache/CACHEDIR.TAG /tmp/a")
    in_task(lab, "echo row >/data/rows && touch -t 200001010000 /data/rows")
    container = lab.running("shop_db")[0]["Status"]["ContainerStatus"]["ContainerID"]
    replace_task(lab, lambda: lab.meshctl(1, "kill", container))
    assert in_task(lab, "cat /data/rows; ls /tmp") == "row\n"
    [name] = bound(lab)

    said: list[str] = []
    replace_task(lab, lambda: said.append(deploy(lab, image="db:two", volumes=conf)))
    assert "to /data stays for its later tasks, and backups include it" in said[0] and "no later task" not in said[0]
    assert in_task(lab, "cat /data/rows /app/code") == "row\ntwo\n"

    lab.meshctl(1, "stack", "rm", "shop")
    wait_for(lambda: lab.meshctl(1, "volume", "ls", "-q").stdout.split() == [name], 30, "the unwritten volumes to go")
    lab.meshctl(1, "volume", "prune", "-f")
    assert "backups include" not in deploy(lab, image="db:two")
    assert in_task(lab, "cat /data/rows") == "row\n"

    # These are the manual's commands that give the volume a name.
    lab.meshctl(1, "service", "scale", "shop_db=0")
    lab.meshctl(1, "volume", "backup", name, str(tmp_path / "rows.tar"))
    lab.meshctl(1, "volume", "restore", "--node", "n1", "rows", str(tmp_path / "rows.tar"))
    lab.meshctl(1, "volume", "forget", "shop_db:/data")
    lab.meshctl(1, "service", "update", "--mount-add", "source=rows,target=/data", "--replicas", "1", "shop_db")
    lab.meshctl(1, "volume", "rm", "--node", "n1", name)
    assert in_task(lab, "cat /data/rows") == "row\n"
    wait_for(lambda: bound(lab) == ["rows"], what="the named volume to take its place")


@pytest.mark.long
def test_the_volume_stays_whatever_a_new_image_declares(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    lab.meshctl(1, "run", "--name", "base", IMAGE, "true")
    for tag, path in ("old", "/pg/data"), ("parent", "/pg"), ("child", "/pg/data/sub"):
        lab.meshctl(1, "commit", "--change", f"VOLUME {path}", "base", f"db:{tag}")
    deploy(lab, image="db:old")
    in_task(lab, "mkdir /pg/data/sub && echo row >/pg/data/sub/rows")
    for image in "db:parent", "db:child", IMAGE:
        replace_task(lab, partial(deploy, lab, image=image))
        assert in_task(lab, "cat /pg/data/sub/rows") == "row\n", image
        [name] = bound(lab)
        container = lab.running("shop_db")[0]["Status"]["ContainerStatus"]["ContainerID"]
        assert {m["Destination"]: m["Name"] for m in lab.get(1, f"/containers/{container}/json")["Mounts"]}["/pg/data"] == name


def test_a_plain_prune_keeps_a_volume_that_was_just_written(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    deploy(lab, image=IMAGE, volumes=["/data"])
    wait_released(lab)
    wait_for(lambda: [c for v in lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"] if c["Listed"]], what="the volume to be listed")

    # No event tells of this write, so the service is gone before it is reported.
    [data] = Path(lab.state(1)).glob("volumes/*/_data")
    (data / "rows").write_text("row")
    lab.meshctl(1, "service", "rm", "shop_db")
    wait_for(lambda: not lab.meshctl(1, "ps", "-aq").stdout, what="the container to go")

    # With --all, the node waits until the leader has said which volumes services need. The filter matches none.
    lab.meshctl(1, "volume", "prune", "-f", "--all", "--filter", "label=absent")
    assert "Deleted" not in lab.meshctl(1, "volume", "prune", "-f").stdout
    assert (data / "rows").exists()


def test_a_task_gets_no_new_volume_while_the_disk_is_absent(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    volumes, disk = Path(lab.state(1), "volumes"), Path(lab.state(1), "disk")
    lab.meshctl(1, "volume", "create", "earlier")
    volumes.rename(disk)
    volumes.mkdir()

    deploy(lab, image=IMAGE, volumes=["/data"])
    wait_for(lambda: "mount their disk" in lab.meshctl(1, "service", "ps", "--no-trunc", "shop_db").stdout, what="the task to wait")
    assert "mount their disk" in lab.meshctl(1, "volume", "create", "later", rc=1).stderr
    assert not list(volumes.glob("*/_data"))

    volumes.rename(volumes.with_name("hidden"))
    disk.rename(volumes)
    in_task(lab, "echo row >/data/rows")
    assert list(volumes.glob("*/_data/rows")) and len(lab.tasks("shop_db")) == 1


def test_a_rename_stops_until_the_data_has_a_name(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1, plane="nft")

    def rename(name: str, mount: str, rc: int = 0) -> str:
        named = {mount.split(":")[0]: {}} if ":" in mount else {}
        stack = json.dumps({"services": {name: SHOP | {"image": IMAGE, "volumes": [mount]}}, "volumes": named})
        return str(lab.meshctl(1, "stack", "deploy", "-d", "--prune", "--resolve-image", "never", "-c", "-", "shop", stdin=stack, rc=rc).stderr)

    rename("unwritten", "/data")
    lab.wait_running("shop_unwritten", 1)
    rename("db", "/data")
    in_task(lab, "echo row >/data/rows")
    said = rename("pg", "/data", rc=1)
    assert "shop_pg would start without the data that shop_db has written to /data" in said
    assert lab.meshctl(1, "service", "ls", "--format", "{{.Name}}").stdout.split() == ["shop_db"]

    remove, keep = re.findall(r"`(meshctl .*?)`", said)
    for command in [*keep.split(" && "), remove]:
        lab.meshctl(1, *[str(tmp_path / word) if word.endswith(".tar") else word for word in command.split()[1:]])
    [key] = re.findall(r"mount the volume (\S+) at /data", said)
    rename("pg", f"{key}:/data")
    assert lab.exec(lab.wait_running("shop_pg", 1)[0], "cat", "/data/rows").stdout == "row\n"


def test_a_rename_with_another_image_stops_too_and_dockers_prune_leaves_the_data(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    make_image(lab, 1, "one")
    lab.meshctl(1, "tag", "db:one", "pg:1")
    deploy(lab, image="db:one")
    in_task(lab, "echo row >/data/rows")
    prune = 1, "stack", "deploy", "--prune", "--resolve-image", "never", "-c", "-", "shop"

    def stack(**service: object) -> str:
        return json.dumps({"version": "3.8", "services": {"pg": SHOP | service}})

    for renamed in stack(image="pg:1"), stack(image=IMAGE, volumes=["/data"]):
        assert "shop_pg would start without the data that shop_db has written to /data" in lab.meshctl(*prune, stdin=renamed, rc=1).stderr
    lab.meshctl(*prune, "--dry-run", stdin=stack(image=IMAGE))

    # Docker's client removes the old service first, as `service rm` does.
    wait_released(lab)
    lab.docker(*prune, stdin=stack(image="pg:1"))
    wait_for(lambda: not lab.meshctl(1, "ps", "-aq", "--filter", "name=shop_db").stdout, what="the container to go")
    [rows] = Path(lab.state(1)).glob("volumes/*/_data/rows")
    for client in lab.docker, lab.meshctl:
        client(1, "volume", "prune", "-f")
        assert rows.parents[1].name in client(1, "volume", "ls", "-q").stdout

    lab.docker(*prune, stdin=json.dumps({"version": "3.8", "services": {"db": SHOP | {"image": "db:one"}}}))
    assert in_task(lab, "cat /data/rows") == "row\n"


@pytest.mark.long
def test_a_drain_right_after_the_first_write_moves_the_volume(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    deploy(lab, image=IMAGE, volumes=["/data"])
    here = lab.node_number(lab.wait_running("shop_db", 1)[0])
    in_task(lab, "echo row >/data/rows")
    lab.meshctl(1, "node", "update", "--availability", "drain", f"n{here}")
    wait_for(lambda: [t for t in lab.running("shop_db") if lab.node_number(t) != here], 90, "the task to move")
    assert in_task(lab, "cat /data/rows") == "row\n"
