# SPDX-License-Identifier: GPL-2.0-or-later
"""What the commands say about names, and how a name follows its service. test_door.py has the proxy itself.

    client ──► n1, n2, n3 :443 ──► tasks on the ingress network
"""
import contextlib
import json
import os
import socket
import ssl
import subprocess
import time
from pathlib import Path
from typing import Any

from door import Door
from meshlab import IMAGE, IMAGE2, wait_for

PATIENCE_S = 15  # DOOR_PATIENCE_MS


def routes(door: Door, *service: str) -> list[Any]:
    return [json.loads(line) for line in door.lab.meshctl(1, "route", "ls", "--format", "json", *service).stdout.splitlines()]


def test_a_running_service_gets_a_name_and_changes_its_port(door: Door) -> None:
    lab = door.lab
    lab.create("--name", "shop", "--update-monitor", "1ms", "--update-order", "start-first", "--rollback-order", "start-first",
               "-e", "LISTEN_DELAY_MS=100", IMAGE)
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.host=Shop.Test.", "shop")
    door.wait("shop.test")
    lab.wait_running("shop", 1)
    (row,) = routes(door)
    assert [row[key] for key in ("URL", "Service", "Port", "State", "Certificate")] == ["https://shop.test", "shop", "8000", "1 task", "cluster"]
    assert row["ExpiresAt"]
    assert lab.meshctl(1, "service", "ls", "--format", "{{.Ports}}").stdout == "https://shop.test\n"
    assert "Routes:\n URL = https://shop.test\n" in lab.meshctl(1, "service", "inspect", "--pretty", "shop").stdout
    wait_for(lambda: "https://shop.test on every node leads to port 8000 of a task" in lab.meshctl(1, "why", "shop", rc=None).stdout,
             what="why to show the route")
    assert "service nope not found" in lab.meshctl(1, "route", "ls", "nope", rc=1).stderr
    assert "in use by the front door" in lab.meshctl(1, "service", "create", "-d", "-p", "443:8000", IMAGE, rc=1).stderr

    with door.traffic("shop.test", 2) as traffic:
        said = lab.meshctl(1, "service", "update", "--image", IMAGE2, "--env-add", "PORT=3000", "--label-add", "mesh.http.port=3000", "shop").stdout
        lab.wait_running("shop", 1)
        assert door.get("shop.test")["self"].endswith(":3000")
        traffic.more()
        lab.meshctl(1, "service", "rollback", "-d", "shop")
        wait_for(lambda: door.get("shop.test")["self"].endswith(":8000") and lab.wait_running("shop", 1), 40, "the first port again")
    assert traffic.failed == [] and len(traffic.hosts) == 3
    assert "shop is at https://shop.test" in said

    lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.http.host", "shop")
    door.wait_closed()
    assert routes(door) == []


def test_a_port_that_the_image_does_not_expose_needs_a_label(door: Door) -> None:
    door.create("shop", "-e", "PORT=2019")
    wait_for(lambda: "port 2019, which its image does not expose" in door.lab.meshctl(1, "why", "shop", rc=None).stdout, what="why to name the port")
    door.wait("shop.test", 1, status=503)
    door.lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.port=2019", "shop")
    door.wait("shop.test", 1)

    door.lab.create("--name", "other", "-l", "mesh.http.host=other.test", IMAGE, "httpd", "-f", "-p", "2019", "-h", "/etc")
    door.wait("other.test", 1, path="/passwd")  # The image's ports are those of its own program.


def test_a_drain_and_a_new_task_wait_for_every_proxy(door: Door) -> None:
    def tasks() -> list[Any]:
        return [t for t in door.lab.get(1, "/_mesh/services/shop")["Tasks"] if t["State"] == "running"]

    door.create("shop", n=2)
    door.wait("shop.test")
    door.lab.wait_in_force()
    # The proxy of n3 answers requests, but its daemon's commands get no answer.
    path, mute, stopped = door.dir(3) + "/runtime.sock", socket.socket(socket.AF_UNIX), time.monotonic()
    mute.bind(path + ".mute")
    mute.listen()
    os.link(path, path + ".real")
    os.rename(path + ".mute", path)
    try:
        door.lab.meshctl(1, "service", "update", "-d", "--force", "--update-parallelism", "1", "shop")
        stopping = wait_for(lambda: [t["ID"] for t in tasks() if t["DesiredState"] == "shutdown"], what="a task that must stop")
        door.lab.meshctl(1, "service", "scale", "-d", "shop=3")
        new = wait_for(lambda: [t["ID"] for t in tasks() if t["Traffic"] == "serving" and t["Slot"] == 3], what="a third task")
        wait_for(lambda: all(new[0] in door.runtime(k, "show servers state") for k in (1, 2)), what="the other proxies to have it")
        now = {t["ID"]: t for t in tasks()}
        # On a very slow machine the node has ceased to wait for its proxy by now.
        if time.monotonic() - stopped < PATIENCE_S:
            assert not now[stopping[0]]["Drained"] and not now[new[0]]["Known"]
    finally:
        os.rename(path + ".real", path)
        mute.close()
    wait_for(lambda: stopping[0] not in {t["ID"] for t in tasks()} and any(t["ID"] == new[0] and t["Known"] for t in tasks()), what="both to go on")


def new_certificate(folder: Path) -> bytes:
    """Writes shop.crt and shop.key, and returns the certificate as DER."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=shop.test", "-addext",
                    "subjectAltName=DNS:shop.test", "-out", folder / "shop.crt", "-keyout", folder / "shop.key"], check=True, capture_output=True)
    return ssl.PEM_cert_to_DER_cert((folder / "shop.crt").read_text())


def test_a_stack_shares_a_name_and_brings_its_certificate(door: Door, tmp_path: Path) -> None:
    def presented() -> Any:
        with contextlib.closing(door.connect("shop.test")) as c:
            assert isinstance(c.sock, ssl.SSLSocket)
            return c.sock.getpeercert(True)

    def deploy() -> None:
        door.lab.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", "-c", str(tmp_path / "stack.yml"), "s")

    (tmp_path / "stack.yml").write_text(f"""
services:
  web:
    image: {IMAGE}
    deploy: {{endpoint_mode: dnsrr, labels: {{mesh.http.host: shop.test, mesh.http.certificate: "crt,key"}}}}
  api:
    image: {IMAGE2}
    deploy: {{labels: {{mesh.http.host: shop.test, mesh.http.path: /api, mesh.http.port: 8000}}}}
secrets: {{crt: {{file: shop.crt}}, key: {{file: shop.key}}}}
""")
    tasks = []
    for _ in range(2):
        wanted = new_certificate(tmp_path)
        deploy()
        wait_for(lambda: presented() == wanted, 30, "the certificate of the file")
        for service in "s_web", "s_api":
            door.lab.wait_running(service, 1)
        wait_for(lambda: door.get("shop.test", "/api/x")["version"] == "2", 30, "the path")
        door.wait("shop.test", 1)
        door.lab.wait_in_force()
        tasks.append({t["ID"] for t in door.lab.tasks()})
    assert tasks[0] == tasks[1]
    assert [door.get("shop.test", path)["version"] for path in ("/apis", "/api")] == ["1", "2"]
    assert [(r["URL"], r["Service"], r["Certificate"]) for r in routes(door)] == [("https://shop.test", "s_web", "secret"),
                                                                                ("https://shop.test/api", "s_api", "secret")]


def test_one_deploy_moves_a_name_and_a_port_to_an_earlier_service(door: Door, tmp_path: Path) -> None:
    for name, port in ("b", "c"), ("a", "a"):
        services = {s: {"image": IMAGE, "ports": ["8085:8000"] if s == port else [],
                        "deploy": {"replicas": 0, "labels": {"mesh.http.host": "moved.test"} if s == name else {}}} for s in "abc"}
        (tmp_path / "stack.yml").write_text(json.dumps({"services": services}))
        door.lab.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", "-c", str(tmp_path / "stack.yml"), "s")
        assert [r["Service"] for r in routes(door)] == [f"s_{name}"]
        wait_for(lambda: [s["Spec"]["Name"] for s in door.lab.get(1, "/services") if s["Endpoint"].get("Ports")] == [f"s_{port}"],
                 what="the leader to give the port to its service")
