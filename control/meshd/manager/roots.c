/* SPDX-License-Identifier: GPL-2.0-or-later */

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/swarm/roots.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/roots.h"
#include "control/meshd/manager/update.h"

#define ROOTS_MAX 4

static size_t count(const struct bytes *roots)
{
	size_t n = 0;
	while (ca_root_at(roots, n).n)
		n++;
	return n;
}

int roots_show(struct md_cluster *c, const struct bytes *root)
{
	free(c->tls.trust_root);
	c->tls.trust_root = ca_pem_of(root);
	return ca_tls_info(root, &c->tls.issuer_subject, &c->tls.issuer_public_key);
}

int roots_begin(struct md_cluster *c, const struct bytes *cert, const struct bytes *key, struct mesh_err *err)
{
	CLEAN_BUF struct buf list = { 0 };
	struct bytes first = ca_root_at(&c->root_cert, 0);
	size_t n = count(&c->root_cert);
	/* A root that has not started to sign is replaced by the new one. */
	size_t kept = c->next_root_key.n ? n - 1 : n;
	for (size_t i = 0; i < kept; i++) {
		struct bytes one = ca_root_at(&c->root_cert, i);
		if (!i || !bytes_equal(&one, cert))
			buf_put(&list, one.p, one.n);
	}
	bool back = bytes_equal(&first, cert);
	if (!back)
		buf_put(&list, cert->p, cert->n);
	struct bytes all = { list.data, list.len };
	int rc = 0;
	if (count(&all) > ROOTS_MAX)
		rc = mesh_fail(err, MESH_E_CONFLICT,
		               "former rotations of the root still wait for nodes that are away: start them, or remove "
		               "them (node rm)");
	if (!rc)
		rc = roots_show(c, cert);
	if (!rc) {
		bytes_set(&c->next_root_key, back ? NULL : key->p, back ? 0 : key->n);
		bytes_set(&c->root_cert, all.p, all.n);
		c->root_rotation_in_progress = count(&c->root_cert) > 1;
	}
	return rc;
}

/* Moves the new root to the front, where it signs, and makes join tokens for it. */
static void switch_root(struct md_cluster *c)
{
	CLEAN_BUF struct buf list = { 0 };
	size_t n = count(&c->root_cert);
	for (size_t i = 0; i < n; i++) {
		struct bytes one = ca_root_at(&c->root_cert, i ? i - 1 : n - 1);
		buf_put(&list, one.p, one.n);
	}
	bytes_set(&c->root_cert, list.data, list.len);
	bytes_set(&c->root_key, c->next_root_key.p, c->next_root_key.n);
	bytes_set(&c->next_root_key, NULL, 0);
	update_token(&c->root_cert, &c->tokens.worker);
	update_token(&c->root_cert, &c->tokens.manager);
}

/* The certificates that the old root has signed for users, and their copies of that root, are of no use any more. */
static void end_users(struct md_cluster *c, int64_t now_ns)
{
	for (size_t i = 0; i < c->users.n; i++) {
		struct md_user *p = &c->users.v[i];
		if (p->old_root && p->expires_at > now_ns)
			p->expires_at = now_ns;
	}
}

void roots_pass(struct manager *mgr, struct store_tx *tx)
{
	const struct md_cluster *now = store_cluster(mgr->store);
	if (!now || !now->root_rotation_in_progress)
		return;
	CLEAN_FREE char *trusted = ca_pem_of(&now->root_cert);
	enum roots_step step = roots_step(mgr->store, trusted);
	if (step == ROOTS_WAIT)
		return;
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, now->meta.id);
	if (step == ROOTS_SWITCH) {
		log_info("all nodes trust the swarm's new root: it signs their certificates from now on");
		switch_root(c);
		for (size_t i = 0; i < c->users.n; i++)
			c->users.v[i].old_root = true;
		return;
	}
	struct bytes first = ca_root_at(&now->root_cert, 0);
	log_info("all nodes have certificates of the new root: the old one is not trusted any more");
	bytes_set(&c->root_cert, first.p, first.n);
	c->root_rotation_in_progress = false;
	end_users(c, clock_wall_ns());
}
