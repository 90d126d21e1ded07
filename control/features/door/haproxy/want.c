/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/want.h"

#include <stdio.h>

#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/certs.h"
#include "control/features/door/haproxy/clients.h"
#include "control/features/door/haproxy/handshakes.h"
#include "control/features/door/haproxy/routes.h"
#include "control/model/routes/setup.h"
#include "dataplane/state/bans.h"

static void plan_bans(struct door_text *out, const struct door_state *s)
{
	struct str_list lines = { 0 };
	MAP_FOREACH(&s->bans, e) {
		const struct dp_bans *list = e->value;
		for (size_t i = 0; i < list->addresses.n; i++) {
			char text[BAN_TEXT_MAX], line[BAN_TEXT_MAX + 2];
			struct ban ban;
			if (ban_parse(list->addresses.v[i], &ban, NULL))
				continue;

			snprintf(line, sizeof(line), "%s 1", ban_format(&ban, text));
			strs_add(&lines, line);
		}
	}

	door_text_of_lines(out, &lines);
}

static void clear_routes(struct door_want *w)
{
	door_backends_fini(&w->backends);
	strs_clear(&w->headers);
	strs_clear(&w->cookies);
	map_fini(&w->clients);
	vec_fini(&w->listeners);
	vec_fini(&w->trusted);
	vec_fini(&w->proxy_protocol);
	map_free_values(&w->sections);
	map_free_values(&w->roots);
	smap_clear(&w->guards);
	map_free_values(&w->tls_words);
	map_free_values(&w->handshakes);
	free(TAKE(w->problem));

	w->header_room = 0;
	w->peers = false;
	w->passthrough = false;
	w->options = false;
	w->asks_clients = false;
}

static void clear_certs(struct door_want *w)
{
	door_certs_fini(&w->certs);
	free(TAKE(w->cert_problem));
}

void door_want_update(struct door_want *w, const struct door_state *s, unsigned changed, const struct door_node *node,
                      const struct map *refused)
{
	char before[DOOR_MARK_MAX], after[DOOR_MARK_MAX];
	door_handshakes_mark(w, before);

	clear_routes(w);
	w->header_bytes = md_door_header_bytes(s->settings.setup);
	door_clients_plan(w, s->settings.setup);
	w->portless = node->portless;
	w->webhooks = s->settings.webhooks.n > 0;
	door_routes_plan(w, s, node);

	if ((changed & DOOR_CHANGED_BANS) || !w->bans.mark[0])
		plan_bans(&w->bans, s);

	door_handshakes_mark(w, after);
	if ((changed & DOOR_CHANGED_CERTS) || !streq(before, after)) {
		clear_certs(w);
		door_certs_plan(w, s, refused);
	}
}

void door_want_fini(struct door_want *w)
{
	clear_routes(w);
	clear_certs(w);
	buf_fini(&w->routes.text);
	buf_fini(&w->bans.text);
	*w = (struct door_want){ 0 };
}
