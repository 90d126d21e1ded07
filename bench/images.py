#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""An image of MB (180) MB and one that differs from it in a small layer, with podman as the peer: load, pull, pull after the change, start on a node
that has nothing; time, bytes over the network, disk. Archive and registry are the same. Rounds alternate between warm and cold: in a cold one no
file of the archive, the registry or the stores is in memory. A node of ours gets the image from another node, podman from the registry."""
import hashlib
import io
import json
import os
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import MESHCTL, Lab, until  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "5"))
BASE = int(os.environ.get("MB", "180")) * 1_000_000
REGISTRY = "127.0.0.1:5000"
CONFIG = """version: 0.1
log: {{level: error}}
storage: {{filesystem: {{rootdirectory: {0}/registry}}}}
http: {{addr: "127.0.0.1:5000"}}
"""


def layer(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as t:
        for name, data in files:
            info = tarfile.TarInfo(name)
            info.size, info.mtime, info.mode = len(data), 1_700_000_000, 0o755
            t.addfile(info, io.BytesIO(data))
    return out.getvalue()


def base_files():
    """Real files, so that they compress like those of an image."""
    left = BASE
    with open(shutil.which("busybox"), "rb") as f:
        yield "bin/busybox", f.read()
    for top in ("/usr/lib/python3", "/usr/lib/gcc", "/usr/include", "/usr/share"):
        for d, _, names in os.walk(top):
            for n in sorted(names):
                path = os.path.join(d, n)
                if left <= 0:
                    return
                if os.path.isfile(path) and not os.path.islink(path):
                    data = open(path, "rb").read()[:left]
                    left -= len(data)
                    yield path[1:], data


def archive(path, tag, layers):
    """A docker archive."""
    config = json.dumps({"architecture": "amd64", "os": "linux", "config": {"Cmd": ["/bin/busybox", "sleep", "1000"]}, "rootfs": {
        "type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(x).hexdigest() for x in layers]}}).encode()
    name = hashlib.sha256(config).hexdigest() + ".json"
    names = [f"{i}.tar" for i in range(len(layers))]
    with tarfile.open(path, "w") as t:
        for n, data in [(name, config), *zip(names, layers),
                        ("manifest.json", json.dumps([{"Config": name, "RepoTags": [tag], "Layers": names}]).encode())]:
            info = tarfile.TarInfo(n)
            info.size = len(data)
            t.addfile(info, io.BytesIO(data))


def disk(path):
    return int(subprocess.run(["du", "-sk", path], capture_output=True, text=True).stdout.split()[0]) / 1000


def evict(*trees):
    """Removes the files from the page cache, which keeps what is not written yet."""
    for tree in trees:
        subprocess.run(["sync", "-f", tree], check=True)
        for d, _, names in os.walk(tree):
            for path in (os.path.join(d, n) for n in names):
                if os.path.isfile(path) and not os.path.islink(path):
                    try:
                        fd = os.open(path, os.O_RDONLY)
                    except FileNotFoundError:  # an image of the round before is still being deleted
                        continue
                    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
                    os.close(fd)


def received(pid):
    """Bytes that arrived in the network namespace of this process, through its own loopback too."""
    with open(f"/proc/{pid}/net/dev") as f:
        return sum(int(line.split(":")[1].split()[0]) for line in f if ":" in line)


class Podman:
    """With a store of its own. runc, because podman's crun refuses machines with both versions of cgroups."""
    def __init__(self, work):
        self.root, self.run = f"{work}/podman", f"{work}/run"
        self.installed = installed("podman", "runc")

    def __call__(self, *argv):
        return ["podman", "--root", self.root, "--runroot", self.run, "--storage-driver", "overlay", "--cgroup-manager", "cgroupfs",
                "--events-backend", "none", "--runtime", "runc", *argv]

    def start(self, image):
        # Without these limits podman sets higher ones than a machine without CAP_SYS_RESOURCE allows.
        return self("run", "-d", "-q", "--tls-verify=false", "--network", "none", "--ulimit", "nofile=1024:1024", "--ulimit", "nproc=1024:1024", image)

    def clear(self):
        if not self.installed:
            return
        subprocess.run(self("rm", "-a", "-f", "-t", "0"), capture_output=True)
        subprocess.run(["umount", f"{self.root}/overlay"], capture_output=True)
        shutil.rmtree(self.root, ignore_errors=True)
        shutil.rmtree(self.run, ignore_errors=True)


LOAD, PULL, CHANGED, START = "load", "pull", "pull, one layer changed", "start on a node that has nothing"


def main():
    took, moved = {}, {}
    with tempfile.TemporaryDirectory(dir="/var/tmp") as work, Lab("b", nodes=2) as lab:
        base = layer(base_files())
        for v in (1, 2):
            archive(f"{work}/{v}.tar", f"app:{v}", [base, layer([("app", os.urandom(2_000_000))])])
        with open(f"{work}/registry.yml", "w") as f:
            f.write(CONFIG.format(work))
        inside = lambda *argv: [*lab.prefix(1), *argv]
        registry = subprocess.Popen(inside("docker-registry", "serve", f"{work}/registry.yml"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        node, podman = lab.members[0], Podman(work)
        sides = ("ours", "podman") if podman.installed else ("ours",)
        env, there = (dict(os.environ, MESH_HOST=f"unix://{n.sock}") for n in lab.members)
        ours = lambda *argv: [MESHCTL, *argv]
        images = [os.path.join("/var/lib/mesh", lab.name, n.name, "images") for n in lab.members]

        def run(argv, env=env):
            subprocess.run(argv, env=env, check=True, stdout=subprocess.DEVNULL)

        def timed(what, who, argv, then=lambda: None, where=node):
            if who not in sides:
                return
            if cold:
                evict(work, *images)
            bytes_before, start = received(where.pid()), time.monotonic()
            run(argv)
            then()
            key = f"{'cold' if cold else 'warm'}: {what}"
            took.setdefault(key, {}).setdefault(who, []).append(time.monotonic() - start)
            moved.setdefault(key, {}).setdefault(who, []).append((received(where.pid()) - bytes_before) / 1e6)

        def running():
            return any(t["Status"]["State"] == "running" for t in node.call("GET", "/tasks"))

        def start_elsewhere():
            """A task on n2, which fetches the image from n1."""
            timed(START, "ours", ours("service", "create", "-q", "-d", "--name", "x", "--constraint", "node.hostname==n2", "app:1"),
                  lambda: until(running, 60, "the task", 0.01), lab.members[1])
            run(ours("service", "rm", "x"))
            until(lambda: subprocess.run(ours("rmi", "app:1"), env=there, capture_output=True).returncode == 0, 60, "the image to be unused", 0.1)

        try:
            until(lambda: subprocess.run(inside("curl", "-s", f"http://{REGISTRY}/v2/"), capture_output=True).returncode == 0, 20, "the registry", 0.1)
            for v in (1, 2):
                run(inside("skopeo", "copy", "-q", "--dest-tls-verify=false", f"docker-archive:{work}/{v}.tar", f"docker://{REGISTRY}/app:{v}"))
            empty = disk(images[0])
            for cold in (False, True) * ROUNDS:
                timed(LOAD, "ours", ours("load", "-q", "-i", f"{work}/1.tar"))
                start_elsewhere()
                run(ours("rmi", "app:1"))
                timed(LOAD, "podman", podman("load", "-q", "-i", f"{work}/1.tar"))
                podman.clear()
                timed(START, "podman", inside(*podman.start(f"{REGISTRY}/app:1")))
                podman.clear()
                for what, v in (PULL, 1), (CHANGED, 2):
                    timed(what, "ours", ours("pull", "-q", f"{REGISTRY}/app:{v}"))
                    timed(what, "podman", inside(*podman("pull", "-q", "--tls-verify=false", f"{REGISTRY}/app:{v}")))
                size = [disk(images[0]) - empty] + ([disk(podman.root)] if podman.installed else [])
                run(ours("rmi", f"{REGISTRY}/app:1", f"{REGISTRY}/app:2"))
                podman.clear()
        finally:
            registry.kill()
            podman.clear()
    m = machine()
    rows, absent = [], [] if podman.installed else ["-"]
    for key in sorted(took, reverse=True):
        t, b = took[key], moved[key]
        ratio = f"{statistics.median(x / y for x, y in zip(t['ours'], t['podman'])):.2f}" if podman.installed else "-"
        rows.append([key, *(f"{statistics.median(t[who]):.2f} s" for who in sides), *absent, ratio,
                     *(f"{statistics.median(b[who]):.1f} MB" for who in sides), *absent])
    rows.append(["disk of both images", *(f"{x:.0f} MB" for x in size), *absent, f"{size[0] / size[1]:.2f}" if podman.installed else "-", "", ""])
    print(f"an image of {BASE // 1_000_000} MB, {ROUNDS} rounds; {m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table(rows, ["", "meshd", "podman", "ratio", "meshd received", "podman received"])
    write_json("bench-images", {"machine": m, "seconds": took, "received_mb": moved, "disk_mb": size})


if __name__ == "__main__":
    main()
