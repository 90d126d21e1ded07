# SPDX-License-Identifier: GPL-2.0-or-later
"""A mesh.* label in a place where it has no effect is never silent."""
import json
import re

from meshlab import IMAGE, Lab

STACK = f"""services:
  web:
    image: {IMAGE}
    deploy: {{replicas: 0, labels: {{mesh.allow.to: none}}}}
    labels:
      - mesh.publish.sources=198.51.100.0/24
      - mesh.allow.to=none
      - mesh.strategy=binpack
    networks: [back]
    configs: [page]
networks:
  back:
    labels: {{mesh.default: deny}}
configs:
  page: {{content: x, labels: {{mesh.allow.from: none}}}}
"""


def findings(lab: Lab, rc: int | None) -> set[tuple[str, ...]]:
    """The severity, the kind of object and the label."""
    said = map(json.loads, lab.meshctl(1, "doctor", "--no-connect", "--format", "json", rc=rc).stdout.splitlines())
    return {(f["Severity"], *re.findall(r"^(\w+) \S+: (\S+) has no effect", f["Text"])[0]) for f in said if "has no effect" in f["Text"]}


def test_a_deploy_names_the_lines_and_an_idle_guard_is_an_error(lab: Lab) -> None:
    """mesh.allow.to is in its right place too."""
    said = lab.meshctl(1, "stack", "deploy", "-d", "-c", "-", "shop", stdin=STACK).stderr
    assert re.findall(r"(\S+): (\S+) has no effect", re.sub(r"\S+:(\d)", r"\1", said)) == [
        ("6", "mesh.publish.sources"), ("7", "mesh.allow.to"), ("8", "mesh.strategy"), ("13", "mesh.default"), ("15", "mesh.allow.from")], said

    why = json.loads(lab.meshctl(1, "why", "--format", "json", "shop", rc=1).stdout)
    assert [(f["Severity"], re.findall(r"mesh\.\S+", f["Text"])[0]) for f in why["Findings"] if f["Cause"] == "label"] == [
        ("error", "mesh.publish.sources"), ("error", "mesh.default"), ("info", "mesh.allow.to"), ("info", "mesh.strategy")]
    assert findings(lab, 1) == {("error", "service", "mesh.publish.sources"), ("info", "service", "mesh.allow.to"), ("info", "service", "mesh.strategy"),
                                ("error", "network", "mesh.default"), ("error", "config", "mesh.allow.from")}
    lab.meshctl(1, "stack", "rm", "shop")


def test_commands_warn(lab: Lab) -> None:
    label = "mesh.egress=192.0.2.50"
    try:
        for k, command in [(1, f"service create -d --name web --replicas 0 --container-label {label} {IMAGE}"), (1, f"secret create -l {label} key -"),
                           (1, f"node update --label-add {label} n2"), (2, f"run -d --name idle --network none --label {label} {IMAGE}"),
                           (2, f"volume create --label {label} idle"), (2, f"network create -d bridge --label {label} idle")]:
            assert "mesh.egress has no effect as" in lab.meshctl(k, *command.split(), stdin="x").stderr, command
        assert findings(lab, 1) == {("error", kind, "mesh.egress") for kind in ("service", "secret", "node", "container", "volume", "network")}
    finally:
        for k, command in (1, "node update --label-rm mesh.egress n2"), (2, "rm -f idle"), (2, "volume rm idle"), (2, "network rm idle"):
            lab.meshctl(k, *command.split(), rc=None)

    assert "make it an option of a network" in lab.meshctl(1, "service", "create", "-d", "-l", "mesh.default=deny", IMAGE, rc=1).stderr
    assert "make it a label of a service" in lab.meshctl(1, "network", "create", "-d", "overlay", "-o", "mesh.allow.from=none", "back", rc=1).stderr
