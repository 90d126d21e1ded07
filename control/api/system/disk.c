/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker system df, and the prune of the build cache. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/measure.h"
#include "control/agent/volume/volume.h"
#include "control/api/common/filters.h"
#include "control/api/engine/containers.h"
#include "control/api/images/images.h"
#include "control/api/system/handlers.h"
#include "control/image/build_cache.h"

#define CACHE_ID "buildah"

struct df {
	struct req *r;
	bool images, containers, volumes, cache; /* which sections the request asks for */
	struct str_list dirs;                    /* directories to measure: of containers, volumes and the cache */
	struct str_list ids, names;
	struct build_cache built;
};

static bool take_container(void *arg, const struct agent_container *c)
{
	struct df *d = arg;
	CLEAN_FREE char *upper = agent_container_upper(c);
	strs_add(&d->ids, c->id);
	strs_add(&d->dirs, upper);
	return true;
}

static bool take_volume(void *arg, const struct agent_volume *v)
{
	struct df *d = arg;
	strs_add(&d->names, v->name);
	strs_add(&d->dirs, smap_get(&v->options, "device") ? "" : v->mountpoint);
	return true;
}

static void write_images(struct jw *w, struct api *a, int minor)
{
	const struct image *const *all = NULL;
	struct images *im = api_images(a);
	size_t n = im ? images_list(im, &all) : 0;
	const struct image **used = xcalloc(n + 1, sizeof(*used));
	size_t n_used = 0;
	for (size_t i = 0; i < n; i++)
		if (api_image_containers(a, all[i]->id) > 0)
			used[n_used++] = all[i];
	jw_kint(w, "LayersSize", im ? images_bytes(im, all, n) : 0);
	jw_kint(w, "LayersInUse", im ? images_bytes(im, used, n_used) : 0); /* for meshctl */
	free(used);
	jw_kopen(w, "Images", '[');
	for (size_t i = 0; i < n; i++)
		view_image_summary(w, im, all[i], &all[i]->tags, api_image_containers(a, all[i]->id),
		                   images_shared_bytes(im, all[i]), minor);
	jw_close(w, ']');
}

static void write_containers(struct jw *w, struct api *a, const struct df *d, const int64_t *bytes)
{
	struct agent_container c;
	int64_t now = clock_wall_ns();
	jw_kopen(w, "Containers", '[');
	for (size_t i = 0; i < d->ids.n; i++)
		if (agent_find_container(api_agent(a), d->ids.v[i], &c, NULL) == 0)
			view_container_summary(w, a, &c, now, bytes[i], 0);
	jw_close(w, ']');
}

static void write_volumes(struct jw *w, struct api *a, const struct df *d, const int64_t *bytes)
{
	struct agent_volume v;
	jw_kopen(w, "Volumes", '[');
	for (size_t i = 0; i < d->names.n; i++) {
		if (agent_volume_get(api_agent(a), d->names.v[i], &v, NULL))
			continue;
		view_volume_usage(w, &v, bytes[i], agent_volume_in_use(api_agent(a), v.name));
		sch_clear(&agent_volume_schema, &v);
	}
	jw_close(w, ']');
}

static void take_cache(struct df *d, const struct images *im)
{
	CLEAN_FREE char *dir = images_cache_dir(im);
	d->built = images_cache(im);
	if (d->built.used_at)
		strs_add(&d->dirs, dir);
}

/* The whole cache is one record. bytes is read only if there is a cache. */
static void write_cache(struct jw *w, const struct build_cache *cache, const int64_t *bytes)
{
	jw_kopen(w, "BuildCache", '[');
	if (cache->used_at) {
		jw_open(w, '{');
		jw_kstr(w, "ID", CACHE_ID);
		jw_kstr(w, "Type", "regular");
		jw_kstr(w, "Description", "the layers of earlier builds");
		jw_kbool(w, "InUse", cache->in_use);
		jw_kbool(w, "Shared", false);
		jw_kint(w, "Size", *bytes > 0 ? *bytes : 0);
		jw_ktime(w, "CreatedAt", cache->used_at);
		jw_ktime(w, "LastUsedAt", cache->used_at);
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void on_measured(void *arg, const int64_t *bytes)
{
	CLEAN_FREE struct df *d = arg;
	struct jw w = { 0 };
	if (req_live(d->r)) {
		struct api *a = d->r->api;
		jw_open(&w, '{');
		if (d->images)
			write_images(&w, a, d->r->minor);
		if (d->containers)
			write_containers(&w, a, d, bytes);
		if (d->volumes)
			write_volumes(&w, a, d, bytes + d->ids.n);
		if (d->cache)
			write_cache(&w, &d->built, bytes + d->ids.n + d->names.n);
		req_reply_close(d->r, 200, &w);
	}
	req_unref(d->r);
	strs_clear(&d->dirs);
	strs_clear(&d->ids);
	strs_clear(&d->names);
}

/* ?type= can be repeated. Without it all sections are answered. */
static bool kinds(struct req *r, struct df *d)
{
	CLEAN_STRS struct str_list types = { 0 };
	const char *odd = NULL;
	req_query_all(r, "type", &types);
	d->images = d->containers = d->volumes = d->cache = !types.n;
	for (size_t i = 0; i < types.n; i++) {
		const char *t = types.v[i];
		bool *one = streq(t, "image")         ? &d->images
		            : streq(t, "container")   ? &d->containers
		            : streq(t, "volume")      ? &d->volumes
		            : streq(t, "build-cache") ? &d->cache
		                                      : NULL;
		if (one)
			*one = true;
		else
			odd = t;
	}
	if (odd)
		req_error(r, 400, "unknown object type: %.60s", odd);
	return !odd;
}

void api_df(struct req *r)
{
	struct df asked = { 0 };
	struct agent *agent = api_agent(r->api);
	if (!kinds(r, &asked))
		return;
	struct df *d = XNEW(struct df);
	*d = asked;
	d->r = req_ref(r);
	if (agent && d->containers)
		agent_each_container(agent, true, take_container, d);
	if (agent && d->volumes)
		agent_each_volume(agent, take_volume, d);
	if (agent && d->cache && api_images(r->api))
		take_cache(d, api_images(r->api));
	if (agent)
		agent_measure(agent, &d->dirs, on_measured, d);
	else
		on_measured(d, (const int64_t[]){ 0 });
}

static void on_cache_removed(void *arg, int64_t bytes)
{
	CLEAN_REQ struct req *r = arg;
	struct jw w = jw_begin('{');
	jw_kraw(&w, "CachesDeleted", bytes ? "[\"" CACHE_ID "\"]" : "null");
	jw_kint(&w, "SpaceReclaimed", bytes);
	req_reply_close(r, 200, &w);
}

/* The cache is one object, whose time is that of the last build. It has none of the other properties. */
void api_build_prune(struct req *r)
{
	struct facts {
		int64_t used;
		const char *nothing;
	};
#define FACT(member) offsetof(struct facts, member)
	static const struct filter_def filters[] = {
		{ "description", FILTER_EXACT, FACT(nothing) }, { "id", FILTER_EXACT, FACT(nothing) },
		{ "immutable", FILTER_EXACT, FACT(nothing) },   { "inuse", FILTER_EXACT, FACT(nothing) },
		{ "label", FILTER_EXACT, FACT(nothing) },       { "label!", FILTER_EXACT, FACT(nothing) },
		{ "mutable", FILTER_EXACT, FACT(nothing) },     { "parent", FILTER_EXACT, FACT(nothing) },
		{ "private", FILTER_EXACT, FACT(nothing) },     { "shared", FILTER_EXACT, FACT(nothing) },
		{ "type", FILTER_EXACT, FACT(nothing) },        { "until", FILTER_UNTIL, FACT(used) },
		{ "unused-for", FILTER_UNTIL, FACT(used) },     { NULL },
	};
	static const char *const keeps[] = { "keep-storage", "reserved-space", "max-used-space", "min-free-space" };
	struct images *im = api_images(r->api);
	struct facts cache = { im ? images_cache_idle_since(im) : 0, "" };
	struct filters f = { 0 };
	if (req_filters(r, filters, &f))
		return;
	bool goes = cache.used && filters_match(&f, &cache);
	filters_clear(&f);
	/* A request to keep some of the cache keeps all of it. */
	for (size_t i = 0; i < ARRAY_SIZE(keeps); i++)
		goes = goes && strtoll(req_query(r, keeps[i]) ?: "", NULL, 10) <= 0;
	if (goes)
		images_cache_remove(im, on_cache_removed, req_ref(r));
	else
		on_cache_removed(req_ref(r), 0);
}
