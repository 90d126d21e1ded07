# SPDX-License-Identifier: GPL-2.0-or-later
"""A host name that is only for peers gets its certificate by ACME. The lab's client has pebble, and is also the peer."""
from pathlib import Path
from typing import Any

import pytest

from machines import Network, Place
from meshlab import IMAGE, wait_for
from pebble import Pebble
from vpn import add_peer

pytestmark = pytest.mark.long


def test_a_host_name_for_peers_gets_a_public_certificate(network: Network, fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=2, plane="nft")
    pebble, root = Pebble(lab, tmp_path, lab.addr(2)), tmp_path / "root.pem"
    root.write_text(pebble.root)
    lab.meshctl(1, "certificate", "configure", "--directory", pebble.directory, "--root", str(pebble.own_root))
    lab.meshctl(1, "network", "create", "-d", "overlay", "shop")
    lab.meshctl(1, "vpn", "enable")
    lab.meshctl(1, "service", "create", "-d", "--name", "admin", "--network", "shop", "--label", "mesh.http.host=admin.test",
                "--label", "mesh.http.sources=vpn", IMAGE)
    laptop = add_peer(lab.node(1), Place(network, "laptop", f"/run/netns/{lab.netns(0)}"), "--network", "shop")

    def curl(url: str, write: str, *options: str) -> str:
        """It trusts only pebble's root."""
        return str(laptop.run("curl", "-fsSL", "-m", "2", "--noproxy", "*", "--cacert", str(root), "-o", "/dev/null", "-w", write,
                              *options, url, rc=None).stdout)

    def certificate() -> str:
        status, _, certificates = curl("https://admin.test/", "%{http_code} %{certs}").partition(" ")
        assert status == "200", lab.meshctl(1, "certificate", "ls").stdout
        return certificates

    first = wait_for(certificate, 60, "the peer to get the page with pebble's certificate", every=0.3)

    def status_outside(path: str) -> str:
        return curl(f"https://admin.test{path}", "%{http_code}", "--connect-to", f"::{lab.addr(2)}:")

    wait_for(lambda: status_outside("/") == "403", 10, "a refusal where pebble has called")
    assert status_outside("/.well-known/acme-challenge/another") == "403"

    lab.meshctl(1, "certificate", "renew", "admin.test", timeout=120)
    wait_for(lambda: certificate() != first, 30, "the peer to get the renewed certificate", every=0.3)
