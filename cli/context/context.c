/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl context */
#include <errno.h>
#include <fcntl.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/text/url.h"
#include "cli/commands.h"
#include "cli/context/store.h"
#include "cli/core/docker_config.h"
#include "cli/core/program.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/core/tar.h"
#include "cli/core/units.h"

#define FILE_MAX_BYTES (1u << 20)
#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define CLEAN_CONTEXT __attribute__((cleanup(context_fini))) struct context

/* ---- create and update ---- */

static int check_name(const char *name, struct mesh_err *err)
{
	if (streq(name, CONTEXT_DEFAULT))
		return mesh_fail(err, MESH_E_INVALID, "the context \"default\" cannot be changed");
	if (strlen(name) < 2 || !strchr(ALNUM, *name) || name[strspn(name, ALNUM "_.+-")])
		return mesh_fail(err, MESH_E_INVALID,
		                 "\"%s\" is no name for a context: use two or more letters, digits and _.+-", name);
	return 0;
}

static int check_new(const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *dir = context_dir(name, "meta"), *path = xasprintf("%s/meta.json", dir);

	return access(path, F_OK) == 0 ? mesh_fail(err, MESH_E_CONFLICT, "context \"%s\" already exists", name)
	                               : check_name(name, err);
}

/* A shell leaves the ~ in "host=...,ca=~/ca.pem" as it is. */
static int read_pem(const char *value, struct buf *out, struct mesh_err *err)
{
	const char *home = getenv("HOME");
	CLEAN_FREE char *path = home && !strncmp(value, "~/", 2) ? xasprintf("%s%s", home, value + 1) : xstrdup(value);

	buf_clear(out);
	int rc = fs_read(path, FILE_MAX_BYTES, out, err);
	if (!rc && !strstr(buf_str(out), "-----BEGIN "))
		rc = mesh_fail(err, MESH_E_INVALID, "%s is not in the PEM format", path);
	return rc;
}

/* Takes the daemon and the files of another context. */
static int copy_endpoint(struct context *x, const char *from, struct mesh_err *err)
{
	CLEAN_CONTEXT other = { 0 };
	int rc = context_read(from, &other, err);

	if (rc < 0)
		return rc;
	jset(x->meta, "Endpoints.docker", json_incref(jo(other.meta, "Endpoints.docker")));
	for (size_t i = 0; i < CONTEXT_FILES; i++) {
		buf_clear(&x->files[i]);
		buf_put(&x->files[i], other.files[i].data, other.files[i].len);
	}
	return 0;
}

static int set_field(struct context *x, const char *key, const char *value, struct mesh_err *err)
{
	CLEAN_FREE char *file = xasprintf("%s.pem", key);

	for (size_t i = 0; value && i < CONTEXT_FILES; i++)
		if (streq(file, context_files[i]))
			return read_pem(value, &x->files[i], err);
	if (value && streq(key, "from"))
		return copy_endpoint(x, value, err);
	if (value && streq(key, "host"))
		jset(x->meta, CONTEXT_HOST, json_string(value));
	else if (value && streq(key, "skip-tls-verify") && parse_bool(value) >= 0)
		jset(x->meta, CONTEXT_SKIP_VERIFY, json_boolean(parse_bool(value)));
	else
		return mesh_fail(err, MESH_E_INVALID,
		                 "--docker takes host=, ca=, cert=, key=, skip-tls-verify=true and from=, not \"%s\"",
		                 key);
	return 0;
}

/* --docker describes the whole endpoint: what it does not name is gone. */
static int set_endpoint(struct context *x, const struct str_list *given, struct mesh_err *err)
{
	struct str_list fields = { 0 };
	int rc = 0;

	jset(x->meta, "Endpoints.docker", json_pack("{s:s,s:b}", "Host", "", "SkipTLSVerify", 0));
	for (size_t i = 0; i < CONTEXT_FILES; i++)
		buf_clear(&x->files[i]);
	for (size_t i = 0; i < given->n && !rc; i++)
		rc = csv_split(given->v[i], &fields, err);
	for (size_t i = 0; i < fields.n && !rc; i++) {
		char *value = fields.v[i];
		const char *key = strsep(&value, "=");
		rc = set_field(x, key, value, err);
	}
	strs_clear(&fields);
	return rc;
}

static int check_and_write(struct cli *c, struct context *x, const char *done, struct mesh_err *err)
{
	const char *host = js(x->meta, CONTEXT_HOST);

	if (!url_after(host, "unix") && !url_after(host, "tcp") && !url_after(host, "ssh"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a context needs host=unix:///path, host=tcp://host:port or host=ssh://[user@]host");
	if (!x->files[1].len != !x->files[2].len)
		return mesh_fail(err, MESH_E_INVALID, "a context needs both cert and key, or neither");
	if (flag_given(c, "description"))
		jset(x->meta, "Metadata.Description", json_string(flag_str(c, "description")));
	jset(x->meta, "Name", json_string(c->args[0]));
	int rc = context_write(x, err);
	if (!rc) {
		printf("%s\n", c->args[0]);
		fflush(stdout);
		fprintf(stderr, "Successfully %s context \"%s\"\n", done, c->args[0]);
	}
	return rc;
}

static int run_create(struct cli *c, struct mesh_err *err)
{
	CLEAN_CONTEXT x = { .meta = json_pack("{s:s,s:{}}", "Name", "", "Metadata") };
	CLEAN_FREE char *from = flag_given(c, "from") ? xstrdup(flag_str(c, "from")) : context_current(c);
	int rc = check_new(c->args[0], err);

	if (!rc && flag_given(c, "from") && flag_given(c, "docker"))
		rc = mesh_fail(err, MESH_E_INVALID, "--from and --docker exclude each other");
	if (!rc)
		rc = flag_given(c, "docker") ? set_endpoint(&x, flag_list(c, "docker"), err)
		                             : copy_endpoint(&x, from, err);
	return rc ? rc : check_and_write(c, &x, "created", err);
}

static int run_update(struct cli *c, struct mesh_err *err)
{
	CLEAN_CONTEXT x = { 0 };
	int rc = check_name(c->args[0], err);

	if (!rc)
		rc = context_read(c->args[0], &x, err);
	if (!rc && flag_given(c, "docker"))
		rc = set_endpoint(&x, flag_list(c, "docker"), err);
	return rc ? rc : check_and_write(c, &x, "updated", err);
}

/* ---- export and import ---- */

static int run_export(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *path = c->nargs > 1 ? xstrdup(c->args[1]) : xasprintf("%s.dockercontext", c->args[0]);
	bool piped = streq(path, "-");
	CLEAN_CONTEXT x = { 0 };
	struct buf archive = { 0 };
	int rc = context_read(c->args[0], &x, err);

	if (rc < 0)
		return rc;
	if (piped && isatty(1))
		return mesh_fail(err, MESH_E_INVALID, "an archive is not written to a terminal: name a file");
	CLEAN_FREE char *meta = json_line(x.meta);
	tar_put(&archive, "meta.json", meta, strlen(meta));
	for (size_t i = 0; i < CONTEXT_FILES; i++) {
		CLEAN_FREE char *name = xasprintf("tls/docker/%s", context_files[i]);
		if (x.files[i].len)
			tar_put(&archive, name, x.files[i].data, x.files[i].len);
	}
	buf_put(&archive, tar_zeros, sizeof(tar_zeros));
	CLEAN_CLOSE int fd = piped ? dup(1) : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 || write_all(fd, archive.data, archive.len))
		rc = mesh_fail(err, -errno, "cannot write %s", path);
	else if (!piped)
		fprintf(stderr, "Written file \"%s\"\n", path);
	mesh_wipe(archive.data, archive.len);
	buf_fini(&archive);
	return rc;
}

/* out stays empty if the archive has no such file. */
static int extract(const struct bytes *archive, const char *name, struct buf *out, struct mesh_err *err)
{
	const char *argv[] = { "tar", "-x", "-O", "-f", "-", name, NULL };
	const struct buf input = { .data = archive->p, .len = archive->n };
	int rc = program_run(argv, &input, true, out, err);

	if (rc)
		buf_clear(out);
	return rc < 0 ? rc : 0;
}

static int run_import(struct cli *c, struct mesh_err *err)
{
	CLEAN_CONTEXT x = { 0 };
	struct bytes archive = { 0 };
	struct buf meta = { 0 };
	int rc = check_new(c->args[0], err);

	if (!rc)
		rc = read_input(c->args[1], 10 * FILE_MAX_BYTES, &archive, err);
	if (!rc)
		rc = extract(&archive, "meta.json", &meta, err);
	if (!rc && !json_is_object(x.meta = json_loads(buf_str(&meta), 0, NULL)))
		rc = mesh_fail(err, MESH_E_INVALID, "%s is no tar archive of 'context export'", c->args[1]);
	for (size_t i = 0; i < CONTEXT_FILES && !rc; i++) {
		CLEAN_FREE char *name = xasprintf("tls/docker/%s", context_files[i]);
		rc = extract(&archive, name, &x.files[i], err);
	}
	free(archive.p);
	buf_fini(&meta);
	return rc ? rc : check_and_write(c, &x, "imported", err);
}

/* ---- use and rm ---- */

static int set_current(json_t *config, const void *name, struct mesh_err *)
{
	if (streq(name, CONTEXT_DEFAULT))
		return json_object_del(config, "currentContext") ? 1 : 0;
	jset(config, "currentContext", json_string(name));
	return 0;
}

static int run_use(struct cli *c, struct mesh_err *err)
{
	const char *name = c->args[0], *by = context_overridden();
	CLEAN_CONTEXT x = { 0 };
	int rc = context_read(name, &x, err);

	if (!rc)
		rc = context_note_choice(name, err);
	if (!rc)
		rc = docker_config_change(set_current, name, err);
	if (rc < 0)
		return rc;
	printf("%s\n", name);
	fflush(stdout);
	fprintf(stderr, "Current context is now \"%s\"\n", name);
	CLEAN_FREE char *now = context_current(c);
	if (by && !streq(now, name))
		fprintf(stderr, "WARNING: $%s is set, and counts instead. To use the context: unset %s\n", by, by);
	return 0;
}

static int rm_one(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN config = docker_config_read();
	bool force = flag_bool(c, "force"), current = streq(js(config, "currentContext"), name);
	int rc = check_name(name, err);

	if (!rc && current && !force)
		rc = mesh_fail(err, MESH_E_IN_USE, "context \"%s\" is in use: use another one first, or --force", name);
	if (!rc && current)
		rc = docker_config_change(set_current, CONTEXT_DEFAULT, err);
	if (!rc)
		rc = context_remove(name, err);
	if (rc < 0 && !(force && rc == MESH_E_NOT_FOUND))
		return rc;
	printf("%s\n", name);
	return 0;
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, rm_one, err);
}

/* ---- ls, show and inspect ---- */

static const struct column columns[] = {
	{ "Current", "CURRENT" },
	{ "Description", "DESCRIPTION" },
	{ "DockerEndpoint", "DOCKER ENDPOINT" },
	{ "Error", "ERROR" },
	{ "Name", "NAME" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Name}}{{if eq .Current true}} *{{end}}\t{{.Description}}\t{{.DockerEndpoint}}\t{{.Error}}", "Name"
};

static json_t *row_of(const char *name, const json_t *meta, bool current)
{
	const char *text = streq(name, CONTEXT_DEFAULT) ? "Current DOCKER_HOST based configuration"
	                                                : js(meta, "Metadata.Description");

	return json_pack("{s:s,s:b,s:s,s:s,s:s}", "Name", name, "Current", current, "Description", text,
	                 "DockerEndpoint", js(meta, CONTEXT_HOST), "Error", meta ? "" : "there is no such context");
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *current = context_current(c);
	JSON_CLEAN all = context_list();
	JSON_CLEAN rows = json_array();
	bool found = false;

	EACH(meta, all) {
		json_array_append_new(rows, row_of(js(meta, "Name"), meta, streq(js(meta, "Name"), current)));
		found = found || streq(js(meta, "Name"), current);
	}
	if (!found)
		json_array_append_new(rows, row_of(current, NULL, true));
	sort_rows(rows, "Name");
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static int run_show(struct cli *c, struct mesh_err *)
{
	CLEAN_FREE char *current = context_current(c);

	printf("%s\n", current);
	return 0;
}

static int inspect_one(const char *name, json_t *found, struct mesh_err *err)
{
	CLEAN_FREE char *meta = context_dir(name, "meta"), *tls = context_dir(name, "tls");
	bool stored = !streq(name, CONTEXT_DEFAULT);
	CLEAN_CONTEXT x = { 0 };
	JSON_CLEAN files = json_array();
	int rc = context_read(name, &x, err);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < CONTEXT_FILES; i++)
		if (x.files[i].len)
			json_array_append_new(files, json_string(context_files[i]));
	jset(x.meta, "TLSMaterial", json_array_size(files) ? json_pack("{s:O}", "docker", files) : json_object());
	jset(x.meta, "Storage.MetadataPath", json_string(stored ? meta : "<IN MEMORY>"));
	jset(x.meta, "Storage.TLSPath", json_string(stored ? tls : "<IN MEMORY>"));
	json_array_append(found, x.meta);
	return 0;
}

static int run_inspect(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *current = context_current(c);
	JSON_CLEAN found = json_array();
	int rc = c->nargs ? 0 : inspect_one(current, found, err);

	for (int i = 0; i < c->nargs && !rc; i++)
		rc = inspect_one(c->args[i], found, err);
	return rc ? rc : inspect_print(found, flag_str(c, "format"), err);
}

#define ENDPOINT_FLAGS                                                                                                 \
	{ "description", 0, F_STR, NULL, NULL, "Description of the context" },                                         \
		{ "docker", 0, F_LIST, "fields", NULL, "The daemon: host=ADDRESS[,ca=FILE,cert=FILE,key=FILE]" }
static const struct flag create_flags[] = {
	ENDPOINT_FLAGS,
	{ "from", 0, F_STR, NULL, NULL, "Copy this context", "context" },
};
static const struct flag update_flags[] = { ENDPOINT_FLAGS };
static const struct flag ls_flags[] = { FORMAT_LIST_FLAG, { "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" } };
static const struct flag inspect_flags[] = { FORMAT_ITEM_FLAG };
static const struct flag rm_flags[] = { { "force", 'f', F_BOOL, NULL, NULL,
	                                  "Also remove the context that is in use" } };

static const struct command sub_create = {
	.name = "create",
	.usage = "CONTEXT",
	.summary = "Give a daemon a name",
	.more = "Without --docker it copies the current context. The default one is what $MESH_HOST,\n"
		"$DOCKER_HOST and $DOCKER_CERT_PATH say.",
	FLAGS(create_flags),
	.run = run_create,
	.min = 1,
	.max = 1,
	.local = true,
	.example = "  meshctl context create prod --docker host=ssh://root@10.0.0.1",
};
static const struct command sub_export = {
	.name = "export",
	.usage = "CONTEXT [FILE|-]",
	.summary = "Write a context, with its key, to an archive",
	.run = run_export,
	.min = 1,
	.max = 2,
	.local = true,
	.comp = "context",
	.example = "  meshctl context export prod prod.dockercontext",
};
static const struct command sub_import = {
	.name = "import",
	.usage = "CONTEXT FILE|-",
	.summary = "Create a context from an archive",
	.run = run_import,
	.min = 2,
	.max = 2,
	.local = true,
	.example = "  meshctl context import prod prod.dockercontext",
};
static const struct command sub_inspect = {
	.name = "inspect",
	.usage = "[CONTEXT...]",
	.summary = "Display detailed information on one or more contexts",
	FLAGS(inspect_flags),
	.run = run_inspect,
	.max = -1,
	.local = true,
	.comp = "context",
	.example = "  meshctl context inspect --format '{{.Endpoints.docker.Host}}' prod",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List contexts",
	FLAGS(ls_flags),
	.run = run_ls,
	.local = true,
	.example = "  meshctl context ls",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "CONTEXT [CONTEXT...]",
	.summary = "Remove one or more contexts",
	FLAGS(rm_flags),
	.run = run_rm,
	.min = 1,
	.max = -1,
	.local = true,
	.comp = "context",
	.example = "  meshctl context rm prod",
};
static const struct command sub_show = {
	.name = "show",
	.summary = "Print the name of the current context",
	.run = run_show,
	.local = true,
	.example = "  meshctl context show",
};
static const struct command sub_update = {
	.name = "update",
	.usage = "CONTEXT",
	.summary = "Change a context",
	FLAGS(update_flags),
	.run = run_update,
	.min = 1,
	.max = 1,
	.local = true,
	.comp = "context",
	.example = "  meshctl context update prod --docker host=ssh://root@10.0.0.2",
};
static const struct command sub_use = {
	.name = "use",
	.usage = "CONTEXT",
	.summary = "Choose the context of later commands, also for docker's client",
	.run = run_use,
	.min = 1,
	.max = 1,
	.local = true,
	.comp = "context",
	.example = "  meshctl context use prod",
};

static const struct command *const subs[] = { &sub_create, &sub_export, &sub_import, &sub_inspect, &sub_ls,
	                                      &sub_rm,     &sub_show,   &sub_update, &sub_use,     NULL };
const struct command cmd_context = {
	.name = "context",
	.summary = "Manage names for daemons",
	.more = "Contexts are shared with docker's client. A command asks the first daemon that is named:\n"
		"by -H or --context, $MESH_HOST, $DOCKER_HOST, $DOCKER_CONTEXT, or 'context use'. If there\n"
		"is none, it asks that of this machine.",
	.subs = subs,
};
