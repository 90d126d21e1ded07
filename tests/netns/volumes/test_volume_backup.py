# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl volume backup and restore.

    n1 (leader) ── n2 (manager, gets the requests) ── n3 (has the volume)
"""
import glob
import io
import os
import signal
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from meshlab import IMAGE, MESHCTL, Lab, UnixHTTP, wait_for
from trees import describe, fill

# The file "a" is written before "z", so at any moment it is equal to it or one ahead.
COUNT = "cd /data; i=0; while :; do i=$((i+1)); for f in a z; do echo $i >.$f; mv .$f $f; done; usleep 2000; done"


def data(l: Lab, k: int, volume: str) -> Path:
    return Path(l.state(k)) / "volumes" / volume / "_data"


def leftovers(l: Lab, k: int) -> list[str]:
    return glob.glob(f"{l.state(k)}/volumes/.*-*")


def wait_known(l: Lab, volume: str) -> None:
    wait_for(lambda: volume in l.meshctl(2, "volume", "ls").stdout.split(), 30, "the managers to know the volume")


def writer(l: Lab, volume: str, *flags: str) -> Any:
    task, = l.create("--name", volume, *flags, "--constraint", "node.hostname==n3", "--stop-signal", "KILL", "--mount", f"src={volume},dst=/data",
                     IMAGE, "sh", "-c", COUNT)
    (data(l, 3, volume) / "m").write_bytes(os.urandom(16 << 20))  # more than all buffers on the way to a client
    wait_for((data(l, 3, volume) / "z").exists, 20, "the task to write")
    return task


def wait_writes(l: Lab, volume: str) -> None:
    was = (data(l, 3, volume) / "z").read_text()
    wait_for(lambda: (data(l, 3, volume) / "z").read_text() != was, 30, "the task to go on")


def frozen(task: Any) -> bool:
    groups = Path(f"/proc/{task['Status']['ContainerStatus']['PID']}/cgroup").read_text().split()
    own = next(line[3:] for line in groups if line.startswith("0::"))
    top = "/sys/fs/cgroup/unified" if os.path.exists("/sys/fs/cgroup/unified") else "/sys/fs/cgroup"
    return "frozen 1" in Path(f"{top}{own}/cgroup.events").read_text()


def check_one_moment(archive: bytes) -> None:
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        a, z = (int(f.read()) for f in (tar.extractfile("./a"), tar.extractfile("./z")) if f)
    assert a - z in (0, 1)


def stalled(l: Lab, *args: str) -> "subprocess.Popen[bytes]":
    """A backup whose client stops reading after the first bytes."""
    p = subprocess.Popen([MESHCTL, "-H", f"unix://{l.sock(2)}", "volume", "backup", *args, "-"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                         bufsize=0)
    l.processes.append(p)
    assert p.stdout and p.stdout.read(512), p.communicate()
    return p


def test_there_and_back(managers: Lab, tmp_path: Path) -> None:
    l, file = managers, tmp_path / "backup.tar"
    l.meshctl(3, "volume", "create", "--label", "kind=files", "files")
    fill(data(l, 3, "files"))
    want = describe(data(l, 3, "files"))
    wait_known(l, "files")
    assert "Volume files of node n3 saved" in l.meshctl(2, "volume", "backup", "files", str(file)).stderr
    assert os.listdir(tmp_path) == ["backup.tar"] and file.stat().st_mode & 0o777 == 0o600

    (data(l, 3, "files") / "newer").touch()
    changed = describe(data(l, 3, "files"))
    assert "--force replaces" in l.meshctl(2, "volume", "restore", "files", str(file), rc=1).stderr
    assert "cut off" in l.meshctl(2, "volume", "restore", "-f", "files", "-", stdin=file.read_bytes()[:-1024], text=False, rc=1).stderr.decode()
    client = subprocess.Popen([MESHCTL, "-H", f"unix://{l.sock(2)}", "volume", "restore", "-f", "files", "-"], stdin=subprocess.PIPE, bufsize=0)
    l.processes.append(client)
    assert client.stdin
    client.stdin.write(file.read_bytes())  # all but the end of the input
    wait_for(lambda: glob.glob(f"{l.state(3)}/volumes/.restore-*/files/_data/*"), 30, "the restore to begin")
    assert "is being restored" in l.meshctl(3, "volume", "rm", "files", rc=1).stderr
    client.kill()
    wait_for(lambda: not leftovers(l, 3), 30, "the restore to be discarded")
    assert describe(data(l, 3, "files")) == changed

    assert "restored on node n3" in l.meshctl(2, "volume", "restore", "--force", "files", str(file)).stdout
    assert describe(data(l, 3, "files")) == want and l.get(3, "/volumes/files")["Labels"] == {"kind": "files"}
    l.run(["gzip", "-1", str(file)])
    l.meshctl(2, "volume", "restore", "--node", "n1", "other", f"{file}.gz")
    assert describe(data(l, 1, "other")) == want
    assert "no such volume" in l.meshctl(2, "volume", "backup", "missing", f"{file}.gz", rc=1).stderr
    assert os.listdir(tmp_path) == ["backup.tar.gz"]
    assert l.raw(2, "GET", "/_mesh/volumes/files/backup", headers={"X-Mesh-Read-Only": "anna"})[0] == 403
    wait_for(lambda: not leftovers(l, 3), 30, "the old files to be deleted")


def test_tasks_are_frozen_and_always_thawed(managers: Lab) -> None:
    l = managers
    task = writer(l, "busy")
    for flags in (), ("--no-snapshot",):
        p = l.meshctl(2, "volume", "backup", *flags, "busy", "-", text=False)
        check_one_moment(p.stdout)
        assert flags or b"1 task was frozen for" in p.stderr
    assert "in use by the running container" in l.meshctl(2, "volume", "restore", "-f", "busy", "-", stdin="", rc=1).stderr

    client = stalled(l, "busy")
    wait_writes(l, "busy")
    client.kill()
    wait_for(lambda: not leftovers(l, 3), 30, "the snapshot to be deleted")

    client = stalled(l, "--no-snapshot", "busy")
    assert frozen(task)
    client.kill()
    wait_writes(l, "busy")

    client = stalled(l, "--no-snapshot", "--max-freeze", "2s", "busy")
    wait_writes(l, "busy")
    out, said = client.communicate()
    assert client.returncode == 1 and b"was broken off" in said and out.endswith(b"is incomplete.\n")

    stalled(l, "--no-snapshot", "busy")
    l.verb("kill", 3)
    wait_writes(l, "busy")  # without a daemon
    l.verb("start", 3)
    l.wait_nodes()

    wait_for(lambda: l.meshctl(2, "volume", "backup", "busy", "/dev/null", rc=None).returncode == 0, 30, "n3 to be connected")
    stalled(l, "--no-snapshot", "busy")
    os.kill(l.pid(3), signal.SIGSTOP)
    children = Path(f"/proc/{l.pid(3)}/task/{l.pid(3)}/children").read_text().split()
    guard, = (int(pid) for pid in children if Path(f"/proc/{pid}/cmdline").read_bytes().startswith(b"mesh-volume\0thaw"))
    os.kill(guard, signal.SIGKILL)
    l.verb("kill", 3)
    assert frozen(task)
    l.verb("start", 3)
    wait_writes(l, "busy")
    assert not l.get(3, f"/containers/{task['Status']['ContainerStatus']['ContainerID']}/json")["State"]["Paused"]


def test_a_client_that_hangs_keeps_no_task_from_starting(managers: Lab) -> None:
    l = managers
    l.meshctl(3, "volume", "create", "idle")
    (data(l, 3, "idle") / "m").write_bytes(os.urandom(16 << 20))
    client = stalled(l, "--node", "n3", "--no-snapshot", "--max-freeze", "2s", "idle")
    l.meshctl(3, "run", "--rm", "--network", "none", "-v", "idle:/data", IMAGE, "sh", "-c", "echo late >>/data/m")
    client.communicate()
    assert client.returncode == 1


def test_a_job_by_the_clock_makes_backups(managers: Lab, tmp_path: Path) -> None:
    """The job of docs/operations/backups.md#one-volume-in-a-file, with this machine's curl in place of an image that has one."""
    l = managers
    writer(l, "db")
    programs = [arg for d in ("/usr", "/lib", "/lib64") if os.path.exists(d) for arg in ("--mount", f"type=bind,src={d},dst={d},ro")]
    l.meshctl(1, "service", "create", "-d", "--name", "backup", "--mode", "replicated-job", "--label", "mesh.cron=30 3 * * *", "--label", "mesh.cron.now=true",
              "--constraint", "node.hostname==n2", "--mount", f"type=bind,src={l.sock(2)},dst=/var/run/docker.sock",
              "--mount", f"type=bind,src={tmp_path},dst=/backups", *programs, IMAGE, "sh", "-ec",
              "/usr/bin/curl -fsS --unix-socket /var/run/docker.sock -o /backups/db.part http://localhost/_mesh/volumes/db/backup\n"
              "mv /backups/db.part /backups/db-$(date +%F).tar")
    check_one_moment(wait_for(lambda: list(tmp_path.glob("db-*.tar")), 60, "the job's backup")[0].read_bytes())


def test_an_archive_with_a_top_folder(managers: Lab, tmp_path: Path) -> None:
    l, rows, file = managers, tmp_path / "rows", str(tmp_path / "rows.tar")
    rows.mkdir()
    (rows / "table").write_text("row")
    l.run(["tar", "-cf", file, str(rows)])
    said = l.meshctl(2, "volume", "restore", "--node", "n3", "nested", file).stderr
    assert (data(l, 3, "nested") / rows.relative_to("/") / "table").exists()
    assert "has no folder" in l.meshctl(2, "volume", "restore", "-f", "--folder", "rows", "nested", file, rc=1).stderr
    assert l.meshctl(2, "volume", "restore", *said.split(": ")[-1].split(), "nested", file).stderr == ""
    assert os.listdir(data(l, 3, "nested")) == ["table"]


def test_a_link_in_place_of_the_files_becomes_no_volume(managers: Lab, tmp_path: Path) -> None:
    """The test makes the link, as a program that foreign bytes have taken over could."""
    l, archive = managers, io.BytesIO()
    (tmp_path / "file").write_bytes(os.urandom(4 << 20))
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(tmp_path / "file", "file")
    with subprocess.Popen([MESHCTL, "-H", f"unix://{l.sock(2)}", "volume", "restore", "--node", "n3", "linked", "-"],
                          stdin=subprocess.PIPE, stderr=subprocess.PIPE) as p:
        assert p.stdin
        p.stdin.write(archive.getvalue()[:2 << 20])
        top = Path(wait_for(lambda: glob.glob(f"{l.state(3)}/volumes/.restore-*/linked/_data/file"), 30, "the first file")[0]).parent
        top.rename(top.with_name("aside"))
        top.symlink_to(tmp_path)
        assert b"_data' is no directory" in p.communicate(archive.getvalue()[2 << 20:])[1]
    assert not data(l, 3, "linked").exists()


def test_a_stack_on_two_nodes_is_saved_at_one_moment(managers: Lab, tmp_path: Path) -> None:
    """The two tasks take turns: each writes its next number when it sees the other's, in a directory of the machine."""
    l, file = managers, tmp_path / "shop.tar"
    for k, name, other, step in (1, "a", "z", 1), (3, "z", "a", 0):
        (tmp_path / name).write_text("0\n")
        l.create("--name", f"shop_{name}", "--label", "com.docker.stack.namespace=shop", "--constraint", f"node.hostname==n{k}", "--stop-signal", "KILL",
                 "--mount", f"src=shop_{name},dst=/data", "--mount", "src=shop_own,dst=/own", "--mount", f"type=bind,src={tmp_path},dst=/tmp", IMAGE, "sh", "-c",
                 f"echo {name} >/own/name; while usleep 1000; do read i </tmp/{other} && for f in /data/n /tmp/{name}; do echo $((i+{step})) >$f.new; mv $f.new $f; done; done")
    wait_for(lambda: int((tmp_path / "z").read_text()) > 3, 30, "the tasks to count")
    assert "Stack shop saved" in l.meshctl(2, "volume", "backup", "--stack", "shop", str(file)).stderr
    l.meshctl(2, "volume", "restore", "--folder", "shop_a", "one", str(file))
    assert "in use by the running" in l.meshctl(2, "volume", "restore", "-f", "--all", str(file), rc=1).stderr
    l.meshctl(2, "service", "scale", "shop_a=0", "shop_z=0")
    wait_for(lambda: not l.get(1, "/containers/json") and not l.get(3, "/containers/json"), 30, "the tasks to end")
    for k in 1, 3:
        (data(l, k, "shop_own") / "name").unlink()
    l.meshctl(2, "volume", "restore", "-f", "--all", str(file))
    a, z, one = (int((data(l, k, name) / "n").read_text()) for k, name in ((1, "shop_a"), (3, "shop_z"), (2, "one")))
    assert a - z in (0, 1) and a == one
    assert [(data(l, k, "shop_own") / "name").read_text() for k in (1, 3)] == ["a\n", "z\n"]


def test_a_stack_is_saved_and_restored_without_one_of_its_nodes(fresh_lab: Any, tmp_path: Path) -> None:
    l, file, uploads, disk = fresh_lab(nodes=2, plane="nft"), tmp_path / "shop.tar", tmp_path / "uploads", tmp_path / "disk"
    uploads.mkdir()
    (uploads / "logo").write_text("No task has written this.")
    disk.mkdir()
    shop = ("--label", "com.docker.stack.namespace=shop", "--stop-signal", "KILL")
    on_disk = f"src=mail,dst=/mail,volume-opt=type=none,volume-opt=o=bind,volume-opt=device={disk}"
    l.create("--name", "db", *shop, "--constraint", "node.hostname==n2", "--mount", "src=rows,dst=/data", "--mount", "dst=/data/db", IMAGE)
    l.create("--name", "imap", *shop, "--constraint", "node.hostname==n1", "--mount", on_disk, "--mount", f"type=bind,src={uploads},dst=/up", IMAGE)
    l.create("--name", "web", *shop, "--mode", "global", "--mount", "src=cache,dst=/cache", "--mount", "dst=/scratch", IMAGE, n=2)
    for folder in data(l, 2, "rows"), data(l, 1, "cache"), data(l, 2, "cache"), disk:
        (folder / "a").write_text(str(folder))
    said = l.meshctl(1, "volume", "backup", "--stack", "shop", str(file)).stderr
    assert "/scratch of service web is left out" in said and f"bind mount {uploads} of service imap is left out" in said
    assert said.count("left out") == 2, said
    whole = file.read_bytes()

    l.meshctl(2, "swarm", "leave")
    wait_for(lambda: l.get(1, "/nodes/n2")["Status"]["State"] == "down", 30, "n2 to be down")
    assert "volume rows of node n2 is left out" in l.meshctl(1, "volume", "backup", "--stack", "shop", str(file), rc=1).stderr
    with tarfile.open(f"{file}.incomplete") as tar:
        assert file.read_bytes() == whole and {"./mail/a", "./cache@n1/a"} <= set(tar.getnames())

    l.meshctl(1, "node", "rm", "n2")
    l.meshctl(1, "stack", "rm", "shop")
    said = l.meshctl(1, "volume", "restore", "-f", "--all", str(file), rc=1).stderr
    assert "Folder cache@n2 is not restored" in said and "empty it" in said and "only 2 of 4" in said
    assert (data(l, 1, "rows") / "a").read_text() == str(data(l, 2, "rows"))
    (disk / "a").unlink()
    l.meshctl(1, "volume", "restore", "--folder", "mail", "mail", str(file))
    assert os.listdir(disk) == ["a"]

    # A node with another name stands in for n2.
    with tarfile.open(file, "w") as tar:
        tar.add(disk, "notes@n7")
    l.meshctl(1, "volume", "restore", "--all", str(file))
    assert os.listdir(data(l, 1, "notes")) == ["a"]


def test_tasks_stay_frozen_between_the_steps_but_not_without_a_client(managers: Lab) -> None:
    l = managers
    task = writer(l, "steps")
    for max_freeze in 600, 1:
        client = UnixHTTP(l.sock(2))
        client.request("GET", f"/_mesh/volumes/steps/backup?steps=1&maxFreeze={max_freeze}")
        with client.getresponse() as answer:
            step = "/_mesh/volumes/steps/backup?id=" + answer.headers["X-Mesh-Backup"]
            assert not frozen(task) and l.raw(2, "POST", step)[1]["FrozenTasks"] == 1
            if max_freeze == 1:
                wait_for(lambda: not leftovers(l, 3), 30, "the backup to fail")
                assert "--max-freeze allows more" in l.raw(2, "POST", step)[1]["message"]
            else:
                command = l.spawn(None, MESHCTL, "-H", f"unix://{l.sock(3)}", "exec", task["Status"]["ContainerStatus"]["ContainerID"], "true")
                l.meshctl(2, "volume", "backup", "steps", "/dev/null")
                assert frozen(task)
        client.close()
        wait_writes(l, "steps")
        assert l.raw(2, "POST", step)[0] == 404 and command.wait(60) == 0
