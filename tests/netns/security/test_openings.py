# SPDX-License-Identifier: GPL-2.0-or-later
"""No change opens a service in silence. The services have no tasks: only the managers' answers count."""
import json
import time
from pathlib import Path
from typing import Any

import pytest
from meshlab import IMAGE, Lab

pytestmark = pytest.mark.any_plane


def text(labels: dict[str, str], **top: Any) -> str:
    return json.dumps({"version": "3.8", "services": {"web": {"image": IMAGE, "deploy": {"replicas": 0, "labels": labels}}}, **top})


def deploy(lab: Lab, file: str, *flags: str, rc: int = 0) -> str:
    return str(lab.meshctl(1, "stack", "deploy", "--resolve-image", "never", "-c", "-", *flags, "s", stdin=file, rc=rc).stderr)


def test_each_client_names_what_becomes_more_open(lab: Lab) -> None:
    began, public, reason = time.time(), {"mesh.http.host": "open.test"}, "sources no longer applies to open.test"
    closed = {**public, "mesh.http.sources": "192.0.2.0/24"}
    assert "more open" not in deploy(lab, text(closed))
    for dry in "true", "false":
        assert f"warning: service s_web: becomes more open: {reason}" in deploy(lab, text(public), f"--dry-run={dry}")
    assert "more open" not in deploy(lab, text(closed))
    assert reason in lab.meshctl(1, "stack", "rollback", "s").stderr
    deploy(lab, text(closed))
    assert reason in lab.docker(1, "stack", "deploy", "--resolve-image", "never", "-c", "-", "s", stdin=text(public)).stderr
    assert "more open" not in lab.meshctl(1, "service", "rollback", "-d", "s_web").stderr
    assert f"service s_web becomes more open: {reason}" in lab.meshctl(1, "service", "update", "-d", "--label-rm", "mesh.http.sources", "s_web").stderr
    for rollback in ["rollback"], ["update", "--rollback"]:
        assert "more open" not in lab.meshctl(1, "service", *rollback, "-d", "s_web").stderr
        assert f"service s_web becomes more open: {reason}" in lab.meshctl(1, "service", *rollback, "-d", "s_web").stderr
    events = lab.meshctl(1, "events", "--since", f"{began:f}", "--until", f"{time.time():f}", "--filter", "event=more_open").stdout
    assert events.count(reason) == 6, events
    lab.meshctl(1, "stack", "rm", "s")


def test_a_file_that_closes_an_existing_network_is_refused(lab: Lab) -> None:
    def file(**network: Any) -> str:
        return text({}, networks={"default": {"attachable": True, **network}})

    deploy(lab, file())
    assert "does not have the option mesh.default=deny" in deploy(lab, file(driver_opts={"mesh.default": "deny"}), rc=1)
    assert "enable_icc=false is not supported" in deploy(lab, file(driver_opts={"com.docker.network.bridge.enable_icc": "false"}), rc=1)
    assert "exists and is attachable" in deploy(lab, file(attachable=False), rc=1)
    assert "exists with other settings" in deploy(lab, file(driver_opts={"mesh.multicast": "true"}))
    assert "network" not in deploy(lab, file(driver_opts={"mesh.default": "allow"}))
    lab.meshctl(1, "stack", "rm", "s")


def test_labels_follow_the_versions_of_secrets_with_dockers_client(lab: Lab, tmp_path: Path) -> None:
    labels = {"mesh.http.host": "users.test", "mesh.http.auth.basic": "staff", "mesh.http.routes.a.path": "/a", "mesh.http.routes.a.auth.basic": "s_staff"}
    file = text(labels, secrets={"staff": {"file": str(tmp_path / "staff")}})
    for user in "bob", "carl":
        (tmp_path / "staff").write_text(user + ":{SHA}IBSvPxgyli2eOf9Pet9AJmOZcZY=\n")
        deploy(lab, file)
    assert "more open" not in lab.docker(1, "stack", "deploy", "--resolve-image", "never", "-c", "-", "s", stdin=file).stderr
    assert {value for key, value in lab.get(1, "/services/s_web")["Spec"]["Labels"].items() if key.endswith("auth.basic")} == {"s_staff.2"}
    lab.meshctl(1, "stack", "rm", "s")
