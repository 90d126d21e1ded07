/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The certificate is renewed when half of its life is over, and when another root signs. Workers learn the
 * trusted roots from the leader's welcome, managers from the store.
 */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/worker/session.h"

#define LOOK_NS NS_PER_SEC /* the wall clock may be set meanwhile */
#define RETRY_MS 60000
#define FIRST_RETRY_MS 2000 /* after a failure; it doubles up to RETRY_MS */
/* Retries are faster during a rotation of the root, which waits for this node, and without a session. */
#define ROOT_RETRY_NS (2 * NS_PER_SEC)
/* Nodes renew at a random time within this, so that a manager does not get all requests at once. */
#define ROOT_SPREAD_MS 500

/* Is this node's certificate from the root that signs now? */
static bool of_first_root(const struct meshd *m)
{
	struct bytes first = ca_root_at(net_identity_root(m->identity), 0), by = net_identity_issuer(m->identity);
	return bytes_equal(&first, &by);
}

/* Is this node's certificate valid by its clock? */
static bool in_time(const struct meshd *m)
{
	const struct net_peer *self = net_identity_self(m->identity);
	int64_t now = clock_wall_ns();
	return self->not_before <= now && now < self->not_after;
}

/* ---- renewing with a manager ---- */

static void on_renew(uv_timer_t *t);

static void arm_renewal(struct meshd *m, int64_t after_ns)
{
	uint64_t ms = (uint64_t)(after_ns < NS_PER_SEC ? NS_PER_SEC : after_ns) / NS_PER_MS;
	uv_timer_start(&m->renew, on_renew, ms, 0);
}

static bool is_due(const struct meshd *m, int64_t now);

static void on_renewed(void *arg, int code, const struct ca_joined *j, const struct mesh_err *why)
{
	struct meshd *m = arg;
	struct mesh_err err = { 0 };
	if (j && j->identity)
		net_identity_free(j->identity);
	if (!m->in_swarm || m->stopping)
		return;
	/* If the clocks differ, a new certificate may be as unfit as the old one. */
	bool unfit = !in_time(m) || is_due(m, clock_wall_ns());
	m->renew_pause = code ? MIN(MAX(2 * m->renew_pause, FIRST_RETRY_MS), RETRY_MS) : 0;
	m->renew_after = uv_now(m->loop) + (code ? m->renew_pause : unfit ? RETRY_MS : 0);
	if (code) {
		log_warn("cannot renew the certificate, trying again reason=\"%s\"", mesh_err_text(why, code));
		arm_renewal(m, ROOT_RETRY_NS);
		return;
	}
	int rc = lock_save_identity(m, &err);
	if (rc)
		log_error("the renewed certificate is not on disk reason=\"%s\"", mesh_err_text(&err, rc));
	else
		log_info("certificate renewed");
	if (m->session)
		session_describe(m->session);
	certificate_watch(m);
	certificate_follow(m, &m->roots); /* a manager that is behind may have answered with old roots */
}

/* A certificate that was made to last over a wrong clock is replaced as soon as one of the usual life would be. */
static bool is_due(const struct meshd *m, int64_t now)
{
	const struct net_peer *self = net_identity_self(m->identity);
	int64_t usual = self->not_before + CA_EARLY_NS + m->cert_life_ns;
	return now >=
	       ca_renew_at(self->not_before, m->cert_life_ns > 0 && usual < self->not_after ? usual : self->not_after);
}

/* An early certificate keeps a node without a session out, so that node does not wait between attempts. */
static bool wants_renewal(const struct meshd *m)
{
	int64_t now = clock_wall_ns();
	bool early = now < net_identity_self(m->identity)->not_before;
	if (!of_first_root(m) || (early && !(m->session && session_welcomed(m->session))))
		return true;
	return (early || is_due(m, now)) && uv_now(m->loop) >= m->renew_after;
}

static void on_renew(uv_timer_t *t)
{
	struct meshd *m = t->data;
	const char *from = m->session ? session_addr(m->session) : NULL;
	struct manager *mgr = m->manager;
	if (mgr && mgr->synced && !in_time(m) && certificate_follow_store(m, store_cluster(mgr->store)))
		lock_follow(mgr, true);
	if (!m->in_swarm || !m->identity || m->locked || m->clone || !m->st.managers.n || !wants_renewal(m))
		certificate_watch(m);
	else
		ca_renew(m->loop, m->identity, from ? from : m->st.managers.v[0].addr, on_renewed, m);
}

void certificate_watch(struct meshd *m)
{
	if (m->identity)
		net_identity_renew_early(m->identity);
	arm_renewal(m, LOOK_NS);
}

void certificate_unwatch(struct meshd *m)
{
	uv_close((uv_handle_t *)&m->renew, NULL);
}

void certificate_follow(struct meshd *m, const struct bytes *roots)
{
	struct mesh_err err = { 0 };
	if (roots != &m->roots)
		bytes_set(&m->roots, roots->p, roots->n);
	/* A locked manager cannot read its manager certificate, so it does not follow, and the rotation waits. */
	if (!roots->n || m->manager || m->locked || !m->identity)
		return;
	if (!bytes_equal(roots, net_identity_root(m->identity))) {
		int rc = net_identity_trust(m->identity, roots, &err);
		if (!rc)
			rc = lock_save_identity(m, &err);
		if (rc)
			log_error("cannot trust the swarm's roots as they are now reason=\"%s\"",
			          mesh_err_text(&err, rc));
	}
	if (!of_first_root(m))
		uv_timer_start(&m->renew, on_renew, mesh_rng_below(&m->rng, ROOT_SPREAD_MS), 0);
}

/* ---- managers sign their own certificates ---- */

int certificate_issue(struct meshd *m, const struct md_cluster *c, bool manager, struct bytes *key, struct bytes *cert,
                      struct mesh_err *err)
{
	struct bytes csr = { 0 };
	int64_t now = clock_wall_ns();
	const struct net_peer *old = m->identity ? net_identity_self(m->identity) : NULL;
	struct ca_issue what = { .cluster = m->st.cluster,
		                 .node = m->st.node,
		                 .manager = manager,
		                 .addr = m->st.advertise_addr,
		                 .not_before = now - CA_EARLY_NS,
		                 .not_after = ca_not_after(old, now, c->spec.ca.node_cert_expiry) };
	int rc = ca_csr_make(key, &csr, err);
	if (!rc)
		rc = ca_issue(&c->root_cert, &c->root_key, &csr, &what, cert, err);
	bytes_set(&csr, NULL, 0);
	return rc;
}

bool certificate_follow_store(struct meshd *m, const struct md_cluster *c)
{
	struct bytes key = { 0 }, cert = { 0 };
	struct mesh_err err = { 0 };
	if (!c || !m->identity)
		return false;
	struct bytes first = ca_root_at(&c->root_cert, 0), by = net_identity_issuer(m->identity);
	bool expired = net_identity_self(m->identity)->not_after <= clock_wall_ns();
	bool early = !expired && !in_time(m);
	bool another = expired || early || !bytes_equal(&first, &by) || !net_identity_self(m->identity)->manager;
	if (!another && bytes_equal(&c->root_cert, net_identity_root(m->identity)))
		return false;
	int rc = another ? certificate_issue(m, c, true, &key, &cert, &err) : 0;
	if (!rc)
		rc = another ? net_identity_replace(m->identity, &c->root_cert, &cert, &key, &err)
		             : net_identity_trust(m->identity, &c->root_cert, &err);
	if (rc)
		log_error("this manager has no certificate of the swarm's root reason=\"%s\"", mesh_err_text(&err, rc));
	else if (expired)
		log_warn("this manager's certificate had expired; it has a new one");
	else if (early)
		log_warn("this manager's certificate had not begun, so a clock is or was wrong; it has a new one");
	else if (another)
		log_info("certificate renewed");
	if (m->session)
		session_describe(m->session);
	bytes_set(&key, NULL, 0);
	bytes_set(&cert, NULL, 0);
	return !rc;
}
