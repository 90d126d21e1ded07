# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads every frame of a link, as a router on the Internet could.

    tap = Tap(router, "to-n2", b"password")
    ...
    assert not tap.read().marked
"""
import socket
import struct
import threading
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from machines import Place

ETH_P_ALL, SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 3, 33, 263, 6
TUNNEL_PORT, WIREGUARD_PORT = 4789, 4790


def port_of(frame: bytes) -> int:
    """Returns the destination port of TCP or UDP, or 0."""
    if frame[12:14] == b"\x08\x00" and len(frame) >= 38 and frame[23] in (6, 17) and not int.from_bytes(frame[20:22], "big") & 0x1fff:
        return int.from_bytes(frame[36:38], "big")
    if frame[12:14] == b"\x86\xdd" and len(frame) >= 58 and frame[20] in (6, 17):
        return int.from_bytes(frame[56:58], "big")
    return 0


@dataclass
class Seen:
    """Both count frames by their destination port: all, and those with the marker."""
    frames: Counter[int] = field(default_factory=Counter)
    marked: Counter[int] = field(default_factory=Counter)


class Tap:
    def __init__(self, place: Place, link: str, marker: bytes, wanted: Callable[[bytes], bool] = lambda frame: True) -> None:
        """It counts only the frames that are wanted."""
        self.marker, self.wanted = marker, wanted
        self.seen, self.lock = Seen(), threading.Lock()
        self.socket = place.socket(socket.AF_PACKET, socket.SOCK_RAW)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
        self.socket.setblocking(False)
        with place.entered():
            self.socket.bind((link, ETH_P_ALL))
        place.network.watch({self.socket: self.take})

    def take(self) -> None:
        with self.lock, suppress(BlockingIOError):
            while True:
                frame = self.socket.recv(1 << 17)
                if not self.wanted(frame):
                    continue
                self.seen.frames[port_of(frame)] += 1
                if self.marker in frame:
                    self.seen.marked[port_of(frame)] += 1

    def read(self) -> Seen:
        """Returns what has passed since the last call."""
        self.take()
        _, missed = struct.unpack("II", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        assert not missed, f"the tap has missed {missed} frames"
        with self.lock:
            seen, self.seen = self.seen, Seen()
        return seen
