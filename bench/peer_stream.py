#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""One TCP stream of iperf3 between a peer of the VPN and a task's virtual IP, beside plain WireGuard to a server on the task's node.

All tunnels have the same MTU, and the kernel's WireGuard or else wireguard-go. The gateway runs on n1. In the second case the peer calls n2,
where the task is too, so each packet crosses to n1 and back.

In each of ROUNDS (9) rounds, the streams take turns in random order and last MEASURE_S (1) each. A ratio is the median of the rounds' ratios, with
the range of their middle half. CPU time is that of the whole machine, both ends included, so it must be idle. PLANES ("ebpf nft") are the drivers."""
import json
import os
import random
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, spread, table, write_json  # noqa: E402
from machines import DRIVERS, Cluster, Machine, Network, Place, sweep_dead  # noqa: E402
from meshlab import run  # noqa: E402
from vpn import DEVICE, Peer, add_peer, values  # noqa: E402

ROUNDS, MEASURE_S = int(os.environ.get("ROUNDS", "9")), int(os.environ.get("MEASURE_S", "1"))
PLANES = os.environ.get("PLANES", "").split() or DRIVERS
PLACES = ["the gateway's node", "another node"]
DIRECTIONS: dict[str, list[str]] = {"upload": [], "download": ["--reverse"]}
PLAIN_PORT, ANSWER_PORT = 51900, 9000

Row = dict[str, Any]


@dataclass(frozen=True)
class Way:
    client: Peer
    address: str
    server: Place


def busy_ns() -> float:
    """Only its differences mean something: it is the time of all CPUs, less what they have idled or lost to the hypervisor."""
    lines = Path("/proc/stat").read_text().splitlines()
    _user, _nice, _system, idle, iowait, _irq, _softirq, steal = map(int, lines[0].split()[1:9])
    cpus = sum(line.startswith("cpu") for line in lines[1:])
    return cpus * time.monotonic_ns() - (idle + iowait + steal) * 1e9 / os.sysconf("SC_CLK_TCK")


def stream(way: Way, direction: str) -> dict[str, float]:
    """cpu_ns is the time for a byte."""
    server = way.server.spawn("iperf3", "--server", "--one-off", "--forceflush", "--interval", "0", stdout=subprocess.PIPE)
    assert server.stdout and any("listening" in line for line in server.stdout), "iperf3 does not listen"
    before = busy_ns()
    report = way.client.run("iperf3", "--client", way.address, "--time", str(MEASURE_S), "--interval", "0", "--json", *DIRECTIONS[direction])
    busy = busy_ns() - before
    server.communicate(timeout=30)

    received = json.loads(report.stdout)["end"]["sum_received"]
    return {"mbits": received["bits_per_second"] / 1e6, "cpu_ns": busy / received["bytes"]}


def new_client(network: Network, name: str, host: int) -> Machine:
    """It is on the nodes' switch, because a router would add the same cost to both sides of a ratio."""
    client = network.machine(name)
    network.plug(client, "eth0", f"192.0.2.{host}/24", network.machines[0])
    return client


def through_vpn(cluster: Cluster, node: Machine, endpoint: str, client: Machine) -> Way:
    task = cluster.service(f"on-{node.name}", node, "--network", "net")
    way = Way(add_peer(cluster.manager, client, "--network", "net", "--endpoint", endpoint), cluster.vip(task.name, "net"), task)
    way.client.wait_answer(way.address, 8000)
    return way


def plain(node: Machine, endpoint: str, client: Machine, mtu: str) -> Way:
    def file(own: int, other: int) -> str:
        public = run("wg", "pubkey", stdin=keys[other]).stdout.strip()
        return (f"[Interface]\nPrivateKey = {keys[own]}\nAddress = 192.168.77.{own}/24\nListenPort = {PLAIN_PORT}\nMTU = {mtu}\n"
                f"[Peer]\nPublicKey = {public}\nAllowedIPs = 192.168.77.{other}/32\n")

    keys = {host: run("wg", "genkey").stdout.strip() for host in (1, 2)}
    Peer(node, file(1, 2)).up()
    way = Way(Peer(client, file(2, 1) + f"Endpoint = {endpoint}:{PLAIN_PORT}\n").up(), "192.168.77.1", node)
    way.client.wait_answer(way.address, node.serve(ANSWER_PORT))
    return way


def make_ways(network: Network, driver: str) -> dict[tuple[str, str], Way]:
    """Returns them by place, and by "vpn" or "plain"."""
    n1, n2, _, _ = network.lan()
    nodes = {n1: "192.0.2.11", n2: "192.0.2.12"}
    cluster = network.cluster(nodes, driver=driver)
    cluster.overlay("net")
    n1.meshctl("vpn", "enable")

    ways = {}
    for k, (place, (node, address)) in enumerate(zip(PLACES, nodes.items())):
        ours = ways[place, "vpn"] = through_vpn(cluster, node, address, new_client(network, f"peer{k}", 20 + k))
        ways[place, "plain"] = plain(node, address, new_client(network, f"plain{k}", 30 + k), *values(ours.client.text, "MTU"))
    return ways


def measure(driver: str) -> list[Row]:
    with Network() as network:
        ways = make_ways(network, driver)
        link, = json.loads(ways[PLACES[0], "plain"].client.run("ip", "-j", "-d", "link", "show", DEVICE).stdout)
        streams = [(place, kind, direction) for place, kind in ways for direction in DIRECTIONS]

        def one_round() -> dict[tuple[str, str, str], dict[str, float]]:
            return {(place, kind, direction): stream(ways[place, kind], direction) for place, kind, direction in random.sample(streams, len(streams))}

        one_round()  # This one only warms up.
        rounds = [one_round() for _ in range(ROUNDS)]

    wireguard = "wireguard-go" if link["linkinfo"]["info_kind"] == "tun" else "the kernel's WireGuard"
    return [{"driver": driver, "wireguard": wireguard, "place": place, "direction": direction,
             **{kind: [r[place, kind, direction] for r in rounds] for kind in ("vpn", "plain")}} for place in PLACES for direction in DIRECTIONS]


def cells(row: Row) -> list[str]:
    rates = [f"{statistics.median(one['mbits'] for one in row[kind]):.0f}" for kind in ("vpn", "plain")]
    ratios = [spread([ours[key] / theirs[key] for ours, theirs in zip(row["vpn"], row["plain"])]) for key in ("mbits", "cpu_ns")]
    return [row["driver"], row["place"], row["direction"], *rates, *ratios]


def main() -> None:
    sweep_dead()
    rows = [row for driver in PLANES for row in measure(driver)]
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}; {rows[0]['wireguard']}, {ROUNDS} rounds\n")
    table(map(cells, rows), ["driver", "endpoint and task on", "direction", "VPN: Mbit/s", "plain", "ratio of rates", "ratio of CPU time"])
    write_json("bench-vpn", {"machine": m, "rounds": ROUNDS, "rows": rows})


if __name__ == "__main__":
    main()
