#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What people wait for: commands at a usual size and at ten times that, by meshctl and by Docker's client, on one node with the nft driver.

  bench/waits.py [WORD ...]     words pick from: stats logs files mounts depth update; none: all
  ROUNDS=3                      the clients alternate, and the figures are medians
  SCALE=1                       multiplies the usual sizes; at most 1 for depth
  GRACE=10s MONITOR=5s          the periods of the service that is updated

Each command has its time on the clock, the client's CPU time, and that of the daemon with the helpers that have ended meanwhile.
Growth is the time at the large size in multiples of that at the usual one: 1 is flat, 10 linear and 100 quadratic.
The service with the many mounts fits no node, so that row has admission and scheduling, and not the runtime's mounting."""
import contextlib
import hashlib
import io
import json
import os
import resource
import socket
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import cpu_ns, installed, machine, table, write_json  # noqa: E402
from meshlab import IMAGE, IMAGES, MESHCTL, Lab, until  # noqa: E402
from nshttp import entered  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "3"))
SCALE = float(os.environ.get("SCALE", "1"))
GRACE = os.environ.get("GRACE", "10s")
MONITOR = os.environ.get("MONITOR", "5s")
MADE = "bench-waits:1"

Sample = dict[str, float]  # It has "s", "client_cpu_s" and "daemon_cpu_s".


class Bench:
    def __init__(self, lab: Lab, folder: Path) -> None:
        self.lab, self.folder = lab, folder
        self.clients = {"meshctl": MESHCTL, **({"docker": "docker"} if installed("docker") else {})}
        self.samples: dict[tuple[str, str], dict[int, list[Sample]]] = {}  # The keys are the row with its client, and the size.

    def turns(self) -> list[str]:
        return list(self.clients) * ROUNDS

    def cpu_s(self) -> tuple[float, float]:
        """Returns the CPU time of the clients that have ended, and that of the daemon."""
        pid, clients = self.lab.pid(1), resource.getrusage(resource.RUSAGE_CHILDREN)
        helper_ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
        return clients.ru_utime + clients.ru_stime, cpu_ns([pid]) / 1e9 + sum(map(int, helper_ticks)) / os.sysconf("SC_CLK_TCK")

    def time(self, row: str, size: int, client: str, *args: str, then: Callable[[], object] = lambda: None) -> bytes:
        """Times the command and what follows it. Returns its output, which goes to a file meanwhile."""
        with open(self.folder / "out", "w+b") as out:
            before, began = self.cpu_s(), time.monotonic()
            subprocess.run([self.clients.get(client, client), *args], env=self.lab.node(1).client_env(), stdout=out, check=True)
            then()
            seconds, after = time.monotonic() - began, self.cpu_s()
            sample = {"s": seconds, "client_cpu_s": after[0] - before[0], "daemon_cpu_s": after[1] - before[1]}
            self.samples.setdefault((row, client), {}).setdefault(size, []).append(sample)
            out.seek(0)
            return out.read()

    def remove(self, service: str) -> None:
        self.lab.meshctl(1, "service", "rm", service)
        until(lambda: not self.lab.tasks(), 120, "the tasks to go", poll=0.1)

    def image(self, entries: Iterable[tuple[str, bytes]]) -> str:
        """Writes an archive of the demo image with one more layer, which has these files and no entries for their directories."""
        layer = archive([*entries, ("unique", os.urandom(16))])
        with tarfile.open(IMAGES) as demo:
            files = {m.name: f.read() for m in demo if m.isfile() and (f := demo.extractfile(m))}
        manifest = json.loads(files.pop("manifest.json"))[0]
        config = json.loads(files[manifest["Config"]])
        config["rootfs"]["diff_ids"].append("sha256:" + hashlib.sha256(layer).hexdigest())
        config["history"].append({"created_by": "bench-waits"})
        manifest = {"Config": "made.json", "RepoTags": [MADE], "Layers": [*manifest["Layers"], "made.tar"]}
        files |= {"made.tar": layer, "made.json": json.dumps(config).encode(), "manifest.json": json.dumps([manifest]).encode()}
        path = self.folder / "image.tar"
        path.write_bytes(archive(files.items()))
        return str(path)


def archive(files: Iterable[tuple[str, bytes]]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, data in files:
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return out.getvalue()


def stats(b: Bench, containers: int) -> None:
    b.lab.create("--name", "web", "--replicas", str(containers), "-p", "8080:8000", IMAGE, n=containers, timeout=120)
    for client in b.turns():
        assert b.time("stats, containers", containers, client, "stats", "--no-stream").count(b" web.") == containers
    for _ in range(ROUNDS):
        b.time("why SERVICE, tasks", containers, "meshctl", "why", "web")
    b.remove("web")


def logs(b: Bench, lines: int) -> None:
    script = f"seq {lines} | sed 's|$| GET /index.html 200 1043 bytes in 3 ms|'; sleep 0.1; echo new; exec sleep 100000"
    task, = b.lab.create("--name", "talk", "--stop-signal", "KILL", "--log-opt", "max-size=100m", "--log-opt", "max-file=5", IMAGE, "sh", "-c", script)
    container = task["Status"]["ContainerStatus"]["ContainerID"]

    def last_line() -> list[str]:
        return str(b.lab.meshctl(1, "logs", "-t", "--tail", "1", container).stdout).split()
    until(lambda: last_line()[1:] == ["new"], 120, "the last line", poll=0.1)
    since = last_line()[0]

    for client in b.turns():
        assert b.time("service logs, lines", lines, client, "service", "logs", "talk").count(b"\n") == lines + 1
        assert b.time("logs --since for one line, lines", lines, client, "logs", "--since", since, container) == b"new\n"
    b.remove("talk")


def files(b: Bench, count: int) -> None:
    image = b.image((f"files/{i // 100}/{i}", b"x" * 100) for i in range(count))
    for client in b.turns():
        b.time("load, files", count, client, "load", "-q", "-i", image)
        b.time("run without a volume, files", count, client, "run", "--rm", MADE, "true")
        b.time("run that fills a volume, files", count, client, "run", "--rm", "-v", "filled:/files", MADE, "true")
        data = b.lab.get(1, "/volumes/filled")["Mountpoint"]
        assert sum(len(names) for _, _, names in os.walk(data)) == count
        b.time("cp -a of that volume, files", count, "cp", "-a", data, f"{data}/../copy")

        until(lambda: any(v["Name"] == "filled" for v in b.lab.get(1, "/_mesh/volumes")["Volumes"]), 30, "the leader to know the volume", poll=0.1)
        assert b"filled" in b.time("volume ls, files", count, client, "volume", "ls")
        b.lab.meshctl(1, "volume", "rm", "filled")
        b.lab.meshctl(1, "rmi", MADE)


def mounts(b: Bench, count: int) -> None:
    def scheduled() -> None:
        until(lambda: any(t["Status"].get("Err") for t in b.lab.tasks()), 600, "the scheduler's verdict", poll=0.05)

    for kind, source in ("tmpfs", ""), ("volume", ",src=v{}"), ("bind", ",src=/srv/{}"):
        flags = [f"--mount=type={kind},dst=/m{i}{source.format(i)}" for i in range(count)]
        for client in b.turns():
            b.time(f"service create, {kind} mounts", count, client, "service", "create", "-d", "--name", "wide", "--no-resolve-image",
                   "--constraint", "node.hostname==none", *flags, IMAGE, then=scheduled)
            b.remove("wide")


def depth(b: Bench, directories: int) -> None:
    for client in b.turns():
        b.time("load, depth of a path", directories, client, "load", "-q", "-i", b.image([("d/" * directories + "file", b"x")]))
        b.lab.meshctl(1, "rmi", MADE)


def keep_connections(b: Bench, count: int, kept: contextlib.ExitStack) -> None:
    """Opens connections to the published port until each task has at least so many. Each has had one answer."""
    b.lab.wait_running("web", 2)
    hosts: Counter[bytes] = Counter()
    while count and (len(hosts) < 2 or min(hosts.values()) < count):
        with entered(b.lab.netns(0)):
            s = kept.enter_context(socket.create_connection((b.lab.addr(1), 8080), 5))
        s.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
        hosts[s.recv(4096).split(b"host=")[1].split()[0]] += 1


def update(b: Bench, connections: int) -> None:
    b.lab.create("--name", "web", "--replicas", "2", "-p", "8080:8000", "--stop-grace-period", GRACE, "--update-monitor", MONITOR, IMAGE, n=2)
    for client in b.turns():
        for row, count in ("update of two replicas without these", 0), ("update beside idle connections to each task", connections):
            with contextlib.ExitStack() as kept:
                keep_connections(b, count, kept)
                b.time(row, connections, client, "service", "update", "-q", "--force", "web")
    b.remove("web")


USUAL: dict[Callable[[Bench, int], None], int] = {stats: 3, logs: 100_000, files: 5000, mounts: 2000, depth: 190, update: 1}


def medians(size: int, samples: list[Sample]) -> Sample:
    middle = {key: statistics.median(s[key] for s in samples) for key in samples[0]}
    return {"size": size, **middle}


def main() -> None:
    with Lab("b", nodes=1, plane="nft") as lab, tempfile.TemporaryDirectory() as folder:
        b = Bench(lab, Path(folder))
        for measure, usual in USUAL.items():
            size = max(round(usual * SCALE), 1)
            if measure.__name__ in sys.argv[1:] or not sys.argv[1:]:
                measure(b, size)
                measure(b, 10 * size)

    rows, lines = [], []
    for (what, client), by_size in b.samples.items():
        usual_size, tenfold = (medians(size, samples) for size, samples in by_size.items())
        rows.append({"what": what, "client": client, "usual": usual_size, "tenfold": tenfold})
        cells = [cell for at in (usual_size, tenfold) for cell in (at["size"], *(f"{at[key]:.3f}" for key in ("s", "client_cpu_s", "daemon_cpu_s")))]
        lines.append([what, client, *cells, f"{tenfold['s'] / usual_size['s']:.1f}"])
    table(lines, ["seconds for", "by", *["size", "clock", "client", "daemon"] * 2, "growth"])
    write_json("bench-waits", {"machine": machine(), "rows": rows})


if __name__ == "__main__":
    main()
