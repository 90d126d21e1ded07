/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "stack deploy --build" builds: the section build of a service. */
#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/text/url.h"
#include "cli/core/api.h"
#include "cli/compose/schema.h"
#include "cli/core/units.h"

int norm_build(struct check *ck, struct cv **v, const struct cv_path *, struct mesh_err *)
{
	if ((*v)->kind == CV_STR && !cv_unresolved(ck, *v)) {
		struct cv *m = cv_new(ck->a, CV_MAP, *v);
		cv_set(ck->a, m, "context", *v);
		*v = m;
	}
	return 0;
}

const char *build_image(struct plan *p, const char *service, const struct cv *s)
{
	const char *own = cv_at(s, "image");

	if (*own || !cv_is(cv_get(s, "build"), CV_MAP))
		return own;
	char *name = arena_printf(&p->c->arena, "%s-%s", p->stack, service);
	for (char *c = name; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	return name;
}

bool is_address(const char *path)
{
	return url_rest(path) || !strncmp(path, "git@", 4) || !strncmp(path, "github.com/", 11);
}

/* Members of build that are passed on under the same name. */
static void copy_members(json_t *out, const struct cv *b)
{
	static const char *const texts[] = { "dockerfile", "dockerfile_inline", "network", "target" },
				 *const lists[] = { "cache_from", "extra_hosts", "tags" },
				 *const flags[] = { "no_cache", "pull" };
	int64_t size;

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (*cv_at(b, texts[i]))
			json_object_set_new(out, texts[i], json_string(cv_at(b, texts[i])));
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		if (cv_is(cv_get(b, lists[i]), CV_LIST))
			json_object_set_new(out, lists[i], json_list(cv_get(b, lists[i])));
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		if (cv_true(cv_get(b, flags[i])))
			json_object_set_new(out, flags[i], json_true());
	if (cv_get(b, "labels"))
		json_object_set_new(out, "labels", json_dict(cv_get(b, "labels")));
	if (cv_get(b, "shm_size") && parse_bytes(cv_at(b, "shm_size"), &size, NULL) == 0)
		json_object_set_new(out, "shm_size", json_integer(size));
}

json_t *build_plan(struct plan *p, const char *service, const struct cv *s)
{
	const struct cv *b = cv_get(s, "build");
	const char *context = *cv_at(b, "context") ? cv_at(b, "context") : ".";
	const struct compose_opts *o = p->c->opts;
	json_t *args = json_object();

	if (!strncmp(context, "~/", 2))
		context = arena_printf(&p->c->arena, "%s%s", o->home ? o->home : "/root", context + 1);
	else if (*context != '/' && !is_address(context))
		context = arena_printf(&p->c->arena, "%s/%s", o->workdir ? o->workdir : "", context);
	CV_EACH(cv_get(b, "args"), it)
		if (it->v->kind != CV_NULL) /* not set in the environment */
			json_object_set_new(args, it->key, json_string(cv_text(it->v)));
	json_t *out = json_pack("{s:s,s:s,s:b,s:o}", "image", build_image(p, service, s), "context", context, "only",
	                        !*cv_at(s, "image"), "args", args);
	if (*cv_at(s, "platform"))
		json_object_set_new(out, "platform", json_string(cv_at(s, "platform")));
	copy_members(out, b);
	return out;
}
