/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a pull, which gets its image from another node (node_uv.c) or from the registry (pull_uv.c). */
#pragma once

#include "control/image/unpack.h"

struct pull {
	struct unpack unpack;
	char *platform;                                     /* NULL: this machine's */
	char *digest;                                       /* of the image in its registry; NULL: unknown */
	enum { FROM_REGISTRY, FROM_ASKED, FROM_NODE } from; /* FROM_ASKED: other nodes are being asked */
	struct images_fetch fetch;
	char *vouched;   /* FROM_NODE: id that the image must have; NULL: the digest in its name decides */
	bool nodes_only; /* it fails instead of asking the registry */
	bool announced;  /* the line "Pulling from" was said */
	bool nameless;   /* the image does not get the tag in its name */
};

static inline struct pull *pull_of(struct job *j)
{
	return CONTAINER_OF(j, struct pull, unpack.job);
}

/* Forgets what another node has sent, and asks the registry. */
void pull_from_registry(struct job *j);
/* Asks other nodes, and then the registry if they fail. */
void pull_from_node(struct job *j);
/* As images_pull for a task, but it asks no registry: one may have a stranger's image under the same name. */
void pull_from_nodes_only(struct images *im, const char *ref, bool nameless, images_cb cb, void *arg);
/* Is there a job that pulls ref for this machine's platform? */
bool pull_under_way(const struct images *im, const char *ref);
/* For check_list and check_image, when another node has sent the archive. */
[[nodiscard]] int node_check_list(struct pull *p, struct mesh_err *err);
[[nodiscard]] int node_check_image(struct pull *p, struct mesh_err *err);
