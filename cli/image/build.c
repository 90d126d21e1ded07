/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/image/build.h"

#include <errno.h>

#include "base/os/fs.h"
#include "base/text/url.h"
#include "cli/commands.h"
#include "cli/core/registry.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/image/image.h"

#define DOCKERFILE_MAX_BYTES (1u << 20)

/* ---- the request ---- */

static void add_query(struct buf *url, const char *key, const char *value)
{
	buf_printf(url, "&%s=", key);
	url_escape(url, value);
}

static void add_list(struct buf *url, const char *key, const json_t *list)
{
	EACH(v, (json_t *)list)
		add_query(url, key, json_string_value(v) ?: "");
}

static char *build_url(const json_t *build, const char *file, bool quiet)
{
	static const char *const texts[][2] = {
		{ "image", "t" },           { "target", "target" },   { "network", "networkmode" },
		{ "platform", "platform" }, { "stack", "meshStack" },
	};
	static const char *const objects[][2] = { { "args", "buildargs" },
		                                  { "labels", "labels" },
		                                  { "aliases", "meshAliases" },
		                                  { "cache_from", "cachefrom" },
		                                  { "ulimits_list", "ulimits" } };
	static const char *const switches[][2] = {
		{ "no_cache", "nocache" }, { "pull", "pull" },           { "force_rm", "forcerm" },
		{ "squash", "squash" },    { "limited", "meshLimited" },
	};
	struct buf url = { 0 };

	buf_printf(&url, "/build?version=1&q=%d%s", quiet, json_is_false(jo(build, "rm")) ? "&rm=0" : "");
	add_query(&url, "dockerfile", file);
	for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
		if (jb(build, switches[i][0]))
			add_query(&url, switches[i][1], "1");
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (*js(build, texts[i][0]))
			add_query(&url, texts[i][1], js(build, texts[i][0]));
	add_list(&url, "t", jo(build, "tags"));
	add_list(&url, "extrahosts", jo(build, "extra_hosts"));
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++) {
		CLEAN_FREE char *text = jo(build, objects[i][0]) ? json_line(jo(build, objects[i][0])) : NULL;
		if (text && !streq(text, "{}") && !streq(text, "[]"))
			add_query(&url, objects[i][1], text);
	}
	if (jo(build, "bases"))
		add_query(&url, "meshBases", "1");
	if (ji(build, "shm_size"))
		buf_printf(&url, "&shmsize=%lld", (long long)ji(build, "shm_size"));
	return buf_take_str(&url);
}

int build_send(struct cli *c, const json_t *build, struct build_context *x, char **id, struct mesh_err *err)
{
	bool quiet = flag_bool(c, "quiet");
	CLEAN_FREE char *url = build_url(build, x->file, quiet);
	CLEAN_FREE char *auth = registry_config(), *headers = xasprintf("X-Registry-Config: %s\r\n", auth);
	struct http_request req = {
		.method = "POST", .path = url, .type = "application/x-tar", .body_fd = x->fd, .headers = headers
	};

	return build_context_close(x, image_build_messages(c, &req, quiet ? NULL : stdout, id, jo(build, "bases"), err),
	                           err);
}

/* ---- the command ---- */

/* A name alone takes its value from the environment; without one there, the Dockerfile's default holds. */
static json_t *build_args(const struct str_list *given)
{
	json_t *args = spec_labels(given);

	for (size_t i = 0; i < given->n; i++)
		if (!strchr(given->v[i], '='))
			json_object_set_new(args, given->v[i], json_string(getenv(given->v[i])) ?: json_null());
	return args;
}

static int options_of(struct cli *c, json_t *build, struct mesh_err *err)
{
	static const char *const texts[] = { "network", "platform", "target" };
	static const char *const switches[][2] = { { "force-rm", "force_rm" },
		                                   { "no-cache", "no_cache" },
		                                   { "pull", "pull" },
		                                   { "rm", "rm" },
		                                   { "squash", "squash" } };
	json_t *ulimits = json_array();

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		jset(build, texts[i], json_string(flag_str(c, texts[i])));
	for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
		jset(build, switches[i][1], json_boolean(flag_bool(c, switches[i][0])));
	jset(build, "tags", spec_list(flag_list(c, "tag")));
	jset(build, "cache_from", spec_list(flag_list(c, "cache-from")));
	jset(build, "extra_hosts", spec_extra_hosts(flag_list(c, "add-host")));
	jset(build, "args", build_args(flag_list(c, "build-arg")));
	spec_warn_of_labels(flag_list(c, "label"), LABEL_IMAGE);
	jset(build, "labels", spec_labels(flag_list(c, "label")));
	jset(build, "shm_size", json_integer(flag_int(c, "shm-size")));
	jset(build, "ulimits_list", ulimits);
	return spec_each(flag_list(c, "ulimit"), spec_ulimit, ulimits, err);
}

static int open_context(struct cli *c, struct build_context *x, struct mesh_err *err)
{
	const char *dir = c->args[0], *file = flag_str(c, "file");
	CLEAN_FREE char *usual = xasprintf("%s/Dockerfile", dir), *lower = xasprintf("%s/dockerfile", dir);
	struct bytes in = { 0 };

	if (streq(dir, "-") && streq(file, "-"))
		return mesh_fail(err, MESH_E_INVALID, "standard input cannot be both the context and the Dockerfile");
	if (streq(dir, "-"))
		return build_context_open_stdin(x, file, err);
	if (access(dir, F_OK) && (url_rest(dir) || !strncmp(dir, "git@", 4) || !strncmp(dir, "github.com/", 11)))
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"the context %.200s is an address: clone it and name its directory, or pipe an archive "
			"into 'meshctl build -'",
			dir);
	if (!*file)
		file = access(usual, F_OK) && !access(lower, F_OK) ? lower : usual;
	if (!streq(file, "-"))
		return build_context_open(x, dir, file, NULL, err);
	int rc = read_input("-", DOCKERFILE_MAX_BYTES, &in, err);
	CLEAN_FREE char *text = in.n ? xstrndup((char *)in.p, in.n) : xstrdup("");
	free(in.p);
	return rc ? rc : build_context_open(x, dir, NULL, text, err);
}

static int run_build(struct cli *c, struct mesh_err *err)
{
	const char *id_file = flag_str(c, "iidfile");
	JSON_CLEAN build = json_object();
	CLEAN_FREE char *id = NULL;
	struct build_context x;
	int rc = options_of(c, build, err);

	/* After a build that fails, a script must not find the id of an earlier one. */
	if (!rc && *id_file && truncate(id_file, 0) && errno != ENOENT && errno != EINVAL)
		rc = mesh_fail(err, -errno, "%s", id_file);
	if (!rc)
		rc = open_context(c, &x, err);
	if (!rc)
		rc = build_send(c, build, &x, &id, err);
	if (!rc && id && flag_bool(c, "quiet"))
		printf("%s\n", id);
	if (rc || !*id_file)
		return rc;
	FILE *f = id ? fopen(id_file, "we") : NULL;
	if (!f || (fputs(id, f) < 0) | fclose(f))
		return id ? mesh_fail(err, -errno, "%s", id_file)
		          : mesh_fail(err, MESH_E_PROTOCOL, "the daemon has not named the image's id");
	return 0;
}

static const struct flag flags[] = {
	{ "add-host", 0, F_LIST, NULL, NULL, "Add a custom host-to-IP mapping (host:ip)" },
	{ "build-arg", 0, F_LIST, NULL, NULL,
	  "Set a variable of the build (NAME=VALUE, or NAME from the environment)" },
	{ "cache-from", 0, F_LIST, "strings", NULL, "Images to consider as cache sources", "image" },
	{ "file", 'f', F_STR, NULL, NULL, "The Dockerfile, or - for standard input (default PATH/Dockerfile)" },
	{ "force-rm", 0, F_BOOL, NULL, NULL, "Always remove intermediate containers" },
	{ "iidfile", 0, F_STR, NULL, NULL, "Write the image ID to the file" },
	{ "label", 0, F_LIST, NULL, NULL, "Set metadata for the image" },
	{ "network", 0, F_STR, NULL, NULL, "Network of the RUN steps: host, none or container:NAME", "host none" },
	{ "no-cache", 0, F_BOOL, NULL, NULL, "Run every step anew" },
	{ "platform", 0, F_STR, NULL, NULL, "Platform of the image (linux/amd64)" },
	{ "pull", 0, F_BOOL, NULL, NULL, "Always try to pull newer base images" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Print only the image ID" },
	{ "rm", 0, F_BOOL, NULL, "true", "Remove intermediate containers after a successful build" },
	{ "shm-size", 0, F_BYTES, NULL, NULL, "Size of /dev/shm" },
	{ "squash", 0, F_BOOL, NULL, NULL, "Make one layer of the new ones" },
	{ "tag", 't', F_LIST, NULL, NULL, "Name of the image (name[:tag])" },
	{ "target", 0, F_STR, NULL, NULL, "The stage to build" },
	{ "ulimit", 0, F_LIST, "ulimit", NULL, "Limits of the RUN steps (nofile=1024:2048)" },
};

const struct command cmd_build = {
	.name = "build",
	.usage = "PATH | -",
	.summary = "Build an image from a Dockerfile",
	.more = "Sends the files of PATH, without those that its .dockerignore names, to the node, which\n"
		"builds with buildah. With -, standard input is a tar archive or a Dockerfile alone.\n"
		"Services can use the image at once: other nodes fetch it from this one.",
	FLAGS(flags),
	.refused = "cgroup-parent cpu-period cpu-quota cpu-shares cpuset-cpus cpuset-mems memory memory-swap",
	.run = run_build,
	.min = 1,
	.max = 1,
	.example = "  meshctl build -t web:2 .\n"
		   "  meshctl build -t web:2 -f deploy/web.Dockerfile --build-arg VERSION=2 src",
};
