/* SPDX-License-Identifier: GPL-2.0-or-later */
/* In this file, like is the spec or part whose spelling is taken; NULL names every value. */
#include "control/model/implied.h"

#include "base/core/mem.h"
#include "control/model/objects/service.h"

static void spell_word(int *value, const int *like, int implied)
{
	int spelling = like ? *like : implied;
	if ((!*value || *value == implied) && (!spelling || spelling == implied))
		*value = spelling;
}

static void spell_text(char **value, char *const *like, const char *implied)
{
	const char *spelling = like ? *like : implied;
	if ((streq(*value, "") || streq(*value, implied)) && (streq(spelling, "") || streq(spelling, implied)))
		str_set(value, spelling);
}

static void spell_restart(struct md_restart_policy *p, const struct md_restart_policy *like)
{
	spell_word(&p->condition, like ? &like->condition : NULL, MD_RESTART_ANY);
	if (!p->max_attempts.v && !(like && like->max_attempts.v))
		p->max_attempts.set = !like || like->max_attempts.set;
}

int md_update_order_of(const struct md_service_spec *s)
{
	return s->update && s->update->order ? s->update->order : MD_ORDER_STOP_FIRST;
}

/* A rollback without an order has that of its update. */
static bool rollback_implies_stop_first(const struct md_service_spec *s)
{
	return md_update_order_of(s) == MD_ORDER_STOP_FIRST;
}

static void spell_update(struct md_update_config *u, const struct md_update_config *like, bool implies_stop_first)
{
	spell_word(&u->failure_action, like ? &like->failure_action : NULL, MD_FAILURE_PAUSE);
	if (like && implies_stop_first)
		spell_word(&u->order, &like->order, MD_ORDER_STOP_FIRST);
}

static void spell_privileges(struct md_privileges *p, const struct md_privileges *like)
{
	if (p->seccomp && (!like || like->seccomp))
		spell_text(&p->seccomp->mode, like ? &like->seccomp->mode : NULL, "default");
	if (p->apparmor && (!like || like->apparmor))
		spell_text(&p->apparmor->mode, like ? &like->apparmor->mode : NULL, "default");
}

static void spell_container(struct md_container_spec *c, const struct md_container_spec *like)
{
	for (size_t i = 0; i < c->mounts.n && (!like || i < like->mounts.n); i++)
		if (c->mounts.v[i].bind && (!like || like->mounts.v[i].bind))
			spell_text(&c->mounts.v[i].bind->propagation,
			           like ? &like->mounts.v[i].bind->propagation : NULL, "rprivate");
	if (c->privileges && (!like || like->privileges))
		spell_privileges(c->privileges, like ? like->privileges : NULL);
}

static void spell_task(struct md_task_spec *t, const struct md_task_spec *like)
{
	if (t->container && (!like || like->container))
		spell_container(t->container, like ? like->container : NULL);
	if (t->restart && (!like || like->restart))
		spell_restart(t->restart, like ? like->restart : NULL);
}

static void spell_service(struct md_service_spec *s, const struct md_service_spec *like)
{
	static const struct md_endpoint_spec none; /* md_endpoint_equal takes a missing one for an empty one */
	spell_task(&s->task, like ? &like->task : NULL);
	if (s->update && (!like || like->update))
		spell_update(s->update, like ? like->update : NULL, true);
	if (s->rollback && (!like || like->rollback))
		spell_update(s->rollback, like ? like->rollback : NULL, rollback_implies_stop_first(s));
	if (!s->endpoint && like && like->endpoint && like->endpoint->mode == MD_ENDPOINT_VIP)
		s->endpoint = sch_new(&md_endpoint_spec_schema);
	if (s->endpoint)
		spell_word(&s->endpoint->mode,
		           !like            ? NULL
		           : like->endpoint ? &like->endpoint->mode
		                            : &none.mode,
		           MD_ENDPOINT_VIP);
}

void md_task_spec_spell_out(struct md_task_spec *t)
{
	spell_task(t, NULL);
}

void md_service_spec_name_orders(struct md_service_spec *s)
{
	if (s->update)
		spell_word(&s->update->order, NULL, MD_ORDER_STOP_FIRST);
	if (s->rollback && rollback_implies_stop_first(s))
		spell_word(&s->rollback->order, NULL, MD_ORDER_STOP_FIRST);
}

void md_service_spec_spell_out(struct md_service_spec *s)
{
	spell_service(s, NULL);
	md_service_spec_name_orders(s);
}

void md_service_spell_out(struct md_service *s)
{
	spell_service(&s->spec, NULL);
	if (s->previous_spec)
		spell_service(s->previous_spec, NULL);
	/* The engine copies the endpoint's spec when it allocates addresses or ports. */
	if (s->spec.endpoint && (s->endpoint.vips.n || s->endpoint.ports.n))
		spell_word(&s->endpoint.spec.mode, NULL, MD_ENDPOINT_VIP);
}

void md_service_spec_spell_like(struct md_service_spec *s, const struct md_service_spec *stored)
{
	spell_service(s, stored);
}
