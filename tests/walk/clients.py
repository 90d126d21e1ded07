# SPDX-License-Identifier: GPL-2.0-or-later
"""The clients outside: a thread for each call of each stack. They take the nodes and the ways in by turns, and repeat no request."""
import http.client
import http.server
import itertools
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import nshttp
from meshlab import SLOW, wait_for

from .computer import Computer
from .rows import Rows
from .secrecy import MARKER
from .site import Site
from .stacks import OUTSIDE_PORT, Call, Stack
from .traffic import Request
from .workers import Beat

TIMEOUT_S = 12 * SLOW


class Clients:
    def __init__(self, site: Site, stacks: Iterable[Stack]) -> None:
        self.site = site
        self.rows = {(stack.name, store): Rows() for stack in stacks for store in stack.stores}
        self.calls = [(stack, call) for stack in stacks for call in stack.calls()]
        self.requests: list[Request] = []
        self.beats: list[Beat] = []
        self.hurried = threading.Condition()
        self.ended = False
        self.turns = itertools.count()
        self.server = self.serve_outside()
        self.threads = [threading.Thread(target=self.repeat, args=pair, daemon=True) for pair in self.calls]

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def end(self) -> None:
        self.ended = True
        self.hurry()
        self.server.shutdown()
        self.server.server_close()

    def hurry(self) -> None:
        """Ends the present pause of each client."""
        with self.hurried:
            self.hurried.notify_all()

    @contextmanager
    def added(self, stack: Stack, service: str, n: int) -> Iterator[None]:
        """Each call that reaches the service has n more clients meanwhile."""
        over = threading.Event()
        for of, call in self.calls * n:
            if of == stack and service in call.services:
                threading.Thread(target=self.repeat, args=(stack, call, over), daemon=True).start()
        try:
            yield
        finally:
            over.set()

    def ask(self, stack: Stack, method: str, path: str, turn: int) -> tuple[Computer | None, str, int, str]:
        """Returns the node that was asked, the way, the status and the text."""
        ways = [(node, port, address) for address in range(1 + self.site.ipv6) for port in filter(None, [stack.port, 80 * bool(stack.host_name)])
                for node in self.site.managers if node.takes_clients()]
        if not ways:
            return None, "no node", 0, "no node takes clients"

        node, port, six = ways[turn % len(ways)]
        way = f"{node.name}:{port}" + " by IPv6" * six
        connection = nshttp.Connection(self.site.outside.netns, self.site.began + self.site.now() + TIMEOUT_S, node.address6 if six else node.address, port)
        try:
            connection.request(method, path, headers={"Host": stack.host_name or "walk", "Connection": "close", "Marker": MARKER})
            answer = connection.getresponse()
            return node, way, answer.status, answer.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as e:
            return node, way, 0, f"{type(e).__name__}: {e}"
        finally:
            connection.close()

    def repeat(self, stack: Stack, call: Call, over: threading.Event | None = None) -> None:
        for turn in itertools.count():
            if self.ended or (over and over.is_set()):
                return
            rows = self.rows.get((stack.name, call.store))
            row, began = rows.send() if rows else "", self.site.now()
            node, way, status, text = self.ask(stack, "POST" if rows else "GET", call.path + row, turn)

            request = Request(stack, call, way, began, self.site.now(), status, text)
            if rows and request.answered:
                rows.acknowledge(row, request.last_line.split()[0], request.ended)
            # A machine that goes takes its own address along, and the manual says so.
            if request.answered or not node or node.takes_clients():
                self.requests.append(request)
            with self.hurried:
                self.hurried.wait(call.pause)

    def read_rows(self, stack: Stack, member: str) -> list[str]:
        def answer() -> str:
            _, way, status, text = self.ask(stack, "GET", f"/via/{member}:8000/rows", next(self.turns))
            assert status == 200, (way, status, text)
            return text

        _front, author, *rows = str(wait_for(answer, 10, f"the rows of {member} in {stack.name}")).splitlines()
        assert author.split()[0] == member, f"{author} has answered for {member} in {stack.name}"
        return rows

    def serve_outside(self) -> http.server.ThreadingHTTPServer:
        """The hosts outside answer every GET. At /STACK/STORE they hand out rows to jobs, and learn who has taken them.
        Workers post to /STACK/worker/TASK."""
        clients = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_: Any) -> None:
                pass

            def answer(self, text: str) -> None:
                self.send_response(200)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text.encode())

            def do_GET(self) -> None:
                stack, _, store = self.path[1:].partition("/")
                self.answer(clients.rows[stack, store].send() if store else "outside\n")

            def do_POST(self) -> None:
                match self.path[1:].split("/"):
                    case [stack, "worker", task]:
                        clients.beats.append(Beat(stack, task, clients.site.now()))
                    case [stack, store, row, member]:
                        clients.rows[stack, store].acknowledge(row, member, clients.site.now())
                self.answer("")

        class Server(http.server.ThreadingHTTPServer):
            request_queue_size = 128

            def server_bind(self) -> None:
                self.socket.bind(self.server_address)  # The usual one asks DNS for the address's name.

            def handle_error(self, *_: Any) -> None:
                pass

        with self.site.outside.entered():
            server = Server(("0.0.0.0", OUTSIDE_PORT), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return server
