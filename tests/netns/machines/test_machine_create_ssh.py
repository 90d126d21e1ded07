# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl machine create over ssh. The driver keeps a file for each machine of test_machine.py, and the test plays cloud-init."""
import json
import os
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test_machine import Machines

DRIVER = """#!/bin/sh
cd "$PROVIDER" || exit 3
request=$(cat)
field() { printf %s "$request" | jq -r "$@"; }
case $1 in
create)
    id=$(field .Name)
    [ -e "$id" ] || field '. + {ID: .Name, State: "running", User: "root", Address: ("10.0.0." + .Name[-1:])}' >"$id"
    cat "$id" ;;
list) cat ./* 2>/dev/null | jq -s '{Machines: ., Options: {}, Distribution: env.SYSTEM, Size: {CPUs: 1, MemoryBytes: 1, Architecture: $a}}' --arg a "$(uname -m)" ;;
remove) rm -f "$(field .ID)"; echo {} ;;
esac
"""
NEW_HOST_KEY = "rm /srv/host*; ssh-keygen -q -t ed25519 -N '' -f /srv/host"
# The lists are empty, and another apt has their lock at first.
BUSY_APT = """#!/bin/sh
case $* in
*update) if mkdir /srv/asked; then echo 'E: Could not get lock /var/lib/apt/lists/lock'; exit 100; fi; touch /srv/updated ;;
*) [ -e /srv/updated ] && exec /usr/bin/apt-get "$@" ;;
esac
"""


@pytest.fixture
def far(machine: None) -> Iterator[Any]:
    made = Machines(2)
    yield made
    made.down()


@pytest.mark.long
def test_machines_that_boot_slowly_and_change_addresses(far: Any, deb: str, tmp_path: Path) -> None:
    provider, home = tmp_path / "provider", Path(far.home, "a 100% home")
    provider.mkdir()
    (tmp_path / "mesh-machine-files").write_text(DRIVER)
    (tmp_path / "mesh-machine-files").chmod(0o755)
    env = {"HOME": str(home), "PATH": f"{tmp_path}:{os.environ['PATH']}", "PROVIDER": str(provider)}
    command = ["machine", "create", "-d", "files", "--package", deb]

    def replace_host_key(k: int, then: str = ":") -> None:
        far.node(k, f"{NEW_HOST_KEY}; {then}")
        os.unlink(f"{far.home}/known")

    def create_until(text: str, *names: str) -> None:
        """A machine gets its keys after it has refused a login, and its name at the end of cloud-init."""
        p, said = far.start(*command, *names, env=env), ""
        while text not in (line := p.stdout.readline()):
            said += line
            assert line, said + p.stderr.read()
            if "Permission denied" in line:
                name = line.split(":")[0]
                key = json.loads((provider / name).read_text())["PublicKey"]
                replace_host_key(int(name[-1]), f"cd /usr/local/bin; echo 'hostname {name}; exit 2' >cloud-init; echo {shlex.quote(BUSY_APT)} >apt-get; "
                                 f"chmod +x cloud-init apt-get; echo {key} >>/srv/keys")
        p.kill()
        p.communicate()

    def nodes(address: str) -> list[str]:
        return sorted(far("-H", f"ssh://root@{address}", "node", "ls", "--format={{.Hostname}} {{.Status}}", env=env).out.splitlines())

    assert "does not install on 99" in far(*command, "a1", rc=1, env={**env, "SYSTEM": "debian 99"}).err
    assert not list(provider.iterdir())

    create_until("installing", "a1", "a2")
    assert "MESH_HOST=ssh://root@10.0.0.1" in far(*command, "a1", "a2", env=env).out
    assert nodes("10.0.0.1") == ["a1 Ready", "a2 Ready"]
    assert len({json.loads(m.read_text())["PublicKey"] for m in provider.iterdir()}) == 2
    far("machine", "scp", str(provider / "a1"), "a2:/srv/copied", env=env)
    assert far("machine", "ssh", "a2", "cat /srv/copied", env=env).out == (provider / "a1").read_text()
    assert "already" in far("machine", "upgrade", "--all", "--package", deb, env=env).out

    # The next machine at an address has another host key. The same machine must not.
    far("machine", "rm", "-y", "a2", env=env)
    far.node(2, "systemctl stop meshd.service")
    create_until("b2: ready", "b2")
    replace_host_key(2)
    assert "another host key" in far(*command, "b2", rc=1, env=env).out

    far.node(1, "ip addr add 10.0.0.101/24 dev eth0")
    (provider / "a1").write_text((provider / "a1").read_text().replace("10.0.0.1", "10.0.0.101"))
    assert "a1 is now reached at root@10.0.0.101" in far("machine", "ls", env=env).err
    assert nodes("10.0.0.101") == ["a1 Ready", "b2 Ready"]

    far("machine", "rm", "-y", "--all", env=env)
    assert not list(provider.iterdir()) and not list(home.glob(".config/mesh/machines/*"))
