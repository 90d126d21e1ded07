#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Refuses a ?: inside an operand of another ?: in C.

  tests/nested_conditionals.py --since COMMIT   in the lines that are newer than the commit
  tests/nested_conditionals.py FILE...          in whole files
"""
import argparse
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\\\n|\n|\w+|<<|>>|[=!<>]=|\S""", re.S)
HUNK = re.compile(r"@@ \S+ \+(\d+)(?:,(\d+))? @@")
SOURCES = ["*.c", "*.h"]


@dataclass
class Bracket:
    """What has been read since an opening bracket. Each list has a line number for each question mark."""
    follows: str = ""  # the token before the bracket
    is_block: bool = False
    own: list[int] = field(default_factory=list)  # in the current expression
    inner: list[int] = field(default_factory=list)  # in the brackets of the current expression
    earlier: list[int] = field(default_factory=list)  # in the expressions before it

    def end_expression(self) -> Iterator[list[int]]:
        marks = sorted(self.own + self.inner)
        if self.own and len(marks) > 1:
            yield marks

        self.earlier += marks
        self.own, self.inner = [], []


def tokens(source: str) -> Iterator[tuple[str, int]]:
    """Yields each token with its line. A directive of the preprocessor ends with a semicolon."""
    line, in_directive = 1, False
    for token in TOKEN.findall(source):
        if token == "#":
            in_directive = True
        elif token == "\n" and in_directive:
            in_directive = False
            yield ";", line
        elif not token.startswith(("/*", "//", "\n", "\\")):
            yield token, line

        line += token.count("\n")


def nested(source: str) -> Iterator[list[int]]:
    """Yields the lines of the question marks of each expression that nests them."""
    stack, previous = [Bracket()], ""
    for token, line in tokens(source):
        bracket = stack[-1]
        if token == "?":
            bracket.own.append(line)
        elif token in ("(", "[", "{"):
            stack.append(Bracket(follows=previous))
        elif token in (")", "]", "}") and len(stack) > 1:
            yield from bracket.end_expression()
            stack.pop()
            if not bracket.is_block and not re.fullmatch(r"if|while|switch|(\w+_)?(FOR)?EACH(_\w+)?|\w+_for_?each", bracket.follows):
                stack[-1].inner += bracket.earlier
        elif token in (";", ",") or (token == "=" and not bracket.own):
            bracket.is_block |= token == ";"
            yield from bracket.end_expression()

        previous = token


def git(*args: str) -> str:
    return subprocess.run(["git", "-c", "core.quotePath=false", *args], check=True, stdout=subprocess.PIPE, text=True, errors="replace").stdout


def all_lines(path: str) -> set[int]:
    return set(range(1, Path(path).read_bytes().count(b"\n") + 2))


def new_lines(commit: str) -> dict[str, set[int]]:
    """Returns the lines of each file that were written after the commit. The lines of a file that `git mv` has moved keep their age."""
    lines = {path: all_lines(path) for path in git("ls-files", "--others", "--exclude-standard", *SOURCES).splitlines()}

    path = ""
    for row in git("diff", "--no-color", "--no-ext-diff", "--no-prefix", "--diff-filter=d", "-M", "-w", "-U0", commit, "--", *SOURCES).splitlines():
        if row.startswith("+++ "):
            path = row.removeprefix("+++ ").removesuffix("\t")
        elif hunk := HUNK.match(row):
            first, count = int(hunk[1]), int(hunk[2] or 1)
            lines.setdefault(path, set()).update(range(first, first + count))
    return lines


def oldest_known(commit: str) -> str:
    """Returns the commit, or the first commit of a shallow clone that lacks it."""
    if subprocess.run(["git", "cat-file", "-e", commit], stderr=subprocess.DEVNULL).returncode == 0:
        return commit

    first = git("rev-list", "--max-parents=0", "HEAD").split()[0]
    print(f"this clone lacks {commit}, so only lines newer than {first[:8]} are checked", file=sys.stderr)
    return first


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--since", metavar="COMMIT")
    parser.add_argument("files", nargs="*")
    args = parser.parse_args()

    checked = new_lines(oldest_known(args.since)) if args.since else {}
    checked.update({path: all_lines(path) for path in args.files})

    faults = set()
    for path, lines in checked.items():
        faults |= {(path, marks[0]) for marks in nested(Path(path).read_text(errors="replace")) if lines.intersection(marks)}

    for path, line in sorted(faults):
        print(f"{path}:{line}: a ?: is nested in another; write an if, a switch or a table")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
