/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/clock.h"
#include "base/map.h"
#include "base/mem.h"
#include "control/manager/orchestrator/recovery.h"
#include "control/manager/raft/seed.h"
#include "control/meshd/cluster/disaster.h"
#include "control/net/seal.h"

static int on_restore(void *arg, const void *p, size_t n, struct mesh_err *err)
{
	return store_snapshot_decode(arg, p, n, err);
}

static int on_apply(void *arg, uint64_t index, const void *p, size_t n, struct mesh_err *err)
{
	return store_apply(arg, index, p, n, err);
}

/* The change has the index of the next leader's first entry, which is never a command. */
static int begin_era(struct meshd *m, struct store *s, uint64_t index, struct mesh_err *err)
{
	struct alone a = { m->st.node.s, m->st.member ? m->st.member : 1, m->st.announced };
	struct store_tx *tx = store_tx_new(s, clock_wall_ns());
	struct buf cmd = { 0 };
	alone_begin(tx, &a, &m->rng);
	store_tx_encode(tx, &cmd);
	store_tx_free(tx);
	int rc = store_apply(s, index, cmd.data, cmd.len, err);
	mesh_wipe(cmd.data, cmd.len);
	buf_fini(&cmd);
	return rc;
}

static int write_log(struct meshd *m, struct raft_seed *seed, struct store *s, struct mesh_err *err)
{
	struct buf data = { 0 };
	int rc = begin_era(m, s, raft_seed_index(seed) + 1, err);
	if (rc)
		return rc;
	store_snapshot_encode(s, &data);
	return raft_seed_write(seed, m->st.member ? m->st.member : 1, 0, 0, &data, err);
}

int refound_from_log(struct meshd *m, struct mesh_err *err)
{
	CLEAN_FREE char *keys = xasprintf("%s/identity", m->opt->state);
	CLEAN_FREE char *dir = xasprintf("%s/raft", m->opt->state);
	struct seal_key *key = NULL;
	struct raft_seed *seed = NULL;
	struct store *s = store_new();
	int rc = seal_key_load(keys, &m->unlock, &key, err);
	struct raft_seed_config c = { .dir = dir,
		                      .cluster = hash64(m->st.cluster.s, strlen(m->st.cluster.s)),
		                      .key = key,
		                      .restore = on_restore,
		                      .apply = on_apply,
		                      .arg = s };
	if (!rc)
		rc = raft_seed_open(&c, &seed, err);
	if (!rc && (!store_cluster(s) || !store_get(s, STORE_NODE, m->st.node.s)))
		rc = mesh_fail(
			err, MESH_E_NOT_FOUND,
			"this manager had not heard from the others yet what the swarm is: force another one, or "
			"restore a backup (meshctl swarm restore)");
	if (!rc)
		rc = write_log(m, seed, s, err);
	if (seed)
		raft_seed_close(seed);
	seal_key_free(key);
	store_free(s);
	return rc;
}
