/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/core/units.h"
#include "cli/swarm/encryption.h"
#include "cli/swarm/reboot.h"
#include "cli/volume/drain.h"
#include "cli/volume/on_node.h"

#define DEMOTION_NS (20 * NS_PER_SEC)
#define POLL_NS (100 * NS_PER_MS)

/* The node's name or id, escaped for a path. "self" is the node that is asked. The caller frees it. */
static int node_ref(struct cli *c, const char *name, char **out, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;

	if (strcmp(name, "self")) {
		*out = url_dup(name);
		return 0;
	}
	int rc = api_get(c, &info, err, "/info");
	if (rc < 0)
		return rc;
	if (!*js(info, "Swarm.NodeID")) {
		JSON_CLEAN nodes = NULL; /* the daemon's error says why there is none */
		rc = api_get(c, &nodes, err, "/nodes");
		return rc < 0 ? rc : mesh_fail(err, MESH_E_NOT_FOUND, "this node has no id in a swarm");
	}
	*out = url_dup(js(info, "Swarm.NodeID"));
	return 0;
}

static const struct column ls_columns[] = {
	{ "ID", "ID" },
	{ "Hostname", "HOSTNAME" },
	{ "Status", "STATUS" },
	{ "Availability", "AVAILABILITY" },
	{ "ManagerStatus", "MANAGER STATUS" },
	{ "EngineVersion", "ENGINE VERSION" },
	{ "Self", "SELF" },
	{ "TLSStatus", "TLS STATUS" },
	{ "Disk", "DISK" },
	{ "Machine", "MACHINE" },
	{ "Encrypted", "ENCRYPTED" },
};
#define LS_TABLE                                                                                                       \
	"table {{.ID}}{{if eq .Self \"true\"}} *{{else if eq .Self \"false\"}}  {{end}}\t{{.Hostname}}\t{{.Status}}\t" \
	"{{.Availability}}\t{{.ManagerStatus}}\t{{.EngineVersion}}"

static const char *manager_status(const json_t *n)
{
	const char *r = js(n, "ManagerStatus.Reachability");

	if (!jo(n, "ManagerStatus"))
		return "";
	return jb(n, "ManagerStatus.Leader") ? "Leader"
	       : !strcmp(r, "reachable")     ? "Reachable"
	       : !strcmp(r, "unreachable")   ? "Unreachable"
	                                     : "Unknown";
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	JSON_CLEAN info = NULL;
	JSON_CLEAN own_node = NULL;
	JSON_CLEAN encryption = NULL;
	JSON_CLEAN rows = json_array();
	/* The last three columns appear when a node has something to say there, or a template names them. */
	bool disks = strstr(flag_str(c, "format"), ".Disk"), machines = strstr(flag_str(c, "format"), ".Machine");
	struct mesh_err ignored = { 0 };
	json_t *n;
	size_t i;

	CLEAN_FREE char *filters = api_filters(flag_list(c, "filter"), err);
	if (!filters)
		return MESH_E_USAGE;
	int rc = api_get(c, &nodes, err, "/nodes%s%s", *filters ? "?" : "", filters);
	if (!rc && !flag_bool(c, "quiet"))
		rc = api_get(c, &info, err, "/info");
	if (rc < 0)
		return rc;
	/* A single manager cannot store that its disk is full. Engines other than meshd do not have this route. */
	if (ji(info, "Swarm.Managers") == 1)
		(void)api_get(c, &own_node, &ignored, "/_mesh/node");
	if (!flag_bool(c, "quiet"))
		(void)api_get(c, &encryption, &ignored, "/_mesh/encryption");
	bool encrypted = strstr(flag_str(c, "format"), ".Encrypted") || encryption_matters(encryption);
	sort_rows(nodes, "Description.Hostname");
	json_array_foreach(nodes, i, n) {
		CLEAN_FREE char *state = capitalised(js(n, "Status.State"));
		CLEAN_FREE char *availability = capitalised(js(n, "Spec.Availability"));
		const char *root = js(info, "Swarm.Cluster.TLSInfo.TrustRoot"),
			   *own = js(n, "Description.TLSInfo.TrustRoot");
		json_array_append_new(rows,
		                      json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:b,s:s}", "ID", js(n, "ID"), "Hostname",
		                                js(n, "Description.Hostname"), "Status", state, "Availability",
		                                availability, "ManagerStatus", manager_status(n), "EngineVersion",
		                                js(n, "Description.Engine.EngineVersion"), "Self",
		                                !strcmp(js(n, "ID"), js(info, "Swarm.NodeID")), "TLSStatus",
		                                !*root || !*own     ? "Unknown"
		                                : strcmp(root, own) ? "Needs Rotation"
		                                                    : "Ready"));
		const char *said = !strcmp(js(n, "ID"), js(own_node, "NodeID")) ? js(own_node, "Disk.State")
		                                                                : js(n, "Description.Disk.State");
		CLEAN_FREE char *disk = capitalised(said);
		json_object_set_new(json_array_get(rows, i), "Disk", json_string(disk));
		json_object_set_new(json_array_get(rows, i), "Machine", json_string(node_machine_state(n)));
		CLEAN_FREE char *pairs = encryption_cell(encryption, js(n, "ID"));
		json_object_set_new(json_array_get(rows, i), "Encrypted", json_string(pairs));
		disks |= *disk != 0;
		machines |= *node_machine_state(n) != 0;
	}

	const bool shown[] = { disks, machines, encrypted };
	const size_t usual = ARRAY_SIZE(ls_columns) - ARRAY_SIZE(shown);
	CLEAN_BUF struct buf table = { 0 };
	struct list_view view = { .columns = ls_columns, .n = usual, .quiet = "ID" };
	buf_puts(&table, LS_TABLE);
	for (i = 0; i < ARRAY_SIZE(shown); i++) {
		if (!shown[i])
			continue;
		buf_printf(&table, "\t{{.%s}}", ls_columns[usual + i].field);
		view.n = usual + i + 1;
	}
	view.table = buf_str(&table);
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static void print_plugins(const json_t *plugins)
{
	static const char *const types[] = { "Log", "Network", "Volume" };

	if (!json_array_size(plugins))
		return;
	printf("Plugins:\n");
	for (size_t t = 0; t < ARRAY_SIZE(types); t++) {
		const char *sep = "";
		EACH(p, (json_t *)plugins) {
			if (strcmp(js(p, "Type"), types[t]))
				continue;
			if (!*sep)
				printf(" %s:\t\t", types[t]);
			printf("%s%s", sep, js(p, "Name"));
			sep = ", ";
		}
		if (*sep)
			printf("\n");
	}
}

/* Engines other than meshd do not have this route. */
static void print_data_plane(struct cli *c, const json_t *n)
{
	JSON_CLEAN more = NULL;
	struct mesh_err err = { 0 };

	if (api_get(c, &more, &err, "/_mesh/nodes/%s", js(n, "ID")) < 0 || !*js(more, "DataPlane"))
		return;
	printf("Data Plane:\t\t%s\n", js(more, "DataPlane"));
	if (*js(more, "FastPath"))
		printf("Fast Path:\t\t%s\n", js(more, "FastPath"));
	if (*js(more, "BulkTCP"))
		printf("Bulk TCP:\t\t%s\n", js(more, "BulkTCP"));
	CLEAN_FREE char *age = age_of(js(more, "KeyCreatedAt"));
	if (*js(more, "WireGuard"))
		printf("Encryption:\t\tWireGuard, public key %s%s%s%s%s\n", js(more, "WireGuard"),
		       *age ? ", made " : "", age, *age ? " ago" : "",
		       jb(more, "KeyRenewing") ? ", being renewed" : "");
	else if (*js(more, "NoEncryption"))
		printf("Encryption:\t\tnone: %s\n", js(more, "NoEncryption"));
	encryption_print_pairs(jo(more, "Pairs"));
}

/* The host name of a node, else its id. */
static char *name_dup(struct cli *c, const char *id)
{
	JSON_CLEAN n = NULL;
	struct mesh_err err = { 0 };
	bool named = api_get(c, &n, &err, "/nodes/%s", id) >= 0 && *js(n, "Description.Hostname");
	return xstrdup(named ? js(n, "Description.Hostname") : id);
}

static void print_paths(struct cli *c, const json_t *paths)
{
	for (size_t i = 0; i < json_array_size(paths); i++) {
		const json_t *p = json_array_get(paths, i);
		CLEAN_FREE char *to = name_dup(c, js(p, "NodeID"));
		CLEAN_FREE char *relay = *js(p, "RelayID") ? name_dup(c, js(p, "RelayID")) : NULL;
		printf("%s %s:\t\t", i ? "" : "Behind NAT, reaches:\n", to);
		if (relay)
			printf("through %s\n", relay);
		else if (*js(p, "Addr"))
			printf("directly, at %s\n", js(p, "Addr"));
		else
			printf("no answer\n");
	}
}

static int pretty(struct cli *c, json_t *n, struct mesh_err *)
{
	char text[64] = "";
	int64_t ns;
	json_t *v;
	const char *key;

	CLEAN_FREE char *state = capitalised(js(n, "Status.State"));
	CLEAN_FREE char *availability = capitalised(js(n, "Spec.Availability"));
	printf("ID:\t\t\t%s\n", js(n, "ID"));
	if (*js(n, "Spec.Name"))
		printf("Name:\t\t\t%s\n", js(n, "Spec.Name"));
	if (json_object_size(jo(n, "Spec.Labels"))) {
		printf("Labels:\n");
		json_object_foreach(jo(n, "Spec.Labels"), key, v)
			printf(" - %s%s%s\n", key, *json_string_value(v) ? "=" : "", json_string_value(v));
	}
	if (parse_time(js(n, "CreatedAt"), &ns) == 0)
		format_time(ns, text, sizeof(text));
	printf("Hostname:              \t%s\nJoined at:             \t%s\nStatus:\n State:\t\t\t%s\n",
	       js(n, "Description.Hostname"), text, state);
	if (*js(n, "Status.Message")) {
		CLEAN_FREE char *message = capitalised(js(n, "Status.Message"));
		printf(" Message:              \t%s\n", message);
	}
	printf(" Availability:         \t%s\n", availability);
	if (*node_machine_state(n))
		printf(" Machine:\t\t%s\n", node_machine_state(n));
	if (jo(n, "Reboot"))
		printf(" Last reboot:\t\t%s%s%s\n", js(n, "Reboot.State"), *js(n, "Reboot.Message") ? ": " : "",
		       js(n, "Reboot.Message"));
	if (jo(n, "Description.Disk"))
		printf(" Disk:\t\t\t%s: %s\n", js(n, "Description.Disk.State"), js(n, "Description.Disk.Reason"));
	if (*js(n, "Status.Addr"))
		printf(" Address:\t\t%s\n", js(n, "Status.Addr"));
	if (jo(n, "ManagerStatus")) {
		CLEAN_FREE char *raft = capitalised(js(n, "ManagerStatus.Reachability"));
		printf("Manager Status:\n Address:\t\t%s\n Raft Status:\t\t%s\n Leader:\t\t%s\n",
		       js(n, "ManagerStatus.Addr"), raft, jb(n, "ManagerStatus.Leader") ? "Yes" : "No");
	}
	format_bytes((double)ji(n, "Description.Resources.MemoryBytes"), text, sizeof(text));
	printf("Platform:\n Operating System:\t%s\n Architecture:\t\t%s\nResources:\n CPUs:\t\t\t%.12g\n "
	       "Memory:\t\t%s\n",
	       js(n, "Description.Platform.OS"), js(n, "Description.Platform.Architecture"),
	       (double)ji(n, "Description.Resources.NanoCPUs") / 1e9, text);
	print_plugins(jo(n, "Description.Engine.Plugins"));
	printf("Engine Version:\t\t%s\n", js(n, "Description.Engine.EngineVersion"));
	print_data_plane(c, n);
	print_paths(c, jo(n, "Description.Paths"));
	if (json_object_size(jo(n, "Description.Engine.Labels"))) {
		printf("Engine Labels:\n");
		json_object_foreach(jo(n, "Description.Engine.Labels"), key, v)
			printf(" - %s%s%s\n", key, *json_string_value(v) ? "=" : "", json_string_value(v));
	}
	if (*js(n, "Description.TLSInfo.TrustRoot"))
		printf("TLS Info:\n TrustRoot:\n%s\n Issuer Subject:\t%s\n Issuer Public Key:\t%s\n",
		       js(n, "Description.TLSInfo.TrustRoot"), js(n, "Description.TLSInfo.CertIssuerSubject"),
		       js(n, "Description.TLSInfo.CertIssuerPublicKey"));
	return 0;
}

static int run_inspect(struct cli *c, struct mesh_err *err)
{
	static char self[64]; /* args point to it until the program ends */

	for (int i = 0; i < c->nargs; i++) {
		JSON_CLEAN info = NULL;
		if (strcmp(c->args[i], "self"))
			continue;
		int rc = api_get(c, &info, err, "/info");
		if (rc < 0)
			return rc;
		snprintf(self, sizeof(self), "%s", js(info, "Swarm.NodeID"));
		if (*self)
			c->args[i] = self;
	}
	return inspect_each(c, "/nodes", "", flag_bool(c, "pretty") ? pretty : NULL, err);
}

static int run_ps(struct cli *c, struct mesh_err *err)
{
	static char self[] = "self";
	char *only_self[] = { self };
	char **names = c->nargs ? c->args : only_self;
	int n = c->nargs ? c->nargs : 1, missing = 0, rc = 0;
	JSON_CLEAN all = json_array();

	for (int i = 0; i < n && !rc; i++) {
		JSON_CLEAN node = NULL;
		JSON_CLEAN tasks = NULL;
		CLEAN_FREE char *ref = NULL;
		struct str_list filters = { 0 };
		rc = node_ref(c, names[i], &ref, err);
		if (!rc)
			rc = api_get(c, &node, err, "/nodes/%s", ref);
		if (rc == MESH_E_NOT_FOUND && n > 1) {
			fprintf(stderr, "%s\n", err->msg);
			missing = 1;
			rc = 0;
			continue;
		}
		if (rc < 0)
			break;
		for (size_t k = 0; k < flag_list(c, "filter")->n; k++)
			strs_add(&filters, flag_list(c, "filter")->v[k]);
		CLEAN_FREE char *mine = xasprintf("node=%s", js(node, "ID"));
		strs_add(&filters, mine);
		CLEAN_FREE char *query = api_filters(&filters, err);
		strs_clear(&filters);
		rc = query ? api_get(c, &tasks, err, "/tasks?%s", query) : MESH_E_USAGE;
		if (!rc)
			json_array_extend(all, tasks);
	}
	if (!rc)
		rc = tasks_print(c, all, err);
	return rc ? rc : missing;
}

static int node_change(struct cli *c, const char *name, int (*change)(struct cli *, json_t *, struct mesh_err *),
                       struct mesh_err *err)
{
	JSON_CLEAN n = NULL;
	CLEAN_FREE char *ref = NULL;
	int rc = node_ref(c, name, &ref, err);

	if (!rc)
		rc = api_get(c, &n, err, "/nodes/%s", ref);
	if (!rc)
		rc = change(c, jo(n, "Spec"), err);
	if (rc)
		return rc;
	return api_post(c, jo(n, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", js(n, "ID"),
	                (long long)ji(n, "Version.Index"));
}

static int change_flags(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const struct str_list *rm = flag_list(c, "label-rm");
	JSON_CLEAN labels = json_object();
	const char *key;
	json_t *v;

	if (flag_given(c, "role"))
		json_object_set_new(spec, "Role", json_string(flag_str(c, "role")));
	if (flag_given(c, "availability"))
		json_object_set_new(spec, "Availability", json_string(flag_str(c, "availability")));
	if (!json_is_object(json_object_get(spec, "Labels")))
		json_object_set_new(spec, "Labels", json_object());
	for (size_t i = 0; i < rm->n; i++)
		if (json_object_del(jo(spec, "Labels"), rm->v[i]) < 0)
			return mesh_fail(err, MESH_E_NOT_FOUND, "key %s doesn't exist in node's labels", rm->v[i]);
	if (flag_given(c, "availability"))
		drain_set_stops(spec, flag_bool(c, "force"));
	spec_warn_of_labels(flag_list(c, "label-add"), LABEL_NODE);
	for (size_t i = 0; i < flag_list(c, "label-add")->n; i++) {
		const char *pair = flag_list(c, "label-add")->v[i], *eq = strchr(pair, '=');
		CLEAN_FREE char *name = eq ? xstrndup(pair, (size_t)(eq - pair)) : xstrdup(pair);
		json_object_set_new(labels, name, json_string(eq ? eq + 1 : ""));
	}
	if (flag_given(c, "manager-candidate"))
		json_object_set_new(labels, "mesh.manager-candidate",
		                    json_string(flag_bool(c, "manager-candidate") ? "true" : "false"));
	json_object_foreach(labels, key, v)
		json_object_set(jo(spec, "Labels"), key, v);
	return 0;
}

static int print_plan(struct cli *c, FILE *to, struct mesh_err *err)
{
	CLEAN_FREE char *ref = NULL;
	int rc = node_ref(c, c->args[0], &ref, err);

	return rc ? rc : drain_print_plan(c, ref, flag_bool(c, "force"), to, err);
}

static int run_update(struct cli *c, struct mesh_err *err)
{
	bool drains = streq(flag_str(c, "availability"), "drain");

	if (!drains && (flag_bool(c, "force") || flag_bool(c, "dry-run")))
		return mesh_fail(err, MESH_E_USAGE, "--force and --dry-run go only with --availability drain");
	if (flag_bool(c, "dry-run")) {
		int items = print_plan(c, stdout, err);
		if (!items)
			printf("No service has data on %s.\n", c->args[0]);
		return items < 0 ? items : 0;
	}
	if (drains)
		(void)print_plan(c, stderr, &(struct mesh_err){ 0 }); /* other engines have no plan */
	int rc = node_change(c, c->args[0], change_flags, err);
	if (!rc)
		printf("%s\n", c->args[0]);
	return rc;
}

/* Returns 1 when the node has the role already. */
static int change_role(json_t *spec, const char *role)
{
	if (!strcmp(js(spec, "Role"), role))
		return 1;
	json_object_set_new(spec, "Role", json_string(role));
	return 0;
}

static int change_promote(struct cli *, json_t *spec, struct mesh_err *)
{
	return change_role(spec, "manager");
}

static int change_demote(struct cli *, json_t *spec, struct mesh_err *)
{
	return change_role(spec, "worker");
}

static int promote_one(struct cli *c, const char *name, struct mesh_err *err)
{
	int rc = node_change(c, name, change_promote, err);

	if (rc >= 0)
		printf(rc ? "Node %s is already a manager.\n" : "Node %s promoted to a manager in the swarm.\n", name);
	return rc < 0 ? rc : 0;
}

static int demote_one(struct cli *c, const char *name, struct mesh_err *err)
{
	int rc = node_change(c, name, change_demote, err);

	if (rc >= 0)
		printf(rc ? "Node %s is already a worker.\n" : "Manager %s demoted in the swarm.\n", name);
	return rc < 0 ? rc : 0;
}

static int run_promote(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, promote_one, err);
}

static int run_demote(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, demote_one, err);
}

/* The leader takes a demoted node out of Raft a moment later, and refuses its removal until then. */
static void await_demotion(struct cli *c, const char *ref)
{
	struct poller poller = { .interval_ns = POLL_NS,
		                 .deadline_ns = poller_deadline(DEMOTION_NS),
		                 .needs_first_answer = true };

	for (; !poller_expired(&poller); poller_sleep(&poller)) {
		JSON_CLEAN node = NULL;
		int rc = api_get(c, &node, NULL, "/nodes/%s", ref); /* The removal reports a failure. */
		if (poller_retries(&poller, rc, NULL))
			continue;
		if (rc || !jo(node, "ManagerStatus") || !streq(js(node, "Spec.Role"), "worker"))
			return;
	}
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	for (int i = 0; i < c->nargs; i++) {
		JSON_CLEAN node = NULL;
		CLEAN_FREE char *ref = url_dup(c->args[i]);
		struct mesh_err ignored = { 0 }; /* the removal reports it */
		if (!api_get(c, &node, &ignored, "/_mesh/nodes/%s", ref))
			losses_warn_of_removal(c, js(node, "ID"), c->args[i]);
		await_demotion(c, ref);
	}
	return remove_each(c, "/nodes", flag_bool(c, "force") ? "?force=1" : "", err);
}

static const struct flag ls_flags[] = {
	{ "filter", 'f', F_LIST, "filter", NULL, "Filter output based on conditions provided" },
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display IDs" },
};

static const struct flag inspect_flags[] = {
	{ "format", 'f', F_STR, NULL, NULL, "'json' or a Go template" },
	{ "pretty", 0, F_BOOL, NULL, NULL, "Print the information in a human friendly format" },
};

static const struct flag ps_flags[] = {
	{ "filter", 'f', F_LIST, "filter", NULL, "Filter output based on conditions provided" },
	{ "format", 0, F_STR, NULL, NULL, "'json' or a Go template" },
	{ "no-resolve", 0, F_BOOL, NULL, NULL, "Do not map IDs to Names" },
	{ "no-trunc", 0, F_BOOL, NULL, NULL, "Do not truncate output" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display task IDs" },
};

static const struct flag update_flags[] = {
	{ "availability", 0, F_STR, NULL, NULL, "Availability of the node (\"active\", \"pause\", \"drain\")",
	  "active pause drain" },
	{ "dry-run", 0, F_BOOL, NULL, NULL, "Only say what a drain would do with the node's data" },
	{ "force", 0, F_BOOL, NULL, NULL, "Let a drain also stop the tasks that no other node can take" },
	{ "label-add", 0, F_LIST, NULL, NULL, "Add or update a node label (\"key=value\")" },
	{ "label-rm", 0, F_LIST, NULL, NULL, "Remove a node label if exists" },
	{ "manager-candidate", 0, F_BOOL, NULL, NULL,
	  "May it take the place of a lost manager (swarm update --managers)" },
	{ "role", 0, F_STR, NULL, NULL, "Role of the node (\"worker\", \"manager\")", "worker manager" },
};

static const struct flag rm_flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Force remove a node from the swarm" },
};

static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List nodes in the swarm",
	FLAGS(ls_flags),
	.run = run_ls,
	.example = "  meshctl node ls --filter role=manager",
};
static const struct command sub_inspect = {
	.name = "inspect",
	.usage = "self|NODE [NODE...]",
	.summary = "Display detailed information on one or more nodes",
	FLAGS(inspect_flags),
	.run = run_inspect,
	.min = 1,
	.max = -1,
	.comp = "node",
	.example = "  meshctl node inspect --pretty self",
};
static const struct command sub_ps = {
	.name = "ps",
	.usage = "[NODE...]",
	.summary = "List tasks running on one or more nodes, defaults to current node",
	FLAGS(ps_flags),
	.run = run_ps,
	.max = -1,
	.comp = "node",
	.example = "  meshctl node ps n2",
};
static const struct command sub_update = {
	.name = "update",
	.usage = "NODE",
	.summary = "Update a node",
	FLAGS(update_flags),
	.run = run_update,
	.min = 1,
	.max = 1,
	.comp = "node",
	.example = "  meshctl node update --availability drain n2",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "NODE [NODE...]",
	.summary = "Remove one or more nodes from the swarm",
	FLAGS(rm_flags),
	.run = run_rm,
	.min = 1,
	.max = -1,
	.comp = "node",
	.example = "  meshctl node rm --force n3",
};
static const struct command sub_promote = {
	.name = "promote",
	.usage = "NODE [NODE...]",
	.summary = "Promote one or more nodes to manager in the swarm",
	.run = run_promote,
	.min = 1,
	.max = -1,
	.comp = "node",
	.example = "  meshctl node promote n2 n3",
};
static const struct command sub_demote = {
	.name = "demote",
	.usage = "NODE [NODE...]",
	.summary = "Demote one or more nodes from manager in the swarm",
	.run = run_demote,
	.min = 1,
	.max = -1,
	.comp = "node",
	.example = "  meshctl node demote n2",
};

static const struct command *const subs[] = { &sub_demote,      &sub_inspect, &sub_ls,     &sub_promote, &sub_ps,
	                                      &cmd_node_reboot, &sub_rm,      &sub_update, NULL };
const struct command cmd_node = {
	.name = "node",
	.summary = "Manage the machines of the swarm",
	.subs = subs,
};
