# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the programs of a benchmark at machines and in tasks, and reads their CPU time."""
import os
import re
import subprocess
from pathlib import Path

from machines import Network, Place, Task
from meshlab import BUILD

CPU = max(os.sched_getaffinity(0))


def cgroup_procs(place: Place) -> str:
    """The file by which a process joins a task's cgroup. A machine has the benchmark's own."""
    process = Path(place.netns).parents[1] if isinstance(place, Task) else Path("/proc/self")
    group = re.findall(r"^0::(.*)", (process / "cgroup").read_text(), re.M)[0]
    root = "/sys/fs/cgroup" if os.path.exists("/sys/fs/cgroup/cgroup.procs") else "/sys/fs/cgroup/unified"
    return f"{root}{group}/cgroup.procs"


def launch(place: Place, *argv: str, output: int = subprocess.DEVNULL) -> "subprocess.Popen[str]":
    """Starts a program there, on the benchmark's CPU."""
    return place.spawn("sh", "-c", f'echo $$ >{cgroup_procs(place)} && exec taskset -c {CPU} "$@"', "sh", *argv, stdout=output, stderr=output)


def softirq_threads() -> list[int]:
    """The thread to which the kernel leaves packets when it has too many; a container does not see it."""
    return [int(pid) for pid in subprocess.run(["pgrep", "-x", f"ksoftirqd/{CPU}"], capture_output=True, text=True).stdout.split()]


class Worker:
    """A program of bench/ that answers each line with a number."""

    def __init__(self, network: Network, name: str, program: str, *arguments: object):
        self.name = name
        self.process = network.popen([f"{BUILD}/bench/{program}", *map(str, arguments)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def tell(self, line: str) -> None:
        assert self.process.stdin
        print(line, file=self.process.stdin, flush=True)

    def answer(self) -> int:
        assert self.process.stdout
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"{self.name}: the program has ended with {self.process.wait()}")
        return int(line)

    def ask(self, line: str) -> int:
        self.tell(line)
        return self.answer()
