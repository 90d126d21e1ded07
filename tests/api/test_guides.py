# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the examples of the guides. Those that need rclone or Traefik are beside the other tests of these programs."""
from pathlib import Path

import pytest
from guides import run_examples, run_guide
from manual import PAGES, blocks
from meshlab import ROOT, Lab

GUIDES = """authentication autoscaling balancing between-tasks building certificates containers devices editing from-traefik images jobs logs macvlan
names networks openings pods policy published-ports services shaping sleeping splits stacks task-networking updates volumes""".split()


def test_each_guide_begins_with_an_example() -> None:
    """A command with its output stands before the second section ends."""
    beginnings = {path.stem: "\n".join(text.split("\n## ")[:2]) for path, text in PAGES.items() if path.parent.name == "guides"}
    shown = {name for name, text in beginnings.items() for block in blocks(text, "", "console")
             if block.startswith("$ ") and any(not line.startswith("$ ") for line in block.splitlines())}
    assert set(GUIDES) < shown and not beginnings.keys() - shown


@pytest.mark.long
@pytest.mark.parametrize("guide", GUIDES)
def test_the_examples_of_a_guide_run(lab: Lab, tmp_path: Path, guide: str) -> None:
    run_guide(lab, tmp_path, guide)


def test_the_example_of_the_readme_runs(lab: Lab, tmp_path: Path) -> None:
    run_examples(lab, tmp_path, PAGES[Path(ROOT, "README.md")])


@pytest.mark.long
def test_the_examples_of_private_access_run(tmp_path: Path) -> None:
    """They leave peers and names behind, so they have a lab of their own."""
    with Lab("p") as lab:
        run_guide(lab, tmp_path, "private")


@pytest.mark.long
def test_the_example_of_an_egress_address_runs(lab: Lab, tmp_path: Path) -> None:
    address = lab.addr(1).rsplit(".", 1)[0] + ".50"
    try:
        run_guide(lab, tmp_path, "egress", {"192.0.2.50": address})
    finally:
        lab.meshctl(1, "address", "rm", "--force", address, rc=None)


@pytest.mark.long
def test_the_examples_of_staging_run(tmp_path: Path) -> None:
    """They leave users and images behind, so they have a lab of their own."""
    with Lab("s", nodes=1) as lab:
        run_guide(lab, tmp_path, "staging", {"registry.example.org/shop": "mesh-demo"})
