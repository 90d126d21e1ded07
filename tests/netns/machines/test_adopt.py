# SPDX-License-Identifier: GPL-2.0-or-later
"""meshctl swarm adopt, with Debian's dockerd and PostgreSQL. `pytest -s` shows the plans and the times away.

    client 10.0.0.254 ── bridge ─┬─ m1 10.0.0.1
                                 ├─ m2 10.0.0.2
                                 └─ m3 10.0.0.3

The tests need no IPVS: virtual IPs and the routing mesh are only called once meshd has them.
"""
import glob
import json
import re
from pathlib import Path
from typing import Any, Callable, Iterator

import pytest

from docker_swarm import Swarm
from meshlab import IMAGE, IMAGE2, MESHCTL, SUPPORT, wait_for

Form = Callable[..., Swarm]
CREATE = "docker service create -d --no-resolve-image"
STACK = """
version: "3.8"
x-postgres: &postgres
  image: IMAGE
  user: nobody
  environment: {PATH: "/bin:POSTGRES"}
  networks: [back]
  secrets: [password]
services:
  db:
    <<: *postgres
    command: [sh, -ec, "[ -d /data/pg ] || { initdb -A md5 --pwfile /run/secrets/password /data/pg; echo host all all all md5 >>/data/pg/pg_hba.conf; };
                        exec postgres -D /data/pg -k /data -h 0.0.0.0"]
    stop_signal: SIGINT
    volumes: [SYSTEM, "rows:/data"]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.labels.disk == ssd]}}
  writer:
    <<: *postgres
    command: [sh, /writer]
    configs: [writer]
    volumes: [SYSTEM, "/srv/writer:/out"]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.id == FIRST]}}
  web:
    image: IMAGE
    networks: [back]
    ports: ["8000"]
    volumes: [/anonymous]
    deploy: {replicas: 2}
networks: {back: {attachable: true}}
volumes: {rows: {}}
secrets: {password: {file: /run/password}}
configs: {writer: {file: /srv/writer.sh}}
"""
# Notes each number that the database has confirmed, with the time. A database that has lost rows confirms a number twice.
WRITER = """
trap exit TERM
export PGPASSWORD=$(cat /run/secrets/password) PGCONNECT_TIMEOUT=2
while sleep 0.2; do
    n=$(psql -h db -qAt postgres -c 'create table if not exists rows (n int primary key);
        insert into rows select coalesce(max(n), 0) + 1 from rows returning n') && echo $n $(date +%s) >>/out/confirmed
done
"""
SHOP = ("shop_db.1", "shop_writer.1", "shop_web.1", "shop_web.2")


@pytest.fixture
def form(machine: Any, deb: str) -> Iterator[Form]:
    made: list[Swarm] = []

    def make(n: int, managers: int, ipv6: bool = False) -> Swarm:
        made.append(Swarm(n, deb))
        made[0].form(managers, ipv6)
        return made[0]
    yield make
    for s in made:
        s.down()


def deploy_shop(s: Swarm) -> None:
    """The database runs on the last machine. It may run on all, and the others have a stale volume of the same name."""
    system = ", ".join(f'"{p}:{p}:ro"' for p in ["/usr", "/lib", *glob.glob("/lib64")])
    stack = STACK.replace("IMAGE", IMAGE).replace("SYSTEM", system).replace("POSTGRES", glob.glob("/usr/lib/postgresql/*/bin")[0])
    s.write(1, "/srv/shop.yml", stack.replace("FIRST", s.inspect("docker", "node inspect m1")["ID"]))
    s.write(1, "/srv/writer.sh", WRITER)
    for k in s.all:
        s.on(k, "docker volume create shop_rows; cd /srv/docker/volumes/shop_rows/_data; touch $(hostname); chown nobody .")
    s.on(1, f"""openssl rand -hex 16 >/run/password; install -d -o nobody /srv/writer; touch /srv/writer/confirmed; chmod 666 /srv/writer/*
        docker node update --label-add disk=ssd m{s.all[-1]}; docker stack deploy --resolve-image never -c /srv/shop.yml shop""")
    check_rows(s, "docker")
    s.await_tasks("docker", *SHOP)
    for k in s.all:
        s.on(1, f"docker node update --label-add disk=ssd m{k}")


def answer_for_the_mesh(s: Swarm) -> int:
    """Without IPVS the port of shop_web is closed under Docker, so sshd answers there. Docker at times forgets to remove such a rule too."""
    port = s.inspect("docker", "service inspect shop_web")["Endpoint"]["Ports"][0]["PublishedPort"]
    for k in s.all:
        s.on(k, f"""iptables -t nat -N DOCKER-INGRESS || true; iptables -t nat -I DOCKER-INGRESS -p tcp --dport {port} -j REDIRECT --to-ports 22
            for chain in PREROUTING OUTPUT; do iptables -t nat -I $chain -m addrtype --dst-type LOCAL -j DOCKER-INGRESS; done""")
    return int(port)


def check_rows(s: Swarm, client: str) -> None:
    def confirmed() -> list[list[int]]:
        return [[int(word) for word in line.split()] for line in s.on(1, "cat /srv/writer/confirmed").splitlines()]
    before = len(confirmed())
    wait_for(lambda: len(confirmed()) > before + 2, 30, "the writer to go on", every=1)
    numbers, times = zip(*confirmed())
    stored = s.inside(client, s.tasks(client)["shop_db.1"], "PGPASSWORD=$(cat /run/secrets/password) psql -h /data -At postgres -c 'table rows'")
    assert len(set(numbers)) == len(numbers) and set(numbers) <= set(map(int, stored.split()))
    print(f"{len(numbers)} rows in {client}; the writer's pauses in seconds:", [b - a for a, b in zip(times, times[1:]) if b - a > 3])


def stamp(s: Swarm, client: str, had: str, adds: str) -> None:
    """Each task with a volume of its own finds its name and all earlier words there, and adds one."""
    for name, task in s.tasks(client).items():
        if name.startswith(("shop_web", "slots", "agent")):
            found = s.inside(client, task, f"cat /anonymous/words || true; echo {name}:{adds} >>/anonymous/words")
            assert found.split() == [f"{name}:{word}" for word in had.split()]


def tree(s: Swarm, function: str, root: str) -> str:
    return s.on(1, f"cd {SUPPORT}; python3 -B -c \"import pathlib, trees; print(ascii(trees.{function}(pathlib.Path('{root}/volumes/odd/_data'))))\"")


def test_no_data_is_lost_there_and_back(form: Form) -> None:
    """The task writes a last line when it is stopped, after the first copies of its volume. A rule that names Docker's bridge closes its port."""
    s = form(1, 1, ipv6=True)
    script = "echo started >>/data/log; trap 'echo stopped >>/data/log; exit' TERM; httpd -f -p 80 & wait"
    s.on(1, f"""openssl rand -hex 16 >/run/password; docker secret create password /run/password
        docker network create -d overlay back; iptables -I DOCKER-USER -i eth0 -o docker_gwbridge -j REJECT
        {CREATE} --name db --secret password --mount src=rows,dst=/data --network back --endpoint-mode dnsrr \
            -p mode=host,published=5432,target=80 {IMAGE} sh -c "{script}" """)

    def wait_log(client: str, words: str) -> None:
        wait_for(lambda: s.inside(client, s.tasks(client)["db.1"], "cat /data/log").split() == words.split(), 60, f"the log {words!r}", every=0.5)

    wait_log("docker", "started")
    before = s.tasks("docker")
    s.on(1, f"docker create --name backup -v rows:/data {IMAGE}")
    assert "container backup shares" in s.adopt("--yes", rc=1) and s.tasks("docker") == before
    s.on(1, "docker rm backup")

    said = s.adopt("--yes", rc=1)
    lost = said.split("Not carried over:\n")[1].split("\n\n")[0]
    assert re.findall("m1: rule (.*?):", lost) == ["iptables -t filter -A DOCKER-USER -i eth0 -o docker_gwbridge -j REJECT --reject-with icmp-port-unreachable"]
    assert "daemon.json dns-search" in lost and "its volumes move to another disk" in lost
    assert re.findall("port .* has .*", said) == ["port 5432 of service db has opened on m1: at 10.0.0.1, from this computer"]
    assert "--undo returns to Swarm" in said.splitlines()[-1]
    s.on(1, "grep -x 10.0.0.254:5000 /etc/mesh/insecure-registries; iptables -I DOCKER-USER -i eth0 -j REJECT")
    s.adopt("--yes")
    wait_log("meshctl", "started stopped started")
    assert s.inside("meshctl", s.tasks("meshctl")["db.1"], "cat /run/secrets/password") == s.on(1, "cat /run/password")
    assert not s.tasks("docker") and not s.on(1, "ls /run/mesh-adopt")
    assert not s.on(1, "grep -rlF -e $(cat /run/password) -e $(base64 /run/password) /run/changes /srv/log /srv/docker.log /srv/mesh || true")

    s.adopt("--undo", "--yes")
    wait_log("docker", "started stopped started stopped started")
    s.on(1, "docker service update -d --label-add mesh.unknown=1 db")
    assert re.search("Errors:\n  meshd would refuse: service db: .*mesh.unknown", s.adopt("--dry-run", rc=1))


@pytest.mark.long
@pytest.mark.timeout(1800)  # it needs over five minutes of CPU time, which it shares with three other tests
def test_three_machines_there_and_back(form: Form) -> None:
    s = form(3, 2)
    deploy_shop(s)
    for k in s.all:
        s.on(k, "mkdir /srv/runs")
    once = f"--mount type=bind,src=/srv/runs,dst=/runs {IMAGE} mktemp -p /runs"
    s.on(1, f"""{CREATE} --name slots --replicas 3 --mount 'src=slot-{{{{.Task.Slot}}}},dst=/anonymous' {IMAGE}
        {CREATE} --name agent --mode global --constraint engine.labels.rack!=m2 --restart-condition none --network host --mount dst=/anonymous {IMAGE}
        {CREATE} --name job --mode replicated-job {once}
        {CREATE} --name everywhere --mode global-job {once}
        {CREATE} --name once --restart-condition on-failure {once}
        {CREATE} --name each-once --mode global --restart-condition none {once}
        docker run -d --name alone -p 9000:8000 {IMAGE}
        docker run -d --name attached --network shop_back {IMAGE}""")
    running = (*SHOP, "slots.1", "slots.2", "slots.3", "agent@1", "agent@3")

    def runs() -> int:
        return sum(len(s.on(k, "ls /srv/runs").split()) for k in s.all)
    wait_for(lambda: runs() == 8, 60, "the jobs", every=1)
    s.await_tasks("docker", *running)
    stamp(s, "docker", "", "swarm")
    port = answer_for_the_mesh(s)
    volumes = [s.on(k, "docker volume ls -q") for k in s.all]

    said = s.adopt("--yes")
    assert re.search(r"shop_rows on m1 .* stays behind", said) and "attached on m1 loses the network shop_back" in said
    check_rows(s, "meshctl")
    assert set(s.tasks("meshctl")) == set(running) and not s.tasks("docker")
    stamp(s, "meshctl", "swarm", "meshd")
    assert [s.inspect("meshctl", f"node inspect m{k}")["Spec"]["Role"] for k in s.all] == ["manager", "manager", "worker"]
    assert [m["Name"] for m in s.ls()] == ["m1", "m2", "m3"]
    assert "was shut down" in s.on(1, "meshctl service logs shop_db 2>&1")
    s.on(3, f"curl -fsm 20 10.0.0.1:9000 10.0.0.1:{port} 10.0.0.2:{port} --fail-early")
    s.inside("meshctl", s.tasks("meshctl")["shop_db.1"], "wget -qO- web:8000")
    assert [s.on(k, "docker volume ls -q") for k in s.all] == volumes

    s.on(3, "systemctl restart docker")
    assert s.on(3, "docker info --format '{{.Swarm.LocalNodeState}} {{.ContainersRunning}}'") == "inactive 0"
    assert "adopted already" in s.adopt("--yes")

    s.on(1, "meshctl stack deploy --detach=false -c /srv/shop.yml shop")
    s.on(1, "meshctl service update -q --force shop_web; meshctl service update -q --force shop_db")
    s.await_tasks("meshctl", *running)
    check_rows(s, "meshctl")
    stamp(s, "meshctl", "swarm meshd", "deployed")
    s.on(3, f"curl -fsm 20 10.0.0.1:{port}")

    s.on(1, f"meshctl volume move slot-1 m{s.tasks('meshctl')['slots.2'][0]}")
    s.await_tasks("meshctl", *running)
    stamp(s, "meshctl", "swarm meshd deployed", "moved")
    s.adopt("--undo", "--yes")
    check_rows(s, "docker")
    assert set(s.tasks("docker")) == set(running) and not s.tasks("meshctl")
    stamp(s, "docker", "swarm meshd deployed moved", "back")
    assert "was shut down" in s.on(3, f"docker logs {s.tasks('docker')['shop_db.1'][1]} 2>&1")
    s.on(3, "curl -fsm 20 10.0.0.1:9000; ls /srv/docker/replaced-volumes/*/shop_rows/pg/PG_VERSION")

    s.on(1, "docker node update --availability pause m3")
    answer_for_the_mesh(s)
    s.adopt("--yes")
    check_rows(s, "meshctl")
    stamp(s, "meshctl", "swarm meshd deployed moved back", "again")
    assert s.inspect("meshctl", "node inspect m3")["Spec"]["Availability"] == "pause"
    assert runs() == 8


@pytest.mark.long
def test_killed_at_each_step(form: Form) -> None:
    s = form(2, 1)
    deploy_shop(s)
    stamp(s, "docker", "", "swarm")
    before = s.tasks("docker")
    answer_for_the_mesh(s)
    for step in "configure", "read_secrets", "start_trial", "claim", "copy live", "store survey":
        s.adopt("--yes", at=step)
    assert s.tasks("docker") == before
    found = s.on(1, "grep -rlF -e $(cat /run/password) -e $(base64 /run/password) /run/changes /run/mesh-adopt /srv/log /srv/docker.log /srv/mesh")
    assert re.fullmatch(r"/run/mesh-adopt/secrets/\w+", found)
    s.adopt("--yes", at_line="Stopping the services")
    for step in "leave_swarm", "copy last", "free_ports", '^mark "':
        s.adopt("--yes", at=step)
    for line in "joining", "Starting the services", "service shop_db runs":
        s.adopt("--yes", at_line=line)
    check_rows(s, "meshctl")
    s.adopt("--yes", at="drop_secrets")
    s.adopt("--yes")
    check_rows(s, "meshctl")
    stamp(s, "meshctl", "swarm", "meshd")
    assert s.on(1, "ls /run/mesh-adopt") == ""

    for step in "claim", "copy live", "store back", "leave_cluster", "copy last", "restore_swarm":
        s.adopt("--undo", "--yes", at=step)
    assert "finish it with --undo" in s.adopt("--yes", rc=1)
    for line in "Starting the services", "service shop_db runs":
        s.adopt("--undo", "--yes", at_line=line)
    check_rows(s, "docker")
    s.adopt("--undo", "--yes", at="remove_helpers")
    s.adopt("--undo", "--yes")
    check_rows(s, "docker")
    stamp(s, "docker", "swarm meshd", "back")
    assert "no adoption to undo" in s.adopt("--undo")


@pytest.mark.long
def test_undone_from_the_middle(form: Form) -> None:
    s = form(3, 3)
    deploy_shop(s)
    words = "swarm"
    stamp(s, "docker", "", words)
    for step, line in ("copy live", None), ("", "leaving the swarm"), ("leave_swarm", None), ("", "joining"):
        s.adopt("--yes", at=step, at_line=line)
        if line == "joining":
            s.on(1, "rm -r /run/mesh-adopt")  # as a reboot does
            assert "has restarted" in s.adopt("--yes", rc=1)
        s.adopt("--undo", "--yes")
        check_rows(s, "docker")
        stamp(s, "docker", words, "again")
        words += " again"


@pytest.mark.long
def test_what_fails_stops_no_service(form: Form) -> None:
    s = form(2, 1)
    s.on(1, f"{CREATE} --name web --constraint node.role==manager --mount src=files,dst=/files {IMAGE}")
    s.await_tasks("docker", "web.1")
    before = s.tasks("docker")

    plan = json.loads(s.adopt("--dry-run", "--format", "json"))
    assert (plan["State"], plan["Services"][0]["Nodes"], plan["Volumes"][0]["Name"]) == ("planned", ["m1"], "files")
    assert "add --yes" in s.adopt(rc=125)
    assert "--ssh m2=" in s.adopt("--yes", "--ssh", "m2=root@10.0.0.2:23", rc=1)
    assert "is not this node" in s.adopt("--yes", "--ssh", "m2=10.0.0.1", rc=1)
    assert "name a manager" in s("swarm", "adopt", "ssh://root@10.0.0.2", rc=1).err
    s.on(1, f"""docker swarm update --autolock; docker create --name backup -v files:/files {IMAGE}
        {CREATE} --name hosted --replicas 0 --log-driver splunk {IMAGE}
        head -c 9M /dev/zero >/srv/docker/volumes/files/_data/big; mkdir /var/lib/mesh; mount -t tmpfs -o size=8M small /var/lib/mesh""")
    said = s.adopt("--yes", rc=1)
    assert all(text in said for text in ("autolock", "container backup shares", "--skip hosted", "has room for"))
    assert [s.on(k, "ls -d /usr/bin/meshd /var/lib/mesh-adopt /run/mesh-adopt* || true") for k in s.all] == ["", ""]

    s.on(1, f"docker swarm update --autolock=false; docker rm backup; umount /var/lib/mesh; {CREATE} --name odd --replicas 0 -l mesh.unknown=1 {IMAGE}")
    assert re.search(r"would refuse: service odd: .*mesh.unknown.*\nNo service was stopped", s.adopt("--yes", "--skip", "hosted", rc=1))
    s.on(1, "docker service rm odd hosted")
    assert "has changed since the plan was made (late)" in s.adopt("--yes", rc=1, at="stop_trial", then="ssh 10.0.0.1 'echo x | docker secret create late -'")
    assert s.on(1, "docker node ls --format '{{.Availability}}'").split() == ["Active", "Active"]
    s.adopt("--undo", "--yes")
    assert s.tasks("docker") == before and s.on(1, "meshctl volume ls -q; docker images -q mesh-adopt") == ""

    second = f"{MESHCTL} swarm adopt --undo --yes ssh://root@10.0.0.1 2>~/second"
    s.on(1, f"{CREATE} --name picky --constraint node.role==manager --mount type=bind,src=$(mktemp -d /srv/picky.XXX),dst=/d {IMAGE}")
    s.await_tasks("docker", "web.1", "picky.1")
    s.adopt("--yes", at_line="Stopping the services")
    # The user makes the swarm run again by hand, so the record is out of date.
    s.on(1, "docker node update --availability active m1; docker node update --availability active m2; docker service scale web=2")
    s.await_tasks("docker", "web.1", "web.2", "picky.1")
    s.on(1, "rmdir /srv/picky.*")
    assert "service picky runs 0 of 1 tasks" in s.adopt("--yes", "--timeout", "10s", rc=1, at="start_trial", then=second)
    assert "is at work there" in Path(s.home, "second").read_text()
    s.await_tasks("meshctl", "web.1", "web.2")


@pytest.mark.long
def test_one_machine_with_odd_files_and_images(form: Form) -> None:
    s = form(1, 1)
    s.on(1, "echo y | docker network rm ingress; systemctl stop docker; mv /srv/docker /srv/moved; ln -s moved /srv/docker; systemctl start docker")
    s.write(1, "/srv/registry.yml", "version: 0.1\nstorage: {filesystem: {rootdirectory: /srv/registry}}\nhttp: {addr: '127.0.0.1:5000'}\n")
    s.on(1, f"""setsid docker-registry serve /srv/registry.yml </dev/null >/dev/null 2>&1 &
        until curl -s 127.0.0.1:5000; do sleep 0.1; done
        docker tag {IMAGE} 127.0.0.1:5000/kept:1; docker tag {IMAGE2} 127.0.0.1:5000/gone:1; docker tag {IMAGE} moving
        for name in kept gone; do docker push 127.0.0.1:5000/$name:1; docker service create -d --name $name 127.0.0.1:5000/$name:1; done
        head -c 400000 /dev/urandom >/run/binary; docker secret create binary /run/binary
        docker network create --config-only -o parent=eth0 --subnet 10.0.0.0/24 --ip-range 10.0.0.128/28 lan-config
        docker network create -d macvlan --scope swarm --config-from lan-config lan
        docker network create -d overlay --opt encrypted --internal --subnet 10.77.0.0/24 private
        mkdir /srv/disk; echo bound >/srv/disk/file; docker volume create -o type=none -o o=bind -o device=/srv/disk bound
        {CREATE} --name web --mount src=odd,dst=/odd --mount src=bound,dst=/bound --secret binary -p mode=host,published=80,target=8000 \
            --mount type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock --health-cmd true --health-interval 1s moving""")
    s.await_tasks("docker", "web.1", "kept.1", "gone.1")
    s.on(1, f"docker tag {IMAGE2} moving; rm -r /srv/registry/docker/registry/v2/repositories/gone")
    pinned = s.inspect("docker", "service inspect kept")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"]
    tree(s, "fill", "/srv/docker")
    # After the copies of the running service, files change without a new size or time.
    s.on(1, "cd /srv/docker/volumes/odd/_data; mkdir a b; echo 1 | tee same deleted a/f; echo 2 >b/f; touch -d @1 same a/f b/f")
    change = "cd /srv/docker/volumes/odd/_data; echo 2 >same; touch -d @1 same; rm deleted; mv a c; mv b a; mv c b; echo more >>setuid"
    s.adopt("--yes", at="leave_swarm", then=f"ssh 10.0.0.1 '{change}'")
    assert s.on(1, "cd /srv/mesh/volumes/odd/_data; cat same a/f").split() == ["2", "2"]
    described = tree(s, "describe", "/srv/docker")
    assert tree(s, "describe", "/srv/mesh") == described
    assert int(s.on(1, "stat -c %b /srv/mesh/volumes/odd/_data/holes")) < 100

    tasks = s.tasks("meshctl")
    assert [s.inside("meshctl", tasks[f"{name}.1"], "echo $VERSION") for name in ("web", "kept", "gone")] == ["1", "1", "2"]
    assert "@sha256:" in pinned and s.inspect("meshctl", "service inspect kept")["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] == pinned
    assert s.inside("meshctl", tasks["web.1"], "cat /bound/file; md5sum </run/secrets/binary") == "bound\n" + s.on(1, "md5sum </run/binary")
    private = s.inspect("meshctl", "network inspect private")
    assert private["Internal"] and "encrypted" in private["Options"] and private["IPAM"]["Config"][0]["Subnet"] == "10.77.0.0/24"
    assert s.inspect("meshctl", "network inspect lan")["Driver"] == "macvlan"
    s.on(1, "curl -fsm 20 10.0.0.1:80")
    pid = s.inspect("meshctl", f"inspect {tasks['web.1'][1]}")["State"]["Pid"]
    assert '"web"' in s.on(1, f"curl -s --unix-socket /proc/{pid}/root/var/run/docker.sock http://localhost/services")

    s.adopt("--undo", "--yes")
    assert tree(s, "describe", "/srv/docker") == described
    s.on(1, "curl -fsm 20 10.0.0.1:80")


@pytest.mark.long
def test_two_machines_are_compared(form: Form) -> None:
    """The program listens only some time after its start. One rule lets in what goes to Docker's bridge, and one closes a port by IPv6
    where docker-proxy takes it."""
    s = form(2, 1, ipv6=True)
    s.on(1, f"""docker network create -d overlay back
        {CREATE} --name db --constraint node.hostname==m2 --mount src=rows,dst=/data --network back --endpoint-mode dnsrr --stop-grace-period 1s \
            -p mode=host,published=81,target=80 -p mode=host,published=82,target=82 -p mode=host,published=83,target=443 \
            {IMAGE} sh -c '[ ! -e /data/ran ] || sleep 15; touch /data/ran; httpd -p 82; httpd -f -p 80'""")
    s.await_tasks("docker", "db.1")
    s.on(2, """iptables -I DOCKER-USER -i eth0 -p tcp -m conntrack --ctorigdstport 81 --ctdir ORIGINAL ! -o docker_gwbridge -j DROP
        ip6tables -I INPUT -s 2001:db8::1 -p tcp --dport 82 -j DROP
        nft 'table inet own { chain input { type filter hook input priority 0; iifname "docker0" drop; }; }'
        mkdir /srv/shown; mount --bind /srv/docker/volumes/rows/_data /srv/shown""")

    def setup(node: str) -> dict[tuple[str, str], bool]:
        plan = json.loads(s.adopt("--dry-run", "--format", "json"))
        assert sorted((p["Port"], p["FromNodes"]) for p in plan["Ports"]) == [(81, ["IPv4", "IPv6"]), (82, ["IPv4"]), (83, [])]
        return {(row["Kind"], row["Name"].split()[0]): row["Carried"] for row in plan["Setup"] if node in row["Nodes"] and row["Kind"] != "daemon.json"}
    assert setup("m2") == {("rule", "iptables"): False, ("rule", "nft"): False, ("mount", "/srv/shown"): False, ("disk", "srv"): False}
    s.write(2, "/run/meshd.conf", 'state = "/srv/mesh"  # the large disk\n')
    s.on(2, "install -D /run/meshd.conf /etc/mesh/meshd.conf")
    assert setup("m2")["disk", "srv"]

    before = s.tasks("docker")
    assert "nothing was changed" in s.adopt_asked("n\n") and s.on(2, "ls /usr/bin/meshd || true") == ""
    assert "the swarm stays" in s.adopt_asked("y\nn\n") and s.tasks("docker") == before and s.on(2, "meshctl volume ls -q") == ""
    s.on(2, f"docker save {IMAGE} | meshctl load; meshctl create --name early -v rows:/data {IMAGE}")
    assert "has a volume rows already" in s.adopt("--dry-run", rc=1)
    s.on(2, "meshctl rm early")

    def changed() -> set[tuple[int, str, str, bool]]:
        result, _ = json.JSONDecoder().raw_decode(s.adopt("--yes", "--format", "json", rc=1))
        return {(p["Port"], p["Address"], p["From"], p["Open"]) for p in result["ChangedPorts"]}
    closed = {(81, "10.0.0.2", "m1", False), (81, "10.0.0.2", "", False)}
    assert (82, "2001:db8::2", "m1", True) in changed()
    s.on(2, "ip6tables -I FORWARD -s 2001:db8::1 -p tcp -m conntrack --ctorigdstport 82 -j DROP")
    assert changed() == closed
    s.on(2, "iptables -D DOCKER-USER 1")
    assert "as before" in s.adopt("--yes")
