/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This is the command meshctl backup restore. */
#include "cli/backup/restore.h"

#include "cli/core/restoring.h"
#include "cli/swarm/restored_access.h"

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
		if (restore_make_cluster(r, err))
			return err->code;
		restore_print_join(r->c);
		r->recovers = true;
	} else if (r->images.len && restore_is_agreed(r, "Load the images that this node lacks?")) {
		restore_load_images(r);
	}

	if (r->recovers && restored_access_print(r->c, err))
		return mesh_wrap(err, err->code, "the same command goes on with the volumes later");
	if (restore_tags(r, err) || restore_volumes(r, err))
		return mesh_wrap(err, err->code, "the same command goes on with the volumes later");
	return restore_finish_cluster(r, err);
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

	/* An unfinished recovery goes on with its own backup, also if the repository has a later one by now. */
	JSON_CLEAN stored = NULL;
	r->recovers = is_in_cluster(info) && !api_get(r->c, &stored, NULL, RESTORING_PATH) && jb(stored, "Whole") &&
	              jb(stored, "Unfinished");
	const char *from = r->recovers && !flag_given(r->c, "from") ? js(stored, "Backup") : flag_str(r->c, "from");

	r->all = all;
	r->has_services = is_in_cluster(info) && !r->recovers;
	if (restore_choose_backup(r, all, js(info, "Swarm.Cluster.ID"), from, err))
		return err->code;
	restore_print_backup(r);
	if (restore_check_renamed(r, err))
		return err->code;
	if (r->lacking.n && !*flag_str(r->c, "volume"))
		r->omitted = true;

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
		                 "the restore has stopped at data that cannot stand in for the backup's. Run it again "
		                 "with --keep-existing to "
		                 "go on with that data, or with --force to replace it");
	if (r->lacking.n && !r->volume_failed)
		return mesh_fail(err, MESH_E_RUNTIME, "not all was restored: no backup has %s", r->lacking.v[0]);

	bool suggest_force = !r->whole && !flag_bool(r->c, "force");
	return mesh_fail(err, MESH_E_RUNTIME, "not all was restored. The same command restores what is missing%s",
	                 suggest_force
	                         ? ". Data that a node has may be newer than the backup's, and only --force replaces it"
	                         : "");
}

static int abandon(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN stored = NULL;

	if (api_get(c, &stored, err, RESTORING_PATH))
		return err->code;
	if (!jb(stored, "Unfinished"))
		return mesh_fail(err, MESH_E_CONFLICT, "no restore is unfinished");

	EACH(v, jo(stored, "Volumes"))
		if (streq(js(v, "State"), "waits"))
			printf("  volume %s of node %s stays only in backup %s, until that expires\n",
			       js(v, *js(v, "Path") ? "Path" : "Name"), js(v, "FromHostname"), js(v, "Backup"));
	if (jb(stored, "Whole"))
		printf("Paused nodes are activated. Tasks start on what the disks have, or wait until you choose: see "
		       "'meshctl why'.\n");
	if (restore_require_consent(&(struct restore){ .c = c }, "End the restore?", err) ||
	    api_post(c, NULL, NULL, err, RESTORING_PATH "/abandon"))
		return err->code;

	printf("The restore of backup %s has ended.\n", js(stored, "Backup"));
	return 0;
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	struct restore r = { .c = c, .whole = !*flag_str(c, "stack") && !*flag_str(c, "volume") };
	CLEAN_CATALOG struct catalog all = { 0 };
	JSON_CLEAN env = NULL;
	JSON_CLEAN info = NULL;

	if (flag_bool(c, "abandon"))
		return abandon(c, err);
	if (!*flag_str(c, "repository") || !*flag_str(c, "env-file"))
		return mesh_fail(err, MESH_E_USAGE,
		                 "give --repository and --env-file, as for 'meshctl backup configure'");
	if (*flag_str(c, "volume") != '/' && strchr(flag_str(c, "volume"), '/'))
		return mesh_fail(err, MESH_E_USAGE,
		                 "--volume takes a folder's absolute path, as 'meshctl volume ls' shows it");
	if (flag_bool(c, "force") && flag_bool(c, "keep-existing"))
		return mesh_fail(err, MESH_E_USAGE, "--force does not go with --keep-existing");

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
	strs_clear(&r.lacking);
	json_decref(r.targets);
	restore_free_renamed(&r);
	return rc;
}

static const struct flag flags[] = {
	{ "abandon", 0, F_BOOL, NULL, NULL, "End an unfinished restore without the volumes that are not back" },
	{ "advertise-addr", 0, F_STR, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")" },
	{ "data-path-addr", 0, F_STR, NULL, NULL, "Address or interface to use for data path traffic" },
	{ "drill", 0, F_BOOL, NULL, NULL, "Restore as an exercise: the tasks of the copy reach nothing outside it" },
	ENV_FILE_FLAG,
	{ "force", 'f', F_BOOL, NULL, NULL,
	  "Replace the files of the stack or volume; for a whole cluster, only foreign or older ones" },
	{ "from", 0, F_STR, "day", NULL, "A day, name or cluster from 'backup ls' (default: the latest)" },
	{ "keep-existing", 0, F_BOOL, NULL, NULL,
	  "Go on with the foreign or older data at which a restore has stopped" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	REPOSITORY_FLAG,
	{ "stack", 0, F_STR, "stack", NULL, "Restore only the volumes of this stack", "stack" },
	{ "volume", 0, F_STR, "volume", NULL, "Restore only this volume, or the folder of this path", "volume" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask after printing the plan" },
};

const struct command backup_restore_command = {
	.name = "restore",
	.summary = "Bring back the cluster on a new machine, or volumes on a running one",
	.more = "It prints its plan first. Data that a node has stays, unless you give --force. A restore of the\n"
		"whole cluster stops at data that is not the cluster's own, or is older than the backup.\n"
		"restic runs on this computer.",
	FLAGS(flags),
	.run = run_restore,
	.example = "  meshctl backup restore --repository s3:https://s3.example.org/shop --env-file restic.env\n"
		   "  meshctl backup restore --repository /mnt/backups --env-file restic.env \\\n"
		   "      --stack shop --from 2027-01-31 --force",
};
