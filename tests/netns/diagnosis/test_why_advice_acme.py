# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the `certificate configure` that `meshctl why` advises. Pebble is in the client's namespace."""
import re
from pathlib import Path
from typing import Any

import pytest
from advice import filled, run
from door import Door
from meshlab import wait_for
from pebble import BINDING, Pebble

pytestmark = pytest.mark.long


def configure(lab: Any, error: str, **words: str) -> None:
    """Waits for the error, and runs the command in its remedy that has all these capitals."""
    def advised() -> str:
        findings = lab.get(1, "/_mesh/why?watch=0&name=shop")["Findings"]
        mends = " ".join(f["Mend"] for f in findings if re.search(error, f["Text"]))
        commands = [c for c in re.findall(r"meshctl certificate configure[^)]*", mends) if all(word in c for word in words)]
        assert commands, str(findings)
        return str(commands[0])

    run(lab, *filled(wait_for(advised, 30, error, every=0.3), words))


def test_advice_leads_to_a_certificate(fresh_lab: Any, tmp_path: Path) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    door, pebble = Door(lab), Pebble(lab, tmp_path, lab.addr(1), binding=True)
    (tmp_path / "key").write_text(BINDING[1])
    lab.meshctl(1, "certificate", "configure", "--directory", "off", "--email", "me@example..com")
    door.create("shop", labels={"mesh.http.host": "shop.test", "mesh.http.issuer": "acme"})
    configure(lab, "switched off", URL=f"https://{pebble.at}:1/dir")
    configure(lab, "the call to", URL=pebble.directory)
    configure(lab, "SSL", FILE=str(pebble.own_root))
    configure(lab, "xternal", ID=BINDING[0], FILE=str(tmp_path / "key"))
    configure(lab, "Contact", ADDRESS="me@example.com")
    door.wait("shop.test", root=pebble.root)
    assert not [f for f in lab.get(1, "/_mesh/why?watch=0&name=shop")["Findings"] if f["Cause"] == "certificate"]
