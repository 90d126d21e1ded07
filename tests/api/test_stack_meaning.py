# SPDX-License-Identifier: GPL-2.0-or-later
"""A file without version 3 means what it means in Compose, a stack that runs is asked first, and it remembers its inputs."""
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, Lab, wait_for
from repository import Repository

BOX = f"image: '{IMAGE}', stop_grace_period: 0s"
IDLE = f"{BOX}, scale: 0"


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def config(folder: Path, *flags: str, **env: str) -> str:
    p = subprocess.run([MESHCTL, "stack", "config", *flags], cwd=folder, env=env, capture_output=True, text=True, timeout=20)
    return p.stdout + p.stderr


@pytest.mark.parametrize("saved", [b"TAG=2", b"\xef\xbb\xbfexport TAG='2' # new\r\n", b'A=2\r\nTAG="${A}"\r\n', "TAG=2\r\n".encode("utf-16")])
def test_dotenv_is_read_as_it_is_saved(tmp_path: Path, saved: bytes) -> None:
    write(tmp_path, {"compose.yaml": "services: {s: {image: 'a:${TAG:-1}'}}"})
    (tmp_path / ".env").write_bytes(saved)
    assert "image: a:2\n" in config(tmp_path) and "warning" not in config(tmp_path)
    assert "image: a:3\n" in config(tmp_path, TAG="3")
    for said in config(tmp_path, "--env-file", "/dev/null"), config(tmp_path, COMPOSE_DISABLE_ENV_FILE="1"), config(tmp_path, "--read-as", "swarm"):
        assert "image: a:1\n" in said


def test_a_dotenv_with_a_fault_gives_no_default(tmp_path: Path) -> None:
    write(tmp_path, {"compose.yaml": "services: {s: {image: 'a:${TAG:-1}'}}", "plain.yml": "services: {s: {image: a}}", ".env": "TAG='hush"})
    assert config(tmp_path) == "cannot look up the variable TAG: .env:1: the value of TAG has no closing quote\n"
    assert "image: a\n" in config(tmp_path, "-c", "plain.yml")
    (tmp_path / ".env").unlink()
    (tmp_path / ".env").mkdir()
    assert "image: a:1\n" in config(tmp_path)


def test_env_files_are_read_as_compose_reads_them(tmp_path: Path) -> None:
    write(tmp_path, {"compose.yaml": "services: {s: {image: a, env_file: .env, environment: {HOST: db, MODE: own}}}",
                     "compose.override.yaml": "services: {s: {env_file: more.env}}",
                     ".env": "PASSWORD=k7\nCOPY=$PASSWORD\n", "more.env": 'URL="pg://$HOST/$PASSWORD" # here\nMODE=file\n'})
    said = config(tmp_path)
    assert all(line in said for line in ("COPY: k7\n", "URL: pg://db/k7\n", "MODE: own\n")) and "warning" not in said
    assert "COPY: $PASSWORD\n" in config(tmp_path, "--read-as", "swarm")


def test_files_are_found_as_compose_finds_them(tmp_path: Path) -> None:
    def user(name: str) -> str:
        return f"services: {{s: {{image: a, user: {name}}}}}"

    assert "specify a Compose file" in config(tmp_path)
    for name in "docker-compose.yaml", "docker-compose.yml", "compose.yml", "compose.yaml", "docker-compose.override.yml", "compose.override.yml":
        write(tmp_path, {name: user(name), "below/file": ""})
        assert f"user: {name}\n" in config(tmp_path) and f"user: {name}\n" in config(tmp_path / "below")
    write(tmp_path, {"deploy/a.yml": user("a"), "deploy/b.yml": user("$WHO-$WHERE"), "deploy/.env": "WHO=x\nWHERE=beside",
                     ".env": "COMPOSE_FILE=deploy/a.yml:deploy/b.yml\nWHO=here"})
    assert "user: here-beside\n" in config(tmp_path)
    assert "user: a\n" in config(tmp_path, COMPOSE_FILE="compose.yml;deploy/a.yml", COMPOSE_PATH_SEPARATOR=";")
    assert "user: compose.yaml\n" in config(tmp_path, "-c", "compose.yaml")
    assert "specify a Compose file" in config(tmp_path, MESH_STACK_ISOLATED="1")


@dataclass
class Project:
    lab: Lab
    folder: Path

    def deploy(self, *flags: str, rc: int = 0, stdin: str = "", **env: str) -> str:
        p = subprocess.run([MESHCTL, "-H", f"unix://{self.lab.sock(1)}", "stack", "deploy", "-q", "--resolve-image", "never", *flags, "st"],
                           cwd=self.folder, env=env, input=stdin, capture_output=True, text=True, timeout=60)
        assert p.returncode == rc, p.stdout + p.stderr
        return p.stdout + p.stderr

    def task(self, service: str = "a") -> Any:
        return self.lab.get(1, f"/services/st_{service}")["Spec"]["TaskTemplate"]

    def env(self) -> Any:
        return self.task()["ContainerSpec"]["Env"]


@pytest.fixture
def project(lab: Lab, tmp_path: Path) -> Iterator[Project]:
    yield Project(lab, tmp_path)
    lab.meshctl(1, "stack", "rm", "st", timeout=150)


def test_version_3_passes_over_no_dotenv_unasked(project: Project) -> None:
    write(project.folder, {"compose.yaml": f"version: '3.8'\nservices: {{a: {{{IDLE}, environment: ['P=${{P:-changeme}}']}}}}", ".env": "P=hush"})
    said = project.deploy(rc=1)
    assert "--env-file .env" in said and "--env-file /dev/null" in said and "hush" not in said
    project.deploy("--env-file", "/dev/null")
    assert "using --env-file /dev/null" in project.deploy() and project.env() == ["P=changeme"]
    project.deploy("--env-file", ".env")
    assert project.env() == ["P=hush"] and "RestartPolicy" not in project.task()


def test_a_stack_that_runs_is_asked_once(project: Project) -> None:
    lab, text = project.lab, f"services: {{a: {{{BOX}, env_file: a.env, environment: ['P=${{P:-changeme}}']}}}}"
    write(project.folder, {"compose.yaml": "version: '3.8'\n" + text, "a.env": 'Q="quoted"'})
    project.deploy()
    write(project.folder, {"compose.yaml": text, ".env": "P=hush"})
    before = project.task()
    for flags in "", "--dry-run":
        said = project.deploy(*flags.split(), rc=1)
        assert all(part in said for part in ("of Env.P", "of Env.Q", "after exit status 0", "--read-as swarm", "--read-as compose")), said
        assert "hush" not in said and "quoted" not in said
    project.deploy("--read-as", "swarm")
    assert "using --read-as swarm" in project.deploy() and project.task() == before

    project.deploy("--read-as", "compose")
    assert project.env() == ["P=hush", "Q=quoted"] and project.task()["RestartPolicy"]["Condition"] == "on-failure"
    opened = lab.meshctl(1, "stack", "file", "--format", "json", "st").stdout
    assert json.loads(opened)["Differences"] == []
    lab.meshctl(1, "stack", "edit", "--overwrite", "st", stdin=opened.replace("0s", "1s"))
    assert project.env() == ["P=hush", "Q=quoted"]
    write(project.folder, {".env": "P=next"})
    project.deploy()
    assert project.env() == ["P=next", "Q=quoted"]


def test_a_restart_is_not_the_programs_own_end(project: Project) -> None:
    lab, script = project.lab, "trap 'exit 0' TERM; touch /up; while :; do sleep 1 & wait; done"
    ends = {"a": ["restart"], "b": ["kill", "-s", "TERM"]}
    services = {name: {"image": IMAGE, "entrypoint": ["sh", "-c", script]} for name in ends}
    write(project.folder, {"compose.yaml": json.dumps({"services": {**services, "seed": {"image": IMAGE, "entrypoint": ["true"]}}})})
    project.deploy("--detach")
    wait_for(lambda: [t["Status"]["State"] for t in lab.tasks("st_seed")] == ["complete"], what="the seed to end")

    old = {name: lab.wait_running(f"st_{name}", 1)[0] for name in ends}
    for name, task in old.items():
        lab.exec(task, "sh", "-c", "until test -e /up; do sleep 0.05; done")
        lab.docker(lab.node_number(task), *ends[name], task["Status"]["ContainerStatus"]["ContainerID"])
    for name, task in old.items():
        wait_for(lambda: [t for t in lab.running(f"st_{name}") if t["ID"] != task["ID"]], 20, "the next task")
        assert lab.get(1, f"/tasks/{task['ID']}")["Status"]["Err"] == "a user has stopped its container"
    assert len(lab.tasks("st_seed")) == 1


def test_a_shutdown_is_not_the_programs_own_end(project: Project) -> None:
    """An init system ends with SIGTERM for each process, so also for a task's shim."""
    lab, script = project.lab, "trap 'exit 0' TERM; touch /up; while :; do sleep 1 & wait; done"
    write(project.folder, {"compose.yaml": json.dumps({"services": {name: {"image": IMAGE, "entrypoint": ["sh", "-c", script]} for name in ("a", "b")}})})
    project.deploy("--detach")

    old = {name: lab.wait_running(f"st_{name}", 1)[0] for name in ("a", "b")}
    for name, task in old.items():
        lab.exec(task, "sh", "-c", "until test -e /up; do sleep 0.05; done")
        program = task["Status"]["ContainerStatus"]["PID"]
        shim = int(Path(f"/proc/{program}/stat").read_text().rpartition(")")[2].split()[1])
        assert Path(f"/proc/{shim}/comm").read_text() == "mesh-shim\n"
        for pid in [shim, program] if name == "a" else [program]:
            os.kill(pid, signal.SIGTERM)
    wait_for(lambda: [t["Status"]["State"] for t in lab.tasks("st_b")] == ["complete"], what="an end as in Compose")
    wait_for(lambda: [t for t in lab.running("st_a") if t["ID"] != old["a"]["ID"]], 20, "the next task")
    assert "SIGTERM" in lab.get(1, f"/tasks/{old['a']['ID']}")["Status"]["Err"]


def test_a_followed_stack_is_asked_too(project: Project) -> None:
    lab, repo = project.lab, Repository(project.folder)
    text = f"services: {{a: {{{BOX}, deploy: {{replicas: 0}}, environment: ['P=${{P:-changeme}}']}}}}"
    repo.push({"compose.yaml": text, ".env": "P=hush"})
    lab.docker(1, "stack", "deploy", "-c", str(repo.work / "compose.yaml"), "st")
    assert "stack follow --env MESH_READ_AS=compose st" in lab.meshctl(1, "stack", "follow", str(repo.bare), "st", rc=1).stderr
    assert "hush" not in json.dumps(lab.get(1, "/_mesh/follows/st")) and project.env() == ["P=changeme"]
    lab.meshctl(1, "stack", "follow", "--env", "MESH_READ_AS=compose", "st")
    assert project.env() == ["P=hush"]


def test_a_stack_remembers_its_inputs(project: Project) -> None:
    write(project.folder, {"compose.yaml": f"services: {{a: {{{IDLE}, environment: {{PAY: test, TAG: '${{TAG:-1}}'}}}}, b: {{{IDLE}, profiles: [more]}}}}",
                           "compose.override.yaml": "services: {a: {environment: {PAY: development}}}",
                           "prod.yaml": "services: {a: {environment: {PAY: live}}}"})
    project.deploy("-c", "compose.yaml", "-c", "prod.yaml", "--profile", "more", TAG="2")
    for flags in "-c compose.yaml", "":
        said = project.deploy("--prune", *flags.split())
        assert said.count("is up to date") == 2 and all(part in said for part in ("-c prod.yaml", "--profile more", "--forget TAG")), said
    assert "prod.yaml, which this deploy leaves out" in project.deploy("-c", "compose.yaml", "-c", "compose.override.yaml", rc=1)
    (project.folder / "prod.yaml").unlink()
    assert "prod.yaml, which is missing" in project.deploy(rc=1)
    assert project.env() == ["PAY=live", "TAG=2"]

    assert "Removing service st_b" in project.deploy("--forget", "prod.yaml", "--forget", "TAG", "--profile", "", "--prune")
    assert "note: using" not in project.deploy("-c", "compose.yaml") and project.env() == ["PAY=test", "TAG=1"]


@pytest.mark.parametrize("before", ["", "version: '3.8'\n"], ids=["compose", "swarm"])
def test_a_dotenv_replaces_no_variable_of_the_shell(project: Project, before: str) -> None:
    text = f"services: {{a: {{{BOX}, deploy: {{replicas: 0}}, environment: ['DB=${{DB}}']}}}}"
    write(project.folder, {"compose.yaml": before + text})
    project.deploy(DB="proddb")
    write(project.folder, {"compose.yaml": text})
    assert "is up to date" in project.deploy()
    write(project.folder, {".env": "DB=devdb", "other.env": "DB=otherdb"})
    said = project.deploy(rc=1)
    assert "Set each such variable again" in said and "--forget DB" in said and "devdb" not in said and "proddb" not in said
    assert "is up to date" in project.deploy(DB="proddb")
    project.deploy("--forget", "DB")
    assert "is up to date" in project.deploy() and project.env() == ["DB=devdb"]

    project.deploy(DB="proddb")
    project.deploy("--env-file", "other.env")
    assert project.env() == ["DB=otherdb"]
    project.deploy(DB="proddb")
    assert "--forget DB" in project.deploy(rc=1) and project.env() == ["DB=proddb"]


def test_the_project_name_is_that_of_the_stack(project: Project) -> None:
    def volume() -> Any:
        return project.task()["ContainerSpec"]["Mounts"][0]["Source"]

    lab = project.lab
    text = f"services: {{a: {{{BOX}, deploy: {{replicas: 0}}, volumes: ['db:/db']}}}}\nvolumes: {{db: {{name: 'db-${{COMPOSE_PROJECT_NAME}}'}}}}"
    write(project.folder, {"compose.yaml": "version: '3.8'\n" + text})
    project.deploy()
    write(project.folder, {"compose.yaml": text})
    said = project.deploy(rc=1)
    assert "A volume with a new name starts empty" in said and "--read-as swarm" in said
    project.deploy("--read-as", "swarm")
    assert volume() == "db-"

    write(project.folder, {".env": "COMPOSE_PROJECT_NAME=shared"})
    assert "A volume with a new name starts empty" in project.deploy("--read-as", "compose") and volume() == "db-st"
    assert "is up to date" in project.deploy(COMPOSE_PROJECT_NAME="shell")
    assert "--forget" not in project.deploy()
    opened = lab.meshctl(1, "stack", "file", "--format", "json", "st").stdout
    lab.meshctl(1, "stack", "edit", "st", stdin=opened.replace("db-$", "new-$"))
    assert volume() == "new-st"


def test_config_takes_the_project_name(tmp_path: Path) -> None:
    write(tmp_path, {"compose.yaml": "services: {s: {image: a, user: 'u-${COMPOSE_PROJECT_NAME}'}}", ".env": "COMPOSE_PROJECT_NAME=shared"})
    assert "user: u-st\n" in config(tmp_path, "st", COMPOSE_PROJECT_NAME="shell")
    assert "user: u-shell\n" in config(tmp_path, COMPOSE_PROJECT_NAME="shell")
    assert "stack config STACK" in config(tmp_path) and "user:" not in config(tmp_path)
    assert "user: u-\n" in config(tmp_path, "--read-as", "swarm", "st")


def test_a_piped_file_drops_no_other_unasked(project: Project) -> None:
    lab, text = project.lab, f"services: {{a: {{{IDLE}, environment: {{PAY: test}}}}}}"
    write(project.folder, {"compose.yaml": text, "prod.yaml": "services: {a: {environment: {PAY: live}}}"})
    files = "-c", "compose.yaml", "-c", "prod.yaml"
    project.deploy(*files)
    assert "--forget prod.yaml" in project.deploy("-c", "-", stdin=text, rc=1)
    assert "--forget prod.yaml" in lab.meshctl(1, "stack", "deploy", "-c", "-", "st", stdin=text, rc=1).stderr  # from another directory
    project.deploy("-c", "-", "--dry-run", stdin=text, MESH_STACK_ISOLATED="1")
    opened = lab.meshctl(1, "stack", "file", "--format", "json", "st").stdout
    lab.meshctl(1, "stack", "edit", "st", stdin=opened.replace("0s", "1s"))
    for _ in range(2):
        project.deploy("-c", "-", "-c", "prod.yaml", stdin=text)

    merged = config(project.folder, *files)
    assert "is up to date" in project.deploy("-c", "-", "--forget", "prod.yaml", stdin=merged)
    assert "is up to date" in project.deploy("-c", "-", stdin=merged) and project.env() == ["PAY=live"]
    for _ in range(2):
        project.deploy("-c", "compose.yaml", "-c", "-", stdin=merged)


def test_an_undone_release_gives_no_inputs(project: Project) -> None:
    lab = project.lab
    write(project.folder, {"compose.yaml": f"services: {{a: {{{IDLE}, environment: {{TAG: '${{TAG}}'}}}}}}",
                           "bad.yml": "services: {a: {environment: {BAD: 'yes'}}}"})
    project.deploy("--detach=false", TAG="1")
    lab.meshctl(1, "service", "update", "-q", "--env-add", "HAND=1", "st_a")
    project.deploy("--detach=false", "-c", "compose.yaml", "-c", "bad.yml", TAG="2")
    lab.meshctl(1, "stack", "rollback", "st")
    assert not lab.get(1, "/_mesh/stacks/st")["Releases"][0]["HasSource"]
    said = project.deploy()
    assert "bad.yml" not in said and "TAG that release 1 had" in said and project.env() == ["TAG=1"]


def test_a_seed_runs_once_and_a_job_when_asked(project: Project) -> None:
    def states(service: str) -> list[str]:
        return [t["Status"]["State"] for t in lab.tasks(service)]

    lab = project.lab
    write(project.folder, {"compose.yaml": f"""
services: {{seed: {{{BOX}, command: "true"}}}}
jobs:
  wipe: {{{BOX}, command: "true", triggers: {{manual: true}}}}
  report: {{{BOX}, command: "true", triggers: {{schedule: ["0 3 29 2 *"]}}}}
"""})
    project.deploy()
    wait_for(lambda: states("st_seed") == ["complete"], what="the end of the seed")
    wait_for(lambda: lab.get(1, "/services/st_report")["JobStatus"].get("NextExecution"), what="the time of the report")
    assert states("st_wipe") == [] and "by hand" in lab.meshctl(1, "why", "st_wipe").stdout
    lab.meshctl(1, "service", "update", "-q", "--env-add", "A=1", "st_wipe")
    assert states("st_wipe") == []
    lab.meshctl(1, "service", "update", "-q", "--force", "st_wipe")
    assert states("st_wipe") == states("st_seed") == ["complete"]


@pytest.mark.parametrize("before, status", [("false", 0), ("sleep 1000", 1)], ids=["failing", "serving"])
def test_an_end_with_0_mends_a_failing_command_and_fails_for_a_server(project: Project, before: str, status: int) -> None:
    write(project.folder, {"compose.yaml": f"services: {{seed: {{{BOX}, command: '{before}'}}}}"})
    project.deploy()
    wait_for(lambda: [t for t in project.lab.tasks("st_seed") if t["Status"]["State"] == ("running" if status else "failed")], what="the first task")

    write(project.folder, {"compose.yaml": f"services: {{seed: {{{BOX}, command: 'true'}}}}"})
    project.deploy("--detach=false", rc=status)


def test_a_service_can_do_without_its_short_name(project: Project) -> None:
    lab = project.lab
    write(project.folder, {"compose.yaml": f"services: {{app: {{{BOX}, networks: {{default: {{aliases: [www], use_service_name_alias: false}}}}}}}}"})
    project.deploy()
    task = lab.wait_running("st_app", 1)[0]
    wait_for(lambda: lab.exec(task, "wget", "-qO-", "http://www:8000/", rc=None).returncode == 0, what="the alias")
    assert "bad address" in lab.exec(task, "wget", "-qO-", "http://app:8000/", rc=1).stderr
