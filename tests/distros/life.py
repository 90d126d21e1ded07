# SPDX-License-Identifier: GPL-2.0-or-later
"""What happens to the README's cluster later. m1 is its manager, and the service web answers at port 8080.

Each event gets the three machines, and its docstring is its name."""
import concurrent.futures
import contextlib
import http.client
import shlex
import socket
import threading
from collections.abc import Iterator

from machines import SWITCH, Failed, Server

OFF_S = 60  # systemd's own limit is 90 s
IMAGE = "mesh-demo:1"
# At its stop signal it takes longer than the unit's limit, logs, needs the network, and saves.
STORE = shlex.quote(f"trap 'sleep 4; echo saving; nc {SWITCH} 80 -e true && echo saved >/data/state; exit 0' USR1; "
                    "touch /data/state; while :; do sleep 1 & wait; done")
# A service that knows nothing of meshd, a mount that the boot does not wait for, and a short limit for meshd's stop.
SURROUNDINGS = """
    printf '[Service]\\nExecStart=sleep infinity\\n[Install]\\nWantedBy=multi-user.target\\n' >/etc/systemd/system/vpn.service
    mkdir -p /srv/disk /mnt/data /etc/systemd/system/meshd.service.d
    echo '/srv/disk /mnt/data none bind,nofail' >>/etc/fstab
    printf '[Service]\\nTimeoutStopSec=3\\n' >/etc/systemd/system/meshd.service.d/short.conf
    systemctl daemon-reload; systemctl enable --now vpn; systemctl start mnt-data.mount"""


def get(m: Server, port: int) -> None:
    """One request from the switch."""
    with m.site.switch.submit(socket.socket).result() as s:
        c = http.client.HTTPConnection(m.address, port)
        try:
            s.settimeout(10)
            s.connect((m.address, port))
            c.sock = s
            c.request("GET", "/slow?ms=200")
            answer = c.getresponse()
            answer.read()
        except (OSError, http.client.HTTPException) as e:
            raise Failed(f"{m.address}:{port}: {e}") from e
    if answer.status != 200:
        raise Failed(f"{m.address}:{port}: status {answer.status}")


@contextlib.contextmanager
def no_request_fails(m: Server, *ports: int) -> Iterator[None]:
    """Clients overlap, so that requests are open at every moment."""
    over = threading.Event()

    def ask(port: int) -> None:
        while not over.is_set():
            get(m, port)
        get(m, port)

    with concurrent.futures.ThreadPoolExecutor(4 * len(ports)) as pool:
        clients = [pool.submit(ask, port) for port in 4 * ports]
        try:
            yield
        finally:
            over.set()
    for client in clients:
        client.result()


def wait_settled(m1: Server) -> None:
    m1.wait_for("[ $(meshctl node ls | grep -c Ready) = 3 ] && meshctl service ls --format '{{.Replicas}}' | awk -F/ '$1 != $2 { exit 1 }'")


def has_programs(m1: Server, m2: Server, m3: Server) -> None:
    """m3, whose apt skips Recommends, has what names and the firewall need"""
    m3.ask("command -v haproxy; command -v uacme; command -v nft")


def worker_reboots(m1: Server, m2: Server, m3: Server) -> None:
    """m3 reboots: no request fails, and its containers stop in time and first"""
    m3.ask(SURROUNDINGS)
    m1.ask(f"""for m in m1 m2; do meshctl node update --availability pause $m; done
        meshctl service create -q --name one -p 81:8000 -e LISTEN_DELAY_MS=3000 {IMAGE}
        for m in m1 m2; do meshctl node update --availability active $m; done
        meshctl service create -q --name store --constraint node.hostname==m3 --stop-signal USR1 \\
            --mount type=bind,source=/mnt/data,target=/data {IMAGE} sh -c {STORE}""")
    m3.ask(f"meshctl run -d --name deaf --restart unless-stopped --stop-timeout 2 {IMAGE} sleep 99999")

    with no_request_fails(m2, 8080, 81):
        m3.shut_down(OFF_S)
        m3.start()
        wait_settled(m1)

    m3.wait_for("grep -x saved /mnt/data/state && meshctl exec deaf true")
    log = m3.ask("journalctl -b -1 -o cat").partition("meshd stopped")[2]
    if "Stopping vpn.service" not in log or "Unmounting mnt-data.mount" not in log:
        raise Failed(f"the VPN or the mount has not outlasted meshd:\n{m3.ask('journalctl -b -1 -n 100')}")


def manager_reboots(m1: Server, m2: Server, m3: Server) -> None:
    """the only manager reboots: no request fails"""
    with no_request_fails(m2, 8080, 81):
        m1.shut_down(OFF_S)
        m1.start()
        wait_settled(m1)


def units_stop(m1: Server, m2: Server, m3: Server) -> None:
    """both units of m3 stop and start: its containers go on, and keep docker.sock"""
    m3.ask(f"""meshctl run -d --name proxy -v /var/run/docker.sock:/docker.sock {IMAGE}
        pid=$(meshctl inspect --format '{{{{.State.Pid}}}}' proxy)
        systemctl restart meshd; systemctl stop meshd.socket meshd; systemctl start meshd.socket meshd
        meshctl -H unix:///proc/$pid/root/docker.sock exec deaf true""")


def reboots_without_daemon(m1: Server, m2: Server, m3: Server) -> None:
    """m3 reboots in time while its daemon is stopped"""
    m3.ask("systemctl stop meshd.socket meshd")
    m3.shut_down(OFF_S)
    m3.start()
    wait_settled(m1)
    m3.wait_for("meshctl exec deaf true")


def disk_comes_late(m1: Server, m2: Server, m3: Server) -> None:
    """m2 loses its power, and waits for the disk with its state"""
    m2.ask("""systemctl stop meshd.socket meshd; mv /var/lib/mesh /srv/disk; mkdir /var/lib/mesh
        mount --bind /srv/disk /var/lib/mesh; systemctl start meshd; sync""")
    m2.cut_power()
    m2.start()
    m2.ask("systemctl status meshd | grep 'does not have its state'; meshctl ps 2>&1 | grep 'does not have its state'")
    m2.ask("mount --bind /srv/disk /var/lib/mesh")
    m2.wait_for("meshctl info | grep 'Swarm: active'")
    wait_settled(m1)


def is_purged(m1: Server, m2: Server, m3: Server) -> None:
    """apt purge --autoremove leaves nothing on m3"""
    m3.ask("apt-get purge -y --autoremove meshd")
    left = m3.ask("cat /proc/[0-9]*/comm | grep -E 'mesh|echo-server' || true; ls -d /var/lib/mesh /etc/mesh /run/mesh 2>/dev/null || true")
    if left:
        raise Failed(f"left: {left}")


EVENTS = has_programs, worker_reboots, manager_reboots, units_stop, reboots_without_daemon, disk_comes_late
