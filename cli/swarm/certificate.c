/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The certificates of the names that the front door answers for. */
#include <stdio.h>

#include "base/os/clock.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"

#define PATH "/_mesh/certificates"
#define FILE_MAX 100000
#define POLL_NS (250 * NS_PER_MS)
#define RENEW_WAIT_NS (900 * NS_PER_SEC)
#define ROOT_WAIT_NS (60 * NS_PER_SEC)

/* ---- ls ---- */

static const struct column columns[] = { { "Host", "NAME" },        { "Source", "SOURCE" },   { "State", "STATE" },
	                                 { "NotAfter", "EXPIRES" }, { "Next", "NEXT ORDER" }, { "Error", "ERROR" } };
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Host}}\t{{.Source}}\t{{.State}}\t{{.NotAfter}}\t{{.Next}}\t{{.Error}}",
	                               "Host" };

static char *next_order(const json_t *o)
{
	if (jb(o, "Ordering"))
		return xstrdup("now");
	if (jb(o, "Unused") || streq(js(o, "WantedSource"), "secret"))
		return xstrdup("");
	if (*js(o, "CoveredBy") && !*js(o, "Error"))
		return xasprintf("with %s", js(o, "CoveredBy"));
	if (streq(js(o, "WantedSource"), "cluster"))
		return local_time_of(js(o, streq(js(o, "Source"), "acme") ? "NotAfter" : "RenewAt"));
	if (*js(o, "RetryAt"))
		return local_time_of(js(o, "RetryAt"));
	if (streq(js(o, "Source"), "acme"))
		return local_time_of(js(o, "RenewAt"));
	return xstrdup(*js(o, "Error") ? "" : "soon");
}

static int certificate_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &all, err, PATH);

	if (rc < 0)
		return rc;
	EACH(o, all) {
		CLEAN_FREE char *end = local_time_of(js(o, "NotAfter"));
		CLEAN_FREE char *next = next_order(o);
		json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "Host", js(o, "Host"), "Source",
		                                      js(o, "Source"), "State", js(o, "State"), "NotAfter", end, "Next",
		                                      next, "Error", js(o, "Error")));
	}
	sort_rows(rows, "Host");
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

/* ---- renew ---- */

/* *out is NULL if the name has no certificate. */
static int certificate_of(struct cli *c, const char *host, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	CLEAN_FREE char *arg = url_dup(host);
	int rc = api_get(c, &all, err, PATH "?host=%s", arg);

	*out = json_incref(json_array_get(all, 0));
	return rc < 0 ? rc : 0;
}

static int await_renewal(struct cli *c, const char *host, int64_t version, struct mesh_err *err)
{
	bool told = false;
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(RENEW_WAIT_NS) };

	for (; !poller_expired(&poller); poller_sleep(&poller)) {
		JSON_CLEAN now = NULL;
		int rc = certificate_of(c, host, &now, err);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;
		if (!now || jb(now, "Unused"))
			return mesh_fail(err, MESH_E_NOT_FOUND, "%s: its route was removed meanwhile", host);
		if (jb(now, "Ordering") && !told)
			told = fprintf(stderr, "%s: ordering\n", host);
		if (jb(now, "Ordering"))
			continue;
		if (*js(now, "Error"))
			return mesh_fail(err, MESH_E_RUNTIME, "%s: %s", host, js(now, "Error"));
		if (ji(now, "Version") != version && streq(js(now, "State"), "valid"))
			return 0;
	}
	return mesh_fail(err, MESH_E_TIMEOUT, "%s: its order still waits; meshctl certificate ls shows the result",
	                 host);
}

static int renew_one(struct cli *c, const char *host, struct mesh_err *err)
{
	JSON_CLEAN before = NULL;
	JSON_CLEAN body = json_pack("{s:[s]}", "Hosts", host);
	int rc = certificate_of(c, host, &before, err);

	if (!rc)
		rc = api_post(c, body, NULL, err, PATH "/renew");
	if (!rc && !flag_bool(c, "detach"))
		rc = await_renewal(c, host, ji(before, "Version"), err);
	if (!rc)
		printf("%s\n", host);
	return rc;
}

static int certificate_renew(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, renew_one, err);
}

/* ---- root ---- */

static bool signs_names(const json_t *all)
{
	const json_t *o;
	size_t i;

	json_array_foreach(all, i, o)
		if (!jb(o, "Unused") && streq(js(o, "Source"), "cluster"))
			return true;
	return false;
}

static int await_root(struct cli *c, json_t **answer, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(ROOT_WAIT_NS) };

	for (;; poller_sleep(&poller)) {
		int rc = api_get(c, answer, err, PATH "/root");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc != MESH_E_NOT_FOUND || poller_expired(&poller))
			return rc;
	}
}

static int certificate_root(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	JSON_CLEAN all = NULL;
	bool rotates = flag_bool(c, "rotate");
	int rc = rotates ? api_post(c, NULL, NULL, err, PATH "/root/rotate") : 0;

	if (!rc && rotates)
		rc = api_get(c, &all, err, PATH);
	if (rc)
		return rc;
	if (rotates && !signs_names(all)) {
		fprintf(stderr, "The root is removed. The next name that needs one gets a new root.\n");
		return 0;
	}
	rc = rotates ? await_root(c, &answer, err) : api_get(c, &answer, err, PATH "/root");
	if (!rc)
		fputs(js(answer, "Root"), stdout);
	return rc;
}

/* ---- configure ---- */

/* An empty path gives an empty text. */
static int set_from_file(struct cli *c, const char *flag, json_t *settings, const char *key, struct mesh_err *err)
{
	const char *path = flag_str(c, flag);
	struct bytes file = { 0 };
	int rc = *path ? read_input(path, FILE_MAX, &file, err) : 0;

	if (rc || !flag_given(c, flag))
		return rc;
	while (file.n && strchr(" \r\n", file.p[file.n - 1]))
		file.n--;
	if ((*path && !file.n) ||
	    json_object_set_new(settings, key, json_stringn(file.n ? (const char *)file.p : "", file.n)))
		rc = mesh_fail(err, MESH_E_INVALID, "--%s %s: the file is empty, or no text", flag, path);
	free(file.p);
	return rc;
}

static void set_dns(struct cli *c, json_t *settings)
{
	const struct str_list *domains = flag_list(c, "dns-domain");
	int64_t wait = flag_int(c, "dns-wait");

	if (flag_given(c, "dns-wait"))
		json_object_set_new(settings, "DNSWaitSeconds",
		                    json_integer(wait / NS_PER_SEC + (wait % NS_PER_SEC > 0)));
	if (domains->n)
		json_object_set_new(settings, "DNSDomains", json_array());
	for (size_t i = 0; i < domains->n; i++)
		json_array_append_new(json_object_get(settings, "DNSDomains"), json_string(domains->v[i]));
}

static int change_settings(struct cli *c, json_t *settings, struct mesh_err *err)
{
	static const char *const texts[][2] = { { "directory", "Directory" },
		                                { "email", "Email" },
		                                { "eab-id", "EABKeyID" },
		                                { "dns-provider", "DNSProvider" },
		                                { "dns-secret", "DNSSecret" } };

	/* The root and the binding belong to one server. */
	if (flag_given(c, "directory") && !streq(flag_str(c, "directory"), js(settings, "Directory"))) {
		json_object_del(settings, "Root");
		json_object_del(settings, "EABKeyID");
	}
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (flag_given(c, texts[i][0]))
			json_object_set_new(settings, texts[i][1], json_string(flag_str(c, texts[i][0])));
	set_dns(c, settings);
	json_object_del(settings, "DirectoryInUse");
	int rc = set_from_file(c, "root", settings, "Root", err);
	if (!rc)
		rc = set_from_file(c, "eab-key", settings, "EABKey", err);
	return rc ? rc : api_post(c, settings, NULL, err, PATH "/acme");
}

static void print_settings(const json_t *s)
{
	const char *used = js(s, "DirectoryInUse");
	bool set = *js(s, "Directory");
	const json_t *domain;
	size_t i;

	printf("Directory: %s%s\n", *used ? used : "off", set ? "" : *used ? " (default)" : " (public-acme of meshd)");
	printf("E-mail:    %s\n", *js(s, "Email") ? js(s, "Email") : "none");
	printf("Root:      %s\n", *js(s, "Root") ? "a given one" : "those of the leader's machine");
	if (*js(s, "EABKeyID"))
		printf("Binding:   %s\n", js(s, "EABKeyID"));
	if (*js(s, "DNSProvider"))
		printf("Provider:  %s\n", js(s, "DNSProvider"));
	if (*js(s, "DNSSecret"))
		printf("Secret:    %s\n", js(s, "DNSSecret"));
	if (ji(s, "DNSWaitSeconds"))
		printf("DNS wait:  %llds\n", (long long)ji(s, "DNSWaitSeconds"));
	json_array_foreach(json_object_get(s, "DNSDomains"), i, domain)
		printf("By DNS:    %s\n", json_string_value(domain));
}

static int certificate_configure(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN before = NULL;
	JSON_CLEAN after = NULL;
	bool changes = false;
	int rc = api_get(c, &before, err, PATH "/acme");

	for (size_t i = 0; i < c->cmd->nflags; i++)
		changes |= c->vals[i].set;
	if (!rc && changes)
		rc = change_settings(c, before, err);
	if (!rc && changes)
		rc = api_get(c, &after, err, PATH "/acme");
	if (!rc)
		print_settings(changes ? after : before);
	return rc;
}

static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct flag renew_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Do not wait for the result" },
};
static const struct flag root_flags[] = {
	{ "rotate", 0, F_BOOL, NULL, NULL, "Replace the root first; clients must trust the new one" },
};
static const struct flag configure_flags[] = {
	{ "directory", 0, F_STR, "url", NULL, "The ACME server's directory; 'off' for none, '' for Let's Encrypt" },
	{ "dns-domain", 0, F_LIST, "domain", NULL, "Prove only wildcards and the names in these domains by DNS" },
	{ "dns-provider", 0, F_STR, "name", NULL, "Prove names by DNS at this provider of acme.sh, such as cf or aws" },
	{ "dns-secret", 0, F_STR, "secret", NULL, "Secret with the provider's credentials, as lines NAME=VALUE" },
	{ "dns-wait", 0, F_DURATION, NULL, NULL, "Time for a record to reach the provider's servers (0: two minutes)" },
	{ "eab-id", 0, F_STR, NULL, NULL, "Key id of an external account binding" },
	{ "eab-key", 0, F_STR, "file", NULL, "File with the key of that binding ('-': standard input)" },
	{ "email", 0, F_STR, "address", NULL, "Contact of the account" },
	{ "root", 0, F_STR, "file", NULL, "PEM file with the root that has signed the server's own certificate" },
};
static const struct command sub_configure = {
	.name = "configure",
	.summary = "Show or change the settings of ACME",
	.more = "An empty value removes a setting. Another directory also removes the root and\n"
		"the binding, and all names are ordered there anew.",
	FLAGS(configure_flags),
	.run = certificate_configure,
	.example = "  meshctl certificate configure --email admin@example.com\n"
		   "  meshctl certificate configure --dns-provider cf --dns-secret cloudflare\n"
		   "  meshctl certificate configure --directory https://ca.internal/acme/directory --root ca.pem",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List the certificates of names",
	FLAGS(ls_flags),
	.run = certificate_ls,
	.example = "  meshctl certificate ls",
};
static const struct command sub_renew = {
	.name = "renew",
	.usage = "NAME...",
	.summary = "Get a new certificate and key now",
	.more = "Certificates are renewed without this command. It also ends the pause after a\n"
		"failed order. Each order counts against the ACME server's limits.",
	FLAGS(renew_flags),
	.run = certificate_renew,
	.min = 1,
	.max = -1,
	.example = "  meshctl certificate renew shop.example.com",
};
static const struct command sub_root = {
	.name = "root",
	.summary = "Print the root of the cluster's authority for names",
	.more = "Clients that trust it accept the certificates of names that are not public.",
	FLAGS(root_flags),
	.run = certificate_root,
	.example = "  meshctl certificate root > root.pem",
};
static const struct command *const subs[] = { &sub_configure, &sub_ls, &sub_renew, &sub_root, NULL };
const struct command cmd_certificate = {
	.name = "certificate",
	.summary = "Manage the certificates of names",
	.subs = subs,
	.example = "  meshctl certificate ls\n"
		   "  meshctl certificate root > root.pem",
};
