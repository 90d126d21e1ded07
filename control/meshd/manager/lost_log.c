/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/node/mend.h"

#include <errno.h>

#include "base/os/log.h"

static bool knows_others(const struct node_state *st)
{
	for (size_t i = 0; i < st->managers.n; i++)
		if (!ID_EQ(st->managers.v[i].node, st->node))
			return true;
	return false;
}

bool lost_log(const struct manager *mgr)
{
	return mgr && mgr->raft && raft_node_log_lost(mgr->raft, mgr->member);
}

const char *lost_log_advice(const struct manager *mgr)
{
	if (knows_others(&mgr->m->st))
		return "It catches up by itself once the others have a leader: start them. If those with a whole log "
		       "are "
		       "no majority of all managers, run \"swarm init --force-new-cluster\" on one of them";
	return "It was the only manager. Put the whole directory back and restart meshd; or go on from what is left "
	       "(meshctl swarm init --force-new-cluster --accept-data-loss); or stop meshd, run it once with "
	       "--forget-cluster, and restore a backup (meshctl swarm restore)";
}

int lost_log_explain(const struct manager *mgr, struct mesh_err *err)
{
	return mesh_fail(
		err, MESH_E_NO_LEADER,
		"this manager's log (%s/raft) is gone or shorter than what it has acknowledged, so it does not "
		"vote. %s",
		mgr->m->opt->state, lost_log_advice(mgr));
}

bool lost_log_uncertified(const struct meshd *m)
{
	return m->st.manager && !m->manager && !m->locked && !net_identity_self(m->identity)->manager;
}

static int open_if_certified(struct meshd *m, struct mesh_err *err)
{
	if (net_identity_self(m->identity)->manager || mend_has_log_or_key(m->opt->state))
		return manager_open(m, false, &m->manager, err);
	log_error(LOST_LOG_UNCERTIFIED ": " LOST_LOG_CERTIFY);
	return 0;
}

static bool is_damage(int rc)
{
	return rc == MESH_E_CORRUPT || rc == -ENOENT;
}

int lost_log_open(struct meshd *m, struct mesh_err *err)
{
	struct mesh_err aside = { 0 };
	int rc = open_if_certified(m, err);
	if (!is_damage(rc))
		return rc;
	if (!knows_others(&m->st))
		return mend_way_out(m->opt->state, rc, err);
	if (mend_put_log_aside(m->opt->state, &aside)) {
		log_warn("cannot put the damaged log aside reason=\"%s\"", aside.msg);
		return mend_way_out(m->opt->state, rc, err);
	}
	log_error("this manager's log cannot be read; it was moved to %s/raft.damaged, and the other managers replace "
	          "it reason=\"%s\"",
	          m->opt->state, mesh_err_text(err, rc));
	return open_if_certified(m, err);
}
