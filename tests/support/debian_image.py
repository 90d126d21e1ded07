# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes an image of the Debian packages that this machine has, because a test reaches no registry.

    archive = debian_image.make(tmp_path, "redis:7", ["redis-server"], {"WorkingDir": "/data"})
    node.meshctl("load", "-i", str(archive))

The image has these packages, what they depend on, a shell and the usual tools. Of the work of the packages' scripts, it has only the
system's users and the alternatives. Its apt-get does nothing, so it can stand in for the base of a Dockerfile that installs the same packages."""
import hashlib
import io
import json
import os
import re
import tarfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from meshlab import run

BASE = ["bash", "coreutils", "dash", "findutils", "grep", "hostname", "libc-bin", "mawk", "sed"]
# These serve only the installation, or PostgreSQL's compiler of queries. They would triple the size.
UNUSED_PACKAGES = re.compile(r"adduser|debconf|dpkg|init-system-helpers|libllvm.*|locales.*|logrotate|perl|ssl-cert|systemd.*|ucf")
UNUSED_FILES = re.compile(r"/usr/share/(doc|info|lintian|locale|man)/|/(bitcode|gconv)/|/llvmjit")
FOLDERS = {"etc": 0o755, "root": 0o700, "run": 0o755, "tmp": 0o1777, "var": 0o755, "var/tmp": 0o1777}
CREATED = "2025-01-01T00:00:00Z"


def installed() -> dict[str, str]:
    """Returns the dependencies of each installed package."""
    lines = run("dpkg-query", "-W", "-f", "${db:Status-Status}\t${Package}\t${Pre-Depends},${Depends}\n").stdout.splitlines()
    return {name: needs for status, name, needs in (line.split("\t") for line in lines) if status == "installed"}


def missing(packages: Iterable[str]) -> list[str]:
    return sorted(set(packages) - installed().keys())


def with_dependencies(packages: Iterable[str]) -> set[str]:
    known, todo = installed(), list(packages)
    found: set[str] = set()
    while todo:
        package = todo.pop()
        if package in found or UNUSED_PACKAGES.fullmatch(package):
            continue
        found.add(package)
        for need in known[package].split(","):
            choices = re.findall(r"(?:^|\|) *([^ :]+)", need)
            todo += [name for name in choices if name in known][:1]
    return found


def files(packages: Iterable[str]) -> list[Path]:
    architecture = run("dpkg", "--print-architecture").stdout.strip()
    names = [f"{name}:{architecture}" if os.path.exists(f"/var/lib/dpkg/info/{name}:{architecture}.list") else name for name in packages]
    listed = [Path(line) for line in run("dpkg", "-L", *names).stdout.splitlines() if line.startswith("/") and not UNUSED_FILES.search(line)]
    found = {path.parent.resolve() / path.name for path in listed if os.path.lexists(path)}

    # ldconfig points a library's link at the newest version, which may belong to no package.
    found.update([path.resolve() for path in found if ".so." in path.name and path.is_file()])

    # Without its compiled files, a Python program needs seconds to start.
    for folder in {path.parent for path in found if path.suffix == ".py"}:
        found.update(folder.glob("__pycache__/*"))
    for folder in Path("/"), Path("/usr/bin"), Path("/etc/alternatives"):
        found.update([link for link in folder.iterdir() if link.is_symlink() and link.resolve() in found])

    found.update([parent for path in found for parent in path.parents])
    return sorted(found - {Path("/")})


def system_accounts(path: str) -> str:
    return "".join(line for line in Path(path).read_text().splitlines(True) if not 1000 <= int(line.split(":")[2]) < 65534)


def add_text(tar: tarfile.TarFile, name: str, text: str) -> None:
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode = len(text.encode()), 0o755 if text.startswith("#!") else 0o644
    tar.addfile(entry, io.BytesIO(text.encode()))


def write_layer(layer: Path, packages: Iterable[str], texts: Mapping[str, str]) -> None:
    with tarfile.open(layer, "w", format=tarfile.GNU_FORMAT) as tar:
        for name, mode in FOLDERS.items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = tarfile.DIRTYPE, mode
            tar.addfile(entry)
        for path in files(with_dependencies(packages)):
            if str(path.relative_to("/")) not in {*FOLDERS, *texts}:
                tar.add(path, recursive=False)
        for name, text in texts.items():
            add_text(tar, name, text)


def make(folder: Path, name: str, packages: Iterable[str], config: Mapping[str, object] | None = None, texts: Mapping[str, str] | None = None) -> Path:
    """Returns an archive for `meshctl load`. config has keys such as Cmd and User. texts has further files, by their paths without the first slash."""
    layer, archive = folder / "layer.tar", folder / (re.sub(r"\W", "-", name) + ".tar")
    write_layer(layer, [*BASE, *packages], {
        "etc/passwd": system_accounts("/etc/passwd"), "etc/group": system_accounts("/etc/group"), "etc/nsswitch.conf": "hosts: files dns\n",
        "etc/host.conf": "multi on\n", "usr/bin/apt-get": "#!/bin/sh\n", **(texts or {})})
    with layer.open("rb") as f:
        digest = hashlib.file_digest(f, "sha256").hexdigest()

    with tarfile.open(archive, "w") as tar:
        add_text(tar, "manifest.json", json.dumps([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]))
        add_text(tar, "config.json", json.dumps({
            "architecture": run("dpkg", "--print-architecture").stdout.strip(), "os": "linux", "created": CREATED, "history": [{"created": CREATED}],
            "config": {"Env": ["PATH=/usr/sbin:/usr/bin"], **(config or {})}, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
        tar.add(layer, "layer.tar")
    layer.unlink()
    return archive
