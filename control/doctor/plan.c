/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which connections doctor and why open. Each would succeed in a healthy cluster, and none starts a task. */
#include "control/doctor/planner.h"
#include "control/findings/hooks.h"
#include "control/model/objects/service.h"

static void choose_nodes(struct planner *pl)
{
	struct store_list all = store_all(pl->s, STORE_NODE);
	size_t first = all.n > DOCTOR_NODES_MAX ? pl->turn % all.n : 0;
	for (size_t i = 0; i < all.n; i++) {
		const struct md_node *n = all.v[(first + i) % all.n];
		if (planner_has_node(n))
			vec_push(&pl->nodes, n);
	}
	pl->nodes.len = planner_at_most(pl, pl->nodes.len, DOCTOR_NODES_MAX);
}

static void add_services(struct planner *pl)
{
	planner_ports(pl);
	FINDERS_EACH(f, plan)
		f->findings->plan(pl);
	planner_inner_ports(pl);
}

void doctor_plan_make(const struct store *s, uint64_t turn, struct doctor_plan *out)
{
	struct planner pl = { .s = s, .turn = turn >> 1, .out = out }; /* sums with it do not overflow */
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		vec_push(&pl.services, v);
	choose_nodes(&pl);
	planner_check(&pl, NULL, xstrdup("networks"));
	planner_networks(&pl); /* first, so that the listeners are early */
	add_services(&pl);
	planner_check(&pl, NULL, xstrdup("containers"));
	for (size_t k = 0; k < pl.nodes.len; k++)
		planner_containers(&pl, k);
	vec_fini(&pl.nodes);
	vec_fini(&pl.services);
}

void doctor_plan_services(const struct store *s, const struct str_list *ids, uint64_t turn, struct doctor_plan *out)
{
	struct planner pl = { .s = s, .turn = turn >> 1, .out = out };
	for (size_t i = 0; i < ids->n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, ids->v[i]);
		if (v)
			vec_push(&pl.services, v);
	}
	choose_nodes(&pl);
	planner_service_networks(&pl);
	add_services(&pl);
	vec_fini(&pl.nodes);
	vec_fini(&pl.services);
}

void doctor_plan_fini(struct doctor_plan *p)
{
	VEC_EACH(&p->checks, struct doctor_check, c) {
		strs_clear(&c->services);
		free(c->what);
		free(c->route);
	}
	vec_fini(&p->checks);
	for (size_t i = 0; i < p->attempts.len; i++) {
		free(p->attempts.data[i].what);
		free(p->attempts.data[i].error);
		free(p->attempts.data[i].local);
	}
	for (size_t i = 0; i < p->ports.len; i++)
		strs_clear(&p->ports.data[i].nodes);
	for (size_t i = 0; i < p->drops.len; i++) {
		free(p->drops.data[i].from);
		free(p->drops.data[i].to);
		free(p->drops.data[i].why);
	}
	vec_fini(&p->attempts);
	vec_fini(&p->ports);
	vec_fini(&p->drops);
	strs_clear(&p->sleepers);
	strs_clear(&p->guarded);
}

void doctor_plan_args(const struct doctor_plan *p, struct str_list *connect, struct str_list *check)
{
	CLEAN_BUF struct buf b = { 0 };
	char from[IP_ADDR_TEXT_MAX], to[IP_ADDR_TEXT_MAX];
	for (size_t i = 0; i < p->attempts.len; i++) {
		const struct doctor_attempt *a = &p->attempts.data[i];
		buf_printf(&b, "@%s ", a->from.s);
		doctor_order_format(&a->order, &b);
		strs_add(connect, buf_str(&b));
		buf_clear(&b);
		if (a->kind != DOCTOR_OTHER || ip_addr_is_none(&a->source))
			continue;
		buf_printf(&b, "@%s client=%zu %s %s %u %u", a->to.s, i, ip_addr_format(&a->source, from),
		           ip_addr_format(&a->order.address, to), a->order.port, p->ports.data[a->port].target);
		strs_add(check, buf_str(&b));
		buf_clear(&b);
	}
}

void doctor_plan_note(struct doctor_plan *p, const char *node, const struct doctor_news *news)
{
	LIST_EACH(&news->results, const struct doctor_result, r) {
		struct doctor_attempt *a = r->number < p->attempts.len ? &p->attempts.data[r->number] : NULL;
		if (!a || !streq(a->from.s, node))
			continue;
		a->end = r->end;
		str_set(&a->error, r->error ? r->error : "");
		str_set(&a->local, r->local ? r->local : "");
	}
	for (size_t i = 0; i < news->drops.n && p->drops.len < DOCTOR_NODES_MAX * DOCTOR_DROPS_MAX; i++) {
		const struct doctor_drop *d = &news->drops.v[i];
		if (!d->from || !d->to || !d->reason)
			continue;
		struct doctor_dropped x = { .from = xstrndup(d->from, DOCTOR_PLACE_MAX),
			                    .to = xstrndup(d->to, DOCTOR_PLACE_MAX),
			                    .why = xasprintf("%.32s (%.200s)", d->reason, d->text ? d->text : "") };
		mesh_id_set(x.node.s, node);
		vec_push(&p->drops, x);
	}
}
