#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs every command of README.md on fresh machines with Debian 12 and 13, and prints `N passed, N failed, N skipped`.

The commands below the heading "On real machines" run on the first of three machines with systemd, the others on a fourth one.
Each begins without packages, and those that build get this machine's GCC 16.
build/ goes from one to the other, so nothing is compiled twice. The cluster then goes through reboots.py, life.py and recovery.py."""
import argparse
import functools
import re
import sys
import time
from collections.abc import Callable
from pathlib import Path

import compiler
import life
import reboots
import recovery
from machines import RELEASES, SOURCE, Failed, Machine, Server, Site, site

CLUSTER_HEADING = "On real machines"
DEMO = "/src/build/meshctl -H unix:///run/mesh/demo/n1.sock"
IS_EBPF = "node inspect --pretty {} | grep 'Data Plane:[[:space:]]*ebpf'"


def commands(readme: str) -> tuple[list[str], list[str]]:
    """Those for one machine, and those for the cluster: lines of blocks that name no language, and `make ...` in sentences."""
    alone: list[str] = []
    cluster: list[str] = []
    found, fence = alone, ""
    for line in readme.splitlines():
        if line.startswith("```"):
            fence = "" if fence else line
        elif fence:
            if fence == "```" and (command := re.sub(r"(^|\s+)#.*", "", line)):
                found.append(command)
        elif line.startswith("#"):
            found = cluster if line.lstrip("# ") == CLUSTER_HEADING else alone
        else:
            found += [c for c in re.findall(r"`(make [^`]+)`", line) if c not in found and c != "make check-distros"]
    return alone, cluster


class Run:
    def __init__(self, site: Site, check: str) -> None:
        self.site, self.check = site, check
        self.passed = self.skipped = 0
        self.failures: list[str] = []
        self.release, self.stuck = "", False

    def step(self, what: str, do: Callable[[], object], needed: bool = True) -> None:
        """After a step that the next ones need has failed, these are skipped."""
        if self.stuck:
            return self.skip(what, "a step before failed")
        print(f"  run    {what}", flush=True)
        start = time.monotonic()
        try:
            do()
            self.passed += 1
            print(f"  ok     {what}  {time.monotonic() - start:.0f} s", flush=True)
        except Failed as e:
            self.failures.append(f"Debian {self.release}: {what}")
            self.stuck = needed
            print(f"  FAIL   {what}: " + str(e).replace("\n", "\n         "), flush=True)

    def skip(self, what: str, why: str) -> None:
        self.skipped += 1
        print(f"  skip   {what}: {why}", flush=True)

    def type(self, m: Machine, command: str) -> None:
        if command == "make check" and self.check == "none":
            return self.skip(f"{m.name}# {command}", "CHECK=none")
        env = {"CHECK": self.check} if command == "make check" and self.check else {}
        log = self.site.logs / f"debian{self.release}.log"
        self.step(f"{m.name}# {command}", lambda: m.type(command, log, env), needed=command != "make check")

    def root(self, name: str) -> Path:
        self.site.install(self.release, self.site.work / name)
        return self.site.work / name

    def alone(self, lines: list[str]) -> Machine:
        m = Machine(self.site, self.root("desk"), "desk", 9)
        compiler.copy_into(m.root)
        self.site.copy_source(m.root / "src")
        for command in lines:
            self.type(m, command)
            if command == "make demo":
                self.step("the demo's nodes use eBPF", lambda: [m.ask(f"{DEMO} {IS_EBPF.format(n)}") for n in ("n1", "n2", "n3")], needed=False)
        m.stop()
        return m

    def cluster(self, lines: list[str], desk: Machine) -> None:
        roots = [self.root(f"m{k}") for k in (1, 2, 3)]
        compiler.copy_into(roots[0])
        (desk.root / "src").rename(roots[0] / "src")
        (roots[2] / "etc/apt/apt.conf.d/60provider").write_text('APT::Install-Recommends "false";\n')
        first, *others = all_of = [Server(self.site, root, root.name, k) for k, root in enumerate(roots, 1)]
        key = first.ask("ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 && cat /root/.ssh/id_ed25519.pub")
        for m in others:
            m.ask(f"mkdir -p /root/.ssh; echo '{key}' >/root/.ssh/authorized_keys")
        for command in lines:
            self.type(first, command)
        for m in all_of:
            self.step(f"{m.name} uses eBPF", functools.partial(first.ask, f"meshctl {IS_EBPF.format(m.name)}"), needed=False)
            self.step(f"the service answers at {m.address}", functools.partial(life.get, m, 8080), needed=False)
        self.step("doctor finds no error", lambda: first.ask("meshctl doctor"), needed=False)
        for event in *reboots.EVENTS, *life.EVENTS, recovery.application_is_saved, life.is_purged, recovery.application_comes_back:
            self.step(str(event.__doc__), functools.partial(event, *all_of))

    def walk(self, release: str) -> None:
        print(f"== Debian {release}", flush=True)
        self.release, self.stuck = release, False
        (self.site.logs / f"debian{release}.log").unlink(missing_ok=True)
        alone, cluster = commands((SOURCE / "README.md").read_text(encoding="utf-8"))
        try:
            if "make demo" not in alone or not cluster:
                raise Failed(f'README.md lacks `make demo`, or commands below "{CLUSTER_HEADING}"')
            self.cluster(cluster, self.alone(alone))
        except Failed as e:
            self.failures.append(f"Debian {release}: {e}")
        self.site.clear()


def main() -> None:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--cache", required=True, help="the directory for roots, downloads and logs")
    ap.add_argument("--check", default="", help="CHECK of `make check` there; none: skip it")
    ap.add_argument("--debian", choices=list(RELEASES), help="only this release")
    a = ap.parse_args()
    start = time.monotonic()
    with site(a.cache) as s:
        r = Run(s, a.check)
        for release in [a.debian] if a.debian else RELEASES:
            r.walk(release)
    for line in r.failures:
        print("failed:", line)
    print(f"{time.monotonic() - start:.0f} s")
    print(f"{r.passed} passed, {len(r.failures)} failed, {r.skipped} skipped")
    sys.exit(1 if r.failures else 0)


if __name__ == "__main__":
    main()
