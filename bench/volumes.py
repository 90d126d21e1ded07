#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""PostgreSQL moves to another node while a client writes: how long no write succeeds, and how many committed rows are lost.

MB (1000) is the size of its tables. The client makes RATE (200) transactions a second; each adds a row and changes a random one. The server is this
machine's, mounted into the task. The peer is what an operator does by hand: rsync twice while it runs, stop, rsync, sync, start. That rsync talks to a
daemon without encryption, and trusts sizes and times. ROUNDS (3) of each alternate; 0 leaves the moves out.

Then the volume gets a standby, with a pass every EVERY (60) seconds: how long each of PASSES (3) freezes the server, and how long no write succeeds when
its machine dies. No row that was committed before the last pass may be lost."""
import glob
import json
import os
import random
import re
import select
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from datetime import datetime
from typing import Any, Callable, Iterator

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import SLOW, Lab, until  # noqa: E402

MB = int(os.environ.get("MB", "1000"))
RATE = float(os.environ.get("RATE", "200"))
ROUNDS = int(os.environ.get("ROUNDS", "3"))
EVERY = int(os.environ.get("EVERY", "60"))
PASSES = int(os.environ.get("PASSES", "3"))
SCALE = max(1, round(MB / 15.7))  # of pgbench: 100 000 rows each
NOBODY = 65534
# Without --modify-window rsync compares whole seconds, and misses what was written in the second of its last pass.
RSYNC = ["rsync", "-aHAXS", "--numeric-ids", "--inplace", "--delete", "--modify-window=-1"]


class Database:
    """As much of PostgreSQL's protocol as queries without a password need. Every failure is an OSError."""

    def __init__(self, host: str, patience: float) -> None:
        self.sock = socket.create_connection((host, 5432), 0.1 * SLOW)
        self.sock.settimeout(patience)
        self.stream = self.sock.makefile("rb")
        hello = struct.pack("!i", 3 << 16) + b"user\0bench\0database\0postgres\0\0"
        self.sock.sendall(struct.pack("!i", len(hello) + 4) + hello)
        self.answer()

    def answer(self) -> list[str]:
        """The first column of each row."""
        rows = []
        while True:
            head = self.stream.read(5)
            if len(head) < 5:
                raise OSError("the server has closed the connection")
            body = self.stream.read(struct.unpack("!i", head[1:])[0] - 4)
            if head[:1] == b"E":
                raise OSError(body.decode(errors="replace"))
            if head[:1] == b"D":
                rows.append(body[6:6 + struct.unpack("!i", body[2:6])[0]].decode())
            if head[:1] == b"Z":
                return rows

    def ask(self, sql: str) -> list[str]:
        self.sock.sendall(b"Q" + struct.pack("!i", len(sql) + 5) + sql.encode() + b"\0")
        return self.answer()


def write(host: str, patience: float) -> None:
    """The client. It prints a line when it has begun, and its result when its input ends."""
    db: Database | None = None
    committed: dict[int, float] = {}  # row: when
    row, last, away, ending = time.time_ns(), 0.0, 0.0, False
    limit = time.monotonic() + 3600
    while time.monotonic() < limit:
        if not ending and select.select([sys.stdin], [], [], 0)[0]:
            ending, limit = True, time.monotonic() + 120 * SLOW
        row += 1
        try:
            db = db or Database(host, patience * SLOW)
            db.ask(f"insert into written values ({row}); update pgbench_accounts set abalance = abalance + 1 where aid = {random.randint(1, SCALE * 100000)}")
        except OSError:
            db = None
            time.sleep(0.02)
            continue
        now = time.monotonic()
        away, last = max(away, now - (last or now)), now
        committed[row] = time.time()
        if len(committed) == 20:
            print("writing", flush=True)
        if ending:
            found = set(map(int, db.ask(f"select id from written where id >= {min(committed)}")))
            lost = [when for row, when in committed.items() if row not in found]
            print(json.dumps({"away_s": away, "committed": len(committed), "lost": len(lost), "lost_at": lost}))
            return
        time.sleep(1 / RATE)
    sys.exit("the database has not come back")


def server_programs() -> str:
    found = sorted(glob.glob("/usr/lib/postgresql/*/bin/postgres"))
    if not found:
        sys.exit("PostgreSQL is not installed: make bench-volumes installs it")
    return os.path.dirname(found[-1])


@contextmanager
def rsync_daemon(lab: Any, k: int, target: str) -> Iterator[str]:
    """Yields the URL at which node k takes files into the folder target."""
    address = lab.members[k - 1].address
    url = f"rsync://{address}/data/"
    with tempfile.NamedTemporaryFile("w") as config:
        config.write(f"use chroot = no\nlog file = /dev/null\nreverse lookup = no\n[data]\npath = {target}\nread only = no\nuid = 0\ngid = 0\n"
                     "numeric ids = yes\nmunge symlinks = no\n")
        config.flush()
        with subprocess.Popen([*lab.prefix(k), "rsync", "--daemon", "--no-detach", f"--address={address}", f"--config={config.name}"],
                              stdin=subprocess.DEVNULL) as daemon:
            try:
                until(lambda: subprocess.run([*lab.prefix(k), "rsync", url], capture_output=True).returncode == 0, 20, "rsync to listen", 0.05)
                yield url
            finally:
                daemon.terminate()


class Bench:
    """The manager is n1. The database goes back and forth between n2 and n3."""

    def __init__(self, lab: Any) -> None:
        self.lab, self.manager, self.bin = lab, lab.members[0], server_programs()
        self.here, self.there = lab.members[1:]
        self.volume, self.made = "", 0
        self.labels: dict[str, str] = {}

    def meshctl(self, *argv: str) -> None:
        self.manager.meshctl(*argv, timeout=3600)

    def on(self, node: Any, *argv: str) -> list[str]:
        return [*self.lab.prefix(self.lab.members.index(node) + 1), *argv]

    def new_volume(self, node: Any) -> tuple[str, str]:
        self.made += 1
        name = f"db{self.made}"
        path = node.call("POST", "/volumes/create", {"Name": name})["Mountpoint"]
        os.chown(path, NOBODY, NOBODY)
        return name, path

    def spec(self, replicas: int, node: Any = None) -> dict[str, Any]:
        start = (f"[ -e /data/pg ] || {{ {self.bin}/initdb -D /data/pg -U bench -A trust -N && echo 'host all all all trust' >>/data/pg/pg_hba.conf; }}; "
                 f"exec {self.bin}/postgres -D /data/pg -h '*' -k ''")
        mounts = [{"Type": "bind", "Source": os.path.realpath(d), "Target": d, "ReadOnly": True}
                  for d in ("/usr", "/lib", "/lib64") if os.path.exists(d)]
        return {"Name": "db", "Mode": {"Replicated": {"Replicas": replicas}},
                "EndpointSpec": {"Ports": [{"PublishedPort": 5432, "TargetPort": 5432}]},
                "TaskTemplate": {"Placement": {"Constraints": [f"node.hostname=={node.name}"] if node else []},
                                 "ContainerSpec": {"Image": "mesh-demo:1", "Command": ["/bin/sh", "-c", start], "User": f"{NOBODY}:{NOBODY}",
                                                   "StopSignal": "SIGINT", "StopGracePeriod": 120 * 10**9,
                                                   "Mounts": [*mounts, {"Type": "volume", "Source": self.volume, "Target": "/data",
                                                                        "VolumeOptions": {"Labels": self.labels}}]}}}

    def update(self, replicas: int, node: Any = None) -> None:
        version = self.manager.call("GET", "/services/db")["Version"]["Index"]
        self.manager.call("POST", f"/services/db/update?version={version}", self.spec(replicas, node))

    def running_on(self) -> list[str]:
        return [self.manager.call("GET", f"/nodes/{t['NodeID']}")["Description"]["Hostname"]
                for t in self.manager.call("GET", "/tasks") if t["Status"]["State"] == "running"]

    def fill(self) -> None:
        self.volume = self.new_volume(self.here)[0]
        self.manager.call("POST", "/services/create", self.spec(1, self.here))
        to = ["-h", self.manager.address, "-U", "bench"]
        until(lambda: self.lab.client(f"{self.bin}/pg_isready", "-t", "1", *to, rc=None).returncode == 0, 120, "the database", 0.2)
        self.lab.client(f"{self.bin}/pgbench", "-i", "-q", "-I", "dtGp", "-s", str(SCALE), *to, "postgres", timeout=3600)
        self.lab.client(f"{self.bin}/psql", *to, "-c", "create table written (id bigint primary key)", "-c", "vacuum", "-c", "checkpoint", "postgres", timeout=3600)

    def path(self) -> str:
        return str(self.here.call("GET", f"/volumes/{self.volume}")["Mountpoint"])

    def by_meshd(self) -> None:
        self.meshctl("volume", "move", "-q", self.volume, self.there.name)

    def by_hand(self) -> None:
        source = self.path()
        name, target = self.new_volume(self.there)
        with rsync_daemon(self.lab, self.lab.members.index(self.there) + 1, target) as url:
            for _ in range(2):  # files vanish meanwhile, so these may end with an error
                subprocess.run(self.on(self.here, *RSYNC, source + "/", url), capture_output=True)
                subprocess.run(["sync", "-f", target], check=True)
            self.update(0)
            for c in self.here.call("GET", "/containers/json"):  # a service that is scaled down waits for its clients to leave
                self.here.call("POST", f"/containers/{c['Id']}/kill?signal=SIGINT", ok=(204, 404, 409))
            until(lambda: not self.running_on(), 120, "the database to stop", 0.02)
            subprocess.run(self.on(self.here, *RSYNC, source + "/", url), check=True)
            subprocess.run(["sync", "-f", target], check=True)
        self.volume = name
        self.update(1, self.there)

    def megabytes(self) -> float:
        return int(subprocess.run(["du", "-sb", self.path()], capture_output=True, text=True).stdout.split()[0]) / 1e6

    @contextmanager
    def writing(self, patience: float) -> Iterator[dict[str, Any]]:
        """The client's result is added at the end. patience: the seconds after which it gives up a silent connection."""
        result = {"mb": self.megabytes()}
        with subprocess.Popen([*self.lab.prefix(0), sys.executable, "-B", os.path.abspath(__file__), self.manager.address,
                               str(patience)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                assert client.stdout and client.stdout.readline() == "writing\n"
                yield result
                result.update(json.loads(client.communicate()[0]))
            finally:
                client.kill()

    def logged(self, node: Any, pattern: str) -> list[int]:
        return [int(n) for n in re.findall(pattern, node.log())]

    def task(self) -> Any:
        return next((t for t in self.manager.call("GET", "/tasks") if t["Status"]["State"] == "running"), None)

    def fail_over(self) -> dict[str, Any]:
        for node in self.manager, self.there:  # no pass runs before the client writes
            self.meshctl("node", "update", "--availability", "pause", node.name)
        before = self.task()
        self.labels = {"mesh.copies": "2", "mesh.copies.every": f"{EVERY}s", "mesh.copies.failover": "auto"}
        self.update(1)
        task = until(lambda: (t := self.task()) and t["ID"] != before["ID"] and t, 180, "the task with the labels", 0.2)
        refreshed = r"a standby was refreshed .* sent=(\d+)"
        with self.writing(3) as result:
            self.meshctl("node", "update", "--availability", "active", self.there.name)
            until(lambda: len(self.logged(self.there, refreshed)) >= PASSES, PASSES * (EVERY + 120), "the passes", 0.5)
            taken, = (c["TakenAt"] for v in self.manager.call("GET", "/_mesh/volumes")["Volumes"] for c in v["Copies"] if "TakenAt" in c)
            for verb in "cut", "kill":
                self.lab.verb(verb, self.lab.members.index(self.here) + 1)
            os.kill(task["Status"]["ContainerStatus"]["PID"], signal.SIGKILL)
        result["lost_of_last_pass"] = sum(when <= datetime.fromisoformat(taken).timestamp() for when in result.pop("lost_at"))
        return {**result, "frozen_ms": self.logged(self.here, r"for a standby .* frozen_ms=(\d+)"), "sent_bytes": self.logged(self.there, refreshed)}

    def measure(self, move: Callable[[], None]) -> dict[str, float]:
        self.update(1)  # a constraint that goes replaces no task
        left = self.volume
        with self.writing(60) as result:
            begin = time.monotonic()
            move()
            until(lambda: self.running_on() == [self.there.name], 120, "the database on the other node", 0.05)
            result["total_s"] = time.monotonic() - begin
        until(lambda: self.here.call("DELETE", f"/volumes/{left}", ok=(204, 409)) is None, 60, "the old copy to be free", 0.1)
        self.here, self.there = self.there, self.here
        return result


def main() -> None:
    rounds: dict[str, list[dict[str, float]]] = {}
    server_programs()
    peer = installed("rsync")
    with Lab("b") as lab:
        bench = Bench(lab)
        bench.fill()
        for _ in range(ROUNDS):
            rounds.setdefault("meshctl volume move", []).append(bench.measure(bench.by_meshd))
            if peer:
                rounds.setdefault("rsync by hand", []).append(bench.measure(bench.by_hand))
        standby = bench.fail_over()
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[who, f"{statistics.median(r['mb'] for r in v):.0f} MB", f"{statistics.median(r['away_s'] for r in v):.2f} s", f"{max(r['away_s'] for r in v):.2f} s",
            f"{statistics.median(r['total_s'] for r in v):.1f} s", sum(r["committed"] for r in v), sum(r["lost"] for r in v)] for who, v in rounds.items()] +
          [["aim", "1000 MB", "", "3 s", "", "", 0]], ["", "volume", "away, median", "longest", "whole move", "rows committed", "lost"])
    print()
    table([["standby", f"{standby['mb']:.0f} MB", f"{statistics.median(standby['frozen_ms']):.0f} ms", f"{max(standby['frozen_ms'])} ms",
            f"{standby['sent_bytes'][-1] / 1e6:.0f} MB", f"{standby['away_s']:.1f} s", standby["lost"], standby["lost_of_last_pass"]],
           ["aim", "1000 MB", "", "500 ms", "", "30 s", "", 0]],
          ["", "volume", "frozen, median", "longest", "last pass sent", "away after death", "rows lost", "of the last pass"])
    write_json("bench-volumes", {"machine": m, "rounds": rounds, "standby": standby})
    if standby["lost_of_last_pass"] or any(r["lost"] for r in rounds.get("meshctl volume move", [])):
        sys.exit("committed rows were lost")


if __name__ == "__main__":
    write(sys.argv[1], float(sys.argv[2])) if len(sys.argv) > 1 else main()
