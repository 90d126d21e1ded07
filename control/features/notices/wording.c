// SPDX-License-Identifier: GPL-2.0-or-later
#include "control/features/notices/wording.h"

#include "base/core/mem.h"

#define TROUBLE_MAX 400

struct wording {
	enum finding_code code;
	const char *text, *mend;
};

/* The findings of a service with these codes may quote its spec. A NULL keeps the finding's own words. */
static const struct wording fixed[] = {
	{ FOUND_COMMAND, "its command cannot be run", "correct the command, or use an image that has its program" },
	{ FOUND_FLAGS, "its command has flags that were meant for meshctl", "put those flags before the image" },
	{ FOUND_MOUNT, "one of its mounts cannot be made", "correct the mount, or create its source on the node" },
	{ FOUND_ANONYMOUS_VOLUME, "it writes files that no later task will get", "give it a named volume for them" },
	{ FOUND_NAME, "it looks up a name that does not resolve", "correct the name, or provide what has it" },
	{ FOUND_INTERNAL, "it calls the outside, but has only internal networks", NULL },
	{ FOUND_LABEL, "one of its labels has no effect where it stands", "move that label" },
	{ FOUND_BANDWIDTH, "a task is not held to its limit of bandwidth", NULL },
	{ FOUND_TIME_LIMIT, "a task was stopped at its time limit", NULL },
	{ FOUND_SCHEDULE, "the job does not run at its time", NULL },
};

static const struct wording *wording_of(const struct finding *f)
{
	static const struct wording own;
	static const struct wording undone = { FOUND_UPDATE, "an update failed, and was rolled back",
		                               "correct the update, and send it again" };

	if (f->rolled_back)
		return &undone;
	for (size_t i = 0; f->kind == WHY_SERVICE && i < ARRAY_SIZE(fixed); i++)
		if (fixed[i].code == f->code)
			return &fixed[i];
	return &own;
}

size_t wording_fit(const char *text, size_t max)
{
	if (strnlen(text, max + 1) <= max)
		return strlen(text);

	while (max && text[max] != ' ' && text[max] != '\n')
		max--;
	return max;
}

char *wording_of_trouble(const struct finding *f)
{
	const char *text = wording_of(f)->text ?: f->plain_text;
	if (!text)
		text = f->text;

	size_t n = wording_fit(text, TROUBLE_MAX);
	return xasprintf("%s%s%.*s%s", f->state ?: "", f->state ? ": " : "", (int)n, text, text[n] ? " ..." : "");
}

/* Returns NULL if the command cannot be shown. */
static const char *plain_command(const struct finding *f, const char *command)
{
	const char *plain = smap_get(&f->plain, command);
	if (plain)
		return *plain ? plain : NULL;
	return wording_of(f)->mend && !starts_with(command, FINDING_SERVICE) ? NULL : command;
}

void wording_put_remedy(struct buf *out, const struct finding *f)
{
	const char *mend = wording_of(f)->mend ?: f->mend;
	bool shown = false;
	bool another = false;
	bool left_out = f->lines.n > 0;

	if (mend)
		buf_printf(out, "\nTo do: %s", mend);
	for (size_t i = 0; i < f->commands.n; i++) {
		const char *command = plain_command(f, f->commands.v[i]);
		another = another || strs_has(&f->alternatives, f->commands.v[i]);
		left_out = left_out || !command;
		if (!command)
			continue;

		buf_printf(out, "%s\n  %s", another && shown ? "\nOr:" : "", command);
		shown = true;
		another = false;
	}
	buf_printf(out, "\n%s: meshctl why%s%s", left_out ? "The exact change" : "More", *f->name ? " " : "", f->name);
}
