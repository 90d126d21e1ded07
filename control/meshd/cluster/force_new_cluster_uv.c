/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/model/unsure.h"
#include "control/manager/swarm/recovery.h"
#include "control/manager/raft/seed.h"
#include "control/meshd/cluster/force_new_cluster.h"
#include "control/meshd/cluster/move.h"
#include "control/meshd/cluster/role.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/node/address.h"
#include "control/migrate/store.h"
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
static int begin_epoch(struct meshd *m, struct store *s, uint64_t index, struct mesh_err *err)
{
	struct alone a = { m->st.node.s, m->st.member ? m->st.member : 1, m->st.announced };
	struct store_tx *tx = store_tx_new(s, clock_wall_ns());
	struct buf cmd = { 0 };
	alone_begin(tx, &a, &m->rng);
	store_tx_encode(tx, &cmd);
	store_tx_free(tx);
	int rc = store_apply(s, index, cmd.data, cmd.len, err);
	buf_fini_secret(&cmd);
	return rc;
}

static int write_log(struct meshd *m, struct raft_seed *seed, struct store *s, struct mesh_err *err)
{
	struct buf data = { 0 };
	uint64_t index = raft_seed_index(seed);
	int rc = migrate_loaded_store(s, &index, clock_wall_ns(), err);
	if (rc)
		return rc;

	rc = begin_epoch(m, s, index + 1, err);
	if (rc)
		return rc;

	store_snapshot_encode(s, &data);
	return raft_seed_write(seed, m->st.member ? m->st.member : 1, index, 0, &data, err);
}

/* Rewrites this manager's log so that it is the only member. The manager role must be closed. On error the log is unchanged. */
static int force_new_log(struct meshd *m, struct mesh_err *err)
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

#define TICK_MS 50
#define NO_LEADER_MS 3000 /* a majority has a new leader within one second */
#define LIMIT_MS 60000

struct force {
	struct meshd *m;
	api_done done;
	void *arg;
	uv_timer_t tick;
	uint64_t led, until;   /* when a leader was last known; uv_now */
	bool demoted, waits;   /* the others are to become workers; the answer is still to come */
	bool new_log;          /* the log begins anew with this manager alone */
	bool over, timer_gone; /* freed when nothing is to come */
};

static void release(struct force *f)
{
	if (f->timer_gone && !f->waits)
		free(f);
}

static void on_timer_closed(uv_handle_t *h)
{
	struct force *f = CONTAINER_OF((uv_timer_t *)h, struct force, tick);
	f->timer_gone = true;
	release(f);
}

static void finish(struct force *f, int code, const struct mesh_err *err)
{
	struct meshd *m = f->m;
	f->over = true;
	m->busy = false;
	if (code)
		log_error("this node is not the only manager reason=\"%s\"", mesh_err_text(err, code));
	else
		log_info("this node is the only manager now cluster=%s", m->st.cluster.s);
	f->done(f->arg, code, code ? NULL : m->st.node.s, err);
	uv_close((uv_handle_t *)&f->tick, on_timer_closed);
}

/* ---- with a majority ---- */

static void on_demoted(void *arg, int code, const char *, const struct mesh_err *)
{
	struct force *f = arg;
	f->waits = false;
	f->demoted = !code;
	if (f->over)
		release(f);
}

static void demote(struct force *f, struct manager *mgr)
{
	struct store_tx *tx = store_tx_new(manager_store(mgr), clock_wall_ns());
	alone_demote(tx, f->m->st.node.s);
	f->waits = true;
	manager_commit(mgr, tx, on_demoted, f);
}

/* ---- without one ---- */

static void on_role_closed(void *arg)
{
	struct force *f = arg;
	struct meshd *m = f->m;
	struct mesh_err err = { 0 }, again = { 0 };
	m->role_changes = false;
	if (m->stopping) {
		finish(f, mesh_fail(&err, MESH_E_CLOSED, "the daemon stops"), &err);
		return;
	}
	int rc = force_new_log(m, &err);
	int opened = manager_open(m, false, &m->manager, &again);
	if (opened) {
		snprintf(m->error, sizeof(m->error), "the manager does not start: %s", mesh_err_text(&again, opened));
		finish(f, rc ? rc : opened, rc ? &err : &again);
	} else if (rc) {
		role_sync(m);
		finish(f, rc, &err);
	} else {
		f->new_log = true;
		uv_timer_again(&f->tick);
	}
}

static void restart_alone(struct force *f)
{
	if (lost_log(f->m->manager))
		log_error("the swarm goes on from a log that is not whole: acknowledged changes may be lost");
	log_warn("no majority of the managers answers: the swarm goes on from what this one knows");
	uv_timer_stop(&f->tick);
	f->led = uv_now(f->m->loop) + LIMIT_MS; /* once */
	f->m->role_changes = true;
	manager_close(TAKE(f->m->manager), on_role_closed, f);
}

/* ---- */

static bool alone(const struct force *f)
{
	struct manager *mgr = f->m->manager;
	/* Where the swarm is to have several managers, others may be on their way already. */
	return manager_leads(mgr) &&
	       (f->new_log || (members_sole(mgr) && alone_is(manager_store(mgr), f->m->st.node.s)));
}

static void on_tick(uv_timer_t *t)
{
	struct force *f = CONTAINER_OF(t, struct force, tick);
	struct meshd *m = f->m;
	struct mesh_err err = { 0 };
	uint64_t now = uv_now(t->loop);
	if (m->stopping || !m->manager) {
		finish(f, mesh_fail_unsure(&err, MESH_E_CLOSED, "this node is no manager any more"), &err);
		return;
	}
	bool led = raft_node_leader(manager_raft(m->manager));
	if (led && now > f->led)
		f->led = now;
	if (led && lost_log(m->manager))
		finish(f,
		       mesh_fail(&err, MESH_E_CONFLICT,
		                 "--force-new-cluster: this manager has lost some of its log, and another one leads: "
		                 "run it there"),
		       &err);
	else if (alone(f))
		finish(f, 0, NULL);
	else if (now > f->until)
		finish(f, mesh_fail_unsure(&err, MESH_E_TIMEOUT, "the other managers do not go; see \"node ls\""),
		       &err);
	else if (now > f->led + NO_LEADER_MS)
		restart_alone(f);
	else if (led && !f->new_log && !f->demoted && !f->waits) /* in the new log, the others are workers already */
		demote(f, m->manager);
}

/* Where this node is found from now on. */
static int move(struct meshd *m, const char *advertise, struct mesh_err *err)
{
	char addr[64];
	uint16_t port = move_port_of(m->st.announced);
	int rc = address_resolve_announced(advertise, port, addr, &port, err);
	if (!rc && address_is_any(addr))
		return mesh_fail(err, MESH_E_INVALID,
		                 "advertise address must be a non-zero IP address or network interface (with "
		                 "optional port number)");
	if (!rc && strchr(addr, ':') && m->st.listen_addr[0] != '[')
		rc = mesh_fail(err, MESH_E_INVALID, "'%s' is IPv6, and this node listens on %s only", addr,
		               m->st.listen_addr);
	return rc ? mesh_wrap(err, rc, "advertise address") : move_to(m, addr, port, err);
}

void force_new_cluster(struct meshd *m, const struct api_init_request *r, api_done done, void *arg)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	if (m->locked)
		rc = mesh_fail(&err, MESH_E_LOCKED, "%s", API_LOCKED);
	else if (!m->manager)
		rc = mesh_fail(
			&err, MESH_E_NOT_MANAGER,
			"--force-new-cluster: this node is a worker and does not hold the swarm's state. Run it on "
			"a manager that is left, or restore a backup (meshctl swarm restore)");
	else if (m->busy || m->role_changes || m->leaving)
		rc = mesh_fail(&err, MESH_E_CONFLICT, "another swarm operation is under way on this node; try again");
	else if (lost_log(m->manager) && !r->accept_data_loss)
		rc = mesh_fail(
			&err, MESH_E_CONFLICT,
			"--force-new-cluster: this manager's log (%s/raft) is gone or shorter than what it has "
			"acknowledged, so changes would be lost. Run it on a manager whose log is whole. If there "
			"is none, restore a backup, or go on from what is left here: meshctl swarm init "
			"--force-new-cluster --accept-data-loss",
			m->opt->state);
	else if (r->advertise_addr && *r->advertise_addr)
		rc = move(m, r->advertise_addr, &err);
	if (rc) {
		done(arg, rc, NULL, &err);
		return;
	}
	struct force *f = XNEW(struct force);
	*f = (struct force){ .m = m, .done = done, .arg = arg, .led = uv_now(m->loop) };
	f->until = f->led + LIMIT_MS;
	m->busy = true;
	(void)uv_timer_init(m->loop, &f->tick); /* cannot fail */
	(void)uv_timer_start(&f->tick, on_tick, 0, TICK_MS);
}
