/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/meaning.h"

#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/terminal.h"
#include "cli/service/history.h"
#include "cli/stack/merge.h"
#include "cli/stack/release/objects.h"

constexpr size_t SHOWN_MAX = 40;

/* ---- what differs ---- */

/*
 * Without a record, the stack may have had the meaning of Compose before. So only a field counts that the meaning of
 * Swarm would leave as it runs.
 */
static bool swarm_makes_too(const json_t *change, const json_t *of_swarm, bool has_record)
{
	EACH(other, of_swarm)
		if (has_record ? json_equal(change, other) : streq(js(change, "Field"), js(other, "Field")))
			return true;
	return false;
}

static void add_change(struct str_list *out, const char *service, const char *field)
{
	if (strstr(field, "RestartPolicy")) {
		CLEAN_FREE char *line = xasprintf("service %s: is not started again after exit status 0", service);
		strs_add_once(out, line);
		return;
	}
	if (strstr(field, "Mounts")) {
		CLEAN_FREE char *line =
			xasprintf("service %s: other mounts. A volume with a new name starts empty", service);
		strs_add_once(out, line);
		return;
	}
	if (strstr(field, STACK_IMAGE_LABEL)) /* It changes with the image. */
		return;

	CLEAN_FREE char *line = xasprintf("service %s: another value of %s", service, change_short_field(field));
	strs_add_once(out, line);
}

static void compare_services(const json_t *compose, const json_t *swarm, const json_t *specs, bool has_record,
                             struct str_list *out)
{
	JSON_CLEAN by_compose = merge_differences(compose, specs);
	JSON_CLEAN by_swarm = merge_differences(swarm, specs);

	EACH(service, by_compose) {
		const json_t *other = list_find(by_swarm, "Name", js(service, "Name"));
		if (!other && streq(js(service, "State"), "missing"))
			strs_addf(out, "service %s: is created", js(service, "Name"));
		EACH(change, jo(service, "Changes"))
			if (!swarm_makes_too(change, jo(other, "Changes"), has_record))
				add_change(out, js(service, "Name"), js(change, "Field"));
	}
}

static void compare_objects(const json_t *compose, const json_t *swarm, struct str_list *out)
{
	static const char *const kinds[][2] = { { "secrets", "secret" }, { "configs", "config" } };

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		EACH(one, jo(compose, kinds[i][0])) {
			const json_t *other = list_find(jo(swarm, kinds[i][0]), "key", js(one, "key"));
			if (!streq(js(one, "body.Data"), js(other, "body.Data")))
				strs_addf(out, "%s %s: other contents", kinds[i][1], js(one, "name"));
		}
}

static int find_changes(struct cli *c, struct stack_files *in, const struct meaning_question *q, struct str_list *out,
                        struct mesh_err *err)
{
	JSON_CLEAN services = NULL;
	JSON_CLEAN networks = NULL;
	JSON_CLEAN compose = NULL;
	JSON_CLEAN swarm = NULL;
	int rc = stack_objects(c, "services", q->stack, &services, err);

	if (rc || !json_array_size(services))
		return rc;
	rc = api_get(c, &networks, err, "/networks");
	if (rc)
		return rc;

	/* Files that are valid with only one meaning leave no choice. */
	if (stack_files_try(c, in, q->stack, true, &compose) || stack_files_try(c, in, q->stack, false, &swarm))
		return 0;
	JSON_CLEAN specs = merge_specs(services, networks);
	compare_services(compose, swarm, specs, q->last, out);
	compare_objects(compose, swarm, out);
	return 0;
}

/* ---- the questions ---- */

static char *way_to(const struct meaning_question *q, const char *meaning)
{
	if (q->follows)
		return xasprintf("meshctl stack follow --env " STACK_READ_AS "=%s %s", meaning, q->stack);
	if (getenv(STACK_ISOLATED))
		return xasprintf("set the variable " STACK_READ_AS "=%s", meaning);
	return xasprintf("add --read-as %s", meaning);
}

static void print_changes(const struct str_list *changes)
{
	CLEAN_BUF struct buf text = { 0 };

	buf_puts(&text, "Read as Compose reads them (.env, env_file, restart, " STACK_PROJECT
	                "), the files would change what runs:\n");
	for (size_t i = 0; i < changes->n && i < SHOWN_MAX; i++) {
		buf_puts(&text, "    ");
		terminal_escape(&text, changes->v[i], strlen(changes->v[i]), false);
		buf_puts(&text, "\n");
	}
	if (changes->n > SHOWN_MAX)
		buf_printf(&text, "    and %zu more\n", changes->n - SHOWN_MAX);
	fputs(buf_str(&text), stderr);
}

static int ask_about_dotenv(const struct stack_files *in, const struct meaning_question *q, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID,
	                 "%s%s. To go on without it, as Swarm does with a file of version 3, add --env-file /dev/null. "
	                 "The stack remembers either",
	                 in->dotenv_advice, q->follows ? " to meshctl stack follow" : "");
}

/* May the stack run with another value of STACK_PROJECT than its name, which the files now use? */
static bool project_changes(const struct stack_files *in, const struct meaning_question *q)
{
	const char *before = json_string_value(jo(q->last, "Variables." STACK_PROJECT));

	if (!jo(in->source, "Variables." STACK_PROJECT))
		return false;
	if (before)
		return !streq(before, q->stack);
	EACH(file, jo(q->last, "Files"))
		if (strstr(js(file, "Text"), "${" STACK_PROJECT) || strstr(js(file, "Text"), "$" STACK_PROJECT))
			return true;
	return !jb(q->last, "Options.AsCompose");
}

int meaning_confirm(struct cli *c, struct stack_files *in, const struct meaning_question *q, struct mesh_err *err)
{
	CLEAN_STRS struct str_list changes = { 0 };

	if (in->dotenv_advice && !in->read_as)
		return ask_about_dotenv(in, q, err);
	if (in->dotenv_advice)
		strs_add(&in->compose.warnings, in->dotenv_advice);

	bool is_settled = in->read_as || jb(q->last, "Options.AsCompose");
	if (!in->opts.as_compose || (is_settled && !project_changes(in, q)))
		return 0;

	int rc = find_changes(c, in, q, &changes, err);
	if (rc || !changes.n)
		return rc;

	print_changes(&changes);
	if (in->read_as)
		return 0;

	CLEAN_FREE char *change = way_to(q, "compose");
	CLEAN_FREE char *keep = way_to(q, "swarm");
	return mesh_fail(
		err, MESH_E_INVALID,
		"stack %s runs with the meaning that its files have in Swarm, and nothing has changed. To keep "
		"that meaning: %s. To take that of Compose: %s. The stack remembers either",
		q->stack, keep, change);
}
