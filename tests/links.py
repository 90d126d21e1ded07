#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that the targets and anchors of Markdown links exist, that every path of the manual which any file names exists,
and that the manual's index lists every page."""
import functools
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
CHANGELOG = ROOT / "CHANGELOG.md"  # It is installed with the manual.
LINK = re.compile(r"\]\((?!https?:)([^)\s]+)\)")
# Messages name a page by its path, or relative to the installed manual.
NAMED = re.compile(r"(?:(?<![\w/.-])docs/|manual's page )(\w[\w/.#-]*[\w/])")


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


@functools.cache
def prose(page: Path) -> str:
    """Returns the page without its code blocks, in which # begins no heading."""
    return re.sub(r"^```.*?^```", "", read(page), flags=re.M | re.S)


def exists(page: Path, anchor: str) -> bool:
    if not anchor:
        return page.exists()
    headings = re.findall(r"^#+ (.*)", prose(page), re.M) if page.is_file() else []
    return anchor in (re.sub(r"[^\w -]", "", h.lower()).replace(" ", "-") for h in headings)


def is_installed(path: Path) -> bool:
    return path == CHANGELOG or path.is_relative_to(DOCS)


def references(file: Path) -> Iterator[tuple[str, Path, str]]:
    """Yields each reference as it is written, its target and its anchor."""
    found = [(DOCS, name) for name in NAMED.findall(read(file))]
    if file.suffix == ".md":
        found += [(file.parent, link) for link in LINK.findall(prose(file))]
    for folder, written in found:
        path, _, anchor = written.partition("#")
        yield written, (folder / path).resolve() if path else file, anchor


def main() -> None:
    listed = subprocess.check_output(["git", "grep", "-lIzF", "--untracked", "-e", "docs/", "-e", ".md", "-e", "]("], cwd=ROOT, text=True)
    bad, count = [], 0
    for name in filter(None, listed.split("\0")):
        for written, target, anchor in references(ROOT / name):
            count += 1
            if not exists(target, anchor):
                bad.append(f"{name}: {written}: no such file or heading")
            elif is_installed(ROOT / name) and not is_installed(target):
                bad.append(f"{name}: {written}: is not in the installed manual")
    index = DOCS / "README.md"
    indexed = {index, *(target for _, target, _ in references(index))}
    bad += [f"{page.relative_to(ROOT)}: is not listed in docs/README.md" for page in sorted(set(DOCS.rglob("*.md")) - indexed)]
    print("\n".join(bad) if bad else f"links: ok ({count})")
    sys.exit(1 if bad or not count else 0)


if __name__ == "__main__":
    main()
