# SPDX-License-Identifier: GPL-2.0-or-later
"""The built programs have the compiler's and the linker's protections."""
import re
from pathlib import Path

import pytest
from meshlab import BUILD, run

PROGRAMS = ["meshd", "meshctl", "mesh-shim", "mesh-registry"]


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_is_hardened(name: str) -> None:
    path = Path(BUILD, name)
    elf = run("readelf", "--wide", "--file-header", "--program-headers", "--dynamic", "--symbols", str(path)).stdout
    assert re.search(r"Type:\s+DYN", elf) and re.search(r"FLAGS_1.*\bPIE\b", elf)
    assert "GNU_RELRO" in elf and re.search(r"FLAGS.*\bBIND_NOW\b", elf)
    assert re.search(r"GNU_STACK.* RW +0x", elf)
    assert "__stack_chk_fail" in elf and "__snprintf_chk" in elf
    assert ("INTERP" not in elf) == (name == "mesh-shim")
    # The debugging information has the options with which the files were compiled.
    options = set(re.findall(rb"GNU C11 [^\0]*", path.read_bytes()))
    assert options and all(b"-fstack-clash-protection" in o and b"-fPIE" in o for o in options), options
