/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     mesh-registry, the program that pulls and pushes images (OCI distribution, Docker Registry V2). It
 *           runs as a child of meshd, and talks to the registry only when it is confined (monitor.h).
 * Commands: pull REF DIR
 *               Writes an OCI layout to DIR, without the layers that the node has. DIR/manifests/HEX are all documents
 *               from the digest of REF to the configuration, as the registry sent them. Prints "DIGEST\n".
 *           push REF FILE SHIM CONFIG [DIR RECIPE HASH BLOB SIZE]...
 *               Pushes the configuration in the file CONFIG, and layers as "mesh-layer tar" of the binary SHIM writes
 *               them. Each is compressed to FILE, unless the repository has BLOB, its digest when compressed ("":
 *               unknown). Prints "DIGEST SIZE\n" for each layer, then for the manifest.
 *           inspect REF
 *               Prints "DIGEST MEDIATYPE SIZE\n", and for each platform "OS ARCHITECTURE\n".
 *           digest REF
 *               Prints "DIGEST\n", or fails after REGISTRY_DIGEST_S seconds.
 *           login HOST/
 *               Tries the credentials. Prints the identity token, if the registry gives one.
 *           post
 *               Calls a webhook, with input and errors of its own: post.h.
 *           REF is a complete name, as image_ref_normalize returns it.
 * Options:  -a FILE: authfile with credentials. -i: plain HTTP and unknown certificates are accepted. -k DIR: keeps
 *           unfinished layers there, and continues them. -n FILE: digests of the layers (uncompressed) and images that
 *           the node has, one a line. -o, -m, -v: operating system, architecture and variant of the image.
 *           -s DIR: the node's images; manifests and configurations that they have are not fetched. -M URL: a mirror,
 *           which is asked before the registry; may be repeated. -I URL: the same, and its certificate is not checked.
 * Output:   Progress on standard error, a line each. The line REGISTRY_READY says that all layers to fetch have a file
 *           in DIR, which grows as long as DIR/REGISTRY_LOCK is locked. Without that file the program ends.
 * Trust:    the daemon checks all that it prints, because a registry may have taken it over.
 * Errors:   exit status 1, and last "REGISTRY_ERROR CODE TEXT", with a code of base/core/err.h. A CAUSE_LINE may come
 *           before it.
 */
#pragma once

#include <string.h>

#define REGISTRY_READY "ready"
#define REGISTRY_ERROR "error"
#define REGISTRY_LOCK "lock"
#define REGISTRY_DIGEST_S 5

static inline bool registry_is_digest(const char *text)
{
	return !strncmp(text, "sha256:", 7) && strspn(text + 7, "0123456789abcdef") == 64 && !text[71];
}
