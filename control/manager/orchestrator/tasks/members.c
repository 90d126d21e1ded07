/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/members.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/model/labels/stateful.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/volumes.h"
#include "control/model/labels/slots.h"

static bool has_members(const struct md_service *svc)
{
	return svc && md_is_stateful(&svc->spec.labels);
}

static const struct md_member *member_of_slot(const struct reconcile *rec, const struct slot *s)
{
	char id[MESH_ID_LEN + 1];

	return store_tx_get(rec->orch->tx, STORE_MEMBER, md_member_id(rec->m->id, s->num, s->node, id));
}

/* Returns NULL if the holder has ended, will never start, or has been removed with its node. */
static const struct md_task *live_holder(const struct orch *orch, const struct md_member *m)
{
	const struct md_task *t = m ? store_tx_get(orch->tx, STORE_TASK, m->holder.s) : NULL;
	if (!t || md_task_ended(t))
		return NULL;

	if (t->status.state < MD_TASK_ASSIGNED)
		return md_task_wanted(t) ? t : NULL;
	return sched_node(orch->sched, t->node.s) ? t : NULL;
}

static bool is_alive(const struct view *v)
{
	return !v->deleted && !md_task_ended(v->t);
}

/* ---- changes ---- */

static void touch(struct orch *orch, const struct md_member *m)
{
	if (!map_has(&orch->touched_ids, m->meta.id))
		orch_touch(orch, STORE_MEMBER, m->meta.id, m->service.s);
}

static struct md_member *edit(struct orch *orch, const struct md_member *m)
{
	touch(orch, m);
	return store_tx_edit(orch->tx, STORE_MEMBER, m->meta.id);
}

static struct md_member *create(struct orch *orch, const struct md_task *t)
{
	char id[MESH_ID_LEN + 1];
	struct md_member *m = store_tx_create(orch->tx, STORE_MEMBER, md_member_id_of(t, id));

	m->service = t->service;
	m->slot = t->slot;
	if (!t->slot)
		m->node = t->node;
	touch(orch, m);
	return m;
}

static void drop_attachment(struct md_member *m, size_t i)
{
	struct md_attachment *at = &m->attachments.v[i];

	sch_clear(&md_attachment_schema, at);
	m->attachments.n--;
	memmove(at, at + 1, (m->attachments.n - i) * sizeof(*at));
}

/* The holder's addresses differ from the member's on a LAN whose range depends on the node, or after IPv6 is switched. */
static void take_addresses(struct orch *orch, struct md_member *m, const struct md_task *t)
{
	LIST_EACH(&t->attachments, const struct md_attachment, at) {
		const struct md_network *net = store_tx_get(orch->tx, STORE_NETWORK, at->network.s);
		const struct md_attachment *had = md_member_attachment(m, at->network.s);
		if (!net || net->spec.ingress || (had && !streq(m->holder.s, t->meta.id)))
			continue;

		struct md_attachment *kept =
			had ? &m->attachments.v[had - m->attachments.v] : LIST_ADD(&m->attachments);
		sch_replace(&md_attachment_schema, kept, at);
		strs_clear(&kept->aliases);
	}
	alloc_member_put(orch->alloc, m);
}

void member_follow(struct orch *orch, const struct md_task *t)
{
	char id[MESH_ID_LEN + 1];
	if (!md_is_stateful(&t->service_labels))
		return;

	const struct md_member *known = store_tx_get(orch->tx, STORE_MEMBER, md_member_id_of(t, id));
	bool just_deleted = !known && store_get(orch->s, STORE_MEMBER, id);
	if (just_deleted || !has_members(store_tx_get(orch->tx, STORE_SERVICE, t->service.s)))
		return;

	struct md_member *m = known ? edit(orch, known) : create(orch, t);
	if (t->desired_state == MD_TASK_RUNNING)
		mesh_id_set(m->holder.s, t->meta.id);
	take_addresses(orch, m, t);
}

/* ---- the members of a service ---- */

/* The service has just got its label. The member takes over the addresses of the task that has come furthest. */
static void adopt(struct reconcile *rec, const struct slot *s)
{
	const struct md_task *best = NULL;
	for (size_t i = 0; i < s->n; i++) {
		const struct view *v = &s->v[i];
		if (is_alive(v) && md_task_wanted(v->t) && (!best || v->t->status.state > best->status.state))
			best = v->t;
	}
	if (!best)
		return;

	struct md_member *m = create(rec->orch, best);
	mesh_id_set(m->holder.s, best->meta.id);
	take_addresses(rec->orch, m, best);
}

/* s is NULL if the slot has no task. That lasts for a moment when the node of its only task is removed. */
static bool is_wanted(const struct reconcile *rec, const struct md_member *m, const struct slot *s)
{
	if (!has_members(rec->svc))
		return false;
	if (s && (s->good || s->outdated || s->stranded))
		return true;

	/* A service without replicas is only stopped, for example while its volumes are restored. */
	if (rec->mode == MD_MODE_REPLICATED) {
		uint64_t replicas = md_service_wanted(rec->svc);
		return m->slot && (!replicas || md_service_has_slot(rec->svc, m->slot) || (s && s->live));
	}

	const struct md_node *n = sched_node(rec->orch->sched, m->node.s);
	return n && sched_matcher_ok(rec->match, n);
}

/* A member outlasts its slot while its last task stops, so a slot that comes back meanwhile waits for that task. */
static bool has_stateful_task(const struct slot *s)
{
	for (size_t i = 0; s && i < s->n; i++) {
		const struct view *v = &s->v[i];
		if (is_alive(v) && md_is_stateful(&v->t->service_labels) && (!v->lost || md_task_wanted(v->t)))
			return true;
	}
	return false;
}

static bool uses_network(const struct reconcile *rec, const struct slot *s, const char *network)
{
	if (md_service_network(rec->svc, network))
		return true;
	LIST_EACH(&rec->svc->spec.networks, const struct md_network_config, c)
		if (streq(c->target, network))
			return true;

	for (size_t i = 0; s && i < s->n; i++)
		if (is_alive(&s->v[i]) && md_task_attachment(s->v[i].t, network))
			return true;
	return false;
}

static void leave_networks(struct reconcile *rec, const struct md_member *m, const struct slot *s)
{
	for (size_t i = m->attachments.n; i-- > 0;) {
		if (uses_network(rec, s, m->attachments.v[i].network.s))
			continue;

		struct md_member *e = edit(rec->orch, m);
		drop_attachment(e, i);
		alloc_member_put(rec->orch->alloc, e);
	}
}

/* A frozen task that is told to stop never thaws, so the proof holds also after its node has come back. */
static bool is_fenced_off(const struct orch *orch, const struct md_task *t)
{
	const struct md_node *n = store_tx_get(orch->tx, STORE_NODE, t->node.s);
	if (!n || !n->fence.silent_since || md_task_wanted(t))
		return false;

	for (size_t i = 0; i < n->fence.volumes.n; i++)
		if (md_task_mounts(t, n->fence.volumes.v[i], MD_MOUNTS_ALL))
			return true;
	return false;
}

static void decide_member(struct reconcile *rec, const struct md_member *m, const struct slot *s)
{
	struct orch *orch = rec->orch;
	if (!rec->svc || (!is_wanted(rec, m, s) && !has_stateful_task(s))) {
		touch(orch, m);
		alloc_member_del(orch->alloc, m->meta.id);
		store_tx_delete(orch->tx, STORE_MEMBER, m->meta.id);
		return;
	}

	leave_networks(rec, m, s);

	const struct md_task *holder = live_holder(orch, m);
	if (holder && is_fenced_off(orch, holder))
		edit(orch, m)->holder = (task_id){ 0 };
}

void members_decide(struct reconcile *rec)
{
	struct orch *orch = rec->orch;
	struct store_list members = store_members_of_service(orch->s, rec->m->id);
	bool stateful = has_members(rec->svc);
	if (!stateful && !members.n)
		return;

	CLEAN_MAP struct map slots = { 0 };
	char key[SLOT_KEY_MAX];
	VEC_EACH(&rec->slots, struct slot, s) {
		map_put(&slots, slot_key(s->num, s->node, key), s);
		if (stateful && orch->budget > 0 && !member_of_slot(rec, s))
			adopt(rec, s);
	}

	for (size_t i = 0; i < members.n && orch->budget > 0; i++) {
		const struct md_member *m = members.v[i];
		decide_member(rec, m, map_get(&slots, slot_key(m->slot, m->node.s, key)));
	}
	if (orch->budget <= 0)
		orch_dirty(orch, rec->m->id);
}

/* ---- the next task ---- */

static bool has_started_as(const struct md_task *t, const struct md_member *m)
{
	if (t->status.state < MD_TASK_STARTING)
		return false;

	LIST_EACH(&t->attachments, const struct md_attachment, at)
		if (md_member_has_address(m, at))
			return true;
	return false;
}

bool member_in_use(const struct reconcile *rec, const struct slot *s, const struct md_task *next)
{
	if (!has_members(rec->svc))
		return false;

	const struct md_member *m = member_of_slot(rec, s);
	const struct md_task *holder = live_holder(rec->orch, m);
	if (holder && !(next && streq(holder->meta.id, next->meta.id)))
		return true;

	/* A task that was fenced off keeps its interfaces until its node is back, and the next one might go there. */
	bool placed = next && next->status.state >= MD_TASK_ASSIGNED;
	for (size_t i = 0; i < s->n; i++) {
		const struct view *v = &s->v[i];
		if (is_alive(v) && v->node && has_started_as(v->t, m) && !(placed && md_node_absent(v->node)))
			return true;
	}
	return false;
}

bool member_awaits_namesake(const struct orch *orch, const struct md_task *t)
{
	char id[MESH_ID_LEN + 1];
	if (!md_is_stateful(&t->service_labels))
		return false;

	const struct md_member *m = store_tx_get(orch->tx, STORE_MEMBER, md_member_id_of(t, id));
	if (!m || m->attachments.n)
		return false;

	STORE_EACH(orch->s, STORE_TASK, struct md_task, o) {
		bool namesake = !ID_EQ(o->service, t->service) && md_task_same_slot(o, t) &&
		                streq(o->service_name, t->service_name);
		if (namesake && o->attachments.n && !md_task_ended(o) && task_availability(orch->s, o).present)
			return true;
	}
	return false;
}

char *member_wait_reason(const struct orch *orch, const struct md_task *t)
{
	char id[MESH_ID_LEN + 1];
	if (!md_is_stateful(&t->service_labels) || t->desired_state >= MD_TASK_RUNNING)
		return NULL;

	const struct md_task *holder = live_holder(orch, store_tx_get(orch->tx, STORE_MEMBER, md_member_id_of(t, id)));
	const struct md_node *n = holder ? sched_node(orch->sched, holder->node.s) : NULL;
	if (!n || !md_node_absent(n))
		return NULL;

	const char *ref = store_node_ref(orch->s, n->meta.id, NULL);
	CLEAN_FREE char *demote = n->spec.role == MD_ROLE_MANAGER ? xasprintf("meshctl node demote %s; ", ref) : NULL;
	return xasprintf("waiting for node %s, where this member may still run; "
	                 "if that machine is gone for good: %smeshctl node rm --force %s",
	                 md_node_name(n), demote ?: "", ref);
}

void member_explain_wait(struct reconcile *rec, struct view *v)
{
	if (v->t->status.state != MD_TASK_READY)
		return;

	CLEAN_FREE char *why = member_wait_reason(rec->orch, v->t);
	enum cause cause = why ? CAUSE_AWAITS_MEMBER : CAUSE_NONE;
	bool explained = v->t->status.cause == CAUSE_AWAITS_MEMBER;
	if (explained == (why != NULL))
		return;

	struct md_task *t = orch_edit_task(rec->orch, v->t->meta.id);
	str_set(&t->status.err, why);
	t->status.cause = cause;
	v->t = t;
}
