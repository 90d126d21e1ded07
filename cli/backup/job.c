/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes one backup for the leader (control/features/backups/runs.h). The data streams from the API to restic. */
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
#define FETCH_MAX_NS (1800 * NS_PER_SEC) /* The leader has this long to fetch images from other nodes. */
#define READ_PARTS 30                    /* Each run reads one of so many parts of the repository back. */

struct run {
	struct cli *c;
	const json_t *job;
	struct restic restic;
	struct catalog catalog;
	const char *cluster;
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

/* Returns the arguments with a NULL at their end. The caller frees the array, which borrows the texts. */
static const char **argv_of(const struct str_list *args)
{
	const char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	return argv;
}

/* ---- one file ---- */

static int copy_body(struct http *from, struct restic_stream *to, struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	int more;

	do {
		more = http_read(from, &b, err);
		if (more < 0)
			return mesh_wrap(err, more, "its archive was broken off (the node's log says why)");

		/* A write fails only if restic has ended, and restic_end then says why. */
		if (write_all(to->fd, b.data, b.len))
			return 0;
		buf_clear(&b);
	} while (more);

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

	CLEAN_FREE const char **argv = argv_of(&args);
	if (restic_begin(&r->restic, argv, RESTIC_INPUT, &s, err))
		return err->code;

	int rc = copy_body(from, &s, err);
	if (rc) {
		(void)!restic_end(&s, NULL); /* restic only reports that it was interrupted. */
		return rc;
	}
	return restic_end(&s, err);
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

static void add_pairs(struct str_list *tags, const char *key, json_t *pairs)
{
	const char *name;
	json_t *value;

	json_object_foreach(pairs, name, value) {
		CLEAN_FREE char *pair = xasprintf("%s=%s", name, json_string_value(value) ?: "");
		catalog_add_tag(tags, key, pair);
	}
}

/* volume is the node's description of the volume. */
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
	const struct snapshot_options options = { .max_freeze_ns = FREEZE_MAX_NS };
	CLEAN_FREE bool *recorded = xcalloc(group->n + 1, sizeof(*recorded));
	struct mesh_err err = { 0 };
	int64_t frozen_ms = 0;

	while (snapshot_together(r->c, group, &options, &frozen_ms, &err)) {
		for (size_t i = 0; i < group->n; i++) {
			if (group->v[i].failed && !recorded[i]) {
				fail_volume(r, &group->v[i], names->v[i], &err);
				recorded[i] = true;
			}
		}
	}
}

/* The archives have no top folder, so the folder of a member is only used as the name of its file. */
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
		strs_add_once(&r->volume_names, p->volume);
	}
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

static int read_back(struct run *r, struct mesh_err *err)
{
	int part = (int)(ji(r->job, "Reads") % READ_PARTS) + 1;
	CLEAN_FREE char *subset = xasprintf("--read-data-subset=%d/%d", part, READ_PARTS);

	int rc = RESTIC(&r->restic, err, "check", subset);
	jset(r->result, "Read", json_boolean(!rc));
	if (rc)
		return mesh_wrap(err, rc, "the backup is stored, but the check of the repository has failed");
	return 0;
}

static int remove_snapshots(struct run *r, const struct str_list *ids, struct mesh_err *err)
{
	CLEAN_STRS struct str_list args = { 0 };

	strs_add(&args, "forget");
	strs_add(&args, "--prune");
	strs_add_all(&args, ids);

	CLEAN_FREE const char **argv = argv_of(&args);
	int rc = restic_run(&r->restic, argv, err);
	if (rc)
		return rc;

	return read_catalog(r, err);
}

static int expire(struct run *r, struct mesh_err *err)
{
	CLEAN_STRS struct str_list ids = { 0 };

	catalog_expired(&r->catalog, r->cluster, r->began, (unsigned)ji(r->job, "Keep"), &ids);
	if (!ids.n)
		return 0;

	int rc = remove_snapshots(r, &ids, err);
	if (rc)
		return mesh_wrap(err, rc, "the backup is stored, but earlier ones were not removed");
	return 0;
}

/* ---- the run ---- */

static bool is_complete(const struct run *r)
{
	return r->left.errors.n == 0;
}

static int save_state(struct run *r, struct mesh_err *err)
{
	const struct http_request req = { .path = "/_mesh/swarm/backup", .headers = CATALOG_PASSPHRASE };
	CLEAN_STRS struct str_list tags = { 0 };

	catalog_add_tag(&tags, "state", is_complete(r) ? "complete" : "incomplete");
	int rc = store_answer(r, req, "cluster", &tags, err);

	jset(r->result, "Stored", json_boolean(!rc));
	jset(r->result, "Complete", json_boolean(!rc && is_complete(r)));
	if (rc)
		return mesh_wrap(err, rc, "the state of the cluster is not saved");
	return 0;
}

/* Nothing expires after an incomplete backup, or from a damaged repository. */
static int maintain_repository(struct run *r, struct mesh_err *err)
{
	int rc = read_back(r, err);
	if (rc)
		return rc;

	return is_complete(r) ? expire(r, err) : 0;
}

static int make_backup(struct run *r, struct mesh_err *err)
{
	if (open_repository(r, err))
		return err->code;

	CLEAN_FREE char *warning = restic_password_warning(&r->restic);
	if (warning)
		strs_add(&r->left.warnings, warning);

	save_volumes(r);
	save_images(r);
	if (save_state(r, err))
		return err->code;
	if (read_catalog(r, err))
		return err->code;

	int rc = maintain_repository(r, err);
	if (rc == MESH_E_IN_USE) {
		strs_add(&r->left.warnings, err->msg);
		return 0;
	}
	return rc;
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
	for (size_t i = 0; i < states.len; i++)
		json_array_append_new(kept, json_pack("{s:s,s:b}", "Name", saved_tag(states.data[i], "backup"),
		                                      "Complete", saved_is_complete(states.data[i])));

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
		.restic = { .repository = js(job, "Repository"), .env = jo(job, "Env"), .writes = true },
		.cluster = js(swarm, "ID"),
		.began = clock_wall_ns(),
		.result = result,
	};
	if (make_backup(&r, err))
		strs_add(&r.left.errors, err->msg);
	write_result(&r);

	catalog_fini(&r.catalog);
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
