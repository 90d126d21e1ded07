# SPDX-License-Identifier: GPL-2.0-or-later
"""A node whose machine shuts down ends its containers itself. tests/distros and tests/vm show the same with systemd.

    n1 (manager), n2 ── router ── client
"""
import os
import signal
import time
from pathlib import Path

from machines import Machine, Network
from meshlab import IMAGE, wait_for

CLIENT = "203.0.113.9"
# At its stop signal it logs, calls the client and saves. It ends with status 0.
SAVES = ["sh", "-c", f"trap 'echo saving; sleep 0.2; echo | nc {CLIENT} 9000 >/out/$NAME; exit 0' USR1; touch /out/$NAME; while :; do sleep 1 & wait; done"]


def running(node: Machine) -> list[str]:
    return sorted(c["Names"][0][1:].split(".")[0] for c in node.get("/containers/json"))


def test_a_node_ends_its_containers_without_a_manager_and_alone(network: Network, tmp_path: Path) -> None:
    n1, n2, _, client = network.lan()
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
    client.serve(9000)

    def saves(name: str) -> list[str]:
        return ["--stop-signal", "SIGUSR1", "-e", f"NAME={name}", "--mount", f"type=bind,source={tmp_path},target=/out"]

    for name, node in ("db1", n1), ("db2", n2):
        cluster.create(name, node, *saves(name), "--stop-grace-period", "60s", "--restart-condition", "on-failure", command=SAVES)
    cluster.create("deaf", n2, command=["sleep", "9999"])
    for policy in "unless-stopped", "no":
        n2.meshctl("run", "-d", "--name", policy, "--restart", policy, "--stop-timeout", "60", *saves(policy), IMAGE, *SAVES)
    wait_for(lambda: len(list(tmp_path.iterdir())) == 4 and len(running(n2)) == 4, 30, "all containers")
    pids = [int(n2.get(f"/containers/{c['Id']}/json")["State"]["Pid"]) for c in n2.get("/containers/json")]

    # Neither a stop of the daemon nor a SIGTERM for the shims ends them.
    n2.stop()
    for pid in pids:
        os.kill(int(Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()[1]), signal.SIGTERM)
    n2.start(driver="nft")
    wait_for(lambda: "Error" not in str(n1.get("/_mesh/stats")["Nodes"]), 20, "the session of n2")
    assert len(running(n2)) == 4 and all(Path(f"/proc/{pid}").exists() for pid in pids)

    # The manager falls silent, and the connection to it stays.
    assert n1.daemon
    n1.daemon.send_signal(signal.SIGSTOP)
    try:
        n2.stop(signal.SIGPWR)
    finally:
        n1.daemon.send_signal(signal.SIGCONT)
    assert not any(Path(f"/proc/{pid}").exists() for pid in pids)
    assert {f.name for f in tmp_path.iterdir() if f.read_text()} == {"db2", "unless-stopped", "no"}

    # No other node is left.
    wait_for(lambda: "shutting down" in n1.meshctl("why", "n2", rc=None).stdout, 20, "the manager to hear of the shutdown")
    n1.stop(signal.SIGPWR)
    assert (tmp_path / "db1").read_text()

    for node in n1, n2:
        node.start(driver="nft")
    wait_for(lambda: running(n1) == ["db1"] and running(n2) == ["db2", "deaf", "unless-stopped"], 30, "the containers to run again")
    assert "saving" in n1.meshctl("service", "logs", "db1").stdout
    assert [t["Status"]["State"] for t in n1.get("/tasks") if t["DesiredState"] != "running"] == ["shutdown"] * 3


def test_a_pause_of_the_daemon_is_not_the_silence_of_its_manager(network: Network, tmp_path: Path) -> None:
    n1, n2, _, _ = network.lan()
    cluster = network.cluster({n1: "192.0.2.11", n2: "192.0.2.12"}, driver="nft")
    (tmp_path / "n2").touch()
    n1.meshctl("node", "update", "--availability", "pause", "n1")
    n1.meshctl("service", "create", "-d", "--name", "web", "--mount", f"type=bind,source={tmp_path},target=/ready,readonly", "-e", "NODE={{.Node.Hostname}}",
               "--health-cmd", "test -e /ready/$NODE", "--health-interval", "200ms", "--health-retries", "9999", "-p", "8080:8000", IMAGE)
    cluster.task("web")
    n1.meshctl("node", "update", "--availability", "active", "n1")

    assert n2.daemon
    n2.daemon.send_signal(signal.SIGPWR)
    wait_for(lambda: running(n1) == ["web"], 20, "the successor to start")
    n2.daemon.send_signal(signal.SIGSTOP)
    try:
        time.sleep(3.2)  # longer than SHUTDOWN_SILENCE_MS
    finally:
        n2.daemon.send_signal(signal.SIGCONT)
    # The daemon's timers run between two answers.
    assert running(n2) == running(n2) == ["web"] and "stopping its containers" not in n2.log()

    (tmp_path / "n1").touch()
    wait_for(lambda: "stopping its containers" in n2.log(), 20, "the successor to serve")
