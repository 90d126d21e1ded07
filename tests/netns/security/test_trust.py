# SPDX-License-Identifier: GPL-2.0-or-later
"""Whom managers trust: locked ones wait for a key, roots are rotated, and a certificate gives what its node needs."""
import json
import os
import re
import shutil
import subprocess

import pytest

from meshlab import BUILD, IMAGE, wait_for
from test_managers import assert_kept, be_patient, catch_up, leader, reachable

pytestmark = pytest.mark.any_plane

KEY = r"SWMKEY-1-[A-Za-z0-9+/]{43}"
LOCKED = ("Swarm is encrypted and needs to be unlocked before it can be used. "
          'Please use "docker swarm unlock" to unlock it.')


def state(l, k):
    return l.get(k, "/info")["Swarm"]["LocalNodeState"]


def restart(l, *nodes):
    l.verb("stop", *nodes)
    l.verb("start", *nodes)


def unlock_key(l, k, *args):
    key = l.docker(k, "swarm", "unlock-key", "-q", *args).stdout.strip()
    assert re.fullmatch(KEY, key), key
    return key


def container_pids(tasks):
    return {t["ID"]: t["Status"]["ContainerStatus"]["PID"] for t in tasks}


def test_autolock_of_one(fresh_lab, cli):
    """From init to its end, on the only manager: what runs goes on, whatever the manager waits for."""
    l = fresh_lab(nodes=1, init=False)
    assert "not part of a swarm" in cli(l, 1, "swarm", "unlock", rc=1).stderr
    out = cli(l, 1, "swarm", "init", "--autolock", "--advertise-addr", l.addr(1)).stdout
    key = re.search(rf"To unlock a swarm manager after it restarts, run the `{cli.name} swarm unlock`\s+command and provide the following key:"
                    rf"\s+({KEY})\s+(?:Please r|R)emember", out)
    assert key, out
    key = key[1]
    assert cli(l, 1, "swarm", "unlock-key", "-q").stdout == key + "\n"
    assert "swarm is not locked" in cli(l, 1, "swarm", "unlock", stdin=key, rc=1).stderr
    before = container_pids(l.create("--name", "web", "-p", "8080:8000", IMAGE))
    l.wait_published(8080)
    load = l.load(f"{l.addr(1)}:8080")
    restart(l, 1)
    assert "Swarm: locked" in cli(l, 1, "info").stdout
    for verb in (["node", "ls"], ["service", "ls"], ["swarm", "unlock-key"], ["service", "rm", "web"]):
        assert LOCKED in cli(l, 1, *verb, rc=1).stderr, verb
    assert "unlock it first" in cli(l, 1, "swarm", "leave", rc=1).stderr
    assert "invalid key string" in cli(l, 1, "swarm", "unlock", stdin="nonsense\n", rc=1).stderr
    wrong = key[:-2] + ("AA" if key[-2:] != "AA" else "BA")
    assert "swarm could not be unlocked: invalid key provided" in cli(l, 1, "swarm", "unlock", stdin=wrong + "\n", rc=1).stderr
    assert state(l, 1) == "locked"
    assert cli(l, 1, "swarm", "unlock", stdin=key + "\n").stdout == ""
    assert "web" in cli(l, 1, "service", "ls").stdout
    l.wait_nodes(1)
    assert container_pids(l.running("web")) == before
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    # off: no key any more, for anything
    assert cli(l, 1, "swarm", "update", "--autolock=false").stdout == "Swarm updated.\n"
    assert "no unlock key is set" in cli(l, 1, "swarm", "unlock-key", rc=1).stderr
    assert "autolock is not turned on" in cli(l, 1, "swarm", "unlock-key", "--rotate", rc=1).stderr
    restart(l, 1)
    assert state(l, 1) == "active"
    assert key not in l.log(1)


def test_autolock_of_several(fresh_lab, tmp_path):
    """A locked manager's node goes on as a worker; one that was away when the key changed hears of it once it is back."""
    l = fresh_lab(managers=3)
    be_patient(l)
    out = l.docker(1, "swarm", "update", "--autolock=true").stdout
    first = re.search(KEY, out)[0]
    assert unlock_key(l, 2) == first
    before = container_pids(l.create("--name", "web", "--replicas", "6", "-p", "8080:8000", IMAGE, n=6))
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in l.nodes])
    restart(l, 2)
    assert state(l, 2) == "locked"
    # whoever has its disk is a worker, and gets no more for it
    shutil.copytree(l.state(2) + "/identity", tmp_path / "disk")
    assert "no say among" in peer(l, tmp_path / "disk", 1, "raft")
    assert peer(l, tmp_path / "disk", 1, "renew") == "renewed worker\n"
    wait_for(lambda: reachable(l, 1) == ["n1", "n3"], 20, "n2 to be no reachable manager")
    l.wait_nodes(3)
    l.docker(1, "service", "scale", "-d", "web=9")
    l.wait_running("web", 9)
    assert {t["NodeID"] for t in l.running("web")} == {l.node_id(k) for k in l.nodes}, "a locked manager's node is a worker still"
    l.docker(1, "service", "scale", "-d", "web=6")
    l.wait_running("web", 6)
    l.verb("stop", 3)
    l.docker(2, "swarm", "unlock", stdin=first + "\n")
    wait_for(lambda: reachable(l, 1) == ["n1", "n2"], 20, "n2 to be back")
    second = unlock_key(l, 1, "--rotate")
    assert second != first and unlock_key(l, 2) == second
    l.verb("start", 3)
    assert state(l, 3) == "locked"
    assert "invalid key provided" in l.docker(3, "swarm", "unlock", stdin=second + "\n", rc=1).stderr, "it was told of none but the first"
    l.docker(3, "swarm", "unlock", stdin=first + "\n")
    wait_for(lambda: len(reachable(l, 1)) == 3, 20, "n3 to be back")
    # all at once: nobody manages, everything runs
    catch_up(l, *l.nodes)
    restart(l, *l.nodes)
    assert [state(l, k) for k in l.nodes] == ["locked"] * 3
    for k in l.nodes:
        assert "invalid key provided" in l.docker(k, "swarm", "unlock", stdin=first + "\n", rc=1).stderr
    for k in l.nodes:
        l.docker(k, "swarm", "unlock", stdin=second + "\n")
    wait_for(lambda: len(reachable(l, 1)) == 3, 30, "all to be back")
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]
    now = container_pids(l.running("web"))
    assert len(set(now.items()) & set(before.items())) >= 5, "tasks were replaced"
    l.docker(2, "swarm", "update", "--autolock=false")
    catch_up(l, 1)
    restart(l, 1)
    assert state(l, 1) == "active"


def roots(l, k=1):
    swarm = l.get(k, "/swarm")
    return swarm["TLSInfo"]["TrustRoot"], swarm["RootRotationInProgress"], swarm["JoinTokens"]["Worker"]


def issuers(l):
    return {n["Description"]["TLSInfo"]["CertIssuerPublicKey"] for n in l.get(1, "/nodes")}


@pytest.mark.parametrize("cli", ["docker"], indirect=True)  # meshctl sends the same requests
def test_the_root_is_rotated(fresh_lab, cli, tmp_path):
    """All nodes have certificates of another root; one that is away is waited for, one that joins meanwhile is let in."""
    l = fresh_lab(nodes=4, managers=3)
    before = container_pids(l.create("--name", "web", "--replicas", "4", "-p", "8080:8000", IMAGE, n=4))
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in l.nodes])
    old, _, token = roots(l)
    assert cli(l, 1, "swarm", "ca").stdout.strip() == old.strip()
    out = cli(l, 2, "swarm", "ca", "--rotate").stdout
    new, rotating, fresh = roots(l)
    assert new != old and not rotating and out.strip().endswith(new.strip()), out
    assert "desired root digest: sha256:" in out and "rotated TLS certificates" in out, out
    assert fresh.split("-")[2] != token.split("-")[2], "tokens pin the root"
    assert len(issuers(l)) == 1
    assert all(n["Description"]["TLSInfo"]["TrustRoot"] == new for n in l.get(1, "/nodes"))
    # one is away
    cli(l, 1, "swarm", "update", "--dispatcher-heartbeat", "3s")
    l.verb("stop", 4)
    l.wait_nodes(1, "down")
    assert cli(l, 1, "swarm", "ca", "--rotate", "--detach").stdout == ""
    newer, rotating, token = roots(l)
    assert rotating and newer != new and token == fresh
    join = peer(l, tmp_path, 1, "join", token)
    assert join == "joined worker\n"
    restart(l, 2)
    catch_up(l, 2)
    assert roots(l)[1], "it waits for n4"
    l.verb("start", 4)
    unseen = next(n["ID"] for n in l.get(1, "/nodes") if not n["Description"].get("Hostname"))
    wait_for(lambda: all(newer in n["Description"]["TLSInfo"]["TrustRoot"] for n in l.get(1, "/nodes") if n["ID"] != unseen), 20,
             "all to trust the next root")
    l.docker(1, "node", "rm", "--force", unseen)
    wait_for(lambda: not roots(l)[1], 30, "the rotation to end")
    assert len(issuers(l)) == 1 and roots(l)[0] == newer
    # what is left of the one that was removed
    assert "removed from the swarm" in peer(l, tmp_path, 1, "hold") or "leave the swarm" in peer(l, tmp_path, 1, "hold")
    assert container_pids(l.running("web", k=1)).items() >= {t: p for t, p in before.items() if t in container_pids(l.running("web"))}.items()
    out = load.stop()
    assert out["ok"] > 50 and not [f for f in out["failed"] if l.addr(4) not in f[1]], out["failed"][:5]


def test_an_own_root(fresh_lab, cli, tmp_path):
    l = fresh_lab(nodes=2, images=False)
    if not shutil.which("openssl"):
        pytest.skip("probed for openssl: not there")
    cert, key = str(tmp_path / "ca.pem"), str(tmp_path / "ca.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "900", "-subj",
                    "/CN=our own", "-keyout", key, "-out", cert], check=True, capture_output=True)
    assert "--ca-key" in cli(l, 1, "swarm", "ca", "--rotate", "--ca-cert", cert, "-d", rc=1).stderr
    assert "external CAs are not supported" in cli(l, 1, "swarm", "ca", "--rotate", "--ca-cert", cert, "--external-ca", "protocol=cfssl,url=https://x", "-d", rc=1).stderr
    cli(l, 1, "swarm", "ca", "--rotate", "--quiet", "--ca-cert", cert, "--ca-key", key)
    with open(cert) as f:
        assert roots(l)[0].strip() == f.read().strip()
    assert len(issuers(l)) == 1
    l.wait_nodes(2)


# ---- what a certificate gives ----------------------------------------------------------------------------------

def peer(l, where, k, *args, timeout=30):
    """Speaks to manager k, from the client's place, with the certificate in a directory."""
    return l.client(os.path.join(BUILD, "tests", "support", "peer"), str(where), f"{l.addr(k)}:2377", *args, timeout=timeout).stdout


def test_a_worker_does_what_a_worker_needs(fresh_lab, tmp_path):
    """Everything else is refused with a reason, and the cluster does not notice."""
    l = fresh_lab(managers=3)
    tasks = l.create("--name", "web", "--replicas", "3", "-p", "8080:8000", IMAGE, n=3)
    l.wait_published(8080)
    load = l.load(*[f"{l.addr(k)}:8080" for k in l.nodes])
    l.docker(1, "secret", "create", "theirs", "-", stdin="nobody else's")
    secret = l.get(1, "/secrets")[0]["ID"]
    assert peer(l, tmp_path, 1, "join", roots(l)[2]) == "joined worker\n"

    def refused(reason, *args):
        """An election on a busy machine ends the session without a reason. Then the peer asks the next leader."""
        def ask():
            heard.append(peer(l, tmp_path, leader(l), *args))
            assert reason in heard[-1], heard
            return True

        heard = []
        wait_for(ask, 30, f"a refusal of {args[0]}")
        assert not re.search("theirs|^ran 0", "".join(heard), re.M), heard

    refused("which is not its own", "status", tasks[0]["ID"])
    refused("only tasks of services have them", "secret", secret)
    catch_up(l, *l.nodes)
    for what in "raft", "manager":
        for k in l.nodes:
            said = peer(l, tmp_path, k, what)
            assert "has no say among managers" in said, said

    def flood():
        lead = leader(l)
        said = peer(l, tmp_path, lead, "flood")
        assert "says more than a manager listens to" in said, said
        assert peer(l, tmp_path, lead, "hold").count("says more") == 1, "for a while it is not heard at all"
        return "says more" in l.log(lead)

    wait_for(flood, 30, "a flood to be refused")
    assert_kept(l, tasks)
    wait_for(lambda: len(reachable(l, 1)) == 3, 20, "all to be reachable")
    out = load.stop()
    assert out["ok"] > 50 and not out["failed"], out["failed"][:5]


def test_a_certificate_ends_with_its_node(fresh_lab, tmp_path):
    """Demoted, removed: what was open is closed, and no manager listens to it again."""
    l = fresh_lab(managers=3, images=False)
    shutil.copytree(l.state(3) + "/identity", tmp_path / "manager")
    gone = l.node_id(3)
    l.docker(1, "node", "demote", "n3")
    wait_for(lambda: len(reachable(l, 1)) == 2 and not l.get(3, "/info")["Swarm"]["ControlAvailable"], 20, "n3 to be a worker")
    catch_up(l, 1, 2)
    for k in 1, 2:
        for what in "raft", "manager":
            said = peer(l, tmp_path / "manager", k, what)
            assert "is no manager of this swarm" in said, said
    shutil.copytree(tmp_path / "manager", tmp_path / "renewed")  # gets another certificate
    assert peer(l, tmp_path / "renewed", 1, "renew") == "renewed worker\n"
    # a worker, whose session is open
    os.mkdir(tmp_path / "worker")
    peer(l, tmp_path / "worker", 1, "join", roots(l)[2])
    lead = leader(l, 1)
    held = l.spawn(0, os.path.join(BUILD, "tests", "support", "peer"), str(tmp_path / "worker"), f"{l.addr(lead)}:2377", "hold", stdout=subprocess.PIPE)
    assert [held.stdout.readline() for _ in range(2)] == ["open\n", "welcomed\n"]
    node = wait_for(lambda: [n["ID"] for n in l.get(1, "/nodes") if n["Description"].get("Hostname") == "peer"], 10, "the peer to be listed")[0]
    l.docker(1, "node", "rm", "--force", node)
    assert "was removed from the swarm" in held.stdout.readline()
    for what in "hold", "renew":
        assert "was removed from the swarm" in peer(l, tmp_path / "worker", lead, what), what
    # the machine itself hears it, too
    l.docker(1, "node", "rm", "--force", gone)
    wait_for(lambda: "removed from the swarm" in json.dumps(l.get(3, "/info")["Swarm"]), 10, "n3 to say why it is alone")
    # also where nobody leads: the certificates of a manager are remembered
    l.verb("stop", 2 if lead == 1 else 1)
    said = peer(l, tmp_path / "manager", lead, "raft")
    assert "removed from the swarm" in said or "is no manager of this swarm" in said, said
    l.verb("start", 2 if lead == 1 else 1)
