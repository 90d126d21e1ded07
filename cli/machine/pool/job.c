/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine pool job: one effect of a pool, for the leader. Key and credentials reach no disk and no argument. */
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>

#include "base/text/credentials.h"
#include "base/text/utf8.h"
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
	struct credentials credentials;
};

static int set_credentials(struct job *j, struct mesh_err *err)
{
	const char *text = js(j->in, "Credentials"), *secret = js(j->in, "CredentialsSecret");
	struct mesh_err why = { 0 };

	if (credentials_parse(text, strlen(text), CREDENTIALS_ENV, &j->credentials, &why))
		return mesh_fail(err, DRIVER_REFUSED, "secret %s must have lines NAME=VALUE: %s", secret, why.msg);
	if (*text && !j->credentials.variables.n)
		return mesh_fail(err, DRIVER_REFUSED, "secret %s must have lines NAME=VALUE", secret);

	LIST_EACH(&j->credentials.variables, const struct str_pair, v)
		if (setenv(v->key, v->value, 1))
			return mesh_fail(err, -errno, "cannot set the variables of secret %s", secret);
	return 0;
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

	LIST_EACH(&j->credentials.variables, const struct str_pair, v) {
		size_t n = strlen(v->value);
		for (char *at = text; n >= SECRET_MIN && (at = strstr(at, v->value)); at++)
			memset(at, '*', n);
	}
	text[utf8_span(text, strlen(text))] = 0;
	const char *manager = api_get(j->c, &info, NULL, "/info") ? "the leader" : js(info, "Name");
	if (!j->credentials.warnings.n)
		return json_sprintf("on %s: %s", manager, text);

	CLEAN_BUF struct buf warnings = { 0 };
	strs_put(&warnings, &j->credentials.warnings, ". ");
	return json_sprintf("on %s: %s (secret %s: %.400s)", manager, text, js(j->in, "CredentialsSecret"),
	                    buf_str(&warnings));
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
	credentials_fini(&j.credentials);
	return json_dumpf(out, stdout, JSON_COMPACT) ? 1 : 0;
}

const struct command cmd_pool_job = {
	.name = "job",
	.summary = "Call a driver or join a machine for the leader",
	.run = run_job,
	.hidden = true,
};
