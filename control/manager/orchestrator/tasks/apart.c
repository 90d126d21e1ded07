/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/apart.h"

#include "control/model/labels/stateful.h"
#include "control/model/objects/node.h"
#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/gate/gate.h"

struct sched_batch *apart_batch_new(struct orch *orch, const struct md_task *like)
{
	struct sched_batch *batch = sched_batch_new(orch->sched, like, orch->now);
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, like->service.s);
	if (!svc)
		return batch;

	SIBLINGS_EACH(orch->s, svc, other)
		sched_batch_avoid(batch, other->meta.id);
	return batch;
}

uint32_t apart_count(const struct store *s, const struct sched *sched, const char *service, const char *node)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, service);
	uint32_t n = sched_count(sched, service, node);
	if (!svc)
		return n;

	SIBLINGS_EACH(s, svc, other)
		n += sched_count(sched, other->meta.id, node);
	return n;
}

/* ---- where the members are ---- */

struct seat {
	const struct md_service *svc;
	const struct md_node *node;
};
struct seats VEC(struct seat);

static void add_seats(struct seats *seats, const struct store *s, const struct md_service *svc)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	CLEAN_MAP struct map seen = { 0 };
	char key[SLOT_KEY_MAX];

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!t->slot || !md_task_wanted(t) || map_has(&seen, slot_key(t->slot, "", key)))
			continue;

		map_put(&seen, key, NULL);
		vec_push(seats, ((struct seat){ svc, store_get(s, STORE_NODE, t->node.s) }));
	}
}

static struct seats seats_of(const struct store *s, const struct md_service *svc)
{
	struct seats seats = { 0 };
	add_seats(&seats, s, svc);
	SIBLINGS_EACH(s, svc, other)
		add_seats(&seats, s, other);
	return seats;
}

static size_t count_on(const struct seats *seats, const struct md_node *n)
{
	size_t here = 0;
	VEC_EACH(seats, const struct seat, seat)
		if (seat->node == n)
			here++;
	return here;
}

static struct crowd crowd_of(const struct seats *seats)
{
	VEC_EACH(seats, const struct seat, seat) {
		size_t here = count_on(seats, seat->node);
		if (seat->node && here > 1 && here > seats->len / 2)
			return (struct crowd){ .node = seat->node, .here = here, .all = seats->len };
	}
	return (struct crowd){ 0 };
}

struct crowd apart_crowd(const struct store *s, const struct md_service *svc)
{
	CLEAN_VEC struct seats seats = seats_of(s, svc);
	return crowd_of(&seats);
}

/* ---- drains ---- */

/* Returns the other node with the fewest members that the seat's placement allows, or NULL. It ignores reservations. */
static const struct md_node *next_node(const struct store *s, const struct seats *seats, const struct seat *seat)
{
	const struct md_task_spec *spec = &seat->svc->spec.task;
	const struct md_node *best = NULL;
	size_t fewest = SIZE_MAX;
	if (spec->placement && spec->placement->max_replicas && md_service_replicas(&seat->svc->spec) > 1)
		fewest = spec->placement->max_replicas;

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		size_t here = count_on(seats, n);
		if (here < fewest && n != seat->node && node_usable(n) && sched_node_matches(spec, n)) {
			best = n;
			fewest = here;
		}
	}
	return best;
}

/* place is the node with the crowd, or NULL in a forecast, since the scheduler may choose another one. */
static void note_crowd(struct str_list *out, const struct md_service *svc, struct crowd c, const struct md_node *place)
{
	CLEAN_FREE char *who = place ? xasprintf("node %s has", md_node_name(place)) : xstrdup("one node would get");
	CLEAN_FREE char *text = xasprintf("%s: %s most of the members, %zu of %zu", svc->spec.name, who, c.here, c.all);
	if (c.node)
		strs_add_once(out, text);
}

static void note_member(const struct store *s, const struct md_service *svc, const struct md_task *t,
                        struct str_list *out)
{
	CLEAN_FREE char *awaited = gate_forecast(s, &(struct stop){ MD_STOP_DRAIN, t, .planned = true }, 0);
	if (awaited) {
		CLEAN_FREE char *text = xasprintf("%s: the drain waits for %s", svc->spec.name, awaited);
		strs_add_once(out, text);
	}

	const struct md_node *drained = store_get(s, STORE_NODE, t->node.s);
	CLEAN_VEC struct seats seats = seats_of(s, svc);
	if (crowd_of(&seats).node == drained)
		note_crowd(out, svc, crowd_of(&seats), drained);

	VEC_EACH(&seats, struct seat, seat)
		if (seat->node == drained)
			seat->node = next_node(s, &seats, seat);
	note_crowd(out, svc, crowd_of(&seats), NULL);
}

void apart_drain_notes(const struct store *s, const struct md_node *drained, struct str_list *out)
{
	struct store_list tasks = store_tasks_of_node(s, drained->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
		if (svc && md_is_stateful(&svc->spec.labels) && md_task_wanted(t))
			note_member(s, svc, t, out);
	}
}
