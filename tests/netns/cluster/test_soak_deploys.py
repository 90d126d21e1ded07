# SPDX-License-Identifier: GPL-2.0-or-later
"""The same service is deployed again and again, and the daemons' memory is printed. Only `make soak` runs this.

Memory grows until the history of events and Raft's log have their limits. The deploys go on beyond both, and after that
no daemon may grow any more. The containers have 2 kB of labels, which events and log repeat, so both fill sooner.
"""
import os
import re
import statistics
from collections.abc import Callable

import pytest

from meshlab import IMAGE, Lab, wait_for

DEPLOYS = int(os.environ.get("SOAK_DEPLOYS", "1800"))
STEPS = 12
LEAK_BYTES = 1000  # for each deploy; free blocks of the heap vary by less


def heap_kb(pid: int) -> int:
    with open(f"/proc/{pid}/status") as f:
        return int(re.findall(r"RssAnon:\s+(\d+)", f.read())[0])


def deploy(lab: Lab, release: int) -> None:
    service = lab.get(1, "/services/web")
    spec = service["Spec"]
    env = spec["TaskTemplate"]["ContainerSpec"]["Env"] = [f"RELEASE={release}"]
    status, answer = lab.raw(1, "POST", f"/services/web/update?version={service['Version']['Index']}", spec)
    assert status == 200, answer
    wait_for(lambda: sum(t["Spec"]["ContainerSpec"].get("Env") == env for t in lab.running("web")) == 2, 60,
             f"release {release} to run", every=0.02)


@pytest.mark.skipif("SOAK_SECONDS" not in os.environ, reason="thousands of deploys: make soak")
def test_memory_ends_growing(fresh_lab: Callable[..., Lab], capsys: pytest.CaptureFixture[str]) -> None:
    lab = fresh_lab(nodes=2)
    lab.meshctl(1, "network", "create", "-d", "overlay", "front")
    lab.create("--name", "web", "--mode", "global", "--network", "front", "-p", "8100:8000", "--update-parallelism", "0",
               "--update-monitor", "1ms", "--stop-grace-period", "1s", "--container-label", "notes=" + "x" * 2000, IMAGE, n=2)
    each = DEPLOYS // STEPS
    medians: list[list[float]] = []  # a peak would be that of a snapshot, which lasts a moment
    for step in range(STEPS):
        samples = []
        for release in range(step * each, (step + 1) * each):
            deploy(lab, release)
            samples.append([heap_kb(lab.pid(k)) for k in lab.nodes])
        manager, worker = (statistics.median(s[k] for s in samples) for k in (0, 1))
        medians.append([manager, worker])
        with capsys.disabled():
            print(f"{(step + 1) * each:6} deploys: manager {manager / 1024:5.1f} MB, worker {worker / 1024:5.1f} MB")
    last = STEPS // 3
    for k, name in enumerate(("manager", "worker")):
        grown = max(m[k] for m in medians[-last:]) - max(m[k] for m in medians[:-last])
        assert grown * 1024 < LEAK_BYTES * each * last, f"the {name} grew by {grown} kB in its last {each * last} deploys"
