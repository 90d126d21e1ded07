/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/text.h"

#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"

/* The first variable with a peculiarity, and how many more have it. */
struct odd {
	unsigned line, more;
	char name[64];
};

static void odd_add(struct odd *o, const char *name, unsigned line)
{
	if (o->line) {
		o->more++;
		return;
	}
	o->line = line;
	snprintf(o->name, sizeof(o->name), "%s", name);
}

static void odd_warn(const struct odd *o, const char *file, const char *what, struct str_list *warnings)
{
	char more[40] = "";

	if (!o->line || !warnings)
		return;
	if (o->more)
		snprintf(more, sizeof(more), " and of %u more", o->more);
	CLEAN_FREE char *w = xasprintf("%s:%u: %s part of the value of %s%s, other than in docker compose", file,
	                               o->line, what, o->name, more);
	strs_add(warnings, w);
}

static bool quoted(const char *value)
{
	size_t n = strlen(value);

	return n > 1 && (*value == '"' || *value == '\'') && value[n - 1] == *value;
}

int env_text_read(struct buf *text, const char *file, env_put_fn put, void *arg, struct str_list *warnings,
                  struct mesh_err *err)
{
	struct odd quotes = { 0 }, comments = { 0 }, spaces = { 0 }, variables = { 0 };
	unsigned number = 0;
	int rc = text_plain(text, file, err);
	char *save = (char *)buf_str(text);

	while (!rc && save) {
		char *line = strsep(&save, "\n");
		number++;
		line += strspn(line, " \t\v\f");
		if (!*line || *line == '#')
			continue;
		char *value = strchr(line, '=');
		if (value)
			*value++ = 0;
		if (!*line)
			rc = mesh_fail(err, MESH_E_INVALID, "%.300s:%u: no variable name before '='", file, number);
		else if (line[strcspn(line, " \t\v\f")])
			rc = mesh_fail(err, MESH_E_INVALID, "%.300s:%u: variable '%.100s' contains whitespaces", file,
			               number, line);
		else
			rc = put(arg, line, value, err);
		if (value && quoted(value))
			odd_add(&quotes, line, number);
		else if (value && strstr(value, " #"))
			odd_add(&comments, line, number);
		else if (value && *value && strchr(" \t", value[strlen(value) - 1]))
			odd_add(&spaces, line, number);
		else if (value && strstr(value, "${"))
			odd_add(&variables, line, number);
	}
	odd_warn(&quotes, file, "the quotes are", warnings);
	odd_warn(&comments, file, "what begins with # is", warnings);
	odd_warn(&spaces, file, "the spaces at the end are", warnings);
	odd_warn(&variables, file, "what begins with $ is", warnings);
	return rc;
}
