#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""registry.py [CERTIFICATE KEY]
A registry with access tokens and one image, on a free port of 127.0.0.1 that it prints; with a certificate it speaks TLS. The name of
the repository says what goes wrong there:

    team/app     has no images
    team/image   an index, which leads to another one and that to the image for linux/amd64 and linux/arm64
    public/image the same, also without credentials
    team/breaks  each answer with a layer ends after a third of the layer
    team/rest    a layer is only sent from its middle on
    team/moved   layers are on another host, which must not see credentials
    team/guest   all is in another registry, which wants an anonymous token and must not see credentials
    team/locked  the same, but that registry wants a password
    team/relay   the token server redirects to another port, which must not see credentials
    team/plain   the token server has plain HTTP, also if the registry has TLS
    team/wrong   a byte of the layer is another one
    team/garbage only the first third of a layer is sent, and it cannot be decompressed
    team/down    fails for manifests, with a message
    team/busy    the first request for each document is refused as one too many

Repositories below store/ take pushes, and give back what they have. They refuse a blob that they have already.

    store/image   the Location of an upload is relative
    store/moved   it is on another host, which must not see credentials
    store/port    it is on another port, which must not see credentials
    store/basic   as store/moved, but the registry wants the password instead of a token
    store/detour  the upload is redirected to another host, which must not see credentials
    store/guest   the other host wants an anonymous token
    store/locked  the other host wants a password
    store/expires all tokens expire during the first upload of each blob
    store/breaks  the connection breaks during the first upload of each blob
    store/oci     takes only OCI manifests
    store/nowhere names no Location

Credentials are user "alice" with password "s3cret", or the refresh token "tok", which a login with the password brings."""
import base64
import gzip
import hashlib
import http.server
import io
import json
import random
import socket
import ssl
import sys
import tarfile
import threading
import urllib.parse

OCI = "application/vnd.oci.image."
LOGIN = "repository:only/login:pull"  # stands for the scope of a login, which has none


def digest(data):
    return "sha256:" + hashlib.sha256(data).hexdigest()


def described(data, kind, **more):
    return {"mediaType": kind, "digest": digest(data), "size": len(data), **more}


def make_image():
    """Returns the documents by digest, the digest of the first, and the layer."""
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w") as t:
        info = tarfile.TarInfo("file")
        info.size = 3_000_000
        t.addfile(info, io.BytesIO(random.Random(1).randbytes(info.size)))
    layer = gzip.compress(tar.getvalue(), 1, mtime=0)
    config = json.dumps({"architecture": "amd64", "os": "linux", "config": {"Cmd": ["/x"]},
                         "rootfs": {"type": "layers", "diff_ids": [digest(tar.getvalue())]}}).encode()
    # Odd spaces: whoever writes the document anew changes it.
    manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "config": described(config, OCI + "config.v1+json"),
                           "layers": [described(layer, OCI + "layer.v1.tar+gzip")]}, indent=5).encode()
    inner = json.dumps({"schemaVersion": 2, "mediaType": OCI + "index.v1+json", "manifests": [
        described(b"x", OCI + "manifest.v1+json", platform={"os": "linux", "architecture": "riscv64"}),
        *(described(manifest, OCI + "manifest.v1+json", platform={"os": "linux", "architecture": a}) for a in ("amd64", "arm64"))]}, indent=3).encode()
    outer = json.dumps({"schemaVersion": 2, "mediaType": OCI + "index.v1+json", "manifests": [described(inner, OCI + "index.v1+json")]}).encode()
    return {digest(d): d for d in (config, manifest, inner, outer)}, digest(outer), layer


DOCUMENTS, FIRST, LAYER = make_image()
ASKED = set()
STORED: dict[tuple[str, str], bytes] = {}  # by repository, and digest or tag
EXPIRED: list[str] = []  # tokens; the next one has their number in its name
PASSWORD = "Basic " + base64.b64encode(b"alice:s3cret").decode()
TLS = sys.argv[1:]


class Server(http.server.BaseHTTPRequestHandler):
    def handle(self):
        if TLS or self.connection.recv(1, socket.MSG_PEEK) != b"\x16":  # the client tries TLS first
            super().handle()

    def answer(self, status, body, **headers):
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", "Content-Length": str(len(data)), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(data if self.command != "HEAD" else b"")

    def refuse(self, status, code, **headers):
        self.answer(status, {"errors": [{"code": code, "message": code.lower().replace("_", " ")}]}, **headers)

    def body(self) -> bytes:
        if "Expect" in self.headers:  # otherwise the client waits for a second
            self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def store_blob(self, data: bytes) -> None:
        query = urllib.parse.parse_qs(urllib.parse.urlparse(self.path).query)
        key = query["state"][0], digest(data)
        if query["digest"] != [digest(data)] or key in STORED:
            self.refuse(400, "BLOB_UPLOAD_INVALID")
        else:
            STORED[key] = data
            self.answer(201, b"")

    def log_message(self, *_):
        pass


def address(server):
    return "http://%s:%d" % server.server_address


class Elsewhere(Server):
    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        login, what, data = self.headers.get("Authorization"), url.path.split("/")[-1], self.body()
        if login not in (None, "Bearer far/away"):
            self.refuse(400, "CREDENTIALS_LEAKED")
        elif what == "token":
            self.answer(200, {"token": urllib.parse.parse_qs(url.query)["scope"][0].split(":")[1]})
        elif "/locked/" in url.path:
            self.refuse(401, "UNAUTHORIZED", WWW_Authenticate='Basic realm="far"')
        elif "/guest/" in url.path and not login:
            self.refuse(401, "UNAUTHORIZED", WWW_Authenticate=f'Bearer realm="{address(elsewhere)}/token",scope="repository:far/away:pull"')
        elif self.command == "PUT":
            self.store_blob(data)
        else:
            self.answer(200, DOCUMENTS.get(FIRST if what == "1" else what, LAYER))

    do_PUT = do_GET


class Store(Server):
    def serve_store(self) -> None:
        repo, kind, what = urllib.parse.urlparse(self.path).path.split("/")[3:6]
        data = self.body()
        first = self.command == "PUT" and kind == "blobs" and repo + digest(data) not in ASKED
        if first:
            ASKED.add(repo + digest(data))
        if first and repo == "expires":
            EXPIRED.append(self.headers["Authorization"])
        tokens = [f"Bearer store/{repo}{scope}{len(EXPIRED)}" for scope in [":pull,push", ""][:2 if self.command == "GET" else 1]]
        if self.headers.get("Authorization") not in ([PASSWORD] if repo == "basic" else tokens):
            scheme = "Basic" if repo == "basic" else "Bearer"
            self.refuse(401, "UNAUTHORIZED", WWW_Authenticate=f'{scheme} realm="{address(server)}/token"')
        elif self.command == "POST":
            host = address(next_door) if repo == "port" else address(elsewhere) if repo in ("moved", "basic", "guest", "locked") else ""
            self.answer(202, b"", **{} if repo == "nowhere" else {"Location": f"{host}{self.path}1?state={repo}"})
        elif self.command != "PUT":
            self.send_stored(STORED.get((repo, what)))
        elif kind == "manifests":
            self.store_manifest(repo, what, data)
        elif repo == "detour":
            self.answer(307, b"", Location=address(elsewhere) + self.path)
        elif not (first and repo == "breaks"):
            self.store_blob(data)

    def send_stored(self, data: bytes | None) -> None:
        if data is None:
            self.refuse(404, "BLOB_UNKNOWN")
        elif self.headers.get("Range") == "bytes=0-1":
            self.answer(206, data[:2])
        else:
            self.answer(200, data)

    def store_manifest(self, repo: str, tag: str, data: bytes) -> None:
        manifest = json.loads(data)
        if self.headers["Content-Type"] != manifest["mediaType"] or (repo == "oci") != manifest["mediaType"].startswith(OCI):
            self.refuse(415, "MANIFEST_INVALID")
        elif any(len(STORED.get((repo, b["digest"]), b"")) != b["size"] for b in (manifest["config"], *manifest["layers"])):
            self.refuse(400, "MANIFEST_BLOB_UNKNOWN")
        else:
            STORED[repo, tag] = data
            self.answer(201, b"")


class Registry(Store):
    def do_HEAD(self) -> None:
        if self.path.startswith("/v2/store/"):
            self.serve_store()
        else:
            self.send_error(501)

    do_PUT = do_HEAD

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        if url.path.startswith("/v2/store/"):
            self.serve_store()
            return
        if url.path == "/token" and "relay" in url.query:
            self.answer(307, b"", Location=address(next_door) + self.path)
            return
        if url.path == "/token":
            query = urllib.parse.parse_qs(url.query)
            self.send_token(query.get("scope", [LOGIN])[0], {"refresh_token": "tok"} if "offline_token" in query else {})
            return
        _, _, top, repo, kind, what = ("/v2/only/login//" if url.path == "/v2/" else url.path).split("/")
        if self.headers.get("Authorization") != f"Bearer {top}/{repo}":
            port = self.server.server_address[1]
            tokens = address(next_door) if repo == "plain" else f'http{"s" if TLS else ""}://127.0.0.1:{port}'
            self.refuse(401, "UNAUTHORIZED", WWW_Authenticate=f'Basic realm="no", Bearer realm="{tokens}/token",service="test"')
        elif repo in ("guest", "locked"):
            self.answer(307, b"", Location=address(next_door) + self.path)
        elif repo == "login":
            self.answer(200, {})
        elif repo == "app":
            self.refuse(404, "MANIFEST_UNKNOWN")
        elif repo == "down":
            self.refuse(418, "TEA_IS_READY")
        elif repo == "busy" and what not in ASKED:
            ASKED.add(what)
            self.refuse(429, "TOOMANYREQUESTS")
        elif kind == "blobs" and what == digest(LAYER):
            self.send_layer(repo)
        elif (what if ":" in what else FIRST) in DOCUMENTS:
            document = DOCUMENTS[what if ":" in what else FIRST]
            self.answer(200, document, Content_Type=json.loads(document).get("mediaType", "application/octet-stream"))
        else:
            self.refuse(404, "BLOB_UNKNOWN")

    def send_layer(self, repo):
        begin = int(self.headers["Range"].split("=")[1].rstrip("-")) if "Range" in self.headers else 0
        if repo == "moved":
            self.answer(307, b"", Location=f"http://127.0.0.2:{elsewhere.server_address[1]}/layer")
        elif repo == "wrong":
            self.answer(200, LAYER[:-1] + b"?")
        elif repo == "garbage" and begin:
            self.refuse(503, "NO_MORE")
        elif repo == "rest" and begin != len(LAYER) // 2:
            self.refuse(404, "NOT_FROM_THERE")
        else:
            self.send_response(206 if begin else 200)
            self.send_header("Content-Length", str(len(LAYER) - begin))
            self.end_headers()
            layer = LAYER[:100] + bytes(len(LAYER) - 100) if repo == "garbage" else LAYER
            self.wfile.write(layer[begin:begin + len(layer) // 3 + 1] if repo in ("breaks", "garbage") else layer[begin:])

    def send_token(self, scope, more):
        """A token is the name of the repository that it opens."""
        repo = scope.removeprefix("repository:").removesuffix(":pull")
        login = self.headers.get("Authorization")
        if login == PASSWORD or (not login and repo.startswith("public/")):
            self.answer(200, {"token": repo + (str(len(EXPIRED)) if repo.startswith("store/") else ""), **more})
        elif login:
            self.refuse(401, "UNAUTHORIZED")
        else:
            self.answer(200, {"token": "nothing"})

    def do_POST(self):
        if self.path.startswith("/v2/store/"):
            self.serve_store()
            return
        form = urllib.parse.parse_qs(self.body().decode())
        if form.get("grant_type") == ["refresh_token"] and form.get("refresh_token") == ["tok"]:
            self.answer(200, {"access_token": form.get("scope", [LOGIN])[0].split(":")[1], "expires_in": 300})
        else:
            self.refuse(401, "UNAUTHORIZED")


elsewhere = http.server.ThreadingHTTPServer(("127.0.0.2", 0), Elsewhere)
next_door = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Elsewhere)  # the registry's host, with another port
for other in elsewhere, next_door:
    threading.Thread(target=other.serve_forever, daemon=True).start()
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry)
if TLS:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*TLS)
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_address[1], flush=True)
server.serve_forever()
