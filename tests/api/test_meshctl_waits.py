# SPDX-License-Identifier: GPL-2.0-or-later
"""A command that waits outlasts an election or a restart of its daemon, gives up at last, and repeats no write."""
import math
import subprocess
from pathlib import Path
from typing import Any, Iterator, NamedTuple

import pytest

from meshlab import MESHCTL
from recording_daemon import TASKS, Fake, Query, answer, serving, task

NO_LEADER = "The swarm does not have a leader"


class Wait(NamedTuple):
    """The answers by path before and after the command's write. None stands for 404. The recording daemon gives all others."""
    before: dict[str, Any]
    after: dict[str, Any]
    written: Any = {}


SUCCESSOR = task(7, 1, "running", "running")
WAITS = {
    "backup run": Wait({"/_mesh/backup": {}}, {"/_mesh/backup": {"Status": {"Runs": 1}}}),
    "certificate renew web.test": Wait({"/_mesh/certificates": [{"Version": 1}]}, {"/_mesh/certificates": [{"Version": 2, "State": "valid"}]}),
    "address move 192.0.2.1 n1": Wait({}, {"/_mesh/addresses/a": {"Held": True}}, {"ID": "a"}),
    "node reboot n1": Wait({}, {}),
    "service rebalance idle": Wait({}, {"/_mesh/services/idleid1aaaaaaaaaaaaaaaaaa": {}}),
    f"service restart {TASKS[1]['ID']}": Wait({}, {"/tasks": [SUCCESSOR],
                                                  f"/_mesh/services/{SUCCESSOR['ServiceID']}": {"Tasks": [{"ID": SUCCESSOR["ID"], "Known": True}]}}),
    "service update --force idle": Wait({}, {}),
    "stack follow shop": Wait({}, {"/_mesh/follows/shop": {"Repository": {}, "Status": {"State": "deployed"}}}),
    "swarm ca --rotate": Wait({}, {"/nodes": []}),
    "volume move v1 n2": Wait({}, {"/_mesh/moves/m": {"State": "done"}}, {"ID": "m"}),
    "volume thaw --force": Wait({"/_mesh/node/frozen": {"Volumes": ["v1"]}}, {"/_mesh/node/frozen": {}}),
    "machine pool rm --force spare": Wait({"/_mesh/pools/spare": {}}, {"/_mesh/pools/spare": None}),
}


@pytest.fixture
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fake]:
    with serving(str(tmp_path_factory.mktemp("waits"))) as server:
        yield server


def speed_up(daemon: Fake, factor: int) -> None:
    """Makes the client's clock run faster."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"), None)
    if not library:
        pytest.skip("no libfaketime")
    daemon.env.update(LD_PRELOAD=str(library), FAKETIME=f"+0 x{factor}")
    daemon.env["ASAN_OPTIONS"] += ":verify_asan_link_order=0"


def run_with_outage(daemon: Fake, command: str, failures: float, status: int | None) -> "subprocess.CompletedProcess[str]":
    """So many requests after the write fail. Without a status, the daemon closes the connection."""
    wait = WAITS[command]
    writes = 0

    def respond(method: str, path: str, query: Query) -> tuple[int, Any]:
        nonlocal writes, failures
        if method != "GET":
            writes += 1
            return 200, wait.written
        if writes and failures:
            failures -= 1
            if not status:
                raise ConnectionAbortedError
            return status, {"message": NO_LEADER}
        known = wait.after if writes else wait.before
        if path not in known:
            return answer(method, path, query)
        return (404, {}) if known[path] is None else (200, known[path])

    daemon.answer = respond
    result, _ = daemon.run([MESHCTL, *command.split()])
    assert writes == 1 and failures in (0, math.inf), result.stderr
    return result


@pytest.mark.parametrize("status", [503, None], ids=["election", "restart"])
@pytest.mark.parametrize("command", WAITS)
def test_a_wait_outlasts_an_outage(daemon: Fake, command: str, status: int | None) -> None:
    speed_up(daemon, 10)
    result = run_with_outage(daemon, command, 3, status)
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("command", [command for command in WAITS if command != "node reboot n1"])  # That one waits for 15 minutes.
def test_a_wait_gives_up_with_the_last_error(daemon: Fake, command: str) -> None:
    speed_up(daemon, 50)
    result = run_with_outage(daemon, command, math.inf, 503)
    assert result.returncode == 1 and NO_LEADER in result.stderr, result.stderr


@pytest.mark.parametrize("command", ["create --no-resolve-image bb:1", "update --force idle", "scale idle=1", "rollback idle", "rollback --to 1 idle", "restart idle"])
def test_nothing_is_changed_that_cannot_be_waited_for(daemon: Fake, command: str) -> None:
    daemon.answer = lambda method, path, query: (404, {"message": "page not found"}) if "/_mesh/" in path else answer(method, path, query)
    result, requests = daemon.run([MESHCTL, "service", *command.split()])
    assert result.returncode == 1 and "add --detach" in result.stderr, result.stderr
    assert {request.method for request in requests} == {"GET"}


def test_a_wait_ends_when_its_object_is_gone(daemon: Fake) -> None:
    assert run_with_outage(daemon, "backup run", 1, 404).returncode == 1


@pytest.mark.parametrize("command", ["service ls", "backup run", "certificate root", "volume move v1 n2", "stats"])
def test_a_first_request_is_not_repeated(daemon: Fake, command: str) -> None:
    daemon.answer = lambda *_: (503, {"message": NO_LEADER})
    result, requests = daemon.run([MESHCTL, *command.split()])
    assert (result.returncode, result.stderr, len(requests)) == (1, f"Error response from daemon: {NO_LEADER}\n", 1)


def test_why_explains_a_missing_leader(daemon: Fake) -> None:
    daemon.answer = lambda *_: (503, {"message": NO_LEADER})
    assert "the managers have no leader" in daemon.run([MESHCTL, "why"])[0].stdout
