/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/source.h"

#include <errno.h>
#include <string.h>

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "base/text/text.h"
#include "cli/compose/dotenv.h"
#include "cli/core/api.h"

#define READ_MAX                                                                                                       \
	(1u << 20) /* of all files that are kept beside the stack files, so that large configs fit into a release */

static json_t *member(json_t *o, const char *key)
{
	if (!json_object_get(o, key))
		json_object_set_new(o, key, json_object());
	return json_object_get(o, key);
}

/* NULL: the bytes are no text that JSON can carry. */
static json_t *text_of(const char *bytes, size_t n)
{
	return memchr(bytes, 0, n) ? NULL : json_stringn(bytes, n);
}

static const char *record_variable(void *arg, const char *name)
{
	struct source_recorder *r = arg;
	const char *value = r->from.env.get(r->from.env.arg, name);

	if (value)
		json_object_set_new(jo(r->record, "Variables"), name, json_string(value));
	return value;
}

static int record_read(void *arg, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	struct source_recorder *r = arg;
	int rc = r->from.read(r->from.arg, path, max, out, err);

	if (rc == -EFBIG) /* in a replay */
		json_object_set_new(member(r->record, "LeftOut"), path, json_true());
	if (rc < 0)
		return rc;
	if (json_object_get(jo(r->record, "Read"), path) || json_object_get(jo(r->record, "Binary"), path))
		return 0;
	if (r->bytes + out->len > READ_MAX) {
		json_object_set_new(member(r->record, "LeftOut"), path, json_true());
		return 0;
	}
	r->bytes += out->len;
	json_t *text = text_of(buf_str(out), out->len);
	CLEAN_FREE char *coded = text ? NULL : base64_dup(out->data, out->len, false);
	json_object_set_new(member(r->record, text ? "Read" : "Binary"), path, text ? text : json_string(coded));
	return 0;
}

static bool record_missing(void *arg, const char *path)
{
	struct source_recorder *r = arg;

	if (!r->from.missing || !r->from.missing(r->from.arg, path))
		return false;
	json_object_set_new(member(jo(r->record, "Options"), "Missing"), path, json_true());
	return true;
}

static char *shipped_key(const char *path, bool writable)
{
	return xasprintf("%s:%s", path, writable ? "rw" : "ro");
}

static int record_shipped(void *arg, const char *stack, const char *path, bool writable, json_t **out,
                          struct mesh_err *err)
{
	struct source_recorder *r = arg;
	CLEAN_FREE char *key = shipped_key(path, writable);
	int rc = r->from.ship(r->from.arg, stack, path, writable, out, err);

	if (!rc && *out)
		json_object_set(jo(r->record, "Options.Shipped"), key, *out);
	return rc;
}

static void record_taken(void *arg, const char *path, const char *name, const char *value)
{
	struct source_recorder *r = arg;
	json_t *file = member(member(r->record, "Taken"), path);

	if (name)
		json_object_set_new(file, name, json_string(value));
}

/* A file in UTF-16 is kept as UTF-8. */
static json_t *file_text(const struct compose_file *f)
{
	json_t *text = text_of(f->text, f->len);
	struct buf plain = { 0 };

	if (text)
		return text;
	buf_put(&plain, f->text, f->len);
	text = json_string(text_plain(&plain, f->name, NULL) < 0 ? "" : buf_str(&plain));
	buf_fini(&plain);
	return text;
}

struct compose_opts source_record(struct source_recorder *r, const struct compose_file *files, size_t n)
{
	struct compose_opts o = r->from;

	r->record = json_pack("{s:[],s:{},s:{},s:{s:[]}}", "Files", "Read", "Variables", "Options", "Profiles");
	json_object_set_new(r->record, "Folder", json_string(o.workdir ? o.workdir : ""));
	json_object_set_new(r->record, "Home", json_string(o.home ? o.home : ""));
	for (size_t i = 0; i < n; i++)
		json_array_append_new(jo(r->record, "Files"),
		                      json_pack("{s:s,s:o}", "Name",
		                                utf8_ok(files[i].name) ? files[i].name : "stack.yml", "Text",
		                                file_text(&files[i])));
	for (size_t i = 0; o.profiles && i < o.profiles->n; i++)
		json_array_append_new(jo(r->record, "Options.Profiles"), json_string(o.profiles->v[i]));
	if (o.as_compose)
		jset(r->record, "Options.AsCompose", json_true());
	if (o.no_folder)
		jset(r->record, "Options.NoFolder", json_true());
	if (o.ship) {
		jset(r->record, "Options.Shipped", json_object());
		o.ship = record_shipped;
	}
	o.env = (struct compose_env){ record_variable, r };
	o.read = record_read;
	o.missing = record_missing;
	o.took = record_taken;
	o.arg = r;
	o.secret = &r->from;
	return o;
}

void source_hide(json_t *record, const struct compose *c, const struct compose_file *files)
{
	json_t *file;
	size_t i;

	json_array_foreach(jo(record, "Files"), i, file)
		if (smap_get(&c->hidden, files[i].name))
			json_object_set_new(file, "Text", json_string(smap_get(&c->hidden, files[i].name)));

	LIST_EACH(&c->hidden, const struct str_pair, it)
		if (json_object_get(jo(record, "Read"), it->key))
			json_object_set_new(jo(record, "Read"), it->key, json_string(it->value));
}

static const char *replay_variable(void *arg, const char *name)
{
	return json_string_value(json_object_get(jo(arg, "Variables"), name));
}

static int replay_read(void *arg, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	const char *text = json_string_value(json_object_get(jo(arg, "Read"), path)), *name;
	const char *coded = json_string_value(json_object_get(jo(arg, "Binary"), path));
	json_t *taken = json_object_get(jo(arg, "Taken"), path), *value;

	if (text) {
		buf_puts(out, text);
	} else if (coded) {
		base64_decode_lenient(coded, out);
	} else if (json_object_get(jo(arg, "LeftOut"), path)) {
		return mesh_fail(err, -EFBIG, "%.300s was not kept with the stack", path);
	} else if (taken) {
		json_object_foreach(taken, name, value)
			dotenv_format(out, name, json_string_value(value) ?: "");
	} else {
		return mesh_fail(
			err, -ENOENT,
			"the dashboard reads no files but those kept with the stack: write the values into the "
			"stack (content, environment), or deploy it with meshctl: %.200s",
			path);
	}
	return out->len > max ? mesh_fail(err, MESH_E_INVALID, "%.300s: larger than %zu KiB", path, max / 1024) : 0;
}

static bool replay_missing(void *arg, const char *path)
{
	return json_object_get(jo(arg, "Options.Missing"), path);
}

static int replay_shipped(void *arg, const char *, const char *path, bool writable, json_t **out, struct mesh_err *)
{
	CLEAN_FREE char *key = shipped_key(path, writable);

	*out = json_incref(json_object_get(jo(arg, "Options.Shipped"), key));
	return 0;
}

struct compose_opts source_replay(const json_t *record)
{
	return (struct compose_opts){
		.env = { replay_variable, (void *)record },
		.read = replay_read,
		.missing = replay_missing,
		.ship = jo(record, "Options.Shipped") ? replay_shipped : NULL,
		.arg = (void *)record,
		.workdir = js(record, "Folder"),
		.home = *js(record, "Home") ? js(record, "Home") : NULL,
		.no_folder = !*js(record, "Folder") || jb(record, "Options.NoFolder"),
		.keep_secrets = true,
		.as_compose = jb(record, "Options.AsCompose"),
	};
}

bool source_is_limited(const json_t *record, const json_t *release)
{
	return jb(record, "Limited") || jb(release, "Limited");
}
