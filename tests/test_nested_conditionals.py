# SPDX-License-Identifier: GPL-2.0-or-later
"""The lint that refuses a nested ?:."""
import subprocess
from pathlib import Path

import nested_conditionals
import pytest

NESTED = "int x = a ? 1 : b ? 2 : 3;\n"


@pytest.mark.parametrize("source", [
    NESTED,
    "return a ? (b ? 1 : 2) : 3;",
    "return a ?: b ?: c;",
    "return a ? REACHED(b ? 1 : 2) : 3;",
    "f(1, a ? g(0, b ? 1 : 2) : 3);",
    "return (a ? b : c) == d ? 1 : 2;",
    "x = a ? (struct s){ .n = b ? 1 : 2 } : y;",
    "#define SIGN(a) a < 0 ? -1 : \\\n a > 0 ? 1 : 0\n",
])
def test_a_nested_conditional_is_found(source: str) -> None:
    assert list(nested_conditionals.nested(source))


@pytest.mark.parametrize("source", [
    "f(a ? 1 : 2, b ? 3 : 4);",
    "x = (a ? 1 : 2) + (b ? 3 : 4);",
    "v[a ? 0 : 1] = b ? 3 : 4;",
    "if (a ? b : c) return d ? 1 : 2;",
    "EACH(x, a ? b : c) return d ? 1 : 2;",
    "list_for_each(x, a ? b : c) return d ? 1 : 2;",
    "if (a) { x = b ? 1 : 2; } return c ? 1 : 2;",
    "x = a ? \"why\\\"?\" : '?'; /* b ? c ? */",
    "#define A a ? 1 : 2\n#define B b ? 1 : 2\n",
])
def test_conditionals_beside_each_other_pass(source: str) -> None:
    assert not list(nested_conditionals.nested(source))


def test_only_new_lines_are_refused(tmp_path: Path) -> None:
    def git(*args: str) -> None:
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *args], cwd=tmp_path, check=True)

    def refused() -> list[str]:
        done = subprocess.run([nested_conditionals.__file__, "--since", "HEAD"], cwd=tmp_path, capture_output=True, text=True)
        assert done.returncode == bool(done.stdout), done.stderr
        return [line.split(": ")[0] for line in done.stdout.splitlines()]

    (tmp_path / "old.c").write_text(NESTED * 5)
    git("init", "-q")
    git("add", ".")
    git("commit", "-qm", "old")
    git("mv", "old.c", "moved.c")
    assert refused() == []

    (tmp_path / "moved.c").write_text(NESTED * 5 + "int y = a ?: b ?: c;\n")
    (tmp_path / "new.h").write_text(NESTED)
    assert refused() == ["moved.c:6", "new.h:1"]
