/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine pool create, update, rm and evict. */
#include <errno.h>

#include "base/os/fs.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/machine/created/inventory.h"
#include "cli/machine/driver/driver.h"
#include "cli/machine/driver/key.h"
#include "cli/machine/pool/progress.h"

/* ---- create and update ---- */

static void read_limits(struct cli *c, json_t *spec)
{
	static const char *const numbers[][2] = {
		{ "min", "Min" }, { "max", "Max" }, { "down", "Down" }, { "replace-after", "ReplaceAfter" }
	};

	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
		if (flag_given(c, numbers[i][0]))
			jset(spec, numbers[i][1], json_integer(flag_int(c, numbers[i][0])));
	if (flag_given(c, "credentials-secret"))
		jset(spec, "CredentialsSecret", json_string(flag_str(c, "credentials-secret")));
}

/* Without ssh-keygen the pool gets no key, and the leader tells if its driver needs one. */
static int add_key(const char *file, json_t *spec, struct mesh_err *err)
{
	CLEAN_BUF struct buf private = { 0 }, public = { 0 };
	int rc = *file ? fs_read(file, KEY_MAX_BYTES, &private, err) : key_make(&private, err);

	if (rc || (rc = key_public(&private, &public, err)))
		return *file ? mesh_wrap(err, rc, "--identity %s", file) : rc == -ENOENT ? 0 : rc;
	jset(spec, "PrivateKey", json_string(buf_str(&private)));
	jset(spec, "PublicKey", json_string(buf_str(&public)));
	return 0;
}

static int read_options(struct cli *c, json_t **options, struct mesh_err *err)
{
	struct cluster cl = { .c = c };
	int rc = driver_options_parse(flag_list(c, "driver-opt"), options, err);

	if (rc)
		return rc;
	if (book_read(&cl.book, NULL))
		cl.book = NULL; /* the nodes' labels say the same of most machines */
	rc = cluster_refresh(&cl, err) ?: inventory_label_manager(&cl, err);
	JSON_CLEAN known = inventory_known(&cl, cluster_tag(&cl));
	inventory_inherit_place(known, inventory_new_tag(&cl), flag_str(c, "driver"), *options);
	cluster_close(&cl);
	return rc;
}

static int driver_answers(const json_t *pool, const char *, struct mesh_err *err)
{
	if (*js(pool, "ListError"))
		return mesh_fail(err, MESH_E_INVALID, "%s", js(pool, "ListError"));
	return pool ? !jo(pool, "Template") : MESH_E_NOT_FOUND;
}

static int has_minimum(const json_t *pool, const char *, struct mesh_err *err)
{
	const char *problem = js(pool, *js(pool, "Error") ? "Error" : "Message");

	if (!pool)
		return MESH_E_NOT_FOUND;
	if (pool_machines_in(pool, "ready") >= ji(pool, "Spec.Min") || jb(pool, "Spec.Paused"))
		return 0;
	if (!*problem || pool_machines_in(pool, "creating") || pool_machines_in(pool, "joining"))
		return jo(pool, "Template") ? 1 : driver_answers(pool, NULL, err);
	return mesh_fail(err, MESH_E_RUNTIME, "pool %s is below its minimum, and keeps trying: %s",
	                 js(pool, "Spec.Name"), problem);
}

static int is_gone(const json_t *pool, const char *machine, struct mesh_err *err)
{
	const json_t *subject = machine ? pool_machine(pool, machine) : pool;

	if (subject && !*js(subject, "Removal"))
		return mesh_fail(err, MESH_E_CONFLICT, "the removal was taken back");
	EACH(m, jo(pool, "Machines"))
		if ((!machine || m == subject) && streq(js(m, "State"), "removing") && ji(m, "Failures") > 1)
			return mesh_fail(err, MESH_E_RUNTIME,
			                 "%s is still at the provider, and the pool keeps trying: %s",
			                 js(m, "Instance.Name"), js(m, "Reason"));
	if (!machine && *js(pool, "ListError") && !json_array_size(jo(pool, "Machines")))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "the provider does not confirm that nothing is left (--force goes on): %s",
		                 js(pool, "ListError"));
	return subject != NULL;
}

static int finish(struct cli *c, const char *pool, const char *machine, pool_done_fn done, struct mesh_err *err)
{
	int rc = flag_bool(c, "detach") ? 0 : pool_progress(c, pool, machine, done, err);

	if (!rc)
		puts(machine ?: pool);
	return rc;
}

/* A pool whose driver does not work has no machine yet. It goes, so that the corrected command can create it. */
static int check_driver(struct cli *c, const char *name, struct mesh_err *err)
{
	struct mesh_err ignored;
	int rc = pool_progress(c, name, "", driver_answers, err);

	if (rc == MESH_E_INVALID && !api_delete(c, NULL, &ignored, POOLS "/%s", name) &&
	    !pool_progress(c, name, NULL, is_gone, &ignored))
		return mesh_wrap(err, rc, "no pool was created");
	return rc;
}

static int run_create(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN spec = json_object();
	JSON_CLEAN options = NULL;
	JSON_CLEAN pools = NULL;

	if (!flag_given(c, "driver") || !flag_given(c, "max"))
		return mesh_fail(err, MESH_E_USAGE,
		                 "a pool needs --driver, and --max for the most machines that you will pay for");
	int rc = read_options(c, &options, err);
	if (rc || (rc = pools_get(c, &pools, err)) || (rc = add_key(flag_str(c, "identity"), spec, err)))
		return rc;
	jset(spec, "Name", json_string(c->args[0]));
	jset(spec, "Driver", json_string(flag_str(c, "driver")));
	jset(spec, "Options", TAKE(options));
	jset(spec, "Labels", spec_labels(flag_list(c, "label")));
	read_limits(c, spec);
	if ((rc = api_post(c, spec, NULL, err, POOLS "/create")) || (rc = check_driver(c, c->args[0], err)))
		return rc;
	return finish(c, c->args[0], NULL, has_minimum, err);
}

static int run_update(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(c->args[0]);
	JSON_CLEAN pool = NULL;
	int rc = api_get(c, &pool, err, POOLS "/%s", name);

	if (rc)
		return rc;
	read_limits(c, jo(pool, "Spec"));
	if (flag_given(c, "pause"))
		jset(pool, "Spec.Paused", json_boolean(flag_bool(c, "pause")));
	rc = api_post(c, jo(pool, "Spec"), NULL, err, POOLS "/%s/update?version=%lld", name,
	              (long long)ji(pool, "Version.Index"));
	return rc ?: finish(c, c->args[0], NULL, has_minimum, err);
}

/* ---- rm and evict ---- */

static int remove_pool(struct cli *c, const char *pool, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(pool);
	int rc = api_delete(c, NULL, err, POOLS "/%s?force=%d", name, flag_bool(c, "force"));

	return rc ?: finish(c, pool, NULL, is_gone, err);
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, remove_pool, err);
}

static int evict(struct cli *c, const char *machine, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(machine);
	JSON_CLEAN pools = NULL;
	int rc = pools_get(c, &pools, err);

	EACH(pool, pools)
		if (pool_machine(pool, machine)) {
			rc = api_delete(c, NULL, err, POOLS "/%s/machines/%s?force=%d", js(pool, "ID"), name,
			                flag_bool(c, "force"));
			return rc ?: finish(c, js(pool, "ID"), machine, is_gone, err);
		}
	return rc
	               ?: mesh_fail(err, MESH_E_NOT_FOUND, "no pool has a machine %s: see 'meshctl machine pool ps'",
	                            machine);
}

static int run_evict(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, evict, err);
}

/* ---- the commands ---- */

#define CREDENTIALS_HELP "Secret with the driver's environment, in lines NAME=VALUE"
#define DOWN_HELP "Remove a machine that was not needed for so long"
#define REPLACE_HELP "Delete a machine that was down for so long and had no data; 0: never"

static const struct flag create_flags[] = {
	{ "credentials-secret", 0, F_STR, "secret", NULL, CREDENTIALS_HELP, "secret" },
	{ "detach", 0, F_BOOL, NULL, NULL, "Do not wait for the minimum" },
	{ "down", 0, F_DURATION, NULL, "10m", DOWN_HELP },
	{ "driver", 'd', F_STR, "NAME", NULL, "aws, hetzner, lab, or a program mesh-machine-NAME on the managers",
	  "aws hetzner lab" },
	DRIVER_OPT_FLAG,
	{ "identity", 'i', F_STR, "FILE", NULL, "ssh's private key, which the managers store (default: a new one)" },
	{ "label", 'l', F_LIST, "KEY=VALUE", NULL, "Label of the nodes, for constraints" },
	{ "max", 0, F_UINT, "N", NULL, "The most machines" },
	{ "min", 0, F_UINT, "N", "0", "The fewest machines" },
	{ "replace-after", 0, F_DURATION, NULL, NULL, REPLACE_HELP },
};
static const struct flag update_flags[] = {
	{ "credentials-secret", 0, F_STR, "secret", NULL, CREDENTIALS_HELP, "secret" },
	{ "detach", 0, F_BOOL, NULL, NULL, "Do not wait for the minimum" },
	{ "down", 0, F_DURATION, NULL, NULL, DOWN_HELP },
	{ "max", 0, F_UINT, "N", NULL, "The most machines" },
	{ "min", 0, F_UINT, "N", NULL, "The fewest machines" },
	{ "pause", 0, F_BOOL, NULL, NULL, "Neither grow, shrink nor replace, until --pause=false" },
	{ "replace-after", 0, F_DURATION, NULL, NULL, REPLACE_HELP },
};
static const struct flag removal_flags[] = {
	{ "detach", 0, F_BOOL, NULL, NULL, "Do not wait" },
	{ "force", 'f', F_BOOL, NULL, NULL, "Stop the tasks at once, and delete what is on the disks" },
};

static const struct command sub_create = {
	.name = "create",
	.usage = "POOL",
	.summary = "Create a pool of machines that follows the load",
	.more = "The leader creates machines while tasks wait for room, and removes those that the cluster\n"
		"can spare. Room is what services reserve. Each manager needs the provider's command.",
	FLAGS(create_flags),
	.run = run_create,
	.min = 1,
	.max = 1,
	.example = "  meshctl machine pool create web --driver lab --min 1 --max 10\n"
		   "  meshctl machine pool create web --driver hetzner --credentials-secret hcloud --max 10",
};
static const struct command sub_update = {
	.name = "update",
	.usage = "POOL",
	.summary = "Change a pool's limits, or let it try again now",
	FLAGS(update_flags),
	.run = run_update,
	.min = 1,
	.max = 1,
	.comp = "pool",
	.example = "  meshctl machine pool update --max 20 web",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "POOL [POOL...]",
	.summary = "Give all machines of pools back, and remove the pools",
	.more = "A machine goes when its tasks and volumes are elsewhere. The leader goes on after Ctrl-C;\n"
		"`meshctl machine pool update` takes the removal back.",
	FLAGS(removal_flags),
	.run = run_rm,
	.min = 1,
	.max = -1,
	.comp = "pool",
	.example = "  meshctl machine pool rm web",
};
static const struct command sub_evict = {
	.name = "evict",
	.usage = "MACHINE [MACHINE...]",
	.summary = "Give machines of pools back, one after the other",
	.more = "A machine goes when its tasks and volumes are elsewhere. Its pool creates another one if\n"
		"it is needed. `meshctl node update --availability active` takes the removal back.",
	FLAGS(removal_flags),
	.run = run_evict,
	.min = 1,
	.max = -1,
	.comp = "node",
	.example = "  meshctl machine pool evict web-k3x9a0q",
};
static const struct command *const subs[] = { &sub_create,  &sub_evict, &cmd_pool_inspect, &cmd_pool_job, &cmd_pool_ls,
	                                      &cmd_pool_ps, &sub_rm,    &sub_update,       NULL };
const struct command cmd_machine_pool = {
	.name = "pool",
	.summary = "Manage pools of machines that follow the load",
	.subs = subs,
};
