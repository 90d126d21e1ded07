#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What `swarm update --notify` costs: the CPU time of all daemons of three nodes with SERVICES (200) services, with it and without.

The two alternate ROUNDS (3) times, for SECONDS (60) each.
"""
import os
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import IMAGE, Lab, until  # noqa: E402

SERVICES = int(os.environ.get("SERVICES", "200"))
ROUNDS = int(os.environ.get("ROUNDS", "3"))
SECONDS = float(os.environ.get("SECONDS", "60"))
WEBHOOKS = {"off": "off", "on": "http://127.0.0.1:1/"}  # A healthy cluster posts nothing, so nothing has to listen.


def cpu_seconds(lab: Lab) -> float:
    threads = (path for k in lab.nodes for path in Path(f"/proc/{lab.pid(k)}/task").glob("*/schedstat"))
    return sum(int(path.read_text().split()[0]) for path in threads) / 1e9


def percent_of_a_cpu(lab: Lab, webhook: str) -> float:
    before, begin = cpu_seconds(lab), time.monotonic()
    lab.meshctl(1, "swarm", "update", "--notify", webhook)
    time.sleep(SECONDS - 0.1)  # The round that is due at the end belongs to the next minute.
    percent = 100 * (cpu_seconds(lab) - before) / (time.monotonic() - begin)
    assert not lab.get(1, "/_mesh/notify")["Status"]["Queue"], "the cluster is not healthy"
    return percent


def main() -> None:
    figures: dict[str, list[float]] = {name: [] for name in WEBHOOKS}
    with Lab("b") as lab:
        lab.meshctl(1, "network", "create", "-d", "overlay", "--subnet", "10.77.0.0/16", "shop")
        for i in range(SERVICES):
            lab.meshctl(1, "service", "create", "-d", "--name", f"s{i}", "--network", "shop", "--stop-grace-period", "0s", IMAGE)
        until(lambda: sum(t["Status"]["State"] == "running" for t in lab.get(1, "/tasks")) == SERVICES, 300, "all tasks", 1)
        time.sleep(SECONDS / 2)  # The leader assesses each new service once, also without a webhook.
        for _ in range(ROUNDS):
            for name, webhook in WEBHOOKS.items():
                figures[name].append(percent_of_a_cpu(lab, webhook))

    m = machine()
    off, on = (statistics.median(figures[name]) for name in WEBHOOKS)
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[str(SERVICES), f"{off:.2f} %", f"{on:.2f} %", f"{on - off:.2f} %", f"{on / off:.2f}"], ["aim", "", "", "1 %", ""]],
          ["services", "CPU without", "with --notify", "added", "ratio"])
    write_json("bench-watch", {"machine": m, "services": SERVICES, "percent": figures})


if __name__ == "__main__":
    main()
