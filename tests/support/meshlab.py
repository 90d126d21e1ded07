# SPDX-License-Identifier: GPL-2.0-or-later
"""The harness of live tests and benchmarks: it runs programs, waits, asks daemons, and removes what it has made.

A Lab is what `meshctl lab up` makes. machines.py builds other networks on the same Site and Node.
MESH_BUILD names the build, and MESH_TEST_SLOW multiplies every limit of waiting."""
import contextlib
import functools
import glob
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import quote

import nshttp

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.abspath(os.environ.get("MESH_BUILD", os.path.join(ROOT, "build")))
MESHCTL = os.path.join(BUILD, "meshctl")
MESHD = os.path.join(BUILD, "meshd")
IMAGES = os.path.join(BUILD, "images", "mesh-demo.tar")
CC = os.environ.get("CC", "gcc").split()
SUPPORT = os.path.join(ROOT, "tests", "support")
IMAGE, IMAGE2 = "mesh-demo:1", "mesh-demo:2"

# How many times slower this machine is, when it is emulated.
SLOW = float(os.environ.get("MESH_TEST_SLOW", "1"))
PATIENCE = 3  # what takes its time because other programs run beside the tests is no failure

Result = subprocess.CompletedProcess[str]
AnySite = TypeVar("AnySite", bound="Site")


def run(*argv: str | Path, rc: int | None = 0, stdin: str | bytes | None = None, env: Mapping[str, str] | None = None, timeout: float = 60,
        text: bool = True) -> Result:
    """rc: the exit status that it must have, None for any."""
    p = subprocess.run(argv, input=stdin, stdin=subprocess.DEVNULL if stdin is None else None, capture_output=True, text=text, env=env,
                       timeout=timeout * SLOW * PATIENCE)
    if rc is not None and p.returncode != rc:
        raise AssertionError(f"{' '.join(map(str, argv))}: ended with {p.returncode}, not {rc}\n{p.stdout}\n{p.stderr}")
    return p


def until(cond: Callable[[], Any], timeout: float, what: str, poll: float = 0.002, longest: float = 0,
          harmless: tuple[type[Exception], ...] = ()) -> Any:
    """Calls cond every `poll` seconds until it is true, and returns its value. A harmless exception counts as false.
    longest: a slow cond gets pauses up to this length, which lengthen the wait by a fifth at most."""
    timeout *= SLOW
    start = time.monotonic()
    while True:
        asked = time.monotonic()
        try:
            if last := cond():
                return last
        except harmless as e:
            last = e
        now = time.monotonic()
        if now > start + timeout:
            raise AssertionError(f"waited {timeout:g} s for {what}; last: {last!r}")
        time.sleep(max(poll, min(longest, 20 * (now - asked), (now - start) / 5)))


def wait_for(cond: Callable[..., Any], timeout: float = 20, what: str = "the condition", every: float | None = None) -> Any:
    """`until` for tests. An exception counts as false. timeout: what a quiet machine needs at most.
    every: fixed pauses, for a state that passes or a time that counts."""
    poll, longest = (0.05, 0.25) if every is None else (every, 0)
    return until(cond, timeout * PATIENCE, what, poll * max(SLOW / 2, 1), longest,  # a slow machine is asked less often
                 (AssertionError, OSError, LookupError, ValueError, subprocess.TimeoutExpired))


def demo_listens(pid: int) -> bool:
    """Has the demo server opened port 8000, or ended? It binds UDP after TCP."""
    try:
        with open(f"/proc/{pid}/net/udp6") as f:
            return ":1F40 " in f.read()
    except OSError:
        return True


# Eighty connections that stay open: prints "up N" (the number of tasks). For each line of input it prints "kept", and
# "lost" for each connection that broke.
KEEPALIVE = """
import socket, sys
host = sys.argv[1]
socks = [socket.create_connection((host, 8080), 5) for _ in range(80)]
def ask(s):
    s.sendall(b"GET / HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n"); data = b""
    while b"self=" not in data or not data.endswith(b"\\n"):
        part = s.recv(4096)
        assert part, "closed"
        data += part
    return data.split(b"host=")[1].split()[0]
first = [ask(s) for s in socks]
print("up", len(set(first)), flush=True)
for line in sys.stdin:
    for s, host in zip(socks, first):
        try:
            now = ask(s)
            assert now == host, (now, host)
        except (OSError, AssertionError) as e:
            print("lost", s.getsockname(), host, type(e), e, flush=True)
    print("kept", flush=True)
"""


class UnixHTTP(http.client.HTTPConnection):
    def __init__(self, path: str, timeout: float = 30):
        super().__init__("localhost", timeout=timeout)
        self.path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)

    def ask(self, method: str, path: str, body: Any = None, headers: Mapping[str, str] | None = None) -> tuple[int, Any]:
        """Returns the status, and the answer as JSON or else as bytes."""
        if body is not None and not isinstance(body, (bytes, str)):
            body = json.dumps(body)
        self.request(method, path, body, headers or ({"Content-Type": "application/json"} if body is not None else {}))
        r = self.getresponse()
        data = r.read()
        try:
            return r.status, json.loads(data) if data else None
        except ValueError:
            return r.status, data


class Node:
    """The socket and the log of a daemon."""

    def __init__(self, site: "Site", name: str, netns: str, sock: str, logfile: Path, address: str = ""):
        self.site, self.name, self.netns, self.sock, self.logfile, self.address = site, name, netns, sock, logfile, address
        self.kept = UnixHTTP(sock, 120 * SLOW)

    def client_env(self) -> dict[str, str]:
        return {**self.site.env, "DOCKER_HOST": f"unix://{self.sock}"}

    def meshctl(self, *args: str, **kw: Any) -> Result:
        return run(MESHCTL, *args, env=self.client_env(), **kw)

    def docker(self, *args: str, **kw: Any) -> Result:
        return run("docker", *args, env=self.client_env(), **kw)

    def raw(self, method: str, path: str, body: Any = None, headers: Mapping[str, str] | None = None, timeout: float = 30) -> tuple[int, Any]:
        with contextlib.closing(UnixHTTP(self.sock, timeout)) as c:
            return c.ask(method, path, body, headers)

    def get(self, path: str) -> Any:
        """An answer of the API: JSON, or else text."""
        return self.checked("GET", path, *self.raw("GET", path, timeout=30 * SLOW), ok=[200])

    def call(self, method: str, path: str, body: Any = None, ok: Sequence[int] = (200, 201, 204)) -> Any:
        """Asks on a connection that stays open, so that a benchmark measures no connect. Only one thread may use it."""
        for last_try in False, True:
            try:
                return self.checked(method, path, *self.kept.ask(method, path, body), ok=ok)
            except (OSError, http.client.HTTPException):
                self.kept.close()
                if last_try:
                    raise

    def checked(self, method: str, path: str, status: int, data: Any, ok: Sequence[int]) -> Any:
        assert status in ok, f"{method} {path} on {self.name}: {status} {data!r}"
        return data.decode(errors="replace") if isinstance(data, bytes) else data

    def drops(self, reason: str) -> int:
        """0 as long as the data plane opens."""
        m = re.search(rf'mesh_dropped_packets_total{{reason="{reason}"}} (\d+)', self.get("/metrics"))
        return int(m[1]) if m else 0

    def load_images(self) -> None:
        assert IMAGE in self.meshctl("load", "-q", "-i", IMAGES, timeout=120).stdout.split()

    def pid(self) -> int:
        """Only the node of a lab has this file."""
        return int(Path(self.sock).with_suffix("").joinpath("meshd.pid").read_text())

    def log(self, since: int = 0) -> str:
        """since: an earlier log_size()."""
        try:
            with open(self.logfile, "rb") as f:
                f.seek(since)
                return f.read().decode(errors="replace")
        except OSError:
            return ""

    def log_size(self) -> int:
        try:
            return self.logfile.stat().st_size
        except OSError:
            return 0


class Site:
    """Owns daemons, processes and files until down(). Its name has the pid, by which the next run finds what a killed one has left."""
    opened: list["Site"] = []

    def __init__(self, name: str, home: str, env: Mapping[str, str]):
        self.name = name
        self.processes: list[subprocess.Popen[Any]] = []
        os.makedirs(home, exist_ok=True)
        self.env = {k: v for k, v in {**os.environ, "DOCKER_CONFIG": home, "HOME": home, **env}.items()
                    if k not in ("DOCKER_HOST", "MESH_HOST", "DOCKER_CONTEXT")}
        self.opened.append(self)

    def __enter__(self: AnySite) -> AnySite:
        return self

    def __exit__(self, *_: object) -> None:
        self.down()

    def logged(self) -> Iterable[Node]:
        """The nodes whose logs a failure shows."""
        raise NotImplementedError

    def remove(self) -> None:
        raise NotImplementedError

    def popen(self, argv: Sequence[str | Path], **kw: Any) -> "subprocess.Popen[str]":
        self.processes.append(p := subprocess.Popen(argv, text=True, **kw))
        return p

    def end_processes(self) -> list["subprocess.Popen[Any]"]:
        ended, self.processes = self.processes, []
        for p in ended:
            p.kill()
            p.wait()
        return ended

    def down(self) -> None:
        if self in self.opened:
            self.opened.remove(self)
        self.end_processes()
        self.remove()

    def log_marks(self) -> dict[str, int]:
        return {n.name: n.log_size() for n in self.logged()}

    def logs(self, marks: Mapping[str, int]) -> str:
        """The ends of what the daemons have logged since log_marks()."""
        return "".join(f"--- {n.name} ---\n" + "".join(n.log(marks.get(n.name, 0)).splitlines(True)[-60:]) for n in self.logged())


def orphans(pattern: str, *paths: str) -> list[str]:
    """The names of sites whose process has ended. The pattern finds the name and its pid in the files that the paths match."""
    found = (re.search(pattern, file) for path in paths for file in glob.glob(path))
    return sorted({m[1] for m in found if m and not os.path.exists(f"/proc/{m[2]}")})


def remove_lab(name: str, rc: int | None = 0) -> None:
    run(MESHCTL, "lab", "down", "--name", name, rc=rc, timeout=120)
    shutil.rmtree(f"/tmp/mesh-test-{name}", ignore_errors=True)


def sweep_labs() -> None:
    """Removes the labs of runs that were killed."""
    for name in orphans(r"/(?:mesh-|mesh-test-)?(t(\d+)[a-z]*)(-n\d+|-sw|-client)?$", "/run/mesh/t*", "/run/netns/mesh-t*", "/tmp/mesh-test-t*"):
        remove_lab(name, rc=None)


class Load:
    """A load generator that runs until it is stopped: tests/support/load.py or bench/loadgen.c."""

    def __init__(self, argv: Sequence[str], env: Mapping[str, str]):
        # The kernel divides the CPUs among sessions (autogroup). In that of all tests, the generator would be too late for its own timeouts.
        self.p: Any = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env, start_new_session=True)

    def begin(self) -> "Load":
        assert self.p.stdout.readline() == "first answer\n"
        return self

    def more(self, n: int = 50) -> None:
        """Waits until n more requests were started."""
        self.p.stdin.write(f"more {n}\n")
        self.p.stdin.flush()
        assert self.p.stdout.readline() == "done\n"

    def stop(self, after: int = 50) -> Any:
        """Ends it after `after` more requests and returns its result."""
        self.more(after)
        out, _ = self.p.communicate("stop\n", timeout=60 * SLOW * PATIENCE)
        return json.loads(out)


class Lab(Site):
    """plane: --data-plane of the nodes ("nft", "n2=nft"), None for the default. xdp: published ports by XDP.
    ipv6: the nodes have no IPv4 addresses. suffix: letters that tell the labs of a process apart."""
    drivers: list[str]  # of n1, n2, ...; conftest.py sets it in the shared labs

    def __init__(self, suffix: str = "", nodes: int = 3, managers: int = 1, init: bool = True, images: bool = True,
                 env: Mapping[str, str] | None = None, plane: str | None = None, xdp: bool = False, ipv6: bool = False):
        name = f"t{os.getpid()}{suffix}"
        self.config = f"/tmp/mesh-test-{name}"
        super().__init__(name, self.config, {"MESHD": MESHD, **(env or {})})
        self.nodes = list(range(1, nodes + 1))
        self.away: set[tuple[int, str]] = set()  # (node, "daemon" or "link") for what is stopped or cut
        self.rows: dict[int, Any] = {}
        self._ids: dict[int, str] = {}
        try:
            self.meshctl(0, "lab", "up", "-q", "--name", name, "--nodes", str(nodes), "--managers", str(managers),
                         *([] if init else ["--no-init"]), *(["--data-plane", plane] if plane else []),
                         *(["--xdp"] if xdp else []), *(["--ipv6"] if ipv6 else []), timeout=150)
            self.rows = {int(r["name"][1:]): r for r in self.ls()}
            if images:
                self.load_images()
        except BaseException:
            print(self.logs({}))
            self.down()
            raise

    # --- the lab itself
    def ls(self) -> list[Any]:
        out = self.meshctl(0, "lab", "ls", "--name", self.name, "--format", "json").stdout
        return [json.loads(line) for line in out.splitlines()]

    def verb(self, verb: str, *nodes: int) -> Any:
        what = {(k, "link" if verb in ("cut", "heal") else "daemon") for k in nodes}
        self.away = self.away - what if verb in ("start", "heal") else self.away | what
        return self.meshctl(0, "lab", verb, "--name", self.name, *[f"n{k}" for k in nodes], timeout=90)

    def remove(self) -> None:
        remove_lab(self.name)

    def node(self, k: int) -> Node:
        return Node(self, f"n{k}", self.netns(k), self.sock(k), Path(self.state(k), "meshd.log"), self.addr(k) if k in self.rows else "")

    @functools.cached_property
    def members(self) -> list[Node]:
        """These nodes keep the connections of call()."""
        return [self.node(k) for k in self.nodes]

    def logged(self) -> Iterable[Node]:
        return map(self.node, self.nodes)

    def load_images(self, *nodes: int) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(Node.load_images, map(self.node, nodes or self.nodes)))

    def registry(self, k: int, folder: str | Path, name: str, password: str = "") -> str:
        """A registry at node k's 127.0.0.1, which only k reaches. It has the demo image under the name that is returned."""
        config = os.path.join(folder, "registry.yml")
        with open(config, "w") as f:
            f.write(f'version: 0.1\nstorage: {{filesystem: {{rootdirectory: "{folder}"}}}}\nhttp: {{addr: "127.0.0.1:5000"}}\n')
            if password:
                self.run(["htpasswd", "-Bbc", f"{folder}/users", "user", password])
                f.write(f'auth: {{htpasswd: {{realm: test, path: "{folder}/users"}}}}\n')
        self.spawn(k, "docker-registry", "serve", config, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(lambda: self.curl("http://127.0.0.1:5000/v2/", where=k, rc=None).returncode == 0, 20, "the registry")
        name = f"127.0.0.1:5000/{name}"
        self.node_exec(k, "skopeo", "copy", "-q", "--dest-tls-verify=false", *(["--dest-creds", f"user:{password}"] if password else []),
                       f"docker-archive:{IMAGES}:{IMAGE}", f"docker://{name}")
        return name

    # --- names and addresses
    def addr(self, k: int) -> str:
        return str(self.rows[k]["address"])

    def at(self, k: int) -> str:
        """The address as in a URL."""
        return f"[{self.addr(k)}]" if ":" in self.addr(k) else self.addr(k)

    @property
    def addresses(self) -> list[str]:
        return [self.addr(k) for k in self.nodes]

    @property
    def client_addr(self) -> str:
        return self.addr(1).rsplit(".", 1)[0] + ".10"

    def netns(self, k: int) -> str:
        """The name of node k's network namespace, or of the client's (0)."""
        return f"mesh-{self.name}-" + (f"n{k}" if k else "client")

    def sock(self, k: int) -> str:
        return f"/run/mesh/{self.name}/n{k}.sock"

    def state(self, k: int) -> str:
        return f"/var/lib/mesh/{self.name}/n{k}"

    def pid(self, k: int) -> int:
        return self.node(k).pid()

    # --- running commands
    def run(self, argv: Sequence[Any], env: Mapping[str, str] | None = None, **kw: Any) -> Any:
        return run(*argv, env=env or self.env, **kw)

    def _env(self, k: int) -> dict[str, str]:
        return self.node(k).client_env() if k else dict(self.env)

    def docker(self, k: int, *args: Any, **kw: Any) -> Any:
        return self.run(["docker", *args], env=self._env(k), **kw)

    def meshctl(self, k: int, *args: Any, **kw: Any) -> Any:
        return self.run([MESHCTL, *args], env=self._env(k), **kw)

    def prefix(self, k: int) -> list[str]:
        """The words before a command that is to run on node k, or on the client (0)."""
        return [MESHCTL, "lab", *(["exec", "--name", self.name, f"n{k}"] if k else ["client", "--name", self.name]), "--"]

    def client(self, *argv: Any, **kw: Any) -> Any:
        return self.run([*self.prefix(0), *argv], **kw)

    def node_exec(self, k: int, *argv: Any, **kw: Any) -> Any:
        return self.run([*self.prefix(k), *argv], **kw)

    def spawn(self, where: int | None, *argv: Any, **kw: Any) -> Any:
        """Starts a process in node k's namespace, in the client's (0), or as argv is (None). It ends with the test."""
        return self.popen([*(self.prefix(where) if where is not None else []), *argv], env=kw.pop("env", self.env), **kw)

    def begin_load(self, argv: Sequence[str], prefix: Sequence[str] | None = None) -> Load:
        x = Load([*(prefix or self.prefix(0)), *argv], self.env)
        self.processes.append(x.p)
        return x.begin()

    def load(self, *targets: str, args: Sequence[str] = ()) -> Load:
        """Load from the client. Result: {"ok": N, "failed": [[seconds, target, reason], ...], "hosts": {host: N}}."""
        return self.begin_load([sys.executable, "-S", os.path.join(SUPPORT, "load.py"), *args, *targets])

    def loadgen(self, classes: Iterable[str], targets: Iterable[str], prefix: Sequence[str] | None = None) -> Load:
        """Runs bench/loadgen on the client, or behind prefix; on a slow machine at a lower rate."""
        path = os.path.join(BUILD, "bench", "loadgen")
        assert os.path.exists(path), f"{path} was not built: make {os.path.relpath(path, ROOT)}"
        slower = [":".join([kind, str(max(1, round(int(rate) / SLOW))), *more]) for kind, rate, *more in (c.split(":") for c in classes)]
        return self.begin_load([path, *slower, *targets], prefix)

    def dial(self, host: str, port: int, where: int | dict[str, Any] = 0) -> str:
        """What becomes of a SYN (nshttp.handshake) from the client (0), node k, or a task's network namespace. It is sent twice."""
        netns = f"/proc/{where['Status']['ContainerStatus']['PID']}/ns/net" if isinstance(where, dict) else self.netns(where)
        return str(nshttp.handshake(netns, host, port, 1.2 * SLOW))

    def drops(self, k: int, reason: str) -> int:
        return self.node(k).drops(reason)

    def curl(self, url: str, where: int = 0, rc: int | None = 0, m: float = 5, args: Sequence[str] = ()) -> Any:
        """From the client (0) or node k. Without args no curl process is started, but the result is the same."""
        if args:
            argv = ["curl", "-sS", "-m", str(m), *args, url]
            return (self.node_exec(where, *argv, rc=rc) if where else self.client(*argv, rc=rc))
        p = nshttp.get(self.netns(where), url, m)
        assert rc is None or p.returncode == rc, f"GET {url}: ended with {p.returncode}, not {rc}\n{p.stdout}\n{p.stderr}"
        return p

    def fields(self, url: str, where: int = 0, **kw: Any) -> dict[str, str]:
        """The demo server's answer as a dict."""
        return dict(re.findall(r"(\w+)=(\S*)", self.curl(url, where, **kw).stdout))

    def wait_published(self, port: int, *nodes: int) -> None:
        """Waits until every node (or these) forwards the port."""
        for k in nodes or self.nodes:
            wait_for(lambda: self.curl(f"http://{self.at(k)}:{port}/", rc=None, m=1).returncode == 0, 10, f"n{k} to take in port {port}")

    # --- the API without a client
    def raw(self, k: int, method: str, path: str, body: Any = None, headers: Mapping[str, str] | None = None, timeout: float = 30) -> tuple[int, Any]:
        return self.node(k).raw(method, path, body, headers, timeout)

    def get(self, k: int, path: str) -> Any:
        status, data = self.raw(k, "GET", path)
        assert status == 200, (path, status, data)
        return data

    def tasks(self, service: str | list[str] | None = None, k: int = 1, **filters: Any) -> Any:
        f = {key: [v] for key, v in filters.items()}
        if service:
            f["service"] = service if isinstance(service, list) else [service]
        return self.get(k, "/tasks?filters=" + json.dumps(f).replace(" ", "").replace('"', "%22"))

    def running(self, service: str | list[str], k: int = 1) -> Any:
        return [t for t in self.tasks(service, k) if t["Status"]["State"] == "running" and t["DesiredState"] == "running"]

    def wait_running(self, service: str, n: int, timeout: float = 40, k: int = 1) -> Any:
        """Waits until n tasks run and no other task is left; returns them."""
        def settled() -> Any:
            now = self.tasks(service, k)
            up = [t for t in now if t["Status"]["State"] == "running" and t["DesiredState"] == "running"]
            rest = [t for t in now if t["Status"]["State"] in ("running", "starting", "preparing", "ready") and t not in up]
            return up if len(up) == n and not rest else (n == 0 and not up and not rest and ["none"])
        up = wait_for(settled, timeout, f"{n} running tasks of {service}")
        if n and not self.away:
            self.wait_known(up, k)
        return up

    def wait_known(self, tasks: Any, k: int = 1) -> None:
        """A task runs before it listens, and listens before all nodes know that. Waits for both, unless the task may not listen soon."""
        service = tasks[0]["ServiceID"]
        spec = tasks[0]["Spec"]["ContainerSpec"]
        ports = {p["TargetPort"] for p in self.get(k, f"/services/{service}")["Endpoint"].get("Ports", [])}
        plain = not spec.get("Args") and not spec.get("Command") and not any(e.startswith(("LISTEN_DELAY_MS=", "PORT=")) for e in spec.get("Env") or [])
        soon = plain and ports == {8000}
        if plain and spec["Image"].split("@")[0] in (IMAGE, IMAGE2):
            wait_for(lambda: all(demo_listens(t["Status"]["ContainerStatus"]["PID"]) for t in tasks), 20, "the tasks to listen", every=0.02)
        ids = {t["ID"] for t in tasks}
        wait_for(lambda: all(t["Known"] for t in self.get(k, f"/_mesh/services/{service}")["Tasks"]
                             if t["ID"] in ids and t["State"] == t["DesiredState"] == "running" and (soon or t["Traffic"] == "serving")),
                 20, "all nodes to know the tasks", every=0.02)

    def wait_serving(self, service: str) -> None:
        """Waits until all nodes send traffic to the tasks, whatever their program is."""
        wait_for(lambda: all(t["Known"] for t in self.get(1, f"/_mesh/services/{service}")["Tasks"] if t["DesiredState"] == "running"), 20,
                 f"all nodes to know the tasks of {service}", every=0.02)

    def wait_in_force(self) -> None:
        """Waits until the kernels of all nodes have what the leader, n1, has sent them."""
        wait_for(lambda: not re.search(rb"^mesh_node_version_behind\S+ [1-9]", self.get(1, "/metrics"), re.M), 20, "the change to be in force")

    def create(self, *args: Any, n: int = 1, k: int = 1, cli: Callable[..., Any] | None = None, timeout: float = 40) -> Any:
        """service create -d --name …: waits for n running tasks. The name must follow --name."""
        (cli or self.meshctl)(k, "service", "create", "-d", *args)
        name = args[args.index("--name") + 1]
        return self.wait_running(name, n, timeout, k)

    def node_id(self, k: int, via: int = 1) -> str:
        if k not in self._ids:
            self._ids.update({int(n["Description"]["Hostname"][1:]): n["ID"] for n in self.get(via, "/nodes")})
        return self._ids[k]

    def node_number(self, task: Any) -> int:
        return next(k for k in self.nodes if self.node_id(k) == task["NodeID"])

    def driver(self, k: int, via: int = 1) -> Any:
        """Node k's data plane as it reports it, "nft: why; cannot ...", once it does."""
        said = lambda: re.search(r"^Data Plane:\t+(.+)$", self.meshctl(via, "node", "inspect", "--pretty", f"n{k}").stdout, re.M)
        return wait_for(said, 30, f"n{k} to say its driver")[1]

    def cannot(self, what: str, *nodes: int) -> bool:
        """Does one of these nodes (default: all) report that its driver cannot do this?"""
        limits = [re.search(r"; cannot (.*)", self.driver(k)) for k in nodes or self.nodes]
        return any(what in m[1].split(", ") for m in limits if m)

    def exec(self, task: Any, *argv: Any, **kw: Any) -> Any:
        """Runs argv in a task's container."""
        return self.meshctl(self.node_number(task), "exec", task["Status"]["ContainerStatus"]["ContainerID"], *argv, **kw)

    def inside(self, task: Any, *argv: Any, **kw: Any) -> Any:
        """Runs a program of the machine in a task's network namespace, but outside its cgroup."""
        return self.run(["nsenter", "-t", str(task["Status"]["ContainerStatus"]["PID"]), "-n", *argv], **kw)

    def wait_nodes(self, n: int | None = None, state: str = "ready", timeout: float = 30, k: int = 1) -> Any:
        """Waits for n nodes in that state. Without n, all must also answer the leader: a node stays ready while its daemon restarts."""
        if n is None and state == "ready":
            wait_for(lambda: sum("Error" not in x for x in self.get(k, "/_mesh/stats")["Nodes"]) >= len(self.nodes), timeout, "all nodes to answer")
        n = len(self.nodes) if n is None else n
        return wait_for(lambda: [x for x in self.get(k, "/nodes") if x["Status"]["State"] == state].__len__() == n, timeout,
                        f"{n} nodes {state}")

    # --- after each test
    def log(self, k: int, since: int = 0) -> str:
        return self.node(k).log(since)

    def leader(self) -> int:
        """The number of the leader, as n1 sees it. All nodes must be managers."""
        node, = wait_for(lambda: [n for n in self.get(1, "/nodes") if n["ManagerStatus"].get("Leader")], what="a leader")
        return int(node["Description"]["Hostname"][1:])

    def task_lines(self) -> str:
        """The states of all tasks, for the report of a failure."""
        try:
            status, tasks = self.raw(1, "GET", "/tasks", timeout=2)
        except (OSError, http.client.HTTPException):
            return ""
        return "".join(f"{t['ID']} of {t.get('ServiceID')} on {t.get('NodeID')}, to be {t['DesiredState']}: {json.dumps(t['Status'])}\n"
                       for t in (tasks[-30:] if status == 200 else []))

    def log_sizes(self) -> dict[int, int]:
        return {k: self.node(k).log_size() for k in self.nodes}

    def clean(self) -> None:
        """Removes all objects and undoes changes to nodes and links."""
        for p in self.end_processes():
            p.communicate()
        for r in self.ls():
            if r["state"] != "running":
                self.verb("start", int(r["name"][1:]))
            if r["link"] != "up":
                self.verb("heal", int(r["name"][1:]))
        self.raw(1, "DELETE", "/_mesh/backup")
        status, follows = self.raw(1, "GET", "/_mesh/follows")
        for o in follows if status == 200 else []:
            self.raw(1, "DELETE", f"/_mesh/stacks/{o['Stack']}")
        for kind in ("services", "secrets", "configs"):
            for o in self.get(1, "/" + kind):
                self.raw(1, "DELETE", f"/{kind}/{o['ID']}")
        for k in self.nodes:
            for c in self.get(k, "/containers/json?all=1&filters=" + quote('{"is-task":["false"]}')):
                self.raw(k, "DELETE", f"/containers/{c['Id']}?force=1&v=1")
            for o in self.get(k, "/networks?filters=" + quote('{"scope":["local"],"type":["custom"]}')):
                self.raw(k, "DELETE", f"/networks/{o['Id']}")
        wait_for(lambda: not self.tasks(), 60, "the tasks to be gone")
        wait_for(lambda: not [self.raw(1, "DELETE", f"/secrets/{o['ID']}") for o in self.get(1, "/secrets")], 20, "the leader to free its secrets")
        for o in self.get(1, "/networks"):
            if o["Scope"] == "swarm" and o["Name"] != "ingress":
                wait_for(lambda: self.raw(1, "DELETE", f"/networks/{o['Id']}")[0] in (204, 404), 20, f"network {o['Name']} to go")
        for o in self.get(1, "/nodes"):
            if o["Spec"]["Availability"] != "active" or o["Spec"].get("Labels"):
                spec = dict(o["Spec"], Availability="active", Labels={})
                self.raw(1, "POST", f"/nodes/{o['ID']}/update?version={o['Version']['Index']}", spec)
        self.wait_nodes()
        self.wait_in_force()
        wait_for(lambda: not self._remove_volumes(), 20, "the volumes to go")  # a standby comes back while its source exists
        for k in self.nodes:
            self.raw(k, "POST", "/images/prune")

    def _remove_volumes(self) -> int:
        """Returns how many local ones it has removed. A standby without its source needs force."""
        removed = 0
        for k in self.nodes:
            for v in (self.get(k, "/volumes") or {}).get("Volumes") or []:
                local = v["Driver"] == "local"
                removed += self.raw(k, "DELETE", f"/volumes/{v['Name']}?force={local:d}")[0] == 204 and local
        status, listed = self.raw(1, "GET", "/_mesh/volumes")
        for v in listed["Volumes"] if status == 200 else []:  # Only this list has the folders.
            for c in v["Copies"] if v.get("Path") else []:
                removed += self.raw(1, "DELETE", f"/_mesh/volumes/{v['Name']}?node={c['NodeID']}")[0] == 204
        return removed
