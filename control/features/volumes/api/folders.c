/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The question that meshctl asks before a deploy about the stack's mounts, and the owner's answer if it stops. */
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "control/api/mesh/handlers.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/folders/deploy.h"
#include "control/features/volumes/folders/history.h"
#include "control/manager/admission/stack_owner.h"
#include "control/model/json.h"
#include "control/model/objects/service.h"
#include "control/model/wire/wire.h"

#define NODES_MS 5000
#define OTHERS_MAX 8192

static void answer(struct req *r, const struct store *s, const struct map *records)
{
	struct map disks = { 0 };
	struct jw w = { 0 };

	api_disks_init(&disks, records);
	deploy_decide(s, &disks, clock_wall_ns(), r->data);
	api_disks_fini(&disks);

	md_json_write(&w, &deploy_mounts_schema, r->data);
	req_reply_json(r, 200, &w);
}

static bool are_valid(const struct deploy_mounts *all)
{
	LIST_EACH(&all->mounts, const struct deploy_mount, m)
		if (!m->service || !m->target || !m->source || *m->source != '/')
			return false;
	LIST_EACH(&all->others, const struct deploy_mount, m)
		if (!m->service || !m->target || !m->source || m->relative)
			return false;
	return all->mounts.n <= WIRE_PATHS_MAX && all->others.n <= OTHERS_MAX;
}

static bool are_of_stack(const struct req *r, const struct deploy_mounts *all)
{
	LIST_EACH(&all->mounts, const struct deploy_mount, m) {
		const struct md_service *svc = store_by_name(r->store, STORE_SERVICE, m->service);
		bool own = svc ? stack_owns(r->store, r->stack, STORE_SERVICE, svc)
		               : stack_may_name(r->store, r->stack, m->service);
		if (!own || !streq(m->stack, r->stack))
			return false;
	}
	return true;
}

/* A stack's key must not learn what the nodes have at other paths. */
static void keep_paths_of_stack(const struct req *r, struct str_list *paths)
{
	struct str_list own = { 0 };
	for (size_t i = 0; i < paths->n; i++) {
		const struct md_mount m = { .type = MD_MOUNT_BIND, .source = paths->v[i] };
		CLEAN_FREE char *name = folder_name(m.source);
		if (stack_uses_volume(r->store, r->stack, name) || stack_owns_mount(r->store, r->stack, &m))
			strs_add(&own, m.source);
	}
	strs_clear(paths);
	*paths = own;
}

void api_mesh_folders(struct req *r)
{
	struct deploy_mounts *all = req_decode_data(r, &deploy_mounts_schema);
	if (!all)
		return;
	if (!are_valid(all)) {
		req_error(r, 400,
		          "expected at most %d Mounts with Service, Target and an absolute Source, and %d Others with "
		          "Service, Target and Source",
		          WIRE_PATHS_MAX, OTHERS_MAX);
		return;
	}

	LIST_EACH(&all->others, const struct deploy_mount, m)
		sch_copy(&deploy_mount_schema, LIST_ADD(&all->mounts), m);
	sch_list_clear(&deploy_mount_schema, &all->others);

	if (r->stack && !are_of_stack(r, all)) {
		req_error(r, 403, "Service: this key may ask only about the services of stack %s", r->stack);
		return;
	}

	CLEAN_STRS struct str_list paths = { 0 };
	bool asks = deploy_questions(r->store, all, &paths);
	if (r->stack)
		keep_paths_of_stack(r, &paths);
	if (asks)
		api_collect_then(r, NODES_MS, WIRE_VOLUMES_CALL, &paths, answer);
	else
		answer(r, r->store, &(struct map){ 0 });
}

static int keep_answer(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const char *service = req_query(r, "service");
	const char *target = req_query(r, "target");
	const char *word = req_query(r, "answer");
	bool keeps = streq(word, "keep");

	if (!service || !target || (!keeps && !streq(word, "follow")))
		return mesh_fail(err, MESH_E_INVALID, "expected service, target, and the answer keep or follow");
	return history_answer(tx, service, target, keeps ? MD_ANSWER_KEEP : MD_ANSWER_FOLLOW, err);
}

void api_mesh_folders_answer(struct req *r)
{
	req_change(r, keep_answer, req_reply_no_content);
}
