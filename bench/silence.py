#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""For how long a node sends new flows to another that is cut off, while no manager runs: ROUNDS (10) for each driver. And the CPU
that probes take in a cluster of NODES (1000), over MEASURE_S (5) seconds."""
import itertools
import os
import subprocess
import sys
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import BUILD, Lab, until  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "10"))
NODES = os.environ.get("NODES", "1000")
MEASURE_S = os.environ.get("MEASURE_S", "5")
SPEC = {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}}, "Mode": {"Global": {}},
        "EndpointSpec": {"Ports": [{"Protocol": "udp", "PublishedPort": 8080, "TargetPort": 8000}]}}
# Begins a flow every 2 ms, until one has been lost and the last 50 have been answered. Prints the seconds from the first lost to the last,
# or 0 if a busy machine has spoilt the round.
FLOWS = """
import itertools, select, socket, sys, time
waiting, answered = {}, 0
for n in itertools.count():
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind(("", int(sys.argv[2]) + n))
    s.sendto(b"x", (sys.argv[1], 8080))
    waiting[s] = n, time.monotonic()
    time.sleep(0.002)
    for s in select.select(list(waiting), [], [], 0)[0]:
        del waiting[s]
        s.close()
    if n == 50:
        print("ready", flush=True)
    if n > 50 and waiting and max(waiting.values())[0] < n - 50:
        print(max(waiting.values())[1] - min(waiting.values())[1])
        break
    if n == 1999 or len(waiting) > 900:
        print(0)
        break
"""


def time_to_avoid(lab: Any, first_port: int) -> float:
    n2 = lab.members[1]
    until(lambda: 'hostname="n1"} 0' in n2.call("GET", "/metrics"), 60, "n1 to answer", 0.1)
    argv = [*lab.prefix(0), sys.executable, "-c", FLOWS, n2.address, str(first_port)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as p:
        assert p.stdout
        p.stdout.readline()
        lab.verb("cut", 1)
        seconds = float(p.stdout.read())
    lab.verb("heal", 1)
    return seconds


def rounds(plane: str) -> list[float]:
    with Lab("b", nodes=2, plane=plane) as lab:
        manager, n2 = lab.members
        manager.call("POST", "/services/create", SPEC)
        until(lambda: n2.call("GET", "/metrics").count('state="serving"} 1') == 2, 60, "both tasks", 0.05)
        until(lambda: 'hostname="n2"} 0' in manager.call("GET", "/metrics"), 60, "n1 to know n2", 0.05)
        lab.verb("kill", 1)
        ports = itertools.cycle(range(1024, 61024, 2000))
        return [until(lambda: time_to_avoid(lab, next(ports)), 60, "a round that loses flows") for _ in range(ROUNDS)]


def main() -> None:
    planes = "ebpf", "nft"
    seconds = {p: sorted(rounds(p)) for p in planes}
    cpu = {p: float(subprocess.check_output([os.path.join(BUILD, "bench", "probes"), p, NODES, MEASURE_S])) for p in planes}
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[p, f"{v[len(v) // 2] * 1000:.0f} ms", f"{v[-1] * 1000:.0f} ms", f"{cpu[p] * 100:.1f} %"] for p, v in seconds.items()],
          ["driver", "avoided after, p50", "longest", f"of one CPU, {NODES} nodes"])
    write_json("bench-silence", {"machine": m, "seconds": seconds, "nodes": int(NODES), "cpu": cpu})


if __name__ == "__main__":
    main()
