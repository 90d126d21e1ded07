# SPDX-License-Identifier: GPL-2.0-or-later
"""Names of services with one task: volumes, pods, splits, and the canaries in their list."""
import json
import re
from pathlib import Path

import pytest
from door import Door
from meshlab import IMAGE, Lab, wait_for
from test_managers import leader


@pytest.mark.parametrize("labels", [[], ["-l", "mesh.autoscale=0-1"]], ids=["awake", "can_sleep"])
def test_requests_wait_while_the_only_task_moves_with_its_volume(door: Door, labels: list[str]) -> None:
    """The successor finds the file, and listens later than the last retry of a request."""
    program = "test -e /d/ran && export LISTEN_DELAY_MS=3500 VERSION=moved; touch /d/ran; exec /bin/echo-server"
    volume = f"posts{len(labels)}"
    (task,) = door.lab.create("--name", "blog", "-l", "mesh.http.host=blog.test", *labels,
                              "--mount", f"src={volume},dst=/d", IMAGE, "sh", "-c", program)
    here = door.lab.node_number(task)
    door.wait("blog.test", here)
    with door.traffic("blog.test", here) as traffic:
        door.lab.meshctl(1, "volume", "move", volume, f"n{here % 3 + 1}")
        assert door.get("blog.test", via=here)["version"] == "moved"
    assert traffic.failed == [] and len(traffic.hosts) == 2


def update_slowly(door: Door, service: str, host: str) -> None:
    """The successor listens later than the last retry of a request."""
    with door.traffic(host) as traffic:
        door.lab.meshctl(1, "service", "update", "--update-monitor", "1ms", "--env-add", "LISTEN_DELAY_MS=4000", "--env-add", "VERSION=slow", service)
        assert door.get(f"{service}.test")["version"] == "slow"
    assert traffic.failed == []


def test_an_update_of_the_only_task_fails_no_request(door: Door) -> None:
    door.create("shop")
    door.wait("shop.test")
    update_slowly(door, "shop", "shop.test")


def test_a_request_wakes_a_service_although_the_leader_is_lost(managers: Lab) -> None:
    """The proxy's node asks a leader that does not hear it, and must ask the next one again."""
    door, lost = Door(managers), leader(managers)
    via, home = (k for k in managers.nodes if k != lost)
    door.create("blog", "--constraint", f"node.hostname==n{home}", labels={"mesh.autoscale": "0-1"})
    door.wait("blog.test")
    managers.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale.idle=1s", "blog")
    wait_for(lambda: all(t["Status"]["State"] in ("shutdown", "complete") for t in managers.tasks("blog")), 25, "the task to end")
    managers.wait_in_force()
    managers.verb("cut", lost)
    assert door.get("blog.test", via=via).status == 200


def test_each_service_of_a_pod_has_its_own_name(door: Door) -> None:
    ports = {"app": "8000", "side": "9000"}
    for name, port in ports.items():
        door.create(name, "-e", f"PORT={port}", labels={"mesh.pod": "shop", "mesh.http.port": port})
    for name, port in ports.items():
        door.wait(f"{name}.test")
        assert {door.get(f"{name}.test", via=k)["self"].rsplit(":", 1)[1] for k in door.lab.nodes} == {port}
    update_slowly(door, "app", "app.test")
    update_slowly(door, "side", "app.test")


def test_a_second_deploy_of_a_split_fails_no_request(door: Door, tmp_path: Path) -> None:
    """Both services of the split replace their only task. n2's clients come by IPv6."""
    def deploy(**environment: str) -> None:
        labels = {"shop": {"mesh.http.host": "shop.test", "mesh.split": "s_shop=50,s_canary=50"}, "canary": {"mesh.http.port": "auto"}}
        (tmp_path / "stack.yml").write_text(json.dumps({"services": {name: {
            "image": IMAGE, "hostname": name, "environment": environment, "deploy": {"labels": own, "update_config": {"monitor": "1ms"}}}
            for name, own in labels.items()}}))
        door.lab.meshctl(1, "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", str(tmp_path / "stack.yml"), "s")

    deploy()
    door.wait("shop.test")
    six = re.findall(r"inet6 (fd\S+)/", door.lab.node_exec(2, "ip", "-6", "address", "show", "dev", "eth0").stdout)[0]
    with door.traffic("shop.test", 1, six, 3) as traffic:
        deploy(LISTEN_DELAY_MS="4000", VERSION="slow")
        answers = [door.get("shop.test", via=six) for _ in range(30)]
    assert traffic.failed == []
    assert {(a["host"], a["version"]) for a in answers} == {("shop", "slow"), ("canary", "slow")}


def test_the_list_tells_weights_from_rules(door: Door) -> None:
    def listed(*split: str) -> str:
        door.lab.meshctl(1, "service", "update", "-d", *(w for label in split for w in ("--label-add", label)), "shop")
        return str(door.lab.meshctl(1, "route", "ls", "--format", "{{.Service}}").stdout)

    for name, label in ("shop", "mesh.http.host=shop.test"), ("canary", "mesh.http.port=80"), ("beta", "mesh.http.port=80"):
        door.lab.meshctl(1, "service", "create", "-d", "--name", name, "--replicas", "0", "-l", label, IMAGE)
    assert listed("mesh.split.header=beta=X-Beta:yes") == "shop, beta (by rule)\n"
    assert listed("mesh.split=shop=100,canary=0") == "shop=100 canary=0, beta (by rule)\n"
