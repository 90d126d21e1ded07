# SPDX-License-Identifier: GPL-2.0-or-later
"""Small files of the state directory are damaged. The daemon starts, or the command that its error names lets it start."""
import glob
import os
import re
import subprocess
from typing import Any

from meshlab import IMAGE, MESHD, wait_for

# The file, what is left of it (None: nothing), and whether the node is in its cluster afterwards.
CASES: list[tuple[str, bytes | None, bool]] = [
    *((name, left, True) for name in ("format", "swarm", "identity/node.key", "raft.mark", "images/index") for left in (b"", b"garbage", None)),
    ("dataplane.state", b"garbage", True),
    ("volumes/data/meta", b"", True),
    ("identity/data.key", b"", False),
]


def test_the_advice_works(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=1)
    lab.meshctl(1, "run", "--name", "mine", IMAGE, "sh", "-c", "echo precious >/file")
    lab.meshctl(1, "volume", "create", "data")
    for name, left, stays in CASES:
        lab.verb("kill", 1)
        path = f"{lab.state(1)}/{name}"
        if left is None:
            os.unlink(path)
        else:
            with open(path, "wb") as f:
                f.write(left)
        since = lab.log_sizes()
        if lab.meshctl(0, "lab", "start", "--name", lab.name, "n1", rc=None).returncode:
            said = lab.log(1, since[1])
            advice = re.search(r'run \\?"(meshd|rm) ([^"\\]+)', said)
            assert advice, said
            subprocess.run([MESHD if advice[1] == "meshd" else "rm", *advice[2].split()], check=True)
            lab.verb("start", 1)
        assert lab.get(1, "/volumes/data")["Name"] == "data", name
        assert (lab.raw(1, "GET", "/nodes")[0] == 200) == stays, name
        assert lab.get(1, f"/images/{IMAGE}/json") and lab.get(1, "/containers/mine/json"), name
    lab.verb("kill", 1)
    record, = glob.glob(lab.state(1) + "/tasks/*/task")
    os.truncate(record, 0)
    lab.verb("start", 1)
    assert glob.glob(lab.state(1) + "/forgotten/container-*/file")
    lab.meshctl(1, "swarm", "init")


def test_a_machine_that_forgets_the_cluster_joins_again_with_its_data(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=2)
    db, = lab.create("--name", "db", "--constraint", "node.hostname==n2", "--mount", "source=rows,target=/data", IMAGE)
    lab.exec(db, "sh", "-c", "echo precious >/data/row")
    former = lab.node_id(2)
    lab.verb("kill", 2)
    subprocess.run([MESHD, "--state", lab.state(2), "--forget-cluster"], check=True)
    lab.verb("start", 2)
    token = lab.meshctl(1, "swarm", "join-token", "-q", "worker").stdout.strip()
    lab.meshctl(2, "swarm", "join", "--token", token, "--advertise-addr", lab.addr(2), lab.addr(1))

    # The leader hears of the new node's tasks while it still has those of the former one.
    lab.create("--name", "web", "--constraint", "node.hostname==n2", "--constraint", f"node.id!={former}", IMAGE)
    assert "not its own" not in lab.log(2)

    lab.meshctl(1, "node", "rm", "--force", former)
    advice = "meshctl volume use rows n2"
    wait_for(lambda: advice in lab.meshctl(1, "service", "ps", "db").stderr, 30, "the advice")
    why = " ".join(lab.meshctl(1, "why", "db", rc=1).stdout.split())
    assert advice in why and "volume rm" not in why, why
    lab.meshctl(1, *advice.split()[1:])
    successor, = wait_for(lambda: [t for t in lab.running("db") if t["ID"] != db["ID"]], 30, "a new task")
    assert lab.meshctl(2, "exec", successor["Status"]["ContainerStatus"]["ContainerID"], "cat", "/data/row").stdout == "precious\n"
