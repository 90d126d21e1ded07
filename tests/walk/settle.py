# SPDX-License-Identifier: GPL-2.0-or-later
"""Waits for the cluster after a group of steps. Property 3, truth: `why` then ends with 0 exactly if all clients are answered."""
import time
from dataclasses import dataclass
from typing import Any

from meshlab import SLOW

from . import remedies
from .traffic import Request, describe
from .user import Verdict, finding_line
from .violations import Stuck, Violation
from .world import World

QUIET_S = 2
STUCK_S = 75 * SLOW
ADVICE_S = 12 * SLOW  # a finding with a command that has lasted this long is not going to pass
ROUNDS_OF_ADVICE = 3


@dataclass(frozen=True)
class State:
    failing: list[Request]
    answered: bool  # each client has been, and none has failed for QUIET_S
    busy: list[str]
    verdict: Verdict
    warnings: list[Any]

    @property
    def says_well(self) -> bool:
        warned = {f["Name"] for f in self.verdict.warnings}
        failing = {name for name, state in self.verdict.states.items() if state == "failing"}
        return not self.warnings and failing <= warned and self.verdict.status == int(bool(self.verdict.warnings))

    @property
    def well(self) -> bool:
        return self.answered and self.says_well and not self.busy


def unfinished(w: World, verdict: Verdict) -> list[str]:
    """What the lists of meshctl show as still going on."""
    busy = [f"{f['Name']}: {f['Text']}" for f in verdict.notes if f["Cause"] == "updating"]
    busy += [f"{row['Hostname']}: {row['Machine']}" for row in w.user.table("node", "ls") if "reboot" in row.get("Machine", "").lower()]
    busy += [f"move of {row['Volumes']}: {row['State']}" for row in w.user.table("volume", "moves") if row["State"].split(":")[0] not in ("done", "cancelled")]
    for stack in w.deployed():
        tasks = [t for t in w.user.table("stack", "ps", stack.name) if not t["Name"].startswith((f"{stack.name}_job", f"{stack.name}_nap"))]
        busy += [f"{t['Name']} is {t['CurrentState']}, and is to be {t['DesiredState']}" for t in tasks
                 if (t["DesiredState"] in ("Running", "Ready")) != t["CurrentState"].startswith("Running") or t["DesiredState"] == "Ready"]
    return busy


def look(w: World, since: float) -> State:
    w.take_orders_back()
    verdict = w.user.why()
    busy = unfinished(w, verdict)

    deployed, now = w.deployed(), w.site.now()
    requests = [r for r in w.clients.requests if r.began > since and r.stack in deployed]
    latest = {(r.stack, r.call): r for r in requests}
    failing = [r for r in requests if not r.answered and (r.ended > now - QUIET_S or r is latest[r.stack, r.call])]
    all_heard = all(pair in latest for pair in w.clients.calls if pair[0] in deployed)
    return State(failing, all_heard and not failing and now > since + QUIET_S, busy, verdict, w.warnings(verdict))


def wait(w: World, expects_advice: bool) -> State:
    """Returns once the cluster is well or stuck."""
    since = advised_since = w.site.now()
    while True:
        w.clients.hurry()
        time.sleep(0.5)
        state = look(w, since)
        if not (expects_advice and state.warnings and (is_broken(w) or remedies.commands_of(w, state.warnings))):
            advised_since = w.site.now()
        if state.well or w.site.now() > min(since + STUCK_S, advised_since + ADVICE_S):
            return state


def is_broken(w: World) -> bool:
    return any(project.edits.broken for project in w.projects.values())


def what_is_wrong(state: State) -> str:
    parts = [f"requests fail ({state.failing[0].call.name}): {describe(state.failing)}" if state.failing else "",
             "" if state.says_well else f"`why` says: {'; '.join(map(finding_line, state.warnings)) or state.verdict}", "; ".join(state.busy)]
    return "; ".join(filter(None, parts))


def settle(w: World) -> None:
    """Returns when the cluster is well. Advice is due only after a step that has harmed something."""
    troubled = bool(w.harmed) or is_broken(w)
    state = wait(w, troubled)
    if state.says_well and not state.well:
        w.report("truth", f"`why` warns of nothing, but {what_is_wrong(state)}")
    elif not state.well and not troubled:
        w.report("truth", f"after orderly steps the cluster is not well: {what_is_wrong(state)}")

    for _ in range(ROUNDS_OF_ADVICE):
        was_broken = is_broken(w)
        advised = remedies.follow_commands(w, state.warnings)
        remedies.take_mistakes_out(w, deploy=not advised)
        if advised or was_broken:
            state = wait(w, True)
    if not state.well:
        raise Stuck(Violation("advice", f"the cluster is stuck: {what_is_wrong(state)}"))
