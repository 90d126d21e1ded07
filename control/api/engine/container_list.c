/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Filters of the container list and of prune. */

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/measure.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/api/common/filters.h"
#include "control/api/common/stack_key.h"
#include "control/api/engine/containers.h"
#include "control/model/network/builtin_networks.h"
#include "control/model/container/host_config.h"
#include "control/model/objects/network.h"

/* The facts that filters are compared with. */
struct facts {
	const char *id, *status, *health;
	struct str_list names, images, networks, volumes, published, exposed;
	struct str_map labels;
	const struct str_map *labels_at;
	int64_t created, exited;
	bool is_task;
	bool lineage; /* a filter asks for the ancestors of its image, which take reading files */
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def list_filters[] = {
	{ "ancestor", FILTER_ANY, FACT(images), NULL },
	{ "before", FILTER_BEFORE, FACT(created), NULL },
	{ "exited", FILTER_NUMBER, FACT(exited), NULL },
	{ "expose", FILTER_PORTS, FACT(exposed), NULL },
	{ "health", FILTER_EXACT, FACT(health), " starting healthy unhealthy none " },
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "is-task", FILTER_BOOL, FACT(is_task), NULL },
	{ "label", FILTER_LABELS, FACT(labels_at), NULL },
	{ "name", FILTER_PATTERNS, FACT(names), NULL },
	{ "network", FILTER_ANY, FACT(networks), NULL },
	{ "publish", FILTER_PORTS, FACT(published), NULL },
	{ "since", FILTER_SINCE, FACT(created), NULL },
	{ "status", FILTER_EXACT, FACT(status), " created restarting running removing paused exited dead " },
	{ "volume", FILTER_ANY, FACT(volumes), NULL },
	{ NULL, 0, 0, NULL },
};
static const struct filter_def prune_filters[] = {
	{ "label", FILTER_LABELS, FACT(labels_at), NULL },
	{ "label!", FILTER_NO_LABELS, FACT(labels_at), NULL },
	{ "until", FILTER_UNTIL, FACT(created), NULL },
	{ NULL, 0, 0, NULL },
};

static void take_mount(void *arg, const struct agent_mount *m)
{
	struct facts *f = arg;
	strs_add(&f->volumes, *m->name ? m->name : m->source);
	strs_add(&f->volumes, m->target);
}

static void take_networks(struct facts *f, struct agent *agent, const struct agent_container *c)
{
	const struct md_task *t = c->task, *lease;
	const struct md_attachment_spec *at = t->spec.attachment;
	for (size_t i = 0; i < t->attachments.n; i++)
		strs_add(&f->networks, t->attachments.v[i].network.s);
	for (size_t i = 0; i < t->spec.networks.n; i++)
		strs_add(&f->networks, t->spec.networks.v[i].target);
	for (size_t i = 0; (lease = lease_nth(agent, c->id, i)); i++)
		strs_add(&f->networks, lease->attachments.v[0].network.s);
	if (!f->networks.n)
		strs_add(&f->networks, at && at->no_network ? "none" : "bridge");
}

/* A port is published by either number: the engine goes by the host's, its manual by the container's. */
static void take_ports(struct facts *f, const struct image *im, const struct md_task *t)
{
	LIST_EACH(&t->endpoint.ports, const struct md_port, p) {
		const char *protocol = p->protocol ? md_protocol_names.names[p->protocol] : "tcp";
		CLEAN_FREE char *inside = xasprintf("%u/%s", p->target, protocol);
		CLEAN_FREE char *outside = xasprintf("%u/%s", p->published ? p->published : p->target, protocol);
		strs_add(&f->exposed, inside);
		if (p->mode != MD_PUBLISH_HOST)
			continue;
		strs_add(&f->published, inside);
		strs_add(&f->published, outside);
	}
	md_exposed_ports(t, im ? &im->config.exposed : NULL, &f->exposed);
}

static void take_ancestors(struct facts *f, struct images *images, const char *id)
{
	const struct image *const *all, *mine = images_kept(images, id);
	size_t n = mine && f->lineage ? images_list(images, &all) : 0;
	strs_add(&f->images, id);
	for (size_t i = 0; i < n; i++)
		if (images_descends(images, mine, all[i]))
			strs_add(&f->images, all[i]->id);
}

static void facts_take(struct facts *f, struct api *a, const struct agent_container *c, bool lineage)
{
	CLEAN_FREE char *slashed = xasprintf("/%s", c->name);
	bool exited = streq(container_state(c), "exited");
	*f = (struct facts){ .id = c->id,
		             .status = container_state(c),
		             .health = c->health && *c->health ? c->health : "none",
		             .labels_at = &f->labels,
		             .created = c->created_at,
		             .exited = exited ? c->exit_code : INT64_MIN,
		             .lineage = lineage,
		             .is_task = !md_task_standalone(c->task) };
	container_labels(c, &f->labels);
	strs_add(&f->names, c->name);
	strs_add(&f->names, slashed);
	take_ancestors(f, agent_images(api_agent(a)), c->image_id);
	strs_add(&f->images, container_image(c));
	agent_each_mount(api_agent(a), c, take_mount, f);
	take_networks(f, api_agent(a), c);
	take_ports(f, images_kept(agent_images(api_agent(a)), c->image_id), c->task);
}

static void facts_clear(struct facts *f)
{
	struct str_list *lists[] = { &f->names, &f->images, &f->networks, &f->volumes, &f->published, &f->exposed };
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		strs_clear(lists[i]);
	smap_clear(&f->labels);
}

static bool matches(struct api *a, const struct filters *f, const struct agent_container *c)
{
	struct facts facts;
	facts_take(&facts, a, c, filters_get(f, "ancestor"));
	bool ok = filters_match(f, &facts);
	facts_clear(&facts);
	return ok;
}

/* ---- filter values that name other objects ---------------------------------------------------------- */

static int when_made(void *arg, const char *value, int64_t *at, struct mesh_err *err)
{
	struct agent_container c;
	int rc = arg ? agent_find_container(arg, value, &c, err)
	             : mesh_fail(err, MESH_E_NOT_FOUND, "No such container: %.300s", value);
	*at = rc ? 0 : c.created_at;
	return rc;
}

/* Replaces an image's name or the beginning of its id by the id. An image that does not exist matches nothing. */
static void resolve_images(const struct filters *f, struct agent *agent)
{
	struct str_list *l = filters_get(f, "ancestor");
	for (size_t i = 0; l && agent && i < l->n; i++) {
		const struct image *im = images_find(agent_images(agent), l->v[i]);
		if (im)
			str_set(&l->v[i], im->id);
	}
}

static void resolve_networks(const struct filters *f, struct api *a)
{
	struct str_list *l = filters_get(f, "network");
	const struct store *s = a->ops->store(a->arg);
	for (size_t i = 0, given = l ? l->n : 0; i < given; i++) {
		const char *local = md_builtin_network(l->v[i]);
		const struct md_network *own = api_agent(a) ? agent_find_network(api_agent(a), l->v[i]) : NULL;
		const void *n = worker_overlay(a, l->v[i]);
		if (own)
			strs_add(l, own->meta.id);
		if (own || local)
			str_set(&l->v[i], local ? local : own->meta.id);
		else if (s ? store_find(s, STORE_NETWORK, l->v[i], &n, NULL) == 0 : n != NULL)
			str_set(&l->v[i], ((const struct md_meta *)n)->id);
	}
}

static int resolve(struct filters *f, struct api *a, struct mesh_err *err)
{
	int rc = filters_refer(f, "before", when_made, api_agent(a), err);
	if (!rc)
		rc = filters_refer(f, "since", when_made, api_agent(a), err);
	resolve_images(f, api_agent(a));
	resolve_networks(f, a);
	return rc;
}

/* ---- list ------------------------------------------------------------------------------------- */

struct listing {
	struct req *r;
	struct filters f;
	struct str_list ids, dirs; /* newest first, as the engine lists them */
};

static void answer(void *arg, const int64_t *bytes)
{
	CLEAN_FREE struct listing *ls = arg;
	struct agent *agent = req_live(ls->r) ? api_agent(ls->r->api) : NULL;
	int64_t now = clock_wall_ns();
	struct agent_container c;
	struct jw w = jw_begin('[');
	for (size_t i = 0; agent && i < ls->ids.n; i++)
		if (agent_find_container(agent, ls->ids.v[i], &c, NULL) == 0)
			view_container_summary(&w, ls->r->api, &c, now, bytes ? bytes[i] : -1, ls->r->minor);
	req_reply_close(ls->r, 200, &w);
	req_unref(ls->r);
	strs_clear(&ls->ids);
	strs_clear(&ls->dirs);
}

static bool take_container(void *arg, const struct agent_container *c)
{
	struct listing *ls = arg;
	CLEAN_FREE char *upper = agent_container_upper(c);
	if (!matches(ls->r->api, &ls->f, c) || !stack_key_sees(ls->r, STORE_TASK, c->task))
		return true;
	strs_add(&ls->ids, c->id);
	strs_add(&ls->dirs, upper);
	return true;
}

/* Turns the order from oldest first to newest first, and keeps at most limit entries if limit > 0. */
static void turn(struct str_list *l, int64_t limit)
{
	for (size_t i = 0; i < l->n / 2; i++) {
		char *s = l->v[i];
		l->v[i] = l->v[l->n - 1 - i];
		l->v[l->n - 1 - i] = s;
	}
	while (limit > 0 && l->n > (size_t)limit)
		free(l->v[--l->n]);
}

void api_container_list(struct req *r)
{
	struct filters f = { 0 };
	struct mesh_err err = { 0 };
	struct agent *agent = api_agent(r->api);
	int64_t limit;
	if (req_filters(r, list_filters, &f))
		return;
	int rc = req_number(r, "limit", -1, &limit, &err);
	if (!rc)
		rc = resolve(&f, r->api, &err);
	if (rc) {
		req_fail(r, rc, &err);
		filters_clear(&f);
		return;
	}
	struct listing *ls = XNEW(struct listing);
	*ls = (struct listing){ .r = req_ref(r), .f = f };
	bool all = req_flag(r, "all") || limit > 0 || filters_get(&f, "status") || filters_get(&f, "exited");
	if (agent)
		agent_each_container(agent, all, take_container, ls);
	filters_clear(&ls->f);
	turn(&ls->ids, limit);
	turn(&ls->dirs, limit);
	if (agent && req_flag(r, "size"))
		agent_measure(agent, &ls->dirs, answer, ls);
	else
		answer(ls, NULL);
}

/* ---- prune ------------------------------------------------------------------------------------ */

/* docker run creates a container and starts it a moment later. Prune leaves a container of this age alone. */
#define MADE_JUST_NOW (60 * NS_PER_SEC)

struct pruning {
	struct req *r;
	struct filters f;
	int64_t now;
	struct str_list ids, dirs, done;
	size_t at;
	int64_t *bytes, freed;
};

static bool take_ended(void *arg, const struct agent_container *c)
{
	struct pruning *p = arg;
	bool unused = md_task_standalone(c->task) && streq(container_state(c), "created") &&
	              c->created_at < p->now - MADE_JUST_NOW;
	CLEAN_FREE char *upper = agent_container_upper(c);
	if ((!unused && (c->pid > 0 || !c->finished_at)) || !matches(p->r->api, &p->f, c))
		return true;
	strs_add(&p->ids, c->id);
	strs_add(&p->dirs, upper);
	return true;
}

static void prune_next(void *arg, int code, const struct mesh_err *)
{
	struct pruning *p = arg;
	struct agent_container c;
	/* The container may have been removed meanwhile: it counts as deleted. */
	if (p->at && (!code || code == MESH_E_NOT_FOUND)) {
		strs_add(&p->done, p->ids.v[p->at - 1]);
		p->freed += p->bytes[p->at - 1];
	}
	struct agent *agent = req_live(p->r) ? api_agent(p->r->api) : NULL;
	while (agent && p->at < p->ids.n) {
		const char *id = p->ids.v[p->at++];
		if (agent_find_container(agent, id, &c, NULL))
			continue;
		/* A container that was never started has a shim that waits for the start: force ends it. */
		agent_rm_container(agent, id, !c.finished_at, prune_next, p);
		return;
	}
	if (req_live(p->r)) {
		struct jw w = jw_begin('{');
		jw_key(&w, "ContainersDeleted");
		if (p->done.n)
			jw_strs(&w, &p->done);
		else
			jw_null(&w);
		jw_kint(&w, "SpaceReclaimed", p->freed);
		req_reply_close(p->r, 200, &w);
	}
	req_unref(p->r);
	strs_clear(&p->ids);
	strs_clear(&p->dirs);
	strs_clear(&p->done);
	filters_clear(&p->f);
	free(p->bytes);
	free(p);
}

static void on_measured(void *arg, const int64_t *bytes)
{
	struct pruning *p = arg;
	p->bytes = xcalloc(p->ids.n + 1, sizeof(*bytes));
	memcpy(p->bytes, bytes, p->ids.n * sizeof(*bytes));
	prune_next(p, 0, NULL);
}

void api_container_prune(struct req *r)
{
	struct filters f = { 0 };
	if (req_filters(r, prune_filters, &f))
		return;
	struct pruning *p = XNEW(struct pruning);
	*p = (struct pruning){ .r = req_ref(r), .f = f, .now = clock_wall_ns() };
	if (!api_agent(r->api)) {
		prune_next(p, 0, NULL);
		return;
	}
	agent_each_container(api_agent(r->api), true, take_ended, p);
	agent_measure(api_agent(r->api), &p->dirs, on_measured, p);
}
