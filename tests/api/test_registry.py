# SPDX-License-Identifier: GPL-2.0-or-later
"""A registry with access control: credentials are passed on to the nodes, images are pinned to digests, and tags move.

    every node: docker-registry on its 127.0.0.1:5000, all with the same files
"""
import base64
import json
import os
import shutil
import subprocess
import sys

import pytest

from docker_client import needs_client
from meshlab import IMAGE, IMAGE2, IMAGES, SUPPORT, wait_for

CONFIG = """version: 0.1
log: {{level: error}}
storage: {{filesystem: {{rootdirectory: {0}/images}}}}
http: {{addr: "127.0.0.1:5000"}}
auth: {{htpasswd: {{realm: test, path: {0}/htpasswd}}}}
"""
BCRYPT = "$2b$04$GhPthcHK4zai4et6jfEkZ.Ty/iJ/Oc94L4p1PhyQB/v0DmSBKFhZ2"  # the password "pw"
NAME = "127.0.0.1:5000/team/app:1"
STACK = f"services: {{web: {{image: '{NAME}', deploy: {{mode: global}}}}}}"


@pytest.fixture
def registry(lab, tmp_path):
    """Returns push(image), which pushes to NAME. The client's configuration has the password."""
    if not shutil.which("docker-registry"):
        pytest.skip("probed for docker-registry: not installed")
    (tmp_path / "htpasswd").write_text("user:" + BCRYPT + "\n")
    (tmp_path / "config.yml").write_text(CONFIG.format(tmp_path))
    for k in lab.nodes:
        lab.spawn(k, "docker-registry", "serve", str(tmp_path / "config.yml"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(lambda: lab.curl("http://127.0.0.1:5000/v2/", where=k, rc=None).returncode == 0, 30, f"the registry on n{k}")
    # Wrong credentials in the configuration that the daemons could see through these two variables: they must not use
    # it.
    logins = [os.path.join(lab.config, name) for name in ("config.json", ".docker/config.json")]
    os.makedirs(os.path.dirname(logins[1]), exist_ok=True)
    for login in logins:
        with open(login, "w") as f:
            json.dump({"auths": {"127.0.0.1:5000": {"auth": base64.b64encode(b"user:pw").decode()}}}, f)

    def push(image):
        lab.node_exec(1, "skopeo", "copy", "-q", "--dest-tls-verify=false", "--dest-creds", "user:pw", f"docker-archive:{IMAGES}:{image}",
                      f"docker://{NAME}")
    yield push
    for login in logins:
        os.unlink(login)
    lab.meshctl(1, "stack", "rm", "st", rc=None, timeout=150)
    wait_for(lambda: not lab.tasks(), 30, "the tasks to go")
    for k in lab.nodes:
        lab.docker(k, "rmi", "-f", NAME, rc=None)


def deploy(lab, cli, *flags):
    return cli(lab, 1, "stack", "deploy", "-c", "-", *flags, "st", stdin=STACK, timeout=120)


def image_of(lab):
    return lab.get(1, "/services/st_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]


@pytest.mark.parametrize("cli", [pytest.param("docker", marks=needs_client(26)), "meshctl"], indirect=True)
def test_credentials_reach_the_nodes_and_tags_move(lab, cli, registry):
    for password, status in (("pw", 200), ("wrong", 401)):
        assert lab.raw(1, "POST", "/auth", {"serveraddress": "127.0.0.1:5000", "username": "user", "password": password})[0] == status
    registry(IMAGE)
    deploy(lab, cli, "--resolve-image", "never")
    assert image_of(lab) == NAME
    said = wait_for(lambda: [t["Status"]["Err"] for t in lab.tasks("st_web") if t["Status"].get("Err")], 40, "a node to be refused")
    assert said[0] == f"pull access denied for {NAME}: unauthorized: authentication required"
    deploy(lab, cli, "--resolve-image", "always", "--with-registry-auth")
    lab.wait_running("st_web", 3)
    first = image_of(lab)
    assert first.startswith(NAME + "@sha256:")
    shown = json.dumps(lab.get(1, "/services/st_web"))
    assert not [x for x in ('"pw"', "user:pw", "eyJ") if x in shown]  # JSON in base64 begins with the last
    # The image under its loaded name belongs to no registry, so none is asked.
    assert lab.get(1, f"/distribution/{IMAGE}/json")["Descriptor"]["digest"] == lab.get(1, f"/images/{IMAGE}/json")["Id"]

    registry(IMAGE2)  # another image, same tag
    before = {t["ID"] for t in lab.running("st_web")}
    deploy(lab, cli, "--resolve-image", "changed", "--with-registry-auth")
    assert image_of(lab) == first and {t["ID"] for t in lab.wait_running("st_web", 3)} == before
    deploy(lab, cli, "--with-registry-auth", "--detach=false")
    assert image_of(lab) != first and image_of(lab).startswith(NAME + "@sha256:")
    now = lab.wait_running("st_web", 3)
    assert not before & {t["ID"] for t in now}
    assert "version=2" in lab.exec(now[0], "wget", "-q", "-O", "-", "http://127.0.0.1:8000/").stdout


def test_login_brings_and_takes_an_identity_token(lab, tmp_path):
    server = lab.spawn(1, sys.executable, os.path.join(SUPPORT, "registry.py"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    host = "127.0.0.1:" + server.stdout.readline().strip()

    def login(**given):
        return lab.raw(1, "POST", "/auth", {"serveraddress": host, **given}, timeout=120)

    lab.docker(1, "--config", str(tmp_path), "login", "-u", "alice", "--password-stdin", host, stdin="s3cret")
    kept = json.loads((tmp_path / "config.json").read_text())["auths"][host]
    assert kept["identitytoken"] == "tok" and b"s3cret" not in base64.b64decode(kept["auth"])
    assert login(identitytoken="tok")[0] == 200
    refused = (401, {"message": f"login at {host} failed: unauthorized: authentication required"})
    assert login(identitytoken="old") == login(username="alice", password="wrong") == refused
    assert login(username="alice")[0] == login(identitytoken="tok", serveraddress="a b")[0] == 400
    server.kill()
    server.wait()
    status, answer = login(identitytoken="tok")
    assert status == 500 and "connection refused" in answer["message"]
