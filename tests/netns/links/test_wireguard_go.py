# SPDX-License-Identifier: GPL-2.0-or-later
"""The life of wireguard-go on n1. n2 has the kernel's WireGuard where there is one, as in `make check-vm`.

    n1 .11 ── a ═══ encrypted network ═══ b ── n2 .12
"""
import os
import re
import shutil
import signal
import stat
from pathlib import Path

from machines import ECHO_PORT, Cluster, Machine, Network
from meshlab import run, wait_for
from test_confinement import differences, table


def processes(node: Machine) -> list[int]:
    found = run("pgrep", "-x", "wireguard-go", "--runstates", "R,S,D,T", rc=None).stdout.split()
    in_namespace = run("ip", "netns", "pids", Path(node.netns).name).stdout.split()
    return [int(pid) for pid in found if pid in in_namespace]


def wait_encryption(cluster: Cluster, node: Machine, pattern: str) -> str:
    def said() -> list[str]:
        return re.findall(f"^Encryption:\t+({pattern})", cluster.manager.meshctl("node", "inspect", "--pretty", node.name).stdout, re.M)

    return str(wait_for(said, 30, f"{node} to say {pattern!r}")[0])


def test_wireguard_go_is_confined_outlives_the_daemon_and_is_replaced(network: Network, tmp_path: Path) -> None:
    n1, n2, _, _ = network.lan()
    n1.ip("tuntap add meshwg mode tun")  # A device that exists keeps its kind, also where the kernel has WireGuard.
    for program in "ip", "nsenter", "unshare", "sh", "mount", "crun":
        (tmp_path / program).symlink_to(shutil.which(program) or program)
    n1.start(env={"PATH": str(tmp_path)})
    cluster = network.cluster({n2: "192.0.2.12", n1: "192.0.2.11"})

    # The node notices that the program is installed, and starts it only for an encrypted network.
    wait_encryption(cluster, n1, "none: .*apt install wireguard-go")
    (tmp_path / "wireguard-go").symlink_to(shutil.which("wireguard-go") or "wireguard-go")
    key = wait_encryption(cluster, n1, "WireGuard, public key [^,\n]+")
    assert processes(n1) == []
    cluster.overlay("safe", "--opt", "encrypted")
    a, b = cluster.service("a", n1, "--network", "safe"), cluster.service("b", n2, "--network", "safe")

    def both_talk() -> None:
        b.wait_answer(a.address("safe"), 8000)
        a.wait_answer(b.address("safe"), 8000)
        a.bulk(b.address("safe"), ECHO_PORT)

    both_talk()
    [first] = processes(n1)
    files = n1.folder / "run/wireguard"
    assert differences(table()["wireguard-go"], first) == []
    assert os.listdir(f"/proc/{first}/root/dev") == ["net"] and not Path(f"/proc/{first}/root/usr/bin").exists()
    assert str(n1.folder) not in Path(f"/proc/{first}/mountinfo").read_text()
    assert (files.stat().st_uid, stat.S_IMODE(files.stat().st_mode)) == (0, 0o700)

    n1.stop()
    both_talk()
    n1.start()
    cluster.service("later", n1, "--network", "safe").wait_answer(b.address("safe"), 8000)
    assert processes(n1) == [first]

    # The first is an adopted process, and the second is the daemon's child.
    for reason in "it has ended", "it was ended by signal 9":
        [victim] = processes(n1)
        os.kill(victim, signal.SIGKILL)
        wait_for(lambda: processes(n1) not in ([], [victim]), 20, "another process")
        both_talk()
        assert f'name=wireguard-go reason="{reason}"' in n1.log()
    assert wait_encryption(cluster, n1, "WireGuard, public key [^,\n]+") == key

    n1.meshctl("swarm", "leave")
    wait_for(lambda: not processes(n1) and not files.exists() and "meshwg" not in n1.ip("link"), 30, "the process and its device to go")
