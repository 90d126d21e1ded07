# SPDX-License-Identifier: GPL-2.0-or-later
"""The flag --encrypt, and what meshctl shows of the encryption between nodes, against the recording daemon."""
import copy
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from meshlab import MESHCTL
from recording_daemon import SWARM, Fake, Query, answer, serving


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
