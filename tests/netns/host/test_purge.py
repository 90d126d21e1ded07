# SPDX-License-Identifier: GPL-2.0-or-later
"""`meshd --purge` leaves a machine as it was before its first daemon."""
import os
import shutil
import subprocess
from pathlib import Path

from meshlab import IMAGE, MESHD


def test_purge_leaves_nothing(fresh_lab, tmp_path):
    """A manager with a service, a volume, and standalone containers, one of them paused. What is not the node's stays."""
    l = fresh_lab(nodes=1)
    run, state, mark = f"/run/mesh/{l.name}/n1", f"/var/lib/mesh/{l.name}/n1", f"mesh-{l.name}-n1"
    daemon = [MESHD, "--name", mark, "--state", state, "--run", run, "--socket", l.sock(1), "--purge"]
    l.create("--name", "web", "-p", "8080:8000", "--mount", "type=volume,source=v,target=/v", IMAGE, n=1)
    l.meshctl(1, "run", "-d", "-v", f"{tmp_path}:/files", IMAGE)
    l.docker(1, "pause", l.meshctl(1, "run", "-d", "-p", "81:8000", IMAGE).stdout.strip())
    l.docker(1, "run", "-d", "--cgroup-parent", "a/b", IMAGE)
    outside = l.docker(1, "run", "-d", "--cgroup-parent", f"/mesh-{l.name}-n9", IMAGE).stdout.strip()
    pid = l.docker(1, "inspect", "-f", "{{.State.Pid}}", outside).stdout.strip()
    assert "another meshd (pid" in l.node_exec(1, *daemon, rc=1).stderr
    l.verb("kill", 1)
    l.node_exec(1, *daemon)
    assert os.listdir(state) == ["meshd.log"], "the lab's own file"
    assert not os.path.exists(run) and not os.path.exists(f"/proc/{pid}/ns/net")
    assert not os.path.exists(l.sock(1))
    assert not subprocess.run(["find", "/sys/fs/cgroup", "-name", mark], capture_output=True, text=True).stdout
    assert subprocess.run(["find", "/sys/fs/cgroup", "-name", f"mesh-{l.name}-n9"], capture_output=True).stdout, "the user's cgroup"
    assert "mesh" not in l.node_exec(1, "sh", "-c", "ip -br link; ip route; nft list tables; bpftool net").stdout
    l.node_exec(1, *daemon)  # again: nothing to do


def test_files_of_others_stay(machine: None, tmp_path: Path) -> None:
    """A directory that never was the daemon's is refused. One that is, has a space in its name and a mount of the owner's."""
    state, photos = tmp_path / "mesh data", tmp_path / "photos"
    purge = ["unshare", "-mn", "sh", "-ec", '[ ! -e "$1/format" ] || mount --bind "$2" "$1/volumes/v/_data"; "$0" --name "t$$" --state "$1" --run "$1/run" '
             '--socket "$1/sock" --purge', MESHD, str(state), str(photos)]
    for folder in state / "volumes" / "v" / "_data", state / "images", photos:
        folder.mkdir(parents=True)
        (folder / "cat.jpg").touch()
    refused = subprocess.run(purge, capture_output=True, text=True)
    assert refused.returncode and "would delete 'images/cat.jpg'" in refused.stderr and (state / "images" / "cat.jpg").exists()

    (state / "format").touch()
    subprocess.run(purge, check=True)
    assert not (state / "volumes").exists() and (photos / "cat.jpg").exists()


def test_purge_ends_what_no_directory_has(fresh_lab):
    """Containers whose daemon had another name, or whose state directory was removed. Those of another directory run on."""
    l = fresh_lab(nodes=1)
    run, state, mark = f"/run/mesh/{l.name}/n1", f"/var/lib/mesh/{l.name}/n1", f"mesh-{l.name}-n1"

    def purge(name, state, run=run):
        return l.node_exec(1, MESHD, "--name", name, "--state", state, "--run", run, "--socket", l.sock(1), "--purge").stderr

    def left_alone():
        cid = l.docker(1, "run", "-d", IMAGE).stdout.strip()
        pid = l.docker(1, "inspect", "-f", "{{.State.Pid}}", cid).stdout.strip()
        l.verb("kill", 1)
        return pid

    def runs(pid):
        return os.path.exists(f"/proc/{pid}/ns/net")

    pid = left_alone()
    assert f"meshd --purge --state {state}" in purge(mark, f"{state}/none", f"{run}/none") and runs(pid)
    purge("mesh-other", state)
    assert not runs(pid)
    l.verb("start", 1)
    l.load_images(1)
    pid = left_alone()
    shutil.rmtree(state)
    purge(mark, state)
    assert not runs(pid)
    assert not subprocess.run(["find", "/sys/fs/cgroup", "-name", mark], capture_output=True, text=True).stdout
