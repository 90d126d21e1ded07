#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the figures of bench/results into docs/performance.md, its charts and the README.

A line `<!-- generated: NAME -->` in a page stands before the table of that name, which ends at an empty line.
With --check nothing is written, and a file that would change is an error."""
import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import stored
from charts import bars
from stored import EBPF, OURS, ROUTING, SWARM, TWIN, Comparison, amount, paths, ratio

ROOT = Path(__file__).resolve().parents[2]
BULK = ["upload", "download"]


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    first, *others = ("| " + " | ".join(row) + " |\n" for row in (header, *rows))
    return "".join([first, "|---" * len(header) + "|\n", *others])


def beside_peers(rows: list[Comparison]) -> str:
    """A peer that all rows have names the column."""
    if len({c.peer for c in rows}) == 1:
        return table(["what", "meshd", rows[0].peer], ([c.what, c.ours.text, c.peers.text] for c in rows))
    return table(["what", "meshd", "peer", "the peer is"], ([c.what, c.ours.text, c.peers.text, c.peer] for c in rows))


def costs(loads: list[str], offloads: str = "all") -> str:
    return table(["CPU time for", ROUTING, *OURS, SWARM, "error"],
                 ([name, amount(r["ns"][ROUTING] / 1000, "us").text, *(ratio(r["of"][ROUTING][site]).text for site in (*OURS, SWARM)),
                   f"{abs(r['of'][EBPF][TWIN] - 1) * 100:.1f} %"] for name, r in paths(loads, offloads).items()))


def runs() -> str:
    machines = {file.stem: stored.result(file.stem.removeprefix("bench-"))["machine"] for file in sorted(stored.RESULTS.glob("*.json"))}
    return table(["benchmark", "day", "processor", "CPUs", "Linux", "load average at its end"],
                 ([f"`{name}`", m["date"][:10], re.sub(r"\((R|TM)\)", "", m["cpu"]), str(m["cores"]), m["kernel"].split("-")[0], f"{m['load']:.1f}"]
                  for name, m in machines.items()))


def readme() -> str:
    def cost(what: str, name: str) -> Comparison:
        of = paths(list(stored.LOADS), "all")[name]["of"][ROUTING]
        return Comparison(f"{what}, with eBPF and no firewall; plain routing has 1", ratio(of[EBPF]), ratio(of[SWARM]), "a model of Swarm")

    writes = stored.writes()[0]
    writes.what = "writes a second, three managers"
    rows = [stored.updates()[0], stored.tasks()[0], stored.outages()["cut off"], writes,
            cost("CPU time for a connection to a published port, over two nodes", "a connection to a published port"),
            cost("CPU time for a byte between tasks", "an upload to a virtual IP")]
    return table(["figure ([method and machine](docs/performance.md))", "meshd", "peer"], ([c.what, c.ours.text, f"{c.peers.text}, {c.peer}"] for c in rows))


def tables() -> dict[str, str]:
    compared = {"capacity": stored.capacity(), "updates": stored.updates(), "tasks": stored.tasks(),
                "store": [*stored.writes(), *stored.outages().values()], "addresses": stored.addresses(), "names": stored.names()}
    ahead = [c for rows in (stored.worst_paths(), *compared.values()) for c in rows if c.peer_is_ahead()]
    return {**{name: beside_peers(rows) for name, rows in compared.items()}, "ahead": beside_peers(ahead), "runs": runs(), "readme": readme(),
            "lost lookups": table(["lookups lost while the daemon", "names of the cluster", "forwarded names"],
                                  ([event, *(f.text for f in lost)] for event, lost in stored.lost_lookups().items())),
            "paths": costs(["connection", "request", "datagram", "wrk"]), "bulk": costs(BULK), "bulk without offloads": costs(BULK, "TCP only")}


def charts() -> dict[str, str]:
    def of_routing(title: str, rows: dict[str, Any]) -> str:
        return bars(f"{title}, in multiples of plain routing's (less is better)",
                    {name: {site: r["of"][ROUTING][site] for site in (*OURS, SWARM)} for name, r in rows.items()}, lambda v: ratio(v).text)

    download = "a download from a published port"
    return {"connections": of_routing("CPU time over two nodes", paths(["connection"])),
            "bulk": of_routing("CPU time for a byte", {f"{download}, on links that segment tunnels": paths(BULK)[download],
                                                       f"{download}, on links that segment only TCP": paths(BULK, "TCP only")[download]}),
            "leader": bars("Pause of writes with three managers (less is better)",
                           {f"the leader {stored.OUTAGES[event]}": {"meshd": c.ours.value, "etcd": c.peers.value} for event, c in stored.outages().items()},
                           lambda ms: amount(ms, "ms").text)}


def files() -> dict[Path, str]:
    def filled(place: re.Match[str]) -> str:
        return place[1] + made[place[2]]

    made = tables()
    pages = {page: re.sub(r"(<!-- generated: (.*) -->\n)(?:.+\n)*", filled, page.read_text(encoding="utf-8"))
             for page in (ROOT / "README.md", ROOT / "docs/performance.md")}
    if unused := [name for name in made if not any(f"<!-- generated: {name} -->" in text for text in pages.values())]:
        sys.exit(f"no page has a place for these tables: {', '.join(unused)}")
    return pages | {ROOT / f"docs/pictures/{name}.svg": svg for name, svg in charts().items()}


def main() -> None:
    changed = {file: text for file, text in files().items() if not file.exists() or file.read_text(encoding="utf-8") != text}
    if changed and "--check" in sys.argv:
        sys.exit(f"these differ from bench/results, and `make figures ONLY=` writes them: {', '.join(str(f.relative_to(ROOT)) for f in changed)}")
    for file, text in changed.items():
        file.write_text(text, encoding="utf-8")
        print(f"written to {file.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
