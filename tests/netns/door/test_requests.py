# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests at the front door: how they are counted, and what the autoscaler makes of them."""
import contextlib
import json
import re
import subprocess
from collections import Counter
from pathlib import Path

from door import Door, ask
from meshlab import IMAGE, ROOT, SLOW, Lab, wait_for
from services import label


def counted(lab: Lab, k: int, metric: str = "mesh_http_requests_total") -> dict[str, int]:
    """By the values of the labels, with spaces between them."""
    lines = re.findall(rf"^{metric}{{(.*)}} (\d+)$", lab.get(k, "/metrics").decode(), re.M)
    return {" ".join(re.findall(r'="([^"]*)"', labels)): int(n) for labels, n in lines}


def check_board_and_alerts(lab: Lab) -> None:
    text = lab.get(1, "/metrics")
    assert subprocess.run(["promtool", "check", "metrics"], input=b"".join(s for s in text.splitlines(True) if b"mesh_http_" in s)).returncode == 0
    board = json.loads(Path(ROOT, "docs", "grafana.json").read_text())
    queries = [t["expr"] for p in board["panels"] for t in p["targets"]] + Path(ROOT, "docs", "alerts.yml").read_text().splitlines()
    used = [(q, name) for q in queries for name in re.findall(r"mesh_http_\w+", q)]
    assert len(used) > 5
    for query, name in used:
        there = set(re.findall(r'(\w+)="', re.findall(rf"^{name}{{.*", text.decode(), re.M)[0]))
        assert set(re.findall(r"\w+", " ".join(re.findall(r"by \(([^)]*)\)", query)))) <= there | {"job"}, query


def test_requests_are_counted_by_name_service_and_status(door: Door) -> None:
    lab = door.lab
    door.create("shop", "--constraint", "node.hostname==n1", labels={"mesh.http.host": "shop.test,*.shop.test", "mesh.split.header": "canary=X-Canary"})
    lab.create("--name", "canary", "--label", "mesh.http.port=auto", "--constraint", "node.hostname==n2", IMAGE)
    canary = lab.running("canary")[0]["Status"]["ContainerStatus"]["ContainerID"][:12]
    door.wait("shop.test")
    door.wait("a.shop.test", 2)
    wait_for(lambda: door.get("shop.test", headers={"X-Canary": "1"}, via=2)["host"] == canary, 30, "the canary")
    wait_for(lambda: "shop.test canary 200" in counted(lab, 2), 30, "the last line")
    lab.wait_in_force()
    before = counted(lab, 2)
    with contextlib.closing(door.connect("shop.test", 2)) as c:
        for i in range(30):
            assert ask(c, headers={"X-Canary": "1"} if i < 10 else {}).status == 200
        # The new name reloads the proxy, and the connection stays with the old process.
        lab.meshctl(1, "service", "create", "-d", "--name", "blog", "--replicas", "0", "--label", "mesh.http.host=blog.test", IMAGE)
        door.wait("blog.test", 2, status=503)
        assert ask(c).status == 200
    for i in range(5):
        assert door.get(f"a{i}.shop.test", via=2).status == 200
    redirect = door.get("shop.test", via=2, tls=False).status
    for i in range(20):
        assert door.get(f"invented{i}.test", via=2, tls=False).status == 404

    def all_counted() -> bool:
        got = Counter(counted(lab, 2)) - Counter(before)
        assert got.pop("  404") >= 20 and got.pop("blog.test blog 503") >= 1
        assert got == {"shop.test shop 200": 21, "shop.test canary 200": 10, "*.shop.test shop 200": 5, f"shop.test  {redirect}": 1}, got
        return True

    wait_for(all_counted, 30, "the requests to be counted")
    assert counted(lab, 2, "mesh_http_response_seconds_count")["shop.test canary"] == counted(lab, 2)["shop.test canary 200"]
    check_board_and_alerts(lab)
    for k, service in (1, "shop"), (2, "canary"):  # a node of each driver
        wait_for(lambda: sum(n for labels, n in counted(lab, k, "mesh_backend_packets_total").items() if labels.startswith(f"{service} ingress")) >= 20,
                 what=f"the packets of {service} to be counted")

    def top() -> bool:
        out = lab.meshctl(1, "top", "--names", "--no-stream", "--interval", f"{500 * SLOW:.0f}ms", "--format", "json").stdout
        row, = [r for r in map(json.loads, out.splitlines()) if (r["Name"], r["Service"]) == ("shop.test", "shop")]
        assert float(row["Requests"]) > 0 and row["Status2xx"] == row["Requests"] and row["Mean"].endswith("ms") and row["P99"].startswith("<="), row
        return True

    with door.traffic("shop.test", 2):
        wait_for(top, 30, "top to show the requests")

    # The lines wait in the pipe while there is no daemon.
    lab.verb("stop", 2)
    for _ in range(7):
        assert door.get("b.shop.test", via=2).status == 200
    lab.verb("start", 2)
    wait_for(lambda: counted(lab, 2).get("*.shop.test shop 200") == 7, 30, "the requests that the daemon has missed")
    label(lab, "shop", "mesh.http.host=shop.test")
    wait_for(lambda: "*.shop.test shop 200" not in counted(lab, 2), 30, "the counts of a name to end with it")


def test_requests_on_one_connection_bring_tasks(door: Door) -> None:
    """The requests come by n2, which runs no task."""
    lab = door.lab
    door.create("web", "--constraint", "node.hostname==n1", labels={"mesh.autoscale": "1-3", "mesh.autoscale.requests": "2", "mesh.autoscale.up": "1s"})
    door.wait("web.test", 2)
    hosts = set()
    with contextlib.closing(door.connect("web.test", 2)) as c:
        def all_answer() -> bool:
            hosts.add(ask(c)["host"])
            return len(hosts) == 3
        wait_for(all_answer, 60, "three tasks to answer", every=0.02)
    assert re.fullmatch(r"\d+ requests a second, 2 a task wanted", lab.get(1, "/services/web")["Autoscale"]["Why"])


def test_a_request_wakes_a_service_and_an_idle_connection_does_not_keep_it(door: Door) -> None:
    """The grace period is longer than the test waits, so no connection of a proxy may stay open to the task. At first the
    service has never run, and nobody knows its port."""
    lab = door.lab
    lab.meshctl(1, "service", "create", "-d", "--name", "blog", "--replicas", "0", "--stop-grace-period", "10m", "--constraint", "node.hostname==n3",
                "--label", "mesh.http.host=blog.test", "--label", "mesh.autoscale=0-1", IMAGE)
    door.wait("blog.test")
    with contextlib.closing(door.connect("blog.test", 1)) as one, contextlib.closing(door.connect("blog.test", 2)) as two:
        assert ask(one).status == ask(two).status == 200
        label(lab, "blog", "mesh.autoscale.idle=1s")
        for c in one, two:  # a node of each driver, and neither has the task
            wait_for(lambda: all(t["Status"]["State"] in ("shutdown", "complete") for t in lab.tasks("blog")), 25, "the task to end")
            assert ask(c).status == 200
