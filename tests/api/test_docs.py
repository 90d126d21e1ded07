# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the pages and tests/features.md with the programs: the tests, commands, flags, labels and files that they name exist."""
import glob
import os
import re
import subprocess
from pathlib import Path

from meshlab import BUILD, MESHCTL, MESHD, ROOT

PAGES = {p: p.read_text(encoding="utf-8") for p in [Path(ROOT, "README.md"), *Path(ROOT, "docs").rglob("*.md")]}


def test_tests_that_are_named_exist():
    text = open(os.path.join(ROOT, "tests", "features.md"), encoding="utf-8").read()
    rows = [line for line in text.splitlines() if line.startswith("| ") and not line.startswith("| what")]
    named = {word for row in rows for word in re.findall(r"`([a-z_]+)`", row.split("|")[-2])}
    files = glob.glob(os.path.join(ROOT, "tests", "*", "**", "*.[chp]*"), recursive=True)
    there = {os.path.splitext(os.path.basename(f))[0] for f in files}
    for f in files:
        if f.endswith((".c", ".h", ".py")):
            there |= set(re.findall(r"^(?:def |static void |BOTH_PROTOCOLS\()(\w+)[(,]", open(f, encoding="utf-8", errors="replace").read(), re.M))
    assert len(named) > 60 and named - there == set()


def helps(argv):
    """The help text of a command; None when there is no such command."""
    p = subprocess.run([*argv, "--help"], capture_output=True, text=True)
    return p.stdout if p.returncode == 0 and "Usage" in p.stdout else None


def test_commands_of_the_docs_exist():
    """Each command in a page exists, and each of its flags is in its help text."""
    wrong, seen = [], 0
    for page, text in PAGES.items():
        blocks = [b for kind, b in re.findall(r"^```(\w*)\n(.*?)^```", text, re.M | re.S) if not kind]
        shown = re.findall(r"`((?:meshctl|meshd) [^`]+)`", re.sub(r"^```.*?^```", "", text, flags=re.M | re.S))
        for line in "\n".join(blocks).splitlines():
            shown += [c for c in re.split(r"\s{3,}|#", line) if re.match(r"\s*(meshctl|meshd) ", c)]
        for command in (part for line in shown for part in re.split(r" \\?\| (?=meshctl )", line)):
            words = command.split(" -- ")[0].replace("[", " ").replace("]", " ").split()
            binary, verbs = (MESHCTL if words[0] == "meshctl" else MESHD), []
            while words[0] == "meshctl" and len(verbs) < (3 if verbs == ["machine", "pool"] else 2) and len(words) > len(verbs) + 1 and re.fullmatch("[a-z-]+", words[len(verbs) + 1]) \
                    and helps([binary, *verbs, words[len(verbs) + 1]]):
                verbs.append(words[len(verbs) + 1])
            said = helps([binary, *verbs]) if verbs or words[0] == "meshd" else None
            if "COMMAND" in words:
                continue
            seen += 1
            if said is None:
                wrong.append(f"{page}: {command}: no such verb")
                continue
            for flag in (re.match(r"--?[a-zA-Z][a-z0-9-]*", w) for w in words[1:]):
                if flag and not re.search(rf"(?<![\w-]){flag[0]}(?![\w-])", said + helps([binary])):
                    wrong.append(f"{page}: {command}: {flag[0]} is not a flag")
    assert not wrong and seen > 60, (seen, wrong)


def test_the_api_page_has_every_route():
    """docs/reference/api.md has a section for each route that begins with /_mesh/, and no other."""
    sources = [Path(ROOT, "control/api/router.c"), *Path(ROOT, "control/features").rglob("*.c")]
    routes = [row for path in sources for row in re.findall(r'\{ "([A-Z]+)", "(/_mesh/[^"]*)"', path.read_text(encoding="utf-8"))]
    with open(os.path.join(ROOT, "docs", "reference", "api.md"), encoding="utf-8") as f:
        sections = re.findall(r"^## `([A-Z]+) (/_mesh/[^`]*)`$", f.read(), re.M)
    assert len(routes) > 5 and sorted(routes) == sorted((method, re.sub(r"\{\w+\}", "{}", path)) for method, path in sections)


def test_manual_pages_say_what_help_says(tmp_path):
    """Both come from the same table: each command's page has all of its flags, and man formats the page without a
    warning."""
    subprocess.run([MESHCTL, "__man", tmp_path], check=True)
    with open(tmp_path / "meshd.8", "w", encoding="utf-8") as f:
        subprocess.run([MESHD, "--manual-page"], check=True, stdout=f)
    pages = {p.name: p.read_text(encoding="utf-8").replace("\\-", "-") for p in tmp_path.iterdir()}
    flags = lambda text: set(re.findall(r"^\s+(?:-\w, )?(--[a-z][a-z-]+)", text, re.M)) - {"--help", "--version"}
    assert len(flags(helps([MESHD]))) > 10 and all(f in pages["meshd.8"] for f in flags(helps([MESHD])))
    assert not [n for n, page in pages.items() if "[OPTIONS] [OPTIONS]" in page]
    for group in ("service", "stack", "volume"):
        verbs = re.findall(r"^  ([a-z]+)  ", helps([MESHCTL, group]), re.M)
        missing = [(v, f) for v in verbs for f in flags(helps([MESHCTL, group, v])) if f not in pages[f"meshctl-{group}.1"]]
        assert verbs and not missing


def test_source_files_that_are_named_exist() -> None:
    """A path that begins with a top folder is complete. Any other name of a C or Python file is the end of a path."""
    tops = ("base", "bench", "bpf", "cli", "control", "dataplane", "tests")
    there = [f"/{p.relative_to(ROOT)}" for top in tops for p in Path(ROOT, top).rglob("*")]
    named = {(page.name, word) for page, text in PAGES.items() for word in re.findall(r"`([\w./-]+)`", text)}
    whole = {(page, word) for page, word in named if word.startswith(tuple(f"{top}/" for top in tops))}
    ends = {(page, word) for page, word in named - whole if word.endswith((".c", ".h", ".py"))}
    assert len(whole) > 50 and not [n for n in whole if not Path(ROOT, n[1]).exists()]
    assert len(ends) > 5 and not [n for n in ends if not any(path.endswith(f"/{n[1]}") for path in there)]


def test_the_reference_and_the_pages_have_every_label() -> None:
    """The daemon's table of labels is the standard. The reference also reaches the last level of commands."""
    model = "".join(p.read_text(encoding="utf-8") for folder in ("control/model", "base/spec/routes") for p in Path(ROOT, folder).rglob("*.[ch]"))
    names = dict(re.findall(r'#define (MD_LABEL_\w+|DOOR_\w+) ("[^"]*")', model))
    labels = [names.get(row, row).strip('"') for row in re.findall(r'^\t\{ ("mesh\.[a-z.]+"|MD_LABEL_\w+), on_\w+ \}', model, re.M)]
    labels += re.findall(r'#define MD_LABEL_HTTP_\w+ "([a-z.-]+[a-z])"', model)
    table = Path(ROOT, "base/spec/routes/options.c").read_text(encoding="utf-8")
    options = [names.get(row, row).strip('"') for row in re.findall(r'^\t\{ ("[a-z.]+[a-z]"|DOOR_\w+),', table, re.M)]
    assert not [key for key in options if not any(re.search(rf"`(mesh.http.)?{key}`", text) for text in PAGES.values())]
    reference = subprocess.run([f"{ROOT}/control/meshd/package/reference.sh", BUILD], check=True, capture_output=True, text=True).stdout
    assert len(labels) > 20 and set(re.findall(r"^  (mesh\.[a-z0-9.-]+)=", reference, re.M)) == {*labels, *(f"mesh.http.{key}" for key in options)}
    assert not [label for label in labels if not any(re.search(rf"`{re.escape(label)}[`=]", text) for text in PAGES.values())]
    for argv in [MESHD], [MESHCTL, "run"], [MESHCTL, "service", "create"], [MESHCTL, "lab", "up"]:
        assert helps(argv).strip() in reference, argv


def test_the_figures_of_the_readme_are_those_of_the_performance_page() -> None:
    rows = re.findall(r"^\| [^|]+ \| (\d[^|]*) \| (\d[^,|]*),", PAGES[Path(ROOT, "README.md")], re.M)
    measured = PAGES[Path(ROOT, "docs", "performance.md")].split("\n\n")
    for ours, peer in rows:
        assert any(f"| {ours.removesuffix(' ms')} " in table and peer in table for table in measured), (ours, peer)
    assert len(rows) == 6
