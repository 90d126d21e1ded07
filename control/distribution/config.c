/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/distribution/config.h"

#include <jansson.h>
#include <stdio.h>

#include "base/text/base64.h"
#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/text/url.h"
#include "control/distribution/ref.h"

#define MAX_JSON (4u << 20)
#define MAX_STRINGS 4096

/* clang-format off */
static const struct go_field run_fields[] = {
	{ "User", GO_STRING }, { "Entrypoint", GO_WORDS }, { "Cmd", GO_WORDS }, { "Env", GO_STRINGS },
	{ "WorkingDir", GO_STRING }, { "StopSignal", GO_STRING }, { "OnBuild" },
	{ "ExposedPorts", GO_MAP }, { "Volumes", GO_MAP }, { "Labels", GO_MAP },
	{ "Healthcheck", GO_STRUCT, GO_FIELDS({ "Test", GO_STRINGS }, { "Interval", GO_INT }, { "Timeout", GO_INT },
	                                      { "StartPeriod", GO_INT }, { "StartInterval", GO_INT }, { "Retries", GO_INT }) },
	{ NULL },
};
static const struct go_field step_fields[] = { { "created" }, { "created_by" }, { "comment" }, { "empty_layer" }, { NULL } };
static const struct go_field *const config_type = GO_OF(GO_STRUCT, GO_FIELDS(
	{ "architecture" }, { "os" }, { "variant" }, { "author" }, { "comment" }, { "created" }, { "parent" },
	{ "container" }, { "container_config" }, { "config", GO_STRUCT, run_fields },
	{ "rootfs", GO_STRUCT, GO_FIELDS({ "diff_ids", GO_STRINGS }) },
	{ "history", GO_LIST, GO_OF(GO_STRUCT, step_fields) }));
const struct go_field image_auth_fields[] = {
	{ "username" }, { "password" }, { "identitytoken" }, { "registrytoken" }, { "serveraddress" }, { NULL },
};
/* clang-format on */

static void take_string(json_t *o, const char *key, char **dst)
{
	const char *s = json_string_value(json_object_get(o, key));
	if (s)
		str_set(dst, s);
}

static int take_strings(json_t *o, const char *key, struct str_list *dst)
{
	json_t *list = json_object_get(o, key), *item;
	size_t i;
	if (json_array_size(list) > MAX_STRINGS)
		return MESH_E_INVALID;
	json_array_foreach(list, i, item) {
		if (!json_is_string(item))
			return MESH_E_INVALID;
		strs_add(dst, json_string_value(item));
	}
	return 0;
}

/* {"8000/tcp": {}} as a list of keys. */
static int take_keys(json_t *o, const char *key, struct str_list *dst)
{
	json_t *map = json_object_get(o, key), *value;
	const char *k;
	if (json_object_size(map) > MAX_STRINGS)
		return MESH_E_INVALID;
	json_object_foreach(map, k, value)
		strs_add(dst, k);
	return 0;
}

static int take_health(json_t *config, struct md_health **dst)
{
	json_t *h = json_object_get(config, "Healthcheck");
	if (!json_is_object(h))
		return 0;
	*dst = XNEW(struct md_health);
	(*dst)->interval = json_integer_value(json_object_get(h, "Interval"));
	(*dst)->timeout = json_integer_value(json_object_get(h, "Timeout"));
	(*dst)->start_period = json_integer_value(json_object_get(h, "StartPeriod"));
	(*dst)->start_interval = json_integer_value(json_object_get(h, "StartInterval"));
	(*dst)->retries = json_integer_value(json_object_get(h, "Retries"));
	return take_strings(h, "Test", &(*dst)->test);
}

json_t *image_json_parse(const char *json, size_t n, const struct go_field *type, const char *what,
                         struct mesh_err *err)
{
	json_t *root;
	if (n > MAX_JSON) {
		mesh_fail(err, MESH_E_INVALID, "%s: %zu bytes is too much", what, n);
		return NULL;
	}
	if (!gojson_read(json, n, type, &root, err))
		return root;
	(void)mesh_wrap(err, MESH_E_INVALID, "%s", what);
	json_decref(root);
	return NULL;
}

json_t *image_config_tree(const char *path)
{
	CLEAN_BUF struct buf b = { 0 };
	return fs_read(path, MAX_JSON, &b, NULL) ? NULL : gojson_tree((char *)b.data, b.len, config_type);
}

/* Takes all that can be read, also after an error. */
static int take_config(json_t *root, struct image_config *out)
{
	json_t *c = json_object_get(root, "config"), *labels, *v;
	const char *k;
	bool bad = !json_is_object(root);
	bad |= take_strings(c, "Entrypoint", &out->entrypoint) != 0;
	bad |= take_strings(c, "Cmd", &out->cmd) != 0;
	bad |= take_strings(c, "Env", &out->env) != 0;
	bad |= take_keys(c, "ExposedPorts", &out->exposed) != 0;
	bad |= take_keys(c, "Volumes", &out->volumes) != 0;
	bad |= take_health(c, &out->health) != 0;
	bad |= take_strings(json_object_get(root, "rootfs"), "diff_ids", &out->layers) != 0;
	if (take_strings(c, "OnBuild", &out->on_build)) /* it is only shown: the image runs without it */
		strs_clear(&out->on_build);
	take_string(root, "author", &out->author);
	take_string(root, "comment", &out->comment);
	take_string(c, "User", &out->user);
	take_string(c, "WorkingDir", &out->dir);
	take_string(c, "StopSignal", &out->stop_signal);
	take_string(root, "architecture", &out->architecture);
	take_string(root, "os", &out->os);
	take_string(root, "parent", &out->parent);
	const char *created = json_string_value(json_object_get(root, "created"));
	if (created && clock_parse(created, &out->created))
		out->created = 0;
	labels = json_object_get(c, "Labels");
	if (json_object_size(labels) > MAX_STRINGS)
		return MESH_E_INVALID;
	json_object_foreach(labels, k, v)
		if (json_is_string(v))
			smap_set(&out->labels, k, json_string_value(v));
	return bad ? MESH_E_INVALID : 0;
}

int image_config_parse(const char *json, size_t n, struct image_config *out, struct mesh_err *err)
{
	JSON_CLEAN root = image_json_parse(json, n, config_type, "image config", err);
	if (!root)
		return MESH_E_INVALID;
	return take_config(root, out) ? mesh_fail(err, MESH_E_INVALID, "image config: not an image configuration") : 0;
}

int image_config_load(const char *path, struct image_config *out, struct mesh_err *err)
{
	JSON_CLEAN root = image_config_tree(path);
	if (!json_is_object(root))
		return mesh_fail(err, MESH_E_INVALID, "'%s' is missing, or no image configuration", path);
	(void)take_config(root, out); /* an earlier release has accepted the image */
	const json_t *user = json_object_get(json_object_get(root, "config"), "User");
	if (user && !json_is_null(user) && !json_is_string(user))
		out->user = json_dumps(user, JSON_COMPACT | JSON_ENCODE_ANY);
	return 0;
}

void image_config_clear(struct image_config *c)
{
	strs_clear(&c->entrypoint);
	strs_clear(&c->cmd);
	strs_clear(&c->env);
	strs_clear(&c->layers);
	strs_clear(&c->exposed);
	strs_clear(&c->volumes);
	smap_clear(&c->labels);
	sch_free(&md_health_schema, c->health);
	free(c->user);
	free(c->dir);
	free(c->stop_signal);
	free(c->architecture);
	free(c->os);
	free(c->parent);
	free(c->author);
	free(c->comment);
	strs_clear(&c->on_build);
	*c = (struct image_config){ 0 };
}

/*
 * An authfile's entry for one registry; NULL: no credentials. An identity token needs no user name: "<token>" stands
 * for it.
 */
static json_t *auth_entry(const json_t *given)
{
	const char *user = json_string_value(json_object_get(given, "username"));
	const char *password = json_string_value(json_object_get(given, "password"));
	const char *token = json_string_value(json_object_get(given, "identitytoken"));
	struct buf b = { 0 };
	bool by_token = token && *token;
	if (!by_token && (streq(user, "") || streq(password, "")))
		return NULL;
	char *pair = xasprintf("%s:%s", user && *user ? user : "<token>", password ? password : "");
	base64_encode(&b, pair, strlen(pair));
	free_secret(pair);
	json_t *entry = json_pack("{s:s}", "auth", buf_str(&b));
	if (by_token)
		(void)json_object_set_new(entry, "identitytoken", json_string(token));
	buf_fini_secret(&b);
	return entry;
}

/* The value's JSON in base64; NULL for no value. */
static char *auth_encode(const json_t *value)
{
	struct buf out = { 0 };
	char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;
	if (!text)
		return NULL;
	base64_encode(&out, text, strlen(text));
	free_secret(text);
	return buf_take_str(&out);
}

char *image_auth_of(const char *config, const char *ref)
{
	char full[512], host[256];
	struct buf b = { 0 };
	if (!config || image_ref_normalize(ref, full, NULL))
		return NULL;
	snprintf(host, sizeof(host), "%.*s", (int)strcspn(full, "/"), full);
	base64_decode_lenient(config, &b);
	json_t *all = json_loadb((char *)b.data, b.len, 0, NULL), *v;
	json_t *one = json_object_get(all, streq(host, "docker.io") ? "https://index.docker.io/v1/" : host);
	const char *address;
	json_object_foreach(all, address, v) { /* clients also write "https://HOST/" */
		CLEAN_FREE char *theirs = image_auth_host(address);
		one = !one && *address && streq(theirs, host) ? v : one;
	}
	char *auth = auth_encode(one);
	buf_fini_secret(&b);
	json_decref(all);
	return auth;
}

char *image_auth_as_config(const char *auth)
{
	struct buf b = { 0 };
	base64_decode_lenient(auth ? auth : "", &b);
	json_auto_t *one = json_loadb(buf_str(&b), b.len, 0, NULL);
	const char *address = json_string_value(json_object_get(one, "serveraddress"));
	json_auto_t *all = address && *address ? json_pack("{s:O}", address, one) : NULL;
	char *config = auth_encode(all);
	buf_fini_secret(&b);
	return config;
}

char *image_auth_host(const char *address)
{
	static const char *const hub[] = { "", "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com" };
	char *host = url_part_dup(url_parse(address ?: "", URL_ADDRESS).authority);
	for (size_t i = 0; i < ARRAY_SIZE(hub); i++)
		if (!strcasecmp(host, hub[i]))
			str_set(&host, "docker.io");
	return host;
}

static char *without_default_port(char *host)
{
	char *colon = strrchr(host, ':');
	if (streq(colon, ":443"))
		*colon = '\0';
	return host;
}

/* A service keeps its credentials when an update names an image of another registry. */
static bool is_for(const json_t *given, const char *registry)
{
	const char *address = json_string_value(json_object_get(given, "serveraddress"));
	CLEAN_FREE char *theirs = without_default_port(image_auth_host(address));
	CLEAN_FREE char *ours = without_default_port(image_auth_host(registry));
	return !address || !*address || !strcasecmp(theirs, ours);
}

int image_auth_file(const char *host, const char *header, char **out, struct mesh_err *err)
{
	struct buf b = { 0 };
	base64_decode_lenient(header ? header : "", &b);
	json_t *given = gojson_tree((char *)b.data, b.len, GO_OF(GO_STRUCT, image_auth_fields)), *root = json_object();
	const char *registry = json_string_value(json_object_get(given, "registrytoken"));
	buf_fini_secret(&b);
	int rc =
		!registry || !*registry
			? 0
			: mesh_fail(err, MESH_E_UNSUPPORTED,
	                            "registrytoken in X-Registry-Auth is not supported: send username and password, or "
	                            "an identitytoken");
	json_t *entry = rc || !is_for(given, host) ? NULL : auth_entry(given);
	if (entry)
		(void)json_object_set_new(root, "auths", json_pack("{s:o}", host, entry));
	*out = json_dumps(root, JSON_COMPACT);
	json_decref(root);
	json_decref(given);
	return rc;
}
