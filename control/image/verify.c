/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A registry's digest names a manifest, or an index of manifests; an image's id is the digest of its configuration. The
 * documents between the two prove that they belong together, whoever sent them.
 */
#include <jansson.h>

#include "base/os/fs.h"
#include "base/core/sha256.h"
#include "control/helpers/registry/registry.h"
#include "control/image/images_int.h"

#define DEPTH_MAX 5 /* as mesh-registry follows */

static json_t *read_document(const char *dir, const char *digest)
{
	CLEAN_BUF struct buf b = { 0 };
	char is[72];
	json_t *doc = NULL;
	if (!registry_is_digest(digest))
		return NULL;
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, digest + 7);
	if (!fs_read(path, DOCUMENT_MAX, &b, NULL)) {
		sha256_text(b.data, b.len, is);
		if (streq(is, digest))
			doc = image_document_tree((char *)b.data, b.len);
	}
	return doc;
}

static bool leads(const char *dir, const char *digest, const char *id, int depth)
{
	json_t *doc = depth < DEPTH_MAX ? read_document(dir, digest) : NULL, *m;
	const char *config = json_string_value(json_object_get(json_object_get(doc, "config"), "digest"));
	bool found = config && streq(config, id);
	size_t i;
	json_array_foreach(json_object_get(doc, "manifests"), i, m) {
		const char *next = json_string_value(json_object_get(m, "digest"));
		found = found || (next && leads(dir, next, id, depth + 1));
	}
	json_decref(doc);
	return found;
}

bool image_verify(const char *dir, const char *digest, const char *id)
{
	return streq(digest, id) || leads(dir, digest, id, 0);
}
