# SPDX-License-Identifier: GPL-2.0-or-later
"""The performance page, its charts, the full tables and the README have the figures of the stored results."""
import subprocess
import sys
from pathlib import Path


def test_pages_and_charts_are_what_the_results_generate() -> None:
    p = subprocess.run([sys.executable, "-B", Path(__file__).resolve().parents[1] / "bench/page/write.py", "--check"], capture_output=True, text=True)
    assert p.returncode == 0, p.stderr
