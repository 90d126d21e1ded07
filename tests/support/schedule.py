# SPDX-License-Identifier: GPL-2.0-or-later
"""Divides the live tests between `make check` and `make check-rest`, by tests/schedule.txt."""
from pathlib import Path

# These are the arguments of pytest's -m for each part of the suite.
PARTS = {"first": "scheduled", "rest": "not scheduled"}


def read() -> set[str]:
    lines = (Path(__file__).resolve().parents[1] / "schedule.txt").read_text().splitlines()
    return {line for line in lines if line and not line.startswith("#")}


def name_of(node_id: str) -> str:
    """Returns a test's name as the schedule has it, without parameters."""
    return node_id.partition("[")[0]
