# SPDX-License-Identifier: GPL-2.0-or-later
"""What meshctl keeps out: other machines from a port on loopback, and the escape codes of other users from the terminal."""
from typing import Any

import pytest

from meshlab import IMAGE, wait_for

CODES = "a\x1b[2J\x1b]0;title\x07\u009b31m\u202ez"


@pytest.mark.parametrize("lab", ["mixed"], indirect=True)
def test_a_port_on_loopback_is_closed_to_others(lab: Any) -> None:
    for k in 1, 2:
        lab.meshctl(k, "run", "-d", "-p", "127.0.0.1:8000:8000", "-p", "8001:8000", IMAGE)
    lab.create("--name", "db", "-e", "PORT=5432", "-p", "127.0.0.1:5432:5432", "--constraint", "node.hostname==n3", IMAGE)
    for k in 1, 2:
        lab.wait_published(8001, k)
        for port in 8000, 5432:
            wait_for(lambda: lab.fields(f"http://127.0.0.1:{port}/", where=k), what=f"port {port} on the loopback of n{k}")
            for other in 0, k, 3:
                assert lab.dial(lab.addr(k), port, other) != "open", (k, port, other)


def test_escape_codes_do_not_reach_the_terminal(lab: Any) -> None:
    labels = {"note": CODES}
    node = lab.get(1, f"/nodes/{lab.node_id(1)}")
    for path, body in [
            ("/secrets/create", {"Name": "key", "Labels": labels, "Data": "eA=="}),
            ("/containers/create?name=box", {"Image": IMAGE, "Labels": labels, "Entrypoint": [CODES]}),
            ("/services/create", {"Name": "web", "Labels": labels, "Mode": {"Replicated": {"Replicas": 0}},
                                  "TaskTemplate": {"ContainerSpec": {"Image": IMAGE}}}),
            (f"/nodes/{node['ID']}/update?version={node['Version']['Index']}", dict(node["Spec"], Labels=labels))]:
        status, answer = lab.raw(1, "POST", path, body)
        assert status in (200, 201), (path, answer)
    for command in (["ps", "-a", "--no-trunc"], ["ps", "-a", "--format", "table {{.Names}}\t{{.Labels}}"],
                    ["secret", "ls", "--format", "table {{.Name}}\t{{.Labels}}"],
                    ["service", "inspect", "--pretty", "web"], ["node", "inspect", "--pretty", "n1"]):
        said = lab.meshctl(1, *command).stdout
        assert "[2J" in said and not set(said) & set("\x1b\x07\u009b\u202e"), (command, said)

    # An object cannot have such a name, and the refusal that quotes it is harmless.
    p = lab.meshctl(1, "volume", "create", CODES, rc=1)
    assert "[2J" in p.stderr and not set(p.stdout + p.stderr) & set("\x1b\x07\u009b\u202e"), p
