#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""From a webhook at a worker's front door to the first new task, without a build. ROUNDS (20) pushes to a repository on the same machine."""
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/support"))
from figures import machine, table, write_json  # noqa: E402
from meshlab import Lab, until  # noqa: E402
from repository import Repository  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS", "20"))
STACK = """
services:
  web:
    image: mesh-demo:1
    environment: [MESH_COMMIT]
    deploy: {labels: {mesh.http.host: shop.test}, update_config: {monitor: 100ms}}
"""


def webhook(lab: Any) -> bool:
    url = f"http://{lab.members[1].address}/.well-known/mesh/push/shop"
    return bool(lab.client("curl", "-s", "-w", "%{http_code}", "-H", "X-Gitlab-Token: sesame", "-d", "{}", url, rc=None).stdout == "202")


def one_push(lab: Any, repo: Repository) -> tuple[float, float]:
    def states() -> list[str]:
        return [t["Status"]["State"] for t in lab.members[0].call("GET", "/tasks") if commit in str(t["Spec"])]

    until(lambda: lab.members[0].call("GET", "/_mesh/stacks/shop")["Releases"][0]["State"] == "completed", 60, "the release", 0.1)
    commit = repo.push({"stack.yml": STACK})
    begin = time.monotonic()
    assert webhook(lab)
    until(states, 60, "a new task", 0.01)
    created = time.monotonic() - begin
    until(lambda: "running" in states(), 60, "the task to run", 0.01)
    return created, time.monotonic() - begin


def main() -> None:
    with tempfile.TemporaryDirectory() as folder, Lab("b", nodes=2) as lab:
        repo, manager, secret = Repository(Path(folder)), lab.members[0], Path(folder, "secret")
        repo.push({"stack.yml": STACK})
        secret.write_text("sesame")
        manager.meshctl("secret", "create", "hook", str(secret))
        manager.meshctl("stack", "follow", str(repo.bare), "-c", "stack.yml", "--interval", "1h", "--webhook-secret", "hook", "shop")
        until(lambda: webhook(lab), 60, "the front door", 0.1)
        figures = dict(zip(("a new task exists", "it runs"), zip(*(one_push(lab, repo) for _ in range(ROUNDS)))))
    m = machine()
    print(f"{m['cpu']}, {m['cores']} cores, kernel {m['kernel']}, load {m['load']:.1f}\n")
    table([[k, f"{statistics.median(v):.2f} s", f"{max(v):.2f} s"] for k, v in figures.items()] + [["aim", "", "2 s"]], ["after the webhook", "median", "worst"])
    write_json("bench-push", {"machine": m, "seconds": figures})


if __name__ == "__main__":
    main()
