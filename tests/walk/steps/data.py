# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that move, save and restore data."""
import re
import shlex
import signal
from dataclasses import replace

from meshlab import wait_for

from ..computer import Computer
from ..plan import ENCRYPT, Step
from ..rows import Rows
from ..site import on_each
from ..user import Typed
from ..violations import Stuck, Violation
from ..world import Backup, Skipped, World
from . import encryption
from .machines import wait_ready
from .releases import counts, deploy


def move(w: World, step: Step) -> None:
    """The cluster may refuse a move, as to a node that has other data under that name. Only the data counts then."""
    stack, target = w.project(step).stack, w.node(step).name
    mine = sorted(name for name, node, state, users in w.user.copies()
                  if f"{stack.name}_{step.service}" in users and state.startswith("in use") and node != target)
    if not mine:
        raise Skipped

    typed = w.user.type("volume", "move", "-d", mine[-1], target)
    if typed.status == 0 and step.how:
        w.user.type("volume", "move", "--cancel", mine[-1])
    elif typed.status == 0 and w.alone:
        w.expect_success(w.user.type("volume", "move", "-q", mine[-1], target), stack.name)


def prune(w: World, _: Step) -> None:
    """The volumes of a removed stack are unused, and the user wants to keep them."""
    if len(w.deployed()) < len(w.projects) or any(step.kind == "remove" for step in w.group):
        raise Skipped
    for node in w.site.nodes:
        w.user.type("container", "prune", "-f", at=node)
        w.user.type("volume", "prune", "-af", at=node)
    w.user.type("volume", "prune", "-f", "--old")


def back_up(w: World, _: Step) -> None:
    promised = {store: rows.promised() for store, rows in w.clients.rows.items()}
    w.backup = w.backup and replace(w.backup, latest=False)

    typed = w.user.type("backup", "run")
    name = re.search(r"Backup (\S+) is complete", typed.output)
    if w.expect_success(typed) and name:
        alone = sum(step.kind == "back up" for step in w.group) <= 1
        encrypts = w.secrecy.promised and all(step.kind != ENCRYPT for step in w.group)
        w.backup = Backup(name[1], {store: rows.saved(promised[store]) for store, rows in w.clients.rows.items()}, encrypts, alone)


def last_backup(w: World) -> tuple[Backup, list[str]]:
    """Returns the last complete backup, and the command that restores it."""
    if not w.backup:
        raise Skipped
    return w.backup, ["backup", "restore", *w.site.repository.flags, "--yes", *([] if w.backup.latest else ["--from", w.backup.name])]


def must_succeed(typed: Typed, stack: str = "") -> None:
    if typed.status != 0:
        raise Stuck(Violation("data", f"`{typed.command}` has ended with {typed.status}: {typed.output.strip()[-1200:]}", stack))


def restore_stack(w: World, step: Step) -> None:
    """A stack that runs is stopped for it. Of one that was removed, the user has deleted the volumes."""
    project, (backup, command) = w.project(step, deployed=False), last_backup(w)
    stack = project.stack
    services = [service for store in stack.stores for service in stack.services_of(store)]
    if not services:
        raise Skipped
    w.harm_stack(stack)

    if project.deployed:
        w.user.insist("service", "scale", *counts(stack, services, 0))
        wait_for(lambda: not any(w.user.running(name) for name in stack.full_names(services) if not name.endswith("_nap")), 30, "the stores to stop")
    else:
        for name, node, _, _ in w.user.copies():
            if name.startswith(f"{stack.name}_"):
                w.user.type("volume", "rm", "--force", "--node", node, name)

    # A client may wake the sleeping store at any time, so it is not known which rows it takes around the restore.
    # The restore then refuses its volume, and the user does what it says.
    before = {store: w.clients.rows[stack.name, store].sent for store in stack.stores}
    patience = w.site.now() + 90
    restored = w.user.type(*command, "--stack", stack.name, "--force")
    while f"volume {stack.name}_naps is in use" in restored.output and w.site.now() < patience:
        w.user.insist("service", "scale", f"{stack.name}_nap=0")
        restored = w.user.type(*command, "--stack", stack.name, "--force")
    must_succeed(restored, stack.name)
    for store in stack.stores:
        w.clients.rows[stack.name, store].restore(backup.rows[stack.name, store], before[store])

    if project.deployed:
        w.expect_success(w.user.type("service", "scale", *counts(stack, services)), stack.name)
    else:
        deploy(w, project)


def restore_on(w: World, computer: Computer, *flags: str) -> Typed:
    """The user wants the backup, so at data that the machine has already they add --force, as the restore offers."""
    command = *last_backup(w)[1], "--advertise-addr", computer.address, *flags
    typed = w.user.type(*command, at=computer)
    if typed.status != 0 and "--force" in typed.output:
        typed = w.user.type(*command, "--force", at=computer)
    must_succeed(typed)

    for printed in re.findall(r"meshctl (node rm .*)", typed.output)[:1]:
        w.user.insist(*shlex.split(printed), at=computer)
    return typed


def drill(w: World, _: Step) -> None:
    """The user looks at the rows on the spare machine, and adds one as a test. Its jobs and workers must reach nobody outside."""
    backup, _command = last_backup(w)
    spare = w.spare = w.spare or w.site.new_computer("ebpf")
    w.user.note(f"power on the spare machine {spare}")
    w.site.boot(spare)
    w.site.keep_apart(spare)
    restore_on(w, spare, "--drill")

    names = [row["Name"] for row in w.user.table("service", "ls", at=spare)]
    for stack in w.plan.stacks:
        for store in sorted(stack.stores.keys() - {"nap", "kv"}):
            if (service := f"{stack.name}_{store}") in names:
                look = "cat $ROWS 2>/dev/null; echo drill >>$ROWS"
                found = w.user.insist("exec", service, "sh", "-c", look, at=spare).output.split()
                saved = Rows()
                saved.restore(backup.rows[stack.name, store], 0)
                for fault in saved.faults(saved.promised(), {store: found}):
                    w.report("data", f"in the drill, {service}: {fault}", stack.name)

    w.user.insist("swarm", "leave", "--force", at=spare)
    wait_for(lambda: not w.user.read("ps", "-q", at=spare).output, 30, "the drill's tasks to end", every=0.5)
    w.user.note(f"shut {spare} down")
    spare.end_daemon(signal.SIGPWR)
    spare.power_off()


def restore_everything(w: World, _: Step) -> None:
    """All machines are lost. The spare machine takes over if there is one, and new ones join it."""
    backup, _command = last_backup(w)
    w.harm_everything()
    w.user.note("all machines are lost")
    on_each(w.site.nodes, Computer.power_off)
    w.secrecy.promise(backup.encrypts)
    for store, rows in w.clients.rows.items():
        rows.restore(backup.rows[store], rows.sent)

    first, w.spare = w.spare or w.site.new_computer("ebpf"), None
    nodes = [first, *w.site.new_nodes(["ebpf", "nft" if "nft" in w.plan.drivers else "ebpf"])]
    w.user.note(f"power on {', '.join(node.name for node in nodes)}")
    for node in nodes:
        node.going.touch()
    on_each(nodes, w.site.boot)
    w.site.nodes = nodes

    unfinished = "restore again" in restore_on(w, first).output
    join_nodes(w)
    encryption.after_restore(w)
    if unfinished:
        must_succeed(w.user.type(*last_backup(w)[1], at=first))

    stacks = [row["Name"] for row in w.user.table("stack", "ls")]
    for name, project in w.projects.items():
        project.deployed = name in stacks
    back_up(w, Step("back up"))


def join_nodes(w: World) -> None:
    """The other nodes join the first. Each gets the images, since there is no registry."""
    first, *others = w.site.nodes
    for node in others:
        role, flags = ("manager", ["--advertise-addr", node.address]) if node in w.site.managers else ("worker", [])
        token = w.user.read("swarm", "join-token", "-q", role, at=first).output.strip()
        w.user.insist("swarm", "join", "--token", token, *flags, first.address, at=node)
    for node in w.site.nodes:
        wait_ready(w, node)
        for file in w.site.image_files():
            w.user.read("load", "-q", "-i", file, at=node)
