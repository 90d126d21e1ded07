/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/change.h"

#include "base/core/mem.h"
#include "base/spec/shipped.h"
#include "control/features/volumes/folders/deploy.h"
#include "control/features/volumes/folders/history.h"
#include "control/findings/finding.h"
#include "control/model/labels/labels.h"

/* ---- the mounts that change ---- */

static struct deploy_mount *add_target(struct deploy_mounts *all, const struct md_service_spec *spec,
                                       const char *target)
{
	struct deploy_mount *m = LIST_ADD(&all->mounts);
	m->stack = xstrdup(smap_get(&spec->labels, MD_LABEL_STACK));
	m->service = xstrdup(spec->name);
	m->target = xstrdup(target);
	m->replaceable = md_labels_replaceable(&spec->labels);
	return m;
}

static bool is_changed(const struct md_mount *m, const struct md_service *old)
{
	const struct md_mount *was = old ? history_mount_at(&old->spec, m->target) : NULL;
	return !was || was->type != m->type || !history_same_source(was->source, m->source);
}

/* A source that has another target is not dropped. Neither is a mount whose files a release brings. */
static bool is_dropped(const struct md_mount *was, const struct md_service_spec *spec)
{
	CLEAN_FREE char *shipped = xasprintf(SHIPPED_LABEL "%s", was->target);
	if (was->read_only || !was->source || !*was->source || history_mount_at(spec, was->target))
		return false;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m)
		if (history_same_source(m->source, was->source))
			return false;
	return !smap_get(&spec->task.container->labels, shipped);
}

static void decide_changes(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                           struct deploy_mounts *out)
{
	if (a->rolls_back || !spec->task.container)
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m) {
		if (!is_changed(m, old))
			continue;

		struct deploy_mount *added = add_target(out, spec, m->target);
		added->source = xstrdup(m->source);
		added->read_only = m->read_only;
		added->in_memory = m->type == MD_MOUNT_TMPFS;
	}

	if (old && old->spec.task.container)
		LIST_EACH(&old->spec.task.container->mounts, const struct md_mount, was)
			if (is_dropped(was, spec))
				(void)add_target(out, spec, was->target);

	deploy_decide(a->store, NULL, store_tx_now(a->tx), out);
}

/* meshctl has asked the nodes about two folders before it made the release. Only they know whether data has moved. */
static bool keeps_data(const struct admission *a, const struct deploy_mount *m)
{
	return m->action == DEPLOY_OVERRIDE || (m->action == DEPLOY_KEEP && !a->by_release);
}

int change_admit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                 struct mesh_err *err)
{
	SCH_LOCAL(deploy_mounts, changes);
	decide_changes(a, spec, old, &changes);

	LIST_EACH(&changes.mounts, const struct deploy_mount, m)
		if (m->refusal && keeps_data(a, m))
			return mesh_fail(err, MESH_E_INVALID, "%s", m->refusal);
	return 0;
}

/* ---- keeping the data ---- */

static void remove_mount(struct md_service_spec *spec, const char *target)
{
	struct md_container_spec *c = spec->task.container;
	const struct md_mount *found = history_mount_at(spec, target);
	if (!found)
		return;

	size_t at = (size_t)(found - c->mounts.v);
	sch_clear(&md_mount_schema, &c->mounts.v[at]);
	c->mounts.n--;
	memmove(&c->mounts.v[at], &c->mounts.v[at + 1], (c->mounts.n - at) * sizeof(*found));
}

static void put_back(struct md_service_spec *spec, const struct md_service *old, const struct deploy_mount *m)
{
	const struct md_mount *was = old ? history_mount_at(&old->spec, m->target) : NULL;
	bool was_last = was && history_same_source(was->source, m->path);
	if (!was_last && (!m->path || !*m->path)) { /* The image declares the volume. */
		remove_mount(spec, m->target);
		return;
	}

	struct md_container_spec *c = spec->task.container;
	const struct md_mount *given = history_mount_at(spec, m->target);
	struct md_mount *kept = given ? &c->mounts.v[given - c->mounts.v] : LIST_ADD(&c->mounts);
	sch_clear(&md_mount_schema, kept);
	if (was_last)
		sch_copy(&md_mount_schema, kept, was);
	else
		*kept = (struct md_mount){ *m->path == '/' ? MD_MOUNT_BIND : MD_MOUNT_VOLUME, xstrdup(m->path),
			                   xstrdup(m->target) };
	kept->read_only = m->read_only;
}

void change_keep_data(const struct admission *a, struct md_service_spec *spec, const struct md_service *old)
{
	SCH_LOCAL(deploy_mounts, changes);
	decide_changes(a, spec, old, &changes);

	LIST_EACH(&changes.mounts, const struct deploy_mount, m) {
		if (!keeps_data(a, m))
			continue;

		CLEAN_FREE char *mount = xasprintf("%s:%s", m->service, m->target);
		CLEAN_FREE char *word = finding_quote(mount);
		put_back(spec, old, m);
		strs_addf(a->warnings,
		          "it keeps its data for %.200s in %.300s, as you have chosen. To follow the file from now on: "
		          "meshctl volume forget %s",
		          m->target, m->path && *m->path ? m->path : "the volume that its image declares", word);
	}
}
