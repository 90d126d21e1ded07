/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/kept.h"

#include <string.h>

#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/stack/describe.h"
#include "cli/stack/files.h"
#include "cli/stack/merge.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/stack.h"

void kept_fini(struct kept *k)
{
	json_decref(k->stack);
	json_decref(k->specs);
	json_decref(k->source);
	free(k->version);
}

static char *version_of(const struct kept *k)
{
	if (k->stack)
		return xstrdup(js(k->stack, "Version"));
	CLEAN_FREE char *text = json_dumps(k->specs, JSON_SORT_KEYS);
	return xasprintf("%016llx", (unsigned long long)hash64(text, strlen(text)));
}

static json_t *described(const char *stack, const json_t *specs, const json_t *networks)
{
	CLEAN_BUF struct buf text = { 0 };

	stack_describe(stack, specs, networks, &text);
	return json_pack("{s:[{s:s+,s:s}],s:{},s:{}}", "Files", "Name", stack, ".yml", "Text", buf_str(&text), "Read",
	                 "Variables");
}

/* A manager of version 0.5.0 returns files with the contents of their secrets. */
static int fetch_source(struct cli *c, const char *stack, struct kept *k, struct mesh_err *err)
{
	struct stack_files in __attribute__((cleanup(stack_files_fini))) = { .stack = stack };
	CLEAN_FREE char *arg = url_dup(stack);
	struct mesh_err fault = { 0 };
	int rc = api_get(c, &k->source, err, "/_mesh/stacks/%s/source?release=%lld", arg, (long long)k->release);
	if (rc)
		return rc;

	(void)stack_files_replay(&in, k->source, &fault); /* kept_plan reports a fault of the files. */
	source_hide(k->source, &in.compose, in.files.data);
	return 0;
}

/* The version is read first, so a change between the requests makes it outdated. */
int kept_fetch(struct cli *c, const char *stack, int64_t release, struct kept *out, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(stack);
	JSON_CLEAN services = NULL;
	JSON_CLEAN networks = NULL;
	int rc = stack_name_check(stack, err);

	if (!rc)
		rc = api_get(c, &out->stack, err, "/_mesh/stacks/%s", arg);
	if (!rc || rc == MESH_E_NOT_FOUND)
		rc = stack_objects(c, "services", stack, &services, err);
	if (!rc)
		rc = api_get(c, &networks, err, "/networks");
	if (rc)
		return rc;
	out->specs = merge_specs(services, networks);
	out->version = version_of(out);
	const json_t *newest = json_array_get(jo(out->stack, "Releases"), 0);
	if (release == KEPT_NEWEST)
		release = jb(newest, "HasSource") ? ji(newest, "Number") : KEPT_RUNNING;
	out->release = release;
	if (release != KEPT_RUNNING)
		return fetch_source(c, stack, out, err);
	if (!json_array_size(services))
		return mesh_fail(err, MESH_E_NOT_FOUND, "nothing found in stack: %s", stack);
	out->source = described(stack, out->specs, networks);
	return 0;
}

int kept_plan(struct cli *c, const char *stack, const struct kept *k, json_t **plan, struct mesh_err *err)
{
	struct stack_files in __attribute__((cleanup(stack_files_fini))) = { .stack = stack };
	int rc = stack_files_replay(&in, k->source, err);

	return rc ? rc : stack_files_compare(c, &in, stack, plan, err);
}

/* ---- stack file ---- */

static json_t *differences_of(struct cli *c, const struct kept *k)
{
	JSON_CLEAN plan = NULL;
	struct mesh_err err = { 0 };

	if (!kept_plan(c, c->args[0], k, &plan, &err))
		return merge_differences(plan, k->specs);
	fprintf(stderr, "warning: the file cannot be compared with what runs: %s\n", err.msg);
	return json_array();
}

static void print_json(struct cli *c, const struct kept *k)
{
	const char *commit = "";

	EACH(release, jo(k->stack, "Releases"))
		if (ji(release, "Number") == k->release)
			commit = js(release, "Commit");
	JSON_CLEAN out = json_pack("{s:s,s:I,s:s,s:[],s:{},s:{}}", "Version", k->version, "Release",
	                           (json_int_t)k->release, "Commit", commit, "Files", "Read", "Variables");
	json_array_extend(jo(out, "Files"), jo(k->source, "Files"));
	json_object_update(jo(out, "Read"), jo(k->source, "Read"));
	json_object_update(jo(out, "Variables"), jo(k->source, "Variables"));
	jset(out, "Differences", differences_of(c, k));
	CLEAN_FREE char *text = json_dumps(out, JSON_COMPACT | JSON_ENSURE_ASCII);
	puts(text);
}

static void print_files(const json_t *files)
{
	bool several = json_array_size(files) > 1;

	EACH(file, files) {
		const char *text = js(file, "Text");
		if (several)
			printf("--- # %s\n", js(file, "Name"));
		terminal_data(text, strlen(text));
		if (several && *text && text[strlen(text) - 1] != '\n')
			putchar('\n');
	}
}

/* Prints the file with this path, or the only one whose path ends with it. */
static int print_named(const json_t *source, const char *wanted, struct mesh_err *err)
{
	JSON_CLEAN all = json_object();
	CLEAN_BUF struct buf names = { 0 };
	size_t i, matches = 0, n = strlen(wanted);
	json_t *v, *found = NULL;
	const char *name;

	json_array_foreach(jo(source, "Files"), i, v)
		json_object_set(all, js(v, "Name"), jo(v, "Text"));
	json_object_update(all, jo(source, "Read"));
	json_object_foreach(all, name, v) {
		size_t len = strlen(name);
		buf_printf(&names, "%s%s", names.len ? ", " : "", name);
		if (len > n && name[len - n - 1] == '/' && streq(name + len - n, wanted))
			found = matches++ ? NULL : v;
	}
	if (json_object_get(all, wanted))
		found = json_object_get(all, wanted);
	if (!found)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%.100s is not one of the kept files: %s", wanted,
		                 buf_str(&names));
	terminal_data(js(found, ""), json_string_length(found));
	return 0;
}

static void warn_of_differences(struct cli *c, const struct kept *k)
{
	JSON_CLEAN differences = differences_of(c, k);
	json_t *change;
	size_t n;

	fflush(stdout);
	EACH(one, differences) {
		const char *state = js(one, "State");
		fprintf(stderr, "warning: service %s %s", js(one, "Name"),
		        streq(state, "added")     ? "is not in this file"
		        : streq(state, "missing") ? "does not exist"
		                                  : "differs from this file in");
		json_array_foreach(jo(one, "Changes"), n, change)
			if (!n || !streq(js(change, "Field"), js(json_array_get(jo(one, "Changes"), n - 1), "Field")))
				fprintf(stderr, "%s %s", n ? "," : "", js(change, "Field"));
		fputc('\n', stderr);
	}
}

static int run_file(struct cli *c, struct mesh_err *err)
{
	struct kept k __attribute__((cleanup(kept_fini))) = { 0 };
	bool numbered = flag_given(c, "release"), running = flag_bool(c, "running"), json = flag_given(c, "format");

	if (numbered && (running || flag_int(c, "release") < 1))
		return mesh_fail(err, MESH_E_USAGE,
		                 "--release takes a number from stack history, and conflicts with --running");
	if (json && (!streq(flag_str(c, "format"), "json") || c->nargs > 1))
		return mesh_fail(err, MESH_E_USAGE, "--format takes only json, which has all files");
	int rc = kept_fetch(c, c->args[0],
	                    numbered  ? flag_int(c, "release")
	                    : running ? KEPT_RUNNING
	                              : KEPT_NEWEST,
	                    &k, err);
	if (rc)
		return rc;
	if (c->nargs > 1)
		return print_named(k.source, c->args[1], err);
	if (json)
		print_json(c, &k);
	else
		print_files(jo(k.source, "Files"));
	if (!json && !numbered)
		warn_of_differences(c, &k);
	return 0;
}

static const struct flag file_flags[] = {
	{ "format", 0, F_STR, NULL, NULL, "\"json\": all files and variables, as stack edit takes them", "json" },
	{ "release", 0, F_UINT, NULL, NULL, "Print the files of this release instead of the newest" },
	{ "running", 0, F_BOOL, NULL, NULL, "Write a file from the services as they run" },
};

const struct command stack_file_command = {
	.name = "file",
	.usage = "STACK [FILE]",
	.summary = "Print the files that a stack was deployed from",
	.more = "FILE chooses one, also an env_file or an included file. If the cluster keeps none, a file\n"
		"is written from the services. Warnings name the services that differ from the file.",
	FLAGS(file_flags),
	.run = run_file,
	.min = 1,
	.max = 2,
	.comp = "stack",
	.example = "  meshctl stack file shop",
};
