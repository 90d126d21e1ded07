# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 6, secrecy: while the setting asks for encryption, no frame between nodes on a public link or through NAT has the marker."""
import threading
from collections import Counter
from collections.abc import Mapping
from ipaddress import ip_address, ip_network

from tap import Tap

from .violations import Violation

MARKER = "secret-k7Qm2"  # as in program.c
OUTSIDE_NETWORKS = ip_network("203.0.113.0/24"), ip_network("2001:db8:2::/64")
ADDRESSES_OF_ETHERTYPE = {b"\x08\x00": (slice(26, 30), slice(30, 34)), b"\x86\xdd": (slice(22, 38), slice(38, 54))}


def is_between_nodes(frame: bytes) -> bool:
    """What a node exchanges with a client or a server outside is in clear by nature. Every other frame counts."""
    addresses = [ip_address(frame[at]) for at in ADDRESSES_OF_ETHERTYPE.get(frame[12:14], ())]
    return not any(address in network for address in addresses for network in OUTSIDE_NETWORKS)


class Secrecy:
    """taps has one for each such link, by its name. The steps say when encryption is promised."""

    def __init__(self, taps: Mapping[str, Tap], promised: bool) -> None:
        self.taps, self.promised = taps, promised
        self.leaks: dict[str, Counter[int]] = {link: Counter() for link in taps}  # by the frames' destination port
        self.hidden = 0  # This many frames have passed without the marker while encryption was promised.
        self.readable = 0  # This many have had the marker while it was not.
        self.lock = threading.RLock()

    def read_taps(self) -> None:
        with self.lock:
            for link, tap in self.taps.items():
                seen = tap.read()
                if self.promised:
                    self.leaks[link] += seen.marked
                    self.hidden += seen.frames.total() - seen.marked.total()
                else:
                    self.readable += seen.marked.total()

    def promise(self, encrypted: bool) -> None:
        """It applies to the frames that pass from now on."""
        with self.lock:
            self.read_taps()
            self.promised = encrypted

    def violations(self) -> list[Violation]:
        """Returns those since the last call."""
        with self.lock:
            self.read_taps()
            leaks, self.leaks = self.leaks, {link: Counter() for link in self.taps}
        return [Violation("secrecy", f"the {link} has shown the marker: " + ", ".join(f"{n} frames to port {port}" for port, n in ports.most_common(3)))
                for link, ports in leaks.items() if ports]
