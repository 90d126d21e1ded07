/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Says which tasks have passed the check of mesh.ready, and what the check has printed. */
#include "control/model/labels/ready.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/manager/store/availability.h"

#define TASKS_SHOWN 6
#define STARTING_NS (10 * NS_PER_SEC) /* The first checks of most programs fail. */
#define UPDATE_NS (30 * NS_PER_SEC)   /* An update that has waited longer for a task is worth a warning. */

/* Returns the task whose check keeps clients away from t: t itself, or another task of its pod. NULL means that t is ready. */
static const struct md_task *unready_in_pod(const struct inquiry *q, const struct md_task *t)
{
	return task_availability(q->s, t).unready;
}

bool why_is_ready(const struct inquiry *q, const struct md_task *t)
{
	return !unready_in_pod(q, t);
}

size_t why_count_ready(const struct inquiry *q)
{
	size_t ready = 0;

	TASK_EACH(&q->running, t)
		if (why_is_ready(q, t))
			ready++;
	return ready;
}

/* Returns a running task that is not ready. One whose check cannot run is preferred. */
static const struct md_task *worst_task(const struct inquiry *q)
{
	const struct md_task *worst = NULL;

	TASK_EACH(&q->running, t) {
		const struct md_task *unready = unready_in_pod(q, t);
		const struct md_readiness *r = unready ? unready->status.readiness : NULL;
		if (r && why_check_cannot_run(r->exit_code, r->output))
			return unready;
		if (!worst)
			worst = unready;
	}
	return worst;
}

static bool all_are_starting(const struct inquiry *q)
{
	TASK_EACH(&q->running, t)
		if (why_uptime(q, t) >= STARTING_NS)
			return false;
	return true;
}

/* Returns a task that an update has made, and whose check has held up that update for long. */
static const struct md_task *awaited_by_update(const struct inquiry *q, size_t ready)
{
	const struct md_ready_before *before = q->service->ready_before;
	if (!before || before->unchecked || ready >= MIN(before->ready, q->wanted))
		return NULL;

	TASK_EACH(&q->running, t)
		if (md_task_unready(t) && why_has_current_spec(q, t) && why_uptime(q, t) >= UPDATE_NS)
			return t;
	return NULL;
}

static void show_verdict(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	const struct md_readiness *r = t->status.readiness;
	const char *name = why_task_name(q, t);
	if (!r) {
		finding_evidence(f, "%s: no check has ended yet", name);
		return;
	}

	const char *span = why_span(q, MAX(q->now - r->since, 0));
	const char *output = streq(r->output, "") ? "" : why_text(q, ": %s", r->output);
	if (r->ready)
		finding_evidence(f, "%s has been ready for %s%s", name, span, output);
	else
		finding_evidence(f, "%s has not been ready for %s, exit code %lld%s", name, span,
		                 (long long)r->exit_code, output);
}

/* The smaller group comes first, so that a long list still shows the primary, or the one task that fails. */
static void show_verdicts(struct inquiry *q, struct finding *f, size_t ready)
{
	bool ready_first = 2 * ready < q->running.len;
	CLEAN_VEC struct why_tasks ordered = { 0 };

	TASK_EACH(&q->running, t)
		if (why_is_ready(q, t) == ready_first)
			vec_push(&ordered, t);
	TASK_EACH(&q->running, t)
		if (why_is_ready(q, t) != ready_first)
			vec_push(&ordered, t);

	for (size_t i = 0; i < ordered.len && i < TASKS_SHOWN; i++) {
		const struct md_task *t = unready_in_pod(q, ordered.data[i]) ?: ordered.data[i];
		if (md_ready_command(&t->service_labels))
			show_verdict(q, f, t);
	}
	if (ordered.len > TASKS_SHOWN)
		finding_evidence(f, "meshctl service ps %s has the other %zu tasks", q->name,
		                 ordered.len - TASKS_SHOWN);
}

static struct finding *tell_cannot_run(struct inquiry *q, const struct md_task *t, size_t ready)
{
	struct finding *f = why_add(q, ready ? FINDING_WARNING : FINDING_ERROR, FOUND_READY,
	                            "the readiness check cannot run: its command is mistyped, or not in the image");

	finding_mend(f, "correct the check; in an image without a shell, give it as a JSON array");
	finding_update(f, t->service_name, NULL, "--label-add " MD_LABEL_READY "='COMMAND'");
	return f;
}

static struct finding *tell_none_ready(struct inquiry *q, const struct md_task *t)
{
	struct finding *f;

	if (q->only)
		f = why_add(q, FINDING_INFO, FOUND_READY, "the task is not ready, so it gets no new clients");
	else
		f = why_add(q, all_are_starting(q) ? FINDING_INFO : FINDING_WARNING, FOUND_READY,
		            "no task is ready, so none gets new clients");

	finding_mend(f, "the output of the check, or the log, may say what the program waits for");
	finding_command(f, "meshctl service logs --tail 100 %s", t->service_name);
	return f;
}

static struct finding *tell_update_waits(struct inquiry *q, const struct md_task *t)
{
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_READY,
	                            "the update waits, because the new task %s is not ready", why_task_name(q, t));

	finding_mend(
		f,
		"wait if it still warms up; otherwise deploy a version that works, or roll back to one in the history");
	finding_command(f, "meshctl service history %s", q->name);
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
	return f;
}

void why_assess_readiness(struct inquiry *q)
{
	const struct md_task *worst = worst_task(q);
	if (!worst)
		return;

	size_t ready = why_count_ready(q);
	const struct md_readiness *verdict = worst->status.readiness;
	const struct md_task *awaited = awaited_by_update(q, ready);
	struct finding *f;

	if (verdict && why_check_cannot_run(verdict->exit_code, verdict->output))
		f = tell_cannot_run(q, worst, ready);
	else if (!ready)
		f = tell_none_ready(q, worst);
	else if (awaited)
		f = tell_update_waits(q, awaited);
	else
		f = why_add(q, FINDING_INFO, FOUND_READY, "%zu of %zu tasks %s ready; the others get no new clients",
		            ready, q->running.len, ready == 1 ? "is" : "are");

	finding_evidence(f, "the check: %.*s", WHY_LINE_MAX, md_ready_command(&worst->service_labels));
	show_verdicts(q, f, ready);

	const struct why_task *facts = why_facts_of(q, worst);
	if (f->severity > FINDING_INFO && facts->sockets_known)
		finding_evidence(f, "the program listens on %s", why_sockets(q, facts));
}
