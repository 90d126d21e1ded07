/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/batch.h"

#include "control/features/releases/history.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/stack_limits.h"
#include "control/model/labels/idle_labels.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"

struct stage stage_try(const struct stage *below)
{
	struct stage st = *below;
	st.a.tx = store_tx_new(below->a.store, store_tx_now(below->a.tx));
	st.draft = store_draft_new(below->a.store);
	st.a.store = st.draft;
	return st;
}

void stage_drop(struct stage *trial)
{
	store_draft_free(trial->draft);
	store_tx_free(trial->a.tx);
}

void batch_clear(struct batch *b)
{
	for (size_t i = 0; i < b->len; i++) {
		strs_clear(&b->data[i].errors);
		strs_clear(&b->data[i].warnings);
		strs_clear(&b->data[i].notes);
		strs_clear(&b->data[i].idle_labels);
	}
	vec_fini(b);
}

struct candidate {
	const struct md_service *old;
	struct md_service_spec spec;
	struct md_service expected; /* This stands in for the service while the other candidates are checked. */
};

/* Replaces the name of a credential spec's config by its id. */
static void resolve_credential_spec(const struct store *s, struct md_container_spec *c)
{
	if (!c || !c->privileges || !c->privileges->credential_spec)
		return;

	struct md_credential_spec *credentials = c->privileges->credential_spec;
	const struct md_config *config = store_by_name(s, STORE_CONFIG, credentials->config);
	if (config)
		str_set(&credentials->config, config->meta.id);
}

static void fill_spec(const struct stage *st, const struct md_service_spec *given, struct candidate *c)
{
	sch_copy(&md_service_spec_schema, &c->spec, given);
	smap_set(&c->spec.labels, MD_LABEL_STACK, st->stack);
	c->spec.task.force_update = c->old ? c->old->spec.task.force_update : 0;
	resolve_credential_spec(st->draft, c->spec.task.container);

	/* Admission recognises a spec from a Compose file by its lack of a runtime. */
	if (streq(c->spec.task.runtime, "container"))
		free(TAKE(c->spec.task.runtime));
}

/* Puts the service into the draft as it is expected to become. An invalid spec is left for admit to report. */
static void stage_expected(const struct stage *st, struct candidate *c)
{
	struct md_service *e = &c->expected;
	struct mesh_err err = { 0 };

	sch_copy(&md_service_spec_schema, &e->spec, &c->spec);
	if (service_spec_check(&e->spec, &err) || service_spec_resolve(st->draft, &e->spec, &err))
		return;

	if (c->old)
		e->meta = c->old->meta;
	else
		mesh_id_make(st->rng, e->meta.id);
	if (c->old && md_endpoint_equal(c->old->spec.endpoint, e->spec.endpoint))
		sch_copy(&md_endpoint_schema, &e->endpoint, &c->old->endpoint);
	store_draft_put(st->draft, STORE_SERVICE, e);
}

static bool asks_for(const struct md_endpoint_spec *e, const struct md_port *p)
{
	if (!e)
		return false;

	LIST_EACH(&e->ports, const struct md_port, wanted)
		if (md_port_key(wanted->protocol, wanted->published) == md_port_key(p->protocol, p->published))
			return true;
	return false;
}

static void drop_port(struct md_port *v, size_t *n, size_t i)
{
	sch_clear(&md_port_schema, &v[i]);
	(*n)--;
	memmove(&v[i], &v[i + 1], (*n - i) * sizeof(*v));
}

/*
 * Frees the published ports that the new spec lacks. The allocator would free them only after it has assigned the new
 * ones, so two services that exchange their ports would wait for each other.
 */
static void give_up_ports(struct md_service *svc)
{
	struct md_endpoint *e = &svc->endpoint;
	if (e->ports.n != e->spec.ports.n)
		return;

	for (size_t i = e->spec.ports.n; i--;) {
		if (!e->spec.ports.v[i].published || asks_for(svc->spec.endpoint, &e->spec.ports.v[i]))
			continue;
		drop_port(e->ports.v, &e->ports.n, i);
		drop_port(e->spec.ports.v, &e->spec.ports.n, i);
	}
}

static bool admit(const struct stage *st, struct batch_item *item, struct candidate *c)
{
	struct admission a = st->a;
	struct mesh_err err = { 0 };
	char id[MESH_ID_LEN + 1];
	a.warnings = &item->warnings;
	a.by_release = true;
	a.rolls_back = item->rolls_back;

	struct md_idle_labels idle = { 0 };
	md_idle_labels_of_service(&c->spec, &idle);
	md_idle_labels_warn(&idle, &item->idle_labels);

	/* The candidate's stand-in leaves the draft before the candidate itself is checked. */
	int rc;
	if (c->old) {
		store_draft_put(st->draft, STORE_SERVICE, c->old);
		rc = admission_update_service(&a, c->old, &c->spec, false, &err);
	} else {
		if (*c->expected.meta.id)
			store_draft_remove(st->draft, STORE_SERVICE, c->expected.meta.id);
		rc = admission_create_service(&a, &c->spec, st->rng, id, &err);
	}

	if (rc) {
		strs_add_once(&item->errors, mesh_err_text(&err, rc));
		admission_list_errors(&a, &c->spec, c->old, &item->errors);
		/* What the refused service would have given up is no reason to refuse another one. */
		if (c->old)
			store_draft_remove(st->draft, STORE_SERVICE, c->old->meta.id);
		return false;
	}

	struct md_service *svc = store_tx_edit(a.tx, STORE_SERVICE, c->old ? c->old->meta.id : id);
	give_up_ports(svc);
	store_draft_put(st->draft, STORE_SERVICE, svc);
	return true;
}

static bool remove_service(const struct stage *st, struct batch_item *item, const struct md_service *old)
{
	struct mesh_err err = { 0 };
	if (stack_limit_service(st->a.limit, st->draft, &old->spec, NULL, &err)) {
		strs_add(&item->errors, err.msg);
		return false;
	}

	store_draft_remove(st->draft, STORE_SERVICE, old->meta.id);
	store_tx_delete(st->a.tx, STORE_SERVICE, old->meta.id);
	return true;
}

bool batch_admit(const struct stage *st, struct batch *b)
{
	CLEAN_FREE struct candidate *all = xcalloc(b->len + 1, sizeof(*all));
	bool admitted = true;

	for (size_t i = 0; i < b->len; i++) {
		struct candidate *c = &all[i];
		c->old = stack_service(st->draft, st->stack, b->data[i].name);
		if (b->data[i].spec) {
			fill_spec(st, b->data[i].spec, c);
			stage_expected(st, c);
		} else if (c->old && !remove_service(st, &b->data[i], c->old)) {
			admitted = false;
		}
	}

	for (size_t i = 0; i < b->len; i++) {
		if (b->data[i].spec && !admit(st, &b->data[i], &all[i]))
			admitted = false;
		sch_clear(&md_service_spec_schema, &all[i].spec);
		sch_clear(&md_service_schema, &all[i].expected);
	}
	return admitted;
}
