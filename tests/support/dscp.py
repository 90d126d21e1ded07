# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks DSCP and ECN of tunnel packets on the wire."""
import os
import socket
import time
from collections.abc import Iterable

from machines import Place
from meshlab import SLOW

ETH_P_ALL, CE, SO_RCVBUFFORCE = 3, 3, 33
SOME = (0, 1, 2, 3, 0x04, 0xb8, 0xb9, 0xba, 0xff)


def tos_of(header: bytes) -> int:
    return (header[0] << 4 | header[1] >> 4) & 0xff if header[0] >> 4 == 6 else header[1]


def packet_with(wire: socket.socket, marker: bytes) -> bytes:
    """Probes arrive all the time, so the socket's timeout does not end the wait."""
    end = time.monotonic() + 5 * SLOW
    while not (packet := wire.recv(2000)).endswith(marker):
        assert time.monotonic() < end, "the datagram was answered, but not seen on this link"
    return packet


def assert_outer_tos(sender: Place, address: str, port: int, watcher: Place, link: str = "eth0", values: Iterable[int] = SOME) -> None:
    """Sends a datagram with each value to the demo server. It must come in by the watcher's link in a tunnel, and be answered."""
    six = ":" in address
    sender.wait_answer(address, port, udp=True)
    with watcher.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as wire, sender.connected(address, port, udp=True) as s:
        wire.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)  # an image may be copied over the link meanwhile
        wire.bind((link, ETH_P_ALL))
        wire.settimeout(5 * SLOW)
        for tos in values:
            marker = os.urandom(8).hex().encode()
            s.setsockopt(*((socket.IPPROTO_IPV6, socket.IPV6_TCLASS) if six else (socket.IPPROTO_IP, socket.IP_TOS)), tos)
            s.send(marker)
            s.recv(2000)
            packet = packet_with(wire, marker)
            inner = len(packet) - len(marker) - (48 if six else 28)
            assert inner >= 50, "not in a tunnel"
            assert (tos_of(packet), tos_of(packet[inner:])) == (tos - 1 if tos & CE == CE else tos, tos), (sender, address)
