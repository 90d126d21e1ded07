# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends a run of tests at SIGTERM, with all its processes and labs.

The run executes this file in its own place. That ends its threads, which would start more tests, and keeps its children."""
import contextlib
import ctypes
import glob
import os
import select
import shutil
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path

GRACE = 20  # the seconds that fixtures get to clean up
PR_SET_CHILD_SUBREAPER = 36


def temporary_prefix() -> str:
    """Temporary folders with this prefix go with a terminated run."""
    return f"mesh-run{os.getpid()}-"


def processes() -> dict[int, tuple[str, int]]:
    """The name and the parent of each process that has not ended."""
    found = {}
    for path in glob.glob("/proc/[0-9]*/stat"):
        with contextlib.suppress(OSError):
            head, _, tail = Path(path).read_text(errors="replace").rpartition(") ")
            pid, _, name = head.partition(" (")
            if tail and tail[0] != "Z":
                found[int(pid)] = name, int(tail.split()[1])
    return found


def descendants() -> set[int]:
    table, found = processes(), {os.getpid()}
    while more := {pid for pid, (_, parent) in table.items() if parent in found} - found:
        found |= more
    return found - {os.getpid()}


def callers() -> list[int]:
    """The ancestors of this process, up to the outermost make."""
    table, chain = processes(), [os.getppid()]
    while chain[-1] in table:
        chain.append(table[chain[-1]][1])
    while chain and table.get(chain[-1], ("", 0))[0] not in ("make", "gmake"):
        chain.pop()
    return chain


def follow_make() -> None:
    """A terminated make signals only the shell of its recipe, which does not pass that on. So the end of a caller counts as SIGTERM."""
    def watch(pidfds: list[int]) -> None:
        select.select(pidfds, [], [])
        os.kill(os.getpid(), signal.SIGTERM)

    with contextlib.suppress(OSError):  # an emulator may lack pidfd_open
        threading.Thread(target=watch, args=([os.pidfd_open(pid) for pid in callers()],), daemon=True).start()


def on_sigterm(build: str) -> None:
    """Python calls a handler only in the main thread, and not if the signal comes just before that waits for a lock. So a thread reads the signals."""
    def watch() -> None:
        while os.read(signals, 1)[0] != signal.SIGTERM:
            pass
        ctypes.CDLL(None).signal(signal.SIGTERM, ctypes.c_void_p(signal.SIG_IGN))
        os.execve(sys.executable, [sys.executable, "-B", __file__], {**os.environ, "MESH_BUILD": os.path.abspath(build)})

    signals, wakeup = os.pipe()
    os.set_blocking(wakeup, False)
    signal.set_wakeup_fd(wakeup)
    signal.signal(signal.SIGTERM, lambda *_: None)
    threading.Thread(target=watch, daemon=True).start()
    if "MAKELEVEL" in os.environ:
        follow_make()


def send(pids: set[int], how: int) -> None:
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, how)


def end_descendants() -> None:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # a process stays a descendant when its parent ends
    asked, end = descendants(), time.monotonic() + GRACE
    send(asked, signal.SIGTERM)
    while asked & descendants() and time.monotonic() < end:
        time.sleep(0.1)
    while (left := descendants()) and time.monotonic() < end + GRACE:
        send(left, signal.SIGKILL)
        time.sleep(0.1)
    with contextlib.suppress(ChildProcessError):  # the lab of a zombie would not count as left behind
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def main() -> None:
    end_descendants()
    import machines  # it reads MESH_BUILD, which only this program is sure to have
    import meshlab
    if os.geteuid() == 0 and os.path.exists(meshlab.MESHCTL):
        machines.sweep_dead()
    for folder in Path(tempfile.gettempdir()).glob(temporary_prefix() + "*"):
        shutil.rmtree(folder, ignore_errors=True)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.kill(os.getpid(), signal.SIGTERM)


if __name__ == "__main__":
    main()
