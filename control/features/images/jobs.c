/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The leader keeps each image that services need and no registry has on two nodes. It asks all nodes which of the needed
 * images they have: soon after services or nodes have changed, and from time to time. It stores nothing.
 */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/effects/jobs.h"
#include "control/features/images/spare.h"
#include "control/manager/store/needed_images.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define SOON_MS 3000 /* tasks fetch their images first, and that may be the second copy */
#define EVERY_MS 30000
#define ANSWERS_MS 10000 /* a node that does not answer neither counts nor gets a copy */

struct answer {
	struct wire_holdings all;
	struct map by_image; /* -> struct wire_holding, in all */
};
struct spares {
	int64_t due; /* of the next question; 0: the first one is not planned yet */
	struct job *ask, *order;
	bool again;            /* something has changed since the question began */
	size_t weight;         /* nodes times images of the last question */
	struct map asked;      /* images */
	struct findings alone; /* images of which no second copy could be made */
};

/* A large cluster is asked less often: a thousand nodes with a thousand images take a thousand seconds more. */
static void wait_for(struct runner *r, int64_t ms)
{
	struct spares *s = r->data;
	ms += (int64_t)s->weight / (ms == EVERY_MS ? 1 : 20);
	s->due = MIN(s->due ?: INT64_MAX, clock_wall_ns() + ms * NS_PER_MS);
	runner_due(r, s->due);
}

/* ---- what follows from the answers ---- */

static const char *name_of(const struct spare_node *x)
{
	return x->node->description.hostname ? x->node->description.hostname : x->node->meta.id;
}

static void tell_alone(struct findings *out, const char *image, const char *service, const struct spare_plan *p)
{
	CLEAN_FREE char *which =
		xasprintf("image %.*s of service %s is in no registry", (int)strcspn(image, "@"), image, service ?: "");
	if (p->verdict == SPARE_NAMELESS) {
		finding_mend(finding_add(out, FINDING_WARNING, FOUND_IMAGES, NULL, NULL,
		                         "%s, and the worker that had it is gone or has removed it; node %s has a copy "
		                         "without a name",
		                         which, name_of(p->from)),
		             "if you trust what that worker has built, run on %s: docker tag %.19s %s",
		             name_of(p->from), p->from->has->id, image);
		return;
	}

	CLEAN_FREE char *why = p->to ? xasprintf("%s could not fetch it: %.200s", name_of(p->to), p->to->has->error)
	                             : xstrdup("no other node has room for it, or each has another of that name");
	finding_add(out, FINDING_WARNING, FOUND_IMAGES, NULL, "load it on another node, or push it to a registry",
	            "%s, and only node %s has it: %s", which, name_of(p->from), why);
}

static void plan_image(struct spares *s, const char *image, const char *service, struct spare_node *v, size_t n,
                       struct str_list *orders)
{
	struct spare_plan p = spare_plan(image, v, n);
	if (p.verdict == SPARE_FETCH) {
		strs_addf(orders, "@%s %s%s%.71s", p.to->node->meta.id, image, p.nameless ? " " : "",
		          p.nameless ? p.from->has->id : "");
		log_info("an image that no registry has gets a second copy image=%s node=%s", image, name_of(p.to));
	} else if (p.verdict >= SPARE_NAMELESS) {
		tell_alone(&s->alone, image, service, &p);
	}
	s->again |= p.verdict == SPARE_FETCH || p.verdict == SPARE_COMING;
}

static void read_answer(struct answer *a, const struct buf *record)
{
	if (sch_decode(&wire_holdings_schema, &a->all, record->data, record->len))
		sch_clear(&wire_holdings_schema, &a->all);
	LIST_EACH(&a->all.images, struct wire_holding, h)
		if (h->image)
			map_put(&a->by_image, h->image, h);
}

static void plan_all(struct runner *r, struct str_list *orders)
{
	struct spares *s = r->data;
	CLEAN_FREE struct spare_node *v = xcalloc(s->ask->records.count + 1, sizeof(*v));
	CLEAN_FREE struct answer *answers = xcalloc(s->ask->records.count + 1, sizeof(*answers));
	size_t n = 0;
	STORE_EACH(r->env->store, STORE_NODE, struct md_node, node) {
		if (!map_has(&s->ask->records, node->meta.id))
			continue;
		read_answer(&answers[n], map_get(&s->ask->records, node->meta.id));
		v[n] = (struct spare_node){ node, answers[n].all.room };
		n++;
	}

	CLEAN_MAP struct map needed = { 0 };
	needed_images(r->env->store, &needed);
	MAP_FOREACH(&needed, e) {
		for (size_t i = 0; i < n; i++)
			v[i].has = map_get(&answers[i].by_image, e->key);
		if (map_has(&s->asked, e->key))
			plan_image(s, e->key, e->value, v, n, orders);
	}

	for (size_t i = 0; i < n; i++) {
		sch_clear(&wire_holdings_schema, &answers[i].all);
		map_fini(&answers[i].by_image);
	}
}

static void conclude(struct runner *r)
{
	struct spares *s = r->data;
	CLEAN_FINDINGS struct findings before = s->alone;
	CLEAN_STRS struct str_list orders = { 0 };
	s->alone = (struct findings){ 0 };
	plan_all(r, &orders);

	for (size_t i = 0; i < s->alone.n; i++)
		if (i >= before.n || !streq(before.v[i].text, s->alone.v[i].text))
			log_warn("an image has no second copy reason=\"%s\"", s->alone.v[i].text);
	if (orders.n) {
		job_free(s->order);
		s->order = job_ask(r, &(struct rpc_question){ "spare", orders, ANSWERS_MS });
	}

	job_free(TAKE(s->ask));
	map_fini(&s->asked);
	wait_for(r, s->again ? SOON_MS : EVERY_MS);
}

/* ---- the question ---- */

static void ask_all(struct runner *r)
{
	struct spares *s = r->data;
	CLEAN_STRS struct str_list images = { 0 };
	needed_images(r->env->store, &s->asked);
	MAP_FOREACH(&s->asked, e)
		strs_add(&images, e->key);

	s->again = false;
	s->due = INT64_MAX;
	s->weight = images.n * store_count(r->env->store, STORE_NODE);
	if (images.n)
		s->ask = job_ask(r, &(struct rpc_question){ "holdings", images, ANSWERS_MS });
	else
		findings_fini(&s->alone); /* the next service plans a question */
}

static void pass(struct runner *r, struct store_tx *)
{
	struct spares *s = r->data;
	if (!s->due)
		wait_for(r, 3 * SOON_MS); /* nodes connect to a new leader first */
	else if (s->ask && s->ask->ended)
		conclude(r);
	else if (!s->ask && (s->due <= r->now || r->set_back))
		ask_all(r);
	runner_due(r, s->due);
}

static const char *image_of(const struct md_service *v)
{
	return v && v->spec.task.container ? v->spec.task.container->image : NULL;
}

static bool node_differs(const struct md_node *a, const struct md_node *b)
{
	return !a || !b || a->status.state != b->status.state || !a->manager != !b->manager ||
	       !a->description.disk != !b->description.disk;
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	struct spares *s = r->data;
	if (ev->object == STORE_SERVICE ? streq(image_of(ev->old), image_of(ev->new))
	                                : ev->object != STORE_NODE || !node_differs(ev->old, ev->new))
		return;
	s->again = true;
	if (!s->ask)
		wait_for(r, SOON_MS);
}

static void check(const struct runner *r, struct findings *out)
{
	findings_add_copies(out, &((struct spares *)r->data)->alone);
}

static void close_all(struct runner *r)
{
	struct spares *s = r->data;
	job_free(s->ask);
	job_free(s->order);
	map_fini(&s->asked);
	findings_fini(&s->alone);
}

const struct feature_jobs images_jobs = { sizeof(struct spares), .pass = pass, .close = close_all, .on_event = on_event,
	                                  .check = check };
