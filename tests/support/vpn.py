# SPDX-License-Identifier: GPL-2.0-or-later
"""A machine that is a peer of the VPN, with Debian's wg-quick. That takes the kernel's WireGuard, or else wireguard-go."""
import os
import re
from pathlib import Path

from machines import Machine, Network, Place
from meshlab import SLOW, Node, Result, run, wait_for

DEVICE = "wg0"
# wg-quick gives the name servers to this program. Debian's would change the machine that runs the tests.
RESOLVCONF = '#!/bin/sh\nif [ "$1" = -a ]; then cat; fi >/etc/resolv.conf\n'


def values(text: str, key: str) -> list[str]:
    """Returns the values of a line of a peer's file."""
    return [value for line in re.findall(rf"^{key} = (.*)$", text, re.M) for value in line.split(", ")]


class Peer(Place):
    """Its programs have a resolv.conf and a /run/wireguard of their own."""

    def __init__(self, place: Place, text: str):
        super().__init__(place.network, place.name, place.netns)
        folder = self.network.folder / f"{self.name}-vpn"
        folder.mkdir()
        self.file, self.path = folder / f"{DEVICE}.conf", f"{folder}:{os.environ['PATH']}"
        self.file.touch(mode=0o600)
        self.file.write_text(text)
        (folder / "resolv.conf").touch()
        (folder / "resolvconf").touch(mode=0o755)
        (folder / "resolvconf").write_text(RESOLVCONF)
        self.mounts = self.spawn("unshare", "-m", "--propagation", "slave", "sh", "-c", f"""mkdir -p /run/wireguard &&
            mount -t tmpfs none /run/wireguard && mount --bind {folder}/resolv.conf /etc/resolv.conf && exec sleep infinity""")
        wait_for(lambda: Path(f"/proc/{self.mounts.pid}/comm").read_text() == "sleep\n", 10, f"the files of {self}")

    def run(self, *argv: str, rc: int | None = 0, stdin: str | None = None, timeout: float = 60) -> Result:
        return run("nsenter", "-t", str(self.mounts.pid), "-m", "-n", *argv, rc=rc, stdin=stdin, timeout=timeout,
                   env={**os.environ, "PATH": self.path})

    def up(self, text: str = "") -> "Peer":
        """text: another file."""
        if text:
            self.file.write_text(text)
        self.run("wg-quick", "up", str(self.file))
        return self

    def down(self) -> None:
        self.run("wg-quick", "down", str(self.file))
        wait_for(lambda: not self.run("ls", "/run/wireguard").stdout, 10, "wireguard-go to end")

    @property
    def text(self) -> str:
        return self.file.read_text()

    def addresses(self, six: bool = False) -> list[str]:
        return [a.split("/")[0] for a in values(self.text, "Address") if (":" in a) == six]

    def dig(self, name: str, kind: str = "A", *options: str) -> list[str]:
        return self.run("dig", "+short", f"+time={int(5 * SLOW)}", "+tries=1", *options, name, kind).stdout.split()


def add_peer(manager: Node, place: Place, *flags: str) -> Peer:
    """Adds a peer with the machine's name, and brings its tunnel up."""
    return Peer(place, manager.meshctl("vpn", "add", place.name, *flags).stdout).up()


def noted_gateway_processes(run_folder: Path) -> list[int]:
    return [int(note.name) for folder in ("vpn", "wireguard/*vpn") for note in run_folder.glob(f"{folder}/*")]


def gateway_processes(node: Machine) -> list[int]:
    """Returns mesh-vpn and its wireguard-go, which are not in the node's network namespace."""
    return noted_gateway_processes(node.folder / "run")


def behind_nat(network: Network, router: Machine, *names: str) -> list[Machine]:
    """Adds a home router at 198.51.100.9 to the router of Network.lan, and machines behind it."""
    home, switch = network.router("home"), network.switch("room")
    network.cable(router, "to-home", "198.51.100.1/24", home, "wan", "198.51.100.9/24")
    home.gateway("198.51.100.1")
    home.masquerade("wan", random_ports=True)
    network.plug(home, "lan", "192.168.1.1/24", switch)
    made = [network.machine(name) for name in names]
    for host, m in enumerate(made, 20):
        network.plug(m, "eth0", f"192.168.1.{host}/24", switch)
        m.gateway("192.168.1.1")
    return made
