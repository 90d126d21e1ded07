# SPDX-License-Identifier: GPL-2.0-or-later
"""Named volumes of a node, with the docker client and meshctl, and in services."""
import json
import re

import pytest

from docker_client import client_version, needs_client
from meshlab import IMAGE, wait_for

# Before version 23 the client has no --all, and its prune removes named volumes too.
ALL = ["--all"] if client_version() >= 23 else []


def names(cli, lab, *args):
    return cli(lab, 1, "volume", "ls", "-q", *args).stdout.split()


def test_life_of_a_volume(lab, cli):
    lab_args = ("--label", "tier=gold", "--label", "team=a")
    assert cli(lab, 1, "volume", "create", *lab_args, "vol-a").stdout == "vol-a\n"
    cli(lab, 1, "volume", "create", "vol-b")
    try:
        assert {"vol-a", "vol-b"} <= set(names(cli, lab))
        assert names(cli, lab, "--filter", "label=tier=gold") == ["vol-a"]
        assert names(cli, lab, "--filter", "label=tier=lead") == []
        assert names(cli, lab, "--filter", "name=vol-b") == ["vol-b"]
        v = json.loads(cli(lab, 1, "volume", "inspect", "vol-a").stdout)[0]
        assert (v["Driver"], v["Labels"]["team"], v["Scope"]) == ("local", "a", "local")
        assert v["Mountpoint"].endswith("/volumes/vol-a/_data")
        # Prune removes anonymous volumes; named ones only with --all.
        named = ["--all"] if cli.name == "meshctl" else ALL
        if named:
            cli(lab, 1, "volume", "prune", "-f")
        assert {"vol-a", "vol-b"} <= set(names(cli, lab))
        out = cli(lab, 1, "volume", "prune", "-f", *named, "--filter", "label=tier=gold").stdout
        assert out.splitlines()[:2] == ["Deleted Volumes:", "vol-a"]
        assert out.splitlines()[-1].startswith("Total reclaimed space: ")
        assert names(cli, lab, "--filter", "name=vol-") == ["vol-b"]
    finally:
        for v in ("vol-a", "vol-b"):
            cli(lab, 1, "volume", "rm", "-f", v, rc=None)
    p = cli(lab, 1, "volume", "inspect", "vol-a", rc=None)
    assert p.returncode == 1 and "no such volume" in (p.stderr if client_version() >= 23 else p.stderr.lower())


def test_a_task_makes_and_holds_its_volume(lab):
    host = lab.docker(1, "node", "inspect", "self", "--format", "{{.Description.Hostname}}").stdout.strip()
    lab.docker(1, "service", "create", "-d", "--name", "keeper", "--constraint", f"node.hostname=={host}", "--mount",
               "type=volume,source=kept,target=/data,volume-label=made=by-task", "--mount", "type=volume,source=below,target=in/root", IMAGE)
    try:
        wait_for(lambda: "kept" in lab.docker(1, "volume", "ls", "-q", "--filter", "label=made=by-task").stdout.split(),
                 what="the volume of the task")
        cid = wait_for(lambda: lab.docker(1, "ps", "-q", "--no-trunc").stdout.split(), what="the container")[0]
        mounts = json.loads(lab.docker(1, "inspect", "-f", "{{json .HostConfig.Mounts}}", cid).stdout)
        assert [(m["Type"], m["Source"], m["Target"]) for m in mounts] == [("volume", "kept", "/data"), ("volume", "below", "in/root")]
        assert " on /in/root " in lab.docker(1, "exec", cid, "mount").stdout
        p = lab.docker(1, "volume", "rm", "kept", rc=None)
        assert p.returncode == 1
        assert f"remove kept: volume is in use - [{cid}]" in p.stderr
        lab.docker(1, "volume", "prune", "-f", *ALL)
        assert "kept" in lab.docker(1, "volume", "ls", "-q").stdout.split()
        assert lab.docker(1, "volume", "ls", "-q", "--filter", "dangling=true").stdout.split() == []
    finally:
        lab.docker(1, "service", "rm", "keeper")
    wait_for(lambda: lab.docker(1, "volume", "rm", "-f", "kept", "below", rc=None).returncode == 0, what="the volumes to be free")


@pytest.fixture
def node(lab):
    """docker on n2. Its containers and volumes are removed afterwards."""
    yield lambda *args, **kw: lab.docker(2, *args, **kw)
    for cid in lab.docker(2, "ps", "-aq", "--filter", "is-task=false").stdout.split():
        lab.docker(2, "rm", "-fv", cid, rc=None)
    lab.docker(2, "volume", "prune", "-f", *ALL)


def test_anonymous_volumes(node):
    node("run", "--name", "keeps", "-v", "/data", IMAGE, "sh", "-c", "echo first >>/data/log; cat /data/log")
    mount = json.loads(node("inspect", "-f", "{{json .Mounts}}", "keeps").stdout)[0]
    name = mount["Name"]
    assert re.fullmatch("[0-9a-f]{64}", name) and mount["Destination"] == "/data" and mount["Source"].endswith(f"/volumes/{name}/_data")
    assert node("volume", "ls", "-q").stdout.split() == [name]
    assert node("ps", "-aq", "--filter", "volume=" + name).stdout.split() == node("ps", "-aq", "--filter", "volume=/data").stdout.split() != []
    # When the container runs again it has the same volume, which cannot be removed as long as the container exists.
    node("start", "keeps")
    node("wait", "keeps")
    assert node("logs", "keeps").stdout == "first\nfirst\nfirst\n"
    assert "volume is in use" in node("volume", "rm", name, rc=1).stderr
    # rm without -v leaves the anonymous volume. Prune removes it and prints the freed space.
    node("rm", "keeps")
    assert node("volume", "ls", "-q", "--filter", "dangling=true").stdout.split() == [name]
    pruned = node("volume", "prune", "-f").stdout
    assert name in pruned and "Total reclaimed space: 12B" in pruned
    for args in (("run", "--rm", "-v", "/data", IMAGE, "true"), ("run", "--name", "gone", "-v", "/data", IMAGE, "true"), ("rm", "-v", "gone")):
        node(*args)
    wait_for(lambda: node("volume", "ls", "-q").stdout == "", what="volumes to go with their containers")


def test_a_file_system_is_mounted_once_before_its_tasks(node, lab):
    node("volume", "create", "--opt", "type=tmpfs", "--opt", "device=tmpfs", "--opt", "o=size=1m,mode=1770", "fast")
    for name in ("one", "two"):
        node("run", "-d", "--name", name, "-v", "fast:/t", IMAGE, "sleep", "1000")
    node("exec", "one", "sh", "-c", "echo shared >/t/f")
    assert node("exec", "two", "cat", "/t/f").stdout == "shared\n"
    assert " /t " in node("exec", "two", "grep", "size=1024k", "/proc/mounts").stdout
    # A tmpfs volume loses its files when the last container with it has ended.
    node("rm", "-f", "one")
    assert node("run", "--rm", "-v", "fast:/t", IMAGE, "cat", "/t/f").stdout == "shared\n"
    node("rm", "-f", "two")
    assert node("run", "--rm", "-v", "fast:/t", IMAGE, "ls", "/t").stdout == ""
    said = node("volume", "create", "--opt", "type=tmpfs", "--opt", "device=tmpfs", "fast", rc=1).stderr
    assert "exists with other driver options" in said
    # A mount that fails gives an error without the password.
    node("volume", "create", "--opt", "type=nosuchfs", "--opt", "device=//box/x", "--opt", "o=password=s3cret", "odd")
    for more in ([], ["--rm"]):
        said = node("run", *more, "-v", "odd:/t", IMAGE, "true", rc=125).stderr
        assert "volume odd: cannot mount //box/x (nosuchfs) on this node: " in said and "s3cret" not in said, said


STACK = """
services: {{app: {{image: "{}", command: sleep 1000, stop_grace_period: {}, volumes: ["data:/data"], deploy: {{placement: {{constraints: [node.hostname==n2]}}}}}}}}
volumes: {{data: {{driver_opts: {{type: none, o: bind, device: "{}"}}}}}}
"""


@needs_client(26)
def test_changed_options_are_in_force_or_said(node, lab, tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "f").write_text(name)

    def deploy(device, grace="0s"):
        lab.docker(1, "stack", "deploy", "-d=true", "-c", "-", "st", stdin=STACK.format(IMAGE, grace, device))

    def content():
        task = next(iter(lab.running("st_app")), None)
        return task and lab.exec(task, "cat", "/data/f", rc=None).stdout

    try:
        deploy(tmp_path / "old", grace="60s")
        wait_for(lambda: content() == "old", 40, "the old directory")
        first = lab.running("st_app")[0]["Status"]["ContainerStatus"]["ContainerID"]
        deploy(tmp_path / "new")
        # sleep ignores SIGTERM, so it stays until it is killed, and the next task says what it waits for.
        wait_for(lambda: any("starts when task" in t["Status"].get("Err", "") for t in lab.tasks("st_app")), 10, "the reason")
        node("kill", first)
        wait_for(lambda: content() == "new", 40, "the new directory")
        lab.docker(1, "stack", "rm", "st")
        wait_for(lambda: not lab.tasks(), 40, "the task to go")
        # A volume that has data keeps it when the new driver options would mount something else over it.
        node("volume", "rm", "st_data")
        node("run", "--rm", "-v", "st_data:/data", IMAGE, "touch", "/data/mine")
        deploy(tmp_path / "old")
        wait_for(lambda: any("has data of its own" in t["Status"].get("Err", "") for t in lab.tasks("st_app")), 40, "the reason")
    finally:
        lab.docker(1, "stack", "rm", "st", rc=None)
        wait_for(lambda: not lab.tasks(), 40, "the task to go")


def test_system_prune_and_df(node):
    node("image", "prune", "-f")  # other tests share the machine
    node("run", "--name", "wrote", "-v", "named:/n", "-v", "/data", IMAGE, "sh", "-c", "head -c 1000000 /dev/zero | tee /f /n/f >/data/f")
    df = node("system", "df", "-v").stdout
    assert re.search(r"^named +1 +1MB$", df, re.M) and re.search(r"^[0-9a-f]{12} .* 1MB .* wrote$", df, re.M), df
    assert re.search(r"^wrote 1MB \(virtual [\d.]+MB\)$", node("ps", "-as", "--format", "{{.Names}} {{.Size}}").stdout, re.M)
    out = node("system", "prune", "-f", "--volumes").stdout
    freed, left = ("2MB", "named\n") if ALL else ("3MB", "")
    assert out.splitlines()[-1] == f"Total reclaimed space: {freed}", out
    assert node("volume", "ls", "-q").stdout == left
    assert "Total reclaimed space: 0B" in node("system", "prune", "-f", "--filter", "label=x").stdout


def test_mounts_made_later(lab, tmp_path):
    """With bind-propagation=rslave a container sees them; with rshared the machine also sees those of the container."""
    there = lambda *argv: lab.run(["nsenter", "-m", "-t", str(lab.pid(1)), *argv]).stdout
    source = str(tmp_path)
    many = [f"many{i}" for i in range(20)]
    for name in ("new", "own", *many):
        (tmp_path / name).mkdir()
    there("mount", "--bind", source, source)
    there("mount", "--make-shared", source)
    try:
        for how in ("rslave", "rshared"):
            others = [f"--volume={source}/{name}:/{name}:{how}" for name in many]
            lab.docker(1, "run", "-d", "--name", how, "--privileged", *others, "--mount",
                       f"type=bind,src={source},dst=/v,bind-propagation={how}", IMAGE)
        there("mount", "-t", "tmpfs", "later", f"{source}/new")
        for how in ("rslave", "rshared"):
            assert "later on /v/new " in lab.docker(1, "exec", how, "mount").stdout
            lab.docker(1, "exec", how, "mount", "-t", "tmpfs", f"of-{how}", "/v/own")
        seen = there("cat", "/proc/self/mounts")
        assert f"of-rshared {source}/own " in seen and "of-rslave" not in seen
        assert "later on" in lab.docker(1, "run", "--rm", "-v", f"{source}:/v", IMAGE, "mount").stdout
        flat = "bind-recursive=disabled" if client_version() >= 25 else "bind-nonrecursive"
        one = lab.docker(1, "run", "--rm", "--mount", f"type=bind,src={source},dst=/v,{flat}", IMAGE, "mount").stdout
        assert " on /v " in one and "later on" not in one
    finally:
        lab.docker(1, "rm", "-f", "rslave", "rshared", rc=None)
        # The daemon looks into the sources of earlier bind mounts every 10 s, and the mount is busy in that moment.
        there("umount", "--lazy", source)


@needs_client(26)
def test_a_subpath_stays_in_its_volume(node, tmp_path):
    node("run", "--rm", "-v", "parts:/v", IMAGE, "sh", "-c", f"cd /v; mkdir dir; touch dir/file; ln -s dir in; ln -s {tmp_path} out; ln -s .. up")
    mount = "--mount=src=parts,dst=/v,volume-subpath="
    assert node("run", "--rm", mount + "in", IMAGE, "ls", "/v").stdout == "file\n"
    assert "volume subpath 'none': No such file" in node("run", "--rm", mount + "none", IMAGE, "true", rc=None).stderr
    for link in ("out", "up"):
        assert "a link leads out of the volume" in node("run", "--rm", mount + link, IMAGE, "true", rc=125).stderr
    assert "relative path within the volume" in node("run", "--rm", mount + "dir/../..", IMAGE, "true", rc=125).stderr


@needs_client(26)
def test_a_subpath_is_resolved_when_it_is_used(node, tmp_path):
    (tmp_path / "of-the-host").touch()
    change = lambda script: node("run", "--rm", "-v", "parts:/v", IMAGE, "sh", "-c", f"cd /v; {script}")
    # Compose makes all containers first. One of them may then make the directory for another.
    node("create", "--name", "late", "--mount=src=parts,dst=/v,volume-subpath=a..b", IMAGE, "ls", "/v")
    change("mkdir a..b; touch a..b/file")
    assert node("start", "-a", "late").stdout == "file\n"
    assert "file" in node("cp", "late:/v/file", "-").stdout
    change(f"rm -r a..b; ln -s {tmp_path} a..b")
    assert "a link leads out of the volume" in node("cp", "late:/v/of-the-host", "-", rc=1).stderr
    assert "a link leads out of the volume" in node("start", "-a", "late", rc=1).stderr
    change("rm a..b; mkdir a..b; touch a..b/other")
    assert node("start", "-a", "late").stdout == "other\n"
    node("rm", "late")


@needs_client(26)
def test_an_empty_subpath_gets_the_files_of_the_image(node):
    node("run", "--rm", "-v", "parts:/v", IMAGE, "mkdir", "/v/empty")
    assert "root:" in node("run", "--rm", "--mount=src=parts,dst=/etc,volume-subpath=empty", IMAGE, "cat", "/etc/passwd").stdout
