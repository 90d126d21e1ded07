#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""One file of MB (2000) random bytes crosses the network: in a first backup, and in a move of its volume.

The backup goes from a worker to a folder on the leader, and its peer is restic by hand on the volume's folder. The move goes between two workers, and its
peer is rsync to a daemon and then sync. That rsync does not encrypt, and does not read back what it has written. ROUNDS (3) of each alternate.
WORD (backup move) picks. The CPU time is that of the whole machine."""
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from backup import SETTLED_S, add_large  # noqa: E402
from figures import machine, table, write_json  # noqa: E402
from meshlab import IMAGE, Lab  # noqa: E402
from restic_server import Restic  # noqa: E402
from volumes import RSYNC, rsync_daemon  # noqa: E402

MB = int(os.environ.get("MB", "2000"))
ROUNDS = int(os.environ.get("ROUNDS", "3"))
WORDS = os.environ.get("WORD", "backup move").split()
Cost = dict[str, float]


def busy_s() -> float:
    user, nice, system, _, _, irq, softirq = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def cost(work: Callable[[], object]) -> Cost:
    os.sync()
    began, busy = time.monotonic(), busy_s()
    work()
    return {"s": time.monotonic() - began, "cpu_s": busy_s() - busy}


def holder(lab: Lab) -> tuple[int, Path]:
    """Returns the worker that has the volume, and its folder."""
    found, = [(k, folder) for k in (2, 3) if (folder := Path(lab.state(k), "volumes/rows/_data")).exists()]
    return found


def backup(lab: Lab) -> tuple[Cost, Cost]:
    _, folder = holder(lab)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as top:
        ours, peer = Restic(Path(top, "ours")), Restic(Path(top, "peer"))
        lab.meshctl(1, "backup", "configure", *ours.flags)
        return cost(lambda: lab.meshctl(1, "backup", "run", timeout=3600)), cost(lambda: peer.run("backup", str(folder)))


def move(lab: Lab) -> tuple[Cost, Cost]:
    here, folder = holder(lab)
    there = 5 - here
    with tempfile.TemporaryDirectory(dir=lab.state(there)) as target, rsync_daemon(lab, there, target) as url:
        def by_hand() -> None:
            subprocess.run([*lab.prefix(here), *RSYNC, f"{folder}/", url], check=True)
            subprocess.run(["sync", "-f", target], check=True)
        peer = cost(by_hand)

    ours = cost(lambda: lab.meshctl(1, "volume", "move", "-q", "rows", f"n{there}", timeout=3600))
    lab.members[here - 1].call("DELETE", "/volumes/rows")
    return ours, peer


def row(name: str, aim: float, rounds: list[tuple[Cost, Cost]]) -> list[str]:
    cells = [name]
    for key in "s", "cpu_s":
        ours, peer = (statistics.median(pair[side][key] for pair in rounds) for side in (0, 1))
        cells += [f"{ours:.1f} / {peer:.1f} s", f"{ours / max(peer, 0.01):.2f}"]
    return [*cells, f"{aim:.1f}"]


def main() -> None:
    kinds = {"backup": ("first backup / restic", 1.3, backup), "move": ("move / rsync", 1.0, move)}
    with Lab("b", plane="nft") as lab:
        lab.create("--name", "db", "--constraint", "node.hostname==n2", "--mount", "src=rows,dst=/data", IMAGE)
        lab.meshctl(1, "service", "update", "--constraint-rm", "node.hostname==n2", "db")
        add_large(holder(lab)[1], MB * 10**6)
        os.sync()
        time.sleep(SETTLED_S)
        results = {word: [kinds[word][2](lab) for _ in range(ROUNDS)] for word in WORDS}
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([row(*kinds[word][:2], rounds) for word, rounds in results.items()], [f"one file of {MB} MB", "time", "ratio", "CPU time", "ratio", "aim for the time"])
    write_json("bench-transfer", {"machine": m, "mb": MB, "rounds": results})


if __name__ == "__main__":
    main()
