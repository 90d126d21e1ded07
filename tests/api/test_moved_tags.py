# SPDX-License-Identifier: GPL-2.0-or-later
"""A task whose image has a tag and no digest runs what the registry has under that tag.

    n1 (manager), n2: docker-registry on its 127.0.0.1:5000, both with the same files and a password
"""
import base64
import json
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest

from docker_client import client_version
from meshlab import IMAGE, IMAGE2, IMAGES, wait_for
from repository import Repository

pytestmark = pytest.mark.any_plane

CONFIG = """version: 0.1
log: {{level: error}}
storage: {{filesystem: {{rootdirectory: {0}/images}}}}
http: {{addr: "127.0.0.1:5000"}}
auth: {{htpasswd: {{realm: test, path: {0}/htpasswd}}}}
"""
BCRYPT = "$2b$04$GhPthcHK4zai4et6jfEkZ.Ty/iJ/Oc94L4p1PhyQB/v0DmSBKFhZ2"  # the password "pw"
NAME = "127.0.0.1:5000/team/app:1"
FALLBACK = "the task takes this node's copy"
CREATE = ("--no-resolve-image", "--with-registry-auth", "--stop-grace-period", "0s", "--restart-delay", "0s", "--name", "web")


class Site:
    """The lab with its registries. NAME is IMAGE at first."""

    def __init__(self, lab: Any, folder: Path) -> None:
        self.lab, self.folder = lab, folder
        self.servers: dict[int, subprocess.Popen[str]] = {}
        (folder / "htpasswd").write_text(f"user:{BCRYPT}\n")
        (folder / "config.yml").write_text(CONFIG.format(folder))
        login = {"auths": {"127.0.0.1:5000": {"auth": base64.b64encode(b"user:pw").decode()}}}
        Path(lab.config, "config.json").write_text(json.dumps(login))
        for k in lab.nodes:
            with open(folder / f"n{k}.log", "w") as log:
                self.servers[k] = lab.spawn(k, "docker-registry", "serve", str(folder / "config.yml"), stdout=log, stderr=subprocess.DEVNULL)
            wait_for(lambda: lab.curl("http://127.0.0.1:5000/v2/", where=k, rc=None).returncode == 0, 30, f"the registry on n{k}")
        self.push(IMAGE)

    def push(self, image: str, name: str = NAME) -> None:
        self.lab.node_exec(1, "skopeo", "copy", "-q", "--dest-tls-verify=false", "--dest-creds", "user:pw",
                           f"docker-archive:{IMAGES}:{image}", f"docker://{name}")

    def served(self, k: int) -> list[str]:
        """What node k's registry has given to meshd, as "HEAD manifests"."""
        found = re.findall(r'"(\w+) /v2/team/app/(\w+)/\S+ \S+ 200 .*"mesh/', (self.folder / f"n{k}.log").read_text())
        return [" ".join(request) for request in found]

    def versions(self, n: int, before: list[Any], service: str = "web") -> tuple[list[Any], set[str]]:
        """Waits for n tasks that are not in before. Returns them, and the versions of the demo that they run."""
        old = {t["ID"] for t in before}
        wait_for(lambda: len([t for t in self.lab.running(service) if t["ID"] not in old]) == n, 40, f"{n} new tasks")
        tasks = [t for t in self.lab.running(service) if t["ID"] not in old]
        return tasks, {self.version(t) for t in tasks}

    def version(self, task: Any) -> str:
        said = wait_for(lambda: re.search(r"version=(\d)", self.lab.exec(task, "wget", "-qO-", "http://127.0.0.1:8000/", rc=None).stdout))
        return str(said[1])


@pytest.fixture
def site(fresh_lab: Any, tmp_path: Path) -> Site:
    if not shutil.which("docker-registry"):
        pytest.skip("probed for docker-registry: not installed")
    return Site(fresh_lab(nodes=2, images=False), tmp_path)


def test_an_update_follows_the_tag(site: Site, cli: Any) -> None:
    lab = site.lab
    detach = ["--detach=true"] if cli.name == "meshctl" or client_version() >= 26 else []

    def deploy(run: int) -> None:
        stack = {"version": "3.8", "services": {"web": {"image": NAME, "environment": [f"RUN={run}"], "stop_grace_period": "0s", "deploy": {
            "replicas": 3, "placement": {"constraints": ["node.role==manager"]}, "update_config": {"parallelism": 0, "monitor": "1ms"}}}}}
        cli(lab, 1, "stack", "deploy", "-c", "-", *detach, "--resolve-image", "never", "--with-registry-auth", "st", stdin=json.dumps(stack))

    deploy(1)
    tasks, versions = site.versions(3, [], "st_web")
    assert versions == {"1"} and site.served(1).count("HEAD manifests") == 1  # that of the pull
    pulled = len(site.served(1))
    deploy(2)
    tasks, versions = site.versions(3, tasks, "st_web")
    assert versions == {"1"} and set(site.served(1)[pulled:]) == {"HEAD manifests"}
    site.push(IMAGE2)
    cli(lab, 1, "service", "update", "-d", "--force", "st_web")
    tasks, versions = site.versions(3, tasks, "st_web")
    assert versions == {"2"}
    site.push(IMAGE)
    asked = site.served(1)
    assert "VERSION=2" in cli(lab, 1, "run", "--rm", "--entrypoint", "env", NAME).stdout and site.served(1) == asked
    deploy(3)
    assert site.versions(3, tasks, "st_web")[1] == {"1"} and FALLBACK not in lab.log(1)


def test_a_registry_that_is_away_changes_no_stack(site: Site) -> None:
    def deploy(image: str, *flags: str, rc: int = 0) -> Any:
        web = {"image": image, "stop_grace_period": "0s", "deploy": {"placement": {"constraints": ["node.role==manager"]}, "update_config": {"monitor": "1ms"}}}
        return site.lab.meshctl(1, "stack", "deploy", "-c", "-", "--detach=false", "--with-registry-auth", *flags, "st", stdin=json.dumps({"services": {"web": web}}), rc=rc)

    deploy(NAME)
    site.lab.docker(1, "pull", NAME)  # the manager's copy of the tag gets old
    site.push(IMAGE2)
    deploy(NAME)
    tasks, versions = site.versions(1, [], "st_web")
    assert versions == {"2"} and f"image {NAME}x could not be resolved" in deploy(NAME + "x", "--dry-run").stderr
    for server in site.servers.values():
        server.kill()
        server.wait()
    before = site.lab.get(1, "/services/st_web")["Version"]
    assert "--resolve-image never" in deploy(NAME, rc=1).stderr
    assert "leave out --image" in site.lab.meshctl(1, "service", "update", "--force", "--image", NAME, "st_web", rc=1).stderr
    assert "add --no-resolve-image" in site.lab.meshctl(1, "service", "create", "--name", "other", NAME, rc=1).stderr
    deploy(NAME, "--resolve-image", "never")
    assert "keep the one that they had" in deploy(NAME, "--detach=true").stderr and site.lab.get(1, "/services/st_web")["Version"] == before
    site.lab.meshctl(1, "service", "update", "-d", "--image", NAME + "x", "st_web")
    deploy(NAME, "--detach=true")
    deploy(NAME, "--resolve-image", "never")
    assert [t["ID"] for t in site.lab.running("st_web")] == [tasks[0]["ID"]]
    site.lab.meshctl(1, "stack", "rollback", "--to", "1", "st")
    assert site.versions(1, tasks, "st_web")[1] == {"1"}


def test_a_followed_commit_is_tried_again_when_its_image_has_arrived(site: Site, tmp_path: Path) -> None:
    def push(image: str) -> str:
        web = {"image": image, "stop_grace_period": "0s", "deploy": {"placement": {"constraints": ["node.role==manager"]}, "update_config": {"monitor": "1ms"}}}
        return repo.push({"stack.yml": json.dumps({"services": {"web": web}})})

    def reaches(state: str, commit: str) -> None:
        wait_for(lambda: [lab.get(1, "/_mesh/follows/st")["Status"][key] for key in ("State", "Commit")] == [state, commit], 60, f"the state {state}")

    lab, repo = site.lab, Repository(tmp_path)
    lab.meshctl(1, "secret", "create", "logins", str(Path(lab.config, "config.json")))
    push(NAME)
    lab.meshctl(1, "stack", "follow", str(repo.bare), "--interval", "1s", "--registry-secret", "logins", "-c", "stack.yml", "st")
    before = lab.running("st_web")
    commit = push(NAME + "x")
    reaches("failed", commit)
    site.push(IMAGE2, NAME + "x")
    reaches("deployed", commit)
    assert site.versions(1, before, "st_web")[1] == {"2"}

    commit = push(NAME + "y")
    reaches("failed", commit)
    lab.load_images(1)
    lab.docker(1, "tag", IMAGE, NAME + "y")
    reaches("deployed", commit)


def test_tasks_share_a_question_and_a_managers_old_copy_is_not_the_last_word(site: Site) -> None:
    lab = site.lab
    lab.docker(1, "pull", NAME)
    site.push(IMAGE2)
    lab.create(*CREATE, "--constraint", "node.role==worker", "--replicas", "4", NAME, n=4)
    assert site.versions(4, [])[1] == {"2"}
    assert "an image came from another node" in lab.log(2) and site.served(2).count("HEAD manifests") == 1


def test_a_loaded_image_asks_no_registry(site: Site) -> None:
    lab = site.lab
    lab.load_images(1)
    lab.docker(1, "tag", IMAGE2, NAME)
    tasks = lab.create(*CREATE, "--mode", "global", NAME, n=2)
    lab.meshctl(1, "service", "update", "-d", "--force", "--update-parallelism", "0", "web")
    assert site.versions(2, tasks)[1] == {"2"} and not site.served(1) + site.served(2)


def test_a_silent_registry_delays_an_update_but_no_restart_and_no_wake(site: Site) -> None:
    """A task that has waited for the silent registry leaves a line in the log."""
    lab = site.lab
    here = ("--constraint", "node.role==manager")
    tasks = lab.create(*CREATE, *here, NAME)
    lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--with-registry-auth", *here, "--name", "nap", "-p", "8080:8000",
                "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=1s", NAME)
    wait_for(lambda: site.served(1).count("HEAD manifests") > 1 and any(t["Status"]["State"] in ("running", "shutdown") for t in lab.tasks("nap")),
             20, "the first task of nap to have the registry's answer")
    site.servers[1].send_signal(signal.SIGSTOP)
    lab.meshctl(1, "service", "update", "-d", "--force", "web")
    tasks, versions = site.versions(1, tasks)
    assert versions == {"1"} and lab.log(1).count(FALLBACK) == 1 and "gave no digest within 5 s" in lab.log(1)
    lab.docker(1, "kill", tasks[0]["Status"]["ContainerStatus"]["ContainerID"])
    site.versions(1, tasks)
    wait_for(lambda: all(t["Status"]["State"] == "shutdown" for t in lab.tasks("nap")), 40, "nap to sleep")
    assert "version=1" in lab.curl(f"http://{lab.addr(1)}:8080/", m=30).stdout
    assert lab.log(1).count(FALLBACK) == 1
