/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nodes expand templates in a task's variables. Compose does not, so its files have braces for other programs. */
#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/go/gotmpl.h"
#include "cli/compose/schema.h"
#include "cli/core/api.h"

static bool names_field(const char *text, const char *field)
{
	for (const char *p = text; (p = strstr(p, field)); p++)
		if (!isalnum((unsigned char)p[-1]) && !isalnum((unsigned char)p[strlen(field)]))
			return true;
	return false;
}

static json_t *any_text(void *, const char *, json_t **, size_t, struct mesh_err *)
{
	return json_string("");
}

/* A text that names one of our objects is ours even with a mistake, which the daemon then reports. */
static bool is_our_template(const char *text)
{
	static const struct gotmpl_function join = { "join", 1, 16, false };
	const char *inside = strstr(text, "{{") + 2;

	if (names_field(inside, ".Service") || names_field(inside, ".Node") || names_field(inside, ".Task"))
		return true;

	JSON_CLEAN objects = json_pack("{s:{s:{}},s:{s:{}},s:{}}", "Service", "Labels", "Node", "Platform", "Task");
	CLEAN_BUF struct buf out = { 0 };
	struct mesh_err ignored = { 0 };
	return !gotmpl_run(text, objects, true, &(struct gotmpl_functions){ &join, 1, any_text }, &out, &ignored);
}

const char *braces_escape(struct plan *p, const char *variable, const struct cv *at)
{
	const char *value = strchr(variable, '=') + 1, *first = strstr(value, "{{");
	CLEAN_BUF struct buf out = { 0 };

	if (!first || is_our_template(value))
		return variable;
	if (first[2 + strspn(first + 2, " ")] == '.') /* It may be a mistyped template of ours. */
		warn_at(&(struct check){ p->c, &p->c->arena }, at,
		        "the braces in %.*s name none of .Service, .Node and .Task, so the task gets them as they are",
		        (int)strcspn(variable, "="), variable);

	const char *rest = variable;
	for (const char *open = first; open; open = strstr(rest, "{{")) {
		buf_put(&out, rest, (size_t)(open - rest));
		buf_puts(&out, "{{\"{{\"}}");
		rest = open + 2;
	}
	return arena_printf(&p->c->arena, "%s%s", buf_str(&out), rest);
}
