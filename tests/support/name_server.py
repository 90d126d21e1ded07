# SPDX-License-Identifier: GPL-2.0-or-later
"""A name server in a thread of the test, whose answers the test can change at any time."""
import socket
import struct
import time
from collections.abc import Sequence
from ipaddress import ip_address

from machines import Place, family

A, CNAME, MX, AAAA, SRV = 1, 5, 15, 28, 33
UDP_MAX = 512


def wire(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def question(name: str, kind: int = A) -> bytes:
    return struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + wire(name) + struct.pack(">HH", kind, 1)


def read_framed(s: socket.socket) -> bytes:
    size, = struct.unpack(">H", s.recv(2, socket.MSG_WAITALL))
    data = b""
    while len(data) < size and (more := s.recv(size - len(data))):
        data += more
    return data


def framed(message: bytes) -> bytes:
    return struct.pack(">H", len(message)) + message


def reply(place: Place, name: str, kind: int = A, tcp: bool = False) -> bytes:
    """Asks the resolver of a task."""
    with place.connected("127.0.0.11", 53, udp=not tcp, seconds=20) as s:
        s.sendall(framed(question(name, kind)) if tcp else question(name, kind))
        return read_framed(s) if tcp else s.recv(4096)


def ask(place: Place, name: str, kind: int = A, tcp: bool = False) -> int:
    """Returns the number of records in the resolver's answer."""
    return int.from_bytes(reply(place, name, kind, tcp)[6:8], "big")


class NameServer:
    def __init__(self, place: Place, address: str):
        self.addresses: dict[str, Sequence[str]] = {}
        self.aliases: dict[str, str] = {}
        self.answers: dict[str, Sequence[bytes]] = {}  # These records are added to the answers for a name.
        self.additional: dict[str, Sequence[bytes]] = {}
        self.asked: list[tuple[str, int]] = []
        self.clients: list[str] = []
        self.silent = False
        self.only: str | None = None  # It is silent for all other names.
        self.delay_s = 0.0
        self.ttl = 0
        self.udp, self.tcp = place.socket(family(address), socket.SOCK_DGRAM), place.socket(family(address))
        for s in self.udp, self.tcp:
            s.bind((address, 53))
        self.tcp.listen()
        place.network.watch({self.udp: self.on_datagram, self.tcp: self.on_connection})

    def record(self, owner: bytes, kind: int, data: bytes) -> bytes:
        return owner + struct.pack(">HHIH", kind, 1, self.ttl, len(data)) + data

    def answer(self, query: bytes, limit: int) -> bytes:
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        name, owner, kind, asked = ".".join(labels), b"\xc0\x0c", int.from_bytes(query[at + 1:at + 3], "big"), query[12:at + 5]

        self.asked.append((name, kind))
        records, additional = list(self.answers.get(name, [])), self.additional.get(name, [])
        while name in self.aliases:
            name = self.aliases[name]
            records.append(self.record(owner, CNAME, wire(name)))
            owner = wire(name)
        records += [self.record(owner, kind, ip_address(a).packed) for a in self.addresses.get(name, []) if kind == (AAAA if ":" in a else A)]

        flags = 0x8180 if name in self.addresses or name in self.answers else 0x8183
        if 12 + len(asked) + sum(map(len, records)) > limit:
            flags, records = flags | 0x200, []
        return query[:2] + struct.pack(">5H", flags, 1, len(records), 0, len(additional)) + asked + b"".join([*records, *additional])

    def on_datagram(self) -> None:
        query, client = self.udp.recvfrom(4096)
        self.clients.append(client[0])
        if not self.silent and (not self.only or query[12:].lower().startswith(wire(self.only))):
            time.sleep(self.delay_s)
            self.udp.sendto(self.answer(query, UDP_MAX), client)

    def on_connection(self) -> None:
        with self.tcp.accept()[0] as s:
            if s.recv(1, socket.MSG_PEEK):  # The resolver also connects only to see whether the machine is there.
                s.sendall(framed(self.answer(read_framed(s), 65535)))
