# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl backup with repositories that fail, with the installed restic and with version 0.18 or later. n1 is the only node.

The later restic, and an rclone that can serve S3, are looked for in MESH_CLIENTS/bin and in all folders of PATH."""
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from clients import PREFIX
from meshlab import MESHCTL, SUPPORT, Lab, run, wait_for
from pebble import self_signed
from restic_server import PASSWORD, Restic
from test_backups import SHOP, backup, data, follow_advice, form_cluster, keeper, serve, status

pytestmark = pytest.mark.any_plane
both = pytest.mark.parametrize("one", ["installed", "newer"], indirect=True)

# The manual forgets the snapshots of a broken tree with this command.
FORGET = """restic snapshots --json | jq -r '.[] | select(.tree | startswith("%s")) | .id' | xargs -r restic forget"""
# restic's own server answers with this status when its disk is full.
SERVER_507 = """
import os, sys, restic_server
class Handler(restic_server.Handler):
    def do_POST(self):
        try:
            super().do_POST()
        except OSError:
            self.file().unlink()
            self.answer(507)
os.chdir(sys.argv[1])
server = restic_server.Server(("::", 8000), Handler)
print("listening", flush=True)
server.serve_forever()
"""


def at_least(name: str, version: tuple[int, int]) -> str:
    for folder in [f"{PREFIX}/bin", *os.get_exec_path()]:
        if program := shutil.which(name, path=folder):
            found = re.search(r"(\d+)\.(\d+)", run(program, "version").stdout)
            if found and (int(found[1]), int(found[2])) >= version:
                return program
    pytest.skip(f"probed for {name} {version[0]}.{version[1]} or later in {PREFIX}/bin and PATH: there is none")


def on_n1(l: Lab, *argv: str | Path, rc: int = 0) -> str:
    """Runs a program with the daemon's own mounts and network."""
    assert os.readlink(f"/proc/{l.pid(1)}/ns/mnt") != os.readlink("/proc/self/ns/mnt")
    p = l.run(["nsenter", "-t", str(l.pid(1)), "-m", "-n", "env", "PATH=/usr/local/bin:/usr/bin:/bin", *argv], rc=rc, timeout=240)
    return str(p.stdout + p.stderr)


def backup_on_n1(l: Lab, *args: str, rc: int = 0) -> str:
    return on_n1(l, MESHCTL, "-H", f"unix://{l.sock(1)}", "backup", *args, rc=rc)


def replace_restic(l: Lab, program: str | Path, layer: Path) -> None:
    """The sandbox shows /usr without the mounts below it, so all of /usr is covered."""
    for folder in "bin", "local/bin":
        (layer / folder).mkdir(parents=True)
    shutil.copy(program, layer / "bin/restic")
    os.link(layer / "bin/restic", layer / "local/bin/restic")
    on_n1(l, "mount", "-t", "overlay", "-o", f"lowerdir={layer}:/usr", "overlay", "/usr")


@pytest.fixture
def one(fresh_lab: Callable[..., Lab], request: pytest.FixtureRequest, tmp_path: Path) -> Lab:
    newer = getattr(request, "param", "") == "newer" and at_least("restic", (0, 18))
    l = fresh_lab(nodes=1, init=False, images=False)
    if newer:
        replace_restic(l, newer, tmp_path / "usr")
    form_cluster(l)
    return l


def volume(l: Lab, name: str, content: bytes) -> Path:
    """Returns the file of a new volume, once the manager knows that it has data."""
    l.meshctl(1, "volume", "create", name)
    (rows := data(l, 1, name) / "rows").write_bytes(content)
    wait_for(lambda: [v for v in l.get(1, "/_mesh/volumes")["Volumes"] if v["Name"] == name and not v["Copies"][0].get("Empty")], 30, "the report")
    return rows


def add_earlier(l: Lab, repo: Restic, day: str, content: bytes = b"old", state: str = "complete") -> None:
    tags = f"meshd,cluster={l.get(1, '/swarm')['ID']},backup={day}T03:00:00Z,state={state}"
    repo.run("backup", "--stdin", "--stdin-filename", day, "--tag", tags, stdin=content)
    run("chown", "-R", "65532:65532", repo.folder)


def states(l: Lab) -> list[str]:
    return list(l.meshctl(1, "backup", "ls", "--format", "{{.State}}").stdout.split())


def rclone_serves(l: Lab, rclone: str, *args: str | Path) -> str:
    """Returns the server's address."""
    l.spawn(0, rclone, "serve", *args, "--addr", f"{l.client_addr}:9000", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    wait_for(lambda: l.dial(l.client_addr, 9000) == "open", 30, "rclone")
    return f"{l.client_addr}:9000"


@both
def test_an_append_only_repository(one: Lab, tmp_path: Path) -> None:
    l, repo = one, Restic(tmp_path)
    add_earlier(l, repo, "2020-01-01")
    volume(l, "rows", b"rows")
    at = rclone_serves(l, "rclone", "restic", "--append-only", repo.folder)
    backup(l, "configure", "--repository", f"rest:http://{at}/", "--env-file", str(repo.env_file), "--keep", "1")
    said = backup(l, "run")
    assert re.search("WARNING: earlier backups were not removed: .*append-only", said) and "is complete" in said, said
    assert repo.files() == ["/2020-01-01", "/cluster", "/rows.tar"] and not list(repo.folder.glob("locks/*"))


@pytest.mark.parametrize("one, kind", [("installed", "folder"), ("installed", "507"),
                                       *(pytest.param(*cell, marks=pytest.mark.long)
                                         for cell in [("newer", "folder"), ("newer", "507"), ("installed", "rest")])], indirect=["one"])
def test_a_full_repository(one: Lab, tmp_path: Path, kind: str) -> None:
    """The volume "large" never fits, and "medium" fits once an expired backup has gone. rclone's server does not say that it is full."""
    l, repo, disk = one, Restic(tmp_path), tmp_path / "disk"
    add_earlier(l, repo, "2020-01-01", os.urandom(5 << 20))
    add_earlier(l, repo, "2020-01-02")
    disk.mkdir()
    on_n1(l, "mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", disk)
    on_n1(l, "cp", "-a", f"{repo.folder}/.", disk)
    repo.folder = Path(f"/proc/{l.pid(1)}/root{disk}")
    for name, size in ("large", 80 << 20), ("medium", 4 << 20), ("small", 1):
        volume(l, name, os.urandom(size))

    repository, reason = str(disk), "the repository is full"
    if kind == "rest":
        repository, reason = f"rest:http://{rclone_serves(l, 'rclone', 'restic', repo.folder)}/", "restic: "
    elif kind == "507":
        server = l.spawn(0, sys.executable, "-Bc", SERVER_507, repo.folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd=SUPPORT)
        assert server.stdout.readline()
        repository = f"rest:http://{l.client_addr}:8000/"
    backup(l, "configure", "--repository", repository, "--env-file", str(repo.env_file), "--keep", "1")
    said = backup(l, "run", rc=1)
    assert f"volume large is not saved: {reason}" in said and said.count("ERROR") == 1, said
    assert repo.files() == ["/2020-01-02", "/cluster", "/medium.tar", "/small.tar"] and states(l) == ["incomplete", "complete"]


def test_no_room_is_made_in_a_damaged_repository(one: Lab, tmp_path: Path) -> None:
    """A pack of the later backup has the wrong size, so the expired backup may be the only sound one."""
    l, repo, disk = one, Restic(tmp_path), tmp_path / "disk"
    add_earlier(l, repo, "2020-01-01")
    add_earlier(l, repo, "2020-01-02", os.urandom(1 << 20))
    pack = max(repo.folder.glob("data/*/*"), key=lambda pack: pack.stat().st_size)
    with pack.open("ab") as f:
        f.write(b"more")
    disk.mkdir()
    on_n1(l, "mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", disk)
    on_n1(l, "cp", "-a", f"{repo.folder}/.", disk)
    repo.folder = Path(f"/proc/{l.pid(1)}/root{disk}")
    volume(l, "large", os.urandom(2 << 20))

    backup(l, "configure", "--repository", str(disk), "--env-file", str(repo.env_file), "--keep", "1")
    said = backup(l, "run", rc=1)
    assert "/2020-01-01" in repo.files() and "the repository is full" in said and "no room was made" in said, said


def test_a_volume_that_always_fails(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """A plain file stands where the volume's folder was."""
    l, repo = fresh_lab(nodes=1, init=False), Restic(tmp_path)
    form_cluster(l)
    add_earlier(l, repo, "2020-01-01")
    for day in "2020-01-02", "2020-01-03", "2020-01-04":
        add_earlier(l, repo, day, state="incomplete")
    for name in "broken", "sound":
        keeper(l, name, 1, *SHOP)
    shutil.rmtree(data(l, 1, "broken"))
    data(l, 1, "broken").touch()

    backup(l, "configure", *repo.flags, "--keep", "2")
    said = backup(l, "run", rc=1)
    assert "volume broken" in said and said.count("ERROR") == 1, said
    assert [f for f in repo.files() if "image@" not in f] == ["/2020-01-01", "/2020-01-04", "/cluster", "/sound.tar"]


@pytest.mark.parametrize("one, rots", [("installed", False), pytest.param("installed", True, marks=pytest.mark.long),
                                       pytest.param("newer", True, marks=pytest.mark.long)], indirect=["one"])
def test_a_lost_pack_and_its_repair(one: Lab, tmp_path: Path, rots: bool) -> None:
    """The pack of "same" can be stored again, and that of the earlier files of "changed" cannot. restic 0.14 reads a rotten pack ten times."""
    l, repo = one, Restic(tmp_path)
    same, changed = volume(l, "same", os.urandom(1 << 20)), volume(l, "changed", os.urandom(1 << 20))
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    packs = [pack for pack in repo.folder.glob("data/*/*") if pack.stat().st_size > 1 << 20]
    assert len(packs) == 2
    packs[0].unlink()
    if rots:
        packs[1].write_bytes(bytes(100) + packs[1].read_bytes()[100:])
    else:
        packs[1].unlink()
    changed.write_bytes(b"later")

    said = backup(l, "run", rc=1)
    assert "no backup counts as complete" in said and "repository contains errors" in said and states(l) == ["damaged"] * 2, said
    assert "The repository has lost data" in backup_on_n1(l, "restore", *repo.flags, "--volume", "same", rc=1)

    def by_hand(script: str, rc: int = 0) -> str:
        return on_n1(l, f"RESTIC_REPOSITORY={repo.folder}", f"RESTIC_PASSWORD={PASSWORD}", f"RESTIC_CACHE_DIR={tmp_path}/cache", "sh", "-ec", script, rc=rc)

    if rots:
        assert packs[1].name[:8] in by_hand("restic check --read-data", rc=1)
        packs[1].unlink()
    by_hand('restic rebuild-index; cd "$RESTIC_REPOSITORY"; chown -R --reference=config .')
    backup(l, "run", rc=1)
    tree, = re.findall(r"error for tree (\w+)", by_hand("restic check", rc=1))
    by_hand(FORGET % tree)
    by_hand("restic check --read-data")
    assert "is complete" in backup(l, "run") and states(l) == ["complete", "incomplete", "incomplete", "incomplete"]

    for file in same, changed:
        content = file.read_bytes()
        file.unlink()
        backup_on_n1(l, "restore", *repo.flags, "--volume", file.parts[-3], "--force", "--yes")
        assert file.read_bytes() == content


def test_a_damaged_index(one: Lab, tmp_path: Path) -> None:
    """restic can store nothing more, so the repository itself does not learn of the damage."""
    l, repo = one, Restic(tmp_path)
    add_earlier(l, repo, "2020-01-01")
    index, = repo.folder.glob("index/*")
    index.write_bytes(bytes(100))
    backup(l, "configure", *repo.flags)
    said = backup(l, "run", rc=1)
    assert "no backup counts as complete" in said and "error loading index" in said and states(l) == ["damaged"], said


@pytest.mark.parametrize("one", ["newer"], indirect=True)
def test_a_check_that_cannot_read_changes_no_verdict(one: Lab, tmp_path: Path) -> None:
    """The server refuses to list the packs, so restic calls each of them missing. Only the later restic gives up at once."""
    l, repo = one, Restic(tmp_path)
    add_earlier(l, repo, "2020-01-01", os.urandom(1 << 20))
    backup(l, "configure", "--repository", f"rest:{serve(l, repo)}/", "--env-file", str(repo.env_file), "--keep", "1")
    (refused := repo.folder / "refused").write_text("/data/")
    said = backup(l, "run", rc=1)
    assert "the backup is stored, but the check" in said and "403" in said and states(l) == ["complete"] * 2, said

    refused.unlink()
    max(repo.folder.glob("data/*/*"), key=lambda pack: pack.stat().st_size).write_bytes(b"short")
    assert "no backup counts as complete" in backup(l, "run", rc=1)
    refused.write_text("/data/")
    backup(l, "run", rc=1)
    assert states(l) == ["damaged"] * 4


@both
def test_errors_are_sentences(one: Lab, tmp_path: Path) -> None:
    l, repo = one, Restic(tmp_path)
    url, wrong, empty = serve(l, repo), tmp_path / "wrong.env", tmp_path / "empty"
    wrong.write_text("RESTIC_PASSWORD=another-made-up\n")
    empty.mkdir()
    os.chown(empty, 65532, 65532)

    def error(repository: str | Path, env_file: Path = repo.env_file) -> str:
        said = backup_on_n1(l, "ls", "--repository", str(repository), "--env-file", str(env_file), rc=1)
        line, = said.splitlines()
        assert not re.search(r'[{}]|\.go:|runtime\.|Fatal', line), line
        return line

    assert error(repo.folder, wrong).endswith("restic: wrong password or no key found")
    assert "unable to open config file" in error(empty) and "unable to open config file" in error(f"rest:{url}/other/")
    assert "invalid backend" in error("unknown:shop")
    backup(l, "configure", "--repository", f"rest:{url}/", "--env-file", str(wrong))
    assert backup(l, "run", rc=1) == "ERROR: restic: wrong password or no key found\n"


@both
def test_errors_have_no_credentials(one: Lab, tmp_path: Path) -> None:
    """Nothing listens at the address. The installed restic fails at once, and the later one tries again."""
    l, repo = one, Restic(tmp_path)
    address = f"{l.client_addr}:8000"
    backup(l, "configure", "--repository", f"rest:http://hush-user:hush-word@{address}/hush path/?sig=hush", "--env-file", str(repo.env_file))
    backup(l, "run", "-d")
    wait_for(lambda: "connection refused" in json.dumps(status(l)), 30, "restic's error")
    shown = json.dumps([l.get(1, "/_mesh/backup"), l.get(1, "/_mesh/doctor?noconnect=1")])
    assert f"@{address}/********" in shown and "hush" not in shown, shown


@both
def test_a_run_that_waits_is_cancelled(one: Lab, tmp_path: Path) -> None:
    """Without the folder "data", the server takes locks, and hangs up on every pack."""
    l, repo = one, Restic(tmp_path)
    volume(l, "rows", b"rows")
    backup(l, "configure", "--repository", f"rest:{serve(l, repo)}/", "--env-file", str(repo.env_file))
    assert "no run is under way" in backup(l, "run", "--cancel", rc=1)
    (repo.folder / "data").rmdir()
    waiter = l.spawn(None, MESHCTL, "-H", f"unix://{l.sock(1)}", "backup", "run", stderr=subprocess.PIPE)
    assert re.match("Waiting for the repository .*/data/", waiter.stderr.readline())
    assert "It waits for the repository" in backup(l, "ls") and list(repo.folder.glob("locks/*"))

    finding, = [f for f in l.get(1, "/_mesh/doctor?noconnect=1")["Findings"] if "waits for the repository" in f["Text"]]
    follow_advice(l, 1, finding["Mend"], "backup run --cancel")
    assert waiter.wait(60) == 1 and "the run was cancelled" in waiter.stderr.read()
    wait_for(lambda: not list(repo.folder.glob("locks/*")), 10, "restic to remove its lock")
    (repo.folder / "data").mkdir()
    assert "is complete" in backup(l, "run") and repo.files() == ["/cluster", "/rows.tar"]


@pytest.mark.long
@both
def test_a_repository_that_does_not_answer(one: Lab, tmp_path: Path) -> None:
    l, repo = one, Restic(tmp_path)
    backup(l, "configure", "--repository", f"rest:{serve(l, repo)}/", "--env-file", str(repo.env_file))
    l.client("nft", "add table inet dark; add chain inet dark in { type filter hook input priority 0; }; add rule inet dark in tcp dport 8000 drop")
    waiter = l.spawn(None, MESHCTL, "-H", f"unix://{l.sock(1)}", "backup", "run", stderr=subprocess.PIPE)
    assert waiter.stderr.readline().startswith("Waiting for the repository")
    backup(l, "run", "--cancel")
    assert waiter.wait(60) == 1
    l.client("nft", "delete table inet dark")
    assert "is complete" in backup(l, "run") and not status(l).get("Waiting")


@both
def test_s3_with_a_private_authority(one: Lab, tmp_path: Path) -> None:
    l, repo, rclone = one, Restic(tmp_path), at_least("rclone", (1, 65))
    root, key = self_signed(tmp_path, "s3", f"IP:{l.client_addr}")
    (served := tmp_path / "buckets").mkdir()
    at = rclone_serves(l, rclone, "s3", "--auth-key", "made-up,made-up-too", "--cert", root, "--key", key, served)
    variables = "RESTIC_PASSWORD=made-up-and-long\nAWS_ACCESS_KEY_ID=made-up\nAWS_SECRET_ACCESS_KEY=made-up-too\nAWS_DEFAULT_REGION=us-east-1\n"
    flags = ("--repository", f"s3:https://{at}/shop", "--env-file", str(repo.env_file))
    rows = volume(l, "rows", content := os.urandom(1 << 20))

    repo.env_file.write_text(variables)
    backup(l, "configure", *flags)
    backup(l, "run", "-d")
    wait_for(lambda: "unknown authority" in json.dumps(status(l)), 30, "restic to distrust the server")
    l.meshctl(1, "backup", "run", "--cancel", rc=None)  # Only the later restic tries again.

    shutil.copy(root, own := tmp_path / "authority.crt")
    repo.env_file.write_text(f"{variables}RESTIC_CACERT={own}\n")
    backup(l, "configure", *flags)
    own.rename(away := tmp_path / "away")  # No manager needs the file.
    assert "WARNING" not in backup(l, "run") and (served / "shop/config").exists()
    away.rename(own)
    rows.unlink()
    backup_on_n1(l, "restore", *flags, "--volume", "rows", "--force", "--yes")
    assert rows.read_bytes() == content


@pytest.mark.long
def test_rclone_gets_its_files(one: Lab, tmp_path: Path) -> None:
    l, repo, config = one, Restic(tmp_path), tmp_path / "rclone.conf"
    root, key = self_signed(tmp_path, "dav", f"IP:{l.client_addr}")
    at = rclone_serves(l, "rclone", "webdav", "--cert", root, "--key", key, repo.folder)
    config.write_text(f"[far]\ntype = webdav\nurl = https://{at}\n")
    repo.env_file.write_text(f"RESTIC_PASSWORD={PASSWORD}\nRCLONE_CONFIG={config}\nRCLONE_CA_CERT={root}\n")
    backup(l, "configure", "--repository", "rclone:far:", "--env-file", str(repo.env_file))
    config.unlink()
    assert "is complete" in backup(l, "run") and repo.files() == ["/cluster"]


def test_a_backup_of_0_3_0(one: Lab, tmp_path: Path) -> None:
    """That version wrote the same files without the tags that are removed here."""
    l, repo = one, Restic(tmp_path)
    rows = volume(l, "rows", b"rows")
    backup(l, "configure", *repo.flags)
    backup(l, "run")
    tags = {tag for s in json.loads(repo.run("snapshots", "--json")) for tag in s["tags"] if tag.startswith(("writer=", "part=", "digest="))}
    repo.run("tag", "--remove", ",".join(tags))
    run("chown", "-R", "65532:65532", repo.folder)

    rows.write_bytes(b"later")
    assert "is complete" in backup(l, "run") and states(l) == ["complete"] * 2
    backup(l, "restore", *repo.flags, "--volume", "rows", "--from", backup(l, "ls", "-q").split()[1], "--force", "--yes")
    assert rows.read_bytes() == b"rows"


def test_doctor_names_a_manager_without_restic(one: Lab, tmp_path: Path) -> None:
    def lacking() -> list[str]:
        return [f["Node"] for f in one.get(1, "/_mesh/doctor?noconnect=1")["Findings"] if "lacks restic" in f["Text"]]

    backup(one, "configure", *Restic(tmp_path).flags)
    assert not lacking()
    (no_program := tmp_path / "text").touch()
    replace_restic(one, no_program, tmp_path / "usr")
    assert lacking() == ["n1"] and "apt install restic" in backup(one, "run", rc=1)
