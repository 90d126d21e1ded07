# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `meshctl capture`, and reads what it has written."""
import os
import signal
import struct
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from machines import Place
from meshlab import MESHCTL, wait_for


@dataclass
class Interface:
    name: str
    packets: list[bytes] = field(default_factory=list)
    delivered: int | None = None  # by the last block of statistics
    dropped: int | None = None


def options(data: bytes) -> dict[int, bytes]:
    found = {}
    while data:
        code, size = struct.unpack_from("<HH", data)
        found[code] = data[4:4 + size]
        data = data[4 + size + -size % 4:]
    return found


def interfaces(data: bytes) -> list[Interface]:
    """Raises an error unless the data consist of whole blocks."""
    found: list[Interface] = []
    at = 0
    while at < len(data):
        kind, length = struct.unpack_from("<II", data, at)
        assert data[at + length - 4:at + length] == data[at + 4:at + 8]
        body = data[at + 8:at + length - 4]
        number = int.from_bytes(body[:4], "little")
        if kind == 1:
            found.append(Interface(options(body[8:])[2].decode()))
        elif kind == 5:
            found[number].dropped, found[number].delivered = (int.from_bytes(options(body[12:])[code], "little") for code in (5, 8))
        elif kind == 6:
            found[number].packets.append(body[20:20 + int.from_bytes(body[12:16], "little")])
        at += length
    return found


def packet_sockets(place: Place) -> int:
    with place.entered():
        return len(Path("/proc/thread-self/net/packet").read_text().splitlines()) - 1


class Capture:
    """It has a process group of its own, as in a shell."""

    def __init__(self, laptop: Place, env: Mapping[str, str], folder: Path, *args: str, **popen: Any):
        self.log = folder / f"said-{len(os.listdir(folder))}"
        with open(self.log, "w") as log:
            self.process = laptop.spawn(MESHCTL, "capture", *args, env=env, stdin=subprocess.DEVNULL, stderr=log, preexec_fn=os.setpgrp, **popen)

    def wait_says(self, text: str, times: int = 1, seconds: float = 20) -> "Capture":
        def says() -> bool:
            assert self.log.read_text().count(text) >= times, self.log.read_text()
            return True

        wait_for(says, seconds, f"the capture to say {text!r}")
        return self

    def interrupt(self) -> None:
        os.killpg(self.process.pid, signal.SIGINT)

    def wait(self, rc: int = 0) -> str:
        assert self.process.wait(30) == rc, self.log.read_text()
        return self.log.read_text()

    def stop(self, rc: int = 0) -> str:
        self.interrupt()
        return self.wait(rc)
