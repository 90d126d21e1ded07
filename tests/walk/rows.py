# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 1, data: each acknowledged row is there once, in the member that took it."""
import threading
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True)
class Saved:
    """What a backup must have, by member, and what else it may have."""
    kept: Mapping[str, str]
    unsure: frozenset[str]


def some(rows: list[str]) -> str:
    return f"{len(rows)} rows ({rows[0]} to {rows[-1]})" if len(rows) > 1 else f"row {rows[0]}"


class Rows:
    """What the clients of one store know. A row's id is its number."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.sent = 0
        self.kept: dict[str, str] = {}  # the member of each row that must be there
        self.unsure: set[str] = set()  # these may be there or not
        self.acknowledged_at: dict[str, float] = {}
        self.given_up_until = 0  # a late answer for a row up to this one promises nothing

    def send(self) -> str:
        with self.lock:
            self.sent += 1
            self.unsure.add(str(self.sent))
            return str(self.sent)

    def acknowledge(self, row: str, member: str, now: float) -> None:
        with self.lock:
            if int(row) > self.given_up_until:
                self.kept[row], self.acknowledged_at[row] = member, now
                self.unsure.discard(row)

    def promised(self) -> dict[str, str]:
        with self.lock:
            return dict(self.kept)

    def saved(self, promised_before: Mapping[str, str]) -> Saved:
        """Is called at the end of a backup."""
        with self.lock:
            return Saved(promised_before, frozenset({*self.unsure, *self.kept} - promised_before.keys()))

    def restore(self, saved: Saved, sent_before: int) -> None:
        """Rows after sent_before were sent during the restore, so they may have come before or after it."""
        with self.lock:
            during = {row for row in self.kept if int(row) > sent_before}
            self.kept, self.unsure, self.given_up_until = dict(saved.kept), self.unsure | saved.unsure | during, self.sent

    def fail_over(self, oldest_loss: float) -> None:
        with self.lock:
            for row in [row for row in self.kept if self.acknowledged_at.get(row, 0) >= oldest_loss]:
                del self.kept[row]
                self.unsure.add(row)
            self.given_up_until = self.sent

    def faults(self, promised: Mapping[str, str], found: Mapping[str, list[str]]) -> list[str]:
        """Judges the rows that each member has. promised is from before they were read."""
        with self.lock:
            possible = {*self.kept, *self.unsure, *promised}
        counts = Counter(row for rows in found.values() for row in rows)

        faults = []
        for member, rows in found.items():
            there = set(rows)
            if lost := [row for row, taker in promised.items() if taker == member and row not in there]:
                faults.append(f"{member} has lost {some(lost)}")
            if foreign := [row for row in rows if promised.get(row, member) != member]:
                faults.append(f"{member} has {some(foreign)} of another member")
            if unknown := [row for row in rows if row not in possible]:
                faults.append(f"{member} has {some(unknown)} that it should not have")
        if twice := [row for row, count in counts.items() if count > 1]:
            faults.append(f"there is more than one copy of {some(twice)}")
        return faults

    def adopt(self, found: Mapping[str, list[str]]) -> None:
        """A row that a client has read must stay, also if it was never acknowledged."""
        with self.lock:
            self.kept.update({row: member for member, rows in found.items() for row in rows if row in self.unsure})
