# SPDX-License-Identifier: GPL-2.0-or-later
"""The version of the docker client in PATH. Debian 12 has 20.10 and Debian 13 has 26.1; with 28 no test is skipped."""
import functools
import re
import shutil
import subprocess

import pytest


@functools.cache
def client_version() -> int:
    """The major version, or 0 without a client."""
    if not shutil.which("docker"):
        return 0
    said = subprocess.run(["docker", "--version"], capture_output=True, text=True, check=True).stdout
    found = re.match(r"Docker version (\d+)\.", said)
    assert found, f"docker --version printed {said!r}"
    return int(found[1])


def needs_client(major: int) -> pytest.MarkDecorator:
    """Marks a test, or a row of its parameters, that is skipped with an older client."""
    return pytest.mark.skipif(client_version() < major, reason=f"probed for the docker client {major} or later: found {client_version() or 'none'}")


def aliases_shown(given: list[str], container_id: str) -> list[str]:
    """The Aliases of an endpoint in this client's inspect: before API 1.45 the short id is one of them."""
    return given if client_version() >= 26 else [*given, container_id[:12]]
