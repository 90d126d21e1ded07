# SPDX-License-Identifier: GPL-2.0-or-later
"""A way into a lab by ssh."""
import os

from meshlab import MESHCTL, Lab


def serve_ssh(lab: Lab) -> dict[str, str]:
    """sshd on n1, for root with a key; the environment of a client that knows it."""
    d = lab.config + "/ssh"
    os.makedirs(d + "/there")
    os.makedirs("/run/sshd", exist_ok=True)
    for key in "host", "mine":
        lab.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{d}/{key}"])
    for name, text in {
        "sshd": f"ListenAddress {lab.addr(1)}\nHostKey {d}/host\nAuthorizedKeysFile {d}/mine.pub\nStrictModes no\nUsePAM no\n"
                f"PermitRootLogin yes\nPidFile none\nSetEnv PATH={d}/there:/usr/bin:/bin MESH_HOST=unix://{lab.sock(1)} "
                "SHLVL=1\n",  # else bash reads root's .bashrc, whatever that does
        "config": f"Host *\n IdentityFile {d}/mine\n UserKnownHostsFile /dev/null\n StrictHostKeyChecking no\n LogLevel ERROR\n",
        "ssh": f'#!/bin/sh\nexec /usr/bin/ssh -F {d}/config "$@"\n',
    }.items():
        with open(f"{d}/{name}", "w") as f:
            f.write(text)
    os.chmod(d + "/ssh", 0o755)
    os.symlink(MESHCTL, d + "/there/meshctl")
    os.symlink("meshctl", d + "/there/docker")  # as on a machine without docker's client
    p = lab.spawn(1, "/usr/sbin/sshd", "-D", "-e", "-f", f"{d}/sshd", stderr=-1)
    assert "listening" in p.stderr.readline()
    return dict(lab.env, PATH=f"{d}:{os.environ['PATH']}", DOCKER_HOST=f"ssh://root@{lab.addr(1)}")
