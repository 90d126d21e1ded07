# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the manual: its pages, their code blocks, and the commands in these."""
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from meshlab import ROOT

PAGES = {p: p.read_text(encoding="utf-8") for p in sorted([Path(ROOT, "README.md"), Path(ROOT, "CHANGELOG.md"), *Path(ROOT, "docs").rglob("*.md")])}
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```", re.M | re.S)


def blocks(text: str, *kinds: str) -> list[str]:
    return [block for kind, block in BLOCK.findall(text) if kind in kinds]


def typed_lines(text: str) -> Iterator[str]:
    """Yields the lines that a reader types. In a block with prompts, the other lines are output."""
    for block in blocks(text, "", "sh", "console", "text"):
        lines = block.replace("\\\n", " ").splitlines()
        yield from [line[2:] for line in lines if line.startswith("$ ")] or lines


def commands(line: str) -> Iterator[list[str]]:
    """Yields the words of each call of meshctl or meshd in a line of the shell, up to its first redirection."""
    if not re.search(r"\bmesh(ctl|d) ", line):
        return
    line = re.sub(r"\s#.*", "", line)
    lexer = shlex.shlex(line + "'" * (line.count("'") % 2), posix=True, punctuation_chars=True)  # a quoted script may go on in the next line
    lexer.whitespace_split, lexer.commenters = True, ""
    words: list[str] = []
    for word in [*lexer, ";"]:
        if word and not word.strip("();<>|&"):
            if len(words) > 1:
                yield words
            words = []
        elif words or word in ("meshctl", "meshd"):
            words.append(word)
