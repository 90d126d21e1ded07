/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The answer of a pool's job, and a pool's spec in a request. */
#include <assert.h>

#include "control/features/pools/job.h"
#include "control/features/pools/requests.h"
#include "control/model/json.h"
#include "tests/support/orch_world.h"

static void create(const struct md_pool_spec *spec)
{
	struct world w;
	struct mesh_err err = { 0 };
	world_open(&w, 1);
	WORLD_EDIT(&w, STORE_CLUSTER, store_cluster(w.s)->meta.id, struct md_cluster, c, c->level = store_level_known);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	int rc = pool_create(tx, "0123456789012345678901234", spec, &err);
	assert(rc ? err.msg[0] : spec->min <= spec->max && !strpbrk(spec->driver, "/. "));
	store_tx_free(tx);
	world_close(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	SCH_LOCAL(pool_result, r);
	SCH_LOCAL(md_pool_spec, spec);
	pool_job_output(POOL_CREATE, data, size, &r);
	assert(r.error || (r.machines.n == 1 && *r.machines.v[0].id && *r.machines.v[0].name));
	if (!md_json_decode(&md_pool_spec_schema, &spec, data, size, NULL, NULL))
		create(&spec);
	return 0;
}
