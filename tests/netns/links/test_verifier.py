# SPDX-License-Identifier: GPL-2.0-or-later
"""A node whose programs the kernel's verifier refuses: each command that sets one up or checks it fails with the verifier's line.
A node that waits for the verifier answers names."""
import json
import os
import re
import socket
import subprocess
from pathlib import Path
from typing import Any, Iterator

import pytest

from machines import Network
from meshlab import CC, MESHCTL, MESHD, PATIENCE, SLOW, SUPPORT, wait_for
from test_machine import Machines

LINE = r"the verifier refuses \w+: R5 !read_ok"


@pytest.fixture
def spoiler(tmp_path: Path) -> Path:
    """A library that spoils the programs of a daemon that has it preloaded."""
    lib = tmp_path / "bad.so"
    subprocess.run([*CC, "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", str(lib), f"{SUPPORT}/bad_program.c"], check=True)
    return lib


@pytest.fixture
def refused_meshd(spoiler: Path) -> str:
    meshd = spoiler.with_name("meshd")
    meshd.write_text(f'#!/bin/sh\nLD_PRELOAD={spoiler} exec {MESHD} "$@"\n')
    meshd.chmod(0o755)
    return str(meshd)


@pytest.fixture
def far(machine: None) -> Iterator[Any]:
    machines = Machines(1)
    yield machines
    machines.down()


def test_refused_programs_are_an_error(fresh_lab: Any, refused_meshd: str) -> None:
    lab = fresh_lab(nodes=1, images=False, env={"MESHD": refused_meshd})
    wait_for(lambda: lab.driver(1).startswith("nft: "), 30, "n1 to fall back")
    assert re.search(LINE, lab.driver(1))
    assert re.search(f"Data plane: nft: .*{LINE}", lab.meshctl(1, "info").stdout)
    found = [json.loads(line) for line in lab.meshctl(1, "doctor", "--format", "json", rc=1).stdout.splitlines()]
    assert [(f["Severity"], "R5 !read_ok" in f["Text"]) for f in found if f["Check"] == "driver"] == [("error", True)]


def test_names_are_answered_while_programs_load(network: Network, spoiler: Path) -> None:
    n1 = network.lan(nodes=1)[0]
    cluster = network.cluster({n1: "192.0.2.11"}, driver="nft")
    cluster.overlay("net")
    web = cluster.service("web", n1, "--network", "net")
    n1.stop()
    n1.start(env={"LD_PRELOAD": str(spoiler), "NEVER_LOADS": "1"})
    with web.connected("127.0.0.11", 53, udp=True, seconds=10 * PATIENCE) as s:
        s.send(b"\0\1\1\0\0\1\0\0\0\0\0\0\3web\0\0\1\0\1")
        assert socket.inet_ntoa(s.recv(512)[-4:]) == cluster.vip("web", "net")
    assert n1.log().count("data plane is up") == 1


def test_refused_programs_end_the_demo(machine: None, refused_meshd: str) -> None:
    name = f"t{os.getpid()}vd"
    try:
        p = subprocess.run([MESHCTL, "lab", "demo", "--name", name], env=dict(os.environ, MESHD=refused_meshd),
                           capture_output=True, text=True, timeout=90 * SLOW * PATIENCE)
    finally:
        subprocess.run([MESHCTL, "lab", "down", "--name", name], capture_output=True, check=True)
    assert p.returncode == 1 and re.search(f"^demo: n1 has fallen back .*{LINE}$", p.stderr, re.M), p


@pytest.mark.long
def test_refused_programs_fail_add_and_upgrade(deb: str, far: Any, spoiler: Path) -> None:
    add = ["machine", "add", "--yes", "--package", deb, "root@10.0.0.1"]
    upgrade = ["machine", "upgrade", "--package", deb, "m1"]
    failed = f"root@10.0.0.1: failed: .*{LINE}"
    subprocess.run(["nsenter", f"--net=/run/netns/mesh-{far.name}-client", "scp", str(spoiler), "root@10.0.0.1:/srv/"], env=far.env, check=True)
    far.node(1, "sed -i 's|setsid meshd|LD_PRELOAD=/srv/bad.so &|' /usr/bin/systemctl")
    said = far(*add, rc=1).out
    assert re.search(failed, said) and ": ready" not in said, said
    again = json.loads(far(*add, "--format", "json", rc=1).out)
    assert again["State"] == "failed" and re.search(LINE, again["Error"])
    assert re.search(failed, far(*upgrade, rc=1).out)
    assert re.search(failed, far(*upgrade, "--force", rc=1).out)

    far.node(1, "sed -i 's|LD_PRELOAD=[^ ]* ||' /usr/bin/systemctl")
    assert "root@10.0.0.1: runs meshd" in far(*upgrade, "--force").out
