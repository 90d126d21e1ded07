# SPDX-License-Identifier: GPL-2.0-or-later
"""What meshctl waits for after a change, and what it prints meanwhile. A wait for the monitor time of an hour would fail its test."""
import json
import re
import shlex
from typing import Any

import pytest

from meshlab import IMAGE, MESHCTL, Lab, wait_for

pytestmark = pytest.mark.any_plane


def deploy(lab: Lab, services: dict[str, Any], *flags: str, rc: int = 0) -> Any:
    text = json.dumps({"services": {name: {"image": IMAGE, "stop_grace_period": "0s", **keys} for name, keys in services.items()}})
    return lab.meshctl(1, "stack", "deploy", "-c", "-", *flags, "shop", stdin=text, rc=rc)


def alive(lab: Lab, service: str) -> int:
    return sum(t["Status"]["State"] == "running" for t in lab.tasks(service))


def test_a_change_that_starts_no_task_is_not_watched(managers: Lab) -> None:
    lab = managers
    lab.create("--name", "web", "--replicas", "5", "--update-monitor", "1h", IMAGE, n=5)
    for k in lab.nodes:
        said = lab.meshctl(k, "service", "update", "--label-add", f"note={k}", "web").stdout
        assert said.startswith("web\noverall progress: 5 out of 5 tasks\n") and said.endswith("verify: Service web converged\n")
    lab.meshctl(2, "service", "rollback", "web")

    said = lab.meshctl(2, "service", "scale", "web=1").stdout
    assert set(re.findall(r"\d+ out of \d+", said)) == {"1 out of 1"} and alive(lab, "web") == 1
    assert lab.meshctl(3, "service", "scale", "web=1").stdout.endswith("verify: Service web converged\n")
    lab.meshctl(1, "service", "scale", "web=0")
    assert alive(lab, "web") == 0


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill", "cut"])
def test_a_wait_at_another_manager_outlasts_the_leader(fresh_lab: Any, fault: str) -> None:
    lab = fresh_lab(nodes=3, managers=3)
    leader = lab.leader()
    other = leader % 3 + 1
    client = lab.spawn(other, MESHCTL, "-H", f"unix://{lab.sock(other)}", "service", "create", "--name", "web", "--no-resolve-image",
                       "--constraint", "node.labels.web==yes", "--update-monitor", "1s", IMAGE)
    wait_for(lambda: lab.get(other, "/tasks"), what="the task that waits")
    lab.verb(fault, leader)
    wait_for(lambda: lab.meshctl(other, "node", "update", "--label-add", "web=yes", f"n{other}", rc=None).returncode == 0, 60, "a new leader")
    assert client.wait(60) == 0 and lab.running("web", other)


def test_a_deploy_that_starts_no_task_is_not_watched(lab: Lab) -> None:
    def web(replicas: int, note: str) -> dict[str, Any]:
        return {"web": {"deploy": {"replicas": replicas, "labels": {"note": note}, "update_config": {"monitor": "1h"}}}}

    deploy(lab, web(3, "a"))
    lab.wait_running("shop_web", 3)
    assert "watching" not in deploy(lab, web(3, "b"), "--detach=false").stdout
    deploy(lab, web(1, "b"), "--detach=false")
    assert alive(lab, "shop_web") == 1


def test_a_change_does_not_vouch_for_a_task_that_has_just_started(lab: Lab) -> None:
    lab.create("--name", "web", "--restart-condition", "none", IMAGE, "sh", "-c", "sleep 3; exit 1")
    assert "converged" not in lab.meshctl(1, "service", "scale", "web=1", rc=1).stdout


def test_a_new_task_is_watched_without_a_countdown(lab: Lab) -> None:
    lab.create("--name", "web", "-p", "8080:8000", "--update-monitor", "4s", IMAGE)
    said = lab.meshctl(1, "service", "scale", "web=2").stdout
    lines = [line for line in re.findall("^verify: (.*)", said, re.M) if "not serving yet" not in line]
    assert lines == ["Already serving; watching for 4s that the tasks are stable", "Service web converged"], said


def test_a_task_that_does_not_listen_is_not_said_to_serve(lab: Lab) -> None:
    said = lab.meshctl(1, "service", "create", "--name", "web", "-p", "8080:8000", "-e", "LISTEN_DELAY_MS=5000", "--update-monitor", "2s", IMAGE).stdout
    assert "Already serving" not in said, said


def test_a_warning_comes_once(lab: Lab) -> None:
    """The deploy reports on db while web waits for it, and again while it watches db."""
    services = {"db": {"deploy": {"placement": {"constraints": ["node.hostname==nowhere"]}, "update_config": {"monitor": "1ms"}}},
                "web": {"depends_on": {"db": {"condition": "service_healthy", "required": False}}}}
    said = deploy(lab, services, "--detach=false", "--wait-timeout", "4s", rc=1).stderr
    assert len(re.findall("^(?:WARNING|ERROR) +shop_db", said, re.M)) == 1, said


def test_no_deploy_of_a_service_that_was_never_ready_succeeds(lab: Lab) -> None:
    def web(version: str, check: str) -> dict[str, Any]:
        return {"web": {"environment": {"V": version}, "deploy": {"labels": {"mesh.ready": check}, "update_config": {"monitor": "1ms"}}}}

    for version in "1", "2", "2":
        assert "no task is ready" in deploy(lab, web(version, "false"), "--detach=false", "--wait-timeout", "3s", rc=1).stderr
    deploy(lab, web("2", "true"), "--detach=false")


def test_errors_lead_to_the_services_of_a_stack(lab: Lab) -> None:
    deploy(lab, {"db": {}, "log.store": {}})
    lab.wait_running("shop_db", 1)
    for command in "exec db true", "logs db", "service scale db=2", "service logs db", "service ps db", "service update --force db":
        assert lab.meshctl(1, *command.split(), rc=1).stderr.endswith("\nDid you mean shop_db?\n")
    assert "Did you mean 'service scale shop_db=2 other=1'?" in lab.meshctl(1, "scale", "db=2", "other=1", rc=1).stderr
    assert lab.meshctl(1, "logs", "log.store", rc=1).stderr.endswith("\nDid you mean shop_log-store?\n")
    assert "Did you mean" not in lab.meshctl(1, "logs", "web", rc=1).stderr

    said = lab.meshctl(1, "run", "--rm", "--network", "shop_default", IMAGE, "true", rc=1).stderr
    said = said.replace("SERVICE", "db").replace("IMAGE", IMAGE).replace("COMMAND", "wget -qO- http://db:8000/")
    commands = re.findall("`meshctl (.*?)`", said)
    in_task, _, of_job, _ = (lab.meshctl(1, *shlex.split(command)).stdout for command in commands)
    assert "host=" in in_task and "host=" in of_job
