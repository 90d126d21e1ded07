/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/ready.h"

#include <netinet/in.h>

#include "dataplane/sockets/port_proxy.h"

static bool is_chosen(uint32_t port)
{
	return port >= READY_CHOSEN_PORTS;
}

static uint32_t rank(const struct dp_listener *l)
{
	return (uint32_t)l->port << 16 | l->protocol;
}

/* A full list loses its highest port. */
static void insert(struct dp_listeners *l, int protocol, uint16_t port)
{
	struct dp_listener new = { (uint16_t)protocol, port };
	size_t at = 0;
	while (at < l->n && rank(&l->v[at]) < rank(&new))
		at++;
	if (at == DP_LISTENERS_MAX || (at < l->n && rank(&l->v[at]) == rank(&new)))
		return;

	if (l->n == DP_LISTENERS_MAX)
		l->n--;
	memmove(&l->v[at + 1], &l->v[at], (l->n++ - at) * sizeof(new));
	l->v[at] = new;
}

void listeners_add(struct dp_listeners *l, int protocol, uint16_t port)
{
	if (is_chosen(port) && (protocol != IPPROTO_TCP || (l->n && l->v[0].port < port)))
		return;

	if (l->n && is_chosen(l->v[0].port))
		l->n = 0;
	insert(l, protocol, port);
}

static bool has_port(const struct dp_port *v, size_t n, bool awaited, int protocol, uint32_t target)
{
	for (size_t i = 0; i < n; i++)
		if (v[i].awaited == awaited && v[i].protocol == protocol && v[i].target == target)
			return true;
	return false;
}

struct dp_listeners listeners_of_member(const struct sd_socks *socks, const struct dp_port *watched, size_t n)
{
	struct dp_listeners l = { 0 };
	VEC_EACH(socks, const struct sd_sock, s)
		if (!is_chosen(s->port) || has_port(watched, n, true, s->protocol, s->port))
			insert(&l, s->protocol, s->port);

	/* Ports that the kernel has chosen must not push an awaited one out. */
	VEC_EACH(socks, const struct sd_sock, s)
		if (s->protocol == IPPROTO_TCP && l.n < DP_LISTENERS_MAX)
			insert(&l, s->protocol, s->port);
	return l;
}

/*
 * An awaited high port is another one in each task, unless it has a published number. The stored status of a task that
 * began before 0.5.0 may have the port of mesh-proxy as the program's.
 */
static bool is_heard(const struct dp_listeners *l, const struct dp_port *p)
{
	for (size_t i = 0; i < l->n; i++)
		if (!p->target || (is_chosen(p->target) && !p->published) || p->target == PORT_PROXY_PORT ||
		    (l->v[i].protocol == p->protocol && l->v[i].port == p->target))
			return true;
	return false;
}

bool ready_awaits(const struct dp_listeners *listens, const struct dp_port *watched, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (watched[i].awaited && !is_heard(listens, &watched[i]))
			return true;
	return false;
}

/* Does it listen on a port that earlier tasks did not? Then one of theirs may have been given up. */
static bool has_new_port(const struct ready_in *in)
{
	for (size_t i = 0; i < in->listens->n; i++) {
		const struct dp_listener *l = &in->listens->v[i];
		if (!is_chosen(l->port) && !has_port(in->watched, in->n_watched, true, l->protocol, l->port))
			return true;
	}
	return false;
}

/*
 * It would get its share of the clients of every port, so a port that is silent here must be silent on the other tasks,
 * too. If this node knows none of its service's networks, it cannot tell.
 */
static bool published_serve(const struct ready_in *in, bool none_heard, bool has_awaited)
{
	bool soon = !has_awaited && in->heard_ns < READY_PUBLISHED_NS;
	if (none_heard && (!in->called_within || !in->listens->n || soon))
		return false;
	if (in->n_silent && !others_known(in->desired, in->task))
		return in->heard_ns >= READY_OTHERS_NS;
	for (size_t i = 0; i < in->n_silent; i++) {
		const struct dp_port *p = &in->silent[i];
		if (others_serve(in->desired, in->down, in->task, p) ||
		    (none_heard && has_port(in->watched, in->n_watched, true, p->protocol, p->target)))
			return false;
	}
	return true;
}

bool ready_serves(const struct ready_in *in)
{
	size_t published = 0, awaited = 0, missing = 0;
	for (size_t i = 0; i < in->n_watched; i++) {
		const struct dp_port *p = &in->watched[i];
		published += !p->awaited;
		awaited += p->awaited && p->target;
		missing += p->awaited && !is_heard(in->listens, p) &&
		           !has_port(in->watched, in->n_watched, false, p->protocol, p->target);
	}
	if (published && !published_serve(in, in->n_silent == published, awaited))
		return false;
	if (!missing || (published && !in->called_within))
		return true;
	if (!in->listens->n && !published)
		return false;
	return in->heard_ns >= READY_OTHERS_NS &&
	       (has_new_port(in) || !others_serve(in->desired, in->down, in->task, NULL));
}
