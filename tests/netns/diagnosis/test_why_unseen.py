# SPDX-License-Identifier: GPL-2.0-or-later
"""Services whose tasks run and listen, and that are not well all the same. The tests share one node."""
import json
from collections.abc import Iterator
from typing import Any

import pytest
from door import Door
from meshlab import IMAGE, Lab, wait_for


@pytest.fixture(scope="module")
def one(machine: None) -> Iterator[Any]:
    lab = Lab("wu", nodes=1, plane="nft")
    try:
        yield lab
    finally:
        lab.down()


def test_files_that_no_later_task_gets_are_named(one: Any) -> None:
    """The image declares three volumes: one for its rows, one that has only the image's file, and /tmp. A global service keeps none."""
    one.meshctl(1, "run", "--name", "base", IMAGE, "sh", "-c", "mkdir -p /db/data /defaults && echo a >/defaults/file")
    one.meshctl(1, "commit", "--change", "VOLUME /db/data /defaults /tmp", "base", "db:1")
    stack = json.dumps({"services": {"db": {"image": "db:1", "command": "sleep 1000", "stop_grace_period": "0s", "volumes": ["rows:/db"], "deploy": {"mode": "global"}}},
                        "volumes": {"rows": {}}})

    def deploy(*flags: str) -> str:
        return str(one.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", *flags, "-c", "-", "shop", stdin=stack).stderr)

    deploy()
    one.wait_running("shop_db", 1)
    assert "no later task" not in deploy("--dry-run")
    one.meshctl(1, "exec", "shop_db", "sh", "-c", "test -s /defaults/file && echo 1 >/db/data/rows && echo 1 >/tmp/scratch")
    for said in one.meshctl(1, "why", "--no-connect", "shop_db", rc=1).stdout, deploy("--dry-run"), deploy():
        assert said.count("no later task") == 1 and "the files in /db/data:" in said, said
    for command in ("update", "-d", "--label-add=a=b"), ("rollback", "-d"):
        assert "the files in /db/data:" in one.meshctl(1, "service", *command, "shop_db").stderr
    one.meshctl(1, "stack", "rm", "shop")


# Each host name has its own fault. busybox's nc runs this for every connection.
# The body of cuts exceeds the proxy's buffer, so the proxy passes the header on before it reads the end.
SERVER = r"""
read -r _ path _
while read -r key value && [ -n "$value" ]; do case $key in [Hh]ost:) host=${value%.test*};; esac; done
case $host$path in
closes/) exit;;
cuts/) printf 'HTTP/1.1 200 OK\r\ncontent-length: 900000\r\n\r\n'; echo "error: no table" >/proc/1/fd/2; exec head -c 100000 /dev/zero;;
itself/) to=https://itself.test;;
plain/) to=http://plain.test/;;
pair/ | moved/) to='/login?a=b';;
pair/login*) to=/;;
*) exec printf 'HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n';;
esac
printf 'HTTP/1.1 302 Found\r\nlocation: %s\r\ncontent-length: 0\r\nconnection: close\r\n\r\n' "$to"
"""


@pytest.fixture(scope="module")
def site(one: Any) -> Any:
    names = ",".join(f"{host}.test" for host in ("closes", "cuts", "itself", "plain", "pair", "moved", "well"))
    one.create("--name", "site", "--stop-grace-period", "0s", "-l", f"mesh.http.host={names}", IMAGE, "nc", "-ll", "-p", "8000", "-e", "sh", "-c", SERVER)
    Door(one).wait("well.test")
    return one


CIRCLE = "are redirected in a circle"
FAULTS = [(version, host, said) for version in ("--http1.1", "--http2")
          for host, said in (("closes", "get status 502 from the proxy"), ("cuts", "end with a broken connection"),
                             ("itself", CIRCLE), ("plain", CIRCLE), ("pair", CIRCLE))]


def visit(lab: Any, url: str, *flags: str) -> list[str]:
    """Returns the warnings after the request."""
    lab.client("curl", "-sk", "--connect-to", f"::{lab.addr(1)}:", *flags, url, rc=None)
    return [f["Text"] for f in lab.get(1, "/_mesh/why?watch=0&name=site")["Findings"] if f["Severity"] != "info"]


@pytest.mark.parametrize("version, host, said", FAULTS)
def test_visitors_who_get_nothing_are_failures(site: Any, version: str, host: str, said: str) -> None:
    try:
        wait_for(lambda: visit(site, f"https://{host}.test/", version, "-L", "--max-redirs", "20") == [f"requests for {host}.test {said}"], 30, said)
    finally:
        wait_for(lambda: not visit(site, f"https://{host}.test/page"), what="a page to end the warning")


def test_a_redirect_that_nobody_follows_is_no_circle(site: Any) -> None:
    assert not visit(site, "https://moved.test/", *["https://moved.test/"] * 15)
    said = site.meshctl(1, "why", "site").stdout
    assert "a request to it succeeded" in said and "\nunknown  whether public DNS" in said, said


@pytest.mark.parametrize("flag, url", [("--label=mesh.http.host=stuck.test", "https://stuck.test/"), ("--publish=8071:8000", "http://stuck.test:8071/")])
def test_requests_that_a_program_never_answers_are_shown(one: Any, flag: str, url: str) -> None:
    """HAProxy may not notice that a client of HTTP/1.1 has left, and no proxy sees a published port."""
    one.create("--name", "stuck", "--stop-grace-period", "0s", flag, IMAGE, "nc", "-ll", "-p", "8000", "-e", "sleep", "1000")

    def is_shown() -> bool:
        one.client("curl", "-sk", "--http1.1", "-m", "0.5", "--connect-to", f"::{one.addr(1)}:", url, rc=None)
        return any("no answer" in f["Text"] for f in one.get(1, "/_mesh/why?watch=0&name=stuck")["Findings"] if f["Cause"] == "requests")

    try:
        wait_for(is_shown, what="the requests without an answer")
    finally:
        one.meshctl(1, "service", "rm", "stuck")


BROKEN_API = r"""
while read -r _ value && [ -n "$value" ]; do :; done
printf 'Traceback (most recent call last):\n  File "/app/api.py", line 7, in get\nKeyError: nmae\n' >/proc/1/fd/2
printf 'HTTP/1.1 500 Error\r\ncontent-length: 0\r\nconnection: close\r\n\r\n'
"""


def test_the_error_of_a_service_behind_another_is_shown(one: Any) -> None:
    """The service front only passes the bytes on."""
    one.meshctl(1, "network", "create", "-d", "overlay", "behind")
    server = ("--network", "behind", "--stop-grace-period", "0s", IMAGE, "nc", "-ll", "-p", "8000", "-e")
    one.create("--name", "api", *server, "sh", "-c", BROKEN_API)
    one.create("--name", "front", "-l", "mesh.http.host=front.test", *server, "nc", "api", "8000")

    def is_shown() -> bool:
        one.client("curl", "-sk", "--connect-to", f"::{one.addr(1)}:", "https://front.test/", rc=None)
        said = one.meshctl(1, "why", "--no-connect", "front", rc=None).stdout
        assert "it calls api, which has logged" in said and "KeyError: nmae" in said, said
        return True

    wait_for(is_shown, what="the error of api")
    assert "KeyError: nmae" in one.meshctl(1, "why", "--no-connect", "api", rc=None).stdout
