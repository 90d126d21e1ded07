#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""How the number of tasks follows the load of a tutorial: CLIENTS (500) keep-alive clients ask RATE (10) times a second each,
for SECONDS (600), a service that begins with one task. Then two clients stay, until one task is left. Clients wait for each
answer: a machine that is too slow for so many requests gets fewer.

A task's target is 50 open connections. Tasks run in a pool of lab machines that begins with one, and ROOM (4) of them fill a machine.
DOWN (2m) is both mesh.autoscale.down and the pool's --down. Prints the times beside the defaults that Kubernetes publishes: its
HorizontalPodAutoscaler looks every 15 s and waits 5 min before it takes pods away, and its cluster-autoscaler 10 s and 10 min."""
import json
import os
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import BUILD, Lab, until  # noqa: E402

CLIENTS, SECONDS = int(os.environ.get("CLIENTS", "500")), int(os.environ.get("SECONDS", "600"))
DOWN, RATE = os.environ.get("DOWN", "2m"), float(os.environ.get("RATE", "10"))
TARGET, ROOM = 50, int(os.environ.get("ROOM", "4"))


class Load:
    def __init__(self, lab, clients):
        # Clients open a new connection now and then, as browsers and proxies do; else new tasks would get none.
        self.p = subprocess.Popen([*lab.prefix(0), os.path.join(BUILD, "bench", "loadgen"),
                                   f"clients:{RATE * clients}:{clients}:3000", *[f"{n.address}:8080" for n in lab.members]],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.p.stdout.readline() == "first answer\n"

    def stop(self):
        out, _ = self.p.communicate("stop\n", timeout=120)
        return json.loads(out)


class Watch:
    """Looks at the service and the pool ten times a second."""

    def __init__(self, mgr):
        self.mgr, self.begin, self.changes = mgr, time.monotonic(), []

    def look(self):
        s = self.mgr.call("GET", "/services/web")["Autoscale"]
        tasks = self.mgr.call("GET", "/tasks?filters=%7B%22service%22:[%22web%22],%22desired-state%22:[%22running%22]%7D")
        machines = self.mgr.call("GET", "/_mesh/pools/p")["Machines"]
        now = (s["Target"], len([t for t in tasks if t["Status"]["State"] == "running"]), len(machines))
        if not self.changes or self.changes[-1][1:4] != now:
            self.changes.append((time.monotonic() - self.begin, *now, s["Why"]))
        return now

    def first(self, cond):
        return next((c[0] for c in self.changes if cond(*c[1:4])), float("nan"))


def main():
    want = -(-CLIENTS // TARGET)
    with Lab("b", nodes=1) as lab:
        mgr = lab.members[0]
        mgr.meshctl("machine", "pool", "create", "p", "--driver", "lab", "--driver-opt", f"memory={ROOM}g",
            "--min", "1", "--max", "10", "--down", DOWN)
        labels = {"mesh.autoscale": f"1-{2 * want}", "mesh.autoscale.connections": str(TARGET), "mesh.autoscale.down": DOWN}
        mgr.call("POST", "/services/create", {
            "Name": "web", "Labels": labels, "TaskTemplate": {
                "ContainerSpec": {"Image": "mesh-demo:1"}, "Resources": {"Reservations": {"MemoryBytes": 1 << 30}},
                "Placement": {"Constraints": ["node.role==worker"]}},
            "EndpointSpec": {"Ports": [{"PublishedPort": 8080, "TargetPort": 8000}]}})
        up = Watch(mgr)
        until(lambda: up.look() == (1, 1, 1), 60, "the first task", 0.1)
        until(lambda: all(t["Known"] for t in mgr.call("GET", "/_mesh/services/web")["Tasks"]), 60, "all nodes to know it", 0.1)
        few, many = Load(lab, 2), Load(lab, CLIENTS)
        up = Watch(mgr)
        while time.monotonic() - up.begin < SECONDS:
            up.look()
            time.sleep(0.1)
        results = [many.stop()]
        down = Watch(mgr)
        until(lambda: down.look() == (1, 1, 1), 3600, "one task and one machine to be enough", 0.1)
        results.append(few.stop())
    for name, w in (("the load begins", up), ("and ends", down)):
        print(f"\n{name}:")
        for at, target, running, machines, why in w.changes:
            print(f"  {at:7.1f} s  {running:3d} of {target:3d} tasks on {machines:2d} machines   {why}")
    sent = sum(c["sent"] for r in results for c in r["classes"])
    failed = sent - sum(c["ok"] for r in results for c in r["classes"])
    held = [c for c in up.changes if c[0] > 30]
    m = machine()
    figures = {"first": up.first(lambda target, *_: target > 1), "ordered": up.first(lambda _, __, machines: machines > 1),
               "decided": up.first(lambda target, *_: target >= want), "running": up.first(lambda _, running, __: running >= want),
               "machines": max(c[3] for c in up.changes), "machines down": down.changes[-1][0],
               "changes": len({c[1] for c in up.changes}) - 1, "changes after 30 s": len({c[1] for c in held}) - 1 if held else 0,
               "down": down.first(lambda target, running, _: target == running == 1), "sent": sent, "failed": failed}
    print(f"\n{CLIENTS} clients, {RATE * CLIENTS:.0f} requests a second wanted and {sent / SECONDS:.0f} sent for {SECONDS} s; "
          f"{m['cpu']}, {m['cores']} cores, load {m['load']:.1f}\n")
    table([["more tasks wanted", f"{figures['first']:.1f} s", "up to 15 s"], ["machines ordered", f"{figures['ordered']:.1f} s", "up to 25 s"],
           [f"{want} tasks run", f"{figures['running']:.1f} s", ""],
           ["one task again", f"{figures['down']:.1f} s", "300 s and more"],
           ["one machine again", f"{figures['machines down']:.1f} s", "900 s and more"], ["failed requests", f"{failed} of {sent}", ""]],
          ["", "meshd", "Kubernetes, published"])
    write_json("bench-autoscale", {"machine": m, "clients": CLIENTS, "seconds": SECONDS, "rate": RATE, "down": DOWN, "figures": figures,
                                   "up": up.changes, "down_changes": down.changes})


if __name__ == "__main__":
    main()
