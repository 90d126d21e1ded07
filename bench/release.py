#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""How long "stack deploy" takes for SERVICES (100) services with a port and a secret each, on three managers. They have no replicas, so that no task
competes for the processors. The peer is docker's client, which sends them one by one to the same cluster. ROUNDS (5) alternate."""
import json
import os
import statistics
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import MESHCTL, Lab  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "5"))
SERVICES = int(os.environ.get("SERVICES", "100"))


def deploy(client: str, host: str, word: str) -> float:
    services = {f"s{i}": {"image": "mesh-demo:1", "environment": [f"WORD={word}"], "ports": [f"{9000 + i}:8000"], "secrets": ["key"],
                          "deploy": {"replicas": 0}} for i in range(SERVICES)}
    text = json.dumps({"version": "3.8", "services": services, "secrets": {"key": {"external": True}}})
    began = time.monotonic()
    subprocess.run([client, "-H", host, "stack", "deploy", "-c", "-", "shop"], input=text, text=True, check=True, capture_output=True)
    return time.monotonic() - began


def main() -> None:
    clients = {"meshctl": MESHCTL, **({"docker": "docker"} if installed("docker") else {})}
    seconds: dict[str, dict[str, list[float]]] = {name: {"create": [], "update": []} for name in clients}
    with Lab("b", managers=3, plane="nft") as lab:
        host = f"unix://{lab.members[0].sock}"
        lab.members[0].call("POST", "/secrets/create", {"Name": "key", "Data": "eA=="})
        for _ in range(ROUNDS):
            for name, client in clients.items():
                for step, times in seconds[name].items():
                    times.append(deploy(client, host, step))
                subprocess.run([MESHCTL, "-H", host, "stack", "rm", "shop"], check=True, capture_output=True)
    rows = []
    for step in "create", "update":
        medians = [statistics.median(seconds[name][step]) for name in clients]
        rows.append([step, *(f"{m:.2f} s" for m in medians), f"{medians[0] / medians[1]:.2f}" if medians[1:] else ""])
    table(rows, [f"{SERVICES} services", *clients, "ours / peer"])
    write_json("bench-release", {"machine": machine(), "seconds": seconds})


if __name__ == "__main__":
    main()
