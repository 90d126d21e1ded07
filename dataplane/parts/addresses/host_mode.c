/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/host_mode.h"

#include <netinet/in.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/node/node.h"
#include "dataplane/parts/addresses/holder.h"

#define ANY_PORT 0

static int by_value(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

static bool publishes(const struct dp_task *t, uint16_t target)
{
	for (size_t i = 0; i < t->host_ports.n; i++)
		if (t->host_ports.v[i].protocol == IPPROTO_TCP &&
		    (target == ANY_PORT || t->host_ports.v[i].target == target))
			return true;
	return false;
}

static bool any_publishes(const struct node *node)
{
	MAP_FOREACH(&node->tasks, e)
		if (publishes(e->value, ANY_PORT))
			return true;
	return false;
}

/* Has a look seen the connections of clients that missed the announcement? */
static bool is_complete(const struct host_mode *m)
{
	return m->looked_at - m->moved_at >= HOLDER_KEEP_MIN_NS;
}

static bool is_from_before(const struct host_mode *m, uint64_t cookie)
{
	return !is_complete(m) ||
	       (m->open.len && bsearch(&cookie, m->open.data, m->open.len, sizeof(cookie), by_value));
}

static int add_open(const struct host_mode *m, const struct dp_task *t, struct socket_cookies *out)
{
	struct sd_socks socks = { 0 };
	int rc = sd_dump(t->sd, IPPROTO_TCP, HOLDER_OPEN_STATES, &socks);
	for (size_t i = 0; i < socks.len; i++) {
		const struct sd_sock *s = &socks.data[i];
		if (publishes(t, s->port) && !ip_addr_is_loopback(&s->local) && is_from_before(m, sd_cookie(s)))
			vec_push(out, sd_cookie(s));
	}
	vec_fini(&socks);
	return rc;
}

/* After a failure the last list stays. */
static void look(struct host_mode *m, const struct node *node, int64_t now)
{
	struct socket_cookies open = { 0 };
	int rc = 0;

	MAP_FOREACH(&node->tasks, e)
		if (!rc && publishes(e->value, ANY_PORT))
			rc = add_open(m, e->value, &open);
	m->look_at = now + NS_PER_SEC + HOLDER_WALK_PAUSE * (clock_mono_ns() - now);
	if (rc && !m->failing)
		log_warn("cannot list a task's sockets, so an address that has left is still passed on error=%s",
		         mesh_code_text(rc));
	m->failing = rc != 0;
	if (rc) {
		vec_fini(&open);
		return;
	}

	if (open.len)
		qsort(open.data, open.len, sizeof(*open.data), by_value);
	vec_fini(&m->open);
	m->open = open;
	m->looked_at = now;
}

void host_mode_moved(struct host_mode *m, int64_t now)
{
	m->moved_at = now;
	m->look_at = now + HOLDER_KEEP_MIN_NS;
}

bool host_mode_has_connections(struct host_mode *m, const struct node *node, int64_t now)
{
	if (!any_publishes(node))
		return false;
	if (now >= m->look_at && (!is_complete(m) || m->open.len))
		look(m, node, now);
	return !is_complete(m) || m->open.len;
}
