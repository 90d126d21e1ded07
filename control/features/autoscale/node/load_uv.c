/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Measures this node's tasks of autoscaled services once a second, and reports notable changes to the manager. */
/* A node without tasks of autoscaled services measures nothing. */
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/agent/containers.h"
#include "control/agent/procfs.h"
#include "control/blocking/work_uv.h"
#include "control/effects/node.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/task.h"
#include "control/model/wire/tasks.h"

#define EVERY_MS 1000
#define COUNT_EVERY (3 * NS_PER_SEC)
#define RETRY_NS NS_PER_SEC          /* after which TCP repeats a lost packet of a handshake (RFC 6298) */
#define RTT_MIN_NS 1000              /* stands for round trips that were not seen */
#define ASKED_LASTS (3 * NS_PER_SEC) /* a single count may fall between two requests */
#define BUSY 80                      /* percent of the CPU that a task may use */
#define COMPUTES 10                  /* the same, of a task that may be working for a silent client */
#define WORK_MAX (3600 * NS_PER_SEC) /* for so long after the last packet; the client may be gone */

/* One task: what the kernel has counted so far, and the rates between the last two looks. */
struct sample {
	task_id task;
	service_id service;
	int pid;
	bool own_network; /* not the host's, whose connections are not the task's */
	struct proc_load now, before;
	int64_t at, before_at;
	uint64_t own;       /* of the open connections, how many the task opened itself, at the last count */
	uint64_t waiting;   /* how many wait for it, at the last count; counted while it is busy */
	int64_t asked_at;   /* the last count that found clients at work; 0: none */
	uint64_t arrived;   /* connections of clients since the last look */
	int64_t counted_at; /* the last count */
	int64_t count_ns;   /* the CPU time that it took */
	int64_t heard_at;   /* when received last changed */
	bool sleeps;        /* its service may */
	int64_t used_at;    /* when it last received a packet, or worked for a client */
	int64_t clients_at; /* the heard_at for which clients was read */
	struct dp_accepted clients;
	uint64_t whole; /* the CPU that the task may use, thousandths; without a limit, one */
	bool known;     /* there are rates; they are 0 at the first look */
	uint64_t rate, ended, cpu;
	bool timed;                   /* the time to connect is wanted, and the following are read */
	uint64_t drops, drops_before; /* proc_listen_drops() */
	uint64_t rtt_ns;              /* to its clients, at the last count that found any */
};
struct connects { /* of a service's tasks here, as the data plane has counted them */
	uint64_t opened, ns;
	uint64_t mean_ns; /* between the last two looks; 0: no connection */
};
struct sent {
	struct wire_load load;
	int64_t at;
};

struct loads {
	const struct node_env *env;
	uv_timer_t timer;
	struct work work;
	bool working, closing, closed;
	bool labelled;       /* a task had the label when it was created; it may be on no network */
	struct map services; /* "SERVICE NETWORK" -> enum dp_measure, as a pointer */
	struct map sharers;  /* "SERVICE NETWORK DIALLED": the services in splits that wake others */
	struct map connects; /* service id -> struct connects */
	struct map sent;     /* service id -> struct sent */
	struct map names;    /* service id -> its name */
	struct VEC(struct sample) tasks;
	struct wire_loads last; /* sums of the last look */
};

/* ---- what to measure ---- */

static void on_timer(uv_timer_t *t);

static void follow_service(struct loads *l, const struct dp_change *c)
{
	CLEAN_FREE char *key = xasprintf("%s %s", c->service->id.s, c->service->network.s);
	if (!c->del && c->service->measured)
		map_put(&l->services, key, (void *)(uintptr_t)c->service->measured);
	else
		map_del(&l->services, key);
}

/* The leader wakes the services of a split when one of them receives packets. */
static void follow_split(struct loads *l, const struct dp_change *c)
{
	const struct dp_service *s = c->service;
	CLEAN_FREE char *tail = xasprintf(" %s %s", s->network.s, s->id.s);
	MAP_FOREACH(&l->sharers, e)
		if (streq(strchr(e->key, ' '), tail))
			map_del(&l->sharers, e->key);
	for (size_t i = 0; !c->del && s->wake && i < s->split.n; i++) {
		CLEAN_FREE char *key = xasprintf("%s%s", s->split.v[i].service.s, tail);
		if (s->split.v[i].weight)
			map_put(&l->sharers, key, (void *)(uintptr_t)DP_MEASURE_QUIET);
	}
}

static void loads_follow(void *self, const struct wire_assign *a)
{
	struct loads *l = self;
	if (a->snapshot) {
		map_fini(&l->services);
		map_fini(&l->sharers);
	}
	for (size_t i = 0; i < a->net.changes.n; i++)
		if (a->net.changes.v[i].kind == DP_SERVICE) {
			follow_service(l, &a->net.changes.v[i]);
			follow_split(l, &a->net.changes.v[i]);
		}
	for (size_t i = 0; i < a->tasks.n; i++)
		l->labelled |= smap_get(&a->tasks.v[i].task.service_labels, MD_LABEL_AUTOSCALE) != NULL;
	bool wanted = l->services.count || l->sharers.count || l->labelled;
	if (wanted && !uv_is_active((uv_handle_t *)&l->timer))
		uv_timer_start(&l->timer, on_timer, 0, EVERY_MS);
	else if (!wanted)
		uv_timer_stop(&l->timer);
}

static unsigned measures_in(const struct map *m, const char *service)
{
	unsigned how = 0;
	size_t n = strlen(service);
	MAP_FOREACH(m, e)
		if (!strncmp(e->key, service, n) && e->key[n] == ' ')
			how |= (unsigned)(uintptr_t)e->value;
	return how;
}

static unsigned measured(const struct loads *l, const char *service)
{
	return measures_in(&l->services, service) | measures_in(&l->sharers, service);
}

static bool is_autoscaled(void *arg, const char *service)
{
	const struct loads *l = arg;
	return measures_in(&l->services, service) & DP_MEASURE_LOAD;
}

struct listing {
	struct loads *l;
	struct VEC(struct sample) tasks;
	unsigned how;
};

static bool on_container(void *arg, const struct agent_container *c)
{
	struct listing *to = arg;
	const struct md_task *t = c->task;
	if (ID_EMPTY(t->service) || c->state != MD_TASK_RUNNING || t->desired_state > MD_TASK_RUNNING || !c->pid)
		return true;
	unsigned how = measured(to->l, t->service.s);
	if (!how && !smap_get(&t->service_labels, MD_LABEL_AUTOSCALE))
		return true;
	to->how |= how;
	const struct md_resource_requirements *r = t->spec.resources;
	struct sample s = { .service = t->service, .pid = c->pid, .own_network = true, .whole = 1000 };
	if (r && r->limits && r->limits->nano_cpus > 0)
		s.whole = (uint64_t)r->limits->nano_cpus / 1000000;
	s.timed = how & DP_MEASURE_CONNECT;
	s.sleeps = how & DP_MEASURE_QUIET;
	s.drops_before = UINT64_MAX;
	mesh_id_set(s.task.s, t->meta.id);
	for (size_t i = 0; i < t->spec.networks.n; i++)
		s.own_network &= !streq(t->spec.networks.v[i].target, "host");
	VEC_EACH(&to->l->tasks, const struct sample, old) {
		if (!ID_EQ(old->task, s.task) || old->pid != s.pid)
			continue;
		s.known = old->known;
		s.rate = old->rate;
		s.ended = old->ended;
		s.cpu = old->cpu;
		s.before = old->now;
		s.before_at = old->at;
		s.own = old->own;
		s.waiting = old->waiting;
		s.asked_at = old->asked_at;
		s.counted_at = old->counted_at;
		s.count_ns = old->count_ns;
		s.heard_at = old->heard_at;
		s.used_at = old->used_at;
		s.clients_at = old->clients_at;
		s.clients = old->clients;
		s.rtt_ns = old->rtt_ns;
		if (old->timed)
			s.drops_before = old->drops;
	}
	vec_push(&to->tasks, s);
	if (!map_has(&to->l->names, t->service.s))
		map_put(&to->l->names, t->service.s, xstrdup(t->service_name ? t->service_name : t->service.s));
	return true;
}

/* ---- the time to connect ---- */

static void count_connects(struct loads *l, const struct dp_service_stats *s, struct map *sums)
{
	struct connects *c = MAP_ENSURE(sums, s->id.s, struct connects);
	for (size_t i = 0; i < s->backends.n; i++) {
		if (!s->backends.v[i].local)
			continue;
		c->opened += s->backends.v[i].counters.opened;
		c->ns += s->backends.v[i].counters.open_ns;
	}
	const struct connects *was = map_get(&l->connects, s->id.s);
	if (was && c->opened > was->opened && c->ns >= was->ns)
		c->mean_ns = (c->ns - was->ns) / (c->opened - was->opened);
}

static void look_at_connects(struct loads *l)
{
	struct dp_stats st;
	struct map sums = { 0 };
	if (l->env->stats(l->env->arg, &st) && st.handshakes)
		for (size_t i = 0; i < st.services.n; i++)
			if (measured(l, st.services.v[i].id.s) & DP_MEASURE_CONNECT)
				count_connects(l, &st.services.v[i], &sums);
	sch_clear(&dp_stats_schema, &st);
	map_free_values(&l->connects);
	l->connects = sums;
}

/*
 * The mean since the last look; 0: no connection came. The data plane times handshakes at published ports, with the ebpf
 * driver. Otherwise the tasks' own counters tell it: a round trip, and a retry for each packet that they dropped.
 */
static uint64_t time_to_connect(const struct loads *l, const service_id *service)
{
	const struct connects *c = map_get(&l->connects, service->s);
	uint64_t opened = 0, ns = 0;
	if (c && c->mean_ns)
		return c->mean_ns;
	VEC_EACH(&l->tasks, const struct sample, s) {
		if (!ID_EQ(s->service, *service) || !s->timed || !s->own_network || !s->at || !s->before_at ||
		    s->drops < s->drops_before || s->now.accepted < s->before.accepted)
			continue;
		uint64_t came = s->now.accepted - s->before.accepted;
		opened += came;
		ns += came * (s->rtt_ns ? s->rtt_ns : RTT_MIN_NS) + (s->drops - s->drops_before) * RETRY_NS;
	}
	return opened ? ns / opened : ns ? RETRY_NS : 0;
}

/* ---- reports ---- */

/* The manager adds the time since the last report: has a packet come in that time? */
static bool heard_since(const struct sent *s, const struct wire_load *l, int64_t now)
{
	return !s->load.in_use && s->load.quiet_ns + (uint64_t)(now - s->at) > l->quiet_ns + 2 * NS_PER_SEC;
}

static bool worth_saying(const struct sent *s, const struct wire_load *l, int64_t now)
{
	return !s || (l->quiet_ns && heard_since(s, l, now)) || s->load.tasks != l->tasks ||
	       now - s->at >= WIRE_LOAD_EVERY || loads_notable(s->load.open, l->open, 2) ||
	       loads_notable(s->load.rate, l->rate, 2000) || loads_notable(s->load.cpu, l->cpu, 50) ||
	       loads_notable(s->load.connect_ns, l->connect_ns, NS_PER_MS) ||
	       loads_notable(s->load.waiting, l->waiting, 2) || !s->load.open != !l->open ||
	       s->load.in_use != l->in_use || (l->open && (l->arrived || s->load.arrived || s->load.asked != l->asked));
}

static void report(struct loads *l, int64_t now)
{
	SCH_LOCAL(wire_loads, news);
	LIST_EACH(&l->last.services, const struct wire_load, load) {
		struct sent *s = map_get(&l->sent, load->service.s);
		if (!worth_saying(s, load, now))
			continue;
		if (!s) {
			s = XNEW(struct sent);
			map_put(&l->sent, load->service.s, s);
		}
		*s = (struct sent){ *load, now };
		*LIST_ADD(&news.services) = *load;
	}
	if (news.services.n && !rpc_leader_send(l->env->leader, WIRE_LOAD, &news))
		MAP_FOREACH(&l->sent, e) /* nobody listens: a new manager is told all */
			((struct sent *)e->value)->at = 0;
}

static struct wire_load *load_of(struct wire_loads *l, const service_id *service)
{
	for (size_t i = 0; i < l->services.n; i++)
		if (ID_EQ(l->services.v[i].service, *service))
			return &l->services.v[i];
	struct wire_load *new = LIST_ADD(&l->services);
	new->service = *service;
	return new;
}

/* Since the last look. */
static uint64_t cpu_now(const struct sample *s)
{
	int64_t ns = s->at - s->before_at;
	if (!s->before_at || ns <= 0 || s->now.cpu_ns < s->before.cpu_ns)
		return 0;
	return (uint64_t)((double)(s->now.cpu_ns - s->before.cpu_ns) * 1e3 / (double)ns);
}

/* Half of each rate comes from the last second, half from before. */
static void update_rates(struct sample *s)
{
	int64_t ns = s->at - s->before_at;
	if (!s->before_at || ns <= 0 || s->now.accepted < s->before.accepted || s->now.cpu_ns < s->before.cpu_ns)
		return;
	uint64_t came = s->now.accepted - s->before.accepted, were = s->before.open + came;
	uint64_t rate = (uint64_t)((double)came * 1e12 / (double)ns), cpu = cpu_now(s);
	uint64_t ended = were > s->now.open ? (uint64_t)((double)(were - s->now.open) * 1e12 / (double)ns) : 0;
	/* A health check is one connection that the task opens to itself, and that does not stay. */
	s->arrived = came - (came && s->now.dialled > s->before.dialled && s->now.open <= s->before.open);
	s->rate = s->known ? (s->rate + rate) / 2 : rate;
	s->ended = s->known ? (s->ended + ended) / 2 : ended;
	s->cpu = s->known ? (s->cpu + cpu) / 2 : cpu;
	s->known = true;
}

static void add_up(struct loads *l)
{
	sch_clear(&wire_loads_schema, &l->last);
	for (size_t i = 0; i < l->tasks.len; i++) {
		struct sample *s = &l->tasks.data[i];
		if (!s->at)
			continue; /* it has just ended */
		update_rates(s);
		struct wire_load *load = load_of(&l->last, &s->service);
		uint64_t quiet = (uint64_t)(s->at - s->used_at) + 1; /* 0: not measured */
		bool first = !load->tasks++;
		if ((measured(l, s->service.s) & DP_MEASURE_QUIET) && (first || quiet < load->quiet_ns))
			load->quiet_ns = quiet;
		load->in_use |= s->sleeps && s->used_at == s->at;
		load->cpu += s->cpu;
		load->arrivals = true; /* A leader of 0.5.0 ignores `arrived` without it. */
		if (!s->own_network)
			continue;
		load->open += s->now.open;
		load->rate += s->rate;
		load->ended += s->ended;
		load->waiting += s->waiting;
		load->arrived += s->arrived;
		load->asked |= s->asked_at && s->at - s->asked_at <= ASKED_LASTS + 100 * s->count_ns;
	}
	for (size_t i = 0; i < l->last.services.n; i++)
		l->last.services.v[i].connect_ns = time_to_connect(l, &l->last.services.v[i].service);
}

static void loads_write(void *self, struct jw *w)
{
	struct loads *l = self;
	jw_kopen(w, "Loads", '[');
	for (size_t i = 0; i < l->last.services.n; i++)
		md_json_write(w, &wire_load_schema, &l->last.services.v[i]);
	jw_close(w, ']');
}

static void family(struct buf *b, const struct loads *l, const char *name, const char *help, size_t field, double unit)
{
	prom_family(b, name, "gauge", help);
	LIST_EACH(&l->last.services, const struct wire_load, v) {
		uint64_t n;
		memcpy(&n, (const char *)v + field, sizeof(n));
		prom_f64(b, name, (double)n / unit, "service", map_get(&l->names, v->service.s), PROM_END);
	}
}

static void loads_prom(void *self, struct buf *out)
{
	struct loads *l = self;
	family(out, l, "mesh_autoscale_open_connections",
	       "Open TCP connections of this node's tasks of an autoscaled service.", offsetof(struct wire_load, open),
	       1);
	family(out, l, "mesh_autoscale_connections_per_second", "New TCP connections to them.",
	       offsetof(struct wire_load, rate), 1000);
	family(out, l, "mesh_autoscale_cpus", "CPUs that they use.", offsetof(struct wire_load, cpu), 1000);
}

/* ---- looks ---- */

static void free_when_done(struct loads *l)
{
	if (!l->closed || l->working)
		return;
	MAP_FOREACH(&l->connects, e)
		free(e->value);
	MAP_FOREACH(&l->sent, e)
		free(e->value);
	map_free_values(&l->names);
	map_fini(&l->connects);
	map_fini(&l->sent);
	map_fini(&l->services);
	map_fini(&l->sharers);
	vec_fini(&l->tasks);
	sch_clear(&wire_loads_schema, &l->last);
	free(l);
}

/*
 * Leaves out connections that the task opened itself, counts those that wait for a busy one, and sees whether kept ones
 * are the cause of its CPU. This costs more than the rest, so it gets a hundredth of the time.
 */
static void look_at_connections(struct sample *s)
{
	uint64_t now = cpu_now(s), cpu = now > s->cpu ? now : s->cpu;
	bool busy = cpu * 100 >= s->whole * BUSY;
	bool kept = s->now.open && cpu * 100 >= s->whole * COMPUTES && s->now.accepted <= s->before.accepted + 1;
	int64_t pause = 100 * s->count_ns, began = clock_thread_ns();
	struct dp_accepted a;
	if (!busy)
		s->waiting = 0;
	if (s->timed)
		s->drops = proc_listen_drops(s->pid);
	if (!s->own_network || !(s->now.dialled || busy || kept || s->timed))
		return;
	pause = busy || kept || pause > COUNT_EVERY ? pause : COUNT_EVERY;
	if (s->now.open && (!s->counted_at || s->at - s->counted_at >= pause) && !dp_accepted(s->pid, &a)) {
		s->counted_at = s->at;
		s->count_ns = clock_thread_ns() - began;
		s->own = s->now.dialled && s->now.open > a.open ? s->now.open - a.open : 0;
		s->waiting = busy ? a.waiting : 0;
		s->asked_at = a.at_work ? s->at : s->asked_at;
		s->rtt_ns = a.rtt_ns ? a.rtt_ns : s->rtt_ns;
	}
	s->now.open -= s->own < s->now.open ? s->own : s->now.open;
}

/* Does a client wait for a task that has received nothing lately? Without packets, its connections stay as they are. */
static bool works_for_client(struct sample *s)
{
	if (!s->sleeps || !s->own_network || !s->now.open || s->at - s->heard_at > WORK_MAX)
		return false;
	if (s->clients_at != s->heard_at && dp_accepted(s->pid, &s->clients))
		return false;
	s->clients_at = s->heard_at;
	return s->clients.unanswered || (s->clients.open && cpu_now(s) * 100 >= s->whole * COMPUTES);
}

static void on_work(struct work *w)
{
	struct loads *l = CONTAINER_OF(w, struct loads, work);
	for (size_t i = 0; i < l->tasks.len; i++) {
		struct sample *s = &l->tasks.data[i];
		s->at = clock_mono_ns();
		if (proc_load_read(s->pid, &s->now))
			s->at = 0;
		else
			look_at_connections(s);
		if (!s->heard_at || s->now.received != s->before.received)
			s->heard_at = s->at;
		if (s->at && (s->heard_at == s->at || works_for_client(s)))
			s->used_at = s->at;
	}
}

static void on_worked(struct work *w, int status)
{
	struct loads *l = CONTAINER_OF(w, struct loads, work);
	l->working = false;
	if (!status && !l->closing) {
		add_up(l);
		report(l, clock_mono_ns());
	}
	free_when_done(l);
}

static void on_timer(uv_timer_t *t)
{
	struct loads *l = CONTAINER_OF(t, struct loads, timer);
	struct listing now = { .l = l };
	if (l->working)
		return;
	agent_each_container(*l->env->agent, false, on_container, &now);
	vec_fini(&l->tasks);
	l->tasks.data = now.tasks.data;
	l->tasks.len = now.tasks.len;
	l->tasks.cap = now.tasks.cap;
	if (now.how & DP_MEASURE_CONNECT)
		look_at_connects(l);
	if (!l->tasks.len) {
		sch_clear(&wire_loads_schema, &l->last);
		return;
	}
	l->working = true;
	work_start(t->loop, &l->work, WORK_CPU, on_work, on_worked);
}

static void *loads_open(const struct node_env *env)
{
	struct loads *l = XNEW(struct loads);
	l->env = env;
	uv_timer_init(env->loop, &l->timer);
	return l;
}

static void on_closed(uv_handle_t *h)
{
	struct loads *l = CONTAINER_OF((uv_timer_t *)h, struct loads, timer);
	l->closed = true;
	free_when_done(l);
}

static void loads_close(void *self)
{
	struct loads *l = self;
	l->closing = true;
	work_cancel(&l->work);
	uv_close((uv_handle_t *)&l->timer, on_closed);
}

const struct node_hooks autoscale_session = { loads_open,         loads_close,          .follow = loads_follow,
	                                      .prom = loads_prom, .stats = loads_write, .measures = is_autoscaled };
