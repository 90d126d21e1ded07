/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster: init, join, leave, update, unlock keys. */
#include <stdio.h>

#include "base/text/base64.h"
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/common/body.h"
#include "control/api/swarm/handlers.h"
#include "control/api/swarm/view.h"
#include "control/manager/feature/feature.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/swarm/quorum.h"
#include "control/manager/swarm/tuning.h"
#include "control/model/network/encryption.h"

#define T api_init_request
static SCHEMA_AS(init_schema,
                 SF(1, STR, "ListenAddr", listen_addr, 0),
                 SF(2, STR, "AdvertiseAddr", advertise_addr, 0),
                 SF(3, STR, "DataPathAddr", data_path_addr, 0),
                 SF(4, U32, "DataPathPort", data_path_port, 0),
                 SF(5, U32, "SubnetSize", subnet_size, 0),
                 SF(6, STRS, "DefaultAddrPool", default_addr_pool, 0),
                 SF(7, BOOL, "ForceNewCluster", force_new_cluster, 0),
                 SF(8, BOOL, "AutoLockManagers", autolock, 0),
                 SF_ENUM(9, "Availability", availability, &md_availability_names, 0),
                 SF_OBJ(10, "Spec", spec, md_cluster_spec, 0),
                 SF(11, BOOL, "AcceptDataLoss", accept_data_loss, 0));
#undef T
#define T api_join_request
static SCHEMA_AS(join_schema,
                 SF(1, STR, "ListenAddr", listen_addr, 0),
                 SF(2, STR, "AdvertiseAddr", advertise_addr, 0),
                 SF(3, STR, "DataPathAddr", data_path_addr, 0),
                 SF(4, STR, "JoinToken", token, 0),
                 SF(5, STRS, "RemoteAddrs", remote_addrs, 0),
                 SF_ENUM(6, "Availability", availability, &md_availability_names, 0));
#undef T

void api_swarm_inspect(struct req *r)
{
	struct jw w = { 0 };
	view_cluster(&w, store_cluster(r->store), true);
	req_reply_json(r, 200, &w);
}

/* Answers a request whose operation returns nothing or a text. */
static void on_done(void *arg, int code, const char *text, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	struct jw w = { 0 };
	if (req_goes_on(r, code, err) && !text)
		req_reply_empty(r, 200);
	if (!req_live(r))
		return;
	jw_str(&w, text);
	req_reply_json(r, 200, &w);
}

static void on_done_quiet(void *arg, int code, const char *, const struct mesh_err *err)
{
	on_done(arg, code, NULL, err);
}

static bool refuse_member(struct req *r)
{
	struct api_local_state l;
	api_local(r->api, &l);
	if (streq(l.state, "inactive") || streq(l.state, "error"))
		return false;
	req_error(r, 503,
	          "This node is already part of a swarm. Use \"docker swarm leave\" to leave this swarm and "
	          "join another one.");
	return true;
}

/* Tests set MESH_CERT_EXPIRY_MIN to see certificates expire. */
static int64_t least_cert_expiry(void)
{
	const char *text = getenv("MESH_CERT_EXPIRY_MIN");
	int64_t ns;
	return text && !duration_parse(text, &ns, NULL) ? ns : 3600 * NS_PER_SEC;
}

/* Refuses settings of the engine that have no effect here. now: the present swarm, NULL at init. */
static int check_spec(const struct md_cluster_spec *s, const struct md_cluster *now, struct mesh_err *err)
{
	const struct md_ca_config *ca = &s->ca;
	const struct md_driver *log = s->task_defaults.log_driver;
	int64_t least = least_cert_expiry();
	char text[CLOCK_TEXT_MAX];
	struct quorum_want managers;
	bool has_cert = ca->signing_ca_cert && *ca->signing_ca_cert,
	     has_key = ca->signing_ca_key && *ca->signing_ca_key;
	int rc = quorum_want(&s->labels, &managers, err);
	FEATURE_EACH(f, admit_cluster)
		rc = rc ?: f->admit_cluster(s, now, err);
	if (rc)
		return rc;
	if (ca->node_cert_expiry && ca->node_cert_expiry < least)
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument", "minimum certificate expiry time is: %s",
		                    duration_format(least, text));
	if (s->dispatcher.heartbeat_period < 0)
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument",
		                    "heartbeat time period cannot be a negative duration");
	if (ca->external_cas.n)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "CAConfig.ExternalCAs: external CAs are not supported, the swarm signs its "
		                 "certificates itself");
	if (has_key && !has_cert)
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument",
		                    "if a signing CA key is provided, the signing CA cert must also be provided");
	if (has_cert && !has_key)
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"CAConfig.SigningCACert: its key is needed too (--ca-key): external CAs are not supported");
	if (!now && has_cert)
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"CAConfig: a new swarm makes its own root; it can be rotated then (swarm ca --rotate)");
	if (log && log->name && *log->name)
		return mesh_fail(
			err, MESH_E_UNSUPPORTED,
			"TaskDefaults.LogDriver: a default log driver is not supported, give it to each service");
	return tuning_check(s, now ? &now->spec : NULL, err);
}

void api_swarm_init(struct req *r)
{
	struct api_init_request q = { 0 };
	struct mesh_err err = { 0 };
	if (!req_decode(r, &init_schema, &q)) {
		q.spec.encryption.autolock = q.spec.encryption.autolock || q.autolock;
		if (!q.force_new_cluster && refuse_member(r))
			;
		else if (check_spec(&q.spec, NULL, &err) || md_encrypt_resolve(&q.spec.encryption, NULL, &err))
			req_fail(r, err.code, &err);
		else
			r->api->ops->swarm_init(r->api->arg, &q, on_done, req_ref(r));
	}
	sch_clear(&init_schema, &q);
}

void api_swarm_join(struct req *r)
{
	struct api_join_request q = { 0 };
	if (!req_decode(r, &join_schema, &q)) {
		if (refuse_member(r))
			;
		else if (!q.remote_addrs.n)
			req_error(r, 400, "at least 1 RemoteAddr is required to join");
		else if (strs_has(&q.remote_addrs, ""))
			req_error(r, 400, "invalid remoteAddr \"\": invalid empty address");
		else if (!q.token || !*q.token)
			req_error(r, 400,
			          "a valid join token is necessary to join this cluster: see \"docker swarm "
			          "join-token\"");
		else
			r->api->ops->swarm_join(r->api->arg, &q, on_done_quiet, req_ref(r));
	}
	sch_clear(&join_schema, &q);
}

/* The engine's warning for a manager that leaves; NULL when it may leave. */
static const char *leave_warning(struct store *s, char *out, size_t n)
{
	size_t reachable = 0, all = 0;
	const char *head = "You are attempting to leave the swarm on a node that is participating as a manager. ";
	STORE_EACH(s, STORE_NODE, struct md_node, node) {
		if (!node->manager)
			continue;
		all++;
		reachable += node->manager->reachability == MD_REACH_REACHABLE;
	}
	if (reachable <= 1 && all <= 1) {
		snprintf(out, n,
		         "%sRemoving the last manager erases all current state of the swarm. Use `--force` to ignore "
		         "this message. ",
		         head);
		return out;
	}
	size_t used = (size_t)snprintf(out, n, "%s", head);
	if (reachable && reachable - 1 <= (all - 1) / 2)
		used += (size_t)snprintf(out + used, n - used,
		                         "Removing this node leaves %zu managers out of %zu. Without a Raft quorum "
		                         "your swarm will be inaccessible. ",
		                         reachable - 1, all);
	snprintf(out + used, n - used,
	         "The only way to restore a swarm that has lost consensus is to reinitialize it with "
	         "`--force-new-cluster`. Use `--force` to suppress this message.");
	return out;
}

void api_swarm_leave(struct req *r)
{
	struct api *a = r->api;
	struct api_local_state l;
	char text[600];
	bool force = req_flag(r, "force");
	struct store *s = a->ops->store(a->arg);
	api_local(a, &l);
	if (streq(l.state, "inactive"))
		req_error(r, 503, "This node is not part of a swarm");
	else if (streq(l.state, "locked") && !force)
		req_error(r, 503,
		          "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this "
		          "message.");
	else if (l.manager && s && !force)
		req_error(r, 503, "%s", leave_warning(s, text, sizeof(text)));
	else
		a->ops->swarm_leave(a->arg, force, on_done_quiet, req_ref(r));
}

static int check_encryption(const struct store *s, struct md_encryption_config *want, struct mesh_err *err)
{
	const struct md_cluster *c = store_cluster(s);
	int rc = md_encrypt_resolve(want, c, err);
	if (rc || want->mode != DP_ENCRYPT_ALWAYS || md_encrypt_setting(c) == DP_ENCRYPT_ALWAYS)
		return rc;

	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (sched_cannot_encrypt(n))
			return mesh_fail(
				err, MESH_E_INVALID,
				"node %s cannot encrypt: %s. Nothing has changed. Mend that or remove the node, "
				"and then choose --encrypt=always again",
				md_node_name(n), n->description.clear_why);
	return 0;
}

void api_swarm_update(struct req *r)
{
	struct api_swarm_update u = { 0 };
	struct mesh_err err = { 0 };
	const struct md_cluster *c = store_cluster(r->store);
	if (!req_decode(r, &md_cluster_spec_schema, &u.spec)) {
		int rc = api_check_version(r, &c->meta, &err);
		u.version = c->meta.version.index;
		u.rotate_worker_token = req_flag(r, "rotateWorkerToken");
		u.rotate_manager_token = req_flag(r, "rotateManagerToken");
		u.rotate_unlock_key = req_flag(r, "rotateManagerUnlockKey");
		if (!rc && u.spec.name && !streq(u.spec.name, "default"))
			rc = api_rpc_fail(&err, MESH_E_INVALID, "InvalidArgument",
			                  "swarm spec must be named \"default\"");
		if (!rc)
			rc = check_spec(&u.spec, c, &err);
		if (!rc)
			rc = check_encryption(r->store, &u.spec.encryption, &err);
		if (rc)
			req_fail(r, rc, &err);
		else
			r->api->ops->swarm_update(r->api->arg, &u, on_done_quiet, req_ref(r));
	}
	sch_clear(&md_cluster_spec_schema, &u.spec);
}

void api_swarm_unlockkey(struct req *r)
{
	const struct md_cluster *c = store_cluster(r->store);
	struct buf key = { 0 };
	if (c->spec.encryption.autolock && c->unlock_key.n) {
		buf_puts(&key, "SWMKEY-1-");
		base64_encode(&key, c->unlock_key.p, c->unlock_key.n);
		while (key.len && key.data[key.len - 1] == '=')
			key.len--;
	}
	req_reply_id(r, 200, "UnlockKey", buf_str(&key));
	buf_fini_secret(&key);
}

void api_swarm_unlock(struct req *r)
{
	struct api *a = r->api;
	struct api_local_state l;
	json_auto_t *j = body_read(r, body_unlock);
	if (!j)
		return;
	const char *key = json_string_value(json_object_get(j, "UnlockKey"));
	api_local(a, &l);
	struct mesh_err err = { 0 };
	if (l.manager)
		req_error(r, 409, "swarm is not locked");
	else if (!streq(l.state, "locked"))
		req_fail(r, api_not_manager(a, &err), &err);
	else if (!a->ops->swarm_unlock)
		req_error(r, 501, "unlocking is not supported by this daemon");
	else
		a->ops->swarm_unlock(a->arg, key ? key : "", on_done_quiet, req_ref(r));
}
