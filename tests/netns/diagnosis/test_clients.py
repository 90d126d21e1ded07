# SPDX-License-Identifier: GPL-2.0-or-later
"""A service is well if its clients are answered. tests/unit/control/why/test_why_clients.c has the exact rules.

    client ── n1 (ebpf), n2 (nft)
"""
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable

import pytest
from door import Door
from meshlab import IMAGE, Lab, run, wait_for
from services import on_node
from webhook import Webhook

pytestmark = pytest.mark.any_plane

Make = Callable[..., Lab]

# busybox's nc runs this for every connection. The file /tmp/mode makes it fail.
SERVER = r"""
read -r _
case $(cat /tmp/mode 2>/dev/null) in
hang) exec sleep 1000;;
close) exit;;
late) sleep 2;;
keep) echo pong; exec sleep 1000;;
esac
while read -r _ value && [ -n "$value" ]; do :; done
printf 'HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n'
"""
CLOSE_THE_DOOR = "table inet closed { chain input { type filter hook input priority 0; iif != lo tcp dport { 80, 443 } drop; }; }"


def serve(lab: Lab, name: str, *flags: str) -> Any:
    return lab.create("--name", name, "--stop-grace-period", "0s", *flags, IMAGE, "nc", "-ll", "-p", "8000", "-e", "sh", "-c", SERVER)[0]


def set_mode(lab: Lab, service: str, mode: str) -> None:
    lab.meshctl(1, "exec", service, "sh", "-c", f"echo {mode} >/tmp/mode")


def alarms(lab: Lab, name: str) -> dict[str, Any]:
    return {f["Cause"]: f for f in lab.get(1, f"/_mesh/why?watch=0&name={name}")["Findings"] if f["Severity"] != "info"}


def state_of(lab: Lab, name: str) -> str:
    return str(lab.get(1, f"/_mesh/why?watch=0&name={name}")["State"])


def visit(lab: Lab, url: str) -> bool:
    return bool(lab.curl(url, rc=None, m=0.5).returncode == 0)


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_a_port_that_stops_answering_is_an_error_until_it_answers(lab: Lab) -> None:
    """The service polls answers after its clients have given up, and closes treats them as a server treats a scanner."""
    broken = {"hangs1": (1, "hang"), "hangs2": (2, "hang")}
    services = {"polls": (2, "late"), "closes": (1, "close"), **broken}
    ports = {name: 8080 + i for i, name in enumerate(services)}

    def answers(name: str) -> bool:
        return visit(lab, f"http://{lab.addr(3 - services[name][0])}:{ports[name]}/")

    def start(name: str) -> None:
        k, mode = services[name]
        serve(lab, name, "-p", f"{ports[name]}:8000", *on_node(k))
        wait_for(lambda: answers(name), what="an answer")
        set_mode(lab, name, mode)

    with ThreadPoolExecutor(len(services)) as pool:
        list(pool.map(start, services))
        wait_for(lambda: not any(list(pool.map(answers, services))) and all("clients" in alarms(lab, name) for name in broken),
                 60, "the findings", every=0.5)

    for name in "polls", "closes":
        assert not alarms(lab, name) and state_of(lab, name) == "unknown"
    for name, (k, _) in broken.items():
        found = alarms(lab, name)["clients"]
        assert found["Severity"] == "error" and f"{name}.1 on n{k} accepts them at port 8000, and does not answer" in found["Text"]
        assert state_of(lab, name) == "failing"

        set_mode(lab, name, "well")
        wait_for(lambda: answers(name) and not alarms(lab, name) and state_of(lab, name) == "serving", what="an answer to end it")


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
@pytest.mark.parametrize("k", [1, 2])
def test_clients_that_find_no_ready_task_fail(lab: Lab, k: int) -> None:
    """The daemon refuses these clients, and not the driver. The question about the cluster also goes to the node without a task."""
    url = f"http://{lab.addr(k)}:8080/"
    serve(lab, "api", "-p", "8080:8000", "-l", "mesh.ready=test ! -e /tmp/mode", *on_node(1))
    wait_for(lambda: visit(lab, url) and not alarms(lab, "api"), what="an answer")

    set_mode(lab, "api", "unready")
    found = wait_for(lambda: not visit(lab, url) and alarms(lab, "").get("clients"), 30, "the finding")
    assert found["Severity"] == "error" and "they are refused, because no task serves" in found["Text"]


@pytest.mark.long
@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_a_port_that_never_answers_is_no_fault(lab: Lab) -> None:
    """The second service has the same clients, and shows when they would have made a finding."""
    lab.meshctl(1, "network", "create", "-d", "overlay", "--ipv6", "logs")
    for name in "syslog", "api":
        serve(lab, name, "--network", "logs")
    caller = lab.create("--name", "caller", "--network", "logs", "--stop-grace-period", "0s", IMAGE, "sleep", "1000")[0]
    wait_for(lambda: lab.exec(caller, "wget", "-qO-", "http://api:8000/", rc=None).returncode == 0, what="an answer")
    for name in "syslog", "api":
        set_mode(lab, name, "hang")

    def is_told() -> bool:
        lab.exec(caller, "sh", "-c", "for name in syslog api; do echo line | timeout 1 nc $name 8000; done", rc=None)
        return "clients" in alarms(lab, "api")

    wait_for(is_told, 30, "the finding")
    assert not alarms(lab, "syslog")


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_port_that_has_answered_only_a_pool_is_judged_too(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1)
    serve(l, "db", "-p", "8080:8000")
    l.wait_serving("db")
    set_mode(l, "db", "keep")
    pool = l.spawn(0, "bash", "-c", f"exec 3<>/dev/tcp/{l.addr(1)}/8080; echo ping >&3; head -1 <&3; exec sleep 1000", stdout=subprocess.PIPE)
    assert pool.stdout.readline() == "pong\n"

    set_mode(l, "db", "hang")
    wait_for(lambda: not visit(l, f"http://{l.addr(1)}:8080/") and "clients" in alarms(l, "db"), 120, "the finding")


@pytest.mark.long
@pytest.mark.timeout(300)
def test_a_hang_behind_the_proxy_is_told_from_long_polls(fresh_lab: Make) -> None:
    """The service polls has answered within the last minute, and hangs has not."""
    l = fresh_lab(nodes=1)
    for name, mode in ("hangs", "hang"), ("polls", "late"):
        serve(l, name, "-l", f"mesh.http.host={name}.test")
        Door(l).wait(f"{name}.test")
        set_mode(l, name, mode)

    def ask(name: str, patience_s: float) -> None:
        l.client("curl", "-sk", "--http2", "-m", str(patience_s), "--connect-to", f"::{l.addr(1)}:", f"https://{name}.test/", rc=None)

    def is_told() -> bool:
        ask("polls", 5)
        for name in ["polls", "hangs"] * 4:
            ask(name, 0.5)
        assert not alarms(l, "polls")
        return "requests" in alarms(l, "hangs")

    wait_for(is_told, 120, "the hang")


def test_a_node_remembers_what_was_open_and_what_answered(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1)
    url = f"http://{l.addr(1)}:8080/"
    serve(l, "shop", "-l", "mesh.http.host=shop.test")
    serve(l, "api", "-p", "8080:8000")
    Door(l).wait("shop.test")
    wait_for(lambda: visit(l, url), what="an answer")
    wait_for(lambda: l.get(1, "/_mesh/why")["Well"] and "answers 8000" in Path(l.state(1), "seen-answered").read_text(), what="the history")

    l.verb("stop", 1)
    l.node_exec(1, "nft", CLOSE_THE_DOOR)
    l.verb("start", 1)
    wait_for(lambda: "door_firewall" in alarms(l, "shop"), what="the closed door")
    said = l.meshctl(1, "why", "--no-connect", rc=1).stdout
    assert " 1 failing, " in said and "table inet closed, chain input drops them" in said, said

    set_mode(l, "api", "hang")
    wait_for(lambda: not visit(l, url) and "clients" in alarms(l, "api"), 60, "the hang")

    # The remedy for a port that is to stay closed makes it one that has always been closed.
    l.run(alarms(l, "shop")["door_firewall"]["Mend"].rpartition(": ")[2].split())
    assert not alarms(l, "shop")


def test_a_container_in_a_crash_loop_is_a_warning(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1)
    l.meshctl(1, "run", "-d", "--name", "loops", "--restart", "always", IMAGE, "sh", "-c", "exit 3")
    l.meshctl(1, "run", "-d", "--name", "ticks", "--restart", "always", IMAGE, "true")
    assert "container loops fails" in wait_for(lambda: alarms(l, "").get("crash"), what="the crash loop")["Text"]
    l.meshctl(1, "rm", "-f", "loops")
    assert not alarms(l, "")


def test_the_full_disk_of_a_mount_is_an_error(fresh_lab: Make, tmp_path: Path) -> None:
    run("mount", "-t", "tmpfs", "-o", "size=20m", "disk", tmp_path)
    try:
        l = fresh_lab(nodes=1)
        l.create("--name", "db", "--stop-grace-period", "0s", "--mount", f"type=bind,source={tmp_path},target=/data", IMAGE)
        assert "disk" not in alarms(l, "db")
        l.run(["dd", "if=/dev/zero", f"of={tmp_path}/filler", "bs=1M"], rc=1)
        assert alarms(l, "db")["disk"]["Text"] == "a mount of db.1 on n1 is on a disk that is full"
    finally:
        run("umount", "-l", tmp_path)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_the_watch_tells_of_clients_logs_and_ways(fresh_lab: Make) -> None:
    l = fresh_lab()
    url = f"http://{l.addr(1)}:8080/"
    trace = r'Traceback (most recent call last):\n  File "/app/worker.py", line 12, in send\nSMTPError: wrong password hunter2\n'
    with Webhook(l.netns(0), l.client_addr) as hook:
        l.meshctl(1, "swarm", "update", "--notify", hook.url)
        serve(l, "api", "-p", "8080:8000", *on_node(1))
        l.create("--name", "mailer", *on_node(1), "--stop-grace-period", "0s", IMAGE, "sh", "-c", f"while sleep 2; do printf '{trace}'; done")
        wait_for(lambda: visit(l, url), what="an answer")
        set_mode(l, "api", "hang")
        wait_for(lambda: not visit(l, url) and ("error", "service api") in hook.told(), 150, "the notice", every=1)
        hook.wait("warning", "service mailer")

        l.meshctl(1, "service", "update", "--force", "api")
        l.meshctl(1, "service", "rm", "mailer")
        assert "unconfirmed" in hook.wait("event", "service api")["Plain"]
        assert ", unconfirmed: " in l.meshctl(1, "swarm", "notify").stdout
        assert "the service was removed" in hook.wait("resolved", "service mailer")["Plain"]
        assert ("resolved", "service api") not in hook.told()
        assert visit(l, url)
        hook.wait("resolved", "service api")

        l.node_exec(3, "nft", "table netdev cut { chain in { type filter hook egress device eth0 priority 0; ip daddr " + l.addr(2) + " udp dport 4789 drop; }; }")
        assert "cannot talk" in hook.wait("error", "node n2", 420)["Plain"]
        assert "hunter2" not in str(hook.taken()) and len(hook.told()) == 6


def test_the_signs_of_life_stop_while_notices_fail(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1, images=False)
    with Webhook(l.netns(0), l.client_addr) as hook:
        hook.status = 404
        l.meshctl(1, "swarm", "update", "--notify", hook.url)
        l.meshctl(1, "swarm", "notify", "--test", rc=1)

        # A new URL is called at once, and so before the post's next attempt.
        l.meshctl(1, "swarm", "update", "--notify-alive", f"{hook.origin}/ping")
        attempts = len(hook.requests)
        wait_for(lambda: len(hook.requests) >= attempts + 2, 60, "two more attempts")
        assert {r.method for r in hook.requests} == {"POST"}

        hook.status = 200
        wait_for(lambda: hook.requests[-1].method == "GET", 60, "the sign of life")
