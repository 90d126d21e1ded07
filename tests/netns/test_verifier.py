# SPDX-License-Identifier: GPL-2.0-or-later
"""A node whose programs the kernel's verifier refuses."""
import json
import subprocess
from pathlib import Path
from typing import Any

from meshlab import MESHD, SUPPORT, wait_for


def test_refused_programs_are_an_error(fresh_lab: Any, tmp_path: Path) -> None:
    lib, meshd = tmp_path / "bad.so", tmp_path / "meshd"
    subprocess.run(["gcc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", str(lib), f"{SUPPORT}/bad_program.c"], check=True)
    meshd.write_text(f'#!/bin/sh\nLD_PRELOAD={lib} exec {MESHD} "$@"\n')
    meshd.chmod(0o755)
    lab = fresh_lab(nodes=1, images=False, env={"MESHD": str(meshd)})
    wait_for(lambda: lab.driver(1).startswith("nft: "), 30, "n1 to fall back")
    assert "the verifier refuses" in lab.driver(1) and "R5 !read_ok" in lab.driver(1)
    found = [json.loads(line) for line in lab.meshctl(1, "doctor", "--format", "json", rc=1).stdout.splitlines()]
    assert [(f["Severity"], "R5 !read_ok" in f["Text"]) for f in found if f["Check"] == "driver"] == [("error", True)]
