#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""How well connections are spread over four tasks, under an open loop of RATE (200) new connections a second.

    pool      the busiest task over its share, in 20 pools of 8 connections
    slow      a task answers in 10 times ANSWER_MS (10): p99 of a request over MEASURE_S (10), after SETTLE_S (20)
    refuses   a task closes its port: the connections that fail within MEASURE_S / 2
    hangs     the same for a task that accepts nothing; its backlog is 32

The peers run on the router, with the same servers on a machine behind it: HAProxy, and IPVS where the kernel has it. PLANES picks drivers."""
import contextlib
import json
import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from backends import Backend, Caller, backends, name_of, traffic  # noqa: E402
from figures import installed, machine, table, write_json  # noqa: E402
from machines import DRIVERS, Cluster, Machine, Network, Place  # noqa: E402
from meshlab import BUILD, SLOW, until  # noqa: E402

RATE = int(os.environ.get("RATE", "200"))
ANSWER_S = float(os.environ.get("ANSWER_MS", "10")) / 1000
MEASURE_S = float(os.environ.get("MEASURE_S", "10"))
SETTLE_S = float(os.environ.get("SETTLE_S", "20"))
PLANES = os.environ.get("PLANES", " ".join(DRIVERS)).split()
PORT, ROUTER, SERVERS = 7000, "203.0.113.1", "192.0.2.13"
Way = tuple[Place, str, int]


def load(way: Way, seconds: float, meanwhile: Callable[[], None] = lambda: None) -> Any:
    p = way[0].spawn(f"{BUILD}/bench/loadgen", "--timeout", str(int(2000 * SLOW)), f"new:{RATE}", f"{way[1]}:{way[2]}", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert p.stdout
    p.stdout.readline()
    meanwhile()
    time.sleep(seconds)
    return json.loads(p.communicate("stop\n")[0].splitlines()[-1])["classes"][0]


def pools(way: Way) -> int:
    most = 0
    for _ in range(20):
        with contextlib.ExitStack() as stack:
            most = max(most, *Counter(name_of(stack.enter_context(way[0].connected(*way[1:]))) for _ in range(8)).values())
    return most - 2


def slow(way: Way, servers: list[Backend], settle_s: float) -> float:
    servers[0].delay = 10 * ANSWER_S
    load(way, settle_s)
    p99 = float(load(way, MEASURE_S)["ms"]["p99"])
    servers[0].delay = ANSWER_S
    return p99


def failures(way: Way, server: Backend, fault: Callable[[], None], recovered: Callable[[], bool]) -> int:
    result = load(way, MEASURE_S / 2, fault)
    server.recover()
    until(recovered, 60, "the task to come back", 0.2)
    return int(result["sent"] - result["ok"])


def measure(way: Way, servers: list[Backend], recovered: Callable[[], bool], settle_s: float = 0) -> dict[str, float]:
    return {"pool": pools(way), "refuses": failures(way, servers[1], servers[1].refuse, recovered),
            "hangs": failures(way, servers[2], servers[2].hang, recovered), "slow": slow(way, servers, settle_s)}


def ours(cluster: Cluster, client: Machine, plane: str) -> Iterator[tuple[str, dict[str, float]]]:
    caller = Caller(cluster.service("caller", cluster.manager, "--network", "net"))
    for k, (balance, where) in enumerate((b, w) for b in ("round-robin", "least-connections") for w in ("virtual IP", "published port")):
        name = f"api{k}"
        servers = backends(cluster, name, 4, PORT, "--network", "net", "-p", f"{8000 + k}:{PORT}", "-l", f"mesh.balance={balance}", delay=ANSWER_S)
        way: Way = (caller, cluster.vip(name, "net"), PORT) if where == "virtual IP" else (client, "192.0.2.11", 8000 + k)
        yield f"{plane}, {where}, {balance}", measure(way, servers, lambda: not any("Ejected" in t for t in traffic(cluster, name).values()),
                                                      SETTLE_S if balance == "least-connections" else 0)
        cluster.manager.meshctl("service", "rm", name)
        for s in servers:
            s.refuse()


def peers(router: Machine, host: Machine, client: Machine) -> Iterator[tuple[str, dict[str, float]]]:
    servers = [Backend(host, f"peer.{k}", PORT + k, ANSWER_S) for k in range(4)]
    if installed("haproxy"):
        config = router.network.folder / "haproxy.cfg"
        config.write_text(f"listen all\n mode tcp\n bind {ROUTER}:9000\n balance leastconn\n timeout connect 2s\n timeout client 1m\n timeout server 1m\n"
                          " option redispatch 1\n" + "".join(f" server {s.name} {SERVERS}:{s.port}\n" for s in servers))
        router.spawn("haproxy", "-db", "-f", str(config))
        until(lambda: client.dial(ROUTER, 9000) == "open", 10, "HAProxy")
        yield "HAProxy, leastconn", measure((client, ROUTER, 9000), servers, lambda: True)

    for port, scheduler in (9001, "rr"), (9002, "lc"):
        if not installed("ipvsadm") or router.run("ipvsadm", "-A", "-t", f"{ROUTER}:{port}", "-s", scheduler, rc=None).returncode:
            print("IPVS is left out: make bench-balance has it in the guest")
            return
        for s in servers:
            router.run("ipvsadm", "-a", "-t", f"{ROUTER}:{port}", "-r", f"{SERVERS}:{s.port}", "-m")
        yield f"IPVS, {scheduler}", measure((client, ROUTER, port), servers, lambda: True)


def main() -> None:
    rows: dict[str, dict[str, float]] = {}
    for plane in PLANES:
        with Network() as network:
            n1, n2, host, router, client = network.lan(3)
            cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver=plane)
            cluster.overlay("net")
            rows.update(ours(cluster, client, plane))
            if plane == PLANES[-1]:
                rows.update(peers(router, host, client))

    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}; {RATE} connections a second, answers in {ANSWER_S * 1000:g} ms\n")
    even, peer = rows[f"{PLANES[0]}, virtual IP, round-robin"]["slow"], rows.get("HAProxy, leastconn", {}).get("slow")
    table([[who, r["pool"], f"{r['slow']:.0f}", f"{r['slow'] / even:.2f}", f"{r['slow'] / peer:.2f}" if peer else "", r["refuses"], r["hangs"]] for who, r in rows.items()],
          ["", "pool: over its share", "slow: p99, ms", "of round robin", "of HAProxy", "refuses: failed", "hangs: failed"])
    write_json("bench-balance", {"machine": m, "rate": RATE, "rows": rows})


if __name__ == "__main__":
    main()
