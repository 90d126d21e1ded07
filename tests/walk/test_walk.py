# SPDX-License-Identifier: GPL-2.0-or-later
"""The walk of CI."""
from pathlib import Path

from meshlab import BUILD

from .plan import PEER, draw
from .run import walk
from .violations import KNOWN, parse_known

SEED, MINUTES = 29, 3


def test_a_fixed_seed(machine: None) -> None:
    plan = draw(SEED, MINUTES)
    assert "nft" in plan.drivers, "the seed of CI must have both drivers"
    assert PEER not in plan.features, "CI has no time for a peer"
    outcome = walk(plan, parse_known(KNOWN.read_text().splitlines()), Path(BUILD, "walk", str(SEED)), print)
    assert not outcome.faults, "\n".join([*map(str, outcome.faults), f"make walk SEED={SEED} MINUTES={MINUTES}", *outcome.commands])
    assert outcome.ended and outcome.rows > 100 and outcome.pauses > 0
