/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a drain of a node does with its data. */
#include "control/features/volumes/moves/drain.h"

#include "base/os/clock.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/folders.h"

struct writing {
	const struct store *s;
	struct jw w;
	struct str_list planned; /* volumes */
};

static void write_group(void *arg, const struct move_group *g, int64_t bytes, const struct md_node *to, const char *why)
{
	struct writing *x = arg;
	CLEAN_STRS struct str_list services = { 0 }, containers = { 0 };
	for (size_t i = 0; i < g->volumes.n; i++)
		strs_add_all(
			&containers,
			&md_volume_copy_on(store_by_name(x->s, STORE_VOLUME, g->volumes.v[i]), g->from.s)->containers);
	VEC_EACH(&g->slots, const struct move_slot, s)
		strs_add_once(&services, s->service->spec.name);
	strs_add_all(&x->planned, &g->volumes);
	jw_open(&x->w, '{');
	jw_kstrs(&x->w, "Volumes", &g->volumes);
	jw_kstrs(&x->w, "Services", &services);
	jw_kstrs(&x->w, "Containers", &containers);
	jw_kint(&x->w, "Bytes", bytes);
	jw_kstr(&x->w, to ? "To" : "Blocked", to ? md_node_name(to) : why);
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

/* A service that sleeps has only tasks that have ended. */
static void write_binds(struct jw *w, const struct store *s, const struct md_node *n)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	CLEAN_STRS struct str_list seen = { 0 };
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
		if (!svc || !t->spec.container || folders_home(s, NULL, t) || strs_has(&seen, t->service.s) ||
		    (!md_task_wanted(t) && !t->job_iteration && md_service_wanted(svc)))
			continue;
		strs_add(&seen, t->service.s);
		LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
			if (t->slot && md_mount_leaves_files(m)) /* a global service starts no task elsewhere */
				write_left(w, "bind", m->source, t->service_name);
	}
}

void api_mesh_drain_plan(struct req *r)
{
	const void *found;
	struct mesh_err err = { 0 };
	if (!req_goes_on(r, api_find(r, STORE_NODE, &found, &err), &err))
		return;
	const struct md_node *n = found;
	struct writing x = { r->store, .w = jw_begin('{') };
	jw_kstr(&x.w, "Hostname", md_node_name(n));
	jw_kopen(&x.w, "Moves", '[');
	drain_plan(r->store, n, clock_wall_ns(), write_group, &x);
	jw_close(&x.w, ']');
	jw_kopen(&x.w, "Left", '[');
	STORE_EACH(r->store, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		const struct md_task *t = c && !c->shared && !strs_has(&x.planned, v->name)
		                                  ? volume_wanted_user(r->store, v->name, n->meta.id)
		                                  : NULL;
		if (t && t->slot && !smap_get(&t->service_labels, MD_LABEL_VOLUMES))
			write_left(&x.w, "volume", v->name, t->service_name);
	}
	write_binds(&x.w, r->store, n);
	jw_close(&x.w, ']');
	jw_kopen(&x.w, "Folders", '[');
	LIST_EACH(&n->folders, const struct md_folder, f)
		if (folder_binds(r->store, f))
			write_left(&x.w, "bind", f->path, f->service);
	jw_close(&x.w, ']');
	strs_clear(&x.planned);
	req_reply_close(r, 200, &x.w);
}
