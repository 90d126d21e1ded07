#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs test rings, writes what each test has cost to BUILD/profile.txt, and prints `N passed, N failed, N skipped`.

Rings: unit golden sim bpf fuzz netns api; only if named: clients walk.
"""
import argparse
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True
ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, os.path.join(ROOT, "tests", "support"))
import ending  # noqa: E402
import schedule  # noqa: E402
from costs import Cost, CpuClock, profile  # noqa: E402

C_RINGS = ["bpf", "sim", "unit", "golden", "fuzz"]  # those with long programs start first
TIMELESS = ["sim", "golden"]  # no test of these has a deadline, so they can run beside the live rings
PY_RINGS = ["netns", "api"]
ON_REQUEST = ["clients", "walk"]  # the first needs programs that Debian does not have, and the second a quiet machine
ASAN = "malloc_context_size=6:quarantine_size_mb=64"  # cheaper than the defaults, which a program has when it is run by hand
CPUS = len(os.sched_getaffinity(0))
MEMORY_GB = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 30
OTHER_PARTS = """The rest of the tests:
  make check-rest   the other live tests, and daemons and simulators under the sanitizers; CI runs them too
  make check-walk   random stacks and steps on three nodes; CI runs that too
  make check-long   hours of long tests, fuzzing, other kernels and distributions"""


@dataclass
class Scope:
    env: dict[str, str]  # defaults
    runs: dict[str, list[list[str]]]  # the arguments of each run of a program; test_path takes the number of a mode
    seeds: dict[str, int] = field(default_factory=dict)  # of single simulators


SCOPES = {
    "quick": Scope({"MESH_SIM_SEEDS": "10", "MESH_SEEDS": "20"}, {"bpf/test_path": [["0"]], "bpf/test_handover": []}),
    "check": Scope({"MESH_FUZZ_PERCENT": "10", "MESH_SEEDS": "30"}, {"bpf/test_path": [["0"], ["1"], ["3"], ["7"]]},
                   {"test_cluster": 50, "test_core": 30, "test_managers": 30, "test_pools": 30}),
    "seeds": Scope({"MESH_SIM_SEEDS": "1000"}, {}, {"test_features": 5000}),
    "all": Scope({}, {}),
}


@dataclass
class Program:
    path: str
    env: dict[str, str] = field(default_factory=dict)
    args: list[str] = field(default_factory=list)


class Tally:
    def __init__(self) -> None:
        self.began = time.time()
        self.passed = 0
        self.failures: list[str] = []
        self.skips: list[str] = []
        self.costs: list[Cost] = []
        self.phases: list[str] = []
        self.lock = threading.Lock()
        self.live_ended = threading.Event()

    def add_passed(self, n: int) -> None:
        with self.lock:
            self.passed += n

    def add_totals(self, path: Path) -> None:
        """Adds the results of the earlier runs in the file, and writes the sum back."""
        if path.exists():
            passed, failures, skips = json.loads(path.read_text())
            self.passed += passed
            self.failures = failures + self.failures
            self.skips = skips + self.skips

        path.write_text(json.dumps([self.passed, self.failures, self.skips]))

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        def ticks() -> list[int]:
            with open("/proc/stat") as f:
                return [int(n) for n in f.readline().split()[1:9]]

        print(f"== {name}", flush=True)
        start, before = time.time(), ticks()
        yield
        spent = [b - a for a, b in zip(before, ticks())]
        nice, idle = (100 * n // max(sum(spent), 1) for n in (spent[1], spent[3] + spent[4]))
        self.phases.append(f"{time.time() - start:5.0f} s  {name} (processors: {idle} % idle, {nice} % at low priority)")


def workers_for(cpus: int, memory_gb: int) -> int:
    """A live test waits for half of its time, so a core serves two workers. Each gets a gigabyte for its labs.
    All namespaces share the kernel's table of neighbours, which limits their number."""
    return max(1, min(2 * cpus, memory_gb, 16))


def programs(a: argparse.Namespace, rings: list[str]) -> Iterator[Program]:
    """The first part runs each program from one build. The rest has the sanitized simulators."""
    scope = SCOPES[a.scope]
    for ring in rings:
        for source in sorted(glob.glob(os.path.join(ROOT, "tests", ring, "**", "test_*.c"), recursive=True)):
            name = f"{ring}/{Path(source).stem}"
            plain, sanitized = (os.path.abspath(os.path.join(a.build, top, name)) for top in ("tests", "san/tests"))
            if a.word not in source:
                continue
            if a.part != "rest":
                yield from (Program(sanitized if a.sanitized and ring != "sim" else plain, args=args) for args in scope.runs.get(name, [[]]))
            if a.part != "first" and ring == "sim" and a.sanitized:  # a seed takes many times as long there
                yield Program(sanitized, {"MESH_SIM_SEEDS": str(a.sanitized_seeds), "SEEDS": "1"})


def sanitizer_options(folder: str) -> dict[str, str]:
    """The environment in which each process writes its sanitizer's reports to a file in the folder."""
    log = f"log_path={folder}/report"
    return {"ASAN_OPTIONS": f"{log}:{ASAN}", "UBSAN_OPTIONS": f"{log}:print_stacktrace=1", "TSAN_OPTIONS": log}


def output_of(argv: list[str], env: dict[str, str], limit: float, live_ended: Callable[[], bool]) -> tuple[bytes, str]:
    """Returns a program's output and how it ended. The live rings can take all processors from it, so its time counts only after them."""
    with subprocess.Popen(argv, env=env, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as p:
        while True:
            counts = live_ended()
            try:
                return p.communicate(timeout=limit or None)[0], str(p.returncode)
            except subprocess.TimeoutExpired as e:
                if counts:
                    p.kill()
                    return e.stdout or b"", "timeout"


def run_c(a: argparse.Namespace, program: Program, tally: Tally) -> None:
    """Runs a cmocka program and counts the results in its TAP output. A crash, a timeout, and a sanitizer's report of any of its processes are failures."""
    name = " ".join([os.path.relpath(program.path, ROOT), *program.args])
    if not os.path.exists(program.path):
        tally.failures.append(f"{name}: was not built")
        return
    start, seeds = time.time(), SCOPES[a.scope].seeds.get(Path(program.path).name)
    with tempfile.TemporaryDirectory(prefix=ending.temporary_prefix()) as folder, contextlib.closing(CpuClock()) as cpu:
        env = {**sanitizer_options(folder), **SCOPES[a.scope].env, **({"MESH_SIM_SEEDS": str(seeds)} if seeds else {}),
               **os.environ, **program.env, "CMOCKA_MESSAGE_OUTPUT": "TAP"}
        out, end = output_of([program.path, *program.args], env, a.hung, tally.live_ended.is_set)
        tally.costs.append(Cost(name, start - tally.began, time.time() - start, cpu.seconds()))
        reports = [line for path in Path(folder).iterdir() for line in path.read_text(errors="replace").splitlines()[:40]]
    lines = out.decode(errors="replace").splitlines()
    results = [line for line in lines if re.match(r"(not )?ok \d+", line)]
    skips = [line for line in results if re.search("# *SKIP", line, re.I)]  # cmocka 1.1.5 says "not ok"
    failures = [line for line in results if line.startswith("not") and line not in skips]
    passed = len(results) - len(skips) - len(failures)
    if any(re.search("ERROR: |runtime error: ", line) for line in reports):
        failures.append("a sanitizer has reported an error")
    if end != "0" and not failures:
        failures.append(f"ended with {end}")
    tally.add_passed(passed)
    tally.skips.extend([f"{name}: {line}" for line in skips])
    tally.failures.extend([f"{name}: {line}" for line in failures])
    said = f"  {'FAIL' if failures else 'ok  '} {name}  {passed} passed, {len(failures)} failed, {len(skips)} skipped  {time.time() - start:.1f} s"
    print("\n      ".join([said, *(lines[-60:] + reports[:120] if failures else [])]) + "\n", end="", flush=True)


def run_c_rings(a: argparse.Namespace, rings: list[str], jobs: int, tally: Tally) -> None:
    if rings:
        with tally.phase(", ".join(rings)), ThreadPoolExecutor(jobs) as pool:
            list(pool.map(lambda program: run_c(a, program, tally), programs(a, rings)))


def count_report(report: str, tally: Tally) -> None:
    for case in ET.parse(report).iter("testcase"):
        file, name = f"tests/{case.get('classname', '').replace('.', '/')}.py", case.get("name")
        skip = case.find("skipped")
        if case.find("failure") is not None or case.find("error") is not None:
            tally.failures.append(f"{file}: {name}")
        elif skip is not None:
            tally.skips.append(f"{file}: {name}: {skip.get('message')}")
        else:
            tally.add_passed(1)
        noted = {p.attrib["name"]: p.attrib["value"] for p in case.iter("property")}
        if "cpu" in noted:
            tally.costs.append(Cost(f"{file}::{name}", float(noted["start"]) - tally.began, float(case.attrib["time"]), float(noted["cpu"]), noted["worker"]))


@contextlib.contextmanager
def failing_reports(folder: Path, tally: Tally) -> Iterator[dict[str, str]]:
    """Yields the options for sanitizers. Afterwards each of their reports is a failure, and stays in the folder until the next run."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True, exist_ok=True)
    yield sanitizer_options(str(folder))
    for path in sorted(p for p in folder.iterdir() if p.stat().st_size):  # a confined process opens its file at its start
        print(*path.read_text(errors="replace").splitlines()[:80], sep="\n", flush=True)
        tally.failures.append(f"{path}: a sanitizer has reported an error")


def all_of(*marks: str) -> str:
    return " and ".join(f"({expression})" for expression in marks if expression)


def run_pytest(a: argparse.Namespace, rings: list[str], tally: Tally, title: str = "") -> None:
    """Runs the rings in one pytest. Without a word several processes share its files, since most tests wait for most of their time."""
    paths = [os.path.join(ROOT, "tests", ring) for ring in rings]
    report = os.path.abspath(os.path.join(a.build, "report.xml"))
    cmd = ["/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short", f"--junitxml={report}",
           "-m", all_of(a.marks, schedule.PARTS.get(a.part, "")), f"--timeout={a.hung * float(os.environ.get('MESH_TEST_SLOW', '1'))}"]
    if a.word.endswith(".py"):
        folders = [*paths, *(folder for ring in paths for folder in glob.glob(f"{ring}/*/"))]
        paths = sorted({f for f in (os.path.join(d, a.word) for d in folders) if os.path.exists(f)})
    elif a.word:
        cmd += ["-k", a.word]
    else:
        cmd += ["-n", str(a.workers), "--dist", "loadfile"]
    if a.marks.startswith("sanitized") and not a.word:  # collecting the other files takes longer than some of these tests
        paths = [str(f) for d in paths for f in sorted(Path(d).rglob("test_*.py")) if "mark.sanitized" in f.read_text()]
    if not paths:
        return
    Path(report).unlink(missing_ok=True)
    with tally.phase(title or ", ".join(rings)), failing_reports(Path(a.build, "reports").resolve(), tally) as options:
        env = {**options, **os.environ, "MESH_BUILD": os.path.abspath(a.build), "PYTHONDONTWRITEBYTECODE": "1"}
        rc = subprocess.run(cmd + paths, cwd=ROOT, env=env).returncode
    if rc not in (0, 1, 5):  # 5: no test has the word
        tally.failures.append(f"{' '.join(rings)}: pytest ended with {rc}")
        return
    try:
        count_report(report, tally)
    except (OSError, ET.ParseError):
        tally.failures.append(f"{' '.join(rings)}: pytest ended with {rc} and left no report")


def run_sanitized_daemons(a: argparse.Namespace, rings: list[str], tally: Tally) -> None:
    """Runs the tests marked sanitized against BUILD/san/meshd. One process runs them all, so that they share their labs."""
    changed = {"build": os.path.join(a.build, "san"), "marks": f"sanitized and ({a.marks})" if a.marks else "sanitized", "part": None, "workers": 0}
    run_pytest(argparse.Namespace(**{**vars(a), **changed}), rings, tally, "sanitized daemons")


def run_in_background(a: argparse.Namespace, rings: list[str], tally: Tally) -> bool:
    """Uses the time in which the live tests wait. Returns whether the tests in C are built."""
    os.nice(19)  # on Linux, of this thread and what it starts
    if a.make:
        with tally.phase(f"make {a.make}"):
            # The jobs of the make that has started the tests are not available here; its variables are.
            env = dict(os.environ, MAKEFLAGS=re.sub(r" (-j|--jobserver)\S*", "", os.environ.get("MAKEFLAGS", "")))
            p = subprocess.run(["make", f"-j{CPUS}", f"B={a.build}", *a.make.split()], cwd=ROOT, env=env, stdout=subprocess.DEVNULL)
        if p.returncode:
            tally.failures.append(f"make {a.make}: ended with {p.returncode}")
            return False
    # The live tests of the rest take long, so fewer jobs end in time, and fill more of their waits.
    run_c_rings(a, rings, max(CPUS // 2, 1) if a.part == "rest" else CPUS, tally)
    return True


def arguments() -> argparse.Namespace:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--build", default="build")
    ap.add_argument("-k", dest="word", default="", help="part of a C test's path; for netns and api what pytest's -k takes, or a file (test_mesh.py)")
    ap.add_argument("-m", dest="marks", default="", help="what pytest's -m takes: 'not long'")
    ap.add_argument("--part", choices=schedule.PARTS, help="first: the tests in C, and the live ones in tests/schedule.txt; rest: the others of CI")
    ap.add_argument("--totals", type=Path, metavar="FILE", help="the last line also counts the earlier runs with this file")
    ap.add_argument("--workers", type=int, default=workers_for(CPUS, MEMORY_GB), help="files of the live rings that run at a time (by the cores: %(default)s)")
    ap.add_argument("--jobs", type=int, default=CPUS + 2, help="tests in C that run at a time (%(default)s)")
    ap.add_argument("--hung", type=int, default=900, metavar="SECONDS", help="a test that takes longer has failed; 0: no limit (%(default)s)")
    ap.add_argument("--scope", choices=SCOPES, default="all", help="how much of the tests in C (%(default)s)")
    ap.add_argument("--sanitized", action="store_true", help="take the tests in C from BUILD/san; the simulators, and live tests marked sanitized, run from both builds")
    ap.add_argument("--sanitized-seeds", type=int, default=2, metavar="N", help="seeds of each sanitized simulator (%(default)s)")
    ap.add_argument("--make", metavar="TARGETS", help="builds the tests in C, beside the live rings")
    ap.add_argument("--since", type=int, metavar="TIME", help="when the build began, as `date +%%s` prints it")
    ap.add_argument("rings", nargs="*", default=C_RINGS + PY_RINGS)
    a = ap.parse_intermixed_args()
    for ring in set(a.rings) - {*C_RINGS, *PY_RINGS, *ON_REQUEST}:
        sys.exit(f"tests/run.py: no ring named '{ring}'")
    if a.part == "rest":
        a.rings = [ring for ring in a.rings if ring not in ("unit", "golden", "fuzz")]
    return a


def profile_name(a: argparse.Namespace) -> str:
    """Each part of CI keeps its own."""
    if a.rings == ["walk"]:
        return "profile-walk.txt"
    return "profile-rest.txt" if a.part == "rest" else "profile.txt"


def main() -> int:
    a, tally = arguments(), Tally()
    ending.on_sigterm(a.build)
    if a.since:
        tally.phases.append(f"{tally.began - a.since:5.0f} s  build, includes")
    live = [ring for ring in a.rings if ring not in C_RINGS]
    beside = [ring for ring in TIMELESS if ring in a.rings and live]
    with ThreadPoolExecutor(1) as background:
        built = background.submit(run_in_background, a, beside, tally)
        try:
            run_pytest(a, live, tally)
        finally:
            tally.live_ended.set()
    if built.result():
        if a.sanitized and a.part != "first":
            run_sanitized_daemons(a, live, tally)
        run_c_rings(a, [ring for ring in C_RINGS if ring in a.rings and ring not in beside], a.jobs, tally)
    path = Path(a.build, profile_name(a))
    path.write_text("\n".join([*tally.phases, "", profile(tally.costs)]))
    if a.totals:
        tally.add_totals(a.totals)
    print(*(f"skipped: {line}" for line in tally.skips), *(f"failed: {line}" for line in tally.failures), *tally.phases,
          f"{time.time() - (a.since or tally.began):5.0f} s  in all; each test is in {path}", *([OTHER_PARTS] if a.part == "first" else []),
          f"{tally.passed} passed, {len(tally.failures)} failed, {len(tally.skips)} skipped", sep="\n")
    return 1 if tally.failures else 0


if __name__ == "__main__":
    sys.exit(main())
