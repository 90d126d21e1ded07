# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the pages about the example application, Compose, secrets and health checks as they are printed.

Only the name of the application's lab is replaced, so that the test does not remove a reader's lab."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from console import page, type_in
from meshlab import BUILD, MESHCTL, ROOT, Lab


def test_the_guide_shows_the_stack_file_of_the_example() -> None:
    assert f"```yaml\n{page('examples/guestbook/stack.yml')}```" in page("guides/application.md")


def run_with_guestbook(text: str, name: str, tmp_path: Path) -> None:
    """name is that of the page's lab, and of its folder in /tmp."""
    packages = page("guides/application.md").split("\napt install ")[1].splitlines()[0].split()
    if subprocess.run(["dpkg", "-s", *packages], capture_output=True).returncode:
        pytest.skip(f"probed for the packages {' '.join(packages)}: tests/deps.sh long installs them")
    (tmp_path / "build").symlink_to(BUILD)
    (tmp_path / "docs").symlink_to(Path(ROOT, "docs"))
    try:
        assert type_in(text, tmp_path, timeout=300) > 25
    finally:
        subprocess.run([MESHCTL, "lab", "down", "--name", name], capture_output=True)
        shutil.rmtree(f"/tmp/{name}", ignore_errors=True)


@pytest.mark.long
def test_the_application_runs(machine: None, tmp_path: Path) -> None:
    name = f"t{os.getpid()}book"
    run_with_guestbook(page("guides/application.md", book=name), name, tmp_path)


@pytest.mark.long
def test_coming_from_compose(machine: None, tmp_path: Path) -> None:
    """The commands of the table run too, in its order."""
    name = f"t{os.getpid()}eve"
    text = page("start/from-compose.md", evening=name)
    text = re.sub(r"^\| `.*? \| [a-z, ]*`(meshctl [^`]+)`.*$", r"```console\n$ \1\n```", text, flags=re.M)
    assert "$ meshctl volume rm" in text
    run_with_guestbook(text, name, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("guide", ["secrets", "health-checks"])
def test_a_guide_runs(lab: Lab, tmp_path: Path, guide: str) -> None:
    env = {**os.environ, "PATH": f"{BUILD}:{os.environ['PATH']}", "MESH_HOST": f"unix://{lab.sock(1)}"}
    assert type_in(page(f"guides/{guide}.md"), tmp_path, env) > 3
