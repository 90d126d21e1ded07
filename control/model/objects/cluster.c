/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/cluster.h"

#include "base/core/mem.h"
#include "control/model/routes/certificate.h"
#include "control/model/routes/setup.h"

#define T md_orchestration
static SCHEMA(SF(1, OPT_I64, "TaskHistoryRetentionLimit", task_history, 0));
#undef T

#define T md_raft_config
static SCHEMA(SF(1, U64, "SnapshotInterval", snapshot_interval, 0),
              SF(2, OPT_U64, "KeepOldSnapshots", keep_old_snapshots, 0),
              SF(3, U64, "LogEntriesForSlowFollowers", log_entries_for_slow_followers, 0),
              SF(4, I64, "ElectionTick", election_tick, SCH_ALWAYS),
              SF(5, I64, "HeartbeatTick", heartbeat_tick, SCH_ALWAYS));
#undef T

#define T md_dispatcher_config
static SCHEMA(SF(1, I64, "HeartbeatPeriod", heartbeat_period, 0));
#undef T

#define T md_external_ca
static SCHEMA(SF(1, STR, "Protocol", protocol, 0),
              SF(2, STR, "URL", url, 0),
              SF(3, MAP, "Options", options, 0),
              SF(4, STR, "CACert", ca_cert, 0));
#undef T

#define T md_ca_config
static SCHEMA(SF(1, I64, "NodeCertExpiry", node_cert_expiry, 0),
              SF_LIST(2, "ExternalCAs", external_cas, md_external_ca, 0),
              SF(3, STR, "SigningCACert", signing_ca_cert, 0),
              SF(4, STR, "SigningCAKey", signing_ca_key, SCH_SECRET),
              SF(5, U64, "ForceRotate", force_rotate, 0));
#undef T

#define T md_task_defaults
static SCHEMA(SF_PTR(1, "LogDriver", log_driver, md_driver, 0));
#undef T

#define T md_encryption_config
static SCHEMA(SF(1, BOOL, "AutoLockManagers", autolock, SCH_ALWAYS), SF(2, BOOL, "Networks", networks, 0), SF_ENUM(3, "Mode", mode, &dp_encrypt_names, SCH_SINCE(24)));
#undef T

#define T md_cluster_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "Orchestration", orchestration, md_orchestration, SCH_ALWAYS),
       SF_OBJ(4, "Raft", raft, md_raft_config, SCH_ALWAYS),
       SF_OBJ(5, "Dispatcher", dispatcher, md_dispatcher_config, SCH_ALWAYS),
       SF_OBJ(6, "CAConfig", ca, md_ca_config, SCH_ALWAYS),
       SF_OBJ(7, "TaskDefaults", task_defaults, md_task_defaults, SCH_ALWAYS),
       SF_OBJ(8, "EncryptionConfig", encryption, md_encryption_config, SCH_ALWAYS));
#undef T

#define T md_join_tokens
SCHEMA(SF(1, STR, "Worker", worker, SCH_ALWAYS), SF(2, STR, "Manager", manager, SCH_ALWAYS));
#undef T

#define T md_past_manager
static SCHEMA(SF(1, ID, "node", node, 0), SF(2, I64, "until", until, 0));
#undef T

#define T md_user
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, BOOL, "ReadOnly", read_only, SCH_ALWAYS),
       SF(3, TIME, "CreatedAt", created_at, SCH_ALWAYS),
       SF(4, TIME, "ExpiresAt", expires_at, SCH_ALWAYS),
       SF(5, BYTES, "key", key, SCH_INTERNAL),
       SF(6, BOOL, "OldRoot", old_root, 0),
       SF(7, STR, "Stack", stack, SCH_SINCE(25)));
#undef T

#define T md_cluster
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_cluster_spec, SCH_ALWAYS),
       SF_OBJ(3, "TLSInfo", tls, md_tls_info, SCH_ALWAYS),
       SF(4, BOOL, "RootRotationInProgress", root_rotation_in_progress, SCH_ALWAYS),
       SF(5, STRS, "DefaultAddrPool", default_addr_pool, SCH_NULL),
       SF(6, U32, "SubnetSize", subnet_size, SCH_ALWAYS),
       SF(7, U32, "DataPathPort", data_path_port, SCH_ALWAYS),
       /* Only GET /swarm has JoinTokens, and writes them itself. */
       SF_OBJ(8, "JoinTokens", tokens, md_join_tokens, SCH_INTERNAL),
       SF(9, BYTES, "root_cert", root_cert, SCH_INTERNAL),
       SF(10, BYTES, "root_key", root_key, SCH_INTERNAL),
       SF(11, BYTES, "unlock_key", unlock_key, SCH_INTERNAL),
       SF(12, STRS, "eras", epochs, SCH_INTERNAL),
       SF_LIST(13, "past_managers", past_managers, md_past_manager, SCH_INTERNAL),
       SF(14, BYTES, "next_root_key", next_root_key, SCH_INTERNAL),
       SF(15, U32, "level", level, SCH_INTERNAL),
       SF_LIST(16, "people", users, md_user, SCH_INTERNAL),
       SF(17, I64, "volumes_since", volumes_since, SCH_INTERNAL),
       SF_PTR(18, "acme", acme, md_acme_settings, SCH_INTERNAL),
       SF_PTR(19, "door", door, md_door_setup, SCH_INTERNAL),
 SF(20, U32, "encrypt_changes", encrypt_changes, SCH_INTERNAL | SCH_SINCE(24)));
#undef T

struct md_user *md_cluster_user(const struct md_cluster *c, const char *name)
{
	for (size_t i = 0; i < c->users.n; i++)
		if (streq(c->users.v[i].name, name))
			return &c->users.v[i];
	return NULL;
}
