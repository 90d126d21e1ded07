/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tests of certificates share this store, its virtual time, and a second authority that plays the ACME server. */
#pragma once

#include <stdio.h>

#include "base/os/clock.h"
#include "control/features/door/certs/certs.h"
#include "control/features/door/certs/dns.h"
#include "control/features/door/certs/failure.h"
#include "control/features/door/helpers/acme/acme.h"
#include "control/features/door/certs/requests.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/certs/wishes.h"
#include "control/features/door/objects.h"
#include "control/features/door/x509/authority.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/why/why.h"
#include "tests/support/commit.h"

#define MINUTE (60 * NS_PER_SEC)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define START (1800000000 * NS_PER_SEC)
#define SHOP "shop.meshd.org" /* public; nothing here opens a connection */
#define WILDCARD "*.meshd.org"
#define STAGING "https://acme-staging-v02.api.letsencrypt.org/directory"
#define PRIVATE_CA "https://ca.test/directory"
#define PROBLEM(type, detail)                                                                                          \
	"uacme: the server reported the following error:\n{\n    \"type\": \"urn:ietf:params:acme:error:" type         \
	"\",\n    \"detail\": \"" detail "\",\n    \"status\": 400\n}\nuacme: failed to authorize order\n"
#define REFUSED PROBLEM("connection", "Get \\\"http://shop/\\\": connection refused")

static struct {
	struct store *s;
	struct mesh_rng rng;
	struct certs_leader leader;
	struct map orders; /* that run */
	struct bytes other_authority;
	struct mesh_err err;
	int64_t now, next;
	bool has_routes, obsolete;
	unsigned begun, steps;
} w;

static bool has_routes(void *)
{
	return w.has_routes;
}

static struct store_tx *begin(void)
{
	return store_tx_new(w.s, w.now);
}

static void *create(struct store_tx *tx, enum store_kind kind)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(&w.rng, id);
	return store_tx_create(tx, kind, id);
}

static void on_store(void *, const struct store_event *ev)
{
	if (certs_concerns(ev))
		w.next = 0;
}

static int setup(void **)
{
	memset(&w, 0, sizeof(w));
	w.s = store_new();
	w.now = START;
	w.has_routes = true;
	mesh_rng_seed(&w.rng, 1);
	w.leader = (struct certs_leader){
		.rng = &w.rng, .public_acme = true, .orders = &w.orders, .has_routes = has_routes
	};
	struct store_tx *tx = begin();
	((struct md_cluster *)create(tx, STORE_CLUSTER))->level = store_level_known;
	commit_tx(w.s, tx);
	store_watch(w.s, on_store, NULL);
	return authority_make("other", w.now, &w.other_authority, NULL);
}

static int teardown(void **)
{
	store_free(w.s);
	map_fini(&w.orders);
	authority_wipe(&w.other_authority);
	return 0;
}

/* Steps only when the leader would: after a change that concerns it, and at the time that it has asked for. */
static void run_until(int64_t end)
{
	for (unsigned n = 0; w.next <= end; n++) {
		struct str_list hosts = { 0 };
		assert_true(n < 500);
		w.now = w.next > w.now ? w.next : w.now;
		struct store_tx *tx = begin();
		w.next = certs_step(tx, &w.leader, &hosts);
		commit_tx(w.s, tx);
		for (size_t i = 0; i < hosts.n; i++)
			assert_null(map_put(&w.orders, hosts.v[i], &w));
		assert_true(w.orders.count <= CERTS_ORDERS_MAX);
		w.begun += hosts.n;
		w.steps++;
		strs_clear(&hosts);
	}
	w.now = end;
}

static void run(int64_t ns)
{
	run_until(w.now + ns);
}

/* Returns how long it has taken until an order runs. */
static int64_t await_order(void)
{
	int64_t from = w.now;
	while (!w.orders.count) {
		assert_true(w.next != INT64_MAX);
		run_until(w.next > w.now ? w.next : w.now);
	}
	return w.now - from;
}

static void finish(const char *host, struct bytes pem, const char *words)
{
	struct store_tx *tx = begin();
	(void)certs_finish(tx, &(struct certs_result){ host, certs_directory(w.s, true), pem, words, w.obsolete });
	commit_tx(w.s, tx);
	assert_non_null(map_del(&w.orders, host));
	run(0);
}

static void refuse(const char *host, const char *words)
{
	finish(host, (struct bytes){ 0 }, words);
}

static struct bytes foreign(const char *host, int64_t from, int64_t to)
{
	struct bytes pem = { 0 };
	assert_int_equal(authority_sign(&w.other_authority, host, w.now + from, w.now + to, &pem, NULL), 0);
	return pem;
}

static void answer(const char *host, struct bytes pem)
{
	finish(host, pem, NULL);
	authority_wipe(&pem);
}

static void grant(const char *host)
{
	answer(host, foreign(host, 0, 90 * DAY));
}

static void set_label(const char *service, const char *key, const char *value)
{
	const struct md_service *have = store_by_name(w.s, STORE_SERVICE, service);
	struct store_tx *tx = begin();
	struct md_service *v = have ? store_tx_edit(tx, STORE_SERVICE, have->meta.id) : create(tx, STORE_SERVICE);
	str_set(&v->spec.name, service);
	smap_set(&v->spec.labels, key, value);
	commit_tx(w.s, tx);
}

static void route(const char *service, const char *hosts)
{
	set_label(service, MD_LABEL_HTTP_HOST, hosts);
	run(0);
}

static void remove_service(const char *service)
{
	struct store_tx *tx = begin();
	store_tx_delete(tx, STORE_SERVICE, ((const struct md_meta *)store_by_name(w.s, STORE_SERVICE, service))->id);
	commit_tx(w.s, tx);
	run(0);
}

/* Takes data. */
static void add_secret(const char *name, struct bytes data)
{
	struct store_tx *tx = begin();
	((struct md_secret *)create(tx, STORE_SECRET))->spec =
		(struct md_secret_spec){ .name = xstrdup(name), .data = data };
	commit_tx(w.s, tx);
}

#define REQUEST(call)                                                                                                  \
	({                                                                                                             \
		struct store_tx *tx = begin();                                                                         \
		int rc = (call);                                                                                       \
		if (rc)                                                                                                \
			store_tx_free(tx);                                                                             \
		else                                                                                                   \
			commit_tx(w.s, tx);                                                                            \
		run(0);                                                                                                \
		rc;                                                                                                    \
	})
#define CONFIGURE(...) REQUEST(certs_configure(tx, &(struct md_acme_settings){ __VA_ARGS__ }, &w.err))
#define TEXT(s) ((char[]){ s })

static const struct md_certificate *cert(const char *host)
{
	assert_non_null(certs_of(w.s, host));
	return certs_of(w.s, host)->certificate;
}

static uint64_t version(const char *host)
{
	return certs_of(w.s, host)->meta.version.index;
}

#define assert_is(host, source_, state)                                                                                \
	do {                                                                                                           \
		assert_string_equal(certs_state_names.names[certs_state_of(certs_of(w.s, host), w.now)], state);       \
		assert_int_equal(cert(host)->source, source_);                                                         \
	} while (0)

static void assert_has(const char *text, const char *part)
{
	if (!text || !strstr(text, part))
		fail_msg("'%s' lacks '%s'", text, part);
}

/* Do the nodes serve host with the certificate of whose? */
static bool served_with(const char *host, const char *whose)
{
	struct door_change change = { 0 };
	CLEAN_FREE char *key = xasprintf("C/%s", certs_of(w.s, host)->meta.id);
	bool sent = world_object(w.s, key, WORLD_NODE_UP, &change) && strs_has(&change.cert->hosts, host) &&
	            bytes_equal(&change.cert->pem, &certs_of(w.s, whose)->spec.data);
	sch_clear(&door_change_schema, &change);
	return sent;
}

static bool nodes_get(const char *host)
{
	return served_with(host, host);
}

static void assert_why(const char *service, int severity, const char *text, const char *mend)
{
	struct why_subject subject;
	struct why_answer a;
	size_t i = 0;
	assert_int_equal(why_subject_find(w.s, service, WHY_SERVICE, &subject, NULL), 0);
	why_assess(w.s, &subject, NULL, NULL, w.now, &a);
	while (i < a.findings.n && !streq(a.findings.v[i].cause, "certificate"))
		i++;
	assert_int_equal(i < a.findings.n ? a.findings.v[i].severity : FINDING_OK, severity);
	if (text)
		assert_has(a.findings.v[i].text, text);
	if (mend)
		assert_has(a.findings.v[i].mend, mend);
	sch_clear(&why_answer_schema, &a);
	why_subject_fini(&subject);
}
