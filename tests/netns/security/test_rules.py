# SPDX-License-Identifier: GPL-2.0-or-later
"""Who may connect with whom: mesh.allow.from, mesh.allow.to and networks that deny by default.

    client .10 ──┬── n1 .11 (manager) ── web, which calls
                 └── n2 .12 ──────────── db, which is called
"""
import json
import re
import subprocess
import sys
import time
from typing import Any

import pytest
from machines import Network
from meshlab import IMAGE, MESHCTL, wait_for
from services import address, addresses, label, on_node, overlay

# Holds a connection until the other side ends it.
HOLD = """
import socket, sys
s = socket.create_connection((sys.argv[1], 8000), 5)
s.settimeout(300)
print("open", flush=True)
try: print("ended", s.recv(1), flush=True)
except TimeoutError: print("kept", flush=True)
except OSError as e: print("ended", e, flush=True)
"""

# A name server, whose arguments are FIRST-PART=ADDRESS. It also listens on two ports.
HOSTS = """
import socket, sys
known = dict(arg.split("=") for arg in sys.argv[1:])
servers = [socket.create_server(("", port)) for port in (9001, 9002)]
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("0.0.0.0", 53))
print("up", flush=True)
while True:
    q, who = s.recvfrom(2000)
    end = q.index(0, 12) + 5
    at = known.get(q[13:13 + q[12]].decode().lower()) if q[end - 4:end - 2] == bytes([0, 1]) else None
    record = bytes.fromhex("c00c 0001 0001 0000003c 0004") + socket.inet_aton(at) if at else b""
    s.sendto(q[:2] + bytes([0x81, 0x80, 0, 1, 0, bool(at), 0, 0, 0, 0]) + q[12:end] + record, who)
"""


def on(k, *args):
    return [*args, *on_node(k), IMAGE]


def vip(lab, service, prefix):
    ends = json.loads(lab.meshctl(1, "service", "inspect", service).stdout)[0]["Endpoint"]["VirtualIPs"]
    return next(v["Addr"].split("/")[0] for v in ends if v["Addr"].startswith(prefix))


def reaches(lab, task, to, m=1):
    """By the packet, not by a socket hook: a process of the machine in the task's namespace."""
    return lab.inside(task, "curl", "-gsS", "-m", str(m), f"http://{to}/", rc=None).returncode == 0


def kept_out(lab: Any, caller: Any, host: str, port: int, k: int, reason: str) -> bool:
    """No connection is answered until node k has counted a drop for that reason. A busy node shows its counters late."""
    before, end = lab.drops(k, reason), time.monotonic() + 10
    while time.monotonic() < end:
        outcome = lab.dial(host, port, caller)
        assert outcome == "dropped", f"the connection to {host} port {port} was {outcome}"
        if lab.drops(k, reason) > before:
            return True
    return False


def test_who_may_connect(lab):
    overlay(lab, "net", "--ipv6", "--subnet", "10.78.0.0/24", "--subnet", "fd00:78::/64")
    web, = lab.create("--name", "web", "--network", "net", *on(1))
    other, = lab.create("--name", "other", "--network", "net", *on(1))
    db, = lab.create("--name", "db", "--network", "net", "-p", "8080:8000", "--label", "mesh.allow.from=web:8000", *on(2))
    at = address(db, "net")
    six = next(a for a in addresses(db) if a.startswith("fd00:78:"))
    wait_for(lambda: reaches(lab, web, f"{at}:8000"), 10, "web to reach db")
    assert reaches(lab, web, f"[{six}]:8000", 10)
    service = vip(lab, "db", "10.78.")
    assert reaches(lab, web, f"{service}:8000", 10)
    for host in at, six, service:
        assert kept_out(lab, other, host, 8000, 2, "allow_from"), host
    # Clients outside are nobody that the rule names.
    assert kept_out(lab, 0, lab.addr(1), 8080, 2, "allow_from")

    # A change: connections that it forbids end, and who is named now gets in.
    held = lab.spawn(None, "nsenter", "-t", str(web["Status"]["ContainerStatus"]["PID"]), "-n", sys.executable, "-c", HOLD, at, stdout=-1)
    assert held.stdout.readline() == "open\n"
    label(lab, "db", "mesh.allow.from=other,outside")
    assert "ended" in held.stdout.readline()
    wait_for(lambda: reaches(lab, other, f"{at}:8000"), 10, "other to reach db")
    assert kept_out(lab, web, at, 8000, 2, "allow_from")
    lab.wait_published(8080, 1, 2)

    # Whom a service may call: its own node sees to it.
    lab.spawn(0, sys.executable, "-c", "import signal, socket; s = socket.create_server(('', 9000)); signal.pause()")
    wait_for(lambda: lab.dial(lab.client_addr, 9000, other) == "open", 10, "other to reach a server outside")
    label(lab, "other", "mesh.allow.to=web")
    wait_for(lambda: kept_out(lab, other, at, 8000, 1, "allow_to"), 10, "other to be kept from db")
    assert reaches(lab, other, f"{address(web, 'net')}:8000", 10)
    assert kept_out(lab, other, lab.client_addr, 9000, 1, "allow_to") and lab.dial(lab.client_addr, 9000, web) == "open"
    lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.allow.to", "other")
    wait_for(lambda: reaches(lab, other, f"{at}:8000"), 10, "other to reach db again")


def test_the_tasks_of_a_removed_service_keep_its_rules(lab: Any) -> None:
    overlay(lab, "net")
    web, other = (lab.create("--name", name, "--network", "net", *on(1))[0] for name in ("web", "other"))
    lingers = "--stop-signal", "SIGCONT", "--stop-grace-period", "2m"
    db, = lab.create("--name", "db", "--network", "net", "-l", "mesh.allow.from=web", "-l", "mesh.allow.to=web", *lingers, *on(2))

    lab.meshctl(1, "service", "rm", "db")
    lab.wait_in_force()
    assert kept_out(lab, db, address(other, "net"), 8000, 2, "allow_to") and kept_out(lab, other, address(db, "net"), 8000, 2, "allow_from")
    assert reaches(lab, db, f"{address(web, 'net')}:8000", 10)
    lab.meshctl(2, "kill", db["Status"]["ContainerStatus"]["ContainerID"])


def test_a_network_that_denies(lab):
    overlay(lab, "shut", "--opt", "mesh.default=deny")
    web, = lab.create("--name", "web", "--network", "shut", *on(1))
    db, = lab.create("--name", "db", "--network", "shut", *on(2))
    at = f"{address(db, 'shut')}:8000"
    assert kept_out(lab, web, address(db, "shut"), 8000, 2, "default_deny")
    label(lab, "db", "mesh.allow.from=web")
    wait_for(lambda: reaches(lab, web, at), 10, "web to reach db")
    for bad, why in (("mesh.allow.from=api.example.com", "Names outside the cluster cannot be given"), ("mesh.allow.to=10.0.0.0/8:x", "a port of")):
        assert why in lab.meshctl(1, "service", "update", "-d", "--label-add", bad, "web", rc=1).stderr
    assert "none of allow, deny" in lab.meshctl(1, "network", "create", "-d", "overlay", "--opt", "mesh.default=no", "x", rc=1).stderr


def test_policy_says_what_the_nodes_do(lab):
    """Each question is also tried with a connection; a drop names the rule that policy names."""
    overlay(lab, "open")
    overlay(lab, "shut", "--opt", "mesh.default=deny")
    assert "without rules" not in lab.meshctl(1, "policy").stderr
    tasks = {
        "web": lab.create("--name", "web", "--network", "open", *on(1))[0],
        "other": lab.create("--name", "other", "--network", "open", "--network", "shut", "-p", "8081:8000", *on(1))[0],
        "db": lab.create("--name", "db", "--network", "open", "-p", "8080:8000", "--label", "mesh.allow.from=web:8000,wbe", *on(2))[0],
        "cache": lab.create("--name", "cache", "--network", "shut", "-p", "8082:8000", *on(2))[0],
    }
    rows = {r["Name"]: r for r in map(json.loads, lab.meshctl(1, "policy", "--format", "json").stdout.splitlines())}
    assert {n: (r["CalledBy"], r["Calls"]) for n, r in rows.items()} == {
        "db": ("web:8000", "everybody"), "cache": ("outside", "everybody"), "other": ("all on open, outside", "everybody")}
    assert rows["db"]["WithoutEffect"] == "wbe (no such service)"
    shown = lab.meshctl(1, "policy")
    assert re.search(r"SERVICE +CALLED BY +CALLS +WITHOUT EFFECT\n", shown.stdout) and "1 other service without rules" in shown.stderr
    assert "web" in lab.meshctl(1, "policy", "ls", "-qa").stdout.split()

    wait_for(lambda: reaches(lab, tasks["web"], f"{address(tasks['db'], 'open')}:8000"), 10, "web to reach db")
    trace = subprocess.Popen([MESHCTL, "trace", "--drops", "--format", "json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=lab._env(1))
    for _ in lab.nodes:
        assert trace.stderr.readline().startswith("watching on ")
    try:
        for caller, called, network, want in (
                ("web", "db", "open", "mesh.allow.from=web:8000 of db"),
                ("other", "db", "open", "mesh.allow.from=web:8000,wbe of db"),
                ("other", "cache", "shut", "mesh.default=deny of network shut"),
                ("db", "other", "open", "no rule forbids it"),
                ("db", "cache", "ingress", "mesh.default=deny of network shut")):
            to = f"{address(tasks[called], network)}:8000"
            reached = lab.dial(address(tasks[called], network), 8000, tasks[caller]) == "open"
            for end in (to, f"{called}:8000"):
                said = lab.meshctl(1, "policy", "test", caller, end, rc=0 if reached else 1).stdout
                assert f"{'yes' if reached else 'no'}, on network {network}: {want}\n" in said
            while not reached:
                e = json.loads(trace.stdout.readline())["Event"]
                if e["To"] == to:
                    assert e["Rule"] == want
                    break
        assert lab.dial(lab.addr(1), 8080) == "dropped"
        assert lab.meshctl(1, "policy", "test", lab.client_addr, "db:8000", rc=1).stdout == "no: mesh.allow.from=web:8000,wbe of db\n"
        while (e := json.loads(trace.stdout.readline())["Event"])["To"] != f"{lab.addr(1)}:8080":
            pass
        assert e["Rule"] == "mesh.allow.from=web:8000,wbe of db"
    finally:
        trace.kill()
        trace.wait()
    lab.wait_published(8082, 1, 2)
    assert lab.meshctl(1, "policy", "test", "outside", "cache:8000").stdout == "yes: no rule forbids it\n"
    assert "is no service, no address" in lab.meshctl(1, "policy", "test", "nope", "db", rc=2).stderr


def test_recorded_rules_allow_what_was_seen(lab):
    """What policy record proposes keeps an open connection, and keeps others out."""
    overlay(lab, "net")
    web, = lab.create("--name", "web", "--network", "net", *on(1))
    other, = lab.create("--name", "other", "--network", "net", *on(1))
    db, = lab.create("--name", "db", "--network", "net", *on(2))
    at = address(db, "net")
    wait_for(lambda: reaches(lab, other, f"{address(web, 'net')}:8000"), 10, "other to reach web")
    held = lab.spawn(None, "nsenter", "-t", str(web["Status"]["ContainerStatus"]["PID"]), "-n", sys.executable, "-c", HOLD, at, stdout=-1)
    assert held.stdout.readline() == "open\n"
    line = lab.meshctl(1, "policy", "record", "--for", "1s", "db").stdout
    assert line == "meshctl service update --label-add mesh.allow.from=web:8000 db\n"
    lab.meshctl(1, *line.split()[1:])
    wait_for(lambda: kept_out(lab, other, at, 8000, 2, "allow_from"), 10, "other to be kept from db")
    assert reaches(lab, web, f"{at}:8000", 10) and held.poll() is None
    assert "# db has mesh.allow.from=web:8000" in lab.meshctl(1, "policy", "record", "--for", "0s", "db").stdout


def test_host_names_are_recorded_and_tested(lab: Any) -> None:
    """No rule with a name opens a node's address, so that one is proposed as outside."""
    def hold(task: Any, host: str, port: int) -> None:
        pid = str(task["Status"]["ContainerStatus"]["PID"])
        held = lab.spawn(None, "nsenter", "-t", pid, "-n", sys.executable, "-c", HOLD.replace("8000", str(port)), host, stdout=-1)
        assert held.stdout.readline() == "open\n"

    def proposal(service: str) -> list[str]:
        return list(lab.meshctl(1, "policy", "record", "--for", "0s", "--to", service).stdout.splitlines()[-1].split())

    server = lab.spawn(0, sys.executable, "-c", HOSTS, f"api={lab.client_addr}", f"node={lab.addr(1)}", stdout=-1)
    assert server.stdout.readline() == "up\n"
    lab.spawn(1, sys.executable, "-c", "import signal, socket; s = socket.create_server(('', 9003)); signal.pause()")
    overlay(lab, "net")
    web, = lab.create("--name", "web", "--network", "net", "--dns", lab.client_addr, *on(2))
    other, = lab.create("--name", "other", "--network", "net", "--dns", lab.client_addr, *on(2))
    for name in "API.pay.example", "node.pay.example":
        lab.exec(web, "nslookup", "-type=a", name + ".")
    hold(web, lab.client_addr, 9001)
    hold(other, lab.client_addr, 9002)
    command = proposal("web")
    assert command[-2:] == ["mesh.allow.to=dns:api.pay.example:9001", "web"]
    assert proposal("other")[-2] == "mesh.allow.to=outside:9002"

    wait_for(lambda: lab.dial(lab.addr(1), 9003, web) == "open", 10, "web to reach the node")
    hold(web, lab.addr(1), 9003)
    assert proposal("web")[-2] == "mesh.allow.to=dns:api.pay.example:9001,outside:9003"
    seen = lab.get(1, "/_mesh/policy/seen")
    assert "Hosts" not in seen and {"From": "web", "To": "outside", "Port": 9001} in seen["Calls"]

    lab.meshctl(1, *command[1:-1], "-d", "web")
    assert "dns:api.pay.example:9001" in lab.meshctl(1, "policy", "ls").stdout
    assert lab.meshctl(1, "policy", "test", "web", "dns:api.pay.example:9001").stdout == "yes: mesh.allow.to=dns:api.pay.example:9001 of web\n"
    assert "allowed once api.pay.example resolves to it" in lab.meshctl(1, "policy", "test", "web", f"{lab.client_addr}:9001", rc=1).stdout
    assert "is a service: write its name" in lab.meshctl(1, "policy", "test", "web", "dns:other", rc=2).stderr
    assert "only the called end" in lab.meshctl(1, "policy", "test", "dns:api.pay.example", "web", rc=2).stderr


def test_a_dry_run_names_a_new_host(lab: Any) -> None:
    def deploy(rule: str, flag: str) -> str:
        file = f"services:\n  web:\n    image: {IMAGE}\n    deploy:\n      replicas: 0\n      labels:\n        mesh.allow.to: {rule}\n"
        done = lab.meshctl(1, "stack", "deploy", flag, "-c", "-", "shop", stdin=file)
        return str(done.stdout + done.stderr)

    deploy("dns:*.s3.example:443", "--detach=false")
    said = deploy("dns:eu.s3.example:443,dns:api.pay.example:443", "--dry-run")
    assert "mesh.allow.to now allows dns:api.pay.example:443 for its outgoing connections" in said


@pytest.mark.long
def test_a_task_with_a_policy_leaves_a_node_that_falls_back(network: Network) -> None:
    n1, n2, _, client = network.lan()
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
    cluster.overlay("net")
    n1.meshctl("node", "update", "--availability", "pause", "n1")
    n1.meshctl("service", "create", "-d", "--name", "db", "--network", "net", "-p", "8080:8000", "--stop-grace-period", "1s",
               "--label", "mesh.allow.from=outside", IMAGE)
    before = client.wait_answer("192.0.2.11", 8080).host
    n1.meshctl("node", "update", "--availability", "active", "n1")
    n2.stop()
    n2.start(driver="nft")
    wait_for(lambda: cluster.task("db").node is n1, 20, "the task to move")
    assert client.wait_answer("192.0.2.12", 8080).host != before
    wait_for(lambda: not n2.meshctl("ps", "-q").stdout, 30, "the old task to end")
