# SPDX-License-Identifier: GPL-2.0-or-later
"""cli/machine/firewall.sh with the real ufw and firewalld, in a copy of this machine."""
import pytest

from firewalls import download_firewalls
from meshlab import BUILD, ROOT, SUPPORT, run

SKIPPED = 77


@pytest.mark.long
@pytest.mark.parametrize("firewall", ["ufw", "firewalld"])
def test_ports_are_opened_and_closed(machine: None, firewall: str) -> None:
    packages = download_firewalls(f"{BUILD}/deb/{firewall}")
    p = run(f"{SUPPORT}/package.sh", f"{ROOT}/tests/netns/machines/firewall_walk.sh", firewall, packages, ROOT, rc=None, timeout=240)
    if p.returncode == SKIPPED:
        pytest.skip(f"{firewall} is not installed, and apt cannot download it")
    assert p.returncode == 0, p.stdout[-3000:] + p.stderr[-3000:]
