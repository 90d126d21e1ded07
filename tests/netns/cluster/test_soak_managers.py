# SPDX-License-Identifier: GPL-2.0-or-later
"""Managers fail in every way while clients read and write through all of them and requests run through the mesh. One round in make
check-wide, many with `make soak`, which also takes five managers.

Each client changes labels of configs. A change names the version that it was made from, so each register has a total order of
versions. check_history tests the clients' history against it: the registers must be linearizable. No request through the mesh may fail.
"""
import collections
import http.client
import os
import random
import signal
import subprocess
import threading
import time

import pytest

from meshlab import CC, IMAGE, MESHD, SLOW, SUPPORT, wait_for
from test_managers import assert_kept, leader, reachable

pytestmark = pytest.mark.any_plane

SECONDS = float(os.environ.get("SOAK_SECONDS", "0"))
SEED = int(os.environ.get("SOAK_SEED") or random.randrange(1 << 30))
REGISTERS = 3
FOREVER = float("inf")

# begin, end: seconds; end is FOREVER if it is unknown whether a write took effect.
# version: that was read, or that a write was made from. value: that was read or written.
Op = collections.namedtuple("Op", "client begin end register write ok version value")


def check_history(ops):
    """Why the history of one register is not linearizable, or None. The last reads must have begun after all writes ended."""
    value, version = {}, {}
    for o in ops:
        if not o.write:
            if value.setdefault(o.version, o.value) != o.value:
                return f"version {o.version} is {value[o.version]} and {o.value}"
            if version.setdefault(o.value, o.version) != o.version:
                return f"{o.value} is version {version[o.value]} and {o.version}"
    before = dict(zip(sorted(value)[1:], sorted(value)))
    placed = []
    for o in ops:
        at = version.get(o.value)
        if o.write and o.ok and at is None:
            return f"acknowledged and lost: {o}"
        if o.write and at is not None and not o.ok and o.end != FOREVER:
            return f"refused, and it took effect: {o}"
        if o.write and at is not None and before.get(at) != o.version:
            return f"something between {o.version} and {at} was overwritten unseen: {o}"
        if at is not None:
            placed.append((o, at))
    ended, latest = sorted(((o.end, at, o) for o, at in placed), key=lambda x: x[:2]), (0, None)
    for o, at in sorted(placed, key=lambda x: x[0].begin):
        while ended and ended[0][0] < o.begin:
            _, v, other = ended.pop(0)
            latest = max(latest, (v, other), key=lambda x: x[0])
        if at < latest[0] or (o.write and at == latest[0]):
            return f"{o} is of version {at}, though before it began this had ended: {latest[1]}"
    return None


def test_the_check_sees_errors():
    op = lambda begin, end, write, version, value, ok=True: Op(0, begin, end, 0, write, ok, version, value)
    good = [op(0, 1, False, 5, "a"), op(1, 3, True, 5, "b"), op(2, 4, False, 5, "a"), op(2, 4, False, 7, "b"), op(5, 6, False, 7, "b")]
    assert not check_history(good)
    assert not check_history(good + [op(5, FOREVER, True, 7, "c", ok=False)])
    assert "had ended" in check_history(good + [op(5, 6, False, 5, "a")]), "a stale read"
    assert "lost" in check_history(good + [op(5, 6, True, 7, "c")])
    assert "unseen" in check_history(good + [op(1, 3, True, 5, "c"), op(7, 8, False, 9, "c")]), "two changes of one version"
    assert "refused" in check_history(good + [op(5, 6, True, 7, "c", ok=False), op(7, 8, False, 9, "c")])


class Clients:
    """Two for each manager; each reads a register, and often writes what it has read with another value."""

    def __init__(self, lab, managers):
        self.lab, self.ops, self.ended, self.n = lab, [], False, 0
        self.ids = [lab.raw(1, "POST", "/configs/create", {"Name": f"r{i}", "Data": "eA==", "Labels": {"v": "0"}})[1]["ID"] for i in range(REGISTERS)]
        self.threads = [threading.Thread(target=self.run, args=(c, k)) for c, k in enumerate([*managers, *managers])]
        for t in self.threads:
            t.start()

    def read(self, client, k, register):
        begin = time.monotonic()
        status, said = self.lab.raw(k, "GET", f"/configs/{self.ids[register]}", timeout=20 * SLOW)
        if status != 200:
            return None
        self.ops.append(Op(client, begin, time.monotonic(), register, False, True, said["Version"]["Index"], said["Spec"]["Labels"]["v"]))
        return said

    def write(self, client, k, register, seen, value):
        version, begin, status, said = seen["Version"]["Index"], time.monotonic(), 0, None
        try:
            status, said = self.lab.raw(k, "POST", f"/configs/{self.ids[register]}/update?version={version}",
                                        dict(seen["Spec"], Labels={"v": value}), timeout=20 * SLOW)
        finally:
            known = status == 200 or "out of sequence" in str(said)
            self.ops.append(Op(client, begin, time.monotonic() if known else FOREVER, register, True, status == 200, version, value))

    def run(self, client, k):
        rnd, n = random.Random(client), 0
        while not self.ended:
            n += 1
            try:
                register = rnd.randrange(REGISTERS)
                seen = self.read(client, k, register)
                if seen and rnd.random() < 0.6:
                    self.write(client, k, register, seen, f"{client}-{n}")
                elif not seen:
                    time.sleep(0.05)
            except (OSError, http.client.HTTPException):
                time.sleep(0.05)

    def written(self):
        return sum(o.write and o.ok for o in list(self.ops))

    def end(self, managers):
        self.ended = True
        for t in self.threads:
            t.join()
        for k in managers:
            for register in range(REGISTERS):
                wait_for(lambda: self.read(-1, k, register), 20, f"n{k} to answer")
        for register in range(REGISTERS):
            wrong = check_history([o for o in self.ops if o.register == register])
            assert not wrong, wrong


class Faults:
    """Each begins a fault, waits until a write is acknowledged if a majority is left, ends it, and waits until all are back."""

    def __init__(self, lab, managers, clients, full, rnd):
        self.lab, self.managers, self.clients, self.full, self.rnd = lab, managers, clients, full, rnd

    def writes_go_on(self):
        before, begun = self.clients.written(), time.monotonic()
        wait_for(lambda: self.clients.written() > before + 1, 20, "writes to go on")
        return time.monotonic() - begun

    def rest(self, most=1.5):
        """Long enough to be noticed. A node that is silent for 7 s loses its tasks."""
        time.sleep(self.rnd.uniform(0.2, most))

    def control(self, k, *hooks):
        """Drops what managers and nodes say to each other at node k. The mesh is not affected."""
        for hook in hooks:
            device = "iifname" if hook == "input" else "oifname"
            self.lab.node_exec(k, "nft", f"add table ip fault; add chain ip fault {hook} {{ type filter hook {hook} priority -300; }};"
                               f'add rule ip fault {hook} {device} != "lo" tcp dport 2377 drop; add rule ip fault {hook} {device} != "lo" tcp sport 2377 drop')

    def heal(self, k):
        self.lab.node_exec(k, "nft", "delete table ip fault")

    def killed(self, k):
        self.lab.verb("kill", k)
        self.writes_go_on()
        self.lab.verb("start", k)

    def stopped(self, k):
        os.kill(self.lab.pid(k), signal.SIGSTOP)
        try:
            self.writes_go_on()
            self.rest()
        finally:
            os.kill(self.lab.pid(k), signal.SIGCONT)

    def cut(self, k, *hooks):
        self.control(k, *(hooks or ("input", "output")))
        self.writes_go_on()
        self.rest()
        self.heal(k)

    def hears_nobody(self, k):
        self.cut(k, "input")

    def heard_by_nobody(self, k):
        self.cut(k, "output")

    def full_disk(self, k):
        self.full[k].write_text("")
        self.writes_go_on()
        self.rest()
        self.full[k].unlink()

    def all_restart(self, _):
        self.lab.verb("stop", *self.managers)
        self.lab.verb("start", *self.managers)

    def power_loss(self, _):
        """lazy_disk.c: SIGKILL takes what was not synced."""
        for pid in [self.lab.pid(k) for k in self.managers]:
            os.kill(pid, signal.SIGKILL)
        self.lab.verb("kill", *self.managers)
        self.lab.verb("start", *self.managers)

    ALL = [killed, stopped, cut, hears_nobody, heard_by_nobody, full_disk, all_restart, power_loss]

    def one(self, fault, k):
        begun = time.monotonic()
        fault(self, k)
        took = self.writes_go_on()
        for m in self.managers:
            wait_for(lambda m=m: len(reachable(self.lab, m)) == len(self.managers), 40, f"all managers to be reachable from n{m} after {fault.__name__}")
        print(f"{fault.__name__} n{k}: {time.monotonic() - begun:.1f} s, then a write after {took:.2f} s", flush=True)


@pytest.mark.long
@pytest.mark.parametrize("count", [3, 5] if SECONDS else [3])
def test_soak_managers(fresh_lab, tmp_path, count):
    lib, full = tmp_path / "lazy_disk.so", {k: tmp_path / f"full{k}" for k in range(1, count + 1)}
    subprocess.run([*CC, "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", str(lib), f"{SUPPORT}/lazy_disk.c"], check=True)
    wrapper = tmp_path / "meshd"
    wrapper.write_text(f'#!/bin/sh\nn=$(echo "$*" | sed "s/.*--hostname n\\([0-9]*\\).*/\\1/")\nFULL_DISK={tmp_path}/full$n LD_PRELOAD={lib} exec {MESHD} "$@"\n')
    wrapper.chmod(0o755)
    l = fresh_lab(nodes=count, managers=count, env={"MESHD": str(wrapper)})
    tasks = l.create("--name", "web", "--replicas", str(count), "-p", "8080:8000", IMAGE, n=count)
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in l.nodes])
    clients = Clients(l, l.nodes)
    rnd = random.Random(SEED)
    faults = Faults(l, l.nodes, clients, full, rnd)
    end = time.monotonic() + SECONDS
    try:
        print(f"SOAK_SEED={SEED}")
        for fault in Faults.ALL:
            faults.one(fault, leader(l))
        while time.monotonic() < end:
            faults.one(rnd.choice(Faults.ALL), rnd.choice(l.nodes))
        wait_for(lambda: clients.written() > 50, 20, "a history that is worth checking")
    finally:
        clients.ended = True
    clients.end(l.nodes)
    out = load.stop()
    print(f"{len(clients.ops)} reads and writes, {clients.written()} acknowledged writes, {out['ok']} requests")
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    assert_kept(l, tasks)
