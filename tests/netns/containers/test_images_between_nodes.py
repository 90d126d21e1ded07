# SPDX-License-Identifier: GPL-2.0-or-later
"""An image that one node has is on every node that needs it, without a registry.

    n1 (manager, has the images) ──7946── n2, n3
"""
import glob
import os
import re
import signal
import subprocess

import pytest
from meshlab import BUILD, IMAGE, IMAGE2, wait_for

pytestmark = pytest.mark.any_plane

CAME = re.compile(r"an image came from another node image=docker.io/library/(\S+?)@\S+ node=(\S+) bytes=(\d+)")


def came(l, k):
    """Images that other nodes gave to node k: name -> (from, bytes)."""
    return {name: (node, int(size)) for name, node, size in CAME.findall(l.log(k))}


def arrived(l, k):
    """Bytes of an image that node k is fetching from another."""
    return sum(os.path.getsize(f) for f in glob.glob(f"{l.state(k)}/images/.tmp-*/in"))


def test_loaded_once(fresh_lab):
    """The only node that has the image is killed while it sends it, and is asked for the rest later."""
    l = fresh_lab(images=False)
    l.load_images(1)
    l.node_exec(1, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "2mbit", "burst", "20k", "latency", "1s")
    l.docker(1, "service", "create", "-q", "-d", "--name", "web", "--mode", "global", IMAGE)
    wait_for(lambda: min(arrived(l, 2), arrived(l, 3)) > 1 << 17, 20, "a part of the image")
    l.verb("kill", 1)
    l.node_exec(1, "tc", "qdisc", "del", "dev", "eth0", "root")
    l.verb("start", 1)
    assert len(l.wait_running("web", 3)) == 3
    assert all("continued=true" in l.log(k) for k in (2, 3)), l.log(2)
    assert all(came(l, k)[IMAGE][1] > 1 << 20 for k in (2, 3)), l.log(2)
    assert not came(l, 1)
    # The second image has the same layer: only its configuration moves.
    l.docker(1, "service", "update", "-q", "--update-monitor", "1ms", "--image", IMAGE2, "web")
    assert all(came(l, k)[IMAGE2][1] < 64 << 10 for k in (2, 3)), l.log(2)
    assert IMAGE2 in l.docker(3, "images", "--format", "{{.Repository}}:{{.Tag}}").stdout.split()


def test_pulled_once(fresh_lab, tmp_path):
    """Only n2, a worker, reaches the registry. The manifests that it keeps prove to the others that they get the image of the digest."""
    l = fresh_lab(images=False)
    name = l.registry(2, tmp_path, "team/app:1")
    digest = re.search(r"Digest: (sha256:\w+)", l.docker(2, "pull", name).stdout)[1]
    l.docker(1, "service", "create", "-q", "--no-resolve-image", "--name", "web", "--mode", "global", f"{name}@{digest}")
    assert len(l.wait_running("web", 3)) == 3
    for k in (1, 3):
        assert "an image came from another node" in l.log(k), l.log(k)
        assert digest in l.docker(k, "images", "--digests").stdout


def test_a_manager_knows_what_another_has(fresh_lab):
    """A service made through a manager without the image has it pinned by what another manager has loaded."""
    l = fresh_lab(managers=2, nodes=2, images=False)
    l.load_images(1)
    out = l.docker(2, "service", "create", "-q", "--detach", "--name", "web", "--replicas", "2", IMAGE)
    assert "could not be accessed" not in out.stderr, out.stderr
    assert "@sha256:" in l.get(1, "/services/web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]
    assert len(l.wait_running("web", 2)) == 2


def test_nodes_give_images_to_nodes_only(fresh_lab, tmp_path):
    """Who was removed from the swarm gets nothing; a node that is frozen keeps nobody waiting."""
    l = fresh_lab(images=False)
    l.load_images(1)
    ask = lambda k: l.client(os.path.join(BUILD, "tests", "support", "peer"), str(tmp_path), f"{l.addr(k)}:7946", "image", IMAGE, timeout=30).stdout
    token = l.docker(1, "swarm", "join-token", "-q", "worker").stdout.strip()
    l.client(os.path.join(BUILD, "tests", "support", "peer"), str(tmp_path), f"{l.addr(1)}:2377", "join", token, timeout=30)
    held = l.spawn(0, os.path.join(BUILD, "tests", "support", "peer"), str(tmp_path), f"{l.addr(1)}:2377", "hold", stdout=subprocess.PIPE)
    assert [held.stdout.readline() for _ in range(2)] == ["open\n", "welcomed\n"]
    said = wait_for(lambda: re.search(r"image (\d+)", ask(1)), 10, "a node of the swarm to get the image")
    assert int(said[1]) > 1 << 20
    assert re.search(r"image 0", ask(2)), "a node without it has nothing to give"
    node = next(n["ID"] for n in l.get(1, "/nodes") if n["Description"].get("Hostname") not in ("n1", "n2", "n3"))
    l.docker(1, "node", "rm", "--force", node)
    wait_for(lambda: "closed" in ask(1), 10, "the removed node to be refused")
    os.kill(l.pid(3), signal.SIGSTOP)
    try:
        l.create("--name", "web", "--constraint", "node.hostname==n2", IMAGE)
    finally:
        os.kill(l.pid(3), signal.SIGCONT)
    assert came(l, 2)[IMAGE][0] == l.node_id(1)
