# SPDX-License-Identifier: GPL-2.0-or-later
"""Traefik with its defaults: it reads the tasks every 15 s, and dials their addresses.

    client ──► n1 :80 ──► traefik ── network "shop" ──► services without published ports, on all nodes

The demo server exits at once on SIGTERM, and listens only after LISTEN_DELAY_MS.
"""
from collections.abc import Callable
from pathlib import Path

import pytest

from clients import program
from guides import run_guide
from meshlab import IMAGE, IMAGE2, Lab, Load, wait_for
from services import label, on_node, overlay, wait_stopped

pytestmark = pytest.mark.parametrize("lab", ["ebpf", "nft"], indirect=True)
RATE = 30


def routed(name: str) -> list[str]:
    return ["--name", name, "--network", "shop", "--stop-grace-period", "2s", "-e", "LISTEN_DELAY_MS=1500", "-l", "traefik.enable=true",
            "-l", f"traefik.http.routers.{name}.rule=PathPrefix(`/`)", "-l", f"traefik.http.services.{name}.loadbalancer.server.port=8000"]


def start_traefik(lab: Lab) -> None:
    binds = {"/var/run/docker.sock": "/var/run/docker.sock", program("traefik"): "/traefik", "/lib": "/lib", "/lib64": "/lib64"}
    lab.create("--name", "traefik", "--network", "shop", "-p", "80:80", *on_node(1), "--stop-grace-period", "0s",
               *[x for source, target in binds.items() for x in ("--mount", f"type=bind,src={source},dst={target},readonly")],
               "--entrypoint", "/traefik", IMAGE, "--global.checknewversion=false", "--global.sendanonymoususage=false",
               "--entrypoints.web.address=:80", "--providers.swarm.exposedbydefault=false")


def serving(lab: Lab, service: str, n: int) -> None:
    lab.wait_running(service, n, 120)
    wait_for(lambda: all(t.get("Listens") for t in lab.get(1, f"/_mesh/services/{service}")["Tasks"] if t["DesiredState"] == "running"), 30,
             "all tasks to listen")


def update(lab: Lab, order: str, image: str) -> None:
    lab.meshctl(1, "service", "update", "-q", "--update-order", order, "--update-monitor", "100ms", "--image", image, "web", timeout=180)


def scale(lab: Lab, n: int) -> None:
    lab.meshctl(1, "service", "scale", "-d", f"web={n}")
    lab.wait_running("web", n, 120)


def drain(lab: Lab) -> None:
    lab.meshctl(1, "node", "update", "--availability", "drain", "n3")
    wait_for(lambda: all(lab.node_number(t) != 3 for t in lab.wait_running("web", 3, 120)), 120, "the tasks to leave")


def autoscale(lab: Lab) -> None:
    label(lab, "web", "mesh.autoscale=1-1")
    lab.wait_running("web", 1, 120)


def test_changes_lose_no_request(lab: Lab) -> None:
    overlay(lab, "shop")
    lab.create(*routed("web"), "--replicas", "3", IMAGE, n=3)
    serving(lab, "web", 3)
    start_traefik(lab)
    changes: dict[str, Callable[[], None]] = {
        "start-first": lambda: update(lab, "start-first", IMAGE2),
        "stop-first": lambda: update(lab, "stop-first", IMAGE),
        "scale-out": lambda: scale(lab, 6),
        "scale-in": lambda: scale(lab, 3),
        "drain": lambda: drain(lab),
        "autoscaling": lambda: autoscale(lab),
    }
    failed = {}
    for what, change in changes.items():
        load: Load = lab.load(f"{lab.addr(1)}:80", args=["--rate", str(RATE)])
        change()
        failed[what] = load.stop(16 * RATE)["failed"][:5]  # until Traefik has read the tasks again
    assert failed == {what: [] for what in changes}


def test_a_sleeping_service_wakes(lab: Lab) -> None:
    overlay(lab, "shop")
    lab.create(*routed("blog"), "-l", "traefik.swarm.lbswarm=true", "-l", "mesh.autoscale=0-2", IMAGE)
    start_traefik(lab)
    url = f"http://{lab.addr(1)}:80/"
    wait_for(lambda: "host" in lab.fields(url, rc=None), 60, "a route", every=0.5)
    for _ in range(3):
        lab.meshctl(1, "service", "scale", "-d", "blog=0")
        wait_stopped(lab, "blog")
        answer = lab.curl(url, m=30).stdout
        assert "host=" in answer, answer


def test_the_example_of_the_guide_runs(lab: Lab, tmp_path: Path) -> None:
    binds = "".join(f"      - {path}:{path}:ro\n" for path in (program("traefik"), "/lib", "/lib64"))
    run_guide(lab, tmp_path, "proxies", {"traefik:3": f"{IMAGE}\n    entrypoint: {program('traefik')} --global.checknewversion=false",
                                         "    volumes:\n": f"    volumes:\n{binds}"})
