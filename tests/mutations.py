#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Plants deliberate bugs in the managers' code, one at a time, and tells which tests see each.

  tests/mutations.py [--build DIR] [WORD]   builds and runs in a copy, DIR/mutations; WORD: only bugs whose name holds it
  tests/mutations.py --check                only sees whether every bug can still be planted

A bug is a piece of text that stands once in control/, in whatever file, and what replaces it. Without WORD, a run
without any bug comes first.
"""
import argparse
import filecmp
import os
import re
import shutil
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
# Cheapest first; the first that fails has seen the bug.
TESTS = ["unit/test_raft", "unit/test_wal", "unit/test_wal_sealed", "unit/test_raft_node", "unit/test_store", "unit/test_members", "unit/test_dispatcher",
         "unit/test_presence",
         "unit/test_allocator", "unit/test_orch_clocks", "sim/test_raft", "sim/test_managers", "sim/test_cluster",
         "sim/test_copies", "sim/test_pools", "sim/test_features"]
SEEDS = "100"

MUTATIONS = [
    ("pools: any refusal frees a place", "r->refused && !m->failures && m->turn > p->inherited", "r->refused"),
    ("pools: a drained machine goes without a look at its disk", "p->md->spec.down) && drain_survey(p, m, mem)", "p->md->spec.down)"),
    ("pools: a member of a moving pod stops before the new pod serves", "pod_is_up(rec->orch, t))", "true)"),
    ("raft: votes of old terms count",
     "if (m->term < r->term) {\n\t\trefuse_stale(r, m);",
     "if (m->term < r->term && m->type == RAFT_MSG_VOTE_REPLY)\n\t\treturn true;\n\tif (m->term < r->term) {\n\t\trefuse_stale(r, m);"),
    ("raft: a vote for a log that is behind",
     "return m->log_term > term || (m->log_term == term && m->index >= last);",
     "return m->log_term >= term || m->index >= last;"),
    ("raft: two votes in one term",
     "(!r->vote || r->vote == m->from) && up_to_date(r, m)",
     "up_to_date(r, m)"),
    ("raft: a voter is counted twice",
     "if (ids[i] == id)\n\t\t\treturn;\n\tif (*n < RAFT_MEMBERS_MAX)",
     "if (ids[i] == id && i > 8)\n\t\t\treturn;\n\tif (*n < RAFT_MEMBERS_MAX)"),
    ("raft: entries are acknowledged before they are durable",
     "raft_send(r, reply, beat);",
     "raft_send(r, reply, true);"),
    ("raft: a vote is given before it is durable",
     "reply->ok = ok;\n\traft_send(r, reply, false);",
     "reply->ok = ok;\n\traft_send(r, reply, true);"),
    ("raft: entries of earlier terms are committed by counting",
     "if (to <= r->commit || raft_term_at(r, to) != r->term)",
     "if (to <= r->commit)"),
    ("raft: entries are applied before they are committed",
     "uint64_t to = r->commit < r->durable ? r->commit : r->durable;",
     "uint64_t to = r->durable;"),
    ("raft: a read without a majority",
     "if (rd->round <= confirmed && r->applied >= need)",
     "if ((confirmed || true) && r->applied >= need)"),
    ("raft: two changes of members at once",
     "if (r->change_runs || r->conf_index > r->commit || r->commit < r->noop_index)",
     "if (false)"),
    ("lost log: it votes",
     "if (r->lost && (m->type == RAFT_MSG_PREVOTE || m->type == RAFT_MSG_VOTE))",
     "if (false)"),
    ("lost log: it confirms entries that are not committed",
     "if (reply->ok && reply->index > committed)",
     "if (false && committed)"),
    ("lost log: an emptied one is not noticed",
     "return mark->batch != 0;",
     "return false;"),
    ("lost log: a shortened one is not noticed",
     "return mark->batch && (int32_t)(log->batch - mark->batch) < 0;",
     "return false;"),
    ("lost log: the leader takes the refusal for a late one",
     "if (m->index && m->index <= p->match && m->round > p->match_round) {",
     "if (false) {"),
    ("log: a batch is not synced",
     "} else if (fdatasync(w->fd)) {",
     "} else if (false) {"),
    ("log: a write counts as durable when it begins",
     "node_write_start(n);",
     "raft_persisted(n->raft, n->step.seq, node_now_ms());\n\tnode_write_start(n);"),
    ("log: a snapshot forgets the members",
     ".conf = *raft_conf_applied(n->raft) };",
     ".conf = { 1, { { n->c.id, true } } } };"),
    ("store: a command is applied whatever has changed since",
     "if (have->rev != c->base)\n\t\treturn mesh_fail(",
     "if (false)\n\t\treturn mesh_fail("),
    ("members: a number is used again",
     "e->manager->raft_id = mesh_rng_next(rng);",
     "e->manager->raft_id = hash64(n->meta.id, MESH_ID_LEN) + 0 * mesh_rng_next(rng);"),
    ("presence: a leader that loses most nodes does not suspect itself",
     "if (missed * 2 <= nodes) {",
     "if (missed <= nodes) {"),
    ("presence: a task that other nodes reach is replaced early",
     "return a->last.unreached && is_urgent(rec->orch, svc);",
     "return !md_keeps_data(&svc->spec) || is_urgent(rec->orch, svc);"),
    ("presence: a lost task is replaced against its restart policy",
     "if (!v || !v->node)\n\t\treturn LOST_REPLACE;",
     "if (!v || !v->node || v->lost)\n\t\treturn LOST_REPLACE;"),
    ("dispatcher: drained before the nodes have acknowledged it",
     "if (t && s->acked < t->version)\n\t\t\treturn false;",
     "if (t && s->acked + 1 < t->version)\n\t\t\treturn false;"),
    ("log: it is thrown away before the snapshot that replaces it is written",
     "if (n->step_compact)\n\t\twal_compact(n->wal, n->step_compact);",
     "if (n->step_compact || n->step.install)\n"
     "\t\twal_compact(n->wal, n->step.install ? n->step.install->index : n->step_compact);"),
    ("manager: a forwarded read does not wait for its index",
     "if (p->read && p->index && raft_node_applied(manager_raft(f->mgr)) >= p->index)",
     "if (p->read && p->index)"),
    ("update: the old task stops before its successor is prepared",
     "bool prepared = t->status.state >= MD_TASK_READY ||",
     "bool prepared = t->status.state >= MD_TASK_NEW ||"),
    ("update: it is completed while a slot has failed",
     "if (s->live && !s->finished && !slot_done(rec, s))",
     "if (s->live && !s->finished && !s->failed && !slot_done(rec, s))"),
    ("clock: a task waits for a time from a clock that was ahead",
     "if (v->t->meta.created_at > rec->orch->now)\n\t\treturn rec->orch->now;",
     "if (v->t->meta.created_at > rec->orch->now)\n\t\treturn v->t->meta.created_at;"),
    ("clock: an update keeps a start from a clock that was ahead",
     "if (rec->updating && started_at(rec) > rec->orch->now)",
     "if (rec->updating && started_at(rec) < 0)"),
    ("clone: the later machine takes the node's session",
     "} else if (holder) {\n\t\tclaim_begin(s, holder, h);",
     "} else if (holder && h->clone) {\n\t\tclaim_begin(s, holder, h);"),
    ("clone: it keeps its copies of the tasks",
     "rpc_session_send(s->conn, WIRE_ASSIGN, &(struct wire_assign){ .snapshot = true });",
     ""),
    ("clone: managers follow the clone of a manager",
     "if (!p || !p->answers || !h->addr || streq(addr_of(p), h->addr))",
     "if (!p || p->answers || !p->conn || !p->full || !h->addr)"),
    ("features: a task starts while one that is removed still writes its volume",
     "if (o->desired_state < MD_TASK_RUNNING || *o->move ||",
     "if (o->desired_state != MD_TASK_RUNNING || *o->move ||"),
    ("copies: a restored swarm waits for no report",
     "if (!store_cluster(s)->epochs.n)\n\t\treturn NULL;",
     "if (store_cluster(s)->level)\n\t\treturn NULL;"),
    ("copies: a later generation on a disk does not count",
     "stamp->generation > c->generation || withdrawn ||",
     "(stamp->old && stamp->generation > c->generation) || withdrawn ||"),
    ("copies: a disk that was set back overwrites its standby", "earlier && !md_passes_include(passes, found->pass)", "earlier && !passes"),
    ("copies: one witness proves that a machine is gone", "count * 2 > fence->witnesses.n + 1", "count"),
    ("copies: a fence freezes too late", "now - w->heard[i] > FENCE_SILENCE_NS", "now - w->heard[i] > 3 * FENCE_SILENCE_NS"),
    ("copies: a standby of any age takes over", "if (age <= max_age_ns)", "if (age <= max_age_ns || c->standby)"),
    ("copies: a prune takes what a failover has left",
     "if (c->refresh_ns || c->role == COPY_DIVERGED ||",
     "if (c->role == COPY_DIVERGED)\n\t\treturn false;\n\tif (c->refresh_ns ||"),
    ("copies: a task waits only for those of its own service",
     "comes_before(pl->orch, t, o) &&",
     "comes_before(pl->orch, t, o) && ID_EQ(o->service, t->service) &&"),
    ("features: a task whose node is lost starts on an empty volume",
     "if (home) {\n\t\trequire(p, cv, home);",
     "if (home && claim_node(cv->tx, home)->status.state == MD_NODE_READY) {\n\t\trequire(p, cv, home);"),
    ("features: a move's last pass does not wait for the task to end",
     "if (r->users.len) {\n\t\twait_for(r, \"%s.%llu to end\"",
     "if (r->users.len > 8) {\n\t\twait_for(r, \"%s.%llu to end\""),
    ("features: an update is completed before its tasks are up",
     "if (!s->good || !counts(rec, s->good->t) || update_lets_load(rec, s->good->t) || readiness_awaited(rec, s))\n\t\treturn false;\n\tif (!of_this_update",
     "if (!s->good)\n\t\treturn false;\n\tif (!of_this_update"),
    ("features: an update of a sleeping service is not tried",
     "(scale_asleep(old) && starts_update(",
     "(!scale_asleep(svc) && starts_update("),
    ("features: the same file counts as scaling by hand",
     "if (origin == SPEC_DEPLOYED)\n\t\tscale_by_file(",
     "if (origin == SPEC_CREATED)\n\t\tscale_by_file("),
    ("features: an update stops one task more than it may",
     "rec->pace.limit = rec->config->parallelism ?:",
     "rec->pace.limit = rec->config->parallelism ? rec->config->parallelism + 1 :"),
    ("features: a job gets one attempt too many",
     "return count < attempts;",
     "return count <= attempts;"),
    ("mixed: a task gets traffic before its first check",
     "return !t->status.readiness || !t->status.readiness->ready;",
     "return t->status.readiness && !t->status.readiness->ready;"),
    ("mixed: a task that fails its check keeps its traffic",
     "if (md_task_unready(t) || age == VERDICT_VOID)",
     "if ((md_task_unready(t) && !t->status.readiness) || age == VERDICT_VOID)"),
    ("mixed: an update needs only one ready task",
     "if (!unready)\n\t\treturn c->slots;",
     "if (!unready)\n\t\treturn 1;"),
    ("mixed: services without a label are no group",
     "return same_label(a, b, MD_LABEL_STACK) &&",
     "return smap_get(&a->spec.labels, MD_LABEL_GROUP) && same_label(a, b, MD_LABEL_STACK) &&"),
    ("mixed: a drain does not wait for other members",
     "if (q->stop->cause == MD_STOP_SHUTDOWN ||",
     "if (q->stop->cause == MD_STOP_DRAIN || q->stop->cause == MD_STOP_SHUTDOWN ||"),
    ("mixed: members are scaled in at once", "return other && wait_for(q, MD_WAIT_STOPPING, other);", "return other && !q->member;"),
    ("mixed: a new service does not go to the files of its folder",
     "if (best)\n\t\tnode = choose_holder(",
     "if (best && best->moved_from)\n\t\tnode = choose_holder("),
    ("mixed: a task whose node is lost starts on an empty folder",
     "if (home) {\n\t\trequire(p, cv, home);",
     "if (home && (!cv->v->path || claim_node(cv->tx, home)->status.state == MD_NODE_READY)) {\n\t\trequire(p, cv, home);"),
    ("mixed: a standby takes over without the label",
     '{ true, ns, streq(failover, "auto"), max_age_ns }',
     "{ true, ns, true, max_age_ns }"),
    ("mixed: a standby four times too old takes over", "if (age <= max_age_ns)", "if (age <= 4 * max_age_ns)"),
    ("mixed: a fence never freezes", "return w->armed && silent &&", "return !w->armed && silent &&"),
    ("mixed: each frozen task is thawed", "if (may_thaw(s, t))", "if (may_thaw(s, t) || t->known)"),
    ("mixed: the next machine reboots before the last one is well",
     "if (md_reboot_under_way(n))\n\t\t\treturn n;",
     "if (has_state(n, MD_REBOOT_REBOOTING))\n\t\t\treturn n;"),
    ("mixed: a reboot does not wait for members", "if (member)\n\t\t\treturn member;", "free(member);"),
]


def sources(top):
    for folder, _, files in os.walk(os.path.join(top, "control")):
        for name in sorted(files):
            if name.endswith((".c", ".h")):
                yield os.path.join(folder, name)


def find(top, old):
    """The one file that holds the text, or why there is none."""
    found = []
    for path in sources(top):
        with open(path, encoding="utf-8") as f:
            found += [path] * f.read().count(old)
    return found[0] if len(found) == 1 else None


def check():
    lost = [name for name, old, _ in MUTATIONS if not find(ROOT, old)]
    for name in lost:
        print(f"tests/mutations.py: '{name}' cannot be planted: its text does not stand once in control/")
    if not lost:
        print(f"mutations: ok ({len(MUTATIONS)} can be planted)")
    return 1 if lost else 0


def copy(build, top):
    for path in subprocess.check_output(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, text=True).splitlines():
        here, there = os.path.join(ROOT, path), os.path.join(top, path)
        os.makedirs(os.path.dirname(there), exist_ok=True)
        if os.path.exists(here) and not (os.path.exists(there) and filecmp.cmp(here, there, shallow=False)):
            shutil.copy2(here, there)
    if not os.path.exists(os.path.join(top, "build")):
        shutil.copytree(build, os.path.join(top, "build"), symlinks=True,
                        ignore=lambda d, names: ["mutations"] if os.path.samefile(d, build) else [])


def make(top):
    """Returns the compiler's last lines if it fails."""
    targets = [f"build/tests/{t}" for t in TESTS]
    p = subprocess.run(["make", "-j2", *targets], cwd=top, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return "\n".join(p.stdout.splitlines()[-20:]) if p.returncode else None


def first_failure(top):
    env = dict(os.environ, MESH_SIM_SEEDS=SEEDS)
    for test in TESTS:
        try:
            p = subprocess.run([f"build/tests/{test}"], cwd=top, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               timeout=300)
        except subprocess.TimeoutExpired:
            return test, "does not end"
        if p.returncode:
            why = re.search(r"(?:WRONG|seed \d+, \d+ ms: |\[  ERROR   \] --- )\s*(.*)", p.stdout.decode(errors="replace"))
            return test, why[1][:90] if why else f"ended with {p.returncode}"
    return None, ""


def main():
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--build", default="build")
    ap.add_argument("--check", action="store_true")
    ap.add_argument("word", nargs="?", default="")
    a = ap.parse_args()
    if a.check:
        sys.exit(check())
    build = os.path.join(ROOT, a.build)
    top = os.path.join(build, "mutations")
    copy(build, top)
    missed = 0
    for name, old, new in [("no bug", "", "")] * (not a.word) + [m for m in MUTATIONS if a.word in m[0]]:
        path = find(top, old) if old else None
        begin = time.monotonic()
        if path:
            with open(path, encoding="utf-8") as f:
                text = f.read()
            with open(path, "w", encoding="utf-8") as f:
                f.write(text.replace(old, new))
        elif old:
            sys.exit(f"'{name}' cannot be planted")
        broken = make(top)
        test, why = (None, "") if broken else first_failure(top)
        if path:
            with open(path, "w", encoding="utf-8") as f:
                f.write(text)
        missed += not test if old else bool(test)
        verdict = "BROKEN" if broken else ("caught" if test else "MISSED") if old else ("FAILS" if test else "passes")
        print(f"{verdict:7} {name:60} {test or '':22} {time.monotonic() - begin:4.0f} s  {why}", flush=True)
        if broken:
            print(broken, flush=True)
            if not old:
                sys.exit(1)
    sys.exit(1 if missed else 0)


if __name__ == "__main__":
    main()
