# SPDX-License-Identifier: GPL-2.0-or-later
"""Sleep together with volumes, stacks, updates and splits, on nodes of both drivers."""
import time
from typing import Any

import pytest

from meshlab import IMAGE, Lab, wait_for
from services import on_node

pytestmark = pytest.mark.parametrize("lab", ["mixed"], indirect=True)

WIKI = "127.0.0.1:1/wiki:1"
STACK = f"""
version: "3.8"
services:
  db:
    image: {IMAGE}
    healthcheck: {{test: [CMD, "true"], interval: 1s}}
    deploy: {{replicas: 0, labels: {{mesh.autoscale: 0-1}}}}
  web:
    image: {IMAGE}
    ports: ["8080:8000"]
    depends_on: {{db: {{condition: service_healthy}}}}
    deploy: {{replicas: 1, labels: {{mesh.autoscale: 0-2}}}}
"""


def put_to_sleep(lab: Lab, name: str) -> None:
    lab.meshctl(1, "service", "scale", "-d", f"{name}=0")
    wait_for(lambda: all(t["Status"]["State"] in ("shutdown", "failed") for t in lab.tasks(name)), 30, f"{name} to sleep")


def woken(lab: Lab, name: str, k: int) -> Any:
    assert lab.curl(f"http://{lab.addr(k)}:8080/", m=60, rc=None).returncode == 0, lab.meshctl(1, "service", "ps", "--no-trunc", name).stdout
    return lab.wait_running(name, 1)[0]


def test_the_volume_of_the_image_and_the_logs_outlast_sleep(lab: Lab) -> None:
    """The service gets its label while it runs. Its node is the fullest when it wakes, and that node's daemon has restarted."""
    for k in lab.nodes:
        lab.docker(k, "create", "--name", "pattern", IMAGE)
        lab.docker(k, "commit", "-c", "VOLUME /data", "pattern", WIKI)
        lab.meshctl(k, "rm", "pattern")
    task = lab.create("--name", "wiki", "-p", "8080:8000", *on_node(2), "--no-resolve-image", WIKI,
                      "sh", "-c", "echo start | tee -a /data/starts; exec echo-server")[0]
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale=0-3", "--constraint-rm", "node.hostname==n2", "wiki")
    lab.create("--name", "other", *on_node(2), IMAGE)
    volume = lab.docker(2, "inspect", "-f", "{{range .Mounts}}{{.Name}}{{end}}", task["Status"]["ContainerStatus"]["ContainerID"]).stdout.strip()
    for k in lab.nodes:
        put_to_sleep(lab, "wiki")
        if k == 2:
            lab.verb("stop", 2)
            lab.verb("start", 2)
            lab.wait_nodes()
        task = woken(lab, "wiki", k)
        assert lab.node_number(task) == 2
    assert lab.exec(task, "cat", "/data/starts").stdout == "start\n" * 4
    wait_for(lambda: lab.meshctl(1, "service", "logs", "--raw", "wiki").stdout.count("start\n") == 4, 10, "the logs of all starts")

    def copies() -> list[str]:
        return [c["Hostname"] + " " + c["State"] for v in lab.get(1, "/_mesh/volumes")["Volumes"] if v["Name"] == volume for c in v["Copies"]]

    wait_for(lambda: copies() == ["n2 in use"], 20, "n2 to report its copy")
    put_to_sleep(lab, "wiki")
    lab.meshctl(1, "volume", "move", volume, "n3")
    task = woken(lab, "wiki", 1)
    assert lab.node_number(task) == 3 and lab.exec(task, "cat", "/data/starts").stdout == "start\n" * 5
    lab.meshctl(1, "service", "rm", "wiki")
    wait_for(lambda: "n3 unused" in copies() and not any(lab.docker(k, "ps", "-aq", "-f", f"volume={volume}").stdout for k in lab.nodes), 30, "its tasks to go")
    for k in lab.nodes:
        lab.meshctl(k, "volume", "rm", "--force", volume)
    wait_for(lambda: not copies(), 30, "the volume to go")
    for k in lab.nodes:
        lab.meshctl(k, "image", "rm", WIKI)


def test_the_same_file_leaves_sleep_alone(lab: Lab) -> None:
    def state() -> Any:
        return [(lab.get(1, f"/services/{name}")["Autoscale"], [t["ID"] for t in lab.tasks(name)]) for name in ("s_db", "s_web")]

    def deploy_again() -> None:
        before = state()
        assert lab.meshctl(1, "stack", "deploy", "--wait-timeout", "20s", "-c", "-", "s", stdin=STACK).stdout.count("is up to date") == 2
        assert state() == before

    def deploy_with_docker() -> None:
        lab.docker(1, "stack", "deploy", "-c", "-", "s", stdin=STACK.replace("{db: {condition: service_healthy}}", "[db]"))

    lab.meshctl(1, "stack", "deploy", "--wait-timeout", "20s", "-c", "-", "s", stdin=STACK)
    task = lab.wait_running("s_web", 1)[0]
    lab.wait_in_force()
    assert lab.exec(task, "wget", "-qO-", "http://db:8000/").stdout
    deploy_again()
    for client in lab.meshctl, lab.docker:
        client(1, "service", "update", "-d", "s_db")
        assert "Floor" not in lab.get(1, "/services/s_db")["Autoscale"]
    put_to_sleep(lab, "s_web")
    deploy_again()
    deploy_with_docker()  # its spec may differ from ours in defaults
    lab.wait_in_force()  # an update has begun by now
    for name in "s_db", "s_web":
        wait_for(lambda: lab.get(1, f"/services/{name}").get("UpdateStatus", {}).get("State") != "updating", 60, "the update")
    put_to_sleep(lab, "s_web")
    before = state()
    deploy_with_docker()
    assert state() == before and [scale["Target"] for scale, _ in before] == [1, 0]


def test_a_release_that_crashes_during_sleep_is_rolled_back(lab: Lab) -> None:
    lab.meshctl(1, "service", "create", "-d", "--name", "blog", "--replicas", "0", "--label", "mesh.autoscale=0-2", "-p", "8080:8000",
                "--update-failure-action", "rollback", "--update-monitor", "1s", "--rollback-monitor", "1s", IMAGE)
    assert "rolled back" in lab.meshctl(1, "service", "update", "--entrypoint", "false", "blog", rc=1).stderr
    assert woken(lab, "blog", 1)


def test_a_split_wakes_its_services(lab: Lab) -> None:
    """green gets its label after the split, which then has to be sent to the nodes again."""
    def host(k: int) -> str:
        return str(lab.fields(f"http://{lab.addr(k)}:8080/", m=60)["host"])

    for name, port in ("web", "8080:8000"), ("green", "8000"):
        lab.create("--name", name, "--hostname", name, "-p", port, IMAGE)
    lab.meshctl(1, "service", "split", "web=0", "green=100")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale=0-1", "green")
    for k in lab.nodes:
        put_to_sleep(lab, "green")
        assert "asleep" in lab.meshctl(1, "service", "split", "web").stdout
        assert host(k) == "green"
    lab.meshctl(1, "service", "split", "web=50", "green=50")

    def stays_asleep() -> bool:
        """With its weight, web begins to be measured each second. The first measurement counts as a client."""
        lab.meshctl(1, "service", "scale", "-d", "green=0")
        time.sleep(2)
        return lab.get(1, "/services/green")["Autoscale"]["Target"] == 0 and all(t["Status"]["State"] != "running" for t in lab.tasks("green"))

    wait_for(stays_asleep, 30, "green to sleep without clients")
    wait_for(lambda: host(1) == "green", 60, "clients of web to wake green", every=0.2)
