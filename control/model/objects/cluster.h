/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster, which the Engine API calls the swarm: its spec, keys and users. */
#pragma once

#include "control/model/objects/common.h"
#include "dataplane/state/pairs.h"

struct md_orchestration {
	struct opt_i64 task_history;
};
struct md_raft_config {
	uint64_t snapshot_interval;
	struct opt_u64 keep_old_snapshots;
	uint64_t log_entries_for_slow_followers;
	int64_t election_tick, heartbeat_tick;
};
struct md_dispatcher_config {
	int64_t heartbeat_period;
};
struct md_external_ca {
	char *protocol, *url, *ca_cert;
	struct str_map options;
};
struct md_ca_config {
	int64_t node_cert_expiry;
	SCH_LIST(struct md_external_ca) external_cas;
	char *signing_ca_cert, *signing_ca_key;
	uint64_t force_rotate;
};
struct md_task_defaults {
	struct md_driver *log_driver;
};
struct md_encryption_config {
	bool autolock;
	bool networks;        /* new ones are encrypted, whether asked for or not */
	enum dp_encrypt mode; /* for pairs of nodes; see md_encrypt_setting() */
};
struct md_cluster_spec {
	char *name;
	struct str_map labels;
	struct md_orchestration orchestration;
	struct md_raft_config raft;
	struct md_dispatcher_config dispatcher;
	struct md_ca_config ca;
	struct md_task_defaults task_defaults;
	struct md_encryption_config encryption;
};
struct md_past_manager { /* a removed node that may still have a valid manager certificate */
	node_id node;
	int64_t until;
};
struct md_user { /* somebody who may use the API from other machines */
	char *name;
	bool read_only;
	char *stack; /* The user may act only in this stack; NULL: in the whole cluster. */
	int64_t created_at, expires_at;
	struct bytes key; /* public key of the only valid certificate, SubjectPublicKeyInfo */
	bool old_root;    /* another root signs by now: the certificate ends with the rotation */
};
struct md_join_tokens {
	char *worker, *manager;
};
struct md_cluster {
	struct md_meta meta;
	struct md_cluster_spec spec;
	struct md_tls_info tls;
	bool root_rotation_in_progress;
	struct str_list default_addr_pool;
	uint32_t subnet_size;
	uint32_t data_path_port;
	struct md_join_tokens tokens;
	/* internal */
	struct bytes root_cert; /* DER, several during a rotation: the first one signs, all are trusted */
	struct bytes root_key;  /* of the first root; DER, SEC1 */
	struct bytes unlock_key;
	struct str_list
		epochs; /* one more each time the swarm went on from one manager's copy: forced, or from a backup */
	struct bytes next_root_key; /* of the last root, until it starts to sign */
	SCH_LIST(struct md_past_manager) past_managers;
	uint32_t level; /* store_level() in control/manager/store/store.h; 0 is 1 */
	SCH_LIST(struct md_user) users;
	int64_t volumes_since;         /* the upgrade or restore before which nodes may have unknown volumes; 0: none */
	struct md_acme_settings *acme; /* certificate.h; NULL: the defaults */
	struct md_door_setup *door;    /* routes/setup.h; NULL: the defaults */
	uint32_t encrypt_changes;      /* how often spec.encryption.mode has changed */
};

extern const struct schema md_cluster_spec_schema, md_join_tokens_schema, md_user_schema, md_cluster_schema;

/* NULL when no user has this name. */
struct md_user *md_cluster_user(const struct md_cluster *c, const char *name);
/* Set unset fields to docker's defaults. */
void md_cluster_spec_defaults(struct md_cluster_spec *s);
