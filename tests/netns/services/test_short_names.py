# SPDX-License-Identifier: GPL-2.0-or-later
"""In a stack, a short name means that stack's service."""
import json
from pathlib import Path

from meshlab import IMAGE, Lab


def test_a_split_stays_in_its_stack_beside_namesakes(lab: Lab, tmp_path: Path) -> None:
    for name in "web", "canary":
        lab.meshctl(1, "service", "create", "-d", "--name", name, "--replicas", "0", IMAGE)
    (tmp_path / "s.yml").write_text(json.dumps({"services": {
        "web": {"image": IMAGE, "stop_grace_period": "0s", "deploy": {"labels": {"mesh.split": "web=90,canary=10"}}},
        "canary": {"image": IMAGE, "deploy": {"replicas": 0}}}}))
    lab.meshctl(1, "stack", "deploy", "-d", "-c", str(tmp_path / "s.yml"), "s")
    lab.wait_running("s_web", 1)
    assert "90.0 % over 1 task" in lab.meshctl(1, "service", "split", "s_web").stdout
    assert "that name means s_canary" in lab.meshctl(1, "service", "split", "s_web=1", "canary=1", rc=1).stderr
