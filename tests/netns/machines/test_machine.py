# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl machine: machines with sshd and nothing of mesh become nodes.

    client 10.0.0.254 ── bridge ─┬─ m1 10.0.0.1
                                 ├─ m2 10.0.0.2
                                 └─ m3 10.0.0.3      each a copy of this machine (support/machine.sh)
"""
import json
import os
import re
import shutil
import subprocess

import pytest

from meshlab import IMAGE, IMAGES, MESHCTL, SLOW, SUPPORT, wait_for


class Machines:
    def __init__(self, n):
        self.name = f"t{os.getpid()}mc"
        self.home = f"/tmp/mesh-test-{self.name}"
        self.processes = []
        os.makedirs(self.home + "/bin")
        self.sh(f"""
            ssh-keygen -q -t ed25519 -N '' -f {self.home}/key
            ip netns add mesh-{self.name}-client
            ip -n mesh-{self.name}-client link add br0 type bridge
            ip -n mesh-{self.name}-client addr add 10.0.0.254/24 dev br0
            ip -n mesh-{self.name}-client link set br0 up""")
        for k in range(1, n + 1):
            node, client = f"mesh-{self.name}-n{k}", f"mesh-{self.name}-client"
            self.sh(f"""
                ip netns add {node}
                ip -n {node} link add eth0 type veth peer name m{k} netns {client}
                ip -n {client} link set m{k} master br0 up
                ip -n {node} addr add 10.0.0.{k}/24 dev eth0
                ip -n {node} link set eth0 up
                ip -n {node} route add default via 10.0.0.254""")
            log = open(f"{self.home}/m{k}.log", "w")
            self.processes.append(subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{node}", f"{SUPPORT}/package.sh", f"{SUPPORT}/machine.sh", f"m{k}", f"{self.home}/key.pub", node],
                env=dict(os.environ, KEEP_NETWORK="yes"), stdout=log, stderr=log))
        with open(f"{self.home}/config", "w") as f:
            f.write(f"Host *\n IdentityFile {self.home}/key\n UserKnownHostsFile {self.home}/known\n StrictHostKeyChecking accept-new\n LogLevel ERROR\n")
        for tool in "ssh", "scp":
            with open(f"{self.home}/bin/{tool}", "w") as f:
                f.write(f'#!/bin/sh\nexec /usr/bin/{tool} -F {self.home}/config "$@"\n')
            os.chmod(f"{self.home}/bin/{tool}", 0o755)
        self.env = {"HOME": self.home, "PATH": f"{self.home}/bin:{os.environ['PATH']}"}
        for k in range(1, n + 1):
            wait_for(lambda k=k: "listening" in open(f"{self.home}/m{k}.log").read(), 30, f"sshd of m{k}")

    def sh(self, script):
        subprocess.run(["sh", "-ec", script], check=True)

    def start(self, *args, env=None, stdin=subprocess.DEVNULL, **kw):
        """meshctl on the client, where no daemon runs."""
        return subprocess.Popen(["ip", "netns", "exec", f"mesh-{self.name}-client", "sh", "-c", 'mount -t tmpfs t /run; exec "$@"', "sh", MESHCTL, *args],
                                env={**self.env, **(env or {})}, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **kw)

    def __call__(self, *args, rc=0, env=None):
        p = self.start(*args, env=env)
        out, err = p.communicate(timeout=120 * SLOW)
        assert rc is None or p.returncode == rc, f"meshctl {' '.join(args)}: ended with {p.returncode}\n{out}\n{err}"
        p.out, p.err = out, err
        return p

    def ls(self):
        return [json.loads(line) for line in self("machine", "ls", "--format", "json").out.splitlines()]

    def node(self, k, script, rc=0):
        """Runs a script on machine k, and returns what it prints or, if it shall fail, True."""
        p = subprocess.run(["nsenter", f"--net=/run/netns/mesh-{self.name}-client", "ssh", f"root@10.0.0.{k}", script], env=self.env, capture_output=True,
                           text=True, timeout=60 * SLOW)
        assert p.returncode == rc, (script, p)
        return p.stdout if rc == 0 else True

    def down(self):
        for p in self.processes:
            subprocess.run(["pkill", "-KILL", "-P", str(p.pid)])  # ends the copy; its script then tidies up
            p.wait()
        self.sh(f"{MESHCTL} lab down --name {self.name}")  # what carries its name: namespaces, cgroups
        shutil.rmtree(self.home)


@pytest.fixture(scope="module")
def far(machine):
    m = Machines(3)
    yield m
    m.down()


def test_from_sshd_to_a_cluster_and_back(far, deb):
    """Checked, interrupted, begun, joined, used, upgraded, removed."""
    add = ["machine", "add", "--package", deb, "root@10.0.0.1", "root@10.0.0.2"]
    version = far("--version").out.split()[-1]

    # It says what it finds, and changes nothing.
    far.node(2, "python3 -c 'import socket; socket.create_server((str(), 7946)).accept()' </dev/null >/dev/null 2>&1 & echo $! >/srv/busy; "
             "until ss -Hlnt | grep -q :7946; do sleep 0.05; done")
    p = far(*add, "--dry-run", rc=1)
    assert re.search(r"ERROR +port +7946/tcp is used by python3", p.out) and "begin a new cluster with it" in p.out
    assert "add --yes" in far(*add, rc=125).err
    assert far.node(1, "command -v meshd", rc=1)
    far.node(2, "kill $(cat /srv/busy)")

    # The package of one release of Debian is not for another.
    far.node(3, "cp /etc/os-release /srv/; sed -i 's/^VERSION_ID=.*/VERSION_ID=99/' /etc/os-release")
    p = far("machine", "add", "--dry-run", "--package", deb, "root@10.0.0.3", rc=1)
    assert re.search(r"ERROR +package .* does not install on 99; make an archive", p.out)
    far.node(3, "cp /srv/os-release /etc/")

    # What was interrupted goes on.
    p = far.start(*add, "--yes")
    while "installing" not in p.stdout.readline():
        assert p.poll() is None
    p.kill()
    p.communicate()
    p = far(*add, "--yes", "--label", "zone=b")
    assert "root@10.0.0.1: ready" in p.out and "MESH_HOST=ssh://root@10.0.0.1" in p.out
    assert "nothing is left to do" in far(*add, "--yes").out
    rows = far.ls()
    assert [(r["Name"], r["Address"], r["User"], r["State"], r["Role"]) for r in rows] == [
        ("m1", "10.0.0.1", "root", "ready", "leader"), ("m2", "10.0.0.2", "root", "ready", "worker")]

    # The same from the first machine, which sends the files that it has itself. The new one lacks a recommended package.
    far.node(3, r"""rm /usr/bin/uacme; printf '#!/bin/sh\ncase $* in *uacme) touch /srv/uacme ;; *) exec /usr/bin/apt-get "$@" ;; esac' >/usr/local/bin/apt-get
             chmod +x /usr/local/bin/apt-get""")
    far("machine", "scp", f"{far.home}/key", "m1:/root/key")
    said = far("machine", "ssh", "m1", "meshctl machine add --yes --format json -i /root/key -o StrictHostKeyChecking=no 10.0.0.3").out
    joined = json.loads(said)
    assert (joined["Name"], joined["State"], joined["Error"]) == ("m3", "ready", "")
    far.node(3, "rm /srv/uacme")
    nodes = {n["Hostname"]: n for n in map(json.loads, far("node", "ls", "--format", "json", env={"MESH_HOST": "ssh://root@10.0.0.1"}).out.splitlines())}
    assert sorted(nodes) == ["m1", "m2", "m3"] and {n["Status"] for n in nodes.values()} == {"Ready"}
    assert "zone=b" in far.node(1, "meshctl node inspect --pretty m2")

    assert far.node(1, "meshctl machine upgrade --all").splitlines()[-1] == f"10.0.0.3: has meshd {version} already"

    # An upgrade keeps the settings, also if the installed packages have no conffiles, as those that earlier releases sent.
    conffiles = "dpkg-query -W -f '${Conffiles}' meshd"
    packaged = far.node(2, conffiles)
    assert "/etc/mesh/meshd.conf" in packaged and far.node(3, conffiles) == packaged
    for k in 1, 3:
        far.node(k, r"cd /var/lib/dpkg && rm info/meshd.conffiles && sed -i '/^Package: meshd$/,/^$/{/^Conffiles:/d; /^ \/etc\//d}' status")
        assert far.node(k, conffiles) == ""
    settings = far.node(3, "echo 'label = rack=7' >>/etc/mesh/meshd.conf; cat /etc/mesh/meshd.conf")
    far.node(1, "meshctl machine upgrade --force m3")
    assert far.node(3, "cat /etc/mesh/meshd.conf") == settings and far.node(3, conffiles) == packaged
    assert far.node(3, "test -e /srv/uacme", rc=1)  # an upgrade brings back nothing that was removed

    # The leader is the last. How to reach m3 is not known here.
    lines = far("machine", "upgrade", "--all").out.splitlines()
    assert [line for line in lines if "already" in line] == [f"root@10.0.0.2: has meshd {version} already", f"root@10.0.0.1: has meshd {version} already"]
    assert "m3" in far("machine", "upgrade", "--all", "--force", rc=1).err
    before = far.node(1, "pgrep -x meshd")
    assert f"root@10.0.0.1: runs meshd {version}" in far("machine", "upgrade", "--force", "--package", deb, "m1").out
    assert far.node(1, "pgrep -x meshd") != before

    # Removed, with all that it had.
    assert "only manager" in far("machine", "rm", "--yes", "m1", rc=1).out
    far("machine", "scp", IMAGES, "m1:/srv/images.tar")
    far.node(1, f"meshctl load -q -i /srv/images.tar && meshctl service create -q --name db --constraint node.hostname==m2 --stop-grace-period 0s "
             f"--mount src=rows,dst=/rows {IMAGE} && meshctl exec db.1 sh -c 'echo kept >/rows/a' && "
             "meshctl service update -d --constraint-rm node.hostname==m2 db")
    far.node(2, f"meshctl run --name once --network none -v notes:/notes {IMAGE} sh -c 'echo lost >/notes/a'")
    said = far("machine", "rm", "--purge", "m2", rc=125).err
    assert re.search(r"is deleted on root@10.0.0.2:\n(  .*\n)*  volume notes: 5B, used by container once\n", said), said
    assert "volume rows: 5B, used by service db\n" in said and "  container once\n" in said, said
    assert "did not move" not in far("machine", "rm", "--yes", "--purge", "m2").err
    wait_for(lambda: far.node(1, "meshctl exec db.1 cat /rows/a || true") == "kept\n", 60, "the service to run with its data")
    assert far.node(2, "command -v meshd", rc=1)
    assert far.node(2, "ls -d /var/lib/mesh /srv/mesh /etc/mesh 2>/dev/null || echo none").split() == ["none"]
    assert [r["Name"] for r in far.ls()] == ["m1", "m3"]
