/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of releases: sends requests to a world without HTTP, in the world's time. */
#pragma once

#include "control/features/releases/api/releases.c"
#include "tests/support/orch_world.h"

static struct store *store_of_world(void *w)
{
	return ((struct world *)w)->s;
}

static struct mesh_rng *rng_of_world(void *w)
{
	return &((struct world *)w)->rng;
}

/* Sends a release of the stack "s". Returns the status, and the answer or the error in said. */
static int world_release(struct world *w, json_t *body, struct buf *said)
{
	static const struct api_ops ops = { .store = store_of_world, .rng = rng_of_world };
	char stack[] = "s";
	struct api api = { .ops = &ops, .arg = w };
	struct answer answer = { 0 };
	struct req r = { .api = &api, .arg = { stack }, .store = w->s, .json = body, .data = &answer };
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct mesh_err err = { 0 };
	int rc = check_request(&r, body, &err) ?: build(&r, tx, &err);
	int status = rc ? mesh_code_http(rc) : (int)answer.status;
	buf_clear(said);
	buf_puts(said, rc ? err.msg : buf_str(&answer.w.b));
	buf_fini(&answer.w.b);
	/* A refusal changes nothing, and the store takes all that is admitted. */
	if ((status >= 400 && store_tx_changes(tx)) || world_commit(w, tx))
		abort();
	return status;
}
