/* SPDX-License-Identifier: GPL-2.0-or-later */
/* run and create: a single container on the node that is asked. */
#include <errno.h>
#include <fcntl.h>

#include "base/os/io.h"
#include "cli/commands.h"
#include "cli/container/attach.h"
#include "cli/container/options.h"
#include "cli/core/registry.h"
#include "cli/image/image.h"

static int pull(struct cli *c, struct mesh_err *err)
{
	return image_pull(c, c->args[0], flag_str(c, "platform"), flag_bool(c, "quiet") ? NULL : stderr, err);
}

static int post(struct cli *c, json_t *body, json_t **made, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(flag_str(c, "name")), *platform = url_dup(flag_str(c, "platform"));

	return api_post(c, body, made, err, "/containers/create?name=%s%s%s", name, *platform ? "&platform=" : "",
	                platform);
}

static int pull_and_post(struct cli *c, json_t *body, json_t **made, struct mesh_err *err)
{
	const char *when = flag_str(c, "pull");
	CLEAN_FREE char *image = image_with_tag(c->args[0]);

	if (!streq(when, "always") && !streq(when, "missing") && !streq(when, "never"))
		return mesh_fail(err, MESH_E_USAGE, "--pull takes always, missing or never, not \"%s\"", when);
	int rc = streq(when, "always") ? pull(c, err) : 0;
	if (!rc)
		rc = post(c, body, made, err);
	/* A network or another container may be what is missing. */
	if (rc != MESH_E_NOT_FOUND || !streq(when, "missing") || err->cause != CAUSE_NO_IMAGE)
		return rc;
	if (!flag_bool(c, "quiet"))
		fprintf(stderr, "Unable to find image '%s' locally\n", image);
	rc = pull(c, err);
	return rc ? rc : post(c, body, made, err);
}

/* The file of --cidfile is made first, so that two commands with the same file do not both create a container. */
static int create(struct cli *c, json_t *body, json_t **made, struct mesh_err *err)
{
	const char *file = flag_str(c, "cidfile");
	CLEAN_CLOSE int fd = *file ? open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666) : -1;

	if (*file && fd < 0)
		return mesh_fail(err, -errno, "--cidfile %s", file);
	int rc = pull_and_post(c, body, made, err);
	EACH(w, jo(*made, "Warnings"))
		fprintf(stderr, "WARNING: %s\n", json_string_value(w));
	if (*file && rc)
		unlink(file);
	else if (*file && write_all(fd, js(*made, "Id"), strlen(js(*made, "Id"))))
		rc = mesh_fail(err, -errno, "container %s was created, but --cidfile %s", js(*made, "Id"), file);
	return rc;
}

static int run_create(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = NULL;
	JSON_CLEAN made = NULL;
	int rc = options_body(c, true, &body, err);

	if (!rc)
		rc = create(c, body, &made, err);
	if (!rc)
		printf("%s\n", js(made, "Id"));
	return rc;
}

static int run_run(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = NULL;
	JSON_CLEAN made = NULL;
	bool detach = flag_bool(c, "detach");
	int rc = options_body(c, !detach, &body, err);
	struct attachment a = { .tty = flag_bool(c, "tty"),
		                .in = jb(body, "AttachStdin"),
		                .out = jb(body, "AttachStdout"),
		                .err = jb(body, "AttachStderr"),
		                .start = true,
		                .removed = flag_bool(c, "rm"),
		                .signals = flag_bool(c, "sig-proxy") };

	if (!rc && a.tty && a.in && !isatty(0))
		rc = mesh_fail(err, MESH_E_INVALID, "the input device is not a TTY");
	if (!rc)
		rc = create(c, body, &made, err);
	a.id = js(made, "Id");
	if (!rc && detach)
		rc = api_post(c, NULL, NULL, err, "/containers/%s/start", a.id);
	if (!rc && !a.out && !a.err)
		printf("%s\n", a.id);
	return rc || detach ? rc : attach_container(c, &a, err);
}

#define WITH(...) __VA_ARGS__
#define WITHOUT(...)
static const struct flag run_flags[] = { CONTAINER_FLAGS(WITH) };
static const struct flag create_flags[] = { CONTAINER_FLAGS(WITHOUT) };

const struct command cmd_run = {
	.name = "run",
	.usage = "IMAGE [COMMAND] [ARG...]",
	.summary = "Create and run a container on this node",
	.more = "The container runs on the node that is asked. It can join networks of the cluster that\n"
		"were created with --attachable.",
	FLAGS(run_flags),
	.refused = CONTAINER_FLAGS_REFUSED,
	.run = run_run,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.comp = "image",
	.example = "  meshctl run -it --rm --network backend mesh-demo:1 sh\n"
		   "  meshctl run -d --name web --restart always -p 8080:8000 mesh-demo:1",
};
const struct command cmd_create = {
	.name = "create",
	.usage = "IMAGE [COMMAND] [ARG...]",
	.summary = "Create a container on this node without starting it",
	FLAGS(create_flags),
	.refused = CONTAINER_FLAGS_REFUSED,
	.run = run_create,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.comp = "image",
	.example = "  meshctl create --name web -p 8080:8000 mesh-demo:1",
};
