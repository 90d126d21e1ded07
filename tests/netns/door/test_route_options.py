# SPDX-License-Identifier: GPL-2.0-or-later
"""What HAProxy does with the options of routes. support/bare_proxy.py has the picture; the last test has a whole cluster."""
import base64
import gzip
import http.client
import json
import re
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from bare_proxy import CLIENT6, PATIENCE_S, PORT, Handler, Proxy, Reply, Task, id_of, rule, target
from door import Door
from machines import Network
from meshlab import IMAGE, wait_for

PASSWORD = "pä:ss word of more than 16 bytes"
USERS = {
    "apr1": "$apr1$FT0SK4Js$8oN8Ga3S6q3DvnMyHVaiD1",
    "bcrypt": "$2y$05$lBkABHA61L4rOB009isIn.nvTkYp9EwKgBHncMf181FDnlY1kFL8q",
    "sha": "{SHA}IBSvPxgyli2eOf9Pet9AJmOZcZY=",
    "sha256": "$5$DD7nH0gD0vnqywdr$kwtpNmBxuPo0vONt2gNPeJyzVnlfj0N2A4uUEmbbsPB",
    "sha512": "$6$rounds=1000$jR9ilr6viHj.zZ3A$C.EHbQ3yv5zdt57zBbIRDOZsF14IdrVUW9zS47.DzPqKEJRRJb.VvzJKJDY4NDcB.a1uQzh106p7jo9Kl1qT.1",
    "md5": "$1$msTyKX6o$yhFauqSsqIPbuYrVa41At/",
}
SLOW_HASH = "$2y$09$SVx215WCDRtkVLxuHXr9lO5A9QLmFfvKTI7UL.VEio1EnO/jQ/3R6"
HTPASSWD = "# staff\r\n\r\n" + "".join(f"{name}:{hashed}\r\n" for name, hashed in USERS.items())
PAGE = b"a page " * 50000


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    proxy = Proxy(network.machine("door"), tmp_path)
    yield proxy
    proxy.close()
    assert proxy.warnings() == [] and "runtime error" not in proxy.errors()


def serve(p: Proxy, service: str, *routes: dict[str, Any]) -> None:
    """Routes of SERVICE.test. Each has fields of struct door_route; its other keys are options."""
    p.route(service, f"{service}.test", tasks=int(service not in p.routes))
    outer, fields = p.routes[service], {"hosts", "paths", "port", "users", "auth", "targets", "rules", "roots", "route_name", "base_path", "within", "also"}
    outer["routes"] = [{**outer, **{k: r[k] for k in fields & set(r)}, "options": {k: r[k] for k in r if k not in fields}} for r in routes]


def basic(text: str = HTPASSWD) -> dict[str, Any]:
    return {"auth.basic": "staff", "users": base64.b64encode(text.encode()).decode()}


def login(user: str = "apr1", password: str = PASSWORD) -> str:
    return "Authorization: Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def got(r: Reply, name: str) -> list[str]:
    """The values that the task has got, as CGI reads names."""
    return [value for key, value in r.seen["headers"] if re.sub(r"[\W_]", "-", key) == name]


def request(p: Proxy, method: str, host: str, path: str, *headers: str) -> http.client.HTTPResponse:
    c = p.connect(host)
    c.sock.sendall("\r\n".join([f"{method} {path} HTTP/1.1", f"Host: {host}", *headers, "", ""]).encode())
    r = http.client.HTTPResponse(c.sock, method=method)
    r.begin()
    return r


def test_rules_choose_a_route(p: Proxy) -> None:
    def by(path: str, *headers: str, host: str = "web.test", body: bytes | None = None) -> str | int:
        r = p.connect(host).ask(path, *headers, body=body)
        return "".join(got(r, "route")) or r.by if r.status == 200 else r.status

    rules: dict[str, dict[str, Any]] = {
        "id": {"match.path": r"^/(api/)?users/\d+$"}, "style": {"match.path": r"(?i)\.css$", "match.not.path": "^/private"},
        "write": {"match.method": "POST,PUT", "paths": ["/api"]}, "beta": {"match.header.X-Beta": "^a, b$"}, "find": {"match.query.q": "^a b$"},
        "first": {"paths": ["/first"], "priority": "5"}, "only": {"hosts": ["only.web.test"], "match.method": "POST"},
        "review": {"hosts": ["*.web.test"], "match.host": r"^(pr-\d+|only)\."}}
    serve(p, "web", {}, *({**r, "request.header.Route": name} for name, r in rules.items()))
    p.route("api", "web.test", paths=["/api", "/first/long"])
    p.apply()
    for path, route in {"/": "web.1", "/api/x": "api.1", "/apis": "web.1", "/users/7?x": "id", "/api/users/7": "id", "/%75sers/7": "id", "/users/7%0a": "web.1",
                        "/a%20b.CSS": "style", "/private/a.css": "web.1", "/?q=x&%71=a+b": "find", "/?qq=a+b": "web.1", "/first/long/a.css": "first",
                        "/a//b": "web.1", "/" + "a" * 6000 + ".css": "style"}.items():
        assert by(path) == route, path
    for path in ("//users/7", "/./users/7", "/x/../users/7", "/users/7;x", "/users%2F7", "/%2575sers/7", "/secret;.css", "//private/a.css", "/%61pi/x", "//x/users/7"):
        assert by(path) == 400, path
    assert (by("/api/x", body=b"x"), by("/x", body=b"x")) == ("write", "web.1")
    assert (by("/", "X-Beta: no", "x-beta: a, b"), by("/", "X-Beta: a")) == ("beta", "web.1")
    assert [by("/", host=f"{name}.web.test") for name in ("PR-7", "pr-x", "only")] == ["review", 404, "review"]
    assert by("/", host="only.web.test", body=b"") == "only"

    p.routes["web"]["routes"][1]["options"]["match.path"] = "^/people"
    assert p.apply() == 0 and (by("/people"), by("/users/7")) == ("id", "web.1")


def test_a_further_route_has_its_own_port(p: Proxy) -> None:
    serve(p, "web", {}, {"paths": ["/console"], "port": PORT + 1})
    p.apply()
    with p.machine.entered(), socket.create_server((p.tasks[0].address, PORT + 1)) as console:
        console.settimeout(PATIENCE_S)
        p.connect("web.test").sock.sendall(b"GET /console HTTP/1.1\r\nHost: web.test\r\n\r\n")
        with console.accept()[0] as s:
            assert s.recv(4096).startswith(b"GET /console ")
    assert p.ask("web.test").by == "web.1"


def test_redirects_and_paths(p: Proxy) -> None:
    serve(p, "old", {"redirect.1": r"^https?://(www\.)?old.test/a(?P<rest>.*) https://new.test${rest} permanent", "redirect.2": "/b/ /c$$/",
                     "redirect.3": "^http://old.test/go/(.*) /$1"}, {"paths": ["/all"], "redirect": "https://new.test/"})
    serve(p, "web", {"strip": "/api/v1,/api"}, {"paths": ["/en"], "rewrite.1": "^/en(/(.*))?$ /$2", "rewrite.2": "- %2F"},
          {"paths": ["/blog"], "strip": "/blog", "prefix": "/sites/blog"}, {"paths": ["/ping"], "rewrite": "/health"})
    p.apply()
    for method, path, status, location in [("GET", "/a/x%2Fy?q=1", 301, "https://new.test/x%2Fy?q=1"), ("POST", "/a", 308, "https://new.test"),
                                           ("GET", "/b/x/b/", 302, "http://old.test/c$/x/c$/"), ("GET", "/go//else.test", 302, "/else.test"),
                                           ("PUT", "/all/x", 307, "https://new.test/"), ("GET", "/x", 200, None)]:
        r = request(p, method, "old.test", path)
        assert (r.status, r.headers["Location"]) == (status, location)
    for path, seen in {"/api": "/", "/api?q": "/?q", "/api/": "/", "/api/v1/api/a%2Fb?q": "/api/a%2Fb?q", "/apis": "/apis", "/en": "/",
                       "/en/a-b-c/d?x-y": "/a%2Fb%2Fc/d?x-y", "/blog/x": "/sites/blog/x", "/ping/x?q": "/health?q"}.items():
        assert p.ask("web.test", path).seen["path"] == seen
    assert got(p.ask("web.test", "/api/x", "X-Forwarded-Prefix: /own"), "x-forwarded-prefix") == ["/api"]
    assert got(p.ask("web.test", "/ping", "X_Replaced_Path: /own"), "x-replaced-path") == ["/ping"]
    assert [p.ask("web.test", path).status for path in ("/blog/%2e%2e/x", "/en/..-x")] == [400, 400]


def test_no_detour_leads_to_a_protected_path(p: Proxy) -> None:
    serve(p, "web", {}, {"paths": ["/admin"], **basic()}, {"paths": ["/admin/public"]}, {"paths": ["/api"], "strip": "/api"},
          {"paths": ["/old"], "rewrite": "^/old/(.*)-(.*) /$2/$1"}, {"paths": ["/in"], "strip": "/in", "prefix": "/admin"},
          {"paths": ["/staff"], "strip": "/staff", "prefix": "/internal", **basic()}, {"paths": ["/all"], "strip": "/all", **basic()},
          {"paths": ["/metrics"], "port": PORT + 1, **basic()}, {"paths": ["/shared"], "port": PORT, **basic()})
    p.routes["web"]["port"] = PORT
    serve(p, "rules", {}, {"match.path": r"^/reports/\d+$", **basic()}, {"paths": ["/notes"], "match.method": "POST", **basic()},
          {"paths": ["/api"], "strip": "/api"})
    serve(p, "closed", basic(), {"paths": ["/feed"], "strip": "/feed"}, {"paths": ["/admin"], **basic(), "auth.basic": "admins"})
    p.apply()

    for path in ("/Admin", "/ADMIN/users", "/%41dmin", "//Admin", "/x/../Admin", "/Admin;x/y", "/adm%C4%B1n", "/api/admin", "/api/Admin/users", "/api//admin",
                 "/api/%61dmin", "/api/admin/PUBLIC", "/old/users-admin", "/in/users", "/internal/x", "/api/internal", "/Shared"):
        assert p.ask("web.test", path).status == 400, path
    for path in ("/", "/Admins", "/x/Admin", "/a%20b", "/x/../y", "/.well-known/x", "/admin/public/a%2Fb", "/api/admin/public", "/api/orders", "/old/a-b",
                 "/api/metrics", "/api/staff", "/All"):
        assert p.ask("web.test", path).status == 200, path
    assert (p.ask("web.test", "/admin/users").status, p.ask("web.test", "/admin/users", login()).status) == (401, 200)

    assert [p.ask("rules.test", path).status for path in ("/reports/7", "/Reports/7", "/api/reports/7", "/Reports/x", "/Notes")] == [401, 400, 400, 200, 200]
    assert [p.connect("rules.test").ask(path, body=b"x").status for path in ("/notes", "/Notes", "/api/notes", "/x")] == [401, 400, 400, 200]
    assert [p.ask("closed.test", path).status for path in ("/feed/x", "/feed/admin")] == [200, 400]
    assert [p.ask("closed.test", path, login()).status for path in ("/x", "/admin", "/Admin")] == [200, 200, 400]


class Pages(Handler):
    """The path is the media type. The header Chunk asks for an answer without a length, with so many bytes."""

    def do_GET(self) -> None:
        if size := int(self.headers["Chunk"] or 0):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (size, PAGE[:size]))
            return
        self.wfile.write(b"HTTP/1.1 200 OK\r\nServer: x\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s" % (self.path[1:].encode(), len(PAGE), PAGE))


def test_headers_cors_and_compression(p: Proxy) -> None:
    text = """a  %[src] "$HOME" ${x} 'b' \\n # if { } ,)"""
    serve(p, "web", {"request.header.X-Text": text, "request.header.Cookie": "", "request.header.Host": "inner", "hsts": "600,subdomains,preload"})
    serve(p, "api", {"cors.origins": "https://a.test,https://b.test", "cors.methods": "GET,PUT", "cors.credentials": "true", **basic()})
    serve(p, "page", {"compress": "true", "response.header.Server": "", "response.header.Policy": text * 90, "cors.origins": "*"})
    p.tasks[-1].RequestHandlerClass = Pages
    p.certify("web.test")
    p.apply()
    r = p.ask("web.test", "/", "X_Text: own", "Cookie: a=b", tls=True)
    assert [got(r, name) for name in ("x-text", "cookie", "host")] == [[text], [], ["inner"]]
    assert r.headers["Strict-Transport-Security"] == "max-age=600; includeSubDomains; preload"
    assert "Strict-Transport-Security" not in p.ask("web.test").headers

    a = request(p, "OPTIONS", "api.test", "/", "Origin: https://b.test", "Access-Control-Request-Method: PUT")
    assert [a.status, *(a.headers[f"Access-Control-Allow-{x}"] for x in ("Origin", "Methods", "Credentials"))] == [200, "https://b.test", "GET,PUT", "true"]
    for origin, allowed in [("https://a.test", "https://a.test"), ("https://a.test.x", None)]:
        a = request(p, "OPTIONS", "api.test", "/", f"Origin: {origin}")
        assert (a.status, a.headers["Access-Control-Allow-Origin"], a.headers["Vary"]) == (401, allowed, "Origin")

    a = request(p, "GET", "page.test", "/text/html;charset=utf-8", "Accept-Encoding: br, gzip")
    assert gzip.decompress(a.read()) == PAGE
    assert [a.headers[name] for name in ("Server", "Policy", "Vary", "Access-Control-Allow-Origin")] == [None, text * 90, "Accept-Encoding", "*"]
    for size in 100, len(PAGE):
        assert gzip.decompress(request(p, "GET", "page.test", "/", "Accept-Encoding: gzip", f"Chunk: {size}").read()) == PAGE[:size]
    for path, accepted in [("/text/html", "identity"), ("/text/event-stream", "gzip"), ("/image/png", "gzip")]:
        assert request(p, "GET", "page.test", path, f"Accept-Encoding: {accepted}").read() == PAGE


def test_limits_for_each_client(p: Proxy) -> None:
    serve(p, "web", {"ratelimit": "1/1h", "ratelimit.burst": "3", "targets": [target("web"), target("canary")]},
          {"paths": ["/fast"], "ratelimit": "5/1s", "ratelimit.burst": "1"}, {"paths": ["/office"], "sources": "192.0.2.8/29,2001:db8::8"})
    p.task("canary")
    p.apply()
    for source in ("192.0.2.1", "192.0.2.2", CLIENT6):
        replies = [p.ask("web.test", "/", f"X-Forwarded-For: 192.0.2.9{i}", source=source) for i in range(5)]
        assert [r.status for r in replies] == [200, 200, 200, 429, 429] and 3000 < int(replies[-1].headers["Retry-After"]) <= 3600
    for status in (429, 200):
        wait_for(lambda status=status: p.ask("web.test", "/fast").status == status, what=f"{status} for a client that keeps asking", every=0.01)
    assert [p.ask("web.test", "/office", source=s).status for s in ("192.0.2.9", "2001:db8::8", "192.0.2.1", CLIENT6)] == [200, 200, 403, 403]


def test_basic_authentication(p: Proxy) -> None:
    serve(p, "web", {**basic(), "auth.basic.header": "X-User", "auth.basic.realm": "The staff", "targets": [target("web"), target("canary", 0)],
                     "rules": [rule("canary", "header", "canary")]}, {"paths": ["/open"]})
    canary, sleeper = p.task("canary"), p.task("elsewhere")
    serve(p, "sleeps", {**basic(), "auth.basic.remove": "true", "targets": [target("asleep", sleeps=True, vip=sleeper.address, port=PORT)]})
    serve(p, "lost", basic(""))
    serve(p, "newer", {"auth.passkey": "x"})
    p.apply()
    for n, user in enumerate([*USERS, *USERS]):
        r = p.ask("web.test", "/", login(user), "X-User: root", "X_User: root")
        assert got(r, "x-user") == [user] and got(r, "authorization") == [login(user).split(": ")[1]]
        assert p.ask("web.test", "/", login(user, PASSWORD + "x"), source=f"192.0.2.{n + 2}").status == 401
    for headers in (["A: b"], [login("nobody")], [login("u")], [login("bcrypt", PASSWORD + "\0x")], [login("sha", "")], [login("apr1", "")], ["Authorization: Basic ="],
                    [login("root"), login()], ["Canary: 1"]):
        r = p.ask("web.test", "/", *headers, source=CLIENT6)
        assert (r.status, r.headers["WWW-Authenticate"]) == (401, 'Basic realm="The staff"')
    assert p.ask("sleeps.test").status == 401 and canary.accepted + sleeper.accepted == 0
    assert p.ask("web.test", "/", login(), "Canary: 1").by == "canary.1"
    assert got(p.ask("sleeps.test", "/", login()), "authorization") == []
    assert got(p.ask("web.test", "/open", "X.User: root"), "x-user") == []
    assert "h2c" not in p.ask("web.test", "/open", "Connection: Upgrade", "Upgrade: x, h2c", "Upgrade: y").text
    assert [p.ask(host, "/", login()).status for host in ("lost.test", "newer.test")] == [503, 503]
    assert p.problem == f"service {id_of('newer')} has an option that is not valid"


def test_a_right_password_gets_in_while_others_guess(p: Proxy) -> None:
    def guess(n: int) -> None:
        while not over.is_set():
            guesses.append(p.ask("web.test", "/", login("slow", "wrong"), source=f"192.0.2.{n % 5 + 1}").status)

    serve(p, "web", basic(f"slow:{SLOW_HASH}\nsame:{SLOW_HASH.replace('$2y', '$2b')}"))
    p.apply()
    guesses: list[int] = []
    over = threading.Event()
    with ThreadPoolExecutor(6) as pool:
        began, guessers = time.monotonic(), [pool.submit(guess, n) for n in range(6)]
        try:
            wait_for(lambda: len(guesses) > 20, PATIENCE_S, "the saved time to be used up")
            assert p.ask("web.test", "/", login("slow"), source=CLIENT6).status == 200
            assert p.ask("web.test", "/", login("same")).status == 200, "from the address of a guesser"
        finally:
            over.set()
        assert [g.result() for g in guessers] and set(guesses) == {401}
    assert len(guesses) < 45 + 10 * (time.monotonic() - began), "a hash takes over 10 ms, and the guesses have a tenth of the time"


def test_expressions_take_long_cookies_and_urls(p: Proxy) -> None:
    rules = {"beta": ".*beta=true.*", "word": r"\w+=on\b", "either": "(.+-a|[0-9a-f]*-b)$"}
    serve(p, "web", {"redirect": "(.*)/docs$ ${1}/docs/"}, *({"match.header.Cookie": r, "request.header.Route": name} for name, r in rules.items()))
    serve(p, "rules", {}, {"match.path": "^/(a|a|aa)+(b|c)$|^/a", **basic()}, {"match.header.A": r"a\w*a\w*b"})
    p.apply()
    c, cookies = p.connect("web.test"), "Cookie: " + "; ".join(f"s{i}={'a' * 4000}" for i in range(5))
    for _ in range(50):
        for more, route in {"": [], "; beta=true; x=1": ["beta"], "; ab=on": ["word"], "-b": ["either"]}.items():
            assert got(c.ask("/?code=" + "a" * 1000, cookies + more), "route") == route
    assert c.ask("/" + "a" * 4000 + "/docs").headers["Location"] == f"http://web.test/{'a' * 4000}/docs/"

    assert [p.ask("rules.test", path).status for path in ("/aab", "/" + "a" * 60, "/x")] == [401, 400, 200]
    wait_for(lambda: p.ask("rules.test", "/", "A: " + "a" * 20000).status == 429, what="subjects that are not ordinary to be refused", every=0.001)
    assert p.ask("rules.test", "/", "A: " + "x" * 20000).status == 200


def test_tls_to_tasks(p: Proxy) -> None:
    def task_for(host: str) -> str:
        p.certify(host)
        pem = p.certs.pop(host)
        (p.dir / "task.pem").write_text(pem)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(p.dir / "task.pem")
        for t in p.tasks:
            t.state = "gone"
        p.task("inner", context)
        return pem[:pem.index("-----BEGIN PRIVATE")]

    other, root = task_for("web.test"), task_for("web.test")
    verify, to = {"backend.tls": "verify", "backend.tls.root": "root"}, {"targets": [target("inner")]}
    routes: dict[str, dict[str, Any]] = {"web": {**verify, "roots": root}, "named": {**verify, "roots": root, "backend.tls.name": "web.test"},
                                         "any": {"backend.tls": "insecure"}, "name": {**verify, "roots": root}, "lost": verify,
                                         "root": {**verify, "roots": other, "backend.tls.name": "web.test"}}
    for name, r in routes.items():
        p.route(name, tasks=0)
        serve(p, name, {**r, **to})
    p.apply()
    with ThreadPoolExecutor(6) as pool:
        assert list(pool.map(lambda name: p.ask(f"{name}.test").by, routes)) == ["inner.2"] * 3 + [503] * 3
    assert p.connect("web.test").websocket().echoes()

    task_for("web.test")
    assert p.apply() == 0 and [p.ask(host).by for host in ("any.test", "web.test")] == ["inner.3", 503], "a server that is added checks, too"


class Gate(Handler):
    """An authentication service. Its refusals have the request as their body, in two chunks."""

    def do_GET(self) -> None:
        if self.headers["Cookie"] == "session=good":
            self.wfile.write(b"HTTP/1.1 202 Accepted\r\nRemote-User: ann\r\nX-Auth-Token: %s\r\nOther: x\r\nSet-Cookie: session=new\r\nSet-Cookie: other=x\r\n"
                             b"Content-Length: 2\r\n\r\nok" % (b"t" * 3000))
            return
        text = json.dumps({"path": self.path, "headers": self.headers.items(), "padding": "x" * int(self.headers["Padding"] or 0)}).encode()
        self.wfile.write(b"HTTP/1.1 %s No\r\nLocation: /login\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nKeep-Alive: timeout=5\r\nTransfer-Encoding: chunked\r\n\r\n"
                         b"1\r\n{\r\n%x\r\n%s\r\n0\r\n\r\n" % ((self.headers["Status"] or "401").encode(), len(text) - 1, text[1:]))


def test_forward_authentication(p: Proxy) -> None:
    ask = {"auth.forward": f"http://gate:{PORT}/verify?a=%20", "auth": target("gate")}
    serve(p, "web", {**ask, "auth.forward.headers": "Remote-User,Remote-Groups,X-Auth-*", "auth.forward.cookies": "session", "strip": "/app"},
          {**ask, "paths": ["/sso"], "auth.forward.signin": "/oauth2/start"}, {"paths": ["/lost"], "auth.forward": "http://gone"})
    web: Task = p.tasks[0]
    gate = p.task("gate")
    gate.RequestHandlerClass = Gate
    p.apply()
    r = p.connect("web.test").ask("/app/x?q=1", "Status: 303", "X-Forwarded-Uri: /open", "X-Original-URL: /open", "Remote-User: root",
                                  "X-Mesh-Backend: x", host="WEB.test.", body=b"body")
    assert (r.status, r.headers["Location"], r.headers.get_all("Set-Cookie"), r.headers["Keep-Alive"]) == (303, "/login", ["a=1", "b=2"], None)
    assert json.loads(r.text)["path"] == "/verify?a=%20"
    assert sorted(f"{k}: {v}" for k, v in json.loads(r.text)["headers"]) == [
        f"host: gate:{PORT}", "status: 303", "x-forwarded-for: 192.0.2.1", "x-forwarded-host: web.test", "x-forwarded-method: POST", "x-forwarded-proto: http",
        "x-forwarded-uri: /app/x?q=1", "x-real-ip: 192.0.2.1"]
    assert len(json.loads(p.ask("web.test", "/", "Padding: 19000").text)["padding"]) == 19000
    r = p.ask("web.test", "/", "Padding: 200000")
    assert r.status == 401 and "has over 20 kB" in r.text
    assert p.ask("web.test", "/sso?a=1&b").headers["Location"] == "/oauth2/start?rd=%2Fsso%3Fa%3D1%26b"
    good = "Cookie: session=good"
    assert p.ask("web.test", "/lost", good).status == 503 and web.accepted == 0

    r = p.connect("web.test").ask("/app/x", good, "Remote_User: root", "Remote-Groups: admins", "X-Auth-Role: admin", body=PAGE)
    assert [got(r, name) for name in ("remote-user", "remote-groups", "x-auth-role", "x-auth-token", "other")] == [["ann"], [], [], ["t" * 3000], []]
    assert r.headers.get_all("Set-Cookie") == ["session=new"]
    c = p.connect("web.test")
    assert c.ask("/", good, "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==").status == 101 and c.echoes()
    gate.kill()
    assert p.ask("web.test", "/", good).status == 503


@pytest.mark.parametrize("writable", [True, False])
def test_a_name_waits_for_the_process_that_protects_it(p: Proxy, writable: bool) -> None:
    p.route("web", "web.test")
    p.route("part", "part.test", paths=["/admin"])
    p.route("other", "other.test")
    p.apply()
    serve(p, "web", basic())
    serve(p, "part", basic())
    p.refusal, obstacle = "no memory", p.dir / ("unused" if writable else "options.lua")
    obstacle.mkdir()
    p.version += 1
    p.tell(**p.snapshot())
    if writable:
        p.follow("problem no memory")
    wait_for(lambda: "web.test=http" not in p.runtime("show map routes.map"), what="the names to be held")
    clients = [p.connect(host) for host in ("web.test", "part.test", "web.test")]
    with ThreadPoolExecutor() as pool:
        replies = [pool.submit(c.ask, "/admin", header) for c, header in zip(clients, ("A: b", "A: b", login()))]
        wait_for(lambda: "conn_cur=3" in p.runtime("show table waiting"), what="the requests to wait")
        assert p.ask("other.test").by == "other.1"
        p.refusal = ""
        obstacle.rmdir()
        p.follow(f"applied {p.version}")
        assert [r.result().by for r in replies] == [401, 401, "web.1"]


def test_a_variant_takes_the_place_of_its_route(p: Proxy) -> None:
    pictures = {"route_name": "pictures", "match.path": "png$", "response.header.X-By": "pictures"}
    variant = {**pictures, **basic(), "base_path": "/"}
    serve(p, "web", {}, pictures, {"route_name": "small", "match.path": "small.png$"}, {**variant, "paths": ["/admin"], "within": "/admin"},
          {**variant, "paths": [], "within": "/", "also": ["match.path=^/secret", "match.method=GET"]})
    p.apply()
    for path, status in ("/a.png", 200), ("/admin/a.png", 401), ("/secret.png", 401), ("/secret", 200), ("/admin/small.png", 200), ("//admin/a.png", 400):
        assert p.connect("web.test").ask(path).status == status, path
    assert p.connect("web.test").ask("/secret.png", body=b"x").status == 200
    assert p.connect("web.test").ask("/admin/a.png", login()).headers["X-By"] == "pictures"


def test_routes_of_a_stack(door: Door, tmp_path: Path) -> None:
    def deploy(user: str) -> dict[str, str]:
        (tmp_path / "staff").write_text(f"{user}:{USERS[user]}\n")
        lab.meshctl(1, "stack", "deploy", "-d", "-c", str(tmp_path / "stack.yml"), "site")
        header = {"Authorization": login(user).split(": ")[1]}
        door.wait("site.test", headers=header)
        return header

    lab = door.lab
    labels = {"host": "site.test", "port": "8000", "auth.basic": "staff", "routes.sso.host": "sso.test", "routes.sso.port": "8000", "routes.sso.auth.basic": "none",
              "routes.sso.auth.forward": "http://gate", "routes.sso.rewrite": "^/old/(.*) /new/$$1"}
    (tmp_path / "stack.yml").write_text(json.dumps({"secrets": {"staff": {"file": "staff"}}, "services": {
        "web": {"image": IMAGE, "deploy": {"labels": {f"mesh.http.{key}": value for key, value in labels.items()}}},
        "gate": {"image": IMAGE, "deploy": {"labels": {"mesh.http.port": "auto"}}}}}))
    first = deploy("bcrypt")
    door.wait("sso.test")
    assert door.get("site.test").status == 401 and door.get("sso.test", "/old/x")["path"] == "/new/x"
    assert "site_web (route sso)" in lab.meshctl(1, "route", "ls").stdout
    deploy("apr1")
    door.wait("site.test", headers=first, status=401)

    lab.meshctl(1, "service", "rm", "site_gate")
    door.wait("sso.test", status=503)
    assert "nobody gets in until there is a service 'gate'" in lab.meshctl(1, "why", "site_web", rc=None).stdout
    lab.meshctl(1, "stack", "rm", "site")
