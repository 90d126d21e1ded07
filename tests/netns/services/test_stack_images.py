# SPDX-License-Identifier: GPL-2.0-or-later
"""The stacks stage and prod come from one file, and so have the same names for their images.

    n1 (manager, builds) ── n2 (runs the tasks)
"""
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import IMAGE, IMAGE2, Lab, wait_for

pytestmark = pytest.mark.any_plane

ON_N2: dict[str, Any] = {"update_config": {"monitor": "1ms"}, "placement": {"constraints": ["node.hostname==n2"]}}
IDLE: dict[str, Any] = {"deploy": {"replicas": 0}}


@pytest.fixture(autouse=True)
def no_names_left(lab: Lab) -> Iterator[None]:
    yield
    for k in lab.nodes:
        for image in lab.get(k, "/images/json"):
            for tag in image["RepoTags"]:
                if tag.startswith(("localhost/", "shop", "prod-")):
                    lab.raw(k, "DELETE", f"/images/{tag}?force=1")


def build(word: str, folder: Path, base: str = IMAGE) -> dict[str, str]:
    return {"context": str(folder), "dockerfile_inline": f"FROM {base}\nENV WORD={word}\n"}


def shop(word: str, folder: Path, **more: Any) -> dict[str, Any]:
    return {"web": {"image": "shop", "build": build(word, folder), "stop_grace_period": "0s", "deploy": ON_N2},
            "migrate": {"image": "docker.io/library/shop:latest", "entrypoint": ["sh", "-c", "echo $$WORD"],
                        "deploy": {"mode": "replicated-job", "placement": ON_N2["placement"]}}, **more}


def deploy(lab: Lab, stack: str, services: dict[str, Any], *flags: str, rc: int = 0) -> str:
    p = lab.meshctl(1, "stack", "deploy", "--detach=false", "-c", "-", *flags, stack, stdin=json.dumps({"services": services}), rc=rc, timeout=180)
    return str(p.stdout + p.stderr)


def images(lab: Lab, stack: str) -> dict[str, str]:
    return {s["Spec"]["Name"].removeprefix(f"{stack}_"): s["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]
            for s in lab.get(1, "/services") if s["Spec"]["Name"].startswith(f"{stack}_")}


def digests(lab: Lab, stack: str) -> dict[str, str]:
    return {key: image.partition("@")[2] for key, image in images(lab, stack).items()}


def word_of(lab: Lab, service: str) -> str:
    return str(lab.exec(lab.wait_running(service, 1)[0], "sh", "-c", "echo $WORD").stdout.strip())


def test_builds_stay_in_their_stack_until_they_are_taken(lab: Lab, tmp_path: Path) -> None:
    deploy(lab, "prod", shop("old", tmp_path), "--build")
    old = images(lab, "prod")
    file = shop("new", tmp_path)
    deploy(lab, "stage", file, "--build")
    assert old["web"] == old["migrate"] and old["web"].startswith("localhost/prod/shop:latest@sha256:")
    assert set(digests(lab, "stage").values()).isdisjoint(digests(lab, "prod").values())
    assert all(lab.raw(k, "GET", "/images/shop/json")[0] == 404 for k in lab.nodes), "no node gives the shared name to a build"

    assert deploy(lab, "prod", file).count("is up to date") == 2
    file["late"] = {"image": "shop", "pull_policy": "never", **IDLE}
    deploy(lab, "prod", file, "--resolve-image", "never")
    assert set(images(lab, "prod").values()) == {old["web"]}

    assert "it has no service late" in deploy(lab, "prod", file, "--images-from", "stage", rc=1)
    del file["late"]
    said = deploy(lab, "prod", file, "--images-from", "stage", "--dry-run")
    assert "Would take the image of stage_web: localhost/prod/shop:latest@" in said and images(lab, "prod")["web"] == old["web"]
    assert "Building" not in deploy(lab, "prod", file, "--images-from", "stage", "--prune")
    assert digests(lab, "prod") == digests(lab, "stage")
    assert "images from stage; updates" in lab.meshctl(1, "stack", "history", "prod").stdout

    lab.meshctl(1, "stack", "rm", "stage")
    lab.meshctl(1, "rmi", "-f", "localhost/stage/shop")
    assert lab.get(1, "/images/localhost/prod/shop/json")["Id"] == digests(lab, "prod")["web"]
    assert deploy(lab, "prod", file).count("is up to date") == 2
    assert word_of(lab, "prod_web") == "new"

    lab.meshctl(1, "stack", "rollback", "prod")
    assert word_of(lab, "prod_web") == "old"
    assert "has left job prod_migrate" in deploy(lab, "stage", file, "--images-from", "prod", rc=1)


def test_a_file_without_build_keeps_the_build_that_it_has_taken(lab: Lab, tmp_path: Path) -> None:
    file = {"web": {"image": IMAGE2, **IDLE}}
    deploy(lab, "stage", {"web": {**file["web"], "build": build("new", tmp_path)}}, "--build")
    deploy(lab, "prod", file, "--images-from", "stage")
    taken = images(lab, "prod")["web"]
    assert taken.startswith("localhost/prod/")

    said = deploy(lab, "prod", file)
    assert "is up to date" in said and "keeps its own build" in said
    file["more"] = file["web"]
    deploy(lab, "prod", file)
    assert images(lab, "prod") == {"web": taken, "more": taken}

    for flags in ("--resolve-image", "always"), ():
        assert "keeps its own build" not in deploy(lab, "prod", file, *flags)
        assert set(digests(lab, "prod").values()) == {lab.get(1, f"/images/{IMAGE2}/json")["Id"]}


def test_images_are_taken_only_from_a_stack_at_rest(lab: Lab) -> None:
    def file(image: str, **keys: Any) -> dict[str, Any]:
        return {"web": {"image": image, "stop_grace_period": "0s", "deploy": ON_N2, **keys}}

    take = "--images-from", "stage"
    assert "it has no services" in deploy(lab, "prod", file(IMAGE), *take, rc=1)
    assert "leave out --build" in lab.meshctl(1, "stack", "deploy", "-c", "-", "--build", *take, "prod", stdin="", rc=None).stderr

    deploy(lab, "stage", file(IMAGE2), "--resolve-image", "never")
    assert f"{IMAGE2}@{lab.get(2, f'/images/{IMAGE2}/json')['Id']}" in deploy(lab, "prod", file(IMAGE), *take, "--dry-run")

    sick = file(IMAGE, healthcheck={"test": "false", "start_period": "1h"})
    deploy(lab, "stage", sick, "--detach=true")
    assert "release 2 is still running" in deploy(lab, "prod", file(IMAGE), *take, rc=1)
    deploy(lab, "stage", file(IMAGE, entrypoint=["/missing"]), "--wait-timeout", "1s", rc=1)
    wait_for(lambda: "release 3 has failed" in deploy(lab, "prod", file(IMAGE), *take, rc=1))
    assert not images(lab, "prod")


@pytest.mark.long
def test_a_dockerfile_begins_with_the_build_of_its_stack(lab: Lab, tmp_path: Path) -> None:
    lab.meshctl(1, "tag", IMAGE2, "shop-base")
    text = "ARG BASE=shop-base\nFROM ${BASE}\nENV WORD=on-$WORD\n"
    deploy(lab, "prod", {"base": {"image": "shop-base", "build": build("own", tmp_path), **IDLE},
                         "web": {"build": {"context": str(tmp_path), "dockerfile_inline": text.replace("$", "$$")}, **IDLE}}, "--build")
    assert "WORD=on-own" in lab.get(1, "/images/prod-web/json")["Config"]["Env"]

    file = {"web": {"build": build("x", tmp_path), **IDLE}, "migrate": {"image": "prod-web", **IDLE}}
    assert "image prod-web is what stack prod builds" in deploy(lab, "stage", file, "--build", "--dry-run", rc=1)


@pytest.mark.long
def test_a_name_that_an_earlier_version_has_built(lab: Lab, tmp_path: Path) -> None:
    """stage gets a release as meshctl 0.5.0 sent it, whose build has the name in the file."""
    file = {"web": {"image": "shop", "build": build("x", tmp_path), **IDLE}}
    built = lab.meshctl(1, "build", "-q", "-t", "shop", "-", stdin=f"FROM {IMAGE}\nENV WORD=x\n", timeout=180).stdout.strip()
    spec = {"Name": "stage_web", "Labels": {"com.docker.stack.namespace": "stage", "com.docker.stack.image": "shop"},
            "TaskTemplate": {"ContainerSpec": {"Image": f"shop:latest@{built}"}}, "Mode": {"Replicated": {"Replicas": 0}}}
    release = {"Source": {"Files": []}, "Steps": [{"Kind": "service", "Action": "create", "Name": "stage_web", "Spec": spec}]}
    assert lab.raw(1, "POST", "/_mesh/stacks/stage/releases", release)[0] == 201

    for mode in "always", "never":
        assert "leads to an image of stack stage" in deploy(lab, "prod", file, "--resolve-image", mode, rc=1)
    deploy(lab, "stage", file, "--build")
    assert images(lab, "stage") == {"web": f"shop:latest@{built}"}

    newer = lab.meshctl(1, "build", "-q", "-t", "shop", "-", stdin=f"FROM {IMAGE}\nENV WORD=by-hand\n", timeout=180).stdout.strip()
    for stack in "stage", "prod":
        deploy(lab, stack, file)
        assert digests(lab, stack) == {"web": newer}
