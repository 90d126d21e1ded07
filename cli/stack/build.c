/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * stack deploy --build: sends the contexts of the plan's images to the daemon, which builds them. The other nodes fetch
 * the images from there.
 */
#include <stdio.h>

#include "cli/image/build.h"
#include "cli/stack/stack.h"

static int open_context(struct build_context *x, const json_t *build, struct mesh_err *err)
{
	const char *dir = js(build, "context"), *text = js(build, "dockerfile_inline");
	const char *name = *js(build, "dockerfile") ? js(build, "dockerfile") : "Dockerfile";
	CLEAN_FREE char *file = *name == '/' ? xstrdup(name) : xasprintf("%s/%s", dir, name);

	if (*dir != '/')
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the context %.200s is an address: fetch it, and name its directory in the file", dir);
	if (*js(build, "dockerfile") && *text)
		return mesh_fail(err, MESH_E_INVALID, "build has both dockerfile and dockerfile_inline");
	return build_context_open(x, dir, file, *text ? text : NULL, err);
}

/* Stores the image's id in the service, because another build may move its tag at any moment. */
static int build_one(struct cli *c, json_t *service, struct mesh_err *err)
{
	const json_t *build = jo(service, "build");
	CLEAN_FREE char *id = NULL;
	struct build_context x;
	int rc = open_context(&x, build, err);

	if (!rc) {
		printf("Building image %s\n", js(build, "image"));
		fflush(stdout);
		rc = build_send(c, build, &x, &id, err);
	}
	if (id)
		jset(service, "image_id", json_string(id));
	return rc < 0 ? mesh_wrap(err, rc, "cannot build image %s", js(build, "image")) : 0;
}

/* The output of --format is for programs. */
static void tell_dry_run(struct cli *c, const json_t *build)
{
	fprintf(flag_given(c, "format") ? stderr : stdout,
	        "Would build image %s, and update its services if it changes\n", js(build, "image"));
}

static int not_built(const json_t *one, const char *place, struct mesh_err *err)
{
	if (jb(one, "build.only"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s: service %s has no image, only build: deploy the stack with --build", place,
		                 js(one, "key"));
	fprintf(stderr, "warning: %s: services.%s.build is ignored without --build\n", place, js(one, "key"));
	return 0;
}

int stack_build(struct cli *c, json_t *plan, struct mesh_err *err)
{
	json_t *one, *before;
	size_t i, k;
	int rc = 0;

	json_array_foreach(jo(plan, "services"), i, one) {
		const json_t *build = jo(one, "build");
		CLEAN_FREE char *key = xasprintf("services.%s", js(one, "key"));
		const char *place = json_string_value(json_object_get(jo(plan, "places"), key)) ?: "";
		bool done = !build || rc;
		for (k = 0; k < i && !done; k++) { /* services may share an image */
			before = json_array_get(jo(plan, "services"), k);
			done = json_equal(jo(before, "build"), build);
			if (done && jo(before, "image_id"))
				json_object_set(one, "image_id", jo(before, "image_id"));
		}
		if (!done && !flag_bool(c, "build"))
			rc = not_built(one, place, err);
		else if (!done && flag_known(c, "dry-run") && flag_bool(c, "dry-run"))
			tell_dry_run(c, build);
		else if (!done && (rc = build_one(c, one, err)))
			rc = mesh_wrap(err, rc, "%s: %s", place, key);
	}
	return rc;
}
