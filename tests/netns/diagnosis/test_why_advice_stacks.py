# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises for stacks, and those that only show more."""
import json
import shlex
from pathlib import Path
from typing import Any

import pytest
from advice import obey, wait_well
from advice_list import SHOWS, in_source
from meshlab import IMAGE, MESHCTL, wait_for
from repository import Repository
from test_follow import follow, serve

pytestmark = pytest.mark.long


@pytest.fixture
def one(fresh_lab: Any) -> Any:
    return fresh_lab(nodes=1, plane="nft")


def stack(**more: Any) -> str:
    return json.dumps({"services": {"web": {"image": IMAGE, "stop_grace_period": "0s", **more}}, "networks": {"outer": {"external": True}}})


def test_advice_names_another_webhook(one: Any, tmp_path: Path) -> None:
    one.meshctl(1, "stack", "notify", "http://127.0.0.1:1/", "shop")
    one.meshctl(1, "stack", "deploy", "-c", "-", "shop", stdin=stack())
    obey(one, "shop", "webhook", URL=serve(one, tmp_path) + "/hook")
    wait_well(one, "shop_web")
    one.meshctl(1, "stack", "deploy", "-c", "-", "shop", stdin=stack(hostname="next"))
    wait_for(lambda: "release 2" in (tmp_path / "posts").read_text(), 30, "a post")


def test_advice_follows_again(one: Any, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    repo.push({"stack.yml": stack()})
    follow(one, repo.bare, "--interval", "1s")
    repo.push({"stack.yml": stack(networks=["outer"])})
    obey(one, "shop", "build", "--log")
    one.meshctl(1, "network", "create", "-d", "overlay", "--label", "com.docker.stack.namespace=shop", "outer")
    obey(one, "shop", "build", "stack follow ")
    wait_well(one, "shop_web")
    one.meshctl(1, "stack", "rollback", "-d", "shop")
    obey(one, "shop", "repository")
    wait_well(one, "shop_web")


def test_commands_that_only_show_run(fresh_lab: Any, tmp_path: Path) -> None:
    """They mend nothing, so they come from the source and not from a situation."""
    lab, repo = fresh_lab(nodes=1), Repository(tmp_path)
    repo.push({"stack.yml": stack()})
    follow(lab, repo.bare)
    lab.meshctl(1, "volume", "create", "shop_web")
    for command in {command for _, command in in_source() if SHOWS.match(command)}:
        argv = shlex.split(command.replace("%.0s", "").replace("%s", "shop" if " stack " in command else "shop_web"))[1:]
        if "-f" in argv:
            lab.run(["timeout", "2", MESHCTL, *argv], rc=124, env=lab._env(1))
        else:
            lab.meshctl(1, *argv)
