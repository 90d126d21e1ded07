# SPDX-License-Identifier: GPL-2.0-or-later
"""Which features and steps have met. Features meet in one stack, a step meets those of the stacks that it acts on, and two steps
meet if they overlap or one comes soon after the other."""
import itertools
import textwrap
from collections.abc import Iterable

from .plan import CLUSTER_FEATURES, KINDS, Plan, Step
from .stacks import FEATURES, Stack

Pair = frozenset[str]
NEAR = 3  # this many groups of steps in a row meet each other
WORDS = [*KINDS, *FEATURES, *CLUSTER_FEATURES]


def features_of(plan: Plan, stack: Stack) -> list[str]:
    return [*plan.features, *filter(stack.has, FEATURES)]


def among(words: Iterable[str]) -> set[Pair]:
    return {frozenset(pair) for pair in itertools.combinations(set(words), 2)}


def met(plan: Plan, groups: list[list[Step]]) -> set[Pair]:
    """groups has the steps that have run."""
    pairs: set[Pair] = set()
    for stack in plan.stacks:
        pairs |= among(features_of(plan, stack))
        for step in itertools.chain(*groups):
            if step.stack in ("", stack.name):
                pairs |= {frozenset((step.kind, feature)) for feature in features_of(plan, stack)}

    for k in range(len(groups)):
        pairs |= among(step.kind for group in groups[k:k + NEAR] for step in group)
    return pairs


def report(pairs: set[Pair]) -> str:
    """Names each missing pair once."""
    seen = [word for word in WORDS if any(word in pair for pair in pairs)]
    rows = [] if seen == WORDS else ["not drawn at all: " + ", ".join(word for word in WORDS if word not in seen)]
    for k, word in enumerate(seen):
        if missing := [other for other in seen[k + 1:] if frozenset((word, other)) not in pairs]:
            rows.append(f"{word}: {', '.join(missing)}")

    head = f"{len(pairs)} of {len(among(WORDS))} pairs of features and steps have met." + " These have not:" * bool(rows)
    return "\n".join([head, *(textwrap.fill(row, 150, initial_indent="  ", subsequent_indent="      ") for row in rows)])
