# SPDX-License-Identifier: GPL-2.0-or-later
"""A deploy that could mean two things for a mount stops before any change, and asks once.

Each daemon has a directory of its own over the stack's folder, as in test_folders.py."""
import json
import re
import shlex
import shutil
from pathlib import Path
from typing import Any

import pytest
from meshlab import wait_for
from repository import Repository
from test_folders import Site, nodes, pushed, service, site

__all__ = ["nodes", "site"]

ON_N2 = {"constraints": ["node.role==worker"]}
KEEP, FOLLOW = "keep the data", "follow the file"


def on_n2(mount: str, version: object = 0) -> dict[str, Any]:
    return {**service(mount, placement=ON_N2), "environment": [f"V={version}"]}


def deploy(site: Site, checkout: str, db: dict[str, Any], *flags: str, name: str = "shop", rc: int = 0) -> str:
    file = site.folder / checkout / "stack.yml"
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps({"volumes": {"rows": {}, "other": {}}, "services": {"db": db}}))
    return site.ctl("stack", "deploy", "--detach=false", "--resolve-image", "never", *flags, "-c", file, name, rc=rc)


def choose(site: Site, said: str, choice: str) -> None:
    command = re.search(f"[Tt]o {choice}[^:]*: meshctl (volume \\w+ [\\w:/]+)", " ".join(said.split()))
    assert command, said
    site.ctl(*shlex.split(command[1]))


def check_out(site: Site, checkout: str, code: str) -> None:
    src = site.on_node(2, site.folder / checkout / "src")
    shutil.rmtree(src, ignore_errors=True)
    src.mkdir(parents=True)
    (src / "main").write_text(code)


def write_rows(site: Site) -> None:
    site.sh("db", "echo one >/d/rows")
    site.listed()  # The node looks at its volumes.


def test_code_beside_data_is_asked_about_once(site: Site) -> None:
    check_out(site, "r1", "1")
    deploy(site, "r1", on_n2("./src:/d"))
    write_rows(site)
    before = site.lab.get(1, "/services/shop_db")["Version"]

    check_out(site, "r2", "2")
    for flags in ("--dry-run",), ():
        said = deploy(site, "r2", on_n2("./src:/d"), *flags, rc=1)
        assert re.search(r"r1/src on n2 \(5B, changed \w+ ago\), but it would get \S+r2/src on n2 \(1B, changed \w+ ago\)", said), said
    assert site.lab.get(1, "/services/shop_db")["Version"] == before

    choose(site, said, FOLLOW)
    for version, checkout in enumerate(["r2", "r3", "r3"], 2):  # The last one is a fresh clone.
        check_out(site, checkout, str(version))
        deploy(site, checkout, on_n2("./src:/d", version))
        assert site.sh("db", "ls /d; cat /d/main") == ["main", str(version)]
        write_rows(site)


def test_a_fresh_clone_stops_a_deploy_and_a_start(site: Site) -> None:
    check_out(site, "clone", "1")
    deploy(site, "clone", on_n2("./src:/d"))
    write_rows(site)

    check_out(site, "clone", "2")
    assert "missing from its disk" in deploy(site, "clone", on_n2("./src:/d", 2), rc=1)
    site.ctl("service", "scale", "shop_db=0")
    site.ctl("service", "scale", "-d", "shop_db=1")
    choose(site, wait_for(lambda: "waits for folder" in (said := site.ctl("why", "shop_db", rc=None)) and said, what="the wait"), FOLLOW)
    assert site.sh("db", "cat /d/main") == ["2"]


def test_an_edited_path_keeps_the_data_if_the_owner_says_so(site: Site) -> None:
    deploy(site, "edited", on_n2("./db/data:/d"))
    write_rows(site)
    choose(site, deploy(site, "edited", on_n2("./data:/d"), rc=1), KEEP)

    said = deploy(site, "edited", on_n2("./data:/d", 2))
    assert site.sh("db", "echo $V; cat /d/rows") == ["2", "one"]
    choose(site, said, "change that")
    deploy(site, "edited", on_n2("./data:/d", 3))
    assert site.sh("db", "echo $V; ls /d") == ["3"]


@pytest.mark.long
def test_another_volume_is_asked_about_also_in_a_rollback(site: Site) -> None:
    deploy(site, "named", on_n2("rows:/d"))
    site.sh("db", "echo one >/d/rows")
    said = deploy(site, "named", on_n2("other:/d"), rc=1)
    assert "its data is in shop_rows on n2 (4B" in said
    for change in ["--mount-add", "src=shop_other,dst=/d"], ["--mount-rm", "/d"]:
        assert "meshctl volume use shop_db:/d" in site.ctl("service", "update", "-d", *change, "shop_db", rc=1)

    choose(site, said, KEEP)
    said = deploy(site, "named", on_n2("other:/d", 2))
    assert site.sh("db", "echo $V; cat /d/rows") == ["2", "one"]
    site.ctl("stack", "rm", "shop")
    deploy(site, "named", on_n2("other:/d", 2))
    assert site.sh("db", "cat /d/rows") == ["one"]

    choose(site, said, FOLLOW)
    deploy(site, "named", on_n2("./data:/d", 3))
    assert site.sh("db", "echo $V; ls /d") == ["3"]
    write_rows(site)
    assert "meshctl volume use shop_db:/d" in deploy(site, "named", on_n2("rows:/d"), "--dry-run", rc=1)
    choose(site, site.ctl("stack", "rollback", "--detach=false", "shop", rc=1), FOLLOW)
    site.ctl("stack", "rollback", "--detach=false", "shop")
    assert site.sh("db", "echo $V; cat /d/rows") == ["2", "one"]


def test_a_followed_stack_stops_too(site: Site, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    repo.push({"stack.yml": pushed(db=on_n2("./first:/d"))})
    site.ctl("stack", "follow", repo.bare, "-c", "stack.yml", "shop")
    write_rows(site)

    repo.push({"stack.yml": pushed(db=on_n2("./second:/d", 2))})
    choose(site, site.ctl("stack", "follow", "shop", rc=1), KEEP)
    site.ctl("stack", "follow", "shop")
    assert site.sh("db", "echo $V; cat /d/rows") == ["2", "one"]


def test_a_relative_folder_belongs_to_one_stack(site: Site) -> None:
    deploy(site, "live", on_n2("./data:/d"), name="first")
    assert "belongs to stack first" in deploy(site, "live", on_n2("./data:/d"), rc=1)
    site.lab.exec(site.lab.wait_running("first_db", 1)[0], "sh", "-c", "echo one >/d/rows")
    said = deploy(site, "live", on_n2("./data:/d"), rc=1)
    assert "belongs to stack first" in said and not site.lab.meshctl(1, "service", "ls", "-q", "--filter", "name=shop").stdout
    assert "belongs to stack first" in site.lab.docker(1, "stack", "deploy", "--resolve-image", "never", "-c", site.folder / "live/stack.yml", "shop", rc=1).stderr
    deploy(site, "live", on_n2(f"{site.folder}/live/data:/d"), "--dry-run")

    site.ctl(*said.rpartition("meshctl ")[2].split())
    deploy(site, "live", on_n2("./data:/d"))
    assert site.sh("db", "cat /d/rows") == ["one"]


def test_stacks_share_unwritten_files_only_with_ro(site: Site) -> None:
    check_out(site, "untidy", "1")
    site.on_node(2, site.folder / "untidy/web.conf").write_text("conf")
    web = service("./src:/d", "./web.conf:/web.conf", placement=ON_N2)
    deploy(site, "untidy", web, name="first")
    said = deploy(site, "untidy", web, rc=1)
    assert said.count("belongs to stack first") == 2 and ":ro" in said
    deploy(site, "untidy", service("./src:/d:ro", "./web.conf:/web.conf:ro", placement=ON_N2))
    assert site.sh("db", "cat /d/main /web.conf") == ["1conf"]


def test_different_files_on_two_nodes_stop_a_new_service(site: Site) -> None:
    for k in site.lab.nodes:
        for name, rows in ("code", 1), ("data", k):
            site.on_node(k, site.folder / "both" / name).mkdir(parents=True)
            site.on_node(k, site.folder / "both" / name / "rows").write_text("row\n" * rows)

    deploy(site, "both", service("./code:/d"), "--dry-run")
    said = deploy(site, "both", service("./data:/d"), rc=1)
    assert "on n1 (4B, changed" in said and "on n2 (8B, changed" in said
    deploy(site, "both", service("./data:/d", placement={"constraints": ["node.hostname==n1"]}))
    assert site.sh("db", "cat /d/rows") == ["row"]
