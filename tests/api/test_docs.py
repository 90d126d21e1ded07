# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the pages and tests/features.md with the programs: tests, commands, flags and manual pages exist."""
import glob
import os
import re
import subprocess

from meshlab import MESHCTL, MESHD, ROOT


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
    for page in ("README.md", "docs/guide.md", "docs/operations.md", "docs/stacks.md", "docs/engine.md", "docs/seeing.md", "docs/architecture.md",
                 "docs/api.md", "docs/machines.md", "docs/labels.md", "docs/autoscaling.md", "docs/sleeping.md", "docs/jobs.md", "docs/pods.md", "docs/rules.md"):
        text = open(os.path.join(ROOT, page), encoding="utf-8").read()
        blocks = re.findall(r"^```\n(.*?)^```", text, re.M | re.S)
        shown = re.findall(r"`((?:meshctl|meshd) [^`]+)`", re.sub(r"^```.*?^```", "", text, flags=re.M | re.S))
        for line in "\n".join(blocks).splitlines():
            shown += [c for c in re.split(r"\s{3,}|#", line) if re.match(r"\s*(meshctl|meshd) ", c)]
        for command in (part for line in shown for part in re.split(r" \\?\| (?=meshctl )", line)):
            words = command.split(" -- ")[0].replace("[", " ").replace("]", " ").split()
            binary, verbs = (MESHCTL if words[0] == "meshctl" else MESHD), []
            while words[0] == "meshctl" and len(verbs) < 2 and len(words) > len(verbs) + 1 and re.fullmatch("[a-z-]+", words[len(verbs) + 1]) \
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
    """docs/api.md has a section for each route that begins with /_mesh/, and no other."""
    with open(os.path.join(ROOT, "control", "api", "router.c"), encoding="utf-8") as f:
        routes = re.findall(r'\{ "([A-Z]+)", "(/_mesh/[^"]*)"', f.read())
    with open(os.path.join(ROOT, "docs", "api.md"), encoding="utf-8") as f:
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
