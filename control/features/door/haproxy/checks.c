/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/checks.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/options.h"

#define PASSED "3" /* "show servers state" has this result for a check that has passed. */
enum { SERVER_BACKEND = 1, SERVER_NAME = 3, SERVER_RESULT = 11 };

static const struct door_server *server_named(const struct door_backend *b, const char *name)
{
	VEC_EACH(&b->servers, const struct door_server, s)
		if (streq(s->name, name))
			return s;
	return NULL;
}

/* s has its address already. tls is NULL for a check without TLS, and sni is NULL for one that sends no name. */
static void add_server(struct door_want *w, struct door_backend *b, struct door_server s, const char *tls,
                       const char *sni)
{
	if (tls && sni)
		s.tls = door_tls_words_keep(w, xasprintf("%s check-ssl check-sni %s", tls, sni));
	else if (tls)
		s.tls = door_tls_words_keep(w, xasprintf("%s check-ssl", tls));
	s.id = 0;
	door_server_mark(&s);

	if (!server_named(b, s.name))
		vec_push(&b->servers, s);
}

/* The names behind a wildcard are not known, so the proxy tries "www", and also a handshake without a name. */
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

		if (host[0] == '*') {
			CLEAN_FREE char *www = xasprintf("www%s", host + 1);
			add_server(w, b, *s, tls, www);
			add_server(w, b, *s, tls, NULL);
		} else {
			add_server(w, b, *s, tls, host);
		}
	}
}

void door_checks_add(struct door_want *w, const struct door_state *s, const struct door_node *node,
                     const struct door_route *r)
{
	bool h2 = r->protocol == DOOR_H2C;
	CLEAN_FREE char *tls = door_options_tls(&r->options, r->roots);
	bool cleartext_h2 = h2 && !smap_get(&r->options, DOOR_BACKEND_TLS);
	if (!tls && !cleartext_h2)
		return;

	const char *name = h2 ? DOOR_CHECK_H2_BACKEND : DOOR_CHECK_BACKEND;
	struct door_backend *b = MAP_ENSURE(&w->backends, name, struct door_backend);
	strcpy(b->name, name);
	b->mode = h2 ? DOOR_MODE_CHECK_H2 : DOOR_MODE_CHECK;

	LIST_EACH(&r->checks, const struct door_check, c) {
		const struct dp_endpoint *e = map_get(&s->endpoints, c->task.s);
		if (!e || !door_endpoint_is_local(e, node) || !mesh_id_valid(c->task.s))
			continue;

		struct door_server server = { .proxy_protocol = r->proxy_protocol };
		if (door_server_set_address(c->task.s, e->addr, c->port, &server))
			add_names(w, b, &server, r, tls);
	}
}

bool door_checks_pending(const struct door_want *w, const char *backend)
{
	const struct door_backend *b = map_get(&w->backends, backend);
	return b && b->servers.len;
}

void door_checks_parse(const struct door_want *w, const char *answer, size_t n,
                       void (*passed)(void *arg, const char *task, uint32_t port), void *arg)
{
	struct rd rest = rd_of(answer, n);
	struct rd line;

	while (door_next_line(&rest, &line)) {
		struct door_words words;
		door_words_parse(line, &words);
		const struct door_backend *b = map_get(&w->backends, words.v[SERVER_BACKEND]);
		if (!b || !door_mode_is_check(b->mode))
			continue;

		const struct door_server *s = server_named(b, words.v[SERVER_NAME]);
		if (!s || !streq(words.v[SERVER_RESULT], PASSED))
			continue;

		CLEAN_FREE char *task = xstrndup(s->name, MESH_ID_LEN);
		passed(arg, task, s->port);
	}
}
