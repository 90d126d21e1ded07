#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that each table of fields (base/core/schema.h) has each tag once. With a duplicate, one field would be read as the
other."""
import glob
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
FOLDERS = ["base", "bench", "cli", "control", "dataplane", "tests"]


def main():
    bad, tables = [], 0
    for path in (path for top in FOLDERS for path in glob.glob(f"{top}/**/*.c", root_dir=ROOT, recursive=True)):
        text = open(os.path.join(ROOT, path), encoding="utf-8").read()
        for m in re.finditer(r"(?:\bSCHEMA(?:_AS)?\(|sch_field \w+\[\] = \{)(.*?)[)}];", text, re.S):
            tags = re.findall(r"\bSF(?:_[A-Z]+)?\(\s*(\d+)\s*,", m[1])
            tables += bool(tags)
            bad += [f"{path}: line {text.count(chr(10), 0, m.start()) + 1}: tag {t} twice" for t in sorted(set(tags)) if tags.count(t) > 1]
    print("\n".join(bad) if bad else f"schema tags: ok ({tables} tables)")
    sys.exit(1 if bad or not tables else 0)


if __name__ == "__main__":
    main()
