# SPDX-License-Identifier: GPL-2.0-or-later
"""What the steps of one walk share: the site, the user's files and backups, and what the present steps are bound to harm."""
import json
import re
import threading
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .clients import Clients
from .computer import Computer
from .pairs import features_of
from .peer import Laptop
from .plan import Plan, Step
from .rows import Saved
from .secrecy import Secrecy
from .sessions import Sessions
from .site import Site
from .stacks import Edits, Stack
from .traffic import EVERYTHING, Trouble
from .user import Typed, User, Verdict, finding_line
from .violations import OLD_LEADER, KnownFault, Violation


@dataclass
class Project:
    """A stack as its user has it. The directory of its first deploy is home."""
    stack: Stack
    home: str
    directory: str
    edits: Edits = field(default_factory=Edits)
    deployed: bool = False


@dataclass(frozen=True)
class Backup:
    """latest is false once another run has begun. encrypts says that its setting is known to ask for encryption."""
    name: str
    rows: dict[tuple[str, str], Saved]
    encrypts: bool
    latest: bool = True


class Skipped(Exception):
    """The step has nothing to act on."""


class World:
    def __init__(self, plan: Plan, site: Site, build: Path, known: list[KnownFault]) -> None:
        """build has the programs under test, to which the step `upgrade` changes."""
        self.plan, self.site, self.build, self.known = plan, site, build, known
        self.user, self.clients = User(site), Clients(site, plan.stacks)
        self.sessions = Sessions(site, plan.stacks, build)
        self.secrecy = Secrecy(site.taps, promised=site.build == build)
        self.projects = {s.name: Project(s, f"/srv/{s.name}", f"/srv/{s.name}") for s in plan.stacks}
        self.lock = threading.Lock()
        self.backup: Backup | None = None
        self.spare: Computer | None = None  # the machine of the last drill
        self.laptop: Laptop | None = None  # the peer, once it has been added
        self.losses: list[float] = []  # when a machine was lost, or began to shut down

        self.group: list[Step] = []
        self.old_leads = False  # The last release has led whenever the walk asked during this group.
        self.harmed: set[str] = set()
        self.orders: list[tuple[str, str]] = []  # those that tasks may still have
        self.troubles: list[Trouble] = []
        self.violations: list[Violation] = []
        self.known_warnings: set[str] = set()

    @property
    def alone(self) -> bool:
        return len(self.group) <= 1

    def harm(self, stack: Stack, services: Iterable[str]) -> None:
        self.harmed.update(stack.full_names(stack.with_pod(services)))

    def harm_stack(self, stack: Stack) -> None:
        self.harm(stack, [*stack.replicas, "job", "worker"])

    def harm_everything(self) -> None:
        self.harmed.add(EVERYTHING)

    def note_loss(self) -> None:
        self.losses.append(self.site.now())

    def project(self, step: Step, deployed: bool = True) -> Project:
        project = self.projects.get(step.stack)
        if not project or (deployed and not project.deployed) or (step.service and step.service not in project.stack.replicas):
            raise Skipped
        return project

    def deployed(self) -> list[Stack]:
        return [p.stack for p in self.projects.values() if p.deployed]

    def node(self, step: Step) -> Computer:
        assert step.node is not None
        if step.node >= len(self.site.nodes):
            raise Skipped
        return self.site.nodes[step.node]

    def report(self, broken: str, text: str, stack: str = "") -> None:
        self.violations.append(Violation(broken, text, stack))

    def expect_success(self, typed: Typed, stack: str = "") -> bool:
        """Property 3: a command succeeds on a cluster that is well. Another step may make it fail."""
        if typed.status != 0 and self.alone:
            self.report("truth", f"`{typed.command}` has ended with {typed.status} on a cluster that was well: {typed.output.strip()[-600:]}", stack)
        return typed.status == 0

    def write_file(self, project: Project) -> None:
        """Makes the checkout at the desk. In some, an empty file makes git keep the folder."""
        checkout = self.site.desk.folder / project.directory[1:]
        has_folder = project.stack.variant % 4 == 0
        with self.lock:
            checkout.mkdir(parents=True, exist_ok=True)
            if has_folder:
                (checkout / "data").mkdir(exist_ok=True)
                (checkout / "data/.gitkeep").touch()
            self.write_checkouts(project)
            (checkout / "new.yml").write_text(json.dumps(project.stack.file(project.edits, self.site.ipv6), indent=1))
            (checkout / "new.yml").rename(checkout / "stack.yml")

    def write_checkouts(self, project: Project) -> None:
        """Every machine has the code and the empty file, as after `git pull` on each. The owner has made the absolute path on each."""
        stack = project.stack
        for computer in self.site.desk, *self.site.nodes:
            checkout = computer.folder / project.directory[1:]
            if stack.has("absolute paths"):
                (computer.folder / "srv/disks" / stack.name).mkdir(parents=True, exist_ok=True)
            if stack.has("code beside data"):
                (checkout / "src").mkdir(parents=True, exist_ok=True)
                (checkout / "src/new").write_text(f"code/{project.edits.releases.get('app', 1)}")
                (checkout / "src/new").rename(checkout / "src/main")
            if stack.has("single files") and not (checkout / "sheet.txt").exists():
                checkout.mkdir(parents=True, exist_ok=True)
                (checkout / "sheet.txt").touch()

    def take_orders_back(self) -> None:
        """An order stays on the list while its task runs and cannot be entered."""
        with self.lock:
            orders, self.orders = self.orders, []
        for task, what in orders:
            if self.user.type("exec", task, "rm", "-f", f"/tmp/{what}").status != 0 and not self.has_ended(task):
                self.orders.append((task, what))

    def has_ended(self, task: str) -> bool:
        typed = self.user.read("inspect", "--format", "{{.DesiredState}}", task)
        return typed.output.strip() in ("shutdown", "remove") or "No such" in typed.output

    def is_expected(self, finding: str) -> bool:
        """`why` is right to warn of the calls that guests keep trying in vain. The walk also goes on under a warning that is known to be wrong."""
        known = {fault.name for fault in self.known if fault.explains(Violation("warning", finding), self.circumstances())}
        self.known_warnings |= known
        return bool(known or re.match(r"\S+_guest: policy: ", finding)) or self.awaits_lookup(finding)

    def awaits_lookup(self, finding: str) -> bool:
        """Only a task's lookup shows a node that its name server is back."""
        about = re.match(r"(\S+): dns: .*its name server", finding, re.S)
        callers = (name for stack in self.deployed() if stack.has("calls outside") for name in stack.full_names(stack.fronts))
        return about is not None and all(task["Node"] != about[1] for name in callers for task in self.user.running(name))

    def warnings(self, verdict: Verdict) -> list[Any]:
        return [f for f in verdict.warnings if not self.is_expected(finding_line(f))]

    def has_old_leader(self) -> bool:
        """False also if no leader is known."""
        old = {node.name for node in self.site.nodes if node.build != self.build}
        return bool(old) and any(row["ManagerStatus"] == "Leader" and row["Hostname"] in old for row in self.user.table("node", "ls"))

    def circumstances(self, stack: str = "") -> set[str]:
        """The present steps, who leads, and the features of that stack or of all."""
        return {*(word for step in self.group for word in (step.kind, step.how)), *[OLD_LEADER] * self.old_leads,
                *(feature for s in self.plan.stacks if stack in ("", s.name) for feature in features_of(self.plan, s))}
