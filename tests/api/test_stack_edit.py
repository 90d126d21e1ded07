# SPDX-License-Identifier: GPL-2.0-or-later
"""stack file and stack edit. The services have no tasks, since only their specs matter."""
import base64
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, IMAGE2

MAIN = """# The shop.
services:
  web:
    image: mesh-demo:${TAG}
    env_file: web.env
    secrets: [key]
    configs: [page]
    volumes: ["./:/here"]
    deploy: {replicas: 0}
  worker:
    image: mesh-demo:1
    environment: [LEVEL=quiet]
    deploy: {replicas: 0}
secrets:
  key: {file: key.txt}
configs:
  page: {file: page.txt}
"""
MORE = "services: {worker: {user: nobody}}\n"
RICH = f"""version: "3.9"
services:
  web:
    image: {IMAGE}
    entrypoint: [/bin/sh, -c]
    command: ["echo 'a b' $$HOME # {'long ' * 30}", ""]
    environment: {{LEVEL: quiet, LINES: "a\\nb", EMPTY: "", SURE: "yes"}}
    user: "10"
    working_dir: /tmp
    extra_hosts: ["db:10.0.0.1"]
    ulimits: {{nofile: {{soft: 100, hard: 200}}}}
    sysctls: {{net.core.somaxconn: 99}}
    cap_add: [NET_ADMIN]
    stop_grace_period: 0s
    healthcheck: {{test: "true", interval: 1500ms}}
    ports: ["8471:80/udp", {{target: 81, mode: host}}]
    networks: {{inner: {{aliases: [rear]}}, default: }}
    volumes: ["rows:/rows:ro", "other:/other", {{type: tmpfs, target: /t, tmpfs: {{size: 1000000}}}}]
    secrets: [{{source: key, target: k, mode: 0400}}]
    deploy:
      replicas: 0
      labels: {{a.b: "1"}}
      update_config: {{parallelism: 0, max_failure_ratio: 0.1}}
      restart_policy: {{condition: on-failure, delay: 0s}}
      placement: {{constraints: [node.role == manager], preferences: [{{spread: node.labels.zone}}]}}
      resources:
        limits: {{cpus: "0.5", memory: 64M}}
        reservations: {{generic_resources: [{{discrete_resource_spec: {{kind: gpu, value: 1}}}}]}}
networks:
  inner: {{internal: true, ipam: {{config: [{{subnet: 10.77.0.0/24}}]}}}}
volumes:
  rows:
  other: {{external: true, name: rows}}
secrets:
  key: {{file: key.txt}}
"""


class Stack:
    def __init__(self, lab: Any, folder: Path) -> None:
        self.lab, self.folder = lab, folder
        for name, text in {"a.yml": MAIN, "b.yml": MORE, "rich.yml": RICH, "vars": "TAG=1\n", "web.env": "COLOUR=red\n", "key.txt": "hunter2", "page.txt": "hello"}.items():
            (folder / name).write_text(text)

    def deploy(self) -> None:
        self.lab.meshctl(1, "stack", "deploy", "-c", f"{self.folder}/a.yml", "-c", f"{self.folder}/b.yml", "--env-file", f"{self.folder}/vars", "ed")

    def file(self, *args: str) -> Any:
        return self.lab.meshctl(1, "stack", "file", "ed", *args, rc=None)

    def edit(self, old: str, new: str, *flags: str, opened: str = "") -> Any:
        text = opened or self.file("--format", "json").stdout
        assert old in text
        return self.lab.meshctl(1, "stack", "edit", "-d", *flags, "ed", stdin=text.replace(old, new), rc=1 if opened else 0)

    def spec(self, key: str) -> Any:
        return self.lab.get(1, f"/services/ed_{key}")["Spec"]

    def container(self, key: str) -> Any:
        return self.spec(key)["TaskTemplate"]["ContainerSpec"]


@pytest.fixture
def s(lab: Any, tmp_path: Path) -> Iterator[Stack]:
    yield Stack(lab, tmp_path)
    lab.meshctl(1, "stack", "rm", "ed", rc=None)


def test_stack_file_prints_what_was_written(s: Stack) -> None:
    assert "nothing found" in s.file().stderr
    s.deploy()
    printed = s.file()
    assert (printed.stdout, printed.stderr) == (f"--- # {s.folder}/a.yml\n{MAIN}--- # {s.folder}/b.yml\n{MORE}", "")
    assert s.file("web.env").stdout == "COLOUR=red\n"
    assert "not one of the kept files" in s.file("key.txt").stderr and "hunter2" not in s.file("--format", "json").stdout
    s.edit("# The shop.", "# Ours.")
    assert s.file("a.yml").stdout == MAIN.replace("The shop", "Ours") and s.file("a.yml", "--release", "1").stdout == MAIN
    assert "no release 9" in s.file("--release", "9").stderr
    assert "COLOUR=red" in s.file("--running").stdout


def test_an_edit_changes_only_what_was_edited(s: Stack) -> None:
    s.deploy()
    (s.folder / "key.txt").write_text("second")
    s.deploy()
    s.lab.meshctl(1, "service", "update", "-d", "--env-add", "BY=hand", "--no-resolve-image", "--image", IMAGE2, "--force", "ed_worker")
    web, worker = s.spec("web"), s.spec("worker")
    s.edit("quiet", "loud")
    worker["TaskTemplate"]["ContainerSpec"]["Env"] = ["LEVEL=loud", "BY=hand"]
    assert (s.spec("web"), s.spec("worker")) == (web, worker)
    [warning] = s.file().stderr.splitlines()
    assert "ed_worker differs" in warning and "Env.BY" in warning

    for old, new in ('"TAG":"1"', '"TAG":"2"'), ("COLOUR=red", "COLOUR=blue"), ("hello", "bye"), ("bye", "again"):
        s.edit(old, new)
    now = s.container("web")
    assert now["Image"].startswith(IMAGE2) and now["Env"] == ["COLOUR=blue"] and now["Secrets"][0]["SecretName"] == "ed_key.2"
    assert base64.b64decode(s.lab.get(1, f"/configs/{now['Configs'][0]['ConfigID']}")["Spec"]["Data"]) == b"again"

    s.edit("", "", "--overwrite")
    assert s.container("worker")["Env"] == ["LEVEL=loud"] and s.container("worker")["Image"].startswith(IMAGE)
    assert s.container("web") == now and s.file().stderr == ""


def test_the_contents_of_secrets_are_not_kept(s: Stack) -> None:
    def secrets() -> list[str]:
        return sorted(one["SecretName"] for one in s.container("web")["Secrets"])

    main = f"include: [part.yml]\nservices: {{web: {{image: '{IMAGE}', secrets: [a, b], deploy: {{replicas: 0}}}}}}\nsecrets: {{a: {{content: hunter2}}}}\n"
    (s.folder / "main.yml").write_text("\ufeff" + main)
    (s.folder / "part.yml").write_text("secrets: {b: {content: hunter3}}\n")
    s.lab.meshctl(1, "stack", "deploy", "-c", f"{s.folder}/main.yml", "ed")
    assert "hunter" not in json.dumps(s.lab.get(1, "/_mesh/stacks/ed/source"))
    assert s.file().stdout == main.replace("hunter2", '"(hidden)"')

    (s.folder / "main.yml").write_text(s.file().stdout)
    s.lab.meshctl(1, "stack", "deploy", "-c", f"{s.folder}/main.yml", "ed")
    s.edit("replicas: 0", "replicas: 0, labels: [a=b]", "--overwrite")
    assert secrets() == ["ed_a", "ed_b"]
    s.edit(r'a: {content: \"(hidden)\"', "a: {content: hunter4")
    assert secrets() == ["ed_a.2", "ed_b"] and "hunter" not in s.file("--format", "json").stdout

    # This release is as version 0.5.0 has made it.
    (s.folder / "part.yml").unlink()
    s.lab.meshctl(1, "secret", "create", "ed_c", "-", stdin="hunter7")
    config = "secrets: {z: {content: open}}"
    s.lab.meshctl(1, "config", "create", "looks-like-a-stack", "-", stdin=config)
    main = f"include: [/part.yml, /wide.yml]\nservices: {{web: {{image: '{IMAGE}', secrets: [a, b], deploy: {{replicas: 0}}}}}}\nsecrets:\n  a: {{content: hunter5}}\n"
    old = {"Files": [{"Name": "old.yml", "Text": "\ufeff" + main.replace("\n  ", "\r\n\xa0\xa0")}], "Folder": "/", "Variables": {},
           "Read": {"/part.yml": "secrets: {b: {content: hunter6}}", "/config": config},
           "Binary": {"/wide.yml": base64.b64encode("secrets: {c: {content: hunter7}}".encode("utf-16")).decode()}}
    assert s.lab.raw(1, "POST", "/_mesh/stacks/ed/releases", {"Steps": [{"Kind": "service", "Action": "keep", "Name": "ed_web"}], "Source": old})[0] == 201
    shown = s.lab.get(1, "/_mesh/stacks/ed/source")
    assert shown["Files"][0]["Text"] == s.file().stdout == main.replace("hunter5", '"(hidden)"')
    assert shown["Read"] == {"/part.yml": 'secrets: {b: {content: "(hidden)"}}', "/config": config}
    assert base64.b64decode(shown["Binary"]["/wide.yml"]) == b'secrets: {c: {content: "(hidden)"}}'

    number = s.lab.get(1, "/_mesh/stacks/ed/status")["Number"]
    s.edit("replicas: 0", "replicas: 0, labels: [c=d]")
    assert secrets() == ["ed_a.2", "ed_b"] and s.spec("web")["Labels"]["c"] == "d"
    s.lab.meshctl(1, "stack", "rollback", "--to", str(number), "ed")
    assert "c" not in s.spec("web")["Labels"] and s.lab.get(1, "/_mesh/stacks/ed/source") == shown


def test_an_edit_is_refused_if_the_stack_has_changed(s: Stack) -> None:
    s.deploy()
    opened = s.file("--format", "json").stdout
    for old, new, said in ("web.env\\n", "vars\\n", "reads no files"), ('"Files"', '"Other"', "must be the output"), ("environment", "surroundings", "a.yml:12"):
        assert said in s.edit(old, new, opened=opened).stderr
    s.lab.docker(1, "service", "update", "-d", "--label-add", "by=hand", "ed_web")
    refused = s.edit("quiet", "loud", opened=opened)
    assert "has changed since" in refused.stderr
    assert s.container("worker")["Env"] == ["LEVEL=quiet"]


def test_a_stack_from_dockers_client_loses_nothing_by_an_edit(s: Stack) -> None:
    s.lab.docker(1, "stack", "deploy", "-c", f"{s.folder}/rich.yml", "ed")
    printed = s.file()
    assert printed.stdout.startswith("# Written from") and printed.stderr == ""
    s.lab.meshctl(1, "service", "update", "-d", "--mount-add", "type=bind,src=/tmp,dst=/b,bind-nonrecursive", "--publish-add", "127.0.0.1:8472:82", "ed_web")
    assert "Mounts" in s.file().stderr, "a file cannot say this"
    want = json.dumps(s.spec("web"))
    for old, new in ("quiet", "loud"), ("rear", "back"):
        s.edit(old, new)
        want = want.replace(old, new)
        assert s.spec("web") == json.loads(want)

    s.lab.docker(1, "stack", "deploy", "-c", "-", "ed", stdin=f"version: '3.9'\nservices: {{web: {{image: '{IMAGE2}', environment: [LEVEL=loud], deploy: {{replicas: 0}}}}}}")
    assert "ed_web differs" in s.file().stderr, "the kept file is stale now"
    want = json.dumps(s.spec("web"))
    s.edit("loud", "calm")
    assert s.spec("web") == json.loads(want.replace("loud", "calm"))
