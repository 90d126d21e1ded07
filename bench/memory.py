#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The memory of a small node: a manager with ten published services of one task each, which have answered. The daemon's resident memory
includes its code and libraries. The kernel's is that of all BPF maps and programs that the daemon has pinned, and of the maps in them.
Adds its figures to those of bench/scale."""
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import RESULTS, table, write_json  # noqa: E402
from meshlab import Lab, until  # noqa: E402

SERVICES = 10


def bpftool(*argv: str) -> Any:
    return json.loads(subprocess.run(["bpftool", "-j", *argv], capture_output=True, text=True).stdout)


def kernel_bytes(pins: Path) -> tuple[int, int]:
    """Returns the bytes of maps and of programs."""
    maps, programs = {}, 0
    for pin in map(str, pins.glob("maps*/*")):
        found = bpftool("map", "show", "pinned", pin)
        if "error" in found:
            programs += bpftool("prog", "show", "pinned", pin)["bytes_memlock"]
            continue
        maps[found["id"]] = found["bytes_memlock"]
        for entry in bpftool("map", "dump", "pinned", pin) if found["type"] == "array_of_maps" else []:
            if inner := entry.get("inner_map_id") or (isinstance(entry["value"], list) and
                                                      int.from_bytes(bytes(int(b, 16) for b in entry["value"]), sys.byteorder)):
                maps[inner] = bpftool("map", "show", "id", str(inner))["bytes_memlock"]
    return sum(maps.values()), programs


def daemon_bytes(pid: int) -> tuple[int, int]:
    """Returns the resident bytes without the mappings of BPF maps, which kernel_bytes() counts, and those of these mappings."""
    mappings = re.findall(r"^[0-9a-f]+-(.*)\n(?:.*\n)*?Rss:\s*(\d+)", Path(f"/proc/{pid}/smaps").read_text(), re.M)
    mapped = sum(int(kb) for head, kb in mappings if head.endswith("bpf-map"))
    return (sum(int(kb) for _, kb in mappings) - mapped) * 1024, mapped * 1024


def main() -> None:
    with Lab("b", nodes=1, plane="ebpf") as lab:
        node = lab.members[0]
        for k in range(SERVICES):
            node.call("POST", "/services/create", {"Name": f"web{k}", "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}},
                                                   "EndpointSpec": {"Ports": [{"PublishedPort": 8000 + k, "TargetPort": 8000}]}})
        for k in range(SERVICES):
            until(lambda: lab.client("curl", "-sf", "-m", "2", f"http://{node.address}:{8000 + k}/", rc=None).returncode == 0, 60, f"web{k}", 0.05)
        daemon, mapped = daemon_bytes(node.pid())
        maps, programs = kernel_bytes(Path(node.sock).with_suffix("") / "bpf")
    figures = {"daemon_mb": daemon / 1e6, "maps_mb": maps / 1e6, "programs_mb": programs / 1e6, "all_mb": (daemon + maps + programs) / 1e6}
    print()
    table([["MB", *(f"{mb:.1f}" for mb in figures.values())]], [f"a node with {SERVICES} services", "daemon", "tables", "programs", "in all"])
    print(f"The daemon's RSS also has {mapped / 1e6:.1f} MB of mapped tables.")
    write_json("bench-scale", {**json.loads(Path(RESULTS, "bench-scale.json").read_text()), "small_node": figures})


if __name__ == "__main__":
    main()
