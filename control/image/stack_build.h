/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   builds for a stack that follows a repository. Each such stack has a buildah store of its own, so its steps find
 *         no layer and no cache mount of another build.
 * Thread: the loop's.
 */
#pragma once

#include "control/image/images.h"

struct stack_build {
	const char *stack;
	bool limited;           /* No administrator has approved the commit. */
	struct str_list bases;  /* A limited build may use these images (build_name_may_use). */
	bool own_network;       /* It holds in place of the machine's network. */
	struct str_list closed; /* Its own network does not lead to these subnets. */
};

/* Does what images_build does if stack is NULL. MESH_E_FORBIDDEN, before any progress: a base needs an approval. */
void images_build_for_stack(struct images *im, const struct images_build *spec, const struct stack_build *stack,
                            images_progress progress, images_cb cb, void *arg);
