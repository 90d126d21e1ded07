/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/driver/enroll.h"

#include <errno.h>
#include <string.h>

#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/machine/join.h"

#define LOGIN_INTERVAL_MAX_NS (6 * NS_PER_SEC)
#define BOOT_MINUTES 10

/* cloud-init also reports harmless errors, so the checks decide whether the machine is usable. */
static const char await_cloud_init[] =
	"! command -v cloud-init || timeout 600 cloud-init status --wait </dev/null || :";

static void add_file_option(struct str_list *options, const char *name, const char *path)
{
	struct buf b = { 0 };

	for (; *path; path++)
		buf_printf(&b, "%s%c", *path == '%' ? "%" : strchr("\"\\", *path) ? "\\" : "", *path);
	strs_addf(options, "%s=\"%s\"", name, buf_str(&b));
	buf_fini(&b);
}

int enroll_remote(const struct enrollment *e, struct remote *out, struct mesh_err *err)
{
	/* With the alias, the host key stays valid when the machine gets another address. */
	static const char *const fixed[] = { "IdentitiesOnly=yes", "HostKeyAlias=mesh-machine", "CheckHostIP=no",
		                             "StrictHostKeyChecking=accept-new", "LogLevel=ERROR" };
	const json_t *m = e->machine;
	bool inside = *js(m, "PrivateAddress") && (e->private_address || !*js(m, "Address"));
	const char *address = js(m, inside ? "PrivateAddress" : "Address");

	if (*js(m, "Socket")) {
		*out = (struct remote){ .target = xasprintf("unix://%s", js(m, "Socket")) };
		return 0;
	}
	if (!*address)
		return mesh_fail(err, MESH_E_INVALID, "machine %s is %s, and has no address", js(m, "ID"),
		                 js(m, "State"));
	*out = (struct remote){ .target = xasprintf("%s@%s", *js(m, "User") ? js(m, "User") : "root", address) };
	add_file_option(&out->options, "IdentityFile", e->identity);
	add_file_option(&out->options, "UserKnownHostsFile", e->known_hosts);
	for (size_t i = 0; i < ARRAY_SIZE(fixed); i++)
		strs_add(&out->options, fixed[i]);
	return 0;
}

/* A host key is kept only after a login: until then the address may lead elsewhere, and cloud-init may replace the key. */
static int log_in(struct machine *m, const char *known_hosts, struct mesh_err *err)
{
	CLEAN_FREE char *unproven = access(known_hosts, F_OK) ? xasprintf("%s.new", known_hosts) : NULL;
	struct remote r = { .target = xstrdup(m->at.target), .created = true };
	struct remote_run greet = { .settings = "", .script = ":" },
			  wait = { .settings = "", .script = await_cloud_init };

	if (unproven) {
		(void)unlink(unproven); /* the first attempt finds none */
		add_file_option(&r.options, "UserKnownHostsFile", unproven);
	}
	strs_add(&r.options, "ControlPath=none");
	strs_add_all(&r.options, &m->at.options);
	int rc = remote_run(&r, &greet, err);
	if (!rc) {
		machine_say(m, "waiting for the end of its boot");
		rc = remote_run(&r, &wait, err);
	}
	if (!rc && unproven && rename(unproven, known_hosts))
		rc = mesh_fail(err, -errno, "cannot keep its host key in %s", known_hosts);
	if (rc && !unproven && err->cause == CAUSE_HOST_KEY)
		rc = mesh_fail(err, MESH_E_CONFLICT, "%s has another host key than at the first login (%s)", r.target,
		               known_hosts);
	buf_fini(&greet.out);
	buf_fini(&wait.out);
	remote_fini(&r);
	return rc;
}

int enroll_await_boot(struct machine *m, const char *known_hosts, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = NS_PER_SEC,
		                 .deadline_ns = poller_deadline(BOOT_MINUTES * 60 * NS_PER_SEC) };

	if (remote_is_local(&m->at))
		return 0;
	machine_say(m, "waiting for ssh at %s", m->at.target);
	for (;;) {
		int rc = log_in(m, known_hosts, err);
		if (rc != MESH_E_CLOSED && rc != MESH_E_FORBIDDEN && rc != MESH_E_RUNTIME)
			return rc;
		if (poller_expired(&poller))
			return mesh_wrap(err, rc, "no login by ssh within %d minutes", BOOT_MINUTES);
		machine_say(m, "waiting for ssh (%s)", err->msg);
		poller_sleep(&poller);

		/* sshd and ufw block a source that tries too often. */
		if (poller.interval_ns < LOGIN_INTERVAL_MAX_NS)
			poller.interval_ns += NS_PER_SEC;
	}
}

void enroll_check(struct fleet *f, struct cluster *cl)
{
	const json_t *o;
	size_t k;

	join_check(f, cl, false);
	for (size_t i = 0; i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		json_array_foreach(m->findings, k, o)
			if (m->facts && streq(js(o, "Severity"), "error")) {
				m->rc = mesh_fail(&m->why, MESH_E_INVALID, "%s: %s%s%s", js(o, "Check"), js(o, "Text"),
				                  *js(o, "Mend") ? "; " : "", js(o, "Mend"));
				machine_say(m, "failed: %s", m->why.msg);
				break;
			}
	}
}

int enroll_possible(const json_t *description, struct packages *p, struct mesh_err *err)
{
	const char *arch = js(description, "Size.Architecture"), *system = js(description, "Distribution"), *package;
	struct buf none = { 0 }, said = { 0 };

	if (jb(description, "Installed"))
		return 0;
	int rc = program_run((const char *[]){ "ssh", "-V", NULL }, &none, true, &said, err);
	buf_fini(&said);
	if (rc < 0)
		return mesh_wrap(err, rc, "OpenSSH's client is needed");
	JSON_CLEAN facts = package_image_facts(system, arch);
	return package_find(p, facts, &package, err);
}

static int enroll_one(struct machine *m, struct cluster *cl, const struct enrollment *e, struct mesh_err *err)
{
	struct fleet *f = m->fleet;
	int rc = packages_check(&f->packages, &f->release, err);

	if (!rc)
		rc = enroll_remote(e, &m->at, err);
	if (!rc)
		rc = enroll_await_boot(m, e->known_hosts, err);
	if (!rc)
		rc = cluster_refresh(cl, err);
	if (rc)
		return rc;
	enroll_check(f, cl);
	rc = join_all(f, cl, err);
	if (m->rc < 0)
		*err = m->why;
	return m->rc < 0 ? m->rc : rc;
}

int enroll(struct cli *c, const struct enrollment *e, char **node, struct mesh_err *err)
{
	const struct str_list none = { 0 };
	struct cluster cl = { .c = c };
	struct fleet f;

	fleet_init(&f, e->packages ?: &none, true);
	f.availability = e->availability;
	f.progress = e->progress;
	f.arg = e->arg;
	struct machine *m = fleet_add(&f, &(struct remote){ 0 });
	m->address = js(e->machine, "PrivateAddress");
	strs_add_all(&m->labels, e->labels ?: &none);
	int rc = enroll_one(m, &cl, e, err);
	if (!rc)
		*node = TAKE(m->node);
	cluster_close(&cl);
	fleet_fini(&f);
	return rc;
}
