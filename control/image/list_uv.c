/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads which images a docker archive, an OCI archive or an OCI layout has. */
#include <stdio.h>

#include "control/image/unpack.h"

/* Reads the manifest that p refers to. If p refers to an index, follows the entry for the platform asked for. */
static int read_manifest(struct unpack *u, const struct image_pointer *p, int depth, struct image_parts *out,
                         struct mesh_err *err)
{
	struct image_index x = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	char want[3][32];
	memcpy(want, u->want, sizeof(want));
	if (!want[1][0])
		snprintf(want[1], sizeof(want[1]), IMAGE_ARCH);
	int rc = archive_read(&u->archive, p->member, &b, err);
	if (!rc && !p->index) {
		rc = image_manifest_oci((char *)b.data, b.len, out, err);
	} else if (!rc) {
		rc = image_index_read((char *)b.data, b.len, &x, err);
		const struct image_pointer *next = rc ? NULL : image_index_pick(&x, want, err);
		if (!rc)
			rc = !next       ? MESH_E_NOT_FOUND
			     : depth > 4 ? mesh_fail(err, MESH_E_INVALID, "its indexes lead nowhere")
			                 : read_manifest(u, next, depth + 1, out, err);
	}
	image_index_clear(&x);
	return rc;
}

static int read_index(struct unpack *u, struct mesh_err *err)
{
	struct image_index x = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	int rc = archive_read(&u->archive, "index.json", &b, err);
	if (!rc)
		rc = image_index_read((char *)b.data, b.len, &x, err);
	u->parts.v = xcalloc(x.n + 1, sizeof(*u->parts.v));
	for (size_t i = 0; !rc && i < x.n; i++) {
		if (streq(x.v[i].os, "unknown"))
			continue; /* an attestation of buildx, not an image */
		struct image_parts *p = &u->parts.v[u->parts.n++];
		rc = read_manifest(u, &x.v[i], 0, p, err);
		const char *tag = x.v[i].tag;
		CLEAN_FREE char *name = strpbrk(tag, ":/")      ? xstrdup(tag)
		                        : *tag && u->repository ? xasprintf("%s:%s", u->repository, tag)
		                                                : NULL;
		if (name)
			strs_add(&p->tags, name);
	}
	image_index_clear(&x);
	return rc;
}

static void unpack_listed(struct unpack *u, int rc, struct mesh_err *err)
{
	if (!rc && u->check_list)
		rc = u->check_list(u, err);
	if (rc)
		job_fail(&u->job, rc, "cannot load the archive: %s", mesh_err_text(err, rc));
	else
		unpack_images(u);
}

void unpack_layout(struct unpack *u, const char *dir)
{
	struct mesh_err err = { 0 };
	u->archive.path = xstrdup(dir);
	u->archive.layout = true;
	unpack_listed(u, read_index(u, &err), &err);
}

static void on_listed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct unpack *u = arg;
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	struct archive_place at = { 0 };
	/* A list that ends early may have all that is needed. */
	if (!job_step_ok(&u->job, code < 0 ? code : 0, errout, "cannot load the archive"))
		return;
	int rc = archive_read_list(&u->archive, (char *)out->data, out->len, &err);
	bool docker = !rc && archive_find(&u->archive, "manifest.json", &at);
	if (!rc && !docker && !archive_find(&u->archive, "index.json", &at))
		rc = mesh_fail(&err, MESH_E_INVALID,
		               "it is neither a docker archive (manifest.json) nor an OCI archive (index.json)%s%s",
		               code ? "; " : "", code ? child_complaint(errout) : "");
	free(at.path);
	if (!rc)
		rc = docker ? archive_read(&u->archive, "manifest.json", &b, &err) : read_index(u, &err);
	if (!rc && docker)
		rc = image_manifest_docker((char *)b.data, b.len, &u->parts, &err);
	buf_fini(&b);
	unpack_listed(u, rc, &err);
}

void unpack_archive(struct unpack *u)
{
	u->archive.path = xasprintf("%s/in", u->job.tmp);
	const char *argv[] = { "mesh-layer", "list", u->archive.path, NULL };
	job_run_shim(&u->job, argv, on_listed, u);
}
