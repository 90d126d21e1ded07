# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers whose faults a test or a benchmark chooses. Their sockets are in a task's network namespace, and their threads in the caller's process."""
import contextlib
import selectors
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from machines import Cluster, Place, Socket, Task
from meshlab import IMAGE, wait_for

BACKLOG = 32


class Backend:
    """Answers each HTTP request with its name, after `delay` seconds. It keeps the connection until the client closes it."""

    def __init__(self, place: Place, name: str, port: int, delay: float = 0):
        self.place, self.name, self.port, self.delay = place, name, port, delay
        self.listener: Socket | None = None
        self.acceptor: threading.Thread | None = None
        self.accepts = False
        self.recover()

    def recover(self) -> None:
        self.hang()
        if not self.listener:
            self.listener = self.place.socket(socket.AF_INET6)
            self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            self.listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            self.listener.bind(("::", self.port))
            self.listener.listen(BACKLOG)
        self.accepts = True
        self.acceptor = threading.Thread(target=self.accept, args=(self.listener,), daemon=True)
        self.acceptor.start()

    def hang(self) -> None:
        """It listens, and accepts nothing."""
        self.accepts = False
        if self.acceptor:
            self.acceptor.join()

    def refuse(self) -> None:
        self.hang()
        if self.listener:
            self.listener.close()
        self.listener = None

    def accept(self, listener: Socket) -> None:
        with selectors.DefaultSelector() as ready:
            ready.register(listener, selectors.EVENT_READ)
            while self.accepts:
                if ready.select(0.02):
                    threading.Thread(target=self.serve, args=(listener.accept()[0],), daemon=True).start()

    def serve(self, s: Socket) -> None:
        body = f"host={self.name} version=1 client=0.0.0.0:0 \n"
        with s, contextlib.suppress(OSError):
            while request := s.recv(4096):
                time.sleep(self.delay)
                s.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
                if b"Connection: close" in request:
                    return


class Caller(Task):
    """A task whose sockets and programs are in its cgroup too, so the ebpf driver chooses their backends when they connect."""

    def __init__(self, task: Task):
        super().__init__(task.node, task.name, task.json)
        root = next(fields[1] for fields in map(str.split, Path("/proc/mounts").read_text().splitlines()) if fields[2] == "cgroup2")
        cgroup = Path(f"/proc/{task.json['Status']['ContainerStatus']['PID']}/cgroup").read_text().split("0::")[1].split()[0]
        self.join = "sh", "-c", f'echo $$ >{root}{cgroup}/cgroup.procs && exec "$@"', "-"
        self.unused: dict[tuple[int, int, int], list[int]] = {}

    def spawn(self, *argv: str, **popen: Any) -> "subprocess.Popen[str]":
        return super().spawn(*self.join, *argv, **popen)

    def socket(self, af: int = socket.AF_INET, kind: int = socket.SOCK_STREAM, protocol: int = 0) -> Socket:
        unused = self.unused.setdefault((af, kind, protocol), [])
        if not unused:
            ours, theirs = socket.socketpair()
            with ours, theirs:
                self.spawn(sys.executable, "-Sc", f"from socket import *; all = [socket({af:d}, {kind:d}, {protocol:d}) for _ in range(100)]\n"
                           "send_fds(socket(fileno=0), [b'.'], [s.fileno() for s in all])", stdin=theirs).wait()
                unused += socket.recv_fds(ours, 1, 100)[1]
        return socket.socket(fileno=unused.pop())


def name_of(s: Socket, host: str = "any") -> str:
    """Asks a Backend for its name."""
    s.sendall(f"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
    answer = s.recv(4096).decode()
    if "host=" not in answer:
        raise ConnectionError(answer)
    return answer.split("host=")[1].split()[0]


def running(cluster: Cluster, service: str, n: int) -> list[Task]:
    """Waits for n tasks, or with 0 for any. They come in the order of their slots."""
    def found() -> Any:
        tasks = cluster.manager.get(f"/tasks?filters=%7B%22service%22:%5B%22{service}%22%5D%7D")
        up = [t for t in tasks if t["DesiredState"] == "running" and t["Status"].get("ContainerStatus", {}).get("PID")]
        return (len(up) == n or not n) and sorted(up, key=lambda t: int(t["Slot"]))

    nodes = {cluster.manager.get(f"/nodes/{node.name}")["ID"]: node for node in cluster.nodes}
    return [Task(nodes[t["NodeID"]], service, t) for t in wait_for(found, 30, f"{n} tasks of {service}")]


def traffic(cluster: Cluster, service: str) -> dict[str, Any]:
    """What the leader has decided about each task that is to run, by the name of its Backend."""
    return {f"{service}.{t['Slot']}": t for t in cluster.manager.get(f"/_mesh/services/{service}")["Tasks"] if t["DesiredState"] == "running"}


def backends(cluster: Cluster, service: str, n: int, port: int, *flags: str, delay: float = 0) -> list[Backend]:
    """Creates a service of n tasks, and waits until all nodes know that they serve."""
    cluster.manager.meshctl("service", "create", "-d", "--name", service, "--replicas", str(n), "--stop-signal", "KILL", *flags, IMAGE, "sleep", "3600")
    made = [Backend(task, f"{service}.{task.json['Slot']}", port, delay) for task in running(cluster, service, n)]
    wait_for(lambda: all(t["Known"] and t.get("Listens") for t in traffic(cluster, service).values()), 30, f"{service} to serve")
    return made
