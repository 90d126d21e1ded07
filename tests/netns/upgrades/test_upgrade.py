# SPDX-License-Identifier: GPL-2.0-or-later
"""Under load, daemons are killed, restarted and replaced by a build whose maps have another layout. No request may
fail.

    client ── loadgen ──► n1 n2 n3 :8080 ──► web on all nodes          published: TCP, UDP
    ask    ── loadgen ──► web's virtual address, translated per socket (in the tasks' cgroup) and per packet
(outside)
    ask    ── loadgen ──► web's tasks, one by one                      overlay
"""
import glob
import json
import os
import re

import pytest

from meshlab import BUILD, IMAGE, MESHD, Lab, wait_for
from services import addresses, overlay, vip

NEXT = os.path.join(BUILD, "next", "meshd")
# Idle connections, busy connections, new ones, datagrams.
MIX = ["new:60", "keep:6:6:600000", "keep:60:6:600000", "udp:30"]


def cgroup_of(pid):
    path = next(l.split(":", 2)[2].strip() for l in open(f"/proc/{pid}/cgroup") if l.startswith("0:"))
    mount = next(l.split()[1] for l in open("/proc/mounts") if l.split()[2] == "cgroup2")
    return mount + path


def inside(ask, cgroup=False):
    """A command prefix that enters a task's network namespace, and with cgroup also its cgroup, where VIPs are
    translated per socket."""
    pid = str(ask["Status"]["ContainerStatus"]["PID"])
    enter = ["nsenter", "-t", pid, "-n"]
    return ["sh", "-c", f'echo $$ >{cgroup_of(pid)}/cgroup.procs && exec {" ".join(enter)} "$@"', "sh"] if cgroup else enter


def loads(lab, ask):
    """ask: three tasks, so that their source ports do not collide."""
    service = vip(lab, "web", "net")
    tasks = [a for t in lab.running("web") for a in addresses(t, "net")]
    return {"ingress": lab.loadgen(MIX, [f"{lab.addr(k)}:8080" for k in lab.nodes]),
            "VIP by socket": lab.loadgen(MIX, [f"{service}:8000"], inside(ask[0], True)),
            "VIP by packet": lab.loadgen(MIX, [f"{service}:8000"], inside(ask[1])),
            "overlay": lab.loadgen(MIX, [f"{a}:8000" for a in tasks], inside(ask[2]))}


def check_nothing_failed(result):
    for path, r in result.items():
        assert not r["failures"], (path, r["failures"][:5])
        for c in r["classes"]:
            assert c["ok"] == c["sent"] > 0, (path, c)
            assert not c.get("idle_closed"), (path, c)


@pytest.fixture(scope="module", params=["ebpf", "nft"])
def world(machine, request):
    lab = Lab("u" + request.param[0], plane=request.param)
    lab.driver = request.param
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "--replicas", "4", "-p", "8080:8000", "-p", "8080:8000/udp",
               "--stop-grace-period", "1s", IMAGE, n=4)
    lab.ask = lab.create("--name", "ask", "--network", "net", "--replicas", "3", "--stop-signal", "SIGKILL", IMAGE, "sleep", "100000", n=3)
    wait_for(lambda: all(t["Known"] for t in lab.get(1, "/_mesh/services/web")["Tasks"]), 30, "web to be known everywhere")
    yield lab
    lab.down()


def replace(lab, k, meshd, verb="kill"):
    """Replaces node k's daemon by meshd. Returns when its data plane has applied everything."""
    lab.env["MESHD"] = meshd
    try:
        lab.verb(verb, k)
        size = len(lab.log(k))
        lab.verb("start", k)
        wait_for(lambda: "taken over from before" in lab.log(k)[size:], 30, f"n{k} to have taken over")
        lab.wait_nodes()
    finally:
        lab.env["MESHD"] = MESHD


def rules_of(lab, k, by_text):
    """Handles of our nftables tables, chains, sets and rules: a new object gets a new handle. The chains by_text give their rules' text instead."""
    def objects(table):
        chain = None
        for text, handle in re.findall(r"^\s*(.*) # handle (\d+)$", lab.node_exec(k, "nft", "-a", "list", *table.split()).stdout, re.M):
            begins = text.endswith("{")
            chain = text.split()[1] if begins else chain
            yield text if chain in by_text and not begins else handle

    return [list(objects(t)) for t in lab.node_exec(k, "nft", "list", "tables").stdout.splitlines() if t.endswith("_lb")]


def service_chains(lab, k):
    """The chains through which packets reach services: {chain: (its handle, handles of its rules, chains it only jumps
    to, whether it hashes)}."""
    said = json.loads(lab.node_exec(k, "nft", "-j", "-a", "list", "table", "ip", "mesh_lb").stdout)["nftables"]
    chains = {c["name"]: (c["handle"], [], [], []) for c in (o["chain"] for o in said if "chain" in o) if re.match(r"[vpo]_", c["name"])}
    for rule in (o["rule"] for o in said if "rule" in o and o["rule"]["chain"] in chains):
        _, handles, to, hashed = chains[rule["chain"]]
        handles.append(rule["handle"])
        to += [e["goto"]["target"] for e in rule["expr"] if "goto" in e]
        hashed += [True] if '"jhash"' in json.dumps(rule["expr"]) else []
    return chains


def entries(chains):
    return {name: to[0] for name, (_, _, to, _) in chains.items() if re.fullmatch(r"[vpo]_[0-9a-f]{16}", name)}


def test_change_of_a_set(world):
    """
    Tasks are chosen in a different way from now on, and open connections do not notice. With nft, a change replaces
    one rule of a chain. The chains before and after it stay, as packets may be in them.
    """
    running = loads(world, world.ask)
    first = {k: service_chains(world, k) for k in world.nodes if world.driver == "nft"}
    for change in (["--label-add", "mesh.affinity=client"], ["--label-rm", "mesh.affinity"]):
        world.meshctl(1, "service", "update", "-d", *change, "web")
        running["ingress"].more(50)
        for k, was in first.items():
            affine = lambda chains: any(name[0] == "v" and bool(chains[to][3]) for name, to in entries(chains).items())
            now = wait_for(lambda: (now := service_chains(world, k)) and affine(now) == ("--label-add" in change) and now, 20, f"n{k}'s rules")
            for name, to in entries(now).items():
                assert now[name][0] == was[name][0] and len(now[name][1]) == 1 and now[to][1], (name, to, was, now)
            # A chain that was removed and created again has another handle.
            for name in now.keys() & was.keys() - entries(was).keys():
                assert now[name] == was[name] or now[name][0] != was[name][0], (name, was, now)
    check_nothing_failed({path: l.stop(100) for path, l in running.items()})


def programs_of(lab, k):
    """Our pinned BPF programs, which stay when the daemon ends."""
    pins = glob.glob(f"/run/mesh/{lab.name}/n{k}/bpf/maps*/p*_*")
    return {os.path.basename(p): json.loads(lab.run(["bpftool", "-j", "prog", "show", "pinned", p]).stdout)["id"] for p in pins
            if re.match("p[0-9a-f]{16}_", os.path.basename(p)) and not p.endswith("_bss")}


@pytest.mark.parametrize("verb", ["kill", "stop"])
def test_restart(world, verb):
    """A restarted daemon changes no nft rule and no BPF program. One that stops turns the fast path off, so two chains get the same rules again."""
    running = loads(world, world.ask)
    switched = ["untrack", "from_host"] if verb == "stop" else []
    for k in world.nodes:
        rules, programs = rules_of(world, k, switched), programs_of(world, k)
        replace(world, k, MESHD, verb)
        running["ingress"].more(50)
        assert (world.driver == "nft") == (len(rules) >= 2) and rules_of(world, k, switched) == rules
        assert (world.driver == "ebpf") == (len(programs) >= 12) and programs_of(world, k) == programs
    check_nothing_failed({path: l.stop(100) for path, l in running.items()})


@pytest.mark.long
def test_upgrade_to_another_layout_and_back(world):
    assert os.path.exists(NEXT), f"{NEXT} was not built: make {os.path.relpath(NEXT)}"
    running = loads(world, world.ask)
    for meshd in (NEXT, MESHD):
        sizes = world.log_sizes()
        for k in world.nodes:
            replace(world, k, meshd)
            running["ingress"].more(50)
            if world.driver == "ebpf":
                log = world.log(k, sizes[k])
                assert "maps of another layout taken over" in log and "hand-over without" not in log, log[-2000:]
                pins = os.listdir(f"/run/mesh/{world.name}/n{k}/bpf")
                assert len([m for m in pins if re.fullmatch(r"maps[\d_]+", m)]) == 1, pins
    check_nothing_failed({path: l.stop(100) for path, l in running.items()})


@pytest.mark.parametrize("nodes", [pytest.param([2], id="one"), pytest.param([1, 2, 3], id="all", marks=pytest.mark.long)])
def test_flow_tables_of_another_size(world, tmp_path, nodes):
    """meshd --flows: open connections are copied to tables of the new size."""
    if world.driver == "nft":
        return  # conntrack's table belongs to the host
    smaller = tmp_path / "meshd"
    smaller.write_text(f'#!/bin/sh\nexec {MESHD} "$@" --flows 32768\n')
    smaller.chmod(0o755)
    running = loads(world, world.ask)
    (default,) = re.findall(r'mesh_table_max_entries{table="flows"} (\d+)', world.raw(1, "GET", "/metrics")[1].decode())
    for meshd, size in ((str(smaller), 32768), (MESHD, default)):
        for k in nodes:
            replace(world, k, meshd)
            running["ingress"].more(50)
            line = f'mesh_table_max_entries{{table="flows"}} {size}\n'
            wait_for(lambda: line in world.raw(k, "GET", "/metrics")[1].decode(), 10, f"n{k} to report {size} flows")
    check_nothing_failed({path: l.stop(100) for path, l in running.items()})


def test_upgrade_with_ipv6_between_the_nodes(fresh_lab):
    """The tunnels need the nodes' IPv6 addresses before the new daemon has heard of them."""
    lab = fresh_lab(nodes=2, ipv6=True, plane="ebpf")
    overlay(lab, "net")
    lab.create("--name", "web", "--network", "net", "--mode", "global", "--stop-signal", "SIGKILL", IMAGE, n=2)
    wait_for(lambda: all(t["Known"] for t in lab.get(1, "/_mesh/services/web")["Tasks"]), 30, "web to be known everywhere")
    one, other = lab.running("web")
    load = lab.loadgen(MIX, [f"{a}:8000" for a in addresses(other, "net")], inside(one))
    replace(lab, 2, NEXT)
    check_nothing_failed({"overlay": load.stop(100)})
