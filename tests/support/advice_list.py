#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the commands that `meshctl why` advises in its source. As a program, it checks that tests/advice.txt names a test for each."""
import re
import sys
from collections import Counter
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
# Adjacent string literals and macros are one text. Comments, characters and evidence are matched to be passed over.
TEXT = re.compile(r'''/\*.*?\*/|'(?:\\.|[^'])'|finding_evidence\(\s*\w+,\s*"(?:\\.|[^"])*"|(finding_command\(\s*\w+,\s*|why_update\(\s*\w+,\s*\w+,\s*|finding_update\((?:[^,"]+,\s*){2}(?:NULL|"[^"]*"),\s*)?("(?:\\.|[^"])*"(?:\s*(?:"(?:\\.|[^"])*"|[A-Z_]+))*)''', re.S)
COMMAND = re.compile(r"(meshctl|sudo|systemctl) |--[a-z][a-z-]+ (?!takes)")
SHOWS = re.compile(r"meshctl (why|doctor|info|drops|\w+ (ls|ps|logs|inspect|history|following))\b")


def in_source() -> list[tuple[str, str]]:
    """Returns the file and the format of each. One without a program has the flags of `service update`."""
    found = []
    for path in [*sorted(TOP.glob("control/why/*.c")), *sorted(TOP.glob("control/features/**/*findings*.c")),
                 *sorted(TOP.glob("control/features/*/findings/*.c")), TOP / "cli/observe/why.c"]:
        for call, literals in TEXT.findall(path.read_text()):
            text = re.sub(r'"\s*"|"', "", literals)
            if call and text != "%s" or COMMAND.match(text) and "features" not in path.parts:
                found.append((str(path.relative_to(TOP)), " ".join(text.partition(" # ")[0].split())))
    return found


def faults() -> list[str]:
    rows = [re.split(r" {2,}", line) for line in (TOP / "tests/advice.txt").read_text().splitlines() if line and not line.startswith("#")]
    listed = Counter((file, command) for file, _, command in rows)
    advised = Counter(a for a in in_source() if not SHOWS.match(a[1]))
    tests = "".join(path.read_text() for path in TOP.glob("tests/netns/*/test_*.py"))
    names = {*re.findall(r"def (test_\w+)", tests), *re.findall(r'Advice\("([\w-]+)"', tests), *re.findall(r'Broken\("([\w-]+)".*, True\b', tests)}
    in_files = {"--force", "--with-registry-auth", *re.findall(r'{ "(--[\w-]+)"', (TOP / "control/why/file_lines.c").read_text())}
    flags = {flag for _, command in advised if command.startswith("--") for flag in re.findall(r"(?:^| )(--[a-z][a-z-]+)", command)}
    return [*(f"control/why/file_lines.c has no lines for {flag}" for flag in sorted(flags - in_files)),
            *(f"{file} advises `{command}`: name the test that runs it" for file, command in advised - listed),
            *(f"{file} no longer advises `{command}`" for file, command in listed - advised),
            *(f"there is no test {test}" for _, test, _ in rows if test not in names)]


if __name__ == "__main__":
    sys.exit("\n".join(f"tests/advice.txt: {fault}" for fault in faults()) or 0)
