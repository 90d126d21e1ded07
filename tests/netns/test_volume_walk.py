# SPDX-License-Identifier: GPL-2.0-or-later
"""The random walk of tests/sim/test_copies.c against real daemons. MESH_WALK_SEED and MESH_WALK_ROUNDS choose another one.

The writer counts on from the last line in its volume, and acknowledges each number in a file outside. So a start on an earlier
copy, a second writer and a lost write all show as a number that comes twice or is missing.
"""
import os
import random
import signal
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for

# It writes for half a second more when it is told to stop.
WRITER = """left=-1; trap left=10 TERM; n=$(tail -n 1 /d/log)
while [ $left != 0 ]; do n=$((n + 1)); left=$((left - 1)); echo $n >>/d/log && echo $n >>/out/acks; usleep 50000; done"""


def numbers(path: Path) -> list[int]:
    return list(map(int, path.read_text().split())) if path.exists() else []


class Walk:
    def __init__(self, lab: Lab, folder: Path, seed: int) -> None:
        self.lab, self.folder, self.random = lab, folder, random.Random(seed)
        self.acks, self.phrase = folder / "acks", ("--passphrase-file", str(folder / "phrase"), str(folder / "saved"))
        (folder / "phrase").write_text("a phrase that is long enough")
        self.create("db")

    def ctl(self, *args: str) -> str:
        return str(self.lab.meshctl(1, *args).stdout)

    def service(self) -> str:
        return self.ctl("service", "ls", "--format", "{{.Name}}").strip()

    def create(self, name: str) -> None:
        self.ctl("service", "create", "-d", "--name", name, "--restart-delay", "1s", "--mount", f"type=bind,src={self.folder},dst=/out",
                 "--mount", "src=rows,dst=/d,volume-label=mesh.copies=2,volume-label=mesh.copies.every=3s", IMAGE, "sh", "-c", WRITER)

    def copies(self, state: str) -> list[int]:
        found = [c for v in self.lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"]]
        return [int(c["Hostname"][1:]) for c in found if c["State"] == state and (state != "standby" or "TakenAt" in c)]

    def log(self, k: int) -> list[int]:
        return numbers(Path(self.lab.state(k), "volumes/rows/_data/log"))

    def node(self) -> int:
        """The node of the copy in use is chosen more often."""
        return self.random.choice([1, 2, 3, *self.copies("in use") * 3])

    def check(self) -> None:
        acks = numbers(self.acks)
        assert all(a < b for a, b in zip(acks, acks[1:])), "a number came twice"
        log = max(map(self.log, self.lab.nodes), key=len)
        assert log == list(range(1, len(log) + 1)) and len(log) >= max(acks, default=0), "a write is lost"

    def writes(self) -> None:
        had = len(numbers(self.acks))
        wait_for(lambda: len(numbers(self.acks)) > had + 12, 120, "the writer to go on")

    def power_off(self, k: int) -> None:
        self.lab.verb("kill", k)
        for cmdline in Path("/proc").glob("[0-9]*/cmdline"):
            with suppress(OSError):
                if b"/out/acks" in cmdline.read_bytes() and (cmdline.parent / "root/d").samefile(f"{self.lab.state(k)}/volumes/rows/_data"):
                    os.kill(int(cmdline.parent.name), signal.SIGKILL)

    def start(self, k: int) -> None:
        self.lab.verb("start", k)
        self.lab.wait_nodes()

    def step_move(self) -> None:
        self.lab.meshctl(1, "volume", "move", "-d", "rows", f"n{self.random.randint(1, 3)}", rc=None)

    step_move_again = step_move_once_more = step_move

    def step_cancel(self) -> None:
        self.lab.meshctl(1, "volume", "move", "--cancel", "rows", rc=None)

    def step_drain(self) -> None:
        node = f"n{self.node()}"
        self.ctl("node", "update", "--availability", "drain", node)
        self.writes()
        self.ctl("node", "update", "--availability", "active", node)

    def step_update(self) -> None:
        self.ctl("service", "update", "-d", "--force", self.service())

    def step_rename(self) -> None:
        self.ctl("service", "rm", was := self.service())
        self.create("db" if was != "db" else "postgres")

    def step_prune(self) -> None:
        for k in self.lab.nodes:
            self.lab.meshctl(k, "container", "prune", "-f")
            self.lab.meshctl(k, "volume", "prune", "-af")
        self.lab.meshctl(1, "volume", "prune", "-f", "--old", "rows", rc=None)

    def step_rest(self) -> None:
        self.ctl("service", "scale", f"{self.service()}=0")
        self.step_prune()
        self.ctl("service", "scale", "-d", f"{self.service()}=1")

    def step_kill(self) -> None:
        self.lab.verb("kill", k := self.node())
        self.start(k)

    def step_boot_without_disk(self) -> None:
        self.power_off(k := self.node())
        folder = Path(self.lab.state(k), "volumes")
        # A task that was just starting has its mount of the disk, and writes on.
        disk = folder.rename(folder.with_name("disk"))
        self.start(k)
        self.step_prune()
        self.power_off(k)
        if not (folder / "rows").exists() and (disk / "rows").exists():
            (disk / "rows").rename(folder / "rows")
        self.lab.run(["rm", "-r", str(disk)])
        self.start(k)

    def step_backup(self) -> None:
        Path(self.phrase[-1]).unlink(missing_ok=True)
        self.ctl("swarm", "backup", *self.phrase)

    def step_restore(self) -> None:
        self.ctl("swarm", "leave", "--force")
        self.ctl("swarm", "restore", "--advertise-addr", self.lab.addr(1), *self.phrase)
        self.lab.wait_nodes()
        self.step_prune()
        self.step_backup()  # workers follow only a swarm that knows of this restore

    def step_promote(self) -> None:
        """The copy that was in use keeps what the standby lacks, until the user names it."""
        self.step_cancel()
        self.step_prune()
        self.ctl("service", "scale", f"{self.service()}=0")
        wait_for(lambda: not any(self.lab.get(k, "/containers/json") for k in self.lab.nodes), 30, "the writer to end")
        to = wait_for(lambda: self.copies("standby"), 60, "a standby")[0]
        self.ctl("volume", "use", "rows", f"n{to}")
        self.lab.meshctl(1, "volume", "prune", "-f", "--old", rc=None)
        self.check()
        self.acks.write_text("".join(f"{n}\n" for n in self.log(to)))
        self.ctl("volume", "prune", "-f", "--old", "rows")
        self.ctl("service", "scale", "-d", f"{self.service()}=1")
        self.writes()


@pytest.mark.long
def test_no_write_is_lost_on_a_random_walk(fresh_lab: Any, tmp_path: Path) -> None:
    walk = Walk(fresh_lab(nodes=3), tmp_path, int(os.environ.get("MESH_WALK_SEED", "1")))
    walk.writes()
    walk.step_backup()
    steps = [name for name in vars(Walk) if name.startswith("step_")] * int(os.environ.get("MESH_WALK_ROUNDS", "4"))
    walk.random.shuffle(steps)
    for step in steps:
        print(step, walk.ctl("volume", "ls", "--format", "{{.Node}} {{.State}}").splitlines())
        getattr(walk, step)()
        if walk.random.random() < 0.6:
            walk.writes()
        walk.check()
    walk.writes()
    walk.check()
