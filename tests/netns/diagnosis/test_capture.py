# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl capture through a unix socket; test_remote.py has TLS, ssh and a manager that does not lead.

    laptop ── n1 (manager, eBPF; a task of "web") ── n2 (nft; a task of "web", and that of "db")
"""
import fcntl
import os
import pty
import re
import resource
import signal
import socket
import struct
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from captured import Capture, interfaces, packet_sockets
from machines import ECHO_PORT, IFF_NO_PI, IFF_TUN, SERVERS, TUNSETIFF, Cluster, Machine, Network, Place, Task
from meshlab import BUILD, IMAGE, MESHCTL, MESHD, run, wait_for


@dataclass
class Site:
    cluster: Cluster
    n1: Machine
    n2: Machine
    laptop: Machine
    db: Task
    web: list[Task]

    def capture(self, folder: Path, *args: str, **popen: Any) -> Capture:
        return Capture(self.laptop, {**self.n1.network.env, "DOCKER_HOST": f"unix://{self.n1.sock}"}, folder, *args, **popen)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with Network() as network:
        n1, n2, _, laptop = network.lan(six=True)
        n2.start(driver="nft", wait=False)
        cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"})
        cluster.overlay("back", "--ipv6")
        cluster.create("db", n2, "--network", "back")
        n1.meshctl("service", "create", "-d", "--name", "web", "--replicas", "2", "--replicas-max-per-node", "1", "--network", "back",
                   "--stop-grace-period", "1s", IMAGE, *SERVERS)

        def both_run() -> list[Task]:
            tasks = [t for t in n1.get("/tasks?filters=%7B%22service%22:%5B%22web%22%5D%7D") if t["Status"]["State"] == "running"]
            return [Task(n, "web", next(t for t in tasks if t["NodeID"] == n1.get(f"/nodes/{n.name}")["ID"])) for n in (n1, n2)] if len(tasks) == 2 else []

        made = Site(cluster, n1, n2, laptop, cluster.task("db"), wait_for(both_run, 30, "the tasks of web"))
        for task in made.web:
            for six in False, True:
                made.db.wait_answer(task.address("back", six), 8000)
        yield made


def tcpdump(file: Path, *args: str) -> list[str]:
    return run("tcpdump", "-Z", "root", "-nr", str(file), *args).stdout.splitlines()


def name_of(task: Task) -> str:
    return f"{task.name}.{task.json['Slot']}.{task.json['ID'][:12]}@{task.node.name}"


def send(place: Place, data: bytes, times: int = 1) -> None:
    """Sends datagrams over the loopback device to port 9."""
    with place.socket(kind=socket.SOCK_DGRAM) as s:
        for _ in range(times):
            s.sendto(data, ("127.0.0.1", 9))


def test_all_tasks_are_interfaces_of_one_file(site: Site, tmp_path: Path) -> None:
    file = tmp_path / "web.pcapng"
    file.write_bytes(bytes(1 << 20))
    file.chmod(0o644)
    capture = site.capture(tmp_path, "-w", str(file), "web", "udp", "port", "8000 or 9").wait_says("capturing", 2)
    for task in site.web:
        for six in False, True:
            site.db.ask(task.address("back", six), 8000, udp=True)
            site.db.ask(task.address("back", six), 8000)
        send(task, f"inside {task.node.name}".encode())
    send(site.db, b"of another service")

    assert capture.stop().endswith("\n10 packets captured, 0 dropped\n")
    assert file.stat().st_mode & 0o777 == 0o600
    found = {i.name: i for i in interfaces(file.read_bytes())}
    assert found.keys() == {name_of(task) for task in site.web}
    for task in site.web:
        interface = found[name_of(task)]
        assert (len(interface.packets), interface.delivered, interface.dropped) == (5, 5, 0)
        assert interface.packets[-1].endswith(f"inside {task.node.name}".encode())
        for address in task.address("back"), task.address("back", six=True):
            assert len(tcpdump(file, f"src {address}")) == len(tcpdump(file, f"dst {address}")) == 1
        wait_for(lambda: not packet_sockets(task), 10, "the socket to close")


def test_a_pipe_gets_each_packet_at_once_and_ends_the_capture(site: Site, tmp_path: Path) -> None:
    reader = site.laptop.spawn("tcpdump", "-Z", "root", "-c", "1", "-nr", "-", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    capture = site.capture(tmp_path, "db", "udp and host localhost", stdout=reader.stdin).wait_says("capturing")
    send(site.db, b"one")
    assert reader.wait(20) == 0 and reader.stdout and "127.0.0.1.9: UDP, length 3" in reader.stdout.read()
    assert capture.wait().endswith("1 packet captured, 0 dropped\n")
    wait_for(lambda: not packet_sockets(site.db), 10, "the socket to close")


def test_large_packets_are_whole_and_a_tun_device_is_filtered(site: Site, tmp_path: Path) -> None:
    task, file = site.web[0], tmp_path / "file"
    with task.entered():
        tun = open("/dev/net/tun", "r+b", buffering=0)
    with tun:
        fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"tun0", IFF_TUN | IFF_NO_PI))
        task.ip("addr add 198.51.100.1/24 dev tun0", "link set tun0 up")
        capture = site.capture(tmp_path, "-w", str(file), "web", f"udp dst port 9 or tcp port {ECHO_PORT}").wait_says("capturing", 2)
        with task.socket(kind=socket.SOCK_DGRAM) as s:
            for port in 9, 10:
                s.sendto(b"tunnelled", ("198.51.100.2", port))
        task.bulk(site.db.address("back"), ECHO_PORT)
        assert capture.stop().endswith(" 0 dropped\n")

    assert [line.split(" > ")[1] for line in tcpdump(file, "udp")] == ["198.51.100.2.9: UDP, length 9"]
    lengths = [int(re.findall(r"length (\d+)", line)[0]) for line in tcpdump(file, "-q", "-e", "tcp")]
    assert max(lengths) > 5000 and sum(lengths) > 2 << 18
    assert sum(lengths) + 51 == sum(len(p) for i in interfaces(file.read_bytes()) for p in i.packets)


def test_a_stalled_reader_loses_counted_packets(site: Site, tmp_path: Path) -> None:
    def rss() -> int:
        return sum(int(Path(f"/proc/{n.daemon.pid}/statm").read_text().split()[1]) for n in (site.n1, site.n2) if n.daemon) * resource.getpagesize()

    capture = site.capture(tmp_path, "db", "udp port 9", stdout=subprocess.PIPE).wait_says("capturing")
    before = rss()
    for _ in range(20):
        send(site.db, bytes(50000), 100)
        assert site.n1.meshctl("exec", site.db.container, "echo", "other streams go on").stdout == "other streams go on\n"
    assert rss() < before + (20 << 20)

    capture.interrupt()
    assert capture.process.stdout
    with open(capture.process.stdout.fileno(), "rb", closefd=False) as out:
        interface, = interfaces(out.read())
    assert interface.dropped and interface.delivered == len(interface.packets) == 2000 - interface.dropped
    assert capture.wait().endswith(f"\n{interface.delivered} packets captured, {interface.dropped} dropped\n")


def test_a_killed_client_leaves_no_socket(site: Site, tmp_path: Path) -> None:
    capture = site.capture(tmp_path, "web", stdout=subprocess.PIPE).wait_says("capturing", 2)
    for task in site.web:
        send(task, bytes(50000), 200)
        assert packet_sockets(task) == 1
    capture.process.kill()
    wait_for(lambda: not any(map(packet_sockets, site.web)), 10, "the sockets to close")


def test_tasks_come_and_go_while_the_reader_stalls(site: Site, tmp_path: Path) -> None:
    def sockets() -> set[str]:
        assert site.n2.daemon
        return {os.readlink(fd) for fd in Path(f"/proc/{site.n2.daemon.pid}/fd").iterdir()}

    site.cluster.create("late", site.n2, "--replicas", "0", command=["sleep", "1000"])
    capture = site.capture(tmp_path, "late", "udp", stdout=subprocess.PIPE).wait_says("has no running task")
    site.n1.meshctl("service", "scale", "-d", "late=1")
    task = site.cluster.task("late")
    capture.wait_says(f"capturing {name_of(task)}")
    tap = f"socket:[{task.run('cat', '/proc/net/packet').stdout.split()[-1]}]"
    send(task, bytes(50000), 400)
    assert tap in wait_for(sockets)
    site.n1.meshctl("service", "update", "-d", "--constraint-rm", "node.hostname==n2", "--constraint-add", "node.hostname==n1", "late")
    wait_for(lambda: tap not in sockets(), 20, "the socket to release the namespace")
    moved = site.cluster.task("late")
    wait_for(lambda: packet_sockets(moved), 10, "the capture to begin on another node")
    send(moved, b"moved")

    site.n1.meshctl("service", "rm", "late")
    assert capture.process.stdout
    with open(capture.process.stdout.fileno(), "rb", closefd=False) as out:
        first, second = interfaces(out.read())
    assert first.dropped == 400 - len(first.packets)
    assert (second.name, len(second.packets)) == (name_of(moved), 1)
    assert "the service was removed" in capture.wait()


def test_a_file_that_cannot_grow_ends_with_a_whole_packet(site: Site, tmp_path: Path) -> None:
    capture = site.capture(tmp_path, "-w", str(tmp_path / "file"), "db", "udp port 9").wait_says("capturing")
    resource.prlimit(capture.process.pid, resource.RLIMIT_FSIZE, (120000, 120000))
    send(site.db, bytes(50000), 3)
    assert "2 packets captured, 1 dropped\ncannot write" in capture.wait(1)
    assert len(tcpdump(tmp_path / "file")) == 2


def test_what_capture_refuses(site: Site, tmp_path: Path) -> None:
    kept, new = tmp_path / "kept", tmp_path / "new"
    kept.write_text("kept")
    site.cluster.create("bare", site.n2, "--network", "host", "--replicas", "0")
    for args, rc, text in [(["db", "port 80 or"], 125, "filter 'port 80 or': "), (["db", "ip6 protochain 6"], 125, "cannot run this filter"),
                           (["nope"], 1, "not found"), (["bare"], 1, "is on the host's network")]:
        for file in kept, new:
            assert text in site.capture(tmp_path, "-w", str(file), *args).wait(rc)
    assert kept.read_text() == "kept" and not new.exists()

    master, terminal = pty.openpty()
    with open(master), open(terminal):
        assert "not written to a terminal" in site.capture(tmp_path, "db", stdout=terminal).wait(125)
    assert "No space left" in site.capture(tmp_path, "-w", "/dev/full", "db").wait(1)
    assert "not a swarm manager" in run(MESHCTL, "-H", f"unix://{site.n2.sock}", "capture", "db", rc=1).stderr


def test_a_task_that_moves_to_the_hosts_network_is_left_out(site: Site, tmp_path: Path) -> None:
    site.cluster.create("mover", site.n2, "--replicas", "0", command=["sleep", "1000"])
    capture = site.capture(tmp_path, "-w", str(tmp_path / "file"), "mover").wait_says("has no running task")
    site.n1.meshctl("service", "update", "-d", "--network-add", "host", "--replicas", "1", "mover")
    capture.wait_says("is not captured: it is on the host's network")
    send(site.n2, b"of the host")
    assert "0 packets captured" in capture.stop(1)
    assert tcpdump(tmp_path / "file") == []


def test_a_node_that_is_lost_down_or_too_old_is_named(site: Site, tmp_path: Path) -> None:
    file = tmp_path / "file"
    capture = site.capture(tmp_path, "-w", str(file), "web", "udp port 9").wait_says("capturing", 2)
    site.n2.stop(signal.SIGKILL)
    capture.wait_says("node n2: its tasks are not captured: ")
    site.capture(tmp_path, "-w", "/dev/null", "web").wait_says("node n2: its tasks are not captured: ").stop(1)

    site.n2.program = f"{BUILD}/without-capture/meshd"
    site.n2.start(driver="nft")
    wait_for(lambda: site.n1.meshctl("exec", site.db.container, "true"), 20, "n2 to connect")
    site.capture(tmp_path, "-w", "/dev/null", "web").wait_says('does not know "capture": upgrade it').stop(1)

    site.n2.stop(signal.SIGKILL)
    site.n2.program = MESHD
    site.n2.start(driver="nft")
    capture.wait_says(f"capturing {name_of(site.web[1])}", 2)
    send(site.web[1], b"again")
    assert capture.stop(1).endswith("1 packet captured, 0 dropped\nthe capture is incomplete: it may lack packets of tasks on n2\n")
    assert len(interfaces(file.read_bytes())) == 2


@pytest.mark.long
def test_a_silent_client_is_given_up_but_not_a_stalled_reader(site: Site, tmp_path: Path) -> None:
    stalled = site.capture(tmp_path, "db", "udp port 9", stdout=subprocess.PIPE).wait_says("capturing")
    send(site.db, bytes(50000), 400)
    silent = site.capture(tmp_path, "-w", "/dev/null", "web").wait_says("capturing", 2)
    silent.process.send_signal(signal.SIGSTOP)
    wait_for(lambda: not any(map(packet_sockets, site.web)), 40, "the sockets to close")
    silent.process.send_signal(signal.SIGCONT)
    assert "the connection to the manager has ended" in silent.wait(1)
    assert packet_sockets(site.db) == 1
    counts = re.findall(r"\n(\d+) packets? captured, (\d+) dropped\n$", stalled.stop())
    assert sum(map(int, counts[0])) == 400


@pytest.mark.long
def test_tshark_reads_a_pod_on_a_macvlan(site: Site, tmp_path: Path) -> None:
    site.n1.meshctl("network", "create", "-d", "macvlan", "--scope", "swarm", "-o", "parent=eth0", "--subnet", "192.0.2.0/24", "--gateway", "192.0.2.1",
                    "--ip-range", "192.0.2.192/27", "lan")
    site.cluster.create("main", site.n1, "--label", "mesh.pod=both", "--network", "lan")
    site.cluster.create("side", site.n1, "--label", "mesh.pod=both", "--network", "lan", command=["sleep", "1000"])
    main, side = map(site.cluster.task, ("main", "side"))
    site.laptop.wait_answer(main.address("lan"), 8000)

    reader = site.laptop.spawn("tshark", "-n", "-i", "-", "-c", "2", "-T", "fields", "-e", "frame.interface_name", "-e", "frame.packet_flags_direction",
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    capture = site.capture(tmp_path, "side", "udp port 8000", stdout=reader.stdin).wait_says("with the other tasks of its pod")
    site.laptop.ask(main.address("lan"), 8000, udp=True)
    assert reader.wait(60) == 0 and reader.stdout
    assert [(line.split()[0], int(line.split()[1], 0)) for line in reader.stdout] == [(name_of(side), 1), (name_of(side), 2)]
    capture.wait()
