/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What users ask of any manager about the drawn services, through the functions that the API's handlers call. */
#pragma once

#include "control/features/reboots/steps.h"
#include "control/features/releases/rollout.h"
#include "control/manager/admission/admission.h"
#include "control/features/volumes/moves/requests.h"
#include "control/features/volumes/copies/copies.h"
#include "tests/sim/stops.h"

/* Puts a change into a->tx. After an error the transaction is dropped. */
typedef int (*request_fn)(const struct admission *a, struct file *f, struct mesh_err *err);
struct request {
	struct daemon *d;
	request_fn write;
	struct file *file;
};

static int only_utc(const char *, struct zone **out, struct mesh_err *)
{
	*out = zone_of_rule("UTC0");
	return 0;
}

static void on_request_done(void *, int code, const char *, const struct mesh_err *err)
{
	if (code)
		tell("a request fails: %s", mesh_err_text(err, code));
}

static void on_request(void *arg, int code, const char *, const struct mesh_err *)
{
	struct request *r = arg;
	struct manager *mgr = r->d->m.manager;
	struct str_list warnings = { 0 };
	struct mesh_err err = { 0 };
	if (code || r->d->p.dead || !mgr || over)
		return;
	struct store_tx *tx = store_tx_new(manager_store(mgr), clock_wall_ns());
	int rc = r->write(&(struct admission){ manager_store(mgr), tx, &warnings, only_utc }, r->file, &err);
	strs_clear(&warnings);
	if (rc)
		tell("a request is refused: %s", err.msg);
	if (rc || !store_tx_changes(tx))
		store_tx_free(tx);
	else
		manager_commit(mgr, tx, on_request_done, NULL);
}

/* It is lost if the manager that the user has chosen is not there. */
static void request(request_fn write, struct file *f)
{
	size_t at = below((uint64_t)n_machines);
	for (int i = 0; i < n_machines && !machines[at].st.manager; i++)
		at = (at + 1) % (size_t)n_machines;
	struct daemon *d = machines[at].d;
	if (!d || !d->m.manager || d->p.stopped_until > sim.now)
		return;
	struct request *r = keep(XNEW(struct request));
	*r = (struct request){ d, write, f };
	sim.running = &d->p;
	if (!manager_sync(d->m.manager, on_request, r))
		on_request(r, 0, NULL, NULL);
	sim.running = NULL;
}

/* ---- services ---- */

/* Is the stored spec from the file as it is now? A deploy takes back scaling by hand, but for the autoscaler's tasks. */
static bool is_deployed(const struct md_service *v, const struct file *f)
{
	return v && strtoul(smap_get(&v->spec.labels, LABEL_EDITION), NULL, 10) == f->edition &&
	       (f->kind != REPLICATED || sleeps(f) || md_service_replicas(&v->spec) == f->replicas);
}

static int deploy(const struct admission *a, struct file *f, struct mesh_err *err)
{
	const struct md_service *old = service_of(a->store, f);
	struct md_service_spec spec;
	char id[MESH_ID_LEN + 1];
	bool same = is_deployed(old, f);
	tell("%s is deployed%s, release %u", f->name, same ? " again" : "", f->release);
	file_spec(f, &spec);
	if (old && old->job_status) /* both clients keep it */
		spec.task.force_update = old->spec.task.force_update;
	int rc = old ? admission_update_service(a, old, &spec, false, err)
	             : admission_create_service(a, &spec, &sim.rng, id, err);
	sch_clear(&md_service_spec_schema, &spec);
	CHECK(!rc, "the file is refused: %s", err->msg);
	if (same && !job_has_failed(a->store, old)) /* that runs again */
		check_unchanged(f, old, store_tx_get(a->tx, STORE_SERVICE, old->meta.id));
	return 0;
}

static void new_release(struct file *f, enum quality image)
{
	f->edition++;
	f->release++;
	f->image = image;
}

/* As "service scale", which sends the stored spec back with another number. */
static int scale(const struct admission *a, struct file *f, struct mesh_err *err)
{
	const struct md_service *old = service_of(a->store, f);
	if (f->kind != REPLICATED || f->pod)
		return 0;
	uint64_t n = runs_alone(f) ? below(2) : chance(25) ? 0 : 2 + below(3);
	if (f->in_group)
		n = MIN(n, 1);
	if (needs_own_machine(f))
		n = MIN(n, OWN_MACHINES_MAX);
	struct md_service_spec *spec = sch_dup(&md_service_spec_schema, &old->spec);
	spec->mode.replicated->replicas.v = n;
	tell("%s is scaled to %llu", f->name, (unsigned long long)n);
	if (!n)
		f->zeroed = f->release;
	int rc = admission_update_service(a, old, spec, false, err);
	sch_free(&md_service_spec_schema, spec);
	return rc;
}

static int roll_back(const struct admission *a, struct file *f, struct mesh_err *err)
{
	if (is_job(f))
		return 0;
	tell("%s is rolled back", f->name);
	int rc = admission_rollback_service(a, service_of(a->store, f), err);
	reached.rollbacks_by_hand += !rc;
	return rc;
}

/* ---- nodes and volumes ---- */

static void set_availability(const struct admission *a, const struct md_node *n, int availability)
{
	if (n->spec.availability == availability)
		return;
	struct md_node *e = store_tx_edit(a->tx, STORE_NODE, n->meta.id);
	e->spec.availability = availability;
	store_tx_touch_version(a->tx, e);
	tell("%s is to be %s", n->description.hostname, md_availability_names.names[availability]);
}

static int drain_none(const struct admission *a, struct file *, struct mesh_err *)
{
	STORE_EACH(a->store, STORE_NODE, struct md_node, n)
		set_availability(a, n, MD_AVAIL_ACTIVE);
	return 0;
}

/* One node at a time. */
static int drain(const struct admission *a, struct file *f, struct mesh_err *err)
{
	STORE_EACH(a->store, STORE_NODE, struct md_node, n)
		if (n->spec.availability == MD_AVAIL_DRAIN)
			return drain_none(a, f, err);
	set_availability(a, any(a->store, STORE_NODE), MD_AVAIL_DRAIN);
	return 0;
}

static const char *any_volume(const struct file *f)
{
	return f->kept ? f->kept->name : volume_of(f, 1 + below(f->replicas))->name;
}

static int move(const struct admission *a, struct file *f, struct mesh_err *err)
{
	const struct md_node *to = any(a->store, STORE_NODE);
	char id[MESH_ID_LEN + 1];
	if (!binds(f))
		return 0;
	const char *volume = any_volume(f);
	mesh_id_make(&sim.rng, id);
	if (chance(15))
		return move_request_cancel(a->tx, volume, id, err);
	tell("%s is to move to %s", volume, to->description.hostname);
	return move_request(a->tx, volume, NULL, to, id, err);
}

/* A user gives up only data whose node is lost. */
static int forget(const struct admission *a, struct file *, struct mesh_err *err)
{
	STORE_EACH(a->store, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_current(v);
		const struct md_node *n = c ? store_get(a->store, STORE_NODE, c->node.s) : NULL;
		if (n && n->status.state == MD_NODE_DOWN)
			return volume_forget(a->tx, v->name, NULL, err);
	}
	return 0;
}

/* As the manual says, the user goes on with a standby only while the lost machine is off. */
static int use_standby(const struct admission *a, struct file *, struct mesh_err *err)
{
	STORE_EACH(a->store, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_current(v), *standby = md_volume_standby(v);
		if (c && standby && !links.on[host_of(c->node.s)])
			return volume_use(a->tx, v->name, store_get(a->store, STORE_NODE, standby->node.s), NULL, err);
	}
	return 0;
}

/* As "node reboot" with two names, which may be the same. The first is that of a needed member, if there is one. */
static int reboot_nodes(const struct admission *a, struct file *, struct mesh_err *err)
{
	const struct machine *first = machine_of_needed_member();
	reboots_clear_failed(a->tx);
	for (int i = 0; i < 2; i++) {
		const struct md_node *n = any(a->store, STORE_NODE);
		if (first && i == 0)
			n = store_get(a->store, STORE_NODE, first->id.peer.node.s);
		tell("%s is to reboot", n->description.hostname);
		int rc = reboot_request(a->tx, n, false, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* One deploy changes all services of a group. */
static void deploy_release(struct file *f, enum quality image)
{
	for (struct file *o = files; o < files + n_files; o++) {
		if (!are_peers(o, f))
			continue;
		new_release(o, image);
		request(deploy, o);
	}
}

static enum quality draw_quality(const struct file *f)
{
	if (is_job(f) || chance(65))
		return GOOD;
	return chance(65) ? CRASHES : MISSING;
}

static void on_user(void *, uint64_t)
{
	struct file *f = &files[below(n_files)];
	uint64_t what = below(mixed ? 30 : 26);
	if (calm)
		return;
	later(NULL, (int64_t)below(3 * SEC), on_user, NULL, 0);
	if (what < 6) {
		deploy_release(f, draw_quality(f));
	} else if (what < 12) {
		request(deploy, f);
	} else if (what < 14) {
		request(scale, f);
	} else if (what < 16) {
		request(drain, f);
	} else if (what < 21) {
		request(move, f);
	} else if (what < 22) {
		request(roll_back, f);
	} else if (what < 26) {
		request(forget, f);
	} else {
		request(use_standby, f);
	}
}
