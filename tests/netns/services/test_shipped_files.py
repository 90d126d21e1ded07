# SPDX-License-Identifier: GPL-2.0-or-later
"""The files that a release brings to the nodes, from a followed repository or from the user's computer."""
import base64
import io
import json
import os
import re
import shlex
import tarfile
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for
from repository import Repository

LONG = "long" * 30


def service(*volumes: str, replicas: int = 1, **keys: Any) -> dict[str, Any]:
    deploy = {"replicas": replicas, "update_config": {"monitor": "1ms", "parallelism": 0}, "placement": {"constraints": ["node.role==worker"]}}
    return {"image": IMAGE, "entrypoint": ["sleep", "1000"], "stop_signal": "SIGKILL", "volumes": volumes, "deploy": deploy, **keys}


def stack(**services: Any) -> str:
    return json.dumps({"services": services})


def ctl(lab: Lab, *args: Any, **kw: Any) -> str:
    p = lab.meshctl(1, *args, **kw)
    return str(p.stdout + p.stderr)


def sh(lab: Lab, name: str, script: str) -> list[str]:
    return str(lab.exec(lab.running(name)[0], "sh", "-c", script).stdout).split()


def parts(lab: Lab) -> set[str]:
    return {c["Spec"]["Name"] for c in lab.get(1, "/configs")}


def container(lab: Lab, name: str) -> Any:
    return lab.get(1, f"/services/{name}")["Spec"]["TaskTemplate"]["ContainerSpec"]


def test_files_follow_the_releases(lab: Lab, tmp_path: Path) -> None:
    repo, private = Repository(tmp_path), tmp_path / "private"
    private.write_text("ONLY_FOR_ROOT")
    disposable = service("${PWD}/web.conf:/etc/web.conf")
    disposable["deploy"]["labels"] = ["mesh.volumes=disposable"]
    text = stack(web=service("./html:/srv:ro", "./web.conf:/srv/nested.conf:ro"), other=disposable)
    (repo.work / "html").mkdir()
    (repo.work / "html/run").write_text("#!/bin/sh\necho ran\n")
    (repo.work / "html/run").chmod(0o4750)
    repo.git("add", "html")
    repo.push({"stack.yml": text, "web.conf": "conf", "html/page": "one", f"html/{LONG}/{LONG}": "far", "html/link": Path(f"{LONG}/{LONG}"),
               "html/out": private, "html/empty": ""})
    said = ctl(lab, "stack", "follow", repo.bare, "-c", "stack.yml", "shop")
    assert re.findall(r"files at (\S+), and what it writes there is not kept", said) == ["/etc/web.conf"]
    assert sh(lab, "shop_web", "cd /srv; ./run; stat -c %a:%u run page empty .; for f in page link nested.conf; do cat $f; echo; done; "
              "readlink out; cat out || touch new || echo read-only") == ["ran", "755:0", "644:0", "644:0", "755:0", "one", "far", "conf", str(private), "read-only"]
    assert sh(lab, "shop_other", "echo ' more' >>/etc/web.conf; cat /etc/web.conf; ls -d /shop_files* || true") == ["conf", "more"]
    assert int(sh(lab, "shop_web", "stat -c %Y /srv/page")[0]) > 1e9, "browsers tell versions by this time"
    assert "differs" not in ctl(lab, "stack", "file", "shop")
    other, first = lab.running("shop_other")[0]["ID"], parts(lab)

    repo.push({"html/page": "two"})
    ctl(lab, "stack", "follow", "shop")
    assert sh(lab, "shop_web", "cat /srv/page") == ["two"] and len(parts(lab) - first) == 1
    ctl(lab, "stack", "rollback", "shop")
    assert sh(lab, "shop_web", "cat /srv/page") == ["one"]
    assert lab.running("shop_other")[0]["ID"] == other

    ctl(lab, "stack", "edit", "shop", stdin=ctl(lab, "stack", "file", "--format", "json", "shop").replace("/etc/web.conf", "/etc/edited.conf"))
    lab.docker(1, "service", "update", "--detach", "--env-add", "BY=docker", "shop_other")
    wait_for(lambda: sh(lab, "shop_other", "echo $BY; cat /etc/edited.conf") == ["docker", "conf"])


def test_files_from_secrets_and_folders_for_data(lab: Lab, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    idle = service("./data:/data", "./uploads:/uploads", replicas=0)
    web = service("./secrets/key:/etc/key", "./conf:/conf:ro", env_file=".env", secrets=["db"])
    repo.push({"stack.yml": json.dumps({"services": {"web": web, "idle": idle}, "secrets": {"db": {"file": "secrets/db"}}}), "uploads/.gitkeep": "", "conf/a": "a"})
    ctl(lab, "secret", "create", "key", "-", stdin="hush\n")
    said = ctl(lab, "stack", "follow", repo.bare, "-c", "stack.yml", "--file-secret", "./secrets/key=key", "--file-secret", "conf/key=key", "shop", rc=1)
    for name, content, rc in (".env", "WORD=filed\n", 1), ("secrets/db", "pass\n", 0):
        [(create, again)] = re.findall(r"in a secret: meshctl (.*) && meshctl (.*)", said)
        assert shlex.split(create)[-1] == name
        ctl(lab, *shlex.split(create)[:-1], "-", stdin=content)
        said = ctl(lab, *shlex.split(again), rc=rc)
    assert sh(lab, "shop_web", "echo $WORD; cat /run/secrets/db /etc/key /conf/key /conf/a") == ["filed", "pass", "hush", "hush", "a"]
    assert not any(b"hush" in base64.b64decode(c["Spec"]["Data"]) for c in lab.get(1, "/configs"))
    assert "in use by stack shop" in ctl(lab, "secret", "rm", "shop-env", rc=1)
    for bad in "../x=key", "/x=key", "x=none", "x":
        assert lab.meshctl(1, "stack", "follow", "--file-secret", bad, "shop", rc=None).returncode
    assert len(lab.get(1, "/_mesh/follows/shop")["Repository"]["FileSecrets"]) == 4

    assert [(m["Source"], m["BindOptions"]["CreateMountpoint"]) for m in container(lab, "shop_idle")["Mounts"]] == [
        (f"/srv/mesh/shop/{name}", True) for name in ("data", "uploads")]
    repo.push({"data/README": "by mistake"})
    ctl(lab, "stack", "follow", "shop")
    idle_now = container(lab, "shop_idle")
    assert idle_now["Mounts"][0]["Source"] == "/srv/mesh/shop/data" and idle_now["Labels"]["mesh.stack.files./data"].startswith("folder ")
    repo.git("rm", "-r", "data")
    repo.push({"uploads/small/.gitkeep": ""})
    assert "uploads has only empty folders" in ctl(lab, "stack", "follow", "shop")
    said = ctl(lab, "stack", "follow", repo.bare, "-c", "stack.yml", "--file-secret", ".env=shop-env", "--file-secret", "secrets/db=key", "shop", rc=1)
    assert "would lose their files at /etc/key" in said


def test_files_from_the_users_computer(lab: Lab, tmp_path: Path) -> None:
    def deploy(folder: Path, *volumes: str, replicas: int = 0, rc: int = 0) -> str:
        (folder / "stack.yml").write_text(stack(web=service(*volumes, replicas=replicas)))
        return ctl(lab, "stack", "deploy", "--with-files", "--detach=false", "--resolve-image", "never", "-c", folder / "stack.yml", "shop", rc=rc)

    repo, plain = Repository(tmp_path), tmp_path / "plain"
    repo.push({"html/page": "committed"})
    for folder in repo.work / "data", plain:
        folder.mkdir()
    for name in "html/page", "html/untracked", "data/rows":
        (repo.work / name).write_text("edited")
    assert "data is not sent" in deploy(repo.work, "./html:/srv:ro", "./data:/data", replicas=1)
    assert sh(lab, "shop_web", "ls /srv; cat /srv/page") == ["page", "edited"]
    assert [m["Source"] for m in container(lab, "shop_web")["Mounts"]] == [str(repo.work / "data")]

    first = parts(lab)
    for n in range(12):
        (plain / "file").write_text(str(n))
        deploy(plain, "./file:/file:ro")
    assert len(parts(lab)) <= 11 and not first & parts(lab), "parts go with their releases"
    (plain / "file").write_bytes(bytes(8 << 20))
    assert "larger than 8 MiB" in deploy(plain, "./file:/file:ro", rc=1)
    (plain / "data").mkdir()
    (plain / "data/rows").write_text("written by a task")
    assert "data is not sent" in deploy(plain, "./data:/data") and container(lab, "shop_web")["Mounts"]
    assert "have their data for /data in" in deploy(repo.work, "./html:/data", rc=1)


@pytest.mark.long
def test_tasks_with_more_files_than_a_connection_takes_at_once(lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(content := os.urandom(7 << 20) + b"end")
    deploy = {"replicas": 10, "placement": {"constraints": [f"node.id=={lab.node_id(2)}"]}}
    (tmp_path / "stack.yml").write_text(stack(web=service("./file:/file:ro", deploy=deploy)))
    ctl(lab, "stack", "deploy", "--with-files", "--resolve-image", "never", "-c", tmp_path / "stack.yml", "big")
    lab.wait_running("big_web", 10)
    assert sh(lab, "big_web", "wc -c </file; tail -c 3 /file") == [str(len(content)), "end"]


def test_a_node_unpacks_only_plain_files_into_their_folder(lab: Lab, tmp_path: Path) -> None:
    def entry(name: str, kind: bytes = tarfile.REGTYPE, link: str = "", mode: int = 0o755) -> tarfile.TarInfo:
        made = tarfile.TarInfo(name)
        made.type, made.linkname, made.mode = kind, link, mode
        return made

    top = entry("files", tarfile.DIRTYPE)
    cases = [("no file or folder", [entry("files", tarfile.SYMTYPE, str(tmp_path))]),
             ("No such file", [top, entry("files/out", tarfile.SYMTYPE, str(tmp_path)), entry("files/out/written")]),
             ("more than plain files", [top, entry("files/su", mode=0o4755)])]
    for n, (_, entries) in enumerate(cases):
        with tarfile.open(fileobj=(data := io.BytesIO()), mode="w") as archive:
            for one in entries:
                archive.addfile(one)
        lab.node(1).call("POST", "/configs/create", {"Name": f"part{n}", "Data": base64.b64encode(data.getvalue()).decode()})
        ctl(lab, "service", "create", "-d", "--name", f"bad{n}", "--restart-condition", "none", "--config", f"part{n}",
            "--container-label", f"mesh.stack.files./srv=rw part{n}", IMAGE)
    for n, (text, _) in enumerate(cases):
        assert text in wait_for(lambda n=n: lab.tasks(f"bad{n}")[0]["Status"].get("Err"))
    assert not list(tmp_path.iterdir())
