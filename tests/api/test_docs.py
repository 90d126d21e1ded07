# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the pages and tests/features.md with the programs: the tests, labels and files that they name exist, their commands
parse, and their stack files are accepted."""
import glob
import os
import re
import subprocess
import textwrap
from pathlib import Path

import pytest
from manual import BLOCK, PAGES, blocks, commands, typed_lines
from meshlab import BUILD, MESHCTL, MESHD, ROOT, Lab, run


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


def parse_error(words: list[str], whole: bool) -> str:
    """What the program says against a command, which does not run. One that is not whole may lack arguments and a flag's value."""
    if words[0] == "meshd":
        flags = re.findall(r"--[a-z][a-z0-9-]*", helps([MESHD]))
        return " ".join(f"{word} is not a flag" for word in words if word.startswith("--") and word.split("=")[0] not in flags)
    if not whole:
        said = run(MESHCTL, "help", *words[1:], rc=None).stderr
        return "" if "needs an argument" in said else said
    # meshctl refuses a host together with a context after it has parsed all words, and before it runs the command.
    said = run(MESHCTL, "--host", "unix:///nonexistent", "--context", "none", *words[1:], rc=None).stderr
    return "" if "exclude each other" in said else said


def test_every_command_parses() -> None:
    """The commands of code blocks are whole. Those in sentences may be only the beginning of one."""
    assert not run(MESHCTL, "--host", "unix:///nonexistent", "--context", "none", "completion", "bash", rc=None).stdout, "commands would run"
    for line in "service lss", "service ls --all-of-them", "service rollback", "service create --replicas two IMAGE":
        assert parse_error(["meshctl", *line.split()], True), line
    assert parse_error(["meshctl", "service", "lss"], False) and parse_error(["meshd", "--lss"], False)
    found = {(tuple(words), True): page for page, text in PAGES.items() for line in typed_lines(text) for words in commands(line)}
    found |= {(tuple(words), False): page for page, text in PAGES.items()
              for line in re.findall(r"`((?:meshctl|meshd) [^`]+)`", BLOCK.sub("", text)) for words in commands(line) if "COMMAND" not in words}
    wrong = [f"{page}: {' '.join(words)}: {said}" for (words, whole), page in found.items() if (said := parse_error(list(words), whole))]
    assert not wrong, "\n".join(wrong)
    assert len(found) > 200


def whole_stack_file(block: str) -> str:
    """Puts a part of a stack file where its first key belongs."""
    service = "services:\n  web:\n    image: mesh-demo:1\n"
    if re.search(r"^(services|jobs):", block, re.M):
        return block
    if block.startswith("mesh."):
        host = "" if "mesh.http.host:" in block else "mesh.http.host: example.com\n"
        return f"{service}    deploy:\n      labels:\n{textwrap.indent(host + block, ' ' * 8)}"
    if volume := re.match(r"volumes:\n  (\w+):", block):
        return f"{service}    volumes: ['{volume[1]}:/data']\n{block}"
    return service + (block if re.match(r"(networks|secrets|configs):\n  \w", block) else textwrap.indent(block, " " * 4))


def test_every_stack_file_passes_a_dry_run(managers: Lab, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    """A warning counts as a failure, unless it is about this machine's kernel or says that the VPN is off.
    The secrets, the address, the variables and the files that the pages name are made here."""
    user = "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"
    for secret in "staff", "db-password", "token", "token-2":
        managers.meshctl(1, "secret", "create", secret, "-", stdin=user)
    managers.meshctl(1, "address", "create", "192.0.2.50")
    request.addfinalizer(lambda: managers.meshctl(1, "address", "rm", "192.0.2.50"))
    files = [(page, whole_stack_file(block)) for page, text in PAGES.items() for block in blocks(text, "yaml") if "scrape_configs:" not in block]
    files += [(path, path.read_text(encoding="utf-8")) for path in Path(ROOT, "docs", "examples").glob("*.yml")]
    wrong = []
    for i, (page, text) in enumerate(files):
        (folder := tmp_path / str(i)).mkdir()
        text = text.replace("${TAG}", "1").replace("${HOST}", "shop.example.org")
        # A dry run builds nothing, so a service that has only `build` gets an image in its place.
        text = re.sub(r"^( +)build:\n(\1 .*\n)+", "", text, flags=re.M) if "dockerfile_inline" in text else text
        (folder / "stack.yml").write_text(re.sub(r"^(  [\w-]+:\n    )build: \S+\n(?!    image:)", r"\1image: mesh-demo:1\n", text, flags=re.M), encoding="utf-8")
        for name in re.findall(r"(?:file: |- (?=\S+:ro\b))\./([\w./-]+)", text):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(user)
        p = managers.meshctl(1, "stack", "deploy", "--dry-run", "--with-files", "--resolve-image", "never", "-c", folder / "stack.yml", "shop", rc=None)
        warnings = [line for line in p.stderr.splitlines() if not re.search("the nft driver cannot|because the VPN is off|^note: ", line)]
        if p.returncode or warnings or "Would create service" not in p.stdout:
            wrong.append(f"{page}:\n{text}{p.stdout}{p.stderr}")
    assert not wrong, "\n".join(wrong)
    assert len(files) > 20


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
    model = "".join(p.read_text(encoding="utf-8") for folder in ("control/model", "base/spec") for p in Path(ROOT, folder).rglob("*.[ch]"))
    names = dict(re.findall(r'#define (MD_LABEL_\w+|DOOR_\w+|FOLDER_\w+) ("[^"]*")', model))
    labels = [names.get(row, row).strip('"') for row in re.findall(r'^\t\{ ("mesh\.[a-z.]+"|MD_LABEL_\w+|FOLDER_\w+), on_\w+ \}', model, re.M)]
    labels += re.findall(r'#define MD_LABEL_HTTP_\w+ "([a-z.-]+[a-z])"', model)
    table = Path(ROOT, "base/spec/routes/options.c").read_text(encoding="utf-8")
    options = [names.get(row, row).strip('"') for row in re.findall(r'^\t\{ ("[a-z.]+[a-z]"|DOOR_\w+),', table, re.M)]
    assert not [key for key in options if not any(re.search(rf"`(mesh.http.)?{key}`", text) for text in PAGES.values())]
    reference = subprocess.run([f"{ROOT}/control/meshd/package/reference.sh", BUILD], check=True, capture_output=True, text=True).stdout
    assert len(labels) > 20 and set(re.findall(r"^  (mesh\.[a-z0-9.-]+)=", reference, re.M)) == {*labels, *(f"mesh.http.{key}" for key in options)}
    assert not [label for label in labels if not any(re.search(rf"`{re.escape(label)}[`=]", text) for text in PAGES.values())]
    for argv in [MESHD], [MESHCTL, "run"], [MESHCTL, "service", "create"], [MESHCTL, "lab", "up"]:
        assert helps(argv).strip() in reference, argv
