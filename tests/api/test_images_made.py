# SPDX-License-Identifier: GPL-2.0-or-later
"""docker commit, history, save, load, import, push and build, with docker's own client."""
import io
import json
import re
import subprocess
import tarfile

import pytest

from meshlab import IMAGE, wait_for

import test_registry

registry = test_registry.registry


@pytest.fixture
def made(lab):
    yield
    lab.docker(1, "rm", "-f", "work", rc=None)
    names = lab.docker(1, "images", "--format", "{{.Repository}}:{{.Tag}}", "--filter", "reference=made*").stdout.split()
    if names:
        lab.docker(1, "rmi", "-f", *names)


def pipe(lab, *args, data):
    r = subprocess.run(["docker", *args], env=lab._env(1), input=data, capture_output=True)
    assert r.returncode == 0, r.stderr
    return r.stdout


def test_commit_keeps_what_a_container_changed(lab, made):
    lab.docker(1, "run", "--name", "work", "-e", "OWN=1", "-v", "/etc/os-release:/in/mounted:ro", IMAGE, "sh", "-c", "echo new >/etc/new; rm /etc/group; mkdir /data; echo d >/data/d")
    one = lab.docker(1, "commit", "-m", "a note", "-a", "me", "-c", "CMD cat /etc/new", "-c", 'ENV A="b c"', "work", "made:1").stdout.strip()
    assert one.startswith("sha256:") and lab.docker(1, "run", "--rm", "made:1").stdout == "new\n"
    assert lab.docker(1, "run", "--rm", "made:1", "sh", "-c", "echo $OWN $A; ls /etc/group 2>&1; cat /data/d").stdout.splitlines() == [
        "1 b c", "ls: /etc/group: No such file or directory", "d"]
    assert lab.docker(1, "run", "--rm", "made:1", "ls", "-A", "/in").stdout == ""  # what was mounted there has left no empty file
    config = json.loads(lab.docker(1, "image", "inspect", "made:1").stdout)[0]
    assert config["Parent"] == json.loads(lab.docker(1, "image", "inspect", IMAGE).stdout)[0]["Id"]
    assert len(config["RootFS"]["Layers"]) == 2 and config["Config"]["Cmd"] == ["/bin/sh", "-c", "cat /etc/new"]
    steps = lab.docker(1, "history", "--format", "{{.Comment}}", "made:1").stdout.splitlines()
    assert steps[0] == "a note" and len(steps) >= 2
    assert "not a valid change" in lab.docker(1, "commit", "-c", "RUN ls", "work", "made:2", rc=1).stderr


@pytest.mark.sanitized
def test_save_gives_what_load_takes(lab, made, tmp_path):
    lab.docker(1, "tag", IMAGE, "made:copy")
    archive = pipe(lab, "save", "made:copy", data=b"")
    names = tarfile.open(fileobj=io.BytesIO(archive)).getnames()
    assert "manifest.json" in names
    before = lab.docker(1, "image", "inspect", "-f", "{{.Id}}", "made:copy").stdout
    lab.docker(1, "rmi", "made:copy")
    assert b"Loaded image: made:copy" in pipe(lab, "load", data=archive)
    assert lab.docker(1, "image", "inspect", "-f", "{{.Id}}", "made:copy").stdout == before
    assert "No such image" in lab.docker(1, "save", "-o", str(tmp_path / "x"), "nosuch", rc=1).stderr


def test_import_makes_an_image_of_files(lab, made):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz") as t:
        info = tarfile.TarInfo("hello")
        info.size = 3
        t.addfile(info, io.BytesIO(b"hi\n"))
    name = pipe(lab, "import", "-c", "ENTRYPOINT [\"/x\"]", "-m", "files", "-", "made:files", data=out.getvalue()).decode().strip()
    assert name.startswith("sha256:")
    c = json.loads(lab.docker(1, "image", "inspect", "made:files").stdout)[0]
    assert c["Config"]["Entrypoint"] == ["/x"] and c["Size"] == 3
    pipe(lab, "import", "--platform", "linux/s390x", "-", "made:empty", data=b"")
    c = json.loads(lab.docker(1, "image", "inspect", "made:empty").stdout)[0]
    assert (c["Architecture"], c["Size"]) == ("s390x", 0)
    assert "operating system is not supported" in lab.docker(1, "import", "--platform", "macos/arm64", "/dev/null", rc=1).stderr
    assert "not supported" in lab.docker(1, "import", "http://127.0.0.1/x.tar", rc=1).stderr


def test_push_and_pull_move_what_is_missing(lab, made, registry, tmp_path):
    name = "127.0.0.1:5000/made/app:1"
    lab.docker(1, "run", "--name", "work", IMAGE, "sh", "-c", "echo more >/etc/more")
    lab.docker(1, "commit", "work", name)
    digest = re.search("^1: digest: (sha256:[0-9a-f]{64}) size", lab.docker(1, "push", name).stdout, re.M)[1]
    assert lab.docker(1, "inspect", "-f", "{{index .RepoDigests 0}}", name).stdout == f"{name[:-2]}@{digest}\n"
    lab.docker(1, "tag", name, name[:-1] + "2")
    said = lab.docker(1, "push", "--all-tags", name[:-2]).stdout
    assert said.startswith(f"The push refers to repository [{name[:-2]}]\n") and said.count("repository") == 1, said
    assert re.search("^[0-9a-f]{12}: Preparing\n(.*\n)*[0-9a-f]{12}: Pushed\n", said, re.M), said
    assert re.findall("^(.): digest: sha256:[0-9a-f]{64} size: [1-9][0-9]+$", said, re.M) == ["1", "2"], said
    lab.docker(1, "rmi", name[:-1] + "2")
    said = lab.docker(2, "pull", name).stdout.splitlines()
    assert said[0] == "1: Pulling from made/app" and re.fullmatch("Digest: sha256:[0-9a-f]{64}", said[-3]), said
    assert lab.docker(2, "run", "--rm", name, "cat", "/etc/more", rc=None).stdout == "more\n"
    lab.docker(1, "rm", "work")
    for k in (1, 2):
        lab.docker(k, "rmi", "-f", name)
    assert "does not exist locally" in lab.docker(1, "push", "127.0.0.1:5000/made/none:1", rc=1).stderr
    wait_for(lambda: name not in lab.docker(1, "images").stdout, 10, "it to be gone")
    if lab.node_exec(1, "which", "buildah", rc=None).returncode == 0:  # a build pulls what it begins with, with the client's credentials
        dockerfile = f"ARG TAG\nFROM {name[:-1]}$TAG AS base\nFROM base\nENV A=1\n".encode()
        said = pipe(lab, "build", "-t", "made:built", "--build-arg", "TAG=1", "-", data=dockerfile)
        assert b"1: Pulling from made/app" in said and b"Successfully tagged made:built" in said, said
        lab.docker(1, "rmi", "-f", name)
        stack = f"services: {{a: {{image: 'made:stack', build: {{context: '{tmp_path}', dockerfile_inline: 'FROM {name}'}}, deploy: {{replicas: 0}}}}}}"
        assert "1: Pulling from made/app" in lab.meshctl(1, "stack", "deploy", "--build", "-c", "-", "b", stdin=stack).stdout
        lab.meshctl(1, "stack", "rm", "b")
        lab.docker(1, "rmi", "-f", name, "localhost/b/made:stack")


def test_build_from_a_dockerfile(lab, made, tmp_path):
    if lab.node_exec(1, "which", "buildah", rc=None).returncode:
        pytest.skip("probed for buildah: not installed")
    (tmp_path / "note").write_text("from the context\n")
    (tmp_path / "Dockerfile").write_text(f"""ARG BASE={IMAGE}
FROM {IMAGE} AS first
RUN echo built >/made && rm /etc/group
FROM {IMAGE}
ARG WORD=none
COPY --from=first /made /made
COPY note /note
RUN echo $WORD >/word
ENV A=1
HEALTHCHECK CMD true
CMD ["cat", "/made", "/note", "/word"]
""")
    build = lambda *args, rc=0: lab.docker(1, "build", "-t", "made:built", "--build-arg", "WORD=given", *args, str(tmp_path), rc=rc, timeout=180)
    said = build().stdout
    assert "Successfully tagged made:built" in said and "Step 1/" in said
    assert lab.docker(1, "run", "--rm", "made:built").stdout == "built\nfrom the context\ngiven\n"
    config = json.loads(lab.docker(1, "image", "inspect", "made:built").stdout)[0]["Config"]
    assert "A=1" in config["Env"] and config["Healthcheck"]["Test"] == ["CMD-SHELL", "true"]
    # A second build takes all steps from the cache and gives the same image.
    first = lab.docker(1, "image", "inspect", "-f", "{{.Id}}", "made:built").stdout.strip()
    assert build("-q").stdout.strip() == first
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN exit 127\n")
    assert "The command '/bin/sh -c exit 127' returned a non-zero code: 127" in build(rc=1).stderr


def test_a_dockerfile_lies_in_its_context(lab, made, tmp_path):
    """Not by "..", and not by a link."""
    with tarfile.open(tmp_path / "x.tar", "w") as t:
        link = tarfile.TarInfo("Dockerfile")
        link.type, link.linkname = tarfile.SYMTYPE, "/etc/passwd"
        t.addfile(link)
    sock = lab._env(1)["DOCKER_HOST"].removeprefix("unix://")
    for name in "Dockerfile", "../" * 12 + "etc/passwd":
        said = subprocess.run(["curl", "-s", "--unix-socket", sock, "-H", "Content-Type: application/x-tar", "--data-binary", f"@{tmp_path}/x.tar",
                               f"http://d/build?dockerfile={name}"], capture_output=True, text=True, check=True).stdout
        assert "forbidden path outside the build context" in said, said


def test_build_as_the_engine_does(lab, made, tmp_path):
    """RUN steps can ping, and are in the network of the machine, of a container, or in none; the context is without ignored files."""
    if lab.node_exec(1, "which", "buildah", rc=None).returncode:
        pytest.skip("probed for buildah: not installed")
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN ping -c 1 127.0.0.1 && grep -o '[a-z0-9]*:' /proc/net/dev | sort >/links\nCOPY . /c\n")
    (tmp_path / ".dockerignore").write_text("out\n Dockerfile\n.dockerignore\n! out/in \n", encoding="utf-8-sig")
    (tmp_path / "out").mkdir()
    for name in "in", "not":
        (tmp_path / "out" / name).write_text("")

    def build(*args, rc=0):
        p = lab.docker(1, "build", "-t", "made:net", *args, str(tmp_path), rc=rc, timeout=180)
        return p if rc else lab.docker(1, "run", "--rm", "made:net", "sh", "-c", "cat /links; find /c -type f").stdout.split()
    lab.docker(1, "run", "-d", "--name", "work", IMAGE)
    assert build("--network", "none") == ["lo:", "/c/out/in"]
    assert "eth0:" in build("--network", "container:work", "--no-cache")
    assert "with the tag: nosuch\n" in lab.docker(1, "push", "nosuch", rc=1).stderr
    assert "a build has the network host, none or container:NAME" in build("--network", "odd", rc=1).stderr
    for source, cached in (IMAGE, True), ("nosuch", False):
        said = lab.docker(1, "build", "-t", "made-net", "--cache-from", source, str(tmp_path), timeout=180).stdout
        assert "Successfully tagged made-net:latest\n" in said
        assert (" ---> Using cache\n" in said) == cached, said

    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nRUN --mount=type=bind,target=/s mkdir /c && cp /s/version /links\n")
    for version in "one", "two":
        (tmp_path / "version").write_text(version)
        assert build() == [version]
