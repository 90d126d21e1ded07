# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the full tables, which stand in bench/results/README.md."""
import stored
from stored import EBPF, OURS, ROUTING, SWARM, TWIN, amount, paths, ratio
from tables import beside_peers, grid, table

BULK = ["upload", "download"]


def packets() -> str:
    _wrapper, *cases = stored.result("packet")["cases"]
    return table(["case", "ns", "of the peer's time", "the peer's case"],
                 ([c["case"], f"{c['ns']:.0f}", ratio(c["of_peer"]).text if c["peer"] else "", c["peer"]] for c in cases))


def costs(loads: list[str], offloads: str = "all") -> str:
    return table(["CPU time for", ROUTING, *OURS, SWARM, "error"],
                 ([name, amount(r["ns"][ROUTING] / 1000, "us").text, *(ratio(r["of"][ROUTING][site]).text for site in (*OURS, SWARM)),
                   f"{abs(r['of'][EBPF][TWIN] - 1) * 100:.1f} %"] for name, r in paths(loads, offloads).items()))


def lost_lookups() -> str:
    return table(["lookups lost while the daemon", "names of the cluster", "forwarded names"],
                 ([event, *(f.text for f in lost)] for event, lost in stored.lost_lookups().items()))


def runs() -> str:
    return table(["benchmark", "day", "processor", "load average at its end"],
                 ([f"`{name}`", m["date"][:10], m["cpu"], f"{m['load']:.1f}"] for name, m in stored.machines().items()))


def tables() -> dict[str, str]:
    return {"all packets": packets(), "all paths": costs(["connection", "request", "datagram", "wrk"]), "bulk": costs(BULK),
            "bulk without offloads": costs(BULK, "TCP only"), "all streams": grid("path", stored.streams()),
            "all of capacity": beside_peers(stored.capacity()), "all tasks": beside_peers([*stored.updates(), *stored.tasks()]),
            "all of the store": beside_peers([*stored.writes(), *stored.outages().values()]), "all names": beside_peers(stored.names()),
            "lost lookups": lost_lookups(), "runs": runs()}
