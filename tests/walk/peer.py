# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 7: the laptop, a peer of the VPN that keeps calling what it was granted, and keeps trying what it was not."""
import http.client
import itertools
import socket
import struct
import threading
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_address, ip_network

import nshttp
from meshlab import SLOW
from vpn import Peer, values

from .clients import TIMEOUT_S
from .computer import HEALTH_PORT
from .secrecy import MARKER
from .site import Site
from .stacks import Stack
from .traffic import Request

BACK_WITHIN_S = 25 * SLOW
PAUSE_S = 5 * SLOW  # A few lookups may be lost or late.
TASK_PORT = 8000
NOT_GRANTED = "10.0.0.0/8, 192.0.2.0/25"  # all overlay networks, and the nodes without the floating IP
DNS_A, DNS_AAAA = 1, 28


def may_be_silent(began: float, ended: float, losses: Iterable[float]) -> bool:
    """A loss extends the time that the peer has, unless that was over already."""
    until = began + PAUSE_S
    for at in sorted(losses):
        if at <= until:
            until = max(until, at + BACK_WITHIN_S)
    return ended <= until


def meets_loss(r: Request, losses: Sequence[float]) -> bool:
    return any(at < r.ended and r.began < at + BACK_WITHIN_S for at in losses)


class Laptop:
    """text is the file that `vpn add` has printed for the stack's network."""

    def __init__(self, site: Site, stack: Stack, text: str) -> None:
        self.site, self.stack = site, stack
        self.call = replace(stack.calls()[0], name="peer")
        self.resolver, = values(text, "DNS")
        self.granted = [ip_network(subnet) for subnet in values(text, "AllowedIPs")]
        self.peer = Peer(site.add_laptop(), text.replace("AllowedIPs = ", f"AllowedIPs = {NOT_GRANTED}, ")).up()

        self.web: dict[bool, str] = {}  # its virtual IP, by whether that is of IPv6
        self.heard: list[float] = []  # when the resolver has answered
        self.requests: list[Request] = []
        self.forbidden: list[str] = []  # addresses of tasks
        self.passed: list[str] = []
        self.answered_at: float | None = None  # the last group's end, unless the peer had no network then
        self.longest_silence = 0.0

        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=(action,), daemon=True) for action in (self.look_up, self.ask, self.try_forbidden)]
        for thread in self.threads:
            thread.start()

    def end(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, action: Callable[[bool], None]) -> None:
        for six in itertools.cycle([False, self.site.ipv6]):
            action(six)
            if self.ended.wait(0.2):
                return

    def look_up(self, six: bool) -> None:
        question = struct.pack("!6H", 1, 0x100, 1, 0, 0, 0) + b"\3web\0" + struct.pack("!2H", DNS_AAAA if six else DNS_A, 1)
        with suppress(OSError), self.peer.connected(self.resolver, 53, udp=True, seconds=1) as s:
            s.send(question)
            answer = s.recv(512)
            self.heard.append(self.site.now())
            if len(answer) > len(question) and struct.unpack_from("!H", answer, 6) == (1,):
                self.web[six] = socket.inet_ntop(socket.AF_INET6, answer[-16:]) if six else socket.inet_ntoa(answer[-4:])

    def ask(self, six: bool) -> None:
        began, address = self.site.now(), self.web.get(six)
        status, text = self.get(address) if address else (0, "web has no address")
        self.requests.append(Request(self.stack, self.call, f"{address} by the VPN", began, self.site.now(), status, text))

    def get(self, address: str) -> tuple[int, str]:
        connection = nshttp.Connection(self.peer.netns, self.site.began + self.site.now() + TIMEOUT_S, address, TASK_PORT)
        try:
            connection.request("GET", self.call.path, headers={"Connection": "close", "Marker": MARKER})
            answer = connection.getresponse()
            return answer.status, answer.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as e:
            return 0, f"{type(e).__name__}: {e}"
        finally:
            connection.close()

    def try_also(self, addresses: Iterable[str]) -> None:
        """Leaves out those of the granted network."""
        self.forbidden = [*self.forbidden, *(a for a in addresses if not any(ip_address(a) in subnet for subnet in self.granted))]

    def try_forbidden(self, _: bool) -> None:
        def dial(goal: tuple[str, int]) -> None:
            with suppress(OSError), self.peer.connected(*goal, seconds=1):
                self.passed.append(f"{goal[0]}:{goal[1]}")

        nodes = [node for node in self.site.nodes if node.subnet is self.site.lan]
        goals = [*((node.address, HEALTH_PORT) for node in nodes), *((address, TASK_PORT) for address in self.forbidden)]
        with ThreadPoolExecutor(len(goals)) as pool:
            list(pool.map(dial, goals))
