/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the scheduler may expect of a machine that does not exist yet. The caller frees the results. Pure. */
#pragma once

#include "control/model/nodes/pool.h"

/* From the size that the driver names. It assumes a kernel that can do everything. */
struct md_node_description *template_guess(const struct md_node_description *size);
/* From a machine of the pool that has joined. */
struct md_node_description *template_learn(const struct md_node_description *d);
/* Sets the labels that all nodes of the pool have. */
void template_label(const struct md_pool *p, struct str_map *labels);
/* The pool must have a template. */
struct md_node *template_node(const struct md_pool *p, const char *id);
