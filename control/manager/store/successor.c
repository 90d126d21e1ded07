/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/successor.h"

#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/model/labels/labels.h"
#include "control/model/stacks/history.h"
#include "control/model/volumes/volumes.h"

/* ---- the mounts of today ---- */

struct mount {
	const struct md_service *service;
	const struct md_mount *spec;
};
struct mounts VEC(struct mount);

static void list_mounts(const struct store *s, struct mounts *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		if (!svc->spec.task.container)
			continue;

		LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, m)
			if (m->source && *m->source && m->target)
				vec_push(out, ((struct mount){ svc, m }));
	}
}

static const struct md_volume *volume_of(const struct store *s, const char *word)
{
	CLEAN_FREE char *name = folder_name_or_word(word);
	return store_by_name(s, STORE_VOLUME, name);
}

static bool is_same(const char *a, const char *b)
{
	CLEAN_FREE char *name_a = folder_name_or_word(a);
	CLEAN_FREE char *name_b = folder_name_or_word(b);
	return streq(name_a, name_b);
}

/* A folder shares files with those in it and around it. Only a node knows what a template stands for. */
static bool may_see(const struct mount *m, const char *saved)
{
	const char *source = m->spec->source;
	if (is_same(source, saved) || strstr(source, "{{"))
		return true;
	return *source == '/' && *saved == '/' && (path_below(source, saved) || path_below(saved, source));
}

static bool has_moved(const struct store *s, const char *from, const struct mount *to)
{
	const struct md_volume *v = volume_of(s, to->spec->source);
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].moved_from && is_same(v->copies.v[i].moved_from, from))
			return true;
	return false;
}

static bool is_used(const struct store *s, const struct mounts *all, const char *saved)
{
	VEC_EACH(all, const struct mount, m)
		if (is_same(m->spec->source, saved))
			return true;

	const struct md_volume *v = volume_of(s, saved);
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].containers.n)
			return true;
	return false;
}

static bool is_in_stack(const struct mount *m, const char *stack)
{
	return stack && streq(smap_get(&m->service->spec.labels, MD_LABEL_STACK), stack);
}

/* ---- who had the saved one ---- */

static bool spec_writes(const struct md_service_spec *spec, const char *target, const char *saved)
{
	if (spec->task.container)
		LIST_EACH(&spec->task.container->mounts, const struct md_mount, m)
			if (m->source && !m->read_only && streq(m->target, target) && is_same(m->source, saved))
				return true;
	return false;
}

/* A spec that was replaced before the backup was made does not count. */
static bool had_in_history(const struct successor_question *q, const struct mount *m)
{
	struct md_history history;
	bool had_it = false;

	md_history_read(m->service, &history);
	for (size_t i = 0; i + 1 < history.n; i++)
		if (history.v[i + 1].since >= q->saved_at && spec_writes(&history.v[i].spec, m->spec->target, q->saved))
			had_it = true;
	md_history_fini(&history);
	return had_it;
}

/* The record of a volume ends when its service has come up on another one. The earlier specs outlast the volume. */
static bool had_saved(const struct store *s, const struct successor_question *q, const struct mount *m)
{
	const char *service = m->service->spec.name;
	if (!q->mounts.n)
		return md_volume_user(volume_of(s, q->saved), service, m->spec->target) || had_in_history(q, m);

	CLEAN_FREE char *mount = xasprintf("%s %s", service, m->spec->target);
	return strs_has(&q->mounts, mount);
}

/* ---- a guess ---- */

static bool history_reaches(const struct md_service *svc, int64_t time)
{
	struct md_history history;
	md_history_read(svc, &history);
	bool reaches = history.v[0].since <= time;
	md_history_fini(&history);
	return reaches;
}

/* Has the mount data of the saved kind that is newer than the backup, while nobody knows what it had then? */
static bool may_have_had(const struct store *s, const struct successor_question *q, const struct mount *m)
{
	const struct md_volume *v = volume_of(s, m->spec->source);
	if (!v || v->unwritten || v->unsaved || v->meta.created_at <= q->saved_at || m->spec->read_only)
		return false;

	bool is_same_kind = (*q->saved == '/') == (v->path != NULL);
	return is_same_kind && !history_reaches(m->service, q->saved_at);
}

static bool has_same_basename(const struct mount *m, const char *saved)
{
	return *saved == '/' && streq(strrchr(m->spec->source, '/'), strrchr(saved, '/'));
}

static const struct mount *guess(const struct store *s, const struct successor_question *q, const struct mounts *all)
{
	const struct mount *found = NULL;

	VEC_EACH(all, const struct mount, m) {
		if (!is_in_stack(m, q->stack))
			continue;
		if (may_see(m, q->saved) || md_service_keeps(m->service, q->saved))
			return NULL;
		if (may_have_had(s, q, m) && (!found || has_same_basename(m, q->saved)))
			found = m;
	}
	return found;
}

/* ---- the answer ---- */

static void answer(const struct mount *m, struct wire_successor *out)
{
	out->service = xstrdup(m->service->spec.name);
	out->target = xstrdup(m->spec->target);
	out->source = xstrdup(m->spec->source);
}

void successor_find(const struct store *s, const struct successor_question *q, struct wire_successor *out)
{
	CLEAN_VEC struct mounts all = { 0 };
	list_mounts(s, &all);

	/* 1. A name in use is meant, unless the backup says whose files it has. */
	bool used = is_used(s, &all, q->saved);
	if (used && !q->mounts.n)
		return;

	/* 2. A mount that had it still sees it, or has its successor. */
	const struct mount *former = NULL;
	VEC_EACH(&all, const struct mount, m) {
		if (!had_saved(s, q, m))
			continue;
		if (may_see(m, q->saved))
			return;
		former = m;
	}
	if (former) {
		answer(former, out);
		out->had_saved = true;
		out->same_data = !used && has_moved(s, q->saved, former);
		return;
	}
	if (used)
		return;

	/* 3. A node has seen the folder move. Another stack may have taken it over. */
	const struct mount *moved = NULL;
	VEC_EACH(&all, const struct mount, m)
		if (has_moved(s, q->saved, m) && (!moved || is_in_stack(m, q->stack)))
			moved = m;
	if (moved) {
		answer(moved, out);
		out->same_data = is_in_stack(moved, q->stack);
		return;
	}

	/* 4. The stack has other data now, and neither the backup nor the cluster knows who had the saved one. */
	const struct mount *guessed = q->mounts.n ? NULL : guess(s, q, &all);
	if (guessed) {
		answer(guessed, out);
		out->guessed = true;
	}
}
