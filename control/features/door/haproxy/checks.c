/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/checks.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/options.h"

#define PASSED "3" /* a result in "show servers state" */
enum { SERVER_BACKEND = 1, SERVER_NAME = 3, SERVER_RESULT = 11 };

static const struct door_server *server_named(const struct door_backend *b, const char *name)
{
	for (size_t i = 0; b && i < b->servers.len; i++)
		if (streq(b->servers.data[i].name, name))
			return &b->servers.data[i];
	return NULL;
}

/* s: has its place. tls and name may be NULL. */
static void add_server(struct door_want *w, struct door_backend *b, struct door_server s, const char *tls,
                       const char *name)
{
	if (tls)
		s.tls = door_tls_words_keep(
			w, xasprintf("%s check-ssl%s%s", tls, name ? " check-sni " : "", name ? name : ""));
	s.id = 0;
	door_server_mark(&s);
	if (!server_named(b, s.name))
		vec_push(&b->servers, s);
}

/* The names behind a wildcard are not known, so the proxy tries one of them, and none. */
static void add_names(struct door_want *w, struct door_backend *b, const struct door_server *s,
                      const struct door_route *r, const char *tls)
{
	const char *fixed = smap_get(&r->options, DOOR_BACKEND_NAME);
	if (!tls || fixed) {
		add_server(w, b, *s, tls, fixed);
		return;
	}

	for (size_t i = 0; i < r->hosts.n; i++) {
		const char *host = r->hosts.v[i];
		if (!door_host_is_valid(host))
			continue;
		CLEAN_FREE char *name = *host == '*' ? xasprintf("www%s", host + 1) : xstrdup(host);
		add_server(w, b, *s, tls, name);
		if (*host == '*')
			add_server(w, b, *s, tls, NULL);
	}
}

void door_checks_add(struct door_want *w, const struct door_state *s, const struct door_node *node,
                     const struct door_route *r)
{
	bool h2 = r->protocol == DOOR_H2C;
	CLEAN_FREE char *tls = door_options_tls(&r->options, r->roots);
	if (!tls && (!h2 || smap_get(&r->options, DOOR_BACKEND_TLS)))
		return;

	const char *name = h2 ? DOOR_CHECK_H2_BACKEND : DOOR_CHECK_BACKEND;
	struct door_backend *b = MAP_ENSURE(&w->backends, name, struct door_backend);
	strcpy(b->name, name);
	b->mode = h2 ? DOOR_MODE_CHECK_H2 : DOOR_MODE_CHECK;
	LIST_EACH(&r->checks, const struct door_check, c) {
		const struct dp_endpoint *e = map_get(&s->endpoints, c->task.s);
		struct door_server one = { .proxy_protocol = r->proxy_protocol };
		if (e && (ID_EMPTY(e->node) || ID_EQ(e->node, node->self)) && mesh_id_valid(c->task.s) &&
		    door_server_place(c->task.s, e->addr, c->port, &one))
			add_names(w, b, &one, r, tls);
	}
}

bool door_checks_run(const struct door_want *w, const char *backend)
{
	const struct door_backend *b = map_get(&w->backends, backend);
	return b && b->servers.len;
}

void door_checks_parse(const struct door_want *w, const char *answer, size_t n,
                       void (*passed)(void *arg, const char *task, uint32_t port), void *arg)
{
	struct door_words words;
	for (struct rd all = rd_of(answer, n), line; door_next_line(&all, &line);) {
		door_words_parse(line, &words);
		const struct door_backend *b = map_get(&w->backends, words.v[SERVER_BACKEND]);
		const struct door_server *s =
			b && door_mode_checks(b->mode) ? server_named(b, words.v[SERVER_NAME]) : NULL;
		if (!s || !streq(words.v[SERVER_RESULT], PASSED))
			continue;
		CLEAN_FREE char *task = xstrndup(s->name, MESH_ID_LEN);
		passed(arg, task, s->port);
	}
}
