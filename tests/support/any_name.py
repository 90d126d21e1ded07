# SPDX-License-Identifier: GPL-2.0-or-later
"""A name server on the lab's client, which gives every name one address, by default the client's."""
import sys

from meshlab import Lab

SCRIPT = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("0.0.0.0", 53))
print("up", flush=True)
while True:
    q, who = s.recvfrom(2000)
    end = q.index(b"\\0", 12) + 5
    record = bytes.fromhex("c00c 0001 0001 00000005 0004") + socket.inet_aton(sys.argv[1]) if q[end - 4:end - 2] == b"\\0\\1" else b""
    s.sendto(q[:2] + bytes.fromhex("8180 0001 00") + bytes([bool(record)]) + bytes(4) + q[12:end] + record, who)
"""


def serve_any_name(lab: Lab, addr: str = "") -> list[str]:
    """Starts the server, and returns the flags with which a service uses it."""
    server = lab.spawn(0, sys.executable, "-c", SCRIPT, addr or lab.client_addr, stdout=-1)
    assert server.stdout.readline() == "up\n"
    return ["--dns", lab.client_addr]
