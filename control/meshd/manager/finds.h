/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: chooses the nodes that one who needs an image should ask. Pure.
 * Load: a node sends an image to SERVING_MAX others at a time and refuses more. They ask again, and by then the first
 *       ones have it too, so the number of nodes that give it grows by that factor.
 */
#pragma once

#include "control/model/wire/wire.h"

#define HOLDERS_MAX 8 /* named to one who asks */

struct find_holder {
	node_id node;
	char id[72];     /* the image's; "": the node is pulling it */
	char digest[72]; /* the image's in the repository of its name; "": it did not come from there */
	bool manager;
	node_id origin; /* the node of the original, if this one has fetched it; else empty */
};
/*
 * Adds nodes that have the image to out->nodes, beginning with holder number from (a random one, so that askers
 * differ). Sets out->wait if a node is pulling the image, out->origin, and out->id and out->digest, which are
 * borrowed. pinned: the image's name has a digest.
 */
void finds_choose(const struct find_holder *h, size_t n, bool pinned, const node_id *asker, size_t from,
                  struct wire_found *out);

struct manager;
/* ---- finds_uv.c: on the leader ---- */
void finds_ask(struct manager *mgr, const char *node, const struct wire_find *f);
/* Drops all questions; called when the manager role closes. */
void finds_close(struct manager *mgr);
