/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl backup restore. On a machine without a cluster it loads the images and restores the cluster's state first. That node
 * and those that join are paused until the volumes are back, or replicas would start on empty ones.
 */
#include <unistd.h>

#include "base/os/clock.h"
#include "cli/backup/commands.h"
#include "cli/backup/restic.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/image/image.h"
#include "cli/volume/parts.h"

#define NODES_MAX_NS (180 * NS_PER_SEC) /* until each former node has reported, or is down */
#define POLL_NS (250 * NS_PER_MS)
#define RESTORE_LABEL "mesh.restore" /* of nodes (control/manager/store/restoring.h) */

struct restore {
	struct cli *c;
	struct restic restic;
	const struct saved *state;
	struct saved_list volumes, images;
	bool whole;          /* it is not for one stack or volume */
	json_t *targets;     /* one for each of the volumes (control/features/backups/targets.h) */
	size_t failed, left; /* volumes whose restore has failed, or has not begun */
	bool unfinished;     /* a saved copy is on no node */
	bool unguarded;      /* its tasks would start on an empty volume */
};

/* Sends a file of the repository to the daemon. The errors of an image come in the answer's stream. */
static int send_file(struct restore *r, const struct saved *s, struct http_request req, json_t **answer,
                     struct mesh_err *err)
{
	struct restic_stream from = { 0 };
	struct mesh_err why = { 0 };

	http_free(TAKE(r->c->http)); /* a body that is a stream cannot be sent again if an idle connection was closed */
	if (restic_begin(&r->restic, (const char *const[]){ "dump", s->id, s->path, NULL }, false, &from, err))
		return err->code;
	req.type = "application/octet-stream";
	req.body_fd = from.fd;
	int rc = *saved_tag(s, "image") ? image_messages(r->c, &req, stdout, NULL, err)
	                                : api_call(r->c, &req, answer, err);
	http_free(TAKE(r->c->http));
	/* After a refusal of the daemon, restic only says that its output was closed. */
	if (restic_end(&from, &why) && !starts_with(err->msg, API_REFUSAL))
		return mesh_fail(err, why.code, "%s", why.msg);
	return rc;
}

static int ask(const struct restore *r, const char *question, struct mesh_err *err)
{
	fflush(stdout);
	return flag_bool(r->c, "yes") || confirm(question)
	               ? 0
	               : mesh_fail(err, MESH_E_CLOSED, "stopped; --yes goes on without a question");
}

/* ---- which backup ---- */

static bool is_selected(const struct cli *c, const struct saved *s)
{
	const char *stack = flag_str(c, "stack"), *volume = flag_str(c, "volume");

	return *saved_tag(s, "volume") && (!*stack || streq(saved_tag(s, "stack"), stack)) &&
	       (!*volume || streq(saved_tag(s, "volume"), volume));
}

static bool has_image(struct cli *c, const char *name)
{
	JSON_CLEAN here = NULL;
	CLEAN_FREE char *path = url_dup(name);

	return !api_get(c, &here, NULL, "/images/%s/json", path);
}

/* A name that this machine has already keeps its image. */
static bool is_missing(struct cli *c, const struct saved *image)
{
	CLEAN_STRS struct str_list names = { 0 };

	saved_tags(image, "image", &names);
	for (size_t i = 0; i < names.n; i++)
		if (!has_image(c, names.v[i]))
			return true;
	return false;
}

static void take_contents(struct restore *r, const struct catalog *all, const struct saved *state)
{
	CLEAN_VEC struct saved_list contents = { 0 };

	catalog_contents(all, state, &contents);
	for (size_t i = 0; i < contents.len; i++)
		if (is_selected(r->c, contents.data[i]))
			vec_push(&r->volumes, contents.data[i]);
		else if (r->whole && is_missing(r->c, contents.data[i]))
			vec_push(&r->images, contents.data[i]);
	r->state = r->whole || r->volumes.len ? state : NULL;
}

/* cluster: of this node; "": it is in none. */
static int choose_backup(struct restore *r, const struct catalog *all, const char *cluster, struct mesh_err *err)
{
	CLEAN_VEC struct saved_list states = { 0 }, named = { 0 };

	catalog_states(all, cluster, &states);
	if (!states.len && all->n && *cluster && r->whole)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the backups are of another cluster. Name a --stack or a --volume, or restore on a "
		                 "machine that is in no cluster");
	if (!states.len)
		catalog_states(all, "", &states);
	catalog_named(&states, flag_str(r->c, "from"), &named);
	if (catalog_is_mixed(&named))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the repository has backups of several clusters, which 'meshctl backup ls "
		                 "--repository' shows. Name one with --from CLUSTER or --from CLUSTER/DAY");
	for (size_t i = 0; i < named.len && !r->state; i++)
		take_contents(r, all, named.data[i]);
	if (r->state)
		return 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "the repository has no backup%s%s: see 'meshctl backup ls'",
	                 *flag_str(r->c, "from") ? " of that time" : "", r->whole ? "" : " with such a volume");
}

static void print_backup(const struct restore *r)
{
	CLEAN_FREE char *age = age_of(saved_tag(r->state, "backup"));

	printf("Backup %s (%s old) of cluster %s%s\n", saved_tag(r->state, "backup"), age,
	       saved_tag(r->state, "cluster"),
	       saved_is_complete(r->state) ? "" : "; it is incomplete, so earlier ones fill in");
}

/* The line is not ended. */
static void print_volume(const struct restore *r, const struct saved *s)
{
	printf("  volume %s of node %s", saved_tag(s, "volume"), saved_tag(s, "hostname"));
	if (!streq(saved_tag(s, "backup"), saved_tag(r->state, "backup")))
		printf(", as of %s", saved_tag(s, "backup"));
}

/* ---- images and the cluster ---- */

/* The archive lacks the names that only workers had (control/features/backups/names.h). */
static int name_image(struct cli *c, const struct saved *image, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 }, ran = { 0 };
	char id[13] = "";

	(void)sscanf(image->path, "/image@%12[0-9a-f]", id); /* the daemon refuses an empty one */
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

static void load_images(struct restore *r)
{
	for (size_t i = 0; i < r->images.len; i++) {
		const struct saved *image = r->images.data[i];
		struct mesh_err err = { 0 };
		int rc = send_file(r, image, (struct http_request){ .method = "POST", .path = "/images/load?quiet=1" },
		                   NULL, &err)
		                 ?: name_image(r->c, image, &err);
		if (rc)
			fprintf(stderr, "Image %s is not restored: %s\n", saved_tag(image, "image"), err.msg);
		r->left += rc != 0;
	}
}

/* spec: the path of a service's image, such as shop:2@sha256:ID. Images of registries are not here, and are skipped. */
static void tag_pinned(struct restore *r, const json_t *services, const char *spec)
{
	EACH(v, services) {
		const char *pinned = js(v, spec), *id = strchr(pinned, '@');
		CLEAN_FREE char *name = xstrndup(pinned, strcspn(pinned, "@"));
		struct mesh_err err = { 0 };
		if (!id || has_image(r->c, name) || !has_image(r->c, id + 1) || !image_tag(r->c, id + 1, name, &err))
			continue;
		fprintf(stderr, "Image %s has not got its name back: %s\n", pinned, err.msg);
		r->left++;
	}
}

/* Services find their images by the id, but the next deploy or build asks for the name. */
static int restore_tags(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;

	if (api_get(r->c, &services, err, "/services"))
		return err->code;
	tag_pinned(r, services, "Spec.TaskTemplate.ContainerSpec.Image");
	tag_pinned(r, services, "PreviousSpec.TaskTemplate.ContainerSpec.Image");
	return 0;
}

static int make_cluster(struct restore *r, struct mesh_err *err)
{
	CLEAN_FREE char *advertise = url_dup(flag_str(r->c, "advertise-addr"));
	CLEAN_FREE char *listen = url_dup(flag_str(r->c, "listen-addr")),
			*data = url_dup(flag_str(r->c, "data-path-addr"));
	CLEAN_FREE char *url = xasprintf("/_mesh/swarm/restore?pause=1&advertiseAddr=%s&listenAddr=%s&dataPathAddr=%s",
	                                 advertise, listen, data);

	printf("This machine becomes the cluster's only manager, with its services, secrets and certificates.\n");
	for (size_t i = 0; i < r->images.len; i++)
		printf("  image %s\n", saved_tag(r->images.data[i], "image"));
	for (size_t i = 0; i < r->volumes.len; i++) {
		print_volume(r, r->volumes.data[i]);
		putchar('\n');
	}
	printf("Each volume goes to a node that may run its task, unless a node that comes back has it.\n");
	if (ask(r, "Restore the cluster?", err))
		return err->code;
	load_images(r);
	return send_file(r, r->state,
	                 (struct http_request){ .method = "POST", .path = url, .headers = CATALOG_PASSPHRASE }, NULL,
	                 err);
}

static void print_join(struct cli *c)
{
	JSON_CLEAN info = NULL;
	JSON_CLEAN swarm = NULL;

	if (!api_get(c, &info, NULL, "/info") && !api_get(c, &swarm, NULL, "/swarm"))
		printf("The cluster is restored. Other machines join it with:\n\n    meshctl swarm join --token %s "
		       "%s\n\n",
		       js(swarm, "JoinTokens.Worker"), js(json_array_get(jo(info, "Swarm.RemoteManagers"), 0), "Addr"));
}

/* ---- volumes ---- */

static int find_targets(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:b,s:[]}", "Force", flag_bool(r->c, "force"), "Copies");
	struct poller poller = { .interval_ns = POLL_NS,
		                 .deadline_ns = clock_mono_ns() + NODES_MAX_NS,
		                 .needs_first_answer = true };

	for (size_t i = 0; i < r->volumes.len; i++) {
		const struct saved *s = r->volumes.data[i];
		if (json_array_append_new(jo(body, "Copies"),
		                          json_pack("{s:s,s:b,s:s,s:s,s:s}", "SavedAt", saved_tag(s, "backup"),
		                                    "Options", *saved_tag(s, "option"), "Volume",
		                                    saved_tag(s, "volume"), "From", saved_tag(s, "node"),
		                                    "FromHostname", saved_tag(s, "hostname"))))
			return mesh_fail(err, MESH_E_CORRUPT, "the tags of snapshot %.8s are no text", s->id);
	}
	for (bool told = false;; poller_sleep(&poller)) {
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
		if (!told)
			printf("Waiting until each node has listed its volumes, or is down...\n");
		told = true;
		fflush(stdout);
	}
}

static bool is_written(const json_t *target)
{
	return streq(js(target, "Action"), "fill") || streq(js(target, "Action"), "replace");
}

static bool has_several(const struct restore *r, const json_t *target)
{
	EACH(other, r->targets)
		if (other != target && streq(js(other, "Volume"), js(target, "Volume")) && *js(other, "NodeID"))
			return true;
	return false;
}

/* Returns how many volumes are to be written. Fewer nodes have no room for the copies of all replicas, which is no failure. */
static size_t print_targets(struct restore *r)
{
	size_t written = 0;

	EACH(t, r->targets) {
		bool kept = streq(js(t, "Action"), "keep");
		print_volume(r, r->volumes.data[t_i]);
		if (is_written(t))
			printf(": to node %s%s\n", js(t, "Hostname"),
			       streq(js(t, "Action"), "replace") ? ", IN PLACE OF ITS FILES" : "");
		else
			printf(": not restored, because %s\n", js(t, "Why"));
		written += is_written(t);
		bool nowhere = !kept && !is_written(t), lost = nowhere && !has_several(r, t);
		r->left += lost || jb(t, "Missed") || (kept && !r->whole);
		r->unfinished |= nowhere || jb(t, "Missed");
		r->unguarded |= lost && !jb(t, "Bound");
	}
	return written;
}

static char *restore_url(const struct saved *s, const json_t *target, bool dry)
{
	CLEAN_FREE char *volume = xstrdup(js(target, "Volume")), *node = xstrdup(js(target, "NodeID"));
	CLEAN_STRS struct str_list labels = { 0 };
	CLEAN_BUF struct buf query = { 0 };

	buf_printf(&query, "force=%d&dryRun=%d", streq(js(target, "Action"), "replace"), dry);
	saved_tags(s, "label", &labels);
	for (size_t i = 0; i < labels.n; i++) {
		buf_puts(&query, "&label=");
		url_escape(&query, labels.v[i]);
	}
	return part_url(&(struct part){ volume, node, (char *)"" }, "restore", buf_str(&query));
}

/* The options name a folder or a device of the machine, which only its owner can prepare. */
static int check_options(struct cli *c, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_STRS struct str_list options = { 0 };
	CLEAN_BUF struct buf flags = { 0 };
	CLEAN_FREE char *name = url_dup(js(target, "Volume"));
	JSON_CLEAN there = NULL;

	saved_tags(s, "option", &options);
	if (!options.n || !api_get(c, &there, NULL, "/_mesh/volumes/%s?node=%s", name, js(target, "NodeID")))
		return 0;
	strs_put(&flags, &options, " -o ");
	return mesh_fail(err, MESH_E_NOT_FOUND,
	                 "it has driver options. Make its device on node %s, and there: meshctl volume create -o %s %s",
	                 js(target, "Hostname"), buf_str(&flags), js(target, "Volume"));
}

/* A refusal of the real request would be read only after the whole archive was sent. */
static int check_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *url = restore_url(s, target, true);

	return check_options(r->c, s, target, err)
	               ?: api_call(r->c,
	                           &(struct http_request){
					   .method = "PUT", .path = url, .type = "application/x-tar", .body = "" },
	                           NULL, err);
}

static int update_node(struct cli *c, const json_t *node, struct mesh_err *err)
{
	return api_post(c, jo(node, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", js(node, "ID"),
	                (long long)ji(node, "Version.Index"));
}

/* "": the node takes no part in an unfinished restore. */
static const char *restore_label(const json_t *node)
{
	return json_string_value(json_object_get(jo(node, "Spec.Labels"), RESTORE_LABEL)) ?: "";
}

/* A later run learns from this label which saved copy the node has. */
static int note_restored(struct cli *c, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(RESTORE_LABEL ".%s", js(target, "Volume"));
	JSON_CLEAN node = NULL;

	if (api_get(c, &node, err, "/nodes/%s", js(target, "NodeID")))
		return err->code;
	if (!*restore_label(node) && !strchr(s->path, '@'))
		return 0;
	if (!json_is_object(jo(node, "Spec.Labels")))
		jset(node, "Spec.Labels", json_object());
	json_object_set(jo(node, "Spec.Labels"), label, jo(target, "From"));
	return update_node(c, node, err);
}

static int restore_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *url = restore_url(s, target, false), *name = url_dup(js(target, "Volume"));
	CLEAN_FREE char *from = url_dup(strchr(s->path, '@') ? js(target, "From") : "");
	JSON_CLEAN answer = NULL;
	char size[32];

	if (check_volume(r, s, target, err) ||
	    send_file(r, s, (struct http_request){ .method = "PUT", .path = url }, &answer, err))
		return err->code;
	if (note_restored(r->c, s, target, err))
		return mesh_wrap(err, err->code, "its files are there, but the node's label does not say so");
	if (jb(target, "Use") &&
	    api_post(r->c, NULL, NULL, err, "/_mesh/volumes/%s/use?node=%s&from=%s", name, js(target, "NodeID"), from))
		return mesh_wrap(err, err->code,
		                 "its files are there. If node %s is gone, run 'meshctl node rm %s' and 'meshctl "
		                 "volume use %s %s'",
		                 saved_tag(s, "hostname"), js(target, "From"), js(target, "Volume"),
		                 js(target, "NodeID"));
	format_size((double)ji(answer, "Size"), 4, size, sizeof(size));
	printf("Volume %s restored on node %s (%s).\n", js(target, "Volume"), js(target, "Hostname"), size);
	fflush(stdout);
	return 0;
}

/* While one volume of a stack is in use, --force replaces none. */
static int restore_volumes(struct restore *r, struct mesh_err *err)
{
	if (find_targets(r, err))
		return err->code;
	if (!print_targets(r))
		return 0;
	EACH(t, r->targets)
		if (is_written(t) && flag_bool(r->c, "force") && check_volume(r, r->volumes.data[t_i], t, err))
			return err->code;
	if (ask(r, "Restore these volumes?", err))
		return err->code;

	EACH(t, r->targets) {
		struct mesh_err why = { 0 };
		if (!is_written(t) || !restore_volume(r, r->volumes.data[t_i], t, &why))
			continue;
		fprintf(stderr, "Volume %s is not restored: %s\n", js(t, "Volume"), why.msg);
		r->failed++;
	}
	return 0;
}

/* ---- the end ---- */

static bool is_held(const json_t *node)
{
	return streq(restore_label(node), "paused") && streq(js(node, "Spec.Availability"), "pause");
}

static int release(struct restore *r, const char *id, struct mesh_err *err)
{
	JSON_CLEAN node = NULL;

	if (api_get(r->c, &node, err, "/nodes/%s", id))
		return err->code;
	if (is_held(node))
		jset(node, "Spec.Availability", json_string("active"));
	if (r->unfinished)
		json_object_set_new(jo(node, "Spec.Labels"), RESTORE_LABEL, json_string("unfinished"));
	else
		json_object_del(jo(node, "Spec.Labels"), RESTORE_LABEL);
	return update_node(r->c, node, err);
}

static int conclude(struct restore *r, struct mesh_err *err)
{
	CLEAN_BUF struct buf former = { 0 };
	JSON_CLEAN backup = NULL;
	JSON_CLEAN nodes = NULL;
	bool holds = r->failed || r->unguarded;

	if (api_get(r->c, &nodes, err, "/nodes"))
		return err->code;
	EACH(n, nodes) {
		if (holds && is_held(n))
			printf("\nNode %s starts no task until all is restored, or until: meshctl node update "
			       "--availability active %s\n",
			       js(n, "Description.Hostname"), js(n, "ID"));
		if (!holds && *restore_label(n) && release(r, js(n, "ID"), err))
			return err->code;
	}
	if (holds || api_get(r->c, &backup, NULL, "/_mesh/backup") || !jb(backup, "Status.Paused"))
		return 0;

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
	printf("\n'meshctl doctor' names what still waits. Backups are paused; when all is well, resume them:\n\n"
	       "    meshctl backup run\n");
	return 0;
}

static int restore(struct restore *r, const struct catalog *all, const json_t *info, struct mesh_err *err)
{
	bool alone = streq(js(info, "Swarm.LocalNodeState"), "inactive");

	if (alone ? !r->whole : !jb(info, "Swarm.ControlAvailable"))
		return mesh_fail(
			err, MESH_E_INVALID,
			"volumes are restored on a manager, and the whole cluster on a machine that is in none");
	if (choose_backup(r, all, js(info, "Swarm.Cluster.ID"), err))
		return err->code;
	print_backup(r);
	if (alone && make_cluster(r, err))
		return err->code;
	if (alone)
		print_join(r->c);
	else if (r->images.len && !ask(r, "Load the images that this node lacks?", NULL))
		load_images(r);
	if ((r->whole && restore_tags(r, err)) || restore_volumes(r, err))
		return r->whole ? mesh_wrap(err, err->code, "the same command goes on with the volumes later")
		                : err->code;
	if (r->whole && conclude(r, err))
		return err->code;

	if (r->failed || r->left)
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "not all was restored. The same command restores what is missing%s",
		                 r->whole || flag_bool(r->c, "force") ? "" : ", and with --force it replaces data");
	return 0;
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	struct restore r = { c, .whole = !*flag_str(c, "stack") && !*flag_str(c, "volume") };
	CLEAN_CATALOG struct catalog all = { 0 };
	JSON_CLEAN env = NULL;
	JSON_CLEAN info = NULL;

	if (!*flag_str(c, "repository") || !*flag_str(c, "env-file"))
		return mesh_fail(err, MESH_E_USAGE,
		                 "give --repository and --env-file, as for 'meshctl backup configure'");
	if (r.whole && flag_bool(c, "force"))
		return mesh_fail(err, MESH_E_USAGE, "--force needs --stack or --volume");
	if (restic_read_env(flag_str(c, "env-file"), &env, err) || api_get(c, &info, err, "/info"))
		return err->code;
	r.restic = (struct restic){ flag_str(c, "repository"), env };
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
	ENV_FILE_FLAG,
	{ "force", 'f', F_BOOL, NULL, NULL, "Replace the files that the stack's volumes or the volume have" },
	{ "from", 0, F_STR, "day", NULL, "A day, name or cluster from 'backup ls' (default: the latest)" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	REPOSITORY_FLAG,
	{ "stack", 0, F_STR, "stack", NULL, "Restore only the volumes of this stack", "stack" },
	{ "volume", 0, F_STR, "volume", NULL, "Restore only this volume", "volume" },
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
