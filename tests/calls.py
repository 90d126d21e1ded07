#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that the calls between folders form no circle, and that only their owners call the functions in ONLY.
It reads the symbols of the built objects, so no header can hide a call.

  tests/calls.py OBJ_DIR PROGRAM...     PROGRAM: the sources of one program, as one argument

A name is looked up within its program, because two programs may define the same one. A subfolder counts as a folder of its own.
"""
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

# Calls go upwards through the table of features and their tables of hooks, and in no other way.
HOOKS = "features"
HOOK_TABLES = r"\w+_(routes|findings|jobs|node|agent|session)"

Calls = dict[tuple[str, str], set[str]]  # (calling folder, called folder) -> "file: symbol"

# (symbols, the daemon's files that may call them, what the others use)
ONLY = [
    (r"mux_(open|open_encoded|accept|send|forward)", r"control/rpc/", "rpc_ask, or a row in the table of calls (control/rpc/call.h)"),
    (r"net_connect", r"control/(net|rpc)/|control/meshd/.*/(session|peers|probe)_uv\.c", "rpc_dial (control/rpc/port.h)"),
    (r"uv_spawn|posix_spawnp?|popen|system|v?fork|forkpty|clone", r"base/os/spawn\.c", "child_run (control/process/child_uv.h)"),
    (r"spawn_(start|reap)", r"control/process/|base/os/confined\.c", "child_run, or spawn_run off the loop"),
    (r"uv_queue_work|uv_thread_create(_ex)?|pthread_create|thrd_create|thread_start", r"control/(blocking|helpers)/|base/|dataplane/",
     "work_start (control/blocking/work_uv.h)"),
]
OTHER_PROGRAMS = r"cli/|control/(features/\w+/)?helpers/"


def add_calls(objects: Path, sources: list[str], calls: Calls, refused: set[str]) -> None:
    source_of = {str(Path(s).with_suffix(".o")): Path(s) for s in sources}
    defined, used = {}, []
    for line in subprocess.check_output(["nm", "--extern-only", "--portability", "--print-file-name", *source_of], cwd=objects, text=True).splitlines():
        name, symbol, kind = line.split()[:3]
        if kind == "U":
            used.append((source_of[name[:-1]], symbol))
        else:
            defined[symbol] = source_of[name[:-1]].parent
    for source, symbol in used:
        for symbols, owners, instead in ONLY:
            if re.fullmatch(symbols, symbol) and not re.match(owners, str(source)) and not re.match(OTHER_PROGRAMS, str(source)):
                refused.add(f"{source} may not call {symbol}: use {instead}")
        is_hook = symbol == HOOKS or (source.name == "feature.c" and re.fullmatch(HOOK_TABLES, symbol))
        if not is_hook and defined.get(symbol, source.parent) != source.parent:
            calls[str(source.parent), str(defined[symbol])].add(f"{source.name}: {symbol}")


def shortest_circle(calls: Calls) -> list[tuple[str, str]]:
    """The steps of a shortest circle; empty if there is none."""
    paths = [[step] for step in sorted(calls)]
    seen = set(calls)
    for path in paths:
        start, end = path[0][0], path[-1][1]
        if (end, start) in calls:
            return path + [(end, start)]
        for step in sorted(calls):
            if step[0] == end and (start, step[1]) not in seen:
                seen.add((start, step[1]))
                paths.append(path + [step])
    return []


def main() -> int:
    calls: Calls = defaultdict(set)
    refused: set[str] = set()
    for program in sys.argv[2:]:
        add_calls(Path(sys.argv[1]), program.split(), calls, refused)
    for line in sorted(refused):
        print(line)
    circles = 0
    while circle := sorted(shortest_circle(calls), key=lambda step: len(calls[step])):
        circles += 1
        print("a circle of calls, with its thinnest step first:")
        for step in circle:
            names = sorted(calls[step])
            shown = names if step == circle[0] else names[:3]
            print(f"  {step[0]} -> {step[1]}: {', '.join(shown)}" + (f" and {len(names) - len(shown)} more" if shown != names else ""))
        del calls[circle[0]]
    if not circles and not refused:
        print(f"calls between folders: ok ({len(calls)} arrows)")
    return 1 if circles or refused else 0


if __name__ == "__main__":
    sys.exit(main())
