/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/sessions.h"

#include "control/features/door/haproxy/clients.h"
#include "control/features/door/haproxy/routes.h"
#include "control/features/door/haproxy/spares.h"

#define PASSING_BACKEND "internal." /* An old process passes the calls of tasks to the newest through these. */

static bool contains(const char *answer, size_t n, const char *text)
{
	return memmem(answer, n, text, strlen(text)) != NULL;
}

/* HAProxy does not count the connections to its runtime API. */
bool door_sessions_finished(const char *answer, size_t n)
{
	return contains(answer, n, "\nStopping: 1\n") && contains(answer, n, "\nCurrConns: 0\n");
}

/* Returns the rest of the first word with this prefix, or "" if there is none. The last word is not searched. */
static const char *field(const struct door_words *w, const char *prefix)
{
	for (size_t i = 0; i < DOOR_WORDS_MAX - 1; i++)
		if (starts_with(w->v[i], prefix))
			return w->v[i] + strlen(prefix);
	return "";
}

/* Returns the port in the name "TASK:ADDRESS:PORT" of the session's server, or 0. */
static uint32_t server_port(const struct door_have *h, const struct door_words *session)
{
	const char *server = field(session, "srv=");
	const char *borrower = map_get(&h->marks, server);
	const char *address = strchr(borrower ? borrower : server, ':');
	const char *port = address ? strchr(address + 1, ':') : NULL;
	return port ? (uint32_t)strtoul(port + 1, NULL, 10) : 0;
}

static bool calls_port(const struct door_backend *b, uint32_t port)
{
	VEC_EACH(&b->servers, const struct door_server, s)
		if (s->port == port)
			return true;
	return false;
}

/*
 * A backend's name changes with its settings, so a session may have one that is no longer wanted. Its successors are the
 * service's backends for the same port. Returns true if there are some, and none accepts the client.
 */
static bool successors_refuse(const struct door_want *want, const char *backend, uint32_t port,
                              const struct ip_addr *client)
{
	bool found = false;
	MAP_FOREACH(&want->backends, e) {
		if (strncmp(e->key, backend, MESH_ID_LEN) != 0 || !calls_port(e->value, port))
			continue;
		if (door_routes_accept(want, e->key, client))
			return false;
		found = true;
	}
	return found;
}

static bool is_forbidden(const struct door_want *want, const struct door_have *h, const struct door_words *session)
{
	CLEAN_FREE char *source = xstrdup(field(session, "src="));
	char *port = strrchr(source, ':');
	if (port)
		*port = '\0';

	struct ip_addr client;
	if (ip_addr_parse(source, &client, NULL))
		return false;

	/* The session of another proxy, or of an older process, does not say for whom that one calls. */
	bool passed_on = ip_addr_is_loopback(&client) && streq(field(session, "fe="), "internal");
	if (passed_on || door_clients_is_proxy(want, &client))
		return false;

	CLEAN_FREE char *backend = door_borrower_of(h, field(session, "be="));
	if (map_has(&want->backends, backend))
		return !door_routes_accept(want, backend, &client);
	return door_is_service_backend(backend) && successors_refuse(want, backend, server_port(h, session), &client);
}

/* The text begins with the session's name. */
static void plan_for_session(struct door_plan *out, const char *command, const char *text)
{
	door_plan_add(out, DOOR_ANY_ANSWER,
	              xasprintf("%s %.*s", command, (int)strspn(text, "0123456789abcdefx"), text));
}

/* A line is "0x55d0: proto=tcpv4 src=192.0.2.7:40000 fe=http be=NAME srv=NAME ts=00 epoch=0 age=3s ...". */
bool door_plan_forbidden(const struct door_want *want, const struct door_have *h, const char *answer, size_t n,
                         struct door_plan *out, struct door_plan *details)
{
	struct rd rest = rd_of(answer, n);
	struct rd line;
	bool ask_again = false;

	while (door_next_line(&rest, &line)) {
		struct door_words w;
		door_words_parse(line, &w);
		bool passed_on = starts_with(field(&w, "be="), PASSING_BACKEND);
		if (!passed_on && !is_forbidden(want, h, &w))
			continue;

		/* A session is named by its place in memory, which another one may get as soon as a short request ends. */
		if (streq(field(&w, "age="), "0s"))
			ask_again = true;
		else if (passed_on)
			plan_for_session(details, DOOR_ASK_SESSIONS, w.v[0]);
		else
			plan_for_session(out, "shutdown session", w.v[0]);
	}
	return ask_again;
}

/* Reads "ADDRESS:PORT" behind the first key in the text. text may be NULL. */
static bool read_end(const char *text, const char *key, struct ip_addr *ip, unsigned long *port)
{
	const char *at = text ? strstr(text, key) : NULL;
	if (!at)
		return false;

	at += strlen(key);
	CLEAN_FREE char *end = xstrndup(at, strcspn(at, " \n"));
	char *colon = strrchr(end, ':');
	if (!colon)
		return false;

	*colon = '\0';
	*port = strtoul(colon + 1, NULL, 10);
	return !ip_addr_parse(end, ip, NULL);
}

/*
 * The answer has "0x55d0: [DATE] id=7 proto=tcpv4 source=10.0.1.5:40000", and then lines such as
 * "frontend=internal (id=4 mode=http), listener=? (id=1) addr=10.0.1.2:8000" and "backend=internal.http (id=5 mode=http)".
 */
void door_plan_passed_on(const struct door_want *want, const char *answer, size_t n, struct door_plan *out)
{
	CLEAN_FREE char *text = xstrndup(answer, n);
	struct ip_addr caller, vip;
	unsigned long caller_port, port;
	if (!strstr(text, " backend=" PASSING_BACKEND) || !read_end(text, " source=", &caller, &caller_port))
		return;
	if (ip_addr_is_loopback(&caller) || !read_end(strstr(text, " frontend="), " addr=", &vip, &port))
		return;

	CLEAN_FREE char *backend = door_routes_internal_backend(want, &vip, port);
	if (backend && !door_routes_accept(want, backend, &caller))
		plan_for_session(out, "shutdown session", text);
}
