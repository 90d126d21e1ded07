# SPDX-License-Identifier: GPL-2.0-or-later
"""Events of containers, volumes, networks and images of a node, in the engine's order."""
import json
import time

from meshlab import IMAGE


def events(lab, since, *filters):
    args = [word for f in filters for word in ("--filter", f)]
    out = lab.docker(1, "events", "--since", str(since), "--until", str(time.time()), "--format", "{{json .}}", *args).stdout
    return [json.loads(line) for line in out.splitlines()]


def test_a_run(alone):
    alone.docker(1, "network", "create", "seen")
    alone.docker(1, "volume", "create", "seen")
    since = time.time()
    alone.docker(1, "run", "--name", "seen", "--network", "seen", "-v", "seen:/data:ro", IMAGE, "true")
    got = events(alone, since)
    assert [e["Action"] for e in got] == ["create", "attach", "connect", "mount", "start", "disconnect", "unmount", "die"]
    assert got[3]["Actor"] == {"ID": "seen", "Attributes": {"container": got[0]["Actor"]["ID"], "destination": "/data", "driver": "local",
                                                            "propagation": "", "read/write": "false"}}
    alone.docker(1, "rm", "seen")
    alone.docker(1, "volume", "rm", "seen")
    assert "cannot be after" in alone.docker(1, "events", "--since", "20", "--until", "10", rc=1).stderr


def test_an_image_made_of_a_container(alone, tmp_path):
    alone.docker(1, "run", "--name", "made", IMAGE, "true")
    since = time.time()
    status, made = alone.raw(1, "POST", "/commit?container=made&repo=made&tag=1&comment=why&author=us&changes=ONBUILD+RUN+x",
                             {"Cmd": ["other"], "Labels": {"kind": "made"}})
    assert status == 201
    image = alone.get(1, "/images/made:1/json")
    assert (image["Comment"], image["Author"], image["Config"]["Cmd"], image["Config"]["OnBuild"]) == ("why", "us", ["other"], ["RUN x"])
    alone.docker(1, "tag", "made:1", "made:2")
    alone.docker(1, "save", "-o", str(tmp_path / "made.tar"), "made")
    got = [(e["Action"], e["Actor"]["Attributes"]["name"]) for e in events(alone, since, "label=kind=made")]
    assert got == [("create", made["Id"]), ("tag", "made:1"), ("tag", "made:2"), ("save", made["Id"])]
    assert [e["Action"] for e in events(alone, since, "container=made")] == ["commit"]
    alone.run(["skopeo", "--insecure-policy", "copy", f"oci-archive:{tmp_path}/made.tar:2", f"dir:{tmp_path}/checked"])
    alone.docker(1, "rmi", "made:1", "made:2")
    assert alone.docker(1, "load", "-i", str(tmp_path / "made.tar")).stdout.count("Loaded image: made:") == 2
    assert [e["Actor"]["ID"] for e in events(alone, since, "event=load")] == [made["Id"]]
    alone.docker(1, "rmi", "made:1", "made:2")
