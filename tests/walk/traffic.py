# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 2, traffic: during orderly steps no request fails to a service that has a replica to spare, and a forbidden call never passes."""
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass

from .stacks import Call, Stack
from .violations import Violation

EVERYTHING = "*"


@dataclass(frozen=True)
class Request:
    """way names the node and the port or host name. status is 0 without an answer. Times count from the walk's start."""
    stack: Stack
    call: Call
    way: str
    began: float
    ended: float
    status: int
    text: str

    @property
    def answered(self) -> bool:
        return self.status == 200

    @property
    def last_line(self) -> str:
        return self.text.strip().rpartition("\n")[2]


@dataclass(frozen=True)
class Trouble:
    began: float
    ended: float
    harmed: frozenset[str]


def is_harmed(stack: Stack, call: Call, harmed: set[str]) -> bool:
    return not harmed.isdisjoint([EVERYTHING, *stack.full_names(call.services)])


def describe(requests: list[Request]) -> str:
    reasons = Counter(f"{r.status or 'no answer'}: {r.last_line}" for r in requests)
    ways = sorted({r.way for r in requests})
    return (f"{len(requests)} between {requests[0].began:.1f} s and {requests[-1].ended:.1f} s, at {', '.join(ways)}; "
            + "; ".join(f"{count} with {reason}" for reason, count in reasons.most_common(3)))


def violations(requests: Iterable[Request], harmed: set[str]) -> list[Violation]:
    """harmed has the services that the steps were bound to harm, or EVERYTHING."""
    wrong: dict[tuple[str, str], list[Request]] = defaultdict(list)
    for r in requests:
        if r.call.forbidden and r.last_line == "passed":
            wrong[r.stack.name, f"forbidden calls of {r.stack.name} have passed ({r.call.name})"].append(r)
        elif not r.answered and r.call.spare and not is_harmed(r.stack, r.call, harmed):
            wrong[r.stack.name, f"requests of {r.stack.name} have failed ({r.call.name})"].append(r)
    return [Violation("traffic", f"{what}: {describe(listed)}", stack) for (stack, what), listed in wrong.items()]
