/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A machine is in lab.json before anything else of it exists, and until all of it is gone. Its ID is its token. */
#include "cli/lab/driver/verbs.h"

#include <string.h>
#include <sys/utsname.h>

#include "cli/core/api.h"
#include "cli/lab/driver/place.h"
#include "cli/lab/driver/request.h"
#include "cli/machine/driver/driver.h"

#define REQUEST_MAX_BYTES 65536
#define START_MS 60000

static int count_machines(const struct lab *l)
{
	int n = 0;

	for (int k = 1; k <= LAB_NODES_MAX; k++)
		n += *l->machines[k].name != 0;
	return n;
}

/* The token "" finds a free number. 0: none. */
static int find_token(const struct lab *l, const char *token)
{
	for (int k = l->nodes + 1; k <= LAB_NODES_MAX; k++)
		if (streq(l->machines[k].token, token))
			return k;
	return 0;
}

static json_t *machine_encode(const struct lab *l, int node)
{
	const struct lab_machine *m = &l->machines[node];
	const char *state = !m->complete ? "pending" : lab_daemon_pid(l, node) > 0 ? "running" : "stopped";
	char addr[LAB_STR], sock[LAB_STR];

	lab_address(l, node, addr);
	lab_socket(l, node, sock);
	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "ID", m->token, "Name", m->name, "Cluster",
	                 m->cluster, "Pool", m->pool, "Token", m->token, "State", state, "Address", addr,
	                 "PrivateAddress", addr, "Socket", sock);
}

/* A lab that does not exist is one without nodes that is not ready. */
static int load(const struct lab_request *r, struct lab *l, struct mesh_err *err)
{
	int rc = lab_load(r->lab, l, err);

	return rc == MESH_E_NOT_FOUND ? 0 : rc;
}

static int check_can_grow(const struct lab_request *r, const struct lab *l, struct mesh_err *err)
{
	if (l->topology != LAB_FLAT)
		return mesh_fail(err, DRIVER_REFUSED, "lab '%s' has the topology %s, and machines need flat", l->name,
		                 lab_topology_names.names[l->topology]);
	if (l->nodes && !l->ready)
		return mesh_fail(err, DRIVER_REFUSED, "`meshctl lab up` has not completed lab '%s'", l->name);
	if (l->ready && r->ipv6 && !l->ipv6)
		return mesh_fail(err, DRIVER_REFUSED, "lab '%s' exists, and uses IPv4", l->name);
	return 0;
}

/* Returns the number of the machine that the request has made before, or a free one. */
static int choose_node(const struct lab_request *r, const struct lab *l, struct mesh_err *err)
{
	int node = find_token(l, r->machine.token) ?: lab_node_find(l, r->machine.name);

	if (node >= 0 && !streq(l->machines[node].cluster, r->machine.cluster))
		return mesh_fail(err, DRIVER_REFUSED, "lab '%s' has another node '%s'", l->name, r->machine.name);
	if (node >= 0)
		return node;
	if (count_machines(l) >= r->quota)
		return mesh_fail(err, DRIVER_REFUSED, "lab '%s' has reached its quota of machines, %d", l->name,
		                 r->quota);
	return find_token(l, "") ?: mesh_fail(err, DRIVER_REFUSED, "a lab has at most %d nodes", LAB_NODES_MAX);
}

static int make_lab(const struct lab_request *r, struct lab *l, struct mesh_err *err)
{
	fprintf(stderr, "making lab '%s'\n", l->name);
	l->ipv6 = r->ipv6;
	snprintf(l->data_plane, sizeof(l->data_plane), "%s", r->machine.data_plane);
	int rc = lab_sweep_remains(l, err);
	if (!rc)
		rc = lab_net_up(l, err);
	l->ready = !rc;
	return rc;
}

static int make_node(struct lab *l, int node, struct mesh_err *err)
{
	int rc = lab_save(l, err);

	if (!rc) /* an interrupted call may have left a part */
		rc = lab_sweep_node(l, node, err);
	if (!rc)
		rc = lab_net_add(l, node, err);
	if (!rc)
		rc = lab_daemon_start(l, node, err);
	l->machines[node].complete = true;
	return rc ? rc : lab_save(l, err);
}

/* Returns its number. */
static int start_machine(const struct lab_request *r, struct lab *l, struct mesh_err *err)
{
	CLEAN_CLOSE int lock = lab_lock(err);
	int rc = lock < 0 ? lock : load(r, l, err);

	if (!rc)
		rc = check_can_grow(r, l, err);
	int node = rc ? rc : choose_node(r, l, err);
	if (node < 0)
		return node;
	if (!l->ready && (rc = make_lab(r, l, err)))
		return rc;
	if (!*l->machines[node].name)
		l->machines[node] = r->machine;
	rc = l->machines[node].complete ? lab_daemon_start(l, node, err) : make_node(l, node, err);
	return rc ? rc : node;
}

static int create(const struct lab_request *r, json_t *answer, struct mesh_err *err)
{
	struct lab l;
	int node = start_machine(r, &l, err);
	int rc = node < 0 ? node : lab_daemon_wait(&l, node, START_MS, err);

	if (!rc)
		json_object_update_new(answer, machine_encode(&l, node));
	return rc;
}

static void describe(const struct lab_request *r, const json_t *options, json_t *answer)
{
	double cpus = r->machine.nano_cpus ? (double)r->machine.nano_cpus / 1e9 : (double)sysconf(_SC_NPROCESSORS_ONLN);
	json_int_t memory = r->machine.memory_bytes ?: sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
	struct utsname host;

	(void)uname(&host); /* cannot fail with a valid buffer */
	jset(answer, "Size",
	     json_pack("{s:f,s:I,s:s}", "CPUs", cpus, "MemoryBytes", memory, "Architecture", host.machine));
	jset(answer, "Installed", json_true());
	jset(answer, "Options.lab", json_string(r->lab));
	json_object_update(jo(answer, "Options"), (json_t *)options);
}

static int list(const struct lab_request *r, const json_t *request, json_t *answer, struct mesh_err *err)
{
	struct lab l;
	int rc = load(r, &l, err);

	if (rc)
		return rc;
	jset(answer, "Machines", json_array());
	for (int k = 1; k <= LAB_NODES_MAX; k++)
		if (streq(l.machines[k].cluster, r->machine.cluster))
			json_array_append_new(jo(answer, "Machines"), machine_encode(&l, k));
	if (!jb(request, "Describe"))
		return 0;
	describe(r, jo(request, "Options"), answer);
	return check_can_grow(r, &l, err);
}

static int remove_machine(const struct lab_request *r, const char *id, struct mesh_err *err)
{
	struct lab l;
	CLEAN_CLOSE int lock = lab_lock(err);
	int rc = lock < 0 ? lock : lab_load(r->lab, &l, err);

	if (rc == MESH_E_NOT_FOUND)
		(void)rmdir(LAB_RUN); /* the lock has made it, unless it has other labs */
	if (rc)
		return rc == MESH_E_NOT_FOUND ? 0 : rc;
	if (!*id)
		return l.nodes || count_machines(&l) ? 0 : lab_sweep(l.name, err);
	int node = find_token(&l, id);
	if (!node)
		return 0;
	if (!streq(l.machines[node].cluster, r->machine.cluster))
		return mesh_fail(err, DRIVER_REFUSED, "machine %s does not have this cluster's tag", id);
	l.machines[node].complete = false;
	rc = lab_save(&l, err);
	if (!rc)
		rc = lab_sweep_node(&l, node, err);
	l.machines[node] = (struct lab_machine){ 0 };
	return rc ? rc : lab_save(&l, err);
}

static int serve(const char *verb, const json_t *request, json_t *answer, struct mesh_err *err)
{
	struct lab_request r;

	if (lab_request_parse(request, streq(verb, "create"), &r, err))
		return DRIVER_REFUSED;
	if (geteuid())
		return mesh_fail(err, DRIVER_REFUSED, "a lab has namespaces and mounts: run this as root");
	if (!*r.lab)
		place_default(r.machine.cluster, r.lab);
	if (streq(verb, "list"))
		return list(&r, request, answer, err);
	if (place_leave_node(err))
		return DRIVER_REFUSED;
	return streq(verb, "create") ? create(&r, answer, err) : remove_machine(&r, js(request, "ID"), err);
}

static int run_driver(struct cli *c, struct mesh_err *err)
{
	const char *verb = c->args[0];
	char text[REQUEST_MAX_BYTES];

	if (!streq(verb, "create") && !streq(verb, "list") && !streq(verb, "remove"))
		return mesh_fail(err, MESH_E_USAGE, "'%s': must be create, list or remove", verb);
	JSON_CLEAN request = json_loadb(text, fread(text, 1, sizeof(text), stdin), 0, NULL);
	JSON_CLEAN answer = json_object();
	int rc = serve(verb, request, answer, err);
	if (rc == DRIVER_REFUSED) {
		fprintf(stderr, "%s\n", err->msg);
		return DRIVER_EXIT_REFUSED;
	}
	CLEAN_FREE char *line = json_line(answer);
	if (!rc)
		puts(line);
	return rc;
}

const struct command cmd_lab_driver = {
	.name = "driver",
	.usage = "create|list|remove",
	.summary = "Answer a request to the machine driver lab",
	.run = run_driver,
	.min = 1,
	.max = 1,
	.local = true,
	.hidden = true,
};
