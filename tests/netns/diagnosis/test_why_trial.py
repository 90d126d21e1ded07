# SPDX-License-Identifier: GPL-2.0-or-later
"""`meshctl why` on the machine's nginx, PostgreSQL, Redis, gunicorn and node. All situations exist at once on one node, and a visitor calls their ports."""
import glob
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Iterator

import pytest
from meshlab import IMAGE, wait_for
from why_situations import BROKEN, CALLED, FILES, HEALTHY, STACK, Broken

SEARCH = ":".join(["/bin", *glob.glob("/usr/lib/postgresql/*/bin"), "/usr/bin", "/usr/sbin"])
LINES = {**{s.name: s.line for s in BROKEN}, **HEALTHY, **CALLED}
PORTS = {name: 8200 + i for i, name in enumerate(LINES) if "PORT" in LINES[name]}
VISITOR = """
import contextlib, sys, time, urllib.request
while True:
    for url in sys.argv[1:]:
        with contextlib.suppress(Exception):
            urllib.request.urlopen(url, timeout=0.3).read()
    time.sleep(3)
"""


@pytest.fixture
def folder() -> Iterator[Path]:
    for program in "nginx", "initdb", "redis-server", "gunicorn", "node":
        if not shutil.which(program, path=SEARCH):
            pytest.skip(f"probed for {program}: tests/deps.sh long installs it")
    with tempfile.TemporaryDirectory() as name:
        top = Path(name)
        shutil.chown(top, "nobody")
        (top / "app").mkdir()
        for file, text in FILES.items():
            (top / "app" / file).write_bytes(text.encode())
            (top / "app" / file).chmod(0o755)
        subprocess.run("echo right >password && initdb -N -A md5 --pwfile password db && echo host all all all md5 >>db/pg_hba.conf && "
                       "cp -a db local && cp -a db open && chmod 777 open", shell=True, cwd=top, user="nobody", env={"PATH": SEARCH}, check=True, stdout=subprocess.DEVNULL)
        yield top


def start(lab: Any, folder: Path) -> None:
    mounts = {f"{folder}/app": "/app", **{p: p for p in ("/usr", "/lib", "/lib64") if os.path.exists(p)}}
    image = " ".join([*(f"--mount type=bind,src={a},dst={b},readonly" for a, b in mounts.items()), f"-w /app -e PATH={SEARCH}", IMAGE])

    def create(name: str) -> None:
        line = LINES[name].replace("PORT", str(PORTS.get(name))).replace("DIR", str(folder)).replace("IMG", image)
        lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--restart-delay", "1h", "--stop-grace-period", "0s", "--name", name, *shlex.split(line))

    for network in "front", "back":
        lab.meshctl(1, "network", "create", "-d", "overlay", network)
    for name in CALLED:
        create(name)
    for name in "db", "cache", "locked":
        wait_for(lambda: "eady to accept" in str(lab.meshctl(1, "service", "logs", name)), 40, name, every=1)
        lab.wait_serving(name)
    for name, line in LINES.items():
        if line and name not in CALLED:
            create(name)
    stack = STACK.replace("IMAGE", IMAGE).replace("SEARCH", SEARCH).replace("MOUNTS", json.dumps([f"{a}:{b}:ro" for a, b in mounts.items()]))
    lab.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "site", stdin=stack)


def alarms(lab: Any, name: str) -> str:
    findings = lab.get(1, f"/_mesh/why?connect=1&name={name}")["Findings"]
    return "\n".join(line for f in findings if f["Severity"] != "info" for line in [f["Text"], *f["Evidence"], f["Mend"], *f["Commands"]] if line)


def is_right(s: Broken, said: str) -> bool:
    return all(re.search(part, said) for part in s.right) and not re.search(s.wrong, said)


@pytest.mark.long
def test_why_on_real_programs(folder: Path, fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    start(lab, folder)
    urls = {name: f"http://{lab.at(1)}:{port}/" for name, port in PORTS.items()}
    lab.spawn(0, sys.executable, "-c", VISITOR, *urls.values(), urls["static"] + "favicon.ico")
    left = list(BROKEN)

    def all_right() -> bool:
        left[:] = [s for s in left if not is_right(s, alarms(lab, s.name))]
        assert not left, [s.name for s in left]
        return True

    try:
        for name in HEALTHY.keys() & urls.keys():
            wait_for(lambda: lab.curl(urls[name]), 90, name, every=1)
        lab.curl(urls["one-bug"] + "bug")
        wait_for(all_right, 30, "the right answers", every=5)
        assert not {name: said for name in HEALTHY if (said := alarms(lab, name))}
    finally:
        for name in LINES:
            print(lab.meshctl(1, "why", name, rc=None).stdout)
