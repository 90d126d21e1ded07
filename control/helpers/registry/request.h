/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the confined process of mesh-registry may ask of its monitor (monitor.h). Pure. */
#pragma once

#include <stdint.h>
#include <string.h>

#define DOCUMENT_BYTES_MAX (4u << 20)

enum request_kind {
	/* These name a digest in hex. */
	REQUEST_HAS,             /* 1: the node has that image, or that uncompressed layer */
	REQUEST_STORED_MANIFEST, /* the size of that document of the node's images, now in the shared file; 0: none */
	REQUEST_STORED_CONFIG,
	REQUEST_LAYER,  /* number: its size. Brings a descriptor of its file; 1: other pulls share that */
	REQUEST_FORGET, /* the shared file of that layer is not for later pulls */
	/* The shared file has a document of number bytes. It is stored under its own digest. */
	REQUEST_PUT_DOCUMENT, /* one that is kept with the image */
	REQUEST_PUT_MANIFEST, /* the image's; the layout's index names it */
	REQUEST_PUT_CONFIG,
	/* For a push. */
	REQUEST_ARCHIVE,     /* brings a pipe with the archive of layer number, counted from 0 */
	REQUEST_ARCHIVE_END, /* that pipe is closed; fails if the archive was not whole */
	REQUEST_KIND_MAX,
};

struct request {
	int64_t number;
	uint32_t kind;
	char hex[68];
};
static_assert(sizeof(struct request) == 80, "a request has no padding");

static inline bool request_is_valid(const struct request *r)
{
	if (r->kind >= REQUEST_KIND_MAX || r->number < 0)
		return false;
	if (r->kind <= REQUEST_FORGET)
		return !r->hex[64] && strspn(r->hex, "0123456789abcdef") == 64;
	return r->number <= DOCUMENT_BYTES_MAX;
}
