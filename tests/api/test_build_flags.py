# SPDX-License-Identifier: GPL-2.0-or-later
"""A packager builds with a compiler and flags of their own, and without root."""
import filecmp
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from meshlab import ROOT

FLAGS = {"CC": "other-cc", "CFLAGS": "-O1", "CPPFLAGS": "-D_FORTIFY_SOURCE=3", "LDFLAGS": "-Wl,--build-id=sha1"}


def commands(build: Path, *args: str, **env: str) -> list[list[str]]:
    printed = subprocess.check_output(["make", "-n", f"B={build}", *args], cwd=ROOT, env={"PATH": os.environ["PATH"], **env}, text=True)
    return [line.split() for line in printed.splitlines() if " -o " in line]


@pytest.mark.parametrize("given_by", ["environment", "arguments"])
def test_each_command_has_the_callers_flags_and_meshds_own(given_by: str, tmp_path: Path) -> None:
    if given_by == "environment":
        run = commands(tmp_path, **FLAGS)
    else:
        run = commands(tmp_path, *(f"{name}={value}" for name, value in FLAGS.items()))

    compiles = [set(words) for words in run if "-c" in words and "bpf" not in words]
    links = [set(words) for words in run if "-c" not in words]
    assert compiles and len(links) == 4
    for words in compiles:
        assert {"other-cc", "-O1", "-D_FORTIFY_SOURCE=3", "-fPIE", "-D_GNU_SOURCE"} <= words
        assert not {"-O2", "-D_FORTIFY_SOURCE=2"} & words
    for words in links:
        assert {"other-cc", "-O1", "-Wl,--build-id=sha1", "-pthread", "-Wl,-z,relro,-z,now,-z,noexecstack"} <= words
        assert {"-pie", "-static-pie"} & words


@pytest.mark.parametrize("argument, errors", [("all", False), ("WERROR=1", True), ("quick", True)])
def test_warnings_are_errors_only_for_developers(argument: str, errors: bool, tmp_path: Path) -> None:
    assert {"-Werror" in words for words in commands(tmp_path, argument) if "-c" in words} == {errors}


def test_any_user_builds_the_same_image() -> None:
    if os.geteuid() != 0:
        pytest.skip("probed for root: not root")

    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(f"{ROOT}/tests/images", f"{folder}/source")
        os.chmod(folder, 0o777)
        for user in 0, 65534:
            subprocess.run(["source/build.sh", f"{folder}/{user}.tar"], cwd=folder, user=user, group=user, env={"PATH": "/usr/bin:/bin", "HOME": folder}, check=True)
        assert filecmp.cmp(f"{folder}/0.tar", f"{folder}/65534.tar", shallow=False)
