# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl machine create, ls and rm with the driver lab. The network namespaces tell which machines exist."""
import glob
import json
import os
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import BUILD, IMAGE, IMAGES, MESHCTL, SLOW, wait_for

DRIVER = f"{BUILD}/mesh-machine-lab"


class Computer:
    """A user's home, and the lab in which that user's machines are."""

    def __init__(self, home: Path, lab: str) -> None:
        self.home, self.lab = home, lab
        self.env = {"HOME": str(home), "PATH": f"{home}:{os.environ['PATH']}"}

    def start(self, *args: str) -> subprocess.Popen[str]:
        return subprocess.Popen([MESHCTL, *args], env=self.env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def __call__(self, *args: str, rc: int | None = 0) -> str:
        p = self.start(*args)
        said = p.communicate(timeout=120 * SLOW)[0]
        assert rc in (None, p.returncode), f"meshctl {' '.join(args)}: ended with {p.returncode}\n{said}"
        return said

    def creation(self, driver: str = "lab") -> list[str]:
        return ["machine", "create", "-d", driver, f"--driver-opt=lab={self.lab}", "--driver-opt=data-plane=nft"]

    def rm(self, *args: str, rc: int = 0) -> str:
        return self("machine", "rm", "-y", *args, rc=rc)

    def ls(self, field: str = "State", *args: str) -> dict[str, str]:
        rows = [json.loads(line) for line in self("machine", "ls", "--format", "json", *args).splitlines() if line.startswith("{")]
        assert len(rows) == len({r["Name"] for r in rows}), rows
        return {r["Name"]: r[field] for r in rows}

    def on(self, name: str, *args: str) -> str:
        return self("lab", "exec", "--name", self.lab, name, "--", MESHCTL, *args)

    def ask_driver(self, verb: str, rc: int = 0, **request: str) -> Any:
        body = {"Token": uuid.uuid4().hex, "Options": {"lab": self.lab}, **request}
        p = subprocess.run([DRIVER, verb], input=json.dumps(body), capture_output=True, text=True)
        assert p.returncode == rc, p
        return json.loads(p.stdout or "null")

    def wrap_driver(self, script: str) -> None:
        """Writes the driver wrapped, in which `lab` calls the real one."""
        path = self.home / "mesh-machine-wrapped"
        path.write_text(f'#!/bin/sh\nverb=$1\nlab() {{ {DRIVER} "$verb"; }}\n{script}\n')
        path.chmod(0o755)

    def count(self) -> int:
        return len(glob.glob(f"/run/netns/mesh-{self.lab}-n*"))

    def assert_nothing_is_left(self) -> None:
        places = ["/run/netns/mesh-{}-*", "/run/mesh/{}", "/var/lib/mesh/{}", "/sys/fs/cgroup/mesh-{}-*", "/sys/fs/cgroup/*/mesh-{}-*"]
        assert [found for place in places for found in glob.glob(place.format(self.lab))] == []
        assert subprocess.run(["pgrep", "-f", f"name mesh-{self.lab}-n"]).returncode == 1
        assert all(json.loads(book.read_text()) == {"Machines": []} for book in self.home.glob(".config/mesh/machines.json"))


@pytest.fixture
def here(machine: None, tmp_path: Path) -> Iterator[Computer]:
    if os.path.exists("/run/mesh/mesh.sock"):
        pytest.skip("probed for a daemon of this machine: there is one, and machines would join its cluster")
    made = Computer(tmp_path, f"t{os.getpid()}cr")
    yield made
    made("lab", "down", "--name", made.lab)


def test_from_nothing_to_a_cluster_and_back(here: Computer) -> None:
    assert "MESH_HOST=unix:///run/mesh/" in here(*here.creation(), "m1", "w1")
    small = ["machine", "create", "-d", "lab", "--driver-opt=cpus=0.5", "--driver-opt=memory=1g", "--driver-opt=quota=3", "-l", "size=s"]
    assert json.loads(here(*small, "--format=json", "w2"))["State"] == "ready"
    assert "quota" in here(*small, "w3", rc=1)
    assert "use those, or remove it first" in here(*small, "w1", rc=1)
    assert "a node already" in here(*here.creation(), "--init", "m1", "w1")
    assert here.ls("Role") == {"m1": "leader", "w1": "worker", "w2": "worker"} and here.count() == 3
    assert here("machine", "ls").split()[:7] == ["NAME", "ADDRESS", "USER", "RELEASE", "STATE", "ROLE", "m1"]
    node = json.loads(here.on("m1", "node", "inspect", "w2"))[0]
    assert node["Description"]["Resources"] == {"NanoCPUs": 500_000_000, "MemoryBytes": 1 << 30} and node["Spec"]["Labels"]["size"] == "s"
    assert here("machine", "ssh", "w1", "getent hosts w2 | cut -d' ' -f1").strip() == node["Status"]["Addr"]

    here.on("w1", "volume", "create", "notes")
    Path(here.on("w1", "volume", "inspect", "-f", "{{.Mountpoint}}", "notes").strip(), "a").write_text("only here")
    assert "only copy of volume notes" in here.rm("--force", "w2", "w1", rc=1)
    assert "only copy of volume notes" in here.rm("--all", rc=1)
    assert "cluster would end" in here.rm("m1", rc=1)
    files = here.home / "files"
    files.mkdir()
    here.on("w2", "load", "-q", "-i", IMAGES)
    here.on("w2", "run", "--rm", "--network=none", "-v", f"{files}:/files", IMAGE, "touch", "/files/a")
    said = here.rm("w2", rc=1)
    assert f"has left files in {files}" in said and "only copy of image" in said
    (files / "a").unlink()
    here.on("w1", "load", "-q", "-i", IMAGES)
    assert "w2: it has the only copy of image" in here.rm("w1", "w2", rc=1)
    assert "add --yes" in here("machine", "rm", "w2", rc=125)
    assert here.count() == 3
    assert "volume notes: 9B" in here.rm("--purge", "w1")
    assert sorted(here.ls()) == ["m1", "w2"] and here.count() == 2
    here.on("w2", "image", "prune", "-af")
    here.rm("--all")
    here.assert_nothing_is_left()


def test_a_restored_copy_leaves_the_machines_of_the_original(here: Computer) -> None:
    (here.home / "words").write_text("a-long-passphrase")
    sealed = ["--passphrase-file", str(here.home / "words"), str(here.home / "backup")]
    here(*here.creation(), "m1", "w1")
    here.on("m1", "swarm", "backup", *sealed)
    here(*here.creation(), "--init", "drill")
    here("lab", "cut", "--name", here.lab, "drill")
    address = here.on("drill", "info", "--format={{.Swarm.NodeAddr}}").strip()
    here.on("drill", "swarm", "leave", "--force")
    here.on("drill", "swarm", "restore", "--advertise-addr", address, *sealed)
    here.env["MESH_HOST"] = here.ls("Target")["drill"]
    tags = here.ls("Tag")
    assert tags["drill"] != tags["m1"] and f"tag {tags['drill']}" in here(*here.creation(), "--dry-run", "w2")
    here("machine", "pool", "create", "p", "-d", "lab", "--max=1")
    assert json.loads(here("machine", "pool", "inspect", "p"))[0]["Tag"] == tags["drill"]

    assert "serves another cluster" in here.rm("--force", "--purge", "w1", rc=1)
    stranger = Computer(here.home / "stranger", here.lab)
    stranger.env["MESH_HOST"] = here.env["MESH_HOST"]
    assert "of which this one is a copy" in stranger.rm("--purge", "w1", rc=1)
    here("node", "rm", "--force", "w1")
    said = here.rm("--all")
    assert "m1 stays" in said and "w1 stays" in said
    del here.env["MESH_HOST"]
    assert here.ls() == {"m1": "ready", "w1": "ready"} and here.count() == 2


def test_mistakes_cost_nothing(here: Computer) -> None:
    for args, rc, text in [(["M1"], 125, "cannot name"), (["a", "a"], 125, "twice"), (["--managers=2", "a"], 125, "at most"),
                           (["--driver-opt=cpu=1", "a"], 1, "there are cpus,"), (["--driver-opt=cpus", "a"], 125, "KEY=VALUE"),
                           (["-l", "=x", "a"], 125, "KEY=VALUE"), (["-d", "nowhere", "a"], 1, "no program mesh-machine-nowhere"),
                           (["--driver-opt=quota=0", "a"], 1, "quota"), (["--dry-run", "a"], 0, "a (manager)")]:
        assert text in here(*here.creation(), *args, rc=rc)
    for script, text in [("""lab | sed 's/"Installed":true,//; s/x86_64\\|aarch64/sparc/'""", "there is no package"), ("echo '{}'", 'no valid "Machines"'),
                         ("yes", "too long"), ("echo 'no such key' >&2; exit 3", "driver wrapped: no such key")]:
        here.wrap_driver(script)
        assert text in here(*here.creation("wrapped"), "a", rc=1)
    here.assert_nothing_is_left()


def test_a_machine_whose_answer_is_lost_stays_known(here: Computer) -> None:
    here.wrap_driver("lab; [ $verb != create ] || { sleep 1000 & echo $! >~/child; kill -9 $PPID; wait; }")
    here(*here.creation("wrapped"), "m1", rc=-9)
    child = Path(f"/proc/{int((here.home / 'child').read_text())}/cmdline")
    wait_for(lambda: not child.exists() or not child.read_text(), what="the end of the driver's child")
    assert here.ls() == {"m1": "running"}

    here.wrap_driver("[ $verb = list ] || { echo expired >&2; exit 3; }; lab")
    assert "meshctl machine rm m1" in here(*here.creation("wrapped"), "m1", rc=1)
    assert "expired" in here.rm("--force", "m1", rc=1)
    here.wrap_driver("echo expired >&2; exit 3")
    assert here.ls() == {"m1": "unknown"}
    here.wrap_driver("lab")
    here.rm("m1")
    here.assert_nothing_is_left()


def test_commands_at_the_same_time_make_one_cluster(here: Computer) -> None:
    for p in [here.start(*here.creation(), *names) for names in (["a"], ["b"], ["b", "a"])]:
        said = p.communicate()[0]
        assert p.returncode == 0, said
    assert sorted(here.ls("Role").values()) == ["leader", "worker"] and here.count() == 2
    here("lab", "down", "--name", here.lab)
    here.assert_nothing_is_left()


def test_another_computer_finds_what_has_the_tag(here: Computer) -> None:
    here(*here.creation(), "m1")
    tag = here.ls("Tag")["m1"]
    here.on("m1", "swarm", "update", "--managers", "3")
    here.ask_driver("create", Cluster=tag, Name="p1", Pool="web")
    here.ask_driver("create", Cluster=tag, Name="stray")
    foreign = here.ask_driver("create", Cluster="other", Name="foreign")
    here.ask_driver("remove", rc=3, Cluster=tag, ID=foreign["ID"])

    there = Computer(here.home / "there", here.lab)
    assert sorted(there.ls("State", "-d", "lab", "--tag", tag)) == ["m1", "p1", "stray"]
    there.env["MESH_HOST"] = here.ls("Target")["m1"]
    assert there.ls() == {"m1": "ready", "p1": "not joined", "stray": "not joined"}
    assert "another computer" in there(*here.creation(), "stray", rc=1)
    assert "no machine 'foreign'" in there.rm("--force", "foreign", rc=1)
    assert "machine pool evict p1" in there.rm("p1", rc=1)
    assert "machine pool rm web" in there.rm("--force", "m1", rc=1)
    assert "neither it nor a manager says" in there.rm("--force", "p1", rc=1)
    there.rm("--force", "--purge", "p1")
    assert "stray stays" in there.rm("--force", "m1")
    del there.env["MESH_HOST"]
    assert "--purge" in there.rm("--all", rc=1)
    there.rm("--all", "--purge")
    assert here("lab", "ls", "-q", "--name", here.lab).split() == ["foreign"]

    assert here.ls() == {"m1": "gone"}
    here("-H", f"unix://{here.home}/silent.sock", "machine", "rm", "-y", "--all", "--force", rc=1)
    assert "forgotten" in here.rm("--all", "--force")
    assert here.ls() == {} and here.count() == 1


@pytest.mark.long
def test_a_removal_that_is_refused_stops_no_database(here: Computer) -> None:
    here(*here.creation(), "--init", "m1", "w1")
    for name in "m1", "w1":
        here.on(name, "load", "-q", "-i", IMAGES)
    here.on("m1", "service", "create", "--name", "db", "--constraint", "node.role==worker", "--mount", "src=rows,dst=/d", IMAGE)
    [container] = here.on("w1", "ps", "-q").split()
    here.on("w1", "exec", container, "sh", "-c", "echo row >/d/a")
    assert "only copy of volume rows" in here.rm("w1", rc=1)
    assert here.on("w1", "ps", "-q").split() == [container]
    here.rm("--all", "--purge")


@pytest.mark.long
@pytest.mark.parametrize("then", ["repeat", "remove"])
def test_create_is_killed_after_each_line(here: Computer, then: str) -> None:
    for lines in range(6, 14):
        kill_after(here.start(*here.creation(), "m1", "w1"), lines)
        assert len(here.ls()) >= here.count()
        if then == "repeat":
            here(*here.creation(), "w1", "m1")
            assert sorted(here.ls("Role").values()) == ["leader", "worker"] and here.count() == 2
        here.rm("--all", *(["--force"] if then == "remove" else []))
        here.assert_nothing_is_left()


def kill_after(p: subprocess.Popen[str], lines: int) -> None:
    assert p.stdout
    for _ in range(lines):
        p.stdout.readline()
    p.kill()
    p.communicate()


@pytest.mark.long
@pytest.mark.parametrize("step", ["kill -9 $PPID", "lab; kill -9 $PPID", "grep ID | lab || kill -9 $PPID"], ids=["before", "after", "shared"])
def test_rm_is_killed(here: Computer, step: str) -> None:
    here.wrap_driver("lab")
    here(*here.creation("wrapped"), "--managers=2", "m1", "m2", "w1")
    for what, left in ("w1", 2), ("--all", 0):
        here.wrap_driver(f"if [ $verb = remove ]; then {step}; else lab; fi")
        here.rm(what, rc=-9)
        here.wrap_driver("lab")
        here.rm(what)
        assert here.count() == left == len(here.ls())
    here.assert_nothing_is_left()


@pytest.mark.long
def test_volumes_move_and_dead_machines_go(here: Computer) -> None:
    names = ["m1", "m2", "m3"]
    here.wrap_driver("lab")
    create = [*here.creation("wrapped"), "--managers=3", *names]
    here(*create)
    for name in names:
        here.on(name, "load", "-q", "-i", IMAGES)
    here.on("m2", "service", "create", "-q", "--name=db", "--constraint=node.hostname==m1", "--stop-grace-period=0s", "--mount=src=rows,dst=/rows", IMAGE)
    here.on("m2", "exec", "db.1", "sh", "-c", "echo kept >/rows/a")
    assert "it stays, drained" in here.rm("m1", rc=1)
    here.on("m2", "node", "update", "--availability=active", "m1")
    here.on("m2", "service", "update", "-q", "--constraint-rm=node.hostname==m1", "--constraint-add=node.hostname!=m2", "db")
    here.rm("m1")
    wait_for(lambda: here.on("m2", "exec", "db.1", "cat", "/rows/a") == "kept\n", what="the moved volume")

    # The same command replaces the first manager, and keeps the cluster.
    here(*create)
    assert here.on("m1", "exec", "db.1", "cat", "/rows/a") == "kept\n"

    here.wrap_driver("""echo '{"Machines":[]}'""")
    assert "another account" in here.rm("--force", "--purge", "m3", rc=1)
    here.wrap_driver("lab")
    here("lab", "kill", "--name", here.lab, "m3")
    wait_for(lambda: here.ls()["m3"] == "down", 40, every=0.5)
    assert "--force" in here.rm("m3", rc=1)
    assert "only copy of volume rows" in here.rm("--force", "m3", rc=1)
    here.rm("--force", "--purge", "m3")
    assert here.ls() == {"m1": "ready", "m2": "ready"}
    here.rm("--all", "--purge")
    here.assert_nothing_is_left()


@pytest.mark.long
@pytest.mark.parametrize("family", [[], ["--ipv6"]], ids=["ipv4", "ipv6"])
def test_a_node_of_a_lab_creates_a_machine(here: Computer, family: list[str]) -> None:
    here("lab", "up", "--name", here.lab, "--nodes=1", "--data-plane=nft", *family)
    here.on("n1", "load", "-q", "-i", IMAGES)
    here.on("n1", "service", "create", "-d", "--name=web", "-p8080:8000", "--constraint=node.role==worker", "--stop-grace-period=0s", IMAGE)
    curl = ["lab", "client", "--name", here.lab, "--", "curl", "-fsm2"]
    here.on("n1", "machine", "create", "-d", "lab", "w1")
    wait_for(lambda: here(*curl, "http://n1:8080/"))
    here.on("n1", "machine", "rm", "-y", "w1")
    here.on("n1", "machine", "create", "-d", "lab", "--driver-opt=data-plane=auto", "w2")  # it gets the same address
    wait_for(lambda: here(*curl, "http://n1:8080/"))
    here("lab", "kill", "--name", here.lab, "n1")
    here(*curl, "http://w2:8080/")
    here("lab", "cut", "--name", here.lab, "w2")
    assert here("lab", "ls", "--name", here.lab, "--format={{.name}} {{.state}} {{.link}}") == "n1 stopped up\nw2 running cut\n"
    here("lab", "down", "--name", here.lab)
    here.assert_nothing_is_left()


@pytest.mark.long
def test_machines_join_while_any_one_manager_is_dead(here: Computer) -> None:
    here(*here.creation(), "--managers=3", "m1", "m2", "m3")
    for dead in "m1", "m2", "m3":
        here("lab", "kill", "--name", here.lab, dead)
        wait_for(lambda: any(role == "leader" for name, role in here.ls("Role").items() if name != dead), what="a leader")
        here(*here.creation(), f"without-{dead}")
        here("lab", "start", "--name", here.lab, dead)
