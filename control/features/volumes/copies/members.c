/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/members.h"

#include "control/manager/scheduler/scheduler.h"
#include "control/model/objects/network.h"

const struct md_volume_copy *member_own_copy(const struct claimed_volume *cv)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->shared || !md_volume_member(c, cv->claim->service->spec.name, cv->claim->task->slot))
			continue;

		/* A node that has rejected the member before it made the volume does not hold it. */
		return c->reported || !claim_never_filled(cv, c) ? c : NULL;
	}
	return NULL;
}

/* ---- the members of former services ---- */

static bool is_removed(const struct store_tx *tx, const char *service)
{
	return !store_by_name(store_tx_base(tx), STORE_SERVICE, service);
}

static bool has_member_of(const struct md_volume_copy *c, const char *service)
{
	LIST_EACH(&c->members, const struct md_volume_member, m)
		if (streq(m->service, service))
			return true;
	return false;
}

/* A service that has used the volume before it had members goes on with its own files. */
static bool has_files_from_before(const struct claimed_volume *cv)
{
	const char *name = cv->claim->service->spec.name;
	for (size_t i = 0; i < claim_copies(cv); i++)
		if (has_member_of(&cv->v->copies.v[i], name))
			return false;
	return md_volume_copy_of(cv->v, name) || claim_last_started(cv);
}

/* A removed service may be the claim's under an earlier name, unless constraints keep the task from all its copies. */
static bool is_former(const struct claimed_volume *cv, const char *service)
{
	if (!is_removed(cv->tx, service) || has_files_from_before(cv))
		return false;

	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		const struct md_node *n = claim_node(cv->tx, c->node.s);
		if (has_member_of(c, service) && (!n || sched_node_matches(&cv->claim->task->spec, n)))
			return true;
	}
	return false;
}

void member_former_copies(const struct claimed_volume *cv, struct former_copies *out)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->shared || (!c->reported && claim_never_filled(cv, c)))
			continue;

		LIST_EACH(&c->members, const struct md_volume_member, m)
			if (m->slot == cv->claim->task->slot && is_former(cv, m->service)) {
				vec_push(out, ((struct former_copy){ c, m->service }));
				break;
			}
	}
}

bool member_other_owns(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	LIST_EACH(&c->members, const struct md_volume_member, m) {
		if (c->shared || m->slot == cv->claim->task->slot)
			continue;
		if (streq(m->service, cv->claim->service->spec.name) || is_former(cv, m->service))
			return true;
	}
	return false;
}

bool member_slot_has(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	LIST_EACH(&c->members, const struct md_volume_member, m)
		if (m->slot == cv->claim->task->slot && !streq(m->service, cv->claim->service->spec.name))
			return true;
	return false;
}

/* ---- taking a copy ---- */

static const struct md_kept_address *kept_on(const struct md_volume_member *m, const char *network)
{
	for (size_t i = 0; m && i < m->addresses.n; i++)
		if (streq(m->addresses.v[i].network, network))
			return &m->addresses.v[i];
	return NULL;
}

/* Adds the task's addresses on overlays. earlier may be NULL. */
static void note_addresses(const struct store_tx *tx, const struct md_task *t, const struct md_volume_member *earlier,
                           struct md_volume_member *m)
{
	LIST_EACH(&t->attachments, const struct md_attachment, at) {
		const struct md_network *net = store_tx_get(tx, STORE_NETWORK, at->network.s);
		if (!net || net->spec.ingress || at->lan || !at->addresses.n)
			continue;

		const struct md_kept_address *had = kept_on(earlier, net->spec.name);
		bool same = had && had->addresses.n && streq(had->addresses.v[0], at->addresses.v[0]);
		struct md_kept_address *kept = LIST_ADD(&m->addresses);

		kept->network = xstrdup(net->spec.name);
		kept->since = same ? had->since : store_tx_now(tx);
		strs_add_all(&kept->addresses, &at->addresses);
		if (had && had->addresses.n)
			str_set(&kept->before, same ? had->before : had->addresses.v[0]);
	}
}

static void remove_record(struct md_volume_copy *c, size_t i)
{
	sch_clear(&md_volume_member_schema, &c->members.v[i]);
	c->members.v[i] = c->members.v[--c->members.n];
}

static void drop_record(struct md_volume_copy *c, const struct md_task *t)
{
	const struct md_volume_member *found = md_volume_member(c, t->service_name, t->slot);
	if (found)
		remove_record(c, (size_t)(found - c->members.v));
}

void member_leave_copy(struct md_volume_copy *c, const char *service)
{
	for (size_t i = c->members.n; i-- > 0;)
		if (streq(c->members.v[i].service, service))
			remove_record(c, i);
}

/* The task's member follows those of its slot whose services were removed. */
static void drop_former_records(const struct store_tx *tx, struct md_volume_copy *c, const struct md_task *t)
{
	for (size_t i = c->members.n; i-- > 0;)
		if (c->members.v[i].slot == t->slot && is_removed(tx, c->members.v[i].service))
			remove_record(c, i);
}

void member_take_copy(struct store_tx *tx, const char *volume, const struct md_task *t)
{
	const struct md_volume *known = volume_get(tx, volume);
	const struct md_volume_copy *here = md_volume_copy_on(known, t->node.s);
	if (here && (here->shared || here->role != COPY_CURRENT))
		return;

	const struct md_volume_member *earlier = NULL;
	for (size_t i = 0; known && i < known->copies.n && !earlier; i++)
		earlier = md_volume_member(&known->copies.v[i], t->service_name, t->slot);

	SCH_LOCAL(md_volume_member, record);
	record.service = xstrdup(t->service_name);
	record.slot = t->slot;
	note_addresses(tx, t, earlier, &record);

	const struct md_volume_member *stored = md_volume_member(here, t->service_name, t->slot);
	if (stored && sch_equal(&md_volume_member_schema, stored, &record))
		return;

	struct md_volume *v = volume_edit(tx, volume);
	LIST_EACH(&v->copies, struct md_volume_copy, c)
		drop_record(c, t);

	struct md_volume_copy *taken = volume_copy_add(v, claim_node(tx, t->node.s));
	drop_former_records(tx, taken, t);
	sch_copy(&md_volume_member_schema, LIST_ADD(&taken->members), &record);
}
