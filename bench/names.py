#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs dns.c with the given arguments, and then counts the lookups that a task loses while its node's daemon is away.

The task asks for a name of the cluster and a forwarded one every 10 ms. A lookup is lost without its address after a second, the
shortest timeout that a program can set. The daemon is stopped for STOPPED (60) seconds, killed, and replaced by one with other BPF maps.
"""
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from machines import Machine, Network, Task, sweep_dead  # noqa: E402
from meshlab import BUILD, MESHD  # noqa: E402
from name_server import NameServer, question  # noqa: E402

STOPPED, SETTLE = float(os.environ.get("STOPPED", "60")), 5
NODE, SERVER = "192.0.2.11", "203.0.113.9"
NAMES = {"cluster": "app", "forwarded": "api.pay.test"}
EVENTS = {"stopped": (signal.SIGTERM, STOPPED, MESHD), "killed": (signal.SIGKILL, 2, MESHD),
          "upgraded": (signal.SIGTERM, 0, os.path.join(BUILD, "next", "meshd"))}


def resolves(task: Task, name: str) -> bool:
    try:
        with task.connected("127.0.0.11", 53, udp=True, seconds=1) as s:
            s.send(question(name))
            return s.recv(512)[6:8] == b"\0\1"
    except OSError:
        return False


def count_losses(node: Machine, task: Task, event: str) -> list[dict[str, Any]]:
    how, seconds, node.program = EVENTS[event]
    done = threading.Event()
    results: dict[str, list[bool]] = {kind: [] for kind in NAMES}

    def keep_asking() -> None:
        while not done.wait(0.01):
            for kind, name in NAMES.items():
                results[kind].append(resolves(task, name))

    asker = threading.Thread(target=keep_asking)
    asker.start()
    try:
        node.stop(how)
        time.sleep(seconds)
        node.start()
        time.sleep(SETTLE)
    finally:
        done.set()
        asker.join()
    return [{"event": event, "names": kind, "lookups": len(got), "lost": got.count(False)} for kind, got in results.items()]


def outages() -> list[dict[str, Any]]:
    with Network() as network:
        node, _, client = network.lan(1)
        (network.folder / "resolv.conf").write_text(f"nameserver {SERVER}\n")
        NameServer(client, SERVER).addresses[NAMES["forwarded"]] = [SERVER]
        cluster = network.cluster({node: NODE})
        cluster.overlay("net")
        task = cluster.service("app", node, "--network", "net")
        return [row for event in EVENTS for row in count_losses(node, task, event)]


def main() -> None:
    sweep_dead()
    with tempfile.NamedTemporaryFile() as f:
        subprocess.run([os.path.join(BUILD, "bench", "dns"), "-o", f.name, *sys.argv[1:]], check=True)
        rows = json.load(f)

    print(f"\nthe daemon is away, for {STOPPED:.0f} s at first", flush=True)
    lost = outages()
    table((row.values() for row in lost), list(lost[0]))
    write_json("bench-dns", {"machine": machine(), "rows": rows, "stopped_s": STOPPED, "outages": lost})


if __name__ == "__main__":
    main()
