/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine rm: a machine's tasks move, it leaves the cluster, and it loses the programs or is given back. */
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/created/give_back.h"
#include "cli/machine/created/inventory.h"
#include "cli/machine/data.h"
#include "cli/core/show.h"
#include "cli/machine/membership.h"

/* ---- choosing ------------------------------------------------------------------------------------ */

struct rm {
	struct cluster cl;
	struct inventory inv;
	struct fleet fleet;
	struct removal each; /* what all machines have in common */
	size_t created;
	size_t foreign_nodes; /* of machines that --all leaves to another cluster */
};

static bool is_chosen(const struct rm *rm, const json_t *record)
{
	for (size_t i = 0; i < rm->fleet.all.len; i++)
		if (rm->fleet.all.data[i].record == record)
			return true;
	return false;
}

static void add_machine(struct rm *rm, const json_t *entry)
{
	bool created = record_is_created(entry);
	struct remote r;

	if (is_chosen(rm, entry))
		return;
	book_remote(entry, false, &r);
	struct machine *m = fleet_add(&rm->fleet, &r);
	m->node = xstrdup(js(entry, "NodeID"));
	m->manager = node_rank(cluster_node(&rm->cl, m->node)) > 0;
	m->record = created ? json_incref((json_t *)entry) : NULL;
	m->name = created ? xstrdup(js(entry, *js(entry, "Name") ? "Name" : "ID")) : NULL;
	rm->created += created;
}

static int choose_named(struct rm *rm, const char *word, struct mesh_err *err)
{
	const json_t *known = book_find(rm->cl.book, word), *created = book_find(rm->inv.machines, word);

	if (!created && *js(known, "NodeID"))
		created = record_find(rm->inv.machines, "NodeID", js(known, "NodeID"));
	if (!created && record_find(rm->inv.machines, "Name", word))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"several machines are called '%s': use the MachineID of `meshctl machine ls --format json`",
			word);
	if (!created && record_is_created(known))
		return mesh_fail(err, MESH_E_INVALID,
		                 "machine '%s' is not of the cluster that meshctl asks: add --tag %s", word,
		                 js(known, "Tag"));
	if (!created && !known)
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "no machine '%s' was added from here, or more than one: see `meshctl machine ls`. "
		                 "`meshctl node rm` removes a node from the cluster alone",
		                 word);
	add_machine(rm, created ? created : known);
	return 0;
}

static int choose_all(struct rm *rm, struct mesh_err *err)
{
	const json_t *m;
	size_t i;

	if (!*rm->inv.tag && rm->inv.no_cluster.code)
		return mesh_fail(err, MESH_E_INVALID, "%s", rm->inv.no_cluster.msg);
	if (!*rm->inv.tag && json_array_size(rm->cl.book))
		return mesh_fail(err, MESH_E_USAGE,
		                 "choose a cluster with --tag: see `meshctl machine ls --format json`");
	json_array_foreach(rm->inv.machines, i, m)
		if (!*js(m, "Pool") || !rm->cl.c)
			add_machine(rm, m);
	return 0;
}

/* ---- checking ------------------------------------------------------------------------------------ */

static int check_member(const struct rm *rm, const struct machine *m, struct mesh_err *err)
{
	enum membership is = rm->cl.c ? membership_of(m->info, rm->cl.info) : MEMBER_HERE;
	bool never_joined = jo(m->record, "RequestedAt") && !jo(m->record, "NodeID") && !m->info;
	bool gone = streq(js(m->record, "Seen.State"), "gone");

	if (is == MEMBER_ELSEWHERE)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it serves another cluster, whose manager is at %s: remove it there, or run `meshctl "
		                 "swarm leave` on it",
		                 membership_manager(m->info));
	const char *hostname = js(cluster_node(&rm->cl, m->node), "Description.Hostname");
	if (m->answers_managers && !m->info && streq(hostname, js(m->record, "Seen.Name")))
		return 0;
	if (is == MEMBER_HERE || never_joined || gone || jb(m->record, "Removing") || rm->each.force)
		return 0;
	return mesh_fail(err, MESH_E_CLOSED,
	                 "it %s, and may serve a cluster of which this one is a copy. If there is none, use --force",
	                 m->info ? "does not say that it follows this cluster's managers" : "cannot be asked");
}

static void leave_out_foreign(struct rm *rm)
{
	for (size_t i = rm->fleet.all.len; rm->cl.c && i-- > 0;) {
		struct machine *m = &rm->fleet.all.data[i];
		if (membership_of(m->info, rm->cl.info) != MEMBER_ELSEWHERE)
			continue;
		fprintf(stderr, "%s stays: it serves another cluster, whose manager is at %s.\n", m->name,
		        membership_manager(m->info));
		jdel(m->record, "Seen");
		rm->foreign_nodes += cluster_node(&rm->cl, m->node) != NULL;
		fleet_remove(&rm->fleet, i);
	}
}

/* Only a manager gives the machines of pools back. Those of a pool that a restore has paused may serve the original. */
static int check_no_pools(const struct rm *rm, struct mesh_err *err)
{
	CLEAN_STRS struct str_list inherited = { 0 };
	JSON_CLEAN pools = NULL;
	const char *pool = "";
	const json_t *o;
	size_t i;
	int rc = api_get(rm->cl.c, &pools, err, "/_mesh/pools");

	if (rc && rc != MESH_E_NOT_FOUND && !rm->each.force) /* a daemon may be built without pools */
		return rc;
	json_array_foreach(pools, i, o)
		if (jb(o, "Spec.Paused") && membership_restored(rm->cl.info))
			strs_add(&inherited, js(o, "Spec.Name"));
		else if (json_array_size(jo(o, "Machines")))
			pool = js(o, "Spec.Name");
	json_array_foreach(rm->inv.machines, i, o)
		if (*js(o, "Pool") && !streq(js(o, "Seen.State"), "removing") && !strs_has(&inherited, js(o, "Pool")))
			pool = js(o, "Pool");
	if (!*pool)
		return 0;
	return mesh_fail(err, MESH_E_IN_USE,
	                 "the cluster would end, and the machines of pool %s would stay and cost money: first `meshctl "
	                 "machine pool rm %s`",
	                 pool, pool);
}

static int check_end(struct rm *rm, bool all, struct mesh_err *err)
{
	size_t nodes = 0, leaving = 0, created = 0; /* the last two count managers */

	for (size_t i = 0; i < rm->fleet.all.len; i++) {
		const struct machine *m = &rm->fleet.all.data[i];
		nodes += cluster_node(&rm->cl, m->node) != NULL;
		leaving += m->manager;
		created += m->manager && m->record;
	}
	if (!leaving || leaving < cluster_managers(&rm->cl))
		return 0;
	rm->each.last = created > 0;
	int rc = check_no_pools(rm, err);
	if (rc || !created || rm->each.force || (all && nodes + rm->foreign_nodes == json_array_size(rm->cl.nodes)))
		return rc;
	return mesh_fail(err, MESH_E_INVALID,
	                 "no manager would be left: the cluster would end. Promote another node, or use %s--force",
	                 all ? "" : "--all or ");
}

static int check_machines(struct rm *rm, struct mesh_err *err)
{
	struct removal r = rm->each;
	int rc = 0;

	for (size_t i = 0; i < rm->fleet.all.len; i++) {
		struct machine *m = r.m = &rm->fleet.all.data[i];
		if (rm->inv.no_cluster.code && *m->node && !r.force && !jb(m->record, "Removing"))
			return mesh_fail(err, rm->inv.no_cluster.code, "%s", rm->inv.no_cluster.msg);
		if (check_member(rm, m, &m->why) || (m->record && give_back_check(&r, &m->why))) {
			fprintf(stderr, "%s: %s\n", machine_name(m), m->why.msg);
			rc = mesh_fail(err, MESH_E_INVALID, "nothing was changed");
		}
	}
	return rc;
}

static int ask_user(struct rm *rm, bool yes, struct mesh_err *err)
{
	for (size_t i = 0; i < rm->fleet.all.len; i++) {
		struct machine *m = &rm->fleet.all.data[i];
		if (m->record && !yes)
			fprintf(stderr, "%s goes back to %s, with its disk.\n", m->name, js(m->record, "Driver"));
		if (!m->record || jo(m->record, "Seen.ID"))
			data_name(&rm->cl, m, rm->each.purge || m->record, !rm->each.last);
	}
	if (rm->each.last)
		fputs("The cluster ends, with its services, secrets and configs.\n", stderr);
	if (yes)
		return 0;
	if (!isatty(0))
		return mesh_fail(err, MESH_E_USAGE, "nothing was changed: add --yes to go on without a question");
	bool agreed = confirm(
		rm->created ? "Go on?"
		: rm->each.purge
			? "Remove these machines from the cluster, with all images, volumes and containers on them?"
			: "Remove these machines from the cluster, and meshd from them?");
	return agreed ? 0 : mesh_fail(err, MESH_E_RUNTIME, "nothing was changed");
}

/* ---- the command --------------------------------------------------------------------------------- */

static int check_if_added(struct machine *m, struct mesh_err *err)
{
	return m->record ? 0 : machine_check(m, err);
}

/* Without the cluster, the book is all that leads to the machines that stay. */
static void remember_the_rest(const struct rm *rm)
{
	struct mesh_err err = { 0 };
	const json_t *m;
	size_t i;

	json_array_foreach(rm->inv.machines, i, m) {
		if (is_chosen(rm, m) || !jo(m, "Seen.ID") || streq(js(m, "Seen.State"), "removing"))
			continue;
		fprintf(stderr, "%s stays at %s, with the tag %s.\n", js(m, "Name"), js(m, "Driver"), js(m, "Tag"));
		if (!record_find(rm->cl.book, "Token", js(m, "Token")) && book_put(m, &err))
			fprintf(stderr, "%s\n", err.msg);
	}
}

static void remove_all(struct rm *rm)
{
	struct buf warnings = { 0 };

	if (rm->each.last || !rm->cl.c)
		remember_the_rest(rm);
	fleet_each(&rm->fleet, check_if_added);
	for (size_t i = 0; i < rm->fleet.all.len; i++) {
		struct removal r = rm->each;
		struct machine *m = r.m = &rm->fleet.all.data[i];
		if (rm->cl.nodes && !rm->cl.c)
			m->rc = mesh_fail(&m->why, MESH_E_CLOSED, "no manager answers any more");
		else
			m->rc = m->record ? give_back_begin(&r, &m->why) : leave_and_uninstall(&r, &m->why);
		if (m->rc)
			machine_say(m, "failed: %s", m->why.msg);
		else
			buf_put(&warnings, r.unmoved.data, r.unmoved.len);
		buf_fini(&r.unmoved);
	}
	give_back_all(&rm->fleet);
	fputs(buf_str(&warnings), stderr);
	buf_fini(&warnings);
}

static int work(struct cli *c, struct rm *rm, struct mesh_err *err)
{
	CLEAN_CLOSE int lock = records_lock(c->args, c->nargs, err);

	if (lock < 0)
		return lock;
	records_unlock_cluster(lock);
	int rc = inventory_open(c, &rm->cl, &rm->inv, err);
	if (!rc && !c->nargs)
		rc = choose_all(rm, err);
	for (int i = 0; !rc && i < c->nargs; i++)
		rc = choose_named(rm, c->args[i], err);
	if (!rc)
		give_back_look(&rm->fleet);
	if (!rc && !c->nargs)
		leave_out_foreign(rm);
	if (!rc)
		data_ask_managers(&rm->cl, rm->fleet.all.data, rm->fleet.all.len);
	if (!rc && !rm->fleet.all.len) {
		puts("There are no created machines.");
		return 0;
	}
	if (!rc)
		rc = check_end(rm, !c->nargs, err);
	if (!rc)
		rc = check_machines(rm, err);
	if (!rc)
		rc = ask_user(rm, flag_bool(c, "yes"), err);
	if (!rc)
		remove_all(rm);
	return rc ? rc : fleet_failed(&rm->fleet) > 0;
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	const struct str_list none = { 0 };
	struct rm rm = { .each = { &rm.cl, .force = flag_bool(c, "force"), .purge = flag_bool(c, "purge") } };

	if (!c->nargs != flag_bool(c, "all"))
		return mesh_fail(err, MESH_E_USAGE, "name machines, or use --all");
	fleet_init(&rm.fleet, &none, false);
	int rc = work(c, &rm, err);
	inventory_close(&rm.inv);
	cluster_close(&rm.cl);
	fleet_fini(&rm.fleet);
	return rc;
}

static const struct flag flags[] = {
	{ "all", 0, F_BOOL, NULL, NULL, "All machines that `machine create` has made for the cluster" },
	INVENTORY_FLAGS,
	{ "force", 'f', F_BOOL, NULL, NULL,
	  "Also one that does not answer, whose tasks or data cannot move, or that is the only manager" },
	{ "purge", 0, F_BOOL, NULL, NULL, "Also remove images, volumes, containers and settings there" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask" },
};
const struct command cmd_machine_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "[NAME...]",
	.summary = "Remove machines from the cluster, and give created ones back",
	.more = "The data on a machine is named first. Its tasks and their volumes move elsewhere. Then it\n"
		"leaves the cluster, and the package is removed. Images, volumes and containers of `run` stay,\n"
		"unless --purge is given.\n"
		"\n"
		"A machine of `machine create` goes back to its provider, with its disk. That needs --purge if\n"
		"the disk has data that no other node has, or cannot be asked. With --all its cluster may end.",
	.example = "  meshctl machine rm n3\n"
		   "  meshctl machine rm --purge --yes n2 n3\n"
		   "  meshctl machine rm --all",
	FLAGS(flags),
	.run = run_rm,
	.max = -1,
	.local = true,
	.comp = "node",
};
