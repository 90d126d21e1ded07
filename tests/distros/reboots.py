# SPDX-License-Identifier: GPL-2.0-or-later
"""Three managers with PostgreSQL, its standby and a replicated site are rebooted: by the leader, and all at once.

Each event gets the three machines, and its docstring is its name."""
import concurrent.futures
import contextlib
import itertools
import shlex
import socket
import struct
import threading
from collections import Counter
from collections.abc import Iterator

from life import IMAGE, OFF_S, get, wait_settled
from machines import Failed, Server

SITE = 82
LABELS = "volume-label=mesh.copies=2,volume-label=mesh.copies.every=10s,volume-label=mesh.copies.failover=auto"
# The task takes PostgreSQL from its machine. Its user has no name in the image.
POSTGRES = shlex.quote("""PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; mkdir -p /data/pg; chown 65534 /data/pg; chmod 700 /data/pg
    exec /usr/bin/setpriv --reuid 65534 --regid 65534 --clear-groups sh -ec '[ -e /data/pg/PG_VERSION ] ||
    { initdb -D /data/pg -U db -A trust --locale C; echo "host all all all trust" >>/data/pg/pg_hba.conf; }; exec postgres -D /data/pg -h 0.0.0.0 -k ""'""")
SYSTEM_PATHS = ("/usr", "/usr"), ("/usr/lib", "/lib"), ("/usr/lib64", "/lib64"), ("/etc/passwd", "/etc/passwd")
SYSTEM = " ".join(f"--mount type=bind,source={source},target={target},readonly" for source, target in SYSTEM_PATHS)
NO_SERVER = "mkdir -p /etc/postgresql-common; echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf"
INSTALL = "apt-get update; DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-confold"
acknowledged: set[int] = set()
numbers = itertools.count()


def sql(m: Server, statement: str) -> list[str]:
    """Returns the first column. The client is on the switch, because a process that entered a machine would hold up its shutdown."""
    hello, query, rows = struct.pack("!i", 3 << 16) + b"user\0db\0database\0postgres\0\0", statement.encode() + b"\0", []
    with m.site.switch.submit(socket.socket).result() as s, s.makefile("rb") as answers:
        s.settimeout(5)
        s.connect((m.address, 5432))
        for message in struct.pack("!i", len(hello) + 4) + hello, b"Q" + struct.pack("!i", len(query) + 4) + query:
            s.sendall(message)
            while (head := answers.read(5))[:1] != b"Z":
                if len(head) < 5 or head[:1] == b"E":
                    raise OSError(f"{m.name}: {statement} has failed")
                body = answers.read(int.from_bytes(head[1:], "big") - 4)
                if head[:1] == b"D":
                    rows.append(body[6:].decode())
            answers.read(1)
    return rows


@contextlib.contextmanager
def rows_are_written(*machines: Server) -> Iterator[None]:
    over = threading.Event()

    def write() -> None:
        for m in itertools.cycle(machines):
            with contextlib.suppress(OSError):
                sql(m, f"insert into written values ({(n := next(numbers))})")
                acknowledged.add(n)
            if over.wait(0.2):
                return

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            over.set()
    writer.result()


def check_all(m1: Server) -> None:
    wait_settled(m1)
    m1.wait_for(f"psql -h {m1.address} -U db postgres -c 'select 1'")
    if lost := acknowledged - {int(n) for n in sql(m1, "select n from written")}:
        raise Failed(f"{len(lost)} of {len(acknowledged)} acknowledged rows are lost")
    nodes = "meshctl service ps site -f desired-state=running --format '{{.Node}}'"
    with contextlib.suppress(Failed):
        m1.wait_for(f"[ \"$({nodes} | sort | xargs)\" = 'm1 m1 m2 m2 m3 m3' ]")
    if set((spread := Counter(m1.ask(nodes).split())).values()) != {2}:
        raise Failed(f"the replicas are not spread: {dict(spread)}")


def database_starts(m1: Server, m2: Server, m3: Server) -> None:
    """all are managers, with PostgreSQL, its standby and a site"""
    for m in m1, m2, m3:
        m.ask(f"{NO_SERVER}; {INSTALL} postgresql")
    m1.ask(f"""meshctl node promote m2 m3
        meshctl service create -q --name site --replicas 6 -p {SITE}:8000 {IMAGE}
        meshctl service create -q --name db -p 5432:5432 --stop-signal INT {SYSTEM} --mount source=rows,target=/data,{LABELS} {IMAGE} sh -c {POSTGRES}""")
    m1.wait_for(f"psql -h {m1.address} -U db postgres -c 'create table written (n int primary key)'")
    m1.wait_for("meshctl doctor --no-connect >/run/said; grep 'standby of volume' /run/said && ! grep 'cannot take over' /run/said")
    check_all(m1)


def leader_reboots_all(m1: Server, m2: Server, m3: Server) -> None:
    """node reboot --all --if-required: one at a time, and no request or row is lost"""
    machines, rebooted = [m1, m2, m3], list[Server]()
    for m in machines:
        m.ask("touch /run/reboot-required")
    m1.wait_for("[ $(meshctl node ls | grep -c 'Reboot required') = 3 ]")
    leader = next(m for m in machines if m1.ask(f"meshctl node inspect --format '{{{{.ManagerStatus.Leader}}}}' {m.name}").strip() == "true")
    m1.ask("meshctl node reboot --all --if-required --detach")
    over, before = threading.Event(), len(acknowledged)

    def staying() -> Server:
        """The leader goes last, and by then the first machine is back."""
        return leader if len(rebooted) < 2 else rebooted[0]

    def ask() -> None:
        while not over.is_set():
            get(staying(), SITE)

    with rows_are_written(*machines), concurrent.futures.ThreadPoolExecutor(4) as pool:
        clients = [pool.submit(ask) for _ in range(4)]
        try:
            for _ in range(1200):
                off = [m for m in machines if m.process.poll() is not None]
                said = [] if off else staying().ask("meshctl node inspect --format '{{.Reboot.State}}' m1 m2 m3 || true").split()
                if len(off) > 1 or "failed" in said:
                    raise Failed(f"off: {[m.name for m in off]}\n{staying().ask('meshctl node inspect --pretty m1 m2 m3')}")
                for m in off:
                    rebooted.append(m)
                    m.stop()
                    m.start()
                if said == ["done"] * 3 or over.wait(0.5):
                    break
        finally:
            over.set()
    for client in clients:
        client.result()
    if len(acknowledged) == before:
        raise Failed("the database has taken no row")
    if sorted(m.name for m in rebooted) != ["m1", "m2", "m3"]:
        raise Failed(f"rebooted were {[m.name for m in rebooted]}")
    check_all(m1)


def all_reboot_at_once(m1: Server, m2: Server, m3: Server) -> None:
    """all reboot at once, in each order of return: no row is lost, and the replicas are spread"""
    for order in itertools.permutations((m1, m2, m3)):
        with rows_are_written(*order), concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(Server.shut_down, order, [2 * OFF_S] * 3))
        for m in order[:2]:
            m.start()
        # Two managers lead by themselves, and give the third machine up.
        order[0].wait_for(f"meshctl node ls | grep '{order[2].name}.*Down'")
        order[2].start()
        check_all(m1)


def database_goes(m1: Server, m2: Server, m3: Server) -> None:
    """m1 is the only manager again"""
    m1.ask("meshctl service rm db site; meshctl node demote m2 m3")
    m1.wait_for("[ $(meshctl node ls --format '{{.ManagerStatus}}' | grep -c .) = 1 ]")


EVENTS = database_starts, leader_reboots_all, all_reboot_at_once, database_goes
