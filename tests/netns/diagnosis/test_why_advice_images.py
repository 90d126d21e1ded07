# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises for images and registries."""
import http.server
import json
import shlex
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import nshttp
import pytest
from advice import advised, create, in_sentence, obey, run, self_signed, start, variant, wait_well
from meshlab import IMAGE, IMAGES

pytestmark = pytest.mark.long
INDEX = "application/vnd.oci.image.index.v1+json"
FOREIGN = {"schemaVersion": 2, "mediaType": INDEX, "manifests": [
    {"mediaType": INDEX.replace("index", "manifest"), "digest": "sha256:" + "0" * 64, "size": 1, "platform": {"os": "linux", "architecture": "s390x"}}]}


@pytest.fixture
def one(fresh_lab: Any) -> Any:
    return fresh_lab(nodes=1, plane="nft")


@contextmanager
def registry(lab: Any, folder: Path, tls: ssl.SSLContext | None = None, gate: threading.Event | None = None) -> Iterator[str]:
    """Serves the demo image at n1's loopback. The repository `limited` has a rate limit for guests, `foreign` is for s390x, and layers wait for the gate."""
    lab.run(["skopeo", "copy", "-q", f"docker-archive:{IMAGES}:{IMAGE}", f"dir:{folder}/image"])
    kind = json.loads((folder / "image/manifest.json").read_text())["mediaType"]

    class Handler(http.server.BaseHTTPRequestHandler):
        def handle(self) -> None:
            if tls or self.connection.recv(1, socket.MSG_PEEK) != b"\x16":
                super().handle()

        def answer(self) -> tuple[int, bytes]:
            login = self.headers["Authorization"]
            if self.path.startswith("/token"):
                return 200, json.dumps({"token": "user" if login else "guest"}).encode()
            if not login and not tls:
                return 401, b""
            if "/limited/" in self.path and login != "Bearer user":
                return 429, b'{"errors":[{"code":"TOOMANYREQUESTS","message":"slow down"}]}'
            if "/foreign/" in self.path:
                return 200, json.dumps(FOREIGN).encode()
            if gate and "/blobs/" in self.path:
                gate.wait()
            return 200, (folder / "image" / (self.path[-64:] if "/blobs/" in self.path else "manifest.json")).read_bytes()

        def do_GET(self) -> None:
            status, body = self.answer()
            self.send_response(status)
            self.send_header("WWW-Authenticate", 'Bearer realm="http://127.0.0.1:5000/token"')
            self.send_header("Content-Type", INDEX if "/foreign/" in self.path else kind)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body if self.command == "GET" else b"")

        do_HEAD = do_GET

    with http.server.ThreadingHTTPServer(("", 5000), Handler, False) as server:
        server.socket.close()
        plain = nshttp.socket_in(f"mesh-{lab.name}-n1")
        plain.bind(("", 5000))
        plain.listen()
        server.socket = tls.wrap_socket(plain, server_side=True) if tls else plain
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"{lab.addr(1) if tls else '127.0.0.1'}:5000"
        finally:
            server.shutdown()


def load_variant(lab: Any, folder: Path, name: str, *config: str, app: bytes = b"") -> None:
    variant(lab, folder, f"docker-archive:{folder}/{name}.tar:{name}:1", *config, app=app)
    lab.meshctl(1, "load", "-i", f"{folder}/{name}.tar")


@pytest.mark.parametrize("cause", ["registry", "image"])
def test_advice_brings_an_image(one: Any, tmp_path: Path, cause: str) -> None:
    image, file = "127.0.0.1:5000/absent:1", str(tmp_path / "image.tar")
    if cause == "image":
        one.registry(1, str(tmp_path), "other:1")
    variant(one, tmp_path, f"docker-archive:{file}:{image}")
    create(one, "absent", "--restart-delay", "2s", image)
    obey(one, "absent", cause, "load", FILE=file)
    wait_well(one, "absent")


def test_advice_corrects_a_tag(one: Any, tmp_path: Path) -> None:
    image = one.registry(1, str(tmp_path), "app:1")
    create(one, "app", image + "1")
    obey(one, "app", "image", "--image", **{"IMAGE:TAG": image})
    wait_well(one, "app")


def test_advice_names_a_program(one: Any, tmp_path: Path) -> None:
    load_variant(one, tmp_path, "bare", "--clear", "config.cmd")
    create(one, "bare", "bare:1")
    obey(one, "bare", "command", PROGRAM="sleep", ARGUMENTS="1000")
    wait_well(one, "bare", "sleep")


@pytest.mark.parametrize("app", [b"\x7fELF", b"#!/bin/sh\r\n", b"#!/bin/sh\necho 'ModuleNotFoundError: No module named flask'; exit 1"], ids=["format", "interpreter", "module"])
def test_advice_replaces_a_broken_image(one: Any, tmp_path: Path, app: bytes) -> None:
    load_variant(one, tmp_path, "broken", app=app)
    load_variant(one, tmp_path, "right", app=b"#!/bin/sh\nexec sleep 1000")
    start(one, "app", "broken:1 /app")
    obey(one, "app", "crash", "--image", IMAGE="right:1")
    wait_well(one, "app", "sleep")


@pytest.mark.parametrize("first, said", [(b"#!/bin/sh\r", "/app has Windows line ends"), (b"#!/bin/env sh\r", "a script has Windows line ends .CRLF"),
                                         (b"#! /bin/bash -e", "/app begins with #!/bin/bash, which")], ids=["crlf", "env", "bash"])
def test_a_script_that_cannot_run_is_not_called_missing(one: Any, tmp_path: Path, first: bytes, said: str) -> None:
    load_variant(one, tmp_path, "broken", app=first + b"\nexec sleep 1000\n")
    for name, line in {"direct": "broken:1 /app", "init": "--init broken:1 /app", "relative": "-w /etc broken:1 sh -c ../app",
                       "path": "-e PATH=/bin:/ broken:1 sh -c app"}.items():
        start(one, name, line)
        in_sentence(one, name, said)


def test_the_image_is_not_blamed_for_a_script_in_a_config(one: Any) -> None:
    one.meshctl(1, "config", "create", "script", "-", stdin="#!/bin/sh\r\ntrue\r\n")
    start(one, "app", f"--config source=script,target=/app,mode=0555 {IMAGE} sh -c /app")
    in_sentence(one, "app", "no Windows line ends")


@pytest.mark.parametrize("cause", ["platform", "placement"])
def test_advice_replaces_an_image_for_another_processor(one: Any, tmp_path: Path, cause: str) -> None:
    with registry(one, tmp_path) as host:
        one.meshctl(1, "service", "create", "-d", "--name", "app", *(["--no-resolve-image"] if cause == "platform" else []), f"{host}/foreign:1")
        obey(one, "app", cause, "--image", IMAGE=IMAGE)
    wait_well(one, "app")


def log_in(lab: Any, image: str, cause: str) -> None:
    create(lab, "private", image)
    login, update = advised(lab, "private", cause)
    lab.meshctl(1, *shlex.split(login)[1:], "-u", "user", "--password-stdin", stdin="pw")
    run(lab, *shlex.split(update))
    wait_well(lab, "private")


def test_advice_logs_in(one: Any, tmp_path: Path) -> None:
    log_in(one, one.registry(1, str(tmp_path), "private:1", password="pw"), "login")


def test_advice_lifts_a_rate_limit(one: Any, tmp_path: Path) -> None:
    with registry(one, tmp_path) as host:
        log_in(one, f"{host}/limited:1", "registry")


def test_advice_pulls_once_the_registry_is_trusted(fresh_lab: Any, tmp_path: Path) -> None:
    roots, tls = tmp_path / "roots.pem", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    lab = fresh_lab(nodes=1, plane="nft", images=False, env={"SSL_CERT_FILE": str(roots)})
    roots.write_text(self_signed(tmp_path, "DNS:other.test")[0].read_text())
    chain, key = self_signed(tmp_path, f"IP:{lab.addr(1)}")
    tls.load_cert_chain(chain, key)
    with registry(lab, tmp_path, tls) as host:
        create(lab, "app", "--restart-condition", "none", f"{host}/app:1")  # no pull with the old roots is left to join
        pull, = advised(lab, "app", "registry", "pull")
        roots.write_text(chain.read_text())
        run(lab, *shlex.split(pull, comments=True))
        obey(lab, "app", "restarts")
        wait_well(lab, "app")


def test_advice_joins_a_slow_pull(fresh_lab: Any, tmp_path: Path) -> None:
    lab, gate = fresh_lab(nodes=1, plane="nft", images=False), threading.Event()
    with registry(lab, tmp_path, gate=gate) as host:
        create(lab, "app", f"{host}/app:1")
        pull, = advised(lab, "app", "slow", "pull")
        gate.set()
        run(lab, *shlex.split(pull, comments=True))
        wait_well(lab, "app")
