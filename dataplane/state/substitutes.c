/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/substitutes.h"

#include <stdio.h>

#include "base/core/mem.h"

/* ---- ports as text ------------------------------------------------------------------------------- */

static const char *protocol_text(int protocol)
{
	bool known = protocol > 0 && protocol < (int)dp_protocol_names.n && dp_protocol_names.names[protocol];
	return known ? dp_protocol_names.names[protocol] : "";
}

void silent_format(const struct dp_port *p, size_t n, char out[SILENT_MAX])
{
	size_t len = 0;
	out[0] = '\0';
	for (size_t i = 0, k; i < n; i = k) {
		char one[40], to[12] = "";
		for (k = i + 1; k < n && p[k].protocol == p[i].protocol && p[k].target == p[k - 1].target + 1;)
			k++;
		if (k - i > 1)
			snprintf(to, sizeof(to), "-%u", p[k - 1].target);
		int m = snprintf(one, sizeof(one), "%s%u%s/%s", len ? " " : "", p[i].target, to,
		                 protocol_text(p[i].protocol));
		if (len + (size_t)m >= SILENT_MAX)
			return;
		memcpy(out + len, one, (size_t)m + 1);
		len += (size_t)m;
	}
}

bool silent_has(const char *text, int protocol, uint32_t target)
{
	for (const char *at = text; at && *at; at = strchr(at, ' ') ? strchr(at, ' ') + 1 : NULL) {
		unsigned from, to;
		char proto[8];
		int n = sscanf(at, "%5u-%5u/%7[a-z]", &from, &to, proto);
		if (n != 3) {
			n = sscanf(at, "%5u/%7[a-z]", &from, proto) + 1;
			to = from;
		}
		if (n == 3 && from <= target && target <= to && streq(proto, protocol_text(protocol)))
			return true;
	}
	return false;
}

/* ---- other tasks --------------------------------------------------------------------------------- */

struct asked {
	const struct desired *d;
	const struct map *down;
	const struct dp_endpoint *self;
	const struct dp_port *port; /* nullable */
};

static bool service_serves(const struct asked *a, const service_id *service)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "s %s/%s", service->s, a->self->network.s);
	const struct desired_entry *entry = desired_entry(a->d, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_endpoint *e = entry->by[i];
		if (e->state == DP_SERVING && !ID_EQ(e->task, a->self->task) && !map_has(a->down, e->task.s) &&
		    !(a->port && silent_has(e->silent, a->port->protocol, a->port->target)))
			return true;
	}
	return false;
}

/* Services whose split names this one send their clients to the tasks of the others it names. */
static bool sharers_serve(const struct asked *a)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "t %s/%s", a->self->service.s, a->self->network.s);
	const struct desired_entry *entry = desired_entry(a->d, key);
	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_service *s = entry->by[i];
		for (size_t k = 0; k < s->split.n; k++)
			if (s->split.v[k].weight && service_serves(a, &s->split.v[k].service))
				return true;
	}
	return false;
}

static const struct dp_endpoint *endpoint_on(const struct desired *d, const task_id *t, const char *network)
{
	const struct dp_endpoint *e = desired_endpoint(d, t->s, network);
	return e && !ID_EMPTY(e->service) ? e : NULL;
}

bool others_known(const struct desired *d, const task_id *t)
{
	MAP_FOREACH(&d->networks, n)
		if (endpoint_on(d, t, n->key))
			return true;
	return false;
}

bool others_serve(const struct desired *d, const struct map *down, const task_id *t, const struct dp_port *port)
{
	MAP_FOREACH(&d->networks, n) {
		struct asked a = { d, down, endpoint_on(d, t, n->key), port };
		if (a.self && (service_serves(&a, &a.self->service) || sharers_serve(&a)))
			return true;
	}
	return false;
}

static bool service_stands_by(const struct desired *d, const struct dp_endpoint *self)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "s %s/%s", self->service.s, self->network.s);
	const struct desired_entry *entry = desired_entry(d, key);

	for (size_t i = 0; entry && i < entry->n; i++) {
		const struct dp_endpoint *e = entry->by[i];
		if (e->unready && e->state == DP_DRAINING && !ID_EQ(e->task, self->task))
			return true;
	}
	return false;
}

bool others_stand_by(const struct desired *d, const task_id *t)
{
	MAP_FOREACH(&d->networks, n) {
		const struct dp_endpoint *self = endpoint_on(d, t, n->key);
		if (self && service_stands_by(d, self))
			return true;
	}
	return false;
}

static const struct dp_service *service_of(const struct desired *d, const struct dp_endpoint *e)
{
	char key[DESIRED_KEY_MAX];
	MAP_FOREACH(&d->networks, n) {
		snprintf(key, sizeof(key), "%s/%s", e->service.s, n->key);
		if (map_has(&d->services, key))
			return map_get(&d->services, key);
	}
	return NULL;
}

bool nobody_follows(const struct desired *d, const task_id *t)
{
	MAP_FOREACH(&d->networks, n) {
		const struct dp_endpoint *e = endpoint_on(d, t, n->key);
		const struct dp_service *s = e ? service_of(d, e) : NULL;
		if (e)
			return !s || s->stopped;
	}
	return false;
}
