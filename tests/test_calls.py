# SPDX-License-Identifier: GPL-2.0-or-later
"""tests/calls.py on small objects, of which each calls one function."""
import subprocess
import sys
from pathlib import Path

SOURCES = {"control/t.c": ("t", "uv_queue_work"), "control/blocking/t.c": ("w", "thread_start"),
           "a/x.c": ("x", "y"), "a/sub/y.c": ("y", "z"), "b/z.c": ("z", "x")}
SOURCES |= {name: ("start", "popen") for name in ("dataplane/p.c", "base/os/spawn.c", "cli/p.c")}


def check(top: Path, *programs: str) -> subprocess.CompletedProcess[str]:
    for name, (caller, called) in SOURCES.items():
        source = top / name
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text(f"void {called}(void); void {caller}(void) {{ {called}(); }}\n")
        subprocess.run(["gcc", "-c", source, "-o", source.with_suffix(".o")], check=True)
    return subprocess.run([sys.executable, Path(__file__).with_name("calls.py"), top, *programs], capture_output=True, text=True)


def test_a_circle_fails_and_its_calls_are_named(tmp_path: Path) -> None:
    r = check(tmp_path, "a/x.c a/sub/y.c b/z.c")
    assert r.returncode == 1
    assert sorted(r.stdout.splitlines()[1:]) == ["  a -> a/sub: x.c: y", "  a/sub -> b: y.c: z", "  b -> a: z.c: x"]


def test_only_its_owner_starts_a_program_of_the_daemon(tmp_path: Path) -> None:
    r = check(tmp_path, "dataplane/p.c base/os/spawn.c", "cli/p.c")
    assert (r.returncode, r.stdout) == (1, "dataplane/p.c may not call popen: use child_run (control/process/child_uv.h)\n")


def test_only_its_owner_starts_a_thread(tmp_path: Path) -> None:
    r = check(tmp_path, "control/t.c control/blocking/t.c")
    assert (r.returncode, r.stdout) == (1, "control/t.c may not call uv_queue_work: use work_start (control/blocking/work_uv.h)\n")


def test_a_name_in_another_program_is_not_called(tmp_path: Path) -> None:
    r = check(tmp_path, "a/x.c a/sub/y.c", "a/sub/y.c b/z.c")
    assert (r.returncode, r.stdout) == (0, "calls between folders: ok (2 arrows)\n")
