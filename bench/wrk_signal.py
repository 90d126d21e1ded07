# SPDX-License-Identifier: GPL-2.0-or-later
"""wrk's own duration is whole seconds, so benchmarks end it with SIGINT."""
import re
import signal
from pathlib import Path


def catches_sigint(pid: int) -> bool:
    """A signal that comes before wrk sleeps does not shorten its sleep."""
    status = Path(f"/proc/{pid}/status").read_text()
    caught = int(re.findall(r"SigCgt:\t(\w+)", status)[0], 16)
    return status.startswith("Name:\twrk") and "State:\tS" in status and bool(caught >> (signal.SIGINT - 1) & 1)
