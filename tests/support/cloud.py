# SPDX-License-Identifier: GPL-2.0-or-later
"""A provider's API in a network namespace without a way out, and the machine driver that talks to it there.

MESH_CLOUD_PROGRAMS names a directory with other versions of aws, hcloud or jq than Debian's.
"""
import collections
import contextlib
import hashlib
import json
import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from machines import Machine
from meshlab import BUILD, run

CLUSTER = "c1"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIE1hZGUgdXAgZm9yIHRoZSB0ZXN0cyBvZiBtZXNo"
SECRET = "madeupsecret".ljust(64, "0")
UNKNOWN, REFUSED = 1, 3
# Faults other than error codes. LOST: the request takes effect, and the connection closes without an answer.
PASS, LOST = "pass", "lost"

Reply = tuple[int, bytes]


@dataclass
class Request:
    method: str
    path: str
    headers: dict[str, str]
    body: bytes


class Cloud:
    """faults[OPERATION] says what becomes of the next such requests. Those in `meet` wait for each other once, so that drivers race."""
    driver: str
    program: str

    def __init__(self, place: Machine):
        self.place, self.lock = place, threading.Lock()
        self.faults: dict[str, list[str]] = collections.defaultdict(list)
        self.meet: dict[str, threading.Barrier] = {}
        self.operations: list[str] = []
        self.port = self.listen(place, 0)
        self.url = f"http://127.0.0.1:{self.port}"
        self.home = place.network.folder / f"home-{self.port}"
        (self.home / "bin").mkdir(parents=True)
        (self.home / "arguments").touch()
        self.env = {"HOME": str(self.home), "PATH": f"{self.home}/bin:/usr/bin:/usr/sbin"}
        (self.home / "bin/sleep").symlink_to("/bin/true")  # the mocks count requests, not seconds
        for name in self.program, "jq":
            real = shutil.which(name, path=os.environ.get("MESH_CLOUD_PROGRAMS", "/usr/bin") + ":/usr/bin")
            assert real, f"{name} is missing: make check-clients installs it"
            (self.home / "bin" / name).write_text(f'#!/bin/sh\necho "$@" >>{self.home}/arguments\nexec {real} "$@"\n')
            (self.home / "bin" / name).chmod(0o755)

    def listen(self, place: Machine, port: int) -> int:
        """Serves the API on that machine's loopback."""
        cloud = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                reply = cloud.handle(Request(self.command, self.path, dict(self.headers), self.rfile.read(int(self.headers["Content-Length"] or 0))))
                if reply:
                    with contextlib.suppress(ConnectionError):  # the test has killed the driver
                        self.send_response_only(reply[0])
                        self.send_header("Content-Type", "application/json" if reply[1].startswith(b"{") else "text/xml")
                        self.send_header("Content-Length", str(len(reply[1])))
                        self.end_headers()
                        self.wfile.write(reply[1])

            do_POST = do_DELETE = do_GET

        with place.entered():
            server = ThreadingHTTPServer(("127.0.0.1", port), Handler, bind_and_activate=False)  # its own bind asks the DNS
        server.socket.bind(("127.0.0.1", port))
        server.socket.listen()
        place.network.watch({server.socket: server.handle_request})
        return int(server.socket.getsockname()[1])

    def operation(self, request: Request) -> str:
        raise NotImplementedError

    def answer(self, request: Request) -> Reply:
        raise NotImplementedError

    def error(self, code: str) -> Reply:
        raise NotImplementedError

    def handle(self, request: Request) -> Reply | None:
        operation = self.operation(request)
        if barrier := self.meet.get(operation):
            barrier.wait(300)
            self.meet.pop(operation, None)
        with self.lock:
            assert SECRET.encode() not in request.body
            self.operations.append(operation)
            fault = self.faults[operation].pop(0) if self.faults[operation] else PASS
            reply = self.answer(request) if fault in (PASS, LOST) else self.error(fault)
        return None if fault == LOST else reply

    def call(self, verb: str, options: dict[str, str] | None = None, rc: int = 0, **fields: object) -> Any:
        """Returns the driver's answer, or its error if it shall fail."""
        p = run("/usr/bin/nsenter", f"--net={self.place.netns}", f"{BUILD}/mesh-machine-{self.driver}", verb, rc=rc, env=self.env, timeout=120,
                stdin=json.dumps({"Cluster": CLUSTER, "Options": options or {}, **fields}))
        assert SECRET not in p.stdout + p.stderr + (self.home / "arguments").read_text()
        assert rc == 0 or not p.stdout
        return p.stderr.splitlines()[-1] if rc else json.loads(p.stdout)

    def create(self, name: str, options: dict[str, str] | None = None, rc: int = 0, **fields: object) -> Any:
        """The token follows from the name."""
        request: dict[str, object] = {"Name": name, "Pool": "", "Token": hashlib.md5(name.encode()).hexdigest(), "PublicKey": KEY + " it's $(a comment)\n"}
        return self.call("create", options, rc, **(request | fields))

    def race(self, names: list[str], *operations: str) -> list[Any]:
        self.meet = {operation: threading.Barrier(len(names)) for operation in operations}
        with ThreadPoolExecutor(len(names)) as pool:
            return list(pool.map(self.create, names))
