# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `meshctl port-forward`, and gives a test both ends of its connections."""
import contextlib
import os
import re
import socket
import subprocess
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor

from machines import Place, family
from meshlab import MESHCTL, SLOW

SECONDS = 40


class Forwarder:
    """Forwards a free port of the laptop to each of `ports`, such as "80" or "53/udp"."""

    def __init__(self, laptop: Place, env: Mapping[str, str], target: str, *ports: str):
        self.laptop = laptop
        self.process = laptop.spawn(MESHCTL, "port-forward", target, *(f":{p}" for p in ports), env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said = "".join(self.line() for _ in 2 * ports)
        self.local = {remote: int(local) for local, remote in re.findall(r"from 127.0.0.1:(\d+) -> (\S+)\nForwarding from \[::1\]:\1 ", said)}
        assert tuple(self.local) == ports, said

    def line(self) -> str:
        assert self.process.stdout
        return self.process.stdout.readline()

    def host(self, port: str = "8000") -> str:
        """The host name of the demo server that answers."""
        return self.laptop.ask("127.0.0.1", self.local[port], "udp" in port, seconds=SECONDS).host

    @contextlib.contextmanager
    def ends(self, server: socket.socket) -> Iterator[tuple[socket.socket, socket.socket]]:
        """Yields the client's and the program's socket of a new connection."""
        with self.laptop.connected("::1", self.local[str(server.getsockname()[1])], seconds=SECONDS) as client, server.accept()[0] as program:
            program.settimeout(SECONDS * SLOW)
            yield client, program

    def stop(self) -> str:
        """Returns what it has said since the last line."""
        self.process.terminate()
        said = self.process.communicate()[0]
        assert self.process.returncode == 0, said
        return said


def listener(place: Place, address: str, port: int) -> socket.socket:
    with place.entered():
        server = socket.create_server((address, port), family=family(address))
    server.settimeout(SECONDS * SLOW)
    return server


def rest(s: socket.socket) -> bytes:
    return b"".join(iter(lambda: s.recv(1 << 16), b""))


def send_and_end(sender: socket.socket, receiver: socket.socket) -> None:
    """Checks that a megabyte and its end arrive."""
    data = os.urandom(1 << 20)
    with ThreadPoolExecutor(1) as pool:
        received = pool.submit(rest, receiver)
        sender.sendall(data)
        sender.shutdown(socket.SHUT_WR)
        assert received.result() == data
