/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs mesh-registry (control/helpers/registry/registry.h) for jobs; and the jobs that only ask a registry. */
#include "base/text/base64.h"
#include "control/image/images_int.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "base/text/url.h"
#include "control/helpers/registry/registry.h"

#define INSECURE_FILE "/etc/mesh/insecure-registries"

static void add_hosts(const char *list, struct str_list *out)
{
	for (const char *p = list; p && *p;) {
		p += strspn(p, ", \t\r\n");
		size_t len = strcspn(p, ", \t\r\n");
		CLEAN_FREE char *host = xstrndup(p, len);
		if (len && !strs_has(out, host))
			strs_add(out, host);
		p += len;
	}
}

void images_insecure_registries(struct str_list *out)
{
	CLEAN_BUF struct buf file = { 0 };
	add_hosts(getenv("MESH_INSECURE_REGISTRIES"), out);
	if (!fs_read(INSECURE_FILE, STORE_FILE_MAX, &file, NULL))
		add_hosts(buf_str(&file), out);
}

static bool is_insecure(const char *normalized)
{
	CLEAN_FREE char *host = xstrndup(normalized, strcspn(normalized, "/"));
	CLEAN_STRS struct str_list named = { 0 };
	images_insecure_registries(&named);
	return image_ref_on_loopback(normalized) || strs_has(&named, host);
}

void images_set_mirrors(struct images *im, const struct str_list *urls)
{
	im->mirrors = *urls;
}

const struct str_list *images_mirrors(const struct images *im)
{
	return &im->mirrors;
}

/* Adds the options of the commands that read images. */
static void add_sources(const struct job *j, struct str_list *args)
{
	const struct str_list *mirrors = &j->im->mirrors;
	strs_add(args, "-s");
	strs_add(args, j->im->dir);
	for (size_t i = 0; i < mirrors->n && starts_with(j->ref, "docker.io/"); i++) {
		strs_add(args, is_insecure(url_rest(mirrors->v[i])) ? "-I" : "-M");
		strs_add(args, mirrors->v[i]);
	}
}

/* Writes X-Registry-Auth as an authfile for one registry. */
static int write_auth(const struct job *j, const char *path, struct mesh_err *err)
{
	CLEAN_FREE char *host = xstrndup(j->ref, strcspn(j->ref, "/")), *json = NULL;
	int rc = image_auth_file(host, j->auth, &json, err);
	if (!rc)
		rc = fs_write(path, json, strlen(json), 0600, FS_CACHED, err);
	if (json)
		mesh_wipe(json, strlen(json));
	return rc;
}

int registry_run(struct job *j, const char *verb, const struct str_list *more, child_line line, child_done done)
{
	CLEAN_FREE char *shim = xstrdup(j->im->shim), *program = xasprintf("%s/mesh-registry", dirname(shim)),
			*auth = xasprintf("%s/auth.json", j->tmp);
	const char *const first[] = { "mesh-registry", verb, "-a", auth };
	CLEAN_STRS struct str_list args = { 0 };
	struct mesh_err err = { 0 };
	int rc = write_auth(j, auth, &err);
	if (rc) {
		job_fail(j, rc, "%s", err.msg);
		return rc;
	}
	for (size_t i = 0; i < ARRAY_SIZE(first); i++)
		strs_add(&args, first[i]);
	if (is_insecure(j->ref))
		strs_add(&args, "-i");
	if (!streq(verb, "push") && !streq(verb, "login"))
		add_sources(j, &args);
	strs_add_all(&args, more);
	job_run_list(j, program, &args, line, done);
	return 0;
}

bool registry_is_error(const char *line)
{
	return starts_with(line, REGISTRY_ERROR " ") || starts_with(line, CAUSE_LINE);
}

void registry_say(void *job, const char *line)
{
	if (!registry_is_error(line))
		job_say(job, "%s", line);
}

void registry_failed(struct job *j, int code, struct buf *errout)
{
	enum cause cause = cause_in_output(buf_str(errout));

	char *text = (char *)(uintptr_t)child_complaint(errout), *end = text;
	long said = strncmp(text, REGISTRY_ERROR " ", sizeof(REGISTRY_ERROR))
	                    ? 0
	                    : strtol(text + sizeof(REGISTRY_ERROR), &end, 10);
	if (said == -ENOSPC)
		job_fail(j, -ENOSPC, NO_SPACE, j->im->dir);
	else if (said < 0 && said >= INT_MIN)
		job_fail_as(j, cause, (int)said, "%s", end + strspn(end, " "));
	else
		job_fail(j, MESH_E_RUNTIME, "mesh-registry failed with status %d: %s", code, text);
}

static void ask(struct job *j, const char *verb, child_done done)
{
	if (!job_make_tmp(j))
		(void)registry_run(j, verb, &(struct str_list){ &j->ref, 1 }, NULL, done); /* it fails the job itself */
}

/* ---- inspect, digest ---- */

struct inspect {
	struct job job;
	images_inspect_cb cb;
	void *arg;
};

static bool inspect_failing(struct job *j, struct mesh_err *err)
{
	struct inspect *q = CONTAINER_OF(j, struct inspect, job);
	q->cb(q->arg, err->code, NULL, err);
	return false;
}

static const struct job_type inspect_type = { sizeof(struct inspect), QUEUE_QUESTIONS, .failing = inspect_failing };
static const struct job_type digest_type = { sizeof(struct inspect), QUEUE_NONE, .failing = inspect_failing };

static struct job *inspect_new(struct images *im, const struct job_type *type, images_inspect_cb cb, void *arg)
{
	struct inspect *q = job_new(im, type, NULL, NULL, NULL);
	q->cb = cb;
	q->arg = arg;
	return &q->job;
}

static void inspect_end(struct job *j, const struct image_remote *r)
{
	struct inspect *q = CONTAINER_OF(j, struct inspect, job);
	q->cb(q->arg, 0, r, NULL);
	job_end(j, 0, NULL, NULL);
}

/* text: "DIGEST MEDIATYPE SIZE", then for each platform "OS ARCHITECTURE". */
static void on_inspected(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct image_remote r = { 0 };
	struct VEC(struct md_platform) platforms = { 0 };
	char *save = NULL, *line = strtok_r((char *)(uintptr_t)buf_str(out), "\n", &save);
	long long size = 0;
	if (code || !line || sscanf(line, "%71s %95s %lld", r.digest, r.media_type, &size) != 3 ||
	    !registry_is_digest(r.digest)) {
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
	inspect_end(j, &r);
	vec_fini(&platforms);
}

static void start_inspect(struct job *j)
{
	ask(j, "inspect", on_inspected);
}

void images_inspect_remote(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg)
{
	job_queue_remote(inspect_new(im, &inspect_type, cb, arg), ref, auth, start_inspect);
}

static void on_digest(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct image_remote r = { 0 };
	if (code || j->im->closing || sscanf(buf_str(out), "%71s", r.digest) != 1 || !registry_is_digest(r.digest))
		registry_failed(j, code, errout);
	else
		inspect_end(j, &r);
}

void registry_ask_digest(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg)
{
	struct job *j = inspect_new(im, &digest_type, cb, arg);
	j->ref = xstrdup(ref);
	j->auth = xstrdup(auth);
	vec_push(&im->running, j);
	if (im->closing)
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	else
		ask(j, "digest", on_digest);
}

/* ---- login ---- */

static const struct job_type login_type = { sizeof(struct job), QUEUE_QUESTIONS };

static void on_logged_in(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	if (code) {
		registry_failed(j, code, errout);
		return;
	}
	const struct waiter *w = j->waiters.data;
	w->progress(w->arg, &(struct images_line){ .text = buf_str(out) });
	mesh_wipe(out->data, out->len);
	job_end(j, 0, NULL, NULL);
}

static void start_login(struct job *j)
{
	ask(j, "login", on_logged_in);
}

void images_login(struct images *im, const char *host, const char *json, images_progress accepted, images_cb cb,
                  void *arg)
{
	struct buf auth = { 0 };
	struct job *j = job_new(im, &login_type, accepted, cb, arg);
	base64_encode(&auth, json, strlen(json));
	j->auth = buf_take_str(&auth);
	j->ref = xasprintf("%s/", host);
	job_queue(j, start_login);
}
