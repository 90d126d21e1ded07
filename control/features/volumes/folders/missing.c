/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/missing.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/advice.h"
#include "control/features/volumes/folders/history.h"

bool missing_starts_afresh(const struct store *s, const struct md_volume *v, bool deleted)
{
	return deleted && !history_is_needed(s, v);
}

/* Returns true if the node has yet to go on without the copy. */
static bool accept_copy(struct store_tx *tx, const struct md_service *svc, const struct md_volume *v,
                        const struct md_volume_copy *c)
{
	const struct md_node *n = claim_node(tx, c->node.s);
	if (!c->missing || c->unseen || c->role != COPY_CURRENT || !claim_can_check(n))
		return false;
	if (c->accepts)
		return true;

	bool is_gone = c->deleted || md_labels_replaceable(&svc->spec.labels);
	bool follows_file = c->deleted && history_is_followed(store_tx_base(tx), v);
	if (!follows_file && !missing_starts_afresh(store_tx_base(tx), v, is_gone))
		return false;

	volume_accept_path(tx, v->name, n->meta.id);
	return true;
}

bool missing_accept(struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	bool waits = false;

	md_task_binds(t, MD_MOUNTS_ALL, &names);
	for (size_t i = 0; i < names.n; i++)
		for (size_t k = 0; volume_get(tx, names.v[i]) && k < volume_get(tx, names.v[i])->copies.n; k++) {
			const struct md_volume *v = volume_get(tx, names.v[i]);
			waits |= accept_copy(tx, svc, v, &v->copies.v[k]);
		}
	return waits;
}

const struct md_volume *missing_moved_folder(const struct store *s, const char *service, const char *target,
                                             const char *path)
{
	const struct md_volume *v = history_folder(s, service, target);
	const struct md_volume_copy *c = md_volume_current(v);
	return c && !c->missing && c->moved_from && streq(c->moved_from, path) ? v : NULL;
}

static struct volume_wait why_at(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                                 const struct md_mount *m)
{
	CLEAN_FREE char *path = md_task_mount_path(t, m);
	CLEAN_FREE char *name = path ? folder_name(path) : NULL;
	if (!name)
		return (struct volume_wait){ 0 };

	const struct md_volume *v = volume_get(tx, name);
	const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
	if (here && here->missing)
		return advice_missing(tx, name, here->hostname);

	const struct md_volume_copy *c = md_volume_current(v);
	if (c && c->reported && !c->missing)
		return (struct volume_wait){ 0 };

	const struct md_volume *moved = missing_moved_folder(store_tx_base(tx), svc->spec.name, m->target, path);
	return moved ? advice_moved(svc, m, moved) : (struct volume_wait){ 0 };
}

struct volume_wait missing_why(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	struct volume_wait why = { 0 };
	const struct md_container_spec *c = t->spec.container;
	if (!c || *t->move || md_labels_replaceable(&svc->spec.labels))
		return why;

	for (size_t i = 0; i < c->mounts.n && !why.text.len; i++)
		why = why_at(tx, svc, t, &c->mounts.v[i]);
	return why;
}
