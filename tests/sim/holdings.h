/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Who holds which address, published port and VNI, followed from a store's events: nothing is given to two at once. */
#pragma once

#include <stdio.h>

#include "control/manager/store/store.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

struct holdings {
	const struct store *s;
	struct map owners; /* "network/address", "port" or "vni" -> owner's id (heap string) */
	char wrong[160];   /* what was given to two */
};

/* Does the old owner really still hold it? Its event may come later in the same command. */
static bool still_holds(const struct holdings *h, const char *id)
{
	const struct md_task *t = store_get(h->s, STORE_TASK, id);
	return t ? !md_task_ended(t) : store_get(h->s, STORE_SERVICE, id) || store_get(h->s, STORE_NETWORK, id);
}

/* All tasks of a member are given its addresses. members.h checks that they take turns. */
static bool same_member(const struct holdings *h, const char *a, const char *b)
{
	const struct md_task *x = store_get(h->s, STORE_TASK, a), *y = store_get(h->s, STORE_TASK, b);

	return x && y && md_is_stateful(&x->service_labels) && ID_EQ(x->service, y->service) && md_task_same_slot(x, y);
}

static void take_hold(struct holdings *h, const char *what, const char *owner)
{
	const char *had = map_get(&h->owners, what);
	if (had && strcmp(had, owner) && !still_holds(h, had)) {
		free(map_del(&h->owners, what));
		had = NULL;
	}
	if (!had)
		map_put(&h->owners, what, xstrdup(owner));
	else if (strcmp(had, owner) && !same_member(h, had, owner))
		snprintf(h->wrong, sizeof(h->wrong), "%s given to %s while %s holds it", what, owner, had);
}

static void let_go(struct holdings *h, const char *what, const char *owner)
{
	const char *had = map_get(&h->owners, what);
	if (had && !strcmp(had, owner))
		free(map_del(&h->owners, what));
}

typedef void (*holding_fn)(struct holdings *h, const char *what, const char *owner);

static void of_task(struct holdings *h, const struct md_task *t, holding_fn fn)
{
	for (size_t i = 0; t && !md_task_ended(t) && i < t->attachments.n; i++)
		for (size_t j = 0; j < t->attachments.v[i].addresses.n; j++) {
			char key[80];
			snprintf(key, sizeof(key), "%s/%s", t->attachments.v[i].network.s,
			         t->attachments.v[i].addresses.v[j]);
			fn(h, key, t->meta.id);
		}
}

static void of_service(struct holdings *h, const struct md_service *v, holding_fn fn)
{
	char key[80];
	for (size_t i = 0; v && i < v->endpoint.vips.n; i++) {
		snprintf(key, sizeof(key), "%s/%s", v->endpoint.vips.v[i].network.s, v->endpoint.vips.v[i].addr);
		fn(h, key, v->meta.id);
	}
	for (size_t i = 0; v && i < v->endpoint.ports.n; i++)
		if (v->endpoint.ports.v[i].mode != MD_PUBLISH_HOST) {
			snprintf(key, sizeof(key), "port %u", v->endpoint.ports.v[i].published);
			fn(h, key, v->meta.id);
		}
}

static void of_network(struct holdings *h, const struct md_network *n, holding_fn fn)
{
	char key[80];
	if (!n || !n->vni)
		return;
	snprintf(key, sizeof(key), "vni %u", n->vni);
	fn(h, key, n->meta.id);
}

/* A former address may be given out only in a network that can be full. */
static void check_formers(struct holdings *h, const struct md_task *t)
{
	size_t most =
		store_count(h->s, STORE_TASK) + store_count(h->s, STORE_SERVICE) + store_count(h->s, STORE_FORMER);
	if (md_is_stateful(&t->service_labels))
		return; /* It gets the former address of its own slot. */

	STORE_EACH(h->s, STORE_FORMER, struct md_former, f)
		for (size_t i = 0; i < f->attachments.n; i++)
			for (size_t k = 0; k < t->attachments.n; k++) {
				const struct md_attachment *was = &f->attachments.v[i], *is = &t->attachments.v[k];
				if (ID_EQ(was->network, is->network) &&
				    streq(was->addresses.v[0], is->addresses.v[0]) && most < 200 &&
				    strstr(is->addresses.v[0], "/24"))
					snprintf(h->wrong, sizeof(h->wrong), "%s given to %s within a minute after %s",
					         is->addresses.v[0], t->meta.id, f->meta.id);
			}
}

/* Returns what is wrong, or NULL. */
static const char *holdings_follow(struct holdings *h, const struct store_event *ev)
{
	if (ev->object == STORE_TASK) {
		of_task(h, ev->old, let_go);
		of_task(h, ev->new, take_hold);
		if (ev->new && !(ev->old && ((const struct md_task *)ev->old)->attachments.n))
			check_formers(h, ev->new);
	} else if (ev->object == STORE_SERVICE) {
		of_service(h, ev->old, let_go);
		of_service(h, ev->new, take_hold);
	} else if (ev->object == STORE_NETWORK) {
		of_network(h, ev->old, let_go);
		of_network(h, ev->new, take_hold);
	}
	return h->wrong[0] ? h->wrong : NULL;
}

static void holdings_fini(struct holdings *h)
{
	MAP_FOREACH(&h->owners, e)
		free(e->value);
	map_fini(&h->owners);
}
