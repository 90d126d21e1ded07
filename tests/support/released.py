# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds an earlier release from the history, once."""
import os
import subprocess
from pathlib import Path

from meshlab import BUILD, ROOT, run

COMMITS = {"0.2.0": "56a4252", "0.4.0": "e356c543"}
LAST_RELEASE = "0.4.0"


def built(version: str) -> Path:
    """Returns the folder of its programs. Raises LookupError if the checkout lacks its commit."""
    tree = Path(BUILD, "release", COMMITS[version])
    tree.mkdir(parents=True, exist_ok=True)
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", COMMITS[version]], capture_output=True).returncode:
        raise LookupError(f"this checkout lacks the commit {COMMITS[version]} of version {version}")

    # Version 0.2.0 makes each warning an error, and later compilers have new ones.
    script = '[ -e Makefile ] || git -C "$0" archive "$1" | tar -x; make -j"$(nproc)" CFLAGS="-O0 -w" VERSION="$2" all'
    run("env", "-C", tree, "flock", ".", "sh", "-ec", script, ROOT, COMMITS[version], version, env={"PATH": os.environ["PATH"]}, timeout=900)
    return tree / "build"
