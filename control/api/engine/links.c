/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names that containers have by links of others (docker run --link, on the network "bridge"). */
#include <string.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/standalone/networks.h"
#include "control/api/engine/containers.h"
#include "control/model/objects/network.h"

typedef void (*link_fn)(void *arg, const char *owner, const char *link);

/* Calls fn with each link of a container on "bridge", "TARGET:ALIAS". */
static void each_link(struct agent *a, const struct agent_container *c, link_fn fn, void *arg)
{
	const struct md_task_spec *s = &c->task->spec;
	if (!md_task_standalone(c->task) || !s->networks.n || !s->networks.v[0].links.n)
		return;
	const struct md_network *n = agent_find_network(a, s->networks.v[0].target);
	if (n && streq(n->spec.name, "bridge"))
		for (size_t i = 0; i < s->networks.v[0].links.n; i++)
			fn(arg, c->name, s->networks.v[0].links.v[i]);
}

/* "db:/mysql" is the same as "db:mysql". */
static const char *alias_of(const char *link)
{
	const char *colon = strchr(link, ':'), *alias = colon ? colon + 1 : link;
	return alias + (*alias == '/');
}

struct linked {
	struct jw *w;
	struct agent *agent;
	const struct agent_container *to;
};

static void write_link(void *arg, const char *owner, const char *link)
{
	const struct linked *l = arg;
	size_t n = strcspn(link, ":");
	bool named = strlen(l->to->name) == n && !strncmp(link, l->to->name, n);
	if (!named && (n < 12 || strncmp(link, l->to->id, n) != 0))
		return;
	CLEAN_FREE char *name = xasprintf("/%s/%s", owner, link[n] ? alias_of(link) : l->to->name);
	jw_str(l->w, name);
}

static bool write_links(void *arg, const struct agent_container *c)
{
	each_link(((struct linked *)arg)->agent, c, write_link, arg);
	return true;
}

void view_link_names(struct jw *w, struct api *a, const struct agent_container *c)
{
	if (md_task_standalone(c->task))
		agent_each_container(api_agent(a), true, write_links, &(struct linked){ w, api_agent(a), c });
}

struct sought {
	const char *alias;
	char *target;
};

static void match_link(void *arg, const char *, const char *link)
{
	struct sought *s = arg;
	size_t n = strcspn(link, ":");
	if (!s->target && streq(alias_of(link), s->alias))
		s->target = xstrndup(link, n);
}

void api_container_inspect_link(struct req *r)
{
	struct agent_container c;
	struct sought s = { .alias = r->arg[1] };
	if (!req_container(r, &c))
		return;
	each_link(api_agent(r->api), &c, match_link, &s);
	if (!s.target) {
		req_error(r, 404, "No such container: %.300s/%.300s", r->arg[0], r->arg[1]);
		return;
	}
	free(r->arg[0]);
	r->arg[0] = s.target;
	api_container_inspect(r);
}
