# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one plan: it makes the cluster, takes each group of steps, and checks the properties after each."""
import shutil
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from machines import Network
from meshlab import BUILD, wait_for
from released import built

from . import leftovers, notices, peering, sessions, stranger, traffic, workers
from .computer import Computer
from .plan import KINDS, Plan, Step
from .settle import is_broken, settle
from .site import Site, on_each
from .steps import STEPS
from .steps.data import join_nodes
from .steps.releases import deploy
from .traffic import Trouble
from .violations import KnownFault, Stuck, Violation
from .world import Skipped, World


@dataclass
class Outcome:
    """faults has the violations that no known fault explains, and known the names of the faults that were met."""
    plan: Plan
    groups: list[list[Step]] = field(default_factory=list)  # the steps that had something to act on
    begun: int = 0  # this many of the plan's steps
    ended: bool = False
    faults: list[Violation] = field(default_factory=list)
    known: list[str] = field(default_factory=list)
    commands: list[str] = field(default_factory=list)
    requests: int = 0
    rows: int = 0
    pauses: int = 0  # after which a session has gone on
    peer_requests: int = 0  # that were answered
    peer_silence: float = 0  # the longest, in seconds, while its network has existed
    hidden: int = 0  # frames, as in Secrecy
    readable: int = 0
    seconds: float = 0


class Walk:
    def __init__(self, w: World, say: Callable[[str], None]) -> None:
        self.w, self.say = w, say
        self.outcome = Outcome(w.plan)
        self.judged_requests, self.judged_beats, self.judged_until = 0, 0, 0.0
        self.empty: dict[Computer, leftovers.Holdings] = {}  # what the first nodes held without tasks

    def form_cluster(self) -> None:
        w, first = self.w, self.w.site.nodes[0]
        on_each(w.site.nodes, w.site.boot)
        w.user.insist("swarm", "init", "--advertise-addr", first.address, at=first)
        join_nodes(w)
        w.user.insist("swarm", "update", "--notify", w.site.webhook.url)
        w.user.insist("backup", "configure", *w.site.repository.flags, "--at", f"{(time.gmtime().tm_hour + 12) % 24:02}:00")
        self.empty = {node: leftovers.holdings(node) for node in w.site.nodes}
        w.clients.start()
        w.sessions.start()

    def deploy_all(self) -> None:
        for project in self.w.projects.values():
            if not project.deployed:
                deploy(self.w, project)

    def take(self, group: list[Step]) -> None:
        w, taken = self.w, list(group)
        errors: list[BaseException] = []

        def take_step(step: Step) -> None:
            try:
                STEPS[step.kind](w, step)
            except Skipped:
                taken.remove(step)
                self.say(f"{w.site.now():5.0f} s    skipped, with nothing to act on: {step}")
            except BaseException as e:
                errors.append(e)

        away = [step.node for step in group if KINDS[step.kind].machines]
        w.user.avoided = next((node for k, node in enumerate(w.site.nodes) if k in away), None)
        threads = [threading.Thread(target=take_step, args=(step,), daemon=True) for step in group]
        for step, thread in zip(group, threads):
            time.sleep(step.beside or 0)
            thread.start()
        for thread in threads:
            thread.join()
        w.user.avoided = None

        self.outcome.groups += [taken] * bool(taken)
        if errors:
            raise errors[0]

    def check_rows(self) -> None:
        for stack in self.w.deployed():
            for store, members in stack.stores.items():
                rows = self.w.clients.rows[stack.name, store]
                promised = rows.promised()
                found = {member: self.w.clients.read_rows(stack, member) for member in members}
                if faults := rows.faults(promised, found):
                    raise Stuck(Violation("data", f"in {stack.name}, {'; '.join(faults)}", stack.name))
                rows.adopt(found)

    def check_leftovers(self) -> None:
        w = self.w
        for stack in w.deployed():
            w.harm_stack(stack)
            w.projects[stack.name].deployed = False
            w.expect_success(w.user.type("stack", "rm", stack.name), stack.name)
        peering.disable(w)

        def all_gone() -> bool:
            left = [f"{node} has {what}" for node in w.site.nodes if node in self.empty for what in leftovers.grown(self.empty[node], leftovers.holdings(node))]
            assert not left, "; ".join(left)
            return True

        try:
            wait_for(all_gone, 10, "the nodes to be as before the first deploy", every=1)
        except AssertionError as e:
            w.report("leftovers", str(e))

    def judge_workers(self) -> None:
        """A machine without a cable counts as lost, and its worker runs on until it learns of that."""
        beats = self.w.clients.beats[self.judged_beats:]
        self.judged_beats += len(beats)
        if not any(step.kind == "cut off" for step in self.w.group):
            self.w.violations += workers.violations(beats)

    def judge(self) -> None:
        """Sorts the violations of the last group into known faults and new ones."""
        w = self.w
        requests, now = w.clients.requests[self.judged_requests:], w.site.now()
        absent = {name for p in w.projects.values() if not p.deployed for name in p.stack.full_names(p.stack.replicas)}
        w.old_leads = w.old_leads and w.has_old_leader()
        w.violations += traffic.violations(requests, w.harmed | absent)
        w.violations += sessions.violations(list(w.sessions.breaks), list(w.clients.requests), w.troubles)
        w.violations += w.secrecy.violations()
        w.violations += peering.violations(w)
        self.judge_workers()
        notices.check_alarms(w, self.judged_until)
        self.judged_requests, self.judged_until = self.judged_requests + len(requests), now

        for violation in w.violations:
            if fault := next((fault for fault in w.known if fault.explains(violation, w.circumstances(violation.stack))), None):
                self.outcome.known.append(fault.name)
                self.say(f"{now:5.0f} s    known: {fault.name}")
            else:
                self.outcome.faults.append(violation)
        w.violations = []

    def stage(self, title: str, group: list[Step], action: Callable[[], None], settles: bool = True) -> bool:
        """Returns whether the walk can go on. settles is false for an action that leaves no whole cluster."""
        w, began, stuck = self.w, self.w.site.now(), False
        self.say(f"{began:5.0f} s  {title}")
        w.user.note(title)
        w.group, w.harmed, w.old_leads = group, set(), w.has_old_leader()
        troubled: set[str] = set()
        try:
            action()
            troubled = {f"{p.stack.name}_{name}" for p in w.projects.values() for name in p.edits.broken}
            troubled |= {f"{step.stack}_{step.service}" for step in group if step.kind == "order"}
            if settles:
                settle(w)
                assert not is_broken(w)
                self.check_rows()
                peering.wait_answered(w)
        except Stuck as e:
            w.violations.append(e.violation)
            stuck = True
        except AssertionError as e:
            w.report("truth", f"{e}; `why` says: {w.user.why()}")
            stuck = True
        except Exception:  # It must not end the run, or the failures of the other seeds would not be printed.
            w.report("walk", f"the walk itself has failed: {traceback.format_exc()}")
            stuck = True

        w.troubles.append(Trouble(began, w.site.now(), frozenset(w.harmed | troubled)))
        self.judge()
        return not stuck and not self.outcome.faults

    def add_peer(self) -> bool:
        """Returns whether the walk can go on."""
        return not peering.is_due(self.w) or self.stage("add a peer", [], lambda: peering.add(self.w))

    def all_stages(self) -> None:
        self.form_cluster()
        if not self.stage("first deploy", [], self.deploy_all):
            return
        for group in self.w.plan.groups():
            if not self.add_peer():
                return
            self.outcome.begun += len(group)
            if not self.stage(", beside ".join(map(str, group)), group, lambda: self.take(group)):
                return
        if len(self.w.deployed()) < len(self.w.projects) and not self.stage("last deploy", [], self.deploy_all):
            return
        if self.add_peer() and self.stage("a stranger's stack", [], lambda: stranger.visit(self.w)):
            self.outcome.ended = self.stage("remove all stacks", [], self.check_leftovers)
        if self.outcome.ended and self.w.laptop:
            self.outcome.ended = self.stage("the gateway's node leaves", [], lambda: peering.leave(self.w), settles=False)

    def keep_evidence(self, folder: Path) -> None:
        w = self.w
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        lists = [("why",), ("node", "ls"), ("volume", "ls"), ("volume", "moves"), *(("stack", "ps", "--no-trunc", s.name) for s in w.deployed())]
        (folder / "end.txt").write_text("".join(f"$ {typed.command}\n{typed.output}\n" for typed in (w.user.read(*args) for args in lists)))
        (folder / "commands.txt").write_text(f"# The walk began at {time.strftime('%T', time.gmtime(time.time() - w.site.now()))}"
                                             f".{(time.time() - w.site.now()) % 1 * 1000:03.0f} UTC.\n"
                                             + "".join(f"{typed}\n{typed.output}" for typed in w.user.transcript))
        (folder / "failed-requests.txt").write_text("".join(f"{r.began:.2f} {r.ended:.2f} {r.stack.name} ({r.call.name}) {r.way} {r.status} {r.text!r}\n"
                                                            for r in w.clients.requests + (w.laptop.requests if w.laptop else []) if not r.answered))
        for node in w.site.network.logged():
            shutil.copy(node.logfile, folder / f"{node.name}.log")
        for project in w.projects.values():
            w.write_file(project)
            shutil.copy(w.site.desk.folder / project.directory[1:] / "stack.yml", folder / f"{project.stack.name}.yml")


def walk(plan: Plan, known: list[KnownFault], evidence: Path, say: Callable[[str], None], programs: Path = Path(BUILD)) -> Outcome:
    """programs is the build under test. A walk that has met a fault leaves logs and lists in the folder evidence."""
    first = built() if any(step.kind == "upgrade" for step in plan.steps) else programs
    with Network() as network:
        site = Site(network, plan, first)
        one = Walk(World(plan, site, programs, known), say)
        try:
            one.all_stages()
            if one.outcome.faults or one.outcome.known:
                one.keep_evidence(evidence)
        finally:
            one.w.clients.end()
            one.w.sessions.ended.set()
            if one.w.laptop:
                one.w.laptop.end()
            site.webhook.__exit__()

    outcome = one.outcome
    outcome.known += one.w.known_warnings
    outcome.commands = list(map(str, one.w.user.transcript))
    outcome.requests, outcome.rows = len(one.w.clients.requests), sum(len(rows.acknowledged_at) for rows in one.w.clients.rows.values())
    outcome.pauses = one.w.sessions.resumed
    if laptop := one.w.laptop:
        outcome.peer_requests, outcome.peer_silence = sum(r.answered for r in laptop.requests), laptop.longest_silence
    outcome.hidden, outcome.readable = one.w.secrecy.hidden, one.w.secrecy.readable
    outcome.seconds = site.now()
    return outcome
