# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 5, once: two tasks of a worker never run at the same time."""
from collections.abc import Iterable
from dataclasses import dataclass

from .violations import Violation

LATE_S = 1  # A task's last call may arrive so long after it has ended.


@dataclass(frozen=True)
class Beat:
    """A task of the stack's worker has called."""
    stack: str
    task: str
    at: float


def violations(beats: Iterable[Beat]) -> list[Violation]:
    """The beats are in the order of their arrival."""
    first: dict[str, dict[str, float]] = {}
    found: dict[tuple[str, str], Violation] = {}
    for beat in beats:
        tasks = first.setdefault(beat.stack, {})
        began = tasks.setdefault(beat.task, beat.at)
        for other, since in tasks.items():
            if began < since < beat.at - LATE_S:
                text = f"the worker {beat.task} of {beat.stack} still runs at {beat.at:.1f} s, and {other} has run since {since:.1f} s"
                found[beat.task, other] = Violation("once", text, beat.stack)
    return list(found.values())
