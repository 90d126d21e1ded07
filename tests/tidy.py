#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs clang-tidy, with the checks of .clang-tidy, on the lines of C that are newer than a commit.

  tests/tidy.py --since COMMIT [--changed COMMIT] -- FLAGS...

It takes seconds for each source. So with --changed it reads only the files that differ from that commit, or that --since lacks.
"""
import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
from nested_conditionals import git, new_lines, oldest_known  # noqa: E402

BPF = ("bpf/", "bench/bpf/")  # the verifier checks these


def source_with(path: str) -> str | None:
    """Returns the file itself, or a source that includes this header, if there is one."""
    seen = {path}
    while path.endswith(".h"):
        found = subprocess.run(["git", "grep", "--untracked", "-lF", f'#include "{path}"', "--", "*.c", "*.h"], stdout=subprocess.PIPE, text=True)
        users = [user for user in found.stdout.splitlines() if user not in seen and not user.startswith(BPF)]
        if not users:
            return None
        own = path.removesuffix(".h") + ".c"
        path = min(users, key=lambda user: (user != own, user.endswith(".h")))
        seen.add(path)
    return path


def new_faults(printed: str, lines: dict[str, set[int]]) -> list[str]:
    """Returns the errors in these lines, each with its notes. --line-filter would also pass an old line to which a new one leads."""
    found = []
    for text in re.split(r"^(?=\S+:\d+:\d+: error: )", printed, flags=re.M)[1:]:
        path, line = text.split(":")[:2]
        if int(line) in lines.get(os.path.relpath(path), ()) or "[clang-diagnostic-error]" in text:
            found.append(text)
    return found


def check(source: str, lines: dict[str, set[int]], flags: list[str]) -> bool:
    p = subprocess.run(["clang-tidy-22", "--quiet", source, "--", *flags], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    has_crashed = p.returncode and ": error: " not in p.stdout
    faults = [p.stdout] if has_crashed else new_faults(p.stdout, lines)
    print(*faults, sep="", end="", flush=True)
    return not faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--since", metavar="COMMIT", required=True)
    parser.add_argument("--changed", metavar="COMMIT")
    parser.add_argument("flags", nargs="*")
    args = parser.parse_args()

    since = oldest_known(args.since)
    new = {path: lines for path, lines in new_lines(since).items() if lines and not path.startswith(BPF) and Path(path).exists()}
    if args.changed:
        wanted = {*new_lines(oldest_known(args.changed)), *git("diff", "--name-only", "-M", "--diff-filter=A", since).splitlines()}
        new = {path: lines for path, lines in new.items() if path in wanted}

    by_source: dict[str, dict[str, set[int]]] = {}
    for path, lines in new.items():
        if source := source_with(path):
            by_source.setdefault(source, {})[path] = lines

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        passed = list(pool.map(lambda source: check(source, by_source[source], args.flags), sorted(by_source)))
    print(f"clang-tidy: {passed.count(False)} of {len(passed)} sources have faults")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
