# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian package and the archive: built, installed, upgraded, removed and purged in a copy of this machine, without systemd.
With systemd: tests/vm/systemd.sh."""
import glob
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from firewalls import download_firewalls
from meshlab import BUILD, ROOT, SUPPORT


def run(*argv, **kw):
    p = subprocess.run([str(a) for a in argv], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, **kw)
    assert p.returncode == 0, f"{argv[0]} ended with {p.returncode}\n{p.stdout[-6000:]}"
    return p.stdout


@pytest.fixture(scope="module")
def built(deb):
    """The package of the release before, that of this one, and the archive."""
    run("make", "-s", "-o", "run-deb", "run-deb-before", "run-tarball", cwd=ROOT, env={k: v for k, v in os.environ.items() if not k.startswith("MAKE")})
    return f"{BUILD}/deb/before.deb", deb, glob.glob(f"{BUILD}/mesh-*.tar.gz")[0]


@pytest.fixture(scope="module")
def firewalls():
    return download_firewalls(f"{BUILD}/deb/firewalls")


def test_the_package_has_the_manual(deb: str, tmp_path: Path) -> None:
    """With the generated reference, and with every file that its pages link to."""
    run("dpkg-deb", "-x", deb, tmp_path)
    doc = tmp_path / "usr/share/doc/meshd"
    pages = {p: p.read_text(encoding="utf-8") for p in doc.rglob("*.md")}
    assert {doc / f"{name}.md" for name in ("README", "CHANGELOG", "start/tutorial", "start/from-swarm", "operations/security", "engine", "reference/drops")} <= set(pages)
    assert "## meshctl service create" in pages[doc / "reference.md"]
    assert not [(p.name, to) for p, text in pages.items() for to in re.findall(r"\]\((?!https?:)([^)#]+)", text) if not (p.parent / to).exists()]


def test_a_build_of_debian_12_needs_no_newer_glibc_than_ubuntu_22_04_has() -> None:
    """base/os/syscalls.c has the functions that came later."""
    if os.confstr("CS_GNU_LIBC_VERSION") != "glibc 2.36":
        pytest.skip("probed for glibc 2.36: this machine has another")
    symbols = run("objdump", "-T", *(f"{BUILD}/{program}" for program in ("meshd", "meshctl", "mesh-registry")))
    assert not re.findall(r"GLIBC_2\.36\W+(\w+)", symbols)


@pytest.mark.long
def test_lintian_finds_nothing(deb: str) -> None:
    run("lintian", "--allow-root", "--fail-on", "error,warning", deb)


def test_install_upgrade_remove_purge(built, firewalls):
    print(run(f"{SUPPORT}/package.sh", f"{ROOT}/tests/netns/upgrades/package_walk.sh", f"mpkg{os.getpid()}", *built, BUILD, firewalls))


@pytest.fixture
def git_url():
    """A repository of these files as they are. ROOT may be an archive, or belong to a user whose repositories git refuses."""
    path = f"{BUILD}/deb/meshd.git"  # below /, which the copy of this machine has
    git = ["git", "--git-dir", path, "--work-tree", ROOT, "-c", "user.name=tests", "-c", "user.email=tests@localhost"]
    shutil.rmtree(path, ignore_errors=True)
    run("git", "init", "-q", "--bare", "-b", "main", path)
    run(*git, "add", "-A")
    run(*git, "commit", "-q", "-m", "as it is")
    return f"file://{path}"


@pytest.mark.long
def test_a_git_url_is_installed_and_runs_the_demo(git_url):
    env = {k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))}
    out = run(f"{SUPPORT}/package.sh", f"{ROOT}/tests/netns/upgrades/git_walk.sh", git_url, BUILD, f"git{os.getpid()}", env=env)
    assert "The cluster is up. Try next:" in out and "/#enter=" in out, out
