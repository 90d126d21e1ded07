#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""gRPC between tasks with mesh.http.internal, beside the plain virtual IP, two HAProxy sidecars, and Traefik as a central hop.

    caller on n2 ─┬─ n2's proxy ───────────────────────────────┐
                  ├─ a port without the label ─────────────────┼──► the four tasks of "api", on n1 and n3
                  ├─ HAProxy in the caller, and in each task ──┤
                  └─ Traefik on n1 ────────────────────────────┘

  CPU a call    of the client, the servers, the proxies, the caller's daemon and the kernel's thread for packets, with one call at a time.
                Client, servers and proxies share one CPU, and the kernel's work for a packet counts as the time of one of them. What a
                path adds is the difference to the plain virtual IP, which gets a channel for each task
  spread        the calls of one channel
  a slow task   RATE calls a second, which take 10 ms, and 100 ms at one task. By load is least-connections, leastconn and leasttime
  lost calls    unary calls and streams through each kind of change. Each path has its own service, so that none holds the other's tasks up
  connections   to a service without the label, beside the build OTHER: inner_plain.py

PLANES ("ebpf nft"), ROUNDS (7), CALLS (600) of a path in a round, MEASURE_S (4) of a latency, SETTLE_S (20) before ours by load;
TRAEFIK is the path of that program. WORD picks among "cpu slow lost connections", and CHANGES picks the changes that have its text in their name.
GUEST=0 measures the time of connections, without qemu.
"""
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
import inner_plain  # noqa: E402
from figures import cpu_ns, installed, machine, spread, table, write_json  # noqa: E402
from grpc_lab import NETWORK, OTHER_PORT, PORT, TASKS, Channel, Json, Services, Tally, host_of, pid_of, spawn_in  # noqa: E402
from meshlab import BUILD, ROOT, Lab, wait_for  # noqa: E402
from programs import CPU, softirq_threads  # noqa: E402

PLANES = os.environ.get("PLANES", "ebpf nft").split()
WORDS = (os.environ.get("WORD") or "cpu slow lost connections").split()
ROUNDS, CALLS = int(os.environ.get("ROUNDS", "7")), int(os.environ.get("CALLS", "600"))
MEASURE_S, SETTLE_S = float(os.environ.get("MEASURE_S", "4")), float(os.environ.get("SETTLE_S", "20"))
TRAEFIK = os.environ.get("TRAEFIK", "traefik")
OURS, PLAIN, SIDECARS, HOP = "meshd", "plain virtual IP", "two sidecars", "Traefik"
CALLER, DRAINED = 2, 3  # nodes
TURN = 75  # calls
REST_S = 0.06  # after a turn; the daemon counts requests up to 50 ms late
RATE, FAST_MS = 200, 10
GRACE_S = 2
SIDECAR_PORT = 15006
IN_TURN, BY_LOAD, OWN_SERVICE = 15001, 15002, 15003  # ports of the caller's sidecar and of Traefik
SIDECAR = """global
    nbthread 1
    maxconn 1000
defaults
    mode http
    timeout connect 2s
    timeout client 10m
    timeout server 10m
    http-reuse always
"""


@dataclass
class Way:
    """Where a path's client dials, and the processes that only this path has."""
    address: str
    port: int
    by_load_port: int
    proxies: list[int]


def traefik_labels(**ports_by_strategy: int) -> Json:
    labels = {"traefik.enable": "true", "traefik.swarm.network": NETWORK}
    for strategy, port in ports_by_strategy.items():
        router, balancer = f"traefik.http.routers.p{port}", f"traefik.http.services.p{port}.loadbalancer"
        labels |= {f"{router}.rule": "PathPrefix(`/`)", f"{router}.entrypoints": f"p{port}", f"{router}.service": f"p{port}",
                   f"{balancer}.server.port": str(OTHER_PORT), f"{balancer}.server.scheme": "h2c", f"{balancer}.strategy": strategy}
    return labels


class Site:
    """A lab with the service "api", its caller, and the ways between them."""

    def __init__(self, lab: Lab, folder: Path, with_traefik: bool) -> None:
        self.lab, self.folder, self.services = lab, folder, Services(lab)
        self.serve("api", {"mesh.http.internal": str(PORT), **traefik_labels(wrr=IN_TURN, leasttime=BY_LOAD)})
        self.caller = self.services.caller(CALLER)
        self.services.settle()
        lab.wait_in_force()
        vip = self.services.vip("api")
        self.ways = {PLAIN: Way(vip, OTHER_PORT, OTHER_PORT, []), OURS: Way(vip, PORT, PORT, self.own_proxies()), SIDECARS: self.add_sidecars()}
        if with_traefik:
            self.ways[HOP] = self.add_traefik()

    def serve(self, name: str, labels: Json) -> None:
        self.services.serve(name, labels, GRACE_S, f"!=n{CALLER}")

    def own_proxies(self) -> list[int]:
        """The processes that work in the nodes' directories of the front door."""
        def found() -> list[int]:
            links = subprocess.run(["find", *map(str, Path("/proc").glob("[0-9]*/cwd")), "-maxdepth", "0", "-lname", f"/run/mesh/{self.lab.name}/n*/door"],
                                   capture_output=True, text=True).stdout
            return [int(link.split("/")[2]) for link in links.split()]
        return list(wait_for(found, 20, "the nodes' proxies"))

    def sidecar(self, task: Json, sections: str) -> int:
        config = self.folder / f"{task['ID']}.cfg"
        config.write_text(SIDECAR + sections)
        pid = spawn_in(self.lab, task, "haproxy", "-db", "-f", str(config), stderr=subprocess.DEVNULL).pid
        wait_for(lambda: "haproxy" in self.lab.inside(task, "ss", "-Hltp").stdout, 20, "a sidecar to listen")
        return pid

    def add_sidecars(self) -> Way:
        """They have no TLS, rules or log, and their files have the tasks' addresses."""
        def listen(port: int, balance: str, servers: list[str]) -> str:
            return f"listen p{port}\n bind :{port} proto h2\n balance {balance}\n" + "".join(f" server s{i} {s} proto h2\n" for i, s in enumerate(servers))
        tasks = self.services.tasks()
        others = [f"{a['Addresses'][0].split('/')[0]}:{SIDECAR_PORT}" for t in tasks for a in t["NetworksAttachments"] if a["Network"]["Spec"]["Name"] == NETWORK]
        pids = [self.sidecar(t, listen(SIDECAR_PORT, "roundrobin", [f"127.0.0.1:{OTHER_PORT}"])) for t in tasks]
        pids.append(self.sidecar(self.caller, listen(IN_TURN, "roundrobin", others) + listen(BY_LOAD, "leastconn", others)))
        return Way("127.0.0.1", IN_TURN, BY_LOAD, pids)

    def add_traefik(self) -> Way:
        """It has one thread of Go, as the other proxies have one."""
        program = os.path.realpath(str(shutil.which(TRAEFIK)))
        self.services.create("traefik", 1, "==n1", {"Env": ["GOMAXPROCS=1"], "Command": [
            program, "--global.checknewversion=false", "--global.sendanonymoususage=false", "--providers.swarm.exposedbydefault=false",
            *(f"--entrypoints.p{port}.address=:{port}" for port in (IN_TURN, BY_LOAD, OWN_SERVICE))]},
            [program, "/var/run/docker.sock", *filter(os.path.exists, ("/lib", "/lib64"))])
        task, = self.lab.wait_running("traefik", 1)
        return Way(self.services.vip("traefik"), IN_TURN, BY_LOAD, [pid_of(task)])

    def channel(self, address: str, port: int, reaches: int, channels: int = 1) -> Channel:
        c = Channel(self.lab, self.caller, address, port, channels)
        c.wait_reaches(reaches)
        return c


def whole(tally: Tally) -> Tally:
    if tally.failed:
        raise RuntimeError(f"{len(tally.failed)} calls have failed: {sorted(set(tally.failed))}")
    return tally


# ---- CPU a call ----

def pin(pids: list[int], cpus: set[int]) -> None:
    for pid in pids:
        subprocess.run(["taskset", "-a", "-p", "-c", ",".join(map(str, cpus)), str(pid)], capture_output=True)


def turn_ns(c: Channel, shared: list[int], proxies: list[int]) -> Counter[str]:
    def clocks() -> Counter[str]:
        return Counter({"all": cpu_ns([c.process.pid, *shared, *proxies]), "proxies": cpu_ns(proxies)})
    before = clocks()
    whole(c.calls(TURN))
    time.sleep(REST_S)
    return clocks() - before


def cpu_round(site: Site, channels: dict[str, Channel], shared: list[int]) -> Json:
    """A machine's speed changes within seconds, so the paths take short turns."""
    ns: dict[str, Counter[str]] = {name: Counter() for name in channels}
    turns = max(CALLS // TURN, 1)
    for turn in range(turns):
        for name, c in list(channels.items())[::-1 if turn % 2 else 1]:
            ns[name] += turn_ns(c, shared, site.ways[name].proxies)
    return {name: {what: used[what] / 1000 / turns / TURN for what in ("all", "proxies")} for name, used in ns.items()}


def measure_cpu(site: Site) -> Json:
    channels = {name: site.channel(way.address, way.port, TASKS, TASKS if name == PLAIN else 1) for name, way in site.ways.items()}
    servers = [pid_of(t) for t in site.services.tasks()]
    pinned = [*servers, *(c.process.pid for c in channels.values()), *(pid for way in site.ways.values() for pid in way.proxies)]
    pin(pinned, {CPU})
    for c in channels.values():
        c.calls(CALLS // 5)
    rounds = [cpu_round(site, channels, [*servers, site.lab.pid(CALLER), *softirq_threads()]) for _ in range(ROUNDS)]
    pin(pinned, os.sched_getaffinity(0))
    for c in channels.values():
        c.close()
    return {name: {what: [r[name][what] for r in rounds] for what in ("all", "proxies")} for name in channels}


# ---- which task gets a call ----

def measure_spread(site: Site) -> Json:
    """Calls overlap here. Returns the calls of each task."""
    figures = {}
    for name, way in site.ways.items():
        c = site.channel(way.address, way.port, 1 if name == PLAIN else TASKS)
        c.start(RATE, FAST_MS)
        c.more(max(int(RATE * MEASURE_S / 2), TASKS))
        figures[name] = sorted(whole(c.stop()).hosts.values(), reverse=True)
        c.close()
    return figures


def with_slow_task(site: Site, name: str, port: int, settle_s: float, seconds: float) -> Json:
    slow = host_of(site.services.tasks()[0])
    c = site.channel(site.ways[name].address, port, 1 if port == BY_LOAD else TASKS)
    for s in settle_s, seconds:
        c.start(RATE, FAST_MS, slow)
        c.more(max(int(RATE * s), TASKS))
        tally = whole(c.stop())
    c.close()
    return {"p99_ms": sorted(tally.ms)[len(tally.ms) * 99 // 100], "share": tally.hosts[slow] / len(tally.ms)}


def measure_slow(site: Site) -> Json:
    """The peers keep no weights that would need time."""
    balancing = {name: way for name, way in site.ways.items() if name != PLAIN}
    figures = {name: {"in turn": with_slow_task(site, name, way.port, 0, MEASURE_S / 4)} for name, way in balancing.items()}
    site.services.change(lambda spec: spec["Labels"].update({"mesh.balance": "least-connections"}))
    site.lab.wait_in_force()
    for name, way in balancing.items():
        figures[name]["by load"] = with_slow_task(site, name, way.by_load_port, SETTLE_S if name == OURS else SETTLE_S / 20, MEASURE_S)
    site.services.change(lambda spec: spec["Labels"].pop("mesh.balance"))
    return figures


# ---- lost calls ----

def measure_losses(site: Site) -> Json:
    """The sidecars are left out, because they do not follow the tasks."""
    services = site.services
    site.lab.end_processes()
    site.serve("plain", {})
    places = {PLAIN: (services.vip("plain"), PORT, 1), OURS: (services.vip("api"), PORT, TASKS)}
    if HOP in site.ways:
        site.serve("behind", traefik_labels(wrr=OWN_SERVICE))
        places[HOP] = site.ways[HOP].address, OWN_SERVICE, TASKS
    services.settle()
    channels = {name: site.channel(*place) for name, place in places.items()}

    def restart() -> None:
        """The next daemon has to change the proxy that it finds."""
        services.restart(CALLER, lambda: channels[OURS].more(TASKS))
        services.scale(TASKS + 1, TASKS)

    changes: dict[str, Callable[[], None]] = {
        "update, start-first": lambda: services.update("start-first"), "update, stop-first": lambda: services.update("stop-first"),
        "scale out and in": lambda: services.scale(TASKS + 2, TASKS), "restarted daemon": restart, "drain": lambda: services.drain(DRAINED)}
    figures: Json = {}
    for what in [what for what in changes if os.environ.get("CHANGES", "") in what]:
        for c in channels.values():
            c.start(RATE / 4, 5 * FAST_MS, streams=True)
        changes[what]()
        channels[OURS].more(max(int(RATE * MEASURE_S / 16), TASKS))
        for name, c in channels.items():
            tally = c.stop()
            figures.setdefault(what, {})[name] = {"sent": len(tally.ms), "failed": len(tally.failed), "errors": sorted(set(tally.failed))}
    return figures


def measure(figures: Json, with_traefik: bool, steps: list[tuple[str, str, Callable[[Site], Json]]]) -> None:
    """A step has its word, its key among a plane's figures, and its function."""
    steps = [step for step in steps if step[0] in WORDS]
    for plane in PLANES if steps else ():
        with tempfile.TemporaryDirectory() as folder, Lab("b", plane=plane) as lab:
            site = Site(lab, Path(folder), with_traefik)
            for _, key, step in steps:
                print(f"{plane}: {key} ...", file=sys.stderr, flush=True)
                figures.setdefault(plane, {})[key] = step(site)


@contextlib.contextmanager
def connections_measured(figures: Json) -> Iterator[None]:
    """A guest needs minutes, and counts instructions whatever else runs. So it has one CPU while the block runs."""
    if "connections" not in WORDS:
        yield
    elif os.environ.get("GUEST") == "0" or not installed("qemu-system-x86_64", "cpio", "depmod"):
        yield
        figures.update(unit="time", planes=inner_plain.measure(PLANES))
    else:
        with subprocess.Popen([f"{ROOT}/tests/vm/boot.sh", "-i", BUILD, f"{ROOT}/bench/inner.sh", "3600"],
                              env={**os.environ, "VM_OTHER": inner_plain.OTHER, "VM_PLANES": " ".join(PLANES)}) as guest:
            try:
                yield
            except BaseException:
                guest.terminate()
                raise
        if guest.returncode:
            print(f"connections are left out: the guest has ended with {guest.returncode}")
        else:
            figures.update(unit="instructions", planes=json.loads(Path(BUILD, "vm/inner-plain.json").read_text()))


# ---- results ----

def added(cpu: Json, name: str, what: str) -> list[float]:
    return [us - plain for us, plain in zip(cpu[name][what], cpu[PLAIN][what])]


def ratios(ours: list[float], other: list[float]) -> list[float]:
    return [a / b for a, b in zip(ours, other)]


def over_share(calls: list[int]) -> str:
    return f"{max(calls) * TASKS / sum(calls) * 100 - 100:.1f} %"


def report(plane: str, f: Json) -> None:
    if cpu := f.get("cpu_us"):
        print()
        table([[name, *(f"{statistics.median(us):.0f} us" for us in (cpu[name]["all"], added(cpu, name, "all"), cpu[name]["proxies"])),
                *(spread(ratios(added(cpu, OURS, what), added(cpu, name, what))) if name in (SIDECARS, HOP) else "" for what in ("all", "proxies"))]
               for name in cpu], [f"{plane}: CPU a call", "in all", "added", "in the proxies", "ours of that: added", "in the proxies"])
    if "slow" in f:
        print()
        table([[name, " ".join(map(str, calls)), over_share(calls)] for name, calls in f["spread"].items()],
              [f"{plane}: one channel", "calls of the tasks", "the busiest, over its share"])
        print()
        table([[name, *(cell for one in by.values() for cell in (f"{one['p99_ms']:.0f} ms", f"{one['share'] * 100:.1f} %"))] for name, by in f["slow"].items()],
              [f"{plane}: a slow task", "in turn: p99", "its calls", "by load: p99", "its calls"])
    if "calls" in f:
        print()
        table([[what, *(f"{one['failed']} of {one['sent']}" for one in by.values())] for what, by in f["calls"].items()],
              [f"{plane}: lost calls", *next(iter(f["calls"].values()))])


def summary(figures: Json, connections: Json) -> None:
    """Prints the figures as a table in Markdown. A cell has a figure for each driver."""
    names = [OURS, PLAIN, SIDECARS, HOP]

    def row(what: str, key: str, cell: Callable[[Json, str], str], aim: str = "", of: tuple[str, ...] = tuple(names)) -> None:
        planes = [f[key] for f in figures.values() if key in f]
        if planes:
            measured = next(iter(planes[0].values())) if key == "calls" else planes[0]
            print("|", " | ".join([what, *("; ".join(cell(f, name) for f in planes) if name in of and name in measured else "" for name in names), aim]), "|")

    def median_ratio(what: str) -> Callable[[Json, str], str]:
        return lambda cpu, name: f"{statistics.median(ratios(added(cpu, OURS, what), added(cpu, name, what))):.2f}"

    print(f"\n| what, for {'; '.join(PLANES)} | {' | '.join(names)} | aim |\n|---|---|---|---|---|---|")
    row("CPU time of a call, in us", "cpu_us", lambda cpu, name: f"{statistics.median(cpu[name]['all']):.0f}")
    row("what the path adds, in us", "cpu_us", lambda cpu, name: f"{statistics.median(added(cpu, name, 'all')):.0f}", of=(OURS, SIDECARS, HOP))
    row("what meshd adds, of that", "cpu_us", median_ratio("all"), of=(SIDECARS, HOP))
    row("the same in the proxies' own processes", "cpu_us", median_ratio("proxies"), of=(SIDECARS, HOP))
    row("calls of one channel: the busiest of four tasks, over its share", "spread", lambda calls, name: over_share(calls[name]), "2 %")
    row("one task is ten times slower: p99 by load, of round robin's", "slow",
        lambda slow, name: f"{slow[name]['by load']['p99_ms'] / slow[name]['in turn']['p99_ms']:.2f}", "0.33")
    row("calls lost by updates, scaling, a drain and a restarted daemon", "calls",
        lambda calls, name: " of ".join(str(sum(by[name][n] for by in calls.values())) for n in ("failed", "sent")), "0")
    for where in (inner_plain.ALONE, inner_plain.BESIDE) if connections else ():
        cell = "; ".join(f"{statistics.median(ratios(f[where]['this'], f[where]['other'])):.3f}" for f in connections["planes"].values())
        print(f"| {connections['unit']} for a connection, of the other build's: {where} | {cell} | | | | 1.01 |")


def main() -> None:
    if not installed("haproxy"):
        sys.exit("bench-inner needs haproxy: `make deps` installs it")
    with_traefik = installed(TRAEFIK)
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}", flush=True)
    figures: Json = {}
    connections: Json = {}
    measure(figures, with_traefik, [("cpu", "cpu_us", measure_cpu)])
    with connections_measured(connections):
        measure(figures, with_traefik, [("slow", "spread", measure_spread), ("slow", "slow", measure_slow), ("lost", "calls", measure_losses)])
        for plane, f in figures.items():
            report(plane, f)
        sys.stdout.flush()
    summary(figures, connections)
    write_json("bench-inner", {"machine": m, "figures": figures, "connections": connections})


if __name__ == "__main__":
    main()
