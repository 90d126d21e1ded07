#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""How long "stack deploy" takes for SERVICES (100) services with a port and a secret each, on three managers. They have no replicas, so that no task
competes for the processors. The peer is docker's client, which sends them one by one to the same cluster. ROUNDS (5) alternate.

Then how long each client waits for a change that starts no task. The service has one task and the monitor time MONITOR (5s), and the clients ask a follower."""
import json
import os
import statistics
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import IMAGE, MESHCTL, Lab  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "5"))
SERVICES = int(os.environ.get("SERVICES", "100"))
MONITOR = os.environ.get("MONITOR", "5s")

Seconds = dict[str, dict[str, list[float]]]  # The keys are the client and the step.


def timed(client: str, host: str, *args: str, stdin: str = "") -> float:
    began = time.monotonic()
    subprocess.run([client, "-H", host, *args], input=stdin, text=True, check=True, capture_output=True)
    return time.monotonic() - began


def deploy(client: str, host: str, word: str) -> float:
    services = {f"s{i}": {"image": "mesh-demo:1", "environment": [f"WORD={word}"], "ports": [f"{9000 + i}:8000"], "secrets": ["key"],
                          "deploy": {"replicas": 0}} for i in range(SERVICES)}
    text = json.dumps({"version": "3.8", "services": services, "secrets": {"key": {"external": True}}})
    return timed(client, host, "stack", "deploy", "-c", "-", "shop", stdin=text)


def measure_waits(lab: Lab, clients: dict[str, str]) -> Seconds:
    lab.create("--name", "web", "-p", "8080:8000", "--update-monitor", MONITOR, IMAGE)
    follower = next(k for k in lab.nodes if k != lab.leader())
    host = f"unix://{lab.node(follower).sock}"
    seconds: Seconds = {name: {"label": [], "scale": []} for name in clients}
    for n in range(ROUNDS):
        for name, client in clients.items():
            seconds[name]["label"].append(timed(client, host, "service", "update", "--label-add", f"round={name}{n}", "web"))
            seconds[name]["scale"].append(timed(client, host, "service", "scale", "web=1"))
    return seconds


def print_table(title: str, seconds: Seconds) -> None:
    rows = []
    for step in seconds["meshctl"]:
        medians = [statistics.median(times[step]) for times in seconds.values()]
        rows.append([step, *(f"{m:.2f} s" for m in medians), f"{medians[0] / medians[1]:.3f}" if medians[1:] else ""])
    table(rows, [title, *seconds, "ours / peer"])


def main() -> None:
    clients = {"meshctl": MESHCTL, **({"docker": "docker"} if installed("docker") else {})}
    seconds: Seconds = {name: {"create": [], "update": []} for name in clients}
    with Lab("b", managers=3, plane="nft") as lab:
        host = f"unix://{lab.members[0].sock}"
        lab.members[0].call("POST", "/secrets/create", {"Name": "key", "Data": "eA=="})
        for _ in range(ROUNDS):
            for name, client in clients.items():
                for step, times in seconds[name].items():
                    times.append(deploy(client, host, step))
                subprocess.run([MESHCTL, "-H", host, "stack", "rm", "shop"], check=True, capture_output=True)
        waits = measure_waits(lab, clients)
    print_table(f"{SERVICES} services", seconds)
    print_table("no task starts", waits)
    write_json("bench-release", {"machine": machine(), "seconds": seconds, "waits": waits})


if __name__ == "__main__":
    main()
