/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/internal.h"

#include "control/features/door/targets.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/manager/store/availability.h"

bool internal_awaits_tasks(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	bool any_serves = false;

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct availability is = task_availability(s, t);
		if (!md_task_on_ingress(t))
			any_serves |= is.runs;
		else if (is.runs && is.pod_runs && !is.unready)
			return false;
	}
	return any_serves;
}

const struct md_service *internal_unreached_share(const struct store *s, const struct md_service *svc)
{
	__attribute__((cleanup(md_labels_fini))) struct md_labels l = { 0 };
	if (md_labels_parse(&svc->spec.labels, &l, NULL))
		return NULL;

	for (size_t i = 0; i < l.split.n; i++) {
		const struct md_service *other = store_service_named(s, &svc->spec.labels, l.split.v[i].service);
		if (other && l.split.v[i].weight && !md_is_proxied(&other->spec.labels))
			return other;
	}
	return NULL;
}

/* Adds the virtual address, and its IPv6 form if the network has an IPv6 subnet. */
static void put_addresses(const struct md_network *net, const char *vip, struct str_list *out)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr ip, net6;

	strs_add(out, vip);
	if (ip_addr_parse(vip, &ip, NULL))
		return;
	if (ip_addr_parse_net6(md_network_subnet6(net), &net6, NULL) || ip_addr_is_none(&net6))
		return;

	ip = ip_addr_in6(&net6, &ip);
	strs_add(out, ip_addr_format(&ip, text));
}

static void put_network(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                        const struct md_network *net, struct door_route *outer)
{
	if (!net || net->spec.ingress)
		return;

	struct md_internal ports;
	struct dp_service *dp = world_service_on(s, svc, net);
	if (!dp || !dp->vip || md_internal_parse(&svc->spec.labels, &ports, NULL)) {
		sch_free(&dp_service_schema, dp);
		return;
	}

	for (size_t i = 0; i < ports.n; i++) {
		struct door_route *r = LIST_ADD(&outer->routes);
		*r = (struct door_route){ .service = outer->service,
			                  .name = xstrdup(outer->name),
			                  .port = ports.v[i],
			                  .network = dp->network,
			                  .affinity_s = l->affinity_s,
			                  .by_load = md_by_load(&svc->spec.labels) };
		put_addresses(net, dp->vip, &r->addresses);
		strs_add_all(&r->near, &dp->near);
		door_put_targets(s, svc, l, r);
	}
	sch_free(&dp_service_schema, dp);
}

struct door_route *internal_route_of(const struct store *s, const struct md_service *svc)
{
	struct md_labels l;
	if (!md_has_internal(&svc->spec.labels) || internal_awaits_tasks(s, svc) || internal_unreached_share(s, svc))
		return NULL;

	struct door_route *r = XNEW(struct door_route);
	mesh_id_set(r->service.s, svc->meta.id);
	r->name = xstrdup(svc->spec.name);

	if (!md_labels_parse(&svc->spec.labels, &l, NULL))
		LIST_EACH(&svc->endpoint.vips, const struct md_vip, vip)
			put_network(s, svc, &l, store_get(s, STORE_NETWORK, vip->network.s), r);
	md_labels_fini(&l);

	if (!r->routes.n)
		sch_free(&door_route_schema, TAKE(r));
	return r;
}
