/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the names of its own service that a task's health check calls. DNS leads such a name only to tasks that
 *       are healthy already, so the task gets it in its /etc/hosts. A name that is only the same word, as in
 *       "pg_isready -U postgres", must keep leading to all tasks.
 */
#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "control/agent/oci/parts.h"
#include "control/model/objects/task.h"

#define TEXT_MAX 65536 /* of a check with its variables */

static bool is_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-' || c == '.';
}

/* Returns the value of the variable whose name has n bytes, or NULL. */
static const char *value_in(const struct str_list *env, const char *name, size_t n)
{
	for (size_t i = 0; i < env->n; i++)
		if (!strncmp(env->v[i], name, n) && env->v[i][n] == '=')
			return env->v[i] + n + 1;
	return NULL;
}

/* Appends a word of the check, with the values of $NAME and ${NAME}, and without quotes. */
static void put_word(struct buf *out, const struct oci_in *in, const char *p)
{
	while (*p && out->len < TEXT_MAX) {
		if (*p != '$') {
			if (*p != '"' && *p != '\'')
				buf_put(out, p, 1);
			p++;
			continue;
		}

		bool has_braces = p[1] == '{';
		const char *name = p + 1 + has_braces;
		for (p = name; isalnum((unsigned char)*p) || *p == '_';)
			p++;
		const char *value = value_in(&in->task->spec.container->env, name, (size_t)(p - name))
		                            ?: value_in(&in->image->env, name, (size_t)(p - name));
		buf_puts(out, value ?: "$");
		if (has_braces && strchr(p, '}'))
			p = strchr(p, '}') + 1;
	}
}

static bool follows(const char *text, const char *at, const char *before)
{
	size_t n = strlen(before);

	return (size_t)(at - text) >= n && !strncasecmp(at - n, before, n);
}

/* These programs take a host as a plain argument. */
static bool follows_client(const char *text, const char *at)
{
	static const char *const clients[] = { "curl ", "wget ", "nc ", "ncat ", "netcat ", "ping ", "telnet " };

	for (const char *p = text; p < at; p++)
		for (size_t i = 0; i < ARRAY_SIZE(clients); i++)
			if ((p == text || !is_name_char(p[-1])) && starts_with(p, clients[i]))
				return true;
	return false;
}

static bool is_used_as_host(const char *text, const char *at, size_t n)
{
	static const char *const marks[] = { "@", "/tcp/", " -h ", "host ", "host=", "hostname ", "hostname=", " -S " };
	const char *end = at + n;

	if (follows(text, at, "//")) /* In postgres://db:password@host, the name is that of a user. */
		return end[strcspn(end, "@/ ")] != '@';
	if (*end == ':' && (isdigit((unsigned char)end[1]) || end[1] == '$'))
		return true;
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		if (follows(text, at, marks[i]))
			return true;
	return follows(text, at, " ") && follows_client(text, at);
}

static void add_if_called(const char *text, const char *name, struct str_list *out)
{
	size_t n = strlen(name);

	for (size_t i = 0; i < n; i++)
		if (!is_name_char(name[i]))
			return;

	for (const char *at = text; n && (at = strcasestr(at, name)); at++) {
		bool is_whole = (at == text || !is_name_char(at[-1])) && !is_name_char(at[n]);
		if (is_whole && is_used_as_host(text, at, n)) {
			strs_add_once(out, name);
			return;
		}
	}
}

void oci_checked_names(const struct oci_in *in, const struct md_attachment *on, struct str_list *out)
{
	CLEAN_BUF struct buf text = { 0 };
	struct md_health check;

	if (!in->task->service_name || !oci_health(in->task->spec.container->health, in->image->health, &check))
		return;
	for (size_t i = 1; i < check.test.n; i++) {
		put_word(&text, in, check.test.v[i]);
		buf_puts(&text, " ");
	}

	add_if_called(buf_str(&text), in->task->service_name, out);
	for (size_t i = 0; i < on->aliases.n; i++)
		add_if_called(buf_str(&text), on->aliases.v[i], out);
}
