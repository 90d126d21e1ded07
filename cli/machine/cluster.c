/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/cluster.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/core/units.h"

#define LOCAL "unix:///run/mesh/mesh.sock"

int node_rank(const json_t *node)
{
	return jb(node, "ManagerStatus.Leader")
	               ? 2
	               : jo(node, "ManagerStatus") || !strcmp(js(node, "Spec.Role"), "manager");
}

const json_t *cluster_node(const struct cluster *cl, const char *id)
{
	const json_t *n;
	size_t i;

	json_array_foreach(cl->nodes, i, n)
		if (!strcmp(js(n, "ID"), id))
			return n;
	return NULL;
}

size_t cluster_managers(const struct cluster *cl)
{
	const json_t *n;
	size_t i, count = 0;

	json_array_foreach(cl->nodes, i, n)
		count += node_rank(n) > 0;
	return count;
}

unsigned cluster_data_path_port(const struct cluster *cl)
{
	return (unsigned)ji(cl->info, "Swarm.Cluster.DataPathPort");
}

void clock_between(int64_t t0, int64_t t1, int64_t first, int64_t last, int64_t *ahead, int64_t *error)
{
	int64_t most = first - t0, least = last - t1; /* it was read after t0 and before t1 */

	*ahead = least / 2 + most / 2;
	*error = most > least ? (most - least) / 2 : 0;
}

static json_t *by_rank(json_t *nodes)
{
	json_t *sorted = json_array();

	for (int rank = 0; rank <= 2; rank++)
		EACH(n, nodes)
			if (node_rank(n) == rank)
				json_array_append(sorted, n);
	return sorted;
}

int cluster_refresh(struct cluster *cl, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	JSON_CLEAN info = NULL;
	JSON_CLEAN networks = NULL;
	int64_t t0 = clock_wall_ns(), time;
	int rc = api_get(cl->c, &info, err, "/info");

	if (!rc && !parse_time(js(info, "SystemTime"), &time))
		clock_between(t0, clock_wall_ns(), time, time, &cl->ahead, &cl->error);
	if (!rc)
		rc = api_get(cl->c, &nodes, err, "/nodes");
	if (!rc)
		rc = api_get(cl->c, &networks, err, "/networks");
	if (rc)
		return rc;
	json_decref(cl->info);
	json_decref(cl->nodes);
	json_decref(cl->networks);
	cl->info = json_incref(info);
	cl->nodes = by_rank(nodes);
	cl->networks = json_incref(networks);
	return 0;
}

int cluster_label(struct cluster *cl, const char *id, const struct str_list *labels, struct mesh_err *err)
{
	JSON_CLEAN node = NULL;
	int rc = labels->n ? api_get(cl->c, &node, err, "/nodes/%s", id) : 0;

	if (rc || !labels->n)
		return rc;
	json_t *spec = jo(node, "Spec");
	if (!json_is_object(jo(spec, "Labels")))
		json_object_set_new(spec, "Labels", json_object());
	for (size_t i = 0; i < labels->n; i++) {
		const char *eq = strchr(labels->v[i], '=');
		CLEAN_FREE char *key = eq ? xstrndup(labels->v[i], (size_t)(eq - labels->v[i])) : xstrdup(labels->v[i]);
		json_object_set_new(jo(spec, "Labels"), key, json_string(eq ? eq + 1 : ""));
	}
	return api_post(cl->c, spec, NULL, err, "/nodes/%s/update?version=%lld", id,
	                (long long)ji(node, "Version.Index"));
}

static void disconnect(struct cluster *cl)
{
	if (cl->c == &cl->own) {
		remote_api_fini(&cl->own);
		remote_fini(&cl->via);
	}
	cl->c = NULL;
}

int cluster_through(const struct remote *r, struct cluster *cl, struct mesh_err *err)
{
	disconnect(cl);
	cl->via = (struct remote){ .target = xstrdup(r->target), .socket = xstrdup(r->socket), .borrowed = true };
	for (size_t i = 0; i < r->options.n; i++)
		strs_add(&cl->via.options, r->options.v[i]);
	cl->c = &cl->own;
	int rc = remote_api(&cl->via, &cl->own, err);
	if (!rc)
		rc = cluster_refresh(cl, err);
	if (rc)
		disconnect(cl);
	return rc;
}

int cluster_through_book(struct cluster *cl, const char *id, struct mesh_err *err)
{
	struct mesh_err last = { 0 };
	const char *tried = "";
	const json_t *m;
	size_t i;

	disconnect(cl);
	json_array_foreach(cl->book, i, m) {
		if (!streq(js(m, "Cluster"), id) || !*js(m, "Target"))
			continue;
		tried = js(m, "Target");
		struct remote r;
		book_remote(m, false, &r);
		int rc = cluster_through(&r, cl, &last);
		r.borrowed = !rc; /* cl has the connection now */
		cl->via.borrowed = false;
		remote_fini(&r);
		if (!rc)
			return 0;
	}
	return mesh_fail(
		err, MESH_E_CLOSED,
		"no manager among the machines that were added from here answers. `machine add --init` begins a "
		"new cluster, and `machine rm --force` forgets a machine. The last one, %s: %s",
		tried, last.msg);
}

bool host_is_lab(const char *host)
{
	return !fnmatch("unix:///run/mesh/*/n*.sock", host, FNM_PATHNAME);
}

/* *out: a node of the book, or NULL. All of them must be of one cluster. */
static int first_node(const json_t *book, bool with_labs, const json_t **out, struct mesh_err *err)
{
	const json_t *m;
	size_t i;

	*out = NULL;
	json_array_foreach(book, i, m) {
		if (!*js(m, "Cluster") || (!with_labs && host_is_lab(js(m, "Target"))))
			continue;
		if (*out && !streq(js(m, "Cluster"), js(*out, "Cluster"))) {
			CLEAN_FREE char *one = remote_url(js(*out, "Target")), *other = remote_url(js(m, "Target"));
			return mesh_fail(err, MESH_E_USAGE,
			                 "the machines that were added from here belong to several clusters: choose "
			                 "one with -H %s or -H %s",
			                 one, other);
		}
		*out = *out ? *out : m;
	}
	return 0;
}

bool cluster_is_chosen(const struct cli *c)
{
	return !streq(c->host, LOCAL);
}

int cluster_find(struct cli *c, bool with_labs, struct cluster *cl, struct mesh_err *err)
{
	struct mesh_err ignored = { 0 };
	JSON_CLEAN info = NULL;
	bool asked = with_labs || !host_is_lab(c->host), chosen = asked && cluster_is_chosen(c);
	const json_t *known;
	int rc = book_read(&cl->book, err);

	if (rc)
		return rc;
	rc = asked ? api_get(c, &info, chosen ? err : &ignored, "/info") : 0;
	if (rc && chosen)
		return rc;
	const char *state = rc ? "" : js(info, "Swarm.LocalNodeState");
	if (*state && !streq(state, "inactive")) {
		cl->c = c;
		return cluster_refresh(cl, err);
	}
	if (chosen)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the daemon at %s is in no cluster: begin one there with `meshctl swarm init`",
		                 c->host);

	cl->idle_here = asked && !rc;
	if (first_node(cl->book, with_labs, &known, err))
		return MESH_E_USAGE;
	return known ? cluster_through_book(cl, js(known, "Cluster"), err) : 0;
}

int cluster_open(struct cli *c, struct cluster *cl, struct mesh_err *err)
{
	int rc = cluster_find(c, true, cl, err);

	if (rc || cl->c || !cl->idle_here)
		return rc;
	return mesh_fail(err, MESH_E_INVALID,
	                 "this machine runs meshd, but is in no cluster. To make it the first node: meshctl "
	                 "swarm init. To begin a cluster on another machine: meshctl machine add --init "
	                 "[user@]host");
}

void cluster_close(struct cluster *cl)
{
	disconnect(cl);
	json_decref(cl->book);
	json_decref(cl->info);
	json_decref(cl->nodes);
	json_decref(cl->networks);
	*cl = (struct cluster){ 0 };
}
