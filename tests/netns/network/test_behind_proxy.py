# SPDX-License-Identifier: GPL-2.0-or-later
"""Services without published ports, called by a program that dials the addresses of their tasks, as a proxy does.

    n1 (ebpf): front.1 ──┐
                         ├── network "shop", with IPv6 ──► web
    n2 (nft):  front.2 ──┘
"""
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from meshlab import IMAGE, IMAGE2, MESHCTL, SLOW, Lab, wait_for
from services import address, addresses, on_node, overlay, vip, wait_stopped, with_python

pytestmark = pytest.mark.parametrize("lab", ["mixed"], indirect=True)
Task = dict[str, Any]
BOTH = ["--mode", "global", "--constraint", "node.hostname!=n3", "--network", "shop"]
HELD = ["sh", "-c", 'while [ "$HELD" ] && [ ! -e /go ]; do usleep 20000; done; exec echo-server']
# Arguments: the address of a task that is about to go, types of sockets, addresses to dial. It asks after a line of input.
CALLER = """
import socket, sys
def dial(host, kind):
    s = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind)
    s.setblocking(False)
    s.connect_ex((host, 8000))
    s.settimeout(100)
    return s
doomed = dial(sys.argv[1], socket.SOCK_DGRAM)
calls = [dial(host, getattr(socket, kind)) for host in sys.argv[3:] for kind in sys.argv[2].split()]
print("dialled", flush=True)
try:
    doomed.recv(1)
except ConnectionAbortedError:
    print("aborted", flush=True)
input()
for s in calls:
    s.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
    print(s.makefile("rb").read() if s.type == socket.SOCK_STREAM else s.recv(999))
"""
# Calls an address from many ports. After a line of input, it lets the task go that has answered, and uses the ports again.
REUSER = """
import collections, socket, struct, sys, time
host, ending = sys.argv[1:]
def finish(s):
    assert b"host=" in s.recv(999)
    if ending == "reset":
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    else:
        assert not s.recv(1)
    s.close()
def call(pause):
    calls = collections.deque()
    for port in range(20000, 23000):
        calls.append(socket.create_connection((host, 8000), 30, ("", port)))
        calls[-1].sendall(b"GET /slow?ms=15 HTTP/1.%d\\r\\n\\r\\n" % (ending == "reset"))
        time.sleep(pause)
        if len(calls) > 100:
            finish(calls.popleft())
    for s in calls:
        finish(s)
    print("called", flush=True)
last = socket.create_connection((host, 8000))
call(0)
input()
last.close()
call(0.0003)
"""


@pytest.fixture
def fronts(lab: Lab) -> list[Task]:
    overlay(lab, "shop", "--ipv6")
    return list(lab.create("--name", "front", *BOTH, *with_python("--stop-grace-period", "0s"), n=2))


def ask(lab: Lab, task: Task, host: str) -> str:
    """The name of the container that answers, or the error."""
    url = f"http://[{host}]:8000/" if ":" in host else f"http://{host}:8000/"
    p = lab.exec(task, "timeout", str(int(20 * SLOW)), "wget", "-qO-", url, rc=None)
    return str(p.stdout.split()[0].removeprefix("host=") if p.returncode == 0 else p.stderr or "no answer")


def script(lab: Lab, task: Task, text: str, *args: str) -> Any:
    return lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(lab.node_number(task))}", "exec", "-i", name(task), sys.executable, "-c", text, *args,
                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def name(task: Task) -> str:
    return str(task["Status"]["ContainerStatus"]["ContainerID"][:12])


def listening(lab: Lab, service: str) -> None:
    wait_for(lambda: all(t.get("Listens") for t in lab.get(1, f"/_mesh/services/{service}")["Tasks"] if t["DesiredState"] == "running"), 30,
             "the leader to know the ports")


def wait_drained(lab: Lab, task: Task) -> None:
    wait_for(lambda: next(t for t in lab.get(1, "/_mesh/services/web")["Tasks"] if t["ID"] == task["ID"])["Drained"], 30, "the task to drain")


def held_successor(lab: Lab, *flags: str) -> Task:
    """Updates web, whose command is HELD. The new task does not listen until it has the file /go."""
    lab.meshctl(1, "service", "update", "-d", "--env-add", "HELD=yes", *flags, "web")
    return dict(wait_for(lambda: [t for t in lab.tasks("web") if "until it listens" in str(t["Status"])], 30, "the new task to wait")[0])


def test_the_address_of_a_stopped_task_leads_to_a_serving_one(lab: Lab, fronts: list[Task]) -> None:
    tasks = lab.create("--name", "web", "--mode", "global", "--network", "shop", "--stop-grace-period", "10m", IMAGE, n=3)
    listening(lab, "web")
    old = next(t for t in tasks if lab.node_number(t) == 3)
    members = [t for t in tasks if t is not old]
    others = {name(t) for t in members}
    both = addresses(old, "shop")
    assert [ask(lab, f, a) for f in fronts for a in both] == [name(old)] * 4
    keeps = lab.spawn(None, "nsenter", "-t", str(fronts[0]["Status"]["ContainerStatus"]["PID"]), "-n", "sh", "-c",
                      f"exec python3 -c \"import socket; s = socket.create_connection(('{both[0]}', 8000)); print(flush=True); input(); "
                      "s.sendall(b'GET / HTTP/1.0\\r\\n\\r\\n'); print(s.recv(999))\"", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    keeps.stdout.readline()

    # While it stops, it keeps its open connection, and the other tasks of its service reach it.
    lab.meshctl(1, "node", "update", "--availability", "drain", "n3")
    wait_drained(lab, old)
    assert {ask(lab, f, a) for f in fronts for a in both} <= others
    assert [ask(lab, m, a) for m in members for a in both] == [name(old)] * 4
    assert name(old) in keeps.communicate("\n")[0]

    lab.wait_running("web", 2)
    lab.wait_in_force()
    for k in 1, 2:
        lab.verb("stop", k)
        lab.verb("start", k)
    lab.wait_nodes()
    assert {ask(lab, f, a) for f in fronts for a in both} <= others
    assert all("refused" in ask(lab, m, a) for m in members for a in both)

    lab.meshctl(1, "service", "rm", "web")
    wait_for(lambda: all("refused" in ask(lab, f, a) for f in fronts for a in both), 30, "refusals")


def test_a_task_with_its_own_data_answers_for_itself_or_not_at_all(lab: Lab, fronts: list[Task]) -> None:
    tasks = lab.create("--name", "web", "--replicas", "2", "--network", "shop", "--stop-grace-period", "10m", "--hostname", "web-{{.Task.Slot}}",
                       "--mount", "type=volume,target=/data", IMAGE, n=2)
    listening(lab, "web")
    lab.wait_in_force()
    holds = "import socket, sys; all = [socket.create_connection((a, 8000)) for a in sys.argv[1:]]; input('open\\n')"
    caller = script(lab, fronts[0], holds, *(address(t, "shop") for t in tasks))
    assert caller.stdout.readline() == "open\n"

    lab.meshctl(1, "service", "scale", "-d", "web=1")
    old = wait_for(lambda: [t for t in lab.tasks("web") if t["DesiredState"] != "running"], 30, "a task to be chosen")[0]
    both = addresses(old, "shop")
    wait_drained(lab, old)
    assert [ask(lab, f, a) for f in fronts for a in both] == [f"web-{old['Slot']}"] * 4

    caller.communicate("\n")
    wait_for(lambda: len(lab.tasks("web")) == 1, 30, "the task to end")
    lab.wait_in_force()
    assert all("refused" in ask(lab, f, a) for f in fronts for a in both)


def test_a_connection_waits_for_the_successor_of_the_only_task(lab: Lab, fronts: list[Task]) -> None:
    old = lab.create("--name", "web", "--network", "shop", IMAGE, *HELD)[0]
    listening(lab, "web")
    new = held_successor(lab)
    lab.wait_in_force()
    with ThreadPoolExecutor(4) as pool:
        answers = pool.map(lambda x: ask(lab, *x), [(f, a) for f in fronts for a in addresses(old, "shop")])
        wait_for(lambda: all(lab.inside(f, "ss", "-Htn", "dport = :8000").stdout.count("\n") == 2 for f in fronts), 5, "the connections to wait")
        lab.exec(new, "touch", "/go")
        assert set(answers) == {name(new)}
    assert lab.wait_running("web", 1)[0]["ID"] == new["ID"]

    lab.meshctl(1, "service", "scale", "-d", "web=0")
    wait_stopped(lab, "web")
    lab.wait_in_force()
    assert all("refused" in ask(lab, f, address(new, "shop")) for f in fronts)


@pytest.mark.parametrize("waiting", [False, True])
def test_a_redirected_connection_outlives_another_task(lab: Lab, fronts: list[Task], waiting: bool) -> None:
    """Whenever a task goes, nodes close the sockets whose peer's address has no owner."""
    other = lab.create("--name", "other", "--network", "shop", IMAGE)[0]
    old = lab.create("--name", "web", "--network", "shop", IMAGE, *HELD)[0]
    listening(lab, "web")
    new = held_successor(lab)

    def serve() -> None:
        lab.exec(new, "touch", "/go")
        lab.wait_running("web", 1)

    if not waiting:
        serve()
    lab.wait_in_force()
    kinds = ["SOCK_STREAM"] if waiting else ["SOCK_STREAM", "SOCK_DGRAM"]
    callers = [script(lab, f, CALLER, address(other, "shop"), " ".join(kinds), *addresses(old, "shop")) for f in fronts]
    assert [c.stdout.readline() for c in callers] == ["dialled\n"] * 2
    lab.meshctl(1, "service", "rm", "other")
    assert [c.stdout.readline() for c in callers] == ["aborted\n"] * 2
    serve()
    lab.wait_in_force()
    assert [c.communicate("\n")[0].count(name(new)) for c in callers] == [2 * len(kinds)] * 2


def test_a_new_rule_closes_a_redirected_connection(lab: Lab, fronts: list[Task]) -> None:
    tasks = lab.create("--name", "web", "--replicas", "2", "--network", "shop", *on_node(1), IMAGE, n=2)
    listening(lab, "web")
    lab.meshctl(1, "service", "scale", "-d", "web=1")
    stays = lab.wait_running("web", 1)[0]
    lab.wait_in_force()
    left = addresses(next(t for t in tasks if t["ID"] != stays["ID"]), "shop")
    holds = "import socket, sys; all = [socket.create_connection((a, 8000)) for a in sys.argv[1:]]; input('open\\n')"
    callers = [script(lab, f, holds, *left) for f in fronts]
    assert [c.stdout.readline() for c in callers] == ["open\n"] * 2

    def connections() -> list[int]:
        return [lab.inside(t, "ss", "-Htn", "state", "established").stdout.count(":8000") for t in (stays, *fronts)]

    wait_for(lambda: connections() == [4, 2, 2], 30, "the connections")
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.allow.from=none", "web")
    wait_for(lambda: connections() == [0, 0, 0], 30, "both ends of each to close")


@pytest.mark.parametrize("ending", ["close", "reset"])
def test_a_port_is_used_again_while_its_last_task_goes(lab: Lab, fronts: list[Task], ending: str) -> None:
    """Conntrack still has the ended connections of these ports."""
    old = lab.create("--name", "web", "--network", "shop", "--update-order", "start-first", "--stop-grace-period", "10m", IMAGE)[0]
    listening(lab, "web")
    lab.wait_in_force()
    caller = script(lab, next(f for f in fronts if lab.node_number(f) == 2), REUSER, vip(lab, "web", "shop"), ending)
    assert caller.stdout.readline() == "called\n"
    lab.meshctl(1, "service", "update", "-d", "--force", "web")
    wait_drained(lab, old)
    assert caller.communicate("\n")[0] == "called\n"


def test_a_port_is_used_again_after_a_reset_by_a_task_that_has_gone(lab: Lab, fronts: list[Task]) -> None:
    """By itself, conntrack would send the next SYN to that task."""
    lab.create("--name", "web", "--network", "shop", "--update-order", "start-first", IMAGE)
    listening(lab, "web")
    lab.wait_in_force()
    front = next(f for f in fronts if lab.node_number(f) == 2)
    curl = ["curl", "-sS", "--noproxy", "*", "-m", "30", "--local-port", "24000", f"http://{vip(lab, 'web', 'shop')}:8000/"]
    lab.node_exec(2, "sysctl", "net.netfilter.nf_conntrack_tcp_timeout_close=900")
    refused = lab.inside(front, *curl, "-H", "Too-Long: " + "x" * 9000, rc=None)
    lab.node_exec(2, "sysctl", "net.netfilter.nf_conntrack_tcp_timeout_close=10")
    assert refused.returncode == 56, refused.stderr
    lab.meshctl(1, "service", "update", "-q", "--force", "--update-monitor", "1ms", "web")
    new = lab.wait_running("web", 1)[0]
    lab.wait_in_force()
    assert name(new) in lab.inside(front, *curl).stdout


def test_a_split_does_not_apply(lab: Lab, fronts: list[Task]) -> None:
    lab.create("--name", "green", "--network", "shop", IMAGE2)
    tasks = lab.create("--name", "web", "--replicas", "2", "--network", "shop", "-l", "mesh.split=green=100", IMAGE, n=2)
    lab.meshctl(1, "service", "scale", "-d", "web=1")
    stays = lab.wait_running("web", 1)[0]
    lab.wait_in_force()
    left = addresses(next(t for t in tasks if t["ID"] != stays["ID"]), "shop")
    assert {ask(lab, f, a) for f in fronts for a in left} == {name(stays)}


def test_dnsrr_is_refused(lab: Lab, fronts: list[Task]) -> None:
    tasks = lab.create("--name", "db", "--replicas", "2", "--endpoint-mode", "dnsrr", "--network", "shop", IMAGE, n=2)
    lab.meshctl(1, "service", "scale", "-d", "db=1")
    stays = lab.wait_running("db", 1)[0]
    lab.wait_in_force()
    left = address(next(t for t in tasks if t["ID"] != stays["ID"]), "shop")
    assert all("refused" in ask(lab, f, left) for f in fronts)


def test_a_new_task_is_running_when_it_listens(lab: Lab, fronts: list[Task]) -> None:
    old = lab.create("--name", "web", "--network", "shop", "--update-order", "start-first", IMAGE, *HELD)[0]
    listening(lab, "web")
    new = held_successor(lab, "--image", IMAGE2)
    assert [t["ID"] for t in lab.running("web")] == [old["ID"]]
    lab.exec(new, "touch", "/go")
    wait_for(lambda: new["ID"] in [t["ID"] for t in lab.running("web")], 30, "the new task to run")
    assert ask(lab, fronts[0], address(new, "shop")) == name(new)

    # No task of "front" listens.
    lab.meshctl(1, "service", "update", "-q", "--force", "--update-order", "start-first", "--update-monitor", "1ms", "front", timeout=14 * SLOW)


def test_a_sleeping_service_wakes_for_its_name_and_for_its_last_address(lab: Lab, fronts: list[Task]) -> None:
    made = lab.meshctl(1, "service", "create", "-d", "--name", "blog", "--network", "shop", "-l", "mesh.autoscale=0-2", "-l", "traefik.enable=true",
                       "-e", "LISTEN_DELAY_MS=700", IMAGE)
    assert "traefik.swarm.lbswarm=true" in made.stderr
    task = lab.wait_running("blog", 1)[0]
    for front, by_name in (fronts[0], True), (fronts[0], False), (fronts[1], False):
        lab.meshctl(1, "service", "scale", "-d", "blog=0")
        wait_stopped(lab, "blog")
        lab.wait_in_force()
        answer = ask(lab, front, "blog" if by_name else address(task, "shop"))
        task = lab.wait_running("blog", 1)[0]
        assert answer == name(task)


def test_a_published_port_without_a_listener_does_not_hold_up_the_virtual_ip(lab: Lab, fronts: list[Task]) -> None:
    task = lab.create("--name", "web", "--network", "shop", "-p", "8080:9999", *on_node(3), IMAGE)[0]
    wait_for(lambda: ask(lab, fronts[0], vip(lab, "web", "shop")) == name(task), 15, "an answer", every=0.3)
