# SPDX-License-Identifier: GPL-2.0-or-later
"""A packager builds with a compiler and flags of their own, and without root."""
import filecmp
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from meshlab import CC, ROOT

FLAGS = {"CC": " ".join(["nice", *CC]), "CFLAGS": "-O1", "CPPFLAGS": "-D_FORTIFY_SOURCE=3", "LDFLAGS": "-Wl,--build-id=sha1"}


def commands(build: Path, *args: str, **env: str) -> list[list[str]]:
    printed = subprocess.check_output(["make", "-n", f"B={build}", *args], cwd=ROOT, env={"PATH": os.environ["PATH"], "CC": " ".join(CC), **env}, text=True)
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
        assert {"nice", "-O1", "-D_FORTIFY_SOURCE=3", "-fPIE", "-fhardened", "-D_GNU_SOURCE"} <= words
        assert "-O2" not in words
    for words in links:
        assert {"nice", "-O1", "-Wl,--build-id=sha1", "-pthread", "-Wl,-z,relro,-z,now,-z,noexecstack"} <= words
        assert {"-pie", "-static-pie"} & words


@pytest.mark.parametrize("argument, errors", [("all", False), ("WERROR=1", True), ("quick", True)])
def test_warnings_are_errors_only_for_developers(argument: str, errors: bool, tmp_path: Path) -> None:
    assert {"-Werror" in words for words in commands(tmp_path, argument) if "-c" in words} == {errors}


@pytest.mark.parametrize("target", ["all", "demo", "check", "deb", "deps"])
@pytest.mark.parametrize("defines", ["#define __GNUC__ 15", "#define __GNUC__ 4\n#define __clang_major__ 19", ""])
def test_an_older_compiler_stops_make_with_one_sentence(defines: str, target: str, tmp_path: Path) -> None:
    older = tmp_path / "cc"
    older.write_text(f"#!/bin/sh\necho '{defines}'\n")
    older.chmod(0o755)

    p = subprocess.run(["make", "-n", f"B={tmp_path}", f"CC={older}", target], cwd=ROOT, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
    assert p.returncode == 2 and p.stdout == ""
    assert len(p.stderr.splitlines()) == 1 and "needs GCC 16" in p.stderr


def test_the_demo_leaves_no_unoptimised_program_to_the_package(tmp_path: Path) -> None:
    def optimisations(target: str) -> set[str]:
        return {word for words in commands(tmp_path, target) if "bpf" not in words for word in words if word.startswith("-O")}

    assert optimisations("run-demo") == {"-Og"}

    programs = [tmp_path / name for name in ("meshd", "meshctl", "mesh-shim", "mesh-registry")]
    for program in programs:  # as the demo leaves them
        program.touch()
        os.utime(program, (1, 1))
    assert optimisations("all") == {"-O2"}
    assert {words[words.index("-o") + 1] for words in commands(tmp_path, "all") if "-c" not in words} == set(map(str, programs))

    (tmp_path / "libbase.a").touch()
    assert optimisations("run-demo") == {"-O2"}


def test_any_user_builds_the_same_image() -> None:
    if os.geteuid() != 0:
        pytest.skip("probed for root: not root")

    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(f"{ROOT}/tests/images", f"{folder}/source")
        os.chmod(folder, 0o777)
        for user in 0, 65534:
            env = {"PATH": "/usr/bin:/bin", "HOME": folder, "CC": str(shutil.which(CC[-1]))}
            subprocess.run(["source/build.sh", f"{folder}/{user}.tar"], cwd=folder, user=user, group=user, env=env, check=True)
        assert filecmp.cmp(f"{folder}/0.tar", f"{folder}/65534.tar", shallow=False)
