# SPDX-License-Identifier: GPL-2.0-or-later
"""The random walk of tests/sim/volume_copies/walk.h against real daemons. MESH_WALK_SEED and MESH_WALK_ROUNDS choose another one.

The writer counts on from the last line in its volume, and acknowledges each number in a file outside. So a start on an earlier
copy, a second writer and a lost write all show as a number that comes twice or is missing. Only a failover from a machine that
was cut off may give up numbers, and none that is more than MAX_AGE_S older than the cut.
"""
import os
import random
import shutil
import signal
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab, wait_for

# It writes for half a second more when it is told to stop.
WRITER = """left=-1; trap left=10 TERM; n=$(tail -n 1 /d/log)
while [ $left != 0 ]; do n=$((n + 1)); left=$((left - 1)); echo $n >>/d/log && echo $n >>/out/acks
read t _ </proc/uptime; echo $n $t >>/out/times; usleep 50000; done"""
MAX_AGE_S = 10
LABELS = "".join(f",volume-label=mesh.copies{label}" for label in ("=2", ".every=3s", ".failover=auto", f".max-age={MAX_AGE_S}s"))


def numbers(path: Path) -> list[int]:
    return list(map(int, path.read_text().split())) if path.exists() else []


class Walk:
    def __init__(self, lab: Lab, folder: Path, seed: int) -> None:
        self.lab, self.folder, self.random = lab, folder, random.Random(seed)
        self.out = Path(f"/run/mesh/{lab.name}/out")  # below /run, so that it keeps no machine
        self.out.mkdir()
        self.acks, self.phrase = self.out / "acks", ("--passphrase-file", str(folder / "phrase"), str(folder / "saved"))
        (folder / "phrase").write_text("a phrase that is long enough")
        self.failovers = 0
        self.since = 0  # the number of acknowledgements before the last failover
        self.create("db")

    def ctl(self, *args: str) -> str:
        return str(self.lab.meshctl(1, *args).stdout)

    def service(self) -> str:
        return self.ctl("service", "ls", "--format", "{{.Name}}").strip()

    def create(self, name: str) -> None:
        self.ctl("service", "create", "-d", "--name", name, "--restart-delay", "1s", "--mount", f"type=bind,src={self.out},dst=/out",
                 "--mount", "src=rows,dst=/d" + LABELS, IMAGE, "sh", "-c", WRITER)

    def copies(self, state: str) -> list[int]:
        found = [c for v in self.lab.get(1, "/_mesh/volumes")["Volumes"] for c in v["Copies"]]
        return [int(c["Hostname"][1:]) for c in found if c["State"] == state and (state != "standby" or "TakenAt" in c)]

    def log(self, k: int) -> list[int]:
        return numbers(Path(self.lab.state(k), "volumes/rows/_data/log"))

    def node(self) -> int:
        """The node of the copy in use is chosen more often."""
        return self.random.choice([1, 2, 3, *self.copies("in use") * 3])

    def check(self) -> None:
        acks = numbers(self.acks)[self.since:]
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

    def waits_for(self, *reasons: str) -> bool:
        return any(reason in t["Status"].get("Err", "") for t in self.lab.tasks() if t["DesiredState"] != "shutdown" for reason in reasons)

    def settled(self) -> tuple[int, int]:
        """The nodes of the copy in use and of its standby, when no move is open and the standby has caught up."""
        self.step_cancel()
        self.writes()
        mark = numbers(self.acks)[-1]
        standby = wait_for(lambda: [k for k in self.copies("standby") if len(self.log(k)) >= mark], 60, "a pass", 0.2)[0]
        return self.copies("in use")[0], standby

    def remove_copy(self, k: int) -> None:
        wait_for(lambda: not self.lab.get(k, "/containers/json"), 30, "the old task to end", 0.2)
        self.ctl("service", "scale", f"{self.service()}=0")
        wait_for(lambda: not self.lab.meshctl(1, "volume", "rm", "--node", f"n{k}", "rows", rc=None).returncode, 30, "the copy to be free", 0.5)
        self.ctl("service", "scale", "-d", f"{self.service()}=1")

    def join(self, k: int) -> None:
        token = self.ctl("swarm", "join-token", "-q", "worker").strip()
        self.lab.meshctl(k, "swarm", "join", "--advertise-addr", self.lab.addr(k), "--token", token, self.lab.at(1) + ":2377")
        self.lab.wait_nodes()

    def step_cut_another(self) -> None:
        home, _ = self.settled()
        self.lab.verb("cut", k := self.random.choice([k for k in self.lab.nodes if k != home]))
        wait_for(lambda: "Down" in self.ctl("node", "ls"), 120, "a node to be down", 0.5)
        self.lab.verb("heal", k)
        self.lab.wait_nodes()

    def step_cut_with_clients(self) -> None:
        """The writer's client is outside the network, so a node that is cut off still reaches it. The manager must stay."""
        if self.settled()[0] == 1:
            wait_for(lambda: not self.lab.meshctl(1, "volume", "move", "rows", f"n{self.random.randint(2, 3)}", rc=None).returncode, 60, "a move", 1)
        home, standby = self.settled()
        wait_for(lambda: "cannot take over" not in self.lab.meshctl(1, "doctor", "--no-connect", rc=None).stdout, 30, "the fence", 0.5)
        before = len(numbers(self.acks))
        self.lab.verb("cut", home)
        cut = float(Path("/proc/uptime").read_text().split()[0])
        wait_for(lambda: self.copies("in use") == [standby] or self.waits_for("older than the silence"), 60, "a decision", 0.5)
        self.lab.verb("heal", home)
        self.lab.wait_nodes()
        self.writes()
        if self.copies("in use") == [home]:
            return

        self.failovers += 1
        acks = numbers(self.acks)
        [self.since] = (i for i in range(before, len(acks)) if acks[i] <= acks[i - 1])
        times = [line.split() for line in self.acks.with_name("times").read_text().splitlines()]
        first_lost = [float(t) for n, t in times if int(n) == acks[self.since]][-2]
        assert first_lost >= cut - MAX_AGE_S and len(self.log(home)) >= acks[self.since - 1]
        self.remove_copy(home)

    def step_stop_daemon(self) -> None:
        k = self.random.choice([2, 3, *[k for k in self.copies("in use") if k != 1] * 3])
        self.lab.verb("stop", k)
        self.lab.wait_nodes(1, "down")
        self.start(k)

    def step_set_disk_back(self) -> None:
        """The standby has all writes then, so none may be lost."""
        home, _ = self.settled()
        folder, image = Path(self.lab.state(home), "volumes/rows"), self.folder / "image"
        self.lab.run(["cp", "-a", str(folder), str(image)])
        _, standby = self.settled()
        self.ctl("service", "scale", f"{self.service()}=0")
        wait_for(lambda: not self.lab.get(home, "/containers/json") and self.log(standby) == self.log(home), 60, "the last writes", 0.2)
        self.lab.verb("kill", home)
        shutil.rmtree(folder)
        shutil.move(image, folder)
        self.start(home)
        self.ctl("service", "scale", "-d", f"{self.service()}=1")
        wait_for(lambda: self.waits_for("was set back", "the copy in use is gone"), 60, "the task to wait", 0.2)
        self.step_prune()
        self.check()
        self.ctl("volume", "use", "rows", f"n{standby}")
        self.writes()
        self.remove_copy(home)

    def step_restore_old_backup(self) -> None:
        """The volume is on a node that has joined after the backup."""
        home, _ = self.settled()
        k = self.random.choice([k for k in (2, 3) if k != home])
        self.lab.meshctl(k, "swarm", "leave", "--force")
        self.ctl("node", "rm", "--force", f"n{k}")
        self.step_backup()
        self.join(k)
        wait_for(lambda: not self.lab.meshctl(1, "volume", "move", "rows", f"n{k}", rc=None).returncode, 60, "the move", 1)
        self.step_prune()
        self.ctl("swarm", "leave", "--force")
        self.ctl("swarm", "restore", "--advertise-addr", self.lab.addr(1), *self.phrase)
        self.lab.wait_nodes(2)
        wait_for(lambda: self.waits_for("the copy in use is gone", "is missing from the disk"), 60, "the task to wait", 0.2)
        self.check()
        self.lab.meshctl(k, "swarm", "leave", "--force")
        self.join(k)
        self.step_backup()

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

    def step_pool_shrinks(self) -> None:
        """The data moves to a machine that its pool wants to give back at once, and then leaves it."""
        self.step_cancel()
        self.ctl("machine", "pool", "create", "p", "--driver", "lab", "--min", "1", "--max", "1", "--down", "1s")
        [name] = (row["name"] for row in self.lab.ls() if row["name"].startswith("p-"))
        self.lab.meshctl(1, "volume", "move", "rows", name, rc=None, timeout=120)
        self.ctl("machine", "pool", "update", "--min", "0", "p")
        if self.random.random() < 0.5:
            self.ctl("service", "scale", f"{self.service()}=0")

        def has_decided() -> bool:
            reason = self.ctl("machine", "pool", "ps", "--format", "{{.Reason}}")
            return "volume" in reason or not reason
        wait_for(has_decided, 60, "the pool to keep the machine or give it back", 0.3)
        self.ctl("service", "scale", "-d", f"{self.service()}=1")
        self.writes()
        self.lab.meshctl(1, "machine", "pool", "rm", "p", timeout=180)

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
        self.since = 0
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
    assert walk.failovers
