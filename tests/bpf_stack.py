#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that Linux 6.1 accepts the stack of the BPF programs: 512 bytes for a function and all that called it, each rounded up to 32.
Later kernels round up to 16, so a program that is too large is refused only there.

  tests/bpf_stack.py OBJECT...      prints the deepest calls of each"""
import os
import re
import subprocess
import sys

LIMIT = 512


def dump(path, *args):
    return subprocess.run(["llvm-objdump-22", *args, path], capture_output=True, text=True, check=True).stdout.splitlines()


def read(path):
    """{function: (bytes, {functions that it calls})}"""
    starts, by_name = {}, {}
    for line in dump(path, "-t"):
        m = re.match(r"([0-9a-f]+) .\s+F (\S+)\s+[0-9a-f]+ (\S+)", line)
        if m:
            place = m[2], int(m[1], 16) // 8
            starts[place], by_name[m[3]] = m[3], place
    size, calls, copies = {}, {}, set()
    section = function = pending = None

    def call(place):
        calls[function].add(starts[place])

    for line in [*dump(path, "-dr"), ""]:
        m = re.match(r"\s+(\d+):\t((?:[0-9a-f]{2} )+)\s*(.*)", line)
        reloc = re.search(r"R_BPF_64_32\s+(\S+)", line)
        if reloc and pending:
            at, imm = pending
            to, first = by_name.get(reloc[1], (reloc[1], 0))
            call((to, first + imm + 1))
            pending = None
        elif pending and m:
            at, imm = pending
            call((section, at + 1 + imm))
            pending = None
        if line.startswith("Disassembly of section"):
            section = line.split()[-1].rstrip(":")
        if not m:
            continue
        at, raw, text = int(m[1]), bytes.fromhex(m[2]), m[3]
        if (section, at) in starts:
            function = starts[section, at]
            size[function], calls[function] = 0, set()
            copies.clear()
        used = [int(n, 0) for n in re.findall(r"\(r10 - (\w+)\)", text)]
        moved = re.match(r"(r\d) (=|\+=) (\S+)$", text)
        if moved and moved[2] == "=" and moved[3] == "r10":
            copies.add(moved[1])
        elif moved and moved[1] in copies:
            copies.remove(moved[1])
            if moved[2] == "+=" and moved[3].startswith("-"):
                used.append(-int(moved[3], 0))
        size[function] = max([size[function], *used])
        if raw[0] == 0x85 and raw[1] >> 4 == 1:
            pending = at, int.from_bytes(raw[4:8], "little", signed=True)
    return {f: (size[f], calls[f]) for f in size}


def deepest(functions, f):
    """(bytes, [functions from f on]) of the largest chain."""
    below = max((deepest(functions, g) for g in functions[f][1]), default=(0, []))
    return max(32, (functions[f][0] + 31) // 32 * 32) + below[0], [f, *below[1]]


def main():
    bad = False
    for path in sys.argv[1:]:
        functions = read(path)
        most, chain = max(deepest(functions, f) for f in functions)
        print(f"{os.path.basename(path)}: {most} bytes of stack: {' '.join(f'{f}({functions[f][0]})' for f in chain)}")
        bad = bad or most > LIMIT
    return bad


if __name__ == "__main__":
    sys.exit(main())
