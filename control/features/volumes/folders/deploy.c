/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/deploy.h"

#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/folders/history.h"
#include "control/features/volumes/folders/missing.h"
#include "control/features/volumes/folders/search.h"
#include "control/model/volumes/backup.h"

static const char *const action_texts[] = { "", "keep", "follow", "afresh", "found", "leave" };
static_assert(ARRAY_SIZE(action_texts) == DEPLOY_ACTION_MAX, "one text an action");
static const struct sch_enum action_names = { action_texts, ARRAY_SIZE(action_texts) };

#define T deploy_mount
static SCHEMA(SF(1, STR, "Service", service, 0),
              SF(2, STR, "Target", target, 0),
              SF(3, STR, "Source", source, 0),
              SF(4, STR, "Relative", relative, 0),
              SF(5, BOOL, "ReadOnly", read_only, 0),
              SF_ENUM(6, "Action", action, &action_names, SCH_ALWAYS | SCH_READONLY),
              SF(7, STR, "Path", path, SCH_READONLY),
              SF(8, STR, "Hostname", hostname, SCH_READONLY),
              SF(9, BOOL, "Missing", missing, SCH_READONLY),
              SF(10, BOOL, "NewlySaved", newly_saved, SCH_READONLY),
              SF(11, STR, "Rival", rival, SCH_READONLY),
              SF(12, STR, "Stack", stack, 0));
#undef T

#define T deploy_mounts
SCHEMA(SF_LIST(1, "Mounts", mounts, deploy_mount, SCH_ALWAYS));
#undef T

static bool is_deployed(const struct store *s, const struct deploy_mount *m)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, m->service);
	if (svc && svc->spec.task.container)
		LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, now)
			if (streq(now->target, m->target) && streq(now->source, m->source))
				return true;
	return false;
}

/* ---- the folder that a mount has had ---- */

struct former {
	const struct md_volume *folder; /* It is NULL if there is none. */
	const char *source;
};

static bool has_end(const char *path, const char *end)
{
	size_t len = strlen(path);
	size_t end_len = strlen(end);
	return len >= end_len && streq(path + len - end_len, end);
}

/* Does the path lie in the directory from which the stack is deployed now? */
static bool is_in_checkout(const struct deploy_mount *m, const char *path)
{
	if (!m->relative || !has_end(m->source, m->relative))
		return false;

	CLEAN_FREE char *checkout = xstrndup(m->source, strlen(m->source) - strlen(m->relative));
	return path_below(path, checkout);
}

static bool is_in_file(const struct deploy_mounts *all, const struct md_volume_user *u)
{
	LIST_EACH(&all->mounts, const struct deploy_mount, m)
		if (streq(m->service, u->service) && streq(m->target, u->target))
			return true;
	return false;
}

/* Was the user's mount this one, before the file gave it another service or target? */
static bool is_renamed(const struct deploy_mounts *all, const struct deploy_mount *m, const struct md_volume_user *u)
{
	if (!u->stack || !m->stack || !streq(u->stack, m->stack) || !m->relative || !*m->relative)
		return false;
	return has_end(u->source, m->relative) && !is_in_checkout(m, u->source) && !is_in_file(all, u);
}

static struct former former_of(const struct store *s, const struct deploy_mounts *all, const struct deploy_mount *m)
{
	const struct md_volume *had = history_folder(s, m->service, m->target);
	if (had)
		return (struct former){ had, md_volume_user(had, m->service, m->target)->source };

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		for (size_t i = 0; v->path && history_is_written(v) && i < v->users.n; i++)
			if (is_renamed(all, m, &v->users.v[i]))
				return (struct former){ v, v->users.v[i].source };
	return (struct former){ 0 };
}

/* Returns the path that the folder of a slot has in the new checkout. The caller frees it. */
static char *new_path(const struct deploy_mount *m, struct former had)
{
	size_t fixed = had.folder ? strcspn(had.source, "{") : 0;
	if (!had.folder || !had.source[fixed] || strncmp(had.folder->path, had.source, fixed))
		return path_clean(m->source);
	return xasprintf("%.*s%s", (int)strcspn(m->source, "{"), m->source, had.folder->path + fixed);
}

void deploy_questions(const struct store *s, const struct deploy_mounts *all, struct str_list *paths)
{
	LIST_EACH(&all->mounts, const struct deploy_mount, m) {
		if (is_deployed(s, m))
			continue;

		const struct former had = former_of(s, all, m);
		CLEAN_FREE char *path = new_path(m, had);
		strs_add_once(paths, path);
		if (had.folder && !m->read_only)
			strs_add_once(paths, had.folder->path);
	}
}

/* ---- decisions ---- */

/* These are the facts about a folder that a service has had. */
struct facts {
	const struct md_volume_copy *copy; /* This is a copy in use. */
	bool written, has_files;
	bool missing, deleted; /* These hold for all copies in use. */
	const char *moved_on;  /* This node has the data at the new path. */
	const char *linked_on; /* On this node, both paths lead to the same directory. */
	bool exists;           /* A node has said that it has the former path. */
	bool changed;          /* Somebody has changed it since it was first listed. */
};

static struct facts facts_of(const struct md_volume *v, const struct map *disks, const char *path)
{
	struct facts f = { .missing = true, .deleted = true };

	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (c->role != COPY_CURRENT)
			continue;

		const struct wire_volumes *disk = map_get(disks, c->node.s);
		const struct wire_volume *fresh = wire_volume_named(disk, v->name);
		const struct wire_path *look = wire_path_at(disk, path);
		f.copy = f.copy && f.copy->services.n ? f.copy : c;
		f.written |= fresh ? fresh->written : c->written;
		f.has_files |= !(fresh ? fresh->empty : c->empty);
		f.missing &= fresh ? fresh->missing : c->missing;
		f.deleted &= fresh ? fresh->deleted : c->deleted;
		if (look && streq(look->moved_from, v->path))
			f.moved_on = c->hostname;
		if (look && strs_has(&look->same_as, v->path))
			f.linked_on = c->hostname;

		const struct wire_path *own = wire_path_at(disk, v->path);
		f.exists |= own && !own->absent;
		f.changed |= fresh && fresh->modified_at > fresh->created_at;
	}
	return f;
}

/* Returns the node with the most files at the path, or NULL. */
static const struct md_node *holder_of(const struct store *s, const struct map *disks, const char *path)
{
	const struct md_node *holder = NULL;
	const struct wire_path *best = NULL;

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct wire_path *answer = wire_path_at(map_get(disks, n->meta.id), path);
		if (search_is_better(answer, best)) {
			best = answer;
			holder = n;
		}
	}
	return holder;
}

/* Returns another node with files at the path, whose size is not that of the holder's. Returns NULL if there is none. */
static const struct md_node *rival_of(const struct store *s, const struct map *disks, const char *path,
                                      const struct md_node *holder)
{
	const struct wire_path *best = wire_path_at(map_get(disks, holder->meta.id), path);

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct wire_path *answer = wire_path_at(map_get(disks, n->meta.id), path);
		if (search_is_better(answer, NULL) && search_is_better(best, answer))
			return n;
	}
	return NULL;
}

static void decide(struct deploy_mount *m, enum deploy_action action, const char *path, const char *hostname)
{
	m->action = action;
	m->path = xstrdup(path);
	m->hostname = xstrdup(hostname);
}

/* By an edit of the file the owner has chosen other data. ./db/data has the same end as ./data, so files there decide. */
static bool is_edited(const struct deploy_mount *m, const char *former, const struct md_node *holder)
{
	if (!has_end(former, m->relative ?: ""))
		return true;
	return holder && !path_same(former, m->source) && is_in_checkout(m, former);
}

static void decide_new(const struct store *s, const struct map *disks, const char *path, struct deploy_mount *m)
{
	const struct md_node *holder = holder_of(s, disks, path);
	if (!holder)
		return;

	const struct md_node *rival = rival_of(s, disks, path, holder);
	decide(m, DEPLOY_FOUND, m->source, md_node_name(holder));
	if (rival)
		m->rival = xstrdup(md_node_name(rival));
}

static void decide_writable(const struct store *s, const struct map *disks, struct former had, struct deploy_mount *m)
{
	CLEAN_FREE char *path = new_path(m, had);
	if (!had.folder) {
		decide_new(s, disks, path, m);
		return;
	}

	const struct md_node *holder = holder_of(s, disks, path);
	const struct facts f = facts_of(had.folder, disks, path);
	if (f.linked_on) {
		decide(m, DEPLOY_FOUND, m->source, f.linked_on);
		return;
	}
	if (f.moved_on) {
		decide(m, DEPLOY_FOLLOW, had.source, f.moved_on);
		return;
	}
	if (is_edited(m, had.source, holder))
		return;

	/* A task may yet write an empty folder, as when it saves its data at the stop. */
	bool is_mounted = f.exists && history_is_needed(s, had.folder);
	bool has_data = f.written || (!holder && (f.has_files || is_mounted));
	bool is_elsewhere = !path_same(had.source, m->source);
	if (has_data && missing_starts_afresh(s, had.folder, f.deleted)) {
		decide(m, DEPLOY_AFRESH, had.source, f.copy->hostname);
	} else if (has_data && is_elsewhere) {
		decide(m, DEPLOY_KEEP, had.source, f.copy->hostname);
		m->missing = f.missing;
	} else if (holder && f.changed && is_elsewhere) {
		decide(m, DEPLOY_LEAVE, had.source, f.copy->hostname);
	} else if (holder) {
		decide(m, DEPLOY_FOUND, m->source, md_node_name(holder));
	}
}

static bool is_file(const struct md_volume *v, const struct map *disks, const char *path)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].file)
			return true;

	MAP_FOREACH(disks, e) {
		const struct wire_path *look = wire_path_at(e->value, path);
		if (look && look->file)
			return true;
	}
	return false;
}

static bool is_newly_saved(const struct store *s, const struct map *disks, const struct deploy_mount *m)
{
	const struct md_backup *backup = store_get(s, STORE_BACKUP, MD_BACKUP_ID);
	CLEAN_FREE char *path = path_clean(m->action == DEPLOY_KEEP ? m->path : m->source);
	CLEAN_FREE char *name = folder_name(path);
	if (!backup || md_backup_time(backup, name))
		return false;
	return m->read_only || is_file(store_by_name(s, STORE_VOLUME, name), disks, path);
}

void deploy_decide(const struct store *s, const struct map *disks, struct deploy_mounts *all)
{
	LIST_EACH(&all->mounts, struct deploy_mount, m) {
		if (!m->read_only && !is_deployed(s, m))
			decide_writable(s, disks, former_of(s, all, m), m);
		m->newly_saved = is_newly_saved(s, disks, m);
	}
}
