/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/release.h"

#include <pwd.h>
#include <unistd.h>

#include "base/spec/shipped.h"
#include "cli/service/findings.h"
#include "cli/stack/release/networks.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/preview.h"
#include "cli/stack/release/renames.h"
#include "cli/stack/release/services.h"
#include "cli/stack/release/stepwise.h"
#include "cli/stack/release/versions.h"
#include "cli/stack/release/wait.h"

#define TRIES 10                /* while others change the stack */
#define CONTENTS_MAX (3u << 20) /* of the secrets and configs in one release, in base64 */

int release_read_flags(struct cli *c, struct release_request *r, struct mesh_err *err)
{
	r->format = flag_str(c, "format");
	r->dry_run = flag_bool(c, "dry-run");
	r->detach = flag_bool(c, "detach");
	r->quiet = flag_bool(c, "quiet");
	if (flag_given(c, "wait-timeout"))
		r->wait_timeout_ms = flag_int(c, "wait-timeout") < 1000000 ? 1 : flag_int(c, "wait-timeout") / 1000000;
	if (flag_given(c, "format") && !r->dry_run)
		return mesh_fail(err, MESH_E_USAGE, "--format needs --dry-run");
	return stack_name_check(r->stack, err);
}

static int find_steps(struct steps *s, json_t *pins, struct mesh_err *err)
{
	int rc = stack_objects(s->c, "services", s->r->stack, &s->services, err);

	if (!rc && s->r->prune)
		services_prune(s);
	if (!rc)
		rc = networks_plan(s, err);
	if (!rc)
		rc = versions_plan(s, err);
	if (!rc)
		rc = services_plan(s, pins, err);
	return rc || !s->of_meshd ? rc : renames_check(s, err);
}

/* ---- sending ---- */

static void take_notes(struct steps *s, const json_t *answer)
{
	const json_t *one;
	size_t i;

	json_array_foreach(jo(answer, "Errors"), i, one) {
		CLEAN_FREE char *text = xasprintf("Error response from daemon: %s", js(one, "Message"));
		steps_refused(s, step_named(s->list, js(one, "Kind"), js(one, "Name")), text);
	}
	json_array_foreach(jo(answer, "Warnings"), i, one) {
		if (streq(js(one, "Cause"), "label"))
			continue; /* the loader has said it, with the file's line */
		CLEAN_FREE char *text =
			xasprintf("warning: %s %s: %s", js(one, "Kind"), js(one, "Name"), js(one, "Message"));
		strs_add_once(&s->warnings, text);
	}
	json_array_foreach(jo(answer, "Notes"), i, one) {
		CLEAN_FREE char *text = xasprintf("note: %s", js(one, "Message"));
		strs_add_once(&s->warnings, text);
	}
}

static int post(struct steps *s, const json_t *body, bool dry, json_t **answer, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(s->r->stack);
	CLEAN_FREE char *path = xasprintf("/_mesh/stacks/%s/releases%s", name, dry ? "?dry-run=1" : "");
	CLEAN_FREE char *text = json_line(body);
	struct http_request req = { .method = "POST", .path = path, .body = text, .body_len = strlen(text) };
	CLEAN_FREE char *limit = s->r->forbidden ? xasprintf("X-Mesh-Stack: %s\r\n", s->r->stack) : NULL;

	req.headers = limit;
	json_decref(TAKE(*answer));
	int rc = api_call_refusable(s->c, &req, answer, err);
	take_notes(s, *answer);
	if (s->r->forbidden && jo(*answer, "Forbidden"))
		json_array_extend(s->r->forbidden, jo(*answer, "Forbidden"));
	return json_array_size(jo(*answer, "Errors")) ? 0 : rc;
}

static size_t contents_size(const struct steps *s)
{
	size_t n = 0;

	for (size_t i = 0; i < json_array_size(s->list); i++)
		n += json_string_length(jo(json_array_get(s->list, i), "Spec.Data"));
	return n;
}

/* Small contents stay in the release, since admission reads certificates and lists of users. */
static bool is_large(const json_t *step)
{
	return json_string_length(jo(step, "Spec.Data")) > (16u << 10);
}

/* Contents that do not fit into a release are created before it, once all else has passed. No service uses them until then. */
static int post_large(struct steps *s, const json_t *body, bool dry, json_t **answer, struct mesh_err *err)
{
	JSON_CLEAN light = json_deep_copy(body);

	EACH(step, jo(light, "Steps"))
		if (is_large(step))
			jset(step, "Spec.Data", json_string("Cg=="));
	int rc = post(s, light, true, answer, err);
	EACH(step, s->list) {
		if (rc || dry || s->errors.n || !is_large(step))
			continue;
		if (stepwise_object(s, step, err))
			steps_refused(s, step, err->msg);
		jset(step, "Action", json_string("keep"));
		jdel(step, "Spec");
	}
	return rc || dry || s->errors.n ? rc : post(s, body, false, answer, err);
}

const char *release_author(void)
{
	const char *name = getenv("SUDO_USER") ?: getenv("USER");
	const struct passwd *account = name ? NULL : getpwuid(getuid());

	return account ? account->pw_name : name;
}

/* A release with errors is sent as a dry run, so that the daemon adds its own. */
static int send_release(struct steps *s, const char *version, json_t **answer, struct mesh_err *err)
{
	const struct release_request *r = s->r;
	JSON_CLEAN body = json_pack("{s:s,s:O,s:O*,s:I,s:I}", "Version", version, "Steps", s->list, "Source", r->source,
	                            "RollbackOf", (json_int_t)r->rollback_of, "Timeout",
	                            (json_int_t)r->wait_timeout_ms * 1000000);

	json_object_set_new(body, "Author", json_string(release_author()));
	json_object_set(body, "Warned", r->warned);
	json_object_set_new(body, "Commit", json_string(r->commit));
	json_object_set_new(body, "ImagesFrom", json_string(r->images_from));
	json_object_set_new(body, "OwnBuilds", json_true());
	return (contents_size(s) > CONTENTS_MAX ? post_large : post)(s, body, r->dry_run || s->errors.n, answer, err);
}

static bool ships_files(const json_t *plan)
{
	EACH(config, jo(plan, "configs"))
		if (json_object_get(jo(config, "body.Labels"), SHIPPED_PART_LABEL))
			return true;
	return false;
}

/* *answer stays NULL if only Docker's routes answer. insist: also if the stack changes while it is compared. */
static int admit(struct steps *s, json_t *pins, bool insist, json_t **answer, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(s->r->stack);
	JSON_CLEAN stack = NULL;
	int rc = api_get(s->c, &stack, err, "/_mesh/stacks/%s", name);

	if (rc && !stack_route_missing(s->c, rc))
		return rc;
	if (stack && s->r->if_version && !streq(s->r->if_version, js(stack, "Version")))
		return mesh_fail(err, MESH_E_CONFLICT, "stack %s has changed meanwhile", s->r->stack);
	if (ships_files(s->r->plan) && !stack)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "mounted files cannot be sent to the nodes, because only Docker's routes answer");
	s->of_meshd = stack;
	s->newest = ji(json_array_get(jo(stack, "Releases"), 0), "Number");
	rc = find_steps(s, pins, err);
	if (rc || !stack)
		return rc;
	return send_release(s, insist ? "" : js(stack, "Version"), answer, err);
}

static int carry_out(struct steps *s, const json_t *answer, struct mesh_err *err)
{
	if (!answer)
		fprintf(stderr, "warning: only Docker's routes answer, so each service is checked when its turn comes, "
		                "and no history is kept\n");
	if (s->r->dry_run)
		return preview_print(s, jo(answer, "Kept"), err);
	return answer ? release_wait(s, jo(answer, "Release"), err) : stepwise_deploy(s, err);
}

int release_submit(struct cli *c, const struct release_request *r, struct mesh_err *err)
{
	struct steps s __attribute__((cleanup(steps_fini))) = { 0 };
	JSON_CLEAN pins = json_object();
	JSON_CLEAN answer = NULL;
	int rc = MESH_E_CONFLICT;

	findings_warn_of_files(c, "stack", r->stack);
	for (int i = 0; rc == MESH_E_CONFLICT && i < (r->if_version ? 1 : TRIES); i++) {
		steps_fini(&s);
		s = steps_new(c, r);
		rc = admit(&s, pins, i >= TRIES / 2, &answer, err);
	}
	for (size_t i = 0; i < s.warnings.n; i++)
		fprintf(stderr, "%s\n", s.warnings.v[i]);
	if (!rc && !s.errors.n)
		rc = carry_out(&s, answer, err);
	for (size_t i = 0; i + !rc < s.errors.n; i++)
		fprintf(stderr, "%s\n", s.errors.v[i]);
	return rc || !s.errors.n ? rc : mesh_fail(err, MESH_E_RUNTIME, "%s", s.errors.v[s.errors.n - 1]);
}
