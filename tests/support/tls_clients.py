# SPDX-License-Identifier: GPL-2.0-or-later
"""Many connections of one user to port 2376 of a lab's first node."""
import asyncio
import resource
import socket
import ssl

from meshlab import Lab
from nshttp import entered

SECONDS = 60


def request(path: str) -> bytes:
    return f"GET {path} HTTP/1.1\r\nHost: n1\r\n\r\n".encode()


class TlsClients:
    def __init__(self, lab: Lab):
        folder = f"{lab.config}/many"
        lab.meshctl(1, "user", "add", "--read-only", "-o", folder, "many")
        self.netns, self.host = lab.netns(0), lab.addr(1)
        self.env = dict(lab.env, DOCKER_HOST=f"tcp://{self.host}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=folder)
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.load_verify_locations(f"{folder}/ca.pem")
        self.context.load_cert_chain(f"{folder}/cert.pem", f"{folder}/key.pem")
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 8192)), hard))

    def connect(self) -> socket.socket:
        with entered(self.netns):
            plain = socket.create_connection((self.host, 2376), SECONDS)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return plain

    def get(self, path: str) -> ssl.SSLSocket:
        """Returns the open connection once its answer has begun with 200."""
        connection = self.context.wrap_socket(self.connect(), server_hostname=self.host)
        connection.sendall(request(path))
        answer = connection.recv(4096)
        assert b" 200 " in answer, answer
        return connection

    def burst(self, n: int) -> list[int]:
        """The statuses of n connections that are open at once; 0 stands for one that was cut off."""
        writers = []

        async def one() -> int:
            try:
                reader, writer = await asyncio.open_connection(self.host, 2376, ssl=self.context)
                writers.append(writer)
                writer.write(request("/_ping"))
                return int((await asyncio.wait_for(reader.readline(), SECONDS)).split()[1])
            except (OSError, IndexError):
                return 0

        async def at_once() -> list[int]:
            statuses = await asyncio.gather(*(one() for _ in range(n)))
            for writer in writers:
                writer.transport.abort()
            return list(statuses)

        with entered(self.netns):
            return asyncio.run(at_once())
