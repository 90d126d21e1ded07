# SPDX-License-Identifier: GPL-2.0-or-later
"""From nothing to a cluster and back with the driver hetzner. The mock boots a machine for each server: support/rented.py."""
import subprocess

import pytest

from cloud import SECRET
from machines import Network
from meshlab import wait_for
from mock_hetzner import Hetzner, Object
from rented import Rented

pytestmark = pytest.mark.long


class Booting(Hetzner):
    def __init__(self, network: Network):
        super().__init__(network.machine("client"))
        self.rented = Rented(self)

    def boot(self, server: Object, keys: list[str]) -> None:
        rules = self.get("firewalls", server["request"]["firewalls"][0]["firewall"])["rules"]
        [private] = server["private_net"]
        m = self.rented.boot(server["name"], "root", keys, [r["port"] for r in rules if r["protocol"] == "tcp"])
        self.rented.connect(m, "eth0", server["public_net"]["ipv4"]["ip"], "default")
        self.rented.connect(m, "enp7s0", private["ip"], self.get("networks", private["network"])["ip_range"], mtu=1450)

    def halt(self, server: Object) -> None:
        self.rented.halt(server["name"])


def test_create_and_rm(network: Network, deb: str) -> None:
    cloud = Booting(network)
    user = cloud.rented
    create = ["machine", "create", "--driver", "hetzner", "--package", deb]

    cloud.faults["POST /servers"] = ["resource_limit_exceeded"]
    p = user.meshctl(*create, "a", rc=1)
    assert "resource limit exceeded" in p.stdout + p.stderr and not cloud.left()

    killed = user.client.spawn(*user.command(*create, "a", "b"), env=cloud.env, stdin=subprocess.DEVNULL)
    wait_for(lambda: cloud.servers, 60, "a server")
    killed.kill()
    killed.wait()
    user.meshctl(*create, "a", "b")
    assert len(cloud.servers) == 2
    assert {name: n["Status"]["Addr"] for name, n in user.nodes("a").items()} == {s["name"]: s["private_net"][0]["ip"] for s in cloud.servers}
    user.check_serves("a", "b", cloud.get("servers", "a")["public_net"]["ipv4"]["ip"])

    user.meshctl("machine", "rm", "--yes", "b")
    assert [s["name"] for s in cloud.servers] == list(user.nodes("a")) == ["a"]
    said = user.meshctl(*create, "b").stdout  # it has the former addresses, and another host key
    assert user.meshctl("-H", said.split("MESH_HOST=")[1].split()[0], "node", "ls").stdout.count("Ready") == 2
    user.meshctl("machine", "rm", "--yes", "--all", "--purge")
    assert not cloud.left()


def test_a_pool(network: Network, deb: str) -> None:
    """The leader packs its installed files, and sends them over the private network."""
    cloud = Booting(network)
    user = cloud.rented
    user.meshctl("machine", "create", "--driver", "hetzner", "--driver-opt", "location=ash", "--driver-opt", "type=cpx21", "--package", deb, "a")
    before = cloud.left()
    user.ssh("a", "cd / && env -i PATH=/usr/sbin:/usr/bin systemctl restart meshd.service")  # systemd gives a service no HOME
    wait_for(lambda: user.nodes("a"), 30, "the daemon", 0.5)
    user.ssh("a", "meshctl secret create hcloud -", stdin=f"HCLOUD_TOKEN={SECRET}\nHCLOUD_ENDPOINT={cloud.url}\n")
    create = "meshctl machine pool create p --driver hetzner --driver-opt type=cpx21 --credentials-secret hcloud --min 1 --max 1 --down 1s"
    assert "apt install hcloud-cli" in user.ssh("a", f"mv /usr/bin/hcloud /srv; {create} 2>&1; mv /srv/hcloud /usr/bin")

    user.ssh("a", create)
    manager, worker = cloud.servers
    assert "ash" in user.ssh("a", "meshctl machine pool inspect -f '{{.Spec.Options.location}}' p")
    assert user.nodes("a")[worker["name"]]["Status"]["Addr"] == worker["private_net"][0]["ip"]
    assert f"for root from {manager['private_net'][0]['ip']}" in user.running[worker["name"]][0].log()
    user.check_serves("a", worker["name"], manager["public_net"]["ipv4"]["ip"])
    assert SECRET not in user.ssh("a", "meshctl machine pool inspect p && cat /srv/log")
    user.ssh("a", "meshctl machine pool update --min 0 p")
    wait_for(lambda: cloud.left() == before and list(user.nodes("a")) == ["a"], 90, "the machine to go", 0.5)

    user.ssh("a", "meshctl machine pool update --min 1 p")
    assert "pool" in user.meshctl("machine", "rm", "--yes", "--all", rc=1).stderr and len(cloud.servers) == 2
    user.ssh("a", "meshctl machine pool rm p")
    user.meshctl("machine", "rm", "--yes", "--all", "--purge")
    assert not cloud.left()
