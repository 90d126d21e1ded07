# SPDX-License-Identifier: GPL-2.0-or-later
"""stack deploy, history and rollback with real daemons. The leader's decisions are in tests/unit/control/features/test_releases.c."""
import json
import re
import select
import socket
import socketserver
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from docker_client import needs_client
from meshlab import IMAGE, MESHCTL, Lab, wait_for

pytestmark = pytest.mark.any_plane

QUICK: dict[str, Any] = {"update_config": {"monitor": "1ms"}}
IDLE: dict[str, Any] = {"deploy": {"replicas": 0}}


def text(services: dict[str, Any], **top: Any) -> str:
    return json.dumps({"version": "3.8", "services": {name: {"image": IMAGE, "stop_grace_period": "0s", "deploy": QUICK, **keys}
                                                      for name, keys in services.items()}, **top}, indent=1)


def deploy(lab: Lab, file: str, *flags: str, rc: int | None = 0) -> Any:
    return lab.meshctl(1, "stack", "deploy", "-c", "-", *flags, "s", stdin=file, rc=rc)


def history(lab: Lab, k: int = 1) -> list[Any]:
    return [json.loads(line) for line in lab.meshctl(k, "stack", "history", "--format", "json", "s").stdout.splitlines()]


def names(lab: Lab, kind: str = "services", k: int = 1) -> list[str]:
    return sorted(o["Spec"]["Name"] for o in lab.get(k, f"/{kind}"))


def test_a_rollback_outlasts_the_removal_of_secrets_and_configs(lab: Lab) -> None:
    def release(n: int, *more: str) -> None:
        web = {**IDLE, "environment": [f"N={n}"], "secrets": ["token", *more], "configs": [{"source": "page", "target": "/page"}]}
        secrets = {"token": {"external": True, "name": f"token{n}"}, **{name: {"external": True} for name in more}}
        lab.meshctl(1, "secret", "create", f"token{n}", "-", stdin=f"word {n}")
        lab.meshctl(1, "config", "create", f"page{n}", "-", stdin=f"page {n}")
        deploy(lab, text({"web": web}, secrets=secrets, configs={"page": {"external": True, "name": f"page{n}"}}), "--detach=false")

    lab.meshctl(1, "secret", "create", "dropped", "-", stdin="x")
    release(1, "dropped")
    release(2)
    lab.docker(1, "secret", "rm", "token1")
    lab.docker(1, "config", "rm", "page1")
    for client in lab.meshctl, lab.docker:
        said = client(1, "secret", "rm", "dropped", rc=1).stderr
        assert "needed by release 1 of s" in said and "meshctl secret rm --force dropped" in said
    copy, other = names(lab, "configs")
    assert names(lab, "secrets") == ["dropped", "token2"] and copy.startswith("page1:") and other == "page2"
    assert "needed by release 1 of s" in lab.meshctl(1, "config", "rm", copy, rc=1).stderr

    assert "token1 was removed, so service s_web gets its successor token2" in lab.meshctl(1, "stack", "rollback", "s").stderr
    lab.meshctl(1, "service", "scale", "-d", "s_web=1")
    assert lab.exec(lab.wait_running("s_web", 1)[0], "sh", "-c", "echo $N; cat /run/secrets/token /page").stdout == "1\nword 2page 1"

    release(3)
    lab.meshctl(1, "secret", "rm", "token2")
    lab.meshctl(1, "stack", "rollback", "--dry-run", "--to", "1", "s")
    lab.meshctl(1, "secret", "rm", "--force", "dropped")
    assert "secret not found: dropped" in lab.meshctl(1, "stack", "rollback", "--to", "1", "s", rc=1).stderr
    lab.docker(1, "stack", "rm", "s")
    wait_for(lambda: names(lab, "configs") == ["page2", "page3"], 30, "the copy to go with its releases")


def test_a_rollback_brings_back_services_networks_and_secrets(lab: Lab) -> None:
    def file(word: str, **more: Any) -> str:
        return text({"web": {"secrets": ["key"]}, **more}, secrets={"key": {"content": word}}, networks={"back": {"internal": True}})

    first = file("one", old={**IDLE, "networks": ["back"], "depends_on": ["web"]})
    deploy(lab, first, "--detach=false", "--commit", "abc123")
    for word in "two", "three":
        deploy(lab, file(word, new=IDLE), "--detach=false", "--prune")
    lab.meshctl(1, "network", "rm", "s_back")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "by=hand", "s_new")
    lab.meshctl(1, "service", "create", "-d", "--name", "s_hand", "--replicas", "0", "--label", "com.docker.stack.namespace=s", IMAGE)
    table = lab.meshctl(1, "stack", "history", "s").stdout
    assert re.search(r"^2 .* completed +creates new; updates web; removes old$", table, re.M) and table.endswith("has them: s_new, s_hand\n"), table
    assert "back to release 3\n" in lab.meshctl(1, "stack", "rollback", "--dry-run", "s").stdout
    assert "Would update service s_web: restarts 1 task" in lab.meshctl(1, "stack", "rollback", "--dry-run", "--to", "2", "s").stdout
    assert "has no release 9" in lab.meshctl(1, "stack", "rollback", "--to", "9", "s", rc=1).stderr
    lab.meshctl(1, "stack", "rollback", "--to", "1", "s")
    assert lab.exec(lab.wait_running("s_web", 1)[0], "cat", "/run/secrets/key").stdout == "one"
    assert names(lab) == ["s_hand", "s_old", "s_web"] and lab.get(1, "/networks/s_back")["Internal"]
    assert deploy(lab, first, "--commit", "abc123").stdout.count("is up to date") == 2
    assert [history(lab)[0][key] for key in ("Number", "RollbackOf", "Commit", "State")] == [5, 1, "abc123", "completed"]
    for route, status in ("", 200), ("/status", 200), ("/plan", 403), ("/source", 403):
        assert lab.raw(1, "GET", f"/_mesh/stacks/s{route}", headers={"X-Mesh-Read-Only": "guest"})[0] == status
    lab.meshctl(1, "stack", "rm", "s")
    assert "has no releases" in lab.meshctl(1, "stack", "history", "s", rc=1).stderr


def test_a_rollback_warns_of_replicas(lab: Lab) -> None:
    def file(version: int, replicas: int) -> str:
        return text({"web": {"environment": [f"V={version}"], "deploy": {**QUICK, "replicas": replicas}}})

    def warnings(*flags: str) -> str:
        return str(lab.meshctl(1, "stack", "rollback", "-q", *flags, "s").stderr)

    for version in 1, 2:
        deploy(lab, file(version, 0), "--detach=false")
    assert not warnings("--dry-run")
    lab.docker(1, "stack", "deploy", "-c", "-", "s", stdin=file(2, 1))
    assert "was scaled" not in warnings("--dry-run", "--to", "1")
    said = warnings()
    assert "s_web was scaled from 0 to 1" in said and "rollback --to 2 s\n" in said and "s_web has 0 replicas" in said
    assert not warnings("--to", "2")
    lab.meshctl(1, "stack", "rm", "s")


def test_a_stack_of_dockers_client_has_a_way_back(lab: Lab) -> None:
    lab.docker(1, "stack", "deploy", "-c", "-", "s", stdin=text({"web": {**IDLE, "environment": ["A=1"], "ports": ["8080:80"]}}))
    before = lab.get(1, "/services/s_web")["Spec"]
    deploy(lab, text({"web": IDLE}))
    lab.meshctl(1, "stack", "rollback", "s")
    assert lab.get(1, "/services/s_web")["Spec"] == before
    lab.docker(1, "stack", "rm", "s")
    wait_for(lambda: not lab.get(1, "/_mesh/stacks/s")["Releases"], what="the releases to go with the stack")


@needs_client(23)  # for a job in a stack file
def test_a_rollback_returns_to_what_ran_and_leaves_jobs_out(lab: Lab, tmp_path: Path) -> None:
    def file(version: int) -> str:
        (tmp_path / "key").write_text(f"key {version}")
        job = {"entrypoint": ["true"], "environment": [f"V={version}"], "deploy": {"mode": "replicated-job"}}
        return text({"job": job, "web": {**IDLE, "environment": [f"V={version}"], "secrets": ["key"]}}, secrets={"key": {"file": str(tmp_path / "key")}})

    def container(name: str) -> Any:
        return lab.get(1, f"/services/s_{name}")["Spec"]["TaskTemplate"]["ContainerSpec"]

    for version in 1, 2:
        deploy(lab, file(version), "--detach=false")
    lab.docker(1, "stack", "deploy", "-c", "-", "s", stdin=file(2).replace('"V=2"\n   ],\n   "secrets"', '"V=docker"], "secrets"'))
    assert (container("web")["Env"], container("web")["Secrets"][0]["SecretName"]) == (["V=docker"], "s_key.2")
    deploy(lab, file(3), "--detach=false")

    for ran in "docker", "2":
        assert "Leaving out job s_job. To run it too: meshctl stack rollback --with-jobs --to " in lab.meshctl(1, "stack", "rollback", "s").stdout
        assert (container("web")["Env"], container("job")["Env"]) == ([f"V={ran}"], ["V=3"])
    lab.meshctl(1, "stack", "rollback", "--with-jobs", "s")
    assert container("web")["Env"] == container("job")["Env"] == ["V=1"]
    assert "no such release to go back to" in lab.meshctl(1, "stack", "rollback", "s", rc=1).stderr

    for version in 2, 3, 4, 1:
        deploy(lab, file(version))
    before = container("web")["Secrets"]
    lab.docker(1, "stack", "deploy", "-c", "-", "s", stdin=file(1))
    assert container("web")["Secrets"] == before and before[0]["SecretName"] != "s_key"
    lab.meshctl(1, "stack", "rm", "s")


def test_a_running_stack_keeps_the_quotes_that_compose_would_remove(lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "env").write_text('OLD="a"\n')
    web = {**IDLE, "env_file": str(tmp_path / "env")}
    deploy(lab, text({"web": web}))
    (tmp_path / "env").write_text('OLD="a"\nNEW="b"\n')
    assert "OLD of an env_file keeps the value" in deploy(lab, text({"web": {**web, "mem_limit": "64m"}})).stderr
    assert lab.get(1, "/services/s_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] == ["NEW=b", 'OLD="a"']
    lab.meshctl(1, "stack", "rm", "s")


def test_a_deploy_and_a_dry_run_name_the_same_errors(lab: Lab) -> None:
    lab.meshctl(1, "service", "create", "-d", "--name", "other", "--replicas", "0", "-p", "8080:80", IMAGE)
    file = text({"good": IDLE, "a": {"secrets": ["key"], "ports": ["8080:80"]}, "b": {"networks": ["out"], "hostname": "{{.Nope}}"}},
                secrets={"key": {"external": True}}, networks={"out": {"external": True}})
    dry, real = deploy(lab, file, "--dry-run", rc=1), deploy(lab, file, rc=1)
    assert dry.stderr == real.stderr and not real.stdout
    assert re.findall(r"^stdin:\d+: ([\w.]+):", real.stderr, re.M) == ["networks.out", "services.a", "services.a", "services.b"], real.stderr
    assert names(lab) == ["other"] and lab.raw(1, "GET", "/networks/s_default")[0] == 404


def test_a_dry_run_masks_what_may_be_a_password(lab: Lab) -> None:
    def file(word: str, level: str) -> str:
        return text({"env": {**IDLE, "environment": {"DB_PASSWORD": word, "COPY": word, "LEVEL": level}},
                     "rest": {"environment": {"URL": f"postgres://app:{word}@db/shop", "ID": f"{word}0123456789abcdef"},
                              "command": f"redis --requirepass {word}", "healthcheck": {"test": f"mysql -p{word}"}, "volumes": ["v:/v"],
                              "deploy": {"replicas": 0, "labels": {"basicauth.users": f"a:{word}"}}}},
                    volumes={"v": {"driver_opts": {"type": "cifs", "device": "//nas/a", "o": f"username=a,password={word}"}}})

    deploy(lab, file("hunter1", "info"))
    for flags in ("--format", "json"), ():
        said = deploy(lab, file("hunter2", "debug"), "--dry-run", *flags).stdout
        assert "hunter" not in said, said
    assert "Env.DB_PASSWORD: ******** -> ********" in said and "Env.LEVEL: info -> debug" in said


def test_a_waiting_client_ends_with_the_reason(lab: Lab) -> None:
    stuck = {"deploy": {**QUICK, "placement": {"constraints": ["node.labels.gpu==yes"]}}}
    for _ in range(2):
        said = deploy(lab, text({"db": stuck}), "--detach=false", "--wait-timeout", "1s", rc=1).stderr
        assert re.search(r"service s_db: no progress for \d+ s, with 0 of 1 tasks: no suitable node", said), said
    deploy(lab, text({"db": stuck, "web": {"depends_on": {"db": {"condition": "service_healthy"}}}}), "--wait-timeout", "1s", rc=1)
    assert "release 3 has not deployed s_web" in lab.meshctl(1, "why", "s", rc=1).stdout
    deploy(lab, text({"step": {"command": "true", "deploy": {**QUICK, "restart_policy": {"condition": "none"}}}}), "--detach=false", "--prune")


def test_a_waiting_client_ends_with_its_release(lab: Lab) -> None:
    def begin(services: dict[str, Any]) -> Any:
        return pool.submit(deploy, lab, text(services), "--detach=false", rc=None)

    def step(name: str) -> Any:
        return next(s["State"] for s in lab.get(1, "/_mesh/stacks/s/status")["Services"] if s["Name"] == name)

    gated = {"deploy": {**QUICK, "placement": {"constraints": ["node.labels.gate==open"]}}}
    with ThreadPoolExecutor() as pool:
        client = begin({"a": gated, "b": {}})
        wait_for(lambda: names(lab) == ["s_a", "s_b"] and step("s_b") == "completed", what="the step of b")
        lab.meshctl(1, "service", "update", "-d", "--constraint-add", "node.labels.never==true", "s_b")
        lab.meshctl(1, "node", "update", "--label-add", "gate=open", "n1")
        assert client.result(30).returncode == 0 and history(lab)[0]["State"] == "completed"
        lab.meshctl(1, "node", "update", "--label-rm", "gate", "n1")

        client = begin({"c": gated, "b": {"depends_on": {"c": {"condition": "service_completed_successfully"}}}})
        wait_for(lambda: "s_c" in names(lab), what="the first step")
        lab.docker(1, "service", "update", "-d", "--env-add", "BY=hand", "s_b")
        assert client.result(30).returncode == 1 and "cancelled by a later update of s_b" in client.result().stderr
    wait_for(lambda: history(lab)[0]["State"] == "superseded", what="the end of the release")
    assert "has cancelled the job" in lab.meshctl(1, "why", "s_c", rc=None).stdout
    lab.meshctl(1, "stack", "rm", "s")


def test_deploys_at_one_moment_take_turns(lab: Lab) -> None:
    def one(n: int) -> None:
        deploy(lab, text({name: {**IDLE, "environment": [f"N={n}"]} for name in "ab"}))

    with ThreadPoolExecutor() as pool:
        list(pool.map(one, range(4)))
    assert [r["Number"] for r in history(lab)] == [4, 3, 2, 1]
    assert len({s["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"][0] for s in lab.get(1, "/services")}) == 1


@pytest.mark.long
def test_large_configs_pass_and_a_large_file_is_refused(lab: Lab, tmp_path: Path) -> None:
    configs = {f"c{i}": {"file": str(tmp_path / f"c{i}")} for i in range(8)}
    for name in configs:
        (tmp_path / name).write_text("x" * 900_000)
    deploy(lab, text({"web": {**IDLE, "configs": list(configs), "hostname": "{{.Nope}}"}}, configs=configs), rc=1)
    assert not names(lab, "configs")
    deploy(lab, text({"web": {**IDLE, "configs": list(configs)}}, configs=configs))
    assert [len(c["Spec"]["Data"]) for c in lab.get(1, "/configs")] == [1_200_000] * 8
    for word in "0s", "1s":
        kept = lab.meshctl(1, "stack", "file", "--format", "json", "s").stdout
        assert "Updating service" in lab.meshctl(1, "stack", "edit", "-d", "s", stdin=kept.replace(word, "1s" if word == "0s" else "2s")).stdout
    assert "larger than 2 MiB" in deploy(lab, "#" * (3 << 20), rc=1).stderr
    status, said = lab.raw(1, "POST", "/_mesh/stacks/s/releases", {"Steps": [], "Source": {"Text": "x" * (6 << 20)}})
    assert status == 400 and "split the stack" in str(said)


def test_a_release_outlives_its_client_and_its_leader(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, managers=3)
    db = {"deploy": {**QUICK, "placement": {"constraints": ["node.labels.db==yes"]}}}
    (tmp_path / "s.yml").write_text(text({"db": db, "web": {**IDLE, "depends_on": {"db": {"condition": "service_healthy"}}}}))
    leader = next(k for k in lab.nodes if lab.get(1, f"/nodes/n{k}")["ManagerStatus"].get("Leader"))
    other = leader % 3 + 1
    client = lab.spawn(other, MESHCTL, "-H", f"unix://{lab.sock(other)}", "stack", "deploy", "-c", str(tmp_path / "s.yml"), "s")
    wait_for(lambda: names(lab) == ["s_db"], what="the first step")
    client.kill()
    lab.verb("kill", leader)
    wait_for(lambda: lab.meshctl(other, "node", "update", "--label-add", "db=yes", f"n{other}", rc=None).returncode == 0, 60, "a new leader")
    wait_for(lambda: history(lab, other)[0]["State"] == "completed", 60, "the release")
    assert names(lab, k=other) == ["s_db", "s_web"]


class DockerRoutes(socketserver.BaseRequestHandler):
    """Relays a connection to the daemon, which does not recognize its own routes in it."""
    daemon = ""
    hidden = b"/_mesh/"

    def handle(self) -> None:
        with socket.socket(socket.AF_UNIX) as there:
            there.connect(self.daemon)
            other = {self.request: there, there: self.request}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data.replace(self.hidden, self.hidden.replace(b"_mesh", b"_none")))


@pytest.fixture
def proxy(lab: Lab, tmp_path: Path) -> Iterator[str]:
    DockerRoutes.daemon = lab.sock(1)
    with socketserver.ThreadingUnixStreamServer(str(tmp_path / "s"), DockerRoutes) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"unix://{tmp_path}/s"
        server.shutdown()


def test_the_routes_of_docker_get_the_steps_one_by_one(lab: Lab, proxy: str) -> None:
    for word, last in ("one", "a"), ("two", "b"), ("three", "c"), ("three", "c"):
        file = text({"db": {}, last: {"deploy": {**QUICK, "replicas": 0}, "secrets": ["key"], "ports": ["8080:80"], "depends_on": ["db"]}},
                    secrets={"key": {"content": word}})
        said = lab.meshctl(1, "-H", proxy, "stack", "deploy", "-c", "-", "--prune", "s", stdin=file)
        assert "only Docker's routes answer" in said.stderr and names(lab) == [f"s_{last}", "s_db"] and lab.running("s_db")
    assert said.stdout.count("is up to date") == 2 and names(lab, "secrets") == ["s_key.2", "s_key.3"]
    assert "add --detach" in lab.meshctl(1, "-H", proxy, "stack", "deploy", "-c", "-", "--detach=false", "s", stdin=text({"new": {}}), rc=1).stderr
    assert "s_new" not in names(lab)
    assert "keeps no releases" in lab.meshctl(1, "-H", proxy, "stack", "history", "s", rc=1).stderr


def test_a_deploy_waits_for_the_steps_of_an_older_manager(lab: Lab, proxy: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Like a manager of 0.5.0, the proxy has the routes of releases, but not the state of a change."""
    monkeypatch.setattr(DockerRoutes, "hidden", b"/_mesh/services/")
    command = "-H", proxy, "stack", "deploy", "-c", "-", "--detach=false", "s"
    watched = {"update_config": {"monitor": "1s"}}
    assert "Service s_web converged" in lab.meshctl(1, *command, stdin=text({"web": {"deploy": watched}})).stdout
    assert lab.running("s_web")
    assert "update paused" in lab.meshctl(1, *command, stdin=text({"web": {"deploy": watched, "entrypoint": ["false"]}}), rc=1).stderr


def test_an_earlier_rollback_of_a_service_fails_no_deploy(lab: Lab) -> None:
    """The last deploy watches web, because a task of it has just failed."""
    web = {"deploy": {"update_config": {"monitor": "3s"}, "rollback_config": {"monitor": "1ms"}}}
    deploy(lab, text({"web": web, "db": {}}), "--detach=false")
    deploy(lab, text({"web": {**web, "command": "false"}, "db": {}}), "--detach=false", rc=1)
    lab.meshctl(1, "service", "rollback", "-d", "s_web")
    wait_for(lambda: lab.get(1, "/services/s_web")["UpdateStatus"]["State"] == "rollback_completed", what="the rollback")
    assert "Service s_web is up to date" in deploy(lab, text({"web": web, "db": {"environment": ["NEW=1"]}}), "--detach=false").stdout


def test_an_unchanged_deploy_fails_while_a_service_does_not_run(lab: Lab) -> None:
    once = {"entrypoint": ["sleep", "999"], "deploy": {**QUICK, "restart_policy": {"condition": "none"}}}
    file = text({"once": once, "idle": IDLE, "job": {"entrypoint": ["true"], "deploy": {"mode": "replicated-job"}}})
    deploy(lab, file, "--detach=false")
    deploy(lab, file, "--detach=false")

    [task] = lab.running("s_once")
    lab.meshctl(lab.node_number(task), "kill", task["Status"]["ContainerStatus"]["ContainerID"])
    wait_for(lambda: not lab.running("s_once"), what="the task to end")
    assert "service s_once runs 0 of 1 tasks: task: non-zero exit (137)" in deploy(lab, file, "--detach=false", rc=1).stderr
    assert [r["State"] for r in history(lab)] == ["completed"]


def test_an_unchanged_deploy_fails_while_a_task_keeps_crashing(lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "well").touch()
    file = text({"web": {"entrypoint": ["sh", "-c", "while test -e /flags/well; do sleep 0.2; done; sleep 0.3; exit 3"], "volumes": [f"{tmp_path}:/flags:ro"],
                         "deploy": {"update_config": {"monitor": "2s"}, "restart_policy": {"delay": "500ms"}}}})
    deploy(lab, file, "--detach=false")

    (tmp_path / "well").unlink()
    wait_for(lambda: any(t["Status"]["State"] == "failed" for t in lab.tasks("s_web")), what="the first crash")
    assert "non-zero exit (3)" in deploy(lab, file, "--detach=false", rc=1).stderr
    (tmp_path / "well").touch()
    lab.wait_running("s_web", 1)
    wait_for(lambda: deploy(lab, file, "--detach=false", rc=None).returncode == 0, what="a deploy that finds it running")


def test_a_deploy_says_that_it_watches_the_first_new_task(lab: Lab) -> None:
    def file(version: str) -> str:
        return text({"web": {"environment": [f"V={version}"], "deploy": {"replicas": 2, "update_config": {"monitor": "1s"}}}})

    deploy(lab, file("1"))
    lab.wait_running("s_web", 2)
    assert "update: waits for the first new task to stay up for 1s" in deploy(lab, file("2"), "--detach=false").stdout
