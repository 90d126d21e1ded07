/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Pulls an image with mesh-registry. Layers are unpacked while they arrive. All files are in a temporary directory, which
 * images_open deletes after a crash.
 */
#include "control/image/pull.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/helpers/registry/registry.h"

/* ---- from the registry ---- */

/* Begins to unpack what the program has found. */
static void open_layout(struct unpack *u)
{
	CLEAN_FREE char *dir = xasprintf("%s/layout", u->job.tmp);
	u->documents = xasprintf("%s/manifests", dir);
	strs_clear(&u->job.hold); /* the image's own layers are held from here on */
	unpack_layout(u, dir);
}

/* The first line comes late, so that the API can answer with an error if the registry refuses the image. */
static void announce_source(struct job *j)
{
	const char *path = strchr(j->ref, '/') + 1; /* after the registry's name */
	size_t n = strcspn(path, "@:");
	if (!pull_of(j)->announced)
		job_say(j, "%s: Pulling from %.*s", path[n] ? path + n + 1 : "", (int)n, path);
	pull_of(j)->announced = true;
}

static void on_line(void *job, const char *line)
{
	if (!registry_is_error(line))
		announce_source(job);
	if (!streq(line, REGISTRY_READY))
		registry_say(job, line);
	else if (!pull_of(job)->unpack.archive.layout)
		open_layout(&pull_of(job)->unpack);
}

static void on_pulled(void *job, int code, struct buf *out, struct buf *errout)
{
	struct pull *p = pull_of(job);
	struct unpack *u = &p->unpack;
	p->digest = xstrndup(buf_str(out), strcspn(buf_str(out), "\n"));
	if (code || !registry_is_digest(p->digest)) /* only recorded, because layers may be being unpacked */
		registry_failed(job, code, errout);
	else
		announce_source(job);
	u->downloading = false;
	if (u->archive.layout || u->why.code)
		unpack_rest(u);
	else
		open_layout(u);
}

/* Writes which images and layers need not be fetched. The job holds the layers until it knows which its image has. */
static int write_have(struct job *j, const char *path)
{
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	strs_clear(&j->hold);
	layers_ready(j->im, &j->hold);
	for (size_t i = 0; i < j->im->all.len; i++)
		buf_printf(&b, "%s\n", j->im->all.data[i]->id);
	for (size_t i = 0; i < j->hold.n; i++)
		buf_printf(&b, "%s\n", j->hold.v[i]);
	int rc = fs_write(path, b.data, b.len, 0600, FS_CACHED, &err);
	buf_fini(&b);
	if (rc)
		job_fail_as(j, err.cause, rc, "%s", err.msg);
	return rc;
}

void pull_from_registry(struct job *j)
{
	struct pull *p = pull_of(j);
	struct unpack *u = &p->unpack;
	p->from = FROM_REGISTRY;
	free(TAKE(p->digest));
	unpack_clear(u);
	if (job_make_tmp(j))
		return;
	CLEAN_FREE char *have = xasprintf("%s/have", j->tmp), *layout = xasprintf("%s/layout", j->tmp),
			*keep = xasprintf("%s/.partial", j->im->dir);
	const char *os = *u->want[0] ? u->want[0] : "linux", *arch = *u->want[1] ? u->want[1] : IMAGE_ARCH;
	const char *more[] = { "-k", keep, "-n", have, "-o", os, "-m", arch, "-v", u->want[2], j->ref, layout };
	const struct str_list args = { (char **)(uintptr_t)more, ARRAY_SIZE(more) };
	if (!write_have(j, have) && !registry_run(j, "pull", &args, on_line, on_pulled))
		u->downloading = true;
}

/* ---- from anywhere ---- */

static int check_list(struct unpack *u, struct mesh_err *err)
{
	struct pull *p = pull_of(&u->job);
	if (u->parts.n != 1)
		return mesh_fail(err, MESH_E_INVALID, "it has %zu images instead of one", u->parts.n);
	strs_clear(&u->parts.v[0].tags);
	strs_add(&u->parts.v[0].tags, u->job.ref);
	return p->from == FROM_NODE ? node_check_list(p, err) : 0;
}

static int check_image(struct unpack *u, const struct image_config *c, struct mesh_err *err)
{
	struct pull *p = pull_of(&u->job);
	char want[3][32];
	memcpy(want, u->want, sizeof(want));
	want[2][0] = '\0'; /* struct image_config has no variant */
	/* If a name has no manifest list, a registry returns its image whatever platform is asked for. */
	if (*want[0] && image_platform_rank(want, c->os, c->architecture, NULL) < 0)
		return mesh_fail_as(
			err, CAUSE_PLATFORM, MESH_E_NOT_FOUND,
			"image with reference %s was found but does not match the specified platform: wanted %s, "
			"actual: %s/%s",
			u->job.ref, p->platform, c->os ? c->os : "", c->architecture ? c->architecture : "");
	if (p->from == FROM_NODE)
		return node_check_image(p, err);
	const char *digest = strchr(u->job.ref, '@');
	if (digest && !image_verify(u->documents, digest + 1, u->id))
		return mesh_fail(err, MESH_E_CORRUPT, "the registry has sent image %.19s, which was not asked for",
		                 u->id);
	return 0;
}

static bool failing(struct job *j, struct mesh_err *err)
{
	struct pull *p = pull_of(j);
	struct unpack *u = &p->unpack;
	if (p->from == FROM_NODE && !p->nodes_only && !j->im->closing && !j->abandoned && err->code != -ENOSPC) {
		log_warn("another node's image is of no use, asking the registry image=%s reason=\"%s\"", j->ref,
		         err->msg);
		pull_from_registry(j);
		return true;
	}
	/* mesh-registry ends with MESH_E_CLOSED when a layer could not be unpacked: that error stays. */
	if (u->downloading && (!u->why.code || err->code != MESH_E_CLOSED || j->im->closing))
		u->why = *err;
	return u->downloading;
}

/*
 * A pull may find an image that is here already, under another digest. Its documents join those of the image, so that
 * other nodes can get it by this digest too. If one cannot be kept, they ask the registry.
 */
static void add_documents(const struct images *im, const char *from, const struct image *img)
{
	CLEAN_FREE char *dir = image_dir(im, img->id), *to = xasprintf("%s/manifests", dir);
	CLEAN_DIR DIR *d = opendir(from);
	if (d)
		(void)mkdir(to, 0700);
	for (struct dirent *e; d && (e = readdir(d));) {
		CLEAN_FREE char *path = xasprintf("%s/%s", from, e->d_name), *new = xasprintf("%s/%s", to, e->d_name);
		CLEAN_BUF struct buf b = { 0 };
		if (e->d_name[0] != '.' && access(new, F_OK) && !fs_read(path, DOCUMENT_MAX, &b, NULL))
			(void)fs_write(new, b.data, b.len, 0600, FS_SYNC, NULL);
	}
}

static void stored(struct job *j, const struct new_image *n, struct image *img)
{
	const struct pull *p = pull_of(j);
	img->from_node = p->from == FROM_NODE;
	if (img->from_node && img->fetched && ID_EMPTY(img->origin))
		img->origin = p->fetch.origin;
	if (!n->dir)
		add_documents(j->im, p->unpack.documents, img);
	if (p->digest)
		image_add_digest(img, j->ref, p->digest);
}

static void announce(struct job *j, const struct new_image *)
{
	job_say(j, "Digest: %s", pull_of(j)->digest ? pull_of(j)->digest : "");
}

static void fini(struct job *j)
{
	struct pull *p = pull_of(j);
	unpack_clear(&p->unpack);
	strs_clear(&p->fetch.have);
	free(p->platform);
	free(p->digest);
	free(p->vouched);
}

static const struct job_type pull_type = {
	sizeof(struct pull),     QUEUE_PULLS,      .fini = fini,         .failing = failing,
	.resume = unpack_resume, .stored = stored, .announce = announce,
};
static const struct job_type find_type = { sizeof(struct job) };

/* The image may have been removed since the call of images_pull. */
static void find(struct job *j)
{
	const struct image *here = images_find(j->im, j->ref);
	if (here)
		job_end(j, 0, here, NULL);
	else
		job_fail_as(j, CAUSE_NO_IMAGE, MESH_E_NOT_FOUND, "No such image: %s", j->ref);
}

/* A pull that asks no registry yet takes the login of the caller that joins it. */
static bool fits_login(struct job *j, const char *auth)
{
	return !auth || pull_of(j)->nodes_only || streq(j->auth ? j->auth : "", auth);
}

static struct job *same_pull(struct job *const *v, size_t n, const char *name, const char *platform, const char *auth)
{
	for (size_t i = 0; i < n; i++)
		if (v[i]->type == &pull_type && !v[i]->abandoned && streq(v[i]->ref, name) &&
		    streq(pull_of(v[i])->platform, platform) && fits_login(v[i], auth))
			return v[i];
	return NULL;
}

/* auth is "" for a pull without a login, and NULL for any pull. */
static struct job *find_pull(const struct images *im, const char *ref, const char *platform, const char *auth)
{
	char name[512];
	if (image_ref_normalize(ref, name, NULL))
		return NULL;
	struct job *j = same_pull(im->running.data, im->running.len, name, platform, auth);
	return j ? j : same_pull(im->waiting.data, im->waiting.len, name, platform, auth);
}

static struct pull *pull_new(struct images *im, images_progress progress, images_cb cb, void *arg)
{
	struct pull *p = job_new(im, &pull_type, progress, cb, arg);
	p->unpack.pulls = true;
	p->unpack.check_list = check_list;
	p->unpack.check_image = check_image;
	return p;
}

bool pull_under_way(const struct images *im, const char *ref)
{
	return find_pull(im, ref, NULL, NULL) != NULL;
}

void pull_from_nodes_only(struct images *im, const char *ref, bool nameless, images_cb cb, void *arg)
{
	struct job *j = find_pull(im, ref, NULL, NULL);
	if (j) {
		vec_push(&j->waiters, ((struct waiter){ .cb = cb, .arg = arg }));
		return;
	}
	struct pull *p = pull_new(im, NULL, cb, arg);
	p->nodes_only = p->unpack.job.unasked = true;
	p->nameless = nameless;
	p->unpack.job.queue = QUEUE_TASKS;
	job_queue_remote(&p->unpack.job, ref, NULL, pull_from_node);
}

void images_pull(struct images *im, const char *ref, const char *platform, const char *auth, bool policy_always,
                 images_progress progress, images_cb cb, void *arg)
{
	struct job *j;
	if (!policy_always && images_find(im, ref)) {
		j = job_new(im, &find_type, progress, cb, arg);
		j->ref = xstrdup(ref);
		job_soon(j, find);
		return;
	}
	if ((j = find_pull(im, ref, platform, auth ? auth : ""))) {
		vec_push(&j->waiters, ((struct waiter){ cb, progress, arg }));
		if (pull_of(j)->nodes_only)
			str_set(&j->auth, auth);
		pull_of(j)->nodes_only = false;
		j->unasked = j->unasked && !policy_always;
		return;
	}
	struct pull *p = pull_new(im, progress, cb, arg);
	p->unpack.job.unasked = !policy_always;
	p->unpack.job.queue = policy_always ? QUEUE_PULLS : QUEUE_TASKS;
	if (platform && *platform &&
	    !image_platform_parse(platform, p->unpack.want, NULL)) /* callers have checked it */
		p->platform = xstrdup(platform);
	job_queue_remote(&p->unpack.job, ref, auth, policy_always || p->platform ? pull_from_registry : pull_from_node);
}

bool images_pulling(const struct images *im, const char *ref)
{
	char name[512];
	if (image_ref_normalize(ref, name, NULL))
		return false;
	for (size_t i = 0; i < im->running.len; i++) {
		struct job *j = im->running.data[i];
		if (j->type == &pull_type && pull_of(j)->from == FROM_REGISTRY && streq(j->ref, name))
			return true;
	}
	return false;
}
