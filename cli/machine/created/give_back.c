/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/created/give_back.h"

#include "cli/core/api.h"
#include "cli/machine/created/record.h"
#include "cli/machine/data.h"

static bool is_gone(const struct machine *m)
{
	return streq(js(m->record, "Seen.State"), "gone");
}

static bool is_ready(const struct removal *r)
{
	return streq(js(cluster_node(r->cl, r->m->node), "Status.State"), "ready");
}

/* Without a known host key, another machine may answer at its address or socket. */
static int look(struct machine *m, struct mesh_err *)
{
	CLEAN_FREE char *known_hosts = record_file(m->record, "known_hosts");

	if (!m->record || (remote_is_local(&m->at) ? !is_gone(m) : !access(known_hosts, F_OK)))
		data_look(m);
	return 0;
}

void give_back_look(struct fleet *f)
{
	fleet_each(f, look);
}

static int guard_data(const struct removal *r, bool drains, struct mesh_err *err)
{
	return r->purge || is_gone(r->m) ? 0 : data_guard(r->m, drains, err);
}

/* With the credentials of another account, a machine that is paid for looks like one that is gone. */
static int check_unlisted(const struct removal *r, struct mesh_err *err)
{
	const json_t *record = r->m->record;
	const char *driver = js(record, "Driver");

	if (r->m->info || (is_ready(r) && !jb(record, "Removing")))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it is alive, but driver %s does not list it: it has lost its tag, or the credentials "
		                 "are of another account",
		                 driver);
	if (r->force || jb(record, "Removing"))
		return 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "driver %s does not list it: %s. --force forgets it", driver,
	                 record_is_recent(record) ? "it was never created, or appears within a few minutes"
	                                          : "it is gone, or the credentials are of another account");
}

int give_back_check(const struct removal *r, struct mesh_err *err)
{
	const struct machine *m = r->m;
	bool is_node = cluster_node(r->cl, m->node), created_here = jo(m->record, "RequestedAt");

	if (*js(m->record, "Pool") && r->cl->c && !r->force)
		return mesh_fail(
			err, MESH_E_IN_USE,
			"it belongs to pool %s: use `meshctl machine pool evict %s`, or --force if the pool is gone",
			js(m->record, "Pool"), m->name);
	if (is_gone(m))
		return check_unlisted(r, err);
	if (!jo(m->record, "Seen.ID"))
		return mesh_fail(err, MESH_E_RUNTIME, "%s",
		                 jo(m->record, "Seen") ? js(m->record, "Seen.Error")
		                                       : "say where it is with --driver and --driver-opt");
	if (jb(m->record, "Removing") && !is_ready(r) && !m->info)
		return 0;
	if (created_here && !jo(m->record, "NodeID") && !*m->node && !m->info)
		return 0; /* it has never come up */
	if (is_node && !is_ready(r) && !r->last && !r->force)
		return mesh_fail(err, MESH_E_CLOSED, "its node is down: --force gives it back without a drain");
	return guard_data(r, is_ready(r) && !r->last, err);
}

static int guard_again(struct removal *r, struct mesh_err *err)
{
	struct machine *m = r->m;

	json_decref(TAKE(m->data));
	if (m->info)
		data_look(m);
	data_ask_managers(r->cl, m, 1);
	int rc = guard_data(r, false, err);
	return rc ? mesh_wrap(err, rc, "it stays, drained until `meshctl node update --availability active %s`",
	                      m->name)
	          : 0;
}

/* A service whose volume has not moved is not stopped for a removal that is refused. */
static int move_data(struct removal *r, struct mesh_err *err)
{
	CLEAN_BUF struct buf unmoved = { 0 };
	if (r->purge || !is_ready(r))
		return 0;

	int rc = leave_move_data(r, err);
	if (rc)
		return rc;
	data_unmoved(r->cl, r->m, false, &unmoved);
	return unmoved.len ? guard_again(r, err) : 0;
}

static int take_out(struct removal *r, struct mesh_err *err)
{
	struct machine *m = r->m;
	struct mesh_err why;

	machine_say(m, "draining");
	m->rc = is_ready(r) ? 0 : MESH_E_CLOSED;
	int rc = move_data(r, err);
	if (!rc)
		rc = leave_drain(r, err);
	if (!rc)
		rc = guard_again(r, err);
	if (rc)
		return rc;
	data_unmoved(r->cl, m, true, &r->unmoved);
	rc = leave_demote(r, err);
	if (rc || !m->info || !leave_cluster(r, &why))
		return rc;
	if (!r->force)
		return mesh_fail(err, why.code, "its daemon does not leave, and --force goes on without that: %s",
		                 why.msg);
	machine_say(m, "its daemon does not leave: %s", why.msg);
	return 0;
}

int give_back_begin(struct removal *r, struct mesh_err *err)
{
	bool leaves = cluster_node(r->cl, r->m->node) && !r->last;
	int rc = leaves && !(jb(r->m->record, "Removing") && !is_ready(r)) ? take_out(r, err) : 0;

	jset(r->m->record, "Removing", json_true());
	if (!rc)
		rc = book_put(r->m->record, err);
	return rc || !leaves ? rc : api_delete(r->cl->c, NULL, err, "/nodes/%s?force=1", r->m->node);
}

static int remove_at_provider(struct machine *m, struct mesh_err *err)
{
	struct driver d = record_driver(m->record);

	if (!*js(m->record, "ID"))
		return 0;
	d.progress = machine_progress;
	d.arg = m;
	machine_say(m, "giving it back");
	return driver_remove(&d, js(m->record, "ID"), err);
}

void give_back_all(struct fleet *f)
{
	const json_t *tidied = NULL;

	fleet_each(f, remove_at_provider);
	for (size_t i = 0; i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		const struct driver d = record_driver(m->record);
		if (!m->record || m->rc < 0)
			continue;
		/* The record stays until what the machines shared is gone too, so that the command can be repeated. */
		if (!record_same_driver(tidied, m->record) && (m->rc = driver_remove(&d, NULL, &m->why)))
			m->rc = mesh_wrap(&m->why, m->rc, "it is given back, but its network or firewall is left");
		if (!m->rc) {
			tidied = m->record;
			m->rc = record_forget(m->record, &m->why);
		}
		if (m->rc)
			machine_say(m, "failed: %s", m->why.msg);
		else if (is_gone(m))
			machine_say(m, "forgotten; driver %s did not list it with the tag %s", d.name, d.tag);
		else
			machine_say(m, "given back");
	}
}
