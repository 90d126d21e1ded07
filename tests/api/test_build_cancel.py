# SPDX-License-Identifier: GPL-2.0-or-later
"""A build whose client goes, before and after the answer has begun. tests/unit/control/image has the other jobs."""
import os
import select
import shutil
import subprocess
from pathlib import Path

import pytest

from meshlab import IMAGE, Lab, wait_for


@pytest.mark.skipif(not shutil.which("buildah"), reason="probed for buildah: not installed")
@pytest.mark.parametrize("quiet", ["--quiet=false", "--quiet"])
def test_a_build_ends_with_its_client(lab: Lab, tmp_path: Path, quiet: str) -> None:
    step, images = f"sleep 600{os.getpid()}", Path(lab.state(1), "images")
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN {step}; true\n")
    client = subprocess.Popen(["docker", "-H", f"unix://{lab.sock(1)}", "build", quiet, "-t", "cancelled", str(tmp_path)],
                              env={**os.environ, "DOCKER_BUILDKIT": "0"})
    lab.processes.append(client)
    pid = wait_for(lambda: subprocess.run(["pgrep", "-xf", step], capture_output=True).stdout, 120, "the step to run")
    with open(os.pidfd_open(int(pid))) as ended:
        client.kill()
        assert select.select([ended], [], [], 30)[0]
    wait_for(lambda: not list(images.glob(".tmp-build-*")), 30, "the build to end")
    lab.docker(1, "image", "inspect", "cancelled", rc=1)
    assert f"{images}/.build/root/overlay/" not in Path(f"/proc/{lab.pid(1)}/mounts").read_text()
