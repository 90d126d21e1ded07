/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker build, for either version of the builder, with the context as an archive: converts the request to arguments of buildah. */
#include <sys/param.h>
#include <sys/resource.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/api/common/body.h"
#include "control/api/common/buildkit.h"
#include "control/api/images/build_limits.h"
#include "control/api/images/images.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/container/container_values.h"

struct building {
	struct req *r; /* a reference, which keeps the uploaded context */
	struct images *images;
	struct stream *stream;
	bool began, done, quiet, buildkit;
	bool tells_bases;
	struct str_list tags;
};

static void building_free(struct building *b)
{
	if (!b->done || b->stream)
		return;
	strs_clear(&b->tags);
	req_unref(b->r);
	free(b);
}

static void on_client_gone(void *arg)
{
	images_abandon(((struct building *)arg)->images, arg);
}

static void on_closed(void *arg)
{
	struct building *b = arg;
	b->stream = NULL;
	if (b->done)
		building_free(b);
	else
		on_client_gone(b);
}

static void say(struct building *b, json_t *o)
{
	static const struct stream_ops ops = { .closed = on_closed };
	char *text = json_dumps(o, JSON_COMPACT);
	json_decref(o);
	if (!b->began && req_live(b->r)) {
		b->began = true;
		b->stream = req_stream(b->r, 200, "application/json", &ops, b);
	}
	/* A build has few lines: no need to wait for a slow client. */
	if (b->stream && text) {
		(void)stream_write(b->stream, text, strlen(text));
		(void)stream_write(b->stream, "\r\n", 2);
	}
	free(text);
}

static void say_text(struct building *b, const char *fmt, ...) MESH_PRINTF(2, 3);
static void say_text(struct building *b, const char *fmt, ...)
{
	char text[2100];
	FORMAT_ARGS(text, fmt);
	say(b, json_pack("{s:s}", "stream", text));
}

static void on_line(void *arg, const struct images_line *line)
{
	struct building *b = arg;
	if (line->kind == IMAGES_LINE_BASE) {
		if (b->tells_bases)
			say(b, json_pack("{s:s}", "meshBase", line->text));
	} else if (!b->quiet) {
		say_text(b, "%s\n", line->text);
	}
}

static void on_built(void *arg, int code, const struct image *i, const struct mesh_err *err)
{
	struct building *b = arg;
	char full[512], name[512];
	if (code) {
		const char *why = mesh_err_text(err, code);
		if (!b->began && req_live(b->r))
			req_fail(b->r, code, err);
		else
			say(b, json_pack("{s:{s:s},s:s}", "errorDetail", "message", why, "error", why));
	} else {
		say(b, json_pack("{s:s*,s:{s:s}}", "id", b->buildkit ? "moby.image.id" : NULL, "aux", "ID", i->id));
		if (b->quiet)
			say_text(b, "%s\n", i->id);
		else
			say_text(b, "Successfully built %.12s\n", i->id + 7);
		for (size_t k = 0; k < b->tags.n; k++) {
			if (image_ref_normalize(b->tags.v[k], full, NULL))
				continue;
			image_ref_familiar(full, name);
			if (b->r->api)
				image_event(b->r->api, "tag", i->id, name);
			if (!b->quiet)
				say_text(b, "Successfully tagged %s\n", name);
		}
	}
	b->done = true;
	if (b->stream)
		stream_end(b->stream);
	else
		building_free(b);
}

/*
 * Appends "--flag KEY=VALUE" for each member of a JSON object in the query. If the value is null, appends "--flag KEY",
 * and buildah takes the value from its environment.
 */
static int add_pairs(struct req *r, const char *key, const char *flag, struct str_list *args, struct mesh_err *err)
{
	const char *text = req_query(r, key), *name;
	json_t *o = text && *text ? json_loads(text, 0, NULL) : NULL, *v;
	if (text && *text && !streq(text, "null") && !json_is_object(o)) {
		json_decref(o);
		return mesh_fail(err, MESH_E_INVALID, "%s is not a JSON object", key);
	}
	json_object_foreach(o, name, v) {
		CLEAN_FREE char *pair =
			json_is_string(v) ? xasprintf("%s=%s", name, json_string_value(v)) : xstrdup(name);
		strs_add(args, flag);
		strs_add(args, pair);
	}
	json_decref(o);
	return 0;
}

/* meshAliases: {"base:1": "localhost/shop/base:1"} */
static int read_aliases(struct req *r, struct str_map *out, struct mesh_err *err)
{
	constexpr size_t ALIASES_MAX = 1000;
	const char *text = req_query(r, "meshAliases");
	const char *name;
	json_t *value;
	char normal[512];

	if (!text)
		return 0;
	json_auto_t *all = json_loads(text, 0, NULL);
	if (!json_is_object(all) || json_object_size(all) > ALIASES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "meshAliases is not a JSON object of at most %zu names",
		                 ALIASES_MAX);

	json_object_foreach(all, name, value) {
		int rc = image_ref_normalize(json_string_value(value) ?: "", normal, err);
		if (rc)
			return mesh_wrap(err, rc, "meshAliases");
		smap_set(out, name, json_string_value(value));
	}
	return 0;
}

static void add_texts(struct req *r, struct str_list *args)
{
	static const struct {
		const char *key, *flag, *unless;
	} texts[] = { { "target", "--target", "" },
		      { "platform", "--platform", "" },
		      { "shmsize", "--shm-size", "0" } };
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		const char *v = req_query(r, texts[i].key);
		if (!v || !*v || streq(v, texts[i].unless))
			continue;
		strs_add(args, texts[i].flag);
		strs_add(args, v);
	}
}

static int add_hosts(struct req *r, struct str_list *args, struct mesh_err *err)
{
	CLEAN_STRS struct str_list hosts = { 0 };
	int rc = 0;
	req_query_all(r, "extrahosts", &hosts);
	for (size_t i = 0; i < hosts.n && !rc; i++) {
		rc = spec_refuse_name("extra host", hosts.v[i], err);
		strs_add(args, "--add-host");
		strs_add(args, hosts.v[i]);
	}
	return rc;
}

/* buildah 1.39 raises these limits to 2^20 for the steps, and fails where it may not. A later --ulimit wins. */
static void add_own_limit(struct str_list *args, const char *name, int resource, rlim_t most)
{
	struct rlimit own;
	if (getrlimit(resource, &own) || own.rlim_max >= 1 << 20)
		return;
	int n = (int)MIN(own.rlim_max, most);
	CLEAN_FREE char *limit = xasprintf("%s=%d:%d", name, n, n);
	strs_add(args, "--ulimit");
	strs_add(args, limit);
}

/* buildah 1.28 lowers its own limit of processes to this. */
static rlim_t pid_max(void)
{
	CLEAN_BUF struct buf b = { 0 };
	rlim_t n = fs_read("/proc/sys/kernel/pid_max", 32, &b, NULL) ? RLIM_INFINITY : strtoul(buf_str(&b), NULL, 10);
	return n;
}

/* ulimits: [{"Name": "nofile", "Soft": 100, "Hard": 200}] */
static int add_ulimits(struct req *r, struct str_list *args, struct mesh_err *err)
{
	const char *text = req_query(r, "ulimits");
	add_own_limit(args, "nofile", RLIMIT_NOFILE, RLIM_INFINITY);
	add_own_limit(args, "nproc", RLIMIT_NPROC, pid_max());
	if (!text || !*text || streq(text, "null"))
		return 0;
	json_t *all = json_loads(text, 0, NULL), *u;
	size_t i;
	int rc = json_is_array(all) ? 0 : mesh_fail(err, MESH_E_INVALID, "ulimits is not a JSON list");
	json_array_foreach(all, i, u) {
		CLEAN_FREE char *limit =
			xasprintf("%s=%lld:%lld", body_text(u, "Name"), (long long)body_number(u, "Soft"),
		                  (long long)body_number(u, "Hard"));
		if (!rc && !md_rlimit_find(body_text(u, "Name")))
			rc = mesh_fail(err, MESH_E_INVALID, "invalid ulimit type: \"%.40s\"", body_text(u, "Name"));
		strs_add(args, "--ulimit");
		strs_add(args, limit);
	}
	json_decref(all);
	return rc;
}

/* With the isolation "chroot", buildah leaves the steps in the daemon's cgroup and drops these limits. */
static int refuse_limits(struct req *r, struct mesh_err *err)
{
	static const char *const keys[] = { "memory",     "memswap",    "cpushares",    "cpuquota",   "cpuperiod",
		                            "cpusetcpus", "cpusetmems", "cgroupparent", "securityopt" };
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		const char *v = req_query(r, keys[i]);
		bool unset = !v || !*v || streq(v, "-1") || (streq(v, "0") && !starts_with(keys[i], "cpuset"));
		if (!unset)
			return mesh_fail(
				err, MESH_E_UNSUPPORTED,
				"the build option %s is not supported: the steps of a build run in no container of "
				"their own; build without it",
				keys[i]);
	}
	return 0;
}

/* Steps are taken from the cache, unless the request names images for that and none of them is here. */
static bool may_cache(struct req *r)
{
	const char *text = req_query(r, "cachefrom");
	json_t *from = text && *text ? json_loads(text, 0, NULL) : NULL, *v;
	bool here = !json_array_size(from);
	size_t i;
	json_array_foreach(from, i, v)
		here = here || (json_is_string(v) && images_find(api_images(r->api), json_string_value(v)));
	json_decref(from);
	return here && !req_flag(r, "nocache");
}

/* The network of the RUN steps. *netns: as in struct images_build; the caller frees it. */
static int take_network(struct req *r, char **netns, struct mesh_err *err)
{
	const char *mode = req_query(r, "networkmode");
	struct agent_container c;
	if (!mode || !*mode || streq(mode, "default") || streq(mode, "host") || streq(mode, "bridge"))
		return 0;
	if (streq(mode, "none")) {
		*netns = xstrdup("");
		return 0;
	}
	if (!starts_with(mode, "container:"))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network %.100s: a build has the network host, none or container:NAME", mode);
	int rc = agent_find_container(api_agent(r->api), mode + 10, &c, err);
	if (!rc && c.pid <= 0)
		rc = mesh_fail(err, MESH_E_CONFLICT, "cannot join network of a non running container: %s", c.id);
	if (!rc)
		*netns = xasprintf("/proc/%d/ns/net", c.pid);
	return rc;
}

static void add_switches(struct req *r, struct str_list *args)
{
	strs_add(args, "--layers"); /* one for each step, as docker build makes them */
	if (!may_cache(r))
		strs_add(args, "--no-cache");
	strs_add(args, "--pull=false"); /* images_build pulls what is missing */
	strs_add(args, "--identity-label=false");
	if (req_flag(r, "squash"))
		strs_add(args, "--squash");
	strs_add(args,
	         "--force-rm"); /* the container of a failed step would stay mounted, and no client can reach it */
}

/* outputs: [{"Type": "local", "Attrs": {}}]. The type "moby" is an image of this node. */
static bool wants_other_output(struct req *r)
{
	const char *text = req_query(r, "outputs");
	json_t *all = text && *text ? json_loads(text, JSON_DECODE_ANY, NULL) : json_null(), *v;
	bool other = !json_is_array(all) && !json_is_null(all);
	size_t i;
	json_array_foreach(all, i, v)
		other = other || !streq(body_text(v, "Type"), "moby") || body_has(v, "Attrs");
	json_decref(all);
	return other;
}

static int check(struct req *r, const struct str_list *tags, struct mesh_err *err)
{
	const char *remote = req_query(r, "remote");
	char normal[512];
	int rc = 0;
	if (streq(remote, "client-session") || streq(remote, "upload-request"))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "BuildKit is not supported for this client, which keeps the context to "
		                 "itself: " BUILDKIT_INSTEAD);
	if (wants_other_output(r))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "a build gives an image of this node and no other output: `docker buildx build "
		                 "--output` runs BuildKit in a container");
	if (remote && *remote)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "building from an address is not supported: fetch it and build the directory");
	if (r->upload_error)
		return mesh_fail(err, -r->upload_error, "cannot keep the context");
	if (!r->upload_path)
		return mesh_fail(err, MESH_E_INVALID, "the request has no context");
	for (size_t i = 0; i < tags->n && !rc; i++)
		rc = image_ref_normalize(tags->v[i], normal, err);
	return rc;
}

void api_build(struct req *r)
{
	struct images_build spec = { 0 };
	struct stack_build stack __attribute__((cleanup(build_limits_fini))) = { 0 };
	struct mesh_err err = { 0 };
	const char *file = req_query(r, "dockerfile");
	CLEAN_FREE char *netns = NULL;
	if (!need_images(r))
		return;
	req_query_all(r, "t", &spec.tags);
	int rc = check(r, &spec.tags, &err);
	if (!rc)
		rc = add_pairs(r, "buildargs", "--build-arg", &spec.args, &err);
	if (!rc)
		rc = add_pairs(r, "labels", "--label", &spec.args, &err);
	if (!rc)
		rc = read_aliases(r, &spec.aliases, &err);
	if (!rc)
		rc = refuse_limits(r, &err);
	if (!rc)
		rc = add_ulimits(r, &spec.args, &err);
	if (!rc)
		rc = add_hosts(r, &spec.args, &err);
	if (!rc)
		rc = take_network(r, &netns, &err);
	if (!rc)
		rc = build_limits_read(r, &stack, &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		struct building *b = XNEW(struct building);
		b->r = req_ref(r);
		b->quiet = req_flag(r, "q");
		b->tells_bases = req_flag(r, "meshBases");
		b->buildkit = streq(req_query(r, "version"), "2");
		strs_add_all(&b->tags, &spec.tags);
		add_texts(r, &spec.args);
		if (netns && *netns) { /* the resolver of the cluster's tasks and of containers */
			strs_add(&spec.args, "--dns");
			strs_add(&spec.args, "127.0.0.11");
		}
		spec.netns = netns;
		char *one = image_auth_as_config(req_header(r, "X-Registry-Auth"));
		spec.auth = req_header(r, "X-Registry-Config") ? req_header(r, "X-Registry-Config") : one;
		spec.pull = req_flag(r, "pull");
		add_switches(r, &spec.args);
		spec.context = r->upload_path;
		spec.file = file && *file ? file : "Dockerfile";
		b->images = api_images(r->api);
		req_watch(r, on_client_gone, b);
		images_build_for_stack(b->images, &spec, stack.stack ? &stack : NULL, on_line, on_built, b);
		free_secret(one);
	}
	strs_clear(&spec.args);
	strs_clear(&spec.tags);
	smap_clear(&spec.aliases);
}
