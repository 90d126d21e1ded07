# SPDX-License-Identifier: GPL-2.0-or-later
"""/var/run/docker.sock in tasks reaches the node's API, also after the daemon has restarted."""
import os

import pytest

from meshlab import IMAGE, MESHD, UnixHTTP, wait_for


@pytest.fixture
def mounted(lab):
    """Path of the socket in a task on n2."""
    t = lab.create("--name", "dashboard", "--constraint", "node.hostname==n2", "--mount",
                   "type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock,readonly", IMAGE)[0]
    return f"/proc/{t['Status']['ContainerStatus']['PID']}/root/var/run/docker.sock"


def ask(path, timeout=30):
    c = UnixHTTP(path, timeout)
    c.request("GET", "/info")
    return c


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_outlives_the_daemon(lab, mounted, end):
    """Requests sent while no daemon runs wait for the next one, on the host and in a task."""
    assert b'"n2"' in ask(mounted).getresponse().read()
    lab.verb(end, 2)
    waiting = [ask(mounted), ask(lab.sock(2))]
    lab.verb("start", 2)
    for c in waiting:
        assert b'"n2"' in c.getresponse().read()
    assert b'"n2"' in ask(mounted).getresponse().read()


# A daemon whose /run has nothing but the lab's files, so that no engine has /var/run/docker.sock there.
ALONE = """#!/bin/sh
exec unshare -m sh -c 'kept=$(mktemp -d) && mount --bind /run/mesh $kept && mount -t tmpfs tmpfs /run && mkdir /run/mesh &&
mount --move $kept /run/mesh && rmdir $kept && exec {} "$@" --docker-socket auto' meshd "$@"
"""


def test_docker_without_a_host_finds_the_node(fresh_lab, tmp_path):
    """On a machine that has no other engine: docker without -H, before the node is in a cluster."""
    wrapper = tmp_path / "meshd"
    wrapper.write_text(ALONE.format(MESHD))
    wrapper.chmod(0o755)
    l = fresh_lab(nodes=1, init=False, images=False, env={"MESHD": str(wrapper)})
    assert l.run(["nsenter", "-t", str(l.pid(1)), "-m", "docker", "info", "-f", "{{.Name}}"]).stdout == "n1\n"


def test_the_socket_s_keeper_is_replaced(lab):
    keeper = lambda: [p for p in os.listdir("/proc") if p.isdigit() and cmdline(p) == ["mesh-socket", f"/run/mesh/{lab.name}/n3/api.keep"]]
    old = keeper()
    assert len(old) == 1
    os.kill(int(old[0]), 9)
    new = wait_for(lambda: [p for p in keeper() if p not in old], 10, "another keeper")
    inode = os.stat(lab.sock(3)).st_ino
    lab.verb("kill", 3)
    lab.verb("start", 3)
    assert keeper() == new and os.stat(lab.sock(3)).st_ino == inode


def cmdline(pid):
    try:
        with open(f"/proc/{pid}/cmdline") as f:
            return f.read().split("\0")[:-1]
    except OSError:
        return []
