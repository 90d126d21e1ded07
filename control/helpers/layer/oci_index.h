/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the documents that make an archive of docker save an OCI layout too: a manifest for each image, and the index.
 *        Manifests name the sizes of layers, which are known once those are written.
 * Owner: returned texts are freed by the caller.
 */
#pragma once

#include <stdint.h>

#define OCI_BLOBS "blobs/sha256/"
#define OCI_LAYOUT "{\"imageLayoutVersion\":\"1.0.0\"}"

/* Notes a member of the archive. */
void oci_index_member(const char *name, int64_t size);
/*
 * Returns the manifest of an image and adds it to the index; name: of the manifest as a member. blobs: the members of its
 * configuration and its layers, and refs: its complete names, each with spaces in between. NULL: a member is unknown.
 */
char *oci_index_add(char *blobs, char *refs, char name[sizeof(OCI_BLOBS) + 64]);
/* NULL: no image was added. */
char *oci_index_text(void);
