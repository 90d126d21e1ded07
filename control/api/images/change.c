/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>

#include "base/core/mem.h"
#include "control/api/common/body.h"
#include "control/api/images/images.h"

/* A JSON array is the command itself; any other text is a command line for the shell. */
static json_t *command(const char *text)
{
	json_t *list = *text == '[' ? json_loads(text, 0, NULL) : NULL;
	return json_is_array(list) ? list : json_pack("[s,s,s]", "/bin/sh", "-c", text);
}

static const char *value_of(const json_t *env, const char *name, size_t n)
{
	const json_t *v;
	size_t i;
	json_array_foreach(env, i, v) {
		const char *s = json_string_value(v);
		if (s && !strncmp(s, name, n) && s[n] == '=')
			return s + n + 1;
	}
	return "";
}

/* Writes what $NAME, ${NAME}, ${NAME:-text} or ${NAME:+text} at p stands for. Returns its last character. */
static const char *variable(struct buf *b, const char *p, const json_t *env)
{
	bool brace = p[1] == '{';
	const char *name = p + 1 + brace, *end = name;
	while (isalnum((unsigned char)*end) || *end == '_')
		end++;
	const char *last = brace ? strchr(end, '}') : end - 1;
	if (end == name || !last) {
		buf_put_u8(b, '$');
		return p;
	}
	const char *value = value_of(env, name, (size_t)(end - name));
	bool other = brace && *end == ':' && (end[1] == '-' || end[1] == '+');
	if (other && (end[1] == '+') == (*value != 0))
		buf_put(b, end + 2, (size_t)(last - end - 2));
	else if (!other || end[1] == '-')
		buf_puts(b, value);
	return last;
}

/* Returns the next word, without quotes and with the variables of env; NULL at the end. The caller frees. */
static char *word(const char **at, const json_t *env)
{
	struct buf b = { 0 };
	const char *p = *at;
	char quote = 0;
	while (isspace((unsigned char)*p))
		p++;
	if (!*p)
		return NULL;
	for (; *p && (quote || !isspace((unsigned char)*p)); p++) {
		if (*p == '\\' && p[1])
			buf_put_u8(&b, (uint8_t)*++p);
		else if (quote ? *p == quote : *p == '"' || *p == '\'')
			quote = quote ? 0 : *p;
		else if (*p == '$' && quote != '\'')
			p = variable(&b, p, env);
		else
			buf_put_u8(&b, (uint8_t)*p);
	}
	*at = p;
	return buf_take_str(&b);
}

static json_t *member(json_t *o, const char *key, bool list)
{
	json_t *m = json_object_get(o, key);
	if (list ? !json_is_array(m) : !json_is_object(m))
		json_object_set_new(o, key, m = list ? json_array() : json_object());
	return m;
}

static void set_env(json_t *config, const char *pair)
{
	json_t *env = member(config, "Env", true), *old;
	size_t i, n = strcspn(pair, "=") + 1;
	json_array_foreach(env, i, old)
		if (!strncmp(json_string_value(old), pair, n)) {
			json_array_set_new(env, i, json_string(pair));
			return;
		}
	json_array_append_new(env, json_string(pair));
}

/* Reads the pairs of ENV or LABEL: "a=b c=d", or the old form "a b c", which sets a to "b c". */
static int pairs(json_t *config, const char *rest, bool env, struct mesh_err *err)
{
	const char *at = rest;
	json_auto_t *before =
		json_copy(json_object_get(config, "Env")); /* one line sees nothing of what it sets itself */
	char *w = word(&at, before);
	if (w && !strchr(w, '=')) {
		at += strspn(at, " \t");
		char *whole = xasprintf("%s=%s", w, at);
		free(w);
		w = whole;
		at = "";
	}
	int rc = w ? 0 : mesh_fail(err, MESH_E_INVALID, "%s must have a name and a value", env ? "ENV" : "LABEL");
	for (; w; w = word(&at, before)) {
		char *eq = strchr(w, '=');
		if (env && eq) {
			set_env(config, w);
		} else if (eq) {
			*eq = 0;
			json_object_set_new(member(config, "Labels", false), w, json_string(eq + 1));
		}
		free(w);
	}
	return rc;
}

static void ports(json_t *config, const char *rest)
{
	for (char *w; (w = word(&rest, json_object_get(config, "Env"))); free(w)) {
		CLEAN_FREE char *port = xasprintf("%s%s", w, strchr(w, '/') ? "" : "/tcp");
		json_object_set_new(member(config, "ExposedPorts", false), port, json_object());
	}
}

static void volumes(json_t *config, const char *rest)
{
	json_t *list = *rest == '[' ? json_loads(rest, 0, NULL) : NULL, *v;
	size_t i;
	json_array_foreach(list, i, v)
		if (json_is_string(v))
			json_object_set_new(member(config, "Volumes", false), json_string_value(v), json_object());
	for (char *w; !list && (w = word(&rest, json_object_get(config, "Env"))); free(w))
		json_object_set_new(member(config, "Volumes", false), w, json_object());
	json_decref(list);
}

void image_config_merge(json_t *config, json_t *given)
{
	static const char *const replaced[] = { "User",       "Cmd",         "Entrypoint", "WorkingDir",
		                                "StopSignal", "Healthcheck", "OnBuild" };
	static const char *const merged[] = { "Labels", "ExposedPorts", "Volumes" };
	json_t *v;
	size_t i;
	if (body_has(given, "Entrypoint")) /* the container's command was that of its own entrypoint */
		json_object_set_new(config, "Cmd", json_null());
	for (i = 0; i < ARRAY_SIZE(replaced); i++)
		if (body_has(given, replaced[i]))
			json_object_set(config, replaced[i], json_object_get(given, replaced[i]));
	for (i = 0; i < ARRAY_SIZE(merged); i++)
		if (body_has(given, merged[i]))
			json_object_update(member(config, merged[i], false), json_object_get(given, merged[i]));
	json_array_foreach(json_object_get(given, "Env"), i, v)
		if (json_is_string(v))
			set_env(config, json_string_value(v));
}

int image_config_change(json_t *config, const char *line, struct mesh_err *err)
{
	char verb[16] = "";
	size_t n = strcspn(line, " \t");
	const char *rest = line + n + strspn(line + n, " \t");
	for (size_t i = 0; i < n && i < sizeof(verb) - 1; i++)
		verb[i] = (char)toupper((unsigned char)line[i]);
	if (!*line)
		return 0;
	if (!*rest)
		return mesh_fail(err, MESH_E_INVALID, "%s requires an argument", verb);
	if (streq(verb, "CMD"))
		json_object_set_new(config, "Cmd", command(rest));
	else if (streq(verb, "ENTRYPOINT"))
		json_object_set_new(config, "Entrypoint", command(rest));
	else if (streq(verb, "USER"))
		json_object_set_new(config, "User", json_string(rest));
	else if (streq(verb, "WORKDIR"))
		json_object_set_new(config, "WorkingDir", json_string(rest));
	else if (streq(verb, "STOPSIGNAL"))
		json_object_set_new(config, "StopSignal", json_string(rest));
	else if (streq(verb, "ONBUILD"))
		json_array_append_new(member(config, "OnBuild", true), json_string(rest));
	else if (streq(verb, "EXPOSE"))
		ports(config, rest);
	else if (streq(verb, "VOLUME"))
		volumes(config, rest);
	else if (streq(verb, "ENV") || streq(verb, "LABEL"))
		return pairs(config, rest, *verb == 'E', err);
	else
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s is not a valid change command: it is CMD, ENTRYPOINT, ENV, EXPOSE, LABEL, "
		                 "ONBUILD, STOPSIGNAL, USER, VOLUME or WORKDIR",
		                 verb);
	return 0;
}
