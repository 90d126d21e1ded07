/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what pulls and loads share: they read which images an archive or layout has, and unpack their layers. */
#pragma once

#include "control/image/archive.h"
#include "control/image/images_int.h"

struct need { /* a layer of the current image */
	char *hash, *member;
	int64_t size; /* of the member, in a manifest; -1: unknown */
	bool done;
};
struct unpack {
	struct job job;
	struct archive archive;
	char want[3][32]; /* operating system, architecture and variant to take from an index; "": any */
	char *repository; /* of images that have only a tag in an OCI index; NULL: they get no name */
	char *documents;  /* directory with manifests that are kept with the image; NULL: none */
	bool pulls;       /* the archive comes from a registry or another node */
	bool downloading; /* mesh-registry is still writing the layout, so the job must not end */
	/* These may refuse the list in parts, and the image id with its configuration; may be NULL. */
	int (*check_list)(struct unpack *u, struct mesh_err *err);
	int (*check_image)(struct unpack *u, const struct image_config *c, struct mesh_err *err);
	struct image_parts_list parts;           /* the archive's images */
	struct VEC(struct new_image) new_images; /* those that are unpacked; the next one is the current image */
	char id[72];                             /* of the current image */
	struct VEC(struct need) needs;
	unsigned children;   /* that unpack layers */
	struct mesh_err why; /* if it has a code, the job fails with it once no child runs */
};

/* ---- list_uv.c ---- */
/* Reads which images the archive job.tmp/in has, and unpacks them. */
void unpack_archive(struct unpack *u);
/* The same for the OCI layout in dir. */
void unpack_layout(struct unpack *u, const char *dir);

/* ---- unpack_uv.c ---- */
/* Unpacks the missing layers of the images in parts, one image after the other, then calls job_keep. */
void unpack_images(struct unpack *u);
/* Continues when downloading has become false. */
void unpack_rest(struct unpack *u);
/* For job_type.resume. */
void unpack_resume(struct job *j);
/* Forgets what the job has read and unpacked so far. */
void unpack_clear(struct unpack *u);
