# SPDX-License-Identifier: GPL-2.0-or-later
"""The life of a command of docker exec, and what a client that attaches gets at once."""
import os

import pytest

from meshlab import IMAGE
from rawapi import Raw


@pytest.fixture
def box(alone):
    alone.docker(1, "run", "-d", "--name", "box", "--stop-signal", "KILL", IMAGE, "sleep", "1000")
    return alone


def create(lab, *cmd, **more):
    return lab.raw(1, "POST", "/containers/box/exec", {"Cmd": cmd, **more})


def start(lab, xid):
    return lab.raw(1, "POST", f"/exec/{xid}/start", {"Detach": True})[0]


def test_a_detached_start_tells_whether_the_process_began(box):
    xid = create(box, "sleep", "1000")[1]["Id"]
    assert start(box, xid) == 200
    assert box.get(1, f"/exec/{xid}/json")["Pid"] > 1
    assert start(box, create(box, "nothing")[1]["Id"]) == 400
    assert box.get(1, "/containers/box/json")["ExecIDs"] == [xid]


def test_refusals(box):
    xid = create(box, "true")[1]["Id"]
    box.docker(1, "pause", "box")
    status, said = create(box, "true")
    assert status == 409 and "Container box is paused" in said["message"]
    assert start(box, xid) == 409
    box.docker(1, "restart", "box")
    assert start(box, xid) == 404


def test_a_terminal_gets_the_first_input(box):
    xid = create(box, "sh", "-c", "read line; echo got $line", Tty=True, AttachStdin=True, AttachStdout=True)[1]["Id"]
    c = Raw(box.sock(1), "POST", f"/exec/{xid}/start", {"Tty": True})
    c.give(b"early\n")
    assert b"got early" in c.read()


def test_a_terminal_gives_the_last_output(box):
    for _ in range(10):
        assert box.meshctl(1, "exec", "-t", "box", "head", "-c", "100000", "/dev/zero").stdout.count("\0") == 100000


def test_a_prompt_reaches_a_client_that_reads_the_log(alone):
    alone.docker(1, "run", "-dit", "--name", "asks", IMAGE, "sh", "-c", "printf 'name? '; read name; printf 'age? '; read age")
    c = Raw(alone.sock(1), "POST", "/containers/asks/attach?logs=1&stream=1&stdin=1&stdout=1")
    assert c.until(b"name? ")
    c.give(b"x\n")
    assert c.until(b"age? ")
    c.give(b"1\n")
    c.read()
    assert alone.docker(1, "logs", "asks").stdout.splitlines() == ["name? x", "age? 1"]


def test_no_stream_is_a_file_of_the_host(box):
    """The runtime makes the user the owner of a process's streams, and a process can change the mode of its own."""
    before = os.stat("/dev/null")
    for tty in ([], ["-t"]):
        seen = box.docker(1, "exec", "-u", "1234", *tty, "box", "stat", "-Lc", "%d:%i", "/proc/self/fd/0", "/proc/self/fd/1", "/proc/self/fd/2")
        assert f"{before.st_dev}:{before.st_ino}" not in seen.stdout.split()
    assert box.docker(1, "exec", "box", "stat", "-Lc", "%d:%i", "/proc/1/fd/0").stdout.strip() != f"{before.st_dev}:{before.st_ino}"
    assert os.stat("/dev/null").st_uid == before.st_uid
    assert box.docker(1, "exec", "box", "cat").stdout == ""
