/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl backup restore. On a machine without a cluster it loads the images and restores the cluster's state first. That node
 * and those that join are paused until the volumes are back, or replicas would start on empty ones.
 */
#include <unistd.h>

#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "cli/backup/commands.h"
#include "cli/backup/restic.h"
#include "cli/backup/unsaved.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/image/image.h"
#include "cli/volume/parts.h"

#define NODES_MAX_NS (180 * NS_PER_SEC) /* Each former node has this long to report, or to count as down. */
#define POLL_NS (250 * NS_PER_MS)
#define RESTORE_LABEL "mesh.restore" /* Nodes carry this label (control/manager/store/restoring.h). */

struct restore {
	struct cli *c;
	struct restic restic;
	const struct saved *state;
	struct saved_list volumes, images;
	bool whole;           /* The restore is not limited to one stack or volume. */
	json_t *targets;      /* This array has an entry for each volume (control/features/backups/targets.h). */
	bool volume_failed;   /* The restore of a volume was tried, and has failed. */
	bool omitted;         /* A volume was skipped, or an image or its name is missing. */
	bool unfinished;      /* A saved copy is on no node. */
	bool unguarded;       /* A task would start on an empty volume. */
	bool has_other_files; /* A node has files at the path of a folder that are not from the backup. */
	size_t held;          /* So many services wait for files that the backup does not have. */
};

/* Has the daemon sent a whole answer with an error status on this connection, which may be NULL? */
static bool was_refused(const struct http *http)
{
	return http && http->parser.state == HP_DONE && http->parser.status >= 400;
}

/* Sends a file of the repository to the daemon. The errors of an image come in the answer's stream. */
static int send_file(struct restore *r, const struct saved *s, struct http_request req, json_t **answer,
                     struct mesh_err *err)
{
	const char *const args[] = { "dump", s->id, s->path, NULL };
	struct restic_stream from = { 0 };

	/* The request gets a new connection, because a stream cannot be sent again if an idle one was closed. */
	http_free(TAKE(r->c->http));
	if (restic_begin(&r->restic, args, RESTIC_OUTPUT, &from, err))
		return err->code;

	req.type = "application/octet-stream";
	req.body_fd = from.fd;
	int rc;
	if (*saved_tag(s, "image"))
		rc = image_messages(r->c, &req, stdout, NULL, err);
	else
		rc = api_call(r->c, &req, answer, err);
	bool refused = was_refused(r->c->http);
	http_free(TAKE(r->c->http));

	/* After a refusal of the daemon, restic only says that its output was closed. */
	struct mesh_err restic_err = { 0 };
	if (restic_end(&from, &restic_err) && !refused)
		return mesh_fail(err, restic_err.code, "%s", restic_err.msg);
	return rc;
}

static bool user_agrees(const struct restore *r, const char *question)
{
	fflush(stdout);
	return flag_bool(r->c, "yes") || confirm(question);
}

static int require_consent(const struct restore *r, const char *question, struct mesh_err *err)
{
	if (!user_agrees(r, question))
		return mesh_fail(err, MESH_E_CLOSED, "stopped; --yes goes on without a question");
	return 0;
}

/* ---- which backup ---- */

static bool is_selected(const struct cli *c, const struct saved *s)
{
	const char *stack = flag_str(c, "stack");
	const char *volume = flag_str(c, "volume");

	if (!*saved_tag(s, "volume"))
		return false;
	if (*stack && !streq(saved_tag(s, "stack"), stack))
		return false;
	CLEAN_FREE char *name = folder_name_or_word(volume);
	return !*volume || streq(saved_tag(s, "volume"), name);
}

static bool has_image(struct cli *c, const char *name)
{
	JSON_CLEAN here = NULL;
	CLEAN_FREE char *path = url_dup(name);

	return !api_get(c, &here, NULL, "/images/%s/json", path);
}

/* Does this machine lack one of the image's names? */
static bool is_missing(struct cli *c, const struct saved *image)
{
	CLEAN_STRS struct str_list names = { 0 };

	saved_tags(image, "image", &names);
	for (size_t i = 0; i < names.n; i++)
		if (!has_image(c, names.v[i]))
			return true;
	return false;
}

/* Users know a folder by its path. */
static const char *title_of(const struct saved *s)
{
	return *saved_tag(s, "path") ? saved_tag(s, "path") : saved_tag(s, "volume");
}

/* A folder comes before those in it, and volumes have no path. */
static int by_path(const void *x, const void *y)
{
	const struct saved *a = *(const struct saved *const *)x;
	const struct saved *b = *(const struct saved *const *)y;

	int order = strcmp(saved_tag(a, "path"), saved_tag(b, "path"));
	if (order)
		return order;
	return strcmp(a->path, b->path);
}

/* Adds what is to be restored from one backup to r->volumes and r->images. */
static void select_contents(struct restore *r, const struct catalog *all, const struct saved *state)
{
	CLEAN_VEC struct saved_list contents = { 0 };

	catalog_contents(all, state, &contents);
	for (size_t i = 0; i < contents.len; i++) {
		const struct saved *s = contents.data[i];
		if (is_selected(r->c, s))
			vec_push(&r->volumes, s);
		else if (r->whole && is_missing(r->c, s))
			vec_push(&r->images, s);
	}
	if (r->volumes.len)
		qsort(r->volumes.data, r->volumes.len, sizeof(*r->volumes.data), by_path);
}

/* cluster is the id of this node's cluster, or "" if the node is in none. */
static int choose_backup(struct restore *r, const struct catalog *all, const char *cluster, struct mesh_err *err)
{
	CLEAN_VEC struct saved_list states = { 0 };
	CLEAN_VEC struct saved_list named = { 0 };

	catalog_states(all, cluster, &states);
	bool only_other_clusters = *cluster && all->n && !states.len;
	if (only_other_clusters && r->whole)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the backups are of another cluster. Name a --stack or a --volume, or restore on a "
		                 "machine that is in no cluster");
	if (!states.len)
		catalog_states(all, CATALOG_ALL_CLUSTERS, &states);

	catalog_named(&states, flag_str(r->c, "from"), &named);
	if (catalog_is_mixed(&named))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the repository has backups of several clusters, which 'meshctl backup ls "
		                 "--repository' shows. Name one with --from CLUSTER or --from CLUSTER/DAY");

	for (size_t i = 0; i < named.len; i++) {
		select_contents(r, all, named.data[i]);
		if (r->whole || r->volumes.len) {
			r->state = named.data[i];
			return 0;
		}
	}

	const char *of_time = *flag_str(r->c, "from") ? " of that time" : "";
	const char *with_volume = r->whole ? "" : " with such a volume";
	return mesh_fail(err, MESH_E_NOT_FOUND, "the repository has no backup%s%s: see 'meshctl backup ls'", of_time,
	                 with_volume);
}

static void print_backup(const struct restore *r)
{
	CLEAN_FREE char *age = age_of(saved_tag(r->state, "backup"));

	printf("Backup %s (%s old) of cluster %s%s\n", saved_tag(r->state, "backup"), age,
	       saved_tag(r->state, "cluster"),
	       saved_is_complete(r->state) || r->state->damaged ? "" : "; it is incomplete, so earlier ones fill in");
	if (!streq(saved_writer(r->state), CATALOG_ORIGINAL))
		printf("It was written by a copy of that cluster (%s).\n", saved_writer(r->state));
	if (r->state->damaged)
		printf("The repository has lost data, so parts of this backup may fail.\n");

	CLEAN_STRS struct str_list paths = { 0 };
	saved_tags(r->state, "left-out", &paths);
	for (size_t i = 0; i < paths.n && !*flag_str(r->c, "volume"); i++)
		printf("  %s is left out: the backup does not have this bind mount\n", paths.v[i]);
}

/* Returns the name of the latest backup at whose time the volume had these files. An unchanged one is not stored again. */
static const char *saved_at(const struct restore *r, const struct saved *s)
{
	CLEAN_STRS struct str_list parts = { 0 };
	CLEAN_FREE char *part = saved_part(s);

	saved_tags(r->state, "part", &parts);
	return saved_tag(strs_has(&parts, part) ? r->state : s, "backup");
}

/* The caller ends the line. */
static void print_volume(const struct restore *r, const struct saved *s)
{
	printf("  volume %s of node %s", title_of(s), saved_tag(s, "hostname"));
	if (!streq(saved_at(r, s), saved_tag(r->state, "backup")))
		printf(", as of %s", saved_tag(s, "backup"));
}

/* ---- images and the cluster ---- */

/* The archive lacks the names that only workers had (control/features/backups/names.h). */
static int name_image(struct cli *c, const struct saved *image, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_STRS struct str_list ran = { 0 };
	char id[13] = "";

	(void)sscanf(image->path, "/image@%12[0-9a-f]", id); /* The daemon refuses an empty id. */
	saved_tags(image, "image", &names);
	saved_tags(image, "ran", &ran);

	for (size_t i = 0; i < ran.n; i++)
		if (!has_image(c, ran.v[i]) && image_tag(c, id, ran.v[i], err))
			return err->code;

	for (size_t i = 0; i < names.n; i++)
		if (!has_image(c, names.v[i]))
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"only a worker had it under that name. If you trust that worker: meshctl tag %s %s", id,
				names.v[i]);
	return 0;
}

static int load_image(struct restore *r, const struct saved *image, struct mesh_err *err)
{
	const struct http_request req = { .method = "POST", .path = "/images/load?quiet=1" };

	int rc = send_file(r, image, req, NULL, err);
	if (rc)
		return rc;

	return name_image(r->c, image, err);
}

static void load_images(struct restore *r)
{
	for (size_t i = 0; i < r->images.len; i++) {
		const struct saved *image = r->images.data[i];
		struct mesh_err err = { 0 };

		if (load_image(r, image, &err)) {
			fprintf(stderr, "Image %s is not restored: %s\n", saved_tag(image, "image"), err.msg);
			r->omitted = true;
		}
	}
}

/* Gives an image such as shop:2@sha256:ID its name. An image of a registry is not on this machine, and is skipped. */
static void tag_pinned(struct restore *r, const char *pinned)
{
	const char *at = strchr(pinned, '@');
	if (!at)
		return;

	const char *id = at + 1;
	CLEAN_FREE char *name = xstrndup(pinned, (size_t)(at - pinned));
	if (has_image(r->c, name) || !has_image(r->c, id))
		return;

	struct mesh_err err = { 0 };
	if (image_tag(r->c, id, name, &err)) {
		fprintf(stderr, "Image %s has not got its name back: %s\n", pinned, err.msg);
		r->omitted = true;
	}
}

/* Services find their images by the id, but the next deploy or build asks for the name. */
static int restore_tags(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;

	if (api_get(r->c, &services, err, "/services"))
		return err->code;

	EACH(service, services)
		tag_pinned(r, js(service, "Spec.TaskTemplate.ContainerSpec.Image"));
	EACH(service, services)
		tag_pinned(r, js(service, "PreviousSpec.TaskTemplate.ContainerSpec.Image"));
	return 0;
}

static int make_cluster(struct restore *r, struct mesh_err *err)
{
	CLEAN_FREE char *advertise = url_dup(flag_str(r->c, "advertise-addr"));
	CLEAN_FREE char *listen = url_dup(flag_str(r->c, "listen-addr"));
	CLEAN_FREE char *data = url_dup(flag_str(r->c, "data-path-addr"));
	CLEAN_FREE char *backup = url_dup(saved_tag(r->state, "backup"));
	CLEAN_FREE char *url =
		xasprintf("/_mesh/swarm/%s?pause=1&backup=%s&advertiseAddr=%s&listenAddr=%s&dataPathAddr=%s",
	                  flag_bool(r->c, "drill") ? "drill" : "restore", backup, advertise, listen, data);

	printf("This machine becomes the cluster's only manager, with its services, secrets and certificates.\n");
	for (size_t i = 0; i < r->images.len; i++)
		printf("  image %s\n", saved_tag(r->images.data[i], "image"));
	for (size_t i = 0; i < r->volumes.len; i++) {
		print_volume(r, r->volumes.data[i]);
		putchar('\n');
	}
	printf("Each volume goes to a node that may run its task, unless a node that comes back has it.\n");
	if (require_consent(r, "Restore the cluster?", err))
		return err->code;

	load_images(r);

	const struct http_request req = { .method = "POST", .path = url, .headers = CATALOG_PASSPHRASE };
	int rc = send_file(r, r->state, req, NULL, err);
	if (rc == MESH_E_NOT_FOUND && flag_bool(r->c, "drill"))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "this machine runs a meshd that is too old for --drill: upgrade it");
	return rc;
}

static void print_join(struct cli *c)
{
	JSON_CLEAN info = NULL;
	JSON_CLEAN swarm = NULL;

	if (api_get(c, &info, NULL, "/info") || api_get(c, &swarm, NULL, "/swarm"))
		return;

	const json_t *manager = json_array_get(jo(info, "Swarm.RemoteManagers"), 0);
	printf("The cluster is restored. Other machines join it with:\n\n    meshctl swarm join --token %s "
	       "%s\n\n",
	       js(swarm, "JoinTokens.Worker"), js(manager, "Addr"));
}

/* ---- volumes ---- */

/* Returns NULL if a tag is not UTF-8. */
static json_t *describe_copy(const struct restore *r, const struct saved *s)
{
	bool has_options = *saved_tag(s, "option");

	return json_pack("{s:s,s:s*,s:b,s:s,s:s,s:s}", "SavedAt", saved_at(r, s), "Path",
	                 *saved_tag(s, "path") ? saved_tag(s, "path") : NULL, "Options", has_options, "Volume",
	                 saved_tag(s, "volume"), "From", saved_tag(s, "node"), "FromHostname",
	                 saved_tag(s, "hostname"));
}

static int find_targets(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:b,s:[]}", "Force", flag_bool(r->c, "force"), "Copies");
	struct poller poller = { .interval_ns = POLL_NS,
		                 .deadline_ns = clock_mono_ns() + NODES_MAX_NS,
		                 .needs_first_answer = true };

	for (size_t i = 0; i < r->volumes.len; i++) {
		const struct saved *s = r->volumes.data[i];
		if (json_array_append_new(jo(body, "Copies"), describe_copy(r, s)))
			return mesh_fail(err, MESH_E_CORRUPT, "the tags of snapshot %.8s are no text", s->id);
	}

	bool announced = false;
	for (;; poller_sleep(&poller)) {
		JSON_CLEAN answer = NULL;
		int rc = api_post(r->c, body, &answer, err, "/_mesh/backup/targets");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;

		const char *awaited = json_string_value(json_array_get(jo(answer, "Awaited"), 0));
		if (!awaited) {
			r->targets = json_incref(jo(answer, "Copies"));
			return 0;
		}
		if (poller_expired(&poller))
			return mesh_fail(err, MESH_E_TIMEOUT,
			                 "node %s is not down, and does not list its volumes: see 'meshctl why %s'",
			                 awaited, awaited);

		if (!announced)
			printf("Waiting until each node has listed its volumes, or is down...\n");
		announced = true;
		fflush(stdout);
	}
}

static bool replaces_files(const json_t *target)
{
	return streq(js(target, "Action"), "replace");
}

static bool is_written(const json_t *target)
{
	return streq(js(target, "Action"), "fill") || replaces_files(target);
}

/* Does another saved copy of the same volume have a node? */
static bool has_other_copy(const struct restore *r, const json_t *target)
{
	EACH(other, r->targets)
		if (other != target && streq(js(other, "Volume"), js(target, "Volume")) && *js(other, "NodeID"))
			return true;
	return false;
}

static void print_target(const struct restore *r, const struct saved *s, const json_t *target)
{
	print_volume(r, s);
	if (is_written(target))
		printf(": to node %s%s\n", js(target, "Hostname"),
		       replaces_files(target) ? ", IN PLACE OF ITS FILES" : "");
	else
		printf(": not restored, because %s\n", js(target, "Why"));
}

/* Records in r what remains undone for this target. */
static void assess_target(struct restore *r, const json_t *target)
{
	if (jb(target, "Missed")) {
		r->omitted = true;
		r->unfinished = true;
	}
	if (jb(target, "Missed") && *js(target, "Path")) /* No task has written those files, or starts on them. */
		r->unguarded = r->has_other_files = true;

	if (is_written(target))
		return;
	if (streq(js(target, "Action"), "keep")) {
		if (!r->whole)
			r->omitted = true;
		return;
	}

	/* A smaller cluster has no node for the copy of each replica. That is no failure if one copy has a node. */
	r->unfinished = true;
	if (has_other_copy(r, target))
		return;

	r->omitted = true;
	if (!jb(target, "Bound"))
		r->unguarded = true;
}

enum restore_mode { RESTORE_WRITE, RESTORE_DRY_RUN };

/* Does this run write a folder around the target's first? That brings files of the same backup, which may be replaced. */
static bool is_in_written_folder(const struct restore *r, const json_t *target)
{
	EACH(other, r->targets) {
		if (other == target || !is_written(other) || !*js(other, "Path") || !*js(target, "Path"))
			continue;
		if (streq(js(other, "NodeID"), js(target, "NodeID")) &&
		    path_below(js(target, "Path"), js(other, "Path")))
			return true;
	}
	return false;
}

/* A node may have files at a folder's path that the managers do not know of. */
static bool may_replace(const struct restore *r, const json_t *target)
{
	if (replaces_files(target) || is_in_written_folder(r, target))
		return true;
	return *js(target, "Path") && flag_bool(r->c, "force");
}

static char *restore_url(const struct restore *r, const struct saved *s, const json_t *target, enum restore_mode mode)
{
	CLEAN_FREE char *volume = xstrdup(js(target, "Volume"));
	CLEAN_FREE char *node = xstrdup(js(target, "NodeID"));
	CLEAN_STRS struct str_list labels = { 0 };
	CLEAN_BUF struct buf query = { 0 };

	buf_printf(&query, "force=%d&dryRun=%d", may_replace(r, target), mode == RESTORE_DRY_RUN);
	if (*saved_tag(s, "path")) {
		buf_puts(&query, "&path=");
		url_escape(&query, saved_tag(s, "path"));
	}
	saved_tags(s, "label", &labels);
	for (size_t i = 0; i < labels.n; i++) {
		buf_puts(&query, "&label=");
		url_escape(&query, labels.v[i]);
	}

	const struct part part = { .volume = volume, .node = node, .folder = (char *)"" };
	return part_url(&part, "restore", buf_str(&query));
}

/* The options name a folder or a device of the machine, which only its owner can prepare. */
static int check_options(struct cli *c, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_STRS struct str_list options = { 0 };
	CLEAN_BUF struct buf flags = { 0 };
	CLEAN_FREE char *name = url_dup(js(target, "Volume"));
	JSON_CLEAN existing = NULL;

	saved_tags(s, "option", &options);
	if (!options.n)
		return 0;
	if (api_get(c, &existing, NULL, "/_mesh/volumes/%s?node=%s", name, js(target, "NodeID")) == 0)
		return 0;

	strs_put(&flags, &options, " -o ");
	return mesh_fail(err, MESH_E_NOT_FOUND,
	                 "it has driver options. Make its device on node %s, and there: meshctl volume create -o %s %s",
	                 js(target, "Hostname"), buf_str(&flags), js(target, "Volume"));
}

/* Makes a dry run, because a refusal of the real request would be read only after the whole archive was sent. */
static int check_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	int rc = check_options(r->c, s, target, err);
	if (rc)
		return rc;

	CLEAN_FREE char *url = restore_url(r, s, target, RESTORE_DRY_RUN);
	struct http_request req = { .method = "PUT", .path = url, .type = "application/x-tar", .body = "" };
	return api_call(r->c, &req, NULL, err);
}

static int update_node(struct cli *c, const json_t *node, struct mesh_err *err)
{
	return api_post(c, jo(node, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", js(node, "ID"),
	                (long long)ji(node, "Version.Index"));
}

/* Returns "" if the node takes no part in an unfinished restore. */
static const char *restore_label(const json_t *node)
{
	return json_string_value(json_object_get(jo(node, "Spec.Labels"), RESTORE_LABEL)) ?: "";
}

/* A file is named VOLUME@NODE if the volume had several copies. */
static bool is_one_of_several(const struct saved *s)
{
	return strchr(s->path, '@');
}

/* A later run learns from this label which saved copy the node has. */
static int note_restored(struct cli *c, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(RESTORE_LABEL ".%s", js(target, "Volume"));
	JSON_CLEAN node = NULL;

	if (api_get(c, &node, err, "/nodes/%s", js(target, "NodeID")))
		return err->code;
	if (!*restore_label(node) && !is_one_of_several(s))
		return 0;

	if (!json_is_object(jo(node, "Spec.Labels")))
		jset(node, "Spec.Labels", json_object());
	json_object_set(jo(node, "Spec.Labels"), label, jo(target, "From"));
	return update_node(c, node, err);
}

static int restore_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *url = restore_url(r, s, target, RESTORE_WRITE);
	CLEAN_FREE char *name = url_dup(js(target, "Volume"));
	CLEAN_FREE char *from = url_dup(is_one_of_several(s) ? js(target, "From") : "");
	JSON_CLEAN answer = NULL;
	char size[32];

	if (check_volume(r, s, target, err))
		return err->code;
	if (send_file(r, s, (struct http_request){ .method = "PUT", .path = url }, &answer, err))
		return err->code;

	if (note_restored(r->c, s, target, err))
		return mesh_wrap(err, err->code, "its files are there, but the node's label does not say so");
	if (jb(target, "Use") &&
	    api_post(r->c, NULL, NULL, err, "/_mesh/volumes/%s/use?node=%s&from=%s", name, js(target, "NodeID"), from))
		return mesh_wrap(err, err->code,
		                 "its files are there. If node %s is gone, run 'meshctl node rm %s' and 'meshctl "
		                 "volume use %s %s'",
		                 saved_tag(s, "hostname"), js(target, "From"), title_of(s), js(target, "NodeID"));

	format_size((double)ji(answer, "Size"), 4, size, sizeof(size));
	printf("Volume %s restored on node %s (%s).\n", title_of(s), js(target, "Hostname"), size);
	fflush(stdout);
	return 0;
}

static int restore_volumes(struct restore *r, struct mesh_err *err)
{
	if (find_targets(r, err))
		return err->code;

	bool writes_any = false;
	EACH(t, r->targets) {
		print_target(r, r->volumes.data[t_i], t);
		assess_target(r, t);
		if (is_written(t))
			writes_any = true;
	}
	if (!writes_any)
		return 0;

	/* While one volume of a stack is in use, --force replaces none. */
	if (flag_bool(r->c, "force")) {
		EACH(t, r->targets)
			if (is_written(t) && check_volume(r, r->volumes.data[t_i], t, err))
				return err->code;
	}
	if (require_consent(r, "Restore these volumes?", err))
		return err->code;

	EACH(t, r->targets) {
		struct mesh_err volume_err = { 0 };
		if (is_written(t) && restore_volume(r, r->volumes.data[t_i], t, &volume_err)) {
			fprintf(stderr, "Volume %s is not restored: %s\n", title_of(r->volumes.data[t_i]),
			        volume_err.msg);
			if (r->whole && *js(t, "Path") && volume_err.code == MESH_E_CONFLICT) {
				fprintf(stderr,
				        "To replace what is there, such as a checkout's files, add: --volume %s "
				        "--force\n",
				        js(t, "Path"));
				r->has_other_files = true;
			}
			r->volume_failed = true;
		}
	}
	return 0;
}

/* ---- the end ---- */

static bool is_paused_by_restore(const json_t *node)
{
	return streq(restore_label(node), "paused") && streq(js(node, "Spec.Availability"), "pause");
}

static bool has_paused_node(const json_t *nodes)
{
	EACH(n, nodes)
		if (is_paused_by_restore(n))
			return true;
	return false;
}

static int release_node(struct restore *r, const char *id, struct mesh_err *err)
{
	JSON_CLEAN node = NULL;

	if (api_get(r->c, &node, err, "/nodes/%s", id))
		return err->code;

	if (is_paused_by_restore(node))
		jset(node, "Spec.Availability", json_string("active"));
	if (r->unfinished)
		json_object_set_new(jo(node, "Spec.Labels"), RESTORE_LABEL, json_string("unfinished"));
	else
		json_object_del(jo(node, "Spec.Labels"), RESTORE_LABEL);

	return update_node(r->c, node, err);
}

static void print_paused_nodes(const json_t *nodes)
{
	EACH(n, nodes)
		if (is_paused_by_restore(n))
			printf("\nNode %s starts no task until all is restored, or until: meshctl node update "
			       "--availability active %s\n",
			       js(n, "Description.Hostname"), js(n, "ID"));
}

static void print_next_steps(const struct restore *r, const json_t *nodes, const json_t *backup)
{
	CLEAN_BUF struct buf former = { 0 };

	EACH(n, nodes)
		if (streq(js(n, "Status.State"), "down"))
			buf_printf(&former, " %s", js(n, "ID"));
	if (former.len)
		printf("\nRemove the former nodes, if they are gone for good. That warns of the old copies on their "
		       "disks:\n\n    meshctl node rm%s\n",
		       buf_str(&former));

	if (r->unfinished)
		printf("\nNot every saved volume is on a node. Machines that join are paused until you restore "
		       "again.\n");
	if (jb(backup, "Status.Drill"))
		printf("\n'meshctl doctor' names what still waits. This is a drill: backups, following, pools, "
		       "scheduled "
		       "jobs, certificates, cluster addresses and notices are paused. Your services run, and reach "
		       "what "
		       "they always do. To end it, discard this machine, or: meshctl swarm leave --force\n");
	else
		printf("\n'meshctl doctor' names what still waits. Backups are paused, and so is following. If this "
		       "was an "
		       "exercise, leave it at that. If this cluster replaces the original, and all is well, resume "
		       "them:\n\n    meshctl backup run\n");
}

/* Lets the paused nodes start tasks, unless a volume that the tasks need is missing. */
static int finish_cluster(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;

	if (api_get(r->c, &nodes, err, "/nodes"))
		return err->code;
	if (has_paused_node(nodes) && unsaved_hold(r->c, r->state, &r->held, err))
		return err->code;
	if (r->volume_failed || r->unguarded) {
		print_paused_nodes(nodes);
		return 0;
	}

	EACH(n, nodes)
		if (*restore_label(n) && release_node(r, js(n, "ID"), err))
			return err->code;

	JSON_CLEAN backup = NULL;
	if (!api_get(r->c, &backup, NULL, "/_mesh/backup") && jb(backup, "Status.Paused"))
		print_next_steps(r, nodes, backup);
	return 0;
}

static bool is_in_cluster(const json_t *info)
{
	return !streq(js(info, "Swarm.LocalNodeState"), "inactive");
}

static bool is_drill(struct cli *c)
{
	JSON_CLEAN backup = NULL;

	return !api_get(c, &backup, NULL, "/_mesh/backup") && jb(backup, "Status.Drill");
}

static int restore_whole(struct restore *r, const json_t *info, struct mesh_err *err)
{
	if (!is_in_cluster(info)) {
		if (make_cluster(r, err))
			return err->code;
		print_join(r->c);
	} else if (r->images.len && user_agrees(r, "Load the images that this node lacks?")) {
		load_images(r);
	}

	if (restore_tags(r, err) || restore_volumes(r, err))
		return mesh_wrap(err, err->code, "the same command goes on with the volumes later");
	return finish_cluster(r, err);
}

static int restore(struct restore *r, const struct catalog *all, const json_t *info, struct mesh_err *err)
{
	bool possible_here = is_in_cluster(info) ? jb(info, "Swarm.ControlAvailable") : r->whole;
	if (!possible_here)
		return mesh_fail(
			err, MESH_E_INVALID,
			"volumes are restored on a manager, and the whole cluster on a machine that is in none");

	if (flag_bool(r->c, "drill") && is_in_cluster(info) && !is_drill(r->c))
		return mesh_fail(err, MESH_E_CONFLICT, "a drill begins on a machine that is in no cluster");

	if (choose_backup(r, all, js(info, "Swarm.Cluster.ID"), err))
		return err->code;
	print_backup(r);

	int rc = r->whole ? restore_whole(r, info, err) : restore_volumes(r, err);
	if (rc)
		return rc;
	if (!r->volume_failed && !r->omitted && r->held)
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "all that the backup has is restored, but %zu %s for data that it lacks", r->held,
		                 r->held == 1 ? "service waits" : "services wait");
	if (!r->volume_failed && !r->omitted)
		return 0;

	if (r->whole && r->has_other_files)
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "not all was restored. Run this command with the flags that are named above, and then "
		                 "once more as it is");

	bool suggest_force = !r->whole && !flag_bool(r->c, "force");
	return mesh_fail(err, MESH_E_RUNTIME, "not all was restored. The same command restores what is missing%s",
	                 suggest_force ? ", and with --force it replaces data" : "");
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	struct restore r = { .c = c, .whole = !*flag_str(c, "stack") && !*flag_str(c, "volume") };
	CLEAN_CATALOG struct catalog all = { 0 };
	JSON_CLEAN env = NULL;
	JSON_CLEAN info = NULL;

	if (!*flag_str(c, "repository") || !*flag_str(c, "env-file"))
		return mesh_fail(err, MESH_E_USAGE,
		                 "give --repository and --env-file, as for 'meshctl backup configure'");
	if (r.whole && flag_bool(c, "force"))
		return mesh_fail(err, MESH_E_USAGE, "--force needs --stack or --volume");

	if (restic_read_env(flag_str(c, "env-file"), &env, err))
		return err->code;
	if (api_get(c, &info, err, "/info"))
		return err->code;

	r.restic = (struct restic){ .repository = flag_str(c, "repository"), .env = env };
	if (restic_list(&r.restic, &all, err))
		return err->code;
	restic_print_warning(&r.restic);

	int rc = restore(&r, &all, info, err);
	vec_fini(&r.volumes);
	vec_fini(&r.images);
	json_decref(r.targets);
	return rc;
}

static const struct flag flags[] = {
	{ "advertise-addr", 0, F_STR, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")" },
	{ "data-path-addr", 0, F_STR, NULL, NULL, "Address or interface to use for data path traffic" },
	{ "drill", 0, F_BOOL, NULL, NULL,
	  "Restore as an exercise: the copy starts nothing that reaches outside by itself" },
	ENV_FILE_FLAG,
	{ "force", 'f', F_BOOL, NULL, NULL, "Replace the files that the stack's volumes or the volume have" },
	{ "from", 0, F_STR, "day", NULL, "A day, name or cluster from 'backup ls' (default: the latest)" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	REPOSITORY_FLAG,
	{ "stack", 0, F_STR, "stack", NULL, "Restore only the volumes of this stack", "stack" },
	{ "volume", 0, F_STR, "volume", NULL, "Restore only this volume, or the folder of this path", "volume" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask after printing the plan" },
};

const struct command backup_restore_command = {
	.name = "restore",
	.summary = "Bring back the cluster on a new machine, or volumes on a running one",
	.more = "It prints its plan first. Data that a node has stays, unless you name it and give --force.\n"
		"restic runs on this computer.",
	FLAGS(flags),
	.run = run_restore,
	.example = "  meshctl backup restore --repository s3:https://s3.example.org/shop --env-file restic.env\n"
		   "  meshctl backup restore --repository /mnt/backups --env-file restic.env \\\n"
		   "      --stack shop --from 2027-01-31 --force",
};
