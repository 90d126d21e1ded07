# SPDX-License-Identifier: GPL-2.0-or-later
"""Many tasks at once, in a size for every run. `make bench-replace` has the full size."""
from meshlab import IMAGE, wait_for


def test_many_tasks_are_replaced_and_nobody_beside_them_waits(lab):
    lab.create("--name", "many", "--replicas", "60", "-p", "8080:8000", "--update-parallelism", "20", "--update-monitor", "100ms", IMAGE, n=60)
    lab.meshctl(1, "service", "update", "-q", "-d", "--force", "many")
    state = lambda: lab.get(1, "/services/many").get("UpdateStatus", {}).get("State")
    lab.create("--name", "beside", "-p", "8081:8000", IMAGE)
    assert state() == "updating", "the new service had to wait for the update"
    wait_for(lambda: state() == "completed", 60, "the update")
