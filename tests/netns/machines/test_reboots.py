# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl node reboot, with a script in place of systemctl. tests/distros shows the same with systemd.

    n1 (manager), n2 ── router ── client
"""
import json
import shutil
import signal
from pathlib import Path

from machines import Machine, Network
from meshlab import IMAGE, MESHCTL, wait_for
from rebooting import as_unit


def serving(n1: Machine, service: str) -> list[str]:
    names = {n["ID"]: n["Description"]["Hostname"] for n in n1.get("/nodes")}
    wanted = n1.get(f"/services/{service}")["ID"]
    return sorted(names[t["NodeID"]] for t in n1.get("/tasks") if t["ServiceID"] == wanted and t["Status"]["State"] == t["DesiredState"] == "running")


def test_the_leader_reboots_a_machine_and_its_tasks_return(network: Network, tmp_path: Path) -> None:
    n1, n2, _, _ = network.lan()
    env = as_unit(n2, tmp_path)
    n2.start(driver="nft", env=env, wait=False)
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
    n1.meshctl("service", "create", "-q", "--name", "web", "--replicas", "2", "--stop-grace-period", "1s", IMAGE)
    assert serving(n1, "web") == ["n1", "n2"]

    # What would not come back is refused.
    assert "no unit of systemd" in n1.meshctl("node", "reboot", "self", rc=1).stderr
    (tmp_path / "systemctl.enabled").write_text("disabled\n")
    assert "systemctl enable meshd" in n1.meshctl("node", "reboot", "n2", rc=1).stderr
    assert 'mesh_node_reboot_failed{node="n2"} 1' in n1.get("/metrics") and "Reboot failed" in n1.meshctl("node", "ls").stdout
    (tmp_path / "systemctl.enabled").write_text("enabled\n")

    cluster.create("migrate", n2, "--mode", "replicated-job", command=["sleep", "9999"])
    wait_for(lambda: serving(n1, "migrate") or "running" in str(n2.get("/containers/json")), 20, "the job")
    client = n1.spawn(MESHCTL, "-H", f"unix://{n1.sock}", "node", "reboot", "n2", stdout=-1)
    assert client.stdout and "n2: waiting for job migrate" in client.stdout.readline()
    n1.meshctl("service", "rm", "migrate")
    assert n2.daemon and n2.daemon.wait(60) == 0
    assert serving(n1, "web") == ["n1", "n1"]

    # The next leader goes on.
    n1.stop()
    n1.start(driver="nft")
    n2.start(driver="nft", env=env)
    assert client.communicate(timeout=60)[0].endswith("n2: rebooted\n") and client.returncode == 0
    assert serving(n1, "web") == ["n1", "n2"] and "MACHINE" not in n1.meshctl("node", "ls").stdout
    events = n1.meshctl("events", "--since", "1h", "--until", "0s", "-f", "type=node", "--format", "json").stdout
    assert "reboot_done" in [json.loads(line)["Action"] for line in events.splitlines()]

    assert "HH:MM-HH:MM" in n1.meshctl("swarm", "update", "--reboot-window", "at night", rc=1).stderr
    warned = n1.meshctl("swarm", "update", "--reboot-window", "sun 02:00-02:01").stderr
    assert "can never reboot n1: its meshd is no unit" in warned and "n2" not in warned
    assert "can never reboot n1: the managers are locked" in n1.meshctl("swarm", "update", "--autolock=true").stderr
    assert n1.get("/swarm")["Spec"]["Labels"] == {"mesh.reboot.window": "sun 02:00-02:01"}
    n1.meshctl("swarm", "update", "--reboot-window", "off")
    assert not n1.get("/swarm")["Spec"]["Labels"]


def test_a_machine_that_has_shut_down_is_not_lost(network: Network) -> None:
    n1, n2, _, _ = network.lan()
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
    n1.meshctl("swarm", "update", "--dispatcher-heartbeat", "500ms")
    cluster.service("db", n2, "--label", "mesh.replace.after=never")
    cluster.create("migrate", n2, "--mode", "replicated-job", "--restart-condition", "none", command=["sh", "-c", "trap 'exit 0' TERM; echo up; sleep 9999 & wait"])
    wait_for(lambda: "up" in n1.meshctl("service", "logs", "migrate").stdout, 20, "the job")

    n2.stop(signal.SIGPWR)
    wait_for(lambda: "Shut down" in n1.meshctl("node", "ls").stdout, 30, "the node's state")
    wait_for(lambda: n1.get("/nodes/n2")["Status"]["State"] == "down", 30, "the node to be down")
    for subject in "n2", "db":
        said = n1.meshctl("why", subject, rc=None).stdout
        assert "has shut down" in said and "node rm" not in said and "systemctl" not in said, said
    assert "node rm" not in n1.meshctl("doctor", "--no-connect", rc=None).stdout

    n2.start(driver="nft")
    wait_for(lambda: serving(n1, "db") == ["n2"], 30, "db to start in place")
    wait_for(lambda: "cut off" in n1.meshctl("why", "migrate", rc=1).stdout, 20, "the job to have failed")
    assert "meshctl service update --force migrate" in n1.meshctl("why", "migrate", rc=1).stdout
    n1.meshctl("service", "update", "-d", "--force", "migrate")
    wait_for(lambda: serving(n1, "migrate") == ["n2"], 20, "the job to run again")

    n2.stop(signal.SIGPWR)
    wait_for(lambda: "meshctl node update --availability drain n2" in n1.meshctl("why", "db", rc=None).stdout, 20, "the way out")
    n1.meshctl("service", "update", "-d", "--constraint-rm", "node.hostname==n2", "db")
    n1.meshctl("node", "update", "--availability", "drain", "n2")
    wait_for(lambda: serving(n1, "db") == ["n1"], 30, "db to start elsewhere")


def test_a_replaced_library_is_a_reason_to_reboot(network: Network, tmp_path: Path) -> None:
    n1, n2, _, _ = network.lan()
    library = tmp_path / "libz.so.1"
    shutil.copy(next(Path("/usr/lib").glob("*/libz.so.1")), library)
    (tmp_path / "systemctl.enabled").write_text("enabled\n")
    env = {**as_unit(n2, tmp_path), "LD_LIBRARY_PATH": str(tmp_path)}
    n2.start(driver="nft", env=env, wait=False)
    network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
    assert "skipped" in n1.meshctl("node", "reboot", "--if-required", "n2").stdout

    shutil.copy(library, tmp_path / "new")
    (tmp_path / "new").rename(library)
    wait_for(lambda: "Reboot required" in n1.meshctl("node", "ls").stdout, 40, "the node to notice it", every=0.5)
    assert "libz.so.1 in meshd" in n1.meshctl("doctor", "--no-connect", rc=None).stdout

    n1.meshctl("node", "reboot", "-d", "--if-required", "n2")
    assert n2.daemon and n2.daemon.wait(60) == 0
    n2.start(driver="nft", env=env)
    wait_for(lambda: "MACHINE" not in n1.meshctl("node", "ls").stdout, 30, "the end of the reboot")
