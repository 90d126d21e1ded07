/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/choose.h"

#include "cli/traefik/proxy.h"

bool traefik_is_printed(const struct traefik_route *r)
{
	return r->action->router->own && !r->fault && !r->twin && !r->action->to_https;
}

static bool overlap(const struct traefik_route *x, const struct traefik_route *y)
{
	return x != y && traefik_hosts_overlap(x->host, y->host) && traefik_paths_overlap(x->match, y->match);
}

static bool compete(const struct traefik_route *x, const struct traefik_route *y)
{
	return x->action->tls == y->action->tls && overlap(x, y);
}

static bool same_rule(const struct traefik_route *x, const struct traefik_route *y)
{
	return x != y && streq(x->host, y->host) && !x->match->fault && !y->match->fault &&
	       cv_equal(x->match->labels, y->match->labels);
}

/* hsts does nothing on port 80. */
static bool has_labels_of(const struct traefik_action *p, const struct traefik_action *q)
{
	CV_EACH(q->labels, it) {
		const struct cv *mine = cv_get(p->labels, it->key);
		if ((!mine || !cv_equal(mine, it->v)) && (!streq(it->key, "hsts") || (p->tls && q->tls)))
			return false;
	}
	return true;
}

static bool same_action(const struct traefik_route *x, const struct traefik_route *y)
{
	const struct traefik_action *p = x->action, *q = y->action;
	return !p->fault && !q->fault && p->to_https == q->to_https && p->target->service == q->target->service &&
	       streq(x->match->clients, y->match->clients) && has_labels_of(p, q) && has_labels_of(q, p);
}

/* ClientIP() becomes sources, which refuses other clients instead of leaving them to the next route. */
static void check_clients(struct traefik_routes *routes, struct traefik_route *r)
{
	VEC_EACH(routes, struct traefik_route, other)
		if (traefik_is_printed(r) && compete(r, other) && !other->action->to_https &&
		    other->priority <= r->priority && !streq(r->match->clients, other->match->clients))
			r->fault = "the front door does not choose among routes by ClientIP()";
}

static void drop_repeated(const struct traefik_setup *s, struct traefik_routes *routes, struct traefik_route *r)
{
	VEC_EACH(routes, struct traefik_route, other) {
		if (!traefik_is_printed(r) || !traefik_is_printed(other) || other->action->tls != r->action->tls ||
		    other->priority < r->priority || !same_rule(r, other))
			continue;
		r->fault = same_action(r, other)
		                   ? NULL
		                   : arena_printf(s->a, "router %s has the same rule", other->action->router->name);
		r->twin = r->fault ? NULL : other;
	}
}

static bool is_redirected(const struct traefik_routes *routes, const struct traefik_route *plain)
{
	VEC_EACH(routes, struct traefik_route, other)
		if (other->action->to_https && other->priority >= plain->priority && compete(plain, other))
			return true;
	return plain->action->to_https;
}

/* Port 80 serves only what it would serve in the same way as port 443. Otherwise it redirects. */
static void join_ports(const struct traefik_setup *s, struct traefik_routes *routes, struct traefik_route *plain)
{
	bool redirected = is_redirected(routes, plain);
	VEC_EACH(routes, struct traefik_route, secure)
		if (secure->action->tls && secure->action->router->own && !secure->twin && same_rule(plain, secure) &&
		    (!plain->twin || plain->twin->fault))
			plain->twin = secure;
	if (!plain->twin && redirected && traefik_is_printed(plain))
		plain->fault = "it has no TLS, and another router redirects its requests to HTTPS";
	if (!plain->twin || plain->twin->fault || redirected)
		return;
	if (!plain->fault && same_action(plain, plain->twin) && plain->priority == plain->twin->priority)
		plain->twin->also_plain = true;
	else
		traefik_tell(s->notes, plain->action->router,
		             "port 80 redirects to HTTPS instead, since a route is the same on both ports");
}

static const struct traefik_route *printed_for(const struct traefik_route *r)
{
	while (r->twin)
		r = r->twin;
	return r;
}

/* Does the front door give x what both match? It asks for the name before the priority. Traefik leaves a tie open. */
static bool goes_before(const struct traefik_route *x, const struct traefik_route *y)
{
	if (x->fault || x->action->to_https || same_rule(x, y))
		return false;
	return streq(x->host, y->host) ? x->priority > y->priority : *x->host != '*';
}

/* Could r get requests that Traefik gave to other? */
static bool takes_from(const struct traefik_route *r, const struct traefik_route *other)
{
	bool same_port = other->action->tls == r->action->tls || (r->also_plain && !other->action->tls);
	return same_port && other->priority >= r->priority && !other->action->to_https && overlap(r, other) &&
	       !same_action(r, other) && (printed_for(other) == r || !goes_before(printed_for(other), r));
}

/* Returns whether r is now left out. */
static bool protect_others(const struct traefik_setup *s, const struct traefik_routes *routes, struct traefik_route *r)
{
	VEC_EACH(routes, struct traefik_route, other) {
		if (!other->action->guards || !takes_from(r, other))
			continue;
		r->fault = arena_printf(s->a, "it would get requests for %s that router %s protects%s", r->host,
		                        other->action->router->name,
		                        other->priority == r->priority ? ": give one of them a higher priority" : "");
		return true;
	}
	return false;
}

/* The front door chooses a route before it looks at the port. So r would answer 404 or 308 in place of the other. */
static bool hides_other_port(const struct traefik_route *r, const struct traefik_route *other)
{
	if (!r->action->tls)
		return other->action->tls;

	const struct traefik_route *printed = printed_for(other);
	bool serves_plain = !printed->fault && (printed->also_plain || !printed->action->tls);
	return !r->also_plain && !other->action->tls && serves_plain && !goes_before(printed, r);
}

/* A protected path is not left to a route without TLS, although Traefik did that. */
static void leave_other_port(const struct traefik_setup *s, struct traefik_route *r, const struct traefik_item *router)
{
	if (!r->action->tls || !r->action->guards)
		r->only_its_port = true;
	else
		traefik_tell(s->notes, r->action->router,
		             arena_printf(s->a,
		                          "port 80 redirects its requests to HTTPS, and router %s no longer gets them",
		                          router->name));
}

static void tell_neighbours(const struct traefik_setup *s, const struct traefik_routes *routes, struct traefik_route *r)
{
	r->ranked = r->match->labels->n || cv_get(r->action->router->keys, "priority");
	VEC_EACH(routes, struct traefik_route, other) {
		const struct traefik_item *router = other->action->router;
		if (!overlap(r, other) || other->action->to_https || printed_for(other) == r)
			continue;
		r->ranked |= other->priority <= r->priority;
		if (hides_other_port(r, other))
			leave_other_port(s, r, router);
		if (takes_from(r, other))
			traefik_tell(s->notes, r->action->router,
			             arena_printf(s->a, "it may get requests of router %s", router->name));
		else if (!router->own && other->action->guards && other->priority > r->priority)
			traefik_tell(s->notes, r->action->router,
			             arena_printf(s->a,
			                          "first convert and deploy the stack of service %s, whose router %s "
			                          "protects a part of %s",
			                          router->owner ? router->owner : "?", router->name, r->host));
	}
	r->ranked &= !cv_get(r->action->labels, "tls");
	CV_EACH(r->action->notes, it)
		traefik_tell(s->notes, r->action->router, it->v->s);
	if (*r->host == '*')
		traefik_tell(s->notes, r->action->router,
		             arena_printf(s->a,
		                          "%s matches one part of a name, and a public one needs a certificate by DNS",
		                          r->host));
}

/* The front door redirects the names that it serves. A router without middlewares was meant to serve. */
static bool redirects_in_vain(const struct traefik_routes *routes, const struct traefik_route *r)
{
	const struct traefik_item *router = r->action->router;
	bool meant = cv_get(router->keys, "middlewares");
	VEC_EACH(routes, struct traefik_route, other)
		if (other->action->tls && (other->action->router == router || (meant && overlap(r, other))))
			return false;
	return !r->twin && (*r->host || !meant) && !traefik_is_proxy(router->service);
}

static void tell_result(const struct traefik_setup *s, const struct traefik_routes *routes, struct traefik_route *r)
{
	if (traefik_is_printed(r))
		tell_neighbours(s, routes, r);
	else if (r->action->to_https && redirects_in_vain(routes, r))
		traefik_tell(s->lost, r->action->router, "it only redirects to HTTPS, where no router has its rule");
	else if (!r->action->to_https && !r->twin && r->fault)
		traefik_tell(s->lost, r->action->router, r->fault);
}

void traefik_choose(const struct traefik_setup *s, struct traefik_routes *routes)
{
	VEC_EACH(routes, struct traefik_route, r)
		if (r->match->clients)
			check_clients(routes, r);
	VEC_EACH(routes, struct traefik_route, r)
		if (traefik_is_printed(r))
			drop_repeated(s, routes, r);
	VEC_EACH(routes, struct traefik_route, r)
		if (!r->action->tls && r->action->router->own && !r->twin)
			join_ports(s, routes, r);
	for (bool again = true; again;) { /* a route that is left out may have protected others */
		again = false;
		VEC_EACH(routes, struct traefik_route, r)
			again |= traefik_is_printed(r) && protect_others(s, routes, r);
	}
	VEC_EACH(routes, struct traefik_route, r)
		tell_result(s, routes, r);
}
