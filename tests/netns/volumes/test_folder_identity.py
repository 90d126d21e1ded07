# SPDX-License-Identifier: GPL-2.0-or-later
"""A task starts on the data that its service has had, or on other data that the owner has chosen, or it waits.

Each daemon has a directory of its own over the stack's folder, as in test_folders.py."""
import json
import re
import shlex
import shutil
from pathlib import Path
from typing import Any

from meshlab import IMAGE, run, wait_for
from restic_server import Restic
from test_folders import Site, nodes, service, site, stack

__all__ = ["nodes", "site"]

ON_N2 = {"constraints": ["node.role==worker"]}


def deploy(site: Site, checkout: str, **services: Any) -> str:
    """Deploys from a directory below the stack's folder."""
    (site.folder / checkout).mkdir(exist_ok=True)
    (site.folder / checkout / "stack.yml").write_text(stack(**services))
    return site.ctl("stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", site.folder / checkout / "stack.yml", "shop")


def why(site: Site, name: str) -> str:
    return site.ctl("why", f"shop_{name}", rc=None)


def wait_why(site: Site, name: str, text: str) -> str:
    said = str(wait_for(lambda: text in " ".join((out := why(site, name)).split()) and out, 40, f"why to say {text}", every=0.5))
    assert "data.folder-" not in said
    return said


def run_advice(site: Site, text: str, begin: str) -> None:
    command = re.search(f"meshctl ({begin}.*)", text)
    assert command, text
    site.ctl(*shlex.split(command[1]))


def restart(site: Site, name: str) -> None:
    site.ctl("service", "scale", f"shop_{name}=0")
    site.ctl("service", "scale", "-d", f"shop_{name}=1")


def remove_stack(site: Site) -> None:
    site.ctl("stack", "rm", "shop")
    wait_for(lambda: not any(site.lab.get(k, "/containers/json?all=1") for k in site.lab.nodes), 30, "the containers to go")


def test_another_checkout_keeps_the_data_and_a_moved_one_is_followed(site: Site) -> None:
    def services(version: int) -> dict[str, Any]:
        return {"db": {**service("./data:/d", placement=ON_N2), "environment": [f"V={version}"]}, "reader": service("./data:/d:ro")}

    deploy(site, "first", **services(1))
    site.sh("db", "echo one >/d/rows")
    said = deploy(site, "second", **services(2))
    assert f"keeps its data for /d in {site.folder}/first/data on n2" in said
    assert site.sh("db", "echo $V; cat /d/rows") == ["2", "one"] and site.sh("reader", "cat /d/rows") == ["one"]
    assert not site.on_node(2, site.folder / "second").exists()

    site.on_node(2, site.folder / "first").rename(site.on_node(2, site.folder / "moved"))
    assert f"its data has moved from {site.folder}/first/data to {site.folder}/moved/data on n2" in deploy(site, "moved", **services(3))
    assert site.sh("db", "echo $V; ls -A /d") == ["3", "rows"] and site.sh("reader", "cat /d/rows") == ["one"]
    wait_for(lambda: [row.split("|")[0] for row in site.listed() if "/first/" in row or "/moved/" in row] == [f"{site.folder}/moved/data"],
             30, "the former path to be forgotten")


def test_the_data_is_kept_through_a_rename_and_a_save_at_the_stop(site: Site) -> None:
    def saver(version: int) -> dict[str, Any]:
        script = f"trap 'echo {version} >>/d/dump; exit' TERM; touch /ready; sleep 1000 & wait"
        return {**service("./data:/d", placement=ON_N2), "entrypoint": ["sh", "-c", script], "stop_signal": "SIGTERM"}

    def dump(name: str) -> list[str]:
        return site.sh(name, "until [ -e /ready ]; do sleep 0.1; done; cat /d/dump || true")

    deploy(site, "saver1", db=saver(1))
    assert dump("db") == []
    deploy(site, "saver2", db=saver(2))
    assert dump("db") == ["1"]

    remove_stack(site)
    assert f"keeps its data for /d in {site.folder}/saver1/data" in deploy(site, "saver2", renamed=saver(3))
    assert dump("renamed") == ["1", "2"]


def test_releases_that_link_to_one_directory_may_be_pruned(site: Site) -> None:
    top = site.on_node(2, site.folder)
    (top / "shared").mkdir()
    for release in "r1", "r2":
        (top / release).mkdir()
        (top / release / "data").symlink_to("../shared")
        said = deploy(site, release, db=service("./data:/d", placement=ON_N2))
        site.sh("db", f"echo {release} >>/d/rows")
        site.listed()  # The node looks at its folders.
    assert "its data" not in said

    shutil.rmtree(top / "r1")
    restart(site, "db")
    assert site.sh("db", "cat /d/rows") == ["r1", "r2"]


def test_a_task_goes_to_a_node_that_has_its_source(site: Site) -> None:
    for k in site.lab.nodes:
        for place in site.folder, site.on_node(k, site.folder):
            (place / f"sources/conf{k}").mkdir(parents=True)
            (place / f"sources/data{k}").mkdir()
    deploy(site, "sources", **{f"{name}{k}": service(f"./{name}{k}:/d{mode}") for k in (2, 1) for name, mode in (("conf", ":ro"), ("data", ""))})
    assert [site.node_of(name) for name in ("conf1", "data1", "conf2", "data2")] == [1, 1, 2, 2]


def test_pages_that_no_task_has_written_follow_the_file(site: Site) -> None:
    for release in "v1", "v2":
        site.on_node(2, site.folder / release / "html").mkdir(parents=True)
        site.on_node(2, site.folder / release / "html/index").write_text("draft")
        said = deploy(site, release, web={**service("./html:/d", placement=ON_N2), "entrypoint": ["sh", "-c", "chown -R 33 /d; exec sleep 1000"]})
        wait_for(lambda: any(f"/{release}/html|" in row for row in site.listed()), what="the folder in the list")
        assert "keeps its data" not in said and site.sh("web", "cat /d/index") == ["draft"]

        site.on_node(2, site.folder / release / "html/index").write_text(release)
        assert site.sh("web", "cat /d/index") == [release]


def test_a_deleted_folder_starts_afresh_only_after_its_stack_was_removed(site: Site) -> None:
    db, data = service("./data:/d", placement=ON_N2), site.folder / "afresh/data"
    deploy(site, "afresh", db=db)
    site.sh("db", "echo one >/d/rows")
    remove_stack(site)
    assert "afresh" not in deploy(site, "afresh", db=db).replace("/afresh", "") and site.sh("db", "cat /d/rows") == ["one"]

    remove_stack(site)
    shutil.rmtree(site.on_node(2, data))
    assert f"{data} was deleted or renamed on n2 after the service was removed, so it starts afresh" in deploy(site, "afresh", db=db)
    assert site.sh("db", "ls -A /d") == []


def test_a_renamed_folder_is_missing(site: Site, tmp_path: Path) -> None:
    repo, data = Restic(tmp_path), site.folder / "renamed/data"
    here, aside = site.on_node(2, data), site.on_node(2, site.folder / "renamed/aside")
    deploy(site, "renamed", db=service("./data:/d", placement=ON_N2))
    site.sh("db", "echo one >/d/rows")
    site.ctl("backup", "configure", *repo.flags)
    site.ctl("backup", "run")

    here.rename(aside)
    here.mkdir()
    said = site.ctl("backup", "run", rc=1)
    site.ctl("backup", "configure", "--rm")
    assert f"{data}" in said and "missing" in said and "data.folder-" not in said
    wait_why(site, "db", f"folder {data} is missing from n2")
    assert f"{data}|n2|missing" in "".join(site.listed())

    restart(site, "db")
    wait_why(site, "db", f"waits for folder {data}, which is missing from n2")
    assert not site.lab.running("shop_db")
    aside.rename(here)
    assert site.sh("db", "cat /d/rows") == ["one"]

    here.rename(aside)
    wait_for(lambda: f"{data}|n2|missing" in "".join(site.listed()), what="the folder to be missed")
    assert "Stop it first: meshctl service scale shop_db=0" in site.ctl("volume", "use", data, "n2", rc=1)
    restart(site, "db")
    run_advice(site, wait_why(site, "db", "go on with what is at that path now"), "volume use")
    assert site.sh("db", "ls -A /d") == [] and (aside / "rows").exists()


def test_a_folder_waits_for_the_disk_that_has_its_description(site: Site) -> None:
    data = site.folder / "late/data"
    volumes, disk = Path(site.lab.state(2), "volumes"), Path(site.lab.state(2), "disk")

    def start_without_the_disk() -> str:
        site.ctl("service", "scale", "shop_db=0")
        site.lab.verb("stop", 2)
        volumes.rename(disk)
        site.lab.verb("start", 2)
        site.mount_folders(2)
        wait_for(lambda: f"{data}|n2|missing" in "".join(site.listed()), what="the folder to be missed")
        site.ctl("service", "scale", "-d", "shop_db=1")
        return wait_why(site, "db", f"waits for folder {data}, which is missing from n2")

    site.on_node(2, data).mkdir(parents=True)
    site.on_node(2, data / "rows").write_text("one\n")
    deploy(site, "late", db=service("./data:/d"))
    site.sh("db", "echo two >>/d/rows")

    start_without_the_disk()
    shutil.rmtree(volumes, ignore_errors=True)
    disk.rename(volumes)
    assert site.sh("db", "cat /d/rows") == ["one", "two"]

    # The disk is lost for good. The owner's choice counts, although another node has more files at the path.
    site.on_node(1, data).mkdir(parents=True)
    site.on_node(1, data / "rows").write_text("other\n" * 10000)
    run_advice(site, start_without_the_disk(), "volume use")
    assert site.sh("db", "cat /d/rows") == ["one", "two"]
    shutil.rmtree(disk)


def test_a_task_goes_to_the_node_that_has_its_files(site: Site) -> None:
    for k in site.lab.nodes:
        site.on_node(k, site.folder / f"found/db{k}").mkdir(parents=True)
        site.on_node(k, site.folder / f"found/db{k}/rows").write_text(f"n{k}")
    said = deploy(site, "found", **{f"{name}{k}": service(f"./db{k}:/d") for k in (2, 1) for name in "ab"})
    assert "empty folder" not in said
    for k in site.lab.nodes:
        assert site.sh(f"a{k}", "cat /d/rows") == site.sh(f"b{k}", "cat /d/rows") == [f"n{k}"]
        assert not site.on_node(3 - k, site.folder / f"found/db{k}").exists()


def test_the_owner_chooses_among_different_files(site: Site) -> None:
    for k in site.lab.nodes:
        for name, text in ("rows/row", f"n{k}"), ("code/page", "page"), ("code/.git/index", "index" * k):
            site.on_node(k, site.folder / "both" / name).parent.mkdir(parents=True)
            site.on_node(k, site.folder / "both" / name).write_text(text)
    (site.folder / "both").mkdir(exist_ok=True)
    (site.folder / "both/stack.yml").write_text(stack(web=service("./code:/d")))
    site.ctl("stack", "deploy", "-d", "--resolve-image", "never", "-c", site.folder / "both/stack.yml", "shop")
    assert site.sh("web", "cat /d/page") == ["page"]

    # A deploy would stop at these files, but `service create` does not ask the nodes.
    site.ctl("service", "create", "-d", "--no-resolve-image", "--name", "shop_db", "--label", "com.docker.stack.namespace=shop", "--label", "mesh.backup./d=true",
             "--mount", f"type=bind,src={site.folder}/both/rows,dst=/d", IMAGE)
    advice = " ".join(wait_why(site, "db", "several nodes have files for it").split())
    assert not site.lab.running("shop_db")
    assert all(f"meshctl volume use {site.folder}/both/rows n{k}" in advice for k in site.lab.nodes)
    site.ctl("volume", "use", site.folder / "both/rows", "n2")
    assert site.sh("db", "cat /d/row") == ["n2"]


def test_replicas_share_a_new_folder_and_spread_over_checkouts(site: Site) -> None:
    for k in site.lab.nodes:
        site.on_node(k, site.folder / "replicas/html").mkdir(parents=True)
        site.on_node(k, site.folder / "replicas/html/index").write_text("page")
    app, web = service("./uploads:/d", replicas=2), service("./html:/d", replicas=2)
    del app["network_mode"], web["network_mode"]  # Replicas on the host's network always spread.
    deploy(site, "replicas", app=app, web=web)

    first, second = site.lab.wait_running("shop_app", 2)
    site.lab.exec(first, "sh", "-c", "echo photo >/d/photo")
    assert site.lab.exec(second, "cat", "/d/photo").stdout == "photo\n"
    assert len({task["NodeID"] for task in site.lab.wait_running("shop_web", 2)}) == 2


def test_nested_folders_and_an_inner_disk_are_restored_as_one(site: Site, tmp_path: Path) -> None:
    repo, outer = Restic(tmp_path), site.folder / "nested/app"
    deploy(site, "nested", app=service("./app:/d"), uploads=service("./app/uploads:/d"))
    k = site.node_of("app")
    assert site.node_of("uploads") == k

    def on_node(script: str) -> list[str]:
        return str(run("nsenter", "-t", str(site.lab.pid(k)), "-m", "sh", "-ec", f"cd {outer}; {script}").stdout).split()

    site.sh("app", "echo page >/d/page")
    site.sh("uploads", "echo photo >/d/photo")
    on_node("mkdir disk; mount -t tmpfs tmpfs disk; echo saved >disk/file")
    site.listed()  # The node looks at its folders.
    site.ctl("backup", "configure", *repo.flags)
    site.ctl("backup", "run")
    on_node("mkdir ../aside; mount --move disk ../aside")
    assert "missing" in site.ctl("backup", "run", rc=1)
    on_node("mount --move ../aside disk")
    site.ctl("backup", "configure", "--rm")

    remove_stack(site)
    on_node("echo later | tee page uploads/photo disk/file")
    plan = site.ctl("backup", "restore", *repo.flags, "--volume", outer, "--force", "--yes")
    assert f"it includes the folder {outer}/uploads" in plan and "data.folder-" not in plan
    assert on_node("cat page uploads/photo disk/file; stat -fc %T disk; ls -A; umount -l disk") == [
        "page", "photo", "saved", "tmpfs", "disk", "page", "uploads"]


def test_parted_folders_are_brought_together(site: Site, tmp_path: Path) -> None:
    inner = site.folder / "parted/app/uploads"
    deploy(site, "parted", app=service("./app:/d", placement={"constraints": ["node.role==manager"]}), uploads=service("./app/uploads:/d", placement=ON_N2))
    site.sh("uploads", "echo photo >/d/photo")
    advice = wait_why(site, "uploads", "so service shop_app does not see its files")

    site.ctl("service", "scale", "shop_uploads=0")
    shutil.copytree(site.on_node(2, inner), site.on_node(1, inner))
    run_advice(site, advice, "volume use")
    site.ctl("service", "update", "-d", "--replicas", "1", "--constraint-rm", "node.role==worker", "shop_uploads")
    assert site.node_of("uploads") == 1 and site.sh("uploads", "cat /d/photo") == site.sh("app", "cat /d/uploads/photo") == ["photo"]

    def note() -> str:
        return str(next((row for row in site.ctl("doctor", "--format", "json", rc=None).splitlines() if "no task sees" in row), ""))

    advice = json.loads(wait_for(note, 10, "the note on the folder on n2"))["Mend"]
    site.ctl("volume", "backup", "--node", "n2", inner, tmp_path / "left.tar")
    assert b"photo\n" in (tmp_path / "left.tar").read_bytes()
    run_advice(site, advice, "volume rm")
    wait_for(lambda: not note(), 10, "the folder on n2 to be forgotten")


def test_read_only_folders_and_single_files_are_saved(site: Site, tmp_path: Path) -> None:
    repo, top = Restic(tmp_path), site.folder / "single"
    for place in top, site.on_node(2, top):
        (place / "conf").mkdir(parents=True)
        (place / "conf/site").write_text("conf")
        (place / "db.sqlite").write_text("")
    site.ctl("backup", "configure", *repo.flags)
    said = deploy(site, "single", app=service("./conf:/conf:ro", "./db.sqlite:/db.sqlite", placement=ON_N2))
    assert f"{top}/conf" in said and f"{top}/db.sqlite" in said
    site.sh("app", "echo one >>/db.sqlite")
    assert "left out" not in site.ctl("backup", "run")
    site.ctl("backup", "configure", "--rm")

    remove_stack(site)
    shutil.rmtree(site.on_node(2, top))
    site.ctl("backup", "restore", *repo.flags, "--stack", "shop", "--force", "--yes")
    deploy(site, "single", app=service("./conf:/conf:ro", "./db.sqlite:/db.sqlite", placement=ON_N2))
    assert site.sh("app", "cat /db.sqlite /conf/site") == ["one", "conf"]


def test_a_task_waits_for_an_external_volume_that_no_node_has(site: Site) -> None:
    site.lab.meshctl(2, "volume", "create", "blog_pgdata")
    wait_for(lambda: any(row.startswith("blog_pgdata|") for row in site.listed()), what="the volume in the list")
    (site.folder / "stack.yml").write_text(json.dumps({"volumes": {"pgdata": {"external": True}}, "services": {"db": service("pgdata:/d")}}))
    said = site.ctl("stack", "deploy", "-d", "--resolve-image", "never", "-c", site.folder / "stack.yml", "shop")
    assert "waits for volume pgdata, which is external" in said and "blog_pgdata on n2" in said

    advice = wait_why(site, "db", "which no node has. Similar volumes: blog_pgdata on n2")
    assert not site.lab.running("shop_db")
    run_advice(site, advice, "volume create")
    assert site.sh("db", "ls -A /d") == []


def test_a_rejected_task_leaves_no_volume(site: Site) -> None:
    absent = {"type": "bind", "source": "/srv/absent", "target": "/absent"}
    (site.folder / "stack.yml").write_text(json.dumps({"volumes": {"never": {}}, "services": {
        "db": {**service(placement=ON_N2), "volumes": ["never:/d", absent]}}}))
    site.ctl("stack", "deploy", "-d", "--resolve-image", "never", "-c", site.folder / "stack.yml", "shop")
    wait_for(lambda: any(t["Status"]["State"] == "rejected" for t in site.lab.tasks("shop_db")), what="the rejection")
    assert "shop_never" not in [v["Name"] for v in site.lab.get(2, "/volumes")["Volumes"]]

    site.on_node(1, "/srv/absent").mkdir()
    site.ctl("service", "update", "-d", "--constraint-rm", "node.role==worker", "--constraint-add", "node.role==manager", "shop_db")
    assert site.node_of("db") == 1
