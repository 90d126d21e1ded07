/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/autoscale.h"

#include <stdio.h>

#include "base/os/io.h"

#define SPARE 110         /* percent of the load for which fewer tasks must be enough */
#define SATURATED 95      /* percent of its limit at which a task would use more CPU if it could */
#define BUSY 75           /* percent, on average over some seconds, if clients wait for it */
#define CONNECTS_MIN 5000 /* thousandths a second: fewer connections say nothing about the time to connect */
#define STEP_MAX 10       /* times as many tasks at once, when the load can only be estimated */
#define BLIND 283         /* percent of the tasks, when nothing tells how much more there is to do than they can */

#define SETTLES (15 * NS_PER_SEC)     /* tasks may use much CPU for so long after they take clients, and ... */
#define STARTS_MAX (300 * NS_PER_SEC) /* ... they are waited for at most so long */

#define REQUESTS_MIN 200 /* thousandths a second: fewer requests say nothing, and give a new task nothing */

/* Connections keep coming if some came in so many seconds, and so many besides those of the best second. */
#define ARRIVAL_SECONDS 3
#define ARRIVALS_MIN 5
#define ARRIVALS_END (30 * NS_PER_SEC) /* the count begins anew after such a pause */
#define RISES_MIN 4                    /* or if the open ones have reached a new height so often */
#define SAID_AFTER (5 * NS_PER_SEC)    /* connections may still come, so withheld tasks are told later */

/* Of all tasks that fresh reports cover. */
struct sum {
	uint64_t tasks, open, rate, cpu, ended, waiting;
	uint64_t connect_ns; /* mean time to connect; 0: unknown */
	uint64_t untimed;    /* connections, thousandths a second, of nodes that have not measured it */
	bool asked;
};

struct need {
	uint64_t tasks;
	char why[AUTOSCALE_WHY_MAX / 2];
};

static struct sum add_up(const struct autoscale_now *in)
{
	struct sum s = { 0 };
	uint64_t timed = 0;
	double ns = 0;
	for (size_t i = 0; i < in->n; i++) {
		const struct wire_load *l = &in->loads[i].load;
		if (in->now - in->loads[i].at > AUTOSCALE_FRESH)
			continue;
		s.tasks += l->tasks;
		s.open += l->open;
		s.rate += l->rate;
		s.cpu += l->cpu;
		s.ended += l->ended;
		s.asked |= l->asked;
		s.waiting += l->waiting < l->open ? l->waiting : l->open;
		if (l->connect_ns) {
			timed += l->rate;
			ns += (double)l->connect_ns * (double)l->rate;
		} else {
			s.untimed += l->rate;
		}
	}
	s.connect_ns = timed >= CONNECTS_MIN ? (uint64_t)(ns / (double)timed) : 0;
	return s;
}

static void consider(struct need *n, uint64_t tasks, const char *fmt, ...) MESH_PRINTF(3, 4);
static void consider(struct need *n, uint64_t tasks, const char *fmt, ...)
{
	if (n->why[0] && tasks <= n->tasks)
		return;
	n->tasks = tasks;
	FORMAT_ARGS(n->why, fmt);
}

static uint64_t most_of(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t divide_up(uint64_t a, uint64_t b)
{
	return (a + b - 1) / b;
}

/*
 * Tasks that are too busy hide how much there is to do. So while others start, the present number stays; it was chosen
 * when more was known.
 */
static uint64_t at_least_target(const struct autoscale_now *in, const struct sum *s, uint64_t load, uint64_t per_task,
                                uint64_t tasks)
{
	bool busy = s->tasks && load > s->tasks * per_task;
	return busy && s->tasks < in->target && tasks < in->target ? in->target : tasks;
}

static bool settling(const struct autoscale_now *in)
{
	int64_t age = in->now - in->since;
	return age >= 0 && age < (in->serving < in->target ? STARTS_MAX : SETTLES);
}

/* The CPU that a task may use, thousandths. */
static uint64_t whole_of(const struct autoscale_now *in)
{
	return in->cpu_limit ? in->cpu_limit : 1000;
}

/* Do the tasks use all CPU that they may have, as far as can be seen? Without a limit only if clients wait, too. */
static bool is_full(const struct autoscale_now *in, const struct sum *s)
{
	uint64_t whole = whole_of(in);
	if (!in->want.cpu || !s->tasks || s->tasks < in->target)
		return false;
	return s->waiting ? s->cpu * 100 >= s->tasks * whole * BUSY
	                  : in->cpu_limit && s->cpu * 100 >= s->tasks * whole * SATURATED;
}

/* From the last step: how many times as many tasks would leave nobody waiting. 0: unknown. */
static double by_last_step(const struct autoscale_memory *m, const struct sum *s)
{
	if (!m->full_tasks || s->tasks <= m->full_tasks || s->waiting * 100 >= m->full_waiting * 97)
		return 0;
	double each = (double)(m->full_waiting - s->waiting) / (double)(s->tasks - m->full_tasks);
	return 1 + (double)s->waiting / each / (double)s->tasks;
}

/*
 * How many times as much CPU the clients of full tasks would use if there was enough. Those who are there or come within
 * a second should be answered in it, not only those who are. If more come than are answered, the queue says nothing new.
 */
static double missing(const struct autoscale_memory *m, const struct sum *s)
{
	double all = (double)s->open * 1000 + (double)s->rate, clients = all / 1000 / (double)s->tasks;
	double answered = (double)(s->open - s->waiting) * 1000 + (double)s->ended, step = by_last_step(m, s);
	if (s->rate > s->ended + s->ended / 4)
		all -= (double)s->waiting * 1000;
	double times = all < answered * STEP_MAX ? all / answered : STEP_MAX;
	times = times > step ? times : step;
	times = times < STEP_MAX ? times : STEP_MAX;
	times = times < clients ? times : clients; /* more tasks than clients are of no use */
	return times > 1.1 ? times * 1.25 : 1;     /* a little more, rather than another step */
}

static void by_cpu(const struct autoscale_now *in, const struct autoscale_memory *m, const struct sum *s,
                   unsigned percent, struct need *n)
{
	uint64_t whole = whole_of(in), each = whole * in->want.cpu / 100;
	each = each ? each : 1;
	bool full = is_full(in, s);
	uint64_t cpu = full && s->waiting ? (uint64_t)((double)s->cpu * missing(m, s)) : s->cpu;
	uint64_t tasks = at_least_target(in, s, s->cpu, each, divide_up(cpu * percent / 100, each));
	bool worker = full && !s->waiting && !(m->full_tasks && m->full_waiting);
	if (worker) /* two such steps make nearly eight times as many, and none makes more than about twice what is needed */
		tasks = most_of(tasks, (s->tasks * BLIND + 50) / 100);
	if (settling(in))
		tasks = in->target;
	uint64_t used = s->tasks ? s->cpu * 100 / (whole * s->tasks) : 0;
	char wait[48] = "", who[48] = "the task";
	if (full && s->waiting)
		snprintf(wait, sizeof(wait), ", %llu clients wait", (unsigned long long)s->waiting);
	if (s->tasks != 1)
		snprintf(who, sizeof(who), "each of %llu tasks", (unsigned long long)s->tasks);
	consider(n, tasks, "%llu%% CPU used by %s, %u%% wanted%s", (unsigned long long)used, who, in->want.cpu, wait);
}

/* How many of the proxies' requests wait for an answer, on average. */
static double under_way(const struct autoscale_now *in)
{
	return (double)in->requests / 1000 * (double)in->answer_ns / NS_PER_SEC;
}

/*
 * A latency says only that the tasks are too few, not how many are enough. So the rate that a task took in time is
 * remembered as its capacity. ns: 0 if it is not known.
 */
static uint64_t for_latency(const struct autoscale_now *in, struct autoscale_memory *m, const struct sum *s,
                            uint64_t rate, uint64_t ns, unsigned percent)
{
	uint64_t each = s->tasks ? rate / s->tasks : 0, tasks = in->target;
	bool slow = ns > (uint64_t)in->want.latency, all = s->tasks >= in->target;
	if (slow && all) {
		tasks = ns / 2 > (uint64_t)in->want.latency ? 2 * s->tasks : s->tasks + s->tasks / 4 + 1;
		m->capacity = each * s->tasks / tasks + 1;
	} else if (!slow && ns && each > m->capacity && m->capacity) {
		m->capacity = each;
	}
	if (!slow && all)
		tasks = m->capacity ? divide_up(rate * percent / 100, m->capacity) : in->target - (in->target > 1);
	return tasks;
}

/*
 * Answers are slow for a while after a start or a wake. And more tasks do not help those that are idle most of the time,
 * whose answers are slow for another reason.
 */
static void by_answers(const struct autoscale_now *in, struct autoscale_memory *m, const struct sum *s,
                       unsigned percent, struct need *n)
{
	uint64_t useful = (uint64_t)(2 * under_way(in) * percent / 100) + 1, tasks;
	bool slow = in->answer_ns > (uint64_t)in->want.latency;
	if (slow && settling(in))
		tasks = in->target;
	else if (slow && useful <= in->target)
		tasks = useful;
	else
		tasks = for_latency(in, m, s, in->requests, most_of(in->answer_ns, 1), percent);
	consider(n, slow && tasks > most_of(useful, in->target) ? useful : tasks,
	         "requests are answered in %.1f ms, %.1f ms wanted", (double)in->answer_ns / 1e6,
	         (double)in->want.latency / 1e6);
}

static void by_latency(const struct autoscale_now *in, struct autoscale_memory *m, const struct sum *s,
                       unsigned percent, struct need *n)
{
	if (in->requests >= REQUESTS_MIN && in->requests >= s->rate / 2) {
		by_answers(in, m, s, percent, n);
		return;
	}
	if (!s->connect_ns && s->untimed >= CONNECTS_MIN) {
		if (!n->why[0])
			consider(n, in->target, "no node measures how soon connections open");
		return;
	}
	consider(n, for_latency(in, m, s, s->rate, s->connect_ns, percent),
	         "connections open in %.1f ms, %.1f ms wanted", (double)s->connect_ns / 1e6,
	         (double)in->want.latency / 1e6);
}

/* With HTTP/2, one connection of a proxy carries many requests. */
static void by_connections(const struct autoscale_now *in, const struct sum *s, unsigned percent, struct need *n)
{
	uint64_t requests = (uint64_t)under_way(in), open = most_of(s->open, requests);
	consider(n, divide_up(open * percent / 100, in->want.connections), "%llu %s%s, %u a task wanted",
	         (unsigned long long)open, open > s->open ? "open request" : "open connection", open == 1 ? "" : "s",
	         in->want.connections);
}

/* The tasks' new connections include those of the proxies, so the two rates are not added. */
static void by_requests(const struct autoscale_now *in, const struct sum *s, unsigned percent, struct need *n)
{
	uint64_t each = (uint64_t)in->want.requests * 1000, rate = most_of(s->rate, in->requests);
	consider(n, at_least_target(in, s, rate, each, divide_up(rate * percent / 100, each)),
	         "%llu %s a second, %u a task wanted", (unsigned long long)(rate + 500) / 1000,
	         in->requests && in->requests * 10 >= s->rate * 9 ? "requests" : "new connections", in->want.requests);
}

/* How many tasks this load needs. percent: of the load. Ejected tasks carry none of it. */
static struct need need_of(const struct autoscale_now *all, struct autoscale_memory *m, const struct sum *sum,
                           unsigned percent)
{
	struct need n = { 0 };
	struct autoscale_now in = *all;
	struct sum s = *sum;
	uint64_t ejected = all->ejected < in.target && all->ejected < s.tasks ? all->ejected : 0;
	in.target -= ejected;
	s.tasks -= ejected;

	if (in.want.connections)
		by_connections(&in, &s, percent, &n);
	if (in.want.requests)
		by_requests(&in, &s, percent, &n);
	if (in.want.cpu)
		by_cpu(&in, m, &s, percent, &n);
	if (in.want.latency)
		by_latency(&in, m, &s, percent, &n);
	if (ejected)
		n.tasks = most_of(n.tasks, 1) + ejected;
	return n;
}

/* Limits a number to what labels, hands and nodes allow. */
static uint64_t within(const struct autoscale_now *in, uint64_t n)
{
	uint64_t low = most_of(in->want.min ? in->want.min : 1, in->floor), high = in->want.max;
	low = low < high ? low : high;
	high = in->fits < high ? most_of(in->fits, low) : high;
	return n < low ? low : n > high ? high : n;
}

static void later(struct autoscale_choice *out, int64_t at)
{
	out->again = at < out->again ? at : out->again;
}

static void explain(const struct autoscale_now *in, const struct need *n, struct autoscale_choice *out)
{
	bool full = in->fits <= out->target && in->full;
	if (full && n->tasks > out->target)
		snprintf(out->why, sizeof(out->why), "%s; that takes %llu tasks, and no more have room: %s", n->why,
		         (unsigned long long)n->tasks, in->full);
	else if (full && out->target < in->target)
		snprintf(out->why, sizeof(out->why), "no more have room: %s", in->full);
	else if (out->target > in->target && n->tasks < out->target)
		snprintf(out->why, sizeof(out->why), "asked for by hand");
	else
		snprintf(out->why, sizeof(out->why), "%s", n->why);
}

/*
 * Fewer tasks must have been enough for a while, with a report about each that runs. A hung task would go first, and may
 * be at work on a long request.
 */
static bool may_shrink(const struct autoscale_now *in, struct autoscale_memory *m, const struct sum *s, uint64_t enough,
                       struct autoscale_choice *out)
{
	if (s->tasks < in->running || !in->running || in->hung || enough >= in->target) {
		m->fewer_since = 0;
		return false;
	}
	if (!m->fewer_since || m->fewer_since > in->now) {
		m->fewer_since = in->now;
		m->most = 1;
	}
	/* At first some nodes still report what was before. */
	if (in->now - m->fewer_since >= in->want.down / 8)
		m->most = most_of(m->most, enough);
	if (in->now - m->fewer_since >= in->want.down)
		return true;
	later(out, m->fewer_since + in->want.down);
	return false;
}

static bool may_grow(const struct autoscale_now *in, struct autoscale_memory *m, uint64_t needed,
                     struct autoscale_choice *out)
{
	if (needed <= in->target) {
		m->more_since = 0;
		return false;
	}
	if (!m->more_since || m->more_since > in->now)
		m->more_since = in->now;
	if (in->now - m->more_since >= in->want.up)
		return true;
	later(out, m->more_since + in->want.up);
	return false;
}

/* ---- clients that keep their connections ---- */

/* The new connections in the reports that came after a time. */
static uint64_t arrived_after(const struct autoscale_now *in, int64_t at)
{
	uint64_t n = 0;
	for (size_t i = 0; i < in->n; i++)
		if (in->loads[i].at > at && in->now - in->loads[i].at <= AUTOSCALE_FRESH)
			n += in->loads[i].load.arrived;
	return n;
}

/* Counts each report once, and counts once a second at most. */
static void count_arrivals(const struct autoscale_now *in, const struct sum *s, struct autoscale_arrivals *a)
{
	if (in->now - a->at > ARRIVALS_END || a->at > in->now)
		a->at = 0, a->seconds = a->all = a->most = 0;
	uint64_t arrived = arrived_after(in, a->at);
	if (!arrived || in->now / NS_PER_SEC == a->at / NS_PER_SEC)
		return;
	a->rises += s->open > a->open;
	a->open = most_of(a->open, s->open);
	a->at = in->now;
	a->seconds++;
	a->all += arrived;
	a->most = most_of(a->most, arrived);
}

/* A pool that opens its connections at once is no stream of new clients. */
static bool new_tasks_get_clients(const struct autoscale_now *in, const struct sum *s,
                                  const struct autoscale_arrivals *a)
{
	return in->want.balanced || !s->open || in->requests >= REQUESTS_MIN || a->rises >= RISES_MIN ||
	       (a->seconds >= ARRIVAL_SECONDS && a->all - a->most >= ARRIVALS_MIN);
}

/* The need without the load of kept connections. CPU that no client asks for is that of a worker, which finds its work. */
static struct need need_without_kept(const struct autoscale_now *in, const struct autoscale_memory *m,
                                     const struct sum *s)
{
	struct autoscale_now rest = *in;
	struct autoscale_memory copy = *m;
	rest.want.connections = 0;
	if (s->asked)
		rest.want.cpu = 0;
	return need_of(&rest, &copy, s, 100);
}

/* More tasks are due. Lowers the need to those that would get work. */
static void withhold(const struct autoscale_now *in, const struct autoscale_memory *m, const struct sum *s,
                     struct need *more, struct autoscale_choice *out)
{
	if (new_tasks_get_clients(in, s, &m->arrivals))
		return;
	int64_t said_at = m->more_since + in->want.up + SAID_AFTER;
	if (in->now >= said_at) {
		out->withheld = AUTOSCALE_WITHHELD;
		snprintf(
			out->why, sizeof(out->why),
			"%s; that takes %llu tasks, but new ones would get nothing: the clients keep their connections",
			more->why, (unsigned long long)within(in, more->tasks));
	} else {
		later(out, said_at);
	}
	*more = need_without_kept(in, m, s);
}

void autoscale_choose(const struct autoscale_now *in, struct autoscale_memory *m, struct autoscale_choice *out)
{
	*out = (struct autoscale_choice){ .target = in->target, .again = INT64_MAX };
	if (!in->target)
		return; /* it sleeps, or somebody has stopped it */
	struct sum s = add_up(in);
	struct need more = need_of(in, m, &s, 100), fewer = need_of(in, m, &s, SPARE);
	uint64_t allowed = within(in, in->target);
	bool lacks = within(in, more.tasks) > in->target;
	if (lacks) {
		count_arrivals(in, &s, &m->arrivals);
		if (arrived_after(in, m->arrivals.at))
			later(out, in->now + NS_PER_SEC);
	} else {
		m->arrivals = (struct autoscale_arrivals){ 0 };
		out->withheld = s.tasks >= in->running ? AUTOSCALE_NOT_WITHHELD : AUTOSCALE_UNSAID;
	}
	if (allowed != in->target) { /* the labels, a hand or the nodes say so at once */
		out->target = allowed;
	} else if (s.tasks && may_grow(in, m, within(in, more.tasks), out)) {
		withhold(in, m, &s, &more, out);
		out->target = most_of(within(in, more.tasks), in->target);
	} else if (may_shrink(in, m, &s, within(in, fewer.tasks), out)) {
		out->target = m->most;
	}
	bool full = is_full(in, &s);
	if (out->target == in->target) {
		if (!full && s.tasks && !settling(in))
			m->full_tasks = 0;
		return;
	}
	m->more_since = m->fewer_since = 0;
	m->arrivals = (struct autoscale_arrivals){ 0 };
	m->full_tasks = full && out->target > in->target ? s.tasks : 0;
	m->full_waiting = s.waiting;
	explain(in, &more, out);
}
