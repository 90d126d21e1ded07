/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a drain of a node does with its data. */
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/features/volumes/moves/drain.h"

#include "base/os/clock.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/copies/users.h"
#include "control/manager/orchestrator/services/last_replica.h"
#include "control/manager/orchestrator/tasks/apart.h"

struct plan_writer {
	const struct store *s;
	struct jw w;
	struct str_list planned; /* The moves that were written so far take these volumes. */
};

static void write_group(void *arg, const struct move_group *g, int64_t bytes, const struct md_node *to, const char *why)
{
	struct plan_writer *x = arg;
	CLEAN_STRS struct str_list services = { 0 };
	CLEAN_STRS struct str_list containers = { 0 };

	for (size_t i = 0; i < g->volumes.n; i++) {
		const struct md_volume *v = store_by_name(x->s, STORE_VOLUME, g->volumes.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, g->from.s);
		strs_add_all(&containers, &c->containers);
	}
	VEC_EACH(&g->slots, const struct move_slot, s)
		strs_add_once(&services, s->service->spec.name);
	strs_add_all(&x->planned, &g->volumes);

	jw_open(&x->w, '{');
	jw_kstrs(&x->w, "Volumes", &g->volumes);
	jw_kstrs(&x->w, "Services", &services);
	jw_kstrs(&x->w, "Containers", &containers);
	jw_kint(&x->w, "Bytes", bytes);
	if (to)
		jw_kstr(&x->w, "To", md_node_name(to));
	else
		jw_kstr(&x->w, "Blocked", why);
	jw_close(&x->w, '}');
}

static void write_left(struct jw *w, const char *type, const char *source, const char *service)
{
	jw_open(w, '{');
	jw_kstr(w, "Type", type);
	jw_kstr(w, "Source", source);
	jw_kstr(w, "Service", service);
	jw_close(w, '}');
}

/* Writes the volumes that replicas use on the node, and that no move takes along. */
static void write_left_volumes(struct plan_writer *x, const struct md_node *n)
{
	STORE_EACH(x->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!c || c->shared || strs_has(&x->planned, v->name) || folder_is_name(v->name))
			continue;

		const struct md_task *t = volume_wanted_user(x->s, v->name, n->meta.id);
		if (t && t->slot && !smap_get(&t->service_labels, MD_LABEL_VOLUMES))
			write_left(&x->w, "volume", v->name, t->service_name);
	}
}

/* A task that has ended counts for a job or a sleeping service, because these may have no other tasks. */
static bool represents_service(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (!svc || !t->spec.container)
		return false;
	return md_task_wanted(t) || t->job_iteration || !md_service_wanted(svc);
}

/* Does the bind mount bind the task's service as a folder? */
static bool binds_service(const struct store *s, const struct md_task *t, const struct md_mount *m)
{
	CLEAN_VOLUME_USES struct md_volume_uses folders = { 0 };
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	volume_add_stored_task_folders(s, svc, t, &folders);
	replicas_settle_stored(s, svc, &folders);

	LIST_EACH(&folders.use, const struct md_volume_use, use) {
		const struct md_volume *v = store_by_name(s, STORE_VOLUME, use->name);
		const struct md_volume_copy *c = md_volume_copy_of(v, t->service_name);
		bool is_source = strstr(m->source, "{{") ? use->by_slot : path_same(m->source, use->path);
		if (is_source && use->affinity == MD_AFFINITY_REQUIRED && c && !c->shared)
			return true;

		const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
		if (is_source && use->of_member && md_volume_member(here, t->service_name, t->slot) && !here->shared)
			return true;
	}
	return false;
}

/* Writes the folders that keep their services on the node. */
static void write_folders(struct plan_writer *x, const struct md_node *n)
{
	STORE_EACH(x->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!folder_is_name(v->name) || !c || c->shared || strs_has(&x->planned, v->name))
			continue;

		const char *service = volume_tied_service(x->s, v, c);
		if (service)
			write_left(&x->w, "bind", md_volume_title(v), service);
	}
}

static void write_left_binds(struct jw *w, const struct store *s, const struct md_node *n)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	CLEAN_STRS struct str_list seen = { 0 };

	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		if (!represents_service(s, t) || strs_has(&seen, t->service.s))
			continue;
		strs_add(&seen, t->service.s);

		/* A global service starts no task elsewhere. */
		if (!t->slot)
			continue;
		LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
			if (md_mount_leaves_files(m) && !binds_service(s, t, m))
				write_left(w, "bind", m->source, t->service_name);
	}
}

void api_mesh_drain_plan(struct req *r)
{
	const void *found;
	struct mesh_err err = { 0 };
	int rc = api_find(r, STORE_NODE, &found, &err);
	if (!req_goes_on(r, rc, &err))
		return;

	const struct md_node *n = found;
	struct plan_writer x = { .s = r->store, .w = jw_begin('{') };
	jw_kstr(&x.w, "Hostname", md_node_name(n));
	jw_kopen(&x.w, "Moves", '[');
	drain_plan(r->store, n, clock_wall_ns(), write_group, &x);
	jw_close(&x.w, ']');

	jw_kopen(&x.w, "Left", '[');
	write_left_volumes(&x, n);
	write_left_binds(&x.w, r->store, n);
	jw_close(&x.w, ']');

	jw_kopen(&x.w, "Folders", '[');
	write_folders(&x, n);
	jw_close(&x.w, ']');

	CLEAN_STRS struct str_list members = { 0 };
	apart_drain_notes(r->store, n, &members);
	if (members.n)
		jw_kstrs(&x.w, "Members", &members);

	CLEAN_STRS struct str_list last = { 0 };
	last_replica_forecast(r->store, n, &last);
	if (last.n)
		jw_kstrs(&x.w, "LastReplicas", &last);

	strs_clear(&x.planned);
	req_reply_close(r, 200, &x.w);
}
