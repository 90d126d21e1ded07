# SPDX-License-Identifier: GPL-2.0-or-later
"""stack run; stats, cp and logs of services and stacks; the logs of a failed release; a deploy's warnings and progress."""
import json
import os
import pty
import subprocess
import termios
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, Lab, wait_for

QUICK: dict[str, Any] = {"update_config": {"monitor": "1ms"}}


def service(node: str = "", labels: dict[str, str] | None = None, replicas: int = 1, **keys: Any) -> dict[str, Any]:
    placement = {"constraints": [f"node.hostname=={node}"] if node else []}
    return {"image": IMAGE, "stop_grace_period": "0s", "deploy": {**QUICK, "replicas": replicas, "labels": labels or {}, "placement": placement}, **keys}


def deploy(lab: Lab, services: dict[str, Any], *flags: str, rc: int = 0, **top: Any) -> Any:
    file = json.dumps({"version": "3.8", "services": services, **top}, indent=1)
    return lab.meshctl(1, "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", "-", *flags, "s", stdin=file, rc=rc)


def run(lab: Lab, key: str, script: str, *flags: str, rc: int = 0, stdin: str = "") -> Any:
    return lab.meshctl(1, "stack", "run", *flags, "s", key, "--", "sh", "-c", script, stdin=stdin, rc=rc)


def begin(lab: Lab, key: str, script: str) -> Any:
    """Returns meshctl when the script has printed its first line."""
    client = lab.spawn(None, MESHCTL, "stack", "run", "s", key, "--", "sh", "-c", script, env=lab.node(1).client_env(),
                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert client.stdout.readline() == "begun\n", client.stderr.read()
    return client


def runs(lab: Lab) -> list[Any]:
    return [s for s in lab.get(1, "/services") if "-run-" in s["Spec"]["Name"]]


def containers(lab: Lab, word: str) -> list[str]:
    return [c["Names"][0] for k in lab.nodes for c in lab.get(k, "/containers/json?all=1") if word in c["Names"][0]]


def wait_gone(lab: Lab) -> None:
    wait_for(lambda: not runs(lab) and not containers(lab, "-run-"), 20, "the runs to be removed")


def test_a_run_is_like_its_service(lab: Lab) -> None:
    def services(node: str, replicas: int) -> dict[str, Any]:
        api = service(node, {"mesh.allow.to": "db"}, replicas, environment=["WHO={{.Service.Name}}", "B=1"], secrets=["key"], volumes=["rows:/data", "/own"])
        return {"api": api, "db": service(labels={"mesh.allow.from": "api"}), "other": service()}

    top: dict[str, Any] = {"secrets": {"key": {"content": "word"}}, "volumes": {"rows": {}}}
    said = deploy(lab, services("n3", 1), **top).stdout
    assert "Service s_api converged" in said and not any(s["ID"] in said for s in lab.get(1, "/services")), said
    lab.meshctl(1, "exec", "s_api", "sh", "-c", "echo first >/own/a")

    script = "echo $WHO $B $(cat /run/secrets/key /own/a -); echo second >/data/b; echo aside >&2; exit 7"
    done = run(lab, "api", script, "-e", "B=2", stdin="input", rc=7)
    assert (done.stdout, done.stderr) == ("s_api 2 wordfirst input\n", "aside\n")
    assert lab.meshctl(1, "exec", "s_api", "cat", "/data/b").stdout == "second\n"

    calls = "for to in $TO; do timeout 1 wget -qO/dev/null http://$to:8000/ && echo $to; done; true"
    assert run(lab, "api", calls, "-e", "TO=db other").stdout == "db\n"
    assert run(lab, "other", calls, "-e", "TO=db other").stdout == "other\n"

    # Only the volume says where the data is now.
    deploy(lab, services("", 0), **top)
    assert [run(lab, "api", "cat /own/a /data/b").stdout for _ in range(2)] == ["first\nsecond\n"] * 2
    wait_gone(lab)
    assert "-run-" not in json.dumps(lab.get(1, "/_mesh/volumes"))


def test_a_run_outlasts_a_deploy_but_not_its_client(lab: Lab) -> None:
    def services(version: int) -> dict[str, Any]:
        return {"web": service(environment=[f"V={version}"], hostname="front", ports=["8080:8000"], networks={"default": {"aliases": ["www"]}})}

    deploy(lab, services(1))
    client = begin(lab, "web", "echo begun; read word; echo $word $V")
    [job] = runs(lab)
    template = job["Spec"]["TaskTemplate"]
    assert not job["Endpoint"].get("Ports") and not template["Networks"][0].get("Aliases") and "Hostname" not in template["ContainerSpec"]
    assert "can only be removed" in lab.meshctl(1, "service", "update", "-d", "--force", job["ID"], rc=1).stderr

    assert "-run-" not in deploy(lab, services(2), "--prune").stdout
    assert "-run-" not in json.dumps([lab.get(1, "/_mesh/stacks/s"), lab.get(1, "/_mesh/stacks/s/plan")])
    assert client.communicate("still\n", timeout=30) == ("still 1\n", "") and client.returncode == 0
    wait_gone(lab)

    client = begin(lab, "web", "echo begun; sleep 1000")
    client.kill()
    wait_gone(lab)

    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (33, 99))
    script = "until stty size | grep -q '33 99'; do sleep 0.1; done; exit 3"
    client = lab.spawn(None, MESHCTL, "stack", "run", "s", "web", "sh", "-c", script, env=lab.node(1).client_env(), stdin=theirs, stdout=theirs)
    assert client.wait(30) == 3
    os.close(ours)
    os.close(theirs)

    assert "has no service nope" in run(lab, "nope", "true", rc=125).stderr
    assert "nope" in lab.meshctl(1, "stack", "run", "--entrypoint", "/nope", "s", "web", stdin="", rc=125).stderr
    for body in {"Image": "other"}, {"Mounts": [{"Type": "tmpfs", "Target": "/x"}]}, {"Nonsense": 1}:
        assert lab.raw(1, "POST", "/_mesh/stacks/s/services/web/run", body)[0] == 400
    assert lab.raw(1, "POST", "/_mesh/stacks/t/services/s_web/run", {})[0] == 404
    assert lab.raw(1, "DELETE", f"/_mesh/stacks/s/runs/{lab.get(1, '/services/s_web')['ID']}")[0] == 404
    assert "only meshctl stack run" in lab.meshctl(1, "service", "create", "-d", "--label", "meshd.run.of=s_web", IMAGE, rc=1).stderr
    wait_gone(lab)


@pytest.mark.long
def test_a_run_is_not_repeated_and_its_lease_ends(fresh_lab: Any) -> None:
    lab = fresh_lab()
    deploy(lab, {"web": service(replicas=0)})
    lab.meshctl(1, "node", "update", "--availability", "pause", "n1")
    assert lab.raw(1, "POST", "/_mesh/stacks/s/services/web/run", {})[0] == 201
    [unclaimed] = runs(lab)

    client = begin(lab, "web", "echo begun; sleep 1000")
    [job] = [s for s in runs(lab) if s["ID"] != unclaimed["ID"]]
    [task] = lab.tasks(job["ID"])
    lab.verb("cut", lab.node_number(task))
    seen: set[str] = set()

    def has_ended() -> bool:
        seen.update(t["ID"] for t in lab.tasks() if t["ServiceID"] == job["ID"])
        return client.poll() is not None

    wait_for(has_ended, 60, "meshctl to give the node up")
    assert client.returncode == 125 and "It is not run again" in client.stderr.read() and seen == {task["ID"]}
    wait_for(lambda: not runs(lab), 100, "the lease to end")


@pytest.mark.any_plane
def test_stats_cp_and_logs_take_services_and_stacks(lab: Lab, tmp_path: Path) -> None:
    deploy(lab, {"web": service(replicas=2), "db": service("n2")})

    def names(word: str) -> list[str]:
        return [name.rsplit(".", 1)[0] for name in lab.meshctl(1, "stats", "--no-stream", "--format", "{{.Name}}", word).stdout.split()]

    assert names("s") == ["s_db.1", "s_web.1", "s_web.2"] and names("s_db") == ["s_db.1"] and names("s_web.2") == ["s_web.2"]
    wait_for(lambda: lab.meshctl(1, "logs", "s").stdout.count("listening") == 3, 10, "the logs of all tasks")

    (tmp_path / "a").write_text("text")
    lab.meshctl(1, "cp", tmp_path / "a", "s_db:/a")
    lab.meshctl(1, "cp", "s_db:/a", tmp_path / "b")
    assert (tmp_path / "b").read_text() == "text"
    assert "s_web.1, s_web.2" in lab.meshctl(1, "cp", tmp_path / "a", "s_web:/a", rc=1).stderr
    assert "s_db.1, s_web.1" in lab.meshctl(1, "cp", "s:/a", tmp_path / "c", rc=1).stderr
    assert "Using s_web.1" in lab.meshctl(1, "cp", "s_web:/etc/hostname", tmp_path / "c").stderr

    start = lab.running("s_db")[0]["Status"]["ContainerStatus"]["ContainerID"][:6]
    lab.meshctl(1, "cp", f"{start}:/a", tmp_path / "d")
    lab.meshctl(1, "service", "create", "-d", "--name", start, "--replicas", "0", IMAGE)
    assert "begins the id of a container" in lab.meshctl(1, "cp", tmp_path / "a", f"{start}:/e", rc=1).stderr


@pytest.mark.any_plane
def test_a_failed_release_keeps_its_logs(lab: Lab) -> None:
    def job(script: str) -> dict[str, Any]:
        return service(command=["sh", "-c", script], deploy={"mode": "replicated-job", "restart_policy": {"condition": "none"}})

    def logs() -> str:
        said = lab.meshctl(1, "stack", "logs", "--release", "2", "s")
        return str(said.stdout + said.stderr)

    deploy(lab, {"web": service()})
    crashing = service(command=["sh", "-c", "echo no such table; exit 1"], deploy={"restart_policy": {"delay": "1ms", "max_attempts": 7}})
    failed = deploy(lab, {"web": service(), "migrate": job("echo bad column >&2; exit 1"), "new": crashing}, rc=1)
    assert "meshctl stack logs --release 2 s\n" in failed.stderr
    wait_for(lambda: lab.get(1, "/_mesh/stacks/s/status")["State"] == "failed", 30, "the release to fail")

    deploy(lab, {"web": service(), "migrate": job("echo mended")}, "--prune")
    lab.meshctl(1, "stack", "rollback", "--to", "1", "s")
    wait_for(lambda: len(containers(lab, "s_new")) == 3, 20, "all but three tasks to be deleted")
    said = logs()
    assert said.count("| no such table") == 3 and said.count("s_new.1.") == 3 and "| bad column" in said and "mended" not in said, said
    assert {t["ServiceID"] for t in lab.tasks()} <= {s["ID"] for s in lab.get(1, "/services")}

    lab.meshctl(1, "stack", "rm", "s")
    wait_for(lambda: not containers(lab, "s_"), 20, "the kept containers to go with the stack")


@pytest.mark.any_plane
def test_a_warning_is_printed_when_it_is_new(lab: Lab) -> None:
    def warnings(variables: str, *flags: str) -> str:
        idle = service(replicas=0, environment=[f"{v}=${{UNSET_{v}}}" for v in variables], external_links=["x"])
        return str(deploy(lab, {"web": {**idle, "labels": {"mesh.allow.from": "none"}}}, *flags).stderr)

    first = warnings("A")
    assert "UNSET_A" in first and "external_links" in first and "mesh.allow.from" in first and "as in the last deploy" not in first
    again = warnings("A")
    assert "UNSET_A" not in again and "2 warnings are as in the last deploy" in again and "mesh.allow.from" in again
    assert len(lab.get(1, "/_mesh/stacks/s")["Releases"]) == 1

    more = warnings("AB")
    assert "UNSET_B" in more and "UNSET_A" not in more and "external_links" not in more
    assert "UNSET_A" in warnings("AB", "--dry-run")
    warnings("B")
    assert "UNSET_A" in warnings("AB")
