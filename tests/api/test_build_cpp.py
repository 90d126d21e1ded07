# SPDX-License-Identifier: GPL-2.0-or-later
"""buildah would give a Dockerfile.in to the C preprocessor. Docker builds it as it is."""
import shutil
from pathlib import Path

import pytest

from meshlab import IMAGE, Lab


@pytest.mark.skipif(not shutil.which("buildah"), reason="probed for buildah: not installed")
def test_a_dockerfile_in_loses_no_lines(lab: Lab, tmp_path: Path) -> None:
    def build(lines: str, rc: int) -> str:
        (tmp_path / "Dockerfile.in").write_text(f"FROM {IMAGE}\n# a comment\n{lines}\nENV LAST=1\n")
        return str(lab.meshctl(1, "build", "-q", "-t", "as-it-is", "-f", str(tmp_path / "Dockerfile.in"), str(tmp_path), rc=rc).stderr)

    assert "is not preprocessed" in build('#include "part.inc"', 1)
    (tmp_path / "part.inc").write_text("")
    build("ENV FILES=/tmp/*\nENV BETWEEN=1\nCOPY part.inc /\nENV LOGS=/var/*/log", 0)
    image = lab.meshctl(1, "image", "inspect", "as-it-is").stdout
    assert all(f'"{variable}"' in image for variable in ("FILES=/tmp/*", "BETWEEN=1", "LOGS=/var/*/log", "LAST=1"))
    lab.meshctl(1, "rmi", "as-it-is")
