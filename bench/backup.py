#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker's volume goes to a restic repository by `meshctl backup run`: the first night, an unchanged one, and one with 1 % more data.

The volume has MB (200) of random bytes, in one file or in files of 4 kB, and then ten times as much. The peer is restic by hand on the volume's folder,
which freezes nothing and skips files by their times. Both repositories are folders."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Callable

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import IMAGE, Lab  # noqa: E402
from restic_server import Restic  # noqa: E402

MB = int(os.environ.get("MB", "200"))
SMALL = 4000
FOLDERS = 256
SETTLED_S = 4
Night = dict[str, float]


def add_large(folder: Path, size: int) -> None:
    with open(folder / "large", "ab") as f:
        for _ in range(size // 10**6):
            f.write(os.urandom(10**6))


def add_small(folder: Path, size: int) -> None:
    """The names are random, as those of uploads are, so new files land between the old ones."""
    for n in range(FOLDERS):
        (folder / f"{n:02x}").mkdir(exist_ok=True)
    for _ in range(size // SMALL):
        name = os.urandom(8).hex()
        (folder / name[:2] / name).write_bytes(os.urandom(SMALL))


def stored_mb(repo: Restic) -> float:
    return sum(f.stat().st_size for f in repo.folder.rglob("*") if f.is_file()) / 1e6


def snapshot_mb(volumes: Path) -> float:
    said = subprocess.run(["du", "-scB1", "/dev/null", *volumes.glob(".backup-*")], capture_output=True, text=True).stdout
    return int(said.split()[-2]) / 1e6


def night(repo: Restic, volumes: Path, save: Callable[[], object]) -> Night:
    before, room, ended = stored_mb(repo), [0.0], threading.Event()

    def watch() -> None:
        while not ended.wait(0.5):
            room.append(snapshot_mb(volumes))
    watcher = threading.Thread(target=watch)
    watcher.start()
    began = time.monotonic()
    try:
        save()
        took = time.monotonic() - began
    finally:
        ended.set()
        watcher.join()
    return {"s": took, "mb": stored_mb(repo) - before, "room": max(room)}


def three_nights(lab: Lab, add: Callable[[Path, int], None], mb: int) -> dict[str, list[Night]]:
    volumes = Path(lab.state(2), "volumes")
    folder = volumes / "rows/_data"
    nights: dict[str, list[Night]] = {"meshd": [], "restic": []}
    with tempfile.TemporaryDirectory(dir="/var/tmp") as top:
        ours, peer = Restic(Path(top, "ours")), Restic(Path(top, "peer"))
        lab.meshctl(1, "backup", "configure", *ours.flags)
        for size in mb * 10**6, 0, mb * 10**4:
            if size:
                add(folder, size)
                os.sync()
                time.sleep(SETTLED_S)
            nights["meshd"].append(night(ours, volumes, lambda: lab.meshctl(1, "backup", "run", timeout=3600)))
            nights["restic"].append(night(peer, volumes, lambda: peer.run("backup", str(folder))))
    for child in folder.iterdir():
        shutil.rmtree(child) if child.is_dir() else child.unlink()
    return nights


def peak_kb(lab: Lab) -> list[int]:
    return [int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{lab.pid(k)}/status").read_text())[0]) for k in lab.nodes]


def row(name: str, nights: dict[str, list[Night]]) -> list[str]:
    (first, same, more), (peer_first, peer_same, peer_more) = nights["meshd"], nights["restic"]
    return [name, f"{first['s']:.1f} / {peer_first['s']:.1f} s", f"{first['s'] / peer_first['s']:.2f}",
            f"{same['s']:.1f} / {peer_same['s']:.1f} s", f"{same['s'] / first['s']:.2f}",
            f"{more['mb']:.1f} / {peer_more['mb']:.1f} MB", f"{more['mb'] / peer_more['mb']:.2f}", f"{max(n['room'] for n in nights['meshd']):.0f} MB"]


def main() -> None:
    results, peaks = {}, []
    with Lab("b", nodes=2, plane="nft") as lab:
        lab.create("--name", "db", "--constraint", "node.hostname==n2", "--mount", "src=rows,dst=/data", IMAGE)
        for mb in MB, 10 * MB:
            results[f"one file of {mb} MB"] = three_nights(lab, add_large, mb)
            results[f"{mb * 10**6 // SMALL} files of 4 kB"] = three_nights(lab, add_small, mb)
            peaks.append(peak_kb(lab))
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([row(name, nights) for name, nights in results.items()] + [["aim", "", "1.5", "", "0.1", "", "3", ""]],
          ["meshd / restic by hand", "first night", "ratio", "unchanged night", "of the first", "stored for 1 % more", "ratio", "room on the node"])
    print()
    table(zip(("leader", "worker"), *peaks), ["the daemon's peak, kB", f"{MB} MB", f"{10 * MB} MB"])
    write_json("bench-backup", {"machine": m, "nights": results, "peak_kb": {"tenth": peaks[0], "whole": peaks[1]}})


if __name__ == "__main__":
    main()
