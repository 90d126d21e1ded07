/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/created/prepare.h"

#include "base/core/id.h"
#include "cli/core/api.h"
#include "cli/machine/created/inventory.h"
#include "cli/machine/driver/enroll.h"
#include "cli/machine/driver/reach.h"

int creation_check_arguments(struct cli *c, struct creation *cr, struct mesh_err *err)
{
	const struct str_list *labels = flag_list(c, "label");
	const char *format = flag_str(c, "format");

	if (*format && !streq(format, "json"))
		return mesh_fail(err, MESH_E_USAGE, "--format '%s': must be json", format);
	if (!*flag_str(c, "driver"))
		return mesh_fail(err, MESH_E_USAGE,
		                 "--driver is missing: aws, hetzner, or lab to try it on this computer");
	if (flag_int(c, "managers") > c->nargs)
		return mesh_fail(err, MESH_E_USAGE, "--managers must be at most the number of names, %d", c->nargs);
	for (int i = 0; i < c->nargs; i++) {
		if (!driver_name_valid(c->args[i]))
			return mesh_fail(err, MESH_E_USAGE,
			                 "'%s' cannot name a machine: use a-z, 0-9 and inner dashes, at most %d",
			                 c->args[i], DRIVER_NAME_MAX);
		if (strs_has(&(struct str_list){ c->args, (size_t)i }, c->args[i]))
			return mesh_fail(err, MESH_E_USAGE, "'%s' is there twice", c->args[i]);
	}
	for (size_t i = 0; i < labels->n; i++)
		if (strchr("=", *labels->v[i]) || !json_text_ok(labels->v[i]) ||
		    starts_with(labels->v[i], "mesh.machine."))
			return mesh_fail(err, MESH_E_USAGE, "--label '%s': must be KEY=VALUE, and not mesh.machine.*",
			                 labels->v[i]);
	return driver_options_parse(flag_list(c, "driver-opt"), &cr->options, err)
	               ?: packages_check(&cr->fleet.packages, &cr->fleet.release, err);
}

/* ---- which cluster ------------------------------------------------------------------------------- */

static const char *first_unjoined_tag(const json_t *book, const char *driver)
{
	const json_t *e;
	size_t i;

	json_array_foreach(book, i, e)
		if (jo(e, "RequestedAt") && !*js(e, "Cluster") && streq(js(e, "Driver"), "lab") == streq(driver, "lab"))
			return js(e, "Tag");
	return "";
}

/* The tag of an earlier command that was to begin a cluster: one with any of these names, else without --init any. */
static const char *unfinished_tag(const struct cli *c, const json_t *book)
{
	for (int i = 0; i < c->nargs; i++)
		if (record_find(book, "Name", c->args[i]))
			return js(record_find(book, "Name", c->args[i]), "Tag");
	return flag_bool(c, "init") ? "" : first_unjoined_tag(book, flag_str(c, "driver"));
}

static bool is_for_lab(const struct cli *c, const struct creation *cr)
{
	return streq(flag_str(c, "driver"), "lab") || jo(cr->options, "lab");
}

/* No other machine reaches a lab. So a lab that the environment still names is passed over, and one that -H names is an error. */
static int find_cluster(struct cli *c, struct creation *cr, struct mesh_err *err)
{
	if (is_for_lab(c, cr) || !host_is_lab(c->host))
		return cluster_find(c, is_for_lab(c, cr), &cr->cl, err);
	if (!streq(c->host, getenv("MESH_HOST")) && !streq(c->host, getenv("DOCKER_HOST")))
		return mesh_fail(err, MESH_E_INVALID, "%s is a lab, which only machines of the driver lab reach",
		                 c->host);
	fprintf(stderr, "The machines do not join the lab at %s, because they could not reach it.\n", c->host);
	return cluster_find(c, false, &cr->cl, err);
}

static int choose_cluster(struct cli *c, struct creation *cr, struct mesh_err *err)
{
	char fresh[MESH_ID_LEN + 1];
	struct mesh_rng rng;
	int rc = flag_bool(c, "init") ? book_read(&cr->cl.book, err) : find_cluster(c, cr, err);

	if (rc) {
		struct mesh_err why = *err;
		return mesh_fail(err, rc,
		                 "%s\nNothing was created. `meshctl machine create --init` begins a new cluster.",
		                 why.msg);
	}
	mesh_rng_seed_random(&rng);
	mesh_id_make(&rng, fresh);
	const char *tag = cr->cl.c ? inventory_new_tag(&cr->cl) : unfinished_tag(c, cr->cl.book);
	cr->tag = xstrdup(*tag ? tag : fresh);
	return cr->cl.c ? 0 : cluster_open_tag(&cr->cl, cr->tag, err);
}

/* A machine that may have begun the cluster must be asked, or two clusters would share a tag. */
static int put_founder_first(struct creation *cr, const json_t *known, struct mesh_err *err)
{
	struct machine *all = cr->fleet.all.data;
	const json_t *e;
	size_t i;

	for (i = 0; i < cr->fleet.all.len; i++)
		if (jb(all[i].record, "Founder")) {
			struct machine first = all[0];
			all[0] = all[i];
			all[i] = first;
			return 0;
		}
	json_array_foreach(known, i, e)
		if (jb(e, "Founder"))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "an earlier command was beginning the cluster with %s: name that machine too, "
			                 "or remove it",
			                 js(e, "Name"));
	return 0;
}

/* ---- which machines ------------------------------------------------------------------------------ */

static const json_t *find_by(const json_t *list, const char *field, const char *value)
{
	const json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
		if (streq(js(o, field), value))
			return o;
	return NULL;
}

static int check_new(const struct creation *cr, const char *name, struct mesh_err *err)
{
	if (find_by(cr->cl.nodes, "Description.Hostname", name))
		return mesh_fail(err, MESH_E_CONFLICT, "the cluster has a node with this name");
	if (find_by(cr->cl.book, "Name", name))
		return mesh_fail(err, MESH_E_CONFLICT, "a machine with this name was added from here");
	if (find_by(jo(cr->description, "Machines"), "Name", name))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it exists, and its key is on another computer: go on there, or give it back with "
		                 "`meshctl machine rm`");
	return 0;
}

static int check_resumed(const struct creation *cr, const json_t *record, const char *driver, struct mesh_err *err)
{
	JSON_CLEAN wanted = json_deep_copy(jo(record, "DriverOptions"));
	JSON_CLEAN answer = NULL;
	const struct driver d = record_driver(record);
	const char *id = js(record, "ID");

	json_object_update(wanted, cr->options);
	if (!streq(d.tag, cr->tag))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"a machine of another cluster has this name (tag %s): choose another, or remove that one",
			d.tag);
	if (jb(record, "Removing") || !jo(record, "RequestedAt"))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "its removal or that of its cluster has begun: finish that with `meshctl machine rm`");
	if (!streq(d.name, driver) || !json_equal(wanted, d.options)) {
		CLEAN_FREE char *text = json_line(d.options);
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it was created by driver %s with %s: use those, or remove it first", d.name, text);
	}
	if (!*id || record_is_recent(record) || find_by(jo(cr->description, "Machines"), "ID", id))
		return 0;
	int rc = driver_list(&d, false, &answer, err);
	if (rc || find_by(jo(answer, "Machines"), "ID", id))
		return rc;
	return mesh_fail(err, MESH_E_NOT_FOUND,
	                 "driver %s no longer lists it: if the credentials are the same, `meshctl machine rm --force "
	                 "%s` frees its name",
	                 d.name, js(record, "Name"));
}

static int add_machine(struct cli *c, struct creation *cr, int arg, struct mesh_err *err)
{
	const struct driver d = { flag_str(c, "driver"), cr->tag, jo(cr->description, "Options") };
	const char *name = c->args[arg];
	const json_t *earlier = record_find(cr->cl.book, "Name", name);
	int rc = earlier ? check_resumed(cr, earlier, d.name, err) : check_new(cr, name, err);

	if (rc)
		return mesh_wrap(err, rc, "machine %s", name);
	struct machine *m = fleet_add(&cr->fleet, &(struct remote){ .target = xstrdup("") });
	m->name = xstrdup(name);
	m->record = earlier ? json_deep_copy(earlier) : record_new(name, &d);
	m->manager = arg < flag_int(c, "managers");
	strs_add_all(&m->labels, flag_list(c, "label"));
	if (cr->cl.c)
		jset(m->record, "Cluster", json_string(js(cr->cl.info, "Swarm.Cluster.ID")));
	return 0;
}

/* A user whose role may only read would pay for machines that cannot join. */
static int check_may_join(struct cluster *cl, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;
	int rc = api_get(cl->c, &swarm, err, "/swarm");

	if (rc || starts_with(js(swarm, "JoinTokens.Worker"), "SWMTKN-"))
		return rc;
	return mesh_fail(err, MESH_E_FORBIDDEN, "this user may not read the cluster's join tokens");
}

/* Machines that exist already are finished, or fail at the check that they make themselves. */
static int check_reach(const struct cli *c, const struct creation *cr, struct mesh_err *err)
{
	struct mesh_err why;
	bool orders = false;

	VEC_EACH(&cr->fleet.all, const struct machine, m)
		orders |= !*js(m->record, "ID");
	switch (orders ? reach_judge(cr->description, cr->cl.info, cr->cl.nodes, &why) : REACH_YES) {
	case REACH_NO:
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s.\nNothing was created. Put them into the managers' network with --driver-opt "
		                 "(docs/operations/clouds.md), or begin a new cluster with --init.",
		                 why.msg);
	case REACH_UNKNOWN:
		fprintf(stderr, "WARNING: driver %s: %s\n", flag_str(c, "driver"), why.msg);
		return 0;
	default:
		return 0;
	}
}

int creation_prepare(struct cli *c, struct creation *cr, struct mesh_err *err)
{
	int rc = choose_cluster(c, cr, err);

	if (rc)
		return rc;
	JSON_CLEAN known = inventory_known(&cr->cl, cr->tag);
	if (cr->cl.c == c) /* the driver lab takes the lab of this daemon */
		setenv("MESH_HOST", c->host, 1);
	JSON_CLEAN options = json_deep_copy(cr->options);
	inventory_inherit_place(known, cr->tag, flag_str(c, "driver"), options);
	rc = driver_list(&(struct driver){ flag_str(c, "driver"), cr->tag, options }, true, &cr->description, err);
	for (int i = 0; !rc && i < c->nargs; i++)
		rc = add_machine(c, cr, i, err);
	if (!rc)
		rc = cr->cl.c ? check_may_join(&cr->cl, err) ?: check_reach(c, cr, err)
		              : put_founder_first(cr, known, err);
	return rc ? rc : enroll_possible(cr->description, &cr->fleet.packages, err);
}
