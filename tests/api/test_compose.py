# SPDX-License-Identifier: GPL-2.0-or-later
"""Docker Compose on a node without a cluster: the program docker-compose, and the client's plugin where the machine has it.

    client ── n1:9140 ── web ── network "back", internal ── db
"""
import glob
import os
import shutil

import pytest

from meshlab import IMAGE, wait_for

PROJECT = f"""
services:
  db:
    image: {IMAGE}
    restart: unless-stopped
    environment: [ROUND]
    volumes: ["data:/data", /anonymous]
    networks: {{back: {{aliases: [store], ipv4_address: 10.77.0.9}}}}
    healthcheck: {{test: "wget -qO- 127.0.0.1:8000", interval: 200ms, retries: 1000}}
  web:
    build: .
    ports: ["9140:8000"]
    networks: [default, back]
    depends_on: {{db: {{condition: service_healthy}}}}
  worker:
    image: {IMAGE}
  job:
    image: {IMAGE}
    profiles: [once]
    command: sh -c "echo at work; exit 3"
volumes: {{data: }}
networks: {{back: {{internal: true, ipam: {{config: [{{subnet: 10.77.0.0/24}}]}}}}}}
"""


def find_plugin():
    own = os.environ.get("DOCKER_CONFIG", os.path.expanduser("~/.docker"))
    found = [p for top in (own, "/usr/local/lib*/docker", "/usr/lib*/docker") for p in glob.glob(f"{top}/cli-plugins/docker-compose")]
    return found[0] if found else None


@pytest.fixture(params=["program", "plugin"])
def compose(request, alone, tmp_path):
    """compose(*args, **environment) runs in n1's namespace, and returns its output."""
    path = find_plugin() if request.param == "plugin" else shutil.which("docker-compose")
    if not path or not shutil.which("buildah"):
        pytest.skip(f"probed for buildah and the {request.param} docker-compose: not installed")
    (tmp_path / "compose.yml").write_text(PROJECT)
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nENV VERSION=built\n")

    def call(*args, rc=0, **more):
        env = dict(alone.env, DOCKER_HOST=f"unix://{alone.sock(1)}", DOCKER_BUILDKIT="0", **more)
        return alone.node_exec(1, path, "-p", "shop", "-f", str(tmp_path / "compose.yml"), *args, rc=rc, env=env, stdin="").stdout

    yield call
    for kind in ("volume", "image"):
        alone.docker(1, kind, "prune", "-f")


def test_life_of_a_project(alone, compose):
    lab = alone

    def containers(service):
        return lab.docker(1, "ps", "-q", "--filter", f"label=com.docker.compose.service={service}").stdout.split()

    compose("up", "-d", "--scale", "worker=2")
    assert len(containers("worker")) == 2
    assert "(healthy)" in compose("ps", "db")
    assert wait_for(lambda: lab.fields(f"http://{lab.addr(1)}:9140/"), what="an answer on the node's port")["version"] == "built"
    assert "self=10.77.0.9:8000" in compose("run", "--rm", "--no-deps", "-T", "web", "wget", "-qO-", "store:8000")
    assert "listening on port 8000" in compose("logs", "db")
    # A change replaces only the containers that it concerns, and they keep their volumes.
    compose("exec", "-T", "db", "touch", "/data/named", "/anonymous/kept")
    workers = containers("worker")
    compose("up", "-d", "--scale", "worker=2", ROUND="2")
    assert containers("worker") == workers
    seen = lab.docker(1, "exec", *containers("db"), "sh", "-c", "echo $ROUND /data/* /anonymous/*").stdout
    assert seen == "2 /data/named /anonymous/kept\n"
    compose("--profile", "once", "up", "--exit-code-from", "job", "job", rc=3)
    compose("--profile", "once", "down", "-v", "--rmi", "local")
    for kind in (["ps", "-a"], ["network", "ls"], ["volume", "ls"], ["images"]):
        assert "shop" not in lab.docker(1, *kind).stdout
