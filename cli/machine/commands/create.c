/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine create: a driver creates machines, and the steps of `machine add` make them nodes. */
#include <time.h>

#include "cli/core/api.h"
#include "cli/core/units.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/created/inventory.h"
#include "cli/machine/created/prepare.h"
#include "cli/machine/driver/enroll.h"
#include "cli/machine/facts.h"
#include "cli/machine/join.h"

static bool may_exist(const struct machine *m)
{
	return jo(m->record, "RequestedAt");
}

static void forget(struct machine *m)
{
	if (!record_forget(m->record, NULL))
		jdel(m->record, "RequestedAt");
}

static int request(struct machine *m, json_t **made, struct mesh_err *err)
{
	const struct creation *cr = m->fleet->arg;
	struct driver d = record_driver(m->record);
	struct buf key = { 0 };
	bool first_attempt = !may_exist(m);

	d.progress = machine_progress;
	d.arg = m;
	machine_say(m, first_attempt ? "creating" : "going on with the earlier request");
	if (!*js(m->record, "ID"))
		jset(m->record, "RequestedAt", json_integer(time(NULL)));
	int rc = book_put(m->record, err);
	if (!rc && !jb(cr->description, "Installed"))
		rc = record_public_key(m->record, &key, err);
	const struct driver_request r = { m->name, js(m->record, "Token"), .public_key = buf_str(&key),
		                          .id = js(m->record, "ID") };
	rc = rc ? DRIVER_REFUSED : driver_create(&d, &r, made, err);
	buf_fini(&key);
	if (!rc && !streq(js(*made, "Token"), r.token))
		rc = mesh_fail(err, DRIVER_REFUSED,
		               "a machine with this name has just been created from another computer");
	if (rc == DRIVER_REFUSED && first_attempt)
		forget(m);
	return rc;
}

static int create_one(struct machine *m, struct mesh_err *err)
{
	CLEAN_FREE char *known_hosts = record_file(m->record, "known_hosts");
	JSON_CLEAN made = NULL;
	int rc = request(m, &made, err);

	if (!rc && *js(m->record, "ID") && !streq(js(m->record, "ID"), js(made, "ID"))) {
		facts_add(m->findings, "warning", "create", NULL, "it replaces %s, which is gone or in another account",
		          js(m->record, "ID"));
		(void)unlink(known_hosts); /* there may have been no login */
	}
	if (!rc)
		rc = record_update(m->record, made, err);
	if (rc)
		return rc;
	json_object_set(m->record, "Seen", made);
	remote_fini(&m->at);
	book_remote(m->record, false, &m->at);
	m->address = js(made, "PrivateAddress");
	record_labels(m->record, &m->labels);
	rc = enroll_await_boot(m, known_hosts, err);
	if (!rc)
		machine_say(m, "running at %s", *js(made, "Address") ? js(made, "Address") : m->address);
	return rc;
}

static void on_joined(struct machine *m, const struct cluster *cl)
{
	struct mesh_err err = { 0 };

	jset(m->record, "NodeID", json_string(m->node));
	jset(m->record, "Cluster", json_string(js(cl->info, "Swarm.Cluster.ID")));
	if (book_put(m->record, &err))
		fprintf(stderr, "%s: cannot remember its node: %s\n", m->name, err.msg);
}

/* No other machine stands in for a founder that may have begun the cluster. */
static int note_founder(struct creation *cr, struct mesh_err *err)
{
	struct machine *first = &cr->fleet.all.data[0], *founder = join_founder(&cr->fleet, &cr->cl);

	if (!founder)
		return 0;
	if (founder != first && jb(first->record, "Founder"))
		return mesh_fail(err, MESH_E_RUNTIME, "there is no cluster to join, because %s has failed",
		                 first->name);
	cr->fleet.swarm_labels = json_pack("{s:s}", LABEL_MACHINE_TAG, cr->tag);
	jset(founder->record, "Founder", json_true());
	return book_put(founder->record, err);
}

static void remove_shared_if_unused(const struct creation *cr)
{
	const struct driver d = record_driver(cr->fleet.all.data[0].record);
	struct mesh_err err = { 0 };

	for (size_t i = 0; i < cr->fleet.all.len; i++)
		if (may_exist(&cr->fleet.all.data[i]))
			return;
	if (!json_array_size(jo(cr->description, "Machines")) && driver_remove(&d, NULL, &err))
		fprintf(stderr, "WARNING: a network or firewall with the tag %s may be left: %s\n", d.tag, err.msg);
}

static void print_plan(const struct cli *c, const struct creation *cr)
{
	const char *key;
	char memory[32];
	json_t *value;

	format_bytes((double)ji(cr->description, "Size.MemoryBytes"), memory, sizeof(memory));
	printf("Driver:   %s", flag_str(c, "driver"));
	json_object_foreach(jo(cr->description, "Options"), key, value)
		printf(" %s=%s", key, json_string_value(value));
	printf("\nSize:     %g CPUs, %s of memory, %s\nCluster:  %stag %s\nMachines: ",
	       json_number_value(jo(cr->description, "Size.CPUs")), memory, js(cr->description, "Size.Architecture"),
	       cr->cl.c ? "" : "new, with the ", cr->tag);
	for (size_t i = 0; i < cr->fleet.all.len; i++) {
		const struct machine *m = &cr->fleet.all.data[i];
		printf("%s%s (%s)", i ? ", " : "", m->name,
		       *js(m->record, "NodeID")          ? "a node already"
		       : m->manager || (!i && !cr->cl.c) ? "manager"
		                                         : "worker");
	}
	printf("\n\n");
}

static void print_warnings(const struct fleet *f)
{
	struct buf paid = { 0 };
	const json_t *o;
	size_t k;

	for (size_t i = 0; i < f->all.len; i++) {
		const struct machine *m = &f->all.data[i];
		json_array_foreach(m->findings, k, o)
			if (streq(js(o, "Severity"), "warning"))
				fprintf(stderr, "WARNING: %s: %s: %s\n", m->name, js(o, "Check"), js(o, "Text"));
		if (may_exist(m) && (m->rc < 0 || !m->node))
			buf_printf(&paid, " %s", m->name);
	}
	if (fleet_failed(f))
		fprintf(stderr, "%zu of %zu machines failed. The same command goes on where they are.\n",
		        fleet_failed(f), f->all.len);
	if (paid.len)
		fprintf(stderr, "Unfinished machines may cost money until they are given back: meshctl machine rm%s\n",
		        buf_str(&paid));
	buf_fini(&paid);
}

static int create_all(struct creation *cr, struct mesh_err *err)
{
	struct fleet *f = &cr->fleet;

	f->arg = cr;
	f->joined = on_joined;
	fleet_each(f, create_one);
	remove_shared_if_unused(cr);
	enroll_check(f, &cr->cl);
	int rc = note_founder(cr, err);
	if (!rc)
		rc = join_all(f, &cr->cl, err);
	print_warnings(f);
	if (!rc && !f->screen.quiet && cr->cl.c == &cr->cl.own && fleet_failed(f) < f->all.len) {
		CLEAN_FREE char *url = remote_url(cr->cl.via.target);
		printf("\nTo use the cluster from here:\n  export MESH_HOST=%s\n  meshctl node ls\n", url);
	}
	return rc;
}

static int work(struct cli *c, struct creation *cr, struct mesh_err *err)
{
	bool json = cr->fleet.screen.quiet, dry = flag_bool(c, "dry-run");
	CLEAN_CLOSE int lock = records_lock(c->args, c->nargs, err);
	int rc = lock < 0 ? lock : creation_prepare(c, cr, err);

	if (rc)
		return rc;
	if (cr->cl.c)
		records_unlock_cluster(lock);
	if (!json)
		print_plan(c, cr);
	if (!dry)
		rc = inventory_label_manager(&cr->cl, err) ?: create_all(cr, err);
	if (!rc && json)
		fleet_print_json(&cr->fleet, dry);
	else if (dry)
		puts("Nothing was created.");
	return rc ? rc : fleet_failed(&cr->fleet) > 0;
}

static int run_create(struct cli *c, struct mesh_err *err)
{
	struct creation cr = { 0 };

	fleet_init(&cr.fleet, flag_list(c, "package"), *flag_str(c, "format"));
	int rc = creation_check_arguments(c, &cr, err);
	if (!rc)
		rc = work(c, &cr, err);
	cluster_close(&cr.cl);
	fleet_fini(&cr.fleet);
	json_decref(cr.options);
	json_decref(cr.description);
	free(cr.tag);
	return rc;
}

static const struct flag flags[] = {
	{ "driver", 'd', F_STR, "NAME", NULL, "aws, hetzner, lab, or any program mesh-machine-NAME",
	  "aws hetzner lab" },
	DRIVER_OPT_FLAG,
	{ "dry-run", 'n', F_BOOL, NULL, NULL, "Only check names, options, credentials and package" },
	{ "format", 0, F_STR, NULL, NULL, "'json': an object for each machine, without progress", "json" },
	{ "init", 0, F_BOOL, NULL, NULL, "Begin a new cluster with the first machine" },
	{ "label", 'l', F_LIST, "KEY=VALUE", NULL, "Label of the nodes, for constraints" },
	{ "managers", 0, F_UINT, "N", NULL, "The first N become managers (default: only the first of a new cluster)" },
	{ "package", 0, F_LIST, "FILE", NULL, "The package to install: meshd_*.deb or mesh-*.tar.gz" },
};
const struct command cmd_machine_create = {
	.name = "create",
	.usage = "NAME [NAME...]",
	.summary = "Create machines at a provider, and join them",
	.more = "A driver creates all machines at once, each with its own ssh key. Then they get meshd and join\n"
		"a cluster, as with `machine add`. If there is none, the first machine begins one. They cost\n"
		"money until `machine rm` gives them back. The driver lab makes free ones on this computer.\n"
		"\n"
		"Credentials come from the environment or from the files of the provider's own command.\n"
		"After an interruption the same command does what is left, and creates no machine twice.",
	.example = "  meshctl machine create --driver lab m1 w1 w2\n"
		   "  meshctl machine create --driver hetzner --managers 3 m1 m2 m3 w1 w2\n"
		   "  meshctl machine create --driver aws --driver-opt type=t3.large --label size=large w3",
	FLAGS(flags),
	.run = run_create,
	.min = 1,
	.max = -1,
	.local = true,
};
