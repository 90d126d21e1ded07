/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A rule of Traefik, and a stack with its labels. */
#include <assert.h>

#include "tests/support/compose.h"

#include "cli/traefik/choose.c"
#include "cli/traefik/match.c"
#include "cli/traefik/middlewares.c"
#include "cli/traefik/proxy.c"
#include "cli/traefik/routers.c"
#include "cli/traefik/rule.c"
#include "cli/traefik/setup.c"
#include "cli/traefik/traefik.c"
#include "cli/traefik/words.c"

static const char *fuzz_variable(void *, const char *)
{
	return NULL;
}

static int fuzz_read(void *arg, const char *path, size_t, struct buf *out, struct mesh_err *err)
{
	buf_puts(out, arg);
	return strstr(path, ".yml") ? 0 : mesh_fail(err, MESH_E_INVALID, "no file");
}

static bool fuzz_list(const char *folder, struct str_list *out)
{
	strs_addf(out, "%s/a.yml", folder);
	return true;
}

static void fuzz_rule(const char *text)
{
	struct arena a = { 0 };
	struct traefik_rule rule = { 0 };
	bool valid = !traefik_rule_parse(&a, text, &rule, NULL);
	for (size_t i = 0; valid && i < rule.n; i++) {
		const struct traefik_match *m = traefik_match_of(&a, rule.v[i]);
		assert(m->hosts->n && traefik_paths_overlap(m, m));
		CV_EACH(m->hosts, it)
			assert(m->fault || (*it->v->s && !strpbrk(it->v->s, ", ")));
	}
	arena_fini(&a);
}

/* The mounted files have what follows a line "--- mounted". */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, size);
	char *mark = strstr(text, "--- mounted\n");
	const struct compose_file file = { "a.yml", text, mark ? (size_t)(mark - text) : strlen(text) };
	const struct compose_opts opts = { .env = { fuzz_variable, NULL },
		                           .read = fuzz_read,
		                           .arg = mark ? strchr(mark, '\n') : text + file.len,
		                           .workdir = "/w",
		                           .home = "/h" };
	CLEAN_STRS struct str_list told = { 0 };
	CLEAN_BUF struct buf out = { 0 };
	struct mesh_err err = { 0 };
	struct compose c = { 0 };

	fuzz_rule(text);
	if (!compose_load(&c, &file, 1, &opts, &err) &&
	    !traefik_convert(&(struct traefik_input){ &c.arena, c.root, NULL, &opts, fuzz_list }, &told, &told, &err))
		compose_emit(&c, &out);
	compose_fini(&c);
	return 0;
}
