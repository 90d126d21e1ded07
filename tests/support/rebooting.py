# SPDX-License-Identifier: GPL-2.0-or-later
"""Three managers whose machines reboot, with a script in place of systemctl. tests/distros does the same with systemd.

    n1, n2, n3 ── switch ── router ── client

A machine is off while its daemon has ended and its port of the switch is down."""
import json
import os
import signal
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from console import type_in
from machines import Cluster, Machine, Network
from meshlab import BUILD, MESHCTL, MESHD, wait_for
from vpn import gateway_processes

SYSTEMCTL = '#!/bin/sh\ncase $1 in is-enabled) cat "$0.enabled" ;; reboot) kill -PWR $PPID ;; esac\n'
OFF_S = 3
MIXED = {"n1": "ebpf", "n2": "nft", "n3": "ebpf"}


def as_unit(node: Machine, folder: Path) -> dict[str, str]:
    """Returns the environment with which the node's daemon is to start."""
    for name, text in {"systemctl": SYSTEMCTL, "meshd": f'#!/bin/sh\nSYSTEMD_EXEC_PID=$$ exec {MESHD} "$@"\n'}.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    node.program = str(folder / "meshd")
    return {"PATH": f"{folder}:{os.environ['PATH']}"}


class Managers:
    def __init__(self, network: Network, folder: Path, drivers: Mapping[str, str] = MIXED) -> None:
        self.network, self.folder, self.drivers = network, folder, drivers
        *self.nodes, _, self.client = network.lan(3)
        self.switch = network.machines[0]
        self.unplugged: set[Machine] = set()

        (unit := folder / "unit").mkdir()
        (unit / "systemctl.enabled").write_text("enabled\n")
        self.envs = {m: as_unit(m, unit) for m in self.nodes}
        for m in self.nodes:
            m.start(driver=drivers[m.name], env=self.envs[m], wait=False)
        for m in self.nodes:
            m.wait_started()

        cluster = Cluster(self.nodes[0], self.address(self.nodes[0]))
        for m in self.nodes[1:]:
            cluster.join(m, self.address(m), role="manager")
        self.wait_well()

    def address(self, m: Machine) -> str:
        return f"192.0.2.{11 + self.nodes.index(m)}"

    @property
    def manager(self) -> Machine:
        """Returns a machine that is on."""
        return next(m for m in self.nodes if m not in self.unplugged)

    def named(self, name: str) -> Machine:
        return next(m for m in self.nodes if m.name == name)

    def node_of(self, task: Any) -> Machine:
        return self.named(self.manager.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"])

    def leader(self) -> Machine:
        leader, = wait_for(lambda: [n for n in self.manager.get("/nodes") if n["ManagerStatus"].get("Leader")], what="a leader")
        return self.named(leader["Description"]["Hostname"])

    def wait_well(self) -> None:
        def all_vote() -> bool:
            nodes = self.manager.get("/nodes")
            return len(nodes) == 3 and all(n["Status"]["State"] == "ready" and n["ManagerStatus"]["Reachability"] == "reachable" for n in nodes)

        wait_for(all_vote, 60, "three managers")

    # --- tasks
    def running(self, service: str) -> list[Any]:
        """Returns the healthy tasks in the order of their slots."""
        wanted = self.manager.get(f"/services/{service}")["ID"]
        up = [t for t in self.manager.get("/tasks") if t["ServiceID"] == wanted and t["Status"]["State"] == t["DesiredState"] == "running"]
        return sorted(up, key=lambda t: int(t.get("Slot", 0)))

    def wait_running(self, service: str, n: int) -> list[Any]:
        return list(wait_for(lambda: len(up := self.running(service)) == n and up, 120, f"{n} tasks of {service}", every=0.5))

    def addresses(self, service: str) -> list[list[str]]:
        return [sorted(a for n in t["NetworksAttachments"] for a in n["Addresses"]) for t in self.running(service)]

    def exec(self, task: Any, *argv: str, stdin: str | None = None) -> str:
        return self.node_of(task).meshctl("exec", "-i", task["Status"]["ContainerStatus"]["ContainerID"], *argv, stdin=stdin).stdout

    def type_in(self, text: str, folder: Path) -> None:
        """Types the console blocks of a part of the manual."""
        env = {**self.manager.client_env(), "PATH": f"{BUILD}:{os.environ['PATH']}"}
        for old in folder.glob("*.status"):
            old.unlink()
        assert type_in(text, folder, env, timeout=300)

    # --- machines
    def unplug(self, m: Machine) -> None:
        self.switch.ip(f"link set {m.name}-eth0 down")
        self.unplugged.add(m)

    def plug(self, m: Machine) -> None:
        self.switch.ip(f"link set {m.name}-eth0 up")
        self.unplugged.discard(m)

    def boot(self, m: Machine) -> None:
        self.plug(m)
        m.start(driver=self.drivers[m.name], env=self.envs[m])

    def reboot_in_turn(self) -> None:
        """Runs `meshctl node reboot --all`, and boots each machine that goes."""
        left = set(self.nodes)
        self.manager.spawn(MESHCTL, "-H", f"unix://{self.manager.sock}", "node", "reboot", "--all")

        while left:
            gone = wait_for(lambda: [m for m in self.nodes if m.daemon and m.daemon.poll() is not None], 120, "the next machine to go", every=0.1)
            assert len(gone) == 1 and gone[0] in left
            left.remove(gone[0])
            self.unplug(gone[0])
            threading.Event().wait(OFF_S)
            self.boot(gone[0])

        wait_for(lambda: "MACHINE" not in self.manager.meshctl("node", "ls").stdout, 120, "the end of the last reboot", every=0.5)
        self.wait_well()

    def reboot_at_once(self) -> None:
        daemons = [m.daemon for m in self.nodes if m.daemon]
        for daemon in daemons:
            daemon.send_signal(signal.SIGPWR)
        for m, daemon in zip(self.nodes, daemons):
            assert daemon.wait(400) == 0
            self.unplug(m)

        for m in reversed(self.nodes):
            self.boot(m)
        self.wait_well()

    def power_off(self, m: Machine) -> None:
        """Ends the daemon, the containers and the VPN's gateway at once. The page cache survives, so this shows nothing about fsync."""
        listed = m.meshctl("ps", "-q").stdout.split()
        pids = [int(one["State"]["Pid"]) for one in json.loads(m.meshctl("inspect", *listed).stdout)]

        self.unplug(m)
        m.stop(signal.SIGKILL)
        for pid in *filter(None, pids), *gateway_processes(m):
            os.kill(pid, signal.SIGKILL)
