# SPDX-License-Identifier: GPL-2.0-or-later
"""The ebpf driver's table of flows grows under a real daemon. The nft driver's sets take memory for each entry, and need not grow.

    client ── router ── n1 ── task
"""
import os
import re
import signal
import socket

import pytest
from machines import Machine, Network
from meshlab import wait_for

NODE, PORT = "192.0.2.11", 8080
FIRST_SIZE = 8192


def metric(node: Machine, name: str) -> int:
    return int(re.findall(rf'mesh_table_{name}{{table="flows"}} (\d+)', node.get("/metrics"))[0])


def answers(s: socket.socket) -> bool:
    s.sendall(b"GET /health HTTP/1.1\r\nHost: web\r\n\r\n")
    return s.recv(4096).startswith(b"HTTP/1.1 200")


@pytest.mark.skipif((os.cpu_count() or 1) > 8, reason="with more than 8 CPUs the table begins larger")
def test_more_connections_than_the_first_table_holds_evict_none(network: Network) -> None:
    n1, _, client = network.lan(nodes=1)
    network.cluster({n1: NODE}).service("web", n1, "-p", f"{PORT}:8000")
    client.wait_answer(NODE, PORT)
    ports = iter(range(10000, 30000))

    def connect(times: int) -> None:
        for _ in range(times):
            client.ask(NODE, PORT, source_port=next(ports), seconds=10)

    with client.connected(NODE, PORT, seconds=10) as idle:
        assert answers(idle)
        connect(1000)
        assert "table=flows" not in n1.log()
        n1.stop(signal.SIGKILL)
        connect(FIRST_SIZE // 2)
        n1.start()
        wait_for(lambda: "a table has grown table=flows" in n1.log(), 10, "the table to grow")
        connect(FIRST_SIZE // 2)
        wait_for(lambda: metric(n1, "entries") > FIRST_SIZE, 10, "all connections to be counted")
        assert metric(n1, "evicted_total") == 0
        assert answers(idle)
