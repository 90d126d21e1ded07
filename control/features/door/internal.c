/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/internal.h"

#include "control/features/door/targets.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

bool internal_awaits_tasks(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	bool others = false;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_wanted(t) || t->status.state != MD_TASK_RUNNING || t->status.traffic != MD_TRAFFIC_SERVING)
			continue;
		if (md_task_on_ingress(t))
			return false;
		others = true;
	}
	return others;
}

const struct md_service *internal_unreached_share(const struct store *s, const struct md_service *svc)
{
	const struct md_service *found = NULL;
	struct md_labels l;
	bool valid = !md_labels_parse(&svc->spec.labels, &l, NULL);
	for (size_t i = 0; valid && !found && i < l.split.n; i++) {
		const struct md_service *other = store_service_named(s, &svc->spec.labels, l.split.v[i].service);
		if (other && l.split.v[i].weight && !md_is_proxied(&other->spec.labels))
			found = other;
	}
	md_labels_fini(&l);
	return found;
}

static void put_addresses(const struct md_network *net, const char *vip, struct str_list *out)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr ip, net6;
	strs_add(out, vip);
	if (ip_addr_parse(vip, &ip, NULL) || ip_addr_parse_net6(md_network_subnet6(net), &net6, NULL) ||
	    ip_addr_is_none(&net6))
		return;
	ip = ip_addr_in6(&net6, &ip);
	strs_add(out, ip_addr_format(&ip, text));
}

static void put_network(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                        const struct md_network *net, struct door_route *outer)
{
	struct md_internal ports;
	struct dp_service *there = net && !net->spec.ingress ? world_service_on(s, svc, net) : NULL;
	bool valid = there && there->vip && !md_internal_parse(&svc->spec.labels, &ports, NULL);
	for (size_t i = 0; valid && i < ports.n; i++) {
		struct door_route *r = LIST_ADD(&outer->routes);
		*r = (struct door_route){ outer->service,
			                  xstrdup(outer->name),
			                  .port = ports.v[i],
			                  .network = there->network,
			                  .affinity_s = l->affinity_s,
			                  .by_load = md_by_load(&svc->spec.labels) };
		put_addresses(net, there->vip, &r->addresses);
		strs_add_all(&r->near, &there->near);
		door_put_targets(s, svc, l, r);
	}
	sch_free(&dp_service_schema, there);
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
