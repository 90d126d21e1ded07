/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * For tests of volumes: a world (orch_world.h) whose nodes have disks and containers, and follow the leader's orders by the
 * rules of control/model/volumes/stamp.h. Every running container writes, and write_history.h checks each start and each deletion.
 * A node's state in the store is the test's to set: one that is only DOWN there has a stopped daemon.
 */
#pragma once

#include <sys/param.h>

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/feature.h"
#include "control/features/volumes/moves/orders.h"
#include "control/features/volumes/moves/requests.h"
#include "control/findings/hooks.h"
#include "control/manager/dispatcher/presence.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/migrate/conversions.h"
#include "control/manager/store/standby_ages.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/volumes/stamp.h"
#include "control/model/volumes/standby.h"
#include "tests/support/fence_state.h"
#include "tests/support/orch_services.h"
#include "tests/support/write_history.h"

extern const struct feature_findings volumes_findings;

#define NODES 4
#define VOLUMES 8
#define TICK (100 * NS_PER_MS)
#define EVERY "2s"                /* of standbys */
#define MAX_AGE (16 * NS_PER_SEC) /* which follows from that */
#define ID_SIZE (MESH_ID_LEN + 1)

static const char *const volume_names[VOLUMES] = { "data",   "logs",   "cache",  "spool",
	                                           "part-1", "part-2", "part-3", "other" };

struct pass {
	char move[ID_SIZE];
	uint32_t number;
	int ticks_left;
	int64_t began;
	const struct move_node *from;
	uint64_t read[VOLUMES]; /* from the source, when the pass began */
	struct wire_moved said;
};
struct copy {
	uint64_t has; /* write_history.h */
	int64_t id, taken_at;
	struct md_stamp stamp;
	struct md_pass pass;
	struct md_pass passes[MD_SERIES_MAX];
	size_t n_passes;
};
struct container {
	char task[ID_SIZE], service[16];
	unsigned volumes; /* a bit for each */
	uint64_t slot;
	bool stopping;
	int stop_ticks;
	bool frozen;   /* by the node's fence */
	bool replaced; /* a standby has taken over from it */
};
struct move_node {
	char id[ID_SIZE];
	struct copy disk[VOLUMES];
	struct copy unmounted[VOLUMES]; /* on a disk that is not there */
	bool known[VOLUMES];            /* no command has removed it */
	struct wire_volumes told;
	bool cut;   /* it hears no orders and reports nothing, and the leader has yet to notice */
	bool fresh; /* it has to list its volumes */
	bool slow;  /* it follows orders, but its list of volumes is late */
	int side;   /* packets pass between nodes with the same one; the leader is on side 0 */
	bool off;
	int64_t silent_since; /* to most of its witnesses, or of all nodes if it has none; 0: it is not */
	int64_t lost_at;      /* when the first long silence began since it last heard the leader; 0: none has */
	struct fence_state fence;
	struct presence presence;
	struct VEC(struct pass) passes;
	struct VEC(struct container) running;
};
struct moves {
	struct world w;
	struct move_node nodes[NODES];
	struct standby_ages ages;
	struct writes writes;
	struct heads heads[VOLUMES];
	bool traces;
	size_t starts, refusals, failovers, freezes;
	int stop_ticks;
	int pass_ticks;
	uint64_t sent_bytes;
	const char *error, *last_error; /* of all passes, of last ones */
	const char *rejects;            /* the node that cannot prepare tasks */
	bool slow_image;                /* successors of moves stay in preparation */
	size_t down_ticks;              /* in which no task had the first volume */
};

static inline int volume_number(const char *name)
{
	for (int v = 0; v < VOLUMES; v++)
		if (streq(volume_names[v], name))
			return v;
	fail_msg("no volume %s", name);
	return 0;
}

static inline struct move_node *node_by_id(struct moves *x, const char *id)
{
	for (int k = 0; k < NODES; k++)
		if (streq(x->nodes[k].id, id))
			return &x->nodes[k];
	return NULL;
}

static inline bool is_reachable(const struct moves *x, const struct move_node *n)
{
	const struct md_node *stored = n ? store_get(x->w.s, STORE_NODE, n->id) : NULL;
	return stored && stored->status.state == MD_NODE_READY && !n->cut && !n->side && !n->off;
}

static inline void dump_copy(const char *name, const struct md_volume_copy *c)
{
	fprintf(stderr, "volume %s on %s: generation %llu, %zu services, role %d%s%s%s, on disk %llu, takeover %d\n",
	        name, c->hostname, (unsigned long long)c->generation, c->services.n, (int)c->role,
	        c->missing ? " missing" : "", c->empty ? " empty" : "", c->reported ? "" : " unreported",
	        (unsigned long long)c->on_disk, c->takeover);
}

static inline void moves_dump(const struct moves *x)
{
	world_dump(&x->w, stderr);
	STORE_EACH(x->w.s, STORE_MOVE, struct md_move, m)
		fprintf(stderr, "move %s %s+%zu %s -> %s %s pass %u%s waits '%s' error '%s'\n", m->meta.id,
		        m->volumes.v[0], m->volumes.n - 1, store_node_name(x->w.s, m->from.s),
		        store_node_name(x->w.s, m->to.s), md_move_state_names.names[m->state], m->pass,
		        m->passed ? " ended" : "", m->waits ? m->waits : "", m->error ? m->error : "");
	STORE_EACH(x->w.s, STORE_VOLUME, struct md_volume, v)
		for (size_t i = 0; i < v->copies.n; i++)
			dump_copy(v->name, &v->copies.v[i]);
	for (int v = 0; v < VOLUMES; v++)
		for (const struct move_node *n = x->nodes; n < x->nodes + NODES; n++)
			if (n->disk[v].has || n->unmounted[v].has)
				fprintf(stderr, "disk of n%d: %s id %lld write %llu generation %llu%s\n",
				        (int)(n - x->nodes), volume_names[v], (long long)n->disk[v].id,
				        (unsigned long long)n->disk[v].has,
				        (unsigned long long)n->disk[v].stamp.generation,
				        n->disk[v].stamp.role != COPY_CURRENT ? " old" : "");
}

#define assert_that(x, cond)                                                                                           \
	do {                                                                                                           \
		if (!(cond)) {                                                                                         \
			moves_dump(x);                                                                                 \
			fail_msg("%s", #cond);                                                                         \
		}                                                                                                      \
	} while (0)

/* ---- disks ---- */

static inline struct md_passes passes_of(const struct copy *c)
{
	return (struct md_passes){ (struct md_pass *)(uintptr_t)c->passes, c->n_passes };
}

static inline void add_pass(struct copy *c, struct md_pass pass)
{
	struct md_passes l = { 0 }, had = passes_of(c);
	md_passes_set(&l, &had);
	md_passes_add(&l, pass);
	for (c->n_passes = 0; c->n_passes < l.n; c->n_passes++)
		c->passes[c->n_passes] = l.v[c->n_passes];
	free(l.v);
}

/* NULL: the node has nothing under the name. It is valid until the next call. */
static inline const struct wire_volume *found_on(const struct move_node *n, int v)
{
	static struct wire_volume found;
	const struct copy *c = &n->disk[v];
	found = (struct wire_volume){ (char *)(uintptr_t)volume_names[v],
		                      .empty = c->has == EMPTY,
		                      .missing = !c->has,
		                      .size = c->has > EMPTY ? 1000000000 : 0,
		                      .created_at = c->id,
		                      .taken_at = c->taken_at,
		                      .stamp = c->stamp,
		                      .pass = c->pass,
		                      .passes = passes_of(c) };
	return c->has || n->known[v] ? &found : NULL;
}

static inline const struct copy *copy_of(const struct move_node *n, int v)
{
	return n->disk[v].has ? &n->disk[v] : &n->unmounted[v];
}

static inline void make_copy(struct moves *x, struct move_node *n, int v, uint64_t has)
{
	n->disk[v] = (struct copy){ has, .id = x->w.now + (n - x->nodes) };
	n->known[v] = true;
}

/* Puts next in the place of a copy. Its writes must be in another one, unless the user has named it. */
static inline void replace_copy(struct moves *x, struct move_node *n, int v, struct copy next, bool named)
{
	uint64_t had = n->disk[v].has;
	bool kept = had <= EMPTY;
	sch_clear(&md_stamp_schema, &n->disk[v].stamp);
	n->disk[v] = next;
	n->known[v] = next.has;
	for (const struct move_node *o = x->nodes; o < x->nodes + NODES; o++)
		kept = kept || history_contains(&x->writes, o->disk[v].has, had) ||
		       history_contains(&x->writes, o->unmounted[v].has, had);
	if (named && !kept)
		history_delete(&x->writes, &x->heads[v], had);
	assert_that(x, kept || x->writes.data[had].deleted);
}

static inline void write_stamps(struct move_node *n, const struct md_stamps *stamps)
{
	LIST_EACH(stamps, const struct md_stamp, s) {
		int v = volume_number(s->name);
		n->known[v] = n->known[v] && (n->disk[v].has || !md_stamp_gives_up(s));
		if (!md_stamp_applies(found_on(n, v), s))
			continue;
		sch_replace(&md_stamp_schema, &n->disk[v].stamp, s);
		if (s->role == COPY_CURRENT) {
			n->disk[v].taken_at = 0;
			add_pass(&n->disk[v], n->disk[v].pass);
			n->disk[v].pass = (struct md_pass){ 0 };
		}
	}
}

static inline void list_volumes(struct moves *x, struct move_node *n)
{
	struct wire_volume all[VOLUMES];
	struct wire_volumes report = { .volumes.v = all,
		                       .armed = fence_state_armed(&n->fence),
		                       .frozen = n->fence.frozen };
	for (int v = 0; v < VOLUMES; v++)
		if (found_on(n, v))
			all[report.volumes.n++] = *found_on(n, v);
	if (!n->fresh && sch_equal(&wire_volumes_schema, &report, &n->told))
		return;
	if (n->fresh)
		volumes_connected(x->w.b, n->id);
	volumes_report(x->w.b, n->id, &report);
	sch_replace(&wire_volumes_schema, &n->told, &report);
	n->fresh = false;
}

static inline bool is_written(const struct move_node *n, int v)
{
	VEC_EACH(&n->running, const struct container, c)
		if (c->volumes & 1u << v)
			return true;
	return false;
}

/* ---- fences ---- */

static inline bool answers(const struct move_node *a, const struct move_node *b)
{
	return !a->off && !b->off && a->side == b->side;
}

static inline const struct move_node *node_at(const struct moves *x, const char *addr)
{
	return *addr ? &x->nodes[atoi(strrchr(addr, '.') + 1) - 1] : NULL;
}

static inline void take_fence(struct moves *x, struct move_node *n, const struct wire_fence *order)
{
	if (!fence_state_follow(&n->fence, order, x->w.now))
		return;
	for (size_t i = n->running.len; i-- > 0;) {
		struct container *c = &n->running.data[i];
		if (c->frozen && !strs_has(&order->thawed, c->task))
			vec_remove(&n->running, i);
		else
			c->frozen = false;
	}
}

/* It needs no daemon. */
static inline void fence_round(struct moves *x, struct move_node *n)
{
	struct fence_state *f = &n->fence;
	unsigned volumes = 0;
	size_t silent = 0, count = f->order.witnesses.n ? f->order.witnesses.n : NODES;
	for (size_t i = 0; i < count; i++) {
		const struct move_node *w = f->order.witnesses.n ? node_at(x, f->order.witnesses.v[i]) : &x->nodes[i];
		if (w && answers(n, w))
			f->watch.heard[i] = x->w.now;
		else
			silent++;
	}
	n->silent_since = silent * 2 <= f->order.witnesses.n + 1 ? 0 : n->silent_since ? n->silent_since : x->w.now;
	if (!n->off && fence_state_step(f, x->w.now))
		x->freezes++;

	for (size_t i = 0; i < f->order.volumes.n; i++)
		volumes |= 1u << volume_number(f->order.volumes.v[i]);
	VEC_EACH(&n->running, struct container, c)
		c->frozen = c->frozen || (f->frozen && c->volumes & volumes);
}

/* The dispatcher's part: the nodes that it hears say whether the others answer. */
static inline void leader_hears(struct moves *x, struct move_node *n)
{
	const struct disp_config config = disp_config_of(5 * NS_PER_SEC);
	const struct md_node *stored = store_get(x->w.s, STORE_NODE, n->id);
	if (!stored || is_reachable(x, n)) {
		n->presence = (struct presence){ .heard_at = x->w.now };
		n->lost_at = 0;
		return;
	}
	for (const struct move_node *w = x->nodes; w < x->nodes + NODES; w++) {
		node_id id;
		mesh_id_set(id.s, w->id);
		if (is_reachable(x, w))
			(void)presence_testify(&n->presence, &config, &stored->fence, &id, answers(w, n), x->w.now);
	}
	(void)presence_judge(&n->presence, &config, &stored->fence, x->w.now);
	if (!n->lost_at && n->silent_since && x->w.now - n->silent_since >= MD_FENCED_NS)
		n->lost_at = n->silent_since;

	const struct md_absence absence = { x->w.now - n->presence.heard_at, .gone_ns = n->presence.gone_ns };
	if (md_node_absent(stored))
		orch_absent(x->w.b, n->id, &absence, x->w.now);
}

/* ---- passes ---- */

static inline struct pass *pass_for(struct moves *x, struct move_node *n, const struct wire_move *o)
{
	const struct move_node *from = node_by_id(x, o->from.s);
	for (size_t i = n->passes.len; i-- > 0;) {
		struct pass *p = &n->passes.data[i];
		if (!streq(p->move, o->id))
			continue;
		if (p->number == o->pass && (!o->every_ns || x->w.now < p->began + o->every_ns))
			return p;
		vec_remove(&n->passes, i);
	}
	struct pass p = {
		.number = o->pass, .ticks_left = x->pass_ticks, .began = x->w.now, .from = from, .said.pass = o->pass
	};
	mesh_id_set(p.move, o->id);
	mesh_id_set(p.said.id, o->id);
	LIST_EACH(&o->sent, const struct md_stamp, s) {
		int v = volume_number(s->name);
		if (!md_copy_usable(s->name, found_on(from, v), s, NULL) && !(o->last && is_written(from, v)))
			p.read[v] = from->disk[v].has;
	}
	vec_push(&n->passes, p);
	return &n->passes.data[n->passes.len - 1];
}

/* Returns why it fails, or NULL. */
static inline const char *pass_end(struct moves *x, struct move_node *n, const struct wire_move *o,
                                   const struct pass *p)
{
	static struct mesh_err err;
	struct move_node *from = node_by_id(x, o->from.s);
	if (!is_reachable(x, from))
		return "no connection to the other node";
	LIST_EACH(&o->received, const struct md_stamp, s) {
		int v = volume_number(s->name);
		if (!p->read[v] || !from->disk[v].has)
			return "no such volume";
		const struct md_passes passes = passes_of(&from->disk[v]);
		if (is_written(n, v))
			return "a container has it";
		if (md_copy_replaceable(found_on(n, v), from->disk[v].id, s, &passes, &err))
			return err.msg;
	}
	if (o->last ? x->last_error : x->error)
		return o->last ? x->last_error : x->error;
	for (size_t i = 0; i < o->received.n && (o->last || o->every_ns); i++) {
		int v = volume_number(o->received.v[i].name);
		struct copy next = { p->read[v], from->disk[v].id, .taken_at = o->every_ns ? p->began : 0 };
		const struct md_passes passes = passes_of(&from->disk[v]);
		sch_copy(&md_stamp_schema, &next.stamp, &o->received.v[i]);
		LIST_EACH(&passes, const struct md_pass, made)
			add_pass(&next, *made);
		if (o->counted)
			add_pass(&from->disk[v], next.pass = md_passes_next(&passes, next.stamp.generation));
		replace_copy(x, n, v, next, false);
	}
	return NULL;
}

static inline void follow_order(struct moves *x, struct move_node *n, const struct wire_move *o)
{
	struct pass *p = pass_for(x, n, o);
	bool ends = !p->said.done && !p->said.error && p->ticks_left-- <= 0;
	if (ends) {
		p->said.error = (char *)(uintptr_t)pass_end(x, n, o, p);
		p->said.done = !p->said.error;
		p->said.sent_bytes = x->sent_bytes;
	}
	if (ends || !o->every_ns)
		volumes_moved(x->w.b, n->id, &p->said, x->w.now);
}

static inline const struct wire_moves *orders_of(const struct map *orders, const struct move_node *n)
{
	static const struct wire_moves none;
	return map_has(orders, n->id) ? map_get(orders, n->id) : &none;
}

/* A node gets its orders before its tasks. */
static inline void nodes_fence(struct moves *x)
{
	struct map orders;
	move_orders_init(&orders, x->w.s);
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		if (is_reachable(x, n))
			take_fence(x, n, &orders_of(&orders, n)->fence);
		fence_round(x, n);
	}
	wire_moves_map_fini(&orders);
}

static inline void nodes_copy(struct moves *x)
{
	struct map orders;
	move_orders_init(&orders, x->w.s);
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		const struct wire_moves *l = orders_of(&orders, n);
		if (!is_reachable(x, n))
			continue;
		write_stamps(n, &l->stamps);
		LIST_EACH(&l->moves, const struct wire_move, o)
			if (streq(o->to.s, n->id))
				follow_order(x, n, o);
		if (!n->slow)
			list_volumes(x, n);
	}
	wire_moves_map_fini(&orders);
}

/* ---- containers ---- */

static inline unsigned volumes_of(const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	unsigned set = 0;
	md_task_volumes(t, MD_MOUNTS_ALL, &names);
	for (size_t i = 0; i < names.n; i++)
		set |= 1u << volume_number(names.v[i]);
	return set;
}

static inline void reject(struct moves *x, const struct md_task *t, const char *why)
{
	WORLD_EDIT(&x->w, STORE_TASK, t->meta.id, struct md_task, e, {
		e->status.state = MD_TASK_REJECTED;
		str_set(&e->status.err, why);
	});
}

/* Makes the volumes that the node lacks. False: it has refused the task. */
static inline bool prepare(struct moves *x, struct move_node *n, const struct md_task *t)
{
	struct mesh_err err = { 0 };
	unsigned volumes = volumes_of(t);
	for (int v = 0; v < VOLUMES; v++) {
		const struct md_stamp *expected = md_stamp_named(&t->copies, volume_names[v]);
		if (!(volumes & 1u << v) || (*t->move && expected))
			continue;
		if (md_copy_usable(volume_names[v], found_on(n, v), expected, &err)) {
			x->refusals++;
			reject(x, t, err.msg);
			return false;
		}
		if (!n->disk[v].has)
			make_copy(x, n, v, EMPTY);
	}
	return true;
}

/*
 * The labels give up writes only of a machine that most nodes did not reach, and none from more than MAX_AGE before that.
 * Its tasks never write again.
 */
static inline void check_takeover(struct moves *x, struct move_node *n, int v, const struct md_volume_copy *of)
{
	struct move_node *lost = node_by_id(x, of->node.s);
	uint64_t first_lost = history_after(&x->writes, copy_of(lost, v)->has, n->disk[v].has);
	assert_that(x, lost->lost_at);
	assert_that(x, !first_lost || x->writes.data[first_lost].at >= lost->lost_at - MAX_AGE);
	VEC_EACH(&lost->running, struct container, c)
		c->replaced = c->replaced || c->volumes & 1u << v;
	history_choose(&x->heads[v], (int)(n - x->nodes), n->disk[v].has);
	x->failovers++;
}

static inline void take_over(struct moves *x, struct move_node *n, const struct md_task *t)
{
	LIST_EACH(&t->copies, const struct md_stamp, stamp) {
		int v = volume_number(stamp->name);
		const struct md_volume *stored = store_by_name(x->w.s, STORE_VOLUME, stamp->name);
		const struct md_volume_copy *heir = md_volume_heir(stored);
		if (heir && streq(heir->node.s, n->id) && md_stamp_applies(found_on(n, v), stamp))
			check_takeover(x, n, v, md_volume_current(stored));
	}
}

/* Has another node told the leader of a copy that counts, and that has writes which this node's lacks? */
static inline bool is_known_behind(struct moves *x, const struct move_node *n, int v)
{
	for (const struct move_node *o = x->nodes; o < x->nodes + NODES; o++) {
		const struct copy *c = &o->disk[v];
		const struct md_volume_copy *told =
			md_volume_copy_on(store_by_name(x->w.s, STORE_VOLUME, volume_names[v]), o->id);
		if (told && (told->role == COPY_CURRENT || copy_role_follows(told->role)) &&
		    told->on_disk == c->stamp.generation && told->taken_at == c->taken_at &&
		    history_after(&x->writes, c->has, n->disk[v].has))
			return true;
	}
	return false;
}

/* Services whose names begin alike are one program. The node waits only for tasks whose start a restore has forgotten. */
static inline void start(struct moves *x, struct move_node *n, const struct md_task *t)
{
	struct container c = { .volumes = volumes_of(t), .slot = t->slot, .stop_ticks = x->stop_ticks };
	VEC_EACH(&n->running, const struct container, o) {
		const struct md_task *known = store_get(x->w.s, STORE_TASK, o->task);
		if (o->volumes & c.volumes && o->stopping && (!known || *known->move))
			return;
		bool are_replicas = streq(o->service, "many") && o->slot != t->slot; /* They share a volume. */
		bool two_writers = o->volumes & c.volumes && !strncmp(o->service, t->service_name, 2) && !are_replicas;
		assert_that(x, !two_writers);
	}
	if (!prepare(x, n, t))
		return;
	take_over(x, n, t);
	write_stamps(n, &t->copies);
	for (int v = 0; v < VOLUMES; v++)
		if (c.volumes & 1u << v &&
		    !history_start(&x->heads[v], (int)(n - x->nodes), n->disk[v].has, is_known_behind(x, n, v))) {
			moves_dump(x);
			fail_msg("%s starts on n%d without the last writes to %s", t->service_name, (int)(n - x->nodes),
			         volume_names[v]);
		}
	mesh_id_set(c.task, t->meta.id);
	snprintf(c.service, sizeof(c.service), "%s", t->service_name);
	vec_push(&n->running, c);
	x->starts++;
	if (x->traces)
		fprintf(stderr, "%s starts on n%d\n", c.service, (int)(n - x->nodes));
	world_status(&x->w, c.task, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
}

/* A test ends a task by giving it a result in the store. */
static inline void containers_crash(struct moves *x, struct move_node *n)
{
	for (size_t i = n->running.len; i-- > 0;) {
		const struct md_task *t = store_get(x->w.s, STORE_TASK, n->running.data[i].task);
		if (t && md_task_has_result(t))
			vec_remove(&n->running, i);
	}
}

static inline void containers_stop(struct moves *x, struct move_node *n)
{
	for (size_t i = n->running.len; i-- > 0;) {
		struct container *c = &n->running.data[i];
		const struct md_task *t = store_get(x->w.s, STORE_TASK, c->task);
		c->stopping = c->stopping || (is_reachable(x, n) && (!t || !md_task_wanted(t)));
		if (c->stopping && (c->frozen || c->stop_ticks-- <= 0))
			vec_remove(&n->running, i);
	}
}

/* One step of a task towards its desired state. */
static inline void obey(struct moves *x, struct move_node *n, const char *id)
{
	const struct md_task *t = store_get(x->w.s, STORE_TASK, id);
	VEC_EACH(&n->running, const struct container, c)
		if (streq(c->task, id))
			return;
	if (t->desired_state > MD_TASK_RUNNING || t->status.state > MD_TASK_READY)
		world_status(&x->w, id, t->desired_state > MD_TASK_RUNNING ? MD_TASK_SHUTDOWN : MD_TASK_FAILED, 0);
	else if (t->status.state == MD_TASK_READY && t->desired_state == MD_TASK_RUNNING)
		start(x, n, t);
	else if (t->status.state == MD_TASK_READY || (x->slow_image && *t->move))
		return;
	else if (x->rejects && streq(store_node_name(x->w.s, n->id), x->rejects))
		reject(x, t, "No such image: bb:1");
	else if (prepare(x, n, t))
		world_status(&x->w, id, MD_TASK_READY, 0);
}

static inline void nodes_obey(struct moves *x)
{
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		CLEAN_STRS struct str_list ids = { 0 };
		struct store_list l = store_tasks_of_node(x->w.s, n->id);
		for (size_t i = 0; i < l.n && is_reachable(x, n); i++) {
			const struct md_task *t = l.v[i];
			if (t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t))
				strs_add(&ids, t->meta.id);
		}
		containers_stop(x, n);
		for (size_t i = 0; i < ids.n; i++)
			obey(x, n, ids.v[i]);
	}
}

static inline bool writes(const struct moves *x, const struct move_node *n, int v)
{
	bool any = false;
	VEC_EACH(&n->running, const struct container, c) {
		bool runs = c->volumes & 1u << v && !c->frozen;
		assert_that(x, !(runs && c->replaced));
		any = any || runs;
	}
	return any;
}

/* A task on a node that is away goes on writing, for the clients that still reach it. */
static inline void tasks_write(struct moves *x)
{
	bool up = false;
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		for (int v = 0; v < VOLUMES; v++)
			if (writes(x, n, v))
				n->disk[v].has = history_write(&x->writes, &x->heads[v], (int)(n - x->nodes),
				                               n->disk[v].has, x->w.now);
		up = up || is_written(n, 0);
	}
	x->down_ticks += !up;
}

/* ---- time ---- */

static inline void settle(struct moves *x)
{
	world_settle(&x->w);
	assert_that(x, !orch_pending(x->w.b));
}

/* The conversions run only when a manager begins to lead, so no step may leave work for them. */
static inline void assert_nothing_to_convert(struct moves *x)
{
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	migrate_generations(tx);
	migrate_moves(tx);
	assert_int_equal(store_tx_changes(tx), 0);
	store_tx_free(tx);
}

static inline void tick(struct moves *x)
{
	uint64_t verdicts = x->w.b->verdicts;
	x->w.now += TICK;
	x->ages.mono_ns += TICK;
	for (int k = 0; k < NODES; k++) {
		containers_crash(x, &x->nodes[k]);
		leader_hears(x, &x->nodes[k]);
	}
	if (verdicts != x->w.b->verdicts)
		(void)world_step(&x->w);
	settle(x);
	assert_nothing_to_convert(x);
	nodes_fence(x);
	nodes_obey(x);
	tasks_write(x);
	nodes_copy(x);
}

static inline void run_s(struct moves *x, int seconds)
{
	for (int i = 0; i < seconds * 10; i++)
		tick(x);
}

static inline void new_leader(struct moves *x)
{
	world_new_leader(&x->w);
	orch_standby_ages(x->w.b, &x->ages);
	for (int k = 0; k < NODES; k++) {
		x->nodes[k].fresh = true;
		x->nodes[k].presence = (struct presence){ .heard_at = x->w.now };
	}
}

#define EDIT_NODE(x, k, change) WORLD_EDIT(&(x)->w, STORE_NODE, (x)->nodes[k].id, struct md_node, n, change)

static inline void count_ages(void *arg, const struct store_event *ev)
{
	struct moves *x = arg;
	standby_ages_event(&x->ages, ev, x->w.now);
}

/* Nodes n0 to n3, of which only n0 takes tasks until moves_spread. */
static inline void moves_open(struct moves *x, uint64_t seed)
{
	*x = (struct moves){ .pass_ticks = 5 };
	world_open(&x->w, seed);
	store_watch(x->w.s, count_ages, x);
	orch_standby_ages(x->w.b, &x->ages);
	while (x->writes.len <= FOREIGN)
		vec_push(&x->writes, (struct write){ 0 });
	WORLD_EDIT(&x->w, STORE_CLUSTER, store_cluster(x->w.s)->meta.id, struct md_cluster, c,
	           c->level = store_level_known);
	for (int k = 0; k < NODES; k++) {
		char name[8];
		snprintf(name, sizeof(name), "n%d", k);
		mesh_id_set(x->nodes[k].id, k ? world_add_node(&x->w, name) : world_node(&x->w, name)->meta.id);
		x->nodes[k].fresh = true;
		EDIT_NODE(x, k, {
			n->description.level = store_level_known;
			n->description.data_path_addr = xasprintf("172.31.0.%d", k + 1);
			n->spec.availability = k ? MD_AVAIL_PAUSE : MD_AVAIL_ACTIVE;
		});
	}
	run_s(x, 1);
}

static inline void moves_spread(struct moves *x)
{
	run_s(x, 1);
	for (int k = 1; k < NODES; k++)
		EDIT_NODE(x, k, n->spec.availability = MD_AVAIL_ACTIVE);
	run_s(x, 1);
	x->down_ticks = 0;
}

static inline void moves_close(struct moves *x)
{
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		vec_fini(&n->passes);
		vec_fini(&n->running);
		sch_clear(&wire_volumes_schema, &n->told);
		sch_clear(&wire_fence_schema, &n->fence.order);
		for (int v = 0; v < VOLUMES; v++) {
			sch_clear(&md_stamp_schema, &n->disk[v].stamp);
			sch_clear(&md_stamp_schema, &n->unmounted[v].stamp);
		}
	}
	for (int v = 0; v < VOLUMES; v++)
		vec_fini(&x->heads[v]);
	vec_fini(&x->writes);
	world_close(&x->w);
	standby_ages_fini(&x->ages);
}
