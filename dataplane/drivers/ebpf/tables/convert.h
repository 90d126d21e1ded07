/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   converts a value between two layouts by their BTF: fields match by name, integers widen or narrow, fields
 *         that are missing become zero. Pure.
 * Bounds: buffers have the size of their types (btype_size); offsets in BTF are checked against it.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"
#include "base/core/map.h"

struct btf;
struct btype {
	const struct btf *btf;
	uint32_t id;
};

/* A struct of that name; id 0 when there is none. */
struct btype btype_named(const struct btf *btf, const char *name);
/* Bytes; negative when unknown. */
long btype_size(struct btype t);
/* A member of a struct: its type and where it is; id 0 when there is none. Nothing for bit fields. */
struct btype btype_member(struct btype t, const char *name, uint32_t *offset);
/* Elements of an array type and the size of each; 0 when it is none. */
uint32_t btype_array(struct btype t, uint32_t *elem_size);

/* The bytes to copy from a value of one type to one of another. */
struct conversion_span {
	size_t from, to, n;
};
struct conversion {
	struct VEC(struct conversion_span) spans;
	size_t size; /* of the result */
};
/* MESH_E_UNSUPPORTED when the two are of different kinds. The caller calls conversion_fini() in any case. */
[[nodiscard]] int conversion_init(struct conversion *c, struct btype from, struct btype to);
void conversion_apply(const struct conversion *c, const void *in, void *out);
void conversion_fini(struct conversion *c);
/* Does all three for one value. */
[[nodiscard]] int btf_convert(struct btype from, const void *in, struct btype to, void *out);
