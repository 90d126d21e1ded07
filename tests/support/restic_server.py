# SPDX-License-Identifier: GPL-2.0-or-later
"""A restic repository for tests. As a program, it serves one by restic's REST protocol, and takes webhooks at /hook:

    restic_server.py FOLDER PORT

While FOLDER/hold exists, the lock of the next `restic backup` waits, and FOLDER/held shows that. Posts are appended to FOLDER/posts.
A GET of the path that FOLDER/refused names is answered with 403."""
import base64
import hashlib
import http.server
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from repository import Server

PASSWORD = "made-up"
# The key that `restic init` makes costs half a second of CPU for each command. This one has scrypt's least cost.
KEY = ('{"kdf": "scrypt", "N": 16, "r": 1, "p": 1, "salt": '
       '"jc3vlh17UpOIt8GMVOKjEPiH/JzUd0AIAm7f4S4+vobiMQ5o9uBtSJqALR+/lGKykjq2CgyAbJ9TujW2kOWLsQ==", "data": "7Vscs2VYlV0ntg2+1dgQfuHewIcpytlLXXJAs2w'
       'HssxO3gdG5yvnfP+5Z5/lQ6d8MHKvtsPDs7fQngjMAIJu4IqHT4G/nq/O2LD5A4hHMS7+5xeOIr3U/7082/ls7Qvi/2Fhic6cH6Dvpg79MfjnRligDZcKr4PLC2itybM/t85Ourvj0MZ'
       'TpyxJ+spgSDwqBn50+ZXOJ8acAvddpaDmfSDK0hUfkA=="}')
CONFIG = ('1ANW171jjKCucrqTbnQu9jtL8ts8NFfZBOR3sVUhieqwWq4nEJfuSo/6WBPtCnSxv5e93mlHwE3EOlhRb/ONJTJ76hisurqrEw7X0T2WfORNVfBQ9b+ay7lC6uqqee9oCc9l1aySoWJe'
          'Ayr+rBgww9Jg8ikn8FFB1SMbl1Neumzqgm6wRHpwBP2wxHoZuoguFQR+x3u44Shl+MbsmUInNw==')


class Restic:
    def __init__(self, folder: Path) -> None:
        self.folder, self.env_file = folder / "repository", folder / "restic.env"
        for name in "keys", "index", "locks", "snapshots", "data":
            (self.folder / name).mkdir(parents=True)
        (self.folder / "config").write_bytes(base64.b64decode(CONFIG))
        (self.folder / "keys" / hashlib.sha256(KEY.encode()).hexdigest()).write_text(KEY)
        self.env_file.write_text(f"export RESTIC_PASSWORD='{PASSWORD}'\n")
        subprocess.run(["chown", "-R", "65532:65532", self.folder], check=True)
        self.flags = ["--repository", str(self.folder), "--env-file", str(self.env_file)]

    def run(self, *args: str, stdin: bytes = b"") -> bytes:
        return subprocess.run(["restic", "--no-cache", "-r", self.folder, *args], input=stdin, stdout=subprocess.PIPE, check=True,
                              env={"PATH": os.environ["PATH"], "RESTIC_PASSWORD": PASSWORD}).stdout

    def files(self) -> list[str]:
        """The path of each snapshot."""
        return sorted(s["paths"][0] for s in json.loads(self.run("snapshots", "--no-lock", "--json")))


class Handler(http.server.BaseHTTPRequestHandler):
    def file(self) -> Path:
        kind, _, name = self.path.strip("/").partition("/")
        return Path(kind, name[:2] if kind == "data" else "", name)

    def answer(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/vnd.x.restic.rest.v2")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    def do_GET(self) -> None:
        if Path("refused").exists() and Path("refused").read_text() == self.path:
            self.answer(403)
        elif self.file().is_dir():
            self.answer(200, json.dumps([{"name": f.name, "size": f.stat().st_size} for f in self.file().rglob("*") if f.is_file()]).encode())
        elif not self.file().exists():
            self.answer(404)
        else:
            first, last = self.headers.get("Range", "bytes=0-")[6:].split("-")
            self.answer(206 if "Range" in self.headers else 200, self.file().read_bytes()[int(first):int(last) + 1 if last else None])

    do_HEAD = do_GET

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        while self.path.startswith("/locks/") and Path("hold").exists():
            Path("held").touch()
            time.sleep(0.01)
        if self.path == "/hook":
            with open("posts", "ab") as f:
                f.write(body + b"\n")
        else:
            self.file().parent.mkdir(exist_ok=True)
            self.file().write_bytes(body)
        self.answer(200)

    def do_DELETE(self) -> None:
        self.file().unlink(missing_ok=True)
        self.answer(200)


if __name__ == "__main__":
    os.chdir(sys.argv[1])
    server = Server(("::", int(sys.argv[2])), Handler)
    print("listening", flush=True)
    server.serve_forever()
