# SPDX-License-Identifier: GPL-2.0-or-later
"""One table of calls, without the proxy and through it. support/twins.py has the picture.

A row ends alike on all ways, unless HAProxy forces a difference that docs/guides/between-tasks.md names.
The first haproxy in PATH runs.
"""
import contextlib
import signal
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import pytest
from bare_proxy import Proxy, haproxy_version
from machines import Network
from meshlab import wait_for
from twins import SOON_S, WAYS, Twin, install_grpc_js, tell

HAPROXY_2 = haproxy_version() < (3, 0)
PING_MS, DEADLINE_MS, MANY = 1000, 2000, 1000
GO_PING_S = 10  # Go sends no pings at a shorter interval.
TOO_YOUNG_S = 2  # A policy spares a request in its first second, and looks again after another one.
LIBRARIES = ["c-core", "grpc-js"]
GRPC = [*LIBRARIES, "etcdctl"]
CHANNELS = [*LIBRARIES, "http1"]  # These callers make many calls in one process.
ALL = [*GRPC, "http1"]


def task_dies(name: str, t: Twin) -> str:
    t.begin(name).kill()
    return t.outcome(name)


def task_is_updated(name: str, order: str, t: Twin) -> str:
    """Without an order, the task exits at SIGTERM."""
    task = t.begin(name)
    t.drain(task)
    if order:
        tell(task.process, order)
    else:
        task.process.terminate()
    return t.outcome(name)


def task_ends_between_calls(drains: bool, t: Twin) -> str:
    task = t.begin("quick.1")
    first = t.outcome("quick.1")
    if drains:
        t.drain(task)
    task.kill()
    t.wait_closed(task)
    t.call("quick.2")
    return f"{first}; {t.outcome('quick.2')}"


def deadline_passes(name: str, t: Twin) -> str:
    t.begin(name, DEADLINE_MS)
    return f"{t.outcome(name)}, {t.task_learns(name)}"


def caller_cancels(name: str, t: Twin) -> str:
    t.begin(name)
    t.cancel(name)
    return t.task_learns(name)


def caller_dies(name: str, t: Twin) -> str:
    t.begin(name)
    t.caller(name).kill()
    return t.task_learns(name)


def many_streams(t: Twin) -> str:
    t.call(*(f"stream.{n}" for n in range(MANY)))
    t.lines.come("message ", MANY, 5 * SOON_S)
    t.call("quick.1")
    return f"{len(t.lines.find('message '))} begin; {t.outcome('quick.1', SOON_S)}"


def slow_reader(t: Twin) -> str:
    """One of two calls goes to the task of the flood."""
    t.begin("flood.1")
    t.lines.wait("stalled ")
    t.call("quick.1", "quick.2")
    return " and ".join(sorted(t.status(name, SOON_S) for name in ("quick.1", "quick.2")))


def task_freezes(t: Twin) -> str:
    t.begin("hold.1").process.send_signal(signal.SIGSTOP)
    return t.outcome("hold.1", SOON_S + (GO_PING_S if t.client == "etcdctl" else 0))


def caller_freezes(t: Twin) -> str:
    t.begin("stream.1")
    t.caller("stream.1").send_signal(signal.SIGSTOP)
    return t.task_learns("stream.1")


def quiet_call(t: Twin) -> str:
    task = t.begin("hold.1")
    early = t.status("hold.1", 3 * PING_MS / 1000)
    tell(task.process, "go")
    return f"{early}; {t.outcome('hold.1')}"


def proxy_reloads(name: str, t: Twin) -> str:
    task = t.begin(name)
    t.reload()
    t.call("quick.1")
    beside = t.outcome("quick.1")
    tell(task.process, "go")
    return f"{t.outcome(name)}; {beside}"


@dataclass
class Row:
    run: Callable[[Twin], str]
    plain: dict[str, str]  # This has each client's outcome without the proxy.
    forced: dict[str, str] = field(default_factory=dict)  # These outcomes differ with the proxy.
    settings: dict[str, int] = field(default_factory=dict)  # These are for Twin.start.
    races: bool = False  # The proxy's reset follows the task's status, so a client may see either.


def each(clients: list[str], outcome: str) -> dict[str, str]:
    return dict.fromkeys(clients, outcome)


OK, UNAVAILABLE, CANCELLED, LEARNS = "OK, ran 1", "UNAVAILABLE, ran 1", "CANCELLED, ran 1", "the task learns"
LATE = f"DEADLINE_EXCEEDED, ran 1, {LEARNS}"
CUT = {**each(LIBRARIES, UNAVAILABLE), "etcdctl": "WATCHES_AGAIN", "http1": "TRUNCATED, ran 1"}
if HAPROXY_2:
    CUT_BY_PROXY = {"c-core": "UNKNOWN, ran 1", "grpc-js": "INTERNAL, ran 1"}
    CHAT_ENDED_BY_PROXY = {"c-core": CANCELLED}
else:
    CUT_BY_PROXY = {**each(LIBRARIES, CANCELLED), "etcdctl": "EXITS, ran 1"}
    CHAT_ENDED_BY_PROXY = {}

TABLE = {
    "dies_before_its_answer": Row(partial(task_dies, "hold.1"), {**each(GRPC, UNAVAILABLE), "http1": "NO_ANSWER, ran 1"}, {"http1": "502, ran 1"}),
    "dies_within_its_answer": Row(partial(task_dies, "stream.1"), CUT, CUT_BY_PROXY),
    "dies_within_a_chat": Row(partial(task_dies, "chat.1"), each(LIBRARIES, UNAVAILABLE), each(LIBRARIES, CANCELLED)),
    "dies_after_its_answer": Row(partial(task_ends_between_calls, False), each(ALL, f"{OK}; {OK}")),
    "updated_before_its_answer": Row(partial(task_is_updated, "hold.1", "go"), each(ALL, OK)),
    "updated_within_its_answer": Row(partial(task_is_updated, "stream.1", ""), CUT, CUT_BY_PROXY),
    "updated_and_ends_its_stream": Row(partial(task_is_updated, "stream.1", "bye"), {**each(LIBRARIES, UNAVAILABLE), "etcdctl": "WATCHES_AGAIN"}),
    "updated_and_ends_its_chat": Row(partial(task_is_updated, "chat.1", "bye"), each(LIBRARIES, UNAVAILABLE), CHAT_ENDED_BY_PROXY, races=True),
    "updated_after_its_answer": Row(partial(task_ends_between_calls, True), each(ALL, f"{OK}; {OK}")),
    "deadline_before_the_answer": Row(partial(deadline_passes, "hold.1"), each(ALL, LATE)),
    "deadline_within_the_answer": Row(partial(deadline_passes, "stream.1"), each(CHANNELS, LATE)),
    "caller_cancels_before_the_answer": Row(partial(caller_cancels, "hold.1"), each(CHANNELS, LEARNS)),
    "caller_cancels_within_the_answer": Row(partial(caller_cancels, "stream.1"), each(CHANNELS, LEARNS)),
    "caller_cancels_a_chat": Row(partial(caller_cancels, "chat.1"), each(LIBRARIES, LEARNS)),
    "caller_cancels_a_flood": Row(partial(caller_cancels, "flood.1"), each(CHANNELS, LEARNS)),
    "caller_dies_before_the_answer": Row(partial(caller_dies, "hold.1"), each(ALL, LEARNS)),
    "caller_dies_within_the_answer": Row(partial(caller_dies, "stream.1"), each(ALL, LEARNS)),
    "caller_dies_in_a_flood": Row(partial(caller_dies, "flood.1"), each(CHANNELS, LEARNS)),
    "a_thousand_streams": Row(many_streams, each(CHANNELS, f"{MANY} begin; {OK}")),
    "a_slow_reader": Row(slow_reader, each(CHANNELS, "OK and OK"), each(LIBRARIES, "HANGS and OK")),
    "pings_keep_a_quiet_call": Row(quiet_call, each(GRPC, f"HANGS; {OK}"), settings={"caller_ping_ms": PING_MS, "task_ping_ms": PING_MS}),
    "pings_find_a_frozen_task": Row(task_freezes, each(GRPC, UNAVAILABLE), each(GRPC, "HANGS, ran 1"), {"caller_ping_ms": PING_MS}),
    "pings_find_a_frozen_caller": Row(caller_freezes, each(GRPC, LEARNS), each(GRPC, "the task waits"), {"task_ping_ms": PING_MS}),
    "reload_before_the_answer": Row(partial(proxy_reloads, "hold.1"), each(ALL, f"{OK}; {OK}")),
    "reload_within_the_answer": Row(partial(proxy_reloads, "stream.1"), each(CHANNELS, f"{OK}; {OK}")),
}
QUICK = [("a_thousand_streams", "c-core"), ("updated_and_ends_its_stream", "c-core"), ("caller_cancels_within_the_answer", "http1")]
CELLS = [pytest.param(row, client, marks=[] if (row, client) in QUICK else [pytest.mark.long]) for row in TABLE for client in TABLE[row].plain]


@contextlib.contextmanager
def started(network: Network, folder: Path, client: str, way: str, **settings: int) -> Iterator[Twin]:
    (folder / way).mkdir()
    with contextlib.closing(Proxy(network.machine(way), folder / way)) as proxy, contextlib.closing(Twin(proxy, client, way)) as t:
        t.start(**settings)
        yield t
        assert proxy.warnings() == [] and "Lua" not in proxy.errors()


@pytest.mark.every_cell
@pytest.mark.parametrize("name, client", CELLS)
def test_a_call_ends_as_without_the_proxy(network: Network, tmp_path: Path, name: str, client: str) -> None:
    if client == "grpc-js":
        install_grpc_js()

    row, seen = TABLE[name], {}
    for way in WAYS:
        with started(network, tmp_path, client, way, **row.settings) as t:
            seen[way] = row.run(t)

    plain = row.plain[client]
    proxied = {row.forced.get(client, plain)} | ({plain} if row.races else set())
    assert seen["plain"] == plain and {seen["label"], seen["name"]} <= proxied, seen


@pytest.mark.every_cell
@pytest.mark.parametrize("way, renamed", [("label", False), ("name", True)])
def test_a_policy_ends_the_streams_of_an_old_process(network: Network, tmp_path: Path, way: str, renamed: bool) -> None:
    """With renamed, the newest process has the service's backends under other names."""
    with started(network, tmp_path, "c-core", way) as t:
        t.begin("stream.1")
        t.proxy.routes["api"]["by_load"] = renamed
        t.reload()
        t.reload()

        t.forbid("name" if way == "label" else "label")
        assert t.status("stream.1", TOO_YOUNG_S) == "HANGS"
        t.forbid(way)
        assert t.task_learns("stream.1") == LEARNS and t.status("stream.1", SOON_S) in ("UNKNOWN", "CANCELLED")

        t.caller("stream.1").kill()
        wait_for(lambda: all(old.poll() is not None for old in t.proxy.processes[:-1]), what="the old processes to end")


def test_a_policy_knows_the_caller_of_a_stream_that_an_old_process_has_passed_on(network: Network, tmp_path: Path) -> None:
    with started(network, tmp_path, "http1", "label") as t:
        t.call("quick.1")
        assert t.status("quick.1") == "OK"
        t.reload()
        t.begin("stream.1")
        assert "src=127.0.0.1:" in t.proxy.runtime("show sess")
        t.forbid("label")
        assert t.task_learns("stream.1") == LEARNS
