# SPDX-License-Identifier: GPL-2.0-or-later
"""The access log of a lab's front door, read by fail2ban. The lab's client is a trusted proxy."""
import base64
import json
import re
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from door import TIMEOUT, Door
from meshlab import ROOT, wait_for
from nshttp import socket_in

FILTER = f'{ROOT}/docs/examples/fail2ban-door.conf[status="403"]'
FORGED = 'x mesh-door[1]: 192.0.2.66 - - [01/Jan/2026:00:00:00 +0000] "GET /" 403 1 \\'
OFFICE, STRANGERS = "192.0.2.7", ["203.0.113.9", "2001:db8::9"]


def configure(door: Door, *flags: str) -> str:
    return str(door.lab.meshctl(1, "route", "configure", *flags).stdout)


@pytest.fixture
def logged(door: Door) -> Iterator[Door]:
    configure(door, "--trusted-proxies", door.lab.client_addr, "--log-driver", "json-file", "--max-header-size", "64k")
    yield door
    configure(door, "--trusted-proxies", "", "--proxy-protocol-from", "", "--log-driver", "none", "--max-header-size", "0")


def visit(door: Door) -> None:
    """Each client tries to hide its status, and to have another one banned."""
    user = base64.b64encode(b'a "[b]\n:secret').decode()
    for client in *STRANGERS, OFFICE:
        headers = {"X-Forwarded-For": f"192.0.2.66, {client}", "User-Agent": FORGED, "Referer": FORGED * 9, "Authorization": f"Basic {user}"}
        path = "/?last" if client == OFFICE else '/wp-login.php?"' + "a" * 60000
        assert door.get("web.test", path, headers, via=2, tls=False).status == (200 if client == OFFICE else 403)


def failures(door: Door, log: Path, jail: str = FILTER) -> list[str]:
    found = door.lab.run(["fail2ban-regex", "--usedns", "no", "-o", "ip", str(log), jail]).stdout.split()
    return [address for address in found if address != door.lab.client_addr]


@pytest.mark.long
def test_fail2ban_finds_the_clients_behind_a_proxy(logged: Door, tmp_path: Path) -> None:
    door, lab = logged, logged.lab
    door.create("web", labels={"mesh.http.tls": "off", "mesh.publish.sources": OFFICE})
    door.wait("web.test", 2, tls=False, headers={"X-Forwarded-For": OFFICE})
    folders = Path(lab.state(2), "containers")
    log, = wait_for(lambda: list(folders.glob("acce55000*/*-json.log")), what="the log's file")
    assert door.get("no.test", "/wp-login.php", {"X-Forwarded-For": "203.0.113.1"}, via=2, tls=False).status == 404
    wait_for(lambda: "no.test" in log.read_text(), what="the line")
    lab.verb("kill", 2)
    try:
        visit(door)
    finally:
        lab.verb("start", 2)
    wait_for(lambda: "?last" in log.read_text(), what="the lines that have waited for the daemon")
    assert failures(door, log) == STRANGERS
    lines = [json.loads(line)["log"] for line in log.read_text().splitlines()]
    assert re.fullmatch(r'192.0.2.7 - a\\x20\\x22\\x5Bb\\x5D\\x0A \[.{20} \+0000] "GET /\?last HTTP/1.1" 200 \d+ "[^"]+" "[^"]+" web.test \w+ \d+ms\n', lines[-1])
    assert {line.split()[0] for line in lines} == {OFFICE, *STRANGERS, "203.0.113.1"}, "the node's own probes are left out"
    (tmp_path / "bare").write_text("".join(lines))
    assert failures(door, tmp_path / "bare", "nginx-botsearch") == ["203.0.113.1"]

    with socket_in(f"mesh-{lab.name}-client", kind=socket.SOCK_DGRAM) as s:
        s.settimeout(TIMEOUT)
        s.bind((lab.client_addr, 0))
        configure(door, "--log-driver", "syslog", "--log-opt", "syslog-address=udp://{}:{}".format(*s.getsockname()))
        wait_for(lambda: not log.exists(), what="the old log to go")
        visit(door)
        (tmp_path / "syslog").write_bytes(b"".join(s.recv(65536) for _ in range(3)))
    assert failures(door, tmp_path / "syslog") == STRANGERS and " web.test web " in (tmp_path / "syslog").read_text()
    assert "trusted prox" in lab.meshctl(1, "why", "web", rc=None).stdout
    configure(door, "--log-driver", "none")
    wait_for(lambda: not list(folders.glob("acce55000*")), what="the log to go")


def test_wrong_settings_change_nothing(logged: Door) -> None:
    before = configure(logged, "--proxy-protocol-from", "192.0.2.1/32\n2001:DB8::/32")
    assert [line.split()[-1] for line in before.splitlines()] == [logged.lab.client_addr, "192.0.2.1,2001:db8::/32", "bytes", "json-file"]
    for flag, words in {"--trusted-proxies=cdn": "no address or range", "--proxy-protocol-from=10.0.0.1/8": "the range is 10.0.0.0/8", "--log-driver=local": "use json-file",
                        "--max-header-size=1m": "16k to 64k",
                        "--log-driver=gelf": "gelf-address", "--log-driver=awslogs": "no log driver named", "--log-opt=tag=a": "needs --log-driver"}.items():
        done = logged.lab.meshctl(1, "route", "configure", flag, rc=None)
        assert done.returncode and words in done.stderr
    assert configure(logged) == before
