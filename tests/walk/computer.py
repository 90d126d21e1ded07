# SPDX-License-Identifier: GPL-2.0-or-later
"""A machine that can lose its power. Each boot has new namespaces for its network, mounts and processes, a new boot id and an empty
run directory. Its disk keeps the daemon's state and /srv. The page cache survives, so this shows nothing about fsync."""
import contextlib
import glob
import os
import signal
import subprocess
import threading
import uuid
from dataclasses import dataclass
from pathlib import Path

from machines import Machine, Network, meshd
from meshlab import Result, run, wait_for

INIT = """set -e; cd "$0"
mount --bind srv /srv; mount --bind ../resolv.conf /etc/resolv.conf; mount --bind boot_id /proc/sys/kernel/random/boot_id
mount -t tmpfs -o mode=755 tmpfs run; mkdir run/bpf; mount -t bpf bpf run/bpf
echo up; while :; do sleep 1000 & wait; done"""
SYSTEMCTL = '#!/bin/sh\ncase $1 in is-enabled) echo enabled ;; reboot) touch "${0%/*}/../going"; kill -PWR $PPID ;; esac\n'
HEALTH_PORT = 9323


def only_child(pid: int) -> int:
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())


@dataclass(frozen=True)
class Subnet:
    """An address is a prefix and a number. The router has the number 1. prefix6 is "" without IPv6."""
    switch: Machine
    prefix: str
    prefix6: str = ""


class Computer(Machine):
    """number is the last part of its addresses."""

    def __init__(self, network: Network, name: str, number: int, subnet: Subnet, build: Path, driver: str = "") -> None:
        super().__init__(network, name)
        self.number, self.subnet, self.switch, self.build, self.driver = number, subnet, subnet.switch, build, driver
        self.address, self.address6 = f"{subnet.prefix}{number}", f"{subnet.prefix6}{number}"
        self.boot: subprocess.Popen[str] | None = None
        self.plugged = False
        self.lock = threading.RLock()

        for folder in "srv", "run", "bin":
            (self.folder / folder).mkdir(parents=True)
        (self.folder / "bin/systemctl").write_text(SYSTEMCTL)
        (self.folder / "bin/systemctl").chmod(0o755)
        self.going = self.folder / "going"  # exists from the order to shut down until the machine is back in its cluster
        self.started_build = build  # Its data plane is that of this build.
        network.machines.append(self)

    def takes_clients(self) -> bool:
        """A load balancer would know this."""
        return self.plugged and not self.going.exists()

    def runs_daemon(self) -> bool:
        return self.daemon is not None and self.daemon.poll() is None

    # --- power and cable
    def power_on(self) -> None:
        run("ip", "netns", "add", os.path.basename(self.netns))
        self.sysctl("net.ipv6.conf.default.accept_dad=0")
        ipv6 = bool(self.subnet.prefix6)
        self.network.plug(self, "eth0", f"{self.address}/24" + f" {self.address6}/64" * ipv6, self.switch)
        self.ip("link set lo up", f"link set eth0 address 02:00:00:00:00:{self.number:02x}")
        self.gateway(f"{self.subnet.prefix}1", *[f"{self.subnet.prefix6}1"] * ipv6)
        self.set_cable(True)

        (self.folder / "boot_id").write_text(f"{uuid.uuid4()}\n")
        self.boot = self.spawn("unshare", "--mount", "--propagation", "slave", "--pid", "--kill-child", "--mount-proc", "sh", "-c", INIT, str(self.folder),
                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        assert self.boot.stdout and self.boot.stdout.readline() == "up\n", f"{self} has not booted"

    def power_off(self) -> None:
        assert self.boot
        self.plugged = False
        self.switch.ip(f"link del {self.name}-eth0")
        os.kill(only_child(self.boot.pid), signal.SIGKILL)
        self.boot.communicate(timeout=60)
        self.boot = None
        run("ip", "netns", "del", os.path.basename(self.netns))
        self.remove_cgroups()

    def remove_cgroups(self) -> None:
        mark = meshd(self.folder)[2]
        for top in glob.glob(f"/sys/fs/cgroup/*{mark}") + glob.glob(f"/sys/fs/cgroup/*/*{mark}"):
            for path, _, _ in os.walk(top, topdown=False):
                with contextlib.suppress(FileNotFoundError):
                    os.rmdir(path)

    def set_cable(self, plugged: bool) -> None:
        """The machine keeps its carrier, as when the fault is further away."""
        self.plugged = self.plugged and plugged
        self.switch.ip(f"link set {self.name}-eth0 " + ("master br0" if plugged else "nomaster"))
        self.plugged = plugged

    # --- programs
    def inside(self, *argv: str, directory: str = "/") -> list[str]:
        assert self.boot
        return ["nsenter", "-t", str(only_child(self.boot.pid)), "--net", "--mount", "--pid", "sh", "-c", 'cd "$0" && exec "$@"', directory, *argv]

    def shell(self, command: str) -> Result:
        return run(*self.inside("sh", "-c", command), rc=None)

    def start_daemon(self) -> None:
        argv = [str(self.build / "meshd"), *meshd(self.folder)[1:], "--hostname", self.name, "--data-plane", self.driver, "--flows", "65536",
                "--metrics-addr", f"{self.address}:{HEALTH_PORT}"]
        env = {**self.network.env, "PATH": f"{self.folder}/bin:{os.environ['PATH']}", "MESHD_PUBLIC_ACME": "off"}
        with open(self.logfile, "a") as log:
            self.daemon = self.network.popen(self.inside("sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "-", *argv),
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)
        self.wait_started()
        self.started_build = self.build

    def daemon_pid(self) -> int:
        assert self.daemon
        return only_child(self.daemon.pid)

    def end_daemon(self, how: int) -> None:
        os.kill(self.daemon_pid(), how)
        wait_for(lambda: not self.runs_daemon(), 100, f"meshd on {self} to end")
