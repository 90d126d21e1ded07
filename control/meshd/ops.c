/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/manager/swarm/recovery.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/restore.h"
#include "control/meshd/cluster/tls_listeners.h"
#include "control/meshd/manager/backup.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/update.h"
#include "control/meshd/metrics.h"
#include "control/meshd/ops.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/session.h"
#include "control/model/labels/publish.h"
#include "control/model/nodes/replace.h"
#include "control/model/routes/state.h"
#include "control/model/wire/tasks.h"
#include "control/net/users/users.h"
#include "control/rpc/streams/logs.h"
#include "control/rpc/streams/pipe.h"

static struct store *op_store(void *arg)
{
	struct meshd *m = arg;
	return m->manager ? manager_store(m->manager) : NULL;
}

static const char *local_state(const struct meshd *m)
{
	if (m->locked)
		return "locked";
	if (m->in_swarm && !m->st.joining)
		return "active";
	return m->in_swarm || m->busy ? "pending" : "inactive";
}

static void op_local(void *arg, struct api_local_state *out)
{
	struct meshd *m = arg;
	*out = (struct api_local_state){ .state = local_state(m),
		                         .error = m->error,
		                         .manager = m->manager && store_cluster(manager_store(m->manager)),
		                         .node_id = m->in_swarm ? m->st.node.s : "",
		                         .node_addr = m->in_swarm && m->st.advertise_addr ? m->st.advertise_addr : "",
		                         .hostname = m->opt->hostname,
		                         .labels = &m->opt->labels,
		                         .offers = &m->opt->offers,
		                         .public_acme = m->opt->public_acme,
		                         .disk = disk_trouble(m->disk),
		                         .data_plane = network_driver(m->network),
		                         .driver_cause = network_driver_cause(m->network),
		                         .driver_failure = network_driver_failure(m->network) };
	if (m->in_swarm && !m->locked && m->error[0] && m->session && !session_welcomed(m->session) && !m->manager)
		out->state = "error";
	if (m->locked)
		out->error = API_LOCKED;
	if (lost_log(m->manager)) {
		static struct mesh_err lost; /* out borrows its text */
		(void)lost_log_explain(m->manager, &lost);
		out->error = lost.msg;
	}
	out->epoch = out->manager ? epoch_name(store_cluster(manager_store(m->manager))) : session_epoch(m->session);
	if (m->manager)
		out->leader = manager_leader(m->manager);
	for (size_t i = 0; m->in_swarm && i < m->st.managers.n && i < ARRAY_SIZE(out->managers.v); i++) {
		out->managers.v[i].node_id = m->st.managers.v[i].node.s;
		out->managers.v[i].addr = m->st.managers.v[i].addr;
		out->managers.n++;
	}
}

static struct agent *op_agent(void *arg)
{
	return ((struct meshd *)arg)->agent;
}

static struct mesh_rng *op_rng(void *arg)
{
	return &((struct meshd *)arg)->rng;
}

static bool op_sync(void *arg, api_done done, void *done_arg)
{
	struct meshd *m = arg;
	return m->manager && manager_sync(m->manager, done, done_arg);
}

static void op_commit(void *arg, struct store_tx *tx, api_done done, void *done_arg)
{
	struct meshd *m = arg;
	if (m->manager) {
		manager_commit(m->manager, tx, done, done_arg);
		return;
	}
	struct mesh_err err = { 0 };
	store_tx_free(tx);
	mesh_fail(
		&err, MESH_E_NO_LEADER,
		"The swarm does not have a leader. It's possible that too few managers are online. Make sure more than "
		"half of the managers are online.");
	done(done_arg, MESH_E_NO_LEADER, NULL, &err);
}

static void op_init(void *arg, const struct api_init_request *r, api_done done, void *done_arg)
{
	cluster_init(arg, r, done, done_arg);
}

static void op_join(void *arg, const struct api_join_request *r, api_done done, void *done_arg)
{
	cluster_join(arg, r, done, done_arg);
}

static void op_leave(void *arg, bool force, api_done done, void *done_arg)
{
	cluster_leave(arg, force, done, done_arg);
}

static void op_update(void *arg, const struct api_swarm_update *r, api_done done, void *done_arg)
{
	struct meshd *m = arg;
	struct mesh_err err = { 0 };
	int rc = 0;
	if (!m->manager)
		rc = MESH_E_NOT_MANAGER;
	else
		rc = manager_update_cluster(m->manager, r, done, done_arg, &err);
	if (rc == MESH_E_OUT_OF_SEQUENCE)
		mesh_fail(&err, rc, "rpc error: code = Unknown desc = update out of sequence");
	if (rc)
		done(done_arg, rc, NULL, &err);
}

static void op_unlock(void *arg, const char *key, api_done done, void *done_arg)
{
	lock_open(arg, key, done, done_arg);
}

static struct api_logs *op_logs_open(void *arg, const char *const *tasks, size_t n, const struct agent_log_opts *o,
                                     const struct api_logs_ops *ops, void *ops_arg)
{
	struct meshd *m = arg;
	return logs_open(m->loop, manager_mux(m->manager), manager_store(m->manager), tasks, n, o, ops, ops_arg);
}

static int op_check_published(void *arg, const struct md_port *p, struct mesh_err *err)
{
	struct meshd *m = arg;
	if (!m->manager || !p->published)
		return 0;
	CLEAN_STRS struct str_list addresses = { 0 };
	md_port_addresses(NULL, p, &addresses);
	STORE_EACH(manager_store(m->manager), STORE_NODE, struct md_node, n) {
		const struct md_host_port *h = md_port_listener(&n->description, p, &addresses);
		if (!h || md_node_absent(n))
			continue;
		bool single = h->address && !streq(h->address, DP_ALL_IPV4) && !strchr(h->address, '/');
		return mesh_fail(
			err, MESH_E_IN_USE,
			"port %u/%s is already in use on node %s by %s; stop it there, or publish another port%s%s",
			p->published, md_protocol_names.names[h->protocol], md_node_name(n),
			h->process && *h->process ? h->process : "a process of the host",
			single ? ", or this one on another address than " : "", single ? h->address : "");
	}
	return 0;
}

struct image_question {
	api_done done;
	void *arg;
};

static void on_image_found(void *arg, const struct wire_found *f)
{
	CLEAN_FREE struct image_question *q = arg;
	struct mesh_err err = { 0 };
	/* The id of a pulled image is not its digest, so a service would be updated just because its registry is away. */
	int rc = f->id && !f->digest ? 0 : mesh_fail(&err, MESH_E_NOT_FOUND, "no manager has loaded it");
	q->done(q->arg, rc, f->id, &err);
}

static void op_find_image(void *arg, const char *name, api_done done, void *done_arg)
{
	struct meshd *m = arg;
	struct image_question *q = XNEW(struct image_question);
	*q = (struct image_question){ done, done_arg };
	if (!rpc_leader_find(&m->leader, name, on_image_found, q))
		on_image_found(q, &(struct wire_found){ 0 });
}

static bool op_needs(void *arg, api_needs_done done, void *done_arg)
{
	struct meshd *m = arg;
	return (m->in_swarm || m->locked) && rpc_leader_needs(&m->leader, done, done_arg);
}

static bool op_find_successor(void *arg, const char *volume, rpc_found_fn done, void *done_arg)
{
	struct meshd *m = arg;
	return rpc_leader_successor(&m->leader, volume, done, done_arg);
}

static bool op_sync_volumes(void *arg, rpc_ran_fn done, void *done_arg)
{
	struct meshd *m = arg;
	if (!m->in_swarm && !m->locked)
		return false;
	NODE_PARTS_CALL(&m->parts, sync_volumes, done, done_arg);
	return true;
}

static struct rpc_ask *op_ask(void *arg, const struct rpc_question *q, const struct rpc_ask_ops *ops, void *ops_arg)
{
	return manager_ask(((struct meshd *)arg)->manager, q, ops, ops_arg);
}

static struct api_pipe *op_pipe_open(void *arg, const char *node, const struct api_pipe_ops *ops, void *ops_arg)
{
	struct meshd *m = arg;
	return m->manager ? pipe_open(manager_mux(m->manager), node, ops, ops_arg) : NULL;
}

static struct api_backup *op_backup_open(void *arg, const char *passphrase, const struct api_backup_ops *ops,
                                         void *ops_arg)
{
	return backup_open(((struct meshd *)arg)->manager, passphrase, ops, ops_arg);
}

static struct api_restore *op_restore_open(void *arg, const struct api_restore_request *r,
                                           const struct api_restore_ops *ops, void *ops_arg)
{
	return restore_open(arg, r, ops, ops_arg);
}

static bool op_delivered(void *arg)
{
	const struct meshd *m = arg;
	return m->manager && manager_delivered(m->manager);
}

static void op_metrics(void *arg, struct buf *out)
{
	metrics_write(arg, out);
}

static const struct usage *op_usage(void *arg)
{
	return NODE_PARTS_FIRST(&((struct meshd *)arg)->parts, usage);
}

static void op_wake(void *arg, const char *service)
{
	struct meshd *m = arg;
	if (m->session)
		session_called(m->session, service);
}

static const char *op_webhook_secret(void *arg, const char *stack)
{
	const struct meshd *m = arg;
	return smap_get(&node_routes(&m->parts)->settings.webhooks, stack);
}

static bool op_pushed(void *arg, const char *stack)
{
	struct meshd *m = arg;
	SCH_LOCAL(wire_status, status);
	strs_add(&status.pushed, stack);
	return rpc_leader_send(&m->leader, WIRE_STATUS, &status);
}

const struct api_ops meshd_api_ops = {
	.store = op_store,
	.local = op_local,
	.agent = op_agent,
	.rng = op_rng,
	.commit = op_commit,
	.sync = op_sync,
	.pipe_open = op_pipe_open,
	.pipe_write = pipe_write,
	.pipe_resume = pipe_resume,
	.pipe_close = pipe_close,
	.swarm_init = op_init,
	.swarm_join = op_join,
	.swarm_leave = op_leave,
	.swarm_update = op_update,
	.swarm_unlock = op_unlock,
	.logs_open = op_logs_open,
	.logs_resume = logs_resume,
	.logs_close = logs_close,
	.check_published = op_check_published,
	.wake = op_wake,
	.webhook_secret = op_webhook_secret,
	.pushed = op_pushed,
	.delivered = op_delivered,
	.metrics = op_metrics,
	.usage = op_usage,
	.find_image = op_find_image,
	.needs = op_needs,
	.find_successor = op_find_successor,
	.sync_volumes = op_sync_volumes,
	.ask = op_ask,
	.backup_open = op_backup_open,
	.backup_resume = backup_resume,
	.backup_close = backup_close,
	.restore_open = op_restore_open,
	.restore_data = restore_data,
	.restore_end = restore_end,
	.restore_close = restore_close,
	.user_add = tls_listeners_user_add,
	.user_remove = tls_listeners_user_remove,
	.dashboard_cert = users_dashboard_cert,
};
