# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules of other programs are read outside the daemon's process."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, MESHD, ROOT


def test_the_daemon_has_no_libnftables() -> None:
    libraries = subprocess.run(["ldd", MESHD], capture_output=True, text=True, check=True).stdout
    assert "libnftnl" in libraries and "libnftables" not in libraries


@pytest.mark.parametrize("status", [0, 134])
def test_the_manual_saves_only_a_whole_listing(tmp_path: Path, status: int) -> None:
    command = re.findall(r"(?m)^.*nft list ruleset.*>/etc/nftables.conf$", Path(f"{ROOT}/docs/operations/firewall.md").read_text(encoding="utf-8"))[0]
    saved = tmp_path / "nftables.conf"
    saved.write_text("as it was\n")
    own = 'table inet mine {\n\tcomment "a\\tb"\n}\n'
    nft = f"nft() {{ printf %s 'table ip mesh_lb {{\n\tchain c {{\n\t}}\n}}\n{own}'; return {status}; }}\n"
    assert subprocess.run(["sh", "-c", nft + command.replace("/etc/nftables.conf", str(saved))], check=False).returncode == status
    assert saved.read_text() == ("as it was\n" if status else "flush ruleset\n" + own)


@pytest.mark.long
def test_doctor_says_why_it_has_no_rules(fresh_lab: Any, tmp_path: Path) -> None:
    nft = tmp_path / "nft"
    real = f'exec {shutil.which("nft")} "$@"'
    nft.write_text(f"#!/bin/sh\n{real}\n")
    nft.chmod(0o755)
    lab = fresh_lab(nodes=1, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    lab.create("--name", "web", IMAGE)
    lab.node_exec(1, "nft", "table ip wall { chain out { type filter hook forward priority 0; tcp dport 443 drop; }; }")
    for script, why in [("ulimit -c 0; kill -SEGV $$", "nft crashed"), ("exec cat /dev/zero", "more than 32 MiB"),
                        ("echo no memory >&2; exit 1", "nft failed: no memory"), (real, "")]:
        nft.write_text(f'#!/bin/sh\n[ "$1" = --terse ] || {real}\n{script}\n')
        found = [json.loads(line) for line in lab.meshctl(1, "doctor", "--format", "json", rc=1).stdout.splitlines()]
        said = [(f["Severity"], why in f["Text"]) for f in found if f["Check"] == "firewall"]
        assert said == ([("warning", True)] if why else []), found
        assert [f["Text"].split("drops it: ")[1] for f in found if f["Check"] == "way_out"] == ["the rule with the handle 2" if why else "tcp dport 443 drop"]
