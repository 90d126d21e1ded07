#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What connections to the API over TLS cost a leader, beside another build. Each round makes new labs, and the builds take turns.

  OTHER=path/to/build tls.py      without OTHER both columns are this build, which shows the noise

The CPU time and the memory are those of the daemon and all its children, also of those that have ended.
"""
import contextlib
import os
import re
import sys
import time
from pathlib import Path

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from builds import compare, copy_of, pss_mb  # noqa: E402
from meshlab import Lab  # noqa: E402
from tls_clients import TlsClients  # noqa: E402

CLIENTS = int(os.environ.get("CLIENTS", "300"))
BURST = int(os.environ.get("BURST", "1000"))
ROWS = {"cpu_ms": "CPU for a connection, ms", "idle_mb": f"PSS of {CLIENTS} idle connections, MB", "served": f"served of {BURST} at once",
        "terms": "terms of Raft during that burst"}


def children(daemon: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{daemon}/task/{daemon}/children").read_text().split()]


def raft_term(lab: Lab) -> int:
    return int(re.findall(rb"^mesh_raft_term (\d+)", lab.get(1, "/metrics"), re.M)[0])


def cpu_seconds(daemon: int) -> float:
    ticks = 0
    for pid in daemon, *children(daemon):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def memory_mb(daemon: int) -> float:
    return sum(pss_mb(pid) for pid in (daemon, *children(daemon)))


def measure(original: str) -> dict[str, float]:
    with copy_of(original) as build, Lab("b", managers=3, plane="nft", images=False,
                                         env={"MESHD": f"{build}/meshd", "MESHD_API": "tcp://0.0.0.0:2376"}) as lab:
        clients, daemon = TlsClients(lab), lab.pid(1)
        time.sleep(3)  # the daemon frees the tables of its last handshake
        before = memory_mb(daemon)
        kept = [clients.get("/events") for _ in range(CLIENTS)]
        idle_mb = memory_mb(daemon) - before
        for connection in kept:
            connection.close()

        time.sleep(1)  # the processes end, and the daemon gets their times
        before = cpu_seconds(daemon)
        for _ in range(CLIENTS):
            clients.get("/_ping").close()
        time.sleep(0.1)
        cpu_ms = (cpu_seconds(daemon) - before) / CLIENTS * 1000

        term = raft_term(lab)
        served = clients.burst(BURST).count(200)
        return {"cpu_ms": cpu_ms, "idle_mb": idle_mb, "served": served, "terms": raft_term(lab) - term + 1}


if __name__ == "__main__":
    compare("bench-tls", ROWS, measure)
