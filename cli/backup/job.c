/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes one backup for the leader (control/features/backups/runs.h). The data streams from the API to restic. */
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>

#include "base/os/clock.h"
#include "base/spec/anonymous.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "base/text/utf8.h"
#include "cli/backup/commands.h"
#include "cli/backup/restic.h"
#include "cli/core/poller.h"
#include "cli/volume/snapshot.h"
#include "cli/volume/stack_parts.h"

#define FREEZE_MAX_NS (60 * NS_PER_SEC)
#define FETCH_MAX_NS (1800 * NS_PER_SEC) /* The leader has this long to fetch images from other nodes. */
#define READ_PARTS 30                    /* Each run reads one of so many parts of the repository back. */
#define DAY_S 86400
#define TRY_MEMORY_NS (30 * DAY_S * NS_PER_SEC) /* A volume begins for this long with the try that it has needed. */

/* Each try copies the files that have changed within so many seconds, and reads the others where they are. */
static const int64_t tries[] = { 1, 7 * DAY_S, INT32_MAX };
#define LAST_TRY (ARRAY_SIZE(tries) - 1)

enum expiry_room { REPOSITORY_HAS_ROOM, REPOSITORY_IS_FULL };

struct run {
	struct cli *c;
	const json_t *job;
	struct restic restic;
	struct catalog catalog;
	const char *cluster, *writer;
	struct catalog
		reusable;      /* It has copies of the files of the latest backup that may stand for unchanged ones. */
	struct str_list parts; /* It has the value of part= for each file of this backup. */
	struct str_list facts; /* These are further tags for the state. */
	bool damaged;
	struct str_list later_errors; /* These do not make the backup incomplete. */
	int64_t began;
	struct left_out left;
	struct str_list volume_names;
	json_t *result;
};

/* Moves err into the errors of the run. */
static void record_failure(struct run *r, const char *what, const char *name, struct mesh_err *err)
{
	strs_addf(&r->left.errors, "%s %s is not saved: %s", what, name, err->msg);
	*err = (struct mesh_err){ 0 };
}

static void say_progress(const char *what, const char *name)
{
	fprintf(stderr, "progress %s%s%.*s\n", what, *name ? " " : "", (int)strcspn(name, "\r\n"), name);
}

static void say_waiting(const char *reason)
{
	fprintf(stderr, "waiting %s\n", reason);
}

static int expire(struct run *r, enum expiry_room room, struct mesh_err *err);

/* Returns the arguments with a NULL at their end. The caller frees the array, which borrows the texts. */
static const char **argv_of(const struct str_list *args)
{
	const char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	return argv;
}

/* Returns the flag of restic check for the part that this run reads back. The caller frees it. */
static char *subset_flag(const struct run *r)
{
	int part = (int)(ji(r->job, "Reads") % READ_PARTS) + 1;

	return xasprintf("--read-data-subset=%d/%d", part, READ_PARTS);
}

/* ---- one file ---- */

static int copy_body(struct http *from, struct restic_stream *to, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	int more;

	do {
		more = http_read(from, &b, err);
		if (more < 0) {
			err->code = MESH_E_OUT_OF_SEQUENCE;
			return mesh_wrap(err, more, "its archive was broken off (the node's log says why)");
		}

		if (!restic_write(to, b.data, b.len))
			return 0;
		buf_clear(&b);
	} while (more);

	restic_commit(to);
	return 0;
}

/* What a failed restic has written would keep the repository full for all other files. */
static void make_room(struct run *r)
{
	CLEAN_FREE char *subset = subset_flag(r);
	struct mesh_err err = { 0 };

	/* Nothing is removed from a repository that may be damaged. A full one may have no room for a lock. */
	say_progress("checking the repository", "");
	if (RESTIC(&r->restic, &err, "check", "--no-lock", subset)) {
		CLEAN_FREE char *text =
			xasprintf("no room was made, because the check of the repository has failed: %s", err.msg);
		strs_add_once(&r->left.warnings, text);
		return;
	}

	if (expire(r, REPOSITORY_IS_FULL, &err))
		strs_add_once(&r->left.warnings, err.msg);
}

/* Returns MESH_E_OUT_OF_SEQUENCE if the daemon has broken the file off. */
static int store(struct run *r, struct http *from, const char *file, const struct str_list *tags, struct mesh_err *err)
{
	CLEAN_STRS struct str_list args = { 0 };
	struct restic_stream s = { 0 };
	char name[CATALOG_NAME_MAX];

	strs_add(&args, "backup");
	strs_add(&args, "--stdin");
	strs_addf(&args, "--stdin-filename=%s", file);
	strs_add(&args, "--tag=" CATALOG_TAG);
	catalog_add_tag(&args, "backup", catalog_name(r->began, name));
	catalog_add_tag(&args, "cluster", r->cluster);
	catalog_add_tag(&args, "writer", r->writer);
	strs_add_all(&args, tags);

	CLEAN_FREE const char **argv = argv_of(&args);
	if (restic_begin(&r->restic, argv, RESTIC_INPUT, &s, err))
		return err->code;

	int rc = copy_body(from, &s, err);
	if (rc) {
		(void)restic_end(&s, NULL); /* restic only reports that it was interrupted. */
		return rc;
	}

	rc = restic_end(&s, err);
	if (rc == MESH_E_EXHAUSTED || s.may_be_full)
		make_room(r);
	if (!rc)
		strs_addf(&r->parts, "%s/%s", name, file);
	return rc;
}

static bool has_tags(const struct saved *s, const struct str_list *tags)
{
	CLEAN_STRS struct str_list own = { 0 };

	for (size_t i = 0; i < s->tags.n; i++) {
		CLEAN_FREE char *key = xstrdup(s->tags.v[i]);
		char *value = strchr(key, '=');
		if (!value)
			continue;
		*value = '\0';
		catalog_add_tag(&own, key, value + 1);
	}

	for (size_t i = 0; i < tags->n; i++)
		if (!strs_has(&own, tags->v[i]))
			return false;
	return true;
}

/* Makes a file of the latest backup a part of this one, if it has these tags. They must tell that its contents are the same. */
static bool reuse(struct run *r, const char *file, const struct str_list *tags)
{
	LIST_EACH(&r->reusable, const struct saved, s) {
		if (!streq(s->path + 1, file) || !has_tags(s, tags))
			continue;

		CLEAN_FREE char *part = saved_part(s);
		strs_add(&r->parts, part);
		return true;
	}
	return false;
}

static int store_answer(struct run *r, struct http_request req, const char *file, const struct str_list *tags,
                        struct mesh_err *err)
{
	req.method = "GET";
	int rc = api_stream(r->c, &req, err);
	if (rc)
		return rc;

	return store(r, r->c->http, file, tags, err);
}

/* ---- volumes ---- */

static void fail_volume(struct run *r, struct part *p, const char *name, struct mesh_err *err)
{
	p->failed = true;
	strs_add(&r->left.lacking, p->volume);
	record_failure(r, "volume", name, err);
}

static void add_tags(struct str_list *tags, const char *key, const struct str_list *values)
{
	for (size_t i = 0; i < values->n; i++)
		catalog_add_tag(tags, key, values->v[i]);
}

static void add_pairs(struct str_list *tags, const char *key, json_t *pairs)
{
	const char *name;
	json_t *value;

	json_object_foreach(pairs, name, value) {
		CLEAN_FREE char *pair = xasprintf("%s=%s", name, json_string_value(value) ?: "");
		catalog_add_tag(tags, key, pair);
	}
}

/* A group has the volumes that are taken at one moment. The lists have an entry for each part. */
struct group {
	struct parts parts;
	struct str_list names; /* These are the names of their files, without the ending. */
	json_t *volumes;       /* These are the nodes' descriptions. */
	size_t try;            /* It is an index of tries. */
	bool repeated;         /* An earlier try of this run has failed. */
};

static const char *title_of(const struct group *g, size_t i)
{
	return g->parts.v[i].path ?: g->names.v[i];
}

static int store_volume(struct run *r, const struct group *g, size_t i, struct mesh_err *err)
{
	const struct part *p = &g->parts.v[i];
	const json_t *volume = json_array_get(g->volumes, i);
	CLEAN_FREE char *file = xasprintf("%s.tar", g->names.v[i]);
	CLEAN_STRS struct str_list tags = { 0 };

	catalog_add_tag(&tags, "volume", p->volume);
	catalog_add_tag(&tags, "node", p->node);
	catalog_add_tag(&tags, "hostname", p->hostname);
	if (p->path)
		catalog_add_tag(&tags, "path", p->path);
	if (p->file)
		catalog_add_tag(&tags, "file", "true");
	add_tags(&tags, "slot", &p->members);
	add_pairs(&tags, "label", jo(volume, "Labels"));
	add_pairs(&tags, "option", jo(volume, "Options"));

	if (p->digest) {
		catalog_add_tag(&tags, "digest", p->digest);
		if (reuse(r, file, &tags))
			return 0;
	}
	if (g->repeated)
		strs_addf(&tags, "--tag=try=%zu", g->try);

	say_progress("saving volume", title_of(g, i));
	return store(r, p->http, file, &tags, err);
}

/*
 * A part that has failed leaves the group, and the others are taken again. Returns true when they are ready to be read, and
 * false if the next try may help.
 */
static bool take_snapshots(struct run *r, struct group *g)
{
	const struct snapshot_options options = { .max_freeze_ns = FREEZE_MAX_NS, .settled_s = tries[g->try] };
	CLEAN_FREE bool *recorded = xcalloc(g->parts.n + 1, sizeof(*recorded));
	struct mesh_err err = { 0 };
	int64_t frozen_ms = 0;

	for (size_t i = 0; i < g->parts.n; i++)
		recorded[i] = g->parts.v[i].failed;

	while (snapshot_together(r->c, &g->parts, &options, &frozen_ms, &err)) {
		size_t culprit = 0;
		while (culprit + 1 < g->parts.n && (recorded[culprit] || !g->parts.v[culprit].failed))
			culprit++;

		if (err.code == MESH_E_CONFLICT && g->try < LAST_TRY) {
			g->parts.v[culprit].failed = false;
			return false;
		}
		fail_volume(r, &g->parts.v[culprit], title_of(g, culprit), &err);
		recorded[culprit] = true;
	}
	return true;
}

/* Returns false if the next try may help, because a file that was not copied may have changed. */
static bool try_group(struct run *r, struct group *g)
{
	size_t earlier_parts = r->parts.n;
	if (!take_snapshots(r, g))
		return false;

	for (size_t i = 0; i < g->parts.n; i++) {
		struct part *p = &g->parts.v[i];
		struct mesh_err err = { 0 };

		int rc = p->failed ? 0 : store_volume(r, g, i, &err);
		if (rc == MESH_E_OUT_OF_SEQUENCE && g->try < LAST_TRY) {
			while (r->parts.n > earlier_parts)
				free(r->parts.v[--r->parts.n]);
			parts_hang_up(&g->parts);
			return false;
		}
		if (rc)
			fail_volume(r, p, title_of(g, i), &err);
		http_free(TAKE(p->http));
	}
	return true;
}

/* Returns the last try that a recent backup of one of the volumes has needed. */
static size_t first_try(const struct run *r, const struct parts *parts)
{
	char since[CATALOG_NAME_MAX];
	size_t try = 0;

	catalog_name(r->began - TRY_MEMORY_NS, since);
	LIST_EACH(&r->catalog, const struct saved, s) {
		size_t needed = strtoul(saved_tag(s, "try"), NULL, 10);
		if (needed <= try || needed > LAST_TRY || strcmp(saved_tag(s, "backup"), since) < 0)
			continue;

		LIST_EACH(parts, const struct part, p)
			if (streq(saved_tag(s, "volume"), p->volume) && streq(saved_tag(s, "cluster"), r->cluster))
				try = needed;
	}
	return try;
}

/* These facts change while the files do not, so they are in the backup's list and not in the tags of a shared snapshot. */
static void note_facts(struct run *r, const struct part *p)
{
	CLEAN_FREE char *modified = xasprintf("/%s.tar %s", p->folder, p->modified_at ?: "");
	if (p->modified_at)
		catalog_add_tag(&r->facts, "modified", modified);
	if (p->written)
		catalog_add_tag(&r->facts, "written", p->volume);
}

/* The archives have no top folder, so the folder of a member is only used as the name of its file. */
static void save_group(struct run *r, struct part *members, size_t n)
{
	struct group g = { .volumes = json_array() };
	struct mesh_err err = { 0 };

	for (struct part *p = members; p < members + n; p++) {
		JSON_CLEAN volume = NULL;
		if (api_get(r->c, &volume, &err, "/_mesh/volumes/%s?node=%s", p->volume, p->node)) {
			fail_volume(r, p, p->path ?: p->folder, &err);
		} else if (!parts_label_excludes(jo(volume, "Labels"))) {
			struct part *taken = parts_add(&g.parts, p->volume, p->node, "");
			taken->hostname = xstrdup(p->hostname);
			taken->stack = xstrdup(p->stack);
			taken->path = xstrdup(p->path);
			taken->file = p->file;
			strs_add_all(&taken->members, &p->members);
			if (p->written_by)
				json_object_set_new(jo(volume, "Labels"), ANONYMOUS_WRITTEN_BY,
				                    json_string(p->written_by));
			note_facts(r, p);
			strs_add(&g.names, p->folder);
			json_array_append(g.volumes, volume);
			strs_add_once(&r->volume_names, p->volume);
		}
	}

	if (g.parts.n)
		say_progress("taking a snapshot of", g.parts.v->stack ?: title_of(&g, 0));
	for (g.try = first_try(r, &g.parts); !try_group(r, &g); g.try++)
		g.repeated = true;

	parts_fini(&g.parts);
	strs_clear(&g.names);
	json_decref(g.volumes);
}

static int by_group(const void *x, const void *y)
{
	const struct part *a = x;
	const struct part *b = y;

	int order = strcmp(a->group, b->group);
	if (order)
		return order;
	return strcmp(a->folder, b->folder);
}

static bool is_inside(const struct part *inner, const struct part *outer)
{
	return inner->path && outer->path && streq(inner->node, outer->node) && path_below(inner->path, outer->path);
}

/* Folders that lie in each other are taken at one moment, whatever their stacks. */
static void join_nested_groups(struct parts *all)
{
	LIST_EACH(all, const struct part, inner)
		LIST_EACH(all, const struct part, outer) {
			if (!is_inside(inner, outer) || streq(inner->group, outer->group))
				continue;

			CLEAN_FREE char *joined = xstrdup(inner->group);
			LIST_EACH(all, struct part, p)
				if (streq(p->group, joined))
					str_set(&p->group, outer->group);
		}
}

static void save_volumes(struct run *r)
{
	CLEAN_PARTS struct parts all = { 0 };
	struct mesh_err err = { 0 };

	if (parts_of_cluster(r->c, &all, &r->left, &err)) {
		strs_addf(&r->left.errors, "no volume is saved: %s", err.msg);
		return;
	}

	join_nested_groups(&all);
	if (all.n)
		qsort(all.v, all.n, sizeof(*all.v), by_group);

	size_t first = 0;
	while (first < all.n) {
		size_t end = first + 1;
		while (end < all.n && streq(all.v[first].group, all.v[end].group))
			end++;

		save_group(r, &all.v[first], end - first);
		first = end;
	}
}

/* ---- images ---- */

/* Is the leader still fetching one of the images from another node? */
static bool is_fetching(const json_t *images)
{
	EACH(image, images)
		if (jb(image, "Held") && !*js(image, "ID") && !*js(image, "Error"))
			return true;
	return false;
}

static int list_images(struct run *r, json_t **all, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = NS_PER_SEC,
		                 .deadline_ns = clock_mono_ns() + FETCH_MAX_NS,
		                 .needs_first_answer = true };

	for (;; poller_sleep(&poller)) {
		int rc = api_post(r->c, NULL, all, err, "/_mesh/backup/images");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;

		if (!is_fetching(*all) || poller_expired(&poller))
			return 0;
		json_decref(TAKE(*all));
	}
}

/* Stores the image with all names under which services need it. */
static int store_image(struct run *r, const json_t *all, const char *id, struct mesh_err *err)
{
	const char *colon = strchr(id, ':');
	const char *digest = colon ? colon + 1 : id;
	CLEAN_FREE char *file = xasprintf("image@%.12s.tar", digest);
	CLEAN_STRS struct str_list tags = { 0 };
	CLEAN_BUF struct buf url = { 0 };

	buf_printf(&url, "/images/get?names=%s", id);
	EACH(image, all) {
		const char *name = js(image, "Image");
		if (!streq(js(image, "ID"), id))
			continue;

		catalog_add_tag(&tags, "image", name);
		if (jb(image, "Named")) {
			buf_puts(&url, "&names=");
			url_escape(&url, name);
		} else if (jb(image, "Ran")) {
			catalog_add_tag(&tags, "ran", name);
		} else {
			strs_addf(&r->left.warnings,
			          "image %s is saved as %.19s, without its name: only workers have that name, and they "
			          "differ or have not run all its services. Load it on a manager.",
			          name, id);
		}
	}

	if (reuse(r, file, &tags))
		return 0;

	say_progress("saving image", js(list_find(all, "ID", id), "Image"));
	return store_answer(r, (struct http_request){ .path = buf_str(&url) }, file, &tags, err);
}

/* If no node has an image, only an earlier backup of it shows that it does not come from a registry. */
static bool was_saved(const struct run *r, const char *image)
{
	CLEAN_STRS struct str_list names = { 0 };

	LIST_EACH(&r->catalog, const struct saved, s)
		saved_tags(s, "image", &names);
	return strs_has(&names, image);
}

/* Records an error for an image that the leader lacks, unless a registry may have it. */
static void record_missing_image(struct run *r, const json_t *image)
{
	const char *name = js(image, "Image");

	if (jb(image, "Held")) {
		const char *reason = *js(image, "Error") ? js(image, "Error") : "that takes too long";
		strs_addf(&r->left.errors, "image %s is not saved: the leader cannot fetch it: %s", name, reason);
	} else if (was_saved(r, name)) {
		strs_addf(&r->left.errors,
		          "image %s is not saved: no node that answers has it; 'meshctl backup restore' brings "
		          "it back",
		          name);
	}
}

static void save_images(struct run *r)
{
	JSON_CLEAN all = NULL;
	struct mesh_err err = { 0 };

	if (list_images(r, &all, &err))
		strs_addf(&r->left.errors, "no image is saved: %s", err.msg);

	EACH(image, all) {
		const char *id = js(image, "ID");
		if (!*id) {
			record_missing_image(r, image);
			continue;
		}

		bool first_with_id = list_find(all, "ID", id) == image;
		if (first_with_id && store_image(r, all, id, &err))
			record_failure(r, "image", js(image, "Image"), &err);
	}
}

/* ---- the repository ---- */

static int read_catalog(struct run *r, struct mesh_err *err)
{
	catalog_fini(&r->catalog);
	int rc = restic_list(&r->restic, &r->catalog, err);
	jset(r->result, "Opened", json_boolean(!rc));
	return rc;
}

static int open_repository(struct run *r, struct mesh_err *err)
{
	if (read_catalog(r, err) == 0)
		return RESTIC(&r->restic, err, "unlock"); /* This removes only stale locks. */
	if (!jb(r->job, "Create"))
		return err->code;

	struct mesh_err create_err = { 0 };
	int rc = restic_create(&r->restic, &create_err);
	if (rc == MESH_E_CONFLICT)
		return err->code; /* The repository exists, and err says why it has not opened. */

	*err = create_err;
	return rc;
}

/* A copy must not write the latest backup while the original still makes its own. */
static int end_pause(struct run *r, struct mesh_err *err)
{
	const char *from = js(r->job, "RestoredFrom");
	if (!*from)
		return 0;

	const struct saved *rival = catalog_rival(&r->catalog, r->cluster, r->writer, from);
	if (!rival)
		return api_post(r->c, NULL, NULL, err, "/_mesh/backup/resume");

	bool is_original = streq(saved_writer(rival), CATALOG_ORIGINAL);
	return mesh_fail(
		err, MESH_E_CONFLICT,
		"this cluster is a copy from %.30s, and %s has made a backup since, at %.30s. Nothing is saved, "
		"and the pause goes on. Only if this cluster replaces that one: meshctl backup run --force",
		from, is_original ? "the original" : "another copy", saved_tag(rival, "backup"));
}

/* After damage all is stored again, which brings back what the repository has lost. */
static void find_reusable(struct run *r)
{
	CLEAN_VEC struct saved_list states = { 0 };
	CLEAN_VEC struct saved_list files = { 0 };

	catalog_states(&r->catalog, r->cluster, &states);
	if (!states.len || states.data[0]->damaged)
		return;

	catalog_contents(&r->catalog, states.data[0], &files);
	for (size_t i = 0; i < files.len; i++) {
		if (!streq(saved_writer(files.data[i]), r->writer))
			continue;

		struct saved *copy = LIST_ADD(&r->reusable);
		*copy = (struct saved){ .path = xstrdup(files.data[i]->path) };
		strs_add_all(&copy->tags, &files.data[i]->tags);
	}
}

/* Has an earlier run found damage, and no later one an intact repository? */
static bool was_damaged(const struct run *r)
{
	CLEAN_VEC struct saved_list states = { 0 };

	catalog_states(&r->catalog, r->cluster, &states);
	return states.len && states.data[0]->damaged;
}

/* Returns false if the repository was not found to be intact. */
static bool read_back(struct run *r)
{
	CLEAN_FREE char *subset = subset_flag(r);
	struct mesh_err err = { 0 };

	say_progress("checking the repository", "");

	/* The exclusive lock of an interrupted check would stop all backups. Only a lock rules out false errors, though. */
	int rc = RESTIC(&r->restic, &err, "check", "--no-lock", subset);
	if (rc == MESH_E_CORRUPT)
		rc = RESTIC(&r->restic, &err, "check", subset);
	jset(r->result, "Read", json_boolean(!rc));
	if (!rc)
		return true;

	r->damaged = rc == MESH_E_CORRUPT || was_damaged(r);
	if (r->damaged) {
		strs_addf(
			&r->left.errors,
			"the check of the repository has failed, so no backup counts as complete until it is repaired "
			"(docs/operations/backups.md#repairing-a-repository): %s",
			err.msg);
		return false;
	}

	struct str_list *texts = rc == MESH_E_IN_USE ? &r->left.warnings : &r->later_errors;
	strs_addf(texts, "the backup is stored, but the check of the repository has failed: %s", err.msg);
	return false;
}

static bool has_any(const struct catalog *c, const struct str_list *ids)
{
	LIST_EACH(c, const struct saved, s)
		if (strs_has(ids, s->id))
			return true;
	return false;
}

/* Returns MESH_E_FORBIDDEN if the repository keeps the snapshots. Version 0.14 ends with status 0 then. */
static int forget(struct run *r, const struct str_list *ids, struct mesh_err *err)
{
	CLEAN_STRS struct str_list args = { 0 };

	strs_add(&args, "forget");
	strs_add_all(&args, ids);

	CLEAN_FREE const char **argv = argv_of(&args);
	int rc = restic_run(&r->restic, argv, err);
	if (rc == MESH_E_IN_USE || rc == MESH_E_EXHAUSTED)
		return rc;

	rc = read_catalog(r, err);
	if (rc || !has_any(&r->catalog, ids))
		return rc;
	return mesh_fail(err, MESH_E_FORBIDDEN,
	                 "the repository does not let snapshots be removed. If it is append-only, remove old backups "
	                 "as docs/operations/backups.md#append-only-repositories says");
}

/* A full repository has no room for the copies of partly used packs. */
static int expire(struct run *r, enum expiry_room room, struct mesh_err *err)
{
	CLEAN_STRS struct str_list ids = { 0 };

	catalog_expired(&r->catalog, r->cluster, r->began, (unsigned)ji(r->job, "Keep"), &ids);
	catalog_spare(&r->catalog, r->cluster, js(r->job, "Restoring"), &ids);
	if (!ids.n && room == REPOSITORY_HAS_ROOM)
		return 0;

	say_progress("removing earlier backups", "");
	int rc = ids.n ? forget(r, &ids, err) : 0;
	if (!rc && room == REPOSITORY_HAS_ROOM)
		rc = RESTIC(&r->restic, err, "prune");
	if (rc == MESH_E_EXHAUSTED || (!rc && room == REPOSITORY_IS_FULL))
		rc = RESTIC(&r->restic, err, "prune", "--max-repack-size=0");
	if (rc)
		return mesh_wrap(err, rc, "earlier backups were not removed");
	return 0;
}

/* ---- the run ---- */

/* A volume that its label leaves out is not missed by a restore of its stack. */
static void add_members(const struct run *r, struct str_list *tags)
{
	for (size_t i = 0; i < r->left.members.n; i++) {
		const char *member = r->left.members.v[i];
		CLEAN_FREE char *name = folder_name_or_word(strchr(member, ' ') + 1);
		if (strs_has(&r->volume_names, name) || strs_has(&r->left.lacking, name))
			catalog_add_tag(tags, "member", member);
	}
}

static int save_state(struct run *r, struct mesh_err *err)
{
	const struct http_request req = { .path = "/_mesh/swarm/backup", .headers = CATALOG_PASSPHRASE };
	CLEAN_STRS struct str_list tags = { 0 };
	bool complete = !r->left.errors.n;

	catalog_add_tag(&tags, "state", complete ? "complete" : "incomplete");
	if (r->damaged)
		catalog_add_tag(&tags, "damaged", "true");
	add_tags(&tags, "part", &r->parts);
	catalog_add_tag(&tags, "lists", "stacks");
	add_tags(&tags, "deployed", &r->left.stacks);
	add_members(r, &tags);
	add_tags(&tags, "mount", &r->left.mounts);
	strs_add_all(&tags, &r->facts);
	add_tags(&tags, "left-out", &r->left.paths);
	add_tags(&tags, "unsaved", &r->left.unsaved);

	say_progress("saving the state of the cluster", "");
	int rc = store_answer(r, req, "cluster", &tags, err);
	if (rc == MESH_E_EXHAUSTED) { /* Earlier backups may have gone since. */
		http_free(TAKE(r->c->http));
		rc = store_answer(r, req, "cluster", &tags, err);
	}

	jset(r->result, "Stored", json_boolean(!rc));
	jset(r->result, "Complete", json_boolean(!rc && complete));
	if (rc)
		return mesh_wrap(err, rc, "the state of the cluster is not saved");
	return 0;
}

/* A backup is named after the second in which it began, and a run may take less than that. */
static void take_free_name(struct run *r)
{
	char name[CATALOG_NAME_MAX];

	LIST_EACH(&r->catalog, const struct saved, s) {
		if (!streq(saved_tag(s, "backup"), catalog_name(r->began, name)))
			continue;

		poller_sleep(&(struct poller){ .interval_ns = NS_PER_SEC });
		r->began = clock_wall_ns();
		return;
	}
}

static int make_backup(struct run *r, struct mesh_err *err)
{
	say_progress("opening the repository", "");
	if (open_repository(r, err) || end_pause(r, err))
		return err->code;

	CLEAN_FREE char *warning = restic_password_warning(&r->restic);
	if (warning)
		strs_add(&r->left.warnings, warning);

	take_free_name(r);
	find_reusable(r);
	save_volumes(r);
	save_images(r);
	bool intact = read_back(r);
	if (save_state(r, err) || read_catalog(r, err))
		return err->code;

	/* Nothing expires from a repository that may be damaged. */
	int rc = intact ? expire(r, REPOSITORY_HAS_ROOM, err) : 0;
	if (rc == MESH_E_IN_USE || rc == MESH_E_FORBIDDEN) {
		strs_add_once(&r->left.warnings, err->msg);
		return 0;
	}
	return rc ? mesh_wrap(err, rc, "the backup is stored") : 0;
}

/* Each text is cut off where it stops being UTF-8. */
static json_t *texts_of(const struct str_list *l)
{
	json_t *array = json_array();

	for (size_t i = 0; i < l->n; i++)
		json_array_append_new(array, json_stringn(l->v[i], utf8_span(l->v[i], strlen(l->v[i]))));
	return array;
}

static json_t *saved_volumes(const struct run *r)
{
	CLEAN_STRS struct str_list saved = { 0 };

	for (size_t i = 0; i < r->volume_names.n; i++)
		if (!strs_has(&r->left.lacking, r->volume_names.v[i]))
			strs_add(&saved, r->volume_names.v[i]);
	return texts_of(&saved);
}

static void write_result(const struct run *r)
{
	CLEAN_VEC struct saved_list states = { 0 };
	json_t *kept = json_array();

	catalog_states(&r->catalog, r->cluster, &states);
	for (size_t i = 0; i < states.len; i++) {
		json_t *backup = saved_describe(states.data[i]);
		/* With a damaged index restic stores nothing, so the catalog may lack the tag of this run. */
		if (r->damaged) {
			jset(backup, "Damaged", json_true());
			jset(backup, "Complete", json_false());
		}
		json_array_append_new(kept, backup);
	}

	jset(r->result, "Kept", kept);
	jset(r->result, "Volumes", saved_volumes(r));
	jset(r->result, "Errors", texts_of(&r->left.errors));
	jset(r->result, "Warnings", texts_of(&r->left.warnings));
}

static int run_job(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN job = json_loadf(stdin, 0, NULL);
	JSON_CLEAN result = json_object();
	JSON_CLEAN swarm = NULL;

	if (!*js(job, "Repository") || ji(job, "Keep") < 1 || prctl(PR_SET_PDEATHSIG, SIGKILL))
		return mesh_fail(err, MESH_E_USAGE, "this command is started by meshd");
	if (api_get(c, &swarm, err, "/swarm"))
		return err->code;

	struct run r = {
		.c = c,
		.job = job,
		.restic = { .repository = js(job, "Repository"),
		            .env = jo(job, "Env"),
		            .writes = true,
		            .cache = json_string_value(jo(job, "Cache")),
		            .on_waiting = say_waiting },
		.writer = *js(job, "Writer") ? js(job, "Writer") : CATALOG_ORIGINAL,
		.cluster = js(swarm, "ID"),
		.began = clock_wall_ns(),
		.result = result,
	};
	if (make_backup(&r, err))
		strs_add(&r.left.errors, err->msg);
	strs_add_all(&r.left.errors, &r.later_errors);
	write_result(&r);

	catalog_fini(&r.catalog);
	catalog_fini(&r.reusable);
	strs_clear(&r.parts);
	strs_clear(&r.facts);
	strs_clear(&r.later_errors);
	left_out_fini(&r.left);
	strs_clear(&r.volume_names);
	return json_dumpfd(result, STDOUT_FILENO, 0) ? 1 : 0;
}

const struct command backup_job_command = {
	.name = "job",
	.summary = "Make a backup for the leader",
	.run = run_job,
	.hidden = true,
};
