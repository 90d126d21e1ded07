# SPDX-License-Identifier: GPL-2.0-or-later
"""Refused addresses are shown with their names, and `drops --since` tells of refusals that nobody has watched.

    client .10 (name server) ──┬── n1 .11 (manager) ── db
                               └── n2 .12 ──────────── app
"""
import json
import sys
from collections.abc import Callable
from typing import Any

from any_name import serve_any_name
from meshlab import IMAGE, Lab, wait_for
from services import address, addresses, on_node, overlay

SCAN = """
import socket, sys
for port in range(1, 1001):
    socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(b"x", (sys.argv[1], port))
"""


def create_app(lab: Lab, *flags: str) -> Any:
    return lab.create("--name", "app", "--network", "net", *serve_any_name(lab), *flags, *on_node(2), IMAGE)[0]


def refusals(lab: Lab, since: str = "1h") -> list[Any]:
    return [json.loads(line) for line in lab.meshctl(1, "drops", "--since", since, "--format", "json").stdout.splitlines()]


def has(lab: Lab, **fields: str) -> bool:
    return any(fields.items() <= row.items() for row in refusals(lab))


def test_a_refused_address_has_its_name(lab: Lab) -> None:
    overlay(lab, "net")
    app = create_app(lab, "--label", "mesh.allow.to=192.0.2.0/24")
    lab.meshctl(1, "exec", "-d", "app.1", "sh", "-c", "while :; do timeout 2 nc api.pay.example 443; sleep 0.1; done")
    place = f"{lab.client_addr}:443"

    assert f"> api.pay.example ({place})" in lab.meshctl(1, "trace", "--from", "app", "--to", place, "-c", "1").stdout
    event = json.loads(lab.meshctl(1, "trace", "--from", "app", "--to", place, "-c", "1", "--format", "json").stdout)["Event"]
    assert (event["ToHost"], event["To"], event.get("ToName")) == ("api.pay.example", place, None)

    def is_told() -> bool:
        said = lab.meshctl(1, "why", "--no-connect", "app", rc=None).stdout
        return f"api.pay.example ({place}), which a rule forbids" in said and "mesh.allow.to=192.0.2.0/24,dns:api.pay.example:443" in said

    wait_for(is_told, 20, "why to propose the name")
    wait_for(lambda: has(lab, TaskID=app["ID"], ToHost="api.pay.example"), 10, "the summary to have the name")


def test_a_refusal_just_before_its_rule_is_no_other_fault(lab: Lab) -> None:
    overlay(lab, "net")
    app = create_app(lab, "--label", "mesh.allow.to=none")
    lab.wait_in_force()

    for host, port, rule in ("a.example", 441, "dns:a.example:441"), ("b.example", 442, "dns:*.example"), ("c.test", 443, "outside"):
        lab.exec(app, "timeout", "1", "nc", host, str(port), rc=None)
        lab.meshctl(1, "service", "update", "-d", "--label-add", f"mesh.allow.to={rule}", "app")
        lab.wait_in_force()
        said = lab.meshctl(1, "why", "--no-connect", "app", rc=None).stdout
        assert f":{port}: 0 answered, 1 failed" in said
        assert "does not answer" not in said and "which a rule forbids" not in said


def test_the_advice_opens_a_node_that_no_name_opens(lab: Lab) -> None:
    overlay(lab, "net")
    lab.create("--name", "site", "--network", "net", "-p", "8080:8000", *on_node(1), IMAGE)
    app, = lab.create("--name", "app", "--network", "net", *serve_any_name(lab, lab.addr(1)), "--label", "mesh.allow.to=dns:self.example",
                      *on_node(2), IMAGE)
    lab.wait_in_force()
    lab.exec(app, "timeout", "1", "nc", "self.example", "8080", rc=None)

    said = lab.meshctl(1, "why", "--no-connect", "app", rc=None).stdout
    label = f"mesh.allow.to=dns:self.example,{lab.addr(1)}:8080"
    assert "which a rule forbids" in said and "a host name opens neither" in said and label in said
    lab.meshctl(1, "service", "update", "-d", "--label-add", label, "app")
    lab.wait_in_force()
    assert lab.dial(lab.addr(1), 8080, app) != "dropped"


def test_refusals_outlast_their_service_and_the_daemon(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=2, managers=1)
    overlay(lab, "net", "--ipv6", "--opt", "mesh.default=deny")
    db, = lab.create("--name", "db", "--network", "net", "-p", "8080:8000", "--label", "mesh.allow.from=none", *on_node(1), IMAGE)
    shut, = lab.create("--name", "shut", "--network", "net", *on_node(1), IMAGE)
    app = create_app(lab, "--label", "mesh.allow.to=db,shut")
    lab.wait_in_force()
    assert refusals(lab) == []

    six = next(a for a in addresses(shut) if ":" in a)
    lab.exec(app, "timeout", "1", "nc", "api.pay.example", "443", rc=None)
    assert lab.dial(address(db, "net"), 5432, app) == lab.dial(six, 80, app) == lab.dial(lab.addr(1), 8080) == "dropped"
    lab.inside(db, sys.executable, "-c", SCAN, address(shut, "net"))
    lab.meshctl(1, "service", "rm", "app", "db", "shut")

    caller = {"Service": "app", "Task": "app.1", "TaskID": app["ID"], "Protocol": "tcp", "Earlier": "false"}
    wanted = [{**caller, "Node": "n2", "To": lab.client_addr, "ToHost": "api.pay.example", "Port": "443", "Rule": "mesh.allow.to of app"},
              {**caller, "Node": "n1", "ToService": "db", "Port": "5432", "Rule": "mesh.allow.from of db"},
              {**caller, "Node": "n1", "To": six, "Port": "80", "Rule": "mesh.default=deny of network net"},
              {"Node": "n1", "From": lab.client_addr, "ToService": "db", "Port": "8000", "Reason": "allow_from"}]
    wait_for(lambda: all(has(lab, **fields) for fields in wanted), 10, "the refusals")
    table = lab.meshctl(1, "drops", "--since", "24h")
    assert f"api.pay.example ({lab.client_addr})" in table.stdout
    scanned = sum(row["Service"] == "db" for row in refusals(lab))
    assert f"node n1: no room to list {1000 - scanned} more packets of db" in table.stderr
    assert refusals(lab, "2100-01-01") == []

    lab.verb("stop", 2)
    wait_for(lambda: "node n2 is missing" in lab.meshctl(1, "drops", "--since", "1h").stderr, 10, "the node to be named")
    lab.verb("start", 2)
    wait_for(lambda: has(lab, **wanted[0]), 30, "the saved summary")
