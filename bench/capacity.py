#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""FLOWS (1000000) TCP connections through a published port of a real daemon with eBPF, beside conntrack's DNAT with the same limit.

Crafted packets stand for most clients and for their server (bench/flows.c). Real connections run beside them.

  memory   is the growth of the kernel's slabs, vmalloc and per-CPU memory, from before the node had any table; so the machine must be idle
  CPU      is that of a packet of a random connection, with its sending and receiving; ROUNDS (100) rounds in random order
  a flood  fills the table with connections of the big service, and goes on with handshakes and bare SYNs
  restarts are timed until the data plane takes changes, with the connections and without; one comes from a daemon with other BPF maps
  queries  are 1.3 times FLOWS single UDP exchanges, at nodes of their own; QUIET (300) seconds later their tables are looked at
  a small node has --flows 65536 at most. Its table is full while its other service takes short connections
"""
import contextlib
import os
import random
import re
import signal
import socket
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from capacity_nodes import BIG, NODE, OTHER, Conntrack, Meshd, Node, room_in_conntrack  # noqa: E402
from figures import machine, paired_ratio, table, write_json  # noqa: E402
from machines import Network, sweep_dead  # noqa: E402
from memory import kernel_bytes as map_bytes  # noqa: E402
from meshlab import BUILD  # noqa: E402

FLOWS, ROUNDS = int(os.environ.get("FLOWS", "1000000")), int(os.environ.get("ROUNDS", "100"))
ENTRIES = 1 << FLOWS.bit_length()
QUIET, QUERIES, SMALL = float(os.environ.get("QUIET", "300")), FLOWS * 13 // 10, min(ENTRIES, 65536)
REAL, STEPS, TIMED = 100, 20, 500
PATIENCE_S = 0.9  # a client repeats its SYN after a second, which would hide a loss
Figures = dict[str, Any]


def kernel_bytes() -> int:
    """Waits first, because the kernel frees replaced tables late."""
    time.sleep(min(2, FLOWS / 1e5))
    return 1024 * sum(map(int, re.findall(r"^(?:SUnreclaim|VmallocUsed|Percpu): +(\d+)", Path("/proc/meminfo").read_text(), re.M)))


class Real:
    """Lasting connections to the demo server. One that has failed stays lost."""

    def __init__(self, node: Node, port: int, stack: contextlib.ExitStack):
        self.open = [stack.enter_context(node.client.connected(NODE, port)) for _ in range(REAL)]

    @staticmethod
    def answers(s: socket.socket) -> bool:
        with contextlib.suppress(OSError):
            s.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
            return b" 200 " in s.recv(4096)
        return False

    def lost(self) -> int:
        with ThreadPoolExecutor(REAL) as pool:
            self.open = [s for s, answered in zip(self.open, list(pool.map(self.answers, self.open))) if answered]
        return REAL - len(self.open)


def on_all_cpus(node: Node, verb: str, first: int, end: int) -> list[int]:
    """Each CPU takes a share of the connections."""
    n = len(node.workers)
    for k, worker in enumerate(node.workers):
        worker.tell(f"{verb} {first + (end - first) * k // n} {first + (end - first) * (k + 1) // n}")
    return [worker.answer() for worker in node.workers]


def lost(node: Node, real: Real) -> int:
    return sum(on_all_cpus(node, "check", 0, FLOWS)) + real.lost()


def fill(node: Node, real: Real, before: int) -> Figures:
    """One CPU opens the connections, so the daemon has another one for growing its tables."""
    failed, seconds = 0, 0.0
    for step in range(STEPS):
        began = time.monotonic()
        failed += node.workers[0].ask(f"open {FLOWS * step // STEPS} {FLOWS * (step + 1) // STEPS}")
        seconds += time.monotonic() - began
        real.lost()
    return {"opened_per_s": FLOWS / seconds, "failed_handshakes": failed, "lost_growing": lost(node, real), "bytes": (kernel_bytes() - before) / FLOWS}


def packet_times(nodes: dict[str, Node]) -> dict[str, Figures]:
    timers: dict[str, Callable[[Node], float]] = {"one": lambda node: node.workers[-1].ask(f"time 0 {FLOWS}"),
                                                  "two": lambda node: statistics.mean(on_all_cpus(node, "time", 0, FLOWS))}
    ns: dict[tuple[str, str], list[float]] = {(name, cpus): [] for name in nodes for cpus in timers}
    for _ in range(ROUNDS):
        for name, cpus in random.sample(list(ns), len(ns)):
            ns[name, cpus].append(timers[cpus](nodes[name]))
    return {name: {"packet_ns": statistics.median(ns[name, "one"]), "of_routing": paired_ratio(ns[name, "one"], ns["routing", "one"]),
                   "of_conntrack": paired_ratio(ns[name, "one"], ns["conntrack", "one"]), "two_cpus": paired_ratio(ns[name, "two"], ns[name, "one"])}
            for name in nodes}


def new_flow_times(nodes: dict[str, Node]) -> dict[str, float]:
    """Returns the CPU time of a new UDP flow with its answer, in multiples of routing's."""
    ns: dict[str, list[float]] = {name: [] for name in nodes}
    for first in range(0, ROUNDS * TIMED, TIMED):
        for name in random.sample(list(ns), len(ns)):
            ns[name].append(nodes[name].workers[-1].ask(f"cost {first} {first + TIMED}"))
    return {name: paired_ratio(times, ns["routing"]) for name, times in ns.items()}


def tables_bytes(node: Node) -> int:
    return map_bytes(node.machine.folder / "run/bpf")[0]


def restarts(node: Meshd) -> tuple[float, float]:
    """Returns the seconds with another --flows, and with another layout. The daemon with the other layout is not optimised."""
    other_limit = node.restart(node.limit + 1024)
    node.restart(node.limit, os.path.join(BUILD, "next", "meshd"))
    return other_limit, node.restart(node.limit)


def short_connections(network: Network) -> Figures:
    node = Meshd(network, "s")
    node.start_daemon(SMALL)
    idle = restarts(node)
    node.restart(SMALL)
    node.start()
    assert node.workers[0].ask(f"open 0 {2 * SMALL}"), "the small node's table is not full"
    with ThreadPoolExecutor(50) as pool:
        calls = [pool.submit(node.client.ask, NODE, OTHER, seconds=PATIENCE_S) for _ in range(SMALL // 8)]
    return {"short_calls": len(calls), "short_failed": sum(bool(c.exception()) for c in calls), "idle_limit_s": idle[0], "idle_layout_s": idle[1]}


@contextlib.contextmanager
def old_queries(network: Network, figures: dict[str, Figures]) -> Iterator[None]:
    """Sends the queries before the block, and adds what is left of them to the figures after it."""
    ours, peer = Meshd(network, "u"), Conntrack(network, "v")
    ours.start_daemon(ENTRIES)
    ours.start()
    peer.start()
    idle = tables_bytes(ours)
    for name, node in ("conntrack", peer), ("meshd", ours):
        figures[name]["queries_lost"] = node.workers[0].ask(f"ask 0 {QUERIES}")
    figures["meshd"]["queries_memory"] = tables_bytes(ours) / idle
    end = time.monotonic() + QUIET
    yield
    print(f"waiting until the queries are {QUIET:.0f} s old", flush=True)
    time.sleep(max(0, end - time.monotonic()))
    figures["meshd"] |= {"quiet_memory": tables_bytes(ours) / idle,
                         "quiet_entries": sum(map(int, re.findall(r'mesh_table_entries{table="udp_\w+"} (\d+)', ours.machine.get("/metrics"))))}
    figures["conntrack"]["quiet_entries"] = int(peer.machine.run("cat", "/proc/sys/net/netfilter/nf_conntrack_count").stdout)


def fill_up(node: Node) -> int:
    """Opens connections until some are refused, and returns the next number. It gives up at six times FLOWS."""
    end = min(node.limit, 6 * FLOWS)
    refused = sum(on_all_cpus(node, "open", FLOWS, end))
    while not refused and end < 6 * FLOWS:
        refused = sum(on_all_cpus(node, "open", end, end + FLOWS // 8))
        end += FLOWS // 8
    return end


def flood(node: Node, other: Real) -> Figures:
    def send() -> int:
        refused = node.workers[0].ask(f"open {full} {full + FLOWS // 8}")
        node.workers[0].ask(f"syn {full + FLOWS // 8} {full + FLOWS // 4}")
        return refused

    def call() -> None:
        node.client.ask(NODE, OTHER, seconds=PATIENCE_S)

    full = fill_up(node)
    with ThreadPoolExecutor(200) as pool:
        flooding = pool.submit(send)
        calls: list[Future[None]] = []
        while not calls or not flooding.done():
            calls.append(pool.submit(call))
            time.sleep(0.01)
    return {"flood_refused": flooding.result(), "other_calls": len(calls), "other_failed": sum(bool(c.exception()) for c in calls), "other_lost": other.lost()}


def measure(network: Network, stack: contextlib.ExitStack) -> dict[str, Figures]:
    routing, ours, peer = Node(network, "r"), Meshd(network, "m"), Conntrack(network, "c")
    routing.start()
    nodes: dict[str, Node] = {"conntrack": peer, "meshd": ours}  # what meshd frees late must not count for conntrack
    figures, big, other = {}, {}, {}
    for name, node in nodes.items():
        print(f"{name}: opening {FLOWS} connections", flush=True)
        before = kernel_bytes()
        if node is ours:
            ours.start_daemon(ENTRIES)
        else:
            stack.enter_context(room_in_conntrack(ENTRIES, ENTRIES))
        node.start()
        big[name], other[name] = Real(node, BIG, stack), Real(node, OTHER, stack)
        figures[name] = fill(node, big[name], before)
    figures["meshd"] |= {"by_default": ours.by_default, "map_bytes": tables_bytes(ours) / FLOWS}
    peer.limit = stack.enter_context(room_in_conntrack(ours.limit, ENTRIES))
    for name, times in packet_times({**nodes, "routing": routing}).items():
        figures[name] = {**figures.get(name, {}), **times}
    for name, cost in new_flow_times({**nodes, "routing": routing}).items():
        figures[name]["new_flow"] = cost
    print(f"{QUERIES} queries", flush=True)
    with old_queries(network, figures):
        print("meshd: restarts, and a small node", flush=True)
        figures["meshd"]["limit_s"], figures["meshd"]["layout_s"] = restarts(ours)
        figures["meshd"] |= {"lost_restarts": lost(ours, big["meshd"]) - figures["meshd"]["lost_growing"], **short_connections(network)}
        for name, node in nodes.items():
            print(f"{name}: an update and a flood", flush=True)
            new_task = node.update()
            figures[name]["lost_update"] = lost(node, big[name]) - figures[name]["lost_growing"] - figures[name].get("lost_restarts", 0)
            node.craft(new_task, BIG)
            figures[name] |= {"limit": node.limit, **flood(node, other[name])}
    return figures


LINES = {"limit": "the table's limit", "opened_per_s": "connections opened a second", "bytes": "bytes of kernel memory for a connection",
         "map_bytes": "the same by the BPF maps' own counts", "packet_ns": "ns of CPU time for a packet", "of_routing": "the same, of routing's", "of_conntrack": "the same, of conntrack's",
         "two_cpus": "the same on two CPUs at once, of that on one", "failed_handshakes": "handshakes that failed while tables grew",
         "lost_growing": "connections lost or never opened while tables grew", "lost_update": "connections lost in an update",
         "flood_refused": "handshakes of the flood that were refused", "other_lost": f"the other service in the flood: open connections lost, of {REAL}",
         "other_calls": "its new connections", "other_failed": "those that failed",
         "short_calls": "short connections beside the small node's full table", "short_failed": "those that failed there",
         "new_flow": "CPU time for a new UDP flow, of routing's", "queries_lost": f"queries lost, of {QUERIES}",
         "queries_memory": "the tables' memory after them, of the idle node's", "quiet_memory": f"the same {QUIET:.0f} s later", "quiet_entries": "their entries then",
         "limit_s": "seconds of a restart with another --flows", "idle_limit_s": "the same without connections",
         "layout_s": "seconds of a restart with another layout", "idle_layout_s": "that without connections", "lost_restarts": "connections lost in the restarts"}


def cell(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:.2f}" if isinstance(value, float) and value < 10 else f"{value:.0f}"


def main() -> None:
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: sys.exit("bench-capacity was stopped"))
    sweep_dead()
    with Network() as network, contextlib.ExitStack() as stack:
        figures = measure(network, stack)
    m = machine()
    print(f"\n{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[line, *(cell(f.get(key)) for f in figures.values())] for key, line in LINES.items()], [f"{FLOWS} connections", *figures])
    write_json("bench-capacity", {"machine": m, "flows": FLOWS, "real": REAL, "queries": QUERIES, "quiet_s": QUIET, "figures": figures})


if __name__ == "__main__":
    main()
