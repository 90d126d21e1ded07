# SPDX-License-Identifier: GPL-2.0-or-later
"""service history, service rollback --to, and stack deploy --dry-run."""
import json
import re
import time
from pathlib import Path
from typing import Any

from meshlab import IMAGE, Lab, wait_for

QUICK = "--stop-grace-period", "0s", "--update-monitor", "1s", "--rollback-monitor", "1s"


def test_history_and_the_way_back(lab: Lab) -> None:
    lab.meshctl(1, "network", "create", "-d", "overlay", "blue")
    lab.meshctl(1, "secret", "create", "key", "-", stdin="x")
    lab.create("--name", "web", *QUICK, "-e", "A=1", IMAGE)
    lab.meshctl(1, "service", "update", "-d", "--env-add", "A=2\x1b[2J", "--network-add", "blue", "--secret-add", "key", "web")
    lab.meshctl(1, "service", "update", "-q", "--secret-rm", "key", "--update-failure-action", "rollback", "web")
    lab.meshctl(1, "service", "update", "-q", "--mount-add", "type=bind,src=/missing,dst=/data", "web", rc=1)
    text = lab.meshctl(1, "service", "history", "web").stdout
    assert re.findall(r"^(\d+(?: \*)?) ", text, re.M) == ["5 *", "4", "3", "2", "1"], text
    for line in r"Env.A: 1 -> 2\x1b[2J", "Networks: + Target=blue", "Mounts: + Source=/missing", "Mounts: - Source=/missing", f"first spec, with {IMAGE}":
        assert line in text, text
    assert "has no version 9" in lab.meshctl(1, "service", "rollback", "--to", "9", "web", rc=1).stderr
    lab.meshctl(1, "secret", "rm", "key")
    assert "secret" in lab.meshctl(1, "service", "rollback", "--to", "2", "web", rc=1).stderr
    lab.meshctl(1, "service", "rollback", "-q", "--to", "1", "web")
    assert [t["Spec"]["ContainerSpec"]["Env"] for t in lab.running("web")] == [["A=1"]]
    history = [json.loads(line) for line in lab.meshctl(1, "service", "history", "--format", "json", "web").stdout.splitlines()]
    assert history[0]["Version"] == 6 and history[0]["Restarts"] and history[0]["Spec"] == history[-1]["Spec"] == lab.get(1, "/services/web")["Spec"]


def test_a_rollback_that_still_runs_is_no_failure_of_the_next_change(lab: Lab) -> None:
    def deploy(release: str, label: str, rc: int = 0, **more: Any) -> Any:
        web = {"image": IMAGE, "stop_grace_period": "0s", "environment": {"RELEASE": release}, **more,
               "deploy": {"labels": {"note": label}, "update_config": {"monitor": "1ms", "failure_action": "rollback"},
                          "rollback_config": {"monitor": "1h"}}}
        return lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", "s", stdin=json.dumps({"services": {"web": web}}), rc=rc)

    deploy("1", "a")
    deploy("2", "a")
    lab.meshctl(1, "service", "rollback", "-q", "s_web")
    deploy("1", "b")
    lab.meshctl(1, "service", "update", "-q", "--label-add", "note=c", "s_web")
    assert lab.get(1, "/services/s_web")["UpdateStatus"]["State"] == "rollback_started"
    assert "service update rolled back" in deploy("3", "c", rc=1, volumes=[{"type": "bind", "source": "/missing", "target": "/data"}]).stderr


def test_the_history_shows_a_read_only_user_no_password(lab: Lab) -> None:
    lab.meshctl(1, "service", "create", "-d", "--name", "web", "--replicas", "0", IMAGE)
    lab.meshctl(1, "service", "update", "-d", "--mount-add", 'src=v,dst=/t,volume-opt=device=/tmp,"volume-opt=o=bind,pass=hunter2"', "web")
    guest = {"X-Mesh-Read-Only": "guest"}
    assert "hunter2" in str(lab.get(1, "/_mesh/services/web/history")[0]["Changes"])
    status, said = lab.raw(1, "GET", "/_mesh/services/web/history", headers=guest)
    assert status == 200 and "pass=********" in str(said) and "hunter2" not in str(said)
    assert lab.raw(1, "POST", "/_mesh/services/web/rollback?to=1", headers=guest)[0] == 403


def test_a_read_only_user_sees_no_value_of_an_env_file(lab: Lab, tmp_path: Path) -> None:
    def seen(path: str, read_only: bool) -> str:
        status, said = lab.raw(1, "GET", path, headers={"X-Mesh-Read-Only": "guest"} if read_only else {})
        assert status == 200, (path, said)
        return str(said)

    common = {"image": IMAGE, "env_file": ".env", "stop_grace_period": "0s"}
    here = {"placement": {"constraints": ["node.hostname==n1"]}}
    (tmp_path / ".env").write_text("PW=hunter2\n")
    (tmp_path / "s.yml").write_text(json.dumps({"services": {
        "db": {**common, "command": ["sh", "-c", "echo up; sleep 1000; : ${PW}"], "deploy": here, "logging": {"options": {"env": "PW"}},
               "healthcheck": {"test": ["CMD", "true", "${PW}"], "interval": "200ms"}},
        "ends": {**common, "command": ["true", "--env", "A=${PW}"], "deploy": {"restart_policy": {"delay": "10s"}}}}}))
    lab.meshctl(1, "stack", "deploy", "-d", "--env-file", str(tmp_path / ".env"), "-c", str(tmp_path / "s.yml"), "s")
    wait_for(lambda: "hunter2" in seen("/_mesh/why?watch=0&name=s_ends", False), 30, "the finding")
    assert "hunter2" not in seen("/_mesh/why?watch=0&name=s_ends", True)

    wait_for(lambda: "hunter2" in seen("/services/s_db/logs?stdout=1&details=1", False), 30, "the log")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "a=b", "s_db")
    container = "/containers/" + lab.docker(1, "ps", "-q", "-f", "name=s_db").stdout.strip()
    lab.docker(1, "exec", container.split("/")[2], "true", "hunter2")
    for path in ("/services", "/services/s_db", "/_mesh/services/s_db/history", "/tasks", "/containers/json", container + "/json",
                 container + "/top", container + "/logs?stdout=1&details=1", "/services/s_db/logs?stdout=1&details=1", f"/events?since=1&until={time.time()}"):
        assert "hunter2" in seen(path, False) and "hunter2" not in seen(path, True), path
    for path in "/_mesh/stacks/s", "/_mesh/services/s_db", "/_mesh/tasks", "/system/df":
        assert "hunter2" not in seen(path, True), path


def stack(key: str, replicas: int, more: str) -> str:
    return f"""
x-all: &all {{image: "{IMAGE}", stop_grace_period: 0s}}
services:
  same: {{<<: *all, configs: [page], deploy: {{update_config: {{parallelism: 2}}, restart_policy: {{delay: 1s}}}}}}
  scaled: {{<<: *all, deploy: {{replicas: {replicas}}}}}
  keyed: {{<<: *all, secrets: [key]}}
  job: {{<<: *all, command: date, networks: [host], deploy: {{mode: replicated-job}}}}
  {more}
networks: {{back: {{}}, host: {{external: true}}}}
secrets: {{key: {{content: {key}}}}}
configs: {{page: {{content: page}}}}
"""


def test_a_dry_run_says_what_the_deploy_then_does(lab: Lab) -> None:
    def deploy(text: str, *flags: str) -> Any:
        return lab.meshctl(1, "stack", "deploy", "-c", "-", "--prune", *flags, "shop", stdin=text).stdout

    def stored() -> Any:
        return [[o.get("Version", o.get("Id")) for o in lab.get(1, kind)] for kind in ("/services", "/secrets", "/configs", "/networks")]

    def tasks() -> dict[str, set[str]]:
        return {name: {t["ID"] for t in lab.running(f"shop_{name}")} for name in ("same", "scaled", "keyed")}

    first = stack("one", 1, "old: {<<: *all, deploy: {replicas: 0}}")
    second = stack("two", 2, "new: {<<: *all, networks: [back], depends_on: {same: {condition: service_healthy}}, deploy: {replicas: 0}}")
    before = stored()
    assert "Would create secret shop_key\n" in deploy(first, "--dry-run") and stored() == before
    deploy(first)
    running = wait_for(lambda: all(tasks().values()) and tasks(), 40, "the tasks")
    before = stored()
    assert deploy(first, "--dry-run").endswith("A deploy would change nothing.\n")
    said = deploy(second, "--dry-run")
    for line in ("Would remove service shop_old", "Would create network shop_back", "Would create secret shop_key.2", "Would create service shop_new",
                 "Would update service shop_scaled: restarts no task\n    Replicas: 1 -> 2\n", "Would update service shop_keyed: restarts 1 task\n",
                 "SecretName=shop_key.2", "Service shop_same is up to date", "Service shop_job is up to date"):
        assert line in said, said
    assert "shop_page" not in said and stored() == before
    assert [e["Name"] for e in json.loads(deploy(second, "--dry-run", "--format", "json")) if e["Restarts"]] == ["shop_keyed"]
    deploy(second)
    now = wait_for(lambda: (t := tasks())["keyed"] - running["keyed"] and len(t["scaled"]) == 2 and t, 40, "the new tasks")
    assert now["same"] == running["same"] and now["scaled"] > running["scaled"]
