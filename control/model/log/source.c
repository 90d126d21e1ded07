/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/log/source.h"

#include <jansson.h>
#include <regex.h>

#include "base/os/clock.h"
#include "base/go/template.h"
#include "base/core/mem.h"

#define PATTERN_MAX 500
#define TAG_MAX 1024

static const char *text(const char *s)
{
	return s ? s : "";
}

static const char *option(const struct md_driver *d, const char *key)
{
	return text(d ? smap_get(&d->options, key) : NULL);
}

/* ---- labels and variables ---- */

/* Go's "(?:", \d and \w, and its escapes inside brackets, as POSIX writes them. The caller frees. */
static char *posix_pattern(const char *p)
{
	struct buf b = { 0 };
	bool inside = false, dash = false;
	for (; *p; p++) {
		if (*p == '\\' && (p[1] == 'd' || p[1] == 'w')) {
			buf_printf(&b, inside ? "%s" : "[%s]", *++p == 'd' ? "0-9" : "0-9A-Za-z_");
		} else if (*p == '\\' && inside && p[1] == '-') {
			dash = true; /* it stands for itself only at the end of the brackets */
			p++;
		} else if (*p == '\\' && p[1]) {
			buf_put(&b, p + inside, 2u - inside);
			p++;
		} else if (!inside && starts_with(p, "(?:")) {
			buf_puts(&b, "(");
			p += 2;
		} else {
			if (*p == ']' && dash)
				buf_puts(&b, "-");
			inside = *p == '[' || (inside && *p != ']');
			dash = dash && inside;
			buf_put(&b, p, 1);
		}
	}
	return buf_take_str(&b);
}

/* glibc expands each {N} into copies, so that several of them multiply. */
static bool too_large(const char *pattern)
{
	double copies = 1;
	for (const char *p = pattern; (p = strpbrk(p, "{,+")); p++)
		copies *= *p == '+' ? 2 : atof(p + 1) > 1 ? atof(p + 1) : 1;
	return strlen(pattern) > PATTERN_MAX || copies > 5000;
}

static int choose_matching(const struct md_driver *d, const char *key, const struct str_map *from, struct str_map *out,
                           struct mesh_err *err)
{
	const char *given = option(d, key);
	bool any_case = starts_with(given, "(?i)");
	regex_t re;
	if (!*given)
		return 0;
	CLEAN_FREE char *pattern = posix_pattern(given + (any_case ? 4 : 0));
	if (too_large(given))
		return mesh_fail(err, MESH_E_INVALID, "log option %s: the expression is too large", key);
	if (regcomp(&re, pattern, REG_EXTENDED | REG_NOSUB | (any_case ? REG_ICASE : 0)))
		return mesh_fail(err, MESH_E_INVALID, "log option %s: \"%.100s\" is no regular expression", key, given);
	for (size_t i = 0; i < from->n; i++)
		if (!regexec(&re, from->v[i].key, 0, NULL, 0))
			smap_set(out, from->v[i].key, from->v[i].value);
	regfree(&re);
	return 0;
}

static void choose_named(const char *list, const struct str_map *from, struct str_map *out)
{
	CLEAN_FREE char *names = xstrdup(list);
	char *save = NULL;
	for (char *k = strtok_r(names, ",", &save); k; k = strtok_r(NULL, ",", &save))
		if (smap_get(from, k))
			smap_set(out, k, smap_get(from, k));
}

static int by_key(const void *a, const void *b)
{
	return strcmp(((const struct str_pair *)a)->key, ((const struct str_pair *)b)->key);
}

int md_log_attributes(const struct md_driver *d, const struct md_log_source *s, struct str_map *out,
                      struct mesh_err *err)
{
	static const struct str_map none;
	const struct str_map *labels = s->labels ? s->labels : &none;
	struct str_map env = { 0 };
	for (size_t i = 0; s->env && i < s->env->n; i++) {
		const char *pair = s->env->v[i], *equals = strchr(pair, '=');
		CLEAN_FREE char *name = equals ? xstrndup(pair, (size_t)(equals - pair)) : NULL;
		if (name)
			smap_set(&env, name, equals + 1);
	}
	choose_named(option(d, "labels"), labels, out);
	int rc = choose_matching(d, "labels-regex", labels, out, err);
	choose_named(option(d, "env"), &env, out);
	if (!rc)
		rc = choose_matching(d, "env-regex", &env, out, err);
	smap_clear(&env);
	if (out->n)
		qsort(out->v, out->n, sizeof(*out->v), by_key);
	return rc;
}

/* ---- the tag ---- */

static json_t *object_of(const struct str_map *m)
{
	json_t *o = json_object();
	for (size_t i = 0; m && i < m->n; i++)
		json_object_set_new_nocheck(o, m->v[i].key, json_string_nocheck(text(m->v[i].value)));
	return o;
}

/* The fields and methods of Docker's logger.Info. */
static json_t *fields_of(const struct md_driver *d, const struct md_log_source *s)
{
	char created[CLOCK_TEXT_MAX];
	const char *image_id = text(s->image_id), *colon = strchr(image_id, ':');
	CLEAN_FREE char *id = xasprintf("%.12s", text(s->id)), *name = xasprintf("/%s", text(s->name));
	CLEAN_FREE char *image = xasprintf("%.12s", colon ? colon + 1 : image_id);
	const char *const pairs[][2] = {
		{ "ID", id },
		{ "FullID", s->id },
		{ "Name", s->name },
		{ "ImageID", image },
		{ "ImageFullID", image_id },
		{ "ImageName", s->image },
		{ "DaemonName", "docker" },
		{ "Hostname", s->hostname },
		{ "Command", s->command },
		{ "ContainerID", s->id },
		{ "ContainerName", name },
		{ "ContainerImageID", image_id },
		{ "ContainerImageName", s->image },
		{ "ContainerCreated", clock_format(s->created_ns, created) },
	};
	CLEAN_SMAP struct str_map chosen = { 0 };
	json_t *o = json_object(), *env = json_array();
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++)
		json_object_set_new(o, pairs[i][0], json_string_nocheck(text(pairs[i][1])));
	for (size_t i = 0; s->env && i < s->env->n; i++)
		json_array_append_new(env, json_string_nocheck(s->env->v[i]));
	(void)md_log_attributes(d, s, &chosen, NULL); /* its own callers report the error */
	json_object_set_new(o, "ContainerEnv", env);
	json_object_set_new(o, "ContainerLabels", object_of(s->labels));
	json_object_set_new(o, "ExtraAttributes", object_of(&chosen));
	json_object_set_new(o, "Config", object_of(d ? &d->options : NULL));
	return o;
}

/* As in Go, a key that a map lacks is no error, but a field that the container lacks is one. */
static bool names_a_map(const char *tag)
{
	return strstr(tag, ".ContainerLabels") || strstr(tag, ".ExtraAttributes") || strstr(tag, ".Config");
}

int md_log_tag(const struct md_driver *d, const struct md_log_source *s, char **out, struct mesh_err *err)
{
	CLEAN_FREE char *tag = xstrdup(*option(d, "tag") ? option(d, "tag") : "{{.ID}}");
	CLEAN_BUF struct buf b = { 0 };
	/* Docker's ExtraAttributes is a method with one argument; here it is a field. */
	for (char *call; (call = strstr(tag, ".ExtraAttributes nil"));)
		memset(call + strlen(".ExtraAttributes "), ' ', 3);
	json_t *fields = fields_of(d, s);
	int rc = template_run(tag, fields, !names_a_map(tag), &b, err);
	json_decref(fields);
	*out = rc ? NULL : xstrndup(buf_str(&b), b.len < TAG_MAX ? b.len : TAG_MAX);
	return rc ? mesh_wrap(err, MESH_E_INVALID, "log option tag (it has .ID, .FullID, .Name, .ImageName and others)")
	          : 0;
}

int md_log_source_check(const struct md_driver *d, struct mesh_err *err)
{
	const struct md_log_source s = { .id = "0", .name = "web.1.0", .image = "image:1", .image_id = "sha256:0" };
	CLEAN_SMAP struct str_map chosen = { 0 };
	CLEAN_FREE char *tag = NULL;
	int rc = md_log_attributes(d, &s, &chosen, err);
	return rc ? rc : md_log_tag(d, &s, &tag, err);
}
