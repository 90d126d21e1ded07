/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/words.h"

#include <ctype.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/core/units.h"

char *words_lower(struct arena *a, const char *s)
{
	char *out = arena_str(a, s, strlen(s));
	for (char *c = out; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	return out;
}

struct cv *words_split(struct arena *a, const char *s)
{
	struct cv *list = cv_new(a, CV_LIST, NULL);
	for (; *(s += strspn(s, ", \t\n")); s += strcspn(s, ",")) {
		size_t n = strcspn(s, ",");
		while (strchr(" \t\n", s[n - 1]))
			n--;
		cv_add(a, list, cv_str(a, arena_str(a, s, n), NULL));
	}
	return list;
}

const char *words_join(struct arena *a, const struct cv *list, const char *between)
{
	CLEAN_BUF struct buf b = { 0 };
	CV_EACH(list, it)
		buf_printf(&b, "%s%s", it == list->items ? "" : between, cv_text(it->v));
	return arena_str(a, buf_str(&b), b.len);
}

bool words_have(const char *list, const char *word)
{
	for (size_t n; *list; list += n + (list[n] == ' ')) {
		n = strcspn(list, " ");
		if (list[n - 1] == '*' ? !strncmp(word, list, n - 1) : !strncmp(word, list, n) && !word[n])
			return true;
	}
	return false;
}

const char *words_other_key(const struct cv *map, const char *list)
{
	CV_EACH(map, it)
		if (!words_have(list, it->key))
			return it->key;
	return NULL;
}

bool words_section(const struct cv *map, const char *key)
{
	CV_EACH(map, it)
		if (starts_with(it->key, key) && (it->key[strlen(key)] == '.' || !it->key[strlen(key)]))
			return true;
	return false;
}

bool words_true(const struct cv *map, const char *key)
{
	return parse_bool(cv_at(map, key)) == 1;
}

bool words_false(const char *text)
{
	return *text && !parse_bool(text);
}

void words_set(struct arena *a, struct cv *map, const char *key, const char *value)
{
	cv_set(a, map, key, cv_str(a, value, NULL));
}

struct cv *words_child(struct arena *a, struct cv *map, const char *key)
{
	if (!cv_is(cv_get(map, key), CV_MAP))
		cv_set(a, map, key, cv_new(a, CV_MAP, NULL));
	return cv_get(map, key);
}
