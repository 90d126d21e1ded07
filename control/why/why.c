/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Puts the parts together: the findings of each service of a subject, and a summary. */
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/timeout.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/allow.h"
#include "control/why/drops.h"
#include "control/why/file_lines.h"
#include "control/why/inquiry.h"

static const char *const states[] = { "", "serving", "failing", "unknown" };
static const struct sch_enum state_names = { states, STATE_MAX };

#define T why_service
static SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
              SF_ENUM(2, "State", state, &state_names, SCH_ALWAYS),
              SF(3, STR, "Reason", reason, SCH_ALWAYS),
              SF(4, I64, "SuccessAgeNanoseconds", success_ns, 0),
              SF(5, I64, "work", work_ns, SCH_INTERNAL),
              SF(6, BOOL, "has_clients", has_clients, SCH_INTERNAL));
#undef T

#define T why_answer
SCHEMA(SF_ENUM(1, "Kind", kind, &why_kind_names, SCH_ALWAYS),
       SF(2, STR, "Name", name, SCH_ALWAYS),
       SF(3, STR, "ID", id, SCH_ALWAYS),
       SF(4, BOOL, "Well", well, SCH_ALWAYS),
       SF(5, STR, "Summary", summary, SCH_ALWAYS),
       SF_SUB(6, LIST_OF, "Findings", findings, finding, &why_finding_schema, SCH_ALWAYS),
       SF(7, STRS, "Traffic", traffic, SCH_ALWAYS),
       SF(8, STRS, "Checked", checked, SCH_ALWAYS),
       SF(9, STRS, "Untried", untried, SCH_ALWAYS),
       SF(10, STRS, "Unknown", unknown, SCH_ALWAYS),
       SF(11, STRS, "undecided", undecided, SCH_INTERNAL),
       SF_LIST(12, "Services", services, why_service, SCH_ALWAYS),
       SF_ENUM(13, "State", state, &state_names, 0),
       SF(14, STR, "Reason", reason, 0));
#undef T

static bool is_about_a_call(const struct finding *f)
{
	return FINDING_IS(f, FOUND_NETWORK, FOUND_NAME, FOUND_INTERNAL, FOUND_CALLEE, FOUND_POLICY) ||
	       (f->code == FOUND_SUBNET && f->kind == WHY_SERVICE);
}

/* Copies the findings of one severity to out, and returns their number. */
static size_t copy_of_severity(const struct findings *all, int severity, struct finding *out)
{
	size_t n = 0;

	/* A crash or a failed check is often the effect of a call that fails, so the calls come first. */
	LIST_EACH(all, const struct finding, f)
		if (f->severity == severity && is_about_a_call(f))
			out[n++] = *f;
	LIST_EACH(all, const struct finding, f)
		if (f->severity == severity && !is_about_a_call(f))
			out[n++] = *f;
	return n;
}

/* Puts the worst findings first, keeps the order of equal ones, and sets a->well. */
static void sort_findings(struct why_answer *a)
{
	CLEAN_FREE struct finding *sorted = xcalloc(a->findings.n + 1, sizeof(*sorted));
	size_t n = 0;

	for (int severity = FINDING_SEVERITY_MAX; severity >= 0; severity--)
		n += copy_of_severity(&a->findings, severity, sorted + n);
	if (n)
		memcpy(a->findings.v, sorted, n * sizeof(*sorted));

	a->well = !n || a->findings.v[0].severity < FINDING_WARNING;
}

/* Returns whether the run that has made the job miss a time still goes on. One without a node has its own finding. */
static bool holds_up_later_runs(const struct inquiry *q)
{
	struct md_cron c;
	if (md_cron_parse(&q->service->spec.labels, &c, NULL) || c.overlap == MD_OVERLAP_REPLACE)
		return false;

	return q->running.len || q->starting.len;
}

static void tell_missed(struct inquiry *q, const struct md_job_status *j)
{
	bool hangs = holds_up_later_runs(q);
	struct finding *f =
		why_add(q, hangs ? FINDING_WARNING : FINDING_INFO, FOUND_SCHEDULE, "the job missed its time %s ago: %s",
	                why_span(q, q->now - j->last_missed), j->missed_reason ?: "");
	if (hangs) {
		finding_evidence(f, "that run began %s ago, and still goes on",
		                 why_span(q, q->now - j->last_execution));
		finding_mend(f, "if it hangs, replace it by a new run; the label " MD_LABEL_TIMEOUT " ends such runs");
	} else {
		finding_mend(f, "run it now, if it cannot wait");
	}
	why_update(q, f, "--force");
}

static void assess_job(struct inquiry *q)
{
	const struct md_job_status *j = q->service->job_status;
	struct finding *f;

	if (j && j->error) {
		f = why_add(q, FINDING_ERROR, FOUND_SCHEDULE, "the job has no next time: %s", j->error);
		finding_mend(f, "install the package tzdata on every manager, or give the times in UTC");
		why_update(q, f, "--label-add mesh.cron.zone=UTC");
	} else if (j && j->missed && j->last_missed >= j->last_execution) {
		tell_missed(q, j);
	} else if (why_is_cancelled(q)) {
		f = why_add(q, FINDING_WARNING, FOUND_RESTARTS,
		            "a later release or update of its stack has cancelled the job");
		finding_mend(f, "a deploy whose file has the job runs it again");
	}
}

static bool sleeps(const struct inquiry *q)
{
	return q->service->scale && !q->wanted;
}

static void assess_count(struct inquiry *q)
{
	if (q->wanted || sleeps(q) || md_service_mode_of(&q->service->spec) != MD_MODE_REPLICATED ||
	    smap_get(&q->service->spec.labels, MD_LABEL_SPLIT))
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_SCALED, "it is scaled to 0 tasks, so nothing answers");
	finding_mend(f, "unless that is meant, scale it up");
	finding_command(f, "meshctl service scale %s=1", q->name);
}

static void assess_withheld(struct inquiry *q)
{
	const struct md_scale *scale = q->service->scale;
	if (!scale || !scale->withheld)
		return;

	struct finding *f =
		why_add(q, FINDING_WARNING, FOUND_KEPT_CONNECTIONS, "it is not scaled up: %s", scale->withheld);
	finding_mend(f, "have each HTTP request balanced, or let the clients "
	                "renew their connections; if they find new tasks by themselves, say so");

	if (q->service->spec.task.networks.n && !md_has_internal(&q->service->spec.labels))
		why_update(q, f, "--label-add " MD_LABEL_HTTP_INTERNAL "=PORT");
	if (!md_has_names(&q->service->spec.labels))
		why_update(q, f, "--label-add " MD_LABEL_HTTP_HOST "=NAME");
	finding_or(f);
	why_update(q, f, "--label-add " MD_LABEL_BALANCED "=true");
	finding_or(f);
}

static char *summary_of(struct inquiry *q)
{
	const struct md_job_status *j = q->service->job_status;
	unsigned long long wanted = q->wanted;

	bool rests = q->job && j && j->clock == MD_JOB_RESTS && !q->failed.len;
	if (rests && streq(smap_get(&q->service->spec.labels, MD_LABEL_CRON), "@manual"))
		return xstrdup("the job runs only when it is started by hand");
	if (rests)
		return xasprintf("the job runs next in %s", why_span(q, j->next_execution - q->now));
	if (q->job)
		return xasprintf("%llu of %llu tasks of the job are complete, %zu run", (unsigned long long)q->complete,
		                 wanted, q->running.len);
	if (why_has_finished(q))
		return xasprintf("%llu of %llu tasks are complete", wanted, wanted);
	if (sleeps(q))
		return xstrdup("it sleeps, and its next client wakes it");

	const char *starting = q->starting.len && !q->failed.len ? why_text(q, ", %zu starting", q->starting.len) : "";
	size_t ready = why_count_ready(q);
	const char *of_them = ready < q->running.len ? why_text(q, ", %zu ready", ready) : "";
	return xasprintf("%zu of %llu tasks run%s%s", q->running.len, wanted, of_them, starting);
}

/* Returns the words that say what follows from the failures of its tasks, or NULL. */
static const char *condition_of(const struct inquiry *q)
{
	const struct md_update_status *u = q->service->update_status;
	bool given_up = WHY_HAS(q, FINDING_WARNING, FOUND_RESTARTS);

	if (q->job && given_up)
		return "failed job, with no further attempt";
	if (q->job)
		return q->keeps_failing ? "failing job, which is tried again" : NULL;
	if (u && (u->state == MD_UPDATE_PAUSED || u->state == MD_UPDATE_ROLLBACK_PAUSED) &&
	    WHY_HAS(q, FINDING_WARNING, FOUND_UPDATE))
		return u->state == MD_UPDATE_PAUSED ? "paused update" : "paused rollback";
	if (given_up)
		return "its restart policy has given up";
	if (!q->keeps_failing)
		return NULL;
	return q->failed.data[q->failed.len - 1]->status.state == MD_TASK_REJECTED ? "its tasks cannot start"
	                                                                           : "crash loop";
}

static void tell_condition(struct inquiry *q)
{
	const char *condition = condition_of(q);

	LIST_EACH(&q->out->findings, struct finding, f) {
		if (!f->harm && !f->rolled_back && !finding_is_about_tasks(f))
			continue;

		CLEAN_FREE char *summary = summary_of(q);
		if (q->job && condition)
			f->state = xstrdup(condition);
		else
			f->state = condition ? xasprintf("%s, %s", condition, summary) : TAKE(summary);
	}
}

static void assess_service(struct inquiry *q)
{
	why_assess_labels(q);
	if (why_has_finished(q))
		why_tell_finished(q);
	else
		why_assess_failures(q);

	why_assess_placement(q);
	why_assess_disks(q);
	FINDERS_EACH(f, of_data)
		f->findings->of_data(q);
	if (why_has_finished(q)) {
		why_assess_update(q);
		return;
	}

	why_assess_health(q);
	why_assess_readiness(q);
	why_assess_arguments(q);
	why_assess_sockets(q);
	why_assess_checked(q);
	why_assess_calls(q);
	why_assess_limits(q);
	why_assess_tables(q);
	why_assess_service_drops(q);
	why_assess_paths(q);
	FINDERS_EACH(f, of_service)
		f->findings->of_service(q);

	why_assess_update(q);
	assess_job(q);
	assess_count(q);
	assess_withheld(q);
	why_assess_errors(q);
	why_assess_clients(q);
	why_assess_unread(q);
	why_assess_stalled(q);
	why_assess_anonymous(q); /* This comes last, because it explains no other fault. */
}

/* Returns the words that follow "it was stopped". */
static const char *stop_reason(const struct inquiry *q, const struct md_task *t)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);

	if (!why_has_current_spec(q, t))
		return " for an update";
	if (t->stays || (n && n->description.leaving))
		return " for the shutdown of its machine";
	if (n && n->spec.availability == MD_AVAIL_DRAIN)
		return ", and its node is drained";
	return "";
}

/* A task that has ended is explained by its own end, and one that has not by the state of its slot. */
static void assess_task(struct inquiry *q, const struct md_task *t)
{
	struct finding *f = NULL;
	if (why_has_failed(t))
		f = why_failed(q, FINDING_ERROR, t);
	else if (!md_task_ended(t))
		assess_service(q);
	else if (t->status.state != MD_TASK_COMPLETE)
		f = why_add(q, FINDING_INFO, FOUND_STOPPED, "it was stopped%s", stop_reason(q, t));

	if (f && !streq(t->status.err, ""))
		finding_evidence(f, "error: %s", t->status.err);
}

static char *summary_of_task(const struct inquiry *q, const struct md_task *t)
{
	const char *state = md_task_state_names.names[t->status.state];
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	if (ID_EMPTY(t->node))
		return xstrdup(state);
	return xasprintf("%s, on %s%s", state, why_host(q, t->node.s), n && md_node_absent(n) ? ", which is down" : "");
}

/* Both ends of a dropped call get the same finding, and all services with host names get the same one about a proxy. */
static bool is_repeated(const struct why_answer *a, const struct finding *f)
{
	LIST_EACH(&a->findings, const struct finding, told)
		if (FINDING_IS(f, FOUND_DROPS, FOUND_PROXY, FOUND_CONNECT) && streq(told->text, f->text))
			return true;
	return false;
}

/* Moves the findings of one service into the answer. */
static void take_findings(struct why_answer *out, struct why_answer *from, int min_severity)
{
	LIST_EACH(&from->findings, struct finding, f)
		if (f->severity >= min_severity && !is_repeated(out, f)) {
			*LIST_ADD(&out->findings) = *f;
			*f = (struct finding){ 0 };
		}
}

static void add_service(struct inquiry *all, const struct why_subject *subject, const struct md_service *v)
{
	const struct md_task *only = subject->kind == WHY_TASK ? store_get(all->s, STORE_TASK, subject->id) : NULL;
	bool single = subject->kind == WHY_TASK || streq(subject->id, v->meta.id);
	bool with_notes = subject->kind != WHY_CLUSTER && subject->kind != WHY_NODE;
	SCH_LOCAL(why_answer, one);
	INQUIRY(q, all->s, all->facts, all->now, v, only);
	q.out = &one;

	if (only) {
		assess_task(&q, only);
		all->out->summary = summary_of_task(&q, only);
	} else if (subject->kind == WHY_NODE) {
		const struct md_task *t = why_worst_failure(&q);
		if (t && streq(t->node.s, subject->id))
			why_assess_failures(&q);
	} else {
		assess_service(&q);
	}
	why_blame_nodes(&q);
	why_mark_unsettled(&q, all->out);
	if (!only && subject->kind != WHY_NODE)
		why_tell_state(&q, all->out);
	tell_condition(&q);
	sort_findings(&one);

	if (single && (!only || md_task_wanted(only)))
		why_tell_traffic(&q);
	if (single) {
		why_tell_connections(&q);
		FINDERS_EACH(f, tell_ways_out)
			f->findings->tell_ways_out(&q);
	}
	if (single && subject->kind == WHY_SERVICE)
		all->out->summary = summary_of(&q);
	if (subject->kind == WHY_STACK)
		why_tell_entries(&q, &all->out->traffic);

	why_tell_checked(&q, all->out);
	strs_add_all(&all->out->traffic, &one.traffic);
	why_tell_refusals(&q, all->out);
	take_findings(all->out, &one, with_notes ? FINDING_INFO : FINDING_WARNING);
	why_take_proposals(all, &q);
}

static char *summary_of_subject(const struct why_answer *a)
{
	/* A service, task or node that still exists has got a summary of its own. */
	if (a->kind != WHY_CLUSTER && a->kind != WHY_STACK)
		return xstrdup("it was removed just now");
	if (!a->services.n)
		return xstrdup("there are no services");

	size_t n[STATE_MAX] = { 0 };
	LIST_EACH(&a->services, const struct why_service, v)
		n[v->state]++;
	return xasprintf("%zu of %zu services serving, %zu failing, %zu unknown", n[STATE_SERVING], a->services.n,
	                 n[STATE_FAILING], n[STATE_UNKNOWN]);
}

static const struct why_service *first_with(const struct why_answer *a, enum why_state state)
{
	LIST_EACH(&a->services, const struct why_service, v)
		if (v->state == state)
			return v;
	return NULL;
}

/* The services of a split answer the clients of its owner, which comes first. */
static void take_state(struct why_answer *a)
{
	const struct why_service *v = first_with(a, STATE_FAILING);
	if (!v)
		v = first_with(a, STATE_SERVING);
	if (!v)
		v = first_with(a, STATE_UNKNOWN);
	if (!v)
		return;

	a->state = v->state;
	a->reason = streq(v->name, a->name) ? xstrdup(v->reason) : xasprintf("%s: %s", v->name, v->reason);
}

void why_assess(const struct store *s, const struct why_subject *subject, const struct why_facts *facts,
                const struct findings *doctor, int64_t now, struct why_answer *out)
{
	const struct md_node *node = subject->kind == WHY_NODE ? store_get(s, STORE_NODE, subject->id) : NULL;
	*out = (struct why_answer){ .kind = subject->kind, .name = xstrdup(subject->name), .id = xstrdup(subject->id) };
	INQUIRY(q, s, facts, now, NULL, NULL);
	q.out = out;

	why_tell_checked_subject(&q);
	FINDERS_EACH(f, of_stack)
		if (subject->kind == WHY_STACK)
			f->findings->of_stack(&q, subject->name);
	if (node)
		why_assess_node(&q, node, doctor);
	if (subject->kind == WHY_CLUSTER && !subject->only_services)
		why_assess_cluster(&q, subject->brief ? doctor : NULL);

	for (size_t i = 0; i < subject->services.n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		if (v)
			add_service(&q, subject, v);
	}

	FINDERS_EACH(f, of_subject)
		f->findings->of_subject(&q, subject);
	why_tell_drop_totals(&q, subject);
	if (!out->summary)
		out->summary = summary_of_subject(out);
	if (subject->kind == WHY_SERVICE)
		take_state(out);

	why_trace_roots(&out->findings);
	why_date_findings(s, &out->findings);
	sort_findings(out);
	why_write_proposals(&q);
	LIST_EACH(&out->findings, struct finding, f)
		why_advise_files(s, f);
}

bool why_is_starting(const struct store *s, const struct md_service *service)
{
	INQUIRY(q, s, NULL, 0, service, NULL);
	return q.starting.len > 0;
}

void why_tell_doctor(const struct why_answer *a, struct findings *out)
{
	CLEAN_MAP struct map told = { 0 };
	LIST_EACH(&a->findings, const struct finding, f) {
		/* The doctor has checks of its own for these codes. */
		if (FINDING_IS(f, FOUND_DOOR_FIREWALL, FOUND_VOLUME, FOUND_PORT_TAKEN, FOUND_PROXY, FOUND_LABEL,
		               FOUND_BACKUP) ||
		    map_has(&told, f->name))
			continue;

		map_put(&told, f->name, NULL);
		struct finding *copy =
			finding_add(out, f->severity, FOUND_SERVICE, NULL, NULL, "%s: %s", f->name, f->text);
		finding_mend(copy, "%s; more: meshctl why %s", f->mend ?: "", f->name);
	}
}
