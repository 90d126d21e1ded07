/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Loads docker archives, OCI archives and OCI layouts: decompresses the archive, lists its members and reads which
 * images it has.
 */
#include "control/image/images_int.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fs.h"
#include "control/helpers/layer/compression.h"

static void refused(struct job *j, int code, const struct mesh_err *err)
{
	job_fail(j, code, "cannot load the archive: %s", mesh_err_text(err, code));
}

/*
 * An OCI archive often has only a tag for its image. "v1" in app.tar becomes "app:v1". An upload has no file name, so
 * its image gets no name.
 */
static char *whole_tag(const struct job *j, const char *tag)
{
	const char *base = strrchr(j->path, '/') ? strrchr(j->path, '/') + 1 : j->path;
	if (!*tag || strpbrk(tag, ":/"))
		return xstrdup(tag);
	return j->origin != IMAGES_FILE ? xstrdup("") : xasprintf("%.*s:%s", (int)strcspn(base, "."), base, tag);
}

/* Reads the manifest that p refers to. If p refers to an index, follows the entry for the platform asked for. */
static int read_manifest(struct job *j, const struct image_pointer *p, int depth, struct image_parts *out,
                         struct mesh_err *err)
{
	struct image_index x = { 0 };
	struct buf b = { 0 };
	char want[3][32];
	memcpy(want, j->want, sizeof(want));
	if (!want[1][0])
		snprintf(want[1], sizeof(want[1]), IMAGE_ARCH);
	int rc = archive_read(&j->box, p->member, &b, err);
	if (!rc && !p->index) {
		rc = image_manifest_oci((char *)b.data, b.len, out, err);
	} else if (!rc) {
		rc = image_index_read((char *)b.data, b.len, &x, err);
		const struct image_pointer *next = rc ? NULL : image_index_pick(&x, want, err);
		if (!rc)
			rc = !next       ? MESH_E_NOT_FOUND
			     : depth > 4 ? mesh_fail(err, MESH_E_INVALID, "its indexes lead nowhere")
			                 : read_manifest(j, next, depth + 1, out, err);
	}
	image_index_clear(&x);
	buf_fini(&b);
	return rc;
}

static int read_index(struct job *j, struct mesh_err *err)
{
	struct image_index x = { 0 };
	struct buf b = { 0 };
	int rc = archive_read(&j->box, "index.json", &b, err);
	if (!rc)
		rc = image_index_read((char *)b.data, b.len, &x, err);
	j->parts.v = xcalloc(x.n + 1, sizeof(*j->parts.v));
	for (size_t i = 0; !rc && i < x.n; i++) {
		if (streq(x.v[i].os, "unknown"))
			continue; /* an attestation of buildx, not an image */
		struct image_parts *p = &j->parts.v[j->parts.n++];
		rc = read_manifest(j, &x.v[i], 0, p, err);
		char *tag = j->kind == JOB_PULL ? xstrdup(j->ref) : whole_tag(j, x.v[i].tag);
		if (*tag)
			strs_add(&p->tags, tag);
		free(tag);
	}
	image_index_clear(&x);
	buf_fini(&b);
	return rc;
}

bool load_index(struct job *j)
{
	struct mesh_err err = { 0 };
	int rc = read_index(j, &err);
	if (rc)
		refused(j, rc, &err);
	return !rc;
}

static void on_listed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	struct mesh_err err = { 0 };
	struct buf b = { 0 };
	struct archive_place at = { 0 };
	if (code < 0 || j->im->closing) {
		(void)job_step_ok(j, code, errout);
		return;
	}
	int rc = archive_read_list(&j->box, (char *)out->data, out->len, &err);
	bool docker = !rc && archive_find(&j->box, "manifest.json", &at);
	if (!rc && !docker && !archive_find(&j->box, "index.json", &at))
		rc = mesh_fail(&err, MESH_E_INVALID,
		               "it is neither a docker archive (manifest.json) nor an OCI archive (index.json)%s%s",
		               code ? "; " : "", code ? child_complaint(errout) : "");
	free(at.path);
	if (docker)
		rc = archive_read(&j->box, "manifest.json", &b, &err);
	if (docker && !rc)
		rc = image_manifest_docker((char *)b.data, b.len, &j->parts, &err);
	if (!rc && j->from == FROM_NODE)
		rc = node_listed(j, &err);
	buf_fini(&b);
	if (rc)
		refused(j, rc, &err);
	else if (docker || load_index(j))
		job_bring(j);
}

void load_list(struct job *j)
{
	j->box.path = xasprintf("%s/in", j->tmp);
	const char *argv[] = { "mesh-layer", "list", j->box.path, NULL };
	child_run_as(j->im->loop, j->im->shim, argv, NULL, on_listed, j);
}

static void on_decompressed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct job *j = arg;
	(void)out;
	if (!job_step_ok(j, code, errout))
		return;
	if (j->origin == IMAGES_UPLOAD)
		(void)unlink(j->path);
	load_list(j);
}

static bool is_compressed(const char *path)
{
	char head[COMPRESSION_HEAD] = "";
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, head, sizeof(head)) > 0 && compression_of(head) != COMPRESSION_NONE;
}

void load_start(struct job *j)
{
	struct stat st;
	if (stat(j->path, &st)) {
		job_fail(j, -errno, "cannot open '%s': %s", j->path, strerror(errno));
		return;
	}
	if (job_make_tmp(j))
		return;
	CLEAN_FREE char *in = xasprintf("%s/in", j->tmp);
	if (!S_ISDIR(st.st_mode) && is_compressed(j->path)) {
		const char *argv[] = { "mesh-layer", "decompress", j->path, in, NULL };
		child_run_as(j->im->loop, j->im->shim, argv, NULL, on_decompressed, j);
		return;
	}
	/*
	 * Uploads are moved to "in"; other files and directories stay, and "in" is a link to them. The path of a
	 * descriptor is not resolved: its file may have been renamed.
	 */
	CLEAN_FREE char *real = j->origin == IMAGES_LENT ? xstrdup(j->path) : realpath(j->path, NULL);
	if ((j->origin != IMAGES_UPLOAD || rename(j->path, in)) && (!real || symlink(real, in))) {
		job_fail(j, -errno, "cannot link '%s': %s", j->path, strerror(errno));
		return;
	}
	if (!S_ISDIR(st.st_mode)) {
		load_list(j);
		return;
	}
	j->box.path = xstrdup(in);
	j->box.layout = true;
	if (load_index(j))
		job_bring(j);
}
