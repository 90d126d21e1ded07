# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises for ports, names, calls and certificates."""
import contextlib
import os
import re
import socket
import subprocess
from pathlib import Path
from typing import Any

import nshttp
import pytest
from advice import advised, after, calls, filled, in_sentence, obey, run, self_signed, start, wait_well
from meshlab import IMAGE, MESHCTL, wait_for

pytestmark = pytest.mark.long
SO_SNDBUFFORCE = 32


@pytest.fixture
def one(fresh_lab: Any) -> Any:
    return fresh_lab(nodes=1, plane="nft")


def test_advice_leaves_a_taken_port(one: Any) -> None:
    one.create("--name", "taken", "-p", "8201:8000", IMAGE)
    one.spawn(1, "busybox", "httpd", "-f", "-p", "8201", stderr=subprocess.DEVNULL)
    run(one, *filled(advised(one, "taken", "port-taken")[0], {"PORT": "8202"}))
    wait_well(one, "taken")


def test_advice_admits_a_client(one: Any) -> None:
    one.create("--name", "guarded", "-p", "8203:8000", IMAGE)
    one.spawn(0, "sh", "-c", f"while sleep 0.1; do curl -s -m 0.3 -o /dev/null http://{one.at(1)}:8203/; done")
    for guard, chosen in ("meshctl ban add ADDRESS", "ban rm"), ("meshctl service update --label-add mesh.publish.sources=192.0.2.1 guarded", "sources"):
        run(one, *filled(guard, {"ADDRESS": one.client_addr}))
        wait_for(lambda: one.curl(f"http://{one.at(1)}:8203/", rc=None, m=1).returncode, 10, "the client to be kept out")
        run(one, *filled(advised(one, "guarded", "drops", chosen)[0], {"ADDRESS": one.client_addr}))
        one.wait_published(8203)


def test_failed_requests_are_told_until_one_succeeds(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    start(lab, "app", "--constraint node.hostname==n1 -l mesh.http.tls=off -l mesh.http.host=app.test -l mesh.http.port=81 "
          "IMG sh -c 'httpd -p 80; exec nc -ll -p 81 -e echo no http'")

    def after_request(node: int) -> str:
        lab.curl(f"http://{lab.at(node)}/", args=["-H", "Host: app.test"], rc=None)
        return str(lab.get(1, "/_mesh/why?watch=0&name=app")["Findings"])

    wait_for(lambda: "get status 502 from the proxy" in after_request(2), 40, "the finding", every=0.3)
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.port=80", "app")
    wait_for(lambda: "502" not in after_request(1), 20, "the finding to go", every=0.3)


def test_advice_publishes_a_port(one: Any) -> None:
    one.create("--name", "app", IMAGE)
    run(one, *filled(in_sentence(one, "app", r"meshctl service update [^)]+"), {"PORT": "8080", "TARGET": "8000"}))
    one.wait_published(8080)


def test_advice_publishes_by_ipv4_alone(one: Any) -> None:
    one.meshctl(1, "network", "update", "--ipv6", "ingress")
    task, = one.create("--name", "app", "-p", "8080:8000", IMAGE)
    one.inside(task, "sysctl", "net.ipv6.conf.all.disable_ipv6=1")
    run(one, *in_sentence(one, "app", r"meshctl network update --ipv6=.*").split())
    wait_well(one, "app")
    one.wait_published(8080)


def networks(lab: Any) -> None:
    for flags in ["front"], ["back"], ["--internal", "inner"]:
        lab.meshctl(1, "network", "create", "-d", "overlay", *flags)


def address_of(task: Any) -> str:
    return str(task["NetworksAttachments"][0]["Addresses"][0].partition("/")[0])


def until_answered(host: str) -> str:
    return after(f"at={host}; until timeout 1 wget -q -O /dev/null http://$at:8000/; do sleep 0.5; done")


def test_advice_resolves_an_outer_name(one: Any) -> None:
    networks(one)
    one.create("--name", "outer", "-p", "8000:8000", IMAGE)
    one.spawn(0, "pebble-challtestsrv", "-defaultIPv4", one.addr(1), "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", "",
              "-dns01", f"{one.client_addr}:53", "-management", "127.0.0.1:8055", stdout=subprocess.DEVNULL)
    start(one, "app", "--network inner " + until_answered("db.corp.test"))
    obey(one, "app", "internal", NETWORK="front")
    obey(one, "app", "name", "--dns-add", ADDRESS=one.client_addr)
    wait_well(one, "app", "sleep")


@pytest.mark.parametrize("asked, cause", [("app", "network"), ("n1", "drops")])
def test_advice_joins_the_network_of_an_address(fresh_lab: Any, asked: str, cause: str) -> None:
    lab = fresh_lab(nodes=1)
    networks(lab)
    db, = lab.create("--name", "db", "--network", "back", IMAGE)
    start(lab, "app", "--network front " + until_answered(address_of(db)))
    obey(lab, asked, cause, "--network-add", NETWORK="back")
    wait_well(lab, "app", "sleep")


def test_advice_gives_a_task_with_its_own_route_a_way_out(one: Any) -> None:
    networks(one)
    Path(one.config, "index.html").touch()
    one.spawn(0, "busybox", "httpd", "-f", "-p", "8000", "-h", one.config)
    gateway = wait_for(lambda: one.get(1, "/networks/inner")["IPAM"]["Config"], 10, "the network to get its subnet")[0]["Gateway"]
    start(one, "app", "--network inner --cap-add NET_ADMIN " + until_answered(f"{one.client_addr}; ip route add default via {gateway}"))
    obey(one, "app", "internal", NETWORK="front")
    wait_well(one, "app", "sleep")


def test_no_restart_is_advised_for_an_address_that_no_task_has(one: Any) -> None:
    networks(one)
    db, = one.create("--name", "db", "--network", "back", IMAGE)
    start(one, "app", "--network back " + until_answered(address_of(db).rpartition(".")[0] + ".200"))
    assert advised(one, "app", "callee") == ["meshctl service ls"]


@pytest.mark.parametrize("plane", ["nft", "ebpf"])
def test_a_wrong_port_behind_a_split_is_one_finding(fresh_lab: Any, plane: str) -> None:
    def told_once() -> bool:
        finding, = lab.get(1, "/_mesh/why?watch=0&name=app")["Findings"]
        assert all(f"{name} listens on" in str(finding) for name in ("blue", "green")), finding
        return bool(finding["Severity"] == "warning")

    lab = fresh_lab(nodes=1, plane=plane)
    networks(lab)
    for name in "blue", "green":
        lab.create("--name", name, "--network", "back", IMAGE)
    start(lab, "api", "--network back --replicas 0 -l mesh.split=blue=1,green=1 IMG")
    lab.wait_in_force()
    start(lab, "app", "--network back " + calls("api:81"))
    wait_for(told_once, 20, "one finding", every=0.5)


def test_advice_raises_a_bandwidth(one: Any) -> None:
    task, = one.create("--name", "thin", "-l", "mesh.bandwidth.out=1mbit", IMAGE)
    with nshttp.socket_in(f"/proc/{task['Status']['ContainerStatus']['PID']}/ns/net", kind=socket.SOCK_DGRAM) as flood:
        flood.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 64 << 20)
        for _ in range(5000):
            flood.sendto(bytes(1200), (one.client_addr, 9))
    obey(one, "thin", "bandwidth", RATE="1gbit")
    wait_for(lambda: "rate 1Gbit" in one.inside(task, "sh", "-c", "ip -br link | while read -r link _; do tc class show dev ${link%@*}; done").stdout)
    assert "or only an earlier one" in one.meshctl(1, "why", "thin").stdout


@pytest.mark.parametrize("chosen", ["balanced", "mesh.http.host", "mesh.http.internal"])
def test_advice_scales_with_kept_connections(one: Any, chosen: str) -> None:
    one.meshctl(1, "network", "create", "-d", "overlay", "back")
    one.create("--name", "web", "--network", "back", "-p", "8080:8000", "-l", "mesh.autoscale=1-1", "-l", "mesh.autoscale.connections=5", IMAGE)
    one.wait_published(8080)

    def measured(what: str) -> float:
        return float(re.findall(rf'mesh_autoscale_{what}{{service="web"}} (\S+)', one.get(1, "/metrics").decode())[0])

    with contextlib.ExitStack() as pool:
        for _ in range(16):
            pool.enter_context(nshttp.socket_in(f"mesh-{one.name}-client")).connect((one.addr(1), 8080))
        wait_for(lambda: measured("open_connections") >= 16 and not measured("connections_per_second"), 60, "the connections to be old", every=0.5)
        one.meshctl(1, "service", "update", "-d", "--label-add", "mesh.autoscale=1-2", "--label-add", "mesh.autoscale.up=1s", "web")
        obey(one, "web", "kept-connections", chosen, NAME="web.test", PORT="8000")
        if chosen == "balanced":
            one.wait_running("web", 2)
        elif chosen == "mesh.http.internal":
            pool.close()
            task = one.running("web")[0]
            wait_for(lambda: "/caller,web," in one.exec(task, "wget", "-qO-", "http://web:8000/caller", rc=None).stdout, 20, "the proxy", every=0.5)
        else:
            pool.close()
            wait_for(lambda: one.curl("https://web.test/", args=("-fk", "--resolve", f"web.test:443:{one.addr(1)}")), 20, "the name", every=0.5)
        wait_well(one, "web")


def test_advice_replaces_an_own_certificate(one: Any, tmp_path: Path) -> None:
    one.meshctl(1, "secret", "create", "old", "-", stdin="".join(p.read_text() for p in self_signed(tmp_path, "DNS:shop.test", age_days=360)))
    start(one, "shop", "-l mesh.http.host=shop.test -l mesh.http.certificate=old IMG")
    chain, _ = self_signed(tmp_path, "DNS:shop.test")
    for command in advised(one, "shop", "certificate"):
        one.run(["env", "-C", str(tmp_path), f"PATH={os.path.dirname(MESHCTL)}:/usr/bin", "sh", "-c", command], env=one._env(1))
    wait_well(one, "shop")
    wait_for(lambda: one.curl("https://shop.test/", args=("-f", "--cacert", str(chain), "--resolve", f"shop.test:443:{one.addr(1)}")), 20, "the new one", every=0.5)
