# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the commands that `meshctl why` advises, with their capitals filled in. The service must be well afterwards.

tests/advice.txt names the test of each command. These are the situations that need no more than a line.
"""
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from advice import after, calls, create, filled, in_sentence, named, obey, run, start, wait_well
from meshlab import IMAGE, Lab, wait_for

pytestmark = pytest.mark.long


class Advice(NamedTuple):
    name: str
    create: str  # after `service create`; IMG and DIR are filled in
    cause: str
    chosen: str  # the commands that contain this are run
    words: dict[str, str] = {}
    then: str = ""  # breaks it once it runs; CONTAINER is filled in
    first: str = ""  # runs before the service is created


SLEEP = {"PROGRAM ARGUMENTS": "sleep 1000"}
TWO_PORTS = "IMG sh -c 'httpd -p 0.0.0.0:9000; exec httpd -f -p 0.0.0.0:80'"
ADVICE = [
    Advice("variable", after(": ${API_TOKEN?}"), "crash", "--env-add", {"VALUE": "x"}),
    Advice("ends", "IMG sh", "ends", "--args", SLEEP),
    Advice("usage", "IMG httpd --nonsense", "crash", "--args", SLEEP),
    Advice("script", "--config source=script,target=/script IMG /script", "command", "--entrypoint"),
    Advice("entry-script", "--config source=entry,target=/entry --entrypoint /entry " + after("true"), "command", "--entrypoint"),
    Advice("no-program", "IMG qqqqqqqq 1000", "command", "--args", {"PROGRAM": "sleep"}),
    Advice("rights", "--user nobody " + after("touch /x"), "crash", "--user", {"UID": "0"}),
    Advice("change-of-user", "--cap-drop ALL " + after("chown nobody /tmp && su -s /bin/sh -c true nobody"), "crash", "--cap-add"),
    Advice("secret-owner", "--user 7 --secret source=token,mode=0400 " + after("cat /run/secrets/token"), "crash", "uid=7"),
    Advice("check-path", "--health-interval 1s --health-retries 1 --health-cmd 'wget -qO- 127.0.0.1/up' IMG httpd -f", "health", "--health-cmd",
           {"COMMAND": "wget -qO- 127.0.0.1/etc/passwd"}),
    Advice("no-user", "--user anna IMG", "user", "--user", {"UID:GID": "7:7"}),
    Advice("no-secret", after("cat /run/secrets/token"), "crash", "--secret-add"),
    Advice("new-secret", after("cat /run/secrets/fresh"), "crash", "secret", {"FILE": "-"}),
    Advice("new-folder", "--read-only " + after("mkdir -p /bin/cache"), "crash", "--mount-add", {"VOLUME": "cache"}),
    Advice("beside-files", "--read-only " + after("touch /bin/x"), "crash", "--read-only"),
    Advice("hidden", "--mount type=tmpfs,dst=/etc " + after("cat /etc/passwd"), "crash", "--mount-rm /etc", {"MOUNT": "type=tmpfs,dst=/d"}),
    Advice("no-file", after("cat /etc/app.conf"), "crash", "--config-add", {"CONFIG": "script"}),
    Advice("capability", after("ip link set lo mtu 9000"), "crash", "--cap-add"),
    Advice("processes", "--limit-pids 8 " + after("for i in 1 2 3 4 5 6 7 8 9; do sleep 1000 & done"), "crash|pids", "--limit-pids"),
    Advice("files", "--ulimit nofile=100 " + after("paste" + " /dev/null" * 110), "crash|files", "--ulimit-add"),
    Advice("mount-ro", "--mount type=bind,src=DIR,dst=/d,ro " + after("touch /d/x"), "crash", "--mount-add", {"MOUNT": "type=tmpfs,dst=/d"}),
    Advice("mount-type", "--mount dst=/d,volume-opt=type=nosuchfs,volume-opt=device=x IMG", "mount", "--mount-add", {"MOUNT": "type=tmpfs,dst=/d"}),
    Advice("no-source", "--restart-delay 2s --mount type=bind,src=DIR/absent,dst=/d IMG", "mount", "mkdir"),
    Advice("workdir", "--workdir /etc/passwd IMG", "workdir", "--workdir"),
    Advice("sysctl", "--sysctl net.ipv4.nonsense=1 IMG", "sysctl", "--sysctl-rm", {"NAME": "net.ipv4.nonsense"}),
    Advice("ulimit", "--ulimit nofile=5 IMG", "ulimit", "--ulimit-add"),
    Advice("signal", "--stop-signal SIGNONE IMG", "signal", "--stop-signal"),
    Advice("no-registry", "127.0.0.1:1/app:1", "registry", "--image", {"IMAGE": IMAGE}),
    Advice("given-up", "--restart-condition none --mount type=bind,src=DIR,dst=/d " + after("! mkdir /d/once"), "restarts", "--force"),
    Advice("check-typo", "--health-interval 1s --health-cmd wgte IMG", "health", "--health-cmd", {"COMMAND": "true"}),
    Advice("check-early", "--health-interval 1s --health-retries 1 --health-cmd 'test -e /up' " + after("sleep 4; touch /up"), "health", "--health-start-period"),
    Advice("no-shell", "IMG echo 'a b' && sleep 1000", "ends", "sh -c"),
    Advice("as-root", after("test $(id -u) != 0 || { echo cannot be run as root; exit 1; }"), "crash", "--user", {"UID": "7"}),
    Advice("second-port", f"-p 8102:80 -p 8103:9001 {TWO_PORTS}", "some-ports", "target=9000"),
    Advice("protocol", "-p 8104:8000/udp IMG httpd -f -p 8000", "port", "--publish-add"),
    Advice("host-mode", "-p mode=host,published=8105,target=80 IMG", "port", "--publish-add"),
    Advice("bind", "-p 8106:80 -e BIND=127.0.0.1:80 IMG sh -c 'exec httpd -f -p $BIND'", "loopback", "--env-add"),
    Advice("which-port", named("which") + " " + TWO_PORTS.replace(":80", ":81"), "which-port", "--label-add", {"PORT": "81"}),
    Advice("name-port", named("port") + " -l mesh.http.port=81 IMG", "port", "--label-add"),
    Advice("name-policy", named("policy") + " --network open -l mesh.allow.from=none IMG", "route", "--label-add"),
    Advice("name-split", named("split") + " -l mesh.split=name-split=1,canary=1 IMG", "route", "--label-add", then="meshctl service create --name canary IMG"),
    Advice("memory", "--reserve-memory 4000G IMG", "placement", "--reserve-memory", {"SIZE": "8M"}),
    Advice("cpus", "--reserve-cpu 4000 IMG", "placement", "--reserve-cpu", {"CPUS": "0.1"}),
    Advice("generic", "--generic-resource gpu=1 IMG", "placement", "--generic-resource-rm"),
    Advice("per-node", "--replicas 2 --replicas-max-per-node 1 IMG", "placement", "--replicas-max-per-node"),
    Advice("no-label", "--constraint node.labels.tier==web IMG", "placement", "--label-add"),
    Advice("constraint", "--constraint 'node.labels.disk == ssd' IMG", "placement", "--constraint-rm"),
    Advice("host-port", "--replicas 2 -p mode=host,published=8107,target=8000 IMG", "placement", "--publish-add", {"PORT": "8107"}),
    Advice("scaled", "--replicas 0 IMG", "scaled", "service scale"),
    Advice("no-network", calls("lonely:8000"), "network", "lonely-net"),
    Advice("allow-to", "--network open -l mesh.allow.to=none " + calls("db"), "policy", "--label-add"),
    Advice("throttled", "--limit-cpu 0.02 " + after("dd if=/dev/urandom of=/dev/null bs=1M count=300"), "throttled", "--limit-cpu"),
    Advice("log-receiver", "--log-driver syslog --log-opt syslog-address=tcp://127.0.0.1:1 " + after("echo up"), "log-driver", "--log-driver",
           {"DRIVER": "syslog", "ADDRESS": "tcp://127.0.0.1:8100"}),
    Advice("frozen", "IMG", "paused", "unpause", then="docker pause CONTAINER"),
    Advice("localhost", "--network open -e PEER=localhost " + after("wget -q -O /dev/null http://$PEER:8000/"), "crash", "--env-add",
           {"VARIABLE": "PEER", "SERVICE": "api"}, first="meshctl service create --name api --network open IMG"),
    Advice("desktop-name", after("wget -q -O /dev/null http://host.docker.internal:8200/"), "name", "--host-add"),
    Advice("internal", "--network inner " + after("wget -q -O /dev/null http://NODE:8200/"), "internal", "--network-add", {"NETWORK": "open"},
           first="meshctl network create -d overlay --internal inner"),
    Advice("full-network", "--network small --replicas 7 IMG", "addresses", "NETWORK", {"SUBNET": "10.98.0.0/24", "NETWORK": "large", "OLD": "small"},
           first="meshctl network create -d overlay --subnet 10.99.0.0/29 small"),
    Advice("idle-guard", "--network open --container-label mesh.allow.from=none IMG", "label", "--label-add"),
    Advice("idle-guard-alone", "--container-label mesh.allow.from=none IMG", "label", "--label-add", {"NETWORK": "open"}),
    Advice("near", "--network open -l mesh.near=node.labels.rack IMG", "near", "node update", {"VALUE": "a"}),
    Advice("no-egress", "-l mesh.egress=SPARE IMG", "egress", "address create",
           first="meshctl address create SPARE", then="meshctl address rm --force SPARE"),
    Advice("bad-secret", "--secret source=registry,target=key,uid=7,mode=0400 " + after("stat -c %u:%a /run/secrets/key | grep 7:400"), "secret", "", {"NEW": "token"}),
    Advice("bad-config", "--config source=registry,target=/app.conf " + after("cat /app.conf"), "config", "", {"NEW": "script"}),
    Advice("wrong-content", "--config source=entry,target=/app.conf " + after("grep -q sleep /app.conf || ! echo error in /app.conf:1"), "crash", "", {"NEW": "script"}),
    Advice("added-capability", "--cap-add NET_ADNIM IMG", "capability", ""),
    Advice("dropped-capability", "--cap-drop NET_ADNIM IMG", "capability", ""),
    Advice("program-flag", "IMG -v", "flags", ""),
    Advice("both-flags", "IMG --env A=b -f", "flags", "", {"PROGRAM": "httpd"}),
    Advice("in-script", "IMG sh -c 'true; qqqqqqqq'", "command", "", SLEEP),
    Advice("in-pipe", "IMG sh -c 'qqqqqqqq || exit 1'", "crash", "--args", SLEEP),
    Advice("port-in-use", "IMG sh -c 'httpd -p 80; httpd -f -p 80'", "crash", "--args", {"PROGRAM ARGUMENTS": "httpd -f -p 81"}),
    Advice("foreign-address", "IMG httpd -f -p 192.0.2.1:80", "crash", "--args", {"PROGRAM ARGUMENTS": "httpd -f -p 0.0.0.0:80"}),
    Advice("full-tmpfs", "--mount type=tmpfs,dst=/d,tmpfs-size=1m " + after("dd if=/dev/zero of=/d/x bs=1M count=2"), "crash", "--mount-add",
           {"MOUNT": "type=tmpfs,dst=/d,tmpfs-size=4m"}),
    Advice("check-wrong", "--health-interval 1s --health-retries 1 --health-cmd 'test -e /up' IMG", "health", "--health-cmd", {"COMMAND": "test -e /bin"}),
    Advice("few-files", "--ulimit nofile=32 IMG sh -c 'exec 2>&-; exec tail -f" + " /etc/passwd" * 40 + "'", "files", ""),
    Advice("bind-variable", "-p 8109:80 -e AT=127.0.0.1 IMG sh -c 'exec httpd -f -p $AT:80'", "loopback", "", {"VARIABLE": "AT"}),
    Advice("no-receiver", "--log-driver syslog --log-opt syslog-address=tcp://127.0.0.1:1 " + after("echo up"), "log-driver", "json-file"),
    Advice("allow-address", "--network open -l mesh.allow.to=db " + calls("CLIENT:8000"), "policy", "--label-add"),
    Advice("split-login", named("login") + " -l mesh.split=split-login=1,locked=1 IMG", "route", "auth.basic", {"SECRET": "users"},
           then=f"meshctl service create --name locked {named('locked')} -l mesh.http.auth.basic=users IMG"),
    Advice("ready-typo", "-l mesh.ready=wgte IMG", "ready", "--label-add", {"COMMAND": "true"}),
    Advice("by-slot", "--hostname db-{{.Task.Slot}} --mount src=rows-{{.Task.Slot}},dst=/d IMG", "stateful", "--label-add"),
    Advice("drained", "--restart-delay 1s IMG", "placement", "--availability", then="meshctl node update --availability drain n1"),
]


@pytest.fixture(scope="module")
def one(machine: None) -> Iterator[Any]:
    lab = Lab("wa", nodes=1)
    lab.meshctl(1, "secret", "create", "token", "-", stdin="x")
    lab.meshctl(1, "config", "create", "script", "-", stdin="exec sleep 1000\n")
    lab.meshctl(1, "config", "create", "entry", "-", stdin='exec "$@"\n')
    lab.meshctl(1, "secret", "create", "users", "-", stdin=lab.run(["htpasswd", "-nbB", "user", "pw"]).stdout)
    for kind in "secret", "config":
        lab.meshctl(1, kind, "create", "--template-driver", "golang", "registry", "-", stdin='{{secret "absent"}}')
    lab.meshctl(1, "network", "create", "-d", "overlay", "open")
    lab.create("--name", "lonely", "--stop-grace-period", "0s", IMAGE)
    lab.create("--name", "outer", "--stop-grace-period", "0s", "-p", "8200:8000", IMAGE)
    lab.create("--name", "db", "--network", "open", "--stop-grace-period", "0s", "-p", "8100:514", IMAGE, "sh", "-c", "touch /index.html; httpd -h / -p 80; exec nc -ll -p 514 -e sleep 1000")
    Path(lab.config, "index.html").touch()
    lab.spawn(0, "busybox", "httpd", "-f", "-p", "8000", "-h", lab.config)
    yield lab
    lab.down()


@pytest.mark.parametrize("a", ADVICE, ids=[a.name for a in ADVICE])
def test_advice_mends(one: Any, a: Advice, tmp_path: Path) -> None:
    words = {"IMG": IMAGE, "DIR": str(tmp_path), "NODE": one.addr(1), "CLIENT": one.client_addr, "SPARE": one.addr(1).rpartition(".")[0] + ".200"}
    if a.first:
        run(one, *filled(a.first, words))
    create(one, a.name, *filled(a.create, words))
    try:
        if a.then:
            one.wait_running(a.name, 1)
            run(one, *filled(a.then, {**words, "CONTAINER": one.tasks(a.name)[0]["Status"]["ContainerStatus"]["ContainerID"]}))
        obey(one, a.name, a.cause, a.chosen, **a.words)
        wait_well(one, a.name, "sleep" if "exec sleep" in a.create else "")
    finally:
        one.meshctl(1, "service", "rm", a.name)


def test_advice_adds_a_listener_for_ipv6(one: Any) -> None:
    one.meshctl(1, "network", "create", "-d", "overlay", "--ipv6", "--ipv4=false", "six")
    create(one, "server", "--network", "six", IMAGE, "httpd", "-f", "-p", "0.0.0.0:80")
    create(one, "client", "--network", "six", *filled(calls("server"), {"IMG": IMAGE}))
    for name in "client", "server":
        address = in_sentence(one, name, r"(?<=make server listen on )\S+")
    one.meshctl(1, "service", "update", "-d", "--args", f"sh -c 'touch /index.html; exec httpd -f -h / -p {address}'", "server")
    wait_well(one, "client")
    one.meshctl(1, "service", "rm", "client", "server")


def test_advice_gives_a_check_its_shell(one: Any, tmp_path: Path) -> None:
    service = f"{{image: '{IMAGE}', healthcheck: {{test: [CMD, 'true || exit 1'], interval: 1s}}}}"
    one.meshctl(1, "stack", "deploy", "-c", "-", "line", stdin=f"services: {{web: {service}}}")
    lines = wait_for(lambda: [line for f in one.get(1, "/_mesh/why?watch=0&name=line_web")["Findings"] for line in f.get("Lines", [])], 45, "the advice", every=0.3)
    (tmp_path / "advice.yml").write_text("\n".join(lines))
    assert lines[-1] in one.meshctl(1, "why", "line_web", rc=None).stdout
    one.meshctl(1, "stack", "deploy", "-c", "-", "-c", str(tmp_path / "advice.yml"), "line", stdin=f"services: {{web: {service}}}")
    wait_well(one, "line_web", "")
    one.meshctl(1, "stack", "rm", "line")


HEAPS = {
    "heap.js": "const all = []; for (let i = 0; i < 100; i++) all.push(new Array(1e5).fill(1)); console.log('it fits'); setInterval(() => all, 1e6);",
    "Heap.java": 'class Heap { public static void main(String[] a) throws Exception { var all = new byte[80 << 20]; System.out.println("it fits"); Thread.sleep(all.length); } }',
}


@pytest.mark.parametrize("flags, program, args", [
    ("-e NODE_OPTIONS=--max-old-space-size=16", "node", "heap.js"), ("", "node", "--max-old-space-size=16 heap.js"),
    ("-e JAVA_TOOL_OPTIONS=-Xmx32m", "java", "Heap.java"), ("", "java", "-Xmx32m Heap.java")])
def test_advice_enlarges_a_heap(one: Any, tmp_path: Path, flags: str, program: str, args: str) -> None:
    path = shutil.which(program, path="/usr/bin") or pytest.skip(f"probed for {program}: tests/deps.sh long installs it")
    for file, text in HEAPS.items():
        (tmp_path / file).write_text(text)
    mounts = " ".join(f"--mount type=bind,src={p},dst={p},ro" for p in ("/usr", "/lib", "/lib64", tmp_path, *Path("/etc").glob("java-*")) if os.path.exists(str(p)))
    start(one, "heap", f"{mounts} -w {tmp_path} --ulimit core=0 {flags} IMG {os.path.realpath(path)} {args}")
    try:
        obey(one, "heap", "crash", "update", MEGABYTES="256", XmxSIZE="Xmx256m")
        wait_for(lambda: "it fits" in one.meshctl(1, "service", "logs", "heap").stdout, 30, "the program to have its memory", every=0.5)
        wait_well(one, "heap")
    finally:
        one.meshctl(1, "service", "rm", "heap")


def test_advice_lets_a_program_end(one: Any) -> None:
    start(one, "step", "IMG true")
    obey(one, "step", "ends", "--restart-condition")
    wait_for(lambda: "1 of 1 tasks are complete" in one.meshctl(1, "why", "step").stdout, 20, "its end", every=0.3)


def test_advice_resumes_a_rollback(one: Any, tmp_path: Path) -> None:
    start(one, "back", f"--update-failure-action rollback --update-monitor 1h --rollback-monitor 1h --mount type=bind,src={tmp_path},dst=/d " + after("! test -e /d/bad"))
    wait_well(one, "back", "sleep")
    (tmp_path / "bad").touch()
    one.meshctl(1, "service", "update", "-d", "--env-add", "A=b", "back")
    wait_for(lambda: one.get(1, "/services/back")["UpdateStatus"]["State"] == "rollback_paused")
    (tmp_path / "bad").unlink()
    obey(one, "back", "update", "--force")
    wait_well(one, "back", "sleep")
