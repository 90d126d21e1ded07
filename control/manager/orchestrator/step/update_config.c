/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/update_config.h"

#include <string.h>

#include "base/os/clock.h"
#include "control/manager/feature/feature.h"
#include "control/model/implied.h"

const struct md_update_config update_defaults = {
	.parallelism = 1, .failure_action = MD_FAILURE_PAUSE, .monitor = 5 * NS_PER_SEC, .order = MD_ORDER_STOP_FIRST
};

int update_state_of(const struct md_service *svc)
{
	return svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
}

bool update_rolls_back(const struct md_service *svc)
{
	int state = update_state_of(svc);
	if (state == MD_UPDATE_UPDATING || state == MD_UPDATE_PAUSED)
		return svc->update_status->undoes;
	return state == MD_UPDATE_ROLLBACK_STARTED || state == MD_UPDATE_ROLLBACK_PAUSED;
}

bool update_runs(const struct md_service *svc)
{
	return update_state_of(svc) == MD_UPDATE_UPDATING || update_state_of(svc) == MD_UPDATE_ROLLBACK_STARTED;
}

const char *update_wait_of(const struct md_service *svc)
{
	const struct md_update_status *u = svc->update_status;
	if (!u || !u->waits_at || !u->message || strlen(u->message) < u->waits_at + strlen(UPDATE_WAITS_FOR))
		return NULL;
	return u->message + u->waits_at + strlen(UPDATE_WAITS_FOR);
}

const struct md_update_config *update_config_of(const struct md_service *svc)
{
	const struct md_update_config *c = svc->spec.update;

	/* A stack's rollback without settings of its own keeps the pace that its file gives to updates. */
	if (update_rolls_back(svc) && (svc->spec.rollback || !svc->update_status->undoes))
		c = svc->spec.rollback;
	return c ?: &update_defaults;
}

/* The spec that a rollback undoes is the newest one in the history. */
static int undone_order(const struct md_service *svc)
{
	SCH_LOCAL(md_service_spec, undone);
	const struct md_earlier_spec *newest = svc->earlier.n ? &svc->earlier.v[svc->earlier.n - 1] : NULL;

	if (!newest || sch_decode(&md_service_spec_schema, &undone, newest->spec.p, newest->spec.n))
		return md_update_order_of(&svc->spec);
	return md_update_order_of(&undone);
}

static int order_of(const struct md_service *svc)
{
	if (!update_rolls_back(svc))
		return md_update_order_of(&svc->spec);
	if (svc->spec.rollback && svc->spec.rollback->order)
		return svc->spec.rollback->order;
	return undone_order(svc);
}

bool update_starts_first(const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) < MD_MODE_REPLICATED_JOB && order_of(svc) == MD_ORDER_START_FIRST &&
	       !service_is(svc, SERVICE_EXCLUSIVE);
}
