# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes of bench/capacity.py. Each has a big service and another one.

    client ── node ──┬── the big service's task
                     └── the other service's task
"""
import contextlib
import json
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path

from machines import Machine, Network, Place
from meshlab import BUILD, MESHD, wait_for
from programs import Worker, launch

CLIENT, NODE = "203.0.113.9", "203.0.113.11"
CRAFTED, BIG, OTHER = 9000, 8080, 8081  # the big service has the first two ports
CPUS = sorted(os.sched_getaffinity(0))[-2:]


@contextlib.contextmanager
def room_in_conntrack(limit: int, buckets: int) -> Iterator[int]:
    """Raises the limit and the buckets, which hold for the whole machine, while the block runs. Yields the limit."""
    files = [Path(f"/proc/sys/net/netfilter/nf_conntrack_{name}") for name in ("max", "buckets")]
    with contextlib.ExitStack() as stack:
        for file, entries in zip(files, (limit, buckets)):
            if int(before := file.read_text()) < entries:
                stack.callback(file.write_text, before)
                file.write_text(str(entries))
        yield int(files[0].read_text())


def crafted_end(place: Place) -> list[str]:
    """Returns its namespace, its link and its gateway's MAC address. Its kernel drops crafted packets, or it would answer with resets."""
    place.nft(f"table ip crafted {{ chain in {{ type filter hook prerouting priority raw; th dport {CRAFTED} drop; th sport {CRAFTED} drop; }}; }}")
    route = json.loads(place.run("ip", "-j", "route", "get", "100.64.0.1").stdout)[0]
    gateway = json.loads(place.run("ip", "-j", "neigh", "show", route["gateway"], "dev", route["dev"]).stdout)[0]
    return [place.netns, route["dev"], gateway["lladdr"]]


class Node:
    """Routes, and keeps no state."""

    def __init__(self, network: Network, name: str):
        self.network, self.address, self.limit = network, NODE, 0
        self.client, self.machine = network.machine(f"{name}c"), network.router(name)
        network.cable(self.client, "eth0", f"{CLIENT}/24", self.machine, "eth0", f"{NODE}/24")
        self.client.gateway(NODE)
        self.machine.gateway(CLIENT)
        self.workers: list[Worker] = []

    def task(self, k: int) -> Machine:
        m = self.network.machine(f"{self.machine.name}t{k}")
        self.network.cable(self.machine, f"task{k}", f"10.{k}.0.1/24", m, "eth0", f"10.{k}.0.2/24")
        m.gateway(f"10.{k}.0.1")
        launch(m, f"{BUILD}/bench/echo-server")
        return m

    def craft(self, task: Place, real_port: int) -> None:
        """Starts bench/flows.c on each CPU."""
        self.client.wait_answer(self.address, real_port)
        ends = [*crafted_end(self.client), *crafted_end(task)]
        self.workers = [Worker(self.network, self.machine.name, "flows", cpu, self.address, CRAFTED, *ends) for cpu in CPUS]

    def start(self) -> None:
        self.address = "10.1.0.2"
        self.craft(self.task(1), 8000)

    def update(self) -> Place:
        """Gives the big service a new task, and returns it. The old one keeps its connections."""
        raise NotImplementedError


class Conntrack(Node):
    def translate(self, big: str) -> None:
        self.machine.nft(f"""table ip peer; flush table ip peer
            table ip peer {{ chain in {{ type nat hook prerouting priority dstnat;
                th dport {CRAFTED} dnat to {big}; tcp dport {BIG} dnat to {big}:8000; tcp dport {OTHER} dnat to 10.2.0.2:8000; }}; }}""")

    def start(self) -> None:
        big, _ = self.task(1), self.task(2)
        self.translate("10.1.0.2")
        self.client.wait_answer(NODE, OTHER)
        self.craft(big, BIG)

    def update(self) -> Place:
        task = self.task(3)
        self.translate("10.3.0.2")
        self.client.wait_answer(NODE, BIG)
        return task


class Meshd(Node):
    def room(self) -> int:
        return int(wait_for(lambda: re.findall(r'mesh_table_max_entries{table="flows"} (\d+)', self.machine.get("/metrics"))[0], 20, "the size of flows"))

    def start_daemon(self, entries: int) -> None:
        """Passes --flows only if the default of this machine is smaller."""
        self.machine.start()
        self.cluster = self.network.cluster({self.machine: NODE})
        self.by_default = self.room() >= entries
        if not self.by_default:
            self.machine.stop()
            self.machine.start("--flows", str(entries))
            wait_for(lambda: self.room() >= entries, 30, "the larger tables")
        self.limit = self.room()

    def restart(self, flows: int, program: str = MESHD) -> float:
        """Returns the seconds from the daemon's start until its data plane takes changes."""
        def starts() -> int:
            return self.machine.log().count("data plane is up")

        self.machine.stop()
        self.machine.program, before, began = program, starts(), time.monotonic()
        self.machine.start("--flows", str(flows), wait=False)
        while starts() == before:
            assert time.monotonic() - began < 300, self.machine.log()[-2000:]
            time.sleep(0.01)
        seconds = time.monotonic() - began
        self.machine.wait_started()
        return seconds

    def start(self) -> None:
        """Without NET_ADMIN the daemon would delete the entries that have no socket. The shell ignores the SIGTERM of an update."""
        self.cluster.create("other", self.machine, "-p", f"{OTHER}:8000")
        big = self.cluster.service("big", self.machine, "-p", f"{BIG}:8000", "-p", f"{CRAFTED}:{CRAFTED}", "-p", f"{CRAFTED}:{CRAFTED}/udp",
                                   "--cap-add", "NET_ADMIN", "--update-order", "start-first", "--stop-grace-period", "1h", command=["sh", "-c", "echo-server & wait"])
        self.client.wait_answer(NODE, OTHER)
        self.craft(big, BIG)

    def update(self) -> Place:
        self.machine.meshctl("service", "update", "-d", "--hostname", "updated", "big")
        wait_for(lambda: all(self.client.ask(NODE, BIG).host == "updated" for _ in range(20)), 60, "the new task to get all new connections")
        return self.cluster.task("big")
