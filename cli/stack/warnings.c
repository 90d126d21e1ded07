/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/warnings.h"

#include <ctype.h>

#include "base/core/sha256.h"
#include "base/spec/warning_keys.h"
#include "cli/core/api.h"

/* A warning is not new because its line has moved, or its file has another path. */
static const char *without_place(const char *warning)
{
	const char *end = strstr(warning, ": ");
	if (!end || end == warning)
		return warning;

	bool has_line = isdigit((unsigned char)end[-1]) && memchr(warning, ':', (size_t)(end - warning));
	bool is_file = !memchr(warning, ' ', (size_t)(end - warning));
	return has_line || is_file ? end + strlen(": ") : warning;
}

/* The same text may stand at several places, and each gets a key of its own. The caller frees the key. */
static char *key_of(const struct str_list *warnings, size_t at)
{
	const char *text = without_place(warnings->v[at]);
	size_t earlier = 0;
	for (size_t i = 0; i < at; i++)
		if (streq(without_place(warnings->v[i]), text))
			earlier++;

	CLEAN_FREE char *numbered = xasprintf("%zu %s", earlier, text);
	char digest[72];
	sha256_text(numbered, strlen(numbered), digest);
	return xstrndup(digest + strlen("sha256:"), WARNING_KEY_LEN);
}

void warnings_tell(struct cli *c, struct compose *compose, struct release_request *r)
{
	const struct str_list *all = &compose->warnings;
	CLEAN_FREE char *name = url_dup(r->stack);
	JSON_CLEAN stack = NULL;
	size_t known = 0;

	/* Without an answer, each warning is new. */
	if (all->n && !r->dry_run && api_get(c, &stack, NULL, "/_mesh/stacks/%s", name))
		stack = NULL;

	r->warned = json_array();
	for (size_t i = 0; i < all->n; i++) {
		CLEAN_FREE char *key = i < WARNING_KEYS_MAX ? key_of(all, i) : NULL;
		if (key)
			json_array_append_new(r->warned, json_string(key));

		if (key && list_find(jo(stack, "Warned"), "", key) && !strs_has(&compose->grave, all->v[i]))
			known++;
		else
			fprintf(stderr, "warning: %s\n", all->v[i]);
	}

	if (known)
		fprintf(stderr, "note: %zu %s as in the last deploy. To see all warnings, add --dry-run\n", known,
		        known == 1 ? "warning is" : "warnings are");
	strs_clear(&compose->warnings);
	fflush(stderr);
}
