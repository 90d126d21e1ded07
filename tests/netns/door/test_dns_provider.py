# SPDX-License-Identifier: GPL-2.0-or-later
"""The script that runs a DNS provider of acme.sh: no credential is in the arguments of a program, or travels in clear.

    provider.sh --> a provider --> curl --> a server on loopback

A stand-in has the lines with which acme.sh calls curl. test_certificates.py runs the real one.
"""
import hmac
import http.server
import os
import shutil
import ssl
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from pebble import self_signed

SCRIPT = Path(__file__).parents[3] / "control/features/door/helpers/acme/provider.sh"
TOKEN = 'hunter2 "a" \\n $b'
BODY = f"-{TOKEN}\r\n\tend\n"
ACME_SH = r"""
_h2b() { tr a-f A-F | basenc --base16 -d; }
_post() {
  _CURL="curl --silent --dump-header headers -L -g --insecure"
  $_CURL --user-agent "acme.sh (test)" -X POST -H "$_H1" -H "$_H2" --data "$1" "$2"
}
"""


class Server(http.server.HTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.got: list[tuple[str, str, str]] = []
        self.redirect = ""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Server

    def do_POST(self) -> None:
        self.server.got.append((self.path, self.headers["Authorization"], self.rfile.read(int(self.headers["Content-Length"])).decode()))
        self.send_response(307 if self.server.redirect else 200)
        self.send_header("Location", self.server.redirect)
        self.send_header("Content-Length", "0")
        self.end_headers()


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[tuple[Server, Server]]:
    """One with TLS, and one without."""
    both, tls = (Server(), Server()), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*self_signed(tmp_path, "dns", "IP:127.0.0.1"))
    both[0].socket = tls.wrap_socket(both[0].socket, server_side=True)
    for server in both:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    yield both
    for server in both:
        server.shutdown()
        server.server_close()


def provide(folder: Path, commands: str, **variables: str) -> subprocess.CompletedProcess[bytes]:
    """Runs a provider with these commands. The file "arguments" gets those of the programs."""
    (folder / "dnsapi").mkdir(exist_ok=True)
    (folder / "dnsapi/dns_test.sh").write_text(f"dns_test_add() {{\n{commands}\n}}\n")
    programs = {name: f'#!/bin/sh\necho "$*" >>arguments\nexec {shutil.which(name)} "$@"\n' for name in ("curl", "openssl", "sed", "tr")}
    for name, text in {**programs, "acme.sh": ACME_SH}.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o700)
    return subprocess.run(["sh", str(SCRIPT), "test", "add", "_acme-challenge.a.test", "x"], cwd=folder, capture_output=True,
                          env={"PATH": f"{folder}:{os.environ['PATH']}", **variables})


def post(folder: Path, url: str) -> subprocess.CompletedProcess[bytes]:
    return provide(folder, '_H1="Authorization: $TOKEN"; _post "$BODY" "$URL"', TOKEN=TOKEN, BODY=BODY, URL=url)


def test_a_request_arrives_whole_and_is_in_no_arguments(servers: tuple[Server, Server], tmp_path: Path) -> None:
    p = post(tmp_path, f"https://127.0.0.1:{servers[0].server_port}/?key=hunter2")
    assert (p.returncode, servers[0].got) == (0, [("/?key=hunter2", TOKEN, BODY)]), p
    assert "hunter2" not in (tmp_path / "arguments").read_text()


def test_nothing_travels_in_clear(servers: tuple[Server, Server], tmp_path: Path) -> None:
    secure, plain = servers
    secure.redirect = f"http://127.0.0.1:{plain.server_port}/"
    assert b"must begin with https://" in post(tmp_path, secure.redirect).stderr
    assert post(tmp_path, f"https://127.0.0.1:{secure.server_port}/").returncode
    assert secure.got and not plain.got


@pytest.mark.parametrize("algorithm, key", [("sha1", b"\0\x36\x5c%hunter2"), ("sha256", b"k" * 64), ("sha256", b"k" * 65)])
def test_the_key_of_a_signature_is_in_no_arguments(algorithm: str, key: bytes, tmp_path: Path) -> None:
    p = provide(tmp_path, f'printf text | _hmac {algorithm} "$KEY" hex; printf text | _hmac {algorithm} "$KEY"', KEY=key.hex())
    want = hmac.digest(key, b"text", algorithm)
    assert p.stdout == want.hex().encode() + b"\n" + want, p
    assert key.hex() not in (tmp_path / "arguments").read_text()
