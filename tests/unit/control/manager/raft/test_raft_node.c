/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Up to three members in one process, with a real loop and real files, and a transport that can be cut. */
#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/blocking/work_uv.h"
#include "control/manager/raft/raft_node_impl.h"
#include "control/manager/raft/wal.h"
#include "tests/support/test.h"

#define MEMBERS 3
#define PATIENCE_MS 60000

struct packet {
	uint64_t from, to;
	uint8_t *p;
	size_t n;
};
/* The replicated state is the text of all commands, in order. */
struct member {
	struct cluster *cl;
	uint64_t id;
	char dir[128];
	struct raft_node *n;
	struct buf text;
	uint64_t applied;
	bool leads, down, fatal, closed;
	unsigned restores;
	struct mesh_err fatal_err;
};
struct cluster {
	uv_loop_t loop;
	uv_timer_t patience;
	uv_idle_t net;
	bool timed_out;
	char dir[64];
	uint64_t snapshot_entries;
	bool had_log;
	struct member m[MEMBERS];
	struct VEC(struct packet) packets;
};
struct result {
	bool called;
	int status;
	uint64_t index;
	char msg[256];
};

static const struct cluster *running;

/*
 * The members' clock, instead of libuv's. It stands while one of them writes, and leaves out long pauses of the process, so
 * a busy machine causes no election.
 */
uint64_t uv_hrtime(void)
{
	static int64_t last, now = NS_PER_SEC;
	int64_t passed = clock_mono_ns() - last, most = 30 * NS_PER_MS;
	last += passed;
	for (unsigned i = 0; running && i < MEMBERS; i++)
		if (running->m[i].n && running->m[i].n->writing)
			passed = 0;
	now += passed < most ? passed : most;
	return (uint64_t)now;
}

static void on_result(void *arg, int status, uint64_t index, const struct mesh_err *err)
{
	struct result *r = arg;
	assert_false(r->called);
	r->called = true;
	r->status = status;
	r->index = index;
	snprintf(r->msg, sizeof(r->msg), "%s", err ? err->msg : "");
}

static int apply(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err)
{
	struct member *m = arg;
	assert_true(index > m->applied);
	/* Whoever waits for an index must not find it reached before it is. */
	if (m->n)
		assert_int_equal(raft_node_applied(m->n), index);
	m->applied = index;
	if (n >= 3 && memcmp(p, "bad", 3) == 0)
		return mesh_fail(err, MESH_E_CONFLICT, "refused by the state machine");
	buf_put(&m->text, p, n);
	return 0;
}

static size_t size_of(void *arg)
{
	return ((struct member *)arg)->text.len;
}

static void *picture(void *arg)
{
	struct member *m = arg;
	struct buf *b = XNEW(struct buf);
	buf_put_u64(b, m->applied);
	buf_put(b, m->text.data, m->text.len);
	return b;
}

static void picture_encode(const void *b, struct buf *out)
{
	buf_put(out, ((const struct buf *)b)->data, ((const struct buf *)b)->len);
}

static void picture_drop(void *, void *b)
{
	buf_fini(b);
	free(b);
}

static int restore(void *arg, const void *p, size_t n, struct mesh_err *err)
{
	struct member *m = arg;
	struct rd r = rd_of(p, n);
	m->applied = rd_u64(&r);
	if (r.bad)
		return mesh_fail(err, MESH_E_CORRUPT, "short");
	buf_clear(&m->text);
	buf_put(&m->text, r.p, rd_left(&r));
	m->restores++;
	return 0;
}

static void on_leader(void *arg, bool leads)
{
	struct member *m = arg;
	assert_true(m->leads != leads);
	m->leads = leads;
}

static void on_fatal(void *arg, const struct mesh_err *err)
{
	struct member *m = arg;
	m->fatal = true;
	m->fatal_err = *err;
}

static void net_turn(uv_idle_t *h)
{
	struct cluster *c = h->data;
	uv_idle_stop(h);
	struct packet *p = c->packets.data;
	size_t n = c->packets.len;
	c->packets.data = NULL;
	c->packets.len = c->packets.cap = 0;
	for (size_t i = 0; i < n; i++) {
		struct member *to = &c->m[p[i].to - 1], *from = &c->m[p[i].from - 1];
		if (to->n && !to->down && !from->down)
			raft_node_receive(to->n, p[i].from, p[i].p, p[i].n);
		free(p[i].p);
	}
	free(p);
}

static void send_msg(void *arg, uint64_t to, const void *p, size_t n)
{
	struct member *m = arg;
	struct packet packet = { m->id, to, xmemdup(p, n), n };
	vec_push(&m->cl->packets, packet);
	uv_idle_start(&m->cl->net, net_turn);
}

static int try_start(struct cluster *c, unsigned i, bool bootstrap, struct mesh_err *err)
{
	struct member *m = &c->m[i];
	m->cl = c;
	m->id = i + 1;
	m->applied = 0;
	m->leads = m->down = m->fatal = m->closed = false;
	buf_clear(&m->text);
	snprintf(m->dir, sizeof(m->dir), "%s/%u", c->dir, i + 1);
	static struct seal_key *key;
	if (!key)
		key = seal_key_of(7);
	struct raft_node_config cfg = { .dir = m->dir,
		                        .key = key,
		                        .id = m->id,
		                        .cluster = 42,
		                        .had_log = c->had_log,
		                        .tuning.election_ms = 300,
		                        .tuning.heartbeat_ms = 30,
		                        .tuning.snapshot_entries = c->snapshot_entries,
		                        .tuning.keep_entries = c->snapshot_entries / 4,
		                        .apply = apply,
		                        .spare_bytes = 100000,
		                        .size = size_of,
		                        .picture = picture,
		                        .picture_encode = picture_encode,
		                        .picture_drop = picture_drop,
		                        .restore = restore,
		                        .on_leader = on_leader,
		                        .send = send_msg,
		                        .on_fatal = on_fatal,
		                        .arg = m };
	return raft_node_open(&c->loop, &cfg, bootstrap, &m->n, err);
}

static void start(struct cluster *c, unsigned i, bool bootstrap)
{
	struct mesh_err err = { 0 };
	if (try_start(c, i, bootstrap, &err))
		fail_msg("member %u: %s", i + 1, err.msg);
}

static void on_patience(uv_timer_t *t)
{
	((struct cluster *)t->data)->timed_out = true;
}

#define WAIT(c, cond)                                                                                                  \
	do {                                                                                                           \
		(c)->timed_out = false;                                                                                \
		uv_timer_start(&(c)->patience, on_patience, PATIENCE_MS, 0);                                           \
		while (!(cond)) {                                                                                      \
			if ((c)->timed_out)                                                                            \
				fail_msg("never came: %s", #cond);                                                     \
			uv_run(&(c)->loop, UV_RUN_ONCE);                                                               \
		}                                                                                                      \
		uv_timer_stop(&(c)->patience);                                                                         \
	} while (0)

static void on_closed(void *arg)
{
	struct member *m = arg;
	m->closed = true;
	m->n = NULL;
}

static void stop(struct cluster *c, unsigned i)
{
	struct member *m = &c->m[i];
	if (!m->n)
		return;
	m->closed = false;
	raft_node_close(m->n, on_closed, m);
	WAIT(c, m->closed);
}

static int propose(struct cluster *c, unsigned i, const char *text)
{
	struct result r = { 0 };
	raft_node_propose(c->m[i].n, text, strlen(text), on_result, &r);
	assert_false(r.called);
	WAIT(c, r.called);
	return r.status;
}

static int setup(void **state)
{
	struct cluster *c = XNEW(struct cluster);
	log_set_level(LOG_ERROR_);
	c->snapshot_entries = 100000;
	wal_test_space = -1;
	snprintf(c->dir, sizeof(c->dir), "/tmp/mesh-raft-XXXXXX");
	assert_non_null(mkdtemp(c->dir));
	assert_int_equal(uv_loop_init(&c->loop), 0);
	uv_timer_init(&c->loop, &c->patience);
	uv_idle_init(&c->loop, &c->net);
	c->patience.data = c->net.data = c;
	running = *state = c;
	return 0;
}

static int teardown(void **state)
{
	struct cluster *c = *state;
	wal_test_space = -1;
	for (unsigned i = 0; i < MEMBERS; i++) {
		stop(c, i);
		buf_fini(&c->m[i].text);
	}
	uv_close((uv_handle_t *)&c->patience, NULL);
	uv_close((uv_handle_t *)&c->net, NULL);
	uv_run(&c->loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&c->loop), 0);
	for (size_t i = 0; i < c->packets.len; i++)
		free(c->packets.data[i].p);
	vec_fini(&c->packets);
	fs_remove_tree(c->dir);
	running = NULL;
	free(c);
	return 0;
}

static void assert_text(struct member *m, const char *want)
{
	assert_string_equal(buf_str(&m->text), want);
}

static void test_one_voter(void **state)
{
	struct cluster *c = *state;
	char dir[128];
	snprintf(dir, sizeof(dir), "%s/1", c->dir);
	start(c, 0, true);
	assert_int_equal(raft_node_leader(c->m[0].n), 1);
	assert_false(c->m[0].leads); /* never called from within raft_node_open */
	WAIT(c, c->m[0].leads);
	assert_true(raft_node_leads(c->m[0].n));
	assert_int_equal(propose(c, 0, "a"), 0);
	assert_int_equal(propose(c, 0, "b"), 0);
	assert_int_equal(propose(c, 0, "bad"), MESH_E_CONFLICT);
	struct result r = { 0 };
	raft_node_read(c->m[0].n, on_result, &r);
	WAIT(c, r.called);
	assert_int_equal(r.status, 0);
	stop(c, 0);

	/* All entries are applied when open returns. */
	start(c, 0, false);
	assert_text(&c->m[0], "ab");
	WAIT(c, c->m[0].leads);
	assert_int_equal(propose(c, 0, "c"), 0);
	assert_text(&c->m[0], "abc");
}

static void test_refusals_to_open(void **state)
{
	struct cluster *c = *state;
	struct mesh_err err = { 0 };
	start(c, 0, true);
	struct raft_node *held = c->m[0].n;
	assert_int_equal(try_start(c, 0, false, &err), -EBUSY);
	assert_non_null(strstr(err.msg, "another meshd uses this state directory"));
	c->m[0].n = held;
	stop(c, 0);
	assert_int_equal(try_start(c, 0, true, &err), MESH_E_CONFLICT);
	assert_non_null(strstr(err.msg, "already holds"));
}

static void test_many_at_once_keep_their_order(void **state)
{
	struct cluster *c = *state;
	enum { N = 5000 };
	struct result *r = xcalloc(N, sizeof(*r));
	start(c, 0, true);
	struct buf want = { 0 };
	for (unsigned i = 0; i < N; i++) {
		char text[16];
		snprintf(text, sizeof(text), "%u,", i);
		buf_puts(&want, text);
		raft_node_propose(c->m[0].n, text, strlen(text), on_result, &r[i]);
	}
	WAIT(c, r[N - 1].called);
	for (unsigned i = 0; i < N; i++) {
		assert_int_equal(r[i].status, 0);
		assert_true(!i || r[i].index == r[i - 1].index + 1);
	}
	assert_text(&c->m[0], buf_str(&want));
	buf_fini(&want);
	free(r);
}

static void test_closing_answers_everybody(void **state)
{
	struct cluster *c = *state;
	struct result r[3] = { 0 };
	start(c, 0, true);
	WAIT(c, c->m[0].leads);
	raft_node_propose(c->m[0].n, "x", 1, on_result, &r[0]);
	uv_run(&c->loop, UV_RUN_NOWAIT);
	raft_node_propose(c->m[0].n, "y", 1, on_result, &r[1]);
	raft_node_add(c->m[0].n, 2, on_result, &r[2]);
	stop(c, 0);
	for (unsigned i = 0; i < 3; i++)
		assert_true(r[i].called);
	assert_int_equal(r[1].status, MESH_E_CLOSED);
	assert_int_equal(r[2].status, MESH_E_CLOSED);
	/* The first was in the log, the second was not. */
	assert_true(!r[0].status || strstr(r[0].msg, "may still take effect"));
	assert_null(strstr(r[1].msg, "may still take effect"));
}

static void test_snapshot_and_restart(void **state)
{
	struct cluster *c = *state;
	c->snapshot_entries = 50;
	start(c, 0, true);
	for (unsigned i = 0; i < 260; i++)
		assert_int_equal(propose(c, 0, "0123456789"), 0);
	size_t len = c->m[0].text.len;
	stop(c, 0);
	start(c, 0, false);
	assert_int_equal(c->m[0].restores, 1);
	assert_int_equal(c->m[0].text.len, len);
	assert_int_equal(propose(c, 0, "x"), 0);
}

/* The last of the member's files that match, or NULL; *count: how many do. The caller frees it. */
static char *newest(const struct member *m, const char *pattern, size_t *count)
{
	CLEAN_FREE char *all = xasprintf("%s/%s", m->dir, pattern);
	glob_t g = { 0 };
	*count = glob(all, 0, NULL, &g) ? 0 : g.gl_pathc;
	char *path = *count ? xstrdup(g.gl_pathv[*count - 1]) : NULL;
	globfree(&g);
	return path;
}

static void test_tuning_while_it_runs(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	struct raft_node *n = c->m[0].n;
	struct raft_tuning t = n->c.tuning;
	size_t count;
	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(propose(c, 0, "a state so large that ten more entries are not worth a snapshot"), 0);
	t.snapshot_entries = 10;
	t.snapshot_exact = true;
	t.keep_entries = 3;
	t.keep_snapshots = 2;
	raft_node_tune(n, &t);
	WAIT(c, n->snap.index && !n->snapping);
	uint64_t first = n->snap.index;
	for (unsigned i = 0; i < 40; i++) {
		assert_int_equal(propose(c, 0, "x"), 0);
		WAIT(c, !n->snapping);
	}
	assert_int_equal(n->snap.index, first + 40);
	assert_non_null(raft_entry_at(n->raft, first + 38));
	assert_null(raft_entry_at(n->raft, first + 37));
	stop(c, 0);
	start(c, 0, false);
	free(newest(&c->m[0], "snap-*.snap", &count));
	assert_int_equal(count, 3);
}

static bool opens_lost(struct cluster *c)
{
	start(c, 0, false);
	bool lost = raft_node_log_lost(c->m[0].n, 1);
	assert_int_equal(raft_node_leader(c->m[0].n), !lost);
	stop(c, 0);
	return lost;
}

static void put_file(const char *path, const void *p, size_t n)
{
	assert_int_equal(fs_write(path, p, n, 0600, FS_CACHED, NULL), 0);
}

/* Records are multiples of 8 bytes, so this also cuts between any two of them. */
static void test_a_log_cut_anywhere_is_noticed(void **state)
{
	struct cluster *c = *state;
	struct buf whole = { 0 };
	size_t count;
	start(c, 0, true);
	assert_int_equal(propose(c, 0, "a"), 0);
	assert_int_equal(propose(c, 0, "b"), 0);
	stop(c, 0);
	CLEAN_FREE char *path = newest(&c->m[0], "wal-*.log", &count);
	assert_int_equal(fs_read(path, SIZE_MAX, &whole, NULL), 0);
	while (!whole.data[whole.len - 1])
		whole.len--;
	for (size_t n = 0; n < whole.len; n += 8) {
		put_file(path, whole.data, n);
		assert_true(opens_lost(c));
	}
	fs_remove_tree(c->m[0].dir);
	assert_true(opens_lost(c));
	/* Nothing was written meanwhile, so the whole log can be put back. */
	memset(buf_reserve(&whole, 64), 0, 64);
	put_file(path, whole.data, whole.len + 64);
	assert_false(opens_lost(c));
	buf_fini(&whole);
}

static void test_a_snapshot_without_a_log_is_a_loss(void **state)
{
	struct cluster *c = *state;
	size_t count;
	c->snapshot_entries = 5;
	start(c, 0, true);
	for (unsigned i = 0; i < 10; i++)
		assert_int_equal(propose(c, 0, "0123456789"), 0);
	stop(c, 0);
	CLEAN_FREE char *path = newest(&c->m[0], "wal-*.log", &count);
	assert_int_equal(unlink(path), 0);
	assert_true(opens_lost(c));
	raft_mark_remove(c->m[0].dir);
	assert_true(opens_lost(c));
}

/* Earlier versions write none. */
static void test_without_a_mark(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	stop(c, 0);
	c->had_log = true;
	raft_mark_remove(c->m[0].dir);
	assert_false(opens_lost(c));
	raft_mark_remove(c->m[0].dir);
	fs_remove_tree(c->m[0].dir);
	assert_true(opens_lost(c));
	assert_true(opens_lost(c));
}

/* A former leader may still name the id that this node had before. */
static void test_a_former_id_has_lost_its_log(void **)
{
	struct raft_mark m = { 0 };
	const struct wal_end none = { 0 };
	for (uint64_t id = 1; id <= 3; id++)
		raft_mark_take(&m, 42, id);
	assert_true(raft_mark_lost(&m, 42, 1, &none, false));
	assert_false(raft_mark_lost(&m, 42, 4, &none, false));
	assert_false(raft_mark_lost(&m, 43, 1, &none, false));
}

enum { BUSY = 24 }; /* more than the queues of the disk and the CPU have threads */
static uv_sem_t released;
static int busy;

static void wait_released(struct work *)
{
	uv_sem_wait(&released);
}

static void was_released(struct work *w, int status)
{
	assert_int_equal(status, 0);
	busy--;
	free(w);
}

/* Starting hundreds of tasks fills the other queues. Raft's writes must not wait for them. */
static void test_a_busy_pool_holds_no_write(void **state)
{
	static const enum work_queue others[] = { WORK_DISK, WORK_CPU, WORK_USER };
	struct cluster *c = *state;
	start(c, 0, true);
	assert_int_equal(uv_sem_init(&released, 0), 0);
	for (busy = 0; busy < BUSY; busy++)
		work_start(&c->loop, XNEW(struct work), others[busy % 3], wait_released, was_released);
	assert_int_equal(propose(c, 0, "x"), 0);
	assert_int_equal(busy, BUSY);
	for (int i = 0; i < BUSY; i++)
		uv_sem_post(&released);
	WAIT(c, !busy);
	uv_sem_destroy(&released);
}

static size_t bytes_in(const char *dir)
{
	size_t all = 0;
	DIR *d = opendir(dir);
	assert_non_null(d);
	for (struct dirent *e = readdir(d); e; e = readdir(d)) {
		struct stat st;
		if (!fstatat(dirfd(d), e->d_name, &st, 0) && S_ISREG(st.st_mode))
			all += (size_t)st.st_blocks * 512;
	}
	closedir(d);
	return all;
}

/* A few large entries with a small state: the log is truncated and its files are removed. */
static void test_large_entries_cut_the_log(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	char *large = xcalloc(1, 1000001);
	memset(large, 'x', 1000000);
	for (int i = 0; i < 40; i++) {
		assert_int_equal(propose(c, 0, large), 0);
		buf_clear(&c->m[0].text); /* the state stays small */
	}
	free(large);
	assert_int_equal(propose(c, 0, "y"), 0);
	WAIT(c, bytes_in(c->m[0].dir) < 3 * WAL_SEGMENT_BYTES);
	stop(c, 0);
	start(c, 0, false);
	assert_int_equal(c->m[0].restores, 1);
}

/* With a full disk a proposal fails, acknowledged entries stay, and proposals work again when there is space. */
static void test_full_disk(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	log_set_level((enum log_level)(LOG_ERROR_ + 1));
	assert_int_equal(propose(c, 0, "a"), 0);
	/* A sealed record of four bytes takes eighty. */
	for (int64_t space = 0; space < 160; space += 7) {
		wal_test_space = space;
		struct result r = { 0 };
		raft_node_propose(c->m[0].n, "lost", 4, on_result, &r);
		WAIT(c, r.called);
		assert_int_equal(r.status, space < 80 ? -ENOSPC : 0);
		if (r.status)
			assert_non_null(strstr(r.msg, "No space left"));
		wal_test_space = -1;
		if (r.status)
			assert_int_equal(propose(c, 0, "b"), 0);
	}
	assert_true(raft_node_leads(c->m[0].n));
	struct buf want = { 0 };
	buf_put(&want, c->m[0].text.data, c->m[0].text.len);
	stop(c, 0);
	start(c, 0, false);
	assert_text(&c->m[0], buf_str(&want));
	assert_int_equal(c->m[0].text.data[0], 'a');
	buf_fini(&want);
}

static int leader_of(struct cluster *c)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		if (c->m[i].n && c->m[i].leads && !c->m[i].down)
			return (int)i;
	return -1;
}

static void ask(struct cluster *c, unsigned i, void (*fn)(struct raft_node *, uint64_t, raft_propose_cb, void *),
                uint64_t id)
{
	/* Fails while another change is running or the leader's first entry is not committed. */
	for (;;) {
		struct result r = { 0 };
		fn(c->m[i].n, id, on_result, &r);
		WAIT(c, r.called);
		if (r.status == MESH_E_CONFLICT)
			continue;
		if (r.status)
			fail_msg("%d %s", r.status, r.msg);
		return;
	}
}

static void three(struct cluster *c)
{
	start(c, 0, true);
	WAIT(c, c->m[0].leads);
	for (unsigned i = 1; i < MEMBERS; i++) {
		start(c, i, false);
		ask(c, 0, raft_node_add, i + 1);
		ask(c, 0, raft_node_promote, i + 1);
	}
}

static bool same_text(struct cluster *c, const char *want)
{
	for (unsigned i = 0; i < MEMBERS; i++)
		if (strcmp(buf_str(&c->m[i].text), want) != 0)
			return false;
	return true;
}

static void test_three_replicate_and_fail_over(void **state)
{
	struct cluster *c = *state;
	three(c);
	assert_int_equal(propose(c, 0, "a"), 0);
	WAIT(c, same_text(c, "a"));
	assert_int_equal(propose(c, 1, "no"), MESH_E_NO_LEADER);
	assert_int_equal(raft_node_leader(c->m[1].n), 1);

	/* The leader is cut off: the others elect a new one, and it steps down. */
	struct result lost = { 0 };
	c->m[0].down = true;
	raft_node_propose(c->m[0].n, "z", 1, on_result, &lost);
	WAIT(c, leader_of(c) > 0);
	unsigned next = (unsigned)leader_of(c);
	assert_int_equal(propose(c, next, "b"), 0);
	WAIT(c, lost.called && !c->m[0].leads);
	assert_int_equal(lost.status, MESH_E_NO_LEADER);
	c->m[0].down = false;
	WAIT(c, same_text(c, "ab"));

	/* Restart all members. */
	for (unsigned i = 0; i < MEMBERS; i++)
		stop(c, i);
	for (unsigned i = 0; i < MEMBERS; i++)
		start(c, i, false);
	WAIT(c, leader_of(c) >= 0);
	assert_int_equal(propose(c, (unsigned)leader_of(c), "c"), 0);
	WAIT(c, same_text(c, "abc"));
}

static void test_transfer_and_removal(void **state)
{
	struct cluster *c = *state;
	three(c);
	struct result r = { 0 };
	raft_node_transfer(c->m[0].n, 2, on_result, &r);
	WAIT(c, r.called && c->m[1].leads && !c->m[0].leads);
	assert_int_equal(r.status, 0);
	/* The leader removes itself; the other two go on. */
	ask(c, 1, raft_node_remove, 2);
	WAIT(c, !c->m[1].leads && leader_of(c) >= 0);
	stop(c, 1);
	assert_int_equal(propose(c, (unsigned)leader_of(c), "x"), 0);
	WAIT(c, c->m[0].text.len == 1 && c->m[2].text.len == 1);
	struct result gone = { 0 };
	raft_node_promote(c->m[leader_of(c)].n, 9, on_result, &gone);
	WAIT(c, gone.called);
	assert_int_equal(gone.status, MESH_E_NOT_FOUND);
}

/* Whoever leads: on a busy machine that changes. What was refused may be committed all the same. */
static int propose_somewhere(struct cluster *c, const char *text)
{
	int rc;
	do
		rc = leader_of(c) < 0 ? MESH_E_NO_LEADER : propose(c, (unsigned)leader_of(c), text);
	while (rc == MESH_E_NO_LEADER && uv_run(&c->loop, UV_RUN_ONCE));
	return rc;
}

/* All disks are full: proposals fail, all members retry, and they go on when there is space. */
static void test_full_disks_of_three(void **state)
{
	struct cluster *c = *state;
	three(c);
	assert_int_equal(propose(c, 0, "a"), 0);
	WAIT(c, same_text(c, "a"));
	log_set_level((enum log_level)(LOG_ERROR_ + 1));
	wal_test_space = 0;
	assert_int_equal(propose(c, 0, "b"), -ENOSPC);
	WAIT(c, !c->m[0].leads);
	wal_test_space = -1;
	WAIT(c, leader_of(c) >= 0);
	assert_int_equal(propose_somewhere(c, "c"), 0);
	/* "b" may be in a log: its proposer got an error, but it can still be committed. */
	WAIT(c, same_text(c, "abc") || same_text(c, "ac"));
	for (unsigned i = 0; i < MEMBERS; i++)
		assert_false(c->m[i].fatal);
}

/* A snapshot of several chunks reaches a member that was away while the log was truncated. */
static void test_snapshot_to_a_follower(void **state)
{
	struct cluster *c = *state;
	c->snapshot_entries = 40;
	three(c);
	c->m[2].down = true;
	char *big = xcalloc(1, 10001);
	memset(big, 'x', 10000);
	for (unsigned i = 0; i < 120; i++)
		assert_int_equal(propose_somewhere(c, big), 0);
	assert_true(c->m[0].text.len >= 1200000 || c->m[1].text.len >= 1200000);
	c->m[2].down = false;
	WAIT(c, c->m[2].text.len >= 1200000 && c->m[2].text.len == c->m[0].text.len);
	assert_true(c->m[2].restores > 0);
	/* It keeps the snapshot over a restart. */
	stop(c, 2);
	start(c, 2, false);
	assert_int_equal(propose_somewhere(c, "y"), 0);
	WAIT(c, c->m[2].text.len % 10000);
	free(big);
}

static void test_reads_need_a_quorum(void **state)
{
	struct cluster *c = *state;
	three(c);
	struct result r = { 0 };
	raft_node_read(c->m[0].n, on_result, &r);
	WAIT(c, r.called);
	assert_int_equal(r.status, 0);
	struct result follower = { 0 };
	raft_node_read(c->m[1].n, on_result, &follower);
	WAIT(c, follower.called);
	assert_int_equal(follower.status, MESH_E_NO_LEADER);
	c->m[1].down = c->m[2].down = true;
	struct result cut = { 0 };
	raft_node_read(c->m[0].n, on_result, &cut);
	WAIT(c, cut.called);
	assert_int_equal(cut.status, MESH_E_NO_LEADER);
	WAIT(c, !c->m[0].leads);
}

static void test_foreign_messages_are_dropped(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	WAIT(c, c->m[0].leads);
	uint64_t term = raft_node_term(c->m[0].n);
	struct raft_msg m = { .type = RAFT_MSG_VOTE, .from = 2, .to = 1, .term = term + 5, .transfer = true };
	struct buf b = { 0 };
	raft_msg_encode(&m, 41, &b);
	log_set_level((enum log_level)(LOG_ERROR_ + 1));
	raft_node_receive(c->m[0].n, 2, b.data, b.len); /* from another cluster */
	buf_clear(&b);
	raft_msg_encode(&m, 42, &b);
	raft_node_receive(c->m[0].n, 3, b.data, b.len); /* the sender in the message is not the connection's peer */
	for (size_t n = 0; n < b.len; n++)
		raft_node_receive(c->m[0].n, 2, b.data, n);
	assert_int_equal(raft_node_term(c->m[0].n), term);
	raft_node_receive(c->m[0].n, 2, b.data, b.len); /* valid */
	assert_int_equal(raft_node_term(c->m[0].n), term + 5);
	buf_fini(&b);
}

/* What it takes from a leader makes its log as long as its mark, and says nothing about its votes. */
static void test_a_loss_outlasts_writes_and_restarts(void **state)
{
	struct cluster *c = *state;
	start(c, 0, true);
	stop(c, 0);
	fs_remove_tree(c->m[0].dir);
	start(c, 0, false);
	for (uint64_t term = 5; term < 15; term++) {
		struct buf b = { 0 };
		struct raft_entry *e = raft_entry_new(term - 4, term, RAFT_NOOP, NULL, 0);
		struct raft_msg m = { .type = RAFT_MSG_APPEND,
			              .from = 2,
			              .to = 1,
			              .term = term,
			              .index = term - 5,
			              .log_term = term > 5 ? term - 1 : 0,
			              .entries = &e,
			              .n_entries = 1 };
		raft_msg_encode(&m, 42, &b);
		raft_node_receive(c->m[0].n, 2, b.data, b.len);
		WAIT(c, raft_durable(c->m[0].n->raft) == e->index);
		raft_entry_unref(e);
		buf_fini(&b);
	}
	stop(c, 0);
	assert_true(opens_lost(c));
}

#define T(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_one_voter),
		T(test_refusals_to_open),
		T(test_many_at_once_keep_their_order),
		T(test_closing_answers_everybody),
		T(test_snapshot_and_restart),
		T(test_tuning_while_it_runs),
		T(test_a_log_cut_anywhere_is_noticed),
		T(test_a_snapshot_without_a_log_is_a_loss),
		T(test_without_a_mark),
		T(test_a_former_id_has_lost_its_log),
		T(test_a_loss_outlasts_writes_and_restarts),
		T(test_large_entries_cut_the_log),
		T(test_a_busy_pool_holds_no_write),
		T(test_full_disk),
		T(test_three_replicate_and_fail_over),
		T(test_transfer_and_removal),
		T(test_full_disks_of_three),
		T(test_snapshot_to_a_follower),
		T(test_reads_need_a_quorum),
		T(test_foreign_messages_are_dropped),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
