# SPDX-License-Identifier: GPL-2.0-or-later
"""Stacks that follow a repository.

    client: git servers, the receiver of posts  <--  the leader  <--  any node's front door  <--  client: webhooks
"""
import hashlib
import hmac
import json
import os
import re
import signal
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import repository
from door import Door
from meshlab import IMAGE, IMAGE2, Lab, run, wait_for
from pebble import self_signed
from repository import Repository

HOOK = "/.well-known/mesh/push/shop"
BUILT = "services: {web: {build: ., ports: ['8080:8000'], deploy: {update_config: {monitor: 1ms}}}}"


def idle(keys: str = "", rest: str = "") -> str:
    return f"services:\n  web: {{image: '{IMAGE}', deploy: {{replicas: 0}}, {keys}}}\n{rest}"


def follow(lab: Lab, url: object, *flags: str, rc: int = 0) -> str:
    p = lab.meshctl(1, "stack", "follow", str(url), "-c", "stack.yml", *flags, "shop", rc=rc)
    return str(p.stdout + p.stderr)


def status(lab: Lab, k: int = 1) -> Any:
    return lab.get(k, "/_mesh/follows/shop")["Status"]


def reaches(lab: Lab, state: str, commit: str, k: int = 1) -> None:
    def there() -> bool:
        now = status(lab, k)
        assert (now["State"], now["Commit"]) == (state, commit), now
        return True
    wait_for(there, 60, f"the state {state}", 0.1)


def commits(lab: Lab, k: int = 1) -> list[str]:
    return [r.get("Commit") for r in lab.get(k, "/_mesh/stacks/shop")["Releases"]]


def container(lab: Lab) -> Any:
    return lab.get(1, "/services/shop_web")["Spec"]["TaskTemplate"]["ContainerSpec"]


def serve(lab: Lab, folder: Path, port: int = 9000, *pem: str, where: int = 0) -> str:
    p = lab.spawn(where, sys.executable, repository.__file__, str(folder), str(port), *pem, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert p.stdout.readline() == "listening\n"
    return f"{'https' if pem else 'http'}://{lab.client_addr}:{port}"


def signature(body: str, secret: bytes = b"sesame") -> str:
    return hmac.new(secret, body.encode(), "sha256").hexdigest()


def readers(lab: Lab, k: int) -> list[int]:
    """The processes that read the webhooks of node k, as their own user."""
    return [int(pid) for pid in run("pgrep", "-P", str(lab.pid(k)), "-U", "65523", "-x", "mesh-webhooks", rc=None).stdout.split()]


def add_submodule(repo: Repository, url: object, commit: str, files: dict[str, str | Path]) -> None:
    repo.git("update-index", "--add", "--cacheinfo", f"160000,{commit},sub")
    repo.push({".gitmodules": f'[submodule "sub"]\npath = sub\nurl = {url}\n', **files})


def test_webhooks_deploy_until_a_rollback(door: Door, tmp_path: Path) -> None:
    lab, repo = door.lab, Repository(tmp_path, branch="fix/#7")
    text = f"services: {{web: {{image: '{IMAGE}', deploy: {{labels: {{mesh.http.host: shop.test}}}}}}}}"
    first = repo.push({"stack.yml": text})
    repo.git("push", str(repo.bare), "HEAD:refs/tags/fix/#7", "HEAD:refs/heads/a/refs/heads/fix/#7")
    lab.meshctl(1, "secret", "create", "hook", "-", stdin="sesame\n")
    assert f"https://shop.test{HOOK}" in follow(lab, repo.bare, "--branch", "fix/#7", "--interval", "1h", "--webhook-secret", "hook")
    assert "in use by stack shop" in lab.meshctl(1, "secret", "rm", "hook", rc=1).stderr
    door.wait("shop.test")
    body = "payload=" + "x" * 100000

    def post(headers: dict[str, str], path: str = HOOK, **how: Any) -> int:
        with closing(door.connect("shop.test", **how)) as c:
            c.request("POST", path, body, headers)
            return c.getresponse().status

    token = {"X-Gitlab-Token": "sesame"}
    assert [post({}), post({"X-Gitea-Signature": signature(body, b"other")}), post(token, HOOK + "2")] == [403] * 3
    assert post(token, HOOK + "/../../../../volumes/prune") == 404
    assert post({"X-Gitlab-Token": "sha256:" + hashlib.sha256(b"sesame").hexdigest()}) == 403, "what the reader gets is no token"
    assert post({**token, "Content-Length": str(17 << 20)}) == 413
    assert (lab.raw(2, "POST", HOOK)[0], lab.raw(2, "POST", HOOK, headers=token)[0]) == (403, 202)
    [reader] = readers(lab, 2)
    since = time.time()
    os.kill(reader, signal.SIGKILL)
    wait_for(lambda: "process=mesh-webhooks" in lab.meshctl(2, "events", "--since", str(since), "--until", str(time.time())).stdout)
    for k, headers in enumerate([{"X-Hub-Signature-256": "sha256=" + signature(body)}, {"X-Gitea-Signature": signature(body)}, token], 1):
        commit = repo.push({"stack.yml": text.replace(IMAGE, IMAGE2), "n": str(k)}, "--amend")
        assert post(headers, via=k, tls=k != 2) == 202
        reaches(lab, "deployed", commit)
        assert commits(lab)[0] == commit
    wait_for(lambda: door.get("shop.test")["version"] == "2")
    assert commits(lab)[-1] == first

    lab.meshctl(1, "stack", "rollback", "-d", "--to", "1", "shop")
    assert "suspended" in lab.meshctl(1, "stack", "following").stdout
    assert "meshctl stack follow shop" in lab.meshctl(1, "why", "shop", rc=None).stdout
    lab.meshctl(1, "stack", "follow", "shop")
    assert container(lab)["Image"].startswith(IMAGE2)
    follow(lab, repo.bare, "-d", "--branch", "fix/#7")
    wait_for(lambda: not readers(lab, 2), what="no reader without a webhook")
    lab.meshctl(1, "stack", "rm", "shop")
    assert lab.get(1, "/_mesh/follows") == []


def test_a_dotenv_that_is_named_is_read(lab: Lab, tmp_path: Path) -> None:
    def change(*flags: str, rc: int = 0) -> str:
        p = lab.meshctl(1, "stack", "follow", *flags, "shop", rc=rc)
        return str(p.stdout + p.stderr)

    def run_commands(text: str, dotenv: str) -> None:
        [(secret, flags)] = re.findall(r"meshctl secret create (\S+) \.env\s[& ]*meshctl stack follow (.*) shop", text)
        lab.meshctl(1, "secret", "create", secret, "-", stdin=dotenv)
        assert "warning" not in change(*flags.split())

    repo, text = Repository(tmp_path), idle("environment: ['V=${WORD:-default} ${MORE:-default}']")
    repo.push({"stack.yml": text, "sub/stack.yml": text, "sub/.env": "MORE=git", "plain.yml": idle()})
    follow(lab, repo.bare)
    run_commands((Path(__file__).parents[3] / "docs/guides/following.md").read_text(), "WORD=secret")
    assert container(lab)["Env"] == ["V=secret default"]
    for flags in ["-c", "sub/stack.yml"], ["--env-file", "sub/.env"]:
        change(*flags)
        assert container(lab)["Env"] == ["V=secret git"]

    said = follow(lab, repo.bare, "--env-file", ".env", rc=1)
    assert "no longer has --env-file sub/.env --file-secret .env=shop-env\n" in said
    run_commands(said, "WORD=second")
    assert container(lab)["Env"] == ["V=second default"]

    lab.meshctl(1, "secret", "create", "broken", "-", stdin="WORD='open")
    assert "cannot look up the variable WORD: sub/.env" in change("-c", "./sub/stack.yml", "--env-file", "/dev/null", "--file-secret", "sub/.env=broken", rc=1)
    change("-c", "plain.yml", "--file-secret", ".env=broken")
    lab.meshctl(1, "stack", "rm", "shop")


def test_an_env_file_sees_the_dotenv_and_losses_are_told(lab: Lab, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    repo.push({"stack.yml": idle("environment: [URL], volumes: ['./key:/key:ro']"), "prod.env": "HOST=db\nURL=${P:-default}@$HOST"})
    lab.meshctl(1, "secret", "create", "vars", "-", stdin="HOST=test\nP=${P:-}k7$Qm2-x")
    flags = ["--env-file=prod.env", "--file-secret=key=vars"]
    for first in "/dev/null", "./.env":
        said = follow(lab, repo.bare, "--file-secret=.env=vars", "--env-file", first, *flags)
        assert container(lab)["Env"] == ["URL=k7-x@db"]
        assert said.count(".env:2: the value of P loses") == 1 and "Qm2" not in said and "nothing reads" not in said
    assert "add --env-file .env.production" in follow(lab, repo.bare, "--file-secret=.env.production=vars", *flags)
    lab.meshctl(1, "stack", "rm", "shop")


def test_one_setting_changes_and_the_others_stay(lab: Lab, tmp_path: Path) -> None:
    def settings() -> dict[str, Any]:
        return {key: value for key, value in lab.get(1, "/_mesh/follows/shop")["Repository"].items() if value}

    repo = Repository(tmp_path)
    repo.push({"stack.yml": idle("environment: [A, AB]")})
    lab.meshctl(1, "secret", "create", "word", "-", stdin="{}")
    assert "follows no repository" in lab.meshctl(1, "stack", "follow", "--prune", "shop", rc=1).stderr
    follow(lab, repo.bare, "-e", "A=1", "-e", "AB=0", "-e", "AB=2", "--prune", "--interval", "1h", "--file-secret", "a=word", "--profile", "old")
    want = settings()
    for flags, key, value in [("--registry-secret=word", "RegistrySecret", "word"), ("--profile=new", "Profiles", ["new"]), ("--prune=false", "Prune", None),
                              ("--env=A=3 --file-secret=b=word", "FileSecrets", {"a": "word", "b": "word"}), ("--registry-secret=", "RegistrySecret", None)]:
        lab.meshctl(1, "stack", "follow", *flags.split(), "shop")
        want = {k: v for k, v in {**want, key: value}.items() if v}
        assert settings() == want
    assert container(lab)["Env"] == ["A=3", "AB=2"]
    lab.meshctl(1, "stack", "follow", "--key-secret", "none", "shop", rc=1)
    assert settings() == want
    lab.meshctl(1, "stack", "rm", "shop")


def test_a_repository_reads_nothing_of_the_manager(lab: Lab, tmp_path: Path) -> None:
    repo, other = Repository(tmp_path), Repository(tmp_path, "other")
    outside = other.work / "file"
    commit = other.push({"file": "A=private\n"})
    own = repo.push({"stack.yml": idle("env_file: conf/link, environment: [PATH, 'B=${MESHD_PUBLIC_ACME-}$GIVEN$FILED', MESH_COMMIT]"), "a.env": "A=1",
                     ".env": "FILED=3", "conf/link": Path("../a.env"), "link": outside, "up": Path(".."), "ignoring/.dockerignore": outside})
    follow(lab, repo.bare, "-e", "GIVEN=2", "--env-file", ".env")
    assert {v for v in container(lab)["Env"] if "=" in v} == {"A=1", "B=23", f"MESH_COMMIT={own}"}
    for text in [outside, idle("env_file: link"), idle(f"env_file: {outside}"), idle("env_file: up/.gitconfig"), idle("env_file: ../.gitconfig"),
                 idle("extends: {file: link, service: a}"), idle(rest="include: [link]"), idle("secrets: [s]", "secrets: {s: {file: link}}"),
                 idle("configs: [c]", "configs: {c: {file: link}}"), idle("build: up"), idle(f"build: {other.work}"), idle("build: ignoring"),
                 idle("build: {dockerfile: link}"), idle(f"build: {{dockerfile: {outside}}}")]:
        assert isinstance(text, (str, Path))
        repo.push({"stack.yml": text})
        assert "leads out of the repository" in follow(lab, repo.bare, rc=1), text
    for source in "./link:/conf", "../conf:/conf", "{type: bind, source: up, target: /conf}":
        repo.push({"stack.yml": idle(f"volumes: [{source}]")})
        assert "leads out of the repository" in follow(lab, repo.bare, rc=1), source
    for url in other.bare, "ext::true":
        add_submodule(repo, url, commit, {"stack.yml": idle("env_file: sub/file")})
        follow(lab, repo.bare, rc=1)
        assert status(lab)["FetchError"]
    assert commits(lab) == [own]


def test_a_dockerfile_reads_nothing_of_the_manager(lab: Lab, tmp_path: Path) -> None:
    """The file is also a disk. Debian 12's buildah follows the link, and each buildah would give Dockerfile.in to cpp."""
    repo, private = Repository(tmp_path), tmp_path / "private"
    private.mkdir(mode=0o700)
    (private / "file").write_text("ONLY_FOR_ROOT\n".ljust(512))

    def log(name: str, text: str) -> str:
        repo.push({"stack.yml": f"services: {{web: {{build: {{dockerfile: {name}}}}}}}", name: f"FROM {IMAGE}\n{text}\n", "link": private})
        said = follow(lab, repo.bare, rc=1)
        assert "ONLY_FOR_ROOT" not in said
        return said

    assert "is not preprocessed" in log("Dockerfile.in", f'RUN false\n#include "{private}/file"')
    assert "Step 2/" in log("Dockerfile", "RUN --mount=type=bind,source=link,target=/m cat /m/file; false")
    disk = lab.run(["losetup", "--find", "--show", "--read-only", str(private / "file")]).stdout.strip()
    with open(disk) as held:  # the kernel frees the device when this is closed, also after a killed run
        lab.run(["losetup", "--detach", disk])
        number = os.fstat(held.fileno()).st_rdev
        said = log("Dockerfile", f"RUN mknod /disk b {os.major(number)} {os.minor(number)} && mknod /zero c 1 5 && [ $(head -c 42 /zero | wc -c) = 42 ] && "
                                 f"cat /disk 2>&1 | grep 'not permitted' && ! cat {disk} && [ ! -d /proc/{os.getpid()} ] && exit 54")
    assert "status 54" in said, said


def test_a_failed_build_changes_nothing(lab: Lab, tmp_path: Path) -> None:
    repo = Repository(tmp_path)
    good = repo.push({"stack.yml": BUILT, "Dockerfile": f"FROM {IMAGE2}\n"})
    follow(lab, repo.bare, "--interval", "1s")
    wait_for(lambda: lab.fields(f"http://{lab.addr(2)}:8080/")["version"] == "2")
    before = container(lab)
    reaches(lab, "failed", repo.push({"Dockerfile": f"FROM {IMAGE2}\nRUN echo line $((6 * 7)); false\n"}))
    assert "line 42" in lab.meshctl(1, "why", "shop", rc=1).stdout
    assert "line 42" in lab.meshctl(1, "stack", "following", "--log", "shop").stdout
    for path in "/_mesh/why?name=shop", "/_mesh/follows":
        code, seen = lab.raw(1, "GET", path, headers={"X-Mesh-Read-Only": "guest"})
        assert code == 200 and "failed" in str(seen) and "line 42" not in str(seen) and "echo line" not in str(seen)
    assert container(lab) == before and commits(lab) == [good]
    lab.meshctl(1, "stack", "rm", "shop")
    for k in lab.nodes:
        lab.raw(k, "DELETE", "/images/shop-web?force=1")


def test_a_commit_is_done_when_its_release_has_ended(lab: Lab, tmp_path: Path) -> None:
    def job(script: str) -> dict[str, str | Path]:
        return {"stack.yml": json.dumps({"services": {"job": {"image": IMAGE, "entrypoint": ["sh", "-c", script], "volumes": [f"{tmp_path}:/t"],
                                                              "deploy": {"mode": "replicated-job", "restart_policy": {"condition": "none"}}}}})}

    repo = Repository(tmp_path)
    first = repo.push(job("until test -e /t/go; do sleep 0.1; done"))
    follow(lab, repo.bare, "--interval", "1s", "--detach")
    wait_for(lambda: status(lab).get("Release"), what="the first release")
    last = repo.push(job("exit 3"))
    reaches(lab, "waiting", last)  # The job mounts a path of the node.
    lab.meshctl(1, "stack", "approve", "--detach", last, "shop")
    wait_for(lambda: commits(lab) == [last, first], what="a poll while the first release runs")
    assert status(lab)["State"] == "deploying" and "until" in str(lab.running("shop_job")[0]["Spec"])
    (tmp_path / "go").touch()
    reaches(lab, "failed", last)
    assert "did not come up" in lab.meshctl(1, "why", "shop", rc=1).stdout
    assert "release 3 has failed" in lab.meshctl(1, "stack", "follow", "shop", rc=1).stderr
    lab.docker(1, "stack", "rm", "shop")
    reaches(lab, "suspended", last)
    lab.meshctl(1, "stack", "rm", "shop")


def test_ends_of_releases_are_posted(lab: Lab, tmp_path: Path) -> None:
    def posts() -> list[tuple[int, str]]:
        lines = [json.loads(line) for line in (tmp_path / "posts").read_text().splitlines()]
        assert all(header == "sha256=" + signature(body) for header, body in lines)
        return [(json.loads(body)["Release"], json.loads(body)["State"]) for _, body in lines]

    lab.meshctl(1, "secret", "create", "hook", "-", stdin="sesame")
    lab.meshctl(1, "stack", "notify", "--secret", "hook", serve(lab, tmp_path) + "/x7k2", "shop")
    (tmp_path / "refuse").touch()
    lab.meshctl(1, "stack", "deploy", "-c", "-", "shop", stdin=idle())
    wait_for(lambda: "status 500" in lab.get(1, "/_mesh/follows/shop")["Notify"]["Error"])
    (tmp_path / "refuse").unlink()
    assert "x7k2" not in str(lab.get(1, "/_mesh/follows"))
    lab.meshctl(1, "stack", "deploy", "--wait-timeout", "1s", "-c", "-", "shop", stdin=idle().replace("replicas: 0", "placement: {constraints: [node.id==x]}"))
    wait_for(lambda: posts() == [(1, "completed"), (2, "failed")], 40)
    repo = Repository(tmp_path)
    repo.push({"stack.yml": "services: ["})
    follow(lab, repo.bare, rc=1)
    wait_for(lambda: posts()[2:] == [(0, "failed")])

    lab.docker(1, "stack", "rm", "shop")
    wait_for(lambda: not commits(lab))
    stuck = f"  db: {{image: '{IMAGE}', deploy: {{placement: {{constraints: [node.id==x]}}}}}}"
    for text in idle("depends_on: {db: {condition: service_healthy}}", stuck), idle():
        repo.push({"stack.yml": text})
        follow(lab, repo.bare, "--prune", "--detach")
        wait_for(lambda: status(lab).get("Release"), what="its release")
    wait_for(lambda: [number for number, _ in posts()[3:]] == [1, 2])
    lab.meshctl(1, "stack", "unfollow", "shop")
    lab.meshctl(1, "stack", "notify", "--rm", "shop")
    assert lab.get(1, "/_mesh/follows") == []


def test_a_token_goes_only_to_its_server(fresh_lab: Any, tmp_path: Path) -> None:
    roots, pem = tmp_path / "roots.pem", tmp_path / "server.pem"
    lab = fresh_lab(nodes=1, plane="nft", env={"SSL_CERT_FILE": str(roots)})
    certificate, key = self_signed(tmp_path, "git", f"IP:{lab.client_addr}")
    roots.write_text(certificate.read_text())
    pem.write_text(certificate.read_text() + key.read_text())
    repo, sub = Repository(tmp_path, "private"), Repository(tmp_path, "private2")
    url, commit = serve(lab, tmp_path, 9000, str(pem)) + "/private.git", sub.push({"env": "A=1"})
    add_submodule(repo, "../private2.git", commit, {"stack.yml": idle("env_file: sub/env")})
    (tmp_path / "password").write_text("p@ss/$word")
    assert "--key-secret" in follow(lab, url, rc=1)
    assert "cannot fetch" in lab.meshctl(1, "why", "shop", rc=None).stdout
    lab.meshctl(1, "secret", "create", "token", "-", stdin="p@ss/$word\n")
    assert "in clear" in follow(lab, url.replace("https", "http"), "--key-secret", "token", rc=1)
    follow(lab, url, "--key-secret", "token")
    assert container(lab)["Env"] == ["A=1"]
    add_submodule(repo, serve(lab, tmp_path, 9001, str(pem)) + "/private2.git", commit, {})
    assert "asks for a login" in follow(lab, url, "--key-secret", "token", rc=1)


def test_keys_of_ssh(lab: Lab, tmp_path: Path) -> None:
    def sshd(key: str) -> Any:
        p = lab.spawn(0, "/usr/sbin/sshd", "-De", "-f", "/dev/null", "-h", str(tmp_path / key), f"-oAuthorizedKeysFile={tmp_path}/user.pub",
                      "-oStrictModes=no", "-oPidFile=none", "-oUsePAM=yes", stderr=subprocess.PIPE)
        assert "listening" in p.stderr.readline()
        return p

    repo = Repository(tmp_path)
    repo.push({"stack.yml": idle()})
    for name in "user", "host", "host2":
        lab.run(["ssh-keygen", "-t", "ed25519", "-N", "", "-f", str(tmp_path / name)])
    Path("/run/sshd").mkdir(exist_ok=True)
    server, url = sshd("host"), f"root@{lab.client_addr}:{repo.bare}"
    assert "Permission denied" in follow(lab, url, rc=1)
    lab.meshctl(1, "secret", "create", "key", "-", stdin=(tmp_path / "user").read_text().strip().replace("\n", "\r\n"))
    follow(lab, url, "--key-secret", "key")
    server.terminate()
    server.wait()
    sshd("host2")
    assert "--known-hosts" in follow(lab, url, "--key-secret", "key", rc=1)
    (tmp_path / "known").write_text(f"{lab.client_addr} {(tmp_path / 'host2.pub').read_text()}")
    follow(lab, url, "--key-secret", "key", "--known-hosts", str(tmp_path / "known"))


@pytest.mark.long
def test_a_leader_is_lost_during_a_build(fresh_lab: Any, tmp_path: Path) -> None:
    lab, repo = fresh_lab(managers=3), Repository(tmp_path)
    url = serve(lab, tmp_path)
    step = f"wget -q --post-data begun {url}; for i in $(seq 200); do wget -q {url}/go && break; sleep 0.3; done"
    commit = repo.push({"stack.yml": BUILT, "Dockerfile": f"FROM {IMAGE2}\nRUN {step}\nCOPY page /page\n", "page": "one"})
    follow(lab, url + "/shop.git", "-d", "--interval", "1s")
    wait_for((tmp_path / "posts").exists, 60)
    leader = next(int(n["Description"]["Hostname"][1:]) for n in lab.get(1, "/nodes") if n["ManagerStatus"].get("Leader"))
    lab.verb("kill", leader)
    (tmp_path / "go").touch()
    k = leader % 3 + 1
    reaches(lab, "deployed", commit, k)
    lab.verb("start", leader)
    wait_for(lambda: lab.fields(f"http://{lab.addr(k)}:8080/")["version"] == "2", 60)
    assert commits(lab, k) == [commit]
    before = container(lab)
    reaches(lab, "deployed", repo.push({"README": "no part of the image"}))
    assert container(lab) == before
    reaches(lab, "deployed", repo.push({"page": "two"}))
    wait_for(lambda: [lab.exec(t, "cat", "/page").stdout for t in lab.running("shop_web")] == ["two"], 60, every=0.5)
