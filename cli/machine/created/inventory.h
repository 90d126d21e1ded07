/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the created machines of one cluster, from all that know of them: the book, the nodes' labels, the providers.
 * Owner:  each is a record (record.h) with "Seen", which is never stored: what its driver lists, or {"State":"gone"}
 *         if that lacks it, or {"State":"unknown","Error"}.
 * Thread: one. Blocks.
 */
#pragma once

#include "cli/machine/cluster.h"
#include "cli/machine/created/record.h"

#define DRIVER_OPT_FLAG { "driver-opt", 0, F_LIST, "KEY=VALUE", NULL, "An option of the driver" }
#define INVENTORY_FLAGS                                                                                                \
	{ "driver", 'd', F_STR, "NAME", NULL, "Also ask this driver for machines", "aws hetzner lab" },                \
		DRIVER_OPT_FLAG,                                                                                       \
		{ "tag", 0, F_STR, "TAG", NULL, "The cluster whose machines have this tag at their provider" }

struct inventory {
	char *tag; /* "": it is not known which cluster is meant */
	json_t *machines;
	struct mesh_err no_cluster; /* why no manager is asked; code 0 if one is, or if there is no cluster yet */
};

/* Opens cl, by INVENTORY_FLAGS and the command's first argument. */
[[nodiscard]] int inventory_open(struct cli *c, struct cluster *cl, struct inventory *out, struct mesh_err *err);
void inventory_close(struct inventory *inv);
/* The records of the book and of the nodes' labels, without "Seen". */
json_t *inventory_known(const struct cluster *cl, const char *tag);
/* Opens cl anew, for the cluster whose records have this tag. cl->c is NULL if none of them has become a node. */
[[nodiscard]] int cluster_open_tag(struct cluster *cl, const char *tag, struct mesh_err *err);
/* "" without a cluster. Borrowed until cluster_refresh. */
const char *cluster_tag(const struct cluster *cl);
/* The tag for new machines, which must be in the managers' network. After a restore it may not be the cluster's. */
const char *inventory_new_tag(const struct cluster *cl);
/* If the manager that is asked has another tag than its cluster, notes that in its node's labels. */
[[nodiscard]] int inventory_label_manager(struct cluster *cl, struct mesh_err *err);
/* Adds the options that say where the known machines with this tag and driver are, unless they are given. */
void inventory_inherit_place(const json_t *known, const char *tag, const char *driver, json_t *options);
