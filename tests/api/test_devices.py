# SPDX-License-Identifier: GPL-2.0-or-later
"""Devices of services and containers, and what else a process finds in its container.

The CDI devices are made up: /dev/loop-control under other names, a library, and hooks that leave files.
"""
import json
import os
import resource
from pathlib import Path
from typing import Any, Iterator

import pytest

from meshlab import IMAGE, Lab, wait_for

DEVICE = "/dev/loop-control"  # containers may not open it by default
pytestmark = pytest.mark.skipif(not os.path.exists(DEVICE), reason=f"probed for {DEVICE}: missing")
CDI = """
cdiVersion: 0.7.0
kind: nvidia.com/gpu
devices:
  - {{name: "0", containerEdits: {{deviceNodes: [{{path: /dev/card0, hostPath: {device}}}]}}}}
  - {{name: "1", containerEdits: {{deviceNodes: [{{path: /dev/card1, hostPath: {device}}}]}}}}
  - name: all
    containerEdits:
      deviceNodes: [{{path: /dev/card0, hostPath: {device}}}, {{path: /dev/card1, hostPath: {device}}}]
containerEdits:
  env: [DRIVER=535]
  additionalGids: [44]
  mounts: [{{hostPath: {folder}/libcard.so, containerPath: /usr/lib/libcard.so, options: [ro, nosuid, nodev, bind]}}]
  hooks:
    - {{hookName: createContainer, path: /bin/sh, args: [sh, -c, 'ln -sf libcard.so "$(jq -r .bundle)/rootfs/usr/lib/libcard.so.1"'], env: [PATH=/usr/bin:/bin]}}
    - {{hookName: poststop, path: /bin/sh, args: [sh, -c, 'echo > {folder}/stopped']}}
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made: Path = tmp_path_factory.mktemp("cdi")
    (made / "libcard.so").write_text("library\n")
    (made / "card.yaml").write_text(CDI.format(device=DEVICE, folder=made))
    return made


@pytest.fixture(scope="module")
def node(machine: None, folder: Path) -> Iterator[Lab]:
    lab = Lab("dv", nodes=1, env={"MESHD_CDI_SPEC_DIR": str(folder), "MESHD_NODE_GENERIC_RESOURCE": "gpu=nvidia.com/gpu=0,gpu=nvidia.com/gpu=1"})
    yield lab
    lab.down()


def opens(lab: Lab, task: Any, path: str, how: str = "<>") -> bool:
    return bool(lab.exec(task, "sh", "-c", f"[ -c {path} ] && true {how}{path}", rc=None).returncode == 0)


def successor(lab: Lab, service: str, task: Any) -> Any:
    return wait_for(lambda: next((t for t in lab.running(service) if t["ID"] != task["ID"]), None), what=f"a new task of {service}")


def test_flags_of_a_service(node: Lab) -> None:
    first = node.create("--name", "modem", "--device", f"{DEVICE}:/dev/modem:r", IMAGE)[0]
    assert opens(node, first, "/dev/modem", "<") and not opens(node, first, "/dev/modem", ">")
    node.docker(1, "service", "update", "-d", "--env-add", "A=1", "modem")  # docker's client keeps the device
    second = successor(node, "modem", first)
    assert opens(node, second, "/dev/modem", "<")
    node.meshctl(1, "service", "update", "-d", "--device-rm", "/dev/modem", "--device-add", DEVICE, "modem")
    third = successor(node, "modem", second)
    assert opens(node, third, DEVICE) and not opens(node, third, "/dev/modem", "<")
    # A task whose device is missing is rejected before its predecessor stops.
    node.meshctl(1, "service", "update", "-d", "--device-add", "/dev/no-such", "modem")
    wait_for(lambda: any('"/dev/no-such": no such file' in t["Status"].get("Err", "") for t in node.tasks("modem")), what="the reason")
    assert opens(node, third, DEVICE)
    assert "has no device /dev/other" in node.meshctl(1, "service", "update", "--device-rm", "/dev/other", "modem", rc=1).stderr
    for flag, why in ("--container-label", "is none of /PATH"), ("--label", "label of the containers"):
        assert why in node.docker(1, "service", "create", "-d", flag, "mesh.devices=modem", IMAGE, rc=1).stderr


def test_cdi_in_a_stack(node: Lab, folder: Path) -> None:
    stack = json.dumps({"services": {"train": {
        "image": IMAGE, "user": "nobody", "devices": ["nvidia.com/gpu=1"], "environment": ["DRIVER=none"], "stop_signal": "KILL",
        "deploy": {"restart_policy": {"delay": "1s"}, "update_config": {"parallelism": 2}}}}})
    node.meshctl(1, "stack", "deploy", "-d", "-c", "-", "s", stdin=stack)
    task = node.wait_running("s_train", 1)[0]
    assert opens(node, task, "/dev/card1") and not opens(node, task, "/dev/card0")
    seen = node.exec(task, "sh", "-c", "cat /usr/lib/libcard.so.1; grep Groups /proc/1/status; tr '\\0' '\\n' </proc/1/environ | grep DRIVER").stdout
    assert seen.split()[0] == "library" and "44" in seen.split() and seen.split()[-1] == "DRIVER=535" and "none" not in seen
    assert "Updating" not in node.meshctl(1, "stack", "deploy", "-d", "-c", "-", "s", stdin=stack).stdout
    (folder / "stopped").unlink(missing_ok=True)
    node.meshctl(1, "stack", "rm", "s")
    wait_for((folder / "stopped").exists, what="the hook poststop")


def test_a_generic_resource_gives_each_task_its_own_device(node: Lab) -> None:
    tasks = node.create("--name", "own", "--replicas", "2", "--generic-resource", "gpu=1", IMAGE, n=2)
    assert sorted(node.exec(t, "sh", "-c", "echo /dev/card*").stdout for t in tasks) == ["/dev/card0\n", "/dev/card1\n"]


def test_gpus_of_a_container(node: Lab) -> None:
    for flags, cards in (["--gpus", "all"], "/dev/card0 /dev/card1"), (["--gpus", "1"], "/dev/card0"), (["--gpus", "device=1"], "/dev/card1"):
        assert node.docker(1, "run", "--rm", *flags, IMAGE, "sh", "-c", "echo /dev/card*").stdout.strip() == cards
    assert "of its kind this node has 0, 1, all" in node.docker(1, "run", "--rm", "--gpus", "device=7", IMAGE, "true", rc=None).stderr
    # A label gives only the tasks of services a device: tools copy the labels of images into containers.
    assert node.docker(1, "run", "--rm", "--label", f"mesh.devices={DEVICE}", IMAGE, "test", "-e", DEVICE, rc=None).returncode == 1


@pytest.mark.skipif(not os.path.exists("/dev/net/tun"), reason="probed for /dev/net/tun: missing")
def test_tun_opens(node: Lab) -> None:
    said = node.docker(1, "run", "--rm", IMAGE, "sh", "-c", "mknod /dev/tun c 10 200; mknod /dev/other c 10 237; true </dev/tun && echo tun; cat /dev/other", rc=1)
    assert said.stdout == "tun\n" and "not permitted" in said.stderr


@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_STACK)[1] != resource.RLIM_INFINITY, reason="probed for an unlimited stack: it has a hard limit")
def test_unlimited_and_the_marker_file(node: Lab, tmp_path: Path) -> None:
    (tmp_path / "bound").write_text("bound\n")
    node.docker(1, "run", "-d", "--name", "deep", "--ulimit", "stack=-1", "-v", f"{tmp_path}/bound:/bound:ro", IMAGE)
    for pid in "1", "self":
        assert node.docker(1, "exec", "deep", "grep", "stack", f"/proc/{pid}/limits").stdout.split()[3:5] == ["unlimited"] * 2
    node.docker(1, "exec", "deep", "test", "-f", "/.dockerenv")
    # These read the same configuration for the mounts.
    assert node.docker(1, "diff", "deep").stdout == ""
    node.docker(1, "exec", "deep", "touch", "/made")
    node.docker(1, "commit", "deep", "deep:1")
    node.docker(1, "save", "-o", str(tmp_path / "image.tar"), "deep:1")
    assert b"made" in (tmp_path / "image.tar").read_bytes() and b".dockerenv" not in (tmp_path / "image.tar").read_bytes()
    node.docker(1, "stop", "-t", "0", "deep")
    assert b"bound\n" in node.docker(1, "cp", "deep:/bound", "-", text=False).stdout
