# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl backup, with the real restic. The repository is a folder, or a server on the lab's client.

    client ── n1 (leader), n2, n3
"""
import glob
import json
import os
import re
import shlex
import shutil
import signal
import ssl
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import restic_server
from clients import PREFIX
from door import Door
from meshlab import IMAGE, MESHCTL, Lab, run, wait_for
from pebble import Pebble
from repository import Repository
from restic_server import PASSWORD, Restic
from trees import describe, fill

IDLE = ("--stop-signal", "KILL", "--entrypoint", "sleep")
SHOP = ("--label", "com.docker.stack.namespace=shop")


def data(l: Lab, k: int, volume: str) -> Path:
    return Path(l.state(k), "volumes", volume, "_data")


def keeper(l: Lab, volume: str, k: int, *flags: str, mount: str = "", image: str = IMAGE) -> Path:
    """A service of the volume's name runs on node k. Returns the volume's file "rows"."""
    l.create("--name", volume, "--constraint", f"node.hostname==n{k}", "--mount", f"src={volume},dst=/data{mount}", *IDLE, *flags, image, "9999")
    rows = data(l, k, volume) / "rows"
    rows.write_text(volume)
    return rows


def backup(l: Lab, *args: str, k: int = 1, rc: int = 0) -> str:
    p = l.meshctl(k, "backup", *args, rc=rc, timeout=240)
    return str(p.stdout + p.stderr)


def status(l: Lab, k: int = 1) -> Any:
    return l.get(k, "/_mesh/backup")["Status"]


def metrics(l: Lab) -> str:
    return str(l.raw(1, "GET", "/metrics")[1].decode())


def serve(l: Lab, repo: Restic) -> str:
    """Returns the server's URL."""
    server = l.spawn(0, sys.executable, restic_server.__file__, str(repo.folder), "8000", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert server.stdout.readline()
    return f"http://{l.client_addr}:8000"


def follow_advice(l: Lab, k: int, text: str, begin: str) -> str:
    """Runs the first command of the text that begins so."""
    command = re.search(f"meshctl ({begin}.*)", text)
    assert command, text
    return str(l.meshctl(k, *shlex.split(command[1]), timeout=240).stdout)


def destroy(l: Lab, *nodes: int) -> None:
    for k in nodes:
        pids = [int(l.get(k, f"/containers/{c['Id']}/json")["State"]["Pid"]) for c in l.get(k, "/containers/json")]
        l.verb("kill", k)
        l.verb("cut", k)
        for pid in filter(None, pids):
            os.kill(pid, signal.SIGKILL)
        shutil.rmtree(Path(l.state(k), "volumes"))


def form_cluster(l: Lab, *workers: int) -> None:
    l.meshctl(1, "swarm", "init", "--advertise-addr", l.addr(1), "--dispatcher-heartbeat", "1s")
    for k in workers:
        l.meshctl(k, "swarm", "join", "--token", l.get(1, "/swarm")["JoinTokens"]["Worker"], l.addr(1))


def test_volumes_are_saved_and_restored(managers: Lab, tmp_path: Path) -> None:
    l, repo = managers, Restic(tmp_path)
    rows, files = keeper(l, "rows", 3, *SHOP), keeper(l, "files", 2, *SHOP, "--mount", "dst=/anonymous", mount=",volume-label=note=a b")
    keeper(l, "cache", 2, mount=",volume-label=mesh.backup=false")
    l.meshctl(2, "volume", "create", "unused")
    fill(data(l, 2, "unused"))
    (bound := tmp_path / "bound").mkdir()
    l.meshctl(1, "volume", "create", "-o", "type=none", "-o", "o=bind", "-o", f"device={bound}", "bound")
    (bound / "rows").write_text("bound")
    assert "makes no backups" in backup(l, "run", rc=1) and "BACKUP" not in l.meshctl(1, "volume", "ls").stdout
    assert "neither HH:MM" in backup(l, "configure", *repo.flags, "--at", "25:00", rc=1)
    backup(l, "configure", "--repository", str(tmp_path / "missing"), "--env-file", str(repo.env_file))
    assert f"install -d -o 65532 {tmp_path}/missing" in backup(l, "run", rc=1)
    backup(l, "configure", *repo.flags, k=2)
    assert "anonymous volume" not in backup(l, "run", k=2)  # Nothing has written it.
    assert [f for f in repo.files() if "image@" not in f] == ["/bound.tar", "/cluster", "/files.tar", "/rows.tar", "/unused.tar"]
    assert {f.stat().st_uid for f in repo.folder.rglob("*")} == {65532} and PASSWORD not in json.dumps(l.get(1, "/_mesh/backup"))

    (tmp_path / "plain").mkdir()
    subprocess.run(["tar", "--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*", "-xC", tmp_path / "plain"], check=True,
                   input=repo.run("dump", "--no-lock", "--path", "/unused.tar", "latest", "/unused.tar"))
    assert describe(tmp_path / "plain") == describe(data(l, 2, "unused"))
    ages = dict(line.split("=") for line in l.meshctl(1, "volume", "ls", "--format", "{{.Name}}={{.Backup}}").stdout.splitlines())
    assert ages["rows"].endswith(" ago") and ages["cache"] == "never"
    assert "the last backup of volume rows was made" in l.meshctl(1, "why", "rows", rc=None).stdout
    assert 'mesh_volume_backup_timestamp_seconds{volume="rows"}' in metrics(l) and "mesh_backup_failed 0" in metrics(l)

    rows.write_text("later")
    backup(l, "run")
    _, first = backup(l, "ls", "-q").split()
    assert l.meshctl(1, "backup", "ls", "-q", *repo.flags).stdout == backup(l, "ls", "-q")
    files.write_text("latest")
    restore = ("restore", *repo.flags, "--yes")
    l.meshctl(1, "volume", "rm", "bound")
    (bound / "rows").unlink()
    follow_advice(l, 1, backup(l, *restore, rc=1), "volume create")
    assert "node n2 has data in it" in backup(l, *restore) and "--force" in backup(l, *restore, "--stack", "shop", rc=1)
    assert (bound / "rows").read_text() == "bound"
    l.meshctl(1, "service", "scale", "files=0")
    backup(l, *restore, "--stack", "shop", "--force", rc=1)
    l.meshctl(1, "service", "scale", "rows=0")
    wait_for(lambda: not l.running("rows") and not l.running("files"), 30, "the stack to stop")
    assert "IN PLACE OF ITS FILES" in l.meshctl(1, "backup", "restore", *repo.flags, "--stack", "shop", "--force", stdin="n\n", rc=1).stdout
    assert (rows.read_text(), files.read_text()) == ("later", "latest")
    backup(l, *restore, "--stack", "shop", "--force", "--from", first)
    assert (rows.read_text(), files.read_text()) == ("rows", "files")
    wait_for(lambda: l.meshctl(2, "volume", "rm", "files", rc=None).returncode == 0, 30, "the volume to be free")
    backup(l, *restore, "--volume", "files")
    assert files.read_text() == "files" and l.get(2, "/volumes/files")["Labels"]["note"] == "a b"

    for pack in repo.folder.glob("data/*/*"):
        pack.write_bytes(bytes(pack.stat().st_size))
    assert "restic" in backup(l, *restore, "--volume", "rows", "--force", rc=1) and rows.read_text() == "rows"
    assert "check of the repository has failed" in backup(l, "run", rc=1)


def test_a_password_with_a_dollar(managers: Lab, tmp_path: Path) -> None:
    """The repository has the password that version 0.3.0 has read from the file."""
    l, repo, whole = managers, Restic(tmp_path), f"{PASSWORD}$Qm2xVw9"
    rows = keeper(l, "rows", 1)
    l.meshctl(1, "service", "scale", "rows=0")
    assert "password is short. If" in backup(l, "ls", *repo.flags)
    repo.env_file.write_text(f"RESTIC_PASSWORD='{whole}'\n")
    assert "If you have added single quotes" in l.meshctl(1, "backup", "ls", *repo.flags, rc=1).stderr
    repo.env_file.write_text(f"RESTIC_PASSWORD={whole}\nRESTIC_COMPRESSION=off # faster\n")
    assert "line 2: a # after a blank" in backup(l, "configure", *repo.flags)
    said = backup(l, "run")
    assert "password is short: meshd 0.3.0" in said and PASSWORD not in said
    wait_for(lambda: not l.running("rows"), 30, "the task to stop")
    rows.unlink()  # the managers still believe that the volume has data
    assert "password is short" in backup(l, "restore", *repo.flags, "--volume", "rows", "--yes") and rows.read_text() == "rows"

    subprocess.run(said.split("`")[1], shell=True, check=True, input=whole, text=True,
                   env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "RESTIC_PASSWORD": PASSWORD})
    said = backup(l, "ls", *repo.flags)
    assert "complete" in said and "is short" not in said


def test_a_failed_run_replaces_and_expires_nothing(managers: Lab, tmp_path: Path) -> None:
    l, repo = managers, Restic(tmp_path)
    url, cluster = serve(l, repo), l.get(1, "/swarm")["ID"]
    for day in "2020-01-01", "2020-01-02":
        repo.run("backup", "--stdin", "--stdin-filename", day, "--tag", f"meshd,cluster={cluster},backup={day}T03:00:00Z,state=complete", stdin=b"old")
    keeper(l, "large", 3, *SHOP).write_bytes(os.urandom(16 << 20))  # more than all buffers on the way to restic
    keeper(l, "small", 2, *SHOP)
    backup(l, "configure", "--repository", f"rest:{url}/", "--env-file", str(repo.env_file), "--keep", "2", "--notify", f"{url}/hook")

    (repo.folder / "hold").touch()
    backup(l, "run", "-d")
    wait_for((repo.folder / "held").exists, 60, "restic to begin with the large volume")
    l.verb("kill", 3)
    (repo.folder / "hold").unlink()
    wait_for(lambda: status(l)["Runs"], 120, "the end of the run")
    assert [f for f in repo.files() if "image@" not in f] == ["/2020-01-01", "/2020-01-02", "/cluster", "/small.tar"]
    assert [one["Complete"] for one in status(l)["Kept"]] == [False, True, True] and [v["Name"] for v in status(l)["Volumes"]] == ["small"]
    post = json.loads(wait_for(lambda: (repo.folder / "posts").read_text(), 30, "the notice"))
    assert post["State"] == "failed" and "volume large is not saved" in post["text"] and "mesh_backup_failed 1" in metrics(l)
    assert any("volume large is not saved" in f["Text"] for f in l.get(1, "/_mesh/doctor?noconnect=1")["Findings"])
    advice = l.meshctl(1, "why", rc=None).stdout

    l.verb("start", 3)
    l.wait_nodes()
    assert "is complete" in follow_advice(l, 1, advice, "backup run")
    assert {"/2020-01-01", "/2020-01-02", "/large.tar"} & set(repo.files()) == {"/2020-01-02", "/large.tar"}
    assert len((repo.folder / "posts").read_text().splitlines()) == 1


def test_a_run_waits_for_a_daemon_that_restarts(managers: Lab, tmp_path: Path) -> None:
    l, repo = managers, Restic(tmp_path)
    leader = l.leader()
    other = leader % 3 + 1
    keeper(l, "rows", other)
    backup(l, "configure", "--repository", f"rest:{serve(l, repo)}/", "--env-file", str(repo.env_file))
    seen = l.node(leader).log_size()
    l.verb("kill", other)
    waiter = l.spawn(None, MESHCTL, "-H", f"unix://{l.sock(leader)}", "backup", "run", stdout=subprocess.PIPE)
    wait_for(lambda: "a backup waits" in l.log(leader, seen) or waiter.poll() is not None, 60, "the leader to miss the node")
    l.verb("start", other)
    assert waiter.wait(240) == 0 and "/rows.tar" in repo.files()


def test_a_new_leader_goes_on(managers: Lab, tmp_path: Path) -> None:
    l, repo = managers, Restic(tmp_path)
    leader = l.leader()
    other = leader % 3 + 1
    content = os.urandom(16 << 20)
    keeper(l, "large", other).write_bytes(content)
    backup(l, "configure", "--repository", f"rest:{serve(l, repo)}/", "--env-file", str(repo.env_file))
    (repo.folder / "hold").touch()
    waiter = l.spawn(None, MESHCTL, "-H", f"unix://{l.sock(other)}", "backup", "run", stdout=subprocess.PIPE)
    wait_for((repo.folder / "held").exists, 60, "restic to begin")
    l.verb("kill", leader)
    (repo.folder / "hold").unlink()
    assert waiter.wait(240) == 0
    assert repo.files().count("/large.tar") == 1 and content in repo.run("dump", "--no-lock", "--path", "/large.tar", "latest", "/large.tar")


@pytest.mark.any_plane
def test_the_way_back_keeps_what_living_nodes_have(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """n1 manages n2. First n1 loses its state, and then n3 takes the place of both."""
    l, repo = fresh_lab(init=False), Restic(tmp_path)
    form_cluster(l, 2)
    l.meshctl(2, "run", "--name", "made", "--network", "none", IMAGE, "sh", "-c", "echo own >/own")
    own = "own:1@" + l.meshctl(2, "commit", "made", "own:1").stdout.strip()
    rows, near = keeper(l, "rows", 2, "--no-resolve-image", image=own), keeper(l, "near", 1)
    l.meshctl(1, "service", "update", "-d", "--constraint-rm", "node.hostname==n2", "rows")
    l.create("--name", "logs", "--mode", "global", "--mount", "src=logs,dst=/data", "--mount", "src=empty,dst=/empty", *IDLE, IMAGE, "9999", n=2)
    for k in 1, 2:
        (data(l, k, "logs") / "rows").write_text(f"n{k}")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    assert all(image["Held"] for image in l.raw(1, "POST", "/_mesh/backup/images")[1])
    run("grep", "-r", PASSWORD, "--exclude-dir=images", l.state(2), rc=1)

    l.meshctl(1, "swarm", "leave", "--force")
    wait_for(lambda: l.meshctl(1, "volume", "rm", "near", rc=None).returncode == 0, 30, "the volume to be free")
    rows.write_text("later")
    said = backup(l, "restore", *repo.flags, "--advertise-addr", l.addr(1), "--yes")
    assert "volume rows of node n2: not restored, because node n2 has data in it" in said
    assert (rows.read_text(), near.read_text()) == ("later", "near") and status(l)["Paused"]
    l.wait_running("near", 1)

    destroy(l, 1, 2)
    restore = ("restore", *repo.flags, "--advertise-addr", l.addr(3))
    assert "volume rows of node n2" in l.meshctl(3, "backup", *restore, stdin="n\n", rc=1).stdout
    assert l.get(3, "/info")["Swarm"]["LocalNodeState"] == "inactive"
    said = backup(l, *restore, "--yes", k=3, rc=1)
    assert "Volume rows restored on node n3" in said and "Backups are paused" in said, said
    task, = wait_for(lambda: [t for t in l.running("rows", k=3) if t["NodeID"] == l.node_id(3, via=3)], 20, "the task on n3")
    assert l.meshctl(3, "exec", task["Status"]["ContainerStatus"]["ContainerID"], "cat", "/own", "/data/rows").stdout == "own\nrows"
    assert (data(l, 3, "logs") / "rows").read_text() == "n1" and "own:1@" + l.get(3, "/images/own:1/json")["Id"] == own
    follow_advice(l, 3, said, "service update")
    said = backup(l, *restore, "--yes", k=3)
    follow_advice(l, 3, said, "node rm")
    l.wait_running("near", 1, k=3)
    assert (data(l, 3, "near") / "rows").read_text() == "near" and "is complete" in follow_advice(l, 3, said, "backup run")


@pytest.mark.long
@pytest.mark.any_plane
@pytest.mark.parametrize("answer", "ny")
def test_a_node_that_joins_waits_for_its_volumes(fresh_lab: Callable[..., Lab], tmp_path: Path, answer: str) -> None:
    """n1 and n2 are replaced by n3, and later n4. Only the worker n2 has the image of the service "only"."""
    l, repo = fresh_lab(nodes=4, init=False), Restic(tmp_path)
    form_cluster(l, 2)
    l.meshctl(2, "run", "--name", "made", "--network", "none", IMAGE, "sh", "-c", "echo own >/own")
    l.meshctl(2, "commit", "made", "only:1")
    l.create("--name", "only", "--no-resolve-image", "--constraint", "node.role==worker", *IDLE, "only:1", "9999")
    l.create("--name", "kv", "--replicas", "2", "--replicas-max-per-node", "1", "--mount", "src=kv,dst=/data", *IDLE, IMAGE, "9999", n=2)
    l.create("--name", "logs", "--mode", "global", "--mount", "src=logs,dst=/data", *IDLE, IMAGE, "9999", n=2)
    for k in 1, 2:
        for volume in "kv", "logs":
            (data(l, k, volume) / "rows").write_text(f"n{k}")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    destroy(l, 1, 2)

    restore = ("restore", *repo.flags, "--advertise-addr", l.addr(3))
    said = l.meshctl(3, "backup", *restore, stdin=f"y\n{answer}\n", rc=int(answer == "n")).stdout
    follow_advice(l, 4, said, "swarm join")
    joined = f"/nodes/{l.node_id(4, via=3)}"
    assert l.get(3, joined)["Spec"]["Availability"] == "pause"
    wait_for(lambda: l.get(3, joined)["Status"]["State"] == "ready", 30, "n4")
    said = backup(l, *restore, "--yes", k=3)
    assert "starts no task" not in said
    follow_advice(l, 3, said, "node rm")
    for service, n in ("kv", 2), ("logs", 2), ("only", 1):
        l.wait_running(service, n, 10, k=3)
    assert "Volume" not in backup(l, *restore, "--yes", k=3) and "mesh.restore" not in l.get(3, joined)["Spec"]["Labels"]
    for volume in "kv", "logs":
        assert {(data(l, k, volume) / "rows").read_text() for k in (3, 4)} == {"n1", "n2"}


STACK = """services:
  web:
    image: mesh-demo:1
    secrets: [word]
    volumes: ["./html:/srv:ro"]
    deploy: {update_config: {monitor: 1ms}, labels: {mesh.http.host: shop.test, mesh.http.port: "8000", org.opencontainers.image.revision: "%d"}}
  db:
    image: mesh-demo:1
    user: "65534:65534"
    entrypoint: [sh, -c, "[ -e /data/pg ] || BIN/initdb -D /data/pg -U shop -A trust -N; exec BIN/postgres -D /data/pg -k ''"]
    volumes: ["rows:/data", SYSTEM]
    deploy: {update_config: {monitor: 1ms}, placement: {constraints: [node.hostname!=n1]}}
volumes: {rows: {}}
secrets: {word: {file: secrets/word}}
"""


@pytest.mark.long
@pytest.mark.any_plane
def test_all_machines_are_destroyed(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """n1 to n3 are replaced by n4 and n5. The client has the git server, the ACME server and S3."""
    postgres, s3 = sorted(glob.glob("/usr/lib/postgresql/*/bin")), shutil.which("moto_server", path=f"{PREFIX}/bin:{os.environ['PATH']}")
    if not postgres or not s3:
        pytest.skip("probed for PostgreSQL in /usr/lib/postgresql and for moto_server: one is missing")
    l = fresh_lab(nodes=5, init=False)
    at, door, git = l.client_addr, Door(l), Repository(tmp_path)
    l.spawn(0, s3, "-H", at, "-p", "9000", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env={**os.environ, "AWS_EC2_METADATA_DISABLED": "true"})
    l.spawn(0, "git", "daemon", "--export-all", f"--listen={at}", f"--base-path={tmp_path}")
    form_cluster(l, 2, 3)
    pebble = Pebble(l, tmp_path, l.addr(1))
    l.meshctl(1, "certificate", "configure", "--directory", pebble.directory, "--root", str(pebble.own_root))
    l.meshctl(1, "secret", "create", "word", "-", stdin="sesame")
    l.meshctl(2, "volume", "create", "shop_rows")
    os.chown(data(l, 2, "shop_rows"), 65534, 65534)
    (data(l, 2, "shop_rows") / "mark").touch()
    system = ", ".join(f'"{os.path.realpath(d)}:{d}:ro"' for d in ("/usr", "/lib", "/lib64") if os.path.exists(d))
    text = STACK.replace("BIN", postgres[-1]).replace("SYSTEM", system)

    def pushed(n: int, k: int) -> None:
        commit = git.push({"stack.yml": text % n, "html/page": f"page {n}"})
        wait_for(lambda: {"Commit": commit, "State": "deployed"}.items() <= l.get(k, "/_mesh/follows/shop")["Status"].items(), 120, "the release")
        wait_for(lambda: inside("shop_web", k, "cat", "/srv/page") == f"page {n}", 60, "the page")

    def inside(service: str, k: int, *argv: str) -> str:
        task, = l.running(service, k=k)
        return str(l.meshctl(k, "exec", task["Status"]["ContainerStatus"]["ContainerID"], *argv).stdout.strip())

    def sql(query: str, k: int) -> str:
        return inside("shop_db", k, f"{postgres[-1]}/psql", "-h", "127.0.0.1", "-U", "shop", "-Atc", query, "postgres")

    def certificate(k: int) -> bytes:
        door.wait("shop.test", k, root=pebble.root)
        with door.connect("shop.test", k).sock as s:
            assert isinstance(s, ssl.SSLSocket)
            return s.getpeercert(True) or b""

    l.meshctl(1, "stack", "follow", "-d", "--interval", "1s", "--file-secret", "secrets/word=word", "-c", "stack.yml", f"git://{at}/shop.git", "shop")
    pushed(1, 1)
    wait_for(lambda: sql("select 1", 1), 120, "PostgreSQL")
    sql("create table rows as select generate_series(1, 10000) n", 1)
    pushed(2, 1)
    sql("insert into rows select generate_series(10001, 20000)", 1)
    before = certificate(1)

    (tmp_path / "restic.env").write_text("RESTIC_PASSWORD=made-up\nAWS_ACCESS_KEY_ID=made-up\nAWS_SECRET_ACCESS_KEY=made-up\nAWS_DEFAULT_REGION=us-east-1\n")
    flags = ("--repository", f"s3:http://{at}:9000/shop", "--env-file", str(tmp_path / "restic.env"))
    wait_for(lambda: l.dial(at, 9000) == "open", 120, "S3")
    backup(l, "configure", *flags, "--at", "* * * * *")
    wait_for(lambda: status(l)["Runs"], 300, "the run at its time")
    assert not status(l)["Errors"] and "html" not in str(status(l)["Warnings"])
    destroy(l, 1, 2, 3)

    pebble.point("shop.test", at)  # no new order can succeed
    restore = [MESHCTL, "-H", f"unix://{l.sock(4)}", "backup", "restore", *flags, "--advertise-addr", l.addr(4), "--yes"]
    said = l.node_exec(4, *restore, timeout=300).stdout
    follow_advice(l, 5, said, "swarm join")
    follow_advice(l, 4, said, "node rm")
    assert wait_for(lambda: sql("select count(*), sum(n) from rows", 4), 120, "the rows") == "20000|200010000"
    assert certificate(4) == certificate(5) == before and inside("shop_web", 4, "cat", "/run/secrets/word") == "sesame"
    assert inside("shop_web", 4, "cat", "/srv/page") == "page 2"
    assert "is complete" in follow_advice(l, 4, said, "backup run")
    pushed(3, 4)
