# SPDX-License-Identifier: GPL-2.0-or-later
"""tidy.py fails for faults in new lines, and for a source that does not compile."""
from pathlib import Path

import pytest
import tidy

SOURCE = "int read(int *p)\n{\n\tp = 0;\n\treturn *p;\n}\n"


@pytest.mark.parametrize("text, new, passes", [(SOURCE, {4}, False), (SOURCE, {3}, True), ("int broken(\n", set(), False)])
def test_only_new_lines_count(text: str, new: set[int], passes: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "a.c").write_text(text)
    (tmp_path / ".clang-tidy").write_text(Path(__file__).parents[1].joinpath(".clang-tidy").read_text())
    monkeypatch.chdir(tmp_path)
    assert tidy.check("a.c", {"a.c": new}, ["-w"]) == passes
