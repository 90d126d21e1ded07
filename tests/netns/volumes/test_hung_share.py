# SPDX-License-Identifier: GPL-2.0-or-later
"""A file server stops answering. Only what needs it waits.

    n1 ── a FUSE server, in a mount namespace that no other test meets
"""
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import hung_share
import pytest
from meshlab import IMAGE, MESHCTL, Lab, wait_for


class Share:
    """It is mounted at path, at the volume "remote", and over the directory of the plain volume "covered". "linked" links to it."""

    def __init__(self, lab: Lab, path: Path):
        self.lab, self.path = lab, path
        path.mkdir()
        lab.docker(1, "volume", "create", "-o", "type=fuse", "-o", "device=share", "remote")
        lab.docker(1, "volume", "create", "covered")
        lab.docker(1, "volume", "create", "linked")
        linked = Path(lab.state(1), "volumes/linked/_data")
        linked.rmdir()
        linked.symlink_to(path)
        volumes = [f"{lab.state(1)}/volumes/{name}/_data" for name in ("remote", "covered")]
        self.server = lab.spawn(None, "unshare", "--mount", "--propagation", "slave", sys.executable, hung_share.__file__, path, *volumes,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.server.stdout.readline() == "mounted\n"
        self.restart_daemon()

    def tell(self, order: str) -> None:
        print(order, file=self.server.stdin, flush=True)
        assert self.server.stdout.readline() == order + "\n"

    def restart_daemon(self) -> None:
        assert "killing it" not in self.lab.verb("stop", 1).stderr
        assert "does not end" not in self.lab.log(1)
        self.lab.run(["nsenter", "-t", str(self.server.pid), "-m", MESHCTL, "lab", "start", "--name", self.lab.name, "n1"])
        self.lab.away.clear()
        self.lab.wait_nodes()


@pytest.fixture
def share(fresh_lab: Callable[..., Lab], tmp_path: Path) -> Iterator[Share]:
    if not os.path.exists("/dev/fuse"):
        pytest.skip("no /dev/fuse")
    made = Share(fresh_lab(nodes=1), tmp_path / "nas")
    yield made
    made.server.kill()


@pytest.mark.any_plane
def test_a_hung_share_holds_up_only_its_own_tasks(share: Share, tmp_path: Path) -> None:
    lab, bind = share.lab, f"type=bind,src={share.path},dst=/m"
    (tmp_path / "local").mkdir()

    def create(name: str, *args: str) -> None:
        lab.docker(1, "service", "create", "-d", "--no-resolve-image", "--name", name, *args, IMAGE)

    def waiting(service: str, state: str, path: object) -> int:
        statuses = [t["Status"] for t in lab.tasks(service)]
        return sum(s["State"] == state and s.get("Err", "").startswith("waiting for") and str(path) in s["Err"] for s in statuses)

    def others_work() -> None:
        lab.docker(1, "run", "--rm", "-v", f"{tmp_path}/local:/l", "-v", "plain:/p", "--entrypoint", "true", IMAGE, timeout=20)
        sizes = {v["Name"]: v["UsageData"]["Size"] for v in lab.get(1, "/system/df")["Volumes"]}
        assert (sizes["plain"], sizes["covered"], sizes["linked"]) == (0, -1, -1)
        lab.docker(1, "inspect", "--size", "reader")

    lab.docker(1, "run", "-d", "--name", "reader", "--mount", bind, "-v", f"{share.path}/passwd:/etc/passwd", IMAGE)
    assert lab.docker(1, "exec", "-i", "reader", "cat", stdin="early input").stdout == "early input"
    lab.docker(1, "run", "-d", "--name", "checked", "--mount", bind, "--health-cmd", "ls /m", "--health-interval", "500ms",
               "--health-timeout", "1s", "--health-retries", "1", IMAGE)

    # The runtime hangs while it creates these containers.
    create("nested", "--replicas", "5", "--mount", bind, "--mount", "type=tmpfs,dst=/m/stuck")
    wait_for(lambda: waiting("nested", "starting", share.path) == 4, 30, "the starts to hang")

    share.tell("hang")
    create("media", "--replicas", "5", "--mount", bind)
    create("remote", "--mount", "src=remote,dst=/m")
    create("device", "--container-label", f"mesh.devices={share.path}/gpu")
    for args in ("cp", "reader:/m", str(tmp_path / "copy")), ("exec", "reader", "true"):
        lab.spawn(None, "docker", "-H", f"unix://{lab.sock(1)}", *args)
    wait_for(lambda: waiting("media", "preparing", share.path) == 5 and waiting("remote", "preparing", "remote/_data") and
             waiting("device", "preparing", "gpu"), 30, "the tasks to say what they wait for")
    others_work()
    wait_for(lambda: lab.get(1, "/containers/checked/json")["State"]["Health"]["Status"] == "unhealthy", 30, "the hung check to fail")

    share.restart_daemon()
    others_work()
    lab.docker(1, "service", "rm", "remote", "device", "nested")
    wait_for(lambda: lab.raw(1, "DELETE", "/volumes/remote")[0] == 204, 20, "the volume to be free")

    share.tell("answer")
    assert not any(t["Status"].get("Err") for t in lab.wait_running("media", 5))
