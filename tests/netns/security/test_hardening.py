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
    assert "GNU_RELRO" in elf and re.search(r"FLAGS_1.*\bNOW\b", elf)
    assert re.search(r"GNU_STACK.* RW +0x", elf)
    assert "__stack_chk_fail" in elf and "__snprintf_chk" in elf
    assert ("INTERP" not in elf) == (name == "mesh-shim")
    # The debugging information has the options with which the files were compiled. Some builds of libgcc have it too.
    options = {o for o in re.findall(rb"GNU C\d\w [^\0]*", path.read_bytes()) if b"-fbuilding-libgcc" not in o}
    assert options and all(b"-fhardened" in o and b"-fPIE" in o for o in options), options
    assert all(o.split()[1] == b"C23" and b"-fzero-init-padding-bits=all" in o for o in options), options
