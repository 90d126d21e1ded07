/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reads from manifests and indexes which members of an archive make up its images. The input is untrusted; its
 *       size is limited.
 */
#pragma once

#include "base/core/schema.h"

struct image_parts {
	char *config;           /* name of the member with the configuration */
	struct str_list layers; /* names of the members with the layers, lowest first */
	int64_t *sizes;         /* of those members in bytes, as the OCI manifest says; NULL: unknown */
	struct str_list tags;   /* names of the image as the archive has them */
};
struct image_parts_list {
	struct image_parts *v;
	size_t n;
};
void image_parts_clear(struct image_parts *p);
void image_parts_list_clear(struct image_parts_list *l);

/* Reads manifest.json of a docker archive. out must be zeroed; the caller clears it, also after an error. */
[[nodiscard]] int image_manifest_docker(const char *json, size_t n, struct image_parts_list *out, struct mesh_err *err);

/* An entry of an OCI index: a manifest, or another index. */
struct image_pointer {
	char *member, *tag; /* tag: "" for none */
	char *os, *architecture, *variant;
	bool index;
};
struct image_index {
	struct image_pointer *v;
	size_t n;
};
[[nodiscard]] int image_index_read(const char *json, size_t n, struct image_index *out, struct mesh_err *err);
void image_index_clear(struct image_index *x);
/*
 * Returns the entry that suits the platform want best (image_platform_rank). NULL: none does, and err lists the platforms
 * of the index.
 */
const struct image_pointer *image_index_pick(const struct image_index *x, const char want[3][32], struct mesh_err *err);

/*
 * Tells an index from a manifest, whatever type they are called. MESH_E_INVALID: json is neither, or a manifest of
 * docker's schema 1.
 */
[[nodiscard]] int image_document_read(const char *json, size_t n, bool *index, struct mesh_err *err);

/* Reads an OCI manifest, which describes one image. out must be zeroed; the caller clears it, also after an error. */
[[nodiscard]] int image_manifest_oci(const char *json, size_t n, struct image_parts *out, struct mesh_err *err);
/* The JSON of a manifest or an index, with its keys in their usual spelling. NULL: it is no JSON. */
struct json_t *image_document_tree(const char *json, size_t n);
