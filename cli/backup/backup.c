/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl backup: the settings, a run on request, and the list. The leader makes the backups. */
#include <unistd.h>

#include "cli/backup/commands.h"
#include "cli/backup/restic.h"
#include "cli/commands.h"
#include "cli/core/poller.h"
#include "cli/core/restoring.h"
#include "cli/core/show.h"
#include "cli/stack/checkout/sandbox.h"

#define PATH "/_mesh/backup"
#define POLL_NS (200 * NS_PER_MS)

static void print_texts(const char *prefix, const json_t *texts)
{
	EACH(text, texts)
		fprintf(stderr, "%s%s\n", prefix, json_string_value(text) ?: "");
}

/* ---- configure ---- */

static int print_settings(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN backup = NULL;

	if (api_get(c, &backup, err, PATH))
		return err->code;

	CLEAN_FREE char *next = local_time_of(js(backup, "Status.NextAt"));
	printf("Repository: %s\nAt:         %s (%s)\nKeep:       %lld days\n", js(backup, "Spec.Repository"),
	       js(backup, "Spec.At"), js(backup, "Spec.Zone"), (long long)ji(backup, "Spec.Keep"));
	if (jo(backup, "Notify"))
		printf("Notify:     %s\n", js(backup, "Notify.URL"));
	if (jb(backup, "Status.Drill"))
		printf("Next run:   none, because this cluster is a drill\n");
	else
		printf("Next run:   %s\n", jb(backup, "Status.Paused") ? "none until 'meshctl backup run'" : next);
	return 0;
}

static int read_settings(struct cli *c, json_t *body, struct mesh_err *err)
{
	static const struct {
		const char *flag, *field;
	} texts[] = {
		{ "repository", "Spec.Repository" },
		{ "at", "Spec.At" },
		{ "zone", "Spec.Zone" },
		{ "notify", "Notify.URL" },
		{ "notify-secret", "Notify.Secret" },
	};
	JSON_CLEAN env = NULL;

	if (flag_given(c, "notify-secret") && !flag_given(c, "notify"))
		return mesh_fail(err, MESH_E_USAGE, "--notify-secret needs --notify");
	if (flag_given(c, "keep") && flag_int(c, "keep") < 1)
		return mesh_fail(err, MESH_E_USAGE, "--keep must be at least 1");

	if (flag_given(c, "env-file") && restic_read_env(flag_str(c, "env-file"), &env, err))
		return err->code;

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (flag_given(c, texts[i].flag))
			jset(body, texts[i].field, json_string(flag_str(c, texts[i].flag)));
	if (flag_given(c, "keep"))
		jset(body, "Spec.Keep", json_integer(flag_int(c, "keep")));
	if (env)
		jset(body, "Spec.Env", TAKE(env));
	return 0;
}

static int run_configure(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = json_object();

	if (read_settings(c, body, err))
		return err->code;

	bool has_changes = json_object_size(body) > 0;
	if (flag_bool(c, "rm")) {
		if (has_changes)
			return mesh_fail(err, MESH_E_USAGE, "--rm takes no other flag");
		return api_delete(c, NULL, err, PATH);
	}

	if (has_changes && api_post(c, body, NULL, err, PATH))
		return err->code;
	if (print_settings(c, err))
		return err->code;

	if (*flag_str(c, "repository") == '/')
		printf("\nEvery manager needs that folder, with an owner other than root. To make "
		       "it: " RESTIC_MAKE_FOLDER "\n",
		       SANDBOX_USER, flag_str(c, "repository"));
	if (flag_given(c, "env-file"))
		printf("\nKeep %s outside the cluster: no backup can be read without it. Try it now: meshctl backup "
		       "run\n",
		       flag_str(c, "env-file"));
	return 0;
}

static const struct flag configure_flags[] = {
	{ "at", 0, F_STR, "time", NULL, "HH:MM of each day, or a cron expression (at first 03:00)" },
	ENV_FILE_FLAG,
	{ "keep", 0, F_UINT, "days", NULL, "Keep the backups of so many days (at first 14)" },
	{ "notify", 0, F_STR, "url", NULL, "Post failed and late backups to this webhook; '' for none" },
	{ "notify-secret", 0, F_STR, "secret", NULL, "Sign each post with this secret", "secret" },
	REPOSITORY_FLAG,
	{ "rm", 0, F_BOOL, NULL, NULL, "Make no more backups; the repository stays as it is" },
	{ "zone", 0, F_STR, "zone", NULL, "Time zone of --at, such as Europe/Berlin (at first UTC)" },
};

static const struct command configure_command = {
	.name = "configure",
	.summary = "Let the cluster save itself to a restic repository",
	.more = "Settings that are not given stay, and without flags they are shown. Every manager needs restic.\n"
		"The first run creates the repository, but not the folder of one that is a path.",
	FLAGS(configure_flags),
	.run = run_configure,
	.example = "  meshctl backup configure --repository s3:https://s3.example.org/shop --env-file restic.env\n"
		   "  meshctl backup configure --at 04:30 --zone Europe/Berlin --keep 30",
};

/* ---- run ---- */

/* Prints the text if it differs from *shown. */
static void print_news(const char *prefix, const char *text, char **shown)
{
	if (*text && !streq(text, *shown))
		fprintf(stderr, "%s%s\n", prefix, text);
	str_set(shown, text);
}

/* Waits until the run with this number has ended. *out is then the backup object. */
static int await_run(struct cli *c, int64_t number, json_t **out, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };
	CLEAN_FREE char *progress = NULL;
	CLEAN_FREE char *waiting = NULL;

	for (;; poller_sleep(&poller)) {
		json_decref(TAKE(*out));
		int rc = api_get(c, out, err, PATH);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;

		if (isatty(STDERR_FILENO))
			print_news("The leader is ", js(*out, "Status.Progress"), &progress);
		print_news("Waiting for the repository ('meshctl backup run --cancel' ends the run): ",
		           js(*out, "Status.Waiting"), &waiting);

		if (ji(*out, "Status.Runs") >= number)
			return 0;
		if (!jb(*out, "Status.Asked") && !*js(*out, "Status.StartedAt"))
			return mesh_fail(err, MESH_E_CLOSED, "the run was given up, because the settings have changed");
	}
}

static int run_now(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN backup = NULL;

	if (flag_bool(c, "cancel") && flag_bool(c, "force"))
		return mesh_fail(err, MESH_E_USAGE, "--cancel does not go with --force");
	if (flag_bool(c, "cancel"))
		return api_post(c, NULL, NULL, err, PATH "/cancel");

	if (api_get(c, &backup, err, PATH))
		return err->code;
	if (flag_bool(c, "force") && *js(backup, "Status.RestoredFrom") && api_post(c, NULL, NULL, err, PATH "/resume"))
		return err->code;
	if (api_post(c, NULL, NULL, err, PATH "/run"))
		return err->code;
	if (flag_bool(c, "detach"))
		return 0;

	/* A run that is under way ends before the requested one begins. */
	int64_t number = ji(backup, "Status.Runs") + 1;
	if (*js(backup, "Status.StartedAt"))
		number++;
	if (await_run(c, number, &backup, err))
		return err->code;

	print_texts("WARNING: ", jo(backup, "Status.Warnings"));
	print_texts("ERROR: ", jo(backup, "Status.Errors"));
	if (json_array_size(jo(backup, "Status.Errors")))
		return 1;

	printf("Backup %s is complete.\n", js(json_array_get(jo(backup, "Status.Kept"), 0), "Name"));
	return 0;
}

static const struct flag run_flags[] = {
	{ "cancel", 0, F_BOOL, NULL, NULL, "End the run that is under way" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Do not wait until it has ended" },
	{ "force", 'f', F_BOOL, NULL, NULL, "End a drill, or a pause though the original has made a backup since" },
};

static const struct command run_command = {
	.name = "run",
	.summary = "Make a backup now",
	.more = "It also ends the pause of a restored cluster. The status is 1 if anything has failed.",
	FLAGS(run_flags),
	.run = run_now,
	.example = "  meshctl backup run",
};

/* ---- ls ---- */

static const struct column columns[] = {
	{ "Name", "BACKUP" },     { "Age", "AGE" },           { "State", "STATE" },
	{ "Cluster", "CLUSTER" }, { "Writer", "WRITTEN BY" }, { "LeftOut", "LEFT OUT" },
};
#define TABLE "table {{.Name}}\t{{.Age}}\t{{.State}}"

static const char *state_of(const json_t *kept)
{
	if (jb(kept, "Damaged"))
		return "damaged";
	return jb(kept, "Complete") ? "complete" : "incomplete";
}

/* kept is a backup as the daemon's status has it. */
static void add_row(json_t *rows, const json_t *kept, const char *cluster)
{
	CLEAN_FREE char *age = age_of(js(kept, "Name"));
	CLEAN_BUF struct buf left_out = { 0 };

	EACH(path, jo(kept, "LeftOut"))
		buf_printf(&left_out, "%s%s", left_out.len ? ", " : "", json_string_value(path) ?: "");
	json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "Name", js(kept, "Name"), "Age", age,
	                                      "State", state_of(kept), "Cluster", cluster, "Writer",
	                                      *js(kept, "Writer") ? js(kept, "Writer") : CATALOG_ORIGINAL, "LeftOut",
	                                      buf_str(&left_out)));
}

/* Returns the table with the columns that tell the rows apart. The caller frees it. */
static char *table_of(const json_t *rows)
{
	bool mixed = false, has_copy = false, leaves_out = false;

	EACH(row, rows) {
		mixed |= !streq(js(row, "Cluster"), js(json_array_get(rows, 0), "Cluster"));
		has_copy |= !streq(js(row, "Writer"), CATALOG_ORIGINAL);
		leaves_out |= *js(row, "LeftOut") != '\0';
	}

	struct buf table = { 0 };
	buf_puts(&table, TABLE);
	if (mixed)
		buf_puts(&table, "\t{{.Cluster}}");
	if (has_copy)
		buf_puts(&table, "\t{{.Writer}}");
	if (leaves_out)
		buf_puts(&table, "\t{{.LeftOut}}");
	return buf_take_str(&table);
}

static int list_repository(struct cli *c, json_t *rows, struct mesh_err *err)
{
	CLEAN_CATALOG struct catalog all = { 0 };
	CLEAN_VEC struct saved_list states = { 0 };
	JSON_CLEAN env = NULL;

	if (restic_read_env(flag_str(c, "env-file"), &env, err))
		return err->code;

	struct restic restic = { .repository = flag_str(c, "repository"), .env = env };
	if (restic_list(&restic, &all, err))
		return err->code;
	restic_print_warning(&restic);

	catalog_states(&all, CATALOG_ALL_CLUSTERS, &states);
	for (size_t i = 0; i < states.len; i++) {
		JSON_CLEAN kept = saved_describe(states.data[i]);
		add_row(rows, kept, saved_tag(states.data[i], "cluster"));
	}
	return 0;
}

static int run_list(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN rows = json_array();
	JSON_CLEAN backup = NULL;

	if (flag_given(c, "repository") != flag_given(c, "env-file"))
		return mesh_fail(err, MESH_E_USAGE, "give both --repository and --env-file, or neither");

	if (flag_given(c, "repository")) {
		if (list_repository(c, rows, err))
			return err->code;
	} else {
		if (api_get(c, &backup, err, PATH))
			return err->code;
		EACH(kept, jo(backup, "Status.Kept"))
			add_row(rows, kept, "");
	}

	CLEAN_FREE char *table = table_of(rows);
	const struct list_view view = { columns, ARRAY_SIZE(columns), table, "Name" };
	int rc = list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
	fflush(stdout);

	if (backup)
		restoring_print_note(c);
	print_texts("WARNING: the last run has failed: ", jo(backup, "Status.Errors"));
	if (*js(backup, "Status.StartedAt"))
		fprintf(stderr, "A run is under way.\n");
	if (*js(backup, "Status.Waiting"))
		fprintf(stderr, "It waits for the repository: %s\n", js(backup, "Status.Waiting"));
	else if (*js(backup, "Status.Progress"))
		fprintf(stderr, "The leader is %s.\n", js(backup, "Status.Progress"));
	return rc;
}

static const struct flag list_flags[] = {
	ENV_FILE_FLAG,
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
	REPOSITORY_FLAG,
};

static const struct command list_command = {
	.name = "ls",
	.alias = "list",
	.summary = "List the backups",
	.more = "With --repository and --env-file it reads the repository itself, and needs no cluster.",
	FLAGS(list_flags),
	.run = run_list,
	.example = "  meshctl backup ls",
};

static const struct command *const subs[] = { &configure_command,      &backup_job_command, &list_command,
	                                      &backup_restore_command, &run_command,        NULL };

const struct command cmd_backup = {
	.name = "backup",
	.summary = "Save the cluster with its volumes and images, and restore it",
	.subs = subs,
};
