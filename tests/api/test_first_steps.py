# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages of `make demo` on a fresh machine. Scripts stand in for apt-get and dpkg-query."""
import os
import subprocess
from pathlib import Path

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
APT = """#!/bin/sh
echo "$*" >>"$LOG"
[ "$1" = install ] || { : >"$LOG.lists"; exit 0; }
[ -e "$LOG.lists" ] || { echo "E: Unable to locate package git"; exit 100; }
for link in ${ENABLES:-}; do mkdir -p "$SYSTEMD_UNITS/${link%/*}"; : >"$SYSTEMD_UNITS/$link"; done
echo "Need to get 9 MB of archives."; echo "Unpacking a"; echo "Unpacking b"; echo "Setting up a"; exit "${FAILS:-0}"
"""


def deps(tmp_path, *args, **env):
    for name, text in (("apt-get", APT), ("dpkg-query", "#!/bin/sh\nexit 1\n"), ("systemctl", "#!/bin/sh\nexit 1\n"), ("id", "#!/bin/sh\necho 0\n")):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    env = dict(os.environ, PATH=f"{tmp_path}:{os.environ['PATH']}", LOG=str(tmp_path / "log"), POLICY_RC_D=str(tmp_path / "policy"),
               SYSTEMD_UNITS=str(tmp_path / "units"), **env)
    return subprocess.run([os.path.join(ROOT, "tests", "deps.sh"), *args], capture_output=True, text=True, env=env, timeout=60)


def test_demo_installs_what_it_needs_and_says_so(tmp_path):
    p = deps(tmp_path, "demo")
    said = p.stdout.splitlines()
    assert p.returncode == 0 and said[0].startswith("installing ") and " clang-22 " in said[0]
    assert said[1:] == ["  reading Debian's lists of packages, then again", "  Need to get 9 MB of archives.", "  unpacking", "  setting up"]
    asked = (tmp_path / "log").read_text()
    assert "crun" in asked and "curl" in asked and "libcmocka" not in asked and "docker-registry" not in asked
    assert not (tmp_path / "policy").exists()
    (tmp_path / "log").unlink()
    assert deps(tmp_path).returncode == 0 and "libcmocka" in (tmp_path / "log").read_text()
    assert deps(tmp_path, FAILS="1").returncode == 1


@pytest.mark.parametrize("args, status", [([], 0), (["demo"], 0), (["only", "postgresql"], 0), ([], 1)])
def test_only_the_owners_servers_stay_enabled(args: list[str], status: int, tmp_path: Path) -> None:
    owners = tmp_path / "units/multi-user.target.wants/nginx.service"
    owners.parent.mkdir(parents=True)
    owners.touch()

    p = deps(tmp_path, *args, ENABLES="multi-user.target.wants/docker-registry.service sockets.target.wants/ssh.socket", FAILS=str(status))
    assert p.returncode == status and "systemctl enable ssh.socket" in p.stdout
    assert list(tmp_path.glob("units/*/*")) == [owners]


def test_make_reads_its_file_without_a_compiler():
    env = {k: v for k, v in os.environ.items() if not k.startswith("MAKE")}  # of the make that runs the tests
    p = subprocess.run(["make", "-s", "CC=no-such-compiler", "help"], cwd=ROOT, env=env, capture_output=True, text=True, timeout=60)
    assert p.returncode == 0 and p.stderr == ""
