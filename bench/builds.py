#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""This build beside another one, such as the last release: what the separate processes cost. Each round makes new labs, and the builds take turns.

  OTHER=path/to/build builds.py      without OTHER both columns are this build, which shows the noise

The CPU time and the memory are those of all of meshd's processes. An image of MB (150) MB goes from one node to another.
"""
import contextlib
import json
import os
import re
import shutil
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import BUILD, IMAGE, Lab, until  # noqa: E402
from store import Writes, cpu_seconds  # noqa: E402

OTHER = os.path.realpath(os.environ.get("OTHER") or BUILD)
ROUNDS = int(os.environ.get("ROUNDS", "5"))
MB = int(os.environ.get("MB", "150"))
DNS_SECONDS = 2
SERVICES = 10
ROWS = {"pss_mb": f"PSS of a node with {SERVICES} services, MB", "dns_us": "CPU for a DNS question, us", "writes": "writes a second, 16 outstanding",
        "image_mb_s": "an image between nodes, MB/s"}


def processes(build: str) -> list[int]:
    found = []
    for exe in Path("/proc").glob("[0-9]*/exe"):
        with contextlib.suppress(OSError):
            if os.readlink(exe) in (f"{build}/meshd", f"{build}/mesh-shim"):
                found.append(int(exe.parent.name))
    return found


def total(build: str, of: Callable[[int], float]) -> float:
    """A process may end meanwhile."""
    figure = 0.0
    for pid in processes(build):
        with contextlib.suppress(OSError, IndexError):
            figure += of(pid)
    return figure


def pss_mb(pid: int) -> float:
    return int(re.findall(r"^Pss:\s*(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text(), re.M)[0]) * 1024 / 1e6


@contextlib.contextmanager
def copy_of(build: str) -> Iterator[str]:
    """Other labs may run the same build, and their processes must not count."""
    with tempfile.TemporaryDirectory(dir=BUILD) as folder:
        for program in "meshd", "mesh-shim", "mesh-registry":
            shutil.copy(f"{build}/{program}", folder)
        yield os.path.realpath(folder)


def one_node(original: str) -> dict[str, float]:
    with copy_of(original) as build, Lab("b", nodes=1, plane="ebpf", env={"MESHD": f"{build}/meshd"}) as lab:
        lab.meshctl(1, "network", "create", "-d", "overlay", "net")
        tasks = [lab.create("--name", f"web{k}", "--network", "net", "-p", f"{8000 + k}:8000", IMAGE)[0] for k in range(SERVICES)]
        time.sleep(3)  # the daemon frees the tables of its last handshake
        memory = total(build, pss_mb)
        Path(lab.config, "names").write_text("".join(f"web{k} A\n" for k in range(SERVICES)))
        before = total(build, cpu_seconds)
        out = lab.inside(tasks[0], "dnsperf", "-s", "127.0.0.11", "-d", f"{lab.config}/names", "-q", "64", "-l", str(DNS_SECONDS)).stdout
        answers = int(re.findall(r"NOERROR (\d+)", out)[0])
        return {"pss_mb": memory, "dns_us": (total(build, cpu_seconds) - before) / answers * 1e6}


def three_managers(build: str) -> dict[str, float]:
    with Lab("b", managers=3, plane="nft", env={"MESHD": f"{build}/meshd"}) as lab:
        lab.meshctl(1, "run", "--name", "big", IMAGE, "dd", "if=/dev/urandom", "of=/big", "bs=1000000", f"count={MB}")
        lab.node(1).call("POST", "/commit?container=big&repo=big&tag=1")
        os.sync()
        began = time.monotonic()
        lab.meshctl(1, "service", "create", "-d", "--name", "big", "--constraint", "node.hostname==n2", "big:1", "sleep", "1000")
        until(lambda: lab.running("big"), 60, "the task with the image", 0.01)
        rate = MB / (time.monotonic() - began)
        os.sync()
        written = Writes("config", lab.sock(1), 16).result()
        return {"image_mb_s": rate, "writes": written["writes"] / written["seconds"]}


def compare(benchmark: str, titles: dict[str, str], measure: Callable[[str], dict[str, float]]) -> None:
    builds = {"this": os.path.realpath(BUILD), "other": OTHER}
    runs: dict[str, dict[str, list[float]]] = {name: defaultdict(list) for name in builds}
    for round_ in range(ROUNDS):
        for name in sorted(builds, reverse=bool(round_ % 2)):
            figures = measure(builds[name])
            print(f"round {round_ + 1}, {name}: {json.dumps({k: round(v, 2) for k, v in figures.items()})}", flush=True)
            for key, figure in figures.items():
                runs[name][key].append(figure)
    rows: list[dict[str, Any]] = [{"what": key, **{name: statistics.median(runs[name][key]) for name in builds}} for key in titles]
    print()
    table([[titles[r["what"]], f"{r['this']:.1f}", f"{r['other']:.1f}", f"{r['this'] / r['other']:.2f}"] for r in rows],
          ["", "this build", "the other", "ratio"])
    write_json(benchmark, {"machine": machine(), "rows": rows, "runs": runs})


if __name__ == "__main__":
    compare("bench-builds", ROWS, lambda build: {**one_node(build), **three_managers(build)})
