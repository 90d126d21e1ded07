/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/fleet.h"

#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/machine/facts.h"
#include "cli/machine/scripts.h"
#include "cli/core/units.h"

#define DRIVER_NS (120 * NS_PER_SEC)

void fleet_init(struct fleet *f, const struct str_list *packages, bool quiet)
{
	*f = (struct fleet){ .packages.named = packages, .screen = { .tty = isatty(1), .quiet = quiet } };
	pthread_mutex_init(&f->lock, NULL);
	f->managers = json_array();
	signal(SIGPIPE, SIG_IGN); /* a machine that goes away, or a reader of this output, stops no other machine */
}

void fleet_remove(struct fleet *f, size_t index)
{
	struct machine *m = &f->all.data[index];

	remote_fini(&m->at);
	json_decref(m->facts);
	json_decref(m->findings);
	json_decref(m->record);
	json_decref(m->info);
	json_decref(m->data);
	strs_clear(&m->labels);
	free(m->name);
	free(m->node);
	vec_remove(&f->all, index);
}

void fleet_fini(struct fleet *f)
{
	while (f->all.len)
		fleet_remove(f, f->all.len - 1);
	vec_fini(&f->all);
	packages_fini(&f->packages);
	json_decref(f->managers);
	json_decref(f->swarm_labels);
	screen_free(&f->screen);
	pthread_mutex_destroy(&f->lock);
}

struct machine *fleet_add(struct fleet *f, struct remote *r)
{
	struct machine m = { .fleet = f, .at = *r, .address = "", .findings = json_array() };

	*r = (struct remote){ 0 };
	vec_push(&f->all, m);
	return &f->all.data[f->all.len - 1];
}

void fleet_ssh_flags(const struct cli *c, struct remote *r)
{
	char path[PATH_MAX];

	if (flag_given(c, "port")) {
		CLEAN_FREE char *o = xasprintf("Port=%lld", (long long)flag_int(c, "port"));
		strs_add(&r->options, o);
	}
	if (flag_given(c, "identity")) {
		const char *file = flag_str(c, "identity");
		CLEAN_FREE char *o = xasprintf("IdentityFile=\"%s\"", realpath(file, path) ? path : file);
		strs_add(&r->options, o);
	}
	for (size_t k = 0; k < flag_list(c, "option")->n; k++)
		strs_add(&r->options, flag_list(c, "option")->v[k]);
}

const char *machine_name(const struct machine *m)
{
	return m->name ? m->name : m->at.target;
}

void machine_say(struct machine *m, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	pthread_mutex_lock(&m->fleet->lock);
	screen_line(&m->fleet->screen, machine_name(m), text);
	if (m->fleet->progress)
		m->fleet->progress(m->fleet->arg, text);
	pthread_mutex_unlock(&m->fleet->lock);
}

void machine_progress(void *machine, const char *line)
{
	machine_say(machine, "%s", line);
}

void machine_print_findings(const struct machine *m)
{
	static const char *const marks[][2] = { { "ok", "ok     " }, { "warning", "WARNING" }, { "error", "ERROR  " } };
	const json_t *o;
	size_t i;

	printf("%s%s%s%s\n", m->at.target, m->facts ? " (" : "", js(m->facts, "host"), m->facts ? ")" : "");
	json_array_foreach(m->findings, i, o) {
		for (size_t k = 0; k < ARRAY_SIZE(marks); k++)
			if (!strcmp(marks[k][0], js(o, "Severity")))
				printf("  %s  %-8s  %s\n", marks[k][1], js(o, "Check"), js(o, "Text"));
		if (*js(o, "Mend"))
			printf("                     mend: %s\n", js(o, "Mend"));
	}
}

void fleet_print_json(const struct fleet *f, bool dry)
{
	for (size_t i = 0; i < f->all.len; i++) {
		const struct machine *m = &f->all.data[i];
		JSON_CLEAN o =
			json_pack("{s:s,s:s,s:s,s:s,s:s,s:O}", "Target", m->at.target, "Name",
		                  m->name ? m->name : js(m->facts, "host"), "NodeID", m->node ? m->node : "", "State",
		                  m->rc < 0 ? "failed"
		                  : dry     ? "checked"
		                            : "ready",
		                  "Error", m->rc < 0 ? mesh_err_text(&m->why, m->rc) : "", "Findings", m->findings);
		if (m->record)
			jset(o, "MachineID", json_string(js(m->record, "ID")));
		CLEAN_FREE char *text = json_line(o);
		puts(text);
	}
}

struct call {
	struct machine *m;
	int (*fn)(struct machine *m, struct mesh_err *err);
	pthread_t thread;
	bool started;
};

static void *run_call(void *arg)
{
	struct call *c = arg;

	c->m->rc = c->fn(c->m, &c->m->why);
	if (c->m->rc < 0 && !c->m->fleet->tells_later)
		machine_say(c->m, "failed: %s", mesh_err_text(&c->m->why, c->m->rc));
	return NULL;
}

void fleet_each(struct fleet *f, int (*fn)(struct machine *m, struct mesh_err *err))
{
	struct call *calls = xcalloc(f->all.len + 1, sizeof(*calls));

	for (size_t i = 0; i < f->all.len; i++) {
		calls[i] = (struct call){ .m = &f->all.data[i], .fn = fn };
		if (f->all.data[i].rc < 0)
			continue;
		calls[i].started = !pthread_create(&calls[i].thread, NULL, run_call, &calls[i]);
		if (!calls[i].started)
			run_call(&calls[i]);
	}
	for (size_t i = 0; i < f->all.len; i++)
		if (calls[i].started)
			pthread_join(calls[i].thread, NULL);
	free(calls);
}

size_t fleet_failed(const struct fleet *f)
{
	size_t n = 0;

	for (size_t i = 0; i < f->all.len; i++)
		n += f->all.data[i].rc < 0;
	return n;
}

/* ---- steps --------------------------------------------------------------------------------------- */

int machine_greet(struct machine *m, struct mesh_err *err)
{
	return remote_greet(&m->at, err);
}

static int check_by_api(struct machine *m, struct mesh_err *err)
{
	struct cli there = { 0 };
	JSON_CLEAN info = NULL;
	int rc = remote_api(&m->at, &there, err);

	if (!rc)
		rc = api_get(&there, &info, err, "/info");
	remote_api_fini(&there);
	if (!rc)
		m->facts = json_pack("{s:s,s:s,s:s++}", "host", js(info, "Name"), "release", js(info, "ServerVersion"),
		                     "node", js(info, "Swarm.LocalNodeState"), " ", js(info, "Swarm.NodeID"));
	return rc;
}

static int check_by_ssh(struct machine *m, struct mesh_err *err)
{
	struct buf settings = { 0 }, list = { 0 };

	EACH(addr, m->fleet->managers)
		buf_printf(&list, "%s ", json_string_value(addr));
	shell_set(&settings, "managers", buf_str(&list));
	struct remote_run run = { .settings = buf_str(&settings), .script = script_check };
	machine_say(m, "checking");
	int64_t t0 = clock_wall_ns();
	int rc = remote_run(&m->at, &run, err);
	int64_t t1 = clock_wall_ns();
	if (!rc)
		rc = facts_parse(buf_str(&run.out), run.out.len, &m->facts, err);
	if (!rc)
		clock_between(t0, t1, facts_time(m->facts, "begin"), facts_time(m->facts, "end"), &m->ahead, &m->error);
	if (!rc && m->fleet->screen.tty)
		machine_say(m, "checked");
	buf_fini(&run.out);
	buf_fini(&settings);
	buf_fini(&list);
	return rc;
}

int machine_check(struct machine *m, struct mesh_err *err)
{
	return remote_is_local(&m->at) ? check_by_api(m, err) : check_by_ssh(m, err);
}

/* package NULL: only starts what is installed. */
static int install(struct machine *m, const char *package, struct mesh_err *err)
{
	char firewall[FACT_WORD];
	struct buf settings = { 0 };
	struct stat st;

	if (package) {
		if (stat(package, &st) || !st.st_size)
			return mesh_fail(err, MESH_E_NOT_FOUND, "cannot read %s", package);
		CLEAN_FREE char *size = xasprintf("%lld", (long long)st.st_size);
		shell_set(&settings, "size", size);
		shell_set(&settings, "kind", package_is_deb(package) ? "deb" : "tar");
	}
	if (m->work & WORK_FIREWALL) {
		CLEAN_FREE char *tunnels = facts_extra_ports(m->fleet->data_path_port);
		shell_set(&settings, "firewall", facts_word(js(m->facts, "firewall"), 0, firewall));
		shell_set(&settings, "tunnels", tunnels);
	}
	if (!m->node)
		shell_set(&settings, "new", "yes");

	struct remote_run run = { .settings = buf_str(&settings), .script = script_install, .file = package };
	int rc = remote_run(&m->at, &run, err);
	const char *warning = strstr(buf_str(&run.out), "warning: ");
	if (!rc && warning)
		machine_say(m, "%.*s", (int)strcspn(warning, "\n"), warning);
	buf_fini(&run.out);
	buf_fini(&settings);
	return rc;
}

int machine_install(struct machine *m, struct mesh_err *err)
{
	const char *package = m->work & WORK_INSTALL ? m->package : NULL,
		   *archive = package_archive(&m->fleet->packages, m->facts);

	machine_say(m, package ? "installing meshd %s" : "starting meshd %s", m->fleet->release);
	int rc = install(m, package, err);
	if (!rc || !package || !package_is_deb(package) || !strstr(err->msg, "Depends:"))
		return rc;
	/* A release of Debian or Ubuntu with other libraries. */
	if (!archive) {
		size_t n = strlen(err->msg);
		snprintf(err->msg + n, sizeof(err->msg) - n,
		         ". The archive (`make tarball`) brings its libraries: name it with --package");
		return rc;
	}
	machine_say(m, "installing meshd %s from the archive, because the package needs other libraries",
	            m->fleet->release);
	return install(m, archive, err);
}

static int await_data_plane(struct cli *there, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 200 * NS_PER_MS, .deadline_ns = poller_deadline(DRIVER_NS) };

	for (;; poller_sleep(&poller)) {
		JSON_CLEAN node = NULL;
		int rc = api_get(there, &node, err, "/_mesh/node");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;

		if (*js(node, "DataPlane"))
			return facts_assess_driver(node, err);
		if (poller_expired(&poller))
			return mesh_fail(err, MESH_E_TIMEOUT,
			                 "its data plane does not start: see `journalctl -u meshd` there");
	}
}

int machine_await_driver(struct machine *m, struct mesh_err *err)
{
	struct cli there = { 0 };
	int rc = remote_api(&m->at, &there, err);

	if (!rc)
		rc = await_data_plane(&there, err);
	remote_api_fini(&there);
	return rc;
}
