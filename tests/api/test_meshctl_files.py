# SPDX-License-Identifier: GPL-2.0-or-later
"""What meshctl does with files of the client's machine: config.json, credential helpers, contexts, the context of a build.
The daemon is a fake that records the requests. Where docker's client shares a file, it reads what meshctl wrote, and the reverse.
"""
import base64
import io
import json
import os
import shlex
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any, Iterator

import pytest

from docker_client import needs_client
from meshlab import MESHCTL
from recording_daemon import Fake, Query, Request, answer, serving
from terminal import Terminal

DOCKER = shutil.which("docker") or ""
OTHERS = {"auths": {"other.test": {"auth": "YTpi", "email": "é@x"}}, "psFormat": "table {{.ID}}\t<&>", "unknown": {"n": [1, 1.5, None, {}]}}
HELPER = """#!/usr/bin/python3
import json, os, sys
path, verb, given = sys.argv[0] + ".json", sys.argv[1], sys.stdin.read()
kept = json.load(open(path)) if os.path.exists(path) else {}
if verb in ("get", "erase") and given not in kept:
    print("credentials not found in native keychain")
    sys.exit(1)
if verb == "store":
    kept[json.loads(given)["ServerURL"]] = json.loads(given)
elif verb == "erase":
    del kept[given]
else:
    print(json.dumps(kept[given] if verb == "get" else {server: one["Username"] for server, one in kept.items()}))
json.dump(kept, open(path, "w"))
"""


@pytest.fixture
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Fake]:
    with serving(str(tmp_path_factory.mktemp("files"))) as server:
        server.env["PATH"] += ":" + server.dir
        yield server


def run(daemon: Fake, line: str, stdin: str = "", program: str = MESHCTL, status: int = 0) -> tuple[str, list[Request]]:
    p, requests = daemon.run([program, *shlex.split(line)], stdin)
    assert p.returncode == status, p.stderr
    return p.stdout + p.stderr, requests


def config(daemon: Fake) -> Path:
    return Path(daemon.dir, "config.json")


def sent(daemon: Fake, line: str, program: str = MESHCTL) -> Any:
    """The credentials in the command's requests."""
    found = [r.credentials for r in run(daemon, line, program=program)[1] if r.credentials]
    return found[-1] if found else {}


def login(daemon: Fake, server: str = "registry.test", program: str = MESHCTL, status: int = 0) -> str:
    return run(daemon, f"login -u me --password-stdin {server}", "p:w\n", program, status)[0]


# ---- login ----

def test_login_and_logout_keep_the_rest_of_the_file(daemon: Fake) -> None:
    real = Path(daemon.dir, "kept elsewhere.json")
    real.write_text(json.dumps(OTHERS))
    real.chmod(0o640)
    config(daemon).symlink_to(real)
    assert "Login Succeeded" in login(daemon, "https://registry.test/v2/")
    assert json.loads(real.read_text())["auths"]["registry.test"] == {"auth": base64.b64encode(b"me:p:w").decode()}
    assert "existing credentials" in run(daemon, "login registry.test")[0]
    assert "Removing login credentials for registry.test" in run(daemon, "logout registry.test")[0]
    assert json.loads(real.read_text()) == OTHERS and config(daemon).is_symlink() and real.stat().st_mode & 0o777 == 0o640
    assert "Not logged in" in run(daemon, "logout registry.test")[0]


def test_a_new_file_is_private_and_a_broken_one_stays(daemon: Fake) -> None:
    assert "p:w" not in run(daemon, "-D login -u me --password-stdin registry.test", "p:w")[0]
    assert config(daemon).stat().st_mode & 0o777 == 0o600
    config(daemon).write_text('{"auths": {\n"secret')
    assert "config.json: line 2 is not JSON" in login(daemon, status=1)
    assert config(daemon).read_text() == '{"auths": {\n"secret'


def test_a_refused_password_is_not_kept(daemon: Fake) -> None:
    daemon.answer = lambda method, path, query: (401, {"message": "wrong password"})
    assert "wrong password" in login(daemon, status=1) and not config(daemon).exists()
    assert "--password-stdin" in run(daemon, "login registry.test", status=1)[0]


def test_the_password_is_asked_without_echo(daemon: Fake) -> None:
    with Terminal([MESHCTL, "login", "registry.test"], daemon.env) as t:
        t.answer("Username: ", "me\n")
        t.answer("Password: ", "typed\n")
        assert t.end() == 0 and "typed" not in t.text
    assert sent(daemon, "pull registry.test/a")["password"] == "typed"


def test_an_identity_token_replaces_the_password(daemon: Fake) -> None:
    daemon.answer = lambda method, path, query: (200, {"IdentityToken": "tok"}) if path == "/auth" else answer(method, path, query)
    login(daemon)
    assert json.loads(config(daemon).read_text())["auths"]["registry.test"] == {"auth": "bWU6", "identitytoken": "tok"}
    assert sent(daemon, "pull registry.test/a")["identitytoken"] == "tok"


@pytest.mark.parametrize("keeper", [{}, {"credsStore": "test"}, {"credsStore": "none", "credHelpers": {"registry.test": "test"}}], ids=str)
def test_every_command_brings_the_credentials(daemon: Fake, keeper: dict[str, Any]) -> None:
    def no_image(method: str, path: str, query: Query) -> tuple[int, Any]:
        pulled = any(r.path == "/images/create" for r in daemon.requests)
        return (404, {"message": "No such image: a"}) if path == "/containers/create" and not pulled else answer(method, path, query)

    helper = Path(daemon.dir, "docker-credential-test")
    helper.write_text(HELPER)
    helper.chmod(0o755)
    Path(daemon.dir, "Dockerfile").write_text("FROM registry.test/a\n")
    Path(daemon.dir, "s.yml").write_text("services: {s: {image: registry.test/pin, network_mode: host}}")
    config(daemon).write_text(json.dumps(keeper))
    daemon.answer = no_image
    assert ("unencrypted" in login(daemon)) == (not keeper) == ("auth\"" in config(daemon).read_text())
    for line in ("pull registry.test/a", "push registry.test/a:1", "run -d registry.test/a", "create registry.test/a",
                 "service create -d --with-registry-auth registry.test/pin", "service update -d --with-registry-auth --image registry.test/pin web"):
        assert sent(daemon, line) == {"serveraddress": "registry.test", "username": "me", "password": "p:w"}, line
    assert sent(daemon, "build .")["registry.test"]["password"] == "p:w"
    assert not sent(daemon, "pull registry.test:5000/a") and not sent(daemon, "pull registry/a")
    if DOCKER and "credHelpers" not in keeper:
        assert sent(daemon, "pull registry.test/a", DOCKER)["password"] == "p:w"
    run(daemon, "logout registry.test")
    assert not sent(daemon, "pull registry.test/a")


def test_a_missing_helper_is_named(daemon: Fake) -> None:
    config(daemon).write_text('{"credsStore": "gone"}')
    assert "docker-credential-gone is not in $PATH" in login(daemon, status=1)
    assert "WARNING: no credentials for registry.test" in run(daemon, "pull registry.test/a")[0]


@pytest.mark.parametrize("key,image", [("https://index.docker.io/v1/", "a"), ("https://index.docker.io/v1/", "docker.io/team/a"),
                                       ("https://registry.test/v1/", "registry.test/a"), ("localhost", "localhost/a")])
def test_keys_of_other_tools_are_found(daemon: Fake, key: str, image: str) -> None:
    config(daemon).write_text(json.dumps({"auths": {key: {"auth": "dTpw"}}}))
    assert sent(daemon, f"pull {image}")["password"] == "p" and not sent(daemon, "pull local.test/a")


# ---- contexts ----

@pytest.mark.parametrize("writer,reader", [(MESHCTL, MESHCTL), pytest.param(MESHCTL, DOCKER, marks=needs_client(23)),
                                           pytest.param(DOCKER, MESHCTL, marks=needs_client(23))], ids=os.path.basename)
def test_contexts_are_shared(daemon: Fake, writer: str, reader: str) -> None:
    del daemon.env["DOCKER_HOST"]
    run(daemon, f"context create fake --description 'a fake' --docker host={daemon.host}", program=writer)
    for program in {writer, MESHCTL} if os.path.exists("/var/lib/mesh/format") else {writer}:  # a node does not follow docker's choice
        run(daemon, "context use fake", program=program)
    assert run(daemon, "context show", program=reader)[0] == "fake\n" and run(daemon, "ps -q", program=reader)[1]
    assert run(daemon, "context ls", program=reader)[0].splitlines()[2].split() == ["fake", "*", "a", "fake", daemon.host]
    run(daemon, "context export fake", program=writer)
    run(daemon, "context import copy fake.dockercontext", program=reader)
    assert "in use" in run(daemon, "context rm fake", program=reader, status=1)[0]
    run(daemon, "context rm -f fake", program=reader)
    assert run(daemon, "context ls -q", program=writer)[0].split() == ["copy", "default"]
    assert run(daemon, "--context copy ps -q", program=writer)[1]


@needs_client(23)
def test_on_a_node_only_meshctl_chooses_its_context(daemon: Fake) -> None:
    def shown() -> str:
        as_node = f"mount -t tmpfs none /run && mkdir /run/mesh && touch /run/mesh/mesh.sock && {MESHCTL} context show"
        return subprocess.run(["unshare", "--mount", "sh", "-c", as_node], env=daemon.env, capture_output=True, text=True, check=True).stdout

    del daemon.env["DOCKER_HOST"]
    for name in "engine", "cluster":
        run(daemon, f"context create {name} --docker host={daemon.host}")
    run(daemon, "context use cluster")
    assert shown() == "cluster\n"
    run(daemon, "context use engine", program=DOCKER)
    assert shown() == "default\n"


def test_which_daemon_is_asked(daemon: Fake) -> None:
    def asked(words: str = "", **env: str) -> str:
        daemon.env = {**plain, **env}
        return run(daemon, f"{words} ps", status=1)[0]

    plain = {k: v for k, v in daemon.env.items() if k != "DOCKER_HOST"}
    at = f"unix://{daemon.dir}/"
    for name in "used", "variable", "flag":
        run(daemon, f"context create {name} --docker host={at}{name}")
    assert "$DOCKER_HOST is set" in run(daemon, "context use used")[0]
    assert at + "used" in asked() and at + "variable" in asked(DOCKER_CONTEXT="variable")
    assert at + "host" in asked(DOCKER_CONTEXT="variable", DOCKER_HOST=at + "host")
    assert at + "flag" in asked("-c flag", MESH_HOST=at + "host") and at + "given" in asked(f"-H {at}given")
    assert 'there is no context "gone"' in asked(DOCKER_CONTEXT="gone")
    run(daemon, "context use default")


# ---- the context of a build ----

def archive_of(daemon: Fake, line: str, program: str = MESHCTL, stdin: str = "") -> tuple[dict[str, bytes], str]:
    """The files that are sent, and the name of the Dockerfile among them."""
    request = [r for r in run(daemon, line, stdin, program)[1] if r.path == "/build"][0]
    with tarfile.open(fileobj=io.BytesIO(request.body)) as tar:
        assert {(m.uid, m.gid) for m in tar} == {(0, 0)}
        files = {m.name: (tar.extractfile(m) or io.BytesIO()).read() if m.isfile() else m.linkname.encode() for m in tar if not m.isdir()}
    return files, request.query.get("dockerfile", ["Dockerfile"])[0]


@pytest.fixture
def sources(daemon: Fake) -> Path:
    top = Path(daemon.dir, "app")
    for name in ("Dockerfile", "README.md", "a.md", "a.o", "-v", "back\\slash", "new\nline", ".git/HEAD", "src/a.go", "src/a.o", "src/x/b.go",
                 "out/in", "out/big", "é.txt", "deep/" + "d" * 120 + "/file"):
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text("FROM a\n")
    (top / "link").symlink_to("/etc")
    Path(daemon.dir, "outside").write_text("FROM outside\n")
    return top


@needs_client(23)
@pytest.mark.parametrize("patterns", ["", "*.md\n!README.md", "**/*.o\n.git", "*\n!src\nsrc/*.o", "out\n ! out/in \nDockerfile\n.dockerignore",
                                      "\ufeff/src/x/\r\n# a.md\r\n?.txt\r\n", "**.go\n[a-b].[^o]*", "src/**\n!src/x\nlink/*"])
def test_the_same_files_are_sent(daemon: Fake, sources: Path, patterns: str) -> None:
    (sources / ".dockerignore").write_text(patterns)
    assert archive_of(daemon, "build app") == archive_of(daemon, "build app", DOCKER)


def test_exceptions_reach_into_ignored_directories(daemon: Fake, sources: Path) -> None:
    (sources / ".dockerignore").write_text("*\n!**/*.go\n")
    assert set(archive_of(daemon, "build app")[0]) == {".dockerignore", "Dockerfile", "src/a.go", "src/x/b.go"}


@pytest.mark.parametrize("file", ["outside", "-"])
def test_a_dockerfile_from_elsewhere_is_sent_and_hidden(daemon: Fake, sources: Path, file: str) -> None:
    (sources / ".dockerignore").write_text("*.o")
    files, name = archive_of(daemon, f"build -f {file} app", stdin="FROM outside\n")
    assert files[name] == b"FROM outside\n" and files[".dockerignore"].split() == [b"*.o", name.encode()] and "a.o" not in files


def test_a_dockerfile_may_have_patterns_of_its_own(daemon: Fake, sources: Path) -> None:
    (sources / ".dockerignore").write_text("src")
    (sources / "out/in.dockerignore").write_text("*\n!src/a.go")
    files, name = archive_of(daemon, "build -f app/out/in app")
    assert name == "out/in" and set(files) == {".dockerignore", "out/in", "src/a.go"}


def test_standard_input_is_a_dockerfile_or_an_archive(daemon: Fake) -> None:
    assert archive_of(daemon, "build -", stdin="FROM a\n") == ({"Dockerfile": b"FROM a\n"}, "Dockerfile")
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        info = tarfile.TarInfo("f")
        info.size = 200_000
        tar.addfile(info, io.BytesIO(b"x" * info.size))
    assert archive_of(daemon, "build -f f -", stdin=out.getvalue().decode()) == ({"f": b"x" * 200_000}, "f")


@pytest.mark.parametrize("line,says", [
    ("build nowhere", "nowhere: No such file"), ("build app/src", "no Dockerfile"), ("build -f - -", "both"),
    ("build https://git.test/a.git", "clone it"), ("run --restart often a", "unless-stopped"), ("run --rm --restart always a", "exclude"),
    ("run --expose 1:2 a", "--expose"), ("run --device sda a", "--device"), ("run --security-opt seccomp=nowhere a", "nowhere"),
    ("run --cidfile outside a", "File exists"), ("push -a a:1", "without a tag"), ("context create x1 --docker host=h", "host=tcp://"),
    ("system prune --volumes --filter until=1h", "until")])
def test_mistakes_send_nothing(daemon: Fake, sources: Path, line: str, says: str) -> None:
    said, requests = run(daemon, line, status=1)
    assert says in said and not requests


def test_stacks_through_a_proxy_that_passes_only_dockers_routes(daemon: Fake) -> None:
    def proxy(method: str, path: str, query: Query) -> tuple[int, Any]:
        if path.startswith("/_mesh"):
            return 403, b"Forbidden"
        return (200, []) if path == "/tasks" else answer(method, path, query)

    daemon.answer = proxy
    requests = run(daemon, "stack deploy -d --resolve-image never -c - st", "services: {app: {image: 'app:1'}}")[1]
    assert "/services/create" in [r.path for r in requests]
    assert "Removing service" in run(daemon, "stack rm st")[0]
