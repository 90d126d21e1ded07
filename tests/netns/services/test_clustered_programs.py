# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the examples of docs/guides/clusters.md as they are printed, on three managers with both drivers.

Only the image debian:12 and the folder of the backups are replaced."""
import json
import re
import sys
from collections.abc import Callable
from typing import Any

import debian_image
import pytest
from console import page
from machines import Machine, Network
from meshlab import run, wait_for
from patroni import GUIDE, PACKAGES, Database, Writer, load_debian, packages_of, section
from rebooting import Managers
from restic_server import Restic


def test_the_guide_shows_the_stack_file_of_the_example() -> None:
    assert f"```yaml\n{page('examples/postgres/stack.yml')}```" in GUIDE


def need(packages: list[str]) -> None:
    if missing := debian_image.missing(packages):
        pytest.skip(f"probed for the packages {' '.join(missing)}: tests/deps.sh long installs them")


@pytest.fixture
def cluster(network: Network) -> Managers:
    """restic's user cannot enter the folders of pytest, so the files are in that of the network."""
    (folder := network.folder / "files").mkdir()
    return Managers(network, folder)


def assert_well(cluster: Managers, stack: str) -> None:
    """A healthy cluster is no alarm. Calls that have failed during an event are one for some seconds after it."""
    wait_for(lambda: cluster.manager.meshctl("why", stack), 30, "why to find no fault", every=2)
    cluster.manager.meshctl("doctor")


# ---- PostgreSQL ----

def update_all(cluster: Managers, db: Database) -> None:
    slot = db.primary()["Slot"]
    db.type_in("Updates and machines")
    assert max(cluster.running("pg_db"), key=lambda t: str(t["CreatedAt"]))["Slot"] == slot


def drain_and_return(cluster: Managers, db: Database) -> None:
    node = cluster.node_of(db.primary())
    slots = {service: t["Slot"] for service in ("pg_db", "pg_etcd") for t in cluster.running(service) if cluster.node_of(t) is node}

    cluster.manager.meshctl("node", "update", "--availability", "drain", node.name, timeout=300)
    wait_for(lambda: not node.get("/containers/json"), 120, "the node to be empty", every=0.5)
    db.wait_well()
    assert "has most of the members" in cluster.manager.meshctl("why", "pg_db", rc=None).stdout

    cluster.manager.meshctl("node", "update", "--availability", "active", node.name)
    for service, slot in slots.items():
        cluster.manager.meshctl("volume", "move", "-q", f"{service}-{slot}", node.name, timeout=300)
        db.wait_well()
    assert {cluster.node_of(t) for t in cluster.running("pg_db")} == set(cluster.nodes)


def make_primary(cluster: Managers, db: Database, wanted: Callable[[Machine], bool]) -> Machine:
    """Patroni hands over only to the synchronous replica, so the other one is restarted until the roles fit."""
    for _ in range(6):
        node = cluster.node_of(db.primary())
        if wanted(node):
            return node

        synchronous, = db.ask("SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'")
        successor = next(t for t in cluster.running("pg_db") if f"db-{t['Slot']}" == synchronous)
        if wanted(cluster.node_of(successor)):
            db.type_in("Changing the primary")
            wait_for(lambda: db.primary()["ID"] == successor["ID"], 30, "the new primary")
        else:
            cluster.manager.meshctl("service", "restart", "-q", f"pg_db.{successor['Slot']}", timeout=120)
        db.wait_well()
    raise AssertionError("the primary is not on the wanted node")


def etcd_term(cluster: Managers) -> int:
    status = json.loads(cluster.exec(cluster.running("pg_etcd")[0], "etcdctl", "endpoint", "status", "--cluster", "-w", "json"))
    return int(max(member["Status"]["raftTerm"] for member in status))


def cut_off(cluster: Managers, writer: Writer, node: Machine) -> None:
    """The node's own writer goes on calling the former primary, which must acknowledge nothing.
    Without pre-vote, the node's etcd begins a new term every two seconds at the latest, and deposes the others' leader when it returns."""
    term = etcd_term(cluster)
    cluster.unplug(node)
    writer.wait_writing()
    cluster.plug(node)
    cluster.wait_well()
    assert wait_for(lambda: etcd_term(cluster), 60, "all members of etcd to answer", every=1) - term < 8


def lose_power(cluster: Managers, writer: Writer, node: Machine) -> None:
    cluster.power_off(node)
    writer.wait_writing()
    cluster.boot(node)
    cluster.wait_well()


def back_up_and_restore(cluster: Managers, db: Database, writer: Writer) -> None:
    repo = Restic(db.folder)
    cluster.manager.meshctl("backup", "configure", *repo.flags)
    saved = writer.rows()
    cluster.manager.meshctl("backup", "run", timeout=300)

    db.ask("INSERT INTO notes VALUES ('after the backup')")
    cluster.type_in(section("Backups").replace("/srv/backups", str(repo.folder)), db.folder)
    db.wait_well()
    writer.wait_writing()
    assert not db.lost(saved) and not db.ask("SELECT id FROM notes WHERE id = 'after the backup'")


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_postgresql_loses_no_acknowledged_row(cluster: Managers) -> None:
    need(PACKAGES)
    db = Database(cluster)
    writer = Writer(cluster, "writer")
    addresses = cluster.addresses("pg_db"), cluster.addresses("pg_etcd")

    def observe(name: str, event: Callable[[], object]) -> dict[str, Any]:
        seen = db.observe(writer, event)
        print(f"{name}: {seen}", flush=True)
        assert not seen["lost"] and (cluster.addresses("pg_db"), cluster.addresses("pg_etcd")) == addresses
        return seen

    assert_well(cluster, "pg")
    assert observe("switchover", lambda: db.type_in("Changing the primary"))["changes"] == 1
    # If Patroni has no synchronous replica at that moment, the same member becomes the primary again.
    assert observe("update", lambda: update_all(cluster, db))["changes"] <= 1
    observe("drain", lambda: drain_and_return(cluster, db))
    observe("reboots in turn", cluster.reboot_in_turn)

    for name, leads in ("a primary is cut off", False), ("the leader's primary is cut off", True):
        node = make_primary(cluster, db, lambda m: (m is cluster.leader()) == leads)
        timeline = db.timeline()
        assert observe(name, lambda: cut_off(cluster, writer, node))["changes"] == 1
        assert db.timeline() == timeline + 1

    observe("a primary loses power", lambda: lose_power(cluster, writer, cluster.node_of(db.primary())))
    observe("a reboot of all", cluster.reboot_at_once)

    back_up_and_restore(cluster, db, writer)
    assert (cluster.addresses("pg_db"), cluster.addresses("pg_etcd")) == addresses
    assert_well(cluster, "pg")


# ---- the short examples ----

def deploy(cluster: Managers, title: str) -> None:
    packages = packages_of(section(title))
    need(packages)
    load_debian(cluster, packages)
    (folder := cluster.folder / "example").mkdir()
    cluster.type_in(section(title), folder)


def go_through_events(cluster: Managers, title: str, stack: str, services: dict[str, int], write: Callable[[str], object],
                      read: Callable[[], list[str]]) -> None:
    """After each event, the members have their addresses and all earlier words, and take another word."""
    def update() -> None:
        stack_file = cluster.folder / "example" / f"{stack}.yml"
        stack_file.write_text(re.sub(r"^( +)(image: .*)$", r"\1\2\n\1labels: {version: '2'}", stack_file.read_text(), flags=re.M))
        before = {t["ID"] for service in services for t in cluster.running(service)}
        cluster.manager.meshctl("stack", "deploy", "-q", "--build", "--detach=false", "-c", str(stack_file), stack, timeout=300)
        assert not before & {t["ID"] for service in services for t in cluster.running(service)}

    deploy(cluster, title)
    addresses = [cluster.addresses(service) for service in services]
    events: dict[str, Callable[[], object]] = {"start": lambda: assert_well(cluster, stack), "update": update, "in-turn": cluster.reboot_in_turn,
                                               "at-once": cluster.reboot_at_once}
    written: list[str] = []

    for name, event in events.items():
        event()
        for service, replicas in services.items():
            cluster.wait_running(service, replicas)
        assert [cluster.addresses(service) for service in services] == addresses

        wait_for(lambda: write(name) or True, 30, "a write", every=1)
        written.append(name)
        wait_for(lambda: set(read()) == set(written), 30, f"the words {written}", every=1)
    assert_well(cluster, stack)


@pytest.mark.long
def test_redis_cluster(cluster: Managers) -> None:
    """The keys a, b and c belong to three different masters."""
    def ask(*command: str) -> list[str]:
        return cluster.exec(cluster.running("redis_node")[0], "redis-cli", "-e", "-c", "-h", "node", *command).split()

    def read() -> list[str]:
        assert "cluster_state:ok" in ask("cluster", "info")
        return list(set.intersection(*(set(ask("smembers", key)) for key in "abc")))

    go_through_events(cluster, "Redis Cluster", "redis", {"redis_node": 6}, lambda word: [ask("sadd", key, word) for key in "abc"], read)


# Publishes the word, if there is one, to a queue that the three brokers replicate. Then it prints the queue, and leaves it as it is.
AMQP = """
import pika, sys
channel = pika.BlockingConnection(pika.ConnectionParameters(sys.argv[1], credentials=pika.PlainCredentials("app", "change-me"))).channel()
channel.queue_declare("words", durable=True, arguments={"x-queue-type": "quorum"})
channel.confirm_delivery()
for word in sys.argv[2:]:
    channel.basic_publish("", "words", word)
while body := channel.basic_get("words")[2]:
    print(body.decode())
channel.connection.close()
"""


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_rabbitmq(cluster: Managers) -> None:
    def ask(*words: str) -> list[str]:
        pid = cluster.running("mq_broker")[0]["Status"]["ContainerStatus"]["PID"]
        other = cluster.addresses("mq_broker")[1][0].split("/")[0]
        return run("nsenter", "-t", str(pid), "-n", sys.executable, "-c", AMQP, other, *words).stdout.split()

    need(["python3-pika"])
    go_through_events(cluster, "RabbitMQ", "mq", {"mq_broker": 3}, ask, ask)
    status = cluster.exec(cluster.running("mq_broker")[0], "rabbitmq-queues", "quorum_status", "words")
    assert (status.count("leader"), status.count("follower")) == (1, 2), status


@pytest.mark.long
def test_etcd(cluster: Managers) -> None:
    def ask(member: int, *command: str) -> list[str]:
        return cluster.exec(cluster.running(f"kv_etcd{member}")[0], "etcdctl", *command).split()

    go_through_events(cluster, "etcd", "kv", {f"kv_etcd{k}": 1 for k in (1, 2, 3)}, lambda word: ask(1, "put", f"word/{word}", word),
                      lambda: ask(3, "get", "--prefix", "--print-value-only", "word/"))


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_zookeeper(cluster: Managers) -> None:
    def ask(*command: str) -> str:
        return cluster.exec(cluster.running("zk_server")[0], "java", "org.apache.zookeeper.ZooKeeperMain", "-server", "server:2181", *command)

    def write(word: str) -> None:
        if word not in read():
            ask("create", f"/words/{word}")

    def read() -> list[str]:
        return re.findall(r"[\w-]+", ask("ls", "/words").splitlines()[-1])

    go_through_events(cluster, "ZooKeeper", "zk", {"zk_server": 3}, write, read)
