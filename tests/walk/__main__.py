# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets features meet at random on three or four real nodes. `make walk` and `make walk-shorten` run this."""
import argparse
import ctypes
import math
import os
import random
import shlex
import shutil
import signal
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import replace
from pathlib import Path

import ending
import machines
from meshlab import BUILD

from . import pairs
from .plan import Plan, draw
from .run import Outcome, walk
from .shorten import shorter
from .violations import KNOWN, parse_known

PR_SET_PDEATHSIG = 1
SEED_MINUTES = 6
RESULTS = Path(BUILD, "walk")


def arguments() -> argparse.Namespace:
    ap = argparse.ArgumentParser(prog="python3 -m walk", description=__doc__)
    ap.add_argument("--seed", type=int, default=random.randrange(10 ** 6), help="the first seed (default: any)")
    ap.add_argument("--minutes", type=float, default=SEED_MINUTES, help=f"about this long; the next seed begins every {SEED_MINUTES} minutes (%(default)s)")
    ap.add_argument("--jobs", type=int, default=1, help="seeds that run at a time; each job walks for the minutes (%(default)s)")
    ap.add_argument("--plan", type=Path, metavar="FILE", help="run this plan of an earlier failure, in place of seeds")
    ap.add_argument("--shorten", action="store_true", help="take from the plan whatever its failure does not need")
    ap.add_argument("--programs", type=Path, default=Path(BUILD), metavar="BUILD", help="test the programs of another build")
    ap.add_argument("--known", type=Path, default=KNOWN, metavar="FILE", help="the faults that fail no walk (tests/walk/known.txt)")
    a = ap.parse_args()
    if not 1 <= a.minutes < math.inf or a.jobs < 1:
        ap.error("the minutes and the jobs must be at least 1")
    if a.shorten and not a.plan:
        ap.error("name the plan that a failure has printed: make walk-shorten PLAN=FILE")
    for path in a.plan, a.known, *(a.programs / name for name in ("meshd", "meshctl", "mesh-shim")):
        if path and not path.is_file():
            ap.error(f"there is no file {path}")
    if os.geteuid() != 0:
        ap.error("the walk makes network namespaces, so it must run as root")
    return a


def describe(plan: Plan) -> str:
    stacks = [f"{stack.name} with {', '.join(stack.features) or 'nothing more'}" for stack in plan.stacks]
    return "; ".join([", ".join([*plan.drivers, *plan.features]), *stacks])


def run_plan(a: argparse.Namespace, plan: Plan, evidence: Path) -> Outcome:
    def say(line: str) -> None:
        print(f"seed {plan.seed}: {line}", flush=True)

    say(describe(plan))
    outcome = walk(plan, parse_known(a.known.read_text().splitlines()), evidence, say, a.programs.resolve())
    verdict = "passed" if outcome.ended else "stopped at a known fault"
    say(f"{outcome.seconds:5.0f} s  {'FAILED' if outcome.faults else verdict}: {sum(map(len, outcome.groups))} of {len(plan.steps)} steps, "
        f"{outcome.requests} requests, {outcome.rows} rows")
    if outcome.peer_requests:
        say(f"the peer has had {outcome.peer_requests} answers, and its longest silence was {outcome.peer_silence:.1f} s")
    if plan.links:
        say(f"the taps have seen {outcome.hidden} frames without the marker under encryption, and {outcome.readable} with it at other times")
    return outcome


def evidence_of(a: argparse.Namespace, plan: Plan) -> Path:
    return RESULTS / str(a.plan.stem if a.plan else plan.seed)


def print_failure(a: argparse.Namespace, outcome: Outcome, evidence: Path) -> None:
    """A file beside the evidence gets the plan up to the step that has failed."""
    file = evidence.with_name(evidence.name + ".json")
    file.write_text(replace(outcome.plan, steps=outcome.plan.steps[:outcome.begun]).text())
    settings = f"PLAN={shlex.quote(os.path.relpath(file))}"
    if a.programs != Path(BUILD):
        settings += f" PROGRAMS={shlex.quote(str(a.programs))}"

    print(f"\nSeed {outcome.plan.seed} has failed: {describe(outcome.plan)}", *outcome.commands, "", *outcome.faults, "",
          f"The logs, stack files and outputs are in {os.path.relpath(evidence)}.",
          f"  make walk {settings}           # runs these steps again",
          f"  make walk-shorten {settings}   # takes out what the failure does not need", sep="\n", flush=True)


def shorten(a: argparse.Namespace, plan: Plan) -> int:
    short, trial = RESULTS / f"{a.plan.stem}-short", RESULTS / f"{a.plan.stem}-trial"
    last = run_plan(a, plan, short)
    if not last.faults:
        print("This plan has not failed, so there is nothing to shorten. A fault that depends on timing may need several runs.")
        return 1

    def fails(candidate: Plan) -> bool:
        nonlocal last
        outcome = run_plan(a, candidate, trial)
        if same := any(fault.property == last.faults[0].property for fault in outcome.faults):
            last = outcome
            shutil.rmtree(short)
            trial.rename(short)
        return same

    for plan in shorter(plan, fails):
        print(f"{len(plan.steps)} steps are left: {describe(plan)}", flush=True)
    shutil.rmtree(trial, ignore_errors=True)
    print_failure(a, last, short)
    return 0


def read_plan(file: Path) -> Plan:
    try:
        return Plan.parse(file.read_text())
    except ValueError as e:
        sys.exit(f"{file} is no plan of a walk: {e}")


def end_with_parent() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)


def interrupt(*_: object) -> None:
    """A second Ctrl-C must not stop the clean-up."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.kill(os.getpid(), signal.SIGTERM)


def main() -> int:
    a = arguments()
    ending.on_sigterm(BUILD)
    signal.signal(signal.SIGINT, interrupt)
    machines.sweep_dead()
    RESULTS.mkdir(exist_ok=True)
    if a.shorten:
        return shorten(a, read_plan(a.plan))

    rounds = math.ceil(a.minutes / SEED_MINUTES)
    plans = [read_plan(a.plan)] if a.plan else [draw(a.seed + k, a.minutes / rounds) for k in range(rounds * a.jobs)]
    outcomes = []
    with ProcessPoolExecutor(a.jobs, initializer=end_with_parent) as pool:
        for done in as_completed(pool.submit(run_plan, a, plan, evidence_of(a, plan)) for plan in plans):
            outcomes.append(outcome := done.result())
            if outcome.faults:
                print_failure(a, outcome, evidence_of(a, outcome.plan))

    print("\n" + pairs.report(set().union(*(pairs.met(o.plan, o.groups) for o in outcomes))))
    for name, count in Counter(name for o in outcomes for name in set(o.known)).items():
        print(f"known fault, in {count} of the seeds: {name}")
    failed = [str(o.plan.seed) for o in outcomes if o.faults]
    print(f"failed: seeds {', '.join(failed)}\n" * bool(failed) + f"{len(outcomes) - len(failed)} passed, {len(failed)} failed, 0 skipped")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
