# SPDX-License-Identifier: GPL-2.0-or-later
"""What a task has written to a bind mount is its service's data, however the mount is spelled.

Each daemon has a directory of its own over /srv, as in test_folders.py."""
import os
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from meshlab import IMAGE, Lab, wait_for
from repository import Repository
from restic_server import Restic
from test_folders import Site, nodes, service, site, stack

__all__ = ["nodes", "site"]

ON_N2 = {"constraints": ["node.role==worker"]}
CACHES = ("mkdir -p lib/__pycache__ build; echo 1 >lib/__pycache__/a.pyc; mkfifo fifo; "
          "echo Signature: 8a477f597d28d172789f06886806bc55 >build/CACHEDIR.TAG; echo 1 >build/a.o")


def provide(site: Site, *paths: str) -> None:
    """Gives each node a directory with a file at each path."""
    for k in site.lab.nodes:
        for path in paths:
            site.on_node(k, path).mkdir(parents=True)
            site.on_node(k, f"{path}/settings").write_text("of the owner")


def paths(site: Site) -> list[str]:
    return sorted(row.split("|")[0] for row in site.listed())


def marks(lab: Lab, k: int) -> list[int]:
    """Returns the number of marks in each fanotify group of node k."""
    fds = Path(f"/proc/{lab.pid(k)}/fd")
    groups = [fd for fd in fds.iterdir() if "fanotify" in os.path.realpath(fd)]
    return [(fds.parent / "fdinfo" / fd.name).read_text().count("fanotify mnt_id") for fd in groups]


def test_a_write_just_before_a_drain_binds_and_a_cache_does_not(site: Site) -> None:
    provide(site, "/srv/rows", "/srv/code")
    site.ctl("node", "update", "--availability", "pause", "n1")
    site.deploy(db=service("/srv/rows:/d", "/:/host"), web=service("/srv/code:/d"))
    site.task("db")
    site.sh("web", "true")
    site.ctl("node", "update", "--availability", "active", "n1")
    assert paths(site) == []

    site.sh("web", f"cd /d; {CACHES}")
    site.on_node(2, "/srv/code/settings").write_text("edited by the owner")
    site.sh("db", "echo one >/d/rows")
    site.ctl("node", "update", "--availability", "drain", "n2")
    wait_for(lambda: [site.lab.node_number(t) for t in site.lab.running("shop_web")] == [1], 30, "web to leave")
    assert site.node_of("db") == 2 and site.sh("db", "cat /d/rows") == ["one"]
    assert paths(site) == ["/srv/rows"]


@pytest.mark.long
def test_many_folders_share_one_group(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    def written() -> list[str]:
        return [v["Path"] for v in lab.get(1, "/_mesh/volumes")["Volumes"] if v["Copies"][0].get("Written")]

    lab, many = fresh_lab(nodes=1, plane="nft"), [tmp_path / str(n) for n in range(140)]
    for path in many:
        path.mkdir()
        (path / "settings").write_text("of the owner")
    mounts = [f"--mount=type=bind,src={path},dst=/d/{path.name}" for path in many]
    lab.create("--name", "app", "--stop-signal", "KILL", *mounts, IMAGE)
    wait_for(lambda: marks(lab, 1) == [len(many)], 30, "the marks", every=0.5)

    (many[0] / "settings").write_text("edited by the owner")
    lab.exec(lab.running("app")[0], "sh", "-c", f"echo one >/d/{many[-1].name}/rows")
    assert wait_for(written, 30, "the write", every=1) == [str(many[-1])]
    assert marks(lab, 1) == [len(many) - 1]


@pytest.mark.parametrize("mount", ["/srv/first:/d", "/srv/single/settings:/d/rows", "/d"])
def test_a_node_reports_a_first_write_at_once(site: Site, mount: str) -> None:
    def rows_of_db() -> list[str]:
        return [row for row in site.listed() if row.endswith("|shop_db")]

    provide(site, *re.findall(r"/srv/\w+", mount))
    site.deploy(db=service(mount, placement=ON_N2))
    site.task("db")
    wait_for(lambda: marks(site.lab, 2) == [1], what="the mark")
    assert not rows_of_db()

    # The next regular listing is ten seconds away.
    site.sh("db", "echo one >/d/rows")
    wait_for(lambda: marks(site.lab, 2) == [0], 5, "the node to read of the write")
    wait_for(rows_of_db, what="the data to be listed")


def test_replicas_start_together_on_an_empty_path(site: Site) -> None:
    provide(site, "/srv/pages")
    for k in site.lab.nodes:
        site.on_node(k, "/srv/uploads").mkdir()
    app, web = service("/srv/uploads:/d", replicas=2), service("/srv/pages:/d", replicas=2)
    del app["network_mode"], web["network_mode"]  # Replicas on the host's network always spread.
    site.deploy(app=app, web=web)

    first, second = site.lab.wait_running("shop_app", 2)
    site.lab.exec(first, "sh", "-c", "echo photo >/d/photo")
    assert site.lab.exec(second, "cat", "/d/photo").stdout == "photo\n"
    assert len({task["NodeID"] for task in site.lab.wait_running("shop_web", 2)}) == 2


@pytest.mark.long
def test_replicas_follow_the_one_that_writes_a_path(site: Site) -> None:
    provide(site, "/srv/wiki")
    app = service("/srv/wiki:/d", replicas=2)
    del app["network_mode"]
    site.deploy(app=app)
    writer, other = site.lab.wait_running("shop_app", 2)
    assert writer["NodeID"] != other["NodeID"]

    site.lab.exec(writer, "sh", "-c", "echo text >/d/page")
    wait_for(lambda: [t["NodeID"] for t in site.lab.running("shop_app")] == [writer["NodeID"]] * 2, 60, "the other replica to move")
    assert writer["ID"] in [t["ID"] for t in site.lab.running("shop_app")]


def test_a_deploy_says_what_backups_gain(site: Site, tmp_path: Path) -> None:
    provide(site, "/srv/gained")
    site.ctl("backup", "configure", *Restic(tmp_path).flags)
    site.deploy(db=service("/srv/gained:/d", placement=ON_N2, labels=["mesh.backup./d=false"]))
    site.sh("db", "echo one >/d/rows")
    wait_for(lambda: any(c["Bound"] for v in site.lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"]), what="the binding")
    assert "/srv/gained of service shop_db is left out" in site.ctl("backup", "run")

    assert "/srv/gained is saved from the next backup on" in site.deploy(db=service("/srv/gained:/d", placement=ON_N2))
    assert "left out" not in site.ctl("backup", "run")
    assert "is saved" not in site.deploy(db=service("/srv/gained:/d", placement=ON_N2))


def test_an_unchanged_deploy_says_once_what_backups_gain(site: Site, tmp_path: Path) -> None:
    def bound() -> int:
        return sum(bool(c["Bound"]) for v in site.lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"])

    provide(site, "/srv/whole", "/srv/alone")
    site.ctl("backup", "configure", *Restic(tmp_path).flags)
    db = service("/srv/whole:/d", "/srv/alone/settings:/settings", "/anonymous", placement=ON_N2)
    site.deploy(db=db)
    site.sh("db", "echo one | tee /d/rows /settings /anonymous/rows")
    wait_for(lambda: bound() == 3, 30, "the bindings")

    gains = ["/srv/whole is saved", "/srv/alone/settings is saved", "to /anonymous stays for its later tasks, and backups include it"]
    tried = site.ctl("stack", "deploy", "--dry-run", "--resolve-image", "never", "-c", site.folder / "stack.yml", "shop")
    first, second = site.deploy(db=db), site.deploy(db=db)
    assert "is up to date" in first
    assert [[said.count(gain) for gain in gains] for said in (tried, first, second)] == [[1, 1, 1], [1, 1, 1], [0, 0, 0]]


def test_writes_to_a_single_file_of_a_release_are_kept(site: Site, tmp_path: Path) -> None:
    def release(version: int, text: str) -> None:
        db = {**service("./users:/users", placement=ON_N2), "environment": [f"V={version}"]}
        repo.push({"stack.yml": stack(db=db), "users": text})
        site.ctl("stack", "follow", repo.bare, "-c", "stack.yml", "shop")

    def is_written() -> bool:
        return any(c.get("Written") for v in site.lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"])

    repo = Repository(tmp_path)
    release(1, "root\n")
    release(2, "admin\n")
    assert site.sh("db", "cat /users") == ["admin"] and not is_written()

    site.sh("db", "echo ann >>/users")
    release(3, "admin\n")
    assert site.sh("db", "echo $V; cat /users") == ["3", "admin", "ann"] and is_written()

    release(4, "other\n")
    assert site.sh("db", "cat /users") == ["other"]
    assert site.on_node(2, "/srv/mesh/shop/users.mesh-old").read_text() == "admin\nann\n"
