# SPDX-License-Identifier: GPL-2.0-or-later
"""One caller and two tasks, with a real HAProxy between them or without. bare_proxy.py has the proxy.

    "plain"     caller ──► an address that both tasks share, as they share a virtual IP without the label
    "label"     caller ──► the virtual IP of mesh.http.internal ──► HAProxy ──► a task
    "name"      caller ──► a host name with TLS ──────────────────► HAProxy ──► a task

twin_task.py and twin_caller.py describe the programs, and the lines that they print.
"""
import fcntl
import os
import re
import subprocess
import threading
from dataclasses import dataclass
from typing import Any

from bare_proxy import NODE, PATIENCE_S, PORT, Proxy, target
from meshlab import BUILD, PATIENCE, SLOW, SUPPORT, run, wait_for

WAYS = ["plain", "label", "name"]
HOST, VIP, SHARED, CALLER = "api.test", "10.9.0.1", "10.9.0.2", "10.9.0.3"
PYTHON = ["/usr/bin/python3", "-B"]
NPM, GRPC_JS = f"{BUILD}/npm", "@grpc/grpc-js@1.14.7"
SOON_S = 3 * SLOW * PATIENCE  # What has not happened by then counts as not happening.


def install_grpc_js() -> None:
    """Debian has no package of it."""
    with open(f"{NPM}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(f"{NPM}/node_modules/@grpc/grpc-js"):
            run("npm", "install", "--ignore-scripts", "--no-audit", "--prefix", NPM, GRPC_JS, timeout=300)


class Lines:
    """What the programs have printed."""

    def __init__(self) -> None:
        self.all: list[tuple[Any, str]] = []
        self.changed = threading.Condition()

    def add(self, who: Any, line: str) -> None:
        with self.changed:
            self.all.append((who, line.strip()))
            self.changed.notify_all()

    def follow(self, p: "subprocess.Popen[str]") -> None:
        def read() -> None:
            for line in p.stdout or ():
                self.add(p, line)
        threading.Thread(target=read, daemon=True).start()

    def find(self, start: str) -> list[tuple[Any, str]]:
        with self.changed:
            return [(who, line) for who, line in self.all if f"{line} ".startswith(start)]

    def come(self, start: str, n: int = 1, seconds: float = SOON_S) -> bool:
        with self.changed:
            return self.changed.wait_for(lambda: len(self.find(start)) >= n, seconds)

    def wait(self, start: str, n: int = 1) -> tuple[Any, str]:
        assert self.come(start, n, PATIENCE_S), (start, [line for _, line in self.all[-20:]])
        return self.find(start)[n - 1]


def tell(p: "subprocess.Popen[str]", *lines: str) -> None:
    print(*lines, sep="\n", file=p.stdin, flush=True)


@dataclass
class Task:
    """It has the fields that Proxy reads."""
    name: str
    address: str
    process: "subprocess.Popen[str]"
    service: str = "api"
    state: str = "serving"
    node: str = "here"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Twin:
    """client is "c-core", "grpc-js", "etcdctl" or "http1". Each call of etcdctl is a process, and each of its streams a watch."""

    def __init__(self, proxy: Proxy, client: str, way: str) -> None:
        self.proxy, self.client, self.way = proxy, client, way
        self.protocol = "http1" if client == "http1" else "grpc"
        self.address = {"plain": f"{SHARED}:{PORT}", "label": f"{VIP}:{PORT}", "name": f"{NODE}:443"}[way]
        self.tls = [HOST, f"{proxy.dir}/root.pem"] if way == "name" else []
        self.lines = Lines()
        self.callers: dict[str, subprocess.Popen[str]] = {}

    def spawn(self, *argv: str, **popen: Any) -> "subprocess.Popen[str]":
        p = self.proxy.machine.spawn(*argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **popen)
        self.lines.follow(p)
        return p

    def start(self, caller_ping_ms: int = 0, task_ping_ms: int = 0) -> None:
        p = self.proxy
        for n in (1, 2):
            address = next(p.addresses)
            process = self.spawn(*PYTHON, f"{SUPPORT}/twin_task.py", self.protocol, str(task_ping_ms), f"{address}:{PORT}", f"{SHARED}:{PORT}")
            p.tasks.append(Task(f"api.{n}", address, process))

        p.route("api", HOST, tasks=0)
        p.certify(HOST)
        (p.dir / "root.pem").write_text(p.certs[HOST].partition("-----BEGIN PRIVATE")[0])
        p.balance("api", VIP, CALLER)

        self.ping_ms, arguments = caller_ping_ms, [str(caller_ping_ms), self.address, *self.tls]
        if self.client == "grpc-js":
            self.callers[""] = self.spawn("node", f"{SUPPORT}/twin_caller.js", *arguments, env={**os.environ, "NODE_PATH": f"{NPM}/node_modules"})
        elif self.client != "etcdctl":
            self.callers[""] = self.spawn(*PYTHON, f"{SUPPORT}/twin_caller.py", self.protocol, *arguments)
        p.apply()
        self.lines.wait("ready ", len(p.tasks) + len(self.callers))

    def close(self) -> None:
        for p in [*self.callers.values(), *self.proxy.tasks]:
            p.kill()

    # --- the caller
    def run_etcdctl(self, name: str, deadline_ms: int) -> None:
        where = [f"--endpoints=https://{HOST}:443", f"--cacert={self.tls[1]}"] if self.tls else [f"--endpoints={self.address}"]
        pings = [f"--keepalive-time={self.ping_ms}ms", f"--keepalive-timeout={self.ping_ms}ms"]
        verb = ["put", name, "-"] if name.startswith(("quick", "hold")) else ["watch", name]
        hosts = self.proxy.dir / "hosts"
        hosts.write_text(f"{NODE} {HOST}\n")
        p = self.callers[name] = self.proxy.machine.spawn(
            "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts),
            "etcdctl", *where, *pings, f"--command-timeout={deadline_ms or PATIENCE_S * 1000}ms", *verb,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env={"PATH": os.environ["PATH"]})

        def read() -> None:
            status, watching = "EXITS", False
            for line in p.stdout or ():
                if line == "PUT\n":
                    self.lines.add(p, f"end {name} WATCHES_AGAIN" if watching else f"message {name}")
                    watching = True
                if line == "OK\n":
                    status = "OK"
                for code in re.findall(r"code = (\w+)", line):
                    status = re.sub(r"\B(?=[A-Z])", "_", code).upper()
            self.lines.add(p, f"end {name} {'EXITS' if watching else status}")
        threading.Thread(target=read, daemon=True).start()

    def call(self, *names: str, deadline_ms: int = 0) -> None:
        if self.client == "etcdctl":
            name, = names
            self.run_etcdctl(name, deadline_ms)
        else:
            tell(self.callers[""], *(f"call {name} {deadline_ms}" for name in names))

    def begin(self, name: str, deadline_ms: int = 0) -> Task:
        """Returns the task that runs the call, as soon as the call waits."""
        self.call(name, deadline_ms=deadline_ms)
        process, _ = self.lines.wait(f"ran {name} ")
        if not name.startswith(("quick", "hold")):
            self.lines.wait(f"message {name} ")
        task: Task = next(t for t in self.proxy.tasks if t.process is process)
        return task

    def caller(self, name: str) -> "subprocess.Popen[str]":
        return self.callers.get(name) or self.callers[""]

    def cancel(self, name: str) -> None:
        tell(self.callers[""], f"cancel {name}")

    # --- the cluster
    def wait_closed(self, task: Task) -> None:
        """Waits until all peers of a task that has ended have noticed that. The caller of HTTP/1.1 looks before its next call."""
        if (self.client, self.way) == ("http1", "plain"):
            return
        wait_for(lambda: not self.proxy.machine.run("ss", "-Ht", "state", "close-wait", f"dst {task.address} or dst {SHARED}").stdout,
                 what="the task's connections to be closed")

    def drain(self, task: Task) -> None:
        task.state = "draining"
        self.proxy.apply()

    def reload(self) -> None:
        self.proxy.route(f"other{self.proxy.version}", f"other{self.proxy.version}.test", tasks=0)
        assert self.proxy.apply() == 1

    def forbid(self, way: str) -> None:
        if way == "label":
            self.proxy.closed.add("api")
        else:
            self.proxy.routes["api"]["targets"] = [target("api", closed=True)]
        self.proxy.apply()

    # --- what both ends have seen
    def status(self, name: str, seconds: float = PATIENCE_S) -> str:
        if not self.lines.come(f"end {name} ", seconds=seconds):
            return "HANGS"
        return self.lines.find(f"end {name} ")[0][1].split()[2]

    def outcome(self, name: str, seconds: float = PATIENCE_S) -> str:
        status = self.status(name, seconds)
        if status == "WATCHES_AGAIN":
            return status
        self.lines.come(f"ran {name} ", seconds=min(seconds, SOON_S))
        return f"{status}, ran {len(self.lines.find(f'ran {name} '))}"

    def task_learns(self, name: str) -> str:
        return "the task learns" if self.lines.come(f"left {name} ") else "the task waits"
