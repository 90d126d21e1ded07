/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/history.h"

#include <stdio.h>
#include <sys/param.h>

#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/service/progress.h"

#define DIGEST_SHOWN (sizeof("@sha256:") - 1 + 12)

static void put_shown(struct buf *out, const char *value)
{
	const char *digest = strstr(value, "@sha256:");
	bool cut = digest && strlen(digest) == strlen("@sha256:") + 64;

	terminal_escape(out, value, cut ? (size_t)(digest - value) + DIGEST_SHOWN : strlen(value), false);
}

const char *change_short_field(const char *field)
{
	static const char *const plain[] = { "TaskTemplate.ContainerSpec.", "TaskTemplate.", "Mode.Replicated.",
		                             "EndpointSpec." };

	if (strstr(field, "TaskTemplate.ContainerSpec.Labels.") == field || streq(field, "EndpointSpec.Mode"))
		return field + (*field == 'T' ? strlen("TaskTemplate.") : 0);
	for (size_t i = 0; i < ARRAY_SIZE(plain); i++)
		if (!strncmp(field, plain[i], strlen(plain[i])))
			return field + strlen(plain[i]);
	return field;
}

char *change_text(const json_t *change)
{
	const char *from = js(change, "From"), *to = js(change, "To");
	struct buf text = { 0 };

	put_shown(&text, change_short_field(js(change, "Field")));
	buf_puts(&text, !*from ? ": + " : !*to ? ": - " : ": ");
	put_shown(&text, from);
	buf_puts(&text, *from && *to ? " -> " : "");
	put_shown(&text, to);
	return buf_take_str(&text);
}

/* ---- history ---- */

static void print_entry(const json_t *entry, bool oldest, int user_width)
{
	CLEAN_FREE char *number =
		xasprintf("%lld%s", (long long)ji(entry, "Version"), jb(entry, "Current") ? " *" : "");
	CLEAN_FREE char *age = age_of(js(entry, "CreatedAt"));
	CLEAN_FREE char *since = xasprintf("%s%s", age, *age ? " ago" : "");
	const json_t *changes = jo(entry, "Changes");
	json_t *change;
	size_t i;
	CLEAN_BUF struct buf user = { 0 };

	put_shown(&user, js(entry, "User"));
	int indent = printf("%-9s %-24s%-*s", number, since, user_width, buf_str(&user));

	json_array_foreach(changes, i, change) {
		CLEAN_FREE char *text = change_text(change);
		printf("%*s%s\n", i ? indent : 0, "", text);
	}
	if (json_array_size(changes))
		return;
	CLEAN_FREE char *image = image_name(js(entry, "Spec.TaskTemplate.ContainerSpec.Image"));
	if (oldest)
		printf("%s %s\n", ji(entry, "Version") == 1 ? "first spec, with" : "oldest that is kept, with", image);
	else
		printf("nothing that is shown, such as a password\n");
}

/* Returns 0 if no entry names its user, so that the column is left out. */
static int width_of_users(const json_t *entries)
{
	size_t longest = 0;

	EACH(entry, entries)
		longest = MAX(longest, strlen(js(entry, "User")));
	return longest ? (int)MAX(longest, strlen("USER")) + 3 : 0;
}

static int run_history(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(c->args[0]);
	JSON_CLEAN all = NULL;
	json_t *entry;
	size_t i;
	int rc = api_get(c, &all, err, "/_mesh/services/%s/history", name);

	if (rc)
		return rc;
	if (flag_given(c, "format"))
		return inspect_print(all, flag_str(c, "format"), err);
	int width = width_of_users(all);
	printf("%-9s %-24s%-*s%s\n", "VERSION", "CREATED", width, width ? "USER" : "", "CHANGES");
	json_array_foreach(all, i, entry)
		print_entry(entry, i == json_array_size(all) - 1, width);
	return 0;
}

static const struct flag history_flags[] = { FORMAT_ITEM_FLAG };

const struct command service_history_command = {
	.name = "history",
	.usage = "SERVICE",
	.summary = "Show the last ten specs of a service, and what each changed",
	.more = "The one with * is in force. \"service rollback --to VERSION\" returns to another.",
	FLAGS(history_flags),
	.run = run_history,
	.min = 1,
	.max = 1,
	.comp = "service",
	.example = "  meshctl service history web\n"
		   "  meshctl service history --format json web",
};

/* ---- rollback --to ---- */

json_t *change_with_network_names(const json_t *spec, const json_t *networks)
{
	json_t *copy = json_deep_copy(spec);

	EACH(attachment, jo(copy, "TaskTemplate.Networks"))
		EACH(n, networks)
			if (streq(js(n, "Id"), js(attachment, "Target")))
				json_object_set(attachment, "Target", jo(n, "Name"));
	return copy;
}

int service_rollback_to(struct cli *c, const char *name, int64_t number, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name);
	JSON_CLEAN answer = NULL;
	struct progress_mark mark = { .is_rollback = true };
	int rc = flag_bool(c, "detach") ? 0 : progress_prepare(c, name, &mark, err);
	if (rc)
		return rc;

	CLEAN_FREE char *version = flag_given(c, "if-version")
	                                   ? xasprintf("&version=%lld", (long long)flag_int(c, "if-version"))
	                                   : xstrdup("");
	rc = api_post(c, NULL, &answer, err, "/_mesh/services/%s/rollback?to=%lld%s", arg, (long long)number, version);
	if (rc)
		return rc;
	EACH(warning, jo(answer, "Warnings"))
		fprintf(stderr, "%s\n", js(warning, ""));
	printf("%s\n", name);
	fflush(stdout);
	return flag_bool(c, "detach") ? 0 : progress_service(c, name, &mark, flag_bool(c, "quiet"), err);
}
