# SPDX-License-Identifier: GPL-2.0-or-later
"""Every benchmark of the Makefile runs for a moment, by its own recipe, and has measured something. No time is compared with a limit.

A target bench-X needs a function here: @short("X", the variables that make it short). The function gets the JSON and the output.
"""
import glob
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any, Callable, Iterable

import pytest
from machines import sweep_dead
from meshlab import BUILD, PATIENCE, ROOT, SLOW

Check = Callable[[Any, str], None]
SHORT: dict[str, tuple[dict[str, object], Check]] = {}


def short(name: str, **variables: object) -> Callable[[Check], Check]:
    def register(check: Check) -> Check:
        SHORT[name] = variables, check
        return check
    return register


def targets() -> list[str]:
    """The X of every bench-X that make knows. bench-peers only installs packages."""
    known = subprocess.run(["make", "-pn", "help"], cwd=ROOT, env=environment(), capture_output=True, text=True, check=True).stdout
    return sorted(set(re.findall(r"^bench-([\w-]+):", known, re.M)) - {"peers"})


def environment() -> dict[str, str]:
    """Leaves out the variables of the make that started the tests: benchmarks read such plain names as LONG and WORD."""
    return {"PATH": os.environ["PATH"], "PYTHONDONTWRITEBYTECODE": "1", "MESH_TEST_SLOW": str(SLOW * PATIENCE),
            **{k: v for k, v in os.environ.items() if k == "HOME" or k.startswith("MESHD_")}}


def run(*argv: str) -> str:
    with subprocess.Popen(argv, cwd=ROOT, env=environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, start_new_session=True) as p:
        try:
            out = p.communicate(timeout=200 * SLOW * PATIENCE)[0]
        except BaseException:
            os.killpg(p.pid, signal.SIGKILL)
            raise
        finally:
            sweep_dead()
    print(out)
    assert p.returncode == 0, out[-3000:]
    return out


def positive(rows: Iterable[Any], *keys: str) -> None:
    rows = list(rows)
    assert rows
    for row in rows:
        assert all(row[key] > 0 for key in keys), row


def measured_or_left_out(program: str, measured: object, out: str) -> None:
    assert measured if shutil.which(program) else not measured and re.search(rf"{program} .*not installed", out)


@short("scheduler", ARGS="100 300")
def scheduler(r: Any, out: str) -> None:
    assert [row["tasks"] for row in r] == [300]
    positive(r, "placed_per_s", "moved", "single_per_s", "command_bytes")


@short("tls", ROUNDS=1, CLIENTS=40, BURST=40)
def tls(r: Any, out: str) -> None:
    assert len(r["rows"]) == 4
    positive(r["rows"], "this", "other")


@short("builds", ROUNDS=1, MB=2, MS=100)
def builds(r: Any, out: str) -> None:
    assert len(r["rows"]) == 4
    positive(r["rows"], "this", "other")


@short("host-rules", ROUNDS=20, GRANTED=100)
def host_rules(r: Any, out: str) -> None:
    assert [len(r[part]) for part in ("without_rule", "with_rule", "delays")] == [5, 2, 8]
    positive(r["without_rule"] + r["with_rule"], "peer_us", "ratio", "twins")
    positive(r["delays"], "peer_ms", "ratio")


@short("maglev", ARGS="-n 10")
def maglev(r: Any, out: str) -> None:
    assert {row["n"] for row in r} == {3, 10, 40} and len({row["scheme"] for row in r}) == 4
    positive(r, "slots")
    assert any(row["one_leaves"] > 0 for row in r)


@short("packet", ARGS="-r 1 -n 20000 -c flow")
def packet(r: Any, out: str) -> None:
    wrapper, *cases = r["cases"]
    # A case's figure is a difference, which a disturbance can make negative.
    assert wrapper["ns"] > 0 and len(cases) > 20 and any(c["ns"] > 0 for c in cases) and any(c["of_peer"] for c in cases)
    aims = [line for line in out.splitlines() if " 1 flow" in line and line.endswith(("met", "missed"))]
    assert len(aims) == 2 and all(line.startswith("XDP") for line in aims)
    peers = {c["case"]: c["peer"] for c in cases}
    assert all(peer.startswith("peer, no table") for case, peer in peers.items() if case.startswith("XDP, task elsewhere"))
    assert [case.endswith("new flows") for case in peers if "SYN" in case] == [True] * 5


@short("path", ARGS="-r 1 -l 2")
def path(r: Any, out: str) -> None:
    names = [p["path"] for p in r["paths"]]
    for part in "mesh, 10000 services", "return=direct", "nft driver, overlay", "nft driver, firewall", "IPv6: task to VIP", "iptables DNAT", "Swarm-like":
        assert any(part in name for name in names), part
    for op in "connection", "request", "MB":
        positive((p[op] for p in r["paths"]), "cpu_us", "per_s")
    positive((p["datagram"] for p in r["paths"] if p["ours"]), "cpu_us", "per_s")
    measured_or_left_out("haproxy", any("HAProxy" in name for name in names), out)


@short("through", ROUNDS=10, WARM_S=0, MS=20)
def through(r: Any, out: str) -> None:
    assert len(r["rows"]) == 22 and {row["load"] for row in r["rows"]} == {"connection", "request", "datagram", "wrk", "upload", "download"}
    assert all(len(row["ns"]) == 7 and len(row["of"]) == 3 for row in r["rows"])
    # A busy machine may interrupt all slices of a long operation.
    assert all(min(row["ns"].values()) > 0 for row in r["rows"] if row["load"] == "request")
    assert "twins' ratio" in out


@short("stream", ROUNDS=1, WARM_S=0, MS=5)
def stream(r: Any, out: str) -> None:
    assert len(r["paths"]) == 8 and "bare link" in r["paths"]
    positive(r["paths"].values(), "gbits", "gbits_tcp_only", "p50_us", "p99_us")


@short("capacity", FLOWS=2000, ROUNDS=2, QUIET=0)
def capacity(r: Any, out: str) -> None:
    positive(r["figures"].values(), "packet_ns", "two_cpus")
    for f in r["figures"]["meshd"], r["figures"]["conntrack"]:
        assert f["other_calls"] > 0 and not any(f[key] for key in ("failed_handshakes", "lost_growing", "lost_update", "flood_refused", "other_lost")), f
    ours = r["figures"]["meshd"]
    positive([ours], "new_flow", "limit_s", "layout_s", "idle_limit_s", "quiet_memory", "short_calls")
    assert not ours["queries_lost"] and not ours["lost_restarts"], ours


@short("dns", ARGS="-r 1", STOPPED=1)
def dns(result: Any, out: str) -> None:
    r = result["rows"]
    positive(result["outages"], "lookups")
    assert len([row for row in r if row["server"] == "meshd"]) == 6
    positive((row for row in r if "question" in row), "qps", "cpu_us")
    positive((row for row in r if "outstanding" in row), "answered")
    measured_or_left_out("dnsmasq", any(row["server"] == "dnsmasq" for row in r), out)


@short("scale", ARGS="-n 20")
def scale(r: Any, out: str) -> None:
    (row,) = r["sizes"]
    assert row["services"] == 20
    positive([row["meshd"]], "change_bytes", "maps_mb")
    positive([r["small_node"]], "daemon_mb", "maps_mb", "programs_mb")
    positive((row[who] for who in ("meshd", "nft_map", "nft_chains", "iptables")), "ms", "change_ms")


@short("tasks", ROUNDS=1, CREATIONS=16)
def tasks(r: Any, out: str) -> None:
    assert len(r["figures"]) == 8
    positive(r["figures"].values(), "meshd")


@short("update", WORD="exit 'start-first, delay 0'")
def update(r: Any, out: str) -> None:
    (phase,) = r["figures"]
    for where in "outside", "inside":
        positive(phase["runs"][where]["classes"], "sent", "ok")


@short("replace", TASKS=6)
def replace(r: Any, out: str) -> None:
    positive([r["figures"]], "up", "replaced", "gone", "first task of a service beside")


@short("autoscale", CLIENTS=100, RATE=1, SECONDS=15, DOWN="1s", ROOM=1)
def autoscale(r: Any, out: str) -> None:
    assert r["figures"]["sent"] > r["figures"]["failed"] and r["figures"]["machines"] > 1 and r["down_changes"]


@short("release", ROUNDS=1, SERVICES=3, MONITOR="100ms")
def release(r: Any, out: str) -> None:
    assert all(r["seconds"]["meshctl"][step][0] > 0 for step in ("create", "update"))
    assert all(r["waits"]["meshctl"][step][0] > 0 for step in ("label", "scale"))
    measured_or_left_out("docker", r["seconds"].get("docker"), out)


@short("waits", ROUNDS=1, SCALE=0.02, GRACE="500ms", MONITOR="100ms")
def waits(r: Any, out: str) -> None:
    assert len([row for row in r["rows"] if row["client"] == "meshctl"]) == 14
    positive((row[size] for row in r["rows"] for size in ("usual", "tenfold")), "s", "client_cpu_s")
    measured_or_left_out("docker", any(row["client"] == "docker" for row in r["rows"]), out)


@short("watch", SERVICES=2, ROUNDS=1, SECONDS=1)
def watch(r: Any, out: str) -> None:
    assert r["percent"]["off"][0] > 0 and r["percent"]["on"][0] > 0


@short("push", ROUNDS=1)
def push(r: Any, out: str) -> None:
    assert 0 < r["seconds"]["a new task exists"][0] <= r["seconds"]["it runs"][0]


@short("wake", ROUNDS=1)
def wake(r: Any, out: str) -> None:
    assert all(len(r["seconds"][f"meshd, {plane}"]) == 1 for plane in ("ebpf", "nft"))
    assert all(min(v) > 0 for v in r["seconds"].values())
    measured_or_left_out("systemd-socket-activate", r["seconds"].get("systemd, no container"), out)


@short("silence", ROUNDS=1, NODES=20, MEASURE_S=0.3)
def silence(r: Any, out: str) -> None:
    assert all(len(r["seconds"][plane]) == 1 and r["seconds"][plane][0] > 0 and r["cpu"][plane] > 0 for plane in ("ebpf", "nft"))


@short("bandwidth", MBITS=20, MEASURE_S=0.1)
def bandwidth(r: Any, out: str) -> None:
    assert all(min(r["shares"][plane][f"20mbit {direction}"]) > 0 for plane in ("ebpf", "nft") for direction in ("in", "out"))


@short("vpn", PLANES="ebpf", ROUNDS=1)
def vpn(r: Any, out: str) -> None:
    assert len(r["rows"]) == 4
    positive((one for row in r["rows"] for one in row["vpn"] + row["plain"]), "mbits", "cpu_ns")


@short("balance", PLANES="nft", MEASURE_S=1, SETTLE_S=0)
def balance(r: Any, out: str) -> None:
    positive(r["rows"].values(), "slow")
    assert r["rows"]["nft, virtual IP, round-robin"]["pool"] == 0
    measured_or_left_out("haproxy", r["rows"].get("HAProxy, leastconn"), out)


@short("address", ROUNDS=1, EVENTS="dies", PLANES="nft")
def address(r: Any, out: str) -> None:
    ours, *peers = r["rows"]
    positive((one for row in r["rows"] for one in row["rounds"]), "ping", "port")
    assert ours["who"] == "meshd" and [one["lost"] for one in ours["rounds"]] == [0]
    measured_or_left_out("keepalived", peers, out)


@short("door", PLANES="nft", PEERS="Caddy", ROUNDS=1, MS=20, NAMES=5)
def door(r: Any, out: str) -> None:
    f = r["figures"]["nft"]
    assert all(min(rounds[kind]) > 0 for rounds in (*f["cpu_us"].values(), *f["names_cpu_us"].values()) for kind in ("plain", "tls"))
    assert "meshd" in f["cpu_us"] and len(f["names_cpu_us"]) == 2 * len(f["cpu_us"]) and len(f["first_request_ms"]["meshd"]) == 1 and len(f["requests"]) == 6
    assert all(by["meshd"]["sent"] > by["meshd"]["failed"] for by in f["requests"].values())
    positive((one for rounds in f["new_service_s"].values() for one in rounds), "proxy")
    measured_or_left_out("caddy", "Caddy" in f["cpu_us"], out)
    measured_or_left_out("h2load", "upload_us" in f, out)


@short("inner", PLANES="nft", TRAEFIK="no-traefik", ROUNDS=1, CALLS=40, MEASURE_S=0.1, SETTLE_S=0, GUEST=0, CONNECTIONS=10, CHANGES="drain")
def inner(r: Any, out: str) -> None:
    f = r["figures"]["nft"]
    assert list(f["cpu_us"]) == list(f["spread"]) == ["plain virtual IP", "meshd", "two sidecars"]
    assert [us["all"][0] > us["proxies"][0] > 0 for us in f["cpu_us"].values()] == [False, True, True]
    assert [len(calls) for calls in f["spread"].values()] == [1, 4, 4]
    positive((one for by in f["slow"].values() for one in by.values()), "p99_ms")
    assert f["calls"]["drain"]["meshd"]["sent"] > f["calls"]["drain"]["meshd"]["failed"]
    assert [min(builds["this"] + builds["other"]) > 0 for builds in r["connections"]["planes"]["nft"].values()] == [True, True]
    assert len([line for line in out.splitlines() if line.startswith("| ")]) == 10


@short("uneven", MEASURE_S=2, WORD="slower")
def uneven(r: Any, out: str) -> None:
    assert r["rows"]
    assert all(sum(us.values()) > 0 for one in r["cpu_us"] for us in one.values())


@short("convergence", ROUNDS=1, NODES=8)
def convergence(r: Any, out: str) -> None:
    assert [{what: len(v) for what, v in where.items()} for where in r["ms"].values()] == [{"dies": 1, "starts": 1, "drains": 1}] * 2
    assert all(min(v) > 0 for where in r["ms"].values() for v in where.values())


@short("store", ROUNDS=1, MS=100, OUTAGES=1, TASKS=100, SNAPSHOT_INTERVAL=50)
def store(r: Any, out: str) -> None:
    writes, failover, snapshots = (r["figures"][part] for part in ("writes", "failover", "snapshots"))
    assert len(writes) == 7
    positive((one for row in writes.values() for one in row["meshd"] + row["etcd"]), "writes")
    assert [len(event["meshd"]) for event in failover.values()] == [1] * 5
    positive([snapshots], "snapshots")
    positive(snapshots["one_writer"], "writes")
    measured_or_left_out("etcd", any(row["etcd"] for row in writes.values()), out)


@short("images", ROUNDS=1, MB=1)
def images(r: Any, out: str) -> None:
    assert len(r["seconds"]) == 8 and r["disk_mb"][0] > 1
    assert all(row["ours"][0] > 1 for what, row in r["received_mb"].items() if not what.endswith("load"))
    if shutil.which("runc") or not shutil.which("podman"):
        measured_or_left_out("podman", "podman" in r["seconds"]["warm: load"], out)


@short("backup", MB=4)
def backup(r: Any, out: str) -> None:
    assert len(r["nights"]) == 4
    for nights in r["nights"].values():
        for first, same, more in nights.values():
            positive((first, same, more), "s")
            assert first["mb"] > 4 and same["mb"] < 0.5
    assert all(whole < tenth + 4096 for tenth, whole in zip(r["peak_kb"]["tenth"], r["peak_kb"]["whole"]))


@short("transfer", MB=4, ROUNDS=1)
def transfer(r: Any, out: str) -> None:
    for kind in "backup", "move":
        positive(r["rounds"][kind][0], "s")


@short("volumes", ROUNDS=1, MB=1, EVERY=1, PASSES=2)
def volumes(r: Any, out: str) -> None:
    assert min(r["standby"]["frozen_ms"]) > 0 and r["standby"]["lost_of_last_pass"] == 0
    for rounds in r["rounds"].values():
        positive(rounds, "away_s", "total_s", "mb", "committed")
    assert [one["lost"] for one in r["rounds"]["meshctl volume move"]] == [0]
    measured_or_left_out("rsync", r["rounds"].get("rsync by hand"), out)


@short("postgres", ROUNDS=1, UPDATES=0)
def postgres(r: Any, out: str) -> None:
    positive([r["rows"]], "mesh.ready", "HAProxy")
    positive(r["rounds"][0].values(), "insert_s", "commit_s")
    assert not any(r["lost"].values())


@pytest.mark.long
@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize("name", SHORT)
def test_a_benchmark_measures_something(name: str, tmp_path: Path) -> None:
    if name == "postgres" and not shutil.which("patroni"):
        pytest.skip("probed for Patroni: none; make bench-postgres installs it")
    if name == "volumes" and not glob.glob("/usr/lib/postgresql/*/bin/postgres"):
        pytest.skip("probed for PostgreSQL in /usr/lib/postgresql: none; make bench-volumes installs it")
    variables, check = SHORT[name]
    # make must not replace programs that other tests are running.
    built = [f"--assume-old={target}" for target in ("all", "images", *glob.glob(f"{BUILD}/bench/*"))]
    out = run("make", "-s", *built, f"run-bench-{name}", f"B={BUILD}", f"RESULTS={tmp_path}", *(f"{k}={v}" for k, v in variables.items()))
    check(json.loads((tmp_path / f"bench-{name}.json").read_text()), out)


@pytest.mark.long
@pytest.mark.usefixtures("machine")
def test_the_load_of_bench_vm_runs_without_its_guest(tmp_path: Path) -> None:
    run(f"{BUILD}/bench/path", "-g", "-r", "1", "-p", "task on the node dialled", "-o", f"{tmp_path}/vm.json")
    paths = json.loads((tmp_path / "vm.json").read_text())["paths"]
    assert {p["ours"] for p in paths} == {True, False}
    positive((p[op] for p in paths for op in ("connection", "request")), "k_instructions")


def test_every_benchmark_has_a_short_run() -> None:
    assert targets() == sorted([*SHORT, "vm"])  # bench-vm needs a qemu guest, so only its load runs here
