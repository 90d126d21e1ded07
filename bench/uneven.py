#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Requests between tasks by load, to a slow task and to untidy programs, beside round robin and beside the build OTHER.

Each build has a cluster of one node, with a caller and a service for each workload. All paths get the same requests at the same time,
at random intervals. This process is the caller and all tasks: it has sockets in their network namespaces, and a task's work is a timer.

It also gives the CPU time of each cluster's proxy and daemon for a request by load. MEASURE_S (40) is the length of a workload,
and WORD picks the workloads that have its text in their name.
"""
import asyncio
import contextlib
import os
import random
import socket
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
import nshttp  # noqa: E402
from figures import cpu_ns, installed, machine, spread, table, write_json  # noqa: E402
from machines import Network  # noqa: E402
from meshlab import BUILD, IMAGE, wait_for  # noqa: E402

OTHER = os.path.realpath(os.environ.get("OTHER") or BUILD)
MEASURE_S = float(os.environ.get("MEASURE_S", "40"))
ADDRESS, PORT = "192.0.2.11", 8000
TIMEOUT_S = 10
THIS, THAT, IN_TURN = "by load", "the other build", "round robin"
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass
class Workload:
    name: str
    tasks: int
    workers: int
    work_s: float  # the mean time of an answer
    rate: float
    slowness: Callable[[int, float], float] = lambda task, part: 1  # of a task, in this part of the run
    heavy: float = 0  # the part of the requests that take 20 times as long
    skipped: float = 0  # the first part of the run, which is not measured
    in_turn: bool = False  # round robin is measured too


WORKLOADS = [w for w in (
    Workload("one of four is ten times slower", 4, 64, 0.02, 60, lambda task, part: 10 if task == 0 else 1, skipped=0.25, in_turn=True),
    Workload("one worker each", 4, 1, 0.1, 28),
    Workload("a tenth of the requests is slow", 4, 2, 0.05, 25, heavy=0.1),
    Workload("all tasks become slow", 4, 4, 0.05, 25, lambda task, part: 8 if 0.3 < part < 0.7 else 1),
    Workload("a slow start", 4, 2, 0.05, 30, lambda task, part: 10 if task == 0 and part < 0.25 else 1),
    Workload("two unequal tasks", 2, 1, 0.06, 20, lambda task, part: 1.5 if task == 0 else 1),
    Workload("two tasks, and the slow one is needed", 2, 4, 0.15, 26, lambda task, part: 6 if task == 0 else 1),
) if os.environ.get("WORD", "") in w.name]


def socket_in(pid: int) -> socket.socket:
    s: socket.socket = nshttp.socket_in(f"/proc/{pid}/ns/net")
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.setblocking(False)
    return s


@dataclass
class Service:
    """The tasks of one workload on one path, and their caller. A request's path has its work, and the part of the run."""
    workload: Workload
    vip: str
    caller: int
    listeners: list[socket.socket]
    idle: list[Connection] = field(default_factory=list)
    ms: list[float] = field(default_factory=list)
    failed: int = 0
    first_task: int = 0  # how many of the measured requests it gets

    async def serve(self, task: int) -> None:
        workers = asyncio.Semaphore(self.workload.workers)

        async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                while True:
                    _, work_s, part = (await reader.readuntil(b"\r\n\r\n")).split()[1].split(b"/")
                    self.first_task += task == 0 and float(part) >= self.workload.skipped
                    async with workers:
                        await asyncio.sleep(float(work_s) * self.workload.slowness(task, float(part)))
                    writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
            except (asyncio.IncompleteReadError, ConnectionError, asyncio.CancelledError):
                writer.close()

        await asyncio.start_server(answer, sock=self.listeners[task])

    async def connect(self) -> Connection:
        s = socket_in(self.caller)
        await asyncio.get_running_loop().sock_connect(s, (self.vip, PORT))
        return await asyncio.open_connection(sock=s)

    async def ask(self, work_s: float, part: float) -> bool:
        try:
            reader, writer = self.idle.pop() if self.idle else await self.connect()
            writer.write(f"GET /{work_s}/{part} HTTP/1.1\r\nHost: api\r\n\r\n".encode())
            head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), TIMEOUT_S)
        except (OSError, asyncio.IncompleteReadError, asyncio.TimeoutError):
            return False
        if not head.startswith(b"HTTP/1.1 204"):
            return False
        self.idle.append((reader, writer))
        return True

    async def measure(self, work_s: float, part: float) -> None:
        began = time.monotonic()
        answered = await self.ask(work_s, part)
        if part >= self.workload.skipped:
            self.ms.append((time.monotonic() - began) * 1000)
            self.failed += not answered

    def percentile(self, percent: int) -> float:
        return sorted(self.ms)[len(self.ms) * percent // 100]


class Build:
    """The cluster of one build."""

    def __init__(self, network: Network, name: str, build: str) -> None:
        self.node = network.router(name)
        self.node.program = f"{build}/meshd"
        network.plug(self.node, "eth0", f"{ADDRESS}/24", network.switch(f"{name}s"))
        self.cluster = network.cluster({self.node: ADDRESS}, "ebpf")
        self.cluster.overlay("net")
        self.caller = self.cluster.service("caller", self.node, "--network", "net", command=["sleep", "1d"])

    def service(self, name: str, w: Workload, *flags: str) -> Service:
        def pids(*states: str) -> list[int]:
            tasks = self.node.get(f"/tasks?filters=%7B%22service%22:%5B%22{name}%22%5D%7D")
            found = [int(t["Status"].get("ContainerStatus", {}).get("PID", 0)) for t in tasks if t["Status"]["State"] in states]
            assert len(found) == w.tasks and all(found)
            return found

        self.node.meshctl("service", "create", "-d", "--name", name, "--network", "net", "--replicas", str(w.tasks), "--stop-signal", "KILL",
                          "-l", f"mesh.http.internal={PORT}", *flags, IMAGE, "sleep", "1d")
        listeners = [socket_in(pid) for pid in wait_for(lambda: pids("starting", "running"), 30, f"the tasks of {name}")]
        for s in listeners:
            s.bind(("0.0.0.0", PORT))
            s.listen()
        wait_for(lambda: pids("running"), 30, f"the tasks of {name} to listen")
        return Service(w, self.cluster.vip(name, "net"), int(self.caller.json["Status"]["ContainerStatus"]["PID"]), listeners)

    def cpu_ns(self) -> dict[str, int]:
        assert self.node.daemon
        proxies = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):  # a process may end meanwhile
                if os.readlink(f"/proc/{pid}/cwd").startswith(f"{self.node.folder}/"):
                    proxies.append(int(pid))
        return {"proxy": cpu_ns(proxies), "daemon": cpu_ns([self.node.daemon.pid])}

    def counted(self) -> int:
        """Returns how many requests the proxy has had."""
        lines = self.node.get("/metrics").splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith("mesh_http_internal_requests_total{"))


async def start(services: list[Service]) -> None:
    for s in services:
        for task in range(s.workload.tasks):
            await s.serve(task)
    await asyncio.sleep(5)  # The proxies learn that the tasks listen.
    for s in services:
        if not await s.ask(0, 0):
            raise RuntimeError(f"{s.workload.name}: no answer")


async def send(w: Workload, services: list[Service]) -> None:
    rng, began, due = random.Random(w.name), time.monotonic(), 0.0
    calls = []
    while due < MEASURE_S:
        await asyncio.sleep(began + due - time.monotonic())
        work_s = w.work_s * rng.uniform(0.5, 1.5) * (20 if rng.random() < w.heavy else 1)
        calls += [asyncio.create_task(s.measure(work_s, due / MEASURE_S)) for s in rng.sample(services, len(services))]
        due += rng.expovariate(w.rate)
    await asyncio.gather(*calls)


async def cpu_round(builds: dict[str, Build], services: dict[str, Service]) -> dict[str, dict[str, float]]:
    """The builds take turns with each request. Returns microseconds for a request."""
    calls = 300
    before = {name: b.cpu_ns() for name, b in builds.items()}
    for i in range(calls):
        for name in list(builds)[::-1 if i % 2 else 1]:
            await services[name].ask(0, 0)
    return {name: {who: (ns - before[name][who]) / calls / 1000 for who, ns in b.cpu_ns().items()} for name, b in builds.items()}


async def measure(builds: dict[str, Build], paths: list[dict[str, Service]]) -> list[dict[str, dict[str, float]]]:
    print("the workloads ...", file=sys.stderr, flush=True)
    await start([s for by_path in paths for s in by_path.values()])
    await asyncio.gather(*(send(w, list(by_path.values())) for w, by_path in zip(WORKLOADS, paths)))
    for name, b in builds.items():
        if b.counted() < sum(len(by_path[name].ms) for by_path in paths):
            raise RuntimeError(f"{name}: some requests have not passed the proxy")
    print("CPU time ...", file=sys.stderr, flush=True)
    return [await cpu_round(builds, paths[0]) for _ in range(15)]


def report(paths: list[dict[str, Service]], cpu: list[dict[str, dict[str, float]]]) -> None:
    rows = []
    for w, by_path in zip(WORKLOADS, paths):
        this = by_path[THIS]
        for name in [name for name in by_path if name != THIS]:
            other = by_path[name]
            rows.append([w.name, name, f"{this.percentile(99):.0f} ms", f"{other.percentile(99):.0f} ms",
                         *(f"{this.percentile(p) / other.percentile(p):.2f}" for p in (99, 50)), f"{this.failed}; {other.failed}",
                         "; ".join(f"{s.first_task / len(s.ms):.1%}" for s in (this, other))])
    table(rows, ["workload", "beside", "p99", "its p99", "p99, of that", "median, of that", "failed", "to the first task"])
    print("CPU time of proxy and daemon for a request, of the other build's:", spread([sum(r[THIS].values()) / sum(r[THAT].values()) for r in cpu]))
    write_json("bench-uneven", {"machine": machine(), "rows": rows, "cpu_us": cpu})


def main() -> None:
    if not installed("haproxy"):
        sys.exit("bench-uneven needs haproxy: `make deps` installs it")
    with Network() as network:
        builds = {THIS: Build(network, "this", BUILD), THAT: Build(network, "other", OTHER)}
        paths = []
        for i, w in enumerate(WORKLOADS):
            paths.append({name: b.service(f"load{i}", w, "-l", "mesh.balance=least-connections") for name, b in builds.items()})
            if w.in_turn:
                paths[-1][IN_TURN] = builds[THIS].service(f"turn{i}", w)
        report(paths, asyncio.run(measure(builds, paths)))


if __name__ == "__main__":
    main()
