# SPDX-License-Identifier: GPL-2.0-or-later
"""From sources to a service with a private image, and the life of a container, without docker's client.

    every node: docker-registry with a password on its 127.0.0.1:5000, all with the same files
"""
import json
import os
import signal
import subprocess
import re
from pathlib import Path
from typing import Any, Iterator

import pytest

import test_registry
from meshlab import IMAGE, MESHCTL, wait_for
from terminal import Terminal

registry = test_registry.registry
NAME = test_registry.NAME


@pytest.fixture
def node(lab: Any) -> Iterator[Any]:
    """Runs meshctl on n1 and returns its output. The containers of the test are called own."""
    yield lambda *args, **kw: lab.meshctl(1, *args, **kw).stdout
    lab.meshctl(1, "rm", "-f", "own", rc=None)
    lab.meshctl(1, "rmi", "-f", "own:1", rc=None)


def test_a_private_image_from_sources_to_a_service(lab: Any, node: Any, registry: Any, tmp_path: Path) -> None:
    if lab.node_exec(1, "which", "buildah", rc=None).returncode:
        pytest.skip("probed for buildah: not installed")
    app = tmp_path / "app"
    app.mkdir()
    for name, text in {".dockerignore": "*\n!**/note\n", "a.key": "", "sub/b.key": "", "sub/note": ""}.items():
        (app / name).parent.mkdir(exist_ok=True)
        (app / name).write_text(text)
    node("logout", "127.0.0.1:5000")
    made = node("build", "-q", "-t", NAME, "--build-arg", "WORD=built", "--iidfile", str(tmp_path / "id"), "-f", "-", str(app),
                stdin=f"FROM {IMAGE}\nARG WORD\nENV WORD=$WORD\nCOPY . /c\n")
    assert made == node("image", "inspect", "-f", "{{.Id}}", NAME) == (tmp_path / "id").read_text() + "\n"
    for df in node("system", "df"), lab.docker(1, "system", "df").stdout:
        assert re.search(r"^Build Cache +1 +0 +[\d.]+MB +[\d.]+MB", df, re.M), df
    assert node("builder", "prune", "-f", "--filter", "until=1h") == "Total reclaimed space: 0B\n"
    assert "MB" in node("builder", "prune", "-f") and node("builder", "prune", "-f") == "Total reclaimed space: 0B\n"
    assert "meshctl login 127.0.0.1:5000" in lab.meshctl(1, "push", NAME, rc=1).stderr
    node("login", "-u", "user", "--password-stdin", "127.0.0.1:5000", stdin="wrong", rc=1)
    node("login", "-u", "user", "--password-stdin", "127.0.0.1:5000", stdin="pw")
    assert "digest: sha256:" in node("push", NAME)
    node("rmi", NAME)
    assert lab.meshctl(2, "run", "--rm", NAME, "sh", "-c", "echo $WORD; find /c -type f").stdout.split() == ["built", "/c/sub/note"]
    started = node("service", "create", "--name", "web", "--with-registry-auth", "--constraint", "node.hostname==n3", NAME,
                   "sh", "-c", "echo said; exec echo-server")
    assert not [line for line in started.splitlines() if not line.partition(": ")[2 if ": " in line else 0].strip()]
    # The name of a service stands for its task: on a manager, and on the task's node.
    for k in 1, 3:
        assert lab.meshctl(k, "exec", "web", "sh", "-c", "echo $WORD").stdout == "built\n"
        wait_for(lambda: "said\n" in lab.meshctl(k, "logs", "--tail", "5", "web").stdout, what="its output")
    node("service", "scale", "-d", "web=0")
    wait_for(lambda: "service web has no running task" in lab.meshctl(1, "exec", "web", "true", rc=None).stderr, 30, "the task to end")
    node("service", "rm", "web")


def test_create_start_commit_save_and_prune(lab: Any, node: Any, tmp_path: Path) -> None:
    made = node("create", "--name", "own", "-i", "-l", "own", IMAGE, "sh", "-c", "cat >>/typed; cat /typed; exit 3").strip()
    assert node("start", "-ai", "own", stdin="one\n", rc=3) == "one\n"
    node("commit", "-c", "CMD cat /typed", "own", "own:1")
    archive = tmp_path / "own.tar"
    node("save", "-o", str(archive), "own:1")
    node("save", "-o", str(archive), "nosuch:1", rc=1)
    assert os.listdir(tmp_path) == ["own.tar"]
    assert node("container", "prune", "--filter", "label=own", stdin="n\n") == ""
    assert made in node("container", "prune", "-f", "--filter", "label=own")
    assert "untagged: own:1" in node("system", "prune", "-af", "--filter", "label=own")
    node("load", "-i", str(archive))
    assert node("run", "--rm", "--pull", "never", "own:1") == "one\n"


def test_restart_and_ports(lab: Any, node: Any) -> None:
    node("run", "-d", "--name", "own", "--restart", "on-failure:2", "-P", "--expose", "8000-8001", "-p", "18080-18089:8000", IMAGE,
         "sh", "-c", "[ -e /ran ] && exec echo-server; : >/ran; exit 1")
    wait_for(lambda: lab.curl("http://127.0.0.1:18080/", where=1, rc=None).returncode == 0, 30, "the second run to answer")
    info = json.loads(node("inspect", "own"))[0]
    assert info["RestartCount"] == 1 and info["NetworkSettings"]["Ports"]["8001/tcp"][0]["HostPort"]
    assert info["NetworkSettings"]["IPAddress"] + "/" in node("run", "--rm", "--network", "container:own", IMAGE, "ip", "addr")


def test_signals_reach_the_container(lab: Any, node: Any) -> None:
    script = "trap 'exit 7' INT; while :; do echo runs; sleep 0.1; done"
    for words in ["run", "--name", "own", IMAGE, "sh", "-c", script], ["attach", "own"]:
        p = lab.spawn(None, "env", "--default-signal=INT", MESHCTL, *words, env=lab._env(1), stdout=subprocess.PIPE)
        assert p.stdout.readline() == "runs\n"
        p.send_signal(signal.SIGINT)
        assert p.wait(60) == 7
        assert node("start", "own") == "own\n"


def test_the_keys_leave_a_terminal_running(lab: Any, node: Any) -> None:
    with Terminal([MESHCTL, "run", "-it", "--name", "own", IMAGE, "sh"], lab._env(1)) as t:
        t.answer("# ", "word=kept; echo $((6 * 7))\n")
        t.answer("42", "\x10\x11")
        assert t.end() == 0
    with Terminal([MESHCTL, "attach", "own"], lab._env(1)) as t:
        t.answer("", "echo $word; exit 5\n")
        assert t.end() == 5 and "kept" in t.text


def test_a_task_without_a_container_leads_to_its_service(lab: Any, node: Any) -> None:
    node("service", "create", "-d", "--no-resolve-image", "--name", "web", "--constraint", "node.hostname==absent", IMAGE)
    [task] = wait_for(lambda: lab.tasks("web"), what="its task")
    for name in "web.1", task["ID"][:12]:
        assert "meshctl service logs web\n" in lab.meshctl(1, "logs", name, rc=1).stderr
    for name in "other.1", "web.old", "web.":
        assert "no service of that name" in lab.meshctl(1, "logs", name, rc=1).stderr
