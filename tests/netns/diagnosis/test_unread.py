# SPDX-License-Identifier: GPL-2.0-or-later
"""Data that waits unread in a task's socket for a minute is a failure, and queues that only look like that are none.

    clients (a task on n1) ── network with IPv6 ── servers on n1 (ebpf) and n2 (nft)
"""
from typing import Any

import pytest
from meshlab import Lab, wait_for
from services import on_node, with_python

pytestmark = [pytest.mark.any_plane, pytest.mark.long]

SERVER = """
import socket, sys, time
kind = sys.argv[1]
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM if "udp" in kind else socket.SOCK_STREAM)
s.bind(("::", 7000))
if "udp" not in kind:
    s.listen()
    listener, s = s, s.accept()[0]
if kind in ("pool", "pipeline"):
    s.send(s.recv(1))
while kind.startswith("busy"):
    s.recv(1)
    time.sleep(0.5)
while kind == "greeter":
    s.send(b"x")
    time.sleep(1)
time.sleep(1000)
"""
# The clients never read. All but the pool's keep sending.
CLIENTS = """
import socket, sys, time
def connect(name, family):
    while True:
        s = socket.socket(family, socket.SOCK_DGRAM if "udp" in name else socket.SOCK_STREAM)
        try:
            s.connect((name, 7000))
            s.send(b"x")
            return s
        except OSError:
            time.sleep(0.2)
sockets = {name: connect(name, socket.AF_INET6 if i % 2 else socket.AF_INET) for i, name in enumerate(sys.argv[1:])}
time.sleep(2)
pool = sockets.pop("pool")
pool.send(b"ping")
while True:
    for s in sockets.values():
        try:
            s.send(b"x")
        except OSError:
            pass
    time.sleep(0.1)
"""
HUNG = ["pool", "pipeline", "udp4", "udp6"]
HEALTHY = ["busy", "busy-udp", "greeter"]


@pytest.mark.timeout(300)
@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_only_data_that_waits_is_a_failure(lab: Lab) -> None:
    def start(name: str, node: int, *argv: str) -> None:
        lab.create("--name", name, "--network", "net", *on_node(node), *with_python()[:-2], "/usr/bin/python3", "-c", *argv)

    def states() -> dict[str, Any]:
        return {s["Name"]: s["State"] for s in lab.get(1, "/_mesh/why")["Services"]}

    lab.meshctl(1, "network", "create", "-d", "overlay", "--ipv6", "net")
    for i, name in enumerate(HUNG + HEALTHY):
        start(name, 1 + i % 2, SERVER, name)
    start("clients", 1, CLIENTS, *HUNG, *HEALTHY)

    def are_found() -> bool:
        now = states()
        assert all(now[name] == "failing" for name in HUNG), now
        return True

    wait_for(are_found, 100, "the hung servers", every=3)
    assert {name for name, state in states().items() if state == "failing"} == set(HUNG)
    said = lab.meshctl(1, "why", "--no-connect", "udp6", rc=1).stdout
    assert "; failing: its clients fail" in said and "does not read what they send to port 7000/udp" in said, said
