# SPDX-License-Identifier: GPL-2.0-or-later
"""What the user does about the peer, and what property 7 asks of it after each group of steps."""
import re

from meshlab import wait_for

from . import traffic
from .leftovers import gateway_processes
from .peer import BACK_WITHIN_S, PAUSE_S, Laptop, may_be_silent, meets_loss
from .plan import PEER, Step
from .steps.data import back_up
from .stranger import addresses
from .traffic import EVERYTHING, Request
from .violations import Stuck, Violation
from .world import World

FLOATING = "192.0.2.200"


def is_due(w: World) -> bool:
    return PEER in w.plan.features and not w.laptop and w.plan.stacks[0] in w.deployed() and all(node.build == w.build for node in w.site.nodes)


def add(w: World) -> None:
    """An earlier backup would lack the peer, so the user makes another."""
    stack = w.plan.stacks[0]
    w.user.insist("address", "create", FLOATING)
    w.user.insist("vpn", "enable", "--endpoint", FLOATING)
    printed = w.user.insist("vpn", "add", "laptop", "--network", f"{stack.name}_default").output
    w.laptop = Laptop(w.site, stack, "".join(re.findall(r"^(?:\[|\w+ = ).*\n", printed, re.M)))
    if w.backup:
        back_up(w, Step("back up"))


def wait_answered(w: World) -> None:
    """The cluster is well. The peer also learns the addresses that it must not reach."""
    laptop, since = w.laptop, w.site.now()
    if not laptop or laptop.stack not in w.deployed():
        return

    laptop.forbidden = []
    laptop.try_also(address for stack in w.deployed() for address in addresses(w, f"{stack.name}_web"))
    while not (laptop.heard and laptop.heard[-1] > since and any(r.began > since and r.answered for r in laptop.requests)):
        if w.site.now() > since + 2 * BACK_WITHIN_S:
            raise Stuck(Violation("peer", f"the cluster is well, but the peer is not answered: {traffic.describe(laptop.requests[-3:])}"))
        laptop.ended.wait(0.1)


def silences(w: World, laptop: Laptop, since: float) -> list[Violation]:
    times = [since, *(at for at in laptop.heard if at > since), w.site.now()]
    gaps = list(zip(times, times[1:]))
    laptop.longest_silence = max(laptop.longest_silence, *(ended - began for began, ended in gaps))
    losses = ", ".join(f"{at:.1f} s" for at in w.losses if at > since) or "no time"
    return [Violation("peer", f"no lookup of the peer was answered between {began:.1f} s and {ended:.1f} s; a machine was lost at {losses}")
            for began, ended in gaps if not may_be_silent(began, ended, w.losses)]


def failures(w: World, laptop: Laptop, since: float) -> list[Violation]:
    """A lost machine harms everything. After its time, it excuses only a request beside which those of other clients fail too."""
    def others_fail(r: Request) -> bool:
        return any(not other.answered and other.stack == r.stack and other.call.name == "web"
                   and other.began < r.ended + PAUSE_S and r.began < other.ended + PAUSE_S for other in w.clients.requests)

    failed = [r for r in laptop.requests if r.began > since and not r.answered and not meets_loss(r, w.losses)]
    harmed = w.harmed
    if w.alone and EVERYTHING in harmed:
        failed, harmed = [r for r in failed if not others_fail(r)], harmed - {EVERYTHING}
    return [Violation("peer", v.text, v.stack) for v in traffic.violations(failed, harmed)]


def violations(w: World) -> list[Violation]:
    """Returns those since the last call. Answers are due only if the peer's network has existed for all that time."""
    laptop = w.laptop
    if not laptop:
        return []

    passed, laptop.passed = laptop.passed, []
    found = [Violation("peer", f"the peer has reached {', '.join(sorted(set(passed)))}")] if passed else []
    since, has_network = laptop.answered_at, laptop.stack in w.deployed()
    laptop.answered_at = w.site.now() if has_network else None
    if since is None or not has_network or any(step.kind == "restore everything" for step in w.group):
        return found
    return found + silences(w, laptop, since) + failures(w, laptop, since)


def disable(w: World) -> None:
    if w.laptop:
        w.expect_success(w.user.type("vpn", "disable"))
        w.expect_success(w.user.type("address", "rm", FLOATING))


def leave(w: World) -> None:
    w.harm_everything()
    w.user.insist("vpn", "enable")
    nodes = [node for node in w.site.nodes if gateway_processes(node)]
    assert len(nodes) == 1, f"the gateway runs on {nodes}"

    w.user.insist("swarm", "leave", "--force", at=nodes[0])
    try:
        wait_for(lambda: not gateway_processes(nodes[0]), 10, "the gateway to end", every=0.5)
    except AssertionError:
        w.report("leftovers", f"{nodes[0]} has left, and still runs {', '.join(gateway_processes(nodes[0]))}")
