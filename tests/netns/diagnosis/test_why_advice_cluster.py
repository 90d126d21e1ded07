# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises when it cannot ask a cluster, on machines with sshd and a stand-in for systemd."""
import json
import shlex
import shutil
from collections.abc import Iterator
from typing import Any

import pytest
from advice import filled
from meshlab import MESHCTL, MESHD, wait_for
from test_machine import Machines

pytestmark = pytest.mark.long


@pytest.fixture
def far(machine: None) -> Iterator[Any]:
    if not shutil.which("sudo"):
        pytest.skip("probed for sudo: tests/deps.sh long installs it")
    made = Machines(2)
    try:
        for k in 1, 2:
            made.node(k, f"cp {MESHCTL} /usr/local/bin && ln -s {MESHD} /usr/local/bin && mkdir -p /etc/mesh && echo data-plane = nft >/etc/mesh/meshd.conf && "
                         f"echo 127.0.0.1 m{k} >>/etc/hosts && groupadd -f mesh && useradd guest && echo 'guest ALL=NOPASSWD: ALL' >>/etc/sudoers")
        yield made
    finally:
        made.down()


def as_guest(script: str) -> str:
    return f"cd / && runuser -u guest -- sh -c {shlex.quote(script)}"


def advised(far: Any, k: int, cause: str, why: str = "meshctl why") -> list[str]:
    def commands() -> Any:
        finding = json.loads(far.node(k, f"{why} --format json || true"))["Findings"][0]
        assert finding["Cause"] == cause, finding
        return finding["Commands"]

    return list(wait_for(commands, 60, cause, every=0.5))


def wait_well(far: Any) -> None:
    wait_for(lambda: far.node(1, "meshctl why"), 60, "an answer", every=0.5)


def begin(far: Any, role: str = "") -> None:
    far.node(1, advised(far, 1, "daemon")[0])
    far.node(1, advised(far, 1, "cluster")[0])
    wait_well(far)
    if role:
        far.node(2, advised(far, 2, "daemon")[0])
        advised(far, 2, "cluster")
        far.node(2, f"meshctl swarm join --token {far.node(1, f'meshctl swarm join-token -q {role}').strip()} 10.0.0.1:2377")


def test_advice_leads_to_a_manager(far: Any) -> None:
    elsewhere = advised(far, 2, "daemon")[1]
    begin(far, "worker")
    for command in elsewhere, *advised(far, 2, "worker"):
        assert "there are no services" in far(*filled(command, {"USER": "root", "MANAGER": "10.0.0.1"})[1:]).out
    far.node(2, "systemctl stop meshd.service")
    far.node(2, advised(far, 1, "daemon", "meshctl -H tcp://10.0.0.2:2375 why")[0])
    far.node(2, advised(far, 1, "down", "meshctl why m2")[0])
    wait_for(lambda: "worker, ready" in far.node(1, "meshctl why m2 || true"), 30, "the node", every=0.5)


def test_advice_admits_a_user(far: Any) -> None:
    begin(far)
    for group in "root", "mesh":
        far.node(1, f"chgrp {group} /run/mesh/mesh.sock")
        far.node(1, as_guest(advised(far, 1, "permission", "runuser -u guest -- meshctl why")[0]))
    far.node(1, as_guest("meshctl why"))


def test_advice_unlocks(far: Any) -> None:
    begin(far)
    far.node(1, "meshctl swarm update --autolock && meshctl swarm unlock-key -q >/srv/key && systemctl restart meshd")
    far.node(1, advised(far, 1, "locked")[0] + " </srv/key")
    wait_well(far)


def test_advice_regains_a_quorum(far: Any) -> None:
    begin(far, "manager")
    for k, chosen in (2, 0), (1, 1):
        wait_for(lambda: "Reachable" in far.node(1, "meshctl node ls"), 30, "two managers", every=0.5)
        far.node(2, "systemctl stop meshd.service")
        far.node(k, advised(far, 1, "quorum")[chosen])
        wait_well(far)
        far.node(1, f"meshctl network create -d overlay written{k}")
