/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/api/source.h"

#include "base/spec/stack_text.h"
#include "base/text/base64.h"
#include "base/text/text.h"
#include "control/api/common/body.h"
#include "control/model/objects/secret.h"

/* Returns the file's text without the contents of secrets, or nullptr if it has none. */
static json_t *hide(const void *bytes, size_t n)
{
	CLEAN_BUF struct buf text = { 0 };
	buf_put(&text, bytes, n);
	if (text_plain(&text, "", nullptr))
		return nullptr;

	(void)stack_text_plain_indent(&text); /* The deploy has warned of it. */
	CLEAN_FREE char *hidden = stack_text_hide(buf_str(&text));
	return hidden ? json_string(hidden) : nullptr;
}

static bool is_config(const struct store *s, const void *bytes, size_t n)
{
	STORE_EACH(s, STORE_CONFIG, struct md_config, c)
		if (c->spec.data.n == n && !memcmp(c->spec.data.p, bytes, n))
			return true;
	return false;
}

/* The file of a config may look like an included one. An edit deploys it again, so it must stay as it is. */
static json_t *hide_included(const struct store *s, const void *bytes, size_t n)
{
	return n && !is_config(s, bytes, n) ? hide(bytes, n) : nullptr;
}

static void hide_in_files(json_t *files)
{
	for (size_t i = 0; i < json_array_size(files); i++) {
		json_t *file = json_array_get(files, i);
		const char *text = body_text(file, "Text");
		json_t *hidden = hide(text, strlen(text));
		if (hidden)
			json_object_set_new(file, "Text", hidden);
	}
}

static void hide_in_texts(const struct store *s, json_t *texts)
{
	const char *path;
	json_t *text;

	json_object_foreach(texts, path, text) {
		json_t *hidden = hide_included(s, json_string_value(text), json_string_length(text));
		if (hidden)
			json_object_set_new(texts, path, hidden);
	}
}

/* An included file in UTF-16 is kept in base64. */
static void hide_in_binaries(const struct store *s, json_t *binaries)
{
	const char *path;
	json_t *coded;

	json_object_foreach(binaries, path, coded) {
		CLEAN_BUF struct buf bytes = { 0 };
		base64_decode_lenient(json_string_value(coded) ?: "", &bytes);
		json_auto_t *hidden = hide_included(s, bytes.data, bytes.len);
		if (!hidden)
			continue;

		CLEAN_FREE char *text = base64_dup(json_string_value(hidden), json_string_length(hidden), false);
		json_object_set_new(binaries, path, json_string(text));
	}
}

char *source_shown(const struct store *s, const char *source)
{
	json_auto_t *record = json_loads(source, JSON_ALLOW_NUL, nullptr);

	hide_in_files(json_object_get(record, "Files"));
	hide_in_texts(s, json_object_get(record, "Read"));
	hide_in_binaries(s, json_object_get(record, "Binary"));
	return json_dumps(record, JSON_COMPACT) ?: xstrdup("{}");
}
