# SPDX-License-Identifier: GPL-2.0-or-later
"""A receiver of the cluster's notices. It listens at an address in a network namespace, such as that of a lab's client."""
import http.server
import json
import threading
import time
from dataclasses import dataclass
from typing import Any

import nshttp
from meshlab import wait_for

TOKEN = "t0ps3cret"


@dataclass
class Request:
    method: str
    path: str
    body: Any
    status: int
    at: float
    headers: dict[str, str]


class Webhook:
    """answers has the statuses of the next posts, and status that of all later ones. A 429 asks for RETRY_AFTER seconds."""
    RETRY_AFTER = 3

    def __init__(self, netns: str, address: str) -> None:
        self.requests: list[Request] = []
        self.answers: list[int] = []
        self.status = 200
        hook = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_: Any) -> None:
                pass

            def answer(self, status: int, body: Any) -> None:
                hook.requests.append(Request(self.command, self.path, body, status, time.monotonic(), dict(self.headers)))
                self.send_response(status)
                if status == 429:
                    self.send_header("Retry-After", str(hook.RETRY_AFTER))
                self.end_headers()

            def do_GET(self) -> None:
                self.answer(200, None)

            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                self.answer(hook.answers.pop(0) if hook.answers else hook.status, body)

        class Server(http.server.ThreadingHTTPServer):
            def server_bind(self) -> None:
                self.socket.bind(self.server_address)  # The usual one asks DNS for the address's name.

        with nshttp.entered(netns):
            self.server = Server((address, 0), Handler)
        self.origin = f"http://{address}:{self.server.socket.getsockname()[1]}"
        self.url = f"{self.origin}/hook/{TOKEN}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __enter__(self) -> "Webhook":
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.server.server_close()

    def taken(self) -> list[Any]:
        return [r.body for r in self.requests if r.method == "POST" and r.status == 200]

    def told(self) -> list[tuple[str, str]]:
        return [(body["State"], body["Subject"]) for body in self.taken()]

    def wait(self, state: str, subject: str, timeout: float = 150) -> Any:
        found = wait_for(lambda: [b for b in self.taken() if (b["State"], b["Subject"]) == (state, subject)], timeout, f"{state} {subject}", every=0.2)
        return found[0]
