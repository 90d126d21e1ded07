# SPDX-License-Identifier: GPL-2.0-or-later
"""Published ports beside the tc programs of other software.

    client .10 ──┬── n1 .11 (manager): the other programs, web
                 └── n2 .12: web
"""
import json
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from meshlab import CC, IMAGE, KEEPALIVE, MESHD, SUPPORT, Lab, wait_for
from services import overlay

OK, NEXT = "0", "-1"
SHAPER = """
set -e
ip link show shape || ip link add shape up type ifb
tc qdisc replace dev shape root tbf rate 100mbit burst 128k latency 50ms
tc qdisc replace dev eth0 root tbf rate 100mbit burst 128k latency 50ms
until printf 'qdisc del dev eth0 parent ffff:fff1\\nqdisc add dev eth0 ingress\\n' | tc -force -batch -; do :; done
tc filter add dev eth0 ingress pref {pref} protocol all u32 match u32 0 0 action mirred egress redirect dev shape
"""
ACCEPT_ALL = "tc filter add dev eth0 ingress pref 1 bpf bytecode '1,6 0 0 1'"
FIREWALL = """table inet strict {
    chain forward { type filter hook forward priority 0; tcp flags != syn drop; }
    chain output { type filter hook output priority 0; policy drop; oifname { "lo", "eth0" } accept; }
}"""
UPLOAD_BYTES = 4_000_000
SINK = """
import hashlib, socket
server = socket.create_server(("", 9000), family=socket.AF_INET6, dualstack_ipv6=True)
print("up", flush=True)
while True:
    with server.accept()[0] as s:
        s.sendall(hashlib.sha256(s.makefile("rb").read()).digest())
"""
UPLOAD = f"""
import hashlib, os, socket, sys
data = os.urandom({UPLOAD_BYTES})
s = socket.create_connection((sys.argv[1], 8080), 10)
s.sendall(data)
s.shutdown(socket.SHUT_WR)
assert s.recv(32) == hashlib.sha256(data).digest()
"""


def make(fresh_lab: Callable[..., Lab], tmp_path: Path, tcx: bool) -> Lab:
    env = {}
    if not tcx:
        lib, wrapper = tmp_path / "no_tcx.so", tmp_path / "meshd"
        subprocess.run([*CC, "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", str(lib), f"{SUPPORT}/no_tcx.c"], check=True)
        wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD={lib} exec {MESHD} "$@"\n')
        wrapper.chmod(0o755)
        env["MESHD"] = str(wrapper)
    lab = fresh_lab(nodes=2, plane="ebpf", env=env)
    if tcx and "tcx links" not in lab.driver(1):
        pytest.skip(f"probed for tcx: {lab.driver(1)}")
    assert ("tcx links" in lab.driver(1)) == tcx
    return lab


def publish(lab: Lab) -> None:
    lab.create("--name", "web", "--mode", "global", "-p", "8080:8000", "-p", "8081:8000", IMAGE, n=2)
    lab.wait_serving("web")
    lab.wait_published(8080)


def keep_connections(lab: Lab) -> Callable[[], None]:
    """Returns a check that none of them has broken."""
    opened = lab.spawn(0, sys.executable, "-c", KEEPALIVE, lab.addr(1), stdin=-1, stdout=-1)
    assert opened.stdout.readline() == "up 2\n"

    def check() -> None:
        opened.stdin.write("\n")
        opened.stdin.flush()
        assert opened.stdout.readline() == "kept\n"
    return check


def doctor(lab: Lab) -> str:
    return " ".join(lab.meshctl(1, "doctor", rc=None).stdout.split())


def wait_shared(lab: Lab, since: int = 0) -> None:
    wait_for(lambda: "protocols=IPv4" in lab.log(1, since), 20, "first packets to pass the other program")


def shaped(lab: Lab, device: str, unit: str = "packets") -> int:
    queues = json.loads(lab.node_exec(1, "tc", "-s", "-j", "qdisc", "show", "dev", device).stdout)
    return int(next(q[unit] for q in queues if q["kind"] == "tbf"))


def ipv6_address(lab: Lab) -> str:
    return str(re.findall(r"inet6 (fd\S+)/", lab.node_exec(1, "ip", "-6", "addr", "show", "dev", "eth0").stdout)[0])


def our_prefs(lab: Lab) -> list[str]:
    return re.findall(r"pref (\d+) bpf .*handle 0x6d65", lab.node_exec(1, "tc", "filter", "show", "dev", "eth0", "ingress").stdout)


def test_a_tcx_program_goes_on_filtering_and_closes_no_port(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = make(fresh_lab, tmp_path, tcx=True)
    publish(lab)
    kept = keep_connections(lab)
    load = lab.load(f"{lab.addr(1)}:8080")
    lab.node_exec(1, sys.executable, f"{SUPPORT}/tcx_guard.py", "eth0", "8081", NEXT)
    wait_shared(lab)
    load.more(20)
    result = load.stop()
    assert not result["failed"], result
    kept()
    assert lab.dial(lab.addr(1), 8081) == "dropped"

    lab.verb("stop", 1)
    lab.node_exec(1, sys.executable, f"{SUPPORT}/tcx_guard.py", "eth0", "8081", OK)
    assert lab.dial(lab.addr(1), 8080) == "refused"
    lab.verb("start", 1)
    lab.wait_published(8080, 1)
    kept()
    assert lab.dial(lab.addr(1), 8081) == "dropped"


@pytest.mark.long
@pytest.mark.parametrize("tcx", [True, False])
def test_a_shaper_closes_no_port(fresh_lab: Callable[..., Lab], tmp_path: Path, tcx: bool) -> None:
    lab = make(fresh_lab, tmp_path, tcx)
    lab.meshctl(1, "network", "rm", "ingress", stdin="y\n")
    overlay(lab, "ingress", "--ingress", "--ipv6")
    publish(lab)
    kept = keep_connections(lab)
    lab.node_exec(1, "sh", "-c", SHAPER.format(pref=10))
    wait_shared(lab)
    lab.wait_published(8080, 1)
    before = shaped(lab, "shape"), shaped(lab, "eth0")
    kept()
    keep_connections(lab)()
    assert shaped(lab, "shape") >= before[0] + 80 and shaped(lab, "eth0") >= before[1] + 3 * 80
    six = ipv6_address(lab)
    wait_for(lambda: lab.dial(six, 8080) == "open", 20, "the port on IPv6")

    lab.verb("kill", 1)
    lab.verb("start", 1)
    lab.wait_nodes()
    kept()
    assert "u32 filter" not in doctor(lab)
    assert our_prefs(lab) == ([] if tcx else ["9"])
    lab.meshctl(1, "swarm", "leave", "--force")
    wait_for(lambda: not our_prefs(lab), 20, "our filter to go")
    assert "mirred" in lab.node_exec(1, "tc", "filter", "show", "dev", "eth0", "ingress").stdout


@pytest.mark.long
def test_a_shaper_gets_whole_uploads(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = make(fresh_lab, tmp_path, tcx=True)
    lab.meshctl(1, "network", "rm", "ingress", stdin="y\n")
    overlay(lab, "ingress", "--ingress", "--ipv6")
    lab.create("--name", "sink", "--constraint", f"node.id=={lab.node_id(1)}", "-p", "8080:9000", "-p", "8081:8000", IMAGE)
    pid = lab.running("sink")[0]["Status"]["ContainerStatus"]["PID"]
    sink = lab.spawn(None, "nsenter", "-t", str(pid), "-n", sys.executable, "-c", SINK, stdout=-1)
    assert sink.stdout.readline() == "up\n"
    lab.wait_published(8081)
    lab.node_exec(1, "sh", "-c", SHAPER.format(pref=10))
    wait_shared(lab)
    six = ipv6_address(lab)
    wait_for(lambda: lab.dial(six, 8081) == "open", 20, "the port on IPv6")

    def upload() -> None:
        for address in lab.addr(1), six, lab.addr(2):  # the last one arrives through the tunnel
            before = shaped(lab, "shape", "bytes")
            lab.client(sys.executable, "-c", UPLOAD, address)
            assert UPLOAD_BYTES < shaped(lab, "shape", "bytes") - before < 1.5 * UPLOAD_BYTES, address

    upload()
    lab.verb("stop", 1)
    lab.node_exec(1, "nft", FIREWALL)
    upload()


@pytest.mark.long
def test_filters_with_the_first_priority_without_tcx(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = make(fresh_lab, tmp_path, tcx=False)
    publish(lab)
    kept = keep_connections(lab)
    for _ in range(2):
        lab.node_exec(1, "sh", "-c", ACCEPT_ALL)
        wait_for(lambda: lab.dial(lab.addr(1), 8080) == "open" and our_prefs(lab) == ["1"], 20, "our filter to be first")
        wait_shared(lab)
        kept()  # the other filter overwrites tc_index

    lab.node_exec(1, "sh", "-c", SHAPER.format(pref=1))
    wait_for(lambda: "the u32 filter with pref 1 on eth0 runs before" in doctor(lab), 30, "doctor to name it")
    lab.node_exec(1, "sh", "-c", SHAPER.format(pref=2))
    wait_for(lambda: lab.dial(lab.addr(1), 8080) == "open", 20, "the advice to work")
