# SPDX-License-Identifier: GPL-2.0-or-later
"""`meshctl why` names cause and remedy of broken situations, which all exist at once in one lab of two nodes.

Where the remedy has no word to fill in, the test runs it, and the service must be well afterwards.
"""
import glob
import grp
import json
import os
import shlex
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterable, Iterator, NamedTuple

import pytest
from meshlab import IMAGE, MESHCTL, SUPPORT, Lab, wait_for


class Broken(NamedTuple):
    name: str
    create: str  # after `service create`; IMG, REGISTRY and DIR are filled in
    cause: str
    shown: tuple[str, ...]  # in the finding's text or evidence
    remedy: str  # in its remedy or commands
    mends: bool = False  # its first command mends it
    update: str = ""  # breaks a service that runs


def calls(target: str) -> str:
    return f"IMG sh -c 'while :; do timeout 1 wget -q -O /dev/null http://{target}/; sleep 0.5; done'"


QUICK = "--health-interval 1s --health-retries 1000"
SITUATIONS = [
    Broken("crash", "IMG sh -c 'echo DATABASE_URL is not set >&2; exit 3'", "crash", ("exit code 3", "log: DATABASE_URL is not set"), "--env-add DATABASE_URL=VALUE"),
    Broken("loop", "--restart-delay 1s --restart-max-attempts 2 --constraint node.hostname==n1 --mount type=bind,src=DIR,dst=/d IMG sh -c "
           "'[ -e /d/lock ] && { echo the lock is taken; exit 4; }; touch /d/lock; echo the import broke off; exit 5'",
           "crash", ("log: the lock is taken", "exit (5); log: the import broke off"), "service logs"),
    Broken("segfault", "IMG sh -c 'sh -c \"kill -SEGV \\$\\$\"; exit $?'", "crash", ("139", "SIGSEGV"), "service logs"),
    Broken("typo", "IMG echo-sevrer", "command", ("no program `echo-sevrer`",), "did you mean echo-server?", True),
    Broken("init-typo", "--init IMG echo-sevrer", "command", ("exit code 127",), "did you mean echo-server?", True),
    Broken("one-word", "IMG 'sleep 1000'", "command", ("no program `sleep 1000`",), "quotes", True),
    Broken("no-program", "IMG /etc/passwd", "command", ("/etc/passwd", "no program that may be run"), "chmod +x"),
    Broken("late-flags", "IMG -p 8101:8000 -e A=b", "flags", ("`-p` stands after the image",), "--publish-add 8101:8000 --env-add A=b", True),
    Broken("ends", "--restart-delay 20s IMG sh", "ends", ("exit code 0",), "ends when it has no input"),
    Broken("memory", "--limit-memory 8M IMG sh -c 'dd if=/dev/zero of=/dev/null bs=24M count=1 && exec sleep 1000'", "memory", ("limit of 8 MiB",), "--limit-memory 64M", True),
    Broken("read-only", "--read-only IMG sh -c 'touch /tmp/x && exec sleep 1000'", "crash", ("Read-only file system",), "type=tmpfs,target=/tmp", True),
    Broken("not-root", "--user nobody IMG touch /root/x", "crash", ("Permission denied",), "user nobody"),
    Broken("no-secret", "IMG cat /run/secrets/token", "crash", ("/run/secrets/token",), "--secret-add token"),
    Broken("no-user", "--user anna IMG", "user", ("anna",), "--user"),
    Broken("given-up", "--restart-condition none IMG false", "restarts", ("its condition is none",), "--force"),
    Broken("job", "--mode replicated-job IMG sh -c 'echo no such table; exit 7'", "crash", ("exit code 7", "log: no such table"), "service logs"),
    Broken("check-typo", "--health-cmd 'wgte -q localhost:8000' IMG", "health", ("cannot run", "wgte: not found"), "--health-cmd"),
    Broken("check-port", f"{QUICK} --health-cmd 'wget -q -O /dev/null http://127.0.0.1:81/health' IMG", "health", ("refused", ":8000"), "127.0.0.1:8000/health", True),
    Broken("check-slow", "--health-cmd 'sleep 0.5' --health-timeout 100ms --health-interval 1s --health-retries 1 IMG", "health", ("exceeded timeout",), "--health-timeout", True),
    Broken("wrong-port", "-p 8102:80 IMG", "port", ("80/tcp", ":8000"), "published=8102,target=8000", True),
    Broken("one-address", "-p 127.0.0.1:8107:80 IMG", "port", ("80/tcp",), "--publish-add 127.0.0.1:8107:8000/tcp", True),
    Broken("swapped", "-p 8000:8103 IMG", "port", ("port of the nodes first",), "published=8103,target=8000", True),
    Broken("loopback", "-p 8104:80 IMG httpd -f -p 127.0.0.1:80", "loopback", ("127.0.0.1:80",), "0.0.0.0:80", True),
    Broken("second-port", "-p 8105:80 -p 8108:9001 IMG sh -c 'httpd -p 0.0.0.0:9000; exec httpd -f -p 0.0.0.0:80'", "some-ports", ("9001/tcp",), "target=9000", True),
    Broken("no-image", "--constraint node.hostname==n1 REGISTRY/public/image@sha256:" + "0" * 64, "image", ("public/image",), "--image"),
    Broken("no-login", "--constraint node.hostname==n1 REGISTRY/team/image:1", "login", ("wants a login",), "--with-registry-auth"),
    Broken("no-registry", "127.0.0.1:1/app:1", "registry", ("does not reach its registry",), "meshctl load"),
    Broken("no-source", "--mount type=bind,src=DIR/absent,dst=/d IMG", "mount", ("absent, does not exist on n",), "mkdir -p"),
    Broken("no-label", "--constraint node.labels.disk==ssd IMG", "placement", ("n1, n2: the constraint node.labels.disk==ssd", "no such label"), "--label-add disk=ssd NODE"),
    Broken("too-large", "--reserve-memory 4000G --constraint node.role==worker IMG", "placement", ("n1: the constraint", "it has manager", "n2: memory: 4096000 MiB wanted"), "--reserve-memory"),
    Broken("host-port", "--replicas 3 -p mode=host,published=8106,target=8000 IMG", "placement", ("8106",), "service scale host-port=2", True),
    Broken("nowhere", "--mode global --constraint node.role==nobody IMG", "placement", ("no node fits",), "--constraint-rm", True),
    Broken("paused", "IMG", "update", ("paused",), "service rollback paused", True, "--update-monitor 1h --args false"),
    Broken("rolled-back", "--update-failure-action rollback --rollback-monitor 1s IMG", "update", ("rolled back", "log: bad release"), "again",
           update="--update-monitor 1h --args \"sh -c 'echo bad release; exit 1'\""),
    Broken("apart", "--network front " + calls("db:8000"), "network", ("apart is on front; db is on back",), "--network-add back", True),
    Broken("misspelt", "--network back " + calls("vualt:8000"), "name", ("the name vualt",), "did you mean vault?"),
    Broken("outer-port", "--network back " + calls("db:8100"), "callee", ("db listens on",), "services call db:8000"),
    Broken("forbidden", "--network back -e P=vault " + calls("$P:8000"), "policy", ("dropped: ", "mesh.allow.from=db"), "mesh.allow.from=db,forbidden", True),
]


def each(fn: Callable[[Any], Any], items: Iterable[Any]) -> list[Any]:
    with ThreadPoolExecutor(12) as pool:
        return list(pool.map(fn, items))


def why(lab: Any, name: str, *flags: str, k: int = 1) -> Any:
    p = lab.meshctl(k, "why", "--format", "json", *flags, name, rc=None)
    answer = json.loads(p.stdout or p.stderr)
    assert p.returncode == (0 if answer["Well"] else 1)
    return answer


def names_cause_and_remedy(answer: Any, cause: str, shown: Iterable[str], remedy: str) -> dict[str, Any]:
    """Returns the finding."""
    found = [f for f in answer["Findings"] if f["Cause"] == cause and f["Severity"] != "info"]
    assert found and not answer["Well"], answer
    said = "\n".join([found[0]["Text"], *found[0]["Evidence"]])
    assert all(part in said for part in shown) and remedy in "\n".join([found[0]["Mend"], *found[0]["Commands"]]), found[0]
    return dict(found[0])


@pytest.fixture(scope="module")
def broken(machine: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    lab = Lab("w", nodes=2)
    registry = lab.spawn(1, sys.executable, os.path.join(SUPPORT, "registry.py"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    words = {"IMG": IMAGE, "REGISTRY": f"127.0.0.1:{registry.stdout.readline().strip()}", "DIR": str(tmp_path_factory.mktemp("why"))}
    for network in "front", "back":
        lab.meshctl(1, "network", "create", "-d", "overlay", network)
    lab.create("--name", "db", "--network", "back", "-p", "8100:8000", IMAGE)
    lab.create("--name", "vault", "--network", "back", "--label", "mesh.allow.from=db", IMAGE)

    def start(s: Broken) -> None:
        line = s.create
        for word, value in words.items():
            line = line.replace(word, value)
        lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--restart-delay", "1h", "--stop-grace-period", "0s", "--name", s.name, *shlex.split(line))
        if s.update:
            lab.wait_running(s.name, 1)
            lab.meshctl(1, "service", "update", "-d", *shlex.split(s.update), s.name)

    each(start, SITUATIONS)
    yield lab
    lab.down()


def finding_of(lab: Any, s: Broken) -> Any:
    return wait_for(lambda: names_cause_and_remedy(lab.get(1, f"/_mesh/why?watch=0&name={s.name}"), s.cause, s.shown, s.remedy), 20, s.name, every=1)


@pytest.mark.parametrize("s", SITUATIONS, ids=[s.name for s in SITUATIONS])
def test_cause_and_remedy(broken: Any, s: Broken) -> None:
    finding_of(broken, s)


def test_a_service_that_is_well_shows_its_traffic(broken: Any) -> None:
    def shown() -> bool:
        out = broken.meshctl(1, "why", "db").stdout
        assert out.startswith("service db: 1 of 1 tasks run") and "published port 8100/tcp: " in out
        return "port 8100/tcp of every node" in out and "on network back: as db (virtual IP 10." in out and "to db.1 on n" in out

    wait_for(shown, 20, "an answer with the facts of both nodes", every=1)


def test_a_check_that_the_runtime_refuses_shows_the_reason(lab: Any) -> None:
    service = {"image": IMAGE, "stop_grace_period": "0s", "healthcheck": {"test": ["CMD", "/etc/passwd"], "interval": "1s", "retries": 1000}}
    lab.meshctl(1, "stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "s", stdin=json.dumps({"services": {"web": service}}))
    finding_of(lab, Broken("s_web", "", "health", ('"/etc/passwd": permission denied',), "chmod"))


def test_tasks_nodes_and_unknown_names(broken: Any) -> None:
    task = next(t for t in broken.tasks("crash") if t["Status"]["State"] == "failed")
    for name in task["ID"][:12], "crash.1":
        wait_for(lambda: (answer := why(broken, name))["Kind"] == "task" and names_cause_and_remedy(answer, "crash", ["DATABASE_URL"], "--env-add"),
                 20, name, every=1)
    node = why(broken, "n1")
    assert node["Summary"].startswith("leader, ready") and "no-login" in [f["Name"] for f in node["Findings"]]
    assert "Did you mean crash?" in broken.meshctl(1, "why", "crahs", rc=1).stderr
    assert broken.raw(1, "GET", "/_mesh/why?name=db&kind=pod")[0] == 400 and broken.raw(1, "GET", "/_mesh/why?name=db&kind=node")[0] == 404


def test_the_doctor_and_events_have_the_same_findings(broken: Any) -> None:
    unwell = {s.name for s in SITUATIONS}

    def all_listed() -> bool:
        found = [json.loads(line) for line in broken.meshctl(1, "doctor", "--no-connect", "--format", "json", rc=1).stdout.splitlines()]
        assert {f["Text"].split(":")[0] for f in found if f["Check"] == "service"} == unwell
        return True

    wait_for(all_listed, 20, "the doctor to list them", every=1)
    wait_for(lambda: not unwell - set(events(broken, "problem")), 20, "an event of each", every=1)
    assert events(broken, "problem")["memory"]["cause"] == "memory" and "db" not in events(broken, "problem")


def events(lab: Any, action: str) -> dict[str, Any]:
    out = lab.meshctl(1, "events", "--since", "1", "--until", f"{time.time():.3f}", "--filter", f"event={action}", "--format", "json").stdout
    return {e["Actor"]["Attributes"]["name"]: e["Actor"]["Attributes"] for e in map(json.loads, out.splitlines())}


def test_a_read_only_user_gets_no_files_and_no_passwords(broken: Any) -> None:
    broken.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "share", "--restart-delay", "1h", "--mount",
                   "dst=/d,volume-opt=type=nosuchfs,volume-opt=device=//anna:hunter2@127.0.0.1/d", IMAGE)
    wait_for(lambda: "hunter2" in json.dumps([t["Status"] for t in broken.tasks("share")]) and events(broken, "problem")["share"], 20, "the error", every=1)
    answer = broken.raw(1, "GET", "/_mesh/why?watch=0&name=share", headers={"X-Mesh-Read-Only": "guest"})[1]
    assert names_cause_and_remedy(answer, "mount", ["//anna:****"], "--mount-rm VALUE") and "hunter2" not in json.dumps([answer, events(broken, "problem")])
    status, answer = broken.raw(1, "GET", "/_mesh/why?watch=0&name=typo", headers={"X-Mesh-Read-Only": "guest"})
    assert status == 200 and answer["Findings"][0]["Cause"] == "command" and "did you mean" not in json.dumps(answer)
    assert "did you mean" not in events(broken, "problem")["typo"]["mend"]


def test_commands_that_wait_say_the_same(broken: Any, tmp_path: Path) -> None:
    stack = tmp_path / "shop.yml"
    stack.write_text(json.dumps({"services": {"web": {"image": IMAGE, "command": "ngnix"},
                                              "worker": {"image": IMAGE, "command": ["sh", "-c", "echo no queue; exit 2"]}}}))
    step = tmp_path / "step.yml"
    step.write_text(json.dumps({"services": {"web": {"image": IMAGE, "stop_grace_period": "0s"},
                                             "work": {"image": IMAGE, "command": "true", "deploy": {"restart_policy": {"condition": "none"}}}}}))
    create = ("service", "create", "--no-resolve-image", "--name")
    broken.create("--name", "release", IMAGE)

    def meshctl(argv: tuple[str, ...]) -> Any:
        clock = {"LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], "FAKETIME": "+0 x2.5"}  # a minute passes in 24 s
        return broken.run([MESHCTL, *argv], rc=None, env={**broken._env(1), **(clock if {"c-local", "c-late"} & set(argv) else {})})

    typo, local, late, slow, once, steps, update, deploy = each(meshctl, [
        (*create, "c-typo", IMAGE, "ngnix"),
        (*create, "c-local", "-p", "8110:80", IMAGE, "httpd", "-f", "-p", "127.0.0.1:80"),
        (*create, "c-late", "-p", "8119:80", IMAGE, "httpd", "-f", "-p", "127.0.0.1:9000"),
        (*create, "c-slow", "-p", "8111:8000", "-e", "LISTEN_DELAY_MS=8000", IMAGE),
        (*create, "c-once", "--restart-condition", "on-failure", IMAGE, "true"),
        ("stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", str(step), "step"),
        ("service", "update", "--update-monitor", "1m", "--args", "sh -c 'echo bad release; exit 1'", "release"),
        ("stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", str(stack), "shop")])
    assert typo.returncode == 1 and "the image has no program `ngnix`" in typo.stderr
    assert local.returncode == 1 and "listens on 127.0.0.1:80" in local.stderr and "converged" not in local.stdout
    assert late.returncode == 0 and "127.0.0.1:9000" in late.stderr and "converged" not in late.stdout
    assert slow.returncode == 0 and "converged" in slow.stdout and broken.curl(f"http://{broken.at(1)}:8111/")
    assert once.returncode == steps.returncode == 0 and "ERROR" not in once.stderr + steps.stderr and "WARNING" not in slow.stderr
    assert update.returncode == 1 and "log: bad release" in update.stderr
    assert deploy.returncode == 1 and "shop_web: the image has no program" in deploy.stderr
    wait_for(lambda: {f["Name"] for f in why(broken, "shop")["Findings"]} == {"shop_web", "shop_worker"}, 10, "both services of the stack")
    broken.meshctl(1, "stack", "rm", "shop")


def test_the_commands_mend(broken: Any) -> None:
    def mend(s: Broken) -> None:
        program, *argv = shlex.split(finding_of(broken, s)["Commands"][0])
        assert program == "meshctl"
        broken.meshctl(1, *argv, *(["-d"] if argv[0] == "service" else []))

    def is_well(s: Broken) -> bool:
        answer = broken.get(1, f"/_mesh/why?watch=0&name={s.name}")
        running, _, wanted = answer["Summary"].split()[:3]
        assert answer["Well"] and running == wanted != "0" and not [f for f in answer["Findings"] if f["Cause"] == s.cause], answer
        return True

    mendable = [s for s in SITUATIONS if s.mends]
    each(mend, mendable)
    each(lambda s: wait_for(lambda: is_well(s), 20, f"{s.name} to be well", every=1), mendable)
    assert "port 8107/tcp of every node, only at 127.0.0.1" in broken.get(1, "/_mesh/why?watch=0&name=one-address")["Traffic"][0]
    wait_for(lambda: "typo" in events(broken, "well"), 20, "the event", every=1)


def test_no_daemon_and_no_permission(machine: None) -> None:
    def ask(path: str, *argv: str, **how: Any) -> subprocess.CompletedProcess[str]:
        with open(MESHCTL, "rb") as program:  # another user may not enter the directory of the build
            return subprocess.run([f"/proc/self/fd/{program.fileno()}", "-H", f"unix://{path}", *argv], pass_fds=[program.fileno()],
                                  capture_output=True, text=True, timeout=60, **how)

    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
        path, nobody = f"{folder}/mesh.sock", {"user": 65534, "group": 65534, "extra_groups": []}
        os.chmod(folder, 0o711)
        names_cause_and_remedy(json.loads(ask(path, "why", "--format", "json", "web").stdout), "daemon", [path], "systemctl start meshd")
        assert "systemctl start meshd" in ask(path, "service", "ls").stderr
        listener.bind(path)
        os.chown(path, 0, 1)
        os.chmod(path, 0o660)
        join = f"usermod -aG {grp.getgrgid(1).gr_name}"
        names_cause_and_remedy(json.loads(ask(path, "why", "--format", "json", **nobody).stdout), "permission", [path], join)
        assert join in ask(path, "service", "ls", **nobody).stderr


def test_a_worker_no_history_a_drained_node_a_lost_node_and_no_cluster(broken: Any) -> None:
    names_cause_and_remedy(why(broken, "db", k=2), "worker", ["only managers"], f"ssh://{broken.addr(1)} why db")
    broken.meshctl(1, "service", "rm", *broken.meshctl(1, "service", "ls", "-q").stdout.split())
    broken.meshctl(1, "swarm", "update", "--task-history-limit", "1")
    broken.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "traceless", "--restart-delay", "1h", IMAGE, "false")
    wait_for(lambda: names_cause_and_remedy(why(broken, "traceless"), "crash", ["exit code 1"], "meshctl service logs traceless"), 10)
    broken.meshctl(1, "node", "update", "--availability", "drain", "n2")
    broken.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--name", "pinned", "--constraint", "node.hostname==n2", IMAGE)
    wait_for(lambda: names_cause_and_remedy(why(broken, "pinned"), "placement", ["n2: its availability is drain"], "--availability active n2"), 10)
    broken.meshctl(2, "swarm", "leave")
    names_cause_and_remedy(why(broken, "db", k=2), "cluster", ["in no cluster"], "meshctl swarm init")
    wait_for(lambda: names_cause_and_remedy(why(broken, "n2"), "down", ["does not hear"], "meshctl node rm n2"), 20, every=1)
