# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines of a test's own making, for networks that a lab does not have. Each machine is a network namespace.

    def test_x(network: Network) -> None:          # the fixture; or `with Network() as network` in a wider fixture
        n1, n2, router, client = network.lan()
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
        web = cluster.service("web", n2, "-p", "8080:8000", "-p", "8080:8000/udp")
        assert client.wait_answer("192.0.2.11", 8080).client == "203.0.113.9"
        assert web.ask("203.0.113.9", client.serve(9000), udp=True).client == "192.0.2.12"

Namespaces are named mt<pid>x<n>-<machine>. The next run removes those of a killed one.
"""
import contextlib
import fcntl
import glob
import itertools
import json
import os
import re
import select
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from ipaddress import ip_interface
from pathlib import Path
from typing import Any

import nshttp
from meshlab import IMAGE, MESHCTL, MESHD, PATIENCE, SLOW, Node, Result, Site, demo_listens, orphans, remove_lab, run, sweep_labs, wait_for

DRIVERS = ["ebpf", "nft"]
FOLDERS = "/var/lib/mesh-machines-"  # /tmp may be an overlay, on which no container can have its layers
ECHO_PORT = 7000
# The demo server starts last, so a task that answers at its port has ECHO_PORT open.
SERVERS = ["sh", "-c", f"nc -ll -p {ECHO_PORT} -e cat & until grep -q ':{ECHO_PORT:04X} ' /proc/net/tcp*; do usleep 10000; done; exec echo-server"]
OFFLOADS = {"all": ("on", "on", "off"), "TCP only": ("off", "on", "off"), "none": ("off", "off", "on")}
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000

Socket = socket.socket


def family(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def with_port(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


@dataclass(frozen=True)
class Answer:
    """Who answered, and the address and port that it saw of the client."""
    host: str
    client: str
    client_port: int

    @staticmethod
    def parse(data: bytes) -> "Answer":
        m = re.search(r"host=(\S+) .*?client=\[?([^\s\]]+)\]?:(\d+)", data.decode(errors="replace"))
        if not m:
            raise ConnectionError(f"no answer of the demo server: {data[:200]!r}")
        return Answer(m[1], m[2], int(m[3]))


class Place:
    """A network namespace, of a machine or of a task. Its sockets belong to the test's process."""

    def __init__(self, network: "Network", name: str, netns: str):
        self.network, self.name, self.netns = network, name, netns

    def __repr__(self) -> str:
        return self.name

    # --- programs of this machine, run there
    def run(self, *argv: str, rc: int | None = 0, stdin: str | None = None, timeout: float = 60) -> Result:
        return run("nsenter", f"--net={self.netns}", *argv, rc=rc, stdin=stdin, timeout=timeout)

    def spawn(self, *argv: str, **popen: Any) -> "subprocess.Popen[str]":
        """Starts a program that ends with the network."""
        return self.network.popen(["nsenter", f"--net={self.netns}", *argv], **popen)

    def ip(self, *commands: str) -> str:
        """ip("route add default via 192.0.2.1", "link set eth0 mtu 1400")"""
        return self.run("ip", "-batch", "-", stdin="".join(c + "\n" for c in commands)).stdout

    def nft(self, rules: str) -> str:
        return self.run("nft", "-f", "-", stdin=rules + "\n").stdout

    def sysctl(self, *settings: str) -> None:
        """sysctl("net.ipv4.conf.all.rp_filter=1"). Only those below net belong to a namespace."""
        with self.entered():
            for setting in settings:
                key, value = setting.split("=", 1)
                assert key.startswith("net."), key
                Path("/proc/sys", key.replace(".", "/")).write_text(value)

    # --- sockets
    def entered(self) -> contextlib.AbstractContextManager[None]:
        """Moves the calling thread there. What it opens meanwhile stays there."""
        there: contextlib.AbstractContextManager[None] = nshttp.entered(self.netns)
        return there

    def socket(self, af: int = socket.AF_INET, kind: int = socket.SOCK_STREAM, protocol: int = 0) -> Socket:
        with self.entered():
            return socket.socket(af, kind, protocol)

    @contextlib.contextmanager
    def connected(self, address: str, port: int, udp: bool = False, source: str = "", source_port: int = 0, seconds: float = 5) -> Iterator[Socket]:
        """Yields a connected socket, whose calls wait that many seconds."""
        with self.socket(family(address), socket.SOCK_DGRAM if udp else socket.SOCK_STREAM) as s:
            s.settimeout(seconds * SLOW)
            if source or source_port:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                s.bind((source, source_port))
            s.connect((address, port))
            yield s

    def dial(self, address: str, port: int) -> str:
        """What becomes of a SYN: "open", "refused" or "dropped"."""
        return str(nshttp.handshake(self.netns, address, port, 1.2 * SLOW))

    def ask(self, address: str, port: int, udp: bool = False, size: int = 10, source: str = "", source_port: int = 0, seconds: float = 5) -> Answer:
        """Asks the demo server once, or raises OSError. A datagram has `size` bytes, and its answer up to 1550."""
        with self.connected(address, port, udp, source, source_port, seconds) as s:
            if udp:
                s.send(b"x" * size)
                return Answer.parse(s.recv(65536))
            s.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return Answer.parse(b"".join(iter(lambda: s.recv(4096), b"")))

    def wait_answer(self, address: str, port: int, udp: bool = False, size: int = 10, source: str = "") -> Answer:
        """Asks until there is an answer."""
        answer: Answer = wait_for(lambda: self.ask(address, port, udp, size, source, seconds=1), 10,
                                  f"an answer for {self} from {with_port(address, port)}" + (f", to a datagram of {size} bytes" if udp else ""))
        return answer

    def bulk(self, address: str, port: int, size: int = 1 << 18) -> None:
        """Sends that many bytes to a task's ECHO_PORT, and raises OSError unless they come back."""
        data = os.urandom(size)
        with self.connected(address, port, seconds=5 * PATIENCE) as s:
            for at in range(0, size, 1 << 15):
                part = data[at:at + (1 << 15)]
                s.sendall(part)
                while part:
                    back = s.recv(len(part))
                    if not back or not part.startswith(back):
                        raise ConnectionError(f"other bytes came back from {with_port(address, port)}")
                    part = part[len(back):]

    def serve(self, port: int) -> int:
        """Answers `ask` at this port, by TCP and UDP, IPv4 and IPv6, until the network ends. Returns the port."""
        tcp, udp = (self.socket(socket.AF_INET6, kind) for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM))
        for s in tcp, udp:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            s.bind(("::", port))
        tcp.listen()

        def answer(peer: Any) -> bytes:
            return f"host={self.name} client={with_port(peer[0].removeprefix('::ffff:'), peer[1])} ".encode()

        def on_connection() -> None:
            connection, peer = tcp.accept()
            with connection:
                connection.settimeout(5 * SLOW)
                connection.recv(4096)
                connection.sendall(answer(peer))

        def on_datagram() -> None:
            data, peer = udp.recvfrom(65536)
            udp.sendto(answer(peer).ljust(len(data), b"x"), peer)

        self.network.watch({tcp: on_connection, udp: on_datagram})
        return port


class Task(Place):
    """The running task of a service. run() has this machine's programs in its network namespace, exec() those of its image."""

    def __init__(self, node: "Machine", service: str, task: Any):
        status = task["Status"]["ContainerStatus"]
        super().__init__(node.network, service, f"/proc/{status['PID']}/ns/net")
        self.node, self.container, self.json = node, str(status["ContainerID"]), task

    def exec(self, *argv: str, rc: int | None = 0) -> Result:
        return self.node.meshctl("exec", self.container, *argv, rc=rc)

    def address(self, network: str, six: bool = False) -> str:
        return next(str(a).split("/")[0] for n in self.json["NetworksAttachments"] if n["Network"]["Spec"]["Name"] == network
                    for a in n["Addresses"] if (":" in a) == six)


class Machine(Place, Node):
    """A host, router or switch. start() makes it a node."""

    def __init__(self, network: "Network", name: str):
        Place.__init__(self, network, name, f"/run/netns/{network.name}-{name}")
        self.folder = network.folder / name
        Node.__init__(self, network, name, self.netns, str(self.folder / "mesh.sock"), self.folder / "meshd.log")
        self.program = MESHD
        self.daemon: subprocess.Popen[str] | None = None

    def set_up(self, link: str, addresses: str = "", mtu: int = 1500) -> None:
        """addresses: none or several, "192.0.2.11/24 2001:db8::11/64"."""
        self.ip(*(f"addr add {a} dev {link}" for a in addresses.split()), f"link set {link} mtu {mtu} up")

    def gateway(self, *addresses: str) -> None:
        self.ip(*(f"route replace default via {a}" for a in addresses))

    def offloads(self, link: str, kind: str) -> None:
        """Makes a veth segment and merge as a card of that kind in OFFLOADS does."""
        tunnels, tso, gro = OFFLOADS[kind]
        self.run("ethtool", "-K", link, "tx-udp_tnl-segmentation", tunnels, "tx-udp_tnl-csum-segmentation", tunnels, "tso", tso, "gro", gro)

    def masquerade(self, link: str, random_ports: bool = False) -> None:
        """Makes a router a home router, whose outer link lets only answers in. random_ports: each destination sees another port."""
        self.nft(f"""table inet home {{
            chain out {{ type nat hook postrouting priority srcnat; oifname {link} masquerade {"fully-random" if random_ports else ""}; }}
            chain through {{ type filter hook forward priority filter; iifname {link} ct state != {{ established, related }} drop; }}
            chain in {{ type filter hook input priority filter; iifname {link} meta l4proto {{ tcp, udp }} ct state new drop; }}
        }}""")

    def one_to_one(self, public: str, private: str) -> None:
        """Makes a router translate between two IPv4 addresses as a cloud does, also for machines behind it. `public` must be routed to it."""
        self.nft(f"""table ip cloud {{
            chain in {{ type nat hook prerouting priority dstnat; ip daddr {public} dnat to {private}; }}
            chain out {{ type nat hook postrouting priority srcnat; ip saddr {private} snat to {public}; }}
        }}""")

    # --- the daemon
    def start(self, *options: str, driver: str = "ebpf", wait: bool = True, env: Mapping[str, str] | None = None) -> None:
        """Starts meshd, also again. Its resolv.conf names only its own loopback."""
        bpffs = self.folder / "run/bpf"
        if not bpffs.exists():
            bpffs.mkdir(parents=True)
            run("mount", "-t", "bpf", "bpf", str(bpffs))
        with open(self.logfile, "a") as log:
            self.daemon = self.spawn("unshare", "-m", "--propagation", "slave", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"',
                                     str(self.network.folder / "resolv.conf"), self.program, *meshd(self.folder)[1:], "--hostname", self.name,
                                     "--data-plane", driver, *options, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                     env={**self.network.env, **(env or {})})
        if wait:
            self.wait_started()

    def wait_started(self) -> None:
        assert self.daemon
        daemon = self.daemon
        wait_for(lambda: daemon.poll() is not None or self.get("/version"), 20, f"meshd on {self}")
        assert daemon.poll() is None, f"meshd on {self} ended:\n{self.log()[-2000:]}"

    def stop(self, how: int = signal.SIGTERM) -> None:
        """Ends the daemon. Its tasks stay."""
        assert self.daemon
        self.daemon.send_signal(how)
        self.daemon.wait(30 * SLOW * PATIENCE)

    def events(self, event: str) -> int:
        return int(re.findall(rf'{{event="{event}"}} (\d+)', self.get("/metrics"))[0])


class Cluster:
    """Nodes whose daemons run. The first is the manager."""

    def __init__(self, manager: Machine, address: str, *flags: str, init: bool = True):
        """flags: of `swarm init`."""
        self.manager, self.address, self.nodes = manager, address, [manager]
        if init:
            manager.meshctl("swarm", "init", "--advertise-addr", address, *flags)

    def join(self, node: Machine, address: str = "", *flags: str, role: str = "worker", rc: int | None = 0) -> Result:
        """address: the one that the node advertises, "" for its own choice."""
        token = self.manager.get("/swarm")["JoinTokens"][role.title()]
        p = node.meshctl("swarm", "join", "--token", token, *(["--advertise-addr", address] if address else []), *flags,
                         with_port(self.address, 2377), rc=rc)
        if p.returncode == 0:
            self.nodes.append(node)
            wait_for(lambda: self.manager.get(f"/nodes/{node.name}")["Status"]["State"] == "ready", 20, f"{node} to be ready")
        return p

    def overlay(self, name: str, *flags: str) -> None:
        self.manager.meshctl("network", "create", "-d", "overlay", *flags, name)

    def create(self, name: str, node: Machine, *flags: str, command: Sequence[str] = ()) -> None:
        """Creates a service with one task on that node, whose host name is `name`. Without a command the demo server answers at
        port 8000, and ECHO_PORT sends back what it gets by TCP."""
        self.manager.meshctl("service", "create", "-d", "--name", name, "--hostname", name, "--constraint", f"node.hostname=={node.name}",
                             "--stop-grace-period", "1s", *flags, IMAGE, *(command or SERVERS))

    def task(self, service: str) -> Task:
        """Waits for a task of the service to run. Other nodes learn of it a little later: begin with wait_answer."""
        def running() -> Any:
            tasks = self.manager.get(f"/tasks?filters=%7B%22service%22:%5B%22{service}%22%5D%7D")
            up = [t for t in tasks if t["Status"]["State"] == t["DesiredState"] == "running"]
            assert up, [t["Status"] for t in tasks]
            assert up[0]["Spec"]["ContainerSpec"].get("Args") != SERVERS or demo_listens(up[0]["Status"]["ContainerStatus"]["PID"])
            return up[0]

        task = wait_for(running, 30, f"a task of {service}")
        host = self.manager.get(f"/nodes/{task['NodeID']}")["Description"]["Hostname"]
        return Task(next(n for n in self.nodes if n.name == host), service, task)

    def service(self, name: str, node: Machine, *flags: str, command: Sequence[str] = ()) -> Task:
        self.create(name, node, *flags, command=command)
        return self.task(name)

    def wait_bulk_tcp(self, node: Machine, text: str) -> None:
        """Waits until the node's description of its ways for bulk TCP has this text."""
        def has() -> bool:
            said = self.manager.get(f"/_mesh/nodes/{node.name}")["BulkTCP"]
            assert text in said, said
            return True

        wait_for(has, 20, f"{node} to say {text!r}")

    def wait_fast_path(self, node: Machine, text: str) -> None:
        """Waits until the state of the nft driver's fast path begins with this text."""
        wait_for(lambda: f"Fast Path:\t\t{text}" in self.manager.meshctl("node", "inspect", "--pretty", node.name).stdout, 20, f"{node} to say {text!r}")

    def vip(self, service: str, network: str, six: bool = False) -> str:
        net = self.manager.get(f"/networks/{network}")
        four = next(ip_interface(v["Addr"]).ip for v in self.manager.get(f"/services/{service}")["Endpoint"]["VirtualIPs"] if v["NetworkID"] == net["Id"])
        return str(next(ip_interface(c["Subnet"]).ip + int(four) for c in net["IPAM"]["Config"] if ":" in c["Subnet"]) if six else four)


class Network(Site):
    """Owns machines, their processes and their files."""
    numbers = itertools.count()

    def __init__(self) -> None:
        name = f"mt{os.getpid()}x{next(self.numbers)}"
        self.folder = Path(FOLDERS + name)
        super().__init__(name, str(self.folder), {"MESHD_CONFIG": ""})
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        self.machines: list[Machine] = []
        self.threads: list[threading.Thread] = []
        self.ended, self.end = os.pipe()

    def logged(self) -> Iterable[Node]:
        return [m for m in self.machines if m.logfile.exists()]

    def remove(self) -> None:
        os.close(self.end)
        for t in self.threads:
            t.join()
        os.close(self.ended)
        remove(self.name)

    def watch(self, handlers: Mapping[Any, Callable[[], object]]) -> None:
        """Calls a file's handler whenever it is readable, in a thread. Closes the files when the network ends."""
        def loop() -> None:
            while self.ended not in (ready := select.select([self.ended, *handlers], [], [])[0]):
                for f in ready:
                    with contextlib.suppress(OSError):  # a packet is lost, as on a link that is down
                        handlers[f]()
            for f in handlers:
                f.close()

        self.threads.append(threading.Thread(target=loop, daemon=True))
        self.threads[-1].start()

    # --- machines
    def machine(self, name: str) -> Machine:
        m = Machine(self, name)
        run("ip", "netns", "add", os.path.basename(m.netns))
        self.machines.append(m)
        m.sysctl("net.ipv6.conf.default.accept_dad=0")
        m.ip("link set lo up")
        return m

    def router(self, name: str) -> Machine:
        m = self.machine(name)
        m.sysctl("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        return m

    def switch(self, name: str) -> Machine:
        m = self.machine(name)
        m.ip("link add br0 type bridge forward_delay 0 mcast_snooping 0", "link set br0 up")
        return m

    # --- links. Addresses are as for Machine.set_up.
    def cable(self, a: Machine, a_link: str, a_addresses: str, b: Machine, b_link: str, b_addresses: str, mtu: int = 1500) -> None:
        a.ip(f"link add name {a_link} type veth peer name {b_link} netns {os.path.basename(b.netns)}")
        a.set_up(a_link, a_addresses, mtu)
        b.set_up(b_link, b_addresses, mtu)

    def plug(self, m: Machine, link: str, addresses: str, switch: Machine, mtu: int = 1500) -> None:
        """The switch's port is named MACHINE-LINK."""
        port = f"{m.name}-{link}"
        self.cable(m, link, addresses, switch, port, "", mtu)
        switch.ip(f"link set {port} master br0")

    def tun(self, a: Machine, a_link: str, a_addresses: str, b: Machine, b_link: str, b_addresses: str, mtu: int = 1280, delay: float = 0) -> None:
        """A link without Ethernet headers, like those of WireGuard, OpenVPN and PPP. delay: the seconds that a packet takes."""
        def device(m: Machine, link: str, addresses: str) -> Any:
            with m.entered():
                f = open("/dev/net/tun", "r+b", buffering=0)
            fcntl.ioctl(f, TUNSETIFF, struct.pack("16sH22x", link.encode(), IFF_TUN | IFF_NO_PI))
            m.set_up(link, addresses, mtu)
            return f

        def arrive(to: Any, packet: bytes, due: float) -> None:
            if not select.select([self.ended], [], [], max(0, due - time.monotonic()))[0]:
                to.write(packet)

        def pass_on(source: Any, to: Any) -> None:
            if delay:
                line.submit(arrive, to, source.read(65536), time.monotonic() + delay)
            else:
                to.write(source.read(65536))

        line = ThreadPoolExecutor(1)
        x, y = device(a, a_link, a_addresses), device(b, b_link, b_addresses)
        self.watch({x: lambda: pass_on(x, y), y: lambda: pass_on(y, x)})

    # --- what many tests begin with
    def lan(self, nodes: int = 2, six: bool = False) -> list[Machine]:
        """Returns n1, n2, ..., the router and the client. six adds the second line's addresses.

            n1, n2, ... eth0 ── switch ── eth0 router wan ── eth0 client
            192.0.2.11, .12          192.0.2.1   203.0.113.1   203.0.113.9
            2001:db8:1::11, ::12  2001:db8:1::1  2001:db8:2::1  2001:db8:2::9
        """
        def inside(host: int) -> str:
            return f"192.0.2.{host}/24" + f" 2001:db8:1::{host}/64" * six

        def outside(host: int) -> str:
            return f"203.0.113.{host}/24" + f" 2001:db8:2::{host}/64" * six

        switch, router, client = self.switch("switch"), self.router("router"), self.machine("client")
        self.plug(router, "eth0", inside(1), switch)
        self.cable(router, "wan", outside(1), client, "eth0", outside(9))
        client.gateway("203.0.113.1", *["2001:db8:2::1"] * six)
        made = [self.machine(f"n{k + 1}") for k in range(nodes)]
        for host, m in enumerate(made, 11):
            self.plug(m, "eth0", inside(host), switch)
            m.gateway("192.0.2.1", *["2001:db8:1::1"] * six)
        return [*made, router, client]

    def cluster(self, nodes: Mapping[Machine, str], driver: str = "ebpf", options: Sequence[str] = (), encrypt: str = "") -> Cluster:
        """Makes a cluster of machines, each with the address that it advertises, and loads the demo image. A daemon that was
        started before keeps its driver and options. encrypt: the setting of `swarm init`, if it is not the default."""
        for m in nodes:
            if not m.daemon:
                m.start(*options, driver=driver, wait=False)
        for m in nodes:
            m.wait_started()
            m.load_images()
        first, *others = nodes
        cluster = Cluster(first, nodes[first], *([f"--encrypt={encrypt}"] if encrypt else []))
        for m in others:
            cluster.join(m, nodes[m])
        return cluster

    def lab(self, *flags: str) -> tuple[Cluster, Machine, dict[Machine, str]]:
        """Runs `meshctl lab up` with these flags, and loads the demo image on n1 alone. Returns the cluster, the client, and the addresses of the nodes."""
        run(MESHCTL, "lab", "up", "-q", "--name", self.name, *flags, env={**self.env, "MESHD": MESHD})
        addresses = {}
        for row in map(json.loads, run(MESHCTL, "lab", "ls", "--name", self.name, "--format", "json").stdout.splitlines()):
            m = Machine(self, row["name"])
            m.netns, m.sock, m.logfile = f"/run/netns/{row['netns']}", row["socket"], Path(f"/var/lib/mesh/{self.name}/{m.name}/meshd.log")
            self.machines.append(m)
            addresses[m] = row["address"]
        first, *others = addresses
        cluster, client = Cluster(first, addresses[first], init=False), Machine(self, "client")
        cluster.nodes += others
        first.load_images()
        client.netns = f"/run/netns/mesh-{self.name}-client"
        return cluster, client, addresses


def meshd(folder: Path) -> list[str]:
    """The command line of the daemon that has this folder."""
    name = f"{str(folder.parent).removeprefix(FOLDERS)}-{folder.name}"
    return [MESHD, "--name", name, "--state", f"{folder}/state", "--run", f"{folder}/run", "--socket", f"{folder}/mesh.sock", "--docker-socket", "off"]


def remove(name: str) -> None:
    """Removes a network in whatever state it is."""
    folder = Path(FOLDERS + name)
    if glob.glob(f"/run/netns/mesh-{name}-*") or os.path.exists(f"/run/mesh/{name}"):
        remove_lab(name, rc=None)
    for netns in glob.glob(f"/run/netns/{name}-*"):
        short = os.path.basename(netns)

        def kill_all() -> bool:
            pids = [int(pid) for pid in run("ip", "netns", "pids", short, rc=None).stdout.split() if int(pid) != os.getpid()]
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return not pids

        wait_for(kill_all, 20, f"the processes of {short} to end")
        node = folder / short.removeprefix(f"{name}-")
        if (node / "run").exists():
            # The nft driver also removes what the ebpf driver has left. That one would first load its programs, which takes seconds.
            run("nsenter", f"--net={netns}", *meshd(node), "--data-plane", "nft", "--purge", rc=None, env={**os.environ, "MESHD_CONFIG": ""})
            run("umount", "-l", f"{node}/run/bpf", rc=None)
        run("ip", "netns", "del", short, rc=None)
    shutil.rmtree(folder, ignore_errors=True)


def sweep_dead() -> None:
    """Removes the labs and networks of runs that were killed."""
    sweep_labs()
    for name in orphans(r"-(mt(\d+)x\d+)$", FOLDERS + "mt*"):
        remove(name)
