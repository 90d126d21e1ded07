# SPDX-License-Identifier: GPL-2.0-or-later
"""Where the front door's proxy runs, and its way to tasks.

    client ── n1 (ebpf, leader)   n2 (nft)   n3 (ebpf)      each with a proxy on the ingress network
"""
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import pytest

import nshttp
from door import Door, ask, read_until, tapped
from meshlab import IMAGE, IMAGE2, MESHD, Lab, wait_for


def on(k: int) -> list[str]:
    return ["--constraint", f"node.hostname==n{k}"]


def hostname(task: Any) -> str:
    return str(task["Status"]["ContainerStatus"]["ContainerID"][:12])


def ingress_address(task: Any) -> str:
    return next(str(a["Addresses"][0]).split("/")[0] for a in task["NetworksAttachments"] if a["Network"]["Spec"]["Name"] == "ingress")


def netns_of(task: Any) -> str:
    return f"/proc/{task['Status']['ContainerStatus']['PID']}/ns/net"


def problems(lab: Lab) -> dict[str, str]:
    return {p["Hostname"]: p["Text"] for p in lab.get(1, "/_mesh/routes")["Problems"] or []}


def status_of(pid: int) -> dict[str, str]:
    return dict(re.findall(r"(\w+):[ \t]*(.*)", pathlib.Path(f"/proc/{pid}/status").read_text()))


def wait_ports_free(door: Door) -> None:
    door.wait_closed()
    wait_for(lambda: {door.lab.dial(a, port) for a in door.lab.addresses for port in (80, 443)} == {"refused"}, what="the ports to be free")


def test_every_proxy_reaches_every_task_and_tasks_gain_nothing(door: Door) -> None:
    lab = door.lab
    wait_ports_free(door)
    tasks = door.create("shop", "--replicas-max-per-node", "1", n=3)
    published = lab.create("--name", "plain", "-p", "8080:8000", "--replicas", "3", "--replicas-max-per-node", "1", IMAGE, n=3)
    door.wait("shop.test")
    for k in lab.nodes:
        kept, seen = door.connect("shop.test", k), set()
        wait_for(lambda: seen.add(ask(kept)["host"]) or len(seen) == 3, what=f"n{k} to use all tasks")  # type: ignore[func-returns-value]
        assert seen == {hostname(t) for t in tasks}
        kept.close()

    # HAProxy has no privilege, and only root reads the keys or speaks to it.
    status = status_of(door.pid(1))
    assert status["Uid"].split() == [str(pwd.getpwnam("haproxy").pw_uid)] * 4 and not status["Groups"]
    assert int(status["CapPrm"], 16) == 0 and status["NoNewPrivs"] == "1"
    supervisor = status_of(*door.processes(1, "mesh-door"))
    assert "0" not in supervisor["Uid"].split() + supervisor["Gid"].split() and int(supervisor["CapPrm"], 16) == 0
    as_proxy = ["setpriv", "--reuid=haproxy", "--regid=haproxy", "--clear-groups", "sh", "-c"]
    assert subprocess.run([*as_proxy, f"kill -0 {supervisor['Pid']} || test -w {door.dir(1)}/runtime"], capture_output=True).returncode == 1
    assert os.stat(door.dir(1)).st_mode & 0o027 == 0
    assert [os.stat(f"{door.dir(1)}/{name}").st_mode & 0o077 for name in ("runtime.sock", "control.sock")] == [0, 0]
    assert subprocess.run(["grep", "-rlF", "PRIVATE KEY", lab.state(2) + "/dataplane.state"], capture_output=True).returncode == 1

    assert b"GLIBC_TUNABLES=glibc.malloc.hugetlb=1" in pathlib.Path(f"/proc/{door.pid(1)}/environ").read_bytes().split(b"\0")

    # A task calls a name like any client, at its own node and at another.
    for t in tasks:
        for k in lab.nodes:
            assert door.get("shop.test", via=k, netns=netns_of(t)).status == 200

    # Tasks that share no other network do not meet on the ingress network, whichever driver their nodes have.
    pairs = [(a, b) for a in tasks for b in tasks + published if a is not b] + [(a, b) for a in published for b in tasks]
    before = sum(lab.drops(k, "isolated") for k in lab.nodes)
    sockets = [nshttp.socket_in(netns_of(a)) for a, _ in pairs]
    for s, (_, b) in zip(sockets, pairs):
        s.setblocking(False)
        s.connect_ex((ingress_address(b), 8000))
    wait_for(lambda: sum(lab.drops(k, "isolated") for k in lab.nodes) >= before + len(pairs), what="the drops")
    for s in sockets:
        with s, pytest.raises(OSError):
            s.getpeername()

    # The ports are free again with the last name.
    lab.meshctl(1, "service", "rm", "shop")
    wait_ports_free(door)
    wait_for(lambda: not os.path.exists(door.dir(2)), what="the keys to be removed")


def test_tasks_with_a_policy_let_the_proxies_in(door: Door) -> None:
    lab = door.lab
    lab.meshctl(1, "network", "create", "-d", "overlay", "open")
    lab.meshctl(1, "network", "create", "-d", "overlay", "--internal", "--opt", "mesh.default=deny", "closed")
    door.create("ruled", *on(3), "--network", "open", labels={"mesh.allow.from": "outside", "mesh.allow.to": "none"})
    door.create("shut", *on(3), "--network", "closed")
    door.wait("ruled.test")
    door.wait("shut.test")

    # Doctor names a rule that keeps clients from the proxy.
    lab.node_exec(2, "nft", "add table inet fw; add chain inet fw in { type filter hook input priority 0; }; add rule inet fw in tcp dport 443 drop")
    try:
        wait_for(lambda: "clients do not reach the front door at port 443" in lab.meshctl(1, "doctor", rc=None).stdout, what="the finding")
    finally:
        lab.node_exec(2, "nft", "delete table inet fw")


def test_requests_are_encrypted_between_nodes(door: Door) -> None:
    lab = door.lab
    lab.meshctl(1, "network", "create", "-d", "overlay", "--opt", "encrypted", "safe")
    door.create("shop", *on(3))
    door.create("bank", *on(3), "--network", "safe")
    door.wait("shop.test", 1)
    door.wait("bank.test", 1, 3)
    door.wait("bank.test", 2, status=503)  # the nft driver cannot encrypt

    with tapped(lab, 3) as wire:
        assert door.get("bank.test", "/the-secret").status == door.get("shop.test", "/the-other").status == 200
        assert b"/the-secret" not in read_until(wire, b"/the-other")


def test_no_request_fails_while_daemons_restart_names_come_and_tasks_change(door: Door) -> None:
    lab = door.lab
    door.create("shop", "--update-order", "start-first", n=2)
    door.wait("shop.test")
    lab.wait_in_force()  # a daemon that is killed in the middle of a change leaves a proxy that must be replaced
    first = [door.pid(k) for k in lab.nodes]
    with door.traffic("shop.test") as t:
        lab.verb("stop", 2)
        lab.verb("kill", 1)
        t.more()
        lab.verb("start", 1, 2)
        lab.wait_nodes()
        lab.meshctl(1, "node", "update", "--availability", "drain", "n3")
        lab.meshctl(1, "service", "update", "-q", "--image", IMAGE2, "shop")
        lab.wait_running("shop", 2)
        assert [door.pid(k) for k in lab.nodes] == first  # adopted, and told by its runtime API
        assert door.get("shop.test", via=3)["version"] == "2"  # a drained node still answers
        door.create("blog")
        door.wait("blog.test")
    assert not t.failed
    wait_for(lambda: all(len(door.processes(k)) == 1 for k in lab.nodes), what="the old processes to end")


def test_the_proxy_comes_back_without_a_daemon_or_a_leader(door: Door) -> None:
    lab = door.lab
    tasks = door.create("shop", "--constraint", "node.hostname!=n1", "--replicas-max-per-node", "1", n=2)
    door.wait("shop.test")
    lost, = (t for t in tasks if lab.node_number(t) == 3)
    lab.wait_in_force()
    lab.verb("stop", 2)
    lab.verb("stop", 1)

    dead = door.pid(2)
    os.kill(dead, signal.SIGKILL)
    wait_for(lambda: dead not in door.processes(2), what="HAProxy to end")
    assert door.get("shop.test", via=2).status == 200  # the connection waits for the next process

    dead, = door.processes(2, "mesh-door")
    os.kill(dead, signal.SIGKILL)
    door.wait_closed(2)
    lab.verb("start", 2)
    door.wait("shop.test", 2)

    # The node's own probes take the tasks of a silent node out of its proxy.
    serves = re.compile(rf"{lost['ID']}\S* {ingress_address(lost)} 2 0 ")  # running, and not in maintenance
    wait_for(lambda: serves.search(door.runtime(2, "show servers state")), what="n2 to use n3")
    lab.verb("cut", 3)
    wait_for(lambda: not serves.search(door.runtime(2, "show servers state")), what="n2 to avoid n3")
    assert hostname(lost) not in {door.get("shop.test", via=2)["host"] for _ in range(4)}
    lab.verb("heal", 3)
    wait_for(lambda: door.get("shop.test", via=2)["host"] == hostname(lost), what="n2 to use n3 again")


@pytest.mark.any_plane
def test_a_closed_door_does_not_report_its_ports_as_taken(fresh_lab: Callable[..., Lab], tmp_path: pathlib.Path) -> None:
    """The node may see the sockets before the supervisor has its name, and after it has ended. The script prolongs both moments."""
    shim = tmp_path / "slow-shim"
    shim.write_text(f'#!/bin/bash\n(tail --pid=$$ -f /dev/null; sleep 2) &\nsleep 2\nexec -a mesh-door {os.path.dirname(MESHD)}/mesh-shim "$@"\n')
    shim.chmod(0o755)
    lab = fresh_lab(nodes=1, plane="nft", images=False, env={"MESHD_SHIM": str(shim)})
    door = Door(lab)
    lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "shop", "--replicas", "0", "-l", "mesh.http.host=shop.test", IMAGE)
    wait_for(lambda: door.processes(1), what="the proxy")
    lab.meshctl(1, "service", "rm", "shop")
    reported: set[int] = set()

    def closed() -> bool:
        reported.update(p["Port"] for p in lab.get(1, "/_mesh/nodes/n1")["HostPorts"])
        return bool(lab.dial(lab.addr(1), 80) == "refused")

    wait_for(closed, what="the sockets to close", every=0.1)
    assert not reported & {80, 443}


def test_a_missing_program_a_taken_port_an_upgrade_leave_and_purge(fresh_lab: Callable[..., Lab], request: pytest.FixtureRequest) -> None:
    """The nodes have IPv6 only."""
    folder = pathlib.Path(f"/var/tmp/mesh-test-haproxy-{os.getpid()}")
    folder.mkdir(0o755)
    request.addfinalizer(lambda: shutil.rmtree(folder))

    def install() -> None:
        (folder / "new").write_text(f'#!/bin/sh\nexec {shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")} "$@"\n')
        (folder / "new").chmod(0o755)
        (folder / "new").rename(folder / "haproxy")

    lab = fresh_lab(nodes=2, ipv6=True, env={"MESHD_HAPROXY": str(folder / "haproxy")})
    door = Door(lab)
    door.create("shop", *on(1))
    wait_for(lambda: [text.count("HAProxy is not installed") for text in problems(lab).values()] == [1, 1], what="the finding")
    lab.meshctl(1, "service", "update", "-q", "--force", "shop")  # waits for no proxy
    task, = lab.wait_running("shop", 1)
    assert lab.dial(lab.addr(1), 443) == "refused"

    other = lab.spawn(2, sys.executable, "-c", "import socket; s = socket.create_server(('', 443)); print(flush=True); input()",
                      stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    other.stdout.readline()
    install()
    wait_for(lambda: list(problems(lab)) == ["n2"] and "port 443 is in use by python" in problems(lab)["n2"], what="the finding")
    wait_for(lambda: lab.dial(lab.addr(2), 80) == "refused", what="port 80 to be closed")  # each attempt opens it for a moment
    other.communicate("\n")
    door.wait("shop.test")
    wait_for(lambda: not problems(lab), what="the findings to go")
    wait_for(lambda: lab.dial(lab.addr(2), 443, task) == "open", what="the task to reach n2")  # its way out over IPv6 is the ingress network

    with door.traffic("shop.test") as t:
        old = door.pid(2)
        install()
        wait_for(lambda: door.pid(2) != old, what="the new program to run")
        old, lab.env["MESHD_HAPROXY"] = door.pid(2), "haproxy"
        lab.verb("stop", 2)
        lab.verb("start", 2)
        wait_for(lambda: door.pid(2) != old, what="the program that the daemon now names")
    assert not t.failed

    lab.meshctl(2, "swarm", "leave")
    assert not door.processes(2) and not door.processes(2, "mesh-door") and not os.path.exists(door.dir(2))
    lab.verb("stop", 1)
    assert door.get("shop.test").status == 200
    lab.node_exec(1, MESHD, "--purge", "--name", f"mesh-{lab.name}-n1", "--state", lab.state(1), "--run", os.path.dirname(door.dir(1)),
                  "--socket", lab.sock(1), "--data-plane", "nft", env=dict(lab.env, MESHD_CONFIG=""))
    assert not door.processes(1) and not door.processes(1, "mesh-door") and not os.path.exists(door.dir(1))
