/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine pool job: one effect of a pool, for the leader. Key and credentials reach no disk and no argument. */
#include <signal.h>
#include <sys/prctl.h>

#include "base/text/utf8.h"
#include "cli/compose/dotenv.h"
#include "cli/machine/driver/driver.h"
#include "cli/machine/driver/enroll.h"
#include "cli/machine/driver/key.h"
#include "cli/machine/pool/commands.h"

#define SECRET_MIN 12 /* bytes; a shorter value, such as a region, is not hidden */

struct job {
	struct cli *c;
	const json_t *in;
	json_t *out;
	struct driver driver;
	struct str_list secrets;
};

static const char *no_variable(void *arg, const char *name)
{
	(void)arg, (void)name;
	return NULL;
}

/* The parser's error may quote the text. */
static int set_credentials(struct job *j, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	struct arena arena = { 0 };
	struct cv *map = cv_new(&arena, CV_MAP, NULL);

	buf_puts(&text, js(j->in, "Credentials"));
	bool wrong = text.len &&
	             (dotenv_parse(&arena, &text, "secret", &(struct compose_env){ no_variable }, map, err) || !map->n);
	for (size_t i = 0; i < map->n && !wrong; i++) {
		const char *value = map->items[i].v->s;
		wrong = !value || setenv(map->items[i].key, value, 1);
		if (!wrong && strlen(value) >= SECRET_MIN)
			strs_add(&j->secrets, value);
	}
	arena_fini(&arena);
	return wrong ? mesh_fail(err, DRIVER_REFUSED, "secret %s must have lines NAME=VALUE",
	                         js(j->in, "CredentialsSecret"))
	             : 0;
}

/* ---- the verbs ---- */

static int describe(struct job *j, const json_t *answer, struct mesh_err *err)
{
	struct packages packages = { .named = &(struct str_list){ 0 } };
	const char *release;

	if (!jb(answer, "Installed") && !*js(j->in, "PublicKey"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the pool has no key for ssh: create it where ssh-keygen is installed");
	int rc = packages_check(&packages, &release, err) ?: enroll_possible(answer, &packages, err);
	packages_fini(&packages);
	jset(j->out, "Options", json_incref(jo(answer, "Options")));
	jset(j->out, "Template.Platform.Architecture", json_string(js(answer, "Size.Architecture")));
	jset(j->out, "Template.Resources.NanoCPUs", json_integer((json_int_t)(jf(answer, "Size.CPUs") * 1e9 + 0.5)));
	jset(j->out, "Template.Resources.MemoryBytes", json_integer(ji(answer, "Size.MemoryBytes")));
	return rc;
}

static int list(struct job *j, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = driver_list(&j->driver, jb(j->in, "Describe"), &answer, err);

	if (rc)
		return rc;
	EACH(m, jo(answer, "Machines"))
		if (streq(js(m, "Pool"), js(j->in, "Name"))) {
			if (!driver_name_valid(js(m, "Name")))
				jset(m, "Name", json_string(js(m, "ID")));
			json_array_append(jo(j->out, "Machines"), m);
		}
	return jb(j->in, "Describe") ? describe(j, answer, err) : 0;
}

static int create(struct job *j, struct mesh_err *err)
{
	const struct driver_request r = { js(j->in, "Machine.Name"), js(j->in, "Machine.Token"), js(j->in, "Name"),
		                          js(j->in, "PublicKey") };
	JSON_CLEAN m = NULL;
	int rc = driver_create(&j->driver, &r, &m, err);

	if (!rc && !streq(js(m, "Token"), r.token))
		return mesh_fail(err, MESH_E_CONFLICT, "the provider has another machine with the name %s", r.name);
	json_array_append(jo(j->out, "Machines"), m);
	return rc;
}

static int join(struct job *j, struct mesh_err *err)
{
	CLEAN_BUF struct buf key = { 0 };
	CLEAN_FREE char *node = NULL;
	CLEAN_FREE char *options = json_line(j->driver.options);
	CLEAN_STRS struct str_list labels = { 0 };
	char identity[64], known_hosts[64];

	strs_addf(&labels, LABEL_MACHINE_OPTIONS "=%s", options);
	buf_puts(&key, js(j->in, "PrivateKey"));
	CLEAN_CLOSE int key_fd = key_file_open(&key, identity, err);
	CLEAN_CLOSE int hosts_fd = key_fd < 0 ? key_fd : key_file_open(&(struct buf){ 0 }, known_hosts, err);
	const struct enrollment e = { jo(j->in, "Machine"),    identity,         known_hosts, .private_address = true,
		                      .availability = "pause", .labels = &labels };
	int rc = hosts_fd < 0 ? hosts_fd : enroll(j->c, &e, &node, err);
	if (!rc)
		jset(j->out, "NodeID", json_string(node));
	return rc;
}

static int carry_out(struct job *j, struct mesh_err *err)
{
	const char *verb = js(j->in, "Verb");

	if (streq(verb, "create"))
		return create(j, err);
	if (streq(verb, "join"))
		return join(j, err);
	if (streq(verb, "remove"))
		return driver_remove(&j->driver, js(j->in, "Machine.ID"), err);
	int rc = list(j, err);
	return rc || !streq(verb, "clean") ? rc : driver_remove(&j->driver, NULL, err);
}

/* ---- the command ---- */

/* All users see a pool's errors, and a provider's command may quote its credentials. */
static json_t *error_text(const struct job *j, const char *error)
{
	JSON_CLEAN info = NULL;
	CLEAN_FREE char *text = xstrdup(error);

	for (size_t i = 0; i < j->secrets.n; i++)
		for (char *at = text; (at = strstr(at, j->secrets.v[i])); at++)
			memset(at, '*', strlen(j->secrets.v[i]));
	text[utf8_span(text, strlen(text))] = 0;
	const char *manager = api_get(j->c, &info, NULL, "/info") ? "the leader" : js(info, "Name");
	return json_sprintf("on %s: %s", manager, text);
}

static int run_job(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN in = json_loadf(stdin, 0, NULL);
	JSON_CLEAN out = json_pack("{s:[]}", "Machines");
	struct job j = { c, in, out, { js(in, "Driver"), js(in, "Tag"), jo(in, "Options") } };

	if (!*js(in, "Verb") || prctl(PR_SET_PDEATHSIG, SIGKILL))
		return mesh_fail(err, MESH_E_USAGE, "this command is started by meshd");
	int rc = set_credentials(&j, err) ?: carry_out(&j, err);
	if (rc) {
		jset(out, "Error", error_text(&j, mesh_err_text(err, rc)) ?: json_string(mesh_code_text(rc)));
		jset(out, "Refused", json_boolean(rc == DRIVER_REFUSED));
	}
	strs_clear(&j.secrets);
	return json_dumpf(out, stdout, JSON_COMPACT) ? 1 : 0;
}

const struct command cmd_pool_job = {
	.name = "job",
	.summary = "Call a driver or join a machine for the leader",
	.run = run_job,
	.hidden = true,
};
