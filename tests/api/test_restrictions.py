# SPDX-License-Identifier: GPL-2.0-or-later
"""Restrictions hold or are refused, also on a machine that lacks something; docker info and doctor say what."""
import json
import os
import pathlib
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, wait_for

pytestmark = pytest.mark.any_plane


def start_with(lab: Any, source: pathlib.Path, target: str) -> None:
    """Starts the node again, in a mount namespace where source hides target."""
    lab.verb("stop", 1)
    lab.run(["unshare", "-m", "sh", "-c", 'mount --bind "$1" "$2" && "$3" lab start --name "$4" n1', "sh", str(source), target, MESHCTL, lab.name])
    lab.wait_nodes()


def test_no_container_without_a_filter(fresh_lab: Any, tmp_path: pathlib.Path) -> None:
    lab = fresh_lab(nodes=1)
    profile = tmp_path / "seccomp.json"
    mode = [IMAGE, "grep", "^Seccomp:", "/proc/self/status"]
    start_with(lab, tmp_path, "/usr/share/containers")
    for text, why in (None, "No such file"), ("{", "cannot be read"), ("{}", "lacks defaultAction"):
        if text:
            profile.write_text(text)
        assert why in lab.docker(1, "run", "--rm", *mode, rc=125).stderr
        info = lab.get(1, "/info")
        assert "seccomp" not in str(info["SecurityOptions"]) and why in str(info["Warnings"])
    assert "seccomp.json" in lab.meshctl(1, "doctor", rc=1).stdout
    assert lab.docker(1, "run", "--rm", "--security-opt", "seccomp=unconfined", *mode).stdout
    profile.write_text(pathlib.Path("/usr/share/containers/seccomp.json").read_text())
    assert lab.docker(1, "run", "--rm", *mode).stdout.split() == ["Seccomp:", "2"]
    assert "name=seccomp,profile=default" in lab.get(1, "/info")["SecurityOptions"]


def test_a_limit_without_its_controller(fresh_lab: Any, tmp_path: pathlib.Path) -> None:
    """What has run on the node before keeps running."""
    lab = fresh_lab(nodes=1)
    limit = ["--limit-pids", "50", IMAGE]
    first, = lab.create("--name", "old", *limit)
    lab.docker(1, "create", "--name", "kept", "--pids-limit", "50", IMAGE, "true")
    controllers = pathlib.Path("/sys/fs/cgroup/cgroup.controllers")
    if controllers.exists():
        (tmp_path / "list").write_text(controllers.read_text().replace("pids", ""))
        start_with(lab, tmp_path / "list", str(controllers))
    elif os.path.isdir("/sys/fs/cgroup/pids"):
        start_with(lab, tmp_path, "/sys/fs/cgroup/pids")
    else:
        pytest.skip("probed for the cgroup controller pids: there is none")
    assert lab.get(1, "/info")["PidsLimit"] is False
    assert "cannot limit processes" in lab.meshctl(1, "doctor", rc=None).stdout
    assert "cannot limit processes" in lab.docker(1, "create", "--pids-limit", "50", IMAGE, rc=1).stderr
    assert "cannot limit processes" in lab.docker(1, "update", "--pids-limit", "40", "kept", rc=1).stderr
    lab.docker(1, "service", "create", "-d", "--name", "new", *limit)
    wait_for(lambda: "cannot limit processes" in json.dumps(lab.tasks("new")))
    lab.docker(1, "start", "-a", "kept")
    lab.docker(1, "service", "scale", "-d", "old=2")
    assert first["ID"] in [t["ID"] for t in lab.wait_running("old", 2)]


def test_options_of_a_bound_volume(lab: Any, tmp_path: pathlib.Path) -> None:
    mount = f'dst=/v,volume-opt=type=none,volume-opt=device={tmp_path},"volume-opt=o=bind,ro,noexec"'
    line = lab.docker(1, "run", "--rm", "--mount", mount, IMAGE, "grep", " /v ", "/proc/mounts").stdout
    assert {"ro", "noexec"} <= set(line.split()[3].split(","))


def test_a_profile_by_name(lab: Any) -> None:
    p = lab.docker(1, "create", "--privileged", "--security-opt", "apparmor=docker-default", IMAGE, rc=1)
    assert "security option apparmor=docker-default" in p.stderr


def test_limits_of_a_build(lab: Any, tmp_path: pathlib.Path) -> None:
    if lab.node_exec(1, "which", "buildah", rc=None).returncode:
        pytest.skip("probed for buildah: not installed")
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN echo files=$(ulimit -n); false\n")
    assert "files=77\n" in lab.docker(1, "build", "--ulimit", "nofile=77:78", str(tmp_path), rc=1, timeout=180).stdout
    for flag, value in ("--memory", "64m"), ("--cpuset-cpus", "0"), ("--cpu-quota", "5000"):
        assert "is not supported" in lab.docker(1, "build", flag, value, str(tmp_path), rc=1).stderr
