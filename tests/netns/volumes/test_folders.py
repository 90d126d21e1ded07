# SPDX-License-Identifier: GPL-2.0-or-later
"""A folder is a volume that has a path.

The nodes of a lab share the machine's files. Here each daemon has a directory of its own over the stack's folder and over /srv."""
import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, run, wait_for
from repository import Repository


@dataclass
class Site:
    lab: Lab
    top: Path

    @property
    def folder(self) -> Path:
        """The stack's file is here."""
        return self.top / "stack"

    def on_node(self, k: int, path: str | Path) -> Path:
        """Returns where the test finds what node k has at the path."""
        if Path(path).is_relative_to("/srv"):
            return self.top / f"srv{k}" / Path(path).relative_to("/srv")
        return self.top / f"stack{k}" / Path(path).relative_to(self.folder)

    def mount_folders(self, k: int) -> None:
        """The mounts end with the node's daemon."""
        assert not os.path.samefile(f"/proc/{self.lab.pid(k)}/ns/mnt", "/proc/self/ns/mnt")
        for path in self.folder, Path("/srv"):
            self.on_node(k, path).mkdir(exist_ok=True)
            run("nsenter", "-t", str(self.lab.pid(k)), "-m", "mount", "--bind", self.on_node(k, path), path)

    def ctl(self, *args: Any, rc: int | None = 0) -> str:
        p = self.lab.meshctl(1, *args, rc=rc)
        return str(p.stdout + p.stderr)

    def deploy(self, **services: Any) -> str:
        (self.folder / "stack.yml").write_text(stack(**services))
        return self.ctl("stack", "deploy", "--resolve-image", "never", "-c", self.folder / "stack.yml", "shop")

    def task(self, name: str) -> Any:
        return self.lab.wait_running(f"shop_{name}", 1)[0]

    def node_of(self, name: str) -> int:
        return self.lab.node_number(self.task(name))

    def sh(self, name: str, script: str) -> list[str]:
        return str(self.lab.exec(self.task(name), "sh", "-c", script).stdout).split()

    def listed(self) -> list[str]:
        return self.ctl("volume", "ls", "--format", "{{.Name}}|{{.Node}}|{{.State}}|{{.Users}}").splitlines()


@pytest.fixture(scope="module")
def nodes(machine: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with Lab("f", nodes=2, plane="nft") as lab:
        made = Site(lab, tmp_path_factory.mktemp("folders"))
        made.folder.mkdir()
        for k in lab.nodes:
            made.mount_folders(k)
        yield made


@pytest.fixture
def site(nodes: Site) -> Iterator[Site]:
    marks = nodes.lab.log_marks()
    yield nodes
    print(nodes.lab.logs(marks))
    nodes.lab.clean()


def service(*volumes: str, **deploy: Any) -> dict[str, Any]:
    return {"image": IMAGE, "network_mode": "host", "entrypoint": ["sleep", "1000"], "stop_signal": "SIGKILL", "volumes": volumes,
            "deploy": {"update_config": {"monitor": "1ms"}, "restart_policy": {"delay": "100ms"}, **deploy}}


def pushed(**services: dict[str, Any]) -> str:
    """A stack file without the host's network, with which a push could not change a service."""
    return stack(**{name: {k: v for k, v in s.items() if k != "network_mode"} for name, s in services.items()})


def stack(**services: Any) -> str:
    return json.dumps({"services": services})


def test_a_folder_is_listed_and_moves_with_all_its_services(site: Site) -> None:
    data = site.folder / "data"
    site.deploy(app=service("./data:/d:ro"), db=service("./data:/d"), worker=service("./data:/d"))
    here = site.node_of("db")
    there = 3 - here
    site.sh("db", "echo one >/d/rows; chown 70:70 /d /d/rows; chmod 750 /d")
    assert site.sh("app", "cat /d/rows") == site.sh("worker", "cat /d/rows") == ["one"]
    wait_for(lambda: [row.split("|")[:3] for row in site.listed()] == [[str(data), f"n{here}", "in use"]], what="the folder in the list")
    assert all(name in site.listed()[0] for name in ("shop_app", "shop_db", "shop_worker"))
    assert not site.lab.get(here, "/volumes")["Volumes"], "docker's clients know it as a bind mount"

    site.on_node(there, data).mkdir()
    site.on_node(there, data / "mine").write_text("kept")
    assert f"other files in {data}" in site.ctl("volume", "move", data, f"n{there}", rc=1)
    site.on_node(there, data / "mine").unlink()

    assert f"volume {data}: service shop_" in site.ctl("volume", "forget", data, rc=1)
    said = site.ctl("volume", "move", data, f"n{there}")
    assert f"{data}: n{here} -> n{there}: done" in said and "prune" not in said
    assert [site.node_of(name) for name in ("app", "db", "worker")] == [there] * 3
    assert site.sh("worker", "echo two >>/d/rows; ls -A /d; stat -c %a:%u /d /d/rows") == ["rows", "750:70", "644:70"]
    assert site.on_node(here, data / "rows").read_text() == "one\n"
    site.ctl("volume", "prune", "-f", "--old")
    assert site.on_node(here, data / "rows").exists()

    site.ctl("volume", "move", data, f"n{here}")
    assert site.node_of("app") == here and site.sh("app", "cat /d/rows") == ["one", "two"]


def test_a_move_takes_code_that_the_target_has_too(site: Site) -> None:
    code, data = site.folder / "code", site.folder / "rows"
    for k in 1, 2:
        site.on_node(k, code).mkdir()
        site.on_node(k, code / "main").write_text("new")
    site.deploy(app=service("./rows:/d", "./code:/code"))
    here = site.node_of("app")
    there = 3 - here
    site.sh("app", "echo one >/d/rows; mkdir /code/__pycache__; touch /code/__pycache__/main.pyc")
    site.on_node(there, data).mkdir(exist_ok=True)
    wait_for(lambda: len(site.listed()) >= 2, what="both folders in the list")

    task = site.task("app")["ID"]
    site.on_node(there, code / "main").write_text("old")
    assert f"other files in {code}, such as {code}/main" in site.ctl("volume", "move", data, f"n{there}", rc=1)
    site.ctl("volume", "move", "--cancel", data)
    assert site.task("app")["ID"] == task and site.on_node(there, code / "main").read_text() == "old"

    site.on_node(there, code / "main").write_text("new")
    site.ctl("volume", "move", data, f"n{there}")
    assert site.node_of("app") == there and site.sh("app", "cat /d/rows /code/main") == ["one", "new"]


def test_a_drain_takes_a_folder_only_along_with_a_volume(site: Site) -> None:
    site.ctl("node", "update", "--availability", "pause", "n1")
    (site.folder / "stack.yml").write_text(json.dumps({"volumes": {"rows": {}}, "services": {
        "db": service("./logs:/d", "rows:/rows"), "files": service("./uploads:/d")}}))
    site.ctl("stack", "deploy", "--resolve-image", "never", "-c", site.folder / "stack.yml", "shop")
    site.sh("db", "echo log >/d/log; echo row >/rows/row")
    files = site.task("files")["ID"]
    site.ctl("node", "update", "--availability", "active", "n1")

    site.ctl("node", "update", "--availability", "drain", "n2")
    wait_for(lambda: [site.lab.node_number(t) for t in site.lab.running("shop_db")] == [1], 40, "the move")
    assert site.sh("db", "cat /d/log /rows/row") == ["log", "row"]
    assert site.task("files")["ID"] == files

    advice = f"meshctl volume move {site.folder}/uploads NODE"
    assert advice in " ".join(site.ctl("doctor", rc=None).split())
    site.ctl(*advice.replace("NODE", "n1").split()[1:])
    assert site.node_of("files") == 1


def test_a_folder_is_saved_and_restored_by_its_path(site: Site, tmp_path: Path) -> None:
    saved, archive = site.folder / "saved", tmp_path / "saved.tar"
    site.deploy(db=service("./saved:/d", placement={"constraints": ["node.role==worker"]}))
    site.sh("db", "echo one >/d/rows")
    site.ctl("volume", "backup", saved, archive)
    site.sh("db", "echo two >/d/rows; touch /d/later")
    assert "shop_db" in site.ctl("volume", "restore", "--force", saved, archive, rc=1)
    assert "belongs to the system" in site.ctl("volume", "restore", "/proc/none", archive, rc=1)

    site.ctl("service", "scale", "shop_db=0")
    wait_for(lambda: not site.lab.tasks("shop_db"), what="the task to go")
    assert "--force" in site.ctl("volume", "restore", saved, archive, rc=1)
    site.ctl("volume", "restore", "--force", saved, archive)
    site.ctl("service", "scale", "-d", "shop_db=1")
    assert site.sh("db", "ls -A /d; cat /d/rows") == ["rows", "one"]


@pytest.mark.parametrize("k", [1, 2], ids=["manager", "worker"])
def test_an_archive_fills_no_deleted_volume_that_its_service_has_left(site: Site, tmp_path: Path, k: int) -> None:
    former, now, archive = f"former{k}", f"now{k}", str(tmp_path / "rows.tar")
    site.lab.create("--name", "shop_db", "--constraint", "node.role==worker", "--mount", f"src={former},dst=/d", "--stop-signal", "KILL", IMAGE, "sleep", "1000")
    site.sh("db", "echo saved >/d/rows")
    site.lab.meshctl(2, "volume", "backup", former, archive)
    site.ctl("service", "scale", "shop_db=0")
    wait_for(lambda: site.lab.meshctl(1, "volume", "forget", "shop_db:/d", rc=None).returncode == 0, what="the answer to be taken")
    site.ctl("service", "update", "-d", "--mount-add", f"src={now},dst=/d", "shop_db")
    wait_for(lambda: site.lab.meshctl(2, "volume", "rm", "--force", former, rc=None).returncode == 0, what="the volume to be removed")
    wait_for(lambda: former not in site.ctl("volume", "ls", "-q"), what="the managers to forget it")

    def restore(name: str, rc: int = 0) -> str:
        return str(site.lab.meshctl(k, "volume", "restore", "--node", "n2", name, archive, rc=rc).stderr)

    assert f"Service shop_db now has {now} at /d, in place of {former}." in restore(former, rc=1)
    assert not Path(site.lab.state(2), "volumes", former).exists()
    for name in f"chosen{k}", now:
        restore(name)
        assert Path(site.lab.state(2), "volumes", name, "_data/rows").read_text() == "saved\n"


def test_tracked_files_never_cost_the_rows(site: Site, tmp_path: Path) -> None:
    def push(files: dict[str, str | Path]) -> None:
        repo.push(files)
        site.ctl("stack", "follow", "shop")

    repo, services = Repository(tmp_path), {"db": service("./data:/d"), "web": service("./data:/d:ro")}
    repo.push({"stack.yml": pushed(**services), "data/.gitkeep": ""})
    site.ctl("stack", "follow", repo.bare, "-c", "stack.yml", "shop")
    site.sh("db", "echo one >/d/rows")

    for text in "first", "second":
        push({"data/README": text})
        assert site.sh("db", "cat /d/rows /d/README") == site.sh("web", "cat /d/rows /d/README") == ["one", text]

    repo.git("rm", "-r", "data")
    for n in range(2):
        push({"stack.yml": pushed(**{name: {**s, "environment": [f"V={n}"]} for name, s in services.items()})})
        assert site.sh("db", "echo $V; cat /d/rows") == site.sh("web", "echo $V; cat /d/rows") == [str(n), "one"]


def test_a_deploy_from_a_work_tree_keeps_the_rows_outside_it(site: Site, tmp_path: Path) -> None:
    def deploy(version: str) -> None:
        (repo.work / "stack.yml").write_text(stack(db={**service("./tree:/d"), "environment": [f"V={version}"]}))
        site.ctl("stack", "deploy", "--with-files", "--detach=false", "--resolve-image", "never", "-c", repo.work / "stack.yml", "shop")

    repo = Repository(tmp_path)
    repo.push({"tree/README": "text"})
    deploy("1")
    site.sh("db", "echo one >/d/rows")
    deploy("2")  # The node has not yet reported the write.
    assert site.sh("db", "echo $V; cat /d/rows /d/README") == ["2", "one", "text"]
    assert site.on_node(site.node_of("db"), "/srv/mesh/shop/tree/rows").exists() and os.listdir(repo.work / "tree") == ["README"]

    repo.git("rm", "-r", "tree")
    deploy("3")
    assert site.sh("db", "echo $V; cat /d/rows") == ["3", "one"]


def test_a_deploy_that_would_delete_a_tasks_own_copy_is_refused(site: Site, tmp_path: Path) -> None:
    repo, worker = Repository(tmp_path), {"constraints": ["node.role==worker"]}
    repo.push({"stack.yml": pushed(db=service("./own:/d", placement=worker, labels=["mesh.volumes=disposable"])), "own/README": "text"})
    site.ctl("stack", "follow", repo.bare, "-c", "stack.yml", "shop")
    site.sh("db", "echo one >/d/rows; touch -d @$(($(date +%s) + 1)) /d/rows")

    repo.push({"stack.yml": pushed(db=service("./own:/d", placement=worker))})
    copy = site.ctl("stack", "follow", "shop", rc=1).partition(":/d/rows, and this deploy")[2].partition("meshctl cp ")[2].split()[0]
    site.ctl("cp", copy, str(tmp_path / "saved"))
    assert (tmp_path / "saved/rows").exists()
    assert site.sh("db", "cat /d/rows; rm /d/rows") == ["one"]

    repo.push({"own/README": "again"})
    site.ctl("stack", "follow", "shop")
    assert site.on_node(2, "/srv/mesh/shop/own/README").read_text() == "again"


def test_a_missing_file_does_not_become_a_folder(site: Site) -> None:
    conf = site.on_node(2, site.folder / "web.conf")
    conf.write_text("conf")
    site.deploy(web=service("./web.conf:/web.conf", placement={"constraints": ["node.role==worker"]}))
    assert site.sh("web", "cat /web.conf") == ["conf"]
    assert site.listed() == [f"{site.folder}/web.conf|n2|in use|shop_web"]
    first = site.task("web")["ID"]

    conf.unlink()
    site.ctl("service", "update", "-d", "--force", "--update-failure-action", "continue", "shop_web")
    wait_for(lambda: any("web.conf, which is missing from n2" in t["Status"].get("Err", "") for t in site.lab.tasks("shop_web")), what="the refusal")
    assert not conf.exists()
    conf.write_text("back")
    wait_for(lambda: [t for t in site.lab.running("shop_web") if t["ID"] != first], what="the next task")
    assert site.sh("web", "cat /web.conf") == ["back"]


def test_a_folder_that_only_git_keeps_is_made_on_a_node(site: Site) -> None:
    (kept := site.folder / "kept").mkdir()
    (kept / ".gitkeep").touch()
    site.deploy(db=service("./kept:/data"))
    assert site.sh("db", "echo row >/data/rows; ls -A /data") == ["rows"]
