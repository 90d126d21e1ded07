/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Virtual time for the daemon's own code: what it uses of libuv and of the clocks, for any number of daemons in one process.
 * The linker takes these functions before the libraries' (tests/tests.mk, SIM_LDFLAGS). Static, one translation unit each.
 */
#pragma once

#include <stdio.h>
#include <uv.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "tests/sim/queue.h"
#include "tests/support/test.h"

#define MS NS_PER_MS
#define SEC NS_PER_SEC
#define BEGIN (1000 * SEC) /* monotonic; wall clocks are EPOCH ahead of it */
#define EPOCH (1700000000 * SEC)
#define TRACE_LINES 700
#define TRACE_WIDTH 230
#define SIM_UNUSED __attribute__((unused)) /* by some of the tests */

/* One daemon, running or crashed. A crashed one goes on only to give its memory back: nothing it does is seen. */
struct process {
	uv_loop_t loop;
	int host;
	bool dead;
	int64_t stopped_until; /* by SIGSTOP */
	int64_t stood;         /* how long the turns' clock stood still */
	int64_t *skew;         /* of its machine's wall clock */
};

static struct {
	uint64_t seed;
	int64_t now;
	struct queue queue;
	struct mesh_rng rng;
	struct process *running;
	struct VEC(void *) kept; /* memory that ends with the run */
	uint64_t starts, events;
	char trace[TRACE_LINES][TRACE_WIDTH];
	size_t lines;
	uint64_t digest; /* of the whole trace */
	bool talks;      /* the trace goes to stderr as it is made */
	bool broken;     /* nothing runs after a failure: it was left as it was */
} sim;

static uint64_t below(uint64_t n)
{
	return mesh_rng_below(&sim.rng, n);
}

static bool chance(unsigned percent)
{
	return below(100) < percent;
}

static void *keep(void *p)
{
	vec_push(&sim.kept, p);
	return p;
}

/* ---- the trace ---- */

static void trace_put(const char *what, const char *fmt, va_list ap)
{
	char *line = sim.trace[sim.lines++ % TRACE_LINES], who[16] = "";
	if (sim.running)
		snprintf(who, sizeof(who), "n%d", sim.running->host);
	int n = snprintf(line, TRACE_WIDTH, "%9.4f %-3s %-5s ", (double)(sim.now - BEGIN) / 1e9, who, what);
	vsnprintf(line + n, TRACE_WIDTH - (size_t)n, fmt, ap);
	sim.digest = sim.digest * 1099511628211u ^ hash64(line, strlen(line));
	if (sim.talks)
		fprintf(stderr, "%s\n", line);
}

/* Something the simulation does: a fault, an order of the operator. */
MESH_PRINTF(1, 2) static void tell(const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	trace_put("*", fmt, ap);
	va_end(ap);
}

void log_line(enum log_level level, const char *fmt, ...)
{
	static const char *const names[] = { "debug", "info", "warn", "error" };
	if (sim.running && sim.running->dead)
		return;
	va_list ap;
	va_start(ap, fmt);
	trace_put(names[level], fmt, ap);
	va_end(ap);
}

MESH_PRINTF(1, 2) static void broken(const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	trace_put("WRONG", fmt, ap);
	va_end(ap);
	sim.broken = true;
	for (size_t i = sim.lines > TRACE_LINES ? sim.lines - TRACE_LINES : 0; i < sim.lines && !sim.talks; i++)
		fprintf(stderr, "%s\n", sim.trace[i % TRACE_LINES]);
	fail_msg("%s [MESH_SIM_SEED=%llu repeats it]", sim.trace[(sim.lines - 1) % TRACE_LINES],
	         (unsigned long long)sim.seed);
}

#define CHECK(cond, ...)                                                                                               \
	do {                                                                                                           \
		if (!(cond))                                                                                           \
			broken(__VA_ARGS__);                                                                           \
	} while (0)

/* ---- time ---- */

int64_t clock_mono_ns(void)
{
	return sim.now;
}

int64_t clock_wall_ns(void)
{
	return EPOCH + sim.now + (sim.running ? *sim.running->skew : 0);
}

int64_t turns_now(void)
{
	return sim.now - sim.running->stood;
}

/* Work that can go on in the next turn sometimes does. */
int64_t turns_busy(void)
{
	return (int64_t)below(10 * MS);
}

void turn_begin(struct turn_piece *, const char *, const char *)
{
}

void turn_end(struct turn_piece *)
{
}

/* p NULL: of the world, not of a daemon. */
static void later(struct process *p, int64_t in_ns, void (*fn)(void *arg, uint64_t n), void *arg, uint64_t n)
{
	queue_put(&sim.queue, (struct event){ .at = sim.now + in_ns, .fn = fn, .owner = p, .arg = arg, .n = n });
}

static void timer_due(void *arg, uint64_t start);

/* The next event, if it is due before until. */
static bool sim_turn(int64_t until)
{
	if (!sim.queue.heap.len || sim.queue.heap.data[0].at > until) {
		sim.now = until;
		return false;
	}
	struct event e = queue_take(&sim.queue);
	struct process *p = e.owner;
	if (e.at > sim.now)
		sim.now = e.at;
	if (p && p->stopped_until - 1 > sim.now) {
		/* A loop that was held up sees its timers first, then what was sent to it. */
		e.at = p->stopped_until - (e.fn == timer_due);
		queue_put(&sim.queue, e);
		return true;
	}
	sim.events++;
	sim.running = p;
	e.fn(e.arg, e.n);
	return true;
}

/* SIGSTOP and SIGCONT. */
static void process_stop(struct process *p, int64_t ns)
{
	if (p->stopped_until > sim.now)
		return;
	p->stopped_until = sim.now + ns;
	p->stood += ns > TURN_MAX_NS ? ns - TURN_MAX_NS : 0;
}

/* ---- handles: a slot each, which knows when the handle is gone ---- */

enum { HANDLE_CLOSING = 1 };
struct slot {
	uv_handle_t *h;
};

static struct process *process_of(const uv_loop_t *loop)
{
	return CONTAINER_OF(loop, struct process, loop);
}

static int handle_init(uv_handle_t *h, uv_loop_t *loop, uv_handle_type type)
{
	struct slot *s = keep(XNEW(struct slot));
	s->h = h;
	h->loop = loop;
	h->type = type;
	h->flags = 0;
	h->u.reserved[0] = s;
	h->u.reserved[1] = NULL; /* the number of its start, while it is active */
	return 0;
}

static uint64_t started(const uv_handle_t *h)
{
	return (uintptr_t)h->u.reserved[1];
}

static uint64_t handle_start(uv_handle_t *h)
{
	h->u.reserved[1] = (void *)(uintptr_t)++sim.starts;
	return sim.starts;
}

int uv_timer_init(uv_loop_t *loop, uv_timer_t *t)
{
	return handle_init((uv_handle_t *)t, loop, UV_TIMER);
}

int uv_timer_start(uv_timer_t *t, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
	if (t->flags & HANDLE_CLOSING)
		return UV_EINVAL;
	t->timer_cb = cb;
	t->repeat = repeat;
	later(process_of(t->loop), (int64_t)timeout * MS, timer_due, t->u.reserved[0], handle_start((uv_handle_t *)t));
	return 0;
}

int uv_timer_stop(uv_timer_t *t)
{
	t->u.reserved[1] = NULL;
	return 0;
}

static void timer_due(void *arg, uint64_t start)
{
	uv_timer_t *t = (uv_timer_t *)((struct slot *)arg)->h;
	if (!t || started((uv_handle_t *)t) != start)
		return;
	if (t->repeat)
		(void)uv_timer_start(t, t->timer_cb, t->repeat, t->repeat);
	else
		t->u.reserved[1] = NULL;
	t->timer_cb(t);
}

int uv_idle_init(uv_loop_t *loop, uv_idle_t *h)
{
	return handle_init((uv_handle_t *)h, loop, UV_IDLE);
}

static void idle_due(void *arg, uint64_t start)
{
	struct slot *s = arg;
	uv_idle_t *h = (uv_idle_t *)s->h;
	if (!h || started(s->h) != start)
		return;
	h->idle_cb(h);
	if (s->h && started(s->h) == start)
		later(process_of(h->loop), 100000, idle_due, s, start);
}

int uv_idle_start(uv_idle_t *h, uv_idle_cb cb)
{
	if (h->flags & HANDLE_CLOSING || started((uv_handle_t *)h))
		return 0;
	h->idle_cb = cb;
	later(process_of(h->loop), 20000, idle_due, h->u.reserved[0], handle_start((uv_handle_t *)h));
	return 0;
}

int uv_idle_stop(uv_idle_t *h)
{
	h->u.reserved[1] = NULL;
	return 0;
}

static void handle_closed(void *arg, uint64_t)
{
	uv_handle_t *h = arg;
	h->close_cb(h);
}

void uv_close(uv_handle_t *h, uv_close_cb cb)
{
	((struct slot *)h->u.reserved[0])->h = NULL;
	h->flags |= HANDLE_CLOSING;
	h->close_cb = cb;
	if (cb)
		later(process_of(h->loop), 0, handle_closed, h, 0);
}

int uv_is_closing(const uv_handle_t *h)
{
	return h->flags & HANDLE_CLOSING;
}

uint64_t uv_now(const uv_loop_t *)
{
	return (uint64_t)(sim.now / MS);
}

uint64_t uv_hrtime(void)
{
	return (uint64_t)sim.now;
}

struct closing {
	void (*cb)(void *arg);
	void *arg;
};

static void call_back(void *arg, uint64_t)
{
	struct closing *c = arg;
	c->cb(c->arg);
}

/* cb from the loop of the daemon that runs now. */
static void call_later(int64_t in, void (*cb)(void *arg), void *arg)
{
	struct closing *c = keep(XNEW(struct closing));
	*c = (struct closing){ cb, arg };
	if (cb)
		later(sim.running, in, call_back, c, 0);
}

static void sim_begin(uint64_t seed)
{
	const char *one = getenv("MESH_SIM_SEED");
	if (sim.broken)
		skip();
	sim.seed = seed;
	sim.now = BEGIN;
	sim.lines = 0;
	sim.digest = sim.starts = sim.events = 0;
	sim.talks = one != NULL;
	mesh_rng_seed(&sim.rng, seed);
}

static void sim_end(void)
{
	for (size_t i = 0; i < sim.kept.len; i++)
		free(sim.kept.data[i]);
	vec_fini(&sim.kept);
	vec_fini(&sim.queue.heap);
	sim.queue.seq = 0;
}
