# SPDX-License-Identifier: GPL-2.0-or-later
"""What systemd passes to the daemon, and what it hears from it. One daemon without a lab, in a network of its own."""
import os
import socket
import subprocess
from pathlib import Path

import pytest

from machines import Machine, Network, meshd
from meshlab import IMAGE, MESHCTL, run, wait_for


class Unit:
    """Plays systemd for one service: holds the socket of the API, and listens for notifications. The daemon has its own /etc/fstab."""

    def __init__(self, node: Machine):
        self.node, self.path = node, node.folder
        self.path.mkdir(exist_ok=True)
        self.config, self.fstab = self.path / "meshd.conf", self.path / "fstab"
        self.config.write_text(f"state = {self.path}/state\n")
        self.fstab.touch()
        self.listen()
        self.heard = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.heard.bind(str(self.path / "notify"))
        self.heard.settimeout(20)

    def listen(self) -> None:
        """As when the socket's unit starts."""
        Path(self.node.sock).unlink(missing_ok=True)
        self.api = socket.socket(socket.AF_UNIX)
        self.api.bind(str(self.node.sock))
        self.api.listen(16)

    def start(self, passed: bool = True) -> bytes:
        script = f'mount --bind {self.fstab} /etc/fstab; ' + f'LISTEN_FDS=1 LISTEN_PID=$$ 3<&{self.api.fileno()} ' * passed + 'exec "$@"'
        argv = meshd(self.path)
        at = argv.index("--state")
        argv[at:at + 2] = "--config", str(self.config)
        with open(self.node.logfile, "a") as log:
            self.node.daemon = self.node.spawn("unshare", "-m", "--propagation", "slave", "bash", "-ec", script, "sh", *argv, "--data-plane", "nft",
                                               "--hostname", self.node.name, "--docker-socket", "tasks",
                                               env={**self.node.network.env, "NOTIFY_SOCKET": str(self.path / "notify")},
                                               pass_fds=[self.api.fileno()], stderr=log)
        return self.heard.recv(1000)

    def stop(self) -> bytes:
        self.node.stop()
        assert self.node.daemon and self.node.daemon.returncode == 0
        return self.heard.recv(1000)

    def ask(self) -> "subprocess.Popen[str]":
        return subprocess.Popen([MESHCTL, "-H", f"unix://{self.node.sock}", "version"], stdout=subprocess.PIPE, text=True)

    def mount(self, folder: Path, at: Path) -> None:
        assert self.node.daemon
        run("nsenter", "-t", str(self.node.daemon.pid), "-m", "mount", "--bind", str(folder), str(at))


@pytest.fixture
def unit(network: Network) -> Unit:
    return Unit(network.lan(1)[0])


def keeper(unit: Unit) -> list[str]:
    wanted = f"mesh-socket\0{unit.path}/run/api.keep\0"
    found: list[str] = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline") as f:
                found += [pid] if f.read() == wanted else []
        except OSError:
            pass
    return found


def test_the_socket_of_systemd(unit: Unit) -> None:
    """Requests made before the start and between two daemons are answered. A container keeps the API when both units stop."""
    node = unit.node
    early = unit.ask()
    assert unit.start() == b"READY=1"
    assert "Server" in early.communicate(timeout=20)[0]
    assert node.daemon and Path(f"/proc/{node.daemon.pid}/comm").read_text() == "meshd\n"
    node.load_images()
    node.meshctl("run", "-d", "--name", "proxy", "--network", "none", "-v", "/var/run/docker.sock:/docker.sock", IMAGE)
    mounted = f"/proc/{node.get('/containers/proxy/json')['State']['Pid']}/root/docker.sock"
    assert os.stat(mounted).st_mode == os.stat(node.sock).st_mode

    assert unit.stop() == b"STOPPING=1"
    between = unit.ask()
    unit.start()
    assert "Server" in between.communicate(timeout=20)[0]

    unit.stop()
    unit.api.close()
    unit.listen()
    unit.start()
    assert "proxy" in run(MESHCTL, "-H", f"unix://{mounted}", "ps").stdout


def test_from_a_socket_of_its_own_to_that_of_systemd(unit: Unit) -> None:
    """A daemon that was started by hand leaves a process that holds its socket; it ends when systemd listens."""
    os.unlink(unit.node.sock)
    unit.start(passed=False)
    first = wait_for(lambda: keeper(unit), 10, "the keeper")
    unit.stop()
    assert keeper(unit) == first
    unit.listen()
    unit.start()
    assert "Server" in unit.ask().communicate(timeout=20)[0]
    wait_for(lambda: first[0] not in keeper(unit), 10, "the keeper's end")


def test_a_node_and_its_tasks_wait_for_their_disks(unit: Unit) -> None:
    node, state, disk = unit.node, unit.path / "state", unit.path / "disk"
    data, late = unit.path / "data", unit.path / "late"
    for folder in data, late:
        folder.mkdir()
    (late / "rows").write_text("all rows")

    # The state is on a file system of fstab.
    unit.fstab.write_text(f"/dev/sdx {state} ext4 nofail\n/dev/sdy {data} ext4 nofail\n")
    assert f"is on {state}, which is not mounted" in unit.start().decode()
    unit.fstab.write_text(f"/dev/sdx {state} ext4 noauto\n/dev/sdy {data} ext4 nofail\n")
    assert [unit.heard.recv(1000) for _ in range(2)] == [b"STATUS=", b"READY=1"]

    # So is a directory of a task.
    cluster = node.network.cluster({node: "192.0.2.11"})
    cluster.create("db", node, "--mount", f"type=bind,source={data},target=/data")
    wait_for(lambda: f"{data} is in /etc/fstab, and is not mounted" in node.meshctl("service", "ps", "--no-trunc", "db").stdout, 20, "the reason")
    assert "is not mounted" in node.meshctl("run", "-v", f"{data}/new:/data", IMAGE, rc=1).stderr and not list(data.iterdir())
    unit.mount(late, data)
    assert cluster.task("db").exec("cat", "/data/rows").stdout == "all rows"

    # The state of a node is missing, and fstab does not know its disk.
    node.meshctl("service", "rm", "db")
    wait_for(lambda: not node.get("/containers/json?all=1"), 20, "the end of the task")
    unit.stop()
    state.rename(disk)
    assert b"does not have its state" in unit.start()
    assert f"{state} does not have its state" in node.meshctl("node", "ls", rc=1).stderr and not state.exists()
    disk.rename(state)
    assert [unit.heard.recv(1000) for _ in range(2)] == [b"STATUS=", b"READY=1"]
    assert node.get("/info")["Swarm"]["LocalNodeState"] == "active"

    # A machine that has left is new.
    node.meshctl("swarm", "leave", "--force")
    unit.stop()
    assert unit.start() == b"READY=1"
