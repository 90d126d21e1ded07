/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * stack deploy --build: sends the contexts of the plan's images to the daemon, which builds them. The other nodes fetch
 * the images from there.
 */
#include <stdio.h>

#include "base/spec/build_names.h"
#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/image/build.h"
#include "cli/stack/images/names.h"
#include "cli/stack/release/objects.h"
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

/* A Dockerfile that names the image of another service gets the stack's build of it, if the node has one. */
static json_t *aliases_for(struct cli *c, const json_t *plan, const json_t *service)
{
	json_t *aliases = json_object();

	EACH(other, jo(plan, "services")) {
		const char *image = js(other, "build.image");
		if (!*image || jb(other, "build.only") || image_names_equal(image, js(service, "build.image")))
			continue;

		CLEAN_FREE char *name = images_own_name(plan, other);
		JSON_CLEAN found = NULL;
		if (api_get(c, &found, NULL, "/images/%s/json", name))
			continue;
		json_object_set_new(aliases, image, json_string(name));
		EACH(tag, jo(other, "build.tags"))
			json_object_set_new(aliases, js(tag, ""), json_string(name));
	}
	return aliases;
}

/* Docker's engine cannot pin an image by its id, so a build keeps the file's name there. */
static int use_own_names(struct cli *c, const json_t *plan, const json_t *service, json_t *build, struct mesh_err *err)
{
	CLEAN_FREE char *stack = url_dup(js(json_object_get(jo(service, "body.Labels"), STACK_LABEL), ""));
	JSON_CLEAN about = NULL;
	int rc = api_get(c, &about, err, "/_mesh/stacks/%s", stack);

	if (rc)
		return stack_route_missing(c, rc) ? 0 : rc;

	CLEAN_FREE char *name = images_own_name(plan, service);
	if (!jb(build, "only"))
		jset(build, "image", json_string(name));
	if (!jb(build, "pull"))
		jset(build, "aliases", aliases_for(c, plan, service));
	return 0;
}

/* Stores the image's id in the service, because another build may move its tag at any moment. */
static int build_one(struct cli *c, const json_t *plan, json_t *service, struct mesh_err *err)
{
	JSON_CLEAN build = json_copy(jo(service, "build"));
	CLEAN_FREE char *id = NULL;
	struct build_context x;
	int rc = use_own_names(c, plan, service, build, err);

	if (!rc)
		rc = open_context(&x, build, err);
	if (!rc) {
		printf("Building image %s\n", js(service, "build.image"));
		fflush(stdout);
		rc = build_send(c, build, &x, &id, err);
	}
	if (id)
		jset(service, "image_id", json_string(id));
	return rc < 0 ? mesh_wrap(err, rc, "cannot build image %s", js(service, "build.image")) : 0;
}

/* The output of --format is for programs. */
static void tell_dry_run(struct cli *c, const json_t *build)
{
	fprintf(flag_given(c, "format") ? stderr : stdout,
	        "Would build image %s, and update its services if it changes\n", js(build, "image"));
}

static const char *place_of(const json_t *plan, const json_t *one)
{
	CLEAN_FREE char *key = xasprintf("services.%s", js(one, "key"));

	return json_string_value(json_object_get(jo(plan, "places"), key)) ?: "";
}

void stack_warn_of_builds(const json_t *plan, struct str_list *warnings)
{
	EACH(one, jo(plan, "services"))
		if (jo(one, "build") && !jb(one, "build.only"))
			strs_addf(warnings, "%s: services.%s.build is ignored without --build", place_of(plan, one),
			          js(one, "key"));
}

static int not_built(const json_t *one, const char *place, struct mesh_err *err)
{
	if (jb(one, "build.only"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s: service %s has no image, only build: deploy the stack with --build", place,
		                 js(one, "key"));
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
		const char *place = place_of(plan, one);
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
		else if (!done && (rc = build_one(c, plan, one, err)))
			rc = mesh_wrap(err, rc, "%s: %s", place, key);
	}
	return rc;
}
