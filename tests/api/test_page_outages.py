# SPDX-License-Identifier: GPL-2.0-or-later
"""The dashboard's page in Chromium while its manager is away. The tests share one browser and one lab.

    client: Chromium, meshctl dashboard --tcp or ssh--> n1
"""
from collections.abc import Iterator

import pytest
from browser import Browser, Dashboard
from dashboard_client import Served
from meshlab import IMAGE, Lab, wait_for
from sshd import serve_ssh

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def alone(machine: None) -> Iterator[Lab]:
    with Lab("o", nodes=1, env={"MESHD_API": "tcp://0.0.0.0:2376"}) as lab:
        lab.meshctl(1, "user", "add", "-o", f"{lab.config}/anna", "anna")
        yield lab


@pytest.fixture(scope="module")
def page(alone: Lab) -> Iterator[Browser]:
    browser = Browser(alone)
    yield browser
    browser.close()


@pytest.mark.parametrize("way", ["tcp", "ssh"])
def test_the_page_follows_again_after_a_lost_manager(alone: Lab, page: Browser, way: str) -> None:
    if way == "tcp":
        dashboard = Dashboard(alone, f"tcp://{alone.addr(1)}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=f"{alone.config}/anna")
    else:
        dashboard = Dashboard(alone, f"ssh://root@{alone.addr(1)}", PATH=serve_ssh(alone)["PATH"])

    def connections() -> list[str]:
        """Over TCP only silent ones count, because a request is repeated for minutes. sshd keeps its end for hours."""
        ours = alone.client("ss", "-Htn", "state", "established", "dst", alone.addr(1)).stdout
        theirs = alone.node_exec(1, "ss", "-Htn", "state", "established", "sport", "= :2376").stdout
        return [line for line in (ours + theirs).splitlines() if way == "ssh" or line.split()[1] == "0"]

    try:
        page.open(dashboard.first)
        page.go("#/services")
        page.find("aside .status", "Live")
        alone.verb("cut", 1)
        page.find("aside .status", "Not connected")
        wait_for(lambda: not connections(), 90, "both ends to give up the silent connections", every=2)
        alone.verb("heal", 1)
        page.until(lambda: page.each("aside .status") == ["Live"], "the page to be live", 90)
        alone.meshctl(1, "service", "create", "-d", "--replicas", "0", "--name", f"after-{way}", IMAGE)
        page.find("td a", f"after-{way}")
        assert page.problems == []
    finally:
        alone.verb("heal", 1)
        dashboard.close()


def test_a_link_of_a_team_waits_for_the_cluster(alone: Lab, page: Browser) -> None:
    served = Served(alone, alone.node(1).client_env(), "--listen", "127.0.0.1:8443")
    link = alone.meshctl(1, "dashboard", "--link", served.first).stdout.strip()
    page.call("Security.setIgnoreCertificateErrors", ignore=True)  # the lab has signed it
    alone.verb("kill", 1)
    page.open(link)
    page.sees("tries again by itself")
    page.reload()
    page.sees("tries again by itself")
    alone.verb("start", 1)
    page.find(".node h2", "n1")
    assert "enter" not in page.js("location.href")
