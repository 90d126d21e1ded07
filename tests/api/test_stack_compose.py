# SPDX-License-Identifier: GPL-2.0-or-later
"""Files that were written for Compose do what they say, and a service that exists stays as it is."""
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, Lab, run, wait_for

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


def test_version_3_reads_dotenv_by_flag_and_names_it_without(tmp_path: Path) -> None:
    advice = ".env is not read, but sets TAG: add --env-file .env"
    (tmp_path / "s.yml").write_text("version: '3'\nservices: {s: {image: 'a:${TAG:-1}'}}")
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
    (tmp_path / "s.yml").write_text("version: '3'\nservices: {s: {image: 'a:${TAG:?}'}}")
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


def deploy_file(lab: Lab, file: Path, *flags: str, rc: int = 0) -> str:
    p = lab.meshctl(1, "stack", "deploy", "-q", "--detach=false", *flags, "-c", str(file), "st", rc=rc)
    return str(p.stdout + p.stderr)


def container_spec(lab: Lab, service: str) -> Any:
    return lab.get(1, f"/services/{service}")["Spec"]["TaskTemplate"]["ContainerSpec"]


def test_forms_of_official_files_run(lab: Lab, file: Path) -> None:
    file.write_text(f"""
services:
  search.node:
    <<: {{{BOX}, pull_policy: never, networks: [meet.net], deploy: {{replicas: 3}}}}
    environment: {{FORMAT: "{{{{ year }}}}"}}
    healthcheck: {{test: "wget -qO- http://search.node:8000/", interval: 1s}}
  app: {{{BOX}, networks: [meet.net], depends_on: {{search.node: {{condition: service_healthy}}}}}}
  side.car: {{{BOX}, command: sleep 999, network_mode: "service:app"}}
networks: {{meet.net: {{}}}}
""")
    deploy_file(lab, file)
    for task in lab.wait_running("st_search-node", 3):
        assert lab.exec(task, "sh", "-c", "echo $FORMAT").stdout == "{{ year }}\n"
    app = lab.running("st_app")[0]
    wait_for(lambda: lab.exec(app, "wget", "-qO-", "http://search.node:8000/", rc=None).returncode == 0, what="the name with a dot")
    assert deploy_file(lab, file, "--dry-run").count("is up to date") == 3


def test_the_advice_of_a_refusal_works(lab: Lab, file: Path) -> None:
    idle = "pull_policy: never, deploy: {replicas: 0}"
    file.write_text(f"services: {{a: {{image: st-own, build: ., {idle}}}, b: {{image: st-own, {idle}}}}}")
    assert deploy_file(lab, file, rc=1).count("has no image st-own: meshctl stack deploy --build") == 2
    assert "Would build image st-own" in deploy_file(lab, file, "--build", "--dry-run")
    lab.meshctl(1, "tag", IMAGE, "st-own")
    deploy_file(lab, file)
    lab.meshctl(1, "rmi", "st-own")
    assert "@sha256:" in container_spec(lab, "st_b")["Image"] and deploy_file(lab, file).count("is up to date") == 2

    text = f"services: {{c: {{{BOX}, networks: [six]}}}}\nnetworks: {{six: {{ipam: {{config: [{{subnet: 'fd00:9::/64'}}]}}}}}}"
    file.write_text(text)
    assert "(enable_ipv6: true)" in deploy_file(lab, file, "--dry-run", rc=1)
    file.write_text(text.replace("ipam", "enable_ipv6: true, ipam"))
    deploy_file(lab, file, "--dry-run")


def test_a_service_keeps_the_words_with_which_it_runs(lab: Lab, file: Path) -> None:
    service = f"{{{BOX}, command: 'get /?a&b', deploy: {{replicas: 0}}}}"
    file.write_text(f"services: {{a: {service}}}")
    deploy_file(lab, file)
    file.write_text(f"name: shop\nservices: {{a: {service}, b: {service}}}")
    assert "services.a.command keeps the words" in deploy_file(lab, file)
    assert [container_spec(lab, name)["Args"] for name in ("st_a", "st_b")] == [["get", "/?a&b"], ["get", "/?a"]]


def test_a_stack_remembers_its_env_file(lab: Lab, file: Path, tmp_path: Path) -> None:
    file.write_text(f"services: {{a: {{{BOX}, environment: ['P=${{P:-default}}'], deploy: {{replicas: 0}}}}}}")
    (tmp_path / "vars").write_text("P=first")
    assert "note:" not in deploy_file(lab, file, "--env-file", str(tmp_path / "vars"))
    opened = lab.meshctl(1, "stack", "file", "--format", "json", "st").stdout
    lab.meshctl(1, "stack", "edit", "st", stdin=opened.replace("0s", "1s"))
    assert f"using --env-file {tmp_path}/vars, as release 2 did" in deploy_file(lab, file)
    assert container_spec(lab, "st_a")["Env"] == ["P=first"]

    (tmp_path / "checkout").mkdir()
    other = Path(shutil.copy(file, tmp_path / "checkout"))
    assert "checkout/vars, which is missing" in deploy_file(lab, other, rc=1)
    (other.parent / "vars").write_text("P=second")
    deploy_file(lab, other)
    assert container_spec(lab, "st_a")["Env"] == ["P=second"]

    deploy_file(lab, file, "--env-file", "/dev/null")
    assert "note:" not in deploy_file(lab, file) and container_spec(lab, "st_a")["Env"] == ["P=default"]
    lab.meshctl(1, "stack", "rollback", "-q", "st")
    assert "using --env-file" in deploy_file(lab, file)


def test_with_files_is_advised_and_remembered(lab: Lab, file: Path, tmp_path: Path) -> None:
    (conf := tmp_path / "conf.d").mkdir()
    for name in "tracked", "new":
        (conf / name).write_text(name)
    run("git", "-C", tmp_path, "init", "-q")
    run("git", "-C", tmp_path, "add", "conf.d/tracked")
    file.write_text(f"services: {{a: {{{BOX}, volumes: ['./conf.d:/conf.d:ro'], deploy: {{replicas: 0}}}}}}")
    assert f"must have {conf}. To send such files with the release, add --with-files" in deploy_file(lab, file)
    said = deploy_file(lab, file, "--with-files")
    assert f"{conf}/new is not sent" in said and "tracked is" not in said
    said = deploy_file(lab, file)
    assert "using --with-files" in said and "is up to date" in said
    assert "note:" not in deploy_file(lab, file, "--with-files=false") and container_spec(lab, "st_a")["Mounts"]
    assert "using --with-files" not in deploy_file(lab, file)

    file.write_text(f"services: {{b: {{{BOX}, volumes: [{{type: bind, source: ./absent, target: /a, read_only: true}}]}}}}")
    lab.meshctl(1, "stack", "deploy", "-c", str(file), "st")
    wait_for(lambda: "--with-files" in lab.meshctl(1, "why", "st_b", rc=None).stdout, what="the advice of why")


def test_nodes_get_a_pulled_image_from_the_manager(lab: Lab, file: Path, tmp_path: Path) -> None:
    image = lab.registry(1, tmp_path, "never:1")
    file.write_text(f"services: {{a: {{image: '{image}', stop_grace_period: 0s, pull_policy: never, deploy: {{mode: global}}}}}}")
    assert f"meshctl pull {image}," in deploy_file(lab, file, rc=1)
    lab.meshctl(1, "pull", image)
    deploy_file(lab, file)
    lab.wait_running("st_a", 3)
