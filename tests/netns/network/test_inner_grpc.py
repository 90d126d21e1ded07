# SPDX-License-Identifier: GPL-2.0-or-later
"""Real gRPC channels to a service with mesh.http.internal.

    caller on n1 (ebpf) ─┬─► the virtual IP of "api" ──► four tasks on n1, n2 and n3
    caller on n2 (nft) ──┘

The tasks exit at once on SIGTERM. Their grace period is longer than any wait here, so a task that is held up fails the test.
"""
import csv
from collections.abc import Callable

from door import Door
from grpc_lab import PORT, TASKS, Channel, Services, host_of
from meshlab import SLOW, wait_for

GRACE_S = 3600


def open_channels(door: Door) -> tuple[Services, list[Channel]]:
    services = Services(door.lab)
    services.serve("api", {"mesh.http.internal": str(PORT)}, GRACE_S)
    callers = [services.caller(k) for k in (1, 2)]
    services.settle()
    door.lab.wait_in_force()
    channels = [Channel(door.lab, caller, services.vip("api")) for caller in callers]
    for c in channels:
        c.wait_reaches(TASKS)
    return services, channels


def assert_spread(services: Services, channels: list[Channel]) -> None:
    even = {host_of(t): 3 for t in services.tasks()}
    for c in channels:
        for kind in "unary", "down", "up":
            tally = c.calls(3 * len(even), kind)
            assert (tally.failed, tally.answers) == ([], {kind: even})


def assert_no_loss(channels: list[Channel], change: Callable[[], object]) -> None:
    for c in channels:
        c.start(25 / SLOW, 50, streams=True)
    change()
    for c in channels:
        c.more(TASKS)
    for tally in [c.stop() for c in channels]:
        assert tally.failed == [] and set(tally.answers) == {"unary", "down", "up"}


def reused(door: Door) -> int:
    """How many requests the proxy of n1 has sent on a connection that it had."""
    rows = csv.DictReader(door.runtime(1, "show stat").splitlines())
    return sum(int(row["reuse"]) for row in rows if row["svname"] == "BACKEND" and row["# pxname"].endswith(".h2c"))


def test_calls_are_spread_and_changes_of_the_tasks_lose_none(door: Door) -> None:
    services, channels = open_channels(door)
    assert_spread(services, channels)
    assert_no_loss(channels, lambda: services.update("stop-first", 2))
    assert_no_loss(channels, lambda: services.drain(3))
    assert_no_loss(channels, lambda: services.scale(TASKS + 1, TASKS - 1))
    assert_spread(services, channels)
    before = reused(door)
    channels[0].calls(3 * TASKS, "unary")
    assert reused(door) > before  # all these tasks are newer than the proxy's process

    services.scale(1)  # the channels are idle, and have used every task
    assert_spread(services, channels)


def test_a_restart_of_the_daemon_cuts_no_channel(door: Door) -> None:
    services, channels = open_channels(door)
    before = [c.echo().answers for c in channels]
    for k, c in enumerate(channels, 1):
        assert_no_loss(channels, lambda: services.restart(k, lambda: c.more(TASKS)))
    services.scale(TASKS + 1)  # the new daemons change the proxies that they have found
    assert_spread(services, channels)
    assert all(before) and [c.echo().answers for c in channels] == before


def test_a_slow_task_is_paused_by_load(door: Door) -> None:
    """The others answer in 100 ms, and the slow task in a second."""
    lab, services = door.lab, Services(door.lab)
    services.serve("api", {"mesh.http.internal": str(PORT), "mesh.balance": "least-connections"}, GRACE_S)
    caller = services.caller(1)
    services.settle()
    lab.wait_in_force()
    c = Channel(lab, caller, services.vip("api"))
    c.wait_reaches(TASKS)
    slow, proxy = services.tasks()[0], door.pid(1)

    def weights() -> list[str]:
        return sorted(row["weight"] for row in csv.DictReader(door.runtime(1, "show stat").splitlines())
                      if row["# pxname"].endswith(".load.h2c") and row["svname"] != "BACKEND" and row["status"] != "MAINT")

    c.start(25 / SLOW, 100, host_of(slow))
    wait_for(lambda: weights() == ["0", "1", "1", "1"], 90, "a pause")
    wait_for(lambda: f"api.{slow['Slot']} on n{lab.node_number(slow)} is much slower" in lab.meshctl(1, "why", "api", rc=None).stdout, 90, "why's note")
    assert c.stop().failed == []
    c.wait_reaches(TASKS)
    assert door.pid(1) == proxy
