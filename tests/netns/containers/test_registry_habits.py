# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh-registry against the habits of real registries: limits, failing token servers, redirects, proxies and mirrors.

The program and all servers are in a network namespace that has only a loopback, and names are looked up in files only.
Docker Hub is played by a proxy there.
"""
import base64
import email.utils
import errno
import json
import os
import random
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from kernel import failing, only_reserve
from meshlab import BUILD, run, wait_for
from nshttp import socket_in
from mock_registry import Request, Server, Site, entry, layer

PASSWORD = base64.b64encode(b"alice:s3cret").decode()
LAYER = layer(entry("file", random.Random(1).randbytes(200_000)))
LIMIT = "You have reached your pull rate limit"
HUB_IMAGE = "docker.io/team/app:1"


class Place(Site):
    """A site with the image team/app:1, and the program."""

    def __init__(self, pid: int, folder: Path, pem: str) -> None:
        super().__init__(f"/proc/{pid}/ns/net")
        self.pid, self.folder, self.pem, self.pulls = pid, folder, pem, 0
        self.etc = Path(f"/proc/{pid}/root/etc")
        self.before: list[str] = []
        self.image("team/app:1", LAYER)
        (folder / "auth").write_text(json.dumps({"auths": {"any": {"auth": PASSWORD}}}))

    def enter(self, *argv: str) -> list[str]:
        return ["nsenter", "-t", str(self.pid), "-n", "-m", *self.before, *argv]

    def start(self, ref: str, *flags: str, **env: str) -> subprocess.Popen[str]:
        self.pulls += 1
        return subprocess.Popen(
            self.enter(f"{BUILD}/mesh-registry", "pull", "-a", str(self.folder / "auth"), "-o", "linux", "-m", "amd64", *flags, ref,
                       str(self.folder / f"pull{self.pulls}")),
            env={**{k: v for k, v in os.environ.items() if not k.lower().endswith("_proxy") and not k.startswith("SSL_")},
                 "SSL_CERT_FILE": self.pem, **env}, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def pull(self, source: Server | str, *flags: str, works: bool = True, **env: str) -> str:
        """Returns what the program has said."""
        plain = isinstance(source, Server) and not source.tls
        p = self.start(f"{source.host}/team/app:1" if isinstance(source, Server) else source, *flags, *["-i"] * plain, **env)
        said = p.communicate(timeout=120)[1]
        assert (p.returncode == 0) == works, said
        return said

    def poll(self, server: Server, roots: str) -> str:
        """Runs git in the sandbox that restic has too, and returns its error."""
        job = json.dumps({"URL": f"{server.url}/app.git", "Folder": str(self.folder / "git")})
        command = self.enter("env", "-i", f"SSL_CERT_FILE={roots}", f"{BUILD}/meshctl", "stack", "follow-job")
        return str(json.loads(run(*command, stdin=job).stdout)["Error"])

    def secure(self, name: str = "registry.corp.localhost") -> Server:
        return self.serve(pem=self.pem, name=name)


@pytest.fixture(scope="module")
def pem(tmp_path_factory: pytest.TempPathFactory) -> str:
    path = str(tmp_path_factory.mktemp("tls") / "server.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=DNS:*.corp.localhost,DNS:*.cloud.localhost,DNS:registry-1.docker.io",
                    "-keyout", path, "-out", path + ".crt"], check=True, capture_output=True)
    Path(path).write_text(Path(path).read_text() + Path(path + ".crt").read_text())
    return path


@pytest.fixture
def place(machine: None, tmp_path: Path, pem: str) -> Iterator[Place]:
    script = "ip link set lo up && mount -t tmpfs none /etc && echo 'hosts: files' >/etc/nsswitch.conf && echo ready && read -r end"
    with subprocess.Popen(["unshare", "-n", "-m", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout and holder.stdout.readline() == "ready\n"
        made = Place(holder.pid, tmp_path, pem)
        yield made
        made.close()


def with_tokens(r: Request) -> bool:
    return r.answer(200, b'{"token":"t"}') if r.path.startswith("/token") else r.login != "Bearer t" and r.challenge()


@pytest.mark.parametrize("wait", ["21600", "date", None])
@pytest.mark.parametrize("methods", ["GET", "GET HEAD"])
def test_a_limit_ends_a_pull_with_the_registrys_words(place: Place, wait: str | None, methods: str) -> None:
    header = {"Retry_After": email.utils.formatdate(time.time() + 21650, usegmt=True) if wait == "date" else wait} if wait else {}
    registry = place.serve(lambda r: r.command in methods and r.refuse(429, "TOOMANYREQUESTS", LIMIT, **header))
    said = place.pull(registry, works=False)
    assert f"toomanyrequests: {LIMIT} (registry {registry.host}" in said and "No such image" not in said
    assert ("it asks to wait for 6h" in said) == bool(wait) and "Retrying" not in said
    assert registry.count("GET", "") <= (1 if wait else 3)


def test_a_short_limit_is_waited_out_and_said(place: Place) -> None:
    registry: Server = place.serve(lambda r: r.for_layer and registry.count("GET", r.path) == 1 and
                                   r.refuse(429, "TOOMANYREQUESTS", "slow down", Retry_After=1))
    assert ": Retrying in 1 s: toomanyrequests: slow down" in place.pull(registry)


def test_errors_have_the_servers_words(place: Place) -> None:
    store = place.serve(lambda r: r.answer(403, b"<?xml version='1.0'?><Error><Message>Request has expired</Message></Error>"))
    rules = {
        "denied: the project is over its quota": lambda r: r.refuse(403, "DENIED", "the project is over its quota"),
        "No such image: HOST/team/app:1: name unknown: it was deleted": lambda r: r.refuse(404, "NAME_UNKNOWN", "it was deleted"),
        "cannot pull HOST/team/app:1: registry HOST: HTTP status 503: in repair; it asks": lambda r: r.answer(503, b"in repair\n", Retry_After=900),
        "HTTP status 412: policy: it is not signed": lambda r: r.for_layer and r.refuse(412, "POLICY", "it is not signed"),
        "unauthorized: wrong password": lambda r: r.answer(401, b'{"details":"wrong password"}') if "/token" in r.path else r.challenge(),
        "and says: Request has expired": lambda r: r.for_layer and r.answer(307, Location=store.url + r.path),
        "more than 10 redirects": lambda r: r.answer(302, Location=r.path),
    }
    for words, rule in rules.items():
        registry = place.serve(rule)
        assert words.replace("HOST", registry.host) in place.pull(registry, works=False).splitlines()[-1]
        assert registry.count("GET", "/token") <= 1  # a second wrong login may lock the account


@pytest.mark.parametrize("failure", [503, 429, "hangs up"])
@pytest.mark.parametrize("nth", [1, 2])
def test_a_token_server_is_tried_again(place: Place, failure: int | str, nth: int) -> None:
    """The first token does not last until the layer."""
    def rule(r: Request) -> bool:
        asked = registry.count("GET", "/token")
        if "/token" not in r.path:
            return (not r.login or (r.for_layer and r.login == "Bearer 1")) and r.challenge()
        if asked != nth:
            return r.answer(200, b'{"token":"%d"}' % asked)
        r.close_connection = True
        return isinstance(failure, str) or r.answer(failure)
    registry = place.serve(rule)
    place.pull(registry)
    assert registry.count("GET", "/token") == nth + 1


def test_a_name_may_lead_to_another_registry_and_that_to_a_store(place: Place) -> None:
    store = place.serve()
    other = place.serve(lambda r: with_tokens(r) or (r.blob and r.answer(302, Location=store.url + r.path)), place.pem, "a.cloud.localhost")
    front = place.serve(lambda r: r.answer(308, Location=other.url + r.path), place.pem, "registry.corp.localhost")
    place.pull(front)
    assert other.logins() == {"Bearer t"} and other.count("GET", "/token") == 1
    assert store.count("GET", "/blobs/") == 2 and not store.logins()


def test_only_what_a_digest_proves_comes_without_tls(place: Place) -> None:
    plain = place.serve()
    registry = place.serve(lambda r: r.answer(307, Location=plain.url + r.path), place.pem, "registry.corp.localhost")
    assert f"leads to {plain.url}: it has no TLS" in place.pull(registry, works=False) and not plain.seen


def test_each_server_has_its_own_way_past_the_proxy(place: Place) -> None:
    store = place.secure("store.cloud.localhost")
    registry = place.serve(lambda r: r.for_layer and r.answer(307, Location=store.url + r.path), place.pem, "registry.corp.localhost")
    proxy = place.serve(lambda r: r.tunnel(store if r.path == store.host else registry))
    cases: dict[str, list[Server]] = {"*.corp.localhost": [store], store.host: [registry], "corp.localhost:1": [store, registry], "*": []}
    for no_proxy, proxied in cases.items():
        proxy.seen.clear()
        place.pull(registry, HTTPS_PROXY=proxy.url, NO_PROXY=no_proxy)
        assert {path for _, path, _ in proxy.seen} == {s.host for s in proxied}, no_proxy
    proxy.rule = lambda r: r.answer(403)
    assert "through the proxy in https_proxy: " in place.pull(registry, works=False, https_proxy=proxy.url)


@pytest.mark.parametrize("path", ["ssl/certs/ca-certificates.crt", "pki/tls/certs/ca-bundle.crt", "ssl/ca-bundle.pem", "ssl/cert.pem",
                                  "pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "pki/tls/certs/company.pem", "mine/company.pem"])
def test_roots_are_found_where_distributions_keep_them(place: Place, path: str, tmp_path: Path) -> None:
    def put(source: str, to: str) -> None:
        subprocess.run(place.enter("install", "-D", source, f"/etc/{to}"), check=True)

    registry = place.secure()
    env = {"SSL_CERT_FILE": "", "SSL_CERT_DIR": "/etc/none:/etc/mine" if path.startswith("mine") else ""}
    assert "certificate" in place.pull(registry, works=False, **env)
    put(place.pem + ".crt", path)
    place.pull(registry, works=True, **env)
    # A registry's own certificates come in addition.
    subprocess.run(["openssl", "req", "-x509", "-key", place.pem, "-subj", "/CN=other", "-out", tmp_path / "other.crt"], check=True)
    put(str(tmp_path / "other.crt"), f"docker/certs.d/{registry.host}/ca.crt")
    place.pull(registry, works=True, **env)


def test_mirrors_come_before_docker_hub(place: Place) -> None:
    hub = place.serve(lambda r: r.login != f"Basic {PASSWORD}" and r.answer(401, WWW_Authenticate='Basic realm="hub"'), place.pem)
    proxy = place.serve(lambda r: r.tunnel(hub))

    def pull(*urls: str, works: bool = True) -> str:
        hub.seen.clear()
        return place.pull(HUB_IMAGE, *[x for url in urls for x in ("-M", url)], works=works, HTTPS_PROXY=proxy.url, NO_PROXY="corp.localhost")

    def breaks(r: Request) -> bool:
        if r.for_layer and "Range" not in r.headers:
            r.close_connection = True
            return r.answer(200, r.blob[:1000], Content_Length=len(r.blob))
        return r.for_layer and r.answer(502)

    good = place.serve(with_tokens, place.pem, "mirror.corp.localhost")
    lacking = place.serve(lambda r: r.refuse(404, "NAME_UNKNOWN", "not cached"))
    pull(lacking.url, good.url + "/hub")
    assert good.count("GET", "/hub/v2/team/app/blobs/") == 2 and good.logins() == {"Bearer t"} and not proxy.seen
    locked = place.serve(lambda r: r.answer(401, WWW_Authenticate='Basic realm="mirror"'))
    for url in "http://127.0.0.1:1", lacking.url, locked.url, place.serve(lambda r: r.answer(200, b"<html>")).url, place.serve(breaks).url:
        assert "Asking docker.io, because the mirror 127.0.0.1" in pull(url) and hub.count("GET", "/blobs/"), url
    assert not locked.logins() and {path for _, path, _ in proxy.seen} == {"registry-1.docker.io:443"}
    proxy.rule = lambda r: r.answer(403)
    assert f"the mirror {lacking.host} failed: name unknown: not cached" in pull(lacking.url, works=False).splitlines()[-1]


@pytest.mark.parametrize("first", ["ends", "is killed"])
def test_two_pulls_download_a_layer_once(place: Place, tmp_path: Path, first: str) -> None:
    ranges: list[str] = []
    go: list[bool] = []

    def rule(r: Request) -> bool:
        if r.for_layer:
            ranges.append(r.headers.get("Range", ""))
        if not r.for_layer or len(ranges) > 1:
            return False
        r.answer(200, r.blob[:5000], Content_Length=len(r.blob))
        wait_for(lambda: go, 60, "the second pull")
        r.wfile.write(r.blob[5000:])
        return True

    args = f"{place.serve(rule).host}/team/app:1", "-i", "-k", str(tmp_path / "partial")
    one = place.start(*args)
    wait_for(lambda: [f for f in tmp_path.glob("partial/*") if f.stat().st_size == 5000], 30, "the first bytes")
    two = place.start(*args)
    assert two.stderr and "ready\n" in iter(two.stderr.readline, "")
    if first == "is killed":
        one.kill()
        one.wait()
    go.append(True)
    assert two.wait(60) == 0 and one.wait(60) == (0 if first == "ends" else -9)
    assert ranges == ([""] if first == "ends" else ["", "bytes=5000-"])


def test_a_registry_is_read_without_rights(place: Place, tmp_path: Path) -> None:
    go: list[bool] = []
    run("install", "-D", "-m", "600", place.pem, f"{place.etc}/ssl/certs/with-key.pem")
    registry = place.serve(lambda r: r.for_layer and not wait_for(lambda: go, 60, "the look at the process"))
    monitor = place.start(f"{registry.host}/team/app:1", "-i", "-k", str(tmp_path / "partial"), MESH_TOKEN="s3cret")
    assert monitor.stderr and "ready\n" in iter(monitor.stderr.readline, "")
    process = Path("/proc", Path(f"/proc/{monitor.pid}/task/{monitor.pid}/children").read_text().strip())
    status = dict(line.split(":\t") for line in (process / "status").read_text().splitlines() if ":\t" in line)
    assert (status["Name"], status["Uid"].split(), int(status["CapPrm"], 16), status["Seccomp"]) == ("mesh-registry", ["65524"] * 3 + ["0"], 0, "2")
    assert all(line.split()[3].startswith("ro,") for line in (process / "mounts").read_text().splitlines())
    assert not any((process / "root" / path).exists() for path in ("bin", "roots.pem", "etc/ssl/certs/with-key.pem"))
    assert not Path(f"{process}/root{tmp_path}").exists() and not any(fd.is_dir() for fd in (process / "fd").iterdir())
    assert b"s3cret" not in (process / "environ").read_bytes()
    go.append(True)
    assert monitor.wait(60) == 0


def test_keys_and_names_of_the_machine_reach_the_confined_process(place: Place) -> None:
    """Only root can read the client's key, and only /etc/hosts has the proxy's name."""
    registry = place.secure()
    assert registry.tls
    registry.tls.verify_mode = ssl.CERT_REQUIRED
    registry.tls.load_verify_locations(place.pem)
    proxy = place.serve(lambda r: r.tunnel(registry))
    (place.etc / "hosts").write_text("127.0.0.1 proxy.test\n")
    way = {"HTTPS_PROXY": proxy.url.replace("127.0.0.1", "proxy.test")}
    place.pull(registry, works=False, **way)
    own = place.etc / "docker/certs.d" / registry.host
    own.mkdir(0o700, parents=True)
    for name in "client.cert", "client.key":
        (own / name).touch(0o600)
        (own / name).write_text(Path(place.pem).read_text())
    place.pull(registry, works=True, **way)
    assert proxy.seen


@pytest.mark.parametrize("kind", ["private", "link"])
@pytest.mark.parametrize("what", ["hosts", "certificate"])
def test_files_that_only_root_reads_or_that_are_links(place: Place, tmp_path: Path, what: str, kind: str) -> None:
    """The link leads through "/", as systemd's link at /etc/resolv.conf does."""
    hashed = run("openssl", "x509", "-noout", "-hash", "-in", place.pem).stdout.strip()
    files = {"hosts": place.etc / "hosts", "certificate": place.etc / f"ssl/certs/{hashed}.0"}
    run("install", "-D", "-m", "644", place.pem + ".crt", str(files["certificate"]))
    files["hosts"].write_text("127.0.0.1 registry-1.docker.io\n")
    if kind == "link":
        run("mv", str(files[what]), str(tmp_path / what))
        files[what].symlink_to(f"../../..{tmp_path}/{what}")
    else:
        os.chown(files[what], 1000, 1000)
        files[what].chmod(0o600)
    run("openssl", "req", "-x509", "-key", place.pem, "-subj", "/CN=other", "-out", f"{place.etc}/other.pem")
    server = place.secure("registry-1.docker.io")
    place.pull(server, SSL_CERT_FILE="/etc/other.pem")
    assert "not found" in place.poll(server, f"/etc/ssl/certs/{hashed}.0") and server.count("GET", "/app.git")


def test_a_pull_may_use_the_reserve_of_the_disk(place: Place, tmp_path: Path) -> None:
    with only_reserve(tmp_path) as place.folder:
        (place.folder / "auth").write_bytes((tmp_path / "auth").read_bytes())
        place.pull(place.serve())


@pytest.mark.parametrize("lacking", ["", "chroot", "seccomp"])
def test_a_firewall_that_lets_only_root_connect(place: Place, lacking: str) -> None:
    """A process that is not fully confined must not open files as root. Its errors then name its user."""
    server = place.serve()
    run(*place.enter("nft", "table ip own { chain out { type filter hook output priority 0; meta skuid != 0 reject with tcp reset;"
                            " meta skgid != 0 reject with tcp reset; }; }"))
    assert "as user 65532" in place.poll(server, "")
    place.before = failing(lacking, errno.EPERM) if lacking else []
    posted = run(*place.enter(f"{BUILD}/mesh-registry", "post"), stdin=f"{server.url}/v2/\n\n{{}}", rc=1 if lacking else 0)
    for said in posted.stderr, place.pull(server, works=not lacking):
        assert not lacking or "as user 65524" in said


def test_a_name_server_with_a_link_in_its_address_is_asked(place: Place) -> None:
    run(*place.enter("ip", "address", "add", "fe80::53/64", "dev", "lo", "nodad"))
    (place.etc / "nsswitch.conf").write_text("hosts: dns\n")
    (place.etc / "resolv.conf").write_text("nameserver fe80::53%lo\n")
    with socket_in(f"/proc/{place.pid}/ns/net", socket.AF_INET6, socket.SOCK_DGRAM) as server:
        server.bind(("::", 53))
        server.settimeout(30)
        with place.start("registry.test/team/app:1") as pull:
            try:
                assert b"registry" in server.recv(512)
            finally:
                pull.kill()


def test_no_registry_is_read_after_a_failed_chroot(place: Place) -> None:
    server = place.serve()
    place.before = failing("chroot", errno.ENOMEM)
    assert "cannot change its root directory" in place.pull(server, works=False) and not server.seen
