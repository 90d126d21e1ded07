# SPDX-License-Identifier: GPL-2.0-or-later
"""Filters of docker ps, images and network ls, and what prune removes."""
import json

import pytest

from docker_client import client_version
from meshlab import IMAGE, IMAGE2, wait_for


@pytest.fixture
def few(lab):
    """Three containers on n2, created in this order: web runs, the other two have ended."""
    lab.docker(1, "network", "create", "-d", "overlay", "--attachable", "--label", "tier=gold", "mine")
    lab.docker(2, "run", "-d", "--name", "web", "--network", "mine", "-p", "9096:8000", "-v", "data:/data", IMAGE, "sleep", "1000")
    lab.docker(2, "run", "--name", "web-old", "--label", "keep", IMAGE2, "true")
    lab.docker(2, "run", "--name", "job", "--label", "a=1", "--network", "none", IMAGE, "sh", "-c", "exit 3", rc=3)
    yield lab
    for cid in lab.docker(2, "ps", "-aq", "--filter", "is-task=false").stdout.split():
        lab.docker(2, "rm", "-f", cid, rc=None)
    lab.docker(2, "volume", "rm", "-f", "data", rc=None)
    wait_for(lambda: lab.docker(1, "network", "rm", "mine", rc=None).returncode == 0 or
             "mine" not in lab.docker(1, "network", "ls", "--format", "{{.Name}}").stdout.split(), what="the network to go")


def ps(lab, *filters, rc=0):
    args = [x for f in filters for x in ("--filter", f)]
    p = lab.docker(2, "ps", "-a", "--format", "{{.Names}}", "--filter", "is-task=false", *args, rc=rc)
    return p.stdout.split() if rc == 0 else p.stderr


def test_each_filter_of_ps_has_its_effect(few):
    lab = few
    web = lab.docker(2, "inspect", "-f", "{{.Id}}", "web").stdout.strip()
    network = lab.docker(1, "network", "inspect", "-f", "{{.Id}}", "mine").stdout.strip()
    for f, want in {
            "name=^web$": ["web"], "name=web": ["web-old", "web"], "name=^/web$": ["web"], "name=b-o|^j": ["job", "web-old"],
            "id=" + web[:12]: ["web"], "before=job": ["web-old", "web"], "since=web": ["job", "web-old"], "since=job": [],
            "volume=data": ["web"], "volume=/data": ["web"], "volume=dat": [], "publish=8000": ["web"], "publish=7000-8000/tcp": ["web"],
            "publish=8000/udp": [], "expose=8000/tcp": ["job", "web-old", "web"], "health=none": ["job", "web-old", "web"],
            "health=healthy": [], "exited=3": ["job"], "status=running": ["web"], "status=paused": [], "label=keep": ["web-old"],
            "ancestor=" + IMAGE: ["job", "web-old", "web"], "ancestor=" + IMAGE2: ["web-old"], "ancestor=nosuch": [], "network=" + network: ["web"], "network=none": ["job"]}.items():
        assert ps(lab, f) == want, f
    for f, said in {"status=up": "invalid filter 'status=up'", "before=nosuch": "No such container: nosuch", "colour=red": "invalid filter 'colour'",
                    "publish=x": "invalid filter 'publish=x'", "is-task=maybe": "invalid filter"}.items():
        assert said in ps(lab, f, rc=1), f


def test_prune_spares_what_its_filters_spare(few):
    lab = few
    prune = ["container", "prune", "-f", "--filter"]
    lab.docker(2, *prune, "until=24h")
    lab.docker(2, *prune, "label=nosuch")
    assert ps(lab) == ["job", "web-old", "web"]
    assert "invalid filter 'name'" in lab.docker(2, *prune, "name=job", rc=1).stderr
    lab.docker(2, *prune, "label!=keep")
    assert ps(lab) == ["web-old", "web"]
    # A network with a standalone container is in use.
    assert "mine" not in lab.docker(1, "network", "prune", "-f").stdout
    assert "mine" not in lab.docker(1, "network", "ls", "--filter", "dangling=true", "--format", "{{.Name}}").stdout
    lab.docker(2, "rm", "-f", "web")
    wait_for(lambda: "mine" in lab.docker(1, "network", "ls", "--filter", "dangling=true", "--format", "{{.Name}}").stdout,
             what="the network to be unused")
    for spares in ("label!=tier=gold", "until=24h", "label=tier=lead"):
        assert "mine" not in lab.docker(1, "network", "prune", "-f", "--filter", spares).stdout, spares
    assert "mine" in lab.docker(1, "network", "prune", "-f", "--filter", "label=tier=gold", "--filter", "until=0s").stdout


def test_each_filter_of_images_has_its_effect(lab):
    def images(*filters, rc=0):
        p = lab.docker(1, "images", "--format", "{{.Repository}}:{{.Tag}}", *[x for f in filters for x in ("--filter", f)], rc=rc)
        return set(p.stdout.split()) if rc == 0 else p.stderr

    lab.docker(1, "tag", IMAGE, "other/name:x")
    try:
        assert images("reference=" + IMAGE) == {IMAGE}
        assert images("reference=other/*") == images("reference=o*r/name") == {"other/name:x"}
        assert images("reference=name") == images("dangling=true") == images("label=nosuch") == set()
        made = {json.loads(lab.docker(1, "image", "inspect", i).stdout)[0]["Created"]: i for i in (IMAGE, IMAGE2)}
        first, last = made[min(made)], made[max(made)]
        assert first not in images("since=" + last) and last not in images("before=" + first) | images("before=" + last)
        assert (last in images("since=" + first)) == (len(made) == 2)
        assert images("until=2000-01-01") == set() and IMAGE in images("until=0s")
        assert "No such image: nosuch" in images("before=nosuch", rc=1)
        assert "invalid filter 'dangling=maybe'" in images("dangling=maybe", rc=1)
        assert lab.docker(1, "image", "prune", "-af", "--filter", "until=2000-01-01").stdout.startswith("Total reclaimed space: 0B")
        assert IMAGE in images()
    finally:
        lab.docker(1, "rmi", "other/name:x")


def test_parameters_have_their_effect_or_are_refused(few):
    lab = few
    trap = "trap 'exit 7' INT; trap 'exit 8' TERM; echo ready; while :; do sleep 0.1; done"
    stopper = lab.docker if client_version() >= 23 else lab.meshctl  # for stop -s
    for args, code in ((["stop", "-s", "INT"], "7"), (["stop"], "8")):
        lab.docker(2, "run", "-d", "--name", "traps", IMAGE, "sh", "-c", trap)
        wait_for(lambda: lab.docker(2, "logs", "traps").stdout == "ready\n", what="its traps")
        stopper(2, *args, "traps")
        assert lab.docker(2, "inspect", "-f", "{{.State.ExitCode}}", "traps").stdout.strip() == code
        lab.docker(2, "rm", "traps")
    assert "Invalid signal: NOPE" in stopper(2, "stop", "-s", "NOPE", "web", rc=1).stderr
    assert "link is not supported" in lab.docker(2, "rm", "--link", "web", rc=1).stderr
    assert json.loads(lab.docker(2, "inspect", "-s", "job").stdout)[0]["SizeRw"] == 0
    lab.docker(1, "service", "create", "-d", "--name", "srv", "--network", "mine", "-p", "9095:8000", IMAGE)
    lab.wait_running("srv", 1)
    seen = json.loads(lab.docker(1, "network", "inspect", "-v", "mine").stdout)[0]["Services"]["srv"]
    assert seen["Ports"] == ["Target: 8000, Publish: 9095"] and seen["VIP"].startswith("10.") and seen["Tasks"][0]["Name"].startswith("srv.1.")
    lab.docker(1, "service", "rm", "srv")
