# SPDX-License-Identifier: GPL-2.0-or-later
"""The walk's properties see each kind of error, and accept what is right."""
from collections import Counter
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from meshlab import SLOW
from tap import Seen

from . import leftovers, peer, secrecy, sessions, traffic, workers
from .pairs import WORDS
from .plan import Plan, Step, draw
from .rows import Rows
from .run import Walk
from .stacks import Stack
from .violations import KNOWN, OLD_LEADER, Violation, parse_known
from .world import World

SHOP = Stack("shop", ("policies", "volumes", "members"))
CALLS = {call.name: call for call in SHOP.calls()}


def written(*members: str) -> Rows:
    """Row k is acknowledged at second k, unless its member is ""."""
    rows = Rows()
    for member in members:
        row = rows.send()
        if member:
            rows.acknowledge(row, member, float(row))
    return rows


def faults(rows: Rows, **found: str) -> list[str]:
    return rows.faults(rows.promised(), {member: text.split() for member, text in found.items()})


def test_each_row_is_there_once_in_its_member() -> None:
    rows = written("a", "b", "", "a")
    assert faults(rows, a="1 4", b="2") == faults(rows, a="1 3 4", b="2") == []
    assert faults(rows, a="1", b="2") == ["a has lost row 4"]
    assert faults(rows, a="1 4 4", b="2") == ["there is more than one copy of row 4"]
    assert faults(rows, a="1 4 drill", b="2") == ["a has row drill that it should not have"]
    assert faults(rows, a="2", b="1 4") == ["a has lost 2 rows (1 to 4)", "a has row 2 of another member",
                                            "b has lost row 2", "b has 2 rows (1 to 4) of another member"]


def test_a_row_that_was_read_stays() -> None:
    rows = written("a", "")
    rows.adopt({"a": ["1", "2"]})
    assert faults(rows, a="1") == ["a has lost row 2"]


def test_a_failover_gives_up_only_its_last_rows() -> None:
    rows = written("a", "a", "a")
    rows.fail_over(oldest_loss=2)
    assert faults(rows, a="1") == faults(rows, a="1 2 3") == []
    assert faults(rows, a="") == ["a has lost row 1"]

    rows.acknowledge(rows.send(), "a", 9)
    assert faults(rows, a="1") == ["a has lost row 4"]


def test_a_restore_has_the_rows_of_its_backup() -> None:
    rows = written("a")
    before = rows.promised()
    rows.acknowledge(rows.send(), "a", 2)
    saved = rows.saved(before)
    rows.acknowledge(rows.send(), "a", 3)
    late = rows.send()

    rows.restore(saved, rows.sent)
    rows.acknowledge(late, "a", 4)
    assert faults(rows, a="1") == faults(rows, a="1 2") == []
    assert faults(rows, a="2") == ["a has lost row 1"]
    assert faults(rows, a="1 2 3") == ["a has row 3 that it should not have"]


def broken(call: str, status: int, text: str = "", *harmed: str) -> list[str]:
    return [v.text.partition(":")[0] for v in traffic.violations([traffic.Request(SHOP, CALLS[call], "n1:8080", 1, 2, status, text)], set(harmed))]


def test_a_request_may_fail_only_without_a_replica_to_spare() -> None:
    assert broken("api", 200) == broken("db", 502) == []
    assert broken("api", 502) == broken("api", 0, "", "shop_db", "blog_api") == ["requests of shop have failed (api)"]
    assert broken("kv", 503) == ["requests of shop have failed (kv)"]
    assert broken("api", 502, "", "shop_api") == broken("api", 502, "", "shop_web") == broken("api", 502, "", traffic.EVERYTHING) == []


def test_nothing_excuses_a_forbidden_call() -> None:
    assert broken("guest to api", 200, "web\nrefused\n") == []
    assert broken("guest to api", 200, "web\npassed\n", traffic.EVERYTHING) == ["forbidden calls of shop have passed (guest to api)"]


@pytest.mark.parametrize("calls, twice", [("a0 a1 b2 b3", False), ("a0 b1 a1 b2", False), ("a0 b1 a3 b4", True), ("a0 b1 b2 c3 b5", True)])
def test_a_worker_never_runs_beside_its_successor(calls: str, twice: bool) -> None:
    beats = [workers.Beat("shop", call[0], int(call[1])) for call in calls.split()]
    assert bool(workers.violations([workers.Beat("blog", "z", 0), *beats, workers.Beat("blog", "z", 9)])) == twice


def test_the_marker_may_show_only_while_no_encryption_is_promised() -> None:
    clear, hidden = Seen(Counter({4789: 5}), Counter({4789: 2})), Seen(Counter({4790: 5}))

    def found(promised: bool, before: Seen, then: bool, after: Seen) -> list[str]:
        judge = secrecy.Secrecy({"public link": Mock(read=Mock(side_effect=[before, after, Seen()]))}, promised)
        judge.promise(then)
        violations = judge.violations()
        assert not judge.violations()
        return list(map(str, violations))

    assert found(False, clear, True, hidden) == found(True, hidden, False, clear) == []
    assert found(False, clear, True, clear) == found(True, clear, False, clear) == ["secrecy: the public link has shown the marker: 2 frames to port 4789"]


@pytest.mark.parametrize("source, goal, counts", [
    ("192.0.2.11", "198.51.100.13", True), ("198.18.0.2", "192.0.2.11", True), ("10.0.1.3", "10.0.1.4", True), ("2001:db8:1::11", "2001:db8:3::13", True),
    ("203.0.113.9", "198.51.100.13", False), ("198.18.0.2", "203.0.113.20", False), ("2001:db8:3::13", "2001:db8:2::9", False)])
def test_the_taps_leave_out_only_the_traffic_with_the_outside(source: str, goal: str, counts: bool) -> None:
    head = b"\x86\xdd" + bytes(8) if ":" in source else b"\x08\x00" + bytes(12)
    assert secrecy.is_between_nodes(bytes(12) + head + ip_address(source).packed + ip_address(goal).packed) == counts


def test_tasks_send_the_marker_that_the_taps_look_for() -> None:
    assert f'#define MARKER "{secrecy.MARKER}"' in Path(__file__).with_name("program.c").read_text()


@pytest.mark.parametrize("began, ended, losses, allowed", [
    (10, 12, [], True), (10, 30, [], False), (10, 35, [11], True), (10, 37, [11], False), (10, 30, [2], False), (10, 30, [31], False),
    (10, 50, [11, 28], True), (10, 60, [40], False), (10, 70, [11, 50], False)])
def test_only_a_lost_machine_silences_a_peer(began: float, ended: float, losses: list[float], allowed: bool) -> None:
    assert peer.may_be_silent(began * SLOW, ended * SLOW, [at * SLOW for at in losses]) == allowed


def test_leftovers() -> None:
    before = {"links": 3, "open files": 40}
    assert leftovers.grown(before, {"links": 3, "open files": 45, "open pipe": 5}) == []
    assert leftovers.grown(before, {"links": 4, "open files": 60, "mounts": 1}) == ["links: 4, and had 3", "open files: 60, and had 40", "mounts: 1, and had 0"]


def test_a_known_fault_explains_only_its_own_violations() -> None:
    fault, = parse_known(["# a comment", "", "names end  traffic  reboot or drain, pods  lookup of"])
    violation = Violation("traffic", "502: lookup of api")
    assert fault.explains(violation, {"drain", "pods", "jobs"})
    assert not fault.explains(violation, {"drain"}) and not fault.explains(violation, {"pods"})
    assert not fault.explains(replace(violation, property="data"), {"drain", "pods"})
    assert not fault.explains(replace(violation, text="502: refused"), {"drain", "pods"})


@pytest.mark.parametrize("leaders, text, excused", [
    (["old", "old"], "kv has lost row 1", True), (["old", "old"], "db has lost row 1", False),
    (["new", "new"], "kv has lost row 1", False), (["old", "new"], "kv has lost row 1", False),
    (["new", "old"], "kv has lost row 1", False), (["old", "nobody"], "kv has lost row 1", False)])
def test_a_fault_of_the_last_release_is_excused_only_while_that_leads(monkeypatch: pytest.MonkeyPatch, leaders: list[str], text: str, excused: bool) -> None:
    """leaders has the leader before and after the step."""
    site = Mock(nodes=[SimpleNamespace(name=name, build=Path(name)) for name in ("old", "new")], now=lambda: 0.0, webhook=Mock(requests=[]), taps={})
    known = parse_known([f"members share  data  {OLD_LEADER}, drain  kv has lost"])
    monkeypatch.setattr("walk.world.Clients", lambda site, stacks: Mock(requests=[], beats=[]))
    w = World(Plan(1, (), (), (), ()), site, Path("new"), known)
    w.user = Mock(table=Mock(side_effect=[[{"Hostname": name, "ManagerStatus": "Leader"}] for name in leaders]))
    monkeypatch.setattr("walk.run.settle", lambda w: None)

    walk = Walk(w, print)
    assert walk.stage("drain", [Step("drain")], lambda: w.report("data", text)) == excused
    assert (walk.outcome.known, walk.outcome.faults) == ((["members share"], []) if excused else ([], [Violation("data", text)]))


def test_the_known_faults_name_what_is_drawn() -> None:
    drawn = {OLD_LEADER, *WORDS, *(step.how for seed in range(50) for step in draw(seed, 30).steps)}
    for fault in parse_known(KNOWN.read_text().splitlines()):
        assert set().union(*fault.circumstances) <= drawn, fault.name


def test_a_session_breaks_only_with_its_task_or_by_harm() -> None:
    broken = [sessions.Break(SHOP, "UDP session at n1", "one", 10, 50, "timed out")]

    def found(text: str, began: float, *troubles: traffic.Trouble) -> int:
        return len(sessions.violations(broken, [traffic.Request(SHOP, CALLS["web"], "n1:8080", began, began, 200, text)], troubles))

    assert found("one web/1", 60) == 1
    assert found("other web/1", 60) == found("one web/1", 40) == 0
    assert found("one web/1", 60, traffic.Trouble(20, 30, frozenset({"shop_web"}))) == 0
    assert found("one web/1", 60, traffic.Trouble(20, 30, frozenset({"shop_db"})), traffic.Trouble(0, 5, frozenset({"shop_web"}))) == 1
