#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What `dns:NAME:PORT` in mesh.allow.to costs the services that have such a rule, and those that do not.

    a node with the tasks ── the outside: the name server, and all addresses of 100.64.0.0/10

There are three such clusters: this build, its twin, and the build OTHER, which is this one by default. The method is that of through.py:
each of ROUNDS (2000) gives every path a short slice, in random order, and a ratio is the median of the rounds' ratios. The twins show the error.

1. Services without such a rule, beside OTHER, while no service has one. A question's CPU time is that of the client and mesh-dns, on one CPU.
   Equal processes differ by a few percent for as long as they live, so both are replaced several times.
2. A connection that a name allows, beside one that a range allows. One service has few addresses, and the other has GRANTED (9000).
3. The time until an answer comes, beside that for a service without a label, in a quarter of the rounds. A first answer has a new name and address.
"""
import contextlib
import functools
import itertools
import os
import random
import signal
import statistics
import sys
from collections import defaultdict
from collections.abc import Iterator
from ipaddress import ip_network
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from builds import OTHER as OTHER_BUILD, copy_of  # noqa: E402
from figures import machine, paired_ratio, table, write_json  # noqa: E402
from machines import Network, Task, sweep_dead  # noqa: E402
from meshlab import BUILD, run, wait_for  # noqa: E402
from name_server import NameServer, ask  # noqa: E402
from programs import CPU, Worker, cgroup_procs  # noqa: E402
from sites import Way  # noqa: E402
from through import Timers, one_round, slicer  # noqa: E402

ROUNDS, GRANTED = int(os.environ.get("ROUNDS", "2000")), int(os.environ.get("GRANTED", "9000"))
THIS, TWIN, OTHER = "this", "twin", "other"
BUILDS = {THIS: BUILD, TWIN: BUILD, OTHER: OTHER_BUILD}
NODE, OUTSIDE, RANGE = "192.0.2.11", "192.0.2.1", ip_network("100.64.0.0/10")
FEW, ANSWER_MAX, WARM_ROUNDS, RESOLVERS = 8, 1000, 20, 6
# The servers of slices share a machine, so each service has its own port.
PORTS = {"plain": 9001, "range": 9002, "few": 9003, "many": 9004}
RULES = {"range": str(RANGE), "few": "dns:*.shop.test", "many": "dns:*.shop.test"}
NAMED = {"few": f"{FEW} addresses", "many": f"{GRANTED} addresses"}
ONE, EIGHT = "one.shop.test", "eight.shop.test"
QUESTIONS = {"question, a cluster name": "plain 1", "question, cached, 1 address": f"{ONE} 1", "question, cached, 8 addresses": f"{EIGHT} {FEW}"}

Row = dict[str, Any]
Rounds = dict[tuple[str, str], list[float]]  # in ns, by path and build


def scattered_addresses() -> Iterator[str]:
    """Every cluster gets the same ones. An odd step reaches each address of the range once."""
    return (str(RANGE[k * 2654435761 % RANGE.num_addresses]) for k in itertools.count(1))


class Site:
    """The cluster of one build."""

    def __init__(self, network: Network, name: str, build: str):
        self.network, self.name = network, name
        self.node, self.outside = network.router(name), network.machine(f"{name}o")
        network.cable(self.node, "eth0", f"{NODE}/24", self.outside, "eth0", f"{OUTSIDE}/24")
        self.node.gateway(OUTSIDE)
        self.outside.ip(f"route add local {RANGE} dev lo")

        self.dns = NameServer(self.outside, OUTSIDE)
        self.dns.ttl = 3600
        self.addresses = scattered_addresses()
        self.publish(ONE, 1)
        self.publish(EIGHT, FEW)
        self.server = self.dns.addresses[EIGHT][0]

        self.node.program = f"{build}/meshd"
        self.cluster = network.cluster({self.node: NODE})
        self.cluster.overlay("net")
        self.tasks: dict[str, Task] = {}
        self.askers: dict[str, Worker] = {}
        self.start("plain", "range")

    def resolver(self) -> int:
        """The pid of mesh-dns, or 0 while there is none."""
        assert self.node.daemon
        return int(run("pgrep", "-x", "mesh-dns", "-P", str(self.node.daemon.pid), rc=None).stdout or 0)

    def publish(self, name: str, count: int) -> None:
        self.dns.addresses[name] = list(itertools.islice(self.addresses, count))

    def publish_new(self, count: int) -> str:
        name = f"n{len(self.dns.addresses)}.shop.test"
        self.publish(name, count)
        return name

    def start(self, *services: str) -> None:
        for service in services:
            label = ["--label", f"mesh.allow.to={RULES[service]}:{PORTS[service]}"] if service in RULES else []
            self.cluster.create(service, self.node, "--network", "net", "--dns", OUTSIDE, *label, command=["sleep", "1d"])
        self.tasks |= {service: self.cluster.task(service) for service in services}

    def start_named(self) -> None:
        self.start(*NAMED)
        for service in NAMED:
            assert ask(self.tasks[service], EIGHT) == FEW
        for granted in range(FEW, GRANTED, ANSWER_MAX):
            count = min(ANSWER_MAX, GRANTED - granted)
            assert ask(self.tasks["many"], self.publish_new(count), tcp=True) == count

    @functools.cache
    def connector(self, service: str) -> Worker:
        return slicer(self.network, f"{self.name}, {service}", Way(self.tasks[service], self.server, self.outside), PORTS[service])

    def start_asker(self, service: str) -> None:
        task = self.tasks[service]
        assert ask(task, ONE) == 1
        self.askers[service] = Worker(self.network, f"{self.name}, {service}", "questions", CPU, task.netns, cgroup_procs(task), self.resolver())

    def connection_ns(self, service: str) -> int:
        return self.connector(service).ask("connection")

    def question_ns(self, question: str) -> int:
        return self.askers["plain"].ask(f"cpu {question}")

    def delay_ns(self, service: str, first: bool) -> int:
        return self.askers[service].ask(f"delay {self.publish_new(1) if first else ONE} 1")

    def check_rules(self) -> None:
        """A rule that is not in force would look cheap."""
        for service in RULES.keys() & self.tasks.keys():
            assert self.tasks[service].dial(OUTSIDE, PORTS[service]) != "open", f"{self.name}: the rule of {service} is not in force"


def measure(timers: Timers, count: int) -> Rounds:
    for _ in range(WARM_ROUNDS):
        one_round(timers)
    rounds = [one_round(timers) for _ in range(count)]
    return {path: [r[path] for r in rounds] for path in timers}


def connections(sites: list[Site], *services: str) -> Rounds:
    return measure({(service, s.name): functools.partial(s.connection_ns, service) for service in services for s in sites}, ROUNDS)


def replace_resolvers(sites: list[Site]) -> None:
    old = {s: s.resolver() for s in sites}
    for pid in old.values():
        assert pid
        os.kill(pid, signal.SIGKILL)
    wait_for(lambda: all(s.resolver() not in (0, pid) for s, pid in old.items()), 30, "new resolvers")


def questions(sites: list[Site]) -> Rounds:
    timers = {(what, s.name): functools.partial(s.question_ns, q) for what, q in QUESTIONS.items() for s in sites}
    rounds: Rounds = defaultdict(list)
    for _ in range(RESOLVERS):
        for s in random.sample(sites, len(sites)):
            s.start_asker("plain")
            os.sched_setaffinity(s.resolver(), {CPU})
        for path, ns in measure(timers, max(1, ROUNDS // RESOLVERS)).items():
            rounds[path] += ns
        replace_resolvers(sites)
    return rounds


def cpu_row(what: str, rounds: Rounds, path: str, peer: tuple[str, str]) -> Row:
    ours = rounds[path, THIS]
    return {"what": what, "peer_us": statistics.median([ns for ns in rounds[peer] if ns] or [0]) / 1e3,
            "ratio": paired_ratio(ours, rounds[peer]), "twins": paired_ratio(rounds[path, TWIN], ours)}


def without_rule(sites: list[Site]) -> list[Row]:
    rounds = connections(sites, "plain", "range") | questions(sites)
    paths = {"connection, no label": "plain", "connection, a rule for a range": "range", **{what: what for what in QUESTIONS}}
    return [cpu_row(what, rounds, path, (path, OTHER)) for what, path in paths.items()]


def with_rule(sites: list[Site]) -> list[Row]:
    rounds = connections(sites, "range", *NAMED)
    return [cpu_row(f"connection, {what}", rounds, service, ("range", THIS)) for service, what in NAMED.items()]


def delays(sites: list[Site], first: bool) -> list[Row]:
    for s, service in itertools.product(sites, ("plain", *NAMED)):
        s.start_asker(service)
    rounds = measure({(service, s.name): functools.partial(s.delay_ns, service, first) for service in ("plain", *NAMED) for s in sites},
                     max(1, ROUNDS // 4))
    rows = []
    for service, (quantile, share) in itertools.product(NAMED, {"median": 0.5, "p99": 0.99}.items()):
        ms = {path: sorted(ns)[int(len(ns) * share)] / 1e6 for path, ns in rounds.items()}
        ours, peer = ms[service, THIS], ms["plain", THIS]
        rows.append({"what": f"{'first' if first else 'cached'} answer, {NAMED[service]}, {quantile}", "peer_ms": peer,
                     "ratio": ours / peer, "later_ms": ours - peer, "twins_ms": ms[service, TWIN] - ours})
    return rows


def measure_all(network: Network, builds: dict[str, str]) -> dict[str, list[Row]]:
    sites = {name: Site(network, name, build) for name, build in builds.items()}
    figures = {"without_rule": without_rule(list(sites.values()))}

    twins = [sites[THIS], sites[TWIN]]
    for s in twins:
        s.start_named()
    figures["with_rule"] = with_rule(twins)
    figures["delays"] = delays(twins, first=False) + delays(twins, first=True)
    for s in sites.values():
        s.check_rules()
    return figures


def report(figures: dict[str, list[Row]]) -> None:
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}; {ROUNDS} rounds.")
    for part, title in ("without_rule", "CPU time without such a rule, of that of the other build"), ("with_rule", "CPU time with one, of that with a range"):
        print()
        table([[r["what"], f"{r['peer_us']:.1f}", f"{r['ratio']:.3f}", f"{r['twins']:.3f}"] for r in figures[part]],
              [title, "its us", "ratio", "error: twins' ratio"])
    print()
    table([[r["what"], f"{r['peer_ms']:.3f}", f"{r['ratio']:.2f}", f"{r['later_ms']:.3f}", f"{r['twins_ms']:+.3f}"] for r in figures["delays"]],
          ["time with such a rule, beside no label", "its ms", "ratio", "ms later", "error: twins' difference"])
    write_json("bench-host-rules", {"machine": m, "rounds": ROUNDS, **figures})


def main() -> None:
    sweep_dead()
    with contextlib.ExitStack() as stack:
        # Twins that ran the same files would keep each other's code in the CPU's caches.
        builds = {name: stack.enter_context(copy_of(build)) for name, build in BUILDS.items()}
        report(measure_all(stack.enter_context(Network()), builds))


if __name__ == "__main__":
    main()
