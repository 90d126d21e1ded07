# SPDX-License-Identifier: GPL-2.0-or-later
"""The runner counts what has failed and ends at SIGTERM, and CI keeps a cell of every test."""
import itertools
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parent
sys.path.insert(0, str(TESTS / "support"))
import matrix  # noqa: E402
import run  # noqa: E402


@pytest.mark.parametrize("script, counts", [
    ("echo ok 1; echo 'not ok 2 # SKIP'", "1 passed, 0 failed, 1 skipped"),
    ("echo ok 1; echo not ok 2", "1 passed, 1 failed, 0 skipped"),
    ("echo ok 1; exit 3", "1 passed, 1 failed, 0 skipped"),
    ('echo ok 1; log=${ASAN_OPTIONS#*=}; echo "ERROR: of a child" >"${log%%:*}.7"', "1 passed, 1 failed, 0 skipped")])
def test_the_last_line_counts(script: str, counts: str, tmp_path: Path) -> None:
    program = tmp_path / "tests/unit/test_cron"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    p = subprocess.run([sys.executable, TESTS / "run.py", "--build", tmp_path, "-k", "/test_cron.c", "unit"], env={"PATH": "/bin"}, capture_output=True, text=True)
    assert (p.stdout.splitlines()[-1], p.returncode) == (counts, int(" 0 failed" not in counts))
    assert "test_cron" in (tmp_path / "profile.txt").read_text()


def test_the_parts_run_each_test_once_and_count_together(tmp_path: Path) -> None:
    file = tmp_path / "test_parts.py"
    file.write_text("""import os, pytest
@pytest.mark.scheduled
@pytest.mark.sanitized
def test_first(): assert os.environ["MESH_BUILD"].endswith("/san")
def test_rest(): pass
""")

    def part(name: str) -> subprocess.CompletedProcess[str]:
        options = ["--build", str(tmp_path), "--sanitized", "--part", name, "--totals", str(tmp_path / "totals"), "-k", str(file), "api"]
        return subprocess.run([sys.executable, TESTS / "run.py", *options], env={"PATH": "/bin"}, capture_output=True, text=True, timeout=120)

    first, rest = part("first"), part("rest")
    assert first.stdout.endswith("\n0 passed, 1 failed, 0 skipped\n") and "make check-rest" in first.stdout
    assert rest.stdout.endswith("\n2 passed, 1 failed, 0 skipped\n") and rest.returncode == 1


@pytest.mark.parametrize("cpus, memory_gb, workers", [(1, 0, 1), (2, 24, 4), (4, 24, 8), (8, 6, 6), (64, 256, 16)])
def test_the_workers_follow_the_cores(cpus: int, memory_gb: int, workers: int) -> None:
    assert run.workers_for(cpus, memory_gb) == workers


def test_a_hung_live_test_fails_and_the_next_one_runs(tmp_path: Path) -> None:
    file = tmp_path / "test_hung.py"
    file.write_text("import signal, pytest\ndef test_hung(): signal.pause()\n@pytest.mark.timeout(0)\ndef test_next(): pass\n")
    p = subprocess.run([sys.executable, TESTS / "run.py", "--build", tmp_path, "--hung", "1", "-k", file, "api"], env={"PATH": "/bin"},
                       capture_output=True, text=True, timeout=120)
    assert p.stdout.splitlines()[-1] == "1 passed, 1 failed, 0 skipped"


@pytest.mark.timeout(120)
def test_the_time_of_a_program_counts_only_after_the_live_rings() -> None:
    ended = [False, False, True]
    assert run.output_of(["/bin/sleep", "600"], {}, 0.01, lambda: ended.pop(0)) == (b"", "timeout")
    assert not ended


@pytest.mark.timeout(300)
@pytest.mark.parametrize("recipe", [None, "RUN", "NAME=value RUN; true", "for part in one two; do $(MAKE) part; done"])
def test_sigterm_ends_the_run_and_its_children(recipe: str | None, tmp_path: Path) -> None:
    program = tmp_path / "tests/unit/test_cron"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\nsetsid sleep 600 &\necho $$ $! >{tmp_path}/started\nwait\n")
    program.chmod(0o755)
    os.mkfifo(tmp_path / "started")
    argv = [sys.executable, str(TESTS / "run.py"), "--build", str(tmp_path), "-k", "/test_cron.c", "unit"]
    if recipe:
        (tmp_path / "Makefile").write_text(f"all:\n\t{recipe}\npart:\n\tRUN\n".replace("RUN", " ".join(argv)))
        argv = ["make", "-C", str(tmp_path)]
    with subprocess.Popen(argv, env={"PATH": "/bin"}, stdout=subprocess.PIPE) as p:
        pids = (tmp_path / "started").read_text().split()
        p.terminate()
        p.communicate()  # the output ends when the runner does
    assert p.returncode == -signal.SIGTERM and len(pids) == 2
    assert not [pid for pid in pids if os.path.exists(f"/proc/{pid}")]


def test_a_report_of_a_sanitized_daemon_is_a_failure(tmp_path: Path) -> None:
    file = tmp_path / "test_daemon.py"
    file.write_text("""import os, pytest
def test_ordinary(): pass
@pytest.mark.sanitized
def test_marked():
    if os.environ["MESH_BUILD"].endswith("/san"):
        open(os.environ["ASAN_OPTIONS"].split(":")[0].removeprefix("log_path=") + ".7", "w").write("ERROR: of a daemon")
""")
    p = subprocess.run([sys.executable, TESTS / "run.py", "--build", tmp_path, "--sanitized", "-k", file, "api"], env={"PATH": "/bin"},
                       capture_output=True, text=True, timeout=120)
    assert p.stdout.splitlines()[-1] == "3 passed, 1 failed, 0 skipped"


@pytest.mark.parametrize("test, client", [("test_a", "docker"), ("test_d", "meshctl")])
def test_both_drivers_and_one_client_stay(test: str, client: str) -> None:
    cells = [{"lab": plane, "cli": cli} for plane, cli in itertools.product(["ebpf", "nft", "mixed"], ["docker", "meshctl"])]
    assert [c for c in cells if not matrix.is_redundant(test, c, cells)] == [{"lab": "ebpf", "cli": client}, {"lab": "nft", "cli": client}]
    assert not any(matrix.is_redundant(test, only, [only]) for only in cells)
