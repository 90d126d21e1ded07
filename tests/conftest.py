# SPDX-License-Identifier: GPL-2.0-or-later
"""Labs for the live rings: real daemons in network namespaces, used with meshctl and the docker client.

    lab         a lab of three nodes with demo images, which tests share; each test leaves it empty.
                A test marked each_plane runs in three such labs: all nodes with the ebpf driver, all with nft, mixed
    door        the front door of the mixed lab (n2 has the nft driver), which is door.lab: support/door.py
    managers    a lab of three managers (n1 has the ebpf driver), also shared
    alone       two nodes without a cluster, with demo images, also shared
    fresh_lab   creates a lab for a single test that breaks things:  l = fresh_lab(nodes=2)
                In a test marked any_plane the test's name chooses the driver: support/matrix.py
    network     an empty network, for machines, links and daemons of the test's own: support/machines.py
    deb         the file of the Debian package
    cli         "docker" and "meshctl": cli(lab, node, *args), for commands that both have

A shared lab that no test has used for a while is removed, and made again when one needs it.
Labs are named t<pid>[x]; the next run removes those of a killed one. Methods of a lab: support/meshlab.py.
"""
import collections
import contextlib
import fcntl
import glob
import os
import shutil
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from typing import Any

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "support"))
sys.path += sorted(glob.glob(os.path.join(os.path.dirname(os.path.abspath(__file__)), "netns/*/")))  # tests import from other subjects
import machines  # noqa: E402
import matrix  # noqa: E402
import schedule  # noqa: E402
from costs import CpuClock  # noqa: E402
from door import Door  # noqa: E402
from meshlab import BUILD, IMAGES, MESHCTL, MESHD, PATIENCE, ROOT, SLOW, Lab, Site  # noqa: E402

os.environ["MESHD_PUBLIC_ACME"] = "off"  # also for daemons that no lab starts
os.environ.setdefault("GOMAXPROCS", "1")  # the docker client starts with less CPU time

# A run in the background or under nohup ignores these, and so would the programs that tests interrupt. A handler is not inherited.
for ignored in signal.SIGINT, signal.SIGQUIT, signal.SIGHUP:
    if signal.getsignal(ignored) == signal.SIG_IGN:
        signal.signal(ignored, lambda *_: None)


def pytest_configure(config):
    """Installs a docker client if there is none, before tests look for it."""
    if not shutil.which("docker"):
        p = subprocess.run([os.path.join(ROOT, "tests", "docker-cli.sh"), BUILD], capture_output=True, text=True)
        if p.returncode == 0:
            os.environ["PATH"] = os.path.dirname(p.stdout.strip()) + ":" + os.environ["PATH"]


CPU = pytest.StashKey()


def probe():
    if os.geteuid() != 0:
        pytest.skip("probed for root: not root")
    for path in (MESHCTL, MESHD, IMAGES):
        if not os.path.exists(path):
            pytest.fail(f"{path} was not built: make all images")


@pytest.fixture(scope="session")
def machine():
    """The conditions for live tests: root, the programs, no old labs."""
    probe()
    machines.sweep_dead()
    yield
    for site in list(Site.opened):
        site.down()


@pytest.fixture(scope="session")
def deb(machine):
    """The Debian package of this build, hardly compressed. test_package.py runs lintian on it."""
    if os.path.basename(BUILD) != "build":
        pytest.skip("packages are made of the ordinary build")
    # It is made once for all workers of a run: a second time would delete the files that the first worker uses.
    this_run = os.environ.get("PYTEST_XDIST_TESTRUNUID", uuid.uuid4().hex)
    with open(f"{BUILD}/deb.run", "a+") as made_for:
        fcntl.flock(made_for, fcntl.LOCK_EX)
        made_for.seek(0)
        if made_for.read() != this_run:
            p = subprocess.run(["make", "-s", "run-deb", "DPKG_DEB_COMPRESSOR_LEVEL=0"], cwd=ROOT,
                               env={k: v for k, v in os.environ.items() if not k.startswith("MAKE")},
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            assert p.returncode == 0, p.stdout[-6000:]
            made_for.truncate(0)
            made_for.write(this_run)
    return glob.glob(f"{BUILD}/meshd_*.deb")[0]


PLANES = {"ebpf": (None, ["ebpf"] * 3), "nft": ("nft", ["nft"] * 3), "mixed": ("n2=nft", ["ebpf", "nft", "ebpf"])}
each_plane = pytest.mark.parametrize("lab", list(PLANES), indirect=True)


class SharedLabs:
    IDLE = 120  # by then a lab's idle daemons have cost as much CPU time as a new lab does

    def __init__(self) -> None:
        self.labs: dict[str, Lab] = {}
        self.used: dict[str, float] = {}

    @contextlib.contextmanager
    def use(self, suffix: str, **kw: Any) -> Iterator[Lab]:
        if suffix not in self.labs:
            self.labs[suffix] = Lab(suffix, **kw)
        try:
            yield self.labs[suffix]
        finally:
            self.used[suffix] = time.monotonic()

    def remove_idle(self) -> None:
        for suffix in [s for s in self.labs if time.monotonic() > self.used[s] + self.IDLE * SLOW]:
            self.labs.pop(suffix).down()


SHARED = SharedLabs()


@pytest.fixture(autouse=True)
def no_idle_labs() -> Iterator[None]:
    yield
    SHARED.remove_idle()


@pytest.fixture
def plane_labs(machine):
    """`with plane_labs(plane) as lab` lends the shared lab of that plane, and empties it afterwards."""
    @contextlib.contextmanager
    def use(plane: str) -> Iterator[Lab]:
        asked, drivers = PLANES[plane]
        with SHARED.use("" if plane == "ebpf" else plane[0] + "x", plane=asked) as made:
            made.drivers = drivers
            yield made
            made.clean()

    return use


@pytest.fixture
def lab(plane_labs, request):
    """lab.drivers has the drivers of n1, n2, n3. lab.cannot() tells what a node's driver does not support."""
    with plane_labs(getattr(request, "param", "ebpf")) as made:
        yield made


@pytest.fixture
def door(plane_labs):
    with plane_labs("mixed") as mixed:
        yield (made := Door(mixed))
    made.wait_closed()


@pytest.fixture
def managers(machine):
    with SHARED.use("m", managers=3, plane="nft,n1=auto") as made:
        yield made
        made.clean()


@pytest.fixture
def alone(machine):
    """Two nodes without a cluster. They are reset after each test."""
    with SHARED.use("y", nodes=2, init=False) as made:
        yield made
        for k in made.nodes:
            made.raw(k, "POST", "/swarm/leave?force=1", timeout=60 * SLOW * PATIENCE)
            if ids := [c["Id"] for c in made.get(k, "/containers/json?all=1")]:
                made.meshctl(k, "rm", "-f", *ids)
            assert made.raw(k, "POST", "/networks/prune")[0] == 200


@pytest.fixture
def fresh_lab(machine, request):
    made = []

    def make(**kw):
        if request.node.get_closest_marker("any_plane"):
            kw.setdefault("plane", matrix.any_plane(request.node.name, kw.get("nodes", 3)))
        l = Lab("abcdefgh"[len(made)], **kw)
        made.append(l)
        return l

    yield make
    for l in made:
        l.down()


@pytest.fixture
def network(machine):
    with machines.Network() as made:
        yield made


@pytest.fixture(params=["docker", "meshctl"])
def cli(request):
    """The command under test with both clients: cli(lab, node, *args)."""
    if request.param == "docker" and not shutil.which("docker"):
        pytest.skip("probed for the docker client: none, and tests/docker-cli.sh got none")

    def call(l, k, *args, **kw):
        return getattr(l, request.param)(k, *args, **kw)

    call.name = request.param
    return call


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_setup(item):
    item.mesh_log_marks = {site: site.log_marks() for site in Site.opened}
    item.mesh_began = time.time(), item.session.stash[CPU].seconds()
    yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item):
    """Notes the test's cost in the report, from which run.py makes the profile."""
    yield
    start, cpu = item.mesh_began
    item.user_properties += [("start", start), ("cpu", item.session.stash[CPU].seconds() - cpu), ("worker", os.environ.get("PYTEST_XDIST_WORKER", "-"))]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    item.mesh_reports = getattr(item, "mesh_reports", []) + [report]
    if report.failed:
        for site in Site.opened:
            report.sections.append((f"daemon logs of {site.name}", site.logs(getattr(item, "mesh_log_marks", {}).get(site, {}))))
            if isinstance(site, Lab):
                report.sections.append((f"tasks of {site.name}", site.task_lines()))
    if report.when == "teardown" and "MESH_TEST_RECORD" in os.environ:
        record(item)


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report(collector):
    """One worker compiles a file of tests, and the others load the result. Compiling all files takes seconds."""
    if not isinstance(collector, pytest.Module):
        yield
        return
    with open(collector.path) as source, pytest.MonkeyPatch.context() as patch:
        fcntl.flock(source, fcntl.LOCK_EX)
        patch.setattr(sys, "pycache_prefix", os.path.join(BUILD, "pycache"))
        patch.setattr(sys, "dont_write_bytecode", False)
        yield


def order_files(items):
    """Files with only labs of their own come first: they are long, and no shared lab idles beside them yet. Those without daemons are
    short, and fill the end."""
    fixtures = collections.defaultdict(set)
    for item in items:
        fixtures[item.path].update(item.fixturenames)
    items.sort(key=lambda item: (not item.get_closest_marker("early"), item.path.parent.name == "api" and "machine" not in fixtures[item.path],
                                 "plane_labs" in fixtures[item.path], item.path.parent.name == "api"))


def mark_redundant(items):
    tests = collections.defaultdict(list)
    for item in items:
        if hasattr(item, "callspec") and not item.get_closest_marker("every_cell"):
            tests[item.function].append(item)
    for test, its in tests.items():
        cells = [item.callspec.params for item in its]
        for item in its:
            if matrix.is_redundant(test.__name__, item.callspec.params, cells):
                item.add_marker("long")


def mark_scheduled(items: list[pytest.Item]) -> None:
    scheduled = schedule.read()
    for item in items:
        if schedule.name_of(item.nodeid) in scheduled:
            item.add_marker("scheduled")


@pytest.hookimpl(tryfirst=True)  # before -m selects by the marks
def pytest_collection_modifyitems(config, items):
    mark_redundant(items)
    mark_scheduled(items)
    order_files(items)
    leave_out_done(config, items)


# For long runs that may be interrupted. MESH_TEST_RECORD names a file that gets a line "outcome seconds id" after each
# test; failure texts go to the same name with .failures. MESH_TEST_DONE names such a file: its tests are left out,
# except failed ones.
def leave_out_done(config, items):
    if not os.path.exists(os.environ.get("MESH_TEST_DONE", "")):
        return
    with open(os.environ["MESH_TEST_DONE"]) as f:
        outcomes = {line.split(" ", 2)[2].strip(): line.split(" ", 1)[0] for line in f if line.count(" ") >= 2}
    done = [i for i in items if outcomes.get(i.nodeid, "failed") != "failed"]
    config.hook.pytest_deselected(items=done)
    items[:] = [i for i in items if i not in done]


def record(item):
    worst = max(item.mesh_reports, key=lambda r: ["passed", "skipped", "failed"].index(r.outcome))
    with open(os.environ["MESH_TEST_RECORD"], "a") as f:
        print(worst.outcome, round(sum(r.duration for r in item.mesh_reports)), item.nodeid, file=f)
    for r in item.mesh_reports:
        if r.failed:
            with open(os.environ["MESH_TEST_RECORD"] + ".failures", "a") as f:
                print(f"== {item.nodeid}, {r.when}", r.longreprtext, *[f"{name}:\n{text}" for name, text in r.sections], sep="\n", file=f)


def interrupt(*_: object) -> None:
    """pytest takes any other exception for the failure of one test, and goes on. A second signal must not stop the clean-up."""
    signal.signal(signal.SIGTERM, lambda *_: None)
    raise KeyboardInterrupt


def pytest_sessionstart(session):
    signal.signal(signal.SIGTERM, interrupt)
    session.stash[CPU] = CpuClock()
