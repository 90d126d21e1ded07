/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Images from other nodes of the swarm. Another node's word is not enough: the image must be the one that the digest in
 * its name, or a manager, names. If anything fails, the registry is asked.
 */
#include "control/image/images_int.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fs.h"
#include "base/log.h"

void images_set_source(struct images *im, images_fetch_fn fetch, void *arg)
{
	im->source = fetch;
	im->source_arg = arg;
}

/* ---- for other nodes ---- */

const char *images_shareable(struct images *im, const char *ref)
{
	const struct image *i = images_find(im, ref);
	const char *digest = strchr(ref, '@');
	bool whole = i && !i->removed;
	for (size_t k = 0; whole && k < i->config.layers.n; k++) {
		const struct layer *l = layer_find(im, i->config.layers.v[k]);
		whole = l && l->ready;
	}
	if (!whole)
		return NULL;
	CLEAN_FREE char *dir = image_dir(im, i->id), *docs = xasprintf("%s/manifests", dir);
	return !digest || image_verify(docs, digest + 1, i->id) ? i->id : NULL;
}

bool images_pulling(const struct images *im, const char *ref)
{
	char name[512];
	if (image_ref_normalize(ref, name, NULL))
		return false;
	for (size_t i = 0; i < im->running.len; i++) {
		const struct job *j = im->running.data[i];
		if (j->kind == JOB_PULL && j->from == FROM_REGISTRY && streq(j->ref, name))
			return true;
	}
	return false;
}

/* ---- from other nodes ---- */

static void on_progress(struct images_fetch *f, const char *node)
{
	job_say(CONTAINER_OF(f, struct job, fetch), "Fetching from %s", node);
}

static void on_fetched(struct images_fetch *f, int code, const char *id, const struct mesh_err *err)
{
	struct job *j = CONTAINER_OF(f, struct job, fetch);
	close(f->fd);
	j->from = code ? FROM_REGISTRY : FROM_NODE;
	if (j->im->closing) {
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	} else if (code == -ENOSPC) {
		job_fail(j, code, "no space left on the device of '%s'; nothing was kept", j->im->dir);
	} else if (code) {
		log_debug("an image comes from its registry image=%s reason=\"%s\"", j->ref, mesh_err_text(err, code));
		image_discard(j->im, j->tmp);
		str_set(&j->tmp, NULL);
		job_start(j);
	} else {
		str_set(&j->vouched, id);
		load_list(j);
	}
}

bool node_start(struct job *j)
{
	struct images *im = j->im;
	if (j->kind != JOB_PULL || j->always || j->platform || !im->source)
		return false;
	if (job_make_tmp(j))
		return true; /* the job has ended */
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	j->from = FROM_ASKED;
	j->fetch = (struct images_fetch){ .ref = j->ref, .progress = on_progress, .done = on_fetched };
	j->fetch.fd = open(in, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (j->fetch.fd < 0) {
		job_fail(j, -errno, "cannot make '%s'", in);
		return true;
	}
	for (size_t i = 0; i < im->layers.len; i++) {
		if (!im->layers.data[i]->ready)
			continue;
		strs_add(&j->fetch.have, im->layers.data[i]->hash);
		strs_add(&j->hold, im->layers.data[i]->hash);
	}
	im->source(im->source_arg, &j->fetch);
	return true;
}

/* Writes the members manifests/... of the archive to j->tmp, for image_verify. */
static int take_documents(struct job *j, struct mesh_err *err)
{
	CLEAN_FREE char *dir = xasprintf("%s/manifests", j->tmp);
	int rc = 0;
	for (size_t i = 0; i < j->box.n && !rc; i++) {
		const char *name = j->box.v[i].name;
		struct buf b = { 0 };
		if (strncmp(name, "manifests/", 10) || strspn(name + 10, "0123456789abcdef") != 64 || name[74])
			continue;
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, name + 10);
		if (mkdir(dir, 0700) && errno != EEXIST)
			rc = mesh_fail(err, -errno, "cannot make '%s'", dir);
		if (!rc)
			rc = archive_read(&j->box, name, &b, err);
		if (!rc)
			rc = fs_write(path, b.data, b.len, 0600, FS_CACHED, err);
		buf_fini(&b);
	}
	return rc;
}

/* "repo:tag@digest" -> "repo:tag"; the name that a loaded image has. False: another image has it here. */
static bool free_name(const struct images *im, const char *ref, char out[512])
{
	char full[512], name[512];
	snprintf(full, sizeof(full), "%.*s", (int)strcspn(ref, "@"), ref);
	if (image_name(full, name))
		return false;
	strcpy(out, full);
	for (size_t i = 0; i < im->all.len; i++)
		if (strs_has(&im->all.data[i]->tags, name))
			return false;
	return true;
}

int node_listed(struct job *j, struct mesh_err *err)
{
	if (j->parts.n != 1)
		return mesh_fail(err, MESH_E_INVALID, "it has %zu images instead of one", j->parts.n);
	strs_clear(&j->parts.v[0].tags);
	strs_add(&j->parts.v[0].tags, j->ref);
	return take_documents(j, err);
}

int node_verify(struct job *j, struct mesh_err *err)
{
	const char *digest = strchr(j->ref, '@');
	CLEAN_FREE char *docs = xasprintf("%s/manifests", j->tmp);
	char name[512];
	bool right = digest ? image_verify(docs, digest + 1, j->id) : j->vouched && streq(j->vouched, j->id);
	if (!right)
		return mesh_fail(err, MESH_E_CORRUPT, "it is image %.19s, which was not asked for", j->id);
	if (!digest) {
		str_set(&j->digest, *j->fetch.digest ? j->fetch.digest : NULL);
	} else if (streq(digest + 1, j->id)) {
		/* No registry knows it by this digest. The node that has it loaded it under its name. */
		if (free_name(j->im, j->ref, name))
			strs_add(&j->parts.v[j->at].tags, name);
	} else {
		str_set(&j->digest, digest + 1);
	}
	return 0;
}

void node_failed(struct job *j, const char *why)
{
	log_warn("another node's image is of no use, asking the registry image=%s reason=\"%s\"", j->ref, why);
	job_reset(j);
	j->from = FROM_REGISTRY;
	job_start(j);
}
