# SPDX-License-Identifier: GPL-2.0-or-later
"""A key for one stack, and the same limits for pushes.

    client with the key of "staging"  -->  n1 (manager)  -->  n2 (worker), which runs the tasks
"""
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from forwarded import Forwarder, listener, send_and_end
from machines import Network, Place
from meshlab import BUILD, IMAGE, IMAGE2, MESHCTL, MESHD, Lab, wait_for
from repository import Repository

QUICK = {"update_config": {"monitor": "1ms"}, "placement": {"constraints": ["node.hostname==n2"]}}


def stack_file(image: str = IMAGE, **more: Any) -> str:
    web = {"image": image, "entrypoint": ["sh", "-c", "echo begun; exec sleep 1000"], "stop_grace_period": "1ms", "volumes": ["data:/data"],
           "secrets": ["shared"], "deploy": QUICK, **more}
    agent = {"image": IMAGE, "volumes": ["/etc:/host:ro"], "deploy": {"replicas": 0}}
    return json.dumps({"version": "3.8", "services": {"web": web, "agent": agent}, "volumes": {"data": {}},
                       "secrets": {"shared": {"external": True}, "private": {"external": True}}})


@pytest.fixture(scope="module")
def team(machine: Any) -> Iterator[Lab]:
    lab = Lab("k", nodes=2, plane="nft", env={"MESHD_API": "tcp://0.0.0.0:2376"})
    try:
        for name in "shared", "private":
            lab.meshctl(1, "secret", "create", name, "-", stdin="x")
        for stack in "staging", "production":
            lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", stack, stdin=stack_file())
        lab.meshctl(1, "user", "add", "ci", "--stack", "staging", "-o", f"{lab.config}/ci")
        yield lab
    finally:
        lab.down()


def key(lab: Lab) -> dict[str, str]:
    return dict(lab.env, DOCKER_HOST=f"tcp://{lab.addr(1)}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=f"{lab.config}/ci")


def ci(lab: Lab, client: str, *args: str, **how: Any) -> str:
    p = lab.client(client, *args, env=key(lab), **how)
    return str(p.stdout + p.stderr)


def container(lab: Lab, service: str) -> str:
    return str(wait_for(lambda: lab.running(service))[0]["Status"]["ContainerStatus"]["ContainerID"])


def window() -> list[str]:
    return ["events", "--since", "1h", "--until", str(time.time())]


def test_a_key_works_in_its_stack(team: Lab) -> None:
    assert "stack staging" in team.meshctl(1, "user", "ls").stdout
    ci(team, MESHCTL, "stack", "deploy", "--detach=false", "-c", "-", "staging", stdin=stack_file(environment={"A": "new"}))
    assert ci(team, MESHCTL, "exec", "staging_web", "sh", "-c", "echo $A") == "new\n"
    assert ci(team, "docker", "exec", container(team, "staging_web"), "sh", "-c", "echo $A") == "new\n"
    assert " ci " in ci(team, MESHCTL, "stack", "history", "staging")
    assert " ci " in ci(team, MESHCTL, "service", "history", "staging_web")
    ci(team, MESHCTL, "stack", "rollback", "staging")

    ci(team, "docker", "stack", "deploy", "--detach=true", "-c", "-", "staging", stdin=stack_file(IMAGE2))
    for client, n in ("docker", 0), (MESHCTL, 1):
        ci(team, client, "service", "scale", "--detach", f"staging_web={n}")
    for client in "docker", MESHCTL:
        wait_for(lambda: "begun" in ci(team, client, "service", "logs", "staging_web"))
        for command in ["service", "ls"], ["stack", "ps", "staging"], ["network", "ls"], window():
            seen = ci(team, client, *command)
            assert "staging_" in seen and "production" not in seen
    assert "user=ci" in team.meshctl(1, *window(), "--filter", "service=staging_web").stdout
    assert "user=ci" in team.meshctl(2, *window(), "--filter", "event=exec_start").stdout


@pytest.mark.parametrize("client", ["docker", MESHCTL], ids=["docker", "meshctl"])
def test_a_key_gains_nothing_outside(team: Lab, client: str, tmp_path: Path) -> None:
    def refused(*args: str, **how: Any) -> str:
        return ci(team, client, *args, rc=1, **how)

    assert "EndpointSpec.Ports" in refused("stack", "deploy", "-c", "-", "staging", stdin=stack_file(ports=["8080:80"]))
    assert "private" in refused("stack", "deploy", "-c", "-", "staging", stdin=stack_file(secrets=["shared", "private"]))
    assert "Mounts (/etc)" in refused("service", "update", "--detach", "--env-add", "A=b", "staging_agent")
    assert "does not belong" in refused("service", "scale", "production_web=0")
    assert "does not belong" in refused("service", "logs", "production_web")
    assert "does not belong" in refused("exec", container(team, "production_web"), "true")
    assert "Privileged" in refused("exec", "--privileged", container(team, "staging_web"), "true")
    assert "needs an administrator" in refused("swarm", "join-token", "manager")
    if client == MESHCTL:
        (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\n")
        assert "cannot build" in refused("stack", "deploy", "--build", "-c", "-", "staging", stdin=stack_file(build=str(tmp_path)))


def test_a_key_has_the_daily_commands(team: Lab, tmp_path: Path) -> None:
    (tmp_path / "note").write_text("copied\n")
    ci(team, MESHCTL, "cp", str(tmp_path / "note"), "staging_web:/data/note")
    assert ci(team, MESHCTL, "stack", "run", "--entrypoint", "sh", "staging", "web", "--", "-c", "cat /data/note; exit 3", rc=3) == "copied\n"
    assert "staging_web" in ci(team, MESHCTL, "stats", "--no-stream", "staging")
    assert "user=ci" in team.meshctl(2, *window(), "--filter", "event=attach").stdout
    assert any("-run-" in line and "user=ci" in line for line in team.meshctl(1, *window(), "--filter", "type=service").stdout.splitlines())

    assert "Mounts (/etc)" in ci(team, MESHCTL, "stack", "run", "staging", "agent", rc=125)
    other = container(team, "production_web")
    assert "does not belong" in ci(team, MESHCTL, "stats", "--no-stream", other, rc=1)
    ci(team, MESHCTL, "cp", str(tmp_path / "note"), f"{other}:/data/note", rc=1)
    assert "for stack staging" in ci(team, MESHCTL, "stack", "deploy", "--images-from", "production", "-c", "-", "staging", stdin=stack_file(), rc=1)


def test_a_key_reads_but_does_not_enter_a_kept_task(team: Lab, tmp_path: Path) -> None:
    failing = stack_file(entrypoint=["sh", "-c", "echo broken; exit 1"], deploy={**QUICK, "update_config": {"monitor": "5s"}})
    ci(team, MESHCTL, "stack", "deploy", "--detach=false", "-c", "-", "staging", stdin=failing, rc=1)
    number = str(team.get(1, "/_mesh/stacks/staging/status")["Number"])
    team.meshctl(1, "service", "rm", "staging_web")

    def kept() -> list[Any]:
        tasks = [team.get(1, f"/tasks/{task}") for task in team.get(1, f"/_mesh/stacks/staging/status?release={number}&tasks=1")["Tasks"]]
        return [task for task in tasks if not task["Spec"]["ContainerSpec"].get("Mounts")]

    task = wait_for(kept)[0]
    assert "broken" in ci(team, MESHCTL, "stack", "logs", "--release", number, "staging")
    assert "kept only for its log" in ci(team, MESHCTL, "exec", task["Status"]["ContainerStatus"]["ContainerID"], "true", rc=1)
    team.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", "staging", stdin=stack_file())


def test_an_administrator_takes_over_nothing_from_a_key(team: Lab, tmp_path: Path) -> None:
    def deploy(*flags: str, rc: int = 0, **variables: str) -> str:
        p = team.client(MESHCTL, "stack", "deploy", *flags, "notes", env=dict(admin, **variables), rc=rc)
        return str(p.stderr)

    def version() -> str:
        return str(team.get(1, "/_mesh/stacks/notes")["Version"])

    team.meshctl(1, "user", "add", "notes", "--stack", "notes", "-o", f"{team.config}/notes")
    team.meshctl(1, "user", "add", "boss", "-o", f"{team.config}/boss")
    limited, admin = (dict(key(team), DOCKER_CERT_PATH=f"{team.config}/{name}") for name in ("notes", "boss"))
    web = {"image": IMAGE, "environment": {"A": "${A}", "B": "${B:-none}", "C": "${C}"}, "deploy": {"replicas": 0, "labels": {"x": "frozen"}}}
    main, more, values = (str(tmp_path / name) for name in ("main.yml", "more.yml", "values"))
    Path(main).write_text(json.dumps({"services": {"web": web}}))
    Path(more).write_text(json.dumps({"services": {"web": {"environment": {"D": "d"}}}}))
    Path(values).write_text("")
    deploy("-c", main, A="1", B="1", C="1")
    team.client(MESHCTL, "stack", "deploy", "-c", main, "-c", more, "--env-file", values, "--profile", "p", "--with-files", "--read-as", "swarm",
                "--forget", "B", "notes", env=dict(limited, A="2"))
    keys_release = str(team.get(1, "/_mesh/stacks/notes/status")["Number"])

    opened = team.meshctl(1, "stack", "file", "--format", "json", "notes").stdout
    assert "has the same limits" in team.meshctl(1, "stack", "edit", "notes", stdin=opened.replace("frozen", "thawed"), rc=1).stderr
    team.meshctl(1, "stack", "edit", "notes", stdin=opened.replace("none", "nothing"))
    team.meshctl(1, "stack", "rollback", "--to", keys_release, "notes")

    before = version()
    said = deploy("-c", main, rc=1)
    assert all(word in said for word in ("more.yml", "--env-file", "--profile", "--with-files", "--read-as"))
    assert "the stack files" in deploy(rc=1)
    given = ["-c", main, "--forget", more, "--env-file", "/dev/null", "--profile", "", "--with-files=false", "--read-as", "compose"]
    said = deploy(*given, rc=1)
    assert "variable A" in said and "variable B" in said and "variable C" not in said
    assert version() == before

    deploy(*given, "--forget", "B", A="3")
    deploy("-c", main)
    assert team.get(1, "/services/notes_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["A=3", "B=none", "C=1"]


def test_a_volume_that_binds_a_path_is_a_privilege(team: Lab, tmp_path: Path) -> None:
    team.meshctl(2, "volume", "create", "-o", "type=none", "-o", "o=bind", "-o", f"device={tmp_path}", "by-hand")
    team.meshctl(1, "service", "create", "-d", "--name", "staging_hand", "--label", "com.docker.stack.namespace=staging", "--replicas", "0",
                 "--mount", "source=by-hand,target=/m", IMAGE)
    wait_for(lambda: "Mounts (by-hand)" in ci(team, MESHCTL, "service", "update", "--detach", "--env-add", f"A={time.time()}", "staging_hand", rc=None))
    team.meshctl(1, "service", "rm", "staging_hand")


def test_a_key_forwards_ports(team: Lab, network: Network) -> None:
    laptop = Place(network, "laptop", "/run/netns/" + team.client("ip", "netns", "identify").stdout.strip())
    task = Place(network, "web", f"/proc/{wait_for(lambda: team.running('staging_web'))[0]['Status']['ContainerStatus']['PID']}/ns/net")
    forwarder = Forwarder(laptop, key(team), "staging_web", "5432")
    with listener(task, "127.0.0.1", 5432) as server, forwarder.ends(server) as ends:
        send_and_end(ends[0], ends[1])
        send_and_end(ends[1], ends[0])
    assert forwarder.stop() == ""
    assert "user=ci" in team.meshctl(2, *window(), "--filter", "event=port-forward").stdout


def test_a_key_deploys_a_file_that_has_a_build(team: Lab, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\n")
    text = stack_file(build=str(tmp_path))
    ci(team, MESHCTL, "stack", "deploy", "--detach=false", "-c", "-", "staging", stdin=text)
    assert team.get(1, "/services/staging_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"].startswith(IMAGE)

    deploy = "stack", "deploy", "-c", "-", "staging"
    text = json.dumps({"services": {"app": {"image": "app", "build": str(tmp_path), "deploy": {"replicas": 0}}}})
    team.meshctl(1, *deploy, "--build", stdin=text)
    assert "staging_app is up to date" in ci(team, MESHCTL, *deploy, stdin=text)
    team.meshctl(1, "service", "rm", "staging_app")
    assert "Error response from daemon: this key is for stack staging" in ci(team, MESHCTL, "stack", "history", "production", rc=1)


def test_a_push_that_asks_for_more_waits(team: Lab, tmp_path: Path) -> None:
    def push(state: str, **more: Any) -> str:
        web = {"image": IMAGE, "ports": ["8090:80"], "deploy": {"replicas": 0}, **more}
        commit = repo.push({"stack.yml": json.dumps({"services": {"web": web}, "secrets": {"private": {"external": True}}})})
        if state:
            team.meshctl(1, "stack", "follow", "blog", rc=int(state == "waiting"))
            status = team.get(1, "/_mesh/follows/blog")["Status"]
            assert (status["State"], status["Commit"]) == (state, commit)
        return commit

    repo = Repository(tmp_path)
    first = push("")
    team.meshctl(1, "stack", "follow", str(repo.bare), "-c", "stack.yml", "blog")
    push("deployed", image=IMAGE2, volumes=["./data:/data"])
    push("waiting", build=".")

    push("waiting", secrets=["private"], volumes=["./data:/data", "/etc:/host:ro"])
    log = team.meshctl(1, "stack", "following", "--log", "blog").stdout
    assert "Secrets (private)" in log and "Mounts (/etc)" in log
    assert "SecretName" not in str(team.get(1, "/services/blog_web"))

    commit = push("waiting", secrets=["private"], volumes=["./data:/data"])
    assert f"meshctl stack approve {commit[:12]} blog" in team.meshctl(1, "why", "blog", rc=None).stdout
    assert "the commit that waits is" in team.meshctl(1, "stack", "approve", first, "blog", rc=1).stderr
    team.meshctl(1, "stack", "approve", commit[:12], "blog")
    push("deployed", secrets=["private"], volumes=["./data:/data"], environment={"A": "b"})
    assert "SecretName" in str(team.get(1, "/services/blog_web")["Spec"])


@pytest.fixture(scope="module")
def vault(team: Lab, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The id of the image that another stack has built. The image and a cache mount have the word HUSH."""
    folder = tmp_path_factory.mktemp("vault")
    (folder / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN --mount=type=cache,target=/c echo HUSH | tee /word >/c/word\n")
    text = json.dumps({"services": {"app": {"image": "app", "build": str(folder), "deploy": {"replicas": 0}}}})
    team.meshctl(1, "stack", "deploy", "--build", "-c", "-", "vault", stdin=text)
    return str(team.get(1, "/images/localhost/vault/app/json")["Id"])


class Site:
    """A followed stack that builds. Its first commit is approved."""

    def __init__(self, lab: Lab, folder: Path, name: str):
        self.lab, self.name, self.repo = lab, name, Repository(folder, name)
        self.commit(f"FROM {IMAGE}")
        lab.meshctl(1, "stack", "follow", str(self.repo.bare), "-c", "stack.yml", name)

    def commit(self, dockerfile: str, **build: Any) -> None:
        web = {"image": "site:1", "build": {"context": ".", **build}, "deploy": {"replicas": 0}}
        self.last = self.repo.push({"stack.yml": json.dumps({"services": {"web": web}}), "Dockerfile": dockerfile + "\n"})

    def log(self, state: str) -> str:
        log = str(self.lab.meshctl(1, "stack", "following", "--log", self.name).stdout)
        assert self.lab.get(1, f"/_mesh/follows/{self.name}")["Status"]["State"] == state, log
        return log

    def push(self, state: str, dockerfile: str, **build: Any) -> str:
        self.commit(dockerfile, **build)
        self.lab.meshctl(1, "stack", "follow", self.name, rc=None)
        return self.log(state)

    def approve(self) -> str:
        self.lab.meshctl(1, "stack", "approve", self.last, self.name)
        return self.log("deployed")


def test_a_push_builds_on_no_other_image(team: Lab, vault: str, tmp_path: Path) -> None:
    site = Site(team, tmp_path, "site")
    for other in "localhost/vault/app", vault, vault[7:19], f"{IMAGE}@{vault}":
        assert f"may begin to build on {other}" in site.push("waiting", f"FROM {other}")
    site.push("waiting", f"FROM {IMAGE}\nCOPY --from=localhost/vault/app /word /")
    assert "build.network" in site.push("waiting", f"FROM {IMAGE}", network="host")
    assert "build (site:1)" in site.push("waiting", f"FROM {IMAGE}", tags=["site:1"])


@pytest.mark.long
def test_a_push_has_a_cache_of_its_own(team: Lab, vault: str, tmp_path: Path) -> None:
    site, cached = Site(team, tmp_path, "cache"), f"FROM {IMAGE}\nRUN --mount=type=cache,target=/c"
    assert "HUSH" not in site.push("deployed", f"{cached} cat /c/word; echo PUSHED >/c/mine")
    assert "PUSHED" in site.push("deployed", f"{cached} cat /c/mine")
    for other in "localhost/vault/app", vault[7:]:
        assert "HUSH" not in site.push("failed", f"FROM {IMAGE}\nRUN --mount=type=bind,from={other},target=/m cat /m/word")

    # An approved commit takes nothing from pushes, and what it has got stays.
    site.push("waiting", f"{cached} cat /c/mine; true\nCOPY --from=localhost/vault/app /word /")
    assert "PUSHED" not in site.approve()
    site.push("deployed", f"FROM {IMAGE2}")
    assert "HUSH" in site.push("deployed", "FROM localhost/vault/app\nRUN cat /word")


@pytest.mark.long
def test_a_push_builds_outside_the_leaders_network(team: Lab, tmp_path: Path) -> None:
    def serve(where: int, address: str) -> str:
        p = team.spawn(where, sys.executable, "-u", "-m", "http.server", "-d", str(tmp_path), "-b", address, "9100",
                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert "Serving" in p.stdout.readline()
        return f"{address}:9100"

    def reached(log: str) -> set[str]:
        return {line.split()[1] for line in log.splitlines() if line.startswith("reached ")}

    team.meshctl(1, "network", "create", "-d", "overlay", "inner")
    task, = team.create("--name", "inner", "--network", "inner", "--constraint", "node.hostname==n1", IMAGE)
    inner = task["NetworksAttachments"][0]["Addresses"][0].split("/")[0] + ":8000"
    team.wait_serving("inner")
    outside, loopback = serve(0, team.client_addr), serve(1, "127.0.0.1")
    relay = "$(grep -q tap0 /proc/net/dev && echo 192.88.99.2:9100)"  # slirp4netns can lead this address to the loopback.
    text = (f"FROM {IMAGE}\nRUN for to in {outside} {loopback} {relay} {inner}; do timeout 5 wget -q -O /dev/null http://$to/ && echo reached $to; done; "
            "grep CapBnd /proc/self/status")

    site = Site(team, tmp_path, "net")
    log = site.push("deployed", text)
    assert reached(log) == {outside}
    assert not int(log.split("CapBnd:")[1].split()[0], 16) & 1 << 13, "CAP_NET_RAW"

    site.push("waiting", text, network="host")
    site.approve()
    assert reached(site.push("deployed", text + "; true", network="host")) == {outside, loopback, inner}


def test_a_key_runs_no_other_image_by_its_id(team: Lab, vault: str) -> None:
    def update(image: str, rc: int) -> str:
        return ci(team, MESHCTL, "service", "update", "--detach", "--image", image, "staging_ids", rc=rc)

    ci(team, MESHCTL, "service", "create", "-d", "--name", "staging_ids", "--label", "com.docker.stack.namespace=staging", "--replicas", "0", IMAGE)
    loaded = team.docker(1, "import", "-", "loaded:1", stdin="\0" * 1024).stdout.strip()
    for other in vault, loaded:
        for name in IMAGE, "localhost/staging/app":
            assert "ContainerSpec.Image" in update(f"{name}@{other}", 1)
        for name in other, f"{IMAGE}@{other}":
            assert "in no repository" in ci(team, MESHCTL, "image", "inspect", name, rc=1)

    own = team.get(1, f"/images/{IMAGE2}/json")["Id"]
    ci(team, MESHCTL, "image", "inspect", own)
    update(f"{IMAGE2}@{own}", 0)
    ci(team, MESHCTL, "service", "rm", "staging_ids")


def test_only_a_relative_path_is_a_folder(team: Lab, tmp_path: Path) -> None:
    def change(service: str, rc: int) -> str:
        return ci(team, MESHCTL, "service", "update", "--detach", "--env-add", "A=b", f"staging_{service}", rc=rc)

    idle = {"replicas": 0, "labels": {"mesh.backup./data": "true"}}
    services = {name: {"image": IMAGE, "volumes": [f"{source}:/data"], "deploy": idle} for name, source in (("near", "./data"), ("far", "/srv/other"))}
    (tmp_path / "stack.yml").write_text(json.dumps({"services": services}))
    team.meshctl(1, "stack", "deploy", "-c", str(tmp_path / "stack.yml"), "staging")
    assert "Mounts (/srv/other)" in change("far", 1)
    change("near", 0)
    team.meshctl(1, "service", "update", "-d", "--mount-add", "type=bind,source=/srv/third,target=/data", "staging_near")
    assert "Mounts (/srv/third)" in ci(team, MESHCTL, "stack", "run", "staging", "near", rc=125)
    team.meshctl(1, "service", "rm", "staging_near", "staging_far")


@pytest.mark.long
def test_an_older_manager_never_gets_a_key(fresh_lab: Callable[..., Lab]) -> None:
    """It would not know the user's stack, and take the key for an administrator's."""
    def start(k: int, meshd: str, rc: int | None = 0) -> Any:
        lab.env["MESHD"] = meshd
        return lab.meshctl(0, "lab", "start", "--name", lab.name, f"n{k}", rc=rc, timeout=90)

    def add(k: int) -> Any:
        return lab.meshctl(k, "user", "add", "ci", "--stack", "staging", "-o", f"{lab.config}/ci", rc=None)

    def ask(k: int) -> str:
        p = lab.client(MESHCTL, "swarm", "join-token", "manager", env=dict(key(lab), DOCKER_HOST=f"tcp://{lab.addr(k)}:2376"), rc=1)
        return str(p.stderr)

    last = os.path.join(BUILD, "last", "meshd")
    lab = fresh_lab(nodes=4, managers=3, plane="nft", images=False, env={"MESHD": last, "MESHD_API": "tcp://0.0.0.0:2376"})
    for k in 1, 2:
        lab.verb("stop", k)
        start(k, MESHD)
        wait_for(lambda: lab.get(k, "/swarm"), 30, "the manager to answer")
    wait_for(lambda: "not all managers run yet" in add(1).stderr, 30, "the key to be refused")
    assert add(3).returncode and not any(lab.meshctl(k, "user", "ls", "-q").stdout for k in (1, 2, 3))

    # A manager that is down counts too. Once it is a worker, it has no users.
    lab.verb("stop", 3)
    wait_for(lambda: "not all managers run yet" in add(1).stderr, 30, "the key to be refused")
    wait_for(lambda: lab.meshctl(1, "node", "demote", "n3", rc=None).returncode == 0, 30, "the demotion")
    wait_for(lambda: add(1).returncode == 0, 30, "the key")
    start(3, last)
    for k in 1, 2:
        wait_for(lambda: "needs an administrator" in ask(k), 30, "the manager to know the key")
    for k in 3, 4:
        ask(k)
    assert "older" in lab.meshctl(1, "node", "promote", "n4", rc=1).stderr

    lab.meshctl(4, "swarm", "leave")
    token = lab.meshctl(1, "swarm", "join-token", "-q", "manager").stdout.strip()
    lab.meshctl(4, "swarm", "join", "--token", token, "--advertise-addr", lab.addr(4), lab.addr(1), rc=1)
    ask(4)

    lab.verb("stop", 2)
    assert start(2, last, rc=None).returncode and "this meshd reads" in lab.log(2)
    ask(2)
    start(2, MESHD)
