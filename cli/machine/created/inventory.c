/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/created/inventory.h"

#include "cli/core/api.h"

const char *cluster_tag(const struct cluster *cl)
{
	return driver_tag(jo(cl->info, "Swarm.Cluster"));
}

static int reset(struct cluster *cl, struct mesh_err *err)
{
	cluster_close(cl);
	return book_read(&cl->book, err);
}

int cluster_open_tag(struct cluster *cl, const char *tag, struct mesh_err *err)
{
	const char *id = NULL;
	const json_t *e;
	size_t i;
	int rc = reset(cl, err);

	json_array_foreach(cl->book, i, e)
		if (streq(js(e, "Tag"), tag) && *js(e, "Cluster"))
			id = js(e, "Cluster");
	if (rc || !id)
		return rc;
	rc = cluster_through_book(cl, id, err);
	if (rc || streq(js(cl->info, "Swarm.Cluster.ID"), id))
		return rc;
	return reset(cl, err)
	               ?: mesh_fail(err, MESH_E_CONFLICT,
	                            "the machines with the tag %s are now nodes of another cluster", tag);
}

static const char *label(const json_t *node, const char *key)
{
	return json_string_value(json_object_get(jo(node, "Spec.Labels"), key)) ?: "";
}

static void add_node(const struct cluster *cl, json_t *machines, const json_t *node)
{
	JSON_CLEAN options = json_loads(label(node, LABEL_MACHINE_OPTIONS), 0, NULL);
	const char *own = label(node, LABEL_MACHINE_TAG);
	const struct driver d = { label(node, LABEL_MACHINE_DRIVER), driver_tag_valid(own) ? own : cluster_tag(cl),
		                  options };
	json_t *m = record_find(machines, "ID", label(node, LABEL_MACHINE_ID));

	if (!m)
		json_array_append_new(machines, m = record_new(js(node, "Description.Hostname"), &d));
	jset(m, "ID", json_string(label(node, LABEL_MACHINE_ID)));
	jset(m, "Pool", json_string(label(node, LABEL_MACHINE_POOL)));
	if (!cluster_node(cl, js(m, "NodeID")))
		jset(m, "NodeID", json_string(js(node, "ID")));
}

/* The record of the manager that is asked, if it was created for another cluster and has restored this one. */
static const json_t *restoring_manager(const struct cluster *cl)
{
	const json_t *self = cluster_node(cl, js(cl->info, "Swarm.NodeID"));
	const json_t *record = self && cl->c ? record_of_host(cl->book, cl->c->host) : NULL;
	bool is_it = *js(record, "ID") && streq(js(record, "Name"), js(cl->info, "Name"));

	return is_it && !streq(js(record, "Tag"), cluster_tag(cl)) ? record : NULL;
}

const char *inventory_new_tag(const struct cluster *cl)
{
	const json_t *n;
	size_t i;

	if (restoring_manager(cl))
		return js(restoring_manager(cl), "Tag");
	json_array_foreach(cl->nodes, i, n)
		if (node_rank(n) && driver_tag_valid(label(n, LABEL_MACHINE_TAG)))
			return label(n, LABEL_MACHINE_TAG);
	return cluster_tag(cl);
}

int inventory_label_manager(struct cluster *cl, struct mesh_err *err)
{
	CLEAN_STRS struct str_list labels = { 0 };

	if (restoring_manager(cl))
		record_labels(restoring_manager(cl), &labels);
	return cluster_label(cl, js(cl->info, "Swarm.NodeID"), &labels, err);
}

/* A manager that restores a swarm at the address of a former one becomes that one's node. */
static void give_node(json_t *machines, const json_t *record, const char *node)
{
	EACH(m, machines)
		if (streq(js(m, "Token"), js(record, "Token")))
			jset(m, "NodeID", json_string(node));
		else if (streq(js(m, "NodeID"), node))
			jset(m, "NodeID", json_string(""));
}

json_t *inventory_known(const struct cluster *cl, const char *tag)
{
	json_t *machines = json_array();
	const char *new_tag = cl->c ? inventory_new_tag(cl) : tag;

	EACH(o, cl->book)
		if (record_is_created(o) && (streq(js(o, "Tag"), tag) || streq(js(o, "Tag"), new_tag)))
			json_array_append_new(machines, json_deep_copy(o));
	EACH(o, cl->nodes)
		if (*label(o, LABEL_MACHINE_ID))
			add_node(cl, machines, o);
	if (restoring_manager(cl))
		give_node(machines, restoring_manager(cl), js(cl->info, "Swarm.NodeID"));
	return machines;
}

void inventory_inherit_place(const json_t *known, const char *tag, const char *driver, json_t *options)
{
	static const char *const keys[] = { "lab", "location", "network", "region", "subnet" };
	const json_t *earlier = NULL, *m;
	size_t k;

	json_array_foreach(known, k, m)
		if (!earlier && streq(js(m, "Driver"), driver) && streq(js(m, "Tag"), tag))
			earlier = jo(m, "DriverOptions");
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		if (*js(earlier, keys[i]) && !jo(options, keys[i]))
			json_object_set(options, keys[i], jo(earlier, keys[i]));
}

/* A command that was interrupted right after the join has left neither a label nor the node's id. */
static void find_node(const struct cluster *cl, json_t *m)
{
	const json_t *n;
	size_t i;

	json_array_foreach(cl->nodes, i, n) {
		const char *addr = js(n, "Status.Addr");
		if (!cluster_node(cl, js(m, "NodeID")) && !*label(n, LABEL_MACHINE_ID) &&
		    streq(js(n, "Description.Hostname"), js(m, "Name")) &&
		    (streq(addr, js(m, "Seen.Address")) || streq(addr, js(m, "Seen.PrivateAddress"))))
			jset(m, "NodeID", json_string(js(n, "ID")));
	}
}

/* A machine may have another public address after a stop. Its host key still proves it. */
static void follow_address(json_t *m, const json_t *listed)
{
	const char *at = strrchr(js(m, "Target"), '@');
	CLEAN_FREE char *known_hosts = record_file(m, "known_hosts");
	struct mesh_err err = { 0 };

	if (!at || !*js(listed, "Address") || streq(at + 1, js(listed, "Address")) || access(known_hosts, F_OK))
		return;
	if (record_update(m, listed, &err))
		fprintf(stderr, "%s: cannot remember its new address: %s\n", js(m, "Name"), err.msg);
	else
		fprintf(stderr, "%s is now reached at %s\n", js(m, "Name"), js(m, "Target"));
}

static json_t *add_listed(json_t *machines, const struct driver *d, json_t *listed)
{
	json_t *m = record_find(machines, "ID", js(listed, "ID"));
	json_t *unanswered = record_find(machines, "Token", js(listed, "Token"));

	if (!m && !*js(unanswered, "ID"))
		m = unanswered;
	if (!m || !streq(js(m, "Driver"), d->name))
		json_array_append_new(machines, m = record_new(js(listed, "Name"), d));
	if (!jo(m, "DriverOptions"))
		jset(m, "DriverOptions", json_deep_copy(d->options));
	jset(m, "ID", json_string(js(listed, "ID")));
	jset(m, "Pool", json_string(js(listed, "Pool")));
	json_object_set(m, "Seen", listed);
	follow_address(m, listed);
	return m;
}

/* Asks the driver of this record, for all that have the same. */
static int ask_driver(const struct cluster *cl, json_t *machines, const json_t *record, struct mesh_err *err)
{
	const struct driver d = record_driver(record);
	JSON_CLEAN answer = NULL;
	int rc = driver_list(&d, false, &answer, err);

	EACH(m, jo(answer, "Machines"))
		find_node(cl, add_listed(machines, &d, m));
	EACH(m, machines)
		if (!jo(m, "Seen") && record_same_driver(m, record))
			jset(m, "Seen",
			     json_pack("{s:s,s:o*}", "State", rc ? "unknown" : "gone", "Error",
			               rc ? json_string(err->msg) : NULL));
	return rc;
}

static int ask_named_driver(struct cli *c, const struct cluster *cl, struct inventory *inv, struct mesh_err *err)
{
	JSON_CLEAN options = NULL;
	int rc = driver_options_parse(flag_list(c, "driver-opt"), &options, err);

	if (rc || (!flag_given(c, "driver") && !flag_given(c, "driver-opt")))
		return rc;
	if (!flag_given(c, "driver"))
		return mesh_fail(err, MESH_E_USAGE, "--driver-opt needs --driver");
	if (!*inv->tag)
		return mesh_fail(err, MESH_E_USAGE,
		                 "--driver needs a cluster that answers, or its --tag, which the provider shows on "
		                 "each machine");
	JSON_CLEAN place = record_new("", &(struct driver){ flag_str(c, "driver"), inv->tag, options });
	return ask_driver(cl, inv->machines, place, err);
}

static const char *only_tag(const json_t *book)
{
	const char *tag = "";
	const json_t *e;
	size_t i;

	json_array_foreach(book, i, e) {
		if (*tag && *js(e, "Tag") && !streq(tag, js(e, "Tag")))
			return "";
		tag = *tag ? tag : js(e, "Tag");
	}
	return tag;
}

/* A daemon that the user has named and that is silent never stands for another cluster. */
static const char *choose_tag(const struct cli *c, const struct cluster *cl)
{
	const json_t *named = c->nargs ? book_find(cl->book, c->args[0]) : NULL;

	if (flag_given(c, "tag"))
		return flag_str(c, "tag");
	if (cl->c == c)
		return cluster_tag(cl);
	if (cluster_is_chosen(c))
		return js(record_of_host(cl->book, c->host), "Tag");
	if (*js(named, "Tag") || (named && !cl->c))
		return js(named, "Tag");
	return cl->c ? cluster_tag(cl) : only_tag(cl->book);
}

int inventory_open(struct cli *c, struct cluster *cl, struct inventory *inv, struct mesh_err *err)
{
	struct mesh_err *why = &inv->no_cluster, recorded;

	if (flag_given(c, "tag") && !driver_tag_valid(flag_str(c, "tag")))
		return mesh_fail(err, MESH_E_USAGE, "--tag '%s': must have only a-z and 0-9", flag_str(c, "tag"));
	why->code = cluster_open(c, cl, why);
	int rc = why->code ? reset(cl, err) : 0;
	if (rc)
		return rc;
	inv->tag = xstrdup(choose_tag(c, cl));
	bool book_was_tried = why->code == MESH_E_CLOSED && !cluster_is_chosen(c);
	if (*inv->tag && !streq(inv->tag, cluster_tag(cl)) && !book_was_tried)
		why->code = cluster_open_tag(cl, inv->tag, why);
	inv->machines = inventory_known(cl, inv->tag);
	rc = ask_named_driver(c, cl, inv, err);
	EACH(m, inv->machines)
		if (!rc && !jo(m, "Seen") && json_is_object(jo(m, "DriverOptions")))
			(void)ask_driver(cl, inv->machines, m, &recorded); /* its machines get the error */
	return rc;
}

void inventory_close(struct inventory *inv)
{
	json_decref(inv->machines);
	free(inv->tag);
}
