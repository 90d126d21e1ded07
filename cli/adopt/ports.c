/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/ports.h"

#include <netdb.h>

#include "base/net/ip_addr.h"
#include "cli/adopt/plan/probes.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/core/units.h"

/* All nodes learn of a task within this time after it listens. */
#define SPREAD_SECONDS 10
#define SHOWN_MAX 20

/* ---- connecting ---- */

/* The addresses to which ssh connects from here. A provider's NAT hides the public one from the machine itself. */
static void add_dialed(struct host *h, json_t *addresses)
{
	const struct remote *r = &host_machine(h)->at;
	CLEAN_STRS struct str_list args = { 0 };
	CLEAN_BUF struct buf said = { 0 };
	struct addrinfo *found = NULL;
	char host[NI_MAXHOST];

	strs_add(&args, "ssh");
	remote_options(r, &args);
	strs_add(&args, "-G");
	strs_add(&args, "--");
	strs_add(&args, r->target);
	CLEAN_FREE const char **argv = xcalloc(args.n + 1, sizeof(*argv));
	memcpy(argv, args.v, args.n * sizeof(*argv));
	if (program_run(argv, &(struct buf){ 0 }, true, &said, NULL))
		return;

	const char *line = strstr(buf_str(&said), "\nhostname ");
	if (!line || strstr(buf_str(&said), "\nproxyjump ") || strstr(buf_str(&said), "\nproxycommand ") ||
	    sscanf(line, " hostname %255s", host) != 1 || getaddrinfo(host, NULL, NULL, &found))
		return;
	for (const struct addrinfo *x = found; x; x = x->ai_next)
		if (!getnameinfo(x->ai_addr, x->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST) &&
		    !ip_text_is_loopback(host))
			jadd_once(addresses, host);
	freeaddrinfo(found);
}

/* Gives Open to the probes of h's ports that come from the machine `from`, or from this computer. */
static int connect_from(struct host *h, const char *from, struct mesh_err *err)
{
	json_t *probes = h->a->probes;
	CLEAN_STRS struct str_list words = { 0 };
	JSON_CLEAN open = NULL;

	EACH(p, probes) {
		if (!streq(js(p, "Machine"), host_name(h)) || !streq(js(p, "From"), from))
			continue;
		json_object_set_new(p, "Open", json_false());
		strs_addf(&words, "%zu", p_i);
		strs_add(&words, js(p, "Address"));
		strs_addf(&words, "%.0f", jf(p, "Port"));
	}
	if (!words.n)
		return 0;
	struct host *other = host_find(h->a, from);
	int rc = other ? host_step(other, "connects", &words, &open, err) : local_step("connects", &words, &open, err);
	EACH(number, open)
		json_object_set_new(json_array_get(probes, (size_t)ji(number, "")), "Open", json_true());
	return rc;
}

static int connect_locally(struct host *h, struct mesh_err *err)
{
	return connect_from(h, host_name(h), err);
}

static int connect_from_others(struct host *h, struct mesh_err *err)
{
	int rc = connect_from(h, "", err);

	for (size_t i = 0; !rc && i < h->a->hosts.len; i++)
		rc = i == h->index ? 0 : connect_from(h, host_name(h->a->hosts.data[i]), err);
	return rc;
}

/* A port looks closed until its program listens. So the others connect after each machine has shown that it serves its ports. */
static int connect_all(struct adoption *a, struct mesh_err *err)
{
	return hosts_each(a, connect_locally, err) ?: hosts_each(a, connect_from_others, err);
}

static void plan_probes(struct adoption *a)
{
	EACH(m, jo(a->survey, "Machines"))
		add_dialed(a->hosts.data[m_i], jarray(m, "Dialed"));
	json_decref(a->probes);
	a->probes = probes_plan(a->survey, a->plan);
}

/* ---- before ---- */

int ports_describe(struct adoption *a, struct mesh_err *err)
{
	plan_probes(a);
	int rc = hosts_each(a, connect_from_others, err);
	probes_describe(a->probes, a->plan);
	return rc;
}

static const char *client_address(const struct adoption *a)
{
	return js(a->hosts.data[0]->look, "Client");
}

int ports_record(struct adoption *a, struct mesh_err *err)
{
	plan_probes(a);
	int rc = connect_all(a, err);
	JSON_CLEAN record = json_pack("{s:s,s:O}", "Client", client_address(a), "Probes", a->probes);
	probes_describe(a->probes, a->plan);
	return rc ?: record_store(a, RECORD_PORTS, record, err);
}

/* ---- after ---- */

/* A firewall may treat another computer differently, so the probes of the first one count only from its address. */
static json_t *repeatable(struct adoption *a, const json_t *record)
{
	bool same = streq(js(record, "Client"), client_address(a));
	json_t *probes = json_array();

	EACH(p, jo(record, "Probes"))
		if (same || *js(p, "From"))
			json_array_append(probes, p);
	if (json_array_size(probes) < json_array_size(jo(record, "Probes")))
		fprintf(stderr, "The adoption began at %s, so only the nodes connect to the ports.\n",
		        js(record, "Client"));
	return probes;
}

static double seconds_since(int64_t ns)
{
	return (double)(clock_wall_ns() - ns) / 1e9;
}

/* A port that has opened is told at once. One that has closed gets time, because its program may still be starting. */
static int await_same(struct adoption *a, const json_t *before, struct mesh_err *err)
{
	int64_t timeout_ns = a->late.code ? 0 : flag_int(a->c, "timeout");
	struct poller poller = { .interval_ns = NS_PER_SEC, .deadline_ns = poller_deadline(timeout_ns) };
	int64_t starting_ns = clock_wall_ns();

	for (bool told = false;; poller_sleep(&poller)) {
		bool opened = false;
		int rc = connect_all(a, err);
		json_t *changed = probes_changed(before, a->probes);
		jset(a->plan, "ChangedPorts", changed);
		EACH(p, changed) {
			opened |= jb(p, "Open");
			if (!probe_is_local(p))
				continue;
			starting_ns = clock_wall_ns();
			if (!told)
				adoption_say(a, "Waiting for port %.0f of %s", jf(p, "Port"), js(p, "Of"));
			told = true;
		}
		if (rc || !json_array_size(changed) || opened || poller_expired(&poller) ||
		    seconds_since(starting_ns) > SPREAD_SECONDS)
			return rc;
	}
}

static int fail_with_changes(const json_t *changed, struct mesh_err *err)
{
	size_t n = json_array_size(changed);

	EACH(p, changed) {
		CLEAN_FREE char *line = probe_change_format(p);
		if (p_i < SHOWN_MAX)
			fprintf(stderr, "%s\n", line);
	}
	if (n > SHOWN_MAX)
		fprintf(stderr, "and %zu more, which --format json lists\n", n - SHOWN_MAX);
	return mesh_fail(err, MESH_E_CONFLICT, "published ports have opened or closed");
}

int ports_compare(struct adoption *a, struct mesh_err *err)
{
	struct host *first = a->hosts.data[0];
	JSON_CLEAN record = NULL;
	int rc = host_step(first, "load " RECORD_PORTS " 2>/dev/null || echo {}", NULL, &record, err);
	JSON_CLEAN before = repeatable(a, record);

	if (rc || !jo(record, "Probes"))
		return rc;
	if (json_array_size(before))
		adoption_say(a, "Comparing the published ports");
	json_decref(a->probes);
	a->probes = json_deep_copy(before);
	if ((rc = await_same(a, before, err)))
		return rc;
	if (json_array_size(jo(a->plan, "ChangedPorts")))
		return fail_with_changes(jo(a->plan, "ChangedPorts"), err);

	if (json_array_size(before))
		adoption_say(a, "They are as before.");
	/* The ports of a service that is late may still open. */
	return a->late.code ? 0 : host_do(first, "unmark", RECORD_PORTS, err);
}
