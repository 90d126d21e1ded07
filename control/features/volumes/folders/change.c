/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/change.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/folders/deploy.h"
#include "control/features/volumes/folders/history.h"
#include "control/features/volumes/folders/missing.h"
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
	if (!was || was->type != m->type || !history_same_source(was->source, m->source))
		return true;
	return was->read_only && !m->read_only;
}

/* A mount whose files a release brings is not dropped. */
static bool is_dropped(const struct md_mount *was, const struct md_service_spec *spec)
{
	CLEAN_FREE char *shipped = xasprintf(SHIPPED_LABEL "%s", was->target);
	if (was->read_only || !was->source || !*was->source || history_mount_at(spec, was->target))
		return false;
	return !smap_get(&spec->task.container->labels, shipped);
}

/* A task may have written a folder since its node's last report. That matters if the earlier folder is known as data. */
static bool has_later_data(const struct store *s, const struct md_volume *v, const char *earlier)
{
	CLEAN_FREE char *name = folder_name_or_word(earlier);
	const struct md_volume_copy *c = md_volume_current(v);
	if (history_is_written(v))
		return true;
	return c && volume_user(s, v->name, c->node.s) && history_is_written(store_by_name(s, STORE_VOLUME, name));
}

/* Returns the mount's present folder if that has the data of a service, or NULL. A reader stays with the writer. */
static const struct md_volume *folder_with_data(const struct store *s, const struct deploy_mount *m)
{
	const struct last_source last = history_last(s, m->stack, m->service, m->target);
	if (!last.volume || !last.volume->path || m->replaceable || last.user->answer == MD_ANSWER_FOLLOW)
		return NULL;
	if (history_same_source(last.user->source, m->source) || strchr(m->source, '{'))
		return NULL;

	CLEAN_STRS struct str_list writers = { 0 };
	volume_guarded_mounts(s, last.volume, &writers);
	return writers.n && has_later_data(s, last.volume, m->source) ? last.volume : NULL;
}

/* A rollback names the path that a folder has had. It needs no answer to leave the folder where it is now. */
static void keep_folder(const struct store *s, struct deploy_mount *m)
{
	if (!m->source || *m->source != '/')
		return;

	const struct md_volume *v = missing_moved_folder(s, m->service, m->target, m->source) ?: folder_with_data(s, m);
	if (v) {
		m->action = DEPLOY_KEEP;
		str_set(&m->path, v->path);
	}
	if (m->action == DEPLOY_KEEP)
		str_set(&m->refusal, NULL);
}

/* meshctl asks the nodes about each source before it makes a release, unless that is a rollback. */
static bool is_compared(const struct admission *a)
{
	return a->by_release && !a->rolls_back;
}

static void decide_changes(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                           struct deploy_mounts *out)
{
	if (!spec->task.container)
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m) {
		if (!is_changed(m, old))
			continue;

		struct deploy_mount *added = add_target(out, spec, m->target);
		added->source = xstrdup(m->source);
		added->read_only = m->read_only;
		added->in_memory = m->type == MD_MOUNT_TMPFS;
		added->compared = is_compared(a) && m->source && *m->source;
		added->may_be_relative = added->stack && a->from_file && !a->by_release && !a->rolls_back;
	}

	if (old && old->spec.task.container)
		LIST_EACH(&old->spec.task.container->mounts, const struct md_mount, was)
			if (is_dropped(was, spec))
				(void)add_target(out, spec, was->target);

	deploy_decide(a->store, NULL, store_tx_now(a->tx), out);
	if (a->rolls_back)
		LIST_EACH(&out->mounts, struct deploy_mount, m)
			keep_folder(a->store, m);
}

/* Only the nodes know whether data has moved from one folder to another. */
static bool keeps_data(const struct deploy_mount *m)
{
	return m->action == DEPLOY_OVERRIDE || (m->action == DEPLOY_KEEP && !m->compared);
}

/* A mount that may be relative is also refused if its folder belongs to another stack. */
static bool is_refused(const struct deploy_mount *m)
{
	return m->refusal && (keeps_data(m) || m->may_be_relative);
}

int change_admit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                 struct mesh_err *err)
{
	SCH_LOCAL(deploy_mounts, changes);
	decide_changes(a, spec, old, &changes);

	LIST_EACH(&changes.mounts, const struct deploy_mount, m)
		if (is_refused(m))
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
		if (!keeps_data(m))
			continue;

		CLEAN_FREE char *mount = xasprintf("%s:%s", m->service, m->target);
		CLEAN_FREE char *word = finding_quote(mount);
		put_back(spec, old, m);
		if (a->rolls_back && !m->chosen) {
			strs_addf(
				a->warnings,
				"the rollback leaves %.200s in %.300s, where its data is now, and does not use %.300s",
				m->target, m->path, m->source);
			continue;
		}
		strs_addf(a->warnings,
		          "it keeps its data for %.200s in %.300s, as you have chosen. To follow the file from now on: "
		          "meshctl volume forget %s",
		          m->target, m->path && *m->path ? m->path : "the volume that its image declares", word);
	}
}

/* A folder that a task still has, and that is not missing, is the same directory under another link. */
static bool is_left_behind(const struct store *s, const struct deploy_mount *m)
{
	const struct md_volume *v = history_folder(s, m->service, m->target);
	const struct md_volume_copy *c = md_volume_current(v);
	return c && (c->missing || !volume_user(s, v->name, c->node.s));
}

void change_follow_in_previous(const struct admission *a, struct md_service *svc, const struct md_service *old)
{
	if (!is_compared(a) || !svc->previous_spec)
		return;

	SCH_LOCAL(deploy_mounts, changes);
	decide_changes(a, &svc->spec, old, &changes);

	LIST_EACH(&changes.mounts, const struct deploy_mount, m) {
		const struct md_mount *was = history_mount_at(svc->previous_spec, m->target);
		if (m->action != DEPLOY_KEEP || !was || !history_same_source(was->source, m->path) ||
		    !is_left_behind(a->store, m))
			continue;

		struct md_container_spec *c = svc->previous_spec->task.container;
		str_set(&c->mounts.v[was - c->mounts.v].source, m->source);
	}
}
