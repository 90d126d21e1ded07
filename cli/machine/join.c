/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/join.h"

#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/units.h"
#include "cli/machine/facts.h"

#define PENDING_S 20
#define READY_NS (120 * NS_PER_SEC)

/* A machine that is a manager already, because an earlier run was interrupted: its cluster is the one that is meant. */
static void look_for_cluster(struct fleet *f, struct cluster *cl)
{
	char state[FACT_WORD];
	struct mesh_err ignored;

	for (size_t i = 0; !cl->c && i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		facts_word(js(m->facts, "node"), 0, state);
		if (m->rc >= 0 && *state && strcmp(state, "inactive") && !cluster_through(&m->at, cl, &ignored))
			return; /* a worker's daemon does not know the cluster */
	}
}

/* A daemon joins through the first address, so that is the leader's. */
static void manager_addresses(const struct cluster *cl, json_t *out)
{
	const json_t *a;
	size_t i;

	json_array_clear(out);
	json_array_foreach(jo(cl->info, "Swarm.RemoteManagers"), i, a) {
		bool leads = jb(cluster_node(cl, js(a, "NodeID")), "ManagerStatus.Leader");
		json_array_insert_new(out, leads ? 0 : json_array_size(out), json_string(js(a, "Addr")));
	}
}

/* ---- judging ------------------------------------------------------------------------------------- */

/* Host names of the cluster and of these machines, each with the node's id; a machine that is no node has its target. */
static json_t *names_taken(const struct fleet *f, const struct cluster *cl, const struct machine *but)
{
	json_t *names = json_object(), *n;
	size_t i;

	for (i = 0; i < f->all.len; i++)
		if (&f->all.data[i] != but && f->all.data[i].facts)
			json_object_set_new(names, js(f->all.data[i].facts, "host"),
			                    json_string(f->all.data[i].at.target));
	json_array_foreach(cl->nodes, i, n)
		json_object_set_new(names, js(n, "Description.Hostname"), json_string(js(n, "ID")));
	return names;
}

/* Returns false after it has added an error. */
static bool assess_peers(const struct cluster *cl, struct machine *m)
{
	const char *release = m->work & WORK_INSTALL ? m->fleet->release : js(m->facts, "release");
	struct mesh_err why = { 0 };

	if (!facts_assess_peers(cl->nodes, m->node ?: "", release, &why))
		return true;
	return facts_add(m->findings, "error", "release", nullptr, "%s", why.msg);
}

static void assess(struct fleet *f, const struct cluster *cl, bool keep_firewall)
{
	JSON_CLEAN ids = cl->c ? json_object() : NULL;
	const struct machine *first = join_founder(f, cl);
	char id[FACT_WORD];
	const json_t *n;
	size_t i;

	json_array_foreach(cl->nodes, i, n)
		json_object_set_new(ids, js(n, "ID"), json_true());
	for (i = 0; i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		if (m->rc < 0) {
			facts_add(m->findings, "error", m->record ? "create" : "ssh", NULL, "%s",
			          mesh_err_text(&m->why, m->rc));
			continue;
		}
		JSON_CLEAN names = names_taken(f, cl, m);
		struct wanted w = { .release = f->release,
			            .manager = m->manager,
			            .keep_firewall = keep_firewall,
			            .data_path_port = f->data_path_port,
			            .names = names,
			            .nodes = ids,
			            .networks = cl->networks,
			            .offset = m->ahead - (cl->c ? cl->ahead : first->ahead),
			            .error = m->error + (cl->c ? cl->error : first->error) };
		bool local = remote_is_local(&m->at);
		bool ok = (local ? facts_assess_membership : facts_assess)(m->facts, &w, m->findings);
		m->work = facts_work(m->facts, &w) & (local ? WORK_JOIN : ~0u);
		if (cl->c && !(m->work & WORK_JOIN))
			m->node = xstrdup(facts_word(js(m->facts, "node"), 1, id));
		if (ok && !local && m->work & (WORK_INSTALL | WORK_JOIN))
			ok = assess_peers(cl, m);
		if (ok && m->work & WORK_INSTALL)
			ok = !package_find(&f->packages, m->facts, &m->package, &m->why) ||
			     facts_add(m->findings, "error", "package", NULL, "%s", m->why.msg);
		if (!ok)
			m->rc = mesh_fail(&m->why, MESH_E_INVALID, "the check found an error");
	}
}

/* The join of an interrupted command may still be under way. */
static int check_settled(struct machine *m, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = NS_PER_SEC };
	int rc = machine_check(m, err);

	for (int i = 0; !rc && i < PENDING_S && starts_with(js(m->facts, "node"), "pending"); i++) {
		poller_sleep(&poller);
		json_decref(TAKE(m->facts));
		rc = machine_check(m, err);
	}
	return rc;
}

void join_check(struct fleet *f, struct cluster *cl, bool keep_firewall)
{
	struct mesh_err ignored;

	manager_addresses(cl, f->managers);
	fleet_each(f, check_settled);
	if (cl->c) /* a machine may have become a node meanwhile; without an answer the earlier list stays */
		(void)cluster_refresh(cl, &ignored);
	look_for_cluster(f, cl);
	f->data_path_port = cluster_data_path_port(cl);
	assess(f, cl, keep_firewall);
}

struct machine *join_founder(struct fleet *f, const struct cluster *cl)
{
	for (size_t i = 0; !cl->c && i < f->all.len; i++)
		if (f->all.data[i].rc >= 0)
			return &f->all.data[i];
	return NULL;
}

/* ---- doing it ------------------------------------------------------------------------------------ */

static int install(struct machine *m, struct mesh_err *err)
{
	return m->work && !remote_is_local(&m->at) ? machine_install(m, err) : 0;
}

/* The state of the daemon there, in *info. Waits while it joins. */
static int await_node(struct cli *there, json_t **info, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 200 * NS_PER_MS,
		                 .deadline_ns = poller_deadline(READY_NS),
		                 .needs_first_answer = true };

	for (;; poller_sleep(&poller)) {
		int rc = api_get(there, info, err, "/info");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;
		if (strcmp(js(*info, "Swarm.LocalNodeState"), "pending") || poller_expired(&poller))
			return 0;
		json_decref(TAKE(*info));
	}
}

int join_enter(struct machine *m, const char *path, json_t *body, struct mesh_err *err)
{
	char addr[FACT_WORD];
	struct cli there = { 0 };
	JSON_CLEAN before = NULL;
	JSON_CLEAN after = NULL;
	int rc = remote_api(&m->at, &there, err);

	if (!jo(body, "ListenAddr"))
		jset(body, "ListenAddr", json_string("0.0.0.0:2377"));
	if (!jo(body, "AdvertiseAddr"))
		jset(body, "AdvertiseAddr", json_string(*m->address ? m->address : facts_address(m->facts, addr)));
	if (m->fleet->availability)
		jset(body, "Availability", json_string(m->fleet->availability));
	if (!rc)
		rc = await_node(&there, &before, err);
	if (!rc && !strcmp(js(before, "Swarm.LocalNodeState"), "inactive"))
		rc = api_post(&there, body, NULL, err, "%s", path);
	if (!rc)
		rc = await_node(&there, &after, err);
	if (!rc && strcmp(js(after, "Swarm.LocalNodeState"), "active"))
		rc = mesh_fail(err, MESH_E_RUNTIME, "it is no node yet, but %s%s%s", js(after, "Swarm.LocalNodeState"),
		               *js(after, "Swarm.Error") ? ": " : "", js(after, "Swarm.Error"));
	if (!rc)
		m->node = xstrdup(js(after, "Swarm.NodeID"));
	remote_api_fini(&there);
	return rc;
}

static int begin_cluster(struct machine *m, struct cluster *cl, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:{s:O*}}", "Spec", "Labels", m->fleet->swarm_labels);

	machine_say(m, "beginning a cluster");
	int rc = join_enter(m, "/swarm/init", body, err);
	if (!rc)
		rc = cluster_through(&m->at, cl, err);
	if (!rc && m->fleet->joined)
		m->fleet->joined(m, cl);
	return rc;
}

static int join(struct machine *m, struct mesh_err *err)
{
	if (m->node)
		return 0;
	const char *token = js(m->fleet->join_tokens, m->manager ? "Manager" : "Worker");
	JSON_CLEAN body = json_pack("{s:s,s:O}", "JoinToken", token, "RemoteAddrs", m->fleet->managers);
	if (m->work & WORK_JOIN)
		machine_say(m, "joining");
	return join_enter(m, "/swarm/join", body, err);
}

/* Waits until the cluster counts on every machine. */
static void await_ready(struct fleet *f, struct cluster *cl)
{
	struct poller poller = { .interval_ns = 300 * NS_PER_MS, .deadline_ns = poller_deadline(READY_NS) };
	struct mesh_err err = { 0 };

	for (size_t i = 0; i < f->all.len; i++)
		if (f->all.data[i].rc >= 0 && f->joined)
			f->joined(&f->all.data[i], cl);
	for (;; poller_sleep(&poller)) {
		size_t left = 0;
		int rc = cluster_refresh(cl, &err);
		for (size_t i = 0; i < f->all.len; i++) {
			struct machine *m = &f->all.data[i];
			const json_t *n = m->node ? cluster_node(cl, m->node) : NULL;
			if (m->rc != 0)
				continue;
			if (!rc && n && !strcmp(js(n, "Status.State"), "ready")) {
				m->rc = cluster_label(cl, m->node, &m->labels, &m->why);
				/* A new node's reports change its version. */
				bool again = m->rc && m->why.cause == CAUSE_OUT_OF_SEQUENCE && !poller_expired(&poller);
				m->rc = again ? 0 : m->rc ? m->rc : 1;
				if (m->rc < 0)
					machine_say(m, "failed: %s", m->why.msg);
			} else if (poller_expired(&poller)) {
				m->rc = mesh_fail(&m->why, MESH_E_TIMEOUT, "the cluster does not see it as ready%s%s",
				                  rc ? ": " : "", rc ? err.msg : "");
				machine_say(m, "failed: %s", m->why.msg);
			}
			left += m->rc == 0;
		}
		if (!left)
			return;
	}
}

static int finish(struct machine *m, struct mesh_err *err)
{
	int rc = machine_await_driver(m, err);

	if (!rc)
		machine_say(m, "ready");
	return rc;
}

static void fail_all(struct fleet *f, const char *why)
{
	for (size_t i = 0; i < f->all.len; i++)
		if (f->all.data[i].rc >= 0) {
			f->all.data[i].rc = mesh_fail(&f->all.data[i].why, MESH_E_RUNTIME, "%s", why);
			machine_say(&f->all.data[i], "failed: %s", why);
		}
}

static int make_members(struct fleet *f, struct cluster *cl, struct machine *begins, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;

	if (begins && begins->rc >= 0) {
		begins->rc = begin_cluster(begins, cl, &begins->why);
		if (begins->rc < 0)
			machine_say(begins, "failed: %s", begins->why.msg);
	}
	if (!cl->c) {
		fail_all(f, "there is no cluster to join, because the first machine failed");
		return 0;
	}
	int rc = cluster_refresh(cl, err);
	if (!rc)
		rc = api_get(cl->c, &swarm, err, "/swarm");
	if (rc)
		return rc;
	manager_addresses(cl, f->managers);
	for (size_t i = 0; begins && i < f->all.len; i++) { /* the new cluster's networks were not known before */
		struct machine *m = &f->all.data[i];
		if (m != begins && m->rc >= 0 && !facts_assess_networks(m->facts, cl->networks, m->findings)) {
			const json_t *last = json_array_get(m->findings, json_array_size(m->findings) - 1);
			m->rc = mesh_fail(&m->why, MESH_E_INVALID, "%s", js(last, "Text"));
			machine_say(m, "failed: %s", m->why.msg);
		}
	}
	f->join_tokens = jo(swarm, "JoinTokens");
	fleet_each(f, join);
	return 0;
}

int join_all(struct fleet *f, struct cluster *cl, struct mesh_err *err)
{
	struct machine *begins = join_founder(f, cl);

	fleet_each(f, install);
	int rc = make_members(f, cl, begins, err);
	if (rc || !cl->c)
		return rc;
	await_ready(f, cl);
	fleet_each(f, finish);
	return 0;
}

void join_remember(struct machine *m, const struct cluster *cl)
{
	JSON_CLEAN options = json_array();
	struct mesh_err err = { 0 };

	for (size_t i = 0; i < m->at.options.n; i++)
		json_array_append_new(options, json_string(m->at.options.v[i]));
	JSON_CLEAN o = json_pack("{s:s,s:O,s:s,s:s,s:s}", "Target", m->at.target, "Options", options, "NodeID", m->node,
	                         "Name", js(m->facts, "host"), "Cluster", js(cl->info, "Swarm.Cluster.ID"));
	if (!o || book_put(o, &err))
		fprintf(stderr, "%s: cannot remember how to reach it: %s\n", m->at.target, err.msg);
}
