#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Gbit/s of one TCP stream and the round trip of a request, to a published port of real daemons, beside a bare link, routing and a model of Swarm.

The bare link is one veth pair between client and server. The other paths are those of bench/through.py, and cross two nodes. Client and server
are two processes on two CPUs (bench/stream_ends.c). The times are those of the wall clock, so the machine must be idle.

The paths take turns in random order. A stream is sent for MS (50) in each of ROUNDS (30) rounds, and its figure is their median. Requests have
ten times as many rounds, with 100 each, and their percentiles are of all. WARM_S (4) is how long bytes flow before they are timed."""
import os
import random
import statistics
import sys
import time
from collections.abc import Mapping

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from machines import Network, sweep_dead  # noqa: E402
from programs import CPU, Worker, cgroup_procs  # noqa: E402
from sites import CLIENT, FRONT, PORT, PORTS, Site, Way  # noqa: E402
from through import SITES  # noqa: E402

ROUNDS, WARM_S, MS = int(os.environ.get("ROUNDS", "30")), float(os.environ.get("WARM_S", "4")), int(os.environ.get("MS", "50"))
BARE = "bare link"
SERVER_CPU = min(os.sched_getaffinity(0))

Workers = Mapping[str, Worker]  # by the name of the path


def bare_link(network: Network) -> Way:
    client, server = network.machine("bc"), network.machine("bs")
    network.cable(client, "eth0", f"{CLIENT}/24", server, "eth0", f"{FRONT}/24")
    return Way(client, FRONT, server)


def ends(network: Network, name: str, way: Way) -> Worker:
    """A stream pauses while the other paths have their turns, and must not begin slowly after that."""
    way.client.sysctl("net.ipv4.tcp_slow_start_after_idle=0")
    return Worker(network, name, "stream_ends", CPU, way.client.netns, cgroup_procs(way.client),
                  SERVER_CPU, way.server.netns, cgroup_procs(way.server), way.address, PORTS[PORT])


def ask_all(workers: Workers, line: str) -> dict[str, int]:
    return {name: workers[name].ask(line) for name in random.sample(list(workers), len(workers))}


def round_trips_us(workers: Workers) -> dict[str, dict[str, float]]:
    ask_all(workers, "connect 0")
    for _ in range(10 * ROUNDS):
        ask_all(workers, "requests 100")
    return {name: {f"p{p}": worker.ask(f"percentile {p}") / 1000 for p in (50, 99)} for name, worker in workers.items()}


def gbits(workers: Workers) -> dict[str, float]:
    ask_all(workers, "connect 0")
    warm = time.monotonic() + WARM_S
    while time.monotonic() < warm:
        ask_all(workers, f"stream {MS}")
    rounds = [ask_all(workers, f"stream {MS}") for _ in range(ROUNDS)]
    return {name: statistics.median(mbits[name] for mbits in rounds) / 1000 for name in workers}


def measure(network: Network) -> dict[str, dict[str, float]]:
    sites = {name: Site(network, letter) for letter, name in zip("hijklmn", SITES)}
    ways = {BARE: bare_link(network)} | {name: SITES[name](site)[PORT] for name, site in sites.items()}
    workers = {name: ends(network, name, way) for name, way in ways.items()}
    us = round_trips_us(workers)
    with_tunnels = gbits(workers)

    # The bare link carries no tunnel, so it needs no other offloads.
    for site in sites.values():
        site.set_offloads("TCP only")
    for site in sites.values():
        site.wait_for_shortcuts()
    tcp_only = gbits(workers)
    return {name: {"gbits": with_tunnels[name], "gbits_tcp_only": tcp_only[name], "p50_us": us[name]["p50"], "p99_us": us[name]["p99"]} for name in ways}


def main() -> None:
    sweep_dead()
    with Network() as network:
        paths = measure(network)
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}; {ROUNDS} rounds\n")
    table([[name, *(f"{value:.1f}" for value in figures.values())] for name, figures in paths.items()],
          ["path", "Gbit/s", "on links that segment only TCP", "a request: p50 us", "p99 us"])
    write_json("bench-stream", {"machine": m, "rounds": ROUNDS, "paths": paths})


if __name__ == "__main__":
    main()
