# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines with sshd (machine.sh) for the mocks of clouds, and a user who rents them.

    client 203.0.113.1 ── provider ─┬─ a machine's links. Each has a /32, so the provider routes all packets.
                                    └─ ...                From public addresses only the opened TCP ports pass.
"""
import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cloud import SECRET, Cloud
from machines import Machine
from meshlab import IMAGE, IMAGES, MESHCTL, SUPPORT, Result, run

GATEWAY = "192.0.2.1"
# What cloud-init does. Its arguments are the user and the command line of machine.sh.
FIRST_BOOT = """set -eu
mount -t tmpfs home /root
[ "$1" = root ] || { useradd -m -N -p '*' "$1" && echo "$1 ALL=(ALL) NOPASSWD:ALL" >/etc/sudoers.d/cloud; }
echo "127.0.0.1 localhost $3" >/etc/hosts
echo "nameserver 127.0.0.1" >/etc/resolv.conf
shift
exec sh "$@"
"""


class Rented:
    def __init__(self, cloud: Cloud):
        self.cloud, self.client, self.network = cloud, cloud.place, cloud.place.network
        self.provider = self.network.router("provider")
        self.running: dict[str, tuple[Machine, subprocess.Popen[str]]] = {}
        self.connect(self.client, "eth0", "203.0.113.1", "default")
        self.provider.nft("table ip firewall { chain filter { type filter hook forward priority filter; ct state established,related accept; }; }")
        (self.network.folder / "boot.sh").write_text(FIRST_BOOT)

    def connect(self, m: Machine, link: str, address: str, route: str, mtu: int = 1500) -> None:
        port = f"{m.name}-{link}"
        self.network.cable(m, link, f"{address}/32", self.provider, port, f"{GATEWAY}/32", mtu)
        m.ip(f"route add {route} via {GATEWAY} dev {link} onlink")
        self.provider.ip(f"route replace {address} dev {port}")

    def boot(self, name: str, user: str, keys: Sequence[str], ports: Sequence[str]) -> Machine:
        """The caller connects it; eth0 is the link for public addresses."""
        m = self.network.machine(f"m{len(self.network.machines)}")
        (m.folder / "run").mkdir(parents=True)  # so the network's end removes the daemon's cgroups
        (m.folder / "keys").write_text("\n".join(keys))
        self.provider.nft(f'add rule ip firewall filter oifname "{m.name}-eth0" ip saddr 203.0.113.0/24 '
                          f'jump {{ tcp dport {{ {", ".join(ports)} }} accept; drop; }}')
        self.cloud.listen(m, self.cloud.port)
        with open(m.logfile, "w") as log:
            self.running[name] = m, m.spawn(
                f"{SUPPORT}/package.sh", f"{self.network.folder}/boot.sh", user, f"{SUPPORT}/machine.sh", name, f"{m.folder}/keys", os.path.basename(m.netns),
                env={"PATH": "/usr/sbin:/usr/bin", "KEEP_NETWORK": "yes", "TMPDIR": str(m.folder)}, stdout=log, stderr=log)
        return m

    def halt(self, name: str) -> None:
        m, process = self.running.pop(name)
        for pid in run("pgrep", "-P", str(process.pid)).stdout.split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        process.wait()

    def command(self, *args: str) -> list[str]:
        """meshctl's command line on the client, which sees no daemon of this machine."""
        return ["unshare", "-m", "sh", "-c", 'mount -t tmpfs run /run && exec "$@"', "sh", MESHCTL, *args]

    def meshctl(self, *args: str, rc: int = 0, stdin: str = "") -> Result:
        p = run("nsenter", f"--net={self.client.netns}", *self.command(*args), rc=rc, stdin=stdin, env=self.cloud.env, timeout=240)
        print(f"$ meshctl {' '.join(args)}\n{p.stdout}{p.stderr}")
        assert SECRET not in p.stdout + p.stderr
        assert not [f for f in Path(self.cloud.home).rglob("*") if f.is_file() and SECRET.encode() in f.read_bytes()]
        return p

    def ssh(self, name: str, script: str, stdin: str = "") -> str:
        return self.meshctl("machine", "ssh", name, script, stdin=stdin).stdout

    def nodes(self, manager: str) -> dict[str, Any]:
        said = self.ssh(manager, "meshctl node inspect $(meshctl node ls -q)")
        assert SECRET not in said
        return {n["Description"]["Hostname"]: n for n in json.loads(said)}

    def check_serves(self, manager: str, worker: str, address: str) -> None:
        """A task on the worker answers at the manager's public address, where the cluster's port is closed."""
        self.meshctl("machine", "scp", IMAGES, f"{manager}:images.tar")
        self.ssh(manager, "meshctl load -q -i images.tar && meshctl service create -q --name web --hostname '{{.Node.Hostname}}' -p 80:8000 "
                          f"--stop-grace-period 0s --constraint node.hostname=={worker} {IMAGE}")
        assert self.client.wait_answer(address, 80).host == worker
        assert self.client.dial(address, 2377) == "dropped"
        self.ssh(manager, "meshctl service rm web")
