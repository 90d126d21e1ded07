# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that take a machine, its daemon or a name server away for a while."""
import shutil
import signal
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from meshlab import wait_for

from ..computer import Computer
from ..plan import Step
from ..stacks import MAX_AGE_S, Stack
from ..world import Skipped, World
from . import encryption

OFF_S = 2
LONG_S, FAILOVER_S = 30, 60


def wait_ready(w: World, node: Computer) -> None:
    """A manager itself must know that it is back. It gets clients again when it passes the checks of a load balancer."""
    def is_back() -> bool:
        rows = w.user.table("node", "ls", at=node if node in w.site.managers else None)
        voters = sum(r["ManagerStatus"] in ("Leader", "Reachable") for r in rows)
        return len(rows) == len(w.site.nodes) and all(r["Status"] == "Ready" for r in rows) and voters == len(w.site.managers)

    wait_for(is_back, 30, f"{node} to be back in its cluster", every=0.5)
    proxied = any(stack.host_name for stack in w.deployed()) and w.alone
    wait_for(lambda: w.site.is_healthy(node, 80 * proxied), 30, f"{node} to pass its health check", every=0.2)
    node.going.unlink(missing_ok=True)


def tasks_by_node(w: World, services: list[str]) -> Counter[str]:
    return Counter(task["Node"] for name in services for task in w.user.running(name))


def harm_crowded_members(w: World, node: Computer) -> None:
    """Members on one machine stop together when it reboots."""
    for stack in w.deployed():
        if tasks_by_node(w, stack.full_names(stack.member_services))[node.name] > 1 or not w.alone:
            w.harm(stack, stack.member_services)


def drain(w: World, step: Step) -> None:
    """A drain keeps the last replica until another serves. Another step may take that one."""
    name = w.node(step).name
    for stack in w.deployed():
        if any(other.stack == stack.name and other.kind not in ("move", "order") for other in w.group):
            w.harm(stack, stack.replicas.keys() - set(stack.member_services))

    w.expect_success(w.user.type("node", "update", "--availability", "drain", name))
    time.sleep(step.number)
    w.user.insist("node", "update", "--availability", "active", name)


def boot_again(w: World, node: Computer, seconds: float = OFF_S) -> None:
    node.going.touch()
    w.note_loss()
    node.power_off()
    time.sleep(seconds)
    w.user.note(f"power on {node}")
    w.site.boot(node)
    wait_ready(w, node)


def reboot(w: World, step: Step) -> None:
    node = w.node(step)
    harm_crowded_members(w, node)
    if step.how == "by hand":
        if not w.alone:
            w.harm_everything()
        w.user.note(f"systemctl reboot on {node}")
        node.going.touch()
        w.note_loss()
        node.end_daemon(signal.SIGPWR)
        boot_again(w, node)
        return

    if not w.expect_success(w.user.type("node", "reboot", "-d", node.name)):
        return
    # The leader waits for a broken release, which only the end of these steps mends.
    patience = w.site.now() + 90
    while not node.going.exists() and w.site.now() < patience:
        time.sleep(0.1)
    if not node.going.exists():
        waits = w.user.read("node", "inspect", "--pretty", node.name).output
        w.user.insist("node", "reboot", "--cancel")
        if w.alone:
            w.report("truth", f"{node} of a cluster that was well has not been rebooted: {waits[-600:]}")
    if node.going.exists():
        w.note_loss()
        wait_for(lambda: not node.runs_daemon(), 100, f"{node} to shut down")
        boot_again(w, node)


def without_daemon(w: World, node: Computer, how: signal.Signals, seconds: float) -> None:
    """Traffic goes on without the daemon, but the node cannot follow what another step changes meanwhile."""
    if not w.alone:
        w.harm_everything()
    w.user.note(f"{how.name} to meshd on {node}")
    node.end_daemon(how)
    time.sleep(seconds)
    w.user.note(f"start meshd on {node}")
    node.start_daemon()
    wait_ready(w, node)


def stop_daemon(w: World, step: Step) -> None:
    without_daemon(w, w.node(step), signal.SIGTERM, step.number)


def kill_daemon(w: World, step: Step) -> None:
    without_daemon(w, w.node(step), signal.SIGKILL, 0)


def upgrade(w: World, step: Step) -> None:
    node = w.node(step)
    if node.build == w.build:
        raise Skipped
    w.user.note(f"install the new version on {node}")
    node.build = w.site.desk.build = w.site.build = w.build
    without_daemon(w, node, signal.SIGTERM, 0)
    if all(other.build == w.build for other in w.site.nodes):
        encryption.wait_switched(w, 20)


@contextmanager
def lost(w: World, step: Step) -> Iterator[list[Stack]]:
    """A standby may take over meanwhile, and give up the rows of the last seconds. Yields the stacks whose failover `volume ls` promises."""
    def in_use(stack: Stack) -> tuple[str, str]:
        copies = wait_for(w.user.copies, 20, "the list of volumes", every=1)
        return next(((node, state) for name, node, state, _ in copies if name == f"{stack.name}_rows" and state.startswith("in use")), ("", ""))

    before = {stack: in_use(stack) for stack in w.plan.stacks if stack.has("standbys")}
    began = w.site.now()
    w.harm_everything()
    w.note_loss()
    yield [stack for stack, copy in before.items() if copy == (w.node(step).name, "in use, can fail over") and stack in w.deployed()]

    for stack, (node, _) in before.items():
        if in_use(stack)[0] != node:
            w.clients.rows[stack.name, "db"].fail_over(began - MAX_AGE_S)


def stay_away(w: World, step: Step, promised: list[Stack]) -> None:
    """Property 3: a failover that was promised takes place, if the machine stays away for long."""
    since = w.site.now() + 1
    time.sleep(step.number)

    def is_answered(stack: Stack) -> bool:
        return any(r.stack == stack and r.call.store == "db" and r.answered and r.began > since for r in w.clients.requests)

    for stack in promised if step.number >= LONG_S and w.alone else []:
        while not is_answered(stack) and w.site.now() < since + FAILOVER_S:
            time.sleep(1)
        if not is_answered(stack):
            w.report("truth", f"{stack.name}_db has not failed over in {FAILOVER_S} s, as `volume ls` had promised; `why` says: {w.user.why()}", stack.name)


def cut_off(w: World, step: Step) -> None:
    node = w.node(step)
    with lost(w, step) as promised:
        w.user.note(f"cut {node} off")
        node.set_cable(False)
        stay_away(w, step, promised)
        w.user.note(f"connect {node} again")
        node.going.touch()
        node.set_cable(True)
        wait_ready(w, node)


def power_cut(w: World, step: Step) -> None:
    node = w.node(step)
    volumes, disk = node.folder / "state/volumes", node.folder / "disk"
    with lost(w, step) as promised:
        w.user.note(f"power off {node}")
        node.going.touch()
        node.power_off()
        stay_away(w, step, promised)

        if step.how and volumes.exists():
            w.user.note(f"power on {node} without the disk of its volumes, and off again")
            volumes.rename(disk)
            w.site.boot(node)
            wait_ready(w, node)
            time.sleep(5)
            node.going.touch()
            w.note_loss()
            node.power_off()
            shutil.rmtree(volumes, ignore_errors=True)
            disk.rename(volumes)

        w.user.note(f"power on {node}")
        w.site.boot(node)
        wait_ready(w, node)


def lose_name_server(w: World, step: Step) -> None:
    if any(other.kind == step.kind and other is not step for other in w.group):
        w.harm_everything()
    w.user.note(f"the {step.how} name server stops answering")
    w.site.lose_name_server(step.how)
    time.sleep(step.number)
    w.user.note(f"the {step.how} name server answers again")
    w.site.regain_name_server(step.how)
