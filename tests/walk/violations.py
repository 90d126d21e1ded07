# SPDX-License-Identifier: GPL-2.0-or-later
"""A broken property, and the faults of known.txt that explain one."""
import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from released import LAST_RELEASE

KNOWN = Path(__file__).with_name("known.txt")
OLD_LEADER = f"{LAST_RELEASE} leads"  # a circumstance in known.txt


@dataclass(frozen=True)
class Violation:
    """property is data, traffic, truth, advice, once, secrecy, peer or leftovers. stack is "" for the whole cluster."""
    property: str
    text: str
    stack: str = ""

    def __str__(self) -> str:
        return f"{self.property}: {self.text}"


class Stuck(Exception):
    """The walk cannot go on after this violation."""

    def __init__(self, violation: Violation) -> None:
        self.violation = violation


@dataclass(frozen=True)
class KnownFault:
    name: str
    property: str
    circumstances: tuple[frozenset[str], ...]
    pattern: str

    def explains(self, violation: Violation, circumstances: set[str]) -> bool:
        return (violation.property == self.property and all(choices & circumstances for choices in self.circumstances)
                and bool(re.search(self.pattern, violation.text)))


def parse_known(lines: Iterable[str]) -> list[KnownFault]:
    rows = [re.split(r" {2,}", line.strip()) for line in lines if line.strip() and not line.startswith("#")]
    return [KnownFault(name, broken, tuple(frozenset(word.split(" or ")) for word in words.split(", ")), pattern) for name, broken, words, pattern in rows]
