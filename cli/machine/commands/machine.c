/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine ssh and scp. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/program.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/pool/commands.h"
#include "cli/machine/created/record.h"

static int known(const json_t *book, const char *name, const json_t **out, struct mesh_err *err)
{
	*out = book_find(book, name);
	if (*out && !*js(*out, "Target"))
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "machine '%s' has no address yet: repeat its `meshctl machine create`", name);
	return *out ? 0
	            : mesh_fail(err, MESH_E_NOT_FOUND,
	                        "no machine '%s' was added from here, or more than one: see `meshctl machine ls`, and "
	                        "`meshctl machine add [user@]host` for nodes without a user",
	                        name);
}

static int become(const struct str_list *args, struct mesh_err *err)
{
	CLEAN_FREE const char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	fflush(stdout);
	int rc = program_exec(&(struct program){ .argv = argv }, NULL);
	return mesh_fail(err, rc, "cannot run %s", argv[0]);
}

/* As sshd does, a shell reads the words. */
static int enter_lab(const json_t *m, const struct str_list *words, struct mesh_err *err)
{
	CLEAN_BUF struct buf command = { 0 };
	const char *lab = js(m, "DriverOptions.lab");
	const char *name = js(m, "Name");
	const char *shell = getenv("SHELL") ?: "sh";
	const char *option = words->n ? "-c" : NULL; /* Without words, the arguments end after the shell. */

	strs_put(&command, words, " ");
	const char *argv[] = { "meshctl", "lab", "exec", "--name",          lab, name,
		               "--",      shell, option, buf_str(&command), NULL };
	int rc = program_exec(&(struct program){ .argv = argv, .file = "/proc/self/exe" }, NULL);
	return mesh_fail(err, rc, "cannot run meshctl lab exec");
}

static int run_ssh(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN book = NULL;
	struct str_list args = { 0 };
	struct remote r;
	const json_t *m;
	int rc = book_read(&book, err);

	if (!rc)
		rc = known(book, c->args[0], &m, err);
	if (rc)
		return rc;
	book_remote(m, true, &r);
	strs_add(&args, "ssh");
	remote_options(&r, &args);
	strs_add(&args, "--");
	strs_add(&args, r.target);
	int first = c->nargs > 1 && streq(c->args[1], "--") ? 2 : 1;
	const struct str_list words = { c->args + first, (size_t)(c->nargs - first) };
	strs_add_all(&args, &words);
	rc = remote_is_local(&r) ? enter_lab(m, &words, err) : become(&args, err);
	strs_clear(&args);
	remote_fini(&r);
	return rc;
}

/* "n2:/etc/hosts" -> "root@10.0.0.2:/etc/hosts", with the machine's options. Other words are files here. */
static int add_place(const json_t *book, const char *word, const json_t **last, struct str_list *options,
                     struct str_list *places, struct mesh_err *err)
{
	const char *colon = strchr(word, ':'), *slash = strchr(word, '/');
	const json_t *m;
	struct remote r;

	if (!colon || (slash && slash < colon)) {
		CLEAN_FREE char *plain = xasprintf("%s%s", *word == '-' ? "./" : "", word);
		strs_add(places, plain);
		return 0;
	}
	CLEAN_FREE char *name = xstrndup(word, (size_t)(colon - word));
	int rc = known(book, name, &m, err);
	if (rc)
		return rc;
	book_remote(m, true, &r);
	if (remote_is_local(&r))
		rc = mesh_fail(err, MESH_E_UNSUPPORTED, "%s is a node of a lab, and has this computer's files: use cp",
		               name);
	else if (*last && *last != m && (record_is_created(*last) || record_is_created(m)))
		rc = mesh_fail(err, MESH_E_UNSUPPORTED,
		               "scp cannot check the host keys of both %s and %s: copy to this computer first",
		               js(*last, "Name"), name);
	*last = m;
	remote_options(&r, options);
	CLEAN_FREE char *host = remote_place(&r);
	CLEAN_FREE char *place = xasprintf("%s%s", host, colon);
	strs_add(places, place);
	remote_fini(&r);
	return rc;
}

static int run_scp(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN book = NULL;
	struct str_list args = { 0 }, places = { 0 };
	const json_t *last = NULL;
	int rc = book_read(&book, err);

	strs_add(&args, "scp");
	if (flag_bool(c, "recursive"))
		strs_add(&args, "-r");
	for (int i = 0; !rc && i < c->nargs; i++)
		rc = add_place(book, c->args[i], &last, &args, &places, err);
	strs_add(&args, "--");
	for (size_t i = 0; i < places.n; i++)
		strs_add(&args, places.v[i]);
	if (!rc)
		rc = become(&args, err);
	strs_clear(&args);
	strs_clear(&places);
	return rc;
}

static const struct flag scp_flags[] = {
	{ "recursive", 'r', F_BOOL, NULL, NULL, "Copy directories with all that is in them" },
};
static const struct command sub_ssh = {
	.name = "ssh",
	.usage = "NAME [COMMAND...]",
	.summary = "Log in to a machine, or run a command there",
	.run = run_ssh,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.local = true,
	.comp = "node",
	.example = "  meshctl machine ssh n2\n"
		   "  meshctl machine ssh n2 journalctl -u meshd -n 20",
};
static const struct command sub_scp = {
	.name = "scp",
	.usage = "[NAME:]PATH [[NAME:]PATH...] [NAME:]PATH",
	.summary = "Copy files from or to machines",
	FLAGS(scp_flags),
	.run = run_scp,
	.min = 2,
	.max = -1,
	.local = true,
	.example = "  meshctl machine scp daemon.log n2:/tmp/\n"
		   "  meshctl machine scp -r n2:/var/log/nginx .",
};
static const struct command *const subs[] = { &cmd_machine_add,  &cmd_machine_create,  &cmd_machine_ls,
	                                      &cmd_machine_pool, &cmd_machine_rm,      &sub_scp,
	                                      &sub_ssh,          &cmd_machine_upgrade, NULL };
const struct command cmd_machine = {
	.name = "machine",
	.summary = "Create machines, and make them nodes of the cluster over ssh",
	.subs = subs,
};
