# SPDX-License-Identifier: GPL-2.0-or-later
"""The ebpf driver's table of open connections is full, under a real daemon.

    client ── router ── n1 ── task
"""
import contextlib
import re
import resource
import socket

from machines import Machine, Network
from meshlab import wait_for

NODE, NODE6, PORT = "192.0.2.11", "2001:db8:1::11", 8080
ROOM = 1280  # of --flows 1024


def metric(node: Machine, name: str) -> int:
    return int(re.findall(rf'mesh_table_{name}{{table="flows"}} (\d+)', node.get("/metrics"))[0])


def answers(s: socket.socket) -> bool:
    s.sendall(b"GET /health HTTP/1.1\r\nHost: web\r\n\r\n")
    return s.recv(4096).startswith(b"HTTP/1.1 200")


def test_a_full_table_refuses_until_the_task_has_lost_its_sockets(network: Network) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    n1, _, client = network.lan(nodes=1, six=True)
    web = network.cluster({n1: NODE}, options=["--flows", "1024"]).service("web", n1, "-p", f"{PORT}:8000", "--ulimit", "nofile=4096")
    client.wait_answer(NODE6, PORT)
    with contextlib.ExitStack() as sockets:
        kept = [sockets.enter_context(client.connected(a, PORT)) for a in (NODE, NODE6)]
        ports = iter(range(10000, 30000))

        def fill() -> bool:
            with contextlib.suppress(TimeoutError):
                for _ in range(ROOM):
                    assert answers(sockets.enter_context(client.connected(NODE, PORT, source_port=next(ports), seconds=1.5)))
            return "table of open connections is full" in n1.get("/info")["Swarm"]["Error"]

        wait_for(fill, 20, "the node to say that its table is full")
        assert n1.drops("flow_full") and metric(n1, "entries") > 1024 and all(map(answers, kept))
        wait_for(lambda: "the table flows" in n1.meshctl("doctor", "--no-connect", rc=None).stdout, 30, "the doctor's warning", every=1)
        # As after a timeout, the node sees no end of these connections.
        web.nft("table ip t { chain out { type filter hook output priority 0; tcp dport 10000-30000 drop; }; }")
        web.run("ss", "-Kt", "dport < :30000")
        client.wait_answer(NODE, PORT)
        assert all(map(answers, kept))
        wait_for(lambda: not n1.get("/info")["Swarm"]["Error"], 10, "the error to end")
