# SPDX-License-Identifier: GPL-2.0-or-later
"""Prints and stores the figures of benchmarks. RESULTS is the directory for the JSON, by default the build's."""
import json
import os
import shutil
import statistics
import time
from collections.abc import Iterable, Sequence
from typing import Any

from meshlab import BUILD

RESULTS = os.environ.get("RESULTS", BUILD)


def installed(*programs: str) -> bool:
    """Are the programs of a peer here? Says so if they are not."""
    missing = [p for p in programs if not shutil.which(p)]
    if missing:
        print(f"{programs[0]} is left out: {', '.join(missing)} not installed", flush=True)
    return not missing


def machine() -> dict[str, Any]:
    model = next((l.split(":", 1)[1].strip() for l in open("/proc/cpuinfo") if l.startswith("model name")), "?")
    return {"cpu": model, "cores": os.cpu_count(), "kernel": os.uname().release,
            "load": os.getloadavg()[0], "date": time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime())}


def cpu_ns(pids: list[int]) -> int:
    try:
        return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids)  # the clock of clock_getcpuclockid(3)
    except OSError as e:
        raise ProcessLookupError(f"one of the processes {pids} has ended") from e


def spread(ratios: list[float]) -> str:
    """The median, and the range of the middle half."""
    ordered, quarter = sorted(ratios), len(ratios) // 4
    return f"{statistics.median(ordered):.2f} ({ordered[quarter]:.2f} to {ordered[-1 - quarter]:.2f})"


def paired_ratio(ours: Sequence[float], peers: Sequence[float]) -> float:
    """The median of the rounds' ratios. A round in which either has 0 does not count."""
    return round(statistics.median([a / b for a, b in zip(ours, peers) if a and b] or [0]), 4)


def table(rows: Iterable[Iterable[object]], header: Sequence[str]) -> None:
    lines = [header, *([str(c) for c in r] for r in rows)]
    width = [max(len(r[i]) for r in lines) for i in range(len(header))]
    for n, r in enumerate(lines):
        print("  ".join(c.ljust(w) if i == 0 else c.rjust(w) for i, (c, w) in enumerate(zip(r, width))))
        if n == 0:
            print("  ".join("-" * w for w in width))


def write_json(name: str, data: object) -> None:
    path = os.path.join(RESULTS, f"{name}.json")
    with open(path, "w") as f:
        json.dump(data, f, indent=1)
    print(f"\nwritten to {os.path.relpath(path, os.getcwd())}")
