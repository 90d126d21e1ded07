/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/images/spares_uv.h"

#include "base/log.h"
#include "base/mem.h"
#include "control/features/images/needed.h"
#include "control/features/images/spare.h"
#include "control/loop/handle_uv.h"

#define SOON_MS 3000 /* tasks fetch their images first, and that may be the second copy */
#define EVERY_MS 30000
#define ANSWERS_MS 10000 /* a node that does not answer neither counts nor gets a copy */

struct answer {
	struct wire_holdings all;
	struct map by_image; /* -> struct wire_holding, in all */
};
struct spares {
	struct store *store;
	struct mux *mux;
	uv_timer_t timer;
	uint64_t due;        /* of the next call, uv_now; 0: none is planned */
	struct rpc_ask *ask; /* the call "holdings" */
	struct rpc_ask *order;
	bool again;         /* something has changed since the call began */
	size_t weight;      /* nodes times images of the last call */
	struct map asked;   /* images */
	struct map answers; /* node id -> struct answer */
	struct map alone;   /* image -> struct doctor_problem */
};

static void on_timer(uv_timer_t *t);

/* A large cluster is asked less often: a thousand nodes with a thousand images take a thousand seconds more. */
static void wait_for(struct spares *s, uint64_t ms)
{
	ms += s->weight / (ms == EVERY_MS ? 1 : 20);
	uint64_t due = uv_now(s->timer.loop) + ms;
	if (s->due && s->due <= due)
		return;
	s->due = due;
	uv_timer_start(&s->timer, on_timer, ms, 0);
}

static void forget_answers(struct spares *s)
{
	MAP_FOREACH(&s->answers, e) {
		struct answer *a = e->value;
		sch_clear(&wire_holdings_schema, &a->all);
		map_fini(&a->by_image);
		free(a);
	}
	map_fini(&s->answers);
	map_fini(&s->asked);
}

static void problems_fini(struct map *problems)
{
	MAP_FOREACH(problems, e) {
		struct doctor_problem *p = e->value;
		free(p->text);
		free(p->mend);
		free(p);
	}
	map_fini(problems);
}

/* ---- what follows from the answers ---- */

static const char *name_of(const struct spare_node *x)
{
	return x->node->description.hostname ? x->node->description.hostname : x->node->meta.id;
}

static struct doctor_problem *problem_of(const char *image, const char *service, const struct spare_plan *p)
{
	struct doctor_problem *out = XNEW(struct doctor_problem);
	const struct wire_holding *has = p->from->has;
	CLEAN_FREE char *which = xasprintf("image %.*s of service %s is in no registry", (int)strcspn(image, "@"),
	                                   image, service ? service : "");
	CLEAN_FREE char *why = p->to ? xasprintf("%s could not fetch it: %.200s", name_of(p->to), p->to->has->error)
	                             : xstrdup("no other node has room for it, or each has another of that name");
	if (p->verdict == SPARE_NAMELESS) {
		out->text = xasprintf("%s, and the worker that had it is gone or has removed it; node %s has a copy "
		                      "without a name",
		                      which, name_of(p->from));
		out->mend = xasprintf("if you trust what that worker has built, run on %s: docker tag %.19s %s",
		                      name_of(p->from), has->id, image);
	} else {
		out->text = xasprintf("%s, and only node %s has it: %s", which, name_of(p->from), why);
		out->mend = xstrdup("load it on another node, or push it to a registry");
	}
	return out;
}

static void on_ordered(void *arg)
{
	((struct spares *)arg)->order = NULL;
}

static void send_orders(struct spares *s, const struct str_list *orders)
{
	static const struct rpc_ask_ops ops = { .on_end = on_ordered };
	rpc_ask_cancel(s->order);
	s->order = rpc_ask(s->timer.loop, s->mux, s->store, &(struct rpc_question){ "spare", *orders, ANSWERS_MS },
	                   &ops, s);
}

/* Returns whether a copy is under way. */
static bool plan_image(struct spares *s, const char *image, const char *service, struct spare_node *v, size_t n,
                       struct str_list *orders)
{
	for (size_t i = 0; i < n; i++)
		v[i].has = map_get(&((struct answer *)map_get(&s->answers, v[i].node->meta.id))->by_image, image);
	struct spare_plan p = spare_plan(image, v, n);
	if (p.verdict == SPARE_FETCH) {
		CLEAN_FREE char *order = xasprintf("@%s %s%s%.71s", p.to->node->meta.id, image, p.nameless ? " " : "",
		                                   p.nameless ? p.from->has->id : "");
		strs_add(orders, order);
		log_info("an image that no registry has gets a second copy image=%s node=%s", image, name_of(p.to));
	} else if (p.verdict >= SPARE_NAMELESS) {
		map_put(&s->alone, image, problem_of(image, service, &p));
	}
	return p.verdict == SPARE_FETCH || p.verdict == SPARE_COMING;
}

static void conclude(struct spares *s)
{
	CLEAN_FREE struct spare_node *v = xcalloc(s->answers.count + 1, sizeof(*v));
	struct map needed = { 0 }, before = s->alone;
	struct str_list orders = { 0 };
	size_t n = 0;
	s->alone = (struct map){ 0 };
	STORE_EACH(s->store, STORE_NODE, struct md_node, node) {
		const struct answer *a = map_get(&s->answers, node->meta.id);
		if (a)
			v[n++] = (struct spare_node){ node, a->all.room };
	}
	needed_images(s->store, &needed);
	MAP_FOREACH(&needed, e)
		if (map_has(&s->asked, e->key))
			s->again |= plan_image(s, e->key, e->value, v, n, &orders);
	MAP_FOREACH(&s->alone, e)
		if (!map_has(&before, e->key))
			log_warn("an image has no second copy reason=\"%s\"",
			         ((struct doctor_problem *)e->value)->text);
	if (orders.n)
		send_orders(s, &orders);
	strs_clear(&orders);
	map_fini(&needed);
	problems_fini(&before);
	forget_answers(s);
	wait_for(s, s->again ? SOON_MS : EVERY_MS);
}

/* ---- the question ---- */

static void on_record(void *arg, const char *node, const char *record, size_t len)
{
	struct spares *s = arg;
	if (map_has(&s->answers, node))
		return;
	struct answer *a = XNEW(struct answer);
	if (sch_decode(&wire_holdings_schema, &a->all, record, len))
		sch_clear(&wire_holdings_schema, &a->all);
	for (size_t i = 0; i < a->all.images.n; i++)
		if (a->all.images.v[i].image)
			map_put(&a->by_image, a->all.images.v[i].image, &a->all.images.v[i]);
	map_put(&s->answers, node, a);
}

static void on_end(void *arg)
{
	struct spares *s = arg;
	s->ask = NULL;
	conclude(s);
}

static void ask_all(struct spares *s)
{
	static const struct rpc_ask_ops ops = { on_record, NULL, on_end };
	CLEAN_STRS struct str_list images = { 0 };
	needed_images(s->store, &s->asked);
	MAP_FOREACH(&s->asked, e)
		strs_add(&images, e->key);
	s->again = false;
	s->due = 0;
	s->weight = images.n * store_count(s->store, STORE_NODE);
	if (images.n) {
		s->ask = rpc_ask(s->timer.loop, s->mux, s->store,
		                 &(struct rpc_question){ "holdings", images, ANSWERS_MS }, &ops, s);
	} else {
		problems_fini(&s->alone); /* the next service starts the timer again */
	}
}

static void on_timer(uv_timer_t *t)
{
	struct spares *s = CONTAINER_OF(t, struct spares, timer);
	ask_all(s);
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

static void on_store(void *arg, const struct store_event *ev)
{
	struct spares *s = arg;
	if (ev->object == STORE_SERVICE ? streq(image_of(ev->old), image_of(ev->new))
	                                : ev->object != STORE_NODE || !node_differs(ev->old, ev->new))
		return;
	s->again = true;
	if (!s->ask)
		wait_for(s, SOON_MS);
}

/* ---- life ---- */

struct spares *spares_open(uv_loop_t *loop, struct store *store, struct mux *mux)
{
	struct spares *s = XNEW(struct spares);
	s->store = store;
	s->mux = mux;
	(void)uv_timer_init(loop, &s->timer); /* cannot fail */
	store_watch(s->store, on_store, s);
	wait_for(s, 3 * SOON_MS); /* nodes connect to a new leader first */
	return s;
}

void spares_close(struct spares *s)
{
	if (!s)
		return;
	store_unwatch(s->store, on_store, s);
	rpc_ask_cancel(s->ask);
	rpc_ask_cancel(s->order);
	forget_answers(s);
	problems_fini(&s->alone);
	handle_close_free(&s->timer, s);
}

void spares_report(const struct spares *s, struct doctor_report *r)
{
	if (!s)
		return;
	MAP_FOREACH(&s->alone, e) {
		const struct doctor_problem *p = e->value;
		*LIST_ADD(&r->problems) = (struct doctor_problem){ DOCTOR_WARNING, xstrdup("images"), xstrdup(p->text),
			                                           xstrdup(p->mend) };
	}
}
