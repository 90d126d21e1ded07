# SPDX-License-Identifier: GPL-2.0-or-later
"""New services among many certificates borrow spare backends. support/bare_proxy.py has the picture."""
from collections.abc import Iterator
from pathlib import Path

import pytest
from bare_proxy import Proxy, id_of, target
from machines import Network
from meshlab import wait_for


@pytest.fixture
def p(network: Network, tmp_path: Path) -> Iterator[Proxy]:
    """With four spares."""
    proxy = Proxy(network.machine("door"), tmp_path)
    proxy.certify("old.test")
    proxy.certs.update({f"s{i}.test": proxy.certs["old.test"] for i in range(32)})
    proxy.route("old", "old.test")
    assert proxy.apply() == 1 and not proxy.warnings()
    yield proxy
    proxy.close()


def test_new_services_need_no_reload_until_the_spares_are_used(p: Proxy) -> None:
    for new, reloads in ([0], 0), ([1, 2], 0), ([3], 0), ([4], 1), ([5], 0):
        for i in new:
            p.route(f"s{i}", f"s{i}.test")
        assert p.apply() == reloads
        assert [p.ask(f"{s}.test", tls=True).by for s in p.routes] == [f"{s}.1" for s in p.routes]
    wait_for(lambda: {(w[5], w[6].lstrip("-")[:25]) for w in p.requests()} == {(f"{s}.test", id_of(s)) for s in p.routes}, what="the meter's lines")


def test_a_borrowed_backend_follows_tasks_and_policy_after_a_restart_of_the_daemon(p: Proxy) -> None:
    first, = p.route("web", "web.test")
    assert p.apply() == 0 and p.ask("web.test").by == "web.1"
    p.stop_driver()
    p.driver = p.start_driver()
    p.task("web")
    first.state = "draining"
    assert p.apply() == 0 and {p.ask("web.test").by for _ in range(4)} == {"web.2"}
    wait_for(lambda: not first.open, what="the idle connection to close")
    stream = p.connect("web.test").websocket()
    p.routes["web"]["targets"] = [target("web", closed=True)]
    assert p.apply() == 0 and p.ask("web.test").by == 403
    wait_for(lambda: not stream.echoes(), what="the forbidden stream to end")
    del p.routes["web"]
    p.route("next", "web.test")
    assert p.apply() == 0 and {p.ask("web.test").by for _ in range(4)} == {"next.1"}


def test_a_service_borrows_only_a_spare_with_its_settings(p: Proxy) -> None:
    for name, reloads in ("first", 1), ("second", 0):
        p.route(name, f"{name}.test", targets=[target(name, sleeps=True)])
        assert p.apply() == reloads and p.ask(f"{name}.test").by == f"{name}.1"
    p.route("sticky", "sticky.test", affinity_s=60)
    assert p.apply() == 1
    p.route("closed", "closed.test", options={"unknown": "option"})
    assert p.apply() == 1 and p.ask("closed.test").status != 200
