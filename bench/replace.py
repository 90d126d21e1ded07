#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Many tasks at once, on three daemons: TASKS of them (300) start, are replaced 20 at a time, and are removed.
Meanwhile another service gets its first task. Prints the seconds and the aims for two idle cores."""
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import Lab, until  # noqa: E402

TASKS = int(os.environ.get("TASKS", "300"))
AIMS = {"up": 8, "replaced": 15, "gone": 3, "first task of a service beside": 1}


def spec(name, replicas, port):
    return {"Name": name, "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}}, "Mode": {"Replicated": {"Replicas": replicas}},
            "UpdateConfig": {"Parallelism": 20, "Monitor": 100_000_000},
            "EndpointSpec": {"Ports": [{"PublishedPort": port, "TargetPort": 8000}]}}


def running(mgr, name):
    tasks = mgr.call("GET", f"/tasks?filters=%7B%22service%22:[%22{name}%22],%22desired-state%22:[%22running%22]%7D")
    return len([t for t in tasks if t["Status"]["State"] == "running"])


def timed(cond, what):
    start = time.monotonic()
    until(cond, 600, what, 0.1)
    return time.monotonic() - start


def containers(lab):
    return sum(len(n.call("GET", "/containers/json")) for n in lab.members)


def main():
    figures = {}
    with Lab("b") as lab:
        mgr = lab.members[0]
        mgr.call("POST", "/services/create", spec("many", TASKS, 8080))
        figures["up"] = timed(lambda: running(mgr, "many") == TASKS, "all to run")
        s = mgr.call("GET", "/services/many")
        s["Spec"]["TaskTemplate"]["ForceUpdate"] = 1
        start = time.monotonic()
        mgr.call("POST", f"/services/{s['ID']}/update?version={s['Version']['Index']}", s["Spec"])
        mgr.call("POST", "/services/create", spec("beside", 1, 8081))
        figures["first task of a service beside"] = timed(lambda: running(mgr, "beside") == 1, "the task beside")
        until(lambda: mgr.call("GET", "/services/many").get("UpdateStatus", {}).get("State") == "completed", 600, "the update", 0.1)
        figures["replaced"] = time.monotonic() - start
        mgr.call("DELETE", "/services/many")
        figures["gone"] = timed(lambda: containers(lab) == 1, "all to be gone")
    m = machine()
    print(f"{TASKS} tasks, three daemons; {m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[k, f"{figures[k]:.1f} s", f"{AIMS[k]} s"] for k in AIMS], ["", "meshd", "aim for 300"])
    write_json("bench-replace", {"machine": m, "tasks": TASKS, "figures": figures})


if __name__ == "__main__":
    main()
