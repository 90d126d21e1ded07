/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses what belongs to no service, and says how settled and how old a finding is. */
#include "control/manager/store/notices.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static void take_from_features(struct inquiry *q)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	FINDERS_EACH(f, of_cluster)
		f->findings->of_cluster(q->s, q->now, &found);

	LIST_EACH(&found, struct finding, f) {
		if (f->severity < FINDING_WARNING || f->told_by_why)
			continue;

		const struct md_node *n = f->kind == WHY_NODE ? store_by_name(q->s, STORE_NODE, f->name) : NULL;
		if (n && md_node_absent(n) && f->code != FOUND_REBOOT)
			f->root = finding_subject(f);
		*LIST_ADD(&q->out->findings) = *f;
		*f = (struct finding){ 0 };
	}
}

void why_assess_cluster(struct inquiry *q)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		why_assess_node_briefly(q, n);
	take_from_features(q);
}

static bool is_updating(const struct md_service *v)
{
	return v->update_status && v->update_status->state == MD_UPDATE_UPDATING;
}

void why_mark_unsettled(struct inquiry *q, struct why_answer *out)
{
	if (q->job && (q->running.len || q->starting.len || q->pending.len))
		strs_addf(&out->undecided, "service %s", q->service->spec.name);
	if (q->failed.len || (!q->starting.len && !is_updating(q->service)))
		return;

	/* A task that no node takes does not get on by waiting. */
	LIST_EACH(&q->out->findings, struct finding, f)
		f->planned = !FINDING_IS(f, FOUND_PLACEMENT, FOUND_DOWN, FOUND_ADDRESSES, FOUND_DISK);
}

/* Returns the time of the subject's newest open alert that can cause others, or 0. */
static int64_t troubled_since(const struct md_notices_status *st, const char *subject)
{
	int64_t since = 0;
	LIST_EACH(&st->alerts, const struct md_alert, a)
		if (!a->ended_at && streq(a->subject, subject) && a->since > since &&
		    finding_can_be_root(subject, finding_code_of(a->cause)))
			since = a->since;
	return since;
}

void why_date_findings(const struct store *s, struct findings *all)
{
	const struct md_notices *notices = notices_get(s);
	if (!notices)
		return;

	LIST_EACH(all, struct finding, f) {
		if (f->severity < FINDING_WARNING)
			continue;

		CLEAN_FREE char *key = finding_key(f);
		const struct md_alert *a = md_alert_find(&notices->status, key);
		if (a && !a->ended_at)
			f->since = a->since;
		else if (f->root)
			f->since = troubled_since(&notices->status, f->root);
	}
}
