/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  PEM text to its blocks, and back. Pure.
 * Owner: pem_fini frees and wipes the blocks, also after a failure.
 */
#pragma once

#include "base/core/schema.h"

#define PEM_CERTIFICATE "CERTIFICATE"
#define PEM_EC_KEY "EC PRIVATE KEY"

struct pem_block {
	char *label;
	struct bytes der; /* It is empty if the block is encrypted. */
};

struct pem_blocks {
	SCH_LIST(struct pem_block) list;
};

/* Skips text between blocks. Returns MESH_E_INVALID if a block is damaged, or if there are too many. */
[[nodiscard]] int pem_read(const void *text, size_t n, struct pem_blocks *out, struct mesh_err *err);
void pem_fini(struct pem_blocks *b);
#define CLEAN_PEM __attribute__((cleanup(pem_fini)))

/* Returns the first block with this label, or NULL. */
const struct pem_block *pem_find(const struct pem_blocks *b, const char *label);
void pem_put(struct buf *out, const char *label, const struct bytes *der);
