# SPDX-License-Identifier: GPL-2.0-or-later
"""What `stack config --from-traefik` prints, and what it refuses to. tests/clients/test_like_traefik.py compares the answers."""
import json
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml  # type: ignore
from meshlab import MESHCTL

HOST = "Host(`a.test`)"
USER = "anna:$apr1$FT0SK4Js$8oN8Ga3S6q3DvnMyHVaiD1"
LOGIN = {"middlewares.login.basicauth.users": USER}
FLAGS = ["--providers.swarm", "--entrypoints.web.address=:80", "--entryPoints.websecure.address", ":443"]
OFFICE = {"http": {"middlewares": {"office": {"chain": {"middlewares": ["lan"]}}, "lan": {"ipAllowList": {"sourceRange": ["10.0.0.0/8", "fd00::/8"]}}}}}


def router(name: str, rule: str = HOST, **keys: str) -> dict[str, str]:
    return {f"routers.{name}.{k.replace('_', '.')}": v for k, v in {"rule": rule, "tls": "true", **keys}.items()}


def service(*labels: dict[str, str]) -> dict[str, Any]:
    return {"image": "x", "deploy": {"labels": {k if k.startswith("traefik") else f"traefik.http.{k}": v.replace("$", "$$") for part in labels for k, v in part.items()}}}


def traefik(*flags: str, **more: Any) -> dict[str, Any]:
    return {"image": "traefik:3", "command": [*FLAGS, *flags], "ports": ["80:80", "443:443"], **more}


@dataclass
class Result:
    stack: Any
    told: str

    def __getitem__(self, name: str) -> dict[str, str]:
        labels = self.stack["services"][name].get("deploy", {}).get("labels", {})
        return {k.removeprefix("mesh.http."): v.replace("$$", "$") for k, v in labels.items()}


def convert(folder: Path, *others: Any, **services: Any) -> Result:
    for n, other in enumerate(others):
        (folder / f"{n}.yml").write_text(json.dumps(other))
    done = subprocess.run([MESHCTL, "stack", "config", "-c", "-", "--from-traefik", *(f"--traefik-file={n}.yml" for n in range(len(others)))],
                          input=json.dumps({"services": services}), cwd=folder, capture_output=True, text=True)
    assert done.returncode == ("left out: " in done.stderr), done.stderr
    return Result(yaml.safe_load(done.stdout), done.stderr)


def test_the_usual_pair_of_routers_is_one_route(tmp_path: Path) -> None:
    web = service(router("plain", tls="false", entrypoints="web", middlewares="up"), router("web", entrypoints="websecure", middlewares="login@swarm"),
                  {"middlewares.up.redirectScheme.scheme": "https", "services.web.loadBalancer.server.port": "3000"})
    r = convert(tmp_path, web={**web, "depends_on": ["proxy"], "command": ["$$HOME"]}, proxy={**service(LOGIN), **traefik()})
    assert r["web"] == {"host": "a.test", "port": "3000", "auth.basic": "login.users"} and "left out" not in r.told
    assert r.stack["secrets"] == {"login.users": {"content": USER.replace("$", "$$") + "\n"}}
    assert list(r.stack["services"]) == ["web"] and r.stack["services"]["web"]["command"] == ["$$HOME"] and not r.stack["services"]["web"]["depends_on"]


def test_an_open_router_under_a_protected_one_stays_open(tmp_path: Path) -> None:
    web = service(LOGIN, router("web"), router("admin", HOST + " && PathPrefix(`/admin`)", middlewares="login"),
                  router("health", HOST + " && PathPrefix(`/admin/health`)"), router("other", HOST + " && PathPrefix(`/other/things`)"))
    logins = {key: value for key, value in convert(tmp_path, web=web)["web"].items() if "auth" in key}
    assert logins == {"routes.admin.auth.basic": "login.users", "routes.health.auth.basic": "none"}


def test_rules(tmp_path: Path) -> None:
    for rule, labels in {
        'Host(`A.test.`, "b.test") || Host(`c.test`)': {"host": "a.test,b.test,c.test"},
        HOST + " && (Path(`/a.b`) || Path(`/u/{id:[0-9]{2}}/{x}`))": {"match.path": r"^/a\.b$|^/u/(?:[0-9]{2})/[^/]+$"},
        HOST + " && !(PathPrefix(`/a`) || !Method(`get`))": {"match.not.path": "^/a", "match.method": "GET"},
        HOST + " && Headers(`X-A`, `1`) && Query(`b=2`)": {"match.header.x-a": "^1$", "match.query.b": "^2$"},
        HOST + " && (ClientIP(`10.0.0.0/8`) || ClientIP(`::1`))": {"sources": "10.0.0.0/8,::1"},
        "HostRegexp(`{s:[a-z]+}.a.test`)": {"host": "*.a.test", "match.host": r"(?i)^(?:[a-z]+)\.a\.test$"},
    }.items():
        assert convert(tmp_path, web=service(router("web", rule, priority="7")))["web"] == {"host": "a.test", "priority": "7", **labels}
    for rule, why in {HOST + " &": "lacks && or || at character 16", "(" * 99: "too complex", "&&".join(["(Path(`/`)||Method(`GET`))"] * 9): "too complex",
                      "PathPrefix(`/`)": "add Host()", "Host(`a.test,b.test`)": "is no name", r"HostRegexp(`x|y\.a\.test`)": "no domain"}.items():
        r = convert(tmp_path, web=service(router("web", rule)))
        assert r["web"] == {} and why in r.told, rule


@pytest.mark.parametrize("why, labels", {
    "m is not known": {},
    "sso@file is not known": {"middlewares.m.chain.middlewares": "login,sso@file", "middlewares.sso.compress": "true", **LOGIN},
    "contains itself": {"middlewares.m.chain.middlewares": "m,m"},
    "'plugin'": {"middlewares.m.plugin.crowdsec.enabled": "true"},
    "'digestauth'": {"middlewares.m.digestauth.users": "a:b:c"},
    "has no users": {"middlewares.m.basicauth.users": ""},
    "does not mount": {"middlewares.m.basicauth.usersfile": "/users"},
    "has no ranges": {"middlewares.m.ipallowlist.sourcerange": "none"},
    "ipstrategy": {"middlewares.m.ipallowlist.sourcerange": "::1", "middlewares.m.ipallowlist.ipstrategy.depth": "2"},
    "a second auth.basic": {"middlewares.m.chain.middlewares": "login,other", "middlewares.other.basicauth.users": USER, **LOGIN},
    "no service of the cluster": {"middlewares.m.forwardauth.address": "https://sso.test/"},
    "the other order": {"middlewares.m.chain.middlewares": "p,f", "middlewares.p.addprefix.prefix": "/x", "middlewares.f.forwardauth.address": "http://web"},
    "allowedhosts": {"middlewares.m.headers.allowedhosts": "b.test"},
    "client certificates": {"middlewares.m.compress": "true", "routers.admin.tls.options": "mutual@file"},
    "it has middleware,": {"middlewares.m.compress": "true", "routers.admin.middleware": "login"},
    "its service has middlewares": {"middlewares.m.compress": "true", "services.admin.middlewares": "login"},
    "answers it itself": {"middlewares.m.compress": "true", "routers.admin.service": "noop@internal"},
    "!clientip()": {"middlewares.m.basicauth.users": USER, "routers.admin.rule": HOST + " && PathPrefix(`/admin`) && !ClientIP(`::1`)"},
    "a cost of 12 at most": {"middlewares.m.basicauth.users": "a:$2y$14$" + "a" * 53},
    "has no group '2'": {"middlewares.m.redirectregex.regex": "^http://(.*)", "middlewares.m.redirectregex.replacement": "https://${1}${2}"},
    "takes too long": {"middlewares.m.basicauth.users": USER, "routers.admin.rule": HOST + " && PathPrefix(`/admin`) && HeaderRegexp(`Cookie`, `a.*b.*!`)"},
    "a private one": {"middlewares.m.basicauth.users": USER, "routers.admin.entrypoints": "vpn"},
}.items())
def test_a_lost_protection_takes_its_route_and_the_wider_ones(tmp_path: Path, why: str, labels: dict[str, str]) -> None:
    r = convert(tmp_path, admin=service(router("admin", HOST + " && PathPrefix(`/admin`)", middlewares="m"), labels), web=service(router("web")),
                beside=service(router("beside", HOST + " && Path(`/b`)")), other=service(router("other", "Host(`b.test`)")))
    assert why in r.told and "that router admin protects" in r.told
    assert (r["admin"], r["web"], r["beside"]["host"], r["other"]) == ({}, {}, "a.test", {"host": "b.test"})


def test_no_route_overtakes_a_protected_one(tmp_path: Path) -> None:
    web = service(router("web", "Host(`x.a.test`)"))
    for rule in r"HostRegexp(`^.+\.a\.test$`) && Path(`/admin`)", "PathPrefix(`/administration`)", "Host(`x.a.test`)":
        admin = service(router("admin", rule, middlewares="login"), LOGIN)
        assert convert(tmp_path, admin=admin, web=web)["web"] == convert(tmp_path, {"services": {"admin": admin}}, web=web)["web"] == {}, rule
    in_file = {"http": {"routers": {"admin": {"rule": "Host(`x.a.test`) && Path(`/admin`)", "tls": {}, "middlewares": ["office"], "service": "web@swarm"}}}}
    assert convert(tmp_path, in_file, OFFICE, web=web)["web"] == {}
    chain = service(router("c", HOST + "&&Path(`/a/c`)", priority="1"), router("a", HOST + "&&PathPrefix(`/a`)", middlewares="login"),
                    router("b", HOST + "&&PathPrefix(`/a/b`)", middlewares="unknown"), LOGIN)
    assert convert(tmp_path, web=chain)["web"] == {}
    ports = service(router("plain", tls="false", entrypoints="web", middlewares="login"), router("web"), LOGIN)
    assert convert(tmp_path, web=ports)["web"] == {"host": "a.test"}, "port 80 does not serve"


def test_values_get_the_spelling_that_a_deploy_takes(tmp_path: Path) -> None:
    for key, value, labels in [("stripprefix.prefixes", "/api/,/,/v2", {"strip": "/api,/v2"}), ("addprefix.prefix", "/admin/", {"prefix": "/admin"}),
                               ("headers.accesscontrolalloworiginlist", "https://a.test/,https://b.test", {"cors.origins": "https://b.test"})]:
        assert convert(tmp_path, web=service(router("web", middlewares="m"), {f"middlewares.m.{key}": value}))["web"] == {"host": "a.test", **labels}
    many = service(*(router(f"r{i}", f"{HOST} && Path(`/{i}`)") for i in range(34)))
    assert "left out: service web: a deploy would refuse it" in convert(tmp_path, web=many).told


def test_a_route_without_tls_hides_no_path_of_https(tmp_path: Path) -> None:
    r = convert(tmp_path, web=service(router("web")), api=service(router("api", HOST + " && PathPrefix(`/api`)", tls="false", entrypoints="web")))
    assert r["web"] == {"host": "a.test"} and (r["api"]["tls"], r["api"]["match.header.x-forwarded-proto"]) == ("off", "^http$")


def test_a_route_with_tls_hides_no_path_of_port_80_unless_it_protects_it(tmp_path: Path) -> None:
    web, rule = service(router("web", tls="false", entrypoints="web")), HOST + " && PathPrefix(`/api`)"
    assert convert(tmp_path, web=web, api=service(router("api", rule)))["api"]["match.header.x-forwarded-proto"] == "^https$"
    r = convert(tmp_path, web=web, api=service(router("api", rule, middlewares="login"), LOGIN))
    assert "match.header.x-forwarded-proto" not in r["api"] and "router web no longer gets them" in r.told


def test_tls_to_tasks(tmp_path: Path) -> None:
    https = {"services.web.loadbalancer.server.scheme": "https"}
    assert "mesh.http.backend.tls" in convert(tmp_path, web=service(router("web"), https), proxy=traefik()).told
    r = convert(tmp_path, web=service(router("web"), https), proxy=traefik("--serversTransport.insecureSkipVerify=true"))
    assert r["web"] == {"host": "a.test", "backend.tls": "insecure"}
    lax = {"http": {"serversTransports": {"lax": {"insecureSkipVerify": True, "serverName": "inner.test"}}}}
    r = convert(tmp_path, lax, web=service(router("web"), https, {"services.web.loadbalancer.serverstransport": "lax@file"}))
    assert r["web"] == {"host": "a.test", "backend.tls": "insecure", "backend.tls.name": "inner.test"}


def test_what_traefik_itself_adds(tmp_path: Path) -> None:
    web, guarded = service(router("web")), {"host": "a.test", "sources": "10.0.0.0/8,fd00::/8"}
    static = {"providers": {"file": {"directory": "/etc/traefik/rules"}}, "entryPoints": {"tls": {"address": ":443", "http": {"middlewares": ["office@file"]}}}}
    (tmp_path / "etc/rules/more").mkdir(parents=True)
    (tmp_path / "etc/traefik.yml").write_text(json.dumps(static))
    (tmp_path / "etc/rules/more/office.yaml").write_text(json.dumps(OFFICE))
    by_file, by_flag = traefik(volumes=["./etc:/etc/traefik"]), traefik("--entrypoints.websecure.http.middlewares=office@file")
    by_variable = traefik(command=[], environment=["TRAEFIK_PROVIDERS_SWARM=true", "TRAEFIK_ENTRYPOINTS_S_ADDRESS=:443", "TRAEFIK_ENTRYPOINTS_S_HTTP_MIDDLEWARES=office@file"])
    assert convert(tmp_path, {"services": {"proxy": by_file}}, web=web)["web"] == convert(tmp_path, static, OFFICE, web=web)["web"] == guarded
    assert [convert(tmp_path, OFFICE, web=web, proxy=p)["web"] for p in (by_flag, by_variable)] == [guarded] * 2
    assert convert(tmp_path, {}, web=web, proxy=traefik("--providers.file.directory=/rules"))["web"] == {"host": "a.test"}
    assert "is a variable not set" in convert(tmp_path, web=web, proxy=traefik("--entrypoints.websecure.http.middlewares=${NOT_SET}")).told
    assert "own settings are not known" in convert(tmp_path, web=web).told
    (tmp_path / "etc/rules/tls.yml").write_text("tls: {options: {default: {clientAuth: {caFiles: [ca.pem]}}}}")
    for why, proxy in {"ask for client certificates": by_file, "office@file is not known": by_flag,
                       "may ask for client": traefik("--entrypoints.websecure.http.tls.options=mutual@file"),
                       "static configuration cannot be read": traefik(volumes=["./gone.toml:/traefik.toml"]),
                       "file provider cannot be read": traefik("--providers.file.directory=/rules", volumes=["./gone:/rules"]),
                       "nor as HTTPS": traefik(ports=["127.0.0.1:443:443"]), "lacks traefik.enable": traefik("--providers.swarm.exposedByDefault=false"),
                       "constraints": traefik("--providers.swarm.constraints=Label(`zone`, `public`)")}.items():
        r = convert(tmp_path, web=web, proxy=proxy)
        assert r["web"] == {} and why in r.told, why
    upward = traefik("--entrypoints.web.http.redirections.entrypoint.to=websecure")
    assert "only redirects" in convert(tmp_path, web=service(router("web", "Path(`/`)", tls="false")), proxy=upward).told
    twice = convert(tmp_path, web=service(router("web", middlewares="login"), {"middlewares.login.compress": "true"}), other=service(LOGIN))
    assert twice["web"] == {} and "two definitions" in twice.told


def test_passthrough_and_what_is_no_http(tmp_path: Path) -> None:
    tcp = {"traefik.tcp.routers.own.rule": "HostSNI(`a.test`)", "traefik.tcp.routers.own.tls.passthrough": "true",
           "traefik.tcp.services.own.loadbalancer.proxyprotocol.version": "2"}
    r = convert(tmp_path, own=service(tcp), dns=service({"traefik.udp.routers.dns.entrypoints": "dns"}), old=service({"traefik.frontend.rule": "Host:b.test"}),
                off=service(router("off", "Host(`c.test`)"), {"traefik.enable": "false"}))
    assert r["own"] == {"host": "a.test", "tls": "passthrough", "proxy-protocol": "v2"} and r["dns"] == r["old"] == r["off"] == {}
    assert "no UDP" in r.told and "Traefik 2 or 3" in r.told
    assert convert(tmp_path, own=service(tcp, {"traefik.tcp.routers.own.middlewares": "lan"}))["own"] == {}
