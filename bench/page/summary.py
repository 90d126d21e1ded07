# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the figures for the tables of docs/performance.md and of the README."""
import stored
from stored import BARE, EBPF, ROUTING, SWARM, Comparison, amount, named, paths, ratio
from tables import beside_peers, grid, table

SHOWN_SITES = [EBPF, "nft", SWARM]
WRITE_RATE = "writes a second, 64 clients of the leader"


def ahead() -> str:
    rows = [*stored.worst_packets(), *stored.worst_paths(), *stored.worst_streams(), *stored.capacity(), *stored.updates(), *stored.tasks(),
            *stored.commands(), *stored.writes(), *stored.outages().values(), *stored.addresses(), *stored.names()]
    return beside_peers([c for c in rows if c.peer_is_ahead()])


def costs() -> str:
    rows = paths(list(stored.LOADS))
    names = [f"{load} {way}" for way in ("a published port", "a virtual IP") for load in ("a connection to", "a request to", "a datagram to")]
    return grid("CPU time for", {name: {ROUTING: amount(rows[name]["ns"][ROUTING] / 1000, "us")}
                                 | {site: ratio(rows[name]["of"][ROUTING][site]) for site in SHOWN_SITES} for name in names})


def streams() -> str:
    figures = stored.streams()
    return grid("path", {path: figures[path] for path in (BARE, ROUTING, *SHOWN_SITES)})


def busy_node() -> str:
    return table(["what", "a busy node", "an idle one"], ([what, *figures] for what, figures in stored.busy_node().items()))


def capacity() -> str:
    """The table leaves out a loss that neither side has."""
    return beside_peers([c for c in stored.capacity() if c.ours.value or c.peers.value])


def tasks() -> str:
    return beside_peers([*stored.updates(), *named(stored.tasks(), "from `create` to a running task", "from the kill", "from the loss",
                                                   "memory of a worker's daemon", "the first byte")])


def store() -> str:
    pauses = stored.outages()
    return beside_peers([*named(stored.writes(), WRITE_RATE, "median time for a write, one client of the leader"), pauses["killed"], pauses["cut off"]])


def names() -> str:
    return beside_peers(named(stored.names(), "CPU time for a name", "CPU time for a forwarded", "the first lookup", "the mean"))


def machines() -> str:
    benchmarks: dict[tuple[str, ...], list[str]] = {}
    for name, m in stored.machines().items():
        benchmarks.setdefault((m["cpu"], str(m["cores"]), m["kernel"]), []).append(f"`{name}`")
    return table(["processor", "CPUs", "Linux", "benchmarks"], ([*machine, ", ".join(names)] for machine, names in benchmarks.items()))


def readme() -> str:
    """Each row says all that a reader needs to judge it."""
    def row(what: str, c: Comparison, peer: str) -> list[str]:
        return [what, c.ours.text, f"{c.peers.text}, {peer}"]

    def cost(what: str, name: str) -> list[str]:
        of = paths(list(stored.LOADS), "all")[name]["of"][ROUTING]
        return [f"CPU time for {what}, both ends included, with eBPF and no firewall (plain routing: 1)",
                ratio(of[EBPF]).text, f"{ratio(of[SWARM]).text}, a model of Swarm"]

    docker = "Docker 20.10 on another machine"
    (writes,) = named(stored.writes(), WRITE_RATE)
    rows = [row("requests lost in rolling updates, if tasks need 2 s to listen and have no health check", stored.updates()[0], docker),
            row("time from `service create` to a running task", stored.tasks()[0], docker),
            row("pause of writes when the leading manager is cut off", stored.outages()["cut off"], "etcd, whose default election timeout is twice ours"),
            row("writes a second to three managers, from 64 clients", writes, "etcd 3.4"),
            cost("a connection to a published port", "a connection to a published port"),
            cost("an upload from a task to a service's virtual IP", "an upload to a virtual IP")]
    return table(["figure ([method and machine](docs/performance.md))", "meshd", "peer"], rows)


def tables() -> dict[str, str]:
    return {"ahead": ahead(), "packets": grid("million packets a second", stored.packet_rates()), "paths": costs(), "streams": streams(),
            "capacity": capacity(), "busy node": busy_node(),
            "tasks": tasks(), "commands": beside_peers(stored.commands()),
            "store": store(), "addresses": beside_peers(stored.addresses()), "names": names(),
            "machines": machines(), "readme": readme()}
