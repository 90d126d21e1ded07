# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh.eject.errors and the figures of each caller, with real gRPC. The servers run in the network namespaces of the tasks."""
import contextlib
import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from door import Door
from inner import Inner
from meshlab import IMAGE, ROOT, Lab, wait_for

PORT = 50051
Start = Callable[..., "subprocess.Popen[str]"]


@pytest.fixture
def start() -> Iterator[Start]:
    """Starts grpc_echo.py in a network namespace."""
    with contextlib.ExitStack() as stack:
        def one(netns: str, *args: str) -> "subprocess.Popen[str]":
            argv = "nsenter", f"--net={netns}", sys.executable, f"{ROOT}/tests/support/grpc_echo.py", *args
            p = stack.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            stack.callback(p.kill)
            return p
        yield one


def netns(task: Any) -> str:
    return f"/proc/{task['Status']['ContainerStatus']['PID']}/ns/net"


def serve(start: Start, tasks: list[Any]) -> None:
    for task in tasks:
        start(netns(task), "serve", f"0.0.0.0:{PORT}", f"rpc.{task['Slot']}")


def call(client: Any, word: str, n: int = 40) -> Counter[str]:
    """The tasks that answer n calls, and the statuses of those that fail."""
    print(*[word] * n, sep="\n", file=client.stdin, flush=True)
    return Counter(client.stdout.readline().split()[0] for _ in range(n))


def metrics(lab: Lab, k: int) -> dict[str, str]:
    return dict(line.rsplit(" ", 1) for line in lab.get(k, "/metrics").decode().splitlines())


def top(lab: Lab, client: Any, word: str) -> list[Any]:
    """The rows of top, while the client calls."""
    with ThreadPoolExecutor(1) as thread:
        done = thread.submit(lab.meshctl, 1, "top", "--no-stream", "--interval", "500ms", "--format", "json")
        wait_for(lambda: call(client, word, 5) and done.done(), 30, "top to end", every=0.05)
    return [json.loads(line) for line in done.result().stdout.splitlines()]


def wait_avoided(lab: Lab, client: Any) -> None:
    """On a busy machine the task may first be paused as slow, which puts the verdict on its errors off for a minute."""
    def is_avoided() -> bool:
        verdict = "rpc.2 on n1 answers with errors while the others do not"
        return call(client, "rpc.2")["UNAVAILABLE"] == 0 and verdict in lab.meshctl(1, "why", "rpc", rc=None).stdout

    wait_for(is_avoided, 120, "rpc.2 to get no calls for its errors", every=0.2)


def test_a_failing_task_gets_fewer_requests_for_a_host_name(door: Door, start: Start) -> None:
    """With least-connections, a task that fails at once is always idle."""
    lab = door.lab
    labels = {"mesh.http.port": str(PORT), "mesh.http.tls": "off", "mesh.balance": "least-connections"}
    serve(start, door.create("rpc", "--constraint", "node.hostname==n1", n=2, labels=labels))
    client = start(f"/run/netns/mesh-{lab.name}-client", "call", f"{lab.addr(2)}:80", "rpc.test")
    wait_for(lambda: call(client, "one", 4).keys() == {"rpc.1", "rpc.2"}, 40, "both tasks to answer")
    failed = call(client, "rpc.2")["UNAVAILABLE"]
    assert failed >= 15
    wait_for(lambda: metrics(lab, 2)['mesh_http_grpc_errors_total{name="rpc.test",service="rpc",status="UNAVAILABLE"}'] == str(failed), what="the errors")
    assert [r for r in top(lab, client, "fail") if r["Name"] == "rpc.test" and float(r["GRPCErrors"] or 0) > 0]

    proxy = door.pid(2)
    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.eject.errors=true", "rpc")
    wait_avoided(lab, client)
    wait_for(lambda: call(client, "one")["rpc.2"] >= 15, 40, "rpc.2 to get its share again", every=0.2)
    assert door.pid(2) == proxy

    for words, text in ("-l mesh.http.host=x.test -l mesh.affinity=client", "clients keep their task"), ("", "only the proxy sees"):
        assert text in lab.meshctl(1, "service", "create", "-d", "-l", "mesh.eject.errors=true", *words.split(), IMAGE, rc=1).stderr


def test_requests_between_tasks_are_counted_by_caller_and_avoid_a_failing_task(door: Door, start: Start) -> None:
    lab, inner = door.lab, Inner(door)
    labels = {"mesh.http.internal": str(PORT), "mesh.eject.errors": "true", "mesh.autoscale": "2-3", "mesh.autoscale.requests": "100000"}
    serve(start, inner.service("rpc", "--constraint", "node.hostname==n1", n=2, labels=labels))
    client = start(netns(inner.caller("app", nodes=(2,))[2]), "call", f"{inner.vip('rpc')}:{PORT}", "rpc")
    wait_for(lambda: call(client, "one", 4).keys() == {"rpc.1", "rpc.2"}, 40, "both tasks to answer")
    assert call(client, "rpc.2")["UNAVAILABLE"] == 20
    wait_for(lambda: metrics(lab, 2)['mesh_http_internal_grpc_errors_total{caller="app",service="rpc",status="UNAVAILABLE"}'] == "20", what="the errors")
    assert not [name for name in metrics(lab, 2) if name.startswith("mesh_http_requests_total")]
    counted = r"requests from app: \d+ in the last minute, 2\d failed, [\d.]+ ms on average"
    assert re.search(counted, lab.meshctl(1, "why", "rpc", rc=None).stdout)

    rows = top(lab, client, "fail")
    row, = [r for r in rows if r["Kind"] == "caller"]
    assert (row["Caller"], row["Service"]) == ("app", "rpc") and row["GRPCErrors"] == row["Requests"] != "0" and row["Mean"].endswith("ms"), row
    wait_avoided(lab, client)
    assert re.search("requests from app(: | have failed)", lab.meshctl(1, "why", "rpc", rc=None).stdout)
    assert [float(r["Requests"]) > 0 for r in top(lab, client, "one") if r["Kind"] == "autoscale"] == [True]
