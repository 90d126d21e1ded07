/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/exposure/compare.h"

#include "base/net/ip_addr.h"
#include "base/spec/routes/options.h"
#include "control/model/labels/hosts.h"
#include "control/model/objects/service.h"

#define SHOWN_MAX 6 /* elements of a list in a message */
#define EVERYBODY "::/0"

static void put_list(struct buf *out, const struct str_list *l)
{
	strs_put(out, &(struct str_list){ l->v, l->n < SHOWN_MAX ? l->n : SHOWN_MAX }, ", ");
	if (l->n > SHOWN_MAX)
		buf_printf(out, " and %zu more", l->n - SHOWN_MAX);
}

/* ---- guards ---- */

static bool parse_range(const char *text, struct ip_addr *net, unsigned *bits)
{
	if (ip_addr_parse(text, net, bits))
		return false;
	*bits += strchr(text, ':') ? 0 : 96;
	return true;
}

static bool range_has(const char *wide, const char *narrow)
{
	struct ip_addr a, b;
	unsigned a_bits, b_bits;
	return parse_range(wide, &a, &a_bits) && parse_range(narrow, &b, &b_bits) && a_bits <= b_bits &&
	       ip_addr_same_prefix(&a, &b, a_bits);
}

/* A host may have any address, so no narrower range has it. A pattern is compared like a name. */
static bool has_host(const char *wide, const char *host)
{
	if (!starts_with(wide, MD_HOST_PREFIX))
		return range_has(wide, EVERYBODY);
	return md_host_matches(wide + strlen(MD_HOST_PREFIX), host);
}

static bool includes(const struct guard *g, const struct admitted *wide, const struct admitted *one)
{
	if (wide->port && wide->port != one->port)
		return false;
	if (streq(wide->who, one->who) || streq(wide->who, one->stack))
		return true;
	if (streq(g->name, MD_LABEL_ALLOW_TO) && starts_with(one->who, MD_HOST_PREFIX))
		return has_host(wide->who, one->who + strlen(MD_HOST_PREFIX));
	return !g->hidden && range_has(wide->who, one->who);
}

static bool admits(const struct guard *g, const struct admitted *one)
{
	LIST_EACH(&g->admits, const struct admitted, a)
		if (includes(g, a, one))
			return true;
	return false;
}

static void list_newcomers(const struct guard *was, const struct guard *is, struct str_list *out)
{
	for (size_t i = 0; i < is->admits.n; i++) {
		const struct admitted *a = &is->admits.v[i], *same = i < was->admits.n ? &was->admits.v[i] : NULL;
		if ((same && streq(same->who, a->who) && same->port == a->port) || admits(was, a))
			continue; /* the first test spares the search in a long list that has not changed */
		strs_addf(out, "%s%s%.0u", streq(a->who, EVERYBODY) ? "outside" : a->who, a->port ? ":" : "", a->port);
	}
}

/* is: NULL if the guard is gone. Returns NULL if it keeps out all whom it did. */
static char *loss_of(const struct guard *was, const struct guard *is)
{
	CLEAN_STRS struct str_list newcomers = { 0 };
	CLEAN_BUF struct buf list = { 0 };
	if (!is)
		return was->by_address && admits(was, &(struct admitted){ (char[]){ EVERYBODY } })
		               ? NULL
		               : xasprintf("%s no longer applies to", was->name);
	list_newcomers(was, is, &newcomers);
	if (!newcomers.n)
		return NULL;
	if (is->hidden)
		buf_printf(&list, "%zu new %s%s", newcomers.n, is->hidden, newcomers.n > 1 ? "s" : "");
	else
		put_list(&list, &newcomers);
	return xasprintf("%s now allows %s for", is->name, buf_str(&list));
}

static void list_losses(const struct way *was, const struct way *is, struct str_list *out)
{
	LIST_EACH(&was->guards, const struct guard, g) {
		const struct guard *now = NULL;
		LIST_EACH(&is->guards, const struct guard, other)
			now = streq(other->name, g->name) ? other : now;
		CLEAN_FREE char *loss = loss_of(g, now);
		if (loss)
			strs_add(out, loss);
	}
}

static bool is_wider(const struct way *was, const struct way *is)
{
	CLEAN_STRS struct str_list losses = { 0 };
	list_losses(was, is, &losses);
	return losses.n;
}

static bool admits_nobody(const struct way *w)
{
	LIST_EACH(&w->guards, const struct guard, g)
		if (!g->admits.n)
			return true;
	return false;
}

/* ---- results ---- */

/* A place with rules says nothing new beside the same one without. */
static struct opening *note(struct openings *out, const struct way *w, const char *reason, const char *place)
{
	struct opening *o = NULL;
	VEC_EACH(out, struct opening, other)
		o = other->service == w->service && streq(other->reason, reason) ? other : o;
	if (!o) {
		vec_push(out, ((struct opening){ w->service, xstrdup(reason) }));
		o = &out->data[out->len - 1];
	}
	CLEAN_FREE char *bare = xstrndup(place, strcspn(place, " "));
	if (!strs_has(&o->places, bare))
		strs_add_once(&o->places, place);
	return o;
}

static void note_losses(struct openings *out, const struct way *was, const struct way *is, const char *place)
{
	CLEAN_STRS struct str_list losses = { 0 };
	list_losses(was, is, &losses);
	for (size_t i = 0; i < losses.n; i++) {
		struct opening *o = note(out, is, losses.v[i], place);
		if (is->path || starts_with(is->key, WAY_PORT))
			o->loses_guard = true;
	}
}

static void note_new(struct openings *out, const struct way *w, const char *place)
{
	CLEAN_BUF struct buf reason = { 0 };
	LIST_EACH(&w->guards, const struct guard, g)
		buf_printf(&reason, "%s%s", reason.len ? " and " : "those who pass ", g->name);
	buf_puts(&reason, reason.len ? " can now reach it through" : "it can now be reached through");
	note(out, w, buf_str(&reason), place);
}

char *opening_text(const struct opening *o)
{
	struct buf text = { 0 };
	buf_printf(&text, "%s ", o->reason);
	put_list(&text, &o->places);
	return buf_take_str(&text);
}

void openings_fini(struct openings *all)
{
	VEC_EACH(all, struct opening, o) {
		free(o->reason);
		strs_clear(&o->places);
	}
	vec_fini(all);
}

/* ---- ports and networks ---- */

static bool same_service(const struct way *a, const struct way *b)
{
	return streq(a->service->meta.id, b->service->meta.id);
}

static bool has_service(const struct exposure *e, const struct way *w)
{
	LIST_EACH(&e->ways, const struct way, other)
		if (same_service(other, w))
			return true;
	return false;
}

static void compare_plain(const struct exposure *before, const struct way *is, struct openings *out)
{
	const struct way *was = NULL;
	LIST_EACH(&before->ways, const struct way, w) {
		if (!same_service(w, is) || !streq(w->key, is->key))
			continue;
		if (!is_wider(w, is))
			return;
		was = w;
	}
	if (was)
		note_losses(out, was, is, is->place);
	else if (has_service(before, is))
		note_new(out, is, is->place);
}

/* ---- routes ---- */

/* It stands for the requests with this path that match these rules and no others. */
struct request {
	const char *path;
	struct str_list rules;
};

/* The requests that match both routes. False: there are none. The caller clears the rules. */
static bool request_for(const struct way *a, const struct way *b, struct request *out)
{
	*out = (struct request){ door_path_is_under(a->path, b->path) ? a->path : b->path };
	if (!door_path_is_under(out->path, a->path) || door_rules_exclude(&a->rules, &b->rules))
		return false;
	strs_add_all(&out->rules, &a->rules);
	for (size_t i = 0; i < b->rules.n; i++)
		strs_add_once(&out->rules, b->rules.v[i]);
	return true;
}

static bool matches(const struct way *w, const struct request *q)
{
	bool all = w->path && door_path_is_under(q->path, w->path);
	for (size_t i = 0; all && i < w->rules.n; i++)
		all = strs_has(&q->rules, w->rules.v[i]);
	return all;
}

/* A route has a way for each service of its split. Of these, the one to the service of like is taken. */
static const struct way *first_match(const struct exposure *e, const char *host, const struct request *q,
                                     const struct way *like)
{
	const struct way *best = NULL;
	LIST_EACH(&e->ways, const struct way, w) {
		if (!matches(w, q))
			continue;
		int order = best ? strcmp(w->rank, best->rank) : -1;
		if ((order < 0 || (!order && same_service(w, like))) && strs_has(&w->hosts, host))
			best = w;
	}
	return best;
}

/* The route that gets the request, or NULL. */
static const struct way *taker(const struct exposure *e, const char *host, const struct request *q,
                               const struct way *like)
{
	const struct way *exact = first_match(e, host, q, like);
	CLEAN_FREE char *wildcard = exact ? NULL : xasprintf("*%s", host + strcspn(host, "."));
	return exact ?: first_match(e, wildcard, q, like);
}

static bool same_target(const struct way *a, const struct way *b)
{
	return same_service(a, b) && a->port == b->port;
}

/* Did another name lead these clients to the same port and path already? */
static bool had_other_name(const struct exposure *before, const struct way *is, const struct request *q)
{
	LIST_EACH(&before->ways, const struct way, w) {
		if (!matches(w, q) || !same_target(w, is) || is_wider(w, is))
			continue;
		for (size_t i = 0; i < w->hosts.n; i++)
			if (taker(before, w->hosts.v[i], q, is) == w)
				return true;
	}
	return false;
}

static char *place_of(const char *host, const struct request *q)
{
	struct buf text = { 0 };
	buf_printf(&text, "%s%s%s", host, q->path[1] ? q->path : "", q->rules.n ? " if " : "");
	strs_put(&text, &q->rules, " ");
	return buf_take_str(&text);
}

/* Returns whether the request is new to the service. */
static bool compare_request(const struct exposure *before, const struct way *is, const char *host,
                            const struct request *q, struct openings *out)
{
	const struct way *was = taker(before, host, q, is);
	struct request both;
	if (was && is_wider(was, is) && request_for(is, was, &both)) {
		CLEAN_FREE char *place = place_of(host, &both);
		note_losses(out, was, is, place);
		strs_clear(&both.rules);
		return false;
	}
	if ((was && same_target(was, is)) || !has_service(before, is) || had_other_name(before, is, q))
		return false;
	CLEAN_FREE char *place = place_of(host, q);
	note_new(out, is, place);
	return true;
}

static bool shares_host(const struct way *a, const struct way *b)
{
	for (size_t i = 0; i < a->hosts.n; i++)
		for (size_t k = 0; k < b->hosts.n; k++)
			if (door_host_matches(a->hosts.v[i], b->hosts.v[k]) ||
			    door_host_matches(b->hosts.v[k], a->hosts.v[i]))
				return true;
	return false;
}

/* Tries the requests that both routes match. Returns whether they are new to the service under all names. */
static bool compare_overlap(const struct exposure *before, const struct exposure *after, const struct way *is,
                            const struct way *other, struct openings *out)
{
	struct request q;
	bool all_new = true;
	if (!other->path || !request_for(is, other, &q))
		return false;
	for (size_t i = 0; i < is->hosts.n; i++)
		all_new &= taker(after, is->hosts.v[i], &q, is) == is &&
		           compare_request(before, is, is->hosts.v[i], &q, out);
	strs_clear(&q.rules);
	return all_new;
}

/* A part of its requests may have gone to an earlier route with other guards or another target. */
static void compare_route(const struct exposure *before, const struct exposure *after, const struct way *is,
                          struct openings *out)
{
	if (compare_overlap(before, after, is, is, out))
		return;
	LIST_EACH(&before->ways, const struct way, w)
		if (w->path && (same_service(w, is) || shares_host(w, is)) && (is_wider(w, is) || !same_target(w, is)))
			compare_overlap(before, after, is, w, out);
}

/* Does each route take the same requests as before, and let in no more clients? Then no request needs to be tried. */
static bool routes_stay(const struct exposure *before, const struct exposure *after)
{
	bool same = before->ways.n == after->ways.n;
	for (size_t i = 0; same && i < before->ways.n; i++) {
		const struct way *a = &before->ways.v[i], *b = &after->ways.v[i];
		same = streq(a->rank, b->rank) && streq(a->path, b->path) && same_target(a, b) &&
		       strs_same_set(&a->hosts, &b->hosts) && strs_same_set(&a->rules, &b->rules) && !is_wider(a, b);
	}
	return same;
}

/* Did the route of is change paths in the same way before, or had that of guarded no more guards then? */
static bool is_nothing_new(const struct exposure *before, const struct way *is, const struct way *guarded)
{
	bool rewritten = false, existed = false;
	LIST_EACH(&before->ways, const struct way, w) {
		if (!w->path || !same_target(w, is))
			continue;
		rewritten |= streq(w->path, is->path) && streq(w->rewrites, is->rewrites);
		existed |= streq(w->path, guarded->path) && is_wider(w, is);
	}
	return rewritten || !existed;
}

/* The proxy refuses a changed path that another route protects, unless that route protects all paths. */
static void compare_rewrites(const struct exposure *before, const struct exposure *after, const struct way *is,
                             struct openings *out)
{
	LIST_EACH(&after->ways, const struct way, w) {
		if (!streq(w->path, "/") || !w->hosts.n || !same_target(w, is) || !is_wider(w, is) ||
		    is_nothing_new(before, is, w))
			continue;
		CLEAN_FREE char *reason = xasprintf(
					"the paths that it changes below %s may get past the protections of", is->path),
				*place = place_of(w->hosts.v[0], &(struct request){ w->path });
		note(out, is, reason, place);
	}
}

void exposure_compare(const struct exposure *before, const struct exposure *after, struct openings *out)
{
	bool settled = routes_stay(before, after);
	for (int with_rules = 0; with_rules <= 1; with_rules++)
		LIST_EACH(&after->ways, const struct way, w) {
			if ((w->rules.n > 0) != with_rules || admits_nobody(w))
				continue;
			if (!w->path)
				compare_plain(before, w, out);
			else if (!settled)
				compare_route(before, after, w, out);
			if (w->rewrites)
				compare_rewrites(before, after, w, out);
		}
}
