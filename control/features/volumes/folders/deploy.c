/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/deploy.h"

#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/folders/history.h"
#include "control/features/volumes/folders/missing.h"
#include "control/features/volumes/folders/refusal.h"
#include "control/features/volumes/folders/rule.h"
#include "control/features/volumes/folders/search.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/labels/labels.h"
#include "control/model/stacks/release.h"
#include "control/model/volumes/backup.h"

static const char *const action_texts[] = { "", "keep", "follow", "afresh", "found", "leave", "override" };
static_assert(ARRAY_SIZE(action_texts) == DEPLOY_ACTION_MAX, "one text an action");
static const struct sch_enum action_names = { action_texts, ARRAY_SIZE(action_texts) };

#define T deploy_mount
SCHEMA(SF(1, STR, "Service", service, 0),
       SF(2, STR, "Target", target, 0),
       SF(3, STR, "Source", source, 0),
       SF(4, STR, "Relative", relative, 0),
       SF(5, BOOL, "ReadOnly", read_only, 0),
       SF_ENUM(6, "Action", action, &action_names, SCH_ALWAYS | SCH_READONLY),
       SF(7, STR, "Path", path, SCH_READONLY),
       SF(8, STR, "Hostname", hostname, SCH_READONLY),
       SF(9, BOOL, "Missing", missing, SCH_READONLY),
       SF(10, BOOL, "NewlySaved", newly_saved, SCH_READONLY),
       SF(12, STR, "Stack", stack, 0),
       SF(13, BOOL, "InMemory", in_memory, 0),
       SF(14, BOOL, "Replaceable", replaceable, 0),
       SF(15, BOOL, "Exclusive", exclusive, 0),
       SF(16, BOOL, "Single", single, 0),
       SF(17, STRS, "Constraints", constraints, 0),
       SF(18, STR, "Refusal", refusal, SCH_READONLY),
       SF(19, BOOL, "Chosen", chosen, SCH_READONLY));
#undef T

#define T deploy_mounts
SCHEMA(SF_LIST(1, "Mounts", mounts, deploy_mount, SCH_ALWAYS), SF_LIST(2, "Others", others, deploy_mount, 0));
#undef T

/* A decision is made from these. */
struct sight {
	const struct store *s;
	const struct map *disks; /* It is NULL if the nodes were not asked. */
	int64_t now;
	const struct deploy_mounts *all;
};

static const struct wire_volumes *disk_of(const struct sight *x, const char *node)
{
	return x->disks ? map_get(x->disks, node) : NULL;
}

static bool is_bind(const struct deploy_mount *m)
{
	return m->source && *m->source == '/';
}

/* Returns the mount that the service has at the target now, or NULL. */
static const struct md_mount *deployed_mount(const struct store *s, const char *service, const char *target)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, service);
	return svc ? history_mount_at(&svc->spec, target) : NULL;
}

static bool is_deployed(const struct store *s, const struct deploy_mount *m)
{
	const struct md_mount *now = deployed_mount(s, m->service, m->target);
	return now && history_same_source(now->source, m->source) && (now->type == MD_MOUNT_TMPFS) == m->in_memory;
}

/* ---- the last source ---- */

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

static struct last_source last_of(const struct store *s, const struct deploy_mounts *all, const struct deploy_mount *m)
{
	const struct last_source last = history_last(s, m->stack, m->service, m->target);
	if (last.volume)
		return last;

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		for (size_t i = 0; v->path && history_is_written(v) && i < v->users.n; i++)
			if (is_renamed(all, m, &v->users.v[i]))
				return (struct last_source){ v, &v->users.v[i] };
	return (struct last_source){ 0 };
}

/* Returns the path that the folder of a slot has in the new checkout, or NULL for another mount. The caller frees it. */
static char *new_path(const struct deploy_mount *m, struct last_source last)
{
	if (!is_bind(m))
		return NULL;
	if (!last.volume || !last.volume->path)
		return path_clean(m->source);

	size_t fixed = strcspn(last.user->source, "{");
	if (!last.user->source[fixed] || !strchr(m->source, '{') ||
	    strncmp(last.volume->path, last.user->source, fixed))
		return path_clean(m->source);
	return xasprintf("%.*s%s", (int)strcspn(m->source, "{"), m->source, last.volume->path + fixed);
}

bool deploy_questions(const struct store *s, const struct deploy_mounts *all, struct str_list *paths)
{
	bool asks = false;

	LIST_EACH(&all->mounts, const struct deploy_mount, m) {
		const struct last_source last = last_of(s, all, m);
		bool had_folder = last.volume && last.volume->path;
		bool is_new = !is_deployed(s, m) && (last.volume || m->relative || m->exclusive);
		/* A fresh clone has other files at the same path. */
		if (!is_new && (!had_folder || m->read_only))
			continue;

		CLEAN_FREE char *path = new_path(m, last);
		asks = true;
		if (path)
			strs_add_once(paths, path);
		if (had_folder && !m->read_only)
			strs_add_once(paths, last.volume->path);
	}
	return asks;
}

/* ---- what the nodes have ---- */

/* The store and the nodes say this of a volume's copies in use. */
struct copies {
	struct source_state state; /* It describes the copy that matters most. */
	bool written, has_files, bound;
	bool missing, deleted; /* These hold for all copies. */
	bool exists;           /* A node has said that it has the folder's path. */
	bool silent;           /* The node of a copy is ready, but has not answered. */
	bool unseen;           /* A task may have written a copy since its node's last report. */
};

static struct source_state state_of_copy(const struct md_volume *v, const struct md_volume_copy *c,
                                         const struct wire_volume *fresh)
{
	struct source_state state = { md_volume_title(v), c->hostname, .size = c->size, .modified_at = c->written_at };
	if (fresh ? fresh->missing : c->missing) {
		state.remark = "missing from its disk";
	} else if (fresh && fresh->size >= 0) {
		state.size = fresh->size;
		state.modified_at = fresh->modified_at;
	}
	return state;
}

static bool has_running_writer(const struct store *s, const char *name, const char *node)
{
	struct store_list tasks = store_tasks_of_node(s, node);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (t->status.state == MD_TASK_RUNNING && md_task_mounts(t, name, MD_MOUNTS_WRITABLE))
			return true;
	}
	return false;
}

static struct copies copies_of(const struct sight *x, const struct md_volume *v)
{
	struct copies all = { .state = { md_volume_title(v), .size = -1 }, .missing = true, .deleted = true };

	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (c->role != COPY_CURRENT || (c->shared && !c->file))
			continue;

		const struct wire_volumes *disk = disk_of(x, c->node.s);
		const struct wire_volume *fresh = wire_volume_named(disk, v->name);
		const struct wire_path *own = v->path ? wire_path_at(disk, v->path) : NULL;
		const struct md_node *n = store_get(x->s, STORE_NODE, c->node.s);
		bool has_files = fresh ? !fresh->empty : c->reported && !c->empty;

		if (!all.state.hostname || c->services.n || (has_files && !all.has_files))
			all.state = state_of_copy(v, c, fresh);
		all.written |= fresh ? fresh->written : c->written;
		all.has_files |= has_files;
		all.bound |= c->services.n > 0;
		all.missing &= fresh ? fresh->missing : c->missing;
		all.deleted &= fresh ? fresh->deleted : c->deleted;
		all.exists |= own && !own->absent;
		all.silent |= x->disks && !disk && n && n->status.state == MD_NODE_READY;
		all.unseen |= !fresh && has_running_writer(x->s, v->name, c->node.s);
	}
	return all;
}

static struct source_state state_of_look(const struct md_node *n, const struct wire_path *look)
{
	return (struct source_state){ look->path, md_node_name(n), .size = look->size,
		                      .modified_at = look->modified_at };
}

/* Describes the files at the path on a node that has some, if possible on the preferred one. Else it has no hostname. */
static struct source_state files_at(const struct sight *x, const char *path, const char *preferred)
{
	struct source_state found = { path, .size = -1 };

	STORE_EACH(x->s, STORE_NODE, struct md_node, n) {
		const struct wire_path *look = path ? wire_path_at(disk_of(x, n->meta.id), path) : NULL;
		if (look && search_is_better(look, NULL) && (!found.hostname || streq(md_node_name(n), preferred)))
			found = state_of_look(n, look);
	}
	return found;
}

enum likeness { LIKE_NOT, LIKE_LINKED, LIKE_MOVED };

/* Has a node the folder's data at the path? A copy does not count while a task can still write the original. */
static enum likeness likeness_of(const struct sight *x, const struct md_volume *v, const char *path)
{
	if (!v->path || !path)
		return LIKE_NOT;

	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		const struct wire_path *look = wire_path_at(disk_of(x, c->node.s), path);
		if (!look || c->role != COPY_CURRENT)
			continue;

		if (strs_has(&look->same_as, v->path))
			return LIKE_LINKED;
		if (streq(look->moved_from, v->path))
			return LIKE_MOVED;
		if (strs_has(&look->copy_of, v->path) && !volume_user(x->s, v->name, c->node.s))
			return LIKE_MOVED;
	}
	return LIKE_NOT;
}

/* ---- one stack for a folder ---- */

/* Does the record's service still write its source? */
static bool is_writer(const struct store *s, const struct md_volume_user *u)
{
	const struct md_mount *now = deployed_mount(s, u->service, u->target);
	return now && !now->read_only && history_same_source(now->source, u->source);
}

/* A deploy gives this label to the relative mounts, and not to the absolute ones. */
static bool is_labelled(const struct md_service *svc, const char *target)
{
	CLEAN_FREE char *label = xasprintf(FOLDER_LABEL "%s", target);
	return folder_label_saves(smap_get(&svc->spec.labels, label));
}

/* Returns the record of a service of another stack that the folder belongs to, or NULL. */
static const struct md_volume_user *other_owner(const struct store *s, const struct md_volume *v, const char *stack)
{
	bool has_had_it = false;
	LIST_EACH(&v->users, const struct md_volume_user, u) {
		if (!streq(u->stack, stack))
			continue;
		if (is_writer(s, u))
			return NULL;
		has_had_it = true;
	}

	LIST_EACH(&v->users, const struct md_volume_user, u) {
		const struct md_service *svc = store_by_name(s, STORE_SERVICE, u->service);
		if (!u->stack || !is_writer(s, u) || md_labels_replaceable(&svc->spec.labels))
			continue;
		if (!has_had_it || is_labelled(svc, u->target))
			return u;
	}
	return NULL;
}

/* Only meshctl makes releases. Another client's label is its user's, and says nothing about the file. */
static bool is_known_as_relative(const struct store *s, const struct md_volume_user *u)
{
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, u->stack))
			return is_labelled(store_by_name(s, STORE_SERVICE, u->service), u->target);
	return false;
}

/* Would the mount give its source one more writer? A template that names the service gives each stack other paths. */
static bool is_new_writer(const struct store *s, const struct deploy_mount *m)
{
	if (!is_bind(m) || m->read_only || strstr(m->source, ".Service."))
		return false;
	return !is_deployed(s, m) || deployed_mount(s, m->service, m->target)->read_only;
}

static char *refuse_written_folder(const struct sight *x, const struct deploy_mount *m)
{
	STORE_EACH(x->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_user *owner = v->path ? other_owner(x->s, v, m->stack) : NULL;
		if (!owner || !history_same_source(owner->source, m->source))
			continue;
		if (!m->exclusive && !is_known_as_relative(x->s, owner))
			continue;

		const struct copies folder = copies_of(x, v);
		if (folder.written)
			return refusal_of_other_stack(owner, &folder.state, x->now);
	}
	return NULL;
}

/* Returns a mount by which the service can write the source, or NULL. */
static const struct md_mount *writable_mount(const struct md_service *svc, const char *source)
{
	if (svc->spec.task.container)
		LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, m)
			if (!m->read_only && history_same_source(m->source, source))
				return m;
	return NULL;
}

static bool is_written_by_own_stack(const struct store *s, const struct deploy_mount *m)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (streq(smap_get(&svc->spec.labels, MD_LABEL_STACK), m->stack) && writable_mount(svc, m->source))
			return true;
	return false;
}

/*
 * The specs count here, because a service has no record before one of its tasks has come up. Files do not show that a
 * path has only code, since a data folder may come with some.
 */
static char *refuse_unwritten_folder(const struct sight *x, const struct deploy_mount *m)
{
	if (is_written_by_own_stack(x->s, m))
		return NULL;

	CLEAN_FREE char *path = path_clean(m->source);
	const struct md_volume_user *last = history_last(x->s, m->stack, m->service, m->target).user;
	bool has_had_it = last && history_same_source(last->source, m->source);

	STORE_EACH(x->s, STORE_SERVICE, struct md_service, svc) {
		const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
		const struct md_mount *theirs = writable_mount(svc, m->source);
		if (!stack || !theirs || md_labels_replaceable(&svc->spec.labels) || path_is_scratch(theirs->target))
			continue;
		if (has_had_it && !is_labelled(svc, theirs->target))
			continue;

		const struct md_volume_user owner = { .service = svc->spec.name,
			                              .stack = (char *)stack,
			                              .target = theirs->target };
		if (m->exclusive || is_known_as_relative(x->s, &owner))
			return refusal_of_other_stack(&owner, &(struct source_state){ path, .size = -1 }, x->now);
	}
	return NULL;
}

static char *refuse_second_stack(const struct sight *x, const struct deploy_mount *m)
{
	if (!(m->exclusive || m->may_be_relative) || !is_new_writer(x->s, m))
		return NULL;
	return refuse_written_folder(x, m) ?: refuse_unwritten_folder(x, m);
}

/* ---- a new folder ---- */

/* Do the constraints of all single services with this source allow the node? They run on one. */
static bool is_allowed(const struct sight *x, const char *source, const struct md_node *n)
{
	LIST_EACH(&x->all->mounts, const struct deploy_mount, m) {
		struct md_placement placement = { .constraints = m->constraints };
		const struct md_task_spec spec = { .placement = &placement };
		if (m->single && streq(m->source, source) && !sched_node_matches(&spec, n))
			return false;
	}
	return true;
}

static char *refuse_several_nodes(const struct sight *x, const struct deploy_mount *m, const char *path)
{
	CLEAN_FREE char *name = folder_name(path);
	CLEAN_VEC struct source_states holders = { 0 };
	const struct wire_path *first = NULL;
	bool differ = false;
	if (!m->single || store_by_name(x->s, STORE_SERVICE, m->service) ||
	    md_volume_reported(store_by_name(x->s, STORE_VOLUME, name)))
		return NULL;

	STORE_EACH(x->s, STORE_NODE, struct md_node, n) {
		const struct wire_path *look = wire_path_at(disk_of(x, n->meta.id), path);
		if (!search_is_better(look, NULL) || !is_allowed(x, m->source, n))
			continue;
		if (look->moved_from || look->same_as.n) /* This node is known to have the data of a folder. */
			return NULL;

		first = first ?: look;
		differ |= !search_have_same_files(first, look);
		vec_push(&holders, state_of_look(n, look));
	}
	return differ ? refusal_of_several_nodes(&holders, x->now) : NULL;
}

/* ---- decisions ---- */

static void decide(struct deploy_mount *m, enum deploy_action action, const char *path, const char *hostname)
{
	m->action = action;
	m->path = xstrdup(path);
	m->hostname = xstrdup(hostname);
}

static void decide_new(const struct sight *x, struct deploy_mount *m, const char *path)
{
	const struct source_state found = files_at(x, path, NULL);
	if (!found.hostname)
		return;

	decide(m, DEPLOY_FOUND, m->source, found.hostname);
	if (!m->replaceable)
		m->refusal = refuse_several_nodes(x, m, path);
}

/* A mount, with its last source and what the file names now. */
struct comparison {
	const struct deploy_mount *m;
	struct last_source last;
	struct copies had;
	struct source_state found; /* It has a hostname if a node has files at the path that the file names. */
	enum likeness likeness;
	bool is_same_source;
};

/* ./db/data has the same end as ./data, but lies in the same checkout. */
static bool is_other_checkout(const struct comparison *c)
{
	const char *source = c->last.user->source;
	if (!c->last.volume->path || !c->m->relative || c->is_same_source)
		return false;
	return has_end(source, c->m->relative) && !is_in_checkout(c->m, source);
}

/* The service was removed, or the mount is dropped, and the folder was deleted. */
static bool is_given_up(const struct store *s, const struct comparison *c)
{
	if (!c->last.volume->path || !c->had.state.hostname || c->likeness != LIKE_NOT)
		return false;
	return c->m->source ? missing_starts_afresh(s, c->last.volume, c->had.deleted) : c->had.deleted;
}

static bool has_data(const struct store *s, const struct comparison *c)
{
	if (c->m->replaceable || is_given_up(s, c))
		return false;
	/* A volume that the image declares begins with the image's files. */
	if (!c->last.user->source)
		return c->had.written || (c->had.bound && c->had.has_files);
	if (!c->last.volume->path) {
		bool may_have_files = c->had.has_files || (c->had.unseen && !c->m->compared);
		return may_have_files && !path_is_scratch(c->m->target);
	}

	/* What another service has written is not the data of a reader. */
	const struct md_mount *now = deployed_mount(s, c->m->service, c->m->target);
	if (c->had.written && !(now && now->read_only))
		return true;

	/* Nobody means to exchange a folder for an empty checkout. Its files may be restored ones, or be saved at the stop. */
	bool is_mounted = c->had.exists && history_is_needed(s, c->last.volume);
	return is_other_checkout(c) && !c->found.hostname && (c->had.has_files || is_mounted);
}

/* A task waits for a folder that is missing, so only other files in its place are a question. */
static bool is_same_data(const struct comparison *c)
{
	bool is_replaced = c->had.deleted && c->found.hostname && streq(c->found.hostname, c->had.state.hostname);
	return c->is_same_source ? !is_replaced : c->likeness != LIKE_NOT;
}

static bool is_empty_checkout(const struct store *s, const struct comparison *c)
{
	return is_other_checkout(c) && !c->found.hostname && !other_owner(s, c->last.volume, c->m->stack);
}

/* Describes what the file names. The result borrows from the comparison and the store. */
static struct source_state state_of_named(const struct sight *x, const struct comparison *c)
{
	const struct deploy_mount *m = c->m;
	if (!m->source || !*m->source)
		return (struct source_state){ m->in_memory ? "a tmpfs" : "no volume", .size = -1 };
	if (c->found.hostname)
		return c->found;

	CLEAN_FREE char *name = folder_name_or_word(m->source);
	const struct md_volume *v = store_by_name(x->s, STORE_VOLUME, name);
	if (v && v->copies.n)
		return copies_of(x, v).state;

	struct source_state state = { m->source, .remark = "empty" };
	if (is_bind(m) && (!x->disks || c->had.silent))
		state.remark = "not looked at";
	return state;
}

static void decide_taken(const struct store *s, struct deploy_mount *m, const struct comparison *c,
                         const struct rule_facts *f)
{
	const char *source = c->last.user->source;

	if (c->likeness == LIKE_MOVED)
		decide(m, DEPLOY_FOLLOW, source, c->had.state.hostname);
	else if (is_given_up(s, c) && c->had.written && !m->replaceable)
		decide(m, DEPLOY_AFRESH, source, c->had.state.hostname);
	else if (f->has_data && !f->is_same_data && !c->is_same_source)
		decide(m, DEPLOY_LEAVE, c->had.state.title, c->had.state.hostname);
	else if (c->found.hostname || c->likeness == LIKE_LINKED)
		decide(m, DEPLOY_FOUND, m->source, c->found.hostname ?: c->had.state.hostname);
}

static void decide_kept(struct deploy_mount *m, const struct comparison *c)
{
	if (c->is_same_source)
		return;

	bool are_folders = c->last.volume->path && is_bind(m);
	decide(m, are_folders ? DEPLOY_KEEP : DEPLOY_OVERRIDE, c->last.user->source, c->had.state.hostname);
	m->missing = c->had.missing;
	m->chosen = c->last.user->answer == MD_ANSWER_KEEP;
}

static void decide_mount(const struct sight *x, struct deploy_mount *m)
{
	struct comparison c = { m, last_of(x->s, x->all, m) };
	CLEAN_FREE char *path = new_path(m, c.last);
	/* A read-only path has code or settings, or goes with the service that writes it. */
	if (m->read_only && is_bind(m) && (!c.last.volume || c.last.volume->path))
		return;
	if (!c.last.volume) {
		if (!is_deployed(x->s, m))
			decide_new(x, m, path);
		return;
	}

	c.is_same_source = !m->in_memory && history_same_source(c.last.user->source, m->source);
	if (!c.is_same_source && is_deployed(x->s, m)) /* An earlier deploy has decided this. */
		return;
	c.had = copies_of(x, c.last.volume);
	c.found = files_at(x, path, c.had.state.hostname);
	c.likeness = likeness_of(x, c.last.volume, path);

	const struct rule_facts f = {
		.has_data = has_data(x->s, &c),
		.is_same_data = is_same_data(&c),
		.is_empty_checkout = is_empty_checkout(x->s, &c),
		.answer = c.last.user->answer,
	};
	enum rule_verdict verdict = rule_decide(&f);
	if (verdict == RULE_TAKE)
		decide_taken(x->s, m, &c, &f);
	else
		decide_kept(m, &c);

	if (verdict == RULE_ASK) {
		if (!c.last.volume->path && !c.had.has_files && c.had.unseen)
			c.had.state.remark = "a running task can write it";
		const struct source_state named = state_of_named(x, &c);
		m->refusal = refusal_of_other_data(c.last.user, &c.had.state, &named, x->now);
	} else if (verdict == RULE_KEEP && c.had.silent && f.answer != MD_ANSWER_KEEP) {
		/* The checkout may have new code on that node. */
		m->refusal = refusal_of_silence(&c.had.state, path);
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

void deploy_decide(const struct store *s, const struct map *disks, int64_t now, struct deploy_mounts *all)
{
	const struct sight x = { s, disks, now, all };

	LIST_EACH(&all->mounts, struct deploy_mount, m) {
		decide_mount(&x, m);
		if (m->action != DEPLOY_KEEP && m->action != DEPLOY_OVERRIDE && !m->refusal)
			m->refusal = refuse_second_stack(&x, m);
		m->newly_saved = disks && m->relative && is_newly_saved(s, disks, m);
	}
}
