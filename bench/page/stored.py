# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the JSON in bench/results as figures that stand beside a peer's."""
import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

RESULTS = Path(__file__).resolve().parents[1] / "results"
ELSEWHERE = "Docker 20.10, measured elsewhere"
ROUTING, SWARM, EBPF, TWIN = "routing", "Swarm's model", "eBPF", "eBPF, twin"
OURS = [EBPF, "eBPF, firewall", "nft", "nft, firewall"]
LOADS = {"connection": "a connection to", "request": "a request to", "datagram": "a datagram to", "wrk": "an HTTP request of wrk to",
         "upload": "an upload to", "download": "a download from"}
OUTAGES = {"killed": "is killed", "stopped": "hangs", "cut off": "is cut off", "restarted": "restarts"}


def result(name: str) -> Any:
    return json.loads((RESULTS / f"bench-{name}.json").read_text())


def grouped(n: float) -> str:
    return f"{n:,.0f}".replace(",", " " if n >= 10_000 else "")


@dataclass
class Figure:
    value: float
    text: str


def amount(value: float, unit: str = "") -> Figure:
    """Rounds to two digits below 10, and to three from 1000 on."""
    if value < 10:
        return Figure(value, f"{value:#.2g} {unit}".strip())
    return Figure(value, f"{grouped(float(f'{value:.3g}') if value >= 1000 else value)} {unit}".strip())


def ratio(value: float) -> Figure:
    return Figure(value, f"{value:.2f}")


def share(part: int, whole: int) -> Figure:
    return Figure(part / whole, f"{grouped(part)} of {grouped(whole)}")


@dataclass
class Comparison:
    what: str
    ours: Figure
    peers: Figure
    peer: str
    more_is_better: bool = False

    def peer_is_ahead(self) -> bool:
        """A difference of less than 5 % does not count."""
        if self.more_is_better:
            return self.peers.value > 1.05 * self.ours.value
        return self.ours.value > 1.05 * self.peers.value


def paths(loads: list[str], offloads: str = "all") -> dict[str, Any]:
    """The rows of bench-through, by their names on the page."""
    return {f"{LOADS[r['load']]} {r['way']}": r for r in result("through")["rows"] if r["load"] in loads and r["offloads"] == offloads}


def worst_paths() -> list[Comparison]:
    """Each of our sites has the row in which it does worst against Swarm's model."""
    rows = paths(list(LOADS)) | {f"{name} on links that segment only TCP": r for name, r in paths(list(LOADS), "TCP only").items()}
    worst = {site: max(rows, key=lambda name: float(rows[name]["of"][SWARM][site])) for site in OURS}
    return [Comparison(f"{site}, at its worst: CPU time for {name}, in multiples of routing's", ratio(rows[name]["of"][ROUTING][site]),
                       ratio(rows[name]["of"][ROUTING][SWARM]), SWARM) for site, name in worst.items()]


def capacity() -> list[Comparison]:
    r = result("capacity")
    held = r["flows"] + r["real"]
    rows: list[tuple[str, Callable[[Any], Figure]]]
    rows = [(f"kernel memory for each of {grouped(r['flows'])} connections", lambda f: amount(max(f["bytes"], f.get("map_bytes", 0)), "bytes")),
            ("CPU time for a packet of one of them, in multiples of routing's", lambda f: ratio(f["of_routing"])),
            ("CPU time for a packet while two CPUs forward, in multiples of one CPU's", lambda f: ratio(f["two_cpus"])),
            ("handshakes that fail while the tables fill", lambda f: share(f["failed_handshakes"], r["flows"])),
            ("connections lost while the tables fill", lambda f: share(f["lost_growing"], held)),
            ("connections lost in an update of their service", lambda f: share(f["lost_update"], held)),
            ("open connections that a service loses while another is flooded", lambda f: share(f["other_lost"], r["real"])),
            ("new connections of a service that fail while another is flooded", lambda f: share(f["other_failed"], f["other_calls"]))]
    return [Comparison(what, figure(r["figures"]["meshd"]), figure(r["figures"]["conntrack"]), "conntrack") for what, figure in rows]


def updates() -> list[Comparison]:
    def row(behaviour: str, tasks: str) -> Comparison:
        phases = [p for p in result("update")["figures"] if p["behaviour"] == behaviour]
        classes = [c for p in phases for run in p["runs"].values() for c in run["classes"]]
        failed = sum(c[kind] for c in classes for kind in ("refused", "reset", "empty", "timeout", "other"))
        peers = [re.findall(r"(\d+) of (\d+)", p["engine"])[0] for p in phases]
        return Comparison(f"requests lost by updates of tasks that listen {tasks}", share(failed, sum(c["sent"] for c in classes)),
                          share(sum(int(lost) for lost, _ in peers), sum(int(sent) for _, sent in peers)), ELSEWHERE)

    return [row("exit, listens after 2 s", "2 s after their start"), row("exit", "at once")]


def tasks() -> list[Comparison]:
    def row(what: str, key: str, unit: str, factor: int = 1) -> Comparison:
        f = result("tasks")["figures"][key]
        return Comparison(what, amount(f["meshd"] * factor, unit), amount(f["engine"] * factor, unit), ELSEWHERE)

    wake = result("wake")["seconds"]
    return [row("from `create` to a running task", "create to running, overlay", "ms", 1000),
            row("from `create` to 20 running tasks", "20 tasks running, overlay", "ms", 1000),
            row("from the kill of a task to its running successor", "killed to replaced, delay 0", "ms", 1000),
            row("from the loss of a node to the successor of a service's only task", "link cut to last task replaced", "s"),
            row("resident memory of an idle manager's daemon", "idle manager, RSS", "MB"),
            row("memory of a worker's daemon and shims with 20 tasks", "worker with 20 tasks, daemon RSS + shims Pss", "MB"),
            *(Comparison(f"the first byte of a service that sleeps, with {name}", amount(1000 * median(wake[f"meshd, {name.lower()}"]), "ms"),
                         amount(1000 * median(wake["systemd, no container"]), "ms"), "systemd's socket activation, without a container") for name in ("eBPF", "nft"))]


def writes() -> list[Comparison]:
    def row(what: str, case: str, key: str, unit: str = "") -> Comparison:
        runs = result("store")["figures"]["writes"][case]
        ours, peers = (amount(median(run[key] for run in runs[who]), unit) for who in ("meshd", "etcd"))
        return Comparison(what, ours, peers, "etcd", key == "rate")

    return [row("writes a second, 64 clients of the leader", "64 outstanding, through the leader", "rate"),
            row("writes a second, 64 clients of a follower", "64 outstanding, through a follower", "rate"),
            row("writes a second, 16 clients of the leader", "16 outstanding, through the leader", "rate"),
            row("time for a write, one client of the leader", "1 outstanding, through the leader", "p50_ms", "ms"),
            row("CPU time of all three daemons for a write, 64 clients", "64 outstanding, through the leader", "cpu_us", "us")]


def outages() -> dict[str, Comparison]:
    ms = result("store")["figures"]["failover"]
    return {event: Comparison(f"pause of writes when the leader {verb}", amount(median(ms[event]["meshd"]), "ms"), amount(median(ms[event]["etcd"]), "ms"), "etcd")
            for event, verb in OUTAGES.items()}


def addresses() -> list[Comparison]:
    gap = {row["who"]: amount(1000 * median(r["port"] for r in row["rounds"]), "ms") for row in result("address")["rows"]}
    return [Comparison("silence of a floating address when its node dies", gap["meshd"], gap[f"keepalived, {key}"], peer)
            for key, peer in (("defaults", "keepalived with its defaults"), ("fastest", "keepalived at its fastest"))]


def names() -> list[Comparison]:
    def of(server: str, key: str, question: str | None = None) -> float:
        return float(next(r[key] for r in result("dns")["rows"] if r["server"] == server and key in r and r.get("question") == question))

    def beside(what: str, peer: str, key: str, unit: str, question: str | None = None) -> Comparison:
        return Comparison(what, amount(of("meshd", key, question), unit), amount(of(peer.lower(), key, question), unit), peer)

    return [beside("CPU time for a name of the cluster", "Knot", "cpu_us", "us", "service name"),
            beside("CPU time for a forwarded query", "Unbound", "cpu_us", "us", "forwarded name"),
            beside("the first lookup after the first of two name servers has died", "Unbound", "first_ms", "ms"),
            beside("the mean of the next hundred lookups", "Unbound", "next_ms", "ms")]


def lost_lookups() -> dict[str, list[Figure]]:
    """The figures of an event are for the cluster's names, and for forwarded ones."""
    events = {"stopped": f"is stopped for {result('dns')['stopped_s']:.0f} s", "killed": "is killed", "upgraded": "is upgraded"}
    return {text: [share(r["lost"], r["lookups"]) for r in result("dns")["outages"] if r["event"] == event] for event, text in events.items()}
