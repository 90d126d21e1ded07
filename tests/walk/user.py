# SPDX-License-Identifier: GPL-2.0-or-later
"""The user at the desk, who types commands and reads their output. Those that change something go into the transcript."""
import json
import shlex
import subprocess
from dataclasses import dataclass
from typing import Any

from meshlab import PATIENCE, SLOW, wait_for

from .computer import Computer
from .site import Site

COMMAND_S = 60


@dataclass
class Typed:
    """status is None while the command runs, and for one that the user has given up."""
    at: float
    command: str
    status: int | None = None
    output: str = ""

    def __str__(self) -> str:
        ending = {0: "", None: "   # did not end"}.get(self.status, f"   # status {self.status}")
        return f"{self.at:6.1f} s  {self.command}{ending}"


def finding_line(finding: Any) -> str:
    return f"{finding['Name']}: {finding['Cause']}: {finding['Text']}"


@dataclass(frozen=True)
class Verdict:
    """The answer of `meshctl why`. warnings has the findings that are no notes. doubts_requests: it says that it has seen no request succeed."""
    status: int | None
    warnings: list[Any]
    notes: list[Any]
    doubts_requests: bool
    states: dict[str, str]  # serving, failing or unknown, by the name of the service

    def __str__(self) -> str:
        return "; ".join(map(finding_line, self.warnings)) or f"status {self.status}"


class User:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.transcript: list[Typed] = []
        self.avoided: Computer | None = None  # a step is about to take this one away

    def note(self, action: str) -> None:
        """Records what is done to a machine by other means than meshctl."""
        self.transcript.append(Typed(self.site.now(), f"# {action}", 0))

    def manager(self) -> Computer:
        return min(self.site.managers, key=lambda node: (not node.takes_clients(), not node.runs_daemon(), node is self.avoided))

    def read(self, *args: str, at: Computer | None = None, directory: str = "/srv", typed: Typed | None = None) -> Typed:
        typed = typed or Typed(self.site.now(), shlex.join(["meshctl", *args]))
        manager = at or self.manager()
        # meshctl refuses to wait for a service at an older manager, so the user takes that manager's own.
        waits = args[:1] == ("service",) and args[1] in ("create", "update", "scale", "rollback", "restart")
        build = manager.build if waits else self.site.desk.build
        argv = self.site.desk.inside("timeout", f"{COMMAND_S * PATIENCE * SLOW:g}", str(build / "meshctl"), *args, directory=directory)
        p = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=manager.client_env())
        typed.status = None if p.returncode == 124 else p.returncode
        typed.output = p.stdout if "--format" in args and p.stdout else p.stdout + p.stderr
        return typed

    def type(self, *args: str, at: Computer | None = None, directory: str = "/srv") -> Typed:
        prefix = f"cd {directory} && " * (directory != "/srv")
        typed = Typed(self.site.now(), prefix + shlex.join(["meshctl", *(["-H", at.name] if at else []), *args]))
        self.transcript.append(typed)
        return self.read(*args, at=at, directory=directory, typed=typed)

    def insist(self, *args: str, at: Computer | None = None, directory: str = "/srv") -> Typed:
        """Repeats a command that another step may disturb. Raises AssertionError if it never succeeds."""
        def succeeds() -> Typed:
            typed = self.type(*args, at=at, directory=directory)
            assert typed.status == 0, typed.output
            return typed

        done: Typed = wait_for(succeeds, 30, shlex.join(["meshctl", *args]), every=2)
        return done

    def table(self, *args: str, at: Computer | None = None) -> list[Any]:
        """The rows of a list, or none while the cluster does not answer."""
        typed = self.read(*args, "--format", "json", at=at)
        return [json.loads(line) for line in typed.output.splitlines() if line.startswith("{")] if typed.status == 0 else []

    def running(self, service: str) -> list[Any]:
        return [t for t in self.table("service", "ps", service) if t["DesiredState"] == "Running" and t["CurrentState"].startswith("Running")]

    def copies(self) -> list[tuple[str, str, str, list[str]]]:
        """The name, node, state and services of each copy of a volume or folder."""
        lines = self.read("volume", "ls", "--format", "{{.Name}}|{{.Node}}|{{.State}}|{{.Users}}").output.splitlines()
        return [(name, node, state, users.split(", ")) for name, node, state, users in (line.split("|") for line in lines if line.count("|") == 3)]

    def why(self, *name: str) -> Verdict:
        typed = self.read("why", "--format", "json", *name)
        answer = json.loads(typed.output) if typed.output.startswith("{") else {}
        findings = answer.get("Findings", [])
        return Verdict(typed.status, [f for f in findings if f["Severity"] != "info"], [f for f in findings if f["Severity"] == "info"],
                       any("whether requests to it succeed" in line for line in answer.get("Unknown", [])),
                       {s["Name"]: s["State"] for s in answer.get("Services", [])})
