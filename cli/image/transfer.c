/* SPDX-License-Identifier: GPL-2.0-or-later */
/* pull, push and save: images on their way between a node and a registry or a file. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>

#include "base/os/io.h"
#include "cli/commands.h"
#include "cli/core/registry.h"
#include "cli/image/image.h"
#include "cli/image/refusal.h"

/* Says how to log in, if a registry has refused a client without credentials. Returns rc. */
static int hint_login(int rc, const char *image, const char *auth, struct mesh_err *err)
{
	if (rc >= 0 || rc == -EACCES || auth || !refusal_wants_login(err->msg, image))
		return rc;

	CLEAN_FREE char *server = registry_of(image);
	CLEAN_FREE char *said = xstrdup(err->msg);
	return mesh_fail(err, MESH_E_UNAUTHORIZED, "%.600s\nIf the image needs a login: meshctl login%s%s", said,
	                 streq(server, REGISTRY_HUB) ? "" : " ", streq(server, REGISTRY_HUB) ? "" : server);
}

int image_pull(struct cli *c, const char *image, const char *platform, FILE *out, struct mesh_err *err)
{
	CLEAN_FREE char *ref = image_with_tag(image), *auth = registry_auth(ref), *repo = NULL, *tag = NULL;
	CLEAN_FREE char *headers = auth ? xasprintf("X-Registry-Auth: %s\r\n", auth) : NULL;
	const char *at = strchr(ref, '@');

	if (at) {
		repo = xstrndup(ref, (size_t)(at - ref));
		tag = xstrdup(at + 1);
	} else {
		image_split_tag(ref, &repo, &tag);
	}
	CLEAN_FREE char *from = url_dup(repo), *which = url_dup(tag), *of = url_dup(platform);
	CLEAN_FREE char *url =
		xasprintf("/images/create?fromImage=%s&tag=%s%s%s", from, which, *of ? "&platform=" : "", of);
	struct http_request req = { .method = "POST", .path = url, .headers = headers };
	return hint_login(image_messages(c, &req, out, NULL, err), ref, auth, err);
}

static int run_pull(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *ref = image_with_tag(c->args[0]);
	bool quiet = flag_bool(c, "quiet");

	if (flag_bool(c, "all-tags"))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "--all-tags is not supported: pull each tag");
	if (strcmp(ref, c->args[0]) && !quiet)
		printf("Using default tag: latest\n");
	int rc = image_pull(c, ref, flag_str(c, "platform"), quiet ? NULL : stdout, err);
	if (!rc)
		printf("%s\n", ref);
	return rc;
}

static int run_push(struct cli *c, struct mesh_err *err)
{
	bool all = flag_bool(c, "all-tags"), quiet = flag_bool(c, "quiet");
	CLEAN_FREE char *repo = NULL, *tag = NULL;

	if (strchr(c->args[0], '@'))
		return mesh_fail(err, MESH_E_INVALID, "cannot push a digest: name a tag");
	image_split_tag(c->args[0], &repo, &tag);
	if (all && tag)
		return mesh_fail(err, MESH_E_INVALID, "--all-tags takes a name without a tag");
	if (!all && !tag && !quiet)
		printf("Using default tag: latest\n");
	CLEAN_FREE char *auth = registry_auth(repo),
			*headers = xasprintf("X-Registry-Auth: %s\r\n", auth ? auth : "e30=");
	CLEAN_FREE char *path = image_path(repo), *which = url_dup(all ? "" : tag ? tag : "latest");
	CLEAN_FREE char *url = xasprintf("/images/%s/push?tag=%s", path, which);
	struct http_request req = { .method = "POST", .path = url, .headers = headers };
	int rc = image_messages(c, &req, quiet ? NULL : stdout, NULL, err);
	if (!rc && quiet)
		printf("%s%s\n", c->args[0], all || tag ? "" : ":latest");
	return hint_login(rc, repo, auth, err);
}

/* ---- save ---- */

static int save_to(struct cli *c, int fd, const char *name, struct mesh_err *err)
{
	struct buf url = { 0 }, body = { 0 };

	for (int i = 0; i < c->nargs; i++) {
		buf_puts(&url, i ? "&names=" : "/images/get?names=");
		url_escape(&url, c->args[i]);
	}
	struct http_request req = { .method = "GET", .path = buf_str(&url) };
	int rc = api_stream(c, &req, err);
	while (!rc && (rc = http_read(c->http, &body, err)) > 0) {
		rc = write_all(fd, body.data, body.len) ? mesh_fail(err, -errno, "cannot write %s", name) : 0;
		buf_clear(&body);
	}
	buf_fini(&url);
	buf_fini(&body);
	return rc;
}

static const char *volatile unfinished;

static void on_interrupt(int sig)
{
	if (unfinished)
		unlink(unfinished);
	signal(sig, SIG_DFL);
	raise(sig);
}

/* An earlier file of the name stays until the new one is whole. */
static int save_replacing(struct cli *c, const char *path, struct mesh_err *err)
{
	CLEAN_FREE char *tmp = xasprintf("%s.XXXXXX", path);
	CLEAN_CLOSE int fd = mkostemp(tmp, O_CLOEXEC);

	if (fd < 0)
		return mesh_fail(err, -errno, "cannot write %s", path);
	unfinished = tmp;
	signal(SIGINT, on_interrupt);
	signal(SIGTERM, on_interrupt);
	int rc = save_to(c, fd, path, err);
	if (!rc && (fsync(fd) || rename(tmp, path)))
		rc = mesh_fail(err, -errno, "cannot write %s", path);
	if (rc)
		unlink(tmp);
	unfinished = NULL;
	return rc;
}

static int run_save(struct cli *c, struct mesh_err *err)
{
	const char *path = flag_str(c, "output");
	struct stat st;

	if (!*path && isatty(1))
		return mesh_fail(err, MESH_E_INVALID,
		                 "an archive is not written to a terminal: use -o FILE, or redirect");
	if (!*path)
		return save_to(c, 1, "standard output", err);
	if (lstat(path, &st) || S_ISREG(st.st_mode))
		return save_replacing(c, path, err);
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC); /* a link, a pipe or a device */
	return fd < 0 ? mesh_fail(err, -errno, "cannot write %s", path) : save_to(c, fd, path, err);
}

static const struct flag pull_flags[] = {
	{ "all-tags", 'a', F_BOOL, NULL, NULL, "Download all tagged images in the repository" },
	{ "platform", 0, F_STR, NULL, NULL, "Platform of the image (linux/arm64)" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress verbose output" },
};
static const struct flag push_flags[] = {
	{ "all-tags", 'a', F_BOOL, NULL, NULL, "Push all tags of the repository" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress verbose output" },
};
static const struct flag save_flags[] = {
	{ "output", 'o', F_STR, NULL, NULL, "Write to a file instead of standard output" },
};

const struct command cmd_pull = {
	.name = "pull",
	.usage = "NAME[:TAG|@DIGEST]",
	.summary = "Download an image from a registry",
	FLAGS(pull_flags),
	.run = run_pull,
	.min = 1,
	.max = 1,
	.comp = "image",
	.example = "  meshctl pull 127.0.0.1:5000/web:2",
};
const struct command cmd_push = {
	.name = "push",
	.usage = "NAME[:TAG]",
	.summary = "Upload an image to a registry",
	FLAGS(push_flags),
	.run = run_push,
	.min = 1,
	.max = 1,
	.comp = "image",
	.example = "  meshctl push registry.example.com/web:2",
};
const struct command cmd_save = {
	.name = "save",
	.usage = "IMAGE [IMAGE...]",
	.summary = "Write images to a tar archive",
	FLAGS(save_flags),
	.run = run_save,
	.min = 1,
	.max = -1,
	.comp = "image",
	.example = "  meshctl save -o web.tar web:2",
};
