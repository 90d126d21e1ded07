# SPDX-License-Identifier: GPL-2.0-or-later
"""No flow breaks while its task lives: idle or busy, of TCP, UDP or WebSocket, by IPv4 or IPv6 (tests/support/subscribers.py).

    client ── router ── n1 (app), n2 (news)         to both nodes, to an address of the cluster, and from app to the virtual IP
"""
import os
import signal
import subprocess
import sys
import time

import pytest
from machines import DRIVERS, Machine, Network, Place
from meshlab import MESHD, SUPPORT, run, wait_for
from released import built
from subscribers import NAME, PORT, connect
from test_upgrade import inside

SCRIPT = f"{SUPPORT}/subscribers.py"
SHARED = ["192.0.2.50", "2001:db8:1::50"]
PUBLIC = ["192.0.2.11", "192.0.2.12", "2001:db8:1::11", "2001:db8:1::12", *SHARED]
FLOWS = 1024


@pytest.fixture(scope="module")
def released() -> str:
    try:
        return str(built() / "meshd")
    except LookupError as e:
        pytest.skip(str(e))


def reaches(place: Place, target: str) -> bool:
    with place.entered(), connect(target, b"a"):
        return True


@pytest.mark.long
@pytest.mark.parametrize("driver", DRIVERS)
def test_no_flow_breaks_while_its_task_lives(network: Network, released: str, driver: str) -> None:
    n1, n2, _, client = network.lan(six=True)
    switch, options = network.machines[0], ["--flows", str(FLOWS)]
    n1.program = n2.program = released
    cluster = network.cluster({n1: PUBLIC[0], n2: PUBLIC[1]}, driver, options)
    cluster.overlay("net", "--ipv6")
    for n in n1, n2:  # a slow run must not let idle datagram flows expire
        n.sysctl("net.netfilter.nf_conntrack_udp_timeout=900", "net.netfilter.nf_conntrack_udp_timeout_stream=900")
    python = [f"--mount=type=bind,source={p},target={p},readonly" for p in ("/usr", "/lib", "/lib64", SCRIPT) if os.path.exists(p)]
    news = cluster.service("news", n2, "--network", "net", "-p", f"{PORT}:{PORT}", "-p", f"{PORT}:{PORT}/udp", "-l", f"mesh.http.host={NAME}",
                           "-l", f"mesh.http.port={PORT}", "-l", "mesh.http.tls=off", *python, command=[sys.executable, SCRIPT])
    app = cluster.service("app", n1, "--network", "net")
    for address in SHARED:
        n1.meshctl("address", "create", address)
    for address in PUBLIC:
        wait_for(lambda: reaches(client, f"websocket,{address},80"), 30, f"the name to answer at {address}")
    outside = [f"{kind},{a},{port}" for a in PUBLIC for kind, port in (("tcp", PORT), ("udp", PORT), ("websocket", 80))]
    virtual = [f"{kind},{cluster.vip('news', 'net', six)},{PORT}" for six in (False, True) for kind in ("tcp", "udp")]
    clients: list[subprocess.Popen[str]] = []

    def subscribe() -> None:
        for prefix, targets in ([], outside), (inside(app.json, True), virtual):
            p = client.spawn(*prefix, sys.executable, SCRIPT, *targets, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            assert p.stdout and p.stdout.readline() == "{}\n"
            clients.append(p)

    def check(after: str) -> None:
        for target in outside:  # news by UDP is sent only once, so all ways must be open
            assert target.startswith("udp") or wait_for(lambda: reaches(client, target), 30, f"a new connection after {after}: {target}")
        os.kill(news.json["Status"]["ContainerStatus"]["PID"], signal.SIGUSR1)
        for p in clients:
            print(file=p.stdin, flush=True)
            assert p.stdout and p.stdout.readline() == "{}\n", after

    def restart(node: Machine, how: int) -> None:
        node.stop(how)
        node.program, size = MESHD, len(node.log())
        node.start(*options, driver=driver)
        wait_for(lambda: "taken over from before" in node.log()[size:], 60, f"{node} to take over")

    def flood() -> None:
        with client.entered():
            for address in PUBLIC * FLOWS:
                connect(f"tcp,{address},{PORT}", b"a").close()
        run(*inside(app.json, True), sys.executable, "-Bc",
            f"import sys; sys.path += ['{SUPPORT}']; from subscribers import connect\nfor _ in range({3 * FLOWS}): connect('{virtual[0]}', b'a').close()")

    subscribe()
    for n in n1, n2:
        restart(n, signal.SIGTERM)
        check(f"the upgrade of {n}")
    subscribe()
    flood()
    check("a flood")
    for n in n1, n2:
        for seconds in 0.6, 4.5:
            switch.ip(f"link set {n}-eth0 nomaster")
            time.sleep(seconds)
            switch.ip(f"link set {n}-eth0 master br0")
            check(f"a loss of {seconds} s at {n}")
        restart(n, signal.SIGKILL)
        check(f"a restart of {n}")
    flood()
    check("another flood")
