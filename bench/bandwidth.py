#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""How close one TCP connection comes to mesh.bandwidth.in and .out: for each of MBITS ("50 200"), over MEASURE_S (3) seconds, with each
driver and on each path. The limit counts headers and the result does not, so 95.5 % is exact. Below 20mbit, measure for longer:
the receiver gets nothing while a lost packet is sent again through the full queue."""
import contextlib
import os
import socket
import sys
import threading
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from machines import DRIVERS, Cluster, Machine, Network, Place, Socket  # noqa: E402
from meshlab import until  # noqa: E402

MBITS = [float(x) for x in os.environ.get("MBITS", "50 200").split()]
MEASURE_S = float(os.environ.get("MEASURE_S", "3"))
PORT = 5001
PATHS = ["same node", "other node, IPv6", "published", "outside"]


def flood(s: Socket) -> None:
    data = bytes(1 << 18)
    with contextlib.suppress(OSError):
        while True:
            s.sendall(data)


def receive(s: Socket, seconds: float) -> float:
    """Mbit/s"""
    began, size = time.monotonic(), 0
    while time.monotonic() < began + seconds:
        size += len(s.recv(1 << 20))
    return size * 8e-6 / (time.monotonic() - began)


def measure(caller: Place, address: str, port: int, listener: Socket, caller_sends: bool) -> float:
    with caller.connected(address, port, seconds=30) as a, listener.accept()[0] as b:
        sender, receiver = (a, b) if caller_sends else (b, a)
        thread = threading.Thread(target=flood, args=(sender,))
        thread.start()
        receive(receiver, MEASURE_S / 3)  # slow start
        rate = receive(receiver, MEASURE_S)
        receiver.close()
        thread.join()
    return rate


def listen(place: Place) -> Socket:
    with place.entered():
        return socket.create_server(("::", PORT), family=socket.AF_INET6, dualstack_ipv6=True)


def of_node(cluster: Cluster, client: Machine, k: int) -> dict[str, list[float]]:
    """The share of the limit on each of PATHS, by rate and direction."""
    here, there = cluster.nodes[k], cluster.nodes[1 - k]
    task = cluster.service(f"limited{k}", here, "--network", "net", "-p", f"{6000 + k}:{PORT}")
    shares = {}
    with listen(task) as inside, listen(client) as outside:
        paths: list[tuple[Place, str, int, Socket]] = [
            (cluster.task(here.name), task.address("net"), PORT, inside), (cluster.task(there.name), task.address("net", True), PORT, inside),
            (client, f"192.0.2.{12 - k}", 6000 + k, inside), (task, "203.0.113.9", PORT, outside)]
        for mbit in MBITS:
            before = task.run("tc", "class", "show", "dev", "meshout", rc=None).stdout
            cluster.manager.meshctl("service", "update", "-d", *(f"--label-add=mesh.bandwidth.{d}={mbit}mbit" for d in ("in", "out")), task.name)
            until(lambda: task.run("tc", "class", "show", "dev", "meshout", rc=None).stdout != before, 30, "the new limit", 0.05)
            for direction in "in", "out":
                shares[f"{mbit:g}mbit {direction}"] = [measure(*p, (p[0] is task) == (direction == "out")) / mbit for p in paths]
    return shares


def main() -> None:
    with Network() as network:
        n1, n2, _, client = network.lan()
        for node, driver in zip((n1, n2), DRIVERS):
            node.start(driver=driver, wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        cluster.overlay("net", "--ipv6")
        for node in n1, n2:
            cluster.create(node.name, node, "--network", "net")
        shares = {driver: of_node(cluster, client, k) for k, driver in enumerate(DRIVERS)}
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[driver, limit, *(f"{100 * x:.1f} %" for x in row)] for driver, rows in shares.items() for limit, row in rows.items()], ["driver", "limit", *PATHS])
    write_json("bench-bandwidth", {"machine": m, "paths": PATHS, "shares": shares})


if __name__ == "__main__":
    main()
