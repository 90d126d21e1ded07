# SPDX-License-Identifier: GPL-2.0-or-later
"""Files that were written for Compose do what they say, and a service that exists stays as it is."""
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from meshlab import IMAGE, MESHCTL, Lab, wait_for

BOX = f"image: '{IMAGE}', stop_grace_period: 0s"


def config(folder: Path, *flags: str, **env: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([MESHCTL, "stack", "config", "-c", "s.yml", *flags], cwd=folder, env=env, capture_output=True, text=True, timeout=20)


def test_a_value_that_loses_a_dollar_causes_a_warning(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("A='k7$Qm2'\nG=k7$Qm2-x\nH=\"$Qm2abc\"\nB=$A${C:-}$$\n")
    (tmp_path / "part.yml").write_text(plain := "services: {s: {image: a, environment: {G: $G}}}")
    for text, flags in (plain, "--env-file .env"), ("include: [part.yml]", ""), ("services: {s: {image: a, env_file: [{path: .env}]}}", ""):
        (tmp_path / "s.yml").write_text(text)
        p = config(tmp_path, *flags.split())
        assert "k7-x" in p.stdout and "Qm2" not in p.stderr and p.stderr.count("single quotes") == 2, text
        assert ".env:2: the value of G loses" in p.stderr and ".env:3: the value of H loses" in p.stderr


def test_dotenv_is_read_by_flag_and_named_without(tmp_path: Path) -> None:
    advice = ".env is not read, but sets TAG: add --env-file .env"
    (tmp_path / "s.yml").write_text("services: {s: {image: 'a:${TAG:-1}'}}")
    (tmp_path / ".env").write_text("export TAG='2' # the newest\nOTHER=x\n")
    for p, image, said in [(config(tmp_path), "a:1", f"warning: {advice}\n"), (config(tmp_path, "--env-file", ".env"), "a:2", ""),
                           (config(tmp_path, "--env-file", ".env", TAG="3"), "a:3", ""), (config(tmp_path, TAG="3"), "a:3", ""),
                           (config(tmp_path, "--env-file", "/dev/null"), "a:1", "")]:
        assert image in p.stdout and p.stderr == said
    (tmp_path / ".env").write_text("TAG=1\nno variable\n")
    assert config(tmp_path).stderr == ""
    assert config(tmp_path, "--env-file", ".env").stderr == ".env:2: the line must have the form NAME=value\n"
    (tmp_path / ".env").write_text("no variable\nTAG=2\n")
    assert advice in config(tmp_path).stderr
    (tmp_path / "s.yml").write_text("services: {s: {image: 'a:${TAG:?}'}}")
    assert advice in config(tmp_path).stderr


def test_profile_flag_goes_before_the_variable(tmp_path: Path) -> None:
    (tmp_path / "s.yml").write_text("services: {s: {image: one, profiles: [a]}, t: {image: two, profiles: [b]}}")
    out = config(tmp_path, "--profile", "b", COMPOSE_PROFILES="a").stdout
    assert "two" in out and "one" not in out


@pytest.fixture
def file(lab: Lab, tmp_path: Path) -> Iterator[Path]:
    yield tmp_path / "s.yml"
    lab.meshctl(1, "stack", "rm", "st", timeout=150)


def test_compose_file_runs_and_deploys_again_unchanged(lab: Lab, file: Path) -> None:
    file.write_text(f"""
version: "2.4"
services:
  setup: {{{BOX}, command: sh -c "echo made > /data/row", volumes: ["./data:/data"], restart: "no"}}
  web: {{{BOX}, container_name: Front, depends_on: {{setup: {{condition: service_completed_successfully}}}}}}
  side: {{{BOX}, command: sleep 999, network_mode: "service:web"}}
networks: {{default: {{driver: bridge}}}}
""")
    lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", str(file), "st")
    assert (file.parent / "data/row").read_text() == "made\n"
    side = lab.running("st_side")[0]
    for host in ("127.0.0.1", "Front"):
        wait_for(lambda: lab.exec(side, "wget", "-qO-", f"http://{host}:8000/", rc=None).returncode == 0, what=host)
    again = lab.meshctl(1, "stack", "deploy", "--dry-run", "-c", str(file), "st")
    assert again.stdout.count("is up to date") == 3 and not again.stderr


def test_a_service_that_exists_stays_as_it_is(lab: Lab, file: Path) -> None:
    idle = f"{BOX}, deploy: {{replicas: 0}}"
    file.write_text(f"version: '3.8'\nservices: {{a: {{{idle}, container_name: front}}, b: {{{idle}, restart: 'no'}}, c: {{{idle}, network_mode: host}}}}")
    lab.docker(1, "stack", "deploy", "-c", str(file), "st")
    deploy = ("stack", "deploy", "--detach=false", "-c", str(file), "st")
    text, kept = file.read_text(), lab.meshctl(1, *deploy)
    assert kept.stdout.count("is up to date") == 3
    lines = {"container_name: front": "networks: {default: {aliases: [front]}}", "network_mode: host": "networks: [host]",
             "deploy: {replicas: 0}, restart: 'no'": "deploy: {restart_policy: {condition: none}}"}
    advised = text + "\nnetworks: {host: {external: true}}"
    for old, line in lines.items():
        assert line in kept.stderr
        advised = advised.replace(old, line.replace("deploy: {", "deploy: {replicas: 0, "))
    file.write_text(advised)
    assert lab.meshctl(1, *deploy).stdout.count("Updating service") == 3
    file.write_text(text)  # the keys now say what the services have
    again = lab.meshctl(1, *deploy)
    assert again.stdout.count("is up to date") == 3 and "warning" not in again.stderr


def test_a_bridge_that_a_failed_deploy_left_is_named(lab: Lab, file: Path) -> None:
    file.write_text(f"version: '3.8'\nservices: {{a: {{{BOX}}}}}\nnetworks: {{default: {{driver: bridge}}}}")
    lab.docker(1, "stack", "deploy", "-c", str(file), "st", rc=1)
    assert "meshctl network rm st_default" in lab.meshctl(1, "stack", "deploy", "-c", str(file), "st", rc=1).stderr
    lab.meshctl(1, "network", "rm", "st_default")
    lab.meshctl(1, "stack", "deploy", "--dry-run", "-c", str(file), "st")
