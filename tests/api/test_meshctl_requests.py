# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the same command lines with meshctl and the real docker client against a fake daemon. Requests, output and exit
status must be the same. The daemon answers from a table and records the requests.

    docker ──┐
             ├──► unix socket ──► Fake (records method, path, body) ──► compared one by one
    meshctl ─┘
"""
import json
import os
import re
import shutil

import pytest

from docker_client import needs_client
from recording_daemon import NODE2, answer, normal, query_normal, serving

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
MESHCTL = os.environ.get("MESHCTL") or os.path.join(os.environ.get("MESH_BUILD") or os.path.join(ROOT, "build"), "meshctl")
DOCKER = shutil.which("docker")
pytestmark = pytest.mark.skipif(not DOCKER or not os.path.exists(MESHCTL),
                                reason="needs the docker CLI and a built meshctl (probed: which docker, %s)" % MESHCTL)


@pytest.fixture(scope="module")
def daemon(tmp_path_factory):
    with serving(str(tmp_path_factory.mktemp("fake"))) as server:
        yield server


def run(daemon, argv, stdin=None):
    p, requests = daemon.run(argv, stdin or "")
    # docker opens several connections, so GETs come in any order; compare the other requests
    return p, [r[:4] for r in requests if r.method != "GET"]


# Words of lines that older clients refuse, or send or print in another form -> the version that is compared.
SINCE = {"--format json": 23, "--health-start-interval": 25, "bind-recursive": 25, "volume-subpath": 26, "--credential-spec": 26,
         "--oom-score-adj": 28, "swarm init": 28, "network create": 28}


def by_version(lines):
    return [pytest.param(line, marks=[needs_client(major) for words, major in SINCE.items() if words in line]) for line in lines]


CREATE = "service create -d "
UPDATE = "service update -d "
CASES = [
    CREATE + "bb:1",
    CREATE + "pin:1",
    CREATE + "pin",
    CREATE + "--no-resolve-image bb",
    CREATE + "--name web bb:1 sleep 1000",
    CREATE + "--name web bb:1 sh -c exit",
    CREATE + "--mode global --name g --constraint node.role==worker bb:1",
    CREATE + "--mode global-job --restart-condition none --name gjob bb:1 true",
    CREATE + "--mode replicated-job --replicas 5 --max-concurrent 2 --name job bb:1",
    CREATE + "--mode replicated-job --replicas 5 bb:1",
    CREATE + "--mode replicated-job bb:1",
    CREATE + "--replicas 0 bb:1",
    CREATE + "-l a=b --label c --label d= --container-label x=y bb:1",
    CREATE + "--env A=1 --env B=two=2 -e FROM_HERE -e NOT_HERE --env A=3 bb:1",
    CREATE + "--env-file env.txt -e Z=1 bb:1",
    CREATE + "--entrypoint sh\\ -c --workdir /w --user 1:2 --hostname {{.Node.Hostname}} -t --read-only --init bb:1",
    CREATE + "--group a --group b bb:1",
    CREATE + "--limit-cpu 0.5 --limit-memory 64M --limit-pids 7 --reserve-cpu 1.25 --reserve-memory 1g bb:1",
    CREATE + "--generic-resource gpu=2 --generic-resource ssd=1 bb:1",
    CREATE + "--mount type=volume,src=v1,dst=/data bb:1",
    CREATE + "--mount src=v1,dst=/data,volume-label=a=b,volume-driver=d,volume-opt=o=1,volume-nocopy bb:1",
    CREATE + "--mount type=bind,source=/a,target=/b,readonly,bind-propagation=rslave bb:1",
    CREATE + "--mount type=bind,source=/a,target=/b,ro=false bb:1",
    CREATE + "--mount type=bind,source=/a,target=/b,bind-recursive=disabled bb:1",
    CREATE + "--mount type=tmpfs,dst=/t,tmpfs-size=1m,tmpfs-mode=1777 bb:1",
    CREATE + "--mount type=volume,dst=/v,volume-subpath=x bb:1",
    CREATE + "--publish 8080:80 bb:1",
    CREATE + "-p 80 -p 53:53/udp -p 9000-9002:90-92 bb:1",
    CREATE + "-p published=8081,target=80,mode=host,protocol=udp bb:1",
    CREATE + "-p target=80 bb:1",
    CREATE + "--network net10 --network name=net2,alias=a,alias=b,driver-opt=x=y bb:1",
    CREATE + "--secret sec1 --secret source=sec2,target=s2,uid=1,gid=2,mode=0400 bb:1",
    CREATE + "--config cfg1 --config source=cfg2,target=/etc/c,mode=0440 bb:1",
    CREATE + "--constraint a==b --constraint c!=d --placement-pref spread=node.labels.dc --replicas-max-per-node 2 bb:1",
    CREATE + "--restart-condition on-failure bb:1",
    CREATE + "--restart-delay 1s --restart-max-attempts 3 bb:1",
    CREATE + "--restart-window 1m30s bb:1",
    CREATE + "--update-parallelism 0 bb:1",
    CREATE + "--update-delay 1s --update-order start-first --update-failure-action rollback --update-monitor 20s "
             "--update-max-failure-ratio 0.25 bb:1",
    CREATE + "--rollback-parallelism 2 --rollback-delay 5s --rollback-order start-first bb:1",
    CREATE + "--health-cmd true --health-interval 2s --health-timeout 1s --health-retries 3 --health-start-period 5s "
             "--health-start-interval 500ms bb:1",
    CREATE + "--no-healthcheck bb:1",
    CREATE + "--health-retries 3 bb:1",
    CREATE + "--stop-signal SIGINT --stop-grace-period 2s bb:1",
    CREATE + "--dns 1.1.1.1 --dns-search a.b --dns-option ndots:2 bb:1",
    CREATE + "--host db:10.0.0.1 --host v6:::1 bb:1",
    CREATE + "--sysctl net.core.somaxconn=1 --ulimit nofile=10:20 --ulimit core=5 bb:1",
    CREATE + "--cap-add net_admin --cap-add CAP_SYS_TIME --cap-drop chown bb:1",
    CREATE + "--log-driver json-file --log-opt max-size=1m bb:1",
    CREATE + "--endpoint-mode dnsrr --isolation default bb:1",
    CREATE + "--oom-score-adj 5 bb:1",
    CREATE + "--credential-spec file://x bb:1",
    CREATE + "--with-registry-auth bb:1",
    UPDATE + "web",
    UPDATE + "--image bb:2 web",
    UPDATE + "--image pin:2 web",
    UPDATE + "--force web",
    UPDATE + "--replicas 5 web",
    UPDATE + "--args sh\\ -c\\ 'exit\\ 1' web",
    UPDATE + "--entrypoint '' --workdir /x --user u --hostname h web",
    UPDATE + "--env-add C=3 --env-rm A --label-add x=y --label-rm tier web",
    UPDATE + "--env-add A=9 --container-label-add p=q --container-label-rm cl web",
    UPDATE + "--network-rm netid10 --network-add net2 web",
    UPDATE + "--mount-add type=bind,src=/x,dst=/x web",
    UPDATE + "--mount-rm /data web",
    UPDATE + "--publish-add 9090:90 web",
    UPDATE + "--publish-rm 80 web",
    UPDATE + "--publish-rm 8080:80 --publish-add published=1,target=1,mode=host web",
    UPDATE + "--secret-add sec2 web",
    UPDATE + "--secret-rm sec1 web",
    UPDATE + "--config-add source=cfg2,target=/d web",
    UPDATE + "--config-rm cfg1 web",
    UPDATE + "--constraint-add a==b --constraint-rm node.role==worker web",
    UPDATE + "--placement-pref-add spread=node.labels.rack web",
    UPDATE + "--placement-pref-rm spread=node.labels.zone web",
    UPDATE + "--generic-resource-add gpu=4 web",
    UPDATE + "--generic-resource-rm gpu web",
    UPDATE + "--limit-cpu 1 --limit-memory 0 --reserve-memory 5m web",
    UPDATE + "--limit-pids 5 glob",
    UPDATE + "--restart-delay 3s --restart-condition none web",
    UPDATE + "--restart-window 3s glob",
    UPDATE + "--update-parallelism 0 --update-delay 3s web",
    UPDATE + "--update-order start-first glob",
    UPDATE + "--rollback-monitor 1s --rollback-failure-action continue web",
    UPDATE + "--dns-add 2.2.2.2 --dns-rm 1.1.1.1 --dns-option-add a --dns-search-add s web",
    UPDATE + "--host-add x:1.2.3.4 --host-rm db web",
    UPDATE + "--host-rm db:10.0.0.1 web",
    UPDATE + "--group-add g0 --group-rm g1 web",
    UPDATE + "--sysctl-add a.b=1 --sysctl-rm net.core.somaxconn web",
    UPDATE + "--ulimit-add core=1 --ulimit-rm nofile web",
    UPDATE + "--cap-add CHOWN web",
    UPDATE + "--cap-add SYS_ADMIN --cap-drop KILL web",
    UPDATE + "--health-interval 9s web",
    UPDATE + "--health-cmd 'wget x' web",
    UPDATE + "--no-healthcheck web",
    UPDATE + "--log-driver none web",
    UPDATE + "--stop-grace-period 1m --stop-signal TERM --read-only --tty --init web",
    UPDATE + "--endpoint-mode dnsrr glob",
    UPDATE + "--replicas-max-per-node 4 web",
    UPDATE + "--oom-score-adj 9 web",
    UPDATE + "--with-registry-auth --image bb:3 web",
    UPDATE + "--rollback web",
    "service scale -d web=7 job=3",
    "service rollback -d web",
    "service rm web glob",
    "swarm init --advertise-addr 10.0.0.1",
    "swarm init --listen-addr 1.2.3.4:99 --data-path-port 4790 --default-addr-pool 10.50.0.0/16 "
    "--default-addr-pool-mask-length 26 --task-history-limit 3 --cert-expiry 48h --dispatcher-heartbeat 7s "
    "--snapshot-interval 5 --max-snapshots 2 --availability drain --force-new-cluster",
    "swarm join --token SWMTKN-1-w --advertise-addr 10.0.0.3 10.0.0.1:2377",
    "swarm join-token worker",
    "swarm join-token -q manager",
    "swarm join-token --rotate -q worker",
    "swarm update --task-history-limit 4 --dispatcher-heartbeat 6s",
    "swarm leave",
    "swarm leave --force",
    "swarm ca",
    "swarm ca --rotate -d",
    "swarm unlock-key",
    "node update --label-add zone=b --label-add x --availability drain n2",
    "node update --label-rm disk n1",
    "node update --role worker n1",
    "node promote n2",
    "node demote n1",
    "node rm n2",
    "node rm --force n2",
    "network create -d overlay --attachable --label a=b mynet",
    "network create -d overlay --opt encrypted --subnet 10.77.0.0/24 --gateway 10.77.0.1 --ip-range 10.77.0.128/25 n",
    "network create -d overlay --internal --ipv6 --subnet 10.77.0.0/24 --subnet fd00::/64 --aux-address h=10.77.0.9 n",
    "network rm net2",
    "network prune -f",
    "secret create --label a=b s -",
    "config create c -",
    "secret rm sec1 sec2",
    "config rm cfg1",
    "stop -t 3 web",
    "kill -s HUP web",
    "restart web",
    "rm -f web",
]


@pytest.mark.parametrize("line", by_version(CASES))
def test_same_requests(daemon, line):
    import shlex
    with open(os.path.join(daemon.dir, "env.txt"), "w") as f:
        f.write("# a comment\nFILE=1\n  SPACED=x y\nFROM_HERE\nNONE_HERE\n")
    args = shlex.split(line)
    stdin = "content" if line.endswith(" -") else None
    theirs, want = run(daemon, [DOCKER] + args, stdin)
    ours, have = run(daemon, [MESHCTL] + args, stdin)
    assert [(m, p, query_normal(q)) for m, p, q, _ in have] == [(m, p, query_normal(q)) for m, p, q, _ in want], \
        (theirs.stderr, ours.stderr)
    for (_, path, _, a), (_, _, _, b) in zip(have, want):
        assert normal(a) == normal(b), path
    assert ours.returncode == theirs.returncode, (theirs.stderr, ours.stderr)
    assert ours.stdout == theirs.stdout.replace("docker swarm", "meshctl swarm")


PRINTS = [
    "service ls", "service ls -q", "service ls --format json", "service ls --format {{.Name}}:{{.Ports}}",
    "service ls --format 'table {{.Name}}\\t{{.Replicas}}'", "service ps web", "service ps --no-trunc web",
    "service ps -q web", "service ps --format json web", "service ps --format '{{.Name}} {{.Error}}' web",
    "service ps --no-resolve web", "service inspect web", "service inspect --pretty web", "service inspect --pretty glob", "service inspect --format '{{json .Spec.Labels}} {{.Spec.Name}}' web glob",
    "service inspect --format '{{range .Spec.TaskTemplate.ContainerSpec.Env}}<{{.}}>{{end}}' web",
    "service inspect --format '{{index .Spec.Labels \"tier\"}}{{println}}{{len .Spec.Name}}' web",
    "service inspect nope", "service logs web", "service logs --timestamps --details web", "service logs --raw web",
    "service logs --no-task-ids --no-trunc web", "node ls", "node ls -q", "node ls --format json", "node inspect n1",
    "node ls --format '{{.Hostname}} {{.Self}}'", "node inspect --pretty self", "node inspect --pretty n2", "node ps n1",
    "network ls", "network ls --no-trunc", "network ls -q", "network ls --format '{{.Name}} {{.Label \"k\"}}'",
    "network inspect net2", "secret ls", "secret inspect --pretty sec1", "config ls", "config inspect --pretty cfg1",
    "secret inspect sec1", "ps", "ps --no-trunc", "ps -q", "ps --format '{{.Names}} {{.Labels}}'", "images", "images -q",
    "images --digests", "image ls --no-trunc", "logs web", "top web", "events --until 1795180249",
    "events --until 1795180249 --format '{{json .}}'", "volume ls", "volume ls -q",
    "info --format '{{.Swarm.NodeID}}'", "ps --format '{{.Nope}}'", "service ls --format '{{.Nope}}'",
    "service ls --format '{{.Name'", "service nope", "network inspect nope", "node inspect nope", "service rm nope",
]


@pytest.mark.parametrize("line", by_version(PRINTS))
def test_same_output(daemon, line):
    import shlex
    args = shlex.split(line)
    theirs, _ = run(daemon, [DOCKER] + args)
    ours, _ = run(daemon, [MESHCTL] + args)
    if theirs.returncode == 0 and (re.search(r" inspect [^-]*$", line) or line.startswith("events") and "json" in line):
        # docker prints its own structs, meshctl the daemon's JSON, so the order of keys may differ
        assert json.loads(ours.stdout) == json.loads(theirs.stdout)
    elif theirs.returncode == 0:
        # By this daemon's answers, web is also the name of a stack.
        note = "note: these are the logs of the container web. For those of the stack: meshctl stack logs web\n" if line == "logs web" else ""
        assert (ours.stdout, ours.stderr) == (theirs.stdout, note + theirs.stderr)
    assert (ours.returncode == 0) == (theirs.returncode == 0), (theirs.stderr, ours.stderr)
    if ours.returncode:
        assert ours.stderr


# Cases in which docker leaves an error to the daemon or ignores a flag, and meshctl handles it.
OURS_REFUSES = ["service create --mount type=odd,dst=/a bb:1", "service create --update-order odd bb:1"]
OURS_DOES = [("service update -d --max-concurrent 1 job", {"MaxConcurrent": 1, "TotalCompletions": 5}),
             ("service update -d --replicas 9 job", {"MaxConcurrent": 2, "TotalCompletions": 9})]


@pytest.mark.parametrize("line", OURS_REFUSES)
def test_refused_before_it_is_sent(daemon, line):
    ours, have = run(daemon, [MESHCTL] + line.split())
    assert ours.returncode == 1 and "odd" in ours.stderr and have == []


@pytest.mark.parametrize("line,mode", OURS_DOES)
def test_jobs_can_be_changed(daemon, line, mode):
    ours, have = run(daemon, [MESHCTL] + line.split())
    assert ours.returncode == 0 and have[-1][3]["Mode"] == {"ReplicatedJob": mode}


def test_node_rm_waits_for_a_demotion(tmp_path):
    looks = [{**NODE2, "ManagerStatus": {"Reachability": "unreachable"}}] * 2 + [NODE2]
    with serving(str(tmp_path)) as daemon:
        daemon.answer = lambda method, path, query: (200, looks.pop(0)) if (method, path) == ("GET", "/nodes/n2") else answer(method, path, query)
        ours, requests = daemon.run([MESHCTL, "node", "rm", "n2"])
    assert ours.returncode == 0 and [r.method for r in requests if r.path == "/nodes/n2"] == ["GET", "GET", "GET", "DELETE"]


@pytest.mark.parametrize("looks, driver, why, end", [(3, "local", "it is a share", "to save"), (999, "local", "do not list it", "within reach"),
                                                     (999, "plugin", "do not list it", "to save")])
def test_a_backup_waits_for_a_mounted_volume_to_be_listed(tmp_path, looks, driver, why, end):
    task = {"NodeID": "n", "DesiredState": "running", "Status": {"State": "running", "ContainerStatus": {"ContainerID": "c"}}}
    fixed = {"/tasks": [task], "/containers/c/json": {"Mounts": [{"Type": "volume", "Name": "rows", "Driver": driver}]}}
    lists = [{"Volumes": [{"Name": "rows", "Copies": [{"NodeID": "n", "Shared": True}]}]}] + [{"Volumes": []}] * looks

    def late(method, path, query):
        return (200, lists.pop()) if path == "/_mesh/volumes" else (200, fixed[path]) if path in fixed else answer(method, path, query)

    with serving(str(tmp_path)) as daemon:
        daemon.answer = late
        said = daemon.run([MESHCTL, "volume", "backup", "--stack", "shop", "shop.tar"])[0].stderr
    assert why in said and f"has no volume {end}" in said


def test_commands_for_containers_lead_to_those_for_services(tmp_path):
    with serving(str(tmp_path)) as daemon:
        daemon.answer = lambda method, path, query: (404, {"message": "No such container"}) if method == "POST" else answer(method, path, query)
        assert "glob is a global service" in daemon.run([MESHCTL, "stop", "glob"])[0].stderr
        for verb, instead in ("stop", "scale web=0"), ("start", "scale web=[1-9]"), ("restart", "restart web"):
            assert re.search(f"Did you mean 'meshctl service {instead}'", daemon.run([MESHCTL, verb, "web"])[0].stderr)
        assert "scale" not in daemon.run([MESHCTL, "kill", "-s", "HUP", "web"])[0].stderr


REFUSED = [
    "service create --nope bb:1", "service create", "service create --replicas x bb:1", "service create --mode odd bb:1",
    "service create --mode global --replicas 2 bb:1", "service create -p 99999:1 bb:1", "service create -p 80:x bb:1",
    "service create --mount type=bind,src=/a bb:1",
    "service create --mount dst=/a,odd=1 bb:1", "service create --secret nope bb:1", "service create --network nope bb:1",
    "service create --limit-memory 5q bb:1", "service create --limit-cpu abc bb:1", "service create --ulimit odd=1 bb:1",
    "service create --host nocolon bb:1", "service create --env-file /nope bb:1",
    "service create --placement-pref odd=1 bb:1", "service create --generic-resource gpu bb:1",
    "service create --no-healthcheck --health-cmd x bb:1", "service create --restart-delay 5 bb:1",
    "service update --replicas 3 glob", "service update --rollback --image x web", "service scale web", "service scale web=x",
    "service scale glob=3", "service update nope", "swarm join-token odd", "swarm join", "node update", "network create",
    "node update --label-rm nope n1", "service ls --filter bad", "secret create", "secret inspect nope",
]


@pytest.mark.parametrize("line", REFUSED)
def test_both_refuse_and_change_nothing(daemon, line):
    args = line.split()
    theirs, want = run(daemon, [DOCKER] + args)
    ours, have = run(daemon, [MESHCTL] + args)
    assert theirs.returncode and ours.returncode
    assert ours.stderr.strip() and have == want == []
