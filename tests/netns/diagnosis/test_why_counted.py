# SPDX-License-Identifier: GPL-2.0-or-later
"""What nodes count is shown by `why`, `drops -f` and `trace`; tasks of a node that is down; short answers on a terminal.

    client ── n1 ── n2 ── n3
"""
import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, MESHCTL, Lab, wait_for
from services import address, on_node, overlay, vip, with_python
from terminal import Terminal

ADD_ALL = "To see all of it, add --all."
SEND = """
import socket, sys, time
while True:
    for host in sys.argv[1:]:
        try:
            socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(b"x", (host, 5353))
        except OSError:
            pass
    time.sleep(0.1)
"""


def send(lab: Lab, task: Any, *hosts: str) -> None:
    """Makes the task send datagrams to these addresses until it ends."""
    lab.meshctl(1, "exec", "-d", task["Status"]["ContainerStatus"]["ContainerID"], "/usr/bin/python3", "-c", SEND, *hosts)


@contextlib.contextmanager
def following(lab: Lab, *argv: str) -> Iterator[Callable[..., None]]:
    """Runs a command that streams. The function waits until its output has all the texts."""
    p = lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", *argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    os.set_blocking(p.stdout.fileno(), False)
    out = bytearray()

    def has(texts: tuple[str, ...]) -> bool:
        with contextlib.suppress(BlockingIOError):
            out.extend(os.read(p.stdout.fileno(), 1 << 20))
        assert all(text in out.decode() for text in texts), out.decode()[-2000:]
        return True

    yield lambda *texts: wait_for(lambda: has(texts), 15, f"{texts} in {argv}")
    p.terminate()


def why(lab: Lab, name: str) -> str:
    return str(lab.meshctl(1, "why", "--no-connect", name, rc=None).stdout)


@pytest.mark.parametrize("lab", ["ebpf", "nft"], indirect=True)
def test_lost_datagrams_are_shown(lab: Lab) -> None:
    overlay(lab, "net")
    overlay(lab, "far")
    lab.meshctl(1, "service", "create", "-d", "--name", "stats", "--network", "net", "--replicas", "0", IMAGE)
    other, = lab.create("--name", "other", "--network", "far", *on_node(2), IMAGE)
    app, = lab.create("--name", "app", "--network", "net", *on_node(2), *with_python())
    sees = not lab.cannot("show packets", 2)
    send(lab, app, vip(lab, "stats", "net"), address(other, "far"), *(["239.1.2.3"] if sees else []))
    reasons = ["no_backend", "isolated", *(["multicast"] if sees else [])]

    with following(lab, "drops", "-f") as shows:
        shows(*(f" {reason}: " for reason in reasons), "> stats" if sees else "to stats")
    assert "clients of stats are refused" in why(lab, "stats")
    said = why(lab, "n2")
    assert all(f"for the reason {reason}" in said for reason in (reasons if sees else ["isolated"])), said
    said = why(lab, "app")
    assert "multicast" not in said and ("for the reason isolated" in said) == sees, said
    if sees:
        with following(lab, "trace", "--from", "app") as shows:
            shows(*(f" {reason}: " for reason in reasons))


@pytest.mark.long
def test_a_socket_that_calls_an_ended_task_is_shown(lab: Lab) -> None:
    overlay(lab, "net")
    gone, = lab.create("--name", "gone", "--network", "net", *on_node(2), IMAGE)
    app, = lab.create("--name", "app", "--network", "net", *on_node(2), IMAGE)
    lab.meshctl(1, "service", "rm", "gone")

    def is_counted() -> bool:
        before = lab.drops(2, "unknown_dst")
        said = lab.exec(app, "timeout", "2", "wget", "-O-", f"http://{address(gone, 'net')}:8000/", rc=None).stderr
        return "refused" in said and lab.drops(2, "unknown_dst") > before

    wait_for(is_counted, 20, "the address to refuse")
    with following(lab, "drops", "-f") as shows:
        shows("watching on n2")
        assert is_counted()
        shows("REFUSED unknown_dst")


@pytest.mark.long
@pytest.mark.parametrize("lab", ["ebpf", "nft"], indirect=True)
def test_clients_of_a_service_that_is_not_ready_are_shown(lab: Lab) -> None:
    lab.meshctl(1, "service", "create", "-d", "--name", "shy", "-p", "8080:8000", "-l", "mesh.ready=false", IMAGE)
    wait_for(lambda: lab.running("shy"), 30, "the task")
    wait_for(lambda: lab.curl(f"http://{lab.at(1)}:8080/", rc=None, m=1).returncode and lab.drops(1, "no_backend"), 20, "a refusal")
    with following(lab, "drops", "-f") as shows:
        shows("watching on n1")
        lab.curl(f"http://{lab.at(1)}:8080/", rc=7)
        shows("DROPPED no_backend", f"{lab.client_addr}:")


@pytest.mark.long
def test_commands_say_that_the_node_of_a_task_is_down(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, managers=1)
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "1s")
    overlay(lab, "net")
    db, = lab.create("--name", "db", "--network", "net", "--hostname", "db{{.Task.Slot}}", *on_node(3), IMAGE)
    app, = lab.create("--name", "app", "--network", "net", "-e", "DB=db1", *on_node(1), IMAGE)
    lab.verb("cut", 3)
    lab.wait_nodes(1, "down")

    for name in "db.1", f"db.1.{db['ID']}":
        for argv in ["exec", name, "true"], ["logs", name], ["inspect", name], ["cp", f"{name}:/etc/hosts", str(tmp_path)], ["container", "top", name]:
            assert "node n3 is down" in lab.meshctl(1, *argv, rc=1).stderr, argv
    assert "on n3, which is down" in why(lab, db["ID"])
    with following(lab, "trace", "--to", f"db.1.{db['ID']}") as shows:
        shows("node n3: this node of task db.1.")
    wait_for(lambda: lab.exec(app, "nslookup", "db1", rc=None) and "a name of db.1 on n3, but that node is down" in why(lab, "app"), 30, "the finding")

    lab.meshctl(1, "service", "update", "-d", "--constraint-rm", "node.hostname==n3", "--constraint-add", "node.hostname==n2", "db")
    wait_for(lambda: lab.meshctl(1, "exec", "db.1", "true", rc=None).returncode == 0, 30, "the slot's name to mean the successor")


def on_terminal(lab: Lab, *argv: str, status: int = 0) -> list[str]:
    with Terminal([MESHCTL, "-H", f"unix://{lab.sock(1)}", "why", *argv], lab.env) as t:
        assert t.end() == status, t.text
        return t.text.splitlines()


def test_a_service_that_is_well_takes_few_lines(lab: Lab) -> None:
    lab.create("--name", "calm", "-p", "8090:8000", IMAGE)
    lab.wait_published(8090)
    wait_for(lambda: "; serving: " in (said := lab.meshctl(1, "why", "calm", rc=None).stdout) and "untried" not in said, 30, "all checks to pass")

    summary, evidence, unknown, flag = on_terminal(lab, "calm")
    assert summary.startswith("service calm: 1 of 1 tasks run; serving: a client got an answer ") and flag == ADD_ALL
    assert evidence.startswith("checked  published port 8090/tcp: ")
    assert unknown.startswith("unknown  whether requests to it succeed: ")
    assert on_terminal(lab, "calm.1")[2:] == [unknown, ADD_ALL]
    for lines in on_terminal(lab, "--all", "calm"), why(lab, "calm").splitlines():
        assert {"traffic", "checked", "unknown"} <= {line[:7] for line in lines} and "--all" not in lines[-1], lines

    lab.meshctl(1, "service", "scale", "calm=0")
    assert on_terminal(lab, "calm")[1] == "info     it is scaled to 0 tasks, so nothing answers"

    lab.meshctl(1, "service", "update", "-d", "--replicas", "1", "--constraint-add", "node.hostname==nowhere", "calm")
    wait_for(lambda: "no node can take" in why(lab, "calm"), 30, "the finding")
    assert any(line.startswith("  mend:") for line in on_terminal(lab, "calm", status=1))


def test_a_stack_that_is_well_fits_a_screen(lab: Lab, tmp_path: Path) -> None:
    file = tmp_path / "stack.yml"
    file.write_text("services:\n" + "".join(f"  s{i}: {{image: '{IMAGE}', deploy: {{replicas: 0}}}}\n" for i in range(30)))
    lab.meshctl(1, "stack", "deploy", "-d", "-c", str(file), "many")

    brief = on_terminal(lab, "--no-connect", "many")
    assert len(brief) <= 22 and max(map(len, brief)) <= 80, brief
    assert brief[0] == "stack many: 0 of 30 services serving, 0 failing, 30 unknown" and brief[-1] == ADD_ALL
    assert all(sum(f"many_s{i}: not published" in line for line in lines) == 1
               for lines in (on_terminal(lab, "--no-connect", "--all", "many"), why(lab, "many").splitlines()) for i in range(30))
