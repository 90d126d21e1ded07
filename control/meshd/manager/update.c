/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/roots.h"
#include "control/meshd/manager/update.h"
#include "control/model/network/encryption.h"
#include "control/net/seal.h"

void update_token(const struct bytes *root, char **token)
{
	/* Seeded anew: the daemon's generator also makes ids, which are public and would reveal its state. */
	struct mesh_rng rng;
	char text[128];
	mesh_rng_seed_random(&rng);
	ca_token_make(root, &rng, text);
	str_set(token, text);
	mesh_wipe(text, sizeof(text));
	mesh_wipe(&rng, sizeof(rng));
}

void update_unlock_key(struct md_cluster *c, bool anew)
{
	if (!c->spec.encryption.autolock)
		bytes_set(&c->unlock_key, NULL, 0);
	else if (anew || !c->unlock_key.n)
		seal_unlock_make(&c->unlock_key);
}

/* Starts a rotation if want has a root certificate, or if its ForceRotate is higher than before. */
static int update_root(struct md_cluster *c, const struct md_ca_config *want, struct mesh_err *err)
{
	struct bytes cert = { 0 }, key = { 0 };
	bool own = want->signing_ca_cert && *want->signing_ca_cert;
	int64_t now = clock_wall_ns();
	int rc = 0;
	if (own)
		rc = ca_root_read(want->signing_ca_cert, want->signing_ca_key ? want->signing_ca_key : "", now, &cert,
		                  &key, err);
	else if (want->force_rotate > c->spec.ca.force_rotate)
		rc = ca_root_make(now, &cert, &key, err);
	if (!rc && cert.n)
		rc = roots_begin(c, &cert, &key, err);
	bytes_set(&cert, NULL, 0);
	bytes_set(&key, NULL, 0);
	return rc;
}

int manager_update_cluster(struct manager *mgr, const struct api_swarm_update *r, api_done done, void *arg,
                           struct mesh_err *err)
{
	struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
	const struct md_cluster *now = store_cluster(mgr->store);
	if (!now || now->meta.version.index != r->version) {
		store_tx_free(tx);
		return MESH_E_OUT_OF_SEQUENCE;
	}
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, now->meta.id);
	int rc = update_root(c, &r->spec.ca, err);
	if (rc) {
		store_tx_free(tx);
		return rc;
	}
	sch_replace(&md_cluster_spec_schema, &c->spec, &r->spec);
	c->encrypt_changes += md_encrypt_setting(c) != md_encrypt_setting(now);
	md_cluster_spec_defaults(&c->spec);
	/* Not stored: a client that reads the spec and sends it back would rotate again. */
	str_set(&c->spec.ca.signing_ca_cert, NULL);
	if (c->spec.ca.signing_ca_key)
		mesh_wipe(c->spec.ca.signing_ca_key, strlen(c->spec.ca.signing_ca_key));
	str_set(&c->spec.ca.signing_ca_key, NULL);
	if (r->rotate_worker_token)
		update_token(&c->root_cert, &c->tokens.worker);
	if (r->rotate_manager_token)
		update_token(&c->root_cert, &c->tokens.manager);
	update_unlock_key(c, r->rotate_unlock_key);
	store_tx_touch_version(tx, c);
	manager_commit(mgr, tx, done, arg);
	return 0;
}
