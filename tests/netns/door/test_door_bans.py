# SPDX-License-Identifier: GPL-2.0-or-later
"""A ban at the front door of a lab. test_proxy.py has the rest of what HAProxy does with bans."""
import contextlib

import pytest
from door import Door, ask
from meshlab import wait_for


def test_a_ban_ends_open_connections_also_of_an_old_process(door: Door) -> None:
    door.create("web", labels={"mesh.http.tls": "off"})
    door.wait("web.test", 1, tls=False)
    with contextlib.closing(door.connect("web.test", tls=False)) as old:
        assert ask(old).status == 200
        client = old.sock.getsockname()[0]
        door.create("new", labels={"mesh.http.tls": "off"})
        door.wait("new.test", 1, tls=False)
        door.lab.meshctl(1, "ban", client)
        try:
            with pytest.raises(ConnectionResetError):  # HAProxy alone would wait for the next request
                old.sock.recv(1)
            with pytest.raises(ConnectionError):
                door.get("web.test", tls=False)
        finally:
            door.lab.meshctl(1, "ban", "rm", client)
    wait_for(lambda: door.get("web.test", tls=False).status == 200)
