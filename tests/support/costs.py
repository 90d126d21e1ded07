# SPDX-License-Identifier: GPL-2.0-or-later
"""What tests cost: seconds on the clock and seconds of CPU."""
import collections
import ctypes
import os
import platform
import struct
from dataclasses import dataclass

PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}
PERF_TYPE_SOFTWARE, PERF_COUNT_SW_TASK_CLOCK, PERF_ATTR_SIZE_VER0, INHERIT, PERF_FLAG_FD_CLOEXEC = 1, 1, 64, 2, 8


class CpuClock:
    """The CPU time of this thread and of all that it starts from now on. getrusage would miss the daemons, which leave their parent."""

    def __init__(self) -> None:
        attr = struct.pack("IIQ24xQ16x", PERF_TYPE_SOFTWARE, PERF_ATTR_SIZE_VER0, PERF_COUNT_SW_TASK_CLOCK, INHERIT)
        call = PERF_EVENT_OPEN.get(platform.machine())
        self.fd: int = ctypes.CDLL(None).syscall(call, attr, 0, -1, -1, ctypes.c_ulong(PERF_FLAG_FD_CLOEXEC)) if call else -1

    def seconds(self) -> float:
        """0 where the kernel does not count."""
        return int(struct.unpack("Q", os.read(self.fd, 8))[0]) / 1e9 if self.fd >= 0 else 0

    def close(self) -> None:
        if self.fd >= 0:
            os.close(self.fd)


@dataclass
class Cost:
    """start: seconds since the run began. A test's cost includes the fixtures that it was the first to need."""
    name: str
    start: float
    wall: float
    cpu: float
    worker: str = "-"

    def __str__(self) -> str:
        return f"{self.wall:7.1f} {self.cpu:7.1f} {self.start:7.0f} {self.worker:>6}  {self.name}"


def profile(costs: list[Cost]) -> str:
    """A table of files and programs, then one of the tests in Python. The longest are first."""
    by_file = collections.defaultdict(list)
    for cost in costs:
        by_file[cost.name.split("::")[0]].append(cost)
    files = [Cost(name, min(c.start for c in of), sum(c.wall for c in of), sum(c.cpu for c in of), of[0].worker) for name, of in by_file.items()]
    return "\n".join(f"   wall     cpu   start worker  {title}\n" + "".join(f"{c}\n" for c in sorted(rows, key=lambda c: -c.wall))
                     for title, rows in (("file", files), ("test", [c for c in costs if "::" in c.name])))
