/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/why: what is wrong with a service, task, stack or node. */
#include "control/api/mesh/why.h"

#include "control/api/mesh/handlers.h"
#include "control/doctor/checked.h"
#include "control/findings/hooks.h"
#include "control/model/nodes/replace.h"

struct question {
	struct why_subject subject;
	struct findings doctor;
	struct map checked; /* of doctor_checked_make */
	bool watch, connect;
	bool only_anonymous; /* the answer is a list of the findings about anonymous volumes */
};

static void question_free(void *data)
{
	struct question *q = data;
	why_subject_fini(&q->subject);
	findings_fini(&q->doctor);
	doctor_checked_fini(&q->checked);
	free(q);
}

static void fail_without_store(struct req *r)
{
	struct mesh_err err = { 0 };
	req_fail(r, api_not_manager(r->api, &err), &err);
}

static void write_anonymous(struct jw *w, const struct why_answer *answer)
{
	jw_open(w, '[');
	LIST_EACH(&answer->findings, const struct finding, f)
		if (FINDING_IS(f, FOUND_ANONYMOUS_VOLUME))
			md_json_write(w, &why_finding_schema, f);
	jw_close(w, ']');
}

static void on_facts(void *arg, const struct store *s, struct why_facts *facts)
{
	CLEAN_REQ struct req *r = arg;
	const struct question *q = r->data;
	struct why_answer answer;
	struct jw w = { 0 };
	if (req_live(r) && s) {
		if (r->read_only_user)
			why_facts_hide_files(facts);
		facts->checked = q->connect ? &q->checked : NULL;
		why_answer_of(r->api, s, &q->subject, facts, &q->doctor, &answer);
		if (r->read_only_user)
			why_hide_values(&answer);
		for (size_t i = 0; r->read_only_user && i < answer.findings.n; i++)
			FINDERS_EACH(f, hide)
				f->findings->hide(&answer.findings.v[i]);
		if (q->only_anonymous)
			write_anonymous(&w, &answer);
		else
			md_json_write(&w, &why_answer_schema, &answer);
		sch_clear(&why_answer_schema, &answer);
		req_reply_json(r, 200, &w);
	} else if (req_live(r)) {
		fail_without_store(r);
	}
}

static void ask(struct req *r, const struct findings *doctor)
{
	struct question *q = r->data;
	const struct store *s = r->api->ops->store(r->api->arg);
	if (doctor)
		findings_add_copies(&q->doctor, doctor);
	if (s)
		why_ask_start(r->api, s, &q->subject, q->watch, on_facts, req_ref(r));
	else
		fail_without_store(r);
}

/* NULL: it has answered with an error. */
static struct question *read_question(struct req *r)
{
	struct mesh_err err = { 0 };
	const char *name = req_query(r, "name"), *word = req_query(r, "kind");
	int kind = word && *word ? sch_enum_parse(&why_kind_names, word) : WHY_CLUSTER;
	struct question *q = XNEW(struct question);
	req_keep(r, q, question_free);
	int rc = kind < 0
	                 ? mesh_fail(&err, MESH_E_INVALID, "kind \"%.32s\": must be service, task, stack or node", word)
	                 : why_subject_find(r->store, name ? name : "", kind, &q->subject, &err);
	if (rc)
		req_fail(r, rc, &err);
	return rc ? NULL : q;
}

void api_mesh_why(struct req *r)
{
	struct question *q = read_question(r);
	if (!q)
		return;

	const struct md_node *n = q->subject.kind == WHY_NODE ? store_get(r->store, STORE_NODE, q->subject.id) : NULL;
	q->watch = req_query(r, "watch") ? req_flag(r, "watch") : q->subject.kind != WHY_CLUSTER;
	q->connect = req_flag(r, "connect") && r->api->ops->ask;
	if (n && !md_node_absent(n) && r->api->ops->ask)
		doctor_visit(r, q->connect, ask);
	else if (!n && q->connect)
		doctor_connect(r, &q->subject.services, &q->checked, ask);
	else
		ask(r, NULL);
}

/* Clients ask this before each change, so no node is asked unless a task has such a volume. */
void api_mesh_why_anonymous(struct req *r)
{
	struct question *q = read_question(r);
	if (!q)
		return;

	q->only_anonymous = true;
	q->subject.only_services = true;
	why_keep_anonymous(r->store, &q->subject);
	ask(r, NULL);
}
