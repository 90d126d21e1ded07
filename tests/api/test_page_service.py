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


def apply(page: Browser, command: str) -> None:
    page.find(".command code", f"meshctl {command}")
    page.click("Apply", "footer button")
    page.until(lambda: not page.js("!!document.querySelector('dialog')"), "the dialog to close")


def test_a_remedy_asks_for_what_its_advice_leaves_open(pair: Lab, page: Browser) -> None:
    def refuses() -> None:
        page.until(lambda: page.each("footer button", "e.disabled", "Apply") == [True], "a button that is disabled")

    pair.meshctl(1, "service", "create", "-d", "--name", "picky", "--constraint", "node.labels.shelf==top", "--label", "mesh.ready=absent", IMAGE)
    page.go("#/services/picky")
    page.sees("shelf=top NODE", ".remedy")
    page.click("Apply", ".remedy button")
    refuses()
    page.choose("Node", "n2")
    apply(page, "node update --label-add shelf=top n2")

    page.until(lambda: any("COMMAND" in text for text in page.each(".finding > div > .remedy")), "the remedy for the check", 60)
    page.click("Apply", ".remedy button")
    refuses()
    page.fill("[name=value]", "true")
    page.sees("as NAME=VALUE", ".fields")
    refuses()
    page.fill("[name=value]", " mesh.ready = echo $PORT ")
    apply(page, "service update --detach --label-add 'mesh.ready=echo $PORT' picky")
    assert pair.get(1, "/services/picky")["Spec"]["Labels"] == {"mesh.ready": "echo $PORT"}
    pair.meshctl(1, "service", "rm", "picky")
