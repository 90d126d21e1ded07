# SPDX-License-Identifier: GPL-2.0-or-later
"""Both ends of flows that stay open. Messages are WebSocket frames with one byte, also over plain TCP and UDP.

    subscribers.py                      serves at PORT, and sends news to the idle clients at SIGUSR1
    subscribers.py KIND,ADDRESS,PORT... has an idle and a busy client for each; KIND is tcp, udp or websocket

For each line of its input, the second waits until all idle clients have news and all busy ones an answer. It prints a line of those that failed.
"""
import base64
import contextlib
import hashlib
import re
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

PORT, NAME = 7000, "news.test"
WAIT = 40
SESSION_S = 3  # A UDP flow without a datagram that late is a single exchange, and ends after 30 s.
MASKED, PLAIN = b"\x81\x81\0\0\0\0", b"\x81\x01"
UPGRADE = b"Connection: Upgrade\r\nUpgrade: websocket\r\n"


def start(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def serve() -> None:
    idle: list[Callable[[bytes], int]] = []
    tcp = socket.create_server(("::", PORT), family=socket.AF_INET6, backlog=1024, dualstack_ipv6=True)
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(("::", PORT))

    def hear(data: bytes, send: Callable[[bytes], int]) -> None:
        if key := re.search(rb"(?i)sec-websocket-key: (\S+)", data):
            proof = base64.b64encode(hashlib.sha1(key[1] + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest())
            send(b"HTTP/1.1 101 Switching Protocols\r\n" + UPGRADE + b"Sec-WebSocket-Accept: " + proof + b"\r\n\r\n")
        elif data.startswith(MASKED):
            idle.extend([send] * data.endswith(b"s"))
            send(PLAIN + data[-1:])

    def connection(c: socket.socket) -> None:
        with c, contextlib.suppress(OSError):
            while data := c.recv(4096):
                hear(data, c.send)

    def send_to(peer: tuple[str, int], data: bytes) -> int:
        return udp.sendto(data, peer)

    def datagrams() -> None:
        while True:
            data, peer = udp.recvfrom(99)
            hear(data, partial(send_to, peer))

    def connections() -> None:
        while True:
            start(partial(connection, tcp.accept()[0]))

    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    start(datagrams)
    start(connections)
    while signal.sigwait([signal.SIGUSR1]):
        for send in idle:
            with contextlib.suppress(OSError):
                send(PLAIN + b"n")


def expect(s: socket.socket, begin: bytes) -> None:
    if not (data := s.recv(4096)).startswith(begin):
        raise ConnectionError(f"{data!r} came")


def connect(target: str, first: bytes) -> socket.socket:
    kind, address, port = target.split(",")
    s = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM)
    s.settimeout(WAIT)
    s.connect((address, int(port)))
    if kind == "websocket":
        s.send(f"GET / HTTP/1.1\r\nHost: {NAME}\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {'A' * 22}==\r\n".encode() + UPGRADE + b"\r\n")
        expect(s, b"HTTP/1.1 101")
    s.send(MASKED + first)
    expect(s, PLAIN + first)
    return s


def connect_idle(targets: list[str]) -> dict[str, socket.socket]:
    idle = {t: connect(t, b"s") for t in targets}
    time.sleep(SESSION_S)

    for s in idle.values():
        s.send(MASKED + b"a")
        expect(s, PLAIN + b"a")
    return idle


def subscribe(targets: list[str]) -> None:
    idle = connect_idle(targets)
    answered = {t: threading.Event() for t in targets}
    failed: dict[str, str] = {}

    def ask(target: str, s: socket.socket) -> None:
        s.settimeout(1 if s.type == socket.SOCK_DGRAM else None)
        try:
            while True:
                s.send(MASKED + b"a")
                with contextlib.suppress(TimeoutError):  # a loss takes datagrams
                    expect(s, PLAIN + b"a")
                    answered[target].set()
                time.sleep(0.05)
        except OSError as e:
            failed[f"busy {target}"] = repr(e)

    for t in targets:
        start(partial(ask, t, connect(t, b"a")))
    print(failed, flush=True)
    for _ in sys.stdin:
        for event in answered.values():
            event.clear()
        for t, s in idle.items():
            s.settimeout(1 if failed else WAIT)
            try:
                expect(s, PLAIN + b"n")
            except OSError as e:
                failed[f"idle {t}"] = repr(e)
            if not answered[t].wait(1 if failed else WAIT):
                failed.setdefault(f"busy {t}", "no answer")
        print(failed, flush=True)


if __name__ == "__main__":
    if sys.argv[1:]:
        subscribe(sys.argv[1:])
    else:
        serve()
