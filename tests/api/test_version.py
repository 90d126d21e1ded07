# SPDX-License-Identifier: GPL-2.0-or-later
"""The version names the source, and later sources sort after earlier ones."""
import os
import shutil
import subprocess
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "control/meshd/package/version.sh"


def test_versions_of_successive_builds_sort_upward(tmp_path: Path) -> None:
    def run(*argv: str) -> str:
        env = dict(os.environ, GIT_COMMITTER_DATE="2026-01-01T00:00:00Z")  # all commits in one second
        return subprocess.run(argv, cwd=tmp_path, env=env, check=True, capture_output=True, text=True).stdout.strip()

    def edit(text: str, time: int) -> str:
        (tmp_path / "Makefile").write_text(text)
        os.utime(tmp_path / "Makefile", (time, time))
        return run(str(SCRIPT))

    def commit() -> str:
        run("git", "add", "-A")
        run("git", "-c", "user.name=t", "-c", "user.email=t@localhost", "commit", "-q", "--allow-empty", "-m", "m")
        version = run(str(SCRIPT))
        assert version.endswith(".g" + run("git", "rev-parse", "HEAD")[:7])
        return version

    (tmp_path / "VERSION").write_text("0.2.0\n")
    os.utime(tmp_path / "VERSION", (0, 0))
    run("git", "init", "-q")
    versions = ["0.1.0", commit(), commit(), commit(), edit("a", 1_800_000_000), edit("b", 1_800_000_001)]
    shutil.rmtree(tmp_path / ".git")
    versions += [edit("c", 1_800_000_002), edit("d", 1_800_000_003)]
    for earlier, later in zip(versions, versions[1:]):
        run("dpkg", "--compare-versions", earlier, "lt", later)
    assert edit("e", 1_800_000_003) != versions[-1] == edit("d", 1_800_000_003)
