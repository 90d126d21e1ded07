#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The first byte of a service that sleeps: from connect() to the answer of the demo server, whose image is there. ROUNDS (50) for each
driver. The peer is systemd's socket activation, which starts a shell without a container. Rounds alternate."""
import os
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, machine, table, write_json  # noqa: E402
from meshlab import Lab, until  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "50"))
ANSWER = r'read x; printf "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"'
SPEC = {"Name": "web", "Labels": {"mesh.autoscale": "0-1", "mesh.autoscale.idle": "1h"},
        "TaskTemplate": {"ContainerSpec": {"Image": "mesh-demo:1"}}, "Mode": {"Replicated": {"Replicas": 1}},
        "EndpointSpec": {"Ports": [{"PublishedPort": 8080, "TargetPort": 8000}]}}


def first_byte(lab, port):
    r = lab.client("curl", "-sS", "-m", "60", "-o", "/dev/null", "-w", "%{http_code} %{time_starttransfer}", f"http://{lab.members[0].address}:{port}/")
    code, seconds = r.stdout.split()
    if code != "200":
        raise RuntimeError(f"port {port}: {r.stdout} {r.stderr}")
    return float(seconds)


def put_to_sleep(mgr):
    s = mgr.call("GET", "/services/web")
    s["Spec"]["Mode"]["Replicated"]["Replicas"] = 0
    mgr.call("POST", f"/services/{s['ID']}/update?version={s['Version']['Index']}", s["Spec"])
    until(lambda: not [t for t in mgr.call("GET", "/tasks") if t["Status"]["State"] == "running"], 60, "it to sleep", 0.05)
    time.sleep(0.2)


def by_systemd(lab):
    """A new activation for each round, as systemd has it after the service has ended."""
    p = subprocess.Popen([*lab.prefix(1), "systemd-socket-activate", "-l", "0.0.0.0:9000", "--inetd", "-a",
                          "/bin/sh", "-c", ANSWER], stderr=subprocess.PIPE, text=True)
    try:
        p.stderr.readline()  # it listens
        return first_byte(lab, 9000)
    finally:
        p.terminate()
        p.communicate()


def main():
    figures, peer = {}, installed("systemd-socket-activate")
    for plane in ("ebpf", "nft"):
        with Lab("b", nodes=2, plane=plane) as lab:
            mgr = lab.members[0]
            mgr.call("POST", "/services/create", SPEC)
            until(lambda: [t for t in mgr.call("GET", "/tasks") if t["Status"]["State"] == "running"], 60, "a task", 0.05)
            for _ in range(ROUNDS):
                put_to_sleep(mgr)
                figures.setdefault(f"meshd, {plane}", []).append(first_byte(lab, 8080))
                if peer:
                    figures.setdefault("systemd, no container", []).append(by_systemd(lab))
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    at = lambda v, q: f"{sorted(v)[min(len(v) - 1, int(len(v) * q))] * 1000:.0f} ms"
    table([[k, at(v, 0.5), at(v, 0.99), len(v)] for k, v in figures.items()] + [["aim", "300 ms", "600 ms", ""], ["Knative, published", "2000 ms", "", ""]],
          ["first byte", "p50", "p99", "rounds"])
    print("\nKnative: https://nobl9.com/resources/creeping-latency-metrics-review-of-a-subtle-kubernetes-serverless-scalability-bug")
    write_json("bench-wake", {"machine": m, "seconds": figures})


if __name__ == "__main__":
    main()
