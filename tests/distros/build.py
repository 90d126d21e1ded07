#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs make for another release of Debian or another architecture, in a root that is kept for the next time. So the packages of this
machine stay as they are. Packages and archives go to build/debianRELEASE-ARCH/."""
import argparse
import os
import subprocess
import sys

import compiler
from machines import RELEASES, SOURCE, Failed, Machine, copy_out, run, site

MADE = {"deb": "meshd_*.deb", "tarball": "mesh-*.tar.gz"}


def main() -> None:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--cache", required=True, help="the directory for roots and downloads")
    ap.add_argument("--debian", required=True, choices=list(RELEASES))
    ap.add_argument("--arch", required=True, choices=["amd64", "arm64"])
    ap.add_argument("target")
    a = ap.parse_args()
    name = f"debian{a.debian}-{a.arch}"
    env = {k: os.environ[k] for k in ("DEBFULLNAME", "DEBEMAIL", "CHECK", "CFLAGS", "CPPFLAGS", "LDFLAGS", "WERROR") if k in os.environ}
    with site(a.cache) as s:
        root = s.cache / name
        if not root.exists():
            s.install(a.debian, root)
        compiler.copy_into(root)
        # A file that was edited during the last build is older than the object that was made of its earlier text.
        built, copied = root / "built", root / "copied"
        copied.touch()
        if not built.exists():
            built.touch()
        s.copy_source(root / "src")
        version = subprocess.check_output(["control/meshd/package/version.sh"], cwd=root / "src", text=True).strip()
        run("find", root / "src", "-path", root / "src/build", "-prune", "-o", "-type", "f", "-newer", built, "-exec", "touch", "{}", "+")
        m = Machine(s, root, "builder", 9)
        m.ask("dpkg --configure -a; command -v make || { apt-get update; apt-get install -y make; }")
        cross = "" if m.ask("dpkg --print-architecture").strip() == a.arch else a.arch
        if subprocess.run(m.argv(f"cd /src; make CROSS={cross} VERSION={version} {a.target}", env), stdin=subprocess.DEVNULL).returncode:
            raise Failed(f"make {a.target} failed in {root}/src")
        copied.replace(built)
        if a.target in MADE:
            for old in (SOURCE / "build" / name).glob(MADE[a.target]):
                old.unlink()
            copy_out(list((root / "src/build").glob(MADE[a.target])), SOURCE / "build" / name)


if __name__ == "__main__":
    try:
        main()
    except Failed as e:
        sys.exit(str(e))
