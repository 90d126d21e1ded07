# SPDX-License-Identifier: GPL-2.0-or-later
"""Certificates of names, as clients see them: from the cluster's authority, from users, and from pebble.

    client, with pebble and its DNS ── n1, n2, n3: managers, each with a proxy
"""
import contextlib
import json
import os
import shutil
import ssl
import subprocess
import time
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from door import Door
from meshlab import BUILD, IMAGE, Lab, wait_for
from pebble import BINDING, Pebble, self_signed


@pytest.fixture(scope="module")
def cluster(machine: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    program = tmp_path_factory.mktemp("dns") / "program"
    lab = Lab("ce", nodes=3, managers=3, plane="nft", env={"MESHD_ACME_DNS_PROGRAM": str(program)})
    swarm = lab.get(1, "/swarm")
    swarm["Spec"]["Raft"]["ElectionTick"] = 80  # an order ends with its leader, so a pause of 3 s must not bring another one
    assert lab.raw(1, "POST", f"/swarm/update?version={swarm['Version']['Index']}", swarm["Spec"])[0] == 200
    yield lab
    lab.down()


@pytest.fixture
def door(cluster: Lab) -> Iterator[Door]:
    yield Door(cluster)
    cluster.clean()
    cluster.meshctl(1, "certificate", "configure", "--directory", "")


@pytest.fixture
def dns_settings(door: Door) -> Iterator[None]:
    """They go before the lab's secrets, since they keep theirs from being removed."""
    yield
    door.lab.meshctl(1, "certificate", "configure", "--directory=", "--dns-provider=", "--dns-secret=", "--dns-domain=", "--dns-wait=0s")


def listed(lab: Lab, host: str, k: int = 1) -> dict[str, Any]:
    return dict(lab.get(k, f"/_mesh/certificates?host={host}")[0])


def wait_state(lab: Lab, host: str, source: str, state: str, k: int = 1) -> None:
    def there() -> bool:
        c = listed(lab, host, k)
        assert (c["Source"], c["State"]) == (source, state), c
        return True
    wait_for(there, 60, f"the certificate of {host}", every=0.2)


def presented(door: Door, host: str, via: int = 1) -> bytes:
    with contextlib.closing(door.connect(host, via)) as c:
        assert isinstance(c.sock, ssl.SSLSocket)
        return c.sock.getpeercert(True) or b""


def refusal(lab: Lab, *args: str) -> str:
    return str(lab.meshctl(1, *args, rc=1).stderr)


def use_pebble(lab: Lab, pebble: Pebble, *more: str, **how: Any) -> None:
    lab.meshctl(1, "certificate", "configure", "--directory", pebble.directory, "--root", str(pebble.own_root), *more, **how)


def test_the_clusters_authority_signs_and_renews_without_a_lost_request(door: Door) -> None:
    lab = door.lab
    assert lab.get(1, "/_mesh/certificates/acme") == {"DirectoryInUse": ""}
    door.create("shop", labels={"mesh.http.host": "shop.test,*.shop.test"})
    wait_state(lab, "shop.test", "cluster", "valid")
    root = lab.meshctl(2, "certificate", "root").stdout
    assert root != lab.get(1, "/swarm")["TLSInfo"]["TrustRoot"]
    door.wait("shop.test", root=root)
    door.wait("a.shop.test", root=root)
    row = json.loads(lab.meshctl(1, "certificate", "ls", "--format", "json").stdout.splitlines()[1])
    assert (row["Host"], row["Source"], row["State"], row["Error"]) == ("shop.test", "cluster", "valid", "")

    first = presented(door, "shop.test")
    with door.traffic("shop.test", 2, root=root) as seen:
        lab.meshctl(3, "certificate", "renew", "Shop.test")
        wait_for(lambda: all(presented(door, "shop.test", k) != first for k in lab.nodes), what="the new certificate")
    assert not seen.failed

    assert "certificate:shop.test" in lab.docker(1, "secret", "ls").stdout
    assert "in use by the route shop.test" in refusal(lab, "secret", "rm", "certificate:shop.test")
    assert "no task gets it" in refusal(lab, "service", "update", "-d", "--secret-add", "source=authority:root,target=root", "shop")
    assert "PRIVATE" not in lab.meshctl(1, "secret", "inspect", "authority:root").stdout
    assert subprocess.run(["grep", "-rlD", "skip", "--exclude-dir=identity", "--exclude-dir=images", "EC PRIVATE KEY", lab.state(2)],
                          capture_output=True).stdout == b""

    rotated = lab.meshctl(1, "certificate", "root", "--rotate").stdout
    assert rotated != root
    door.wait("shop.test", root=rotated)
    lab.meshctl(1, "service", "rm", "shop")
    wait_for(lambda: lab.meshctl(1, "secret", "ls", "--format", "{{.Name}}").stdout == "authority:root\n", what="the certificates to go")


def test_an_own_certificate_comes_with_its_stack_and_is_replaced_by_a_deploy(door: Door, tmp_path: Path) -> None:
    lab, stack = door.lab, tmp_path / "stack.yml"
    stack.write_text(json.dumps({"services": {"web": {"image": IMAGE, "deploy": {"labels": {"mesh.http.host": "own.test", "mesh.http.certificate": "crt,key"}}}},
                                 "secrets": {"crt": {"file": "own.crt"}, "key": {"file": "own.key"}}}))
    for key in (("-newkey", "rsa:2048"), ()):
        crt, _ = self_signed(tmp_path, "own", "DNS:own.test", *key)
        lab.meshctl(1, "stack", "deploy", "-c", str(stack), "st")
        door.wait("own.test", root=crt.read_text())
    assert len(lab.tasks("st_web")) == 1
    assert "in use by the following service: st_web" in refusal(lab, "secret", "rm", "st_key.2")
    assert "is not for other.test, but for own.test" in refusal(lab, "service", "update", "--label-add", "mesh.http.host=other.test", "st_web")
    assert "belongs to none" in refusal(lab, "service", "update", "--label-add", "mesh.http.certificate=st_crt.2,st_key", "st_web")
    lab.meshctl(1, "stack", "rm", "st")
    wait_for(lambda: {s["Spec"]["Name"] for s in lab.get(1, "/secrets")} <= {"authority:root"}, what="the copy of the key to go")


def test_acme_signs_names_and_wildcards_and_its_refusal_is_told(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    pebble = Pebble(lab, tmp_path, lab.addr(lab.leader() % 3 + 1), binding=True)
    pebble.point("elsewhere.test", pebble.at)
    program = Path(lab.env["MESHD_ACME_DNS_PROGRAM"])
    program.write_text(pebble.dns_program())
    program.chmod(0o700)
    use_pebble(lab, pebble, "--email", "admin@example.com", "--eab-id", BINDING[0], "--eab-key", "-", stdin=BINDING[1] + "\n")
    assert BINDING[1] not in json.dumps([lab.get(1, "/_mesh/certificates/acme"), lab.get(1, "/swarm")])
    door.create("acme", labels={"mesh.http.host": "acme.test,*.acme.test,elsewhere.test"})
    for host, asked in (("acme.test", "acme.test"), ("*.acme.test", "a.acme.test")):
        wait_state(lab, host, "acme", "valid")
        door.wait(asked, root=pebble.root)
    assert "acme" in lab.meshctl(1, "route", "ls", "--format", "{{.Certificate}}").stdout

    wait_state(lab, "elsewhere.test", "cluster", "failed")
    door.wait("elsewhere.test", root=lab.meshctl(1, "certificate", "root").stdout)
    why = lab.meshctl(2, "why", "acme", rc=1).stdout
    assert "connection refused" in why and "meshctl certificate renew elsewhere.test" in why
    assert "elsewhere.test has not got its certificate" in lab.meshctl(2, "doctor", rc=None).stdout
    assert 'mesh_http_certificate_failing{name="elsewhere.test"} 1' in lab.raw(1, "GET", "/metrics")[1].decode()

    pebble.point("elsewhere.test", lab.addr(1))
    lab.meshctl(2, "certificate", "renew", "elsewhere.test", timeout=120)
    door.wait("elsewhere.test", root=pebble.root)


@pytest.mark.usefixtures("dns_settings")
def test_orders_pass_an_unknown_challenge_and_a_wildcard_serves_its_names(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    pebble = Pebble(lab, tmp_path, lab.addr(lab.leader() % 3 + 1), days=6)
    pebble.add_front()
    pebble.point("hidden.test", pebble.at)
    program = Path(lab.env["MESHD_ACME_DNS_PROGRAM"])
    program.write_text(pebble.dns_program().replace("\n", '\n[ "$TOKEN" = right ] || exit 1\n', 1))
    program.chmod(0o700)
    lab.meshctl(1, "secret", "create", "dns", "-", stdin="TOKEN=right\n")
    use_pebble(lab, pebble, "--dns-secret", "dns", "--dns-domain", "hidden.test")
    assert "in use for DNS challenges" in refusal(lab, "secret", "rm", "dns")
    door.create("six", labels={"mesh.http.host": "six.test,hidden.test,*.six.test,wiki.six.test"})
    for host in "six.test", "hidden.test", "wiki.six.test":
        wait_state(lab, host, "acme", "valid")
        door.wait(host, root=pebble.root)
    assert presented(door, "wiki.six.test") == presented(door, "other.six.test")
    assert "with *.six.test" in lab.meshctl(1, "certificate", "ls").stdout
    c = listed(lab, "six.test")
    assert round((datetime.fromisoformat(c["NotAfter"]) - datetime.fromisoformat(c["RenewAt"])) / timedelta(hours=1)) == 72
    assert door.get("six.test", "/.well-known/acme-challenge/its-own")["path"].endswith("its-own"), "the task gets other challenges"


def test_an_order_waits_as_long_as_the_server_asks(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    pebble = Pebble(lab, tmp_path, lab.addr(1))
    pebble.add_front()
    pebble.directory = pebble.directory.replace("/dir", "/busy")
    use_pebble(lab, pebble)
    lab.meshctl(1, "service", "create", "-d", "--name", "busy", "--replicas", "0", "--label", "mesh.http.host=busy.test", IMAGE)
    wait_state(lab, "busy.test", "cluster", "failed")
    assert listed(lab, "busy.test")["Error"] == "rateLimited: " + "too many orders " * 40 + "today"
    assert lab.meshctl(1, "certificate", "ls", "--format", "{{.Next}}").stdout > time.strftime("%F %H:%M", time.gmtime(time.time() + 47 * 3600))


def test_a_task_that_ends_tls_gets_its_challenges_on_port_80(door: Door) -> None:
    challenge = "/.well-known/acme-challenge/its-own"
    door.create("open", "--env", "PORT=80", labels={"mesh.http.tls": "passthrough", "mesh.http.port": "443"})
    door.create("shut", labels={"mesh.http.tls": "passthrough"})
    door.wait("open.test", path=challenge, tls=False)
    assert [door.get("open.test", path, tls=False).status for path in ("/", challenge + "/../../../admin")] == [308, 308]
    door.wait("shut.test", path=challenge, tls=False, status=308)
    assert door.get("shut.test", challenge, tls=False).headers["Location"] == "https://shut.test" + challenge


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("acme.sh"), reason="probed for acme.sh: not installed")
@pytest.mark.usefixtures("dns_settings")
def test_a_dns_provider_gets_its_credentials_from_a_secret(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    pebble = Pebble(lab, tmp_path, lab.client_addr)
    common = f"ACMEPROXY_ENDPOINT={pebble.add_front()}\nHTTPS_INSECURE=1\nno_proxy=*\nACMEPROXY_USERNAME=me\n"
    for name, password in ("wrong", "x"), ("right", "'a b$c'"):
        lab.meshctl(1, "secret", "create", name, "-", stdin=f"{common}ACMEPROXY_PASSWORD={password}\n")
    use_pebble(lab, pebble, "--dns-provider", "nobody", "--dns-secret", "wrong", "--dns-wait", "1s")
    door.create("dns", labels={"mesh.http.host": "dns.test,*.dns.test"})
    for error, remedy in ("there is no DNS provider nobody", "--dns-provider=acmeproxy"), ("has not set _acme-challenge.dns.test", "--dns-secret=right"):
        wait_state(lab, "dns.test", "cluster", "failed")
        assert error in lab.meshctl(1, "why", "dns", rc=1).stdout
        lab.meshctl(1, "certificate", "configure", remedy)
    for host in "dns.test", "*.dns.test":
        wait_state(lab, host, "acme", "valid")
        door.wait(host.replace("*", "a"), root=pebble.root)


def clients_of(lab: Lab) -> dict[int, list[str]]:
    """The processes of uacme in the lab's nodes, with their lines of status."""
    nodes = {os.stat(f"/run/netns/mesh-{lab.name}-n{k}").st_ino for k in lab.nodes}
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.stat(f"/proc/{pid}/ns/net").st_ino in nodes and Path(f"/proc/{pid}/comm").read_text() == "uacme\n":
                found[int(pid)] = Path(f"/proc/{pid}/status").read_text().splitlines()
    return found


def test_the_next_leader_repeats_an_order_that_died_with_its_leader(door: Door, tmp_path: Path) -> None:
    lab, leader = door.lab, door.lab.leader()
    other = leader % 3 + 1
    pebble = Pebble(lab, tmp_path, lab.addr(other))
    program = Path(lab.env["MESHD_ACME_DNS_PROGRAM"])
    program.write_text(f"#!/bin/sh\nls /etc/ssl/certs >{tmp_path}/roots\ntouch {tmp_path}/called\nexec sleep 600\n")
    program.chmod(0o700)
    use_pebble(lab, pebble)
    door.create("slow", labels={"mesh.http.host": "*.slow.test"})
    wait_for((tmp_path / "called").exists, 60, "the order to reach its challenge")
    ((pid, status),) = clients_of(lab).items()
    assert {"Uid:\t65533\t65533\t65533\t65533", "CapEff:\t0000000000000000", "NoNewPrivs:\t1"} <= set(status)
    assert sorted((tmp_path / "roots").read_text().splitlines()) == sorted(os.listdir("/etc/ssl/certs"))
    assert listed(lab, "*.slow.test")["State"] == "pending"

    (tmp_path / "next").write_text(pebble.dns_program())
    (tmp_path / "next").chmod(0o700)
    (tmp_path / "next").replace(program)
    lab.verb("kill", leader)
    wait_for(lambda: pid not in clients_of(lab), what="the client to end with its daemon")

    def interrupted() -> bool:
        c = listed(lab, "*.slow.test", other)
        return "interrupted" in c.get("Error", "") or c["Source"] == "acme"  # the latter if a minute has passed
    wait_for(interrupted, 60, "the next leader to see the lost order", every=0.2)
    lab.meshctl(other, "certificate", "renew", "*.slow.test", timeout=120)
    assert listed(lab, "*.slow.test", other)["Source"] == "acme"


def test_a_manager_without_uacme_says_what_to_install(machine: None, tmp_path: Path) -> None:
    for name in "account.pem", "order.csr":
        (tmp_path / name).write_text("x")
    p = subprocess.run(["mesh-acme", str(tmp_path), "a.test", "https://127.0.0.1:1/", "", ""], executable=os.path.join(BUILD, "mesh-shim"),
                       env={"PATH": "/nonexistent"}, capture_output=True, text=True)
    assert (p.returncode, p.stderr.splitlines()[-1]) == (1, "mesh-acme: uacme is not installed on the leader: apt-get install uacme, on every manager")
    assert os.listdir(tmp_path) == ["order.csr"]
