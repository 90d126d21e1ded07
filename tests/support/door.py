# SPDX-License-Identifier: GPL-2.0-or-later
"""The front door of a lab: services with names, requests to them from the lab's client, and the nodes' proxies.

Names end in .test, so the cluster's own authority signs their certificates."""
import contextlib
import http.client
import os
import re
import socket
import ssl
import threading
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import nshttp
from meshlab import IMAGE, PATIENCE, SLOW, Lab, wait_for

TIMEOUT = 10 * SLOW * PATIENCE
ETH_P_ALL, SO_RCVBUFFORCE = 3, 33


def tapped(lab: Lab, k: int) -> socket.socket:
    """Receives the frames of node k's link."""
    wire: socket.socket = nshttp.socket_in(f"mesh-{lab.name}-n{k}", socket.AF_PACKET, socket.SOCK_RAW)
    wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    wire.bind(("eth0", ETH_P_ALL))
    wire.settimeout(TIMEOUT)
    return wire


def read_until(wire: socket.socket, mark: bytes) -> bytes:
    seen = b""
    while mark not in seen:
        seen += wire.recv(65536)
    return seen


def ask_haproxy(folder: str, command: str) -> str:
    """What the HAProxy of that folder answers on its runtime API."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(2 * TIMEOUT)
        s.connect(f"{folder}/runtime.sock")
        s.sendall(command.encode() + b"\n")
        return b"".join(iter(lambda: s.recv(65536), b"")).decode()


@dataclass
class Answer:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def __getitem__(self, key: str) -> str:
        """A field of the demo server's answer: host, version, client, self or path."""
        return str(dict(re.findall(r"(\w+)=(\S*)", self.text))[key])


def ask(c: http.client.HTTPConnection, path: str = "/", headers: dict[str, str] | None = None) -> Answer:
    c.request("GET", path, headers=headers or {})
    r = c.getresponse()
    return Answer(r.status, r.headers, r.read().decode(errors="replace"))


@dataclass
class Traffic:
    """What became of the requests of Door.traffic."""
    hosts: Counter[str] = field(default_factory=Counter)  # answers by the task's hostname
    failed: list[str] = field(default_factory=list)

    def more(self, n: int = 20) -> None:
        """Waits for n more requests."""
        goal = self.hosts.total() + len(self.failed) + n
        wait_for(lambda: self.hosts.total() + len(self.failed) >= goal, what=f"{n} more requests")


class Door:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def create(self, name: str, *args: str, n: int = 1, labels: dict[str, str] | None = None) -> list[Any]:
        """A service of the demo image, NAME.test unless labels say otherwise. Returns its tasks; wait() for its answers."""
        words = [w for key, value in {"mesh.http.host": f"{name}.test", **(labels or {})}.items() for w in ("--label", f"{key}={value}")]
        return list(self.lab.create("--name", name, "--replicas", str(n), *words, *args, IMAGE, n=n))

    def connect(self, host: str, via: int | str = 1, tls: bool = True, root: str | None = None,
                netns: str | None = None) -> http.client.HTTPConnection:
        """To node `via`, or to that address. root: PEM by which the certificate is checked. netns: instead of the client's."""
        address = self.lab.addr(via) if isinstance(via, int) else via
        s = nshttp.socket_in(netns or f"mesh-{self.lab.name}-client", socket.AF_INET6 if ":" in address else socket.AF_INET)
        try:
            s.settimeout(TIMEOUT)
            s.connect((address, 443 if tls else 80))
            if tls:
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                if root:
                    context.load_verify_locations(cadata=root)
                else:
                    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                s = context.wrap_socket(s, server_hostname=host)
        except BaseException:
            s.close()
            raise
        c = http.client.HTTPConnection(host)
        c.sock, c.auto_open = s, 0
        return c

    def get(self, host: str, path: str = "/", headers: dict[str, str] | None = None, **how: Any) -> Answer:
        """One request on a connection of its own; how: as for connect."""
        with contextlib.closing(self.connect(host, **how)) as c:
            return ask(c, path, headers)

    def wait(self, host: str, *nodes: int, path: str = "/", status: int = 200, **how: Any) -> None:
        """Until every node, or these, give this answer."""
        for k in nodes or self.lab.nodes:
            def answers(k: int = k) -> bool:
                a = self.get(host, path, via=k, **how)
                assert a.status == status, a
                return True
            wait_for(answers, 30, f"n{k} to answer {host}{path} with {status}")

    @contextlib.contextmanager
    def traffic(self, host: str, *vias: int | str, kept: bool = True, **how: Any) -> Iterator[Traffic]:
        """Requests by each node, or by these, while the block runs: on new connections, and on kept ones unless kept is False."""
        seen, stop = Traffic(), threading.Event()

        def run(via: int | str, keep: bool) -> None:
            c = None
            while not stop.wait(0.02 * SLOW):
                try:
                    c = c or self.connect(host, via, **how)
                    a = ask(c)
                    assert a.status == 200, a
                    seen.hosts[a["host"]] += 1
                except (OSError, http.client.HTTPException, AssertionError) as e:
                    seen.failed.append(f"by {via}: {e!r}")
                    if c:
                        c.close()
                if c and not (keep and c.sock):
                    c.close()
                    c = None
            if c:
                c.close()

        threads = [threading.Thread(target=run, args=(via, keep)) for via in vias or self.lab.nodes for keep in {False, kept}]
        for t in threads:
            t.start()
        try:
            seen.more()
            yield seen
            seen.more()
        finally:
            stop.set()
            for t in threads:
                t.join()

    def dir(self, k: int) -> str:
        return f"/run/mesh/{self.lab.name}/n{k}/door"

    def processes(self, k: int, name: str = "haproxy") -> list[int]:
        """Node k's processes of HAProxy, or "mesh-door"."""
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/cwd").removesuffix(" (deleted)") == self.dir(k):
                    with open(f"/proc/{pid}/comm") as f:
                        found += [int(pid)] if (f.read() == "mesh-door\n") == (name == "mesh-door") else []
        return found

    def runtime(self, k: int, command: str) -> str:
        return ask_haproxy(self.dir(k), command)

    def pid(self, k: int) -> int:
        """Of node k's newest HAProxy."""
        return int(re.findall(r"^Pid: (\d+)", self.runtime(k, "show info"), re.M)[0])

    def wait_closed(self, *nodes: int) -> None:
        """Until these nodes have no proxy. Without nodes: until none has one, or is about to start one."""
        if not nodes:
            self.lab.wait_in_force()
        for k in nodes or self.lab.nodes:
            wait_for(lambda k=k: not self.processes(k) and not self.processes(k, "mesh-door"), 30, f"the proxy of n{k} to end")
