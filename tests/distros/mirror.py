# SPDX-License-Identifier: GPL-2.0-or-later
"""The Debian mirror of this machine, for machines that have no way out. Packages are downloaded once."""
import http.server
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import urllib.error
import urllib.request
from pathlib import Path


def apt_setting(name: str) -> str:
    out = subprocess.run(["apt-config", "dump", "--format", "%v%n", name], capture_output=True, text=True, check=True).stdout
    return out.partition("\n")[0]


def find_mirror(variable: str = "MIRROR", suffix: str = "") -> str:
    """The URL in that variable, else the one from which apt gets this machine's release of Debian, or its archive with that suffix."""
    if os.environ.get(variable):
        return os.environ[variable].rstrip("/")
    targets = subprocess.run(["apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)"], capture_output=True, text=True,
                             check=True).stdout
    for release, _, url in (line.rstrip("/").partition(" ") for line in targets.splitlines()):
        if release in (name + suffix for name in ("bookworm", "trixie", "stable", "oldstable")):
            if url.startswith("mirror+file:"):  # a list of mirrors, as in Debian's cloud images
                url = re.findall(r"^https?://\S+", Path(url.partition(":")[2]).read_text(), re.M)[0]
            if "debian" in url.rpartition("/")[2] or "debian" in url.split("/")[2]:
                return url.rstrip("/")
    raise SystemExit(f"apt's sources name no mirror of Debian 12{suffix} or 13{suffix}: set {variable} to the URL of one")


def use_apt_proxy() -> None:
    """Lets urllib and debootstrap use the proxy that apt uses."""
    for scheme in "http", "https":
        proxy = apt_setting(f"Acquire::{scheme}::Proxy")
        if proxy.startswith("http"):
            os.environ.setdefault(f"{scheme}_proxy", proxy)


def serve(listener: socket.socket, mirror: str, security: str, packages: Path) -> None:
    """Answers requests for the files of the two archives, below /debian and /security, on listener, in threads, until the program ends."""
    packages.mkdir(parents=True, exist_ok=True)

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            asked = re.fullmatch(r"/(debian|security)(/(?:dists|pool)(?:/\w[\w.+~%-]*)+)", self.path)
            if not asked:
                return self.send_error(404)
            url = (mirror if asked[1] == "debian" else security) + asked[2]
            kept = packages / self.path.rpartition("/")[2]
            keep = asked[2].startswith("/pool/")  # a name there never gets other contents
            with tempfile.NamedTemporaryFile(dir=packages) as new:
                if not (keep and kept.exists()):
                    try:
                        with urllib.request.urlopen(url, timeout=120) as answer:
                            shutil.copyfileobj(answer, new)
                            if int(answer.headers.get("Content-Length", new.tell())) != new.tell():
                                raise OSError("the answer is cut short")
                    except urllib.error.HTTPError as e:
                        return self.send_error(e.code)
                    except OSError as e:
                        return self.send_error(502, str(e))
                    new.flush()
                    if keep and not kept.exists():
                        os.link(new.name, kept)
                with open(kept if keep else new.name, "rb") as f:
                    self.send_response(200)
                    self.send_header("Content-Length", str(os.fstat(f.fileno()).st_size))
                    self.end_headers()
                    shutil.copyfileobj(f, self.wfile)

        def log_message(self, format: str, *args: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("", 0), Handler, bind_and_activate=False)
    server.socket.close()
    server.socket = listener
    threading.Thread(target=server.serve_forever, daemon=True).start()
