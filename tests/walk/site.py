# SPDX-License-Identifier: GPL-2.0-or-later
"""The machines of a walk, and what stands around them.

    n1, n2, n3 ── switch ── router ── outside: the clients, two name servers, two web servers, the webhook
    desk ───────────┘        │ │      desk is where the user types
                             │ ├───── switch ── n3, if the plan has a public link
                             │ └───── home router ── the worker n4, if it has NAT
                             └─────── the router of a cafe ── laptop, if it has a peer

The router has a tap on the public link, and on that of the home router.
"""
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import nshttp
from machines import Machine, Network
from meshlab import BUILD
from name_server import NameServer
from restic_server import Restic
from tap import Tap
from webhook import Webhook

from .computer import HEALTH_PORT, Computer, Subnet
from .plan import MANAGERS, NAT, PUBLIC_LINK, Plan
from .secrecy import MARKER, is_between_nodes
from .stacks import HOSTS

NAME_SERVERS = {"first": "203.0.113.53", "second": "203.0.113.54"}
OUTSIDE, HOME_ROUTER = "203.0.113.9", "198.18.0.2"


def on_each(computers: Iterable[Computer], action: Callable[[Computer], object]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(action, computers))


class Site:
    def __init__(self, network: Network, plan: Plan, build: Path, images: Path = Path(BUILD, "images")) -> None:
        self.network, self.build, self.images = network, build, images
        self.began = time.monotonic()
        self.ipv6 = "IPv6" in plan.features
        self.router, self.outside = network.lan(0, self.ipv6)
        self.lan = Subnet(network.machines[0], "192.0.2.", "2001:db8:1::" * self.ipv6)
        self.taps: dict[str, Tap] = {}
        self.far = self.add_public_link() if PUBLIC_LINK in plan.features else None
        self.home = self.add_home() if NAT in plan.features else None
        self.made = 0

        self.outside.ip(*(f"addr add {address}/24 dev eth0" for address in [*NAME_SERVERS.values(), *HOSTS.values()]))
        for address in NAME_SERVERS.values():
            NameServer(self.outside, address).addresses = {name: [at] for name, at in HOSTS.items()}
        (network.folder / "resolv.conf").write_text("".join(f"nameserver {address}\n" for address in NAME_SERVERS.values())
                                                    + "options timeout:1\n" * ("short DNS timeouts" in plan.features))
        self.webhook = Webhook(self.outside.netns, OUTSIDE)
        self.repository = Restic(network.folder)

        self.desk = Computer(network, "desk", 5, self.lan, build)
        self.desk.power_on()
        self.nodes = self.new_nodes(plan.drivers)

    def add_public_link(self) -> Subnet:
        far = Subnet(self.network.switch("far"), "198.51.100.", "2001:db8:3::" * self.ipv6)
        self.network.plug(self.router, "public", f"{far.prefix}1/24" + f" {far.prefix6}1/64" * self.ipv6, far.switch)
        self.taps["public link"] = Tap(self.router, "public", MARKER.encode(), is_between_nodes)
        return far

    def add_home(self) -> Subnet:
        """The home router is its own switch."""
        router = self.network.router("home")
        self.network.cable(self.router, "to-home", "198.18.0.1/24", router, "out", f"{HOME_ROUTER}/24")
        router.gateway("198.18.0.1")
        router.masquerade("out")
        router.ip("link add br0 address 02:00:00:00:00:01 type bridge forward_delay 0")
        router.set_up("br0", "192.168.1.1/24")
        self.taps["link of the home router"] = Tap(self.router, "to-home", MARKER.encode(), is_between_nodes)
        return Subnet(router, "192.168.1.")

    def add_laptop(self) -> Machine:
        cafe, laptop = self.network.router("cafe"), self.network.machine("laptop")
        self.network.cable(self.router, "to-cafe", "198.19.0.1/24", cafe, "out", "198.19.0.2/24")
        cafe.gateway("198.19.0.1")
        cafe.masquerade("out", random_ports=True)
        self.network.cable(cafe, "lan", "192.168.2.1/24", laptop, "eth0", "192.168.2.20/24")
        laptop.gateway("192.168.2.1")
        return laptop

    @property
    def managers(self) -> list[Computer]:
        """Clients outside reach only these."""
        return self.nodes[:MANAGERS]

    def now(self) -> float:
        return time.monotonic() - self.began

    def new_computer(self, driver: str, subnet: Subnet | None = None) -> Computer:
        self.made += 1
        return Computer(self.network, f"n{self.made}", 10 + self.made, subnet or self.lan, self.build, driver)

    def new_nodes(self, drivers: Sequence[str]) -> list[Computer]:
        """Returns a manager for each driver, and the worker if there is a home."""
        *near, last = drivers
        managers = [*map(self.new_computer, near), self.new_computer(last, self.far)]
        return [*managers, self.new_computer("ebpf", self.home)] if self.home else managers

    def named(self, name: str) -> Computer | None:
        return next((node for node in self.nodes if node.name == name), None)

    def boot(self, computer: Computer) -> None:
        computer.power_on()
        computer.start_daemon()

    def keep_apart(self, computer: Computer) -> None:
        """Until its power goes, the computer reaches everything but the nodes. Its BPF programs send past the output hook."""
        nodes = ", ".join([*(node.address for node in self.managers), HOME_ROUTER])
        computer.nft(f"""table netdev apart {{
            chain in {{ type filter hook ingress device eth0 priority 0; ip saddr {{ {nodes} }} drop; }}
            chain out {{ type filter hook egress device eth0 priority 0; ip daddr {{ {nodes} }} drop; }}
        }}""")

    def is_healthy(self, node: Computer, port: int) -> bool:
        """Asks as a load balancer does. Only its router reaches the worker."""
        asker = self.outside if node in self.managers else node.switch
        return bool(nshttp.get(asker.netns, f"http://{node.address}:{HEALTH_PORT}/health" + f"/{port}" * bool(port), 2).stdout.endswith("ok\n"))

    def image_files(self) -> list[str]:
        return [str(self.images / f"walk-{version}.tar") for version in (1, 2)]

    def lose_name_server(self, which: str) -> None:
        self.outside.nft(f"table ip {which} {{ chain in {{ type filter hook input priority 0; ip daddr {NAME_SERVERS[which]} drop; }}; }}")

    def regain_name_server(self, which: str) -> None:
        self.outside.nft(f"table ip {which}; delete table ip {which}")
