/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/task.h"

static void lan_clear(struct dp_attach_lan *l)
{
	sch_clear(&dp_lan_schema, &l->link);
	strs_clear(&l->addrs);
}

void dp_attach_free(struct dp_attach *a)
{
	if (!a)
		return;
	for (size_t i = 0; i < a->nets.n; i++)
		free(a->nets.v[i].addr);
	free(a->nets.v);
	for (size_t i = 0; i < a->lans.n; i++)
		lan_clear(&a->lans.v[i]);
	free(a->lans.v);
	free(a->host_ports.v);
	strs_clear(&a->nameservers);
	strs_clear(&a->dns_options);
	smap_clear(&a->links);
	free(a);
}

void task_lans_fini(struct dp_task_lans *l)
{
	if (l->n)
		close(l->ns);
	for (size_t i = 0; i < l->n; i++)
		lan_clear(&l->v[i].want);
	free(l->v);
	*l = (struct dp_task_lans){ 0 };
}

void task_free(struct dp_task *t)
{
	if (!t)
		return;
	if (t->sd >= 0)
		close(t->sd);
	vec_fini(&t->watch.ports);
	task_lans_fini(&t->lans);
	vec_fini(&t->watch.proxy.ports);
	free(t->nets.v);
	free(t->host_ports.v);
	free(t);
}

bool task_lans_lead_out(const struct dp_task_lans *l)
{
	for (size_t i = 0; i < l->n; i++)
		if (!l->v[i].want.link.internal)
			return true;
	return false;
}

bool task_accepts(const struct dp_task *t, const struct sd_sock *s, uint16_t port)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (sd_accepts(s, &t->nets.v[i].wire.ip, port))
			return true;
	return false;
}

bool task_is_reached(const struct dp_task *t, const struct sd_sock *s)
{
	struct ip_addr ip;
	LIST_EACH(&t->lans, const struct dp_task_lan, l)
		for (size_t i = 0; i < l->want.addrs.n; i++)
			if (!ip_addr_parse(l->want.addrs.v[i], &ip, NULL) && sd_accepts(s, &ip, s->port))
				return true;

	for (size_t i = 0; i < t->nets.n; i++)
		if (!ip_addr_is_none(&t->nets.v[i].wire.ip6) && sd_accepts(s, &t->nets.v[i].wire.ip6, s->port))
			return true;
	return task_accepts(t, s, s->port);
}
