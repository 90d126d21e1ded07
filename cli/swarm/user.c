/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Certificates for users of the cluster on other machines. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/text/base64.h"
#include "base/os/fs.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/show.h"
#include "cli/core/tls.h"
#include "cli/core/units.h"

static int put_file(const char *dir, const char *name, const char *text, unsigned mode, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);

	return fs_write(path, text, strlen(text), mode, FS_SYNC, err);
}

static void print_use(const char *name, const char *dir, const json_t *answer)
{
	const char *host = js(answer, "Host");
	CLEAN_FREE char *whole = realpath(dir, NULL);
	const char *at = whole ? whole : dir;

	printf("%s has the certificate of user %s, valid until %.10s.%s\n", at, name, js(answer, "ExpiresAt"),
	       jb(answer, "Replaces") ? " The earlier one has ended." : "");
	if (!*host)
		printf("This node does not listen for other machines yet: start meshd with --api tcp://0.0.0.0:2376 "
		       "(or "
		       "api = tcp://0.0.0.0:2376 in /etc/mesh/meshd.conf).\n");
	if (!*host)
		host = "tcp://MANAGER:2376";
	printf("\nTo use it, with the directory on the user's machine:\n"
	       "  docker context create mesh --docker \"host=%s,ca=%s/ca.pem,cert=%s/cert.pem,key=%s/key.pem\"\n"
	       "(meshctl has the same command), or\n"
	       "  export DOCKER_HOST=%s DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=%s\n",
	       host, at, at, at, host, at);
}

static int add(struct cli *c, const char *dir, const struct buf *key, const struct bytes *public_key,
               struct mesh_err *err)
{
	CLEAN_FREE char *text = base64_dup(public_key->p, public_key->n, false);
	CLEAN_FREE char *name = url_dup(c->args[0]);
	JSON_CLEAN body = json_pack("{s:s,s:b,s:I}", "PublicKey", text, "ReadOnly", flag_bool(c, "read-only"), "Expiry",
	                            (json_int_t)flag_int(c, "expiry"));
	JSON_CLEAN answer = NULL;
	CLEAN_FREE char *stack = url_dup(flag_str(c, "stack"));
	int rc = *stack ? api_post(c, body, &answer, err, "/_mesh/stacks/%s/users/%s", stack, name)
	                : api_post(c, body, &answer, err, "/_mesh/users/%s", name);

	if (rc && *stack && err->cause == CAUSE_NO_ROUTE)
		return mesh_fail(err, rc, "this daemon has no keys for one stack: upgrade all managers first");
	if (!rc && mkdir(dir, 0700) && errno != EEXIST)
		rc = mesh_fail(err, -errno, "cannot make directory %s", dir);
	if (!rc)
		rc = put_file(dir, "key.pem", buf_str((struct buf *)(uintptr_t)key), 0600, err);
	if (!rc)
		rc = put_file(dir, "cert.pem", js(answer, "Certificate"), 0644, err);
	if (!rc)
		rc = put_file(dir, "ca.pem", js(answer, "CA"), 0644, err);
	if (!rc)
		print_use(c->args[0], dir, answer);
	return rc;
}

static int user_add(struct cli *c, struct mesh_err *err)
{
	const char *dir = *flag_str(c, "output") ? flag_str(c, "output") : c->args[0];
	struct buf key = { 0 };
	struct bytes public_key = { 0 };

	if (flag_given(c, "stack") && !*flag_str(c, "stack"))
		return mesh_fail(err, MESH_E_USAGE, "--stack needs the name of a stack");
	int rc = tls_key_make(&key, &public_key, err);

	if (!rc)
		rc = add(c, dir, &key, &public_key, err);
	mesh_wipe(key.data, key.len);
	buf_fini(&key);
	bytes_set(&public_key, NULL, 0);
	return rc;
}

static const struct column columns[] = {
	{ "Name", "NAME" }, { "Access", "ACCESS" }, { "CreatedAt", "CREATED" }, { "ExpiresAt", "EXPIRES" }
};
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Name}}\t{{.Access}}\t{{.CreatedAt}}\t{{.ExpiresAt}}", "Name" };

static char *access_of(const json_t *user)
{
	if (!*js(user, "Stack"))
		return xstrdup(jb(user, "ReadOnly") ? "read-only" : "full");
	return xasprintf("stack %s%s", js(user, "Stack"), jb(user, "ReadOnly") ? ", read-only" : "");
}

static int user_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &all, err, "/_mesh/users");

	if (rc < 0)
		return rc;
	sort_rows(all, "Name");
	EACH(o, all) {
		CLEAN_FREE char *age = age_of(js(o, "CreatedAt"));
		CLEAN_FREE char *created = xasprintf("%s ago", age);
		CLEAN_FREE char *expires = xasprintf("%.10s%s", js(o, "ExpiresAt"),
		                                     jb(o, "OldRoot") ? " (of an old root: meshctl user add)" : "");
		CLEAN_FREE char *access = access_of(o);
		json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s}", "Name", js(o, "Name"), "Access", access,
		                                      "CreatedAt", created, "ExpiresAt", expires));
	}
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static int user_rm(struct cli *c, struct mesh_err *err)
{
	return remove_each(c, "/_mesh/users", "", err);
}

static const struct flag add_flags[] = {
	{ "expiry", 0, F_DURATION, NULL, "2160h0m0s", "How long the certificate is valid" },
	{ "output", 'o', F_STR, "directory", NULL, "Where ca.pem, cert.pem and key.pem go (default: the user's name)" },
	{ "read-only", 0, F_BOOL, NULL, NULL, "May only look, and not at secrets or files" },
	{ "stack", 0, F_STR, "stack", NULL, "May act only in this stack, and gain nothing outside it", "stack" },
};
static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct command sub_add = {
	.name = "add",
	.usage = "NAME",
	.summary = "Make a certificate for a user, or a new one",
	.more = "The private key is made here, and the cluster never sees it. Without --read-only or --stack, a\n"
		"user can do on all nodes what root can.",
	FLAGS(add_flags),
	.run = user_add,
	.min = 1,
	.max = 1,
	.comp = "user",
	.example = "  meshctl user add anna\n"
		   "  meshctl user add ci --stack shop\n"
		   "  meshctl user add --read-only --expiry 24h guest",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List users",
	FLAGS(ls_flags),
	.run = user_ls,
	.example = "  meshctl user ls",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "NAME [NAME...]",
	.summary = "End the certificates of users, and their connections",
	.run = user_rm,
	.min = 1,
	.max = -1,
	.comp = "user",
	.example = "  meshctl user rm anna",
};
static const struct command *const subs[] = { &sub_add, &sub_ls, &sub_rm, NULL };
const struct command cmd_user = {
	.name = "user",
	.summary = "Manage who may use the cluster from other machines",
	.subs = subs,
};
