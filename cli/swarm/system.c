/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/core/buf.h"
#include "base/core/version.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/core/units.h"

/* ---- version ------------------------------------------------------------------------------------- */

/* meshd tells Docker's clients a version of Docker, and its own as a component. meshctl shows meshd's own. */
static void take_own_version(json_t *server)
{
	json_t *parts = jo(server, "Components");

	for (size_t i = json_array_size(parts); i-- > 0;)
		if (!strcmp(js(json_array_get(parts, i), "Name"), "meshd")) {
			jset(server, "Version", json_string(js(json_array_get(parts, i), "Version")));
			json_array_remove(parts, i);
		}
}

static int run_version(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN server = NULL;
	const char *format = flag_str(c, "format");
	int rc = api_get(c, &server, err, "/version");
	char api[32];

	take_own_version(server);
	snprintf(api, sizeof(api), "1.%d", c->api_minor);
	if (*format) {
		JSON_CLEAN all =
			json_pack("[{s:{s:s,s:s,s:s,s:s},s:O?}]", "Client", "Version", mesh_version, "ApiVersion", api,
		                  "Os", "linux", "DefaultAPIVersion", "1.47", "Server", server);
		int printed = inspect_print(all, format, rc < 0 ? NULL : err);
		return rc < 0 ? rc : printed;
	}
	printf("Client:\n Version:           %s\n", mesh_version);
	if (rc < 0)
		return rc;
	printf(" API version:       %s\n\nServer:\n Engine:\n  Version:          %s\n  API version:      %s (minimum "
	       "version %s)\n",
	       api, js(server, "Version"), js(server, "ApiVersion"), js(server, "MinAPIVersion"));
	if (*js(server, "GitCommit"))
		printf("  Git commit:       %s\n", js(server, "GitCommit"));
	printf("  OS/Arch:          %s/%s\n", js(server, "Os"), js(server, "Arch"));
	if (*js(server, "KernelVersion"))
		printf("  Kernel:           %s\n", js(server, "KernelVersion"));
	EACH(part, jo(server, "Components"))
		if (strcmp(js(part, "Name"), "Engine"))
			printf(" %s:\n  Version:          %s\n", js(part, "Name"), js(part, "Version"));
	return 0;
}

/* ---- info ---------------------------------------------------------------------------------------- */

static void print_names(const char *title, const json_t *list)
{
	if (!json_array_size(list))
		return;
	printf("  %s:", title);
	EACH(v, (json_t *)list)
		printf(" %s", json_string_value(v) ?: "");
	printf("\n");
}

/* Prints a long duration, like "3 months". */
static void duration_words(const char *title, int64_t ns)
{
	char text[64];

	duration_format_human(ns, text);
	printf("%s%s\n", title, text);
}

static void print_managers(const json_t *s)
{
	const json_t *spec = jo(s, "Cluster.Spec");

	printf("  ClusterID: %s\n  Managers: %lld\n  Nodes: %lld\n", js(s, "Cluster.ID"), (long long)ji(s, "Managers"),
	       (long long)ji(s, "Nodes"));
	if (json_array_size(jo(s, "Cluster.DefaultAddrPool"))) {
		printf("  Default Address Pool:");
		EACH(v, jo(s, "Cluster.DefaultAddrPool"))
			printf(" %s ", json_string_value(v) ?: "");
		printf("\n  SubnetSize: %lld\n", (long long)ji(s, "Cluster.SubnetSize"));
	}
	if (ji(s, "Cluster.DataPathPort"))
		printf("  Data Path Port: %lld\n", (long long)ji(s, "Cluster.DataPathPort"));
	printf("  Orchestration:\n   Task History Retention Limit: %lld\n",
	       (long long)ji(spec, "Orchestration.TaskHistoryRetentionLimit"));
	printf("  Raft:\n   Snapshot Interval: %lld\n   Number of Old Snapshots to Retain: %lld\n   Heartbeat Tick: "
	       "%lld\n"
	       "   Election Tick: %lld\n",
	       (long long)ji(spec, "Raft.SnapshotInterval"), (long long)ji(spec, "Raft.KeepOldSnapshots"),
	       (long long)ji(spec, "Raft.HeartbeatTick"), (long long)ji(spec, "Raft.ElectionTick"));
	duration_words("  Dispatcher:\n   Heartbeat Period: ", ji(spec, "Dispatcher.HeartbeatPeriod"));
	duration_words("  CA Configuration:\n   Expiry Duration: ", ji(spec, "CAConfig.NodeCertExpiry"));
	printf("   Force Rotate: %lld\n", (long long)ji(spec, "CAConfig.ForceRotate"));
	printf("  Autolock Managers: %s\n  Root Rotation In Progress: %s\n",
	       jb(spec, "EncryptionConfig.AutoLockManagers") ? "true" : "false",
	       jb(s, "Cluster.RootRotationInProgress") ? "true" : "false");
	if (*js(spec, "EncryptionConfig.Mode"))
		printf("  Encryption Between Nodes: %s\n", js(spec, "EncryptionConfig.Mode"));
}

static int cmp_addr(const void *a, const void *b)
{
	return natural_cmp(*(const char *const *)a, *(const char *const *)b);
}

static void print_swarm(const json_t *s)
{
	const char *state = js(s, "LocalNodeState");
	size_t n = json_array_size(jo(s, "RemoteManagers"));
	const char **addrs = xcalloc(n + 1, sizeof(*addrs));

	printf(" Swarm: %s\n", state);
	if (*state && strcmp(state, "inactive") && strcmp(state, "locked")) {
		printf("  NodeID: %s\n", js(s, "NodeID"));
		if (*js(s, "Error"))
			printf("  Error: %s\n", js(s, "Error"));
		printf("  Is Manager: %s\n", jb(s, "ControlAvailable") ? "true" : "false");
		if (jo(s, "Cluster") && jb(s, "ControlAvailable") && strcmp(state, "error"))
			print_managers(s);
		printf("  Node Address: %s\n", js(s, "NodeAddr"));
		for (size_t i = 0; i < n; i++)
			addrs[i] = js(json_array_get(jo(s, "RemoteManagers"), i), "Addr");
		qsort(addrs, n, sizeof(*addrs), cmp_addr);
		if (n)
			printf("  Manager Addresses:\n");
		for (size_t i = 0; i < n; i++)
			printf("   %s\n", addrs[i]);
	}
	free(addrs);
}

static int run_info(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	char text[32];
	int rc = api_get(c, &info, err, "/info");

	if (rc < 0)
		return rc;
	if (jo(info, "MeshdVersion"))
		jset(info, "ServerVersion", json_incref(jo(info, "MeshdVersion")));
	if (*flag_str(c, "format")) {
		JSON_CLEAN one = json_pack("[O]", info);
		return inspect_print(one, flag_str(c, "format"), err);
	}
	printf("Client:\n Version:    %s"
	       "\n Debug Mode: %s\n\nServer:\n Containers: %lld\n  Running: %lld\n"
	       "  Paused: %lld\n  Stopped: %lld\n Images: %lld\n Server Version: %s\n Storage Driver: %s\n",
	       mesh_version, c->debug ? "true" : "false", (long long)ji(info, "Containers"),
	       (long long)ji(info, "ContainersRunning"), (long long)ji(info, "ContainersPaused"),
	       (long long)ji(info, "ContainersStopped"), (long long)ji(info, "Images"), js(info, "ServerVersion"),
	       js(info, "Driver"));
	EACH(v, jo(info, "DriverStatus"))
		printf("  %s: %s\n", json_string_value(json_array_get(v, 0)) ?: "",
		       json_string_value(json_array_get(v, 1)) ?: "");
	printf(" Logging Driver: %s\n Cgroup Driver: %s\n Cgroup Version: %s\n Plugins:\n", js(info, "LoggingDriver"),
	       js(info, "CgroupDriver"), js(info, "CgroupVersion"));
	print_names("Volume", jo(info, "Plugins.Volume"));
	print_names("Network", jo(info, "Plugins.Network"));
	print_names("Log", jo(info, "Plugins.Log"));
	print_swarm(jo(info, "Swarm"));
	format_bytes((double)ji(info, "MemTotal"), text, sizeof(text));
	printf(" Default Runtime: %s\n Kernel Version: %s\n Operating System: %s\n OSType: %s\n Architecture: %s\n "
	       "CPUs: %lld\n"
	       " Total Memory: %s\n Name: %s\n ID: %s\n Docker Root Dir: %s\n Debug Mode: %s\n Live Restore Enabled: "
	       "%s\n\n",
	       js(info, "DefaultRuntime"), js(info, "KernelVersion"), js(info, "OperatingSystem"), js(info, "OSType"),
	       js(info, "Architecture"), (long long)ji(info, "NCPU"), text, js(info, "Name"), js(info, "ID"),
	       js(info, "DockerRootDir"), jb(info, "Debug") ? "true" : "false",
	       jb(info, "LiveRestoreEnabled") ? "true" : "false");
	fflush(stdout);
	EACH(v, jo(info, "Warnings"))
		fprintf(stderr, "%s\n", json_string_value(v) ?: "");
	return 0;
}

/* ---- events -------------------------------------------------------------------------------------- */

static int cmp_key(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void print_event(const json_t *e)
{
	int64_t ns = ji(e, "timeNano");
	time_t s = (time_t)(ns ? ns / NS_PER_SEC : ji(e, "time"));
	json_t *attributes = jo(e, "Actor.Attributes"), *v;
	size_t n = json_object_size(attributes), i = 0;
	const char **keys = xcalloc(n + 1, sizeof(*keys)), *key;
	struct tm tm;
	char day[32], zone[8];

	localtime_r(&s, &tm);
	strftime(day, sizeof(day), "%Y-%m-%dT%H:%M:%S", &tm);
	strftime(zone, sizeof(zone), "%z", &tm);
	printf("%s.%09lld", day, (long long)(ns % NS_PER_SEC));
	if (strcmp(zone, "+0000"))
		printf("%.3s:%s", zone, zone + 3);
	else
		printf("Z");
	printf(" %s %s %s", js(e, "Type"), js(e, "Action"), js(e, "Actor.ID"));
	json_object_foreach(attributes, key, v)
		keys[i++] = key;
	qsort(keys, n, sizeof(*keys), cmp_key);
	for (i = 0; i < n; i++)
		printf("%s%s=%s", i ? ", " : " (", keys[i],
		       json_string_value(json_object_get(attributes, keys[i])) ?: "");
	printf(n ? ")\n" : "\n");
	free(keys);
}

static int one_event(struct cli *c, const json_t *e, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	int rc = 0;

	if (*format) {
		JSON_CLEAN one = json_pack("[O]", e);
		rc = inspect_print(one, format, err);
	} else {
		JSON_CLEAN shown = json_escaped(e, false);
		print_event(shown);
	}
	fflush(stdout);
	return rc;
}

static int run_events(struct cli *c, struct mesh_err *err)
{
	char since[64] = "", until[64] = "";
	struct buf body = { 0 };
	int rc = 0, more = 1;

	CLEAN_FREE char *filters = api_filters(flag_list(c, "filter"), err);
	if (!filters)
		return MESH_E_USAGE;
	if (flag_given(c, "since"))
		rc = since_param(flag_str(c, "since"), since, sizeof(since), err);
	if (!rc && flag_given(c, "until"))
		rc = since_param(flag_str(c, "until"), until, sizeof(until), err);
	if (rc < 0)
		return rc;
	CLEAN_FREE char *path = xasprintf("/events?%s%s%s%s%s%s%s", *since ? "since=" : "", since, *since ? "&" : "",
	                                  *until ? "until=" : "", until, *until ? "&" : "", filters);
	size_t n = strlen(path);
	if (path[n - 1] == '?' || path[n - 1] == '&')
		path[n - 1] = 0;
	struct http_request req = { .method = "GET", .path = path };
	rc = api_stream(c, &req, err);
	while (!rc && more > 0) {
		more = http_read(c->http, &body, err);
		rc = more < 0 ? more : 0;
		for (;;) {
			json_error_t je;
			json_t *e = body.len && !rc
			                    ? json_loadb((char *)body.data, body.len, JSON_DISABLE_EOF_CHECK, &je)
			                    : NULL;
			if (!e)
				break;
			rc = one_event(c, e, err);
			json_decref(e);
			buf_consume(&body, (size_t)je.position);
		}
		if (!rc && body.len > 1u << 20)
			rc = mesh_fail(err, MESH_E_PROTOCOL, "an event of the daemon is too long");
	}
	buf_fini(&body);
	return rc;
}

/* ---- df ------------------------------------------------------------------------------------------ */

static const struct column df_columns[] = {
	{ "Type", "TYPE" }, { "TotalCount", "TOTAL" },        { "Active", "ACTIVE" },
	{ "Size", "SIZE" }, { "Reclaimable", "RECLAIMABLE" },
};
static const struct list_view df_view = { df_columns, ARRAY_SIZE(df_columns),
	                                  "table {{.Type}}\t{{.TotalCount}}\t{{.Active}}\t{{.Size}}\t{{.Reclaimable}}",
	                                  "Type" };

static void df_row(json_t *rows, const char *type, size_t total, size_t active, double size, double reclaimable)
{
	char count[24], act[24], sz[32], rec[32];

	snprintf(count, sizeof(count), "%zu", total);
	snprintf(act, sizeof(act), "%zu", active);
	format_size(size, 4, sz, sizeof(sz));
	format_size(reclaimable, 4, rec, sizeof(rec));
	CLEAN_FREE char *text = size > 0 ? xasprintf("%s (%d%%)", rec, (int)(reclaimable * 100 / size)) : xstrdup(rec);
	json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s}", "Type", type, "TotalCount", count, "Active", act,
	                                      "Size", sz, "Reclaimable", text));
}

/* Images count the records that they share with the cache. */
static void df_cache_row(json_t *rows, const json_t *records)
{
	double size = 0, used = 0;
	size_t active = 0;
	EACH(o, records) {
		double bytes = jb(o, "Shared") ? 0 : jf(o, "Size");
		size += bytes;
		if (jb(o, "InUse")) {
			active++;
			used += bytes;
		}
	}
	df_row(rows, "Build Cache", json_array_size(records), active, size, size - used);
}

static int run_df(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN df = NULL;
	JSON_CLEAN rows = json_array();
	double size = 0, used = 0;
	size_t active = 0;
	int rc = api_get(c, &df, err, "/system/df");

	if (rc < 0)
		return rc;
	EACH(o, jo(df, "Images"))
		if (ji(o, "Containers") > 0) {
			active++;
			used += jf(o, "Size") - jf(o, "SharedSize") * (jf(o, "SharedSize") > 0);
		}
	size = jf(df, "LayersSize");
	if (jo(df, "LayersInUse")) /* Docker's engine does not say how much of what images share is in use */
		used = jf(df, "LayersInUse");
	df_row(rows, "Images", json_array_size(jo(df, "Images")), active, size, size > used ? size - used : 0);
	size = used = 0;
	active = 0;
	EACH(o, jo(df, "Containers")) {
		bool runs = !strcmp(js(o, "State"), "running");
		active += runs;
		size += jf(o, "SizeRw");
		used += runs ? jf(o, "SizeRw") : 0;
	}
	df_row(rows, "Containers", json_array_size(jo(df, "Containers")), active, size, size - used);
	size = used = 0;
	active = 0;
	EACH(o, jo(df, "Volumes")) {
		bool in_use = ji(o, "UsageData.RefCount") > 0;
		double s = jf(o, "UsageData.Size");
		active += in_use;
		size += s > 0 ? s : 0;
		used += in_use && s > 0 ? s : 0;
	}
	df_row(rows, "Local Volumes", json_array_size(jo(df, "Volumes")), active, size, size - used);
	df_cache_row(rows, jo(df, "BuildCache"));
	return list_print(&df_view, rows, flag_str(c, "format"), false, err);
}

static const struct flag format_flags[] = { FORMAT_ITEM_FLAG };
static const struct flag events_flags[] = {
	{ "filter", 'f', F_LIST, "filter", NULL, "Filter output based on conditions provided" },
	{ "format", 0, F_STR, NULL, NULL, "'json' or a Go template" },
	{ "since", 0, F_STR, NULL, NULL, "Show all events created since timestamp" },
	{ "until", 0, F_STR, NULL, NULL, "Stream events until this timestamp" },
};

static const struct flag df_flags[] = {
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" },
};

const struct command cmd_version = {
	.name = "version",
	.summary = "Show the version of client and daemon",
	FLAGS(format_flags),
	.run = run_version,
	.example = "  meshctl version --format '{{.Server.Version}}'",
};
const struct command cmd_info = {
	.name = "info",
	.summary = "Display system-wide information",
	FLAGS(format_flags),
	.run = run_info,
	.example = "  meshctl info --format '{{.Swarm.NodeID}}'",
};
const struct command cmd_events = {
	.name = "events",
	.summary = "Get real time events from the daemon",
	FLAGS(events_flags),
	.run = run_events,
	.example = "  meshctl events --since 10m --filter type=service",
};
static const struct command sub_df = {
	.name = "df",
	.summary = "Show disk usage",
	FLAGS(df_flags),
	.run = run_df,
	.example = "  meshctl system df",
};
static const struct command *const system_subs[] = { &sub_df,   &cmd_dial_stdio,   &cmd_events,
	                                             &cmd_info, &cmd_system_prune, NULL };
const struct command cmd_system = {
	.name = "system",
	.summary = "Disk usage, events, information",
	.subs = system_subs,
};
