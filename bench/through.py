#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What a connection, a request, a datagram and a byte cost through real daemons' tables to real tasks, beside routing and a model of Swarm.

A machine's speed changes within seconds. So each round gives every path a slice of about a millisecond (bench/slices.c), in random order,
and a ratio is the median of the rounds' ratios. Two equal clusters show the error. Slices miss wake-ups and cold caches, which wrk has.

ROUNDS (200). WARM_S (4) is how long bytes flow before they are timed, because a shortcut takes seconds to open. MS (400) is the length of a
run of wrk. WORD is eBPF, nft or Swarm: only those sites, and routing. LOAD is a part of the loads' names."""
import os
import random
import re
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import cpu_ns, installed, machine, paired_ratio, table, write_json  # noqa: E402
from machines import Network, sweep_dead  # noqa: E402
from meshlab import BUILD, until  # noqa: E402
from programs import CPU, Worker, cgroup_procs, launch, softirq_threads  # noqa: E402
from sites import HTTP, PORT, PORTS, Site, Way, meshed, routed  # noqa: E402
from swarm_model import swarm  # noqa: E402
from wrk_signal import catches_sigint  # noqa: E402

ROUNDS, WARM_S, MS = int(os.environ.get("ROUNDS", "200")), float(os.environ.get("WARM_S", "4")), int(os.environ.get("MS", "400"))
WORD, LOAD = os.environ.get("WORD", "").lower(), os.environ.get("LOAD", "")
ROUTING, SWARM, EBPF, TWIN = "routing", "Swarm's model", "eBPF", "eBPF, twin"
SITES: dict[str, Callable[[Site], dict[str, Way]]] = {
    ROUTING: routed, SWARM: swarm, EBPF: lambda s: meshed(s, "ebpf"), TWIN: lambda s: meshed(s, "ebpf"),
    "eBPF, firewall": lambda s: meshed(s, "ebpf", firewall=True),
    "nft": lambda s: meshed(s, "nft"), "nft, firewall": lambda s: meshed(s, "nft", firewall=True)}

Row = dict[str, Any]
Timer = Callable[[], float]  # returns the CPU time of one operation in ns, or 0 for none
Timers = Mapping[tuple[str, str], Timer]  # by way and site


def one_round(timers: Timers) -> dict[tuple[str, str], float]:
    return {path: timers[path]() for path in random.sample(list(timers), len(timers))}


def measure(load: str, offloads: str, timers: Timers, count: int, warm_s: float) -> list[Row]:
    """Returns a row for each way."""
    if LOAD not in load:
        return []
    print(f"{load}, offloads: {offloads}", flush=True)
    one_round(timers)
    warm = time.monotonic() + warm_s
    while time.monotonic() < warm:
        one_round(timers)
    rounds = [one_round(timers) for _ in range(count)]
    rows = []
    for way in dict.fromkeys(way for way, _ in timers):
        ns = {site: [r[way, site] for r in rounds] for w, site in timers if w == way}
        rows.append({"load": load, "way": way, "offloads": offloads,
                     "ns": {site: statistics.median([x for x in v if x] or [0]) for site, v in ns.items()},
                     "of": {peer: {site: paired_ratio(v, ns[peer]) for site, v in ns.items()} for peer in (ROUTING, SWARM, EBPF) if peer in ns}})
    return rows


def slicer(network: Network, name: str, way: Way, port: int) -> Worker:
    for place in way.client, way.server:
        place.sysctl("net.ipv4.tcp_max_tw_buckets=64", "net.ipv4.tcp_slow_start_after_idle=0")
    return Worker(network, name, "slices", CPU, way.client.netns, cgroup_procs(way.client), way.server.netns, cgroup_procs(way.server),
                  way.address, port, port)


def wrk(way: Way) -> Timer:
    """wrk keeps 16 connections to the demo server, on the same CPU."""
    server = launch(way.server, "env", f"PORT={HTTP}", f"{BUILD}/bench/echo-server")
    way.client.wait_answer(way.address, HTTP)
    others = [server.pid, *softirq_threads()]

    def timer() -> float:
        before = cpu_ns(others)
        p = launch(way.client, "wrk", "-t1", "-c16", "-d1h", "--timeout", "60s", f"http://{way.address}:{HTTP}/health", output=subprocess.PIPE)
        until(lambda: catches_sigint(p.pid), 10, "wrk to start")
        time.sleep(MS / 1000)
        p.send_signal(signal.SIGINT)
        _, status, usage = os.wait4(p.pid, 0)
        p.returncode = os.waitstatus_to_exitcode(status)
        out = "".join(p.communicate())
        if p.returncode or "errors" in out or "Non-2xx" in out:
            raise RuntimeError(f"wrk failed at {way.client}:\n{out}")
        done = int(re.findall(r"(\d+) requests in", out)[0])
        return done and ((usage.ru_utime + usage.ru_stime) * 1e9 + cpu_ns(others) - before) / done

    return timer


def measure_all(network: Network) -> list[Row]:
    sites = {name: Site(network, letter) for letter, name in zip("abcdefg", SITES) if name == ROUTING or WORD in name.lower()}
    ways = {(kind, name): way for name, site in sites.items() for kind, way in SITES[name](site).items()}
    workers = {(kind, name): slicer(network, f"{name}, {kind}", way, PORTS[kind]) for (kind, name), way in ways.items()}
    os.sched_setaffinity(0, {CPU})

    def slices(load: str) -> Timers:
        def timer(worker: Worker) -> Timer:
            return lambda: worker.ask(load)
        return {path: timer(worker) for path, worker in workers.items()}

    rows = [row for load in ("connection", "request", "datagram") for row in measure(load, "all", slices(load), ROUNDS, WARM_S / 10)]
    if LOAD in "wrk" and installed("wrk"):
        rows += measure("wrk", "all", {path: wrk(way) for path, way in ways.items() if path[0] == PORT}, max(1, ROUNDS // 25), 0)
    loads = [load for load in ("upload", "download") if LOAD in load]
    rows += [row for load in loads for row in measure(load, "all", slices(load), ROUNDS, WARM_S)]
    for site in sites.values() if loads else ():
        site.set_offloads("TCP only")
    for site in sites.values() if loads else ():
        site.wait_for_shortcuts()
    return rows + [row for load in loads for row in measure(load, "TCP only", slices(load), ROUNDS, WARM_S)]


def report(rows: list[Row]) -> None:
    m, names = machine(), [name for name in rows[0]["ns"] if name != TWIN]
    print(f"\n{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}; {ROUNDS} rounds. An upload or download has 256 kB.")
    for peer in (peer for peer in (ROUTING, SWARM) if peer in names):
        print()
        table([[f"{r['load']}, {r['way']}, offloads: {r['offloads']}", f"{r['ns'][peer] / 1e3:.1f}", *(f"{r['of'][peer][n]:.2f}" for n in names if n != peer),
                f"{r['of'][EBPF][TWIN]:.3f}" if EBPF in names else "-"] for r in rows],
              [f"CPU time, of that of {peer}", "its us", *(n for n in names if n != peer), "error: twins' ratio"])
    write_json("bench-through", {"machine": m, "rounds": ROUNDS, "rows": rows})


def main() -> None:
    sweep_dead()
    with Network() as network:
        report(measure_all(network))


if __name__ == "__main__":
    main()
