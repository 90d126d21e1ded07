/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/own_images.h"

#include "base/spec/build_names.h"
#include "cli/compose/compose.h"
#include "cli/core/units.h"
#include "cli/stack/images/names.h"

/* ---- questions ---- */

/* Asks once for each path. *out is borrowed, and NULL for what does not exist or is closed to this user. */
static int ask(struct steps *s, const char *path, const json_t **out, struct mesh_err *err)
{
	json_t *answer = json_object_get(s->found, path);

	if (!answer) {
		struct mesh_err why = { 0 };
		int rc = api_get(s->c, &answer, &why, "%s", path);
		if (rc && rc != MESH_E_NOT_FOUND && rc != MESH_E_FORBIDDEN) {
			*err = why;
			return rc;
		}
		json_object_set_new(s->found, path, answer ?: json_null());
	}
	*out = json_is_null(answer) ? NULL : answer;
	return 0;
}

static int ask_image(struct steps *s, const char *name, const json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *escaped = url_dup(name);
	CLEAN_FREE char *path = xasprintf("/images/%s/json", escaped);

	return ask(s, path, out, err);
}

/* The release 0 is the newest. */
static int ask_plan(struct steps *s, const char *stack, long long release, const json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	CLEAN_FREE char *path = xasprintf("/_mesh/stacks/%s/plan?release=%lld", name, release);

	return ask(s, path, out, err);
}

static bool plan_pins(const json_t *plan, const char *id)
{
	EACH(one, jo(plan, "Services"))
		if (streq(images_digest(js(one, "Spec." SPEC_IMAGE)), id))
			return true;
	return false;
}

/* ---- the builds of other stacks ---- */

/* Without OwnBuilds, a release has built under the names of its file, so each image that it pins by id may be its build. */
static int may_have_built(struct steps *s, const char *stack, const char *id, bool *built, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	CLEAN_FREE char *path = xasprintf("/_mesh/stacks/%s", name);
	const json_t *about = NULL;
	int rc = ask(s, path, &about, err);

	if (rc)
		return rc;
	EACH(release, jo(about, "Releases")) {
		const json_t *plan = NULL;
		if (jb(release, "OwnBuilds") || !jb(release, "HasSource"))
			continue;

		rc = ask_plan(s, stack, ji(release, "Number"), &plan, err);
		*built = plan_pins(plan, id);
		if (rc || *built)
			return rc;
	}
	return 0;
}

static bool has_name_of(const json_t *image, const char *stack)
{
	EACH(tag, jo(image, "RepoTags"))
		if (build_name_is_in(js(tag, ""), stack))
			return true;
	return false;
}

/* *owner borrows the name of another stack that uses this name and has built the image, or is NULL. */
static int find_owner(struct steps *s, const char *name, const char *id, const char **owner, struct mesh_err *err)
{
	const json_t *services = NULL;
	const json_t *image = NULL;
	int rc = ask(s, "/services", &services, err);

	*owner = NULL;
	if (!rc)
		rc = ask_image(s, id, &image, err);
	if (rc || (image && !streq(js(image, "Id"), id))) /* It is a registry's digest. */
		return rc;

	EACH(other, services) {
		const char *stack = js(json_object_get(jo(other, "Spec.Labels"), STACK_LABEL), "");
		if (!*stack || streq(stack, s->r->stack) ||
		    !image_names_equal(images_named_in_file(jo(other, "Spec")), name))
			continue;

		bool built = has_name_of(image, stack);
		if (!built && image)
			rc = may_have_built(s, stack, id, &built, err);
		if (built)
			*owner = stack;
		if (rc || built)
			return rc;
	}
	return 0;
}

/* A file that has "image: shop-web" beside a service web without the key image is right only for the stack shop. */
static int check_default_name(struct steps *s, const json_t *service, struct mesh_err *err)
{
	const char *image = js(service, "body." SPEC_IMAGE);

	EACH(sibling, jo(s->r->plan, "services")) {
		const json_t *services = NULL;
		if (!jb(sibling, "build.only"))
			continue;

		int rc = ask(s, "/services", &services, err);
		if (rc)
			return rc;
		EACH(other, services) {
			const char *stack = js(json_object_get(jo(other, "Spec.Labels"), STACK_LABEL), "");
			CLEAN_FREE char *name = xasprintf("%s_%s", stack, js(sibling, "key"));
			CLEAN_FREE char *built = xasprintf("%s-%s", stack, js(sibling, "key"));
			if (!streq(js(other, "Spec.Name"), name) || !image_names_equal(built, image) ||
			    !streq(images_named_in_file(jo(other, "Spec")), built))
				continue;

			steps_refuse(s, "service", js(service, "key"),
			             "image %s is what stack %s builds. For this stack's build, add \"image: %s\" to "
			             "service %s",
			             image, stack, image, js(sibling, "key"));
			return 0;
		}
	}
	return 0;
}

int own_check(struct steps *s, const json_t *service, const json_t *spec, const json_t *running, struct mesh_err *err)
{
	const char *named = js(service, "body." SPEC_IMAGE);
	const char *image = js(spec, SPEC_IMAGE);
	const json_t *released = NULL;
	const json_t *local = NULL;
	const char *owner = NULL;

	if (!s->of_meshd || s->r->rollback_of || *images_digest(named) || streq(image, js(running, SPEC_IMAGE)))
		return 0;
	if (!images_builder(s->r->plan, service))
		return check_default_name(s, service, err);
	if (s->r->built || build_name_is_in(image, s->r->stack))
		return 0;

	int rc = ask_plan(s, s->r->stack, 0, &released, err);
	if (!rc)
		rc = ask_image(s, named, &local, err);
	const char *id = *images_digest(image) ? images_digest(image) : js(local, "Id");
	if (rc || !*id || plan_pins(released, id))
		return rc;

	rc = find_owner(s, named, id, &owner, err);
	if (owner)
		steps_refuse(s, "service", js(service, "key"),
		             "the name %s leads to an image of stack %s. Build this stack's own with --build, or take "
		             "that one with --images-from %s",
		             named, owner, owner);
	return rc;
}

/* ---- the stack's builds ---- */

static void pin_image(struct steps *s, const json_t *service, json_t *spec, const json_t *running, const json_t *image)
{
	CLEAN_FREE char *name = images_own_name(s->r->plan, service);
	CLEAN_FREE char *pinned = images_pin(service, name, js(image, "Id"), js(running, SPEC_IMAGE));

	jset(spec, SPEC_IMAGE, json_string(pinned));
	if (*js(image, "Architecture") && *js(image, "Os"))
		jset(spec, SPEC_PLATFORMS,
		     json_pack("[{s:s,s:s}]", "Architecture", js(image, "Architecture"), "OS", js(image, "Os")));
}

bool own_pin(struct steps *s, const json_t *service, json_t *spec, const json_t *running, const char *id)
{
	JSON_CLEAN image = NULL;

	if (api_get(s->c, &image, NULL, "/images/%s/json", id))
		return false;
	pin_image(s, service, spec, running, image);
	return true;
}

/*
 * Returns a pinned spec of the release for the service's image. The service's own comes first, because a rollback leaves
 * a job with another build than its siblings have.
 */
static const json_t *released_spec(const json_t *plan, const json_t *service, const char *own_name)
{
	const json_t *found = NULL;

	EACH(one, jo(plan, "Services")) {
		const char *image = js(one, "Spec." SPEC_IMAGE);
		bool is_own = image_names_equal(image, own_name);
		if (!*images_digest(image) || (!is_own && !image_names_equal(image, js(service, "body." SPEC_IMAGE))))
			continue;

		if (streq(js(one, "Spec.Name"), js(service, "body.Name")))
			return jo(one, "Spec");
		if (!found || is_own)
			found = jo(one, "Spec");
	}
	return found;
}

static int find_released(struct steps *s, const json_t *service, const json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *name = images_own_name(s->r->plan, service);
	const json_t *plan = NULL;
	int rc = s->newest ? ask_plan(s, s->r->stack, 0, &plan, err) : 0;

	*out = released_spec(plan, service, name);
	return rc;
}

int own_released(struct steps *s, const json_t *service, const json_t **out, struct mesh_err *err)
{
	int rc = find_released(s, service, out, err);

	if (!build_name_is_in(js(*out, SPEC_IMAGE), s->r->stack))
		*out = NULL;
	return rc;
}

static void take_released(json_t *spec, const json_t *released)
{
	jset(spec, SPEC_IMAGE, json_string(js(released, SPEC_IMAGE)));
	if (jo(released, SPEC_PLATFORMS))
		jset(spec, SPEC_PLATFORMS, json_deep_copy(jo(released, SPEC_PLATFORMS)));
}

int own_keep_released(struct steps *s, const json_t *service, json_t *spec, bool *kept, struct mesh_err *err)
{
	const json_t *released = NULL;
	int rc = own_released(s, service, &released, err);
	if (rc || !released)
		return rc;

	take_released(spec, released);
	*kept = true;

	CLEAN_FREE char *note = xasprintf("note: the stack keeps its own build of %s. For the image that has this name "
	                                  "on the node or in its registry, deploy once with --resolve-image always",
	                                  js(service, "body." SPEC_IMAGE));
	strs_add_once(&s->warnings, note);
	return 0;
}

static bool is_newer(const json_t *a, const json_t *b)
{
	int64_t a_ns = 0;
	int64_t b_ns = 0;

	return !parse_time(js(a, "Created"), &a_ns) && !parse_time(js(b, "Created"), &b_ns) && a_ns > b_ns;
}

/* Has somebody built, loaded or pulled a newer image under the file's name? */
static int is_replaced(struct steps *s, const json_t *service, const char *id, bool *replaced, struct mesh_err *err)
{
	const char *name = js(service, "body." SPEC_IMAGE);
	const json_t *named = NULL;
	const json_t *own = NULL;
	const char *owner = NULL;

	/* Each stack's build moves the names in build.tags. */
	if (images_is_extra_tag(images_builder(s->r->plan, service), name))
		return 0;

	int rc = ask_image(s, name, &named, err);
	if (rc || !named || streq(js(named, "Id"), id))
		return rc;
	rc = ask_image(s, id, &own, err);
	if (!rc)
		rc = find_owner(s, name, js(named, "Id"), &owner, err);
	if (rc || owner)
		return rc;

	*replaced = is_newer(named, own);
	if (!*replaced) {
		CLEAN_FREE char *note = xasprintf("note: the stack keeps its own build of %s. For the image that has "
		                                  "this name on the node, remove the key build, and deploy once with "
		                                  "--resolve-image always",
		                                  name);
		strs_add_once(&s->warnings, note);
	}
	return 0;
}

/* May the deploy look at what the file's name means now? */
static bool resolves(const struct steps *s, const json_t *service, const json_t *running)
{
	return streq(s->r->resolve_image, "always") || jb(service, "never_pull") ||
	       !streq(images_named_in_file(running), js(service, "body." SPEC_IMAGE));
}

int own_take_earlier(struct steps *s, const json_t *service, json_t *spec, const json_t *running, bool *taken,
                     struct mesh_err *err)
{
	CLEAN_FREE char *name = images_own_name(s->r->plan, service);
	const json_t *released = NULL;
	const json_t *tagged = NULL;
	int rc = find_released(s, service, &released, err);

	if (!rc)
		rc = ask_image(s, name, &tagged, err);
	if (rc)
		return rc;

	/* A release may pin the stack's build under the file's name. Any other image of that name is not the stack's. */
	const char *id = released ? images_digest(js(released, SPEC_IMAGE)) : js(tagged, "Id");
	bool is_own = image_names_equal(js(released, SPEC_IMAGE), name) || (tagged && streq(id, js(tagged, "Id")));
	if (!is_own)
		return 0;

	bool replaced = false;
	if (resolves(s, service, running))
		rc = is_replaced(s, service, id, &replaced, err);
	if (rc || replaced)
		return rc;

	if (released)
		take_released(spec, released);
	else
		pin_image(s, service, spec, running, tagged);
	*taken = true;
	return 0;
}
