/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Autolock (docs/internals/stored-state.md). While it is on, data.key is encrypted with the cluster's unlock key and also has the node's manager
 * certificate; node.key has a worker certificate. After a restart such a manager is locked: it has no cluster state in memory and
 * takes no part in Raft until an operator gives the unlock key. Its agent continues as a worker.
 */
#include <errno.h>
#include <stdio.h>

#include "base/text/base64.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/role.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager_int.h"

#define PREFIX "SWMKEY-1-"

/* Takes the manager certificate from data.key, if it is there. */
static int take_identity(struct meshd *m, const struct seal_key *k, struct mesh_err *err)
{
	const struct bytes *kept = seal_key_kept(k);
	struct net_identity *id = NULL;
	int rc = kept->n ? net_identity_decode(kept, &id, err) : 0;
	if (rc || !id)
		return rc;
	rc = net_identity_become(m->identity, id, err);
	net_identity_free(id);
	return rc;
}

int lock_open_key(struct meshd *m, const char *keys, const char *log, struct seal_key **out, struct mesh_err *err)
{
	int rc = seal_key_load(keys, &m->unlock, out, err);
	if (!rc)
		return take_identity(m, *out, err);
	if (rc != -ENOENT)
		return rc;
	if (raft_node_sealed(log))
		return mesh_fail(err, rc, "%s/data.key, which '%s' is sealed with", keys, log);
	return seal_key_make(keys, out, err);
}

/* data.key is written first, so that the manager certificate is on disk at all times. */
static int save_locked(struct manager *mgr, const char *keys, const struct md_cluster *c, struct mesh_err *err)
{
	struct meshd *m = mgr->m;
	struct bytes own = { 0 }, key = { 0 }, cert = { 0 };
	struct net_identity *worker = NULL;
	net_identity_encode(m->identity, &own);
	int rc = seal_key_lock(mgr->key, keys, &c->unlock_key, &own, err);
	if (!rc)
		rc = certificate_issue(m, c, false, &key, &cert, err);
	if (!rc)
		rc = net_identity_new(&c->root_cert, &cert, &key, &worker, err);
	if (!rc)
		rc = net_identity_save(worker, keys, err);
	net_identity_free(worker);
	bytes_set(&own, NULL, 0);
	bytes_set(&key, NULL, 0);
	bytes_set(&cert, NULL, 0);
	return rc;
}

static int save_open(struct manager *mgr, const char *keys, struct mesh_err *err)
{
	const struct bytes none = { 0 };
	int rc = net_identity_save(mgr->m->identity, keys, err);
	return rc ? rc : seal_key_lock(mgr->key, keys, &none, &none, err);
}

void lock_follow(struct manager *mgr, bool changed)
{
	const struct md_cluster *c = store_cluster(mgr->store);
	struct mesh_err err = { 0 };
	char keys[512];
	if (!mgr->key || !c)
		return;
	bool wanted = c->spec.encryption.autolock;
	if (!bytes_equal(&mgr->m->unlock, &c->unlock_key))
		bytes_set(&mgr->m->unlock, c->unlock_key.p, c->unlock_key.n);
	if (!changed && seal_key_opens(mgr->key, wanted ? &c->unlock_key : &(struct bytes){ 0 }))
		return;
	snprintf(keys, sizeof(keys), "%s/identity", mgr->m->opt->state);
	if (wanted ? save_locked(mgr, keys, c, &err) : save_open(mgr, keys, &err))
		log_error("this manager's keys are not on disk as the swarm says reason=\"%s\"", err.msg);
}

int lock_save_identity(struct meshd *m, struct mesh_err *err)
{
	char dir[512];
	if (m->manager && store_cluster(m->manager->store)) {
		lock_follow(m->manager, true);
		return 0; /* lock_follow logs its errors */
	}
	snprintf(dir, sizeof(dir), "%s/identity", m->opt->state);
	return net_identity_save(m->identity, dir, err);
}

void lock_found(struct meshd *m)
{
	m->locked = true;
	log_warn("this manager is locked: its tasks and their traffic go on, and it takes part again once it has the "
	         "unlock key (swarm unlock)");
}

static int parse(const char *text, struct bytes *key, struct mesh_err *err)
{
	size_t n = strlen(PREFIX);
	/* The text has no base64 padding. */
	CLEAN_FREE char *padded = strncmp(text, PREFIX, n) ? NULL : xasprintf("%s=", text + n);
	int rc = padded ? base64_decode(padded, key) : MESH_E_INVALID;
	if (padded)
		mesh_wipe(padded, strlen(padded));
	return rc ? mesh_fail(err, MESH_E_INVALID, "invalid key string") : 0;
}

void lock_open(struct meshd *m, const char *text, api_done done, void *arg)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	if (!m->locked)
		rc = mesh_fail(&err, MESH_E_CONFLICT, "swarm is not locked");
	if (!rc)
		rc = parse(text, &m->unlock, &err);
	if (!rc)
		rc = lost_log_open(m, &err);
	if (rc)
		bytes_set(&m->unlock, NULL, 0);
	if (rc == MESH_E_UNAUTHORIZED)
		rc = mesh_fail(&err, rc, "swarm could not be unlocked: invalid key provided");
	if (!rc) {
		m->locked = false;
		log_info("this manager is unlocked");
	}
	if (!rc && m->manager)
		role_sync(m);
	done(arg, rc, NULL, &err);
}
