/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Counts the requests of this node's proxy, passes them to the access log, and tells the manager the rates of autoscaled
 * services, and the proxy the shares of failing and slow tasks. Nothing runs on a node that never had a route.
 */
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/logs/access.h"
#include "control/effects/node.h"
#include "control/features/door/meter/pipe.h"
#include "control/features/door/meter/tally.h"
#include "control/model/routes/setup.h"
#include "control/model/routes/state.h"
#include "control/model/wire/tasks.h"

/* While lines come, a timer reads them: a wake-up for each line would cost as much as its request. */
#define READ_EVERY_MS 50
#define REPORT_EVERY_MS 1000

struct sent {
	struct wire_requests requests;
	int64_t at;
};

struct requests {
	const struct node_env *env;
	int fd; /* This is the pipe, or -1 until it is open. */
	bool warned;
	uv_poll_t poll; /* This handle is valid while fd is open. */
	uv_timer_t read_timer, report_timer;
	unsigned handles;
	struct tally tally;
	struct access_log *log;
	struct map sent;        /* This maps a service id to its struct sent. */
	struct wire_loads last; /* These are the latest rates of autoscaled services. */
};

/* A daemon that has not heard its settings yet keeps as many lines as the pipe would. */
static void write_access_log(struct requests *r)
{
	const struct door_state *door = node_routes(r->env->parts);
	const struct md_door_setup *setup = door->settings.setup;
	if (door->whole)
		access_log_write(r->log, setup ? setup->access_log : NULL, &r->tally.access);
	if (door->whole || r->tally.access.len > DOOR_REQUESTS_BYTES)
		buf_fini(&r->tally.access);
}

static void add_share(void *arg, const char *, const char *task, uint32_t percent)
{
	map_put(arg, task, (void *)(uintptr_t)percent);
}

static void add_pause(void *arg, const char *service, const char *task)
{
	add_share(arg, service, task, 0);
}

static void publish_shares(struct requests *r)
{
	CLEAN_MAP struct map percent = { 0 };
	if (!r->tally.shares.changed && !r->tally.pauses.changed)
		return;

	r->tally.shares.changed = false;
	r->tally.pauses.changed = false;
	shares_each(&r->tally.shares, add_share, &percent);
	pauses_each(&r->tally.pauses, add_pause, &percent);
	NODE_PARTS_CALL(r->env->parts, lower_shares, &percent);
}

/* Reads at most what the pipe holds, so that a fast proxy cannot keep the loop here. Returns the count of bytes. */
static size_t drain_pipe(struct requests *r)
{
	if (r->fd < 0)
		return 0;

	char bytes[1 << 16];
	size_t total = 0;
	while (total < DOOR_REQUESTS_BYTES) {
		ssize_t n = read(r->fd, bytes, sizeof(bytes));
		if (n <= 0)
			break;
		tally_feed(&r->tally, bytes, (size_t)n, clock_mono_ns());
		total += (size_t)n;
	}
	return total;
}

/* Returns false if the pipe was empty. */
static bool read_lines(struct requests *r)
{
	size_t bytes = drain_pipe(r);
	write_access_log(r);
	publish_shares(r);
	if (r->tally.refused.len && *r->env->dp)
		dp_add_refused(*r->env->dp, &r->tally.refused);
	return bytes > 0;
}

static void on_readable(uv_poll_t *p, int status, int events);

static void on_read_timer(uv_timer_t *t)
{
	struct requests *r = t->data;
	if (read_lines(r))
		return;

	uv_timer_stop(t);
	uv_poll_start(&r->poll, UV_READABLE, on_readable);
}

static void on_readable(uv_poll_t *p, int, int)
{
	struct requests *r = p->data;

	uv_poll_stop(p);
	uv_timer_start(&r->read_timer, on_read_timer, READ_EVERY_MS, READ_EVERY_MS);
}

/* ---- reports ---- */

static bool is_worth_sending(const struct sent *s, const struct wire_requests *current, int64_t now)
{
	if (!s || !current->rate)
		return true;
	if (now - s->at >= WIRE_LOAD_EVERY)
		return true;
	return loads_notable(s->requests.rate, current->rate, 1000) ||
	       loads_notable(s->requests.answer_ns, current->answer_ns, NS_PER_MS);
}

static void note_sent(struct requests *r, const struct wire_requests *current, int64_t now)
{
	free(map_del(&r->sent, current->service.s));
	if (!current->rate)
		return;

	struct sent *s = XNEW(struct sent);
	*s = (struct sent){ .requests = *current, .at = now };
	map_put(&r->sent, current->service.s, s);
}

static void report(struct requests *r, int64_t now)
{
	SCH_LOCAL(wire_loads, changes);
	LIST_EACH(&r->last.requests, const struct wire_requests, current) {
		if (!is_worth_sending(map_get(&r->sent, current->service.s), current, now))
			continue;
		*LIST_ADD(&changes.requests) = *current;
		note_sent(r, current, now);
	}
	if (!changes.requests.n)
		return;

	if (!rpc_leader_send(r->env->leader, WIRE_LOAD, &changes)) {
		/* No manager listens, so the next one needs all rates. */
		MAP_FOREACH(&r->sent, e) {
			struct sent *s = e->value;
			s->at = 0;
		}
	}
}

static void on_report_timer(uv_timer_t *t)
{
	struct requests *r = t->data;
	struct wire_loads all = { 0 };
	int64_t now = clock_mono_ns();

	(void)read_lines(r);
	tally_report(&r->tally, now, &all);
	publish_shares(r);

	sch_clear(&wire_loads_schema, &r->last);
	for (size_t i = 0; i < all.requests.n; i++) {
		const char *service = all.requests.v[i].service.s;
		if (NODE_PARTS_FIRST(r->env->parts, measures, service))
			*LIST_ADD(&r->last.requests) = all.requests.v[i];
		else
			free(map_del(&r->sent, service));
	}
	sch_clear(&wire_loads_schema, &all);

	report(r, now);
	if (r->tally.whole && !r->tally.routes.count && !r->tally.demands.count)
		uv_timer_stop(t);
}

/* ---- life ---- */

static int open_pipe(struct requests *r)
{
	CLEAN_CLOSE int fd = door_requests_open(r->env->run_dir);
	if (fd < 0)
		return fd;
	int rc = uv_poll_init(r->env->loop, &r->poll, fd);
	if (rc)
		return rc;

	r->fd = TAKE_FD(fd);
	r->poll.data = r;
	r->handles++;
	uv_poll_start(&r->poll, UV_READABLE, on_readable);
	return 0;
}

static void start(struct requests *r)
{
	if (r->fd < 0) {
		int rc = open_pipe(r);
		if (rc && !r->warned)
			log_warn("the proxy's requests are not counted file=%s/%s error=\"%s\"", r->env->run_dir,
			         DOOR_REQUESTS_FILE, strerror(-rc));
		r->warned = rc != 0;
		if (rc)
			return;
	}

	if (uv_is_active((uv_handle_t *)&r->report_timer))
		return;
	r->tally.reported_at = 0; /* Lines that have waited in the pipe must not count for a rate. */
	uv_timer_start(&r->report_timer, on_report_timer, 0, REPORT_EVERY_MS);
}

static void requests_follow(void *self, const struct wire_assign *a)
{
	struct requests *r = self;
	tally_follow(&r->tally, a->snapshot, &a->door);
	if (r->tally.routes.count)
		start(r);
}

static void requests_write(void *self, struct jw *w)
{
	struct requests *r = self;
	(void)read_lines(r);
	tally_write(&r->tally, w);

	jw_kopen(w, "Requests", '[');
	for (size_t i = 0; i < r->last.requests.n; i++)
		md_json_write(w, &wire_requests_schema, &r->last.requests.v[i]);
	jw_close(w, ']');
}

static void requests_prom(void *self, struct buf *out)
{
	struct requests *r = self;
	(void)read_lines(r);
	tally_prom(&r->tally, out);
}

static void requests_explain(void *self, const struct str_list *services, struct why_record *out)
{
	struct requests *r = self;
	(void)read_lines(r);
	tally_explain(&r->tally, services, clock_mono_ns(), out);
}

static void *requests_open(const struct node_env *env)
{
	struct requests *r = XNEW(struct requests);
	*r = (struct requests){ .env = env, .fd = -1, .handles = 2 };
	r->log = access_log_open(*env->agent);

	uv_timer_init(env->loop, &r->read_timer);
	uv_timer_init(env->loop, &r->report_timer);
	r->read_timer.data = r->report_timer.data = r;

	if (door_requests_exist(env->run_dir))
		start(r); /* A proxy has outlived the last daemon, and it may be that no manager answers. */
	return r;
}

static void on_closed(uv_handle_t *h)
{
	struct requests *r = h->data;
	if (--r->handles)
		return;

	if (r->fd >= 0)
		close(r->fd);
	map_free_values(&r->sent);
	sch_clear(&wire_loads_schema, &r->last);
	tally_fini(&r->tally);
	free(r);
}

static void requests_close(void *self)
{
	struct requests *r = self;
	shares_follow(&r->tally.shares, &(struct map){ 0 });
	pauses_follow(&r->tally.pauses, &(struct map){ 0 });
	publish_shares(r);
	access_log_close(TAKE(r->log));

	if (r->fd >= 0)
		uv_close((uv_handle_t *)&r->poll, on_closed);
	uv_close((uv_handle_t *)&r->read_timer, on_closed);
	uv_close((uv_handle_t *)&r->report_timer, on_closed);
}

const struct node_hooks door_session = {
	.open = requests_open,
	.close = requests_close,
	.follow = requests_follow,
	.prom = requests_prom,
	.stats = requests_write,
	.explain = requests_explain,
};
