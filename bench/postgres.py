#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The PostgreSQL of docs/guides/clusters.md changes its primary while clients write.

Each of ROUNDS (20) switchovers gives the time from Patroni's promotion to the first INSERT, and to the first commit, which also waits for a replica.
Two groups of clients see the same switchover: one calls db:5432, and the other HAProxy, which asks Patroni at the same interval and believes each answer.
Then UPDATES (1) updates show how often writes pause."""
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
from patroni import PACKAGES, Database, Row, Writer  # noqa: E402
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


def switch_over(db: Database, writers: dict[str, Writer]) -> dict[str, dict[str, float]]:
    for writer in writers.values():
        writer.wait_writing()
    former = writers["mesh.ready"].rows()[-1].server
    time.sleep(random.uniform(0, 2))  # The promotion falls on any phase of the checks.

    began = time.time()
    db.type_in("Changing the primary")
    for writer in writers.values():
        until(lambda: [row for row in writer.rows(began) if row.server != former], 60, "the new primary", 0.5)
    promoted = promoted_at(db.cluster, began)
    db.wait_well()

    def delay(rows: list[Row]) -> float:
        return next(row.time for row in rows if row.server != former) - promoted

    return {name: {"insert_s": delay(writer.first_inserts(began)), "commit_s": delay(writer.rows(began))} for name, writer in writers.items()}


def measure(cluster: Managers) -> dict[str, Any]:
    db = Database(cluster)
    start_haproxy(cluster)
    writers = {"mesh.ready": Writer(cluster, "direct"), "HAProxy": Writer(cluster, "proxied", "haproxy")}

    rounds = []
    for i in range(ROUNDS):
        rounds.append(switch_over(db, writers))
        print(f"switchover {i + 1} of {ROUNDS}: " + ", ".join(f"{name} {s['insert_s']:.2f} s" for name, s in rounds[-1].items()), flush=True)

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
    for key, title in ("insert_s", "promotion to first INSERT"), ("commit_s", "promotion to first commit"):
        times = {name: [one[name][key] for one in result["rounds"]] for name in result["rows"]}
        peer = statistics.median(times["HAProxy"])
        table([[name, f"{statistics.median(s):.2f} s", f"{max(s):.2f} s", f"{statistics.median(s) / peer:.2f}"] for name, s in times.items()],
              [title, "median", "longest", "of HAProxy"])
        print()
    print(f"{sum(result['lost'].values())} of {sum(result['rows'].values())} acknowledged rows were lost")
    for update in result["updates"]:
        print(f"an update of both services paused writes for {update['pauses_s']} s")

    write_json("bench-postgres", {"machine": m, **result})
    if any(result["lost"].values()):
        sys.exit("acknowledged rows were lost")


if __name__ == "__main__":
    main()
