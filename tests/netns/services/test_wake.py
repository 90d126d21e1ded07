# SPDX-License-Identifier: GPL-2.0-or-later
"""Services that sleep until somebody asks."""
import contextlib
import os
import re
import subprocess
import time

import pytest

from meshlab import IMAGE, ROOT, SLOW, wait_for
from services import label

# Sends a SYN to each port of a range, as port scanners do: this machine's kernel resets what is answered.
SCAN = """
import socket, struct, sys
def checksum(b):
    s = sum(struct.unpack("!%dH" % (len(b) // 2), b))
    s = (s >> 16) + (s & 0xffff)
    return ~(s + (s >> 16)) & 0xffff
out, to = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP), sys.argv[1]
out.connect((to, 0))
ends = socket.inet_aton(out.getsockname()[0]) + socket.inet_aton(to)
for port in range(8070, 8090):
    tcp = lambda c: struct.pack("!HHIIBBHHH", 40000, port, 7, 0, 0x50, 2, 1024, c, 0)
    out.send(tcp(checksum(ends + struct.pack("!HH", 6, 20) + tcp(0))))
"""


def asleep(lab, *names):
    """Have they no task that runs or will run?"""
    return [t for t in lab.tasks(list(names)) if t["DesiredState"] == "running" or t["Status"]["State"] == "running"] == []


def wait_known(lab, name):
    wait_for(lambda: all(t["Known"] for t in lab.get(1, f"/_mesh/services/{name}")["Tasks"]), 20, f"all nodes to know {name}")


@contextlib.contextmanager
def limited_memory(lab, k, size):
    """All tasks of a node together have no more, as on a small machine."""
    group = f"mesh-{lab.name}-n{k}"
    files = {f"/sys/fs/cgroup/memory/{group}/memory.limit_in_bytes": "-1", f"/sys/fs/cgroup/{group}/memory.max": "max"}
    path = next(p for p in files if os.path.exists(p))

    def put(value):
        with open(path, "w", encoding="ascii") as f:
            f.write(value)

    put(str(size))
    try:
        yield
    finally:
        put(files[path])


def fifty_small_applications(lab):
    """On a node with 2 GB, 200 MB of them for the system. Together the applications need more. Each is asked once, and then nothing is
    left of it but its entry. An idle time of 2 s stands for the hour between two clients."""
    memory, each = 1800, 45  # MB
    assert 50 * each > memory
    start = f"dd if=/dev/zero of=/dev/shm/data bs=1M count={each} 2>/dev/null && exec echo-server"
    service = f"""
  a{{0}}:
    image: {IMAGE}
    command: ["sh", "-c", "{start}"]
    ports: ["{{1}}:8000"]
    deploy: {{{{replicas: 0, labels: {{{{mesh.autoscale: 0-1, mesh.autoscale.idle: 2s}}}}, placement: {{{{constraints: [node.hostname==n3]}}}}}}}}"""
    lab.meshctl(1, "stack", "deploy", "-c", "-", "all", stdin="services:" + "".join(service.format(i, 9000 + i) for i in range(50)))
    wait_for(lambda: lab.get(1, "/services/all_a49")["Endpoint"].get("Ports"), 20, "the last port")
    wait_for(lambda: lab.get(1, "/_mesh/delivery")["Delivered"], 20, "the nodes to open the ports")
    with limited_memory(lab, 3, memory << 20):
        for first in (0, 25):
            r = lab.client("curl", "-sS", "-f", "-m", "60", "-Z", "--parallel-max", "3", "-o", "/dev/null", "-w", "%{http_code}\n",
                           f"http://{lab.addr(1)}:[{9000 + first}-{9024 + first}]/", timeout=120)
            assert r.stdout.split() == ["200"] * 25
            wait_for(lambda: asleep(lab, *[f"all_a{i}" for i in range(first, first + 25)]), 60, "all to sleep")


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_services_sleep_until_somebody_asks(lab):
    """The example stack, on nodes of both drivers: woken through every node, by the node itself and by a task, but not by a port scan. A
    service that cannot start refuses its client after 30 s and says why."""
    lab.meshctl(1, "service", "create", "-d", "--name", "lost", "--replicas", "0", "--label", "mesh.autoscale=0-1", "-p", "8070:80",
                "127.0.0.1:1/absent:1")
    with open(os.path.join(ROOT, "docs", "examples", "sleep.yml"), encoding="utf-8") as f:
        stack = f.read().replace("${IMAGE:-nginx}", IMAGE).replace("${PORT:-80}", "8000")
    lab.meshctl(1, "stack", "deploy", "-c", "-", "rare", stdin=stack)
    assert lab.meshctl(1, "service", "ls", "--format", "{{.Name}} {{.Replicas}}", "--filter", "name=rare_blog").stdout == "rare_blog 0/0 (0-2)\n"
    client = lab.create("--name", "asks", "--network", "rare_default", "-p", "8090:8000", IMAGE)[0]
    wait_known(lab, "asks")
    for k in lab.nodes:  # the port is known everywhere when a service that was created later is
        lab.client("python3", "-c", SCAN, lab.addr(k))
    lab.create("--name", "web", "--network", "rare_default", "--label", "mesh.autoscale=0-1", "-p", "8083:8000", IMAGE)
    wait_known(lab, "web")  # each node has spoken to the leader since the scan
    assert asleep(lab, "rare_blog", "rare_wiki", "lost")
    began = time.monotonic()
    refused = lab.spawn(0, "curl", "-sS", "-m", "60", f"http://{lab.addr(1)}:8070/", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    assert lab.fields(f"http://{lab.addr(1)}:8081/", m=60)
    assert re.search("from 0 to 1 tasks .*: woken by a client", lab.meshctl(1, "service", "inspect", "--pretty", "rare_blog").stdout)
    label(lab, "rare_blog", "mesh.autoscale.idle=2s")

    def wakes(ask):
        lab.meshctl(1, "service", "scale", "-d", "web=0")
        wait_for(lambda: asleep(lab, "web"), 20, "it to sleep")
        assert ask()

    for k in lab.nodes:
        wakes(lambda: lab.fields(f"http://{lab.addr(k)}:8083/", m=60))
    wakes(lambda: lab.fields("http://127.0.0.1:8083/", where=2, m=60))
    wakes(lambda: lab.exec(client, "wget", "-qO-", "http://web:8000/").stdout)
    wait_for(lambda: asleep(lab, "rare_blog"), 30, "it to sleep by itself")
    assert asleep(lab, "rare_wiki")
    fifty_small_applications(lab)
    assert "(7)" in refused.communicate(timeout=60 * SLOW)[1] and time.monotonic() - began > 29
    assert "absent:1" in lab.meshctl(1, "service", "ps", "--no-trunc", "lost").stdout
