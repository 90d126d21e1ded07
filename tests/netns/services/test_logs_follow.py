# SPDX-License-Identifier: GPL-2.0-or-later
"""`service logs -f` omits no line and repeats none when daemons go away."""
import re
import subprocess
from pathlib import Path
from typing import Any, Callable

import pytest
from meshlab import IMAGE, MESHCTL, wait_for

# The two lines of one write have the same time.
COUNTER = r"i=0; while :; do printf '%d\n%d\n' $i $((i+1)); i=$((i+2)); sleep 0.2; done"


def follow(lab: Any, file: Path, client: str, k: int, *args: str) -> Callable[[], None]:
    """Returns a function that waits for a line that is written after its call."""
    with file.open("w") as out:
        lab.spawn(None, client, "-H", f"unix://{lab.sock(k)}", "service", "logs", "-f", "--raw", *args, stdout=out, stderr=subprocess.DEVNULL)

    def numbers() -> list[int]:
        return [int(line) for line in file.read_text().split("\n")[:-1]]

    def goes_on() -> None:
        last = int(wait_for(lambda: lab.meshctl(k, "service", "logs", "--raw", "--tail", "1", "count").stdout, 40, "the log", every=0.5))
        wait_for(lambda: numbers()[-1] > last, 20, f"new lines in {file.name}")
        got = numbers()
        assert got == list(range(got[0] if "--tail" in args else 0, got[-1] + 1))

    goes_on()
    return goes_on


def count_on(lab: Any, k: int) -> str:
    lab.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "30s")
    return str(lab.create("--name", "count", "--stop-signal", "KILL", "--constraint", f"node.hostname==n{k}", IMAGE, "sh", "-c", COUNTER)[0]["ID"])


def test_logs_go_on_after_restarts(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    task = count_on(lab, 2)
    ours = [follow(lab, tmp_path / "all", MESHCTL, 1, "count"), follow(lab, tmp_path / "task", MESHCTL, 1, "--tail", "1", task)]
    docker = follow(lab, tmp_path / "docker", "docker", 1, "count")
    for k, readers in (2, [*ours, docker]), (1, ours):
        for verb in "kill", "stop":
            lab.verb(verb, k)
            lab.verb("start", k)
            for goes_on in readers:
                goes_on()


@pytest.mark.long
def test_logs_go_on_under_a_new_leader(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, managers=3, plane="nft")
    count_on(lab, 3)
    readers = [follow(lab, tmp_path / f"n{k}", "docker", k, "count") for k in (2, 3)]
    lab.verb("kill", 1)
    for goes_on in readers:
        goes_on()


@pytest.mark.long
def test_logs_go_on_after_a_node_was_down(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    lab.create("--name", "count", "--tty", "--stop-signal", "KILL", "--constraint", "node.hostname==n2", IMAGE, "sh", "-c", COUNTER)
    task = lab.running("count")[0]["ID"]
    with (tmp_path / "out").open("w") as out:
        lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", "service", "logs", "-f", "count", stdout=out)

    def numbers() -> list[int]:
        return [int(n) for n in re.findall(rf"{task[:12]}@n2 +\| (\d+)\n", (tmp_path / "out").read_text())]

    wait_for(numbers, 20, "the first lines")
    lab.verb("cut", 2)
    lab.wait_nodes(1, "down", timeout=60)
    before = len(numbers())
    lab.verb("heal", 2)
    wait_for(lambda: len(numbers()) > before + 10, 40, "the lines of its absence")
    got = numbers()
    assert got == list(range(len(got)))
