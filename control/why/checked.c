/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Says what was checked of a service, and what the doctor's connections have shown (control/doctor/checked.h). */
#include "control/why/inquiry.h"

#include "control/doctor/checked.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"

#define LINES_MAX 12 /* A service gets so many lines in each list. */

static const struct doctor_checked *checked_of(const struct inquiry *q)
{
	static const struct doctor_checked none;
	const struct doctor_checked *c = q->facts->checked ? map_get(q->facts->checked, q->service->meta.id) : NULL;
	return c ? c : &none;
}

int64_t why_success_age(const struct inquiry *q)
{
	int64_t age = 0;
	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (streq(r->service.s, q->service->meta.id))
			age = why_newer(age, r->succeeded_ns);
	return age;
}

void why_assess_checked(struct inquiry *q)
{
	if (WHY_HAS(q, FINDING_ERROR, FOUND_CRASH, FOUND_MEMORY, FOUND_ENDS, FOUND_HEALTH, FOUND_LISTEN) ||
	    WHY_HAS(q, FINDING_WARNING, FOUND_PORT, FOUND_LOOPBACK))
		return;
	if (q->running.len && (!why_count_ready(q) || why_starts_slowly(q, q->running.data[0])))
		return;

	LIST_EACH(&checked_of(q)->failed, const struct finding, d) {
		struct finding *f = why_add(q, d->severity, FOUND_CONNECT, "%s", d->text);
		finding_evidence(f, "%s has tried it just now", d->name);
		finding_mend(f, "%s", d->mend);
		finding_command(f, "meshctl doctor");
	}
}

static void add_lines(struct str_list *out, const char *prefix, const struct str_list *lines)
{
	for (size_t i = 0; i < lines->n && i < LINES_MAX; i++)
		strs_addf(out, "%s%s", prefix, lines->v[i]);
	if (lines->n > LINES_MAX)
		strs_addf(out, "%s%zu more ports, names and networks", prefix, lines->n - LINES_MAX);
}

static void tell_tasks(struct inquiry *q, const char *prefix, struct why_answer *out)
{
	size_t seen = 0;
	size_t serving = q->complete;
	const char *silent = NULL;

	TASK_EACH(&q->running, t) {
		if (map_has(&q->facts->tasks, t->meta.id))
			seen++;
		if (t->status.traffic != MD_TRAFFIC_STARTING)
			serving++;
		if (map_has(&q->facts->errors, t->node.s))
			silent = t->node.s;
	}

	if (seen && !*prefix) {
		bool tested = why_has_health_check(q, q->running.data[0]) || why_success_age(q);
		const char *caveat = tested ? "" : "; it has no health check, and no request was sent";
		strs_addf(&out->checked, "what the nodes know of %zu running task%s%s", seen, seen == 1 ? "" : "s",
		          caveat);
	}

	if (silent)
		strs_addf(&out->untried, "%sits tasks on %s: that node has not answered", prefix, why_host(q, silent));
	if (!q->job && serving < q->wanted)
		strs_addf(&out->untried, "%s%llu of its tasks: they do not serve", prefix,
		          (unsigned long long)(q->wanted - serving));
}

static void tell_uncounted(struct inquiry *q, const char *prefix, struct why_answer *out)
{
	TASK_EACH(&q->running, t) {
		const char *reason = why_facts_of(q, t)->uncounted;
		if (!reason)
			continue;

		strs_addf(&out->untried, "%sthe calls of %s: %.200s", prefix, why_task_name(q, t), reason);
		return;
	}
}

/* A worker has no client that shows whether it works, and no list of words finds every error in its log. */
static void tell_worker(struct inquiry *q, struct why_answer *out)
{
	const struct why_task *facts = why_running_facts(q);
	if (facts && why_listens_nowhere(facts) && facts->log.n && !why_is_explained(q))
		strs_addf(&out->untried, "whether its work succeeds; its log ends with: %s",
		          facts->log.v[facts->log.n - 1]);
}

static void tell_recent_failures(struct inquiry *q, const char *prefix, struct why_answer *out)
{
	unsigned long long all = 0;
	unsigned long long failed = 0;

	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (streq(r->service.s, q->service->meta.id)) {
			all += r->recent;
			failed += r->recent_failed;
		}
	if (failed)
		strs_addf(&out->checked, "%s%llu of %llu requests failed in the last minute", prefix, failed, all);
}

/* Only the proxies see requests, and a connection does not show what the program answers. */
static void tell_requests(struct inquiry *q, const char *prefix, struct why_answer *out)
{
	const struct str_map *labels = &q->service->spec.labels;
	if (q->job || why_has_finished(q) || (!q->wanted && !q->service->scale))
		return;

	if (!md_is_proxied(labels))
		strs_addf(&out->unknown,
		          "%swhether requests to it succeed: none passes the front door, so none was seen", prefix);
	tell_recent_failures(q, prefix, out);

	if (md_has_names(labels))
		strs_addf(&out->unknown,
		          "%swhether public DNS leads its host names here, and clients trust their certificates",
		          prefix);
}

/* The short answer shows only the last line of checked, so the strongest evidence comes last. */
void why_tell_checked(struct inquiry *q, struct why_answer *out)
{
	const struct doctor_checked *c = checked_of(q);
	bool single = out->kind == WHY_TASK || streq(out->id, q->service->meta.id);
	const char *prefix = single ? "" : why_text(q, "%s: ", q->name);
	if (out->kind == WHY_NODE || (q->only && md_task_ended(q->only)))
		return;

	tell_tasks(q, prefix, out);
	if (single)
		tell_worker(q, out);
	if (out->kind != WHY_CLUSTER) {
		add_lines(&out->checked, prefix, &c->passed);
		tell_requests(q, prefix, out);
	}
	if (out->kind != WHY_CLUSTER || out->untried.n < LINES_MAX) {
		tell_uncounted(q, prefix, out);
		add_lines(&out->untried, prefix, &c->untried);
	}
}

void why_tell_checked_subject(struct inquiry *q)
{
	if (q->out->kind == WHY_NODE)
		strs_add(&q->out->checked, "its state, and the checks of meshctl doctor");

	if (!q->facts->checked) {
		strs_add(&q->out->untried, "ports and names: only a plain meshctl why connects to them");
		return;
	}

	size_t passed = 0;
	size_t untried = 0;
	MAP_FOREACH(q->facts->checked, e) {
		const struct doctor_checked *c = e->value;
		passed += c->passed.n;
		untried += c->untried.n;
	}

	if (q->out->kind == WHY_CLUSTER && passed)
		strs_addf(&q->out->checked, "%zu of %zu ports, names and networks, by connections", passed,
		          passed + untried);
}
