# SPDX-License-Identifier: GPL-2.0-or-later
"""A volume plugin that can hang and answer wrongly. Its volumes are like block devices: one node at a time can mount each."""
import json
import socketserver
import ssl
import threading
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any


class Storage:
    """What the plugins of all nodes share. Each volume is a folder of root."""

    def __init__(self, root: Path) -> None:
        root.mkdir()
        self.root = root
        self.lock = threading.Lock()
        self.mounts: dict[str, tuple[str, int]] = {}  # id -> volume, node
        self.faults: list[str] = []  # calls that a correct daemon does not make
        self.plugins: list[Plugin] = []

    def volumes(self) -> list[str]:
        return sorted(p.name.replace("+", "/") for p in self.root.iterdir())

    def fault(self, text: str) -> dict[str, Any]:
        self.faults.append(text)
        return {"Err": text}

    def answer(self, node: int, method: str, q: dict[str, Any]) -> dict[str, Any]:
        name = q.get("Name", "")
        path = self.root / name.replace("/", "+")
        nodes = {k for volume, k in self.mounts.values() if volume == name}
        if method == "Activate":
            return {"Implements": ["VolumeDriver"]}
        if method == "Capabilities":
            return {"Capabilities": {"Scope": "global"}}
        if method == "List":
            return {"Volumes": [{"Name": v} for v in self.volumes()]}
        if method == "Create":
            if path.exists():
                return {"Err": "the volume exists"}
            path.mkdir()
        if not path.exists():
            return {"Err": "no such volume"}
        if method == "Mount":
            if nodes - {node} or q["ID"] in self.mounts:
                return self.fault(f"n{node} mounts {name}, which {nodes} has")
            self.mounts[q["ID"]] = name, node
        if method == "Unmount" and self.mounts.pop(q["ID"], None) != (name, node):
            return self.fault(f"n{node} unmounts {name} with an unknown id")
        if method == "Remove":
            if nodes:
                return self.fault(f"{name} is removed while it is mounted")
            for file in path.iterdir():
                file.unlink()
            path.rmdir()
        if method == "Get":
            return {"Volume": {"Name": name, "Status": {"nodes": sorted(nodes)}}}
        return {"Mountpoint": str(path)} if method == "Path" else {"Err": ""}


class Plugin:
    def __init__(self, storage: Storage, node: int, at: Path | tuple[str, int], tls: ssl.SSLContext | None = None) -> None:
        self.at = at
        self.calls: list[str] = []
        self.hung: dict[str, threading.Event] = {}
        self.wrong: dict[str, bytes] = {}  # method -> all that it sends instead of acting
        plugin = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                method = self.path.split(".")[1]
                q = json.loads(self.rfile.read(int(self.headers["Content-Length"])) or "{}")
                gate, answer = plugin.hung.get(method), plugin.wrong.get(method)
                plugin.calls.append(method)
                if gate:
                    gate.wait()
                if answer is None:
                    with storage.lock:
                        answer = reply(storage.answer(node, method, q))
                try:
                    self.wfile.write(answer)
                except OSError:
                    pass  # the daemon has given up

        if isinstance(at, Path):
            at.parent.mkdir(parents=True, exist_ok=True)
            self.server: socketserver.BaseServer = socketserver.ThreadingUnixStreamServer(str(at), Handler)
        else:
            self.server = socketserver.ThreadingTCPServer(at, Handler)
        self.server.socket.listen(128)
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        storage.plugins.append(self)

    def hang(self, *methods: str) -> None:
        self.calls.clear()
        self.hung.update({m: threading.Event() for m in methods})

    def resume(self) -> None:
        while self.hung:
            self.hung.popitem()[1].set()

    def stop(self) -> None:
        self.resume()
        self.server.shutdown()
        self.server.server_close()
        if isinstance(self.at, Path):
            self.at.unlink(missing_ok=True)


def reply(body: dict[str, Any]) -> bytes:
    return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(body).encode()
