/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/view.h"

#include "control/agent/core/agent_state.h"
#include "control/agent/oci/declared.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/fenced.h"

/*
 * A container runs until it has delivered its last data. Its shim then has its network namespace.
 * The record decides, because a new daemon learns the exact phase only when the shim answers.
 */
static int pid_of(const struct atask *t)
{
	if (!tk_has_shim(&t->sm) || !t->rec.started_at || t->rec.ended)
		return 0;
	return t->rec.pid ? (int)t->rec.pid : t->shim_pid;
}

void atask_container(const struct atask *t, struct agent_container *c)
{
	bool fenced = tk_running(&t->sm) && t->rec.volumes.n && fenced_now(t->a, t->rec.task.meta.id);
	*c = (struct agent_container){
		.task = &t->rec.task,
		.name = t->name,
		.image_id = t->rec.image_id ? t->rec.image_id : "",
		.state = t->rec.task.status.state,
		.pid = pid_of(t),
		.created_at = t->rec.created_at,
		.started_at = t->rec.started_at,
		.finished_at = t->rec.finished_at,
		.exit_code = (int)t->rec.exit_code,
		.oom_killed = t->rec.oom,
		/* also while its next run begins */
		.restarting = t->rec.again || (t->rec.restarts && t->sm.phase != TK_END && !t->rec.started_at),
		.restarts = (int)t->rec.restarts,
		.failed_runs = t->failed_runs,
		.health = t->health_text,
		.paused = fenced || (tk_running(&t->sm) && t->paused),
		.fenced = fenced,
		.probes = &t->probes,
		.log_path = t->dir,
		.local_addr = t->rec.local_addr,
		.volumes = &t->rec.volumes,
	};
	memcpy(c->id, t->rec.container_id, 65);
}

/* nth: index in the container's list of volumes, incremented here; NULL: m is no volume. */
static void pass_mount(struct agent *a, const struct agent_container *c, size_t *nth, struct agent_mount *m,
                       void (*fn)(void *arg, const struct agent_mount *m), void *arg)
{
	CLEAN_FREE char *path = NULL;
	if (nth) {
		m->type = MD_MOUNT_VOLUME;
		m->name = *nth < c->volumes->n ? c->volumes->v[*nth] : m->source ? m->source : "";
		m->source = path = xasprintf("%s/%s/_data", a->volumes_dir, m->name);
		const struct plugin_volume *v = volume_of_plugin(a, m->name);
		m->driver = v ? v->v.driver : "local";
		if (v)
			m->source = v->v.mountpoint;
		(*nth)++;
	}
	CLEAN_FREE char *source = agent_expand(a, c, m->source ? m->source : "", false);
	CLEAN_FREE char *target = agent_expand(a, c, m->target ? m->target : "", false);
	CLEAN_FREE char *below = xasprintf("%s%s", *target == '/' ? "" : "/", target);
	m->source = source;
	m->target = below;
	fn(arg, m);
}

void agent_each_mount(struct agent *a, const struct agent_container *c,
                      void (*fn)(void *arg, const struct agent_mount *m), void *arg)
{
	const struct md_container_spec *sp = c->task->spec.container;
	const struct image *im = images_kept(a->images, c->image_id);
	size_t volumes = 0;
	for (size_t i = 0; sp && i < sp->mounts.n; i++) {
		const struct md_mount *s = &sp->mounts.v[i];
		struct agent_mount m = {
			.spec = s, .type = s->type, .name = "", .source = s->source, .target = s->target
		};
		m.read_only = s->read_only;
		pass_mount(a, c, s->type == MD_MOUNT_VOLUME || s->type == MD_MOUNT_UNSET ? &volumes : NULL, &m, fn,
		           arg);
	}

	CLEAN_STRS struct str_list declared = { 0 };
	declared_targets(c->task, im ? &im->config.volumes : NULL, &declared);
	for (size_t i = 0; i < declared.n && volumes < c->volumes->n; i++)
		pass_mount(a, c, &volumes, &(struct agent_mount){ .target = declared.v[i] }, fn, arg);
}
