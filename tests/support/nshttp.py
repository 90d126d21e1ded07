# SPDX-License-Identifier: GPL-2.0-or-later
"""HTTP GET from another network namespace with the same result as curl, but without starting a process. That is most of
the time of a curl, above all where the CPU is emulated."""
import contextlib
import ctypes
import http.client
import os
import socket
import subprocess
import time
import urllib.parse
from collections.abc import Iterator

CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None, use_errno=True)
# curl's exit statuses
REFUSED, TIMEOUT, EMPTY, BROKEN = 7, 28, 52, 56


def enter(fd):
    if libc.setns(fd, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns")


@contextlib.contextmanager
def entered(netns: str) -> Iterator[None]:
    """Moves the calling thread into the network namespace with this name or path. What it opens meanwhile stays there."""
    with open("/proc/thread-self/ns/net", "rb") as home, open(os.path.join("/run/netns", netns), "rb") as there:
        enter(there.fileno())
        try:
            yield
        finally:
            enter(home.fileno())


def socket_in(netns, family=socket.AF_INET, kind=socket.SOCK_STREAM):
    with entered(netns):
        return socket.socket(family, kind)


def handshake(netns: str, host: str, port: int, seconds: float) -> str:
    """Returns "open", "refused" or "dropped". Kernels answer a SYN, so a slow server does not look like a closed port."""
    with socket_in(netns, socket.AF_INET6 if ":" in host else socket.AF_INET) as s:
        s.settimeout(seconds)
        try:
            s.connect((host, port))
        except TimeoutError:
            return "dropped"
        except ConnectionRefusedError:
            return "refused"
        return "open"


class Connection(http.client.HTTPConnection):
    def __init__(self, netns, end, *args):
        super().__init__(*args)
        self.netns, self.end = netns, end

    def connect(self):
        self.sock = socket_in(self.netns, socket.AF_INET6 if ":" in self.host else socket.AF_INET)
        self.sock.settimeout(max(self.end - time.monotonic(), 0.01))
        self.sock.connect((self.host, self.port))


def get(netns, url, seconds):
    """Returns what `curl -sS -m seconds url` would there: returncode, stdout, stderr. The host is an address; any HTTP
    status counts as 0."""
    u = urllib.parse.urlsplit(url)
    c = Connection(netns, time.monotonic() + seconds, u.hostname, u.port or 80)
    text, code, why = "", 0, ""
    connected = False
    try:
        c.connect()
        connected = True
        c.request("GET", (u.path or "/") + (f"?{u.query}" if u.query else ""), headers={"Accept": "*/*", "User-Agent": "curl"})
        text = c.getresponse().read().decode(errors="replace")
    except TimeoutError as e:
        code, why = TIMEOUT, e
    except http.client.RemoteDisconnected as e:
        code, why = EMPTY, e
    except (OSError, http.client.HTTPException) as e:
        code, why = BROKEN if connected else REFUSED, e
    finally:
        c.close()
    return subprocess.CompletedProcess(["GET", url], code, text, f"{url} from {netns}: {why}" if code else "")
