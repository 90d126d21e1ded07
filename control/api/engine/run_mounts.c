/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/run_mounts.h"

#include <ctype.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/oci/spec.h"
#include "control/api/common/body.h"

#define MOUNTS_MAX 1024 /* each is compared with all others */

static json_t *new_mount(const char *type, const char *source, const char *target)
{
	json_t *m = json_object();
	(void)json_object_set_new(m, "Type", json_string(type));
	(void)json_object_set_new(m, "Target", json_string(target));
	if (source && *source)
		(void)json_object_set_new(m, "Source", json_string(source));
	return m;
}

static int mode_word(json_t *m, const char *word, struct mesh_err *err)
{
	static const char *const propagation[] = { "private", "rprivate", "shared", "rshared", "slave", "rslave" };
	if (streq(word, "ro")) {
		(void)json_object_set_new(m, "ReadOnly", json_true());
		return 0;
	}
	if (streq(word, "rw") || streq(word, "z") || streq(word, "Z") || streq(word, "consistent") ||
	    streq(word, "cached") || streq(word, "delegated"))
		return 0;
	if (streq(word, "nocopy")) {
		(void)json_object_set_new(m, "VolumeOptions", json_pack("{s:b}", "NoCopy", 1));
		return 0;
	}
	for (size_t i = 0; i < ARRAY_SIZE(propagation); i++)
		if (streq(word, propagation[i])) {
			(void)json_object_set_new(m, "BindOptions",
			                          json_pack("{s:s,s:b}", "Propagation", word, "CreateMountpoint", 1));
			return 0;
		}
	return mesh_fail(err, MESH_E_INVALID, "invalid mode: %.60s", word);
}

/* "source:target[:modes]". A source that is a path is a bind mount, created if it is missing; any other is a volume. */
static int put_bind(json_t *mounts, const char *bind, struct mesh_err *err)
{
	CLEAN_FREE char *s = xstrdup(bind);
	char *target = strchr(s, ':'), *modes = NULL, *save = NULL;
	int rc = 0;
	if (target) {
		*target++ = '\0';
		modes = strchr(target, ':');
	}
	if (modes)
		*modes++ = '\0';
	if (!target)
		return mesh_fail(err, MESH_E_INVALID, "invalid volume specification: '%.200s'", bind);
	bool path = s[0] == '/';
	json_t *m = new_mount(path ? "bind" : "volume", s, target);
	if (path)
		(void)json_object_set_new(m, "BindOptions", json_pack("{s:b}", "CreateMountpoint", 1));
	for (char *w = modes ? strtok_r(modes, ",", &save) : NULL; w && !rc; w = strtok_r(NULL, ",", &save))
		rc = mode_word(m, w, err);
	(void)json_array_append_new(mounts, m);
	return rc;
}

/* Parses "64m"; -1 when it is no size. */
static json_int_t size_of(const char *s)
{
	static const char units[] = "bkmg";
	char *end;
	long long n = strtoll(s, &end, 10);
	const char *unit = *end ? strchr(units, tolower((unsigned char)*end)) : units;
	if (end == s || n < 0 || n > 1LL << 40 || !unit || (*end && end[1]))
		return -1;
	return (json_int_t)n << 10 * (unit - units);
}

/* Reads one option of --tmpfs DIR:size=64m,mode=1770,ro. */
static int tmpfs_word(json_t *m, json_t *options, const char *word, struct mesh_err *err)
{
	unsigned mode;
	if (starts_with(word, "size=") && size_of(word + 5) > 0)
		(void)json_object_set_new(options, "SizeBytes", json_integer(size_of(word + 5)));
	else if (sscanf(word, "mode=%o", &mode) == 1 && mode < 010000)
		(void)json_object_set_new(options, "Mode", json_integer(mode));
	else if (streq(word, "ro"))
		(void)json_object_set_new(m, "ReadOnly", json_true());
	else if (!streq(word, "rw") && !oci_tmpfs_option(word))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "tmpfs %.100s: option \"%.60s\" is not supported",
		                 body_text(m, "Target"), word);
	return 0;
}

static int put_tmpfs(json_t *mounts, const char *target, const char *words, struct mesh_err *err)
{
	json_t *m = new_mount("tmpfs", NULL, target), *options = json_object();
	CLEAN_FREE char *copy_ = xstrdup(words);
	char *save = NULL;
	int rc = 0;
	for (char *w = strtok_r(copy_, ",", &save); w && !rc; w = strtok_r(NULL, ",", &save))
		rc = tmpfs_word(m, options, w, err);
	if (json_object_size(options))
		(void)json_object_set(m, "TmpfsOptions", options);
	json_decref(options);
	(void)json_array_append_new(mounts, m);
	return rc;
}

/* What is wrong with a mount, in the engine's words; NULL: nothing. */
static const char *fault_of(const json_t *m)
{
	static const struct {
		const char *type, *key, *fault;
	} options[] = { { "bind", "BindOptions", "field BindOptions must not be specified" },
		        { "volume", "VolumeOptions", "field VolumeOptions must not be specified" },
		        { "tmpfs", "TmpfsOptions", "field TmpfsOptions must not be specified" } };
	const char *type = *body_text(m, "Type") ? body_text(m, "Type") : "volume";
	if (!*body_text(m, "Target"))
		return "field Target must not be empty";
	if (path_same(body_text(m, "Target"), "/") && *body_text(m, "Target") == '/')
		return "invalid specification: destination can't be '/'";
	if (sch_enum_parse(&md_mount_type_names, type) < 0)
		return "mount type unknown";
	if (streq(type, "bind") && !*body_text(m, "Source"))
		return "field Source must not be empty";
	if (streq(type, "tmpfs") && *body_text(m, "Source"))
		return "field Source must not be specified";
	for (size_t i = 0; i < ARRAY_SIZE(options); i++)
		if (json_is_object(json_object_get(m, options[i].key)) && !streq(type, options[i].type))
			return options[i].fault;
	return NULL;
}

/* Does one of the first n mounts have this target? */
static bool has_target(const json_t *mounts, size_t n, const char *target)
{
	for (size_t i = 0; i < n; i++)
		if (path_same(body_text(json_array_get(mounts, i), "Target"), target))
			return true;
	return false;
}

static int check(const json_t *mounts, size_t i, struct mesh_err *err)
{
	const json_t *m = json_array_get(mounts, i);
	const char *type = body_text(m, "Type"), *target = body_text(m, "Target"), *fault = fault_of(m);
	if (fault)
		return mesh_fail(err, MESH_E_INVALID, "invalid mount config for type \"%.20s\": %s", type, fault);
	if (*target != '/')
		return mesh_fail(
			err, MESH_E_INVALID,
			"invalid mount config for type \"%.20s\": invalid mount path: '%.200s' mount path must be "
			"absolute",
			type, target);
	if (has_target(mounts, i, target))
		return mesh_fail(err, MESH_E_INVALID, "Duplicate mount point: %.200s", target);
	return 0;
}

/* Mounts that give way to others at their path: that of --shm-size, and anonymous volumes, whose path may be relative. */
static int put_defaults(json_t *mounts, const json_t *cfg, int64_t shm, struct mesh_err *err)
{
	const char *key;
	json_t *v;
	if (shm > 0 && !has_target(mounts, json_array_size(mounts), "/dev/shm"))
		(void)json_array_append_new(mounts,
		                            json_pack("{s:s,s:s,s:{s:I,s:i}}", "Type", "tmpfs", "Target", "/dev/shm",
		                                      "TmpfsOptions", "SizeBytes", (json_int_t)shm, "Mode", 01777));
	json_object_foreach(json_object_get(cfg, "Volumes"), key, v) {
		if (path_same(key, "/"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "invalid mount config for type \"volume\": invalid specification: destination "
			                 "can't be '/'");
		if (!has_target(mounts, json_array_size(mounts), key))
			(void)json_array_append_new(mounts, new_mount("volume", NULL, key));
	}
	return 0;
}

int run_mounts_put(json_t *spec, const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	json_t *mounts = json_array(), *v;
	const char *key;
	size_t i;
	int rc = 0;
	(void)json_object_set_new(spec, "Mounts", mounts);
	json_array_foreach(json_object_get(host, "Binds"), i, v) {
		if (!rc)
			rc = json_is_string(v) ? put_bind(mounts, json_string_value(v), err)
			                       : mesh_fail(err, MESH_E_INVALID, "HostConfig.Binds: not a string");
	}
	json_array_foreach(json_object_get(host, "Mounts"), i, v)
		(void)json_array_append(mounts, v);
	json_object_foreach(json_object_get(host, "Tmpfs"), key, v) {
		if (!rc)
			rc = put_tmpfs(mounts, key, json_is_string(v) ? json_string_value(v) : "", err);
	}
	if (!rc && json_array_size(mounts) + json_object_size(json_object_get(cfg, "Volumes")) > MOUNTS_MAX)
		rc = mesh_fail(err, MESH_E_INVALID, "a container can have at most %d mounts", MOUNTS_MAX);
	for (i = 0; i < json_array_size(mounts) && !rc; i++)
		rc = check(mounts, i, err);
	return rc ? rc : put_defaults(mounts, cfg, body_number(host, "ShmSize"), err);
}
