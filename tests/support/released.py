# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the last release from the history, once. No earlier one works together with this version."""
import os
import subprocess
from pathlib import Path

from meshlab import BUILD, ROOT, run

LAST_RELEASE, COMMIT = "0.5.0", "cdb616ca"


def built() -> Path:
    """Returns the folder of its programs. Raises LookupError if the checkout lacks its commit."""
    tree = Path(BUILD, "release", COMMIT)
    tree.mkdir(parents=True, exist_ok=True)
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", COMMIT], capture_output=True).returncode:
        raise LookupError(f"this checkout lacks the commit {COMMIT} of version {LAST_RELEASE}")

    # Its own default is a plain `clang`, which need not be installed.
    script = '[ -e Makefile ] || git -C "$0" archive "$1" | tar -x; make -j"$(nproc)" CLANG=clang-22 CFLAGS="-O0 -w" VERSION="$2" all'
    run("env", "-C", tree, "flock", ".", "sh", "-ec", script, ROOT, COMMIT, LAST_RELEASE, env={"PATH": os.environ["PATH"]}, timeout=900)
    return tree / "build"
