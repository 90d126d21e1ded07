# SPDX-License-Identifier: GPL-2.0-or-later
"""The machines of test_machine.py with Debian's dockerd, in a swarm. Their network has no outbound access."""
import json
import os
import shlex
import signal
from pathlib import Path
from typing import Any, Optional

import pytest

from meshlab import BUILD, IMAGES, SLOW, SUPPORT, wait_for
from test_machine import Machines

ENGINE = os.environ.get("MESH_DOCKER_IO", f"{BUILD}/docker.io")
# Before ssh runs a step that matches $AT, it kills meshctl or runs $THEN. The step itself still runs.
SSH = """#!/bin/sh
if [ "$AT" ] && [ -f /dev/stdin ] && sed -n '/^echo mesh-adopt-output/{n;p;q}' /dev/stdin | grep -q "$AT"; then
    if [ "$THEN" ]; then AT= sh -c "$THEN" </dev/null >/dev/null; elif [ $PPID = "$(cat ~/meshctl.pid)" ]; then kill -9 $PPID 2>/dev/null; fi
fi
exec /usr/bin/ssh -F ~/config "$@"
"""


class Swarm(Machines):  # type: ignore[misc]
    def __init__(self, n: int, package: str) -> None:
        if not os.path.isdir(ENGINE):
            pytest.skip(f"{ENGINE} is missing: tests/support/docker_packages.sh makes it")
        super().__init__(n)
        self.all = range(1, n + 1)
        self.package = package
        Path(self.home, "bin/ssh").write_text(SSH)

    def form(self, managers: int, ipv6: bool) -> None:
        """Docker takes no link with a global IPv6 address for its data path."""
        for place, link, host in [("client", "br0", 254), *((f"n{k}", "eth0", k) for k in self.all)] if ipv6 else []:
            self.sh(f"ip -n mesh-{self.name}-{place} addr add 2001:db8::{host}/64 dev {link} nodad")
        for k in self.all:
            self.on(k, f"{SUPPORT}/docker_engine.sh {ENGINE} mesh-{self.name}-n{k}; docker load -i {IMAGES}")
        self.on(1, "docker swarm init --default-addr-pool 10.20.0.0/16 --task-history-limit 1 --snapshot-interval 20")
        for k in self.all[1:]:
            token = self.on(1, f"docker swarm join-token -q {'manager' if k <= managers else 'worker'}")
            self.on(k, f"docker swarm join --token {token} --listen-addr 10.0.0.{k} {'' if ipv6 else '--data-path-addr eth0'} 10.0.0.1")

    def on(self, k: int, script: str) -> str:
        return str(self.node(k, "set -e\n" + script)).strip()

    def write(self, k: int, path: str, text: str) -> None:
        self.on(k, f"printf %s {shlex.quote(text)} >{path}")

    def inspect(self, client: str, what: str) -> Any:
        return json.loads(self.on(1, f"{client} {what}"))[0]

    def tasks(self, client: str) -> dict[str, tuple[int, str]]:
        """The machine and the container of each task that runs, by SERVICE.SLOT, or SERVICE@MACHINE for a global one."""
        found = {}
        for k in self.all:
            for name in self.on(k, client + " ps --filter label=com.docker.swarm.service.name --format '{{.Names}}'").split():
                service, slot, _ = name.split(".")
                found[f"{service}.{slot}" if slot.isdigit() else f"{service}@{k}"] = (k, name)
        return found

    def await_tasks(self, client: str, *names: str) -> None:
        wait_for(lambda: set(self.tasks(client)) == set(names), 60, f"the tasks {names}", every=1)

    def inside(self, client: str, task: tuple[int, str], script: str) -> str:
        return self.on(task[0], f"{client} exec {task[1]} sh -ec {shlex.quote(script)}")

    def adopt(self, *flags: str, rc: int = 0, at: str = "", then: str = "", at_line: Optional[str] = None) -> str:
        """Returns all that it prints. It is killed when it prints at_line, or begins the step `at` without a command `then`."""
        p = self.start("swarm", "adopt", "--package", self.package, "--timeout", "2m", *flags, "ssh://root@10.0.0.1", env={"AT": at, "THEN": then})
        Path(self.home, "meshctl.pid").write_text(str(p.pid))
        said = ""
        for line in p.stdout if at_line else ():
            said += line
            if at_line in line:
                p.kill()
        try:
            said += "".join(p.communicate(timeout=300 * SLOW))
        finally:
            p.kill()
        print("$ swarm adopt", *flags, at or at_line or "", "\n" + said, flush=True)
        assert p.returncode == (-signal.SIGKILL if at_line or (at and not then) else rc)
        return said

    def adopt_asked(self, answers: str) -> str:
        """At a terminal, with one answer on each line. Returns all that it prints."""
        keyboard, terminal = os.openpty()
        try:
            os.write(keyboard, answers.encode())
            p = self.start("swarm", "adopt", "--package", self.package, "ssh://root@10.0.0.1", stdin=terminal)
            return "".join(p.communicate(timeout=300 * SLOW))
        finally:
            os.close(keyboard)
            os.close(terminal)
