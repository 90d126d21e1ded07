/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Images from other nodes of the swarm. Another node's word is not enough: the image must be the one that the digest in
 * its name, or a manager, names. If anything fails, the registry is asked.
 */
#include "control/image/pull.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"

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
	if (!i || i->removed || image_need_layers(im, i, NULL, NULL))
		return NULL;
	CLEAN_FREE char *dir = image_dir(im, i->id), *docs = xasprintf("%s/manifests", dir);
	return !digest || image_verify(docs, digest + 1, i->id) ? i->id : NULL;
}

/* ---- from other nodes ---- */

static void on_progress(struct images_fetch *f, const char *node)
{
	job_say(&CONTAINER_OF(f, struct pull, fetch)->unpack.job, "Fetching from %s", node);
}

static void on_fetched(struct images_fetch *f, int code, const char *id, const struct mesh_err *err)
{
	struct pull *p = CONTAINER_OF(f, struct pull, fetch);
	struct job *j = &p->unpack.job;
	close(f->fd);
	if (j->im->closing) {
		job_fail(j, MESH_E_CLOSED, "meshd is stopping");
	} else if (code == -ENOSPC) {
		job_fail(j, code, NO_SPACE, j->im->dir);
	} else if (code && p->nodes_only) {
		job_fail(j, code, "%s", mesh_err_text(err, code));
	} else if (code) {
		log_debug("an image comes from its registry image=%s reason=\"%s\"", j->ref, mesh_err_text(err, code));
		pull_from_registry(j);
	} else {
		p->from = FROM_NODE;
		p->vouched = xstrdup(id);
		p->unpack.documents = xasprintf("%s/manifests", j->tmp);
		unpack_archive(&p->unpack);
	}
}

void pull_from_node(struct job *j)
{
	struct pull *p = pull_of(j);
	struct images *im = j->im;
	if (!im->source && p->nodes_only) {
		job_fail(j, MESH_E_NOT_FOUND, "no other node has it");
		return;
	}
	if (!im->source) {
		pull_from_registry(j);
		return;
	}
	if (job_make_tmp(j))
		return;
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	p->from = FROM_ASKED;
	p->fetch = (struct images_fetch){ .ref = j->ref, .progress = on_progress, .done = on_fetched };
	p->fetch.fd = open(in, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (p->fetch.fd < 0) {
		job_fail(j, -errno, "cannot make '%s'", in);
		return;
	}
	layers_ready(im, &p->fetch.have);
	layers_ready(im, &j->hold);
	im->source(im->source_arg, &p->fetch);
}

/* Writes the archive's members manifests/... to files, for image_verify. */
int node_check_list(struct pull *p, struct mesh_err *err)
{
	const struct archive *a = &p->unpack.archive;
	const char *dir = p->unpack.documents;
	int rc = 0;
	for (size_t i = 0; i < a->n && !rc; i++) {
		const char *name = a->v[i].name;
		CLEAN_BUF struct buf b = { 0 };
		if (!starts_with(name, "manifests/") || strspn(name + 10, "0123456789abcdef") != 64 || name[74])
			continue;
		CLEAN_FREE char *path = xasprintf("%s/%s", dir, name + 10);
		if (mkdir(dir, 0700) && errno != EEXIST)
			rc = mesh_fail(err, -errno, "cannot make '%s'", dir);
		if (!rc)
			rc = archive_read(a, name, &b, err);
		if (!rc)
			rc = fs_write(path, b.data, b.len, 0600, FS_CACHED, err);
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

int node_check_image(struct pull *p, struct mesh_err *err)
{
	struct unpack *u = &p->unpack;
	const char *digest = strchr(u->job.ref, '@');
	char name[512];
	bool right = digest ? image_verify(u->documents, digest + 1, u->id) : p->vouched && streq(p->vouched, u->id);
	if (!right)
		return mesh_fail(err, MESH_E_CORRUPT, "it is image %.19s, which was not asked for", u->id);
	if (!digest) {
		str_set(&p->digest, *p->fetch.digest ? p->fetch.digest : NULL);
	} else if (streq(digest + 1, u->id)) {
		/* No registry knows it by this digest. The node that has it loaded it under its name. */
		if (!p->nameless && free_name(u->job.im, u->job.ref, name))
			strs_add(&u->parts.v[0].tags, name);
	} else {
		str_set(&p->digest, digest + 1);
	}
	return 0;
}
