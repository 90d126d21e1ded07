# SPDX-License-Identifier: GPL-2.0-or-later
"""Crowds at the API's port for TLS, and nodes that are far away and behind a proxy."""
import contextlib
import os
import socket
import ssl
from collections.abc import Callable
from pathlib import Path

import pytest

from machines import Cluster, Network
from meshlab import MESHCTL, MESHD, Lab, wait_for
from tls_clients import TlsClients

FILES = 1536
BURST = 280  # more than the handshakes that run at once
X25519_SHARE = bytes.fromhex("00330024001d0020")  # in a ServerHello; the key follows
PROXY = """
listen managers
  mode tcp
  bind 192.0.2.11:2377
  timeout connect 5s
  timeout client 1h
  timeout server 1h
  tcp-request inspect-delay 5s
  tcp-request content accept if { req.ssl_hello_type 1 }
  tcp-request content reject
  server n1 192.0.2.11:12377
"""


def server_key_share(clients: TlsClients) -> bytes:
    incoming, outgoing, received = ssl.MemoryBIO(), ssl.MemoryBIO(), b""
    session = clients.context.wrap_bio(incoming, outgoing, server_hostname=clients.host)
    with clients.connect() as plain:
        while len(received.partition(X25519_SHARE)[2]) < 32:
            with contextlib.suppress(ssl.SSLWantReadError):
                session.do_handshake()
            plain.sendall(outgoing.read())
            assert (part := plain.recv(4096))
            incoming.write(part)
            received += part
    return received.partition(X25519_SHARE)[2][:32]


def test_a_burst_is_served_and_the_limit_is_named(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    (tmp_path / "meshd").write_text(f'#!/bin/bash\nulimit -S -n {FILES} -u 50\nexec -a meshd {MESHD} "$@"\n')
    (tmp_path / "meshd").chmod(0o755)
    lab = fresh_lab(nodes=1, plane="nft", images=False, env={"MESHD": str(tmp_path / "meshd"), "MESHD_API": "tcp://0.0.0.0:2376"})
    clients = TlsClients(lab)

    with contextlib.ExitStack() as kept:
        with pytest.raises(AssertionError, match=" 503 "):
            for _ in range(FILES):
                kept.enter_context(clients.get("/events"))
        assert FILES * 0.7 < len(os.listdir(f"/proc/{lab.pid(1)}/fd")) < FILES * 0.8
        for _ in range(20):  # these take the numbers of descriptors that the daemon has closed meanwhile
            local = kept.enter_context(socket.socket(socket.AF_UNIX))
            local.connect(lab.sock(1))
        lab.meshctl(1, "node", "ls")
        for program in MESHCTL, "docker":
            assert "reached its limit of" in lab.client(program, "node", "ls", env=clients.env, rc=1).stderr
        assert "too many connections over TLS" in lab.log(1)

    wait_for(lambda: not lab.node_exec(1, "ss", "-Htn", "exclude", "time-wait", "exclude", "listening", "sport = 2376").stdout, what="their end")
    assert clients.burst(BURST) == [200] * BURST

    # The processes are copies of one, and must not share its random numbers.
    assert server_key_share(clients) != server_key_share(clients)


def test_a_far_manager_joins_through_a_proxy_that_passes_only_tls(network: Network, tmp_path: Path) -> None:
    """n1 ── HAProxy ── 180 ms for a round trip ── n2"""
    n1, n2 = network.machine("n1"), network.machine("n2")
    network.tun(n1, "wan", "192.0.2.11/24", n2, "wan", "192.0.2.12/24", mtu=1500, delay=0.09)
    (tmp_path / "haproxy.cfg").write_text(PROXY)
    n1.spawn("haproxy", "-db", "-n", "100", "-f", str(tmp_path / "haproxy.cfg"))
    for node in n1, n2:
        node.start(driver="nft")
    n1.meshctl("swarm", "init", "--advertise-addr", "192.0.2.11:2377", "--listen-addr", "0.0.0.0:12377")
    wait_for(lambda: n1.dial("192.0.2.11", 2377) == "open", what="the proxy")

    Cluster(n1, "192.0.2.11", init=False).join(n2, "192.0.2.12", role="manager")
    wait_for(lambda: [n["ManagerStatus"]["Reachability"] for n in n2.get("/nodes")] == ["reachable"] * 2, what="two managers")
    n2.meshctl("config", "create", "far", "-", stdin="written at n2")
    assert [c["Spec"]["Name"] for c in n1.get("/configs")] == ["far"]

    # Each calls for votes while the other connects to it.
    n2.stop()
    n2.start(driver="nft")
    wait_for(lambda: n2.meshctl("node", "update", "--label-add", "far=yes", "n2"), 40, "a leader")
