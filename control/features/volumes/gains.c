/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/gains.h"

#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/folders/history.h"
#include "control/model/labels/labels.h"
#include "control/model/volumes/backup.h"

static void mark_announced(const struct admission *a, const struct md_volume *v)
{
	if (!v->announced)
		volume_edit(a->tx, v->name)->announced = true;
}

static void tell_anonymous(const struct admission *a, const struct md_slot_volume *kept,
                           const struct md_service_spec *spec)
{
	const struct md_volume *v = store_by_name(a->store, STORE_VOLUME, kept->name);
	const struct md_volume_copy *c = md_volume_current(v);
	if (!c || c->shared || v->announced || md_spec_covers(&spec->task, kept->target))
		return;

	strs_addf(a->warnings,
	          "what it has written to %.200s stays for its later tasks, and backups include it, as volume %.64s",
	          kept->target, kept->name);
	mark_announced(a, v);
}

static void tell_folder(const struct admission *a, const struct md_mount *m, const struct md_service *old,
                        const struct md_service_spec *spec)
{
	const struct md_backup *backup = store_get(a->store, STORE_BACKUP, MD_BACKUP_ID);
	CLEAN_FREE char *label = xasprintf(FOLDER_LABEL "%s", m->target ?: "");
	if (!backup || !md_bind_keeps_data(m, &spec->labels) || smap_get(&spec->labels, label))
		return;

	const struct md_volume *v = history_folder(a->store, spec->name, m->target);
	if (!v || v->unwritten || !path_same(md_volume_user(v, spec->name, m->target)->source, m->source))
		return;

	bool was_left_out = streq(smap_get(&old->spec.labels, label), "false");
	if (!was_left_out && (v->unsaved || v->announced))
		return;

	bool is_saved = !was_left_out && md_backup_time(backup, v->name);
	strs_addf(a->warnings, "%.300s is saved %s. To leave it out, give the service the label %.200s=false",
	          m->source, is_saved ? "in the backups now" : "from the next backup on", label);
	mark_announced(a, v);
}

void gains_tell(const struct admission *a, const struct md_service *old, const struct md_service_spec *spec)
{
	if (store_level(a->store) < STORE_LEVEL_DATA || !spec->task.container)
		return;

	if (!md_labels_replaceable(&spec->labels))
		LIST_EACH(&old->slot_volumes, const struct md_slot_volume, kept)
			tell_anonymous(a, kept, spec);
	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m)
		tell_folder(a, m, old, spec);
}
