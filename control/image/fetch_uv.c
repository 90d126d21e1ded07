/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Pulls an image, or inspects one at its registry, with mesh-registry (control/helpers/registry/registry.h). Layers are
 * unpacked while they arrive. All files are in a temporary directory, which images_open deletes after a crash.
 */
#include "control/image/images_int.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fs.h"
#include "control/helpers/registry/registry.h"

#define INSECURE_FILE "/etc/mesh/insecure-registries"

static void on_stderr(void *arg, const char *line)
{
	struct job *j = arg;
	if (*line && !strstr(line, "level="))
		job_say(j, "%s", line);
}

void job_run(struct job *j, const char *const *argv, child_done done)
{
	child_run(j->im->loop, argv, on_stderr, done, j);
}

/* Ends the job with the reason that a failed child gave. */
static void tool_failed(struct job *j, int code, struct buf *errout)
{
	const char *text = child_complaint(errout);
	char familiar[512] = "";
	if (j->ref)
		image_ref_familiar(j->ref, familiar);
	if (code < 0)
		job_fail(j, MESH_E_RUNTIME, "%s%s", text, j->kind == JOB_PUSH ? " (package skopeo)" : "");
	else if (strcasestr(text, "no space left on device"))
		job_fail(j, -ENOSPC, "no space left on the device of '%s'; nothing was kept", j->im->dir);
	else if (j->kind == JOB_LOAD)
		job_fail(j, MESH_E_INVALID, "cannot load the archive: %s", *text ? text : "not an image archive");
	else if (j->kind == JOB_MAKE)
		job_fail(j, MESH_E_INVALID, "cannot read the new layer: %s", text);
	else if (strstr(text, "unauthorized") || strstr(text, "authentication required") || strstr(text, "denied"))
		job_fail(j, MESH_E_UNAUTHORIZED, "pull access denied for %s: unauthorized: authentication required",
		         familiar);
	else
		job_fail(j, MESH_E_NOT_FOUND, "No such image: %s (%s)", familiar, text);
}

bool job_step_ok(struct job *j, int code, struct buf *errout)
{
	if (j->im->closing) {
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
		return false;
	}
	if (code)
		tool_failed(j, code, errout);
	return code == 0;
}

/* ---- reaching a registry ---- */

int job_make_tmp(struct job *j)
{
	j->tmp = xasprintf("%s/.tmp-XXXXXX", j->im->dir);
	if (mkdtemp(j->tmp))
		return 0;
	int rc = -errno;
	free(TAKE(j->tmp));
	job_fail(j, rc, "cannot make a directory in '%s': %s", j->im->dir, strerror(-rc));
	return rc;
}

static bool list_has_host(const char *list, const char *host, size_t n)
{
	for (const char *p = list; p && *p;) {
		p += strspn(p, ", \t\r\n");
		size_t len = strcspn(p, ", \t\r\n");
		if (len == n && strncmp(p, host, n) == 0)
			return true;
		p += len;
	}
	return false;
}

static bool is_insecure(const char *normalized)
{
	size_t n = strcspn(normalized, "/");
	struct buf b = { 0 };
	bool yes =
		image_ref_on_loopback(normalized) || list_has_host(getenv("MESH_INSECURE_REGISTRIES"), normalized, n);
	if (!yes && fs_read(INSECURE_FILE, CHILD_OUT_MAX, &b, NULL) == 0)
		yes = list_has_host(buf_str(&b), normalized, n);
	buf_fini(&b);
	return yes;
}

/* Writes X-Registry-Auth as an authfile for one registry. */
static int write_auth(struct job *j, const char *auth)
{
	struct mesh_err err = { 0 };
	char host[256];
	snprintf(host, sizeof(host), "%.*s", (int)strcspn(j->ref, "/"), j->ref);
	if (streq(host, "docker.io"))
		snprintf(host, sizeof(host), "https://index.docker.io/v1/");
	/* Without credentials the file is needed too: skopeo would use those of the user who runs meshd. */
	CLEAN_FREE char *json = NULL;
	int rc = image_auth_file(host, auth, &json, &err);
	j->auth = xasprintf("%s/auth.json", j->tmp);
	if (!rc)
		rc = fs_write(j->auth, json, strlen(json), 0600, FS_CACHED, &err);
	if (json)
		mesh_wipe(json, strlen(json));
	if (rc)
		job_fail(j, rc, "%s", err.msg);
	return rc;
}

/* Converts a name to an argument of skopeo. Leaves out the tag if there is a digest, because skopeo refuses both. */
static char *docker_transport(const char *ref)
{
	const char *at = strchr(ref, '@'), *slash = strrchr(ref, '/');
	size_t n = at ? (size_t)(at - ref) : strlen(ref);
	for (size_t i = n; at && i > (size_t)(slash - ref); i--)
		if (ref[i - 1] == ':') {
			n = i - 1;
			break;
		}
	return xasprintf("docker://%.*s%s", (int)n, ref, at ? at : "");
}

int job_reach_registry(struct job *j)
{
	char *auth = TAKE(j->auth);
	int rc = job_make_tmp(j);
	if (!rc)
		rc = write_auth(j, auth);
	if (auth)
		mesh_wipe(auth, strlen(auth));
	free(auth);
	if (rc)
		return rc;
	j->insecure = is_insecure(j->ref);
	j->src = docker_transport(j->ref);
	return 0;
}

/* ---- mesh-registry ---- */

static void run_registry(struct job *j, const char *verb, const char *const *more, child_line line, child_done done)
{
	CLEAN_FREE char *shim = xstrdup(j->im->shim), *program = xasprintf("%s/mesh-registry", dirname(shim));
	const char *argv[24] = { "mesh-registry", verb, "-a", j->auth, j->insecure ? "-i" : NULL };
	size_t n = 4 + j->insecure;
	while (*more)
		argv[n++] = *more++;
	child_run_as(j->im->loop, program, argv, line, done, j);
}

/* Fails the job with the code and text of the program's last line. */
static void registry_failed(struct job *j, int code, struct buf *errout)
{
	char *text = (char *)(uintptr_t)child_complaint(errout), *end = text;
	long said = strncmp(text, REGISTRY_ERROR " ", sizeof(REGISTRY_ERROR))
	                    ? 0
	                    : strtol(text + sizeof(REGISTRY_ERROR), &end, 10);
	if (said == MESH_E_CLOSED && j->failed)
		return; /* it was ended because a layer could not be unpacked */
	if (j->im->closing)
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	else if (said == -ENOSPC)
		job_fail(j, -ENOSPC, "no space left on the device of '%s'; nothing was kept", j->im->dir);
	else if (said < 0)
		job_fail(j, (int)said, "%s", end + strspn(end, " "));
	else
		job_fail(j, MESH_E_RUNTIME, "mesh-registry failed with status %d: %s", code, text);
}

/* ---- pull ---- */

/* Begins to unpack what the program has found. */
static void open_layout(struct job *j)
{
	j->box.path = xasprintf("%s/layout", j->tmp);
	j->box.layout = true;
	strs_clear(&j->hold); /* the image's own layers are held from here on */
	if (load_index(j))
		job_bring(j);
}

static void on_pull_line(void *arg, const char *line)
{
	struct job *j = arg;
	if (streq(line, REGISTRY_READY))
		open_layout(j);
	else if (strncmp(line, REGISTRY_ERROR " ", sizeof(REGISTRY_ERROR)))
		job_say(j, "%s", line);
}

static void on_pulled(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	char *digest = (char *)(uintptr_t)buf_str(out);
	digest[strcspn(digest, "\n")] = '\0';
	str_set(&j->digest, digest);
	if (code) /* recorded only, while layers are being unpacked */
		registry_failed(j, code, errout);
	j->fetching = false;
	if (j->box.layout)
		job_bring_rest(j);
	else if (j->failed)
		job_fail(j, j->failed, "%s", j->why.msg);
	else
		open_layout(j);
}

/* Writes which images and layers need not be fetched. The job holds the layers until it knows which its image has. */
static int write_have(struct job *j, const char *path)
{
	struct images *im = j->im;
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	for (size_t i = 0; i < im->all.len; i++)
		buf_printf(&b, "%s\n", im->all.data[i]->id);
	for (size_t i = 0; i < im->layers.len; i++) {
		if (!im->layers.data[i]->ready)
			continue;
		buf_printf(&b, "%s\n", im->layers.data[i]->hash);
		strs_add(&j->hold, im->layers.data[i]->hash);
	}
	int rc = fs_write(path, b.data, b.len, 0600, FS_CACHED, &err);
	buf_fini(&b);
	if (rc)
		job_fail(j, rc, "%s", err.msg);
	return rc;
}

static void start_pull(struct job *j)
{
	if (job_reach_registry(j))
		return;
	CLEAN_FREE char *have = xasprintf("%s/have", j->tmp), *layout = xasprintf("%s/layout", j->tmp),
			*keep = xasprintf("%s/.partial", j->im->dir);
	if (write_have(j, have))
		return;
	const char *path = strchr(j->ref, '/') + 1; /* after the registry's name */
	size_t n = strcspn(path, "@:");
	job_say(j, "%s: Pulling from %.*s", path[n] ? path + n + 1 : "", (int)n, path);
	j->fetching = true;
	run_registry(j, "pull",
	             (const char *[]){ "-k", keep, "-n", have, "-o", j->want[0][0] ? j->want[0] : "linux", "-m",
	                               j->want[1][0] ? j->want[1] : IMAGE_ARCH, "-v", j->want[2], j->ref, layout,
	                               NULL },
	             on_pull_line, on_pulled);
}

/* ---- inspect at the registry ---- */

/* text: "DIGEST MEDIATYPE SIZE", then for each platform "OS ARCHITECTURE". */
static void on_inspected(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct image_remote r = { 0 };
	struct VEC(struct md_platform) platforms = { 0 };
	char *save = NULL, *line = strtok_r((char *)(uintptr_t)buf_str(out), "\n", &save);
	long long size = 0;
	if (code || !line || sscanf(line, "%71s %95s %lld", r.digest, r.media_type, &size) != 3) {
		registry_failed(j, code, errout);
		return;
	}
	while ((line = strtok_r(NULL, "\n", &save))) {
		char *arch = strchr(line, ' ');
		if (!arch)
			continue;
		*arch++ = '\0';
		vec_push(&platforms, ((struct md_platform){ arch, line }));
	}
	r.size = size;
	r.platforms.v = platforms.data;
	r.platforms.n = platforms.len;
	j->inspect_cb(j->inspect_arg, 0, &r, NULL);
	vec_fini(&platforms);
	job_end(j, 0, NULL, NULL);
}

static void start_inspect(struct job *j)
{
	if (!job_reach_registry(j))
		run_registry(j, "inspect", (const char *[]){ j->ref, NULL }, NULL, on_inspected);
}

static void on_digest(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct image_remote r = { 0 };
	if (code || j->im->closing || sscanf(buf_str(out), "%71s", r.digest) != 1) {
		registry_failed(j, code, errout);
		return;
	}
	j->inspect_cb(j->inspect_arg, 0, &r, NULL);
	job_end(j, 0, NULL, NULL);
}

static void start_digest(struct job *j)
{
	if (!job_reach_registry(j))
		run_registry(j, "digest", (const char *[]){ j->ref, NULL }, NULL, on_digest);
}

/* ---- login ---- */

static void on_logged_in(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	if (code) {
		registry_failed(j, code, errout);
		return;
	}
	const struct waiter *w = j->waiters.data;
	w->progress(w->arg, buf_str(out));
	mesh_wipe(out->data, out->len);
	job_end(j, 0, NULL, NULL);
}

static void start_login(struct job *j)
{
	if (!job_reach_registry(j))
		run_registry(j, "login", (const char *[]){ j->ref, NULL }, NULL, on_logged_in);
}

void job_start(struct job *j)
{
	static void (*const starts[])(struct job *) = { start_pull, load_start,  start_inspect, make_start,
		                                        push_start, start_login, start_digest };
	starts[j->kind](j);
}
