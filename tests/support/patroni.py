# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the PostgreSQL of docs/guides/clusters.md as it is printed, under writers that record what was acknowledged."""
import json
import re
import shutil
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import debian_image
from console import page
from meshlab import ROOT, SUPPORT, wait_for
from rebooting import Managers

GUIDE = page("guides/clusters.md")
PAUSE_S = 0.5  # A longer gap between two acknowledged rows is a pause.


def section(title: str) -> str:
    """Returns the guide from this heading to the next one."""
    return re.split(r"^##+ ", re.split(rf"^##+ {title}\n", GUIDE, flags=re.M)[1], flags=re.M)[0]


def packages_of(dockerfile: str) -> list[str]:
    return str(re.findall(r"--no-install-recommends ([\w -]+)", dockerfile)[0]).split()


PACKAGES = packages_of(page("examples/postgres/Dockerfile"))


def load_debian(cluster: Managers, packages: list[str]) -> None:
    """The Dockerfiles of the guide begin with this image."""
    cluster.manager.meshctl("load", "-q", "-i", str(debian_image.make(cluster.folder, "debian:12", packages)), timeout=300)


@dataclass(frozen=True)
class Row:
    id: str
    time: float
    server: str


class Writer:
    """This service has a task on each node. host replaces the one that the guide names."""

    def __init__(self, cluster: Managers, name: str, host: str = "db") -> None:
        self.folder = cluster.folder / name
        self.folder.mkdir()
        self.folder.chmod(0o777)
        shutil.copy(Path(SUPPORT, "patroni_writer.py"), self.folder)

        settings = re.findall(r"^host=db (.*)$", GUIDE, re.M)[0]
        cluster.manager.meshctl("service", "create", "-q", "--name", name, "--mode", "global", "--network", "pg_default", "--secret", "db-password",
                                "--stop-signal", "KILL", "--restart-delay", "0s", "--mount", f"type=bind,src={self.folder},dst=/writer",
                                "-e", "NODE={{.Node.Hostname}}", "patroni:1",
                                "sh", "-c", f"exec python3 /writer/patroni_writer.py 'host={host} {settings}' /writer/$NODE", timeout=300)

    def rows(self, since: float = 0) -> list[Row]:
        """Returns the rows whose commit was acknowledged."""
        return self.read("*.rows", since)

    def first_inserts(self, since: float) -> list[Row]:
        """Returns the first row of each connection, with the time before its commit."""
        return self.read("*.connections", since)

    def read(self, pattern: str, since: float) -> list[Row]:
        lines = [line.split() for file in self.folder.glob(pattern) for line in file.read_text().splitlines(True) if line.endswith("\n")]
        return sorted((Row(row, float(at), server) for row, at, server in lines if float(at) >= since), key=lambda row: row.time)

    def wait_writing(self) -> None:
        since = time.time()
        wait_for(lambda: len(self.rows(since)) > 50, 60, "rows to be acknowledged", every=0.3)


class Database:
    def __init__(self, cluster: Managers) -> None:
        self.cluster = cluster
        self.folder = Path(shutil.copytree(Path(ROOT, "docs/examples/postgres"), cluster.folder / "postgres"))
        load_debian(cluster, PACKAGES)
        self.type_in("PostgreSQL")
        self.wait_well()

    def type_in(self, title: str) -> None:
        self.cluster.type_in(section(title), self.folder)

    def primary(self) -> Any:
        def ready() -> Any:
            only, = [t for t in self.cluster.running("pg_db") if t["Status"].get("Readiness", {}).get("Ready")]
            return only

        return wait_for(ready, 60, "one ready member", every=0.3)

    def ask(self, sql: str) -> list[str]:
        return self.cluster.exec(self.primary(), "psql", "-Atc", sql).split()

    def wait_well(self) -> None:
        """Waits for three members, of which one is a synchronous replica that could take over."""
        def has_all_roles() -> bool:
            members = json.loads(self.cluster.exec(self.primary(), "patronictl", "list", "-f", "json"))
            assert sorted(m["Role"] for m in members if m["State"] in ("running", "streaming")) == ["Leader", "Replica", "Sync Standby"], members
            return True

        try:
            for service in "pg_etcd", "pg_db":
                self.cluster.wait_running(service, 3)
            wait_for(has_all_roles, 60, "a leader and two replicas", every=1)
        except AssertionError:
            for command in ["stack", "ps", "pg"], ["service", "logs", "--timestamps", "--tail", "300", "pg_db"]:
                said = self.cluster.manager.meshctl(*command, rc=None)
                print(said.stdout, said.stderr)
            raise

    def timeline(self) -> int:
        """Each promotion begins a new timeline, also that of the member that was the primary before."""
        return int(self.ask("SELECT pg_walfile_name(pg_current_wal_lsn())")[0][:8], 16)

    def lost(self, rows: list[Row]) -> set[str]:
        return {row.id for row in rows} - set(self.ask("SELECT id FROM notes"))

    def observe(self, writer: Writer, event: Callable[[], object]) -> dict[str, Any]:
        """Runs the event between two stretches of writes, and says what the writers have seen."""
        since = time.time()
        writer.wait_writing()
        event()
        self.wait_well()
        writer.wait_writing()

        rows = writer.rows(since)
        steps = list(zip(rows, rows[1:]))
        return {"rows": len(rows), "lost": len(self.lost(writer.rows())), "changes": sum(a.server != b.server for a, b in steps),
                "pauses_s": [round(b.time - a.time, 2) for a, b in steps if b.time - a.time > PAUSE_S]}
