/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Files of credentials. No value is cut without a warning, and the passwords of version 0.3.0 are found again. */
#include <assert.h>

#include "base/text/credentials.h"
#include "cli/compose/dotenv.c"
#include "cli/compose/interpolate.c"
#include "cli/compose/value.c"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* The text ends with a newline. */
static bool is_whole(const char *text, const char *value)
{
	static const char *const edges[][2] = { { "=", "\n" }, { ":", "\n" }, { "'", "'" }, { "\"", "\"" } };

	for (size_t i = 0; i < ARRAY_SIZE(edges); i++) {
		CLEAN_FREE char *written = xasprintf("%s%s%s", edges[i][0], value, edges[i][1]);
		if (strstr(text, written))
			return true;
	}
	return false;
}

static void check_whole(const uint8_t *p, size_t n, enum credentials_syntax syntax)
{
	CLEAN_CREDENTIALS struct credentials c = { 0 };
	CLEAN_BUF struct buf text = { 0 };

	buf_put(&text, p, n);
	if (credentials_parse(p, n, syntax, &c, NULL) || text_plain_bytes(&text, "", NULL))
		return;

	buf_puts(&text, "\n");
	LIST_EACH(&c.variables, const struct str_pair, v) {
		assert(c.warnings.n || is_whole(buf_str(&text), v->value));
		assert(syntax != CREDENTIALS_LITERAL || !strchr(v->value, '\n'));
	}
}

static const char *no_variable(void *, const char *)
{
	return NULL;
}

/* Version 0.3.0 has used the reader of .env, whose limits are higher. */
static void check_former(const uint8_t *p, size_t n)
{
	CLEAN_CREDENTIALS struct credentials c = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	struct arena arena = { 0 };
	struct cv *map = cv_new(&arena, CV_MAP, NULL);
	int rc = credentials_parse(p, n, CREDENTIALS_ENV_CUT, &c, NULL);

	buf_put(&text, p, n);
	if (!dotenv_parse(&arena, &text, "", &(struct compose_env){ no_variable }, map, NULL, NULL) && map->n < 1000 &&
	    arena.text < (1u << 20)) {
		assert(!rc && c.variables.n == map->n);
		CV_EACH(map, it)
			assert(streq(smap_get(&c.variables, it->key), it->v->s));
	}
	arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	check_whole(p, n, CREDENTIALS_LITERAL);
	check_whole(p, n, CREDENTIALS_ENV);
	check_former(p, n);
	return 0;
}
