/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/handover.h"

#include "control/features/door/haproxy/internal.h"

void door_handover_clear(struct door_handover *h)
{
	h->listening.len = 0;
	h->known = true;
}

void door_handover_set(struct door_handover *h, const struct door_want *w, const char *proxy)
{
	door_handover_clear(h);
	door_listeners_proxied(w, proxy, &h->listening);
}

void door_handover_narrow(struct door_handover *h, const struct door_want *w, const char *proxy)
{
	CLEAN_VEC struct dp_proxied_list next = { 0 };
	door_listeners_proxied(w, proxy, &next);
	door_proxied_keep(&h->listening, &next);
}

static void send_if_changed(struct door_handover *h, struct dp_proxied_list *list, struct dp *dp)
{
	uint64_t hash = list->len ? hash64(list->data, list->len * sizeof(*list->data)) : 0;
	hash |= 1; /* A hash of 0 would mean that nothing was sent. */

	if (hash != h->sent_hash) {
		dp_set_proxied(dp, list);
		h->unanswered++;
	}
	h->sent_hash = hash;
}

void door_handover_publish(struct door_handover *h, struct dp *dp)
{
	if (!dp || !h->known)
		return;

	CLEAN_VEC struct dp_proxied_list copy = { 0 };
	for (size_t i = 0; i < h->listening.len; i++)
		vec_push(&copy, h->listening.data[i]);
	send_if_changed(h, &copy, dp);
}

void door_handover_withdraw(struct door_handover *h, struct dp *dp)
{
	CLEAN_VEC struct dp_proxied_list empty = { 0 };
	if (dp)
		send_if_changed(h, &empty, dp);
}

void door_handover_forget_sent(struct door_handover *h)
{
	h->sent_hash = 0;
	h->unanswered = 0;
}

void door_handover_fini(struct door_handover *h)
{
	vec_fini(&h->listening);
}
