# SPDX-License-Identifier: GPL-2.0-or-later
"""The names of the members of stateful services, and the connections between members."""
import subprocess
import sys
from typing import Any

import pytest

from meshlab import IMAGE, Lab, wait_for
from services import address, overlay, vip
from test_network import lookup, sleeper

pytestmark = pytest.mark.parametrize("lab", ["mixed"], indirect=True)

MEMBER = ("--network", "net", "--label", "mesh.stateful=true")
# Makes one exchange with an echo server, and another for each line of its input.
HOLD = """
import socket, sys
s = socket.create_connection((sys.argv[1], 7000), 10)
while True:
    s.send(b"x")
    print(s.recv(1).decode(), flush=True)
    if not sys.stdin.readline(): break
"""


def hold(lab: Lab, task: Any, target: str) -> Any:
    pid = str(task["Status"]["ContainerStatus"]["PID"])
    wait_for(lambda: lab.exec(task, "nc", target, "7000", "-e", "true", rc=None).returncode == 0, what="the echo server")
    p = lab.spawn(None, "nsenter", "-t", pid, "-n", sys.executable, "-c", HOLD, target, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert p.stdout.readline() == "x\n"
    return p


def test_why_warns_of_two_members_with_one_name(lab: Lab) -> None:
    overlay(lab, "net")
    for name in "a", "b":
        lab.create("--name", name, *MEMBER, "--hostname", "db-{{.Task.Slot}}", IMAGE)
    assert "a member of b has the name db-1 too" in lab.meshctl(1, "why", "a", rc=1).stdout


@pytest.mark.sanitized
def test_a_name_lasts_as_long_as_its_slot(lab: Lab) -> None:
    overlay(lab, "net")
    asker = sleeper(lab, "--network", "net", "--constraint", "node.hostname==n2")[0]
    first, second = sorted(sleeper(lab, *MEMBER, "--restart-condition", "none", name="db", n=2), key=lambda t: int(t["Slot"]))
    assert lab.exec(second, "hostname").stdout == "db-2\n"
    assert lookup(lab, asker, "db")[0] == [vip(lab, "db", "net")]

    lab.run(["kill", "-KILL", str(second["Status"]["ContainerStatus"]["PID"])])
    wait_for(lambda: lookup(lab, asker, "tasks.db")[0] == [address(first, "net")], what="the end of the second task")
    assert lookup(lab, asker, "db-2")[0] == [address(second, "net")]

    lab.verb("kill", 1)
    lab.verb("start", 1)
    lab.wait_nodes()
    sleeper(lab, "--network", "net", name="later")  # All nodes know this task, so they have the state of the new leader.
    assert "name = db-2\n" in lab.exec(asker, "nslookup", address(second, "net"), "127.0.0.11").stdout

    lab.meshctl(1, "service", "scale", "-d", "db=1")
    wait_for(lambda: lookup(lab, asker, "db")[0] == [address(first, "net")], what="the name of the only member")
    assert lookup(lab, asker, "db-2")[0] == []


def test_members_reach_each_other_before_they_serve(lab: Lab) -> None:
    """Each opens its port for clients only after it has reached the other. Their successors wait for that port, and start together."""
    overlay(lab, "net")
    for name, other, node in ("a", "b", "n1"), ("b", "a", "n2"):
        flags = ["--label", "mesh.ready=true"] if name == "a" else []
        program = f"nc -ll -p 7000 -e cat & until nc -w 1 {other} 7000 -e true; do sleep 0.1; done; nc -ll -p 7001 -e cat"
        lab.meshctl(1, "service", "create", "-d", "--name", name, *MEMBER, *flags, "--constraint", f"node.hostname=={node}", "--stop-signal", "SIGKILL",
                    "--restart-delay", "100ms", "--health-cmd", "nc 127.0.0.1 7001 -e true", "--health-interval", "200ms", "--health-retries", "300",
                    IMAGE, "sh", "-c", program)
    old = [lab.wait_running(name, 1)[0]["ID"] for name in "ab"]

    asker = sleeper(lab, "--network", "net")[0]
    assert lookup(lab, asker, "a")[0] == [vip(lab, "a", "net")]

    for name in "ab":
        lab.meshctl(1, "service", "update", "-d", "--no-healthcheck", name)
    wait_for(lambda: sum(t["ID"] not in old for t in lab.running(["a", "b"])) == 2, 40, "both successors")
    for task in lab.running(["a", "b"]):
        assert "warning" not in task["Status"]["Message"]


def test_only_clients_delay_the_stop_of_a_member(lab: Lab) -> None:
    overlay(lab, "net")
    tasks = lab.create("--name", "db", *MEMBER, "--replicas", "2", "--stop-grace-period", "10m", "--stop-signal", "SIGKILL",
                       IMAGE, "nc", "-ll", "-p", "7000", "-e", "cat", n=2)
    first, second = sorted(tasks, key=lambda t: int(t["Slot"]))
    hold(lab, first, address(second, "net"))
    asker = sleeper(lab, "--network", "net")[0]
    client = hold(lab, asker, address(second, "net"))

    lab.meshctl(1, "service", "scale", "-d", "db=1")
    sleeper(lab, "--network", "net", name="later")  # All nodes know this task, so they have also drained the member.
    print(file=client.stdin, flush=True)
    assert client.stdout.readline() == "x\n"

    client.communicate()
    lab.wait_running("db", 1)


def test_a_task_resolves_its_hostname_at_once(lab: Lab) -> None:
    """The second task asks while the first one has the name."""
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "--hostname", "front", "--stop-signal", "SIGKILL", IMAGE,
               "sh", "-c", "nslookup -type=a front 127.0.0.11 >/asked; mv /asked /answer; sleep 100000")
    lab.meshctl(1, "service", "scale", "-d", "web=2")
    for task in lab.wait_running("web", 2):
        answer = lab.exec(task, "sh", "-c", "until cat /answer; do sleep 0.1; done").stdout
        assert address(task, "net") in answer.split()


def test_a_member_needs_a_lasting_name_of_its_own(lab: Lab) -> None:
    create = ("service", "create", "-d", "--name", "db", "--label", "mesh.stateful=true", "--constraint", "node.hostname==none")
    for flags, text in [(["--hostname", "{{.Task.ID}}"], "changes with its task or node"),
                        (["--hostname", "{{.Node.Hostname}}-{{.Task.Slot}}"], "changes with its task or node"),
                        (["--hostname", "x" * 62 + "{{.Task.Slot}}", "--replicas", "10"], "at most 63 characters"),
                        (["--hostname", "one", "--replicas", "2"], "several members would have the name 'one'")]:
        assert text in lab.meshctl(1, *create, *flags, IMAGE, rc=1).stderr

    lab.meshctl(1, *create, "--hostname", "one", IMAGE)
    assert "several members" in lab.meshctl(1, "service", "scale", "-d", "db=2", rc=1).stderr
