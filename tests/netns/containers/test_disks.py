# SPDX-License-Identifier: GPL-2.0-or-later
"""Old images go, needed ones are kept twice, and a node whose disk is nearly full gets no new tasks.

    n1 (manager) ── n2, n3        no registry
"""
import io
import json
import os
import re
import shutil
import tarfile
import time
from pathlib import Path
from typing import Callable

import pytest
from meshlab import IMAGE, IMAGES, Lab, wait_for
from services import on_node

pytestmark = pytest.mark.any_plane

Make = Callable[..., Lab]


def load(l: Lab, k: int, name: str) -> str:
    """Loads an image on node k that has the demo's files and an id of its own. Returns that id."""
    path = os.path.join(l.config, "image.tar")
    with tarfile.open(IMAGES) as demo, tarfile.open(path, "w") as out:
        def read(member: str) -> bytes:
            f = demo.extractfile(member)
            assert f
            return f.read()
        first = json.loads(read("manifest.json"))[0]
        config = json.loads(read(first["Config"]))
        config["config"]["Labels"] = {"name": name}
        manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": first["Layers"]}]
        members = {layer: read(layer) for layer in first["Layers"]}
        for member, data in {**members, "config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}.items():
            info = tarfile.TarInfo(member)
            info.size = len(data)
            out.addfile(info, io.BytesIO(data))
    l.meshctl(k, "load", "-q", "-i", path)
    return str(l.get(k, f"/images/{name}/json")["Id"])


def images(l: Lab, k: int) -> set[str]:
    """The names that the images of node k were loaded with; in parentheses if they do not have them there."""
    return {i["Labels"]["name"] if i["RepoTags"] else f"({i['Labels']['name']})" for i in l.get(k, "/images/json")}


def release(l: Lab, *names: str) -> None:
    """Runs these images of n1 on n2, one after the other. Only the last one keeps a container."""
    l.meshctl(1, "swarm", "update", "--task-history-limit", "1")
    for name in names:
        load(l, 1, name)
        if l.raw(1, "GET", "/services/app")[0] == 404:
            l.meshctl(1, "service", "create", "-d", "--name", "app", "--stop-grace-period", "0s", *on_node(2), name)
        else:
            l.meshctl(1, "service", "update", "-d", "--image", name, "app")
        wait_for(lambda: [t for t in l.running("app") if t["Spec"]["ContainerSpec"]["Image"].startswith(name)], 60, name)
    wait_for(lambda: len(l.get(2, "/containers/json?all=1")) == 1, 60, "the old containers to go")


def test_old_images_go_and_nothing_is_lost(fresh_lab: Make) -> None:
    l = fresh_lab(images=False, env={"MESHD_KEEP_IMAGES": "2s"})
    load(l, 2, "mine:1")
    l.meshctl(2, "volume", "create", "notes")
    l.meshctl(2, "run", "--rm", "--network", "none", "-v", "notes:/notes", "mine:1", "sh", "-c", "echo x >/notes/a")
    load(l, 1, "idle:1")
    built = load(l, 2, "built:1")
    l.meshctl(1, "service", "create", "-d", "--name", "idle", "--replicas", "0", "idle:1")
    l.meshctl(1, "service", "create", "-d", "--name", "built", "--replicas", "0", "--no-resolve-image", "built:1")
    release(l, "app:1", "app:2", "app:3")
    wait_for(lambda: "app:1" not in images(l, 2) | images(l, 3), 60, "the copies of the first release to go")
    assert {"mine:1", "built:1", "app:2", "app:3"} <= images(l, 2)
    assert "app:1" in images(l, 1), "it is the original"
    wait_for(lambda: "idle:1" in images(l, 2) | images(l, 3) and "(built:1)" in images(l, 1), 60, "second copies")

    # Without a manager a node cannot know what services need.
    before = images(l, 2)
    l.verb("stop", 1)
    assert "no manager has said" in l.meshctl(2, "image", "prune", "-af").stderr
    assert images(l, 2) == before
    l.verb("start", 1)
    l.wait_nodes()

    wait_for(lambda: "not pruned" not in l.meshctl(1, "image", "prune", "-af").stderr, 60, "a prune of all nodes")
    assert images(l, 1) == {"idle:1", "(built:1)", "app:2", "app:3"} and "mine:1" in images(l, 2)
    said = l.meshctl(1, "image", "prune", "-af", "--all-nodes").stdout
    assert "Deleted Images on n2:\nuntagged: mine:1\n" in said, said
    assert images(l, 2) == before - {"mine:1"}

    l.verb("stop", 2)
    assert "node n2 was not pruned" in l.meshctl(1, "image", "prune", "-f", "--all-nodes", rc=1).stderr
    removed = l.meshctl(1, "node", "rm", "--force", "n2")
    assert removed.stdout == "n2\n" and re.search(r"without node n2 the cluster loses .*\n  volume notes: ", removed.stderr), removed
    wait_for(lambda: images(l, 3) >= {"idle:1", "app:2", "app:3"}, 60, "new second copies")

    def only_finding() -> str:
        found, = [f for f in l.get(1, "/_mesh/doctor?noconnect=1")["Findings"] if f["Check"] == "images"]
        return str(found["Mend"])

    assert f"docker tag {built[:19]} built:1" in wait_for(only_finding, 30, "the leader to know of the copies")


def metric(l: Lab, k: int, name: str) -> list[float]:
    return [float(v) for v in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", l.get(k, "/metrics").decode(), re.M)]


def leave_free(path: str, share: float) -> None:
    """Lets a file take all of its file system but this share."""
    with open(path, "wb") as f:
        fs = os.statvfs(path)
        os.posix_fallocate(f.fileno(), 0, int((fs.f_bavail - fs.f_blocks * share) * fs.f_frsize))


def test_a_disk_fills(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=2, images=False)
    state, since = l.state(2), str(time.time())
    filler = state + "/filler"

    def disks() -> list[str]:
        return list(l.meshctl(1, "node", "ls", "--format", "{{.Hostname}}:{{.Status}}:{{.Disk}}").stdout.splitlines())

    def findings() -> list[str]:
        return [f"{f['Severity']} {f['Node']} {f['Text']}" for f in l.get(1, "/_mesh/doctor?noconnect=1")["Findings"] if f["Check"] == "disk"]

    l.verb("stop", 2)
    l.run(["cp", "-a", state, l.config + "/state"])
    l.run(["mount", "-t", "tmpfs", "-o", "size=40m,nr_inodes=10000", "disk", state])
    try:
        l.run(["cp", "-a", l.config + "/state/.", state])
        l.verb("start", 2)
        l.wait_nodes()
        release(l, "app:1", "app:2", "app:3")
        assert "DISK" not in l.meshctl(1, "node", "ls").stdout and "app:1" in images(l, 2)

        leave_free(filler, 0.03)
        wait_for(lambda: disks() == ["n1:Ready:", "n2:Ready:Nearly full"], 60, "node ls to say it")
        wait_for(lambda: images(l, 2) == {"app:2", "app:3"}, 60, "the young image that nothing needs to go")
        assert re.search(r"DISK\n(.*\n)*.* n2 .* Nearly full\n", l.meshctl(1, "node", "ls").stdout)
        assert sorted(metric(l, 1, "mesh_node_disk_nearly_full")) == [0, 1] and metric(l, 2, "mesh_disk_nearly_full") == [1]
        assert metric(l, 2, "mesh_disk_free_bytes")[0] < 2e6 and metric(l, 2, "mesh_images_removed_total") == [1]
        assert {l.node_number(t) for t in l.create("--name", "new", "--replicas", "2", "app:3", n=2)} == {1}
        l.meshctl(1, "service", "create", "-d", "--name", "waits", *on_node(2), "app:3")
        wait_for(lambda: "insufficient disk space" in l.tasks("waits")[0]["Status"].get("Err", ""), 60, "the reason")
        old = l.running("app")[0]["ID"]
        l.meshctl(1, "service", "update", "-d", "--force", "app")
        wait_for(lambda: [t for t in l.running("app") if t["ID"] != old], 60, "a successor that fits nowhere else")

        os.unlink(filler)
        l.wait_running("waits", 1)
        os.mkdir(filler)
        for i in range(os.statvfs(state).f_ffree - 300):
            os.mknod(f"{filler}/{i}")
        wait_for(lambda: disks()[1] == "n2:Ready:Nearly full", 60, "inodes to count")
        found = findings()
        assert len(found) == 1 and re.fullmatch(r"warning n2 its disk is nearly full, .* inodes are free in \S+", found[0]), found
        events = l.meshctl(1, "events", "--since", since, "--until", str(time.time()), "--format", "{{.Action}}").stdout.split()
        assert [e for e in events if e.startswith("disk")] == ["disk_nearly_full", "disk_ok", "disk_nearly_full"]
    finally:
        l.run(["umount", "-l", state])


@pytest.mark.parametrize("reason, env", [("its age", {"MESHD_KEEP_IMAGES": "3s"}), ("the disk fills", {"MESHD_MIN_FREE": "99%"})])
def test_the_build_cache_goes_with_old_images(fresh_lab: Make, tmp_path: Path, reason: str, env: dict[str, str]) -> None:
    if not shutil.which("buildah"):
        pytest.skip("probed for buildah: not installed")
    l = fresh_lab(nodes=1, images=False, env=env)
    load(l, 1, "base:1")
    (tmp_path / "Dockerfile").write_text("FROM base:1\nCOPY Dockerfile /\n")
    l.meshctl(1, "build", "-q", "-t", "built:1", str(tmp_path))

    wait_for(lambda: not l.get(1, "/system/df")["BuildCache"], 30, f"the cache to go for {reason}")
    assert ".build" not in os.listdir(f"{l.state(1)}/images") and l.get(1, "/images/built:1/json")


@pytest.mark.long
def test_lines_that_a_full_disk_has_lost_leave_a_mark(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1, init=False, images=False)
    state = l.state(1)
    l.verb("stop", 1)
    l.run(["mount", "-t", "tmpfs", "-o", "size=100m", "disk", state])
    try:
        l.verb("start", 1)
        l.load_images()
        l.meshctl(1, "run", "-d", "--name", "talker", IMAGE, "sh", "-c", "trap 'seq 20000; sleep 1000' USR1; echo ready; while :; do sleep 0.1; done")
        wait_for(lambda: "ready" in l.meshctl(1, "logs", "talker").stdout, 20, "the program")
        l.run(["dd", "if=/dev/zero", f"of={state}/filler", "bs=1M"], rc=1)
        l.meshctl(1, "kill", "-s", "USR1", "talker")
        wait_for(lambda: re.search(r"sleep 1000$", l.meshctl(1, "top", "talker").stdout, re.M), 20, "its last line")
        os.unlink(f"{state}/filler")
        wait_for(lambda: "lines were lost here, because the disk was full" in l.meshctl(1, "logs", "talker").stderr, 20, "the mark")
        l.meshctl(1, "rm", "-f", "talker")
    finally:
        l.verb("stop", 1)
        l.run(["umount", "-l", state])
