# SPDX-License-Identifier: GPL-2.0-or-later
"""Names and addresses as programs use them: DNS servers, and cluster members that search for each other."""
import os
import signal
import sys
from typing import Any

import pytest

from meshlab import IMAGE, Lab, run, wait_for
from services import address, overlay, vip
from test_network import DNS_ASK, lookup, sleeper

# A DNS server that binds port 53 on all addresses, also IPv6. It answers "here".
SERVER = """
import socket
u = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM); u.bind(("", 53))
t = socket.create_server(("", 53), family=socket.AF_INET6, dualstack_ipv6=True)
print("up", flush=True)
while 1: u.sendto(b"here", u.recvfrom(99)[1])
"""
ASK = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(1)
for i in range(9):
    s.sendto(b"x", (sys.argv[1], int(sys.argv[2])))
    try: print(s.recv(99).decode()); break
    except OSError: pass
"""


def test_a_killed_resolver_is_started_again(lab: Lab) -> None:
    overlay(lab, "net")
    asker = sleeper(lab, "--network", "net", "--constraint", "node.hostname==n1")[0]
    os.kill(int(run("pgrep", "-x", "mesh-dns", "-P", str(lab.pid(1))).stdout), signal.SIGKILL)
    assert lookup(lab, asker, "cli")[0] == [vip(lab, "cli", "net")]
    events = ("events", "--since", "10m", "--until", "0s", "--filter", "event=process-lost", "--format", "{{.Actor.Attributes.process}}: {{.Actor.Attributes.reason}}")
    wait_for(lambda: "mesh-dns: it was ended by signal 9" in lab.meshctl(1, *events).stdout, what="the event")


def test_port_53_of_a_task_is_its_own(lab):
    """A task may bind port 53 on all addresses; 127.0.0.11:53 still resolves names, over UDP and TCP, also after a
    restart of the daemon."""
    overlay(lab, "net")
    dns = lab.create("--name", "dns", "--network", "net", "-p", "5300:53/udp", IMAGE)[0]
    lab.create("--name", "web", "--network", "net", IMAGE)
    pid = str(dns["Status"]["ContainerStatus"]["PID"])
    p = lab.spawn(None, "nsenter", "-t", pid, "-n", sys.executable, "-c", SERVER, stdout=-1)
    assert p.stdout.readline() == "up\n"
    wait_for(lambda: lab.client(sys.executable, "-c", ASK, lab.addr(1), "5300").stdout == "here\n", 10, "an answer at the published port")
    assert lab.inside(dns, sys.executable, "-c", ASK, address(dns, "net"), "53").stdout == "here\n"
    k = lab.node_number(dns)
    for again in (False, True):
        assert lookup(lab, dns, "web")[0] == [vip(lab, "web", "net")]
        tcp = lab.inside(dns, sys.executable, "-c", "import socket; s = socket.create_connection(('127.0.0.11', 53), 5); "
                         "s.send(b'\\0\\x15\\0\\7\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\3web\\0\\0\\1\\0\\1'); print(s.recv(99)[2:4].hex())").stdout
        assert tcp == "0007\n"
        if not again:
            lab.verb("kill", k)
            lab.verb("start", k)
            lab.wait_nodes()


def test_one_short_name_in_two_stacks(lab: Any) -> None:
    overlay(lab, "net")

    def deploy(cli: Any, stack: str, name: str) -> str:
        file = f"version: '3.8'\nservices: {{{name}: {{image: '{IMAGE}', networks: [net]}}}}\nnetworks: {{net: {{external: true}}}}"
        p = cli(1, "stack", "deploy", "--resolve-image", "never", "-c", "-", stack, stdin=file)
        return str(p.stdout + p.stderr)

    assert "ambiguous" not in deploy(lab.meshctl, "prod", "api") + deploy(lab.docker, "test", "api")
    tasks = {name: lab.wait_running(name, 1)[0] for name in ("prod_api", "test_api")}
    for name, task in tasks.items():
        assert lookup(lab, task, "api")[0] == [vip(lab, name, "net")]
    for cli, stack, name in (lab.meshctl, "edge", "proxy"), (lab.meshctl, "third", "api"), (lab.docker, "test", "api"):
        assert "the name api is ambiguous for edge_proxy" in deploy(cli, stack, name)


def test_members_find_each_other_before_they_are_healthy(lab):
    """A member is healthy when it sees all three. So tasks.NAME must list each of them from its start until all are
    healthy."""
    overlay(lab, "net")
    seen = "[ $(nslookup tasks.es 127.0.0.11 | grep -c '^Address.*: 10\\.') -ge 3 ]"
    lab.create("--name", "es", "--network", "net", "--replicas", "3", "--health-cmd", seen, "--health-interval", "200ms",
               "--health-timeout", "30s", "--health-retries", "300", IMAGE, n=3)
    for t in lab.tasks("es"):
        assert t["Status"]["State"] == "running", t["Status"]


def test_a_health_check_reaches_its_own_task_by_name(lab):
    """The check hides the name, as a script does. Healthy tasks are balanced, and do not make a broken one healthy."""
    overlay(lab, "net")
    check = "name=$(echo bew | rev); wget -qO- http://$name:8000/ && wget -qO- http://$name.net:8000/"
    tasks = lab.create("--name", "web", "--network", "net", "--replicas", "2", "--health-cmd", check, "--health-interval", "200ms",
                       "--health-start-period", "1h", IMAGE, n=2)
    for t in tasks:
        wait_for(lambda t=t: len({lab.exec(t, "wget", "-qO-", "http://web:8000/").stdout.split()[0] for _ in range(8)}) == 2, what="both tasks answer")

    lab.meshctl(1, "service", "update", "-d", "--update-order", "start-first", "--env-add", "LISTEN_DELAY_MS=3600000", "web")

    def first_result():
        for t in lab.tasks("web"):
            if t["ID"] not in [old["ID"] for old in tasks] and t["Status"].get("ContainerStatus", {}).get("ContainerID"):
                return lab.get(1, f"/containers/{t['Status']['ContainerStatus']['ContainerID']}/json")["State"].get("Health", {}).get("Log")

    assert wait_for(first_result, what="a check of the new task")[0]["ExitCode"] != 0


@pytest.mark.sanitized
def test_a_task_knows_itself_and_its_machine(lab):
    """hostname -i is an address that peers can reach, also with a published port, and exists without any network. A
    configured host name resolves for others; host-gateway is the node."""
    overlay(lab, "net", "--attachable")
    web = lab.create("--name", "web", "--network", "net", "-p", "8080:8000", "--hostname", "first.example.test", IMAGE)[0]
    asker = sleeper(lab, "--network", "net")[0]
    mine = lab.exec(web, "hostname", "-i").stdout.split()
    assert mine == [address(web, "net")]
    assert f"inet {mine[0]}/" in lab.exec(web, "ip", "addr", "show", "eth0").stdout
    assert lab.exec(asker, "ping", "-c", "1", "-W", "2", mine[0]).returncode == 0
    assert lookup(lab, asker, "first.example.test")[0] == mine
    run = lambda *a: lab.docker(1, "run", "--rm", *a).stdout.split()
    own, shown = run("--hostname", "me", IMAGE, "sh", "-c", "hostname -i; ip -4 -o addr show eth0 | tr / ' ' | awk '{print $4}'")
    assert own == shown
    said = run("--network", "net", "--hostname", "hand", "--add-host", "machine:host-gateway", IMAGE, "sh", "-c",
               "nslookup -type=a hand 127.0.0.11 | grep 'Address: 10'; grep machine /etc/hosts")
    assert said[0] == "Address:" and said[2:] == [lab.addr(1), "machine"], said


def test_a_lab_is_closed(lab):
    """Questions of tasks, nodes and the client go to the lab's DNS server, which knows its machines. None leave the
    lab."""
    overlay(lab, "net")
    asker = sleeper(lab, "--network", "net")[0]
    assert lookup(lab, asker, "n2")[0] == [lab.addr(2)]
    rcode, _, seconds = lab.inside(asker, sys.executable, "-c", DNS_ASK, "nothing.example").stdout.split()
    assert rcode == "3" and float(seconds) < 4.9
    own = "nameserver " + lab.addr(1).rsplit(".", 1)[0] + ".2\n"
    for inside in (lab.client, lambda *a: lab.node_exec(1, *a)):
        assert inside("cat", "/etc/resolv.conf").stdout == own
        assert inside("getent", "ahostsv4", "client").stdout.split()[0] == lab.client_addr
    assert lab.client("ip", "route", "show", "default").stdout == ""
