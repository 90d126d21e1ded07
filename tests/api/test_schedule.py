# SPDX-License-Identifier: GPL-2.0-or-later
"""`make check` and `make check-rest` divide the live tests between them."""
import subprocess
import sys

import schedule
from meshlab import ROOT


def collected(marks: str) -> set[str]:
    argv = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", "-m", f"{marks} and not long", "tests/netns", "tests/api"]
    return {line for line in subprocess.check_output(argv, cwd=ROOT, text=True).splitlines() if "::" in line}


def test_each_test_is_in_one_part_and_each_line_of_the_schedule_runs() -> None:
    first, rest = collected(schedule.PARTS["first"]), collected(schedule.PARTS["rest"])

    assert first | rest == collected("not long") and not first & rest
    assert {schedule.name_of(test) for test in first} == schedule.read()
