# SPDX-License-Identifier: GPL-2.0-or-later
"""Which cells of a test's matrix CI leaves to `make check-long`."""
import os
import zlib
from collections.abc import Mapping, Sequence

Cell = Mapping[str, object]


def alternate(test: str, choices: Sequence[str]) -> str:
    """The choice depends on the test's name alone, so a test that runs by itself gets the same as in a whole run."""
    return choices[zlib.crc32(test.encode()) % len(choices)]


def any_plane(test: str, nodes: int) -> str:
    """--data-plane for a test that does not depend on the driver. Half of these tests get ebpf, on the first or the last node only:
    the verifier takes its time for each. MESH_ANY_PLANE overrides the choice."""
    return os.environ.get("MESH_ANY_PLANE") or alternate(test, ["nft,n1=auto", "nft", f"nft,n{nodes}=auto", "nft"])


def is_redundant(test: str, cell: Cell, cells: Sequence[Cell]) -> bool:
    """A mixed lab is redundant beside a lab of each driver, and so is one of the two clients."""
    def exists(parameter: str, value: object) -> bool:
        return {**cell, parameter: value} in cells

    if any(value == "mixed" and exists(parameter, "ebpf") and exists(parameter, "nft") for parameter, value in cell.items()):
        return True
    client = alternate(test, ["docker", "meshctl"])
    return cell.get("cli", client) != client and exists("cli", client)
