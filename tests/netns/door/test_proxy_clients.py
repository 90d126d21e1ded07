# SPDX-License-Identifier: GPL-2.0-or-later
"""HAProxy behind and before other proxies. support/bare_proxy.py has the picture."""
import json
import socket
import ssl
import struct
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from ipaddress import ip_address
from pathlib import Path

import pytest
from bare_proxy import CLIENT, CLIENT6, NODE, PATIENCE_S, PORT, Proxy, Reply, rule, target
from machines import Network
from meshlab import wait_for

CDN, CDN6, BALANCER, OFFICE, OFFICE6, OTHER = "192.0.2.130", "2001:db8:c::1", "192.0.2.70", "203.0.113.7", "2001:db8:1::7", "203.0.113.200"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
CLOSED = (ConnectionError, ssl.SSLError)


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    proxy.setup = {"TrustedProxies": [*(f"172.16.{n}.0/24" for n in range(120)), "192.0.2.128/25", "2001:db8:c::/48"], "ProxyProtocolFrom": [BALANCER, NODE],
                   "AccessLog": {"Name": "json-file"}}
    proxy.route("web", "web.test")
    proxy.route("office", "office.test", sources=["203.0.113.0/25", "2001:db8:1::/48"], addresses=[NODE])
    yield proxy
    proxy.close()


def named(*clients: str) -> list[str]:
    return [f"X-Forwarded-For: {c}" for c in clients]


def client_of(r: Reply) -> str:
    values = [v for k, v in r.seen["headers"] if k in ("x-forwarded-for", "x-real-ip")]
    assert len(values) == 2 and values[0] == values[1]
    return str(values[0])


def v1(client: str) -> bytes:
    return (f"PROXY TCP6 {client} 2001:db8:9::9 4000 443\r\n" if ":" in client else f"PROXY TCP4 {client} 192.0.2.99 4000 443\r\n").encode()


def v2(client: str) -> bytes:
    body = ip_address(client).packed + ip_address("2001:db8:9::9" if ":" in client else "192.0.2.99").packed + struct.pack("!HH", 4000, 443)
    body += b"\xea\0\3abc"  # an extension, as AWS sends one
    return SIGNATURE + struct.pack("!BBH", 0x21, 0x21 if ":" in client else 0x11, len(body)) + body


def listener(p: Proxy, service: str) -> socket.socket:
    """A task whose connections the test serves itself."""
    task = p.task(service)
    task.address = next(p.addresses)
    with p.machine.entered():
        s = socket.create_server((task.address, PORT))
    s.settimeout(PATIENCE_S)
    return s


def test_the_client_is_the_last_address_that_is_not_trusted(p: Proxy) -> None:
    p.certify("web.test")
    p.apply()
    assert not p.warnings()
    for source, tls in (CDN, False), (CDN6, True):
        c = p.connect("web.test", tls, source)
        for sent, client in {OTHER: OTHER, f"{OFFICE}, {OTHER}": OTHER, f"{OFFICE}|{OTHER}": OTHER, f"{OFFICE},{OTHER} , 172.16.3.1|{CDN6}": OTHER,
                             f"{OTHER}:4000": OTHER, f"::ffff:{OTHER}": OTHER, OFFICE6.upper(): OFFICE6, f"[{OFFICE6}]:4000": OFFICE6,
                             f'{OFFICE}", {OTHER}': OTHER, f'"\\, {OTHER}': OTHER, f"{OFFICE}, " * 500 + OTHER: OTHER,
                             f"{OFFICE}, unknown": source, f"{OFFICE}, 1.2.3": source, "": source, "172.16.3.1": "172.16.3.1"}.items():
            assert client_of(c.ask("/", *named(*sent.split("|")))) == client, sent[-80:]
        r = c.ask("/", f"X_Forwarded_For: {OFFICE}", f"X-Real-IP: {OFFICE}", f"Forwarded: for={OFFICE}", f"X-Forwarded-Host: {OFFICE}")
        assert client_of(r) == source and OFFICE not in r.text
    for source in CLIENT, CLIENT6:
        assert client_of(p.ask("web.test", "/", *named(OFFICE), source=source)) == source
    p.setup = None
    p.apply()
    assert client_of(c.ask("/", *named(OFFICE))) == CDN6


def test_the_client_counts_for_limits_bans_and_canaries(p: Proxy) -> None:
    p.route("split", "split.test", targets=[target("split"), target("canary", 0)], rules=[rule("canary", "range", value=OFFICE)])
    p.route("sticky", "sticky.test", tasks=2, affinity_s=60)
    p.route("slow", "slow.test")
    p.routes["slow"]["routes"] = [{**p.routes["slow"], "options": {"ratelimit": "1/1h"}}]
    p.task("canary")
    p.apply()
    c = p.connect("web.test", source=CDN)
    assert [c.ask("/", *named(a), host="office.test").status for a in (OFFICE, OTHER, OFFICE6)] == [200, 403, 200]
    assert [c.ask("/", *named(a), host="split.test").by for a in (OFFICE, OTHER)] == ["canary.1", "split.1"]
    assert [c.ask("/", *named(a), host="slow.test").status for a in (OFFICE, OFFICE, OTHER)] == [200, 429, 200]
    tasks = [{c.ask("/", *named(f"203.0.113.{n}"), host="sticky.test").by for _ in range(2)} for n in range(20)]
    assert {len(t) for t in tasks} == {1} and len(set.union(*tasks)) == 2
    p.bans = [OTHER]
    assert p.apply() == 0 and [c.ask("/", *named(a)).status for a in (OTHER, OFFICE)] == [403, 200]

    stays, goes = p.connect("web.test", source=BALANCER, first=v2(OFFICE)).websocket(), p.connect("web.test").websocket()
    p.routes["web"]["targets"] = [target("web", closed=True, clients=[OFFICE])]
    p.apply()
    wait_for(lambda: not goes.echoes(), what="the forbidden WebSocket to end")
    assert stays.echoes()


def test_a_trusted_proxy_may_end_tls_also_across_a_reload(p: Proxy) -> None:
    task, = p.route("shop", "shop.test", tls="on")
    p.route("plain", "plain.test", tls="off")
    p.apply()
    https = [*named(OFFICE), "X-Forwarded-Proto: https"]
    c = p.connect("shop.test", source=CDN)
    assert [c.ask("/", *https).status, c.ask("/", *named(OFFICE)).status, p.ask("shop.test", "/", *https).status] == [200, 308, 308]
    assert c.ask("/", *https, host="plain.test").status == 200
    task.state = "starting"
    p.apply()
    with ThreadPoolExecutor() as pool:
        held = pool.submit(p.ask, "shop.test", "/", *https, source=CDN)
        wait_for(lambda: "conn_cur=1" in p.runtime("show table waiting"), what="the request to wait")
        assert not p.start()
        task.state = "serving"
        p.apply()
        for r in held.result(), c.ask("/", *https):
            assert client_of(r) == OFFICE and ["x-forwarded-proto", "https"] in r.seen["headers"]


@pytest.mark.parametrize("passthrough", [False, True])
def test_the_proxy_protocol_from_a_balancer(p: Proxy, passthrough: bool) -> None:
    if passthrough:
        p.route("own", "own.test", tls="passthrough")
    p.certify("office.test")
    p.bans = ["203.0.113.9"]
    p.apply()
    assert not p.warnings()
    for tls in False, True:
        def ask(first: bytes, *headers: str, source: str = BALANCER, host: str = "office.test") -> Reply:
            return p.connect("office.test", tls, source, first=first).ask("/", *headers, host=host)

        for header in v1, v2:
            assert [client_of(ask(header(a))) for a in (OFFICE, OFFICE6, "::ffff:" + OFFICE)] == [OFFICE, OFFICE6, OFFICE]
            assert ask(header(OTHER), *named(OFFICE)).status == 403
            assert client_of(ask(header(CDN), *named(OFFICE))) == OFFICE
        assert client_of(ask(SIGNATURE + b"\x20\0\0\0", host="web.test")) == BALANCER, "its health check"
        assert [client_of(ask(b"", source=s, host="web.test")) for s in (CLIENT, NODE)] == [CLIENT, NODE]
        for first in b"", v2("203.0.113.9"):
            with pytest.raises(CLOSED):
                ask(first)
    with pytest.raises(CLOSED):
        p.connect("office.test", True, first=v1(OFFICE))


def test_the_proxy_protocol_to_a_task(p: Proxy) -> None:
    p.route("old", "old.test", tasks=0, proxy_protocol="v1")
    p.route("own", "own.test", tasks=0, proxy_protocol="v2", tls="passthrough")
    p.apply()
    with listener(p, "old") as old, listener(p, "own") as own, ThreadPoolExecutor() as pool:
        assert p.apply() == 0
        c = p.connect("old.test", source=CDN)
        for client in OFFICE, OTHER:
            reply = pool.submit(c.ask, "/", *named(client))
            s, _ = old.accept()
            p.sockets.append(s)  # stays open, and must not get the next client's request
            with s.makefile("rb") as f:
                assert f.readline().startswith(f"PROXY TCP4 {client} {NODE} ".encode()) and f.readline() == b"GET / HTTP/1.1\r\n"
            s.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
            assert reply.result().status == 204
        pool.submit(p.connect, "own.test", True, BALANCER, first=v1(OFFICE6))
        with own.accept()[0] as s:
            got = s.recv(53, socket.MSG_WAITALL)
        assert (got[:12], got[16:32], got[52]) == (SIGNATURE, ip_address(OFFICE6).packed, 0x16)
    wait_for(lambda: [w[7] for w in p.requests()] == [OFFICE, OTHER, OFFICE6], what="the clients in the lines for the access log")


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
@pytest.mark.parametrize("setting", [0, 65536])
def test_large_headers_pass_both_ways(p: Proxy, version: str, setting: int) -> None:
    p.setup = {"MaxHeaderBytes": setting}
    p.route("sso", "sso.test", tasks=0)
    p.certify("sso.test")
    with listener(p, "sso") as task, ThreadPoolExecutor() as pool:
        p.apply()
        for count in 1, 16, 200:
            values = [f"c{n}=".ljust((setting or 22 << 10) // count - 14, "0") for n in range(count)]
            sent = values if version == "--http1.1" else [v[:len(v) * 9 // 10] for v in values]  # curl sends no more by HTTP/2
            curl = pool.submit(p.machine.run, "curl", "-sSk", version, "--noproxy", "*", "--resolve", f"sso.test:443:{NODE}", "https://sso.test/",
                               "-w", "%{header_json}", *(w for v in sent for w in ("-H", f"Cookie: {v}")))
            with task.accept()[0] as s, s.makefile("r") as f:
                head = "".join(iter(lambda: f.readline().strip(), ""))
                s.sendall(("HTTP/1.1 204 No Content\r\nConnection: close\r\n" + "".join(f"Set-Cookie: {v}\r\n" for v in values) + "\r\n").encode())
            assert all(v in head for v in sent) and json.loads(curl.result().stdout)["set-cookie"] == values
