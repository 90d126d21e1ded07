/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/images_from.h"

#include <stdio.h>

#include "base/spec/build_names.h"
#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/core/registry.h"
#include "cli/image/image.h"
#include "cli/stack/describe.h"
#include "cli/stack/images/names.h"
#include "cli/stack/release/objects.h"

/* The stack whose images are taken. */
struct origin {
	struct cli *c;
	const char *stack;
	json_t *release; /* It is the newest, or NULL. */
	json_t *services, *tasks;
	json_t *rolled_back_to; /* This is the plan to which the newest release went back, or NULL. */
};

static void origin_fini(struct origin *o)
{
	json_decref(o->release);
	json_decref(o->services);
	json_decref(o->tasks);
	json_decref(o->rolled_back_to);
}

/* ---- reading the stack ---- */

static int fetch_release(const struct origin *o, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(o->stack);
	JSON_CLEAN about = NULL;
	int rc = api_get(o->c, &about, err, "/_mesh/stacks/%s", name);

	if (rc == MESH_E_NOT_FOUND)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "this daemon keeps no releases: it is no meshd");
	*out = json_incref(json_array_get(jo(about, "Releases"), 0));
	return rc;
}

static int check_release(const struct origin *o, struct mesh_err *err)
{
	const char *state = js(o->release, "State");
	long long number = ji(o->release, "Number");

	if (!o->release || streq(state, "completed"))
		return 0;
	if (streq(state, "running"))
		return mesh_fail(err, MESH_E_CONFLICT, "its release %lld is still running: try again when it has ended",
		                 number);
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "its release %lld %s, so it may run two versions: deploy it again, or roll it back", number,
	                 streq(state, "failed") ? "has failed" : "was cancelled");
}

static int fetch(struct origin *o, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(o->stack);
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", o->stack);
	CLEAN_FREE char *filter = api_filter1("label", label);
	JSON_CLEAN after = NULL;
	int rc = fetch_release(o, &o->release, err);

	if (!rc)
		rc = check_release(o, err);
	if (!rc)
		rc = stack_objects(o->c, "services", o->stack, &o->services, err);
	if (!rc)
		rc = api_get(o->c, &o->tasks, err, "/tasks?filters=%s", filter);
	if (!rc)
		rc = fetch_release(o, &after, err);
	if (rc)
		return rc;

	if (ji(after, "Number") != ji(o->release, "Number"))
		return mesh_fail(err, MESH_E_CONFLICT, "it has just got a new release: try again when that has ended");
	if (!json_array_size(o->services))
		return mesh_fail(err, MESH_E_NOT_FOUND, "it has no services: see meshctl stack ls");
	if (!ji(o->release, "RollbackOf"))
		return 0;

	rc = api_get(o->c, &o->rolled_back_to, err, "/_mesh/stacks/%s/plan?release=%lld", name,
	             (long long)ji(o->release, "RollbackOf"));
	return rc == MESH_E_NOT_FOUND ? 0 : rc;
}

/* ---- one image for each service ---- */

static const json_t *counterpart(const struct origin *o, const struct release_request *r, const json_t *service)
{
	CLEAN_FREE char *name = xasprintf("%s_%s", o->stack, stack_key(r->stack, js(service, "body.Name")));

	return list_find(o->services, "Spec.Name", name);
}

static int check_counterparts(const struct origin *o, const struct release_request *r, struct mesh_err *err)
{
	CLEAN_BUF struct buf missing = { 0 };

	EACH(service, jo(r->plan, "services"))
		if (!counterpart(o, r, service))
			buf_printf(&missing, "%s%s", missing.len ? ", " : "", js(service, "key"));
	if (missing.len)
		return mesh_fail(err, MESH_E_NOT_FOUND, "it has no service %.300s: deploy this file there first",
		                 buf_str(&missing));
	return 0;
}

static bool is_job(const json_t *service)
{
	return jo(service, "Spec.Mode.ReplicatedJob") || jo(service, "Spec.Mode.GlobalJob");
}

static bool runs_for(const json_t *task, const json_t *service)
{
	return streq(js(task, "ServiceID"), js(service, "ID")) && streq(js(task, "Status.State"), "running") &&
	       !streq(js(task, "DesiredState"), "shutdown") && !streq(js(task, "DesiredState"), "remove");
}

static int check_update(const struct origin *o, const json_t *service, struct mesh_err *err)
{
	const char *name = js(service, "Spec.Name");
	const char *state = js(service, "UpdateStatus.State");

	if (strstr(state, "paused"))
		return mesh_fail(err, MESH_E_CONFLICT, "an update of service %s has failed: see meshctl why %s", name,
		                 name);

	bool updating = streq(state, "updating") || streq(state, "rollback_started");
	EACH(task, o->tasks)
		if (runs_for(task, service) &&
		    !streq(js(task, "Spec.ContainerSpec.Image"), js(service, "Spec." SPEC_IMAGE)))
			updating = true;
	if (updating)
		return mesh_fail(err, MESH_E_CONFLICT, "service %s is being updated: try again when that has ended",
		                 name);
	return 0;
}

/* A rollback leaves a job, such as a migration, with the image of the release that it has undone. */
static int check_version(const struct origin *o, const json_t *service, struct mesh_err *err)
{
	const char *name = js(service, "Spec.Name");
	const char *image = js(service, "Spec." SPEC_IMAGE);
	const json_t *target = list_find(jo(o->rolled_back_to, "Services"), "Spec.Name", name);

	if (is_job(service) && target && !streq(js(target, "Spec." SPEC_IMAGE), image))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"its rollback has left job %s with another release's image: deploy a new version, or run "
			"meshctl stack rollback --with-jobs --to %lld %s",
			name, (long long)ji(o->release, "RollbackOf"), o->stack);
	return 0;
}

/* Services that share an image in this stack's file must not get two versions of it. */
static int check_siblings(const struct origin *o, const struct release_request *r, const json_t *service,
                          struct mesh_err *err)
{
	const json_t *from = counterpart(o, r, service);
	const char *image = js(from, "Spec." SPEC_IMAGE);

	EACH(sibling, jo(r->plan, "services")) {
		const json_t *other = counterpart(o, r, sibling);
		const char *its = js(other, "Spec." SPEC_IMAGE);
		bool built_apart = jo(service, "build") && jo(sibling, "build") &&
		                   !json_equal(jo(service, "build"), jo(sibling, "build"));

		if (!built_apart && image_names_equal(image, its) && *images_digest(image) && *images_digest(its) &&
		    !streq(images_digest(image), images_digest(its)) && images_builder(r->plan, service))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "services %s and %s have different builds of %s: deploy it again with --build",
			                 js(from, "Spec.Name"), js(other, "Spec.Name"),
			                 images_named_in_file(jo(from, "Spec")));
	}
	return 0;
}

static int check_services(const struct origin *o, const struct release_request *r, struct mesh_err *err)
{
	int rc = check_counterparts(o, r, err);
	if (rc)
		return rc;

	EACH(service, jo(r->plan, "services")) {
		rc = check_update(o, counterpart(o, r, service), err);
		if (!rc)
			rc = check_version(o, counterpart(o, r, service), err);
		if (rc)
			return rc;
	}

	EACH(service, jo(r->plan, "services")) {
		rc = check_siblings(o, r, service, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* *id gets the image of the running tasks of a service that follows its tag. The caller frees it. */
static int ask_tasks(const struct origin *o, const json_t *service, char **id, struct mesh_err *err)
{
	const char *name = js(service, "Spec.Name");

	EACH(task, o->tasks) {
		JSON_CLEAN container = NULL;
		if (!runs_for(task, service))
			continue;

		int rc = api_get(o->c, &container, err, "/containers/%s/json",
		                 js(task, "Status.ContainerStatus.ContainerID"));
		if (rc)
			return mesh_wrap(err, rc, "service %s has no digest, and its task does not answer", name);
		if (*id && !streq(*id, js(container, "Image")))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "the tasks of service %s run different images: deploy it with "
			                 "--resolve-image always",
			                 name);
		str_set(id, js(container, "Image"));
	}

	if (!*id || !**id)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "service %s has no digest and no running task: deploy it with --resolve-image always",
		                 name);
	return 0;
}

/* A registry finds an image only by its own digest, so that is better than the id. */
static char *registry_digest(struct cli *c, const char *name, const char *id)
{
	JSON_CLEAN image = NULL;
	CLEAN_FREE char *repository = NULL;
	CLEAN_FREE char *tag = NULL;

	image_split_tag(name, &repository, &tag);
	if (!api_get(c, &image, NULL, "/images/%s/json", id))
		EACH(pinned, jo(image, "RepoDigests"))
			if (image_names_equal(js(pinned, ""), repository))
				return xstrdup(images_digest(js(pinned, "")));
	return xstrdup(id);
}

static bool is_build_of(const struct origin *o, const json_t *from, const json_t *service)
{
	const char *image = js(from, "Spec." SPEC_IMAGE);
	CLEAN_FREE char *by_default = xasprintf("%s-%s:", o->stack, js(service, "key"));

	return build_name_is_in(image, o->stack) ||
	       (jb(service, "build.only") && !strncasecmp(image, by_default, strlen(by_default)));
}

/* Sets "Image", "Platforms" and "From" in choice. A build gets this stack's own name, which "Tag" has too. */
static int choose(const struct origin *o, const struct release_request *r, const json_t *service, const json_t *running,
                  json_t *choice, struct mesh_err *err)
{
	const json_t *from = counterpart(o, r, service);
	const char *image = js(from, "Spec." SPEC_IMAGE);
	CLEAN_FREE char *name = xstrndup(image, strcspn(image, "@"));
	CLEAN_FREE char *digest = *images_digest(image) ? xstrdup(images_digest(image)) : NULL;

	if (!digest) {
		CLEAN_FREE char *id = NULL;
		int rc = ask_tasks(o, from, &id, err);
		if (rc)
			return rc;
		digest = registry_digest(o->c, name, id);
	}

	bool is_build = is_build_of(o, from, service);
	CLEAN_FREE char *new_name = is_build ? images_own_name(r->plan, service) : image_with_tag(name);
	CLEAN_FREE char *pinned = images_pin(service, new_name, digest, js(running, "Spec." SPEC_IMAGE));
	jset(choice, "Image", json_string(pinned));
	jset(choice, "From", json_string(js(from, "Spec.Name")));
	json_object_set(choice, "Platforms", jo(from, "Spec." SPEC_PLATFORMS));
	if (is_build)
		jset(choice, "Tag", json_string(new_name));
	return 0;
}

/* ---- the plan ---- */

/* With a name of this stack's own, the image stays on the node when somebody removes the other stack's name. */
static int give_name(struct cli *c, const json_t *choice, struct mesh_err *err)
{
	int rc = image_tag(c, images_digest(js(choice, "Image")), js(choice, "Tag"), err);

	if (rc != MESH_E_NOT_FOUND)
		return rc;
	*err = (struct mesh_err){ 0 }; /* Only other nodes have the image. */
	return 0;
}

static int apply(struct cli *c, const struct release_request *r, json_t *service, const json_t *choice,
                 struct mesh_err *err)
{
	FILE *out = r->format && *r->format ? stderr : stdout;

	jset(service, "body." SPEC_IMAGE, json_string(js(choice, "Image")));
	if (jo(choice, "Platforms"))
		jset(service, "body." SPEC_PLATFORMS, json_deep_copy(jo(choice, "Platforms")));

	fprintf(out, "%s the image of %s: %s\n", r->dry_run ? "Would take" : "Taking", js(choice, "From"),
	        js(choice, "Image"));
	fflush(out);
	return jo(choice, "Tag") && !r->dry_run ? give_name(c, choice, err) : 0;
}

static int choose_all(struct cli *c, const struct release_request *r, json_t *choices, struct mesh_err *err)
{
	struct origin o __attribute__((cleanup(origin_fini))) = { .c = c, .stack = r->images_from };
	JSON_CLEAN running = NULL;
	int rc = fetch(&o, err);

	if (!rc)
		rc = check_services(&o, r, err);
	if (!rc)
		rc = stack_objects(c, "services", r->stack, &running, err);
	if (rc)
		return rc;

	EACH(service, jo(r->plan, "services")) {
		json_t *choice = json_object();
		json_array_append_new(choices, choice);
		rc = choose(&o, r, service, list_find(running, "Spec.Name", js(service, "body.Name")), choice, err);
		if (rc)
			return rc;
	}
	return 0;
}

int images_from_take(struct cli *c, const struct release_request *r, struct mesh_err *err)
{
	JSON_CLEAN choices = json_array();
	int rc = choose_all(c, r, choices, err);

	if (rc)
		return mesh_wrap(err, rc, "cannot take the images of stack %s", r->images_from);
	for (size_t i = 0; i < json_array_size(choices) && !rc; i++)
		rc = apply(c, r, json_array_get(jo(r->plan, "services"), i), json_array_get(choices, i), err);
	return rc;
}
