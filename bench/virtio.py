#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""What a byte of TCP costs between two guests with virtio-net, which segments TCP and no tunnels. The guests run real daemons.

    client 192.0.2.9 ──┬── switch ──┬── guest n2 192.0.2.12 ── tasks
    task ── guest n1 192.0.2.11 ────┘

A guest's clock counts its instructions. The figures are those of both guests, so they lack the client of a published port, and the
hypervisor. Its work follows the number of frames.

VM_ROUNDS (3). MB (32) is the size of one transfer."""
import contextlib
import json
import os
import re
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from subprocess import Popen

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import installed, table, write_json  # noqa: E402
from machines import Machine, Network, sweep_dead  # noqa: E402
from meshlab import BUILD, IMAGE, IMAGES, ROOT  # noqa: E402

ROUNDS, MB = int(os.environ.get("VM_ROUNDS", "3")), int(os.environ.get("MB", "32"))
SECONDS = 600
BARE = "the bare link"


@dataclass
class Guest:
    client: Machine
    host: int
    process: "Popen[bytes]"

    @property
    def address(self) -> str:
        return f"192.0.2.{self.host}"

    def run(self, script: str) -> str:
        with self.client.connected(self.address, 23, seconds=SECONDS) as s:
            s.sendall(f"(set -e; {script}\n) </dev/null 2>&1; echo status $?; exit\n".encode())
            out, _, status = s.makefile().read().rpartition("status ")
        if status != "0\n":
            raise RuntimeError(f"in {self.address}: {script}\n{out}")
        return out.strip()

    def wait(self, script: str) -> str:
        return self.run(f"until {script}; do sleep 1; done 2>/dev/null")

    def start(self, *options: str) -> None:
        """Starts the daemon, also again."""
        self.run("if [ -e /run/pid ]; then read -r pid </run/pid; kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.2; done; fi;"
                 f"meshd --hostname n{self.host - 10} --data-plane ebpf {' '.join(options)} >>/run/meshd.log 2>&1 & echo $! >/run/pid")
        self.wait("meshctl version >/dev/null")

    def inside(self, service: str) -> str:
        """The beginning of a command line that runs a program in the network namespace and the cgroup of a task."""
        pid = self.wait(f"meshctl inspect -f '{{{{.State.Pid}}}}' $(meshctl ps -q -f name={service}) | grep '^[1-9]'")
        return f"echo 0 >/sys/fs/cgroup{self.run(f'cut -d: -f3 /proc/{pid}/cgroup')}/cgroup.procs; nsenter -t {pid} -n"

    def counters(self) -> tuple[int, int]:
        """The instructions and the received frames so far."""
        text = self.run("busybox cat /proc/timer_list /sys/class/net/eth0/statistics/rx_packets")
        now, *idle = map(int, re.findall(r"(?:now at|idle_sleeptime *:|iowait_sleeptime *:) (\d+)", text))
        return now - sum(idle), int(text.split()[-1])

    def event(self, name: str) -> int:
        return int(self.run(f"curl -s --unix-socket /run/mesh/mesh.sock http://meshd/metrics | grep 'event=.{name}.}}'").split()[-1])


@contextlib.contextmanager
def guest(switch: Machine, client: Machine, host: int) -> Iterator[Guest]:
    switch.ip(f"tuntap add tap{host} mode tap multi_queue vnet_hdr", f"link set tap{host} txqueuelen 10000 master br0 up")
    env = {**os.environ, "VM_TAP": f"tap{host}", "VM_NETNS": switch.netns, "VM_HOST": str(host)}
    with Popen([f"{ROOT}/tests/vm/boot.sh", "-i", BUILD, f"{HERE}/virtio.sh", "3600"], env=env) as process:
        try:
            yield Guest(client, host, process)
        finally:
            process.terminate()


def prepare(g: Guest) -> str:
    """Starts the daemon and makes the peers' devices. Returns the public key of WireGuard."""
    while g.process.poll() is None:
        with contextlib.suppress(OSError), g.client.connected(g.address, 23):
            break
        time.sleep(1)
    g.start("--tcp-shortcut", "off")
    return g.run(f"""meshctl load -q -i {IMAGES} >/dev/null; ip netns add peer
        ip link add br0 mtu 1450 up type bridge
        ip link add vx0 mtu 1450 master br0 up type vxlan id 42 remote 192.0.2.{23 - g.host} dstport 8472 noudpcsum
        ip link add task mtu 1450 master br0 up type veth peer name eth0 mtu 1450 netns peer
        ip -n peer addr add 198.18.0.{g.host}/24 dev eth0; ip -n peer link set eth0 up
        ip link add wg0 up type wireguard; ip addr add 198.18.1.{g.host}/24 dev wg0
        wg genkey | wg set wg0 listen-port 51820 private-key /dev/stdin; wg show wg0 public-key""")


Path = Callable[[str], object]  # runs iperf3 with these flags


def make_paths(n1: Guest, n2: Guest) -> tuple[dict[str, Path], dict[str, Path]]:
    """Returns the paths that never take the shortcut, and those that may."""
    with ThreadPoolExecutor() as pool:
        keys = list(pool.map(prepare, (n1, n2)))
    for g, other, key in (n1, n2, keys[1]), (n2, n1, keys[0]):
        g.run(f"wg set wg0 peer {key} endpoint {other.address}:51820 allowed-ips 198.18.1.0/24")
    print("the guests are up", flush=True)
    token = n1.run(f"meshctl swarm init --advertise-addr {n1.address} --dispatcher-heartbeat 60s >/dev/null; meshctl swarm join-token -q worker")
    n1.wait("grep -q 'taken over from before' /run/meshd.log")
    n2.run(f"meshctl swarm join --advertise-addr {n2.address} --token {token} {n1.address}:2377")
    n2.wait("grep -q 'taken over from before' /run/meshd.log")
    n1.run("meshctl network create -d overlay plain; meshctl network create -d overlay --opt encrypted safe")
    for name, node, flags in (("caller", 1, "--network plain"), ("called", 2, "--network plain -p 8000:8000 -p 5201:5201"),
                              ("sender", 1, "--network safe"), ("receiver", 2, "--network safe")):
        n1.run(f"meshctl service create -d --name {name} --constraint node.hostname==n{node} {flags} {IMAGE}")
    for place in "", "ip netns exec peer", n2.inside("called"), n2.inside("receiver"):
        n2.run(f"{place} iperf3 -s -i 0 -D")

    def to(address: str, place: str = "") -> Path:
        return lambda flags: n1.run(f"{place} iperf3 -i 0 -c {address} {flags}")

    def to_vip(caller: str, called: str) -> Path:
        place = n1.inside(caller)
        vips = json.loads(n1.run(f"meshctl service inspect {called}"))[0]["Endpoint"]["VirtualIPs"]
        address = next(v["Addr"] for v in vips if not v["Addr"].startswith("10.255.")).split("/")[0]
        n1.wait(f"{place} busybox wget -q -O /dev/null {address}:8000")
        return to(address, place)

    return ({BARE: to(n2.address), "VXLAN with a bridge": to("198.18.0.12", "ip netns exec peer"),
             "plain WireGuard": to("198.18.1.12"), "encrypted: task to a virtual IP": to_vip("sender", "receiver")},
            {"task to a virtual IP": to_vip("caller", "called"),
             "published port": lambda flags: n1.client.run("iperf3", "-i", "0", "-c", n1.address, *flags.split(), timeout=SECONDS)})


def cost(guests: tuple[Guest, Guest], path: Path, flags: str) -> list[int]:
    before = [g.counters() for g in guests]
    path(flags)
    after = [g.counters() for g in guests]
    return [sum(a[k] - b[k] for a, b in zip(after, before)) for k in (0, 1)]


def measure(guests: tuple[Guest, Guest], name: str, path: Path) -> dict[str, float]:
    """A short transfer tells what the start of the programs costs. Small buffers leave few bytes unsent at the end."""
    print(f"measuring {name}", flush=True)
    figures = {}
    start = min(cost(guests, path, "-n 1 -l 1") for _ in range(2))
    for way, flag in ("up", ""), ("down", "-R"):
        rounds = [cost(guests, path, f"-w 200K -n {MB}M {flag}") for _ in range(ROUNDS)]
        figures[way] = statistics.median(r[0] - start[0] for r in rounds) / (MB << 20)
        figures[f"frames {way}"] = statistics.median(r[1] - start[1] for r in rounds) / MB
    return figures


def arrivals(n2: Guest, path: Path) -> dict[str, float]:
    """How the tunnel packets of 16 connections arrive."""
    def counters() -> list[int]:
        return [n2.event("decap"), *map(int, re.findall(r"rx_queue_\d_packets: (\d+)", n2.run("ethtool -S eth0")))]

    before = counters()
    path(f"-P 16 -w 200K -n {MB}M")
    merged, *queues = (a - b for a, b in zip(counters(), before))
    return {"tunnel packets that are merged into one": sum(queues) / merged, "share of the busier of two queues": max(queues) / sum(queues)}


def report(figures: dict[str, dict[str, float]], arrived: dict[str, float]) -> None:
    ways = "up", "down"
    table([[name, *(f"{f[w]:.2f}" for w in ways), *(f"{f[w] / figures[BARE][w]:.2f}" for w in ways), *(f"{f[f'frames {w}']:.0f}" for w in ways)]
               for name, f in figures.items()], ["path", "instructions a byte: up", "down", "of the bare link: up", "down", "frames a MB: up", "down"])
    print("", *(f"{what}: {value:.2f}" for what, value in arrived.items()), sep="\n")
    write_json("bench-virtio", {"paths": figures, "arrivals": arrived})


def main() -> None:
    if not installed("qemu-system-x86_64", "iperf3", "wg"):
        return
    sweep_dead()
    with Network() as network:
        switch, client = network.switch("switch"), network.machine("client")
        network.plug(client, "eth0", "192.0.2.9/24", switch)
        with guest(switch, client, 11) as n1, guest(switch, client, 12) as n2:
            others, ours = make_paths(n1, n2)
            figures = {name: measure((n1, n2), name, path) for name, path in others.items()}
            figures |= {f"tunnel: {name}": measure((n1, n2), name, path) for name, path in ours.items()}
            arrived = arrivals(n2, ours["task to a virtual IP"])
            n2.start()
            n1.start()
            n1.wait("[ $(meshctl node inspect --pretty n1 n2 | grep -c 'shortcut to') = 2 ]")
            figures |= {f"shortcut: {name}": measure((n1, n2), f"{name} with the shortcut", path) for name, path in ours.items()}
    report(figures, arrived)


if __name__ == "__main__":
    main()
