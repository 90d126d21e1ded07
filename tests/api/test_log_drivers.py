# SPDX-License-Identifier: GPL-2.0-or-later
"""Logs leave a node: by files that a shipper mounts, and by drivers to rsyslog, systemd-journald and receivers of GELF and Fluentd's protocol.

All receivers run in the lab's namespaces, the journal with a /run of its own.
"""
import gzip
import json
import os
import re
import socket
import subprocess
import time
import zlib
from pathlib import Path
from typing import Any, Callable

import msgpack
import pytest

from meshlab import IMAGE, MESHD, wait_for
from nshttp import socket_in

pytestmark = pytest.mark.any_plane

TALK = "echo out; sleep 0.1; echo 'err é' >&2"


def options(driver: str, *pairs: str) -> list[str]:
    return ["--log-driver", driver, *(word for pair in pairs for word in ("--log-opt", pair))]


def receiver(lab: Any, kind: int) -> tuple[socket.socket, str]:
    """A socket outside the cluster, and its address. One of TCP does not listen yet."""
    s: socket.socket = socket_in(f"mesh-{lab.name}-client", kind=kind)
    s.settimeout(60)
    s.bind((lab.client_addr, 0))
    return s, "{}:{}".format(*s.getsockname())


def metric(lab: Any, name: str, driver: str) -> int:
    found = re.search(rf'^mesh_log_{name}{{driver="{driver}"}} (\d+)$', lab.raw(1, "GET", "/metrics")[1].decode(), re.M)
    assert found
    return int(found[1])


def test_a_shipper_and_portainer_find_the_files(lab: Any) -> None:
    talk = lab.create("--name", "talk", "--constraint", "node.hostname==n2", "--mount", "src=pages,dst=/d", "-e", "ZONE=a", "-e", "KEY=b",
                      *options("json-file", "tag={{.Name}}", "labels=com.docker.swarm.service.name", "env-regex=^Z"),
                      IMAGE, "sh", "-c", "echo page >/d/p; echo hello; exec sleep 600")[0]
    cid = talk["Status"]["ContainerStatus"]["ContainerID"]
    log = Path(lab.get(2, f"/containers/{cid}/json")["LogPath"])
    line = json.loads(wait_for(log.read_text, 20, "the line"))
    assert list(line) == ["log", "stream", "attrs", "time"] and (line["log"], line["stream"]) == ("hello\n", "stdout")
    assert line["attrs"] == {"tag": f"talk.1.{talk['ID']}", "com.docker.swarm.service.name": "talk", "ZONE": "a"}

    mounts = [f"--mount=type=bind,src={p},dst={p},readonly" for p in ("/var/run/docker.sock", "/var/lib/docker/volumes", "/var/lib/docker/containers")]
    agent = lab.create("--name", "agent", "--constraint", "node.hostname==n2", *mounts, IMAGE)[0]
    assert json.loads(lab.exec(agent, "cat", f"/var/lib/docker/containers/{cid}/{cid}-json.log").stdout) == line
    about = json.loads(lab.exec(agent, "cat", f"/var/lib/docker/containers/{cid}/config.v2.json").stdout)
    assert about["Name"] == "/" + line["attrs"]["tag"] and about["Config"]["Labels"]["com.docker.swarm.task.id"] == talk["ID"]
    assert lab.exec(agent, "cat", "/var/lib/docker/volumes/pages/_data/p").stdout == "page\n"
    if not os.path.exists("/var/lib/docker"):
        assert lab.docker(2, "run", "--rm", "-v", "/var/lib/docker:/all:ro", IMAGE, "ls", "/all").stdout == "containers\nvolumes\n"
    lab.docker(1, "service", "rm", "talk")
    wait_for(lambda: not log.parent.exists(), 40, "the folder to go with its container")


RSYSLOG = """
global(workDirectory="{dir}" defaultNetstreamDriverCAFile="{dir}/cert.pem" defaultNetstreamDriverCertFile="{dir}/cert.pem"
       defaultNetstreamDriverKeyFile="{dir}/key.pem" net.enableDNS="off")
module(load="imudp")
module(load="imptcp")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
module(load="imuxsock" sysSock.use="off")
input(type="imudp" port="514" ruleset="all")
input(type="imptcp" port="514" ruleset="all")
input(type="imtcp" port="6514" ruleset="all")
input(type="imuxsock" socket="{dir}/log" ruleset="all")
template(name="fields" type="string" string="%programname%|%pri-text%|%hostname%|%msg%\\n")
ruleset(name="all") {{ action(type="omfile" file="{dir}/lines" template="fields") }}
"""


def test_rsyslog(lab: Any, tmp_path: Path) -> None:
    if not os.path.exists("/usr/sbin/rsyslogd"):
        pytest.skip("probed for /usr/sbin/rsyslogd")
    at, cert, key, lines = lab.client_addr, tmp_path / "cert.pem", tmp_path / "key.pem", tmp_path / "lines"
    lab.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=logs",
             "-addext", f"subjectAltName=IP:{at}", "-keyout", str(key), "-out", str(cert)])
    (tmp_path / "conf").write_text(RSYSLOG.format(dir=tmp_path))
    lines.touch()
    lab.spawn(0, "/usr/sbin/rsyslogd", "-n", "-iNONE", "-f", str(tmp_path / "conf"), stderr=subprocess.DEVNULL)
    wait_for((tmp_path / "log").exists, 30, "rsyslog")
    tls = [f"syslog-address=tcp+tls://{at}:6514", f"syslog-tls-cert={cert}", f"syslog-tls-key={key}"]
    ways = {"udp": [f"syslog-address=udp://{at}", "syslog-format=rfc3164"],
            "tcp": [f"syslog-address=tcp://{at}", "syslog-format=rfc5424"],
            "tls": [*tls, f"syslog-tls-ca-cert={cert}", "syslog-format=rfc5424micro"],
            "trusting": [*tls, "syslog-tls-skip-verify=true", "syslog-format=rfc3164"],
            "unix": [f"syslog-address=unix://{tmp_path}/log"]}
    for tag, more in {"stranger": tls, **ways}.items():
        lab.docker(1, "run", "--rm", "--network", "none", *options("syslog", f"tag={tag}", "syslog-facility=local3", *more), IMAGE, "sh", "-c", TALK)
    wait_for(lambda: lines.read_text().count("|local3.") >= 2 * len(ways), 40, "all lines")
    got = [line.split("|") for line in lines.read_text().splitlines() if "|local3." in line]
    assert sorted((tag, level, text.strip()) for tag, level, _, text in got) == sorted(
        (tag, *line) for tag in ways for line in (("local3.info", "out"), ("local3.err", "err é")))
    assert {host.split(".")[0] for tag, _, host, _ in got if tag in ("udp", "tcp", "tls")} == {socket.gethostname().split(".")[0]}
    wait_for(lambda: re.search(r'receiver takes nothing.*:6514 reason="TLS: ', lab.log(1)), 20, "the unknown certificate to be refused")


def gelf_message(s: socket.socket, unpack: Callable[[bytes], bytes]) -> Any:
    data = s.recv(65536)
    if data[:2] == b"\x1e\x0f":
        chunks = sorted([data, *(s.recv(65536) for _ in range(data[11] - 1))])  # datagrams may overtake each other
        assert [(c[2:10], c[10]) for c in chunks] == [(data[2:10], i) for i in range(len(chunks))] and max(map(len, chunks)) <= 1420
        data = b"".join(c[12:] for c in chunks)
    return json.loads(unpack(data))


def test_gelf(lab: Any) -> None:
    long = os.urandom(3000).hex()
    unpackers: dict[str, Callable[[bytes], bytes]] = {"": gzip.decompress, "zlib": zlib.decompress, "none": bytes}
    for compression, unpack in unpackers.items():
        s, at = receiver(lab, socket.SOCK_DGRAM)
        with s:
            lab.docker(1, "run", "--rm", "--name", "teller", "-l", "team=shop", "-e", f"LONG={long}",
                       *options("gelf", f"gelf-address=udp://{at}", "labels=team", f"gelf-compression-type={compression}"), IMAGE, "sh", "-c", "echo $LONG")
            m = gelf_message(s, unpack)
        assert (m["version"], m["short_message"], m["level"], m["_team"]) == ("1.1", long, 6, "shop") and abs(m["timestamp"] - time.time()) < 600
        assert (m["_container_name"], m["_image_name"], m["_command"], m["_tag"]) == ("teller", IMAGE, "sh -c echo $LONG", m["_container_id"][:12])
    s, at = receiver(lab, socket.SOCK_STREAM)
    with s:
        s.listen()
        lab.docker(1, "run", "--rm", *options("gelf", f"gelf-address=tcp://{at}"), IMAGE, "sh", "-c", TALK)
        with s.accept()[0] as c, c.makefile("rb") as stream:
            assert [(m["level"], m["short_message"]) for m in map(json.loads, stream.read().split(b"\0")[:-1])] == [(6, "out"), (3, "err é")]


def test_fluentd_comes_late_and_the_daemon_restarts(lab: Any) -> None:
    s, at = receiver(lab, socket.SOCK_STREAM)
    with s:
        task = lab.create("--name", "late", "--constraint", "node.hostname==n1", *options("fluentd", f"fluentd-address={at}", "tag=docker.late",
                          "fluentd-request-ack=true", "fluentd-sub-second-precision=true", "fluentd-retry-wait=100ms"),
                          IMAGE, "sh", "-c", "trap 'echo last; exit' TERM; echo first; printf '%20000s\\n' x; sleep 600 & wait")[0]
        wait_for(lambda: metric(lab, "containers_waiting", "fluentd") == 1, 20, "the receiver to be missed")
        assert lab.docker(1, "service", "logs", "--raw", "late").stdout.startswith("first\n")
        lab.verb("kill", 1)
        lab.verb("start", 1)
        s.listen()
        records: list[dict[str, str]] = []
        with s.accept()[0] as c, c.makefile("rb", buffering=0) as stream:
            c.settimeout(60)
            for tag, entries, option in msgpack.Unpacker(stream):
                assert tag == "docker.late" and all(t.code == 0 and abs(int.from_bytes(t.data[:4], "big") - time.time()) < 600 for t, _ in entries)
                c.sendall(msgpack.packb({"ack": option["chunk"]}))
                records += [record for _, record in entries]
                if len(records) == 3:
                    wait_for(lambda: lab.docker(1, "service", "rm", "late", rc=None).returncode == 0, 30, "the manager")
    assert records[0] == {"container_id": task["Status"]["ContainerStatus"]["ContainerID"], "container_name": f"/late.1.{task['ID']}",
                          "source": "stdout", "log": "first"}
    assert [(len(r["log"]), r["partial_ordinal"], r["partial_last"]) for r in records[1:3]] == [(16384, "1", "false"), (3616, "2", "true")]
    assert records[1]["partial_id"] == records[2]["partial_id"] and [r["log"] for r in records[3:]] == ["last"]


def test_a_receiver_that_does_not_read_stops_no_container(lab: Any) -> None:
    s, at = receiver(lab, socket.SOCK_STREAM)
    before = metric(lab, "lines_dropped_total", "fluentd")
    with s:
        s.listen()
        lab.docker(1, "run", "-d", "--name", "flood", *options("fluentd", f"fluentd-address={at}", "cache-max-size=100k", "cache-max-file=2"),
                   IMAGE, "seq", "300000")
        assert lab.docker(1, "wait", "flood").stdout == "0\n"
        assert lab.docker(1, "logs", "--tail", "1", "flood").stdout == "300000\n"
        expected, gone = 1, 0
        with s.accept()[0] as c, c.makefile("rb") as stream:
            for _, _, record in msgpack.Unpacker(stream):
                notice = re.match(r"\((\d+) lines are gone", record["log"])
                assert notice or record["log"] == str(expected)
                expected += int(notice[1]) if notice else 1
                gone += int(notice[1]) if notice else 0
    assert expected == 300001 and gone == metric(lab, "lines_dropped_total", "fluentd") - before > 0
    assert "lines of a log were dropped before they could be sent container=flood" in lab.log(1)
    lab.docker(1, "rm", "flood")


def test_what_cannot_work_is_refused_at_creation(lab: Any) -> None:
    for argv, words in [(options("awslogs"), "no log driver named 'awslogs' is registered: use json-file"),
                        (options("gelf"), "add --log-opt gelf-address=")]:
        assert words in lab.docker(1, "service", "create", "-d", *argv, IMAGE, rc=1).stderr
        assert words in lab.docker(1, "create", *argv, IMAGE, rc=1).stderr
    assert lab.get(1, "/services") == []
    assert {"journald", "syslog", "gelf", "fluentd"} < set(lab.get(1, "/info")["Plugins"]["Log"])


JOURNALD = "/lib/systemd/systemd-journald"
# A daemon whose /run has nothing but the lab's files, so that the machine's journal is out of its reach.
OWN_RUN = """#!/bin/sh
exec unshare -m sh -c 'kept=$(mktemp -d) && mount --bind /run/mesh $kept && mount -t tmpfs tmpfs /run && mkdir /run/mesh &&
mount --move $kept /run/mesh && rmdir $kept && exec {} "$@"' meshd "$@"
"""
# The journal of a namespace leaves the kernel's log alone. Without the machine's users it cannot turn on auditing either.
OWN_JOURNAL = f"""set -e; mkdir -p /run/systemd/journal /run/log/journal
printf '[Journal]\\nStorage=volatile\\nAudit=\\n' >/etc/systemd/journald@test.conf
echo 0123456789abcdef0123456789abcdef >/etc/machine-id
RUNTIME_DIRECTORY=/run/systemd/journal exec {JOURNALD} test"""


def test_journald(fresh_lab: Any, tmp_path: Path) -> None:
    if not os.path.exists(JOURNALD):
        pytest.skip(f"probed for {JOURNALD}")
    wrapper = tmp_path / "meshd"
    wrapper.write_text(OWN_RUN.format(MESHD))
    wrapper.chmod(0o755)
    lab = fresh_lab(nodes=1, init=False, env={"MESHD": str(wrapper)})
    node = ["nsenter", "-t", str(lab.pid(1)), "-m", "-n"]
    assert "systemd" not in lab.run([*node, "ls", "/run"]).stdout
    lab.spawn(None, *node, "unshare", "-Urm", "sh", "-c", "mount -t tmpfs tmpfs /etc && mount -t tmpfs tmpfs /var/log && mkdir /etc/systemd || exit\n" + OWN_JOURNAL)
    lab.docker(1, "run", "--name", "teller", "-l", "com.x.team=a\nb", *options("journald", "tag=shop", "labels=com.x.team"), IMAGE, "sh", "-c", TALK)

    def entries() -> list[Any]:
        found = lab.run([*node, "journalctl", "--file", "/run/log/journal/*/*.journal", "-o", "json", "CONTAINER_NAME=teller"], rc=None).stdout.splitlines()
        return [json.loads(line) for line in found] if len(found) == 2 else []
    out, err = wait_for(entries, 40, "both lines in the journal", every=0.3)
    assert [(e["MESSAGE"], e["PRIORITY"]) for e in (out, err)] == [("out", "6"), ("err é", "3")]
    assert (out["SYSLOG_IDENTIFIER"], out["CONTAINER_TAG"], out["IMAGE_NAME"], out["COM_X_TEAM"]) == ("shop", "shop", IMAGE, "a\nb")
    about = lab.get(1, "/containers/teller/json")
    assert (out["CONTAINER_ID"], out["CONTAINER_ID_FULL"], about["LogPath"]) == (about["Id"][:12], about["Id"], "")
    assert lab.docker(1, "logs", "teller").stdout == "out\n"
