/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The question that meshctl asks before a deploy: which paths do the stack's relative mounts stand for? */
#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/folders/deploy.h"
#include "control/model/json.h"
#include "control/model/wire/wire.h"

#define NODES_MS 5000

static void answer(struct req *r, const struct store *s, const struct map *records)
{
	struct map disks = { 0 };
	struct jw w = { 0 };

	api_disks_init(&disks, records);
	deploy_decide(s, &disks, r->data);
	api_disks_fini(&disks);

	md_json_write(&w, &deploy_mounts_schema, r->data);
	req_reply_json(r, 200, &w);
}

static bool are_valid(const struct deploy_mounts *all)
{
	LIST_EACH(&all->mounts, const struct deploy_mount, m)
		if (!m->service || !m->target || !m->source || *m->source != '/')
			return false;
	return all->mounts.n <= WIRE_PATHS_MAX;
}

void api_mesh_folders(struct req *r)
{
	const struct deploy_mounts *all = req_decode_data(r, &deploy_mounts_schema);
	if (!all)
		return;
	if (!are_valid(all)) {
		req_error(r, 400, "expected at most %d mounts, each with Service, Target and an absolute Source",
		          WIRE_PATHS_MAX);
		return;
	}

	CLEAN_STRS struct str_list paths = { 0 };
	deploy_questions(r->store, all, &paths);
	if (paths.n)
		api_collect_then(r, NODES_MS, WIRE_VOLUMES_CALL, &paths, answer);
	else
		answer(r, r->store, &(struct map){ 0 });
}
