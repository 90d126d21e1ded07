/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/keep.h"

#include "control/features/volumes/feature.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/move.h"

char *keep_for_role(const struct md_node *n)
{
	return n->spec.role == MD_ROLE_MANAGER || n->manager ? xstrdup("it is a manager") : NULL;
}

/* A backup copies the pool's tag and records. */
bool keep_for_original(const struct store *s, const struct md_machine *m)
{
	return m->state == MD_MACHINE_UNKNOWN && store_cluster(s)->epochs.n;
}

/* A standby is not given up while it can do its job. */
static char *keep_for_copies(const struct store *s, const struct md_node *n)
{
	bool in_service = n->status.state == MD_NODE_READY && n->spec.availability != MD_AVAIL_DRAIN;
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (in_service && c && c->role == COPY_STANDBY)
			return xasprintf("it has a standby of volume %.100s", v->name);
	}
	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (md_move_open(m) && streq(m->to.s, n->meta.id))
			return xstrdup("a volume is moving to it");
	return NULL;
}

static bool counts(enum loss_kind kind, enum keep_despite despite)
{
	if (kind == LOSS_SILENT)
		return despite < DESPITE_SILENCE;
	if (kind == LOSS_UNASKED)
		return despite < DESPITE_NO_ANSWER;
	return kind != LOSS_TASK_VOLUME;
}

char *keep_for_loss(const struct evidence *e, const struct md_node *n, enum keep_despite despite)
{
	CLEAN_LOSSES struct losses lost = { 0 };
	char *why = keep_for_role(n) ?: keep_for_copies(e->s, n);
	if (why)
		return why;

	loss_of_node(e, n, &lost);
	VEC_EACH(&lost, struct loss, l)
		if (counts(l->kind, despite))
			return TAKE(l->reason);
	return NULL;
}

/* Two machines that go in one step must not count on each other. */
char *keep_for_data(struct orch *orch, const struct md_node *n, const struct wire_volumes *disk,
                    enum keep_despite despite)
{
	struct evidence e = { orch->s, volumes_disks(orch), disk };
	if (despite != DESPITE_NO_ANSWER)
		STORE_EACH(orch->s, STORE_NODE, struct md_node, other)
			if (!store_tx_get(orch->tx, STORE_NODE, other->meta.id))
				strs_add(&e.going, other->meta.id);

	char *why = keep_for_loss(&e, n, despite);
	strs_clear(&e.going);
	return why;
}

char *keep_for_task(const struct md_service *svc)
{
	if (md_is_stateful(&svc->spec.labels))
		return xasprintf("a member of service %s would have to stop", svc->spec.name);
	if (service_is(svc, SERVICE_BOUND) || service_is(svc, SERVICE_ONE_WRITER))
		return xasprintf("service %s would have to stop for its volume", svc->spec.name);
	return NULL;
}
