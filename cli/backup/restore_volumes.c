/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restore asks the cluster where each saved volume goes, prints that plan, and carries it out. */
#include "cli/backup/restore.h"

#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "base/text/utf8.h"
#include "cli/core/poller.h"
#include "cli/core/restoring.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/on_node.h"
#include "cli/volume/parts.h"

#define NODES_MAX_NS (180 * NS_PER_SEC) /* Each former node has this long to report, or to count as down. */
#define POLL_NS (250 * NS_PER_MS)

/* Returns NULL if a tag is not UTF-8. */
static json_t *describe_copy(const struct restore *r, const struct saved *s)
{
	bool has_options = *saved_tag(s, "option");
	const char *modified = restore_is_of_backup(r, s) ? saved_fact(r->state, "modified", s->path) : "";

	CLEAN_STRS struct str_list slots = { 0 };
	saved_tags(s, "slot", &slots);

	return json_pack("{s:s*,s:s*,s:s,s:s*,s:b,s:s,s:s,s:s}", "Member", slots.n ? slots.v[0] : NULL, "ModifiedAt",
	                 *modified ? modified : NULL, "SavedAt", restore_saved_at(r, s), "Path",
	                 *saved_tag(s, "path") ? saved_tag(s, "path") : NULL, "Options", has_options, "Volume",
	                 saved_tag(s, "volume"), "From", saved_tag(s, "node"), "FromHostname",
	                 saved_tag(s, "hostname"));
}

/* In a whole restore, --force replaces only the data that cannot stand in for the backup's. */
static const char *other_data(const struct restore *r)
{
	if (flag_bool(r->c, "keep-existing"))
		return "keep";
	return r->whole && flag_bool(r->c, "force") ? "replace" : "";
}

static int find_targets(struct restore *r, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:b,s:s,s:[]}", "Force", !r->whole && flag_bool(r->c, "force"), "OtherData",
	                            other_data(r), "Copies");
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

/* Shows both ages, so that the user can tell which data is the right one. */
static void print_data_there(const struct restore *r, const struct saved *s, const json_t *target)
{
	CLEAN_FREE char *saved = age_of(restore_saved_at(r, s));
	CLEAN_FREE char *there = age_of(js(target, "ModifiedThere"));
	char size[32];

	format_size((double)ji(target, "SizeThere"), 3, size, sizeof(size));
	if (*there)
		printf("      on the node:   %s, last changed %.19sZ (%s ago)\n", size, js(target, "ModifiedThere"),
		       there);
	else
		printf("      on the node:   %s\n", jb(target, "EmptyThere") ? "no files" : "files of unknown age");
	printf("      in the backup: saved %s (%s ago)\n", restore_saved_at(r, s), saved);

	EACH(inner, jo(target, "Inside"))
		printf("      it includes the folder %s, whose files are replaced too\n",
		       json_string_value(inner) ?: "");
}

static void print_target(const struct restore *r, const struct saved *s, const json_t *target)
{
	restore_print_volume(r, s);
	if (is_written(target))
		printf(": to node %s%s\n", js(target, "Hostname"),
		       replaces_files(target) ? ", IN PLACE OF ITS FILES" : "");
	else
		printf(": not restored, because %s\n", js(target, "Why"));

	bool has_choice = !r->whole && streq(js(target, "Action"), "keep");
	if (replaces_files(target) || jb(target, "Missed") || has_choice)
		print_data_there(r, s, target);
}

/* Records in r what remains undone for this target. */
static void assess_target(struct restore *r, const json_t *target)
{
	if (jb(target, "Missed"))
		r->omitted = r->unfinished = r->unguarded = r->has_other_files = true;

	if (is_written(target))
		return;
	if (streq(js(target, "Action"), "keep")) {
		if (!r->whole && !jb(target, "Use"))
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
static bool is_in_written_folder(const struct restore *r, const struct saved *s, const json_t *target)
{
	EACH(other, r->targets) {
		bool same_node = streq(js(other, "NodeID"), js(target, "NodeID"));
		if (is_written(other) && same_node && saved_is_inside(s, r->volumes.data[other_i]))
			return true;
	}
	return false;
}

/* A node looks at a limited number of paths, so it may not have said which files it has at a folder's path. */
static bool may_replace(const struct restore *r, const struct saved *s, const json_t *target)
{
	if (replaces_files(target) || is_in_written_folder(r, s, target))
		return true;
	return *js(target, "Path") && !jb(target, "Looked") && flag_bool(r->c, "force");
}

static char *restore_url(const struct restore *r, const struct saved *s, const json_t *target, enum restore_mode mode)
{
	CLEAN_FREE char *volume = xstrdup(js(target, "Volume"));
	CLEAN_FREE char *node = xstrdup(js(target, "NodeID"));
	CLEAN_FREE char *saved_name = folder_name_or_word(saved_tag(s, *saved_tag(s, "was") ? "was" : "volume"));
	CLEAN_STRS struct str_list labels = { 0 };
	CLEAN_STRS struct str_list written = { 0 };
	CLEAN_BUF struct buf query = { 0 };

	buf_printf(&query, "force=%d&dryRun=%d", may_replace(r, s, target), mode == RESTORE_DRY_RUN);
	if (*saved_tag(s, "path")) {
		buf_puts(&query, "&path=");
		url_escape(&query, saved_tag(s, "path"));
	}
	if (*saved_tag(s, "file"))
		buf_puts(&query, "&file=1");
	saved_tags(r->state, "written", &written);
	if (strs_has(&written, saved_name))
		buf_puts(&query, "&written=1");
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

int restore_update_node(struct cli *c, const json_t *node, struct mesh_err *err)
{
	return api_post(c, jo(node, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", js(node, "ID"),
	                (long long)ji(node, "Version.Index"));
}

const char *restore_label(const json_t *node)
{
	return json_string_value(json_object_get(jo(node, "Spec.Labels"), RESTORE_LABEL)) ?: "";
}

/* A file is named VOLUME@NODE if the volume had several copies. */
static bool is_one_of_several(const struct saved *s)
{
	return strchr(s->path, '@');
}

/* The label says which saved copy the node has. */
static int label_node(struct cli *c, const struct saved *s, const json_t *target, struct mesh_err *err)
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
	return restore_update_node(c, node, err);
}

/* state is a word of enum md_arrival. */
static json_t *describe_arrival(const struct restore *r, const struct saved *s, const json_t *target, const char *state,
                                const char *why)
{
	json_t *v = json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "Name", js(target, "Volume"), "Path",
	                      js(target, "Path"), "From", js(target, "From"), "FromHostname",
	                      js(target, "FromHostname"), "Backup", restore_saved_at(r, s), "State", state, "NodeID",
	                      js(target, "NodeID"), "Hostname", js(target, "Hostname"));
	json_object_set_new(v, "Why", json_stringn(why, utf8_span(why, strlen(why))));
	return v;
}

/* It takes volumes and kept, of which the latter may be NULL. */
static int report(const struct restore *r, json_t *volumes, json_t *kept, struct mesh_err *err)
{
	JSON_CLEAN body =
		json_pack("{s:s,s:o,s:o*}", "Backup", saved_tag(r->state, "backup"), "Volumes", volumes, "Kept", kept);
	struct mesh_err why = { 0 };

	int rc = api_post(r->c, body, NULL, &why, RESTORING_PATH);
	if (!rc)
		return 0;
	return mesh_fail(err, rc, "the cluster has not stored the state of the restore: %s", why.msg);
}

static int report_one(const struct restore *r, const struct saved *s, const json_t *target, const char *state,
                      const char *why, struct mesh_err *err)
{
	return report(r, json_pack("[o]", describe_arrival(r, s, target, state, why)), NULL, err);
}

static json_t *list_backups(const struct restore *r)
{
	CLEAN_VEC struct saved_list states = { 0 };
	json_t *kept = json_array();

	catalog_states(r->all, saved_tag(r->state, "cluster"), &states);
	for (size_t i = 0; i < states.len; i++)
		json_array_append_new(kept, saved_describe(states.data[i]));
	return kept;
}

/* A running cluster hears only of the volumes that are written. One that is recovered hears of all. */
static int report_plan(const struct restore *r, struct mesh_err *err)
{
	bool is_whole_plan = r->recovers && r->whole;
	json_t *volumes = json_array();

	EACH(t, r->targets) {
		bool stands_in = streq(js(t, "Action"), "keep") && !jb(t, "Missed") && !jb(t, "Use");
		if (is_written(t) || is_whole_plan)
			json_array_append_new(volumes, describe_arrival(r, r->volumes.data[t_i], t,
			                                                stands_in ? "kept" : "waits", js(t, "Why")));
	}
	return report(r, volumes, is_whole_plan ? list_backups(r) : NULL, err);
}

static int put_in_use(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(js(target, "Volume"));
	CLEAN_FREE char *from = url_dup(is_one_of_several(s) ? js(target, "From") : "");

	if (jb(target, "Use") &&
	    api_post(r->c, NULL, NULL, err, "/_mesh/volumes/%s/use?node=%s&from=%s", name, js(target, "NodeID"), from))
		return mesh_wrap(err, err->code,
		                 "its files are there. If node %s is gone, run 'meshctl node rm %s' and 'meshctl "
		                 "volume use %s %s'",
		                 saved_tag(s, "hostname"), js(target, "From"), saved_title(s), js(target, "NodeID"));
	return 0;
}

static int restore_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	CLEAN_FREE char *url = restore_url(r, s, target, RESTORE_WRITE);
	JSON_CLEAN answer = NULL;
	char size[32];

	if (check_volume(r, s, target, err))
		return err->code;
	if (restore_send_file(r, s, (struct http_request){ .method = "PUT", .path = url }, &answer, err))
		return err->code;

	if (label_node(r->c, s, target, err))
		return mesh_wrap(err, err->code, "its files are there, but the node's label does not say so");
	if (put_in_use(r, s, target, err) || report_one(r, s, target, "restored", "", err))
		return err->code;

	format_size((double)ji(answer, "Size"), 4, size, sizeof(size));
	printf("Volume %s restored on node %s (%s).\n", saved_title(s), js(target, "Hostname"), size);
	fflush(stdout);
	return 0;
}

/* The user has chosen the data that the node has. */
static int keep_volume(struct restore *r, const struct saved *s, const json_t *target, struct mesh_err *err)
{
	if (put_in_use(r, s, target, err) || report_one(r, s, target, "kept", js(target, "Why"), err))
		return err->code;

	printf("Volume %s keeps the data that node %s has.\n", saved_title(s), js(target, "Hostname"));
	return 0;
}

static bool is_chosen_to_stay(const struct restore *r, const json_t *target)
{
	return streq(js(target, "Action"), "keep") && jb(target, "Use") && flag_bool(r->c, "keep-existing");
}

static void carry_out(struct restore *r, const struct saved *s, const json_t *target)
{
	struct mesh_err err = { 0 };
	int rc = 0;

	if (is_written(target))
		rc = restore_volume(r, s, target, &err);
	else if (is_chosen_to_stay(r, target))
		rc = keep_volume(r, s, target, &err);
	if (!rc)
		return;

	r->volume_failed = true;
	(void)volume_error_by_path(rc, saved_title(s), &err);
	fprintf(stderr, "Volume %s is not restored: %s\n", saved_title(s), err.msg);
	(void)report_one(r, s, target, "waits", err.msg, NULL); /* The plan has it as waiting already. */

	if (r->whole && *js(target, "Path") && rc == MESH_E_CONFLICT && !flag_bool(r->c, "force"))
		fprintf(stderr, "To replace what is there, such as a checkout's files, add: --volume %s --force\n",
		        js(target, "Path"));
}

/* While one volume of a stack is in use, --force replaces none. */
static int check_volumes(struct restore *r, struct mesh_err *err)
{
	EACH(t, r->targets)
		if (is_written(t) && check_volume(r, r->volumes.data[t_i], t, err))
			return volume_error_by_path(err->code, saved_title(r->volumes.data[t_i]), err);
	return 0;
}

int restore_volumes(struct restore *r, struct mesh_err *err)
{
	if (find_targets(r, err))
		return err->code;

	bool changes_any = false;
	EACH(t, r->targets) {
		print_target(r, r->volumes.data[t_i], t);
		assess_target(r, t);
		changes_any |= is_written(t) || is_chosen_to_stay(r, t);
	}
	fflush(stdout);

	bool is_whole_plan = r->recovers && r->whole;
	if (is_whole_plan && report_plan(r, err))
		return err->code;
	if (!changes_any || (r->whole && r->has_other_files))
		return 0;

	if (flag_bool(r->c, "force") && !r->whole && check_volumes(r, err))
		return err->code;
	if (restore_require_consent(r, "Restore these volumes?", err))
		return err->code;
	if (!is_whole_plan && report_plan(r, err))
		return err->code;

	EACH(t, r->targets)
		carry_out(r, r->volumes.data[t_i], t);
	return 0;
}
