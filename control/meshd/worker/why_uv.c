/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/why.h"

#include <netinet/in.h>

#include "base/os/clock.h"
#include "control/agent/containers.h"
#include "control/agent/logs/status.h"
#include "control/agent/task/programs.h"
#include "control/agent/volume/written.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/worker/doctor.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/outcomes.h"
#include "control/meshd/worker/rule_search.h"
#include "control/model/objects/task.h"
#include "control/why/digest.h"
#include "control/why/drops.h"
#include "control/why/paths.h"
#include "dataplane/dp.h"
#include "control/meshd/worker/mount_disks.h"
#include "control/meshd/worker/seen.h"
#include "control/why/verdicts.h"

struct seen {
	struct why_probe *look;
	struct why_task facts;
	struct why_digest digest;
	int64_t until_ns; /* its end, or now */
	int pid;
	service_id service;
	uint16_t answering[DP_ANSWERING_MAX];
	bool in_full;          /* Its log, queues, connections and disks are read. */
	struct str_map mounts; /* This maps the target of each mount that it can write to the source. */
	struct agent_log *log; /* while it is read */
	bool line_open;        /* the next piece continues a long line */
};
struct why_probe {
	struct meshd *m;
	struct rpc_call *call; /* NULL: cancelled */
	struct VEC(struct seen *) tasks;
	struct why_record own;
	struct str_list services; /* whose requests are asked for */
	struct map anonymous;     /* name of a running task's anonymous volume -> its struct seen */
	bool names, watches, faults, brief;
	int watcher;                /* of drops; negative: none */
	unsigned pending;           /* logs, the work on threads, the search, and the timer */
	struct rule_search *search; /* NULL: none runs */
	bool traced;                /* The search could see what the firewall drops. */
	struct closed_way closed[PROBED_WAY_MAX];
	struct work work;
	uv_timer_t timer;
};

/* ---- the end ---- */

struct resolved_search {
	const struct agent_container *container;
	struct why_record *out;
};

static bool is_in_own_subnet(const struct md_task *t, const struct ip_addr *addr)
{
	LIST_EACH(&t->attachments, const struct md_attachment, at)
		for (size_t i = 0; i < at->addresses.n; i++)
			if (ip_addr_in_subnet(addr, at->addresses.v[i]))
				return true;
	return false;
}

/* Only the manager knows all subnets, and those of other networks are private. */
static void add_resolved(void *arg, const char *name, const struct ip_addr *addr, uint32_t)
{
	const struct resolved_search *search = arg;
	const struct md_task *t = search->container->task;
	char text[IP_ADDR_TEXT_MAX];
	if (search->out->resolved.n == WHY_RESOLVED_MAX || !(ip_addr_is_private(addr) || is_in_own_subnet(t, addr)))
		return;

	*LIST_ADD(&search->out->resolved) =
		(struct why_resolved){ t->service, xstrdup(name), xstrdup(ip_addr_format(addr, text)) };
}

static void send_resolved(struct why_probe *l)
{
	CLEAN_MAP struct map sent = { 0 };

	for (size_t i = 0; i < l->tasks.len && l->m->agent; i++) {
		const struct seen *s = l->tasks.data[i];
		struct agent_container c;
		if (!s->in_full || map_has(&sent, s->service.s) ||
		    agent_find_container(l->m->agent, s->facts.id.s, &c, NULL))
			continue;
		map_put(&sent, s->service.s, NULL);

		SCH_LOCAL(why_record, r);
		network_asked_each(l->m->network, &s->service, add_resolved, &(struct resolved_search){ &c, &r });
		if (r.resolved.n)
			rpc_send(l->call, &r);
	}
}

/* A task that was not asked for counts if something fails in it. Managers read the names from own. */
static void send_outcomes(struct why_probe *l, const struct dp_stats *stats)
{
	SCH_LOCAL(node_outcomes, all);
	SCH_LOCAL(why_record, seen);
	CLEAN_MAP struct map asked = { 0 };
	size_t others = 0;
	outcomes_get(l->m, &all);
	for (size_t i = 0; i < l->tasks.len; i++)
		seen_take_open(l->m, &l->tasks.data[i]->service, l->tasks.data[i]->answering);
	seen_report(l->m, &all, stats, &seen);
	outcomes_get_unread(l->m, &seen);
	rpc_send(l->call, &seen);
	send_resolved(l);
	for (size_t i = 0; i < l->tasks.len; i++) {
		map_put(&asked, l->tasks.data[i]->facts.id.s, NULL);
		str_set(&l->tasks.data[i]->facts.uncounted, all.error);
	}
	LIST_EACH(&all.tasks, struct task_outcomes, t) {
		LIST_EACH(&t->names, const struct outcome_name, n)
			*LIST_ADD(&l->own.names) =
				(struct why_name){ t->task, xstrdup(n->name), outcome_age_ns(t, n->last_ms), n->count };
		if (map_has(&asked, t->task.s) || (outcomes_have_failure(t) && others++ < WHY_TASKS_MAX))
			rpc_send(l->call, &(struct why_record){ .outcomes = t });
	}
	LIST_EACH(&all.lookups.services, struct service_lookups, x)
		if (lookups_fail(x) || name_servers_silent(&x->servers))
			rpc_send(l->call, &(struct why_record){ .lookups = x });
}

/* Each has a record of its own, because a manager takes only WHY_DROPS_MAX totals of one. */
static void send_refusals(struct why_probe *l, const struct dp_service_stats *s)
{
	char reason[] = "no_backend", text[] = "the service has no serving task";
	struct why_drop total = { reason, text, .target = s->name, .count = s->refused };
	if (s->refused)
		rpc_send(l->call, &(struct why_record){ .totals = { &total, 1 } });
}

static void add_counters(struct why_probe *l, const struct dp_stats *st)
{
	for (size_t i = 0; i < st->peers.n; i++)
		if (st->peers.v[i].silent)
			strs_add(&l->own.silent, st->peers.v[i].node.s);
	LIST_EACH(&st->drops, const struct dp_count, c)
		if (c->n)
			*LIST_ADD(&l->own.totals) =
				(struct why_drop){ xstrdup(c->id), xstrdup(c->text), .count = c->n };
	LIST_EACH(&st->services, const struct dp_service_stats, s)
		send_refusals(l, s);
}

static void send_requests(struct why_probe *l)
{
	SCH_LOCAL(why_record, r);
	NODE_PARTS_CALL(&l->m->parts, explain, &l->services, &r);
	seen_take_requests(l->m, &r);
	rpc_send(l->call, &r);
}

static void send_task(struct why_probe *l, struct seen *s)
{
	if (l->brief && s->in_full)
		why_keep_verdicts(&s->facts);
	rpc_send(l->call, &(struct why_record){ .task = &s->facts });
}

static void send_all(struct why_probe *l)
{
	SCH_LOCAL(dp_stats, stats);
	if (l->watches || l->faults || l->names)
		(void)network_stats(l->m->network, &stats); /* without a data plane it is empty */

	if (l->services.n)
		send_requests(l);
	if (l->watches || l->faults)
		add_counters(l, &stats);
	if (l->faults) {
		checks_of_state(l->m, &l->own.faults);
		seen_report_closed(l->m, &l->own.faults);
	}
	if (l->names)
		send_outcomes(l, &stats);
	for (size_t i = 0; i < l->tasks.len; i++)
		send_task(l, l->tasks.data[i]);
	rpc_answer(l->call, &l->own);
}

static void release(struct why_probe *l)
{
	if (--l->pending)
		return;
	if (l->call)
		send_all(l);
	for (size_t i = 0; i < l->tasks.len; i++) {
		sch_clear(&why_task_schema, &l->tasks.data[i]->facts);
		smap_clear(&l->tasks.data[i]->mounts);
		free(l->tasks.data[i]);
	}
	for (size_t i = 0; i < PROBED_WAY_MAX; i++) {
		free(l->closed[i].text);
		free(l->closed[i].mend);
	}
	vec_fini(&l->tasks);
	map_fini(&l->anonymous);
	strs_clear(&l->services);
	sch_clear(&why_record_schema, &l->own);
	free(l);
}

static void on_timer_closed(uv_handle_t *h)
{
	release(h->data);
}

static void end_watch(uv_timer_t *timer)
{
	struct why_probe *l = timer->data;
	if (l->watcher >= 0)
		network_unwatch(l->m->network, l->watcher);
	l->watcher = -1;
	if (!uv_is_closing((uv_handle_t *)timer))
		uv_close((uv_handle_t *)timer, on_timer_closed);
}

static void cancel(void *job)
{
	struct why_probe *l = job;
	l->call = NULL;
	l->pending++;
	for (size_t i = 0; i < l->tasks.len; i++)
		if (l->tasks.data[i]->log) {
			agent_log_close(TAKE(l->tasks.data[i]->log));
			l->pending--;
		}
	if (l->search)
		rule_search_cancel(l->search);
	work_cancel(&l->work);
	end_watch(&l->timer);
	release(l);
}

/* ---- logs ---- */

static bool on_line(void *arg, const struct agent_log_line *line)
{
	struct seen *s = arg;
	if (!s->line_open)
		why_digest_line(&s->digest, line->text, line->n, s->until_ns - line->time_ns);
	s->line_open = line->open;
	return true;
}

static void look_up_paths(struct agent *a, struct why_task *t)
{
	CLEAN_STRS struct str_list paths = { 0 };
	struct agent_container c;
	if (!a || !t->ended || agent_find_container(a, t->id.s, &c, NULL))
		return;
	const struct image *im = images_kept(agent_images(a), c.image_id);
	why_paths_of(t, &paths);
	for (size_t i = 0; im && i < paths.n; i++) {
		int has = program_has_files(im, paths.v[i]);
		if (has >= 0)
			strs_add(has ? &t->filled : &t->bare, paths.v[i]);
	}
	CLEAN_FREE char *missed = why_missed_file(t);
	if (im && missed && *missed && c.task->spec.container)
		t->program = program_find(c.task->spec.container, im, missed);
	if (t->program)
		t->interpreter = program_missing_interpreter(im, t->program);
}

static void on_log_end(void *arg, int code, const struct mesh_err *)
{
	struct seen *s = arg;
	(void)code; /* a log that cannot be read says nothing */
	agent_log_close(TAKE(s->log));
	look_up_paths(s->look->m->agent, &s->facts);
	release(s->look);
}

/* ---- sockets and queues ---- */

static struct why_queue *queue_dup(const struct dp_queue *q)
{
	return xmemdup(&(struct why_queue){ q->bits_per_s, q->bytes, q->drops }, sizeof(struct why_queue));
}

static void read_queues(struct seen *s)
{
	struct dp_queue queues[DP_DIRECTION_MAX];
	if (!s->facts.sockets_known || dp_queues(s->pid, queues))
		return;
	s->facts.queue_in = queue_dup(&queues[DP_IN]);
	s->facts.queue_out = queue_dup(&queues[DP_OUT]);
}

static void read_clients(struct seen *s)
{
	struct dp_accepted clients;
	if (!s->facts.sockets.n || dp_accepted(s->pid, &clients))
		return;
	s->facts.stalled = clients.stalled;
	s->facts.stalled_ns = clients.stalled_ns;
	s->facts.answered_ns = clients.answered_ns;
	memcpy(s->answering, clients.answering, sizeof(s->answering));
}

static void on_work(struct work *w)
{
	struct why_probe *l = CONTAINER_OF(w, struct why_probe, work);
	for (size_t i = 0; i < l->tasks.len; i++) {
		struct seen *s = l->tasks.data[i];
		struct dp_listen_sockets all = { 0 };
		char text[IP_ADDR_TEXT_MAX];
		s->facts.sockets_known = s->pid && dp_listening(s->pid, &all) == 0;
		for (size_t k = 0; k < all.len && k < WHY_SOCKETS_MAX; k++)
			*LIST_ADD(&s->facts.sockets) =
				(struct why_socket){ all.data[k].protocol == IPPROTO_UDP ? MD_PROTO_UDP : MD_PROTO_TCP,
				                     xstrdup(ip_addr_format(&all.data[k].addr, text)), all.data[k].port,
				                     all.data[k].v6only };
		vec_fini(&all);

		/* The kernel searches the connections of the whole machine for those of one task. */
		if (!s->in_full)
			continue;
		read_queues(s);
		read_clients(s);
		mount_disks_measure(&s->mounts, l->m->opt->state, &s->facts);
	}
}

static void on_worked(struct work *w, int status)
{
	(void)status; /* sockets_known stays false */
	release(CONTAINER_OF(w, struct why_probe, work));
}

/* ---- anonymous volumes ---- */

static void on_written(void *arg, const struct str_list *written)
{
	struct why_probe *l = arg;
	for (size_t i = 0; i < written->n; i++) {
		struct seen *s = map_get(&l->anonymous, written->v[i]);
		strs_add(&s->facts.written, written->v[i]);
	}
	release(l);
}

static void search_volumes(struct why_probe *l)
{
	CLEAN_STRS struct str_list names = { 0 };
	MAP_FOREACH(&l->anonymous, e)
		strs_add(&names, e->key);
	l->pending++;
	agent_find_written(l->m->agent, &names, on_written, l);
}

/* ---- drops ---- */

static void on_drop(void *arg, const struct dp_event *e, const struct mesh_err *err)
{
	struct why_probe *l = arg;
	if (err || streq(e->verdict, "lost") || streq(e->verdict, "probe") || !e->reason || !*e->reason)
		return;
	uint64_t count = e->count ?: 1;
	for (size_t i = 0; i < l->own.drops.n; i++) {
		struct why_drop *d = &l->own.drops.v[i];
		if (streq(d->reason, e->reason) && streq(d->from_name, e->from_name) && streq(d->to, e->to) &&
		    streq(d->to_name, e->to_name)) {
			d->count += count;
			return;
		}
	}
	if (l->own.drops.n < WHY_DROPS_MAX && !why_drop_is_noise(e->reason))
		*LIST_ADD(&l->own.drops) = (struct why_drop){ xstrdup(e->reason), xstrdup(e->text),
			                                      xstrdup(e->from),   xstrdup(e->from_name),
			                                      xstrdup(e->to),     xstrdup(e->to_name),
			                                      xstrdup(e->target), xstrdup(e->network),
			                                      .count = count,     .to_host = xstrdup(e->to_host) };
}

/* ---- the firewall ---- */

static void on_problem(void *arg, int, enum finding_code check, const char *text, const char *mend)
{
	struct why_probe *l = arg;
	for (size_t i = 0; i < l->tasks.len && check == FOUND_WAY_OUT && l->watches && !l->tasks.data[i]->facts.blocked;
	     i++) {
		str_set(&l->tasks.data[i]->facts.blocked, text);
		str_set(&l->tasks.data[i]->facts.unblock, mend);
	}
}

static void on_way_closed(void *arg, enum probed_way way, const char *text, const char *mend)
{
	struct why_probe *l = arg;
	str_set(&l->closed[way].text, text);
	str_set(&l->closed[way].mend, mend);
}

static void on_searched(void *arg)
{
	struct why_probe *l = arg;
	l->search = NULL;
	if (l->call)
		seen_take_probe(l->m, l->traced ? l->closed : NULL);
	release(l);
}

static void search_rules(struct why_probe *l)
{
	static const struct rule_search_ops ops = { .on_problem = on_problem,
		                                    .done = on_searched,
		                                    .on_closed = on_way_closed };
	l->search = rule_search_start(l->m, &(struct tracer_config){ 0 }, &ops, l);
	if (!l->search) {
		seen_take_probe(l->m, l->closed);
		return;
	}
	l->traced = rule_search_traces(l->search);
	l->pending++;
	rule_search_finish(l->search);
}

/* ---- the start ---- */

static void copy_some(struct str_list *to, const struct str_list *from)
{
	for (size_t i = 0; i < from->n && i < 32; i++) {
		CLEAN_FREE char *text = xstrndup(from->v[i], strnlen(from->v[i], 1024));
		strs_add(to, text);
	}
}

static void describe_image(struct why_task *t, const struct agent_container *c, const struct image *im)
{
	copy_some(&t->entrypoint, &im->config.entrypoint);
	copy_some(&t->cmd, &im->config.cmd);
	copy_some(&t->exposed, &im->config.exposed);
	if (im->config.health)
		copy_some(&t->health_test, &im->config.health->test);
	t->user = im->config.user ? xstrndup(im->config.user, strnlen(im->config.user, 64)) : NULL;
	if (c->state == MD_TASK_FAILED && (!c->started_at || c->exit_code == 127))
		t->similar = program_similar(c->task->spec.container, im, c->started_at);
}

/* Go ends with the stack of every goroutine. A question about many tasks must stay cheap. */
static int64_t lines_to_read(const struct why_probe *l, const struct seen *s)
{
	int64_t lines = s->facts.ended ? 5000 : 1000;
	return l->tasks.len <= 8 && !l->brief ? lines : lines / 20;
}

static void add_mount(void *arg, const struct agent_mount *m)
{
	struct seen *s = arg;
	if (!m->read_only && m->source[0] == '/' && s->mounts.n < WHY_DISKS_MAX)
		smap_set(&s->mounts, m->target, m->source);
}

static void add_task(struct why_probe *l, const char *id, bool closely)
{
	struct agent *a = l->m->agent;
	struct agent_container c;
	struct mesh_err err = { 0 };
	if (!a || l->tasks.len == WHY_TASKS_MAX || !mesh_id_valid(id) || agent_find_container(a, id, &c, &err))
		return;
	const struct image *im = images_kept(agent_images(a), c.image_id);
	const struct agent_probe *check = c.probes->n && c.probes->failing ? &c.probes->v[c.probes->n - 1] : NULL;
	struct seen *s = XNEW(struct seen);
	*s = (struct seen){
		.look = l, .pid = c.pid, .facts.paused = c.paused && !c.fenced, .facts.ended = c.state > MD_TASK_RUNNING
	};
	mesh_id_set(s->facts.id.s, id);
	s->service = c.task->service;
	s->digest.facts = &s->facts;
	s->until_ns = c.finished_at ? c.finished_at : clock_wall_ns();
	if (c.started_at)
		s->facts.ran_ns = s->until_ns - c.started_at;
	s->facts.log_trouble = c.pid ? agent_log_trouble(a, c.id) : NULL;
	if (im)
		describe_image(&s->facts, &c, im);
	if (check) {
		s->facts.failed_checks = (uint32_t)c.probes->failing;
		s->facts.check_code = check->code;
		s->facts.check_late = check->late;
		s->facts.check_output = xstrdup(check->output);
	}
	for (size_t i = 0; c.pid && i < c.task->status.anonymous.n; i++)
		map_put(&l->anonymous, c.task->status.anonymous.v[i].value, s);
	vec_push(&l->tasks, s);
	s->in_full = !l->brief || closely;
	if (!s->in_full)
		return;

	if (c.pid)
		agent_each_mount(a, &c, add_mount, s);
	l->pending++;
	struct agent_log_opts tail = { .out = true, .err = true, .tail = lines_to_read(l, s) };
	s->log = agent_log_open(a, id, &tail, on_line, on_log_end, s);
}

void why_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *args = &call->request->args;
	struct dp_filter drops = { .drops = true };
	struct why_probe *l = XNEW(struct why_probe);
	*l = (struct why_probe){ .m = m,
		                 .call = call,
		                 .watcher = -1,
		                 .pending = 1,
		                 .names = strs_has(args, "names"),
		                 .watches = strs_has(args, "watch"),
		                 .faults = strs_has(args, "faults"),
		                 .brief = strs_has(args, "brief") };
	CLEAN_MAP struct map closely = { 0 };
	for (size_t i = 0; i < args->n; i++)
		if (starts_with(args->v[i], "closely="))
			map_put(&closely, args->v[i] + strlen("closely="), NULL);
	for (size_t i = 0; i < args->n; i++)
		if (starts_with(args->v[i], "task="))
			add_task(l, args->v[i] + 5, map_has(&closely, args->v[i] + 5));
		else if (starts_with(args->v[i], "requests="))
			strs_add(&l->services, args->v[i] + strlen("requests="));
	(void)uv_timer_init(m->loop, &l->timer); /* cannot fail */
	l->timer.data = l;
	if (l->watches)
		l->watcher = network_watch(m->network, &drops, on_drop, l, NULL);
	(void)uv_timer_start(&l->timer, end_watch, l->watcher >= 0 ? WHY_WATCH_MS : 0, 0);
	if (l->tasks.len) {
		l->pending++;
		work_start(m->loop, &l->work, WORK_CPU, on_work, on_worked);
	}
	if (l->anonymous.count)
		search_volumes(l);
	if ((l->watches && l->tasks.len) || seen_wants_probe(m, l->faults, l->brief))
		search_rules(l);
	rpc_defer(call, cancel, l);
}
