# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes steps, stacks and features out of a plan for as long as it still fails."""
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import TypeVar

from .plan import Plan

Item = TypeVar("Item")


def fewer(items: tuple[Item, ...], fails: Callable[[tuple[Item, ...]], bool]) -> tuple[Item, ...]:
    """Tries it without any, then without each half, each quarter and so on."""
    size = len(items)
    while size:
        at = 0
        while at < len(items):
            rest = items[:at] + items[at + size:]
            if fails(rest):
                items = rest
            else:
                at += size
        size = min(size - 1, (size + 1) // 2, len(items))
    return items


def shorter(plan: Plan, fails: Callable[[Plan], bool]) -> Iterator[Plan]:
    """Yields the plan after each of its parts has been shortened."""
    yield (plan := replace(plan, steps=fewer(plan.steps, lambda steps: fails(replace(plan, steps=steps)))))
    yield (plan := replace(plan, stacks=fewer(plan.stacks, lambda stacks: bool(stacks) and fails(replace(plan, stacks=stacks)))))
    yield (plan := replace(plan, features=fewer(plan.features, lambda features: fails(replace(plan, features=features)))))

    for stack in plan.stacks:
        def having(features: tuple[str, ...]) -> Plan:
            return replace(plan, stacks=tuple(replace(s, features=features) if s == stack else s for s in plan.stacks))

        yield (plan := having(fewer(stack.features, lambda features: fails(having(features)))))
