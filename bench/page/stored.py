# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the JSON in bench/results as figures that stand beside a peer's."""
import json
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

RESULTS = Path(__file__).resolve().parents[1] / "results"
ELSEWHERE = "Docker 20.10, measured elsewhere"
BARE, ROUTING, SWARM, EBPF, TWIN = "bare link", "routing", "Swarm's model", "eBPF", "eBPF, twin"
DRIVERS = {EBPF: [EBPF, "eBPF, firewall"], "nft": ["nft", "nft, firewall"]}
OURS = [site for sites in DRIVERS.values() for site in sites]
LOADS = {"connection": "a connection to", "request": "a request to", "datagram": "a datagram to", "wrk": "an HTTP request of wrk to",
         "upload": "an upload to", "download": "a download from"}
OUTAGES = {"killed": "is killed", "stopped": "hangs", "cut off": "is cut off", "restarted": "restarts"}
# These map the page's words to the parts of a case's name in bench-packet.
PACKETS = {"a TCP packet of 65 536 connections": "ACK, 64k flows", "the SYN of a new connection": "SYN, new flows",
           "a datagram of 65 536 flows": "UDP, 64k flows", "the datagram of a new flow": "UDP, new flows"}
STATELESS, STATEFUL = "Katran's model, no flow table", "Katran's model"
PROGRAMS = {"XDP, to another node": "XDP, task elsewhere", "tc, to another node": "ingress, task elsewhere", STATELESS: "peer, no table",
            "tc, to a local task": "ingress, task here", STATEFUL: "peer"}
PEER_OF_PROGRAM = {"XDP, to another node": STATELESS, "tc, to another node": STATELESS, "tc, to a local task": STATEFUL}


def result(name: str) -> Any:
    return json.loads((RESULTS / f"bench-{name}.json").read_text())


def machines() -> dict[str, dict[str, Any]]:
    """The machine of each stored benchmark, with short names for its processor and its kernel."""
    found = {file.stem: json.loads(file.read_text())["machine"] for file in sorted(RESULTS.glob("*.json"))}
    return {name: m | {"cpu": re.sub(r"\((R|TM)\)", "", m["cpu"]), "kernel": m["kernel"].split("-")[0]} for name, m in found.items()}


def grouped(n: float) -> str:
    return f"{n:,.0f}".replace(",", " " if n >= 10_000 else "")


@dataclass
class Figure:
    value: float
    text: str
    unit: str = ""


def amount(value: float, unit: str = "") -> Figure:
    """Rounds to two digits below 10, and to three from 1000 on."""
    if value < 10:
        return Figure(value, f"{value:#.2g}".rstrip(".") + f" {unit}".rstrip(), unit)
    return Figure(value, f"{grouped(float(f'{value:.3g}') if value >= 1000 else value)} {unit}".strip(), unit)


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

    def peers_lead(self) -> float:
        """The factor by which the peer is better. It is below 1 where meshd is."""
        return self.peers.value / self.ours.value if self.more_is_better else self.ours.value / self.peers.value

    def peer_is_ahead(self) -> bool:
        """A difference of less than 5 % does not count."""
        if self.more_is_better:
            return self.peers.value > 1.05 * self.ours.value
        return self.ours.value > 1.05 * self.peers.value


def worst(rows: Iterable[Comparison]) -> Comparison:
    return max(rows, key=Comparison.peers_lead)


def named(rows: list[Comparison], *beginnings: str) -> list[Comparison]:
    """Picks the first row whose name has each beginning."""
    return [next(c for c in rows if c.what.startswith(beginning)) for beginning in beginnings]


def packet_rates() -> dict[str, dict[str, Figure]]:
    """Millions of packets a second, by the kind of packet and the program."""
    ns = {case["case"]: case["ns"] for case in result("packet")["cases"]}
    return {packet: {program: amount(1000 / ns[f"{prefix}: {suffix}"]) for program, prefix in PROGRAMS.items()} for packet, suffix in PACKETS.items()}


def worst_packets() -> list[Comparison]:
    return [worst(Comparison(f"{program}: million packets a second, for {packet}", rates[program], rates[peer], peer, more_is_better=True)
                  for packet, rates in packet_rates().items()) for program, peer in PEER_OF_PROGRAM.items()]


def paths(loads: list[str], offloads: str = "all") -> dict[str, Any]:
    """The rows of bench-through, by their names on the page."""
    return {f"{LOADS[r['load']]} {r['way']}": r for r in result("through")["rows"] if r["load"] in loads and r["offloads"] == offloads}


def worst_paths() -> list[Comparison]:
    """Each driver has the row in which it does worst against Swarm's model."""
    rows = paths(list(LOADS)) | {f"{name} on links that segment only TCP": r for name, r in paths(list(LOADS), "TCP only").items()}
    return [worst(Comparison(f"{site}: CPU time for {name}, in multiples of routing's", ratio(r["of"][ROUTING][site]), ratio(r["of"][ROUTING][SWARM]), SWARM)
                  for name, r in rows.items() for site in sites) for sites in DRIVERS.values()]


def streams() -> dict[str, dict[str, Figure]]:
    """The figures of bench-stream, by the path and by what they measure."""
    return {path: {"one stream": amount(f["gbits"], "Gbit/s"), "one stream on links that segment only TCP": amount(f["gbits_tcp_only"], "Gbit/s"),
                   "the median of a request": amount(f["p50_us"], "us"), "p99 of a request": amount(f["p99_us"], "us")}
            for path, f in result("stream")["paths"].items()}


def worst_streams() -> list[Comparison]:
    """Each driver has its worst row for a stream, and its worst for a request."""
    figures = streams()
    return [worst(Comparison(f"{site}: {what}", ours, figures[SWARM][what], SWARM, more_is_better=unit == "Gbit/s")
                  for site in sites for what, ours in figures[site].items() if ours.unit == unit)
            for sites in DRIVERS.values() for unit in ("Gbit/s", "us")]


def capacity() -> list[Comparison]:
    r = result("capacity")
    held = r["flows"] + r["real"]
    rows: list[tuple[str, Callable[[Any], Figure]]]
    rows = [(f"kernel memory for each of {grouped(r['flows'])} connections", lambda f: amount(max(f["bytes"], f.get("map_bytes", 0)), "bytes")),
            ("CPU time for a packet of one of them, in multiples of routing's", lambda f: ratio(f["of_routing"])),
            ("CPU time for a packet while two CPUs forward, in multiples of one CPU's", lambda f: ratio(f["two_cpus"])),
            ("CPU time for a new UDP flow, in multiples of routing's", lambda f: ratio(f["new_flow"])),
            (f"entries that are left of {grouped(r['queries'])} DNS queries after {r['quiet_s']:.0f} s", lambda f: share(f["quiet_entries"], r["queries"])),
            ("handshakes that fail while the tables fill", lambda f: share(f["failed_handshakes"], r["flows"])),
            ("connections lost while the tables fill", lambda f: share(f["lost_growing"], held)),
            ("connections lost in an update of their service", lambda f: share(f["lost_update"], held)),
            ("open connections that a service loses while another is flooded", lambda f: share(f["other_lost"], r["real"])),
            ("new connections of a service that fail while another is flooded", lambda f: share(f["other_failed"], f["other_calls"]))]
    return [Comparison(what, figure(r["figures"]["meshd"]), figure(r["figures"]["conntrack"]), "conntrack") for what, figure in rows]


def busy_node() -> dict[str, tuple[str, str]]:
    """Conntrack has none of these figures. Each stands beside that of an idle node."""
    r = result("capacity")
    f = r["figures"]["meshd"]
    return {"a restart with another `--flows`, until the node takes changes": (amount(f["limit_s"], "s").text, amount(f["idle_limit_s"], "s").text),
            "the same in an upgrade that changes the tables' layout": (amount(f["layout_s"], "s").text, amount(f["idle_layout_s"], "s").text),
            "connections lost in these restarts": (share(f["lost_restarts"], r["flows"] + r["real"]).text, ""),
            f"the tables' memory after {grouped(r['queries'])} DNS queries": (ratio(f["queries_memory"]).text, "1"),
            f"the same {r['quiet_s']:.0f} s later": (ratio(f["quiet_memory"]).text, "1"),
            "short connections that a service loses beside a full table of 65 536": (share(f["short_failed"], f["short_calls"]).text, "")}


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
            row("resident memory of an idle worker's daemon", "idle worker, RSS", "MB"),
            row("memory of a worker's daemon and shims with 20 tasks", "worker with 20 tasks, daemon RSS + shims Pss", "MB"),
            *(Comparison(f"the first byte of a service that sleeps, with {name}", amount(1000 * median(wake[f"meshd, {name.lower()}"]), "ms"),
                         amount(1000 * median(wake["systemd, no container"]), "ms"), "systemd's socket activation, without a container") for name in ("eBPF", "nft"))]


def commands() -> list[Comparison]:
    def row(what: str, part: str, step: str) -> Comparison:
        ours, peers = (amount(1000 * median(result("release")[part][client][step]), "ms") for client in ("meshctl", "docker"))
        return Comparison(what, ours, peers, "Docker's client")

    return [row("`service update` of a label", "waits", "label"), row("`service scale` from 1 to 1", "waits", "scale"),
            row("`stack deploy` of 100 new services", "seconds", "create"), row("`stack deploy` that changes them all", "seconds", "update")]


def writes() -> list[Comparison]:
    measures = {"rate": ("writes a second", ""), "p50_ms": ("median time for a write", "ms"), "p99_ms": ("p99 of a write", "ms"),
                "cpu_us": ("CPU time of all three daemons for a write", "us")}

    def row(key: str, clients: int, member: str) -> Comparison:
        what, unit = measures[key]
        runs = result("store")["figures"]["writes"][f"{clients} outstanding, through {member}"]
        ours, peers = (amount(median(run[key] for run in runs[who]), unit) for who in ("meshd", "etcd"))
        who = "one client" if clients == 1 else f"{clients} clients"
        return Comparison(f"{what}, {who} of {member}", ours, peers, "etcd", key == "rate")

    return [row(key, clients, member) for key in measures for clients in (64, 16, 1) for member in ("the leader", "a follower")]


def outages() -> dict[str, Comparison]:
    ms = result("store")["figures"]["failover"]
    return {event: Comparison(f"pause of writes when the leader {verb}", amount(median(ms[event]["meshd"]), "ms"), amount(median(ms[event]["etcd"]), "ms"), "etcd")
            for event, verb in OUTAGES.items()}


def addresses() -> list[Comparison]:
    gap = {row["who"]: amount(1000 * median(r["port"] for r in row["rounds"]), "ms") for row in result("address")["rows"]}
    return [Comparison("outage of a floating IP when its node dies", gap["meshd"], gap[f"keepalived, {key}"], peer)
            for key, peer in (("defaults", "keepalived with its defaults"), ("fastest", "keepalived at its fastest"))]


def names() -> list[Comparison]:
    def of(server: str, key: str, question: str | None = None) -> float:
        return float(next(r[key] for r in result("dns")["rows"] if r["server"] == server and key in r and r.get("question") == question))

    def beside(what: str, peer: str, key: str, unit: str, question: str | None = None) -> Comparison:
        return Comparison(what, amount(of("meshd", key, question), unit), amount(of(peer.lower(), key, question), unit), peer)

    return [beside("CPU time for a name of the cluster", "Knot", "cpu_us", "us", "service name"),
            beside("CPU time for the addresses of five tasks", "Knot", "cpu_us", "us", "tasks.<service>, 5 addresses"),
            beside("CPU time for an unknown name", "Knot", "cpu_us", "us", "unknown name"),
            beside("CPU time for a forwarded query", "Unbound", "cpu_us", "us", "forwarded name"),
            beside("the first lookup after the first of two name servers has died", "Unbound", "first_ms", "ms"),
            beside("the mean of the next ten lookups", "Unbound", "next_ms", "ms")]


def lost_lookups() -> dict[str, list[Figure]]:
    """The figures of an event are for the cluster's names, and for forwarded ones."""
    events = {"stopped": f"is stopped for {result('dns')['stopped_s']:.0f} s", "killed": "is killed", "upgraded": "is upgraded"}
    return {text: [share(r["lost"], r["lookups"]) for r in result("dns")["outages"] if r["event"] == event] for event, text in events.items()}
