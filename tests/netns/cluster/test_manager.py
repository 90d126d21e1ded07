# SPDX-License-Identifier: GPL-2.0-or-later
"""A manager that is stopped for seconds, large answers, and ten times the usual number of objects."""
import base64
import concurrent.futures
import os
import re
import signal

from meshlab import IMAGE, SLOW, wait_for


def metric(lab, name, k=1):
    """Values of a metric on node k, by labels ("" for none)."""
    status, text = lab.raw(k, "GET", "/metrics")
    assert status == 200
    return {m[1] or "": float(m[2]) for m in re.finditer(rf"^{name}(?:{{(.*)}})? (\S+)$", text.decode(), re.M)}


def test_a_manager_that_stalls_replaces_nothing(lab):
    """The manager is stopped for longer than a node may be silent or a health check may take. Afterwards it first reads
    what has arrived, and replaces nothing."""
    checked = ("--health-cmd", "sleep 0.7", "--health-interval", "100ms", "--health-timeout", "7s", "--health-retries", "1")
    before = lab.create("--name", "calm", "--replicas", "6", *checked, IMAGE, n=6)
    missed = metric(lab, "mesh_loop_missed_seconds_total")[""]
    pid, seen = lab.pid(1), len(lab.log(1))
    os.kill(pid, signal.SIGSTOP)
    try:
        lab.node_exec(1, "sleep", "8")  # the manager is stopped; a node is disconnected after 3.5 s of silence
    finally:
        os.kill(pid, signal.SIGCONT)
    wait_for(lambda: metric(lab, "mesh_loop_missed_seconds_total")[""] > missed + 7, 10, "the manager to notice")
    # Sixty turns of its loop are enough to declare a node disconnected.
    turns = metric(lab, "mesh_loop_turn_seconds_count")[""]
    wait_for(lambda: metric(lab, "mesh_loop_turn_seconds_count")[""] > turns + 60, 20, "the manager to go on")
    assert {t["ID"] for t in lab.tasks("calm")} == {t["ID"] for t in before}
    assert [n["Status"]["State"] for n in lab.get(1, "/nodes")] == ["ready"] * 3
    assert not re.search("node is (silent|down)", lab.log(1)[seen:]) and "did not run for a while" in lab.log(1)[seen:]


def longest_work(lab):
    """CPU seconds of the longest piece of work on the manager's loop. Other programs of the machine do not count."""
    return max(metric(lab, "mesh_loop_longest_cpu_seconds").values())


def together(n, fn):
    with concurrent.futures.ThreadPoolExecutor(n) as pool:
        return [f.result() for f in [pool.submit(fn, i) for i in range(n)]]


def test_long_answers_hold_nobody_up(lab):
    """Forty configs of 900 kB, listed ten times at once: each list is complete, and is written in short pieces."""
    data = base64.b64encode(os.urandom(900_000)).decode()
    for i in range(40):
        assert lab.raw(1, "POST", "/configs/create", {"Name": f"big{i}", "Data": data})[0] == 201
    with open(f"/proc/{lab.pid(1)}/clear_refs", "w") as f:
        f.write("5")  # resets the peak of its resident memory
    peak = lambda: int(re.search(r"VmHWM:\s+(\d+) kB", open(f"/proc/{lab.pid(1)}/status").read())[1]) >> 10
    before, longest = peak(), longest_work(lab)
    sizes = together(10, lambda _: len(lab.run(["curl", "-sS", "--unix-socket", lab.sock(1), "http://d/configs"]).stdout))
    assert sizes[0] > 40 * 1_200_000 and len(set(sizes)) == 1
    assert peak() < before + 64, "a list is not held in memory"
    assert longest_work(lab) <= max(longest, 0.5 * SLOW), metric(lab, "mesh_loop_longest_cpu_seconds")
    # Memory and disk space of removed objects are freed soon.
    for i in range(40):
        assert lab.raw(1, "DELETE", f"/configs/big{i}")[0] == 204
    resident = lambda: int(re.search(r"VmRSS:\s+(\d+) kB", open(f"/proc/{lab.pid(1)}/status").read())[1]) >> 10
    log = lambda: sum(os.stat(f.path).st_blocks for f in os.scandir(lab.state(1) + "/raft")) >> 11
    wait_for(lambda: resident() < 64 and log() < 16, 30, "36 MB of configs to be forgotten")
