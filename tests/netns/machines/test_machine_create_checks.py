# SPDX-License-Identifier: GPL-2.0-or-later
"""What meshctl machine create checks before it orders. The user's computer runs meshd, and a mock of Hetzner on its loopback."""
import io
import json
import os
import tarfile
from pathlib import Path

from machines import Cluster, Network
from meshlab import MESHCTL, run
from mock_hetzner import Hetzner

LAB = "unix:///run/mesh/demo/n1.sock"
# The daemon's socket gets the path that it has in the package.
AS_INSTALLED = 'mount --bind "$0" "$HOME/sock"; mount -t tmpfs run /run; install -D /dev/null $1; mount --bind "$HOME/sock" $1; shift; exec "$@"'


def archive(folder: Path, libc: str) -> str:
    text = f"release 1\narch {os.uname().machine}\nlibc {libc}\n".encode()
    member = tarfile.TarInfo("mesh/root/share/mesh/built-for")
    member.size = len(text)
    path = folder / f"mesh-{libc}-{os.uname().machine}.tar.gz"
    with tarfile.open(path, "w:gz") as tar:
        tar.addfile(member, io.BytesIO(text))
    return str(path)


def test_nothing_is_ordered_that_cannot_work(network: Network) -> None:
    here, _, _ = network.lan(1)
    here.ip("addr add 192.168.1.5/24 dev eth0")
    here.start(driver="nft")
    cloud = Hetzner(here)
    (cloud.home / "sock").touch()
    size = "cax11" if os.uname().machine == "aarch64" else "cx23"

    def create(*flags: str, rc: int, host: str = "", libc: str = "2.36") -> str:
        p = run("nsenter", f"--net={here.netns}", "unshare", "-m", "sh", "-ec", AS_INSTALLED, str(here.sock), "/run/mesh/mesh.sock", MESHCTL, "machine", "create",
                "--driver=hetzner", "--driver-opt=image=debian-12", f"--driver-opt=type={size}", "--package", archive(cloud.home, libc), *flags, "m1",
                rc=rc, env={**cloud.env, "MESH_HOST": host})
        assert not [o for o in cloud.operations if not o.startswith("GET")]
        return str(p.stdout + p.stderr)

    (cloud.home / ".config/mesh").mkdir(parents=True)
    (cloud.home / ".config/mesh/machines.json").write_text(json.dumps({"Machines": [{"Name": "tried", "Target": LAB, "Cluster": "lab"}]}))
    assert "Cluster:  new" in create("--dry-run", rc=0)
    assert "Cluster:  new" in create("--dry-run", rc=0, host=LAB)
    assert "needs glibc 2.42, not 2.36" in create(rc=1, libc="2.42")

    Cluster(here, "192.168.1.5")
    assert "could not reach the manager at 192.168.1.5:2377" in create(rc=1)
    cloud.add("networks", name="vpn", ip_range="172.20.0.0/16", subnets=[], servers=[], routes=[{"destination": "192.168.1.0/24", "gateway": "172.20.0.2"}])
    assert "m1 (worker)" in create("--dry-run", "--driver-opt=network=vpn", rc=0)
