# SPDX-License-Identifier: GPL-2.0-or-later
"""Managers are lost for good, a swarm comes back from a backup, a manager's disk is full or broken."""
import json
import os
import re
import shutil
import subprocess

import pytest

from meshlab import CC, IMAGE, MESHCTL, MESHD, SLOW, SUPPORT, wait_for
from test_managers import catch_up, config, leader, others, reachable
from test_trust import KEY, LOCKED, restart, state, unlock_key

pytestmark = pytest.mark.any_plane


def managers_of(lab, via):
    return sorted(n["Description"]["Hostname"] for n in lab.get(via, "/nodes") if "ManagerStatus" in n)


def swarm_of(lab, via):
    """What must be the same afterwards."""
    s = lab.get(via, "/swarm")
    return {"id": s["ID"], "tokens": s["JoinTokens"], "root": s["TLSInfo"]["TrustRoot"],
            "services": {x["ID"]: x["Spec"] for x in lab.get(via, "/services")},
            "secrets": {x["ID"] for x in lab.get(via, "/secrets")}, "configs": {x["ID"] for x in lab.get(via, "/configs")},
            "networks": {x["Id"]: x["IPAM"] for x in lab.get(via, "/networks") if x["Scope"] == "swarm"}}


def fill(lab, k):
    """Something of everything, and where its tasks run."""
    lab.meshctl(k, "network", "create", "-d", "overlay", "back")
    lab.meshctl(k, "secret", "create", "key", "-", stdin="of the swarm")
    config(lab, k, "settings")
    return lab.create("--name", "web", "--replicas", "4", "--network", "back", "--secret", "key", "-p", "8080:8000", IMAGE, n=4, k=k)


def is_worker(lab, k):
    info = lab.get(k, "/info")["Swarm"]
    return info["LocalNodeState"] == "active" and not info["ControlAvailable"] and not info["Error"]


def test_one_manager_of_three_goes_on(fresh_lab):
    """Two of three are gone: the third is told to go on alone. Nothing else changes, and the two are workers when they come back."""
    l = fresh_lab(nodes=4, managers=3, plane="n2=nft")
    was = leader(l, 1)
    here, other = [k for k in (1, 2, 3) if k != was]
    before = {t["ID"] for t in fill(l, here)}
    swarm = swarm_of(l, here)
    l.wait_published(8080)
    load = l.load(f"{l.addr(here)}:8080", f"{l.addr(4)}:8080")
    l.verb("kill", was, other)
    status, said = l.raw(here, "GET", "/nodes", timeout=60)  # a write might be in its log all the same
    assert status == 503 and "1 of 3 managers answer" in said["message"], said
    said = l.docker(here, "swarm", "init", "--force-new-cluster", "--advertise-addr", l.addr(here)).stdout
    assert f"current node ({l.node_id(here, here)}) is now a manager" in said
    assert managers_of(l, here) == [f"n{here}"] and swarm_of(l, here) == swarm
    config(l, here, "alone")
    wait_for(lambda: [n for n in l.get(here, "/nodes") if n["Description"]["Hostname"] == "n4" and n["Status"]["State"] == "ready"], 20, "n4")
    # A daemon that starts knows what was agreed on.
    l.verb("kill", here)
    l.verb("start", here)
    wait_for(lambda: managers_of(l, here) == [f"n{here}"], 20, "the only manager to be back")
    # The two of before are a majority of what they remember.
    l.verb("start", was, other)
    for k in (was, other):
        wait_for(lambda k=k: is_worker(l, k), 30, f"n{k} to be a worker")
    l.wait_nodes(4, k=here)
    assert managers_of(l, here) == [f"n{here}"]
    assert [c for c in l.get(here, "/configs") if c["Spec"]["Name"] == "alone"]
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    still = {t["ID"] for t in l.wait_running("web", 4, k=here)}
    assert {t["ID"] for t in l.tasks("web", here) if t["ID"] in before and l.node_number(t) in (here, 4)} <= still, "tasks of nodes that lived"
    # They can be managers again, and then forcing takes nothing from anybody.
    for k in (was, other):
        l.meshctl(here, "node", "promote", f"n{k}")
    wait_for(lambda: len(reachable(l, was)) == 3, 30, "three managers")
    follower = others(l, leader(l, here))[0]
    follower = follower if follower != 4 else here
    made = config(l, leader(l, here), "just-before")
    l.meshctl(follower, "swarm", "init", "--force-new-cluster")
    assert managers_of(l, follower) == [f"n{follower}"]
    assert made in {c["ID"] for c in l.get(follower, "/configs")}
    for k in others(l, follower):
        wait_for(lambda k=k: is_worker(l, k), 20, f"n{k} to be a worker")
    said = l.docker(4 if follower != 4 else 1, "swarm", "init", "--force-new-cluster", rc=1).stderr
    assert "this node is a worker" in said, said
    l.meshctl(follower, "swarm", "init", "--force-new-cluster")  # once more changes nothing
    assert {t["ID"] for t in l.wait_running("web", 4, k=follower)} == still


def test_a_swarm_that_goes_on_alone_gets_managers_again(fresh_lab):
    """With --managers 3, workers take the places of the managers that are gone."""
    l = fresh_lab(nodes=5, managers=3, images=False)
    l.meshctl(1, "swarm", "update", "--managers", "3")
    swarm = l.get(1, "/swarm")
    swarm["Spec"]["Labels"]["mesh.managers.after"] = "3s"
    assert l.raw(1, "POST", f"/swarm/update?version={swarm['Version']['Index']}", swarm["Spec"])[0] == 200
    catch_up(l, 3)
    l.verb("kill", 1, 2)
    l.meshctl(3, "swarm", "init", "--force-new-cluster")
    wait_for(lambda: reachable(l, 3) == ["n3", "n4", "n5"], 60, "n4 and n5 to be managers")
    # Never one of the lost nodes, though the swarm does not know yet that they are down.
    said = l.meshctl(3, "events", "--since", "10m", "--until", "0s", "--filter", "type=node").stdout
    came = re.findall(r"name=(n\d), reason=became a manager: .*, role.new=manager", said)
    assert sorted(came) == ["n4", "n5"], said


def restore(lab, k, path, *args, word=None, rc=0):
    word = word or path.parent / "pass"
    return lab.meshctl(k, "swarm", "restore", "--passphrase-file", str(word), *args, str(path), rc=rc)


def forget(lab, k):
    """Another machine in the place of node k: it knows of no swarm and runs nothing."""
    lab.meshctl(k, "swarm", "leave", "--force")


def on_live_nodes(lab, service, k):
    """Its running tasks, without what the store still says of machines that are gone."""
    ready = {n["ID"] for n in lab.get(k, "/nodes") if n["Status"]["State"] == "ready"}
    return [t for t in lab.running(service, k) if t["NodeID"] in ready]


def test_backup_and_restore(fresh_lab, tmp_path):
    """A file holds the swarm. On a machine with the manager's address the nodes find it; elsewhere they join again."""
    l = fresh_lab(nodes=3, plane="n2=nft")
    file, word = tmp_path / "swarm.backup", tmp_path / "pass"
    word.write_text("correct horse battery\n")
    fill(l, 1)
    l.meshctl(1, "swarm", "update", "--dispatcher-heartbeat", "3s")  # nodes that are gone are down after three periods
    swarm = swarm_of(l, 1)
    l.meshctl(1, "swarm", "backup", "--passphrase-file", str(word), str(file))
    assert file.stat().st_mode & 0o777 == 0o600 and b"of the swarm" not in file.read_bytes()
    piped = l.run([MESHCTL, "swarm", "backup", "--passphrase-file", str(word), "-"], env=l._env(1), text=False).stdout
    assert piped[:8] == b"MSHBACK\n" and abs(len(piped) - file.stat().st_size) < 2000
    assert "is part of a swarm" in restore(l, 2, file, rc=1).stderr
    assert "not a swarm manager" in l.meshctl(2, "swarm", "backup", "--passphrase-file", str(word), str(file) + "2", rc=1).stderr
    assert not os.path.exists(str(file) + "2") and not os.path.exists(str(file) + "2.part")

    # Not while the swarm lives.
    l.meshctl(3, "swarm", "leave")
    said = restore(l, 3, file, rc=1).stderr
    assert f"manager n1 ({l.addr(1)}:2377) of this swarm answers" in said, said

    # Each file that is not right is refused with its reason, and changes nothing.
    forget(l, 1)
    whole = file.read_bytes()
    (tmp_path / "other").write_text("correct horse battery stable\n")
    changed = bytearray(whole)
    changed[len(whole) // 2] ^= 1
    for content, why in ((whole[:-1000], "cut short"), (whole[:50], "cut short"), (bytes(changed), "damaged after byte"),
                         (b"{}" * 100, "not a backup"), (whole[:8] + b"\x09" + whole[9:], "format 9")):
        (tmp_path / "bad").write_bytes(content)
        said = restore(l, 1, tmp_path / "bad", rc=1).stderr
        assert why in said, (why, said)
    said = restore(l, 1, file, word=tmp_path / "other", rc=1).stderr
    assert "passphrase is not the one" in said, said
    assert l.get(1, "/info")["Swarm"]["LocalNodeState"] == "inactive" and not os.path.exists(l.state(1) + "/raft")

    # The same address: the node that was not touched finds it.
    restore(l, 1, file)
    assert swarm_of(l, 1) == swarm
    l.wait_nodes(2)
    wait_for(lambda: len(on_live_nodes(l, "web", 1)) == 4, 40, "the tasks to run on n1 and n2")
    l.wait_published(8080, 1, 2)
    l.verb("kill", 1)
    l.verb("start", 1)
    wait_for(lambda: swarm_of(l, 1) == swarm, 20, "the swarm after a restart")

    # Another address: what lives joins with the token that the file holds.
    forget(l, 1)
    said = restore(l, 3, file).stdout
    join = re.search(r"swarm join --token (\S+) (\S+)", said)
    assert swarm_of(l, 3) == swarm and join[2] == f"{l.addr(3)}:2377", said
    l.meshctl(2, "swarm", "leave", "--force")
    l.meshctl(2, "swarm", "join", "--token", join[1], join[2])
    wait_for(lambda: len(on_live_nodes(l, "web", 3)) == 4, 60, "the tasks to run on n2 and n3")


def test_a_locked_swarm(fresh_lab, tmp_path):
    """With autolock, a disaster needs the unlock key. A swarm that goes on alone or from a backup has the same key as before."""
    l = fresh_lab(nodes=4, managers=3)
    file, word = tmp_path / "swarm.backup", tmp_path / "pass"
    word.write_text("correct horse battery\n")
    key = re.search(KEY, l.docker(1, "swarm", "update", "--autolock=true").stdout)[0]
    before = {t["ID"] for t in fill(l, 1)}
    swarm = swarm_of(l, 3)
    l.verb("kill", 1, 2, 3)
    l.verb("start", 3)
    for verb in (["init", "--force-new-cluster"], ["backup", "--passphrase-file", str(word), str(file)]):
        assert LOCKED in l.meshctl(3, "swarm", *verb, rc=1).stderr, verb
    l.docker(3, "swarm", "unlock", stdin=key + "\n")
    l.meshctl(3, "swarm", "init", "--force-new-cluster")
    assert managers_of(l, 3) == ["n3"] and swarm_of(l, 3) == swarm and unlock_key(l, 3) == key
    second = unlock_key(l, 3, "--rotate")
    restart(l, 3)
    assert "invalid key provided" in l.docker(3, "swarm", "unlock", stdin=key + "\n", rc=1).stderr
    l.docker(3, "swarm", "unlock", stdin=second + "\n")
    # The lost managers need no key to become workers.
    l.verb("start", 1, 2)
    for k in (1, 2):
        wait_for(lambda k=k: is_worker(l, k), 30, f"n{k} to be a worker")
    l.wait_nodes(4, k=3)
    assert {t["ID"] for t in l.wait_running("web", 4, k=3)} & before, "tasks of nodes that lived"
    l.meshctl(3, "swarm", "backup", "--passphrase-file", "-", str(file), stdin=second + "\n")
    word.write_text(second)

    forget(l, 3)
    restore(l, 3, file)
    assert swarm_of(l, 3) == swarm and unlock_key(l, 3) == second
    restart(l, 3)
    assert state(l, 3) == "locked"
    l.docker(3, "swarm", "unlock", stdin=second + "\n")
    assert swarm_of(l, 3) == swarm
    l.wait_nodes(4, k=3)


# ---- disks ----

@pytest.fixture
def small_disk(tmp_path):
    """Puts the log of a node that is stopped on a disk of its own; says where."""
    mounts = []

    def mount(lab, k, size="24m"):
        raft, kept = lab.state(k) + "/raft", str(tmp_path / f"raft{k}")
        shutil.copytree(raft, kept)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", raft], check=True)
        mounts.append(raft)
        shutil.copytree(kept, raft, dirs_exist_ok=True)
        return raft

    yield mount
    for path in mounts:
        subprocess.run(["umount", "-l", path], check=False)


def occupy(raft):
    """All of the disk; removed, there is room again."""
    path = os.path.join(raft, "in-the-way")
    with open(path, "wb") as f:
        try:
            while f.write(bytes(1 << 16)):
                f.flush()
        except OSError:
            pass
    return path


def big(lab, k, name):
    """A write that no segment holds many of; status and what was said."""
    return lab.raw(k, "POST", "/configs/create", {"Name": name, "Data": "eHh4" * 300000}, timeout=60 * SLOW)


def until_full(lab, k):
    for i in range(40):
        status, said = big(lab, k, f"big{i}")
        if status != 201:
            return status, said["message"]
    raise AssertionError("the disk does not get full")


def test_the_only_managers_disk_is_full(fresh_lab, small_disk):
    """Each write says so; tasks and reads go on; with room again, so do writes, and nothing acknowledged is lost."""
    l = fresh_lab(nodes=1)
    made = config(l, 1, "before")
    l.verb("stop", 1)
    raft = small_disk(l, 1)
    l.verb("start", 1)
    wait_for(lambda: l.get(1, "/configs"), 20, "n1")
    task, = l.create("--name", "web", IMAGE)
    block = occupy(raft)
    status, said = until_full(l, 1)
    assert status == 500 and raft in said and "No space left on device" in said, (status, said)
    status, said = big(l, 1, "again")
    assert status == 500 and "No space left on device" in said["message"], (status, said)
    there = {c["ID"] for c in l.get(1, "/configs")}
    assert made in there
    os.unlink(block)
    more = wait_for(lambda: config(l, 1, "after"), 20, "writes to go on")
    l.verb("kill", 1)
    l.verb("start", 1)
    assert {c["ID"] for c in wait_for(lambda: l.get(1, "/configs"), 20, "n1")} == there | {more}
    assert [t["ID"] for t in l.wait_running("web", 1)] == [task["ID"]]


def test_a_managers_disk_is_full_or_broken(fresh_lab, small_disk, tmp_path):
    """Of three, the others go on; the one says that it is its disk. Full, it is back with room; broken, it stops and says why."""
    lib, mark = tmp_path / "bad_disk.so", tmp_path / "broken"
    subprocess.run([*CC, "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", str(lib), f"{SUPPORT}/bad_disk.c"], check=True)
    wrapper = tmp_path / "meshd"
    wrapper.write_text(f'#!/bin/sh\nBAD_DISK={mark} LD_PRELOAD={lib} exec {MESHD} "$@"\n')
    wrapper.chmod(0o755)
    l = fresh_lab(nodes=3, init=False, images=False)
    l.meshctl(1, "swarm", "init")
    l.verb("stop", 1)
    raft = small_disk(l, 1)
    l.env["MESHD"] = str(wrapper)
    l.verb("start", 1)
    l.env["MESHD"] = MESHD
    for k in 2, 3:  # n1 stays the leader
        l.meshctl(k, "swarm", "join", "--token", l.get(1, "/swarm")["JoinTokens"]["Manager"], l.addr(1))
    block = occupy(raft)
    for i in range(8):
        assert big(l, 2, f"big{i}")[0] == 201
    wait_for(lambda: leader(l, 2) != 1, 20, "another one to lead")
    status, said = l.raw(1, "POST", "/configs/create", {"Name": "refused", "Data": "eA=="}, timeout=60)
    assert status == 503 and "this manager's disk is full" in said["message"] and raft in said["message"], said
    os.unlink(block)
    wait_for(lambda: len(l.get(1, "/configs")) >= 8, 30, "n1 to have caught up")
    config(l, 1, "after")
    mark.write_text("")
    for i in range(3):
        config(l, 2, f"broken{i}")
    wait_for(lambda: not os.path.exists(f"/proc/{l.pid(1)}"), 20, "n1 to stop")
    assert f"{raft}: fdatasync of the log: Input/output error" in l.log(1)
    config(l, 3, "the-others-go-on")
    mark.unlink()
    l.verb("start", 1)
    there = json.dumps(wait_for(lambda: l.get(1, "/configs"), 20, "n1"))
    assert "the-others-go-on" in there
