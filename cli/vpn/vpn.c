/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The VPN, by which machines outside the cluster reach its networks. */
#include "cli/vpn/vpn.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/commands.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

constexpr int64_t POLL_NS = 20 * NS_PER_MS;
constexpr int64_t WAIT_NS = 15 * NS_PER_SEC; /* longer than a move of the gateway */

/* ---- waiting -------------------------------------------------------------------------------------- */

int vpn_await(struct cli *c, bool (*is_done)(const json_t *vpn, const char *id), const char *id, json_t **out,
              struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(WAIT_NS) };

	for (;; poller_sleep(&poller)) {
		json_decref(TAKE(*out));
		int rc = api_get(c, out, err, VPN_PATH);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc || is_done(*out, id))
			return rc;
		if (poller_expired(&poller))
			return MESH_E_TIMEOUT;
	}
}

bool vpn_admits(const json_t *vpn, const char *id)
{
	EACH(admitted, jo(vpn, "Gateway.Admitted"))
		if (streq(json_string_value(admitted), id))
			return true;
	return false;
}

char *vpn_gateway_trouble(const json_t *vpn)
{
	const char *node = js(vpn, "Hostname"), *problem = js(vpn, "Gateway.Problem");

	if (!jb(vpn, "Enabled"))
		return xstrdup("the VPN is off: meshctl vpn enable");
	if (!*node)
		return xasprintf("the gateway has no node: %s", problem);
	if (!jb(vpn, "Gateway.Answers"))
		return xasprintf("the gateway's node %s does not answer: %s", node, problem);
	if (*problem)
		return xasprintf("the gateway on %s does not run: %s", node, problem);
	return xasprintf("the gateway on %s has not taken the change yet", node);
}

/* ---- on and off ----------------------------------------------------------------------------------- */

static bool runs(const json_t *vpn, const char *)
{
	return jb(vpn, "Gateway.Runs");
}

static int vpn_enable(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = json_object();
	JSON_CLEAN answer = NULL;
	JSON_CLEAN vpn = NULL;
	int64_t port = flag_int(c, "port");

	if (flag_given(c, "port") && (port < 1 || port > UINT16_MAX))
		return mesh_fail(err, MESH_E_INVALID, "invalid port %" PRId64 ": want 1 to 65535", port);
	jset(body, "Port", json_integer(port));
	if (flag_given(c, "endpoint"))
		jset(body, "Endpoint", json_string(flag_str(c, "endpoint")));
	int rc = api_post(c, body, &answer, err, VPN_PATH "/enable");
	if (rc)
		return rc;
	EACH(text, jo(answer, "Warnings"))
		fprintf(stderr, "WARNING: %s\n", json_string_value(text));

	rc = vpn_await(c, runs, NULL, &vpn, err);
	if (rc == MESH_E_TIMEOUT && vpn) {
		CLEAN_FREE char *trouble = vpn_gateway_trouble(vpn);
		return mesh_fail(err, rc, "the VPN is enabled, but %s", trouble);
	}
	if (!rc)
		printf("The VPN is on port %" PRId64 "/udp of every node, and its gateway runs on %s.\n",
		       ji(vpn, "Port"), js(vpn, "Hostname"));
	return rc;
}

/* A gateway without a node lets nobody in. */
static bool is_confirmed(const json_t *vpn)
{
	return jb(vpn, "Gateway.Answers") || !*js(vpn, "NodeID");
}

static bool has_stopped(const json_t *vpn, const char *)
{
	return is_confirmed(vpn) && !jb(vpn, "Gateway.Runs");
}

static int unconfirmed(const json_t *vpn, const char *what, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_TIMEOUT,
	                 "%s, but the gateway's node %s has not confirmed it. Until its daemon is back, "
	                 "the tasks on that node can still be reached",
	                 what, js(vpn, "Hostname"));
}

static int vpn_disable(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN vpn = NULL;
	int rc = api_post(c, NULL, NULL, err, VPN_PATH "/disable");

	if (!rc)
		rc = vpn_await(c, has_stopped, NULL, &vpn, err);
	if (rc == MESH_E_TIMEOUT && vpn)
		return unconfirmed(vpn, "the VPN is disabled", err);
	if (!rc)
		printf("The VPN is off.\n");
	return rc;
}

/* ---- peers ---------------------------------------------------------------------------------------- */

static bool is_cut_off(const json_t *vpn, const char *id)
{
	return is_confirmed(vpn) && !vpn_admits(vpn, id);
}

static int remove_peer(struct cli *c, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *ref = url_dup(name), *what = xasprintf("peer %s is removed", name);
	JSON_CLEAN answer = NULL;
	JSON_CLEAN vpn = NULL;

	int rc = api_delete(c, &answer, err, VPN_PATH "/peers/%s", ref);
	if (!rc)
		rc = vpn_await(c, is_cut_off, js(answer, "ID"), &vpn, err);
	if (rc == MESH_E_TIMEOUT && vpn)
		return unconfirmed(vpn, what, err);
	if (!rc)
		printf("%s\n", name);
	return rc;
}

static int vpn_rm(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, remove_peer, err);
}

static json_t *joined(const json_t *networks, const char *key)
{
	CLEAN_STRS struct str_list all = { 0 };
	CLEAN_BUF struct buf text = { 0 };

	EACH(n, networks)
		strs_add(&all, js(n, streq(key, "Address") && jb(n, "IPv6Only") ? "Address6" : key));
	strs_put(&text, &all, ", ");
	return json_string(buf_str(&text));
}

static json_t *handshake_of(const json_t *vpn, const json_t *peer)
{
	if (jb(vpn, "Enabled") && !jb(vpn, "Gateway.Answers"))
		return json_string("unknown");
	if (!*js(peer, "LastHandshake"))
		return json_string("-");

	CLEAN_FREE char *age = age_of(js(peer, "LastHandshake"));
	return json_sprintf("%s ago", age);
}

static json_t *size_of(const json_t *peer, const char *key)
{
	char text[32] = "-";
	if (jo(peer, key))
		format_size((double)ji(peer, key), 3, text, sizeof(text));
	return json_string(text);
}

static json_t *expiry_of(const json_t *peer)
{
	if (jb(peer, "Expired"))
		return json_string("expired");
	if (!*js(peer, "ExpiresAt"))
		return json_string("never");

	CLEAN_FREE char *time = local_time_of(js(peer, "ExpiresAt"));
	return json_string(time);
}

static json_t *row_of(const json_t *vpn, const json_t *peer)
{
	const char *problem = json_string_value(json_array_get(jo(peer, "Problems"), 0));
	json_t *row = json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "ID", js(peer, "ID"), "Name", js(peer, "Name"), "Kind",
	                        jb(peer, "Server") ? "server" : "client", "PublicKey", js(peer, "PublicKey"), "Problem",
	                        problem ?: "", "Gateway", js(vpn, "Hostname"));

	jset(row, "Networks", joined(jo(peer, "Networks"), "Network"));
	jset(row, "Addresses", joined(jo(peer, "Networks"), "Address"));
	jset(row, "Handshake", handshake_of(vpn, peer));
	jset(row, "Received", size_of(peer, "ReceivedBytes"));
	jset(row, "Sent", size_of(peer, "SentBytes"));
	jset(row, "Expires", expiry_of(peer));
	return row;
}

static const struct column columns[] = {
	{ "ID", "ID" },
	{ "Name", "NAME" },
	{ "Kind", "KIND" },
	{ "Networks", "NETWORKS" },
	{ "Addresses", "ADDRESSES" },
	{ "Handshake", "LAST HANDSHAKE" },
	{ "Received", "RECEIVED" },
	{ "Sent", "SENT" },
	{ "Expires", "EXPIRES" },
	{ "Problem", "PROBLEM" },
	{ "PublicKey", "PUBLIC KEY" },
	{ "Gateway", "GATEWAY" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Name}}\t{{.Kind}}\t{{.Networks}}\t{{.Addresses}}\t{{.Handshake}}\t{{.Received}}\t{{.Sent}}\t"
	"{{.Expires}}\t{{.Problem}}",
	"Name"
};

static int vpn_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN vpn = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &vpn, err, VPN_PATH);
	if (rc)
		return rc;

	if (!jb(vpn, "Enabled") || !jb(vpn, "Gateway.Runs")) {
		CLEAN_FREE char *trouble = vpn_gateway_trouble(vpn);
		fprintf(stderr, "WARNING: %s\n", trouble);
	}
	EACH(peer, jo(vpn, "Peers"))
		json_array_append_new(rows, row_of(vpn, peer));
	sort_rows(rows, "Name");
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

/* ---- the commands --------------------------------------------------------------------------------- */

static const struct flag enable_flags[] = {
	{ "endpoint", 0, F_STR, "host", NULL, "The floating IP or host name that the files of new peers get" },
	{ "port", 0, F_UINT, "port", NULL, "The UDP port on every node; 51820 at first" },
};
static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct command sub_disable = {
	.name = "disable",
	.summary = "Close the VPN's port, and cut all peers off",
	.more = "The peers stay, and their files work again after meshctl vpn enable.",
	.run = vpn_disable,
	.example = "  meshctl vpn disable",
};
static const struct command sub_enable = {
	.name = "enable",
	.summary = "Open the VPN's port on every node, or change its settings",
	FLAGS(enable_flags),
	.run = vpn_enable,
	.example = "  meshctl vpn enable --endpoint vpn.example.com",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List peers, with their last handshake and their traffic",
	FLAGS(ls_flags),
	.run = vpn_ls,
	.example = "  meshctl vpn ls",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "PEER [PEER...]",
	.summary = "Remove peers, and cut their connections",
	.run = vpn_rm,
	.min = 1,
	.max = -1,
	.comp = "peer",
	.example = "  meshctl vpn rm laptop",
};
static const struct command *const subs[] = { &vpn_add_command, &sub_disable, &sub_enable, &sub_ls, &sub_rm, NULL };
const struct command cmd_vpn = {
	.name = "vpn",
	.summary = "Reach private services from your own machines, with WireGuard",
	.subs = subs,
	.example = "  meshctl vpn enable\n"
		   "  meshctl vpn add laptop --network shop_default >laptop.conf",
};
