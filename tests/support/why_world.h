/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of "meshctl why": a store in memory, and records as nodes send them. All functions are static. */
#pragma once

#include <stdio.h>

#include "base/os/clock.h"
#include "control/model/json.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/why/why.h"
#include "tests/support/commit.h"

#define S NS_PER_SEC
#define NOW (100000 * S)

static struct store *store;
static struct store_tx *tx;
static struct why_facts facts;
static struct why_answer answer;
static struct md_service *web;
static unsigned tasks;

static const char *id(char kind, unsigned k)
{
	static char text[4][MESH_ID_LEN + 1];
	static unsigned next;
	snprintf(text[++next % 4], MESH_ID_LEN + 1, "%c%024u", kind, k);
	return text[next % 4];
}

/* members: those of the spec's TaskTemplate, with ' for ". */
static struct md_service *add_service(unsigned k, const char *name, const char *members)
{
	struct md_service *v = store_tx_create(tx, STORE_SERVICE, id('s', k));
	CLEAN_FREE char *json = xasprintf("{'Name':'%s','TaskTemplate':{%s}}", name, members);
	for (char *p = json; (p = strchr(p, '\''));)
		*p = '"';
	assert_int_equal(md_json_decode(&md_service_spec_schema, &v->spec, json, strlen(json), NULL, NULL), 0);
	if (!v->spec.task.container)
		v->spec.task.container = XNEW(struct md_container_spec);
	v->spec_version.index = 1;
	return v;
}

/* A task of slot 1 on n1 that was created so many seconds ago. */
static struct md_task *add_task(const struct md_service *v, int state, int64_t age_s)
{
	struct md_task *t = store_tx_create(tx, STORE_TASK, id('t', ++tasks));
	sch_copy(&md_task_spec_schema, &t->spec, &v->spec.task);
	mesh_id_set(t->service.s, v->meta.id);
	if (state >= MD_TASK_ASSIGNED)
		mesh_id_set(t->node.s, id('n', 1));
	t->service_name = xstrdup(v->spec.name);
	t->slot = 1;
	t->spec_version = v->spec_version;
	t->meta.created_at = NOW - age_s * S;
	t->status = (struct md_task_status){ .state = state, .timestamp = t->meta.created_at + S };
	t->desired_state = state > MD_TASK_RUNNING ? MD_TASK_SHUTDOWN : MD_TASK_RUNNING;
	return t;
}

static inline struct md_task *add_exit(const struct md_service *v, int code, int64_t age_s)
{
	struct md_task *t = add_task(v, MD_TASK_FAILED, age_s);
	t->status.err = xasprintf("task: non-zero exit (%d)", code);
	t->status.cause = CAUSE_EXIT;
	t->status.container = XNEW(struct md_container_status);
	t->status.container->exit_code = code;
	return t;
}

static int send_record(const char *node, const struct md_task *t, const char *text)
{
	struct map asked = { 0 };
	CLEAN_FREE char *json = xstrdup(text), *own = xstrdup(t->node.s);
	for (char *p = json; (p = strchr(p, '\''));)
		*p = '"';
	map_put(&asked, t->meta.id, own);
	int rc = why_facts_add(&facts, &asked, node, json, strlen(json));
	map_fini(&asked);
	return rc;
}

static inline void report(const struct md_task *t, const char *members)
{
	CLEAN_FREE char *json = xasprintf("{'Task':{'ID':'%s',%s}}", t->meta.id, members);
	assert_int_equal(send_record(t->node.s, t, json), 0);
}

static int setup(void **)
{
	store = store_new();
	tx = store_tx_new(store, NOW);
	for (unsigned k = 1; k <= 2; k++) {
		struct md_node *n = store_tx_create(tx, STORE_NODE, id('n', k));
		struct md_network *net = store_tx_create(tx, STORE_NETWORK, id('o', k));
		n->status.state = MD_NODE_READY;
		n->description.hostname = xasprintf("n%u", k);
		n->description.resources.nano_cpus = 2 * S;
		net->spec.name = xasprintf("net%u", k);
	}
	return 0;
}

static int teardown(void **)
{
	store_tx_free(tx);
	store_free(store);
	why_facts_fini(&facts);
	sch_clear(&why_answer_schema, &answer);
	return 0;
}

static inline void anew(void)
{
	teardown(NULL);
	setup(NULL);
}

/* Returns the findings, one in each line: "error crash: text|evidence|mend|commands". */
static const char *assess(const char *name)
{
	static const char *const severities[] = { "ok", "info", "warning", "error" };
	static struct buf text;
	struct why_subject subject;
	if (store_tx_changes(tx)) {
		commit_tx(store, tx);
		tx = store_tx_new(store, NOW);
	}
	assert_int_equal(why_subject_find(store, name, WHY_CLUSTER, &subject, NULL), 0);
	sch_clear(&why_answer_schema, &answer);
	why_assess(store, &subject, &facts, NULL, NOW, &answer);
	why_subject_fini(&subject);
	buf_clear(&text);
	for (const struct finding *f = answer.findings.v; f < answer.findings.v + answer.findings.n; f++) {
		buf_printf(&text, "%s %s: %s", severities[f->severity], f->cause, f->text);
		for (size_t i = 0; i < f->evidence.n; i++)
			buf_printf(&text, "|%s", f->evidence.v[i]);
		buf_printf(&text, "|%s", f->mend ? f->mend : "");
		for (size_t i = 0; i < f->commands.n; i++)
			buf_printf(&text, "|%s", f->commands.v[i]);
		for (size_t i = 0; i < f->lines.n; i++)
			buf_printf(&text, "|%s", f->lines.v[i]);
		buf_puts(&text, "\n");
	}
	return buf_str(&text);
}

/* The findings begin with first, and contain part. */
static inline void expect(const char *name, const char *first, const char *part)
{
	const char *text = assess(name);
	if (strncmp(text, first, strlen(first)) || !strstr(text, part))
		fail_msg("want \"%s\" and \"%s\", got: %s", first, part, text);
}

/* The node's clock stands at 100 s. */
static inline void report_outcomes(const char *node, const struct md_task *t, const char *members)
{
	CLEAN_FREE char *json = xasprintf("{'Outcomes':{'TaskID':'%s','Now':100000,%s}}", t->meta.id, members);
	assert_int_equal(send_record(node, t, json), 0);
}

#define LASTS "{'Count':9,'First':80000,'Last':99000,'Gap':1000}"
#define OVER "{'Count':9,'First':1000,'Last':9000,'Gap':1000}"

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)
