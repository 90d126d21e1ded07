/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/paths.h"

#include "base/text/path.h"

char *why_path_in(const char *line)
{
	for (const char *p = strchr(line, '/'); p; p = strchr(p + 1, '/')) {
		size_t n = strcspn(p, " '\"`:,)");
		bool begins_word = p > line && strchr(" '\"`(", p[-1]);
		if (!begins_word || n < 2)
			continue;

		CLEAN_FREE char *path = xstrndup(p, n);
		return path_clean(path);
	}
	return NULL;
}

char *why_path_parent(const char *path)
{
	CLEAN_FREE char *above = xasprintf("%s/..", path);
	return path_clean(above);
}

static void add_paths(const char *line, struct str_list *out)
{
	CLEAN_FREE char *path = why_path_in(line);
	if (!path || !text_has_any(line, SAYS_READ_ONLY "|" SAYS_NO_TMP "|" SAYS_MISSING))
		return;

	CLEAN_FREE char *parent = why_path_parent(path);
	strs_add_once(out, path);
	strs_add_once(out, parent);
}

void why_paths_of(const struct why_task *t, struct str_list *out)
{
	for (size_t i = 0; i < t->log.n; i++)
		add_paths(t->log.v[i], out);
	LIST_EACH(&t->errors, const struct why_error, e)
		add_paths(e->text, out);
}

char *why_missed_file(const struct why_task *t)
{
	const char *line = t->log.n ? t->log.v[t->log.n - 1] : "";
	const char *end = strrchr(line, ':');
	if (!text_has_any(end, "not found|no such file") || text_has_any(line, "shared"))
		return NULL;

	const char *of_bash = strstr(line, ": cannot execute:");
	if (of_bash)
		end = of_bash;
	const char *name = end;
	while (name > line && name[-1] != ' ')
		name--;

	bool quoted = end - name > 2 && strchr("`'", *name) && end[-1] == *name;
	if (quoted) {
		name++;
		end--;
	}
	return xstrndup(name, (size_t)(end - name));
}
