/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/role.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/worker/session.h"

static void follow(struct meshd *m);

static void save(struct meshd *m)
{
	struct mesh_err err = { 0 };
	int rc = lock_save_identity(m, &err);
	if (!rc)
		rc = state_save(m->opt->state, &m->st, &err);
	if (rc)
		log_error("this node's role is not on disk reason=\"%s\"", mesh_err_text(&err, rc));
}

/* ---- manager ---- */

static void on_synced(void *arg, int code, const char *, const struct mesh_err *err)
{
	struct meshd *m = arg;
	if (!m->manager || m->stopping)
		return;
	if (code) {
		log_warn("this manager is not up to date yet reason=\"%s\"", mesh_err_text(err, code));
		role_sync(m);
		return;
	}
	if (lost_log(m->manager))
		return; /* The leader gives it a new id. */
	manager_set_synced(m->manager);
	cluster_managed(m);
}

void role_sync(struct meshd *m)
{
	(void)manager_sync(m->manager, on_synced, m); /* false: the sole manager is up to date */
}

static void open_role(struct meshd *m)
{
	struct mesh_err err = { 0 };
	m->role_changes = false;
	int rc = manager_open(m, false, &m->manager, &err);
	if (rc) {
		snprintf(m->error, sizeof(m->error), "cannot become a manager: %s", mesh_err_text(&err, rc));
		log_error("cannot become a manager reason=\"%s\"", mesh_err_text(&err, rc));
		return;
	}
	m->st.manager = true;
	save(m);
	log_info("this node is a manager now member=%llx", (unsigned long long)m->st.member);
	role_sync(m);
	follow(m);
}

static void on_certificate(void *arg, int code, const struct ca_joined *j, const struct mesh_err *err)
{
	struct meshd *m = arg;
	if (j && j->identity)
		net_identity_free(j->identity);
	if (!m->in_swarm || m->stopping)
		return;
	if (!code && j && j->manager) {
		open_role(m);
		return;
	}
	m->role_changes = false;
	log_warn("no certificate of a manager yet, trying again reason=\"%s\"",
	         code ? mesh_err_text(err, code) : "the manager asked did not know of it");
	session_again(m->session);
}

static void become_manager(struct meshd *m, uint64_t member)
{
	m->role_changes = true;
	m->st.member = member;
	/* Also with one of a manager: it may be from before a demotion, and managers that were away then refuse it. */
	ca_renew(m->loop, m->identity, session_addr(m->session), on_certificate, m);
}

/* ---- worker ---- */

static void on_worker_certificate(void *arg, int code, const struct ca_joined *j, const struct mesh_err *err)
{
	struct meshd *m = arg;
	if (j && j->identity)
		net_identity_free(j->identity);
	if (code)
		log_warn("this worker still has its certificate of a manager reason=\"%s\"", mesh_err_text(err, code));
	else if (m->in_swarm && !m->stopping)
		save(m);
}

static void renew_as_worker(struct meshd *m)
{
	m->was_manager = false;
	ca_renew(m->loop, m->identity, session_addr(m->session), on_worker_certificate, m);
}

static void on_manager_closed(void *arg)
{
	struct meshd *m = arg;
	m->role_changes = false;
	if (!m->in_swarm || m->stopping)
		return;
	state_forget_manager(m->opt->state);
	m->st.manager = false;
	m->st.member = 0;
	save(m);
	log_info("this node is a worker now");
	m->was_manager = true;
	if (m->session && session_welcomed(m->session))
		follow(m);
}

void role_replaced(struct meshd *m, const struct wire_manager *by)
{
	if (!m->manager || m->role_changes || m->leaving || m->busy)
		return;
	log_warn("the swarm went on without this manager; it becomes a worker there manager=%s addr=%s", by->node.s,
	         by->addr);
	for (size_t i = 0; i < m->st.managers.n; i++)
		free(m->st.managers.v[i].addr);
	m->st.managers.n = 0;
	struct wire_manager *only = LIST_ADD(&m->st.managers);
	only->node = by->node;
	only->addr = xstrdup(by->addr);
	m->role_said.role = WIRE_ROLE_UNSAID;
	m->role_changes = true;
	session_again(m->session);
	manager_close(TAKE(m->manager), on_manager_closed, m);
}

/* Was this manager told to be a worker, or a new member? */
static bool is_to_change(const struct meshd *m)
{
	return m->role_said.role == WIRE_ROLE_WORKER ||
	       (m->role_said.role == WIRE_ROLE_MANAGER && m->role_said.member != manager_member(m->manager));
}

/* Also after each change: the leader may have said something else while it went on, and does not repeat it. */
static void follow(struct meshd *m)
{
	if (m->role_changes || m->leaving || m->role_said.role == WIRE_ROLE_UNSAID)
		return;
	bool waits = m->locked || lost_log_uncertified(m); /* for its operator */
	if (waits &&
	    (m->role_said.role != WIRE_ROLE_MANAGER || m->role_said.member != (m->st.member ? m->st.member : 1))) {
		/* The log, locked or put aside, is of a former member of Raft and not needed any more. */
		m->locked = false;
		m->role_changes = true;
		on_manager_closed(m);
	} else if (waits) {
		return;
	} else if (m->role_said.role == WIRE_ROLE_MANAGER && !m->manager) {
		become_manager(m, m->role_said.member);
	} else if (m->role_said.role == WIRE_ROLE_WORKER && !m->manager && m->was_manager) {
		renew_as_worker(m);
	} else if (m->manager && !manager_leads(m->manager) && is_to_change(m)) {
		m->role_changes = true;
		manager_close(TAKE(m->manager), on_manager_closed, m);
	}
}

void role_leads_no_more(struct meshd *m)
{
	/* Another leader may have said so already. It says it again when asked. */
	if (m->manager && is_to_change(m))
		session_again(m->session);
}

void role_follow(struct meshd *m, const struct wire_welcome *w)
{
	/* A new manager has nothing but this list to find the leader by, until it has heard from it as a member. */
	if (m->manager)
		peers_follow(manager_peers(m->manager));
	m->role_said.role = w->role;
	m->role_said.member = w->member;
	follow(m);
}
