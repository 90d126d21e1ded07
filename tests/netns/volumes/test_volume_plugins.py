# SPDX-License-Identifier: GPL-2.0-or-later
"""Docker's volume plugins: rclone, and a mock of block devices.

    n1 (manager, no plugin) ──┐
    n2 (plugin) ──────────────┼── switch
    n3 (plugin) ──────────────┘
"""
import ctypes
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from guides import run_guide
from meshlab import IMAGE, MESHCTL, Lab, wait_for
from services import label, on_node, wait_stopped
from volume_plugin import Plugin, Storage, reply

DISK = "source=rows,target=/data,volume-driver=vendor/disk:latest"
Task = dict[str, Any]


def folder(lab: Lab, k: int) -> Path:
    path = Path(f"/run/mesh/{lab.name}/n{k}/plugins")
    path.mkdir(exist_ok=True)
    return path


def volumes(lab: Lab, k: int) -> dict[str, str]:
    return {v["Name"]: v["Driver"] for v in lab.get(k, "/volumes")["Volumes"]}


def wait_driver(lab: Lab, k: int, name: str) -> None:
    def described() -> bool:
        volumes(lab, k)  # the node looks at once
        return {"Type": "Volume", "Name": name} in lab.get(1, f"/nodes/n{k}")["Description"]["Engine"]["Plugins"]
    wait_for(described, 20, f"n{k} to have {name}")


def disk(lab: Lab, storage: Storage, k: int) -> Plugin:
    plugin = Plugin(storage, k, folder(lab, k) / "disk" / "disk.sock")
    wait_driver(lab, k, "disk")
    return plugin


def sh(lab: Lab, k: int, script: str, *flags: str, rc: int = 0) -> str:
    done = lab.docker(k, "run", "--rm", "--network", "none", *flags, "--entrypoint", "sh", IMAGE, "-c", script, rc=rc)
    return str(done.stdout + done.stderr)


def wait_status(lab: Lab, service: str, words: str) -> None:
    def said() -> bool:
        status = json.dumps([t["Status"] for t in lab.tasks(service)])
        assert words in status, status
        return True
    wait_for(said, 30, words)


def successor(lab: Lab, service: str, task: Task) -> Task:
    return dict(wait_for(lambda: [t for t in lab.running(service) if t["ID"] != task["ID"]], 40, "the next task")[0])


def deploy(lab: Lab, volume: dict[str, Any]) -> None:
    stack = {"version": "3.8", "services": {"db": {"image": IMAGE, "volumes": ["rows:/data"]}}, "volumes": {"rows": volume}}
    lab.meshctl(1, "stack", "deploy", "--detach=true", "--resolve-image", "never", "-c", "-", "shop", stdin=json.dumps(stack))


@pytest.fixture
def mock(tmp_path: Path) -> Iterator[Storage]:
    made = Storage(tmp_path / "storage")
    yield made
    for plugin in made.plugins:
        plugin.stop()


@pytest.fixture
def storage(lab: Lab, mock: Storage) -> Iterator[Storage]:
    """Leaves the shared lab without plugins."""
    yield mock
    for plugin in mock.plugins:
        plugin.resume()
    lab.clean()
    for k in lab.nodes:
        shutil.rmtree(folder(lab, k))
        wait_for(lambda: not [lab.raw(k, "DELETE", f"/volumes/{v}?force=1") for v in volumes(lab, k)], 20, "the volumes to go")
    assert (mock.mounts, mock.faults) == ({}, [])


@pytest.fixture
def rclone(lab: Lab, storage: Storage, tmp_path: Path) -> Iterator[Callable[[int], Any]]:
    """Starts rclone on a node. The report of a failure has its log, as the captured stderr."""
    if not shutil.which("rclone") or not os.access("/dev/fuse", os.W_OK):
        pytest.skip("probed for rclone and /dev/fuse: one is missing")
    started = []

    def start(k: int) -> Any:
        own = tmp_path / f"n{k}"
        started.append(subprocess.Popen(["nsenter", "-t", str(lab.pid(k)), "-m", "-n", "rclone", "serve", "docker", "-vv", "--config", f"{own}.conf",
                                         "--cache-dir", f"{own}.cache", "--base-dir", own, "--socket-addr", folder(lab, k) / "rclone.sock"], env=lab.env))
        wait_for(lambda: "rclone" in lab.get(k, "/info")["Plugins"]["Volume"], 20, "the node to notice the plugin")
        wait_driver(lab, k, "rclone")
        return started[-1]

    yield start
    try:
        lab.clean()
    finally:
        for p in started:
            p.terminate()
            p.wait()


def mounts(lab: Lab, k: int, volume: str) -> list[str]:
    """A node leaves the plugin's status out if that takes 2 s. Only then is it asked again."""
    return list(wait_for(lambda: lab.get(k, f"/volumes/{volume}")["Status"], 20, f"the plugin of n{k} to answer in time")["Mounts"])


@pytest.mark.long
def test_the_example_of_the_guide_runs(lab: Lab, rclone: Callable[[int], Any], storage: Storage, tmp_path: Path) -> None:
    (config := tmp_path / "n2.conf").write_text(f"[bucket]\ntype = alias\nremote = {storage.root}\n")
    (storage.root / "pages").mkdir()
    rclone(2)
    run_guide(lab, tmp_path, "volume-plugins", {"/etc/rclone.conf": str(config)})


def test_a_stack_on_rclone_follows_a_drain(lab: Lab, rclone: Callable[[int], Any], storage: Storage) -> None:
    volume = {"driver": "rclone:latest", "driver_opts": {"remote": str(storage.root)}}
    deploy(lab, volume)
    wait_status(lab, "shop_db", "no suitable node (missing plugin on 3 nodes)")
    assert "volume plugin rclone:latest is missing" in lab.meshctl(1, "why", "shop_db", rc=None).stdout
    rclone(2)
    task = lab.wait_running("shop_db", 1)[0]
    lab.exec(task, "sh", "-c", "echo one >/data/row")
    deploy(lab, volume)
    rclone(3)
    assert [t["ID"] for t in lab.tasks("shop_db")] == [task["ID"]]

    lab.meshctl(1, "node", "update", "--availability", "drain", "n2")
    task = successor(lab, "shop_db", task)
    assert lab.exec(task, "cat", "/data/row").stdout == (storage.root / "row").read_text() == "one\n"
    assert [len(mounts(lab, k, "shop_rows")) for k in (2, 3)] == [0, 1]

    def listed() -> bool:
        assert lab.meshctl(1, "volume", "ls", "--format", "{{.Driver}}@{{.Node}}").stdout.split() == ["rclone:latest@n2", "rclone:latest@n3"]
        return True
    wait_for(listed, 20, "the manager to list the volume of both nodes")
    assert json.loads(lab.meshctl(1, "volume", "inspect", "shop_rows").stdout)[0]["Options"] == volume["driver_opts"]
    for command in ["move", "shop_rows", "n1"], ["backup", "shop_rows", "-"], ["restore", "shop_rows", "-"]:
        assert "belongs to the plugin rclone" in lab.meshctl(1, "volume", *command, stdin="", rc=1).stderr


def test_commands_reach_a_volume_plugin(lab: Lab, storage: Storage) -> None:
    plugin = disk(lab, storage, 2)
    lab.docker(2, "volume", "create", "-d", "disk", "--label", "a=b", "share/part")
    shown = lab.get(2, "/volumes/share/part")
    assert (shown["Driver"], shown["Scope"], shown["Labels"], shown["Status"]) == ("disk", "global", {"a": "b"}, {"nodes": []})
    lab.meshctl(2, "volume", "rm", "share/part")
    sh(lab, 2, "echo one >/data/row", "--volume-driver", "disk", "-v", "rows:/data", "-v", "/anonymous")
    assert plugin.calls.count("Create") == 3
    wait_for(lambda: storage.volumes() == ["rows"], what="the anonymous volume to go")
    lab.meshctl(2, "volume", "prune", "-af")
    assert "with the driver disk" in lab.docker(2, "volume", "create", "rows", rc=1).stderr
    assert "no standby" in lab.meshctl(2, "volume", "create", "-d", "disk", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1m", "x", rc=1).stderr

    lab.docker(2, "create", "--name", "box", "--mount", DISK, "-v", "rows:/again", IMAGE)
    assert not storage.mounts
    assert "start the container first" in lab.meshctl(2, "cp", __file__, "box:/data/", rc=1).stderr
    lab.docker(2, "cp", __file__, "box:/")
    lab.docker(2, "start", "box")
    lab.docker(2, "cp", __file__, "box:/data/copy")
    assert lab.docker(2, "exec", "box", "ls", "/again").stdout.split() == ["copy", "row"]
    assert {(m["Driver"], m["Source"]) for m in lab.get(2, "/containers/box/json")["Mounts"]} == {("disk", f"{storage.root}/rows")}
    assert "in use" in lab.docker(2, "volume", "rm", "rows", rc=1).stderr
    assert len(storage.mounts) == 1
    lab.docker(2, "stop", "box")
    assert not storage.mounts

    lab.docker(2, "run", "--rm", "--mount", DISK, "--entrypoint", "/missing", IMAGE, rc=127)
    for method, answer, words in [("Mount", reply({"Err": "no\ndevice"}), "VolumeDriver.Mount: no device"),
                                  ("Path", reply({"Mountpoint": "here"}), "no valid mount point"),
                                  ("Get", b"HTTP/1.1 200 OK\r\n\r\n" + b" " * (5 << 20), "larger than 4 MB")]:
        plugin.wrong = {method: answer}
        assert words in sh(lab, 2, "true", "--mount", DISK, rc=125)


def test_a_plugin_unmounts_before_the_next_node_mounts(lab: Lab, storage: Storage) -> None:
    first, second = disk(lab, storage, 2), disk(lab, storage, 3)
    task = lab.create("--name", "db", "--mount", DISK, "--update-order", "start-first", "--constraint", "node.hostname!=n3", IMAGE)[0]
    assert lab.raw(3, "DELETE", "/volumes/rows")[0] == 409
    first.hang("Unmount")
    lab.meshctl(1, "service", "update", "-d", "--constraint-rm", "node.hostname!=n3", "--constraint-add", "node.hostname==n3", "db")
    wait_status(lab, "db", "unmounting")
    wait_status(lab, "db", "prepared")
    lab.create("--name", "other", "--mount", "source=own,target=/data", *on_node(2), IMAGE)
    assert "Mount" not in second.calls
    first.resume()
    successor(lab, "db", task)
    assert list(storage.mounts.values()) == [("rows", 3)]


def test_replicas_create_a_volume_of_a_plugin_at_once(lab: Lab, storage: Storage) -> None:
    plugin = disk(lab, storage, 2)
    plugin.hang("Create")
    lab.meshctl(1, "service", "create", "-d", "--name", "web", "--replicas", "2", "--mount", DISK, IMAGE)
    wait_for(lambda: plugin.calls.count("Create") == 2)
    plugin.resume()
    lab.wait_running("web", 2)
    assert len(lab.tasks("web")) == len(storage.mounts) == 2


def test_an_external_volume_of_a_plugin_never_becomes_local(lab: Lab, storage: Storage) -> None:
    plugin = disk(lab, storage, 3)
    (storage.root / "rows").mkdir()
    (storage.root / "rows" / "row").touch()
    plugin.wrong["List"] = reply({"Err": "no server"})
    deploy(lab, {"external": True})
    wait_status(lab, "shop_db", "waits for volume rows, which is external")
    plugin.wrong.clear()
    lab.docker(3, "volume", "ls")  # The node asks its plugin.
    assert lab.exec(lab.wait_running("shop_db", 1)[0], "ls", "/data").stdout == "row\n"

    lab.meshctl(1, "service", "scale", "-d", "shop_db=0")
    wait_stopped(lab, "shop_db")
    plugin.stop()
    assert 'plugin "disk" not found' in sh(lab, 3, "true", "-v", "rows:/data", rc=125)
    lab.meshctl(1, "service", "scale", "-d", "shop_db=1")
    wait_status(lab, "shop_db", "missing plugin on 3 nodes")
    disk(lab, storage, 2)
    assert lab.exec(lab.wait_running("shop_db", 1)[0], "ls", "/data").stdout == "row\n"
    assert not any(os.path.exists(f"{lab.state(k)}/volumes/rows") for k in lab.nodes)


def test_a_plugin_that_hangs_holds_up_only_its_own(lab: Lab, storage: Storage) -> None:
    plugin = disk(lab, storage, 2)
    lab.docker(2, "run", "-d", "--name", "box", "--restart", "always", "--mount", DISK, IMAGE)
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(folder(lab, 2) / "stale.sock"))
    plugin.hang("Activate", "List", "Get")
    lab.meshctl(1, "service", "create", "-d", "--name", "db", "--mount", DISK, IMAGE)
    wait_for(lambda: "Get" in plugin.calls)
    stops = lab.log(2).count("meshd stopped")
    lab.verb("stop", 2)
    assert lab.log(2).count("meshd stopped") == stops + 1
    lab.verb("start", 2)
    sh(lab, 2, "true", "-v", "own:/data")
    assert volumes(lab, 2) == {"own": "local", "rows": "vendor/disk:latest"}
    assert "volume plugin disk does not answer" in lab.meshctl(2, "volume", "ls").stderr
    plugin.resume()
    lab.wait_running("db", 1)
    assert len(storage.mounts) == 2


@pytest.mark.long
def test_mounts_of_a_plugin_stay_balanced(fresh_lab: Callable[..., Lab], mock: Storage) -> None:
    lab = fresh_lab(nodes=1, env={"MESHD_PLUGIN_TIMEOUT": "3s"})
    plugin = disk(lab, mock, 1)
    plugin.hang("Mount")
    assert "VolumeDriver.Mount: timed out" in sh(lab, 1, "true", "--mount", DISK, rc=125)
    assert "Unmount" not in plugin.calls
    plugin.resume()
    wait_for(lambda: "Unmount" in plugin.calls and not mock.mounts, what="the late mount to be undone")

    # As in a reboot, the container ends with its daemon, and the plugin starts last.
    lab.docker(1, "run", "-d", "--name", "box", "--restart", "always", "--mount", DISK, IMAGE)
    pid, before = lab.get(1, "/containers/box/json")["State"]["Pid"], set(mock.mounts)
    lab.verb("kill", 1)
    plugin.stop()
    os.kill(pid, signal.SIGKILL)
    record = Path(lab.state(1), "plugins", "mounts")
    record.write_bytes(record.read_bytes().replace(Path("/proc/sys/kernel/random/boot_id").read_bytes().strip(), b"0" * 36))
    lab.verb("start", 1)
    wait_for(lambda: lab.get(1, "/containers/box/json")["RestartCount"] > 1)
    plugin = disk(lab, mock, 1)
    wait_for(lambda: set(mock.mounts) - before and lab.get(1, "/containers/box/json")["State"]["Pid"], what="the next run")
    assert [c for c in plugin.calls if c.endswith("ount")] == ["Unmount", "Mount"]

    # This Mount may not have counted, so its Unmount waits for the container that runs.
    plugin.wrong = {"Mount": b"", "Unmount": reply({})}
    sh(lab, 1, "true", "--mount", DISK, rc=125)
    assert plugin.calls.count("Unmount") == 1
    plugin.wrong = {"Unmount": reply({"Err": "busy"})}
    lab.docker(1, "rm", "-f", "box")
    assert not mock.faults
    plugin.wrong.clear()
    wait_for(lambda: not mock.mounts, what="another Unmount")

    # The daemon dies during a Mount, which ends after the next daemon's first Unmount.
    plugin.hang("Mount")
    lab.spawn(None, MESHCTL, "-H", f"unix://{lab.sock(1)}", "run", "--volume-driver", "disk", "-v", "late:/data", "--entrypoint", "true", IMAGE)
    wait_for(lambda: "Mount" in plugin.calls)
    lab.verb("kill", 1)
    lab.verb("start", 1)
    wait_for(lambda: plugin.calls.count("Mount") == 2)
    plugin.resume()
    wait_for(lambda: "Path" in plugin.calls and not mock.mounts, what="both mounts to be undone")


def test_a_machine_that_shuts_down_waits_for_its_plugin(lab: Lab, storage: Storage) -> None:
    plugin = disk(lab, storage, 2)
    task = lab.create("--name", "db", "--mount", DISK, IMAGE)[0]
    disk(lab, storage, 3)
    plugin.hang("Unmount")
    os.kill(lab.pid(2), signal.SIGPWR)
    wait_status(lab, "db", "unmounting")
    wait_for(lambda: "stopping its containers" in lab.log(2))
    assert "the machine shuts down" in lab.docker(2, "run", "--rm", "--network", "none", IMAGE, rc=125).stderr
    plugin.resume()
    assert lab.node_number(successor(lab, "db", task)) == 3
    lab.verb("stop", 2)


@pytest.mark.long
@pytest.mark.parametrize("mount", [DISK, "source=rows,target=/data"], ids=["driver", "external"])
def test_a_volume_of_a_plugin_outlives_its_node(lab: Lab, storage: Storage, mount: str) -> None:
    plugin = disk(lab, storage, 2)
    lab.docker(2, "volume", "create", "-d", "disk", "rows")
    lab.meshctl(1, "volume", "use", "rows", "n2")  # a generation that no disk ever gets
    task = lab.create("--name", "db", "--mount", mount, IMAGE)[0]
    lab.exec(task, "touch", "/data/row")
    disk(lab, storage, 3)
    lab.verb("cut", 2)
    storage.mounts.clear()  # the storage fences the node
    plugin.wrong["Unmount"] = reply({})
    label(lab, "db", "mesh.replace.after=1s")
    assert lab.exec(successor(lab, "db", task), "ls", "/data").stdout == "row\n"
    lab.verb("heal", 2)
    wait_for(lambda: "Unmount" in plugin.calls, 60)


@pytest.mark.long
def test_a_sleeping_service_leaves_its_plugin(lab: Lab, storage: Storage) -> None:
    disk(lab, storage, 2)
    task = lab.create("--name", "db", "--mount", DISK, "-p", "8080:8000", IMAGE)[0]
    lab.exec(task, "touch", "/data/row")
    disk(lab, storage, 3)
    label(lab, "db", "mesh.autoscale=0-1", "mesh.autoscale.idle=2s")
    wait_stopped(lab, "db")
    assert not storage.mounts
    label(lab, "db", "mesh.autoscale.idle=1h")
    assert "in use by a service" in lab.docker(3, "volume", "rm", "rows", rc=1).stderr
    lab.meshctl(1, "node", "update", "--availability", "drain", "n2")
    lab.curl(f"http://{lab.addr(1)}:8080/", m=60)
    assert lab.exec(successor(lab, "db", task), "ls", "/data").stdout == "row\n"
    assert list(storage.mounts.values()) == [("rows", 3)]


@pytest.mark.long
def test_rclone_forgets_its_volumes(lab: Lab, rclone: Callable[[int], Any], storage: Storage, tmp_path: Path) -> None:
    plugin, create = rclone(2), ["volume", "create", "-d", "rclone", "-o", f"remote={storage.root}"]
    for name in "rows", "rows", "logs":
        lab.docker(2, *create, name)
    assert "other driver options" in lab.docker(2, *create, "-o", "read-only=true", "rows", rc=1).stderr
    sh(lab, 2, "echo one >/data/row", "-v", "rows:/data")
    plugin.terminate()
    plugin.wait()
    assert "Start the plugin" in lab.docker(2, "volume", "rm", "logs", rc=1).stderr
    shutil.rmtree(tmp_path / "n2.cache")
    rclone(2)
    assert "volume not found" in sh(lab, 2, "true", "-v", "rows:/data", rc=125)
    lab.docker(2, *create, "rows")
    lab.docker(2, "volume", "rm", "logs")
    assert sh(lab, 2, "cat /data/row", "-v", "rows:/data") == "one\n"
    assert volumes(lab, 2) == {"rows": "rclone"}


@pytest.mark.long
def test_spec_files_name_plugins(lab: Lab, storage: Storage, tmp_path: Path) -> None:
    for name in "own", "other":
        lab.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                 "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{tmp_path}/{name}.key", "-out", f"{tmp_path}/{name}.pem"])
    files = {"CAFile": f"{tmp_path}/own.pem", "CertFile": f"{tmp_path}/own.pem", "KeyFile": f"{tmp_path}/own.key"}
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=files["CAFile"])
    tls.load_cert_chain(files["CertFile"], files["KeyFile"])
    tls.verify_mode = ssl.CERT_REQUIRED

    def listen() -> None:
        with open(f"/proc/{lab.pid(2)}/ns/net") as ns:
            assert ctypes.CDLL(None).setns(ns.fileno(), 0) == 0
        Plugin(storage, 2, ("127.0.0.1", 7001))
        Plugin(storage, 2, ("127.0.0.1", 7002), tls)

    with ThreadPoolExecutor(1) as thread:
        thread.submit(listen).result()
    Plugin(storage, 2, folder(lab, 2) / "socket")
    Plugin(storage, 2, folder(lab, 2) / "network.sock").wrong["Activate"] = reply({"Implements": ["NetworkDriver"]})
    for file, text in {"unix.spec": f"unix://{folder(lab, 2)}/socket\n", "tcp.spec": "tcp://127.0.0.1:7001", "broken.json": "{",
                       "tls.json": json.dumps({"Addr": "https://127.0.0.1:7002", "TLSConfig": files}),
                       "stranger.json": json.dumps({"Addr": "https://127.0.0.1:7002", "TLSConfig": files | {"CAFile": f"{tmp_path}/other.pem"}})}.items():
        (folder(lab, 2) / file).write_text(text)
    for driver in "unix", "tcp", "tls":
        sh(lab, 2, "touch /data/row", "--volume-driver", driver, "-v", f"{driver}:/data")
        assert (storage.root / driver / "row").exists()
    for driver, words in {"stranger": "TLS", "broken": "broken.json: the file has no JSON", "network": "is no volume driver"}.items():
        assert words in lab.docker(2, "volume", "create", "-d", driver, "x", rc=1).stderr


def test_a_node_without_the_plugin_gets_no_task_of_it(fresh_lab: Callable[..., Lab], mock: Storage) -> None:
    lab = fresh_lab()
    disk(lab, mock, 3)
    lab.docker(3, "volume", "create", "-d", "disk", "rows")
    task = lab.create("--name", "db", "--mode", "global", "--mount", "source=rows,target=/data", IMAGE)[0]
    assert lab.node_number(task) == 3
    assert sorted(t["Status"].get("Err", "") for t in lab.tasks("db")) == ["", *["no suitable node (missing plugin on 1 node)"] * 2]

    # The name stays the plugin's without the only node that had it.
    lab.verb("stop", 3)
    lab.meshctl(1, "node", "rm", "--force", "n3")
    lab.meshctl(1, "service", "create", "-d", "--name", "next", "--mount", "source=rows,target=/data", IMAGE)
    wait_status(lab, "next", "missing plugin on 2 nodes")
    assert volumes(lab, 1) == volumes(lab, 2) == {}
