# SPDX-License-Identifier: GPL-2.0-or-later
"""The dashboard's page in Chromium, against a lab of three managers. The tests share one browser and one lab, and the stack "shop".

    client --8080--> shop_front --> shop_back        shop_vault allows only shop_back
"""
import base64
import http.server
import json
import os
import re
import socketserver
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from any_name import serve_any_name
from browser import Browser, Dashboard
from door import Door
from meshlab import IMAGE, IMAGE2, IMAGES, SLOW, Lab, wait_for
from repository import Repository

pytestmark = pytest.mark.early

MARKUP = "<img src=x onerror=alert(1)><b id=injected>'\"&amp;"
SHOP = f"""
services:
  front:
    image: {IMAGE}
    ports: ["8080:8000"]
    environment: {{BACK: "back:8000", PRICE: "$$5 # of: it"}}
    networks: [inner]
    volumes: ["rows:/rows", {{type: tmpfs, target: /t, tmpfs: {{size: 1000000}}}}]
    secrets: [{{source: key, target: other, mode: 0400}}]
    healthcheck: {{test: ["CMD", "true"], interval: 30s, start_interval: 200ms, start_period: 10s}}
    deploy:
      update_config: {{parallelism: 2, order: start-first}}
      resources: {{limits: {{cpus: "0.5", memory: 64M}}}}
      placement: {{constraints: [node.hostname == n1]}}
  back:
    image: {IMAGE}
    networks: {{inner: {{aliases: [rear]}}}}
    deploy: {{replicas: 2}}
  vault:
    image: {IMAGE}
    networks: [inner]
    deploy: {{labels: {{mesh.allow.from: back}}}}
networks:
  inner:
volumes:
  rows:
secrets:
  key: {{external: true}}
"""


class Scene:
    def __init__(self, lab: Any, page: Browser, dashboard: Dashboard) -> None:
        self.lab, self.page, self.dashboard = lab, page, dashboard

    def spec(self, service: str) -> Any:
        return self.lab.get(1, f"/services/{service}")["Spec"]

    def names(self, kind: str) -> set[str]:
        return set(self.lab.meshctl(1, kind, "ls", "--format", "{{.Name}}").stdout.split())

    def confirm(self, verb: str, command: str) -> None:
        """The open dialog shows this command, and its button runs it. VERSION stands for any version."""
        self.page.until(lambda: [re.sub(r"(?<=--if-version )\w+", "VERSION", line) for line in self.page.each(".command code")] == [f"meshctl {command}"], command)
        self.page.click(verb, "footer button")
        self.page.until(lambda: not self.page.js("!!document.querySelector('dialog')"), "the dialog to close")

    def act(self, verb: str, command: str, **fields: str) -> None:
        self.page.click(verb, "button")
        for name, value in fields.items():
            self.page.fill(f"[name={name}]", value)
        self.confirm(verb.split(" a")[0], command)


@pytest.fixture(scope="module")
def stage(machine: None) -> Iterator[Scene]:
    lab = Lab("p", managers=3, env={"MESHD_API": "tcp://0.0.0.0:2376"})
    page, dashboard = Browser(lab), None
    try:
        dashboard = Dashboard(lab, f"unix://{lab.sock(1)}")
        page.open(dashboard.first)
        yield Scene(lab, page, dashboard)
    finally:
        page.close()
        if dashboard:
            dashboard.close()
        lab.down()


@pytest.fixture
def bare(stage: Scene) -> Iterator[Scene]:
    """No test may cause an exception in the page, or anything that the content policy refuses."""
    stage.page.problems.clear()
    yield stage
    stage.page.js("document.querySelector('dialog')?.close()")
    assert stage.page.problems == []


@pytest.fixture
def s(bare: Scene) -> Scene:
    if "shop_front" not in bare.names("service"):
        bare.lab.meshctl(1, "secret", "create", "key", "-", stdin="hunter2")
        bare.lab.meshctl(1, "stack", "deploy", "-d", "-c", "-", "shop", stdin=SHOP)
        for name, n in ("shop_front", 1), ("shop_back", 2), ("shop_vault", 1):
            bare.lab.wait_running(name, n)
    return bare


def test_an_empty_cluster_teaches_and_a_link_works_once(bare: Scene) -> None:
    page = bare.page
    assert page.find(".node h2") == ["n1", "n2", "n3"]
    page.until(lambda: sorted(page.each(".node .tag")) == ["Leader", "Manager", "Manager"], "the roles")
    page.until(lambda: all("%" in m for m in page.each(".meter")), "CPU, memory and disk of all nodes")
    for view, verb in ("services", "service"), ("stacks", "stack"), ("networks", "network"), ("volumes", "service"), ("secrets", "secret"), ("configs", "config"):
        page.go(f"#/{view}")
        page.sees(f"meshctl {verb} ", ".empty .command")
    page.go("#/nowhere")
    page.sees("There is no such page")
    assert "enter" not in page.js("location.href")
    page.click("Sign out")
    page.sees("You need a new link")
    page.call("Page.navigate", url=bare.dashboard.first)
    page.sees("has been used", ".empty")
    page.call("Page.navigate", url=bare.dashboard.link())
    page.find(".node")


def test_the_cluster_follows_tasks_without_a_reload(s: Scene) -> None:
    page = s.page
    page.go("#/")
    page.js("window.same = true")
    s.lab.meshctl(1, "service", "create", "-d", "--name", "each", "--mode", "global", IMAGE)
    page.until(lambda: [c for c in page.each(".chip.ok") if c.startswith("each")] == ["each.n1", "each.n2", "each.n3"], "the tasks")
    # Only the task changes here, so no event of Docker's tells of it.
    victim = next(t for t in s.lab.running("each") if s.lab.node_number(t) != 1)
    page.each(".chip", "e.dataset.old = 'yes'")
    s.lab.meshctl(s.lab.node_number(victim), "kill", victim["Status"]["ContainerStatus"]["ContainerID"])
    page.find(".chip:not([data-old])")
    page.click("n3", ".node a")
    s.act("Drain", "node update --availability drain n3")
    page.go("#/")
    page.until(lambda: page.each("[aria-label=n3] .badge") == ["Drain"] and not page.each("[aria-label=n3] .chip"), "n3 to be empty")
    page.go("#/nodes/n3")
    s.act("Activate", "node update --availability active n3")
    s.act("Pause", "node update --availability pause n3")
    s.act("Activate", "node update --availability active n3")
    s.act("Demote", "node demote n3")
    wait_for(lambda: not s.lab.get(3, "/_mesh/node")["Manager"] and "ManagerStatus" not in s.lab.get(1, "/nodes/n3"), 20, "n3 to be a worker")
    s.act("Promote", "node promote n3")
    wait_for(lambda: s.lab.get(1, "/nodes/n3")["ManagerStatus"]["Reachability"] == "reachable", 20, "n3 to be a manager")
    s.lab.meshctl(1, "service", "rm", "each")
    assert page.js("window.same")


def test_each_action_on_a_service(s: Scene) -> None:
    page = s.page
    page.go("#/services")
    s.act("Create a service", f"service create --detach --name web --replicas 1 --network shop_inner --env A=1 --env B=2 {IMAGE}",
          name="web ", image=IMAGE, network="shop_inner", env="export A = 1 \n# none\n B='2'")
    page.find("h1", "web")
    s.act("Scale", "service scale --detach web=2", replicas="2")
    page.until(lambda: page.each("tbody .badge") == ["Running"] * 2, "two tasks")
    s.act("Update", f"service update --detach --image {IMAGE2} --env-rm A --env-add 'C=it'\\''s' web", image=IMAGE2, env="B=2\nC=it's")
    assert s.spec("web")["TaskTemplate"]["ContainerSpec"]["Env"] == ["B=2", "C=it's"]
    page.click("Roll back", "button")
    page.sees("it's", ".steps del")
    s.confirm("Roll back", "service rollback --if-version VERSION --detach web")
    assert s.spec("web")["TaskTemplate"]["ContainerSpec"]["Env"] == ["A=1", "B=2"]
    s.act("Restart", "service update --detach --force web")
    assert s.spec("web")["TaskTemplate"]["ForceUpdate"] == 1
    page.click("History")
    page.sees(IMAGE2, ".changes ins")
    oldest = s.lab.get(1, "/_mesh/services/web/history")[-1]["Version"]
    page.click("Return to this", ".versions > li:last-child button")
    s.confirm("Roll back", f"service rollback --to {oldest} --if-version VERSION --detach web")
    assert s.spec("web")["Mode"]["Replicated"]["Replicas"] == 1

    page.click("Split")
    page.choose("Add a service", "shop_back")
    page.until(lambda: page.each("[aria-label='Share of shop_back']", "(e.focus(), 1)"), "the slider")
    page.press("ArrowRight", "ArrowRight")
    page.click("Apply")
    s.confirm("Split", "service split web=88 shop_back=12")
    assert s.spec("web")["Labels"]["mesh.split"] == "web=88,shop_back=12"
    s.act("End the split", "service split --rm web")

    page.click("Update", "button")
    page.fill("[name=memory]", "lots")
    page.click("Update", "footer button")
    page.sees("lots", ".notice.error")
    page.click("Cancel")
    page.click("Remove")
    page.find("h2", "Remove the service web?")
    page.press("Enter")
    page.until(lambda: not page.js("!!document.querySelector('dialog')"), "Enter to cancel")
    assert "web" in s.names("service")
    s.act("Remove", "service rm web")
    page.find("h1", "Services")
    assert "web" not in s.names("service")


def test_the_diagnosis_of_a_service_that_is_well_is_folded(s: Scene) -> None:
    page = s.page

    def shown() -> list[str]:
        return [line for text in page.each(".finding", "e.innerText") for line in text.splitlines() if line]

    s.lab.create("--name", "calm", IMAGE)
    page.go("#/services/calm")
    page.sees("1 of 1 tasks run; unknown: no success was seen", ".finding.idle")
    assert [line.split(":")[0] for line in shown()] == ["1 of 1 tasks run; unknown", "checked", "Details"]
    page.click("Details", "summary")
    page.until(lambda: any("no port is published" in line for line in shown()), "the rest")

    s.lab.meshctl(1, "service", "scale", "calm=0")
    page.sees("scaled to 0 tasks", ".finding summary")
    assert not any("scale it up" in line for line in shown())
    page.click(None, ".finding.info summary")
    page.until(lambda: any("scale it up" in line for line in shown()), "the advice")
    s.lab.meshctl(1, "service", "rm", "calm")


def test_text_that_looks_like_markup_stays_text(s: Scene) -> None:
    page = s.page
    s.lab.meshctl(1, "service", "create", "-d", "--name", "odd", "--label", f"l={MARKUP}", "-e", f"M={MARKUP}", "--restart-condition", "none",
                  "--entrypoint", "sh", IMAGE, "-c", 'echo plain; printf "\\033[31mred\\033[0m\\n"; echo "$M" >&2; exit 3')
    page.go("#/services/odd")
    page.sees(MARKUP, ".finding pre")
    page.click("Spec")
    page.sees(f"l={MARKUP}", ".facts")
    page.click("Logs")
    page.until(lambda: sorted(page.each(".line > :last-child")) == [MARKUP, "plain", "red"], "the log")
    page.fill(".finder input", "<B ID")
    page.until(lambda: page.each(".line mark") == ["<b id"] and len(page.each(".line")) == 1, "the search")
    page.go("#/")
    page.sees("odd", ".problems")
    page.go("#/nodes/n2")
    page.click("Labels")
    page.fill("[name=labels]", f"l={MARKUP}\n rack = r1 ")
    page.click("Save")
    page.find(".facts .tag", f"l={MARKUP}")
    assert s.lab.get(1, "/nodes/n2")["Spec"]["Labels"]["rack"] == "r1"
    page.go("#/configs")
    s.act("Create a config", "config create page -", name="page", contents=MARKUP)
    page.click("page", "td a")
    page.find("pre", MARKUP)
    s.lab.meshctl(1, "service", "create", "-d", "--name", "shy", "-e", f"M={MARKUP}", "--label", 'mesh.ready=echo "$M"; false', IMAGE)
    page.go("#/services/shy")
    page.find("td .badge", "Not ready")
    page.find("td .quiet", MARKUP)
    assert not page.js("!!document.querySelector('#injected, main img')")
    s.lab.meshctl(1, "service", "rm", "shy")
    page.go("#/services/" + MARKUP)
    page.sees(f"There is no service {MARKUP}")
    assert not page.js("!!document.querySelector('#injected, main img')")
    s.lab.meshctl(1, "service", "rm", "odd")


def test_a_terminal_on_another_node_and_a_log_that_follows(s: Scene) -> None:
    page = s.page
    task = next(t for t in s.lab.wait_running("shop_back", 2) if s.lab.node_number(t) != 1)
    page.go(f"#/services/shop_back/terminal?task={task['ID']}")
    page.click("Open")
    page.until(lambda: page.js("!!document.activeElement.closest('.terminal-frame')"), "the terminal to take the keys")
    page.press(*"while sleep 1; do echo size $(stty size); done >/proc/1/fd/1 & sleep 100", "Enter")
    inked = "e.getContext('2d').getImageData(0, 0, e.width, e.height).data.some((v, i) => i % 4 === 0 && v > 150)"
    page.until(lambda: any(page.each(".xterm-text-layer", inked)), "letters on the terminal")
    wait_for(lambda: any(int(width) > 100 for width in re.findall(r"size \d+ (\d+)", s.lab.meshctl(1, "service", "logs", "shop_back").stdout)),
             20, "the shell to know the width", every=0.5)
    page.press("Escape", modifiers=8)
    assert page.js("document.activeElement.tagName") == "MAIN"
    page.click("Logs")
    page.sees("size ", ".console")
    s.lab.exec(task, "sh", "-c", "echo later >/proc/1/fd/1")
    page.sees(f"shop_back.{task['Slot']}later", ".line")
    page.click("Overview")
    page.until(lambda: page.each(".chart:nth-child(3) figcaption .row") == ["2"], "the graph of the tasks")


def test_the_map_shows_calls_and_drops_and_follows_packets(s: Scene) -> None:
    page = s.page
    page.go("#/traffic")
    load = s.lab.spawn(0, "sh", "-c", f"for i in $(seq 600); do curl -s -m 20 -o /dev/null http://{s.lab.addr(2)}:8080/back; sleep 0.2; done")

    def call_is_dropped() -> bool:
        """The page shows only the drops that happen while the nodes watch for it."""
        s.lab.exec(s.lab.running("shop_front")[0], "timeout", "1", "wget", "-q", "-O-", "http://vault:8000/", rc=None)
        return any("mesh.allow.from=back of shop_vault" in text for text in page.each("[aria-label='Dropped packets']"))

    def sockets() -> dict[tuple[str, str], int]:
        return {(c["From"], c["To"]): c["Sockets"] for c in s.lab.get(1, "/_mesh/policy/seen?count=1")["Calls"]}

    try:
        for line in "8080 to shop_front", "shop_front to shop_back":
            page.until(lambda: any(label.startswith(line) and "/s" in label for label in page.each(".line.busy", "e.getAttribute('aria-label')")), line)
        assert not page.each(".line.drop")
        page.until(call_is_dropped, "the rule that drops the call")
        assert page.each(".line.drop", "e.getAttribute('aria-label')")[0].startswith("shop_front to shop_vault, dropped")
        s.lab.exec(s.lab.running("shop_back")[0], "nc", "shop_front", "81", rc=1)
        page.until(lambda: "shop_back to shop_front, refused, port 81" in page.each(".line.drop", "e.getAttribute('aria-label')"), "the refused call")
        page.click(None, "a.label[href$='from=shop_front&to=shop_back']")
        page.sees("meshctl trace --from shop_front --to shop_back", ".packets")
        page.sees("into task shop_back.", ".packet")
        wait_for(lambda: sockets()["shop_front", "shop_back"] > 4, 20, "the sockets of several calls")
        assert "Sockets" not in wait_for(lambda: s.lab.get(1, "/_mesh/policy/seen")["Calls"], 20, "the calls")[0]
    finally:
        load.terminate()


def test_the_map_names_a_refused_host(s: Scene) -> None:
    page, host = s.page, "api.pay.example:443"
    task, = s.lab.create("--name", "payer", "--network", "shop_inner", "--label", "mesh.allow.to=none", *serve_any_name(s.lab), IMAGE)
    page.go("#/traffic")

    def is_named() -> bool:
        s.lab.exec(task, "timeout", "1", "nc", *host.split(":"), rc=None)
        lines = page.each(".line.drop", "e.getAttribute('aria-label')")
        return any(line.startswith("payer to Outside") and host in line for line in lines) and host in page.each("[aria-label='Dropped packets']")[0]

    try:
        page.until(is_named, "the name on the map and in the table")
    finally:
        s.lab.meshctl(1, "service", "rm", "payer")


def test_the_editor_checks_previews_and_deploys(s: Scene) -> None:
    page = s.page
    page.go("#/stacks/shop")
    page.click("Edit")
    page.sees("Nothing that runs would change", ".verdict")
    page.find(".CodeMirror")
    assert page.js("document.querySelector('.CodeMirror').CodeMirror.getValue()") == SHOP and not page.each(".differences")
    page.go("#/stacks")
    page.click("Deploy a stack")
    text = "services:\n  one:\n    image: mesh-demo:${TAG}\n    deploy:\n      replicsa: 1\n"
    page.edit(text)
    page.fill("[name=variables]", "TAG 1")
    page.sees("as NAME=VALUE", ".verdict")
    page.fill("[name=variables]", "export TAG = 1")
    page.find(".verdict button", "Line 5")
    assert page.find(".CodeMirror .wrong") and page.each("button", "e.disabled", "Deploy") == [True]
    page.edit(text.replace("replicsa", "replicas"))
    page.fill("[name=name]", "tiny")
    page.sees("Createservice tiny_one", ".steps")
    assert "tiny_one" not in s.names("service")
    page.click("Deploy", "button")
    page.find(".command code", "TAG=1 meshctl stack deploy -c - --detach tiny")
    page.click("Deploy", "footer button")
    page.find("h1", "tiny")
    page.click("Edit")
    page.edit(f"services:\n  one:\n    image: {IMAGE2}\n")
    page.sees("restarts 1 task", ".steps")
    page.sees(IMAGE2, ".steps ins")
    s.lab.meshctl(1, "service", "update", "-d", "--label-add", "by=hand", "tiny_one")
    page.sees("has changed since you opened it", ".verdict")
    assert page.each("button", "e.disabled", "Deploy") == [True]
    page.click("Go on with my edits")
    page.sees("hand", ".differences")
    page.find(".verdict .badge", "Valid")
    s.act("Deploy", "stack edit --detach tiny")
    assert s.spec("tiny_one")["TaskTemplate"]["ContainerSpec"]["Image"].startswith(IMAGE2) and s.spec("tiny_one")["Labels"]["by"] == "hand"

    s.lab.meshctl(1, "service", "update", "-d", "--label-add", "by=foot", "tiny_one")
    page.sees("Not as release 3 says: tiny_one", ".notice")
    page.click("Return to this", ".versions > li:last-child button")
    page.sees(IMAGE2, ".steps del")
    s.confirm("Roll back", "stack rollback --to 1 --if-version VERSION --detach tiny")
    page.sees("back to 1", ".versions")
    assert s.spec("tiny_one")["TaskTemplate"]["ContainerSpec"]["Image"].startswith(IMAGE)
    s.lab.meshctl(1, "stack", "deploy", "-c", "-", "tiny", stdin=f"services: {{one: {{image: '{IMAGE}', entrypoint: /absent}}}}")
    page.sees("Release 6 has failed", ".notice.error")

    file = Path(s.lab.config, "tiny.yml")
    file.write_text(f"services:\n  job:\n    image: {IMAGE}\n    command: date\n    deploy: {{mode: replicated-job}}\n")
    page.click("Edit")
    page.find(".CodeMirror")
    page.call("DOM.setFileInputFiles", files=[str(file)], objectId=page.call("Runtime.evaluate", expression="document.querySelector('[type=file]')")["result"]["objectId"])
    page.click(None, ".check input")
    page.sees("Removeservice tiny_one", ".steps")
    page.sees("Createservice tiny_job", ".steps")
    page.click("Deploy", "button")
    page.click(None, "[name=login]")
    s.confirm("Deploy", "stack edit --with-registry-auth --prune --detach tiny")
    wait_for(lambda: "tiny_one" not in s.names("service"), what="the release to prune")
    page.click("tiny_job", "td a")
    page.click("Run now", "button")
    page.click(None, "[name=newest]")
    s.confirm("Run now", f"service update --detach --force --image {IMAGE} tiny_job")
    page.click("tiny", ".above a")
    page.find("h1", "tiny")
    s.act("Remove", "stack rm tiny")
    assert "tiny_job" not in s.names("service")


def test_the_other_lists(s: Scene) -> None:
    page = s.page
    s.lab.meshctl(1, "volume", "create", "spare")
    s.lab.meshctl(1, "config", "create", "old", "-", stdin="x")
    page.go("#/networks")
    s.act("Create a network", "network create --driver overlay spare", name="spare")
    page.go("#/secrets")
    s.act("Create a secret", "secret create spare -", name="spare", contents="hunter3")
    page.find("td b", "spare")
    assert "hunter" not in page.js("document.body.textContent")
    for kind, name in ("network", "spare"), ("secret", "spare"), ("volume", "spare"), ("config", "old"):
        assert name in s.names(kind)
        page.go(f"#/{kind}s?find={name}")
        page.until(lambda: page.each("tbody b") == [name], name)
        s.act("Remove", f"{kind} rm {name}")
        page.until(lambda: not page.each("tbody b"), f"the {kind} to go")
        assert name not in s.names(kind)
    page.go(f"#/images?find={IMAGE}")
    page.until(lambda: page.each("td[data-title=Nodes] a") == ["n1", "n2", "n3"], "the nodes with the image")
    page.click("Remove unused")
    s.confirm("Remove", "image prune --force")
    page.go("#/events?type=secret&find=spare")
    page.sees("when this manager's daemon started", ".heading")
    page.until(lambda: page.each("tbody .badge") == ["remove", "create"], "the events")
    page.go("#/doctor")

    def in_order() -> bool:
        """On a busy machine a check may find that nodes answer late."""
        found = any("ways to 2 other nodes" in text for text in page.find(".finding"))
        page.click("Check again", "[aria-busy=false]")
        return found

    page.until(in_order, "a node that is in order")


def test_the_front_door(bare: Scene) -> None:
    page, lab, door = bare.page, bare.lab, Door(bare.lab)
    page.go("#/door")
    page.sees("mesh.http.host", ".empty .command")
    address = lab.addr(1).rsplit(".", 1)[0] + ".200"
    bare.act("Create an address", f"address create {address}", address=address)
    page.find("[aria-label=Addresses] .badge", "Held")
    door.create("site", labels={"mesh.http.path": "/,/api"})
    lab.meshctl(1, "service", "create", "-d", "--name", "closed", "--replicas", "0", "--label", "mesh.http.host=closed.test", IMAGE)
    door.wait("site.test", 1)
    page.until(lambda: page.each("table[aria-label=Names] .badge") == ["No tasks", "1 task"], "both names")
    page.sees("cluster", "td[data-title=Certificate]")

    def figures(title: str) -> list[bool]:
        return [text not in ("", "0") for text in page.each(f"td[data-title='{title}']")]

    with door.traffic("site.test", 1, kept=False):
        page.until(lambda: door.get("closed.test").status == 503 and figures("5xx/s") == [True, False], "the errors")
        page.until(lambda: figures("Req/s")[1] and figures("99%")[1], "the requests")
        page.click("site", "td[data-title=Service] a")
        page.find("h1", "site")
        page.until(lambda: figures("Req/s") == [True], "the requests on the service's page")
        page.go("#/traffic")
        page.sees("req/s", ".map")
    page.go("#/secrets?find=site.test")
    page.find("td a", "Front door")
    assert not page.each("tbody button")
    lab.meshctl(1, "service", "rm", "site", "closed")
    page.go("#/door")
    bare.act("Remove", f"address rm {address}")
    page.sees("None yet")


def test_a_new_service_gets_a_volume_and_a_restart_names_files_outside_it(bare: Scene) -> None:
    page, lab = bare.page, bare.lab
    page.go("#/services")
    bare.act("Create a service", f"service create --detach --name db --replicas 1 --label mesh.http.host=db.test --mount source=rows,target=/db {IMAGE}",
             name="db", image=IMAGE, host="db.test", volume="rows", path="/db")
    lab.meshctl(1, "service", "update", "-d", "--mount-add", "target=/db/data", "--stop-grace-period", "0s", "--replicas", "2", "db")
    wait_for(lambda: lab.meshctl(1, "exec", "db", "sh", "-c", "grep -q /db/data /proc/mounts && echo 1 >/db/data/rows"), what="the rows", every=0.3)
    for verb in "Restart", "Update", "Roll back":
        page.click(verb, "button")
        page.sees("no later task will get the files in /db/data", ".notice")
        page.click("Cancel", "footer button")
    lab.meshctl(1, "service", "rm", "db")


def test_a_service_shows_the_state_of_its_change(s: Scene) -> None:
    s.lab.create("--name", "watched", "--update-monitor", "1h", IMAGE)
    s.page.go("#/services/watched")
    s.page.sees("watching for 1h", ".change-state")
    s.lab.meshctl(1, "service", "scale", "watched=0")
    s.page.until(lambda: not s.page.each(".change-state"), "the change to complete")
    s.lab.meshctl(1, "service", "rm", "watched")


def test_a_terminal_belongs_to_the_task_that_is_named(s: Scene) -> None:
    page = s.page
    first, second = s.lab.wait_running("shop_back", 2)
    page.go(f"#/services/shop_back/terminal?task={first['ID']}")
    page.click("Open")
    page.until(lambda: page.js("!!document.activeElement.closest('.terminal-frame')"), "the terminal to take the keys")
    page.each(".terminal-frame", "e.dataset.old = 'yes'")
    page.choose("Task", second["ID"])
    page.until(lambda: page.js("!!document.activeElement.closest('.terminal-frame:not([data-old])')"), "another terminal")
    page.press(*">/tmp/typed", "Enter")
    wait_for(lambda: s.lab.exec(second, "ls", "/tmp/typed"), what="the second task to get the keys", every=0.2)
    s.lab.exec(first, "ls", "/tmp/typed", rc=1)


def test_a_rollback_changes_only_what_it_has_shown_and_keeps_its_secrets(bare: Scene) -> None:
    page, lab = bare.page, bare.lab

    def deploy(password: str, *names: str) -> None:
        key = {"source": "key", "target": f"key{password[-1]}"}  # At another path, the second secret is no successor of the first.
        services = {name: {"image": IMAGE, "secrets": [key], "deploy": {"replicas": 0}} for name in names}
        lab.meshctl(1, "stack", "deploy", "-q", "--detach=false", "-c", "-", "bank", stdin=json.dumps({"services": services, "secrets": {"key": {"content": password}}}))

    deploy("hunter2", "one")
    deploy("hunter3", "one")
    page.go("#/secrets?find=bank_key")
    page.until(lambda: page.each("td[data-title=Services]") == ["", "bank_one"], "only the second version to be in use")
    page.click("Remove", "td button")
    page.sees("Kept releases need it: release 1 of bank.", ".notice")
    assert page.each("footer button", "e.disabled", "Remove") == [True]

    page.go("#/stacks/bank")
    page.click("Return to this", ".versions > li:last-child button")
    page.sees("bank_one", ".steps")
    deploy("hunter3", "one", "two")
    page.click("Roll back", "footer button")
    page.sees("has changed meanwhile", ".notice.error")
    page.sees("Removeservice bank_two", ".steps")
    assert "bank_two" in bare.names("service")

    page.go("#/services/bank_one")
    page.click("Roll back", "button")
    page.sees("bank_key.2", ".steps del")
    lab.meshctl(1, "service", "update", "-d", "--env-add", "LATE=1", "bank_one")
    page.click("Roll back", "footer button")
    page.sees("has changed meanwhile", ".notice.error")
    page.sees("Env.LATE", ".steps")
    assert lab.raw(1, "POST", "/_mesh/services/bank_one/rollback?to=1&version=1")[0] == 500
    assert bare.spec("bank_one")["TaskTemplate"]["ContainerSpec"]["Env"] == ["LATE=1"]

    page.go("#/deploy/bank")
    page.sees("(hidden)", ".CodeMirror")
    assert "hunter" not in page.js("document.body.textContent")

    lab.meshctl(1, "stack", "rm", "bank")


def test_an_error_and_the_buttons_stay_in_view(s: Scene) -> None:
    page = s.page
    page.screen(1280, 800)
    try:
        page.go("#/services")
        page.click("Create a service", "button")
        for name, value in {"name": "second", "image": IMAGE, "publish": "8080:80"}.items():
            page.fill(f"[name={name}]", value)
        page.press("Enter")
        page.sees("already in use", ".notice.error")
        is_above_edge = "e.getBoundingClientRect().bottom < Math.min(e.closest('dialog').getBoundingClientRect().bottom, innerHeight)"
        assert page.each(".notice.error, footer", is_above_edge) == [True, True]
        page.click("Cancel")
        page.click("Create a service", "button")
        page.fill("[name=name]", "shop_back")
        page.fill("[name=image]", IMAGE)
        page.press("Enter")
        page.sees("already exists", ".notice.error")
        assert "rpc error" not in page.each(".notice.error")[0] + s.lab.meshctl(1, "service", "create", "--name", "shop_back", IMAGE, rc=1).stderr
    finally:
        page.screen(1360, 860)


@pytest.mark.long
def test_searches_find_old_lines_names_addresses_and_volumes(s: Scene) -> None:
    page = s.page
    task, = s.lab.create("--name", "chatty", "--network", "shop_inner", IMAGE, "sh", "-c", "echo needle; seq 3000; exec sleep 1000")
    page.go("#/services/chatty/logs")
    page.sees("3000", ".line:last-child")
    page.fill(".finder input", "needle")
    page.until(lambda: page.each(".line > :last-child") == ["needle"], "the old line")
    s.lab.exec(task, "sh", "-c", "echo needle 2 >/proc/1/fd/1")
    page.until(lambda: page.each(".line > :last-child") == ["needle", "needle 2"], "the new line")
    page.fill(".finder input", "thread")
    page.sees("No line matches.", ".console")

    page.go("#/services")
    address = task["NetworksAttachments"][-1]["Addresses"][0].split("/")[0]
    s.lab.meshctl(1, "service", "create", "-d", "--name", "named", "--replicas", "0", "--label", "mesh.http.host=talk.test", IMAGE)
    for text, title in (s.lab.addr(2), "n2"), ("talk.te", "named"), ("shop_rows", "Volumes"), (address, "chatty"):
        page.click(None, "button.search")
        page.press(*text)
        page.sees(text, "[aria-selected=true]")
        page.press("Enter")
        page.find("h1", title)
    s.lab.meshctl(1, "service", "rm", "chatty", "named")


@pytest.mark.long
def test_a_remedy_is_applied(bare: Scene) -> None:
    page, lab = bare.page, bare.lab
    lab.create("--name", "deaf", "-p", "8090:80", IMAGE)
    page.go("#/services/deaf")
    page.until(lambda: page.each(".finding > div > .remedy button"), "the remedy to unfold", 60)
    page.click("Apply", ".remedy button")
    page.click("Apply", "footer button")
    wait_for(lambda: lab.fields(f"http://{lab.addr(1)}:8090/"), 40, "the port to answer", every=0.5)
    lab.meshctl(1, "service", "rm", "deaf")


@pytest.mark.long
def test_the_map_has_ports_beside_names_and_shows_refused_clients(s: Scene) -> None:
    page, lab, door = s.page, s.lab, Door(s.lab)
    door.create("both", "--network", "shop_inner", "-p", "8091:8000")
    door.wait("both.test", 1)
    page.go("#/traffic?find=both")

    def labels(kind: str) -> str:
        return " ".join(page.each(f".line.{kind}", "e.getAttribute('aria-label')"))

    with door.traffic("both.test", 1, kept=False):
        page.until(lambda: re.search(r"to both, [\d.]+ req/s", labels("busy")), "the requests alone")
        page.until(lambda: lab.curl(f"http://{lab.addr(1)}:8091/") and re.search(r"to both, [\d.]+/s, [\d.]+ req/s", labels("busy")), "both rates")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.allow.from=none", "both")
    page.until(lambda: door.get("both.test").status == 403 and "refused/s" in labels("drop"), "the refused clients")
    lab.meshctl(1, "service", "rm", "both")


@pytest.mark.long
def test_a_call_to_a_task_that_has_gone_is_none_to_the_outside(s: Scene) -> None:
    page = s.page
    task, = s.lab.create("--name", "base", "--network", "shop_inner", "--stop-grace-period", "0s", IMAGE)
    address = task["NetworksAttachments"][0]["Addresses"][0].split("/")[0]
    s.lab.create("--name", "caller", "--network", "shop_inner", "--stop-grace-period", "0s", IMAGE,
                 "sh", "-c", f"while sleep 0.5; do for to in base {address}; do timeout 2 wget -qO/dev/null http://$to:8000/; done; done")
    page.go("#/traffic")
    page.sees("caller to base", ".line")
    s.lab.meshctl(1, "service", "update", "-d", "--force", "base")

    def is_counted() -> bool:
        return any(call["Peer"] == address for node in s.lab.get(1, "/_mesh/stats")["Nodes"] for one in node["Stats"].get("Outcomes", []) for call in one.get("Calls", []))

    wait_for(is_counted, 90, "a failed call to the address that nobody has", every=1)
    page.reload()
    page.until(lambda: any("caller to base, " in line and "/s" in line for line in page.each(".line")), "the rates")
    assert not any("caller to Outside" in line for line in page.each(".line"))
    s.lab.meshctl(1, "service", "rm", "base", "caller")


@pytest.mark.long
def test_a_private_image_and_a_tag_that_has_moved(bare: Scene, tmp_path: Path) -> None:
    page, lab = bare.page, bare.lab
    name = lab.registry(1, tmp_path, "team/app:1", password="pw")
    Path(lab.config, "config.json").write_text(json.dumps({"auths": {"127.0.0.1:5000": {"auth": base64.b64encode(b"user:pw").decode()}}}))

    def runs(version: int) -> None:
        wait_for(lambda: f"VERSION={version}" in lab.exec(lab.running("own_app")[0], "env").stdout, 40, f"version {version}", every=0.5)

    def image() -> str:
        return str(bare.spec("own_app")["TaskTemplate"]["ContainerSpec"]["Image"])

    page.go("#/deploy")
    page.edit(json.dumps({"services": {"app": {"image": name, "stop_grace_period": "0s", "deploy": {"placement": {"constraints": ["node.hostname==n1"]}}}}}))
    page.fill("[name=name]", "own")
    page.sees("own_app", ".steps")
    page.click("Deploy", "button")
    page.click(None, "[name=login]")
    bare.confirm("Deploy", "stack deploy --with-registry-auth -c - --detach own")
    lab.wait_running("own_app", 1)
    runs(1)
    pinned = image()

    lab.node_exec(1, "skopeo", "copy", "-q", "--dest-tls-verify=false", "--dest-creds", "user:pw", f"docker-archive:{IMAGES}:{IMAGE2}", f"docker://{name}")
    page.go("#/services/own_app")
    bare.act("Restart", "service update --detach --force own_app")
    assert "@sha256:" in pinned and image() == pinned
    page.click("Restart", "button")
    page.click(None, "[name=newest]")
    page.click(None, "[name=login]")
    bare.confirm("Restart", f"service update --with-registry-auth --detach --force --image {name} own_app")
    assert image() != pinned
    runs(2)
    lab.meshctl(1, "stack", "rm", "own")


VIEWS = ["", "nodes/n1", "traffic", "door", "services", "services/shop_front", "services/shop_front/logs", "services/shop_front/terminal", "services/shop_front/history",
         "services/shop_front/split", "services/shop_front/spec", "stacks", "stacks/shop", "deploy/shop", "networks", "volumes", "secrets", "configs", "images", "events"]


def show_each_view(page: Browser) -> Iterator[str]:
    for view in VIEWS:
        page.go(f"#/{view}")
        page.until(lambda: page.each("h1, .empty") and not page.each(".loading"), view)
        yield view


@pytest.mark.long
def test_keyboard_phone_and_dark(s: Scene) -> None:
    page = s.page
    page.go("#/")
    page.press("g", "k")
    page.find("h1", "Stacks")
    page.press("/", *"vau", "Enter")
    page.find("h1", "shop_vault")
    page.until(lambda: page.js("document.activeElement.tagName") == "MAIN", "the focus")
    page.press("Tab", "Tab", "Tab", "Enter")
    page.find("h2", "Scale shop_vault")
    page.press("Escape")
    page.reload()
    page.find("h1", "shop_vault")
    red = "Number(getComputedStyle(document.body).backgroundColor.match(/\\d+/)[0])"
    assert page.js(red) > 200
    page.screen(375, 740, dark=True, phone=True)
    try:
        page.until(lambda: page.js(red) < 50, "the dark theme")
        assert [view for view in show_each_view(page) if page.js("document.documentElement.scrollWidth") > 375] == []
        page.click("Menu")
        page.click("Light theme")
        assert page.js(red) > 200
        page.click("Traffic")
        page.find("h1", "Traffic")
    finally:
        page.screen(1360, 860)


def test_a_read_only_user_has_no_buttons_and_no_way_around(s: Scene) -> None:
    s.lab.meshctl(1, "user", "add", "--read-only", "-o", f"{s.lab.config}/guest", "guest")
    page, reader = s.page, Dashboard(s.lab, f"tcp://{s.lab.addr(1)}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=f"{s.lab.config}/guest")
    try:
        page.open(reader.first)
        page.find("aside .tag", "read-only")
        harmless = {"Copy the command", "Pause"}
        for view in show_each_view(page):
            labels = set(page.each("main :is(button:not(th *), .button, input:not([type=search], [type=checkbox]), textarea)", "e.ariaLabel ?? e.textContent"))
            labels = {label for label in labels if not label.startswith("Show more")}  # there may be more events than one page has
            assert labels <= harmless and not page.each(".action") and "Terminal" not in page.each(".tabs a"), view
        attempt = "import('/core/api.js').then(api => api.%s).then(() => 200, error => error.status)"
        container = s.lab.running("shop_front")[0]["Status"]["ContainerStatus"]["ContainerID"]
        for call in "run(['service', 'rm', 'shop_front'])", f"post('/containers/{container}/exec', {{Cmd: ['sh']}})":
            assert page.js(attempt % call) == 403
    finally:
        page.open(s.dashboard.link())
        reader.close()


class LargeCluster(http.server.BaseHTTPRequestHandler):
    """Answers as a manager of 50 nodes, 100 services and 1000 tasks."""
    protocol_version = "HTTP/1.1"
    answers = {
        "/nodes": [{"ID": f"n{n}", "Spec": {"Role": "worker", "Availability": "active"}, "Description": {"Hostname": f"node-{n}"}, "Status": {"State": "ready"}} for n in range(50)],
        "/services": [{"ID": f"s{k}", "CreatedAt": "2026-01-01T00:00:00Z", "ServiceStatus": {"RunningTasks": 10, "DesiredTasks": 10},
                       "Spec": {"Name": f"service-{k}", "Mode": {"Replicated": {"Replicas": 10}}, "TaskTemplate": {"ContainerSpec": {"Image": "x"}}}} for k in range(100)],
        "/_mesh/tasks": [{"ID": f"t{t}", "ServiceID": f"s{t // 10}", "NodeID": f"n{t % 50}", "Slot": t % 10 + 1, "State": "running", "DesiredState": "running"} for t in range(1000)],
        "/networks": [],
        "/_mesh/pools": [],
        "/_mesh/usage": {"Services": [], "Nodes": [{"ID": f"n{n}", "CPUs": 4, "CPU": 1, "Memory": 1, "MemoryTotal": 2, "Disk": 1, "DiskTotal": 3} for n in range(50)]},
        "/_mesh/why": {"Findings": []},
    }

    def do_HEAD(self) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    def do_GET(self) -> None:
        if "/events" in self.path:
            self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
            return
        found = [a for path, a in self.answers.items() if self.path.split("?")[0].endswith(path)]
        body = json.dumps(found[0] if found else {"message": "not found"}).encode()
        self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (200 if found else 404, len(body), body))


def test_fifty_nodes_and_a_thousand_tasks(bare: Scene) -> None:
    """The limit is of the page's processor time, which a busy machine does not change.
    Scrolling stays cheap because it runs no script, and because only the nodes near the screen are drawn."""
    page, path = bare.page, os.path.join(bare.lab.config, "large.sock")
    with socketserver.ThreadingUnixStreamServer(path, LargeCluster) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        dashboard = Dashboard(bare.lab, f"unix://{path}")

        def spent() -> float:
            return float(next(m["value"] for m in page.call("Performance.getMetrics")["metrics"] if m["name"] == "TaskDuration"))

        try:
            page.call("Performance.enable", timeDomain="threadTicks")
            page.open(dashboard.first)
            page.until(lambda: page.js("document.querySelectorAll('.chip').length") == 1000, "all tasks")
            assert spent() < 1 * SLOW

            drawn = "[...document.querySelectorAll('.chip')].filter(e => e.checkVisibility({contentVisibilityAuto: true})).length"
            page.until(lambda: 0 < page.js(drawn) <= 600, "the browser to skip the nodes that are far from the screen")
            listened = "[window, document, ...document.querySelectorAll('*')].flatMap(e => Object.keys(getEventListeners(e)))"
            events = set(page.call("Runtime.evaluate", expression=listened, includeCommandLineAPI=True, returnByValue=True)["result"]["value"])
            assert "click" in events and not events & {"scroll", "wheel", "touchmove"}
        finally:
            page.call("Performance.disable")
            page.open(bare.dashboard.link())
            dashboard.close()
            server.shutdown()


@pytest.mark.long
def test_pools_and_the_warnings_of_dialogs(s: Scene, tmp_path: Path) -> None:
    page = s.page
    page.go("#/services/shop_front")
    page.click("Scale", "button")
    page.fill("[name=replicas]", "2")
    page.sees("Several tasks then use shop_rows:", ".notice")
    page.click("Cancel", "footer button")

    repo = Repository(tmp_path)
    repo.push({"stack.yml": f"services: {{web: {{image: '{IMAGE}', deploy: {{replicas: 0}}}}}}"})
    s.lab.meshctl(1, "stack", "follow", str(repo.bare), "-c", "stack.yml", "news")
    s.lab.meshctl(1, "service", "update", "-d", "--env-add", "A=b", "news_web")
    page.go("#/stacks/news")
    page.click("Return to this", ".versions button")
    page.sees("suspends following", ".notice")
    page.click("Cancel", "footer button")
    s.lab.meshctl(1, "stack", "rm", "news")

    assert s.lab.raw(1, "POST", "/_mesh/pools/create", {"Name": "spare", "Driver": "lab", "Max": 4, "Paused": True})[0] == 200
    page.go("#/")
    page.find("[aria-label=Pools] td", "0 (0 to 4)")
    s.lab.raw(1, "DELETE", "/_mesh/pools/spare")


def test_a_failed_build_shows_its_log(s: Scene, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    repo.push({"stack.yml": "services: {web: {build: .}}", "Dockerfile": "FROM scratch\nCOPY <b>missing /\n"})
    s.lab.meshctl(1, "stack", "follow", str(repo.bare), "-c", "stack.yml", "blog", rc=1)
    s.page.go("#/stacks")
    s.page.click(str(repo.bare))
    s.page.sees("Step 2/2 : COPY <b>missing", "[aria-label=Repository] pre")
    s.act("Unfollow", "stack unfollow blog")
    assert s.lab.get(1, "/_mesh/follows") == []


def test_the_overview_has_the_findings_of_the_cluster_and_their_age(s: Scene) -> None:
    s.lab.meshctl(1, "service", "create", "-d", "--name", "invoices", "--mode", "replicated-job", "--restart-condition", "none", IMAGE, "false")
    wait_for(lambda: "starts no other task" in s.lab.meshctl(1, "why", "invoices", rc=None).stdout, 30, "the job to fail", every=0.5)
    s.lab.meshctl(1, "swarm", "update", "--notify", "http://127.0.0.1:1/")
    wait_for(lambda: s.lab.get(1, "/_mesh/notify")["Status"]["Error"], 30, "the first post")
    s.page.go("#/")
    s.page.reload()
    s.page.sees("a notice was not posted", ".problems")
    s.page.sees("began", ".problems .since")
    s.lab.meshctl(1, "swarm", "update", "--notify", "off")
    s.lab.meshctl(1, "service", "rm", "invoices")


def test_a_lost_leader_is_a_notice_and_a_lost_node_can_be_removed(s: Scene) -> None:
    page = s.page
    s.lab.create("--name", "left", "--constraint", "node.hostname==n3", "--mount", "source=left,target=/left", IMAGE)
    page.go("#/volumes?find=left")
    page.find("td .badge", "in use")
    page.go("#/")
    page.find(".chip")
    s.lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "1s")
    s.lab.verb("kill", 2, 3)
    page.sees("The cluster has no leader", ".trouble", 40)
    assert page.each(".node h2") == ["n1", "n2", "n3"] and page.each(".chip")
    s.lab.verb("start", 2)
    page.until(lambda: not page.each(".trouble"), "the notice to go", 40)
    wait_for(lambda: all(s.lab.get(1, f"/nodes/{n}")["ManagerStatus"]["Reachability"] == "reachable" for n in ("n1", "n2")), 20, "a majority")
    page.go("#/nodes/n3")
    s.act("Demote", "node demote n3")
    page.find(".heading .badge", "Down")
    page.find("td .badge", "Node down")
    page.go("#/volumes?find=left")
    page.until(lambda: page.each("td .badge") == ["node down"], "the volume to be marked")
    page.go("#/")
    page.sees("left.1", "[aria-label=n3] .chip.error")
    page.sees("on a node that is down", ".tile")
    page.until(lambda: f"{sum(one['ServiceStatus']['RunningTasks'] for one in s.lab.get(1, '/services?status=true'))}running" in page.each(".tile .figure"), "the count")
    page.go("#/nodes/n3")
    s.act("Remove", "node rm n3")
    page.until(lambda: page.each(".node h2") == ["n1", "n2"], "n3 to go")
