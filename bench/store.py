#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes to the cluster's store beside etcd: how many, how late, and how long none succeeds when the leader goes.

Three managers, and three members of etcd in the same network namespaces with their data on the same disk. Both speak TLS
among themselves and sync each write; clients use a unix socket. bench/writes keeps a number of writes outstanding: a
config of 255 bytes made through the API, a key of 255 bytes put. Rounds of all rows are interleaved.

An outage is the latest answer to one writer at another manager while the leader is killed, stopped, cut off or restarted.

  store.py [writes] [failover] [snapshots] [crowded]      the first three by default; LONG=1: 30 outages of each kind, about a quarter of an hour for all

"crowded" is failover without etcd, while the store has TASKS tasks (100000). A run of writes takes MS (1500) milliseconds.
SNAPSHOT_INTERVAL sets the cluster's --snapshot-interval for "snapshots". Without etcd on this machine its columns stay empty.
"""
import contextlib
import glob
import http.client
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import BUILD, SLOW, Lab, UnixHTTP, until  # noqa: E402

LONG = bool(os.environ.get("LONG"))
ROUNDS = int(os.environ.get("ROUNDS", "5"))
OUTAGES = int(os.environ.get("OUTAGES", "30" if LONG else "5"))
MS = int(os.environ.get("MS", "1500"))
TASKS = int(os.environ.get("TASKS", "100000"))
SNAPSHOT_INTERVAL = int(os.environ.get("SNAPSHOT_INTERVAL", "0"))
BYTES = 255
OUTSTANDING = (1, 16, 64)
ETCD_OUTAGES = 3
FAILOVER_MINUTES = float(os.environ.get("FAILOVER_MINUTES", "9"))
EVENTS = ("killed", "stopped", "cut off", "restarted", "left alone")  # the last: what the machine does to a writer by itself


class Writes:
    """A run of bench/writes; result() waits for its end."""
    number = 0

    def __init__(self, kind, socket, outstanding=1, ms=MS, size=BYTES):
        Writes.number += 1
        self.p = subprocess.Popen([os.path.abspath(os.path.join(BUILD, "bench/writes")), kind, os.path.basename(socket), str(outstanding), str(ms), str(size),
                                   "k" if kind == "etcd" else f"w{Writes.number}"], stdout=subprocess.PIPE, text=True, cwd=os.path.dirname(socket))

    def catches_sigterm(self):
        with open(f"/proc/{self.p.pid}/status") as f:
            return int(re.search(r"SigCgt:\t(\w+)", f.read())[1], 16) >> signal.SIGTERM - 1 & 1

    def result(self):
        out = self.p.communicate()[0]
        if self.p.returncode:
            raise RuntimeError("bench/writes failed")
        return json.loads(out)


def cpu_seconds(pid):
    return time.clock_gettime(~pid << 3 | 2)  # the clock of clock_getcpuclockid(3)


class Meshd:
    """The managers of a lab."""
    kind = "config"

    def __init__(self, lab):
        self.lab = lab

    def members(self):
        return list(range(len(self.lab.members)))

    def socket(self, k):
        return self.lab.members[k].sock

    def pid(self, k):
        return self.lab.members[k].pid()

    def leader(self):
        def look():
            for n in self.lab.members[0].call("GET", "/nodes"):
                if n.get("ManagerStatus", {}).get("Leader"):
                    return n
            return None
        return int(until(look, 30, "a leader")["Description"]["Hostname"][1:]) - 1

    def whole(self):
        """Every manager answers, so it has found the leader again, and says that all are there."""
        return all(n.get("ManagerStatus", {}).get("Reachability") == "reachable" and n["Status"]["State"] == "ready"
                   for asked in self.lab.members for n in asked.call("GET", "/nodes"))

    def verb(self, verb, k):
        self.lab.verb(verb, k + 1)


class Etcd:
    """As many members of etcd in the namespaces of the same lab, at its defaults."""
    kind = "etcd"

    def __init__(self, lab):
        self.lab = lab
        self.dir = f"/var/lib/mesh/{lab.name}/etcd"
        self.procs = {}

    def __enter__(self):
        for k in self.members():
            os.makedirs(f"{self.dir}/n{k}", mode=0o700)
            self.start(k)
        until(self.whole, 30, "etcd")
        return self

    def __exit__(self, *_):
        for p in self.procs.values():
            p.kill()
            p.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def start(self, k):
        at = [f"https://{n.address}:2380" for n in self.lab.members]
        argv = ["nsenter", f"--net=/run/netns/{self.lab.members[k].netns}", "etcd", "--name", f"n{k}", "--data-dir", "data", "--peer-auto-tls",
                "--listen-peer-urls", at[k], "--initial-advertise-peer-urls", at[k], "--listen-client-urls", "unix://client:1",
                "--advertise-client-urls", f"http://{self.lab.members[k].address}:2379",
                "--initial-cluster", ",".join(f"n{i}={url}" for i, url in enumerate(at))]
        if os.path.exists(self.socket(k)):  # a member that was killed leaves it
            os.unlink(self.socket(k))
        with open(f"{self.dir}/n{k}/log", "a") as log:
            self.procs[k] = subprocess.Popen(argv, cwd=f"{self.dir}/n{k}", stdout=log, stderr=log, start_new_session=True)

    def members(self):
        return list(range(len(self.lab.members)))

    def socket(self, k):
        return f"{self.dir}/n{k}/client:1"

    def pid(self, k):
        return self.procs[k].pid

    def metric(self, k, name):
        conn = UnixHTTP(self.socket(k), 120 * SLOW)
        try:
            conn.request("GET", "/metrics")
            return float(re.search(rf"^{name} (\S+)$", conn.getresponse().read().decode(), re.M).group(1))
        except (OSError, http.client.HTTPException, AttributeError):
            return 0
        finally:
            conn.close()

    def leader(self):
        return until(lambda: [k for k in self.members() if self.metric(k, "etcd_server_is_leader")], 30, "a leader of etcd")[0]

    def whole(self):
        return all(self.metric(k, "etcd_server_has_leader") for k in self.members())

    def verb(self, verb, k):
        if verb in ("cut", "heal"):
            self.lab.verb(verb, k + 1)
        elif verb == "start":
            self.start(k)
        else:
            self.procs[k].send_signal(signal.SIGKILL if verb == "kill" else signal.SIGTERM)
            self.procs[k].wait()


# ---- writes a second ----

def measure(system, outstanding, follower, kind=None):
    leader = system.leader()
    at = next(k for k in system.members() if (k != leader) == follower)
    before = sum(cpu_seconds(system.pid(k)) for k in system.members())
    w = Writes(kind or system.kind, system.socket(at), outstanding)
    line = w.p.stdout.readline()  # printed before what was made is removed
    used = sum(cpu_seconds(system.pid(k)) for k in system.members()) - before
    w.p.communicate()
    if w.p.returncode or not line:
        raise RuntimeError("bench/writes failed")
    r = json.loads(line)
    return {**r, "rate": r["writes"] / r["seconds"], "cpu_us": used * 1e6 / max(1, r["writes"])}


def writes(lab, etcd):
    meshd, rows = Meshd(lab), {}
    plan = [(n, f) for f in (False, True) for n in OUTSTANDING]
    for i in range(ROUNDS + 1):
        for n, follower in plan:
            ours, peer = measure(meshd, n, follower), etcd and measure(etcd, n, follower)
            if i:  # the first round is warm-up
                rows.setdefault(f"{n} outstanding, through {'a follower' if follower else 'the leader'}", []).append((ours, peer))
        service = measure(meshd, 64, True, "service")
        if i:
            rows.setdefault("services made, 64 outstanding, through a follower", []).append((service, None))
    return rows


def med(runs, key):
    return statistics.median(r[key] for r in runs)


def show_writes(rows):
    out, figures = [], {}
    for name, pairs in rows.items():
        ours, peer = [o for o, _ in pairs], [p for _, p in pairs if p]
        cells = [name]
        for runs in (ours, peer):
            cells += [f"{med(runs, 'rate'):.0f}", f"{med(runs, 'p50_ms'):.2f}", f"{med(runs, 'p99_ms'):.1f}", f"{med(runs, 'cpu_us'):.0f}"] if runs else ["-"] * 4
        ratios = {k: statistics.median(o[k] / p[k] for o, p in pairs) for k in ("rate", "p50_ms", "p99_ms", "cpu_us")} if peer else {}
        cells += [f"{ratios[k]:.2f}" if ratios else "-" for k in ("rate", "p50_ms", "cpu_us")]
        out.append(cells)
        figures[name] = {"meshd": ours, "etcd": peer, "ratios": ratios}
    table(out, ["", "meshd/s", "p50 ms", "p99", "CPU us", "etcd/s", "p50 ms", "p99", "CPU us", "ratio /s", "p50", "CPU"])
    return figures


# ---- the leader goes ----

def go(system, event, leader, pid):
    if event == "killed":
        system.verb("kill", leader)
    elif event == "stopped":
        os.kill(pid, signal.SIGSTOP)
    elif event == "cut off":
        system.verb("cut", leader)
    elif event == "restarted":
        system.verb("stop", leader)
        system.verb("start", leader)


def come_back(system, event, leader, pid):
    if event == "killed":
        system.verb("start", leader)
    elif event == "stopped":
        os.kill(pid, signal.SIGCONT)
    elif event == "cut off":
        system.verb("heal", leader)
    until(system.whole, 60, "all members", 0.05)


def outage(system, event):
    """ms without an answer at another member. The writer ends half a second after the event, or with the answer that it waits for then."""
    leader = system.leader()
    pid = system.pid(leader)
    w = Writes(system.kind, system.socket(next(k for k in system.members() if k != leader)), 1, 30000)
    try:
        until(w.catches_sigterm, 30, "the writer to start")
        time.sleep(0.3)
        go(system, event, leader, pid)
        time.sleep(0.5)
        w.p.terminate()
        return json.loads(w.p.stdout.readline())["max_ms"]  # printed before what was made is removed
    finally:
        come_back(system, event, leader, pid)
        w.p.communicate()


def failover(lab, etcd=None):
    """One that fails is told and left out. None begins when the time is over; the table says how many there were."""
    out = {e: {"meshd": [], "etcd": []} for e in EVENTS}
    end = time.monotonic() + 60 * FAILOVER_MINUTES
    for i in range(OUTAGES):
        for event in EVENTS:
            for system in (Meshd(lab), etcd) if etcd and i < ETCD_OUTAGES else (Meshd(lab),):
                if time.monotonic() > end:
                    return out
                try:
                    out[event]["meshd" if isinstance(system, Meshd) else "etcd"].append(outage(system, event))
                except (AssertionError, RuntimeError, OSError, ValueError) as e:
                    print(f"{system.kind}, {event}: {e}", file=sys.stderr)
        if LONG:
            print(f"{i + 1} of {OUTAGES}, {(end - time.monotonic()) / 60:.1f} min are left", file=sys.stderr)
    return out


def show_failover(out):
    def cells(v):
        v = sorted(v)
        return [f"{statistics.median(v):.0f}", f"{v[min(len(v) - 1, int(len(v) * 0.99))]:.0f}", str(len(v))] if v else ["-", "-", "0"]
    table([[f"the leader is {event}", *cells(r["meshd"]), *cells(r["etcd"])] for event, r in out.items()],
          ["ms without an answer", "meshd p50", "p99", "of", "etcd p50", "p99", "of"])
    return out


# ---- snapshots ----

def longest_cpu_ms(node, kind):
    """The longest work of a kind on the daemon's loop since its start, without what else the machine did."""
    found = re.search(rf'mesh_loop_longest_cpu_seconds{{what="{kind}"}} (\S+)', node.call("GET", "/metrics"))
    return float(found.group(1)) * 1000 if found else 0


def fill(lab):
    """Makes many tasks that wait for a node; returns the leader."""
    leader = lab.members[Meshd(lab).leader()]
    leader.call("POST", "/services/create", {
        "Name": "many", "Mode": {"Replicated": {"Replicas": TASKS}},
        "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}, "Placement": {"Constraints": ["node.labels.none==there"]}}})
    count = re.compile(r'mesh_objects{kind="task"} (\d+)')
    until(lambda: int(count.search(leader.call("GET", "/metrics")).group(1)) >= TASKS, 600, "the tasks", 0.5)
    time.sleep(2)
    return leader


def snapshots(lab, leader):
    """One writer beside 64 others, whose writes bring snapshots, with many tasks in the store."""
    files, seen, runs = f"/var/lib/mesh/{lab.name}/{leader.name}/raft/snap-*.snap", set(), []
    if SNAPSHOT_INTERVAL:
        swarm = leader.call("GET", "/swarm")
        swarm["Spec"]["Raft"]["SnapshotInterval"] = SNAPSHOT_INTERVAL
        leader.call("POST", f"/swarm/update?version={swarm['Version']['Index']}", swarm["Spec"])
    for _ in range(20):
        many, one = Writes("config", leader.sock, 64, 2 * MS, 2000), Writes("config", leader.sock, 1, 2 * MS)
        while many.p.poll() is None:
            seen.update(os.path.basename(f) for f in glob.glob(files))
            time.sleep(0.05)
        many.result()
        runs.append(one.result())
        if len(seen) > 3:
            break
    return {"tasks": TASKS, "snapshots": len(seen), "loop_ms": longest_cpu_ms(leader, "snapshot"), "one_writer": runs}


def main():
    parts = sys.argv[1:] or ["writes", "failover", "snapshots"]
    figures, loads = {}, [os.getloadavg()[0]]
    with Lab("b", managers=3) as lab:
        if {"writes", "failover"} & set(parts):
            with Etcd(lab) if installed("etcd") else contextlib.nullcontext() as etcd:
                if "writes" in parts:
                    figures["writes"] = writes(lab, etcd)
                if "failover" in parts:
                    figures["failover"] = failover(lab, etcd)
        leader = fill(lab) if {"snapshots", "crowded"} & set(parts) else None
        if "snapshots" in parts:
            figures["snapshots"] = snapshots(lab, leader)
        if "crowded" in parts:
            figures["crowded"] = failover(lab)
    m = machine()
    loads.append(m["load"])
    print(f"{m['cpu']}, {m['cores']} CPUs, Linux {m['kernel']}, load {loads[0]:.1f} before and {loads[1]:.1f} after\n")
    if "writes" in figures:
        figures["writes"] = show_writes(figures["writes"])
        print()
    for part in {"failover", "crowded"} & set(figures):
        if part == "crowded":
            print(f"with {TASKS} tasks:")
        show_failover(figures[part])
        print()
    if "snapshots" in figures:
        s = figures["snapshots"]
        print(f"{s['tasks']} tasks, {s['snapshots']} snapshots: each takes at most {s['loop_ms']:.1f} ms of the loop's CPU time at once; one writer beside "
              f"64 others waits {med(s['one_writer'], 'p50_ms'):.1f} ms (p50), {max(r['max_ms'] for r in s['one_writer']):.0f} ms at most")
    write_json("bench-store", {"machine": m, "load_before": loads[0], "figures": figures})


if __name__ == "__main__":
    main()
