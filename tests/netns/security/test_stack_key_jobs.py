# SPDX-License-Identifier: GPL-2.0-or-later
"""What a CI job meets with the key of a stack, and whom the histories name.

    client with the key of a stack  -->  n1, which has the registries on its loopback
"""
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, MESHCTL, SUPPORT, Lab
from repository import Repository

IDLE: dict[str, Any] = {"image": IMAGE, "deploy": {"replicas": 0}}


@pytest.fixture(scope="module")
def site(machine: Any) -> Iterator[Lab]:
    lab = Lab("kj", nodes=1, plane="nft", env={"MESHD_API": "tcp://0.0.0.0:2376"})
    try:
        yield lab
    finally:
        lab.down()


def user(lab: Lab, name: str, *flags: str) -> dict[str, str]:
    """Adds a user, and returns the environment of its clients."""
    lab.meshctl(1, "user", "add", name, *flags, "-o", f"{lab.config}/{name}")
    return dict(lab.env, DOCKER_HOST=f"tcp://{lab.addr(1)}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=f"{lab.config}/{name}")


def stack_with_key(lab: Lab, stack: str, **services: Any) -> dict[str, str]:
    lab.meshctl(1, "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", "-", stack, stdin=json.dumps({"services": services}))
    return user(lab, stack, "--stack", stack)


def shell(script: str, **deploy: Any) -> dict[str, Any]:
    return {"image": IMAGE, "entrypoint": ["sh", "-c", script], "stop_grace_period": "1ms", "deploy": {"update_config": {"monitor": "1ms"}, **deploy}}


def test_a_key_does_not_remove_its_stack(site: Lab) -> None:
    def left() -> list[str]:
        return sorted(site.meshctl(1, "stack", "services", "--format", "{{.Name}}", "shop").stdout.split())

    key = stack_with_key(site, "shop", web={**IDLE, "ports": ["8080:80"]}, worker=IDLE)
    for stack in "shop", "other":
        p = site.client(MESHCTL, "stack", "rm", stack, env=key, rc=1, timeout=30)
        assert not p.stdout and f"stack {stack} was not removed" in p.stderr and "needs an administrator" in p.stderr
    assert left() == ["shop_web", "shop_worker"]

    site.client("docker", "stack", "rm", "shop", env=key, rc=1)
    assert left() == ["shop_web"]


def test_the_commands_of_a_removed_key_end(site: Lab) -> None:
    key = stack_with_key(site, "gone", web=shell("echo begun; exec sleep 1000"))
    commands = [(125, ["stack", "run", "gone", "web"]), (1, ["service", "logs", "-f", "gone_web"]), (1, ["stack", "logs", "-f", "gone"])]
    running = []
    for status, args in commands:
        p = site.spawn(0, MESHCTL, *args, env=key, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        assert "begun" in p.stdout.readline()
        running.append((status, p))

    site.meshctl(1, "user", "rm", "gone")
    for status, p in running:
        assert "does not accept this certificate" in p.communicate(timeout=30)[1]
        assert p.returncode == status


def test_a_key_logs_in_only_to_the_registries_of_its_stack(site: Lab, tmp_path: Path) -> None:
    def login(client: str, host: str, password: str = "s3cret", rc: int = 0) -> str:
        env = dict(key, DOCKER_CONFIG=str(tmp_path))
        return str(site.client(client, "login", "-u", "alice", "--password-stdin", host, stdin=password, env=env, rc=rc).stderr)

    servers = [site.spawn(1, sys.executable, os.path.join(SUPPORT, "registry.py"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) for _ in range(2)]
    own, other = ("127.0.0.1:" + server.stdout.readline().strip() for server in servers)
    key = stack_with_key(site, "private", web={**IDLE, "image": f"{own}/team/image:1"}, built={**IDLE, "image": "localhost/private/app:1"})
    stack_with_key(site, "neighbour", web={**IDLE, "image": f"{other}/team/image:1"})

    for client in MESHCTL, "docker":
        assert "has no image of this registry" in login(client, other, rc=1)
        assert "unauthorized" in login(client, own, "wrong", rc=1)
        login(client, own)
    assert "has no image of this registry" in login(MESHCTL, "localhost", rc=1)
    assert list(json.loads((tmp_path / "config.json").read_text())["auths"]) == [own]


def test_a_key_pins_only_a_digest_that_its_registry_confirms(site: Lab) -> None:
    server = site.spawn(1, sys.executable, os.path.join(SUPPORT, "registry.py"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    own = f"127.0.0.1:{server.stdout.readline().strip()}/public/image"
    key = stack_with_key(site, "pinned", web={**IDLE, "image": f"{own}:1"})

    def deploy(digest: str, *flags: str, rc: int = 0) -> str:
        file = json.dumps({"services": {"web": {**IDLE, "image": f"{own}@{digest}"}}})
        return str(site.client(MESHCTL, "stack", "deploy", *flags, "-c", "-", "pinned", stdin=file, env=key, rc=rc).stderr)

    # This could be the id of an image that only a worker has.
    unknown = "sha256:" + "7" * 64
    assert "no registry has confirmed" in deploy(unknown, rc=1)
    assert "no registry has confirmed" in site.client("docker", "service", "update", "-d", "--image", f"{own}@{unknown}", "pinned_web", env=key, rc=1).stderr

    # The manager learns the digest for another repository.
    digest = site.get(1, f"/distribution/{own.replace('127.0.0.1', 'localhost')}:1/json")["Descriptor"]["digest"]
    assert "no registry has confirmed" in deploy(digest, "--resolve-image", "never", rc=1)
    deploy(digest)
    assert site.get(1, "/services/pinned_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] == f"{own}@{digest}"


def test_a_refused_copy_names_the_field(site: Lab, tmp_path: Path) -> None:
    key = stack_with_key(site, "watch", agent={**shell("exec sleep 1000"), "volumes": [f"{tmp_path}:/host:ro"]})
    for places in ["watch_agent:/host", str(tmp_path / "out")], [str(tmp_path), "watch_agent:/tmp"]:
        assert f"Mounts ({tmp_path})" in site.client(MESHCTL, "cp", *places, env=key, rc=1).stderr


@pytest.mark.long
def test_a_key_waits_for_tasks_that_are_meant_to_end(site: Lab) -> None:
    once = {"restart_policy": {"condition": "none"}}
    key = stack_with_key(site, "once", seed=shell("true", **once))
    said = site.client(MESHCTL, "service", "scale", "once_seed=2", env=key, timeout=30).stdout
    assert "have ended with exit code 0" in said
    assert [task["Status"]["State"] for task in site.tasks("once_seed")] == ["complete"] * 2
    site.client(MESHCTL, "service", "update", "--force", "once_seed", env=key, timeout=30)

    failing = json.dumps({"services": {"bad": shell("exit 1")}})
    said = site.client(MESHCTL, "stack", "deploy", "--detach=false", "--wait-timeout", "1s", "-c", "-", "once", stdin=failing, env=key, rc=1).stderr
    assert "meshctl service ps once_bad" in said and "meshctl why" not in said


@pytest.mark.long
def test_histories_name_who_has_approved_a_commit(site: Lab, tmp_path: Path) -> None:
    def push(port: int, word: str) -> str:
        return repo.push({"stack.yml": json.dumps({"services": {"web": {**IDLE, "ports": [f"{port}:80"], "environment": {"A": word}}}})})

    def authors() -> list[str]:
        return [release["Author"] for release in reversed(site.get(1, "/_mesh/stacks/blog")["Releases"])]

    repo, anna = Repository(tmp_path), user(site, "anna")
    push(8090, "a")
    site.run([MESHCTL, "-H", f"unix://{site.sock(1)}", "stack", "follow", str(repo.bare), "-c", "stack.yml", "blog"], env=dict(site.env, SUDO_USER="boris"))
    push(8090, "b")
    site.meshctl(1, "stack", "follow", "blog")
    commit = push(8091, "b")
    site.meshctl(1, "stack", "follow", "blog", rc=1)
    site.client(MESHCTL, "stack", "approve", commit, "blog", env=dict(anna, SUDO_USER="boris"))
    assert authors() == ["boris", "git", "anna"]
    assert " anna " in site.meshctl(1, "service", "history", "blog_web").stdout
