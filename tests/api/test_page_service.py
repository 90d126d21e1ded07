# SPDX-License-Identifier: GPL-2.0-or-later
"""A service's page in Chromium, against a manager and a worker. The tests share one browser and one lab."""
from collections.abc import Iterator

import pytest
from browser import Browser, Dashboard
from meshlab import IMAGE, Lab

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def pair(machine: None) -> Iterator[Lab]:
    with Lab("s", nodes=2) as lab:
        yield lab


@pytest.fixture(scope="module")
def page(pair: Lab) -> Iterator[Browser]:
    browser, dashboard = Browser(pair), Dashboard(pair, f"unix://{pair.sock(1)}")
    try:
        browser.open(dashboard.first)
        yield browser
        assert browser.problems == []
    finally:
        browser.close()
        dashboard.close()


def test_a_search_names_the_node_whose_log_it_could_not_read(pair: Lab, page: Browser) -> None:
    services: dict[str, list[str]] = {"far": [], "far-tty": ["--tty"]}
    for name, flags in services.items():
        pair.create("--name", name, "--constraint", "node.hostname==n2", *flags, IMAGE, "sh", "-c", "echo needle; exec sleep 1000")
    pair.verb("kill", 2)
    try:
        for name in services:
            page.go(f"#/services/{name}/logs?find=needle")
            page.sees("The search is not complete: incomplete log, some lines are missing: node n2", ".notice")
            page.sees("No line that was read matches.", ".console")
    finally:
        pair.verb("start", 2)
        pair.wait_nodes()
    pair.meshctl(1, "service", "rm", *services)
