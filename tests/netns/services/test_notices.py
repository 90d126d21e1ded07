# SPDX-License-Identifier: GPL-2.0-or-later
"""The leader tells the owner of trouble. tests/unit/control/features/notices has the rules of when.

    client (the webhook) ── n1, n2, n3
"""
import json
import shutil
from pathlib import Path
from typing import Callable

import pytest
from meshlab import IMAGE, Lab, wait_for
from services import on_node
from webhook import TOKEN, Webhook

pytestmark = pytest.mark.any_plane

Make = Callable[..., Lab]


def failing_job(l: Lab, name: str) -> None:
    l.meshctl(1, "service", "create", "-d", "--name", name, "--mode", "replicated-job", "--restart-condition", "none", "-e", "WORD=hunter2",
              IMAGE, "sh", "-c", "echo error: the password $WORD is wrong; exit 3")
    wait_for(lambda: "restart policy starts no other task" in l.meshctl(1, "why", name, rc=None).stdout, 30, "the job to fail", every=0.5)
    assert "hunter2" in l.meshctl(1, "why", name, rc=1).stdout


def send_test(l: Lab, k: int) -> None:
    """Notices are posted in order, so all earlier ones have arrived when this returns."""
    assert "has taken a test message" in l.meshctl(k, "swarm", "notify", "--test", timeout=120).stdout


def test_a_notice_outlasts_its_receiver_and_its_leader(fresh_lab: Make) -> None:
    l = fresh_lab(managers=3)
    assert "swarm update --notify URL" in l.meshctl(1, "swarm", "notify", "--test", rc=1).stderr
    assert "begins with https://" in l.meshctl(1, "swarm", "update", "--notify", "chat.example.org", rc=1).stderr
    failing_job(l, "invoices")
    with Webhook(l.netns(0), l.client_addr) as hook:
        hook.status = 503
        # The leader sends no sign of life while notices fail.
        l.meshctl(1, "swarm", "update", "--notify-alive", f"{hook.origin}/ping/{TOKEN}")
        wait_for(lambda: ("GET", f"/ping/{TOKEN}") in [(r.method, r.path) for r in hook.requests], 30, "the sign of life")
        l.meshctl(1, "swarm", "update", "--notify", hook.url)
        wait_for(lambda: "a notice was not posted: the webhook answered with status 503" in l.meshctl(1, "why", rc=None).stdout, 30, "the failure")
        assert "status 503" in l.meshctl(1, "swarm", "notify", "--test", rc=1).stderr

        leader = l.leader()
        k = leader % 3 + 1
        l.verb("kill", leader)
        hook.status = 200
        notice = hook.wait("error", "service invoices")
        assert "exit code 3" in notice["text"] and "More: meshctl why invoices" in notice["content"]
        assert notice["allowed_mentions"] == {"parse": []} and "hunter2" not in json.dumps(notice)
        assert {f.get("Since") for f in l.get(k, "/_mesh/why")["Findings"] if f["Name"] == "invoices"} == {notice["Since"]}

        hook.wait("test", "cluster")
        hook.answers = [429]
        assert "status 429" in l.meshctl(k, "swarm", "notify", "--test", rc=1).stderr
        wait_for(lambda: len(hook.taken()) == 3, 30, "the next attempt")
        refused, repeated = [r for r in hook.requests if r.method == "POST"][-2:]
        assert refused.status == 429 and repeated.at - refused.at >= hook.RETRY_AFTER
        assert hook.told() == [("error", "service invoices"), ("test", "cluster"), ("test", "cluster")]

        shown = l.meshctl(k, "swarm", "notify").stdout
        assert hook.origin in shown and "service invoices, since 20" in shown
        everything = [shown, *(json.dumps(l.get(k, path)) for path in ("/_mesh/notify", "/swarm", "/info", "/_mesh/why")), *map(l.log, l.nodes)]
        assert TOKEN not in "".join(everything)

        l.meshctl(k, "swarm", "update", "--notify", "off", "--notify-alive", "off")
        assert l.meshctl(k, "swarm", "notify").stdout.split() == ["Notify:", "off", "Alive:", "off"]


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_healthy_cluster_says_nothing_and_a_dead_machine_is_one_notice(fresh_lab: Make) -> None:
    l = fresh_lab()
    with Webhook(l.netns(0), l.client_addr) as hook:
        l.meshctl(1, "swarm", "update", "--notify", hook.url)
        for name in "a", "b", "c", "d", "e":
            l.create("--name", name, *on_node(3), IMAGE)
        l.create("--name", "web", "--replicas", "3", "-p", "8080:8000", "--update-delay", "25s", "--update-order", "start-first", IMAGE, n=3)
        l.meshctl(1, "service", "create", "-d", "--name", "rare", "-p", "8081:8000", "--label", "mesh.autoscale=0-1", "--label", "mesh.autoscale.idle=5s", IMAGE)
        l.meshctl(1, "service", "update", "--force", "web", timeout=200)
        l.meshctl(1, "service", "scale", "web=6", timeout=100)
        l.meshctl(1, "service", "update", "--force", "--update-delay", "5s", "web", timeout=200)
        assert not l.running("rare"), "it sleeps, and watching has not woken it"
        send_test(l, 1)
        assert hook.told() == [("test", "cluster")]

        l.verb("kill", 3)
        l.verb("cut", 3)
        assert "Affected: a, b, c, d, e\n" in hook.wait("error", "node n3")["Plain"]
        assert "it affects a, b, c, d, e" in l.meshctl(1, "why", rc=1).stdout
        l.verb("heal", 3)
        l.verb("start", 3)
        hook.wait("resolved", "node n3")
        send_test(l, 1)
        assert hook.told()[1:-1] == [("error", "node n3"), ("resolved", "node n3")]


@pytest.mark.long
@pytest.mark.timeout(400)
def test_the_only_manager_tells_of_its_full_disk(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1, images=False, init=False)
    state = l.state(1)
    l.verb("stop", 1)
    l.run(["mount", "-t", "tmpfs", "-o", "size=100m", "disk", state])
    try:
        l.verb("start", 1)
        l.meshctl(1, "swarm", "init", "--advertise-addr", l.addr(1))
        l.load_images()
        l.create("--name", "db", IMAGE)
        with Webhook(l.netns(0), l.client_addr) as hook:
            l.meshctl(1, "swarm", "update", "--notify", hook.url)
            l.run(["dd", "if=/dev/zero", f"of={state}/filler", "bs=1M"], rc=1)
            assert "its disk is full" in hook.wait("error", "node n1")["Plain"]
            Path(state, "filler").unlink()
            hook.wait("resolved", "node n1")
            assert len(hook.told()) == 2
    finally:
        l.verb("stop", 1)
        l.run(["umount", "-l", state])


@pytest.mark.long
def test_a_leader_whose_log_hangs_tells_of_it(fresh_lab: Make, tmp_path: Path) -> None:
    l = fresh_lab(nodes=1)
    raft, disk, kept = l.state(1) + "/raft", str(tmp_path / "disk"), str(tmp_path / "raft")
    l.verb("stop", 1)
    shutil.copytree(raft, kept)
    l.run(["mkfs.ext4", "-q", disk, "200M"])
    l.run(["mount", "-o", "loop", disk, raft])
    try:
        shutil.copytree(kept, raft, dirs_exist_ok=True)
        l.verb("start", 1)
        wait_for(lambda: l.get(1, "/nodes"), 20, "n1")
        task, = l.create("--name", "web", IMAGE)
        with Webhook(l.netns(0), l.client_addr) as hook:
            l.meshctl(1, "swarm", "update", "--notify", hook.url)
            l.run(["fsfreeze", "--freeze", raft])
            l.meshctl(1, "kill", task["Status"]["ContainerStatus"]["ContainerID"])
            assert "cannot commit" in hook.wait("error", "node n1")["Plain"]
            assert "cannot commit" in l.meshctl(1, "why", rc=1).stdout
            assert "cannot commit" in l.meshctl(1, "doctor", rc=1).stdout

            l.run(["fsfreeze", "--unfreeze", raft])
            wait_for(lambda: [t for t in l.running("web") if t["ID"] != task["ID"]], 40, "a new task")
            assert "cannot commit" not in l.meshctl(1, "why", rc=None).stdout
    finally:
        l.run(["fsfreeze", "--unfreeze", raft], rc=None)
        l.verb("stop", 1)
        l.run(["umount", "-l", raft])


@pytest.mark.long
def test_restarts_in_order_are_no_breaks(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=2, images=False)

    def restart_six_times(verb: str) -> None:
        for _ in range(6):
            l.verb(verb, 2)
            l.verb("start", 2)
            wait_for(lambda: not [n for n in l.get(1, "/_mesh/doctor?noconnect=1")["Reports"] if not n["Version"]], 30, "a session")

    restart_six_times("stop")
    assert "keeps breaking" not in l.meshctl(1, "why", "n2", rc=None).stdout + l.meshctl(1, "doctor", rc=None).stdout
    restart_six_times("kill")
    assert l.meshctl(1, "doctor", rc=1).stdout.count("keeps breaking") == 1
    assert l.meshctl(1, "why", "n2", rc=1).stdout.count("keeps breaking") == 1


@pytest.mark.long
def test_a_session_that_keeps_breaking_is_told(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=2, images=False)
    with Webhook(l.netns(0), l.client_addr) as hook:
        l.meshctl(1, "swarm", "update", "--notify", hook.url)

        def break_session() -> list[tuple[str, str]]:
            l.verb("kill", 2)
            l.verb("start", 2)
            return hook.told()

        assert wait_for(break_session, 150, "a notice", every=3) == [("error", "node n2")]
        assert "session with the leader keeps breaking" in hook.taken()[0]["Plain"]
        assert "keeps breaking" in l.meshctl(1, "why", "n2", rc=1).stdout


def release(l: Lab, *keys: str, rc: int = 0) -> None:
    file = f"services: {{web: {{image: '{IMAGE}', deploy: {{{', '.join(keys)}}}}}}}"
    l.meshctl(1, "stack", "deploy", "--detach=false", "--wait-timeout", "1s" if rc else "1m", "-c", "-", "shop", stdin=file, rc=rc)


def test_the_posts_of_a_stack_suit_all_chats(lab: Lab) -> None:
    with Webhook(lab.netns(0), lab.client_addr) as hook:
        lab.meshctl(1, "secret", "create", "hook", "-", stdin="sesame")
        lab.meshctl(1, "stack", "notify", "--secret", "hook", hook.url, "shop")
        release(lab, "replicas: 0")
        release(lab, "placement: {constraints: [node.id==x]}", rc=1)
        wait_for(lambda: len(hook.requests) == 2, 30, "two posts")
        lab.meshctl(1, "stack", "notify", "--rm", "shop")

    good, bad = hook.requests
    assert good.body["text"] == "Stack shop, release 1: completed" and "X-Priority" not in good.headers
    assert bad.body["Title"] == "Stack shop, release 2: failed" and bad.body["Details"] and bad.headers["X-Priority"] == "high"
    for post in good, bad:
        assert {"Stack", "Release", "State", "Message", "Commit", "Author", "RollbackOf", "EndedAt"} <= post.body.keys()
        assert post.headers["X-Hub-Signature-256"].startswith("sha256=")
        # Discord refuses a post without content, or with over 2000 characters of it.
        assert post.body["content"] == post.body["text"] and 0 < len(post.body["content"]) <= 2000
        assert post.body["allowed_mentions"] == {"parse": []}


@pytest.mark.skipif(not shutil.which("ntfy"), reason="needs ntfy 2.10 or later, which Debian 12 lacks")
def test_ntfy_shows_a_notice_as_text(fresh_lab: Make) -> None:
    l = fresh_lab(nodes=1, images=False)
    topic = f"http://{l.client_addr}:8099/shop"
    l.spawn(0, shutil.which("ntfy"), "serve", "--listen-http", f"{l.client_addr}:8099")
    wait_for(lambda: l.curl(f"{topic}/json?poll=1", rc=None).returncode == 0, 20, "ntfy")
    l.meshctl(1, "swarm", "update", "--notify", topic)
    send_test(l, 1)
    shown = json.loads(wait_for(lambda: l.curl(f"{topic}/json?poll=1").stdout, 10, "the message"))
    assert shown["title"] == "TEST cluster" and shown["message"].startswith("The leader reaches this webhook.") and "```" not in shown["message"]

    l.meshctl(1, "stack", "notify", f"{topic}-releases", "shop")
    l.meshctl(1, "stack", "deploy", "--resolve-image", "never", "-c", "-", "shop", stdin="services: {web: {image: none, deploy: {replicas: 0}}}")
    shown = json.loads(wait_for(lambda: l.curl(f"{topic}-releases/json?poll=1").stdout, 20, "the release's message"))
    assert shown["title"] == shown["message"] == "Stack shop, release 1: completed"
