#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""For how long an address is without an answer when its node dies, or its daemon stops, and how many connections that costs.

n2 holds three addresses: the cluster's, and two of keepalived, with its defaults and at its fastest. n3 takes them over. All lead to the
same published port, whose task is on n1, and one event hits all three. ROUNDS (5) for each of EVENTS ("dies stops") and PLANES ("ebpf nft")."""
import contextlib
import json
import os
import select
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import SLOW, Lab, until  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "5"))
EVENTS = os.environ.get("EVENTS", "dies stops").split()
PLANES = os.environ.get("PLANES", "ebpf nft").split()
PORT, CONNECTIONS, EVERY = 8080, 20, 0.005
SPEC = {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}, "Placement": {"Constraints": ["node.hostname==n1"]}},
        "EndpointSpec": {"Ports": [{"Protocol": p, "PublishedPort": PORT, "TargetPort": 8000} for p in ("tcp", "udp")]}}
# The shortest interval of VRRP is a hundredth of a second.
PEERS = {"keepalived, defaults": "", "keepalived, fastest": "version 3\n advert_int 0.01"}


class Client:
    """Sends a ping and a datagram to an address every 5 ms, and requests on connections that stay open."""

    def __init__(self, address: str):
        self.probes = {"ping": socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP), "port": socket.socket(type=socket.SOCK_DGRAM)}
        for s in self.probes.values():
            s.connect((address, PORT))
            s.setblocking(False)
        self.heard = dict.fromkeys(self.probes, time.monotonic())
        self.silence = dict.fromkeys(self.probes, 0.0)
        self.connections = [socket.create_connection((address, PORT), 20 * SLOW) for _ in range(CONNECTIONS)]
        self.asked: dict[socket.socket, float] = {}
        self.answered = dict.fromkeys(self.connections, 0.0)  # when the last request was sent that has its answer
        self.turn = 0

    def send(self) -> None:
        self.turn += 1
        for what, data in ("ping", struct.pack("!BBHHH", 8, 0, 0xF7FF, 0, 0)), ("port", b"x"):
            with contextlib.suppress(OSError):
                self.probes[what].send(data)
        s = self.connections[self.turn % CONNECTIONS]
        if s in self.answered and s not in self.asked:
            self.asked[s] = time.monotonic()
            with contextlib.suppress(OSError):  # the next read fails too
                s.send(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")

    def read(self, ready: list[socket.socket]) -> None:
        now = time.monotonic()
        for what, s in self.probes.items():
            with contextlib.suppress(OSError):
                while s in ready and (data := s.recv(2048)):
                    if what == "port" or data[20] == 0:
                        self.silence[what], self.heard[what] = max(self.silence[what], now - self.heard[what]), now
        for s in [s for s in self.asked if s in ready]:
            asked = self.asked.pop(s)
            del self.answered[s]
            with contextlib.suppress(OSError):
                if s.recv(4096):
                    self.answered[s] = asked

    def is_back(self, since: float) -> bool:
        return min(*self.heard.values(), *self.answered.values()) > since

    def result(self, since: float) -> dict[str, float]:
        assert min(self.heard.values()) > since, "an address has not come back"
        return {**self.silence, "lost": CONNECTIONS - sum(t > since for t in self.answered.values())}


def run_clients(addresses: list[str]) -> None:
    """Runs in the lab's client. A line of input says that the event has happened; it ends when all has answered after that."""
    clients = [Client(a) for a in addresses]
    for c in clients:
        c.heard = dict.fromkeys(c.heard, time.monotonic())
    print("ready", flush=True)
    since, due = float("inf"), 0.0
    while not all(c.is_back(since) for c in clients) and time.monotonic() < since + 15 * SLOW:
        if time.monotonic() >= due:
            due = time.monotonic() + EVERY
            for c in clients:
                c.send()
        sockets = [s for c in clients for s in (*c.probes.values(), *c.asked)]
        ready = select.select(sockets, [], [], max(due - time.monotonic(), 0))[0]
        for c in clients:
            c.read(ready)
        if since == float("inf") and select.select([sys.stdin], [], [], 0)[0]:
            since = time.monotonic() + 0.2
    json.dump([c.result(since) for c in clients], sys.stdout)


class Keepalived:
    """One process on a node, with an instance for each address. The node with the higher priority takes them back."""

    def __init__(self, node: Any, addresses: dict[str, str], priority: int, folder: str):
        self.node, self.file = node, Path(folder, f"{node.name}.conf")
        self.process: subprocess.Popen[bytes] | None = None
        self.file.write_text("".join(f"vrrp_instance v{k} {{\n interface eth0\n virtual_router_id {k}\n priority {priority}\n {PEERS[who]}\n"
                                     f" virtual_ipaddress {{\n  {address}\n }}\n}}\n" for k, (who, address) in enumerate(addresses.items(), 1)))

    def start(self) -> None:
        self.process = subprocess.Popen(inside(self.node.netns, "keepalived", "--dont-fork", "--vrrp", "--no-syslog", "-f", str(self.file),
                                               "-p", f"{self.file}.pid", "-r", f"{self.file}.vrrp"))

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()


def inside(netns: str, *argv: str) -> list[str]:
    return ["nsenter", f"--net=/run/netns/{netns}", *argv]


def has(node: Any, address: str) -> bool:
    return f" {address}/" in subprocess.check_output(inside(node.netns, "ip", "-o", "addr", "show", "dev", "eth0"), text=True)


@contextlib.contextmanager
def keepalived(lab: Any, addresses: dict[str, str]) -> Iterator[list[Keepalived]]:
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        both = [Keepalived(node, addresses, priority, folder) for node, priority in zip(lab.members[1:], (101, 100)) if addresses]
        for k in both:
            k.start()
            stack.callback(k.stop)
        yield both


def prepare(lab: Any, addresses: list[str]) -> None:
    """Waits until n2 alone has all addresses, and n3 could take them."""
    n1, n2, n3 = lab.members
    path = f"/_mesh/addresses/{addresses[0]}"

    def is_back() -> bool:
        n1.call("POST", f"{path}/move?node=n2", ok=(200, 400))  # 400 while n2 is not ready
        return sorted((n["Hostname"], n["State"]) for n in n1.call("GET", path)["Nodes"] if n["Serves"]) == [("n2", "held"), ("n3", "standby")]

    until(is_back, 60, "n2 to take the cluster's address", 0.5)
    until(lambda: all(has(n2, a) and not has(n3, a) for a in addresses), 60, "n2 to hold all addresses", 0.1)
    for a in addresses:
        until(lambda: lab.client("curl", "-s", "-m", "1", f"http://{a}:{PORT}/", rc=None).returncode == 0, 60, f"an answer of {a}", 0.1)
    time.sleep(1)  # n3 hears n2 before it dies


def one_round(lab: Any, event: str, addresses: list[str], peers: list[Keepalived]) -> Any:
    prepare(lab, addresses)
    argv = inside(lab.netns(0), sys.executable, "-B", __file__, *addresses)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as p:
        assert p.stdout and p.stdout.readline() == "ready\n"
        lab.verb("cut" if event == "dies" else "stop", 2)
        if peers and event == "stops":
            peers[0].stop()
        results = json.loads(p.communicate("happened\n")[0])
    lab.verb("heal" if event == "dies" else "start", 2)
    if peers and event == "stops":
        peers[0].start()
    return results


def measure(plane: str, names: list[str]) -> list[dict[str, Any]]:
    with Lab("b", plane=plane) as lab:
        n1 = lab.members[0]
        addresses = {who: f"{n1.address.rsplit('.', 1)[0]}.{host}" for host, who in enumerate(names, 200)}
        with keepalived(lab, {who: a for who, a in addresses.items() if who in PEERS}) as peers:
            n1.call("POST", "/services/create", SPEC)
            n1.meshctl("address", "create", "--constraint", "node.hostname!=n1", addresses["meshd"])
            rounds = {event: [one_round(lab, event, list(addresses.values()), peers) for _ in range(ROUNDS)] for event in EVENTS}
    return [{"driver": plane, "event": event, "who": who, "rounds": [r[k] for r in rounds[event]]} for event in EVENTS for k, who in enumerate(names)]


def main() -> None:
    names = ["meshd", *(PEERS if installed("keepalived") else [])]
    rows = [row for plane in PLANES for row in measure(plane, names)]
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}")
    print(f"The longest time between two answers; a probe leaves every {EVERY * 1000:.0f} ms.\n")

    def times(row: dict[str, Any], what: str) -> list[str]:
        v = sorted(r[what] for r in row["rounds"])
        return [f"{v[len(v) // 2] * 1000:.0f} ms", f"{v[-1] * 1000:.0f} ms"]

    table([[row["who"], row["driver"], row["event"], *times(row, "ping"), *times(row, "port"),
            f"{sum(r['lost'] for r in row['rounds'])} of {CONNECTIONS * ROUNDS}"] for row in rows],
          ["address of", "driver", "holder", "ping, p50", "longest", "port, p50", "longest", "connections lost"])
    write_json("bench-address", {"machine": m, "rows": rows})


if __name__ == "__main__":
    if len(sys.argv) > 1:
        run_clients(sys.argv[1:])
    else:
        main()
