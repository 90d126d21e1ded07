/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes one backup for the leader (control/features/backups/runs.h). All goes from the API to restic without a file. */
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/text/utf8.h"
#include "cli/backup/commands.h"
#include "cli/backup/restic.h"
#include "cli/core/poller.h"
#include "cli/volume/snapshot.h"
#include "cli/volume/stack_parts.h"

#define FREEZE_MAX_NS (60 * NS_PER_SEC)
#define FETCH_MAX_NS (1800 * NS_PER_SEC) /* for the images that the leader gets from other nodes */
#define READ_PARTS 30                    /* each run reads one of so many parts of the repository back */

struct run {
	struct cli *c;
	const json_t *job;
	struct restic restic;
	struct catalog catalog;
	const char *cluster;
	int64_t began;
	struct left_out left;
	struct str_list saved; /* names of volumes */
	json_t *result;
};

static void fail(struct run *r, const char *what, const char *name, struct mesh_err *err)
{
	strs_addf(&r->left.errors, "%s %s is not saved: %s", what, name, err->msg);
	*err = (struct mesh_err){ 0 };
}

static int run_with(struct run *r, const struct str_list *args, struct restic_stream *feed, struct mesh_err *err)
{
	CLEAN_FREE const char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	return feed ? restic_begin(&r->restic, argv, true, feed, err) : restic_run(&r->restic, argv, NULL, err);
}

/* ---- one file ---- */

/* A write fails only if restic has ended, which then says why. */
static int feed(struct http *from, struct restic_stream *to, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };

	for (int more = 1; more; buf_clear(&b)) {
		more = http_read(from, &b, err);
		if (more < 0)
			return mesh_wrap(err, more, "its archive was broken off (the node's log says why)");
		if (write_all(to->fd, b.data, b.len))
			return 0;
	}
	restic_commit(to);
	return 0;
}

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
	strs_add_all(&args, tags);
	if (run_with(r, &args, &s, err))
		return err->code;
	int broken = feed(from, &s, err), rc = restic_end(&s, broken ? NULL : err);
	return broken ?: rc;
}

static int store_answer(struct run *r, struct http_request req, const char *file, const struct str_list *tags,
                        struct mesh_err *err)
{
	req.method = "GET";
	return api_stream(r->c, &req, err) ?: store(r, r->c->http, file, tags, err);
}

/* ---- volumes ---- */

static void fail_volume(struct run *r, struct part *p, const char *name, struct mesh_err *err)
{
	p->failed = true;
	strs_add(&r->left.lacking, p->volume);
	fail(r, "volume", name, err);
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

/* volume: as its node describes it. */
static int store_volume(struct run *r, const struct part *p, const char *name, const json_t *volume,
                        struct mesh_err *err)
{
	CLEAN_FREE char *file = xasprintf("%s.tar", name);
	CLEAN_STRS struct str_list tags = { 0 };

	catalog_add_tag(&tags, "volume", p->volume);
	catalog_add_tag(&tags, "node", p->node);
	catalog_add_tag(&tags, "hostname", p->hostname);
	if (p->stack)
		catalog_add_tag(&tags, "stack", p->stack);
	add_pairs(&tags, "label", jo(volume, "Labels"));
	add_pairs(&tags, "option", jo(volume, "Options"));
	return store(r, p->http, file, &tags, err);
}

/* A part that has failed leaves the group, and the others are taken again. Returns when they are ready to be read. */
static void take_snapshots(struct run *r, struct parts *group, const struct str_list *names)
{
	CLEAN_FREE bool *told = xcalloc(group->n + 1, sizeof(*told));
	struct mesh_err err = { 0 };
	int64_t frozen_ms = 0;

	while (snapshot_together(r->c, group, &(struct snapshot_options){ FREEZE_MAX_NS }, &frozen_ms, &err))
		for (size_t i = 0; i < group->n; i++)
			if (group->v[i].failed && !told[i]) {
				fail_volume(r, &group->v[i], names->v[i], &err);
				told[i] = true;
			}
}

/* The archives have no top folder, so the folders of `members` only name the files. */
static void save_group(struct run *r, struct part *members, size_t n)
{
	CLEAN_PARTS struct parts group = { 0 };
	CLEAN_STRS struct str_list names = { 0 };
	JSON_CLEAN volumes = json_array();
	struct mesh_err err = { 0 };

	for (struct part *p = members; p < members + n; p++) {
		JSON_CLEAN volume = NULL;
		if (api_get(r->c, &volume, &err, "/_mesh/volumes/%s?node=%s", p->volume, p->node)) {
			fail_volume(r, p, p->folder, &err);
		} else if (!parts_label_excludes(jo(volume, "Labels"))) {
			struct part *taken = parts_add(&group, p->volume, p->node, "");
			taken->hostname = xstrdup(p->hostname);
			taken->stack = xstrdup(p->stack);
			strs_add(&names, p->folder);
			json_array_append(volumes, volume);
		}
	}

	take_snapshots(r, &group, &names);
	for (size_t i = 0; i < group.n; i++) {
		struct part *p = &group.v[i];
		if (!p->failed && store_volume(r, p, names.v[i], json_array_get(volumes, i), &err))
			fail_volume(r, p, names.v[i], &err);
		http_free(TAKE(p->http));
		strs_add_once(&r->saved, p->volume);
	}
}

static int by_group(const void *x, const void *y)
{
	const struct part *a = x, *b = y;

	return strcmp(a->group, b->group) ?: strcmp(a->folder, b->folder);
}

static void save_volumes(struct run *r)
{
	CLEAN_PARTS struct parts all = { 0 };
	struct mesh_err err = { 0 };

	if (parts_of_cluster(r->c, &all, &r->left, &err)) {
		strs_addf(&r->left.errors, "no volume is saved: %s", err.msg);
		return;
	}
	if (all.n)
		qsort(all.v, all.n, sizeof(*all.v), by_group);
	for (size_t at = 0, end; at < all.n; at = end) {
		for (end = at + 1; end < all.n && streq(all.v[at].group, all.v[end].group); end++)
			;
		save_group(r, &all.v[at], end - at);
	}
}

/* ---- images ---- */

static bool is_coming(const json_t *image)
{
	return jb(image, "Held") && !*js(image, "ID") && !*js(image, "Error");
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

		bool coming = false;
		EACH(image, *all)
			coming |= is_coming(image);
		if (!coming || poller_expired(&poller))
			return 0;
		json_decref(TAKE(*all));
	}
}

/* Stores the image with all names under which services need it. */
static int store_image(struct run *r, const json_t *all, const char *id, struct mesh_err *err)
{
	CLEAN_FREE char *file = xasprintf("image@%.12s.tar", strchr(id, ':') ? strchr(id, ':') + 1 : id);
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
	return store_answer(r, (struct http_request){ .path = buf_str(&url) }, file, &tags, err);
}

/* Of an image that no node has, only an earlier backup shows that no registry has it either. */
static bool was_saved(const struct run *r, const char *image)
{
	CLEAN_STRS struct str_list names = { 0 };

	LIST_EACH(&r->catalog, const struct saved, s)
		saved_tags(s, "image", &names);
	return strs_has(&names, image);
}

static void save_images(struct run *r)
{
	JSON_CLEAN all = NULL;
	struct mesh_err err = { 0 };

	if (list_images(r, &all, &err))
		strs_addf(&r->left.errors, "no image is saved: %s", err.msg);
	EACH(image, all) {
		const char *name = js(image, "Image"), *id = js(image, "ID");
		if (!*id && jb(image, "Held"))
			strs_addf(&r->left.errors, "image %s is not saved: the leader cannot fetch it: %s", name,
			          *js(image, "Error") ? js(image, "Error") : "that takes too long");
		else if (!*id && was_saved(r, name))
			strs_addf(&r->left.errors,
			          "image %s is not saved: no node that answers has it; 'meshctl backup restore' brings "
			          "it back",
			          name);
		else if (*id && list_find(all, "ID", id) == image && store_image(r, all, id, &err))
			fail(r, "image", name, &err);
	}
}

/* ---- the repository ---- */

static int list(struct run *r, struct mesh_err *err)
{
	catalog_fini(&r->catalog);
	int rc = restic_list(&r->restic, &r->catalog, err);
	jset(r->result, "Opened", json_boolean(!rc));
	return rc;
}

/* "unlock" removes only stale locks. */
static int open_repository(struct run *r, struct mesh_err *err)
{
	struct mesh_err second = { 0 };

	if (!list(r, err))
		return RESTIC(&r->restic, NULL, err, "unlock");
	if (!jb(r->job, "Create"))
		return err->code;
	if (!RESTIC(&r->restic, NULL, &second, "init"))
		*err = (struct mesh_err){ 0 };
	else if (!strstr(second.msg, "already"))
		*err = second;
	return err->code;
}

static int read_back(struct run *r, struct mesh_err *err)
{
	CLEAN_FREE char *part =
		xasprintf("--read-data-subset=%d/%d", (int)(ji(r->job, "Reads") % READ_PARTS) + 1, READ_PARTS);
	int rc = RESTIC(&r->restic, NULL, err, "check", part);

	jset(r->result, "Read", json_boolean(!rc));
	return rc ? mesh_wrap(err, rc, "the backup is stored, but the check of the repository has failed") : 0;
}

static int expire(struct run *r, struct mesh_err *err)
{
	CLEAN_STRS struct str_list args = { 0 };

	strs_add(&args, "forget");
	strs_add(&args, "--prune");
	size_t words = args.n;
	catalog_expired(&r->catalog, r->cluster, r->began, (unsigned)ji(r->job, "Keep"), &args);
	if (args.n == words)
		return 0;
	int rc = run_with(r, &args, NULL, err) ?: list(r, err);
	return rc ? mesh_wrap(err, rc, "the backup is stored, but earlier ones were not removed") : 0;
}

/* ---- the run ---- */

static int save_state(struct run *r, bool complete, struct mesh_err *err)
{
	CLEAN_STRS struct str_list tags = { 0 };

	catalog_add_tag(&tags, "state", complete ? "complete" : "incomplete");
	int rc = store_answer(r, (struct http_request){ .path = "/_mesh/swarm/backup", .headers = CATALOG_PASSPHRASE },
	                      "cluster", &tags, err);
	jset(r->result, "Stored", json_boolean(!rc));
	jset(r->result, "Complete", json_boolean(!rc && complete));
	return rc ? mesh_wrap(err, rc, "the state of the cluster is not saved") : 0;
}

/* Nothing expires after an incomplete backup, or from a damaged repository. */
static int make_backup(struct run *r, struct mesh_err *err)
{
	if (open_repository(r, err))
		return err->code;
	CLEAN_FREE char *warning = restic_password_warning(&r->restic);
	if (warning)
		strs_add(&r->left.warnings, warning);

	save_volumes(r);
	save_images(r);
	bool complete = !r->left.errors.n;
	if (save_state(r, complete, err) || list(r, err))
		return err->code;

	int rc = read_back(r, err) ?: complete ? expire(r, err) : 0;
	if (rc != MESH_E_IN_USE)
		return rc;
	strs_add(&r->left.warnings, err->msg);
	return 0;
}

static json_t *texts_of(const struct str_list *l, const struct str_list *without)
{
	json_t *array = json_array();

	for (size_t i = 0; i < l->n; i++)
		if (!without || !strs_has(without, l->v[i]))
			json_array_append_new(array, json_stringn(l->v[i], utf8_span(l->v[i], strlen(l->v[i]))));
	return array;
}

static void write_result(const struct run *r)
{
	CLEAN_VEC struct saved_list states = { 0 };
	json_t *kept = json_array();

	catalog_states(&r->catalog, r->cluster, &states);
	for (size_t i = 0; i < states.len; i++)
		json_array_append_new(kept, json_pack("{s:s,s:b}", "Name", saved_tag(states.data[i], "backup"),
		                                      "Complete", saved_is_complete(states.data[i])));
	jset(r->result, "Kept", kept);
	jset(r->result, "Volumes", texts_of(&r->saved, &r->left.lacking));
	jset(r->result, "Errors", texts_of(&r->left.errors, NULL));
	jset(r->result, "Warnings", texts_of(&r->left.warnings, NULL));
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
	struct run r = { c,
		         job,
		         { js(job, "Repository"), jo(job, "Env"), true },
		         .cluster = js(swarm, "ID"),
		         .began = clock_wall_ns(),
		         .result = result };
	if (make_backup(&r, err))
		strs_add(&r.left.errors, err->msg);
	write_result(&r);
	catalog_fini(&r.catalog);
	left_out_fini(&r.left);
	strs_clear(&r.saved);
	return json_dumpfd(result, STDOUT_FILENO, 0) ? 1 : 0;
}

const struct command backup_job_command = {
	.name = "job",
	.summary = "Make a backup for the leader",
	.run = run_job,
	.hidden = true,
};
