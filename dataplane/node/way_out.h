/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how the tasks of this node reach the outside. Pure. */
#pragma once

#include "dataplane/node/node.h"

/* The addresses from which t leaves, by its own label or by that of another task of its pod; NULL: it has none. */
const struct dp_egress *way_out_egress(const struct node *node, const struct dp_task *t);
/* Appends the addresses of the tasks that have a way out. */
void way_out_tasks(const struct node *node, struct nft_tasks *out);
/* With the ebpf driver a task is called at its ingress address. May it also connect from n's address, by another interface? */
bool way_out_from_ingress(const struct node *node, const struct dp_task *t, const struct dp_tnet *n);
