# SPDX-License-Identifier: GPL-2.0-or-later
"""When the last stack has been removed, no node's kernel or daemon holds anything of it."""
import json
import os
import re
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from .computer import Computer

MAPS = ["ifaces", "endpoints", "vips", "ports", "host_addrs", "nodes", "subnets", "ranges"]
SPARE_FILES = 8  # of each kind: a leader, a new version and a node that has had tasks keep a few more
# A node makes these when it first needs them, and keeps them.
KEPT = re.compile(r"link \w+(hold|held|fw|fwin|fast)$|route \S+ (lo|\w+(hold|fw|fast))$|chain \w+ asleep$")
# Every node with the nft driver has these chains, and every other one the WireGuard device. All have the tunnel's table. A node that began with the
# last release gains them by its upgrade.
NEWER = re.compile(r"chain \w+ (note_answer|note_close|close_flow|end_by_task|end_by_client|keep_apart)$|chain \w+_tunnel source$|link meshwg$")

Holdings = Mapping[str, int]


def listed(node: Computer, command: str) -> Any:
    return json.loads(node.shell(command).stdout)


def open_files(pid: int) -> Holdings:
    """Counts those of each kind, such as `open socket`."""
    kinds: Counter[str] = Counter()
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with suppress(FileNotFoundError):
            target = os.readlink(f"/proc/{pid}/fd/{fd}")
            kinds["open files" if target.startswith("/") else "open " + re.sub(r":\[\d+]", "", target)] += 1
    return kinds


def gateway_processes(node: Computer) -> list[str]:
    """Returns the command lines of mesh-vpn and its wireguard-go."""
    return node.shell("pgrep -af '^mesh-vpn|^wireguard-go .*vpn$'").stdout.splitlines()


def holdings(node: Computer) -> Holdings:
    """Returns how many the node has of each thing. It remembers a bounded number of addresses that tasks have left, which are not counted."""
    ruleset = listed(node, "nft -j list ruleset")["nftables"]
    left = set()
    for vips in (o["map"] for o in ruleset if o.get("map", {}).get("name") == "vips"):
        left |= {address for address, verdict in vips.get("elem", []) if verdict == {"goto": {"target": "gone"}}}
        vips["elem"] = [e for e in vips.get("elem", []) if e[0] not in left]

    names = [*(f"link {link['ifname']}" for link in listed(node, "ip -j link")),
             *(f"route {route['dst']} {route.get('dev')}" for route in listed(node, "ip -j route") if route["dst"] not in left),
             *(f"chain {o['chain']['table']} {o['chain']['name']}" for o in ruleset if "chain" in o)]
    counts = {name: 1 for name in names if not KEPT.match(name) and not NEWER.match(name)}
    counts.update({"addresses": sum(len(link["addr_info"]) for link in listed(node, "ip -j addr")), "routing rules": len(listed(node, "ip -j rule")),
                   "mounts": node.shell("cat /proc/mounts").stdout.count(f" {node.folder}/")})
    # The first peer starts wireguard-go, where the kernel lacks WireGuard, and the device keeps it.
    counts["processes of wireguard-go beside the first"] = len(node.shell("pgrep -x wireguard-go").stdout.split()[1:])
    counts["processes of the VPN's gateway"] = len(gateway_processes(node))
    counts.update(open_files(node.daemon_pid()))
    # The entries of a set with timeouts may stay for hours. The set "standing" has one for each chain.
    counts.update({f"entries of the set {o[kind]['name']}": len(o[kind].get("elem", [])) for o in ruleset for kind in ("set", "map")
                   if kind in o and "timeout" not in o[kind].get("flags", []) and o[kind]["name"] != "standing"})
    for name in MAPS if node.driver == "ebpf" else []:
        entries = listed(node, f"bpftool -j map dump pinned {node.folder}/run/bpf/maps*/{name}")
        counts[f"entries of the map {name}"] = sum(name != "vips" or e["formatted"]["value"]["service"] != 0 for e in entries)
    return counts


def grown(before: Holdings, after: Holdings) -> list[str]:
    return [f"{what}: {n}, and had {before.get(what, 0)}" for what, n in after.items() if n > before.get(what, 0) + SPARE_FILES * what.startswith("open ")]
