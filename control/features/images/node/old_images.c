/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/images/node/old_images.h"

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/image/build_cache.h"

#define EVERY_MS 600000
#define FILLING_MS 10000 /* instead, while the disk fills */

struct old_images {
	struct old_images_env env;
	struct rpc_request *asking;
	uint64_t looked_at; /* uv_now; 0: never */
	uint64_t wanted;
	uint64_t removed, bytes; /* since the daemon started */
};

struct old_images *old_images_new(const struct old_images_env *env)
{
	struct old_images *o = XNEW(struct old_images);
	o->env = *env;
	return o;
}

void old_images_free(struct old_images *o)
{
	rpc_leader_cancel(o->asking);
	free(o);
}

/* needs NULL: appends the images that go if no service needs them. */
static void choose(const struct old_images *o, const struct wire_needs *needs, struct str_list *ids)
{
	struct images *im = agent_images(o->env.agent);
	CLEAN_FREE const struct image **v = NULL;
	size_t n = images_unneeded(im, needs ? &needs->images : NULL, &v);
	CLEAN_FREE struct image_facts *facts = xcalloc(n + 1, sizeof(*facts));
	for (size_t i = 0; i < n; i++)
		facts[i] = images_facts(needs && o->wanted ? im : NULL, v[i]);
	const struct image_collection c = { .before = clock_wall_ns() - o->env.keep_ns,
		                            .wanted = o->wanted,
		                            .nodes = needs ? &needs->nodes : NULL };
	image_collect_plan(facts, n, &c, ids);
}

static void remove_all(struct old_images *o, const struct str_list *ids)
{
	struct images *im = agent_images(o->env.agent);
	struct images_gone gone = { 0 };
	struct mesh_err err = { 0 };
	for (size_t i = 0; i < ids->n; i++) {
		const struct image *img = images_find(im, ids->v[i]);
		CLEAN_FREE char *name = xstrdup(img && img->tags.n ? img->tags.v[0] : "");
		if (images_remove_unused(im, ids->v[i], &gone))
			log_info("an image that nothing needs was removed id=%.19s name=%s reason=\"%s\"", ids->v[i],
			         name, o->wanted ? "the disk fills" : "its age");
	}
	if (gone.deleted.n && images_settle(im, &err))
		log_warn("the index of images is not written reason=\"%s\"", err.msg);
	o->removed += gone.deleted.n;
	o->bytes += (uint64_t)gone.bytes;
	o->env.on_removed(o->env.arg, &gone);
	images_gone_clear(&gone);
}

static void on_needs(void *arg, const struct wire_needs *needs)
{
	struct old_images *o = arg;
	CLEAN_STRS struct str_list ids = { 0 };
	o->asking = NULL;
	if (!needs)
		return;
	images_note_needed(agent_images(o->env.agent), &needs->images);
	choose(o, needs, &ids);
	remove_all(o, &ids);
}

void old_images_check(struct old_images *o, uint64_t wanted)
{
	CLEAN_STRS struct str_list ids = { 0 };
	uint64_t now = uv_now(o->env.loop), every = wanted ? FILLING_MS : EVERY_MS;
	uint64_t half = (uint64_t)o->env.keep_ns / NS_PER_MS / 2;
	o->wanted = wanted;
	if (!o->env.keep_ns)
		return;

	/* No service needs the cache, so it goes before images do. A later check sees whether that was enough. */
	if (images_cache_collect(agent_images(o->env.agent), clock_wall_ns() - o->env.keep_ns, wanted > 0))
		return;
	if (o->asking || !o->env.leader->conn || (o->looked_at && now - o->looked_at < (half < every ? half : every)))
		return;
	o->looked_at = now;
	choose(o, NULL, &ids);
	if (ids.n)
		o->asking = rpc_leader_needs(o->env.leader, on_needs, o);
}

void old_images_prom(const struct old_images *o, struct buf *out)
{
	prom_family(out, "mesh_images_removed_total", "counter", "Images that this node has removed by itself.");
	prom_u64(out, "mesh_images_removed_total", o->removed, PROM_END);
	prom_family(out, "mesh_images_removed_bytes_total", "counter", "Bytes that this has freed.");
	prom_u64(out, "mesh_images_removed_bytes_total", o->bytes, PROM_END);
}
