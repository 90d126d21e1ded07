# SPDX-License-Identifier: GPL-2.0-or-later
"""buildah gives a Dockerfile.in to the C preprocessor, and ignores its errors."""
import shutil
from pathlib import Path

import pytest

from meshlab import IMAGE, Lab


@pytest.mark.skipif(not shutil.which("buildah"), reason="probed for buildah: not installed")
def test_a_build_fails_if_cpp_drops_the_end_of_the_dockerfile(lab: Lab, tmp_path: Path) -> None:
    def build(line: str, rc: int) -> str:
        (tmp_path / "Dockerfile.in").write_text(f"FROM {IMAGE}\n# a comment\n{line}\nENV LAST=1\n")
        return str(lab.meshctl(1, "build", "-q", "-t", "preprocessed", "-f", str(tmp_path / "Dockerfile.in"), str(tmp_path), rc=rc).stderr)

    assert "absent.inc: No such file" in build('#include "absent.inc"', 1)
    assert "unterminated comment" in build("ENV FILES=/tmp/*", 1)
    lab.meshctl(1, "image", "inspect", "preprocessed", rc=1)

    build("ENV FILES=/tmp", 0)
    assert "LAST=1" in lab.meshctl(1, "image", "inspect", "preprocessed").stdout
    lab.meshctl(1, "rmi", "preprocessed")
