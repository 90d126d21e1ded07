# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes this machine's GCC 16 into a fresh Debian, which has no package of it."""
import os
import re
import shutil
import subprocess
from pathlib import Path

from machines import Failed, run


def copy_into(root: Path) -> None:
    """Copies the compiler's folder to the same path below root, and makes it the gcc of that machine."""
    command = os.environ.get("CC", "gcc").split()[-1]  # after ccache, for example
    printed = subprocess.check_output([command, "-print-search-dirs"], text=True, env={**os.environ, "LC_ALL": "C"})
    prefix = Path(re.findall(r"^install: (.*)", printed, re.M)[0]).resolve().parents[3]  # PREFIX/lib/gcc/TARGET/VERSION
    if prefix == Path("/usr"):
        raise Failed(f"{command} is a part of this machine's system: name a GCC 16 that has a folder of its own with CC=/path/to/gcc")

    copy = root / prefix.relative_to("/")
    if not (copy / "lib/gcc").exists():
        copy.mkdir(parents=True, exist_ok=True)
        run("cp", "-aT", "--reflink=auto", prefix, copy)

    program = Path(shutil.which(command) or command).resolve()
    gcc = root / "usr/local/bin/gcc"
    if program == Path("/usr/local/bin/gcc") or not program.is_relative_to(prefix):  # a script that starts the compiler
        shutil.copy(program, gcc)
    elif not gcc.is_symlink():
        gcc.symlink_to(program)
