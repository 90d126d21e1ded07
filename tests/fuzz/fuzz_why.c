/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node's record for "meshctl why", assessed for a task in the state that the first byte selects, alone or with the cluster. */
#include <stdint.h>
#include <stdlib.h>

#include "control/model/json.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/why/digest.h"
#include "control/why/why.h"
#include "control/why/history.h"

#define ID "aaaaaaaaaaaaaaaaaaaaaaaaa" /* of the node, the service and the task */

static struct store *store_with_task(unsigned kind)
{
	static const char *const errors[] = { NULL, "task: non-zero exit (1)", "dockerexec: unhealthy container",
		                              "starting container failed: executable file not found" };
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	struct md_node *n = store_tx_create(tx, STORE_NODE, ID);
	struct md_service *v = store_tx_create(tx, STORE_SERVICE, ID);
	struct md_task *t = store_tx_create(tx, STORE_TASK, ID);
	struct buf b = { 0 };
	n->status.state = MD_NODE_READY;
	v->spec.name = xstrdup("web");
	mesh_id_set(t->service.s, ID);
	mesh_id_set(t->node.s, ID);
	t->slot = 1;
	t->spec.container = XNEW(struct md_container_spec);
	t->desired_state = MD_TASK_RUNNING;
	t->status.state = kind ? MD_TASK_FAILED : MD_TASK_RUNNING;
	t->status.err = xstrdup(errors[kind]);
	LIST_ADD(&t->endpoint.ports)->target = 80;
	store_tx_encode(tx, &b);
	store_tx_free(tx);
	if (store_apply(s, 1, b.data, b.len, NULL))
		abort();
	buf_fini(&b);
	return s;
}

/* The same bytes as a task's log. */
static void digest(const char *p, size_t n)
{
	SCH_LOCAL(why_task, t);
	struct why_digest d = { .facts = &t };
	for (size_t from = 0, i = 0; i <= n; i++)
		if (i == n || p[i] == '\n') {
			why_digest_line(&d, p + from, i - from, 0);
			from = i + 1;
		}
	if (t.log.n > WHY_LOG_LINES || t.errors.n > WHY_ERRORS_MAX)
		abort();
}

/* The same bytes as a node's file with its history. */
static void read_history(const char *p, size_t n)
{
	struct history h = { 0 };
	CLEAN_FREE char *text = xstrndup(p, strnlen(p, n));
	history_read(&h, text);
	if (h.entries.count > WHY_HISTORY_MAX)
		abort();
	history_fini(&h);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct why_facts facts = { 0 };
	struct why_subject subject;
	struct why_answer answer;
	struct map asked = { 0 };
	struct jw w = { 0 };
	json_t *j;
	if (!n)
		return 0;
	digest((const char *)p, n);
	read_history((const char *)p, n);
	struct store *s = store_with_task(p[0] % 4);
	map_put(&asked, ID, (char[]){ ID });
	(void)why_facts_add(&facts, &asked, ID, (const char *)p + 1, n - 1);
	if (why_subject_find(s, p[0] & 4 ? "" : "web", WHY_CLUSTER, &subject, NULL))
		abort();
	why_assess(s, &subject, &facts, NULL, 2, &answer);
	md_json_write(&w, &why_answer_schema, &answer);
	if (md_json_parse(w.b.data, w.b.len, &j, NULL) || (p[0] % 4 && answer.well))
		abort(); /* whatever a node says, a failed task is a finding */
	json_decref(j);
	buf_fini(&w.b);
	sch_clear(&why_answer_schema, &answer);
	why_subject_fini(&subject);
	why_facts_fini(&facts);
	map_fini(&asked);
	store_free(s);
	return 0;
}
