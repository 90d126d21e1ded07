/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/handshakes.h"

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/options.h"

#define NOBODY "none"                 /* This replaces the mark of an authority when no client may enter. */
#define CLIENT_HEADER "x-mesh-client" /* It carries sess.client: the mark of the authority, "|" and the subject. */
#define LOOKUP "map_beg(" DOOR_ROUTES_FILE ")"
#define SESSION "\ttcp-request session "
#define REQUEST "\thttp-request "
#define ANSWER(status, text) REQUEST "return status " #status " content-type text/plain string \"" text "\\n\""
#define MISDIRECTED ANSWER(421, "This name needs a connection of its own.")

struct handshake {
	char authority[DOOR_MARK_MAX]; /* This is a mark or NOBODY, or is empty if no route asks for a certificate. */
	bool http1;
};

static bool is_http1(const struct door_route *r)
{
	return streq(smap_get(&r->options, DOOR_HTTP2), "false");
}

static bool verifies(const struct handshake *h)
{
	return h && h->authority[0] && !streq(h->authority, NOBODY);
}

static void refuse_all(struct door_want *w, const char *host, struct handshake *h)
{
	strcpy(h->authority, NOBODY);
	if (w->problem)
		return;

	w->problem = xasprintf(
		"the routes of %s, or of its wildcard, name different authorities in " MD_LABEL_HTTP DOOR_AUTH_CLIENT
		", so they let nobody in: give them the same",
		host);
}

static void add_route(struct door_want *w, const struct door_route *r)
{
	char mark[DOOR_MARK_MAX] = "";
	if (smap_get(&r->options, DOOR_AUTH_CLIENT) && r->authority) {
		door_mark(r->authority, strlen(r->authority), mark);
		door_options_add_roots(&w->roots, r->authority);
		w->asks_clients = true;
	}

	bool http1 = is_http1(r);
	if (!*mark && !http1)
		return;

	for (size_t i = 0; i < r->hosts.n; i++) {
		if (!door_host_is_valid(r->hosts.v[i]))
			continue;

		struct handshake *h = MAP_ENSURE(&w->handshakes, r->hosts.v[i], struct handshake);
		if (http1)
			h->http1 = true;
		if (!h->authority[0])
			strcpy(h->authority, mark);
		else if (*mark && !streq(h->authority, mark))
			refuse_all(w, r->hosts.v[i], h);
	}
}

void door_handshakes_plan(struct door_want *w, const struct door_state *s, struct map *entries)
{
	MAP_FOREACH(&s->routes, e) {
		const struct door_route *service = e->value;
		DOOR_ROUTE_EACH(service, r)
			add_route(w, r);
	}

	MAP_FOREACH(&w->handshakes, e) {
		struct handshake *h = e->value;
		if (!h->authority[0])
			continue;

		CLEAN_FREE char *wildcard = xasprintf("*%s", e->key + strcspn(e->key, "."));
		const struct handshake *parent = map_get(&w->handshakes, wildcard);
		if (verifies(parent) && !streq(parent->authority, h->authority))
			refuse_all(w, e->key, h);

		CLEAN_FREE char *key = xasprintf("=authority/%s/", e->key);
		free(map_put(entries, key, xstrdup(h->authority)));
	}
}

void door_handshakes_mark(const struct door_want *w, char out[DOOR_MARK_MAX])
{
	struct str_list lines = { 0 };
	struct door_text all = { 0 };
	MAP_FOREACH(&w->handshakes, e) {
		const struct handshake *h = e->value;
		strs_addf(&lines, "%s %s %d", e->key, h->authority, h->http1);
	}

	door_text_of_lines(&all, &lines);
	strcpy(out, all.mark);
	buf_fini(&all.text);
}

/* "optional" lets the routes decide, of which some may be open. A wrong certificate still ends the handshake. */
void door_handshakes_options(const struct door_want *w, const struct str_list *hosts, struct buf *out)
{
	const struct handshake *first = map_get(&w->handshakes, hosts->v[0]);
	bool verify = verifies(first);
	bool http1 = false;
	for (size_t i = 0; i < hosts->n; i++) {
		const struct handshake *h = map_get(&w->handshakes, hosts->v[i]);
		if (verify && (!h || !streq(h->authority, first->authority)))
			verify = false;
		if (h && h->http1)
			http1 = true;
	}

	if (verify)
		buf_printf(out, "[verify optional ca-file " DOOR_ROOTS_FILE "%s] ", first->authority,
		           http1 ? " alpn http/1.1" : "");
	else if (http1)
		buf_puts(out, "[alpn http/1.1] ");
}

/* A resumed session says "verified" even if that was for another name. The configuration resumes none, and this checks it. */
void door_handshakes_session(const struct door_want *w, enum door_frontend frontend, struct buf *out)
{
	if (!w->asks_clients || frontend != DOOR_FRONTEND_HTTPS)
		return;

	buf_puts(out, SESSION "set-var(sess.sni) ssl_fc_sni,lower\n");
	buf_puts(out, SESSION "set-var(sess.parent) var(sess.sni),field(2,.,0)\n");
	buf_puts(out, SESSION "set-var(sess.authority) str(=authority/*.),concat(,sess.parent,/)," LOOKUP "\n");
	buf_puts(out, SESSION "set-var(sess.authority) str(=authority/),concat(,sess.sni,/)," LOOKUP "\n");
	buf_puts(out, SESSION "set-var-fmt(sess.client) '%[var(sess.authority)]|%[ssl_c_s_dn(,0,rfc2253)]' "
	                      "if { ssl_c_used } { ssl_c_verify 0 } !{ ssl_fc_is_resumed }\n");
}

/* Only a process that removes the header from its clients' requests sends the name in its PROXY header. */
void door_handshakes_request(const struct door_want *w, enum door_frontend frontend, struct buf *out)
{
	if (!w->asks_clients)
		return;

	if (frontend == DOOR_FRONTEND_HTTP)
		buf_puts(out, REQUEST "set-var(sess.client) req.fhdr(" CLIENT_HEADER ") "
		                      "if { so_name next } { fc_pp_authority,lower,set-var(sess.sni) -m len gt 0 }\n");
	buf_puts(out, REQUEST "del-header " CLIENT_HEADER "\n");
}

const char *door_handshakes_pass_on(const struct door_want *w, struct buf *out)
{
	if (!w->asks_clients)
		return "";

	buf_puts(out, REQUEST "add-header " CLIENT_HEADER " %[var(sess.client)] if { var(sess.client) -m found }\n");
	return " proxy-v2-options authority";
}

/* A browser sends a name on the connection of another one that the certificate covers. After 421 it connects anew. */
void door_handshakes_http2(const struct door_route *r, struct buf *out)
{
	if (is_http1(r))
		buf_puts(out, MISDIRECTED
		         " if { fc_http_major 2 } { ssl_fc } !{ ssl_fc_sni,lower,strcmp(txn.host) eq 0 }\n");
}

void door_handshakes_client(const struct door_route *r, struct buf *out)
{
	const char *header = smap_get(&r->options, "auth.client.header");
	char mark[DOOR_MARK_MAX];
	if (!smap_get(&r->options, DOOR_AUTH_CLIENT))
		return;
	if (!r->authority) {
		buf_puts(out, DOOR_CLOSED_RULES);
		return;
	}

	door_mark(r->authority, strlen(r->authority), mark);
	buf_puts(out, "\tacl own_name var(sess.sni),strcmp(txn.host) eq 0\n");
	buf_puts(out, MISDIRECTED " if { var(sess.sni) -m found } !own_name\n");
	buf_printf(out, "%s unless own_name { var(sess.client) -m beg %s| }\n",
	           ANSWER(403, "This service needs a client certificate."), mark);

	buf_printf(out, REQUEST "set-header %s %%[var(sess.client),bytes(%zu)]\n",
	           header ? header : DOOR_SUBJECT_HEADER, strlen(mark) + 1);
}
