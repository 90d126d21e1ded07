# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 2 for clients that stay: a UDP session and a kept connection last as long as their task serves, whatever their pauses."""
import socket
import threading
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from .computer import Computer
from .secrecy import MARKER
from .site import Site
from .stacks import Stack
from .traffic import EVERYTHING, Request, Trouble
from .violations import Violation

ANSWER_S = 5
COMMAND_AFTER_S = 40  # as in program.c
KEPT_PAUSE_S = 20
STOPPING_S = 3  # A task that stops may still get new requests for so long.


@dataclass(frozen=True)
class Break:
    """The task has answered the client at `since`, and not at `at`."""
    stack: Stack
    way: str
    task: str
    since: float
    at: float
    reason: str


class Sessions:
    """Each manager has a device and a kept connection for each stack with a port. They begin once all nodes run the build."""

    def __init__(self, site: Site, stacks: Iterable[Stack], build: Path) -> None:
        self.site, self.build = site, build
        self.breaks: list[Break] = []
        self.resumed = 0  # This many pauses have ended with an answer of the same task.
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=(stack, k, udp), daemon=True)
                        for stack in stacks if stack.port for k in range(len(site.managers)) for udp in (True, False)]

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def repeat(self, stack: Stack, k: int, udp: bool) -> None:
        six = False
        while not self.ended.wait(1):
            node, six = self.site.managers[k], self.site.ipv6 and not six
            if node.takes_clients() and all(other.started_build == self.build for other in self.site.nodes):
                self.hold(stack, node, six, udp)

    def hold(self, stack: Stack, node: Computer, six: bool, udp: bool) -> None:
        """Returns when the session has ended."""
        boot, task, since = node.boot, "", 0.0

        def hear(s: socket.socket, seconds: float) -> None:
            nonlocal task, since
            s.settimeout(seconds)
            author = s.recv(100).decode().partition(" ")[0]
            if not author or (task and author != task):
                raise ConnectionError(f"{author or 'nobody'} has answered")
            self.resumed += bool(task) and self.site.now() - since > KEPT_PAUSE_S - 1
            task, since = author, self.site.now()

        with self.site.outside.entered():
            s = socket.socket(socket.AF_INET6 if six else socket.AF_INET, socket.SOCK_DGRAM if udp else socket.SOCK_STREAM)
        try:
            s.settimeout(ANSWER_S)
            s.connect((node.address6 if six else node.address, stack.port))
            self.talk(s, udp, hear)
        except OSError as e:
            # A machine that goes takes its own address along.
            if task and node.boot is boot and node.takes_clients():
                way = f"{'UDP session' if udp else 'kept connection'} at {node.name}" + " by IPv6" * six
                self.breaks.append(Break(stack, way, task, since, self.site.now(), str(e)))
        finally:
            s.close()

    def talk(self, s: socket.socket, udp: bool, hear: Callable[[socket.socket, float], None]) -> None:
        while not self.ended.is_set():
            s.send(f"KEEP {MARKER}\n".encode())
            hear(s, ANSWER_S)
            if udp:
                hear(s, COMMAND_AFTER_S + ANSWER_S)
            self.ended.wait(ANSWER_S if udp else KEPT_PAUSE_S)


def violations(breaks: Iterable[Break], requests: Sequence[Request], troubles: Sequence[Trouble]) -> list[Violation]:
    """A session may break if a step has harmed its service. Otherwise its task must not answer other clients afterwards."""
    found = []
    for b in breaks:
        services = {EVERYTHING, *b.stack.full_names(b.stack.with_pod(b.stack.fronts))}
        harmed = any(t.began < b.at and b.since < t.ended and services & t.harmed for t in troubles)
        serves_on = any(r.began > b.at + STOPPING_S and r.answered and r.text.startswith(f"{b.task} ") for r in requests)
        if serves_on and not harmed:
            found.append(Violation("traffic", f"a {b.way} to {b.stack.name} has lost its task {b.task} between {b.since:.1f} s and {b.at:.1f} s, "
                                              f"although that serves on: {b.reason}", b.stack.name))
    return found
