# SPDX-License-Identifier: GPL-2.0-or-later
"""What today's clients ask for when they build: a Dockerfile from elsewhere, the builder's version 2, and the container of buildx."""
import io
import json
import os
import shutil
import socket
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, Lab, wait_for

pytestmark = pytest.mark.any_plane

needs_buildah = pytest.mark.skipif(not shutil.which("buildah"), reason="probed for buildah: not installed")


@pytest.fixture
def node(lab: Lab) -> Iterator[Lab]:
    yield lab
    lab.docker(1, "rmi", "-f", "built", rc=None)


def cgroup_directories(cgroup: str) -> list[Path]:
    """Those of all hierarchies. cgroup begins with a slash."""
    top = Path("/sys/fs/cgroup")
    return [d for d in (Path(f"{h}{cgroup}") for h in (top, *top.iterdir())) if d.is_dir()]


def build(lab: Lab, query: str, dockerfile: str) -> tuple[int, list[Any]]:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as t:
        entry = tarfile.TarInfo("Dockerfile")
        entry.size = len(dockerfile)
        t.addfile(entry, io.BytesIO(dockerfile.encode()))
    status, said = lab.raw(1, "POST", f"/build?t=built&{query}", archive.getvalue(), {"Content-Type": "application/x-tar"}, timeout=180)
    return status, [json.loads(line) for line in said.splitlines()] if isinstance(said, bytes) else [said]


@needs_buildah
@pytest.mark.parametrize("name", ["Dockerfile", "-"])
def test_a_dockerfile_outside_the_context(node: Lab, tmp_path: Path, name: str) -> None:
    text = f"FROM {IMAGE}\nCOPY . /app\n"
    (tmp_path / "Dockerfile").write_text(text)
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "page").write_text("hello\n")
    node.docker(1, "build", "-q", "-t", "built", "-f", name if name == "-" else str(tmp_path / name), str(tmp_path / "app"), stdin=text, timeout=180)
    assert node.docker(1, "run", "--rm", "built", "ls", "-A", "/app").stdout == "page\n"


@needs_buildah
def test_version_2_with_a_session(node: Lab) -> None:
    """As dockerode does it: the session is open before the build, and the client speaks first on it."""
    with socket.socket(socket.AF_UNIX) as session:
        session.settimeout(60)
        session.connect(node.sock(1))
        session.sendall(b"POST /session HTTP/1.1\r\nHost: d\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 0\r\n\r\n")
        with session.makefile("rb") as answer:
            head = b"".join(iter(answer.readline, b"\r\n"))
            assert head.startswith(b"HTTP/1.1 101") and b"Upgrade: h2c" in head
            session.sendall(b"\0\0\0\4\0\0\0\0\0")
            status, lines = build(node, "version=2&session=s", f"FROM {IMAGE}\nCMD echo two\n")
            session.shutdown(socket.SHUT_WR)
            assert answer.read() == b""
    image = node.get(1, "/images/built/json")["Id"]
    assert status == 200 and {"id": "moby.image.id", "aux": {"ID": image}} in lines
    assert node.docker(1, "run", "--rm", "built").stdout == "two\n"


@needs_buildah
def test_what_needs_buildkit_says_what_to_type(node: Lab) -> None:
    for query, words in (("version=2&remote=client-session", "DOCKER_BUILDKIT=0 docker build"),
                         ("version=2&outputs=%5B%7B%22Type%22:%22local%22%7D%5D", "docker buildx build --output")):
        status, lines = build(node, query, "FROM scratch\n")
        assert status == 501 and words in lines[0]["message"]
    _, lines = build(node, "version=2", f"FROM {IMAGE}\nRUN --device=none true\n")
    assert "has --device" in str(lines[-1]) and "docker buildx build --load" in str(lines[-1])


def test_a_missing_image_of_buildkit_says_what_to_type(node: Lab) -> None:
    for repository, advised in ("moby/buildkit", True), ("moby/buildkite", False):
        image = f"127.0.0.1:1/{repository}"
        pulled = node.raw(1, "POST", f"/images/create?fromImage={image}&tag=1", timeout=120)[1]
        created = node.raw(1, "POST", "/containers/create", {"Image": f"{image}:1"})
        assert created[0] == 404
        assert ("DOCKER_BUILDKIT=0" in str(pulled)) == ("DOCKER_BUILDKIT=0" in created[1]["message"]) == advised, (pulled, created)


@pytest.mark.parametrize("parent", ["/LAB-n9", "of/mine"])
def test_a_container_is_below_its_cgroup_parent(alone: Lab, parent: str) -> None:
    """It is limited, paused and removed there, also by a daemon that has started again."""
    parent = parent.replace("LAB", f"mesh-{alone.name}")  # the lab removes cgroups with such a name
    alone.docker(1, "run", "-d", "--name", "placed", "--privileged", "--init", "--cgroup-parent", parent, "--pids-limit", "30", IMAGE)
    said = alone.get(1, "/containers/placed/json")
    assert said["HostConfig"]["CgroupParent"] == parent
    paths = {line.split(":")[2] for line in Path(f"/proc/{said['State']['Pid']}/cgroup").read_text().splitlines() if line.startswith("0::")}
    cgroup = paths.pop()
    assert os.path.dirname(cgroup) == (parent if os.path.isabs(parent) else f"/mesh-{alone.name}-n1/{parent}")
    assert "30\n" in [(d / "pids.max").read_text() for d in cgroup_directories(cgroup) if (d / "pids.max").exists()]
    if os.path.isabs(parent):
        alone.verb("kill", 1)
        alone.verb("start", 1)
    alone.docker(1, "pause", "placed")
    assert any("frozen 1" in (d / "cgroup.events").read_text() for d in cgroup_directories(cgroup) if (d / "cgroup.events").exists())
    alone.docker(1, "rm", "-f", "placed")
    wait_for(lambda: not cgroup_directories(cgroup), 30, "the cgroup to go")


def test_a_lab_ends_a_container_outside_its_cgroups(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, init=False)
    name = lab.docker(1, "run", "-d", "--cgroup-parent", "/", IMAGE).stdout.strip()
    pid = lab.get(1, f"/containers/{name}/json")["State"]["Pid"]
    cgroup = Path(f"/proc/{pid}/cgroup").read_text().split("0::")[1].strip()
    assert cgroup != "/"
    lab.down()
    wait_for(lambda: not os.path.exists(f"/proc/{pid}/ns/net"), 30, "the container to end")

    def removed() -> bool:
        """A process leaves its cgroups after its namespaces. Until then rmdir fails."""
        while left := cgroup_directories(cgroup):
            left[0].rmdir()
        return True
    wait_for(removed, 30, "its cgroups to be empty")
