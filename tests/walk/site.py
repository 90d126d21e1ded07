# SPDX-License-Identifier: GPL-2.0-or-later
"""The machines of a walk, and what stands around them.

    n1, n2, n3 ── switch ── router ── outside: the clients, two name servers, two web servers, the webhook
    desk ───────────┘                 desk is where the user types
"""
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import nshttp
from machines import Network
from meshlab import BUILD
from name_server import NameServer
from restic_server import Restic
from webhook import Webhook

from .computer import HEALTH_PORT, Computer
from .plan import Plan
from .stacks import HOSTS

NAME_SERVERS = {"first": "203.0.113.53", "second": "203.0.113.54"}
OUTSIDE = "203.0.113.9"


def on_each(computers: Iterable[Computer], action: Callable[[Computer], object]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(action, computers))


class Site:
    def __init__(self, network: Network, plan: Plan, build: Path, images: Path = Path(BUILD, "images")) -> None:
        self.network, self.build, self.images = network, build, images
        self.began = time.monotonic()
        self.ipv6 = "IPv6" in plan.features
        self.router, self.outside = network.lan(0, self.ipv6)
        self.switch = network.machines[0]
        self.made = 0

        self.outside.ip(*(f"addr add {address}/24 dev eth0" for address in [*NAME_SERVERS.values(), *HOSTS.values()]))
        for address in NAME_SERVERS.values():
            NameServer(self.outside, address).addresses = {name: [at] for name, at in HOSTS.items()}
        (network.folder / "resolv.conf").write_text("".join(f"nameserver {address}\n" for address in NAME_SERVERS.values())
                                                    + "options timeout:1\n" * ("short DNS timeouts" in plan.features))
        self.webhook = Webhook(self.outside.netns, OUTSIDE)
        self.repository = Restic(network.folder)

        self.desk = Computer(network, "desk", 5, self.switch, self.ipv6, build)
        self.desk.power_on()
        self.nodes = [self.new_computer(driver) for driver in plan.drivers]

    def now(self) -> float:
        return time.monotonic() - self.began

    def new_computer(self, driver: str) -> Computer:
        self.made += 1
        return Computer(self.network, f"n{self.made}", 10 + self.made, self.switch, self.ipv6, self.build, driver)

    def named(self, name: str) -> Computer | None:
        return next((node for node in self.nodes if node.name == name), None)

    def boot(self, computer: Computer) -> None:
        computer.power_on()
        computer.start_daemon()

    def keep_apart(self, computer: Computer) -> None:
        """Until its power goes, the computer reaches everything but the nodes. Its BPF programs send past the output hook."""
        nodes = ", ".join(node.address for node in self.nodes)
        computer.nft(f"""table netdev apart {{
            chain in {{ type filter hook ingress device eth0 priority 0; ip saddr {{ {nodes} }} drop; }}
            chain out {{ type filter hook egress device eth0 priority 0; ip daddr {{ {nodes} }} drop; }}
        }}""")

    def is_healthy(self, node: Computer, port: int) -> bool:
        """Asks as a load balancer does."""
        return bool(nshttp.get(self.outside.netns, f"http://{node.address}:{HEALTH_PORT}/health" + f"/{port}" * bool(port), 2).stdout.endswith("ok\n"))

    def image_files(self) -> list[str]:
        return [str(self.images / f"walk-{version}.tar") for version in (1, 2)]

    def lose_name_server(self, which: str) -> None:
        self.outside.nft(f"table ip {which} {{ chain in {{ type filter hook input priority 0; ip daddr {NAME_SERVERS[which]} drop; }}; }}")

    def regain_name_server(self, which: str) -> None:
        self.outside.nft(f"table ip {which}; delete table ip {which}")
