/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/dashboard/allowed.h"

#include <fnmatch.h>

#define SERVICE_FLAGS                                                                                                  \
	"args config* constraint* container-label* endpoint-mode entrypoint env env-add env-rm force health-* "        \
	"hostname image init label label-add label-rm limit-* mode mount* name network* no-healthcheck "               \
	"no-resolve-image placement-pref* publish* read-only replicas* reserve-* restart-* rollback* secret* stop-* "  \
	"update-* user workdir"

static const struct {
	const char *path, *flags;
	bool input; /* its second argument names a file, which must be "-" */
} commands[] = {
	{ "service create", SERVICE_FLAGS },
	{ "service update", SERVICE_FLAGS },
	{ "service scale", "" },
	{ "service rollback", "dry-run format if-version to" },
	{ "service split", "rm" },
	{ "service rebalance", "" },
	{ "service rm", "" },
	{ "stack config", "compose-file skip-interpolation" },
	{ "stack deploy", "compose-file dry-run format prune resolve-image" },
	{ "stack edit", "dry-run format overwrite prune" },
	{ "stack file", "format release running" },
	{ "stack follow", "" },
	{ "stack unfollow", "" },
	{ "stack rm", "" },
	{ "stack rollback", "dry-run format if-version to" },
	{ "node update", "availability label-add label-rm role" },
	{ "node promote", "" },
	{ "node demote", "" },
	{ "node rm", "force" },
	{ "network create", "attachable driver gateway internal ip-range ipv6 label opt subnet" },
	{ "network rm", "force" },
	{ "network prune", "force" },
	{ "address create", "" },
	{ "address move", "" },
	{ "address rm", "" },
	{ "secret create", "label", true },
	{ "secret rm", "" },
	{ "config create", "label", true },
	{ "config rm", "" },
	{ "volume create", "label" },
	{ "volume rm", "force node" },
	{ "volume move", "cancel" },
	{ "volume prune", "all force old" },
	{ "image rm", "force" },
	{ "image prune", "all all-nodes force" },
};

static bool listed(const char *patterns, const char *name)
{
	for (const char *p = patterns; *p; p += strspn(p, " ")) {
		CLEAN_FREE char *one = xstrndup(p, strcspn(p, " "));
		if (!fnmatch(one, name, 0))
			return true;
		p += strlen(one);
	}
	return false;
}

static int check_values(const char *flag, const struct str_list *values, struct mesh_err *err)
{
	for (size_t i = 0; i < values->n; i++) {
		/* A name alone takes its value from the environment. */
		if (listed("env env-add", flag) && !strchr(values->v[i], '='))
			return mesh_fail(err, MESH_E_INVALID, "--%s needs NAME=VALUE here", flag);
		if (streq(flag, "compose-file") && !streq(values->v[i], "-"))
			return mesh_fail(err, MESH_E_INVALID, "the dashboard reads no files: --compose-file must be -");
	}
	return 0;
}

static int check_parsed(const struct cli *c, bool logins, struct mesh_err *err)
{
	const char *path = strchr(c->path, ' ');
	size_t at = 0;

	while (path && at < ARRAY_SIZE(commands) && !streq(commands[at].path, path + 1))
		at++;
	if (!path || at == ARRAY_SIZE(commands))
		return mesh_fail(err, MESH_E_INVALID, "the dashboard does not run '%s'", c->path);
	if (c->host || c->context || c->debug)
		return mesh_fail(err, MESH_E_INVALID, "the dashboard runs commands only for its own cluster");
	if (commands[at].input && (c->nargs != 2 || !streq(c->args[1], "-")))
		return mesh_fail(err, MESH_E_INVALID, "the dashboard reads no files: the file must be -");
	for (size_t i = 0; i < c->cmd->nflags; i++) {
		const char *flag = c->cmd->flags[i].name;
		if (!c->vals[i].set || listed("detach quiet", flag) || (logins && streq(flag, "with-registry-auth")))
			continue;
		if (!listed(commands[at].flags, flag))
			return mesh_fail(err, MESH_E_INVALID, "the dashboard does not run '%s' with --%s", c->path,
			                 flag);
		int rc = check_values(flag, &c->vals[i].text, err);
		if (rc)
			return rc;
	}
	return 0;
}

int allowed_command(const struct command *root, int argc, char **argv, bool logins, struct mesh_err *err)
{
	struct cli c = { .root = root };
	bool help;
	int rc = args_parse(&c, argc, argv, &help, err) < 0 ? MESH_E_INVALID : 0;

	if (!rc && help)
		rc = mesh_fail(err, MESH_E_INVALID, "the dashboard shows no help");
	if (!rc)
		rc = check_parsed(&c, logins, err);
	args_clear(&c);
	free(c.host);
	return rc;
}
