# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh.ready steers clients.

    client ── n1 (manager, ebpf), n2 (nft), n3 (ebpf)

Each node has a task of db, whose hostname is the node's. It is ready while a shared folder has a file of that name.
"""
import contextlib
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
from door import Door, ask
from inner import Inner, labelled
from meshlab import IMAGE, KEEPALIVE, MESHCTL, Lab, wait_for


def checked(roles: Path, command: str = "cat /roles/$(hostname)") -> list[str]:
    return ["--hostname", "{{.Node.Hostname}}", "--mount", f"type=bind,src={roles},dst=/roles,ro",
            *labelled({"mesh.ready": command, "mesh.ready.interval": "200ms"})]


def set_ready(roles: Path, *names: str) -> None:
    for old in roles.iterdir():
        old.unlink()
    for name in names:
        (roles / name).touch()


def wait_ready(lab: Lab, service: str, *nodes: int) -> None:
    wait_for(lambda: {lab.node_number(t) for t in lab.running(service) if t["Status"].get("Readiness", {}).get("Ready")} == set(nodes),
             what=f"{service} to be ready on {nodes}")
    lab.wait_in_force()


def published(lab: Lab, *nodes: int) -> set[str]:
    return {lab.fields(f"http://{lab.at(k)}:8080/")["host"] for k in nodes or lab.nodes for _ in range(8)}


def from_task(lab: Lab, task: Any, name: str) -> set[str]:
    said = lab.exec(task, "sh", "-c", f"for i in 1 2 3 4 5 6; do wget -qO- http://{name}:8000/ || echo host=none; done").stdout
    return set(re.findall(r"host=(\S+)", said))


@pytest.mark.sanitized
def test_only_ready_tasks_get_new_clients(door: Door, tmp_path: Path) -> None:
    lab, inner = door.lab, Inner(door)
    callers = inner.caller("app", nodes=(1, 2))
    tasks = lab.create("--name", "db", "--mode", "global", "--network", "back", "-p", "8080:8000", *checked(tmp_path),
                       *labelled({"mesh.http.host": "db.test", "mesh.affinity": "client", "mesh.near": "node"}), IMAGE, n=3)

    def assert_refused() -> None:
        assert {lab.dial(a, 8080) for a in lab.addresses} == {"refused"}
        assert {lab.dial(a, 8080, k) for k in callers for a in ("127.0.0.1", lab.addr(k))} == {"refused"}
        door.wait("db.test", status=503)
        for caller in callers.values():
            assert from_task(lab, caller, "db") == {"none"} and from_task(lab, caller, "n3") == {"n3"}

    def assert_only(name: str) -> None:
        assert published(lab) == {name}
        assert {door.get("db.test", via=k)["host"] for k in lab.nodes * 3} == {name}
        for k, caller in callers.items():
            assert from_task(lab, caller, "db") | from_task(lab, caller, "tasks.db") == {name}
            assert inner.get("db", via=k, six=True)["host"] == name

    assert_refused()
    set_ready(tmp_path, "n1")
    wait_ready(lab, "db", 1)
    assert_only("n1")

    with contextlib.ExitStack() as stack:
        inside = [stack.enter_context(contextlib.closing(inner.connect("db", k))) for k in callers]
        outside = [lab.spawn(0, "python3", "-c", KEEPALIVE, a, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for a in lab.addresses]
        assert {p.stdout.readline() for p in outside} == {"up 1\n"}

        def assert_kept() -> None:
            assert {ask(c)["host"] for c in inside} == {"n1"}
            for p in outside:
                print(file=p.stdin, flush=True)
                assert p.stdout.readline() == "kept\n"

        set_ready(tmp_path)
        wait_ready(lab, "db")
        assert_refused()
        assert_kept()

        set_ready(tmp_path, "n2")
        wait_ready(lab, "db", 2)
        assert_only("n2")
        assert_kept()

    forwarder = lab.spawn(0, MESHCTL, "-H", f"unix://{lab.sock(1)}", "port-forward", "db", "18000:8000", stdout=subprocess.PIPE)
    assert "Forwarding" in forwarder.stdout.readline()
    assert lab.fields("http://127.0.0.1:18000/")["host"] == "n2"

    lab.meshctl(1, "service", "update", "-d", "--label-add", "mesh.http.internal=8000", "--label-rm", "mesh.affinity", "db")
    inner.wait_proxied("db")
    assert set(inner.hosts("db", 1)) == {"n2"}
    set_ready(tmp_path)
    wait_ready(lab, "db")
    assert {inner.get("db", via=k).status for k in callers} == {503}
    assert {t["ID"] for t in lab.running("db")} == {t["ID"] for t in tasks}


def test_who_is_ready_is_shown(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    lab.meshctl(1, "network", "create", "-d", "overlay", "back")
    lab.create("--name", "app", "--network", "back", IMAGE)
    lab.create("--name", "db", "--mode", "global", "--network", "back", "-p", "8080:8000", "-l", "mesh.http.host=db.test", *checked(tmp_path), IMAGE, n=3)
    (tmp_path / "n2").write_text("primary\x1b[31m")
    wait_ready(lab, "db", 2)

    shown = lab.meshctl(1, "service", "ps", "--no-trunc", "--format", "{{.Node}} {{.Ready}}", "db").stdout
    assert 'n2 yes: "primary [31m"' in shown and "n3 no: \"cat: can't open '/roles/n3'" in shown
    assert "READY" in lab.meshctl(1, "service", "ps", "db").stdout and "READY" not in lab.meshctl(1, "service", "ps", "app").stdout
    metric = re.findall(r'^mesh_service_task_ready{service="db".*node="(\w+)"} (\d)', lab.node(1).get("/metrics"), re.M)
    assert sorted(metric) == [("n1", "0"), ("n2", "1"), ("n3", "0")]

    door.wait("db.test")
    said = lab.meshctl(1, "why", "db").stdout
    assert "3 of 3 tasks run, 1 ready" in said and "db on n2 has been ready" in said and "\x1b" not in said
    lab.meshctl(1, "doctor")
    assert "1 task" in lab.meshctl(1, "route", "ls").stdout

    set_ready(tmp_path)
    wait_ready(lab, "db")
    said = wait_for(lambda: lab.meshctl(1, "why", "db", rc=1).stdout, what="the warning")
    assert re.findall("^(?:WARNING|ERROR) +(.*)", said, re.M) == ["no task is ready, so none gets new clients"]


def test_a_restart_keeps_the_primary_and_a_cut_does_not(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    set_ready(tmp_path, "n3")
    lab.create("--name", "db", "--mode", "global", "-p", "8080:8000", *checked(tmp_path), IMAGE, n=3)
    wait_ready(lab, "db", 3)

    lab.verb("stop", 3)
    assert published(lab) == {"n3"}
    lab.verb("start", 3)
    assert published(lab) == {"n3"}

    # The new daemon goes on checking.
    set_ready(tmp_path)
    wait_ready(lab, "db")
    assert {lab.dial(a, 8080) for a in lab.addresses} == {"refused"}
    set_ready(tmp_path, "n3")
    wait_ready(lab, "db", 3)

    lab.verb("cut", 3)
    set_ready(tmp_path, "n2")
    wait_for(lambda: lab.dial(lab.addr(3), 8080, 3) == "refused", what="n3 to refuse its own clients")
    wait_for(lambda: all(lab.fields(f"http://{lab.at(k)}:8080/", m=0.5)["host"] == "n2" for k in (1, 2) * 8), what="clients to reach n2")
    lab.verb("heal", 3)
    wait_ready(lab, "db", 2)
    assert published(lab) == {"n2"}


def test_no_client_reports_success_while_an_update_waits(door: Door, tmp_path: Path, cli: Any) -> None:
    lab = door.lab
    set_ready(tmp_path, "1")
    first, = lab.create("--name", "db", "-e", "V=1", "--update-monitor", "1ms", "--stop-grace-period", "1s", *checked(tmp_path, "cat /roles/$V"), IMAGE)
    wait_ready(lab, "db", lab.node_number(first))

    client = lab.spawn(None, MESHCTL if cli.name == "meshctl" else "docker", "service", "update", "-q", "--env-add", "V=2", "db", env=lab.node(1).client_env())
    wait_for(lambda: "0 of 1" in lab.get(1, "/services/db")["UpdateStatus"]["Message"], what="the update to wait")
    with pytest.raises(subprocess.TimeoutExpired):
        client.wait(2)

    set_ready(tmp_path, "2")
    assert client.wait(60) == 0


def test_a_check_that_hangs_has_failed(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    set_ready(tmp_path, "flag")
    [task] = lab.create("--name", "db", *checked(tmp_path, '["cat", "/roles/flag"]'), IMAGE)
    wait_ready(lab, "db", lab.node_number(task))

    lab.run(["mkfifo", tmp_path / "pipe"])
    (tmp_path / "pipe").rename(tmp_path / "flag")
    wait_ready(lab, "db")
    assert lab.running("db")[0]["Status"]["Readiness"]["Output"] == "Readiness check exceeded timeout (5s)"

    (tmp_path / "file").touch()
    (tmp_path / "file").rename(tmp_path / "flag")
    wait_ready(lab, "db", lab.node_number(task))


def test_a_waking_service_holds_its_client_until_it_is_ready(door: Door, tmp_path: Path) -> None:
    lab = door.lab
    lab.meshctl(1, "service", "create", "-d", "--name", "db", "--replicas", "0", "-p", "8080:8000", "-l", "mesh.autoscale=0-1", *checked(tmp_path), IMAGE)
    wait_for(lambda: lab.dial(lab.addr(1), 8080) == "dropped", what="the port to hold clients")
    clients = [lab.spawn(0, "curl", "-sSm", "30", f"http://{a}:8080/", stdout=subprocess.PIPE) for a in lab.addresses]
    lab.wait_running("db", 1)
    assert [c.poll() for c in clients] == [None] * 3

    set_ready(tmp_path, "n1", "n2", "n3")
    assert all("host=n" in c.stdout.read() for c in clients)
