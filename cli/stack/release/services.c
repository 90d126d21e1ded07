/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/services.h"

#include "cli/compose/compose.h"
#include "cli/core/registry.h"
#include "cli/service/digest.h"
#include "cli/service/service.h"
#include "cli/stack/images/names.h"
#include "cli/stack/release/own_images.h"
#include "cli/stack/release/adopted.h"
#include "cli/stack/release/networks.h"
#include "cli/stack/release/same.h"
#include "cli/stack/release/versions.h"

#define IMAGE "TaskTemplate.ContainerSpec.Image"
#define PLATFORMS "TaskTemplate.Placement.Platforms"

void services_prune(struct steps *s)
{
	EACH(old, s->services) {
		const char *name = js(old, "Spec.Name");
		if (!list_find(jo(s->r->plan, "services"), "body.Name", name) &&
		    (!s->r->prunable || json_object_get(s->r->prunable, name)))
			steps_add(s, "service", name, "remove", "");
	}
}

/* ---- images ---- */

/* Returns a spec with the image and its platforms, and with "Error" if it has no digest. "Unanswered": the tag may exist. */
static const json_t *ask_registry(struct cli *c, json_t *pins, const char *image, const char *auth)
{
	json_t *pin = json_object_get(pins, image);
	CLEAN_FREE char *headers = auth ? xasprintf("X-Registry-Auth: %s\r\n", auth) : NULL;
	struct mesh_err why = { 0 };

	if (pin)
		return pin;
	json_object_set_new(pins, image, pin = json_object());
	jset(pin, IMAGE, json_string(image));
	if (!service_resolve_image(c, pin, headers, &why))
		json_object_set_new(pin, "Error", json_string_nocheck(why.msg));
	json_object_set_new(pin, "Unanswered", json_boolean(why.code && why.cause != CAUSE_NO_IMAGE));
	return pin;
}

static void take_image(json_t *spec, const json_t *from, bool its_platforms)
{
	jset(spec, IMAGE, json_string(js(from, IMAGE)));
	if (jo(from, PLATFORMS) && (its_platforms || !jo(spec, PLATFORMS)))
		jset(spec, PLATFORMS, json_deep_copy(jo(from, PLATFORMS)));
}

/* Somebody takes the end of such a deploy for proof that the file's images run. */
static bool is_awaited(const struct release_request *r)
{
	return !r->detach || r->only_admit;
}

static const char *way_out(const struct release_request *r)
{
	if (r->only_admit)
		return "The commit is tried again";
	if (r->edit)
		return "Try again when it does";
	return "Try again when it does, or keep the images that run with --resolve-image never";
}

/* A registry that does not answer never changes what runs. own is a spec with the stack's build of that name, or NULL. */
static int take_pin(struct steps *s, json_t *spec, const json_t *old, const json_t *pin, const json_t *own,
                    struct mesh_err *err)
{
	CLEAN_FREE char *pinned = xasprintf("%s@", js(pin, IMAGE));
	const json_t *running = jo(old, "Spec");
	bool failed = jo(pin, "Error");

	/* After an update that has not got far, the tasks still run the previous image. */
	if (!starts_with(js(running, IMAGE), pinned) && starts_with(js(old, "PreviousSpec." IMAGE), pinned))
		running = jo(old, "PreviousSpec");
	if (jb(pin, "Unanswered") && is_awaited(s->r) &&
	    service_image_is_from_registry(s->c, js(pin, IMAGE), js(running, IMAGE)))
		return mesh_fail_as(
			err, CAUSE_REGISTRY_ERROR, MESH_E_RUNTIME,
			"nothing was changed, because the registry did not say which image %s is now: %.300s. %s",
			js(pin, IMAGE), js(pin, "Error"), way_out(s->r));

	if (own)
		running = own;
	bool stays = failed &&
	             (own || starts_with(js(running, IMAGE), pinned) || streq(js(running, IMAGE), js(spec, IMAGE)));
	CLEAN_FREE char *warning =
		xasprintf("warning: image %s could not be resolved, so %s: %s", js(pin, IMAGE),
	                  stays ? "its services keep the one that they had" : "each node looks for it by itself",
	                  js(pin, "Error"));

	take_image(spec, stays ? running : pin, true);
	if (failed)
		strs_add_once(&s->warnings, warning);
	return 0;
}

/* False: the daemon no longer has that image, or does not pin images by their ids. */
static bool take_built(struct steps *s, json_t *spec, const char *id)
{
	JSON_CLEAN image = NULL;

	if (!*id || !s->of_meshd || api_get(s->c, &image, NULL, "/images/%s/json", id))
		return false;
	service_tag_image(spec);
	jset(spec, IMAGE, json_sprintf("%s@%s", js(spec, IMAGE), id));
	if (*js(image, "Architecture") && *js(image, "Os"))
		jset(spec, PLATFORMS,
		     json_pack("[{s:s,s:s}]", "Architecture", js(image, "Architecture"), "OS", js(image, "Os")));
	return true;
}

/* With pull_policy: never, the nodes get the image that this manager has. It is pinned like one that was built. */
static void take_local(struct steps *s, const json_t *one, json_t *spec, const json_t *same)
{
	JSON_CLEAN found = NULL;
	const char *image = js(one, "body." IMAGE);

	if (!api_get(s->c, &found, NULL, "/images/%s/json", image) && take_built(s, spec, js(found, "Id")))
		return;
	if (strchr(js(same, IMAGE), '@'))
		take_image(spec, same, false);
	else if (list_find(jo(s->r->plan, "services"), "build.image", image))
		steps_refuse(s, "service", js(one, "key"),
		             "pull_policy is never, and this node has no image %s: meshctl stack deploy --build",
		             image);
	else
		steps_refuse(s, "service", js(one, "key"),
		             "pull_policy is never, and this node has no image %s: meshctl pull %s, or remove that key",
		             image, image);
}

static bool image_has_changed(const struct steps *s, const char *image, const json_t *running)
{
	return !streq(image, s->r->edit ? js(running, IMAGE) : images_named_in_file(running));
}

/* Gives the service what the name in its file means now. */
static int resolve_name(struct steps *s, json_t *pins, const json_t *one, json_t *spec, const json_t *old,
                        const char *auth, struct mesh_err *err)
{
	const json_t *running = jo(old, "Spec");
	const char *mode = s->r->resolve_image, *image = js(one, "body." IMAGE);
	bool changed = image_has_changed(s, image, running);
	bool built = s->r->built && images_builder(s->r->plan, one); /* by Docker's engine */

	if (jb(one, "never_pull") && (changed || !s->r->edit)) {
		take_local(s, one, spec, changed ? NULL : running);
		return 0;
	}
	if (!built && !streq(mode, "always") && !(streq(mode, "changed") && changed)) {
		if (!changed)
			take_image(spec, running, false);
		return 0;
	}

	/* A file without build may name what the stack has built, or has taken from another. */
	const json_t *pin = ask_registry(s->c, pins, image, auth);
	const json_t *own = NULL;
	int rc = jo(pin, "Error") ? own_released(s, one, &own, err) : 0;
	if (rc)
		return rc;
	return take_pin(s, spec, old, pin, own, err);
}

/* Does a build give way to what its name means, if the file does not build it? A push undoes what was done by hand. */
static bool drops_builds(const struct release_request *r)
{
	return r->only_admit || (r->resolve_given && streq(r->resolve_image, "always"));
}

/* A push has the limits of a key only by its header. */
static void confirm_digest(struct steps *s, const char *image, const char *auth)
{
	CLEAN_BUF struct buf headers = { 0 };

	if (auth)
		buf_printf(&headers, "X-Registry-Auth: %s\r\n", auth);
	if (s->r->forbidden)
		buf_printf(&headers, "X-Mesh-Stack: %s\r\n", s->r->stack);
	digest_confirm(s->c, image, buf_str(&headers));
}

static int choose_image(struct steps *s, json_t *pins, const json_t *one, json_t *spec, const json_t *old,
                        const char *auth, struct mesh_err *err)
{
	const json_t *running = jo(old, "Spec");
	const json_t *builder = images_builder(s->r->plan, one);
	const char *image = js(one, "body." IMAGE);
	bool taken = false;

	if (strchr(image, '@') && s->of_meshd && !s->r->rollback_of && !streq(s->r->resolve_image, "never"))
		confirm_digest(s, image, auth);
	if (strchr(image, '@') || s->r->rollback_of)
		return 0;
	if (builder && s->r->built && s->r->dry_run) {
		take_image(spec, image_has_changed(s, image, running) ? jo(one, "body") : running, false);
		return 0;
	}

	if (builder && s->r->built && s->of_meshd) {
		if (!*js(builder, "image_id") || !own_pin(s, one, spec, running, js(builder, "image_id")))
			steps_refuse(s, "service", js(one, "key"), "the node has lost the build of %s: deploy again",
			             image);
		return 0;
	}

	if (builder && s->of_meshd) {
		int rc = own_take_earlier(s, one, spec, running, &taken, err);
		if (rc || taken)
			return rc;
	}
	if (!builder && !drops_builds(s->r)) {
		int rc = own_keep_released(s, one, spec, &taken, err);
		if (rc || taken)
			return rc;
	}
	return resolve_name(s, pins, one, spec, old, auth, err);
}

/* ---- steps ---- */

/*
 * Without changes no update is sent: it would replace the spec to roll back to. A paused update is an exception;
 * sending the spec again resumes it.
 */
static bool up_to_date(const json_t *spec, const json_t *old)
{
	JSON_CLEAN stored = stored_spec(old);

	return !strstr(js(old, "UpdateStatus.State"), "paused") && stack_same_spec(spec, stored);
}

static json_t *dependencies_of(const struct steps *s, const json_t *one)
{
	json_t *all = json_array();

	EACH(d, jo(one, "after")) {
		const json_t *other = list_find(jo(s->r->plan, "services"), "key", js(d, "service"));
		if (other)
			json_array_append_new(all,
			                      json_pack("{s:s,s:s,s:b}", "Service", js(other, "body.Name"), "Condition",
			                                js(d, "condition"), "Required", jb(d, "required")));
	}
	return all;
}

static int plan_one(struct steps *s, json_t *pins, const json_t *one, struct mesh_err *err)
{
	JSON_CLEAN spec = json_deep_copy(jo(one, "body"));
	const json_t *old = list_find(s->services, "Spec.Name", js(spec, "Name"));
	CLEAN_FREE char *auth = s->r->with_registry_auth ? registry_auth(js(spec, IMAGE)) ?: xstrdup("e30=") : NULL;
	int rc = networks_resolve(s, spec, err);

	if (!rc)
		rc = versions_resolve(s, js(one, "key"), spec, err);
	if (!rc)
		rc = choose_image(s, pins, one, spec, old, auth, err);
	if (!rc)
		rc = own_check(s, one, spec, jo(old, "Spec"), err);
	if (rc)
		return rc;
	adopted_keep(spec, jo(old, "Spec"));
	if (old)
		jset(spec, "TaskTemplate.ForceUpdate", json_integer(ji(old, "Spec.TaskTemplate.ForceUpdate")));
	bool stays = old && (!auth || s->r->dry_run) && up_to_date(spec, old);
	json_t *step = steps_add(s, "service", js(spec, "Name"),
	                         stays ? "keep"
	                         : old ? "update"
	                               : "create",
	                         js(one, "key"));
	json_object_set_new(step, "After", dependencies_of(s, one));
	if (!stays)
		json_object_set(step, "Spec", spec);
	if (auth)
		json_object_set_new(step, "RegistryAuth", json_string(auth));
	return 0;
}

int services_plan(struct steps *s, json_t *pins, struct mesh_err *err)
{
	const json_t *all = jo(s->r->plan, "services");
	int rc = 0;

	for (size_t i = 0; i < json_array_size(all) && !rc; i++)
		rc = plan_one(s, pins, json_array_get(all, i), err);
	return rc;
}
