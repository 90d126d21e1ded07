/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Removes unused images, here or on all nodes. An image that a service names counts as used. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "control/api/images/images.h"
#include "control/api/mesh/handlers.h"
#include "control/manager/store/needed_images.h"

#define NODES_MS 30000
#define NO_ANSWER                                                                                                      \
	"no manager has said which images services need, so images that they may need were kept; `image rm` removes "  \
	"one"

/* The facts that filters are compared with. */
struct facts {
	const struct str_map *labels;
	int64_t created;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def prune_filters[] = {
	{ "dangling", FILTER_ASKED, 0, NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "label!", FILTER_NO_LABELS, FACT(labels), NULL },
	{ "until", FILTER_UNTIL, FACT(created), NULL },
	{ NULL, 0, 0, NULL },
};

struct prune {
	struct filters filters;
	const struct wire_needs *needs; /* NULL: not known */
	bool dispensable;               /* only images that the node would remove by itself one day */
};

static bool matches(const struct prune *p, const struct image *i)
{
	const struct facts facts = { &i->config.labels, i->config.created };
	return (!i->tags.n || !filters_bool(&p->filters, "dangling", true)) && filters_match(&p->filters, &facts);
}

static bool may_go(const struct prune *p, const struct image *i)
{
	struct image_facts f = images_facts(NULL, i);
	if (!p->needs) /* A new service may name an image that was loaded here. */
		return !f.needed_at && (!f.named || f.in_registry);
	return !p->dispensable || image_dispensable(&f, &p->needs->nodes);
}

static int prune_here(struct api *a, const struct prune *p, struct jw *w, struct mesh_err *err)
{
	struct images *im = api_images(a);
	CLEAN_FREE const struct image **v = NULL;
	struct images_gone gone = { 0 };
	size_t n = im ? images_unneeded(im, p->needs ? &p->needs->images : NULL, &v) : 0;
	bool kept = false;
	for (size_t i = 0; i < n; i++) {
		if (!matches(p, v[i]))
			continue;
		if (may_go(p, v[i]))
			(void)images_remove_unused(im, v[i]->id, &gone);
		else
			kept = true;
	}
	int rc = gone.deleted.n ? images_settle(im, err) : 0;
	if (!rc) {
		jw_open(w, '{');
		jw_key(w, "ImagesDeleted");
		images_gone_write(w, a, &gone, NULL);
		jw_kint(w, "SpaceReclaimed", gone.bytes);
		if (kept && !p->needs) {
			jw_kstr(w, "Warning", NO_ANSWER);
			log_warn("a prune left images reason=\"%s\"", NO_ANSWER);
		}
		jw_close(w, '}');
	}
	images_gone_clear(&gone);
	return rc;
}

/* ---- this node ---- */

static void prune_free(void *arg)
{
	CLEAN_FREE struct prune *p = arg;
	filters_clear(&p->filters);
}

static void on_needs(void *arg, const struct wire_needs *needs)
{
	CLEAN_REQ struct req *r = arg;
	struct prune *p = r->data;
	struct mesh_err err = { 0 };
	struct jw w = { 0 };
	if (req_live(r)) {
		p->needs = needs;
		int rc = prune_here(r->api, p, &w, &err);
		if (rc)
			req_fail(r, rc, &err);
		else
			req_reply_json(r, 200, &w);
	}
}

void api_image_prune(struct req *r)
{
	static const struct wire_needs none;
	struct prune *p = XNEW(struct prune);
	struct api *a = r->api;
	req_keep(r, p, prune_free);
	if (req_filters(r, prune_filters, &p->filters))
		return;
	req_ref(r);
	if (!a->ops->needs || !a->ops->needs(a->arg, on_needs, r))
		on_needs(r, &none);
}

/* ---- all nodes ---- */

int api_images_prune_call(struct api *a, const struct str_list *args, struct jw *w, struct mesh_err *err)
{
	SCH_LOCAL(wire_needs, needs);
	struct prune p = { .needs = &needs, .dispensable = !strs_has(args, "all") };
	const char *filters = NULL;
	for (size_t i = 0; i < args->n; i++) {
		const char *arg = args->v[i];
		if (starts_with(arg, "image="))
			strs_add(&needs.images, arg + 6);
		else if (starts_with(arg, "node="))
			strs_add(&needs.nodes, arg + 5);
		else if (starts_with(arg, "filters="))
			filters = arg + 8;
	}
	int rc = filters_parse(filters, prune_filters, clock_wall_ns(), &p.filters, err);
	if (!rc)
		rc = prune_here(a, &p, w, err);
	filters_clear(&p.filters);
	return rc;
}

static void write_nodes(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	api_collect_write(w, s, records, errors, "Pruned");
}

static void add_args(struct str_list *args, const char *key, const struct str_list *values)
{
	for (size_t i = 0; i < values->n; i++)
		strs_addf(args, "%s=%s", key, values->v[i]);
}

void api_mesh_image_prune(struct req *r)
{
	struct filters f = { 0 };
	struct wire_needs needs = { 0 };
	CLEAN_STRS struct str_list args = { 0 };
	if (req_filters(r, prune_filters, &f))
		return;
	filters_clear(&f);
	const char *given = req_query(r, "filters");
	strs_addf(&args, "filters=%s", given ? given : "");
	if (req_flag(r, "all"))
		strs_add(&args, "all");
	needed_images_tell(r->store, &needs);
	add_args(&args, "image", &needs.images);
	add_args(&args, "node", &needs.nodes);
	api_collect_for(r, NODES_MS, "prune-images", &args, write_nodes);
	sch_clear(&wire_needs_schema, &needs);
}
