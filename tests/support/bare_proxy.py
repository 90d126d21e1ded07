# SPDX-License-Identifier: GPL-2.0-or-later
"""A real HAProxy under control/features/door/haproxy, without a daemon or a lab. Everything is on the loopback device of one namespace.

    clients 192.0.2.x, 2001:db8::x ──► HAProxy 198.51.100.x:80, :443 ──► tasks 10.0.0.x:8000, threads of the test
                                          ▲ runtime API
    Proxy.routes, .certs, .bans ──► door_driver

This class starts and stops HAProxy as a node does (control/features/door/haproxy/layout.h). It runs the first haproxy in PATH.
"""
import base64
import contextlib
import fcntl
import hashlib
import http.client
import http.server
import itertools
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from machines import Machine, family
from meshlab import BUILD, run, wait_for

NODE, NODE6, CLIENT, CLIENT6, PORT = "198.51.100.1", "2001:db8:ffff::1", "192.0.2.1", "2001:db8::1", 8000
HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin") or "haproxy"
PATIENCE_S = 60
TCP_WMEM = re.findall(r'DOOR_TCP_WMEM "(.*)"', (Path(__file__).parents[2] / "control/features/door/haproxy/layout.h").read_text())[0]
# Moves the descriptors in $1 to 3, 4, ... and runs the rest. They are all above those.
WITH_FDS = 'n=3; for fd in $1; do eval "exec $n<&$fd $fd<&-"; n=$((n + 1)); done; shift; exec "$@"'


def id_of(name: str) -> str:
    return hashlib.sha256(name.encode()).hexdigest()[:25]


def haproxy_version() -> tuple[int, int]:
    major, minor = run(HAPROXY, "-v").stdout.split()[2].split(".")[:2]
    return int(major), int(minor)


def client_tls(*protocols: str) -> ssl.SSLContext:
    """It takes any certificate, and offers these protocols by ALPN."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(protocols)
    return context


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers with the task's name and what it got. /hold waits for Task.go, /drop closes without an answer."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Task"

    def log_message(self, *_: Any) -> None:
        pass

    def handle(self) -> None:
        self.server.accepted += 1
        self.server.open.add(self.request)
        with contextlib.suppress(OSError):
            super().handle()
        self.server.open.discard(self.request)

    def body(self) -> Iterator[bytes]:
        if self.headers["Transfer-Encoding"]:
            while size := int(self.rfile.readline(), 16):
                yield self.rfile.read(size + 2)[:-2]
            self.rfile.readline()
        else:
            yield self.rfile.read(int(self.headers["Content-Length"] or 0))

    def do_GET(self) -> None:
        self.server.requests += 1
        if self.headers["Upgrade"] == "websocket":
            return self.echo()
        if self.path == "/events":
            return self.events()
        digest = hashlib.sha256()
        for part in self.body():
            digest.update(part)
        if self.path == "/hold":
            self.server.go.wait(PATIENCE_S)
        if self.path == "/drop" and self.server.drops:
            self.close_connection = True
            return None
        text = json.dumps({"task": self.server.name, "path": self.path, "sha256": digest.hexdigest(),
                           "headers": [(k.lower(), v) for k, v in self.headers.items()]}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
        return None

    do_POST = do_GET

    def events(self) -> None:
        """Sends the time whenever Task.go is set."""
        self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        while self.server.go.wait(PATIENCE_S):
            self.server.go.clear()
            self.wfile.write(b"10\r\n%016.4f\r\n" % time.monotonic())

    def echo(self) -> None:
        key = self.headers["Sec-WebSocket-Key"].encode() + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        self.wfile.write(b"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n"
                         % base64.b64encode(hashlib.sha1(key).digest()))
        while data := self.request.recv(4096):
            self.wfile.write(data)
        self.close_connection = True


class Task(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, service: str, name: str, address: str, tls: ssl.SSLContext | None):
        super().__init__((address, PORT), Handler)
        self.service, self.name, self.address, self.state, self.node = service, name, address, "serving", "here"
        self.accepted, self.requests, self.drops, self.go = 0, 0, False, threading.Event()
        self.open: set[socket.socket] = set()
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.accept_all, daemon=True).start()

    def server_bind(self) -> None:
        """The base class would look up the address's name."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)

    def accept_all(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self.process_request(*self.get_request())

    def kill(self) -> None:
        for s in [self.socket, *list(self.open)]:
            with contextlib.suppress(OSError):
                s.shutdown(socket.SHUT_RDWR)
        self.socket.close()


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    text: str

    @property
    def seen(self) -> Any:
        assert self.status == 200, (self.status, self.text)
        return json.loads(self.text)

    @property
    def by(self) -> str | int:
        """The task that has answered, or the status of the proxy's own answer."""
        return str(self.seen["task"]) if self.status == 200 else self.status


@dataclass
class Client:
    """One connection."""
    sock: socket.socket
    host: str

    def ask(self, path: str = "/", *headers: str, host: str | None = None, body: bytes | None = None) -> Reply:
        head = [f"{'GET' if body is None else 'POST'} {path} HTTP/1.1", f"Host: {self.host if host is None else host}", *headers]
        if body is not None:
            head.append(f"Content-Length: {len(body)}")
        self.sock.sendall("\r\n".join([*head, "", ""]).encode() + (body or b""))
        return self.reply()

    def reply(self) -> Reply:
        r = http.client.HTTPResponse(self.sock)
        r.begin()
        return Reply(r.status, r.headers, r.read().decode())

    def websocket(self) -> "Client":
        assert self.ask("/", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==").status == 101
        return self

    def echoes(self) -> bool:
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            self.sock.sendall(b"ping")
            return self.sock.recv(4) == b"ping"
        return False

    def certificate(self) -> bytes:
        assert isinstance(self.sock, ssl.SSLSocket)
        return self.sock.getpeercert(True) or b""


@dataclass
class Proxy:
    """Change the fields, and call apply()."""
    machine: Machine
    dir: Path
    routes: dict[str, dict[str, Any]] = field(default_factory=dict)
    internal: dict[str, dict[str, Any]] = field(default_factory=dict)  # the routes of mesh.http.internal
    callers: list[str] = field(default_factory=list)  # the addresses of the containers that call those
    closed: set[str] = field(default_factory=set)  # the services whose policy admits none of them
    certs: dict[str, str] = field(default_factory=dict)  # host -> PEM
    tasks: list[Any] = field(default_factory=list)
    bans: list[str] = field(default_factory=list)
    silent: list[str] = field(default_factory=list)
    paused: list[str] = field(default_factory=list)  # the names of tasks with a share of 0
    thumbprint: str = ""
    tokens: list[str] | None = None  # None: as under a leader that names none
    setup: dict[str, Any] | None = None  # struct md_door_setup

    def __post_init__(self) -> None:
        self.machine.ip("link set lo up", f"address add {NODE}/24 dev lo", f"address add {NODE6} dev lo", "route add local 192.0.2.0/24 dev lo",
                        "route add local 10.0.0.0/8 dev lo", "route add local 2001:db8::/32 dev lo")
        self.machine.sysctl("net.ipv6.ip_nonlocal_bind=1")
        with self.machine.entered():
            Path("/proc/sys/net/ipv4/tcp_wmem").write_text(TCP_WMEM)
        self.addresses = (f"10.0.{n // 250}.{n % 250 + 2}" for n in itertools.count())
        self.version, self.problem, self.refusal = 0, "", ""
        self.processes: list[subprocess.Popen[bytes]] = []
        self.clients: list[Client] = []
        self.tls = client_tls()
        places = [("0.0.0.0", 80), ("0.0.0.0", 443), ("::", 80), ("::", 443)]
        with self.machine.entered():
            self.sockets = [socket.create_server(p, family=family(p[0]), backlog=1024) for p in places]
        with self.short_dir() as short:
            self.sockets += [socket.create_server(f"{short}/{name}.sock", family=socket.AF_UNIX) for name in ("next", "tls")]
        (self.dir / "errors").touch()
        self.driver = self.start_driver()

    @contextlib.contextmanager
    def short_dir(self) -> Iterator[str]:
        fd = os.open(self.dir, os.O_PATH)
        try:
            yield f"/proc/self/fd/{fd}"
        finally:
            os.close(fd)

    def start_driver(self) -> "subprocess.Popen[str]":
        return subprocess.Popen([f"{BUILD}/tests/support/door_driver", self.dir], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def stop_driver(self) -> None:
        self.driver.communicate(timeout=PATIENCE_S)
        assert self.driver.returncode == 0

    def close(self) -> None:
        for p in self.processes:
            p.kill()
            p.wait()
        for t in self.tasks:
            t.kill()
        for s in [*self.sockets, *(c.sock for c in self.clients)]:
            s.close()
        self.stop_driver()

    # --- the state
    def task(self, service: str, tls: ssl.SSLContext | None = None, address: str = "") -> Task:
        """The tasks of "web" are web.1, web.2, ..."""
        with self.machine.entered():
            t = Task(service, f"{service}.{sum(t.service == service for t in self.tasks) + 1}", address or next(self.addresses), tls)
        self.tasks.append(t)
        return t

    def route(self, service: str, *hosts: str, tasks: int = 1, **fields: Any) -> list[Task]:
        """A service that answers on port 80 too, unless fields say otherwise. They are those of struct door_route."""
        self.routes[service] = {"service": id_of(service), "hosts": hosts, "paths": ["/"], "tls": "optional", "targets": [target(service)], **fields}
        return [self.task(service) for _ in range(tasks)]

    def balance(self, service: str, vip: str, caller: str) -> None:
        """Gives the service mesh.http.internal. Connections to the virtual IP come from the caller's address."""
        self.internal[service] = {"service": id_of(service), "network": id_of("back"), "addresses": [vip], "port": PORT, "targets": [target(service)]}
        self.callers.append(caller)
        self.machine.ip(f"route add local {vip} dev lo src {caller}")

    def certify(self, host: str, key: str = "ec") -> bytes:
        """Gives the host a new certificate, and returns it as DER."""
        how = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else [key]
        pem = run("openssl", "req", "-x509", "-nodes", "-newkey", *how, "-keyout", "-", "-subj", f"/CN={host}", "-addext", f"subjectAltName=DNS:{host}").stdout
        at = pem.index("-----BEGIN CERTIFICATE")
        self.certs[host] = pem[at:] + pem[:at]
        return ssl.PEM_cert_to_DER_cert(pem[at:])

    def tell(self, **order: Any) -> None:
        assert self.driver.stdin
        self.driver.stdin.write(json.dumps(order) + "\n")
        self.driver.stdin.flush()

    def snapshot(self) -> dict[str, Any]:
        ingress = id_of("ingress")
        net: list[Any] = [{"kind": "network", "network": {"id": ingress, "ingress": True}}, {"kind": "bans", "bans": {"id": id_of("bans"), "addresses": self.bans}}]
        net += [{"kind": "endpoint", "endpoint": {"task": id_of(t.name), "network": ingress, "service": id_of(t.service), "node": id_of(t.node), "addr": t.address,
                                                  "state": t.state, "http_port": PORT}} for t in self.tasks if t.state != "gone"]
        net += [{"kind": "endpoint", "endpoint": {"task": id_of(a), "network": id_of("back"), "node": id_of("here"), "addr": a}} for a in self.callers]
        net += [{"kind": "service", "service": {"id": id_of(name), "network": id_of("back"), "name": name, "ruled": int(name in self.closed)}}
                for name in self.internal]
        door: list[Any] = [{"kind": "settings", "settings": {"thumbprint": self.thumbprint, "setup": self.setup, "tokens": self.tokens,
                                                             "only_tokens": self.tokens is not None}},
                           *({"kind": "route", "route": r} for r in self.routes.values()),
                           *({"kind": "internal", "route": r} for r in self.internal.values())]
        door += [{"kind": "cert", "cert": {"id": id_of(host), "hosts": [host], "pem": base64.b64encode(pem.encode()).decode()}} for host, pem in self.certs.items()]
        return {"net": {"version": self.version, "snapshot": True, "self": id_of("here"), "changes": net}, "door": {"changes": door},
                "silent": [id_of(node) for node in self.silent], "paused": [id_of(task) for task in self.paused]}

    def apply(self) -> int:
        """Waits for the acknowledgement, and returns how many processes that has taken."""
        self.version += 1
        self.tell(**self.snapshot())
        return self.follow(f"applied {self.version}")

    def follow(self, until: str) -> int:
        assert self.driver.stdout
        before = len(self.processes)
        alarm = threading.Timer(PATIENCE_S, self.driver.kill)
        alarm.start()
        try:
            for line in self.driver.stdout:
                word, _, rest = line.rstrip("\n").partition(" ")
                if word == "reload":
                    self.tell(reloaded=True, failure=self.refusal or self.start() or None)
                elif word == "problem":
                    self.problem = rest
                if line.rstrip("\n") == until:
                    return len(self.processes) - before
        finally:
            alarm.cancel()
        raise AssertionError(f"no '{until}'; problem: {self.problem}\n{self.errors()[-2000:]}")

    # --- the processes
    def errors(self) -> str:
        return (self.dir / "errors").read_text(errors="replace")

    def warnings(self) -> list[str]:
        """About the configuration. An empty list of certificates is as it should be."""
        return [line for line in self.errors().splitlines() if "WARNING" in line and "config" in line and "no SSL certificate" not in line]

    def runtime(self, command: str, name: str = "runtime.sock") -> str:
        with socket.socket(socket.AF_UNIX) as s, self.short_dir() as short:
            s.settimeout(PATIENCE_S)
            s.connect(f"{short}/{name}")
            s.sendall(command.encode() + b"\n")
            return s.makefile().read()

    def start(self) -> str:
        """Starts a process and stops the last one softly. Returns "", or what HAProxy has against the files."""
        (self.dir / "errors").write_text("")
        (self.dir / "new.sock").unlink(missing_ok=True)
        with self.short_dir() as short, socket.create_server(f"{short}/new.sock", family=socket.AF_UNIX) as runtime:
            fds = [fcntl.fcntl(s, fcntl.F_DUPFD_CLOEXEC, 100) for s in [*self.sockets[:4], runtime, *self.sockets[4:]]]
        with self.machine.entered(), open(self.dir / "errors", "a") as errors, open(self.dir / f"requests.{len(self.processes)}", "w") as requests:
            p = subprocess.Popen(["bash", "-c", WITH_FDS, "-", " ".join(map(str, fds)), HAPROXY, "-db", "-f", "haproxy.cfg"], cwd=self.dir, pass_fds=fds,
                                 stdout=requests, stderr=errors)
        for fd in fds:
            os.close(fd)
        try:
            self.runtime("show version", "new.sock")
        except ConnectionError:
            p.wait()
            return self.errors()
        (self.dir / "new.sock").rename(self.dir / "runtime.sock")
        for old in self.processes[-1:]:
            old.send_signal(signal.SIGUSR1)
            wait_for(lambda: old.poll() is not None or not has_socket(old.pid, self.sockets[0]), what="the old process to stop", every=0.01)
        self.processes.append(p)
        return ""

    def requests(self) -> list[list[str]]:
        """The words of the lines that the processes have written for the meter."""
        return [line.split() for f in self.dir.glob("requests.*") for line in f.read_text().split("\n")[:-1] if line[:1].isdigit()]

    # --- clients
    def connect(self, host: str, tls: bool = False, source: str = CLIENT, node: str = "", first: bytes = b"") -> Client:
        s = self.machine.socket(family(source))
        c = Client(s, host)
        self.clients.append(c)
        s.settimeout(PATIENCE_S)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        s.bind((source, 0))
        s.connect((node or (NODE6 if ":" in source else NODE), 443 if tls else 80))
        s.sendall(first)
        if tls:
            c.sock = self.tls.wrap_socket(s, server_hostname=host or None)
        return c

    def ask(self, host: str, path: str = "/", *headers: str, tls: bool = False, source: str = CLIENT, node: str = "") -> Reply:
        c = self.connect(host, tls, source, node)
        with c.sock:
            return c.ask(path, *headers)


def has_socket(pid: int, s: socket.socket) -> bool:
    return f"socket:[{os.fstat(s.fileno()).st_ino}]" in [os.readlink(fd) for fd in Path(f"/proc/{pid}/fd").iterdir()]


def target(service: str, weight: int = 1, **fields: Any) -> dict[str, Any]:
    return {"service": id_of(service), "weight": weight, **fields}


def rule(service: str, match: str, name: str | None = None, value: str | None = None) -> dict[str, Any]:
    return {"service": id_of(service), "match": match, "name": name, "value": value}
