/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   decides what a stack's key, or a push to a followed branch, may change (docs/reference/stack-keys.md).
 *         It sees decoded specs whose names are resolved. Frozen settings can be neither added nor removed, so the stored
 *         objects always have what an administrator last gave them.
 * Pure:   no state.
 * Errors: MESH_E_FORBIDDEN; the text names the first field. A NULL limit is that of an administrator, and refuses nothing.
 */
#pragma once

#include "control/manager/admission/stack_images.h"

struct md_secret_spec;

struct stack_limit {
	const char *stack;
	/* The store without the request's changes, so that two new services cannot vouch for each other. */
	const struct store *before;
	struct str_list *refusals; /* It gets a text for each field that is refused. It may be NULL. */
	/* It looks at the manager's images. It is NULL for the later steps of a release, which was admitted as a whole. */
	enum stack_pin (*find_pin)(void *arg, const char *image);
	void *arg;
};

/* s may be a draft with the request's other changes. old is NULL for a new service, and spec for one that is removed. */
[[nodiscard]] int stack_limit_service(const struct stack_limit *limit, const struct store *s,
                                      const struct md_service_spec *old, const struct md_service_spec *spec,
                                      struct mesh_err *err);
/* The network is new. */
[[nodiscard]] int stack_limit_network(const struct stack_limit *limit, const struct md_network_spec *spec,
                                      struct mesh_err *err);
/* k is STORE_SECRET or STORE_CONFIG. old is NULL for a new one. Otherwise it gets the labels of spec, which is NULL for a removal. */
[[nodiscard]] int stack_limit_secret(const struct stack_limit *limit, enum store_kind k, const struct md_secret *old,
                                     const struct md_secret_spec *spec, struct mesh_err *err);
