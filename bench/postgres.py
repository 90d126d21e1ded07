#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The PostgreSQL of docs/guides/clusters.md changes its primary while clients write.

Each of ROUNDS (20) switchovers gives the time from Patroni's promotion to the first acknowledged row. Two groups of clients see the same switchover: one
calls db:5432, and the other HAProxy, which asks Patroni at the same interval and believes each answer. Then UPDATES (1) updates show how often writes pause."""
import os
import random
import re
import statistics
import sys
import time
from datetime import datetime
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
import debian_image  # noqa: E402
from figures import machine, table, write_json  # noqa: E402
from machines import Network  # noqa: E402
from meshlab import until  # noqa: E402
from patroni import PACKAGES, Database, Writer  # noqa: E402
from rebooting import Managers  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "20"))
UPDATES = int(os.environ.get("UPDATES", "1"))
HAPROXY = """
defaults
    mode tcp
    timeout connect 2s
    timeout client 1h
    timeout server 1h
    retries 0
listen primary
    bind :5432
    option httpchk GET /primary
    default-server check port 8008 inter 1s fall 1 rise 1 on-marked-down shutdown-sessions
    server db-1 db-1:5432
    server db-2 db-2:5432
    server db-3 db-3:5432
"""


def start_haproxy(cluster: Managers) -> None:
    """One task has one phase of checks for each member, as mesh.ready has. Several would let the earliest one win."""
    archive = debian_image.make(cluster.folder, "haproxy:1", ["haproxy"], texts={"haproxy.cfg": HAPROXY})
    cluster.manager.meshctl("load", "-q", "-i", str(archive))
    cluster.manager.meshctl("service", "create", "-q", "--name", "haproxy", "--network", "pg_default", "haproxy:1", "haproxy", "-f", "/haproxy.cfg")


def promoted_at(cluster: Managers, since: float) -> float:
    log = cluster.manager.meshctl("service", "logs", "--raw", "--timestamps", "--since", str(int(since)), "pg_db")
    times = [datetime.fromisoformat(at).timestamp() for at in re.findall(r"^(\S+) .*promoted self to leader", log.stdout + log.stderr, re.M)]
    return min(at for at in times if at >= since)


def switch_over(db: Database, writers: dict[str, Writer]) -> dict[str, float]:
    for writer in writers.values():
        writer.wait_writing()
    former = writers["mesh.ready"].rows()[-1].server
    time.sleep(random.uniform(0, 2))  # The promotion falls on any phase of the checks.

    began = time.time()
    db.type_in("Changing the primary")
    first = {name: until(lambda: [row.time for row in writer.rows(began) if row.server != former], 60, "the new primary", 0.5)[0]
             for name, writer in writers.items()}
    promoted = promoted_at(db.cluster, began)
    db.wait_well()
    return {name: at - promoted for name, at in first.items()}


def measure(cluster: Managers) -> dict[str, Any]:
    db = Database(cluster)
    start_haproxy(cluster)
    writers = {"mesh.ready": Writer(cluster, "direct"), "HAProxy": Writer(cluster, "proxied", "haproxy")}

    rounds = []
    for i in range(ROUNDS):
        rounds.append(switch_over(db, writers))
        print(f"switchover {i + 1} of {ROUNDS}: " + ", ".join(f"{name} {s:.2f} s" for name, s in rounds[-1].items()), flush=True)

    updates = [db.observe(writers["mesh.ready"], lambda: db.type_in("Updates and machines")) for _ in range(UPDATES)]
    return {"rounds": rounds, "updates": updates, "rows": {name: len(writer.rows()) for name, writer in writers.items()},
            "lost": {name: len(db.lost(writer.rows())) for name, writer in writers.items()}}


def main() -> None:
    if missing := debian_image.missing([*PACKAGES, "haproxy"]):
        sys.exit(f"{', '.join(missing)} not installed: make bench-postgres installs them")
    with Network() as network:
        (folder := network.folder / "files").mkdir()
        result = measure(Managers(network, folder))

    m = machine()
    print(f"\n{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    times = {name: [one[name] for one in result["rounds"]] for name in result["rows"]}
    peer = statistics.median(times["HAProxy"])
    table([[name, f"{statistics.median(s):.2f} s", f"{max(s):.2f} s", f"{statistics.median(s) / peer:.2f}", result["rows"][name], result["lost"][name]]
           for name, s in times.items()], ["promotion to first write", "median", "longest", "of HAProxy", "rows acknowledged", "lost"])
    for update in result["updates"]:
        print(f"\nan update of both services paused writes for {update['pauses_s']} s")

    write_json("bench-postgres", {"machine": m, **result})
    if any(result["lost"].values()):
        sys.exit("acknowledged rows were lost")


if __name__ == "__main__":
    main()
