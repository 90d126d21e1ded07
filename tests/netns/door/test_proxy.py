# SPDX-License-Identifier: GPL-2.0-or-later
"""What HAProxy does with the configuration and the commands of control/features/door/haproxy. support/bare_proxy.py has the picture."""
import collections
import hashlib
import http.client
import itertools
import os
import posixpath
import random
import re
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import unquote

import pytest
from bare_proxy import CLIENT, CLIENT6, NODE, PORT, Client, Proxy, Task, id_of, rule, target
from machines import Network
from meshlab import ROOT, wait_for


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    yield proxy
    proxy.close()


def answers(c: Client, n: int, *headers: str) -> dict[str | int, int]:
    return collections.Counter(c.ask("/", *headers).by for _ in range(n))


def wait_reused(c: Client, task: Task) -> None:
    """HAProxy closes a connection that is idle for half a second, so a client that is held up may need another series."""
    def no_new_connection() -> bool:
        before = task.accepted
        return answers(c, 6)[task.name] > 1 and task.accepted == before
    wait_for(no_new_connection, what=f"the connection to {task.name} to be used again")


def refused(p: Proxy, host: str, tls: bool = False, source: str = CLIENT) -> bool:
    try:
        p.ask(host, tls=tls, source=source)
    except (ConnectionError, ssl.SSLError):
        return True
    return False


def tls_task(p: Proxy, service: str, host: str) -> bytes:
    """Starts a task that ends TLS itself, and returns its certificate."""
    der = p.certify(host)
    (p.dir / "task.pem").write_text(p.certs.pop(host))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(p.dir / "task.pem")
    p.task(service, context)
    return der


def test_names_and_paths(p: Proxy) -> None:
    p.route("shop", "shop.test", "www.shop.test")
    p.route("api", "shop.test", "api.test", paths=["/api", "/v2/api"])
    p.route("admin", "shop.test", paths=["/api/admin"])
    p.route("any", "*.shop.test")
    assert p.apply() == 1 and not p.warnings() and not p.problem
    for host, by in {"shop.test": "shop.1", "SHOP.Test": "shop.1", "shop.test:8080": "shop.1", "shop.test.": "shop.1", "shop.test.:80": "shop.1",
                     "www.shop.test": "shop.1", "x.shop.test": "any.1", "x.y.shop.test": 404, "xshop.test": 404, "shop.testx": 404, "shop.tes": 404,
                     "api.test": 404, NODE: 404, "[::1]": 404, "*.shop.test": 404, "shop.test/api": 404, "shop.test:80@evil.test": 404,
                     "evil.test,shop.test": 404, "=acme/shop.test": 404}.items():
        assert p.ask(host).by in (by, 400 if by == 404 else by), host
    for path, by in {"/api": "api.1", "/api/": "api.1", "/api/x": "api.1", "/api?x=/../": "api.1", "/v2/api/x": "api.1", "/apix": "shop.1", "/ap": "shop.1",
                     "/API": "shop.1", "/v2": "shop.1", "/?/api": "shop.1", "/api/admin/x": "admin.1", "/api/admins": "api.1", "/api/a..b/...": "api.1",
                     "/x/../api": 400, "/api/..": 400, "/api/../x": 400, "/api/%2e%2E/x": 400, "/api/.%2e%2fx": 400, "/api/..;/x": 400,
                     "/api/x%2f..%2f..": 400, "/api/..\\x": 400, "http://shop.test/api": "api.1"}.items():
        assert p.ask("shop.test", path).by == by, path
    assert p.ask("shop.test", "/api/a%20b?c=d").seen["path"] == "/api/a%20b?c=d"
    assert p.ask("shop.test", "/", "Host: api.test").status == 400
    assert p.ask("nobody.test").text == "No service answers at this name and path.\n"
    lines = p.requests()
    assert ["200", "*.shop.test", id_of("any") + ".http"] in [[w[0], w[5], w[6].split("/")[0]] for w in lines]
    assert {w[5] for w in lines} == {"shop.test", "www.shop.test", "*.shop.test", "-"}, "no name that a client has chosen"
    assert p.ask("www.shop.test:80").by == "shop.1"
    wait_for(lambda: "www.shop.test:80" in [w[5] for w in p.requests()], what="a line with the port, which only the shortcut leaves there")


def test_other_spellings_of_a_path(p: Proxy) -> None:
    p.route("shop", "shop.test", "whole.test", "*.one.test", "*.all.test", "own.all.test")
    p.route("admin", "office.test", sources=["203.0.113.0/24"])
    p.route("api", "shop.test", paths=["/api"])
    p.certify("shop.test")
    p.apply()
    p.routes["admin"].update(hosts=["shop.test", "a.one.test", "*.all.test"], paths=["/admin", "/api/v1/keys"])
    assert p.apply() == 0 and p.ask("shop.test", "/admin/").by == 403
    for path in ("//admin/", "/%61dmin", "/admi%6E/%zz", "/%2561dmin", "/./admin", "/%2e/admin", "/x/../admin", "/x/%2e%2E/admin", "/../admin", "/x/..;/admin",
                 "/x%2F..%2Fadmin", "/admin%2fx", "/admin%252fx", "/%2Fadmin", "/\\admin", "/admin\\x", "/x/..%5Cadmin", "/admin;a=b/x", "/;a/admin", "/admin%3B",
                 "/;a%2Fb/admin", "/a%2Fb/../admin", "/admin%00", "//host/admin", "/api//v1/keys", "/api/v1;a/keys", "/api/v1/%6beys"):
        assert [p.ask(host, path).by for host in ("shop.test", "a.one.test", "b.all.test")] == [400] * 3, path
        assert p.ask("shop.test", path, tls=True).by == 400, path
        assert [p.ask(host, path).by for host in ("whole.test", "b.one.test", "own.all.test")] == ["shop.1"] * 3, path
    for path in "admin/", "./admin", "*/../admin", "http:/admin", "http://shop.test//admin", "/admin#x", "/x/.." * 1000 + "/admin":
        assert p.ask("shop.test", path).by == 400, path
    for path in ("/a%2Fb", "/a%2Fadmin", "/a//admin", "/x/../y", "/x/./admin", "/;jsessionid=1", "/x;a/admin", "/100%", "/admin%20guide", "/%61dmins", "/a\\b", "/%C3%A4",
                 "/.well-known/x", "/x?to=//admin/../", "/test/https%3A%2F%2Fshop.test%2Fadmin/", "/api/group%2Fproject", "/api//x", "/api/x;type=text%2Fhtml"):
        seen = p.ask("shop.test", path).seen
        assert (seen["task"], seen["path"]) == ("api.1" if path.startswith("/api") else "shop.1", path)
    assert p.ask("shop.test", "http://shop.test").by == "shop.1"
    assert "lua" not in p.errors().lower()


def test_no_server_reads_a_path_as_that_of_another_route(p: Proxy) -> None:
    """A server takes some of these steps, in any order."""
    steps: list[Callable[[str], str]] = [unquote, posixpath.normpath, lambda s: s.replace("\\", "/"), lambda s: re.sub(";[^/]*", "", s), lambda s: re.sub("/+", "/", s)]
    routes = {"/a/b/": "ab", "/b/a/": "ba", "/a/": "a", "/": "root"}
    for prefix, service in routes.items():
        p.route(service, "shop.test", paths=[prefix.rstrip("/") or "/"])
    p.apply()
    rng, c, served = random.Random(1), p.connect("shop.test"), 0
    parts = list(itertools.product(["a", "a", "b", "b", "x", "%61", "", ".", "..", ".%2e"], ["/", "/", "/", "%2F", "\\", "%5c", ";", "%3b"]))
    for _ in range(2000):
        path = "/" + "".join(name + end for name, end in rng.choices(parts, k=rng.randint(1, 4)))
        if (by := c.ask(path).by) == 400:
            continue
        served, readings = served + 1, {path}
        for _ in steps:
            readings |= {step(r) for step in steps for r in readings}
        assert {next(f"{s}.1" for prefix, s in routes.items() if (r + "/").startswith(prefix)) for r in readings} == {by}, path
    assert served > 500


def test_a_client_cannot_forge_its_address(p: Proxy) -> None:
    p.route("shop", "shop.test")
    p.certify("shop.test")
    p.apply()
    forged = [f"{name}: 10.9.9.9" for name in ("X-Forwarded-For", "x-forwarded-for", "X_Forwarded_For", "X-Real-IP", "X_Real_IP", "Forwarded", "X-Forwarded-Proto",
                                               "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded")]
    for source, tls in ((CLIENT, False), (CLIENT, True), (CLIENT6, True)):
        got = p.ask("shop.test", "/", *forged, "X_Other: kept", tls=tls, source=source).seen["headers"]
        assert sorted(got) == [["host", "shop.test"], ["x-forwarded-for", source],
                               ["x-forwarded-proto", "https" if tls else "http"], ["x-real-ip", source], ["x_other", "kept"]]
        for alone in forged:
            assert "10.9.9.9" not in str(p.ask("shop.test", "/", alone.upper(), tls=tls, source=source).seen["headers"]), alone


def test_redirect_and_challenge(p: Proxy) -> None:
    p.route("shop", "shop.test", tls="on", sources=["203.0.113.0/24"])
    p.route("api", "api.test", tls="on", paths=["/api"])
    p.route("plain", "plain.test", tls="off")
    p.certify("api.test")
    p.apply()
    r = p.ask("API.test:80", "/api/a?b=c")
    assert (r.status, r.headers["Location"]) == (308, "https://api.test/api/a?b=c")
    assert p.ask("api.test", "/api", "X-Forwarded-Proto: https").status == 308
    assert p.ask("plain.test").by == "plain.1" and refused(p, "plain.test", tls=True) and refused(p, "", tls=True)
    assert p.connect("api.test", tls=True).ask(host="plain.test").status == 404
    challenge = "/.well-known/acme-challenge/"
    assert p.ask("shop.test", challenge + "a-B_1").status == 308, "there is no account yet"
    p.thumbprint = "Thumb-print_1"
    assert p.apply() == 0
    assert [p.ask(host, challenge + "a-B_1").text for host in ("shop.test", "api.test")] == ["a-B_1.Thumb-print_1"] * 2
    assert [p.ask("shop.test", challenge + token).status for token in ("<script>", "a/b", "", "a" * 129)] == [308] * 4
    assert (p.ask("other.test", challenge + "a").by, p.ask("plain.test", challenge + "a").by) == (404, "plain.1")


def test_only_the_clusters_own_challenges_are_answered_but_on_both_ports(p: Proxy) -> None:
    challenge = "/.well-known/acme-challenge/"
    p.route("mail", "mail.test")
    p.certify("mail.test")
    p.thumbprint, p.tokens = "print", ["ours"]
    p.apply()
    for tls in False, True:
        assert p.ask("mail.test", challenge + "ours", tls=tls).text == "ours.print"
        assert [p.ask("mail.test", challenge + token, tls=tls).by for token in ("our", "ours2", "ours/x")] == ["mail.1"] * 3
    p.tokens = []
    assert p.apply() == 0 and p.ask("mail.test", challenge + "ours").by == "mail.1"


def test_each_request_is_balanced_and_tasks_change_without_a_reload(p: Proxy) -> None:
    first, = p.route("web", "web.test")
    p.apply()
    c = p.connect("web.test")
    assert answers(c, 5) == {"web.1": 5}
    wait_reused(c, first)
    second, third, fourth = (p.task("web") for _ in range(3))
    fourth.state, third.node = "starting", "far"
    assert p.apply() == 0 and answers(c, 30) == {"web.1": 10, "web.2": 10, "web.3": 10}
    wait_reused(c, second)
    first.state, p.silent = "draining", ["far"]
    assert p.apply() == 0 and answers(c, 6) == {"web.2": 6}
    p.silent = []
    assert p.apply() == 0 and answers(c, 6) == {"web.2": 3, "web.3": 3}
    p.routes["web"]["hosts"] = ["new.test"]
    assert p.apply() == 0 and (c.ask().by, c.ask(host="new.test").status) == (404, 200)
    del p.routes["web"]
    assert p.apply() == 0 and c.ask(host="new.test").by == 404


def test_a_draining_task_finishes_its_requests_and_keeps_no_connection(p: Proxy) -> None:
    p.route("web", "web.test", tasks=0)
    p.apply()
    # With the usual options HAProxy's own purge would close the connections too, seconds later.
    old = p.task("web")
    p.runtime(f"add server {id_of('web')}.http/{id_of(old.name)}:{old.address}:{PORT} {old.address}:{PORT} pool-max-conn -1 pool-purge-delay 1h")
    assert p.apply() == 0
    with ThreadPoolExecutor(4) as pool:
        held = [pool.submit(p.connect("web.test").ask, "/hold") for _ in range(4)]
        wait_for(lambda: old.requests == 4)
        p.task("web")
        old.state = "draining"
        p.apply()
        assert p.ask("web.test").by == "web.2"
        old.go.set()
        assert [h.result().by for h in held] == ["web.1"] * 4
    wait_for(lambda: not old.open, what="the idle connections to be closed")


def test_requests_are_tried_again_where_that_is_safe(p: Proxy) -> None:
    dead, dropping, good = p.route("web", "web.test", tasks=3)
    p.apply()
    dead.kill()
    dropping.drops = True
    c = p.connect("web.test")
    assert {c.ask("/", body=b"x").by for _ in range(6)} == {"web.2", "web.3"}
    assert {c.ask("/drop").by for _ in range(6)} == {"web.3"}
    good.drops, before = True, good.requests + dropping.requests
    assert p.connect("web.test").ask("/drop", body=b"pay").status == 502
    assert good.requests + dropping.requests == before + 1, "a POST that a task has got is not sent again"


@pytest.mark.parametrize("reason", ["slow", "errors"])
def test_a_paused_task_gets_only_what_the_last_other_one_fails(p: Proxy, reason: str) -> None:
    good, _ = p.route("web", "web.test", tasks=2, by_load=reason == "slow", targets=[target("web", avoids_errors=reason == "errors")])
    p.apply()
    p.paused = ["web.2"]
    assert p.apply() == 0
    c = p.connect("web.test")
    assert answers(c, 210) == {"web.1": 210}

    third = p.task("web")
    assert p.apply() == 0 and set(answers(c, 210)) == {"web.1", "web.3"}
    third.state = "gone"
    p.route("other", "other.test")
    assert p.apply() == 1
    c = p.connect("web.test")
    assert answers(c, 210) == {"web.1": 210}

    good.drops = True
    assert c.ask("/drop").by == "web.2"
    good.kill()
    assert c.ask().by == "web.2" and p.warnings() == []


def test_a_client_of_http2_gets_the_last_answer_or_status_502(p: Proxy) -> None:
    tasks = p.route("web", "web.test", tasks=4)
    p.certify("web.test")
    p.apply()

    def status() -> str:
        return str(p.machine.run("curl", "-sSk", "--noproxy", "*", "--resolve", f"web.test:443:{NODE}", "https://web.test/drop", "-o", "/dev/null",
                                 "-w", "%{http_version} %{http_code}").stdout)

    for task in tasks[1:]:
        task.drops = True
    assert {status() for _ in range(4)} == {"2 200"} and sum(task.requests for task in tasks) > 12, "most needed all their attempts"
    tasks[0].drops = True
    assert status() == "2 502"


def test_a_request_waits_for_a_task(p: Proxy) -> None:
    p.route("sleeper", "sleeper.test", tasks=0, targets=[target("sleeper", sleeps=True, vip="10.1.0.1", port=PORT)])
    p.route("web", "web.test", tasks=0)
    vip = p.task("vip", address="10.1.0.1")
    p.apply()
    assert p.ask("sleeper.test").by == "vip.1"
    task = p.task("sleeper")
    assert p.apply() == 0 and p.ask("sleeper.test").by == "sleeper.1"
    wait_for(lambda: not vip.open)
    task.state = "draining"
    assert p.apply() == 0 and p.ask("sleeper.test").by == "vip.1"
    assert p.ask("web.test").status == 503
    assert p.runtime(f"show stat {id_of('web')}.http 2 -1 typed").count(".wretr.1:MCP:u64:3\n") == 1


def wait_held(p: Proxy, n: int) -> None:
    wait_for(lambda: sum(map(int, re.findall(r"conn_cur=(\d+)", p.runtime("show table waiting")))) == n, what=f"{n} requests to wait")


def test_requests_wait_for_a_task_that_starts(p: Proxy) -> None:
    old, new = p.route("web", "web.test", tasks=2)
    p.route("own", "own.test", tasks=0, tls="passthrough")
    tls_task(p, "own", "own.test")
    own, upload = p.tasks[-1], os.urandom(300000)
    old.state, new.state, own.state = "draining", "starting", "starting"
    p.certify("web.test")
    p.apply()
    with ThreadPoolExecutor(3) as pool:
        post = pool.submit(p.connect("web.test", tls=True).ask, body=upload)
        passed = pool.submit(p.ask, "own.test", tls=True)
        wait_held(p, 2)
        own.state = "serving"
        assert p.apply() == 0 and passed.result().by == "own.1"
        p.route("other", "other.test")
        assert p.apply() == 1
        forbidden = pool.submit(p.ask, "web.test", source="192.0.2.9")
        wait_held(p, 2)  # the old process has passed the upload on
        p.routes["web"]["targets"] = [target("web", closed=True, clients=[CLIENT])]
        old.kill()
        new.state = "serving"
        assert p.apply() == 0
        assert post.result().by == "web.2" and post.result().seen["sha256"] == hashlib.sha256(upload).hexdigest()
        assert forbidden.result().status == 403 and not old.requests and not p.warnings()


def test_a_wait_ends_and_has_room_for_so_many(p: Proxy) -> None:
    old, new = p.route("web", "web.test", tasks=2)
    old.state, new.state = "draining", "starting"
    p.apply()
    config = p.dir / "haproxy.cfg"
    config.write_text(config.read_text().replace("lua.wait 30 if { sc0_conn_cur le 2000 }", "lua.wait 4 if { sc0_conn_cur le 1 }"))
    assert p.start() == ""
    with ThreadPoolExecutor() as pool:
        first = pool.submit(p.ask, "web.test")
        wait_held(p, 1)
        assert p.ask("web.test").by == "web.1" and old.requests == 1
        assert first.result().by == "web.1"


def test_an_old_process_passes_its_last_requests_on(p: Proxy) -> None:
    old, = p.route("web", "web.test", targets=[target("web", closed=True, clients=["192.0.2.7"])])
    p.certify("web.test")
    p.apply()
    plain, secure, late = (p.connect("web.test", tls, "192.0.2.7") for tls in (False, True, False))
    socket_before = p.connect("web.test", source="192.0.2.7").websocket()
    assert [c.ask().by for c in (plain, secure, late)] == ["web.1"] * 3
    p.route("other", "other.test")
    assert p.apply() == 1
    p.task("web")
    old.state = "gone"
    assert p.apply() == 0
    for c, scheme in ((plain, "http"), (secure, "https")):
        r = c.ask("/", "X-Forwarded-For: 10.9.9.9", body=b"x" * 100000)
        assert r.by == "web.2" and r.headers["Connection"] == "close"
        assert [v for k, v in r.seen["headers"] if k in ("x-forwarded-for", "x-forwarded-proto")] == ["192.0.2.7", scheme]
    assert late.websocket().echoes() and socket_before.echoes()
    wait_for(lambda: len(old.open) == 1, what="the old process to close its idle connections")
    late.sock.close()
    socket_before.sock.close()
    wait_for(lambda: p.processes[0].poll() == 0, what="the old process to end")
    wait_for(lambda: len(p.requests()) == 7, what="one line for each request")


def test_no_request_fails_while_everything_changes(p: Proxy) -> None:
    task, = p.route("web", "web.test")
    p.certify("web.test")
    p.apply()
    done, answered = threading.Event(), {False: 0, True: 0}

    def load(tls: bool) -> None:
        c = p.connect("web.test", tls)
        while not done.wait(0.002):
            r = c.ask(body=b"x")
            assert r.status == 200
            answered[tls] += 1
            if r.headers["Connection"] == "close" or answered[tls] % 20 == 0:
                c = p.connect("web.test", tls)

    with ThreadPoolExecutor(2) as pool:
        loads = [pool.submit(load, tls) for tls in (False, True)]
        try:
            for i in range(6):
                old, task = task, p.task("web")
                old.state = "draining"
                p.certify("web.test")
                p.routes["web"]["hosts"] = ["web.test", f"alias{i}.test"]
                if i % 2:
                    p.route(f"new{i}", f"new{i}.test", tls="passthrough" if i == 3 else "on")
                assert p.apply() == i % 2
                before = dict(answered)  # a request may still wait for the old task to accept its connection
                wait_for(lambda: task.requests > 10 and all(answered[tls] > n for tls, n in before.items()) and not old.open
                         or any(f.done() for f in loads))
                old.kill()
        finally:
            done.set()
        for f in loads:
            f.result()


def test_certificates_come_and_go_without_a_reload(p: Proxy) -> None:
    def presented(host: str) -> bytes:
        return p.connect(host, tls=True).certificate()

    p.route("web", "a.test", "b.test", "*.b.test", "rsa.b.test")
    p.apply()
    assert refused(p, "a.test", tls=True)
    a, b, wild = (p.certify(host) for host in ("a.test", "b.test", "*.b.test"))
    assert p.apply() == 0 and [presented(h) for h in ("a.test", "B.test", "x.b.test")] == [a, b, wild]
    kept = p.connect("a.test", tls=True)
    renewed, rsa = p.certify("a.test"), p.certify("rsa.b.test", "rsa:2048")
    p.certs["a.test"] = "\nshutdown frontend http\n\n" + p.certs["a.test"].replace("\n", "\r\n\r\n")
    assert p.apply() == 0 and [presented(h) for h in ("a.test", "rsa.b.test", "x.b.test")] == [renewed, rsa, wild]
    assert kept.ask().status == 200
    del p.certs["b.test"]
    assert p.apply() == 0 and refused(p, "b.test", tls=True) and len(list((p.dir / "certs").iterdir())) == 3
    p.certs.clear()
    p.apply()
    assert refused(p, "a.test", tls=True) and not list((p.dir / "certs").iterdir()) and not p.problem


@pytest.mark.parametrize("running", [False, True])
def test_a_certificate_that_does_not_load_harms_no_other_name(p: Proxy, running: bool) -> None:
    p.route("web", "good.test", "bad.test")
    p.certify("good.test")
    if running:
        p.apply()
    p.certify("bad.test")
    key = "-----BEGIN PRIVATE"
    p.certs["bad.test"] = p.certs["bad.test"].partition(key)[0] + key + p.certs["good.test"].partition(key)[2]
    p.apply()
    assert "does not load the certificate of bad.test: " in p.problem
    assert p.ask("good.test", tls=True).status == 200 and refused(p, "bad.test", tls=True)
    p.certify("bad.test")
    p.apply()
    assert p.ask("bad.test", tls=True).status == 200 and not p.problem


def test_a_new_daemon_adopts_the_process_and_a_new_process_has_all(p: Proxy) -> None:
    old, = p.route("web", "web.test")
    p.certify("web.test")
    p.apply()
    p.stop_driver()
    p.task("web")
    old.state, p.bans, p.routes["web"]["hosts"] = "draining", ["192.0.2.66"], ["web.test", "new.test"]
    new = p.certify("new.test")
    p.driver = p.start_driver()
    assert p.apply() == 0
    for crash in (False, True):
        if crash:
            p.processes[-1].kill()
            p.processes[-1].wait()
            assert p.start() == ""
            p.tell(started=True)
            assert p.follow(f"applied {p.version}") == 0
        c = p.connect("new.test", tls=True)
        assert c.certificate() == new and answers(c, 4) == {"web.2": 4} and refused(p, "web.test", source="192.0.2.66")


def test_a_command_that_a_daemon_has_left_half_done_costs_a_reload(p: Proxy) -> None:
    p.route("web", "a.test", "b.test")
    p.certify("a.test")
    p.apply()
    assert "Transaction created" in p.runtime(f"set ssl cert certs/{next((p.dir / 'certs').iterdir()).name} <<\n{p.certs['a.test']}")
    new = p.certify("b.test")
    assert p.apply() == 1 and not p.problem and p.connect("b.test", tls=True).certificate() == new


def test_drains_hold_while_reloads_fail(p: Proxy) -> None:
    old, _ = p.route("web", "web.test", tasks=2)
    p.apply()
    p.route("new", "new.test")
    old.state, p.refusal, p.version = "draining", "no memory", p.version + 1
    p.tell(**p.snapshot())
    p.follow("problem no memory")
    assert answers(p.connect("web.test"), 4) == {"web.2": 4}
    p.refusal = ""
    assert p.follow(f"applied {p.version}") == 1 and not p.problem and p.ask("new.test").by == "new.1"


def test_splits(p: Proxy) -> None:
    p.route("web", "web.test", tasks=3, targets=[target("web", 3), target("canary", 1), target("beta", 0), target("empty", 50)], rules=[
        rule("canary", "header", "X-Canary", "yes"), rule("beta", "header", "X-Beta"), rule("canary", "header", "X-Beta", "1"), rule("empty", "header", "X-Empty"),
        rule("canary", "cookie", "group", "a=b"), rule("beta", "cookie", "group"),
        rule("canary", "range", value="192.0.2.77"), rule("beta", "range", value="192.0.2.64/27"), rule("beta", "range", value="::/0")])
    p.route("other", "other.test")
    canary, _ = p.task("canary"), p.task("beta")
    p.apply()
    c = p.connect("web.test")
    got = answers(c, 400)
    assert 50 < got["canary.1"] < 160 and set(got) == {"canary.1", "web.1", "web.2", "web.3"}
    p.routes["web"]["targets"][1]["weight"] = 0
    assert p.apply() == 0
    for headers, by in {"X-Canary: yes": "canary", "x-canary: yes|X-Beta: 1": "canary", "X-Canary: yess": "web", "X-Canary: ye": "web", "X-Canary: YES": "web",
                        "X-Beta: 1": "beta", "X-Beta:": "beta", "X-Canary: no|X-Beta: 2": "beta", "X-Empty: 1|Cookie: group=b": "web",
                        "Cookie: x=1; group=a=b": "canary", "Cookie: group=a": "beta", "Cookie: groups=a": "web", "Cookie: group=a=b|X-Beta: 1": "beta"}.items():
        assert str(c.ask("/", *headers.split("|")).by).split(".")[0] == by, headers
    for source, by in {"192.0.2.63": "web", "192.0.2.64": "beta", "192.0.2.77": "canary", "192.0.2.95": "beta", "192.0.2.96": "web", CLIENT6: "beta"}.items():
        assert str(p.ask("web.test", source=source).by).split(".")[0] == by, source
    assert p.ask("web.test", "/", "X-Canary: yes", source="192.0.2.64").by == "canary.1"
    assert p.ask("other.test", "/", "X-Canary: yes").by == "other.1"
    canary.state = "draining"
    assert p.apply() == 0 and "canary.1" not in answers(c, 4, "X-Canary: yes")


def test_affinity(p: Proxy) -> None:
    def choices() -> list[str | int]:
        return [p.ask("web.test", source=f"192.0.2.{n}").by for n in range(1, 41)]

    first, *_ = p.route("web", "web.test", tasks=2, affinity_s=3600, targets=[target("web"), target("canary")])
    p.task("canary")
    p.apply()
    before = choices()
    assert set(before) == {"web.1", "web.2", "canary.1"} and choices() == before
    p.route("new", "new.test")
    assert p.apply() == 1 and choices() == before, "another process or node makes the same choices"
    p.task("web")
    assert p.apply() == 0 and choices() == before
    first.state = "draining"
    p.apply()
    assert all((now == was) == (was != "web.1") for now, was in zip(choices(), before))


def test_sources_addresses_and_policy(p: Proxy) -> None:
    p.route("office", "office.test", sources=["192.0.2.0/25", "2001:db8:1::/49"])
    p.route("inner", "inner.test", addresses=["198.51.100.2"])
    p.route("open", "open.test", targets=[target("open"), target("shut", 0, closed=True, clients=["192.0.2.200"])], rules=[rule("shut", "header", "Shut")])
    p.route("all", "all.test", targets=[target("all", closed=True, clients=["::/0"])])
    p.route("none", "none.test", targets=[target("none", closed=True)])
    p.task("shut")
    p.certify("open.test")
    p.apply()
    for source, status in {"192.0.2.127": 200, "192.0.2.128": 403, "2001:db8:1:7fff::1": 200, "2001:db8:1:8000::1": 403, "127.0.0.1": 200}.items():
        assert p.ask("office.test", "/", "X-Forwarded-For: 192.0.2.1", source=source).status == status, source
    assert [p.ask("inner.test", node=node).status for node in (NODE, "198.51.100.2")] == [404, 200]
    assert [p.ask(host, source=s).status for host in ("all.test", "none.test") for s in (CLIENT, CLIENT6)] == [200, 200, 403, 403]
    assert [p.ask("open.test", "/", "Shut: 1", source=s).by for s in (CLIENT, "192.0.2.200")] == [403, "shut.1"]
    c = p.connect("open.test", tls=True, source="192.0.2.128")
    assert (c.ask().status, c.ask(host="office.test").status) == (200, 403)
    p.routes["office"]["sources"] = ["192.0.2.128/25"]
    assert p.apply() == 0 and [p.ask("office.test", source=s).status for s in (CLIENT, "192.0.2.128")] == [403, 200]


def test_a_new_policy_ends_what_it_forbids(p: Proxy) -> None:
    p.route("web", "web.test")
    p.route("other", "other.test")
    p.certify("web.test")
    p.apply()
    stay = [p.connect("web.test", source="192.0.2.7").websocket(), p.connect("other.test").websocket()]
    go = [p.connect("web.test", True, source).websocket() for source in (CLIENT, CLIENT6)]
    p.routes["web"]["targets"] = [target("web", closed=True, clients=["192.0.2.4/30"])]
    assert p.apply() == 0
    wait_for(lambda: not any(c.echoes() for c in go), what="the forbidden WebSockets to end")
    assert all(c.echoes() for c in stay)


def test_bans(p: Proxy) -> None:
    p.route("web", "web.test")
    p.certify("web.test")
    p.apply()
    kept = p.connect("web.test", source="192.0.2.9")
    assert kept.ask().status == 200
    few = ["192.0.2.8/30", "2001:db8:bad::/48", NODE]
    for p.bans in (few, few + [f"172.16.{n // 256}.{n % 256}" for n in range(5000)]):
        assert p.apply() == 0
        assert all(refused(p, "web.test", tls, source) for tls in (False, True) for source in ("192.0.2.9", "2001:db8:bad::1"))
        assert [p.ask("web.test", source=s).status for s in ("192.0.2.12", CLIENT6, NODE)] == [200] * 3
    with pytest.raises(ConnectionError):
        kept.ask()
    p.bans = p.bans[1:]
    assert p.apply() == 0 and p.ask("web.test", source="192.0.2.9").status == 200 and refused(p, "web.test", source="2001:db8:bad::1")


def test_tls_is_passed_through_by_its_name(p: Proxy) -> None:
    p.route("web", "web.test", "web.pass.test")
    p.route("own", "own.test", "*.pass.test", tasks=0, tls="passthrough", sources=["192.0.2.0/25"])
    own, ours = tls_task(p, "own", "own.test"), p.certify("web.pass.test")
    p.certify("web.test")
    p.apply()
    assert not p.warnings()
    for host in ("own.test", "OWN.test", "x.pass.test"):
        c = p.connect(host, tls=True)
        assert c.certificate() == own and c.ask().by == "own.1"
    assert p.connect("web.pass.test", tls=True).certificate() == ours
    assert ["x-forwarded-for", CLIENT6] in p.ask("web.test", tls=True, source=CLIENT6).seen["headers"]
    assert p.connect("web.test", tls=True).ask(host="own.test").status == 421
    assert p.ask("own.test").status == 308
    assert refused(p, "own.test", True, "192.0.2.200") and refused(p, "nobody.test", True) and refused(p, "", True)
    # The first message of a client may come in several packets.
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = p.tls.wrap_bio(incoming, outgoing, server_hostname="own.test")
    with pytest.raises(ssl.SSLWantReadError):
        tls.do_handshake()
    with p.machine.connected(NODE, 443, source=CLIENT, seconds=60) as s:
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        s.sendall(outgoing.read(20))
        p.ask("web.test")
        s.sendall(outgoing.read())
        assert s.recv(1) == b"\x16"


def test_http2_and_uploads(p: Proxy) -> None:
    p.route("a", "a.test")
    p.route("b", "b.test")
    p.certify("a.test")
    p.apply()
    data = os.urandom(1 << 20) * 20
    (p.dir / "upload").write_bytes(data)
    common = ["-sSk", "--noproxy", "*", "--resolve", f"a.test:443:{NODE}", "https://a.test/", "-w", " %{http_version} %{num_connects}\n"]
    out = p.machine.run("curl", *common, "--next", *common, "-H", "Host: b.test", "--data-binary", f"@{p.dir}/upload",
                        "--next", *common, "--http1.1", "-H", "Transfer-Encoding: chunked", "--data-binary", f"@{p.dir}/upload").stdout.splitlines()
    assert '"a.1"' in out[0] and out[0].endswith(" 2 1")
    assert '"b.1"' in out[1] and out[1].endswith(" 2 0"), "one connection carries both names"
    assert all(hashlib.sha256(data).hexdigest() in line for line in out[1:]) and len(out) == 3


def test_the_parts_of_a_stream_are_not_held_back(p: Proxy) -> None:
    task, = p.route("web", "web.test")
    p.apply()
    c = p.connect("web.test")
    c.sock.sendall(b"GET /events HTTP/1.1\r\nHost: web.test\r\n\r\n")
    r = http.client.HTTPResponse(c.sock)
    r.begin()

    def delay() -> float:
        task.go.set()
        return -float(r.read1(16)) + time.monotonic()

    # By default the kernel is told to wait 200 ms for more. One quick part is enough to show that it is not.
    wait_for(lambda: delay() < 0.1, what="a part that comes at once")


def test_grpc(p: Proxy) -> None:
    def program(*args: str) -> "subprocess.Popen[str]":
        return p.machine.spawn("/usr/bin/python3", f"{ROOT}/tests/support/grpc_echo.py", *args, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def say(client: Any, *words: str) -> list[str]:
        print(*words, sep="\n", file=client.stdin, flush=True)
        return [client.stdout.readline().strip() for _ in words]

    p.route("rpc", "rpc.test", tasks=0)
    p.certify("rpc.test")
    (p.dir / "root.pem").write_text(p.certs["rpc.test"].partition("-----BEGIN PRIVATE")[0])
    for n in (1, 2):
        server = program("serve", f"10.2.0.{n}:{PORT}", f"rpc.{n}")
        p.tasks.append(SimpleNamespace(service="rpc", name=f"rpc.{n}", address=f"10.2.0.{n}", state="serving", node="here", kill=server.kill, out=server.stdout))
    client = program("call", f"{NODE}:443", "rpc.test", f"{p.dir}/root.pem")
    assert [t.out.readline() for t in p.tasks] == ["ready\n"] * 2
    p.apply()
    assert sorted(say(client, "one", "one")) == ["rpc.1 https", "rpc.2 https"]
    assert say(client, "fail", "stream", "stream") == ["NOT_FOUND as asked", "echo", "echo"]
    p.route("new", "new.test")
    assert p.apply() == 1
    p.tasks[0].state = "draining"
    p.apply()
    assert say(client, "one", "one", "stream", "fail") == ["rpc.2 https", "rpc.2 https", "echo", "NOT_FOUND as asked"]


def test_a_thousand_names(p: Proxy) -> None:
    task, = p.route("web", "web.test")
    p.apply()
    config = (p.dir / "haproxy.cfg").read_text()
    for n in range(1000):
        p.route(f"s{n}", f"name{n}.test", tasks=0, targets=[target("web", 1)], sources=["192.0.2.0/24"])
    assert p.apply() == 0 and {p.ask(f"name{n}.test").by for n in (0, 1, 500, 999)} == {task.name}
    assert (p.dir / "haproxy.cfg").read_text() == config, "no rule that each request would have to pass"


def test_no_text_of_the_state_becomes_configuration(p: Proxy) -> None:
    """Admission refuses all of these. The node does not rely on it."""
    chance = random.Random(1)
    parts = ["\n", "\n\n", "\r", " ", "\t", "#", ";", "'", '"', "\\", "${HOME}", "%[src]", "{", "}", "(", ")", ",", "|", "/", "<<", "@?", "*", "..", "é", "=", ":", "a" * 300]

    def bad(good: str) -> str:
        return chance.choice([good, good, good, good + "".join(chance.choices(parts, k=2)) + "INJECTED x", chance.choice(parts) + good, good + chance.choice(parts), ""])

    p.route("web", "web.test")
    p.certify("web.test")
    for _ in range(4):
        for n in range(60):
            p.route(f"s{n}", bad(f"s{n}.test"), bad("*.x.test"), tasks=0, paths=[bad("/a")], tls=chance.choice(["on", "off", "passthrough"]),
                    sources=[bad("192.0.2.0/24")], addresses=[bad("::/0")], affinity_s=chance.choice([0, 1, 2 ** 32 - 1]),
                    targets=[target(f"s{n}", 2 ** 32 - 1, sleeps=True, vip=bad("10.1.0.1"), port=chance.choice([0, 80, 70000]), closed=True, clients=[bad("::1")])],
                    rules=[rule("web", match, bad("name"), bad("192.0.2.1")) for match in ("header", "cookie", "range")])
            p.certs[bad(f"c{n % 3}.test")] = bad("") + p.certs["web.test"] + bad("")
        p.thumbprint, p.bans = bad("abc"), [bad("192.0.2.99") for _ in range(20)]
        p.apply()
        assert p.problem and p.ask("web.test", tls=True).by == "web.1"
        assert not [f for f in p.dir.rglob("*") if f.is_file() and "injected" in f.read_text().lower()]
        assert p.start() == "" and not p.warnings()
        p.tell(started=True)
