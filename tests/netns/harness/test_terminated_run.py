# SPDX-License-Identifier: GPL-2.0-or-later
"""A run of tests/run.py that gets SIGTERM leaves no lab, network or daemon. tests/test_runner.py has the cases without daemons."""
import glob
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from meshlab import BUILD, ROOT, wait_for

TESTS = """
import os, pathlib, signal
def test_first(fresh_lab, network):
    lab, node = fresh_lab(nodes=1, init=False, images=False, plane="nft"), network.machine("n1")
    node.start(driver="nft")
    pathlib.Path(__file__).with_name("made").write_text(f"{lab.name} {network.name} {lab.pid(1)} {node.daemon.pid}")
    if os.environ["KILLED"]:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    pathlib.Path(__file__).with_name("waits").touch()
    signal.pause()
def test_second():
    pathlib.Path(__file__).with_name("went on").touch()
"""


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize("killed", ["", "yes"], ids=["fixtures clean up", "pytest dies"])
def test_a_terminated_run_removes_its_labs(killed: str, tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(TESTS)
    (tmp_path / "build").mkdir()
    for name in os.listdir(BUILD):
        if name not in ("report.xml", "profile.txt"):
            (tmp_path / "build" / name).symlink_to(Path(BUILD, name))
    env = {"PATH": os.environ["PATH"], "MESH_TEST_SLOW": os.environ.get("MESH_TEST_SLOW", "1"), "KILLED": killed, "PYTHONPATH": f"{ROOT}/tests",
           "PYTEST_PLUGINS": "conftest", "PYTEST_ADDOPTS": "" if killed else "-n 1"}
    with subprocess.Popen([sys.executable, f"{ROOT}/tests/run.py", "--build", tmp_path / "build", "-k", tmp_path / "test_it.py", "api"], env=env) as run:
        try:
            wait_for(lambda: run.poll() is not None or (tmp_path / "waits").exists(), 60, "the test to wait")
        finally:
            run.terminate()
    assert run.returncode == -signal.SIGTERM and not (tmp_path / "went on").exists()
    lab, network, *pids = (tmp_path / "made").read_text().split()
    for pattern in f"/run/netns/mesh-{lab}-*", f"/*/mesh/{lab}", f"/var/lib/mesh/{lab}", f"/run/netns/{network}-*", f"/var/lib/mesh-machines-{network}":
        assert not glob.glob(pattern)
    wait_for(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids), 5, "the daemons to be reaped")
