# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs in a task, and adds rows to the table of the guide to clustered programs:

    patroni_writer.py SETTINGS PREFIX

It appends "ID TIME SERVER" to PREFIX.rows for each acknowledged row, and to PREFIX.connections whenever it has reached a primary.
It ends after two hours."""
import importlib
import sys
import time
import uuid
from pathlib import Path

psycopg2 = importlib.import_module("psycopg2")  # Only the long tests install it.
PAUSE_S = 0.02


def write(settings: str, prefix: str) -> None:
    password = Path("/run/secrets/db-password").read_text().strip()
    end = time.monotonic() + 7200
    db = None

    with open(f"{prefix}.rows", "a", buffering=1) as log, open(f"{prefix}.connections", "a", buffering=1) as connections:
        while time.monotonic() < end:
            row = uuid.uuid4().hex
            try:
                is_new = not db
                db = db or psycopg2.connect(settings, password=password)
                with db, db.cursor() as cursor:
                    cursor.execute("INSERT INTO notes VALUES (%s) RETURNING inet_server_addr()", (row,))
                    server, = cursor.fetchone()
                    if is_new:
                        print(row, time.time(), server, file=connections)
                # A commit that was cancelled while it waited for its replica ends with a warning, and is not safe.
                if not db.notices:
                    print(row, time.time(), server, file=log)
                db.notices.clear()
            except psycopg2.Error:
                db = None
            time.sleep(PAUSE_S)


if __name__ == "__main__":
    write(*sys.argv[1:])
