#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the figures of bench/results into docs/performance.md, its charts, the README and bench/results/README.md.

A line `<!-- generated: NAME -->` in a page stands before the table of that name, which ends at an empty line.
With --check nothing is written, and a file that would change is an error."""
import re
import sys
from pathlib import Path

import details
import pictures
import summary

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", ROOT / "docs/performance.md", ROOT / "bench/results/README.md"]


def files() -> dict[Path, str]:
    def filled(place: re.Match[str]) -> str:
        return place[1] + made[place[2]]

    made = summary.tables() | details.tables()
    pages = {page: re.sub(r"(<!-- generated: (.*) -->\n)(?:.+\n)*", filled, page.read_text(encoding="utf-8")) for page in PAGES}
    if unused := [name for name in made if not any(f"<!-- generated: {name} -->" in text for text in pages.values())]:
        sys.exit(f"no page has a place for these tables: {', '.join(unused)}")
    return pages | {ROOT / f"docs/pictures/{name}.svg": svg for name, svg in pictures.charts().items()}


def main() -> None:
    changed = {file: text for file, text in files().items() if not file.exists() or file.read_text(encoding="utf-8") != text}
    if changed and "--check" in sys.argv:
        sys.exit(f"these differ from bench/results, and `make figures ONLY=` writes them: {', '.join(str(f.relative_to(ROOT)) for f in changed)}")
    for file, text in changed.items():
        file.write_text(text, encoding="utf-8")
        print(f"written to {file.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
