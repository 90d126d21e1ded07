/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A whole restore loads the images and makes the cluster, and in the end lets its nodes start tasks. */
#include "cli/backup/restore.h"

#include "cli/backup/unsaved.h"
#include "cli/image/image.h"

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
		if (!restore_has_image(c, ran.v[i]) && image_tag(c, id, ran.v[i], err))
			return err->code;

	for (size_t i = 0; i < names.n; i++)
		if (!restore_has_image(c, names.v[i]))
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"only a worker had it under that name. If you trust that worker: meshctl tag %s %s", id,
				names.v[i]);
	return 0;
}

static int load_image(struct restore *r, const struct saved *image, struct mesh_err *err)
{
	const struct http_request req = { .method = "POST", .path = "/images/load?quiet=1" };

	int rc = restore_send_file(r, image, req, NULL, err);
	if (rc)
		return rc;

	return name_image(r->c, image, err);
}

void restore_load_images(struct restore *r)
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
	if (restore_has_image(r->c, name) || !restore_has_image(r->c, id))
		return;

	struct mesh_err err = { 0 };
	if (image_tag(r->c, id, name, &err)) {
		fprintf(stderr, "Image %s has not got its name back: %s\n", pinned, err.msg);
		r->omitted = true;
	}
}

int restore_tags(struct restore *r, struct mesh_err *err)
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

int restore_make_cluster(struct restore *r, struct mesh_err *err)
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
		restore_print_volume(r, r->volumes.data[i]);
		putchar('\n');
	}
	printf("Each volume goes to a node that may run its task, unless a node that comes back has it.\n");
	if (restore_require_consent(r, "Restore the cluster?", err))
		return err->code;

	restore_load_images(r);

	const struct http_request req = { .method = "POST", .path = url, .headers = CATALOG_PASSPHRASE };
	return restore_send_file(r, r->state, req, NULL, err);
}

void restore_print_join(struct cli *c)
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

	return restore_update_node(r->c, node, err);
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
		       "again, or end the restore with its option --abandon.\n");
	if (jb(backup, "Status.Drill"))
		printf("\n'meshctl doctor' names what still waits. This is a drill: backups, following, pools, "
		       "scheduled "
		       "jobs, certificates, cluster addresses and notices are paused. Your services reach nothing "
		       "outside the cluster, and those that could do not start. To end it, discard this machine, or: "
		       "meshctl swarm leave --force\n");
	else
		printf("\n'meshctl doctor' names what still waits. Backups are paused, and so is following. If this "
		       "was an "
		       "exercise, leave it at that. If this cluster replaces the original, and all is well, resume "
		       "them:\n\n    meshctl backup run\n");
}

int restore_finish_cluster(struct restore *r, struct mesh_err *err)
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
