/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Autoscaled services: their labels, and the stored number of tasks. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/features/autoscale/autoscale.h"
#include "control/features/autoscale/scale.h"
#include "control/manager/admission/checks.h"
#include "tests/support/check_spec.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

/* A service with these labels: "label=value label=value". */
static struct md_service service(uint64_t replicas, const char *labels)
{
	struct md_service s = { 0 };
	CLEAN_FREE char *text = xstrdup(labels);
	char *rest = NULL;
	for (char *p = strtok_r(text, " ", &rest); p; p = strtok_r(NULL, " ", &rest)) {
		char *eq = strchr(p, '=');
		*eq = 0;
		smap_set(&s.spec.labels, p, eq + 1);
	}
	s.spec.mode.replicated = XNEW(struct md_replicated);
	s.spec.mode.replicated->replicas = (struct opt_u64){ true, replicas };
	return s;
}

static void labels(void **)
{
	static const struct {
		const char *labels, *error; /* NULL: accepted */
	} rows[] = {
		{ "mesh.autoscale=2-20", NULL },
		{ "mesh.autoscale=0-5 mesh.autoscale.idle=10m mesh.autoscale.wake=syn", NULL },
		{ "mesh.autoscale=3-3 mesh.autoscale.connections=200 mesh.autoscale.cpu=70", NULL },
		{ "mesh.autoscale=2-20 mesh.autoscale.latency=20ms mesh.autoscale.up=5s mesh.autoscale.down=1h", NULL },
		{ "mesh.autoscale=20", "label mesh.autoscale: '20' is not MIN-MAX, such as 2-20" },
		{ "mesh.autoscale=20-2", "label mesh.autoscale: '20-2' is not MIN-MAX" },
		{ "mesh.autoscale=0-0", "label mesh.autoscale: '0-0' is not MIN-MAX" },
		{ "mesh.autoscale=1--2", "label mesh.autoscale: '1--2' is not MIN-MAX" },
		{ "mesh.autoscale=1-99999", "label mesh.autoscale: '1-99999' is not MIN-MAX" },
		{ "mesh.autoscale=1-5 mesh.autoscale.requests=0",
		  "label mesh.autoscale.requests: '0' is not a whole number" },
		{ "mesh.autoscale=1-5 mesh.autoscale.cpu=70%%",
		  "label mesh.autoscale.cpu: '70%%' is not a percentage" },
		{ "mesh.autoscale=1-5 mesh.autoscale.up=0s",
		  "label mesh.autoscale.up: '0s' is not a duration of 1s to 720h" },
		{ "mesh.autoscale=0-5 mesh.autoscale.wake=ping",
		  "label mesh.autoscale.wake: 'ping' is none of handshake, syn, lookup" },
		{ "mesh.autoscale=1-5 mesh.autoscale.balanced=yes",
		  "label mesh.autoscale.balanced: 'yes' is none of true, false" },
		{ "mesh.autoscale.cpu=70%", "label mesh.autoscale.cpu: means nothing without mesh.autoscale=MIN-MAX" },
		{ "mesh.autoscale=1-5 mesh.autoscale.idle=1m",
		  "label mesh.autoscale.idle: means nothing while mesh.autoscale keeps 1 tasks" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service s = service(1, rows[i].labels);
		struct md_labels t;
		struct mesh_err err = { 0 };
		int rc = md_labels_parse(&s.spec.labels, &t, &err);
		assert_int_equal(rc, rows[i].error ? MESH_E_INVALID : 0);
		if (rows[i].error && strncmp(err.msg, rows[i].error, strlen(rows[i].error)) != 0)
			fail_msg("%s: %s", rows[i].labels, err.msg);
		md_labels_fini(&t);
		sch_clear(&md_service_schema, &s);
	}
}

static void defaults(void **)
{
	struct md_service s = service(1, "mesh.autoscale=2-20");
	struct md_autoscale a;
	assert_true(md_autoscale_of(&s.spec, &a));
	assert_int_equal(a.connections, MD_SCALE_CONNECTIONS);
	assert_int_equal(a.cpu, MD_SCALE_CPU);
	assert_int_equal(a.down, MD_SCALE_DOWN);
	smap_set(&s.spec.labels, "mesh.autoscale.requests", "500");
	assert_true(md_autoscale_of(&s.spec, &a));
	assert_int_equal(a.requests, 500);
	assert_int_equal(a.connections + a.cpu, 0); /* who names a target gets no other */
	s.spec.mode.global = XNEW(struct md_empty);
	assert_false(md_autoscale_of(&s.spec, &a));
	sch_clear(&md_service_schema, &s);
}

static void what_no_node_can_do_is_refused(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	struct md_service s = service(1, "mesh.autoscale=0-5 mesh.autoscale.latency=20ms");
	world_open(&w, 1);
	(void)world_add_node(&w, "n1");
	assert_int_equal(check_spec(w.s, &s.spec, "", &err), 0);
	s.spec.endpoint = sch_new(&md_endpoint_spec_schema);
	*LIST_ADD(&s.spec.endpoint->ports) =
		(struct md_port){ .target = 80, .published = 8080, .mode = MD_PUBLISH_HOST };
	assert_int_equal(check_spec(w.s, &s.spec, "", &err), MESH_E_INVALID);
	assert_string_equal(err.msg,
	                    "label mesh.autoscale: port 8080 is published in host mode, whose packets cannot wake a "
	                    "service: publish it in ingress mode, or keep at least 1 task");
	smap_set(&s.spec.labels, "mesh.autoscale", "1-5");
	assert_int_equal(check_spec(w.s, &s.spec, "", &err), 0);
	sch_clear(&md_service_schema, &s);
	world_close(&w);
}

static void follow(struct md_service *s, uint64_t target)
{
	if (!scale_follows(s))
		scale_follow(s, 7);
	assert_true(scale_follows(s));
	assert_int_equal(md_service_wanted(s), target);
}

static void the_number_follows_the_labels(void **)
{
	struct md_service s = service(3, "mesh.autoscale=2-20");
	follow(&s, 3);
	smap_set(&s.spec.labels, "mesh.autoscale", "5-20");
	follow(&s, 5);
	assert_string_equal(s.scale->why, "mesh.autoscale is 5-20");
	assert_int_equal(s.scale->before, 3);
	s.spec.mode.replicated->replicas.v = 0;
	follow(&s, 0);
	assert_string_equal(s.scale->why, "stopped by hand");
	s.spec.mode.replicated->replicas.v = 4;
	smap_clear(&s.spec.labels);
	follow(&s, 4);
	assert_null(s.scale);
	sch_clear(&md_service_schema, &s);
}

/* ---- the decision, over time ---- */

#define NODES 4
#define TASKS 64

/* A service whose clients, tasks and nodes are simulated second by second. */
struct run {
	struct autoscale_now in;
	struct autoscale_memory m;
	struct autoscale_load loads[NODES];
	int64_t started[TASKS]; /* when each task was created, s; -1: none */
	int64_t boot;           /* how long a task takes to start, s */
	bool untimed;           /* no node measures the time to connect */
	uint64_t clients;       /* open connections */
	uint64_t asks;          /* new connections a second that clients would make */
	uint64_t takes;         /* and that one task can take; 0: any number */
	uint64_t work;          /* CPU that the clients need, thousandths */
	bool keeps;             /* the clients keep their connections; otherwise new tasks get work at once */
	uint64_t arrived;       /* new connections in this second */
	bool asked;             /* the clients use their connections */
	int withheld;           /* what the last choice that said something has said */
	unsigned deaf;          /* nodes whose reports do not arrive; bits */
	int ups, downs, turns;  /* changes of the number; changes of direction */
	int last;               /* 1: up, -1: down */
	double steps[2];        /* the number of tasks after the first two of them */
	int64_t s;
	char why[AUTOSCALE_WHY_MAX];
};

static void begin(struct run *r, uint64_t tasks, const char *labels)
{
	struct md_service svc = service(tasks, labels);
	*r = (struct run){ .in = { .target = tasks, .fits = UINT64_MAX }, .s = 1000 };
	assert_true(md_autoscale_of(&svc.spec, &r->in.want));
	sch_clear(&md_service_schema, &svc);
	for (uint64_t i = 0; i < TASKS; i++)
		r->started[i] = i < tasks ? 0 : -1;
}

static bool runs(const struct run *r, int i)
{
	return r->started[i] >= 0 && r->s - r->started[i] >= r->boot;
}

static void choose(struct run *r, struct autoscale_choice *out)
{
	struct autoscale_now in = r->in;
	in.want.balanced |= !r->keeps;
	autoscale_choose(&in, &r->m, out);
}

/* What each node sees of the clients, who are spread evenly over the tasks that run. */
static void measure(struct run *r)
{
	uint64_t whole = r->in.cpu_limit ? r->in.cpu_limit : 1000;
	r->in.running = 0;
	for (int i = 0; i < TASKS; i++)
		r->in.running += runs(r, i);
	r->in.serving = r->in.running;
	for (int n = 0; n < NODES; n++) {
		struct wire_load l = { 0 };
		for (int i = n; i < TASKS; i += NODES)
			l.tasks += runs(r, i);
		if (r->deaf & 1u << n)
			continue;
		if (l.tasks) {
			uint64_t each = r->asks * 1000 / r->in.running, most = r->takes * 1000,
				 cpu = r->work / r->in.running;
			l.open = r->clients * l.tasks / r->in.running;
			l.rate = l.tasks * (most && each > most ? most : each);
			l.cpu = l.tasks * (cpu > whole ? whole : cpu);
			l.connect_ns = r->untimed ? 0 : most && each > most ? 50 * NS_PER_MS : NS_PER_MS;
		}
		l.arrived = n ? 0 : r->arrived;
		l.asked = r->asked;
		r->loads[n] = (struct autoscale_load){ r->s * NS_PER_SEC, l };
	}
}

/* Starts and ends tasks. */
static void decided(struct run *r, const struct autoscale_choice *c)
{
	r->withheld = c->withheld ? (int)c->withheld : r->withheld;
	if (c->withheld == AUTOSCALE_WITHHELD)
		snprintf(r->why, sizeof(r->why), "%s", c->why);
	if (c->target == r->in.target)
		return;
	int way = c->target > r->in.target ? 1 : -1;
	*(way > 0 ? &r->ups : &r->downs) += 1;
	r->turns += r->last && way != r->last;
	r->last = way;
	if (r->ups + r->downs <= 2)
		r->steps[r->ups + r->downs - 1] = (double)c->target;
	r->in.since = r->in.now;
	snprintf(r->why, sizeof(r->why), "%s", c->why);
	r->in.target = c->target;
	assert_true(c->target <= TASKS && c->target >= r->in.want.min && c->target <= r->in.want.max);
	for (uint64_t i = 0; i < TASKS; i++)
		r->started[i] = i >= c->target ? -1 : r->started[i] < 0 ? r->s : r->started[i];
}

static void second(struct run *r)
{
	struct autoscale_choice c;
	r->s++;
	measure(r);
	r->in.now = r->s * NS_PER_SEC;
	r->in.loads = r->loads;
	r->in.n = NODES;
	choose(r, &c);
	decided(r, &c);
}

static void pass(struct run *r, int seconds)
{
	while (seconds--)
		second(r);
}

static void a_burst_is_met_at_once_and_left_slowly(void **)
{
	struct run r;
	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.connections=100");
	pass(&r, 30);
	assert_int_equal(r.ups + r.downs, 0);
	r.clients = 950;
	pass(&r, 4);
	assert_int_equal(r.in.target, 10);
	assert_int_equal(r.ups, 1);
	assert_string_equal(r.why, "950 open connections, 100 a task wanted");
	r.clients = 600; /* the end is seen by one node after the other */
	pass(&r, 2);
	r.clients = 40;
	pass(&r, 117);
	assert_int_equal(r.in.target, 10);
	pass(&r, 3);
	assert_int_equal(r.in.target, 1);
	assert_int_equal(r.downs, 1);
	r.clients = 5000; /* for less than mesh.autoscale.up */
	pass(&r, 2);
	r.clients = 40;
	pass(&r, 300);
	assert_int_equal(r.ups + r.downs, 2);
}

static void an_ejected_task_carries_no_load(void **)
{
	struct run r;
	begin(&r, 2, "mesh.autoscale=1-20 mesh.autoscale.connections=100");
	r.clients = 150;
	r.in.ejected = 1;
	pass(&r, 60);
	assert_int_equal(r.in.target, 3);
	assert_int_equal(r.ups, 1);
	r.clients = 0;
	r.in.hung = true;
	pass(&r, 1200);
	assert_int_equal(r.in.target, 3);
	r.in.hung = false; /* a service with a volume for each slot may keep the ejected task */
	pass(&r, 1200);
	assert_int_equal(r.in.target, 2);
}

/* Clients that wait for slow tasks hide how many they are, until there are more tasks. */
static void busy_tasks_hide_the_need(void **)
{
	struct run r;
	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.requests=500");
	r.asks = 5000;
	r.takes = 2000;
	pass(&r, 10);
	assert_int_equal(r.in.target, 10);
	assert_int_equal(r.ups, 2);
	pass(&r, 600);
	assert_int_equal(r.ups + r.downs, 2);
}

/* CPU at the limit, and no clients: nothing tells how much there is to do, until the tasks are enough. */
static void work_without_clients_takes_two_steps(void **)
{
	for (uint64_t tasks = 1; tasks <= 6; tasks++) {
		for (double times = 1.4; times <= 7.5; times += 0.1) { /* as many tasks as are needed */
			struct run r;
			double need = times * (double)tasks;
			begin(&r, tasks, "mesh.autoscale=1-64 mesh.autoscale.cpu=70%");
			r.in.cpu_limit = 500;
			r.work = (uint64_t)(need * 350);
			uint64_t most = 0;
			for (int s = 0; s < 60; s++) {
				second(&r);
				most = r.in.target > most ? r.in.target : most;
			}
			if (r.ups > 2 || (double)r.in.target < need - 0.1 || (double)most > 2.1 * need + 0.5)
				fail_msg("%llu tasks, %.1f needed: %d steps, %llu at most", (unsigned long long)tasks,
				         need, r.ups, (unsigned long long)most);
			pass(&r, 600);
			assert_in_range(r.turns, 0, 1);
			assert_true((double)r.in.target >= need - 0.1 && (double)r.in.target < 1.1 * need + 1.1);
		}
	}
}

/* ---- clients that wait for tasks at their limit of CPU ---- */

enum kind {
	KEPT,   /* each client keeps its connection, and asks again some time after each answer */
	AGAIN,  /* the same with a connection for each request */
	STRANGE /* new clients come at a fixed rate, however long the others wait */
};
struct crowd {
	enum kind kind;
	double clients, pause; /* of KEPT and AGAIN: s between an answer and the next request */
	double rate;           /* of STRANGE: a second */
	double each;           /* CPU that a request takes, s */
	double queue;          /* requests without an answer */
	double cpu, came, ended;
	bool busy; /* the tasks in the last second */
};

/* CPUs that they would use if there were enough. */
static double needs(const struct crowd *c)
{
	return c->each * (c->kind == STRANGE ? c->rate : c->clients / (c->pause + c->each));
}

/* One second of them at tasks that may use so many CPUs together; half of each rate is from before, as nodes measure. */
static void ask(struct crowd *c, double cpus)
{
	double came = 0, ended = 0;
	for (int i = 0; i < 1000; i++) {
		double asks = (c->kind == STRANGE ? c->rate : (c->clients - c->queue) / c->pause) / 1000;
		double parallel = c->queue + asks < cpus ? c->queue + asks : cpus;
		double done = parallel / c->each / 1000;
		done = done < c->queue + asks ? done : c->queue + asks;
		c->queue += asks - done;
		came += asks;
		ended += done;
	}
	c->busy = ended * c->each > 0.8 * cpus;
	c->cpu = (c->cpu + ended * c->each) / 2;
	c->came = (c->came + came) / 2;
	c->ended = (c->ended + ended) / 2;
}

static void serve(struct run *r, struct crowd *c)
{
	struct autoscale_choice now;
	r->s++;
	measure(r);
	double whole = r->in.cpu_limit ? (double)r->in.cpu_limit / 1000 : 1;
	double cpus = (double)r->in.running * whole;
	ask(c, cpus);
	for (int n = 0; n < NODES; n++) {
		struct wire_load *l = &r->loads[n].load;
		double part = (double)l->tasks / (double)r->in.running;
		l->open = (uint64_t)(part * (c->kind == KEPT ? c->clients : c->queue));
		l->rate = c->kind == KEPT ? 0 : (uint64_t)(part * c->came * 1000);
		l->ended = c->kind == KEPT ? 0 : (uint64_t)(part * c->ended * 1000);
		l->cpu = (uint64_t)(part * c->cpu * 1000);
		l->waiting = c->busy && c->queue > cpus ? (uint64_t)(part * (c->queue - cpus)) : 0;
	}
	r->in.now = r->s * NS_PER_SEC;
	r->in.loads = r->loads;
	r->in.n = NODES;
	choose(r, &now);
	decided(r, &now);
}

static void clients_that_wait_show_what_is_missing(void **)
{
	static const double limits[] = { 0.25, 0.5, 1, 0 }, each[] = { 0.002, 0.02, 0.1 }, pauses[] = { 0.1, 1, 10 };
	for (unsigned i = 0; i < 540; i++) {
		struct run r;
		struct crowd c = { .kind = i % 3, .each = each[i / 12 % 3], .pause = pauses[i / 36 % 3] };
		double limit = limits[i / 3 % 4], whole = limit > 0 ? limit : 1;
		double want = (double[]){ 1.2, 2, 4, 8, 14 }[i / 108] * whole; /* CPUs */
		c.rate = want / c.each;
		c.clients = c.rate * (c.pause + c.each);
		if (c.kind != STRANGE && c.clients < 5)
			continue; /* too few to tell anything */
		begin(&r, 1, "mesh.autoscale=1-64 mesh.autoscale.cpu=70%");
		r.in.cpu_limit = (uint64_t)(limit * 1000);
		for (int s = 0; s < 60; s++)
			serve(&r, &c);
		double need = needs(&c) / whole / 0.7;
		/* A third step may correct the second one a little. */
		if (r.steps[1] ? r.in.target > 2.2 * need + 1 || r.steps[1] < 0.8 * need || r.ups > 3 || r.downs
		               : r.in.target < need)
			fail_msg("%u: %d steps to %llu, %.1f needed: %s", i, r.ups, (unsigned long long)r.in.target,
			         need, r.why);
	}
}

static void slow_connections_teach_what_a_task_takes(void **)
{
	struct run r;
	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.latency=20ms mesh.autoscale.down=30s");
	r.asks = 3000;
	r.takes = 1000;
	pass(&r, 30);
	assert_in_range(r.in.target, 3, 6);
	uint64_t was = r.in.target;
	pass(&r, 3600);
	assert_true(r.in.target >= 3 && r.in.target <= was);
	assert_true(r.turns <= 2);
	r.asks = 100;
	pass(&r, 200);
	assert_int_equal(r.in.target, 1);
}

/* As on nodes with the data plane nft, in a cluster where others can measure it. */
static void connections_that_nobody_times_take_nothing_away(void **)
{
	struct run r;
	begin(&r, 5, "mesh.autoscale=1-20 mesh.autoscale.latency=20ms mesh.autoscale.down=30s");
	r.untimed = true;
	r.asks = 3000;
	pass(&r, 600);
	assert_int_equal(r.in.target, 5);
	r.asks = 1; /* so few need no measuring */
	pass(&r, 600);
	assert_int_equal(r.in.target, 1);
	/* Other targets decide alone. */
	begin(&r, 5, "mesh.autoscale=1-20 mesh.autoscale.latency=20ms mesh.autoscale.connections=100");
	r.untimed = true;
	r.asks = 3000;
	r.clients = 250;
	pass(&r, 600);
	assert_int_equal(r.in.target, 3);
}

/* Each task needs all CPU that it may have for a while after its start, with clients or without. */
static void starting_is_no_load(void **)
{
	struct run r;
	begin(&r, 2, "mesh.autoscale=2-20");
	r.in.since = r.s * NS_PER_SEC;
	r.in.cpu_limit = 500;
	r.work = 5000;
	pass(&r, 12);
	r.work = 100;
	pass(&r, 60);
	assert_int_equal(r.ups, 0);
	r.clients = 700;
	pass(&r, 5);
	r.work = 5000;
	pass(&r, 10);
	r.work = 100;
	pass(&r, 60);
	assert_int_equal(r.in.target, 4);
}

static void tasks_that_start_slowly_are_waited_for(void **)
{
	struct run r;
	begin(&r, 2, "mesh.autoscale=2-20 mesh.autoscale.cpu=70% mesh.autoscale.down=30s");
	r.boot = 180;
	r.in.cpu_limit = 1000;
	r.work = 5000;
	pass(&r, 170);
	assert_int_equal(r.in.target, 6); /* not more while they start, and not fewer */
	pass(&r, 600);
	assert_int_equal(r.in.target, 8);
	assert_in_range(r.turns, 0, 1);
}

static void a_day_goes_up_and_down_once(void **)
{
	struct run r;
	begin(&r, 2, "mesh.autoscale=2-20 mesh.autoscale.connections=100");
	uint32_t noise = 7;
	for (int day = 0; day < 2; day++) {
		r.turns = r.ups = r.downs = 0;
		for (int s = 0; s < 86400; s++) {
			double x = s / 43200.0;          /* 0 .. 2 */
			double wave = x < 1 ? x : 2 - x; /* up until noon */
			noise = noise * 1103515245u + 12345u;
			r.clients = (uint64_t)(100 + 1400 * wave) * (97 + (noise >> 16) % 7) / 100;
			second(&r);
			assert_true(r.in.target * 100 * 105 / 100 + 100 >= r.clients);
		}
		assert_true(r.turns <= 2);
		assert_true(r.ups <= 16 && r.downs <= 16);
	}
}

static void reports_that_are_missing_take_nothing_away(void **)
{
	struct run r;
	begin(&r, 8, "mesh.autoscale=2-20 mesh.autoscale.connections=100 mesh.autoscale.down=30s");
	r.clients = 750;
	pass(&r, 20);
	r.deaf = 2;
	r.clients = 10;
	pass(&r, 1000);
	assert_int_equal(r.in.target, 8);
	r.deaf = 15; /* as with a new leader */
	pass(&r, 1000);
	assert_int_equal(r.ups + r.downs, 0);
	r.deaf = 0;
	pass(&r, 32);
	assert_int_equal(r.in.target, 2);
	r.deaf = 1; /* those that are heard are enough to see that more are needed */
	r.clients = 2000;
	pass(&r, 5);
	assert_in_range(r.in.target, 10, 20);
}

static void never_more_than_fit(void **)
{
	struct run r;
	begin(&r, 4, "mesh.autoscale=2-20 mesh.autoscale.connections=100");
	r.clients = 1500;
	r.in.fits = 6;
	r.in.full = "no suitable node (insufficient resources on 3 nodes)";
	pass(&r, 60);
	assert_int_equal(r.in.target, 6);
	assert_string_equal(r.why,
	                    "1500 open connections, 100 a task wanted; that takes 15 tasks, and no more have room: no "
	                    "suitable node (insufficient resources on 3 nodes)");
	r.in.fits = 5; /* one of them waits in vain */
	pass(&r, 1);
	assert_int_equal(r.in.target, 5);
	r.in.fits = 1; /* the minimum stays, as with any service */
	pass(&r, 1);
	assert_int_equal(r.in.target, 2);
	r.in.fits = UINT64_MAX;
	pass(&r, 4);
	assert_int_equal(r.in.target, 15);
}

static void a_hand_sets_a_floor(void **)
{
	struct run r;
	begin(&r, 2, "mesh.autoscale=2-20 mesh.autoscale.connections=100 mesh.autoscale.down=30s");
	r.in.floor = 7;
	pass(&r, 1);
	assert_int_equal(r.in.target, 7);
	assert_string_equal(r.why, "asked for by hand");
	pass(&r, 600);
	assert_int_equal(r.in.target, 7);
	r.clients = 900;
	pass(&r, 4);
	assert_int_equal(r.in.target, 9);
	r.in.floor = r.clients = 0;
	pass(&r, 40);
	assert_int_equal(r.in.target, 2);
}

/* ---- clients that keep their connections ---- */

/* So many connections come in one second, and stay. */
static void come(struct run *r, uint64_t n)
{
	r->keeps = true;
	r->clients += n;
	r->arrived = n;
	second(r);
	r->arrived = 0;
}

#define POOL "mesh.autoscale=1-4 mesh.autoscale.connections=5"

static void a_pool_of_connections_brings_no_idle_tasks(void **)
{
	struct run r;
	begin(&r, 1, POOL);
	come(&r, 6);
	come(&r, 10);
	pass(&r, 4);
	assert_int_equal(r.withheld, AUTOSCALE_UNSAID);
	for (int i = 0; i < 20; i++) { /* somebody has a look now and then */
		pass(&r, 40);
		come(&r, 1);
		r.clients--;
	}
	pass(&r, 1);
	assert_int_equal(r.ups, 0);
	assert_int_equal(r.withheld, AUTOSCALE_WITHHELD);
	assert_string_equal(r.why, "16 open connections, 5 a task wanted; that takes 4 tasks, but new ones would get "
	                           "nothing: the clients keep their connections");
	r.clients = 3;
	pass(&r, 1);
	assert_int_equal(r.withheld, AUTOSCALE_NOT_WITHHELD);
}

static void the_last_report_of_a_stalled_node_counts_once(void **)
{
	struct run r;
	begin(&r, 1, POOL);
	come(&r, 16);
	r.deaf = 1;
	pass(&r, 10);
	assert_int_equal(r.ups, 0);
}

static void connections_that_keep_coming_bring_tasks(void **)
{
	struct run r;
	begin(&r, 1, POOL); /* many: as soon as ever */
	r.keeps = true;
	r.clients = 16;
	r.arrived = 16;
	pass(&r, 3);
	assert_int_equal(r.in.target, 4);

	begin(&r, 1, POOL); /* the pool begins to renew its connections */
	come(&r, 16);
	pass(&r, 600);
	r.arrived = 1;
	pass(&r, 6);
	assert_int_equal(r.in.target, 4);

	begin(&r, 1, POOL); /* clients come rarely, and stay */
	for (int i = 0; i < 9; i++, pass(&r, 300))
		come(&r, 1);
	assert_int_equal(r.in.target, 2);
}

static void clients_that_find_new_tasks_get_them(void **)
{
	static const struct {
		const char *labels;
		bool dnsrr;
		uint64_t requests, tasks;
	} rows[] = {
		{ POOL, false, 0, 1 },
		{ POOL, false, 90000, 4 },
		{ POOL, true, 0, 4 },
		{ POOL " mesh.autoscale.balanced=false", true, 0, 1 },
		{ POOL " mesh.autoscale.balanced=true", false, 0, 4 },
		{ POOL " traefik.enable=true", false, 0, 4 },
		{ POOL " traefik.enable=false", false, 0, 1 },
		{ POOL " traefik.enable=true traefik.swarm.lbswarm=true", false, 0, 1 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service s = service(1, rows[i].labels);
		struct run r;
		begin(&r, 1, POOL);
		s.spec.endpoint = sch_new(&md_endpoint_spec_schema);
		s.spec.endpoint->mode = rows[i].dnsrr ? MD_ENDPOINT_DNSRR : MD_ENDPOINT_VIP;
		assert_true(md_autoscale_of(&s.spec, &r.in.want));
		sch_clear(&md_service_schema, &s);
		r.in.requests = rows[i].requests;
		come(&r, 16);
		pass(&r, 60);
		if (r.in.target != rows[i].tasks)
			fail_msg("row %zu: %llu tasks", i, (unsigned long long)r.in.target);
	}
}

/* A worker may have a silent connection, such as that of Prometheus. */
static void cpu_brings_tasks_unless_kept_connections_cause_it(void **)
{
	for (int asked = 0; asked < 2; asked++) {
		struct run r;
		begin(&r, 1, "mesh.autoscale=1-4 mesh.autoscale.cpu=40%");
		r.work = 700;
		r.asked = asked;
		come(&r, 1);
		pass(&r, 60);
		assert_int_equal(r.in.target, asked ? 1 : 2);
		assert_int_equal(r.withheld, asked ? AUTOSCALE_WITHHELD : AUTOSCALE_NOT_WITHHELD);
	}
}

/* ---- requests through the proxies ---- */

static void requests_on_kept_connections_count(void **)
{
	struct run r;
	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.requests=20");
	come(&r, 3);
	r.in.requests = 90000;
	pass(&r, 3);
	assert_int_equal(r.in.target, 5);
	assert_string_equal(r.why, "90 requests a second, 20 a task wanted");
	r.asks = 90; /* the tasks close the connection after each answer */
	pass(&r, 600);
	assert_int_equal(r.ups + r.downs, 1);
	r.in.requests = r.asks = 0;
	pass(&r, 130);
	assert_int_equal(r.in.target, 1);

	begin(&r, 1, POOL); /* one connection with HTTP/2 */
	come(&r, 1);
	r.in.requests = 28000;
	r.in.answer_ns = 500 * NS_PER_MS;
	pass(&r, 3);
	assert_int_equal(r.in.target, 3);
	assert_string_equal(r.why, "14 open requests, 5 a task wanted");
}

/* Each task answers one request at a time, in 10 ms. */
static void answer(struct run *r, double rate, int seconds)
{
	while (seconds--) {
		double used = rate * 0.01 / (double)r->in.target;
		r->in.requests = (uint64_t)(rate * 1000);
		r->in.answer_ns = (uint64_t)(1e7 / (used < 0.99 ? 1 - used : 0.01));
		second(r);
	}
}

static void slow_answers_bring_tasks_if_that_helps(void **)
{
	struct run r;
	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.latency=30ms mesh.autoscale.down=30s");
	answer(&r, 90, 3);
	assert_int_equal(r.in.target, 2);
	assert_string_equal(r.why, "requests are answered in 100.0 ms, 30.0 ms wanted");
	answer(&r, 400, 60);
	assert_in_range(r.in.target, 6, 10);
	answer(&r, 400, 3600);
	assert_in_range(r.in.target, 6, 10);
	assert_in_range(r.turns, 0, 2);
	answer(&r, 5, 100);
	assert_int_equal(r.in.target, 1);

	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.latency=5ms"); /* no task is so fast */
	answer(&r, 20, 3600);
	assert_int_equal(r.ups, 0);

	begin(&r, 1, "mesh.autoscale=1-20 mesh.autoscale.latency=30ms"); /* requests have waited for a wake */
	r.in.since = r.s * NS_PER_SEC;
	r.in.requests = 50000;
	r.in.answer_ns = NS_PER_SEC;
	pass(&r, 5);
	answer(&r, 50, 60);
	assert_int_equal(r.ups, 0);
}

/* ---- scaling by hand ---- */

/* What docker's client does: it reads the service, changes the spec and sends it back. */
static void post(struct md_service *s, uint64_t replicas, int64_t now, const char *warning)
{
	static uint64_t force;
	struct str_list said = { 0 };
	struct md_service_spec spec;
	sch_copy(&md_service_spec_schema, &spec, &s->spec);
	spec.mode.replicated->replicas.v = replicas;
	spec.task.force_update += warning ? 0 : ++force;
	scale_by_hand(s, &spec, false, now, &said);
	sch_clear(&md_service_spec_schema, &s->spec);
	s->spec = spec;
	if (!scale_follows(s))
		scale_follow(s, now);
	assert_int_equal(said.n, warning ? 1 : 0);
	if (warning)
		assert_string_equal(said.v[0], warning);
	strs_clear(&said);
}

static void hands_and_clients(void **)
{
	struct md_service s = service(2, "mesh.autoscale=2-20");
	int64_t now = 100 * NS_PER_SEC;
	scale_follow(&s, now);
	scale_set(s.scale, 9, now, "load");
	post(&s, 9, now, NULL); /* an update of something else */
	post(&s, 2, now, NULL); /* the same with what a file says */
	scale_set(s.scale, 4, now, "load");
	scale_set(s.scale, 9, now, "load");
	post(&s, 4, now, NULL); /* the same, read a moment ago */
	assert_int_equal(md_service_wanted(&s), 9);
	assert_int_equal(md_service_replicas(&s.spec), 2);
	post(&s, 2, now, "as many tasks as mesh.autoscale=2-20 needs, now 9: load");
	post(&s, 12, now,
	     "at least 12 tasks until 1970-01-01T01:01:40Z; from then on as many as mesh.autoscale=2-20 needs");
	assert_int_equal(md_service_wanted(&s), 12);
	post(&s, 5, now,
	     "at least 5 tasks until 1970-01-01T01:01:40Z; from then on as many as mesh.autoscale=2-20 needs");
	assert_int_equal(md_service_wanted(&s), 12); /* the load decides when fewer are enough */
	assert_int_equal(s.scale->floor, 5);
	post(&s, 0, now, "stopped until it is scaled by hand again");
	assert_int_equal(md_service_wanted(&s), 0);
	post(&s, 3, now,
	     "at least 3 tasks until 1970-01-01T01:01:40Z; from then on as many as mesh.autoscale=2-20 needs");
	assert_int_equal(md_service_wanted(&s), 3);
	sch_clear(&md_service_schema, &s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_burst_is_met_at_once_and_left_slowly),
		cmocka_unit_test(an_ejected_task_carries_no_load),
		cmocka_unit_test(busy_tasks_hide_the_need),
		cmocka_unit_test(work_without_clients_takes_two_steps),
		cmocka_unit_test(clients_that_wait_show_what_is_missing),
		cmocka_unit_test(slow_connections_teach_what_a_task_takes),
		cmocka_unit_test(connections_that_nobody_times_take_nothing_away),
		cmocka_unit_test(starting_is_no_load),
		cmocka_unit_test(tasks_that_start_slowly_are_waited_for),
		cmocka_unit_test(a_day_goes_up_and_down_once),
		cmocka_unit_test(reports_that_are_missing_take_nothing_away),
		cmocka_unit_test(never_more_than_fit),
		cmocka_unit_test(a_hand_sets_a_floor),
		cmocka_unit_test(a_pool_of_connections_brings_no_idle_tasks),
		cmocka_unit_test(the_last_report_of_a_stalled_node_counts_once),
		cmocka_unit_test(connections_that_keep_coming_bring_tasks),
		cmocka_unit_test(clients_that_find_new_tasks_get_them),
		cmocka_unit_test(cpu_brings_tasks_unless_kept_connections_cause_it),
		cmocka_unit_test(requests_on_kept_connections_count),
		cmocka_unit_test(slow_answers_bring_tasks_if_that_helps),
		cmocka_unit_test(hands_and_clients),
		cmocka_unit_test(labels),
		cmocka_unit_test(defaults),
		cmocka_unit_test(what_no_node_can_do_is_refused),
		cmocka_unit_test(the_number_follows_the_labels),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
