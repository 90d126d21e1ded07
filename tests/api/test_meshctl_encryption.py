# SPDX-License-Identifier: GPL-2.0-or-later
"""The flag --encrypt, and what meshctl shows of the encryption between nodes, against the recording daemon."""
import copy
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import MESHCTL
from recording_daemon import NODE, NODE2, SWARM, Fake, Query, answer, network, serving


@pytest.fixture
def fake(tmp_path: Path) -> Iterator[Fake]:
    with serving(str(tmp_path)) as daemon:
        yield daemon


def swarm_with(mode: str) -> Any:
    swarm = copy.deepcopy(SWARM)
    swarm["Spec"]["EncryptionConfig"]["Mode"] = mode
    return swarm


@pytest.mark.parametrize("words, mode", [
    ("", None), ("--encrypt", "always"), ("--encrypt=true", "always"), ("--encrypt=false", "auto"), ("--encrypt=never", "never"),
    ("--encrypt never", "never"), ("--encrypt --managers 3", "always")])
def test_the_flag_of_init(fake: Fake, words: str, mode: str | None) -> None:
    result, requests = fake.run([MESHCTL, "swarm", "init", *words.split()])
    config = requests[0].body["Spec"]["EncryptionConfig"]
    assert (result.returncode, config.get("Mode"), config.get("Networks", False)) == (0, mode, mode == "always")


@pytest.mark.parametrize("words, said", [("--encrypt=sometimes", "not auto|always|never"), ("--encrypt nevr", "accepts no arguments")])
def test_another_word_is_refused(fake: Fake, words: str, said: str) -> None:
    result, requests = fake.run([MESHCTL, "swarm", "update", *words.split()])
    assert result.returncode and said in result.stderr and not requests


def test_a_daemon_without_the_setting_gets_no_update(fake: Fake) -> None:
    result, requests = fake.run([MESHCTL, "swarm", "update", "--encrypt=never"])
    assert result.returncode == 1 and "after 0.5.0" in result.stderr and [r.method for r in requests] == ["GET"]


def test_a_forced_cluster_keeps_its_setting(fake: Fake) -> None:
    def kept(method: str, path: str, query: Query) -> tuple[int, Any]:
        return (200, swarm_with("auto")) if path == "/swarm" else answer(method, path, query)

    fake.answer = kept
    for mode in "auto", "never":
        result, _ = fake.run([MESHCTL, "swarm", "init", "--force-new-cluster", f"--encrypt={mode}"])
        assert ("swarm update --encrypt=never" in result.stderr) == (mode == "never")


def report(fake: Fake, mode: str, *statuses: dict[str, Any]) -> None:
    """The daemon gives these answers in turn, and then repeats the last one."""
    left = list(statuses)

    def reporting(method: str, path: str, query: Query) -> tuple[int, Any]:
        if path == "/_mesh/encryption":
            return 200, {"Mode": mode, **(left.pop(0) if len(left) > 1 else left[0])}
        if path == "/networks":
            return 200, [network("open"), {**network("safe"), "Options": {"encrypted": ""}}]
        return (200, swarm_with("auto")) if path == "/swarm" else answer(method, path, query)

    fake.answer = reporting


def test_update_waits_for_the_nodes(fake: Fake) -> None:
    report(fake, "always", {"Awaited": ["n1", "n2"]}, {"Awaited": ["n2"]}, {"EncryptedPairs": 1})
    result, requests = fake.run([MESHCTL, "swarm", "update", "--encrypt"])
    assert next(r.body for r in requests if r.method == "POST")["EncryptionConfig"]["Mode"] == "always"
    assert (result.returncode, result.stdout.splitlines()) == (
        0, ["Swarm updated.", "encryption: waiting for n1, n2", "encryption: waiting for n2", "1 pair of nodes is encrypted."])


def test_update_fails_for_a_pair_that_cannot_switch(fake: Fake) -> None:
    report(fake, "auto", {"Findings": [{"Node": "n1", "Peer": "n2", "Text": "in clear", "Mend": "open it"}]})
    result, _ = fake.run([MESHCTL, "swarm", "update", "--encrypt=auto"])
    assert result.returncode == 1 and "n1 and n2: in clear\n  To do: open it\nThe setting stays auto" in result.stderr


def test_never_names_the_networks_that_stay_encrypted(fake: Fake) -> None:
    report(fake, "never", {})
    result, _ = fake.run([MESHCTL, "swarm", "update", "--encrypt=never"])
    assert result.returncode == 0 and result.stdout.endswith("stay so on every link: safe.\n")


@pytest.mark.parametrize("needed, pairs, cell", [
    (False, {"Total": 5}, None), (True, {"Total": 5}, "none"), (False, {"Total": 5, "TotalEncrypted": 5}, "all"),
    (True, {"Total": 5, "TotalEncrypted": 2}, "2 of 5"), (True, {"Total": 1, "InClear": ["n2"]}, "1 in clear")])
def test_the_column_of_node_ls(fake: Fake, needed: bool, pairs: dict[str, Any], cell: str | None) -> None:
    report(fake, "auto", {"Needed": needed, "Nodes": {NODE["ID"]: pairs}})
    assert ("ENCRYPTED" in fake.run([MESHCTL, "node", "ls"])[0].stdout) == bool(cell)
    rows = [json.loads(line) for line in fake.run([MESHCTL, "node", "ls", "--format", "json"])[0].stdout.splitlines()]
    assert {r["ID"]: r.get("Encrypted") for r in rows} == {NODE["ID"]: cell, NODE2["ID"]: cell and "unknown"}
