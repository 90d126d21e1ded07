/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The door has a proxy run while its state has a route. Each poll retries what has failed. */
#include "control/features/door/node/door.h"

#include "base/os/fs.h"
#include "base/os/log.h"

#define POLL_MS 1000
#define LINGER_MS 10000 /* The proxy stays this long after the last route has gone, to finish the requests of tasks. */

/* Returns false if the leader has given the proxy no address. */
static bool wanted_place(const struct door *d, struct door_place *out)
{
	if (!d->state.ingress || !d->state.address)
		return false;

	*out = (struct door_place){ .node = d->node.self, .network = d->state.ingress->id };
	snprintf(out->addr, sizeof(out->addr), "%s", d->state.address);
	return true;
}

static bool same_place(const struct door_place *a, const struct door_place *b)
{
	return ID_EQ(a->node, b->node) && ID_EQ(a->network, b->network) && streq(a->addr, b->addr);
}

void door_tear_down(struct door *d)
{
	if (d->ever_ran)
		log_info("the front door is closed");
	door_stop(d);
	fs_remove_tree(d->dir);

	d->verdict = (struct door_verdict){ 0 };
	d->saved = false;
	for (int i = 0; i < PROBLEM_MAX; i++)
		door_clear_problem(d, i);
}

static int ensure_started(struct door *d, struct door_place *at, struct mesh_err *err)
{
	int rc = 0;
	if (!d->supervisor)
		rc = door_start(d, at, err);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;
	if (rc)
		return rc;

	return door_follow_ports(d, err);
}

static void follow_place(struct door *d)
{
	struct door_place at;
	if (!wanted_place(d, &at)) {
		door_stop(d);
		return;
	}
	if (!same_place(&at, &d->place))
		door_stop(d);

	struct mesh_err err = { 0 };
	if (ensure_started(d, &at, &err))
		door_set_problem(d, PROBLEM_START, err.msg);
	else
		door_clear_problem(d, PROBLEM_START);
}

void door_reconcile(struct door *d)
{
	if (d->state.internal.count)
		d->linger_until = uv_now(d->loop) + LINGER_MS;
	bool lingers = d->running && d->state.address && uv_now(d->loop) < d->linger_until;
	if (d->state.whole && !door_has_routes(d) && !lingers) {
		door_tear_down(d);
		return;
	}

	if (d->state.whole)
		follow_place(d);
	if (d->pid && d->attachment == ATTACH_NONE)
		door_attach(d);
	if (d->state.whole && d->heard && d->attachment == ATTACH_DONE && !d->proxy)
		door_open_proxy(d);
}

void door_save(struct door *d)
{
	struct mesh_err err = { 0 };
	if (d->saved || !d->supervisor || !d->state.whole)
		return;

	d->saved = true; /* After a failure, the next change tries again. */
	if (door_state_save(d->dir, &d->state, &d->node.self, &err))
		log_warn("cannot save the front door's state for a restart reason=\"%s\"", err.msg);
}

static bool needs_polling(const struct door *d)
{
	return d->supervisor || door_has_routes(d);
}

static void on_poll(uv_timer_t *t)
{
	struct door *d = t->data;
	struct door_place at;
	door_reload_if_waiting(d); /* A data plane that has failed gives no answer. */
	door_reconcile(d);
	door_save(d);

	/* The address comes a moment after the first route, so only a poll calls its absence a problem. */
	if (door_has_routes(d) && !wanted_place(d, &at))
		door_set_problem(d, PROBLEM_START, "the proxy has no address: the ingress network has no free one");
	if (needs_polling(d))
		door_check_health(d);
	door_update_link_problem(d);
	door_acknowledge(d);

	if (!needs_polling(d))
		uv_timer_stop(t);
}

void door_start_polling(struct door *d)
{
	if (needs_polling(d) && !uv_is_active((uv_handle_t *)&d->timer))
		uv_timer_start(&d->timer, on_poll, POLL_MS, POLL_MS);
}
