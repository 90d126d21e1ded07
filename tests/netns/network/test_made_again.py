# SPDX-License-Identifier: GPL-2.0-or-later
"""A network is removed and made again while tasks of the old one still stop. Their end takes nothing from the new tasks.

    client ── n1, n2, n3: an old task and a new one on each

The old tasks ignore their stop signal, and the test ends them when the new ones run.
"""
import os
import signal
from pathlib import Path
from typing import Any, Iterator

import pytest

from meshlab import IMAGE, PATIENCE, wait_for
from test_mesh import address6

both_drivers = pytest.mark.parametrize("lab", ["mixed"], indirect=True)
SLOW_TO_STOP = ["--stop-signal", "SIGWINCH", "--stop-grace-period", "10m"]


@pytest.fixture
def stopping(lab: Any) -> Iterator[list[Any]]:
    """The old tasks. Those that a failed test leaves are ended."""
    tasks: list[Any] = []
    yield tasks
    end(lab, tasks)


def end(lab: Any, tasks: list[Any]) -> None:
    ids = {t["ID"] for t in tasks}
    while tasks:
        os.kill(tasks.pop()["Status"]["ContainerStatus"]["PID"], signal.SIGKILL)
    wait_for(lambda: not ids & {t["ID"] for t in lab.tasks()}, what="the old tasks to be gone")
    lab.wait_in_force()


def ingress_anew(lab: Any, *flags: str) -> None:
    wait_for(lambda: lab.raw(1, "DELETE", "/networks/ingress")[0] in (204, 404), what="the ingress network to go")
    wait_for(lambda: lab.meshctl(1, "network", "create", "-d", "overlay", "--ingress", *flags, "ingress"), what="an ingress network")


@pytest.fixture
def subnet(lab: Any) -> Iterator[str]:
    """The subnet of the ingress network, which is made again as it was afterwards."""
    ingress = lab.get(1, "/networks/ingress")
    was: str = ingress["IPAM"]["Config"][0]["Subnet"]
    yield was
    lab.clean()
    ingress_anew(lab, "--subnet", was, *(["--ipv6"] if ingress["EnableIPv6"] else []))
    lab.wait_in_force()
    assert lab.get(1, "/networks/ingress")["EnableIPv6"] == ingress["EnableIPv6"]


def all_answer(lab: Any, urls: list[str], tasks: list[Any]) -> None:
    """No request to these is lost, and each task answers some."""
    def host(url: str) -> str:
        return str(lab.fields(url, m=5 * PATIENCE, args=["-g"] if "[" in url else [])["host"])

    hosts: set[str] = set()
    for _ in range(100):
        hosts |= {host(url) for url in urls}
        if len(hosts) == len(tasks):
            break
    assert len(hosts) == len(tasks)
    for url in urls * 4:
        host(url)


@both_drivers
@pytest.mark.parametrize("change", ["nothing", "subnet", "ipv6"])
def test_ingress_made_again(lab: Any, subnet: str, stopping: list[Any], change: str) -> None:
    web = ["--name", "web", "--mode", "global", "-p", "8080:8000"]
    ingress_anew(lab, "--subnet", subnet)  # so both networks give out their first addresses
    stopping += lab.create(*web, *SLOW_TO_STOP, IMAGE, n=3)
    lab.meshctl(1, "service", "rm", "web")
    ingress_anew(lab, "--subnet", "10.219.0.0/24" if change == "subnet" else subnet, *(["--ipv6"] if change == "ipv6" else []))
    new = lab.create(*web, IMAGE, n=3)
    urls = [f"http://{lab.addr(k)}:8080/" for k in lab.nodes]
    if change == "ipv6":
        urls += [f"http://[{address6(lab.node_exec(k, 'ip', '-6', 'addr', 'show', 'dev', 'eth0'))}]:8080/" for k in lab.nodes]
    lab.wait_published(8080)
    lab.wait_in_force()
    all_answer(lab, urls, new)
    end(lab, stopping)
    all_answer(lab, urls, new)


@both_drivers
def test_overlay_made_again(lab: Any, stopping: list[Any], tmp_path: Path) -> None:
    def deploy(more: str) -> list[Any]:
        (tmp_path / "stack.yml").write_text(
            f"services: {{web: {{image: '{IMAGE}', deploy: {{mode: global}}, {more}}}}}\n"
            "networks: {default: {enable_ipv6: true, ipam: {config: [{subnet: 10.218.0.0/24}, {subnet: 'fd00:218::/64'}]}}}\n")
        lab.meshctl(1, "stack", "deploy", "--detach", "-c", str(tmp_path / "stack.yml"), "st")
        return list(lab.wait_running("st_web", 3))

    def all_reach_all() -> None:
        for task in new:
            lab.exec(task, "sh", "-ec", f"for to in {' '.join(places)}; do timeout 20 wget -q -O - http://$to:8000/; done")

    stopping += deploy("stop_signal: SIGWINCH, stop_grace_period: 10m")
    old = lab.get(1, "/networks/st_default")["Id"]
    lab.meshctl(1, "stack", "rm", "--detach", "st")
    new = deploy("")
    assert lab.get(1, "/networks/st_default")["Id"] != old
    addresses = [a.split("/")[0] for t in new for a in t["NetworksAttachments"][0]["Addresses"]]
    places = ["web", *(f"[{a}]" if ":" in a else a for a in addresses)]
    wait_for(lambda: all(t["Traffic"] == "serving" for t in lab.get(1, "/_mesh/services/st_web")["Tasks"]), what="the new tasks to listen")
    lab.wait_in_force()
    all_reach_all()
    end(lab, stopping)
    all_reach_all()
