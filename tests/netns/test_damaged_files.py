# SPDX-License-Identifier: GPL-2.0-or-later
"""Small files of the state directory are damaged. The daemon starts, or the command that its error names lets it start."""
import glob
import os
import re
import subprocess
from typing import Any

from meshlab import IMAGE, MESHD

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
