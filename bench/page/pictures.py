# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the figures for the charts of docs/performance.md."""
import stored
from charts import bars
from stored import BARE, OURS, ROUTING, SWARM, Comparison, named, paths, ratio
from summary import SHOWN_SITES


def beside_peers(title: str, rows: list[Comparison]) -> str:
    """Rows with the same name share a group."""
    groups = {c.what: {"meshd": c.ours} for c in rows}
    for c in rows:
        groups[c.what][c.peer] = c.peers
    return bars(f"{title} (less is better)", groups)


def packets() -> str:
    rates = stored.packet_rates()
    return bars("Million packets a second on one core (more is better)", {packet: rates[packet] for packet in rates if "new" not in packet})


def connections() -> str:
    return bars("CPU time over two nodes, in multiples of plain routing's (less is better)",
                {name: {site: ratio(r["of"][ROUTING][site]) for site in (*OURS, SWARM)} for name, r in paths(["connection"]).items()})


def streams() -> str:
    figures = stored.streams()
    return bars("One TCP connection to a published port",
                {f"{what} ({better} is better)": {path: figures[path][what] for path in (BARE, ROUTING, *SHOWN_SITES)}
                 for what, better in (("one stream", "more"), ("one stream on links that segment only TCP", "more"), ("p99 of a request", "less"))})


def charts() -> dict[str, str]:
    return {"packets": packets(), "connections": connections(), "streams": streams(),
            "million": beside_peers("The cost of many connections", named(stored.capacity(), "kernel memory for each", "CPU time for a packet of one")),
            "tasks": beside_peers("Time until a task runs", named(stored.tasks(), "from `create` to a running task", "from the kill")),
            "leader": beside_peers("Three managers lose their leader", list(stored.outages().values())),
            "address": beside_peers("Failover of an address", stored.addresses()),
            "names": beside_peers("The cost of a DNS query", named(stored.names(), "CPU time for a name", "CPU time for a forwarded"))}
