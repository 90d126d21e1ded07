/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This file puts the gate's verdicts into words. */
#include <inttypes.h>

#include "base/core/mem.h"
#include "control/manager/orchestrator/gate/gate.h"
#include "control/manager/store/availability.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/service.h"

static char *name_of(const struct store *s, const struct md_task *t)
{
	if (!t)
		return NULL;
	if (t->slot)
		return xasprintf("%s.%" PRIu64, t->service_name, t->slot);
	return xasprintf("%s.%s", t->service_name, store_node_name(s, t->node.s));
}

static const char *weakness_of(const struct md_task *t)
{
	if (t->status.last_check != MD_CHECK_PASSED)
		return "fails its health check";
	return task_ready(t) ? "has no whole pod" : "is not ready";
}

static char *member_text(const struct store *s, const struct verdict *v, const char *name)
{
	uint32_t port = member_awaited_port(s, v->awaited);
	CLEAN_FREE char *state = port ? xasprintf("listen on port %u", port) : xstrdup("be healthy");
	if (!v->stuck)
		return xasprintf("member %s to %s", name, state);

	const char *other = v->service->spec.name;
	return xasprintf("member %s to %s; mend it, or if the services are no cluster, part them: "
	                 "meshctl service update -d --label-add " MD_LABEL_GROUP "=%s %s",
	                 name, state, other, other);
}

char *gate_text(const struct store *s, enum md_stop_cause cause, const struct verdict *v)
{
	CLEAN_FREE char *name = name_of(s, v->awaited);

	switch (v->reason) {
	case MD_WAIT_STOPPING:
		return xasprintf("member %s to stop", name);
	case MD_WAIT_MATE:
		return xasprintf("%s, which leaves their pod first", name);
	case MD_WAIT_SUCCESSOR:
		return xasprintf("the new task of %s to be ready", name);
	case MD_WAIT_FIRST:
		return xasprintf("the %s of %s, which %s and goes first", md_stop_cause_names.names[cause], name,
		                 weakness_of(v->awaited));
	case MD_WAIT_MEMBER:
		if (!name)
			return xasprintf("the new members of %s to be healthy", v->service->spec.name);
		return member_text(s, v, name);
	case MD_WAIT_START:
		return xasprintf("%s to be up", name);
	case MD_WAIT_PACE:
		return xstrdup("the tasks that are being updated");
	case MD_WAIT_UPDATE:
		return xasprintf("the update of %s", name);
	case MD_WAIT_READY:
		return xasprintf("tasks to be ready: %" PRIu64 " of %" PRIu64, v->ready, v->needed);
	case MD_WAIT_LAST:
		return xstrdup("a new task to be ready, before the last old one stops");
	case MD_WAIT_NONE:
	case MD_WAIT_REASON_MAX:
		break;
	}
	return NULL;
}

char *gate_forecast(const struct store *s, const struct stop *stop, int64_t now)
{
	struct store_tx *tx = store_tx_new(s, now);
	const struct verdict v = gate_ask(tx, stop);
	char *text = gate_text(s, stop->cause, &v);

	store_tx_free(tx);
	return text;
}
