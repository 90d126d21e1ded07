/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/distribution/manifest.h"

#include <jansson.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "control/distribution/config.h"
#include "control/distribution/ref.h"

#define MAX_IMAGES 256
#define MAX_LAYERS 1024

/* clang-format off */
static const struct go_field descriptor_fields[] = {
	{ "mediaType" }, { "digest" }, { "size" }, { "annotations", GO_MAP },
	{ "platform", GO_STRUCT, GO_FIELDS({ "os" }, { "architecture" }, { "variant" }) },
	{ NULL },
};
static const struct go_field *const document_type = GO_OF(GO_STRUCT, GO_FIELDS(
	{ "schemaVersion" }, { "config", GO_STRUCT, descriptor_fields },
	{ "layers", GO_LIST, GO_OF(GO_STRUCT, descriptor_fields) },
	{ "manifests", GO_LIST, GO_OF(GO_STRUCT, descriptor_fields) }));
static const struct go_field *const archive_type = GO_OF(GO_LIST, GO_OF(GO_STRUCT, GO_FIELDS(
	{ "Config" }, { "RepoTags" }, { "Layers" })));
/* clang-format on */

json_t *image_document_tree(const char *json, size_t n)
{
	return gojson_tree(json, n, document_type);
}

void image_parts_clear(struct image_parts *p)
{
	free(p->config);
	free(p->sizes);
	strs_clear(&p->layers);
	strs_clear(&p->tags);
	*p = (struct image_parts){ 0 };
}

void image_parts_list_clear(struct image_parts_list *l)
{
	for (size_t i = 0; i < l->n; i++)
		image_parts_clear(&l->v[i]);
	free(l->v);
	*l = (struct image_parts_list){ 0 };
}

void image_index_clear(struct image_index *x)
{
	for (size_t i = 0; i < x->n; i++) {
		free(x->v[i].member);
		free(x->v[i].tag);
		free(x->v[i].os);
		free(x->v[i].architecture);
		free(x->v[i].variant);
	}
	free(x->v);
	*x = (struct image_index){ 0 };
}

static int add_strings(json_t *list, struct str_list *out)
{
	json_t *s;
	size_t i;
	if (json_array_size(list) > MAX_LAYERS)
		return MESH_E_INVALID;
	json_array_foreach(list, i, s) {
		if (!json_is_string(s))
			return MESH_E_INVALID;
		strs_add(out, json_string_value(s));
	}
	return 0;
}

/* [{"Config": "x.json", "RepoTags": ["a:1"], "Layers": ["y/layer.tar"]}] */
int image_manifest_docker(const char *json, size_t n, struct image_parts_list *out, struct mesh_err *err)
{
	json_t *root = image_json_parse(json, n, archive_type, "manifest.json", err), *image;
	size_t i;
	if (!root)
		return MESH_E_INVALID;
	int rc = json_array_size(root) && json_array_size(root) <= MAX_IMAGES ? 0 : MESH_E_INVALID;
	out->v = rc ? NULL : xcalloc(json_array_size(root), sizeof(*out->v));
	json_array_foreach(root, i, image) {
		const char *config = json_string_value(json_object_get(image, "Config"));
		if (rc || !config) {
			rc = MESH_E_INVALID;
			break;
		}
		struct image_parts *p = &out->v[out->n++];
		str_set(&p->config, config);
		rc = add_strings(json_object_get(image, "Layers"), &p->layers);
		if (!rc)
			rc = add_strings(json_object_get(image, "RepoTags"), &p->tags);
	}
	json_decref(root);
	return rc ? mesh_fail(err, rc, "manifest.json names no images") : 0;
}

/* Name of the member that a descriptor refers to, "blobs/sha256/HEX". NULL: the descriptor has no valid digest. */
static char *member_of(const json_t *descriptor)
{
	const char *digest = json_string_value(json_object_get(descriptor, "digest"));
	if (!digest || !starts_with(digest, "sha256:") || strlen(digest) != 71 ||
	    strspn(digest + 7, "0123456789abcdef") != 64)
		return NULL;
	return xasprintf("blobs/sha256/%s", digest + 7);
}

static void read_pointer(const json_t *m, struct image_pointer *p)
{
	const json_t *notes = json_object_get(m, "annotations"), *platform = json_object_get(m, "platform");
	const char *full = json_string_value(json_object_get(notes, "io.containerd.image.name"));
	const char *name = json_string_value(json_object_get(notes, "org.opencontainers.image.ref.name"));
	const char *type = json_string_value(json_object_get(m, "mediaType"));
	str_set(&p->tag, full ? full : name ? name : "");
	str_set(&p->os, json_string_value(json_object_get(platform, "os")));
	str_set(&p->architecture, json_string_value(json_object_get(platform, "architecture")));
	str_set(&p->variant, json_string_value(json_object_get(platform, "variant")));
	p->index = type && (strstr(type, "image.index") || strstr(type, "manifest.list"));
}

int image_index_read(const char *json, size_t n, struct image_index *out, struct mesh_err *err)
{
	json_t *root = image_json_parse(json, n, document_type, "index.json", err), *m;
	size_t i;
	if (!root)
		return MESH_E_INVALID;
	json_t *list = json_object_get(root, "manifests");
	size_t count = json_array_size(list);
	int rc = count && count <= MAX_IMAGES ? 0 : MESH_E_INVALID;
	out->v = rc ? NULL : xcalloc(count, sizeof(*out->v));
	json_array_foreach(list, i, m) {
		char *member = rc ? NULL : member_of(m);
		if (!member) {
			rc = MESH_E_INVALID;
			break;
		}
		out->v[out->n].member = member;
		read_pointer(m, &out->v[out->n++]);
	}
	json_decref(root);
	return rc ? mesh_fail(err, rc, "the archive's index names %zu images", count) : 0;
}

const struct image_pointer *image_index_pick(const struct image_index *x, const char want[3][32], struct mesh_err *err)
{
	const struct image_pointer *best = NULL;
	char has[200] = "";
	int lowest = 0;
	LIST_EACH(x, const struct image_pointer, p) {
		size_t len = strlen(has);
		int rank = image_platform_rank(want, p->os, p->architecture, p->variant);
		if (rank >= 0 && (!best || rank < lowest)) {
			best = p;
			lowest = rank;
		}
		if (!streq(p->os, "unknown"))
			snprintf(has + len, sizeof(has) - len, "%s%s/%s", len ? ", " : "", p->os ? p->os : "",
			         p->architecture ? p->architecture : "");
	}
	if (best)
		return best;
	(void)mesh_fail(err, MESH_E_NOT_FOUND, "no image for %s/%s in the archive, which has %s",
	                want[0][0] ? want[0] : "linux", want[1], has);
	return NULL;
}

int image_document_read(const char *json, size_t n, bool *index, struct mesh_err *err)
{
	json_t *root = image_json_parse(json, n, document_type, "manifest", err);
	if (!root)
		return MESH_E_INVALID;
	bool image = json_object_get(root, "config") && json_object_get(root, "layers");
	*index = json_is_array(json_object_get(root, "manifests"));
	bool old = json_integer_value(json_object_get(root, "schemaVersion")) == 1;
	json_decref(root);
	if (image != *index)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 old ? "the image has a manifest of the old schema 1, which is not supported: push it again"
	                     : "the registry has a manifest that is none");
}

int image_manifest_oci(const char *json, size_t n, struct image_parts *out, struct mesh_err *err)
{
	json_t *root = image_json_parse(json, n, document_type, "manifest", err), *layer;
	size_t i;
	if (!root)
		return MESH_E_INVALID;
	json_t *list = json_object_get(root, "layers");
	out->config = member_of(json_object_get(root, "config"));
	int rc = out->config && json_array_size(list) <= MAX_LAYERS ? 0 : MESH_E_INVALID;
	out->sizes = rc ? NULL : xcalloc(json_array_size(list) + 1, sizeof(*out->sizes));
	json_array_foreach(list, i, layer) {
		char *member = rc ? NULL : member_of(layer);
		int64_t size = json_integer_value(json_object_get(layer, "size"));
		if (member && size >= 0) {
			strs_add(&out->layers, member);
			out->sizes[i] = size;
		} else {
			rc = MESH_E_INVALID;
		}
		free(member);
	}
	json_decref(root);
	return rc ? mesh_fail(err, rc, "the archive has a manifest that is none") : 0;
}
