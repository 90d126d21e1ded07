# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that tell programs to misbehave. An order lasts until it is taken back, or until its task is replaced."""
import time
from collections.abc import Iterator
from contextlib import contextmanager

from ..notices import POSTED_WITHIN_S, posted_about
from ..plan import Step
from ..stacks import Stack
from ..world import Skipped, World

# A member that is sick or not ready counts as down, so these steps must leave the other two alone.
TAKE_TURNS = {"order", "deploy", "deploy elsewhere", "roll back", "move", "drain", "back up", "prune"}
NOTICED_WITHIN_S = 130  # Behind a proxy a hang counts after a minute, and a client takes 12 s to give up.


@contextmanager
def told(w: World, tasks: list[str], what: str) -> Iterator[None]:
    if not tasks:
        raise Skipped
    for task in tasks:
        w.user.type("exec", task, "touch", f"/tmp/{what}")
    try:
        yield
    finally:
        w.orders += [(task, what) for task in tasks]


def tasks_of(w: World, stack: Stack, service: str) -> list[str]:
    return [task["ID"] for task in w.user.running(f"{stack.name}_{service}")]


def order(w: World, step: Step) -> None:
    """One task gets the order."""
    stack = w.project(step).stack
    others = [other.kind for other in w.group if other is not step]
    member = step.service in stack.member_services
    in_turn = member and set(others) <= TAKE_TURNS and "order" not in others
    if step.how not in ("sick", "unready") or (others and not in_turn):
        w.harm(stack, stack.member_services if member else [step.service])

    tasks = tasks_of(w, stack, step.service)
    with told(w, tasks[step.number % len(tasks):][:1] if tasks else [], step.how):
        time.sleep(step.number)
    w.take_orders_back()


def outage(w: World, step: Step) -> None:
    """All tasks get the order. Property 3: for as long as no client is answered, `why` ends with 1, does not say serving, and that is posted."""
    stack = w.project(step).stack
    services = stack.member_services if step.service in stack.member_services else [step.service]
    w.harm(stack, services)

    def fails_since(since: float) -> bool:
        answers: dict[str, bool] = {}
        for r in w.clients.requests:
            if r.stack == stack and r.ended > since and step.service in r.call.services:
                answers[r.call.name] = answers.get(r.call.name, False) or r.answered
        return not all(answers.values())

    # `why` counts the clients of each service by itself, so services that share a call each need a client.
    tasks = [task for service in services for task in tasks_of(w, stack, service)]
    with told(w, tasks, step.how), w.clients.added(stack, step.service, len(services) - 1):
        began, warned = w.site.now(), False
        time.sleep(20)
        # Without a proxy before the service, a status of 500 is an answer like any other. `why` must then claim no success.
        is_seen = step.how != "fail" or stack.edited(w.project(step).edits).is_proxied(step.service)
        if not is_seen:
            name = f"{stack.name}_{step.service}"
            verdict = w.user.why(name)
            if fails_since(began + 5) and verdict.status == 0 and not verdict.doubts_requests:
                w.report("truth", f"clients of {name} get errors, and `why` neither warns nor says that it has seen no success", stack.name)

        while is_seen and fails_since(w.site.now() - 15) and not posted_about(w, stack, began):
            verdict = w.user.why()
            all_serve = all(verdict.states.get(f"{stack.name}_{service}") == "serving" for service in services)
            warned = warned or (not all_serve and any(f["Name"].startswith(stack.name) for f in w.warnings(verdict)))
            if not warned and w.site.now() > began + NOTICED_WITHIN_S:
                w.report("truth", f"clients of {stack.name}_{step.service} have failed for {NOTICED_WITHIN_S} s, and `why` warns of nothing or calls it serving", stack.name)
                break
            if w.site.now() > began + POSTED_WITHIN_S:
                w.report("truth", f"clients of {stack.name}_{step.service} have failed for {POSTED_WITHIN_S} s, and nothing was posted", stack.name)
                break
            time.sleep(2)
    w.take_orders_back()
