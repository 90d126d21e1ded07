# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the console blocks of a guide in a lab, and compares their output with the page's.

A YAML block that begins with a comment such as `# shop.yml` is saved under that name. curl runs on the lab's client."""
import re
import shlex
from collections.abc import Mapping
from pathlib import Path

from console import has_line, page, steps
from manual import BLOCK, blocks
from meshlab import MESHCTL, Lab, run, wait_for

# Nodes, addresses, dates, ages and sizes differ from run to run.
VARYING = re.compile(r"\bn\d\b|\d+(\.\d+){3}(:\d+)?|\d{4}-\d\d-\d\d \d\d:\d\d \w+|(\d+ \w+|[Ll]ess than a second|About a minute) ago|\b[\d.]+k?B\b")
# These change nothing, so they are repeated until the cluster has followed the command before them.
ONLY_LOOKS = re.compile(r"curl |rclone |meshctl (\w+ (ls|ps|logs|history)|exec \S+ (cat|wget|nslookup)|drops|why|lab client)\b")


def enter(lab: Lab, folder: Path, command: str, shown: list[str]) -> None:
    shell = f'cd {folder}; PATH={Path(MESHCTL).parent}:$PATH; curl() {{ {shlex.join(lab.prefix(0))} curl "$@"; }}; exec 2>&1; {command}'
    said = [""]

    def agrees() -> bool:
        p = run("bash", "-c", shell, env=lab.node(1).client_env(), rc=None, timeout=120)
        said[0] = f"ended with {p.returncode}\n{p.stdout}"
        return (p.returncode != 0) == command.endswith("# fails") and all(has_line(p.stdout, VARYING.sub("…", line)) for line in shown)

    try:
        assert wait_for(agrees, 30, command) if ONLY_LOOKS.match(command) else agrees()
    finally:
        print(f"$ {command}\n{said[0]}")


def run_guide(lab: Lab, folder: Path, guide: str, stand_ins: Mapping[str, str] | None = None) -> None:
    run_examples(lab, folder, page(f"guides/{guide}.md", tour=lab.name), stand_ins)


def run_examples(lab: Lab, folder: Path, text: str, stand_ins: Mapping[str, str] | None = None) -> None:
    """stand_ins replaces the words of the page for what a lab does not have."""
    assert blocks(text, "console")
    for old, new in (stand_ins or {}).items():
        assert old in text
        text = text.replace(old, new)
    for block in BLOCK.finditer(text):
        if name := re.match(r"# ([\w-]+\.yml)\n", block[2]):
            (folder / name[1]).write_text(block[2], encoding="utf-8")
        for command, shown in steps(block[0]):
            enter(lab, folder, command, shown)
