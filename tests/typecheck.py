#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `mypy --strict` on all Python files but those in tests/untyped.txt. What such files and libraries without types give is Any."""
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def group(file: Path) -> Path:
    """Returns the directory with whose files this one is checked. The folders of tests/netns import from each other."""
    return file.parent.parent if file.parent.parent == ROOT / "tests/netns" else file.parent


def main() -> int:
    untyped = {ROOT / line for line in (ROOT / "tests/untyped.txt").read_text().splitlines() if not line.startswith("#")}
    work = ROOT / "build/mypy"
    work.mkdir(parents=True, exist_ok=True)
    (work / "mypy.ini").write_text(f"[mypy]\nstrict = True\nignore_missing_imports = True\ncache_dir = {work}\nmypy_path = {ROOT}/tests/support\n"
                                   f"[mypy-{','.join(sorted({p.stem for p in untyped}))}]\nfollow_imports = skip\n")
    files = sorted({p for top in ROOT.iterdir() if top.name != "build" for p in top.rglob("*.py")} - untyped)
    rc = 0
    for directory in sorted({group(p) for p in files}):  # two directories may have files of the same name
        names = [str(p.relative_to(ROOT)) for p in files if group(p) == directory]
        rc |= subprocess.run(["/usr/bin/python3", "-m", "mypy", "--config-file", work / "mypy.ini", "--no-error-summary", *names], cwd=ROOT).returncode
    return rc


if __name__ == "__main__":
    sys.exit(main())
