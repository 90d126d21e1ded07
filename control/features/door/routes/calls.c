/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each step of an update asks for the table of each task, so this reads single labels instead of calling md_http_parse. */
#include "control/features/door/routes/calls.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/service.h"

/* Returns 0 if the label is not the port of a further route. */
static uint32_t further_port(const struct str_pair *label)
{
	if (!starts_with(label->key, MD_LABEL_HTTP_ROUTES) || !md_http_label_is(label->key, "port"))
		return 0;
	return (uint32_t)strtoul(label->value, NULL, 10);
}

static bool has_further_port(const struct str_map *labels)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (further_port(p))
			return true;
	return false;
}

static bool splits_further_ports(const struct str_map *labels)
{
	return (smap_get(labels, MD_LABEL_SPLIT) || md_has_split_rules(labels)) && has_further_port(labels);
}

bool route_calls_others(const struct md_service *svc)
{
	if (!svc)
		return false;

	const struct str_map *labels = &svc->spec.labels;
	return md_pod_name(labels) || splits_further_ports(labels) || md_http_any_has(labels, DOOR_AUTH_FORWARD);
}

static void add_call(struct route_calls *out, enum route_call_kind kind, const struct md_service *by, const char *label,
                     uint32_t port)
{
	struct route_call call = { .kind = kind, .by = by, .label = label, .port = port };
	vec_push(out, call);
}

static void add_further(struct route_calls *out, enum route_call_kind kind, const struct md_service *by,
                        const struct str_map *labels)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (further_port(p))
			add_call(out, kind, by, p->key, further_port(p));
}

static void add_internal(struct route_calls *out, const struct md_service *svc, const struct str_map *labels)
{
	struct md_internal ports;
	if (md_internal_parse(labels, &ports, NULL))
		return;

	for (size_t i = 0; i < ports.n; i++)
		add_call(out, ROUTE_CALL_INTERNAL, svc, MD_LABEL_HTTP_INTERNAL, ports.v[i]);
}

static void add_splits(struct route_calls *out, enum route_call_kind kind, const struct store *s,
                       const struct md_service *svc)
{
	struct store_list naming = store_services_naming(s);
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *owner = naming.v[i];
		if (owner != svc && splits_further_ports(&owner->spec.labels) &&
		    store_splits_to(s, &owner->spec.labels, svc))
			add_further(out, kind, owner, &owner->spec.labels);
	}
}

static void add_logins(struct route_calls *out, enum route_call_kind kind, const struct store *s,
                       const struct md_service *svc)
{
	struct store_list naming = store_services_naming(s);
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *site = naming.v[i];
		LIST_EACH(&site->spec.labels, const struct str_pair, p) {
			struct door_auth_url url;
			if (!md_http_label_is(p->key, DOOR_AUTH_FORWARD) || door_auth_url_parse(p->value, &url, NULL))
				continue;

			if (url.port && store_service_named(s, &site->spec.labels, url.service) == svc)
				add_call(out, kind, site, p->key, url.port);
		}
	}
}

static bool keeps_clients_out(const struct str_map *labels)
{
	static const char *const protections[] = { DOOR_AUTH_BASIC, DOOR_AUTH_FORWARD, DOOR_AUTH_CLIENT, "sources" };
	for (size_t i = 0; i < ARRAY_SIZE(protections); i++)
		if (md_http_any_has(labels, protections[i]))
			return true;

	return smap_get(labels, "mesh.publish.sources") || smap_get(labels, MD_LABEL_ADDRESSES);
}

/* The tasks of a pod share their ports. Two services that both guess get the same one, which harms if one is protected. */
static void add_pod(struct route_calls *out, const struct store *s, const struct md_service *svc)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, member) {
		const struct str_map *labels = &member->spec.labels;
		if (member == svc || !md_pod_same(&svc->spec.labels, labels) || !md_behind_door(labels))
			continue;

		if (md_http_port(labels) || keeps_clients_out(labels))
			add_call(out, ROUTE_CALL_POD, member, MD_LABEL_HTTP_PORT, md_http_port(labels));
		add_further(out, ROUTE_CALL_POD, member, labels);
		add_splits(out, ROUTE_CALL_POD, s, member);
		add_logins(out, ROUTE_CALL_POD, s, member);
	}
}

void route_calls_of(const struct store *s, const struct md_service *svc, const struct str_map *labels,
                    struct route_calls *out)
{
	if (md_behind_door(&svc->spec.labels) || !md_has_internal(&svc->spec.labels))
		add_call(out, ROUTE_CALL_MAIN, svc, MD_LABEL_HTTP_PORT, md_http_port(labels));
	add_internal(out, svc, labels);
	add_further(out, ROUTE_CALL_FURTHER, svc, labels);
	if (labels != &svc->spec.labels) /* The current routes also call a task that is still to be replaced. */
		add_further(out, ROUTE_CALL_SPLIT, svc, &svc->spec.labels);

	add_splits(out, ROUTE_CALL_SPLIT, s, svc);
	add_logins(out, ROUTE_CALL_LOGIN, s, svc);
	if (md_pod_name(&svc->spec.labels))
		add_pod(out, s, svc);
}

/* A login claims no port, because a login service has its own pages at the port at which the proxy asks it. */
static bool claims_port(enum route_call_kind kind)
{
	return kind != ROUTE_CALL_MAIN && kind != ROUTE_CALL_LOGIN && kind != ROUTE_CALL_INTERNAL;
}

const struct route_call *route_calls_claim(const struct route_calls *calls, uint32_t port)
{
	VEC_EACH(calls, const struct route_call, c)
		if (claims_port(c->kind) && (c->port == port || !c->port))
			return c;
	return NULL;
}
