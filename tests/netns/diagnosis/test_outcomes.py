# SPDX-License-Identifier: GPL-2.0-or-later
"""Real connections and limits of tasks, as the statistics, the metrics, `top` and `why` tell them.

    n1 (ebpf) ── api, vault, caller1
    n2 (nft) ─── caller2
"""
import json
from typing import Any

import pytest
from meshlab import IMAGE, wait_for

pytestmark = pytest.mark.parametrize("lab", ["mixed"], indirect=True)


def start(lab: Any, name: str, k: int, *args: str) -> Any:
    return lab.create("--name", name, "--constraint", f"node.hostname==n{k}", "--stop-grace-period", "0s", *args)[0]


def outcomes(lab: Any, service: str, part: str) -> list[Any]:
    return [row for n in lab.get(1, "/_mesh/stats")["Nodes"] for t in n["Stats"]["Outcomes"] if t.get("Service") == service for row in t.get(part, [])]


def counts(lab: Any, service: str) -> dict[str, int]:
    return {f"{'from' if c['Inbound'] else 'to'} {c['Peer']}:{c['Port']} {end}": c[end] for c in outcomes(lab, service, "Calls")
            for end in ("Answered", "Refused", "TimedOut", "Aborted", "Dropped") if end in c}


def alarms(lab: Any, service: str) -> dict[str, Any]:
    return {f["Cause"]: f for f in lab.get(1, f"/_mesh/why?watch=0&name={service}")["Findings"] if f["Severity"] != "info"}


def test_each_connection_is_counted_by_its_end(lab: Any) -> None:
    lab.meshctl(1, "network", "create", "-d", "overlay", "--internal", "--ipv6", "calls")
    api = start(lab, "api", 1, "--network", "calls", IMAGE, "httpd", "-f", "-p", "80")
    start(lab, "vault", 1, "--network", "calls", "--label", "mesh.allow.from=api", IMAGE)
    lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "none", "--network", "calls", "--replicas", "0", IMAGE)
    callers = {k: start(lab, f"caller{k}", k, "--network", "calls", IMAGE, "sleep", "1000") for k in (1, 2)}
    lab.wait_serving("api")
    lab.wait_in_force()
    lab.inside(api, "nft", "add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c tcp dport 82 drop")
    hosts = [a["local"] for link in json.loads(lab.inside(api, "ip", "-j", "addr").stdout) for a in link["addr_info"] if a["scope"] == "global"]
    assert [":" in host for host in hosts] == [False, True]
    calls = [f"{host} {port}" for host in (*hosts, "api") for port in (80, 81, 82)] + ["vault 8000", "none 80", "127.0.0.1 5432", "db.example 80"]
    for k, task in callers.items():
        lab.exec(task, "sh", "-c", "".join(f"nc -w 4 {call} </dev/null & " for call in calls) + "wait")
        assert counts(lab, f"caller{k}") == {"to api:80 Answered": 3, "to api:81 Refused": 3, "to api:82 TimedOut": 3, "to vault:8000 Dropped": 1,
                                             "to none:80 Refused": 1, "to localhost:5432 Refused": 1}
        assert "db.example" in [n["Name"] for n in outcomes(lab, f"caller{k}", "Names")]
        assert b'direction="out",kind="service",peer="api",port="81",outcome="refused"} 3\n' in lab.raw(k, "GET", "/metrics")[1]
    assert counts(lab, "api") == {"from caller1:80 Answered": 3, "from caller2:80 Answered": 3}

    start(lab, "retries", 2, "--network", "calls", IMAGE, "sh", "-c", "while :; do nc api 81 </dev/null; sleep 0.3; done")
    assert "it calls api:81, but api listens on" in wait_for(lambda: alarms(lab, "retries").get("callee"), 20, "the finding", every=0.5)["Text"]
    assert not alarms(lab, "api")
    wait_for(lambda: [r for r in map(json.loads, lab.meshctl(1, "top", "--no-stream", "--format", "json").stdout.splitlines())
                      if (r["Kind"], r["Service"], r["Peer"]) == ("call", "retries", "api:81") and float(r["Refused"]) > 0], 20, "the row of top")
    lab.exec(api, "httpd", "-p", "81")
    wait_for(lambda: "to api:81 Answered" in counts(lab, "retries"), 20, "an answer", every=0.5)
    assert not alarms(lab, "retries")

    # These two have no TCP handshake.
    start(lab, "pings", 1, "--network", "calls", IMAGE, "sh", "-c", f"nc {lab.addr(3)} 80; exec ping -4 -q tasks.vault")

    def both_are_told() -> bool:
        out = lab.meshctl(1, "why", "pings", rc=None).stdout
        assert "packets from pings to vault are dropped" in out and "has only internal networks" in out, out
        return True

    wait_for(both_are_told, 10, "the dropped pings and the call without a route")


def test_limits_are_told_while_the_task_lives(lab: Any) -> None:
    programs = {"memory": ("--limit-memory=16M", "for i in 1 2 3; do dd if=/dev/zero of=/dev/null bs=48M count=1; done; exec sleep 1000"),
                "pids": ("--limit-pids=8", "while :; do sh -c 'for i in 1 2 3 4 5 6 7; do sleep 1 & done'; sleep 1.2; done"),
                "files": ("--ulimit=nofile=32", "exec tail -f $(yes /etc/passwd | head -n 40) >/dev/null"),
                "cpu": ("--limit-cpu=0.02", "while :; do :; done")}
    tasks = {name: start(lab, name, 1, limit, IMAGE, "sh", "-c", script) for name, (limit, script) in programs.items()}
    for name, task in tasks.items():
        wait_for(lambda: [row["Resource"] for row in outcomes(lab, name, "Limits") if row.get("Reached")] == [name], 30, name, every=1)
        if name in ("memory", "pids"):
            wait_for(lambda: set(alarms(lab, name)) == {name}, 20, f"the finding {name}", every=1)
        assert lab.running(name)[0]["ID"] == task["ID"]
    assert "its limit of 32 open files" in lab.meshctl(1, "why", "files", rc=None).stdout
    assert "its limit of 0.02 CPUs" in lab.meshctl(1, "why", "cpu").stdout
