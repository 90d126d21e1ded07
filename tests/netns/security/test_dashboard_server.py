# SPDX-License-Identifier: GPL-2.0-or-later
"""The server of `meshctl dashboard` on loopback, without a browser: who gets in, and what it passes on.
test_remote.py has it over ssh and TLS, and for a team."""
import json
import subprocess
from pathlib import Path
from typing import Any

from dashboard_client import Headers, Served
from meshlab import CC, IMAGE, Lab, wait_for

STACK = f"services:\n  web:\n    image: {IMAGE}\n"


def serve(lab: Lab, *args: str, **env: str) -> Served:
    return Served(lab, dict(lab.env, MESH_HOST=f"unix://{lab.sock(1)}", **env), *args)


def test_a_link_works_once_and_both_secrets_are_needed(lab: Lab) -> None:
    served = serve(lab, "--no-open")
    anna, late = served.visitor(served.first), served.visitor(served.first)
    assert anna.url.hostname == "127.0.0.1" and anna.ask("GET", "/api/nodes").status == 401
    entry = served.visitor().knock()
    assert {"HttpOnly", "SameSite=Strict"} <= set(entry.headers["Set-Cookie"].split("; "))
    assert len(anna.enter().get("/nodes")) == 3
    assert late.knock().status == 401 and "has been used" in late.knock().json()["message"]
    # A program on another port of this machine is sent the cookie by the browser, and can write any other header.
    halves: list[Headers] = [{"X-Mesh-Token": None}, {"X-Mesh-Token": entry.json()["Token"]}, {"X-Mesh-Token": ""}, {"Cookie": None}]
    for half in halves:
        for method, target in ("GET", "/api/nodes"), ("GET", "/session"), ("POST", "/run"), ("DELETE", "/session"):
            assert anna.ask(method, target, headers=half).status == 401, (half, target)
    assert anna.stream("/events", {"Sec-WebSocket-Protocol": "mesh"}).status == anna.stream("/events", {"Cookie": None}).status == 401
    assert late.ask("POST", "/session", headers={"Content-Length": "1000000"}).status == 413
    events = anna.stream("/events")
    assert events.head["Status"] == anna.ask("DELETE", "/session").status == 200
    events.rest()
    assert events.code == 1011 and anna.ask("GET", "/api/nodes").status == 401


def test_streams_that_close_together_do_not_crash_the_server(lab: Lab, tmp_path: Path) -> None:
    """glibc fills freed memory here, so a use of a freed connection crashes at once."""
    library = tmp_path / "slow_resume.so"
    subprocess.run([*CC, "-shared", "-fPIC", "-o", library, Path(__file__).parents[2] / "support/slow_resume.c"], check=True)
    served = serve(lab, "--no-open", LD_PRELOAD=str(library), GLIBC_TUNABLES="glibc.malloc.tcache_count=0:glibc.malloc.perturb=165")
    anna = served.visitor().enter()
    idle = served.threads()
    for _ in range(3):
        streams = [anna.stream("/events") for _ in range(4)]
        for stream in streams:
            stream.close()
            anna.stream("/services/none/logs?stdout=1").rest()
        wait_for(lambda: served.threads() <= idle, 20, "the streams to end")
        assert len(anna.get("/nodes")) == 3


def test_the_browser_is_started_with_a_link_of_its_own(lab: Lab, tmp_path: Path) -> None:
    browser, got = tmp_path / "browser", tmp_path / "link"
    browser.write_text(f'#!/bin/sh\necho "$1" >{got}\n')
    browser.chmod(0o755)
    served = serve(lab, BROWSER=str(browser))
    link = wait_for(lambda: got.read_text().strip())
    guest = served.visitor(link)
    stranger = lab.client("setpriv", "--reuid", "65534", "curl", "-s", "-H", f"Origin: {guest.origin}", "-d", json.dumps({"Code": guest.code}),
                          guest.origin + "/session")
    assert "NewLink" in stranger.stdout and "Token" not in stranger.stdout
    assert link != served.first and guest.enter().get("/version") and served.visitor(served.first).enter()


def test_other_sites_get_nothing(lab: Lab) -> None:
    served = serve(lab, "--no-open")
    anna, unused = served.visitor().enter(), served.visitor()
    port = anna.url.port
    foreign: list[Headers] = [{"Origin": "http://other.test"}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"}, {"Origin": f"{anna.origin}.other.test"},
                              {"Sec-Fetch-Site": "same-site"}, {"Origin": None, "Sec-Fetch-Site": "cross-site"},
                              {"Host": f"other.test:{port}", "Origin": f"http://other.test:{port}"}, {"Host": f"127.0.0.1.other.test:{port}", "Origin": None}]
    for headers in foreign:
        for answer in anna.ask("GET", "/api/nodes", headers=headers), anna.ask("POST", "/run", {}, headers), unused.knock(headers):
            assert answer.status == 403 and "Access-Control-Allow-Origin" not in answer.headers, headers
        assert anna.stream("/events", headers).status == 403, headers
    assert anna.ask("POST", "/run", {}, {"Origin": None}).status == anna.stream("/events", {"Origin": None}).status == 403
    assert anna.ask("GET", "/", headers={"Host": f"other.test:{port}"}).status == 403
    assert anna.ask("GET", "/api/nodes", headers={"Host": "localhost:9", "Origin": "http://localhost:9"}).status == 200  # ssh -L
    page = unused.ask("GET", "/", headers={"Origin": None, "Sec-Fetch-Site": "cross-site"})
    assert page.status == 200 and page.headers["Content-Type"].startswith("text/html") and unused.enter()
    for answer in page, anna.ask("GET", "/api/_ping"), anna.ask("GET", "/../Makefile"):
        policy = answer.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
        assert answer.headers["X-Content-Type-Options"] == "nosniff"
    for closed in ("/swarm", "/v1.44/swarm", "/swarm/unlockkey", "/_mesh/swarm/backup", "/_mesh/%73warm/backup", "/_mesh/volumes/v/backup",
                   "/containers/c/archive?path=/", "/images/get"):
        assert anna.ask("GET", "/api" + closed).status == anna.stream(closed).status == 403, closed
    for closed in "/_mesh/images/load?fd=0", "/_mesh/users/eve", "/_mesh/dashboard/tickets", "/swarm/leave":
        assert anna.ask("POST", "/api" + closed, {}).status == 403, closed
    for odd in "/_mesh/volumes/v/backup/", "/_mesh//swarm", "/nodes/../swarm", "/_mesh/volumes/v/backup%00", "/nodes/%0d%0aX", "/nodes/%z":
        assert anna.ask("GET", "/api" + odd).status == 400, odd


def test_streams_a_terminal_and_what_a_read_only_user_gets_of_them(lab: Lab) -> None:
    lab.create("--name", "web", "--constraint", "node.hostname==n2", "--stop-grace-period", "0s", "--log-opt", "tag=t", IMAGE, "sh", "-c",
               "echo '<b>begun'; exec sleep 1000")
    container = lab.running("web")[0]["Status"]["ContainerStatus"]["ContainerID"]
    served = serve(lab, "--no-open")
    anna, idle = served.visitor().enter(), served.threads()
    many = [anna.stream("/services/web/logs?follow=1&stdout=1") for _ in range(8)]  # more than a browser has connections
    assert all(logs.until(b"<b>begun\n") for logs in many)
    events, trace = anna.stream("/events"), anna.stream("/_mesh/trace?drops=1")
    assert trace.until(b'"Watching":true') and anna.run("network", "create", "-d", "overlay", "blue")["ExitCode"] == 0 and events.until(b"blue")
    assert anna.stream("/services/none/logs?stdout=1").head == {"Status": 404, "message": "service none not found"}
    whole = anna.stream("/services/web/logs?stdout=1")
    assert whole.rest().endswith(b"begun\n") and whole.code == 1000
    shell = anna.terminal(container, "sh")
    shell.send(b"echo $((6 * 7))x; exit\n")
    assert b"42x" in shell.rest() and shell.code == 1000
    pasted = anna.terminal(container, "sh", "-c", "stty raw -echo; echo ready; head -c 1000000 | wc -c")
    pasted.until(b"ready")
    pasted.send(b"x" * 1000000)
    assert pasted.until(b"1000000")
    for stream in *many, events, trace:
        stream.close()
    wait_for(lambda: served.threads() <= idle, 20, "the streams to end")

    guest = serve(lab, "--no-open", "--read-only").visitor().enter()
    made = anna.ask("POST", f"/api/containers/{container}/exec", {"Cmd": ["id"]}).json()["Id"]
    assert guest.ask("GET", "/session").json()["ReadOnly"] and guest.stream("/services/web/logs?stdout=1").until(b"begun")
    assert guest.get("/services") and guest.get("/_mesh/services/web/history")
    assert guest.stream(f"/exec/{made}/start").status == guest.stream("/configs").status == 403
    for method, target in (("POST", "/run"), ("DELETE", "/api/services/web"), ("POST", f"/api/containers/{container}/exec"), ("GET", "/api/configs"),
                           ("GET", "/api/_mesh/stacks/shop/source"),
                           ("POST", "/api/_mesh/services/web/rebalance"), ("PUT", "/api/services/web"), ("get", "/api/services")):
        assert guest.ask(method, target, {"Args": ["service", "rm", "web"]}).status == 403, target
    lab.meshctl(1, "volume", "create", "-o", "type=cifs", "-o", "device=//127.0.0.1/x", "-o", "o=password=hunter2", "share")
    assert "hunter2" in str(anna.get("/volumes/share")) and "hunter2" not in str(guest.get("/volumes/share"))
    assert b"hunter2" not in guest.stream("/volumes/share").rest() and lab.running("web")


def test_actions_read_nothing_of_the_serving_machine(lab: Lab, tmp_path: Path) -> None:
    private = tmp_path / "private.env"
    private.write_text("KEY=private\n")
    anna = serve(lab, "--no-open", KEY="private", MESH_STACK_VARIABLE_KEY="private").visitor().enter()
    said = anna.run("stack", "config", "-c", "-", text=STACK + "    environment: [KEY, 'A=${KEY}${HOME}', 'B=${GIVEN}']\n", env={"GIVEN": "yes"})
    assert said["ExitCode"] == 0 and "B: \"yes\"" in said["Output"] and "private" not in str(said) and lab.config not in str(said)
    for more, error in ((f"    env_file: {private}\n", "reads no files"), (f"secrets:\n  s:\n    file: {private}\n", "reads no files"),
                        (f"configs:\n  s:\n    file: {private}\n", "reads no files"), ("configs:\n  s:\n    environment: KEY\n", "is not set"),
                        (f"    security_opt: ['seccomp={private}']\n", "reads no files"), ("    volumes: ['./here:/there']\n", "must be absolute"),
                        ("    ports: [none]\n", "stdin:4")):
        said = anna.run("stack", "deploy", "-c", "-", "shop", text=STACK + more)
        assert said["ExitCode"] == 1 and error in said["Errors"], said
    refused: list[list[Any]] = [
        ["stack", "config", "-c", str(private)], ["stack", "config", "-c", f"-,{private}"], ["stack", "deploy", "--build", "-c", "-", "shop"],
        ["secret", "create", "s", str(private)], ["config", "create", "s", "--", str(private)], ["service", "create", "-e", "KEY", IMAGE],
        ["service", "create", "--env-file", str(private), IMAGE], ["service", "update", "--env-add=KEY", "web"], ["swarm", "join-token", "worker"],
        ["-H", f"unix://{lab.sock(2)}", "service", "rm", "web"], ["service", "rm", "--context", "other", "web"], ["dashboard"], ["__man", str(tmp_path)], [], [1]]
    for args in refused:
        assert anna.ask("POST", "/run", {"Args": args}).status == 400, args
    assert not lab.get(1, "/services") and not lab.get(1, "/secrets") and not lab.get(1, "/configs")

    text = STACK + "    deploy: {replicas: 0}\n"
    plan = json.loads(anna.run("stack", "deploy", "-c", "-", "--dry-run", "--format", "json", "shop", text=text)["Output"])
    assert [(e["Action"], e["Name"]) for e in plan] == [("create", "shop_default"), ("create", "shop_web")] and not lab.get(1, "/services")
    assert "Creating service shop_web" in anna.run("stack", "deploy", "-c", "-", "shop", text=text)["Output"]
    assert anna.run("secret", "create", "key", "-", text="value")["ExitCode"] == 0 and anna.get("/secrets/key")


def test_a_session_outlasts_a_restart_of_the_daemon(lab: Lab) -> None:
    anna = Served(lab, dict(lab.env, MESH_HOST=f"unix://{lab.sock(3)}"), "--no-open").visitor().enter()
    events = anna.stream("/events")
    assert anna.get("/version")
    lab.verb("kill", 3)
    events.rest()
    lab.verb("start", 3)
    assert events.code == 1011 and anna.get("/version")  # the connection that was kept is made again


def test_the_managers_measure_nodes_and_services(lab: Lab) -> None:
    lab.create("--name", "web", "--replicas", "2", "-p", "8080:8000", IMAGE, n=2)
    lab.wait_published(8080, 1)

    def busy() -> Any:
        lab.curl(f"http://{lab.at(1)}:8080/")
        now = lab.get(1, "/_mesh/usage?service=web")
        rates = all(now["Services"][0][key] for key in ("Connections", "BytesIn", "BytesOut"))
        return len(now["Tasks"]) == 2 and rates and all(n["CPU"] is not None for n in now["Nodes"]) and now

    now = wait_for(busy, 30, "rates", every=0.3)
    web = now["Services"][0]
    assert web["Tasks"] == 2 and 0 < web["Memory"] < 100 << 20
    assert all(0 <= n["CPU"] <= n["CPUs"] and 0 < n["Memory"] < n["MemoryTotal"] and 0 < n["Disk"] < n["DiskTotal"] for n in now["Nodes"])
    hour = wait_for(lambda: busy() and (h := lab.get(1, "/_mesh/usage/services/web"))["Series"]["Connections"][-1] and h, 30, "the last point", every=0.3)
    assert hour["Step"] == 10 and len({len(points) for points in hour["Series"].values()}) == 1
    wait_for(lambda: lab.get(1, "/_mesh/usage/nodes/n2")["Series"]["Memory"][-1], 30, "the last point of n2", every=0.3)
    assert lab.raw(1, "GET", "/_mesh/usage/nodes/none")[0] == 404
