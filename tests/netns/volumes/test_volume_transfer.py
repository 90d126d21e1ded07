# SPDX-License-Identifier: GPL-2.0-or-later
"""The bytes of a move between two nodes. test_volume_files.py has the program that reads and writes them.

    n1 (manager)    n2 ──7946, slow── n3
"""
import glob
import os
import re
from pathlib import Path

import pytest
from meshlab import BUILD, Lab, wait_for
from trees import describe, fill, write_at


def test_a_broken_pass_goes_on_and_only_the_named_node_may_read(lab: Lab) -> None:
    source, target = (Path(lab.state(k)) / "volumes" for k in (2, 3))
    for name in "tables", "other":
        lab.meshctl(2, "volume", "create", "--label", "kept=yes", name)
    fill(source / "tables" / "_data")
    (source / "tables" / "_data" / "a table").write_bytes(os.urandom(20 << 20))
    wait_for(lambda: "tables" in lab.meshctl(1, "volume", "ls").stdout.split(), 30, "the manager to know the volume")

    def arrived() -> int:
        """Of the large file. It is the first to be sent, and has its name in _data only when it is whole."""
        return max((os.stat(f).st_blocks * 512 for f in glob.glob(f"{target}/.move-*/tables/*/*") if os.path.isfile(f)), default=0)

    def read_as(k: int, name: str) -> str:
        return str(lab.client(f"{BUILD}/tests/support/peer", f"{lab.state(k)}/identity", f"{lab.addr(2)}:7946", "volume", f"{move},{name}").stdout)

    lab.node_exec(2, "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "4mbit", "burst", "20k", "latency", "50ms")
    try:
        move = lab.meshctl(1, "volume", "move", "-d", "tables", "n3").stdout.strip()
        wait_for(arrived, 30, "the first bytes")
        assert "volume sent" in read_as(3, "tables")
        assert "volume refused" in read_as(1, "tables") and "volume refused" in read_as(3, "other")
        assert "is being moved" in lab.meshctl(2, "volume", "rm", "tables", rc=1).stderr
        wait_for(lambda: arrived() > 3 << 19 and lab.get(1, f"/_mesh/moves/{move}")["DoneBytes"], 30, "progress")
        lab.verb("kill", 3)
    finally:
        lab.node_exec(2, "tc", "qdisc", "del", "dev", "eth0", "root")
    had = arrived()
    assert not (target / "tables").exists()
    lab.verb("start", 3)
    wait_for(lambda: lab.get(1, f"/_mesh/moves/{move}")["State"] == "done", 60, "the move to end")
    sent = sum(map(int, re.findall(f"volumes came from another node move={move} .* sent=(\\d+)", lab.log(3))))
    assert 0 < sent < (21 << 20) + (1 << 17) - had
    assert describe(target / "tables" / "_data") == describe(source / "tables" / "_data")
    assert (target / "tables" / "_data" / "a table").stat().st_nlink == 1 and lab.get(3, "/volumes/tables")["Labels"] == {"kept": "yes"}
    wait_for(lambda: not glob.glob(f"{source}/.*-*") and not glob.glob(f"{target}/.*-*"), 30, "the move's folders to be deleted")
    assert "volume refused" in read_as(3, "tables")

    table = source / "tables" / "_data" / "a table"
    write_at(target / "tables" / "_data" / "a table", 0, b"a changed row")
    with open(table, "rb") as old:
        move = lab.meshctl(1, "volume", "move", "-d", "tables", "n2").stdout.strip()
        wait_for(lambda: lab.get(1, f"/_mesh/moves/{move}")["State"] == "done", 60, "the move back")
        assert os.path.samestat(os.fstat(old.fileno()), table.stat()), "the old copy is changed in place"
    assert sum(map(int, re.findall(f"move={move} .* sent=(\\d+)", lab.log(2)))) == 8192
    assert describe(target / "tables" / "_data") == describe(source / "tables" / "_data")


@pytest.mark.long
def test_a_volume_leaves_a_full_disk(lab: Lab) -> None:
    disk = f"{lab.state(2)}/volumes"
    in_daemon, seen = ["nsenter", "-m", "-t", str(lab.pid(2))], Path(f"/proc/{lab.pid(2)}/root{disk}")
    lab.run([*in_daemon, "mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", disk])
    try:
        lab.meshctl(2, "volume", "create", "full")
        with pytest.raises(OSError, match="No space"):
            (seen / "full/_data/table").write_bytes(os.urandom(5 << 20))
        lab.meshctl(1, "volume", "move", "full", "n3")
        assert describe(Path(lab.state(3)) / "volumes/full/_data") == describe(seen / "full/_data")
    finally:
        lab.run([*in_daemon, "umount", "-l", disk])
        lab.meshctl(2, "volume", "rm", "full", rc=None)
