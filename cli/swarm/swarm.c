/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/show.h"
#include "cli/swarm/encryption.h"
#include "cli/swarm/notify.h"
#include "cli/swarm/reboot.h"
#include "cli/swarm/swarm.h"
#include "cli/adopt/adopt.h"
#include "cli/swarm/backup.h"
#include "cli/core/units.h"

/* Parses "type=cfssl,url=https://…" into {"Protocol","URL","CACert","Options"}. */
static int external_ca(const char *text, json_t *list, struct mesh_err *err)
{
	CLEAN_FREE char *copy = xstrdup(text);
	json_t *ca = json_object();
	char *save = NULL;

	for (char *p = strtok_r(copy, ",", &save); p; p = strtok_r(NULL, ",", &save)) {
		char *eq = strchr(p, '=');
		if (!eq) {
			json_decref(ca);
			return mesh_fail(err, MESH_E_INVALID, "invalid field '%s' must be a key=value pair", p);
		}
		*eq = 0;
		if (!strcmp(p, "protocol")) {
			json_object_set_new(ca, "Protocol", json_string(eq + 1));
		} else if (!strcmp(p, "url")) {
			json_object_set_new(ca, "URL", json_string(eq + 1));
		} else if (!strcmp(p, "cacert")) {
			struct bytes pem = { 0 };
			int rc = read_input(eq + 1, 1 << 20, &pem, err);
			if (rc < 0) {
				json_decref(ca);
				return mesh_wrap(err, rc, "unable to load CA cert for external CA");
			}
			json_object_set_new(ca, "CACert", json_stringn((char *)pem.p, pem.n));
			free(pem.p);
		} else {
			jset(ca, "Options", jo(ca, "Options") ? json_incref(jo(ca, "Options")) : json_object());
			json_object_set_new(jo(ca, "Options"), p, json_string(eq + 1));
		}
	}
	if (!*js(ca, "Protocol"))
		json_object_set_new(ca, "Protocol", json_string("cfssl"));
	json_array_append_new(list, ca);
	return 0;
}

/* value NULL removes the label. */
static void set_label(json_t *spec, const char *key, const char *value)
{
	if (!json_is_object(jo(spec, "Labels")))
		jset(spec, "Labels", json_object());
	if (value)
		json_object_set_new(jo(spec, "Labels"), key, json_string(value));
	else
		json_object_del(jo(spec, "Labels"), key);
}

/* Flags shared by init and update. The daemon chooses the values that are not given. */
static int spec_flags(struct cli *c, json_t *spec, struct mesh_err *err)
{
	if (flag_given(c, "task-history-limit"))
		jset(spec, "Orchestration.TaskHistoryRetentionLimit", json_integer(flag_int(c, "task-history-limit")));
	if (flag_given(c, "dispatcher-heartbeat"))
		jset(spec, "Dispatcher.HeartbeatPeriod", json_integer(flag_int(c, "dispatcher-heartbeat")));
	if (flag_given(c, "cert-expiry"))
		jset(spec, "CAConfig.NodeCertExpiry", json_integer(flag_int(c, "cert-expiry")));
	if (flag_given(c, "external-ca")) {
		json_t *list = json_array();
		jset(spec, "CAConfig.ExternalCAs", list);
		for (size_t i = 0; i < flag_list(c, "external-ca")->n; i++) {
			int rc = external_ca(flag_list(c, "external-ca")->v[i], list, err);
			if (rc < 0)
				return rc;
		}
	}
	if (flag_given(c, "managers"))
		set_label(spec, "mesh.managers", flag_str(c, "managers"));
	const char *window =
		flag_known(c, "reboot-window") && flag_given(c, "reboot-window") ? flag_str(c, "reboot-window") : NULL;
	if (window)
		set_label(spec, "mesh.reboot.window", *window && !streq(window, "off") ? window : NULL);
	if (flag_given(c, "max-snapshots"))
		jset(spec, "Raft.KeepOldSnapshots", json_integer(flag_int(c, "max-snapshots")));
	if (flag_given(c, "snapshot-interval"))
		jset(spec, "Raft.SnapshotInterval", json_integer(flag_int(c, "snapshot-interval")));
	if (flag_given(c, "autolock"))
		jset(spec, "EncryptionConfig.AutoLockManagers", json_boolean(flag_bool(c, "autolock")));
	if (encryption_asked(c))
		jset(spec, "EncryptionConfig.Mode", json_string(encryption_asked(c)));
	return 0;
}

static void print_unlock_key(const char *key)
{
	printf("To unlock a swarm manager after it restarts, run the `meshctl swarm unlock`\n"
	       "command and provide the following key:\n\n    %s\n\n"
	       "Remember to store this key in a password manager, since without it you\n"
	       "will not be able to restart the manager.\n",
	       key);
}

static int show_unlock_key(struct cli *c, bool quiet, struct mesh_err *err)
{
	JSON_CLEAN key = NULL;
	int rc = api_get(c, &key, err, "/swarm/unlockkey");

	if (rc < 0)
		return rc;
	if (!*js(key, "UnlockKey"))
		return mesh_fail(err, MESH_E_NOT_FOUND, "no unlock key is set");
	if (quiet)
		printf("%s\n", js(key, "UnlockKey"));
	else
		print_unlock_key(js(key, "UnlockKey"));
	return 0;
}

/* Prints the command for joining, with the address of the node that is asked. */
static int print_join(struct cli *c, const char *node, const char *role, struct mesh_err *err)
{
	JSON_CLEAN n = NULL;
	JSON_CLEAN swarm = NULL;
	int rc = api_get(c, &n, err, "/nodes/%s", node);

	if (!rc)
		rc = api_get(c, &swarm, err, "/swarm");
	if (rc < 0)
		return rc;
	if (!jo(n, "ManagerStatus"))
		return 0;
	printf("To add a %s to this swarm, run the following command:\n\n    meshctl swarm join --token %s %s\n\n",
	       role, js(swarm, !strcmp(role, "worker") ? "JoinTokens.Worker" : "JoinTokens.Manager"),
	       js(n, "ManagerStatus.Addr"));
	return 0;
}

static int run_init(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN id = NULL;
	JSON_CLEAN body = json_pack(
		"{s:s,s:s,s:s,s:I,s:[],s:b,s:{s:{},s:{s:i,s:i},s:{},s:{},s:{}},s:b,s:s,s:I}", "ListenAddr",
		flag_str(c, "listen-addr"), "AdvertiseAddr", flag_str(c, "advertise-addr"), "DataPathAddr",
		flag_str(c, "data-path-addr"), "DataPathPort", (json_int_t)flag_int(c, "data-path-port"),
		"DefaultAddrPool", "ForceNewCluster", flag_bool(c, "force-new-cluster"), "Spec", "Orchestration",
		"Raft", "ElectionTick", 0, "HeartbeatTick", 0, "Dispatcher", "CAConfig", "TaskDefaults",
		"AutoLockManagers", flag_bool(c, "autolock"), "Availability", flag_str(c, "availability"), "SubnetSize",
		(json_int_t)flag_int(c, "default-addr-pool-mask-length"));
	const struct str_list *pools = flag_list(c, "default-addr-pool");

	for (size_t i = 0; i < pools->n; i++)
		json_array_append_new(jo(body, "DefaultAddrPool"), json_string(pools->v[i]));
	if (!flag_given(c, "availability"))
		jset(body, "Availability", json_string(""));
	if (flag_bool(c, "accept-data-loss"))
		jset(body, "AcceptDataLoss", json_true());
	json_t *spec = jo(body, "Spec");
	jset(spec, "EncryptionConfig.AutoLockManagers", json_boolean(flag_bool(c, "autolock")));
	if (streq(encryption_asked(c), "always"))
		jset(spec, "EncryptionConfig.Networks", json_true()); /* A daemon of 0.5.0 reads only this. */
	int rc = spec_flags(c, spec, err);
	if (!rc)
		rc = api_post(c, body, &id, err, "/swarm/init");
	if (rc < 0)
		return rc;
	const char *node = json_string_value(id) ?: "";
	printf("Swarm initialized: current node (%s) is now a manager.\n\n", node);
	rc = print_join(c, node, "worker", err);
	if (rc < 0)
		return rc;
	printf("To add a manager to this swarm, run 'meshctl swarm join-token manager' and follow the instructions.\n");
	if (encryption_asked(c) && flag_bool(c, "force-new-cluster"))
		encryption_warn_if_kept(c);
	if (flag_bool(c, "autolock")) {
		printf("\n");
		rc = show_unlock_key(c, false, err);
	}
	return rc;
}

static int run_join(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	JSON_CLEAN body =
		json_pack("{s:s,s:s,s:s,s:[s],s:s,s:s}", "ListenAddr", flag_str(c, "listen-addr"), "AdvertiseAddr",
	                  flag_str(c, "advertise-addr"), "DataPathAddr", flag_str(c, "data-path-addr"), "RemoteAddrs",
	                  c->args[0], "JoinToken", flag_str(c, "token"), "Availability",
	                  flag_given(c, "availability") ? flag_str(c, "availability") : "");
	int rc = api_post(c, body, NULL, err, "/swarm/join");

	if (!rc)
		rc = api_get(c, &info, err, "/info");
	if (!rc)
		printf("This node joined a swarm as a %s.\n",
		       jb(info, "Swarm.ControlAvailable") ? "manager" : "worker");
	return rc;
}

int swarm_update(struct cli *c, json_t *swarm, const char *rotate, struct mesh_err *err)
{
	return api_post(
		c, jo(swarm, "Spec"), NULL, err,
		"/swarm/update?rotateManagerToken=%s&rotateManagerUnlockKey=%s&rotateWorkerToken=%s&version=%lld",
		!strcmp(rotate, "manager") ? "true" : "false", !strcmp(rotate, "key") ? "true" : "false",
		!strcmp(rotate, "worker") ? "true" : "false", (long long)ji(swarm, "Version.Index"));
}

static int run_join_token(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;
	JSON_CLEAN info = NULL;
	const char *role = c->args[0];
	bool quiet = flag_bool(c, "quiet");

	if (strcmp(role, "worker") && strcmp(role, "manager"))
		return mesh_fail(err, MESH_E_INVALID, "unknown role %s", role);
	int rc = api_get(c, &swarm, err, "/swarm");
	if (!rc && flag_bool(c, "rotate")) {
		rc = swarm_update(c, swarm, role, err);
		if (!rc && !quiet)
			printf("Successfully rotated %s join token.\n\n", role);
		json_decref(TAKE(swarm));
		if (!rc)
			rc = api_get(c, &swarm, err, "/swarm");
	}
	if (rc < 0)
		return rc;
	if (quiet) {
		printf("%s\n", js(swarm, !strcmp(role, "worker") ? "JoinTokens.Worker" : "JoinTokens.Manager"));
		return 0;
	}
	rc = api_get(c, &info, err, "/info");
	return rc < 0 ? rc : print_join(c, js(info, "Swarm.NodeID"), role, err);
}

static int run_leave(struct cli *c, struct mesh_err *err)
{
	int rc = api_post(c, NULL, NULL, err, "/swarm/leave%s", flag_bool(c, "force") ? "?force=1" : "");

	if (!rc)
		printf("Node left the swarm.\n");
	return rc;
}

static int run_update(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;
	int rc = api_get(c, &swarm, err, "/swarm");

	if (rc < 0)
		return rc;
	if (encryption_asked(c) && !*js(swarm, "Spec.EncryptionConfig.Mode"))
		return mesh_fail(
			err, MESH_E_VERSION,
			"--encrypt needs a version of meshd after 0.5.0 on all managers. Upgrade or start them "
			"first: 'meshctl node ls' shows their versions");
	bool was = jb(swarm, "Spec.EncryptionConfig.AutoLockManagers");
	rc = spec_flags(c, jo(swarm, "Spec"), err);
	bool now = jb(swarm, "Spec.EncryptionConfig.AutoLockManagers");
	if (!rc)
		rc = notify_configure(c, err);
	if (!rc)
		rc = swarm_update(c, swarm, "", err);
	if (rc < 0)
		return rc;
	printf("Swarm updated.\n");
	bool has_window = json_object_get(jo(swarm, "Spec.Labels"), "mesh.reboot.window") != NULL;
	if (has_window && (flag_given(c, "reboot-window") || flag_given(c, "autolock")))
		reboot_window_warn(c);
	if (now && !was)
		rc = show_unlock_key(c, false, err);
	return !rc && encryption_asked(c) ? encryption_await(c, err) : rc;
}

static int run_unlock_key(struct cli *c, struct mesh_err *err)
{
	bool quiet = flag_bool(c, "quiet");

	if (flag_bool(c, "rotate")) {
		JSON_CLEAN swarm = NULL;
		int rc = api_get(c, &swarm, err, "/swarm");
		if (rc < 0)
			return rc;
		if (!jb(swarm, "Spec.EncryptionConfig.AutoLockManagers"))
			return mesh_fail(err, MESH_E_INVALID, "cannot rotate because autolock is not turned on");
		rc = swarm_update(c, swarm, "key", err);
		if (rc < 0)
			return rc;
		if (!quiet)
			printf("Successfully rotated manager unlock key.\n\n");
	}
	return show_unlock_key(c, quiet, err);
}

/* Reads a line from standard input. On a terminal it turns the echo off, and then prints the prompt. */
static void read_secret(const char *prompt, char *out, int size)
{
	struct termios was, now;
	bool asks = isatty(0) && !tcgetattr(0, &was);

	if (asks) {
		now = was;
		now.c_lflag &= ~(tcflag_t)ECHO;
		(void)tcsetattr(0, TCSAFLUSH, &now); /* if this fails the input is visible */
		printf("%s", prompt);
		fflush(stdout);
	}
	if (!fgets(out, size, stdin))
		*out = 0;
	if (asks) {
		(void)tcsetattr(0, TCSAFLUSH, &was);
		printf("\n");
	}
	size_t lead = strspn(out, " \t\xef\xbb\xbf"); /* blanks and a byte order mark; a key is ASCII */
	memmove(out, out + lead, strlen(out + lead) + 1);
	out[strcspn(out, " \t\r\n")] = 0;
}

static int run_unlock(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	char key[256];
	int rc = api_get(c, &info, err, "/info");

	if (rc < 0)
		return rc;
	if (!strcmp(js(info, "Swarm.LocalNodeState"), "inactive"))
		return mesh_fail(err, MESH_E_INVALID, "Error: This node is not part of a swarm");
	if (strcmp(js(info, "Swarm.LocalNodeState"), "locked"))
		return mesh_fail(err, MESH_E_INVALID, "Error: swarm is not locked");
	read_secret("Enter unlock key: ", key, sizeof(key));
	JSON_CLEAN body = json_pack("{s:s}", "UnlockKey", key);
	mesh_wipe(key, sizeof(key));
	return api_post(c, body, NULL, err, "/swarm/unlock");
}

#define MANAGERS_FLAG                                                                                                  \
	{                                                                                                              \
		"managers", 0,                                                                                         \
		F_STR,      "3|5|7|off",                                                                               \
		"off",      "Keep so many managers alive: a worker takes the place of one that is gone for a minute",  \
		"3 5 7 off"                                                                                            \
	}

#define ENCRYPT_FLAG                                                                                                   \
	{ "encrypt",                                                                                                   \
	  0,                                                                                                           \
	  F_BOOL,                                                                                                      \
	  "auto|always|never",                                                                                         \
	  "auto",                                                                                                      \
	  "Encrypt the traffic between nodes: auto does so on public links and through NAT. Without a value it means " \
	  "always",                                                                                                    \
	  "auto always never" }

static const struct flag init_flags[] = {
	{ "accept-data-loss", 0, F_BOOL, NULL, NULL,
	  "With --force-new-cluster: go on although this manager has lost some of its log" },
	{ "advertise-addr", 0, F_STR, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")" },
	{ "autolock", 0, F_BOOL, NULL, NULL,
	  "Enable manager autolocking (requiring an unlock key to start a stopped manager)" },
	{ "availability", 0, F_STR, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")",
	  "active pause drain" },
	{ "cert-expiry", 0, F_DURATION, NULL, "2160h0m0s", "Validity period for node certificates (ns|us|ms|s|m|h)" },
	{ "data-path-addr", 0, F_STR, NULL, NULL,
	  "Address or interface to use for data path traffic (format: \"<ip|interface>\")" },
	{ "data-path-port", 0, F_UINT, "uint32", NULL,
	  "Port number to use for data path traffic (1024 - 49151). If no value is set or is set to 0, the default "
	  "port (4789) is used." },
	{ "default-addr-pool", 0, F_LIST, "ipNetSlice", NULL, "default address pool in CIDR format" },
	{ "default-addr-pool-mask-length", 0, F_UINT, "uint32", "24", "default address pool subnet mask length" },
	{ "dispatcher-heartbeat", 0, F_DURATION, NULL, "5s", "Dispatcher heartbeat period (ns|us|ms|s|m|h)" },
	ENCRYPT_FLAG,
	{ "external-ca", 0, F_LIST, "external-ca", NULL,
	  "Specifications of one or more certificate signing endpoints" },
	{ "force-new-cluster", 0, F_BOOL, NULL, NULL, "Force create a new cluster from current state" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	MANAGERS_FLAG,
	{ "max-snapshots", 0, F_UINT, NULL, NULL, "Number of additional Raft snapshots to retain" },
	{ "snapshot-interval", 0, F_UINT, NULL, "10000", "Number of log entries between Raft snapshots" },
	{ "task-history-limit", 0, F_INT, NULL, "5", "Task history retention limit" },
};

static const struct flag join_flags[] = {
	{ "advertise-addr", 0, F_STR, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")" },
	{ "availability", 0, F_STR, NULL, "active", "Availability of the node (\"active\", \"pause\", \"drain\")",
	  "active pause drain" },
	{ "data-path-addr", 0, F_STR, NULL, NULL,
	  "Address or interface to use for data path traffic (format: \"<ip|interface>\")" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	{ "token", 0, F_STR, NULL, NULL, "Token for entry into the swarm" },
};

static const struct flag token_flags[] = {
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display token" },
	{ "rotate", 0, F_BOOL, NULL, NULL, "Rotate join token" },
};

static const struct flag leave_flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Force this node to leave the swarm, ignoring warnings" },
};

static const struct flag update_flags[] = {
	{ "autolock", 0, F_BOOL, NULL, NULL, "Change manager autolocking setting (true|false)" },
	{ "cert-expiry", 0, F_DURATION, NULL, "2160h0m0s", "Validity period for node certificates (ns|us|ms|s|m|h)" },
	{ "dispatcher-heartbeat", 0, F_DURATION, NULL, "5s", "Dispatcher heartbeat period (ns|us|ms|s|m|h)" },
	ENCRYPT_FLAG,
	{ "external-ca", 0, F_LIST, "external-ca", NULL,
	  "Specifications of one or more certificate signing endpoints" },
	MANAGERS_FLAG,
	{ "max-snapshots", 0, F_UINT, NULL, NULL, "Number of additional Raft snapshots to retain" },
	{ "notify", 0, F_STR, "url", "off",
	  "Post what is wrong to this webhook, such as one of Slack, Mattermost, Discord or ntfy" },
	{ "notify-alive", 0, F_STR, "url", "off",
	  "Call this URL every two minutes, for a service that reports when the calls stop" },
	{ "reboot-window", 0, F_STR, "times", "off",
	  "Reboot machines that require it at these times: \"sat,sun 02:00-05:00 Europe/Berlin\"" },
	{ "snapshot-interval", 0, F_UINT, NULL, "10000", "Number of log entries between Raft snapshots" },
	{ "task-history-limit", 0, F_INT, NULL, "5", "Task history retention limit" },
};

static const struct flag key_flags[] = {
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display token" },
	{ "rotate", 0, F_BOOL, NULL, NULL, "Rotate unlock key" },
};

static const struct command sub_init = {
	.name = "init",
	.summary = "Initialize a swarm",
	FLAGS(init_flags),
	.run = run_init,
	.example = "  meshctl swarm init --advertise-addr 192.0.2.1",
};
static const struct command sub_join = {
	.name = "join",
	.usage = "HOST:PORT",
	.summary = "Join a swarm as a node and/or manager",
	FLAGS(join_flags),
	.run = run_join,
	.min = 1,
	.max = 1,
	.example = "  meshctl swarm join --token SWMTKN-1-... 192.0.2.1:2377",
};
static const struct command sub_token = {
	.name = "join-token",
	.usage = "(worker|manager)",
	.summary = "Manage join tokens",
	FLAGS(token_flags),
	.run = run_join_token,
	.min = 1,
	.max = 1,
	.comp = "worker manager",
	.example = "  meshctl swarm join-token --rotate worker",
};
static const struct command sub_leave = {
	.name = "leave",
	.summary = "Leave the swarm",
	FLAGS(leave_flags),
	.run = run_leave,
	.example = "  meshctl swarm leave",
};
static const struct command sub_update = {
	.name = "update",
	.summary = "Update the swarm",
	FLAGS(update_flags),
	.run = run_update,
	.example = "  meshctl swarm update --task-history-limit 3",
};
static const struct command sub_key = {
	.name = "unlock-key",
	.summary = "Manage the unlock key",
	FLAGS(key_flags),
	.run = run_unlock_key,
	.example = "  meshctl swarm unlock-key -q",
};
static const struct command sub_unlock = {
	.name = "unlock",
	.summary = "Unlock a manager after its restart; the key is read from standard input",
	.run = run_unlock,
	.example = "  meshctl swarm unlock < key",
};

static const struct command *const subs[] = {
	&sub_swarm_adopt,  &sub_swarm_backup,  &swarm_ca,   &sub_init, &sub_join,   &sub_token, &sub_leave,
	&sub_swarm_notify, &sub_swarm_restore, &sub_unlock, &sub_key,  &sub_update, NULL
};
const struct command cmd_swarm = {
	.name = "swarm",
	.summary = "Create, join and leave a swarm",
	.subs = subs,
};
